//! The links to replicas: snapshots in slices, sending the log, acknowledgements.

use super::differences::{Difference, Differences};
use super::read_requests::ReadRequests;
use super::redis_versions::VersionRequests;
use super::resync_limit::{ResyncLimit, reserve};
use super::stragglers::Stragglers;
use super::throttle::Throttle;
use super::{Numbers, secs};
use crate::clients::session::SessionId;
use crate::log::Log;
use crate::output::{LogLevel, Output, Outputs};
use crate::snapshot::usage::StoredUse;
use crate::snapshot::{
    Format, PIECE_THRESHOLD, Producer, RdbFormat, SnapshotInfo, empty_snapshot, whole_difference,
};
use crate::stats::Stats;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_config::choice::RedisVersion;
use tanist_keyspace::Keyspace;
use tanist_keyspace::collections::StreamExtras;
use tanist_rdb::RdbVersion;
use tanist_replication::{
    Ack, AckRequest, Consistency, Dialect, Fault, LinkId, Need, ReplicaAction, Replicas, ReplicasConfig,
    Served, SnapshotFilter, SnapshotNeeds, Spill, WaitingLimit,
};
use tanist_types::{DbIndex, LogPos, Mono, Now, Rng};

/// Maximum number of bytes in flight to one replica in the shell's buffers. They are copied and written at once, so
/// this bounds the delay for other clients. On a slow link more is in the socket's buffer.
const WINDOW: usize = 256 << 10;
/// Number of snapshot bytes produced per slice.
const SLICE: usize = 64 << 10;

/// The links to replicas, and what is being sent on them.
#[derive(Debug)]
pub(crate) struct Downstream {
    pub(crate) links: Replicas,
    /// The writers that wait for a link.
    pub(crate) throttle: Throttle,
    pub(crate) resync_limit: ResyncLimit,
    pub(crate) stragglers: Stragglers,
    pub(crate) differences: Differences,
    pub(crate) versions: VersionRequests,
    read_requests: ReadRequests,
    /// Bytes in flight for each link: passed to the shell, and not reported as written.
    pub(super) credits: BTreeMap<LinkId, Credit>,
    /// The snapshot being produced; its bytes are added to `links`.
    pub(super) producing: Option<Producer>,
    /// The temporary file of a snapshot whose length must be known before it is sent.
    spill: Option<u64>,
    /// End of the log when it was last sent to the links.
    pub(crate) sent_up_to: LogPos,
    /// The end of the log that the links have been sent or will be sent next. Entries after it are new in this step.
    pub(crate) flushed: LogPos,
    /// `min-replicas-to-write` and `min-replicas-max-lag`, and whether they are met.
    min_replicas: (u32, Duration),
    pub(crate) are_enough: bool,
    /// When that was last determined.
    counted_at: Mono,
    /// Sizes are divided by it in simulations, so that little data needs several pieces.
    pub(crate) scale: usize,
}

#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Credit {
    in_flight: usize,
    /// The shell will report when everything was written.
    notify: bool,
}

/// What a snapshot for replicas is made of.
pub(crate) struct SnapshotSource<'a> {
    pub(crate) data: &'a mut Keyspace,
    /// The keys, if it is a difference.
    pub(crate) only: Option<Difference>,
    /// The code of the function libraries.
    pub(crate) functions: Vec<Vec<u8>>,
    /// The scripts of the group and the replies for proxies, as the arguments of their entries in a log.
    pub(crate) notes: Vec<Vec<u8>>,
    /// The replicated users.
    pub(crate) users: Option<Vec<u8>>,
    /// The ledger of hand-overs.
    pub(crate) ledger: Option<String>,
    /// The slots for which it has all keys.
    pub(crate) covered: Option<String>,
    pub(crate) consistency: Consistency,
    pub(crate) stored_use: StoredUse,
    pub(crate) redis_version: RedisVersion,
    pub(crate) rng: &'a mut Rng,
}

