//! The data node as a deterministic state machine: sessions, commands, keyspace, pub/sub, transactions,
//! replication.
//!
//! [`Node::run`] runs a batch of commands from one connection; [`Node::step`] processes all other inputs. The
//! node reads no clock, generates no random seeds and does no I/O: a shell (or the simulator) provides these
//! and processes its [`Output`]s.
//!
//! The modules form layers, from the bottom. Each one imports only from those before it, which `cargo xtask verify` checks.
//! - `host`, `location`, `input`, `output`: the interface. `table`: finds commands by name.
//! - `stats`: statistics. `clients`: sessions, users, blocked clients, pub/sub, client-side caching.
//! - `config_changes`, `migration`, `shutdown`: the state of `CONFIG SET`, `MIGRATE` and `SHUTDOWN` while they wait.
//! - `group_settings`: the directives and users that the log carries.
//! - `cluster`: the map of a cluster. `snapshot`: saving and loading. `log`: the replication log and the append-only file.
//! - `transfer`: the keys of slots that move to another shard. `set_aside`: the writes that a full resync removes.
//! - `proxied`: the replies and messages with which the clients of proxies continue after a failover.
//! - `commit`: when output may leave. `replication`: the role, and the links to other nodes.
//! - `scripting`: scripts, functions and suspended work. `memory`: expiry and eviction.
//! - `environment`: what the data commands of `tanist-commands` can access.
//! - These direct what concerns several components, and see the whole [`Node`]: `role` changes its role, `group` handles its
//!   primary, replicas and members, `persistence` loads and saves, and `exit` ends the process.
//! - `dispatch` runs commands, `commands` has those that need the node, with their `context`, and `epilogue` follows
//!   every input.

#![forbid(unsafe_code)]

mod clients;
mod cluster;
mod commands;
mod commit;
mod config_changes;
mod context;
mod dispatch;
mod environment;
mod epilogue;
mod exit;
mod group;
mod group_settings;
mod guarantee;
mod host;
mod input;
mod invariants;
mod location;
mod log;
mod memory;
mod migration;
mod node;
mod output;
mod persistence;
mod proxied;
mod replication;
mod role;
mod scripting;
mod set_aside;
mod shell;
mod shutdown;
mod snapshot;
mod start_settings;
mod stats;
mod table;
mod transfer;

#[cfg(test)]
mod tests;

use tanist_commands::{command, error, keys, values};

pub use clients::session::SessionKind;
pub use cluster::VOTES_SUFFIX;
pub use commands::all::check_renames;
pub use dispatch::{Preparation, Preparer, SentinelUse, StepEnd, TurnCost, find_command};
pub use error::Error;
pub use guarantee::guarantee;
pub use host::{Allocator, CertificateInfo, CpuTimes, HostInfo};
pub use input::{
    BatchResult, BusEvent, DebugLink, Forked, Identity, Input, Next, Peer, SessionId, SetAsideError,
    Stopwatch,
};
pub use location::Location;
pub use log::load::{FileEnd, FileError};
pub use log::location::FoundFiles;
pub use log::written::SLOW_WRITE;
pub use node::{Node, Seeds};
pub use output::{
    Appender, BusTask, DataFiles, Entries, FileTask, LogLevel, NewSetAside, Output, Outputs, SetAsideKind,
    SetAsideTask,
};
pub use replication::{DataSample, NodeStatus, QuorumStatus};
pub use set_aside::SetAsideFiles;
pub use shutdown::ShutdownRequest;
pub use snapshot::{
    Census, DatabaseCensus, Distribution, LoadError, SnapshotPoint, Statistics, TypeStatistics,
};
pub use tanist_aof::{BaseFormat, FileEntry, Manifest};
pub use tanist_cluster::{Ends, LinkId, MAX_FILE_SIZE as MAX_CLUSTER_FILE_SIZE};
pub use tanist_keyspace::{Garbage, MIN_SHARED, collections::size_class};
pub use tanist_replication::{
    Address, DurableRole, PersistentState, StateFileError, decode_state, encode_state,
};

/// Version of Redis that snapshots name as their author. Clients see `reported-redis-version`.
pub const REDIS_VERSION: &str = "7.2.4";
/// Version of Valkey whose script functions (`server.VALKEY_VERSION`) and snapshots are supported. Sent to
/// the primary, because Valkey sends expiring hash fields only to versions that support them.
pub const VALKEY_VERSION: &str = "9.1.0";
pub use tanist_keyspace::collections::SparseSizes;
