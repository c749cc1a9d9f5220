//! Writes to one database. Every change of data goes through this file, so that an active snapshot gets the
//! old values.

use crate::access::AccessOnWrite;
use crate::db::Db;
use crate::entry::{Entry, EntryMut, Form, LAZYFREE_BYTES, MAX_INLINE_STRING, OwnedEntry};
use crate::keyspace::CreatedKeys;
use crate::object::{Object, Typed};
use crate::snapshot::{self, DbSlot, Snapshot};
use crate::store::{Slot, Store};
use crate::value::{MIN_SHARED, StrRef, StrValue, ValueRef};
use tanist_collections::{EncodingPolicy, KeyHash, size_class};
use tanist_types::{DbIndex, UnixMs};

/// A growing string gets as much spare capacity as it has bytes, up to this limit (as in Redis).
const MAX_SPARE: usize = 1 << 20;

/// How a write changes the entry's expiry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Expiry {
    /// Keep the expiry; a new key has none.
    Keep,
    /// Remove the expiry.
    Clear,
    /// Expire at this time.
    At(UnixMs),
}

impl Expiry {
    #[inline]
    fn after(self, old: Option<UnixMs>) -> Option<UnixMs> {
        match self {
            Expiry::Keep => old,
            Expiry::Clear => None,
            Expiry::At(at) => Some(at),
        }
    }
}

/// The change that the callback of [`DbMut::update`] chooses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change<'v> {
    /// Change nothing.
    Leave,
    /// Remove the entry.
    Remove,
    /// Set a string; creates a missing key.
    Set(StrValue<'v>, Expiry),
    /// Set an integer and keep the expiry; creates a missing key.
    SetInt(i64),
    /// Set or remove the expiry of the entry.
    SetExpiry(Option<UnixMs>),
}

/// Whether a write replaced an existing key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Replaced {
    /// The key was created.
    Nothing,
    /// The key existed.
    Old,
}

/// How [`DbMut::edit`] treats a missing key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Missing {
    /// Report it.
    Leave,
    /// Run the edit on an empty collection, and create the key unless it is still empty afterwards.
    Create,
}

/// Result of [`DbMut::edit`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[must_use]
pub enum Edit<R> {
    /// The collection was changed.
    Done(Edited<R>),
    /// The key does not exist.
    Missing,
    /// The value has another type.
    WrongType,
    /// The caller's check rejected the entry, usually because it has expired.
    Unusable,
}

/// A change that [`DbMut::edit`] made.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Edited<R> {
    /// What the change returned.
    pub result: R,
    /// Whether the key was created.
    pub created: bool,
    /// Whether the collection is empty now, so that the key was removed or not created.
    pub emptied: bool,
}

/// One database, for writing. Before each change the active snapshot gets the old value.
#[derive(Debug)]
pub struct DbMut<'k> {
    pub(crate) db: &'k mut Db,
    pub(crate) writer: Writer<'k>,
    pub(crate) policy: &'k EncodingPolicy,
    pub(crate) created: &'k mut Option<CreatedKeys>,
}

/// Changes existing entries. It is separate from the database, which their [`Slot`]s borrow.
#[derive(Debug)]
pub(crate) struct Writer<'k> {
    pub(crate) index: DbIndex,
    pub(crate) snapshot: &'k mut Option<Snapshot>,
    /// See [`Db::snapshot_slot`].
    pub(crate) snapshot_slot: Option<DbSlot>,
    pub(crate) deferred_free: &'k mut Vec<OwnedEntry>,
    pub(crate) access_on_write: AccessOnWrite,
}

