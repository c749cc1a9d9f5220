//! Point-in-time snapshots while writes continue, without `fork` and without copying all data.
//!
//! The snapshot walks the databases one after the other, in the order of hashes, so an entry has been emitted
//! if its hash is below the cursor. Before an entry ahead of the cursor changes or a key is created there, its
//! hash is recorded ([`Snapshot::claim`]) and the old value saved ([`Snapshot::save`]). The walk skips the
//! recorded hashes. A flushed database is handed over as a whole ([`Snapshot::take_flushed`]).
//!
//! Large collections are emitted in pieces and never copied as a whole; see [`large`].
//!
//! Extra memory: old values until they are emitted, which happens before the walk continues, and 8 to 18
//! bytes for each key changed after the cursor, freed once the cursor has passed it. The same applies to
//! elements of large collections.
//!
//! A recorded hash stands for all keys that have it: when it is recorded, the old values of all of them are
//! saved ([`Snapshot::save_copy`]). So the snapshot is exact even if keys have the same 64-bit hash.

mod large;
mod part;
mod queue;
mod selection;

use crate::databases::Databases;
use crate::entry::{Entry, EntryMut, OwnedEntry};
use crate::store::Store;
use crate::value::{StrRef, ValueRef};
use large::LargeCollections;
use queue::Queue;
use tanist_collections::{DeferredFree, KeyHash, SkipSet};
use tanist_types::DbIndex;

pub use part::{CollectionHead, CollectionInfo, Piece, SnapshotPart};
pub(crate) use part::{tracker, tracker_bytes};
pub(crate) use selection::Selection;

/// Index of a database in the snapshot's walk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct DbSlot(usize);

/// See the module comment.
#[derive(Debug)]
pub(crate) struct Snapshot {
    databases: Vec<Database>,
    /// The keys to which it is limited, if any.
    only: Option<Selection>,
    /// The database that is being walked.
    at: DbSlot,
    /// Position in that database: entries with lower hashes have been emitted.
    cursor: u64,
    /// The memory for the databases after that one, in bytes.
    later_bytes: usize,
    /// Old values to emit.
    queue: Queue,
    large: LargeCollections,
    /// Collections with more bytes are emitted in pieces.
    piece_threshold: usize,
    emitted: u64,
    total: u64,
}

#[derive(Debug)]
struct Database {
    /// Its index when the snapshot began, and after the swaps since.
    index: DbIndex,
    current_index: DbIndex,
    len: usize,
    volatile: usize,
    /// The old store, if the database was flushed after the snapshot began.
    detached: Option<Store>,
    /// Hashes that the walk skips.
    skip_set: SkipSet,
}

impl Database {
    fn bytes(&self) -> usize {
        self.skip_set.bytes() + self.detached.as_ref().map_or(0, Store::bytes)
    }
}

/// Progress of a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SnapshotProgress {
    /// Whether all entries have been emitted; the snapshot has ended then.
    pub done: bool,
    /// Entries emitted so far.
    pub emitted: u64,
    /// Entries in the snapshot.
    pub total: u64,
}

impl Snapshot {
    /// Starts a snapshot and assigns a slot to each database that is not empty. Collections over
    /// `piece_threshold` bytes are emitted in pieces.
    pub(crate) fn begin(dbs: &mut Databases, only: Option<Selection>, piece_threshold: usize) -> Snapshot {
        let mut databases = Vec::new();
        for index in (0..dbs.len() as u16).map(DbIndex) {
            let db = &mut dbs[index];
            db.snapshot_slot = (!db.is_empty()).then_some(DbSlot(databases.len()));
            if !db.is_empty() {
                let (len, volatile) = (db.len(), db.expires_len());
                databases.push(Database {
                    index,
                    current_index: index,
                    len,
                    volatile,
                    detached: None,
                    skip_set: SkipSet::for_len(len),
                });
            }
        }
        let total = databases.iter().map(|db| db.len as u64).sum();
        let (queue, large) = (Queue::default(), LargeCollections::default());
        Snapshot {
            databases,
            only,
            at: DbSlot(0),
            cursor: 0,
            later_bytes: 0,
            queue,
            large,
            piece_threshold,
            emitted: 0,
            total,
        }
    }

