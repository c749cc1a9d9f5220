//! Hash table shared by large sets, hashes and sorted sets. It owns its elements and finds them by name.
//!
//! Invariants ([`ElementTable::check`]): every address in the table is that of a live element with no other owner;
//! names are unique; `heap` is the memory of the elements; `expiring` contains the addresses of exactly the
//! elements with an expiry, and is `None` if there are none. Elements are borrowed from the table, so no
//! reference outlives a change.
//!
//! While a snapshot of the table is taken ([`tracker`]), old elements are passed to the tracker instead of
//! being freed or overwritten.
#![allow(unsafe_code)]

mod defragment;
mod element;
mod tracker;

use crate::prefetch::Prefetch;
use crate::seed::Seed;
use crate::size_class::size_class;
use crate::table::{Found, Table};
use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use tanist_types::{Rng, UnixMs};

pub(crate) use element::{Element, Field, Parts, Plain, Scored, Shape};
use tracker::Tracker;
pub use tracker::{DeferredFree, EmitProgress, SnapshotTable, TableElement};

/// Bits of a scan position that are not in the cursor, as in keyspace scans: cursors have 48 bits.
const CURSOR_SHIFT: u32 = 16;

/// See the module's documentation.
pub(crate) struct ElementTable<S: Shape> {
    seed: Seed,
    table: Table,
    heap: usize,
    /// The elements that have an expiry.
    expiring: Option<Box<Table>>,
    tracker: Option<Box<Tracker<S>>>,
    shape: PhantomData<S>,
}

/// A name that was looked up for changes, and its element if there is one. It borrows the table mutably, and
/// methods that can move or free the element consume it, so it cannot become stale.
pub(crate) struct ElementSlot<'a, S: Shape> {
    members: &'a mut ElementTable<S>,
    name: &'a [u8],
    hash: u64,
    found: Option<Found>,
}

impl<S: Shape> ElementSlot<'_, S> {
    /// Returns the element, if it exists.
    #[inline]
    pub(crate) fn element(&self) -> Option<Element<'_, S>> {
        // SAFETY: the address is in the table, which changes only through `self`.
        self.found.map(|found| unsafe { Element::at(found.address) })
    }

    /// Sets the element. Parts that its shape does not have are ignored. Returns its address.
    #[inline]
    pub(crate) fn put(self, prefix: u64, value: &[u8], expiry: Option<UnixMs>) -> u64 {
        let parts = &Parts { prefix, name: self.name, value, expiry };
        let Some(found) = self.found else { return self.members.add(self.hash, parts) };
        let indexed = S::VALUE && self.members.expiring.is_some();
        let had_expiry = indexed && self.element().is_some_and(|element| element.expiry().is_some());
        let is_needed = self.members.claim_for_snapshot(self.hash, Some(found));
        // SAFETY: the table's element is live, and the table is borrowed mutably, so there are no references to
        // it.
        let address = if !is_needed && unsafe { element::rewrite::<S>(found.address, parts) } {
            found.address
        } else {
            let (address, bytes) = element::create::<S>(parts);
            self.members.exchange(self.hash, found, (address, bytes), is_needed);
            address
        };
        if had_expiry || parts.expiry.is_some() {
            self.members.reindex(
                self.hash,
                had_expiry.then_some(found.address),
                parts.expiry.map(|_| address),
            );
        }
        address
    }

    /// Sets or removes the expiry of the element. Returns whether the element exists.
    pub(crate) fn set_expiry(self, expiry: Option<UnixMs>) -> bool {
        let Some((found, old)) = self.found.zip(self.element()) else { return false };
        let had_expiry = old.expiry().is_some();
        // The name can only be kept by copying it to a new allocation: the old element is read while the new
        // one is written.
        let (address, bytes) = element::create::<S>(&Parts { expiry, ..old.parts() });
        let is_needed = self.members.claim_for_snapshot(self.hash, Some(found));
        self.members.exchange(self.hash, found, (address, bytes), is_needed);
        self.members.reindex(self.hash, had_expiry.then_some(found.address), expiry.map(|_| address));
        true
    }

    /// Sets the prefix of the element.
    ///
    /// # Panics
    /// If the element does not exist.
    #[inline]
    pub(crate) fn set_prefix(&mut self, prefix: u64) {
        let Some(found) = self.found else { panic!("the element does not exist") };
        if self.members.claim_for_snapshot(self.hash, Some(found))
            && let Some(tracker) = &mut self.members.tracker
        {
            // The element must keep its address, which is also stored elsewhere. So the snapshot gets a copy.
            // SAFETY: the table's element is live.
            let (copy, _) = element::create::<S>(&unsafe { Element::<S>::at(found.address) }.parts());
            // SAFETY: the copy has no other owner.
            unsafe { tracker.save(copy) };
        }
        // SAFETY: the table's element is live, and the table is borrowed mutably, so there are no references to
        // it.
        unsafe { element::set_prefix::<S>(found.address, prefix) };
    }

    /// Removes the element. Returns whether it existed.
    #[inline]
    pub(crate) fn remove(self) -> bool {
        let Some(found) = self.found else { return false };
        self.members.remove_found(self.hash, found);
        true
    }
}

