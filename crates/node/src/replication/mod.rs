//! The state of replication: this node's replicas, its primary, and its part in elections.
//!
//! The replication core (`tanist-replication`) decides; this module connects it to the log, the sessions and the shell.
//! What a step means for other components is in `dispatch/replication`.
//! - `replicas`: serving replicas: resyncs, snapshots, sending, acknowledgements; `wait`: clients that wait for them.
//! - `upstream`: the link to the primary; `sync`: receiving its snapshot; `stall`: entries that cannot be applied;
//!   `backoff`: pauses between full resyncs that fail.
//! - `failover`: the state of `FAILOVER`; `recovery`: the search for a role after a restart, with the help of the nodes
//!   that `peers` has recorded; `hello`: hello messages of sentinels.
//! - `quorum`: quorum commit; `durability`: what counts for it; `clones`: nodes that must not count; `handover`:
//!   requests for a switchover; `foreign`: nodes of other groups; `membership`: how far it binds this node.
//! - `restore`: backups, and the claim of a restored node; `disk`: whether the files can be written.
//! - `node_status`: the current state; `report`: `INFO`, and state changes published to sentinels.

mod backoff;
mod clones;
mod disk;
mod durability;
mod failover;
mod foreign;
mod handover;
mod hello;
mod membership;
mod node_status;
mod peers;
mod quorum;
mod recovery;
mod replicas;
mod report;
mod restore;
mod stall;
mod sync;
mod upstream;
mod wait;

pub(crate) use failover::{Failover, FailoverStep};
pub(crate) use foreign::Source;
pub(crate) use membership::Membership;
pub use node_status::{NodeStatus, QuorumStatus};
pub(crate) use recovery::{POSITION, is_question};
pub(crate) use replicas::{SnapshotSource, ip_of};
pub(crate) use restore::Files;
pub(crate) use stall::Stalls;
pub(crate) use sync::{Dataset, FullSync, LoadPlan, SyncStart};
pub(crate) use upstream::{HeldBy, Upstream, attach_request, attempt_of};
pub(crate) use wait::{Waiter, write_count};

use crate::log::Log;
use crate::output::{Output, Outputs};
use crate::snapshot::Producer;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_config::choice::AppendFsync;
use tanist_replication::{
    Address, Backlog, BacklogConfig, ElectionState, Leases, Lineage, LinkId, PersistId, PersistentState,
    Replicas, ReplicasConfig, Role, WaitingLimit, encode_state,
};
use tanist_types::{ByteLen, DbIndex, Epoch, LogPos, Mono, NodeId, Now, ReplId, Rng, RunId};

