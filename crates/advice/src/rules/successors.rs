//! The rules that compare the nodes: whether each replica would work as the primary, and the primary as a replica.

use std::collections::BTreeSet;

use tanist_config::{Module, Rename};
use tanist_observation::Info;
use tanist_protocol::DiskCondition;
use tanist_recovery::Guarantee;

use super::Severity::{Critical, Note, Warning};
use super::{Effect, Fix, Found, Lack, Rule, Severity, Source};
use crate::case::Case;
use crate::choice::{Fate, Group};
use crate::deployment::{Node, SyncProblem};
use crate::outcome::Fault;
use crate::requirements::Usage;
use crate::units::counted;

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
    Rule::new("users-differ", users_differ, [
        "Users are not replicated by default, so applications can be rejected after a failover.",
        "Send the same `ACL SETUSER` to every node, and save it. Tanist replicates users with `replicate-users yes`.",
        "operate/security.md#replicated-users",
    ]).spoiling_replicas(),
    Rule::new("settings-differ", settings_differ, [
        "A failover changes limits, persistence or events, because the new primary has other directives.",
        "Give all nodes the same directives.",
        "operate/maintenance.md#check-the-health-of-a-group",
    ]).spoiling_replicas(),
    Rule::new("min-replicas-outage", min_replicas_outage, [
        "After one failure, too few replicas remain, and all writes are refused.",
        "Add a replica, or lower `min-replicas-to-write`.",
        "operate/min-replicas.md",
    ]),
];

/// Returns a fix that could connect one of these nodes to its primary, unless that would delete data which only it has.
pub(super) fn unless_foreign(nodes: &[&Node], fix: Fix) -> Fix {
    match nodes.iter().any(|node| node.sync_problem == Some(SyncProblem::Foreign)) {
        true => Fix::text(
            "A replica has other data than its primary, and deletes it when it connects. Resolve `node-down` first.",
        ),
        false => fix,
    }
}

fn no_successor(case: &Case<'_>, found: &mut Found) {
    for shard in case.shards.iter().filter(|shard| shard.len() > 1) {
        let obstacle =
            |node: &&Node| Some(format!("{} {}", node.member.name, node.why_not_promoted(case.deployment)?));
        let obstacles = shard[1..].iter().map(obstacle).collect::<Option<Vec<_>>>();
        if !case.deployment.is_cluster
            && shard[1..].iter().all(|node| node.member.is_up() && !node.may_lead())
        {
            for node in &shard[1..] {
                let evidence = "it has replica-priority 0, like all other replicas";
                let severity = Critical.only_if(obstacles.is_some());
                found.at(node, severity, evidence, Fix::set("replica-priority", 100)).causes(Effect::Risk);
            }
        } else if let Some(obstacles) = obstacles {
            found
                .at(shard[0], Critical, obstacles.join("; "), unless_foreign(shard, Fix::Remedy))
                .follows_from(shard[1..].iter().copied());
        }
    }
    if let Some(nodes) = case.monitored() {
        lacks_candidate(case, nodes, found);
    }
}

