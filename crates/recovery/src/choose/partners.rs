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

/// Returns the partners in `reports` that are neither removed, replaced nor among the `replies`. A node that is loading has not
/// shown its log yet. One that has moved may be returned with each of its addresses.
#[must_use]
pub fn missing_partners<'a>(reports: &[&'a NodeStatus], replies: &[&NodeStatus]) -> Vec<&'a Partner> {
    let mut missing = Vec::new();
    for report in reports {
        for partner in &report.partners {
            let address = Some((partner.address.host.as_str(), partner.address.port));
            let suspect = Suspect { node: partner.id, address, removals: &report.removals };
            let is_removed = reports.iter().any(|other| other.removals.excludes_node(suspect));
            let has_replied = replies.iter().any(|s| s.node_id == partner.id && !s.readiness.is_loading());
            if !is_removed
                && !has_replied
                && !is_replaced(partner, report, reports)
                && !missing.contains(&partner)
            {
                missing.push(partner);
            }
        }
    }
    missing
}

/// Returns whether a new node has taken the place of a partner in `report`, as after the loss of a disk.
///
/// A primary removes a partner when an unknown node connects from its address, but a former primary keeps its entry. A member that
/// has only moved to that address replaces nothing, so the new node must not list the old one either.
fn is_replaced(old: &Partner, report: &NodeStatus, reports: &[&NodeStatus]) -> bool {
    let lists_old = |s: &NodeStatus| s.partners.iter().any(|it| it.id == old.id);
    let later = reports.iter().filter(|s| s.accepted >= report.accepted && !lists_old(s));
    let mut successors = later.flat_map(|s| &s.partners).filter(|it| it.address == old.address);
    successors
        .any(|new| reports.iter().any(|s| s.node_id == new.id && !s.partners.is_empty() && !lists_old(s)))
}

/// Returns the missing partners that a sentinel without a record waits for. A cache has no files to wait for.
#[must_use]
pub fn awaited_partners<'a>(reports: &[&'a NodeStatus], replies: &[&NodeStatus]) -> Vec<&'a Partner> {
    let has_files = reports.iter().any(|s| !s.is_volatile);
    if shows_election(reports) && has_files { missing_partners(reports, replies) } else { Vec::new() }
}

/// Checks that no partner is missing. An operator can override that.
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
    let must_wait = !awaited_partners(&reports, &replies).is_empty();
    if must_wait { Err(Obstacle::MissingPartners) } else { Ok(()) }
}
