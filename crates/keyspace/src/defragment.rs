//! A pass over all keys that moves their allocations, in steps between which the data may change.
//!
//! No value changes, so a running snapshot needs nothing. Keys that are renamed or added meanwhile may be left out.

use crate::entry::EntryMut;
use crate::keyspace::Keyspace;
use crate::store::Store;
use tanist_collections::bloom::BloomFilter;
use tanist_collections::{Collection, Hash, List, Mover, Set, SortedSet, Stream};
use tanist_json::Document;
use tanist_types::DbIndex;

/// The position of a pass.
#[derive(Debug, Default)]
pub struct DefragPass {
    db: u16,
    /// The next bucket of that database; `None` after the last one.
    position: Option<u64>,
    /// The collections of the last bucket that were not finished, and where each continues.
    unfinished: Vec<(Box<[u8]>, u64)>,
    /// Number of keys of which something was moved in their first step.
    pub moved_keys: u64,
    /// Number of the other keys.
    pub kept_keys: u64,
}

impl DefragPass {
    /// Begins at the first key.
    #[must_use]
    pub fn new() -> DefragPass {
        DefragPass { position: Some(0), ..DefragPass::default() }
    }

    /// Continues until the budget is spent. Returns whether the pass has ended.
    pub fn step(&mut self, data: &mut Keyspace, mover: &mut Mover) -> bool {
        while self.db < data.databases() && !mover.is_spent() {
            let store = &mut data.db_mut(DbIndex(self.db)).db.store;
            if let Some((key, from)) = self.unfinished.pop() {
                let hash = store.hash_key(&key);
                let next = store
                    .slot(&key, hash)
                    .and_then(|mut slot| slot.edit(|entry| move_value(entry, from, mover)));
                self.unfinished.extend(next.map(|next| (key, next)));
            } else if let Some(position) = self.position {
                self.position = self.move_bucket(store, position, mover);
            } else {
                (self.db, self.position) = (self.db + 1, Some(0));
            }
            mover.spend(1);
        }
        self.db >= data.databases()
    }

    fn move_bucket(&mut self, store: &mut Store, position: u64, mover: &mut Mover) -> Option<u64> {
        store.defragment_bucket(position, mover, |mut slot, mover| {
            let before = mover.moved;
            if slot.entry().external_bytes() > 0
                && let Some(next) = slot.edit(|entry| move_value(entry, 0, mover))
            {
                self.unfinished.push((slot.entry().key().into(), next));
            }
            if mover.takes(slot.entry().allocated() - slot.entry().external_bytes()) {
                let expiry = slot.entry().expiry();
                slot.reallocate(expiry);
            }
            *if mover.moved > before { &mut self.moved_keys } else { &mut self.kept_keys } += 1;
        })
    }
}

/// Moves what an entry has outside of its own allocation. Returns where to continue.
fn move_value(entry: &mut EntryMut<'_>, from: u64, mover: &mut Mover) -> Option<u64> {
    // A shared string is not moved. It has its own pages, or on arm64 at most three neighbours in its slab.
    if entry.entry().is_long() {
        entry.with_long(|bytes| mover.vec(bytes));
    }
    None.or_else(|| entry.collection_mut::<List>()?.defragment(from, mover))
        .or_else(|| entry.collection_mut::<Set>()?.defragment(from, mover))
        .or_else(|| entry.collection_mut::<Hash>()?.defragment(from, mover))
        .or_else(|| entry.collection_mut::<SortedSet>()?.defragment(from, mover))
        .or_else(|| entry.collection_mut::<Stream>()?.defragment(from, mover))
        .or_else(|| entry.collection_mut::<Document>()?.defragment(from, mover))
        .or_else(|| entry.collection_mut::<BloomFilter>()?.defragment(from, mover))
}
