//! M3: records whether the data has changes that are not in the log, such as the writes of a writable replica's clients.
//!
//! The data files contain these changes under an ordinary log position, so the record is part of the state file.
//! Snapshots carry their [`Consistency`] too, because a copy of the data has the same changes.

use super::ElectionState;
use crate::lineage::LogEnd;

/// Changes of the data that are not in the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum UnloggedChanges {
    /// The data has some.
    Present,
    /// The data had some until the log ended here. Files that do not end later may still have them.
    Until(LogEnd),
}

/// How data relates to the position in the log that it claims.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Consistency {
    /// It is the result of the log, unless a change went unrecorded.
    Exact,
    /// It has changes that this node, or one that it has copied, made outside of the log.
    Altered,
}

impl ElectionState {
    /// How the present data relates to the log.
    #[must_use]
    pub fn consistency(&self) -> Consistency {
        if self.has_unlogged_changes() { Consistency::Altered } else { self.source }
    }

    /// Records that the data was replaced by a snapshot. Its changes matter only for quorum commit: they may be those of
    /// the primary, and then this replica is as good as any other.
    pub fn note_source(&mut self, source: Consistency) {
        self.source = source;
    }

    /// Whether this node itself has made its data differ from that of other nodes with the same log.
    #[must_use]
    pub fn has_unlogged_changes(&self) -> bool {
        self.durable().log.unlogged == Some(UnloggedChanges::Present)
    }

    /// Records a change that is not in the log.
    pub fn note_unlogged_change(&mut self) {
        if !self.has_unlogged_changes() {
            self.store.update(|state| state.log.unlogged = Some(UnloggedChanges::Present));
        }
    }

    /// Records that the data is exactly that of the log which ends at `log_end`.
    pub fn end_unlogged_changes(&mut self, log_end: LogEnd) {
        self.source = Consistency::Exact;
        if self.durable().log.unlogged.is_some() {
            self.store.update(|state| state.log.unlogged = Some(UnloggedChanges::Until(log_end)));
        }
    }

    /// Checks whether the loaded files, which end at `log_end`, may be from before the changes ended.
    pub fn check_loaded_changes(&mut self, log_end: LogEnd) {
        if matches!(self.durable().log.unlogged, Some(UnloggedChanges::Until(end)) if log_end <= end) {
            self.note_unlogged_change();
        }
    }
}
