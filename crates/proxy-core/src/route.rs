//! Decides from the views of all sentinels which node gets the connections, and when.
//!
//! A primary steps down before any sentinel names its successor, and a client without a session that reached it in between would get `READONLY`.
//! But it also closes its connections then. So after such a close, or without any connection, new ones wait until the sentinels
//! have replied again, and none of them is replacing the primary.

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

/// The reply of one sentinel.
#[derive(Clone, Debug)]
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
}

/// The views of all sentinels, and the primary that follows from them.
#[derive(Debug)]
pub struct Route {
    /// By the index of the sentinel.
    views: Vec<Option<View>>,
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
    /// Creates a route without views.
    pub fn new(sentinels: usize) -> Route {
        Route {
            views: vec![None; sentinels],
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
        self.views.iter().any(Option::is_some)
    }

    /// Returns whether a sentinel has recently named the primary.
    pub fn is_confirmed(&self, now: Mono) -> bool {
        self.primary.is_some() && self.recent(VIEW_TIMEOUT, now).any(|view| view.primary == self.primary)
    }

    /// Records a view. The highest epoch wins, then the most sentinels, then the present primary.
    pub fn report(&mut self, sentinel: usize, view: View) {
        let now = view.asked_at;
        self.views[sentinel] = Some(view);
        // Silent sentinels count here, so that their outage does not hand the clients to another group.
        let groups = || self.views.iter().flatten().filter_map(|view| view.group);
        self.group =
            groups().max_by_key(|id| (groups().filter(|other| other == id).count(), Some(*id) == self.group));
        let is_own = |view: &&View| view.group.is_none() || view.group == self.group;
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
        self.views.iter().flatten().filter(move |view| now.since(view.asked_at) < max_age)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Mono {
        Mono::from_millis(millis)
    }

    fn node(host: &str) -> Address {
        Address { host: host.into(), port: 1 }
    }

    fn view(millis: u64, host: &str, epoch: usize) -> View {
        View {
            asked_at: at(millis),
            primary: (!host.is_empty()).then(|| node(host)),
            epoch,
            group: None,
            replacing: None,
        }
    }

    #[test]
    fn highest_epoch_wins_until_its_sentinel_has_been_silent_for_long() {
        let mut route = Route::new(3);
        for (sentinel, view, expected) in [
            (0, view(0, "a", 1), "a"),
            (1, view(0, "alias", 1), "a"),
            (2, view(10, "b", 2), "b"),
            (1, view(9_000, "a", 1), "b"),
            (0, view(11_000, "", 1), "a"),
            (1, view(11_000, "", 1), ""),
        ] {
            route.report(sentinel, view);
            assert_eq!(route.primary().map_or("", |primary| &primary.host), expected);
        }
    }

    #[test]
    fn sentinel_of_another_group_does_not_win_with_its_epoch() {
        let mut route = Route::new(3);
        for (sentinel, millis, host, epoch, id) in
            [(0, 0, "a", 1, 1), (2, 0, "x", 9, 2), (1, 0, "a", 1, 1), (2, 20_000, "x", 9, 2)]
        {
            route.report(
                sentinel,
                View { group: Some(GroupId::from_bytes([id; 20])), ..view(millis, host, epoch) },
            );
            assert_eq!(route.primary(), (millis == 0).then_some(&node("a")));
        }
    }

    #[test]
    fn client_that_the_primary_has_closed_waits_for_the_end_of_the_switchover() {
        let mut route = Route::new(2);
        (0..2).for_each(|sentinel| route.report(sentinel, view(0, "a", 1)));
        assert!(!route.admits(at(1), at(1)), "no connection shows that the node has kept its role");
        assert!(route.admits(at(1), at(11)));
        route.note_opened();
        assert!(route.admits(at(1), at(1)));
        route.note_closed_by_node(at(2));
        route.report(0, view(3, "a", 1));
        assert!(!route.admits(at(3), at(4)), "the other sentinel may be the leader");
        assert!(route.admits(at(3), at(1001)), "or lost");
        // The switch can come between the two requests of a view.
        for named in ["a", "b"] {
            route.report(1, View { replacing: Some(node("a")), ..view(5, named, 1) });
            assert!(!route.admits(at(3), at(6)));
        }
        route.report(1, view(7, "b", 2));
        assert!(route.admits(at(3), at(8)));
    }
}
