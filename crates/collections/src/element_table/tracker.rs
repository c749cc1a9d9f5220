//! Snapshot of a table at one point in time, emitted piece by piece while the table changes.
//!
//! The table is scanned in hash order, so elements before the cursor are already emitted. Before an element
//! after the cursor is changed or removed, its old value is saved; for a new element after the cursor, its
//! hash is recorded. The scan skips the hashes of both. So memory is needed only for elements that change
//! before the scan reaches them, and no change waits for more than its own element.
//!
//! A skipped hash stands for all elements that have it: when it is recorded, copies of the others are saved
//! too.
//!
//! Invariant that the unsafe code relies on: the saved addresses are those of live elements with no other
//! owner.
#![allow(unsafe_code)]

use super::element::{self, Element, Shape};
use super::{ElementTable, hash_name};
use crate::seed::KeyHash;
use crate::size_class::size_class;
use crate::skip_set::SkipSet;
use std::fmt;
use std::marker::PhantomData;
use tanist_types::UnixMs;

/// A large collection, stored in a table, of which a snapshot can be emitted while it changes.
///
/// A clone has no snapshot.
pub trait SnapshotTable {
    /// Begins a snapshot of the current elements. `id` identifies it. A previous snapshot is dropped.
    fn track(&mut self, id: u64);

    /// Returns the `id` of the snapshot until it is completely emitted.
    fn tracker(&self) -> Option<u64>;

    /// Memory of the snapshot in bytes; not included in that of the collection.
    fn tracker_bytes(&self) -> usize;

    /// Emits further elements, about `budget` bytes of them. Each element that existed at the beginning is
    /// emitted once, as it was then, in no particular order. At the end the snapshot is dropped.
    fn emit(&mut self, budget: usize, visit: &mut dyn FnMut(TableElement<'_>)) -> EmitProgress;

    /// Drops the snapshot. Returns its memory, which any thread may free by dropping it.
    fn untrack(&mut self) -> Option<DeferredFree>;
}

/// An element of a table. Parts that the collection does not have are empty or zero.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct TableElement<'a> {
    /// Name of the member or field.
    pub name: &'a [u8],
    /// Value of the field.
    pub value: &'a [u8],
    /// Time when the field expires.
    pub expiry: Option<UnixMs>,
    /// Score of the member.
    pub score: f64,
}

impl<'a> TableElement<'a> {
    fn of<S: Shape>(element: Element<'a, S>) -> TableElement<'a> {
        let score = f64::from_bits(element.prefix());
        TableElement { name: element.name(), value: element.value(), expiry: element.expiry(), score }
    }
}

/// Result of [`SnapshotTable::emit`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EmitProgress {
    /// Whether all elements have been emitted.
    pub over: bool,
    /// Remaining budget in bytes.
    pub left: usize,
}

/// Unused memory, freed when this is dropped.
pub struct DeferredFree(#[allow(dead_code, reason = "only dropped")] Box<dyn Send>);

impl fmt::Debug for DeferredFree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DeferredFree").finish_non_exhaustive()
    }
}

/// See the module's documentation.
pub(super) struct Tracker<S: Shape> {
    id: u64,
    /// Hashes before this one are emitted; `None` if all are.
    cursor: Option<u64>,
    /// Hashes that the scan must skip.
    skip_set: SkipSet,
    /// Addresses of saved elements that are not emitted yet. They are in chunks, so that growing does not
    /// copy all of them. No chunk is empty.
    saved: Vec<Vec<u64>>,
    /// Memory of the saved elements in bytes.
    heap: usize,
    shape: PhantomData<fn() -> S>,
}

impl<S: Shape> Tracker<S> {
    /// Number of addresses per chunk.
    const CHUNK_LEN: usize = 512;

    fn new(id: u64, len: usize) -> Tracker<S> {
        Tracker {
            id,
            cursor: Some(0),
            skip_set: SkipSet::for_len(len),
            saved: Vec::new(),
            heap: 0,
            shape: PhantomData,
        }
    }

