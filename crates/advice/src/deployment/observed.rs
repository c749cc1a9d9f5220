//! What running members report about themselves, and what their hosts show.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tanist_config::Loaded;
use tanist_observation::{ClusterState, Fields, Info, Monitored, SentinelInfo};
use tanist_protocol::{GroupMatch, NodeRole, NodeStatus, SyncRefusal};
use tanist_topology::Endpoint;

use crate::units::Bytes;

/// The state of a running node. A field is `None` or empty if the node was not asked for it, or has refused the command.
#[derive(Clone, Debug, Default)]
pub struct NodeState {
    /// Its `INFO`.
    pub info: Info,
    /// Its reply to `TANIST STATUS`, which Redis and Valkey lack.
    pub status: Option<NodeStatus>,
    /// Its reply to `CONFIG GET`, which also shows the directives that only its own server has.
    pub settings: Fields,
    /// Whether it needs no password.
    pub is_open: bool,
    /// The number of sentinels that are connected to it.
    pub connected_sentinels: usize,
    /// What it reports about its cluster, if it is in cluster mode.
    pub cluster: Option<Arc<ClusterState>>,
    /// Why it has refused to queue a write.
    pub refusal: Option<WriteRefusal>,
    /// For the users that the sentinels report, the commands of a failover that they may not run.
    pub denied_commands: BTreeMap<String, Vec<&'static str>>,
    /// The lines of `ACL LIST`. They have hashes of passwords, so they are only compared.
    pub users: Option<Vec<String>>,
    /// The duration of the slowest command in `SLOWLOG`.
    pub slowest_command: Duration,
    /// The earliest and the latest value by which its clock is ahead of the observer's, in milliseconds.
    pub clock_offset: Option<(i64, i64)>,
    /// The largest output buffer of a client that is no replica.
    pub largest_output: Bytes,
    /// Whether a client runs `MONITOR`.
    pub is_monitored: bool,
    /// The commands for replication and failovers that it lacks, or that the user of the sentinels may not run.
    pub unavailable_commands: Vec<String>,
    /// The commands that change data. Of Redis and Valkey, only those that have not been renamed.
    pub write_commands: Option<BTreeSet<String>>,
    /// The job queue whose keys it has.
    pub queue: Option<&'static str>,
    /// How much its log has grown in a second, if it is a primary.
    pub log_rate: Bytes,
    /// Its `INFO` half a second later, if it has a replica or a primary.
    pub later: Option<Info>,
    /// Only if it runs on the observer's host.
    pub host: Option<NodeHost>,
}

/// Why a primary does not accept a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteRefusal {
    /// It has not replied in time.
    Held,
    /// The error reply, which begins with its code.
    Error(String),
}

impl WriteRefusal {
    /// Whether the primary holds writes, or has reached `maxmemory` or the limit of `min-replicas-to-write`.
    pub(crate) fn is_pause_or_limit(&self) -> bool {
        matches!(self.code(), None | Some("OOM" | "NOREPLICAS"))
    }

    /// Returns the code of the error, if the primary has replied.
    pub(crate) fn code(&self) -> Option<&str> {
        match self {
            WriteRefusal::Held => None,
            WriteRefusal::Error(error) => error.split(' ').next(),
        }
    }
}

/// What only the host of a node shows.
#[derive(Clone, Debug, Default)]
pub struct NodeHost {
    /// Its configuration file, if it has one that could be read.
    pub file: Option<Loaded>,
    /// The device and the inode of that file.
    pub file_id: Option<(u64, u64)>,
    /// Whether that file names another `dir` than the one that it uses.
    pub has_left_dir: bool,
    /// Whether it is a node of Tanist whose `dir` no longer leads to its working directory.
    pub has_moved_dir: bool,
    /// Whether its file says where `dir` is, wherever the process is started.
    pub names_its_dir: bool,
    /// The device and the inode of its `dir`.
    pub dir_id: Option<(u64, u64)>,
    /// Whether it cannot create files there.
    pub has_read_only_dir: bool,
    /// Whether it is a node of Tanist without a state file, by which it would remember its replicas.
    pub lacks_state_file: bool,
    /// Whether its `dbfilename` exists, and is not older than what it has loaded.
    pub has_snapshot: bool,
    /// Whether it lacks its manifest, or a file in that, or appends to another one, and has no single append-only file of Redis before 7.
    pub lacks_append_only_file: bool,
    /// Whether its server would refuse its configuration file, or not find it.
    pub has_invalid_line: bool,
    /// The directive or the description of other files that its next start would need and could not use.
    pub missing_file: Option<&'static str>,
    /// Whether its configuration file, or one that it includes, was changed after its start.
    pub has_newer_file: bool,
    /// Whether its `dir` or its `cluster-config-file` is in memory, as on tmpfs.
    pub has_volatile_dir: bool,
    /// Whether its `dir` is in the writable layer of a container.
    pub has_dir_in_overlay: bool,
    /// Whether `vm.overcommit_memory` is other than 1.
    pub limits_commit: bool,
    /// Whether transparent huge pages are always on.
    pub has_huge_pages: bool,
    /// The memory limit of its control group.
    pub memory_limit: Option<Bytes>,
}

