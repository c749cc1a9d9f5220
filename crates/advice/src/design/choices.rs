//! The choices that make a design, and the topology that follows from them.

use std::time::Duration;

use serde::Serialize;
use tanist_topology::{DEFAULT_NAME, Directives, Endpoint, Kind, Topology};

use crate::capacity::{self, Capacity, MAX_CORES, Throughput};
use crate::requirements::{Requirements, Usage};
use crate::rules::MAX_HOST_SHARE;
use crate::units::Bytes;

/// `down-after-milliseconds` and `cluster-node-timeout`: the longest time that a command may take.
pub(super) const BUSY_TIMEOUT: Duration = Duration::from_secs(5);
/// The defaults of `repl-backlog-size`, and of the output limit of replicas.
pub(super) const DEFAULT_BACKLOG: Bytes = Bytes(10 << 20);
const DEFAULT_REPLICA_LIMIT: Bytes = Bytes(256 << 20);
/// The backlog has the writes of this many seconds.
const BACKLOG_SECONDS: f64 = 30.0;
/// Memory of a node for its start and its clients.
const BASE_MEMORY: Bytes = Bytes(32 << 20);
/// Memory for the keys, relative to the estimate. Shards are not equal, and data grows.
const MARGIN: f64 = 1.1;
/// The same for a store whose hosts have memory to spare.
const MAX_GROWTH: f64 = 4.0;

/// When a write is acknowledged, from the cheapest way to the safest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Replication {
    /// At once.
    Asynchronous,
    /// At once, but only while a replica is connected.
    MinReplicas,
    /// When a majority has it.
    QuorumCommit,
}

/// What a node stores, from the cheapest way to the safest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Persistence {
    /// Nothing.
    None,
    /// A snapshot every minute.
    Snapshots,
    /// An append-only file that is synced once a second.
    Everysec,
    /// An append-only file that is synced before each reply.
    Always,
}

/// All that a design decides.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Choices {
    /// Number of hosts.
    pub hosts: usize,
    /// Number of zones, among which the hosts are divided in turn.
    pub zones: usize,
    /// Number of shards. A single one is a group with sentinels, and no cluster.
    pub shards: usize,
    /// Number of replicas in each shard, besides its primary.
    pub replicas: usize,
    /// Number of sentinels; 0 in a cluster.
    pub sentinels: usize,
    /// Whether two data nodes with quorum commit have witnesses.
    pub witnesses: bool,
    #[allow(missing_docs)]
    pub replication: Replication,
    #[allow(missing_docs)]
    pub persistence: Persistence,
    /// The silence after which a host counts as lost; 0 without heartbeats.
    pub silent_after_ms: u64,
    /// Whether a full node evicts keys instead of refusing writes.
    pub evicts: bool,
    /// Whether the reads on replicas are linearizable.
    pub confirms_reads: bool,
    /// `maxmemory` of a node in bytes.
    pub maxmemory: u64,
    /// `repl-backlog-size` in bytes.
    pub backlog: u64,
    /// The output limit of a replica in bytes.
    pub replica_limit: u64,
}

impl Choices {
    /// Returns the choices for one node on one host, without any protection.
    pub(super) fn cheapest(needs: &Requirements) -> Choices {
        Choices {
            hosts: 1,
            zones: 1,
            shards: 1,
            replicas: 0,
            sentinels: 1,
            witnesses: true,
            replication: Replication::Asynchronous,
            persistence: Persistence::None,
            silent_after_ms: 0,
            evicts: needs.usage == Usage::Cache,
            confirms_reads: needs.reads_replicas,
            maxmemory: 0,
            backlog: 0,
            replica_limit: 0,
        }
    }

