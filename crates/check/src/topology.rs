//! Checks a topology file: its own lines, the directives in it, and whether the group can fail over.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result};
use tanist_admin::environment::read_topology;
use tanist_advice::Deployment;
use tanist_advice::health::Health;
use tanist_config::file::ConfigFile;
use tanist_config::{Loaded, ServerConfig};
use tanist_protocol::MAX_MEMBERS;
use tanist_topology::directives::words;
use tanist_topology::hosts::{canonical, is_loopback};
use tanist_topology::{Kind, Topology};

use crate::mistakes::{Line, check_each};

/// Whether a file has lines that only a topology file can have. `sentinel` also begins those of a sentinel's configuration.
pub(crate) fn is_topology(file: &ConfigFile) -> bool {
    let has = |names: &[&str]| file.statements().any(|line| names.contains(&line.name.as_str()));
    let has_only = |names: &[&str]| file.statements().all(|line| names.contains(&line.name.as_str()));
    has(&["node", "node-directive", "sentinel-directive", "member-directive"])
        || has(&["group"]) && has_only(&["group", "sentinel"])
}

/// Returns the findings, the most important first.
pub fn check(path: &Path) -> Result<Vec<String>> {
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
    let all = topology.nodes.iter().chain(&topology.sentinels);
    let has_several_hosts = BTreeSet::from_iter(all.map(|member| canonical(&member.host))).len() > 1;
    check_each(&topology.directives, &topology.name, |line, place| {
        // Included files are on the members' hosts.
        let warnings = line.check(&mut |_| Ok(Vec::new())).context(place.to_owned())?;
        let is_shared =
            has_several_hosts && topology.directives.lines(line.kind).iter().any(|text| text == line.text);
        let warnings = warnings.iter().map(String::as_str).chain(why_not_shared(line).filter(|_| is_shared));
        out.extend(warnings.map(|why| format!("warning: {place}: {why}")));
        Ok(())
    })?;
    let deployment =
        Deployment::of_topology_with(&topology, &mut |_| Ok(Vec::new())).map_err(anyhow::Error::msg)?;
    let Health { missing, warnings, .. } = Health::of(&deployment, None);
    out.extend(
        missing
            .into_iter()
            .chain(warnings)
            .chain(node_settings(&topology))
            .map(|why| format!("warning: {why}")),
    );
    Ok(out)
}

/// Returns why a directive cannot be the same for all members of a group on several hosts.
fn why_not_shared(line: Line<'_>) -> Option<&'static str> {
    let words = words(&line.text.to_ascii_lowercase()).ok()?;
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words[..] {
        ["bind", ref addresses @ ..] if addresses.iter().copied().all(is_loopback) => {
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

/// Returns the directives that contradict the topology.
fn node_settings(topology: &Topology) -> Vec<String> {
    let read = |index| {
        let lines = topology.directives.lines_of(Kind::Node, index, &topology.name).join("\n");
        Some(Loaded::read(lines.as_bytes(), &mut |_| Ok(Vec::new())).ok()?.config)
    };
    let configs: Vec<ServerConfig> = (1..=topology.nodes.len()).filter_map(read).collect();
    let any = |has: &dyn Fn(&ServerConfig) -> bool| configs.iter().any(has);

    let has_quorum_commit =
        topology.quorum_commit == Some(true) || any(&|config| config.quorum_commit.is_required());
    let findings = [
        (
            any(&|config| config.replicaof.is_some()),
            "remove replicaof: the sentinels decide which node is the primary",
        ),
        (
            topology.shards == 0 && any(&|config| config.cluster_enabled),
            "remove cluster-enabled: the nodes of a cluster have no sentinels",
        ),
        (any(&|config| config.requirepass != configs[0].requirepass), "all nodes need the same password"),
        (
            has_quorum_commit && topology.nodes.len() > MAX_MEMBERS * usize::from(topology.shards.max(1)),
            "quorum commit counts only five nodes; the others are spares",
        ),
    ];
    findings.into_iter().filter(|(applies, _)| *applies).map(|(_, why)| why.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_that_cannot_fail_over_gets_a_warning() {
        let dir = tanist_local::Directory::new("topology").unwrap();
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
            ("node a; node b", "no failover is possible"),
            ("node a; node b; sentinel a 1; sentinel A 2; sentinel b", "has 2 of 3 sentinels"),
            ("node a 1; node a 2; sentinel a; sentinel b; sentinel c", "has all nodes"),
            ("abc; node-directive min-replicas-to-write 2", "too few replicas"),
            ("abc; node-directive replica-priority 0", "replica-priority 0"),
            ("abc; node-directive replicaof a 6379", "remove replicaof"),
            ("abc; node-directive cluster-enabled yes", "remove cluster-enabled"),
            ("abc; node-directive port 7000", "line of each member"),
            ("abc; node-directive bind 127.0.0.1 -::1", "cannot connect"),
            ("abc; node-directive replica-announce-ip a", "one address"),
            ("abc; member-directive b 6379 databases 1", "databases is '1'"),
            ("abc; member-directive b 6379 requirepass x", "same password"),
            ("abc; node d; node e; node f; quorum-commit yes", "five nodes"),
        ] {
            assert!(warnings(lines).contains(expected), "{lines}: {}", warnings(lines));
        }
    }
}
