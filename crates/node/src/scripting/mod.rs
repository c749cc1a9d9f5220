//! The state of scripts, which `dispatch::script` runs in slices.
//!
//! A script runs on its own stack (see `tanist-scripting`) and requests each command, which is executed like any
//! other. A long script is suspended between slices and the node keeps serving. Until the script has ended, commands
//! that could see or disturb its data wait, and after `busy-reply-threshold` they are refused with `BUSY`. Its effects
//! are collected and logged as one entry at its end, so that clients and replicas see all of them or none. A
//! debugged script is never suspended and blocks the node.

mod rules;
mod suspended;

pub(crate) use rules::{Rules, ScriptSlots};
pub(crate) use suspended::{Suspended, SuspendedScript, SuspendedWork};

use crate::log::Log;
use crate::output::{LogLevel, Outputs};
use tanist_config::ServerConfig;
use tanist_config::choice::Choice;
use tanist_scripting::{Engine, Libraries, Purpose, ScriptResponse, Scripts, Versions};
use tanist_types::{DbIndex, Now};

/// `redis.REPL_REPLICA`, the bit of `redis.set_repl` that enables logging of effects.
const REPL_REPLICA: u8 = 2;

/// All scripts and functions, and the suspended work.
#[derive(Debug)]
pub(crate) struct Scripting {
    pub(crate) scripts: Scripts,
    pub(crate) libraries: Libraries,
    pub(crate) suspended: Option<Box<Suspended>>,
}

impl Scripting {
    pub(crate) fn new(config: &ServerConfig) -> Scripting {
        let versions = Versions {
            redis: config.reported_redis_version.word(),
            name: "tanist",
            valkey: crate::VALKEY_VERSION,
        };
        Scripting { scripts: Scripts::new(versions), libraries: Libraries::new(versions), suspended: None }
    }
}

/// A running script.
#[derive(Debug)]
pub(crate) struct Script {
    pub(crate) engine: Box<Engine>,
    pub(crate) purpose: Purpose,
    /// Time of its start. Its wall clock does not advance.
    pub(crate) began: Now,
    pub(crate) rules: Rules,
    /// The selected database.
    pub(crate) db: DbIndex,
    /// Response to its last request, passed when it resumes.
    pub(crate) response: ScriptResponse,
    pub(crate) kill: bool,
}

impl Script {
    /// Returns whether effects of the script are logged now. With quorum commit they always are (M3).
    pub(crate) fn replicates(&self, log: &Log) -> bool {
        self.engine.repl() & REPL_REPLICA != 0 || log.has_members()
    }
}

/// Writes a log line of a script.
pub(crate) fn log_line(outs: &mut Outputs, level: u8, text: &[u8]) {
    let level = match level {
        0 => LogLevel::Debug,
        1 => LogLevel::Verbose,
        2 => LogLevel::Notice,
        _ => LogLevel::Warning,
    };
    outs.log(level, format!("<lua> {}", String::from_utf8_lossy(text)));
}
