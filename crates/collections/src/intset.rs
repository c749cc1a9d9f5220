//! Intset: sorted integers, all as wide as the widest one needs.
//!
//! ```text
//! width of an integer (2, 4, 8): 4 bytes │ number of integers: 4 bytes │ integers, ascending
//! ```
//! Little-endian; the same bytes as in Redis, Valkey and their snapshots. The width grows when needed and
//! never shrinks.

use crate::blob::{Blob, Format};

/// Bytes of the header: width and number of integers.
const HEADER: usize = 8;

struct IntsetFormat;

// SAFETY: the length is computed from the first eight bytes, which belong to the header.
#[allow(unsafe_code)]
unsafe impl Format for IntsetFormat {
    const HEADER: usize = HEADER;

    #[inline]
    fn total(header: u64) -> usize {
        HEADER + (header as u32 as usize) * (header >> 32) as usize
    }
}

/// A sorted set of integers in one allocation, stored as a single pointer.
///
/// Lookups take logarithmic time; insertions and removals take linear time.
#[derive(Clone)]
#[repr(transparent)]
pub struct IntSet {
    blob: Blob<IntsetFormat>,
}

const _: () = assert!(size_of::<Option<IntSet>>() == 8);

/// Why bytes are not a valid intset.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum IntSetError {
    /// The length is not that of the header and its integers.
    #[error("invalid intset: {0} bytes do not match its header")]
    Length(usize),
    /// The width is not 2, 4 or 8.
    #[error("invalid intset: integers of {0} bytes")]
    Width(u32),
    /// An integer is not greater than the previous one.
    #[error("invalid intset: integer {0} is out of order")]
    Order(usize),
}

/// Returns the width in bytes that the integer needs.
#[inline]
fn width_of(n: i64) -> usize {
    if i16::try_from(n).is_ok() {
        2
    } else if i32::try_from(n).is_ok() {
        4
    } else {
        8
    }
}

/// Returns the integer at `index`, which has `width` bytes.
#[inline]
fn read(integers: &[u8], width: usize, index: usize) -> Option<i64> {
    let bytes = integers.get(index * width..)?;
    match width {
        2 => bytes.first_chunk().map(|b| i64::from(i16::from_le_bytes(*b))),
        4 => bytes.first_chunk().map(|b| i64::from(i32::from_le_bytes(*b))),
        _ => bytes.first_chunk().map(|b| i64::from_le_bytes(*b)),
    }
}

fn header(width: usize, len: usize) -> [u8; HEADER] {
    let mut header = [0; HEADER];
    header[..4].copy_from_slice(&(width as u32).to_le_bytes());
    header[4..].copy_from_slice(&(len as u32).to_le_bytes());
    header
}

impl IntSet {
    /// Makes an empty set.
    #[must_use]
    pub fn new() -> IntSet {
        IntSet { blob: Blob::new(&[&header(2, 0)]) }
    }

    /// Parses untrusted bytes; all of them are checked.
    pub fn from_bytes(bytes: &[u8]) -> Result<IntSet, IntSetError> {
        let wrong_length = IntSetError::Length(bytes.len());
        let (header, integers) = bytes.split_first_chunk::<HEADER>().ok_or(wrong_length)?;
        let header = u64::from_le_bytes(*header);
        let (width, len) = (header as u32, (header >> 32) as usize);
        if !matches!(width, 2 | 4 | 8) {
            return Err(IntSetError::Width(width));
        }
        let width = width as usize;
        if integers.len() != len * width {
            return Err(wrong_length);
        }
        let mut last = None;
        for index in 0..len {
            let n = read(integers, width, index);
            if n <= last {
                return Err(IntSetError::Order(index));
            }
            last = n;
        }
        Ok(IntSet { blob: Blob::new(&[bytes]) })
    }

