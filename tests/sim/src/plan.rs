//! Derives a run from a seed: group size, network, faults, settings and client operations.
//!
//! Each run uses only some kinds of faults ("swarm testing"): otherwise a fault that hides another one would
//! hide it in every run. The seed is the only source of randomness.

use crate::clock::ms;
use crate::mishaps::Mishap;
use std::time::Duration;
use tanist_types::Rng;

/// All parameters of a run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The seed.
    pub seed: u64,
    /// Number of data nodes: 2 to 5 (1 to 5 without sentinels, up to 9 in a cluster).
    pub nodes: usize,
    /// Number of sentinels: 1 to 5, or 0 on one stage.
    pub sentinels: usize,
    /// Number of shards of a cluster; 0 for a single group. Node `i` belongs to shard `i % shards`.
    pub shards: usize,
    /// Number of groups outside of a cluster. Node, sentinel and client `i` belong to group `i % groups`.
    pub groups: usize,
    /// Number of clients.
    pub clients: usize,
    /// Duration of the phase with faults.
    pub trouble: Duration,
    /// Network parameters.
    pub net: NetPlan,
    /// Disk parameters.
    pub disk: DiskPlan,
    /// Clock parameters.
    pub clocks: ClockPlan,
    /// Injected faults.
    pub faults: FaultPlan,
    /// Directives of nodes and sentinels.
    pub settings: Settings,
    /// Client operations.
    pub work: WorkPlan,
    /// Number of short schedules that follow each other: faults, repair, recovery. 0 for a single long one.
    pub schedules: u64,
    /// Divisor for the sizes of the steps in which snapshots are produced, sent and loaded.
    pub scale: usize,
    /// Whether each step of a data node is followed by a check of what a power failure would leave (W27).
    pub checks_files: bool,
    /// Number of nodes that begin with a snapshot.
    pub seeded_nodes: usize,
    /// That snapshot has the replication id and the epoch of another group.
    pub copies_snapshot: bool,
    /// The run begins with situations in which the rules of witnesses matter.
    pub tests_witnesses: bool,
    /// The run has only a stop of all members of a group, and their start one after the other.
    pub starts_in_order: bool,
    /// The nodes have host names, and the run begins with failures of the name server.
    pub has_names: bool,
    /// The run begins with partitions while the addresses of the sentinels lead to others.
    pub has_wrong_addresses: bool,
    /// Whether the group has a standby besides its nodes.
    pub has_standby: bool,
    /// Whether primaries are cut off and rejoin before the random faults.
    pub tests_rejoins: bool,
    /// Whether an operator changes directives and users, instead of the random faults.
    pub tests_settings: bool,
    /// Whether the members of the first group or shard are busy for seconds before the random faults.
    pub tests_busy: bool,
    /// Disks become slow before the random faults.
    pub tests_laggards: bool,
    /// Whether an operator removes hosts, instead of the random faults.
    pub tests_removals: bool,
    /// Whether an operator attaches, stops and replaces nodes, during the random faults.
    pub tests_habits: bool,
    /// Whether the run compares the doctor's report with what happens, instead of injecting random faults.
    pub tests_advice: bool,
    /// Whether the clients are applications behind proxies.
    pub has_proxies: bool,
    /// Two groups of their own take the place of the hosts, and only the seed of the plan counts.
    pub has_twins: bool,
    /// An operator moves slots between the shards while the faults are injected.
    pub moves_slots: bool,
    /// The sentinels may replace a primary without an injected fault, because a slow sync takes longer than they wait.
    pub fails_over_early: bool,
    /// What happens to a cluster in place of random faults.
    pub mishap: Option<Mishap>,
    /// Whether data nodes have a planted bug that the simulator must find. Never set by a seed.
    pub canary: bool,
}

/// Network behaviour without faults.
#[derive(Clone, Copy, Debug)]
pub struct NetPlan {
    /// Minimum delay of a segment.
    pub latency: Duration,
    /// Maximum random delay in addition.
    pub jitter: Duration,
    /// Probability of losing a segment, in parts per million.
    pub loss_ppm: u64,
    /// Delay until a lost segment is sent again.
    pub resend: Duration,
    /// Probability of splitting sent data, in parts per million.
    pub split_ppm: u64,
    /// Maximum additional delay between data nodes, which are then far from each other but near to all other
    /// hosts.
    pub apart: Duration,
    /// Bytes in transit that a kernel buffers for a sender.
    pub buffer: usize,
}

