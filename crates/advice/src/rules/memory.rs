//! The rules about memory, the kernel, and the habits of clients.

use tanist_config::PercentOrBytes;
use tanist_config::choice::MaxmemoryPolicy;

use super::Severity::{Critical, Note, Warning};
use super::{Fix, Found, Rule, Source};
use crate::case::Case;
use crate::deployment::{Node, NodeState};
use crate::requirements::Usage;
use crate::units::{Bytes, count};

/// The share of a host's memory that the limits of its Tanist nodes may add up to.
pub(crate) const MAX_HOST_SHARE: f64 = 0.75;
/// The same for Redis and Valkey, whose fork can double their memory.
const MAX_FORKING_SHARE: f64 = 0.5;
/// An output buffer of this size shows a client that does not read its replies.
const LARGE_OUTPUT: Bytes = Bytes(16 << 20);
/// Calls of `KEYS` that are more than those of an operator.
const MANY_KEYS_CALLS: u64 = 100;
/// Cached scripts that are more than those of an application with fixed ones.
const MANY_SCRIPTS: u64 = 400;

pub(super) const RULES: &[Rule] = &[
    Rule::new("memory-limit", memory_limit, [
        "A node that outgrows its host or its container is killed. Redis and Valkey need room for a fork, too.",
        "Set `maxmemory` to three quarters of the memory, or to half of it for Redis and Valkey. Divide that among the nodes of a host.",
        "operate/memory.md",
    ]),
    Rule::new("nothing-to-evict", nothing_to_evict, [
        "A volatile policy evicts only keys that expire. Without those, a full node refuses writes.",
        "Use an `allkeys` policy, or let the keys expire.",
        "operate/memory.md",
    ]).seen_in(Source::Members),
    Rule::new("kernel-settings", kernel, [
        "The fork of Redis and Valkey can fail without overcommit, and copies more with huge pages. Tanist does not fork.",
        "Run `sysctl vm.overcommit_memory=1`, and set transparent huge pages to `madvise`.",
        "operate/persistence.md#snapshots",
    ]).seen_in(Source::Host),
    Rule::new("clients-unlimited", clients, [
        "Clients that use up the memory or the connections lock out all others, and cause evictions.",
        "Limit the memory of clients, and close idle connections or raise `maxclients`.",
        "operate/memory.md#what-the-limit-covers",
    ]).seen_in(Source::Members),
    Rule::new("blocking-habits", habits, [
        "`KEYS` blocks the node, `MONITOR` slows it down, and generated scripts fill its memory.",
        "Use `SCAN`, end `MONITOR`, and pass values to scripts as arguments.",
        "operate/security.md#limit-what-clients-can-do",
    ]).seen_in(Source::Members),
];

/// Returns a running node's part of a host with this many nodes, or the memory of its container if that is less.
fn available(state: &NodeState, nodes: usize) -> Option<Bytes> {
    let of_host =
        state.info.system_memory.map(|total| Bytes(total / nodes as u64)).filter(|total| total.0 > 0);
    of_host.into_iter().chain(state.host.as_ref().and_then(|host| host.memory_limit)).min()
}

fn usable_share(node: &Node) -> f64 {
    if node.member.is_tanist() { MAX_HOST_SHARE } else { MAX_FORKING_SHARE }
}

/// Returns the highest `maxmemory` that fits every node of a group or shard, if the nodes of a host get equal parts of it.
fn fitting_limit(case: &Case<'_>, shard: usize) -> Option<Bytes> {
    let part = |(node, state): (&Node, &NodeState)| {
        // Nodes on the observer's host share its memory, whatever their addresses.
        let is_beside =
            |other: &&Node| other.member.host == node.member.host || other.host().and(node.host()).is_some();
        let nodes =
            case.deployment.nodes.iter().chain(&case.deployment.spare_nodes).filter(is_beside).count();
        Some(Bytes((available(state, nodes)?.0 as f64 * usable_share(node)) as u64).whole_megabytes())
    };
    case.running().filter(|(node, _)| node.shard == shard).filter_map(part).min()
}

fn memory_limit(case: &Case<'_>, found: &mut Found) {
    for node in case.configured() {
        let share = usable_share(node);
        let (limit, memory) =
            (Bytes(node.config.maxmemory), node.state.as_ref().and_then(|state| available(state, 1)));
        let used = node.info().map_or(0, |info| info.used_memory);
        let may_evict = node.config.maxmemory_policy != MaxmemoryPolicy::NoEviction;
        let fix = match memory.and_then(|_| fitting_limit(case, node.shard)) {
            None => Fix::Remedy,
            Some(fitting) if fitting.0 <= used => Fix::text(
                "Give it more memory first. A limit that fits now would evict keys, or stop the writes.",
            ),
            Some(fitting) if may_evict && case.needs.usage != Usage::Cache => Fix::text(format!(
                "Make maxmemory-policy noeviction unless its keys may be lost, and then set maxmemory to {}.",
                fitting.directive()
            )),
            Some(fitting) => Fix::set("maxmemory", fitting.directive()),
        };
        // The kernel keeps some of a host's memory, so that a limit by its nominal size is slightly higher.
        let exceeds = |amount: u64| memory.filter(|memory| amount as f64 > memory.0 as f64 * (share + 0.05));
        if node.is_primary && limit.0 > 0 && !node.evicts() && used >= limit.0 - limit.0 / 50 {
            let fix = Fix::text("Delete keys, or give all nodes more memory and a higher limit.");
            found.at(
                node,
                Critical,
                format!("it has used up its maxmemory of {limit}, and refuses writes"),
                fix,
            );
        } else if limit.0 == 0 {
            found.at(node, Warning.only_if(exceeds(used).is_some()), "maxmemory is not set", fix);
        } else if let Some(memory) = exceeds(limit.0) {
            // Tests and drills run a design for larger hosts with little data.
            let severity = Warning
                .only_if(case.spans_hosts() || limit <= memory || exceeds(used.saturating_mul(4)).is_some());
            found.at(node, severity, format!("maxmemory is {limit}, and the node may use {memory}"), fix);
        } else if let Some((limits, total)) = crowded_host(case, node, share) {
            let evidence =
                format!("the limits of the nodes on its host add up to {limits}, and the host has {total}");
            let fix =
                Fix::text("Move a node to another host, or lower the limits as far as the data allows.");
            found.at(node, Warning.only_if(case.spans_hosts()), evidence, fix);
        }
    }
}

