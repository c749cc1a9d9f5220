//! Places the logs of former replicas among the histories of the restarted node.

use super::{Answer, Position, ReplicaReport, ReplicaRole, RoleSearch};
use crate::Marker;
use crate::election::Address;
use crate::lineage::{Lineage, Segment};
use tanist_types::{LogPos, ReplId};

/// The place of a position among the histories of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Rank {
    index: usize,
    /// It is in a history that continues the one with this index, and that the node does not know.
    is_branch: bool,
    end: LogPos,
}

impl RoleSearch {
    /// Adds the replication ids of a log, in its order. The state file may lack the latest ones.
    pub(super) fn learn(&mut self, lineage: &Lineage) {
        let mut next = 0;
        for id in lineage.segments().iter().map(|segment| segment.id) {
            let known = self.histories.iter().position(|known| *known == id);
            if known.is_none() && self.restored.is_some() && next == 0 {
                continue;
            }
            let at = known.unwrap_or(next);
            if known.is_none() {
                self.histories.insert(at, id);
            }
            next = at + 1;
        }
    }

    /// The reports of former replicas. Processes with another history are left out: they have taken over the address of
    /// a replica. So are those that have left this node and begun a history of their own.
    pub(super) fn reports(&self) -> Vec<(Address, ReplicaReport)> {
        let reports = self.peers.iter().filter_map(|p| match &p.answer {
            Some(Answer::Position(Some(report))) => Some((p.address.clone(), report.clone())),
            _ => None,
        });
        let is_related = |(address, report): &(Address, ReplicaReport)| match self.departed.contains(address)
        {
            true => self.histories.contains(&report.history) && report.role != ReplicaRole::Primary,
            // Only sentinels or an operator can choose between a branch and what this node has written since.
            false => self
                .rank(report)
                .is_some_and(|rank| !rank.is_branch || Some(rank.index) >= self.index(self.last_written)),
        };
        reports.filter(is_related).collect()
    }

    /// Orders positions by this node's lineage; `None` for unrelated ones. A history that has branched off ranks between
    /// the one that it has left and the next one of this node.
    pub(super) fn rank(&self, report: &ReplicaReport) -> Option<Rank> {
        let rank =
            |history, is_branch| Some(Rank { index: self.index(history)?, is_branch, end: report.end });
        rank(report.history, false).or_else(|| report.earlier.iter().find_map(|id| rank(*id, true)))
    }

    pub(super) fn index(&self, history: ReplId) -> Option<usize> {
        self.histories.iter().position(|id| *id == history)
    }

    /// Whether this node should copy the log of a former replica from [`RoleSearch::reports`]. The branches among those
    /// continue everything that this node has written. But one of an earlier epoch has lost the election that began this
    /// node's history, and would refuse the request (R1).
    pub(super) fn has_more(&self, report: &ReplicaReport, (history, end): Position) -> bool {
        let own = self.index(history).map(|index| Rank { index, is_branch: false, end });
        self.rank(report).is_some_and(|rank| rank.is_branch && report.epoch >= self.epoch || Some(rank) > own)
    }
}

/// Returns the last replication id of a log under which it has more than a marker, or else its first one.
pub(super) fn last_written(lineage: &Lineage, mut end: LogPos, group: Option<&str>) -> ReplId {
    for &Segment { id, epoch, start } in lineage.segments().iter().rev() {
        let mut marker = Vec::new();
        Marker { group: group.unwrap_or("-").into(), epoch, id }.put(&mut marker);
        if end.0.saturating_sub(start.0) > marker.len() as u64 {
            return id;
        }
        end = start;
    }
    lineage.segments()[0].id
}
