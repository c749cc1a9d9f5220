//! Length-prefixed byte string behind a single pointer.
//!
//! Invariants that the unsafe code relies on:
//! - The allocation has `size_class(total)` bytes, aligned to 8; [`Format::total`] reads `total` from the first
//!   eight bytes. So no capacity is stored, and the string moves only when its size class changes.
//! - The first `total` bytes are initialized, and at least eight, so that the header can always be read.
//! - Only [`Blob::splice`] changes the header of an existing blob.
#![allow(unsafe_code)]

use crate::size_class::size_class;
use std::alloc::{Layout, alloc, alloc_zeroed, dealloc, handle_alloc_error, realloc};
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::ptr::NonNull;

/// How the header encodes the length.
///
/// # Safety
/// [`Format::total`] depends on nothing but the first [`Format::HEADER`] bytes.
pub(crate) unsafe trait Format {
    /// Length of the header in bytes, at most eight. The total length is never less.
    const HEADER: usize;

    /// Returns the total length. `header` has the first eight bytes in little-endian order.
    fn total(header: u64) -> usize;
}

/// An owned byte string in the format `F`.
#[repr(transparent)]
pub(crate) struct Blob<F: Format> {
    ptr: NonNull<u8>,
    format: PhantomData<F>,
}

// SAFETY: a blob owns its memory, which has no thread affinity.
unsafe impl<F: Format> Send for Blob<F> {}
// SAFETY: shared access only reads.
unsafe impl<F: Format> Sync for Blob<F> {}

impl<F: Format> Blob<F> {
    /// Concatenates the parts; the first one begins with the header.
    ///
    /// # Panics
    /// If the header does not encode the length of all parts.
    pub(crate) fn new(parts: &[&[u8]]) -> Blob<F> {
        let total = parts.iter().map(|part| part.len()).sum();
        assert!(total >= F::HEADER && F::HEADER <= 8);
        let layout = layout(total);
        // SAFETY: the layout is not of size zero; a class has at least eight bytes.
        let ptr = NonNull::new(unsafe { alloc(layout) }).unwrap_or_else(|| handle_alloc_error(layout));
        // SAFETY: the allocation has at least eight bytes and fits all parts, whose lengths sum up to
        // `total`.
        unsafe {
            ptr.cast::<u64>().write(0);
            copy_parts(ptr, parts);
        }
        let blob = Blob { ptr, format: PhantomData };
        blob.assert_length(total)
    }

    /// Makes a blob of `header` and a zeroed body of `body` bytes, then calls `fill` with the body.
    ///
    /// # Panics
    /// If the header does not encode this length.
    pub(crate) fn build(header: &[u8], body: usize, fill: impl FnOnce(&mut [u8])) -> Blob<F> {
        assert!(header.len() == F::HEADER && F::HEADER <= 8 && isize::try_from(body).is_ok());
        let total = F::HEADER + body;
        let layout = layout(total);
        // SAFETY: the layout is not of size zero; a class has at least eight bytes.
        let ptr = NonNull::new(unsafe { alloc_zeroed(layout) }).unwrap_or_else(|| handle_alloc_error(layout));
        // SAFETY: the allocation has `total` bytes, and the header is no longer than that.
        unsafe { copy_parts(ptr, &[header]) };
        let mut blob = Blob { ptr, format: PhantomData }.assert_length(total);
        fill(blob.body_mut());
        blob
    }

    /// Asserts that a new blob is as long as its header says. If not, it is leaked, since freeing it would
    /// use a wrong layout.
    fn assert_length(self, total: usize) -> Blob<F> {
        let blob = ManuallyDrop::new(self);
        assert_eq!(F::total(blob.header()), total, "the header must encode the length");
        ManuallyDrop::into_inner(blob)
    }

    /// Returns the first eight bytes.
    #[inline]
    pub(crate) fn header(&self) -> u64 {
        // SAFETY: the first eight bytes are initialized, and the allocation is aligned to 8.
        u64::from_le(unsafe { self.ptr.cast::<u64>().read() })
    }

    #[inline]
    pub(crate) fn total(&self) -> usize {
        F::total(self.header())
    }

    #[inline]
    pub(crate) fn bytes(&self) -> &[u8] {
        // SAFETY: `total` bytes are initialized, and do not change while `self` is borrowed.
        unsafe { std::slice::from_raw_parts(self.ptr.as_ptr(), self.total()) }
    }

