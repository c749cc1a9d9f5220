//! The rule about the addresses that members announce.

use std::collections::{BTreeMap, BTreeSet};

use tanist_observation::Cause;

use super::Severity::{Critical, Warning};
use super::sentinels::views;
use super::{Effect, Fix, Found, quoted};
use crate::case::Case;
use crate::deployment::{Deployment, Listed, Member, Node, SyncProblem, is_loopback};

impl Deployment {
    /// Whether a member does not reply at its address, although the others show that it runs. A replica that has just frozen
    /// looks the same until a sentinel has noticed that.
    pub(crate) fn runs_unreached(&self, member: &Member) -> bool {
        let states = self.sentinels.iter().filter_map(|sentinel| sentinel.state.as_ref());
        let mut entries = states.flat_map(|state| &state.listed).filter(|listed| listed.name == member.name);
        let mut replicas = self
            .nodes
            .iter()
            .filter_map(|node| node.state.as_ref())
            .flat_map(|state| state.acknowledging_replicas());
        let is_linked = replicas.any(|name| name == member.name);
        // The sentinels may all reach some node there, as at an address that each host has on a bridge.
        let is_refused = member.has_failed_by(Cause::Refused);
        member.is_unreached()
            && entries.any(|listed| {
                listed.unreached_at.is_some() || is_linked && (listed.is_unusable || is_refused)
            })
    }
}

/// Reports the sentinels that run, but whose addresses lead nowhere or to another sentinel. If the right one replies to this
/// command, the fault is in the password or the network.
fn unreached_sentinels(case: &Case<'_>, found: &mut Found) {
    let mut reported = BTreeSet::new();
    for (sentinel, state) in case.running_sentinels() {
        let is_wrong = |listed: &&Listed| {
            let is_absent =
                |member: &Member| member.name == listed.name && case.deployment.runs_unreached(member);
            listed.name == sentinel.member.name
                || state.peers().filter(|other| other.name == listed.name).count() > 1
                || case.deployment.members().any(is_absent)
        };
        let addresses = state.peers().filter(is_wrong).filter_map(|listed| listed.unreached_at.as_ref());
        for address in addresses.filter(|address| reported.insert(*address)) {
            let evidence = format!(
                "a running sentinel announces {address}, but is not reached there, so it cannot vote"
            );
            let fix = "Set its `sentinel announce-ip` and `sentinel announce-port` to an address at which all hosts reach it, or repair the network.";
            found.add(Critical, evidence, fix).causes(Effect::Defect);
        }
    }
}

/// Whether a node does not reply at its address, although its primary has it as a connected replica.
pub(super) fn is_hidden(case: &Case<'_>, node: &Node) -> bool {
    let is_connected = || {
        case.running().any(|(_, state)| state.acknowledging_replicas().any(|name| name == node.member.name))
    };
    node.member.is_unreached() && is_connected()
}

/// Reports a primary with a replica that is none of the known nodes. That one confirms writes from an unknown place.
fn unknown_replicas(shard: &[&Node], found: &mut Found) {
    let [primary @ Node { state: Some(state), .. }, replicas @ ..] = shard else { return };
    let listed: Vec<String> = state.acknowledging_replicas().collect();
    let distinct: BTreeSet<&String> = listed.iter().filter(|name| **name != primary.member.name).collect();
    let known = replicas
        .iter()
        .filter(|node| !matches!(node.sync_problem, Some(SyncProblem::Chained | SyncProblem::Primary)))
        .count();
    if listed.len() > known.min(distinct.len()) {
        let evidence =
            "it has a replica that announces the address of another node, or is outside of its cluster";
        let fix = Fix::text(
            "`CLIENT LIST TYPE replica` shows where its replicas are. Let each announce its own address.",
        );
        found.at(primary, if primary.min_replicas() > 0 { Critical } else { Warning }, evidence, fix);
    }
}

