//! Uploads the segments of one timeline in order, and finds the place of a snapshot in them.
//!
//! Only one request runs at a time, so that the log never has a hole. All that has arrived during a request becomes one segment,
//! so a slow store gets fewer and larger ones.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, bail};
use tanist_observation::Position;
use tanist_replication::Timestamp;

use super::health::Health;
use super::segmenter::Cut;
use crate::archive::{Archive, LogStart, Trailer, compress};

/// Number of stored segments among which a snapshot can be placed. Under load, that is several hours.
const MAX_REMEMBERED: usize = 20_000;
/// Waiting segments are joined until their entries have this many bytes.
const MAX_JOINED: u64 = 32 << 20;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

struct Described {
    trailer: Trailer,
    times: Vec<(u64, Timestamp)>,
}

/// A segment without a number, and its compressed entries.
type Waiting = (Described, Vec<u8>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Open,
    /// No further segment follows.
    Closing,
    Ended,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Waiting>,
    /// The number of the next segment, and the offset at which it begins.
    next: (u64, u64),
    stored: VecDeque<Described>,
    stage: Stage,
    /// Whether a snapshot waits for the next timestamp.
    is_awaited: bool,
}

pub(super) struct Writer {
    state: Mutex<State>,
    changed: Condvar,
}

impl Writer {
    pub(super) fn new(next: &Trailer) -> Writer {
        Writer {
            state: Mutex::new(State { next: (next.number, next.start), ..State::default() }),
            changed: Condvar::new(),
        }
    }

    /// Returns the number of the first segment that is not stored, and the offset at which it begins.
    pub(super) fn next(&self) -> (u64, u64) {
        self.state().next
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change<R>(&self, change: impl FnOnce(&mut State) -> R) -> R {
        let result = change(&mut self.state());
        self.changed.notify_all();
        result
    }

    pub(super) fn push(&self, cut: Cut<'_>, health: &Health) -> Result<()> {
        let bytes = compress(cut.entries)?;
        self.change(|state| {
            if state.stage != Stage::Ended {
                health.add_waiting(bytes.len() as i64);
                state
                    .waiting
                    .push_back((Described { trailer: cut.trailer.clone(), times: cut.times }, bytes));
            }
        });
        Ok(())
    }

    /// Lets [`Writer::run`] return when all is stored.
    pub(super) fn close(&self) {
        self.change(|state| {
            state.stage = if state.stage == Stage::Open { Stage::Closing } else { state.stage }
        });
    }

    pub(super) fn is_open(&self) -> bool {
        self.state().stage == Stage::Open
    }

    pub(super) fn is_awaited(&self) -> bool {
        self.state().is_awaited
    }

    /// Stores the segments, and tries each until it succeeds. Also returns when another process has continued the timeline.
    pub(super) fn run(&self, archive: &Archive, health: &Health, stored: impl Fn(&Trailer)) {
        let is_idle = |state: &mut State| state.waiting.is_empty() && state.stage == Stage::Open;
        let next = || {
            let mut state =
                self.changed.wait_while(self.state(), is_idle).unwrap_or_else(PoisonError::into_inner);
            let (mut segment, frames) = joined(&mut state.waiting)?;
            segment.trailer.number = state.next.0;
            Some((segment, frames))
        };
        while let Some((mut segment, frames)) = next() {
            let (size, object) = (frames.len() as i64, segment.trailer.finish(frames));
            // A failed request may have been carried out, so each attempt has the same bytes.
            let is_stored = object.inspect_err(|error| health.fail(error)).is_ok_and(|object| {
                loop {
                    match archive.store.write_new(&segment.trailer.name(), &object) {
                        Ok(is_stored) => break is_stored,
                        Err(error) => health.fail(&error),
                    }
                    sleep(RETRY_PAUSE);
                }
            });
            health.add_waiting(-size);
            if !is_stored {
                break;
            }
            stored(&segment.trailer);
            segment.trailer.index = None;
            self.change(|state| {
                state.next = (segment.trailer.number + 1, segment.trailer.end);
                state.stored.push_back(segment);
                state.stored.drain(..state.stored.len().saturating_sub(MAX_REMEMBERED));
            });
        }
        self.change(|state| {
            state.stage = Stage::Ended;
            state.waiting.drain(..).for_each(|(_, bytes)| health.add_waiting(-(bytes.len() as i64)));
        });
    }

    /// Waits until the log is stored up to the first timestamp after a snapshot, and returns both. Since an observer gets
    /// only committed entries, those in the snapshot are committed then. Fails if the snapshot is not of this log.
    pub(super) fn place(&self, snapshot: &Position) -> Result<(LogStart, Timestamp)> {
        let mut state = self.state();
        state.is_awaited = true;
        let result = loop {
            match place(&state.stored, snapshot).transpose() {
                Some(result) => break result,
                None if state.stage == Stage::Ended => break Err(anyhow::anyhow!("its timeline has ended")),
                None => state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner),
            }
        };
        state.is_awaited = false;
        result
    }
}