    /// Returns the bytes after the header.
    #[inline]
    pub(crate) fn body_mut(&mut self) -> &mut [u8] {
        let len = self.total() - F::HEADER;
        // SAFETY: these bytes are initialized and not part of the header, and `self` is borrowed mutably.
        unsafe { std::slice::from_raw_parts_mut(self.ptr.add(F::HEADER).as_ptr(), len) }
    }

    /// Allocated memory in bytes.
    #[inline]
    pub(crate) fn allocated(&self) -> usize {
        size_class(self.total())
    }

    /// Replaces the `old` bytes at `at` by `parts`, and the header by `header`.
    ///
    /// # Panics
    /// If the range is not in the body, or the header does not encode the new length. Nothing is changed
    /// then.
    pub(crate) fn splice(&mut self, at: usize, old: usize, parts: &[&[u8]], header: &[u8]) {
        let total = self.total();
        let new = parts.iter().map(|part| part.len()).sum::<usize>();
        assert!(at >= F::HEADER && at <= total && old <= total - at);
        assert!(header.len() == F::HEADER);
        let new_total = total - old + new;
        let mut word = [0; 8];
        word[..F::HEADER].copy_from_slice(header);
        assert_eq!(F::total(u64::from_le_bytes(word)), new_total, "the header must encode the length");

        let (allocated, needed) = (size_class(total), size_class(new_total));
        if needed > allocated {
            // SAFETY: the allocation still has the size class of `total`; the header is set below.
            unsafe { self.reallocate(total, new_total) };
        }
        // SAFETY: the allocation fits the longer of the two totals, so also the tail at its old and new
        // position, and the parts before it. The parts are borrowed, so they do not overlap this allocation.
        unsafe {
            let gap = self.ptr.add(at);
            if old != new {
                gap.add(old).copy_to(gap.add(new), total - at - old);
            }
            copy_parts(gap, parts);
        }
        if needed < allocated {
            // SAFETY: the allocation still has the size class of `total`; the header is set below.
            unsafe { self.reallocate(total, new_total) };
        }
        // SAFETY: as in `new`.
        unsafe { copy_parts(self.ptr, &[header]) };
    }

    /// Changes the allocation from the size class of `from` bytes to that of `to` bytes.
    ///
    /// # Safety
    /// The allocation has the size class of `from`. The caller then makes the header encode `to`.
    unsafe fn reallocate(&mut self, from: usize, to: usize) {
        let new = layout(to);
        // SAFETY: the allocation has the layout of `from` bytes, and the new size is neither zero nor too large.
        let ptr = unsafe { realloc(self.ptr.as_ptr(), layout(from), new.size()) };
        self.ptr = NonNull::new(ptr).unwrap_or_else(|| handle_alloc_error(new));
    }
}

impl<F: Format> Clone for Blob<F> {
    fn clone(&self) -> Blob<F> {
        Blob::new(&[self.bytes()])
    }
}

impl<F: Format> Drop for Blob<F> {
    #[inline]
    fn drop(&mut self) {
        let layout = layout(self.total());
        // SAFETY: the allocation has the layout for its total length.
        unsafe { dealloc(self.ptr.as_ptr(), layout) };
    }
}

/// Copies the parts to `to`, one after the other.
///
/// # Safety
/// The memory at `to` fits all parts and does not overlap them.
#[inline]
unsafe fn copy_parts(mut to: NonNull<u8>, parts: &[&[u8]]) {
    for part in parts {
        // SAFETY: guaranteed by the caller.
        unsafe {
            to.as_ptr().copy_from_nonoverlapping(part.as_ptr(), part.len());
            to = to.add(part.len());
        }
    }
}

/// Returns the layout of an allocation for `total` bytes.
///
/// # Panics
/// If the size exceeds the address space.
#[inline]
fn layout(total: usize) -> Layout {
    Layout::from_size_align(size_class(total), 8).expect("the length exceeds the address space")
}

#[cfg(test)]
mod tests {
    use crate::{IntSet, Listpack};

    #[test]
    fn raw_address_has_room_for_a_tag() {
        let (mut pack, mut set) = (Listpack::new(), IntSet::new());
        for n in 0..1_000 {
            pack.push_back(n).unwrap();
            set.insert(n << 20);
            assert_eq!([pack.as_bytes(), set.as_bytes()].map(|bytes| bytes.as_ptr().addr() & 7), [0, 0]);
        }
        assert_eq!((pack.len(), set.len()), (1_000, 1_000));
        assert!(pack.iter().filter_map(|value| value.to_int()).eq(0..1_000));
        let moved = std::thread::scope(|scope| scope.spawn(move || pack.clone()).join().unwrap());
        assert_eq!(moved.len(), 1_000);
    }
}
