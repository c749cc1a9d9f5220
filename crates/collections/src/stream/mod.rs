//! Streams: entries ordered by id, and consumer groups.
//!
//! Entries are stored in nodes ([`node`]), listpacks with Redis' layout, so that snapshots contain them
//! unchanged. A deleted entry is only marked; it is removed with its node.

mod claims;
mod group;
mod groups;
mod id;
mod node;
mod producers;
mod range;
mod removable;
#[cfg(test)]
mod tests;
mod trees;
mod trim;
mod view;

use crate::collection::{Collection, Encoding};
use crate::listpack::Listpack;
use crate::mover::Mover;
use crate::node_deque::reserve_one;
use crate::policy::EncodingPolicy;
use crate::size_class::size_class;
use groups::GroupsByName;
use node::Node;
use std::collections::VecDeque;

pub use group::{Consumer, Delivery, Group};
pub use groups::{GroupMut, Groups};
pub use id::StreamId;
pub use node::{Fields, StreamEntry, node_entries};
pub use producers::{IdWindow, Producers};
pub use range::Range;
pub use removable::Spared;
pub use trim::{Limits, Trim};
pub use view::StreamView;

/// Maximum length in bytes of an entry's text and of a node.
const MAX_ENTRY: usize = 1 << 30;
/// Estimated overhead in bytes per field, and twice per entry.
const FIELD_OVERHEAD: usize = 32;

/// Defragmentation copies the consumer groups of a stream at once, unless that is more effort than this.
const MAX_COPIED: usize = 512;

/// A stream.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Stream(Box<Inner>);

#[derive(Clone, Default, PartialEq, Debug)]
struct Inner {
    nodes: VecDeque<Node>,
    groups: Groups,
    /// Memory of the nodes in bytes.
    node_bytes: usize,
    meta: StreamMeta,
    producers: Option<Box<Producers>>,
}

/// What a stream has beyond its entries and groups, in the order in which the snapshot format has gained it.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum StreamExtras {
    /// Nothing.
    #[default]
    None,
    /// Idempotent producers.
    Producers,
    /// Released entries, and perhaps producers.
    Releases,
}

/// Counters and ids of a stream, as in `XINFO STREAM`.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct StreamMeta {
    /// Number of entries, without deleted ones.
    pub len: u64,
    /// Id of the last entry added (`last-generated-id`).
    pub last: StreamId,
    /// Id of the first entry that is not deleted; zero if there is none.
    pub first: StreamId,
    /// Highest id deleted by `XDEL`; trimming does not count.
    pub max_deleted: StreamId,
    /// Number of entries ever added (`entries-added`).
    pub added: u64,
}

impl StreamMeta {
    /// Maximum of the numbers of entries added, entries read and deliveries. They stop there, because the commands that
    /// log them take signed integers.
    pub const MAX_COUNTER: u64 = i64::MAX as u64;

    /// Returns the value of such a counter after one more event.
    #[must_use]
    pub fn next_count(count: u64) -> u64 {
        count.min(StreamMeta::MAX_COUNTER - 1) + 1
    }
}

/// Why an entry was not added.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AddError {
    /// The last id is the highest possible one.
    Exhausted,
    /// The id is not greater than the last one.
    IdNotGreater,
    /// The entry is too long.
    TooLong,
}

/// Specifies the id of a new entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NewId {
    /// This id.
    Given(StreamId),
    /// This `ms` with the next free sequence number.
    NextOf(u64),
    /// This time in milliseconds with sequence number 0, or the id after the last one if that is not less.
    Now(u64),
}

impl Stream {
    /// Returns the counters and ids.
    #[must_use]
    pub fn meta(&self) -> StreamMeta {
        self.0.meta
    }

    /// Returns the counters and ids for changes. `len`, `first` and `last` must not be changed.
    pub fn about_mut(&mut self) -> &mut StreamMeta {
        &mut self.0.meta
    }

    /// Returns the consumer groups by name.
    #[must_use]
    pub fn groups(&self) -> &GroupsByName {
        &self.0.groups.by_name
    }

    /// Returns the consumer groups for changes.
    pub fn groups_mut(&mut self) -> &mut Groups {
        &mut self.0.groups
    }

    /// Returns its idempotent producers, if it has ever had one, or has its own window for them.
    #[must_use]
    pub fn producers(&self) -> Option<&Producers> {
        self.0.producers.as_deref()
    }

    /// Returns its idempotent producers for changes. They get this window if they have none yet.
    pub fn producers_mut(&mut self, window: IdWindow) -> &mut Producers {
        self.0.producers.get_or_insert_with(|| Box::new(Producers::new(window)))
    }

    /// Returns what it needs of the snapshot format.
    #[must_use]
    pub fn extras(&self) -> StreamExtras {
        match self.0.producers {
            _ if self.groups().values().any(|group| group.released().len() > 0) => StreamExtras::Releases,
            Some(_) => StreamExtras::Producers,
            None => StreamExtras::None,
        }
    }

