//! Creating, changing and freeing entries. See [`super`] for their layout.

use super::layout::{
    BLOOM_FILTER, DOCUMENT, EMBSTR, Form, HAS_EXPIRY, HASH, INT, KEY_AT, KINDS, LIST, LONG,
    MAX_INLINE_STRING, MAX_KEY, REPR, SET, SHARED, SHORT, SORTED_SET, STREAM, WIDE, expiry_at, field_at,
    is_object, kind_of, to_long,
};
use super::{Entry, EntryPtr, External};
use crate::access::Access;
use crate::object::{Object, Typed, with_collection};
use crate::value::{Encoding, SharedStr, StrRef, StrValue, ValueRef, of_len};
use bytes::Bytes;
use std::alloc::{Layout, alloc, dealloc, handle_alloc_error};
use std::mem::ManuallyDrop;
use std::ptr::NonNull;
use std::sync::atomic::Ordering;
use tanist_collections::size_class;
use tanist_types::UnixMs;

/// An entry that is not in a table. Dropping it frees it.
pub struct OwnedEntry {
    pub(super) ptr: NonNull<u8>,
}

// SAFETY: this value owns the entry: plain memory, and collections that are `Send`, as asserted below.
unsafe impl Send for OwnedEntry {}
// SAFETY: shared access only reads, except for the header, which is accessed atomically. The collections are
// `Sync`, as asserted below.
unsafe impl Sync for OwnedEntry {}

const _: () = {
    const fn is_send_and_sync<T: Send + Sync>() {}
    is_send_and_sync::<Object>();
};

/// An entry whose value may be changed in place. Unlike `&mut OwnedEntry`, it cannot be used to replace or free
/// the entry or to change its expiry, so tables can lend it while they store the address.
pub(crate) struct EntryMut<'a>(&'a mut OwnedEntry);

impl EntryMut<'_> {
    /// The entry, for reading.
    #[inline]
    pub(crate) fn entry(&self) -> Entry<'_> {
        self.0.entry()
    }

    /// See [`OwnedEntry::collection_mut`].
    #[inline]
    pub(crate) fn collection_mut<T: Typed>(&mut self) -> Option<&mut T> {
        self.0.collection_mut()
    }

    /// See [`OwnedEntry::with_long`].
    pub(crate) fn with_long<R>(&mut self, change: impl FnOnce(&mut Vec<u8>) -> R) -> Option<R> {
        self.0.with_long(change)
    }

    /// See [`OwnedEntry::short_mut`].
    pub(crate) fn short_mut(&mut self) -> Option<&mut [u8]> {
        self.0.short_mut()
    }
}

impl std::fmt::Debug for OwnedEntry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.entry().fmt(f)
    }
}

impl OwnedEntry {
    /// A new entry.
    #[inline]
    pub(crate) fn new(key: &[u8], form: Form<'_>, expiry: Option<UnixMs>, access: Access) -> OwnedEntry {
        assert!(key.len() <= MAX_KEY, "key too long: {} bytes", key.len());
        let kind = kind_of(&form)
            | if key.len() > 255 { WIDE } else { 0 }
            | if expiry.is_some() { HAS_EXPIRY } else { 0 };
        let at = usize::from(KEY_AT[usize::from(kind)]);
        let layout = layout(at + key.len() + form.short_len());
        // SAFETY: the layout's size is not zero.
        let Some(ptr) = NonNull::new(unsafe { alloc(layout) }) else { handle_alloc_error(layout) };
        let mut entry = OwnedEntry { ptr };
        // SAFETY: the allocation has space for the key at `at`, for its length at 4, and for the fields that
        // `fill` writes.
        unsafe {
            ptr.add(at).copy_from_nonoverlapping(NonNull::from(key).cast(), key.len());
            if kind & WIDE != 0 {
                ptr.add(4).cast::<u32>().write_unaligned(key.len() as u32);
            } else {
                ptr.add(4).write(key.len() as u8);
            }
            entry.fill(kind, key.len(), form, expiry, access);
        }
        entry
    }