    /// Lets the walk skip a hash that is ahead of it. Returns true the first time: then the caller must save
    /// the old value, if there is one.
    #[inline]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn claim(&mut self, slot: DbSlot, h: KeyHash) -> bool {
        (slot > self.at || slot == self.at && h.0 >= self.cursor)
            && self.only.as_ref().is_none_or(|only| only.contains(h))
            && self.change(slot, |db| db.skip_set.insert(h))
    }

    /// Changes what is kept for a database, and counts its memory.
    #[inline]
    fn change<R>(&mut self, slot: DbSlot, change: impl FnOnce(&mut Database) -> R) -> R {
        let db = &mut self.databases[slot.0];
        if slot <= self.at {
            return change(db);
        }
        self.later_bytes -= db.bytes();
        let result = change(db);
        self.later_bytes += db.bytes();
        result
    }

    /// Saves the old value of an entry whose hash was claimed.
    pub(crate) fn save(&mut self, slot: DbSlot, old: OwnedEntry) {
        let index = self.databases[slot.0].index;
        if self.is_large(old.entry()) {
            self.large.add_owned(index, old);
        } else {
            self.queue.push(index, old);
        }
    }

    /// Saves the old value of an entry whose hash was claimed and that stays in database `now`.
    pub(crate) fn save_copy(&mut self, slot: DbSlot, h: KeyHash, now: DbIndex, entry: &mut EntryMut<'_>) {
        if self.is_large(entry.entry()) {
            self.track_large(slot, h, now, entry);
        } else {
            self.queue.push(self.databases[slot.0].index, entry.entry().duplicate());
        }
    }

    /// Whether an entry must be passed to [`Snapshot::track_large`] instead of being copied.
    #[inline]
    pub(crate) fn is_large(&self, entry: Entry<'_>) -> bool {
        part::is_large(entry, self.piece_threshold)
    }

    /// Registers a large collection whose hash was claimed and that stays in the keyspace, in database `now`.
    pub(crate) fn track_large(&mut self, slot: DbSlot, h: KeyHash, now: DbIndex, entry: &mut EntryMut<'_>) {
        self.large.track(self.databases[slot.0].index, now, h, entry);
    }

    /// Takes ownership of the removed entry of tracked collection `id`.
    pub(crate) fn take_over(&mut self, id: u64, entry: OwnedEntry) {
        self.large.take_over(id, entry);
    }

    /// Records the new database and key of a tracked collection.
    pub(crate) fn moved(&mut self, id: u64, db: DbIndex, h: KeyHash, key: &[u8]) {
        self.large.moved(id, db, h, key);
    }

    /// Records how much memory a tracked collection uses for the snapshot after a change.
    pub(crate) fn note_bytes(&mut self, id: u64, bytes: usize) {
        self.large.note_bytes(id, bytes);
    }

    /// Records that two databases were swapped.
    pub(crate) fn swap(&mut self, dbs: &Databases, a: DbIndex, b: DbIndex) {
        for index in [a, b] {
            dbs[index].snapshot_slot.inspect(|slot| self.databases[slot.0].current_index = index);
        }
        self.large.swap(a, b);
    }

    /// Takes the tracked collections out of a database that is being flushed.
    pub(crate) fn take_tracked(&mut self, db: DbIndex, store: &mut Store) {
        self.large.take_tracked(db, store);
    }

    /// Stops tracking the collections that are still in the keyspace, when the snapshot is aborted. Returns
    /// the memory to free.
    pub(crate) fn untrack(&mut self, dbs: &mut Databases) -> Vec<DeferredFree> {
        self.large.untrack(dbs)
    }

    /// Takes ownership of a flushed database. Returns it if all its entries have been emitted.
    pub(crate) fn take_flushed(&mut self, slot: DbSlot, store: Store) -> Option<Store> {
        if slot < self.at {
            return Some(store);
        }
        self.change(slot, |db| db.detached = Some(store));
        None
    }

    /// The number of entries that only the snapshot owns.
    pub(crate) fn owned_entries(&self) -> usize {
        let detached = self.databases.iter().filter_map(|db| db.detached.as_ref());
        self.queue.len() + self.large.owned_entries() + detached.map(Store::len).sum::<usize>()
    }

    /// The number of tracked collections in the keyspace.
    pub(crate) fn tracked(&self) -> usize {
        self.large.tracked()
    }

    /// Bytes that only the snapshot owns.
    pub(crate) fn bytes(&self) -> usize {
        let walked = self.databases.get(self.at.0).map_or(0, Database::bytes);
        self.queue.bytes() + self.large.bytes() + walked + self.later_bytes
    }

    /// Panics unless the memory of the databases is counted correctly. Slow: for tests.
    pub(crate) fn check(&self) {
        assert_eq!(
            self.later_bytes,
            self.databases.iter().skip(self.at.0 + 1).map(Database::bytes).sum::<usize>()
        );
    }

    /// Index, number of keys and number of keys with an expiry of each database when the snapshot began.
    pub(crate) fn counts(&self) -> impl Iterator<Item = (DbIndex, usize, usize)> {
        self.databases.iter().map(|db| (db.index, db.len, db.volatile))
    }

    /// Emits entries and pieces of about `budget` bytes. Flushed stores that are finished are moved to
    /// `garbage`, finished entries of large collections to `deferred_free`.
    pub(crate) fn next(
        &mut self,
        dbs: &mut Databases,
        budget: usize,
        emit: &mut dyn FnMut(DbIndex, SnapshotPart<'_>),
        garbage: &mut Vec<Store>,
        deferred_free: &mut Vec<OwnedEntry>,
    ) -> SnapshotProgress {
        let mut left = self.large.emit(dbs, budget, true, emit, (deferred_free, &mut self.emitted));
        while left > 0 {
            let Some((index, entry)) = self.queue.pop() else { break };
            left = left.saturating_sub(cost(entry.entry()));
            self.emitted += 1;
            emit(index, SnapshotPart::Entry(entry.entry()));
        }
        while left > 0 && self.at.0 < self.databases.len() {
            left = self.walk(dbs, left, emit, deferred_free);
            if left > 0 {
                let db = &mut self.databases[self.at.0];
                garbage.extend(db.detached.take());
                db.skip_set = SkipSet::for_len(0);
                self.at.0 += 1;
                self.later_bytes -= self.databases.get(self.at.0).map_or(0, Database::bytes);
                self.cursor = 0;
            }
        }
        self.large.emit(dbs, left, false, emit, (deferred_free, &mut self.emitted));
        let done = self.at.0 == self.databases.len() && self.queue.is_empty() && self.large.is_empty();
        SnapshotProgress { done, emitted: self.emitted, total: self.total }
    }

    /// Continues the walk in the current database. Returns the remaining budget: zero unless the database is
    /// finished.
    fn walk(
        &mut self,
        dbs: &mut Databases,
        budget: usize,
        emit: &mut dyn FnMut(DbIndex, SnapshotPart<'_>),
        deferred_free: &mut Vec<OwnedEntry>,
    ) -> usize {
        let mut left = budget;
        let mut large = Vec::new();
        loop {
            // Emits the collections found so far first, so that few are tracked at a time.
            left = self.large.emit(dbs, left, false, emit, (deferred_free, &mut self.emitted));
            if left == 0 {
                return 0;
            }
            if let Some(only) = &self.only {
                let Some(first) = only.first_from(self.cursor) else { return left };
                self.cursor = first;
            }
            let Database { index, current_index, detached, skip_set, .. } = &mut self.databases[self.at.0];
            let (store, live) = match detached {
                Some(store) => (store, None),
                None => (&mut dbs[*current_index].store, Some(*current_index)),
            };
            // Each bucket costs a little, so that a run of empty ones is bounded too.
            left = left.saturating_sub(16);
            let (piece_threshold, only) = (self.piece_threshold, &self.only);
            let next = store.visit(self.cursor, &mut |entry| {
                if !skip_set.is_empty() && skip_set.contains(store.hash(entry)) {
                    return;
                }
                // The selected keys share their buckets with others.
                if only.as_ref().is_some_and(|only| !only.contains(store.hash(entry))) {
                    return;
                }
                if part::is_large(entry, piece_threshold) {
                    large.push((store.hash(entry), Box::<[u8]>::from(entry.key())));
                } else {
                    left = left.saturating_sub(cost(entry));
                    self.emitted += 1;
                    emit(*index, SnapshotPart::Entry(entry));
                }
            });
            for (h, key) in large.drain(..) {
                self.large.add_found(store, live, *index, (h, &key));
            }
            let Some(position) = next else { return left.max(1) };
            self.cursor = position;
            skip_set.forget_before(position);
        }
    }
}

/// The cost of an entry in the budget: about its serialized size in bytes.
fn cost(entry: Entry<'_>) -> usize {
    let value = match entry.value() {
        ValueRef::Str(StrRef::Bytes(bytes)) => bytes.len(),
        ValueRef::Str(StrRef::Int(_)) => 8,
        ValueRef::List(list) => list.expanded_bytes(),
        _ => entry.external_bytes(),
    };
    entry.key().len() + value + 8
}

#[cfg(test)]
mod tests;