/// Disk behaviour without faults.
#[derive(Clone, Copy, Debug)]
pub struct DiskPlan {
    /// Minimum duration of a durable write.
    pub fsync: Duration,
    /// Maximum random duration in addition.
    pub jitter: Duration,
    /// Probability that a write takes a hundred times as long, in parts per million.
    pub slow_ppm: u64,
}

impl DiskPlan {
    /// Draws the duration of a durable write.
    pub(crate) fn draw(self, rng: &mut Rng) -> Duration {
        let takes = self.fsync + rng.between(Duration::ZERO, self.jitter);
        if rng.chance(self.slow_ppm, 1_000_000) { takes * 100 } else { takes }
    }
}

/// Clock behaviour without faults.
#[derive(Clone, Copy, Debug)]
pub struct ClockPlan {
    /// Maximum drift of monotonic clocks, in parts per million.
    pub drift_ppm: u64,
    /// Maximum offset of wall clocks.
    pub skew: Duration,
}

/// A kind of fault.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FaultKind {
    /// A process is killed and restarted; its disk is unchanged.
    Kill,
    /// A host loses power and restarts; data that was not synced may be lost.
    Power,
    /// A data node restarts with an empty disk.
    Wipe,
    /// A process is stopped (SIGSTOP) and resumes later.
    Pause,
    /// One host is isolated from all others.
    Isolate,
    /// The network splits into two parts.
    Split,
    /// Two hosts cannot reach each other.
    Pair,
    /// One host can either only send or only receive.
    OneWay,
    /// A wall clock jumps.
    ClockJump,
    /// Some writes to a disk fail.
    DiskErrors,
    /// A disk is full.
    DiskFull,
    /// The disk of a data node, usually the primary, is full, almost full or faulty. That alone must lose nothing.
    NodeDisk,
    /// The network is slow.
    SlowNet,
    /// A connection is reset.
    Reset,
    /// The operator requests a switchover. Not a fault: it must lose nothing.
    Switchover,
    /// Sentinels cannot reach each other, only the data nodes.
    Quarrel,
    /// Operators request `FAILOVER FORCE` at one sentinel, or at two at once.
    Force,
    /// The operator requests a snapshot file. Not a fault either.
    Save,
    /// Data nodes receive forged orders in a leader's name, which they must reject.
    Impostor,
    /// The primary is isolated with most clients; when it returns, the new primary crashes.
    Relapse,
    /// The primary and one replica lose the other nodes, which elect a primary. Clients reach all nodes.
    Secession,
    /// The primary's process is killed and restarted.
    Restart,
    /// A leader begins an election.
    Elect,
    /// All data nodes lose power at once.
    Outage,
    /// A data node is killed, and loses power just after its restart.
    Aftershock,
    /// A data node restarts without its append-only file.
    LoseLog,
    /// The files of a running data node are copied; the next time, it restarts with that copy.
    Rollback,
    /// The operator changes `appendfsync` of a data node.
    ChangeFsync,
    /// A data node is shut down and restarted.
    Shutdown,
    /// A data node restarts without its state file.
    LoseState,
    /// The files of a running data node are copied; the next time, it restarts with a part of that copy.
    PutBack,
    /// A data node ends, and a byte of its last write changes on the disk. If it refuses to start, an operator cuts the
    /// file.
    Damage,
    /// An operator or a Redis sentinel sends `REPLICAOF` to a data node.
    ReplicaOf,
    /// Exactly one of the next calls of a data node to its disk fails.
    DiskErrorOnce,
    /// Operators send `BGREWRITEAOF` and `BGSAVE`.
    Rewrite,
    /// The replicas need a full resync.
    Resync,
    /// Operators change `appendonly` and `appendfsync`.
    ChangeFiles,
    /// Operators change `dir`.
    ChangeDir,
    /// Operators turn `quorum-commit` off and on.
    ChangeQuorum,
    /// Operators send `FLUSHALL`.
    Flush,
    /// A sentinel restarts without its record as a witness, but with the rest of its file.
    ForgetWitness,
    /// Two data nodes restart with each other's address.
    Exchange,
    /// The sentinels of a group restart with their initial files.
    Regenerate,
    /// An operator restores a backup, or the data of a running node.
    Restore,
    /// An operator sends `SENTINEL FAILOVER ... ACCEPT-LOSS`.
    AcceptLoss,
}

impl FaultKind {
    const ALL: [FaultKind; 14] = [
        FaultKind::Kill,
        FaultKind::Power,
        FaultKind::Wipe,
        FaultKind::Pause,
        FaultKind::Isolate,
        FaultKind::Split,
        FaultKind::Pair,
        FaultKind::OneWay,
        FaultKind::ClockJump,
        FaultKind::DiskErrors,
        FaultKind::DiskFull,
        FaultKind::SlowNet,
        FaultKind::Reset,
        FaultKind::Switchover,
    ];
}