    /// Returns the entries and the consumer group with this name, to deliver entries to it; `None` if there
    /// is no such group.
    pub fn view_and_group(&mut self, name: &[u8]) -> Option<(StreamView<'_>, GroupMut<'_>)> {
        let inner = &mut *self.0;
        Some((StreamView { nodes: &inner.nodes, meta: inner.meta }, inner.groups.get_mut(name)?))
    }

    /// Returns the entries without the groups.
    #[must_use]
    pub fn view(&self) -> StreamView<'_> {
        StreamView { nodes: &self.0.nodes, meta: self.0.meta }
    }

    /// Iterates over the entries.
    #[must_use]
    pub fn iter(&self) -> Range<'_> {
        self.range(StreamId::MIN, StreamId::MAX)
    }

    /// Iterates over the entries from `from` to `to`, both included.
    #[must_use]
    pub fn range(&self, from: StreamId, to: StreamId) -> Range<'_> {
        self.view().range(from, to)
    }

    /// Returns a copy-on-write copy of the stream. Nodes are shared; a node is copied only when one of the
    /// streams changes it. The consumer groups and the producers are copied.
    #[must_use]
    pub fn freeze(&mut self) -> Stream {
        let inner = &mut *self.0;
        let mut frozen = VecDeque::with_capacity(inner.nodes.len());
        let share = |node: Node| {
            let node = node.into_shared();
            frozen.push_back(node.clone());
            node
        };
        inner.nodes = std::mem::take(&mut inner.nodes).into_iter().map(share).collect();
        let (groups, node_bytes, meta) = (inner.groups.clone(), inner.node_bytes, inner.meta);
        Stream(Box::new(Inner {
            nodes: frozen,
            groups,
            node_bytes,
            meta,
            producers: inner.producers.clone(),
        }))
    }

    /// Memory of a copy from [`Stream::freeze`] in bytes, without the shared nodes.
    #[must_use]
    pub fn frozen_bytes(&self) -> usize {
        self.allocated() - self.0.node_bytes
    }

    /// Iterates over the ids and listpacks of the nodes.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = (StreamId, &Listpack)> {
        self.nodes_from(0)
    }

    /// Iterates over the nodes, beginning at index `from`.
    pub fn nodes_from(&self, from: usize) -> impl ExactSizeIterator<Item = (StreamId, &Listpack)> {
        let nodes = &self.0.nodes;
        nodes.range(from.min(nodes.len())..).map(|node| (node.base, node.pack()))
    }

    /// Returns the id that `new` specifies.
    ///
    /// # Errors
    /// If there is no such id greater than the last one.
    pub fn choose(&self, new: NewId) -> Result<StreamId, AddError> {
        let last = self.0.meta.last;
        let id = match new {
            _ if last == StreamId::MAX => return Err(AddError::Exhausted),
            NewId::Given(id) => id,
            NewId::NextOf(ms) if ms == last.ms => {
                StreamId { ms, seq: last.seq.checked_add(1).ok_or(AddError::IdNotGreater)? }
            }
            NewId::NextOf(ms) => StreamId { ms, seq: 0 },
            NewId::Now(ms) if ms > last.ms => StreamId { ms, seq: 0 },
            NewId::Now(_) => last.next().ok_or(AddError::Exhausted)?,
        };
        if id > last { Ok(id) } else { Err(AddError::IdNotGreater) }
    }

    /// Adds an entry with these fields and values. Returns its id.
    ///
    /// # Errors
    /// If there is no valid id or the entry is too long. Nothing is changed then.
    pub fn add<'f, I>(&mut self, new: NewId, pairs: I, policy: &EncodingPolicy) -> Result<StreamId, AddError>
    where
        I: ExactSizeIterator<Item = (&'f [u8], &'f [u8])> + Clone,
    {
        let id = self.choose(new)?;
        let text: usize = pairs.clone().map(|(name, value)| name.len() + value.len()).sum();
        let entry_bytes = text.saturating_add(FIELD_OVERHEAD * (pairs.len() + 2));
        // If the entry begins a new node, that contains the field names twice.
        if entry_bytes > MAX_ENTRY / 2 {
            return Err(AddError::TooLong);
        }
        let inner = &mut *self.0;
        let max_bytes = if policy.stream_bytes == 0 { MAX_ENTRY } else { policy.stream_bytes.min(MAX_ENTRY) };
        let fits = inner.nodes.back().is_some_and(|node| {
            node.pack().bytes() + text < max_bytes
                && node.pack().would_fit(entry_bytes)
                && (policy.stream_entries == 0 || node.len_with_deleted() < policy.stream_entries as u64)
        });
        if !fits {
            reserve_one(&mut inner.nodes);
            inner.nodes.push_back(Node::new(id, pairs.clone().map(|(name, _)| name)));
        } else if let Some(node) = inner.nodes.back() {
            inner.node_bytes -= node.allocated();
        }
        let Some(node) = inner.nodes.back_mut() else { unreachable!("a node was added above if needed") };
        node.append(id, pairs);
        inner.node_bytes += node.allocated();
        inner.meta.len += 1;
        inner.meta.added = StreamMeta::next_count(inner.meta.added);
        inner.meta.last = id;
        if inner.meta.len == 1 {
            inner.meta.first = id;
        }
        Ok(id)
    }

    /// Deletes an entry. Returns false if it does not exist. The caller must call [`Stream::renew_first`]
    /// afterwards.
    pub fn delete(&mut self, id: StreamId) -> bool {
        self.delete_below(id, None)
    }

    /// Like [`Stream::delete`]. A node that has had an id from `min` on stays although it is empty, as in a trim.
    pub fn delete_below(&mut self, id: StreamId, min: Option<StreamId>) -> bool {
        let inner = &mut *self.0;
        let Some(index) = index_of(&inner.nodes, id) else { return false };
        let node = &mut inner.nodes[index];
        let found = node.entries().take_while(|entry| entry.id <= id).find(|entry| entry.id == id);
        let Some(at) = found.filter(|entry| !entry.deleted).map(|entry| entry.at) else { return false };
        inner.node_bytes -= node.allocated();
        if node.len() == 1 && min.is_none_or(|min| node.last_id() < min) {
            inner.nodes.remove(index);
        } else {
            node.mark_deleted(&[at]);
            inner.node_bytes += node.allocated();
        }
        inner.meta.len -= 1;
        inner.meta.max_deleted = inner.meta.max_deleted.max(id);
        true
    }

    /// Updates `first` after deletions.
    pub fn renew_first(&mut self) {
        self.0.meta.first = self.iter().next().map_or(StreamId::MIN, |entry| entry.id);
    }

    /// Sets the last id. Returns `false` if an entry has a higher one.
    pub fn set_last(&mut self, id: StreamId) -> bool {
        // New entries may get ids that a trim has passed.
        self.0.groups.checked = Default::default();
        let is_free = self.clear_ids(|taken| taken > id);
        if is_free {
            self.0.meta.last = id;
        }
        is_free
    }

    /// Removes the deleted entries at the end whose ids will be used again. Returns `false` if an entry has such an id.
    fn clear_ids(&mut self, is_needed: impl Fn(StreamId) -> bool) -> bool {
        let inner = &mut *self.0;
        while inner.nodes.back().is_some_and(|node| is_needed(node.last_id()))
            && let Some(node) = inner.nodes.pop_back()
        {
            inner.node_bytes -= node.allocated();
            if let Some(rest) = node.without_deleted() {
                let is_free = !is_needed(rest.last_id());
                inner.node_bytes += rest.allocated();
                inner.nodes.push_back(rest);
                return is_free;
            }
        }
        true
    }

    /// Appends a node with an untrusted listpack. Returns `None` if it is invalid or its ids are not greater
    /// than all others. Deleted entries are dropped if they are out of order, as Redis stores them after `XSETID`.
    pub fn push_untrusted(&mut self, base: StreamId, pack: Listpack) -> Option<()> {
        let mut node = Node::check(base, pack)?;
        let overlaps = self.0.nodes.back().is_some_and(|before| before.last_id() >= base);
        if overlaps || !node.is_ascending() {
            // The ids may need more bytes.
            if !node.pack().would_fit(node.pack().bytes().saturating_mul(3)) {
                return None;
            }
            let Some(rest) = node.without_deleted() else { return Some(()) };
            node = rest;
            if !self.clear_ids(|taken| taken >= node.base) {
                return None;
            }
        }
        let inner = &mut *self.0;
        inner.meta.len += node.len();
        inner.node_bytes += node.allocated();
        reserve_one(&mut inner.nodes);
        inner.nodes.push_back(node);
        Some(())
    }
}

