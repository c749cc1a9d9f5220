//! The rules that compare the nodes: whether each replica would work as the primary, and the primary as a replica.

use std::collections::BTreeSet;

use tanist_config::Rename;

use super::Severity::{Critical, Warning};
use super::sentinels::is_hidden;
use super::{Fix, Found, PASSWORD, Rule, Source};
use crate::case::Case;
use crate::deployment::{Lapse, Node, NodeState};
use crate::requirements::Usage;
use crate::units::counted;

/// The directives whose change in a failover applications would notice. None of them is secret.
const SHARED: [&str; 12] = [
    "maxmemory",
    "maxmemory-policy",
    "appendonly",
    "appendfsync",
    "save",
    "databases",
    "cluster-databases",
    "notify-keyspace-events",
    "min-replicas-to-write",
    "min-replicas-max-lag",
    "proto-max-bulk-len",
    "list-compress-depth",
];

/// Commands that are often renamed, and are not sent to replicas.
const NEVER_LOGGED: [&str; 16] = [
    "ACL",
    "BGREWRITEAOF",
    "BGSAVE",
    "CLIENT",
    "CONFIG",
    "DEBUG",
    "INFO",
    "KEYS",
    "MODULE",
    "MONITOR",
    "PSYNC",
    "REPLCONF",
    "REPLICAOF",
    "SAVE",
    "SHUTDOWN",
    "SLAVEOF",
];

pub(super) const RULES: &[Rule] = &[
    Rule::new("node-down", node_down, [
        "The group has used up some of its redundancy.",
        "Start the node or restore its link, or remove it if it is gone for good. If it was the primary, back up its files first.",
        "operate/troubleshooting.md#other-faults",
    ]).seen_in(Source::Members).spoiling_replicas(),
    Rule::new("not-one-primary", not_one_primary, [
        "Without a working primary no write is accepted, and of two primaries one loses its writes.",
        "Run `tanist status`, which names the step that is missing.",
        "operate/troubleshooting.md#the-group-does-not-recover",
    ]),
    Rule::new("no-successor", no_successor, [
        "When the primary fails, no replica can take over.",
        "Add a replica, restore the link of one, or allow its promotion.",
        "operate/failover.md#choice-of-the-new-primary",
    ]),
    Rule::new("paused-node", paused, [
        "A paused primary accepts no writes, and neither does a paused replica after its promotion. Redis does not report a pause.",
        "Send it `CLIENT UNPAUSE`.",
        "operate/maintenance.md#check-the-health-of-a-group",
    ]).seen_in(Source::Members).spoiling_replicas(),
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
        "Remove the `rename-command` lines for these commands from the nodes, and `sentinel rename-command` from the sentinels with them. Deny the commands to applications with ACL rules instead. Allow them to the user of the sentinels.",
        "operate/security.md#limit-what-clients-can-do",
    ]).spoiling_replicas(),
    Rule::new("min-replicas-outage", min_replicas_outage, [
        "After one failure, too few replicas remain, and all writes are refused.",
        "Add a replica, or lower `min-replicas-to-write`.",
        "operate/min-replicas.md",
    ]),
];

fn node_down(case: &Case<'_>, found: &mut Found) {
    for node in case
        .deployment
        .nodes
        .iter()
        .filter(|node| node.lapse != Some(Lapse::Primary) && !is_hidden(case, node))
    {
        if let Some(NodeState { info, .. }) = &node.state
            && let Some(objection) = info.objection()
        {
            let evidence = format!("it keeps its data, because its primary {}", objection.cause());
            let remedy = objection.remedy(info.text("master_host"), info.text("master_port"));
            found.at(&node.member, Critical, evidence, Fix::Text(remedy + ".")).guards_data = true;
            continue;
        }
        let lapse = node.lapse.map(|lapse| format!("it {}", lapse.text()));
        // A replica that serves only reads may be meant not to count.
        let is_intended = matches!(node.lapse, Some(Lapse::Chained | Lapse::Outsider | Lapse::Altered))
            && node.config.replica_priority == 0;
        if let Some(evidence) = node.member.failure.clone().or(lapse) {
            let may_be_only_copy = node.is_primary
                || node.has_other_keys()
                || node.lapse == Some(Lapse::Fuller)
                || is_down_beside_empty_primary(case, node);
            let severity = if may_be_only_copy { Critical } else { Warning.only_if(!is_intended) };
            found.at(&node.member, severity, evidence, return_of(case, node)).guards_data = may_be_only_copy;
        }
    }
    if case.deployment.unlisted_replicas() > 0 {
        let evidence = "the sentinels monitor a replica that they do not list, as with replica-announced no, and that has no link";
        let fix = "Their logs have its address. Back up its data, and restore its link, or remove it for good. Until then they can promote it with old data.";
        found.add(Critical, evidence, Fix::text(fix)).guards_data = true;
    }
}

