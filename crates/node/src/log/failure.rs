//! Decides whether a log continues after one of its commands has failed.
//!
//! A primary logs only commands that have changed data, so a failure usually means that a write is missing here. Two
//! kinds of logs contain failing commands for good reasons: Redis 6 logs a script that has failed after its first write,
//! and the keys of a writable replica can differ from the primary's. Such errors are listed here. Every other error
//! counts as a command that this node cannot run, because a later version can add any option to any command.
//!
//! Rule (`docs/internals/invariants.md`): E1.

use crate::command::{Command, Flags};
use std::fmt;
use tanist_config::ServerConfig;
use tanist_config::choice::PropagationError;

/// Maximum length of an error in log messages and `INFO`, in characters.
const MAX_SHOWN: usize = 200;

/// Beginnings of the errors with which a valid command rejects the data that it finds.
const DATA_ERRORS: [&str; 21] = [
    "WRONGTYPE ",
    "BUSYKEY ",
    "BUSYGROUP ",
    "NOGROUP ",
    "INVALIDOBJ ",
    "ERR no such key",
    "ERR index out of range",
    "ERR increment ",
    "ERR hash value is not ",
    "ERR resulting score is not a number",
    "ERR member ",
    "ERR One or more scores can't be converted",
    "ERR The specified key does not exist",
    "ERR The ID specified in XADD is equal or smaller",
    "ERR The stream has exhausted",
    "ERR The ID specified in XSETID is smaller than the target",
    "ERR The entries_added specified in XSETID",
    "ERR The XGROUP subcommand requires the key",
    "ERR non scaling filter is full",
    "ERR Library not found",
    "ERR Library '",
];

/// Beginnings of the errors of a script that has not started.
const SCRIPT_NOT_RUN: [&str; 7] = [
    "NOSCRIPT ",
    "ERR Function not found",
    "ERR Error compiling",
    "ERR Could not find scripting engine",
    "ERR Unexpected flag in script shebang",
    "ERR Unknown lua shebang option",
    "ERR No memory for",
];

/// Why a logged command has failed, from the least to the most serious cause.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Cause {
    /// The command would not have changed data.
    NoWrite,
    /// The command is valid, but not for the data that it found.
    Data,
    /// This node cannot run the command.
    Unsupported,
    /// The database of the following commands does not exist.
    Database,
}

/// A logged command that has failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Failure {
    /// Its name; `None` if this node has no such command.
    command: Option<&'static str>,
    /// The error, on one line.
    error: String,
    cause: Cause,
}

impl Failure {
    /// Classifies the error of a command; `None` stands for an unknown one.
    #[cold]
    pub(crate) fn new(command: Option<&'static Command>, error: &str) -> Failure {
        let cause = command.map_or(Cause::Unsupported, |command| cause(command, error));
        // The arguments are data of users.
        let error = error.split(", with args beginning").next().unwrap_or_default().trim_end();
        let error = error.chars().take(MAX_SHOWN).map(|c| if c.is_control() { ' ' } else { c }).collect();
        Failure { command: command.map(|command| command.full_name), error, cause }
    }
}

fn cause(command: &Command, error: &str) -> Cause {
    let begins_with = |texts: &[&str]| texts.iter().any(|text| error.starts_with(text));
    let is_about_data = match command.full_name {
        "select" => return Cause::Database,
        _ if !command.flags.has(Flags::WRITE.and(Flags::MAY_REPLICATE)) => return Cause::NoWrite,
        "eval" | "evalsha" | "fcall" => !begins_with(&SCRIPT_NOT_RUN),
        // For other commands, these errors refer to an argument.
        "incr" | "decr" | "incrby" | "decrby" | "incrbyfloat" if error.starts_with("ERR value is not a") => {
            true
        }
        _ => begins_with(&DATA_ERRORS),
    };
    if is_about_data { Cause::Data } else { Cause::Unsupported }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.command {
            Some(name) => write!(f, "command '{name}' failed: {}", self.error),
            None => f.write_str(&self.error),
        }
    }
}

/// The failures after which a log continues.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Tolerance {
    /// None: the process ends.
    Panic,
    /// Those of commands that change no data.
    Reads,
    /// Also those that the data has caused.
    Data,
    /// Also commands that this node cannot run.
    Salvage,
}

impl Tolerance {
    /// Returns the tolerance for an append-only file. It does not record which server wrote its entries first.
    pub(crate) fn of_file(config: &ServerConfig) -> Tolerance {
        match config.propagation_error_behavior {
            PropagationError::Panic => Tolerance::Panic,
            PropagationError::Ignore | PropagationError::PanicOnReplicas => Tolerance::Data,
            PropagationError::Salvage => Tolerance::Salvage,
        }
    }

    /// Returns the tolerance for the log of a primary. `is_tanist`: it is a Tanist primary, whose commands never fail on
    /// equal data. `is_member`: this node counts for quorum commit, and so accepts no writes of clients.
    pub(crate) fn of_stream(config: &ServerConfig, is_tanist: bool, is_member: bool) -> Tolerance {
        let evicts = config.maxmemory > 0 && !config.replica_ignore_maxmemory;
        match config.propagation_error_behavior {
            _ if !is_member && (evicts || !config.replica_read_only) => Tolerance::Data,
            PropagationError::Panic | PropagationError::PanicOnReplicas => Tolerance::Panic,
            PropagationError::Ignore | PropagationError::Salvage if is_tanist => Tolerance::Reads,
            PropagationError::Ignore | PropagationError::Salvage => Tolerance::Data,
        }
    }

    /// Returns whether the log continues after a failure.
    pub(crate) fn allows(self, failure: &Failure) -> bool {
        match self {
            Tolerance::Panic => false,
            Tolerance::Reads => failure.cause <= Cause::NoWrite,
            Tolerance::Data => failure.cause <= Cause::Data,
            Tolerance::Salvage => failure.cause <= Cause::Unsupported,
        }
    }
}
