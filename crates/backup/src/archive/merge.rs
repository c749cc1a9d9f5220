//! Replaces the small segments of a timeline by large ones: each hundred by one, and later each directory.
//!
//! - A merged segment is written before its parts are deleted, and readers prefer it, so an interruption loses nothing.
//! - The newest segments stay. A process that has been replaced still meets a number that exists, and stops.
//! - The log of each snapshot begins with a segment of its own, so that a script can choose segments by their names.

use std::collections::BTreeSet;

use anyhow::{Context, Result};

use super::chain::{Stored, without_duplicates};
use super::segment::PER_DIRECTORY;
use super::{Archive, Segment, Trailer};
use crate::store::Read;

/// Number of segments that are merged while their directory is being filled.
const BLOCK: u64 = 100;
/// Number of the newest segments that stay. The next snapshot can begin in them.
const KEPT: u64 = 10;
/// An object of this size is not read again for a merge.
const LARGE: u64 = 4 << 20;
/// A merged segment ends when its entries have this many bytes.
const MAX_ENTRIES: usize = 32 << 20;

/// The progress of the merges in one timeline.
pub(crate) struct Merger<'a> {
    archive: &'a Archive,
    timeline: &'a str,
    /// The segments before this number may be merged.
    limit: u64,
    /// The indexes of the directories that may have something to merge.
    pending: BTreeSet<u64>,
}

impl<'a> Merger<'a> {
    /// `first` is the first segment that the timeline needs.
    pub(crate) fn new(archive: &'a Archive, timeline: &'a str, first: u64) -> Merger<'a> {
        Merger { archive, timeline, limit: first / BLOCK * BLOCK, pending: BTreeSet::new() }
    }

    /// Returns whether there is something to merge, now that the segments before `next` are stored.
    pub(crate) fn has_work(&mut self, next: u64) -> bool {
        let limit = next.saturating_sub(KEPT) / BLOCK * BLOCK;
        if limit > self.limit {
            self.pending.extend(self.limit / PER_DIRECTORY..=(limit - 1) / PER_DIRECTORY);
            self.limit = limit;
        }
        !self.pending.is_empty()
    }

    /// Merges one directory, the newest first. It can be repeated after a failure.
    pub(crate) fn step(&mut self) -> Result<()> {
        let Some(dir) = self.pending.last().copied() else { return Ok(()) };
        self.merge_directory(dir).context("cannot merge the segments of the log")?;
        self.pending.remove(&dir);
        Ok(())
    }

    /// Fails if the store refuses to delete. The log would then be stored twice.
    pub(crate) fn require_deletions(&self) -> Result<()> {
        self.archive.store.delete(vec![format!("{}/absent", Segment::directory(self.timeline, 0))])
    }

    fn merge_directory(&self, dir: u64) -> Result<()> {
        let (from, end) = (dir * PER_DIRECTORY, (dir + 1) * PER_DIRECTORY);
        let block = if end <= self.limit { PER_DIRECTORY } else { BLOCK };
        let all = self.archive.stored(self.timeline, from..=end.min(self.limit) - 1)?;
        let chain = without_duplicates(&all, from);
        let starts = self.archive.snapshot_starts(self.timeline)?;
        let belong_together = |a: &Stored, b: &Stored| {
            a.last + 1 == b.first
                && a.first / block == b.first / block
                && a.size.max(b.size) < LARGE
                && !starts.contains(&b.first)
        };
        for group in chain.chunk_by(belong_together) {
            let numbers = group[0].first..=group[group.len() - 1].last;
            let parts = Vec::from_iter(
                all.iter().filter(|one| numbers.contains(&one.first) && numbers.contains(&one.last)),
            );
            // A single object with others inside is the result of an interrupted merge.
            if parts.len() > 1 {
                self.merge(group, &parts)?;
            }
        }
        Ok(())
    }

    /// Merges consecutive segments, and deletes those of `parts` that the results replace. It passes over what it cannot read.
    fn merge(&self, group: &[Stored], parts: &[&Stored]) -> Result<()> {
        let store = &self.archive.store;
        let replace = |merged: Option<Segment>| -> Result<()> {
            let Some(Segment { trailer, entries }) = merged else { return Ok(()) };
            let (name, numbers) = (trailer.name(), trailer.number..=trailer.last_number());
            if group.iter().any(|one| one.name == name)
                || store.write_new(&name, &trailer.encode(&entries)?)?
            {
                let inside =
                    parts.iter().filter(|one| numbers.contains(&one.first) && numbers.contains(&one.last));
                store.delete(inside.map(|one| one.name.clone()).filter(|other| *other != name).collect())?;
            }
            Ok(())
        };
        let mut merged: Option<Segment> = None;
        for (stored, object) in
            group.iter().zip(store.read_all(group.iter().map(|one| Read::whole(&one.name, one.size))))
        {
            let next = object.ok().flatten().and_then(|object| Segment::decode(&stored.name, &object).ok());
            match (&mut merged, next) {
                (Some(Segment { trailer, entries }), Some(next))
                    if trailer.end == next.trailer.start && entries.len() < MAX_ENTRIES =>
                {
                    entries.extend(next.entries);
                    *trailer = Trailer {
                        number: trailer.number,
                        merged_to: Some(stored.last),
                        start: trailer.start,
                        ..next.trailer
                    };
                }
                (_, next) => replace(std::mem::replace(&mut merged, next))?,
            }
        }
        replace(merged)
    }
}

#[cfg(test)]
mod tests {
    use super::super::catalog::tests::timeline;
    use super::super::chain::tests::{entry, start, write};
    use super::*;
    use crate::archive::temporary;

    #[test]
    fn blocks_and_directories_are_merged_around_snapshots_holes_and_damage() {
        let (archive, _dir) = temporary();
        let snapshots = timeline("t", None, &[250], Some(0)).snapshots;
        archive.store.write_new(&snapshots[0].file.name, &"".into()).unwrap();
        archive.add(&snapshots).unwrap();
        // The first is the result of an interrupted merge.
        let merged = [(0, 9), (10, 199), (300, 989), (1020, 1089), (1110, 1199)];
        let single =
            [0..10, 200..220, 221..300, 990..1005, 1006..1020, 1090..1110, 1200..1209].into_iter().flatten();
        merged
            .into_iter()
            .chain(single.map(|number| (number, number)))
            .for_each(|(first, last)| write(&archive, first, last));
        archive.store.write_new(&Segment::name("t", 1005..=1005), &"damaged".into()).unwrap();
        let mut merger = Merger::new(&archive, "t", 0);
        while merger.has_work(1209) {
            merger.step().unwrap();
        }
        let ranges =
            Vec::from_iter(archive.stored("t", 0..=1100).unwrap().iter().map(|one| (one.first, one.last)));
        assert_eq!(
            ranges,
            [(0, 219), (221, 249), (250, 999), (1000, 1004), (1005, 1005), (1006, 1099), (1100, 1100)]
        );
        assert!(archive.log("t", start(230), 1004).flat_map(Result::unwrap).eq((230..=1004).flat_map(entry)));
    }
}
