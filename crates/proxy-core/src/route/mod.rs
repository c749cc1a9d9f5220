//! Decides from the views of all sentinels which node gets the connections, and when.
//!
//! A primary steps down before any sentinel names its successor, and a client without a session that reached it in between would get `READONLY`.
//! But it also closes its connections then. So after such a close, or without any connection, new ones wait until the sentinels
//! have replied again, and none of them is replacing the primary.

mod sentinels;

use sentinels::Sentinels;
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
    /// Its own id, if the user may read it.
    pub id: Option<SentinelId>,
    /// The other sentinels of the group, likewise.
    pub others: Vec<(SentinelId, Address)>,
}

/// The views of all sentinels, and the primary that follows from them.
#[derive(Debug)]
pub struct Route {
    sentinels: Sentinels,
    primary: Option<Address>,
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
            sentinels: Sentinels::new(sentinels.into_iter()),
            primary: None,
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
        self.sentinels.recent(Duration::MAX, Mono::ZERO).next().is_some()
    }

    /// Returns the sentinels that the shell must ask.
    pub fn sentinels(&self) -> impl Iterator<Item = &Address> {
        self.sentinels.addresses()
    }

    /// Returns the number of sentinels of the group that have recently replied.
    #[must_use]
    pub fn replying(&self, now: Mono) -> usize {
        self.sentinels.of_group(now).count()
    }

    /// Returns whether a sentinel has recently named the primary.
    pub fn is_confirmed(&self, now: Mono) -> bool {
        self.primary.is_some()
            && self.sentinels.recent(VIEW_TIMEOUT, now).any(|view| view.primary == self.primary)
    }

    /// Records a view. The highest epoch wins, then the most sentinels, then the present primary.
    pub fn report(&mut self, address: &Address, view: View) {
        let now = view.asked_at;
        self.sentinels.report(address, view);
        let naming = || self.sentinels.of_group(now).filter(|view| view.primary.is_some());
        let best = naming().max_by_key(|view| {
            let votes = naming().filter(|other| other.primary == view.primary).count();
            (view.epoch, votes, view.primary == self.primary)
        });
        let primary = best.and_then(|view| view.primary.clone());
        if primary != self.primary {
            (self.primary, self.closed_at, self.plain_until) = (primary, None, Mono::ZERO);
        }
    }

    /// Returns whether the connection of a client that has arrived at this time can go to the primary.
    pub fn admits(&self, arrived_at: Mono, now: Mono) -> bool {
        let is_unobserved = self.connections == 0 && now.since(arrived_at) < CHECK_TIMEOUT;
        // Later closes must not keep a client waiting.
        let doubted_at = if is_unobserved { Some(arrived_at) } else { self.closed_at.min(Some(arrived_at)) };
        let confirms = |view: &View| Some(view.asked_at) >= doubted_at && view.replacing != self.primary;
        self.primary.is_some() && self.sentinels.recent(SILENCE_TIMEOUT, now).all(confirms)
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
}

#[cfg(test)]
mod tests;
