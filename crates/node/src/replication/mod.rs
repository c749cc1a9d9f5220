//! The state of replication: this node's role, its replicas, its primary, and its part in elections.
//!
//! The replication core (`tanist-replication`) decides; this module connects it to the log, the sessions and the shell.
//! What a step means for other components is in `role` and `group`.
//! - `role`: the three roles. A primary has `wait` (clients that wait for replicas), `failover` and `handover` (requests
//!   for a switchover) and `pops` (the jobs that it waits for); a replica has `upstream` (the link to the primary) and `sync`
//!   (receiving its snapshot); a restarted node has `search` (the search for a role, with the nodes that `peers` and `hello`
//!   have recorded) or `last_primary` (whether its sentinels still have a record of that). `partners` lists the nodes that
//!   sentinels without such a record wait for.
//! - `views`: what only a primary, or only a replica with a link, does to its state.
//! - `former_primary`: the clients that take this replica for the primary; `reads`: the requests that confirm its reads.
//! - `downstream`: sends snapshots and the log to replicas; `attach`: accepts them; `clones`: those that must not count;
//!   `throttle`: writers that wait for them; `stragglers`: those that were too slow;
//!   `differences`: the keys for those whose logs have diverged.
//! - `local_copy`: how far the data can be trusted; `stall`: entries that cannot be applied; `backoff`: pauses between
//!   full resyncs that fail; `durability`: what counts for a majority; `restore`: backups.
//! - `standby`: how an observer finds its primary.
//! - `membership`: how far quorum commit binds this node; `departure`: how it leaves the members; `preconditions`: whose log it accepts; `commit_points`: what it has
//!   seen committed.
//! - `state_file`: writes the persistent state; `disk`: whether the files can be written.
//! - `node_status`: the current state; `report`: `INFO`, and state changes published to sentinels.

mod attach;
mod backoff;
mod clones;
mod commit_points;
mod departure;
mod differences;
mod disk;
mod downstream;
mod durability;
mod failover;
mod former_members;
mod former_primary;
mod handover;
mod hello;
mod last_primary;
pub(crate) mod local_copy;
pub(crate) mod located;
mod membership;
mod moved;
mod node_status;
mod partners;
mod peers;
mod pops;
mod preconditions;
mod read_requests;
mod reads;
mod redis_versions;
mod report;
mod restore;
mod resync_limit;
mod role;
mod search;
mod stall;
mod standby;
mod state_file;
mod stragglers;
mod sync;
mod throttle;
mod upstream;
mod views;
mod wait;

pub(crate) use attach::ip_of;
pub(crate) use commit_points::CommitPoints;
pub(crate) use departure::Cause as DepartureCause;
pub use differences::DataSample;
pub(crate) use differences::Difference;
pub(crate) use downstream::SnapshotSource;
pub(crate) use failover::{CatchUp, FailoverStep, TakeOver};
pub(crate) use local_copy::{Author, Founding, LoadedFile, SavedLog};
pub(crate) use membership::Membership;
pub(crate) use moved::is_notice;
pub use node_status::{NodeStatus, QuorumStatus};
pub(crate) use partners::partner_at;
pub(crate) use pops::takes_job;
pub(crate) use reads::Reads;
pub(crate) use redis_versions::is_version_request;
pub(crate) use role::{Hold, Newcomer, Primary, Recovering, Replica, Role};
pub(crate) use search::{POSITION, is_question};
pub(crate) use stall::Stalls;
pub(crate) use sync::{Dataset, Extent, FullSync, LoadPlan, SyncStart};
pub(crate) use tanist_recovery::copy::Source;
pub(crate) use tanist_recovery::start::Files;
pub(crate) use throttle::Cause;
pub(crate) use upstream::{HeldBy, Purpose, TakeOverRequest, Upstream, attach_request, attempt_of};
pub(crate) use wait::{Waiter, Waiters, write_count};

use crate::commit::Witnesses;
use crate::log::Log;
use crate::output::Outputs;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_config::choice::{AppendFsync, QuorumCommit, ReplicaReads};
use tanist_protocol::Candidacy;
use tanist_recovery::start::before_loading;
use tanist_replication::{
    Address, Backlog, BacklogConfig, ElectionState, Lineage, PersistId, PersistentState,
};
use tanist_types::{ByteLen, Epoch, LogPos, Mono, NodeId, Now, ReplId, Rng, RunId};

