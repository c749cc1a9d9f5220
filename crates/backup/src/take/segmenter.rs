//! Cuts the log that arrives into segments of whole entries. No I/O.

use std::ops::ControlFlow;
use std::time::Instant;

use anyhow::Result;
use tanist_replication::Timestamp;

use crate::archive::{Flush, Index, Trailer};
use crate::log::{Command, Kind, Renames, Scanner};
use crate::time::Second;

/// A segment ends after the entry with which it reaches this size, in bytes.
const MAX_SIZE: usize = 8 << 20;
/// Segments without writes get longer and longer, up to this many seconds.
pub(crate) const IDLE_SECONDS: i64 = 30;

/// How soon the next timestamp is needed in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Urgency {
    None,
    /// Another shard has writes, whose points need this one too.
    Usual,
    /// A snapshot waits for it.
    AtOnce,
}

/// A complete segment, which has no number yet.
pub(super) struct Cut<'a> {
    pub(super) trailer: &'a Trailer,
    pub(super) entries: &'a [u8],
    /// The timestamps that begin a second, each with its offset. The first one of a primary can be in the middle of a
    /// second, so one counts only after another one.
    pub(super) times: Vec<(u64, Timestamp)>,
}

/// What some bytes of the log contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fed {
    Nothing,
    Writes,
    /// The end of the timestamps. The timeline ends before it, because it would claim seconds whose data it cannot find.
    Untimed,
}

pub(super) struct Segmenter {
    scanner: Scanner,
    /// The bytes from the beginning of the open segment on.
    buffer: Vec<u8>,
    /// The length of the complete commands in them.
    parsed: usize,
    open: Open,
}

/// The segment that is being filled.
struct Open {
    /// It ends after the last whole entry.
    trailer: Trailer,
    times: Vec<(u64, Timestamp)>,
    has_writes: bool,
    /// The last second of the previous segment.
    since: Option<Second>,
    /// That of the last segment with writes, or else of the first one.
    active: Option<Second>,
    /// When the last timestamp has arrived.
    timed_at: Option<Instant>,
    /// The seconds after which a segment with writes ends.
    period: i64,
    /// What the incomplete entry will add to the index: its flushes, and the database that it selects.
    entry: (Vec<Flush>, Option<u32>),
}

impl Open {
    fn length(&self) -> usize {
        (self.trailer.end - self.trailer.start) as usize
    }

    fn index(&mut self) -> &mut Index {
        self.trailer.index_mut()
    }

    /// Adds a timestamp. Returns whether the segment ends with it.
    fn add_time(&mut self, offset: u64, time: Timestamp, (now, urgency): (Instant, Urgency)) -> bool {
        let waited = self.timed_at.replace(now).map_or(0, |at| (now - at).as_secs_f32().round() as i64);
        let (previous, second) = (self.trailer.second(), Second(time.second));
        self.trailer.timestamp = Some(time.to_string());
        if let Some(previous) = previous.filter(|previous| *previous != second) {
            self.index().clock.note(offset, previous, second, waited);
            self.times.push((offset, time));
        }
        let Some((since, active)) = self.since.zip(self.active) else { return true };
        // `--before FLUSHALL` must not find an earlier one instead.
        let start = self.trailer.start;
        let has_flush = self.index().flushes.last().is_some_and(|flush| flush.offset >= start);
        let length = match urgency {
            _ if has_flush => 0,
            Urgency::AtOnce => 0,
            Urgency::None if !self.has_writes => {
                (since.0.saturating_sub(active.0) + 1).min(IDLE_SECONDS).max(self.period)
            }
            Urgency::None | Urgency::Usual => self.period,
        };
        !(0..length).contains(&second.0.saturating_sub(since.0))
    }

    fn add_flush(&mut self, command: &Command<'_>) {
        let (offset, database) = (self.trailer.end, self.entry.1.or(self.index().database));
        let flush = |second| Flush { offset, second, database, command: command.shown() };
        self.entry.0.extend(self.trailer.second().map(flush));
    }

    fn end_entry(&mut self, end: u64) {
        if self.entry.1.is_some() || !self.entry.0.is_empty() {
            let ((flushes, database), index) = (std::mem::take(&mut self.entry), self.index());
            index.database = database.or(index.database);
            flushes.into_iter().for_each(|flush| index.note_flush(flush));
        }
        self.trailer.end = end;
    }

