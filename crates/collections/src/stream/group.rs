//! Consumer groups: how far a group has read, and its pending entries, which are delivered but not
//! acknowledged.
//!
//! Invariant: a pending entry belongs to exactly one consumer of the group, whose own list contains it too, or it is
//! released and belongs to none.

use super::claims::{ByIdleTime, Released};
use super::trees::{forest_bytes, tree_bytes};
use super::{StreamId, StreamMeta, StreamView};
use crate::size_class::size_class;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;

/// A consumer group.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Group {
    /// Id of the last entry delivered (`last-delivered-id`).
    pub last: StreamId,
    /// Number of entries read (`entries-entries_read`); `None` if unknown.
    pub entries_read: Option<u64>,
    pending: BTreeMap<StreamId, Delivery>,
    /// The consumers; `None` is a free slot.
    consumers: Vec<Option<Consumer>>,
    free_slots: Vec<usize>,
    indexes: BTreeMap<Box<[u8]>, usize>,
    /// The memory of one copy of their names.
    name_bytes: usize,
    released: Released,
    by_idle_time: ByIdleTime,
}

/// A consumer of a group.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Consumer {
    /// Name of the consumer.
    pub name: Box<[u8]>,
    /// Time of its last command, in milliseconds since 1970.
    pub seen: u64,
    /// Time when it last received or claimed an entry, in milliseconds since 1970; `None` if never.
    pub active: Option<u64>,
    pending: BTreeSet<StreamId>,
}

impl Consumer {
    /// Returns the ids of its pending entries.
    #[must_use]
    pub fn pending(&self) -> &BTreeSet<StreamId> {
        &self.pending
    }
}

/// The last delivery of a pending entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Delivery {
    /// Time in milliseconds since 1970; 0 for a released entry.
    pub at: u64,
    /// Number of deliveries.
    pub count: u64,
    /// The index of the consumer, or [`NO_OWNER`].
    owner: usize,
}

/// The owner of a released entry. An `Option` would make each pending entry a third larger.
const NO_OWNER: usize = usize::MAX;

impl Group {
    /// Makes a group that has read the entries up to `last`.
    #[must_use]
    pub fn new(last: StreamId, entries_read: Option<u64>) -> Group {
        Group { last, entries_read, ..Group::default() }
    }

    /// Iterates over the consumers, ordered by name.
    pub fn consumers(&self) -> impl ExactSizeIterator<Item = &Consumer> {
        self.indexes.values().map(|&index| self.at(index))
    }

    /// Returns the consumers that have pending entries, ordered by name.
    #[must_use]
    pub fn consumers_with_pending(&self) -> Vec<&Consumer> {
        if self.indexes.len() <= self.pending.len() {
            return self.consumers().filter(|consumer| !consumer.pending.is_empty()).collect();
        }
        let owners: BTreeSet<usize> = self.pending.values().filter_map(Delivery::owner).collect();
        let mut owners: Vec<&Consumer> = owners.into_iter().map(|index| self.at(index)).collect();
        owners.sort_unstable_by_key(|consumer| &consumer.name);
        owners
    }

    /// Returns the index of the consumer with this name.
    #[must_use]
    pub fn consumer_index(&self, name: &[u8]) -> Option<usize> {
        self.indexes.get(name).copied()
    }

    /// Returns the consumer with this index. Panics if there is none.
    #[must_use]
    pub fn at(&self, index: usize) -> &Consumer {
        match &self.consumers[index] {
            Some(consumer) => consumer,
            None => panic!("there is no consumer with index {index}"),
        }
    }

    /// Returns the consumer with this index for changes. Panics if there is none.
    pub fn at_mut(&mut self, index: usize) -> &mut Consumer {
        match &mut self.consumers[index] {
            Some(consumer) => consumer,
            None => panic!("there is no consumer with index {index}"),
        }
    }

    /// Adds a consumer, whose name must be new. Returns its index.
    pub fn add_consumer(&mut self, name: &[u8], seen: u64) -> usize {
        let consumer = Some(Consumer { name: name.into(), seen, ..Consumer::default() });
        let index = self.free_slots.pop().unwrap_or_else(|| {
            // Most groups have one consumer.
            self.consumers.reserve_exact(usize::from(self.consumers.is_empty()));
            self.consumers.push(None);
            self.consumers.len() - 1
        });
        self.consumers[index] = consumer;
        self.name_bytes += size_class(name.len());
        let old = self.indexes.insert(name.into(), index);
        assert_eq!(old, None, "the name of a new consumer must be unique");
        index
    }

    /// Removes a consumer and its pending entries. Returns their ids, or `None` if there is no such consumer.
    pub(super) fn take_consumer(&mut self, name: &[u8]) -> Option<BTreeSet<StreamId>> {
        let index = self.indexes.remove(name)?;
        let consumer = self.consumers[index].take()?;
        self.free_slots.push(index);
        for id in &consumer.pending {
            self.pending.remove(id).into_iter().for_each(|old| self.by_idle_time.remove(old.at, *id));
        }
        self.name_bytes -= size_class(name.len());
        self.free_empty_trees();
        Some(consumer.pending)
    }

    /// Number of pending entries.
    #[must_use]
    pub fn pending_len(&self) -> usize {
        self.pending.len()
    }