/// The state of a running sentinel.
#[derive(Clone, Debug, Default)]
pub struct SentinelState {
    /// Its `INFO`, unless the user may not read that.
    pub info: Option<SentinelInfo>,
    /// Its description of the group.
    pub group: Monitored,
    /// The primary that it names to clients.
    pub named: Option<String>,
    /// The number of sentinels that can vote by its `CKQUORUM`, with itself.
    pub votes: Option<usize>,
    /// The primary, the replicas and the other sentinels in its lists.
    pub listed: Vec<Listed>,
    /// The number of replicas that it monitors, including those that it does not list.
    pub replicas: usize,
    /// Why it cannot replace or keep its file. Only its host shows that.
    pub file_problem: Option<String>,
}

/// A member in the lists of a sentinel.
#[derive(Clone, Debug, Default)]
pub struct Listed {
    /// Its address.
    pub name: String,
    /// Whether it is another sentinel.
    pub is_sentinel: bool,
    /// Its flags, such as `s_down,slave`.
    pub flags: String,
    /// Whether it has one of the flags `s_down` and `disconnected`.
    pub is_unusable: bool,
    /// The error with which it has rejected a login or a command of the sentinel.
    pub refusal: Option<String>,
    /// The address that another sentinel announces, if its hellos arrive but it does not reply there.
    pub unreached_at: Option<String>,
}

impl NodeState {
    /// Returns the name of its group, which a node of Tanist stores in its first election.
    #[must_use]
    pub fn group(&self) -> Option<&str> {
        self.status.as_ref().map(|status| status.group.as_str()).filter(|name| !name.is_empty())
    }

    /// Returns the primary of a replica.
    pub fn follows(&self) -> Option<Endpoint> {
        self.info.primary().filter(|at| at.port != 0 && self.info.is_replica)
    }

    /// After `tanist leave`: returns the host that had the primary of its former group.
    pub fn detached_from(&self) -> Option<String> {
        let is_replica = self.info.tanist_role == Some(NodeRole::Replica);
        self.info.primary().filter(|at| at.port == 0 && is_replica).map(|at| at.host)
    }

    /// Whether it has keys or functions, or is loading some.
    pub fn has_data(&self) -> bool {
        self.info.is_loading || self.info.has_data()
    }

    /// Whether a replica is connected to it.
    pub fn has_replicas(&self) -> bool {
        self.info.connected_replicas > 0
    }

    /// Whether it is a node of Tanist without a past in any group.
    pub fn is_blank(&self) -> bool {
        self.status.as_ref().is_some_and(|status| !tanist_recovery::trust::has_data_of_group(status))
    }

    /// Returns the epoch that it has promised. It refuses a primary of an earlier one.
    pub(crate) fn promised(&self) -> u64 {
        self.status.as_ref().map_or(0, |status| status.promised.epoch.0)
    }

    /// Returns why it refuses to copy the node at the address of its primary.
    pub(crate) fn sync_refusal(&self) -> Option<SyncRefusal> {
        self.status.as_ref()?.sync_refusal
    }

    pub(crate) fn group_match(&self, other: &NodeState) -> GroupMatch {
        let [own, other] = [self, other].map(|node| node.status.as_ref()?.identity);
        GroupMatch::between(own, other)
    }

    /// Whether its log is a part or a branch of the other node's log, at most one promotion ago, and not of another group.
    pub(crate) fn shares_log_with(&self, other: &NodeState) -> bool {
        self.group_match(other) != GroupMatch::Foreign && self.info.log.branches_from(&other.info.log)
    }

    /// Whether the two are of one group. Without sealed ids, their logs must have a common beginning.
    pub(crate) fn is_related_to(&self, other: &NodeState) -> bool {
        match self.group_match(other) {
            GroupMatch::Unknown => self.info.log.is_related_to(&other.info.log),
            group_match => group_match == GroupMatch::Same,
        }
    }

    /// Whether it has this id among the members of quorum commit.
    pub(crate) fn has_id(&self, id: &str) -> bool {
        self.status.as_ref().is_some_and(|status| status.node_id.to_string() == id)
    }

    /// Returns the addresses of the connected replicas, as they announce them.
    pub fn replicas(&self) -> impl Iterator<Item = String> {
        self.info.real_replicas().map(|replica| replica.address.to_string())
    }

    /// The same without those that have stopped acknowledging, as a frozen one does.
    pub(crate) fn acknowledging_replicas(&self) -> impl Iterator<Item = String> {
        let recent = self.info.real_replicas().filter(|replica| replica.lag_seconds <= Some(1));
        recent.map(|replica| replica.address.to_string())
    }
}

impl Listed {
    /// Returns its host and its port.
    pub fn address(&self) -> Option<Endpoint> {
        let (host, port) = self.name.rsplit_once(':')?;
        Some(Endpoint::new(host, port.parse().ok()?))
    }
}

impl SentinelState {
    /// Iterates over the other sentinels in its list.
    pub fn peers(&self) -> impl Iterator<Item = &Listed> {
        self.listed.iter().filter(|listed| listed.is_sentinel)
    }

    /// Iterates over the addresses of the replicas in its list.
    pub fn listed_replicas(&self) -> impl Iterator<Item = Endpoint> {
        self.listed.iter().skip(1).filter(|listed| !listed.is_sentinel).filter_map(Listed::address)
    }

    /// Returns its user on the nodes, which is empty without a password; `None` if it does not report that.
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        self.info.as_ref()?.users.get(&self.group.name).map(String::as_str)
    }

    /// Whether it reports that it cannot store a vote.
    #[must_use]
    pub fn has_disk_fault(&self) -> bool {
        self.info.as_ref().is_some_and(|info| info.process.has_disk_fault())
    }
}
