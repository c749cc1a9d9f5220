//! The blocking pops of a primary, which end before it holds all writes for a planned change.
//!
//! A worker of Celery takes a job with `BRPOP`, and records it with a second write, on another connection. If that write is held
//! and its connection is then closed, the worker drops the job, which is in no key by then. So the primary first holds only the
//! pops, and accepts other writes until the last pop is [`RECORDING_TIME`] ago.

use crate::clients::session::Session;
use crate::command::{Command, Flags};
use std::time::Duration;
use tanist_types::Mono;

/// Time in which a worker is expected to record the job that it has taken.
const RECORDING_TIME: Duration = Duration::from_millis(250);
/// Pops stay held for this much longer. The change holds them itself by then, unless it was cancelled.
const CHANGE_TIME: Duration = Duration::from_millis(500);

/// The last pop, and whether further ones wait.
#[derive(Debug, Default)]
pub(crate) struct Pops {
    /// The end of the [`RECORDING_TIME`] of the last one.
    recorded_at: Mono,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Stage {
    #[default]
    Served,
    AwaitsWorkers,
    AwaitsChange,
}

/// Returns whether a call waits for an element and leaves it in no key. A proxy continues the writes of its clients on the next
/// primary, so their pops do not count.
#[inline]
pub(crate) fn takes_job(session: &Session, command: &Command) -> bool {
    command.flags.has(Flags::BLOCKING)
        && matches!(command.name, "blpop" | "brpop" | "blmpop" | "bzpopmin" | "bzpopmax" | "bzmpop")
        && session.multi.is_none()
        && session.attachment.is_none()
}

impl Pops {
    /// Records a pop that has returned an element.
    pub(crate) fn note(&mut self, now: Mono) {
        self.recorded_at = now + RECORDING_TIME;
    }

    /// Returns whether a worker may still be about to record its job, and holds further pops then.
    pub(crate) fn await_workers(&mut self, now: Mono) -> bool {
        let must_wait = now < self.recorded_at;
        if must_wait {
            self.stage = Stage::AwaitsWorkers;
        }
        must_wait
    }

    pub(crate) fn are_held(&self) -> bool {
        self.stage != Stage::Served
    }

    /// Returns when the current wait ends.
    pub(super) fn deadline(&self) -> Option<Mono> {
        match self.stage {
            Stage::Served => None,
            Stage::AwaitsWorkers => Some(self.recorded_at),
            Stage::AwaitsChange => Some(self.recorded_at + CHANGE_TIME),
        }
    }

    /// Ends the current wait if it is over. Returns whether delayed commands must be tried again.
    pub(crate) fn end_due_wait(&mut self, now: Mono) -> bool {
        let is_due = self.deadline().is_some_and(|at| at <= now);
        if is_due {
            self.stage = if self.stage == Stage::AwaitsWorkers { Stage::AwaitsChange } else { Stage::Served };
        }
        is_due
    }
}
