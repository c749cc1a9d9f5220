//! Writes an archive.
//!
//! - `snapshot`: fetches a snapshot, which `once` does for each shard.
//! - `follow` runs a `follower` for each shard. That reads the log, which `segmenter` cuts into segments, and passes them to the
//!   `writer` of its timeline. `health` collects what they report. A process that waits has a `watch` instead.

pub(crate) mod follow;
mod follower;
mod health;
pub(crate) mod once;
mod schedule;
pub(crate) mod segmenter;
mod snapshot;
mod watch;
mod writer;
