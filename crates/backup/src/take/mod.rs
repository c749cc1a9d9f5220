//! Writes an archive.
//!
//! - `snapshot`: fetches a snapshot, which `once` does for each shard.
//! - `follow` runs a `follower` for each shard. That reads the log, which `cutter` cuts into segments, and passes them to the
//!   `writer` of its timeline. `health` collects what they report.

mod cutter;
pub(crate) mod follow;
mod follower;
mod health;
pub(crate) mod once;
mod schedule;
mod snapshot;
mod writer;
