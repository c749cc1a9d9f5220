//! Eviction: removes keys while more than `maxmemory` is used, in the order set by `maxmemory-policy`.
//!
//! Before a command that may add data, one slice of keys is evicted. If that is not enough, the command runs
//! anyway and further slices follow between commands, so that no client waits for all of it. The command is
//! rejected only if there is nothing left to evict. As in Redis, a small pool keeps the best candidates of
//! random samples.
//!
//! A slice is bounded by time, measured with the stopwatch, and by a number of keys in case the stopwatch is
//! frozen (simulator).
//!
//! Each eviction is a separate log entry. Memory that only a running snapshot holds does not count as data:
//! evicting more would not free it.

use super::limit::MemoryUsers;
use super::{Memory, Remover, expiry};
use crate::clients::session::Session;
use crate::clients::tracking::ChangedBy;
use crate::input::Stopwatch;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_config::choice::MaxmemoryPolicy;
use tanist_keyspace::{Entry, KeyHash, Keys, Keyspace, Round};
use tanist_types::{DbIndex, Mono, Now};

/// Maximum number of candidates kept between samples.
const MAX_CANDIDATES: usize = 16;
/// Maximum number of databases that are sampled for one eviction.
const MAX_DATABASES: usize = 16;
/// Number of samples whose cache misses overlap.
const PARALLEL_SAMPLES: usize = 8;
/// Duration of a slice per unit of `maxmemory-eviction-tenacity`: half a millisecond at its default, 10.
const TIME_PER_TENACITY: Duration = Duration::from_micros(50);
/// Maximum number of keys of a slice per unit.
const KEYS_PER_TENACITY: u64 = 64;

/// Which key is evicted first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Criterion {
    /// Least recently used.
    Lru,
    /// Least frequently used.
    Lfu,
    /// Shortest time to live.
    Ttl,
    Random,
}

/// Returns what the configured policy evicts; `None` for `noeviction`.
fn policy(config: &ServerConfig) -> Option<(Keys, Criterion)> {
    Some(match config.maxmemory_policy {
        MaxmemoryPolicy::NoEviction => return None,
        MaxmemoryPolicy::AllkeysLru | MaxmemoryPolicy::AllkeysLrm => (Keys::All, Criterion::Lru),
        MaxmemoryPolicy::AllkeysLfu => (Keys::All, Criterion::Lfu),
        MaxmemoryPolicy::AllkeysRandom => (Keys::All, Criterion::Random),
        MaxmemoryPolicy::VolatileLru | MaxmemoryPolicy::VolatileLrm => (Keys::Expiring, Criterion::Lru),
        MaxmemoryPolicy::VolatileLfu => (Keys::Expiring, Criterion::Lfu),
        MaxmemoryPolicy::VolatileRandom => (Keys::Expiring, Criterion::Random),
        MaxmemoryPolicy::VolatileTtl => (Keys::Expiring, Criterion::Ttl),
    })
}

/// Result of a slice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum EvictOutcome {
    /// Memory is below the limit, or this node must not evict.
    Enough,
    /// More keys must be evicted.
    More,
    /// No key may be evicted.
    None,
}

#[derive(Debug, Default)]
pub(crate) struct Eviction {
    /// Sorted by ascending score; the last one is evicted first.
    pool: Vec<Candidate>,
    /// Policy for which the scores were computed.
    scored: Option<MaxmemoryPolicy>,
    /// Next database from which a random policy evicts.
    next_db: DbIndex,
    /// Whether another slice must follow at once.
    pub(crate) more: bool,
    /// Nothing could be evicted. The next attempt waits for the timer or a write.
    pub(crate) is_stuck: bool,
    /// Since when memory has been above the limit, if it is.
    since: Option<Mono>,
    /// Total time above the limit before `since`.
    exceeded: Duration,
}

#[derive(Debug)]
struct Candidate {
    score: u64,
    db: DbIndex,
    hash: KeyHash,
    key: Box<[u8]>,
}

