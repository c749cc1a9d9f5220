//! MB10: a node with `quorum-commit auto` that has lost its files starts as the primary of no group, and must not acknowledge writes.
//!
//! A cache may lose even its state files at each restart. It then begins again, without the nodes that had left it (MB7).

use crate::Sentinel;
use crate::group::{DataNode, Group, NodeIx};
use crate::links::Awaiting;
use crate::removals::Membership;
use tanist_protocol::{NodeRole, NodeStatus, Request};
use tanist_recovery::trust;

impl Group {
    /// Records which nodes a cache can do without, after this status of the node `ix`.
    pub(super) fn note_members_of_cache(&mut self, ix: NodeIx, status: &NodeStatus) {
        if ix != self.primary || status.role != NodeRole::Primary || !trust::has_data_of_group(status) {
            return;
        }
        let list =
            status.auto.as_ref().filter(|list| status.quorum_commit && status.is_volatile && !list.had_files);
        for n in self.nodes.values_mut() {
            let id = n.node_id();
            n.is_outside_cache =
                n.ix != ix && list.is_some_and(|list| id.is_none_or(|id| !list.nodes.contains(&id)));
        }
    }

    /// Returns whether a cache that has lost all its data begins again without waiting for this node.
    pub(crate) fn is_dispensable(&self, n: &DataNode) -> bool {
        (self.is_cache || n.is_outside_cache) && n.ix != self.primary && n.detector.down()
    }
}

impl Sentinel {
    /// Makes the node `ix` idle if its status shows that. A failover or a repair then assigns its role.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn stop_wiped_primary(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(status) = g.nodes.get(&ix).and_then(|n| n.status_of_run()) else { return };
        let has_had_data = g.identity.sealed().is_some() || g.commits_by_quorum();
        if trust::may_be_wiped_member(status)
            && has_had_data
            && g.membership() == Membership::Member
            && let Some(n) = g.nodes.get_mut(&ix)
        {
            self.request(&mut n.cmd, &Request::Idle, Awaiting::Ignored);
        }
    }
}
