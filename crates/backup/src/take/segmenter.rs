//! Cuts the log that arrives into segments of whole entries. No I/O.

use std::ops::ControlFlow;

use anyhow::Result;
use tanist_replication::Timestamp;

use crate::archive::Trailer;
use crate::log::{Command, Kind, Scanner};
use crate::time::Second;

/// A segment ends after the entry with which it reaches this size, in bytes.
const MAX_SIZE: usize = 8 << 20;
/// Seconds after which a segment without writes ends.
const IDLE_SECONDS: i64 = 10;

/// A complete segment.
pub(super) struct Cut<'a> {
    pub(super) trailer: &'a Trailer,
    pub(super) entries: &'a [u8],
    /// The timestamps that begin a second, each with its offset. The first one of a primary can be in the middle of a
    /// second, so one counts only after an earlier one.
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
}

impl Open {
    fn length(&self) -> usize {
        (self.trailer.end - self.trailer.start) as usize
    }

    /// Ends it, and returns its length. `bytes` begin with it.
    fn cut(&mut self, bytes: &[u8], emit: &mut impl FnMut(Cut<'_>) -> Result<()>) -> Result<usize> {
        let length = self.length();
        emit(Cut {
            trailer: &self.trailer,
            entries: &bytes[..length],
            times: std::mem::take(&mut self.times),
        })?;
        (self.trailer.number, self.trailer.start) = (self.trailer.number + 1, self.trailer.end);
        (self.has_writes, self.since) = (false, self.trailer.second());
        Ok(length)
    }
}

impl Segmenter {
    /// Begins with the segment that this trailer describes, which is still empty.
    pub(super) fn new(trailer: Trailer) -> Segmenter {
        let open = Open { since: None, trailer, times: Vec::new(), has_writes: false };
        Segmenter { scanner: Scanner::default(), buffer: Vec::new(), parsed: 0, open }
    }

    /// Describes the log up to its last whole entry.
    pub(super) fn end(&self) -> &Trailer {
        &self.open.trailer
    }

    pub(super) fn set_replication_id(&mut self, id: String) {
        self.open.trailer.replication_id = id;
    }

    /// Adds bytes of the log, and passes on the segments that end in them. With `is_urgent`, each second ends one.
    pub(super) fn feed(
        &mut self,
        bytes: &[u8],
        is_urgent: bool,
        mut emit: impl FnMut(Cut<'_>) -> Result<()>,
    ) -> Result<Fed> {
        self.buffer.extend_from_slice(bytes);
        let (mut at, Segmenter { scanner, buffer, open, .. }) = (self.parsed, &mut *self);
        let (rest, mut begin, mut has_writes) = (&buffer[at..], 0, false);
        let visit = |command: Command<'_>| {
            let offset = open.trailer.start + (at - begin) as u64;
            at += command.bytes.len();
            let mut is_due = false;
            match command.kind {
                Kind::Write => (open.has_writes, has_writes) = (true, true),
                Kind::Time(time) => {
                    let is_old = open.since.is_none_or(|since| {
                        !(0..IDLE_SECONDS).contains(&time.second.saturating_sub(since.0))
                    });
                    is_due = open.has_writes || is_urgent || is_old;
                    let previous = open.trailer.second();
                    open.trailer.timestamp = Some(time.to_string());
                    open.times.extend(
                        previous.is_some_and(|previous| previous.0 < time.second).then_some((offset, time)),
                    );
                }
                Kind::Untimed if open.trailer.timestamp.is_some() => return Ok(ControlFlow::Break(())),
                Kind::Select(_) | Kind::Bracket | Kind::Untimed | Kind::Note => {}
            }
            if command.ends_entry {
                open.trailer.end = offset + command.bytes.len() as u64;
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
        (self.scanner, self.buffer, self.parsed) = Default::default();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::of_lines;

    #[test]
    fn timeline_ends_where_its_timestamps_were_interrupted() {
        let mut segmenter = Segmenter::new(Trailer::default());
        let mut feed = |lines: &[&str]| segmenter.feed(&of_lines(lines), false, |_| Ok(())).unwrap();
        assert_eq!(feed(&["SET a 1", "PING TANIST-UNTIMED", "PING TANIST-TIME:1"]), Fed::Writes);
        assert_eq!(feed(&["SET a 2", "PING TANIST-UNTIMED", "PING TANIST-TIME:9"]), Fed::Untimed);
        assert_eq!(segmenter.end().second(), Some(Second(1)));
    }

    #[test]
    fn segments_end_after_a_second_with_writes_and_never_within_a_transaction() {
        let segments: [&[&str]; 4] = [
            &["PING TANIST-TIME:1"],
            &["PING TANIST-TIME:2", "PUBLISH c m", "PING TANIST-TIME:3", "SET a 1", "PING TANIST-TIME:4"],
            &["PING TANIST-TIME:4", "PING TANIST-TIME:13", "PING TANIST-TIME:14"],
            &["MULTI", "SET a 2", "EXEC"],
        ];
        let log = of_lines(&[&segments.concat()[..], &["MULTI", "SET a 3"]].concat());
        for size in 1..=log.len() {
            let mut segmenter = Segmenter::new(Trailer { start: 100, end: 100, ..Trailer::default() });
            let (mut found, mut seconds, mut end) = (Vec::new(), Vec::new(), 100);
            let mut emit = |cut: Cut<'_>| {
                assert_eq!((cut.trailer.number, cut.trailer.start), (found.len() as u64, end));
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
            log.chunks(size).for_each(|piece| _ = segmenter.feed(piece, false, &mut emit).unwrap());
            segmenter.interrupt(&mut emit).unwrap();
            assert_eq!(found, segments.map(of_lines), "pieces of {size}");
            assert_eq!(seconds, [2, 3, 4, 13, 14]);
            assert_eq!(
                (segmenter.end().end, segmenter.end().second()),
                (100 + found.concat().len() as u64, Some(Second(14)))
            );
        }
    }
}
