//! The rules that compare the nodes: whether each replica would work as the primary, and the primary as a replica.

use std::collections::{BTreeMap, BTreeSet};

use super::Severity::{Critical, Warning};
use super::sentinels::is_hidden;
use super::{Fix, Found, Rule, Source};
use crate::case::Case;
use crate::deployment::Node;
use crate::units::counted;

/// The directives whose change in a failover applications would notice. None of them is secret.
const SHARED: [&str; 10] = [
    "maxmemory",
    "maxmemory-policy",
    "appendonly",
    "appendfsync",
    "save",
    "databases",
    "notify-keyspace-events",
    "min-replicas-to-write",
    "min-replicas-max-lag",
    "proto-max-bulk-len",
];

pub(super) const RULES: &[Rule] = &[
    Rule::new("node-down", node_down, [
        "The group has used up some of its redundancy.",
        "Start the node or restore its link, or remove it if it is gone for good.",
        "operate/troubleshooting.md#other-faults",
    ]).seen_in(Source::Members).spoiling_replicas(),
    Rule::new("no-successor", no_successor, [
        "When the primary fails, no replica can take over.",
        "Add a replica, restore the link of one, or allow its promotion.",
        "operate/failover.md#choice-of-the-new-primary",
    ]),
    Rule::new("cannot-rejoin", cannot_rejoin, [
        "After a failover, every other node must log in to the new primary.",
        "Give every node, the primary too, the password of the others as `masterauth`.",
        "operate/security.md#passwords-and-users",
    ]),
    Rule::new("users-differ", users_differ, [
        "Users are not replicated by default, so applications can be rejected after a failover.",
        "Send the same `ACL SETUSER` to every node, and save it. Tanist replicates users with `replicate-users yes`.",
        "operate/security.md#replicated-users",
    ]).spoiling_replicas(),
    Rule::new("settings-differ", settings_differ, [
        "Directives are not replicated, so a failover changes limits, persistence or events.",
        "Give all nodes the same directives.",
        "operate/maintenance.md#check-the-health-of-a-group",
    ]).spoiling_replicas(),
    Rule::new("failover-command-missing", command_missing, [
        "Sentinels and replicas cannot do their work without these commands.",
        "Remove `rename-command`, and deny the commands to applications with ACL rules instead. Allow them to the user of the sentinels.",
        "operate/security.md#limit-what-clients-can-do",
    ]).spoiling_replicas(),
    Rule::new("min-replicas-outage", min_replicas_outage, [
        "After one failure, too few replicas remain, and all writes are refused.",
        "Add a replica, or lower `min-replicas-to-write`.",
        "operate/min-replicas.md",
    ]),
];

fn node_down(case: &Case<'_>, found: &mut Found) {
    for node in case.deployment.nodes.iter().filter(|node| !node.is_in_sync() && !is_hidden(case, node)) {
        let evidence = node.member.failure.as_deref().unwrap_or("its link to the primary is down");
        found.at(&node.member, if node.is_primary { Critical } else { Warning }, evidence, Fix::Remedy);
    }
}

fn no_successor(case: &Case<'_>, found: &mut Found) {
    let is_cluster = case.deployment.is_cluster;
    for shard in case.shards.iter().filter(|shard| shard.len() > 1) {
        let obstacle =
            |node: &&Node| Some(format!("{} {}", node.member.name, node.why_not_promoted(is_cluster)?));
        if let Some(obstacles) = shard[1..].iter().map(obstacle).collect::<Option<Vec<_>>>() {
            found.at(&shard[0].member, Critical, obstacles.join("; "), Fix::Remedy);
        }
    }
}

fn cannot_rejoin(case: &Case<'_>, found: &mut Found) {
    for node in case.replicated().filter(|node| node.config.masteruser.is_empty()) {
        let own = &node.config.masterauth;
        // With ACL rules, the user `default` can have several passwords.
        let has_one = |other: &Node| {
            users(other)
                .and_then(|all| all.get("default").cloned())
                .is_none_or(|rules| rules.iter().filter(|rule| rule.starts_with('#')).count() == 1)
        };
        let refuses = |other: &&&Node| {
            let password = &other.config.requirepass;
            !std::ptr::eq(**other, node)
                && !password.is_empty()
                && password != own
                && (own.is_empty() || has_one(other))
        };
        let mut others = case.shards.iter().filter(|shard| shard[0].shard == node.shard).flatten();
        if others.any(|other| refuses(&other)) {
            let evidence =
                if own.is_empty() { "it has no masterauth" } else { "its masterauth is another one" };
            found.at(
                &node.member,
                Critical,
                format!("other nodes require a password, but {evidence}"),
                Fix::set("masterauth", "PASSWORD"),
            );
        }
    }
}

