//! Whether a reply that is still missing could change the result.
//!
//! The waits that have a timeout in [`Elapsed`](super::Elapsed) end with it. The others end only with the reply, and the leader
//! aborts its attempt if that does not arrive.

use super::{Awaited, Candidate, Cause, Election, Guarantee, Health, Reply, Witnesses};
use tanist_protocol::{NodeStatus, Standing};

/// Returns what the leader must wait for before it promotes `chosen`, or gives up without a node.
pub(super) fn awaited(e: &Election<'_>, chosen: Option<Candidate<'_>>) -> Option<Awaited> {
    let elapsed = e.policy.elapsed;
    let is_pending = pending(e).next().is_some();
    if is_pending && !elapsed.replies && !switchover_is_complete(e, chosen) {
        Some(Awaited::Replies)
    } else if is_pending && may_have_rival(e) {
        Some(Awaited::RivalPrimary)
    } else if primary_may_serve(e) {
        Some(Awaited::Primary)
    } else if lacks_unsaved_log(e, chosen) {
        Some(Awaited::UnsavedLog)
    } else if would_undo_restore(e) {
        Some(Awaited::Restored)
    } else if chosen.is_none() && expects_replies(e) && !elapsed.candidate {
        Some(Awaited::Candidate)
    } else if chosen.is_some_and(|chosen| slow_node_has_more(e, chosen)) && !elapsed.more_data {
        Some(Awaited::MoreData)
    } else {
        None
    }
}

/// Returns whether a node or a witness that is up has not replied.
pub(super) fn expects_replies(e: &Election<'_>) -> bool {
    pending(e).next().is_some() || matches!(e.replies.witnesses, Witnesses::Pending(_))
}

/// Returns whether the target of a switchover has the whole log of the primary, and no other node is known to have more.
/// Clients wait during a switchover, so it does not wait for the remaining nodes then.
fn switchover_is_complete(e: &Election<'_>, chosen: Option<Candidate<'_>>) -> bool {
    let (Some(target), Some(primary)) = (chosen.filter(|c| c.node.is_target), stopped_primary(e)) else {
        return false;
    };
    let has_more = |s: &NodeStatus| s.log_end > target.status.log_end && !s.standing.is_blank();
    let silent = e.replies.nodes.iter().filter(|node| !matches!(node.reply, Reply::Fenced(_)));
    target.status.log_end >= primary.log_end
        && !silent.filter_map(|node| node.reply.last_status()).any(has_more)
}

/// S-FO6: a repair beside a primary that seems healthy waits for all nodes that are up.
///
/// Another leader has just promoted one of them, and clients write there. Electing the former primary again would lose that.
fn may_have_rival(e: &Election<'_>) -> bool {
    e.policy.cause == Cause::Repair(Health::Up)
}

/// S-FO10: a primary that may be running must have stopped accepting writes.
///
/// The fence of a switchover does not reach the primary. When its pause ends, it acknowledges writes that its successor lacks.
/// The same holds for one that only this leader cannot reach, unless quorum commit stops it.
fn primary_may_serve(e: &Election<'_>) -> bool {
    let has_members = |reply: Reply<'_>| matches!(reply, Reply::Fenced(status) if status.members.is_some());
    let is_only_suspected = e.policy.cause == Cause::Repair(Health::Suspected)
        && !e.replies.nodes.iter().any(|node| has_members(node.reply));
    (e.policy.is_lossless() || is_only_suspected) && stopped_primary(e).is_none()
}

/// S-FO8: the successor of a primary that could not save its promise must have its whole log.
///
/// The disk of the primary is full, so its last writes are only in its memory. It cannot be promoted again, and discards them
/// when it follows a node that lacks them.
fn lacks_unsaved_log(e: &Election<'_>, chosen: Option<Candidate<'_>>) -> bool {
    let end = chosen.map(|c| c.status.log_end);
    e.replies
        .nodes
        .iter()
        .any(|node| matches!(node.reply, Reply::Unsaved(status) if end < Some(status.log_end)))
}

/// B6: the leader waits for a restored node.
///
/// That node is saving its backup, so its promise is slow. The promotion of another node would undo the restore.
fn would_undo_restore(e: &Election<'_>) -> bool {
    pending(e).flatten().any(|status| status.standing == Standing::Restored)
}

/// S-FO9: without a majority's proof, the leader waits for a slow node that has more data.
///
/// The only replica with the last writes needs a second to save its promise. The promotion of the fast one would lose them.
fn slow_node_has_more(e: &Election<'_>, chosen: Candidate<'_>) -> bool {
    e.policy.guarantee == Guarantee::BestEffort
        && pending(e).flatten().any(|status| status.log_end > chosen.status.log_end)
}

/// Returns the last reports of the nodes that are up and have not replied.
fn pending<'a>(e: &Election<'a>) -> impl Iterator<Item = Option<&'a NodeStatus>> {
    e.replies.nodes.iter().filter_map(|node| match node.reply {
        Reply::Pending(report) => Some(report),
        _ => None,
    })
}

/// Returns the status of the primary if it has stepped down.
fn stopped_primary<'a>(e: &Election<'a>) -> Option<&'a NodeStatus> {
    match e.replies.nodes.iter().find(|node| node.is_primary)?.reply {
        Reply::Fenced(status) | Reply::Unsaved(status) => Some(status),
        Reply::Pending(_) | Reply::Missing(_) => None,
    }
}
