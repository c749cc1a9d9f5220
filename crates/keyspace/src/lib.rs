//! Keys and values: the hash table, expiry, `SCAN`, and snapshots that run while writes continue.
//!
//! [`Keyspace`] owns the databases; [`Db`] reads one of them, [`DbMut`] writes it. Callers compute a key's
//! hash once ([`Keyspace::hash`]) and pass it along. Expired keys stay visible until the node removes them,
//! because only a primary expires keys, and only through its log.
//!
//! Modules from the bottom up: `access` (LRU and LFU bits), `value` and `object` (what a key can hold), `entry`
//! (key and value in one allocation), `index` (the order of keys), `store` (the table that owns the entries, and the index of those with an
//! expiry), `db` (reads) and `write`, `snapshot`, `masks`, `keyspace`, `bulk` (loading), `defragment`. Only `entry` and `store` have unsafe
//! code.

#![deny(unsafe_code)]

/// Some files in `tests` are also compiled as unit tests.
#[cfg(test)]
extern crate self as tanist_keyspace;

mod access;
mod bulk;
mod databases;
mod db;
mod defragment;
mod entry;
mod index;
mod key_set;
mod keyspace;
mod masks;
mod object;
mod removed;
mod snapshot;
mod store;
mod value;
mod write;

pub use access::{Access, AccessOnWrite, AccessTime};
pub use bulk::{DuplicateKey, NewKeys, NewValue};
pub use databases::{Keys, Round};
pub use db::{Cursor, Db, ExpireProgress};
pub use defragment::DefragPass;
pub use entry::{Entry, OwnedEntry};
pub use index::{KeyHasher, KeyOrder};
pub use key_set::{KeyList, KeySearch, KeySet};
pub use keyspace::{Garbage, Keyspace, Origin};
pub use masks::Masks;
pub use object::{Object, Typed};
pub use snapshot::{CollectionHead, CollectionInfo, Piece, SnapshotPart, SnapshotProgress};
pub use tanist_collections::{self as collections, Collection, EncodingPolicy, KeyHash};
pub use value::{Encoding, MIN_SHARED, SharedStr, StrRef, StrValue, ValueRef, parse_int};
pub use write::{Change, DbMut, Edit, Edited, Expiry, Missing, Replaced};
