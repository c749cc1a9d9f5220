//! Where this node's copy of the data comes from, and how far it can be trusted. That outlasts changes of role.

use super::{Repl, Stalls};
use crate::log::Log;
use tanist_config::ServerConfig;
use tanist_types::{DbIndex, LogPos, ReplId, Rng};

/// The state of this node's copy.
#[derive(Debug, Default)]
pub(crate) struct LocalCopy {
    pub(crate) loaded_file: LoadedFile,
    /// D4: the end of the log that comes from files, which an operator may have edited. Zero after a resync.
    pub(crate) loaded_end: LogPos,
    pub(crate) author: Author,
    pub(crate) freshness: Freshness,
    /// The end of the log whose data was deleted for a full resync that has not ended. The files still have that data, and
    /// must not be replaced.
    pub(crate) erased: Option<(ReplId, LogPos)>,
    /// No primary can continue its log, so the next `PSYNC` requests a full resync.
    pub(crate) needs_full_resync: bool,
    pub(crate) founding: Founding,
    /// Only its synced entries count for a majority.
    pub(super) counts_synced: bool,
    /// Entries of the primary's log that could not be applied.
    pub(crate) stalls: Stalls,
}

/// The process that began the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Author {
    /// This one, so no primary can continue it while it is empty.
    #[default]
    ThisProcess,
    /// A primary has sent it, or it was loaded from a file.
    Other,
}

/// How recent the data is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Freshness {
    /// It is that of the start, and can be of any age.
    #[default]
    Loaded,
    /// The same, and no client may read it until it is current.
    Withheld,
    /// This process has been a primary with it, or has followed one.
    Current,
    /// It has been current, but no client may read it until it is again.
    Withdrawn,
}

impl Freshness {
    /// Whether clients may read the data without a link to the primary.
    #[inline]
    pub(crate) fn is_readable(self) -> bool {
        matches!(self, Freshness::Loaded | Freshness::Current)
    }

    /// Whether this process has neither been a primary nor followed one.
    pub(crate) fn is_of_any_age(self) -> bool {
        matches!(self, Freshness::Loaded | Freshness::Withheld)
    }

    /// Keeps clients from reading the data until it is current.
    pub(crate) fn withhold(&mut self) {
        *self = if self.is_of_any_age() { Freshness::Withheld } else { Freshness::Withdrawn };
    }
}

/// Whether this node may begin quorum commit as a primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Founding {
    /// Only at the request of an operator. It may have lost its files, and would take itself for a new group.
    #[default]
    OnRequest,
    /// An operator has requested it, or the node has had a role in its group.
    Permitted,
    /// Not while it is blank: a member has taken it for its primary, so there is a group already.
    Sought,
}

impl LocalCopy {
    /// Records that this node leads with this copy, or has begun to follow a primary from it.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn note_current(&mut self) {
        self.freshness = Freshness::Current;
    }

    /// Records that the copy was deleted. The next one, too, counts only when it is synced.
    pub(crate) fn forget(&mut self) {
        *self = LocalCopy { counts_synced: self.counts_synced, ..LocalCopy::default() };
    }

    /// Whether the data is that of no position of a log, so that it must not be saved or sent (E2, R5).
    pub(crate) fn is_broken(&self) -> bool {
        self.erased.is_some() || self.stalls.has_partial_entry()
    }
}

/// What a loaded snapshot file says about the log.
#[derive(Debug)]
pub(crate) struct SavedLog {
    /// Replication id and position.
    pub(crate) end: Option<(ReplId, LogPos)>,
    pub(crate) lineage: Option<String>,
    /// The database in which the log continues.
    pub(crate) stream_db: Option<DbIndex>,
    /// The checksum of the file.
    pub(crate) checksum: Option<u64>,
}

/// The data file loaded at the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum LoadedFile {
    /// There is none.
    #[default]
    None,
    /// The snapshot file, and its checksum if it has one.
    Snapshot(Option<u64>),
    /// The append-only file. The snapshot file was not read.
    AppendOnly,
}

impl Repl {
    /// Takes over the log position of a loaded snapshot file.
    pub(crate) fn adopt_saved_log(
        &mut self,
        log: &mut Log,
        saved: SavedLog,
        config: &ServerConfig,
        rng: &mut Rng,
    ) {
        self.copy.loaded_file = LoadedFile::Snapshot(saved.checksum);
        log.selected = saved.stream_db;
        let Some((id, pos)) = saved.end else { return };
        log.continue_from(id, pos, saved.lineage);
        // The snapshot may be that of another server, whose replicas continue from here.
        log.backlog.activate();
        self.adopt_loaded_log(log, config, rng);
    }

    /// Continues the log that was loaded from files. A replica continues under the same replication id. A primary
    /// starts a new one, because its replicas may have received more than the files contain.
    pub(crate) fn adopt_loaded_log(&mut self, log: &mut Log, config: &ServerConfig, rng: &mut Rng) {
        let pos = log.end();
        self.replicas.sent_up_to = pos;
        self.copy.author = Author::Other;
        self.copy.loaded_end = pos;
        if let Some(epoch) = self.election.durable().epoch_of(&log.lineage) {
            log.lineage.limit_epochs(epoch);
        }
        // After a migration from a Redis replica there is no state file, and only the configuration says that this node
        // is a replica. A node whose log has members does not stay a primary (B5).
        if !self.is_replica() && config.replicaof.is_none() && !log.has_members() {
            log.begin_segment(ReplId::random(rng), self.election.epoch());
        }
    }

    /// Lets the replicas of the server that saved the loaded snapshot continue from it: they take the replication id of
    /// this primary only from a marker (R4). Called when the log accepts entries.
    pub(crate) fn mark_loaded_snapshot(&self, log: &mut Log) {
        let has_left_id = log.lineage.previous().is_some_and(|(_, end)| end == log.end());
        if has_left_id && matches!(self.copy.loaded_file, LoadedFile::Snapshot(_)) {
            log.append_marker(self.election.durable().group.as_deref());
        }
    }
}
