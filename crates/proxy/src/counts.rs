//! What the proxy counts for its metrics and its limits.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

use tanist_metrics::ProxyCounts;

use crate::reasons::{self, Reason};

/// A number that the thread for metrics can read.
#[derive(Default)]
pub(crate) struct Count(AtomicUsize);

impl Count {
    pub(crate) fn get(&self) -> usize {
        self.0.load(Relaxed)
    }

    pub(crate) fn increment(&self) {
        self.add(1);
    }

    /// Returns the new number.
    pub(crate) fn add(&self, more: usize) -> usize {
        self.0.fetch_add(more, Relaxed) + more
    }

    /// Returns a part of this number, which is zero at first.
    pub(crate) fn share(&self) -> Share<'_> {
        Share { of: self, value: 0 }
    }

    /// Adds one until the result is dropped.
    pub(crate) fn enter(&self) -> Share<'_> {
        self.increment();
        Share { of: self, value: 1 }
    }
}

/// One connection's part of a count.
pub(crate) struct Share<'a> {
    of: &'a Count,
    value: usize,
}

impl Share<'_> {
    pub(crate) fn set(&mut self, value: usize) {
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
pub(crate) struct Counts {
    pub(crate) clients: Count,
    /// All sessions until their sockets are closed, and those of them that a primary serves.
    pub(crate) sessions: Count,
    pub(crate) served: Count,
    pub(crate) plain: Count,
    pub(crate) held: Count,
    pub(crate) buffered: Count,
    /// The sessions that buffer more than a little.
    pub(crate) large: Count,
    pub(crate) resumed: Count,
    pub(crate) abandoned: Count,
    closed: Mutex<BTreeMap<&'static str, usize>>,
}

impl Counts {
    /// Counts a session that cannot continue. Returns how many have had this reason.
    pub(crate) fn note_closed(&self, reason: Reason) -> usize {
        *self
            .closed
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(reason.label)
            .and_modify(|count| *count += 1)
            .or_insert(1)
    }

    pub(crate) fn read(&self, has_primary: bool, sentinels: usize) -> ProxyCounts {
        // An alert on an increase misses a series that begins with 1.
        let mut closed: BTreeMap<&str, usize> = reasons::all().map(|reason| (reason.label, 0)).collect();
        closed.extend(self.closed.lock().unwrap_or_else(PoisonError::into_inner).iter());
        let [clients, plain, held, buffered, resumed, abandoned] =
            [&self.clients, &self.plain, &self.held, &self.buffered, &self.resumed, &self.abandoned]
                .map(Count::get);
        ProxyCounts { clients, plain, held, buffered, resumed, abandoned, closed, has_primary, sentinels }
    }
}
