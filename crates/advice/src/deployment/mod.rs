//! The members of a group or a cluster, where they run, and their settings.

mod absent;
mod auto;
mod comparison;
mod files;
mod links;
mod logins;
mod observed;
mod sync;
mod topology;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tanist_config::ServerConfig;
use tanist_config::choice::{AppendFsync, Choice, MaxmemoryPolicy, QuorumCommit, ReplicaReads};
use tanist_observation::{Absence, Cause, Info};
use tanist_protocol::report::FailoverInfo;
use tanist_protocol::{NodeStatus, is_full_list};

use crate::{Invocation, Survey};

pub use comparison::Storage;
pub use files::{MemberFile, missing_for_tls, read_node_file};
pub use observed::{Listed, NodeHost, NodeState, SentinelState, WriteRefusal};
pub(crate) use sync::LAG;
pub use sync::SyncProblem;
pub use tanist_observation::Program;

/// Maximum difference between the clocks of a group's nodes.
pub(crate) const MAX_SKEW: Duration = Duration::from_secs(1);

/// What nodes and sentinels have in common.
#[derive(Clone, Debug, Default)]
pub struct Member {
    /// Its address, or else the name of its file.
    pub name: String,
    /// The name or address of its host.
    pub host: String,
    /// Empty if it is not known.
    pub zone: String,
    /// Its server.
    pub program: Program,
    /// Why it did not reply. Its settings are not known then.
    pub failure: Option<Absence>,
    /// The failovers that it has recorded.
    pub failovers: FailoverInfo,
    /// How a rewrite would break its configuration file, because of what that includes.
    pub unsafe_include: Option<&'static str>,
}

/// A data node.
#[derive(Clone, Debug, Default)]
pub struct Node {
    #[allow(missing_docs)]
    pub member: Member,
    /// The number of its shard, from 0.
    pub shard: usize,
    /// Whether it is the primary now, or the first one of a new deployment.
    pub is_primary: bool,
    /// The address of the node that it follows, if it runs as a replica.
    pub follows: Option<String>,
    /// Its directives. Nodes with the same ones share them.
    pub config: Arc<ServerConfig>,
    /// Whether it has refused `CONFIG GET`, so that `config` has the defaults where `INFO` shows no value.
    pub is_config_hidden: bool,
    /// Whether it runs in a container, whose files no other node sees.
    pub has_own_disk: bool,
    /// Why it does not count as a copy of its primary.
    pub sync_problem: Option<SyncProblem>,
    /// Whether most sentinels lack it, or take it for down.
    pub is_unseen: bool,
    /// Whether the files of its group meet the conditions of its `quorum-commit auto`.
    pub auto_begins: bool,
    /// What it reports, if it runs.
    pub state: Option<NodeState>,
}

/// A sentinel.
#[derive(Clone, Debug, Default)]
pub struct Sentinel {
    #[allow(missing_docs)]
    pub member: Member,
    /// Its settings for the group.
    pub watch: Watch,
    /// Further names under which it monitors the same primary.
    pub other_names: Vec<String>,
    /// The nodes that it lists under any other name than that of this group, each as that name and an address.
    pub other_nodes: Vec<(String, String)>,
    /// Empty if it has none yet.
    pub id: String,
    /// Whether other hosts can direct it without a password.
    pub is_open: bool,
    /// Its user and password on the nodes, which are empty if it has none. Only its file shows them.
    pub node_login: Option<(String, String)>,
    /// The host and the port that its file announces, if it has `announce-ip`.
    pub announced: Option<(String, u16)>,
    /// The commands of the nodes for which its file has other names, with those, in lower case; `None` if the file is not known.
    pub renamed: Option<BTreeMap<String, String>>,
    /// The only password that it accepts, if its file shows one.
    pub own_password: Option<String>,
    /// Its password for the user `default` on the other sentinels, if its file shows that.
    pub peer_password: Option<String>,
    /// The user as which it logs in to the other sentinels, if its file names one.
    pub peer_user: Option<String>,
    /// The user of another sentinel whose requests for votes it would deny.
    pub denies_votes_to: Option<String>,
    /// Why its file keeps it from a failover, as the rest of a sentence about the sentinels.
    pub obstacle: Option<&'static str>,
    /// The number of other sentinels in its file. It counts them for a majority, whether or not they still exist.
    pub saved_peers: usize,
    /// What it reports, if it runs.
    pub state: Option<SentinelState>,
}