    /// Writes everything but the key and its length.
    ///
    /// # Safety
    /// The allocation has the size that `kind`, `key_len` and `form` give, and owns no long string or
    /// collection.
    #[inline]
    unsafe fn fill(
        &mut self,
        kind: u8,
        key_len: usize,
        form: Form<'_>,
        expiry: Option<UnixMs>,
        access: Access,
    ) {
        let field = field_at(kind);
        // SAFETY: each field is at its offset in the layout of this kind, within the allocation.
        unsafe {
            self.ptr.cast::<u32>().write(access.bits() << 8 | u32::from(kind));
            if let Some(at) = expiry {
                self.ptr.add(expiry_at(kind)).cast::<i64>().write_unaligned(at.0);
            }
            match form {
                Form::Int(n) => self.ptr.add(field).cast::<i64>().write_unaligned(n),
                Form::Whole(bytes) | Form::Modified(bytes) if kind & REPR < LONG => {
                    self.ptr.add(field).cast::<u16>().write_unaligned(bytes.len() as u16);
                    let at = usize::from(KEY_AT[usize::from(kind)]) + key_len;
                    self.ptr.add(at).copy_from_nonoverlapping(NonNull::from(bytes).cast(), bytes.len());
                }
                Form::Whole(bytes) if kind & REPR == SHARED => {
                    self.write_shared(field, Box::new(to_long(bytes).into()))
                }
                Form::Shared(string) => self.write_shared(field, string),
                Form::Whole(bytes) | Form::Modified(bytes) => self.write_long(field, to_long(bytes)),
                Form::Long(vec) => self.write_long(field, vec),
                Form::Object(object) => self.write_object(object),
            }
        }
    }

    /// # Safety
    /// The kind is a long string with its fields at `field`; their old content is not used again.
    unsafe fn write_long(&mut self, field: usize, vec: Vec<u8>) {
        let mut vec = ManuallyDrop::new(vec);
        // Taken as a mutable pointer, because the vector is rebuilt from it.
        let parts = External { data: vec.as_mut_ptr().cast_const(), len: vec.len(), owner: vec.capacity() };
        // SAFETY: the caller guarantees the field.
        unsafe { self.ptr.add(field).cast().write_unaligned(parts) }
    }

    /// # Safety
    /// The kind is a shared string with its fields at `field`; their old content is not used again.
    unsafe fn write_shared(&mut self, field: usize, string: Box<SharedStr>) {
        let (data, len) = (string.bytes().as_ptr(), string.bytes().len());
        // SAFETY: the caller guarantees the field.
        unsafe {
            self.ptr.add(field).cast().write_unaligned(External { data, len, owner: Box::into_raw(string) })
        }
    }

    /// Moves the shared string out, if there is one, and leaves an empty long string.
    fn take_shared(&mut self) -> Option<Box<SharedStr>> {
        let entry = self.entry();
        let (kind, field) = (entry.kind(), field_at(entry.kind()));
        if kind & REPR != SHARED {
            return None;
        }
        let header = entry.access().bits() << 8 | u32::from(kind & !REPR | LONG);
        // SAFETY: `write_shared` took the owner from a box. It is overwritten right away by a long string, which has the
        // same size.
        unsafe {
            let string = Box::from_raw(entry.field::<External<*mut SharedStr>>(field).owner);
            self.ptr.cast::<u32>().write(header);
            self.write_long(field, Vec::new());
            Some(string)
        }
    }

    /// # Safety
    /// The kind is that of `object`; the old content of its field is not used again.
    unsafe fn write_object(&mut self, object: Object) {
        let pointer = self.object_ptr();
        // SAFETY: the caller guarantees the field, and the layout aligns it.
        unsafe {
            match object {
                Object::List(list) => pointer.cast().write(list),
                Object::Set(set) => pointer.cast().write(set),
                Object::Hash(hash) => pointer.cast().write(hash),
                Object::SortedSet(set) => pointer.cast().write(set),
                Object::Stream(stream) => pointer.cast().write(stream),
                Object::Document(document) => pointer.cast().write(document),
                Object::BloomFilter(filter) => pointer.cast().write(filter),
            }
        }
    }

