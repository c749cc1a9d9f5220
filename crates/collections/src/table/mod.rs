//! Hash table of addresses, ordered by hash, in buckets of one cache line. No operation pauses for long.
//!
//! The leading bits of the hash select a segment through a `directory`. The next 16 bits, the tag, select
//! the home bucket in it (`tag × buckets / 65536`) and exclude most other entries without reading them.
//! Because home buckets ascend with tags, a segment is resized in steps of about a fifth without reading
//! entries. At 64 to 128 buckets it is split by one more bit, which reads the keys of at most about 1,150
//! entries: the longest pause, tens of microseconds. Since hashes are uniform, segments are about equally
//! full; each has its own maximum size, so that they are not all split at the same time.
//!
//! The leading bits may be uneven instead, such as the slot of a key. A segment that they do not determine has one bucket,
//! so that the tags in all larger segments are uniform.
//!
//! Scans are in hash order. A scan position is a hash: everything before it has been visited, however the
//! table has changed since. `SCAN` and snapshots rely on this.
//!
//! The table stores addresses only; a caller that inserts passes a function from address to hash, for splits.
//!
//! Invariants ([`Table::check`]): the entries of a segment share its prefix; a word's tag is that of its
//! entry's hash; an entry is at most `MAX_DISPLACEMENT` buckets after its home bucket, and the
//! buckets from there up to the one before it are marked as overflowed; all directory slots with a segment's
//! prefix contain that segment; counts are correct.
//!
//! The `unsafe` code relies on this: no copy of a segment leaves the table, so `&mut Table` excludes all other
//! references to its buckets.
#![allow(unsafe_code)]

mod bucket;
mod directory;
mod segment;

use crate::mover::Mover;
use bucket::{Bucket, TaggedAddress, WORDS};
use directory::Directory;
use segment::{Segment, Spot, buckets_with_free_slots, limit, next_size};

pub(crate) use segment::prefetch;
use tanist_types::Rng;

/// A segment is merged with its sibling if both together have at most this many entries.
const MERGE_AT: usize = 400;
/// [`Table::reserve`] plans with at most this many entries per segment, so that hardly any must be split.
const MAX_RESERVED_PER_SEGMENT: usize = 420;
/// Maximum depth of a segment, so that scan positions fit a cursor; enough for four billion segments.
const MAX_DEPTH: u8 = 32;

/// See the module's documentation.
#[derive(Debug)]
pub struct Table {
    root: Directory,
    len: usize,
    bytes: usize,
    /// Number of buckets that a segment with one bucket grows to; see [`Table::reserve`].
    second_size: u16,
    /// Number of leading hash bits that are not uniform.
    uneven_bits: u8,
}

/// Position of an address in the table; valid until the table changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Found {
    spot: Spot,
    /// The address found.
    pub address: u64,
}

impl Default for Table {
    fn default() -> Table {
        Table::new()
    }
}

impl Table {
    /// Makes an empty table.
    pub fn new() -> Table {
        Table::with_uneven_prefix(0)
    }

    /// Makes an empty table for hashes that are uniform only after this number of leading bits.
    pub fn with_uneven_prefix(uneven_bits: u8) -> Table {
        let segment = Segment::empty(0, 1);
        let root = Directory::new(0, segment);
        Table { bytes: segment.bytes() + root.bytes(), root, len: 0, second_size: 0, uneven_bits }
    }

    /// Prepares an empty table for `len` addresses: it gets all segments at once, so that none is split later.
    /// Each has a single bucket until it grows to its final size. So a number that is too high costs little
    /// memory: less than half a byte per address. Unless it is exact, call [`Table::end_reserve`] after the insertions.
    pub fn reserve(&mut self, len: usize) {
        if !self.is_empty() || len <= MAX_RESERVED_PER_SEGMENT || self.uneven_bits > 0 {
            return;
        }
        let segments = len.div_ceil(MAX_RESERVED_PER_SEGMENT).next_power_of_two();
        let depth = (segments.ilog2() as u8).min(MAX_DEPTH);
        let root = Directory::of_empty_segments(0, depth);
        let bytes = root.all_bytes() + (size_of::<Bucket>() << depth);
        *self =
            Table { root, len: 0, bytes, second_size: buckets_with_free_slots(len >> depth), uneven_bits: 0 };
    }

