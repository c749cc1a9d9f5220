//! Read access to the entries of a stream, and the entry counts of its consumer groups.

use super::node::Node;
use super::{Group, StreamId, StreamMeta};
use std::collections::VecDeque;

/// A stream without its groups.
#[derive(Clone, Copy, Debug)]
pub struct StreamView<'a> {
    pub(super) nodes: &'a VecDeque<Node>,
    pub(super) meta: StreamMeta,
}

impl StreamView<'_> {
    /// Returns the counters and ids of the stream.
    #[must_use]
    pub fn meta(self) -> StreamMeta {
        self.meta
    }

    /// Returns the id of the last entry that is not deleted, or zero.
    #[must_use]
    pub fn last_live(self) -> StreamId {
        if let Some(node) = self.nodes.back().filter(|node| node.len() == node.len_with_deleted()) {
            return node.last_id();
        }
        self.range(StreamId::MIN, StreamId::MAX).next_back().map_or(StreamId::MIN, |entry| entry.id)
    }

    /// Whether the stream contains an entry with this id that is not deleted.
    #[must_use]
    pub fn contains(self, id: StreamId) -> bool {
        self.range(id, id).next().is_some()
    }

    /// Returns how many entries the group has yet to read (`lag`).
    /// `None` if unknown, because entries were deleted or the group began at an arbitrary id.
    #[must_use]
    pub fn lag(self, group: &Group) -> Option<i64> {
        let meta = self.meta;
        // Entries that were trimmed before the group has read them do not count.
        if meta.len == 0 || group.last < meta.first && meta.max_deleted < meta.first {
            return Some(meta.len as i64);
        }
        let read = match group.entries_read {
            Some(read) if !self.has_gap_from(group.last) => Some(read),
            _ => self.read_up_to(group.last),
        };
        Some(meta.added.saturating_sub(read?) as i64)
    }

    /// Whether an entry with the id `from` or a greater one was deleted.
    pub(super) fn has_gap_from(self, from: StreamId) -> bool {
        let meta = self.meta;
        meta.len > 0 && meta.max_deleted != StreamId::MIN && from <= meta.max_deleted
    }

    /// Returns how many entries were ever added up to `id`, or `None` if that would require counting.
    #[must_use]
    pub fn read_up_to(self, id: StreamId) -> Option<u64> {
        let meta = self.meta;
        match id {
            _ if meta.added == 0 => Some(0),
            _ if meta.len == 0 && id < meta.last => Some(meta.added),
            _ if id != StreamId::MIN && id < meta.max_deleted => None,
            _ if id == meta.last => Some(meta.added),
            _ if id > meta.last => None,
            _ if meta.max_deleted != StreamId::MIN && meta.max_deleted >= meta.first => None,
            _ if id < meta.first => Some(meta.added.saturating_sub(meta.len)),
            _ if id == meta.first => Some(StreamMeta::next_count(meta.added.saturating_sub(meta.len))),
            _ => None,
        }
    }
}
