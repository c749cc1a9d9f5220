//! Forged orders in a leader's name, each with one wrong detail (W18): as from a leader that confuses its
//! groups, from a delayed message, or from a client that found the port. Data nodes must reject them.

use crate::client::GROUP;
use crate::net::HostId;
use crate::plan::FaultKind;
use crate::trace::Text;
use crate::world::World;
use tanist_protocol::{FenceRequest, NodeRole, NodeStatus, PromoteRequest, Request};
use tanist_types::{ByteLen, Epoch, RunId};

impl World {
    /// May send a forged order to a data node that has just answered a fence: it now waits for a promotion.
    pub(crate) fn maybe_forge_order(&mut self, node: HostId) {
        if self.faults_enabled
            && self.plan.faults.kinds.contains(&FaultKind::Impostor)
            && self.fault_rng.chance(1, 2)
        {
            self.send_forged_order(node);
        }
    }

    /// Checks a data node's reply to a forged order.
    pub(crate) fn check_refusal(&mut self, reply: &[u8]) {
        // `-ERR` would mean that the order was malformed, which does not test the rules.
        if !reply.starts_with(b"-") || reply.starts_with(b"-ERR ") {
            self.watch.fail(format!("W18: a forged order was not rejected: {}", Text(reply)));
        }
    }

    /// Sends a forged order to a data node.
    pub(crate) fn send_forged_order(&mut self, node: HostId) {
        if self.plan.shards > 0 {
            return self.send_forged_login(node);
        }
        let promised = self.watch.promised(node);
        if promised == Epoch::ZERO {
            return;
        }
        let other_run = RunId::random(&mut self.fault_rng);
        match self.fault_rng.below(6) {
            // Another leader in the promised epoch or an earlier one.
            wrong @ 0..3 => {
                let epoch = promised.0 - u64::from(wrong == 2) * self.fault_rng.below(promised.0);
                let request = FenceRequest {
                    group: GROUP.into(),
                    epoch: Epoch(epoch),
                    leader: other_run,
                    identity: None,
                };
                self.order_as_impostor(node, &Request::Fence(request));
            }
            wrong => self.send_forged_promotion(node, wrong, other_run),
        }
    }

    /// Sends a promotion with a wrong leader, run or log position to a node that waits for one, or any to a node that
    /// has no vote or is the primary already.
    fn send_forged_promotion(&mut self, node: HostId, wrong: u64, other_run: RunId) {
        let Some(s) = self.node_status(node) else { return };
        // Then even the right details must be rejected. Files may return a vote before the order arrives.
        let has_lost_log = !s.voting && s.accepted > Epoch::ZERO && self.plan.settings.fsync.is_empty();
        let may_be_new = self.plan.faults.kinds.contains(&FaultKind::Wipe);
        let is_unfit = s.role == NodeRole::Primary || s.role == NodeRole::Idle && has_lost_log && !may_be_new;
        if !is_unfit && (s.role != NodeRole::Idle || s.accepted >= s.promised.epoch) {
            return;
        }
        let (epoch, run, log_end) = (s.promised.epoch, s.run, s.log_end);
        let Some(leader) = s.promised.leader else { return };
        let status =
            self.observe(node, &Request::Status.words().iter().map(String::as_bytes).collect::<Vec<_>>());
        let Some(id) = status.as_ref().and_then(NodeStatus::parse).map(|s| s.node_id) else { return };
        let extra = ByteLen(1 + self.fault_rng.below(10_000));
        let mut request = PromoteRequest {
            group: GROUP.into(),
            epoch,
            leader,
            node: id,
            run,
            log_end,
            force: false,
            alone: false,
        };
        match wrong {
            _ if is_unfit => {}
            3 => request.leader = other_run,
            4 => request.run = other_run,
            _ => request.log_end.pos += extra,
        }
        self.order_as_impostor(node, &Request::Promote(request));
    }
}
