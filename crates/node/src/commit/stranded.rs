//! The keys whose changes wait for a disk that has failed (rule A4 in `docs/internals/invariants.md`).
//!
//! Reads continue during such a failure. A client that repeats its write must not find that one done, though, because a
//! crash would undo it. The keys are taken from the log when the disk fails, so they cost nothing while it works.

use std::collections::BTreeSet;
use tanist_types::LogPos;

/// The changes that a primary with `appendfsync always` has made, and cannot store.
#[derive(Debug, Default)]
pub(crate) struct Stranded {
    /// The keys of any database.
    keys: BTreeSet<Box<[u8]>>,
    /// A command such as `FLUSHALL` is among the changes.
    has_all_keys: bool,
    /// The end of the log and the number of changes by commands, if that is known, as of the last step.
    seen: Option<(LogPos, Option<u64>)>,
}

impl Stranded {
    /// Returns the position from which the log has entries to [add](Stranded::add), if it has any. Those of keys that have
    /// expired or were evicted since the failure confirm no write.
    pub(crate) fn advance(&mut self, durable: LogPos, end: LogPos, changes: Option<u64>) -> Option<LogPos> {
        match self.seen.replace((end, changes)) {
            None => Some(durable),
            Some((from, before)) => (before != changes).then_some(from),
        }
    }

    pub(crate) fn add(&mut self, key: &[u8]) {
        self.keys.insert(key.into());
    }

    pub(crate) fn add_all(&mut self) {
        self.has_all_keys = true;
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.has_all_keys || self.keys.contains(key)
    }
}
