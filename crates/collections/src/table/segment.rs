//! Segments of the hash table: arrays of buckets, each shared by several slots of a directory.
#![allow(unsafe_code)]

use super::bucket::{Bucket, TaggedAddress, WORDS};
use std::ptr::NonNull;

/// Maximum distance of an entry from its home bucket, in buckets.
const MAX_DISPLACEMENT: usize = 16;
/// Possible numbers of buckets of a segment: each is a size class of the allocator, about a fifth more than
/// the last.
const SIZES: [u16; 24] =
    [1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 14, 16, 20, 24, 28, 32, 40, 48, 56, 64, 80, 96, 112, 128];

/// A handle to a segment. Copies refer to the same buckets, so methods that change or free them are `unsafe`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Segment {
    base: NonNull<Bucket>,
    /// Number of buckets.
    buckets: u16,
    /// Number of entries; correct only in the first directory slot of the segment.
    pub(super) count: u16,
    /// Number of leading hash bits that all entries share.
    pub(super) depth: u8,
}

/// Position of a word: index of the bucket and slot in it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Spot {
    pub(super) bucket: usize,
    pub(super) slot: usize,
}

#[cfg(test)]
thread_local! {
    /// Number of words that this thread has copied into new segments.
    pub(super) static MOVED: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

impl Segment {
    /// Maximum number of buckets of a segment that may be split.
    pub(super) const MAX_BUCKETS: u16 = SIZES[SIZES.len() - 1];

    /// Returns the number of buckets at which the segment of `hash` is split: one of the largest sizes,
    /// selected by its prefix.
    pub(super) fn most_buckets(&self, hash: u64) -> u16 {
        // Segments are split at different sizes, so that not all are split at the same time.
        const CHOICES: u64 = 5;
        let prefix = (hash & !self.suffix_bits()).rotate_left(self.depth.into());
        let mixed = ((prefix << 8) | u64::from(self.depth)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        SIZES[SIZES.len() - 1 - (((mixed >> 32) * CHOICES) >> 32) as usize]
    }

    /// Makes a segment with all of `words` and at least `buckets` buckets. It may have more than
    /// [`Segment::MAX_BUCKETS`] if many tags are close together.
    pub(super) fn build(
        depth: u8,
        mut buckets: u16,
        words: impl Iterator<Item = TaggedAddress> + Clone,
    ) -> Segment {
        loop {
            // Too many tags close together: rare, and rarer in a larger segment.
            match Segment::try_build(depth, buckets, words.clone()) {
                Some(segment) => return segment,
                None => buckets = next_size(buckets),
            }
        }
    }

    /// Makes a segment of at least `min` and fewer than `end` buckets with all of `words`, if they fit.
    pub(super) fn build_within(
        depth: u8,
        min: u16,
        end: u16,
        words: impl Iterator<Item = TaggedAddress> + Clone,
    ) -> Option<Segment> {
        let stats = TagStats::of(words.clone());
        let sizes =
            std::iter::successors(Some(min), |&size| Some(next_size(size))).take_while(|&size| size < end);
        // Skip sizes that cannot work: a failed attempt may cost as much as a successful one.
        let mut possible = sizes.filter(|&size| stats.may_fit(size));
        possible.find_map(|size| Segment::try_build(depth, size, words.clone()))
    }

    fn try_build(
        depth: u8,
        buckets: u16,
        words: impl Iterator<Item = TaggedAddress> + Clone,
    ) -> Option<Segment> {
        #[cfg(test)]
        MOVED.set(MOVED.get() + words.clone().count());
        let mut segment = Segment::empty(depth, buckets);
        // SAFETY: the new segment has no copies.
        unsafe {
            if segment.fill(words) {
                return Some(segment);
            }
            segment.free();
        }
        None
    }

    /// Adds `words` to an empty segment. Returns false if some do not fit within reach of their home bucket.
    ///
    /// # Safety
    /// As for [`Segment::all_mut`].
    unsafe fn fill(&mut self, words: impl Iterator<Item = TaggedAddress>) -> bool {
        // Length of each bucket, so that buckets need not be read.
        let mut lens = [0u8; 2 * Segment::MAX_BUCKETS as usize];
        for word in words {
            self.count += 1;
            let home = self.home(word.tag());
            match lens.get_mut(home) {
                Some(len) if usize::from(*len) < WORDS => {
                    // SAFETY: guaranteed by the caller.
                    unsafe { self.all_mut()[home].put(usize::from(*len), word) };
                    *len += 1;
                }
                _ => {
                    // SAFETY: guaranteed by the caller.
                    let Some(spot) = (unsafe { self.place(word) }) else { return false };
                    if let Some(len) = lens.get_mut(spot) {
                        *len += 1;
                    }
                }
            }
        }
        true
    }

    /// Makes a segment without entries.
    pub(super) fn empty(depth: u8, buckets: u16) -> Segment {
        let memory = vec![Bucket::EMPTY; usize::from(buckets)].into_boxed_slice();
        let base = NonNull::from(Box::leak(memory)).cast();
        Segment { base, buckets, count: 0, depth }
    }

    /// Frees the buckets.
    ///
    /// # Safety
    /// No copy of the segment, and nothing borrowed from one, is used afterwards.
    pub(super) unsafe fn free(self) {
        // SAFETY: the slice was leaked by `empty` with this length, and the caller frees it only once.
        drop(unsafe {
            Box::from_raw(NonNull::slice_from_raw_parts(self.base, usize::from(self.buckets)).as_ptr())
        });
    }

    /// Number of buckets.
    #[inline]
    pub(super) fn buckets(&self) -> u16 {
        self.buckets
    }

    /// Size of the buckets in bytes.
    pub(super) fn bytes(&self) -> usize {
        usize::from(self.buckets) * size_of::<Bucket>()
    }

    #[inline]
    pub(super) fn all(&self) -> &[Bucket] {
        // SAFETY: callers of `free` and `all_mut` guarantee that no other copy frees or changes the buckets.
        unsafe { std::slice::from_raw_parts(self.base.as_ptr(), usize::from(self.buckets)) }
    }

    /// # Safety
    /// Nothing borrowed from a copy of the segment is in use.
    #[inline]
    unsafe fn all_mut(&mut self) -> &mut [Bucket] {
        // SAFETY: the segment is not freed, and the caller guarantees that this is the only reference.
        unsafe { std::slice::from_raw_parts_mut(self.base.as_ptr(), usize::from(self.buckets)) }
    }

    /// Returns the tag of a hash in this segment.
    #[inline]
    pub(super) fn tag(&self, hash: u64) -> u16 {
        ((hash << self.depth) >> 48) as u16
    }

    /// Returns the home bucket of a tag.
    #[inline]
    pub(super) fn home(&self, tag: u16) -> usize {
        home(tag, self.buckets)
    }

    /// Returns the first tag after those of a home bucket; 65536 for the last bucket.
    pub(super) fn tags_end(&self, home: usize) -> u64 {
        ((home as u64 + 1) << 16).div_ceil(u64::from(self.buckets))
    }

    #[inline]
    pub(super) fn prefetch(&self, hash: u64) {
        prefetch(self.base.as_ptr().wrapping_add(self.home(self.tag(hash))).cast());
    }

    /// Prefetches the entries of a bucket, if it exists.
    #[inline]
    pub(super) fn prefetch_entries(&self, bucket: usize) {
        if let Some(bucket) = self.all().get(bucket) {
            bucket.words().for_each(|word| prefetch(std::ptr::without_provenance(word.address() as usize)));
        }
    }

    /// Iterates over the buckets that may contain entries of this home bucket: up to the first that has not
    /// overflowed.
    #[inline]
    fn chain(&self, home: usize) -> impl Iterator<Item = (usize, &Bucket)> {
        let all = self.all();
        let mut at = home;
        let mut left = MAX_DISPLACEMENT.min(all.len());
        std::iter::from_fn(move || {
            left = left.checked_sub(1)?;
            let (here, bucket) = (at, &all[at]);
            at = if at + 1 == all.len() { 0 } else { at + 1 };
            if !bucket.has_overflowed() {
                left = 0;
            }
            Some((here, bucket))
        })
    }

    /// Returns position and address of the entry with this hash for which `is` returns true for its address.
    #[inline]
    pub(super) fn find(&self, hash: u64, mut is: impl FnMut(u64) -> bool) -> Option<(Spot, u64)> {
        let tag = self.tag(hash);
        let all = self.all();
        let mut number = self.home(tag);
        let mut left = MAX_DISPLACEMENT.min(all.len());
        loop {
            let bucket = &all[number];
            let mut set = bucket.matches(tag);
            while set != 0 {
                let slot = set.trailing_zeros() as usize;
                let address = bucket.word(slot).address();
                if address != 0 && is(address) {
                    return Some((Spot { bucket: number, slot }, address));
                }
                set &= set - 1;
            }
            left -= 1;
            if left == 0 || !bucket.has_overflowed() {
                return None;
            }
            number = if number + 1 == all.len() { 0 } else { number + 1 };
        }
    }

    /// Prefetches the first entry with the tag of this hash in its home bucket; if there is none, the next
    /// bucket.
    #[inline]
    pub(super) fn prefetch_entry(&self, hash: u64) {
        let tag = self.tag(hash);
        let home = self.home(tag);
        let bucket = &self.all()[home];
        let set = bucket.matches(tag);
        if set != 0 {
            let address = bucket.word(set.trailing_zeros() as usize).address() as usize;
            prefetch(std::ptr::without_provenance(address));
            prefetch(std::ptr::without_provenance(address + 64));
        } else if bucket.has_overflowed() {
            prefetch(self.base.as_ptr().wrapping_add(home + 1).cast());
        }
    }

    /// Iterates over the words of a home bucket, in whatever bucket they are stored.
    pub(super) fn words_of(&self, home: usize) -> impl Iterator<Item = TaggedAddress> {
        self.chain(home)
            .flat_map(|(_, bucket)| bucket.words())
            .filter(move |word| self.home(word.tag()) == home)
    }

    /// Adds a word to the first bucket with a free slot, beginning with its home bucket. Returns the bucket's
    /// index, or `None` if there is none within reach.
    ///
    /// # Safety
    /// As for [`Segment::all_mut`].
    #[inline]
    pub(super) unsafe fn place(&mut self, word: TaggedAddress) -> Option<usize> {
        let home = self.home(word.tag());
        // SAFETY: guaranteed by the caller.
        unsafe { if self.all_mut()[home].push(word) { Some(home) } else { self.place_displaced(home, word) } }
    }

    /// # Safety
    /// As for [`Segment::all_mut`].
    unsafe fn place_displaced(&mut self, home: usize, word: TaggedAddress) -> Option<usize> {
        // SAFETY: guaranteed by the caller.
        let all = unsafe { self.all_mut() };
        let mut at = home;
        for step in 1..MAX_DISPLACEMENT.min(all.len()) {
            at = if at + 1 == all.len() { 0 } else { at + 1 };
            if all[at].push(word) {
                let count = all.len();
                (home..home + step).for_each(|passed| all[passed % count].set_overflowed(true));
                return Some(at);
            }
        }
        None
    }

    /// Empties a slot and moves displaced entries back towards their home buckets, so that searches stay
    /// short.
    ///
    /// # Safety
    /// As for [`Segment::all_mut`].
    pub(super) unsafe fn clear(&mut self, spot: Spot) {
        let mut gap = spot.bucket;
        // SAFETY: guaranteed by the caller.
        unsafe { self.all_mut()[gap].remove(spot.slot) };
        while self.all()[gap].has_overflowed() {
            let Some((displaced, word)) = self.displaced_entry(gap) else {
                // SAFETY: guaranteed by the caller.
                unsafe { self.all_mut()[gap].set_overflowed(false) };
                return;
            };
            // SAFETY: guaranteed by the caller.
            let all = unsafe { self.all_mut() };
            all[displaced.bucket].remove(displaced.slot);
            all[gap].push(word);
            gap = displaced.bucket;
        }
    }

    /// Returns an entry after bucket `at` whose home bucket is `at` or an earlier one.
    fn displaced_entry(&self, at: usize) -> Option<(Spot, TaggedAddress)> {
        let all = self.all();
        let mut bucket = at;
        for step in 1..MAX_DISPLACEMENT.min(all.len()) {
            bucket = (bucket + 1) % all.len();
            for (slot, word) in all[bucket].words().enumerate() {
                if self.displacement(bucket, word) >= step {
                    return Some((Spot { bucket, slot }, word));
                }
            }
            if !all[bucket].has_overflowed() {
                return None;
            }
        }
        None
    }

    /// Returns the distance of a word in bucket `at` from its home bucket.
    fn displacement(&self, at: usize, word: TaggedAddress) -> usize {
        let home = self.home(word.tag());
        if at >= home { at - home } else { at + usize::from(self.buckets) - home }
    }

    /// Replaces an address.
    ///
    /// # Safety
    /// As for [`Segment::all_mut`].
    pub(super) unsafe fn set_address(&mut self, spot: Spot, address: u64) {
        // SAFETY: guaranteed by the caller.
        unsafe { self.all_mut()[spot.bucket].set_address(spot.slot, address) };
    }

    /// Iterates over all words, in the order of their buckets.
    pub(super) fn words(&self) -> impl Iterator<Item = TaggedAddress> + Clone {
        self.all().iter().flat_map(|bucket| (0..bucket.len()).map(|slot| bucket.word(slot)))
    }

    /// Asserts the invariants of the segment; `hash` returns the hash of an address.
    pub(super) fn check(&self, prefix: u64, hash: &dyn Fn(u64) -> u64) {
        let all = self.all();
        let mut count = 0;
        for (number, bucket) in all.iter().enumerate() {
            for word in bucket.words() {
                let h = hash(word.address());
                count += 1;
                assert_eq!(self.tag(h), word.tag(), "a tag must match the entry's hash");
                assert_eq!(h & !self.suffix_bits(), prefix, "an entry must be in the segment of its hash");
                let displacement = self.displacement(number, word);
                assert!(
                    displacement < MAX_DISPLACEMENT.min(all.len()),
                    "an entry must be within reach of its home bucket"
                );
                for step in 1..=displacement {
                    assert!(
                        all[(number + all.len() - step) % all.len()].has_overflowed(),
                        "buckets before a displaced entry must be marked as overflowed"
                    );
                }
                assert!(self.find(h, |address| address == word.address()).is_some());
            }
            assert_eq!(bucket.len(), (0..WORDS).filter(|&slot| bucket.word(slot).address() != 0).count());
        }
        assert_eq!(count, usize::from(self.count), "the entry count must be correct");
    }

    /// Returns a mask of the hash bits after the segment's prefix.
    #[inline]
    pub(super) fn suffix_bits(&self) -> u64 {
        u64::MAX >> self.depth
    }
}

/// Returns the next larger number of buckets.
pub(super) fn next_size(buckets: u16) -> u16 {
    SIZES.into_iter().find(|&size| size > buckets).unwrap_or(buckets + buckets / 4)
}

/// Returns the home bucket of a tag among `buckets`. Home buckets ascend with tags.
#[inline]
fn home(tag: u16, buckets: u16) -> usize {
    (usize::from(tag) * usize::from(buckets)) >> 16
}

/// Number and range of tags, to exclude segment sizes that are too small.
#[derive(Clone, Copy, Debug)]
struct TagStats {
    count: usize,
    min_tag: u16,
    max_tag: u16,
}

impl TagStats {
    /// Without words the range is empty, and they fit anywhere.
    fn of(words: impl Iterator<Item = TaggedAddress>) -> TagStats {
        let none = TagStats { count: 0, min_tag: u16::MAX, max_tag: 0 };
        words.fold(none, |stats, word| TagStats {
            count: stats.count + 1,
            min_tag: stats.min_tag.min(word.tag()),
            max_tag: stats.max_tag.max(word.tag()),
        })
    }

    /// Whether the words may fit into their home buckets and the next few. If they are more crowded, each
    /// word is displaced by those before it, and building the segment most likely fails.
    fn may_fit(&self, buckets: u16) -> bool {
        const NEXT_BUCKETS: usize = 2;
        let homes = home(self.max_tag, buckets).saturating_sub(home(self.min_tag, buckets)) + 1;
        self.count <= WORDS * (homes + NEXT_BUCKETS).min(usize::from(buckets))
    }
}

/// Returns the number of entries at which a segment must grow: fifteen sixteenths of its slots.
pub(super) fn limit(buckets: u16) -> usize {
    let words = usize::from(buckets) * WORDS;
    words - words / 16
}

/// Returns the number of buckets for `count` entries with space to grow: at most 85 % of the slots are used.
pub(super) fn buckets_with_free_slots(count: usize) -> u16 {
    SIZES
        .into_iter()
        .find(|&size| count * 20 <= usize::from(size) * WORDS * 17)
        .unwrap_or(Segment::MAX_BUCKETS)
}

/// Prefetches the cache line at `address`, which need not be valid.
#[inline]
pub(crate) fn prefetch(address: *const u8) {
    #[cfg(target_arch = "x86_64")]
    // SAFETY: a prefetch reads nothing and never faults.
    unsafe {
        std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T0 }>(address.cast());
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = address;
}