impl Downstream {
    pub(super) fn new(config: &ServerConfig) -> Downstream {
        Downstream {
            links: Replicas::new(replicas_config(config)),
            throttle: Throttle::default(),
            resync_limit: ResyncLimit::default(),
            stragglers: Stragglers::default(),
            differences: Differences::default(),
            versions: VersionRequests::default(),
            read_requests: ReadRequests::default(),
            credits: BTreeMap::new(),
            producing: None,
            spill: None,
            sent_up_to: LogPos::ZERO,
            flushed: LogPos::ZERO,
            min_replicas: (config.min_replicas_to_write, secs(config.min_replicas_max_lag)),
            are_enough: true,
            counted_at: Mono::ZERO,
            scale: 1,
        }
    }

    /// `is_awaited`: clients wait for the first replica, so its snapshot does not wait for others.
    pub(crate) fn set_sync_delay(&mut self, config: &ServerConfig, is_awaited: bool) {
        let usual = replicas_config(config);
        self.links.configure(if is_awaited { ReplicasConfig { sync_max: 1, ..usual } } else { usual });
    }

    pub(super) fn configure(&mut self, config: &ServerConfig, now: Now) {
        self.links.configure(replicas_config(config));
        self.min_replicas = (config.min_replicas_to_write, secs(config.min_replicas_max_lag));
        self.refresh_min_replicas(now);
    }

    /// When the links need a tick. `pings`: this node pings them. `is_saving`: a snapshot is being made.
    pub(crate) fn deadline(&self, pings: bool, is_saving: bool) -> Mono {
        if self.producing.is_some() && self.links.snapshot_needs_data() == Some(true) {
            Mono::ZERO
        } else if is_saving && self.links.snapshot_due().is_some() {
            // Only one snapshot of the keyspace can run at a time. Its end triggers a tick.
            self.read_requests.deadline()
        } else {
            self.links.next_deadline(pings).min(self.read_requests.deadline())
        }
    }

    /// Makes the end of this step send to all links, even if the log has no new entries.
    pub(super) fn send_again(&mut self) {
        self.sent_up_to = LogPos(u64::MAX);
    }

    /// Aborts the snapshot for replicas before the data is replaced; their links are closed already.
    pub(crate) fn abort_snapshot(&mut self, data: &mut Keyspace, outs: &mut Outputs) {
        self.links.end_snapshot_if_unread();
        if self.producing.take().is_some() {
            outs.push(Output::Discard(data.snapshot_abort()));
        }
    }

    /// Records an acknowledgement. Disconnects a replica that sends a wrong one, and returns false then.
    pub(crate) fn note_ack(
        &mut self,
        link: LinkId,
        ack: Ack,
        log: &Log,
        now: Now,
        outs: &mut Outputs,
    ) -> bool {
        if let Err(fault) = self.links.ack(link, ack, &log.backlog, now.mono) {
            self.drop_replica(link, fault, outs);
            return false;
        }
        self.refresh_min_replicas(now);
        true
    }

    /// Requests an acknowledgement from all replicas as soon as they have applied the log up to here. Otherwise a Redis
    /// replica sends one per second, a Tanist replica at its own pace.
    pub(crate) fn request_acks(&self, log: &mut Log) {
        if self.links.online().next().is_some() {
            log.append_ack_request(AckRequest::Plain);
        }
    }

    /// Records that the shell has written everything that a link was sent. Returns whether it is a replica's.
    pub(crate) fn note_written(&mut self, link: LinkId) -> bool {
        let Some(credit) = self.credits.get_mut(&link) else { return false };
        *credit = Credit::default();
        true
    }

    /// Sends new log entries to all links.
    pub(crate) fn send_to_all(&mut self, log: &mut Log, stats: &mut Stats, now: Now, outs: &mut Outputs) {
        self.sent_up_to = log.end();
        self.flushed = log.end();
        self.read_requests.note_sent_to_all();
        let links: Vec<LinkId> = self.credits.keys().copied().collect();
        for link in links {
            self.send_to_link(link, log, stats, now, outs);
        }
        self.drop_slow_replicas(log, stats, now, outs);
        if log.backlog.needs_trim() {
            let slowest = self.links.slowest();
            log.backlog.trim(slowest, log.file.needs_from());
        }
    }