impl DbMut<'_> {
    /// The same database for reading.
    #[must_use]
    pub fn read(&self) -> &Db {
        self.db
    }

    /// Sets `key` to a string and replaces any value, in place if the size class allows it.
    #[inline]
    pub fn set(&mut self, key: &[u8], h: KeyHash, value: StrValue<'_>, expiry: Expiry) -> Replaced {
        self.put(key, h, Form::of(value), expiry)
    }

    /// Like [`DbMut::set`] with [`StrValue::Raw`], but a long string is not copied.
    pub fn set_owned(&mut self, key: &[u8], h: KeyHash, bytes: Vec<u8>, expiry: Expiry) -> Replaced {
        match bytes.len() > MAX_INLINE_STRING && size_class(bytes.capacity()) == size_class(bytes.len()) {
            true if bytes.len() >= MIN_SHARED => {
                self.put(key, h, Form::Shared(Box::new(bytes.into())), expiry)
            }
            true => self.put(key, h, Form::Long(bytes), expiry),
            false => self.put(key, h, Form::Modified(&bytes), expiry),
        }
    }

    /// Sets `key` to an integer and keeps its expiry (`INCR`), in place if the old value is an integer too.
    pub fn set_int(&mut self, key: &[u8], h: KeyHash, n: i64) -> Replaced {
        self.put(key, h, Form::Int(n), Expiry::Keep)
    }

    #[inline]
    fn put(&mut self, key: &[u8], h: KeyHash, form: Form<'_>, expiry: Expiry) -> Replaced {
        let Some(slot) = self.db.store.slot(key, h) else {
            self.add(h, OwnedEntry::new(key, form, expiry.after(None), self.writer.access_on_write.access));
            return Replaced::Nothing;
        };
        self.writer.put_at(slot, form, expiry);
        Replaced::Old
    }

    /// Calls `decide` with the entry of `key` and applies the [`Change`] that it returns, with a single
    /// lookup.
    #[inline]
    pub fn update<'v>(
        &mut self,
        key: &[u8],
        h: KeyHash,
        decide: impl FnOnce(Option<Entry<'_>>) -> Change<'v>,
    ) {
        let Some(slot) = self.db.store.slot(key, h) else {
            let form = match decide(None) {
                Change::Set(value, expiry) => (Form::of(value), expiry),
                Change::SetInt(n) => (Form::Int(n), Expiry::Clear),
                Change::Leave | Change::Remove | Change::SetExpiry(_) => return,
            };
            return self.add(
                h,
                OwnedEntry::new(key, form.0, form.1.after(None), self.writer.access_on_write.access),
            );
        };
        match decide(Some(slot.entry())) {
            Change::Leave => {}
            Change::Remove => self.writer.remove_at(slot),
            Change::Set(value, expiry) => self.writer.put_at(slot, Form::of(value), expiry),
            Change::SetInt(n) => self.writer.put_int_at(slot, n),
            Change::SetExpiry(expiry) => self.writer.set_expiry_at(slot, expiry),
        }
    }

    /// Adds an entry; its key must not exist yet.
    #[inline]
    pub(crate) fn add(&mut self, h: KeyHash, entry: OwnedEntry) {
        self.writer.claim_new(&mut self.db.store, h);
        if let Some(created) = self.created {
            created.push((self.writer.index, entry.entry().key().into()));
        }
        self.db.store.insert(h, entry);
    }

    /// Sets or removes the expiry. Returns false if the key does not exist.
    pub fn set_expiry(&mut self, key: &[u8], h: KeyHash, expiry: Option<UnixMs>) -> bool {
        let Some(slot) = self.db.store.slot(key, h) else { return false };
        self.writer.set_expiry_at(slot, expiry);
        true
    }

    /// Appends to the string at `key` and returns its new length. Keeps the expiry; creates a missing key.
    /// Panics if the value has another type.
    pub fn append(&mut self, key: &[u8], h: KeyHash, tail: &[u8]) -> usize {
        let Some(slot) = self.db.store.slot(key, h) else {
            self.put(key, h, Form::of(StrValue::Bytes(tail)), Expiry::Keep);
            return tail.len();
        };
        let from = str_of(slot.entry()).len();
        self.writer.change(slot, from, tail)
    }

    /// Overwrites the string at `key` from `offset` on and returns its new length. Fills a gap with zeros,
    /// keeps the expiry, creates a missing key, and does nothing if `part` is empty. The caller limits
    /// `offset` (`proto-max-bulk-len`). Panics if the value has another type.
    pub fn set_range(&mut self, key: &[u8], h: KeyHash, offset: usize, part: &[u8]) -> usize {
        let slot = self.db.store.slot(key, h);
        if part.is_empty() {
            return slot.map_or(0, |slot| str_of(slot.entry()).len());
        }
        let Some(slot) = slot else {
            let len = offset + part.len();
            // As in Redis, a new string gets spare capacity only when it grows.
            let mut bytes = Vec::with_capacity(if len > MAX_INLINE_STRING { size_class(len) } else { len });
            write_at(&mut bytes, offset, part);
            let form = match len > MAX_INLINE_STRING {
                true => Form::Long(std::mem::take(&mut bytes)),
                false => Form::Modified(&bytes),
            };
            self.put(key, h, form, Expiry::Keep);
            return len;
        };
        self.writer.change(slot, offset, part)
    }

    /// Removes `key`. Returns false if it did not exist.
    pub fn remove(&mut self, key: &[u8], h: KeyHash) -> bool {
        let Some(slot) = self.db.store.slot(key, h) else { return false };
        self.writer.remove_at(slot);
        true
    }

    /// Removes `key` and returns its entry, copied if it is a large collection that the snapshot still needs.
    pub fn take(&mut self, key: &[u8], h: KeyHash) -> Option<OwnedEntry> {
        let old = self.remove_for_move(key, h)?;
        let copy = snapshot::tracker(old.entry()).map(|_| old.entry().duplicate());
        let Some(copy) = copy else { return Some(old) };
        free_or_defer(self.writer.snapshot, self.writer.deferred_free, old);
        Some(copy)
    }

    /// Removes `key` and returns its entry, to be passed to [`DbMut::insert_moved`] for any key and database.
    pub(crate) fn remove_for_move(&mut self, key: &[u8], h: KeyHash) -> Option<OwnedEntry> {
        let mut slot = self.db.store.slot(key, h)?;
        let needed = self.writer.claim_small(&mut slot);
        let old = slot.remove();
        let Some(db) = needed else { return Some(old) };
        let copy = old.entry().duplicate();
        self.writer.save(db, old);
        Some(copy)
    }

    /// Adds an entry returned by [`DbMut::remove_for_move`]; its key must not exist yet.
    pub(crate) fn insert_moved(&mut self, h: KeyHash, entry: OwnedEntry) {
        if let Some(snapshot) = self.writer.snapshot
            && let Some(id) = snapshot::tracker(entry.entry())
        {
            snapshot.moved(id, self.writer.index, h, entry.entry().key());
        }
        self.add(h, entry);
    }

    /// Sets `key` to a collection and replaces any value. Only a stream may be empty.
    pub fn set_object(
        &mut self,
        key: &[u8],
        h: KeyHash,
        object: impl Into<Object>,
        expiry: Expiry,
    ) -> Replaced {
        self.put(key, h, Form::Object(object.into()), expiry)
    }

    /// Calls `change` with the collection at `key`, with a single lookup, and keeps the expiry. Removes a
    /// collection that ends up empty, except for streams. `usable` may reject the entry.
    #[inline]
    pub fn edit<T: Typed, R>(
        &mut self,
        key: &[u8],
        h: KeyHash,
        missing: Missing,
        usable: impl FnOnce(Entry<'_>) -> bool,
        change: impl FnOnce(&mut T, &EncodingPolicy) -> R,
    ) -> Edit<R> {
        let Some(mut slot) = self.db.store.slot(key, h) else {
            if missing == Missing::Leave {
                return Edit::Missing;
            }
            let mut value = T::default();
            let result = change(&mut value, self.policy);
            let emptied = value.is_empty() && !T::MAY_BE_EMPTY;
            if !emptied {
                self.add(
                    h,
                    OwnedEntry::new(
                        key,
                        Form::Object(value.into()),
                        None,
                        self.writer.access_on_write.access,
                    ),
                );
            }
            return Edit::Done(Edited { result, created: !emptied, emptied });
        };
        let entry = slot.entry();
        if !usable(entry) {
            return Edit::Unusable;
        }
        if T::of(entry.value()).is_none() {
            return Edit::WrongType;
        }
        self.writer.save_for_snapshot(&mut slot);
        let tracker = self.writer.snapshot.as_ref().and_then(|_| snapshot::tracker(slot.entry()));
        let policy = self.policy;
        let (result, emptied) = slot.edit(|entry| {
            let Some(value) = entry.collection_mut::<T>() else { unreachable!("the type was checked above") };
            let result = change(value, policy);
            (result, value.is_empty() && !T::MAY_BE_EMPTY)
        });
        if let Some((snapshot, id)) = self.writer.snapshot.as_mut().zip(tracker) {
            let changed = slot.entry();
            debug_assert_eq!(
                snapshot::tracker(changed),
                tracker,
                "a tracked collection is changed in place, not replaced"
            );
            snapshot.note_bytes(id, snapshot::tracker_bytes(changed));
        }
        if emptied {
            self.writer.remove_at(slot);
        }
        Edit::Done(Edited { result, created: false, emptied })
    }

    /// Renames `from` to `to` and replaces the target; value, expiry and usage bits move along. Returns false
    /// if `from` does not exist. Does nothing if both are the same key.
    pub fn rename(&mut self, from: &[u8], from_h: KeyHash, to: &[u8], to_h: KeyHash) -> bool {
        if from == to {
            return self.db.find(from, from_h).is_some();
        }
        let Some(entry) = self.remove_for_move(from, from_h) else { return false };
        self.remove(to, to_h);
        self.insert_moved(to_h, entry.with_key(to));
        true
    }
}