impl Eviction {
    /// Time above the limit in milliseconds: in total, and since it was last exceeded.
    pub(crate) fn exceeded_millis(&self, now: Mono) -> (u64, u64) {
        let current = self.since.map_or(Duration::ZERO, |since| now.since(since));
        ((self.exceeded + current).as_millis() as u64, current.as_millis() as u64)
    }

    /// `CONFIG RESETSTAT`
    pub(crate) fn reset(&mut self, now: Mono) {
        self.exceeded = Duration::ZERO;
        self.since = self.since.map(|_| now);
    }

    /// Adds a key to the pool. Returns `false` if its score is too low for that.
    fn offer(&mut self, score: u64, db: DbIndex, entry: Entry<'_>, data: &Keyspace) -> bool {
        if self.pool.len() == MAX_CANDIDATES && score <= self.pool[0].score {
            return false;
        }
        let hash = data.hash(entry.key());
        if !self.pool.iter().any(|c| c.hash == hash && c.db == db) {
            let at = self.pool.partition_point(|c| c.score < score);
            self.pool.insert(at, Candidate { score, db, hash, key: entry.key().into() });
            if self.pool.len() > MAX_CANDIDATES {
                self.pool.remove(0);
            }
        }
        true
    }

    fn pick_random(&mut self, remover: &mut Remover<'_>, scope: Keys) -> Option<Candidate> {
        let mut round = Round::new(scope, self.next_db);
        while let Some(db) = round.next(remover.data) {
            if let Some(entry) = random(remover.data, db, scope, remover.rng) {
                self.next_db = DbIndex(db.0 + 1);
                return Some(Candidate {
                    score: 0,
                    db,
                    hash: remover.data.hash(entry.key()),
                    key: entry.key().into(),
                });
            }
        }
        None
    }
}

/// A slice of eviction.
pub(crate) struct Slice<'a> {
    pub(crate) now: Now,
    pub(crate) watch: &'a dyn Stopwatch,
    /// Clients are paused: the data must not change.
    pub(crate) paused: bool,
    /// The session whose command runs, if any: `clients.sessions` does not contain it.
    pub(crate) running: Option<&'a mut Session>,
    /// The evicted keys, if that session is subscribed to `evicted` events: the caller sends them.
    pub(crate) evicted: Vec<(DbIndex, Box<[u8]>)>,
}

impl Memory {
    /// Runs one slice of eviction.
    pub(crate) fn evict_slice(&mut self, remover: &mut Remover<'_>, slice: &mut Slice<'_>) -> EvictOutcome {
        let (now, watch) = (slice.now, slice.watch);
        let (began, before) = (remover.read_if_monitored(watch), remover.stats.evicted_keys);
        let outcome = self.evict_some(remover, slice);
        if remover.stats.evicted_keys > before {
            remover.note_latency("eviction-cycle", now, began.zip(remover.read_if_monitored(watch)));
        }
        self.eviction.more = outcome == EvictOutcome::More;
        self.eviction.is_stuck = outcome == EvictOutcome::None || slice.paused;
        if outcome == EvictOutcome::Enough {
            if let Some(since) = self.eviction.since.take() {
                self.eviction.exceeded += now.mono.since(since);
            }
        } else {
            self.eviction.since.get_or_insert(now.mono);
        }
        outcome
    }

