//! Which replies count, and which of these nodes may be promoted without an operator.

use super::{Cause, Guarantee, Node, Obstacle, Policy, Replies, Reply};
use tanist_protocol::{NodeRole, NodeStatus, Standing};

/// A node whose reply counts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate<'a> {
    pub(super) index: usize,
    pub(super) node: &'a Node<'a>,
    pub(super) status: &'a NodeStatus,
}

/// The inputs of the rules.
pub(super) struct Election<'a> {
    pub(super) replies: &'a Replies<'a>,
    pub(super) policy: &'a Policy,
    /// All other nodes count as missing.
    pub(super) candidates: Vec<Candidate<'a>>,
}

impl<'a> Election<'a> {
    pub(super) fn new(replies: &'a Replies<'a>, policy: &'a Policy) -> Election<'a> {
        let fenced = replies.nodes.iter().enumerate().filter_map(|(index, node)| match node.reply {
            Reply::Fenced(status) => Some(Candidate { index, node, status }),
            _ => None,
        });
        let mut candidates = fenced.collect();
        remove_forks(&mut candidates);
        if policy.is_lossless() && policy.guarantee == Guarantee::BestEffort {
            remove_shorter_logs(&mut candidates);
        }
        Election { replies, policy, candidates }
    }

    /// Returns whether every node of the group has replied.
    pub(super) fn is_complete(&self) -> bool {
        self.candidates.len() == self.replies.nodes.len()
    }

    /// Returns the primary if it has replied.
    pub(super) fn primary(&self) -> Option<Candidate<'a>> {
        self.candidates.iter().copied().find(|c| c.node.is_primary)
    }

    /// Returns the status of the primary if it has replied, also as a replica at a new address.
    pub(super) fn primary_at_any_address(&self) -> Option<&'a NodeStatus> {
        let id = self.replies.nodes.iter().find(|node| node.is_primary)?.reply.last_status()?.node_id;
        self.candidates.iter().map(|c| c.status).find(|status| status.node_id == id)
    }

    /// Returns whether a log lists members of quorum commit. Then only entries that a majority has were acknowledged.
    pub(super) fn has_members(&self) -> bool {
        self.candidates.iter().any(|c| c.status.members.is_some())
    }

    /// Returns the nodes that pass [`may_be_promoted`].
    pub(super) fn permitted(&self) -> impl Iterator<Item = Candidate<'a>> + Clone {
        self.candidates.iter().copied().filter(|c| may_be_promoted(self, *c).is_ok())
    }
}

/// B8: a fork counts only if no other node has data of the group.
///
/// An operator sends a replica `REPLICAOF NO ONE`, and the primary continues for an hour. The replica now has the later epoch.
/// If it were promoted at the next failover, that hour would be lost.
fn remove_forks(candidates: &mut Vec<Candidate<'_>>) {
    if candidates.iter().any(|c| !c.node.is_fork && !c.status.standing.is_blank()) {
        candidates.retain(|c| !c.node.is_fork || c.status.standing == Standing::Restored);
    }
}

/// While the primary is running, only a node with the longest log may replace it.
///
/// During a repair, the replica with the best priority is ten writes behind. Nothing has failed, but its promotion would lose
/// them. The length of a blank node's log does not count, since that log may have nothing in common with the group's.
fn remove_shorter_logs(candidates: &mut Vec<Candidate<'_>>) {
    let ends = candidates.iter().map(|c| (!c.status.standing.is_blank(), c.status.log_end));
    if let Some((_, longest)) = ends.max() {
        candidates.retain(|c| c.status.log_end == longest || c.status.standing == Standing::Restored);
    }
}

/// Checks whether a node takes part in the ordinary choice. One that fails is passed over, but can still be promoted for data
/// that the others lack, or by an operator.
pub(super) fn may_be_promoted(e: &Election<'_>, c: Candidate<'_>) -> Result<(), Obstacle> {
    has_log_of_group(e, c)?;
    has_vote(c)?;
    may_be_last_resort(e, c)
}

/// Checks the conditions that also apply to a last resort, which is elected when all nodes have restarted.
pub(super) fn may_be_last_resort(e: &Election<'_>, c: Candidate<'_>) -> Result<(), Obstacle> {
    erases_no_missing_node(e, c)?;
    shows_all_its_data(c)?;
    may_take_over(e, c)
}

/// B7: a blank node is promoted only as a group of its own.
///
/// A replica gets a new disk, starts as an empty primary, and has the best priority. If it were promoted, the others would copy
/// it, and all data would be lost.
fn has_log_of_group(e: &Election<'_>, c: Candidate<'_>) -> Result<(), Obstacle> {
    let is_own_group = e.candidates.iter().all(|c| c.status.standing.is_blank())
        && (c.status.members.is_some() || e.replies.nodes.len() == 1);
    if c.status.standing.is_blank() && !is_own_group { Err(Obstacle::Blank) } else { Ok(()) }
}

/// B1: a node whose log may lack what it has acknowledged has no vote.
///
/// A replica acknowledges a write, and restarts with the snapshot of an hour ago. Its promotion would lose that hour, which
/// another replica still has.
fn has_vote(c: Candidate<'_>) -> Result<(), Obstacle> {
    match c.status.role {
        NodeRole::Loading => Err(Obstacle::Loading),
        _ if !c.status.voting => Err(Obstacle::Restarted),
        _ => Ok(()),
    }
}

/// B7, B9: a node that is known to lack data is promoted only when all nodes have replied.
///
/// A replica was stopped with a full disk, and its files are a week old. After a power failure it boots first. If it were
/// promoted, the others would copy it when they return, and the week would be lost.
fn erases_no_missing_node(e: &Election<'_>, c: Candidate<'_>) -> Result<(), Obstacle> {
    match c.status.standing {
        Standing::Blank | Standing::Damaged if !e.is_complete() => Err(Obstacle::Blank),
        Standing::Behind if !e.is_complete() => Err(Obstacle::Behind),
        _ => Ok(()),
    }
}

/// A restarted primary that has not asked its former replicas is no last resort.
///
/// It restarts with an old snapshot. A replica that this sentinel does not list has the later writes, and would discard them.
fn shows_all_its_data(c: Candidate<'_>) -> Result<(), Obstacle> {
    if !c.status.voting && c.status.readiness.lacks_data() { Err(Obstacle::Incomplete) } else { Ok(()) }
}

/// CL5, CL11, S-FO12: some replicas replace a missing primary only on request. If the primary replies, they may: it has
/// restarted, and would otherwise erase their data.
///
/// A replica is cut off, and quorum commit is then turned off. The primary writes alone for a day and fails. The replica still
/// lists members, but its promotion would lose that day.
fn may_take_over(e: &Election<'_>, c: Candidate<'_>) -> Result<(), Obstacle> {
    if e.policy.cause != Cause::Crash || e.primary().is_some() {
        Ok(())
    } else if c.node.is_passive {
        Err(Obstacle::Passive)
    } else if c.status.members.is_some() && e.policy.guarantee != Guarantee::QuorumCommit {
        Err(Obstacle::MissedEndOfQuorum)
    } else {
        Ok(())
    }
}