impl<S: Shape> ElementTable<S> {
    /// Makes an empty table whose names are hashed with `seed`.
    pub(crate) fn new(seed: Seed) -> ElementTable<S> {
        let table = Table::new();
        ElementTable { seed, table, heap: 0, expiring: None, tracker: None, shape: PhantomData }
    }

    /// Makes a table for exactly `count` elements. Without that, elements that arrive in the order of another table would
    /// crowd into a few buckets at a time.
    pub(crate) fn reserved(seed: Seed, count: usize) -> ElementTable<S> {
        let mut members = ElementTable::new(seed);
        members.table.reserve(count);
        members
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.table.len()
    }

    /// Memory of the elements and the table in bytes.
    #[inline]
    pub(crate) fn allocated(&self) -> usize {
        let index = self.expiring.as_ref().map_or(0, |table| size_class(size_of::<Table>()) + table.bytes());
        self.heap + self.table.bytes() + index
    }

    /// Number of elements that have an expiry.
    #[inline]
    pub(crate) fn expiring(&self) -> usize {
        self.expiring.as_ref().map_or(0, |table| table.len())
    }

    /// Returns access for prefetching elements.
    #[inline]
    pub(crate) fn ahead(&self) -> Prefetch<'_> {
        Prefetch::new(&self.table, self.seed)
    }

    #[inline]
    pub(crate) fn seed(&self) -> Seed {
        self.seed
    }

    /// Returns the hash of a name, and the position of its element.
    #[inline]
    fn locate(&self, name: &[u8]) -> (u64, Option<Found>) {
        let hash = hash_name(self.seed, name);
        // SAFETY: the element is only read during the call.
        (hash, self.table.find(hash, |address| unsafe { Element::<S>::at(address) }.name_is(name)))
    }

    /// Looks up a name, for changes.
    #[inline]
    pub(crate) fn slot<'a>(&'a mut self, name: &'a [u8]) -> ElementSlot<'a, S> {
        let (hash, found) = self.locate(name);
        ElementSlot { members: self, name, hash, found }
    }

    /// Returns the element with this name.
    #[inline]
    pub(crate) fn get(&self, name: &[u8]) -> Option<Element<'_, S>> {
        // SAFETY: the address is from the table, whose elements do not change while `self` is borrowed.
        self.locate(name).1.map(|found| unsafe { Element::at(found.address) })
    }

    /// Replaces an element by a new one, given by its address and memory, and releases the old one.
    fn exchange(&mut self, hash: u64, found: Found, new: (u64, usize), is_needed: bool) {
        self.table.replace(hash, found, new.0);
        self.heap += new.1;
        // SAFETY: the table no longer contains the address.
        unsafe { self.release(found.address, is_needed) };
    }

    /// Whether the snapshot still needs the element at `found`, which is about to change; then the caller must
    /// save it. `None` means an element that is about to be added. If other elements have the same hash, the
    /// snapshot gets copies of them all here and needs nothing more.
    #[inline]
    fn claim_for_snapshot(&mut self, hash: u64, found: Option<Found>) -> bool {
        let Some(tracker) = &mut self.tracker else { return false };
        if !tracker.claim(hash) {
            return false;
        }
        let (seed, except) = (self.seed, found.map_or(0, |found| found.address));
        // SAFETY: the table passes only addresses of live elements.
        let is_other = |address| address != except && unsafe { hash_of::<S>(seed, address) } == hash;
        let is_shared = self.table.find(hash, is_other).is_some();
        if is_shared {
            self.save_all(hash);
        }
        !is_shared
    }

    /// Passes copies of all elements with this hash to the tracker.
    #[cold]
    fn save_all(&mut self, hash: u64) {
        let Some(tracker) = &mut self.tracker else { return };
        let seed = self.seed;
        self.table.find(hash, |address| {
            // SAFETY: the table passes only addresses of live elements.
            if unsafe { hash_of::<S>(seed, address) } == hash {
                // SAFETY: the table's element is live and not changed during the call; the copy has no other
                // owner.
                unsafe { tracker.save(element::create::<S>(&Element::<S>::at(address).parts()).0) };
            }
            false
        });
    }

    /// Frees an element, or passes it to the tracker if the snapshot still needs it.
    ///
    /// # Safety
    /// The table no longer contains the address, and it is not used again.
    #[inline]
    unsafe fn release(&mut self, address: u64, is_needed: bool) {
        self.heap -= match &mut self.tracker {
            // SAFETY: guaranteed by the caller.
            Some(tracker) if is_needed => unsafe { tracker.save(address) },
            // SAFETY: guaranteed by the caller.
            _ => unsafe { element::free::<S>(address) },
        };
    }

    /// Updates `expiring`: the element with this hash moved from `old` to `new`. `None` means an element
    /// without expiry.
    fn reindex(&mut self, hash: u64, old: Option<u64>, new: Option<u64>) {
        if !S::VALUE || old == new {
            return;
        }
        let seed = self.seed;
        let table = self.expiring.get_or_insert_with(|| Box::new(Table::new()));
        let found = old.and_then(|old| table.find(hash, |address| address == old));
        match (found, new) {
            (Some(found), Some(new)) => table.replace(hash, found, new),
            (Some(found), None) => table.remove(hash, found),
            // SAFETY: the table passes only addresses of live elements.
            (None, Some(new)) => table.insert(hash, new, &|address| unsafe { hash_of::<S>(seed, address) }),
            (None, None) => {}
        }
        if table.is_empty() {
            self.expiring = None;
        }
    }

    /// Checks about `budget` of the elements that have an expiry, beginning at position `from`, and calls
    /// `visit` with those that expire at or before `now`. Returns how many were checked, and the next
    /// position, `None` at the end.
    pub(crate) fn scan_expired(
        &self,
        from: u64,
        now: UnixMs,
        budget: usize,
        visit: &mut dyn FnMut(Element<'_, S>),
    ) -> (usize, Option<u64>) {
        let Some(expiring) = &self.expiring else { return (0, None) };
        let (mut examined, mut buckets, mut at) = (0, budget.saturating_add(16), Some(from));
        while examined < budget
            && buckets > 0
            && let Some(position) = at
        {
            buckets -= 1;
            // SAFETY: `expiring` passes only addresses of live elements.
            let hash = |address| unsafe { hash_of::<S>(self.seed, address) };
            at = expiring.visit(position, &hash, &mut |address| {
                examined += 1;
                // SAFETY: `expiring` contains addresses of live elements, which do not change while `self` is
                // borrowed.
                let element = unsafe { Element::<S>::at(address) };
                if element.expiry().is_some_and(|at| at <= now) {
                    visit(element);
                }
            });
        }
        (examined, at)
    }

    /// Adds an element that is not in the table, by its hash.
    #[inline]
    fn add(&mut self, hash: u64, parts: &Parts<'_>) -> u64 {
        let (address, bytes) = element::create::<S>(parts);
        self.heap += bytes;
        self.claim_for_snapshot(hash, None);
        let seed = self.seed;
        // SAFETY: the table passes only addresses of live elements.
        self.table.insert(hash, address, &|address| unsafe { hash_of::<S>(seed, address) });
        if parts.expiry.is_some() {
            self.reindex(hash, None, Some(address));
        }
        address
    }

    /// Adds an element unless its name exists. Returns whether it was added.
    #[inline]
    pub(crate) fn insert(&mut self, parts: &Parts<'_>) -> bool {
        let (hash, found) = self.locate(parts.name);
        if found.is_none() {
            self.add(hash, parts);
        }
        found.is_none()
    }

    /// Removes an element that was just found.
    fn remove_found(&mut self, hash: u64, found: Found) {
        if S::VALUE && self.expiring.is_some() {
            self.reindex(hash, Some(found.address), None);
        }
        let is_needed = self.claim_for_snapshot(hash, Some(found));
        self.table.remove(hash, found);
        // SAFETY: the table no longer contains the address.
        unsafe { self.release(found.address, is_needed) };
    }

    /// Removes the element at an address.
    ///
    /// # Safety
    /// The element is in this table, and no reference to it is used afterwards.
    pub(crate) unsafe fn remove_address(&mut self, address: u64) {
        // SAFETY: guaranteed by the caller.
        let hash = unsafe { hash_of::<S>(self.seed, address) };
        if let Some(found) = self.table.find(hash, |other| other == address) {
            self.remove_found(hash, found);
        }
    }

    /// Removes the element with this name. Returns whether it existed.
    #[inline]
    pub(crate) fn remove(&mut self, name: &[u8]) -> bool {
        self.slot(name).remove()
    }

    /// Visits the elements of one home bucket, beginning at position `from`. Returns the next position,
    /// `None` at the end.
    #[inline]
    pub(crate) fn visit(&self, from: u64, visit: &mut dyn FnMut(Element<'_, S>)) -> Option<u64> {
        let seed = self.seed;
        // SAFETY: the addresses are those of live elements, and `self` stays borrowed during the call.
        let mut visit = |address| visit(unsafe { Element::at(address) });
        // SAFETY: the table passes only addresses of live elements.
        self.table.visit(from, &|address| unsafe { hash_of::<S>(seed, address) }, &mut visit)
    }

    /// Visits about `count` elements, beginning at `cursor`. Returns the next cursor; zero is the beginning
    /// and the end.
    ///
    /// Elements that exist during the whole scan are visited at least once, however the table changes between
    /// calls.
    pub(crate) fn scan(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(Element<'_, S>)) -> u64 {
        // Empty buckets are rare, but the work per call must be limited even then.
        let mut buckets = count.saturating_mul(4).saturating_add(16);
        let start = cursor << CURSOR_SHIFT;
        let (mut seen, mut at) = (0, Some(start));
        while let Some(position) = at {
            if (seen >= count.max(1) || buckets == 0) && position != start {
                return position >> CURSOR_SHIFT;
            }
            buckets = buckets.saturating_sub(1);
            at = self.visit(position, &mut |element| {
                seen += 1;
                visit(element);
            });
        }
        0
    }

    /// Returns a random element, all about equally likely; `None` if the table is empty.
    pub(crate) fn random(&self, rng: &mut Rng) -> Option<Element<'_, S>> {
        // SAFETY: the address is from the table, whose elements do not change while `self` is borrowed.
        self.table.random(rng).map(|address| unsafe { Element::at(address) })
    }

    /// Visits up to `count` different random elements; all combinations are about equally likely.
    pub(crate) fn sample(&self, count: usize, rng: &mut Rng, visit: &mut dyn FnMut(Element<'_, S>)) {
        if count.saturating_mul(3) > self.len() {
            let mut selection = Selection::new(self.len(), count);
            return self.for_each(&mut |element| {
                if selection.select_next(rng) {
                    visit(element);
                }
            });
        }
        let mut seen = BTreeSet::new();
        while seen.len() < count
            && let Some(element) = self.random(rng)
        {
            if seen.insert(element.address()) {
                visit(element);
            }
        }
    }

    /// Calls `visit` with every element.
    pub(crate) fn for_each(&self, visit: &mut dyn FnMut(Element<'_, S>)) {
        // SAFETY: as in `visit`.
        self.table.for_each(&mut |address| visit(unsafe { Element::at(address) }));
    }

    /// Iterates over the elements in scan order.
    pub(crate) fn iter(&self) -> Iter<'_, S> {
        Iter { members: self, next: Some(0), bucket: Vec::new() }
    }

    /// Asserts the invariants. Slow, for tests only.
    #[cfg(test)]
    pub(crate) fn check(&self) {
        let seed = self.seed;
        // SAFETY: the table passes only addresses of live elements.
        self.table.check(&|address| unsafe { hash_of::<S>(seed, address) });
        let (mut heap, mut expiring) = (0, 0);
        self.for_each(&mut |element| {
            heap += element.allocated();
            let index = self.expiring.as_ref().filter(|_| element.expiry().is_some());
            if let Some(index) = index {
                let hash = hash_name(seed, element.name());
                assert!(index.find(hash, |address| address == element.address()).is_some());
                expiring += 1;
            }
            let same = self.get(element.name()).map(|same| same.address());
            assert_eq!(same, Some(element.address()), "names must be unique");
        });
        assert_eq!(heap, self.heap, "the memory of the elements must be correct");
        assert_eq!(expiring, self.expiring(), "`expiring` must contain exactly the elements with an expiry");
    }
}

/// Selects from a sequence so that each combination is equally likely (Fan, Muller and Rezucha, 1962).
pub(crate) struct Selection {
    remaining: usize,
    to_select: usize,
}

impl Selection {
    /// Selects `to_select` of `total` items, or all of them if there are fewer.
    pub(crate) fn new(total: usize, to_select: usize) -> Selection {
        Selection { remaining: total, to_select: to_select.min(total) }
    }

    /// Returns whether the next item is selected.
    pub(crate) fn select_next(&mut self, rng: &mut Rng) -> bool {
        let selected = self.remaining > 0 && rng.chance(self.to_select as u64, self.remaining as u64);
        self.remaining = self.remaining.saturating_sub(1);
        self.to_select -= usize::from(selected);
        selected
    }
}

/// See [`ElementTable::iter`].
pub(crate) struct Iter<'a, S: Shape> {
    members: &'a ElementTable<S>,
    next: Option<u64>,
    bucket: Vec<u64>,
}

impl<'a, S: Shape> Iterator for Iter<'a, S> {
    type Item = Element<'a, S>;

    fn next(&mut self) -> Option<Element<'a, S>> {
        loop {
            if let Some(address) = self.bucket.pop() {
                // SAFETY: the address is from the table, whose elements do not change while it is borrowed.
                return Some(unsafe { Element::at(address) });
            }
            let bucket = &mut self.bucket;
            self.next = self.members.visit(self.next?, &mut |element| bucket.push(element.address()));
        }
    }
}

