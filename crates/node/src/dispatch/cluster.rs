//! Starts cluster mode, and connects the map with the shell and with the clients of this node.

use crate::cluster::{self, ClusterState, Found, Outbox, VACANCY, VOTES_SUFFIX};
use crate::input::BusEvent;
use crate::node::Node;
use crate::output::{BusTask, LogLevel, Output, Outputs};
use std::net::IpAddr;
use tanist_cluster::{
    Action, Audience, Cluster, FileError, Level, LinkId, SaveId, Service, confirms_own_shard,
};
use tanist_config::ServerConfig;
use tanist_text::lossless;
use tanist_types::{DbIndex, HashSlot, Now, Rng};

/// Maximum number of unsent bytes of a connection of the bus if `cluster-link-sendbuf-limit` is 0.
const DEFAULT_SEND_LIMIT: u64 = 256 << 20;
/// The lowest limit that takes effect. A move of slots must be able to send its whole window at once.
const LOWEST_SEND_LIMIT: u64 = 1 << 20;
const PROTECTED: &str =
    "protected mode accepts no node of another host; set requirepass on all nodes, or 'protected-mode no'";

impl Node {
    /// Enters cluster mode with the content of `cluster-config-file`, if that exists. Called once, before the data is loaded.
    ///
    /// # Errors
    /// If the file is damaged, or does not belong to the data of this node.
    pub fn open_cluster(&mut self, file: Option<&[u8]>, now: Now, outs: &mut Outputs) -> Result<(), String> {
        if file.is_some() && self.has_state_of_shard() && self.config.replicaof.take().is_some() {
            outs.log(
                LogLevel::Warning,
                "'replicaof' has no effect, because this node belongs to a shard of a cluster.",
            );
        }
        let (config, name) = (&self.config, lossless::shown(&self.config.cluster_config_file));
        if config.replicaof.is_some() {
            log_standalone("it has 'replicaof'", "Remove one of the two directives", outs);
            return Ok(());
        }
        if config.port == 0 && !config.tls_replication {
            let text = "This node has 'port 0', so replicas and elections cannot reach it. Set 'tls-replication yes' on all nodes.";
            outs.log(LogLevel::Warning, text);
        }
        let bus_port = cluster::bus_port(config);
        let rng = Rng::from_seed(self.rng.next_u64());
        let core = match Cluster::open(
            file.unwrap_or_default(),
            cluster::settings(config, bus_port, &self.clients.users, &self.table),
            rng,
            now,
        ) {
            Ok(core) => core,
            // As a standalone node, it would accept writes that the owners of their slots never get.
            Err(why @ FileError::Unsupported(_)) => {
                return Err(format!(
                    "Can't use the cluster-config-file {name}: {why}. Start Redis or Valkey again, and finish the move \
                         there. To run this node by itself instead, remove 'cluster-enabled yes'"
                ));
            }
            Err(why) => {
                return Err(format!(
                    "Can't use the cluster-config-file {name}: {why}. Repair it, or restore a copy"
                ));
            }
        };
        // It would serve the slots of its keys beside the primary of its shard.
        if self.has_state_of_shard() && !core.has_stored_shard() {
            return Err(format!(
                "This node belongs to a shard of a cluster, but {name} is missing or empty. Restore that file. To add the node \
         again as a new one instead, delete the data files and the .state file"
            ));
        }
        let has_moved = self.repl.stored_shard().is_some_and(|shard| shard != core.place().shard);
        if has_moved && !file.is_some_and(confirms_own_shard) {
            return Err(format!(
                "{name} has this node in another shard than its data, and is damaged or from another server. Restore a \
         copy. To add the node again as a new one instead, delete that file, the data files and the .state file"
            ));
        }
        if self.would_desert_shard(&core.place()) {
            return Err(format!(
                "{name} has this node as a replica in another shard than its data, so it may be an old copy. Restore the \
         current one. To give up that data instead, delete the data files and the .state file"
            ));
        }
        let stored = self.repl.election.durable().facts();
        self.cluster = Some(Box::new(ClusterState {
            core,
            // Without the file it may turn out to be a standalone node, whose clients connect while it loads.
            databases: file.map_or(u16::MAX, |_| databases(config)),
            bus_port,
            found: Found {
                map: file.is_some(),
                state: stored.has_dependents() && !stored.is_unused(),
                shard: self.has_state_of_shard(),
            },
            writing: SaveId::default(),
            unsaved: Vec::new(),
            probes: Vec::new(),
            job_waiters: Vec::new(),
            map_waiters: Default::default(),
            slot_loads: Default::default(),
            outbox: Outbox::default(),
            mates: Default::default(),
            logins: Default::default(),
            reserve: Default::default(),
            vacant_until: None,
            aligned_shard: None,
            has_outdated_passwords: true,
        }));
        Ok(())
    }

