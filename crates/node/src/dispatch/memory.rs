//! Expiry and eviction: when they run, and what they may change then (see `memory`).

use crate::clients::session::Session;
use crate::clients::watch::ExecStart;
use crate::context::Ctx;
use crate::host::Allocator;
use crate::input::Stopwatch;
use crate::memory::eviction::{EvictOutcome, Slice};
use crate::memory::limit::MemoryUsers;
use crate::memory::{Memory, Remover};
use crate::node::Node;
use crate::output::Outputs;
use std::time::Duration;
use tanist_config::choice::MaxmemoryPolicy;
use tanist_keyspace::collections::SparseSizes;
use tanist_types::Now;

impl Node {
    /// Returns the state of expiry and eviction, and what they need to remove keys.
    pub(crate) fn remover<'a>(&'a mut self, outs: &'a mut Outputs) -> (&'a mut Memory, Remover<'a>) {
        let remover = Remover {
            config: &self.config,
            data: &mut self.data,
            log: &mut self.log,
            repl: &mut self.repl,
            clients: &mut self.clients,
            stats: &mut self.stats,
            scripting: &self.scripting,
            rng: &mut self.rng,
            outs,
        };
        (&mut self.memory, remover)
    }

    /// Returns everything that uses memory.
    #[inline]
    pub(crate) fn memory_users(&self) -> MemoryUsers<'_> {
        MemoryUsers {
            config: &self.config,
            data: &self.data,
            clients: &self.clients,
            log: &self.log,
            repl: &self.repl,
            scripting: &self.scripting,
            startup: self.memory.process.startup,
        }
    }

    /// Whether more than `maxmemory` is used. A function of its own, so that [`MemoryUsers`] is never built in memory.
    #[inline(never)]
    fn is_short_of_memory(&self) -> bool {
        self.memory_users().exceed_limit()
    }

    /// Removes expired keys, and evicts keys if that was scheduled: one slice of each.
    pub(crate) fn remove_keys(&mut self, now: Now, outs: &mut Outputs, watch: &dyn Stopwatch) {
        let expires = self.debug.active_expire && !self.debug.cron_paused;
        let paused = self.is_paused_for_expiry();
        let began = watch.read();
        let (memory, mut remover) = self.remover(outs);
        memory.expire_more = expires && !paused && memory.expire_slice(&mut remover, now.wall());
        if expires {
            memory.local_expiries.expire(&mut remover, now.wall());
        }
        remover.stats.activity.expiry_time += watch.read().since(began);
        if memory.eviction.more || memory.eviction.is_stuck {
            let mut slice = Slice { now, watch, paused, running: None, evicted: Vec::new() };
            memory.evict_slice(&mut remover, &mut slice);
        }
    }

    /// Returns what holds for the commands of a transaction that begins now.
    pub(crate) fn exec_start(&self, session: &Session) -> ExecStart {
        let cannot_evict =
            self.config.maxmemory_policy == MaxmemoryPolicy::NoEviction || self.memory.eviction.is_stuck;
        let lacks_memory = cannot_evict && self.is_short_of_memory();
        ExecStart {
            obstacle: self.obstacle(true),
            lacks_memory,
            hides_stranded: self.commit.stranded.is_some(),
            is_cluster_down: self.cluster.as_ref().is_some_and(|cluster| !cluster.is_up_for(session)),
        }
    }

    /// Schedules a slice of eviction if memory is above the limit: it can grow without a command that adds
    /// data.
    #[inline]
    pub(crate) fn schedule_eviction(&mut self) {
        self.memory.eviction.more |= self.is_short_of_memory()
            && self.config.maxmemory_policy != MaxmemoryPolicy::NoEviction
            && !self.memory.eviction.is_stuck;
    }
}

impl Ctx<'_> {
    /// Whether memory is above the limit and nothing can be evicted. Inside a transaction nothing is evicted,
    /// because its effects are not in the log yet.
    pub(crate) fn lacks_memory(&mut self) -> bool {
        if self.in_transaction {
            return self.session.last_exec.lacks_memory;
        }
        if !self.node.is_short_of_memory() {
            return false;
        }
        self.node.clients.memory.note_shrunk(self.session, self.now.mono);
        let paused = self.node.is_paused_for_expiry();
        let (memory, mut remover) = self.node.remover(self.outs);
        let running = Some(&mut *self.session);
        let mut slice = Slice { now: self.now, watch: self.watch, paused, running, evicted: Vec::new() };
        let outcome = memory.evict_slice(&mut remover, &mut slice);
        for (db, key) in slice.evicted {
            self.node.clients.own_event(self.session, b'e', "evicted", db, &key);
        }
        outcome == EvictOutcome::None
    }
}

impl Node {
    /// Whether the shell should defragment the memory.
    pub fn is_defragmentation_due(&self) -> bool {
        self.memory.defrag.is_due(&self.config, &self.host.allocator)
    }

    /// Takes the figures of the allocator after a pass, so that `INFO` shows its result at once.
    pub fn note_allocator(&mut self, allocator: Allocator) {
        self.memory.defrag.note(&self.config, &allocator);
        self.host.allocator = allocator;
    }

    /// Defragments for `active-defrag-cycle-us`; a new pass moves allocations of these sizes. Returns the pause before the
    /// next call, unless the pass has ended.
    pub fn defragment(&mut self, sizes: SparseSizes, clock: &dyn Stopwatch) -> Option<Duration> {
        let defrag = &mut self.memory.defrag;
        defrag.begin(&self.config, &self.host.allocator, sizes, clock.read());
        defrag.slice(&self.config, &mut self.data, &mut self.stats.defrag, clock)
    }
}
