//! Writers that wait for a lagging replica (`repl-throttling-enabled`). They take turns in the order of their arrival, and
//! a turn is one batch of commands.

use crate::clients::session::{Session, SessionId, Sessions, Waiting};
use crate::output::{LogLevel, Output, Outputs};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::time::Duration;
use tanist_types::Mono;

/// Minimum time between two log messages.
const WARNING_PERIOD: Duration = Duration::from_secs(60);

/// The reason why writers are slowed down.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Cause {
    /// A replica that lags.
    Replica,
    /// A full resync that is short of memory.
    Resync,
}

impl Cause {
    /// Returns its name in `tanist_writes_wait_for`.
    pub(super) fn word(self) -> &'static str {
        match self {
            Cause::Replica => "replica",
            Cause::Resync => "resync",
        }
    }
}

/// The writers that are slowed down.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// Since when a replica limits the log, if one does, and the present cause.
    since: Option<(Mono, Cause)>,
    /// Writes must wait for a turn.
    is_closed: bool,
    /// The sessions that wait, with the sizes of their batches in bytes.
    queue: VecDeque<(SessionId, u64)>,
    /// The same sessions.
    queued: BTreeSet<SessionId>,
    /// The sessions that have a turn and have not used it yet, with the sizes of their batches.
    turns: BTreeMap<SessionId, u64>,
    /// Bytes that a turn is expected to add to the log at least. A short `EXEC` or `EVAL` can add many.
    recent_size: u64,
    /// Number of times that a batch had to wait.
    delays: u64,
    /// Total length of the earlier periods with a limit.
    earlier: Duration,
    last_warning: Option<Mono>,
}

impl Throttle {
    /// Whether a replica limits the log.
    #[inline]
    pub(crate) fn is_active(&self) -> bool {
        self.since.is_some()
    }

    /// Returns why writers are slowed down, if they are.
    pub(super) fn cause(&self) -> Option<Cause> {
        self.since.map(|(_, cause)| cause)
    }

    /// Whether writes must wait for a turn.
    #[inline]
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Queues a session that is about to write, unless it has a turn. Returns whether it must wait.
    pub(crate) fn delay(&mut self, session: &Session) -> bool {
        let must_wait = !self.turns.contains_key(&session.id);
        if must_wait && self.queued.insert(session.id) {
            self.queue.push_back((session.id, session.query_buffer as u64));
            self.delays += 1;
        }
        must_wait
    }

    /// Whether a session waits for a turn.
    pub(crate) fn is_queued(&self, id: SessionId) -> bool {
        self.queued.contains(&id)
    }

    /// Ends the turn of a session: it has run its batch, which has added `logged` bytes to the log, or is closed.
    #[inline]
    pub(crate) fn end_turn(&mut self, id: SessionId, logged: u64) {
        if self.is_active() {
            self.turns.remove(&id);
            if logged > 0 {
                self.recent_size = logged.max(self.recent_size / 2);
            }
        }
    }

    /// Resumes as many sessions as fit into the `limit`, the number of bytes by which the log may grow; all if that is `None`.
    pub(crate) fn admit(
        &mut self,
        limit: Option<(u64, Cause)>,
        sessions: &mut Sessions,
        now: Mono,
        outs: &mut Outputs,
    ) {
        let (room, cause) = limit.unzip();
        self.track_period(cause, now, outs);
        let mut left = room.map_or(u64::MAX, |room| room.saturating_sub(self.turns.values().sum()));
        while left > 0
            && let Some((id, size)) = self.queue.pop_front()
        {
            self.queued.remove(&id);
            if let Some(session) = sessions.get_mut(id)
                && session.waiting.take_if(|waiting| *waiting == Waiting::Paused).is_some()
            {
                let size = size.max(self.recent_size);
                self.turns.insert(id, size);
                left = left.saturating_sub(size);
                outs.push(Output::Resume(id));
            }
        }
        if room.is_none() {
            self.turns.clear();
        }
        self.is_closed = left == 0;
    }

    fn track_period(&mut self, cause: Option<Cause>, now: Mono, outs: &mut Outputs) {
        let since = self.since.take().map(|(since, _)| since);
        let Some(cause) = cause else {
            self.earlier += since.map_or(Duration::ZERO, |since| now.since(since));
            return;
        };
        self.since = Some((since.unwrap_or(now), cause));
        if since.is_none() && self.last_warning.is_none_or(|last| now.since(last) >= WARNING_PERIOD) {
            self.last_warning = Some(now);
            outs.log(LogLevel::Warning, "Slowing writers down to the pace of a replica that lags");
        }
    }

    /// Writes the fields of `INFO replication`.
    pub(super) fn info(&self, now: Mono, line: &mut dyn FnMut(&str, &dyn Display)) {
        let time = self.earlier + self.since.map_or(Duration::ZERO, |(since, _)| now.since(since));
        line("tanist_throttle_active", &u8::from(self.is_active()));
        line("tanist_throttle_clients", &self.queue.len());
        line("tanist_throttle_delays", &self.delays);
        line("tanist_throttle_ms", &time.as_millis());
    }
}
