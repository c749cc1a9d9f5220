//! Tells a waiting process how far the active one has stored the logs, from what that one acknowledges to the primaries. No I/O.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use crate::source::Shard;
use crate::time::Second;

/// Number of positions that are remembered of a log that is not stored. Later ones are left out.
const MAX_SAMPLES: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    /// No primary has listed the active process for this time.
    Absent(Duration),
    /// It has stored nothing more of one of the logs for this time.
    Connected { unchanged: Duration },
}

/// The log of one primary.
struct Progress {
    /// Its replication id.
    id: String,
    /// The end of the part that is stored, and when that has last moved or lacked nothing.
    stored: (u64, Instant),
    /// Later ends of the log, each with the second in which it was seen.
    samples: VecDeque<(u64, Second)>,
    /// That of the last sample that is stored.
    newest: Option<Second>,
}

#[derive(Default)]
pub(super) struct Watch {
    shards: BTreeMap<String, Progress>,
    absent_since: Option<Instant>,
    has_started: bool,
}

impl Watch {
    /// Records a lookup of the shards. `name` is that of the active process.
    pub(super) fn observe(&mut self, shards: &[Shard], name: Option<u32>, now: Instant) -> Activity {
        self.shards
            .retain(|id, log| shards.iter().any(|shard| shard.id == *id && shard.info.log.end.id == log.id));
        let mut is_connected = false;
        for Shard { id, info, .. } in shards {
            let own = info.backups.iter().filter(|backup| Some(backup.name) == name);
            let (stored, end) = (own.map(|backup| backup.offset).max(), &info.log.end);
            is_connected |= stored.is_some();
            let new =
                || Progress { id: end.id.clone(), stored: (0, now), samples: VecDeque::new(), newest: None };
            let log = self.shards.entry(id.clone()).or_insert_with(new);
            self.has_started |= log.stored.0 > 0 && stored > Some(log.stored.0);
            log.advance(end.offset, stored.unwrap_or(0), now);
        }
        self.absent_since = self.absent_since.or(Some(now)).filter(|_| !is_connected);
        let oldest = self.shards.values().map(|log| log.stored.1).min().unwrap_or(now);
        self.absent_since
            .map_or(Activity::Connected { unchanged: now - oldest }, |since| Activity::Absent(now - since))
    }

    /// Returns whether the active process was seen to store a segment. Until then, it may still be reading the archive.
    pub(super) fn has_started(&self) -> bool {
        self.has_started
    }

    /// Returns the second up to which all logs are stored, once that is known.
    pub(super) fn newest(&self) -> Option<Second> {
        self.shards.values().map(|log| log.newest).min()?
    }
}

impl Progress {
    fn advance(&mut self, end: u64, stored: u64, now: Instant) {
        if self.samples.len() < MAX_SAMPLES {
            self.samples.push_back((end, Second::now()));
        }
        if stored > self.stored.0 || stored >= end {
            self.stored = (stored, now);
        }
        let count = self.samples.partition_point(|(end, _)| *end <= stored);
        self.newest = self.samples.drain(..count).next_back().map(|(_, second)| second).or(self.newest);
    }
}

#[cfg(test)]
mod tests {
    use tanist_observation::{Backup, Info};

    use super::*;

    #[test]
    fn only_the_named_process_counts_and_a_log_that_stands_still_is_no_stall() {
        let (mut watch, start) = (Watch::default(), Instant::now());
        let mut observe = |second, end, backups: &[(u32, u64)]| {
            let mut info = Info::default();
            info.log.end.offset = end;
            info.backups = backups.iter().map(|&(name, offset)| Backup { name, offset }).collect();
            let shard =
                Shard { id: String::new(), primary: String::new(), info, replicas: Vec::new(), slots: None };
            (watch.observe(&[shard], Some(1), start + Duration::from_secs(second)), watch.newest().is_some())
        };
        let unchanged = |seconds| Activity::Connected { unchanged: Duration::from_secs(seconds) };
        assert_eq!(observe(0, 20, &[(1, 10)]), (unchanged(0), false));
        assert_eq!(observe(9, 30, &[(1, 10), (2, 30)]), (unchanged(9), false));
        assert_eq!([10, 50].map(|second| observe(second, 30, &[(1, 30)])), [(unchanged(0), true); 2]);
        assert_eq!(
            [51, 54].map(|second| observe(second, 40, &[(2, 40)]).0),
            [0, 3].map(Duration::from_secs).map(Activity::Absent)
        );
    }
}
