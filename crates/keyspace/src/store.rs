//! The entries of one database: the hash table that owns them, and indexes of those that expire.
//!
//! Invariants, checked by [`Store::check`]: every address in `main` belongs to a live entry that only this
//! store owns. `volatile` holds exactly the entries with an expiry, `fields` the hashes with expiring fields.
//! `entry_bytes` is the memory of all entries. Entries are borrowed from the store, so they cannot outlive a
//! change of it. A [`Slot`] borrows the store mutably, so it cannot become stale.
#![allow(unsafe_code)]

use crate::access::Access;
use crate::entry::{Entry, EntryMut, EntryPtr, Form, OwnedEntry};
use crate::index::{Index, KeyHasher};
use tanist_collections::table::{Found, Table};
use tanist_collections::{KeyHash, Mover};
use tanist_types::{HashSlot, Rng, UnixMs};

/// See the module comment.
#[derive(Debug)]
pub(crate) struct Store {
    hasher: KeyHasher,
    main: Index,
    volatile: Index,
    fields: Index,
    entry_bytes: usize,
}

impl Store {
    /// An empty store whose keys are hashed with `hasher`.
    pub(crate) fn new(hasher: KeyHasher) -> Store {
        let [main, volatile, fields] = [(); 3].map(|()| Index::new(hasher.order));
        Store { hasher, main, volatile, fields, entry_bytes: 0 }
    }

    pub(crate) fn hasher(&self) -> KeyHasher {
        self.hasher
    }

    pub(crate) fn len(&self) -> usize {
        self.main.len()
    }

    pub(crate) fn slot_len(&self, slot: HashSlot) -> usize {
        self.main.slot_len(slot)
    }

    pub(crate) fn volatile_len(&self) -> usize {
        self.volatile.len()
    }

    /// The number of hashes with expiring fields.
    pub(crate) fn fields_len(&self) -> usize {
        self.fields.len()
    }

    /// Bytes of entries and tables.
    pub(crate) fn bytes(&self) -> usize {
        self.entry_bytes + self.main.bytes() + self.volatile.bytes() + self.fields.bytes()
    }

    /// Bytes of the key table and of the index of keys with an expiry.
    pub(crate) fn table_bytes(&self) -> (usize, usize) {
        (self.main.bytes(), self.volatile.bytes())
    }

    #[inline]
    pub(crate) fn prefetch(&self, h: KeyHash) {
        self.main.prefetch(h.0);
    }

    #[inline]
    pub(crate) fn prefetch_entry(&self, h: KeyHash) {
        self.main.prefetch_entry(h.0);
    }

    /// Prefetches the buckets that an insertion changes.
    #[inline]
    pub(crate) fn prefetch_insertion(&self, h: KeyHash, volatile: bool) {
        self.main.prefetch(h.0);
        if volatile {
            self.volatile.prefetch(h.0);
        }
    }

    /// Prepares an empty store for this number of entries, `volatile` of them with an expiry.
    pub(crate) fn reserve(&mut self, len: usize, volatile: usize) {
        self.main.reserve(len);
        self.volatile.reserve(volatile);
    }

    /// Frees what was reserved and not used.
    pub(crate) fn end_reserve(&mut self) {
        self.main.end_reserve();
        self.volatile.end_reserve();
    }