    /// Where an entry with a collection stores its pointer.
    #[inline]
    fn object_ptr(&self) -> NonNull<u8> {
        // SAFETY: every entry with a wide key length has eight bytes there.
        unsafe { self.ptr.add(field_at(WIDE)) }
    }

    /// Moves the collection out, if there is one, and leaves an integer.
    pub(crate) fn take_object(&mut self) -> Option<Object> {
        let kind = self.entry().kind();
        if !is_object(kind) {
            return None;
        }
        let pointer = self.object_ptr();
        // SAFETY: the kind gives the type there. It is overwritten right away by an integer, which has the
        // same size and owns nothing.
        unsafe {
            let object = match kind & REPR {
                LIST => Object::List(pointer.cast().read()),
                SET => Object::Set(pointer.cast().read()),
                HASH => Object::Hash(pointer.cast().read()),
                SORTED_SET => Object::SortedSet(pointer.cast().read()),
                STREAM => Object::Stream(pointer.cast().read()),
                DOCUMENT => Object::Document(pointer.cast().read()),
                BLOOM_FILTER => Object::BloomFilter(pointer.cast().read()),
                _ => unreachable!("no kind has this number"),
            };
            let header = self.entry().access().bits() << 8 | u32::from(kind & !REPR | INT);
            self.ptr.cast::<u32>().write(header);
            pointer.cast::<i64>().write(0);
            Some(object)
        }
    }

    /// The collection, if it has this type.
    #[inline]
    pub(crate) fn collection_mut<T: Typed>(&mut self) -> Option<&mut T> {
        // SAFETY: the kind says that a `T` is there; `self` is borrowed exclusively.
        (self.entry().kind() & REPR == T::REPR).then(|| unsafe { self.object_ptr().cast::<T>().as_mut() })
    }

    /// Moves the long string out, if there is one. Its fields remain and must not be used again.
    ///
    /// # Safety
    /// The caller overwrites the value, or frees the entry without its value.
    unsafe fn take_long(&mut self) -> Option<Vec<u8>> {
        let entry = self.entry();
        let kind = entry.kind();
        (kind & REPR == LONG).then(|| {
            // SAFETY: `write_long` took these fields from a vector, and they are used only once.
            unsafe {
                let External { data, len, owner } = entry.field::<External<usize>>(field_at(kind));
                Vec::from_raw_parts(data.cast_mut(), len, owner)
            }
        })
    }

