//! Runs a script in slices, and suspends its session between them (see `scripting`).

use super::{QueueRun, debugging};
use crate::clients::session::{ReplyMode, Waiting};
use crate::context::Ctx;
use crate::scripting::{Script, Suspended, SuspendedScript, SuspendedWork, log_line};
use tanist_resp::Args;
use tanist_scripting::{Purpose, ScriptRequest, ScriptResponse, Step};

/// Maximum number of commands per slice.
const MAX_CALLS: u32 = 1000;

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

    /// Runs the command that the script requests.
    fn call(&mut self, ctx: &mut Ctx<'_>) {
        let (proto, replicate) = (self.engine.proto(), self.replicates(&ctx.node.log));
        let (request, reply) = self.engine.request();
        let session = &mut *ctx.session;
        let (own_db, own_proto) = (session.db, session.proto);
        (session.db, session.proto) = (self.db, proto);
        session.outer_proto = Some(own_proto);
        if !replicate {
            ctx.node.log.effects.record_only_removals();
        }
        let mut run =
            QueueRun { now: ctx.now, session: ctx.session, out: reply, outs: ctx.outs, watch: ctx.watch };
        ctx.node.call_from_script(&mut run, Args::from_slices(request), &mut self.rules);
        if ctx.node.log.effects.record_all() {
            ctx.node.repl.election.note_unlogged_change();
        }
        let session = &mut *ctx.session;
        session.outer_proto = None;
        self.db = session.db;
        (session.db, session.proto) = (own_db, own_proto);
    }
}

/// Runs a prepared script and writes its reply, or suspends it.
pub(crate) fn run(ctx: &mut Ctx<'_>, mut script: Script, args: Args<'_, '_>) {
    // Scripts from the primary's log and debugged scripts are not interrupted.
    let may_pause = !ctx.session.is_primary() && !script.rules.debugged;
    let mut progress = script.slice(ctx, may_pause);
    while progress == Progress::Paused && !ctx.node.clients.expiry_check.settle() {
        // RR4: it will run again.
        script.kill = true;
        progress = script.slice(ctx, true);
    }
    match progress {
        Progress::Done { failed } => finish(ctx, script, failed),
        Progress::Paused => {
            let script = SuspendedScript::new(script, ctx.command, args, ctx.in_transaction);
            suspend_session(ctx, SuspendedWork::Script(script), ctx.node.awaits_target());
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

/// Suspends the running transaction until the target of its `MIGRATE` has replied.
pub(crate) fn suspend_transaction(ctx: &mut Ctx<'_>) {
    suspend_session(ctx, SuspendedWork::Migrate(Vec::new()), true);
}

fn suspend_session(ctx: &mut Ctx<'_>, work: SuspendedWork, awaits_target: bool) {
    ctx.session.waiting = Some(Waiting::Suspended);
    let suspended = Box::new(Suspended {
        work,
        awaits_target,
        session: ctx.session.id,
        closed_session: None,
        effects: std::mem::take(&mut ctx.node.log.effects),
        queue: Vec::new(),
        wall_us: ctx.now.wall_us,
        discard_reply: !matches!(ctx.session.reply_mode, ReplyMode::On | ReplyMode::SkipNext),
        held: Vec::new(),
    });
    ctx.node.scripting.suspend(suspended);
}
