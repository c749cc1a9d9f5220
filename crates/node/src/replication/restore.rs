//! What a node knows about restored data: whether it has started with a backup, and whom it has to convince after a
//! restore.
//!
//! Rule (`docs/internals/invariants.md`): B6. Design: `2026-12-26-restoring-a-backup.md` among the decisions.

use super::former_members::Patience;
use super::{LoadedFile, Membership, Repl};
use crate::log::Log;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_recovery::start::{Files, LoadedLog, Start, standing};
use tanist_replication::{DurableRole, Restoration, RestoreSource, Standing};
use tanist_types::{Epoch, LogPos, Mono, NodeId, Now};

/// Time for which a restored node claims to be the primary of its sentinels. Addresses are reused, so a claim without
/// an end could reach the sentinels of another group.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(600);

/// The state of restores.
#[derive(Debug, Default)]
pub(crate) struct Restore {
    /// The data files of this start, until the node is a primary or has the log of one.
    pub(crate) files: Files,
    /// Their size in bytes, if they are an append-only file.
    pub(crate) log_size: u64,
    /// The directory that they were loaded from.
    dir: String,
    snapshot: SnapshotPath,
    /// [`Log::changes`] after the last `FLUSHALL` or `FLUSHDB` that removed keys.
    flushed_at: Option<u64>,
    /// Until then sentinels elect this node, and cannot make it a replica.
    claim: Option<Mono>,
    /// The members before the restore. They accept the log of this node, although it does not list them (R8).
    pub(super) former_members: Vec<NodeId>,
    pub(super) patience: Patience,
}

/// Which snapshot file the next start will load.
#[derive(Debug, Default)]
enum SnapshotPath {
    /// This start is not complete yet.
    #[default]
    Starting,
    /// The one with this name, which this start has looked for.
    Same(String),
    /// Any, because `dir` or `dbfilename` has changed and the configuration file may have either value.
    Moved,
}

impl Repl {
    /// Records what the start has found. Called once, before the repairs.
    pub(crate) fn end_loading(&mut self, start: &Start, log: &Log, config: &ServerConfig) {
        self.election.end_loading(start);
        self.election.check_loaded_changes(log.end_with_epoch());
        match self.copy.loaded_file {
            LoadedFile::None => self.election.set_snapshot(None),
            LoadedFile::Snapshot(checksum) => self.election.set_snapshot(Some(checksum)),
            // The snapshot file may be read at the next start, so its record must stay.
            LoadedFile::AppendOnly => {}
        }
        self.restore.files = start.files;
        self.restore.dir.clone_from(&config.dir);
        self.restore.snapshot = SnapshotPath::Same(config.dbfilename.clone());
        self.follow_paths(config);
    }

    /// Compares the loaded log with the state file.
    pub(crate) fn loaded_log(&self, log: &Log, config: &ServerConfig) -> LoadedLog {
        let (election, stored) = (&self.election, self.election.durable());
        let (lineage, end, file) = (&log.lineage, log.end(), self.copy.loaded_file);
        let has_saved = stored.files.snapshots.checksums().is_some_and(|sums| !sums.is_empty());
        let floor_at_shutdown = election.floor_at_shutdown(lineage, end);
        LoadedLog {
            files: match file {
                LoadedFile::None if !config.has_persistence() => Files::NotConfigured,
                LoadedFile::None if !config.appendonly && !has_saved => Files::NotSavedYet,
                LoadedFile::None => Files::Missing,
                LoadedFile::Snapshot(sum) if stored.files.snapshots.is_backup(sum) => Files::Replaced,
                _ if stored.role != DurableRole::Primary => Files::Own,
                LoadedFile::AppendOnly if stored.files.file_end.is_some_and(|flushed| end < flushed) => {
                    Files::Cut
                }
                _ if floor_at_shutdown.is_some() => Files::Complete,
                _ => Files::Own,
            },
            is_append_only: file == LoadedFile::AppendOnly,
            end: log.end_with_epoch(),
            members: stored.listed_in(log.members()),
            is_to_be_restored: self.is_restore_requested(),
            floor_at_shutdown,
            is_other_log: election.was_replaced(lineage, end),
            is_unrelated: election.is_unrelated(lineage),
            precedes_resync: election.precedes_resync(lineage, end),
            precedes_restore: election.precedes_restore(lineage, matches!(file, LoadedFile::Snapshot(_))),
        }
    }

    /// Follows the directives that decide which files the next start reads.
    pub(crate) fn follow_paths(&mut self, config: &ServerConfig) {
        let is_moved = self.restore.dir != config.dir;
        if matches!(&self.restore.snapshot, SnapshotPath::Same(name) if is_moved || *name != config.dbfilename)
        {
            self.restore.snapshot = SnapshotPath::Moved;
            // An older snapshot of this node may be at the new path already.
            self.election.announce_snapshot(None);
        }
        self.election.note_ports([config.port, config.tls_port]);
    }

