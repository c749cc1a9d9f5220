//! With `appendfsync everysec` or `no`, replies wait until their entries are written to the append-only file, though not
//! until they are synced. So the end of the process loses no acknowledged write, only a failure of the host does.
//!
//! They do not wait for a disk that is busy or has failed: the entries are then in this process only, for a while.
//!
//! Invariant (`docs/internals/invariants.md`): A9.

use crate::output::Appender;
use std::ops::Range;
use std::time::Duration;
use tanist_types::{LogPos, Mono};

/// A write that takes this long shows that the disk is busy.
pub const SLOW_WRITE: Duration = Duration::from_millis(5);
/// Replies then do not wait for this many times its duration, up to a maximum.
const BUSY_FACTOR: u32 = 10;
const MAX_BUSY: Duration = Duration::from_secs(2);
/// Without a write for this long, the disk may hang, and replies leave.
const MAX_WAIT: Duration = Duration::from_secs(2);
/// At most this much of the time between two ticks counts for that. A long command delays the write and its report too.
const MAX_TICK: Duration = Duration::from_millis(200);

/// Whether replies wait for writes, and for which.
#[derive(Clone, Debug, Default)]
pub(super) enum Writes {
    /// All entries are written that were passed to the shell for replies.
    #[default]
    Done,
    /// Replies wait for these entries. Until the time `at`, none was written for the time `waited`.
    Awaited { entries: Range<LogPos>, waited: Duration, at: Mono },
    /// The disk is busy until then.
    Busy(Mono),
}

impl Writes {
    /// Records that entries are passed to the shell. Returns who is to write them.
    pub(super) fn begin(&mut self, entries: Range<LogPos>, now: Mono) -> Appender {
        match self {
            Writes::Busy(until) if now < *until => return Appender::Background,
            Writes::Awaited { entries: earlier, .. } => earlier.end = entries.end,
            Writes::Done | Writes::Busy(_) => {
                *self = Writes::Awaited { entries, waited: Duration::ZERO, at: now }
            }
        }
        Appender::Caller
    }

    /// Handles [`crate::Input::FileWritten`].
    pub(super) fn end(&mut self, end: Option<LogPos>, took: Duration, now: Mono) {
        if took >= SLOW_WRITE {
            *self = Writes::Busy(now + (took * BUSY_FACTOR).min(MAX_BUSY));
        } else if let (Writes::Awaited { entries, waited, at }, Some(end)) = (&mut *self, end) {
            (*waited, *at) = (Duration::ZERO, now);
            entries.start = entries.start.max(end);
            if entries.is_empty() {
                *self = Writes::Done;
            }
        }
    }

    /// Lets replies wait again when the disk is no longer busy, and ends a wait that has lasted too long.
    pub(super) fn tick(&mut self, now: Mono) {
        match self {
            Writes::Busy(until) if *until <= now => *self = Writes::Done,
            Writes::Awaited { waited, at, .. } => {
                *waited += now.since(std::mem::replace(at, now)).min(MAX_TICK);
                if *waited >= MAX_WAIT {
                    *self = Writes::Busy(now);
                }
            }
            Writes::Done | Writes::Busy(_) => {}
        }
    }

    /// The end of the log that replies may reveal, if they wait. The shell has got the entries up to `sent`.
    pub(super) fn limit(&self, sent: LogPos) -> Option<LogPos> {
        match self {
            Writes::Done => Some(sent),
            Writes::Awaited { entries, .. } => Some(entries.start),
            Writes::Busy(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAST: Duration = Duration::from_micros(20);

    #[test]
    fn replies_reveal_only_written_entries() {
        let (mut writes, now) = (Writes::default(), Mono::ZERO);
        assert_eq!(writes.begin(LogPos(10)..LogPos(20), now), Appender::Caller);
        writes.begin(LogPos(20)..LogPos(30), now);
        assert_eq!(writes.limit(LogPos(30)), Some(LogPos(10)));
        writes.end(Some(LogPos(20)), FAST, now);
        assert_eq!(writes.limit(LogPos(30)), Some(LogPos(20)));
        writes.end(Some(LogPos(30)), FAST, now);
        assert_eq!(writes.limit(LogPos(30)), Some(LogPos(30)));
    }

    #[test]
    fn long_command_is_no_busy_disk() {
        let (mut writes, at) = (Writes::default(), Mono::from_millis);
        writes.begin(LogPos(0)..LogPos(10), at(0));
        writes.tick(at(60_000));
        assert_eq!(writes.limit(LogPos(10)), Some(LogPos(0)));
    }

    #[test]
    fn replies_do_not_wait_while_the_disk_is_busy() {
        let (mut writes, at) = (Writes::default(), Mono::from_millis);
        writes.begin(LogPos(0)..LogPos(10), at(0));
        writes.end(None, SLOW_WRITE, at(5));
        assert_eq!(writes.begin(LogPos(10)..LogPos(20), at(54)), Appender::Background);
        writes.tick(at(54));
        assert_eq!(writes.limit(LogPos(20)), None);
        writes.tick(at(55));
        assert_eq!(writes.limit(LogPos(20)), Some(LogPos(20)));
    }
}