/// Whether a replica does not reply, and its primary, which is not one of Tanist, has no keys.
fn is_down_beside_empty_primary(case: &Case<'_>, node: &Node) -> bool {
    let is_empty = |(other, state): (&Node, &NodeState)| {
        let is_its_primary = other.is_primary && other.shard == node.shard;
        is_its_primary && !other.member.is_tanist() && state.info.total("keys") == 0
    };
    !node.member.is_up() && case.running().any(is_empty)
}

/// Returns a fix that could connect one of these nodes to its primary, unless that would delete data which only it has.
fn unless_foreign(nodes: &[&Node], fix: Fix) -> Fix {
    match nodes.iter().any(|node| node.lapse == Some(Lapse::Foreign)) {
        true => Fix::text(
            "A replica has other data than its primary, and deletes it when it connects. Resolve `node-down` first.",
        ),
        false => fix,
    }
}

/// Returns how to bring back a node that is down. Without quorum commit, its data or that of its replicas may be lost.
fn return_of(case: &Case<'_>, node: &Node) -> Fix {
    let replicas =
        || case.deployment.nodes.iter().filter(|other| other.shard == node.shard && !other.is_primary);
    let has_heard_it = |replica: &Node| {
        let is_recent = |state: &NodeState| {
            state.info.number("master_last_io_seconds_ago") <= replica.config.repl_ping_replica_period.into()
        };
        replica.is_in_sync() && replica.state.as_ref().is_none_or(is_recent)
    };
    if node.lapse == Some(Lapse::Outsider) && !node.member.is_tanist() {
        Fix::text(
            "Give it `replica-priority 0`, also in its file, so that it is never promoted, or replace it by a Tanist node.",
        )
    } else if node.lapse == Some(Lapse::Altered) {
        Fix::text(
            "Send it `SAVE`, because no other file has the keys that clients have written to it. When that has succeeded, stop it, move its data files away, and start it again, so that it copies its primary anew.",
        )
    } else if node.lapse == Some(Lapse::Fuller) {
        Fix::text(
            "Back it up now, because its next full resync deletes those keys. Then find out whether the primary has lost them.",
        )
    } else if node.lapse == Some(Lapse::Foreign) {
        Fix::text(
            "Find out why it has other data, and back that up: it deletes it when it reaches the primary. If the group needs none of it, restore its link, or send it `REPLICAOF` with the address of the primary.",
        )
    } else if is_down_beside_empty_primary(case, node) {
        Fix::text(
            "Its primary has no keys. Back up its files before you start it, because it then copies that primary.",
        )
    } else if !node.is_primary
        || replicas().next().is_none()
        || replicas().any(|replica| replica.config.quorum_commit)
    {
        Fix::Remedy
    } else if replicas().any(has_heard_it) {
        Fix::text(
            "Do not replace it, because its replicas still reach it. Remove the cause that the evidence names.",
        )
    } else {
        Fix::text(
            "Make sure that it is down, and back up its files and those of its replicas: the others copy whichever node becomes the primary. Start it first only if its files have all that the replicas have. Otherwise start the replica with the most data, and promote that.",
        )
    }
}

