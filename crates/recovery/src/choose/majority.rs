//! Whether the replies prove that a log has all that a majority has acknowledged (S1).
//!
//! Two majorities have a node in common. So if a log contains what each node of one majority has acknowledged, it contains every
//! write that any majority has acknowledged.

use super::{Candidate, Election, Obstacle, Witnesses};
use crate::guesses::is_superseded_by;
use crate::trust::is_copy_of_member;
use std::collections::BTreeSet;
use tanist_protocol::{Identity, NodeStatus};
use tanist_types::{LogEnd, NodeId, WitnessId};

/// What a proof relies on besides connected data nodes. The smaller one is preferred.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Proof {
    /// If both data nodes have replied, the one with more data is chosen, whatever the witnesses would permit.
    pub(super) needs_witnesses: bool,
    /// A primary that its members could not reach stays only if they cannot do without it.
    needs_isolated: bool,
}

/// Returns the proof for the log of `c`. The majority is one of the members in that log, or else of all nodes.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) fn prove(e: &Election<'_>, c: Candidate<'_>) -> Result<Proof, Obstacle> {
    let own = c.status;
    let covered: Vec<Candidate<'_>> =
        e.candidates.iter().copied().filter(|v| covers(own, v.status)).collect();
    let connected: Vec<Candidate<'_>> = covered.iter().copied().filter(|v| !v.status.is_isolated).collect();
    let majority = |voters: &[Candidate<'_>], with_witnesses: bool| match &own.members {
        Some(members) => majority_of_members(own, &ids_of_members(e, members, voters), with_witnesses),
        None => majority_of_nodes(e, c, voters),
    };
    majority(&covered, has_witnesses(own, e.replies.witnesses))?;
    is_of_current_group(e, own, &covered)?;
    let needs_witnesses = majority(&covered, false).is_err();
    let needs_isolated = own.is_isolated || majority(&connected, needs_witnesses).is_err();
    Ok(Proof { needs_witnesses, needs_isolated })
}

/// X1, X3: returns whether the log of `node` contains all that `other` has acknowledged. The epoch counts before the length.
///
/// A replica acknowledges offset 100 and restarts with 60. A node with 80 seems to be ahead of it, but lacks that write. So the
/// replica reports a floor, which another log must reach. An uninterrupted primary has all writes of its epoch in any case.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) fn covers(node: &NodeStatus, other: &NodeStatus) -> bool {
    let needed: LogEnd = other.floor.map_or(other.log_end, |floor| floor.max(other.log_end));
    let has_led_that_epoch = node.ex_primary.is_some_and(|epoch| needed.epoch <= epoch);
    node.log_end >= needed || has_led_that_epoch && node.log_end >= other.log_end
}

/// G1, B7: without quorum commit, more than half of the nodes must vouch for the log, and a blank one vouches for no other.
///
/// Of three nodes, the primary and one replica acknowledge a write. The primary fails, and that replica gets a new disk. If it
/// counted, the third node would be promoted without the write.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn majority_of_nodes(e: &Election<'_>, c: Candidate<'_>, voters: &[Candidate<'_>]) -> Result<(), Obstacle> {
    let counts = |v: &&Candidate<'_>| {
        (v.index == c.index || !v.status.standing.is_blank()) && !omits(v.status, c.status.node_id)
    };
    let count = voters.iter().filter(counts).count();
    if count > e.replies.nodes.len() / 2 { Ok(()) } else { Err(Obstacle::NoMajority) }
}

/// G1, WI7: with quorum commit, more than half of the members must vouch for the log, and one of them must be in sync.
///
/// The primary of two nodes drops its silent replica, commits alone with the consent of the witnesses, and fails. The replica
/// and the witnesses are a majority, but lack these writes.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn majority_of_members(
    own: &NodeStatus,
    voters: &BTreeSet<NodeId>,
    with_witnesses: bool,
) -> Result<(), Obstacle> {
    if !own.is_majority(voters.len(), with_witnesses) {
        return Err(Obstacle::NoMajority);
    }
    if voters.iter().all(|id| Some(*id) == own.dropped) {
        return Err(Obstacle::NotInSync);
    }
    Ok(())
}

/// WI1, WI3: returns whether most witnesses have replied, with floors that the log reaches.
///
/// A replica that was cut off does not have the entry with which it was dropped. The floors of the witnesses are at that entry.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn has_witnesses(own: &NodeStatus, witnesses: Witnesses<'_>) -> bool {
    let (Witnesses::Pending(records) | Witnesses::Replied(records)) = witnesses else { return true };
    let supports =
        |id: &&WitnessId| records.iter().any(|record| record.id == **id && record.floor <= own.log_end);
    own.witnesses.iter().filter(supports).count() > own.witnesses.len() / 2
}

/// ID4, B13: a node must be a member of the group as it is now.
///
/// Two of three members fail, an operator accepts the loss, and the third continues alone. The two return while it is down.
/// They are a majority of their own list, but their promotion would lose all that was written since.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn is_of_current_group(
    e: &Election<'_>,
    own: &NodeStatus,
    covered: &[Candidate<'_>],
) -> Result<(), Obstacle> {
    let Some(members) = &own.members else {
        // Two nodes that have lost their disks may have copied each other. The list of a member shows that they are no group.
        let is_left_out = e
            .candidates
            .iter()
            .any(|v| v.status.log_end.epoch >= own.log_end.epoch && omits(v.status, own.node_id));
        return if is_left_out { Err(Obstacle::NotMember) } else { Ok(()) };
    };
    let is_replaced = |known: Identity| {
        own.log_end.epoch < known.generation.epoch
            || own.identity.is_some_and(|it| known.replaces(it.generation))
    };
    let voters = ids_of_members(e, members, covered);
    let mut reports = e.replies.nodes.iter().filter_map(|node| node.reply.last_status());
    if e.policy.identity.is_some_and(is_replaced)
        || reports.any(|other| is_superseded_by(own, other, &voters))
    {
        return Err(Obstacle::GivenUp);
    }
    if is_member(e, members, own) { Ok(()) } else { Err(Obstacle::NotMember) }
}

/// B4: a node that runs with a copy of a member's files is not that member.
///
/// A host is cloned from the image of a member. The clone has that member's id, but none of the writes that it has acknowledged.
fn is_member(e: &Election<'_>, members: &[NodeId], node: &NodeStatus) -> bool {
    members.contains(&node.node_id) && !e.candidates.iter().any(|v| is_copy_of_member(node, v.status))
}

fn ids_of_members(e: &Election<'_>, members: &[NodeId], nodes: &[Candidate<'_>]) -> BTreeSet<NodeId> {
    nodes.iter().filter(|v| is_member(e, members, v.status)).map(|v| v.status.node_id).collect()
}

/// Returns whether a log lists members, and `id` is not among them.
fn omits(status: &NodeStatus, id: NodeId) -> bool {
    status.members.as_ref().is_some_and(|members| !members.contains(&id))
}
