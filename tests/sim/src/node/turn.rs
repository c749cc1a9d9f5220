//! Runs the batches of several connections in one step, as the server does with those that are ready together.

use super::{FixedStopwatch, NodeProcess, Served};
use crate::host::{Action, Ctx, ProcessEvent};
use crate::net::ConnId;
use tanist_config::choice::AppendFsync;
use tanist_node::{BatchResult, Next, Node, Output, Outputs, StepEnd};
use tanist_types::Now;

impl Served {
    /// Runs the parsed batch from the index `from` on, and returns its replies too.
    pub(super) fn run(
        &mut self,
        (node, now, outs): (&mut Node, Now, &mut Outputs),
        from: usize,
        step_end: StepEnd,
        syncs_always: bool,
    ) -> (BatchResult, Vec<u8>) {
        let Served { session, buf, batch, preparation, .. } = &*self;
        let (mut out, before, watch) = (Vec::new(), node.quorum_status().end, FixedStopwatch(now.mono));
        let result = node.run_prepared(
            now,
            *session,
            (batch, preparation, step_end),
            buf,
            from,
            &mut out,
            outs,
            &watch,
        );
        // An operator may have changed the settings of the plan.
        let config = node.config();
        let is_strict = config.appendfsync == AppendFsync::Always && !config.no_appendfsync_on_rewrite;
        if syncs_always && is_strict && from == 0 && result.done > 0 && batch.args(0, buf).at(0) == b"SET" {
            // In a transaction it is only queued, and the next `+OK` may be that of `MULTI`.
            let end = node.quorum_status().end;
            self.unanswered = (batch.len() == 1 && end > before).then_some(end);
        }
        match result.next {
            Next::Continue => _ = self.buf.drain(..self.batch.consumed()),
            Next::Wait => self.suspended = Some(result.done),
            Next::Close => {}
        }
        (result, out)
    }
}

impl NodeProcess {
    /// Leaves the parsed batch of a connection to the next turn.
    pub(super) fn join_turn(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) {
        if self.turn.is_empty() {
            ctx.actions.push(Action::Later { input: ProcessEvent::Turn });
        }
        self.turn.push(conn);
    }

    /// Replies become outputs, because carrying out one may be an input, which the node does not take within a turn.
    pub(super) fn take_turn(&mut self, ctx: &mut Ctx<'_>) {
        // The clients are few, so most turns would have one batch.
        if self.turn.len() < 3 && ctx.rng.chance(7, 8) {
            return ctx.actions.push(Action::Later { input: ProcessEvent::Turn });
        }
        let (mut outs, mut continuing) = (Outputs::new(), Vec::new());
        ctx.log_event(format_args!("turn of {}", self.turn.len()));
        for conn in self.turn.drain(..) {
            let Some(served) = self.served.get_mut(&conn) else { continue };
            let session = served.session;
            let (result, out) =
                served.run((&mut self.node, ctx.now, &mut outs), 0, StepEnd::WithTurn, self.syncs_always);
            self.outs.push(Output::Send { session, bytes: out.into() });
            match result.next {
                Next::Continue => continuing.push(Output::Resume(session)),
                Next::Wait => {}
                Next::Close => self.outs.push(Output::Close { session, flush: true }),
            }
            outs.drain().for_each(|output| self.outs.push(output));
        }
        self.node.end_turn(ctx.now, &mut outs);
        outs.drain().chain(continuing).for_each(|output| self.outs.push(output));
    }
}
