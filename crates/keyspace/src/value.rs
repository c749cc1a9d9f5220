//! String values with Redis' encodings, and references to stored values.

use bytes::Bytes;
use tanist_collections::bloom::BloomFilter;
pub use tanist_collections::{Encoding, parse_int};
use tanist_collections::{Hash, List, Prefetch, Set, SortedSet, Stream, size_class};
use tanist_json::Document;

/// The longest string in bytes that Redis reports as `embstr`.
const MAX_EMBSTR: usize = 44;

/// Strings of this length in bytes are stored so that others can refer to them, until they are changed in place.
pub const MIN_SHARED: usize = 64 << 10;

/// A large string that the log and replies can refer to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SharedStr {
    bytes: Bytes,
    /// What it takes from the allocator.
    pub(crate) allocated: usize,
}

impl SharedStr {
    /// `bytes` takes the memory of an allocation of `capacity` bytes.
    #[must_use]
    pub fn new(bytes: Bytes, capacity: usize) -> SharedStr {
        SharedStr { bytes, allocated: size_class(capacity) }
    }

    /// The string.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }
}

impl From<Vec<u8>> for SharedStr {
    fn from(bytes: Vec<u8>) -> SharedStr {
        let capacity = bytes.capacity();
        SharedStr::new(bytes.into(), capacity)
    }
}

impl From<SharedStr> for Bytes {
    fn from(string: SharedStr) -> Bytes {
        string.bytes
    }
}

/// A string value to store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StrValue<'a> {
    /// Stored as an integer if it is the canonical text of one.
    Bytes(&'a [u8]),
    /// Stored as text even if it looks like an integer, as by `INCRBYFLOAT`.
    Text(&'a [u8]),
    /// Reported as `raw` whatever its length and text: the result of a command that modifies strings.
    Raw(&'a [u8]),
    /// A large string, which is not copied.
    Shared(&'a SharedStr),
    /// An integer.
    Int(i64),
}

/// A reference to a stored value.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum ValueRef<'a> {
    /// A string.
    Str(StrRef<'a>),
    /// A list.
    List(&'a List),
    /// A set.
    Set(&'a Set),
    /// A hash.
    Hash(&'a Hash),
    /// A sorted set.
    SortedSet(&'a SortedSet),
    /// A stream.
    Stream(&'a Stream),
    /// A JSON document.
    Document(&'a Document),
    /// A Bloom filter.
    BloomFilter(&'a BloomFilter),
}

impl<'a> ValueRef<'a> {
    /// Returns a handle to prefetch elements before they are looked up, if the collection has a hash table.
    #[inline]
    #[must_use]
    pub fn ahead(self) -> Option<Prefetch<'a>> {
        match self {
            ValueRef::Set(set) => set.ahead(),
            ValueRef::Hash(hash) => hash.ahead(),
            ValueRef::SortedSet(set) => set.ahead(),
            _ => None,
        }
    }
}

/// A reference to a stored string.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StrRef<'a> {
    /// Text, or any other bytes.
    Bytes(&'a [u8]),
    /// An integer; its text is the canonical decimal form.
    Int(i64),
}

/// The encoding of a string of `len` bytes that is not an integer and was not modified.
pub(crate) const fn of_len(len: usize) -> Encoding {
    if len <= MAX_EMBSTR { Encoding::Embstr } else { Encoding::Raw }
}

impl<'a> StrRef<'a> {
    /// The length of the text in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            StrRef::Bytes(bytes) => bytes.len(),
            StrRef::Int(n) => itoa::Buffer::new().format(*n).len(),
        }
    }

    /// Whether the text is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        matches!(self, StrRef::Bytes([]))
    }

    /// The text. `buffer` holds it if the value is an integer.
    #[inline]
    pub fn as_bytes<'b>(self, buffer: &'b mut itoa::Buffer) -> &'b [u8]
    where
        'a: 'b,
    {
        match self {
            StrRef::Bytes(bytes) => bytes,
            StrRef::Int(n) => buffer.format(n).as_bytes(),
        }
    }

    /// The integer that this is the canonical text of, if any, as `INCR` requires.
    #[must_use]
    pub fn to_int(self) -> Option<i64> {
        match self {
            StrRef::Bytes(bytes) => parse_int(bytes),
            StrRef::Int(n) => Some(n),
        }
    }
}

impl<'a> StrValue<'a> {
    /// Converts canonical integer text to the integer.
    #[inline]
    pub(crate) fn encoded(self) -> StrValue<'a> {
        match self {
            StrValue::Bytes(bytes) => match parse_int(bytes) {
                Some(n) => StrValue::Int(n),
                None => self,
            },
            StrValue::Text(_) | StrValue::Raw(_) | StrValue::Shared(_) | StrValue::Int(_) => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integer_length_matches_its_text() {
        for n in [0, -1, 7, 1234567890123, i64::MIN, i64::MAX] {
            let value = StrRef::Int(n);
            let text = n.to_string();
            assert_eq!(value.as_bytes(&mut itoa::Buffer::new()), text.as_bytes());
            assert_eq!(value.len(), text.len());
        }
    }
}
