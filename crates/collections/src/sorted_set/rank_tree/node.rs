//! The nodes of the tree and their changes.

use super::{Item, Search, range_of_score};
use crate::mover::Mover;
use crate::table::prefetch;
use arrayvec::ArrayVec;

/// Size of a cache line in bytes.
const CACHE_LINE: usize = 64;

/// Prefetches all cache lines of a value.
#[inline]
fn prefetch_lines<T>(value: &T) {
    let start: *const u8 = std::ptr::from_ref(value).cast();
    for line in 0..size_of::<T>().div_ceil(CACHE_LINE) {
        prefetch(start.wrapping_add(line * CACHE_LINE));
    }
}

/// Maximum number of items in a leaf: 512 bytes with the length.
const MAX_LEAF_ITEMS: usize = 31;
/// Maximum number of children of an inner node.
const MAX_CHILDREN: usize = if cfg!(test) { 5 } else { 30 };

/// Up to `N` items, with scores and members in separate arrays.
#[derive(Clone, Debug)]
pub(super) struct Items<const N: usize> {
    scores: [f64; N],
    members: [u64; N],
}

impl<const N: usize> Items<N> {
    const NONE: Items<N> = Items { scores: [0.0; N], members: [0; N] };

    #[inline]
    pub(super) fn get(&self, at: usize) -> Item {
        Item { score: self.scores[at], member: self.members[at] }
    }

    #[inline]
    fn set(&mut self, at: usize, item: Item) {
        self.scores[at] = item.score;
        self.members[at] = item.member;
    }

    /// Moves the items from `at` on back by one; there are `len` items.
    fn open_gap(&mut self, at: usize, len: usize) {
        self.scores.copy_within(at..len, at + 1);
        self.members.copy_within(at..len, at + 1);
    }

    /// Removes the item at `at`; there are `len` items.
    fn close_gap(&mut self, at: usize, len: usize) {
        self.scores.copy_within(at + 1..len, at);
        self.members.copy_within(at + 1..len, at);
    }

    #[inline]
    pub(super) fn position(&self, len: usize, search: &mut impl Search, inclusive: bool) -> usize {
        search.position(&self.scores[..len], &self.members[..len], inclusive)
    }
}

#[derive(Clone, Debug)]
#[repr(C)]
pub(super) struct Leaf {
    pub(super) len: usize,
    pub(super) items: Items<MAX_LEAF_ITEMS>,
}

#[derive(Clone, Debug)]
#[repr(C)]
pub(super) struct Inner {
    /// Stored in the node itself: a separate allocation would cost one more cache miss per level.
    pub(super) children: ArrayVec<Node, MAX_CHILDREN>,
    pub(super) firsts: Items<MAX_CHILDREN>,
    pub(super) counts: [usize; MAX_CHILDREN],
}

#[derive(Clone, Debug)]
pub(super) enum Node {
    Leaf(Box<Leaf>),
    Inner(Box<Inner>),
}

impl Leaf {
    pub(super) fn new(items: impl Iterator<Item = Item>) -> Box<Leaf> {
        let mut leaf = Box::new(Leaf { len: 0, items: Items::NONE });
        for item in items {
            leaf.items.set(leaf.len, item);
            leaf.len += 1;
        }
        leaf
    }

    fn items(&self) -> impl DoubleEndedIterator<Item = Item> + ExactSizeIterator {
        (0..self.len).map(|at| self.items.get(at))
    }

    /// Prefetches the members with this score.
    pub(super) fn prefetch_members(&self, score: f64) {
        for &member in &self.items.members[range_of_score(&self.items.scores[..self.len], score)] {
            prefetch(std::ptr::without_provenance(member as usize));
        }
    }

    fn insert(&mut self, at: usize, item: Item) {
        self.items.open_gap(at, self.len);
        self.items.set(at, item);
        self.len += 1;
    }

    fn remove(&mut self, at: usize) -> Item {
        let item = self.items.get(at);
        self.items.close_gap(at, self.len);
        self.len -= 1;
        item
    }
}

