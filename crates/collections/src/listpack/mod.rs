//! Listpack: a few strings and integers in one allocation.
//!
//! ```text
//! total length, 4 bytes │ number of elements, 2 bytes │ elements, see `code` │ 0xff
//! ```
//! Little-endian; the same bytes as in Redis, Valkey and their snapshots. A number of 65535 means "more than
//! 65534: count them". Invariant: the bytes are valid according to [`Listpack::from_bytes`], so reading them
//! cannot fail.
//!
//! Source: <https://github.com/antirez/listpack/blob/master/listpack.md>.

mod code;
mod edit;
mod iter;
mod value;

use crate::blob::{Blob, Format};
use std::borrow::Cow;

pub use iter::{Iter, Pairs};
pub use value::Value;

/// Bytes of the header: total length and number of elements.
const HEADER: usize = 6;
/// Last byte of each listpack.
const END: u8 = 0xff;
/// Stored instead of the number of elements if that is unknown.
const UNCOUNTED: u16 = u16::MAX;
/// Maximum length in bytes. Redis has the same limit.
const MAX_PACK: usize = if cfg!(test) { MAX_PACK_IN_TESTS } else { 1 << 30 };
/// Shorter limit for unit tests, to save memory.
const MAX_PACK_IN_TESTS: usize = 1 << 20;

struct ListpackFormat;

// SAFETY: the length is computed from the first four bytes, which belong to the header.
#[allow(unsafe_code)]
unsafe impl Format for ListpackFormat {
    const HEADER: usize = HEADER;

    #[inline]
    fn total(header: u64) -> usize {
        header as u32 as usize
    }
}

/// A few strings and integers in one allocation, stored as a single pointer.
///
/// Lookups and edits take time proportional to the length in bytes. Edits update the number of elements in
/// the header up to 65534, as in Redis.
#[derive(Clone)]
#[repr(transparent)]
pub struct Listpack {
    blob: Blob<ListpackFormat>,
}

const _: () = assert!(size_of::<Option<Listpack>>() == 8);

/// Position of an element. An edit before it makes it stale; a stale position, or one of another listpack,
/// gives a wrong element or a panic, but no undefined behaviour.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Pos(usize);

/// Side of an element on which another one is inserted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    /// Before the element.
    Before,
    /// After the element.
    After,
}

/// The listpack would be longer than 1 GiB. It is unchanged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a listpack cannot be longer than 1 GiB")]
pub struct TooLarge;

/// Why bytes are not a valid listpack.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ListpackError {
    /// Shorter than an empty listpack, or longer than 1 GiB.
    #[error("invalid listpack: its length is {0} bytes")]
    Size(usize),
    /// The header has another length.
    #[error("invalid listpack: {found} bytes, but its header says {declared}")]
    Length {
        /// Length according to the header.
        declared: usize,
        /// Actual length.
        found: usize,
    },
    /// An invalid or incomplete element.
    #[error("invalid listpack: no complete element at byte {at}")]
    Element {
        /// Position of the element.
        at: usize,
    },
    /// The length at the end of an element is wrong.
    #[error("invalid listpack: the element at byte {at} ends with a wrong length")]
    BackLen {
        /// Position of the element.
        at: usize,
    },
    /// The header has another number of elements.
    #[error("invalid listpack: {found} elements, but its header says {declared}")]
    Count {
        /// Number of elements according to the header.
        declared: usize,
        /// Actual number of elements.
        found: usize,
    },
    /// The last byte is not the end marker.
    #[error("invalid listpack: the end marker is missing")]
    End,
}

impl Listpack {
    /// Makes an empty listpack.
    #[must_use]
    pub fn new() -> Listpack {
        Listpack { blob: Blob::new(&[&[HEADER as u8 + 1, 0, 0, 0, 0, 0, END]]) }
    }