fn not_one_primary(case: &Case<'_>, found: &mut Found) {
    for (node, _) in
        case.running().filter(|(node, state)| node.is_primary && state.info.text("role") == "slave")
    {
        let fix = "Unless a failover or a start is in progress, back up all nodes, and find out which has the latest data before you promote one.";
        found.at(
            &node.member,
            Critical,
            "it is named as the primary, but is a replica itself",
            Fix::text(fix),
        );
    }
    for node in case.deployment.nodes.iter().filter(|node| node.lapse == Some(Lapse::Primary)) {
        let fix = match case.deployment.is_cluster {
            true => {
                "It may have lost its files. Back up what it has, and run `tanist status`, which names the next step."
            }
            false => {
                "If it belongs to another deployment, leave it alone, and move the node that follows it. Otherwise save any writes that only it has, because it discards them as a replica, and give it `replicaof`."
            }
        };
        found
            .at(&node.member, Critical, format!("it {}", Lapse::Primary.text()), Fix::text(fix))
            .guards_data = true;
    }
    for node in case.configured().filter(|node| node.is_primary && node.config.quorum_commit_forming) {
        if case.deployment.is_running || !node.config.quorum_commit {
            let fix =
                Fix::text("Add its replicas and turn on quorum commit, or else turn that directive off.");
            found.at(&node.member, Critical, "quorum-commit-forming is yes, so it refuses writes", fix);
        }
    }
    for (node, NodeState { info, .. }) in case.running().filter(|(node, _)| node.is_primary) {
        if info.0.contains_key("min_slaves_good_slaves")
            && info.number("min_slaves_good_slaves") < node.min_replicas() as u64
        {
            let evidence = "it has too few replicas for min-replicas-to-write, and refuses writes";
            found.at(&node.member, Critical, evidence, Fix::text("Bring its replicas back, and keep the setting: it may be cut off, with another primary elsewhere."));
        }
        if info.text("tanist_quorum_reached") == "0" {
            found.at(
                &node.member,
                Critical,
                "it has no majority for quorum commit, and refuses commands",
                Fix::Remedy,
            );
        } else if info.text("tanist_role") == "idle" {
            let evidence = "it has no role, and refuses commands: it waits for an election, or for the start of quorum commit";
            found.at(&node.member, Critical, evidence, Fix::Remedy);
        }
    }
}

fn no_successor(case: &Case<'_>, found: &mut Found) {
    for shard in case.shards.iter().filter(|shard| shard.len() > 1) {
        let obstacle =
            |node: &&Node| Some(format!("{} {}", node.member.name, node.why_not_promoted(case.deployment)?));
        if let Some(obstacles) = shard[1..].iter().map(obstacle).collect::<Option<Vec<_>>>() {
            found.at(&shard[0].member, Critical, obstacles.join("; "), unless_foreign(shard, Fix::Remedy));
        }
    }
}

fn paused(case: &Case<'_>, found: &mut Found) {
    for (node, state) in case.running() {
        if state.info.text("paused_reason") == "client_pause"
            && node.why_not_promoted(case.deployment).is_none()
        {
            found.at(&node.member, Critical, "a client has paused it", Fix::Remedy);
        }
    }
}

fn cannot_rejoin(case: &Case<'_>, found: &mut Found) {
    for node in case.replicated() {
        let (user, own) = (&node.config.masteruser, &node.config.masterauth);
        // A connected replica shows which password works for a named user.
        let shows_other = |other: &Node| {
            let is_connected = other.state.is_some() && !other.is_primary && other.is_in_sync();
            is_connected
                && node.is_primary
                && other.config.masteruser == *user
                && other.config.masterauth != *own
        };
        let objects = |other: &Node| {
            let is_known = user.is_empty()
                || other.state.is_some()
                || !other.has_own_disk && !other.config.replicate_users;
            is_known && other.refuses(user, own) || !user.is_empty() && shows_other(other)
        };
        let mut others = case.shards.iter().filter(|shard| shard[0].shard == node.shard).flatten();
        if others.any(|other| !std::ptr::eq(*other, node) && other.member.is_up() && objects(other)) {
            let evidence =
                if own.is_empty() { "it has no masterauth" } else { "its masterauth is another one" };
            found.at(
                &node.member,
                Critical,
                format!("other nodes require a password, but {evidence}"),
                unless_foreign(&[node], Fix::set("masterauth", PASSWORD)),
            );
        }
    }
}

