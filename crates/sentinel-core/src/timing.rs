//! Periods, timeouts and limits.

use std::time::Duration;
use tanist_protocol::MAX_RECONNECT_PAUSE;

const fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

/// Periods that `SENTINEL DEBUG` shows and changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Timing {
    /// Between two `INFO` commands to a node. Events trigger additional ones.
    pub(crate) info_period: Duration,
    /// Maximum time between two `PING` commands to an instance.
    pub(crate) ping_period: Duration,
    /// Between two requests to the other sentinels while a primary is down.
    pub(crate) ask_period: Duration,
    /// Between two hello messages. Changes trigger additional ones.
    pub(crate) publish_period: Duration,
    /// `down-after-milliseconds` of a new group.
    pub(crate) default_down_after: Duration,
    /// `failover-timeout` of a new group.
    pub(crate) default_failover_timeout: Duration,
    /// A wakeup this late starts TILT mode: the process was suspended and its state is outdated.
    pub(crate) tilt_trigger: Duration,
    /// Duration of TILT mode, in which nothing is decided.
    pub(crate) tilt_period: Duration,
    /// A replica that does not follow the new primary after this time is reconfigured again.
    pub(crate) slave_reconf_timeout: Duration,
    /// Minimum age of a link without replies before it is replaced.
    pub(crate) min_link_reconnect_period: Duration,
    /// Minimum duration of an election before it counts as lost; the actual one is random, up to twice this.
    pub(crate) election_timeout: Duration,
    /// A script that runs longer is killed.
    pub(crate) script_max_runtime: Duration,
    /// Delay before a failed script is run again; doubled with each attempt.
    pub(crate) script_retry_delay: Duration,
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            info_period: ms(2_000),
            ping_period: ms(1_000),
            ask_period: ms(1_000),
            publish_period: ms(2_000),
            default_down_after: ms(30_000),
            default_failover_timeout: ms(180_000),
            tilt_trigger: ms(2_000),
            tilt_period: ms(1_000),
            slave_reconf_timeout: ms(10_000),
            min_link_reconnect_period: ms(15_000),
            election_timeout: ms(500),
            script_max_runtime: ms(60_000),
            script_retry_delay: ms(30_000),
        }
    }
}