    /// Continues with the content of the file with the votes. Called after [`Node::open_cluster`], if that file exists.
    pub fn load_votes(&mut self, file: &[u8]) {
        // WI4: the state file is deleted after a disk was restored. An old record must not count as that of the witness.
        let is_trusted =
            |cluster: &&mut Box<ClusterState>| cluster.found.state || cluster.core.place().is_alone;
        if let Some(cluster) = self.cluster.as_mut().filter(is_trusted) {
            cluster.core.load_votes(file);
        }
    }

    /// Leaves cluster mode if the loaded files are those of a standalone node, which earlier versions ran in spite of
    /// `cluster-enabled yes`. Returns the port of the bus otherwise. Called after [`Node::start_replication`].
    ///
    /// # Errors
    /// If there is no such port.
    pub fn confirm_cluster(&mut self, outs: &mut Outputs) -> Result<Option<u16>, String> {
        let was_in_shard = self.has_state_of_shard();
        let Some(cluster) = &mut self.cluster else { return Ok(None) };
        let name = lossless::shown(&self.config.cluster_config_file);
        let is_in_group = cluster.found.state || self.repl.role.upstream().is_some();
        if !cluster.found.map && (self.data.total_keys() > 0 || is_in_group) {
            let why = format!(
                "it has {}, but no {name}",
                if is_in_group { "the state of a group" } else { "data" }
            );
            let remedy = format!(
                "To keep it that way, remove the directive. To make it a node of a cluster that owns the slots of its keys, \
                 create an empty {name} in its dir and restart it"
            );
            log_standalone(&why, &remedy, outs);
            self.cluster = None;
            self.mask_slots(outs);
            return Ok(None);
        }
        if !was_in_shard && (self.repl.role.upstream().is_some() || self.repl.belongs_to_group()) {
            let remedy = "To take it out of that group, stop it and its sentinels, and delete the .state file in its dir";
            log_standalone("it is a member of a group", remedy, outs);
            self.cluster = None;
            self.mask_slots(outs);
            return Ok(None);
        }
        cluster.databases = databases(&self.config);
        let port = cluster.bus_port;
        self.admit_used_databases(outs);
        let port = port
            .ok_or("The port of the cluster bus would exceed 65535. Set 'cluster-port', or a lower 'port'.");
        Ok(Some(port?))
    }

    /// Lets clients use all databases with keys. The files or the primary may have more than `cluster-databases`.
    pub(crate) fn admit_used_databases(&mut self, outs: &mut Outputs) {
        let Some(cluster) = &mut self.cluster else { return };
        let last_used = (0..self.data.databases()).rfind(|db| !self.data.db(DbIndex(*db)).is_empty());
        if let Some(db) = last_used.filter(|db| *db >= cluster.databases) {
            cluster.databases = db + 1;
            let text = format!(
                "Database {db} has keys, so clients can use it. Set 'cluster-databases {}' on all nodes.",
                db + 1
            );
            outs.log(LogLevel::Warning, text);
        }
    }

