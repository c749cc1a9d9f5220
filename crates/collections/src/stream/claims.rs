//! The order in which `XREADGROUP CLAIM` takes pending entries: first the released ones, and then by idle time.

use super::StreamId;
use std::collections::{BTreeMap, BTreeSet};

/// The pending entries without a consumer, in the order of their release.
#[derive(Clone, Default, Debug)]
pub(super) struct Released {
    queue: BTreeMap<u64, StreamId>,
    positions: BTreeMap<StreamId, u64>,
    /// The entries before this position are deleted from the stream.
    first_claimable: u64,
}

impl Released {
    pub(super) fn push(&mut self, id: StreamId) {
        self.remove(id);
        let position = self.queue.last_key_value().map_or(0, |(last, _)| last + 1).max(self.first_claimable);
        self.queue.insert(position, id);
        self.positions.insert(id, position);
    }

    pub(super) fn remove(&mut self, id: StreamId) {
        if let Some(position) = self.positions.remove(&id) {
            self.queue.remove(&position);
            if self.queue.is_empty() {
                // That frees the last nodes of the trees.
                *self = Released::default();
            }
        }
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = StreamId> {
        self.queue.values().copied()
    }

    /// Returns the first `max` entries that exist. Later calls skip the deleted ones before them.
    pub(super) fn claimable(&mut self, exists: impl Fn(StreamId) -> bool, max: usize) -> Vec<StreamId> {
        let mut ids = Vec::new();
        for (position, id) in self.queue.range(self.first_claimable..) {
            match exists(*id) {
                _ if ids.len() == max => break,
                true => ids.push(*id),
                false if ids.is_empty() => self.first_claimable = position + 1,
                false => {}
            }
        }
        ids
    }
}

impl PartialEq for Released {
    fn eq(&self, other: &Released) -> bool {
        self.iter().eq(other.iter())
    }
}

/// The pending entries of all consumers by their delivery time. Only a group that is read with `CLAIM` has this index.
#[derive(Clone, Default, Debug)]
pub(super) struct ByIdleTime(pub(super) Option<BTreeSet<(u64, StreamId)>>);

impl ByIdleTime {
    pub(super) fn insert(&mut self, at: u64, id: StreamId) {
        self.0.iter_mut().for_each(|index| _ = index.insert((at, id)));
    }

    pub(super) fn remove(&mut self, at: u64, id: StreamId) {
        self.0.iter_mut().for_each(|index| _ = index.remove(&(at, id)));
    }

    pub(super) fn len(&self) -> usize {
        self.0.as_ref().map_or(0, BTreeSet::len)
    }
}

/// An index is no part of the data.
impl PartialEq for ByIdleTime {
    fn eq(&self, _: &ByIdleTime) -> bool {
        true
    }
}
