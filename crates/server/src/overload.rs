//! How far the threads for clients are behind their sockets.
//!
//! A thread serves what is ready in the order of arrival. So when it reaches the expiry of its own timer, it has served
//! everything that arrived before.

use crate::shared_node::{SharedNode, ThreadIndex};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tanist_runtime::KernelTimer;
use tanist_types::Mono;

/// The period of the timers.
pub(crate) const PERIOD: Duration = Duration::from_millis(100);
/// A thread that is this far behind is overloaded. An idle one appears to be up to one period behind.
const MAX_DELAY: Duration = Duration::from_millis(200);

/// For each thread, the time up to which it has served its sockets, in nanoseconds.
pub(crate) struct Overload(Vec<AtomicU64>);

impl Overload {
    pub(crate) fn new(threads: usize) -> Overload {
        Overload((0..threads).map(|_| AtomicU64::new(u64::MAX)).collect())
    }

    /// Returns since when input may be unread, if a thread is overloaded.
    pub(crate) fn unread_since(&self, now: Mono) -> Option<Mono> {
        let served = Mono::from_nanos(self.0.iter().map(|served| served.load(Ordering::Relaxed)).min()?);
        (now.since(served) >= MAX_DELAY).then_some(served)
    }
}

/// Measures the thread on which it runs.
pub(crate) async fn measure(shared: Arc<SharedNode>, thread: ThreadIndex, alarm: KernelTimer) {
    let mut served = shared.clock().mono();
    loop {
        shared.overload.0[thread].store(served.nanos(), Ordering::Relaxed);
        served = shared.clock().mono() + PERIOD;
        if alarm.after(PERIOD).await.is_err() {
            return;
        }
    }
}
