//! Finds the objects that form a log, and reads them in order.
//!
//! A merge can replace segments at any time, and a listing during it can lack both forms. So a segment counts as missing only
//! after a second listing.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use anyhow::{Context, Result, anyhow, bail};
use bytes::Bytes;

use super::segment::PER_DIRECTORY;
use super::{Archive, LogStart, Segment};
use crate::store::Read;

/// Number of directories that a reader lists at a time.
const LISTED: u64 = 32;

/// A segment in a listing.
#[derive(Clone, Debug)]
pub(super) struct Stored {
    pub(super) name: String,
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) size: u64,
}

/// Returns the segments of a sorted listing that have each number from `next` on, with as few objects as possible.
pub(super) fn without_duplicates(all: &[Stored], mut next: u64) -> Vec<Stored> {
    let is_new = |one: &&Stored| {
        let is_new = one.last >= next;
        next = next.max(one.last + 1);
        is_new
    };
    all.iter().filter(is_new).cloned().collect()
}

type Reads<'a> = Box<dyn Iterator<Item = (Stored, Result<Option<Bytes>>)> + 'a>;

/// The log of a timeline. Each item is checked, and begins where the previous one has ended. It ends after an error.
pub(crate) struct Log<'a> {
    archive: &'a Archive,
    timeline: &'a str,
    /// Those that are still to be read.
    numbers: RangeInclusive<u64>,
    offset: u64,
    ahead: Reads<'a>,
}

impl Log<'_> {
    fn read(&mut self) -> Result<Vec<u8>> {
        let (Log { archive, timeline, offset, .. }, (next, last)) =
            (&*self, self.numbers.clone().into_inner());
        let (archive, timeline, offset) = (*archive, *timeline, *offset);
        let mut listings = 0;
        let (stored, object) = loop {
            match self.ahead.next().filter(|(stored, _)| stored.first <= next) {
                Some((_, Err(error))) => return Err(error),
                Some((stored, Ok(Some(object)))) => break (stored, object),
                _ if listings == 2 => {
                    bail!("{} is missing", archive.path(&Segment::name(timeline, next..=next)))
                }
                _ => listings += 1,
            }
            let listed = archive
                .stored(timeline, next..=last.min(next.saturating_add((LISTED - 1) * PER_DIRECTORY)))?;
            let chain = without_duplicates(&listed, next);
            let reads = Vec::from_iter(chain.iter().map(|one| Read::whole(&one.name, one.size)));
            self.ahead = Box::new(chain.into_iter().zip(archive.store.read_all(reads)));
        };
        let damaged = |why: anyhow::Error| anyhow!("{} is damaged: {why:#}", archive.path(&stored.name));
        let Segment { trailer, mut entries } = Segment::decode(&stored.name, &object).map_err(damaged)?;
        let skip = offset.checked_sub(trailer.start).filter(|_| offset <= trailer.end);
        let skip = skip
            .with_context(|| format!("it does not continue the log at offset {offset}"))
            .map_err(damaged)?;
        entries.drain(..skip as usize);
        (self.numbers, self.offset) = (stored.last + 1..=last, trailer.end);
        Ok(entries)
    }
}

impl Iterator for Log<'_> {
    type Item = Result<Vec<u8>>;

    fn next(&mut self) -> Option<Result<Vec<u8>>> {
        (!self.numbers.is_empty()).then(|| self.read().inspect_err(|_| _ = self.numbers.nth(usize::MAX)))
    }
}

impl Archive {
    /// Lists the segments that have any of these numbers. Of those with the same first number, the largest comes first.
    pub(super) fn stored(&self, timeline: &str, numbers: RangeInclusive<u64>) -> Result<Vec<Stored>> {
        let (from, to) = numbers.into_inner();
        let dirs =
            (from / PER_DIRECTORY..=to / PER_DIRECTORY).map(|index| Segment::directory(timeline, index));
        let stored = self.store.list_all(dirs)?.into_iter().filter_map(|object| {
            let (first, last) = Segment::numbers(&object.name)?.into_inner();
            (first <= to && from <= last).then_some(Stored {
                name: object.name,
                first,
                last,
                size: object.size,
            })
        });
        let mut all = Vec::from_iter(stored);
        all.sort_by_key(|one| (one.first, Reverse(one.last)));
        Ok(all)
    }

