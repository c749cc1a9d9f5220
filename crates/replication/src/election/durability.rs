//! B3: a member that counts only what is on its disk keeps its vote through a crash.
//!
//! The state file records this when the disk also has everything that counted before. The record is removed, durably,
//! before anything counts from memory again.

use super::{AckFloor, ElectionState, PersistId};
use crate::lineage::LogEnd;
use std::time::Duration;
use tanist_types::Mono;

/// Interval at which the state file gets the end of the synced log.
const RECORD_PERIOD: Duration = Duration::from_secs(10);

/// The steps between counting from memory and counting from disk.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Durability {
    /// The end of the log when entries last counted from memory.
    since: Option<LogEnd>,
    /// The first state without the record.
    revoked: PersistId,
    next_record: Mono,
}

impl ElectionState {
    /// Whether the next process may rely on the append-only file. Then only synced entries may count.
    #[must_use]
    pub fn relies_on_disk(&self) -> bool {
        self.durable.synced.is_some() || !self.is_written(self.durability.revoked)
    }

    /// Records that only synced entries count. The log ends at `key`, its synced part at `synced`.
    pub fn rely_on_disk(&mut self, key: LogEnd, synced: LogEnd, now: Mono) {
        let since = *self.durability.since.get_or_insert(key);
        if synced < since || !self.voting(synced) {
            return;
        }
        if self.durable.synced.replace(synced) != Some(synced) && now >= self.durability.next_record {
            self.durability.next_record = now + RECORD_PERIOD;
            self.changed();
        }
    }

    /// Prepares to count entries from memory. They may count when [`Self::relies_on_disk`] returns false.
    pub fn stop_relying_on_disk(&mut self) {
        self.durability = Durability { revoked: self.durability.revoked, ..Durability::default() };
        if self.durable.synced.take().is_some() {
            self.changed();
            self.durability.revoked = self.newest;
        }
    }

    /// Returns the vote after a start if the last process counted only synced entries. `loaded` is the end of the
    /// append-only file. One that is shorter than recorded was damaged or replaced.
    pub fn return_vote_of_disk(&mut self, loaded: Option<LogEnd>) {
        match self.durable.synced {
            Some(synced) if loaded >= Some(synced) => self.durable.floor = Some(AckFloor(synced)),
            _ => self.stop_relying_on_disk(),
        }
    }
}