    /// Sends the last entry, which only confirms reads, to these links if the others can get it later.
    pub(crate) fn send_read_request(
        &mut self,
        enough: &[LinkId],
        log: &Log,
        stats: &mut Stats,
        now: Now,
        outs: &mut Outputs,
    ) {
        let spares_any = enough.len() < self.credits.len() && self.sent_up_to == self.flushed;
        if spares_any && self.read_requests.withholds(now.mono) {
            (self.sent_up_to, self.flushed) = (log.end(), log.end());
            enough.iter().for_each(|link| self.send_to_link(*link, log, stats, now, outs));
        }
    }

    /// Disconnects replicas whose pending data exceeds a limit.
    pub(crate) fn drop_slow_replicas(&mut self, log: &Log, stats: &mut Stats, now: Now, outs: &mut Outputs) {
        for link in self.links.too_slow(log.backlog.end(), now.mono) {
            stats.output_buffer_limit_disconnections += 1;
            self.drop_straggler(link, Fault::TooSlow, now.mono, outs);
        }
    }

    /// Closes the link of a replica that could not keep up with the writers.
    pub(super) fn drop_straggler(&mut self, link: LinkId, fault: Fault, now: Mono, outs: &mut Outputs) {
        let dispensable = self.links.get(link).filter(|link| link.need() != Need::Needed);
        if let Some(id) = dispensable.and_then(|link| link.info.id.as_ref()) {
            self.stragglers.add(id.node, now);
        }
        self.drop_replica(link, fault, outs);
    }

    /// Sends bytes to one link, up to [`WINDOW`] bytes in flight.
    pub(crate) fn send_to_link(
        &mut self,
        link: LinkId,
        log: &Log,
        stats: &mut Stats,
        now: Now,
        outs: &mut Outputs,
    ) {
        let window = WINDOW / self.scale;
        loop {
            let Some(credit) = self.credits.get_mut(&link) else { return };
            if credit.in_flight >= window {
                if !credit.notify {
                    credit.notify = true;
                    outs.push(Output::NotifyDrained(SessionId(link.0)));
                }
                return;
            }
            if !self.links.has_pending(link, &log.backlog) {
                return;
            }
            let mut bytes = Vec::new();
            let max = window - credit.in_flight;
            let result = self.links.fill_output(link, &log.backlog, max, now.mono, &mut bytes);
            // The window also bounds the time for compression.
            credit.in_flight += result.unwrap_or(0);
            let is_empty = bytes.is_empty();
            stats.net_repl_out += bytes.len() as u64;
            if !is_empty {
                outs.send(SessionId(link.0), bytes);
            }
            if let Err(fault) = result {
                return self.drop_replica(link, fault, outs);
            }
            if !self.are_enough {
                // The replica may just have become online.
                self.refresh_min_replicas(now);
            }
            if is_empty {
                return;
            }
        }
    }

    /// Performs due actions for the links of replicas: pings, if they are wanted, keepalives and timeouts.
    pub(crate) fn tend_links(&mut self, log: &mut Log, pings: bool, now: Now, outs: &mut Outputs) {
        self.differences.retain(&self.links);
        self.versions.time_out(now.mono, outs);
        if self.read_requests.deadline() <= now.mono {
            self.send_again();
        }
        for due in self.links.tick(now.mono, pings) {
            match due {
                ReplicaAction::Ping => log.append(b"*1\r\n$4\r\nPING\r\n"),
                ReplicaAction::Keepalive(link) => {
                    outs.send(SessionId(link.0), b"\n".to_vec());
                }
                ReplicaAction::Drop(link, fault) => self.drop_replica(link, fault, outs),
            }
        }
    }

