//! Data structures: the hash table, the compact encodings of small collections, and the collection types.
//!
//! From the bottom up: `size_class` (the allocator's size classes), `mover` (defragmentation), `seed` and `skip_set` (hashing), `table`
//! (addresses ordered by hash), `listpack` and `intset` (compact encodings), `node_deque` (growth of node deques),
//! `tagged_ptr` (tagged pointer to one of several types), then the collection types, and `prefetch` (prefetching for
//! commands). Every collection is a single pointer, stored in the keyspace entry where a string would be.
//!
//! This crate does not handle commands, keys or key expiry. Elements are bytes. Limits are passed with each
//! change ([`EncodingPolicy`]), because they can be reconfigured at run time.

#![deny(unsafe_code)]

mod blob;
pub mod bloom;
mod collection;
mod duplicates;
mod element_table;
mod hash;
pub mod hyperloglog;
mod int;
mod intset;
mod list;
mod listpack;
mod mover;
mod murmur;
mod node_deque;
mod policy;
mod prefetch;
mod seed;
mod set;
mod size_class;
mod skip_set;
mod sorted_set;
mod stream;
pub mod table;
mod tagged_ptr;
pub mod vectors;

pub use collection::{Collection, Encoding};
pub use element_table::{DeferredFree, EmitProgress, SnapshotTable, TableElement};
pub use hash::{FieldExpiry, Hash, HashForm, HashIter, IGNORE_EXPIRY, Pair, Previous};
pub use int::parse_int;
pub use intset::{IntSet, IntSetError};
pub use list::{End, List, ListNode};
pub use listpack::{Iter, Listpack, ListpackError, Pairs, Pos, Side, TooLarge, Value};
pub use mover::{Mover, SparseSizes};
pub use policy::{EncodingPolicy, Limit};
pub use prefetch::{Prefetch, ScoreProbe};
pub use seed::{KeyHash, Seed};
pub use set::{Duplicate, Ints, Set, SetForm, SetIter};
pub use size_class::size_class;
pub use skip_set::SkipSet;
pub use sorted_set::{Member, SortedSet};
pub use stream::{
    AddError, Consumer, Delivery, Fields, Group, GroupMut, Groups, IdWindow, Limits as TrimLimits, NewId,
    Producers, Range as StreamRange, Spared, Stream, StreamEntry, StreamExtras, StreamId, StreamMeta,
    StreamView, Trim, node_entries as stream_node_entries,
};
