//! Reads the state of one data node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime};

use tanist_advice::deployment::{Fields, Member, Node, NodeState, Program};
use tanist_advice::units::Bytes;
use tanist_config::{Directive, ServerConfig};
use tanist_protocol::NodeStatus;

use super::host;
use crate::client::{Client, Value, fields, items, text};
use crate::cluster::{Map, note_host_names};

/// The growth of the log is measured for at least this long.
const SAMPLE_TIME: Duration = Duration::from_millis(500);
/// The list of more clients than this would keep the node busy for milliseconds.
const MAX_LISTED_CLIENTS: u64 = 5000;
/// The commands that replicas and sentinels need, each with arguments for `ACL DRYRUN` if sentinels send it.
const NEEDED: [(&str, Option<&str>); 7] = [
    ("psync", None),
    ("replconf", None),
    ("tanist", Some("STATUS")),
    ("slaveof", Some("NO ONE")),
    ("config", Some("REWRITE")),
    ("client", Some("KILL TYPE normal")),
    ("exec", Some("")),
];
/// Job queues are sought in the databases below this number.
const SAMPLED_DATABASES: u32 = 16;
/// Job queues, by the beginning of their keys.
const QUEUES: [(&str, &str); 4] =
    [("bull:", "BullMQ"), ("queue:", "Sidekiq"), ("stat:processed", "Sidekiq"), ("_kombu.binding", "Celery")];

/// A node that has replied.
pub(super) struct NodeVisit {
    client: Client,
    node: Node,
    pub(super) state: NodeState,
    /// When its `INFO` was read.
    read_at: Instant,
    /// The map of its cluster.
    pub(super) map: Option<Map>,
    /// The number of sentinels, by the subscribers of their channel or by the names of their connections.
    pub(super) connected_sentinels: usize,
    /// The commands that it has refused, or has not replied to.
    refused: Vec<String>,
    /// After a timeout, a late reply would be taken for that of the next command.
    is_broken: bool,
}

/// Sets a directive to a value in the form of `CONFIG GET`. Returns whether that is valid.
pub(super) fn set_as_shown(config: &mut ServerConfig, name: &str, value: &str) -> bool {
    config.set(name, &value.split(' ').collect::<Vec<_>>()).or_else(|_| config.set(name, &[value])).is_ok()
}

impl NodeVisit {
    pub(super) fn read(client: Client, member: Member, mut info: Fields) -> NodeVisit {
        // A URL in the place of a host can have a password.
        if let Some(host) = info.0.get_mut("master_host")
            && let Some(at) = host.rfind('@')
        {
            host.replace_range(..at, "...");
        }
        let (node, state) = (Node { member, ..Node::default() }, NodeState { info, ..NodeState::default() });
        let mut visit = NodeVisit {
            client,
            node,
            state,
            read_at: Instant::now(),
            map: None,
            connected_sentinels: 0,
            refused: Vec::new(),
            is_broken: false,
        };
        visit.read_config();
        visit.read_neighbours();
        visit.read_clock();
        visit.read_status();
        visit.state.users =
            visit.ask("ACL LIST").map(|users| items(&users).iter().filter_map(text).collect());
        // The nodes of a cluster are each other's sentinels, and log in without a user.
        let sentinel_user = visit.read_clients().filter(|_| visit.map.is_none());
        visit.read_commands(sentinel_user.as_deref());
        visit.state.write_commands = visit.read_write_commands();
        visit.state.host = host::of_node(&visit.node, &visit.state);
        // These come last, because they wait while the node has no majority.
        visit.read_slow_log();
        visit.find_queue();
        visit
    }

