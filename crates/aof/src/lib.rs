//! The append-only file of Redis 7 and later: a directory with a manifest, a base file and incremental files.
//!
//! The manifest lists the other files. The base file contains a snapshot or commands; the incremental files contain
//! the commands after it, in the encoding of the replication log. Between commands there may be annotations: lines
//! that begin with `#`. Before Redis 7 there was a single file, which may begin with a snapshot.
//!
//! No I/O here: the shells read and write the files.

#![forbid(unsafe_code)]

mod annotation;
mod block;
mod fault;
mod manifest;
mod names;
mod scanner;

pub use annotation::{Header, NO_GAP, put_timestamp, timestamp};
pub use block::{FIRST_LINE, begin_block, block_length, seal_block};
pub use fault::{Fault, ScanError};
pub use manifest::{BaseFormat, FileEntry, Manifest, ManifestError, ShortBase, last_used, manifest_name};
pub use names::{FileNames, UNLISTED, is_emptied};
pub use scanner::{Item, Scanner};

/// Whether a file that begins with these bytes begins with a snapshot. Commands may follow it.
#[must_use]
pub fn begins_with_snapshot(head: &[u8]) -> bool {
    [&b"REDIS"[..], b"VALKEY", b"VCS"].iter().any(|magic| head.starts_with(magic))
}
