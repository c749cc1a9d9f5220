//! Runs the snapshot tests of the `tests` directory with keys that have equal hashes; see
//! [`hash_key`](crate::store::hash_key).

#[allow(dead_code, reason = "the other tests use the rest")]
#[path = "../../tests/keyspace/common/mod.rs"]
mod common;
#[path = "../../tests/keyspace/large.rs"]
mod large;
#[path = "../../tests/keyspace/snapshot.rs"]
mod small;
