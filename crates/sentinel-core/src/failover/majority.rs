//! Whether the replies to a fence prove that a log has all that a majority has acknowledged (rules S1 to S3 and WI7).

use super::candidates::{Candidate, Rules};
use super::compare::{dominates, rules_out};
use crate::guesses::is_superseded_by;
use std::collections::BTreeSet;
use tanist_protocol::{Identity, NodeStatus};
use tanist_types::NodeId;

/// Returns whether that holds for the log of `node`. The majority is one of the members in that log, or else of the nodes.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) fn has_acknowledged_writes(
    node: &Candidate<'_>,
    answers: &[Candidate<'_>],
    rules: &Rules<'_>,
) -> bool {
    let own = node.status;
    let covered = answers.iter().filter(|v| dominates(own, v.status));
    let Some(members) = &own.members else {
        let omits_it = |s: &NodeStatus| s.members.as_ref().is_some_and(|list| !list.contains(&own.node_id));
        // Nodes that have lost their disks may have copied each other. A member shows that they are no group.
        let is_excluded =
            answers.iter().any(|v| v.status.log_end.epoch >= own.log_end.epoch && omits_it(v.status));
        // B7: a blank node may replace one that has acknowledged more.
        let counts =
            |v: &&Candidate<'_>| (v.ix == node.ix || !v.status.standing.is_blank()) && !omits_it(v.status);
        return !is_excluded && covered.filter(counts).count() >= rules.quorum;
    };
    // ID4: the members of a replaced generation are still a majority of their own list.
    let is_replaced = |known: Identity| {
        own.log_end.epoch < known.generation.epoch
            || own.identity.is_some_and(|it| known.replaces(it.generation))
    };
    if rules.identity.is_some_and(is_replaced) {
        return false;
    }
    let is_member =
        |s: &NodeStatus| members.contains(&s.node_id) && !answers.iter().any(|v| rules_out(v.status, s));
    let covered: BTreeSet<NodeId> =
        covered.filter(|v| is_member(v.status)).map(|v| v.status.node_id).collect();
    let mut others = answers.iter().map(|other| other.status).chain(rules.absent.iter().copied());
    if others.any(|other| is_superseded_by(own, other, &covered)) {
        return false;
    }
    // WI7: only a node in sync is sure to have what was committed without a majority.
    let covers_sync = covered.iter().any(|id| Some(*id) != own.dropped);
    let is_majority = own.is_majority(covered.len(), rules.witnesses.support(own));
    is_member(own) && is_majority && covers_sync
}
