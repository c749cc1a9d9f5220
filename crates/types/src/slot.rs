//! The hash slots of a cluster.

use crc::{CRC_16_XMODEM, Crc, Table};
use std::fmt;

static CRC: Crc<u16, Table<16>> = Crc::<u16, Table<16>>::new(&CRC_16_XMODEM);

/// One of the 16,384 parts into which a cluster divides the keys.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct HashSlot(u16);

impl HashSlot {
    /// Number of bits of a slot.
    pub const BITS: u32 = 14;
    /// Number of slots.
    pub const COUNT: usize = 1 << HashSlot::BITS;
    /// Slot 0.
    pub const FIRST: HashSlot = HashSlot(0);

    /// Returns the slot with this number, if there is one.
    #[must_use]
    pub const fn new(number: u16) -> Option<HashSlot> {
        if (number as usize) < HashSlot::COUNT { Some(HashSlot(number)) } else { None }
    }

    /// Returns the slot of a key: that of its hash tag if it has one.
    #[inline]
    #[must_use]
    pub fn of(key: &[u8]) -> HashSlot {
        HashSlot(CRC.checksum(HashSlot::tag(key).unwrap_or(key)) % HashSlot::COUNT as u16)
    }

    /// Returns the text between the first `{` of a key and the next `}`, unless it is empty.
    #[inline]
    #[must_use]
    pub fn tag(key: &[u8]) -> Option<&[u8]> {
        let rest = &key[memchr::memchr(b'{', key)? + 1..];
        Some(&rest[..memchr::memchr(b'}', rest)?]).filter(|tag| !tag.is_empty())
    }

    /// Returns the slot in the leading bits of a hash.
    #[inline]
    #[must_use]
    pub const fn at(hash: u64) -> HashSlot {
        HashSlot((hash >> (u64::BITS - HashSlot::BITS)) as u16)
    }

    /// Returns the lowest hash with this slot in its leading bits.
    #[inline]
    #[must_use]
    pub const fn start(self) -> u64 {
        (self.0 as u64) << (u64::BITS - HashSlot::BITS)
    }

    /// Iterates over all slots, ascending.
    pub fn all() -> impl Iterator<Item = HashSlot> {
        (0..HashSlot::COUNT as u16).map(HashSlot)
    }

    /// Its number.
    #[must_use]
    pub const fn number(self) -> u16 {
        self.0
    }

    /// Its number, as an index.
    #[inline]
    #[must_use]
    pub const fn index(self) -> usize {
        self.0 as usize
    }

    /// The slot after it, if there is one.
    #[must_use]
    pub const fn next(self) -> Option<HashSlot> {
        HashSlot::new(self.0 + 1)
    }
}

impl fmt::Display for HashSlot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_is_that_of_the_first_tag_or_else_of_the_whole_key() {
        let slot = |key: &str| HashSlot::of(key.as_bytes()).number();
        // The first is the check value of CRC-16/XMODEM.
        assert_eq!(["123456789", "", "a", "b"].map(slot), [0x31c3, 0, 15495, 3300]);
        assert_eq!(["x{a}y", "{a}{b}", "}{a}}"].map(slot), [15495; 3]);
        assert_eq!(["{}{a}", "{a", "a}"].map(|key| HashSlot::tag(key.as_bytes())), [None; 3]);
        assert_eq!(slot("{{a}}"), slot("{a"));
    }
}
