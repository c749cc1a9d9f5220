//! Compares logs without epochs by their replication ids.

use tanist_protocol::NodeStatus;
use tanist_types::ReplId;

/// Returns whether the log of `node` is longer than that of `other`, and contains it.
///
/// With `may_diverge`, it is enough that `node` has left that log for a later primary. The other log then ends with entries that
/// the failover has discarded.
pub(crate) fn exceeds_by_ids(node: &NodeStatus, other: &NodeStatus, may_diverge: bool) -> bool {
    let end = other.log_end.pos;
    // A restart can begin an id under which nothing is written.
    let is_last = |id: ReplId| other.history == Some(id) || other.earlier.contains(&(id, end));
    // The later entries of a node that has been a primary since its start are its own.
    let has_followed = may_diverge && node.ex_primary.is_none();
    node.log_end.pos > end
        && (node.history.is_some_and(is_last)
            || node.earlier.iter().any(|(id, left_at)| is_last(*id) && (has_followed || *left_at >= end)))
}
