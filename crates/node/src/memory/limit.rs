//! `maxmemory`: above this limit keys are evicted before a command runs, and commands that may add data are
//! rejected if nothing can be evicted (see `eviction`).
//!
//! Used memory is the sum of parts that are counted as they change. The allocator's statistics are not used:
//! they are outdated and include memory that is being freed in the background. Parts that eviction would not
//! free are not limited: memory held by a snapshot, and the log kept for slow replicas. The memory that the
//! process used before it had data counts with its initial size. See
//! `docs/internals/decisions/2026-11-27-what-maxmemory-counts.md`.

use crate::clients::Clients;
use crate::clients::session::Session;
use crate::log::Log;
use crate::replication::Repl;
use crate::scripting::Scripting;
use tanist_config::ServerConfig;
use tanist_keyspace::Keyspace;

/// Used memory by purpose, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Parts {
    /// Used by the process before there was data or a client.
    pub(crate) startup: u64,
    /// Keys, values and their tables.
    pub(crate) data: u64,
    /// Old values held by a snapshot.
    pub(crate) snapshot: u64,
    pub(crate) clients: u64,
    /// The part of that which they have because the node made them wait.
    pub(crate) delayed: u64,
    /// Table of the keys that clients have cached.
    pub(crate) tracking: u64,
    /// Source of scripts and functions. As in Redis, the Lua interpreters are not included: their garbage
    /// must not evict keys.
    pub(crate) scripts: u64,
    /// The log, up to `repl-backlog-size`, if it is kept for replicas.
    pub(crate) backlog: u64,
    /// The log beyond that size, kept for slow replicas.
    pub(crate) surplus: u64,
    /// Connections of replicas.
    pub(crate) replicas: u64,
}

impl Parts {
    /// Memory limited by `maxmemory`.
    pub(crate) fn counted(&self) -> u64 {
        self.startup + self.data + self.clients + self.tracking + self.scripts + self.backlog - self.delayed
    }

    /// Memory that eviction would not free.
    pub(crate) fn not_counted(&self) -> u64 {
        self.snapshot + self.surplus + self.replicas + self.delayed
    }

    pub(crate) fn used(&self) -> u64 {
        self.counted() + self.not_counted()
    }

    /// Memory not used for data.
    pub(crate) fn overhead(&self) -> u64 {
        self.used() - self.data
    }
}

/// Everything that uses memory, to measure it.
#[derive(Clone, Copy)]
pub(crate) struct MemoryUsers<'a> {
    pub(crate) config: &'a ServerConfig,
    pub(crate) data: &'a Keyspace,
    pub(crate) clients: &'a Clients,
    pub(crate) log: &'a Log,
    pub(crate) repl: &'a Repl,
    pub(crate) scripting: &'a Scripting,
    /// Bytes used by the process before there was data or a client.
    pub(crate) startup: u64,
}

impl MemoryUsers<'_> {
    /// Returns the used memory. `clients.sessions` does not contain the `running` session, if any.
    pub(crate) fn parts(&self, running: Option<&Session>) -> Parts {
        let tally = self.clients.sessions.tally(running);
        let (clients, replicas) = (tally.client_bytes as u64, tally.replica_bytes as u64);
        Parts {
            clients,
            replicas,
            delayed: self.clients.memory.delayed().min(clients),
            ..self.parts_without_sessions()
        }
    }

    #[inline]
    fn parts_without_sessions(&self) -> Parts {
        let snapshot = self.data.snapshot_memory() as u64;
        let log = self.log.backlog.histlen().0;
        let backlog = log.min(self.log.backlog.size().0);
        let (scripts, libraries) = (self.scripting.scripts.memory(), self.scripting.libraries.memory());
        Parts {
            startup: self.startup,
            data: self.data.used_memory() as u64 - snapshot,
            snapshot,
            tracking: self.clients.tracking.memory() as u64,
            scripts: (scripts.1 + libraries.1) as u64,
            backlog,
            surplus: log - backlog + self.repl.replicas.links.held(),
            ..Parts::default()
        }
    }

    /// Whether more than `maxmemory` is used. By default a replica leaves this to its primary. The entries of an
    /// append-only file that is being loaded need all data.
    #[inline(always)]
    pub(crate) fn exceed_limit(&self) -> bool {
        let limit = self.config.maxmemory;
        limit > 0
            && !self.log.is_loading()
            && !(self.repl.is_replica()
                && (self.config.replica_ignore_maxmemory || self.repl.shares_data(self.log)))
            && self.maintained().counted() > limit
    }

    /// Like [`MemoryUsers::parts`] if `maxmemory` is set, with the maintained sum of the clients, and without replicas.
    #[inline]
    pub(crate) fn maintained(&self) -> Parts {
        let memory = &self.clients.memory;
        Parts { clients: memory.sum(), delayed: memory.delayed(), ..self.parts_without_sessions() }
    }
}
