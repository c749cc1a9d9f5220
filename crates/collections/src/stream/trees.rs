//! The memory of the B-trees of the standard library, which do not report it.

use crate::size_class::size_class;

/// A node has this many places, however few are used, and a header of about this many bytes.
const PLACES: usize = 11;
const HEADER: usize = 16;
/// The items for each node of a tree whose keys were added in order, including its share of the inner nodes.
const ITEMS_PER_NODE: usize = 6;

/// Returns about the bytes of a tree with `len` items of the type `T`.
pub(super) fn tree_bytes<T>(len: usize) -> usize {
    forest_bytes::<T>(1, len)
}

/// The same for `len` items that are spread over this many trees.
pub(super) fn forest_bytes<T>(trees: usize, len: usize) -> usize {
    let nodes = if len <= PLACES * trees { trees.min(len) } else { trees + len / ITEMS_PER_NODE };
    nodes * size_class(HEADER + PLACES * size_of::<T>())
}
