//! Which replication logs the data of a node comes from.

use crate::record::{optional, required};
use crate::{Fields, Missing};

/// A position in a replication log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The replication id.
    pub id: String,
    /// The number of bytes before it.
    pub offset: u64,
}

impl Position {
    /// Parses `id@offset`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Position> {
        let (id, offset) = text.split_once('@')?;
        Some(Position { id: id.to_owned(), offset: offset.parse().ok()? })
    }
}

/// The replication log of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// Its end.
    pub end: Position,
    /// Where it left the previous replication id, as after a promotion.
    pub previous_end: Option<Position>,
    /// Where each of its replication ids begins. Only Tanist reports that, in the section `debug`.
    pub starts: Vec<Position>,
}

impl History {
    pub(crate) fn read(fields: &Fields) -> Result<History, Missing> {
        let previous_end = || {
            let offset = optional::<u64>(fields, "second_repl_offset")?.checked_sub(1)?;
            Some(Position { id: optional(fields, "master_replid2")?, offset })
        };
        let starts = fields.get("tanist_replids").into_iter().flat_map(|ids| ids.split(' '));
        Ok(History {
            end: Position {
                id: required(fields, "master_replid")?,
                offset: required(fields, "master_repl_offset")?,
            },
            previous_end: previous_end(),
            starts: starts.filter_map(Position::parse).collect(),
        })
    }

    /// Returns the offset up to which it has this replication id, if it has or had that one.
    #[must_use]
    pub fn end_of(&self, id: &str) -> Option<u64> {
        let latest = [&self.end].into_iter().chain(&self.previous_end).map(|end| (&end.id, end.offset));
        let earlier = self.starts.windows(2).map(|pair| (&pair[0].id, pair[1].offset));
        latest.chain(earlier).filter(|(own, _)| *own == id).map(|(_, offset)| offset).max()
    }

    /// Whether it contains the whole of the other log.
    #[must_use]
    pub fn contains(&self, other: &History) -> bool {
        self.end_of(&other.end.id) >= Some(other.end.offset)
    }

    /// Whether it is a part or a branch of the other log, at most one promotion ago.
    #[must_use]
    pub fn branches_from(&self, other: &History) -> bool {
        [&other.end].into_iter().chain(&other.previous_end).any(|end| end.id == self.end.id)
    }

    /// Whether the two logs have a common beginning.
    #[must_use]
    pub fn is_related_to(&self, other: &History) -> bool {
        self.branches_from(other)
            || other.branches_from(self)
            || self.starts.iter().any(|own| other.starts.iter().any(|start| start.id == own.id))
    }
}
