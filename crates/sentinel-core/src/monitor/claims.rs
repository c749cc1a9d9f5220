//! Decides what follows from a backup that an operator has restored on a node (rule B6).
//!
//! Such a node claims the group, and is normally elected at once. There are two exceptions, because the election discards
//! acknowledged writes: a claim that has lost an election, and a backup on a host that has left the group.

use crate::failover::epoch_of_primary;
use crate::group::{DataNode, Group, NodeIx};
use crate::{Level, Sentinel, Subject};
use tanist_protocol::{NodeRole, NodeStatus};
use tanist_recovery::trust::awaits_election_after_restore;

/// What a sentinel does with a node that has restored a backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Claim {
    /// It is elected.
    Valid,
    /// It follows the primary: it has taken part in that election with its claim.
    Settled,
    /// The decision waits for the primary's current lists of members and replicas.
    Unchecked,
    /// It is removed: a healthy primary with quorum commit lists it neither as a member nor as a replica.
    Outside,
}

/// Returns the claim of a node, if it has one.
pub(crate) fn claim_of(g: &Group, n: &DataNode) -> Option<Claim> {
    let status = n.status_of_run()?;
    let is_restored = awaits_election_after_restore(status);
    let valid = is_restored.then_some(Claim::Valid);
    // A claim ends with its process or after a timeout, but the epoch of the restore would still cause an election.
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
        return Some(Claim::Settled);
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
        return Some(Claim::Unchecked);
    }
    let mut listed = primary.info.members.iter().map(|(_, addr)| addr).chain(&primary.info.replicas);
    if listed.any(|addr| n.is_at(addr)) { valid } else { Some(Claim::Outside) }
}

fn is_healthy(primary: &NodeStatus) -> bool {
    primary.role == NodeRole::Primary && !primary.is_isolated && !awaits_election_after_restore(primary)
}

impl Sentinel {
    /// Removes the nodes with a backup that are outside the group, so that no later election chooses them.
    pub(crate) fn check_claims(&mut self, g: &mut Group) {
        if g.failover.is_some() || self.embedded.is_some() {
            return;
        }
        let claims: Vec<(NodeIx, Claim)> =
            g.replicas().filter_map(|n| Some((n.ix, claim_of(g, n)?))).collect();
        for (ix, claim) in claims {
            match claim {
                Claim::Unchecked => self.ask_info(g, g.primary),
                Claim::Outside => {
                    let why = "it has restored a backup, but the primary does not list it";
                    self.event(g, Level::Warning, "+foreign-master", Subject::Node(ix), why);
                    self.remove_replica(g, ix);
                    self.disk.mark();
                }
                Claim::Valid | Claim::Settled => {}
            }
        }
    }
}
