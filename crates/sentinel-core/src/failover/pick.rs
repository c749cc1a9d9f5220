//! Chooses the node to promote from the replies to a fence: rules S1 to S3 and WI7, then Redis' order.

use super::candidates::{Candidate, Rules};
use super::compare::dominates;
use super::majority::has_acknowledged_writes;
use crate::group::NodeIx;
use std::cmp::Reverse;
use tanist_protocol::{NodeRole, NodeStatus, PickPolicy, Standing};
use tanist_types::LogPos;

/// Returns the node to promote, if there is one: a restored node (B6), or else the choice of the policy among the voters.
pub(super) fn pick(
    answers: &[Candidate<'_>],
    rules: &Rules<'_>,
    preferred: Option<NodeIx>,
) -> Option<NodeIx> {
    // B7: a blank node is a candidate only as a group of its own.
    let are_all_blank = answers.iter().all(|c| c.status.standing.is_blank());
    let is_own_group = |s: &NodeStatus| are_all_blank && (s.members.is_some() || rules.quorum == 1);
    let voters: Vec<&Candidate<'_>> = answers
        .iter()
        .filter(|c| c.status.role != NodeRole::Loading && c.status.voting && rules.admits(c))
        .filter(|c| !c.status.standing.is_blank() || is_own_group(c.status))
        .collect();
    // Of several nodes with the same backup, the one that clients have written to has the longest log.
    let restored = voters.iter().filter(|c| c.status.standing == Standing::Restored);
    match (restored.max_by_key(|c| c.status.log_end), rules.policy) {
        (Some(restored), _) => Some(restored.ix),
        (None, PickPolicy::Majority) => pick_safe(&voters, answers, rules, preferred),
        (None, PickPolicy::BestEffort) => pick_best(&voters, answers, rules.primary, preferred),
    }
}

/// Returns the choice of the policy `majority`: a node with all that a majority has acknowledged, `preferred` first.
fn pick_safe(
    voters: &[&Candidate<'_>],
    answers: &[Candidate<'_>],
    rules: &Rules<'_>,
    preferred: Option<NodeIx>,
) -> Option<NodeIx> {
    let is_safe = |c: &&Candidate<'_>| has_acknowledged_writes(c, answers, rules);
    let best = voters.iter().copied().filter(is_safe).min_by_key(|c| c.order(preferred)).or_else(|| {
        // A barred node that is ahead would otherwise keep all others from being elected.
        let is_ahead =
            |c: &&Candidate<'_>| voters.iter().any(|other| c.status.log_end > other.status.log_end);
        let barred = answers.iter().filter(|c| rules.barred.contains(&c.ix) && c.status.voting);
        barred.filter(is_ahead).filter(is_safe).min_by_key(|c| c.order(None))
    })?;
    // With quorum commit, the entries that only a restarted node has were not acknowledged.
    if answers.iter().any(|c| c.status.members.is_some()) {
        return Some(best.ix);
    }
    let restarted: Vec<_> = answers.iter().filter(|c| !c.status.voting).copied().collect();
    Some(with_more_of_the_log(&restarted, best, best.status, rules.primary))
}

/// Returns the choice of the policy `best-effort` among the `voters` of the latest epoch: `preferred` if no other one has
/// more data, or else the first in Redis' order. A restarted node with more of the same log comes before both.
fn pick_best(
    voters: &[&Candidate<'_>],
    answers: &[Candidate<'_>],
    primary: Option<NodeIx>,
    preferred: Option<NodeIx>,
) -> Option<NodeIx> {
    let longest = voters.iter().map(|c| c.status).max_by_key(|status| status.log_end)?;
    let mut others =
        answers.iter().filter(|c| c.status.role != NodeRole::Loading && !c.status.standing.is_blank());
    // A former primary that has resumed by itself votes, but restarted nodes may have a whole epoch more.
    if others.any(|c| c.status.log_end.epoch > longest.log_end.epoch) {
        return None;
    }
    // A fence would discard the snapshot of a replica that has deleted its old data for it.
    let loads_more =
        |s: &NodeStatus| s.role == NodeRole::Loading && s.readiness.is_loading() && !dominates(longest, s);
    if answers.iter().any(|c| loads_more(c.status)) {
        return None;
    }
    let preferred =
        preferred.filter(|ix| voters.iter().any(|c| c.ix == *ix && c.status.log_end == longest.log_end));
    let latest = voters.iter().filter(|c| c.status.log_end.epoch == longest.log_end.epoch);
    let best = latest.min_by_key(|c| c.order(preferred))?;
    Some(with_more_of_the_log(answers, best, longest, primary))
}

/// Returns `best`, or a node that has restarted with more of the `longest` log of the voters.
fn with_more_of_the_log(
    answers: &[Candidate<'_>],
    best: &Candidate<'_>,
    longest: &NodeStatus,
    primary: Option<NodeIx>,
) -> NodeIx {
    let is_ready =
        |s: &NodeStatus| s.role != NodeRole::Loading && !s.standing.is_blank() && !s.readiness.is_loading();
    // The primary keeps the writes in its own files, whatever the priorities are.
    let is_ahead = |c: &&Candidate<'_>| match Some(c.ix) == primary && !c.status.voting {
        true => c.status.continues(longest) || c.status.continues(best.status),
        false => c.status.continues(longest) && c.status.priority != 0,
    };
    let restarted = answers.iter().filter(|c| is_ready(c.status)).filter(is_ahead);
    restarted.min_by_key(|c| (Reverse(c.status.log_end), c.order(None))).unwrap_or(best).ix
}

/// Chooses a node from these replies to fences, with the majority policy, and returns its index. For programs that lead
/// an election themselves. `nodes` is the size of a group without quorum commit.
#[must_use]
pub fn pick_by_majority(answers: &[&NodeStatus], nodes: Option<usize>) -> Option<usize> {
    let able: Vec<_> = (0..).zip(answers).map(|(i, status)| Candidate::new(NodeIx(i), status)).collect();
    let rules = Rules::new(PickPolicy::Majority, nodes.map_or(usize::MAX, |nodes| nodes / 2 + 1));
    let chosen = pick(&able, &rules, None)?;
    able.iter().position(|candidate| candidate.ix == chosen)
}

/// Returns the node with the most data if no node of the latest epoch has a vote, because the whole group has restarted. For
/// groups and operators that accept the loss of data. Returns `None` while a node is loading its files.
pub(super) fn pick_any<'a>(answers: &[Candidate<'a>]) -> Option<Candidate<'a>> {
    let rank = |c: &&Candidate<'_>| {
        let s = c.status;
        (s.log_end.pos == LogPos::ZERO, s.standing.is_blank(), Reverse(s.log_end), s.priority == 0, s.run_id)
    };
    let best = answers.iter().filter(|c| c.status.role != NodeRole::Loading).min_by_key(rank)?;
    answers.iter().all(|c| !c.status.readiness.is_loading()).then_some(*best)
}
