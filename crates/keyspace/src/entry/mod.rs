//! One key with its value, in the smallest allocation that holds both.
//!
//! ```text
//! offset 0   kind, 1 byte: representation (4 bits), has expiry, wide key length; the rest is unused
//!        1   access bits (LRU clock or LFU counter), 3 bytes
//!        4   key length: 1 byte, or 4 when wide
//!            integer: 8 bytes │ short string: its length, 2 bytes │ long string: pointer, length, capacity │
//!            shared string: pointer, length, owner │ collection: its pointer, 8 bytes
//!            expiry, 8 bytes, if there is one
//!            key
//!            short string
//! ```
//! Strings over [`MAX_INLINE_STRING`] bytes have their own allocation. An entry with a collection always has
//! a wide key length, so that the collection's pointer is aligned and can be borrowed in place.
//!
//! Invariant: the allocation has `size_class(size)` bytes, where `size` follows from the layout above, and is
//! aligned to 8. So no capacity is stored, and an entry can be overwritten in place if the new value needs
//! the same size class.
//!
//! The idea comes from Redis' `kvobj` and Valkey's embedded keys; the layout is our own.
#![allow(unsafe_code)]

mod layout;
mod owned;

use crate::access::Access;
use crate::object::with_collection;
use crate::value::{Encoding, SharedStr, StrRef, ValueRef};
pub(crate) use layout::{
    BLOOM_FILTER, DOCUMENT, Form, HASH, LIST, MAX_INLINE_STRING, SET, SORTED_SET, STREAM,
};
use layout::{
    EMBSTR, HAS_EXPIRY, INT, KEY_AT, KINDS, LONG, REPR, SHARED, SHORT, WIDE, expiry_at, field_at, is_object,
};
pub(crate) use owned::EntryMut;
pub use owned::OwnedEntry;
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicU32, Ordering};
use tanist_collections::{Collection, Hash, List, Set, SortedSet, Stream, size_class};
use tanist_types::UnixMs;

/// Values with more allocations than this are freed in the background (the threshold that Redis uses for
/// `UNLINK`).
const LAZYFREE_THRESHOLD: usize = 64;
/// So are those of this size, whose pages the allocator may return to the kernel at once.
pub(crate) const LAZYFREE_BYTES: usize = 4 << 20;

/// The address of an entry, as stored in tables. Users must ensure that the entry is still alive; see the
/// safety sections.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct EntryPtr(NonNull<u8>);

impl EntryPtr {
    /// The address. Its low three bits are zero, and it fits in 48 bits on the supported platforms.
    #[inline]
    pub(crate) fn addr(self) -> u64 {
        self.0.as_ptr().expose_provenance() as u64
    }

    /// Reverses [`EntryPtr::addr`]. Returns `None` for zero.
    #[inline]
    pub(crate) fn from_addr(addr: u64) -> Option<EntryPtr> {
        NonNull::new(std::ptr::with_exposed_provenance_mut(addr as usize)).map(EntryPtr)
    }

    /// # Safety
    /// The entry stays alive during `'a` and is changed only by [`Entry::set_access`].
    #[inline]
    pub(crate) unsafe fn view<'a>(self) -> Entry<'a> {
        Entry { ptr: self.0, lifetime: PhantomData }
    }

    /// # Safety
    /// The entry is alive and nothing else refers to it while the result is used.
    #[inline]
    pub(crate) unsafe fn borrow_mut(self) -> ManuallyDrop<OwnedEntry> {
        ManuallyDrop::new(OwnedEntry { ptr: self.0 })
    }

    /// # Safety
    /// The caller owns the entry, and no other copy of the address is used afterwards.
    #[inline]
    pub(crate) unsafe fn into_owned(self) -> OwnedEntry {
        OwnedEntry { ptr: self.0 }
    }
}

/// The fields of a string with its own allocation. `owner` is the capacity of a long string, or the box of a shared one.
#[derive(Clone, Copy)]
#[repr(C)]
struct External<T> {
    data: *const u8,
    len: usize,
    owner: T,
}

/// One key with its value.
#[derive(Clone, Copy)]
pub struct Entry<'a> {
    ptr: NonNull<u8>,
    lifetime: PhantomData<&'a OwnedEntry>,
}

impl std::fmt::Debug for Entry<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Entry")
            .field("key", &self.key().escape_ascii().to_string())
            .field("value", &self.value())
            .field("expiry", &self.expiry())
            .finish()
    }
}