    /// Starts a snapshot for the replicas that wait for one.
    pub(crate) fn begin_snapshot(
        &mut self,
        log: &Log,
        served: Served<'_>,
        from: SnapshotSource<'_>,
        now: Now,
        outs: &mut Outputs,
    ) {
        let SnapshotSource {
            data,
            only,
            functions,
            notes,
            users,
            ledger,
            covered,
            consistency,
            stored_use,
            redis_version,
            rng,
        } = from;
        let replicas = &self.links;
        let extras = data.stream_extras();
        let needs = SnapshotNeeds {
            expiring_fields: data.has_expiring_fields(),
            stream_extras: extras != StreamExtras::None,
            of_redis: match redis_version {
                RedisVersion::V8_8 => Some(Dialect::LatestRedis),
                RedisVersion::V8_6 => Some(Dialect::RedisWithoutReleases),
                RedisVersion::V8_0 | RedisVersion::V8_2 | RedisVersion::V8_4 => None,
            },
        };
        if needs.stream_extras
            && needs.of_redis.is_none()
            && replicas.snapshot_readers().any(|info| info.is_redis() && info.redis_version.is_none())
        {
            let text = "A replica of Redis has not reported its version, so it gets the streams without their idempotent producers \
                and released entries. If it runs Redis 8.6 or later, set 'repl-redis-version' and give it another full resync.";
            outs.log(LogLevel::Warning, text);
        }
        let version = match replicas.snapshot_dialect(needs) {
            Dialect::Redis => crate::values::redis_version(extras),
            Dialect::LatestRedis => RdbVersion::V14,
            Dialect::RedisWithoutReleases => RdbVersion::V13,
            Dialect::EarlyRedis => RdbVersion::V12,
            Dialect::Valkey => RdbVersion::VALKEY80,
            Dialect::Common if replicas.snapshot_reads_11() => RdbVersion::V11,
            Dialect::Common => RdbVersion::V10,
        };
        let stream_db = log.selected.unwrap_or(DbIndex(0));
        self.resync_limit.begin();
        let (filter, first_bytes) = self.links.begin_snapshot(served, needs, rng);
        for (link, bytes) in first_bytes {
            outs.send(SessionId(link.0), bytes);
        }
        let head = SnapshotInfo {
            at: now.wall(),
            used_memory: data.used_memory() as u64,
            log: Some((log.lineage.current().id, log.end(), Some(stream_db))),
            is_base: false,
            lineage: Some(log.lineage.to_string()),
            functions: if filter == SnapshotFilter::Nothing { Vec::new() } else { functions },
            notes,
            users,
            ledger,
            covered,
            consistency,
        };
        if filter != SnapshotFilter::All {
            // Without the keys, it is the data of no position. A node that loads it must not continue the log.
            let head = SnapshotInfo {
                log: None,
                lineage: None,
                notes: Vec::new(),
                users: None,
                ledger: None,
                covered: None,
                ..head
            };
            self.links.feed_snapshot(&empty_snapshot(version, &head));
            self.links.complete_snapshot();
            return;
        }
        outs.log(LogLevel::Notice, "Starting a snapshot for replicas");
        let format = RdbFormat {
            version,
            // Compression costs more time than it saves on a fast network.
            compress: false,
            checksum: true,
            stored_use,
        };
        let pieces = PIECE_THRESHOLD / self.scale;
        self.producing = Some(match only {
            Some(Difference::AtOnce(keys)) => {
                self.links.feed_snapshot(&whole_difference(data, keys.list(), format, &head));
                return self.links.complete_snapshot();
            }
            Some(Difference::InSlices(keys)) => {
                Producer::begin_difference(data, &keys, format, &head, pieces)
            }
            None => Producer::begin(data, Format::Rdb(format), &head, pieces),
        });
    }

    /// Produces one slice of the snapshot for replicas, if a link can take it.
    pub(crate) fn produce(
        &mut self,
        data: &mut Keyspace,
        log: &Log,
        numbers: &mut Numbers,
        stats: &mut Stats,
        now: Now,
        outs: &mut Outputs,
    ) {
        if self.links.end_snapshot_if_unread() && self.producing.take().is_some() {
            let garbage = data.snapshot_abort();
            outs.push(Output::Discard(garbage));
        }
        if self.links.snapshot_needs_data() == Some(true)
            && let Some(mut producer) = self.producing.take()
        {
            let mut bytes = Vec::new();
            let done = producer.slice(data, SLICE / self.scale, &mut bytes);
            self.links.feed_snapshot(&bytes);
            outs.push_garbage(data.take_garbage());
            if done {
                self.links.complete_snapshot();
            } else {
                self.producing = Some(producer);
            }
        }
        let receiving: Vec<LinkId> = self.links.receiving().collect();
        for link in receiving {
            self.send_to_link(link, log, stats, now, outs);
        }
        self.spill(numbers, outs);
    }

