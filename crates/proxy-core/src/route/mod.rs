//! Decides from the views of all sentinels which node gets the connections, and when.
//!
//! A primary steps down before any sentinel names its successor, and a client without a session that reached it in between would get `READONLY`.
//! But it also closes its connections then. So after such a close, or without any connection, new ones wait until the sentinels
//! have replied again, and none of them is replacing the primary.
//!
//! Hosts are replaced over time, so the route also follows the sentinels that those of its group list.

use std::time::Duration;
use tanist_protocol::Address;
use tanist_types::{GroupId, Mono};

/// Time for which the view of a silent sentinel counts. The others may not have received its epoch yet.
const VIEW_TIMEOUT: Duration = Duration::from_secs(10);
/// New connections do not wait for a sentinel whose last view is older than this.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum wait for new views if the only reason is that no connection is open. A distant sentinel must not slow down clients
/// that connect for each request.
pub const CHECK_TIMEOUT: Duration = Duration::from_millis(10);
/// No further sentinels are added to so many.
const MAX_SENTINELS: usize = 32;

/// For so long, new connections skip the attempt to begin a session on a primary that keeps none.
const PLAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The name under which sentinels list each other.
pub type SentinelId = String;

/// The reply of one sentinel.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// When the request was sent.
    pub asked_at: Mono,
    /// `None` if it knows none, or is cut off.
    pub primary: Option<Address>,
    /// The sealed id of its group, if it reports one.
    pub group: Option<GroupId>,
    /// The `config-epoch`; 0 if the user may not read it.
    pub epoch: usize,
    /// The former primary, while the sentinel leads a failover.
    pub replacing: Option<Address>,
    /// Its own id, and the other sentinels of the group, if the user may read them.
    pub id: Option<SentinelId>,
    /// See `id`.
    pub others: Vec<(SentinelId, Address)>,
}

/// A sentinel that is asked.
#[derive(Debug)]
struct Followed {
    address: Address,
    origin: Origin,
    view: Option<View>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Origin {
    /// The operator has named it.
    Given,
    /// A sentinel of this group has listed it. Its address may lead to another group later, or from this host.
    Listed(Option<GroupId>),
}

impl Followed {
    fn recent(&self, max_age: Duration, now: Mono) -> Option<&View> {
        self.view.as_ref().filter(|view| now.since(view.asked_at) < max_age)
    }
}

/// The views of all sentinels, and the primary that follows from them.
#[derive(Debug)]
pub struct Route {
    sentinels: Vec<Followed>,
    primary: Option<Address>,
    /// The id that most sentinels report. The epochs of another group say nothing about this one.
    group: Option<GroupId>,
    connections: usize,
    /// When that node has last closed a connection.
    closed_at: Option<Mono>,
    /// Until then, it is not asked for sessions again.
    plain_until: Mono,
}

impl Route {
    /// Creates a route that begins with these sentinels, and has no views.
    pub fn new(sentinels: impl IntoIterator<Item = Address>) -> Route {
        Route {
            sentinels: Vec::from_iter(sentinels.into_iter().map(|address| Followed {
                address,
                origin: Origin::Given,
                view: None,
            })),
            primary: None,
            group: None,
            connections: 0,
            closed_at: None,
            plain_until: Mono::ZERO,
        }
    }

    /// Returns the primary. While no sentinel replies, that is the last one.
    pub fn primary(&self) -> Option<&Address> {
        self.primary.as_ref()
    }

    /// Returns whether any sentinel has reported on the group.
    #[must_use]
    pub fn has_views(&self) -> bool {
        self.sentinels.iter().any(|sentinel| sentinel.view.is_some())
    }

    /// Returns the sentinels that the shell must ask.
    pub fn sentinels(&self) -> impl Iterator<Item = &Address> {
        self.sentinels.iter().map(|sentinel| &sentinel.address)
    }

    /// Returns the number of sentinels of the group that have recently replied.
    #[must_use]
    pub fn replying(&self, now: Mono) -> usize {
        self.recent(VIEW_TIMEOUT, now).filter(|view| self.is_own(view)).count()
    }

    fn is_own(&self, view: &View) -> bool {
        view.group.is_none() || view.group == self.group
    }

    /// Returns whether a sentinel has recently named the primary.
    pub fn is_confirmed(&self, now: Mono) -> bool {
        self.primary.is_some() && self.recent(VIEW_TIMEOUT, now).any(|view| view.primary == self.primary)
    }