/// Returns the index of the node whose range includes this id.
fn index_of(nodes: &VecDeque<Node>, id: StreamId) -> Option<usize> {
    nodes.partition_point(|node| node.base <= id).checked_sub(1)
}

impl Collection for Stream {
    fn len(&self) -> usize {
        usize::try_from(self.0.meta.len).unwrap_or(usize::MAX)
    }

    fn encoding(&self) -> Encoding {
        Encoding::Stream
    }

    fn allocated(&self) -> usize {
        size_class(size_of::<Inner>())
            + self.0.node_bytes
            + self.0.nodes.capacity() * size_of::<Node>()
            + self.0.groups.allocated()
            + self.producers().map_or(0, Producers::allocated)
    }

    fn free_effort(&self) -> usize {
        self.0.nodes.len()
            + 2 * self.groups().values().map(|group| group.effort()).sum::<usize>()
            + self.producers().map_or(0, Producers::effort)
    }

    fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        if from == 0 {
            self.0 = mover.rebox(std::mem::take(&mut self.0));
            mover.deque(&mut self.0.nodes);
            let effort: usize = self.groups().values().take(MAX_COPIED + 1).map(|group| group.effort()).sum();
            if effort <= MAX_COPIED {
                self.0.groups = self.0.groups.clone();
                mover.spend(effort);
            }
        }
        let Inner { nodes, node_bytes, .. } = &mut *self.0;
        mover.each(from, nodes.len(), |at, mover| {
            *node_bytes -= nodes[at].allocated();
            nodes[at].defragment(mover);
            *node_bytes += nodes[at].allocated();
        })
    }
}
