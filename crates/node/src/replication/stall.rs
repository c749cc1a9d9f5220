//! The state of a replica that could not apply an entry of its primary's log.
//!
//! Its log ends before the entry, and only a full resync gets it further: the snapshot contains the entry's result. A
//! primary that keeps sending such entries would be asked for one snapshot after the other, so the pauses between the
//! attempts grow.
//!
//! Commands cannot be undone. If a transaction fails after its first change, the data matches no position of the log.
//! Such data is not read, saved or sent to other nodes, and the node is not promoted. Its files contain nothing of the
//! entry, so a restart also ends this state.
//!
//! Rules (`docs/internals/invariants.md`): E1 and E2.

use super::backoff::Backoff;
use crate::log::apply::ApplyError;
use std::time::Duration;
use tanist_types::LogPos;

/// The entry at which the log has stopped, if it has, and the failures before it.
#[derive(Debug, Default)]
pub(crate) struct Stalls {
    current: Option<Stall>,
    /// Number of entries at which the log has stopped in this run.
    total: u64,
    pub(super) backoff: Backoff,
}

#[derive(Debug)]
struct Stall {
    /// The beginning of the entry.
    at: LogPos,
    error: ApplyError,
}

impl Stalls {
    /// Records that the entry at this position could not be applied.
    pub(crate) fn begin(&mut self, at: LogPos, error: ApplyError) {
        self.current = Some(Stall { at, error });
        self.total += 1;
    }

    /// Records that the data is complete again, or that an operator has accepted it as it is.
    pub(crate) fn end(&mut self) {
        self.current = None;
    }

    /// Whether the log has stopped.
    pub(crate) fn is_stalled(&self) -> bool {
        self.current.is_some()
    }

    /// Whether the data contains a part of an entry.
    #[inline]
    pub(crate) fn has_partial_entry(&self) -> bool {
        self.current.as_ref().is_some_and(|stall| stall.error.is_partial)
    }

    /// Writes the lines for `INFO replication`. `retry_in` is the time until the next attempt.
    pub(super) fn info(&self, retry_in: Duration, line: &mut dyn FnMut(&str, &dyn std::fmt::Display)) {
        let state = match &self.current {
            None => "ok",
            Some(stall) if stall.error.is_partial => "partial",
            Some(_) => "stopped",
        };
        line("tanist_apply_state", &state);
        line("tanist_apply_failures", &self.total);
        if let Some(stall) = &self.current {
            line("tanist_apply_offset", &stall.at);
            line("tanist_apply_error", &stall.error);
            line("tanist_apply_retry_in_seconds", &retry_in.as_millis().div_ceil(1000));
        }
    }
}