    /// Records a view. The highest epoch wins, then the most sentinels, then the present primary.
    pub fn report(&mut self, address: &Address, view: View) {
        let now = view.asked_at;
        let Some(sentinel) = self.sentinels.iter_mut().find(|sentinel| sentinel.address == *address) else {
            return;
        };
        let is_foreign =
            matches!(sentinel.origin, Origin::Listed(group) if group != view.group && group.is_some());
        sentinel.view = (!is_foreign).then_some(view);
        // Given sentinels also count while they are silent, so that their outage does not hand the clients to another group.
        let max_age = |origin| if origin == Origin::Given { Duration::MAX } else { VIEW_TIMEOUT };
        let groups =
            || self.sentinels.iter().filter_map(|each| each.recent(max_age(each.origin), now)?.group);
        self.group =
            groups().max_by_key(|id| (groups().filter(|other| other == id).count(), Some(*id) == self.group));
        self.follow_lists(now);
        let is_own = |view: &&View| self.is_own(view);
        let naming = || self.recent(VIEW_TIMEOUT, now).filter(is_own).filter(|view| view.primary.is_some());
        let best = naming().max_by_key(|view| {
            let votes = naming().filter(|other| other.primary == view.primary).count();
            (view.epoch, votes, view.primary == self.primary)
        });
        let primary = best.and_then(|view| view.primary.clone());
        if primary != self.primary {
            (self.primary, self.closed_at, self.plain_until) = (primary, None, Mono::ZERO);
        }
    }

    /// Adds the sentinels that the group lists, unless they reply at a given address. Removes those that it no longer lists, and
    /// that are silent. While no sentinel of the group replies, all stay.
    fn follow_lists(&mut self, now: Mono) {
        let own = |sentinel: &Followed| {
            sentinel.recent(VIEW_TIMEOUT, now).is_some_and(|view| view.group == self.group)
        };
        let views = || {
            self.sentinels
                .iter()
                .filter(|sentinel| own(sentinel))
                .filter_map(|each| Some((each.origin, each.view.as_ref()?)))
        };
        if views().next().is_none() {
            return;
        }
        let is_given = |id: &SentinelId| {
            views().any(|(origin, view)| origin == Origin::Given && view.id.as_ref() == Some(id))
        };
        let listed = Vec::from_iter(
            views()
                .flat_map(|(_, view)| &view.others)
                .filter(|(id, _)| !is_given(id))
                .map(|(_, address)| address),
        );
        let stays = |sentinel: &Followed| match sentinel.origin {
            Origin::Given => true,
            Origin::Listed(group) => {
                let id = sentinel.view.as_ref().and_then(|view| view.id.as_ref());
                group == self.group
                    && (listed.contains(&&sentinel.address) || own(sentinel) && !id.is_some_and(is_given))
            }
        };
        if self.sentinels.iter().all(stays)
            && listed.iter().all(|address| self.sentinels().any(|known| known == *address))
        {
            return;
        }
        let (mut kept, listed) = (
            Vec::from_iter(self.sentinels.iter().map(stays)).into_iter(),
            Vec::from_iter(listed.into_iter().cloned()),
        );
        self.sentinels.retain(|_| kept.next() == Some(true));
        for address in listed {
            if self.sentinels.len() < MAX_SENTINELS && !self.sentinels().any(|known| *known == address) {
                self.sentinels.push(Followed { address, origin: Origin::Listed(self.group), view: None });
            }
        }
    }

    /// Returns whether the connection of a client that has arrived at this time can go to the primary.
    pub fn admits(&self, arrived_at: Mono, now: Mono) -> bool {
        let is_unobserved = self.connections == 0 && now.since(arrived_at) < CHECK_TIMEOUT;
        // Later closes must not keep a client waiting.
        let doubted_at = if is_unobserved { Some(arrived_at) } else { self.closed_at.min(Some(arrived_at)) };
        let confirms = |view: &View| Some(view.asked_at) >= doubted_at && view.replacing != self.primary;
        self.primary.is_some() && self.recent(SILENCE_TIMEOUT, now).all(confirms)
    }

    /// Returns whether a new connection should try to begin a session.
    pub fn may_keep_sessions(&self, now: Mono) -> bool {
        now >= self.plain_until
    }

    /// Records that the primary keeps none.
    pub fn note_no_sessions(&mut self, now: Mono) {
        self.plain_until = now + PLAIN_TIMEOUT;
    }

    /// Records a new connection to the primary that has no session.
    pub fn note_opened(&mut self) {
        self.connections += 1;
    }

    /// Records its end.
    pub fn note_ended(&mut self) {
        self.connections -= 1;
    }

    /// Records that the node has ended it.
    pub fn note_closed_by_node(&mut self, now: Mono) {
        self.closed_at = Some(now);
    }

    fn recent(&self, max_age: Duration, now: Mono) -> impl Iterator<Item = &View> {
        self.sentinels.iter().filter_map(move |sentinel| sentinel.recent(max_age, now))
    }
}

#[cfg(test)]
mod tests;
