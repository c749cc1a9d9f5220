//! Consumer groups: how far a group has read, and its pending entries, which are delivered but not
//! acknowledged.
//!
//! Invariant: a pending entry belongs to exactly one consumer of the group, whose own list contains it too.

use super::{StreamId, StreamMeta, StreamView};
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
    indexes: BTreeMap<Box<[u8]>, usize>,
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
    /// Time in milliseconds since 1970.
    pub at: u64,
    /// Number of deliveries.
    pub count: u64,
    owner: usize,
}

/// Approximate memory of a pending entry in both lists, and of a consumer, in bytes.
const PER_PENDING: usize = 96;
const PER_CONSUMER: usize = 160;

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
        let index = match self.consumers.iter().position(Option::is_none) {
            Some(free) => free,
            None => {
                self.consumers.push(None);
                self.consumers.len() - 1
            }
        };
        self.consumers[index] = consumer;
        let old = self.indexes.insert(name.into(), index);
        assert_eq!(old, None, "the name of a new consumer must be unique");
        index
    }

    /// Removes a consumer and its pending entries. Returns their number, or `None` if there is no such
    /// consumer.
    pub fn remove_consumer(&mut self, name: &[u8]) -> Option<usize> {
        let index = self.indexes.remove(name)?;
        let consumer = self.consumers[index].take()?;
        for id in &consumer.pending {
            self.pending.remove(id);
        }
        Some(consumer.pending.len())
    }

    /// Number of pending entries.
    #[must_use]
    pub fn pending_len(&self) -> usize {
        self.pending.len()
    }

    /// Iterates over the pending entries in `range`, with their consumers.
    pub fn pending(
        &self,
        range: impl RangeBounds<StreamId>,
    ) -> impl DoubleEndedIterator<Item = (StreamId, Delivery, &Consumer)> {
        self.pending.range(range).map(|(id, delivery)| (*id, *delivery, self.at(delivery.owner)))
    }

    /// Returns the last delivery of a pending entry.
    #[must_use]
    pub fn delivery(&self, id: StreamId) -> Option<Delivery> {
        self.pending.get(&id).copied()
    }

    /// Records the delivery of an entry to a consumer. If it was pending for another one, it is moved.
    pub fn deliver(&mut self, id: StreamId, index: usize, at: u64, count: u64) {
        if let Some(old) = self.pending.insert(id, Delivery { at, count, owner: index }) {
            self.at_mut(old.owner).pending.remove(&id);
        }
        self.at_mut(index).pending.insert(id);
    }

    /// Removes a pending entry. Returns false if it was not pending.
    pub fn acknowledge(&mut self, id: StreamId) -> bool {
        let Some(old) = self.pending.remove(&id) else { return false };
        self.at_mut(old.owner).pending.remove(&id);
        true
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
        size_of::<Group>() + self.pending.len() * PER_PENDING + self.indexes.len() * PER_CONSUMER
    }

    pub(super) fn effort(&self) -> usize {
        1 + self.pending.len() / 4 + self.indexes.len()
    }
}

impl Delivery {
    /// Returns the index of the consumer that received the entry.
    #[must_use]
    pub fn owner(&self) -> usize {
        self.owner
    }
}
