//! Tests of the keyspace through its public interface.

mod bulk;
mod collections;
mod common;
mod large;
mod model;
mod scan;
mod slots;
mod snapshot;