    /// Frees what was reserved and not used.
    pub fn end_reserve(&mut self) {
        self.second_size = 0;
        let mut at = Some(0);
        while let Some(hash) = at {
            let segment = *self.root.segment_mut(hash);
            if usize::from(segment.count) * 2 < usize::from(segment.buckets()) * WORDS {
                self.shrink(hash);
            }
            at = (hash | self.root.segment(hash).suffix_bits()).checked_add(1);
        }
    }

    /// Whether the table is empty.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Number of addresses.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Memory of the table itself in bytes, without entries.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Prefetches the home bucket of a hash.
    // Must be inlined: in a loop over many hashes, a call between two prefetches would delay the second one.
    #[inline(always)]
    pub fn prefetch(&self, hash: u64) {
        self.root.segment(hash).prefetch(hash);
    }

    /// Prefetches the entry that the hash most likely refers to; its home bucket should be in the cache.
    #[inline]
    pub fn prefetch_entry(&self, hash: u64) {
        self.root.segment(hash).prefetch_entry(hash);
    }

    /// Returns the address with this hash for which `is` returns true.
    #[inline]
    pub fn find(&self, hash: u64, is: impl FnMut(u64) -> bool) -> Option<Found> {
        let (spot, address) = self.root.segment(hash).find(hash, is)?;
        Some(Found { spot, address })
    }

    /// Adds an address that is not in the table. `hash_of` returns the hash of an address.
    #[inline]
    pub fn insert(&mut self, hash: u64, address: u64, hash_of: &dyn Fn(u64) -> u64) {
        assert!(TaggedAddress::fits(address), "addresses must have at most 48 bits and be aligned to 8");
        self.len += 1;
        loop {
            let segment = self.root.segment_mut(hash);
            let word = TaggedAddress::new(segment.tag(hash), address);
            let has_space = usize::from(segment.count) < limit(segment.buckets());
            // SAFETY: the table is borrowed mutably.
            if has_space && unsafe { segment.place(word) }.is_some() {
                segment.count += 1;
                return;
            }
            self.grow(hash, hash_of);
        }
    }

    /// Replaces a found address by another one with the same hash.
    #[inline]
    pub fn replace(&mut self, hash: u64, found: Found, address: u64) {
        // SAFETY: the table is borrowed mutably.
        unsafe { self.root.segment_mut(hash).set_address(found.spot, address) };
    }

    /// Removes a found address.
    pub fn remove(&mut self, hash: u64, found: Found) {
        let segment = self.root.segment_mut(hash);
        // SAFETY: the table is borrowed mutably.
        unsafe { segment.clear(found.spot) };
        segment.count -= 1;
        self.len -= 1;
        // Entries close together, as removals in hash order leave them, may not fit into a smaller segment.
        // So shrinking is tried only now and then, not at every removal.
        let interval = (segment.buckets() / 2).max(1);
        if usize::from(segment.count) * 2 < usize::from(segment.buckets()) * WORDS
            && segment.count.is_multiple_of(interval)
        {
            self.shrink(hash);
        }
    }

    #[cold]
    fn grow(&mut self, hash: u64, hash_of: &dyn Fn(u64) -> u64) {
        let old = *self.root.segment_mut(hash);
        if old.depth >= self.uneven_bits && old.buckets() < old.most_buckets(hash) || old.depth == MAX_DEPTH {
            let size = if old.buckets() == 1 { self.second_size } else { 0 };
            self.rebuild(hash, old, next_size(old.buckets()).max(size));
        } else {
            self.split(hash, old, hash_of);
        }
    }

    fn rebuild(&mut self, hash: u64, old: Segment, buckets: u16) {
        self.rebuilt(hash, old, Segment::build(old.depth, buckets, old.words()));
    }

    /// Replaces a segment by another one with the same entries.
    fn rebuilt(&mut self, hash: u64, old: Segment, new: Segment) {
        self.root.rebuilt(hash, new);
        // SAFETY: no directory slot refers to the old buckets any more.
        unsafe { self.free_replaced(&[old], &[new]) };
    }

