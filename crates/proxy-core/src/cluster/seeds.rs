//! Chooses the cluster of the given addresses. One of them may have passed to another cluster, so the first reply must not decide.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tanist_protocol::Address;
use tanist_protocol::map::Report;
use tanist_types::Mono;

/// For so long, the choice waits for an address that neither replies nor fails.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(super) struct Seeds {
    pub(super) addresses: BTreeSet<Address>,
    /// The last result at each since the last choice. `None` if it has failed, or its node belongs to no cluster.
    reports: BTreeMap<Address, Option<Report>>,
    /// When the first of them has arrived.
    began: Option<Mono>,
}

#[derive(Debug)]
pub(super) enum Choice {
    Open,
    /// Two clusters have equally many of the addresses.
    Tied,
    /// The reports of the nodes of one cluster.
    Made(Vec<(Address, Report)>),
}

impl Seeds {
    pub(super) fn new(addresses: Vec<Address>) -> Seeds {
        Seeds { addresses: addresses.into_iter().collect(), reports: BTreeMap::new(), began: None }
    }

    /// Records the result at an address. The first cluster needs more addresses than any other, and a later one most of all.
    pub(super) fn note(
        &mut self,
        from: &Address,
        report: Option<Report>,
        is_first: bool,
        now: Mono,
    ) -> Choice {
        if !self.addresses.contains(from) {
            return Choice::Open;
        }
        self.reports.insert(from.clone(), report);
        let is_complete = self.reports.len() == self.addresses.len()
            || now.since(*self.began.get_or_insert(now)) >= REPLY_TIMEOUT;
        let reports = || self.reports.values().flatten();
        let votes = |own: &Report| reports().filter(|other| overlap(own, other)).count();
        let Some(best) = reports().max_by_key(|report| votes(report)).cloned() else { return Choice::Open };
        if 2 * votes(&best) <= self.addresses.len() && !(is_first && is_complete) {
            return Choice::Open;
        }
        if reports().any(|other| !overlap(&best, other) && votes(other) == votes(&best)) {
            return Choice::Tied;
        }
        let all = std::mem::take(&mut self.reports).into_iter();
        Choice::Made(
            all.filter_map(|(from, report)| Some((from, report.filter(|it| overlap(&best, it))?))).collect(),
        )
    }

    /// Forgets the results, because the chosen cluster works.
    pub(super) fn clear(&mut self) {
        self.reports.clear();
    }
}

fn overlap(one: &Report, other: &Report) -> bool {
    let ids = BTreeSet::from_iter(one.ids());
    other.ids().any(|id| ids.contains(&id))
}