    /// Returns the log of a timeline from a snapshot on, up to the segment with the number `last`.
    pub(crate) fn log<'a>(&'a self, timeline: &'a str, from: LogStart, last: u64) -> Log<'a> {
        Log {
            archive: self,
            timeline,
            numbers: from.segment..=last,
            offset: from.offset,
            ahead: Box::new(std::iter::empty()),
        }
    }

    /// Returns the first number of each hole among these segments, with its path.
    pub(crate) fn holes(&self, timeline: &str, numbers: RangeInclusive<u64>) -> Result<Vec<(u64, String)>> {
        let among = |numbers: RangeInclusive<u64>| -> Result<Vec<u64>> {
            let (mut next, mut holes) = (*numbers.start(), Vec::new());
            for one in without_duplicates(&self.stored(timeline, numbers.clone())?, next) {
                holes.extend((one.first > next).then_some(next));
                next = one.last + 1;
            }
            holes.extend(numbers.contains(&next).then_some(next));
            Ok(holes)
        };
        let mut holes = Vec::new();
        for number in among(numbers)? {
            let path = |number| (number, self.path(&Segment::name(timeline, number..=number)));
            holes.extend(among(number..=number)?.into_iter().map(path));
        }
        Ok(holes)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::archive::{Trailer, temporary};
    use crate::log::of_lines;

    /// Returns the only entry of a segment. All have the same length.
    pub(in crate::archive) fn entry(number: u64) -> Vec<u8> {
        of_lines(&[&format!("SET a {number:05}")])
    }

    pub(in crate::archive) fn start(number: u64) -> LogStart {
        LogStart { offset: number * entry(0).len() as u64, segment: number, ..LogStart::default() }
    }

    /// Writes one segment of the timeline `t` with the entries of these numbers.
    pub(in crate::archive) fn write(archive: &Archive, first: u64, last: u64) {
        let (start, end, merged_to) =
            (start(first).offset, start(last + 1).offset, (last > first).then_some(last));
        let trailer =
            Trailer { timeline: "t".into(), number: first, merged_to, start, end, ..Trailer::default() };
        let object = trailer.encode(&Vec::from_iter((first..=last).flat_map(entry))).unwrap();
        assert!(archive.store.write_new(&trailer.name(), &object).unwrap());
    }

    #[test]
    fn log_is_read_once_from_the_snapshot_on_and_up_to_a_hole() {
        let (archive, _dir) = temporary();
        [(0, 2), (1, 1), (2, 2), (3, 3), (6, 7), (9, 9)]
            .iter()
            .for_each(|(first, last)| write(&archive, *first, *last));
        let log = Vec::from_iter(
            archive.log("t", start(1), 9).map(|entries| entries.map_err(|error| error.to_string())),
        );
        assert_eq!(log[..2], [Ok([entry(1), entry(2)].concat()), Ok(entry(3))]);
        assert!(log.len() == 3 && log[2].as_ref().unwrap_err().ends_with("0000000004.aof.zst is missing"));
        assert_eq!(Vec::from_iter(archive.holes("t", 1..=10).unwrap().iter().map(|hole| hole.0)), [4, 8, 10]);
        let shifted = LogStart { offset: 1, ..start(3) };
        assert!(
            archive
                .log("t", shifted, 3)
                .all(|item| item.is_err_and(|why| why.to_string().contains("does not continue")))
        );
    }

    #[test]
    fn bytes_that_are_missing_between_two_segments_are_damage() {
        let (archive, _dir) = temporary();
        write(&archive, 0, 0);
        let (start, end) = (start(2).offset, start(3).offset);
        let trailer = Trailer { timeline: "t".into(), number: 1, start, end, ..Trailer::default() };
        archive.store.write_new(&trailer.name(), &trailer.encode(&entry(2)).unwrap()).unwrap();
        let error = archive.log("t", LogStart::default(), 1).nth(1).unwrap().unwrap_err();
        assert!(error.to_string().contains("does not continue"));
    }

    #[test]
    fn reader_continues_through_a_merge() {
        let (archive, _dir) = temporary();
        (0..50).for_each(|number| write(&archive, number, number));
        let mut log = archive.log("t", start(0), 49).map(Result::unwrap);
        let first = log.next();
        write(&archive, 0, 48);
        archive.store.delete((0..49).map(|number| Segment::name("t", number..=number)).collect()).unwrap();
        assert!(first.into_iter().chain(log).flatten().eq((0..50).flat_map(entry)));
    }
}
