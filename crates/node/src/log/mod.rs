//! The node's log: every change of data is one entry, appended here and nowhere else.
//!
//! Replicas read the log from their own positions (`replication`), and so does the append-only file.
//! - `effects`: builds the entry of a command or transaction; `apply`: applies the entries of another log;
//!   `failure`: decides whether that log continues after an error; `request`: large strings that entries refer to.
//! - `file`: writes the append-only file; `rewrite`: replaces its beginning by a snapshot; `load`: loads it;
//!   `location`: where it is; `presence`: whether it is still there; `written`: which of its entries replies wait for,
//!   if not for a sync; `reload`: what is kept while a running node loads it.
//! - `timestamps`: when the log records the time; `touched`: which keys a part of it has changed.

pub(crate) mod apply;
pub(crate) mod effects;
pub(crate) mod failure;
pub(crate) mod file;
pub(crate) mod load;
pub(crate) mod location;
mod presence;
pub(crate) mod reload;
pub(crate) mod request;
pub(crate) mod rewrite;
mod timestamps;
pub(crate) mod touched;
pub(crate) mod written;

use effects::Effects;
use file::AppendOnlyFile;
use load::FileLoad;
use reload::FormerData;
use request::SharedRequest;
use rewrite::Rewrites;
use tanist_protocol::Note;
use tanist_replication::{AckRequest, Backlog, Lineage, LogEnd, Marker, Members, Segment};
use tanist_resp::Piece;
use tanist_types::{DbIndex, Epoch, LogPos, Mono, ReplId};
use timestamps::Timestamps;

/// The log, and the entry that is being built.
#[derive(Debug)]
pub(crate) struct Log {
    pub(crate) backlog: Backlog,
    /// The replication ids of the log.
    pub(crate) lineage: Lineage,
    /// On a primary, the end of its last configuration entry: the marker of its epoch, or a list of members.
    pub(crate) configured_at: LogPos,
    /// Database selected at its end; `None` if the next entry must select one.
    pub(crate) selected: Option<DbIndex>,
    /// Effects of the running command or transaction.
    pub(crate) effects: Effects,
    /// Request buffer that the effects borrow from.
    pub(crate) request: SharedRequest,
    /// Number of changes made by the running command.
    pub(crate) dirty: u64,
    /// Number of changes made by the commands that have ended.
    pub(crate) changes: u64,
    /// The running command has added its effects itself.
    pub(crate) rewritten: bool,
    pub(crate) file: AppendOnlyFile,
    pub(crate) rewrites: Rewrites,
    /// Set while the append-only file is being loaded.
    pub(crate) load: Option<FileLoad>,
    /// The same; also while its commands run. Their effects are in the file already.
    pub(crate) is_replaying: bool,
    /// Set during `DEBUG LOADAOF`.
    pub(crate) former: Option<Box<FormerData>>,
    /// From [`crate::Node::begin_start`] until the node has loaded its data, opened its files and taken its role.
    pub(crate) is_starting: bool,
    /// Entries come from this node's commands, because it is the primary. Otherwise they come from another log.
    pub(crate) takes_effects: bool,
    /// While slots are copied to another shard, the entries that were not searched for their changes yet.
    pub(crate) tap: Option<Vec<u8>>,
    timestamps: Timestamps,
    /// Entries recorded for tests.
    #[cfg(test)]
    pub(crate) recorded: Option<Vec<u8>>,
}

impl Log {
    pub(crate) fn new(backlog: Backlog, lineage: Lineage, takes_effects: bool) -> Log {
        Log {
            backlog,
            lineage,
            configured_at: LogPos::ZERO,
            selected: None,
            effects: Effects::default(),
            request: SharedRequest::default(),
            dirty: 0,
            changes: 0,
            rewritten: false,
            file: AppendOnlyFile::default(),
            rewrites: Rewrites::default(),
            load: None,
            is_replaying: false,
            former: None,
            is_starting: false,
            takes_effects,
            tap: None,
            timestamps: Timestamps::default(),
            #[cfg(test)]
            recorded: None,
        }
    }

    /// The position after the last entry.
    #[inline]
    pub(crate) fn end(&self) -> LogPos {
        self.backlog.end()
    }

    /// The end with the epoch of the last entry.
    pub(crate) fn end_with_epoch(&self) -> LogEnd {
        self.lineage.log_end(self.end())
    }

    /// The members of quorum commit at the end of the log.
    #[inline]
    pub(crate) fn members(&self) -> Option<&Members> {
        self.lineage.members()
    }

    /// Whether the group uses quorum commit at the end of the log.
    #[inline]
    pub(crate) fn has_members(&self) -> bool {
        self.members().is_some()
    }

    /// Keeps a backlog for as long as another node sends the entries.
    pub(crate) fn keep_for_primary(&mut self, now: Mono) {
        self.backlog.activate();
        self.backlog.note_replicas(true, now);
    }

    /// When the backlog is freed because it has no replicas. Quorum commit needs it without them.
    pub(crate) fn backlog_deadline(&self) -> Option<Mono> {
        self.backlog.deadline().filter(|_| !self.has_members())
    }