/// Kinds, frequency and duration of faults.
#[derive(Clone, Debug)]
pub struct FaultPlan {
    /// The kinds that are injected; empty for a run without faults.
    pub kinds: Vec<FaultKind>,
    /// Average time between two faults.
    pub every: Duration,
    /// Maximum duration of a fault.
    pub lasts: Duration,
    /// Maximum number of simultaneous faults.
    pub at_once: usize,
}

impl FaultKind {
    /// Whether this is an operation that must lose nothing.
    #[must_use]
    pub fn is_harmless(self) -> bool {
        matches!(self, FaultKind::Switchover | FaultKind::Save | FaultKind::Impostor | FaultKind::NodeDisk)
    }
}

impl FaultKind {
    /// Whether writes to a disk fail.
    pub(crate) fn is_of_disk(self) -> bool {
        matches!(
            self,
            FaultKind::DiskErrors | FaultKind::DiskFull | FaultKind::DiskErrorOnce | FaultKind::NodeDisk
        )
    }
}

impl FaultPlan {
    /// Whether only operations are injected that must lose nothing.
    #[must_use]
    pub fn is_harmless(&self) -> bool {
        self.kinds.iter().all(|k| k.is_harmless())
    }
}

/// Directives of nodes and sentinels.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// `quorum` of `sentinel monitor`.
    pub quorum: usize,
    /// `down-after-milliseconds`.
    pub down_after: u64,
    /// `failover-timeout`.
    pub failover_timeout: u64,
    /// `parallel-syncs`.
    pub parallel_syncs: u64,
    /// `silent-after-milliseconds`.
    pub silent_after: u64,
    /// `fast-crash-detection`.
    pub fast_crash: bool,
    /// `pick-policy majority` instead of `best-effort`.
    pub majority: bool,
    /// `quorum-commit`: no acknowledged write may be lost.
    pub commits: bool,
    /// That setting is `auto` instead of `yes`.
    pub is_auto: bool,
    /// `quorum-commit-lease`
    pub lease: u64,
    /// `replica-reads`
    pub replica_reads: &'static str,
    /// `repl-compression`
    pub compression: &'static str,
    /// Whether restarted primaries resume by themselves after a timeout (`primary-resume-timeout`).
    pub resumes: bool,
    /// `repl-backlog-size`.
    pub backlog: u64,
    /// `min-replicas-to-write`.
    pub min_replicas: u64,
    /// `repl-diskless-load`.
    pub load: &'static str,
    /// `repl-diskless-sync-delay`, in seconds.
    pub sync_delay: u64,
    /// `appendfsync`: nodes write an append-only file; empty for `appendonly no`.
    pub fsync: &'static str,
    /// `save`: nodes write snapshot files, and restart from them.
    pub save: &'static str,
    /// `client-output-buffer-limit` of replicas: hard, soft, seconds.
    pub replica_limit: [&'static str; 3],
}

/// The default `client-output-buffer-limit` of replicas.
const DEFAULT_REPLICA_LIMIT: [&str; 3] = ["256mb", "64mb", "60"];

/// `min-replicas-max-lag`, in seconds.
pub(crate) const MAX_LAG: u64 = 2;

/// Client operations.
#[derive(Clone, Copy, Debug)]
pub struct WorkPlan {
    /// Number of keys per client, for single keys and for pairs.
    pub keys: u64,
    /// Maximum pause between two operations.
    pub think: Duration,
    /// Timeout for replies.
    pub timeout: Duration,
    /// Maximum padding of a value in bytes.
    pub padding: u64,
    /// Number of acknowledgements for `WAIT`.
    pub wait: usize,
    /// Whether every write is followed by `WAIT`; else about one in five.
    pub confirming: bool,
    /// Whether the clients also change common data that exists from the start.
    pub shared_data: bool,
    /// Whether that data has JSON documents and Bloom filters.
    pub modules: bool,
    /// Whether the clients also create keys and delete them again.
    pub deletes: bool,
    /// Whether clients also read what others write.
    pub reads_all: bool,
    /// Number of the first client that only reads what others write.
    pub first_reader: usize,
    /// Number of the first client that reads from any member; the one after the readers subscribes there.
    pub first_member_reader: usize,
    /// Whether these reads must not be outdated.
    pub members_are_current: bool,
    /// Whether some transactions use a second database, which the last node lacks. It cannot apply them, like a node of
    /// an older version.
    pub second_database: bool,
}