impl Writer<'_> {
    #[inline]
    fn put_at(&mut self, mut slot: Slot<'_>, form: Form<'_>, expiry: Expiry) {
        let old = slot.entry();
        let access = self.access_on_write.after_overwrite(old.access());
        let expiry = expiry.after(old.expiry());
        if let Some(db) = self.claim(&mut slot) {
            let new = OwnedEntry::new(slot.entry().key(), form, expiry, access);
            let old = slot.replace(new);
            self.save(db, old);
        } else if let Some(old) = slot.overwrite(form, expiry, access) {
            free_or_defer(self.snapshot, self.deferred_free, old);
        }
    }

    /// Writes an integer over an existing value, which usually is an integer too.
    #[inline]
    fn put_int_at(&mut self, mut slot: Slot<'_>, n: i64) {
        let access = self.access_on_write.after_overwrite(slot.entry().access());
        if self.snapshot.is_some() || !slot.overwrite_int(n, access) {
            self.put_at(slot, Form::Int(n), Expiry::Keep);
        }
    }

    fn set_expiry_at(&mut self, mut slot: Slot<'_>, expiry: Option<UnixMs>) {
        if slot.entry().expiry() == expiry {
            return;
        }
        match self.claim_small(&mut slot) {
            None => slot.set_expiry(expiry),
            Some(db) => {
                let old = slot.entry();
                let new = old.copy(old.key(), expiry);
                let old = slot.replace(new);
                self.save(db, old);
            }
        }
    }

    /// Returns the snapshot's slot of this database if the snapshot still needs the entry, which is about to
    /// change; then the caller must [save](Writer::save) it. If other keys have the same hash, the snapshot gets
    /// copies of them all here and needs nothing more.
    #[inline]
    fn claim(&mut self, slot: &mut Slot<'_>) -> Option<DbSlot> {
        let (snapshot, db, h) = (self.snapshot.as_mut()?, self.snapshot_slot?, slot.hash());
        if !snapshot.claim(db, h) {
            return None;
        }
        if slot.shares_hash() {
            slot.edit_all(&mut |entry| snapshot.save_copy(db, h, self.index, entry));
            return None;
        }
        Some(db)
    }

    /// Like [`Writer::claim`], for a key that is about to be created.
    #[inline]
    fn claim_new(&mut self, store: &mut Store, h: KeyHash) {
        if let Some((snapshot, db)) = self.snapshot.as_mut().zip(self.snapshot_slot)
            && snapshot.claim(db, h)
            && store.has_hash(h)
        {
            store.edit_all(h, &mut |entry| snapshot.save_copy(db, h, self.index, entry));
        }
    }

    /// Like [`Writer::claim`], but registers a large collection with the snapshot, so that it need not be saved
    /// and may be changed in place or moved.
    #[inline]
    fn claim_small(&mut self, slot: &mut Slot<'_>) -> Option<DbSlot> {
        let db = self.claim(slot)?;
        let snapshot = self.snapshot.as_mut()?;
        if !snapshot.is_large(slot.entry()) {
            return Some(db);
        }
        let (h, now) = (slot.hash(), self.index);
        slot.edit(|entry| snapshot.track_large(db, h, now, entry));
        None
    }

    /// Passes the old value of a claimed entry to the snapshot.
    #[inline]
    fn save(&mut self, db: DbSlot, old: OwnedEntry) {
        let Some(snapshot) = self.snapshot else { unreachable!("the snapshot needs the entry") };
        snapshot.save(db, old);
    }

    /// Saves the entry for the snapshot, if that still needs it, before the entry is changed in place.
    #[inline]
    fn save_for_snapshot(&mut self, slot: &mut Slot<'_>) {
        if let Some(db) = self.claim_small(slot) {
            let old = slot.entry().duplicate();
            self.save(db, old);
        }
    }

    /// Writes `part` at `offset` of an existing string and returns its new length.
    fn change(&mut self, mut slot: Slot<'_>, offset: usize, part: &[u8]) -> usize {
        let entry = slot.entry();
        let value = str_of(entry);
        let has_allocation = entry.is_long() || entry.shared().is_some();
        if has_allocation || offset + part.len() <= value.len() && !matches!(value, StrRef::Int(_)) {
            self.save_for_snapshot(&mut slot);
            return slot.edit(|entry| write_in_place(entry, offset, part));
        }
        let mut buffer = itoa::Buffer::new();
        let old = value.as_bytes(&mut buffer);
        let mut bytes = Vec::with_capacity(old.len().max(offset + part.len()));
        bytes.extend_from_slice(old);
        write_at(&mut bytes, offset, part);
        let len = bytes.len();
        self.put_at(slot, modified(&mut bytes), Expiry::Keep);
        len
    }

    #[inline]
    fn remove_at(&mut self, mut slot: Slot<'_>) {
        let needed = self.claim(&mut slot);
        let old = slot.remove();
        match needed {
            Some(db) => self.save(db, old),
            None => free_or_defer(self.snapshot, self.deferred_free, old),
        }
    }
}

