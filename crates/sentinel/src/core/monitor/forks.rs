//! Recognises a node that an operator has promoted while the primary continued (rule B8).
//!
//! Its log has a later epoch, or soon a higher offset, but lacks what the primary has acknowledged since. Only a sentinel
//! can tell this from the promotion after a failure, because it sees both nodes.

use crate::core::Sentinel;
use crate::core::group::{DataNode, Group, NodeIx};
use tanist_protocol::{NodeRole, NodeStatus};

/// A restored node is ahead of the primary by more epochs than this, and wins even after its claim has ended (B6). It
/// skips sixteen times as many, but counts them from its own epoch, which may be an old one.
const RESTORE_GAP: u64 = 1 << 16;

/// Returns whether an operator has promoted the node, although the `primary` has kept its role.
fn is_stray(n: &DataNode, primary: &NodeStatus) -> bool {
    // A newcomer or a former primary cannot win anyway, and the latter may be needed for a majority.
    let Some(status) = n.status_of_run().filter(|status| !status.is_newcomer) else { return false };
    let Some(ahead) = status.accepted.0.checked_sub(primary.accepted.0) else { return false };
    // After a restart, only its epoch shows the promotion.
    let has_led = status.role == NodeRole::Primary || status.role == NodeRole::Idle && ahead > 0;
    // A primary that has restarted may have been down at that time.
    let has_continued = primary.ex_primary.is_some() || n.placement.promoted_while_up;
    let is_unelected = status.promised.leader.is_none() && !status.is_restored && ahead < RESTORE_GAP;
    has_led && is_unelected && has_continued && primary.role == NodeRole::Primary && !primary.is_newcomer
}

impl Sentinel {
    /// Called when the status of a node has arrived.
    pub(super) fn check_forks(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(primary) = g.primary().status_of_run() else { return };
        let strays: Vec<NodeIx> = g.replicas().filter(|n| is_stray(n, primary)).map(|n| n.ix).collect();
        let history = primary.history;
        // Only a reply to a request from after the other node's report shows that the primary is still running.
        let asked = (ix == g.primary).then(|| g.primary().status_asked);
        let mut is_open = false;
        for n in g.nodes.values_mut() {
            n.fork.take_if(|fork| Some(*fork) == history);
            let Some(report) = n.report.as_ref().filter(|_| strays.contains(&n.ix)) else {
                continue;
            };
            if Some(report.at) <= asked {
                n.fork = report.status.history;
            }
            is_open |= n.fork != report.status.history;
        }
        if is_open {
            self.ask_status(g, g.primary);
        }
    }
}

impl Group {
    /// Returns whether a log continues that of such a node.
    pub(crate) fn is_fork(&self, status: &NodeStatus) -> bool {
        status.history.is_some() && self.nodes.values().any(|n| n.fork == status.history)
    }
}
