//! Finds the keys that a log has touched since a position, which are those of a difference (rules D1 and D2).
//!
//! A key stands for that name in all databases, so `SELECT`, `MOVE` and `COPY ... DB` need no rules of their own. Keys that
//! a command only reads are included: a key too many is copied without harm.

use super::apply::{BATCH, Kind, LIMITS, logged_command};
use crate::command::Family;
use crate::keys;
use crate::table::CommandTable;
use tanist_keyspace::{KeySet, Keyspace};
use tanist_replication::{Backlog, MAX_TAIL_KEY};
use tanist_resp::{Args, Batch};
use tanist_types::{DbIndex, LogPos};
use thiserror::Error;

/// Maximum number of keys, counted in each database that is in use. The replica replaces all of them in one step.
const MAX_KEYS: usize = 500_000;
/// Maximum size of their names, in bytes. The primary encodes them in one step.
const MAX_NAMES: usize = 16 << 20;
/// The replica loads the values next to its data. They may take this many bytes, or this fraction of the data.
const MIN_VALUES_LIMIT: usize = 16 << 20;
const VALUES_DIVISOR: usize = 8;
/// Up to this many keys and bytes of values, a difference can be encoded in one step.
const MAX_SMALL: (usize, usize) = (50_000, 8 << 20);
/// Maximum number of log bytes to search. It also ends a search that is slower than the writers.
const MAX_LOG: u64 = 128 << 20;

/// Why a difference cannot replace a full resync.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub(crate) enum NoDifference {
    #[error(
        "the writes that only one of the two nodes has exceed repl-backlog-size, or were loaded as a snapshot"
    )]
    BeyondBacklog,
    #[error("only one of the two nodes has run '{0}', which is not confined to keys")]
    Unconfined(&'static str),
    #[error("only one of the two nodes has run a command that is not known here")]
    Unreadable,
    #[error("too much data differs between the two nodes")]
    TooLarge,
    #[error("the data has changes that were not replicated")]
    Altered,
}

/// A search of the log, and the keys so far.
pub(crate) struct TouchedKeys {
    fork: LogPos,
    /// The next byte to read, and the bytes before it that are no complete command yet.
    next: LogPos,
    unparsed: Vec<u8>,
    batch: Batch,
    found: Found,
}

#[derive(Default)]
struct Found {
    keys: KeySet,
    /// What counts towards [`MAX_KEYS`].
    count: usize,
    /// The memory that their values had when they were added, in bytes.
    value_bytes: usize,
}

impl TouchedKeys {
    /// Begins a search at the start of an entry.
    pub(crate) fn since(fork: LogPos) -> TouchedKeys {
        TouchedKeys { fork, next: fork, unparsed: Vec::new(), batch: Batch::new(), found: Found::default() }
    }

    /// Whether the keys so far can be encoded in one step.
    pub(crate) fn is_small(&self) -> bool {
        self.found.count <= MAX_SMALL.0 && self.found.value_bytes <= MAX_SMALL.1
    }

    pub(crate) fn into_keys(self) -> KeySet {
        self.found.keys
    }

    /// Adds the keys of another log.
    pub(crate) fn extend<'k>(
        &mut self,
        mut keys: impl Iterator<Item = &'k [u8]>,
        data: &Keyspace,
    ) -> Result<(), NoDifference> {
        let databases = data.filled_databases();
        keys.try_for_each(|key| self.found.add(key, data, &databases))?;
        self.found.check_values(data)
    }

    /// Searches up to `size` more bytes. Returns whether it has reached the end of the log.
    pub(crate) fn search(
        &mut self,
        backlog: &Backlog,
        table: &CommandTable,
        data: &Keyspace,
        size: usize,
    ) -> Result<bool, NoDifference> {
        self.next = backlog.read(self.next, size, &mut self.unparsed).ok_or(NoDifference::BeyondBacklog)?;
        if backlog.end().0 - self.fork.0 > MAX_LOG {
            return Err(NoDifference::TooLarge);
        }
        let (databases, mut rest) = (data.filled_databases(), &self.unparsed[..]);
        while let consumed @ 1.. =
            self.batch.parse(rest, &LIMITS, BATCH).map_err(|_| NoDifference::Unreadable)?.consumed
        {
            for index in 0..self.batch.len() {
                visit_keys(table, self.batch.args(index, rest), &mut |key| {
                    self.found.add(key, data, &databases)
                })?;
            }
            rest = &rest[consumed..];
        }
        self.unparsed.drain(..self.unparsed.len() - rest.len());
        self.found.check_values(data)?;
        let has_ended = self.next == backlog.end();
        if has_ended && !self.unparsed.is_empty() { Err(NoDifference::Unreadable) } else { Ok(has_ended) }
    }
}

impl Found {
    fn add(&mut self, key: &[u8], data: &Keyspace, databases: &[DbIndex]) -> Result<(), NoDifference> {
        if key.len() > MAX_TAIL_KEY || self.count > MAX_KEYS || self.keys.list().as_bytes().len() > MAX_NAMES
        {
            return Err(NoDifference::TooLarge);
        }
        let hash = data.hash(key);
        if self.keys.insert(key, hash) {
            let entries = databases.iter().filter_map(|db| data.db(*db).find(key, hash));
            self.value_bytes += entries.map(|entry| entry.allocated()).sum::<usize>();
            self.count += databases.len().max(1);
        }
        Ok(())
    }

    fn check_values(&self, data: &Keyspace) -> Result<(), NoDifference> {
        let limit = MIN_VALUES_LIMIT.max(data.used_memory() / VALUES_DIVISOR);
        if self.value_bytes > limit { Err(NoDifference::TooLarge) } else { Ok(()) }
    }
}

/// Passes the keys of a logged command to `visit`. What the notes in a `PING` change is part of every snapshot.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn visit_keys(
    table: &CommandTable,
    logged: Args<'_, '_>,
    visit: &mut dyn FnMut(&[u8]) -> Result<(), NoDifference>,
) -> Result<(), NoDifference> {
    if Kind::of(logged.at(0)) != Kind::Other {
        return Ok(());
    }
    let (command, args) = logged_command(table, logged).ok_or(NoDifference::Unreadable)?;
    if matches!(command.full_name, "select" | "publish" | "spublish") {
        return Ok(());
    }
    // Old versions of Redis log scripts, which need not declare their keys.
    if command.keys.is_empty() || command.family == Family::Scripting {
        return Err(NoDifference::Unconfined(command.full_name));
    }
    let mut result = Ok(());
    let found = keys::visit(command, args, &mut |key| {
        if result.is_ok() {
            result = visit(args.at(key.index));
        }
    });
    found.map_or(Err(NoDifference::Unreadable), |()| result)
}
