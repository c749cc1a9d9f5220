//! Continues suspended scripts and transactions, and what has waited for them.

use super::QueueRun;
use super::script::{Progress, finish};
use crate::clients::session::Session;
use crate::command::Command;
use crate::context::Ctx;
use crate::input::Stopwatch;
use crate::node::Node;
use crate::output::{Output, Outputs};
use crate::replication::HeldBy;
use crate::scripting::{Suspended, SuspendedWork};
use crate::shutdown::Shutdown;
use std::time::Duration;
use tanist_protocol::session::Frame;
use tanist_resp::Args;
use tanist_types::Now;

impl Node {
    /// Runs the next slice of the suspended work, and what follows its end.
    pub(crate) fn suspended_slice(&mut self, now: Now, outs: &mut Outputs, watch: &dyn Stopwatch) {
        let Some(mut suspended) = self.scripting.take_slice(&self.config, now, outs) else { return };
        let closed = suspended.closed_session.take();
        let is_closed = closed.is_some();
        let Some(mut session) = closed.or_else(|| self.clients.sessions.take(suspended.session)) else {
            self.scripting.suspend(suspended);
            return;
        };
        self.log.effects = std::mem::take(&mut suspended.effects);
        let mut out = Vec::new();
        let mut run = QueueRun { now, session: &mut session, out: &mut out, outs, watch };
        if let Some(work) = self.resume_suspended(&mut run, suspended.work) {
            suspended.work = work;
            suspended.awaits_target = self.awaits_target();
            suspended.effects = std::mem::take(&mut self.log.effects);
            self.put_away(session, is_closed, &mut suspended);
            self.scripting.suspend(suspended);
            return;
        }
        let Suspended { queue, wall_us, discard_reply, held, .. } = *suspended;
        session.waiting = None;
        if !queue.is_empty() {
            let now = Now { wall_us, ..now };
            let mut run = QueueRun { now, session: &mut session, out: &mut out, outs, watch };
            self.run_queue(&mut run, queue);
        }
        if let Some(next) = &mut self.scripting.suspended {
            // A later command of the same transaction was suspended.
            (next.discard_reply, next.held) = (discard_reply, held);
            match &mut session.attachment {
                _ if discard_reply => {}
                Some(attachment) => attachment.push(Frame::Data(&out)),
                None if is_closed => {}
                None => outs.send(session.id, out),
            }
            if is_closed {
                next.closed_session = Some(session);
            } else {
                self.clients.sessions.put_back(session);
            }
            return;
        }
        if discard_reply {
            out.clear();
        }
        self.clients.append_pushes(&mut session, &mut out, outs);
        self.suspension_over(session, is_closed, out, held, now, outs);
    }

    /// Runs a slice of a script, which writes the reply at its end, or writes the reply to a `MIGRATE`. Returns
    /// unfinished work.
    fn resume_suspended(&mut self, run: &mut QueueRun<'_>, work: SuspendedWork) -> Option<SuspendedWork> {
        let mut suspended = match work {
            SuspendedWork::Script(script) => script,
            SuspendedWork::Migrate(reply) => {
                run.out.extend_from_slice(&reply);
                return None;
            }
        };
        let began = suspended.script.began;
        let mut ctx = Ctx {
            node: self,
            session: run.session,
            out: run.out,
            outs: run.outs,
            watch: run.watch,
            now: Now { mono: run.now.mono, wall_us: began.wall_us },
            command: suspended.command,
            in_transaction: suspended.in_transaction,
        };
        let failed = match suspended.script.slice(&mut ctx, true) {
            Progress::Done { failed } => failed,
            Progress::Paused => return Some(SuspendedWork::Script(suspended)),
        };
        let cost = suspended.running_for(run.now);
        finish(&mut ctx, suspended.script, failed);
        let arguments: Vec<&[u8]> = suspended.words.iter().map(Vec::as_slice).collect();
        self.note_script_cost(run.now, run.session, suspended.command, Args::from_slices(&arguments), cost);
        None
    }

    /// Puts the session back into the session table, or into `suspended` if its connection was closed.
    fn put_away(&mut self, session: Box<Session>, is_closed: bool, suspended: &mut Suspended) {
        if is_closed {
            suspended.closed_session = Some(session);
        } else {
            self.clients.sessions.put_back(session);
        }
    }

    /// Resumes normal work after the suspended work and its transaction have ended.
    fn suspension_over(
        &mut self,
        mut session: Box<Session>,
        is_closed: bool,
        mut reply: Vec<u8>,
        held: Vec<(u64, Vec<u8>)>,
        now: Now,
        outs: &mut Outputs,
    ) {
        let has_changes = !self.log.effects.is_empty();
        if session.attachment.is_some() {
            session.send(std::mem::take(&mut reply), outs);
            self.seal_late_reply(&mut session, outs);
        }
        if has_changes {
            self.log.commit_effects();
            self.commit.note_late_changes();
            session.last_write = self.log.end();
        }
        // The clients that have waited come before the next command of this one.
        self.clients.release_paused(outs);
        let id = session.id;
        if !is_closed {
            self.clients.sessions.put_back(session);
            // The replicas and the append-only file will not get these changes before the exit.
            if has_changes && self.shutdown.running.as_ref().is_some_and(Shutdown::has_ended_log) {
                self.end_attachments(outs);
                outs.push(Output::Close { session: id, flush: true });
            } else {
                if !reply.is_empty() {
                    outs.send(id, reply);
                }
                outs.push(Output::Resume(id));
                self.adopt_user(id, outs);
            }
        }
        if let Some(up) = self.repl.role.upstream_mut() {
            up.set_held(HeldBy::Suspended, false, now, outs);
        }
        self.flush_after_suspension(now, outs);
        for (attempt, bytes) in held {
            self.take_primary_bytes(now, attempt, &bytes, outs);
        }
        if let Some((attempt, why)) = self.repl.role.upstream_mut().and_then(|up| up.take_deferred_close()) {
            self.primary_closed(attempt, why, now, outs);
        }
    }

    /// Counts a failed call of a command.
    pub(crate) fn count_failed(&mut self, command: &'static Command) {
        if let Some((index, _)) = self.table.all().find(|(_, c)| std::ptr::eq(*c, command)) {
            self.stats.commands[index.slot()].failed += 1;
        }
    }

    /// Records the total run time of a script that was suspended.
    fn note_script_cost(
        &mut self,
        now: Now,
        session: &Session,
        command: &'static Command,
        args: Args<'_, '_>,
        cost: Duration,
    ) {
        let found = self.table.all().find(|(_, c)| std::ptr::eq(*c, command));
        if let Some((index, _)) = found {
            self.stats.commands[index.slot()].time += cost;
            self.stats.record_duration(&self.config, now, session.as_caller(), (index, command), args, cost);
        }
    }
}
