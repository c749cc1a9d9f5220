//! Lists: a listpack while small, otherwise a deque of nodes, each a listpack or one large element.
//!
//! Redis' rules (quicklist) decide how elements are distributed over nodes and when a list is converted, so
//! `OBJECT ENCODING` agrees with Redis. One difference: changes of the configured limit also apply to
//! existing lists, while a quicklist keeps the limit of its creation.

mod edit;
mod limit;
mod node;
mod quicklist;

use crate::collection::{Collection, Encoding};
use crate::listpack::{Listpack, Value};
use crate::mover::Mover;
use crate::policy::EncodingPolicy;
use crate::tagged_ptr::{Kind, TaggedPtr};
use limit::{Limit, Size};
use node::Node;
use quicklist::Quicklist;
use std::borrow::Cow;

pub use node::ListNode;

/// An end of a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    /// The end with index 0 (`LEFT`).
    Front,
    /// The end with index -1 (`RIGHT`).
    Back,
}

/// A list.
#[derive(Clone)]
pub struct List(TaggedPtr<Listpack, Quicklist>);

impl Default for List {
    fn default() -> List {
        List(TaggedPtr::compact(Listpack::new()))
    }
}

impl List {
    /// Calls `visit` with the element at `index`; -1 is the last element. Returns false if there is none.
    pub fn with(&self, index: i64, mut visit: impl FnMut(Value<'_>)) -> bool {
        let Some(index) = self.index_from_front(index) else { return false };
        self.walk(index, End::Back, |element| {
            visit(element);
            false
        });
        true
    }

    /// Converts an index, which may be negative, to one from the front. Returns `None` if there is no such
    /// element.
    #[must_use]
    pub fn index_from_front(&self, index: i64) -> Option<usize> {
        let len = self.len();
        let position = if index < 0 { index.checked_add(i64::try_from(len).ok()?)? } else { index };
        usize::try_from(position).ok().filter(|&position| position < len)
    }

    /// Calls `visit` with the elements from index `from` towards an end, until it returns false. An element lives only for
    /// that call, because its node may be compressed.
    #[inline]
    pub fn walk(&self, from: usize, towards: End, mut visit: impl FnMut(Value<'_>) -> bool) {
        match self.0.get() {
            Kind::Compact(pack) => _ = ListNode::Packed(Cow::Borrowed(pack)).walk(from, towards, &mut visit),
            Kind::Large(large) => large.walk(from, towards, &mut visit),
            Kind::Other(_) => {}
        }
    }

    /// Like [`List::walk`], for up to `count` elements.
    #[inline]
    pub fn take(&self, from: usize, towards: End, mut count: usize, mut visit: impl FnMut(Value<'_>)) {
        if count > 0 {
            self.walk(from, towards, |element| {
                visit(element);
                count -= 1;
                count > 0
            });
        }
    }

    /// Calls `visit` with all elements.
    pub fn for_each(&self, visit: impl FnMut(Value<'_>)) {
        self.take(0, End::Back, usize::MAX, visit);
    }

    /// Returns a copy of each element.
    #[must_use]
    pub fn texts(&self) -> Vec<Vec<u8>> {
        let mut all = Vec::with_capacity(self.len());
        self.for_each(|element| all.push(element.as_bytes(&mut itoa::Buffer::new()).to_vec()));
        all
    }

    /// Returns a copy-on-write copy of the list. Nodes are shared; a node is copied only when one of the
    /// lists changes it.
    #[must_use]
    pub fn freeze(&mut self) -> List {
        match self.0.get_mut() {
            Kind::Compact(pack) => List(TaggedPtr::compact(pack.clone())),
            Kind::Large(large) => List(TaggedPtr::large(Box::new(large.freeze()))),
            Kind::Other(_) => List::default(),
        }
    }

    /// Memory of a copy from [`List::freeze`] in bytes, without the shared nodes.
    #[must_use]
    pub fn frozen_bytes(&self) -> usize {
        match self.0.get() {
            Kind::Large(large) => crate::size_class(size_of::<Quicklist>()) + large.deque_bytes(),
            Kind::Compact(_) | Kind::Other(_) => self.allocated(),
        }
    }

    /// About the memory that it would take without compression. This visits each node.
    #[must_use]
    pub fn expanded_bytes(&self) -> usize {
        match self.0.get() {
            Kind::Large(large) => large.expanded_bytes(),
            Kind::Compact(_) | Kind::Other(_) => self.allocated(),
        }
    }

    /// Whether `list-compress-depth` has compressed a part of it.
    #[must_use]
    pub fn has_compressed_nodes(&self) -> bool {
        matches!(self.0.get(), Kind::Large(large) if large.has_compressed_nodes())
    }

    /// Iterates over the nodes; a small list has one.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = ListNode<'_>> {
        self.nodes_from(0)
    }

    /// Iterates over the nodes, beginning at index `from`.
    pub fn nodes_from(&self, from: usize) -> impl ExactSizeIterator<Item = ListNode<'_>> {
        let (pack, large) = match self.0.get() {
            Kind::Compact(pack) => (Some(pack), None),
            Kind::Large(large) => (None, Some(large)),
            Kind::Other(_) => (None, None),
        };
        let count = large.map_or(usize::from(pack.is_some()), Quicklist::whole_nodes);
        (from.min(count)..count).map(move |at| match (pack, large) {
            (_, Some(large)) => large.whole_node(at),
            (Some(pack), None) => ListNode::Packed(Cow::Borrowed(pack)),
            (None, None) => unreachable!("such a list has no nodes"),
        })
    }

    /// Appends a node of elements, as read from a snapshot.
    pub fn append_pack(&mut self, pack: Listpack, policy: &EncodingPolicy) {
        if pack.is_empty() {
            return;
        }
        if self.is_empty() && Limit::of(policy).fits(Size::of(&pack)) {
            self.0 = TaggedPtr::compact(pack);
        } else {
            self.make_large().push_node(End::Back, Node::packed(pack));
            self.settle(policy);
        }
    }

    /// Appends an element, for building a list: the result has the right encoding if elements are only
    /// appended.
    pub fn append(&mut self, element: &[u8], policy: &EncodingPolicy) {
        let limit = Limit::of(policy);
        let pushed = match self.0.get_mut() {
            Kind::Compact(pack) => {
                limit.allows(Size::of(pack), element.len()) && pack.push_back(element).is_ok()
            }
            Kind::Large(_) | Kind::Other(_) => false,
        };
        if !pushed {
            self.make_large().push(End::Back, element, limit);
            self.settle(policy);
        }
    }

    /// Appends a large element as its own node, as read from a snapshot.
    pub fn append_plain(&mut self, element: &[u8], policy: &EncodingPolicy) {
        self.make_large().push_node(End::Back, Node::plain(element));
        self.settle(policy);
    }

    /// Compresses what a change has left uncompressed. Call this after each one.
    #[inline]
    fn settle(&mut self, policy: &EncodingPolicy) {
        if let Some(large) = self.0.large_mut() {
            large.settle(policy.list_depth as usize);
        }
    }

    /// Converts the list to nodes, unless it has them already. Returns the nodes.
    fn make_large(&mut self) -> &mut Quicklist {
        let pack = match self.0.get_mut() {
            Kind::Compact(pack) => Some(std::mem::take(pack)),
            Kind::Large(_) | Kind::Other(_) => None,
        };
        if let Some(pack) = pack {
            self.0 = TaggedPtr::large(Box::new(Quicklist::new(pack)));
        }
        match self.0.get_mut() {
            Kind::Large(large) => large,
            Kind::Compact(_) | Kind::Other(_) => unreachable!("converted above"),
        }
    }

    /// Converts a listpack to nodes if it would exceed its limit with so many more elements and bytes.
    fn grow(&mut self, elements: usize, bytes: usize, limit: Limit) {
        let is_too_large = match self.0.get() {
            Kind::Compact(pack) => limit.exceeded(pack.bytes().saturating_add(bytes), pack.len() + elements),
            Kind::Large(_) | Kind::Other(_) => false,
        };
        if is_too_large {
            self.make_large();
        }
    }

    /// Converts a single node back to a listpack if it is well below the limit. Call this after removals.
    fn shrink(&mut self, policy: &EncodingPolicy) {
        self.settle(policy);
        let pack = match self.0.get_mut() {
            Kind::Large(large) => large.take_only_pack(Limit::of(policy)),
            Kind::Compact(_) | Kind::Other(_) => None,
        };
        if let Some(pack) = pack {
            self.0 = TaggedPtr::compact(pack);
        }
    }
}

impl From<Listpack> for List {
    fn from(pack: Listpack) -> Self {
        List(TaggedPtr::compact(pack))
    }
}

impl PartialEq for List {
    fn eq(&self, other: &List) -> bool {
        self.len() == other.len() && self.texts() == other.texts()
    }
}

impl std::fmt::Debug for List {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut list = f.debug_list();
        self.for_each(|element| _ = list.entry(&element));
        list.finish()
    }
}

impl Collection for List {
    #[inline]
    fn len(&self) -> usize {
        match self.0.get() {
            Kind::Compact(pack) => pack.len(),
            Kind::Large(large) => large.len(),
            Kind::Other(_) => 0,
        }
    }

    fn encoding(&self) -> Encoding {
        match self.0.get() {
            Kind::Compact(_) => Encoding::Listpack,
            Kind::Large(_) | Kind::Other(_) => Encoding::Quicklist,
        }
    }

    fn allocated(&self) -> usize {
        match self.0.get() {
            Kind::Compact(pack) => pack.allocated(),
            Kind::Large(large) => large.allocated(),
            Kind::Other(_) => 0,
        }
    }

    fn free_effort(&self) -> usize {
        match self.0.get() {
            Kind::Large(large) => large.node_count() + 2,
            Kind::Compact(_) | Kind::Other(_) => 1,
        }
    }

    fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        self.0.defragment(from, mover)?.defragment(from, mover)
    }
}

#[cfg(test)]
mod tests;