/// The state of replication.
#[derive(Debug)]
pub(crate) struct Repl {
    pub(crate) election: ElectionState,
    pub(crate) role: Role,
    /// The links to replicas, which nodes of any role may have.
    pub(crate) replicas: downstream::Downstream,
    /// What the witnesses have reported to this node since it last became the primary.
    pub(crate) witnesses: Witnesses,
    /// BU2: what has arrived since then may be unread, because the shell is overloaded.
    pub(crate) unread_since: Option<Mono>,
    pub(crate) copy: local_copy::LocalCopy,
    pub(crate) state_file: state_file::StateFile,
    pub(crate) disk: disk::Disk,
    pub(crate) restore: restore::Restore,
    pub(crate) departure: Option<departure::Departure>,
    pub(crate) last_primary: last_primary::LastPrimary,
    pub(crate) former_primary: former_primary::FormerPrimary,
    pub(crate) reads: Reads,
    pub(crate) shard: ShardRecord,
    pub(crate) settings: Settings,
    pub(crate) numbers: Numbers,
    last_seen: peers::LastSeen,
    pub(crate) moves: moved::Moves,
    /// The state last published to sentinels.
    last_report: report::LastReport,
    /// The persistent state at the last `Node::after_replication`; `None` after other changes.
    clean_at: Option<PersistId>,
}

/// Whether the `cluster-config-file` has the shard that the map has for this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ShardRecord {
    /// Also outside of cluster mode.
    Stored,
    /// CL2: the node deletes its copy as soon as the file is written, so it acknowledges nothing and ends its link.
    Pending,
}

/// The settings that are needed where the configuration is not at hand.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) quorum_commit: QuorumCommit,
    /// Its `is_declared` is the value of the start or of `CONFIG SET`, and not one that the node has adopted from its group.
    pub(crate) candidacy: Candidacy,
    /// The value in effect, which is never `auto`.
    pub(crate) replica_reads: ReplicaReads,
    /// `cluster-enabled`
    is_in_cluster: bool,
    /// `appendfsync always`
    pub(crate) syncs_always: bool,
    /// The append-only file can stay without a sync for any time: `appendfsync no`, or `no-appendfsync-on-rewrite yes`.
    pub(crate) skips_syncs: bool,
    /// It has an append-only file without having asked for one.
    has_default_file: bool,
    pub(crate) no_one: NoOneLine,
    /// The address in `replicaof` at the start, while this node is a standby.
    pub(crate) standby_of: Option<Address>,
    /// OB4: the configuration was still that of a standby, although the node is promoted.
    pub(crate) has_outdated_directives: bool,
}

impl Settings {
    fn is_auto(&self) -> bool {
        self.quorum_commit == QuorumCommit::Auto
    }
}

/// The line `replicaof no one` in the configuration of this start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NoOneLine {
    Absent,
    /// It overrides the state file.
    Decides,
    /// It did that at an earlier start.
    Leftover,
}

/// The last numbers that identify requests to the shell.
#[derive(Debug, Default)]
pub(crate) struct Numbers {
    /// Connections to primaries.
    attempts: u64,
    /// Questions of searches for a role.
    questions: u64,
    /// Temporary files.
    files: u64,
}

impl Numbers {
    fn next_file(&mut self) -> u64 {
        self.files += 1;
        self.files
    }
}

impl Repl {
    /// Creates the state of a new node.
    pub(crate) fn new(
        config: &ServerConfig,
        run: RunId,
        node: NodeId,
        started: Mono,
        rng: &mut Rng,
    ) -> (Repl, Log) {
        let durable = PersistentState { node, ..PersistentState::fresh(rng) };
        Repl::with(config, ElectionState::start(durable, run), started, rng)
    }

