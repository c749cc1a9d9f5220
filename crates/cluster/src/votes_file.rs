//! The file in which the sentinels of a node store their promises: the id of the node, and a line for each shard.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use tanist_sentinel_core::{PersistId, Promises};
use tanist_types::{NodeId, ShardId};

type Lines = BTreeMap<ShardId, Promises>;
/// A sentinel, and the version of its promises that it waits for.
pub(crate) type Waiter = (ShardId, PersistId);

/// The content of the file, and its writes. One runs at a time.
#[derive(Debug, Default)]
pub(crate) struct VotesFile {
    latest: Lines,
    /// What this process has written. What it has only read may not be synced.
    durable: Lines,
    waiting: Vec<Waiter>,
    writing: Option<(Lines, Vec<Waiter>)>,
}

impl VotesFile {
    /// Reads the file of the node `own`. Returns `None` if it is damaged. The file of another node counts as empty.
    pub(crate) fn parse(file: &[u8], own: NodeId) -> Option<VotesFile> {
        let mut lines = std::str::from_utf8(file).ok()?.lines().filter(|line| !line.trim().is_empty());
        let Some(first) = lines.next() else { return Some(VotesFile::default()) };
        let is_own = first.trim().strip_prefix("node ")?.parse::<NodeId>().ok()? == own;
        let line = |line: &str| {
            let (shard, promises) = line.split_once(' ')?;
            Some((shard.parse().ok()?, Promises::parse(promises)?))
        };
        let latest = lines.filter(|_| is_own).map(line).collect::<Option<_>>()?;
        Some(VotesFile { latest, ..VotesFile::default() })
    }

    pub(crate) fn promises(&self, shard: ShardId) -> Promises {
        self.latest.get(&shard).copied().unwrap_or_default()
    }

    /// Records new promises. Returns whether the file has them already; otherwise the sentinel waits for a write.
    pub(crate) fn store(&mut self, waiter: Waiter, promises: Promises) -> bool {
        let is_unchanged = self.latest.insert(waiter.0, promises) == Some(promises);
        let is_durable =
            is_unchanged && self.writing.is_none() && self.durable.get(&waiter.0) == Some(&promises);
        if !is_durable {
            self.waiting.push(waiter);
        }
        is_durable
    }

    /// Drops all that belongs to sentinels which do not run.
    pub(crate) fn retain(&mut self, runs: impl Fn(ShardId) -> bool) {
        self.latest.retain(|shard, _| runs(*shard));
        let waiters = self.writing.iter_mut().map(|(_, waiters)| waiters).chain([&mut self.waiting]);
        waiters.for_each(|waiters| waiters.retain(|(shard, _)| runs(*shard)));
    }

    /// Has the file written again, because its path has changed.
    pub(crate) fn rewrite(&mut self) {
        self.waiting.extend(self.latest.keys().map(|shard| (*shard, PersistId::default())));
    }

    /// Returns the text to write, if a write is due.
    pub(crate) fn begin_write(&mut self, own: NodeId) -> Option<String> {
        if self.waiting.is_empty() || self.writing.is_some() {
            return None;
        }
        self.writing = Some((self.latest.clone(), std::mem::take(&mut self.waiting)));
        let mut text = format!("node {own}\n");
        self.latest.iter().for_each(|(shard, promises)| _ = writeln!(text, "{shard} {promises}"));
        Some(text)
    }

    /// Records the end of the write. Returns who has waited for it.
    pub(crate) fn end_write(&mut self, has_succeeded: bool) -> Vec<Waiter> {
        let (lines, waiters) = self.writing.take().unwrap_or_default();
        self.durable = if has_succeeded { lines } else { Lines::new() };
        waiters.into_iter().filter(|(_, version)| *version != PersistId::default()).collect()
    }
}