impl Inner {
    pub(super) fn new(children: impl IntoIterator<Item = Node>) -> Box<Inner> {
        let mut inner =
            Box::new(Inner { firsts: Items::NONE, counts: [0; MAX_CHILDREN], children: ArrayVec::new() });
        inner.children.extend(children);
        for at in 0..inner.children.len() {
            inner.refresh_child(at);
        }
        inner
    }

    /// Updates the first item and the count of a child.
    fn refresh_child(&mut self, at: usize) {
        self.firsts.set(at, self.children[at].first());
        self.counts[at] = self.children[at].count();
    }

    /// Returns the index of the child that contains the position; `None` if the position is before the first
    /// item.
    #[inline]
    pub(super) fn child_before(&self, search: &mut impl Search, inclusive: bool) -> Option<usize> {
        let at = self.firsts.position(self.children.len(), search, inclusive).checked_sub(1);
        if let child @ Node::Leaf(_) = &self.children[at.unwrap_or(0)] {
            child.prefetch();
        }
        at
    }

    /// Returns the last child that may contain items with this score.
    #[inline]
    pub(super) fn child_of_score(&self, score: f64) -> &Node {
        let firsts = &self.firsts.scores[..self.children.len()];
        &self.children[range_of_score(firsts, score).end.saturating_sub(1)]
    }

    fn insert(&mut self, at: usize, child: Node) {
        let len = self.children.len();
        self.firsts.open_gap(at, len);
        self.counts.copy_within(at..len, at + 1);
        self.children.insert(at, child);
        self.refresh_child(at);
    }

    pub(super) fn remove(&mut self, at: usize) -> Node {
        let len = self.children.len();
        self.firsts.close_gap(at, len);
        self.counts.copy_within(at + 1..len, at);
        self.children.remove(at)
    }

    /// Returns the index of the child with this rank, and the rank in that child. A rank after the end is in
    /// the last child.
    fn child_of(&self, mut rank: usize) -> (usize, usize) {
        let last = self.children.len() - 1;
        for (at, count) in self.counts[..last].iter().enumerate() {
            if rank < *count {
                return (at, rank);
            }
            rank -= count;
        }
        (last, rank)
    }
}

impl Node {
    /// Prefetches what a search reads first. All cache lines of a leaf are prefetched together, not as they
    /// are read.
    #[inline]
    pub(super) fn prefetch(&self) {
        match self {
            Node::Leaf(leaf) => prefetch_lines(&**leaf),
            Node::Inner(inner) => {
                prefetch(std::ptr::from_ref(&**inner).cast());
                prefetch_lines(&inner.firsts.scores);
            }
        }
    }

    pub(super) fn first(&self) -> Item {
        match self {
            Node::Leaf(leaf) => leaf.items.get(0),
            Node::Inner(inner) => inner.firsts.get(0),
        }
    }

    pub(super) fn count(&self) -> usize {
        match self {
            Node::Leaf(leaf) => leaf.len,
            Node::Inner(inner) => inner.counts[..inner.children.len()].iter().sum(),
        }
    }

    /// Number of items in a leaf, or of children.
    pub(super) fn width(&self) -> usize {
        match self {
            Node::Leaf(leaf) => leaf.len,
            Node::Inner(inner) => inner.children.len(),
        }
    }

