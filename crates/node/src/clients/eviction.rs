//! `maxmemory-clients`: limits the memory of all clients together. Above it the largest clients are closed,
//! except those with `CLIENT NO-EVICT ON`. Replicas do not count: they share the log's memory.
//!
//! The sum is updated whenever a session is measured, and only if this limit or `maxmemory`, which includes
//! clients, is set.

use super::Clients;
use super::session::{Ending, Session, SessionId, SessionKind};
use crate::clients::describe::Running;
use crate::output::{LogLevel, Output, Outputs};
use crate::stats::Stats;
use std::collections::BTreeMap;
use tanist_config::{PercentOrBytes, ServerConfig};
use tanist_types::Mono;

/// Lower limits are raised to this one, as in Valkey: otherwise no client could connect to change the limit.
const MIN_CLIENT_MEMORY_LIMIT: u64 = 128 << 10;

/// Memory used by all clients.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientMemory {
    /// In bytes; `None` if there is no limit.
    limit: Option<u64>,
    /// Whether the sum is maintained.
    enabled: bool,
    sum: u64,
    /// The part of the sum that counts for no limit ([`super::grace`]).
    delayed: u64,
    /// The sessions that have some of it.
    delayed_of: BTreeMap<SessionId, u64>,
    /// Incremented when the sum restarts at zero; sizes counted in earlier rounds are ignored.
    round: u32,
    /// The limit has changed: measure all clients again.
    recount: bool,
}

impl ClientMemory {
    /// Applies `maxmemory-clients`, or a new `maxmemory` if the limit is a percentage of it.
    pub(crate) fn configure(&mut self, config: &ServerConfig) {
        let limit = match config.maxmemory_clients {
            PercentOrBytes::Bytes(bytes) => Some(bytes).filter(|&bytes| bytes > 0),
            PercentOrBytes::Percent(p) => Some(config.maxmemory)
                .filter(|&bytes| bytes > 0)
                .map(|bytes| (u128::from(bytes) * u128::from(p) / 100) as u64),
        };
        let before = (self.limit, self.enabled);
        self.limit = limit.map(|bytes| bytes.max(MIN_CLIENT_MEMORY_LIMIT));
        self.enabled = limit.is_some() || config.maxmemory > 0;
        self.recount = before != (self.limit, self.enabled);
        if !before.1 {
            // The sizes of the sessions are outdated.
            (self.sum, self.delayed) = (0, 0);
            self.delayed_of.clear();
            self.round += 1;
        }
    }

    /// Removes a closed session from the sum.
    pub(crate) fn uncount(&mut self, s: &Session) {
        if self.enabled {
            self.sum -= s.counted.size_in(self.round);
            self.set_delayed(s.id, 0);
        }
    }

    /// Updates the sum with a session's current size. Returns whether the part that is limited has grown.
    fn measure(&mut self, s: &mut Session, now: Mono) -> bool {
        let (before, round) = (self.limited(), self.round);
        let (size, delayed) = sizes(s, now);
        self.sum =
            self.sum - std::mem::replace(&mut s.counted, Counted { round, size }).size_in(round) + size;
        self.set_delayed(s.id, delayed);
        self.limited() > before
    }

    /// Whether [`ClientMemory::measure`] would change nothing.
    fn is_current(&self, s: &Session, now: Mono) -> bool {
        sizes(s, now) == (s.counted.size_in(self.round), self.delayed_of.get(&s.id).copied().unwrap_or(0))
    }

    /// Measures a session if it has freed memory, as `EXEC` does.
    pub(crate) fn note_shrunk(&mut self, running: &mut Session, now: Mono) {
        if self.enabled && (running.memory() as u64) < running.counted.size_in(self.round) {
            self.measure(running, now);
        }
    }

    fn limited(&self) -> u64 {
        self.sum - self.delayed
    }

    fn set_delayed(&mut self, id: SessionId, bytes: u64) {
        let old = if bytes == 0 { self.delayed_of.remove(&id) } else { self.delayed_of.insert(id, bytes) };
        self.delayed = self.delayed - old.unwrap_or(0) + bytes;
    }

    /// Returns the part of [`ClientMemory::sum`] that clients have because the node made them wait.
    pub(crate) fn delayed(&self) -> u64 {
        if self.enabled { self.delayed } else { 0 }
    }

    /// Returns the memory of all clients in bytes, as last measured; zero if neither limit is set.
    pub(crate) fn sum(&self) -> u64 {
        if self.enabled { self.sum } else { 0 }
    }
}

