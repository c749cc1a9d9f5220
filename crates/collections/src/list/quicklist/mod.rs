//! A list of nodes (quicklist).
//!
//! Inserting at the front of a node moves all its bytes. So if the first node grows at its front, it is
//! divided into parts: the first nodes of the deque are these parts, and limits apply to their total size.
//! The parts are joined when the node is full or edited in another way.
//!
//! Invariants: no node is empty; `len` is the number of elements and `bytes` the memory of all nodes; `parts`
//! is 0 or at least 2; parts are listpacks, and `later_parts` is the total size of those after the first.
//!
//! [`Quicklist::freeze`] makes a copy that shares the nodes. A shared node is copied before the list changes it,
//! unless the copy was dropped. So freezing takes about 40 ns per node, and a later change copies at most one
//! node.

use super::End;
use super::limit::{Limit, Size};
use super::node::{ListNode, Node};
use crate::listpack::{Listpack, Side, TooLarge, Value};
use crate::node_deque::reserve_one;
use crate::size_class::size_class;
use std::borrow::Cow;
use std::collections::VecDeque;
use std::ops::Range;

mod storage;

/// Size in bytes from which an insertion at the front begins a new part. Moving fewer bytes is fast enough.
const MIN_SPLIT_BYTES: usize = 2048;

/// A list of nodes.
#[derive(Clone)]
pub(super) struct Quicklist {
    nodes: VecDeque<Node>,
    len: usize,
    bytes: usize,
    parts: u32,
    later_parts: Size,
    /// The nodes that were added or expanded since [`Quicklist::settle`], or the place of removed ones.
    dirty: Option<Range<u32>>,
}

impl Quicklist {
    /// Makes a list of the elements of a listpack.
    pub(super) fn new(pack: Listpack) -> Quicklist {
        let mut large = Quicklist {
            nodes: VecDeque::new(),
            len: 0,
            bytes: 0,
            parts: 0,
            later_parts: Size::default(),
            dirty: None,
        };
        if !pack.is_empty() {
            large.push_node(End::Back, Node::packed(pack));
        }
        large
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Length of the deque; parts are counted separately.
    pub(super) fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// Returns a node or part by its position in the deque.
    pub(super) fn node(&self, at: usize) -> &Node {
        &self.nodes[at]
    }

    /// Number of nodes; the parts of the first node count as one.
    pub(super) fn whole_nodes(&self) -> usize {
        self.nodes.len() - self.parts.saturating_sub(1) as usize
    }

    /// Returns a node by its index. The parts of the first node are joined in a copy.
    pub(super) fn whole_node(&self, at: usize) -> ListNode<'_> {
        match self.parts {
            0 => self.nodes[at].content(),
            _ if at == 0 => ListNode::Packed(Cow::Owned(self.join())),
            parts => self.nodes[at + parts as usize - 1].content(),
        }
    }

    pub(super) fn allocated(&self) -> usize {
        size_class(size_of::<Quicklist>()) + self.bytes + self.deque_bytes()
    }

    /// Returns the position in the deque of the node with this element, and the element's index in the node.
    pub(super) fn find(&self, index: usize) -> Option<(usize, usize)> {
        if index >= self.len {
            return None;
        }
        if index < self.len / 2 {
            let mut before = 0;
            for (at, node) in self.nodes.iter().enumerate() {
                if index < before + node.count() {
                    return Some((at, index - before));
                }
                before += node.count();
            }
        } else {
            let mut before = self.len;
            for (at, node) in self.nodes.iter().enumerate().rev() {
                before -= node.count();
                if index >= before {
                    return Some((at, index - before));
                }
            }
        }
        None
    }

