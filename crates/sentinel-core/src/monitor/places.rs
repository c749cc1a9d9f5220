//! Detects nodes and sentinels of another deployment whose group has the same name. Addresses are reused, and
//! two sets of sentinels then see each other's nodes.
//!
//! Without ids, two groups of the same name look alike, so only clear cases are left alone, and
//! logged:
//! - a hello from an unknown sentinel about an unknown primary;
//! - such a hello about a replica or a newcomer, while our primary works;
//! - a primary that was never seen in the right role here, and has replicas of which none is ours;
//! - a Tanist node that was in a group and is not the one that we knew at its address;
//! - a member of quorum commit among other members, none of which we know;
//! - a replica that has been given the log of an unknown primary.

use crate::Sentinel;
use crate::group::{DataNode, Group, NodeIx, Role};
use crate::peers::Hello;
use tanist_protocol::NodeStatus;
use tanist_recovery::trust;
use tanist_types::RunId;

/// Records the run of a node that has the right role.
pub(crate) fn record_place(g: &mut Group, ix: NodeIx) {
    let Some(n) = g.nodes.get(&ix) else { return };
    let has_right_role = match n.info.role {
        // The first one is what the operator configured. A later run must have one of our replicas.
        Some(Role::Primary) if ix == g.primary => {
            !g.has_unproven_primary() && (n.confirmed_run.is_none() || has_our_replica(g, n))
        }
        Some(Role::Replica) if ix != g.primary => n.info.link_up && n.follows(g.primary()),
        _ => false,
    };
    if let Some(n) = g.nodes.get_mut(&ix)
        && has_right_role
    {
        n.confirmed_run = n.run_id;
        n.confirmed_node = n.status_of_run().map(|status| status.node_id).or(n.confirmed_node);
    }
}

/// Returns whether a Tanist node that is idle, or follows another node, belongs to another group: it was in a
/// group, another node had its address before, and it never had the right role here.
///
/// A node that follows one of our nodes, or has promised an epoch to one of our sentinels, is ours: a node
/// that lost its disk gets a new id, and may be fenced before it has ever followed. `me` is this sentinel.
pub(crate) fn is_foreign_member(g: &Group, n: &DataNode, me: RunId) -> bool {
    let Some(status) = n.status_of_run() else { return false };
    let placed = || g.nodes.values().any(|m| m.confirmed_node == Some(status.node_id));
    let follows = || n.info.primary.as_ref().is_some_and(|addr| g.node_at(addr).is_some());
    let promised = || has_our_leader(g, status, me);
    let is_other_node = !status.group.is_empty() && n.confirmed_node.is_some() && !placed();
    let is_not_as_listed = n.confirmed_node.is_none() && n.listed_as.is_some_and(|id| id != status.node_id);
    (is_other_node || is_not_as_listed || has_later_log(g, n, status) || has_other_members(g, n, status))
        && !follows()
        && !promised()
}

/// Returns whether a node commits together with others, none of which this sentinel has confirmed. A group reports no name
/// before its first election, so only these ids distinguish it from ours.
fn has_other_members(g: &Group, n: &DataNode, status: &NodeStatus) -> bool {
    let Some(members) = status.members.as_ref().filter(|members| members.len() > 1) else { return false };
    let listed = g.primary().report.as_ref().and_then(|report| report.status.members.as_ref());
    let is_ours = |id| {
        listed.is_some_and(|listed| listed.contains(id))
            || g.nodes.values().any(|m| m.confirmed_node == Some(*id))
    };
    n.ix != g.primary
        && (g.primary().confirmed_node.is_some() || g.history.rules_out(status.history))
        && !trust::awaits_election_after_restore(status)
        && !members.iter().any(is_ours)
}

