//! Rates over the last 1.6 seconds, as in Redis: the mean of sixteen samples of 100 ms.

use tanist_types::Mono;

const SAMPLES: usize = 16;

/// The counters that have a rate.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counters {
    pub(crate) commands: u64,
    pub(crate) net_in: u64,
    pub(crate) net_out: u64,
    pub(crate) net_repl_in: u64,
    pub(crate) net_repl_out: u64,
    pub(crate) cycles: u64,
    /// Duration of the cycles in microseconds.
    pub(crate) busy_micros: u64,
}

/// The counters at the last samples, oldest first from `next` on. Sixteen intervals have seventeen ends.
#[derive(Debug, Default)]
pub(crate) struct Rates {
    samples: [(Mono, Counters); SAMPLES + 1],
    next: usize,
}

impl Rates {
    /// Records the counters at this time.
    pub(crate) fn sample(&mut self, now: Mono, counters: Counters) {
        self.samples[self.next] = (now, counters);
        self.next = (self.next + 1) % self.samples.len();
    }

    /// Returns the growth of a counter per second.
    pub(crate) fn per_second(&self, counter: impl Fn(&Counters) -> u64) -> u64 {
        let sample = |i: usize| &self.samples[(self.next + i) % self.samples.len()];
        let rate = |i: usize| {
            let ((from, old), (to, new)) = (sample(i), sample(i + 1));
            counter(new).saturating_sub(counter(old)) * 1000 / to.since(*from).as_millis().max(1) as u64
        };
        (0..SAMPLES).map(rate).sum::<u64>() / SAMPLES as u64
    }
}
