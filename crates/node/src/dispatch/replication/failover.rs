//! Carries out a `FAILOVER`.
//!
//! Any other change of this node's role ends it ([`Node::cancel_failover`]), so that it cannot change the role again.

use crate::clients::session::SessionId;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{Failover, FailoverStep};
use tanist_replication::Address;
use tanist_types::Now;

impl Node {
    /// Continues a failover as far as possible.
    pub(crate) fn failover_tick(&mut self, now: Now, outs: &mut Outputs) {
        if !self.repl.failover_runs() {
            return;
        }
        let is_busy = self.scripting.is_suspended() || self.migration.running.is_some();
        match self.repl.failover_step(&self.log, is_busy, now) {
            None => {}
            Some(FailoverStep::HandOver(target)) => self.hand_over(target, now, outs),
            Some(FailoverStep::GiveUp(why)) => self.end_failover(why, now, outs),
            Some(FailoverStep::Complete) => {
                self.repl.failover = None;
                outs.log(
                    LogLevel::Notice,
                    "FAILOVER is complete: this node is a replica of the new primary.",
                );
                self.release_clients(None, outs);
                self.primary_found(now, outs);
            }
        }
    }

    /// Becomes a replica of `target` and asks it to take over.
    fn hand_over(&mut self, target: Address, now: Now, outs: &mut Outputs) {
        outs.log(LogLevel::Notice, format!("Transferring the primary's role to {target}"));
        self.repl.failover = Some(Failover::TakeOver { target: target.clone(), retried: false });
        let change = self.repl.election.follow_manually(&target);
        self.leave_role(change, now, outs);
        // Only a request for a partial resync can ask the target to take over. It has this log, even an empty one.
        (self.repl.ever_followed, self.repl.ask_full) = (true, false);
        self.follow(target, now, outs);
        if let Some(up) = &mut self.repl.upstream {
            up.take_over = true;
        }
    }

    /// Ends an unsuccessful failover. This node stays the primary, unless the target may have taken over.
    pub(crate) fn end_failover(&mut self, why: &str, now: Now, outs: &mut Outputs) {
        let Some(failover) = self.repl.failover.take() else { return };
        outs.log(LogLevel::Notice, format!("Failover ended: {why}"));
        if let Failover::TakeOver { .. } = failover {
            match &mut self.repl.upstream {
                // The target was asked and has not replied: this node stays its replica, without asking again.
                Some(up) if up.asked > 0 => {
                    up.forget_take_over(now, outs);
                    self.upstream_tick(now, outs);
                    self.release_clients(None, outs);
                    self.primary_found(now, outs);
                }
                _ => {
                    let epoch = self.repl.election.promote_manually();
                    self.become_primary(epoch, now, outs);
                }
            }
        }
        outs.release_paused();
    }

    /// Ends a failover because a sentinel or an operator assigns this node a role, on the session `by`.
    pub(crate) fn cancel_failover(&mut self, by: Option<SessionId>, now: Now, outs: &mut Outputs) {
        let Some(failover) = self.repl.failover.take() else { return };
        outs.log(LogLevel::Notice, "Failover cancelled: a sentinel or operator assigned this node a role");
        if let Some(up) = &mut self.repl.upstream {
            up.forget_take_over(now, outs);
        }
        if let Failover::TakeOver { .. } = failover {
            self.release_clients(by, outs);
        }
    }

    /// Handles a failed connection to the target. A closed connection is retried once.
    pub(super) fn target_lost(&mut self, why: &str, closed: bool, now: Now, outs: &mut Outputs) {
        if self.repl.awaits_take_over() && !(closed && self.repl.retry_target(now)) {
            self.end_unsent_failover(why, now, outs);
        }
    }

    /// Ends a failover whose target was never asked, and so cannot have taken over. Returns whether it did.
    pub(super) fn end_unsent_failover(&mut self, why: &str, now: Now, outs: &mut Outputs) -> bool {
        let asked = self.repl.upstream.as_ref().is_some_and(|up| up.asked > 0);
        let ends = !asked && self.repl.awaits_take_over();
        if ends {
            self.end_failover(&format!("the target cannot be reached: {why}"), now, outs);
        }
        ends
    }

    /// Handles an error reply to the request to take over.
    pub(super) fn take_over_refused(&mut self, why: &str, now: Now, outs: &mut Outputs) {
        if !self.repl.awaits_take_over() {
            return;
        }
        let Some(up) = &mut self.repl.upstream else { return };
        if ["to a master", "to a primary"].iter().any(|words| why.contains(words)) {
            // It is the primary already: an earlier reply was lost, or a sentinel or an operator promoted it. Follow
            // it, because a second primary would lose writes.
            up.take_over = false;
            return;
        }
        up.asked = 0;
        self.end_failover("the replica refused to take over", now, outs);
    }
}