impl<S: Shape> Clone for ElementTable<S> {
    fn clone(&self) -> Self {
        let mut copy = ElementTable::reserved(self.seed, self.len());
        self.for_each(&mut |element| {
            copy.add(hash_name(self.seed, element.name()), &element.parts());
        });
        copy
    }
}

impl<S: Shape> Drop for ElementTable<S> {
    fn drop(&mut self) {
        // SAFETY: the table owns the elements and contains each address once; none is used afterwards.
        self.table.for_each(&mut |address| _ = unsafe { element::free::<S>(address) });
    }
}

impl<S: Shape> fmt::Debug for ElementTable<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ElementTable").field("len", &self.len()).finish_non_exhaustive()
    }
}

// SAFETY: the addresses are those of elements that the table owns, which are plain memory.
unsafe impl<S: Shape> Send for ElementTable<S> {}
// SAFETY: shared access only reads.
unsafe impl<S: Shape> Sync for ElementTable<S> {}

/// # Safety
/// The address is that of a live element of this shape.
#[inline]
unsafe fn hash_of<S: Shape>(seed: Seed, address: u64) -> u64 {
    // SAFETY: guaranteed by the caller.
    hash_name(seed, unsafe { Element::<S>::at(address) }.name())
}

/// The hash of a name. Unit tests leave out everything after a `#`, to get names with the same hash.
#[inline]
fn hash_name(seed: Seed, name: &[u8]) -> u64 {
    #[cfg(test)]
    let name = name.split(|&byte| byte == b'#').next().unwrap_or_default();
    seed.hash(name).0
}

#[cfg(test)]
mod tests;
