//! Checks a topology file: its own lines, the directives in it, and whether the group can fail over.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;

use anyhow::{Context, Result};
use tanist_admin::diagnosis::MAX_MEMBERS;
use tanist_admin::environment::read_topology;
use tanist_config::file::ConfigFile;
use tanist_config::{Loaded, ServerConfig};
use tanist_topology::directives::words;
use tanist_topology::hosts::canonical;
use tanist_topology::{Endpoint, Kind, Topology, majority};

use crate::configuration::mistakes::{Line, check_each};

/// Whether a file has lines that only a topology file can have. `sentinel` also begins those of a sentinel's configuration.
pub(super) fn is_topology(file: &ConfigFile) -> bool {
    let has = |names: &[&str]| file.statements().any(|line| names.contains(&line.name.as_str()));
    let has_only = |names: &[&str]| file.statements().all(|line| names.contains(&line.name.as_str()));
    has(&["node", "node-directive", "sentinel-directive", "member-directive"])
        || has(&["group"]) && has_only(&["group", "sentinel"])
}

/// Returns the findings, the most important first.
pub(crate) fn check(path: &Path) -> Result<Vec<String>> {
    let topology = read_topology(path)?;
    let (nodes, sentinels) = (topology.nodes.len(), topology.sentinels.len());
    let counted = |n: usize, noun: &str| format!("{n} {noun}{}", if n == 1 { "" } else { "s" });
    let members = format!("{} and {}", counted(nodes, "node"), counted(sentinels, "sentinel"));
    let mut out = vec![match topology.shards {
        0 => format!("topology of the group \"{}\", {members}, good", topology.name),
        shards => format!(
            "topology of a cluster, {} and {}, good",
            counted(shards.into(), "shard"),
            counted(nodes, "node")
        ),
    }];
    let has_several_hosts = spans_hosts(&topology);
    check_each(&topology.directives, &topology.name, |line, place| {
        // Included files are on the members' hosts.
        let warnings = line.check(&mut |_| Ok(Vec::new())).context(place.to_owned())?;
        let is_shared =
            has_several_hosts && topology.directives.lines(line.kind).iter().any(|text| text == line.text);
        let warnings = warnings.iter().map(String::as_str).chain(why_not_shared(line).filter(|_| is_shared));
        out.extend(warnings.map(|why| format!("warning: {place}: {why}")));
        Ok(())
    })?;
    let placement = if topology.shards > 0 { failover_in_cluster(&topology) } else { failover(&topology) };
    let weaknesses = placement.into_iter().chain(node_settings(&topology));
    out.extend(weaknesses.map(|why| format!("warning: {why}")));
    Ok(out)
}