    /// Returns the encoded bytes, as in a snapshot.
    #[inline]
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        self.blob.bytes()
    }

    /// Allocated memory in bytes.
    #[inline]
    #[must_use]
    pub fn allocated(&self) -> usize {
        self.blob.allocated()
    }

    #[inline]
    fn width(&self) -> usize {
        self.blob.header() as u32 as usize
    }

    /// Number of integers.
    #[inline]
    #[must_use]
    pub fn len(&self) -> usize {
        (self.blob.header() >> 32) as usize
    }

    /// Whether the set is empty.
    #[inline]
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the integer at `index`, in ascending order.
    #[inline]
    #[must_use]
    pub fn get(&self, index: usize) -> Option<i64> {
        if index < self.len() { read(&self.as_bytes()[HEADER..], self.width(), index) } else { None }
    }

    /// Returns the smallest integer.
    #[must_use]
    pub fn min(&self) -> Option<i64> {
        self.get(0)
    }

    /// Returns the largest integer.
    #[must_use]
    pub fn max(&self) -> Option<i64> {
        self.get(self.len().checked_sub(1)?)
    }

    /// Returns the index of the integer, or as an error the index to insert it at.
    fn search(&self, n: i64) -> Result<usize, usize> {
        let (width, integers) = (self.width(), &self.as_bytes()[HEADER..]);
        // Integers are often inserted in ascending order.
        if self.max().is_none_or(|max| n > max) {
            return Err(self.len());
        }
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = low.midpoint(high);
            if read(integers, width, middle) < Some(n) { low = middle + 1 } else { high = middle }
        }
        if read(integers, width, low) == Some(n) { Ok(low) } else { Err(low) }
    }

    /// Returns the index of the integer.
    #[inline]
    #[must_use]
    pub fn position(&self, n: i64) -> Option<usize> {
        if width_of(n) > self.width() { None } else { self.search(n).ok() }
    }

    /// Whether the set contains the integer.
    #[inline]
    #[must_use]
    pub fn contains(&self, n: i64) -> bool {
        self.position(n).is_some()
    }

    /// Adds the integer. Returns false if the set already contains it.
    ///
    /// # Panics
    /// If there are 2³² - 1 integers; the limits for this encoding are far lower.
    pub fn insert(&mut self, n: i64) -> bool {
        assert!(self.len() < u32::MAX as usize);
        if width_of(n) > self.width() {
            self.widen_with(n);
            return true;
        }
        let Err(index) = self.search(n) else { return false };
        let width = self.width();
        let bytes = n.to_le_bytes();
        self.blob.splice(HEADER + index * width, 0, &[&bytes[..width]], &header(width, self.len() + 1));
        true
    }

    /// Adds an integer that is wider than all others, so less or greater than all of them.
    fn widen_with(&mut self, n: i64) {
        let (width, len) = (width_of(n), self.len() + 1);
        let before = (n < 0).then_some(n);
        let after = (n >= 0).then_some(n);
        let integers = before.into_iter().chain(self.iter()).chain(after);
        self.blob = Blob::build(&header(width, len), width * len, |body| {
            for (slot, n) in body.chunks_exact_mut(width).zip(integers) {
                slot.copy_from_slice(&n.to_le_bytes()[..width]);
            }
        });
    }

    /// Removes the integer. Returns false if the set does not contain it.
    pub fn remove(&mut self, n: i64) -> bool {
        let Some(index) = self.position(n) else { return false };
        let width = self.width();
        self.blob.splice(HEADER + index * width, width, &[], &header(width, self.len() - 1));
        true
    }

    /// Iterates over the integers in ascending order.
    #[inline]
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = i64> + ExactSizeIterator + Clone + '_ {
        let (width, integers) = (self.width(), &self.as_bytes()[HEADER..]);
        integers.chunks_exact(width).map(move |chunk| read(chunk, width, 0).unwrap_or_default())
    }
}

impl Default for IntSet {
    fn default() -> IntSet {
        IntSet::new()
    }
}

impl PartialEq for IntSet {
    fn eq(&self, other: &IntSet) -> bool {
        self.as_bytes() == other.as_bytes()
    }
}

impl Eq for IntSet {}

impl std::fmt::Debug for IntSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests;
