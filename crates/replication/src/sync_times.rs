//! How long the syncs of a node's append-only file take, and when one disk counts as much slower than another.
//!
//! A node takes one sample for each second in which it syncs. A disk is judged by the best of its last five samples, and
//! compared with the median of the other disk. So one long sync means nothing, and if all disks become slow together, the
//! medians rise before any best sample does.
//!
//! Rule (`docs/internals/invariants.md`): PA4.

use std::collections::VecDeque;
use std::time::Duration;
use tanist_types::Mono;

/// Minimum time between two samples.
const PERIOD: Duration = Duration::from_secs(1);
const SAMPLES: usize = 5;
/// Shorter syncs are never slow. Those of a healthy rotating disk stay below this.
const MIN_SLOW_SYNC: Duration = Duration::from_millis(25);
/// A slow disk takes at least this many times as long as the other one.
const SLOW_FACTOR: u32 = 10;

/// The recent syncs of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SyncTimes {
    /// The shortest sample; zero while there are fewer than five.
    pub best: Duration,
    /// The median of the samples.
    pub usual: Duration,
}

impl SyncTimes {
    /// Whether this disk has stayed much slower than the `other` one.
    #[must_use]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn is_outpaced_by(self, other: SyncTimes) -> bool {
        self.best >= MIN_SLOW_SYNC && self.best / SLOW_FACTOR >= other.usual
    }

    /// Whether its syncs keep taking a second or more, which is slow for any disk.
    #[must_use]
    pub fn is_stalling(self) -> bool {
        self.best >= PERIOD
    }
}

/// Turns the durations of single syncs into [`SyncTimes`].
#[derive(Debug, Default)]
pub struct SyncMeter {
    /// The total duration and the number of the syncs since the last sample.
    total: Duration,
    count: u32,
    next_sample: Mono,
    samples: VecDeque<Duration>,
    /// The last samples that no save excuses.
    unexcused: VecDeque<Duration>,
    times: Option<SyncTimes>,
}

impl SyncMeter {
    /// Returns the recent times; `None` before the first sample.
    #[inline]
    #[must_use]
    pub fn times(&self) -> Option<SyncTimes> {
        self.times
    }

    /// Records the duration of a completed sync.
    pub fn record(&mut self, took: Duration) {
        self.total += took;
        self.count += 1;
    }

    /// Takes a sample if one is due. `waits_since` is the start of the unfinished sync, whose age is the sample if no other has
    /// ended. A node that `is_saving` loads its own disk, as any successor would, so only stalls count against it then.
    pub fn sample(&mut self, waits_since: Option<Mono>, is_saving: bool, now: Mono) {
        let age = waits_since.map(|since| now.since(since)).filter(|age| *age >= PERIOD);
        let Some(time) = self.total.checked_div(self.count).or(age).filter(|_| now >= self.next_sample)
        else {
            return;
        };
        (self.total, self.count, self.next_sample) = (Duration::ZERO, 0, now + PERIOD);
        let add_to = |samples: &mut VecDeque<Duration>| {
            if samples.len() == SAMPLES {
                samples.pop_front();
            }
            samples.push_back(time);
        };
        add_to(&mut self.samples);
        if !(is_saving && (MIN_SLOW_SYNC..PERIOD).contains(&time)) {
            add_to(&mut self.unexcused);
        }
        let best = self.unexcused.iter().copied().min().filter(|_| self.unexcused.len() == SAMPLES);
        let mut all = Vec::from_iter(self.samples.iter().copied());
        all.sort_unstable();
        self.times = Some(SyncTimes { best: best.unwrap_or_default(), usual: all[all.len() / 2] });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAST: [u64; 5] = [1; 5];

    /// Returns the times after one sync a second, with these durations in milliseconds.
    fn times(syncs: &[u64], is_saving: bool) -> SyncTimes {
        let mut meter = SyncMeter::default();
        for (second, took) in (0..).zip(syncs) {
            meter.record(Duration::from_millis(*took));
            meter.sample(None, is_saving, Mono::from_millis(second * 1_000));
        }
        meter.times().unwrap()
    }

    #[test]
    fn disk_is_outpaced_only_while_it_stays_slow_and_the_other_one_does_not() {
        for (own, other, is_outpaced, case) in [
            (&[1, 40, 40, 40, 40, 40][..], &FAST[..], true, "five slow seconds"),
            (&[40; 5], &[1, 1, 900, 1, 1], true, "the other disk has one long sync"),
            (&[40; 4], &FAST, false, "too few samples"),
            (&[1, 1, 1, 1, 3_000], &FAST, false, "one long sync"),
            (&[40, 40, 40, 40, 40, 1], &FAST, false, "it has recovered"),
            (&[20; 5], &FAST, false, "it is fast enough"),
            (&[90; 5], &[10; 5], false, "the difference is small"),
            (&[1, 90, 90, 90, 90, 90], &[1, 1, 1, 90, 90, 90], false, "both have become slow"),
        ] {
            assert_eq!(times(own, false).is_outpaced_by(times(other, false)), is_outpaced, "{case}");
        }
    }

    #[test]
    fn save_postpones_the_verdict_only_by_its_own_time() {
        let mut meter = SyncMeter::default();
        for second in 0..6 {
            meter.record(Duration::from_millis(40));
            meter.sample(None, second == 4, Mono::from_millis(second * 1_000));
            assert_eq!(meter.times().unwrap().is_outpaced_by(times(&FAST, false)), second == 5);
        }
    }

    #[test]
    fn own_save_excuses_all_but_stalls() {
        assert!(!times(&[200; 5], true).is_outpaced_by(times(&FAST, false)));
        assert!(times(&[1_500; 5], true).is_outpaced_by(times(&FAST, false)));
        assert!(!times(&[200; 5], false).is_outpaced_by(times(&[200; 5], true)));
    }

    #[test]
    fn sync_that_does_not_end_is_a_stall_after_five_seconds() {
        let mut meter = SyncMeter::default();
        for tenths in 0..=50 {
            assert!(!meter.times().is_some_and(SyncTimes::is_stalling), "after {tenths} tenths");
            meter.sample(Some(Mono::ZERO), false, Mono::from_millis(tenths * 100));
        }
        assert!(meter.times().is_some_and(SyncTimes::is_stalling));
    }
}
