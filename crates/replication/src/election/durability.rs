//! B3: a member that counts only what is on its disk keeps its vote through a crash.
//!
//! The state file records this when the disk also has everything that counted before. The record is removed, durably,
//! before anything counts from memory again.

use super::{ElectionState, PersistId};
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
    /// The end in the last record, and when the next one may follow.
    recorded: Option<LogEnd>,
    next_record: Mono,
}

impl ElectionState {
    /// Whether the next process may rely on the append-only file. Then only synced entries may count.
    #[must_use]
    pub fn relies_on_disk(&self) -> bool {
        self.durable().files.synced.is_some() || !self.is_written(self.durability.revoked)
    }

    /// Records that only synced entries count. The log ends at `log_end`, its synced part at `synced`.
    pub fn rely_on_disk(&mut self, log_end: LogEnd, synced: LogEnd, now: Mono) {
        let since = *self.durability.since.get_or_insert(log_end);
        if synced < since || !self.voting(synced) {
            return;
        }
        let recorded = self.durability.recorded.or(self.durable().files.synced);
        self.store.update_with_next_write(|state| state.files.synced = Some(synced));
        self.durability.recorded = recorded;
        if recorded != Some(synced) && now >= self.durability.next_record {
            (self.durability.recorded, self.durability.next_record) = (Some(synced), now + RECORD_PERIOD);
            self.store.rewrite();
        }
    }

    /// Prepares to count entries from memory. They may count when [`Self::relies_on_disk`] returns false.
    pub fn stop_relying_on_disk(&mut self) {
        self.durability = Durability { revoked: self.durability.revoked, ..Durability::default() };
        if self.durable().files.synced.is_some() {
            self.durability.revoked = self.store.update(|state| state.files.synced = None);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::election::PersistentState;
    use tanist_types::{Epoch, LogPos, Rng, RunId};

    #[test]
    fn last_synced_end_is_recorded_although_no_entry_follows() {
        let mut rng = Rng::from_seed(1);
        let mut state = ElectionState::start(PersistentState::fresh(&mut rng), RunId::random(&mut rng));
        let mut written_after = |pos, millis| {
            let (end, lineage) =
                (LogEnd { epoch: Epoch::ZERO, pos: LogPos(pos) }, state.durable().log.lineage.clone());
            state.rely_on_disk(end, end, Mono::from_millis(millis));
            state.take_write(&lineage, end.pos).and_then(|(_, written)| Some(written.files.synced?.pos.0))
        };
        assert_eq!(written_after(10, 0), Some(10));
        assert_eq!(written_after(20, 1), None);
        assert_eq!(written_after(20, 10_000), Some(20));
        assert_eq!(written_after(20, 30_000), None);
    }
}
