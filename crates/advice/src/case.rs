//! A deployment together with its requirements, in the form in which predictions and rules read it.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tanist_observation::ClusterState;

use crate::capacity::{self, Capacity};
use crate::deployment::{Deployment, Node, NodeState, Sentinel, SentinelState, is_loopback};
use crate::faults::{self, Prediction};
use crate::outcome::Fault;
use crate::requirements::{Input, Requirements};
use crate::units::Bytes;

pub(crate) struct Case<'a> {
    pub(crate) deployment: &'a Deployment,
    pub(crate) needs: &'a Requirements,
    pub(crate) capacity: &'a Capacity,
    /// The nodes of each shard, the primary first. A group is one shard.
    pub(crate) shards: Vec<Vec<&'a Node>>,
    predictions: OnceCell<Vec<Prediction>>,
    /// [`Case::is_spread_evenly`] for hosts and for zones.
    is_even: [bool; 2],
    /// The number of nodes that write each of their [`Node::data_files`].
    data_paths: BTreeMap<String, usize>,
    /// Whether any shard has more than one node.
    pub(crate) has_replicas: bool,
    /// Whether the members are certainly on several hosts. A loopback address says nothing about that, and an IPv4 and an IPv6
    /// address may belong to the same one.
    pub(crate) has_distinct_hosts: bool,
}

