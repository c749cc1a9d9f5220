//! Reads what only `tanist doctor` needs of a node: its clients, its statistics, a sample of its keys, and its host.

use std::collections::{BTreeMap, BTreeSet};
use std::thread::sleep;
use std::time::Duration;

use tanist_advice::deployment::Program;
use tanist_advice::units::Bytes;
use tanist_client::{Value, fields, items, text};

use super::host;
use super::node::{NEEDED, NodeVisit};

/// The list of more clients than this would keep the node busy for milliseconds.
const MAX_LISTED_CLIENTS: u64 = 5000;
/// Job queues are sought in the databases below this number.
const SAMPLED_DATABASES: u32 = 16;
/// Job queues, by the beginning of their keys.
const QUEUES: [(&str, &str); 4] =
    [("bull:", "BullMQ"), ("queue:", "Sidekiq"), ("stat:processed", "Sidekiq"), ("_kombu.binding", "Celery")];

impl NodeVisit {
    pub(super) fn read_details(&mut self) {
        self.node.member.unsafe_include = host::unsafe_include(&self.node.member, &self.state.info.process);
        // The nodes of a cluster are each other's sentinels, and log in without a user.
        let is_cluster = self.state.cluster.is_some();
        if !is_cluster {
            let reply = self.ask(&format!("PUBSUB NUMSUB {}", tanist_protocol::HELLO_CHANNEL));
            self.state.connected_sentinels =
                reply.and_then(|reply| fields(&reply).into_values().next()?.parse().ok()).unwrap_or(0);
        }
        if let Some(user) = self.read_clients().filter(|_| !is_cluster) {
            self.read_permissions(&user);
        }
        self.state.write_commands = self.read_write_commands();
        self.state.host = host::of_node(&self.node, &self.state);
    }

    /// Sends the commands that wait while the node has no majority.
    pub(super) fn read_late_details(&mut self, sample_time: Duration) {
        self.read_again(sample_time);
        self.read_slow_log();
        self.find_queue();
    }

    /// Returns the user as which a sentinel is logged in.
    fn read_clients(&mut self) -> Option<String> {
        if self.state.info.connected_clients > MAX_LISTED_CLIENTS {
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
        if self.state.cluster.is_none() {
            // Their user may lack the channel.
            let names =
                list.split(' ').filter(|pair| pair.starts_with("name=sentinel-") && pair.ends_with("-cmd"));
            self.state.connected_sentinels =
                self.state.connected_sentinels.max(BTreeSet::from_iter(names).len());
        }
        super::sentinel::users_of_sentinels(&list).last().map(str::to_owned)
    }

    /// Tests the permissions of the user as which a sentinel is logged in. Only those of Tanist report their user.
    fn read_permissions(&mut self, user: &str) {
        for (name, arguments) in NEEDED {
            let is_missing = self.state.unavailable_commands.iter().any(|missing| missing == name);
            let trial = arguments
                .filter(|_| !is_missing)
                .map(|arguments| format!("ACL DRYRUN {user} {name} {arguments}"));
            if let Some(Value::Bulk(_)) = trial.and_then(|line| self.ask(line.trim_end())) {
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
        if !self.node.evicts() || info.is_replica || info.lacks_majority {
            return;
        }
        let mut keys: Vec<String> = Vec::new();
        for db in 0..SAMPLED_DATABASES {
            let has_keys = self.state.info.databases.contains_key(&db);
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
    fn read_again(&mut self, sample_time: Duration) {
        let has_replicas = self.state.info.connected_replicas > 0;
        if !has_replicas && !self.state.info.is_linked() {
            return;
        }
        sleep(sample_time.saturating_sub(self.read_at.elapsed()));
        self.state.later = self.client.describe().ok();
        self.is_broken = self.state.later.is_none();
        if let Some(later) = self.state.later.as_ref().filter(|_| has_replicas) {
            let growth = later.log.end.offset.saturating_sub(self.state.info.log.end.offset);
            self.state.log_rate = Bytes((growth as f64 / self.read_at.elapsed().as_secs_f64()) as u64);
        }
    }
}
