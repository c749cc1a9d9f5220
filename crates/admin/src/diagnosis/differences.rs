//! Differences between the nodes that applications would notice after a failover. They may be intended, so they are warnings.

use std::collections::BTreeMap;

use super::rules::rejected_login;
use super::{Facts, Node};
use crate::client::Lookup;

/// Returns a warning for each difference between the primary and a replica that may be promoted.
pub(super) fn warnings(facts: &Facts) -> Vec<String> {
    let primary = &facts.primary;
    let mut all = Vec::new();
    for replica in facts.replicas.iter().filter(|node| node.may_lead()) {
        let address = &replica.address;
        if let Some(why) = primary.rejected_by.get(address) {
            all.push(format!("after a failover, {} {}", primary.address, rejected_login(replica, why)));
        }
        let users = different_users(primary, replica);
        if !users.is_empty() {
            all.push(format!(
                "{address} lacks users of the primary, or has other passwords or permissions for them: {}. Applications may be \
                 rejected after a failover. Send the same `ACL SETUSER` to every node",
                users.join(", ")
            ));
        }
        let [here, there] =
            [primary, replica].map(|node| if node.info.text("aof_enabled") == "1" { "yes" } else { "no" });
        if here != there {
            all.push(format!(
                "appendonly is {here} on the primary, but {there} on {address}, which may replace it. Change it with \
                 `CONFIG SET` and `CONFIG REWRITE`"
            ));
        }
    }
    all
}

/// Returns the names of the enabled users of the primary that the replica lacks or defines differently.
fn different_users<'n>(primary: &'n Node, replica: &'n Node) -> Vec<&'n str> {
    let (Some(here), Some(there)) = (&primary.users, &replica.users) else { return Vec::new() };
    // Other programs and versions print the same permissions in other words.
    let versions = ["tanist_version", "valkey_version", "redis_version"];
    let is_same_program = versions.iter().all(|field| primary.info.get(*field) == replica.info.get(*field));
    let is_compared = |rule: &&str| match *rule {
        "on" | "nopass" => true,
        _ => rule.starts_with('#') || is_same_program && !rule.ends_with("sanitize-payload"),
    };
    let parse = |lines: &'n [String]| -> BTreeMap<&'n str, Vec<&'n str>> {
        let user = |line: &'n String| {
            let mut words = line.split(' ').skip(1);
            let name = words.next()?;
            let mut rules: Vec<&str> = words.filter(is_compared).collect();
            rules.sort_unstable();
            Some((name, rules))
        };
        lines.iter().filter_map(user).collect()
    };
    let there = parse(there);
    let differs = |(name, rules): &(&str, Vec<&str>)| rules.contains(&"on") && there.get(name) != Some(rules);
    parse(here).into_iter().filter(differs).map(|(name, _)| name).collect()
}
