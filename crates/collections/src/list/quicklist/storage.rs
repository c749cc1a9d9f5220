//! Changes how nodes are stored, but not their elements: compression (`list-compress-depth`) and defragmentation.
//!
//! A change expands the nodes that it needs. Afterwards [`Quicklist::settle`] looks only at the changed nodes, and at those
//! that they have pushed across the border of an uncompressed end.

use super::{Node, Quicklist};
use crate::mover::Mover;

impl Quicklist {
    /// Expands a node, if it exists and is compressed.
    #[inline]
    pub(super) fn expand(&mut self, at: usize) {
        if let Some(node) = self.nodes.get(at).filter(|node| node.is_compressed()) {
            self.store(at, node.expanded());
            self.mark_dirty(at);
        }
    }

    fn store(&mut self, at: usize, node: Node) {
        self.bytes = self.bytes + node.allocated() - self.nodes[at].allocated();
        self.nodes[at] = node;
    }

    pub(super) fn mark_dirty(&mut self, at: usize) {
        let (at, range) = (at as u32, self.dirty.take());
        self.dirty = Some(range.map_or(at..at + 1, |range| range.start.min(at)..range.end.max(at + 1)));
    }

    pub(super) fn note_inserted(&mut self, at: usize) {
        if let Some(range) = self.dirty.as_mut().filter(|range| range.end as usize > at) {
            range.end += 1;
        }
        self.mark_dirty(at);
    }

    pub(super) fn note_removed(&mut self, at: usize) {
        if let Some(range) = self.dirty.as_mut().filter(|range| range.end as usize > at + 1) {
            range.end -= 1;
        }
        self.mark_dirty(at);
    }

    /// Compresses the changed nodes that are at least `depth` nodes from both ends. With zero, it changes nothing.
    #[inline]
    pub(in crate::list) fn settle(&mut self, depth: usize) {
        if let Some(range) = self.dirty.take().filter(|_| depth > 0) {
            self.settle_around(range.start as usize, range.end as usize, depth);
        }
    }

    fn settle_around(&mut self, start: usize, end: usize, depth: usize) {
        let (len, front) = (self.nodes.len(), depth + self.parts.saturating_sub(1) as usize);
        let inner = front..len.saturating_sub(depth);
        for at in start.saturating_sub(depth)..len.min(end + front) {
            let node = &self.nodes[at];
            let other = if inner.contains(&at) {
                node.compressed()
            } else {
                node.is_compressed().then(|| node.expanded())
            };
            other.into_iter().for_each(|other| self.store(at, other));
        }
    }

    pub(in crate::list) fn has_compressed_nodes(&self) -> bool {
        self.nodes.iter().any(Node::is_compressed)
    }

    pub(in crate::list) fn expanded_bytes(&self) -> usize {
        self.allocated() - self.bytes + self.nodes.iter().map(Node::expanded_bytes).sum::<usize>()
    }

    /// Asserts that all inner nodes are compressed if that saves memory, and no others.
    #[cfg(test)]
    pub(in crate::list) fn check_compression(&self, depth: usize) {
        let inner = depth + self.parts.saturating_sub(1) as usize..self.nodes.len().saturating_sub(depth);
        for (at, node) in self.nodes.iter().enumerate() {
            let is_settled =
                if inner.contains(&at) { node.compressed().is_none() } else { !node.is_compressed() };
            assert!(is_settled, "node {at} of {}, with {} parts", self.nodes.len(), self.parts);
        }
    }

    /// See [`crate::Collection::defragment`].
    pub(in crate::list) fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        if from == 0 {
            mover.deque(&mut self.nodes);
        }
        mover.each(from, self.nodes.len(), |at, mover| {
            self.bytes -= self.nodes[at].allocated();
            self.nodes[at].defragment(mover);
            self.bytes += self.nodes[at].allocated();
        })
    }
}