    fn split(&mut self, hash: u64, old: Segment, hash_of: &dyn Fn(u64) -> u64) {
        // Entries to prefetch in advance: enough to hide the latency, not so many that they are evicted
        // again.
        const DISTANCE: usize = 24;
        let words: Vec<TaggedAddress> = old.words().collect();
        let mut halves = [Vec::with_capacity(words.len()), Vec::with_capacity(words.len())];
        let depth = old.depth + 1;
        for (at, word) in words.iter().enumerate() {
            if let Some(later) = words.get(at + DISTANCE) {
                prefetch(std::ptr::without_provenance(later.address() as usize));
            }
            let h = hash_of(word.address());
            halves[usize::from(word.tag() >> 15)]
                .push(TaggedAddress::new(((h << depth) >> 48) as u16, word.address()));
        }
        let buckets = |count| if depth < self.uneven_bits { 1 } else { buckets_with_free_slots(count) };
        let new = halves.map(|words| Segment::build(depth, buckets(words.len()), words.iter().copied()));
        self.bytes += self.root.split(hash, new);
        // SAFETY: no directory slot refers to the old buckets any more.
        unsafe { self.free_replaced(&[old], &new) };
    }

    #[cold]
    fn shrink(&mut self, hash: u64) {
        self.second_size = 0;
        while self.merge(hash) {}
        let old = *self.root.segment_mut(hash);
        // Entries close together may need the current size.
        let min = buckets_with_free_slots(usize::from(old.count));
        if let Some(new) = Segment::build_within(old.depth, min, old.buckets(), old.words()) {
            self.rebuilt(hash, old, new);
        }
    }

    /// Merges the segment of `hash` with its sibling if both are small and their entries fit into one
    /// segment. They may not fit after removals in hash order, which leave entries in an ever smaller part of
    /// the union.
    fn merge(&mut self, hash: u64) -> bool {
        let segment = *self.root.segment_mut(hash);
        if segment.depth == 0 {
            return false;
        }
        let bit = 1 << (64 - segment.depth);
        let left = *self.root.segment_mut(hash & !bit);
        let right = *self.root.segment_mut(hash | bit);
        let count = usize::from(left.count) + usize::from(right.count);
        let max_count = if segment.depth <= self.uneven_bits { WORDS / 2 } else { MERGE_AT };
        if left.depth != right.depth || count > max_count {
            return false;
        }
        let up = |half: u16| {
            move |word: TaggedAddress| TaggedAddress::new(half << 15 | word.tag() >> 1, word.address())
        };
        let words = left.words().map(up(0)).chain(right.words().map(up(1)));
        let end = Segment::MAX_BUCKETS + 1;
        let Some(union) =
            Segment::build_within(segment.depth - 1, buckets_with_free_slots(count), end, words)
        else {
            return false;
        };
        self.bytes -= self.root.merge(hash, union);
        // SAFETY: no directory slot refers to the old buckets any more.
        unsafe { self.free_replaced(&[left, right], &[union]) };
        true
    }

    /// Frees replaced segments and updates the memory in use.
    ///
    /// # Safety
    /// As for [`Segment::free`], for each old segment.
    unsafe fn free_replaced(&mut self, old: &[Segment], new: &[Segment]) {
        for segment in old {
            self.bytes -= segment.bytes();
            // SAFETY: guaranteed by the caller.
            unsafe { segment.free() };
        }
        self.bytes += new.iter().map(Segment::bytes).sum::<usize>();
    }

    /// Moves the segment that begins at this position, if one does. A scan passes the beginning of each segment.
    pub fn defragment_at(&mut self, position: u64, mover: &mut Mover) {
        if position == 0 {
            self.root.defragment(mover);
        }
        let old = *self.root.segment_mut(position);
        if position & old.suffix_bits() == 0 && mover.takes(old.bytes()) {
            mover.spend(usize::from(old.buckets()));
            self.rebuild(position, old, old.buckets());
        }
    }