/// Takes the first waiting segments as one. A snapshot is placed by its replication id, so all have the same.
fn joined(waiting: &mut VecDeque<Waiting>) -> Option<Waiting> {
    let (mut all, mut frames) = waiting.pop_front()?;
    while let Some((Described { trailer, .. }, _)) = waiting.front()
        && trailer.replication_id == all.trailer.replication_id
        && trailer.end - all.trailer.start <= MAX_JOINED
        && let Some((next, more)) = waiting.pop_front()
    {
        all.trailer = Trailer { start: all.trailer.start, ..next.trailer };
        all.times.extend(next.times);
        frames.extend(more);
    }
    Some((all, frames))
}

/// Returns `None` until the segments reach far enough.
fn place(stored: &VecDeque<Described>, snapshot: &Position) -> Result<Option<(LogStart, Timestamp)>> {
    let offset = snapshot.offset;
    let mut later = stored.iter().skip_while(|segment| segment.trailer.end <= offset).peekable();
    let Some(Described { trailer, .. }) = later.peek() else { return Ok(None) };
    // One replication id has one history, so a segment that was received under it proves all earlier bytes.
    let proves =
        |segment: &Described| segment.trailer.end >= offset && segment.trailer.replication_id == snapshot.id;
    if trailer.start > offset || !stored.iter().any(proves) {
        bail!("it does not fit the archived log, as after a failover");
    }
    let start =
        LogStart { offset, segment: trailer.number, skip: offset - trailer.start, ..LogStart::default() };
    Ok(later
        .flat_map(|segment| &segment.times)
        .find(|(at, _)| *at >= offset)
        .map(|(timed, time)| (LogStart { timed: *timed, ..start }, time.clone())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_that_wait_together_are_stored_as_one_for_each_primary() {
        let ((archive, _dir), health) = (crate::archive::temporary(), Health::new());
        let entries = crate::log::of_lines(&["SET a 1"]);
        let at = |index: u64, id: &str| {
            let [start, end] = [index, index + 1].map(|index| index * entries.len() as u64);
            Trailer {
                timeline: "t".into(),
                number: 5,
                start,
                end,
                replication_id: id.into(),
                ..Trailer::default()
            }
        };
        let writer = Writer::new(&at(0, "a"));
        for trailer in [at(0, "a"), at(1, "a"), at(2, "a"), at(3, "b")] {
            writer.push(Cut { trailer: &trailer, entries: &entries, times: Vec::new() }, &health).unwrap();
        }
        writer.close();
        writer.run(&archive, &health, |_| {});
        let log = archive.log("t", LogStart { segment: 5, ..LogStart::default() }, 6).map(Result::unwrap);
        assert!(log.eq([entries.repeat(3), entries.clone()]));
        assert_eq!((writer.next(), health.counts().waiting_bytes), ((7, at(3, "b").end), 0));
    }

    #[test]
    fn snapshot_is_placed_only_in_the_log_of_its_replication_id() {
        let segment = |number: u64, id: &str, time: Option<u64>| Described {
            trailer: Trailer {
                number,
                start: number * 100,
                end: number * 100 + 100,
                replication_id: id.into(),
                ..Trailer::default()
            },
            times: time.map(|at| (at, Timestamp { second: at as i64, slots: None })).into_iter().collect(),
        };
        let stored =
            VecDeque::from([segment(1, "a", Some(150)), segment(2, "b", Some(290)), segment(3, "b", None)]);
        let placed = |id: &str, offset| match place(&stored, &Position { id: id.into(), offset }) {
            Ok(Some((start, time))) => format!("{}+{} at {time}", start.segment, start.skip),
            Ok(None) => "later".to_owned(),
            Err(_) => "never".to_owned(),
        };
        assert_eq!(
            [placed("a", 150), placed("a", 160), placed("a", 200)],
            ["1+50 at 150", "1+60 at 290", "2+0 at 290"]
        );
        assert_eq!([placed("b", 310), placed("b", 400), placed("b", 500)], ["later"; 3]);
        assert_eq!([placed("a", 210), placed("c", 150), placed("a", 99)], ["never"; 3]);
    }
}
