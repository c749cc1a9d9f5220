//! Recognises by the lists of members that quorum commit was founded anew (B13), or has ended.

use std::collections::BTreeSet;
use tanist_protocol::{Identity, NodeStatus, Standing};
use tanist_types::{Epoch, NodeId};

/// Returns whether `other` shows that this `majority` of the members of `node` is not a majority of the group. Lists that
/// follow each other have overlapping majorities, so one of the two logs was founded anew.
pub(crate) fn is_superseded_by(node: &NodeStatus, other: &NodeStatus, majority: &BTreeSet<NodeId>) -> bool {
    let (Some(own), Some(theirs)) = (&node.members, &other.members) else { return false };
    // Its state file shows that it has given its log up, as after a restore that has expired.
    if other.standing.is_blank() && other.identity.is_some() && !theirs.contains(&other.node_id) {
        return false;
    }
    let can_do_without = theirs.iter().filter(|id| !majority.contains(id)).count() > theirs.len() / 2;
    let is_later = other.log_end > node.log_end;
    let is_related = theirs.iter().any(|id| own.contains(id));
    if own.len() != 1 {
        // A node of another group must not stop the elections of this group.
        return can_do_without && is_later && is_related;
    }
    // A sole member cannot have missed an epoch of its group, so its files are an old copy. After a crash, its own log
    // can have an epoch that its state file lacks.
    let has_missed_epoch = is_related && is_later && other.log_end.epoch > node.accepted;
    // A node that has lost its files founds a group in epoch zero, whose length says nothing.
    let is_second_founder = node.log_end.epoch == Epoch::ZERO && theirs.len() > 1 && !is_related;
    has_missed_epoch || can_do_without && (is_later || is_second_founder)
}

/// Returns whether quorum commit was turned off after the end of the log of `node`: a later generation continues without it, or
/// half of its members do.
#[must_use]
pub fn has_missed_end_of_quorum(node: &NodeStatus, others: &[&NodeStatus]) -> bool {
    let Some(members) = &node.members else { return false };
    let without_quorum = || {
        others.iter().filter(|other| {
            // The ids of earlier epochs are not reported.
            let is_later = !other.standing.is_blank() && other.log_end.epoch > node.log_end.epoch;
            !other.quorum_commit && !other.readiness.is_loading() && (other.continues(node) || is_later)
        })
    };
    let replaces =
        |it: Identity| node.identity.is_some_and(|own| it.group == own.group && it.replaces(own.generation));
    let has_ended = |id: &&NodeId| without_quorum().any(|other| other.node_id == **id);
    without_quorum().any(|other| other.standing == Standing::Regular && other.identity.is_some_and(replaces))
        || 2 * members.iter().filter(has_ended).count() >= members.len()
}