    /// Creates the state of a node that continues from its state file.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn restored(
        durable: PersistentState,
        run: RunId,
        config: &ServerConfig,
        started: Mono,
        rng: &mut Rng,
    ) -> (Repl, Log) {
        let stored = durable.facts();
        let (mut repl, mut log) = Repl::with(config, ElectionState::start(durable, run), started, rng);
        // Other nodes may continue from the entries of its append-only file.
        log.backlog.note_replicas(stored.has_dependents(), started);
        if before_loading(&stored).may_found_group {
            repl.copy.founding = Founding::Permitted;
        }
        if repl.is_without_role() {
            repl.copy.freshness.withhold();
        }
        repl.election.await_former_leases(started);
        repl.state_file.exists = true;
        (repl, log)
    }

    fn with(config: &ServerConfig, election: ElectionState, started: Mono, rng: &mut Rng) -> (Repl, Log) {
        let leads = election.is_primary();
        let lineage = Lineage::new(ReplId::random(rng), Epoch::ZERO, LogPos::ZERO);
        let log = Log::new(Backlog::new(backlog_config(config), LogPos::ZERO), lineage, leads);
        let repl = Repl {
            election,
            // A replica follows its primary when its files are loaded.
            role: if leads { Role::Primary(Primary::default()) } else { Role::default() },
            replicas: downstream::Downstream::new(config),
            witnesses: Witnesses::default(),
            copy: local_copy::LocalCopy::default(),
            state_file: state_file::StateFile::default(),
            disk: disk::Disk::default(),
            restore: restore::Restore::default(),
            departure: None,
            last_primary: last_primary::LastPrimary::default(),
            former_primary: former_primary::FormerPrimary::default(),
            reads: Reads::default(),
            shard: ShardRecord::Stored,
            unread_since: None,
            settings: Settings {
                quorum_commit: config.quorum_commit,
                candidacy: departure::configured_candidacy(config),
                replica_reads: reads::before_review(config),
                is_in_cluster: config.cluster_enabled,
                syncs_always: config.appendfsync == AppendFsync::Always,
                skips_syncs: skips_syncs(config),
                has_default_file: config.has_default_file(),
                no_one: NoOneLine::Absent,
                standby_of: standby::configured_address(config),
                has_outdated_directives: false,
            },
            numbers: Numbers::default(),
            last_seen: peers::LastSeen::since(started),
            moves: moved::Moves::new(started),
            last_report: report::LastReport::default(),
            clean_at: None,
        };
        (repl, log)
    }

    /// Applies changed settings.
    pub(crate) fn configure(&mut self, config: &ServerConfig, log: &mut Log, now: Now) {
        log.backlog.configure(backlog_config(config));
        self.replicas.configure(config, now);
        if let Some(up) = self.role.upstream_mut() {
            up.configure(config);
        }
        if let Some(primary) = self.role.primary_mut() {
            primary.handover.configure(config);
        }
        self.settings.quorum_commit = config.quorum_commit;
        self.settings.candidacy = Candidacy {
            is_declared: self.settings.candidacy.is_declared,
            ..departure::configured_candidacy(config)
        };
        self.settings.syncs_always = config.appendfsync == AppendFsync::Always;
        self.settings.skips_syncs = skips_syncs(config);
        self.mark_dirty();
    }

    /// Returns whether this node is not a primary: it is a replica or has no role.
    #[inline]
    pub(crate) fn is_replica(&self) -> bool {
        self.role.primary().is_none()
    }

    /// Returns whether this node is a replica of `primary`. Copying data back from it without a role does not count.
    pub(crate) fn is_following(&self, primary: &Address) -> bool {
        matches!(&self.role, Role::Replica(Replica { upstream: Some(up), .. }) if up.address == *primary)
    }

    /// Returns whether this node's data is up to date with its primary's, except for data in transit.
    pub(crate) fn is_fresh_replica(&self) -> bool {
        self.role.upstream().is_some_and(|up| up.link.is_streaming())
    }

    /// Returns whether a sentinel has assigned this node to a group.
    pub(crate) fn belongs_to_group(&self) -> bool {
        self.election.durable().group.is_some()
    }

    /// Returns whether something has changed since [`Repl::mark_clean`]. Changes of the persistent state are detected; others
    /// call [`Repl::mark_dirty`].
    #[inline]
    pub(crate) fn is_dirty(&self) -> bool {
        self.clean_at != Some(self.election.newest())
    }

    pub(crate) fn mark_clean(&mut self) {
        self.clean_at = Some(self.election.newest());
    }

    pub(crate) fn mark_dirty(&mut self) {
        self.clean_at = None;
    }

    /// `DEBUG CHANGE-REPL-ID`: continues the log under another replication id. Replicas reconnect.
    pub(crate) fn rename_history(&mut self, id: ReplId, log: &mut Log, outs: &mut Outputs) {
        let end = log.end();
        log.lineage.rename(id, end);
        self.replicas.close_all(outs);
    }

    /// When the timer must run next, apart from the links.
    pub(crate) fn deadline(&self, log: &Log) -> Mono {
        let deadlines = [
            log.backlog_deadline(),
            self.role.deadline(),
            self.state_file.prepared_until,
            self.last_primary.deadline(),
            Some(self.notices_deadline()),
            self.claim_deadline(),
            self.copies_deadline(),
            self.departure.as_ref().map(departure::Departure::deadline),
        ];
        deadlines.into_iter().flatten().fold(Mono::NEVER, Mono::min)
    }
}

fn skips_syncs(config: &ServerConfig) -> bool {
    config.appendfsync == AppendFsync::No || config.no_appendfsync_on_rewrite
}

fn secs(n: u32) -> Duration {
    Duration::from_secs(u64::from(n))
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

/// Returns the strongest compression that `repl-compression` allows.
fn strongest_codec(config: &ServerConfig) -> Option<tanist_rdb::Codec> {
    use tanist_config::choice::Compression;
    match config.repl_compression {
        Compression::No => None,
        Compression::Yes | Compression::Lz4 => Some(tanist_rdb::Codec::Lz4),
        Compression::Zstd => Some(tanist_rdb::Codec::Zstd),
    }
}