    /// Begins to talk to the other nodes. Called once, when the shell has the bus port and the file for itself.
    pub fn start_cluster(&mut self, now: Now, outs: &mut Outputs) {
        let before = outs.len();
        self.align_with_shard(now, outs);
        let data = &self.data;
        if let Some(cluster) = &mut self.cluster {
            cluster.vacant_until = self.repl.is_replica().then_some(now.mono + VACANCY);
            // The keys from a shard that it has left belong to that shard.
            let used = (0..data.databases()).map(|db| data.db(DbIndex(db)));
            let used: Vec<_> = used.filter(|db| !db.is_empty() && !cluster.found.shard).collect();
            cluster
                .core
                .start(HashSlot::all().filter(|slot| used.iter().any(|db| db.slot_len(*slot) > 0)), now);
            // A loaded snapshot has begun a backlog, which would count towards `maxmemory` although no replica can use it.
            if cluster.core.is_alone_in_shard() && !self.repl.is_replica() && !self.log.has_members() {
                self.log.free_backlog();
            }
            outs.log(
                LogLevel::Notice,
                format!("The id of this node in its cluster is {}.", cluster.core.own().id),
            );
        }
        self.end_step(now, before, outs);
    }

    /// Accepts a connection to the bus that has arrived at the address `local`. `is_local`: it comes from this host.
    pub fn accept_bus(
        &mut self,
        local: IpAddr,
        is_local: bool,
        now: Now,
        outs: &mut Outputs,
    ) -> Option<LinkId> {
        self.refresh_bus_passwords(now);
        let is_protected = self.is_protected() && !is_local;
        let refusal = (is_protected && self.config.masterauth.is_empty()).then_some(PROTECTED);
        let (before, link) = (outs.len(), self.cluster.as_mut()?.core.accept(local, refusal, now));
        self.end_step(now, before, outs);
        Some(link)
    }

    pub(crate) fn bus_event(&mut self, event: BusEvent, now: Now, outs: &mut Outputs) {
        if matches!(event, BusEvent::Connected(..)) {
            self.refresh_bus_passwords(now);
        }
        let Some(cluster) = &mut self.cluster else { return };
        match event {
            BusEvent::Connected(link, ends) => cluster.core.connected(link, ends),
            BusEvent::Received(link, bytes) => cluster.core.received(link, &bytes, now),
            BusEvent::Closed(link, why) => cluster.core.closed(link, &why, now),
            BusEvent::Failed(link, why) => cluster.core.failed(link, &why, now),
            BusEvent::Refused(link) => cluster.core.refused(link, now),
            BusEvent::VotesSaved(result) => cluster.core.votes_saved(&result),
            BusEvent::Overflowed(link) => cluster.core.overflowed(link, now),
            BusEvent::Saved(result) => {
                let writing = cluster.writing;
                for (_, session, reply) in cluster.unsaved.extract_if(.., |(state, ..)| *state <= writing) {
                    let failure = result.as_ref().err().map(|why| {
                        let why = why.replace(['\r', '\n'], " ");
                        format!("-ERR The change is in effect, but the cluster-config-file cannot be written: {why}\r\n")
                    });
                    self.clients.release(
                        session,
                        failure.as_ref().map_or(&reply, |text| text.as_bytes()),
                        outs,
                    );
                }
                cluster.core.saved(result, now);
            }
        }
    }

    /// Returns the reply to `CLUSTER INFO`; empty outside of cluster mode.
    #[must_use]
    pub fn cluster_info(&self) -> String {
        let fields = self.cluster.iter().flat_map(|cluster| cluster.core.describe_state());
        fields.map(|(name, value)| format!("{name}:{value}\r\n")).collect()
    }

