//! Which keys stay in memory: expiry and eviction.
//!
//! - `expiry`, `field_expiry`: remove expired keys and hash fields in the background; `local_expiry`: those that
//!   clients have written to a replica.
//! - `limit`: `maxmemory`; `eviction`: chooses and removes keys.
//! - `defrag`: moves the keys that stay, so that their memory can be returned.

pub(crate) mod defrag;
pub(crate) mod eviction;
pub(crate) mod expiry;
pub(crate) mod field_expiry;
pub(crate) mod limit;
pub(crate) mod local_expiry;

use crate::clients::Clients;
use crate::log::Log;
use crate::output::Outputs;
use crate::replication::Repl;
use crate::scripting::Scripting;
use crate::stats::Stats;
use eviction::Eviction;
use expiry::ExpireCycle;
use field_expiry::FieldCycle;
use local_expiry::LocalExpiries;
use tanist_commands::usage::Usage;
use tanist_config::ServerConfig;
use tanist_keyspace::Keyspace;
use tanist_types::Rng;

/// The state of expiry and eviction.
#[derive(Default)]
pub(crate) struct Memory {
    /// How access times or frequencies are recorded (`maxmemory-policy`).
    pub(crate) usage: Usage,
    pub(crate) eviction: Eviction,
    pub(crate) expiry: ExpireCycle,
    pub(crate) field_expiry: FieldCycle,
    /// Expiring keys that clients have written to this replica.
    pub(crate) local_expiries: LocalExpiries,
    /// What replicas have found expired. No request for their reads is answered before it is removed.
    pub(crate) reported: Vec<expiry::Reported>,
    /// The active expiry cycle has more to do at once.
    pub(crate) expire_more: bool,
    pub(crate) process: ProcessMemory,
    pub(crate) defrag: defrag::Defrag,
}

/// What removes keys without a command, because they have expired or are evicted: the data, and all that must
/// follow its changes. Made in `dispatch::memory`.
pub(crate) struct Remover<'a> {
    pub(crate) config: &'a ServerConfig,
    pub(crate) data: &'a mut Keyspace,
    pub(crate) log: &'a mut Log,
    pub(crate) repl: &'a mut Repl,
    pub(crate) clients: &'a mut Clients,
    pub(crate) stats: &'a mut Stats,
    pub(crate) scripting: &'a Scripting,
    /// Chooses the keys to evict.
    pub(crate) rng: &'a mut Rng,
    pub(crate) outs: &'a mut Outputs,
}

/// Memory of the process, in bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct ProcessMemory {
    /// Used before there was data or a client.
    pub(crate) startup: u64,
    pub(crate) peak: u64,
    /// When that was measured, in Unix seconds.
    pub(crate) peak_time: i64,
}