fn users_differ(case: &Case<'_>, found: &mut Found) {
    for (primary, replica) in case.pairs() {
        let (Some(mut there), Some(mut here)) = (primary.users(), replica.users()) else { continue };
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
    let is_compared =
        |(primary, replica): &(&Node, &Node)| !primary.is_config_hidden && !replica.is_config_hidden;
    for (primary, replica) in case.pairs().filter(is_compared) {
        // A replica without a priority may have another purpose, but must not evict if it is the last resort.
        let matters = |name: &&str| match replica.config.replica_priority > 0 || case.deployment.is_cluster {
            true => *name != "appendfsync" || primary.config.appendonly,
            // These decide whether it can apply all writes.
            false if name.ends_with("databases") || *name == "proto-max-bulk-len" => {
                safety(replica, name) < safety(primary, name)
            }
            false => name.starts_with("maxmemory") && replica.why_not_promoted(case.deployment).is_none(),
        };
        renames_differ(primary, replica, found);
        payloads_differ(primary, replica, found);
        if replica.config.replica_priority > 0 || case.deployment.is_cluster {
            clients_differ(primary, replica, found);
        }
        if replica.is_overfull_replica() && !replica.is_too_small_for(primary) {
            let evidence =
                "it needs more than its maxmemory, so as the primary it would evict keys or refuse writes";
            let fix = Fix::text(
                "Raise the limit of all nodes, or give it the directives for encodings that its primary has, and a full resync.",
            );
            found.at(&replica.member, Critical, evidence, fix);
        }
        for name in SHARED.into_iter().filter(matters) {
            // The node with the safer value is the model, so that no fix gives up data.
            let is_cache_limit = name.starts_with("maxmemory") && case.needs.usage == Usage::Cache;
            let (node, model, role) = match !is_cache_limit && safety(replica, name) > safety(primary, name) {
                true => (primary, replica, "a replica"),
                false => (replica, primary, "its primary"),
            };
            let (here, there) = (node.setting(name), model.setting(name));
            let is_same =
                if name == "save" { save_points(node) == save_points(model) } else { there == here };
            if !is_same {
                let evidence = format!("{name} is '{here}', but '{there}' on {role}");
                let fix = match name {
                    "databases" | "cluster-databases" => {
                        Fix::at_restart(format!("Set `{name} {there}` in its file."))
                    }
                    "min-replicas-to-write" if !replica.is_in_sync() => Fix::text(
                        "Restore the link of the replica first, without which the primary could refuse writes.",
                    ),
                    "save" => Fix::Set(name, joined_save_points(node, model)),
                    _ => Fix::Set(name, there),
                };
                let is_short = name == "maxmemory" && replica.is_too_small_for(primary)
                    || name.ends_with("databases")
                        && safety(replica, name) < safety(primary, name)
                        && (name == "databases" || !replica.member.is_tanist());
                found.at(&node.member, if is_short { Critical } else { Warning }, evidence, fix).differing =
                    Some(name);
            }
        }
    }
}

/// Reports a replica that would skip values of its primary: those of a module, or those from `RESTORE` in a foreign format.
fn payloads_differ(primary: &Node, replica: &Node, found: &mut Found) {
    // The commands of running nodes are compared instead.
    let modules = |node: &Node| -> BTreeSet<String> {
        let lines = node.config.lists.modules.iter().filter(|_| !node.member.is_tanist());
        lines.filter_map(|line| Some(line.first()?.rsplit('/').next()?.to_owned())).collect()
    };
    for module in modules(primary).symmetric_difference(&modules(replica)) {
        let evidence = format!("only one of it and its primary loads the module {module}");
        found.at(
            &replica.member,
            Critical,
            evidence,
            Fix::text("Give all nodes the same `loadmodule` lines."),
        );
    }
    let version = |node: &Node| Some(node.state.as_ref()?.info.text("valkey_version").to_owned());
    let is_alike = primary.member.program == replica.member.program && version(primary) == version(replica);
    let is_strict = |node: &&Node| node.setting("rdb-version-check") == "strict";
    // Tanist applies all that its primary has accepted.
    if is_alike && !replica.member.is_tanist() && is_strict(&primary) != is_strict(&replica) {
        let node = if is_strict(&replica) { replica } else { primary };
        let evidence = "rdb-version-check is 'strict' only here, so as a replica it skips restored keys";
        found.at(&node.member, Critical, evidence, Fix::set("rdb-version-check", "relaxed"));
    }
}

/// Reports a replica that would turn away the clients of its primary, or their commands.
fn clients_differ(primary: &Node, replica: &Node, found: &mut Found) {
    let clients = primary.state.as_ref().map_or(0, |state| state.info.number("connected_clients"));
    let limit = replica.config.maxclients;
    if limit < primary.config.maxclients && u64::from(limit) < clients {
        let evidence = format!("maxclients is {limit}, which is less than the clients of its primary");
        found.at(&replica.member, Warning, evidence, Fix::set("maxclients", primary.config.maxclients));
    }
    // With other servers, such a line breaks replication too, which has a finding of its own.
    let renames = replica.renames().filter(|_| replica.member.is_tanist() && primary.renames().is_some());
    for Rename { old, .. } in renames.into_iter().flatten().filter(|rename| !primary.has_renamed(&rename.old))
    {
        let evidence = format!("it has renamed {}, which clients can use on its primary", old.to_uppercase());
        found.at(
            &replica.member,
            Warning,
            evidence,
            Fix::at_restart("Give all nodes the same `rename-command` lines."),
        );
    }
}

/// Reports the commands that two nodes know by other names. A replica skips the writes that it does not know, or stops at them.
fn renames_differ(primary: &Node, replica: &Node, found: &mut Found) {
    let names = |node: &Node| -> Option<BTreeSet<[String; 2]>> {
        let pair = |rename: &Rename| [&rename.old, &rename.new].map(|name| name.to_ascii_uppercase());
        Some(node.renames()?.iter().map(pair).filter(|[old, _]| !NEVER_LOGGED.contains(&&**old)).collect())
    };
    let Some((mut there, mut here)) = names(primary).zip(names(replica)) else { return };
    // Tanist logs the original names, and applies them too.
    if primary.member.is_tanist() {
        there.clear();
    }
    if replica.member.is_tanist() {
        there.retain(|[_, new]| !new.is_empty());
        here.retain(|rename| there.contains(rename));
    }
    let differing: BTreeSet<&str> = here.symmetric_difference(&there).map(|[old, _]| &**old).collect();
    if !differing.is_empty() {
        let evidence =
            format!("renamed otherwise than on its primary: {}", Vec::from_iter(differing).join(", "));
        let fix = Fix::at_restart(
            "Give it the `rename-command` lines of its primary, and then a full resync, because it may lack writes.",
        );
        found.at(&replica.member, Critical, evidence, fix);
    }
}

/// Returns the seconds and the changes of each save point.
fn save_points(node: &Node) -> BTreeSet<(u64, u64)> {
    node.config.save.iter().map(|point| (point.seconds, point.changes)).collect()
}

/// Returns the value of `save` that saves whenever one of two nodes would.
fn joined_save_points(one: &Node, other: &Node) -> String {
    let points = &save_points(one) | &save_points(other);
    Vec::from_iter(points.iter().rev().map(|(seconds, changes)| format!("{seconds} {changes}"))).join(" ")
}

/// Returns a number that is higher if a node's value of a directive keeps more data.
fn safety(node: &Node, name: &str) -> u64 {
    let value = node.setting(name);
    match (name, value.as_str()) {
        (_, "no" | "") => 0,
        ("appendfsync" | "maxmemory-policy", "always" | "noeviction") | ("maxmemory", "0") => u64::MAX,
        ("maxmemory-policy", policy) => u64::from(policy.starts_with("volatile")),
        ("min-replicas-max-lag", "0") => 0,
        ("min-replicas-max-lag", _) => u64::MAX - u64::from(node.config.min_replicas_max_lag),
        ("save", _) => save_points(node).len() as u64,
        _ => value.parse().unwrap_or(1),
    }
}

fn command_missing(case: &Case<'_>, found: &mut Found) {
    let has_sentinels = !case.deployment.sentinels.is_empty();
    let replicated = case.shards.iter().filter(|shard| shard.len() > 1);
    for (shard, node) in replicated.flat_map(|shard| shard.iter().map(move |node| (shard, node))) {
        let is_classic = case.sentinels().any(|sentinel| !sentinel.member.is_tanist());
        let of_sentinels: &[&str] = match node.member.is_tanist() {
            true if !is_classic => &["tanist"],
            _ if has_sentinels => &["slaveof", "config", "client", "multi", "exec"],
            _ => &[],
        };
        let of_monitoring: &[&str] =
            if has_sentinels { &["ping", "info", "publish", "subscribe"] } else { &[] };
        let user = |other: &&Node| Some(other.config.masteruser.clone()).filter(|user| !user.is_empty());
        let users = shard.iter().filter(|other| other.state.is_some() && !other.is_config_hidden).map(user);
        let denied = users
            .map(|user| user.unwrap_or_else(|| "default".to_owned()))
            .find(|user| node.denies_replication(user));
        if let Some(user) = denied {
            let fix = Fix::Text(format!("Send `ACL SETUSER {user} +psync +replconf +ping`, and save it."));
            found.at(
                &node.member,
                Critical,
                format!("the user {user} of the replicas may not replicate"),
                fix,
            );
        }
        let renamed = node.renames().into_iter().flatten().map(|rename| rename.old.to_ascii_lowercase());
        let sent = || case.sentinels().filter_map(|sentinel| sentinel.renamed.as_ref());
        let is_agreed = |name: &String| {
            let own =
                node.renames().into_iter().flatten().rfind(|rename| rename.old.eq_ignore_ascii_case(name));
            let own = own.map(|rename| rename.new.to_ascii_lowercase());
            own.is_some() && sent().next().is_some() && sent().all(|names| names.get(name) == own.as_ref())
        };
        let expected = sent().flatten().filter(|(old, new)| old != new && node.renames().is_some());
        let missing = renamed
            .chain(expected.map(|(old, _)| old.clone()))
            .chain(node.state.iter().flat_map(|state| state.unavailable_commands.iter().cloned()))
            .filter(|name| !is_agreed(name));
        let mut needed: Vec<String> = missing
            .filter(|name| {
                ["psync", "replconf"]
                    .iter()
                    .chain(of_sentinels)
                    .chain(of_monitoring)
                    .any(|needed| needed == name)
            })
            .collect();
        // A running node has checked the commands itself, unless the user may not even name its connection.
        let logins = case
            .sentinels()
            .filter_map(|sentinel| sentinel.node_login.as_ref())
            .filter(|(user, _)| node.state.is_none() || node.denies_naming(user));
        let users = logins.map(|(user, _)| if user.is_empty() { "default" } else { user });
        let denied: BTreeSet<&str> = users.flat_map(|user| node.denied_to_sentinel(user)).collect();
        needed.extend(denied.into_iter().map(str::to_owned));
        let mut seen = BTreeSet::new();
        needed.retain(|name| seen.insert(name.clone()));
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
            let beside = |Node { member, .. }: &Node| {
                let is_there = |other: &&&Node| {
                    other.member.host == member.host
                        || !member.zone.is_empty() && other.member.zone == member.zone
                };
                shard.iter().filter(is_there).count()
            };
            let fix = match replicas {
                0 => Fix::text(
                    "Bring its replicas back, and keep the setting until then: it may be cut off, with another primary elsewhere. Lower it only on a node that is meant to be alone.",
                ),
                1 if node.config.quorum_commit => Fix::text(
                    "Add a third node, and then set it to 0. With two nodes, 0 lets the primary acknowledge writes of which it has the only copy.",
                ),
                _ if node.config.quorum_commit => Fix::set("min-replicas-to-write", 0),
                1 => Fix::text(
                    "Add a replica. Without the setting, a primary that is cut off would lose writes without limit.",
                ),
                _ if case.spans_hosts() && shard.iter().any(|node| beside(node) >= replicas) => Fix::text(
                    "Add a replica elsewhere. With a lower value, the replicas beside a primary that is cut off would let it lose writes without limit.",
                ),
                _ => Fix::set("min-replicas-to-write", replicas - 1),
            };
            found.at(&node.member, severity, evidence, fix);
        }
    }
}