    /// Applies a new configuration. The file follows a change of `dir`.
    pub(crate) fn configure_cluster(&mut self, has_moved: bool, now: Now) {
        if let Some(cluster) = &mut self.cluster {
            // After `CONFIG REWRITE` the next start would derive another port, at which no node searches for this one.
            if let Some(port) = cluster.bus_port.filter(|port| cluster::bus_port(&self.config) != Some(*port))
            {
                self.config.cluster_port = port;
            }
            cluster.has_outdated_passwords = false;
            cluster.core.configure(
                cluster::settings(&self.config, cluster.bus_port, &self.clients.users, &self.table),
                now,
            );
            if has_moved {
                cluster.core.save_elsewhere();
            }
        }
    }

    /// Called before each handshake of the bus.
    fn refresh_bus_passwords(&mut self, now: Now) {
        if self.cluster.as_ref().is_some_and(|cluster| cluster.has_outdated_passwords) {
            self.configure_cluster(false, now);
        }
    }

    /// Does the periodic work of the cluster.
    pub(crate) fn cluster_cron(&mut self, now: Now, outs: &mut Outputs) {
        self.refresh_bus_passwords(now);
        let Some(cluster) = &mut self.cluster else { return };
        cluster.core.tick(now);
        cluster.map_waiters.mark_outdated();
        if cluster.vacant_until.take_if(|until| *until <= now.mono).is_some() {
            outs.release_paused();
            self.reroute_blocked(now, outs);
        }
        self.align_with_shard(now, outs);
        self.tend_reserve(now.mono, outs);
    }

    /// Sends the messages that may leave, and carries out the actions of the map. Called at the end of each step.
    #[inline]
    pub(crate) fn follow_cluster(&mut self, now: Now, outs: &mut Outputs) {
        if self.cluster.as_ref().is_some_and(|cluster| {
            cluster.core.has_actions() || !cluster.outbox.is_empty() || !cluster.probes.is_empty()
        }) {
            self.end_probes(now, outs);
            self.perform_cluster_actions(now, outs);
        }
    }

    /// Continues each `CLUSTER FORGET` whose node has replied, or has turned out to be gone.
    fn end_probes(&mut self, now: Now, outs: &mut Outputs) {
        let Some(cluster) = &mut self.cluster else { return };
        let ended = cluster.probes.extract_if(.., |(_, node, since)| !cluster.core.is_probing(*node, *since));
        for (session, node, _) in Vec::from_iter(ended) {
            match cluster.core.forget(node, now) {
                Ok(()) => {
                    cluster.core.save();
                    cluster.unsaved.push((cluster.core.latest_state(), session, b"+OK\r\n".into()));
                }
                Err(refusal) => self.clients.release(session, format!("-ERR {refusal}\r\n").as_bytes(), outs),
            }
        }
    }

