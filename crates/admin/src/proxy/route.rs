//! Decides from the views of all sentinels which node gets the connections, and when. It does no I/O and reads no clock.
//!
//! A primary steps down before any sentinel names its successor, and a client that reached it in between would get `READONLY`.
//! But it also closes its connections then. So after such a close, or without any connection, new ones wait until the sentinels
//! have replied again, and none of them is replacing the primary.

use std::time::{Duration, Instant};

use tanist_topology::Endpoint;

/// Time for which the view of a silent sentinel counts. The others may not have received its epoch yet.
const VIEW_TIMEOUT: Duration = Duration::from_secs(10);
/// New connections do not wait for a sentinel whose last view is older than this.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum wait for new views if the only reason is that no connection is open. A distant sentinel must not slow down clients
/// that connect for each request.
pub(super) const CHECK_TIMEOUT: Duration = Duration::from_millis(10);

/// The reply of one sentinel.
#[derive(Clone, Debug)]
pub(super) struct View {
    /// When the request was sent.
    pub(super) asked_at: Instant,
    pub(super) primary: Option<Endpoint>,
    /// The `config-epoch`; 0 if the user may not read it.
    pub(super) epoch: usize,
    /// The former primary, while the sentinel leads a failover.
    pub(super) replacing: Option<Endpoint>,
}

#[derive(Debug)]
pub(super) struct Route {
    /// By the index of the sentinel.
    views: Vec<Option<View>>,
    primary: Option<Endpoint>,
    connections: usize,
    /// When that node has last closed a connection.
    closed_at: Option<Instant>,
}

impl Route {
    pub(super) fn new(sentinels: usize) -> Route {
        Route { views: vec![None; sentinels], primary: None, connections: 0, closed_at: None }
    }

    /// Returns the primary. While no sentinel replies, that is the last one.
    pub(super) fn primary(&self) -> Option<&Endpoint> {
        self.primary.as_ref()
    }

    /// Records a view. The highest epoch wins, then the most sentinels, then the present primary.
    pub(super) fn report(&mut self, sentinel: usize, view: View) {
        let now = view.asked_at;
        self.views[sentinel] = Some(view);
        let naming = || self.recent(VIEW_TIMEOUT, now).filter(|view| view.primary.is_some());
        let best = naming().max_by_key(|view| {
            let votes = naming().filter(|other| other.primary == view.primary).count();
            (view.epoch, votes, view.primary == self.primary)
        });
        let primary = best.and_then(|view| view.primary.clone());
        if primary != self.primary {
            (self.primary, self.closed_at) = (primary, None);
        }
    }

    /// Returns whether the connection of a client that has arrived at this time can go to the primary.
    pub(super) fn admits(&self, arrived_at: Instant, now: Instant) -> bool {
        let is_unobserved = self.connections == 0 && now.duration_since(arrived_at) < CHECK_TIMEOUT;
        // Later closes must not keep a client waiting.
        let doubted_at = if is_unobserved { Some(arrived_at) } else { self.closed_at.min(Some(arrived_at)) };
        let confirms = |view: &View| Some(view.asked_at) >= doubted_at && view.replacing != self.primary;
        self.primary.is_some() && self.recent(SILENCE_TIMEOUT, now).all(confirms)
    }

    pub(super) fn note_opened(&mut self) {
        self.connections += 1;
    }

    pub(super) fn note_ended(&mut self) {
        self.connections -= 1;
    }

    pub(super) fn note_closed_by_node(&mut self, now: Instant) {
        self.closed_at = Some(now);
    }

    fn recent(&self, max_age: Duration, now: Instant) -> impl Iterator<Item = &View> {
        self.views.iter().flatten().filter(move |view| now.duration_since(view.asked_at) < max_age)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::LazyLock;

    fn at(millis: u64) -> Instant {
        static START: LazyLock<Instant> = LazyLock::new(Instant::now);
        *START + Duration::from_millis(millis)
    }

    fn view(millis: u64, host: &str, epoch: usize) -> View {
        View {
            asked_at: at(millis),
            primary: (!host.is_empty()).then(|| Endpoint::new(host, 1)),
            epoch,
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
            route.report(1, View { replacing: Some(Endpoint::new("a", 1)), ..view(5, named, 1) });
            assert!(!route.admits(at(3), at(6)));
        }
        route.report(1, view(7, "b", 2));
        assert!(route.admits(at(3), at(8)));
    }
}
