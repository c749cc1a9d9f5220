//! Backups: `tanist backup` writes snapshots and the log of a group or cluster to an archive, and `tanist restore` returns to
//! any second in it.
//!
//! - `store`: objects in a directory or in S3. `archive`: what these objects are, and which seconds they cover.
//! - `source`: the shards of a running deployment. `log`: the commands in their logs. `settings`: what these depend on.
//! - `take`: writes an archive. `restore`: reads one. `command`: the command line of `tanist backup`.
//!
//! `docs/reference/archive.md` has the format.

#![forbid(unsafe_code)]

mod archive;
mod command;
mod list;
mod log;
mod progress;
mod restore;
mod scratch;
mod settings;
mod source;
mod store;
mod take;
mod time;

#[doc(hidden)]
pub use archive::fuzzing;
pub use command::Backup;
pub use restore::replay::END_WITH_PARENT;
pub use restore::{Recovery, RecoveryOptions};
pub use store::Location;