impl Timing {
    /// Returns the fields with their names in `SENTINEL DEBUG`, in its order.
    pub(crate) fn fields(&mut self) -> [(&'static str, &mut Duration); 13] {
        [
            ("info-period", &mut self.info_period),
            ("ping-period", &mut self.ping_period),
            ("ask-period", &mut self.ask_period),
            ("publish-period", &mut self.publish_period),
            ("default-down-after", &mut self.default_down_after),
            ("default-failover-timeout", &mut self.default_failover_timeout),
            ("tilt-trigger", &mut self.tilt_trigger),
            ("tilt-period", &mut self.tilt_period),
            ("slave-reconf-timeout", &mut self.slave_reconf_timeout),
            ("min-link-reconnect-period", &mut self.min_link_reconnect_period),
            ("election-timeout", &mut self.election_timeout),
            ("script-max-runtime", &mut self.script_max_runtime),
            ("script-retry-delay", &mut self.script_retry_delay),
        ]
    }
}

/// A wakeup this late is subtracted from the silence of the instances.
pub(crate) const LATE_WAKEUP: Duration = ms(20);
/// If all nodes have restarted and none may vote, the one with the most data is promoted after this time
/// without a primary.
pub(crate) const LAST_RESORT: Duration = ms(3_000);
/// The same once a majority of the nodes has been reachable for this time: the others may be starting.
pub(crate) const LAST_RESORT_OF_MAJORITY: Duration = ms(1_000);
/// Time without a primary after which restarted members of quorum commit are kept idle. An ordinary failover is over by then.
pub(crate) const IDLE_DELAY: Duration = ms(3_000);
/// Time for which a sentinel without a record of its group waits for the former replicas of a restarted primary.
pub(crate) const FORMER_REPLICAS_TIMEOUT: Duration = ms(60_000);
/// For this time after our start, a refused connection may mean that the instance is starting too.
pub(crate) const START_GRACE: Duration = ms(1_000);
/// Between two requests to the other sentinels while the primary is down for us but not for a quorum.
pub(crate) const ASK_INTERVAL: Duration = ms(100);
/// Between two `INFO` commands to nodes that take part in a failover.
pub(crate) const INFO_BUSY: Duration = ms(1_000);
/// Between two `INFO` commands to replicas that are being moved to a new primary.
pub(crate) const INFO_REPOINT: Duration = ms(50);
/// Between two `INFO` commands to nodes that follow the wrong primary.
pub(crate) const INFO_MISPLACED: Duration = ms(250);
/// Between two requests to nodes that a failover waits for.
pub(crate) const RECHECK_INTERVAL: Duration = ms(5);
/// How long a leader waits for replicas to process what a crashed primary had sent them.
pub(crate) const REPLICA_DRAIN: Duration = ms(100);
/// The same while they still read from it.
pub(crate) const MAX_REPLICA_DRAIN: Duration = ms(800);
/// How long a switchover waits until its target, which was a spare, is a member of quorum commit.
pub(crate) const ADMISSION: Duration = ms(2_000);
/// How long a leader waits for more nodes to respond once it has enough candidates.
pub(crate) const STATUS_GRACE: Duration = ms(200);
/// Maximum time for which a node may refuse to take part in an election because of a lease.
pub(crate) const MAX_LEASE: Duration = ms(1_001);
/// Minimum time for which `ACCEPT-LOSS` is repeated. With slow disks, several attempts pass until the timeouts have grown.
pub(crate) const MIN_REQUEST_TIMEOUT: Duration = ms(60_000);
/// Timeout of a promotion.
pub(crate) const PROMOTION: Duration = ms(2_000);
/// How long a leader waits at most for the promise of a node that is restored or has the most data.
pub(crate) const SLOW_PROMISE: Duration = ms(10_000);
/// Timeout of the durable writes that precede the pause of a planned switchover.
pub(crate) const PREPARE: Duration = ms(5_000);
/// How long nodes keep a prepared epoch.
pub(crate) const PREPARED_TIMEOUT: Duration = ms(10_000);
/// Maximum pause of writes in a planned switchover.
pub(crate) const MAX_WRITE_PAUSE: Duration = ms(2_000);
/// The same for a Redis or Valkey primary, whose pause the leader ends. No fence stops it, so the pause must outlast the
/// promotion.
pub(crate) const CLASSIC_PAUSE: Duration = ms(6_000);
/// Without a majority: how long a replica may follow another primary before it is reconfigured.
pub(crate) const REPAIR_DELAY: Duration = ms(8_000);
/// The same if a majority of the sentinels confirms our configuration.
pub(crate) const REPAIR_DELAY_CONFIRMED: Duration = ms(500);
/// Maximum age of a hello that confirms our configuration.
pub(crate) const HELLO_FRESH: Duration = ms(5_000);
/// A sentinel that has been silent for this long is removed if another one has its address. Longer than any
/// election.
pub(crate) const FORMER_ID_TIMEOUT: Duration = ms(5_000);
/// The same if the two have run at the same time. Only the time in which the hellos on all nodes have arrived counts.
pub(crate) const SHARED_ADDRESS_TIMEOUT: Duration = ms(10_000);
/// All sentinels have found a replica within this time. Those of Redis read the list of the primary every ten seconds.
pub(crate) const DISCOVERY_TIMEOUT: Duration = ms(12_000);
/// Time in which the replicas of a former primary reconnect to it, after it has begun to follow its successor.
pub(crate) const LEFT_REPLICAS_TIMEOUT: Duration = ms(30_000);
/// The last hello of a stopped sentinel can arrive this long after its successor has started.
pub(crate) const LATE_HELLO: Duration = ms(1_000);
/// Delay between sentinels that detect the same failure: the first in rank starts an election at once, each
/// further one this much later. Long enough for the first to save its vote and get those of the others.
pub(crate) const RANK_STEP: Duration = ms(50);
/// How long the leader that has our vote may take to reassign an idle primary before we do.
pub(crate) const PEER_LEADER_GRACE: Duration = ms(1_000);
/// How long too few sentinels may be reachable before this is logged.
pub(crate) const FEW_SENTINELS: Duration = ms(5_000);
/// How long a failover waits for the effect of `SCRIPT KILL`.
pub(crate) const SCRIPT_KILL: Duration = ms(500);
/// The time between two PINGs to a node while its script is being killed.
pub(crate) const SCRIPT_KILL_PING: Duration = ms(50);
/// Maximum time that replies wait for the disk.
pub(crate) const DISK_TIMEOUT: Duration = ms(1_000);
/// How long a sentinel without a record of its votes does not vote after its start. Longer than an election,
/// which takes one second here and ten in Redis.
pub(crate) const ABSTENTION: Duration = ms(11_000);
/// Time to reach a primary that another sentinel has promoted beyond a partition, unless `down-after-milliseconds` is less.
pub(crate) const ADOPTION_TIMEOUT: Duration = ms(2_000);
/// Pause between two attempts to reach a removed node, besides the delay of any new connection.
pub(crate) const NOTICE_PERIOD: Duration = ms(1_000);
/// Maximum time that the node at a removed address may take for its replies.
pub(crate) const NOTICE_TIMEOUT: Duration = ms(10_000);
/// A refusal of a removed node is reported for this long, so that the report ends when the node is gone.
pub(crate) const NOTICE_REFUSAL_TTL: Duration = ms(5_000);
/// Maximum time for which an excluded sentinel stays to demote the primary of the removed hosts. After a partition, that takes
/// new connections, a hello, and up to [`REPAIR_DELAY`].
pub(crate) const LEAVE_TIMEOUT: Duration = ms(30_000);
/// Time without a majority of the sentinels after which a primary without its own majority is no longer named. It is longer
/// than the period of `PING`, and shorter than the time after which that primary disconnects its clients.
pub(crate) const CUT_OFF_TIMEOUT: Duration = ms(1_250);
/// Time after the last reply of those sentinels within which a primary that is cut off too has reported that.
pub(crate) const ISOLATION_REPORT_TIMEOUT: Duration = ms(4_000);
/// Delays before the attempts to open a link.
pub(crate) const RECONNECT: [Duration; 6] = [ms(0), ms(20), ms(50), ms(100), ms(200), MAX_RECONNECT_PAUSE];
/// A connection that ends sooner does not show that the instance works.
pub(crate) const BRIEF_CONNECTION: Duration = ms(100);
/// So many connections in a row must end without a reply before a primary is suspected to be gone.
pub(crate) const MIN_CLOSURES: u32 = 3;
/// Minimum time from the first of those to the last.
pub(crate) const CLOSURES_TIMEOUT: Duration = RECONNECT[1];
/// How long the replicas may take to say whether they hear a primary that is silent for us.
pub(crate) const SECOND_OPINION: Duration = ms(50);
/// Time until a node that has refused a heartbeat gets the next one.
pub(crate) const HEARTBEAT_RETRY: Duration = ms(2_000);
/// Minimum time between two regular reports of a witness. They follow the pings.
pub(crate) const WITNESS_REPORT: Duration = ms(400);
/// Minimum and maximum time between two pings.
pub(crate) const PING_RANGE: (Duration, Duration) = (ms(10), ms(1_000));
/// How long a member may have promised a later epoch than its primary's before a failover repairs that.
pub(crate) const EPOCH_AHEAD_LIMIT: Duration = ms(2_000);
/// Minimum time before the same hint at an instance of another group is logged again.
pub(crate) const FOREIGN_LOG_INTERVAL: Duration = ms(60_000);
/// Minimum time between two lookups of a host name that nodes or sentinels send.
pub(crate) const LOOKUP_INTERVAL: Duration = ms(10_000);
/// Maximum time that a hello or a new replica waits for the lookup of its host name.
pub(crate) const LOOKUP_TIMEOUT: Duration = ms(1_000);
/// Minimum time before an alias of a node is checked again.
pub(crate) const ALIAS_CHECK_INTERVAL: Duration = ms(10_000);
/// How long a restarted classic primary counts as down although it responds.
pub(crate) const RESTART_EVIDENCE_TTL: Duration = ms(10_000);

/// Returns the delay after a failover without candidate or majority, which grows with its `repeats`. An instance that
/// returns ends it.
pub(crate) fn back_off(repeats: u32) -> Duration {
    (ms(500) * (1 << repeats.min(8))).min(ms(10_000))
}

/// Maximum number of times that the timeouts of a failover are doubled.
pub(crate) const MAX_DOUBLINGS: u32 = 5;
/// How long after the start the questions for a primary wait for its first reply.
pub(crate) const FIRST_LOOK: Duration = Duration::from_millis(500);
/// From this number of groups on, periodic requests and writes of the file are batched.
pub(crate) const MANY_GROUPS: u32 = 10;
/// Minimum time between two of those writes, for each group, since each write renders all groups.
pub(crate) const WRITE_PAUSE: Duration = Duration::from_micros(500);
/// Maximum number of nodes per group: forged messages must not exhaust the memory.
pub(crate) const MAX_NODES: usize = 1_024;
/// Maximum number of other sentinels per group.
pub(crate) const MAX_PEERS: usize = 256;
/// Maximum number of unanswered heartbeats on a connection.
pub(crate) const MAX_HEARTBEATS: usize = 32;
/// Maximum number of aliases of a node.
pub(crate) const MAX_ALIASES: usize = 8;
/// Maximum number of cached host names.
pub(crate) const MAX_HOSTS: usize = 1_024;
/// Maximum number of commands of a session that wait for the disk or a name server.
pub(crate) const MAX_QUEUED: usize = 1_024;
/// Maximum number of queued scripts.
pub(crate) const MAX_SCRIPTS: usize = 256;
/// Maximum number of running scripts.
pub(crate) const MAX_RUNNING_SCRIPTS: usize = 16;

const _: () = assert!(PING_RANGE.0.as_millis() > 0);
const _: () = assert!(REPLICA_DRAIN.as_millis() < PROMOTION.as_millis());
const _: () = assert!(
    PREPARED_TIMEOUT.as_millis()
        > (PREPARE.as_millis() + MAX_WRITE_PAUSE.as_millis() + PROMOTION.as_millis())
);
const _: () = assert!(CLASSIC_PAUSE.as_millis() > MAX_WRITE_PAUSE.as_millis() + PROMOTION.as_millis());
const _: () = assert!(STATUS_GRACE.as_millis() < PROMOTION.as_millis());
const _: () = assert!(LAST_RESORT_OF_MAJORITY.as_millis() < LAST_RESORT.as_millis());
const _: () = assert!(REPAIR_DELAY_CONFIRMED.as_millis() < REPAIR_DELAY.as_millis());