    /// Iterates over the pending entries in `range`, with the names of their consumers; that of a released entry is empty.
    pub fn pending(
        &self,
        range: impl RangeBounds<StreamId>,
    ) -> impl DoubleEndedIterator<Item = (StreamId, Delivery, &[u8])> {
        self.pending.range(range).map(|(id, delivery)| {
            (*id, *delivery, delivery.owner().map_or(&[][..], |owner| &self.at(owner).name))
        })
    }

    pub(super) fn pending_ids(&self, range: impl RangeBounds<StreamId>) -> impl Iterator<Item = StreamId> {
        self.pending.range(range).map(|(id, _)| *id)
    }

    /// Returns the last delivery of a pending entry.
    #[must_use]
    pub fn delivery(&self, id: StreamId) -> Option<Delivery> {
        self.pending.get(&id).copied()
    }

    /// Records the delivery of an entry to a consumer. If it was pending for another one, it is moved.
    pub fn deliver(&mut self, id: StreamId, index: usize, at: u64, count: u64) {
        if let Some(old) = self.pending.insert(id, Delivery { at, count, owner: index }) {
            self.unlink(id, old);
        }
        self.at_mut(index).pending.insert(id);
        self.by_idle_time.insert(at, id);
    }

    /// Makes an entry pending without a consumer, after the other released ones.
    pub fn release(&mut self, id: StreamId, count: u64) {
        if let Some(old) = self.pending.insert(id, Delivery { at: 0, count, owner: NO_OWNER }) {
            self.unlink(id, old);
        }
        self.released.push(id);
    }

    /// Iterates over the released entries, in the order of their release.
    pub fn released(&self) -> impl ExactSizeIterator<Item = StreamId> {
        self.released.iter()
    }

    /// Removes a pending entry. Returns false if it was not pending.
    pub(super) fn remove_pending(&mut self, id: StreamId) -> bool {
        let Some(old) = self.pending.remove(&id) else { return false };
        self.unlink(id, old);
        self.free_empty_trees();
        true
    }

    /// A tree keeps its last node until it is cleared.
    fn free_empty_trees(&mut self) {
        if self.pending.is_empty() {
            self.pending.clear();
            self.by_idle_time.0.iter_mut().for_each(BTreeSet::clear);
        }
        if self.indexes.is_empty() {
            self.indexes.clear();
            (self.consumers, self.free_slots) = Default::default();
        }
    }

    fn unlink(&mut self, id: StreamId, old: Delivery) {
        let Some(owner) = old.owner() else { return self.released.remove(id) };
        let own = &mut self.at_mut(owner).pending;
        own.remove(&id);
        if own.is_empty() {
            own.clear();
        }
        self.by_idle_time.remove(old.at, id);
    }

    /// Returns up to `max` pending entries that still exist, and are released or were delivered no later than `until`.
    pub fn claimable(&mut self, stream: StreamView<'_>, until: Option<u64>, max: usize) -> Vec<StreamId> {
        let mut ids: Vec<StreamId> = self.released.claimable(|id| stream.contains(id), max);
        let delivered = self.pending.iter().filter(|(_, delivery)| delivery.owner().is_some());
        let index = self
            .by_idle_time
            .0
            .get_or_insert_with(|| delivered.map(|(id, delivery)| (delivery.at, *id)).collect());
        let mut deleted = Vec::new();
        for &(at, id) in index.iter().take_while(|(at, _)| Some(*at) <= until) {
            match stream.contains(id) {
                _ if ids.len() == max => break,
                true => ids.push(id),
                false => deleted.push((at, id)),
            }
        }
        // They stay pending, but later calls need not pass them again.
        deleted.iter().for_each(|key| _ = index.remove(key));
        ids
    }

    /// Returns the earliest delivery time that [`Group::claimable`] has not returned or passed over.
    #[must_use]
    pub fn earliest_delivery(&self) -> Option<u64> {
        self.by_idle_time.0.as_ref()?.first().map(|(at, _)| *at)
    }

    /// Records that the group has read the entry `id`, which follows `last`.
    pub fn advance(&mut self, stream: StreamView<'_>, id: StreamId) {
        let has_read_first = self.last >= stream.meta().first;
        self.entries_read = match self.entries_read {
            Some(read) if has_read_first && !stream.has_gap_from(self.last) => {
                Some(StreamMeta::next_count(read))
            }
            read if stream.meta().added == 0 => read,
            _ => stream.read_up_to(id),
        };
        self.last = id;
    }

    pub(super) fn allocated(&self) -> usize {
        size_class(size_of::<Group>())
            + self.consumers.len() * size_of::<Option<Consumer>>()
            + self.free_slots.len() * size_of::<usize>()
            + 2 * self.name_bytes
            + tree_bytes::<(Box<[u8]>, usize)>(self.indexes.len())
            + tree_bytes::<(StreamId, Delivery)>(self.pending.len())
            + forest_bytes::<StreamId>(self.indexes.len(), self.pending.len() - self.released().len())
            + 2 * tree_bytes::<(u64, StreamId)>(self.released().len())
            + tree_bytes::<(u64, StreamId)>(self.by_idle_time.len())
    }

    pub(super) fn effort(&self) -> usize {
        1 + self.pending.len() / 4 + self.indexes.len()
    }
}

impl Delivery {
    /// Returns the index of the consumer that received the entry; `None` if it has released it.
    #[must_use]
    pub fn owner(&self) -> Option<usize> {
        Some(self.owner).filter(|owner| *owner != NO_OWNER)
    }
}