/// Reports the replicas whose addresses lead to their primary or to another replica, like one that each host has on a bridge.
fn misrouted_replicas(case: &Case<'_>, found: &mut Found) {
    for (node, state) in case.running().filter(|_| !case.deployment.is_cluster) {
        let mut addresses: Vec<String> = state.acknowledging_replicas().collect();
        addresses.sort_by_key(|address| case.deployment.aliases.contains_key(address));
        let mut reached = BTreeSet::from([&node.member.name]);
        let main = |address| case.deployment.aliases.get(address).unwrap_or(address);
        for address in addresses.iter().filter(|address| !reached.insert(main(address))) {
            let evidence = format!(
                "it has a replica that is unreachable at its announced address {address}, which leads to another node"
            );
            found.at(node, Critical, evidence, Fix::Remedy).causes(Effect::Defect);
        }
    }
}

/// Reports nodes on different hosts that announce one address and port, as with a copied file.
fn same_announcements(case: &Case<'_>, found: &mut Found) {
    let mut hosts = BTreeMap::new();
    for Node { member, config, .. } in case.configured() {
        let (ip, port) = match case.deployment.is_cluster {
            true => (&config.cluster_announce_ip, config.cluster_announce_port),
            false => (&config.replica_announce_ip, config.replica_announce_port),
        };
        let address = (ip, if port == 0 { config.main_port() } else { port });
        if !ip.is_empty() && *hosts.entry(address).or_insert(&member.host) != &member.host {
            let evidence = format!("it announces {ip} with the same port as a node on another host");
            found.at(member, Critical, evidence, "Let each node announce its own address.");
        }
    }
}

pub(super) fn unreachable(case: &Case<'_>, found: &mut Found) {
    unreached_sentinels(case, found);
    misrouted_replicas(case, found);
    same_announcements(case, found);
    if case.deployment.connected_sentinels > 0 && case.deployment.sentinels.is_empty() {
        let evidence =
            "sentinels are connected to the nodes, but none was found, so the table lacks their failovers";
        found.add(Critical, evidence, "Run this command with `--sentinel`.");
    }
    for sentinel in case.sentinels().filter(|sentinel| !sentinel.member.is_tanist()) {
        let (mut seen, listed) = (BTreeSet::new(), sentinel.state.iter().flat_map(|state| &state.listed));
        for twice in listed.filter(|listed| !listed.is_sentinel && !seen.insert(&listed.name)) {
            let evidence =
                format!("it lists {} under two addresses, and can make it its own replica", twice.name);
            let fix = format!(
                "Give that node `replica-announce-ip`. Then send `SENTINEL RESET {}` to one sentinel every 30 seconds.",
                quoted(&case.deployment.name)
            );
            found.at(sentinel, Critical, evidence, fix);
        }
    }
    for (member, why) in &case.deployment.contradictions {
        found.at(member, Critical, *why, "Remove that directive.");
    }
    case.shards.iter().for_each(|shard| unknown_replicas(shard, found));
    for node in case.deployment.nodes.iter().filter(|node| node.is_unseen && !case.deployment.is_running) {
        // A replica that serves only local readers may be meant not to count.
        let counts = node.config.replica_priority > 0
            || case.configured().any(|other| other.has_quorum_commit() || other.min_replicas() > 0);
        let evidence =
            "with its bind, protected-mode, ports and announced address, most sentinels cannot reach it";
        found.at(node, Critical.only_if(counts), evidence, Fix::Remedy);
    }
    let has_other_hosts =
        case.deployment.members().any(|member| member.is_up() && !is_loopback(&member.host));
    for node in case.deployment.nodes.iter().filter(|_| case.deployment.is_running) {
        if is_hidden(case, node) {
            let why = node.member.failure.as_ref().map_or("", |absence| &absence.text);
            let finding = found.at(
                node,
                Critical,
                format!(
                    "it is connected to its primary, unless it has just frozen, but this address fails: {why}"
                ),
                Fix::Remedy,
            );
            if case.deployment.runs_unreached(&node.member) {
                finding.causes(Effect::Defect);
            }
        } else if has_other_hosts
            && is_loopback(&node.member.host)
            // A name can mean a loopback address only here.
            && node.member.name.rsplit_once(':').is_none_or(|(host, _)| is_loopback(host.trim_matches(['[', ']'])))
            && views(case, &node.member).next().is_some()
        {
            found
                .at(
                    node,
                    Critical,
                    "the sentinels send clients on other hosts to this loopback address",
                    Fix::Remedy,
                )
                .causes(Effect::Defect);
        }
    }
}