/// How a sentinel monitors the group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watch {
    /// The address of the primary.
    pub primary: String,
    /// The number of sentinels that must agree that it is down.
    pub quorum: usize,
    /// `down-after-milliseconds`.
    pub down_after: Duration,
    /// `failover-timeout`.
    pub failover_timeout: Duration,
    /// `silent-after-milliseconds`; zero without heartbeats.
    pub silent_after: Duration,
    /// Whether `stale-view-timeout` is above 0, so that a sentinel of Tanist names no primary without a majority.
    pub hides_stale_view: bool,
    /// `fast-crash-detection`.
    pub detects_crashes: bool,
    /// `parallel-syncs`.
    pub parallel_syncs: i64,
    /// `pick-policy majority`.
    pub picks_by_majority: bool,
}

/// A member that was known before the observation.
#[derive(Clone, Debug)]
pub struct Declared {
    /// Its [`Member::name`].
    pub name: String,
    /// Its name in messages, such as `node-1`.
    pub label: String,
}

/// A group, a cluster or a single node.
#[derive(Clone, Debug, Default)]
pub struct Deployment {
    /// The name of the group on its sentinels.
    pub name: String,
    /// Whether its nodes are in cluster mode.
    pub is_cluster: bool,
    /// Whether it was observed while it ran, and not read from files.
    pub is_running: bool,
    /// The nodes of a group, or of the shards that have slots.
    pub nodes: Vec<Node>,
    /// The nodes of a cluster whose shards have no slots. They can be witnesses.
    pub spare_nodes: Vec<Node>,
    /// The names of the witnesses of each shard whose primary reports them.
    pub witnesses: BTreeMap<usize, Vec<String>>,
    #[allow(missing_docs)]
    pub sentinels: Vec<Sentinel>,
    /// The number of sentinels that are connected to its nodes, whether or not they were found.
    pub connected_sentinels: usize,
    /// The addresses of sentinels that monitor its nodes under another name, and that name.
    pub foreign_sentinels: Vec<(String, String)>,
    /// The groups with another primary for which its own sentinels announce themselves on one of its nodes.
    pub other_groups: BTreeSet<String>,
    /// The members that it must have, if a directory lists them.
    pub declared: Vec<Declared>,
    /// The member that was asked first: its address as it was given, and its name.
    pub entry: Option<(String, String)>,
    /// The name of the member that has replied at each address other than its name.
    pub aliases: BTreeMap<String, String>,
    /// What the nodes of a running cluster report about each other.
    pub survey: Option<Arc<Survey>>,
    /// What the commands in its fixes need to reach it.
    pub invocation: Invocation,
    /// The members whose directives contradict their topology file, each with the reason.
    pub contradictions: Vec<(Member, &'static str)>,
    /// What could not be found out, each as a sentence with the reason.
    pub gaps: Vec<String>,
}

impl Default for Watch {
    fn default() -> Watch {
        Watch {
            primary: String::new(),
            quorum: 1,
            down_after: Duration::from_secs(30),
            failover_timeout: Duration::from_secs(180),
            silent_after: Duration::ZERO,
            hides_stale_view: true,
            detects_crashes: true,
            parallel_syncs: 1,
            picks_by_majority: false,
        }
    }
}

impl Watch {
    /// Applies a setting by its name in a sentinel's file and in `SENTINEL MASTER`. Ignores other names, and invalid values.
    pub fn set(&mut self, name: &str, value: &str) {
        let time = value.parse().ok().map(Duration::from_millis);
        match name {
            "quorum" => self.quorum = value.parse().unwrap_or(self.quorum),
            "down-after-milliseconds" => self.down_after = time.unwrap_or(self.down_after),
            "failover-timeout" => self.failover_timeout = time.unwrap_or(self.failover_timeout),
            "silent-after-milliseconds" => self.silent_after = time.unwrap_or(self.silent_after),
            "stale-view-timeout" => self.hides_stale_view = time != Some(Duration::ZERO),
            "fast-crash-detection" => self.detects_crashes = !value.eq_ignore_ascii_case("no"),
            "parallel-syncs" => self.parallel_syncs = value.parse().unwrap_or(self.parallel_syncs),
            "pick-policy" => self.picks_by_majority = value.eq_ignore_ascii_case("majority"),
            _ => {}
        }
    }
}

impl Sentinel {
    /// Whether it is known that it does not reach another sentinel, cannot log in there, or may not ask for its vote.
    pub(crate) fn cannot_ask(&self, other: &Sentinel) -> bool {
        let is_usable = |listed: &Listed| listed.name == other.member.name && !listed.is_unusable;
        self.member.name != other.member.name
            && self.state.as_ref().is_some_and(|state| !state.listed.iter().any(is_usable))
            || other.denies_votes_to.is_some()
            || self
                .peer_password
                .as_ref()
                .zip(other.own_password.as_ref())
                .is_some_and(|(sent, expected)| sent != expected)
    }

