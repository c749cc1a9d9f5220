//! Reads the state of one data node.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use tanist_advice::deployment::{Node, NodeState, Program, WriteRefusal};
use tanist_client::{Client, Value, fields, info_fields, items, text};
use tanist_config::{Directive, ServerConfig};
use tanist_observation::{ClusterInfo, ClusterState, Info, Map, MoveJob};
use tanist_protocol::NodeStatus;
use tanist_types::HashSlot;

use super::{Depth, Hellos, member};

/// The commands of a failover, each with its name in an ACL rule and the number of its arguments.
const FAILOVER: &[(&str, usize)] = &[
    ("tanist|status", 0),
    ("tanist|pause", 2),
    ("tanist|fence", 4),
    ("tanist|promote", 7),
    ("tanist|follow", 5),
];
/// For a Redis or Valkey node, a sentinel uses these instead. One denied command cancels the transaction.
const CLASSIC_FAILOVER: &[(&str, usize)] =
    &[("multi", 0), ("slaveof", 2), ("config|rewrite", 0), ("client|kill", 2), ("exec", 0)];
/// The commands that replicas and sentinels need, each with arguments for `ACL DRYRUN` if sentinels send it.
pub(super) const NEEDED: [(&str, Option<&str>); 7] = [
    ("psync", None),
    ("replconf", None),
    ("tanist", Some("STATUS")),
    ("slaveof", Some("NO ONE")),
    ("config", Some("REWRITE")),
    ("client", Some("KILL TYPE normal")),
    ("exec", Some("")),
];

/// A node that has replied.
pub(super) struct NodeVisit {
    pub(super) client: Client,
    pub(super) node: Node,
    pub(super) state: NodeState,
    /// When its `INFO` was read.
    pub(super) read_at: Instant,
    /// The commands that it has refused, or has not replied to.
    pub(super) refused: Vec<String>,
    /// After a timeout, a late reply would be taken for that of the next command.
    pub(super) is_broken: bool,
}

/// Sets a directive to a value in the form of `CONFIG GET`. Returns whether that is valid.
pub(super) fn set_as_shown(config: &mut ServerConfig, name: &str, value: &str) -> bool {
    config.set(name, &value.split(' ').collect::<Vec<_>>()).or_else(|_| config.set(name, &[value])).is_ok()
}

/// Lets the certificate of each node be for the host name that it announces. The map is from a node that was verified.
pub fn note_host_names(map: &Map) {
    for node in map.nodes().iter().filter(|node| !node.hostname.is_empty()) {
        if let Ok(ip) = node.host().trim_matches(['[', ']']).parse() {
            tanist_runtime::tls::note_host_name(ip, &node.hostname);
        }
    }
}

/// Reads the map of the node at this address.
pub fn cluster_map(client: &mut Client, address: &str) -> io::Result<Map> {
    let map = Map::parse(&text(&client.request(&["CLUSTER", "NODES"])?).unwrap_or_default(), address);
    note_host_names(&map);
    Ok(map)
}

fn cluster_state(client: &mut Client, address: &str) -> io::Result<ClusterState> {
    let map = cluster_map(client, address)
        .map_err(|why| io::Error::new(why.kind(), format!("CLUSTER NODES: {why}")))?;
    let info = ClusterInfo::read(&info_fields(&client.request(&["CLUSTER", "INFO"])?))?;
    let mut exports = Vec::new();
    // Valkey lists its moves without counting their slots, and Redis replies with an error.
    if info.moving_slots != Some(0) {
        let jobs = client.call(&["CLUSTER", "GETSLOTMIGRATIONS"])?;
        exports = items(&jobs).iter().map(|job| MoveJob::read(&fields(job))).collect::<Result<_, _>>()?;
        exports.retain(|job: &MoveJob| job.is_export && job.is_running());
    }
    Ok(ClusterState { map, info, exports })
}

/// Reads the node at this address to [`Depth::State`].
pub fn node_state(client: &mut Client, address: &str) -> io::Result<NodeState> {
    let info = client.describe()?;
    if !info.is_cluster {
        return Ok(NodeState { info, ..NodeState::default() });
    }
    // The moves are known only after the files are loaded, and the role must not be older than the map.
    let (cluster, later) = (Some(Arc::new(cluster_state(client, address)?)), client.describe()?);
    Ok(NodeState { info: Info { is_loading: info.is_loading, ..later }, cluster, ..NodeState::default() })
}

