//! Which part of this node's log counts for a majority: all of it, or with `appendfsync always` what is synced.
//!
//! Rules (`docs/internals/invariants.md`): B3, T1.

use super::Repl;
use crate::commit::Copies;
use crate::log::Log;
use tanist_config::ServerConfig;
use tanist_replication::LogEnd;
use tanist_types::{LogPos, Now};

impl Repl {
    /// Returns the copies of the log, from which follows what is committed.
    #[inline]
    pub(crate) fn copies<'a>(&'a self, log: &'a Log) -> Copies<'a> {
        let confirmed = log.file.confirmed().filter(|_| self.settings.syncs_always);
        let synced = log.members().and_then(|_| self.counted_on_disk(log));
        Copies {
            lineage: &log.lineage,
            end: log.end(),
            configured_at: log.configured_at,
            counted: synced.or(confirmed).unwrap_or(log.end()),
            syncs: confirmed.is_some(),
            own: self.election.durable(),
            replicas: &self.replicas.links,
            witnesses: &self.witnesses,
            unread_since: self.unread_since,
        }
    }

    /// T1: whether this member has promoted itself, and its state file still lacks the epoch.
    pub(crate) fn awaits_stored_epoch(&self, log: &Log) -> bool {
        self.election.leads_unstored_epoch() && log.has_members()
    }

    /// The end of the log that counts, if only synced entries do. After a full resync none does until the new base file
    /// is complete, and on a member that has promoted itself none does until its epoch is durable (T1).
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn counted_on_disk(&self, log: &Log) -> Option<LogPos> {
        if self.awaits_stored_epoch(log) {
            return Some(LogPos::ZERO);
        }
        let is_limited = self.copy.counts_synced || self.election.relies_on_disk();
        // The state file vouches for the files in its own directory.
        let is_elsewhere = log.file.place.has_moved() && self.election.relies_on_disk();
        is_limited.then(|| log.file.durable().filter(|_| !is_elsewhere).unwrap_or_default())
    }

    /// Follows the settings and the progress of the append-only file. If the file is turned on at run time, entries count
    /// from memory until it is complete.
    pub(crate) fn track_durability(&mut self, log: &Log, config: &ServerConfig, now: Now) {
        self.copy.counts_synced =
            config.syncs_each_write() && (self.copy.counts_synced || log.file.durable().is_some());
        if log.file.place.has_moved() {
            return self.election.stop_relying_on_disk();
        }
        // Without a role or a stream, nothing new counts.
        if self.is_replica() && !self.is_fresh_replica() {
            return;
        }
        let is_respected = self.role.upstream().is_none_or(|up| up.leads_to_tanist_primary());
        if !self.copy.counts_synced || !is_respected || !log.has_members() {
            self.election.stop_relying_on_disk();
        } else if let Some(pos) = log.file.durable()
            && let Some(segment) = log.lineage.segment_before(pos)
        {
            self.election.rely_on_disk(log.end_with_epoch(), LogEnd { epoch: segment.epoch, pos }, now.mono);
        }
    }
}
