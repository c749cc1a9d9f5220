//! A bucket of the hash table: one cache line of eight words.
//!
//! ```text
//! word      [tag:16][address:45][unused:3]       address zero: empty slot
//! word 0                         bit 0: overflowed
//! ```
//! The tag is the 16 bits of the hash after the segment's prefix. Occupied slots come first. A bucket has
//! *overflowed* if an entry whose home is this bucket or an earlier one was stored in a later bucket; a
//! search continues only past such buckets.

pub(super) const WORDS: usize = 8;
const TAG_SHIFT: u32 = 48;
/// Mask of the address.
const ADDRESS: u64 = ((1 << TAG_SHIFT) - 1) & !7;
/// Flag in word 0.
const OVERFLOWED: u64 = 1;

/// See the module's documentation.
#[derive(Clone, Copy, Debug)]
#[repr(C, align(64))]
pub(super) struct Bucket([u64; WORDS]);

/// A tag and an address, without flags.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct TaggedAddress(u64);

impl TaggedAddress {
    /// Whether the address can be stored: within 48 bits, a multiple of 8, not zero.
    #[inline]
    pub(super) fn fits(address: u64) -> bool {
        address != 0 && address & !ADDRESS == 0
    }

    #[inline]
    pub(super) fn new(tag: u16, address: u64) -> TaggedAddress {
        debug_assert!(TaggedAddress::fits(address), "address {address:#x}");
        TaggedAddress(u64::from(tag) << TAG_SHIFT | address)
    }

    #[inline]
    pub(super) fn tag(self) -> u16 {
        (self.0 >> TAG_SHIFT) as u16
    }

    #[inline]
    pub(super) fn address(self) -> u64 {
        self.0 & ADDRESS
    }
}

impl Bucket {
    pub(super) const EMPTY: Bucket = Bucket([0; WORDS]);

    /// Returns the slots with this tag as a bit set. For tag zero it includes empty slots.
    #[inline]
    pub(super) fn matches(&self, tag: u16) -> u32 {
        #[cfg(target_arch = "x86_64")]
        {
            simd::matches(self, tag)
        }
        #[cfg(not(target_arch = "x86_64"))]
        {
            let mut set = 0;
            for (i, word) in self.0.iter().enumerate() {
                set |= u32::from((word >> TAG_SHIFT) as u16 == tag) << i;
            }
            set
        }
    }

    #[inline]
    pub(super) fn has_overflowed(&self) -> bool {
        self.0[0] & OVERFLOWED != 0
    }

    pub(super) fn set_overflowed(&mut self, overflowed: bool) {
        self.0[0] = self.0[0] & !OVERFLOWED | u64::from(overflowed);
    }

    /// Returns the word in a slot; its address is zero if the slot is empty.
    #[inline]
    pub(super) fn word(&self, slot: usize) -> TaggedAddress {
        TaggedAddress(self.0[slot] & !7)
    }

    /// Iterates over the occupied words.
    #[inline]
    pub(super) fn words(&self) -> impl Iterator<Item = TaggedAddress> + '_ {
        self.0[..self.len()].iter().map(|word| TaggedAddress(word & !7))
    }

    #[inline]
    pub(super) fn len(&self) -> usize {
        // Occupied slots come first, so a binary search without branches finds up to seven; the last slot is
        // checked separately.
        let occupied = |slot: usize| usize::from(self.0[slot] & ADDRESS != 0);
        let mut len = occupied(3) * 4;
        len += occupied(len + 1) * 2;
        len += occupied(len);
        len + (len / 7) * occupied(7)
    }

    /// Writes a word into an empty slot. The caller keeps track of the occupied slots.
    #[inline]
    pub(super) fn put(&mut self, slot: usize, word: TaggedAddress) {
        self.0[slot] |= word.0;
    }

    /// Adds a word. Returns false if the bucket is full.
    #[inline]
    pub(super) fn push(&mut self, word: TaggedAddress) -> bool {
        let slot = self.len();
        let Some(target) = self.0.get_mut(slot) else { return false };
        *target = word.0 | *target & OVERFLOWED;
        true
    }

    /// Replaces the address in an occupied slot.
    pub(super) fn set_address(&mut self, slot: usize, address: u64) {
        self.0[slot] = self.0[slot] & !ADDRESS | address;
    }

    /// Empties an occupied slot and moves the last word into it.
    pub(super) fn remove(&mut self, slot: usize) {
        let last = self.len() - 1;
        let word = self.word(last);
        self.0[slot] = word.0 | self.0[slot] & OVERFLOWED;
        self.0[last] &= if last == 0 { OVERFLOWED } else { 0 };
    }
}

#[cfg(target_arch = "x86_64")]
mod simd {
    #![allow(unsafe_code)]
    use super::Bucket;
    use std::arch::x86_64::{
        __m128i, _mm_castps_si128, _mm_castsi128_ps, _mm_cmpeq_epi16, _mm_load_si128, _mm_movemask_epi8,
        _mm_packs_epi16, _mm_packs_epi32, _mm_set1_epi16, _mm_setzero_si128, _mm_shuffle_ps, _mm_srai_epi32,
    };

    /// Compares the upper 16 bits of all words with `tag`. SSE2 is part of every x86-64 processor.
    #[inline]
    pub(super) fn matches(bucket: &Bucket, tag: u16) -> u32 {
        let at = bucket.0.as_ptr().cast::<__m128i>();
        // SAFETY: eight words are four vectors; a bucket is aligned to 64 bytes.
        let [a, b, c, d] = unsafe {
            [
                _mm_load_si128(at),
                _mm_load_si128(at.add(1)),
                _mm_load_si128(at.add(2)),
                _mm_load_si128(at.add(3)),
            ]
        };
        // SAFETY: every x86-64 processor has SSE2.
        unsafe {
            // The tag is the upper quarter of a word: select the upper 32 bits, then shift them right by 16. The
            // shift extends the sign, so the saturating pack does not change the tag.
            let upper = |x: __m128i, y: __m128i| {
                let halves = _mm_shuffle_ps::<0b11_01_11_01>(_mm_castsi128_ps(x), _mm_castsi128_ps(y));
                _mm_srai_epi32::<16>(_mm_castps_si128(halves))
            };
            let tags = _mm_packs_epi32(upper(a, b), upper(c, d));
            let equal = _mm_cmpeq_epi16(tags, _mm_set1_epi16(tag as i16));
            _mm_movemask_epi8(_mm_packs_epi16(equal, _mm_setzero_si128())) as u32
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_added_matched_and_removed() {
        let mut bucket = Bucket::EMPTY;
        bucket.set_overflowed(true);
        for i in 0..WORDS as u64 {
            assert!(bucket.len() < WORDS);
            assert!(bucket.push(TaggedAddress::new(0xfff0 + (i as u16 & 3), 8 + 8 * i)));
        }
        assert!(bucket.len() == WORDS && !bucket.push(TaggedAddress::new(1, 8)));
        assert_eq!(bucket.matches(0xfff1), 0b0010_0010);
        assert_eq!(bucket.matches(0x7ff1), 0);
        bucket.set_address(0, 800);
        assert_eq!(bucket.word(0), TaggedAddress::new(0xfff0, 800));
        for left in (0..WORDS).rev() {
            bucket.remove(left / 2);
            assert_eq!(bucket.len(), left);
            assert!(bucket.has_overflowed());
        }
        bucket.set_overflowed(false);
        assert_eq!(bucket.0, [0; WORDS]);
    }
}