    /// Returns these choices with this many shards, and with the sentinels and the memory that those need.
    pub(super) fn with_shards(&self, shards: usize, needs: &Requirements, capacity: &Capacity) -> Choices {
        let rate = if self.replicas > 0 { capacity::log_rate(needs, shards) } else { Bytes(0) };
        let backlog = rate.times(BACKLOG_SECONDS).max(DEFAULT_BACKLOG).0;
        let keys = capacity.memory(needs, shards).times(MARGIN).0;
        let resync = rate.times(2.0 * capacity.load_time(needs, shards).as_secs_f64());
        Choices {
            shards,
            sentinels: if shards > 1 {
                0
            } else if self.replicas > 0 {
                3
            } else {
                1
            },
            maxmemory: keys.saturating_add(backlog).saturating_add(BASE_MEMORY.0),
            backlog,
            replica_limit: resync.max(DEFAULT_REPLICA_LIMIT).0,
            ..self.clone()
        }
    }

    /// Raises `maxmemory` of a store into the spare memory of its hosts, because a full store refuses writes. A cache would
    /// fill any limit, so it keeps the requested size.
    pub(super) fn with_room_to_grow(&self, needs: &Requirements, capacity: &Capacity) -> Choices {
        let share = (needs.host_memory.0 as f64 * MAX_HOST_SHARE) as u64 / self.nodes_per_host();
        let spare = Bytes(share).whole_megabytes().0.saturating_sub(self.maxmemory);
        let growth =
            if self.evicts { 0 } else { capacity.memory(needs, self.shards).times(MAX_GROWTH - MARGIN).0 };
        Choices { maxmemory: self.maxmemory + growth.min(spare), ..self.clone() }
    }

    /// Returns how many times the required data fits into `maxmemory`.
    pub(super) fn growth(&self, needs: &Requirements, capacity: &Capacity) -> f64 {
        let for_keys = self.maxmemory.saturating_sub(self.backlog).saturating_sub(BASE_MEMORY.0);
        for_keys as f64 / capacity.memory(needs, self.shards).0.max(1) as f64
    }

    pub(super) fn nodes(&self) -> usize {
        self.shards * (self.replicas + 1)
    }

    /// Returns the number of hosts that the nodes fill; `None` if one node does not fit, or gets too many operations.
    pub(super) fn filled_hosts(&self, needs: &Requirements, capacity: &Capacity) -> Option<usize> {
        let by_memory = (needs.host_memory.0 as f64 * MAX_HOST_SHARE) as u64 / self.maxmemory;
        let ops = needs.ops.div_ceil(self.shards as u64);
        let cores = (1..=needs.host_cores.min(MAX_CORES))
            .find(|cores| ops <= self.throughput(needs, capacity, *cores).max_ops())?;
        (by_memory > 0).then(|| self.nodes().div_ceil(by_memory.min(needs.host_cores / cores) as usize))
    }

    pub(super) fn throughput(&self, needs: &Requirements, capacity: &Capacity, cores: u64) -> Throughput {
        capacity.throughput(needs, cores, self.replication == Replication::QuorumCommit)
    }

    /// Returns the number of nodes on the fullest host.
    pub(super) fn nodes_per_host(&self) -> u64 {
        let mut counts = vec![0; self.hosts];
        self.place_nodes().into_iter().for_each(|host| counts[host] += 1);
        counts.into_iter().max().unwrap_or(1)
    }

    /// Returns the directives that all nodes have, besides quorum commit and passwords.
    pub(super) fn node_directives(&self) -> Vec<String> {
        let mut lines = vec![format!("maxmemory {}", Bytes(self.maxmemory).directive())];
        let mut add = |is_needed: bool, line: &str| lines.extend(is_needed.then(|| line.to_owned()));
        add(true, if self.evicts { "maxmemory-policy allkeys-lru" } else { "maxmemory-policy noeviction" });
        add(true, if self.persistence == Persistence::Snapshots { "save 60 1" } else { "save \"\"" });
        add(true, if self.persistence >= Persistence::Everysec { "appendonly yes" } else { "appendonly no" });
        add(
            true,
            if self.persistence == Persistence::Always {
                "appendfsync always"
            } else {
                "appendfsync everysec"
            },
        );
        add(self.replication == Replication::MinReplicas, "min-replicas-to-write 1");
        add(self.replication == Replication::MinReplicas, "min-replicas-max-lag 1");
        add(self.confirms_reads, "replica-reads linearizable");
        add(!self.witnesses, "quorum-commit-witnesses no");
        add(self.replicas > 0, &format!("repl-backlog-size {}", Bytes(self.backlog).directive()));
        add(
            self.replicas > 0,
            &format!("client-output-buffer-limit replica {} 0 0", Bytes(self.replica_limit).directive()),
        );
        add(self.shards > 1, &format!("cluster-node-timeout {}", BUSY_TIMEOUT.as_millis()));
        add(self.shards > 1, &format!("cluster-silent-after {}", self.silent_after_ms));
        lines
    }

