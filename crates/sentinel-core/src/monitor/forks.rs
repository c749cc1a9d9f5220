//! Recognises a node that an operator has promoted while the primary continued (rule B8).
//!
//! Its log has a later epoch, or soon a higher offset, but lacks what the primary has acknowledged since. Only a sentinel
//! can tell this from the promotion after a failure, because it sees both nodes.

use crate::Sentinel;
use crate::group::{DataNode, Group, NodeIx};
use crate::guesses::suggests_restore;
use tanist_protocol::{LinkState, NodeRole, NodeStatus, Standing};
use tanist_types::Epoch;

/// Returns whether the log of `node` comes from a restore that the `primary` lacks. It wins even after its claim has ended (B6).
fn has_overridden(node: &NodeStatus, primary: &NodeStatus) -> bool {
    match node.identity.zip(primary.identity) {
        Some((own, other)) => own.generation != other.generation && !other.replaces(own.generation),
        None => suggests_restore(primary.accepted, node.accepted),
    }
}

/// Returns whether an operator has promoted the node, although the `primary` has kept its role.
fn is_stray(n: &DataNode, primary: &NodeStatus) -> bool {
    // A newcomer or a former primary cannot win anyway, and the latter may be needed for a majority.
    let Some(status) = n.status_of_run().filter(|status| !status.standing.is_blank()) else { return false };
    let Some(ahead) = status.accepted.0.checked_sub(primary.accepted.0) else { return false };
    // After a restart, only its epoch shows the promotion.
    let has_led = status.role == NodeRole::Primary || status.role == NodeRole::Idle && ahead > 0;
    // A primary that has restarted may have been down at that time.
    let has_continued = primary.ex_primary.is_some() || n.placement.promoted_while_up;
    let is_unelected = status.promised.leader.is_none()
        && status.standing != Standing::Restored
        && !has_overridden(status, primary);
    has_led
        && is_unelected
        && has_continued
        && primary.role == NodeRole::Primary
        && !primary.standing.is_blank()
}

/// Returns whether the node has a later epoch than the `primary` only because Redis and Valkey have none. Their sentinels leave
/// such a node behind when they undo its promotion, and so does a primary that starts on their files.
fn is_left_behind(g: &Group, n: &DataNode, primary: &NodeStatus) -> bool {
    let Some(status) = n.status_of_run().filter(|status| status.standing != Standing::Restored) else {
        return false;
    };
    // One that has restarted may have lost the files with the later epoch.
    let has_continued =
        primary.role == NodeRole::Primary && primary.ex_primary.is_some() && !primary.standing.is_blank();
    let (ahead, chosen_in) = (status.accepted.0.saturating_sub(primary.accepted.0), Epoch(g.config_epoch.0));
    let is_refused =
        status.role == NodeRole::Replica && status.link != LinkState::Up && n.follows(g.primary());
    // So has one in epoch zero whose replica has the epoch in which the sentinels chose it.
    let had_no_epoch = primary.accepted > Epoch::ZERO || status.accepted != chosen_in;
    let is_outdated =
        status.accepted < chosen_in || is_refused && had_no_epoch && !has_overridden(status, primary);
    has_continued && ahead > 0 && is_outdated && status.members.is_none()
}

impl Sentinel {
    /// Called when the status of a node has arrived.
    pub(super) fn check_forks(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(primary) = g.primary().status_of_run() else { return };
        let strays = g.replicas().filter(|n| is_stray(n, primary) || is_left_behind(g, n, primary));
        let strays: Vec<NodeIx> = strays.map(|n| n.ix).collect();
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
