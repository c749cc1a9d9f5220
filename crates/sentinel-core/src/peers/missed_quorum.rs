//! Tells a candidate about quorum commit that it has not seen (rule S-FO11).
//!
//! A sentinel that was cut off with a replica while quorum commit was turned on would promote that replica without the
//! members. Its voters have seen more. Before it requests a vote, it therefore asks for the voter's list of replicas, which
//! sentinels of all versions send.

use crate::Sentinel;
use crate::group::{DataNode, Group, PeerIx};
use crate::links::Awaiting;
use tanist_resp::Value;
use tanist_types::{Epoch, LogEnd, LogPos};

/// The field of a replica with a position, as `epoch:offset`, at which the log had quorum commit.
const FIELD: &str = "quorum-commit-at";

impl Sentinel {
    /// Asks a voter before its vote, so that the reply arrives first.
    pub(crate) fn ask_about_quorum_commit(&mut self, g: &mut Group, ix: PeerIx) {
        if g.is_tanist()
            && !g.commits_by_quorum()
            && let Some(p) = g.peers.get_mut(&ix).filter(|p| !p.link.awaits(Awaiting::Replicas))
        {
            self.send(&mut p.link, &["SENTINEL", "REPLICAS", &g.name], Awaiting::Replicas);
        }
    }

    /// Returns the field for a replica that may have missed the start of quorum commit. The floor of a witness shows that
    /// start also after a restart of this sentinel.
    pub(crate) fn missed_quorum_commit(&self, g: &Group, n: &DataNode) -> Option<(&'static str, String)> {
        let reports = g.nodes.values().filter_map(|n| Some(&n.report.as_ref()?.status));
        let reported = reports.filter(|status| status.members.is_some()).map(|status| status.log_end);
        let at = reported.chain(self.witnesses.get(&g.name).map(|witness| witness.record.floor)).max()?;
        let own = n.report.as_ref().map(|report| &report.status);
        let has_missed = own.is_none_or(|own| own.members.is_none() && own.log_end < at);
        (has_missed && at != LogEnd::default()).then(|| (FIELD, format!("{}:{}", at.epoch, at.pos)))
    }
}

impl Group {
    /// Handles another sentinel's list of replicas.
    pub(crate) fn hear_of_quorum_commit(&mut self, list: &Value) {
        let position = |replica: &Value| {
            let (epoch, pos) = replica.field(FIELD)?.as_str()?.split_once(':')?;
            Some(LogEnd { epoch: Epoch(epoch.parse().ok()?), pos: LogPos(pos.parse().ok()?) })
        };
        let heard = list.as_items().into_iter().flatten().filter_map(position).max();
        self.outage.quorum_commit_at = self.outage.quorum_commit_at.max(heard);
    }

    /// Whether a node that does not reply may have writes of quorum commit that no reported log has.
    pub(crate) fn has_missed_quorum_commit(&self) -> bool {
        let is_behind = |n: &DataNode, at| n.report.as_ref().is_none_or(|report| report.status.log_end < at);
        self.outage.quorum_commit_at.is_some_and(|at| {
            self.nodes.values().all(|n| is_behind(n, at)) && self.nodes.values().any(|n| !n.is_reachable())
        })
    }
}
