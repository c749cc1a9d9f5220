//! The order of the keys in the tables of a database.
//!
//! In a cluster, the leading bits of a key's hash are its slot. Each slot is then one range of the table, so listing it needs
//! no memory for each key. Slots can differ in size, so their keys are counted, and a random key is chosen by these counts.

use tanist_collections::table::{Found, Table};
use tanist_collections::{KeyHash, Mover, Seed};
use tanist_types::{HashSlot, Rng};

/// How the keys of a database are ordered.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyOrder {
    /// By their secret hashes.
    Hash,
    /// By their slots, and within each by their secret hashes.
    Slot,
}

/// The hash function for keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyHasher {
    pub(crate) seed: Seed,
    pub(crate) order: KeyOrder,
}

impl KeyHasher {
    /// Returns the hash of a key.
    #[inline]
    #[must_use]
    pub fn hash(self, key: &[u8]) -> KeyHash {
        // Unit tests leave out everything after a `#`, to get keys with the same hash.
        #[cfg(test)]
        let key = key.split(|&byte| byte == b'#').next().unwrap_or_default();
        let hash = self.seed.hash(key);
        match self.order {
            KeyOrder::Hash => hash,
            KeyOrder::Slot => KeyHash(HashSlot::of(key).start() | hash.0 >> HashSlot::BITS),
        }
    }
}

/// A table, and with [`KeyOrder::Slot`] the number of its entries in each slot.
#[derive(Debug)]
pub(crate) struct Index {
    table: Table,
    counts: Option<SlotCounts>,
}

impl std::ops::Deref for Index {
    type Target = Table;

    #[inline]
    fn deref(&self) -> &Table {
        &self.table
    }
}

impl Index {
    pub(crate) fn new(order: KeyOrder) -> Index {
        match order {
            KeyOrder::Hash => Index { table: Table::new(), counts: None },
            KeyOrder::Slot => Index {
                table: Table::with_uneven_prefix(HashSlot::BITS as u8),
                counts: Some(SlotCounts::default()),
            },
        }
    }

    /// Memory in bytes, without entries.
    pub(crate) fn bytes(&self) -> usize {
        self.table.bytes() + self.counts.as_ref().map_or(0, |counts| size_of_val(&*counts.0))
    }

    #[inline]
    pub(crate) fn insert(&mut self, hash: u64, address: u64, hash_of: &dyn Fn(u64) -> u64) {
        self.table.insert(hash, address, hash_of);
        if let Some(counts) = &mut self.counts {
            counts.add(HashSlot::at(hash), 1);
        }
    }

    #[inline]
    pub(crate) fn replace(&mut self, hash: u64, found: Found, address: u64) {
        self.table.replace(hash, found, address);
    }

    pub(crate) fn remove(&mut self, hash: u64, found: Found) {
        self.table.remove(hash, found);
        if let Some(counts) = &mut self.counts {
            counts.add(HashSlot::at(hash), -1);
            if self.table.is_empty() {
                *counts = SlotCounts::default();
            }
        }
    }

    pub(crate) fn defragment_at(&mut self, position: u64, mover: &mut Mover) {
        self.table.defragment_at(position, mover);
    }

    pub(crate) fn reserve(&mut self, len: usize) {
        self.table.reserve(len);
    }

    pub(crate) fn end_reserve(&mut self) {
        self.table.end_reserve();
    }

    /// Returns the number of entries in a slot; 0 with [`KeyOrder::Hash`].
    pub(crate) fn slot_len(&self, slot: HashSlot) -> usize {
        self.counts.as_ref().and_then(|counts| counts.0.get(slot.index())).copied().unwrap_or(0)
    }

    /// Returns a random address, all about equally likely.
    pub(crate) fn random(&self, rng: &mut Rng) -> Option<u64> {
        match &self.counts {
            Some(counts) if !self.table.is_empty() => {
                let slot = counts.slot_of_rank(rng.below(self.table.len() as u64) as usize);
                self.table.random_after(slot.start(), HashSlot::BITS, rng)
            }
            _ => self.table.random(rng),
        }
    }
}

/// Number of counts that one count of the next level sums up.
const FAN_OUT: usize = 32;
/// Where the counts of 1, 32 and 1024 slots begin, and the number of those slots.
const LEVELS: [(usize, usize); 3] =
    [(0, 1), (HashSlot::COUNT, FAN_OUT), (HashSlot::COUNT + HashSlot::COUNT / FAN_OUT, FAN_OUT * FAN_OUT)];

/// The counts of all [`LEVELS`]; empty while there are no entries.
#[derive(Debug, Default)]
struct SlotCounts(Box<[usize]>);

impl SlotCounts {
    #[inline]
    fn add(&mut self, slot: HashSlot, change: isize) {
        if self.0.is_empty() {
            self.0 = vec![0; LEVELS[2].0 + HashSlot::COUNT / LEVELS[2].1].into();
        }
        for (start, width) in LEVELS {
            let count = &mut self.0[start + slot.index() / width];
            *count = count.wrapping_add_signed(change);
        }
    }

    /// Returns the slot of the entry that has `rank` entries before it.
    fn slot_of_rank(&self, mut rank: usize) -> HashSlot {
        let mut slot = 0;
        for (start, width) in LEVELS.into_iter().rev() {
            while let Some(rest) = rank.checked_sub(self.0[start + slot / width]) {
                (rank, slot) = (rest, slot + width);
            }
        }
        HashSlot::new(slot as u16).unwrap_or(HashSlot::FIRST)
    }
}