impl<'a> Entry<'a> {
    #[inline]
    fn header(&self) -> &'a AtomicU32 {
        // SAFETY: the first four bytes of a live entry, aligned to 8, are its header; shared accesses are all atomic.
        unsafe { self.ptr.cast::<AtomicU32>().as_ref() }
    }

    #[inline]
    fn kind(&self) -> u8 {
        self.header().load(Ordering::Relaxed) as u8
    }

    /// Reads a `T` at `offset`.
    ///
    /// # Safety
    /// The layout for the entry's kind has a `T` there.
    #[inline]
    unsafe fn field<T: Copy>(&self, offset: usize) -> T {
        // SAFETY: the caller guarantees the field; it need not be aligned.
        unsafe { self.ptr.add(offset).cast::<T>().read_unaligned() }
    }

    #[inline]
    fn key_len(&self, kind: u8) -> usize {
        // SAFETY: every layout has the key length at 4; the kind gives its width.
        unsafe {
            if kind & WIDE != 0 { self.field::<u32>(4) as usize } else { usize::from(self.field::<u8>(4)) }
        }
    }

    #[inline]
    fn short_len(&self, kind: u8) -> usize {
        match kind & REPR {
            // SAFETY: these kinds have the length there.
            EMBSTR | SHORT => usize::from(unsafe { self.field::<u16>(field_at(kind)) }),
            _ => 0,
        }
    }

    /// Size in bytes by the layout; the allocation has that size class.
    #[inline]
    fn size(&self) -> usize {
        let kind = self.kind();
        usize::from(KEY_AT[usize::from(kind) % KINDS]) + self.key_len(kind) + self.short_len(kind)
    }

    /// The address, for tables.
    #[inline]
    pub(crate) fn ptr(&self) -> EntryPtr {
        EntryPtr(self.ptr)
    }

    /// The key.
    #[inline]
    #[must_use]
    pub fn key(&self) -> &'a [u8] {
        let kind = self.kind();
        let at = usize::from(KEY_AT[usize::from(kind) % KINDS]);
        // SAFETY: the layout has this number of key bytes there.
        unsafe { std::slice::from_raw_parts(self.ptr.add(at).as_ptr(), self.key_len(kind)) }
    }

    /// Whether the entry has this key.
    #[inline]
    pub(crate) fn key_is(&self, key: &[u8]) -> bool {
        bytes_equal(self.key(), key)
    }

    /// The value.
    #[inline]
    #[must_use]
    pub fn value(&self) -> ValueRef<'a> {
        let kind = self.kind();
        let at = field_at(kind);
        if is_object(kind) {
            return self.collection(kind);
        }
        ValueRef::Str(match kind & REPR {
            // SAFETY: an integer has eight bytes there.
            INT => StrRef::Int(unsafe { self.field(at) }),
            // SAFETY: both kinds begin with these fields, and the bytes live until the entry is changed.
            LONG | SHARED => StrRef::Bytes(unsafe {
                let External { data, len, .. } = self.field::<External<usize>>(at);
                std::slice::from_raw_parts(data, len)
            }),
            _ => {
                let from = usize::from(KEY_AT[usize::from(kind) % KINDS]) + self.key_len(kind);
                // SAFETY: the short string follows the key.
                StrRef::Bytes(unsafe {
                    std::slice::from_raw_parts(self.ptr.add(from).as_ptr(), self.short_len(kind))
                })
            }
        })
    }

    #[inline]
    fn collection(&self, kind: u8) -> ValueRef<'a> {
        debug_assert!(is_object(kind) && kind & WIDE != 0);
        let pointer = self.ptr.map_addr(|addr| addr.saturating_add(field_at(WIDE)));
        // SAFETY: the kind gives the type of the pointer there, which is aligned to 8 and stays alive and
        // unchanged as long as the entry.
        unsafe {
            match kind & REPR {
                LIST => ValueRef::List(pointer.cast::<List>().as_ref()),
                SET => ValueRef::Set(pointer.cast::<Set>().as_ref()),
                HASH => ValueRef::Hash(pointer.cast::<Hash>().as_ref()),
                SORTED_SET => ValueRef::SortedSet(pointer.cast::<SortedSet>().as_ref()),
                STREAM => ValueRef::Stream(pointer.cast::<Stream>().as_ref()),
                DOCUMENT => ValueRef::Document(pointer.cast().as_ref()),
                BLOOM_FILTER => ValueRef::BloomFilter(pointer.cast().as_ref()),
                _ => unreachable!("no kind has this number"),
            }
        }
    }

    /// Whether it has so many allocations that they should be freed in the background.
    #[inline]
    pub(crate) fn has_many_allocations(&self) -> bool {
        is_object(self.kind())
            && with_collection!(self.value(), value => value.free_effort(), else 1) > LAZYFREE_THRESHOLD
    }

    /// When the entry expires, if ever; this may be in the past.
    #[inline]
    #[must_use]
    pub fn expiry(&self) -> Option<UnixMs> {
        let kind = self.kind();
        // SAFETY: the layout has the expiry there if the flag is set.
        (kind & HAS_EXPIRY != 0).then(|| UnixMs(unsafe { self.field(expiry_at(kind)) }))
    }

    /// Whether the value is a hash with fields that expire.
    #[inline]
    pub(crate) fn has_expiring_fields(&self) -> bool {
        self.kind() & REPR == HASH && matches!(self.value(), ValueRef::Hash(hash) if hash.expiring() > 0)
    }

    /// How the value is stored.
    #[must_use]
    pub fn encoding(&self) -> Encoding {
        match self.kind() & REPR {
            INT => Encoding::Int,
            EMBSTR => Encoding::Embstr,
            SHORT | LONG | SHARED => Encoding::Raw,
            _ => with_collection!(self.value(), value => value.encoding(), else Encoding::Raw),
        }
    }

    /// The value, if it is a string that others can refer to.
    #[inline]
    #[must_use]
    pub fn shared(&self) -> Option<&'a SharedStr> {
        let kind = self.kind();
        // SAFETY: a shared string has these fields there, and its box lives until the entry is changed.
        (kind & REPR == SHARED)
            .then(|| unsafe { &*self.field::<External<*mut SharedStr>>(field_at(kind)).owner })
    }

    /// Whether the value is a string with an allocation that only the entry has.
    pub(crate) fn is_long(&self) -> bool {
        self.kind() & REPR == LONG
    }

    /// Bytes that the entry takes, including its share of the tables (`MEMORY USAGE`).
    #[must_use]
    pub fn memory_usage(&self) -> usize {
        // Bytes per entry of a table at its usual load.
        const TABLE_BYTES_PER_ENTRY: usize = 10;
        self.allocated()
            + TABLE_BYTES_PER_ENTRY
            + if self.expiry().is_some() { TABLE_BYTES_PER_ENTRY } else { 0 }
    }

    /// Bytes that the entry and its value take from the allocator.
    #[inline]
    #[must_use]
    pub fn allocated(&self) -> usize {
        size_class(self.size()) + self.external_bytes()
    }

    /// Bytes that a long string or a collection takes from the allocator, zero for other values.
    #[inline]
    pub(crate) fn external_bytes(&self) -> usize {
        let kind = self.kind();
        if kind & REPR < LONG {
            return 0;
        }
        if is_object(kind) {
            return with_collection!(self.value(), value => value.allocated(), else 0);
        }
        if let Some(string) = self.shared() {
            return string.allocated;
        }
        // SAFETY: a long string has these fields there.
        size_class(unsafe { self.field::<External<usize>>(field_at(kind)) }.owner)
    }

    /// The LRU or LFU bits.
    #[inline]
    #[must_use]
    pub fn access(&self) -> Access {
        Access::from_bits(self.header().load(Ordering::Relaxed) >> 8)
    }

    /// Sets the LRU or LFU bits. Works on a shared entry, and changes nothing that snapshots or replicas
    /// contain.
    #[inline]
    pub fn set_access(&self, access: Access) {
        let header = self.header();
        let old = header.load(Ordering::Relaxed);
        let new = access.bits() << 8 | old & 0xff;
        // Writing an unchanged value would dirty the cache line.
        if new != old {
            header.store(new, Ordering::Relaxed);
        }
    }
}

/// Compares byte strings without a function call for the usual key lengths, 8 to 32 bytes.
#[inline]
fn bytes_equal(a: &[u8], b: &[u8]) -> bool {
    let len = a.len();
    if len != b.len() {
        return false;
    }
    let pair = |at: usize| match (a[at..].first_chunk::<8>(), b[at..].first_chunk::<8>()) {
        (Some(a), Some(b)) => u64::from_ne_bytes(*a) ^ u64::from_ne_bytes(*b),
        _ => u64::MAX,
    };
    match len {
        8..=16 => pair(0) | pair(len - 8) == 0,
        17..=32 => pair(0) | pair(8) | pair(len - 16) | pair(len - 8) == 0,
        _ => a == b,
    }
}

#[cfg(test)]
mod tests;
