//! Recognises a node that an operator has promoted while the primary continued (B8).
//!
//! Its log has a later epoch, or soon a higher offset, but lacks what the primary has acknowledged since. Only a sentinel can
//! distinguish this from the promotion after a failure, because it sees both nodes.

use crate::guesses::{suggests_restore, was_left_by_redis};
use tanist_protocol::{NodeRole, NodeStatus, Standing};
use tanist_types::Epoch;

/// What a sentinel has recorded besides the status of the two nodes.
#[derive(Clone, Copy, Debug)]
pub struct Record {
    /// It has seen the node become a primary without a restart.
    pub was_promoted_while_up: bool,
    /// The node names the primary as its own.
    pub follows_primary: bool,
    /// The epoch in which the sentinels chose the primary.
    pub chosen_in: Epoch,
}

/// Returns whether the log of `node` has a later epoch that must not count against the `primary`.
#[must_use]
pub fn is_fork(node: &NodeStatus, primary: &NodeStatus, record: Record) -> bool {
    primary.role == NodeRole::Primary
        && !primary.standing.is_blank()
        && node.standing != Standing::Restored
        && (was_promoted_manually(node, primary, record) || was_left_by_redis(node, primary, record))
}

/// A blank node or a former primary cannot win anyway, and the latter may be needed for a majority.
fn was_promoted_manually(node: &NodeStatus, primary: &NodeStatus, record: Record) -> bool {
    // After a restart, only its epoch shows the promotion.
    let has_led = match node.role {
        NodeRole::Primary => node.accepted >= primary.accepted,
        NodeRole::Idle => node.accepted > primary.accepted,
        NodeRole::Replica | NodeRole::Loading => false,
    };
    // A primary that has restarted may have been down at that time.
    let has_continued = primary.ex_primary.is_some() || record.was_promoted_while_up;
    let is_unelected = node.promised.leader.is_none() && !has_overridden(node, primary);
    has_led && is_unelected && has_continued && !node.standing.is_blank()
}

/// B6: returns whether the log of `node` comes from a restore that the `primary` lacks. It wins even after a restart.
pub(crate) fn has_overridden(node: &NodeStatus, primary: &NodeStatus) -> bool {
    match node.identity.zip(primary.identity) {
        Some((own, other)) => own.generation != other.generation && !other.replaces(own.generation),
        None => suggests_restore(primary.accepted, node.accepted),
    }
}