    /// Finds the entry of a key, for changes.
    #[inline]
    pub(crate) fn slot(&mut self, key: &[u8], h: KeyHash) -> Option<Slot<'_>> {
        let found = self.locate(key, h)?;
        Some(Slot { store: self, h, found })
    }

    #[inline]
    fn locate(&self, key: &[u8], h: KeyHash) -> Option<Found> {
        // SAFETY: the entry is read only during the call.
        self.main.find(h.0, |address| unsafe { view(address) }.key_is(key))
    }

    #[inline]
    pub(crate) fn find(&self, key: &[u8], h: KeyHash) -> Option<Entry<'_>> {
        let found = self.locate(key, h)?;
        // SAFETY: the address comes from the table; the borrow of `self` keeps the entry unchanged.
        Some(unsafe { view(found.address) })
    }

    /// Whether an entry has this hash.
    #[inline]
    pub(crate) fn has_hash(&self, h: KeyHash) -> bool {
        self.find_by_hash(h, |_| true).is_some()
    }

    /// Finds the first entry with this hash whose address `is` accepts.
    #[inline]
    fn find_by_hash(&self, h: KeyHash, mut is: impl FnMut(u64) -> bool) -> Option<Found> {
        // SAFETY: the address comes from the table, and the entry is read only during the call.
        self.main.find(h.0, |address| is(address) && self.hash(unsafe { view(address) }) == h)
    }

    /// Calls `edit` with every entry that has this hash, like [`Slot::edit`].
    #[cold]
    pub(crate) fn edit_all(&mut self, h: KeyHash, edit: &mut dyn FnMut(&mut EntryMut<'_>)) {
        let mut done = Vec::new();
        while let Some(found) = self.find_by_hash(h, |address| !done.contains(&address)) {
            done.push(found.address);
            Slot { store: self, h, found }.edit(&mut *edit);
        }
    }

    /// Adds an entry; its key must not exist yet.
    #[inline]
    pub(crate) fn insert(&mut self, h: KeyHash, entry: OwnedEntry) {
        let volatile = entry.entry().expiry().is_some();
        let fields = entry.entry().has_expiring_fields();
        self.entry_bytes += entry.entry().allocated();
        let address = entry.into_ptr().addr();
        // SAFETY: the store owns the entry now.
        unsafe {
            add_to(&mut self.main, self.hasher, h, address);
            update_index(&mut self.volatile, self.hasher, h, address, false, volatile);
            update_index(&mut self.fields, self.hasher, h, address, false, fields);
        }
    }

    /// Visits the entries of one bucket from position `from` on. Returns the next position, `None` at the
    /// end.
    pub(crate) fn visit(&self, from: u64, visit: &mut dyn FnMut(Entry<'_>)) -> Option<u64> {
        self.walk(&self.main, from, visit)
    }

    /// Like [`Store::visit`], for changes. Also moves the segments of the tables that begin there.
    pub(crate) fn defragment_bucket(
        &mut self,
        from: u64,
        mover: &mut Mover,
        mut visit: impl FnMut(Slot<'_>, &mut Mover),
    ) -> Option<u64> {
        for index in [&mut self.main, &mut self.volatile, &mut self.fields] {
            index.defragment_at(from, mover);
        }
        let mut bucket = Vec::new();
        let next = self.visit(from, &mut |entry| bucket.push((self.hash(entry), entry.ptr().addr())));
        // A slot can change only its own entry, so the other addresses stay in the table.
        for (h, address) in bucket {
            let found = find_indexed(&self.main, h, address);
            visit(Slot { store: self, h, found }, mover);
        }
        next
    }

    /// Like [`Store::visit`], for the entries with an expiry.
    pub(crate) fn visit_volatile(&self, from: u64, visit: &mut dyn FnMut(Entry<'_>)) -> Option<u64> {
        self.walk(&self.volatile, from, visit)
    }

    /// Like [`Store::visit`], for the hashes with expiring fields.
    pub(crate) fn visit_fields(&self, from: u64, visit: &mut dyn FnMut(Entry<'_>)) -> Option<u64> {
        self.walk(&self.fields, from, visit)
    }

    fn walk(&self, table: &Table, from: u64, visit: &mut dyn FnMut(Entry<'_>)) -> Option<u64> {
        // SAFETY: the addresses belong to live entries, and `self` stays borrowed during the call.
        unsafe {
            table.visit(from, &|address| hash_of(self.hasher, address), &mut |address| visit(view(address)))
        }
    }

    /// Visits every entry.
    pub(crate) fn for_each(&self, visit: &mut dyn FnMut(Entry<'_>)) {
        // SAFETY: as in `walk`.
        self.main.for_each(&mut |address| visit(unsafe { view(address) }));
    }

    pub(crate) fn random(&self, rng: &mut Rng) -> Option<Entry<'_>> {
        // SAFETY: as in `walk`, with the borrow of the result.
        self.main.random(rng).map(|address| unsafe { view(address) })
    }

    pub(crate) fn random_volatile(&self, rng: &mut Rng) -> Option<Entry<'_>> {
        // SAFETY: as in `random`.
        self.volatile.random(rng).map(|address| unsafe { view(address) })
    }

    /// The hash of an entry's key.
    #[inline]
    pub(crate) fn hash(&self, entry: Entry<'_>) -> KeyHash {
        self.hasher.hash(entry.key())
    }

    pub(crate) fn hash_key(&self, key: &[u8]) -> KeyHash {
        self.hasher.hash(key)
    }

    /// Panics if an invariant is violated.
    pub(crate) fn check(&self) {
        let hasher = self.hasher;
        // SAFETY: as in `walk`.
        let hash = |address| unsafe { hash_of(hasher, address) };
        self.main.check(&hash);
        self.volatile.check(&hash);
        self.fields.check(&hash);
        let (mut bytes, mut volatile, mut fields) = (0, 0, 0);
        self.main.for_each(&mut |address| {
            // SAFETY: as in `walk`.
            let entry = unsafe { view(address) };
            bytes += entry.allocated();
            let h = self.hash(entry);
            assert!(
                self.find(entry.key(), h).is_some_and(|same| same.ptr() == entry.ptr()),
                "keys are unique"
            );
            let indexed = self.volatile.find(h.0, |other| other == address).is_some();
            assert_eq!(
                indexed,
                entry.expiry().is_some(),
                "the index holds exactly the entries with an expiry"
            );
            volatile += usize::from(indexed);
            let indexed = self.fields.find(h.0, |other| other == address).is_some();
            assert_eq!(
                indexed,
                entry.has_expiring_fields(),
                "the index holds exactly the hashes with expiring fields"
            );
            fields += usize::from(indexed);
        });
        assert_eq!(volatile, self.volatile.len());
        assert_eq!(fields, self.fields.len());
        assert_eq!(bytes, self.entry_bytes, "the memory count matches the entries");
    }
}

/// An entry in its store, found for changes. Methods that can move or free the entry consume the slot.
pub(crate) struct Slot<'a> {
    store: &'a mut Store,
    h: KeyHash,
    found: Found,
}

impl Slot<'_> {
    /// The hash of the entry's key.
    #[inline]
    pub(crate) fn hash(&self) -> KeyHash {
        self.h
    }

    /// The entry, for reading.
    #[inline]
    pub(crate) fn entry(&self) -> Entry<'_> {
        // SAFETY: the address is in the store, which changes only through `self`.
        unsafe { view(self.found.address) }
    }

    /// Whether another entry has the same hash.
    #[inline]
    pub(crate) fn shares_hash(&self) -> bool {
        self.store.find_by_hash(self.h, |address| address != self.found.address).is_some()
    }

    /// See [`Store::edit_all`], which moves no entry.
    pub(crate) fn edit_all(&mut self, edit: &mut dyn FnMut(&mut EntryMut<'_>)) {
        self.store.edit_all(self.h, edit);
    }

    /// Removes the entry and returns it.
    pub(crate) fn remove(mut self) -> OwnedEntry {
        let entry = self.entry();
        let (volatile, fields, bytes) =
            (entry.expiry().is_some(), entry.has_expiring_fields(), entry.allocated());
        self.index_expiry(volatile, false);
        self.index_fields(fields, false);
        self.store.main.remove(self.h.0, self.found);
        self.store.entry_bytes -= bytes;
        // SAFETY: no table has the address any more, so the entry has a single owner again.
        unsafe { owned(self.found.address) }
    }

    /// Replaces the entry with another one of the same key. Returns the old entry.
    #[inline]
    pub(crate) fn replace(mut self, entry: OwnedEntry) -> OwnedEntry {
        let (old, new) = (self.entry(), entry.entry());
        let (had_expiry, had_fields) = (old.expiry().is_some(), old.has_expiring_fields());
        let (volatile, fields) = (new.expiry().is_some(), new.has_expiring_fields());
        self.store.entry_bytes = self.store.entry_bytes + new.allocated() - old.allocated();
        let (old, address) = (self.found.address, entry.into_ptr().addr());
        self.index_fields(had_fields, false);
        if had_expiry && volatile {
            let indexed = find_indexed(&self.store.volatile, self.h, old);
            self.store.volatile.replace(self.h.0, indexed, address);
        } else {
            self.index_expiry(had_expiry, false);
        }
        self.store.main.replace(self.h.0, self.found, address);
        self.found.address = address;
        self.index_fields(false, fields);
        self.index_expiry(false, volatile && !had_expiry);
        // SAFETY: no table has the old address any more.
        unsafe { owned(old) }
    }

    /// Sets value and expiry. Returns the old entry if a new allocation was needed.
    #[inline]
    pub(crate) fn overwrite(
        mut self,
        form: Form<'_>,
        expiry: Option<UnixMs>,
        access: Access,
    ) -> Option<OwnedEntry> {
        let had = self.entry().expiry().is_some();
        // In place the entry keeps its size class; only the separate allocation of a long string can change.
        let before = self.entry().external_bytes();
        let may_free = before < crate::entry::LAZYFREE_BYTES;
        match if may_free { self.change(|entry| entry.overwrite(form, expiry, access)) } else { Err(form) } {
            Err(form) => {
                let new = OwnedEntry::new(self.entry().key(), form, expiry, access);
                Some(self.replace(new))
            }
            Ok(()) => {
                self.store.entry_bytes += self.entry().external_bytes();
                self.store.entry_bytes -= before;
                self.index_expiry(had, expiry.is_some());
                None
            }
        }
    }

    /// Writes an integer over an integer; see [`OwnedEntry::overwrite_int`].
    #[inline]
    pub(crate) fn overwrite_int(&mut self, n: i64, access: Access) -> bool {
        self.change(|entry| entry.overwrite_int(n, access))
    }

    /// Sets or removes the expiry.
    pub(crate) fn set_expiry(mut self, expiry: Option<UnixMs>) {
        let had = self.entry().expiry().is_some();
        if self.change(|entry| entry.overwrite_expiry(expiry)) {
            return self.index_expiry(had, expiry.is_some());
        }
        self.reallocate(expiry);
    }

    /// Moves the entry to a new allocation, with this expiry.
    pub(crate) fn reallocate(mut self, expiry: Option<UnixMs>) {
        let new = ValueEdit::begin(&mut self).slot.change(|entry| entry.with_expiry(expiry));
        drop(self.replace(new));
    }

    /// Changes the value in place, and updates the memory count and the index of expiring fields.
    pub(crate) fn edit<R>(&mut self, edit: impl FnOnce(&mut EntryMut<'_>) -> R) -> R {
        ValueEdit::begin(self).slot.change(|entry| edit(&mut entry.entry_mut()))
    }

    /// Private, because `change` must not replace the entry.
    #[inline]
    fn change<R>(&mut self, change: impl FnOnce(&mut OwnedEntry) -> R) -> R {
        let Some(ptr) = EntryPtr::from_addr(self.found.address) else {
            unreachable!("tables hold no zero address")
        };
        // SAFETY: the address is in the store, which is borrowed mutably.
        let mut entry = unsafe { ptr.borrow_mut() };
        change(&mut entry)
    }

    /// Updates the index of entries with an expiry.
    #[inline]
    fn index_expiry(&mut self, had: bool, has: bool) {
        let Store { volatile, hasher, .. } = self.store;
        // SAFETY: the store owns this entry and those in the index.
        unsafe { update_index(volatile, *hasher, self.h, self.found.address, had, has) };
    }

    /// Updates the index of hashes with expiring fields.
    #[inline]
    fn index_fields(&mut self, had: bool, has: bool) {
        let Store { fields, hasher, .. } = self.store;
        // SAFETY: as in `index_expiry`.
        unsafe { update_index(fields, *hasher, self.h, self.found.address, had, has) };
    }
}

/// A change of a value in place. Dropping it updates the store, also after a panic: an address that stayed in
/// the index of expiring fields would dangle once the entry is removed.
struct ValueEdit<'e, 'a> {
    slot: &'e mut Slot<'a>,
    had_fields: bool,
}

impl<'e, 'a> ValueEdit<'e, 'a> {
    #[inline]
    fn begin(slot: &'e mut Slot<'a>) -> ValueEdit<'e, 'a> {
        let had_fields = slot.entry().has_expiring_fields();
        // The allocation of the entry itself keeps its size.
        slot.store.entry_bytes -= slot.entry().external_bytes();
        ValueEdit { slot, had_fields }
    }
}

impl Drop for ValueEdit<'_, '_> {
    #[inline]
    fn drop(&mut self) {
        let has_fields = self.slot.entry().has_expiring_fields();
        self.slot.store.entry_bytes += self.slot.entry().external_bytes();
        self.slot.index_fields(self.had_fields, has_fields);
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // SAFETY: the store owns the entries, each address occurs once, and the table is not used afterwards.
        self.main.for_each(&mut |address| drop(unsafe { owned(address) }));
    }
}

// SAFETY: the addresses belong to entries that the store owns, and `OwnedEntry` is `Send`.
unsafe impl Send for Store {}
// SAFETY: shared access only reads the tables and returns `Entry`, which is safe to share.
unsafe impl Sync for Store {}

/// # Safety
/// The address belongs to an entry that stays alive and unchanged during `'a`.
#[inline]
unsafe fn view<'a>(address: u64) -> Entry<'a> {
    let Some(ptr) = EntryPtr::from_addr(address) else { unreachable!("tables hold no zero address") };
    // SAFETY: guaranteed by the caller.
    unsafe { ptr.view() }
}

/// # Safety
/// The address belongs to a live entry and is not used again.
unsafe fn owned(address: u64) -> OwnedEntry {
    let Some(ptr) = EntryPtr::from_addr(address) else { unreachable!("tables hold no zero address") };
    // SAFETY: guaranteed by the caller.
    unsafe { ptr.into_owned() }
}

/// # Safety
/// The address belongs to a live entry.
#[inline]
unsafe fn hash_of(hasher: KeyHasher, address: u64) -> u64 {
    // SAFETY: guaranteed by the caller.
    hasher.hash(unsafe { view(address) }.key()).0
}

/// # Safety
/// The address and those in the table belong to live entries.
#[inline]
unsafe fn add_to(table: &mut Index, hasher: KeyHasher, h: KeyHash, address: u64) {
    // SAFETY: the table passes only its own addresses.
    table.insert(h.0, address, &|address| unsafe { hash_of(hasher, address) });
}

/// Adds an address to an index or removes it, if the entry `had` the indexed property and now `has` not, or the
/// reverse.
///
/// # Safety
/// As for [`add_to`].
#[inline]
unsafe fn update_index(index: &mut Index, hasher: KeyHasher, h: KeyHash, address: u64, had: bool, has: bool) {
    match (had, has) {
        // SAFETY: guaranteed by the caller.
        (false, true) => unsafe { add_to(index, hasher, h, address) },
        (true, false) => index.remove(h.0, find_indexed(index, h, address)),
        _ => {}
    }
}

/// Finds an address in an index.
///
/// # Panics
/// If it is not found, as when a caller has passed a wrong hash. Continuing would free an indexed entry.
#[inline]
fn find_indexed(index: &Table, h: KeyHash, address: u64) -> Found {
    index.find(h.0, |other| other == address).expect("the entry must be indexed under its hash")
}