    fn evict_some(&mut self, remover: &mut Remover<'_>, slice: &mut Slice<'_>) -> EvictOutcome {
        let (config, now, watch) = (remover.config, slice.now, slice.watch);
        if !remover.is_short_of_memory(self) || slice.paused {
            return EvictOutcome::Enough;
        }
        let Some((scope, criterion)) = policy(config) else { return EvictOutcome::None };
        if expiry::is_importing(config, remover.repl) {
            return EvictOutcome::None;
        }
        if self.eviction.scored.replace(config.maxmemory_policy) != Some(config.maxmemory_policy) {
            self.eviction.pool.clear();
        }
        let notify_running =
            slice.running.as_ref().is_some_and(|s| s.is_subscribed()) && remover.clients.notifies(b'e');
        let Bound { time, keys } = Bound::of(config.maxmemory_eviction_tenacity);
        let began = watch.read();
        for _ in 0..keys {
            let Some(Candidate { db, hash, key, .. }) = self.pick(remover, scope, criterion) else {
                return EvictOutcome::None;
            };
            let picked = remover.read_if_monitored(watch);
            remover.evict(db, &key, hash, slice.running.as_deref_mut());
            let last = remover.read_if_monitored(watch);
            remover.note_latency("eviction-del", now, picked.zip(last));
            if notify_running {
                slice.evicted.push((db, key));
            }
            if !remover.is_short_of_memory(self) {
                return EvictOutcome::Enough;
            }
            if last.unwrap_or_else(|| watch.read()).since(began) >= time {
                break;
            }
        }
        EvictOutcome::More
    }

    /// Chooses the next key to evict.
    fn pick(&mut self, remover: &mut Remover<'_>, scope: Keys, criterion: Criterion) -> Option<Candidate> {
        if criterion == Criterion::Random {
            return self.eviction.pick_random(remover, scope);
        }
        loop {
            if !self.sample_databases(remover, scope, criterion) {
                self.eviction.pool.clear();
                return None;
            }
            // The candidate may have been removed or lost its expiry since it was sampled.
            while let Some(candidate) = self.eviction.pool.pop() {
                let entry = remover.data.db(candidate.db).find(&candidate.key, candidate.hash);
                if entry.is_some_and(|e| scope == Keys::All || e.expiry().is_some())
                    && !remover.data.masks().freezes(&candidate.key)
                {
                    if let Some(next) = self.eviction.pool.last() {
                        remover.data.db(next.db).prefetch(next.hash);
                    }
                    return Some(candidate);
                }
            }
        }
    }

    /// Samples each database. Among many it draws some by their number of keys, so that a large one is not missed. Returns
    /// whether any has a key to evict.
    fn sample_databases(&mut self, remover: &mut Remover<'_>, scope: Keys, criterion: Criterion) -> bool {
        let are_many = usize::from(remover.data.databases()) > MAX_DATABASES
            && remover.data.databases_with(scope).nth(MAX_DATABASES).is_some();
        let (mut round, mut any) = (Round::new(scope, DbIndex(0)), false);
        for _ in 0..MAX_DATABASES {
            let next = if are_many {
                remover.data.random_database(scope, remover.rng)
            } else {
                round.next(remover.data)
            };
            let Some(db) = next else { break };
            any |= self.sample(remover, db, scope, criterion);
        }
        any
    }

    /// Offers a few random keys of a database to the pool. Returns whether it has any.
    fn sample(&mut self, remover: &mut Remover<'_>, db: DbIndex, scope: Keys, criterion: Criterion) -> bool {
        let data = &*remover.data;
        let score = |entry: Entry<'_>| match criterion {
            Criterion::Lru => u64::from(self.usage.idle_secs(entry)),
            Criterion::Lfu => u64::from(u8::MAX - self.usage.frequency(entry)),
            Criterion::Ttl => u64::MAX - entry.expiry().map_or(u64::MAX, |at| at.0.max(0) as u64),
            Criterion::Random => 0,
        };
        let count = usize::from(remover.config.maxmemory_samples);
        for done in (0..count).step_by(PARALLEL_SAMPLES) {
            let Some(first) = draw(data, db, scope, remover.rng) else { return false };
            let samples = &mut [(0, first); PARALLEL_SAMPLES][..PARALLEL_SAMPLES.min(count - done)];
            // No entry is read before all are drawn.
            for (_, entry) in &mut samples[1..] {
                *entry = draw(data, db, scope, remover.rng).unwrap_or(first);
            }
            for sample in samples.iter_mut() {
                if data.masks().freezes(sample.1.key()) {
                    let Some(other) = random(data, db, scope, remover.rng) else { return false };
                    sample.1 = other;
                }
                sample.0 = score(sample.1);
            }
            // The best first, so that no key is copied only to be displaced by the next one.
            samples.sort_unstable_by_key(|(score, _)| std::cmp::Reverse(*score));
            for (score, entry) in samples {
                if !self.eviction.offer(*score, db, *entry, data) {
                    break;
                }
            }
        }
        true
    }
}

