//! ID8: the nodes that a sentinel without a record of the elections waits for.
//!
//! A group moves its primary to the third node, which accepts writes after the others have stopped. Then all start in order, with
//! new sentinels. The first node lists its last primary, and that one lists the third node. A promotion before the third node has
//! replied would lose its writes.

use super::{Candidate, Cause, Election, Guarantee, Obstacle, Reply};
use tanist_protocol::{NodeStatus, Partner, Standing, Suspect};
use tanist_types::Epoch;

/// Returns whether these reports show an election, and have partners to wait for.
#[must_use]
pub fn shows_election(reports: &[&NodeStatus]) -> bool {
    reports.iter().any(|s| s.accepted > Epoch::ZERO) && reports.iter().any(|s| !s.partners.is_empty())
}

/// Returns the partners in `reports` that are neither removed nor among the `replies`. A node that is loading has not shown its
/// log yet. One that has moved may be returned with each of its addresses.
#[must_use]
pub fn missing_partners<'a>(reports: &[&'a NodeStatus], replies: &[&NodeStatus]) -> Vec<&'a Partner> {
    let mut missing = Vec::new();
    for report in reports {
        for partner in &report.partners {
            let address = Some((partner.address.host.as_str(), partner.address.port));
            let suspect = Suspect { node: partner.id, address, removals: &report.removals };
            let is_removed = reports.iter().any(|other| other.removals.excludes_node(suspect));
            let has_replied = replies.iter().any(|s| s.node_id == partner.id && !s.readiness.is_loading());
            if !is_removed && !has_replied && !missing.contains(&partner) {
                missing.push(partner);
            }
        }
    }
    missing
}

/// Checks that no partner is missing. An operator can override that, and a cache has no files to wait for.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) fn all_have_replied(e: &Election<'_>, c: Candidate<'_>) -> Result<(), Obstacle> {
    let is_ordered = e.policy.cause == Cause::AcceptLoss || c.status.standing == Standing::Restored;
    if e.policy.has_record || e.policy.guarantee == Guarantee::QuorumCommit || is_ordered {
        return Ok(());
    }
    let all = e.replies.nodes.iter().map(|node| node.reply);
    let reports = Vec::from_iter(all.clone().filter_map(Reply::last_status));
    let fenced = all.filter(|reply| matches!(reply, Reply::Fenced(_)));
    let replies = Vec::from_iter(fenced.filter_map(Reply::last_status));
    let must_wait = shows_election(&reports)
        && !reports.iter().all(|s| s.is_volatile)
        && !missing_partners(&reports, &replies).is_empty();
    if must_wait { Err(Obstacle::MissingPartners) } else { Ok(()) }
}
