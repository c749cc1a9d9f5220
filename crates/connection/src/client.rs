//! The subcommands of `CLIENT` that change the client's own session.

use crate::{SYNTAX, lossy, lower};

/// Returns the argument of `CLIENT SETNAME`.
///
/// # Errors
/// If it would break a line of `CLIENT LIST`.
pub fn check_name(name: &[u8]) -> Result<&[u8], String> {
    check_plain(name, "Client names")
}

fn check_plain<'a>(value: &'a [u8], subject: &str) -> Result<&'a [u8], String> {
    if value.iter().all(u8::is_ascii_graphic) {
        return Ok(value);
    }
    Err(format!("ERR {subject} cannot contain spaces, newlines or special characters."))
}

/// The attribute that `CLIENT SETINFO` sets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Library<'a> {
    /// `LIB-NAME`
    Name(&'a [u8]),
    /// `LIB-VER`
    Version(&'a [u8]),
}

impl<'a> Library<'a> {
    /// Parses the two arguments.
    ///
    /// # Errors
    /// For another option, and for a value that would break a line of `CLIENT LIST`.
    pub fn parse(option: &[u8], value: &'a [u8]) -> Result<Library<'a>, String> {
        if option.eq_ignore_ascii_case(b"lib-name") {
            check_plain(value, "lib-name").map(Library::Name)
        } else if option.eq_ignore_ascii_case(b"lib-ver") {
            check_plain(value, "lib-ver").map(Library::Version)
        } else {
            Err(format!("ERR Unrecognized option '{}'", lossy(option)))
        }
    }
}

/// Parses `ON` or `OFF`.
///
/// # Errors
/// For any other word.
pub fn on_or_off(word: &[u8]) -> Result<bool, &'static str> {
    match lower(word).as_str() {
        "on" => Ok(true),
        "off" => Ok(false),
        _ => Err(SYNTAX),
    }
}

/// The state of `CLIENT REPLY`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ReplyMode {
    /// Every command gets its reply.
    #[default]
    On,
    /// No command gets a reply.
    Off,
    /// `CLIENT REPLY SKIP` is running, so neither it nor the next command gets a reply.
    SkipNext,
    /// The current command gets no reply.
    Skip,
}

impl ReplyMode {
    /// Applies the argument of `CLIENT REPLY`. Returns whether that command replies `OK`.
    ///
    /// # Errors
    /// For a word other than `ON`, `OFF` and `SKIP`.
    pub fn change(&mut self, word: &[u8]) -> Result<bool, &'static str> {
        *self = match lower(word).as_str() {
            "on" => ReplyMode::On,
            "skip" if *self != ReplyMode::Off => ReplyMode::SkipNext,
            "off" | "skip" => ReplyMode::Off,
            _ => return Err(SYNTAX),
        };
        Ok(*self == ReplyMode::On)
    }

    /// Ends a command. Returns whether its reply is sent.
    #[inline]
    pub fn end_command(&mut self) -> bool {
        let is_sent = *self == ReplyMode::On;
        *self = match *self {
            ReplyMode::SkipNext => ReplyMode::Skip,
            ReplyMode::On | ReplyMode::Skip => ReplyMode::On,
            ReplyMode::Off => ReplyMode::Off,
        };
        is_sent
    }
}