    /// Returns the members on their hosts, with their directives.
    pub(super) fn topology(&self, needs: &Requirements) -> Topology {
        let host = |index: usize| {
            needs.hosts.names.get(index).cloned().unwrap_or_else(|| format!("host-{}", index + 1))
        };
        let zone = |index: usize| {
            let letter = || ('a'..='z').nth(index).map(String::from);
            needs
                .zones
                .names
                .get(index)
                .cloned()
                .or_else(letter)
                .unwrap_or_else(|| format!("zone-{}", index + 1))
        };
        let mut directives = Directives { node: self.node_directives(), ..Directives::default() };
        let mut members = |kind: Kind, hosts: Vec<usize>| {
            let mut ports = vec![kind.default_port(); self.hosts];
            let member = |(number, at): (usize, usize)| {
                if self.zones > 1 {
                    directives.member.push((
                        kind,
                        number,
                        format!("availability-zone {}", zone(at % self.zones)),
                    ));
                }
                ports[at] += 1;
                Endpoint::new(&host(at), ports[at] - 1)
            };
            (1..).zip(hosts).map(member).collect::<Vec<_>>()
        };
        let nodes = members(Kind::Node, self.place_nodes());
        let sentinels =
            members(Kind::Sentinel, (0..self.sentinels).map(|index| index % self.hosts).collect());
        if self.sentinels > 0 {
            directives.sentinel = vec![
                format!("down-after-milliseconds {}", BUSY_TIMEOUT.as_millis()),
                format!("silent-after-milliseconds {}", self.silent_after_ms),
            ];
        }
        let (shards, quorum_commit) = (
            if self.shards > 1 { self.shards as u16 } else { 0 },
            Some(self.replication == Replication::QuorumCommit),
        );
        Topology { name: DEFAULT_NAME.to_owned(), shards, nodes, sentinels, directives, quorum_commit }
    }

    /// Returns the host of each node, in the order of a topology: the primaries, and then their replicas in turn. The nodes of
    /// a shard get different zones and hosts where there are enough, and each zone fills its hosts in turn.
    fn place_nodes(&self) -> Vec<usize> {
        let size = |zone: usize| (self.hosts - zone).div_ceil(self.zones);
        let (mut placed, mut hosts) = (vec![0; self.zones], vec![0; self.nodes()]);
        // The number of primaries on each host, and in each zone.
        let (mut primaries, mut in_zone) = (vec![0; self.hosts], vec![0; self.zones]);
        for shard in 0..self.shards {
            let mut own = vec![0; self.zones];
            for copy in 0..=self.replicas {
                let zone = (0..self.zones)
                    .min_by_key(|zone| (own[*zone], placed[*zone] / size(*zone), placed[*zone]))
                    .unwrap_or(0);
                hosts[copy * self.shards + shard] = zone + self.zones * (placed[zone] % size(zone));
                (own[zone], placed[zone]) = (own[zone] + 1, placed[zone] + 1);
            }
            let nodes = (shard..self.nodes()).step_by(self.shards);
            let primary = nodes
                .min_by_key(|node| (primaries[hosts[*node]], in_zone[hosts[*node] % self.zones]))
                .unwrap_or(shard);
            hosts.swap(shard, primary);
            primaries[hosts[shard]] += 1;
            in_zone[hosts[shard] % self.zones] += 1;
        }
        hosts
    }
}