    /// Returns the name by which the nodes know their group, if this sentinel has another one, so that they reject it.
    pub(crate) fn former_name<'a>(&self, group: &'a Deployment) -> Option<&'a str> {
        // With Redis or Valkey on either side, the commands contain no name.
        let is_named = self.member.is_tanist() && group.nodes.iter().all(|node| node.member.is_tanist());
        let known = (is_named && self.state.is_some()).then_some(&self.other_names)?;
        let mut stored = group.nodes.iter().filter_map(|node| node.state.as_ref()?.group());
        stored.find(|name| *name != group.name && known.iter().all(|other| other != name))
    }

    /// Whether it is known that a node would refuse its login.
    pub(crate) fn is_refused_by(&self, node: &Node) -> bool {
        self.node_login.as_ref().is_some_and(|(user, password)| node.refuses(user, password))
    }
}

impl Member {
    /// Whether it has replied.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.failure.is_none()
    }

    /// Whether it could not be read for this reason.
    #[must_use]
    pub fn has_failed_by(&self, cause: Cause) -> bool {
        self.failure.as_ref().is_some_and(|absence| absence.cause == cause)
    }

    /// Whether it has replied, if only that it is overloaded or lacks the group.
    #[must_use]
    pub fn has_answered(&self) -> bool {
        self.failure.as_ref().is_none_or(|why| why.cause.is_overload() || why.cause == Cause::LacksGroup)
    }

    /// Whether it has sent neither a reply nor an error.
    pub(crate) fn is_unreached(&self) -> bool {
        !self.has_answered() && !self.has_failed_by(Cause::Denied)
    }

    pub(crate) fn is_tanist(&self) -> bool {
        self.program == Program::Tanist
    }
}

impl AsRef<Member> for Member {
    fn as_ref(&self) -> &Member {
        self
    }
}

impl AsRef<Member> for Node {
    fn as_ref(&self) -> &Member {
        &self.member
    }
}

impl AsRef<Member> for Sentinel {
    fn as_ref(&self) -> &Member {
        &self.member
    }
}

/// The snapshot or the append-only file of a node.
pub(crate) struct DataFile {
    /// Its host and its place there.
    pub(crate) path: String,
    pub(crate) is_written: bool,
    pub(crate) is_loaded: bool,
}

impl Node {
    /// Returns its `INFO`, if it runs.
    #[must_use]
    pub fn info(&self) -> Option<&Info> {
        self.state.as_ref().map(|state| &state.info)
    }

    /// Returns its reply to `TANIST STATUS`, if it runs.
    pub(crate) fn status(&self) -> Option<&NodeStatus> {
        self.state.as_ref()?.status.as_ref()
    }

    /// Whether its priority allows a promotion.
    pub(crate) fn may_lead(&self) -> bool {
        self.config.replica_priority > 0
    }

    /// Whether it runs, and is the primary or receives the primary's log.
    pub(crate) fn is_in_sync(&self) -> bool {
        self.member.is_up() && self.sync_problem.is_none()
    }