    /// The entry, for reading.
    #[inline]
    #[must_use]
    pub fn entry(&self) -> Entry<'_> {
        // SAFETY: the entry lives as long as `self`.
        unsafe { EntryPtr(self.ptr).view() }
    }

    /// The entry, for changing its value.
    #[inline]
    pub(crate) fn entry_mut(&mut self) -> EntryMut<'_> {
        EntryMut(self)
    }

    /// Transfers ownership to a table.
    #[inline]
    pub(crate) fn into_ptr(self) -> EntryPtr {
        EntryPtr(ManuallyDrop::new(self).ptr)
    }

    /// Sets a new value and expiry without moving the entry. Returns the value if it needs another size
    /// class, or if the old or new value is a collection.
    #[inline]
    pub(crate) fn overwrite<'f>(
        &mut self,
        form: Form<'f>,
        expiry: Option<UnixMs>,
        access: Access,
    ) -> Result<(), Form<'f>> {
        if let Form::Whole(bytes) = form
            && self.overwrite_short(bytes, expiry, access)
        {
            return Ok(());
        }
        let entry = self.entry();
        let old = entry.kind();
        let key_len = entry.key_len(old);
        if is_object(old) || matches!(form, Form::Object(_)) {
            // The allocation is hardly ever of the right class, and a hash may have to be indexed.
            return Err(form);
        }
        let kind = kind_of(&form) | old & WIDE | if expiry.is_some() { HAS_EXPIRY } else { 0 };
        let (from, to) =
            (usize::from(KEY_AT[usize::from(old) % KINDS]), usize::from(KEY_AT[usize::from(kind)]));
        let (size, new_size) = (from + key_len + entry.short_len(old), to + key_len + form.short_len());
        if size != new_size && size_class(size) != size_class(new_size) || kind & WIDE != old & WIDE {
            return Err(form);
        }
        // SAFETY: both layouts fit the allocation, so the key can move within it before the rest is written.
        // The old long string is moved out before it is overwritten.
        unsafe {
            if old & REPR >= LONG {
                drop((self.take_shared(), self.take_long()));
            }
            if from != to {
                self.ptr.add(from).copy_to(self.ptr.add(to), key_len);
            }
            self.fill(kind, key_len, form, expiry, access);
        }
        Ok(())
    }

    /// The most frequent case of [`OwnedEntry::overwrite`]: a short string without expiry replaces another
    /// one of the same size class, so the key stays where it is. Returns false, with nothing changed, in
    /// other cases.
    #[inline]
    fn overwrite_short(&mut self, bytes: &[u8], expiry: Option<UnixMs>, access: Access) -> bool {
        let entry = self.entry();
        let kind = entry.kind();
        if !matches!(kind, EMBSTR | SHORT) || expiry.is_some() || bytes.len() > MAX_INLINE_STRING {
            return false;
        }
        let value_at = usize::from(KEY_AT[usize::from(SHORT)]) + entry.key_len(kind);
        let old_len = entry.short_len(kind);
        if old_len != bytes.len() && size_class(value_at + old_len) != size_class(value_at + bytes.len()) {
            return false;
        }
        let repr = if of_len(bytes.len()) == Encoding::Embstr { EMBSTR } else { SHORT };
        // SAFETY: both kinds of short string have the header, the length and the bytes there. The allocation
        // has space for the new bytes because the size class is the same.
        unsafe {
            self.ptr.cast::<u32>().write(access.bits() << 8 | u32::from(repr));
            self.ptr.add(field_at(SHORT)).cast::<u16>().write_unaligned(bytes.len() as u16);
            self.ptr.add(value_at).copy_from_nonoverlapping(NonNull::from(bytes).cast(), bytes.len());
        }
        true
    }

    /// Overwrites an integer with another one and keeps the expiry. Returns false, with nothing changed, if
    /// the value is no integer.
    #[inline]
    pub(crate) fn overwrite_int(&mut self, n: i64, access: Access) -> bool {
        let kind = self.entry().kind();
        if kind & REPR != INT {
            return false;
        }
        // SAFETY: an integer has eight bytes there, and every entry has the header.
        unsafe {
            self.ptr.cast::<u32>().write(access.bits() << 8 | u32::from(kind));
            self.ptr.add(field_at(kind)).cast::<i64>().write_unaligned(n);
        }
        true
    }

    /// Calls `change` with the long string, if the value is one. A shared string becomes one, and is copied if others
    /// still refer to it.
    pub(crate) fn with_long<R>(&mut self, change: impl FnOnce(&mut Vec<u8>) -> R) -> Option<R> {
        let mut vec = match self.take_shared() {
            Some(string) => {
                let allocated = string.allocated;
                let mut vec = Vec::from(Bytes::from(*string));
                vec.shrink_to(allocated);
                vec
            }
            // SAFETY: the fields are overwritten right away, by an empty vector in case `change` panics.
            None => unsafe { self.take_long() }?,
        };
        let field = field_at(self.entry().kind());
        // SAFETY: the kind is a long string, and its fields were moved out above.
        unsafe { self.write_long(field, Vec::new()) };
        let result = change(&mut vec);
        // SAFETY: as above; the empty vector owns nothing.
        unsafe { self.write_long(field, vec) };
        Some(result)
    }

    /// The bytes of a short string, if the value is one; its encoding becomes `raw`.
    pub(crate) fn short_mut(&mut self) -> Option<&mut [u8]> {
        let entry = self.entry();
        let kind = entry.kind();
        if !matches!(kind & REPR, EMBSTR | SHORT) {
            return None;
        }
        let at = usize::from(KEY_AT[usize::from(kind) % KINDS]) + entry.key_len(kind);
        let len = entry.short_len(kind);
        let header = entry.header();
        // Embedded and short strings have the same layout, so only the kind changes.
        header.store(header.load(Ordering::Relaxed) & !u32::from(REPR) | u32::from(SHORT), Ordering::Relaxed);
        // SAFETY: the short string follows the key; `self` is borrowed as long as the slice.
        Some(unsafe { std::slice::from_raw_parts_mut(self.ptr.add(at).as_ptr(), len) })
    }

    /// Sets or removes the expiry without moving the entry. Returns false if that needs another size class.
    pub(crate) fn overwrite_expiry(&mut self, expiry: Option<UnixMs>) -> bool {
        let entry = self.entry();
        let old = entry.kind();
        let kind = old & !HAS_EXPIRY | if expiry.is_some() { HAS_EXPIRY } else { 0 };
        let (from, to) =
            (usize::from(KEY_AT[usize::from(old) % KINDS]), usize::from(KEY_AT[usize::from(kind)]));
        let tail = entry.size() - from;
        if size_class(from + tail) != size_class(to + tail) {
            return false;
        }
        let header = entry.access().bits() << 8 | u32::from(kind);
        // SAFETY: both layouts fit the allocation and differ only in the offsets of the key and what follows
        // it.
        unsafe {
            if from != to {
                self.ptr.add(from).copy_to(self.ptr.add(to), tail);
            }
            self.ptr.cast::<u32>().write(header);
            if let Some(at) = expiry {
                self.ptr.add(expiry_at(kind)).cast::<i64>().write_unaligned(at.0);
            }
        }
        true
    }

    /// Moves out a collection or long string, which has its own allocation, and leaves an empty value.
    fn take_external(&mut self) -> Option<Form<'static>> {
        if let Some(object) = self.take_object() {
            return Some(Form::Object(object));
        }
        self.take_shared().map(Form::Shared).or_else(|| self.with_long(std::mem::take).map(Form::Long))
    }

    /// Returns the same entry with another expiry. A collection or long string is moved, and this entry left
    /// empty.
    pub(crate) fn with_expiry(&mut self, expiry: Option<UnixMs>) -> OwnedEntry {
        let external = self.take_external();
        let entry = self.entry();
        match external {
            Some(form) => OwnedEntry::new(entry.key(), form, expiry, entry.access()),
            None => entry.copy(entry.key(), expiry),
        }
    }

    /// Returns the same entry with another key.
    pub(crate) fn with_key(mut self, key: &[u8]) -> OwnedEntry {
        let external = self.take_external();
        let entry = self.entry();
        match external {
            Some(form) => OwnedEntry::new(key, form, entry.expiry(), entry.access()),
            None => entry.copy(key, entry.expiry()),
        }
    }
}