    fn max_width(&self) -> usize {
        match self {
            Node::Leaf(_) => MAX_LEAF_ITEMS,
            Node::Inner(_) => MAX_CHILDREN,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        match self {
            Node::Leaf(_) => crate::size_class(size_of::<Leaf>()),
            Node::Inner(_) => crate::size_class(size_of::<Inner>()),
        }
    }

    /// Splits the node at `at`. Returns the right part.
    fn split_off(&mut self, at: usize) -> Node {
        match self {
            Node::Leaf(leaf) => {
                let right = Leaf::new(leaf.items().skip(at));
                leaf.len = at;
                Node::Leaf(right)
            }
            Node::Inner(inner) => Node::Inner(Inner::new(inner.children.drain(at..))),
        }
    }

    /// Appends the contents of `right`, a node of the same kind. They must fit.
    fn append(&mut self, right: Node) {
        match (self, right) {
            (Node::Leaf(leaf), Node::Leaf(right)) => {
                for item in right.items() {
                    leaf.items.set(leaf.len, item);
                    leaf.len += 1;
                }
            }
            (Node::Inner(inner), Node::Inner(right)) => {
                for child in right.children {
                    let at = inner.children.len();
                    inner.children.push(child);
                    inner.refresh_child(at);
                }
            }
            _ => unreachable!("neighbours have the same depth"),
        }
    }

    /// Inserts an item at the position. Returns the new right neighbour if the node was split. Updates
    /// `bytes`, the memory of the tree.
    pub(super) fn insert(&mut self, item: Item, search: &mut impl Search, bytes: &mut usize) -> Option<Node> {
        match self {
            Node::Leaf(leaf) => {
                let at = leaf.items.position(leaf.len, search, false);
                if leaf.len < MAX_LEAF_ITEMS {
                    leaf.insert(at, item);
                    return None;
                }
                // An insertion at the end leaves the left node full, so ascending insertions make full
                // leaves.
                let mut right =
                    self.split_off(if at == MAX_LEAF_ITEMS { MAX_LEAF_ITEMS } else { MAX_LEAF_ITEMS / 2 });
                let (Node::Leaf(left), Node::Leaf(new)) = (&mut *self, &mut right) else {
                    unreachable!("a leaf is split into leaves")
                };
                if at <= left.len && at < MAX_LEAF_ITEMS {
                    left.insert(at, item)
                } else {
                    new.insert(at - left.len, item)
                }
                *bytes += right.bytes();
                Some(right)
            }
            Node::Inner(inner) => {
                let before = inner.child_before(search, false);
                let at = before.unwrap_or(0);
                let Some(split) = inner.children[at].insert(item, search, bytes) else {
                    inner.counts[at] += 1;
                    if before.is_none() {
                        inner.firsts.set(at, item);
                    }
                    return None;
                };
                inner.refresh_child(at);
                if inner.children.len() < MAX_CHILDREN {
                    inner.insert(at + 1, split);
                    return None;
                }
                let middle = if at + 1 == MAX_CHILDREN { MAX_CHILDREN - 1 } else { MAX_CHILDREN / 2 };
                let mut right = self.split_off(middle);
                let (Node::Inner(left), Node::Inner(new)) = (&mut *self, &mut right) else {
                    unreachable!("an inner node is split into inner nodes")
                };
                if at < middle {
                    left.insert(at + 1, split);
                } else {
                    new.insert(at + 1 - left.children.len(), split);
                }
                *bytes += right.bytes();
                Some(right)
            }
        }
    }

    /// See [`super::RankTree::readdress_leaf`]. An inner node is moved together with its first leaf.
    pub(super) fn defragment(
        &mut self,
        rank: usize,
        mover: &mut Mover,
        move_member: &mut dyn FnMut(u64, &mut Mover) -> u64,
    ) -> usize {
        match self {
            Node::Leaf(leaf) => {
                mover.copy(leaf, |_| size_of::<Leaf>());
                let members = &mut leaf.items.members[rank..leaf.len];
                members.iter().for_each(|member| prefetch(std::ptr::without_provenance(*member as usize)));
                members.iter_mut().for_each(|member| *member = move_member(*member, mover));
                members.len()
            }
            Node::Inner(inner) => {
                if rank == 0 && mover.takes(size_of::<Inner>()) {
                    let children = inner.children.take();
                    *inner = Box::write(
                        Box::new_uninit(),
                        Inner { children, firsts: inner.firsts.clone(), counts: inner.counts },
                    );
                }
                let (at, rank) = inner.child_of(rank);
                let count = inner.children[at].defragment(rank, mover, move_member);
                let first = inner.children[at].first();
                inner.firsts.set(at, first);
                count
            }
        }
    }

    /// Removes the item with this rank.
    pub(super) fn remove(&mut self, rank: usize, bytes: &mut usize) -> Item {
        match self {
            Node::Leaf(leaf) => leaf.remove(rank),
            Node::Inner(inner) => {
                let (at, rank) = inner.child_of(rank);
                let item = inner.children[at].remove(rank, bytes);
                inner.note_removed(at, item, bytes);
                item
            }
        }
    }

    /// Removes the item at the position; it must exist.
    pub(super) fn take(&mut self, search: &mut impl Search, bytes: &mut usize) -> Item {
        match self {
            Node::Leaf(leaf) => {
                let at = leaf.items.position(leaf.len, search, false);
                leaf.remove(at)
            }
            Node::Inner(inner) => {
                let at = inner.child_before(search, true).unwrap_or(0);
                let item = inner.children[at].take(search, bytes);
                inner.note_removed(at, item, bytes);
                item
            }
        }
    }
}

impl Inner {
    /// Updates the entry of a child from which `item` was removed.
    #[inline]
    fn note_removed(&mut self, at: usize, item: Item, bytes: &mut usize) {
        let child = &self.children[at];
        if child.width() * 3 < child.max_width() {
            return self.rebalance(at, bytes);
        }
        // Compare scores first: they are in the cache already.
        if self.firsts.scores[at] == item.score && self.firsts.members[at] == item.member {
            self.firsts.set(at, child.first());
        }
        self.counts[at] -= 1;
    }