    /// Returns what its host shows, if it runs on that of the observer.
    pub(crate) fn host(&self) -> Option<&NodeHost> {
        self.state.as_ref()?.host.as_ref()
    }

    /// Returns its `rename-command` lines. A running node does not show them, so they are known only on its host.
    pub(crate) fn renames(&self) -> Option<&[tanist_config::Rename]> {
        let config = if self.state.is_some() { &self.host()?.file.as_ref()?.config } else { &*self.config };
        Some(&config.lists.renames)
    }

    /// Whether one of those lines is known to rename this command.
    pub(crate) fn has_renamed(&self, command: &str) -> bool {
        self.renames().into_iter().flatten().any(|rename| rename.old.eq_ignore_ascii_case(command))
    }

    /// Returns the node with the directives of its file, if that or the node has changed since the start. Options of its
    /// command line may still override them, so a step after a restart must work with both.
    pub(crate) fn restarted(&self) -> Option<Node> {
        let (state, host) = (self.state.as_ref()?, self.host()?);
        let file = host.file.as_ref().filter(|_| state.was_reconfigured() || host.has_newer_file)?;
        Some(Node { config: file.config.clone().into(), ..self.clone() })
    }

    /// Returns the time by which its clock is certainly ahead of that of another node.
    pub(crate) fn clock_lead(&self, other: &Node) -> Duration {
        let [here, there] = [self, other].map(|node| node.state.as_ref()?.clock_offset);
        let lead = here.zip(there).map_or(0, |(here, there)| here.0.saturating_sub(there.1));
        Duration::from_millis(lead.try_into().unwrap_or(0))
    }

