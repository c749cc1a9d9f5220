//! Decides what follows from a backup that an operator has restored on a node (rule B6).
//!
//! Such a node is normally elected at once. That discards acknowledged writes, so there are two exceptions: another restored node
//! has won the election in which it took part, or its host has left the group and only tests a backup.

use crate::failover::epoch_of_primary;
use crate::group::{DataNode, Group, NodeIx};
use crate::{Level, Sentinel, Subject};
use tanist_protocol::{NodeRole, NodeStatus};
use tanist_recovery::trust::awaits_election_after_restore;

/// What a sentinel does with a node that has restored a backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Restore {
    /// It is elected.
    Valid,
    /// It follows the primary: it was a candidate in the election of that node.
    Settled,
    /// The decision waits for the primary's current lists of members and replicas.
    Unchecked,
    /// It is removed: a healthy primary with quorum commit lists it neither as a member nor as a replica.
    Outside,
}

/// Returns what follows from the restore on a node, if there was one.
pub(crate) fn restore_of(g: &Group, n: &DataNode) -> Option<Restore> {
    let status = n.status_of_run()?;
    let is_restored = awaits_election_after_restore(status);
    let valid = is_restored.then_some(Restore::Valid);
    // A restore expires with its process or after a timeout, but its epoch would still cause an election.
    let is_ahead = || {
        let is_unelected = status.group.is_empty() && status.promised.leader.is_none();
        is_unelected && status.role != NodeRole::Replica && status.promised.epoch > epoch_of_primary(g)
    };
    if n.ix == g.primary || !is_restored && !is_ahead() {
        return valid;
    }
    // Epochs do not show the order: a node may restore a backup in one that the group has left long ago.
    let has_lost = status.promised.leader.is_some() && status.promised.epoch <= epoch_of_primary(g);
    if is_restored && has_lost {
        return Some(Restore::Settled);
    }
    let primary = g.primary();
    let Some(members) = primary.status_of_run().filter(|s| is_healthy(s)).and_then(|s| s.members.as_ref())
    else {
        return valid;
    };
    // A replica beyond the maximum number of members has its id, but is not listed once it was stopped.
    let is_known = is_restored && n.confirmed_node == Some(status.node_id);
    if !primary.is_reachable() || members.contains(&status.node_id) || is_known {
        return valid;
    }
    if primary.poll.answered.is_none_or(|at| at < n.run_since.max(n.placement.role_since)) {
        return Some(Restore::Unchecked);
    }
    let mut listed = primary.info.member_addresses().chain(&primary.info.replicas);
    if listed.any(|addr| n.is_at(addr)) { valid } else { Some(Restore::Outside) }
}

fn is_healthy(primary: &NodeStatus) -> bool {
    primary.role == NodeRole::Primary && !primary.is_isolated && !awaits_election_after_restore(primary)
}

impl Sentinel {
    /// Removes the nodes with a backup that are outside the group, so that no later election chooses them.
    pub(crate) fn check_restores(&mut self, g: &mut Group) {
        if g.failover.is_some() || self.embedded.is_some() {
            return;
        }
        let restores: Vec<(NodeIx, Restore)> =
            g.replicas().filter_map(|n| Some((n.ix, restore_of(g, n)?))).collect();
        for (ix, restore) in restores {
            match restore {
                Restore::Unchecked => self.ask_info(g, g.primary),
                Restore::Outside => {
                    let why = "it has restored a backup or was detached, and the primary does not list it";
                    self.event(g, Level::Warning, "+foreign-master", Subject::Node(ix), why);
                    self.remove_replica(g, ix);
                    self.disk.mark();
                }
                Restore::Valid | Restore::Settled => {}
            }
        }
    }
}