/// The state of replication.
#[derive(Debug)]
pub(crate) struct Repl {
    pub(crate) replicas: Replicas,
    pub(crate) election: ElectionState,
    pub(crate) upstream: Option<Upstream>,
    /// Bytes in flight for each link: passed to the shell, and not reported as written.
    credits: BTreeMap<LinkId, Credit>,
    /// The snapshot being produced for replicas; its bytes are added to `replicas`.
    producing: Option<Producer>,
    /// Number of the last temporary file.
    files: u64,
    /// The temporary file of a snapshot whose length must be known before it is sent, and whether it is in use.
    spill: u64,
    spilling: bool,
    waiters: Vec<Waiter>,
    pub(crate) failover: Option<Failover>,
    /// The last hello message of a sentinel.
    last_hello: Option<tanist_protocol::Hello>,
    /// This node has given up its role. Until then clients wait for the address of the new primary.
    pub(crate) primary_awaited: Option<Mono>,
    /// Writes are held for a switchover (`TANIST PAUSE`).
    pub(crate) hold: Option<Hold>,
    /// When a prepared switchover is cancelled (`TANIST PREPARE`).
    pub(crate) prepared_until: Option<Mono>,
    /// End of the log when it was last sent to the links.
    pub(crate) sent_up_to: LogPos,
    /// The state that the shell is writing.
    writing: Option<PersistId>,
    /// Number of connection attempts to primaries; identifies a connection.
    attempts: u64,
    /// `min-replicas-to-write` is met.
    pub(crate) enough_replicas: bool,
    /// The state last published to sentinels.
    last_report: report::LastReport,
    /// The log was received from a primary, or loaded from a file.
    pub(crate) ever_followed: bool,
    /// This node has no role since a restart, and its data may be outdated until it is promoted or a primary has
    /// brought it up to date.
    pub(crate) outdated: bool,
    /// The search for a role after a restart.
    search: Option<Box<recovery::Search>>,
    /// Number of questions sent in searches so far.
    questions: u64,
    last_seen: peers::LastSeen,
    pub(crate) loaded_file: LoadedFile,
    /// The configuration has `replicaof no one`.
    pub(crate) declared_primary: bool,
    /// The next `PSYNC` requests a full resync, because a partial one has failed.
    pub(crate) ask_full: bool,
    /// Entries of the primary's log that could not be applied.
    pub(crate) stalls: Stalls,
    /// What follows a step of replication must run.
    pub(crate) needs_followup: bool,
    /// There is a state file, or one is being written.
    has_file: bool,
    /// Earliest time to retry a failed write, unless the state changes.
    pub(crate) retry_write: Mono,
    min_replicas: MinReplicas,
    quorum: quorum::Quorum,
    pub(crate) handover: handover::Handover,
    pub(crate) disk: disk::Disk,
    pub(crate) restore: restore::Restore,
    pub(crate) leases: Leases,
    /// `quorum-commit-lease`
    lease_length: Duration,
    /// This node may begin quorum commit as a primary: an operator has asked for it, or it has had a role in its group
    /// before. A node that has lost its files would take itself for a new group.
    pub(crate) may_found: bool,
    /// `quorum-commit`
    pub(crate) wants_quorum: bool,
    /// `appendfsync always`
    syncs_always: bool,
    /// Only synced entries of this node count for a majority.
    counts_synced: bool,
    /// The end of the log that the links have been sent or will be sent next. Entries after it are new in this step.
    pub(crate) flushed: LogPos,
    /// Sizes are divided by it in simulations, so that little data needs several pieces.
    pub(crate) scale: usize,
    /// When the node started.
    started: Mono,
}

/// `min-replicas-to-write` and `min-replicas-max-lag`.
#[derive(Clone, Copy, Debug)]
struct MinReplicas {
    count: u32,
    lag: Duration,
}

impl MinReplicas {
    fn of(config: &ServerConfig) -> MinReplicas {
        MinReplicas { count: config.min_replicas_to_write, lag: secs(config.min_replicas_max_lag) }
    }
}

/// What a loaded snapshot file says about the log.
#[derive(Debug)]
pub(crate) struct SavedLog {
    /// Replication id and position.
    pub(crate) end: Option<(ReplId, LogPos)>,
    pub(crate) lineage: Option<String>,
    /// The database in which the log continues.
    pub(crate) stream_db: Option<DbIndex>,
    /// The checksum of the file.
    pub(crate) checksum: Option<u64>,
}

/// The data file loaded at the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LoadedFile {
    /// There is none.
    None,
    /// The snapshot file, and its checksum if it has one.
    Snapshot(Option<u64>),
    /// The append-only file. The snapshot file was not read.
    Log,
}

/// Writes are held until a time, or until they are resumed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Hold {
    pub(crate) until: Mono,
    /// The replica that must catch up, and whether it was reported that it has.
    target: Option<Address>,
    reported: bool,
}

impl Hold {
    pub(crate) fn new(until: Mono, target: Option<Address>) -> Hold {
        Hold { until, target, reported: false }
    }
}

#[derive(Clone, Copy, Default, Debug)]
struct Credit {
    in_flight: usize,
    /// The shell will report when everything was written.
    notify: bool,
}

/// Time after which a failed write of the state file is retried.
const WRITE_RETRY: Duration = Duration::from_secs(1);
/// Maximum number of bytes in flight to one replica in the shell's buffers. They are copied and written at once, so
/// this bounds the delay for other clients. On a slow link more is in the socket's buffer.
const WINDOW: usize = 256 << 10;

