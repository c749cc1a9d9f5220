//! Splits a replication log into commands and entries.

use std::collections::{BTreeMap, HashMap};
use std::ops::ControlFlow;

use anyhow::{Result, anyhow};
use sha2::{Digest as _, Sha256};
use tanist_commands::optional;
use tanist_protocol::Note;
use tanist_replication::Timestamp;
use tanist_resp::{Args, Batch, Limits};
use tanist_text::words;

/// Number of commands that are parsed at a time.
const BATCH: usize = 256;
/// Limits of the arguments that are shown of a command: their number, and the bytes of each.
const SHOWN: (usize, usize) = (6, 40);
/// The commands that clients send to all shards of a cluster.
pub(crate) const FLUSHES: [&str; 2] = ["flushall", "flushdb"];

/// The original names of renamed commands, by the SHA-256 of their new names in lower case.
pub(crate) type Renames = BTreeMap<String, String>;

/// Returns the key of a new name in [`Renames`].
pub(crate) fn hashed_name(name: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(name.to_ascii_lowercase()))
}

/// What a command of a log is for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It changes keys or functions.
    Write,
    /// `SELECT`, with its database.
    Select(u32),
    /// `MULTI` or `EXEC`.
    Bracket,
    Time(Timestamp),
    /// The times of the entries before or after it are not known.
    Untimed,
    /// It concerns only the group or its subscribers.
    Note,
}

pub(crate) struct Command<'a> {
    pub(crate) kind: Kind,
    /// With the original name of the command.
    pub(crate) args: Args<'a, 'a>,
    /// Its encoding in the log.
    pub(crate) bytes: &'a [u8],
    /// Whether no transaction is open after it, so that the log may be cut there.
    pub(crate) ends_entry: bool,
}

impl Command<'_> {
    pub(crate) fn is_flush(&self) -> bool {
        FLUSHES.iter().any(|name| self.args.at(0).eq_ignore_ascii_case(name.as_bytes()))
    }

    /// Returns its first arguments, quoted.
    pub(crate) fn shown(&self) -> String {
        let word = |arg: &[u8]| {
            words::quote_if_needed(&arg[..arg.len().min(SHOWN.1)])
                + if arg.len() > SHOWN.1 { "..." } else { "" }
        };
        let args = optional::command_in(self.args).unwrap_or(self.args);
        let more = (args.len() > SHOWN.0).then(|| "...".to_owned());
        Vec::from_iter(args.iter().take(SHOWN.0).map(word).chain(more)).join(" ")
    }
}

/// Parses a log that arrives in pieces. It begins between two entries.
#[derive(Default)]
pub(crate) struct Scanner {
    batch: Batch,
    is_in_transaction: bool,
    renames: Renames,
    /// The names that were looked up in `renames`.
    originals: HashMap<Vec<u8>, Option<String>>,
}

impl Scanner {
    pub(crate) fn new(renames: &Renames) -> Scanner {
        Scanner { renames: renames.clone(), ..Scanner::default() }
    }