/// Size with which a session is included in the sum, and the round in which it was counted.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counted {
    round: u32,
    size: u64,
}

impl Counted {
    fn size_in(self, round: u32) -> u64 {
        if self.round == round { self.size } else { 0 }
    }
}

impl Clients {
    /// Measures a session, and evicts clients if the sum exceeds the limit.
    #[inline]
    pub(crate) fn count_client(&mut self, id: SessionId, now: Mono, stats: &mut Stats, outs: &mut Outputs) {
        if !self.memory.enabled {
            return;
        }
        if std::mem::take(&mut self.memory.recount) {
            return self.count_all_clients(now, stats, outs);
        }
        if self.add_client(id, now) {
            self.evict_surplus_clients(now, stats, outs);
        }
    }

    fn add_client(&mut self, id: SessionId, now: Mono) -> bool {
        self.sessions.get_mut(id).is_some_and(|s| self.memory.measure(s, now))
    }

    /// Measures those of these sessions whose size has changed. The others stay in the sums of the idle sessions.
    fn update_clients(&mut self, ids: Vec<SessionId>, now: Mono) {
        for id in ids {
            if self.sessions.get(id).is_some_and(|s| !self.memory.is_current(s, now)) {
                self.add_client(id, now);
            }
        }
    }

    /// Measures a session including the request of `size` bytes that it has sent, before any command of it
    /// runs. Returns `false` if the session is closed for it.
    #[inline]
    pub(crate) fn admits_request(
        &mut self,
        id: SessionId,
        size: usize,
        now: Mono,
        stats: &mut Stats,
        outs: &mut Outputs,
    ) -> bool {
        if self.memory.limit.is_none_or(|limit| size as u64 <= limit) {
            return true;
        }
        if let Some(s) = self.sessions.get_mut(id) {
            s.query_buffer = size;
        }
        self.count_client(id, now, stats, outs);
        self.sessions.get(id).is_none_or(|s| s.ending != Some(Ending::Now))
    }

    /// Measures all sessions again: commands of other clients may have made them larger.
    fn count_all_clients(&mut self, now: Mono, stats: &mut Stats, outs: &mut Outputs) {
        self.update_clients(self.sessions.ids().collect(), now);
        self.evict_surplus_clients(now, stats, outs);
    }

    /// Enforces the limit, if there is one, with the current size of all clients.
    pub(crate) fn enforce_client_memory(&mut self, now: Mono, stats: &mut Stats, outs: &mut Outputs) {
        if self.memory.limit.is_some() {
            self.count_all_clients(now, stats, outs);
        } else if self.memory.enabled {
            // Their time to catch up may have passed.
            self.update_clients(self.memory.delayed_of.keys().copied().collect(), now);
        }
    }

    fn evict_surplus_clients(&mut self, now: Mono, stats: &mut Stats, outs: &mut Outputs) {
        if let Some(limit) = self.memory.limit
            && self.memory.limited() > limit
        {
            self.evict_clients(limit, now, stats, outs);
        }
    }

    /// Closes the largest clients until the others fit into the limit.
    fn evict_clients(&mut self, limit: u64, now: Mono, stats: &mut Stats, outs: &mut Outputs) {
        let round = self.memory.round;
        let size = |s: &Session| s.counted.size_in(round) - self.memory.delayed_of.get(&s.id).unwrap_or(&0);
        let evictable = |s: &&Session| counts(s) && !s.no_evict;
        let mut all: Vec<(u64, SessionId)> =
            self.sessions.others().filter(evictable).map(|s| (size(s), s.id)).collect();
        all.sort_unstable();
        while self.memory.limited() > limit
            && let Some((_, id)) = all.pop()
        {
            let Some(s) = self.sessions.get_mut(id) else { continue };
            s.ending = Some(Ending::Now);
            self.memory.measure(s, now);
            let line = crate::clients::describe::line(s, now, Running::default());
            stats.evicted_clients += 1;
            outs.log(
                LogLevel::Notice,
                format!("Disconnecting a client because of maxmemory-clients: {line}"),
            );
            outs.push(Output::Close { session: id, flush: false });
        }
    }
}

/// Returns the bytes with which a session counts, and the part that it has because it was delayed.
fn sizes(s: &Session, now: Mono) -> (u64, u64) {
    let size = if counts(s) { s.memory() as u64 } else { 0 };
    (size, size.min(s.delayed_memory(now) as u64))
}

/// Whether the session counts as a client. A session that is being closed frees its memory soon.
fn counts(s: &Session) -> bool {
    s.kind != SessionKind::Replica && s.ending != Some(Ending::Now)
}
