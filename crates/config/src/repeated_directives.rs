//! Directives that [`ServerConfig`](crate::ServerConfig) has no field for: those that can be repeated, and names
//! that no longer have a meaning.

use std::collections::BTreeSet;

use crate::file::{SourceLine, Statement};
use tanist_text::words::quote;

/// A `user <name> <rule> ...` line. The node checks the rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserLine {
    /// Name and rules, separated as in the line: without quotes, the selector `(+get ~a)` is two arguments.
    pub args: Vec<Vec<u8>>,
    /// Where it was read.
    pub origin: Origin,
    source_line: SourceLine,
}

/// The part of the configuration that has a line. Each may define a user once, and the last of these wins: `CONFIG REWRITE`
/// can only write to the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// A file named by `include`.
    Included,
    /// The configuration file.
    File,
    /// Standard input and the command line.
    Options,
}

impl UserLine {
    /// Creates a line for a configuration file that is written. Arguments are split at spaces.
    #[must_use]
    pub fn new(args: Vec<Vec<u8>>) -> UserLine {
        let words = args.iter().flat_map(|arg| arg.split(|&b| b == b' ')).map(<[u8]>::to_vec).collect();
        UserLine { args: words, origin: Origin::File, source_line: SourceLine::default() }
    }

    pub(crate) fn read(statement: &Statement, origin: Origin) -> UserLine {
        UserLine { args: statement.args.clone(), origin, source_line: SourceLine::of(statement) }
    }

    /// Returns an error message that quotes this line.
    #[must_use]
    pub fn error(&self, reason: &str) -> String {
        self.source_line.error(reason)
    }

    /// The line as text. Words that would be parsed differently are quoted; `#` is not, since it starts a
    /// comment only at the start of a line.
    #[must_use]
    pub fn text(&self) -> String {
        let needs_no_quotes = |b: &u8| b.is_ascii_graphic() && !matches!(b, b'"' | b'\'' | b'\\');
        let mut line = "user".to_owned();
        for arg in &self.args {
            line.push(' ');
            let unquoted = !arg.is_empty() && arg.iter().all(needs_no_quotes);
            match std::str::from_utf8(arg) {
                Ok(text) if unquoted => line.push_str(text),
                _ => line.push_str(&quote(arg)),
            }
        }
        line
    }
}

/// A `rename-command <old> <new>` line. The node checks that the command exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rename {
    /// The current name.
    pub old: String,
    /// The new name; empty removes the command.
    pub new: String,
    /// Where it was read, for error messages.
    pub source_line: SourceLine,
}

/// The repeated directives, in file order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RepeatedDirectives {
    /// `user <name> <rule> ...`
    pub users: Vec<UserLine>,
    /// Renamed commands. A line can rename a command again by the name that an earlier line gave it.
    pub renames: Vec<Rename>,
    /// Arguments of `loadmodule <path> <arg> ...` lines.
    pub modules: Vec<Vec<String>>,
    /// The main names of the directives that a line, an option or a command has set.
    pub chosen: BTreeSet<&'static str>,
    /// The directives that the command line has set.
    pub options: Vec<&'static str>,
    /// The absolute path of the `dir` among them, with its symbolic links.
    pub dir_option: Option<String>,
}

/// A directive without a field in [`ServerConfig`](crate::ServerConfig).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OtherDirective {
    User,
    Rename,
    Module,
    Include,
    /// Only valid in `sentinel.conf`.
    Sentinel,
    /// No longer has a meaning; accepted silently.
    Obsolete,
}

const OBSOLETE: [&str; 5] = [
    "list-max-ziplist-entries",
    "list-max-ziplist-value",
    "lua-replicate-commands",
    "io-threads-do-reads",
    "dynamic-hz",
];

/// Returns the directive `name` (in lower case); `None` if it is unknown or has a field in
/// [`ServerConfig`](crate::ServerConfig).
pub(crate) fn other_directive(name: &str) -> Option<OtherDirective> {
    Some(match name {
        "user" => OtherDirective::User,
        "rename-command" => OtherDirective::Rename,
        "loadmodule" => OtherDirective::Module,
        "include" => OtherDirective::Include,
        "sentinel" => OtherDirective::Sentinel,
        old if OBSOLETE.contains(&old) => OtherDirective::Obsolete,
        _ => return None,
    })
}
