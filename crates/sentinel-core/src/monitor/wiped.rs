//! MB10: a node with `quorum-commit auto` that has lost its files starts as the primary of no group, and must not acknowledge writes.

use crate::Sentinel;
use crate::group::{Group, NodeIx};
use crate::links::Awaiting;
use crate::removals::Membership;
use tanist_protocol::Request;
use tanist_recovery::trust;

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