    /// Ends it, and returns its length. `bytes` begin with it.
    fn cut(&mut self, bytes: &[u8], emit: &mut impl FnMut(Cut<'_>) -> Result<()>) -> Result<usize> {
        let length = self.length();
        emit(Cut {
            trailer: &self.trailer,
            entries: &bytes[..length],
            times: std::mem::take(&mut self.times),
        })?;
        (self.trailer.start, self.since) = (self.trailer.end, self.trailer.second());
        self.active = self.active.filter(|_| !self.has_writes).or(self.since);
        self.has_writes = false;
        Ok(length)
    }
}

impl Segmenter {
    /// Begins with the segment that this trailer describes, which is still empty. One with writes ends after `period` seconds.
    pub(super) fn new(trailer: Trailer, period: i64) -> Segmenter {
        let (times, entry) = Default::default();
        let mut open = Open {
            since: None,
            active: None,
            timed_at: None,
            trailer,
            times,
            has_writes: false,
            period,
            entry,
        };
        Segmenter { scanner: Scanner::new(&open.index().renames), buffer: Vec::new(), parsed: 0, open }
    }

    /// Describes the log up to its last whole entry.
    pub(super) fn end(&self) -> &Trailer {
        &self.open.trailer
    }

    pub(super) fn set_replication_id(&mut self, id: String) {
        self.open.trailer.replication_id = id;
    }

    /// Records the settings of the primary before a connection. It has applied the entries of its predecessors with them.
    pub(super) fn add_settings(&mut self, databases: u32, renames: Renames) {
        let index = self.open.index();
        index.databases = index.databases.max(databases);
        index.renames.extend(renames);
        self.scanner = Scanner::new(&index.renames);
    }

    /// Adds bytes of the log that have arrived `now`, and passes on the segments that end in them.
    pub(super) fn feed(
        &mut self,
        bytes: &[u8],
        (now, urgency): (Instant, Urgency),
        mut emit: impl FnMut(Cut<'_>) -> Result<()>,
    ) -> Result<Fed> {
        self.buffer.extend_from_slice(bytes);
        let (mut at, Segmenter { scanner, buffer, open, .. }) = (self.parsed, &mut *self);
        let (rest, mut begin, mut has_writes) = (&buffer[at..], 0, false);
        let visit = |command: Command<'_>| {
            let offset = open.trailer.start + (at - begin) as u64;
            at += command.bytes.len();
            let mut is_due = false;
            if command.is_flush() {
                open.add_flush(&command);
            }
            match command.kind {
                Kind::Write => (open.has_writes, has_writes) = (true, true),
                Kind::Time(time) => is_due = open.add_time(offset, time, (now, urgency)),
                Kind::Select(database) => open.entry.1 = Some(database),
                Kind::Untimed if open.trailer.timestamp.is_some() => return Ok(ControlFlow::Break(())),
                Kind::Bracket | Kind::Untimed | Kind::Note => {}
            }
            if command.ends_entry {
                open.end_entry(offset + command.bytes.len() as u64);
                if is_due || open.length() >= MAX_SIZE {
                    begin += open.cut(&buffer[begin..], &mut emit)?;
                }
            }
            Ok(ControlFlow::Continue(()))
        };
        let result = scanner.scan(rest, visit);
        self.parsed = at - begin;
        self.buffer.drain(..begin);
        if begin > 0 {
            self.buffer.shrink_to(2 * MAX_SIZE);
        }
        Ok(match result? {
            ControlFlow::Break(()) => Fed::Untimed,
            ControlFlow::Continue(_) if has_writes => Fed::Writes,
            ControlFlow::Continue(_) => Fed::Nothing,
        })
    }