    /// Visits the addresses of one home bucket whose hash is at least `from`. Returns the position where the
    /// next bucket begins, `None` at the end. All visited hashes are less than that position.
    pub fn visit(&self, from: u64, hash_of: &dyn Fn(u64) -> u64, visit: &mut dyn FnMut(u64)) -> Option<u64> {
        let segment = self.root.segment(from);
        let tag = segment.tag(from);
        let home = segment.home(tag);
        segment.prefetch_entries(home + 1);
        // If the position has more bits than segment prefix and tag, entries with the same tag may lie on
        // both sides of it.
        let is_within_tag = from << segment.depth << 16 != 0;
        for word in segment.words_of(home) {
            if word.tag() > tag || word.tag() == tag && !(is_within_tag && hash_of(word.address()) < from) {
                visit(word.address());
            }
        }
        let start = from & !segment.suffix_bits();
        let end = segment.tags_end(home);
        if end == 1 << 16 {
            start.checked_add(segment.suffix_bits())?.checked_add(1)
        } else {
            Some(start + (end << (48 - segment.depth)))
        }
    }

    /// Returns a random address, all about equally likely; `None` if the table is empty.
    pub fn random(&self, rng: &mut Rng) -> Option<u64> {
        self.random_after(0, 0, rng)
    }

    /// Like [`Table::random`], among the addresses whose hashes begin with the first `bits` of `prefix`. If those are few,
    /// the choice is among all addresses of their segment.
    #[inline]
    pub fn random_after(&self, prefix: u64, bits: u32, rng: &mut Rng) -> Option<u64> {
        // A table is rarely less than a third full, and never less than an eighth unless it has a single
        // bucket.
        const TRIES: usize = 64;
        if self.len == 0 {
            return None;
        }
        for _ in 0..TRIES {
            let segment = self.root.segment(prefix | rng.next_u64() >> bits);
            let slot = rng.below(u64::from(segment.buckets()) * WORDS as u64) as usize;
            let address = segment.all()[slot / WORDS].word(slot % WORDS).address();
            if address != 0 {
                segment::prefetch(std::ptr::without_provenance(address as usize));
                return Some(address);
            }
        }
        let start = prefix | rng.next_u64() >> bits;
        self.first_from(start).or_else(|| self.first_from(0))
    }

    /// Returns an address from the first bucket that has one, at or after a position.
    fn first_from(&self, from: u64) -> Option<u64> {
        let mut at = Some(from);
        while let Some(from) = at {
            let mut first = None;
            at = self.visit(from, &|_| u64::MAX, &mut |address| first = first.or(Some(address)));
            if first.is_some() {
                return first;
            }
        }
        None
    }

    /// Calls `visit` with every address.
    pub fn for_each(&self, visit: &mut dyn FnMut(u64)) {
        self.for_each_segment(&mut |_, segment| {
            for home in 0..usize::from(segment.buckets()) {
                segment.prefetch_entries(home + 2);
                segment.all()[home].words().for_each(|word| visit(word.address()));
            }
        });
    }

    fn for_each_segment(&self, visit: &mut dyn FnMut(u64, &Segment)) {
        let mut at = Some(0u64);
        while let Some(prefix) = at {
            let segment = self.root.segment(prefix);
            visit(prefix, segment);
            at = prefix.checked_add(segment.suffix_bits()).and_then(|last| last.checked_add(1));
        }
    }

    /// Asserts the invariants.
    pub fn check(&self, hash_of: &dyn Fn(u64) -> u64) {
        self.root.check();
        let (mut len, mut bytes) = (0, self.root.all_bytes());
        self.for_each_segment(&mut |prefix, segment| {
            segment.check(prefix, hash_of);
            assert!(
                segment.depth >= self.uneven_bits || segment.buckets() == 1,
                "uneven tags must share one bucket"
            );
            len += usize::from(segment.count);
            bytes += segment.bytes();
        });
        assert_eq!(len, self.len);
        assert_eq!(bytes, self.bytes, "the memory in use must be correct");
    }
}

impl Drop for Table {
    fn drop(&mut self) {
        let mut segments = Vec::new();
        self.for_each_segment(&mut |_, segment| segments.push(*segment));
        for segment in segments {
            // SAFETY: each segment was visited once, and the table is not used again.
            unsafe { segment.free() };
        }
    }
}

#[cfg(test)]
mod tests;
