//! Chooses the cluster of the given addresses. One of them may have passed to another cluster, so the first reply must not decide.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tanist_protocol::Address;
use tanist_protocol::map::Report;
use tanist_types::{Mono, NodeId};

/// For so long, a minority of the addresses waits for the others, whose nodes may be starting.
const REPLY_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct Seeds {
    pub(super) addresses: BTreeSet<Address>,
    /// The last report at each, if that is of a cluster that is not being served.
    reports: BTreeMap<Address, Report>,
    /// When the first of them has arrived.
    began: Option<Mono>,
    /// The last node of the chosen cluster at each. If that has been removed, its next cluster is no successor.
    members: BTreeMap<Address, NodeId>,
}

/// How many of the addresses a cluster needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Share {
    /// More than any other one.
    Most,
    /// More than half.
    Majority,
}

#[derive(Debug)]
pub(super) enum Choice {
    Open,
    /// Two clusters have equally many of the addresses.
    Tied,
    /// The reports of the nodes of one cluster.
    Made(Share, Vec<(Address, Report)>),
}

impl Seeds {
    pub(super) fn new(addresses: Vec<Address>) -> Seeds {
        let (reports, began, members) = Default::default();
        Seeds { addresses: addresses.into_iter().collect(), reports, began, members }
    }

    /// Records that the node at an address belongs to the chosen cluster.
    pub(super) fn note_member(&mut self, from: &Address, id: NodeId) {
        self.reports.remove(from);
        if self.addresses.contains(from) {
            self.members.insert(from.clone(), id);
        }
    }

    /// Records the report of any other node, or that there is none of a cluster.
    pub(super) fn note(&mut self, from: &Address, report: Option<Report>, now: Mono) {
        self.reports.remove(from);
        if let Some(report) = report
            .filter(|report| self.addresses.contains(from) && self.members.get(from) != Some(&report.id))
        {
            self.began.get_or_insert(now);
            self.reports.insert(from.clone(), report);
        }
    }

    pub(super) fn choose(&mut self, needed: Share, now: Mono) -> Choice {
        let votes = |own: &Report| self.reports.values().filter(|other| overlap(own, other)).count();
        let Some(best) = self.reports.values().max_by_key(|it| votes(it)).cloned() else {
            return Choice::Open;
        };
        // A node also speaks for the given addresses that it lists.
        let is_named = |address: &&Address| {
            self.reports
                .get(*address)
                .map_or(best.nodes.iter().any(|node| node.1 == **address), |it| overlap(&best, it))
        };
        let has_majority = 2 * self.addresses.iter().filter(is_named).count() > self.addresses.len();
        let has_waited = self.began.is_some_and(|began| now.since(began) >= REPLY_TIMEOUT);
        if !(has_majority || needed == Share::Most && has_waited) {
            return Choice::Open;
        }
        if !has_majority && self.reports.values().any(|it| !overlap(&best, it) && votes(it) == votes(&best)) {
            return Choice::Tied;
        }
        self.members.clear();
        let own = std::mem::take(&mut self.reports).into_iter().filter(|(_, report)| overlap(&best, report));
        Choice::Made(if has_majority { Share::Majority } else { Share::Most }, own.collect())
    }
}

fn overlap(one: &Report, other: &Report) -> bool {
    let ids = BTreeSet::from_iter(one.ids());
    other.ids().any(|id| ids.contains(&id))
}
