//! A session of `HOTKEYS`: the keys that cost the most processor time and traffic.

use super::slots::SlotLoad;
use crate::host::CpuTimes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tanist_types::{Mono, Now, SlotSet};

/// Number of keys that are counted at a time. Any key with more than this fraction of the total is among them.
const COUNTERS: usize = 2048;
/// Only this many bytes of a key are kept, which limits the memory of a session.
const MAX_KEY: usize = 4096;

/// The keys with the largest sums, by the Space-Saving algorithm: a new key replaces the smallest one, and inherits its sum
/// as a possible error.
#[derive(Debug, Default)]
pub(crate) struct Ranking {
    /// The sum of each key, and the inherited part of it.
    sums: BTreeMap<Arc<[u8]>, (u64, u64)>,
    ascending: BTreeSet<(u64, Arc<[u8]>)>,
}

impl Ranking {
    fn add(&mut self, key: &[u8], amount: u64) {
        let key = &key[..key.len().min(MAX_KEY)];
        let (key, (sum, inherited)) =
            self.sums.remove_entry(key).unwrap_or_else(|| (key.into(), self.free_counter()));
        self.ascending.remove(&(sum, Arc::clone(&key)));
        self.ascending.insert((sum + amount, Arc::clone(&key)));
        self.sums.insert(key, (sum + amount, inherited));
    }

    fn free_counter(&mut self) -> (u64, u64) {
        let smallest = (self.sums.len() >= COUNTERS).then(|| self.ascending.pop_first()).flatten();
        smallest.map_or((0, 0), |(sum, key)| {
            self.sums.remove(&key);
            (sum, sum)
        })
    }

    /// Returns the first keys, each with the amount that it certainly has.
    pub(crate) fn top(&self, count: usize) -> Vec<(&[u8], u64)> {
        let mut all: Vec<(&[u8], u64)> =
            self.sums.iter().map(|(key, (sum, inherited))| (&**key, sum - inherited)).collect();
        all.sort_by_key(|(_, amount)| std::cmp::Reverse(*amount));
        all.truncate(count);
        all
    }
}

/// What `HOTKEYS START` has requested.
#[derive(Debug)]
pub(crate) struct Request {
    /// By nanoseconds of processor time, and by bytes; `None` for a metric that is not tracked.
    pub(crate) by_cpu: Option<Ranking>,
    pub(crate) by_net: Option<Ranking>,
    /// Number of keys in each result.
    pub(crate) count: usize,
    pub(crate) duration: Option<Duration>,
    /// One of this many commands is counted for its keys.
    pub(crate) sample_ratio: u64,
    /// `None` for all.
    pub(crate) slots: Option<SlotSet>,
}

/// A sum of commands.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Total {
    pub(crate) cpu: Duration,
    pub(crate) bytes: u64,
}

impl Total {
    pub(crate) fn add(&mut self, load: SlotLoad) {
        self.cpu += load.cpu;
        self.bytes += load.bytes_in + load.bytes_out;
    }
}

#[derive(Debug)]
pub(crate) struct HotKeys {
    pub(crate) request: Request,
    /// The time and the processor times of the process, at the start and at the end.
    pub(crate) start: (Now, CpuTimes),
    pub(crate) end: Option<(Mono, CpuTimes)>,
    /// All commands, those of the selected slots, and the sample of these.
    pub(crate) all: Total,
    pub(crate) selected: Total,
    pub(crate) sampled: Total,
}

impl HotKeys {
    pub(crate) fn new(request: Request, start: (Now, CpuTimes)) -> HotKeys {
        HotKeys {
            request,
            start,
            end: None,
            all: Total::default(),
            selected: Total::default(),
            sampled: Total::default(),
        }
    }

    /// Ends the session if its duration is over. Returns whether it continues.
    pub(crate) fn continues(&mut self, now: Mono, cpu: CpuTimes) -> bool {
        let deadline = self.request.duration.map(|duration| self.start.0.mono + duration);
        self.end = self.end.or(deadline.filter(|at| *at <= now).map(|at| (at, cpu)));
        self.end.is_none()
    }

    /// Divides the cost of a sampled command among its keys.
    pub(crate) fn add_sample(&mut self, keys: &[&[u8]], load: SlotLoad) {
        self.sampled.add(load);
        let amounts = [load.cpu.as_nanos() as u64, load.bytes_in + load.bytes_out];
        for (ranking, amount) in [&mut self.request.by_cpu, &mut self.request.by_net].into_iter().zip(amounts)
        {
            ranking
                .iter_mut()
                .for_each(|ranking| keys.iter().for_each(|key| ranking.add(key, amount / keys.len() as u64)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_key_is_found_among_more_keys_than_counters() {
        let mut ranking = Ranking::default();
        for i in 0..20 * COUNTERS as u32 {
            ranking.add(&i.to_be_bytes(), 10);
            if i % 512 == 0 {
                ranking.add(b"hot", 10);
            }
        }
        assert_eq!(ranking.top(2).iter().map(|(_, sum)| *sum).collect::<Vec<_>>(), [800, 10]);
        assert_eq!(
            (ranking.top(1)[0].0, ranking.sums.len(), ranking.ascending.len()),
            (&b"hot"[..], COUNTERS, COUNTERS)
        );
    }
}
