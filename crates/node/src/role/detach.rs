//! `REPLICAOF` and `CLUSTER RESET` on a node of a group with quorum commit: it leaves the group, and continues as a new node (MB3, MB6).

use crate::clients::session::SessionId;
use crate::cluster::RESET_WITH_KEYS;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{DepartureCause, Source};
use tanist_cluster::Reset;
use tanist_recovery::members::Why;
use tanist_replication::Address;
use tanist_types::{Mono, Now};

const NO_SUCCESSOR: &[u8] =
    b"-ERR No other member has taken over, so this node stays the primary of its group. Check that \
    most sentinels are running.\r\n";

impl Node {
    /// Carries out the command that has waited for a departure, or ends the departure of a shutdown.
    pub(crate) fn complete_departure(&mut self, now: Now, outs: &mut Outputs) {
        let is_stopping = self.shutdown.awaits_switchover();
        let departure = self.repl.departure.take_if(|departure| match departure.cause {
            DepartureCause::Shutdown => !is_stopping || departure.is_over(now.mono),
            DepartureCause::Detachment(..) | DepartureCause::Reset(..) => {
                departure.is_over(now.mono) && !self.scripting.is_suspended()
            }
        });
        let (by, primary) = match departure.map(|it| it.cause) {
            Some(DepartureCause::Detachment(by, primary)) => (by, primary),
            Some(DepartureCause::Reset(by, reset)) => return self.complete_reset(by, reset, now, outs),
            Some(DepartureCause::Shutdown) | None => return,
        };
        // The last member may follow any node, like a single server.
        if !self.is_replica() && self.repl.needs_confirmation(&self.log) {
            self.repl.end_due_handover(Mono::NEVER);
            return self.clients.release(by, NO_SUCCESSOR, outs);
        }
        self.continue_outside(primary, by, now, outs);
        self.clients.release(by, b"+OK\r\n", outs);
    }

    /// Returns whether `CLUSTER RESET` would leave keys without a shard.
    pub(crate) fn has_keys_to_reset(&self) -> bool {
        self.data.total_keys() > 0 && self.cluster.as_ref().is_some_and(|cluster| cluster.core.leads())
    }

    fn complete_reset(&mut self, by: SessionId, reset: Reset, now: Now, outs: &mut Outputs) {
        // It may have been elected during the wait.
        if self.has_keys_to_reset() {
            return self.clients.release(by, format!("-{RESET_WITH_KEYS}\r\n").as_bytes(), outs);
        }
        let Some(cluster) = &mut self.cluster else { return };
        cluster.core.reset(reset, now);
        cluster.core.save();
        cluster.unsaved.push((cluster.core.latest_state(), by, b"+OK\r\n".into()));
    }

    /// Follows `primary`, or without one becomes a primary outside of its group.
    ///
    /// It takes a new id, because a list may still have the old one. The members would vouch for its log otherwise, and it could be
    /// elected without the writes that they have committed since.
    pub(crate) fn continue_outside(
        &mut self,
        primary: Option<Address>,
        by: SessionId,
        now: Now,
        outs: &mut Outputs,
    ) {
        self.identity.node_id = self.repl.election.renew_id(&mut self.rng);
        outs.log(LogLevel::Notice, "This node has left its group with quorum commit, and has a new id");
        if let Some(primary) = primary {
            self.repl.election.leave_group();
            self.repl.election.follow_manually(&primary);
            self.change_role(super::NewRole::Replica(primary), Some(by), now, outs);
            return self.repl.accept_source(Source::Any);
        }
        self.repl.prepare_unfenced_promotion(false);
        self.promote_manually(now, outs);
        self.set_members(None, Some(Why::Requested), outs);
        self.adopt_group_setting();
    }
}