/// Returns why a directive cannot be the same for all members of a group on several hosts.
fn why_not_shared(line: Line<'_>) -> Option<&'static str> {
    let words = words(&line.text.to_ascii_lowercase()).ok()?;
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let is_loopback =
        |address: &&str| address.trim_start_matches('-').parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    match words[..] {
        ["bind", ref addresses @ ..] if addresses.iter().all(is_loopback) => {
            Some("other hosts cannot connect")
        }
        ["replica-announce-ip" | "slave-announce-ip", ip] | ["sentinel", "announce-ip", ip]
            if !ip.is_empty() =>
        {
            Some("all members would announce one address")
        }
        ["port", port] if port != "0" => Some("give the port in the line of each member instead"),
        ["sentinel", "myid", _] => Some("all sentinels would count as one"),
        _ => None,
    }
}

fn hosts(members: &[Endpoint]) -> Vec<String> {
    members.iter().map(|member| canonical(&member.host)).collect()
}

fn spans_hosts(topology: &Topology) -> bool {
    BTreeSet::from_iter([hosts(&topology.nodes), hosts(&topology.sentinels)].concat()).len() > 1
}

/// Returns how many of these members are left after the worst loss of one host, or of one process if there is only one host.
fn survivors(topology: &Topology, members: &[Endpoint]) -> usize {
    let hosts = hosts(members);
    let most = hosts.iter().map(|host| hosts.iter().filter(|other| *other == host).count()).max();
    members.len().saturating_sub(most.filter(|_| spans_hosts(topology)).unwrap_or(1))
}

/// Returns why the placement of the members prevents a failover.
fn failover(topology: &Topology) -> Option<String> {
    let Topology { nodes, sentinels, .. } = topology;
    let why = if nodes.len() == 1 {
        "no replica can take over; add a line 'node HOST'"
    } else if survivors(topology, nodes) == 0 {
        "all nodes are on one host; add a node on another one"
    } else if survivors(topology, sentinels) < majority(sentinels.len()) {
        "a failover needs a majority of the sentinels; use three on different hosts"
    } else {
        return None;
    };
    Some(why.to_owned())
}

/// The same for a cluster.
fn failover_in_cluster(topology: &Topology) -> Option<String> {
    let (shards, nodes) = (usize::from(topology.shards), &topology.nodes);
    let is_weak = |shard: &usize| {
        survivors(topology, &nodes.iter().skip(*shard).step_by(shards).cloned().collect::<Vec<_>>()) == 0
    };
    match (0..shards).find(is_weak) {
        Some(shard) => Some(format!(
            "{} has no replica on another host; the nodes after the primaries follow them in turn",
            nodes[shard]
        )),
        None => (survivors(topology, nodes) < majority(nodes.len()))
            .then(|| "a failover needs a majority of the nodes; use three hosts".to_owned()),
    }
}

/// Returns the settings with which the nodes would not work as a group.
fn node_settings(topology: &Topology) -> Vec<String> {
    let read = |index| {
        let lines = topology.directives.lines_of(Kind::Node, index, &topology.name).join("\n");
        Some(Loaded::read(lines.as_bytes(), &mut |_| Ok(Vec::new())).ok()?.config)
    };
    let configs: Vec<ServerConfig> = (1..=topology.nodes.len()).filter_map(read).collect();
    let any = |has: &dyn Fn(&ServerConfig) -> bool| configs.iter().any(has);
    let left = survivors(topology, &topology.nodes).max(1);
    let has_quorum_commit = topology.quorum_commit || any(&|config| config.quorum_commit);
    let findings = [
        (
            any(&|config| config.min_replicas_max_lag > 0 && config.min_replicas_to_write as usize >= left),
            "after one failure, too few replicas are left for min-replicas-to-write, and all writes are refused",
        ),
        (
            configs.len() > 1 && configs.iter().skip(1).all(|config| config.replica_priority == 0),
            "no replica can take over, because all have replica-priority 0",
        ),
        (
            any(&|config| config.replicaof.is_some()),
            "remove replicaof: the sentinels decide which node is the primary",
        ),
        (
            topology.shards == 0 && any(&|config| config.cluster_enabled),
            "remove cluster-enabled: the nodes of a cluster have no sentinels",
        ),
        (
            any(&|config| config.databases != configs[0].databases),
            "all nodes need the same number of databases",
        ),
        (any(&|config| config.requirepass != configs[0].requirepass), "all nodes need the same password"),
        (
            has_quorum_commit && topology.nodes.len() > MAX_MEMBERS * usize::from(topology.shards.max(1)),
            "quorum commit counts only five nodes; the others are plain replicas",
        ),
    ];
    findings.into_iter().filter(|(applies, _)| *applies).map(|(_, why)| why.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_that_cannot_fail_over_gets_a_warning() {
        let dir = tanist_lab::Directory::new("topology").unwrap();
        let warnings = |lines: &str| {
            std::fs::write(dir.join("t"), lines.replace("abc", "node a; node b; node c").replace("; ", "\n"))
                .unwrap();
            check(&dir.join("t")).unwrap()[1..].join("\n")
        };
        for lines in [
            "abc; node-directive min-replicas-to-write 1; member-directive a 6379 replica-announce-ip a",
            "node a 1; node a 2; sentinel a 3; sentinel a 4; sentinel a 5; node-directive bind 127.0.0.1",
        ] {
            assert_eq!(warnings(lines), "", "{lines}");
        }
        for (lines, expected) in [
            ("node a", "no replica"),
            ("node a; node b", "majority of the sentinels"),
            ("node a; node b; sentinel a 1; sentinel A 2; sentinel b", "majority of the sentinels"),
            ("node a 1; node a 2; sentinel a; sentinel b; sentinel c", "on one host"),
            ("abc; node-directive min-replicas-to-write 2", "too few replicas"),
            ("abc; node-directive replica-priority 0", "replica-priority 0"),
            ("abc; node-directive replicaof a 6379", "remove replicaof"),
            ("abc; node-directive cluster-enabled yes", "remove cluster-enabled"),
            ("abc; node-directive port 7000", "line of each member"),
            ("abc; node-directive bind 127.0.0.1 -::1", "cannot connect"),
            ("abc; node-directive replica-announce-ip a", "one address"),
            ("abc; member-directive b 6379 databases 1", "same number"),
            ("abc; member-directive b 6379 requirepass x", "same password"),
            ("abc; node d; node e; node f; quorum-commit yes", "five nodes"),
        ] {
            assert!(warnings(lines).contains(expected), "{lines}: {}", warnings(lines));
        }
    }
}