    /// Frees the backlog, except for what the append-only file needs. The log continues, because its end is all that
    /// shows a former replica, or this node after a restart, which of the two has more data.
    pub(crate) fn free_backlog(&mut self) {
        self.backlog.release(self.file.needs_from().unwrap_or(self.end()));
    }

    /// Whether operators see a backlog.
    pub(crate) fn has_backlog(&self) -> bool {
        self.backlog.active() && (self.backlog.size().0 > 0 || self.file.is_on())
    }

    /// The log position of a snapshot that begins now.
    pub(crate) fn snapshot_log(&self) -> Option<(ReplId, LogPos, Option<DbIndex>)> {
        self.backlog.active().then(|| (self.lineage.current().id, self.end(), self.selected))
    }

    /// The lineage of the log, as text.
    pub(crate) fn snapshot_lineage(&self) -> Option<String> {
        self.backlog.active().then(|| self.lineage.to_string())
    }

    /// Appends whole entries: data, heartbeats and markers.
    #[inline]
    pub(crate) fn append(&mut self, entries: &[u8]) {
        self.append_piece(Piece::Plain(entries));
    }

    #[inline]
    fn append_piece(&mut self, piece: Piece<'_>) {
        match piece {
            Piece::Plain(bytes) => self.backlog.append(bytes),
            Piece::Shared(string) => self.backlog.append_shared(string),
        }
        if let Some(tap) = &mut self.tap {
            tap.extend_from_slice(piece.bytes());
        }
        #[cfg(test)]
        if let Some(recorded) = &mut self.recorded {
            recorded.extend_from_slice(piece.bytes());
        }
    }

    /// Begins a replication id of this node as the primary of `epoch`.
    pub(crate) fn begin_segment(&mut self, id: ReplId, epoch: Epoch) {
        // The log may be the backup of another group, or that of a node that has lost its state file.
        self.lineage.limit_epochs(epoch);
        self.lineage.start_segment(id, epoch, self.backlog.end());
        // A replica that continues from here may not have received the last `SELECT` of the old log.
        self.selected = None;
    }

    /// Appends the marker of a segment that has just begun.
    pub(crate) fn append_marker(&mut self, group: Option<&str>) {
        let (Segment { id, epoch, .. }, mut marker) = (self.lineage.current(), Vec::new());
        Marker { group: group.unwrap_or("-").to_owned(), epoch, id }.put(&mut marker);
        self.backlog.add_checkpoint(self.selected_db());
        self.append(&marker);
    }

    /// Appends a note as an entry of its own.
    pub(crate) fn append_note(&mut self, note: Note, body: impl std::fmt::Display) {
        let mut entry = Vec::new();
        note.put(body, &mut entry);
        self.append(&entry);
    }

    /// Appends a request for acknowledgements.
    pub(crate) fn append_ack_request(&mut self, request: AckRequest) {
        let mut entry = Vec::new();
        request.put(&mut entry);
        self.append(&entry);
    }

    /// Returns whether this node's own changes become entries: only on a primary, and not before anything reads them.
    #[inline]
    pub(crate) fn records_changes(&self) -> bool {
        #[cfg(test)]
        if self.recorded.is_some() {
            return true;
        }
        self.backlog.active() && self.takes_effects && !self.is_loading()
    }

    /// Whether only the files may change the data and the log. A starting node's own entries would be missing in its
    /// append-only file, and could take the place of its primary's.
    #[inline]
    pub(crate) fn is_loading(&self) -> bool {
        self.is_replaying || self.is_starting
    }

    /// Whether writes of clients must wait for the append-only file.
    pub(crate) fn holds_writes(&self) -> bool {
        self.file.is_slow || self.rewrites.is_switching()
    }

    /// Adds an effect to the entry that is being built.
    pub(crate) fn add_effect(&mut self, db: DbIndex, args: &[&[u8]]) {
        if self.records_changes() {
            self.effects.add(db, args, &self.request);
        }
    }

    /// Like [`Log::add_effect`], for the removal of expired or evicted data.
    pub(crate) fn add_removal(&mut self, db: DbIndex, args: &[&[u8]]) {
        if self.records_changes() {
            self.effects.add_removal(db, args);
        }
    }

    /// Returns where the entry that is being built will end, if a note of this length follows its effects.
    pub(crate) fn end_with_note(&self, length: usize) -> LogPos {
        LogPos(self.end().0 + self.effects.length_with_note(self.selected, length) as u64)
    }

    /// Appends the collected effects as one entry.
    #[inline]
    pub(crate) fn commit_effects(&mut self) {
        if !self.effects.is_empty() {
            self.append_effects();
        }
    }

    fn append_effects(&mut self) {
        self.backlog.add_checkpoint(self.selected_db());
        let mut effects = std::mem::take(&mut self.effects);
        self.selected = effects.take_entry(self.selected, |piece| self.append_piece(piece));
        // Keeps the allocation.
        self.effects = effects;
    }
}