/// Returns the rules of each enabled user of a node, if they are known.
fn users(node: &Node) -> Option<BTreeMap<String, BTreeSet<String>>> {
    let of_file = || node.config.lists.users.iter().map(|user| user.text()).collect();
    let lines: Vec<String> =
        node.state.as_ref().map_or_else(|| Some(of_file()), |state| state.users.clone())?;
    let user = |line: &String| {
        let mut words = line.split(' ').skip(1).map(str::to_owned);
        Some((
            words.next()?,
            words.filter(|rule| !rule.ends_with("sanitize-payload")).collect::<BTreeSet<_>>(),
        ))
    };
    Some(lines.iter().filter_map(user).filter(|(_, rules)| rules.contains("on")).collect())
}

fn users_differ(case: &Case<'_>, found: &mut Found) {
    for (primary, replica) in case.pairs() {
        let (Some(mut there), Some(mut here)) = (users(primary), users(replica)) else { continue };
        let build = |node: &Node| {
            ["tanist_version", "valkey_version", "redis_version"]
                .map(|field| Some(node.state.as_ref()?.info.text(field).to_owned()))
        };
        // Other versions print the same permissions in other words.
        for rules in there.values_mut().chain(here.values_mut()).filter(|_| build(primary) != build(replica))
        {
            rules.retain(|rule| rule.starts_with('#') || rule == "nopass");
        }
        let names: BTreeSet<&str> = there
            .keys()
            .chain(here.keys())
            .filter(|name| there.get(*name) != here.get(*name))
            .map(String::as_str)
            .collect();
        if !names.is_empty() {
            let evidence =
                format!("these users are not as on its primary: {}", Vec::from_iter(names).join(", "));
            found.at(&replica.member, Warning, evidence, Fix::Remedy);
        }
    }
}

fn settings_differ(case: &Case<'_>, found: &mut Found) {
    let is_compared = |(primary, replica): &(&Node, &Node)| {
        !primary.is_config_hidden && !replica.is_config_hidden && replica.config.replica_priority > 0
    };
    for (primary, replica) in case.pairs().filter(is_compared) {
        for name in SHARED.into_iter().filter(|name| *name != "appendfsync" || primary.config.appendonly) {
            let (there, here) = (primary.setting(name), replica.setting(name));
            if there != here {
                let evidence = format!("{name} is '{here}', but '{there}' on its primary");
                let fix = match name {
                    "databases" => Fix::Text(format!("Set `databases {there}` in its file, and restart it.")),
                    _ => Fix::Set(name, there),
                };
                found.at(&replica.member, Warning, evidence, fix);
            }
        }
    }
}

fn command_missing(case: &Case<'_>, found: &mut Found) {
    let has_sentinels = !case.deployment.sentinels.is_empty();
    for node in case.shards.iter().filter(|shard| shard.len() > 1).flatten() {
        let of_sentinels: &[&str] = match node.member.is_tanist() {
            true => &["tanist"],
            false if has_sentinels => &["slaveof", "config", "client"],
            false => &[],
        };
        let renamed = node.config.lists.renames.iter().map(|rename| rename.old.to_ascii_lowercase());
        let missing =
            renamed.chain(node.state.iter().flat_map(|state| state.unavailable_commands.iter().cloned()));
        let needed: Vec<String> = missing
            .filter(|name| ["psync", "replconf"].iter().chain(of_sentinels).any(|needed| needed == name))
            .collect();
        if !needed.is_empty() {
            found.at(
                &node.member,
                Critical,
                format!("renamed, or denied to the sentinels: {}", needed.join(", ").to_uppercase()),
                Fix::Remedy,
            );
        }
    }
}

fn min_replicas_outage(case: &Case<'_>, found: &mut Found) {
    for shard in &case.shards {
        let replicas = shard.len() - 1;
        for node in shard.iter().filter(|node| node.min_replicas() >= replicas.max(1)) {
            let evidence = format!(
                "min-replicas-to-write is {}, with {}",
                node.min_replicas(),
                counted(replicas, "replica")
            );
            let severity = if node.min_replicas() > replicas { Critical } else { Warning };
            found.at(
                &node.member,
                severity,
                evidence,
                Fix::set("min-replicas-to-write", replicas.saturating_sub(1)),
            );
        }
    }
}