impl Repl {
    /// Creates the state of a new node.
    pub(crate) fn new(
        config: &ServerConfig,
        run: RunId,
        node: NodeId,
        started: Mono,
        rng: &mut Rng,
    ) -> (Repl, Log) {
        let mut durable = PersistentState::fresh(rng);
        durable.node = node;
        Repl::with(config, ElectionState::start(durable, run), started, rng)
    }

    /// Creates the state of a node that continues from its state file.
    pub(crate) fn restored(
        durable: PersistentState,
        run: RunId,
        config: &ServerConfig,
        started: Mono,
        rng: &mut Rng,
    ) -> (Repl, Log) {
        let is_known = durable.group.is_some() || durable.accepted > Epoch::ZERO || durable.had_replicas;
        // A new replica may have stopped before it received its first log, and with it the members.
        let is_new_replica = matches!(durable.role, tanist_replication::DurableRole::Replica(_))
            && durable.end == LogPos::ZERO;
        let (mut repl, log) = Repl::with(config, ElectionState::start(durable, run), started, rng);
        repl.may_found = is_known && !is_new_replica;
        repl.election.await_former_leases(started);
        repl.has_file = true;
        repl.outdated = repl.election.role() == Role::Idle;
        (repl, log)
    }

    fn with(config: &ServerConfig, election: ElectionState, started: Mono, rng: &mut Rng) -> (Repl, Log) {
        let id = ReplId::random(rng);
        let lineage = Lineage::new(id, Epoch::ZERO, LogPos::ZERO);
        let log = Log::new(Backlog::new(backlog_config(config), LogPos::ZERO), lineage);
        let repl = Repl {
            replicas: Replicas::new(replicas_config(config)),
            election,
            upstream: None,
            credits: BTreeMap::new(),
            producing: None,
            files: 0,
            spill: 0,
            spilling: false,
            waiters: Vec::new(),
            failover: None,
            last_hello: None,
            primary_awaited: None,
            hold: None,
            prepared_until: None,
            sent_up_to: LogPos::ZERO,
            writing: None,
            attempts: 0,
            enough_replicas: true,
            last_report: report::LastReport::default(),
            ever_followed: false,
            outdated: false,
            search: None,
            questions: 0,
            last_seen: peers::LastSeen::default(),
            loaded_file: LoadedFile::None,
            declared_primary: false,
            ask_full: false,
            stalls: Stalls::default(),
            needs_followup: true,
            has_file: false,
            retry_write: Mono::ZERO,
            min_replicas: MinReplicas::of(config),
            quorum: quorum::Quorum::default(),
            handover: handover::Handover::default(),
            disk: disk::Disk::default(),
            restore: restore::Restore::default(),
            leases: Leases::default(),
            lease_length: lease_length(config),
            may_found: false,
            wants_quorum: config.quorum_commit,
            syncs_always: config.appendfsync == AppendFsync::Always,
            counts_synced: false,
            flushed: LogPos::ZERO,
            scale: 1,
            started,
        };
        (repl, log)
    }

    /// Returns whether this node is not a primary: it is a replica or has no role.
    #[inline]
    pub(crate) fn is_replica(&self) -> bool {
        !matches!(self.election.role(), Role::Primary(_))
    }

    /// Returns whether clients wait for the address of the new primary.
    pub(crate) fn awaits_primary(&self) -> bool {
        self.primary_awaited.is_some()
    }
}

fn secs(n: u32) -> Duration {
    Duration::from_secs(u64::from(n))
}

fn lease_length(config: &ServerConfig) -> Duration {
    Duration::from_millis(config.quorum_commit_lease.into())
}

