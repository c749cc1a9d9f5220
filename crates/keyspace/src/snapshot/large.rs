//! Large collections of a snapshot, emitted one after the other, in pieces.
//!
//! A large collection is added when the snapshot's walk reaches it, or earlier if it is about to change. The
//! walk then skips its entry. For a list, stream, document or filter, the snapshot gets a copy that shares the
//! nodes. A set, hash or sorted set stays in the keyspace and is tracked: its table saves the old values of changed
//! elements. If its entry is renamed or moved, the new location is recorded; if it is removed, the snapshot
//! takes ownership.
//!
//! Invariant: a [`Location::Live`] leads to the tracked collection with that id.

use super::part::{
    CollectionHead, CollectionInfo, NextPiece, Piece, SnapshotPart, emit_nodes, emit_table, freeze,
    node_info, table_info, tracked_mut, tracker_bytes,
};
use crate::access::Access;
use crate::databases::Databases;
use crate::entry::{EntryMut, OwnedEntry};
use crate::store::Store;
use std::collections::BTreeMap;
use tanist_collections::{DeferredFree, EmitProgress, KeyHash};
use tanist_types::{DbIndex, UnixMs};

/// See the module comment.
#[derive(Debug, Default)]
pub(super) struct LargeCollections {
    /// By id. Only the first may be partly emitted.
    all: BTreeMap<u64, Large>,
    last: u64,
    bytes: usize,
}

#[derive(Debug)]
struct Large {
    /// Database, key, expiry and usage bits when the snapshot began.
    db: DbIndex,
    key: Box<[u8]>,
    expiry: Option<UnixMs>,
    access: Access,
    /// Type and size when the snapshot began, if it has a hash table; `None` for the others.
    table: Option<CollectionInfo<'static>>,
    location: Location,
    begun: bool,
    next: NextPiece,
    /// Its part of [`LargeCollections::bytes`].
    bytes: usize,
}

/// Where the entry is.
#[derive(Debug)]
enum Location {
    /// In the keyspace.
    Live(DbIndex, KeyHash, Box<[u8]>),
    /// Owned by the snapshot.
    Owned(OwnedEntry),
}

impl LargeCollections {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Bytes that only the snapshot owns, without nodes that it keeps because the live collection has
    /// changed.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The number of tracked collections in the keyspace.
    pub(super) fn tracked(&self) -> usize {
        self.all.len() - self.owned_entries()
    }

    /// The number of entries that only the snapshot owns.
    pub(super) fn owned_entries(&self) -> usize {
        self.all.values().filter(|large| matches!(large.location, Location::Owned(_))).count()
    }

    /// Adds an entry that is no longer in the keyspace; `db` was its database when the snapshot began.
    pub(super) fn add_owned(&mut self, db: DbIndex, mut entry: OwnedEntry) {
        let id = self.next_id();
        if let Some(table) = tracked_mut(&mut entry.entry_mut()) {
            table.track(id);
        }
        let bytes = entry.entry().allocated() + tracker_bytes(entry.entry());
        self.insert_owned(id, db, entry, bytes);
    }

    /// Adds the collection of an entry that stays in the keyspace, in database `now`.
    pub(super) fn track(&mut self, db: DbIndex, now: DbIndex, h: KeyHash, entry: &mut EntryMut<'_>) {
        let id = self.next_id();
        if let Some((frozen, bytes)) = freeze(entry) {
            return self.insert_owned(id, db, frozen, bytes);
        }
        let Some(table) = tracked_mut(entry) else { unreachable!("a large collection has nodes or a table") };
        table.track(id);
        let view = entry.entry();
        let location = Location::Live(now, h, view.key().into());
        let (key, expiry, access, table) =
            (view.key().into(), view.expiry(), view.access(), table_info(view));
        let bytes = tracker_bytes(view);
        self.add(
            id,
            Large {
                db,
                key,
                expiry,
                access,
                table,
                location,
                begun: false,
                next: NextPiece::default(),
                bytes,
            },
        );
    }

    /// Adds a collection that the walk has found in database `db`. `now` is the database's current index, or
    /// `None` if only the snapshot owns its store.
    pub(super) fn add_found(
        &mut self,
        store: &mut Store,
        now: Option<DbIndex>,
        db: DbIndex,
        (h, key): (KeyHash, &[u8]),
    ) {
        let Some(mut slot) = store.slot(key, h) else { unreachable!("the walk has just found this key") };
        match now {
            Some(now) => slot.edit(|entry| self.track(db, now, h, entry)),
            None => {
                let entry = slot.remove();
                self.add_owned(db, entry);
            }
        }
    }

    fn insert_owned(&mut self, id: u64, db: DbIndex, entry: OwnedEntry, bytes: usize) {
        let view = entry.entry();
        let (key, expiry, access, table) =
            (view.key().into(), view.expiry(), view.access(), table_info(view));
        let location = Location::Owned(entry);
        self.add(
            id,
            Large {
                db,
                key,
                expiry,
                access,
                table,
                location,
                begun: false,
                next: NextPiece::default(),
                bytes,
            },
        );
    }

    fn add(&mut self, id: u64, large: Large) {
        self.bytes += large.bytes;
        self.all.insert(id, large);
    }

    fn next_id(&mut self) -> u64 {
        self.last += 1;
        self.last
    }