    /// Starts the next operation on the temporary file of a snapshot whose length must be known first.
    fn spill(&mut self, numbers: &mut Numbers, outs: &mut Outputs) {
        if self.links.receiving().next().is_none() {
            self.end_spill(outs);
            return;
        }
        match self.links.spill() {
            Some(Spill::Write { first, bytes }) => {
                if first {
                    self.end_spill(outs);
                }
                let file = *self.spill.get_or_insert_with(|| numbers.next_file());
                outs.push(Output::SpillWrite { file, bytes });
            }
            Some(Spill::Read { at, len }) => {
                self.spill.into_iter().for_each(|file| outs.push(Output::SpillRead { file, at, len }));
            }
            None => {}
        }
    }

    fn end_spill(&mut self, outs: &mut Outputs) {
        if let Some(file) = self.spill.take() {
            outs.push(Output::SpillEnd { file });
        }
    }

    /// Handles the result of an operation on the temporary file of a snapshot for replicas. Returns whether `file` is
    /// that one.
    pub(crate) fn note_spilled(
        &mut self,
        file: u64,
        result: Result<Option<Vec<u8>>, String>,
        outs: &mut Outputs,
    ) -> bool {
        if self.spill != Some(file) {
            return false;
        }
        match result {
            Ok(None) => self.links.spilled(),
            Ok(Some(bytes)) => self.links.read_back(&bytes),
            Err(why) => {
                outs.log(
                    LogLevel::Warning,
                    format!("Temporary file of a snapshot for replicas failed: {why}"),
                );
                let receiving: Vec<LinkId> = self.links.receiving().collect();
                for link in receiving {
                    self.drop_replica(link, Fault::Spill, outs);
                }
            }
        }
        true
    }

    /// Closes a failed link.
    pub(super) fn drop_replica(&mut self, link: LinkId, fault: Fault, outs: &mut Outputs) {
        let why = match fault {
            Fault::Timeout => "it sent nothing for repl-timeout",
            Fault::Overrun => "it was too slow, and the data that it needs was dropped",
            Fault::TooSlow => "its pending data exceeds client-output-buffer-limit",
            Fault::Memory => {
                "the writes during its full resync need more memory than maxmemory leaves for them"
            }
            Fault::Spill => "the temporary file of its snapshot failed",
            Fault::AckAhead => "it acknowledged data that it was never sent",
            Fault::Displaced => "a replica that the group depends on needs a snapshot first",
            Fault::Lag => "the log that it lacks needs more memory than maxmemory leaves for that",
        };
        outs.log(LogLevel::Warning, format!("Disconnecting replica {}: {why}", self.replica_name(link)));
        outs.push(Output::Close { session: SessionId(link.0), flush: false });
        // Nothing more is sent to it. Its session is removed when the shell reports that it is closed.
        self.credits.remove(&link);
        self.links.remove(link);
    }

    /// The name of a replica in log lines.
    pub(crate) fn replica_name(&self, link: LinkId) -> String {
        match self.links.get(link) {
            Some(link) => format!("{}:{}", link.address().0, link.address().1),
            None => "?".into(),
        }
    }

    /// Logs the replicas that lack part of the log, in the format of Redis.
    pub(crate) fn log_lagging_replicas(&self, log: &Log, now: Now, outs: &mut Outputs) {
        let end = log.end();
        let (mut all, mut in_sync) = (0, 0);
        for replica in self.links.lines(now.mono) {
            all += 1;
            let behind = end.0.saturating_sub(replica.acked.0);
            if behind == 0 {
                in_sync += 1;
                continue;
            }
            let text = format!(
                "Lagging replica {}:{} lacks {behind} bytes of the log (lag={}, state={}).",
                replica.ip,
                replica.port,
                replica.lag.as_secs(),
                replica.phase.info(),
            );
            outs.log(LogLevel::Notice, text);
        }
        if all > 0 {
            outs.log(LogLevel::Notice, format!("Shutting down: {in_sync} of {all} replicas are in sync."));
        }
    }