    /// Passes on the complete commands at the beginning of `bytes`. Returns their length. The next call gets the rest again.
    pub(crate) fn scan(
        &mut self,
        bytes: &[u8],
        mut visit: impl FnMut(Command<'_>) -> Result<ControlFlow<()>>,
    ) -> Result<ControlFlow<(), usize>> {
        // A log has everything that its primary has accepted.
        let limits = Limits { max_bulk: Limits::MAX_COMMAND, ..Limits::default() };
        let mut at = 0;
        loop {
            let rest = &bytes[at..];
            let invalid = || anyhow!("the log contains something that is no command");
            let parsed = self.batch.parse_multibulk(rest, &limits, BATCH).map_err(|_| invalid())?;
            if parsed.consumed == 0 {
                return if rest.first().is_none_or(|byte| *byte == b'*') {
                    Ok(ControlFlow::Continue(at))
                } else {
                    Err(invalid())
                };
            }
            for i in 0..self.batch.len() {
                let (mut args, mut renamed) = (self.batch.args(i, rest), Vec::new());
                if !self.renames.is_empty() {
                    let name = args.at(0);
                    if !self.originals.contains_key(name) {
                        self.originals.insert(
                            name.to_vec(),
                            self.renames.get(&hashed_name(name)).map(|it| it.to_uppercase()),
                        );
                    }
                    if let Some(original) = &self.originals[name] {
                        renamed.extend([original.as_bytes()].into_iter().chain(args.iter().skip(1)));
                        args = Args::from_slices(&renamed);
                    }
                }
                let kind = kind(args);
                if kind == Kind::Bracket {
                    self.is_in_transaction = args.at(0).eq_ignore_ascii_case(b"multi");
                }
                let (bytes, ends_entry) = (&rest[self.batch.byte_range(i)], !self.is_in_transaction);
                if visit(Command { kind, args, bytes, ends_entry })?.is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            at += parsed.consumed;
        }
    }
}

fn kind(args: Args<'_, '_>) -> Kind {
    let is = |name: &str| args.at(0).eq_ignore_ascii_case(name.as_bytes());
    if is("ping") {
        match args.get(1).and_then(Note::split) {
            Some((Note::Untimed, _)) => Kind::Untimed,
            Some((Note::Time, body)) => {
                str::from_utf8(body).ok().and_then(Timestamp::parse).map_or(Kind::Note, Kind::Time)
            }
            _ => Kind::Note,
        }
    } else if is("select") {
        let number = args.get(1).and_then(|text| std::str::from_utf8(text).ok()?.parse().ok());
        number.map_or(Kind::Write, Kind::Select)
    } else if is("multi") || is("exec") {
        Kind::Bracket
    } else if is("replconf") || is("publish") || is("spublish") {
        Kind::Note
    } else {
        Kind::Write
    }
}

/// Encodes lines of words as a log.
#[cfg(test)]
pub(crate) fn of_lines(lines: &[&str]) -> Vec<u8> {
    let mut log = Vec::new();
    for line in lines {
        tanist_resp::encode_command(&mut log, &Vec::from_iter(line.split(' ').map(str::as_bytes)));
    }
    log
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn commands_are_the_same_however_the_log_is_cut() {
        let log = of_lines(&[
            "SELECT 3",
            "multi",
            "SET a 1",
            "PING x",
            "EXEC",
            "PING TANIST-TIME:7",
            "PUBLISH c m",
        ]);
        let time = Kind::Time(Timestamp { second: 7, slots: None });
        let kinds =
            [Kind::Select(3), Kind::Bracket, Kind::Write, Kind::Note, Kind::Bracket, time, Kind::Note];
        let expected = Vec::from_iter(kinds.into_iter().zip([true, false, false, false, true, true, true]));
        for size in 1..=log.len() {
            let (mut scanner, mut rest, mut found) = (Scanner::default(), Vec::new(), Vec::new());
            for piece in log.chunks(size) {
                rest.extend(piece);
                let visit = |command: Command<'_>| {
                    found.push((command.kind, command.ends_entry));
                    Ok(ControlFlow::Continue(()))
                };
                let length = scanner.scan(&rest, visit).unwrap().continue_value().unwrap();
                rest.drain(..length);
            }
            assert_eq!((&found, rest.len()), (&expected, 0), "pieces of {size}");
        }
    }

    #[test]
    fn renamed_command_has_its_original_name() {
        let hash = data_encoding::HEXLOWER.encode(&Sha256::digest("wipe"));
        let (mut scanner, mut found) =
            (Scanner::new(&Renames::from([(hash, "flushall".into())])), Vec::new());
        let visit = |command: Command<'_>| {
            found.push((command.shown(), command.is_flush()));
            Ok(ControlFlow::Continue(()))
        };
        assert!(scanner.scan(&of_lines(&["Wipe ASYNC", "SET wipe 1"]), visit).unwrap().is_continue());
        assert_eq!(found, [("FLUSHALL ASYNC".into(), true), ("SET wipe 1".into(), false)]);
    }

    proptest! {
        #[test]
        fn random_bytes_do_not_panic(text in "([*$][-0-9]{1,2}\r\n|[a-z]{0,4}\r\n|ping|.){0,12}") {
            let _ = Scanner::default().scan(text.as_bytes(), |_| Ok(ControlFlow::Continue(())));
        }
    }
}