/// Returns the entry's string. Panics if the value has another type.
fn str_of(entry: Entry<'_>) -> StrRef<'_> {
    match entry.value() {
        ValueRef::Str(value) => value,
        other => panic!("expected a string, found {other:?}"),
    }
}

/// Passes a removed entry to the snapshot if that tracks it. Otherwise frees it, now if that is fast. Only one
/// large string waits at a time, because a single step can create and remove gigabytes of them.
#[inline]
fn free_or_defer(snapshot: &mut Option<Snapshot>, deferred_free: &mut Vec<OwnedEntry>, entry: OwnedEntry) {
    if let Some(snapshot) = snapshot
        && let Some(id) = snapshot::tracker(entry.entry())
    {
        snapshot.take_over(id, entry);
    } else if entry.entry().has_many_allocations()
        || deferred_free.is_empty() && entry.entry().external_bytes() >= LAZYFREE_BYTES
    {
        deferred_free.push(entry);
    }
}

/// Writes `part` at `offset` and fills a gap with zeros.
fn write_at(bytes: &mut Vec<u8>, offset: usize, part: &[u8]) {
    let end = offset + part.len();
    if bytes.len() < end {
        bytes.resize(end, 0);
    }
    bytes[offset..end].copy_from_slice(part);
}

/// Ensures capacity for `len` bytes; a new allocation gets as much spare capacity (as in Redis).
fn grow(bytes: &mut Vec<u8>, len: usize) {
    if len > bytes.capacity() {
        let capacity = size_class(len + len.min(MAX_SPARE));
        bytes.reserve_exact(capacity - bytes.len());
    }
}

/// The form of a modified string. A long one is moved out of `bytes` and gets spare capacity.
fn modified(bytes: &mut Vec<u8>) -> Form<'_> {
    if bytes.len() <= MAX_INLINE_STRING {
        return Form::Modified(bytes);
    }
    let len = bytes.len();
    grow(bytes, len + 1);
    Form::Long(std::mem::take(bytes))
}

fn write_in_place(entry: &mut EntryMut<'_>, offset: usize, part: &[u8]) -> usize {
    let end = offset + part.len();
    let long = entry.with_long(|bytes| {
        grow(bytes, end);
        write_at(bytes, offset, part);
        bytes.len()
    });
    long.unwrap_or_else(|| {
        let Some(bytes) = entry.short_mut() else { unreachable!("an integer is not changed in place") };
        bytes[offset..end].copy_from_slice(part);
        bytes.len()
    })
}