    /// Closes the links of all replicas. Nothing more is sent to them.
    pub(crate) fn close_all(&mut self, outs: &mut Outputs) {
        self.close_at(|_, _| true, outs);
    }

    /// Closes the connections of the replicas with a host and port that `matches` selects.
    pub(crate) fn close_at(&mut self, matches: impl Fn(&str, u16) -> bool, outs: &mut Outputs) {
        let selected = self.links.readers().filter(|(_, link)| matches(link.address().0, link.address().1));
        self.close(selected.map(|(id, _)| id).collect(), outs);
    }

    /// Closes the links whose compression is not the configured one, so that their replicas connect again.
    pub(crate) fn close_outdated(&mut self, outs: &mut Outputs) {
        self.close(self.links.with_outdated_compression().collect(), outs);
    }

    /// Closes the connections of these replicas.
    pub(crate) fn close(&mut self, links: Vec<LinkId>, outs: &mut Outputs) {
        for link in links {
            self.credits.remove(&link);
            self.links.remove(link);
            outs.push(Output::Close { session: SessionId(link.0), flush: false });
        }
    }

    /// Updates whether `min-replicas-to-write` is met.
    pub(crate) fn refresh_min_replicas(&mut self, now: Now) {
        self.counted_at = now.mono;
        self.are_enough = self.count_is_enough();
    }

    /// Whether the current links and settings meet `min-replicas-to-write`, by the clock of the last update.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn count_is_enough(&self) -> bool {
        let (count, lag) = self.min_replicas;
        tanist_replication::enough_replicas(count, lag, self.counted_at, self.links.acks())
    }

    /// Returns whether every replica has acknowledged the log's end.
    pub(crate) fn have_all(&self, log: &Log) -> bool {
        let end = log.end();
        self.links.acks().all(|a| a.received >= end)
    }

    /// Returns whether a failover after this node's exit would lose nothing. A replica whose full resync is not complete
    /// could be promoted with its old data; with quorum commit, an operator does that if no other copy is left.
    pub(crate) fn allow_exit(&self, log: &Log) -> bool {
        let is_copying = self.links.attached().any(|(_, link)| !link.is_online() && link.info.keeps_data());
        self.have_all(log) && (!is_copying || log.end().0 == 0)
    }
}

/// The limits for pending data. They are at least the size of the backlog, which takes no additional memory: lower ones
/// would disconnect replicas that can still catch up, again after each reconnect.
fn waiting_limit(config: &ServerConfig) -> WaitingLimit {
    let limit = config.client_output_buffer_limit.replica;
    let effective = |bytes: u64| if bytes == 0 { 0 } else { bytes.max(config.repl_backlog_size) };
    WaitingLimit {
        hard: effective(limit.hard),
        soft: effective(limit.soft),
        soft_time: crate::clients::buffers::soft_time(limit),
    }
}

fn replicas_config(config: &ServerConfig) -> ReplicasConfig {
    let limit = waiting_limit(config);
    let lower = [limit.soft, limit.hard].into_iter().filter(|bytes| *bytes > 0).min();
    // A replica that has just ended its full resync must not lag by more than it could during that.
    let affordable =
        reserve(config).map_or(u64::MAX, |reserve| config.repl_backlog_size.saturating_add(reserve / 2));
    ReplicasConfig {
        timeout: secs(config.repl_timeout),
        ping_period: secs(config.repl_ping_replica_period),
        sync_delay: secs(config.repl_diskless_sync_delay),
        sync_max: config.repl_diskless_sync_max_replicas as usize,
        limit,
        throttle_from: lower
            .map(|bytes| affordable.min(bytes / 2))
            .filter(|_| config.repl_throttling_enabled),
        reserve: reserve(config),
        compression: super::strongest_codec(config),
    }
}
