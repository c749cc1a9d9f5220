//! The sentinels that the proxy asks: those that the operator has named, and those that the group lists, because hosts are
//! replaced over time.

use super::{SentinelId, VIEW_TIMEOUT, View};
use std::time::Duration;
use tanist_protocol::Address;
use tanist_types::{GroupId, Mono};

/// No further sentinels are added to so many.
const MAX_SENTINELS: usize = 32;

#[derive(Debug)]
struct Sentinel {
    address: Address,
    origin: Origin,
    /// The id with which it was last listed. Without an id of the group, only this shows that its address still leads to it.
    listed_id: Option<SentinelId>,
    view: Option<View>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Origin {
    Given,
    /// A sentinel of this group has listed it. Its address may lead to another group later, or from this host.
    Listed(Option<GroupId>),
}

impl Sentinel {
    fn recent(&self, max_age: Duration, now: Mono) -> Option<&View> {
        self.view.as_ref().filter(|view| now.since(view.asked_at) < max_age)
    }
}

#[derive(Debug)]
pub(super) struct Sentinels {
    all: Vec<Sentinel>,
    /// The id that most of them report. The epochs of another group say nothing about this one.
    group: Option<GroupId>,
}

impl Sentinels {
    pub(super) fn new(given: impl Iterator<Item = Address>) -> Sentinels {
        let all = given
            .map(|address| Sentinel { address, origin: Origin::Given, listed_id: None, view: None })
            .collect();
        Sentinels { all, group: None }
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = &Address> {
        self.all.iter().map(|sentinel| &sentinel.address)
    }

    pub(super) fn recent(&self, max_age: Duration, now: Mono) -> impl Iterator<Item = &View> {
        self.all.iter().filter_map(move |sentinel| sentinel.recent(max_age, now))
    }

    /// Returns the recent views that are not those of another group.
    pub(super) fn of_group(&self, now: Mono) -> impl Iterator<Item = &View> {
        self.recent(VIEW_TIMEOUT, now).filter(|view| view.group.is_none() || view.group == self.group)
    }

    pub(super) fn report(&mut self, address: &Address, view: View) {
        let now = view.asked_at;
        let Some(sentinel) = self.all.iter_mut().find(|sentinel| sentinel.address == *address) else {
            return;
        };
        let is_foreign = match sentinel.origin {
            Origin::Given => false,
            Origin::Listed(None) => view.id.is_none() || view.id != sentinel.listed_id,
            Origin::Listed(group) => group != view.group,
        };
        sentinel.view = (!is_foreign).then_some(view);
        // Given sentinels also count while they are silent, so that their outage does not hand the clients to another group.
        let max_age = |origin| if origin == Origin::Given { Duration::MAX } else { VIEW_TIMEOUT };
        let groups = || self.all.iter().filter_map(|each| each.recent(max_age(each.origin), now)?.group);
        let support = |id: &GroupId| (groups().filter(|other| other == id).count(), Some(*id) == self.group);
        self.group = groups().max_by_key(support).or(self.group);
        let Some(wanted) = self.wanted(now) else { return };
        let (origin, is_wanted) =
            (Origin::Listed(self.group), |own: &Address| wanted.iter().any(|(_, address)| address == own));
        self.all
            .retain(|each| each.origin == Origin::Given || each.origin == origin && is_wanted(&each.address));
        for (listed_id, address) in wanted {
            if let Some(known) = self.all.iter_mut().find(|known| known.address == address) {
                known.listed_id = listed_id;
            } else if self.all.len() < MAX_SENTINELS {
                self.all.push(Sentinel { address, origin, listed_id, view: None });
            }
        }
    }

    /// Returns the sentinels of the group that reply or are listed, except for those that also reply at a given address. Returns
    /// `None` if none replies.
    fn wanted(&self, now: Mono) -> Option<Vec<(Option<SentinelId>, Address)>> {
        let views = self.all.iter().filter_map(|each| Some((each, each.recent(VIEW_TIMEOUT, now)?)));
        let own = Vec::from_iter(views.filter(|(_, view)| view.group == self.group));
        let is_given = |id: &SentinelId| {
            own.iter().any(|(each, view)| each.origin == Origin::Given && view.id.as_ref() == Some(id))
        };
        let replying = own.iter().map(|(each, view)| (view.id.as_ref(), &each.address));
        let listed = own.iter().flat_map(|(_, view)| &view.others).map(|(id, address)| (Some(id), address));
        // A sentinel lists another one with port 0 when a third has taken its address.
        let listed = listed.filter(|(_, address)| address.port != 0);
        let others = replying.chain(listed).filter(|(id, _)| !id.is_some_and(is_given));
        (!own.is_empty()).then(|| others.map(|(id, address)| (id.cloned(), address.clone())).collect())
    }
}