/// Reads what shows the group of a node: all its replication ids, its status and the number of its sentinels.
pub(crate) fn node_with_history(client: &mut Client, is_open: bool) -> io::Result<NodeState> {
    let connected_sentinels = Hellos::senders(client).unwrap_or(0);
    let (info, status) = (client.describe_with("debug")?, client.status()?);
    Ok(NodeState { info, status, is_open, connected_sentinels, ..NodeState::default() })
}

impl NodeVisit {
    pub(super) fn read(mut client: Client, address: &str, depth: Depth) -> io::Result<NodeVisit> {
        let mut state = node_state(&mut client, address)?;
        if depth == Depth::Everything {
            state.info = Info::read(&client.info("all")?)?;
        }
        let node = Node { member: member(address, Some(&state.info.process)), ..Node::default() };
        let (read_at, refused) = (Instant::now(), Vec::new());
        let mut visit = NodeVisit { client, node, state, read_at, refused, is_broken: false };
        visit.read_config(depth);
        if depth >= Depth::Settings {
            visit.read_clock();
            visit.state.users =
                visit.ask("ACL LIST").map(|users| items(&users).iter().filter_map(text).collect());
            if visit.state.info.process.is_tanist() {
                visit.state.status = visit.ask("TANIST STATUS").as_ref().and_then(NodeStatus::parse);
            }
        }
        if depth >= Depth::Health {
            visit.read_commands();
        }
        if depth == Depth::Everything {
            visit.read_details();
        }
        Ok(visit)
    }

    /// Reads what depends on the other members: the sentinels report these `users`.
    pub(super) fn finish(&mut self, users: &BTreeSet<String>, depth: Depth, sample_time: Duration) {
        if depth >= Depth::Health {
            users.iter().for_each(|user| self.read_denials(user));
        }
        match depth {
            _ if self.is_broken => {}
            Depth::State | Depth::Settings => {}
            Depth::Health => {
                if self.state.cluster.is_some() {
                    self.node.member.failovers = self.client.failovers();
                }
                self.state.refusal = self.try_write();
            }
            Depth::Everything => self.read_late_details(sample_time),
        }
    }

    pub(super) fn ask(&mut self, line: &str) -> Option<Value> {
        let words: Vec<&str> = line.split(' ').collect();
        let reply = if self.is_broken { None } else { self.client.call(&words).ok() };
        self.is_broken = reply.is_none();
        let reply = reply.filter(|reply| reply.as_error().is_none());
        if reply.is_none() {
            let is_name = |word: &&str| word.chars().all(|c| c.is_ascii_uppercase());
            self.refused.push(words.into_iter().take(2).take_while(is_name).collect::<Vec<_>>().join(" "));
        }
        reply
    }

    fn read_config(&mut self, depth: Depth) {
        // Before Redis 7, the command takes one pattern, and hides nothing.
        let hides = !self.state.info.process.is_before_redis_7();
        let hidden = Directive::all().iter().filter(|one| one.state.is_hidden() && hides);
        let request = hidden.fold("CONFIG GET *".to_owned(), |line, one| line + " " + one.name);
        let reply = if depth >= Depth::Settings { self.ask(&request) } else { None };
        let reported = reply.map(|reply| fields(&reply)).filter(|pairs| !pairs.is_empty());
        self.node.is_config_hidden = reported.is_none();
        // Whatever a node does not show counts as off.
        let (info, mut config) = (&self.state.info, ServerConfig::of_redis());
        if info.process.is_tanist() {
            config.rdb_version_check = ServerConfig::default().rdb_version_check;
        }
        config.appendonly = info.has_aof;
        if info.quorum_size > Some(0) {
            config.quorum_commit = tanist_config::choice::QuorumCommit::Yes;
        }
        config.maxmemory = info.max_memory;
        config.replica_priority = info.priority.unwrap_or(config.replica_priority);
        config.maxclients = info.process.max_clients.unwrap_or(config.maxclients);
        set_as_shown(&mut config, "maxmemory-policy", &info.eviction_policy);
        info.replica_reads.iter().for_each(|value| _ = set_as_shown(&mut config, "replica-reads", value));
        // Other servers have further directives, which no rule reads.
        reported.iter().flatten().for_each(|(name, value)| _ = set_as_shown(&mut config, name, value));
        self.node.config = Arc::new(config);
        self.state.settings = reported.unwrap_or_default();
    }

