//! Places the logs of former replicas among the histories of the restarted node.

use super::{Past, Position, ReplicaReport, ReplicaRole};
use tanist_types::{LogPos, ReplId};

/// The place of a position among the histories of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Rank {
    index: usize,
    /// It is in a history that continues the one with this index, and that the node does not know.
    is_branch: bool,
    end: LogPos,
}

impl Past {
    /// Returns whether a replica's log shares a history with this node. Otherwise another process has taken over its address.
    #[must_use]
    pub fn is_related(&self, report: &ReplicaReport) -> bool {
        self.rank(report).is_some()
    }

    /// Returns whether a replica's log can replace or continue that of this node.
    pub(super) fn counts(&self, report: &ReplicaReport, has_departed: bool) -> bool {
        if has_departed {
            // An operator has detached it, and it has begun a history of its own.
            return self.histories.contains(&report.history) && report.role != ReplicaRole::Primary;
        }
        // Only sentinels or an operator can choose between a branch and what this node has written since.
        self.rank(report)
            .is_some_and(|rank| !rank.is_branch || Some(rank.index) >= self.index(self.last_written))
    }

    /// Returns whether a replica's log ends in a history before the one under which this node was the primary.
    pub(super) fn precedes_own_promotion(&self, report: &ReplicaReport) -> bool {
        self.index(report.history).is_some_and(|index| Some(index) < self.led.and_then(|id| self.index(id)))
    }

    /// Returns whether this node should copy a log that [counts](Past::counts). A branch then continues everything that this
    /// node has written. But a branch of an earlier epoch has lost the election that began this node's history, and would refuse
    /// the request (R1).
    pub(super) fn has_more(&self, report: &ReplicaReport, (history, end): Position) -> bool {
        let own = self.index(history).map(|index| Rank { index, is_branch: false, end });
        self.rank(report).is_some_and(|rank| rank.is_branch && report.epoch >= self.epoch || Some(rank) > own)
    }

    /// Orders positions by this node's lineage; `None` for unrelated ones. A history that has branched off ranks between the one
    /// that it has left and the next one of this node.
    pub(super) fn rank(&self, report: &ReplicaReport) -> Option<Rank> {
        let rank =
            |history, is_branch| Some(Rank { index: self.index(history)?, is_branch, end: report.end });
        rank(report.history, false).or_else(|| report.earlier.iter().find_map(|id| rank(*id, true)))
    }

    fn index(&self, history: ReplId) -> Option<usize> {
        self.histories.iter().position(|id| *id == history)
    }
}