    /// Returns the checksum by which the next start can recognise a new snapshot as this node's last one.
    pub(crate) fn identity_of_snapshot(&self, checksum: Option<u64>) -> Option<u64> {
        checksum.filter(|_| !matches!(self.restore.snapshot, SnapshotPath::Moved))
    }

    /// Whether `tanist restore` has requested a restore of the loaded files.
    pub(crate) fn is_restore_requested(&self) -> bool {
        let Some(Restoration::Requested(source)) = self.election.durable().restore.last else { return false };
        let loaded = match self.copy.loaded_file {
            LoadedFile::None => None,
            LoadedFile::Snapshot(checksum) => Some(RestoreSource::Snapshot(checksum)),
            LoadedFile::AppendOnly => Some(RestoreSource::Log(self.restore.log_size)),
        };
        loaded.is_some() && (source.is_none() || source == loaded)
    }

    /// Records that the running command flushes keys.
    pub(crate) fn note_flush(&mut self, log: &Log) {
        self.restore.flushed_at = Some(log.changes + log.dirty);
    }

    /// Returns the end of the append-only file, if it has this primary's whole log and the last change is a flush.
    pub(crate) fn end_of_flushed_file(&self, log: &Log, config: &ServerConfig) -> Option<LogPos> {
        let is_read_again = self.keeps_state() && !self.is_replica() && self.restore.dir == config.dir;
        let is_flushed = self.restore.flushed_at == Some(log.changes);
        log.file.durable().filter(|end| is_read_again && is_flushed && *end == log.end())
    }

    /// Begins the claim of a restored node. Called before it becomes the primary.
    pub(crate) fn begin_claim(&mut self, log: &Log, now: Now) {
        let former = self.known_members(log).flat_map(|members| members.nodes()).map(|member| member.id);
        self.restore.former_members = former.collect();
        self.restore.claim = Some(now.mono + CLAIM_TIMEOUT);
        // The list in a backup is older than the stored one, or from another group.
        let stored = self.election.durable();
        let own = stored.members().filter(|members| members.contains(stored.node));
        // An earlier restore has left only this node in the list.
        let former = stored.restore.former_members.as_ref().or(own).or(self.latest_members(log)).cloned();
        self.election.note_former_members(former);
        self.restore.patience = Patience::Unused;
    }

    /// Ends the claim: sentinels have elected this node, or an operator has given it another role.
    pub(crate) fn end_claim(&mut self) {
        self.restore.claim = None;
    }

    /// Whether this node has restored data that its sentinels have not accepted yet.
    pub(crate) fn claims_group(&self) -> bool {
        self.restore.claim.is_some()
    }

    /// Returns how the data of this node relates to that of its group.
    pub(crate) fn standing(&self) -> Standing {
        standing::reported(self.election.standing(), self.claims_group(), self.election.offers_restore())
    }

    /// Ends what is over. A replica with the restored data may be elected and accept writes, which a claim must not
    /// override.
    pub(crate) fn track_restore(&mut self, now: Now) {
        if self.claims_group() || !self.is_replica() || self.is_fresh_replica() {
            self.restore.files = Files::Own;
        }
        self.restore.claim.take_if(|until| *until <= now.mono);
        if !self.election.offers_restore() {
            return;
        }
        // With quorum commit, sentinels elect only among members.
        let takes_any = !self.claims_group()
            || self.restore.former_members.is_empty()
            || self.election.durable().contacts.peers.sentinels().is_empty();
        let is_copied = self.replicas.links.online().map(|(_, link)| &link.info).any(|info| {
            info.keeps_data()
                && (takes_any || info.id.as_ref().is_some_and(|id| self.is_former_member(id.node)))
        });
        if is_copied || self.is_fresh_replica() {
            self.end_claim();
            self.election.settle_restore();
        }
    }

    /// Whether the epoch of this node comes from a restore that no other node has taken part in, as after the test of a
    /// backup. No group relies on its promise, which would keep it from following any primary.
    pub(crate) fn is_restored_alone(&self, log: &Log) -> bool {
        let stored = self.election.durable();
        stored.restore.last.and_then(Restoration::history).is_some()
            && stored.vote.promised.epoch > Epoch::ZERO
            && stored.vote.promised.leader.is_none()
            && stored.group.is_none()
            && stored.contacts.peers.replicas().is_empty()
            && matches!(self.membership(log), Membership::None | Membership::Alone)
    }

    /// When the claim ends at the latest.
    pub(super) fn claim_deadline(&self) -> Option<Mono> {
        self.restore.claim
    }

    /// Whether a node was a member when this one restored the group.
    fn is_former_member(&self, node: NodeId) -> bool {
        self.restore.former_members.contains(&node)
    }
}