/// Returns the sum of the limits on the host of a node, and the memory of that host, if the sum exceeds it. Only one of
/// the nodes is assumed to fork at a time.
fn crowded_host(case: &Case<'_>, node: &Node, share: f64) -> Option<(Bytes, Bytes)> {
    let total = node.info()?.system_memory?;
    let neighbours = case.configured().filter(|other| other.member.host == node.member.host);
    let limits = neighbours.map(|other| other.config.maxmemory).fold(0, u64::saturating_add);
    let headroom = node.config.maxmemory as f64 * (1.0 / (share + 0.05) - 1.0);
    (total > 0 && limits as f64 + headroom > total as f64).then_some((Bytes(limits), Bytes(total)))
}

fn nothing_to_evict(case: &Case<'_>, found: &mut Found) {
    for (node, NodeState { info, queue, .. }) in
        case.running().filter(|(node, _)| node.evicts() && node.is_primary)
    {
        let (policy, keys, expiring) =
            (node.setting("maxmemory-policy"), info.keys(), info.total(|db| db.expiring));
        if !case.needs.is_store()
            && queue.is_none()
            && policy.starts_with("volatile")
            && keys >= 100
            && expiring < keys / 100
        {
            let evidence = format!(
                "maxmemory-policy is {policy}, and {} of {} keys expire",
                count(expiring),
                count(keys)
            );
            let fix = Fix::everywhere(
                "If every key may be lost, send every node `CONFIG SET maxmemory-policy allkeys-lru` and `CONFIG REWRITE`. Otherwise make it noeviction.",
                &[("maxmemory-policy", "allkeys-lru")],
            );
            found.at(node, Warning, evidence, fix);
        }
    }
}

fn kernel(case: &Case<'_>, found: &mut Found) {
    let forking = case.running().filter(|(node, _)| !node.member.is_tanist());
    for (node, host) in forking.filter_map(|(node, state)| Some((node, state.host.as_ref()?))) {
        if host.limits_commit {
            found.at(node, Warning, "vm.overcommit_memory is not 1", "Run `sysctl vm.overcommit_memory=1`.");
        }
        if host.has_huge_pages && !node.config.disable_thp {
            let fix = Fix::text("Run `echo madvise >/sys/kernel/mm/transparent_hugepage/enabled`.");
            found.at(node, Warning, "transparent huge pages are always on, and disable-thp is no", fix);
        }
    }
}

fn clients(case: &Case<'_>, found: &mut Found) {
    for (Node { member, config, .. }, state) in case.running() {
        let info = &state.info;
        let kinds =
            [Some(info.connected_clients), Some(info.connected_replicas as u64), info.bus_connections];
        let connected = kinds.into_iter().flatten().fold(0, u64::saturating_add);
        let limit = u64::from(config.maxclients);
        let more = || Fix::set("maxclients", limit * 2);
        if state.largest_output >= LARGE_OUTPUT && config.maxmemory_clients == PercentOrBytes::Bytes(0) {
            let evidence = format!(
                "a client has {} of unread replies, and maxmemory-clients is 0",
                state.largest_output
            );
            found.at(
                member,
                Warning,
                evidence,
                Fix::set("maxmemory-clients", if config.maxmemory > 0 { "10%" } else { "1gb" }),
            );
        }
        if connected >= limit - limit / 10 {
            found.at(member, Warning, format!("{connected} of {limit} connections are in use"), more());
        }
        if let Some(rejected @ 1..) = info.rejected_connections {
            found.at(member, Warning, format!("rejected_connections is {rejected}"), more());
        }
    }
}

fn habits(case: &Case<'_>, found: &mut Found) {
    for (Node { member, .. }, state) in case.running() {
        if let Some(calls @ MANY_KEYS_CALLS..) = state.info.calls.get("keys").copied() {
            found.at(
                member,
                Note,
                format!("KEYS was called {} times", count(calls)),
                "Use `SCAN` in the application.",
            );
        }
        if state.is_monitored {
            let fix = Fix::text("Find its flag `O` in `CLIENT LIST`, and send `CLIENT KILL ID NUMBER`.");
            found.at(member, Warning, "a client runs MONITOR", fix);
        }
        if let Some(scripts @ MANY_SCRIPTS..) = state.info.scripts {
            let fix = Fix::text("Pass values to scripts as arguments, and send `SCRIPT FLUSH`.");
            found.at(member, Note, format!("{} scripts are cached", count(scripts)), fix);
        }
    }
}
