//! The request of a replica for the log, and the ways to answer it: with a partial resync, a difference or a full resync.

use crate::backlog::Backlog;
use crate::lineage::Lineage;
use crate::wire::{Marker, PsyncRequest, Sender};
use tanist_protocol::Identity;
use tanist_types::{Epoch, LogPos, NodeId, ReplId};

/// A `PSYNC` or `SYNC` of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SyncRequest {
    /// The arguments of `PSYNC`.
    pub request: PsyncRequest,
    /// The replica sent `SYNC`: it gets no reply line before the snapshot.
    pub plain: bool,
}

/// The log sent to replicas. The backlog must be active.
#[derive(Clone, Copy, Debug)]
pub struct Served<'a> {
    /// Epoch of the group's primary.
    pub epoch: Epoch,
    /// The role of this node.
    pub sender: Sender,
    /// Its id.
    pub node: NodeId,
    /// The identity of its data.
    pub identity: Option<Identity>,
    /// Replication ids of the log.
    pub lineage: &'a Lineage,
    /// Entries of the log.
    pub backlog: &'a Backlog,
    /// D4: a difference can begin only after this position; `None` if this node sends none.
    pub forks_after: Option<LogPos>,
}

impl Served<'_> {
    /// Returns where this log has left the replication id `id`, if a difference can begin there.
    pub(crate) fn fork_from(&self, id: ReplId) -> Option<LogPos> {
        let fork = self.lineage.successor_of(id)?.start;
        (self.forks_after? < fork && self.backlog.holds(fork)).then_some(fork)
    }

    /// Whether each segment after that of `id` begins with its marker. One that was taken from a Redis or Valkey primary
    /// does not, nor one that a standalone node began after loading its append-only file. An empty one need not, unless it
    /// is the last.
    pub(crate) fn has_markers_after(&self, id: ReplId) -> bool {
        let mut later =
            self.lineage.segments().iter().skip_while(|segment| segment.id != id).skip(1).peekable();
        while let Some(segment) = later.next() {
            let is_empty = later.peek().is_some_and(|next| next.start == segment.start);
            let mut bytes = Vec::new();
            self.backlog.read(segment.start, Marker::MAX_LENGTH, &mut bytes);
            if !is_empty && Marker::at_start_of(&bytes).is_none_or(|marker| marker.id != segment.id) {
                return false;
            }
        }
        true
    }
}

/// Result of a `PSYNC`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SyncDecision {
    /// Partial resync: the log continues at the requested position.
    Partial,
    /// The logs have diverged. The reply asks the replica to name the keys of its tail, and to repeat its request.
    Fork,
    /// A snapshot of only the keys that either log has changed since the fork. It can still become a full resync.
    Difference,
    /// Full resync; `None` if the replica requested one.
    Full(Option<FullSyncReason>),
    /// Refused: the replica has promised a higher epoch than this node's. The reply says so.
    Fenced,
    /// Refused: an observer cannot continue, and takes no snapshot. The reply says so.
    NoLog,
}

/// Why a partial resync was not possible.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FullSyncReason {
    /// This log does not contain the replica's replication id.
    UnknownHistory,
    /// The replica has entries that this log does not have.
    Diverged,
    /// The backlog no longer has the missing entries.
    BacklogGone,
    /// A replication id begins without a marker, so a Tanist replica would continue under the old one (R4).
    NoMarker,
}

impl FullSyncReason {
    /// Returns the reason for the log of the primary, in which "it" is the replica.
    #[must_use]
    pub const fn cause(self) -> &'static str {
        match self {
            FullSyncReason::UnknownHistory | FullSyncReason::NoMarker => {
                "this node cannot continue from its replication id"
            }
            FullSyncReason::Diverged => "it has writes that this node lacks",
            FullSyncReason::BacklogGone => {
                "the backlog no longer has the writes that it lacks (repl-backlog-size)"
            }
        }
    }

    /// Continues a sentence about the log of the primary.
    pub(crate) const fn text(self) -> &'static str {
        match self {
            FullSyncReason::UnknownHistory | FullSyncReason::NoMarker => "has another history",
            FullSyncReason::Diverged => "lacks the last entries of the observer",
            FullSyncReason::BacklogGone => {
                "has dropped that position, because of repl-backlog-size or a restore"
            }
        }
    }
}
