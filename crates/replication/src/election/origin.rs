//! B7: whether the log of a node has anything in common with that of another node.

use super::ElectionState;

/// Where the log of a node comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Origin {
    /// The process began without a record of other nodes, and has neither followed a primary, nor had replicas, nor
    /// been elected. Its log says nothing about that of a group, however long it is.
    Newcomer,
    /// The same, and a member of quorum commit has taken it for its primary: it has lost its files, or has the
    /// address of a node that is gone.
    Sought,
    /// It shares its log with other nodes, or did so before a restart.
    Group,
}

impl ElectionState {
    /// Returns where the log comes from.
    #[must_use]
    pub fn origin(&self) -> Origin {
        self.origin
    }

    /// Records that this node has the log of a primary.
    pub fn note_stream(&mut self) {
        self.origin = Origin::Group;
    }

    /// Records that a member of quorum commit expects its primary at the address of this node.
    pub fn note_sought(&mut self) {
        if self.origin == Origin::Newcomer {
            self.origin = Origin::Sought;
        }
    }
}
