//! What the proxy counts for its metrics and its limits.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

use tanist_metrics::ProxyCounts;
use tanist_protocol::session::Rejection;

/// The reasons for closing a client that no node has rejected.
pub(super) const NO_PRIMARY: &str = "no_primary";
pub(super) const TOO_MANY: &str = "too_many_clients";

/// A number that the thread for metrics can read.
#[derive(Default)]
pub(super) struct Count(AtomicUsize);

impl Count {
    pub(super) fn get(&self) -> usize {
        self.0.load(Relaxed)
    }

    pub(super) fn increment(&self) {
        self.0.fetch_add(1, Relaxed);
    }

    /// Adds one until the result is dropped.
    pub(super) fn enter(&self) -> Share<'_> {
        self.increment();
        Share { of: self, value: 1 }
    }
}

/// One connection's part of a count.
pub(super) struct Share<'a> {
    of: &'a Count,
    value: usize,
}

impl Share<'_> {
    pub(super) fn set(&mut self, value: usize) {
        if value != self.value {
            self.of.0.fetch_add(value.wrapping_sub(self.value), Relaxed);
        }
        self.value = value;
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// See [`ProxyCounts`].
#[derive(Default)]
pub(super) struct Counts {
    pub(super) clients: Count,
    /// All sessions until their sockets are closed, and those of them that a primary serves.
    pub(super) sessions: Count,
    pub(super) served: Count,
    pub(super) plain: Count,
    pub(super) held: Count,
    pub(super) buffered: Count,
    pub(super) resumed: Count,
    closed: Mutex<BTreeMap<&'static str, usize>>,
}

impl Counts {
    /// Counts a session that cannot continue. Returns how many have had this reason.
    pub(super) fn note_closed(&self, reason: &'static str) -> usize {
        *self
            .closed
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(reason)
            .and_modify(|count| *count += 1)
            .or_insert(1)
    }

    pub(super) fn read(&self, has_primary: bool) -> ProxyCounts {
        use Rejection::{Closed, LostState, LostWrites, UnknownOutcome, Unsupported};
        // An alert on an increase misses a series that begins with 1.
        let reasons = [Unsupported, LostWrites, UnknownOutcome, LostState, Closed].map(Rejection::word);
        let mut closed: BTreeMap<&str, usize> =
            reasons.into_iter().chain([NO_PRIMARY, TOO_MANY]).map(|reason| (reason, 0)).collect();
        closed.extend(self.closed.lock().unwrap_or_else(PoisonError::into_inner).iter());
        let [clients, plain, held, buffered, resumed] =
            [&self.clients, &self.plain, &self.held, &self.buffered, &self.resumed].map(Count::get);
        ProxyCounts { clients, plain, held, buffered, resumed, closed, has_primary }
    }
}