/// Returns whether an operator has given a replica a primary outside of the group, and it has received that server's log.
/// Its offset says nothing about our writes. Unlike a foreign member, it is brought back, and counts again once
/// it has our log.
pub(crate) fn has_outside_log(g: &Group, n: &DataNode, me: RunId) -> bool {
    let follows_outsider =
        |n: &DataNode| n.info.primary.as_ref().is_some_and(|addr| g.node_at(addr).is_none());
    let is_outside = follows_outsider(n)
        || g.replicas().any(|other| n.follows(other) && follows_outsider(other))
        || n.placement.outside_log == n.info.log_id;
    // The role may have moved while this sentinel was down, unless it has seen the primary since. A server that began with
    // a backup of the group has the same ids as such a successor.
    let has_moved = g.primary().detector.down()
        && g.primary().confirmed_run.is_none()
        && n.info.previous_log_id.is_some()
        && !g.history.rules_out(n.info.previous_log_id);
    // Another sentinel may have promoted a node that this one does not know.
    let is_elected = |s: &NodeStatus| has_our_leader(g, s, me) && s.accepted.0 > g.config_epoch.0;
    n.ix != g.primary
        && is_outside
        && g.history.rules_out(n.info.log_id)
        && !has_moved
        && !n.status_of_run().is_some_and(is_elected)
}

/// Returns whether a replica has received a log of a later epoch than that of our primary.
fn has_later_log(g: &Group, n: &DataNode, status: &NodeStatus) -> bool {
    n.ix != g.primary && n.info.primary.is_some() && status.log_end.epoch.0 > g.config_epoch.0
}

/// Returns whether a node has promised its epoch to one of our sentinels.
pub(crate) fn has_our_leader(g: &Group, status: &NodeStatus, me: RunId) -> bool {
    status.promised.leader.is_some_and(|id| id == me || g.peer_by_id(&id).is_some())
}

/// Returns whether a node that should follow the primary is the primary of another group.
pub(crate) fn is_foreign_primary(g: &Group, n: &DataNode) -> bool {
    let proven = n.confirmed_run.is_some() && n.confirmed_run == n.run_id;
    !proven && !n.info.replicas.is_empty() && !has_our_replica(g, n)
}

/// Returns whether our primary works, and the node follows it or has never had its place here. The sentinels of a group that
/// the node has come from may still name it as their primary.
fn cannot_have_taken_over(g: &Group, n: &DataNode) -> bool {
    let primary = g.primary();
    let leads = primary.is_reachable()
        && primary.info.role == Some(Role::Primary)
        && primary.confirmed_run == primary.run_id
        && has_our_replica(g, primary);
    let follows = n.is_reachable() && n.info.role == Some(Role::Replica) && n.follows(primary);
    leads && n.ix != g.primary && (follows || n.confirmed_run.is_none())
}

fn has_our_replica(g: &Group, n: &DataNode) -> bool {
    n.info.replicas.iter().any(|replica| g.node_at(replica).is_some())
}

impl Sentinel {
    /// Records that a node has the log of a server outside of the group, which it keeps for a while when it is brought back.
    pub(crate) fn record_outside_log(&self, g: &mut Group, ix: NodeIx) {
        if g.nodes.get(&ix).is_some_and(|n| has_outside_log(g, n, self.me)) {
            g.nodes.entry(ix).and_modify(|n| n.placement.outside_log = n.info.log_id);
        }
    }

    /// Records the replication id in the `INFO` of the primary.
    pub(crate) fn record_log(&mut self, g: &mut Group) {
        let info = &g.primary().info;
        if let Some(id) = info.log_id.filter(|_| info.role == Some(Role::Primary))
            && !g.has_unproven_primary()
            && g.history.record(id)
        {
            self.disk.mark();
        }
    }

    /// Returns whether a hello is of another group: from an unknown sentinel, about a primary that is neither
    /// one of our nodes that may have taken over, nor the one that our primary follows.
    pub(crate) fn is_foreign_hello(&self, g: &Group, hello: &Hello) -> bool {
        let named = &hello.primary;
        let followed = g.primary().info.primary.as_ref().is_some_and(|a| a.same(named));
        // A host name may belong to any of our addresses.
        let ours = g
            .node_at(named)
            .map(|ix| &g.nodes[&ix])
            .is_some_and(|n| !is_foreign_primary(g, n) && !cannot_have_taken_over(g, n));
        let known = named.is_name() || ours || followed;
        g.peer_by_id(&hello.run_id).is_none() && !known
    }
}