    fn perform_cluster_actions(&mut self, now: Now, outs: &mut Outputs) {
        // The messages that a replica publishes are not in the log.
        let (end, rule) = (self.log.end(), self.positions().rule.filter(|_| !self.is_replica()));
        let Some(cluster) = &mut self.cluster else { return };
        if !rule.is_some_and(|rule| rule.has_unlogged) {
            cluster.outbox.flush((end, rule.map_or(end, |rule| rule.up_to)), &mut cluster.core, now);
        }
        loop {
            let aftermath = self.pass_on_actions(now, outs);
            if aftermath == Aftermath::Nothing {
                return;
            }
            if aftermath >= Aftermath::Masked {
                self.mask_slots(outs);
            }
            if aftermath == Aftermath::Reshaped {
                self.dismiss_sentinels(outs);
                self.align_with_shard(now, outs);
            }
            outs.release_paused();
            self.reroute_blocked(now, outs);
            self.cluster.iter_mut().for_each(|cluster| cluster.map_waiters.mark_outdated());
        }
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn pass_on_actions(&mut self, now: Now, outs: &mut Outputs) -> Aftermath {
        let (config, mut aftermath, mut has_lost_slots) = (&self.config, Aftermath::Nothing, false);
        let Some(cluster) = &mut self.cluster else { return aftermath };
        let limit = match config.cluster_link_sendbuf_limit {
            0 => DEFAULT_SEND_LIMIT,
            limit => limit.max(LOWEST_SEND_LIMIT),
        };
        let path = |suffix| {
            lossless::path(&config.dir)
                .join(lossless::path(&format!("{}{suffix}", config.cluster_config_file)))
        };
        for action in cluster.core.take_actions(now) {
            match action {
                Action::Dial { link, host, port, service } => {
                    let tls =
                        if service == Service::Bus { config.tls_cluster } else { config.tls_replication };
                    outs.push(Output::Bus(BusTask::Dial { link, host, port, tls }));
                }
                Action::Send { link, bytes } => outs.push(Output::Bus(BusTask::Send { link, bytes, limit })),
                Action::Close(link) => outs.push(Output::Bus(BusTask::Close(link))),
                Action::Save { id, text } => {
                    cluster.writing = id;
                    outs.push(Output::Bus(BusTask::Save { path: path(""), text }));
                }
                Action::SaveVotes(text) => {
                    outs.push(Output::Bus(BusTask::SaveVotes { path: path(VOTES_SUFFIX), text }))
                }
                Action::Deliver { audience: Audience::Shard, channel, payload } => {
                    _ = self.clients.publish_in_shard(&channel, &payload, outs)
                }
                Action::Deliver { audience: Audience::Cluster, channel, payload } => {
                    self.proxied.unlogged.note(&channel, now.mono);
                    self.clients.publish(&channel, &payload, outs);
                }
                // PS28: the subscribers of proxies have got it from the log of the sender, before a failover or a move.
                Action::Deliver { audience: Audience::ClusterAndLog, channel, payload } => {
                    _ = self.clients.publish_to(|session| !session.is_routed(), &channel, &payload, outs)
                }
                Action::SlotsLost => (has_lost_slots, aftermath) = (true, aftermath.max(Aftermath::Rerouted)),
                Action::Down | Action::Settled => aftermath = aftermath.max(Aftermath::Rerouted),
                Action::Masked => aftermath = aftermath.max(Aftermath::Masked),
                Action::JobEnded(job, result) => {
                    let reply = result.map_or_else(
                        |why| {
                            format!(
                                "-ERR The move of the slot has not finished: {}\r\n",
                                why.replace(['\r', '\n'], " ")
                            )
                        },
                        |()| "+OK\r\n".to_owned(),
                    );
                    for (_, session) in cluster.job_waiters.extract_if(.., |(awaited, _)| *awaited == job) {
                        self.clients.release(session, reply.as_bytes(), outs);
                    }
                }
                Action::Reshaped => aftermath = Aftermath::Reshaped,
                Action::Log(Level::Verbose, text) => outs.log(LogLevel::Verbose, text),
                Action::Log(Level::Notice, text) => outs.log(LogLevel::Notice, text),
                Action::Log(Level::Warning, text) => outs.log(LogLevel::Warning, text),
            }
        }
        if has_lost_slots {
            self.end_moved_subscriptions(outs);
        }
        aftermath
    }
}

/// What the actions of the map mean for the rest of the node. Each includes the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Aftermath {
    Nothing,
    /// Waiting commands may belong elsewhere.
    Rerouted,
    /// Other slots may be hidden or frozen.
    Masked,
    /// This node may have another shard or role.
    Reshaped,
}

fn databases(config: &ServerConfig) -> u16 {
    u16::try_from(config.cluster_databases).unwrap_or(u16::MAX)
}

fn log_standalone(why: &str, remedy: &str, outs: &mut Outputs) {
    let text = format!(
        "In spite of 'cluster-enabled yes', this node serves all keys by itself, because {why}. {remedy}."
    );
    outs.log(LogLevel::Warning, text);
}
