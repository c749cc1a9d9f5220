//! What the status of a node proves outside of an election.

use tanist_protocol::{NodeRole, NodeStatus, Standing};
use tanist_types::Incarnation;

/// B7: returns whether the log of a node is known to be that of its group. Otherwise no replica may be made to copy it.
#[must_use]
pub fn has_data_of_group(node: &NodeStatus) -> bool {
    !node.standing.is_blank()
}

/// MB10: returns whether a node with `auto` is a primary only because it has started like a new server.
#[must_use]
pub fn may_be_wiped_member(node: &NodeStatus) -> bool {
    node.role == NodeRole::Primary && node.standing.is_blank() && node.auto.is_some() && !node.quorum_commit
}

/// B6: returns whether an operator has restored a backup on a node, which now waits for its election.
#[must_use]
pub fn awaits_election_after_restore(node: &NodeStatus) -> bool {
    node.standing == Standing::Restored
}

/// B6: returns whether the group has not taken a restore in time. The node then follows a working primary, and its epoch does
/// not count: a forgotten restore would otherwise replace the data of the group days later.
#[must_use]
pub fn has_expired_restore(node: &NodeStatus) -> bool {
    node.standing == Standing::RestoreExpired
}

/// ID4: returns whether the generation of a primary is that of its group. A restore counts once the group has taken it.
#[must_use]
pub fn defines_generation(node: &NodeStatus) -> bool {
    node.role == NodeRole::Primary && node.standing == Standing::Regular
}

/// B4: returns whether the records of `observer` show that `node` runs with a copy of a member's files.
#[must_use]
pub fn is_copy_of_member(node: &NodeStatus, observer: &NodeStatus) -> bool {
    let process = Incarnation { node: node.node_id, boot: node.boot, run: node.run_id, epoch: node.accepted };
    observer.processes.iter().any(|known| known.rules_out(&process))
}

/// ID3: records that a node has an unsealed id of another group. It may be a wiped member, so it is blank, whatever it reports.
pub fn count_as_blank(node: &mut NodeStatus) {
    node.standing = node.standing.and(Standing::Blank);
}

/// Records that a restored node was promoted. Returns whether it was one.
pub fn complete_restore(node: &mut NodeStatus) -> bool {
    let was_restored = awaits_election_after_restore(node);
    if was_restored {
        node.standing = Standing::Regular;
    }
    was_restored
}