    /// Parses untrusted bytes; all of them are checked.
    ///
    /// Elements may use a longer encoding than necessary, as in Redis.
    pub fn from_bytes(bytes: &[u8]) -> Result<Listpack, ListpackError> {
        let size = bytes.len();
        if size <= HEADER || size > MAX_PACK {
            return Err(ListpackError::Size(size));
        }
        let declared = u32::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]) as usize;
        if declared != size {
            return Err(ListpackError::Length { declared, found: size });
        }
        if bytes[size - 1] != END {
            return Err(ListpackError::End);
        }
        let elements = &bytes[..size - 1];
        let (mut at, mut found) = (HEADER, 0);
        while at < elements.len() {
            at = code::check(elements, at)?;
            found += 1;
        }
        let declared = u16::from_le_bytes([bytes[4], bytes[5]]);
        if declared != UNCOUNTED && usize::from(declared) != found {
            return Err(ListpackError::Count { declared: usize::from(declared), found });
        }
        let mut pack = Listpack { blob: Blob::new(&[bytes]) };
        pack.set_count(found);
        Ok(pack)
    }

    /// Returns the encoded bytes, as in a snapshot.
    #[inline]
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        self.blob.bytes()
    }

    /// Like [`Listpack::as_bytes`], without the zero bytes that Redis up to 8.6 puts before some lengths.
    #[must_use]
    pub fn without_padding(&self) -> Cow<'_, [u8]> {
        let bytes = self.as_bytes();
        let (mut shortened, mut copied, mut at) = (Vec::new(), 0, HEADER);
        while at + code::AMBIGUOUS_LENGTHS[0] < bytes.len() {
            at = code::skip(bytes, at);
            let (length_at, _) = code::read_backlen(bytes, at);
            if bytes[length_at] == 0 {
                shortened.extend_from_slice(&bytes[copied..length_at]);
                // The first byte of a length is the one without the top bit.
                shortened.push(bytes[length_at + 1] & 0x7f);
                copied = length_at + 2;
            }
        }
        if copied == 0 {
            return Cow::Borrowed(bytes);
        }
        shortened.extend_from_slice(&bytes[copied..]);
        let total = shortened.len() as u32;
        shortened[..4].copy_from_slice(&total.to_le_bytes());
        Cow::Owned(shortened)
    }

    /// Length of the encoded bytes.
    #[inline]
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.blob.total()
    }

    /// Allocated memory in bytes.
    #[inline]
    #[must_use]
    pub fn allocated(&self) -> usize {
        self.blob.allocated()
    }

    /// Number of elements. From 65535 on this takes linear time.
    #[inline]
    #[must_use]
    pub fn len(&self) -> usize {
        self.known_count().unwrap_or_else(|| self.count_from(HEADER))
    }

    /// Whether there are no elements.
    #[inline]
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.blob.total() == HEADER + 1
    }

    /// Whether `extra` more encoded bytes would be within the limit.
    #[inline]
    #[must_use]
    pub fn would_fit(&self, extra: usize) -> bool {
        extra <= MAX_PACK - self.blob.total()
    }

    #[inline]
    fn known_count(&self) -> Option<usize> {
        let count = (self.blob.header() >> 32) as u16;
        (count != UNCOUNTED).then_some(usize::from(count))
    }

    fn count_from(&self, mut at: usize) -> usize {
        let (bytes, end) = (self.blob.bytes(), self.end());
        let mut count = 0;
        while at < end {
            at = code::skip(bytes, at);
            count += 1;
        }
        count
    }

    /// Position of the end marker.
    #[inline]
    fn end(&self) -> usize {
        self.blob.total() - 1
    }

    /// Returns the position of the first element.
    #[inline]
    #[must_use]
    pub fn first(&self) -> Option<Pos> {
        (!self.is_empty()).then_some(Pos(HEADER))
    }

    /// Returns the position of the last element.
    #[inline]
    #[must_use]
    pub fn last(&self) -> Option<Pos> {
        self.before(self.end())
    }

    /// Returns the position of the next element.
    #[inline]
    #[must_use]
    pub fn next(&self, pos: Pos) -> Option<Pos> {
        let at = code::skip(self.blob.bytes(), pos.0);
        (at < self.end()).then_some(Pos(at))
    }

    /// Returns the position of the previous element.
    #[inline]
    #[must_use]
    pub fn prev(&self, pos: Pos) -> Option<Pos> {
        self.before(pos.0)
    }

    #[inline]
    fn before(&self, at: usize) -> Option<Pos> {
        (at > HEADER).then(|| Pos(code::skip_back(self.blob.bytes(), at)))
    }

    /// Returns the element at a position.
    #[inline]
    #[must_use]
    pub fn get(&self, pos: Pos) -> Value<'_> {
        code::decode(self.blob.bytes(), pos.0).0
    }

    /// Returns the position of the element at `index`, searching from the nearer end; -1 is the last element.
    #[must_use]
    pub fn seek(&self, index: isize) -> Option<Pos> {
        let (mut steps, mut forward) = (index.unsigned_abs(), index >= 0);
        if let Some(count) = self.known_count() {
            let from_first = if forward { steps } else { count.checked_sub(steps)? };
            let from_last = count.checked_sub(from_first).filter(|&n| n > 0)?;
            forward = from_first < from_last;
            steps = if forward { from_first } else { from_last };
        }
        if forward {
            let mut pos = self.first()?;
            for _ in 0..steps {
                pos = self.next(pos)?;
            }
            Some(pos)
        } else {
            let mut pos = self.last()?;
            for _ in 1..steps {
                pos = self.prev(pos)?;
            }
            Some(pos)
        }
    }

    /// Returns the position of the first element equal to `text`, beginning at `from`. `skip` elements are
    /// skipped after each comparison: one in a hash, to search its fields only.
    #[must_use]
    pub fn find_from(&self, from: Pos, text: &[u8], skip: usize) -> Option<Pos> {
        let (bytes, end) = (self.blob.bytes(), self.end());
        let number = crate::parse_int(text);
        let mut at = from.0;
        while at < end {
            let (value, next) = code::decode(bytes, at);
            let same = match value {
                Value::Str(found) => found == text,
                Value::Int(found) => Some(found) == number,
            };
            if same {
                return Some(Pos(at));
            }
            at = next;
            for _ in 0..skip {
                if at >= end {
                    break;
                }
                at = code::skip(bytes, at);
            }
        }
        None
    }

    /// Like [`Listpack::find_from`], beginning with the first element.
    #[inline]
    #[must_use]
    pub fn find(&self, text: &[u8], skip: usize) -> Option<Pos> {
        self.find_from(Pos(HEADER), text, skip)
    }

    /// Iterates over the elements.
    #[inline]
    #[must_use]
    pub fn iter(&self) -> Iter<'_> {
        Iter::new(self.blob.bytes(), HEADER, self.end())
    }

    /// Iterates over the elements, beginning at a position.
    #[inline]
    #[must_use]
    pub fn iter_from(&self, pos: Pos) -> Iter<'_> {
        Iter::new(self.blob.bytes(), pos.0, self.end())
    }

    /// Iterates over pairs of elements: fields and values of a hash, members and scores of a sorted set.
    /// Skips a last element without partner.
    #[inline]
    #[must_use]
    pub fn pairs(&self) -> Pairs<'_> {
        Pairs::new(self.iter())
    }
}

impl Default for Listpack {
    fn default() -> Listpack {
        Listpack::new()
    }
}

impl PartialEq for Listpack {
    fn eq(&self, other: &Listpack) -> bool {
        self.as_bytes() == other.as_bytes()
    }
}

impl Eq for Listpack {}

impl std::fmt::Debug for Listpack {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl<'a> IntoIterator for &'a Listpack {
    type Item = Value<'a>;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

#[cfg(test)]
mod tests;