fn backlog_config(config: &ServerConfig) -> BacklogConfig {
    let hard = config.client_output_buffer_limit.replica.hard;
    let slow_replica_max = if hard == 0 { u64::MAX >> 1 } else { hard };
    BacklogConfig {
        size: ByteLen(config.repl_backlog_size),
        slow_replica_max: ByteLen(slow_replica_max.max(config.repl_backlog_size)),
        ttl: Duration::from_secs(config.repl_backlog_ttl),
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
    ReplicasConfig {
        timeout: secs(config.repl_timeout),
        ping_period: secs(config.repl_ping_replica_period),
        sync_delay: secs(config.repl_diskless_sync_delay),
        sync_max: config.repl_diskless_sync_max_replicas as usize,
        limit: waiting_limit(config),
    }
}

impl Repl {
    /// Applies changed settings.
    pub(crate) fn configure(&mut self, config: &ServerConfig, log: &mut Log, now: Now) {
        log.backlog.configure(backlog_config(config));
        self.replicas.configure(replicas_config(config));
        if let Some(up) = &mut self.upstream {
            up.link.set_timeout(secs(config.repl_timeout));
        }
        self.min_replicas = MinReplicas::of(config);
        self.wants_quorum = config.quorum_commit;
        self.syncs_always = config.appendfsync == AppendFsync::Always;
        self.lease_length = lease_length(config);
        self.handover.configure(config);
        self.refresh_min_replicas(now);
    }

    /// Sends nothing to replicas until the state file records that this node has some, and nothing to a new one until it
    /// is recorded too: after a restart, this node must ask all that may have what it lost.
    pub(crate) fn hold_until_saved(&mut self) {
        self.replicas.set_paused(!self.election.replicas_are_noted());
        if self.election.remembers_replicas() {
            self.replicas.release();
        }
        // Links that were paused get the available data.
        self.sent_up_to = LogPos(u64::MAX);
    }

    /// Returns whether this node has a state file or needs one.
    pub(crate) fn keeps_state(&self) -> bool {
        self.has_file || self.election.durable().has_dependents()
    }

    /// Returns whether a state must still be written.
    pub(crate) fn state_is_pending(&self) -> bool {
        self.keeps_state() && (self.writing.is_some() || self.election.needs_write())
    }

    /// Records the checksum of a snapshot file that is about to replace the current one. Returns the state that must be
    /// durable before, if there is a state file.
    pub(crate) fn announce_snapshot(&mut self, checksum: Option<u64>) -> Option<PersistId> {
        let checksum = self.identity_of_snapshot(checksum);
        let state = self.keeps_state().then(|| self.election.announce_snapshot(checksum));
        self.needs_followup |= state.is_some();
        state
    }

    /// Returns whether a state is durable.
    pub(crate) fn is_state_written(&self, state: PersistId) -> bool {
        self.election.is_written(state)
    }

    /// Writes the state file if that is due. A standalone node needs none.
    pub(crate) fn write_state_if_due(&mut self, log: &Log, now: Now, outs: &mut Outputs) {
        let needs_file = self.keeps_state() || self.election.is_prepared();
        if needs_file && self.election.needs_write() && self.writing.is_none() && self.retry_write <= now.mono
        {
            self.write_state(log, outs);
        }
    }

    fn write_state(&mut self, log: &Log, outs: &mut Outputs) {
        // A node without a role may have loaded an old snapshot. The stored log position shows which replicas were its
        // own, so it is kept. A log that is being loaded may be at an earlier list of members.
        let stored = self.election.durable();
        let (end, mut lineage) = match self.is_resuming() || log.awaits_file {
            true => (stored.end, stored.lineage.clone()),
            false => (log.end(), log.lineage.clone()),
        };
        // A log that was lost in a restart does not say that the group has ended.
        let knows_members = !self.is_replica() || self.is_fresh_replica();
        if lineage.members().is_none() && !knows_members {
            lineage.set_members(stored.lineage.members().cloned());
        }
        if let Some((id, durable)) = self.election.take_write(&lineage, end) {
            outs.push(Output::Persist { id: id.0, bytes: encode_state(&durable) });
            self.writing = Some(id);
            self.has_file = true;
        }
    }

    /// Returns a new number for a temporary file.
    fn next_file(&mut self) -> u64 {
        self.files += 1;
        self.files
    }

    /// Records that the shell has written a state, or could not.
    pub(crate) fn end_write(&mut self, id: PersistId) {
        if self.writing == Some(id) {
            self.writing = None;
        }
    }

    /// Delays the next attempt to write the state file, unless the state changes.
    pub(crate) fn delay_write(&mut self, now: Now) {
        self.retry_write = now.mono + WRITE_RETRY;
    }

    /// Records that a switchover is prepared until a time, durably or not yet.
    pub(crate) fn note_prepared(&mut self, until: Mono, is_durable: bool) {
        self.prepared_until = Some(until);
        self.needs_followup |= !is_durable;
    }

    /// Cancels a prepared switchover, or ends the preparation of a completed one.
    pub(crate) fn forget_prepared(&mut self) {
        self.prepared_until = None;
        self.election.forget_prepared();
        self.needs_followup = true;
    }

    /// Returns whether a sentinel has assigned this node to a group.
    pub(crate) fn belongs_to_group(&self) -> bool {
        self.election.durable().group.is_some()
    }

    /// `DEBUG CHANGE-REPL-ID`: continues the log under another replication id. Replicas reconnect.
    pub(crate) fn rename_history(&mut self, id: ReplId, log: &mut Log, outs: &mut Outputs) {
        let end = log.end();
        log.lineage.rename(id, end);
        self.close_replicas(outs);
    }

    /// When the timer must run next, apart from the link to the primary. `pings`: this node pings its replicas. `is_saving`: a snapshot is being made.
    pub(crate) fn deadline(&self, log: &Log, pings: bool, is_saving: bool) -> Mono {
        if self.producing.is_some() && self.replicas.snapshot_needs_data() == Some(true) {
            return Mono::ZERO;
        }
        let mut next = self.replicas.next_deadline(pings);
        next = next.min(self.search_deadline());
        if is_saving && self.replicas.snapshot_due().is_some() {
            // Only one snapshot of the keyspace can run at a time. Its end triggers a tick.
            next = Mono::NEVER;
        }
        let others = [
            log.backlog_deadline(),
            self.waiters.iter().filter_map(|w| w.until).min(),
            self.hold.as_ref().map(|h| h.until),
            self.prepared_until,
            self.claim_deadline(),
            self.primary_awaited,
            self.failover.as_ref().map(Failover::deadline),
        ];
        others.into_iter().flatten().fold(next, Mono::min)
    }

    /// Returns whether this node's data is up to date with its primary's, except for data in transit.
    pub(crate) fn is_fresh_replica(&self) -> bool {
        self.upstream.as_ref().is_some_and(|up| up.link.is_streaming())
    }

    /// Takes over the log position of a loaded snapshot file.
    pub(crate) fn adopt_saved_log(
        &mut self,
        log: &mut Log,
        saved: SavedLog,
        config: &ServerConfig,
        rng: &mut Rng,
    ) {
        self.loaded_file = LoadedFile::Snapshot(saved.checksum);
        log.selected = saved.stream_db;
        let Some((id, pos)) = saved.end else { return };
        log.continue_from(id, pos, saved.lineage);
        self.adopt_loaded_log(log, config, rng);
    }

    /// Continues the log that was loaded from files. A replica continues under the same replication id. A primary
    /// starts a new one, because its replicas may have received more than the files contain.
    pub(crate) fn adopt_loaded_log(&mut self, log: &mut Log, config: &ServerConfig, rng: &mut Rng) {
        let pos = log.end();
        self.sent_up_to = pos;
        self.ever_followed = true;
        // After a migration from a Redis replica there is no state file, and only the configuration says that this node
        // is a replica. A node whose log has members does not stay a primary (B5).
        if !self.is_replica() && config.replicaof.is_none() && log.lineage.members().is_none() {
            let epoch = log.lineage.current().epoch;
            let id = ReplId::random(rng);
            log.lineage.start_segment(id, epoch, pos);
        }
    }

    /// Records the checksum of the current snapshot file. Returns whether the file is a restored backup.
    fn check_snapshot_file(&mut self) -> bool {
        let file = match self.loaded_file {
            LoadedFile::None => None,
            LoadedFile::Snapshot(checksum) => Some(checksum),
            // The snapshot file may be read at the next start, so what is known about it must stay.
            LoadedFile::Log => return false,
        };
        let restored = self.election.durable().snapshots.is_foreign(file.flatten());
        self.election.set_snapshot(file);
        restored
    }
}
