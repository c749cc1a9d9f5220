//! The nodes of a large list.

use crate::blob::{Blob, Format};
use crate::listpack::{Listpack, Value};
use crate::size_class::size_class;
use std::borrow::Cow;
use std::sync::Arc;

struct PlainFormat;

/// Bytes of the length before a plain element.
const HEADER: usize = 8;

// SAFETY: the length is computed from the first eight bytes, which belong to the header.
#[allow(unsafe_code)]
unsafe impl Format for PlainFormat {
    const HEADER: usize = HEADER;

    #[inline]
    fn total(header: u64) -> usize {
        header as usize
    }
}

/// One element, stored after its length.
#[derive(Clone)]
pub(super) struct Plain(Blob<PlainFormat>);

impl Plain {
    fn bytes(&self) -> &[u8] {
        &self.0.bytes()[HEADER..]
    }
}

/// A node. It includes the number of elements, so that nodes can be skipped without reading their contents.
#[derive(Clone)]
pub(super) enum Node {
    /// Elements in a listpack.
    Packed {
        /// The elements; at least one.
        pack: Listpack,
        /// Number of elements.
        count: u32,
    },
    /// One element that is too large for a listpack.
    Plain(Plain),
    /// A node that a copy of the list may share, and that is therefore never changed. It is never another
    /// `Shared`. To change the node, the list first makes it unique ([`Node::into_unique`]).
    Shared {
        /// The shared node.
        node: Arc<Node>,
        /// Number of elements.
        count: u32,
    },
}

/// Memory for sharing a node in bytes: the node itself and two counters.
const SHARE_OVERHEAD: usize = size_class(size_of::<Node>() + 2 * size_of::<usize>());

const _: () = assert!(size_of::<Node>() == 16);

/// A node of a list, for reading.
#[derive(Clone, PartialEq, Debug)]
pub enum ListNode<'a> {
    /// Elements in a listpack.
    Packed(Cow<'a, Listpack>),
    /// One large element.
    Plain(&'a [u8]),
}

/// The contents of a node, shared or not.
#[derive(Clone, Copy)]
pub(super) enum Content<'a> {
    Packed(&'a Listpack),
    Plain(&'a [u8]),
}

impl<'a> From<Content<'a>> for ListNode<'a> {
    fn from(content: Content<'a>) -> ListNode<'a> {
        match content {
            Content::Packed(pack) => ListNode::Packed(Cow::Borrowed(pack)),
            Content::Plain(element) => ListNode::Plain(element),
        }
    }
}

impl Node {
    pub(super) fn packed(pack: Listpack) -> Node {
        let count = pack.len() as u32;
        Node::Packed { pack, count }
    }

    pub(super) fn plain(element: &[u8]) -> Node {
        let header = (element.len() + HEADER) as u64;
        Node::Plain(Plain(Blob::new(&[&header.to_le_bytes(), element])))
    }

    /// Returns how many bytes sharing this node will allocate.
    pub(super) fn share_overhead(&self) -> usize {
        if matches!(self, Node::Shared { .. }) { 0 } else { SHARE_OVERHEAD }
    }

    /// Makes the node shareable.
    pub(super) fn into_shared(self) -> Node {
        match self {
            Node::Shared { .. } => self,
            unique => {
                let count = unique.count() as u32;
                Node::Shared { node: Arc::new(unique), count }
            }
        }
    }

    /// Makes the node unique. Copies it if it is still shared.
    pub(super) fn into_unique(self) -> Node {
        match self {
            Node::Shared { node, .. } => Arc::unwrap_or_clone(node),
            unique => unique,
        }
    }

    /// Makes a shared node unique, in place.
    #[cold]
    pub(super) fn make_unique(&mut self) {
        let shared = std::mem::replace(self, Node::packed(Listpack::new()));
        *self = shared.into_unique();
    }

    /// Returns the node itself, even if it is shared.
    #[inline]
    fn inner(&self) -> &Node {
        match self {
            Node::Shared { node, .. } => node,
            unique => unique,
        }
    }

    /// Number of elements.
    #[inline]
    pub(super) fn count(&self) -> usize {
        match self {
            Node::Packed { count, .. } | Node::Shared { count, .. } => *count as usize,
            Node::Plain(_) => 1,
        }
    }

    /// Allocated memory in bytes.
    pub(super) fn allocated(&self) -> usize {
        match self {
            Node::Packed { pack, .. } => pack.allocated(),
            Node::Plain(plain) => plain.0.allocated(),
            Node::Shared { node, .. } => SHARE_OVERHEAD + node.allocated(),
        }
    }

    /// Returns the listpack; `None` for a large element.
    pub(super) fn pack(&self) -> Option<&Listpack> {
        match self.inner() {
            Node::Packed { pack, .. } => Some(pack),
            _ => None,
        }
    }

    /// Returns the listpack as a unique copy; `None` for a large element.
    pub(super) fn into_pack(self) -> Option<Listpack> {
        match self.into_unique() {
            Node::Packed { pack, .. } => Some(pack),
            _ => None,
        }
    }

    /// Returns the element at an index in the node.
    pub(super) fn get(&self, within: usize) -> Option<Value<'_>> {
        match self.content() {
            Content::Packed(pack) => pack.seek(within as isize).map(|pos| pack.get(pos)),
            Content::Plain(element) => (within == 0).then_some(Value::Str(element)),
        }
    }

    /// Returns the contents.
    pub(super) fn content(&self) -> Content<'_> {
        match self.inner() {
            Node::Packed { pack, .. } => Content::Packed(pack),
            Node::Plain(plain) => Content::Plain(plain.bytes()),
            Node::Shared { .. } => unreachable!("a shared node is never wrapped again"),
        }
    }
}