impl Entry<'_> {
    /// Copies the entry with another key and expiry.
    pub(crate) fn copy(&self, key: &[u8], expiry: Option<UnixMs>) -> OwnedEntry {
        let form = match self.value() {
            ValueRef::Str(StrRef::Int(n)) => Form::Int(n),
            ValueRef::Str(StrRef::Bytes(bytes)) if self.encoding() == Encoding::Embstr => Form::Whole(bytes),
            ValueRef::Str(StrRef::Bytes(bytes)) => {
                self.shared().map_or(Form::Modified(bytes), |string| Form::of(StrValue::Shared(string)))
            }
            collection => {
                with_collection!(collection, value => Form::Object(value.clone().into()), else Form::Int(0))
            }
        };
        OwnedEntry::new(key, form, expiry, self.access())
    }

    /// Copies the entry.
    pub(crate) fn duplicate(&self) -> OwnedEntry {
        self.copy(self.key(), self.expiry())
    }
}

impl Drop for OwnedEntry {
    #[inline]
    fn drop(&mut self) {
        // Moving a collection out leaves a value of the same size.
        let layout = layout(self.entry().size());
        // SAFETY: the entry is freed right away, with the layout that it was allocated with (see the module's
        // invariant).
        unsafe {
            drop(self.take_external());
            dealloc(self.ptr.as_ptr(), layout);
        }
    }
}

#[inline]
fn layout(size: usize) -> Layout {
    // SAFETY: 8 is a power of two, and sizes are bounded by the longest key plus about two thousand bytes,
    // far below `isize::MAX`.
    unsafe { Layout::from_size_align_unchecked(size_class(size), 8) }
}