impl Remover<'_> {
    /// Whether more than `maxmemory` is used.
    fn is_short_of_memory(&self, memory: &Memory) -> bool {
        let users = MemoryUsers {
            config: self.config,
            data: self.data,
            clients: self.clients,
            log: self.log,
            repl: self.repl,
            scripting: self.scripting,
            startup: memory.process.startup,
        };
        users.exceed_limit()
    }

    /// Reads the clock if the latency monitor is on.
    fn read_if_monitored(&self, watch: &dyn Stopwatch) -> Option<Mono> {
        (self.config.latency_monitor_threshold > 0).then(|| watch.read())
    }

    fn note_latency(&mut self, event: &'static str, now: Now, span: Option<(Mono, Mono)>) {
        if let Some(time) = span.map(|(began, ended)| ended.since(began)) {
            self.stats.latency.record(event, self.config.latency_monitor_threshold, now.wall(), time);
        }
    }

    fn evict(&mut self, db: DbIndex, key: &[u8], hash: KeyHash, running: Option<&mut Session>) {
        self.data.db_mut(db).remove(key, hash);
        self.stats.evicted_keys += 1;
        if self.repl.is_replica() {
            self.repl.election.note_unlogged_change();
        }
        let verb: &[u8] = if self.config.lazyfree_lazy_eviction { b"UNLINK" } else { b"DEL" };
        self.log.add_removal(db, &[verb, key]);
        // Each eviction is a separate log entry, not part of a transaction.
        self.log.commit_effects();
        self.clients.invalidate(key, ChangedBy::NoClient, self.outs);
        self.clients.mark_watchers(db, key);
        if let Some(running) = running
            && running.watched.contains(db, key)
        {
            self.clients.watchers.fail_watch(running);
        }
        self.clients.publish_event(b'e', "evicted", db, key, self.outs);
    }
}

/// Returns a random key that may be evicted.
fn random<'d>(
    data: &'d Keyspace,
    db: DbIndex,
    scope: Keys,
    rng: &mut tanist_types::Rng,
) -> Option<Entry<'d>> {
    const TRIES: usize = 64;
    (0..TRIES).map_while(|_| draw(data, db, scope, rng)).find(|entry| !data.masks().freezes(entry.key()))
}

/// Returns a random key of the scope, without reading its entry.
#[inline]
fn draw<'d>(data: &'d Keyspace, db: DbIndex, scope: Keys, rng: &mut tanist_types::Rng) -> Option<Entry<'d>> {
    if scope == Keys::All { data.db(db).random(rng) } else { data.db(db).random_volatile(rng) }
}

/// Limits of one slice. At least one key is evicted.
struct Bound {
    time: Duration,
    keys: u64,
}

impl Bound {
    /// Each unit of tenacity above 10 adds 15 %; 100 means unlimited.
    fn of(tenacity: u16) -> Bound {
        let units = match tenacity {
            0..=10 => f64::from(tenacity),
            11..=99 => 10.0 * 1.15f64.powi(i32::from(tenacity) - 10),
            _ => return Bound { time: Duration::MAX, keys: u64::MAX },
        };
        let keys = (KEYS_PER_TENACITY as f64 * units) as u64;
        Bound { time: TIME_PER_TENACITY.mul_f64(units), keys: keys.max(1) }
    }
}