    /// Returns how this replica would delete keys of its primary once it is promoted.
    pub(crate) fn harm_as_successor(&self, primary: &Node) -> Option<&'static str> {
        let has_expiring_data = |state: &NodeState| {
            state.info.databases.values().any(|db| db.expiring > 0 || db.with_expiring_fields > 0)
        };
        if (self.is_too_small_for(primary) || self.is_overfull_replica()) && self.evicts() {
            Some("evicts keys")
        } else {
            (self.clock_lead(primary) > MAX_SKEW && primary.state.as_ref().is_some_and(has_expiring_data))
                .then_some("expires keys early, because its clock is ahead")
        }
    }

    /// Whether its command line has another value of a directive than the one that it uses now.
    pub(crate) fn would_revert(&self, directive: &str) -> bool {
        self.state.iter().flat_map(|state| state.info.options(false)).any(|name| name == directive)
    }

    /// Whether a directive that its file lacks would have the default after a restart, and not come from the command line.
    pub(crate) fn has_only_its_file(&self) -> bool {
        let reports_options = self.info().is_some_and(|info| info.start_options.is_some());
        reports_options || self.host().is_some_and(|host| host.has_newer_file)
    }

    /// Whether the sentinels could promote it, if no better node replies. The settings of a node that is down are not known.
    pub(crate) fn is_last_resort(&self, deployment: &Deployment) -> bool {
        !self.member.is_up()
            || deployment.is_cluster
            || self.config.replica_priority > 0
            || self.would_revert("replica-priority")
            || self.may_start_with_priority()
            || self.member.is_tanist()
                && deployment.sentinels.iter().any(|sentinel| sentinel.member.is_tanist())
    }

    /// Whether it is a replica with keys that its primary may lack. It deletes them when it connects.
    pub(crate) fn has_other_keys(&self) -> bool {
        self.sync_problem == Some(SyncProblem::Foreign) && self.info().is_some_and(|info| info.keys() > 0)
    }

    /// Whether it is in sync, and does not count for quorum commit because a list of three or five is full.
    pub(crate) fn is_spare(&self) -> bool {
        self.sync_problem == Some(SyncProblem::Outsider)
            && self.info().and_then(|info| info.quorum_size).is_some_and(is_full_list)
    }

    /// Returns what its reads return as a replica, which is never `auto`.
    #[must_use]
    pub fn replica_reads(&self) -> ReplicaReads {
        let reported =
            self.info().map(|info| info.replica_reads.as_deref().and_then(ReplicaReads::from_word));
        match (self.config.replica_reads, reported) {
            (ReplicaReads::Auto, Some(reported)) => reported.unwrap_or(ReplicaReads::Local),
            (ReplicaReads::Auto, None) if !self.has_quorum_commit() => ReplicaReads::Local,
            (ReplicaReads::Auto, None) if self.config.accepts_stale_reads() => ReplicaReads::Committed,
            (ReplicaReads::Auto, None) => ReplicaReads::Linearizable,
            (chosen, _) => chosen,
        }
    }

    /// Whether it has `quorum-commit yes`, or `auto` with a list of members.
    #[must_use]
    pub fn has_quorum_commit(&self) -> bool {
        self.config.quorum_commit.is_required()
            || self.config.quorum_commit == QuorumCommit::Auto && self.knows_quorum_commit()
    }

    /// Whether its log has the members of quorum commit. A replica may show the directive without that.
    pub(crate) fn knows_quorum_commit(&self) -> bool {
        self.info().map_or(self.config.quorum_commit.is_required() || self.auto_begins, |info| {
            info.quorum_size > Some(0)
        })
    }

    /// Whether its file would end a `replica-priority 0` that has not come from the command line.
    fn may_start_with_priority(&self) -> bool {
        let was_changed = self.state.as_ref().is_some_and(NodeState::was_reconfigured);
        let file = self.host().and_then(|host| host.file.as_ref());
        (was_changed || self.has_only_its_file()) && file.is_some_and(|file| file.config.replica_priority > 0)
    }

    /// Whether it relies on snapshots, and would look for one of another name after a restart.
    pub(crate) fn has_left_snapshot(&self) -> bool {
        let was_changed = self.state.as_ref().is_some_and(NodeState::was_reconfigured);
        let file = self
            .host()
            .and_then(|host| host.file.as_ref())
            .filter(|_| was_changed && !self.config.appendonly);
        file.is_some_and(|file| file.config.dbfilename != self.config.dbfilename)
    }

    /// Whether a restart would look for files of other names than those that it writes.
    pub(crate) fn has_left_files(&self) -> bool {
        let names: &[&str] =
            if self.config.appendonly { &["appenddirname", "appendfilename"] } else { &["dbfilename"] };
        let file = self.host().and_then(|host| host.file.as_ref()).filter(|_| !self.is_config_hidden);
        let differs = |name: &&str| {
            file.is_some_and(|file| {
                (self.has_only_its_file() || file.seen.contains_key(*name))
                    && file.config.get(name) != self.config.get(name)
            })
        };
        self.has_left_snapshot() || names.iter().any(differs)
    }

    /// Returns the files for its data whose place is known. Redis and Valkey pass a full resync through their snapshot file.
    pub(crate) fn data_files(&self, is_replicated: bool) -> impl Iterator<Item = DataFile> {
        let config = &self.config;
        let resyncs = is_replicated && !self.member.is_tanist();
        let snapshot = self.path_of(&config.dbfilename).map(|path| DataFile {
            path,
            is_written: resyncs || !config.save.is_empty(),
            is_loaded: resyncs || !config.appendonly,
        });
        let log = self.path_of(&format!("{}/{}", config.appenddirname, config.appendfilename));
        let log =
            log.map(|path| DataFile { path, is_written: config.appendonly, is_loaded: config.appendonly });
        snapshot.into_iter().chain(log)
    }

    fn path_of(&self, name: &str) -> Option<String> {
        // Containers with one address can have other directories at one path, and nodes with other addresses can share one.
        if let Some((device, inode)) = self.host().and_then(|host| host.dir_id) {
            return Some(format!("{device}:{inode}/{name}"));
        }
        let dir: PathBuf = Path::new(&self.config.dir).components().collect();
        (dir.has_root() && !self.has_own_disk)
            .then(|| format!("{} {}/{name}", self.member.host, dir.display()))
    }

    /// Returns the number of replicas without which it refuses writes.
    pub(crate) fn min_replicas(&self) -> usize {
        if self.config.min_replicas_max_lag == 0 { 0 } else { self.config.min_replicas_to_write as usize }
    }

    /// Whether each write is on its disk before the reply.
    pub(crate) fn syncs_each_write(&self) -> bool {
        let config = &self.config;
        config.appendonly && config.appendfsync == AppendFsync::Always && !config.no_appendfsync_on_rewrite
    }

    /// Whether its user `default` needs no password.
    pub(crate) fn admits_anybody(&self) -> bool {
        let is_open = |line: &String| {
            line.starts_with("user default on ") && line.split(' ').any(|rule| rule == "nopass")
        };
        let users = self.state.as_ref().and_then(|state| state.users.as_ref());
        users.map_or_else(|| lacks_password(&self.config), |users| users.iter().any(is_open))
    }

    /// Whether it removes keys at its memory limit.
    #[must_use]
    pub fn evicts(&self) -> bool {
        self.config.maxmemory > 0 && self.config.maxmemory_policy != MaxmemoryPolicy::NoEviction
    }

    /// Returns the value of a directive as `CONFIG GET` shows it.
    pub(crate) fn setting(&self, name: &str) -> String {
        self.config.get(name).unwrap_or_default()
    }
}