    /// Merges a child that is less than a third full with a neighbour, or moves items between them.
    fn rebalance(&mut self, at: usize, bytes: &mut usize) {
        if self.children.len() == 1 {
            return self.refresh_child(at);
        }
        let left = if at + 1 < self.children.len() { at } else { at - 1 };
        let right = self.remove(left + 1);
        let both = self.children[left].width() + right.width();
        *bytes -= right.bytes();
        if right.width() == 0 {
            return self.refresh_child(left);
        }
        if both <= self.children[left].max_width() {
            self.children[left].append(right);
            return self.refresh_child(left);
        }
        // Divide the items equally.
        let right = match (&mut self.children[left], right) {
            (Node::Leaf(one), Node::Leaf(two)) => {
                let all = || one.items().chain(two.items());
                let (first, second) = (Leaf::new(all().take(both / 2)), Leaf::new(all().skip(both / 2)));
                *one = first;
                Node::Leaf(second)
            }
            (Node::Inner(one), Node::Inner(two)) => {
                let mut all: Vec<Node> = one.children.drain(..).collect();
                all.extend(two.children);
                let second = all.split_off(both / 2);
                *one = Inner::new(all);
                Node::Inner(Inner::new(second))
            }
            _ => unreachable!("neighbours have the same depth"),
        };
        *bytes += right.bytes();
        self.refresh_child(left);
        self.insert(left + 1, right);
    }
}

/// Calls `visit` with the items of a node, beginning at rank `from`. Returns whether `visit` always returned
/// true.
pub(super) fn walk(node: &Node, from: usize, reverse: bool, visit: &mut impl FnMut(Item) -> bool) -> bool {
    match node {
        Node::Leaf(leaf) if reverse => leaf.items().take(from.saturating_add(1)).rev().all(visit),
        Node::Leaf(leaf) => leaf.items().skip(from).all(visit),
        Node::Inner(inner) => {
            let (at, in_child) = inner.child_of(from);
            if !walk(&inner.children[at], in_child, reverse, visit) {
                return false;
            }
            if reverse {
                inner.children[..at].iter().rev().all(|child| walk(child, usize::MAX, true, visit))
            } else {
                inner.children[at + 1..].iter().all(|child| walk(child, 0, false, visit))
            }
        }
    }
}
