//! The nodes of a large list.

use super::End;
use crate::blob::{Blob, Format};
use crate::listpack::{Listpack, Value};
use crate::mover::Mover;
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
    fn new(bytes: &[u8]) -> Plain {
        let header = (bytes.len() + HEADER) as u64;
        Plain(Blob::new(&[&header.to_le_bytes(), bytes]))
    }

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
    /// A listpack or a large element in the format of LZ4. It is expanded for each read, and before a change.
    Compressed {
        /// The original length and the compressed bytes.
        bytes: Plain,
        /// Number of elements.
        count: u32,
        /// Whether it is one large element.
        is_plain: bool,
    },
    /// A node that a copy of the list may share, and that is therefore never changed. It is never another
    /// `Shared`. To change the node, the list first makes it unique ([`Node::into_unique`]).
    Shared {
        /// The shared node.
        node: Arc<Node>,
        /// Number of elements.
        count: u32,
    },
}

const _: () = assert!(size_of::<Node>() == 16);

/// A node of a list, for reading.
#[derive(Clone, PartialEq, Debug)]
pub enum ListNode<'a> {
    /// Elements in a listpack.
    Packed(Cow<'a, Listpack>),
    /// One large element.
    Plain(Cow<'a, [u8]>),
}

impl ListNode<'_> {
    /// Calls `visit` with the elements from index `from` towards an end, until it returns false. Returns whether it never did.
    #[inline]
    pub(super) fn walk(&self, from: usize, towards: End, visit: &mut impl FnMut(Value<'_>) -> bool) -> bool {
        let pack = match self {
            ListNode::Packed(pack) => pack,
            ListNode::Plain(element) => return visit(Value::Str(element)),
        };
        let Some(first) = pack.seek(from as isize) else { return true };
        match towards {
            End::Back => pack.iter_from(first).all(visit),
            End::Front => {
                std::iter::successors(Some(first), |pos| pack.prev(*pos)).all(|pos| visit(pack.get(pos)))
            }
        }
    }
}

/// Smaller nodes are not compressed, in bytes.
const MIN_COMPRESSED: usize = 48;

impl Node {
    pub(super) fn packed(pack: Listpack) -> Node {
        let count = pack.len() as u32;
        Node::Packed { pack, count }
    }

    pub(super) fn plain(element: &[u8]) -> Node {
        Node::Plain(Plain::new(element))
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
            Node::Packed { count, .. } | Node::Compressed { count, .. } | Node::Shared { count, .. } => {
                *count as usize
            }
            Node::Plain(_) => 1,
        }
    }

    /// Allocated memory in bytes, without that for sharing it: a snapshot must not cause evictions.
    pub(super) fn allocated(&self) -> usize {
        match self {
            Node::Packed { pack, .. } => pack.allocated(),
            Node::Plain(bytes) | Node::Compressed { bytes, .. } => bytes.0.allocated(),
            Node::Shared { node, .. } => node.allocated(),
        }
    }

    /// About the memory that it would take without compression.
    pub(super) fn expanded_bytes(&self) -> usize {
        match self.inner() {
            Node::Compressed { bytes, .. } => {
                lz4_flex::block::uncompressed_size(bytes.bytes()).map_or(0, |(size, _)| size)
            }
            other => other.allocated(),
        }
    }

    /// Returns the listpack; `None` for a large element, and while it is compressed.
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

    /// Returns the contents, in a copy if they are compressed.
    #[inline]
    pub(super) fn content(&self) -> ListNode<'_> {
        match self.inner() {
            Node::Packed { pack, .. } => ListNode::Packed(Cow::Borrowed(pack)),
            Node::Plain(plain) => ListNode::Plain(Cow::Borrowed(plain.bytes())),
            Node::Compressed { bytes, is_plain, .. } => expand(bytes, *is_plain),
            Node::Shared { .. } => unreachable!("a shared node is never wrapped again"),
        }
    }

    #[inline]
    pub(super) fn is_compressed(&self) -> bool {
        matches!(self.inner(), Node::Compressed { .. })
    }

    /// Returns the same elements without compression.
    pub(super) fn expanded(&self) -> Node {
        match self.content() {
            ListNode::Packed(pack) => Node::packed(pack.into_owned()),
            ListNode::Plain(element) => Node::plain(&element),
        }
    }

    /// Returns the compressed form, if this is not it and it needs less memory.
    pub(super) fn compressed(&self) -> Option<Node> {
        let (raw, is_plain) = match self.inner() {
            Node::Packed { pack, .. } => (pack.as_bytes(), false),
            Node::Plain(plain) => (plain.bytes(), true),
            Node::Compressed { .. } | Node::Shared { .. } => return None,
        };
        // The format stores the length in 32 bits.
        let bytes = (MIN_COMPRESSED..u32::MAX as usize)
            .contains(&raw.len())
            .then(|| lz4_flex::block::compress_prepend_size(raw))?;
        let is_smaller = size_class(bytes.len() + HEADER) < self.inner().allocated();
        is_smaller.then(|| Node::Compressed {
            bytes: Plain::new(&bytes),
            count: self.count() as u32,
            is_plain,
        })
    }

    /// Moves the contents, unless a copy of the list still shares them.
    pub(super) fn defragment(&mut self, mover: &mut Mover) {
        match self {
            Node::Shared { node, .. } if Arc::strong_count(node) > 1 => return,
            Node::Shared { .. } => self.make_unique(),
            _ => {}
        }
        mover.copy(self, Node::allocated);
    }
}

#[cold]
fn expand(bytes: &Plain, is_plain: bool) -> ListNode<'static> {
    let raw =
        lz4_flex::block::decompress_size_prepended(bytes.bytes()).expect("this process has compressed it");
    match is_plain {
        true => ListNode::Plain(Cow::Owned(raw)),
        false => ListNode::Packed(Cow::Owned(Listpack::from_bytes(&raw).expect("it was a listpack"))),
    }
}
