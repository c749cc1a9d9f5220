//! Replaces a primary whose disk has failed, or is much slower than those of its majority, by a switchover to a replica whose
//! disk works. Without such a replica nothing happens: the primary still serves reads, or is only slow.
//!
//! A sentinel often shares its disk with a node. So each one writes its file before it runs for leader: otherwise it would
//! collect votes that it cannot use, and the others would wait for its failover.
//!
//! Rules (`docs/internals/invariants.md`): S-FO7, S-FO8, PA4.

use super::Phase;
use crate::group::{DataNode, Group, NodeIx};
use crate::{Level, PersistId, Sentinel, Subject, timing};
use tanist_protocol::{DiskCondition, NodeRole, NodeStatus, PickPolicy};
use tanist_types::{Mono, RunId};

/// The state of a group while its primary should be replaced because of its disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DiskFailure {
    /// The version of our configuration file whose write tests our own disk.
    probe: PersistId,
    /// Number of switchovers that we have led and aborted.
    aborted: u32,
    not_before: Mono,
    /// The target of the last one. It may lag or be cut off, so another replica comes first, whatever its priority.
    last_target: Option<NodeIx>,
}

impl DiskFailure {
    /// Delays the next attempt, except after the first one: that often only finds the full disk of its target.
    pub(super) fn back_off(&mut self, target: Option<NodeIx>, now: Mono) {
        self.last_target = target;
        if let Some(repeats) = self.aborted.checked_sub(1) {
            self.not_before = now + timing::back_off(repeats);
        }
        self.aborted = self.aborted.saturating_add(1);
    }
}

impl DataNode {
    /// Returns the state of its disk. Redis and Valkey show failures only in `INFO`.
    pub(crate) fn disk(&self) -> DiskCondition {
        let disk = self.status_of_run().map_or(self.info.disk, |status| status.disk);
        // A failed state file ranks like a failed append-only file.
        disk.min(DiskCondition::AppendOnlyFailed)
    }
}

impl Group {
    /// Whether, by its last status, the primary refuses writes because of its disk.
    pub(crate) fn has_failed_disk(&self) -> bool {
        self.primary().status_of_run().is_some_and(|s| s.role == NodeRole::Primary && s.is_misconf)
    }

    /// PA4: whether, by the last status of the primary, the disk of this node is much slower than those of the majority.
    pub(super) fn is_outpaced(&self, n: &DataNode) -> bool {
        let listed = self.primary().status_of_run().zip(n.node_id());
        listed.is_some_and(|(status, id)| status.slow_disks.contains(&id))
    }

    /// Whether the primary should be replaced because of its disk. Beside Redis or Valkey, that would need the slow disk.
    pub(crate) fn has_unfit_disk(&self) -> bool {
        self.has_failed_disk() || self.is_outpaced(self.primary()) && self.is_tanist()
    }

    /// Whether `target` would refuse writes because of its disk, while the disk of the primary works.
    pub(crate) fn would_hand_back(&self, target: NodeIx) -> bool {
        self.primary().disk() == DiskCondition::Working
            && self.nodes[&target].status_of_run().is_some_and(|status| status.is_misconf)
    }

    /// Whether the last switchover away from the failed disk had this target, and was aborted.
    pub(super) fn was_tried(&self, ix: NodeIx) -> bool {
        self.outage.disk_failure.is_some_and(|failure| failure.last_target == Some(ix))
    }

    /// Whether clients could write after a switchover to `target`, as far as disks are concerned.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn can_write_at(&self, target: NodeIx) -> bool {
        let can_count = |n: &&DataNode| {
            n.is_reachable() && n.disk() <= DiskCondition::SnapshotFailed && self.counts_for_majority(n.ix)
        };
        self.nodes.get(&target).is_some_and(|n| n.disk() == DiskCondition::Working)
            && (self.has_failed_disk() || !self.is_outpaced(&self.nodes[&target]))
            && self.nodes.values().filter(can_count).count() >= self.promises_needed()
    }

    /// Returns the number of durable promises that a switchover needs besides that of its target: a majority, if the
    /// policy demands one. Witnesses are expected to be a part of it.
    pub(super) fn promises_needed(&self) -> usize {
        let of_members =
            |status: &NodeStatus| (1..=status.members.as_ref()?.len()).find(|n| status.is_majority(*n, true));
        match self.pick_policy() {
            PickPolicy::Majority => {
                self.primary().status_of_run().and_then(of_members).unwrap_or(self.fence_quorum())
            }
            PickPolicy::BestEffort => 0,
        }
    }

    /// Whether the promise of a node counts for [`Group::promises_needed`].
    pub(super) fn counts_for_majority(&self, ix: NodeIx) -> bool {
        let members = self.primary().status_of_run().and_then(|status| status.members.as_ref());
        let id = self.nodes.get(&ix).and_then(DataNode::node_id);
        members.is_none_or(|members| id.is_some_and(|id| members.contains(&id)))
    }

    /// S-FO8: returns the status of the primary if it has stepped down for the switchover of `leader`, but has not
    /// saved its promise. Its log is final, but the promise ends with the process and counts for no majority.
    pub(super) fn unsaved_primary(&self, leader: RunId) -> Option<&NodeStatus> {
        let f = self.failover.as_ref().filter(|f| f.kind.is_switchover())?;
        let Phase::Fencing { answers, .. } = &f.phase else { return None };
        let status = self.primary().report_since(f.since).filter(|_| !answers.contains_key(&self.primary))?;
        let is_fenced = (status.promised.epoch, status.promised.leader) == (f.epoch, Some(leader));
        (is_fenced && status.role == NodeRole::Idle).then_some(status)
    }
}

impl Sentinel {
    /// Handles a status of the primary.
    pub(crate) fn note_disk_of_primary(&mut self, g: &mut Group) {
        if !g.has_unfit_disk() {
            g.outage.disk_failure = None;
        } else if g.outage.disk_failure.is_none() {
            let event = if g.has_failed_disk() { "+disk-failure" } else { "+slow-disk" };
            self.event(g, Level::Warning, event, Subject::Group, "");
            let probe = self.disk.next_version();
            self.disk.mark();
            g.outage.disk_failure =
                Some(DiskFailure { probe, aborted: 0, not_before: Mono::ZERO, last_target: None });
        }
    }

    /// Whether a switchover away from a failed or slow disk can begin.
    pub(crate) fn is_disk_switchover_due(&self, g: &Group) -> bool {
        let Some(failure) = g.outage.disk_failure.filter(|_| g.has_unfit_disk()) else { return false };
        let can_lead = self.disk.has_tried(failure.probe) && self.disk.can_vote() && g.has_enough_voters();
        if !can_lead || self.now.mono < failure.not_before || !g.primary().is_reachable() {
            return false;
        }
        let target = if g.is_tanist() { g.best_reported_replica(self.me) } else { self.planned_target(g) };
        target.is_some_and(|target| g.can_write_at(target))
    }
}
