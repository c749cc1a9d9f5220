//! The commit point: a position up to which a node has seen the log committed (rule ID5 in `docs/internals/invariants.md`).
//!
//! Elections never remove a committed entry, so a primary that lacks the commit point proves a fault, such as an old image of a disk.

use crate::Generation;
use std::fmt;
use tanist_types::{LogPos, ReplId};

/// The end of a committed entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CommitPoint {
    /// The generation in which it was committed.
    pub generation: Generation,
    /// Its replication id.
    pub history: ReplId,
    /// Its end.
    pub pos: LogPos,
}

impl CommitPoint {
    /// Parses `generation:history:position`.
    #[must_use]
    pub fn parse(text: &str) -> Option<CommitPoint> {
        let mut fields = text.split(':');
        let (generation, history) = (Generation::parse(fields.next()?)?, fields.next()?.parse().ok()?);
        Some(CommitPoint { generation, history, pos: LogPos(fields.next()?.parse().ok()?) })
    }
}

impl fmt::Display for CommitPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.generation, self.history, self.pos)
    }
}
