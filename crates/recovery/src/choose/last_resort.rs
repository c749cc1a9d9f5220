//! Promotes a node although none is permitted, as after a restart of the whole group.

use super::candidates::may_be_last_resort;
use super::{Candidate, Cause, Election, Guarantee, Merit, Obstacle, Pick};
use std::cmp::Reverse;
use tanist_protocol::{NodeRole, NodeStatus, Standing};
use tanist_types::{LogPos, NodeId};

/// Returns the node with the most data if an operator accepts the loss, or the group prefers some data to none. Otherwise the
/// `obstacle` of the ordinary rules stands.
pub(super) fn most_data<'a>(e: &Election<'a>, obstacle: Obstacle) -> Result<Pick<'a>, Obstacle> {
    if e.candidates.is_empty() {
        return Err(Obstacle::NoReplies);
    }
    // The amount of data of such a node is not known yet.
    if e.candidates.iter().any(|c| c.status.readiness.is_loading()) {
        return Err(Obstacle::Loading);
    }
    let rank = |c: &&Candidate<'_>| {
        let s = c.status;
        (s.log_end.pos == LogPos::ZERO, s.standing.is_blank(), Reverse(s.log_end), s.priority == 0, s.run_id)
    };
    let loaded = e.candidates.iter().filter(|c| c.status.role != NodeRole::Loading);
    let &node = loaded.clone().min_by_key(rank).ok_or(Obstacle::Loading)?;
    if e.policy.cause == Cause::AcceptLoss {
        return Ok(Pick { node, why: Merit::LossAccepted });
    }
    if e.policy.guarantee == Guarantee::QuorumCommit && all_members_are_back(e) {
        // A detached replica has a later epoch, but none of the group's writes since.
        let has_list = e.candidates.iter().any(|c| c.status.quorum_commit);
        let &node = loaded.filter(|c| c.status.quorum_commit == has_list).min_by_key(rank).ok_or(obstacle)?;
        missing_nodes_had_time(e)?;
        return Ok(Pick { node, why: Merit::AllAreBack });
    }
    if e.policy.guarantee != Guarantee::BestEffort {
        return Err(obstacle);
    }
    may_be_last_resort(e, node)?;
    hides_no_data(e, node)?;
    missing_nodes_had_time(e)?;
    Ok(Pick { node, why: Merit::LastResort })
}

/// MB7: returns whether a group with `auto` could recover nothing by waiting. Its last primary and all members have replied, and some
/// have lost their votes. All nodes may also be back without data, and under new ids.
///
/// All nodes have `appendfsync everysec`, and the power fails. Each may have lost a second of writes, and always will have.
///
/// The nodes are stopped in turn, and the last member is a replica without files. It returns first, and must wait for the others.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn all_members_are_back(e: &Election<'_>) -> bool {
    let Some(primary) = e.primary_at_any_address().filter(|s| s.auto.is_some()) else { return false };
    let is_given_up =
        e.policy.identity.zip(primary.identity).is_some_and(|(known, own)| known.replaces(own.generation));
    let lists = e.candidates.iter().filter_map(|c| c.status.auto.as_ref());
    let Some(latest) = lists.max_by_key(|list| list.version) else { return false };
    let member =
        |id: &NodeId| e.candidates.iter().map(|c| c.status).find(|s| s.node_id == *id && s.auto.is_some());
    let members: Option<Vec<&NodeStatus>> = latest.nodes.iter().map(member).collect();
    let has_data = |status: &&NodeStatus| !status.is_volatile && status.log_end.pos > LogPos::ZERO;
    let has_best_files =
        |all: &Vec<&NodeStatus>| !latest.had_files || e.is_complete() || all.iter().any(has_data);
    let has_lost_votes =
        members.filter(has_best_files).is_some_and(|all| all.iter().any(|status| !status.voting));
    let has_nothing = |s: &NodeStatus| s.is_volatile || s.standing.is_blank() && !s.quorum_commit;
    let needed = e.replies.nodes.iter().filter(|node| !node.is_dispensable).count();
    // A new sentinel may not know all members yet.
    let has_needed = e.candidates.iter().filter(|c| !c.node.is_dispensable).count() == needed
        && e.candidates.len() >= latest.nodes.len();
    let are_all_empty = has_needed && e.candidates.iter().all(|c| has_nothing(c.status));
    let has_restarted = !primary.voting || primary.standing.is_blank();
    (has_lost_votes || are_all_empty && has_restarted) && !is_given_up && e.policy.cause != Cause::Switchover
}

/// B7: a blank node is not promoted while another one has had data of the group that its log does not show.
///
/// A replica deletes its data for a full resync, and the primary then loses its disk. Both logs are empty, but the files of the
/// replica still have the data. It would overwrite them with a copy of the empty primary.
fn hides_no_data(e: &Election<'_>, c: Candidate<'_>) -> Result<(), Obstacle> {
    let has_had_data = |v: &Candidate<'_>| v.status.readiness.lacks_data() && !v.status.standing.is_blank();
    if c.status.standing.is_blank() && e.candidates.iter().any(has_had_data) {
        return Err(Obstacle::Incomplete);
    }
    Ok(())
}

/// The first node to return is not promoted at once.
///
/// After a power failure, a replica boots a second before the primary, which has the last writes in its files.
fn missing_nodes_had_time(e: &Election<'_>) -> Result<(), Obstacle> {
    if e.is_complete() || e.policy.elapsed.starts { Ok(()) } else { Err(Obstacle::Starting) }
}

/// ID6: a sentinel without a record of the group first waits for the former replicas of a restarted primary.
///
/// A primary was replaced a month ago. It starts again together with sentinels that have their initial files, and is the only
/// node that they list. Its promotion would lose that month.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) fn former_replicas_have_replied(e: &Election<'_>, c: Candidate<'_>) -> Result<(), Obstacle> {
    let is_ordered = e.policy.cause == Cause::AcceptLoss || c.status.standing == Standing::Restored;
    if e.policy.elapsed.former_replicas || is_ordered { Ok(()) } else { Err(Obstacle::FormerReplicas) }
}

/// Returns whether the promotion overrides the members. That includes a sole member that has lost its witnesses: it is always
/// permitted, but could not commit anything.
pub(super) fn gives_up_writes(e: &Election<'_>, pick: Pick<'_>) -> bool {
    let status = pick.node.status;
    let is_stranded = status.is_isolated && status.members.as_ref().is_some_and(|all| all.len() == 1);
    matches!(pick.why, Merit::LossAccepted | Merit::AllAreBack)
        || e.policy.cause == Cause::AcceptLoss && is_stranded
}