impl Plan {
    /// Returns the plan of a seed.
    #[must_use]
    pub fn of(seed: u64) -> Plan {
        let mut plan = Plan::plain(seed);
        harden(&mut plan, &mut Rng::from_seed(seed ^ 0x5afe));
        plan
    }

    /// Returns the plan of a seed without snapshot files, low buffer limits and strict
    /// `min-replicas-to-write`.
    #[must_use]
    pub fn plain(seed: u64) -> Plan {
        let mut rng = Rng::from_seed(seed);
        let r = &mut rng;
        let nodes = *pick(r, &[2, 3, 3, 3, 4, 5]);
        let sentinels = *pick(r, &[1, 2, 3, 3, 3, 3, 4, 5]);
        let mut plan = Plan {
            seed,
            nodes,
            sentinels,
            shards: 0,
            groups: 1,
            clients: 1 + r.below(3) as usize,
            trouble: r.between(ms(5_000), ms(20_000)),
            net: net(r),
            disk: disk(r),
            clocks: clocks(r),
            faults: faults(r),
            settings: settings(r, nodes, sentinels),
            work: WorkPlan {
                keys: 1 + r.below(4),
                think: *pick(r, &[ms(5), ms(30), ms(100)]),
                timeout: *pick(r, &[ms(500), ms(2_000)]),
                padding: *pick(r, &[0, 0, 100, 2_000]),
                wait: nodes / 2,
                confirming: false,
                shared_data: false,
                modules: false,
                deletes: false,
                reads_all: false,
                first_reader: usize::MAX,
                first_member_reader: usize::MAX,
                members_are_current: false,
                second_database: false,
            },
            schedules: 0,
            scale: 1,
            checks_files: false,
            seeded_nodes: 0,
            copies_snapshot: false,
            tests_witnesses: false,
            starts_in_order: false,
            has_names: false,
            has_wrong_addresses: false,
            has_standby: false,
            tests_rejoins: false,
            tests_settings: false,
            tests_busy: false,
            tests_laggards: false,
            tests_removals: false,
            tests_habits: false,
            tests_advice: false,
            has_proxies: false,
            has_twins: false,
            moves_slots: false,
            fails_over_early: false,
            mishap: None,
            canary: false,
        };
        // A single lost packet must not count as a failure of the node.
        if plan.net.loss_ppm > 0 {
            plan.settings.down_after = plan.settings.down_after.max(1_000);
        }
        plan
    }
}

impl Plan {
    /// Whether no fault may lose an acknowledged write: the group replies when a majority has it, or the only node when it
    /// is durable.
    pub(crate) fn keeps_acknowledged(&self) -> bool {
        (self.settings.commits || self.nodes == 1 && self.syncs_always()) && !self.has(FaultKind::Flush)
    }

    /// Whether all nodes have `appendfsync always` during the whole run.
    pub(crate) fn syncs_always(&self) -> bool {
        self.settings.fsync == "always"
            && !self.has(FaultKind::ChangeFiles)
            && !self.has(FaultKind::ChangeFsync)
    }

    /// Whether this kind of fault is injected.
    pub(crate) fn has(&self, kind: FaultKind) -> bool {
        self.faults.kinds.contains(&kind)
    }

    /// Whether the group must recover without an operator: its members sync every entry and lose no files, or are only
    /// shut down.
    pub(crate) fn keeps_votes(&self) -> bool {
        use FaultKind::{ChangeDir, Damage, LoseLog, LoseState, Rollback, Wipe};
        let loses_entries = self
            .faults
            .kinds
            .iter()
            .any(|kind| matches!(kind, Wipe | LoseLog | LoseState | Rollback | ChangeDir | Damage));
        let stops_cleanly = self.faults.kinds == [FaultKind::Shutdown];
        self.settings.commits && (stops_cleanly || self.syncs_always() && !loses_entries)
    }

    /// In every sixteenth plan, lets the first node or all of them begin with the snapshot of another group.
    pub(crate) fn copy_snapshot(&mut self) {
        if self.seed % 16 == 15 {
            (self.copies_snapshot, self.seeded_nodes) = (true, [1, self.nodes][self.seed as usize / 16 % 2]);
        }
    }

    /// Turns on append-only files, in some plans with faulty disks.
    pub(crate) fn write_append_only(&mut self) {
        self.settings.fsync = ["always", "everysec", "always", "no"][self.seed as usize % 4];
        if self.seed.is_multiple_of(3) {
            self.faults.kinds.extend([FaultKind::DiskErrors, FaultKind::DiskFull]);
        }
    }

    /// Adds data to start with, and makes it count as a large amount: snapshots take many steps, and slow links delay
    /// them.
    pub(crate) fn scale_down(&mut self) {
        self.scale = 256;
        self.net.buffer = 4 * 1024;
        self.work.shared_data = true;
    }
}