/// Reports a group whose sentinels would find no node to promote after the next failure.
fn lacks_candidate(case: &Case<'_>, nodes: &[&Node], found: &mut Found) {
    let (primary, add_host) = (nodes[0], case.deployment.invocation.add_host() + ".");
    // The requirements of a design decide whether it needs a successor.
    let mut report = |severity: Severity, evidence: &str, fix: &str| {
        let finding = found.add(severity.only_if(case.deployment.is_running), evidence, fix);
        finding.causes(Effect::Risk);
        if fix == add_host {
            finding.shows(Lack::Hosts);
        }
    };
    let candidates: Vec<&Node> = nodes[1..].iter().copied().filter(|node| node.may_lead()).collect();
    let all_candidates =
        |holds: &dyn Fn(&Node) -> bool| !candidates.is_empty() && candidates.iter().copied().all(holds);
    // Beside Redis or Valkey nodes, the sentinels choose by the offsets alone.
    let group = Group { case, nodes, primary };
    let has_votes =
        group.guarantee() == Guarantee::QuorumCommit || nodes.iter().all(|node| node.status().is_some());
    let is_lost = |node: &Node| {
        if case.has_distinct_hosts { Fault::Host } else { Fault::Process }.hits(&primary.member, &node.member)
    };
    let left = nodes.len() - case.worst_loss(nodes.iter().map(|node| &*node.member.host));
    if nodes.len() == 1 && primary.info().is_some_and(|info| info.connected_replicas > 0) {
        let fix =
            "If that lasts, check whether these have `replica-announced no`, or announce a wrong address.";
        report(Warning, "the sentinels list none of the replicas of the primary", fix);
    } else if nodes.len() == 1 {
        report(
            Warning.only_if(case.needs.may_need(Fault::Host)),
            "there is no replica that could replace the primary",
            &add_host,
        );
    } else if all_candidates(&|node| {
        node.info().is_some_and(|info| info.process.disk == Some(DiskCondition::Recovered))
    }) {
        let evidence = "the disks of all replicas have failed within the last ten seconds, so none would take over from a \
                        primary with a full disk";
        report(Note, evidence, "Wait for that time.");
    } else if let Some(node) =
        nodes.iter().find(|node| has_votes && node.status().is_some_and(|own| !own.voting))
    {
        report(
            Note,
            &format!("{} has restarted and cannot vote", node.member.name),
            "Wait until it has caught up.",
        );
    } else if (1..nodes.len() - 1).contains(&left)
        && all_candidates(&|node| node.member.host == primary.member.host)
    {
        report(Warning, "all replicas that may be promoted are on the host of the primary", &add_host);
    } else if group.guarantee() == Guarantee::Majority
        && let Err(obstacle) =
            group.elect(false, |node| if is_lost(node) { Fate::Missing } else { Fate::Running })
    {
        report(Warning, &format!("with pick-policy majority, after the next failure {obstacle}"), &add_host);
    }
}

fn paused(case: &Case<'_>, found: &mut Found) {
    for (node, state) in case.running() {
        if state.info.is_paused && node.why_not_promoted(case.deployment).is_none() {
            let effect = (!node.is_primary && node.may_lead()).then_some(Effect::Risk);
            found.at(node, Critical, "a client has paused it", Fix::Remedy).causes(effect);
        }
    }
}

fn users_differ(case: &Case<'_>, found: &mut Found) {
    for (primary, replica) in case.pairs() {
        let names = replica.differing_users(primary);
        if !names.is_empty() {
            let evidence = format!("these users are not as on its primary: {}", names.join(", "));
            found.at(replica, Warning, evidence, Fix::Remedy).causes(Effect::Surprise);
        }
    }
    // The shards of a cluster do not share their users.
    let primaries = || case.shards.iter().filter_map(|shard| Some((shard[0], shard[0].users()?)));
    let all: BTreeSet<String> = primaries().flat_map(|(_, users)| users.into_keys()).collect();
    for (primary, users) in primaries() {
        if let Some(name) = all.iter().find(|name| !users.contains_key(*name)) {
            let evidence = format!("it lacks the user {name} of other shards");
            found.at(primary, Warning, evidence, Fix::Remedy).causes(Effect::Surprise);
        }
    }
}

