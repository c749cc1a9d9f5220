//! Writes the persistent state of the election to the state file, one state at a time.

use super::Repl;
use crate::log::Log;
use crate::output::{Output, Outputs};
use std::time::Duration;
use tanist_replication::{Members, PersistId, encode_state};
use tanist_types::{Mono, Now};

/// Time after which a failed write is retried.
const WRITE_RETRY: Duration = Duration::from_secs(1);

/// The writes of the state file.
#[derive(Debug, Default)]
pub(crate) struct StateFile {
    /// There is a file, or one is being written.
    pub(super) exists: bool,
    /// The state that the shell is writing, and since when.
    writing: Option<(PersistId, Mono)>,
    /// Earliest time to retry a failed write.
    pub(crate) retry_at: Mono,
    /// When the promise that a switchover has prepared is dropped (`TANIST PREPARE`).
    pub(crate) prepared_until: Option<Mono>,
}

impl StateFile {
    /// Records that the shell has written a state, or could not.
    pub(crate) fn end_write(&mut self, id: PersistId) {
        self.writing.take_if(|(writing, _)| *writing == id);
    }

    /// Whether the shell is writing a state.
    pub(crate) fn is_writing(&self) -> bool {
        self.writing.is_some()
    }

    /// When the shell was asked for the write that it has not ended.
    pub(crate) fn writing_since(&self) -> Option<Mono> {
        self.writing.map(|(_, since)| since)
    }

    /// Delays the next attempt, unless the state changes or a command needs it.
    pub(crate) fn delay_write(&mut self, now: Now) {
        self.retry_at = now.mono + WRITE_RETRY;
    }
}

impl Repl {
    /// Returns whether this node has a state file or needs one. Even a standalone node needs one to notice an edit of a user
    /// that a command has changed, or a backup beside its default append-only file.
    pub(crate) fn keeps_state(&self) -> bool {
        let stored = self.election.durable();
        self.state_file.exists
            || self.settings.has_default_file
            || stored.has_dependents()
            || !stored.settings.is_empty()
    }

    /// Returns whether a state must still be written.
    pub(crate) fn state_is_pending(&self) -> bool {
        self.keeps_state() && (self.state_file.writing.is_some() || self.election.needs_write())
    }

    /// Writes the state file if that is due.
    pub(crate) fn write_state_if_due(&mut self, log: &Log, now: Now, outs: &mut Outputs) {
        let needs_file = self.keeps_state() || self.election.is_prepared();
        if needs_file
            && self.election.needs_write()
            && self.state_file.writing.is_none()
            && self.state_file.retry_at <= now.mono
        {
            self.write_state(log, now, outs);
        }
    }

    fn write_state(&mut self, log: &Log, now: Now, outs: &mut Outputs) {
        // A node without a role may have loaded an old snapshot. The stored log position shows which replicas were its
        // own, so it is kept. A log that is being loaded may be at an earlier list of members. After data was
        // deleted for a full resync, the next process would load the former log.
        let stored = self.election.durable();
        let keeps_stored = self.is_resuming() || log.is_starting || self.copy.erased.is_some();
        let (end, mut lineage) = match keeps_stored || stored.is_behind(&log.lineage) {
            true => (stored.log.end, stored.log.lineage.clone()),
            false => (log.end(), log.lineage.clone()),
        };
        // A log that was lost in a restart does not show that the group has ended, nor an old snapshot that its list is back.
        let version = |list: Option<&Members>| list.map(Members::version);
        let is_older = version(lineage.members()) < version(stored.members());
        if is_older && !self.has_current_members(log) {
            lineage.set_members(stored.members().cloned());
        }
        if let Some((id, durable)) = self.election.take_write(&lineage, end) {
            outs.push(Output::Persist { id: id.0, bytes: encode_state(&durable) });
            self.state_file.writing = Some((id, now.mono));
            self.state_file.exists = true;
        }
    }

    /// Sends nothing to replicas until the state file records that this node has some, and nothing to a new one until it
    /// is recorded too: after a restart, this node must ask all that may have what it lost.
    pub(crate) fn hold_until_saved(&mut self) {
        self.replicas.links.set_paused(!self.election.replicas_are_noted());
        if self.election.remembers_replicas() {
            self.replicas.links.release();
        }
        // Links that were paused get the available data.
        self.replicas.send_again();
    }

    /// Records the checksum of a snapshot file that is about to replace the current one, if there is a state file. Returns
    /// whether that is durable. `state` keeps the number of the state between the calls.
    pub(crate) fn has_recorded(&mut self, checksum: Option<u64>, state: &mut Option<PersistId>) -> bool {
        if state.is_none() && self.keeps_state() {
            *state = Some(self.election.announce_snapshot(self.identity_of_snapshot(checksum)));
            self.mark_dirty();
        }
        state.is_none_or(|state| self.election.is_written(state))
    }

    /// Cancels a prepared switchover, or ends the preparation of a completed one.
    pub(crate) fn forget_prepared(&mut self) {
        self.state_file.prepared_until = None;
        self.election.forget_prepared();
    }
}
