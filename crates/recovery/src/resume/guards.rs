//! The states that forbid a node to resume, although the answers of its peers would allow it. The first rule that applies
//! gives the reason.

use super::{Basis, Delay, Search, Verdict};
use crate::start::Patience;
use tanist_protocol::Address;

pub(super) const RULES: &[fn(&Search<'_>, &Verdict) -> Option<Delay>] = &[
    await_election,
    await_leader_of_fence,
    stay_idle,
    await_sentinels_of_partner,
    await_silent_follower,
    await_end_of_copy,
];

/// R7: a member of quorum commit restarts while the others elect a successor. It would be a second primary, and with a copied log
/// it could vote for writes that it has not acknowledged.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn await_election(search: &Search<'_>, verdict: &Verdict) -> Option<Delay> {
    let takes_lead = matches!(verdict, Verdict::Resume(_) | Verdict::CopyBack(_));
    (takes_lead && !search.present.may_lead_unelected).then_some(Delay::NeedsElection)
}

/// A leader fences two nodes, and all crash. Each of the two would begin the next epoch by itself.
fn await_leader_of_fence(search: &Search<'_>, verdict: &Verdict) -> Option<Delay> {
    let is_own_decision = matches!(verdict, Verdict::Resume(Basis::Replicas | Basis::Alone));
    (is_own_decision && search.present.is_fenced && search.has_restarted_replica()).then_some(Delay::Fenced)
}

/// ID8: all pods start again in their order, and the sentinels have new files. A later pod may have replaced this one.
fn stay_idle(search: &Search<'_>, verdict: &Verdict) -> Option<Delay> {
    (matches!(verdict, Verdict::Resume(_)) && search.present.is_kept_idle).then_some(Delay::KeptIdle)
}

/// ID8: a partner was promoted while this node was down, and is silent, a primary, or idle now. The sentinels may start later
/// than the timeout, and have no record of that promotion.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn await_sentinels_of_partner(search: &Search<'_>, verdict: &Verdict) -> Option<Delay> {
    let may_lead = |partner: &Address| {
        let has_answered = search.peers.iter().any(|peer| peer.address == *partner && peer.has_answered());
        !has_answered || search.rival() == Some(partner) || search.has_restarted_replica()
    };
    let may_be_replaced = search.present.partners.iter().any(may_lead);
    (*verdict == Verdict::Resume(Basis::Timeout) && may_be_replaced).then_some(Delay::Partner)
}

/// A primary without sentinels crashes, and loads a snapshot that is an hour old. Its replica has that hour, but is down too. On
/// its return it would copy the older data.
fn await_silent_follower(search: &Search<'_>, verdict: &Verdict) -> Option<Delay> {
    let is_awaited = search.past.patience == Patience::ForReplicas
        && search.silent_replicas().any(|replica| !replica.has_departed);
    (matches!(verdict, Verdict::Resume(_)) && is_awaited).then_some(Delay::SilentFollower)
}

/// The node deletes its data to make room for that of a replica, which then fails. It would resume empty, and empty the group.
fn await_end_of_copy(search: &Search<'_>, verdict: &Verdict) -> Option<Delay> {
    (matches!(verdict, Verdict::Resume(_)) && search.present.has_erased).then_some(Delay::Erased)
}
