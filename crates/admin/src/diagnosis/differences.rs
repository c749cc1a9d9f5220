//! Differences between the nodes that applications would notice after a failover. They may be intended, so they are warnings.

use std::collections::{BTreeMap, BTreeSet};

use super::rules::rejected_login;
use super::{Facts, Node};
use crate::client::Lookup;

/// Directives whose value matters after a failover, besides `appendonly`.
const SETTINGS: [&str; 16] = [
    "list-compress-depth",
    "repl-redis-version",
    "stream-idmp-duration",
    "stream-idmp-maxsize",
    "appendfsync",
    "save",
    "quorum-commit",
    "quorum-commit-witnesses",
    "replicate-users",
    "min-replicas-to-write",
    "min-replicas-max-lag",
    "maxmemory",
    "maxmemory-policy",
    "databases",
    "notify-keyspace-events",
    "proto-max-bulk-len",
];

/// Returns a warning for each difference between the primary and a replica that may be promoted.
pub(super) fn warnings(facts: &Facts) -> Vec<String> {
    let primary = &facts.primary;
    let mut all = Vec::new();
    for replica in facts.replicas.iter().filter(|node| node.may_lead()) {
        let address = &replica.address;
        if let Some(why) = primary.rejected_by.get(address) {
            all.push(format!("after a failover, {} {}", primary.address, rejected_login(replica, why)));
        }
        if replica.status.is_none() && replica.info.number("unexpected_error_replies") > 0 {
            all.push(format!(
                "{address} has skipped commands of its primary, so it may lack acknowledged writes; its log names them. Do not \
                 move the primary there, and use only commands that all nodes have"
            ));
        }
        let users = different_users(primary, replica);
        if !users.is_empty() {
            all.push(format!(
                "{address} lacks users of the primary, or has other passwords or permissions for them: {}. Applications may be \
                 rejected after a failover. Send the same `ACL SETUSER` to every node",
                users.join(", ")
            ));
        }
        let mut surplus = different_users(replica, primary);
        surplus.retain(|name| !users.contains(name));
        if !surplus.is_empty() {
            all.push(format!(
                "{address} admits users that the primary does not: {}. They could write after a failover. Send the same \
                 `ACL SETUSER` or `ACL DELUSER` to every node",
                surplus.join(", ")
            ));
        }
        for (name, here, there) in different_settings(primary, replica) {
            let remedy = match name {
                "databases" => "Change it in the configuration file, and restart the node",
                _ => "Change it with `CONFIG SET` and `CONFIG REWRITE`",
            };
            let [here, there] = [here, there].map(|value| if value.is_empty() { "empty" } else { value });
            all.push(format!(
                "{name} is {here} on the primary, but {there} on {address}, which may replace it. {remedy}"
            ));
        }
    }
    all
}

/// Returns the directives that both nodes report with different values, and those values.
fn different_settings<'n>(primary: &'n Node, replica: &'n Node) -> Vec<(&'static str, &'n str, &'n str)> {
    let appends = |node: &Node| if node.info.text("aof_enabled") == "1" { "yes" } else { "no" };
    let values =
        |name: &'static str| Some((name, &**primary.settings.get(name)?, &**replica.settings.get(name)?));
    let differs = |&(name, here, there): &(&str, &str, &str)| match name {
        "appendfsync" if appends(primary) == "no" => false,
        // Other programs print the same classes in another order.
        "notify-keyspace-events" => BTreeSet::from_iter(here.chars()) != BTreeSet::from_iter(there.chars()),
        _ => here != there,
    };
    let all = [("appendonly", appends(primary), appends(replica))].into_iter();
    all.chain(SETTINGS.into_iter().filter_map(values)).filter(differs).collect()
}

/// Returns the names of the enabled users of a node that the other one lacks or defines differently.
fn different_users<'n>(node: &'n Node, other: &'n Node) -> Vec<&'n str> {
    let (Some(here), Some(there)) = (&node.users, &other.users) else { return Vec::new() };
    // Other programs and versions print the same permissions in other words.
    let versions = ["tanist_version", "valkey_version", "redis_version"];
    let is_same_program = versions.iter().all(|field| node.info.get(*field) == other.info.get(*field));
    let is_compared = |rule: &&str| match *rule {
        "on" | "nopass" => true,
        _ => rule.starts_with('#') || is_same_program && !rule.ends_with("sanitize-payload"),
    };
    let parse = |lines: &'n [String]| -> BTreeMap<&'n str, Vec<&'n str>> {
        let user = |line: &'n String| {
            let mut words = line.split(' ').skip(1);
            let name = words.next()?;
            let mut rules: Vec<&str> = words.filter(is_compared).collect();
            // The rules of a selector stay together.
            let selectors = rules.iter().position(|rule| rule.starts_with('(')).unwrap_or(rules.len());
            rules[..selectors].sort_unstable();
            Some((name, rules))
        };
        lines.iter().filter_map(user).collect()
    };
    let there = parse(there);
    let differs = |(name, rules): &(&str, Vec<&str>)| rules.contains(&"on") && there.get(name) != Some(rules);
    parse(here).into_iter().filter(differs).map(|(name, _)| name).collect()
}