    /// Handles the end of a connection: passes on the whole entries, and drops the rest, which the next one sends again.
    pub(super) fn interrupt(&mut self, mut emit: impl FnMut(Cut<'_>) -> Result<()>) -> Result<()> {
        if self.open.length() > 0 {
            self.open.cut(&self.buffer, &mut emit)?;
        }
        (self.open.entry, self.buffer, self.parsed) = Default::default();
        self.scanner = Scanner::new(&self.open.index().renames);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::of_lines;

    #[test]
    fn timeline_ends_where_its_timestamps_were_interrupted() {
        let mut segmenter = Segmenter::new(Trailer::default(), 1);
        let mut feed = |lines: &[&str]| {
            segmenter.feed(&of_lines(lines), (Instant::now(), Urgency::None), |_| Ok(())).unwrap()
        };
        assert_eq!(feed(&["SET a 1", "PING TANIST-UNTIMED", "PING TANIST-TIME:1"]), Fed::Writes);
        assert_eq!(feed(&["SET a 2", "PING TANIST-UNTIMED", "PING TANIST-TIME:9"]), Fed::Untimed);
        assert_eq!(segmenter.end().second(), Some(Second(1)));
    }

    #[test]
    fn segments_last_for_the_period_and_grow_while_nothing_is_written() {
        let ends = |period, written: i64| {
            let (mut segmenter, mut ends) = (Segmenter::new(Trailer::default(), period), Vec::new());
            for second in 0..100 {
                let time = format!("PING TANIST-TIME:{second}");
                let lines = [&*time, if second < written { "SET a 1" } else { "PING" }];
                let emit = |cut: Cut<'_>| {
                    ends.extend(cut.trailer.second().map(|second| second.0));
                    Ok(())
                };
                segmenter.feed(&of_lines(&lines), (Instant::now(), Urgency::None), emit).unwrap();
            }
            ends
        };
        assert_eq!(ends(1, 2), [0, 1, 2, 3, 5, 9, 17, 33, 63, 93]);
        assert_eq!(ends(20, 50), [0, 20, 40, 60, 80]);
    }

    #[test]
    fn flush_ends_its_segment_early_and_a_pause_is_no_jump() {
        let (mut segmenter, start, mut ends) =
            (Segmenter::new(Trailer::default(), 600), Instant::now(), Vec::new());
        for (elapsed, second, line) in
            [(0, 0, "SET a 1"), (30, 30, "FLUSHALL"), (31, 31, "SET a 1"), (32, 62, "PING")]
        {
            let (lines, now) = (
                [&*format!("PING TANIST-TIME:{second}"), line].map(str::to_owned),
                start + std::time::Duration::from_secs(elapsed),
            );
            let emit = |cut: Cut<'_>| {
                ends.extend(cut.trailer.second());
                Ok(())
            };
            segmenter.feed(&of_lines(&[&lines[0], &lines[1]]), (now, Urgency::None), emit).unwrap();
        }
        let jumps = Vec::from_iter(segmenter.open.index().clock.jumps_after(0));
        assert_eq!((ends, jumps), (vec![Second(0), Second(31)], vec![[Second(31), Second(62)]]));
    }

    #[test]
    fn index_has_the_flushes_of_whole_entries_only() {
        let mut segmenter = Segmenter::new(Trailer::default(), 1);
        let (first, cut_off) =
            (["PING TANIST-TIME:7", "FLUSHDB", "SELECT 2"], ["MULTI", "FLUSHDB", "SELECT 3", "FLUSHDB"]);
        for lines in [&first[..], &cut_off, &[&cut_off[..], &["EXEC"]].concat()] {
            segmenter.feed(&of_lines(lines), (Instant::now(), Urgency::None), |_| Ok(())).unwrap();
            segmenter.interrupt(|_| Ok(())).unwrap();
        }
        let flushes = segmenter.end().index.iter().flat_map(|index| &index.flushes);
        let [one, other] = [&first[..1], &first].map(|lines| of_lines(lines).len() as u64);
        assert!(flushes.map(|flush| (flush.offset, flush.database)).eq([
            (one, None),
            (other, Some(2)),
            (other, Some(3))
        ]));
    }

    #[test]
    fn segments_end_after_a_second_with_writes_and_never_within_a_transaction() {
        let segments: [&[&str]; 4] = [
            &["PING TANIST-TIME:1"],
            &["PING TANIST-TIME:1", "PUBLISH c m", "PING TANIST-TIME:3"],
            &["PING TANIST-TIME:4", "SET a 1", "PING TANIST-TIME:14"],
            &["MULTI", "SET a 2", "EXEC"],
        ];
        let log = of_lines(&[&segments.concat()[..], &["MULTI", "SET a 3"]].concat());
        for size in 1..=log.len() {
            let mut segmenter = Segmenter::new(Trailer { start: 100, end: 100, ..Trailer::default() }, 1);
            let (mut found, mut seconds, mut end) = (Vec::new(), Vec::new(), 100);
            let mut emit = |cut: Cut<'_>| {
                assert_eq!(cut.trailer.start, end);
                for (offset, time) in &cut.times {
                    assert!(
                        log[*offset as usize - 100..]
                            .starts_with(&of_lines(&[&format!("PING TANIST-TIME:{time}")]))
                    );
                }
                seconds.extend(cut.times.iter().map(|(_, time)| time.second));
                end = cut.trailer.end;
                found.push(cut.entries.to_vec());
                Ok(())
            };
            log.chunks(size).for_each(|piece| {
                _ = segmenter.feed(piece, (Instant::now(), Urgency::None), &mut emit).unwrap()
            });
            segmenter.interrupt(&mut emit).unwrap();
            assert_eq!(found, segments.map(of_lines), "pieces of {size}");
            assert_eq!(seconds, [3, 4, 14]);
            assert_eq!(
                (segmenter.end().end, segmenter.end().second()),
                (100 + found.concat().len() as u64, Some(Second(14)))
            );
        }
    }
}