impl<'a> Case<'a> {
    pub(crate) fn new(
        deployment: &'a Deployment,
        needs: &'a Requirements,
        capacity: &'a Capacity,
    ) -> Case<'a> {
        let mut nodes: Vec<&Node> = deployment.nodes.iter().collect();
        nodes.sort_by_key(|node| (node.shard, !node.is_primary));
        let shards: Vec<_> = nodes.chunk_by(|a, b| a.shard == b.shard).map(<[_]>::to_vec).collect();
        let is_even = |place: fn(&Node) -> &str| {
            let counts = tally(nodes.iter().map(|node| place(node)));
            counts.len() >= 3
                && !counts.contains_key("")
                && counts.values().max() <= counts.values().min().map(|min| min + 1).as_ref()
        };
        let is_even = [is_even(|node| &node.member.host), is_even(|node| &node.member.zone)];
        let all = deployment.nodes.iter().chain(&deployment.spare_nodes);
        let has_replicas = shards.iter().any(|shard| shard.len() > 1);
        let files = all.flat_map(|node| node.data_files(has_replicas));
        let data_paths = tally(files.filter(|file| file.is_written).map(|file| file.path));
        let hosts: BTreeSet<&str> = deployment.members().map(|member| member.host.as_str()).collect();
        let kinds = tally(hosts.into_iter().filter(|host| !is_loopback(host)).map(|host| host.contains(':')));
        Case {
            has_distinct_hosts: kinds.values().any(|count| *count > 1),
            deployment,
            needs,
            capacity,
            shards,
            predictions: OnceCell::new(),
            is_even,
            data_paths,
            has_replicas,
        }
    }

    pub(crate) fn predictions(&self) -> &[Prediction] {
        self.predictions.get_or_init(|| faults::predict(self))
    }

    /// Returns the nodes whose directives are known.
    pub(crate) fn configured(&self) -> impl Iterator<Item = &'a Node> + use<'a> {
        self.deployment.nodes.iter().filter(|node| node.member.is_up() && !node.is_config_hidden)
    }

    /// Returns whether a node's `min-replicas-to-write` exceeds the replicas of its shard, although all of them are in sync. So
    /// the cause is the setting, and not a cut.
    pub(crate) fn demands_too_many_replicas(&self, node: &Node) -> bool {
        let shard = || self.deployment.nodes.iter().filter(|other| other.shard == node.shard);
        (2..=node.min_replicas()).contains(&shard().count()) && shard().all(Node::is_in_sync)
    }

    /// Returns the same of the Tanist nodes without slots, which can be witnesses.
    pub(crate) fn spare(&self) -> impl Iterator<Item = &'a Node> + use<'a> {
        let is_known =
            |node: &&Node| node.member.is_up() && node.member.is_tanist() && !node.is_config_hidden;
        self.deployment.spare_nodes.iter().filter(is_known)
    }

    /// Returns the nodes whose directives are known, and that have other nodes in their group or shard.
    pub(crate) fn replicated(&self) -> impl Iterator<Item = &'a Node> {
        let nodes = self.shards.iter().filter(|shard| shard.len() > 1).flatten().copied();
        nodes.filter(|node| node.member.is_up() && !node.is_config_hidden)
    }

    /// Returns the nodes that have reported their state.
    pub(crate) fn running(&self) -> impl Iterator<Item = (&'a Node, &'a NodeState)> + use<'a> {
        self.deployment.nodes.iter().filter_map(|node| Some((node, node.state.as_ref()?)))
    }

    /// Returns each replica with its primary, if both reply.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&'a Node, &'a Node)> {
        let pairs =
            self.shards.iter().flat_map(|shard| shard[1..].iter().map(|replica| (shard[0], *replica)));
        pairs.filter(|(primary, replica)| primary.member.is_up() && replica.member.is_up())
    }

    /// Returns the sentinels whose settings are known.
    pub(crate) fn sentinels(&self) -> impl Iterator<Item = &'a Sentinel> + use<'a> {
        self.deployment.sentinels.iter().filter(|sentinel| sentinel.member.is_up())
    }

    /// Returns the nodes that have reported the state of their cluster.
    pub(crate) fn in_cluster(&self) -> impl Iterator<Item = (&'a Node, &'a ClusterState)> + use<'a> {
        self.running().filter_map(|(node, state)| Some((node, state.cluster.as_deref()?)))
    }

    /// Returns the sentinels that have reported their state.
    pub(crate) fn running_sentinels(
        &self,
    ) -> impl Iterator<Item = (&'a Sentinel, &'a SentinelState)> + use<'a> {
        self.deployment.sentinels.iter().filter_map(|sentinel| Some((sentinel, sentinel.state.as_ref()?)))
    }

    /// Returns the nodes of a group that has sentinels, the primary first.
    pub(crate) fn monitored(&self) -> Option<&[&'a Node]> {
        self.shards.first().filter(|_| !self.deployment.sentinels.is_empty()).map(Vec::as_slice)
    }

    /// Returns how many members on these hosts the next failure can take: that of any one host, or of any one process if all
    /// members may be on the same host.
    pub(crate) fn worst_loss<'h>(&self, hosts: impl Iterator<Item = &'h str>) -> usize {
        let counts = tally(hosts.filter(|host| self.has_distinct_hosts && !is_loopback(host)));
        counts.into_values().max().unwrap_or(1)
    }

    /// Whether `tanist leave` can remove a member.
    pub(crate) fn can_leave(&self) -> bool {
        self.sentinels().next().is_some() && self.sentinels().all(|sentinel| sentinel.member.is_tanist())
    }

    /// Returns the number of sentinels that a failover needs. Any of them that `may_lead` can begin it.
    pub(crate) fn needed_votes(&self, may_lead: impl Fn(&Sentinel) -> bool) -> usize {
        let quorum = self
            .sentinels()
            .filter(|sentinel| may_lead(sentinel))
            .map(|sentinel| sentinel.watch.quorum)
            .min()
            .unwrap_or(1);
        let listed = self.sentinels().map(|sentinel| 1 + sentinel.saved_peers).max().unwrap_or(0);
        quorum.max(tanist_topology::majority(self.deployment.sentinels.len().max(listed)))
    }

    /// Whether all members that reply are Tanist. A mixed deployment has only the guarantees of Redis.
    pub(crate) fn is_only_tanist(&self) -> bool {
        self.deployment.members().all(|member| member.is_tanist() || !member.is_up())
    }

    /// Whether a restart would make this primary copy the server that its file still names. An election by Tanist's sentinels
    /// prevents that.
    pub(crate) fn would_follow_again(&self, node: &Node) -> bool {
        let file = node.host().and_then(|host| host.file.as_ref());
        let is_assigned =
            node.has_role_from_sentinels() && self.sentinels().any(|sentinel| sentinel.member.is_tanist());
        node.is_primary
            && !self.deployment.is_cluster
            && !is_assigned
            && (node.would_revert("replicaof")
                || file.map_or(node.state.is_none() && node.config.replicaof.is_some(), |file| {
                    file.config.replicaof.is_some()
                }))
    }

    /// Whether a restart would make this replica copy a server outside of the group. An election by Tanist's sentinels
    /// prevents that.
    pub(crate) fn would_follow_outsider(&self, node: &Node) -> bool {
        let named = node.host().and_then(|host| host.file.as_ref()?.config.replicaof.as_ref());
        let is_member = |name: String| self.deployment.nodes.iter().any(|other| other.member.name == name);
        let is_protected = node.has_role_from_sentinels()
            && self.sentinels().next().is_some()
            && self.sentinels().all(|sentinel| sentinel.member.is_tanist());
        let is_outside = named.is_some_and(|named| {
            Some(named) != node.config.replicaof.as_ref()
                && !is_member(format!("{}:{}", named.host, named.port))
        });
        // The address on a command line is not known.
        !node.is_primary && !is_protected && (is_outside || node.would_revert("replicaof"))
    }

    /// Whether the nodes are in three or more of the places that a fault hits, with about as many in each.
    pub(crate) fn is_spread_evenly(&self, fault: Fault) -> bool {
        self.is_even[usize::from(fault.word() == "zone")]
    }

    /// Whether another node on its host writes the files that it loads.
    pub(crate) fn shares_files(&self, node: &Node) -> bool {
        node.data_files(self.has_replicas).any(|file| {
            file.is_loaded
                && self
                    .data_paths
                    .get(&file.path)
                    .is_some_and(|writers| *writers > usize::from(file.is_written))
        })
    }

    /// Whether it is a group with replicas, which sentinels should fail over.
    pub(crate) fn is_replicated_group(&self) -> bool {
        !self.deployment.is_cluster && self.deployment.nodes.len() > 1
    }

    /// Whether the members have more than one host.
    pub(crate) fn spans_hosts(&self) -> bool {
        self.deployment.members().map(|member| &member.host).collect::<BTreeSet<_>>().len() > 1
    }

    /// Returns the time in which a node loads its files, or copies its primary.
    pub(crate) fn load_time(&self, node: &Node) -> Duration {
        let required = self.capacity.load_time(self.needs, self.shards.len());
        let Some(NodeState { info, .. }) = &node.state else { return required };
        let present = capacity::load_time_of(info.keys(), Bytes(info.used_memory));
        if self.needs.checks(Input::Data) { present.max(required) } else { present }
    }

    /// Whether a node has no file to load. Redis and Valkey leave a snapshot behind after a full resync.
    pub(crate) fn starts_empty(&self, node: &Node) -> bool {
        let may_have_snapshot =
            node.host().map_or(self.has_replicas && !node.member.is_tanist(), |host| host.has_snapshot);
        !node.config.has_persistence() && !node.is_config_hidden && !may_have_snapshot
    }

    /// Returns the time in which a node starts: it loads its data, and applies the writes since its last rewrite.
    pub(crate) fn start_time(&self, node: &Node) -> Duration {
        let replay = node.info().and_then(|info| {
            let bytes = info.aof_size?.saturating_sub(info.aof_base_size.unwrap_or(0));
            let per_command =
                info.input_bytes.zip(info.commands).map_or(0, |(bytes, count)| bytes / count.max(1));
            Some(capacity::replay_time(Bytes(bytes), Bytes(per_command)))
        });
        self.load_time(node).saturating_add(replay.unwrap_or_default())
    }

    /// Returns how much the log of a primary grows in a second: as observed, or as required if that is more.
    pub(crate) fn log_rate(&self, primary: &Node) -> Bytes {
        let required =
            self.needs.checks(Input::Ops).then(|| capacity::log_rate(self.needs, self.shards.len()));
        required.max(primary.state.as_ref().map(|state| state.log_rate)).unwrap_or_default()
    }
}

fn tally<T: Ord>(items: impl Iterator<Item = T>) -> BTreeMap<T, usize> {
    let mut counts = BTreeMap::new();
    items.for_each(|item| *counts.entry(item).or_default() += 1);
    counts
}
