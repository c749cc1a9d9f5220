//! The trait that all collections implement, and the names of encodings.

use crate::mover::Mover;

/// An encoding as `OBJECT ENCODING` reports it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Encoding {
    /// A string that is an integer.
    Int,
    /// A string of at most 44 bytes that was set as a whole.
    Embstr,
    /// Any other string.
    Raw,
    /// Elements one after the other in one allocation.
    Listpack,
    /// A list of listpacks.
    Quicklist,
    /// Sorted integers in one allocation.
    Intset,
    /// A hash table of elements.
    Hashtable,
    /// A listpack with the expiry times of hash fields.
    ListpackEx,
    /// Elements ordered by score, and a hash table of them.
    Skiplist,
    /// Listpacks ordered by entry id.
    Stream,
}

impl Encoding {
    /// Returns Redis' name of the encoding.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Encoding::Int => "int",
            Encoding::Embstr => "embstr",
            Encoding::Raw => "raw",
            Encoding::Listpack => "listpack",
            Encoding::Quicklist => "quicklist",
            Encoding::Intset => "intset",
            Encoding::ListpackEx => "listpackex",
            Encoding::Hashtable => "hashtable",
            Encoding::Skiplist => "skiplist",
            Encoding::Stream => "stream",
        }
    }
}

/// A list, set, hash, sorted set or stream, stored as a single pointer that owns its elements.
pub trait Collection: Default + Clone {
    /// Number of elements.
    fn len(&self) -> usize;

    /// Whether there are no elements. The keyspace deletes empty collections, except streams.
    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How the elements are stored.
    fn encoding(&self) -> Encoding;

    /// Allocated memory in bytes, in constant time.
    fn allocated(&self) -> usize;

    /// Approximate number of allocations that are freed with it. Large collections are freed by the
    /// background thread.
    fn free_effort(&self) -> usize;

    /// Moves some of its allocations, and changes nothing else. `from` is zero or an earlier result, also of another
    /// collection. Returns where to continue if the budget was spent before the end.
    fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64>;
}