impl Deployment {
    /// Returns its nodes and sentinels.
    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.nodes
            .iter()
            .map(|node| &node.member)
            .chain(self.sentinels.iter().map(|sentinel| &sentinel.member))
    }

    /// Returns the node with this name.
    #[must_use]
    pub fn node(&self, name: &str) -> Option<&Node> {
        self.nodes.iter().chain(&self.spare_nodes).find(|node| node.member.name == name)
    }

    /// Returns the sentinel with this name.
    #[must_use]
    pub fn sentinel(&self, name: &str) -> Option<&Sentinel> {
        self.sentinels.iter().find(|sentinel| sentinel.member.name == name)
    }

    /// Returns the name of the member that has replied at an address, or else that address.
    #[must_use]
    pub fn name_at<'a>(&'a self, address: &'a str) -> &'a str {
        self.aliases.get(address).map_or(address, String::as_str)
    }

    /// Gives all members on a host the first zone that one of them names.
    pub fn share_zones(&mut self) {
        let (mut zones, mut ambiguous) = (BTreeMap::new(), BTreeSet::new());
        for Member { host, zone, .. } in self.members().filter(|member| !member.zone.is_empty()) {
            let first = zones.entry(host.clone()).or_insert_with(|| zone.clone());
            if first != zone {
                ambiguous.insert(format!(
                    "The zone of {}. Its members name several, and it counts as {first}.",
                    host_name(host)
                ));
            }
        }
        self.gaps.extend(ambiguous);
        let nodes = self.nodes.iter_mut().map(|node| &mut node.member);
        for member in nodes.chain(self.sentinels.iter_mut().map(|sentinel| &mut sentinel.member)) {
            member.zone = zones.get(&member.host).cloned().unwrap_or_default();
        }
    }
}

/// Whether a host is an address or a name of the loopback interface.
#[must_use]
pub fn is_loopback(host: &str) -> bool {
    let host = host.trim_matches(['-', '[', ']']);
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_loopback())
}

/// Whether an address of `bind` belongs to only one host.
fn is_one_interface(address: &str) -> bool {
    !is_loopback(address)
        && !address.contains('*')
        && !["0.0.0.0", "::"].contains(&address.trim_start_matches('-'))
}

/// Whether other hosts can connect to a server with these directives.
pub(crate) fn listens_widely(config: &ServerConfig) -> bool {
    !config.bind.iter().all(|address| is_loopback(address))
}

/// Whether the directives let the user `default` in without a password.
pub(crate) fn lacks_password(config: &ServerConfig) -> bool {
    let mut users = config.lists.users.iter().rev();
    match users.find(|user| user.args.first().is_some_and(|name| name == b"default")) {
        Some(user) => [&b"on"[..], b"nopass"]
            .iter()
            .all(|rule| user.args.iter().any(|arg| arg.eq_ignore_ascii_case(rule))),
        None => config.requirepass.is_empty() && config.aclfile.is_empty(),
    }
}

/// Returns a host as the subject of a sentence.
pub(crate) fn host_name(host: &str) -> String {
    if host.starts_with("host") { host.to_owned() } else { format!("host {host}") }
}
