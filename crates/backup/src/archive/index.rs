//! What each segment records about the whole log before its end, so that a reader of the last one need not search the others.

use serde::{Deserialize, Serialize};

use super::clock::Clock;
use crate::log::Renames;
use crate::time::Second;

/// Number of flushes that an index keeps.
const MAX_FLUSHES: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Index {
    /// `flushes` has all from this offset on.
    pub(crate) since: u64,
    pub(crate) flushes: Vec<Flush>,
    /// The selected database; `None` if the log has selected none since the index began.
    pub(crate) database: Option<u32>,
    /// The highest number of databases that a primary has had.
    pub(crate) databases: u32,
    /// Those of all its primaries.
    pub(crate) renames: Renames,
    pub(crate) clock: Clock,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Flush {
    /// That of its entry.
    pub(crate) offset: u64,
    pub(crate) second: Second,
    /// See [`Index::database`].
    pub(crate) database: Option<u32>,
    pub(crate) command: String,
}

impl Index {
    pub(crate) fn note_flush(&mut self, flush: Flush) {
        self.flushes.push(flush);
        if self.flushes.len() > MAX_FLUSHES {
            self.since = self.flushes[0].offset + 1;
            let since = self.since;
            self.flushes.retain(|flush| flush.offset >= since);
        }
    }
}
