//! Reads a deployment from a topology file.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tanist_config::choice::{AppendFsync, QuorumCommit};
use tanist_config::{IncludeReader, Loaded, ServerConfig};
use tanist_topology::hosts::canonical;
use tanist_topology::quorum_commit::lacks_syncs;
use tanist_topology::{Endpoint, Kind, Topology, majority};

use super::{
    Deployment, Member, MemberFile, Node, Program, Sentinel, SyncProblem, is_loopback, listens_widely,
};

impl Deployment {
    /// Returns the deployment that containers make of a topology.
    ///
    /// # Errors
    /// The first invalid directive.
    pub fn of_topology(topology: &Topology) -> Result<Deployment, String> {
        Deployment::of_topology_with(topology, &mut |_| Err("that file is not available".to_owned()))
    }

    /// Like [`Deployment::of_topology`], with the files that its directives include.
    ///
    /// # Errors
    /// The first invalid directive, or the first file that cannot be read.
    pub fn of_topology_with(
        topology: &Topology,
        includes: &mut IncludeReader<'_>,
    ) -> Result<Deployment, String> {
        let shards = usize::from(topology.shards);
        let mut all =
            Deployment { name: topology.name.clone(), is_cluster: shards > 0, ..Deployment::default() };
        let mut own: BTreeMap<(Kind, usize), Vec<&str>> = BTreeMap::new();
        for (kind, number, line) in &topology.directives.member {
            own.entry((*kind, number - 1)).or_default().push(line);
        }
        let text = |kind, index| {
            let lines = topology.directives.lines(kind).iter().map(String::as_str);
            lines.chain(own.get(&(kind, index)).into_iter().flatten().copied()).collect::<Vec<_>>()
        };
        let mut gaps = BTreeSet::new();
        let mut parse = |lines: &[&str]| {
            MemberFile::parse("the directives", lines.join("\n").as_bytes(), includes)
                .inspect(|file| gaps.extend(file.gaps()))
        };
        let member = |at: &Endpoint, config: &ServerConfig| Member {
            name: at.to_string(),
            host: canonical(&at.host),
            zone: config.availability_zone.clone(),
            ..Member::default()
        };
        let mut configs: BTreeMap<Vec<&str>, (Arc<ServerConfig>, Loaded)> = BTreeMap::new();
        for (index, at) in topology.nodes.iter().enumerate() {
            let lines = text(Kind::Node, index);
            if !configs.contains_key(&lines) {
                let loaded = parse(&lines)?.load(Program::Tanist)?.0;
                configs.insert(lines.clone(), (Arc::new(as_in_container(&loaded, topology)), loaded));
            }
            let (config, shard) = (configs[&lines].0.clone(), index % shards.max(1));
            let why = contradiction(&configs[&lines].1, at, topology);
            all.contradictions.extend(why.map(|why| (member(at, &config), why)));
            all.nodes.push(Node {
                member: member(at, &config),
                shard,
                is_primary: index == shard,
                has_own_disk: true,
                // A topology sets the addresses and the roles itself.
                sync_problem: (index != shard
                    && (!listens_widely(&config) && !is_loopback(&at.host) || config.replicaof.is_some()))
                .then_some(SyncProblem::CannotConnect),
                is_unseen: is_loopback(&config.replica_announce_ip) && !is_loopback(&at.host),
                config,
                ..Node::default()
            });
        }
        let has_password = all.nodes.iter().all(|node| !node.config.requirepass.is_empty());
        for (index, at) in topology.sentinels.iter().enumerate() {
            let (name, first) = (&topology.name, &topology.nodes[0]);
            let monitor = format!(
                "sentinel monitor {name} {} {} {}",
                first.host,
                first.port,
                majority(topology.sentinels.len())
            );
            let lines = text(Kind::Sentinel, index)
                .into_iter()
                .map(|line| tanist_topology::directives::sentinel_line(line, name));
            let lines: Vec<String> = [monitor].into_iter().chain(lines).collect();
            let file = parse(&lines.iter().map(String::as_str).collect::<Vec<_>>())?;
            let loaded = file.load(Program::Tanist)?.0;
            let mut sentinel = file
                .sentinel(member(at, &loaded.config), name, &loaded)
                .ok_or("the group has an invalid name")?;
            let is_local = !listens_widely(&loaded.config) && !is_loopback(&at.host);
            sentinel.obstacle = is_local.then_some("listen only on their own hosts");
            let why = contradiction(&loaded, at, topology);
            all.contradictions.extend(why.map(|why| (sentinel.member.clone(), why)));
            // Passwords may come from the environment.
            let node_login =
                sentinel.node_login.take().filter(|(_, password)| has_password && !password.is_empty());
            all.sentinels.push(Sentinel { is_open: false, node_login, ..sentinel });
        }
        for index in 0..all.sentinels.len() {
            let sentinel = &all.sentinels[index];
            all.sentinels[index].obstacle = sentinel.obstacle.or_else(|| all.wrong_announcement(sentinel));
        }
        all.gaps.extend(gaps);
        if shards == 0
            && topology.quorum_commit != Some(true)
            && configs.values().any(|(_, loaded)| loaded.config.quorum_commit.is_required())
        {
            all.gaps.push("Who starts quorum commit. Containers do so only if `quorum-commit yes` is a line of its own; with the directive alone, they serve no data until an operator founds the group.".to_owned());
        }
        all.gaps.push("Passwords and TLS, which containers can get from their environment.".to_owned());
        if shards > 1 && topology.nodes.len() > shards {
            all.gaps.push("Which nodes form a shard. The table deals them out in turn, as `tanist up` does. Containers choose by hosts and zones alone, which can be worse if the shards differ in size, the nodes in their directives, or nodes were added later. Run `tanist doctor` before the first write.".to_owned());
        }
        all.check_users();
        all.share_zones();
        all.predict_auto();
        Ok(all)
    }
}

/// Returns why a member with these directives would not be what its line in the topology says.
fn contradiction(loaded: &Loaded, at: &Endpoint, topology: &Topology) -> Option<&'static str> {
    let Loaded { config, seen, .. } = loaded;
    let mapped = [config.tls_port, config.replica_announce_port, config.cluster_announce_port];
    if seen.contains_key("port") && ![0, at.port].contains(&config.port) && !mapped.contains(&at.port) {
        return Some("its port directive is not the port in its own line");
    }
    if loaded.declares_primary() {
        return Some("its replicaof no one contradicts the topology, which assigns the roles");
    }
    if topology.quorum_commit == Some(true)
        && config.lists.renames.iter().any(|rename| rename.old.eq_ignore_ascii_case("config"))
    {
        return Some("its rename-command of CONFIG keeps a container from starting quorum commit");
    }
    (seen.contains_key("cluster-enabled") && config.cluster_enabled != (topology.shards > 0))
        .then_some("its cluster-enabled contradicts the topology, which is a cluster only with 'shards'")
}

/// Adds the directives that the entry point of a container gives a node.
fn as_in_container(loaded: &Loaded, topology: &Topology) -> ServerConfig {
    let mut config = loaded.config.clone();
    if topology.fixes_members(&config) && lacks_syncs(&config) {
        config.appendfsync = AppendFsync::Always;
    }
    if !config.is_chosen("quorum-commit") {
        config.quorum_commit = match topology.quorum_commit {
            Some(false) => QuorumCommit::No,
            _ if topology.fixes_members(&config) => QuorumCommit::Yes,
            _ => config.quorum_commit,
        };
    }
    if config.masterauth.is_empty() {
        config.masterauth = config.requirepass.clone();
    }
    config
}
