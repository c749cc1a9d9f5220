//! The data node as a deterministic state machine: sessions, commands, keyspace, pub/sub, transactions,
//! replication.
//!
//! [`Node::run`] runs a batch of commands from one connection; [`Node::step`] processes all other inputs. The
//! node reads no clock, generates no random seeds and does no I/O: a shell (or the simulator) provides these
//! and processes its [`Output`]s.
//!
//! Modules:
//! - `node`: the state; `epilogue`: what follows every input.
//! - `dispatch`, `command`, `table/`: the declarative list of commands; lookup, checks, queueing, execution.
//! - `commands/`: the command handlers, one file per group or family. `context`: what a handler can access. Every
//!   change of data goes through it, which updates the log and watched keys and sends notifications.
//! - `clients/`: sessions, users, blocked clients, pub/sub, client-side caching.
//! - `log/`: the one log of all changes. `replication/`: its readers on other nodes, and the role of this one.
//! - `memory/`: expiry and eviction. `snapshot/`: saving and loading. `stats/`: statistics.
//! - `scripting/`: runs, suspends and debugs scripts. `values/`: encodings of values.

#![forbid(unsafe_code)]

mod clients;
mod command;
mod commands;
mod context;
mod dispatch;
mod epilogue;
mod error;
mod host;
mod input;
mod keys;
mod log;

mod memory;
mod node;
mod output;
mod replication;
mod scripting;
mod shell;
mod shutdown;
mod snapshot;
mod stats;
mod table;
mod values;

#[cfg(test)]
mod tests;

pub use clients::session::{SessionId, SessionKind};
pub use error::Error;
pub use host::{Allocator, CertificateInfo, CpuTimes, HostInfo};
pub use input::{BatchResult, DebugLink, Forked, Identity, Input, Next, Peer, Stopwatch};
pub use log::load::{FileEnd, FileError};
pub use log::location::{FoundFiles, Location};
pub use log::written::SLOW_WRITE;
pub use node::{Node, Seeds};
pub use output::{Appender, Entries, FileTask, LogLevel, Output, Outputs};
pub use replication::{NodeStatus, QuorumStatus};
pub use shutdown::ShutdownRequest;
pub use snapshot::{
    Census, DatabaseCensus, Distribution, LoadError, SnapshotPoint, Statistics, TypeStatistics,
};
pub use table::check_renames;
pub use tanist_aof::{BaseFormat, FileEntry, Manifest};
pub use tanist_keyspace::Garbage;
pub use tanist_replication::{
    Address, DurableRole, PersistentState, StateFileError, decode_state, encode_state,
};

/// Version of Redis with which commands and replies are compatible (`redis_version` in `INFO`, `version` in
/// `HELLO`).
pub const REDIS_VERSION: &str = "7.2.4";
/// Version of Valkey whose script functions (`server.VALKEY_VERSION`) and snapshots are supported. Sent to
/// the primary, because Valkey sends expiring hash fields only to versions that support them.
pub const VALKEY_VERSION: &str = "9.1.0";