    /// See [`super::List::walk`].
    #[inline]
    pub(super) fn walk(&self, index: usize, towards: End, visit: &mut impl FnMut(Value<'_>) -> bool) {
        let Some((at, within)) = self.find(index) else { return };
        let _ = self.nodes[at].content().walk(within, towards, visit)
            && match towards {
                End::Back => self.nodes.range(at + 1..).all(|node| node.content().walk(0, towards, visit)),
                End::Front => self
                    .nodes
                    .range(..at)
                    .rev()
                    .all(|node| node.content().walk(node.count() - 1, towards, visit)),
            };
    }

    /// Removes and returns the listpack of the only node, if the limit allows a conversion.
    pub(super) fn take_only_pack(&mut self, limit: Limit) -> Option<Listpack> {
        if self.whole_nodes() != 1 {
            return None;
        }
        self.expand(0);
        self.size(0).filter(|node| limit.fits_half(*node))?;
        self.join_parts();
        self.remove_node(0).into_pack()
    }

    /// Returns a copy that shares the nodes; see the module's documentation.
    pub(super) fn freeze(&mut self) -> Quicklist {
        self.join_parts();
        let mut frozen = VecDeque::with_capacity(self.nodes.len());
        let share = |node: Node| {
            let node = node.into_shared();
            frozen.push_back(node.clone());
            node
        };
        self.nodes = std::mem::take(&mut self.nodes).into_iter().map(share).collect();
        Quicklist { nodes: frozen, dirty: None, ..*self }
    }

    /// Memory of the deque in bytes, without the contents of the nodes.
    pub(super) fn deque_bytes(&self) -> usize {
        let row = self.nodes.capacity() * size_of::<Node>();
        if row > 0 { size_class(row) } else { 0 }
    }

    /// Inserts a node into the deque, not between parts.
    pub(super) fn insert_node(&mut self, at: usize, node: Node) {
        debug_assert!(at >= self.parts as usize);
        self.len += node.count();
        self.bytes += node.allocated();
        reserve_one(&mut self.nodes);
        self.nodes.insert(at, node);
        self.note_inserted(at);
    }

    pub(super) fn push_node(&mut self, end: End, node: Node) {
        match end {
            End::Front => {
                self.join_parts();
                self.insert_node(0, node);
            }
            End::Back => self.insert_node(self.nodes.len(), node),
        }
    }

    pub(super) fn remove_node(&mut self, at: usize) -> Node {
        if at < self.parts as usize {
            // If the first part is removed, the second one becomes the first.
            self.later_parts -= self.added_by(at.max(1));
            self.parts = if self.parts == 2 { 0 } else { self.parts - 1 };
        }
        let node = self.nodes.remove(at).expect("the caller passes an existing position");
        self.note_removed(at);
        self.len -= node.count();
        self.bytes -= node.allocated();
        // Free the memory of a deque that was much longer.
        if self.nodes.capacity() > 8 && self.nodes.len() < self.nodes.capacity() / 4 {
            self.nodes.shrink_to(self.nodes.len() * 2);
        }
        node
    }

    /// Changes the listpack of a node with `f` and updates the totals. If the node is then empty, it is
    /// removed.
    pub(super) fn change<R>(&mut self, at: usize, f: impl FnOnce(&mut Listpack) -> R) -> R {
        self.expand(at);
        if at > 0 && at + 1 < self.nodes.len() {
            self.mark_dirty(at);
        }
        let is_later_part = (1..self.parts as usize).contains(&at);
        if is_later_part {
            self.later_parts -= self.added_by(at);
        }
        let node = &mut self.nodes[at];
        let (elements, bytes) = (node.count(), node.allocated());
        if matches!(node, Node::Shared { .. }) {
            node.make_unique();
        }
        let Node::Packed { pack, count } = node else {
            unreachable!("the caller passes a node with a listpack");
        };
        let result = f(pack);
        *count = pack.len() as u32;
        self.len = self.len - elements + *count as usize;
        self.bytes = self.bytes - bytes + pack.allocated();
        let empty = *count == 0;
        if is_later_part {
            self.later_parts += self.added_by(at);
        }
        if empty {
            self.remove_node(at);
        }
        result
    }

    /// Pushes an element at an end.
    pub(super) fn push(&mut self, end: End, element: &[u8], limit: Limit) {
        let at = match end {
            End::Front => 0,
            End::Back => self.nodes.len().saturating_sub(1),
        };
        self.expand(at);
        if !self.allows(Some(at), element.len(), limit) {
            self.push_node(end, single(element, limit));
        } else if end == End::Front && self.nodes[at].allocated() >= MIN_SPLIT_BYTES {
            self.push_part(single(element, limit));
        } else {
            self.push_into(at, end, element).expect("the element is within the node's limit");
        }
    }

    /// Inserts a new part at the front of the first node.
    fn push_part(&mut self, part: Node) {
        let parts = self.parts.max(1);
        self.parts = 0;
        self.insert_node(0, part);
        self.parts = parts + 1;
        self.later_parts += self.added_by(1);
    }

    /// Returns the size that a part after the first one adds to the node.
    fn added_by(&self, at: usize) -> Size {
        self.nodes[at].pack().map_or(Size::default(), Size::added_by)
    }

    /// Joins the parts of the first node in a new listpack.
    fn join(&self) -> Listpack {
        let parts: Vec<&Listpack> =
            self.nodes.iter().take(self.parts as usize).filter_map(Node::pack).collect();
        Listpack::join(&parts).expect("the parts are within the node's limit")
    }

    /// Joins the parts of the first node, if any.
    fn join_parts(&mut self) {
        if self.parts == 0 {
            return;
        }
        let whole = Node::packed(self.join());
        while self.parts > 0 {
            self.remove_node(0);
        }
        self.remove_node(0);
        self.insert_node(0, whole);
    }

    /// Like [`Quicklist::join_parts`]. Returns the new position of an element.
    fn join_parts_around(&mut self, at: usize, within: usize) -> (usize, usize) {
        let parts = self.parts as usize;
        let position = if at < parts {
            (0, within + self.nodes.range(..at).map(Node::count).sum::<usize>())
        } else {
            (at - parts.saturating_sub(1), within)
        };
        self.join_parts();
        position
    }

    /// Pushes an element at an end of a node with a listpack.
    fn push_into(&mut self, at: usize, end: End, element: &[u8]) -> Result<(), TooLarge> {
        self.change(at, |pack| match end {
            End::Front => pack.push_front(element),
            End::Back => pack.push_back(element),
        })
    }

    /// Returns the size of a node, with all its parts; `None` for a large element.
    fn size(&self, at: usize) -> Option<Size> {
        if at >= self.parts as usize {
            return self.nodes.get(at)?.pack().map(Size::of);
        }
        let mut size = Size::of(self.nodes[0].pack()?);
        size += self.later_parts;
        Some(size)
    }

    /// Whether a node exists and the limit allows one more element of this length in it.
    fn allows(&self, at: Option<usize>, element: usize, limit: Limit) -> bool {
        at.and_then(|at| self.size(at)).is_some_and(|node| limit.allows(node, element))
    }

    /// Removes the element at an end after calling `take` with it.
    pub(super) fn pop(&mut self, end: End, take: impl FnOnce(Value<'_>)) -> bool {
        let at = match end {
            End::Front => 0,
            End::Back => self.nodes.len().wrapping_sub(1),
        };
        self.expand(at);
        let Some(node) = self.nodes.get(at) else { return false };
        if node.pack().is_none() {
            if let ListNode::Plain(element) = self.remove_node(at).content() {
                take(Value::Str(&element));
            }
            return true;
        }
        self.change(at, |pack| {
            let pos = match end {
                End::Front => pack.first(),
                End::Back => pack.last(),
            };
            let Some(pos) = pos else { unreachable!("nodes are never empty") };
            take(pack.get(pos));
            pack.remove(pos);
        });
        true
    }

    /// Removes `count` elements, beginning at index `from`. They must exist.
    pub(super) fn remove_range(&mut self, from: usize, count: usize) {
        let mut left = count;
        let Some((mut at, mut within)) = self.find(from) else { return };
        while left > 0 && at < self.nodes.len() {
            let count_in_node = self.nodes[at].count();
            let removed = left.min(count_in_node - within);
            if removed == count_in_node {
                self.remove_node(at);
            } else {
                self.change(at, |pack| {
                    if let Some(pos) = pack.seek(within as isize) {
                        pack.remove_range(pos, removed);
                    }
                });
                at += 1;
            }
            within = 0;
            left -= removed;
        }
    }

    /// Inserts an element next to element `within` of node `at`.
    pub(super) fn insert(&mut self, at: usize, within: usize, side: Side, element: &[u8], limit: Limit) {
        let (at, within) = self.join_parts_around(at, within);
        (at.saturating_sub(1)..at + 2).for_each(|near| self.expand(near));
        let count = self.nodes[at].count();
        let (is_at_end, neighbour, near_end) = match side {
            Side::After => (within + 1 == count, Some(at + 1), End::Front),
            Side::Before => (within == 0, at.checked_sub(1), End::Back),
        };
        // Position for a new node next to this one.
        let new_position = if side == Side::After { at + 1 } else { at };
        if self.allows(Some(at), element.len(), limit) {
            let inserted = self.change(at, |pack| {
                let pos = pack.seek(within as isize).expect("the caller passes an existing position");
                pack.insert(pos, side, element)
            });
            inserted.expect("the element is within the node's limit");
        } else if let Some(neighbour) = neighbour.filter(|_| is_at_end)
            && self.allows(Some(neighbour), element.len(), limit)
        {
            self.push_into(neighbour, near_end, element).expect("the element is within the node's limit");
        } else if is_at_end || self.nodes[at].pack().is_none() {
            self.insert_node(new_position, single(element, limit));
        } else {
            self.split(at, within + usize::from(side == Side::After));
            if limit.is_large(element.len()) {
                self.insert_node(at + 1, Node::plain(element));
                return;
            }
            // Insert into the half without the reference element.
            let (reference, other, near_end) = match side {
                Side::After => (at, at + 1, End::Front),
                Side::Before => (at + 1, at, End::Back),
            };
            match self.push_into(other, near_end, element) {
                Ok(()) => self.merge_around(reference, limit),
                // The half is too long for another element; possible with nodes from a snapshot.
                Err(TooLarge) => self.insert_node(at + 1, single(element, limit)),
            }
        }
    }

    /// Replaces element `within` of node `at`.
    pub(super) fn replace(&mut self, at: usize, within: usize, element: &[u8], limit: Limit) {
        // A replaced element may make a node exceed its limit. Several such parts might not fit into one
        // listpack.
        let (at, within) = self.join_parts_around(at, within);
        let large = limit.is_large(element.len());
        self.expand(at);
        match self.nodes[at].pack() {
            None if large => {
                self.remove_node(at);
                self.insert_node(at, Node::plain(element));
            }
            None => {
                self.insert(at, 0, Side::After, element, limit);
                self.remove_node(at);
            }
            Some(_) => {
                let fits = !large && self.change(at, |pack| replace_in(pack, within, element)).is_ok();
                if !fits {
                    self.replace_with_node(at, within, element, limit);
                }
            }
        }
    }

    /// Replaces an element by a new node.
    fn replace_with_node(&mut self, at: usize, within: usize, element: &[u8], limit: Limit) {
        let count = self.nodes[at].count();
        if within + 1 < count {
            self.split(at, within + 1);
        }
        self.insert_node(at + 1, single(element, limit));
        if within == 0 {
            self.remove_node(at);
            return;
        }
        self.change(at, |pack| {
            if let Some(last) = pack.last() {
                pack.remove(last);
            }
        });
        self.merge_around(at + 1, limit);
    }

    /// Moves the elements of node `at` from index `within` on to a new node after it.
    fn split(&mut self, at: usize, within: usize) {
        let tail = self.change(at, |pack| {
            let pos = pack.seek(within as isize).expect("both halves have elements");
            pack.split_at(pos)
        });
        self.insert_node(at + 1, Node::packed(tail));
    }

    /// Merges neighbours around node `at` where the limit allows it, beginning with the most distant ones.
    /// Call this after a split.
    fn merge_around(&mut self, at: usize, limit: Limit) {
        let mut at = at;
        if at >= 2 && self.merge(at - 2, limit) {
            at -= 1;
        }
        self.merge(at + 1, limit);
        if at >= 1 && self.merge(at - 1, limit) {
            at -= 1;
        }
        self.merge(at, limit);
    }

    /// Merges a node with the next one if the limit allows it. Returns whether it did.
    fn merge(&mut self, at: usize, limit: Limit) -> bool {
        (at..at + 2).for_each(|at| self.expand(at));
        let pack_of = |at: usize| self.nodes.get(at).and_then(Node::pack);
        let Some((a, b)) = pack_of(at).zip(pack_of(at + 1)) else { return false };
        if !limit.allows_both(a, b) {
            return false;
        }
        let (second, first) = (self.remove_node(at + 1), self.remove_node(at));
        let Some((first, second)) = first.into_pack().zip(second.into_pack()) else {
            unreachable!("both were checked to be listpacks");
        };
        match Listpack::merge(first, second) {
            Ok(both) => self.insert_node(at, Node::packed(both)),
            Err(_) => unreachable!("both together are within the node's limit"),
        }
        true
    }
}

/// Makes a node of one element.
fn single(element: &[u8], limit: Limit) -> Node {
    if limit.is_large(element.len()) {
        return Node::plain(element);
    }
    let mut pack = Listpack::new();
    pack.push_back(element).expect("the element is within the node's limit");
    Node::packed(pack)
}

fn replace_in(pack: &mut Listpack, within: usize, element: &[u8]) -> Result<(), TooLarge> {
    let pos = pack.seek(within as isize).expect("the caller passes an existing position");
    pack.replace(pos, element)
}

#[cfg(test)]
impl Quicklist {
    /// Asserts the invariants.
    pub(super) fn check(&self) {
        assert!(self.nodes.iter().all(|node| node.count() > 0));
        let count = |node: &Node| node.expanded().count();
        assert!(self.nodes.iter().all(|node| node.count() == count(node)));
        assert_eq!(self.len, self.nodes.iter().map(count).sum::<usize>());
        assert_eq!(self.bytes, self.nodes.iter().map(Node::allocated).sum::<usize>());
        assert!(self.parts != 1 && self.parts as usize <= self.nodes.len());
        let mut later_parts = Size::default();
        (1..self.parts as usize).for_each(|at| later_parts += self.added_by(at));
        assert_eq!(self.later_parts, later_parts);
        assert!(self.nodes.iter().take(self.parts as usize).all(|part| part.pack().is_some()));
    }
}