    fn ask(&mut self, line: &str) -> Option<Value> {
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

    fn read_config(&mut self) {
        // Before Redis 7, the command takes one pattern, and hides nothing.
        let major =
            self.state.info.text("redis_version").split('.').next().and_then(|part| part.parse().ok());
        let hidden = Directive::all().iter().filter(|one| one.state.is_hidden() && major >= Some(7_u32));
        let request = hidden.fold("CONFIG GET *".to_owned(), |line, one| line + " " + one.name);
        let reported = self.ask(&request).map(|reply| fields(&reply)).filter(|pairs| !pairs.is_empty());
        self.node.is_config_hidden = reported.is_none();
        let info = &self.state.info;
        let is_on = |field| if info.number(field) > 0 { "yes" } else { "no" };
        let of_info = [
            ("appendonly", is_on("aof_enabled")),
            ("quorum-commit", is_on("tanist_quorum_members")),
            ("maxmemory", info.text("maxmemory")),
            ("maxmemory-policy", info.text("maxmemory_policy")),
            ("maxclients", info.text("maxclients")),
            ("replica-priority", info.text("slave_priority")),
        ];
        let mut config = ServerConfig::default();
        for (name, value) in
            of_info.into_iter().chain(reported.iter().flatten().map(|(name, value)| (&**name, &**value)))
        {
            // Other servers have further directives, which no rule reads.
            set_as_shown(&mut config, name, value);
        }
        self.node.config = Arc::new(config);
    }

    fn read_neighbours(&mut self) {
        if self.state.info.number("cluster_enabled") == 0 {
            let reply = self.ask("PUBSUB NUMSUB __sentinel__:hello");
            self.connected_sentinels =
                reply.and_then(|reply| fields(&reply).into_values().next()?.parse().ok()).unwrap_or(0);
        } else if let Some(lines) = self.ask("CLUSTER NODES").as_ref().and_then(text) {
            let summary = self.ask("CLUSTER INFO").as_ref().and_then(text).unwrap_or_default();
            self.state.info.0.extend(
                tanist_protocol::info::fields(&summary).map(|(name, value)| (name.into(), value.into())),
            );
            let broken = lines.lines().filter(|line| line.split(' ').nth(7) == Some("disconnected"));
            self.state.broken_links =
                broken.filter_map(|line| Some(line.split([' ', '@']).nth(1)?.to_owned())).collect();
            let map = self.map.insert(Map::parse(&lines, &self.node.member.name));
            self.state.has_open_slot = map.own().is_some_and(|own| own.is_moving);
            note_host_names(map);
        }
    }

    /// Reads what a node of Tanist has stored about quorum commit and its elections.
    fn read_status(&mut self) {
        if ["tanist_quorum_members", "tanist_epoch"].iter().any(|field| self.state.info.number(field) > 0)
            && let Some(status) = self.ask("TANIST STATUS").as_ref().and_then(NodeStatus::parse)
        {
            self.state.member_id = status.node_id.to_string();
            self.state.group = Some(status.group).filter(|name| !name.is_empty());
        }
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

    /// Returns the user as which a sentinel is logged in.
    fn read_clients(&mut self) -> Option<String> {
        if self.state.info.number("connected_clients") > MAX_LISTED_CLIENTS {
            self.refused.push("CLIENT LIST".to_owned());
            return None;
        }
        let list = text(&self.ask("CLIENT LIST")?)?;
        for line in list.lines() {
            let client: BTreeMap<&str, &str> =
                line.split(' ').filter_map(|pair| pair.split_once('=')).collect();
            let field = |name| client.get(name).copied().unwrap_or_default();
            self.state.is_monitored |= field("flags").contains('O');
            if !field("flags").contains('S') {
                self.state.largest_output =
                    self.state.largest_output.max(Bytes(field("omem").parse().unwrap_or(0)));
            }
        }
        if self.map.is_none() {
            // Their user may lack the channel.
            let names =
                list.split(' ').filter(|pair| pair.starts_with("name=sentinel-") && pair.ends_with("-cmd"));
            self.connected_sentinels = self.connected_sentinels.max(BTreeSet::from_iter(names).len());
        }
        super::sentinel::users_of_sentinels(&list).last().map(str::to_owned)
    }

    fn read_commands(&mut self, sentinel_user: Option<&str>) {
        let Some(entries) = self.ask(&format!("COMMAND INFO {}", NEEDED.map(|(name, _)| name).join(" ")))
        else {
            return;
        };
        for ((name, arguments), entry) in NEEDED.into_iter().zip(items(&entries)) {
            let trial = sentinel_user
                .zip(arguments)
                .map(|(user, arguments)| format!("ACL DRYRUN {user} {name} {arguments}"));
            if items(entry).is_empty()
                || matches!(trial.and_then(|line| self.ask(line.trim_end())), Some(Value::Bulk(_)))
            {
                self.state.unavailable_commands.push(name.to_owned());
            }
        }
    }

    fn read_write_commands(&mut self) -> Option<BTreeSet<String>> {
        let is_tanist = self.node.member.program == Program::Tanist;
        let list = self.ask(if is_tanist { "COMMAND LIST FILTERBY ACLCAT write" } else { "COMMAND LIST" })?;
        let names: Vec<String> = items(&list).iter().filter_map(text).collect();
        if is_tanist || names.is_empty() {
            return Some(names.into_iter().collect());
        }
        // The list has the original names of renamed commands, and those of modules are in no category.
        let entries = self.ask(&format!("COMMAND INFO {}", names.join(" ")))?;
        let writes = |entry| {
            items(entry)
                .get(2)
                .is_some_and(|flags| items(flags).iter().filter_map(text).any(|flag| flag == "write"))
        };
        Some(
            names
                .into_iter()
                .zip(items(&entries))
                .filter(|(_, entry)| writes(entry))
                .map(|(name, _)| name)
                .collect(),
        )
    }

    fn read_slow_log(&mut self) {
        let reply = self.ask("SLOWLOG GET 128");
        let micros =
            reply.iter().flat_map(items).filter_map(|entry| text(items(entry).get(2)?)?.parse().ok());
        self.state.slowest_command = Duration::from_micros(micros.max().unwrap_or(0));
    }

    /// Looks for the keys of a job queue among a sample of each database, if the node could evict them.
    fn find_queue(&mut self) {
        let info = &self.state.info;
        if !self.node.evicts() || info.text("role") != "master" || info.text("tanist_quorum_reached") == "0" {
            return;
        }
        let mut keys: Vec<String> = Vec::new();
        for db in 0..SAMPLED_DATABASES {
            let has_keys = self.state.info.0.contains_key(&format!("db{db}"));
            if has_keys && (db == 0 || self.ask(&format!("SELECT {db}")).is_some()) {
                let reply = self.ask("SCAN 0 COUNT 500");
                keys.extend(
                    reply.iter().filter_map(|reply| items(reply).get(1)).flat_map(items).filter_map(text),
                );
            }
        }
        let has = |prefix: &str| keys.iter().any(|key| key.trim_start_matches('{').starts_with(prefix));
        self.state.queue = QUEUES.into_iter().find(|(prefix, _)| has(prefix)).map(|(_, queue)| queue);
    }

    /// Reads the end of its log and the number of its keys again, if it has a replica or a primary.
    pub(super) fn read_again(&mut self) {
        let has_replicas = self.state.info.number("connected_slaves") > 0;
        if !has_replicas && self.state.info.text("master_link_status") != "up" || self.is_broken {
            return;
        }
        sleep(SAMPLE_TIME.saturating_sub(self.read_at.elapsed()));
        let Ok(mut later) = self.client.info("replication") else { return };
        let Ok(keyspace) = self.client.info("keyspace") else { return };
        later.extend(keyspace);
        let end = self.state.later.insert(Fields(later)).number("master_repl_offset");
        if !has_replicas {
            return;
        }
        let growth = end.saturating_sub(self.state.info.number("master_repl_offset"));
        self.state.log_rate = Bytes((growth as f64 / self.read_at.elapsed().as_secs_f64()) as u64);
    }

    /// Returns the address of its primary, or its own.
    pub(super) fn primary(&self) -> String {
        match [self.state.info.text("master_host"), self.state.info.text("master_port")] {
            ["", _] => self.node.member.name.clone(),
            [host, port] => format!("{host}:{port}"),
        }
    }

    /// Returns the addresses of the nodes that it names.
    pub(super) fn named(&self) -> Vec<String> {
        match &self.map {
            Some(map) => map.nodes().iter().map(|node| node.address.clone()).collect(),
            None => self
                .state
                .info
                .replicas()
                .chain(Some(self.primary()).filter(|primary| *primary != self.node.member.name))
                .collect(),
        }
    }

    /// Returns a sentence about what it has not shown.
    pub(super) fn gap(&self) -> Option<String> {
        let Node { member, config, .. } = &self.node;
        let mut parts = self.refused.clone();
        parts.dedup();
        let has_no_expiry = config.tls_port != 0 && member.program == Program::Redis;
        parts.extend(has_no_expiry.then(|| "the expiry of its certificate".to_owned()));
        let has_file = !self.state.info.text("config_file").is_empty();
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

    pub(super) fn into_node(self) -> Node {
        Node { state: Some(self.state), ..self.node }
    }
}