    /// Takes ownership of the removed entry of a tracked collection.
    pub(super) fn take_over(&mut self, id: u64, entry: OwnedEntry) {
        let Some(large) = self.all.get_mut(&id) else { unreachable!("a tracked collection is in the map") };
        let bytes = entry.entry().allocated() + tracker_bytes(entry.entry());
        large.location = Location::Owned(entry);
        self.bytes = self.bytes + bytes - large.bytes;
        large.bytes = bytes;
    }

    /// Records the new location of a tracked collection.
    pub(super) fn moved(&mut self, id: u64, db: DbIndex, h: KeyHash, key: &[u8]) {
        let Some(large) = self.all.get_mut(&id) else { unreachable!("a tracked collection is in the map") };
        large.location = Location::Live(db, h, key.into());
    }

    /// Records how much memory a tracked collection uses for the snapshot after a change.
    pub(super) fn note_bytes(&mut self, id: u64, bytes: usize) {
        if let Some(large) = self.all.get_mut(&id) {
            self.bytes = self.bytes + bytes - large.bytes;
            large.bytes = bytes;
        }
    }

    /// Records that two databases were swapped.
    pub(super) fn swap(&mut self, a: DbIndex, b: DbIndex) {
        for large in self.all.values_mut() {
            if let Location::Live(db, ..) = &mut large.location {
                *db = match *db {
                    db if db == a => b,
                    db if db == b => a,
                    db => db,
                };
            }
        }
    }

    /// Takes ownership of the tracked collections in a database whose store is being dropped.
    pub(super) fn take_tracked(&mut self, db: DbIndex, store: &mut Store) {
        let mut removed = Vec::new();
        for (&id, large) in &self.all {
            if let Location::Live(at, h, key) = &large.location
                && *at == db
                && let Some(slot) = store.slot(key, *h)
            {
                removed.push((id, slot.remove()));
            }
        }
        removed.into_iter().for_each(|(id, entry)| self.take_over(id, entry));
    }

    /// Stops tracking the collections that are still in the keyspace. Returns the memory to free.
    pub(super) fn untrack(&mut self, dbs: &mut Databases) -> Vec<DeferredFree> {
        let mut garbage = Vec::new();
        for large in self.all.values() {
            if let Location::Live(db, h, key) = &large.location
                && let store = &mut dbs[*db].store
                && let Some(mut slot) = store.slot(key, *h)
            {
                let untracked = slot.edit(|entry| tracked_mut(entry)?.untrack());
                garbage.extend(untracked);
            }
        }
        garbage
    }

    /// Emits pieces of about `budget` bytes, one collection after the other; with `only_begun` only the rest
    /// of a partly emitted one. Returns the remaining budget. Finished entries that the snapshot owns are
    /// moved to `deferred_free`; `emitted` counts all finished ones.
    pub(super) fn emit(
        &mut self,
        dbs: &mut Databases,
        budget: usize,
        only_begun: bool,
        emit: &mut dyn FnMut(DbIndex, SnapshotPart<'_>),
        (deferred_free, emitted): (&mut Vec<OwnedEntry>, &mut u64),
    ) -> usize {
        let mut left = budget;
        while left > 0
            && let Some(mut first) = self.all.first_entry()
            && (first.get().begun || !only_begun)
        {
            let large = first.get_mut();
            let db = large.db;
            if !large.begun {
                large.begun = true;
                left = left.saturating_sub(large.key.len() + 16);
                emit(db, SnapshotPart::Begin(large.head()));
            }
            let (progress, bytes) =
                large.emit_pieces(dbs, left, &mut |piece| emit(db, SnapshotPart::Piece(piece)));
            self.bytes = self.bytes + bytes - large.bytes;
            large.bytes = bytes;
            left = progress.left;
            if progress.over {
                let large = first.remove();
                emit(db, SnapshotPart::End(large.head().outline));
                *emitted += 1;
                self.bytes -= large.bytes;
                if let Location::Owned(entry) = large.location {
                    deferred_free.push(entry);
                }
            }
        }
        left
    }
}

impl Large {
    fn head(&self) -> CollectionHead<'_> {
        let nodes = match &self.location {
            Location::Owned(entry) => node_info(entry.entry()),
            Location::Live(..) => None,
        };
        let Some(outline) = self.table.or(nodes) else {
            unreachable!("a collection without a table is owned by the snapshot")
        };
        CollectionHead { key: &self.key, expiry: self.expiry, access: self.access, outline }
    }

    /// Emits more pieces. Returns the progress and the collection's new memory use.
    fn emit_pieces(
        &mut self,
        dbs: &mut Databases,
        budget: usize,
        emit: &mut dyn FnMut(Piece<'_>),
    ) -> (EmitProgress, usize) {
        match (&mut self.location, self.table) {
            (Location::Owned(entry), None) => {
                (emit_nodes(entry.entry(), &mut self.next, budget, emit), self.bytes)
            }
            (Location::Owned(entry), Some(outline)) => {
                let progress = emit_table(&mut entry.entry_mut(), outline, budget, emit);
                (progress, entry.entry().allocated() + tracker_bytes(entry.entry()))
            }
            (Location::Live(db, h, key), Some(outline)) => {
                let store = &mut dbs[*db].store;
                let Some(mut slot) = store.slot(key, *h) else {
                    unreachable!("a live collection is in its database")
                };
                slot.edit(|entry| {
                    let progress = emit_table(entry, outline, budget, emit);
                    (progress, tracker_bytes(entry.entry()))
                })
            }
            (Location::Live(..), None) => {
                unreachable!("a collection without a table is owned by the snapshot")
            }
        }
    }
}