    /// Whether the scan has yet to emit elements with this hash. From then on it skips the hash; the caller
    /// must save the old elements.
    #[inline]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn claim(&mut self, hash: u64) -> bool {
        self.cursor.is_some_and(|cursor| hash >= cursor) && self.skip_set.insert(KeyHash(hash))
    }

    /// Takes over an old element of a claimed hash. Returns its allocated memory in bytes.
    ///
    /// # Safety
    /// The address is that of a live element of this shape, and the caller does not use it again.
    pub(super) unsafe fn save(&mut self, address: u64) -> usize {
        // SAFETY: guaranteed by the caller.
        let bytes = unsafe { Element::<S>::at(address) }.allocated();
        self.heap += bytes;
        match self.saved.last_mut() {
            Some(chunk) if chunk.len() < Self::CHUNK_LEN => chunk.push(address),
            _ => self.saved.push(vec![address]),
        }
        bytes
    }

    /// Removes and returns the address of a saved element; the caller must free it.
    fn pop(&mut self) -> Option<u64> {
        let chunk = self.saved.last_mut()?;
        let address = chunk.pop()?;
        if chunk.is_empty() {
            self.saved.pop();
        }
        Some(address)
    }

    fn bytes(&self) -> usize {
        size_class(size_of::<Self>())
            + self.heap
            + self.saved.len() * Self::CHUNK_LEN * 8
            + self.skip_set.bytes()
    }
}

impl<S: Shape> Drop for Tracker<S> {
    fn drop(&mut self) {
        while let Some(address) = self.pop() {
            // SAFETY: by the invariant; the address was removed from `saved`.
            unsafe { element::free::<S>(address) };
        }
    }
}

impl<S: Shape> SnapshotTable for ElementTable<S> {
    fn track(&mut self, id: u64) {
        self.tracker = Some(Box::new(Tracker::new(id, self.len())));
    }

    #[inline]
    fn tracker(&self) -> Option<u64> {
        self.tracker.as_ref().map(|tracker| tracker.id)
    }

    fn tracker_bytes(&self) -> usize {
        self.tracker.as_ref().map_or(0, |tracker| tracker.bytes())
    }

    fn emit(&mut self, budget: usize, visit: &mut dyn FnMut(TableElement<'_>)) -> EmitProgress {
        let mut left = budget;
        let Some(mut tracker) = self.tracker.take() else { return EmitProgress { over: true, left } };
        while left > 0 {
            let Some(address) = tracker.pop() else { break };
            // SAFETY: by the invariant the element is live, and there are no other references to it when it
            // is freed.
            let bytes = unsafe {
                visit(TableElement::of(Element::<S>::at(address)));
                element::free::<S>(address)
            };
            tracker.heap -= bytes;
            left = left.saturating_sub(bytes);
        }
        while left > 0
            && let Some(position) = tracker.cursor
        {
            // Charge a little for each bucket, so that scanning empty ones is limited too.
            left = left.saturating_sub(16);
            let (seed, passed_over) = (self.seed, &mut tracker.skip_set);
            tracker.cursor = self.visit(position, &mut |element| {
                if passed_over.is_empty() || !passed_over.contains(KeyHash(hash_name(seed, element.name()))) {
                    left = left.saturating_sub(element.allocated());
                    visit(TableElement::of(element));
                }
            });
            passed_over.forget_before(tracker.cursor.unwrap_or(u64::MAX));
        }
        let over = tracker.cursor.is_none() && tracker.saved.is_empty();
        if !over {
            self.tracker = Some(tracker);
        }
        EmitProgress { over, left }
    }

    fn untrack(&mut self) -> Option<DeferredFree> {
        let tracker = self.tracker.take()?;
        Some(DeferredFree(tracker))
    }
}
