//! What a node knows about restored data: whether it has started with a backup, and whom it has to convince after a
//! restore.
//!
//! Rule (`docs/internals/invariants.md`): B6. Design: `2026-12-26-restoring-a-backup.md` among the decisions.

use super::{LoadedFile, Repl};
use crate::log::Log;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_replication::DurableRole;
use tanist_types::{LogPos, Mono, NodeId, Now};

/// Time for which a restored node claims to be the primary of its sentinels. Addresses are reused, so a claim without
/// an end could reach the sentinels of another group.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(600);

/// The state of restores.
#[derive(Debug, Default)]
pub(crate) struct Restore {
    /// The data files of this start, until the node is a primary or has the log of one.
    pub(crate) files: Files,
    /// The directory that they were loaded from.
    dir: String,
    /// [`Log::changes`] after the last `FLUSHALL` or `FLUSHDB` that removed keys.
    flushed_at: Option<u64>,
    /// Until then sentinels elect this node, and cannot make it a replica.
    claim: Option<Mono>,
    /// The members before the restore. They accept the log of this node, although it does not list them (R8).
    former_members: Vec<NodeId>,
}

/// What the data files of a start are.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Files {
    /// This node's own ones, or none.
    #[default]
    Own,
    /// The whole log of a primary that was shut down.
    Complete,
    /// An append-only file without the flush that had emptied the primary before it was shut down.
    Cut,
    /// A snapshot that this node has not saved.
    Replaced,
    /// Those of a member of quorum commit, without its state file.
    WithoutState,
}

impl Repl {
    /// Finds out what the loaded files are, and returns the vote if they have everything. Called once, at the start.
    pub(crate) fn check_files(&mut self, log: &Log, config: &ServerConfig) {
        let is_new = !self.is_replica() && log.lineage.members().is_some() && config.replicaof.is_none();
        // A new node may have the address of a primary whose state file was lost, and older data than that had.
        self.outdated |= !self.is_replica() && (self.wants_quorum || log.lineage.members().is_some());
        let was_primary = self.election.durable().role == DurableRole::Primary;
        let closed_at = self.election.take_file_end().filter(|_| self.loaded_file == LoadedFile::Log);
        let is_replaced = self.check_snapshot_file();
        let is_complete = self.return_vote(log);
        self.restore.dir.clone_from(&config.dir);
        self.restore.files = match was_primary {
            _ if is_new => Files::WithoutState,
            _ if is_replaced => Files::Replaced,
            true if closed_at.is_some_and(|end| log.end() < end) => Files::Cut,
            true if is_complete => Files::Complete,
            _ => Files::Own,
        };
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
    }

    /// Ends the claim: sentinels have elected this node, or an operator has given it another role.
    pub(crate) fn end_claim(&mut self) {
        self.restore.claim = None;
    }

    /// Whether this node has restored data that its sentinels have not accepted yet.
    pub(crate) fn claims_group(&self) -> bool {
        self.restore.claim.is_some()
    }

    /// Ends what is over. A replica with the restored data may be elected and accept writes, which a claim must not
    /// override.
    pub(crate) fn track_restore(&mut self, now: Now) {
        let Some(until) = self.restore.claim else {
            if !self.is_replica() || self.is_fresh_replica() {
                self.restore.files = Files::Own;
            }
            return;
        };
        self.restore.files = Files::Own;
        let is_copied = self.replicas.online().any(|(_, link)| link.info.keeps_data());
        if is_copied || until <= now.mono {
            self.end_claim();
        }
    }

    /// When the claim ends at the latest.
    pub(super) fn claim_deadline(&self) -> Option<Mono> {
        self.restore.claim
    }

    /// Whether a node was a member when this one restored the group.
    pub(super) fn is_former_member(&self, node: NodeId) -> bool {
        self.restore.former_members.contains(&node)
    }
}