fn pick<'a, T>(r: &mut Rng, items: &'a [T]) -> &'a T {
    &items[r.below(items.len() as u64) as usize]
}

fn net(r: &mut Rng) -> NetPlan {
    NetPlan {
        latency: *pick(r, &[Duration::from_micros(50), Duration::from_micros(500), ms(3)]),
        jitter: *pick(r, &[Duration::from_micros(20), ms(1), ms(10)]),
        loss_ppm: *pick(r, &[0, 0, 1_000, 20_000]),
        resend: ms(200),
        split_ppm: *pick(r, &[0, 50_000, 500_000]),
        apart: Duration::ZERO,
        buffer: 64 * 1024,
    }
}

fn disk(r: &mut Rng) -> DiskPlan {
    DiskPlan {
        fsync: *pick(r, &[Duration::from_micros(100), ms(1), ms(5)]),
        jitter: *pick(r, &[Duration::from_micros(50), ms(5)]),
        slow_ppm: *pick(r, &[0, 0, 10_000, 100_000]),
    }
}

fn clocks(r: &mut Rng) -> ClockPlan {
    ClockPlan { drift_ppm: *pick(r, &[0, 100, 2_000]), skew: *pick(r, &[ms(0), ms(50), ms(60_000)]) }
}

fn faults(r: &mut Rng) -> FaultPlan {
    let kinds = match r.below(8) {
        0 => Vec::new(),
        1 => vec![FaultKind::Switchover],
        2 => vec![*pick(r, &FaultKind::ALL)],
        _ => FaultKind::ALL.into_iter().filter(|_| r.chance(1, 3)).collect(),
    };
    FaultPlan {
        kinds,
        every: *pick(r, &[ms(500), ms(2_000), ms(5_000)]),
        lasts: *pick(r, &[ms(300), ms(3_000), ms(8_000)]),
        at_once: *pick(r, &[1, 1, 2, 4]),
    }
}

fn settings(r: &mut Rng, nodes: usize, sentinels: usize) -> Settings {
    let majority = sentinels / 2 + 1;
    Settings {
        quorum: if r.chance(1, 5) { 1 + r.below(sentinels as u64) as usize } else { majority },
        down_after: *pick(r, &[200, 1_000, 2_000]),
        failover_timeout: *pick(r, &[3_000, 10_000]),
        parallel_syncs: 1 + r.below(3),
        silent_after: 0,
        fast_crash: r.chance(3, 4),
        majority: r.chance(1, 3),
        commits: false,
        is_auto: false,
        lease: 0,
        replica_reads: "local",
        compression: "no",
        resumes: false,
        backlog: *pick(r, &[16 * 1024, 64 * 1024, 1024 * 1024]),
        min_replicas: if nodes > 2 && r.chance(1, 4) { 1 } else { 0 },
        load: if r.chance(1, 2) { "swapdb" } else { "disabled" },
        sync_delay: *pick(r, &[0, 0, 1]),
        fsync: "",
        save: "",
        replica_limit: DEFAULT_REPLICA_LIMIT,
    }
}

/// Adds snapshot files, low buffer limits, strict `min-replicas-to-write` and quorum commit to some plans.
fn harden(plan: &mut Plan, r: &mut Rng) {
    let s = &mut plan.settings;
    s.save = *pick(r, &["", "", "1 1", "2 100"]);
    s.replica_limit = *pick(r, &[DEFAULT_REPLICA_LIMIT, DEFAULT_REPLICA_LIMIT, ["128kb", "32kb", "1"]]);
    if r.chance(1, 4) {
        s.load = "flush-before-load";
    }
    if r.chance(1, 8) {
        s.min_replicas = plan.nodes as u64 - 1;
    }
    let kinds = &mut plan.faults.kinds;
    if !kinds.is_empty() && r.chance(1, 4) {
        kinds.push(FaultKind::Save);
    }
    if !plan.faults.is_harmless() && r.chance(1, 4) {
        plan.faults.kinds.push(FaultKind::Force);
    }
    if !plan.faults.is_harmless() && r.chance(1, 8) {
        plan.faults.kinds.push(FaultKind::Relapse);
    }
    if !plan.faults.kinds.is_empty() && r.chance(1, 8) {
        plan.faults.kinds.push(FaultKind::Impostor);
    }
    plan.settings.resumes = !plan.settings.majority && r.chance(1, 2);
    if r.chance(1, 4) {
        plan.scale_down();
    }
    plan.settings.commits = plan.settings.majority && r.chance(1, 2);
}
