//! How far the threads for clients are behind their sockets.
//!
//! A thread serves what is ready in the order of arrival. So when it reaches the expiry of its own timer, it has served
//! everything that arrived before.
//!
//! A thread can also be behind because it hangs in a call, such as a write to a disk. Sentinels must then get no replies
//! either, so that they replace the node.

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

/// Time between two checks of a thread that is behind.
const SAMPLE_PERIOD: Duration = Duration::from_millis(5);
/// It hangs when so many checks have found the node unused. Each check that finds it in use takes back several.
const MIN_IDLE_SAMPLES: u32 = 200;
const BUSY_WEIGHT: u32 = 20;

/// For each thread, the time up to which it has served its sockets, in nanoseconds.
pub(crate) struct Overload(Vec<AtomicU64>);

impl Overload {
    pub(crate) fn new(threads: usize) -> Overload {
        Overload((0..threads).map(|_| AtomicU64::new(u64::MAX)).collect())
    }

    /// Returns since when input may be unread, if a thread is overloaded.
    pub(crate) fn unread_since(&self, now: Mono) -> Option<Mono> {
        (0..self.0.len()).filter_map(|thread| self.behind_since(thread, now)).min()
    }

    fn behind_since(&self, thread: ThreadIndex, now: Mono) -> Option<Mono> {
        let served = Mono::from_nanos(self.0[thread].load(Ordering::Relaxed));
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

/// Blocks the thread on which it runs while the first one hangs, which has the node's timer.
pub(crate) async fn share_hangs(shared: Arc<SharedNode>, alarm: KernelTimer) {
    let mut idle: u32 = 0;
    while shared.status().is_none() {
        let is_behind = shared.overload.behind_since(0, shared.clock().mono()).is_some();
        idle = match is_behind {
            false => 0,
            true if shared.is_in_use() => idle.saturating_sub(BUSY_WEIGHT),
            true => (idle + 1).min(2 * MIN_IDLE_SAMPLES),
        };
        if idle >= MIN_IDLE_SAMPLES {
            std::thread::sleep(SAMPLE_PERIOD);
        } else if alarm.after(if is_behind { SAMPLE_PERIOD } else { 5 * PERIOD }).await.is_err() {
            return;
        }
    }
}