    fn read_clock(&mut self) {
        let now = || {
            SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis() as i64
        };
        let (before, reply, after) = (now(), self.ask("TIME"), now());
        let parts: Vec<i64> =
            reply.iter().flat_map(items).filter_map(|part| text(part)?.parse().ok()).collect();
        if let [seconds, micros] = parts[..] {
            let time = seconds.saturating_mul(1000).saturating_add(micros / 1000);
            self.state.clock_offset = Some((time.saturating_sub(after), time.saturating_sub(before)));
        }
    }

    /// Finds the commands that `rename-command` has taken from it.
    fn read_commands(&mut self) {
        let names = NEEDED.map(|(name, _)| name);
        let Some(entries) = self.ask(&format!("COMMAND INFO {}", names.join(" "))) else { return };
        let missing = names.into_iter().zip(items(&entries)).filter(|(_, entry)| items(entry).is_empty());
        self.state.unavailable_commands.extend(missing.map(|(name, _)| name.to_owned()));
    }

    /// Tests the permissions of a user of the sentinels. Finds nothing before Redis 7, or without `ACL DRYRUN`.
    fn read_denials(&mut self, user: &str) {
        for (name, count) in if self.state.info.process.is_tanist() { FAILOVER } else { CLASSIC_FAILOVER } {
            let trial = format!("ACL DRYRUN {user} {}{}", name.replace('|', " "), " 0".repeat(*count));
            if let Some(Value::Bulk(_)) = self.ask(&trial) {
                self.state.denied_commands.entry(user.to_owned()).or_default().push(name);
            }
        }
    }

    /// Returns the name of a key that this node serves, or `None` if it is in a cluster and has no slots.
    fn own_key(&self) -> Option<String> {
        const NAME: &str = "tanist:status";
        let Some(cluster) = &self.state.cluster else { return Some(NAME.to_owned()) };
        let slots = Some(cluster.map.own()?.slot_set()).filter(|slots| !slots.is_empty())?;
        let mut keys = (0..u32::MAX).map(|number| format!("{NAME}:{number}"));
        keys.find(|key| slots.contains(HashSlot::of(key.as_bytes())))
    }

    /// Queues a write in a transaction that is never executed. A primary checks its disk, memory, replicas and pauses at that
    /// point already.
    fn try_write(&mut self) -> Option<WriteRefusal> {
        // With `quorum-commit-wait`, the write would get no reply.
        if !self.state.info.is_primary() || self.state.info.lacks_majority {
            return None;
        }
        let key = self.own_key()?;
        let mut attempt = || -> io::Result<Option<String>> {
            let has_set = items(&self.client.call(&["COMMAND", "INFO", "set"])?)
                .iter()
                .all(|set| !items(set).is_empty());
            // Without the transaction, the write would happen.
            if !has_set || !self.client.call(&["MULTI"])?.is_ok() {
                return Ok(None);
            }
            let reply = self.client.call(&["SET", &key, "", "XX"])?;
            self.client.call(&["DISCARD"])?;
            // That this user may not write, or that this one command is renamed, says nothing about other writes.
            let is_particular =
                |error: &[u8]| error.starts_with(b"NOPERM") || error.starts_with(b"ERR unknown command");
            Ok(reply.as_error().filter(|error| !is_particular(error)).and(text(&reply)))
        };
        match attempt() {
            Ok(error) => error.map(WriteRefusal::Error),
            Err(why) if matches!(why.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                Some(WriteRefusal::Held)
            }
            Err(why) => Some(WriteRefusal::Error(why.to_string())),
        }
    }

    /// Returns a sentence about what it has not shown.
    pub(super) fn gap(&self) -> Option<String> {
        let Node { member, config, .. } = &self.node;
        let mut parts = self.refused.clone();
        parts.dedup();
        let has_no_expiry = config.tls_port != 0 && member.program == Program::Redis;
        parts.extend(has_no_expiry.then(|| "the expiry of its certificate".to_owned()));
        let has_file = self.state.info.process.config_file.is_some();
        parts.extend(
            self.state
                .host
                .as_ref()
                .filter(|host| has_file && host.file.is_none())
                .map(|_| "its configuration file".to_owned()),
        );
        let defaults =
            if self.node.is_config_hidden { " The table of faults assumes its defaults." } else { "" };
        (!parts.is_empty())
            .then(|| format!("Not available from {}: {}.{defaults}", member.name, parts.join(", ")))
    }

    /// Returns the node, and the connection if it can be used again.
    pub(super) fn into_parts(self) -> (Node, Option<Client>) {
        (Node { state: Some(self.state), ..self.node }, (!self.is_broken).then_some(self.client))
    }
}
