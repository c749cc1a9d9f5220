//! Runs scripts in slices and enforces their permissions.
//!
//! A script runs on its own stack (see `tanist-scripting`) and requests each command, which is executed here like any
//! other. A long script is suspended between slices and the node keeps serving. Until the script has ended, commands
//! that could see or disturb its data wait, and after `busy-reply-threshold` they are refused with `BUSY`. Its effects
//! are collected and logged as one entry at its end, so that clients and replicas see all of them or none. A
//! debugged script (`debugging`) is never suspended and blocks the node.

mod debugging;
mod rules;
mod suspended;

pub(crate) use debugging::debug;
pub(crate) use rules::Rules;
pub(crate) use suspended::{Suspended, SuspendedWork, suspend_transaction};

use crate::context::Ctx;
use crate::dispatch::QueueRun;
use crate::log::Log;
use crate::output::{LogLevel, Outputs};
use tanist_resp::Args;
use tanist_scripting::{Engine, Libraries, Purpose, ScriptRequest, ScriptResponse, Scripts, Step, Versions};
use tanist_types::{DbIndex, Now};

/// `redis.REPL_REPLICA`, the bit of `redis.set_repl` that enables logging of effects.
const REPL_REPLICA: u8 = 2;
/// Maximum number of commands per slice.
const MAX_CALLS: u32 = 1000;

/// The versions that scripts can read.
const VERSIONS: Versions =
    Versions { redis: crate::REDIS_VERSION, name: "tanist", valkey: crate::VALKEY_VERSION };

/// All scripts and functions, and the suspended work.
#[derive(Debug)]
pub(crate) struct Scripting {
    pub(crate) scripts: Scripts,
    pub(crate) libraries: Libraries,
    pub(crate) suspended: Option<Box<Suspended>>,
}

impl Default for Scripting {
    fn default() -> Scripting {
        Scripting { scripts: Scripts::new(VERSIONS), libraries: Libraries::new(VERSIONS), suspended: None }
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

/// State of a script after a slice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Progress {
    Paused,
    Done { failed: bool },
}

impl Script {
    /// Runs the script until it ends or its slice is used up.
    pub(crate) fn slice(&mut self, ctx: &mut Ctx<'_>, may_pause: bool) -> Progress {
        let mut calls = 0;
        loop {
            match self.engine.resume(self.response) {
                Step::Done { failed } => return Progress::Done { failed },
                Step::Asks(ScriptRequest::Call) => {
                    self.call(ctx);
                    self.response = ScriptResponse::Continue;
                    calls += 1;
                    if calls >= MAX_CALLS && may_pause || ctx.node.awaits_target() {
                        return Progress::Paused;
                    }
                }
                Step::Asks(ScriptRequest::Pause) => {
                    self.response = if self.kill { ScriptResponse::Kill } else { ScriptResponse::Continue };
                    if may_pause && !self.kill {
                        return Progress::Paused;
                    }
                }
                Step::Asks(ScriptRequest::Log) => {
                    let (request, _) = self.engine.request();
                    if let [level, text] = request {
                        log_line(ctx.outs, level.first().map_or(2, |b| b.wrapping_sub(b'0')), text);
                    }
                    self.response = ScriptResponse::Continue;
                }
                Step::Asks(ScriptRequest::DebugSend) => {
                    debugging::send_message(ctx.watch, self.engine.request().0);
                    self.response = ScriptResponse::Continue;
                }
                Step::Asks(ScriptRequest::DebugReceive) => {
                    self.response = debugging::receive_input(ctx.watch, self.engine.request().1);
                }
                Step::Asks(ScriptRequest::Clock) => {
                    self.response = ScriptResponse::Seconds(ctx.watch.read().nanos() as f64 / 1e9);
                }
                Step::Asks(ScriptRequest::Check) => {
                    let (request, _) = self.engine.request();
                    self.response = ctx.node.check_for_script(ctx.session, Args::from_slices(request));
                }
            }
        }
    }

    /// Returns whether effects of the script are logged now. With quorum commit they always are (M3).
    fn replicates(&self, log: &Log) -> bool {
        self.engine.repl() & REPL_REPLICA != 0 || log.has_members()
    }

    /// Runs the command that the script requests.
    fn call(&mut self, ctx: &mut Ctx<'_>) {
        let (proto, replicate) = (self.engine.proto(), self.replicates(&ctx.node.log));
        let (request, reply) = self.engine.request();
        let session = &mut *ctx.session;
        let (own_db, own_proto) = (session.db, session.proto);
        (session.db, session.proto) = (self.db, proto);
        session.in_script = true;
        // Effects that are not replicated are discarded.
        let saved_effects = (!replicate).then(|| std::mem::take(&mut ctx.node.log.effects));
        let mut run =
            QueueRun { now: ctx.now, session: ctx.session, out: reply, outs: ctx.outs, watch: ctx.watch };
        ctx.node.call_from_script(&mut run, Args::from_slices(request), &mut self.rules);
        if let Some(saved_effects) = saved_effects
            && !std::mem::replace(&mut ctx.node.log.effects, saved_effects).is_empty()
        {
            ctx.node.repl.election.note_unlogged_change();
        }
        let session = &mut *ctx.session;
        session.in_script = false;
        self.db = session.db;
        (session.db, session.proto) = (own_db, own_proto);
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

/// Runs a prepared script and writes its reply, or suspends it.
pub(crate) fn run(ctx: &mut Ctx<'_>, mut script: Script, args: Args<'_, '_>) {
    // Scripts from the primary's log and debugged scripts are not interrupted.
    let may_pause = !ctx.session.is_primary() && !script.rules.debugged;
    match script.slice(ctx, may_pause) {
        Progress::Done { failed } => finish(ctx, script, failed),
        Progress::Paused => {
            suspended::suspend(ctx, script, args);
        }
    }
}

/// Writes the reply of a finished script and returns its engine.
pub(crate) fn finish(ctx: &mut Ctx<'_>, script: Script, failed: bool) {
    ctx.out.extend_from_slice(script.engine.output());
    for code in script.engine.uncounted_errors() {
        ctx.node.stats.errors.add_from_script(code);
    }
    if failed {
        ctx.node.count_failed(ctx.command);
    }
    match script.purpose {
        Purpose::Scripts => ctx.node.scripting.scripts.return_engine(script.engine),
        Purpose::Functions => ctx.node.scripting.libraries.return_engine(script.engine),
    }
}