fn settings_differ(case: &Case<'_>, found: &mut Found) {
    case.pairs().for_each(|(primary, replica)| lacks_memory(primary, replica, found));
    let is_compared = |(primary, replica): &(&Node, &Node)| {
        let versions = [primary, replica].map(|node| node.info()?.process.tanist_version.as_ref());
        // The defaults may differ until an upgrade ends, and a fix would turn one into a choice.
        let is_upgrading = matches!(versions, [Some(one), Some(other)] if one != other);
        !primary.is_config_hidden && !replica.is_config_hidden && !is_upgrading
    };
    for (primary, replica) in case.pairs().filter(is_compared) {
        // A replica without a priority may have another purpose, but must not evict if it is the last resort.
        let matters = |name: &&str| match replica.config.replica_priority > 0 || case.deployment.is_cluster {
            // In a migration, the next host would copy the weaker file that the fix gives the old server.
            _ if name.starts_with("append") && is_migrating(primary, replica) => false,
            true => true,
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
        for name in replica.differing_settings(primary).into_iter().filter(matters) {
            // The node with the safer value is the model, so that no fix gives up data.
            let is_cache_limit = name.starts_with("maxmemory") && case.needs.usage == Usage::Cache;
            let (node, model, role) = match !is_cache_limit && safety(replica, name) > safety(primary, name) {
                true => (primary, replica, "a replica"),
                false => (replica, primary, "its primary"),
            };
            // The rule `min-replicas-outage` lowers such a value, so it must not spread.
            if name == "min-replicas-to-write" && case.demands_too_many_replicas(model) {
                continue;
            }
            let (here, there) = (node.setting(name), model.setting(name));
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
            found
                .at(node, if is_short { Critical } else { Warning }, evidence, fix)
                .causes(Effect::Surprise)
                .differing = Some(name);
        }
    }
}

/// Returns whether a replica with our default files follows Redis or Valkey.
fn is_migrating(primary: &Node, replica: &Node) -> bool {
    !primary.member.is_tanist() && replica.member.is_tanist() && replica.config.syncs_each_write()
}

/// Reports a replica whose data exceeds its `maxmemory`.
fn lacks_memory(primary: &Node, replica: &Node, found: &mut Found) {
    // The primary's own finding has the cause then.
    let is_full = |info: &Info| (1..=info.counted_memory()).contains(&info.max_memory);
    if !primary.evicts()
        && primary.info().is_some_and(is_full)
        && primary.config.maxmemory <= replica.config.maxmemory
    {
        return;
    }
    let shortage = replica.shortage_in_place_of(primary).filter(|_| replica.may_lead());
    if shortage.is_some() || replica.is_overfull_replica() && !replica.is_too_small_for(primary) {
        let harm = shortage.unwrap_or("evict keys or refuse writes");
        let evidence = format!("it needs more than its maxmemory, so as the primary it would {harm}");
        let fix = Fix::text(
            "Raise the limit of all nodes, or give it the directives for encodings that its primary has, and a full resync.",
        );
        found.at(replica, Critical, evidence, fix).causes(shortage.map(|_| Effect::Risk));
    }
}

/// Reports a replica that would skip values of its primary: those of a module, or those from `RESTORE` in a foreign format.
fn payloads_differ(primary: &Node, replica: &Node, found: &mut Found) {
    let has_tanist = primary.member.is_tanist() || replica.member.is_tanist();
    // The commands of running nodes are compared instead.
    let modules = |node: &Node| -> BTreeSet<String> {
        let lines = node.config.lists.modules.iter().filter(|_| !node.member.is_tanist());
        let is_built_in = |path: &str| has_tanist && Module::of_file(path).is_some();
        let paths = lines.filter_map(|line| line.first()).filter(|path| !is_built_in(path));
        paths.filter_map(|path| Some(path.rsplit('/').next()?.to_owned())).collect()
    };
    for module in modules(primary).symmetric_difference(&modules(replica)) {
        let evidence = format!("only one of it and its primary loads the module {module}");
        found.at(replica, Critical, evidence, "Give all nodes the same `loadmodule` lines.");
    }
    let version = |node: &Node| node.info().map(|info| info.process.valkey_version.clone());
    let is_alike = primary.member.program == replica.member.program && version(primary) == version(replica);
    let is_strict = |node: &&Node| node.setting("rdb-version-check") == "strict";
    // Tanist applies all that its primary has accepted.
    if is_alike && !replica.member.is_tanist() && is_strict(&primary) != is_strict(&replica) {
        let node = if is_strict(&replica) { replica } else { primary };
        let evidence = "rdb-version-check is 'strict' only here, so as a replica it skips restored keys";
        found.at(node, Critical, evidence, Fix::set("rdb-version-check", "relaxed"));
    }
}

/// Reports a replica that would turn away the clients of its primary, or their commands.
fn clients_differ(primary: &Node, replica: &Node, found: &mut Found) {
    let clients = primary.info().map(|info| info.connected_clients);
    let limit = replica.config.maxclients;
    if limit < primary.config.maxclients && Some(u64::from(limit)) < clients {
        let evidence = format!("maxclients is {limit}, which is less than the clients of its primary");
        found.at(replica, Warning, evidence, Fix::set("maxclients", primary.config.maxclients));
    }
    let offers = |node: &Node, module: Module| match node
        .state
        .as_ref()
        .and_then(|state| state.write_commands.as_ref())
    {
        Some(commands) => commands.contains(module.write_command()),
        None => node.config.modules().any(|loaded| loaded == module),
    };
    for module in
        Module::ALL.into_iter().filter(|module| offers(primary, *module) && !offers(replica, *module))
    {
        let evidence = format!(
            "it lacks the commands of the module {}, which clients can use on its primary",
            module.name()
        );
        match replica.member.is_tanist() {
            true => found.at(replica, Warning, evidence, Fix::set(module.directive(), "yes")),
            false => found.at(replica, Critical, evidence, "Give it a `loadmodule` line for that module."),
        };
    }
    // With other servers, such a line breaks replication too, which has a finding of its own.
    let renames = replica.renames().filter(|_| replica.member.is_tanist() && primary.renames().is_some());
    for Rename { old, .. } in renames.into_iter().flatten().filter(|rename| !primary.has_renamed(&rename.old))
    {
        let evidence = format!("it has renamed {}, which clients can use on its primary", old.to_uppercase());
        found.at(
            replica,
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
        found.at(replica, Critical, evidence, fix);
    }
}

/// Returns the value of `save` that saves whenever one of two nodes would.
fn joined_save_points(one: &Node, other: &Node) -> String {
    let points = &one.save_points() | &other.save_points();
    Vec::from_iter(points.iter().rev().map(|(seconds, changes)| format!("{seconds} {changes}"))).join(" ")
}

/// Returns a number that is higher if a node's value of a directive keeps more data.
fn safety(node: &Node, name: &str) -> u64 {
    let value = node.setting(name);
    match (name, value.as_str()) {
        (_, "no" | "") | ("replica-reads", "local") => 0,
        ("replica-reads", "linearizable") => u64::MAX,
        ("appendfsync" | "maxmemory-policy", "always" | "noeviction") | ("maxmemory", "0") => u64::MAX,
        ("maxmemory-policy", policy) => u64::from(policy.starts_with("volatile")),
        ("min-replicas-max-lag", "0") => 0,
        ("min-replicas-max-lag", _) => u64::MAX - u64::from(node.config.min_replicas_max_lag),
        ("save", _) => node.save_points().len() as u64,
        _ => value.parse().unwrap_or(1),
    }
}

fn min_replicas_outage(case: &Case<'_>, found: &mut Found) {
    for shard in &case.shards {
        let replicas = shard.len() - 1;
        let left = shard.len() - case.worst_loss(shard.iter().map(|node| &*node.member.host));
        // The loss of all nodes has a rule of its own.
        let left = if left == 0 { replicas } else { left };
        for node in shard.iter().filter(|node| node.min_replicas() >= left.max(1)) {
            let is_unreachable = case.demands_too_many_replicas(node);
            let result = if is_unreachable {
                "which can never be enough"
            } else {
                "so too few replicas would be left after the next failure"
            };
            let evidence = format!(
                "min-replicas-to-write is {}, with {}, {result}",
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
                1 if node.has_quorum_commit() => Fix::text(
                    "Add a third node, and then set it to 0. With two nodes, 0 lets the primary acknowledge writes of which it has the only copy.",
                ),
                _ if node.has_quorum_commit() => Fix::set("min-replicas-to-write", 0),
                1 => Fix::text(
                    "Add a replica. Without the setting, a primary that is cut off would lose writes without limit.",
                ),
                _ if case.spans_hosts() && shard.iter().any(|node| beside(node) >= replicas) => Fix::text(
                    "Add a replica elsewhere. With a lower value, the replicas beside a primary that is cut off would let it lose writes without limit.",
                ),
                _ => Fix::set("min-replicas-to-write", left - 1),
            };
            let finding = found.at(node, severity, evidence, fix).causes(Effect::Risk);
            finding.explains(is_unreachable.then_some(Lack::Replicas(node.shard)));
        }
    }
}
