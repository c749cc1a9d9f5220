//! Carries out a `FAILOVER`.
//!
//! Any other change of this node's role ends it ([`Node::cancel_failover`]), so that it cannot change the role again.

use super::NewRole;
use crate::clients::session::SessionId;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{Author, FailoverStep, Purpose, Role, TakeOver, TakeOverRequest, Upstream};
use tanist_replication::Address;
use tanist_types::Now;

impl Node {
    /// Continues a failover as far as possible.
    pub(crate) fn failover_tick(&mut self, now: Now, outs: &mut Outputs) {
        if !self.repl.role.failover_runs() {
            return;
        }
        let is_busy = self.has_running_write();
        match self.repl.role.failover_step(&self.repl.replicas.links, self.log.end(), is_busy, now.mono) {
            None => {}
            Some(FailoverStep::HandOver(target)) => self.hand_over(target, now, outs),
            Some(FailoverStep::GiveUp(why)) => self.end_failover(why, now, outs),
            Some(FailoverStep::Complete) => {
                outs.log(
                    LogLevel::Notice,
                    "FAILOVER is complete: this node is a replica of the new primary.",
                );
                self.stay_replica(None, now, outs);
                self.primary_found(now, outs);
            }
        }
    }

    /// Becomes a replica of `target` and asks it to take over.
    fn hand_over(&mut self, target: Address, now: Now, outs: &mut Outputs) {
        outs.log(LogLevel::Notice, format!("Transferring the primary's role to {target}"));
        self.repl.election.follow_manually(&target);
        // Only a request for a partial resync can ask the target to take over. It has this log, even an empty one.
        (self.repl.copy.author, self.repl.copy.needs_full_resync) = (Author::Other, false);
        self.change_role(NewRole::HandOver(target), None, now, outs);
    }

    /// Ends an unsuccessful failover. This node stays the primary, unless the target may have taken over.
    pub(crate) fn end_failover(&mut self, why: &str, now: Now, outs: &mut Outputs) {
        if !self.repl.role.failover_runs() {
            return;
        }
        outs.log(LogLevel::Notice, format!("Failover ended: {why}"));
        if let Some(primary) = self.repl.role.primary_mut() {
            primary.failover = None;
        } else if self.repl.role.upstream().is_some_and(Upstream::may_have_taken_over) {
            // The target was asked and has not replied.
            self.stay_replica(None, now, outs);
            self.upstream_tick(now, outs);
            self.primary_found(now, outs);
        } else {
            self.promote_manually(now, outs);
        }
        outs.release_paused();
    }

    /// Ends a failover because a sentinel or an operator assigns this node a role, on the session `by`.
    pub(crate) fn cancel_failover(&mut self, by: Option<SessionId>, now: Now, outs: &mut Outputs) {
        if !self.repl.role.failover_runs() {
            return;
        }
        outs.log(LogLevel::Notice, "Failover cancelled: a sentinel or operator assigned this node a role");
        match self.repl.role.primary_mut() {
            Some(primary) => primary.failover = None,
            None => self.stay_replica(by, now, outs),
        }
    }

    /// Ends the last step of a failover as a replica of the target, without asking it again. The clients are closed.
    fn stay_replica(&mut self, by: Option<SessionId>, now: Now, outs: &mut Outputs) {
        let Role::Replica(replica) = &mut self.repl.role else { return };
        if let Some(up) = &mut replica.upstream {
            up.forget_take_over(now, outs);
        }
        if let Some(TakeOver { waiters, .. }) = replica.take_over.take() {
            self.release_clients(waiters, by, outs);
        }
    }

    /// Handles a failed connection to the target. A closed connection is retried once.
    pub(crate) fn target_lost(&mut self, why: &str, closed: bool, now: Now, outs: &mut Outputs) {
        if self.repl.role.awaits_take_over() && !(closed && self.repl.role.retry_target(now.mono)) {
            self.end_unsent_failover(why, now, outs);
        }
    }

    /// Ends a failover whose target was never asked, and so cannot have taken over. Returns whether it did.
    pub(super) fn end_unsent_failover(&mut self, why: &str, now: Now, outs: &mut Outputs) -> bool {
        let asked = self.repl.role.upstream().is_some_and(Upstream::may_have_taken_over);
        let ends = !asked && self.repl.role.awaits_take_over();
        if ends {
            self.end_failover(&format!("the target cannot be reached: {why}"), now, outs);
        }
        ends
    }

    /// Handles an error reply to the request to take over.
    pub(crate) fn take_over_refused(&mut self, why: &str, now: Now, outs: &mut Outputs) {
        if !self.repl.role.awaits_take_over() {
            return;
        }
        let Some(up) = self.repl.role.upstream_mut() else { return };
        if ["to a master", "to a primary"].iter().any(|words| why.contains(words)) {
            // It is the primary already: an earlier reply was lost, or a sentinel or an operator promoted it. Follow
            // it, because a second primary would lose writes.
            up.end_hand_over();
            return;
        }
        up.purpose = Purpose::HandOver(TakeOverRequest::Unsent);
        self.end_failover("the replica refused to take over", now, outs);
    }
}
