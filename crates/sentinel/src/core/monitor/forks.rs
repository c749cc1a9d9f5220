//! Recognises a node that an operator has promoted while the primary continued (rule B8).
//!
//! Its log has a later epoch, or soon a higher offset, but lacks what the primary has acknowledged since. Only a sentinel
//! can tell this from the promotion after a failure, because it sees both nodes.

use crate::core::Sentinel;
use crate::core::group::{Group, NodeIx};
use tanist_protocol::{NodeRole, NodeStatus};

/// A restore skips more epochs than this, and wins even after its claim has ended (B6).
const RESTORE_GAP: u64 = 1 << 16;

fn leads_unelected(status: &NodeStatus) -> bool {
    status.role == NodeRole::Primary && status.promised.leader.is_none() && !status.is_restored
}

impl Sentinel {
    /// Called when the status of a node has arrived.
    pub(super) fn check_forks(&mut self, g: &mut Group, ix: NodeIx) {
        let Some((n, status)) = g.nodes.get(&ix).and_then(|n| Some((n, n.status_of_run()?))) else { return };
        if ix != g.primary {
            if leads_unelected(status) && status.history != n.fork {
                self.ask_status(g, g.primary);
            }
            return;
        }
        // The primary has replied to a request from after the other node's promotion.
        let (continues, asked) = (status.role == NodeRole::Primary && !status.is_newcomer, n.status_asked);
        let (history, restores_from) = (status.history, status.accepted.0.saturating_add(RESTORE_GAP));
        for n in g.nodes.values_mut() {
            let stray =
                n.report.as_ref().filter(|r| continues && r.at <= asked && leads_unelected(&r.status));
            let stray = stray.filter(|r| r.status.accepted.0 < restores_from);
            n.fork = stray.map_or(n.fork, |r| r.status.history).filter(|fork| Some(*fork) != history);
        }
    }
}

impl Group {
    /// Returns whether a log continues that of such a node.
    pub(crate) fn is_fork(&self, status: &NodeStatus) -> bool {
        status.history.is_some() && self.nodes.values().any(|n| n.fork == status.history)
    }
}
