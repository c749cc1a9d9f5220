//! The rules about the sentinels of a group, and about the detection of failures.

use std::collections::BTreeSet;
use std::time::Duration;

use tanist_config::SILENT_AFTER_MS;
use tanist_observation::Cause;
use tanist_topology::{Endpoint, majority};

use super::Severity::{Critical, Note, Warning};
use super::{Effect, Fix, Found, Lack, Rule, Source, quoted};
use crate::case::Case;
use crate::deployment::{Listed, Member, Sentinel, Watch, host_name, is_loopback};
use crate::faults::FAILOVER;
use crate::outcome::{Downtime, Fault};
use crate::requirements::Input;
use crate::units::{counted, time};

/// A detection that takes this long is worth a note, even without a requirement.
const SLOW_DETECTION: Duration = Duration::from_secs(15);

/// A shorter timeout was probably meant as seconds.
const HASTY_DETECTION: Duration = Duration::from_millis(100);

pub(super) const RULES: &[Rule] = &[
    Rule::new("too-few-sentinels", too_few, [
        "A failover needs a majority of the sentinels, and of one or two none remains when a host fails.",
        "Run three sentinels on three hosts; `tanist join` adds a host.",
        "operate/maintenance.md#add-a-host",
    ]),
    Rule::new("quorum-out-of-reach", quorum, [
        "A failover needs both the quorum and a majority of all known sentinels. With a quorum that one host reaches alone, its sentinels can promote an outdated replica when they return from a cut.",
        "Start the sentinels that are down, and set the quorum to their majority.",
        "operate/failover.md#automatic-failover",
    ]),
    Rule::new("single-point-of-failure", single_point, [
        "The loss of one host or zone takes all copies of the data, or the majority that would replace the primary.",
        "Spread the nodes and the sentinels over three hosts or zones.",
        "start/three-hosts.md",
    ]),
    Rule::new("departed-sentinel", departed, [
        "A sentinel that is gone still counts for the majority.",
        "Start it, or remove it.",
        "operate/maintenance.md#remove-a-host",
    ]).seen_in(Source::Members),
    Rule::new("removed-node-serves", removed_node, [
        "A removed node that refuses to stop can acknowledge writes that the group never gets.",
        "Stop the node and the sentinel of that host.",
        "reference/membership.md#hosts-that-are-gone",
    ]).seen_in(Source::Members),
    Rule::new("foreign-sentinel", foreign, [
        "A sentinel that knows the nodes under another name holds elections of its own, and can replace the primary by an outdated replica.",
        "Find out which name the clients use. Stop the sentinels of the other one, or have them forget it with `SENTINEL REMOVE`.",
        "operate/maintenance.md#remove-a-host",
    ]).seen_in(Source::Members),
    Rule::new("renamed-group", renamed, [
        "Nodes store the name of their group in their first election, and reject sentinels that use another one.",
        "Let each sentinel also monitor the group under its former name, with the same settings. Clients can keep using the new one.",
        "reference/sentinel.md#how-a-sentinel-finds-the-primary",
    ]).seen_in(Source::Members),
    Rule::new("copied-sentinel", copied, [
        "Sentinels with the same id count as one, and keep replacing each other.",
        "Stop all but one of them, delete the line `sentinel myid` from their files, and start them again.",
        "reference/sentinel.md#the-configuration-file",
    ]),
    Rule::new("sentinels-disagree", disagree, [
        "`SENTINEL SET` changes only one sentinel, so the next failover depends on which of them leads it.",
        "Give all sentinels the same settings.",
        "reference/sentinel.md#settings",
    ]),
    Rule::new("sentinel-cannot-save", cannot_save, [
        "A sentinel stores its votes and the current primary by replacing its file.",
        "Put the file into a directory that the sentinel may write. In a container, mount the directory and not the file. Then send `SENTINEL FLUSHCONFIG`.",
        "reference/sentinel.md#a-file-that-cannot-be-written",
    ]).seen_in(Source::Host).casting_doubt(),
    Rule::new("unreachable-address", super::addresses::unreachable, [
        "Clients and sentinels connect to the address that a member announces, which is wrong behind NAT or a port mapping.",
        "Set `replica-announce-ip` and `replica-announce-port`, or `sentinel announce-ip`, to an address that all hosts reach.",
        "operate/security.md#ports",
    ]).seen_in(Source::Members).spoiling_replicas(),
    Rule::new("detection-time", detection, [
        "A long timeout is downtime in every failure, and a short one takes a slow command for a failure.",
        "Choose a timeout above the slowest command, and let heartbeats detect lost hosts.",
        "operate/failover.md#detection",
    ]),
];

fn too_few(case: &Case<'_>, found: &mut Found) {
    let count = case.deployment.sentinels.len();
    if case.is_replicated_group() && count < 3 {
        let evidence = format!(
            "the group has {}, so no failover is possible after the next failure",
            counted(count, "sentinel")
        );
        let add_host =
            case.deployment.is_running.then(|| Fix::Text(case.deployment.invocation.add_host() + "."));
        found.add(Warning, evidence, add_host.unwrap_or(Fix::Remedy)).causes(Effect::Risk).shows(Lack::Hosts);
    }
    if count == 0
        && case.deployment.nodes.len() == 1
        && case.deployment.is_running
        && !case.deployment.is_cluster
    {
        let fix = Fix::text(
            "If it has sentinels, name one with --sentinel. Otherwise `tanist join` makes a group of three hosts.",
        );
        found
            .add(Note, "the node has no replica and no sentinel, so no failover is possible", fix)
            .causes(Effect::Risk);
    }
    for sentinel in case.sentinels().filter(|_| case.deployment.is_running) {
        let mut users = sentinel.node_login.iter().map(|(user, _)| user).filter(|user| !user.is_empty());
        if let Some(user) = users.find(|user| case.running().any(|(node, _)| node.denies_hellos(user))) {
            let fix = Fix::Text(format!(
                "Send every node `ACL SETUSER {} &__sentinel__:hello`, and save it.",
                quoted(user)
            ));
            found.at(
                sentinel,
                Critical,
                "it cannot find other sentinels, because its user lacks their channel",
                fix,
            );
        }
    }
}

fn quorum(case: &Case<'_>, found: &mut Found) {
    let (all, running) = (case.deployment.sentinels.len(), case.sentinels().count());
    if case.is_replicated_group() && all > 0 && running < majority(all) {
        // A sentinel that rejects the login of this command may still vote.
        let denying = case.deployment.sentinels.iter().filter(|one| one.member.has_failed_by(Cause::Denied));
        let evidence = format!("{running} of {all} sentinels reply, which is no majority");
        if running + denying.count() < majority(all) {
            let fix = Fix::text("Start or resume the other sentinels, or restore the network to them.");
            found
                .add(Critical, evidence + ", so no failover is possible", fix)
                .causes(Effect::Defect)
                .follows_from(case.deployment.sentinels.iter().filter(|one| !one.member.is_up()));
        } else {
            found.add(Critical, evidence, Fix::Remedy).causes(Effect::Risk);
        }
    }
    let loss = case.worst_loss(case.sentinels().map(|sentinel| &*sentinel.member.host));
    for (Sentinel { member, watch, .. }, state) in case.running_sentinels() {
        let reached =
            1 + state.listed.iter().filter(|listed| listed.is_sentinel && !listed.is_unusable).count();
        if state.votes.is_some_and(|votes| votes < reached && votes < loss + watch.quorum.max(majority(all)))
        {
            let evidence = "it cannot vote, so no failover is possible after the next failure";
            found
                .at(member, Warning, evidence, "Its log has the reason.")
                .causes(Effect::Risk)
                .follows_from([member]);
        }
    }
    let is_asynchronous =
        case.configured().any(|node| !(node.has_quorum_commit() && node.member.is_tanist()));
    for Sentinel { member, watch, .. } in case.sentinels().filter(|_| is_asynchronous && all >= 3) {
        let beside = case.sentinels().filter(|other| other.member.host == member.host).count();
        if watch.quorum < majority(all) && watch.quorum <= beside && case.spans_hosts() {
            let evidence = format!("the quorum is {}, which its host reaches alone", watch.quorum);
            found.at(member, Warning, evidence, Fix::Watch("quorum", majority(all).to_string()));
        }
    }
    for Sentinel { member, watch, .. } in
        case.sentinels().filter(|sentinel| sentinel.watch.quorum > majority(all))
    {
        if watch.quorum + loss > running {
            let evidence =
                format!("the quorum is {}, with {}", watch.quorum, counted(running, "running sentinel"));
            let severity = if watch.quorum > running { Critical } else { Warning };
            let fix = match all {
                ..3 => Fix::text(
                    "Add sentinels, or let them find each other: their user on the nodes needs the channel __sentinel__:hello. With a lower quorum, one that is cut off could fail over alone.",
                ),
                _ => Fix::Watch("quorum", majority(all).to_string()),
            };
            found.at(member, severity, evidence, fix).causes(Effect::Risk);
        }
    }
}

fn single_point(case: &Case<'_>, found: &mut Found) {
    let zones: BTreeSet<&str> = case.deployment.members().map(|member| member.zone.as_str()).collect();
    let is_required = |fault| case.needs.checks(Input::Survive) && case.needs.faults.contains(&fault);
    let is_intended = case.needs.checks(Input::Survive) && !is_required(Fault::Host);
    if !case.is_replicated_group() {
        return;
    } else if !case.spans_hosts() {
        found.add(Warning.only_if(is_required(Fault::Host)), "all members are on one host", Fix::Remedy);
        return;
    }
    let sentinels = &case.deployment.sentinels;
    let places = [
        (Fault::Host, Warning.only_if(!is_intended)),
        (Fault::Zone, Warning.only_if(is_required(Fault::Zone))),
    ];
    for (fault, severity) in places.into_iter().filter(|(fault, _)| *fault == Fault::Host || zones.len() > 1)
    {
        let effect = (fault == Fault::Host && case.has_distinct_hosts).then_some(Effect::Risk);
        for victim in case.deployment.members() {
            let place = if fault == Fault::Host {
                host_name(&victim.host)
            } else {
                format!("zone '{}'", victim.zone)
            };
            let there = sentinels.iter().filter(|sentinel| fault.hits(victim, &sentinel.member)).count();
            if case.deployment.nodes.iter().all(|node| fault.hits(victim, &node.member)) {
                found.add(severity, format!("{place} has all nodes"), Fix::Remedy).causes(effect);
            } else if sentinels.len() >= 3 && sentinels.len() - there < majority(sentinels.len()) {
                found
                    .add(
                        severity,
                        format!("{place} has {there} of {} sentinels", sentinels.len()),
                        Fix::Remedy,
                    )
                    .causes(effect);
            }
        }
    }
}

/// Returns the sentinels that list a member, and whether each of them cannot use it.
pub(super) fn views<'a>(case: &Case<'a>, member: &'a Member) -> impl Iterator<Item = (&'a Sentinel, bool)> {
    case.sentinels().filter_map(|sentinel| {
        // Former ids of a sentinel have its address too.
        let entries = sentinel.state.as_ref()?.listed.iter().filter(|listed| listed.name == member.name);
        Some((sentinel, entries.map(|listed| listed.is_unusable).min()?))
    })
}

/// Reports the silent ids at the addresses of other sentinels, if too few votes remain now or after the next failure.
fn former_ids(case: &Case<'_>, found: &mut Found) {
    let loss = case.worst_loss(case.sentinels().map(|sentinel| &*sentinel.member.host));
    for (sentinel, state) in case.running_sentinels() {
        let is_former = |listed: &&Listed| {
            let has_successor = listed.name == sentinel.member.name
                || state.peers().any(|other| other.name == listed.name && !other.is_unusable);
            listed.is_unusable && listed.unreached_at.is_none() && has_successor
        };
        let former: Vec<&Listed> = state.peers().filter(is_former).collect();
        let (known, reached) =
            (1 + state.peers().count(), 1 + state.peers().filter(|p| !p.is_unusable).count());
        if former.is_empty() || reached >= majority(known) + loss {
            continue;
        }
        let (when, severity, effect) = match reached < majority(known) {
            true => ("", Critical, Effect::Defect),
            false => (" after the next failure", Warning, Effect::Risk),
        };
        let evidence = format!(
            "it counts {known} sentinels, including {}, and reaches {reached}, so no failover is possible{when}",
            counted(former.len(), "former id")
        );
        let name = quoted(&case.deployment.name);
        let addresses: BTreeSet<Endpoint> = former.iter().filter_map(|listed| listed.address()).collect();
        let forget = |at: &Endpoint| format!("`SENTINEL FORGET {name} {} {}`", quoted(&at.host), at.port);
        let commands = match sentinel.member.is_tanist() {
            true => addresses.iter().map(forget).collect::<Vec<_>>().join(", "),
            false => format!("`SENTINEL RESET {name}`"),
        };
        let fix = format!(
            "Start the primary if it is down. While it runs, send one sentinel after the other {commands}. Sentinels that run are found again within seconds"
        );
        found.at(sentinel, severity, evidence, Fix::removal(case, fix)).causes(effect);
    }
}

fn departed(case: &Case<'_>, found: &mut Found) {
    former_ids(case, found);
    for member in
        case.deployment.sentinels.iter().map(|sentinel| &sentinel.member).filter(|member| !member.is_up())
    {
        if member.has_failed_by(Cause::LacksGroup) {
            let evidence = "it does not monitor this group, but the other sentinels still count it";
            let fix = "Let it monitor the current primary, with the name and the settings that the others have, or remove it.";
            found.at(member, Warning, evidence, fix).causes(Effect::Risk);
        } else if views(case, member).any(|(_, is_unusable)| is_unusable)
            && !case.deployment.runs_unreached(member)
        {
            let fix = match case.can_leave() {
                true => case.deployment.start_or_remove(&member.name),
                false => format!(
                    "Start it, or send one sentinel after the other `SENTINEL RESET {}`",
                    quoted(&case.deployment.name)
                ),
            };
            found
                .at(
                    member,
                    Warning,
                    "it does not reply, and the other sentinels still list it",
                    Fix::removal(case, fix),
                )
                .causes(Effect::Risk)
                .follows_from(case.can_leave().then_some(member));
        }
    }
}

fn removed_node(case: &Case<'_>, found: &mut Found) {
    let lists = case.running_sentinels().filter_map(|(_, state)| state.group.refused_removals.as_deref());
    let addresses: BTreeSet<&str> = lists.flat_map(|list| list.split(',')).collect();
    for address in addresses.into_iter().filter_map(|address| Endpoint::parse(address, 0).ok()) {
        let evidence = format!("a server runs at the removed address {address}, and refuses to stop serving");
        let fix = format!(
            "Check whether clients write to it, because the group does not get those writes. Then stop it and the sentinel of its host, and keep its files. If you have put another server at that address, send a sentinel of this group `SENTINEL FORGET {} {} {}` instead.",
            quoted(&case.deployment.name),
            quoted(&address.host),
            address.port
        );
        found.add(Critical, evidence, fix).causes(Effect::Defect);
    }
}

fn foreign(case: &Case<'_>, found: &mut Found) {
    // Those of Tanist fail a group with several names over only once.
    for sentinel in case.sentinels().filter(|sentinel| !sentinel.member.is_tanist()) {
        for name in &sentinel.other_names {
            found.at(
                sentinel,
                Critical,
                format!("it also monitors these nodes as {}", quoted(name)),
                Fix::Remedy,
            );
        }
    }
    listed_in_other_groups(case, found);
    for (address, name) in &case.deployment.foreign_sentinels {
        let evidence = format!("the sentinel {address} monitors these nodes as {}", quoted(name));
        found.add(Critical, evidence, Fix::Remedy);
    }
}

/// A sentinel takes a replica back after it has been given to another group.
fn listed_in_other_groups(case: &Case<'_>, found: &mut Found) {
    const FIX: &str = "Find out which group the node has left. If that has quorum commit, first remove the node from its members, as the manual describes. While both primaries run, send one sentinel after the other SENTINEL RESET for that group, or `SENTINEL REMOVE` if it is no longer used.";
    let deployment = case.deployment;
    let mut own: BTreeSet<String> = deployment.nodes.iter().map(|node| node.member.name.clone()).collect();
    // The name of such a node is that of its file.
    for node in deployment.nodes.iter().filter(|node| !deployment.is_running && !node.has_own_disk) {
        let bound = node.config.bind.iter().filter(|ip| !is_loopback(ip));
        let hosts = bound.chain([&node.member.host, &node.config.replica_announce_ip]);
        own.extend(hosts.map(|host| format!("{host}:{}", node.config.main_port())));
    }
    let mut is_explained = !deployment.foreign_sentinels.is_empty();
    for sentinel in case.sentinels() {
        let others = sentinel.other_nodes.iter().filter(|(name, _)| !sentinel.other_names.contains(name));
        for (name, address) in others.filter(|(_, address)| own.contains(address)) {
            let evidence = format!(
                "it also lists {address} in the group {}, and can give it that group's data",
                quoted(name)
            );
            found.at(sentinel, Critical, evidence, FIX);
            is_explained = true;
        }
    }
    // The other group may hide the node, or know it by another address.
    for name in deployment.other_groups.iter().filter(|_| !is_explained) {
        let evidence = format!("the sentinels also monitor one of these nodes in the group {}", quoted(name));
        found.add(Critical, evidence, FIX);
    }
}

fn renamed(case: &Case<'_>, found: &mut Found) {
    for (sentinel, state) in case.running_sentinels() {
        if let Some(name) = sentinel.former_name(case.deployment) {
            let evidence =
                format!("it does not monitor {}, which is the name that the nodes know", quoted(name));
            let Endpoint { host, port } = &state.group.primary.address;
            let fix = format!(
                "Send `SENTINEL MONITOR {} {} {port} {}` to each sentinel, and give that group the same settings, such as auth-pass. Clients can keep using {}.",
                quoted(name),
                quoted(host),
                state.group.quorum,
                case.deployment.name
            );
            found.at(sentinel, Critical, evidence, fix).causes(Effect::Risk);
        }
    }
}

fn copied(case: &Case<'_>, found: &mut Found) {
    for sentinel in case.sentinels().filter(|sentinel| !sentinel.id.is_empty()) {
        if case.sentinels().filter(|other| other.id == sentinel.id).count() > 1 {
            found.at(sentinel, Critical, format!("they have the same id, {}", sentinel.id), Fix::Remedy);
        }
    }
}

/// Reports the sentinels whose view of the group is not settled.
fn in_transition(case: &Case<'_>, found: &mut Found) {
    for (sentinel, state) in case.running_sentinels() {
        let lists = |other: &Listed| {
            other.name == sentinel.member.name || state.listed.iter().any(|own| own.name == other.name)
        };
        let mut others =
            case.running_sentinels().filter(|(_, other)| other.listed.len() > state.listed.len());
        let lacking = others.find_map(|(_, other)| other.listed.iter().find(|listed| !lists(listed)));
        let (evidence, fix) = match lacking {
            _ if state.group.is_failing_over() => {
                ("it is running a failover".to_owned(), Fix::text("Wait for its end."))
            }
            _ if state.info.as_ref().is_some_and(|info| info.is_tilted) => {
                ("it was suspended (TILT)".to_owned(), Fix::text("Wait until it acts again."))
            }
            Some(Listed { name, is_unusable: true, .. }) => (
                format!("it does not list {name}, which another sentinel cannot use"),
                Fix::removal(case, case.deployment.start_or_remove(name)),
            ),
            Some(_) => ("it has not found all members yet".to_owned(), Fix::text("Wait for a few seconds.")),
            None => continue,
        };
        found.at(sentinel, Note, evidence, fix).causes(Effect::Risk);
    }
}

fn disagree(case: &Case<'_>, found: &mut Found) {
    in_transition(case, found);
    type Setting = (&'static str, fn(&Watch) -> String);
    let settings: [Setting; 4] = [
        ("the primary", |watch| watch.primary.clone()),
        ("quorum", |watch| watch.quorum.to_string()),
        ("down-after-milliseconds", |watch| watch.down_after.as_millis().to_string()),
        ("silent-after-milliseconds", |watch| watch.silent_after.as_millis().to_string()),
    ];
    let is_loopback_address = |sentinel: &&Sentinel| {
        sentinel.watch.primary.rsplit_once(':').is_some_and(|(host, _)| is_loopback(host))
    };
    let has_others =
        !case.deployment.is_running && case.sentinels().any(|sentinel| !is_loopback_address(&sentinel));
    for sentinel in case.sentinels().filter(is_loopback_address).filter(|_| has_others && case.spans_hosts())
    {
        let evidence = format!(
            "it names the primary {} to the replicas and clients of other hosts",
            sentinel.watch.primary
        );
        found.at(sentinel, Critical, evidence, "Give all `sentinel monitor` lines the same address.");
    }
    // Files may name the same primary differently, or any node.
    for (name, value) in settings.into_iter().skip(usize::from(!case.deployment.is_running)) {
        let compared =
            || case.sentinels().filter(|sentinel| sentinel.member.is_tanist() || !name.starts_with("silent"));
        let values: Vec<String> = compared().map(|sentinel| value(&sentinel.watch)).collect();
        let Some(usual) = values.iter().max_by_key(|one| values.iter().filter(|other| other == one).count())
        else {
            continue;
        };
        for (sentinel, own) in compared().zip(&values).filter(|(_, own)| *own != usual) {
            let (severity, fix) = match name {
                "the primary" => (
                    Critical,
                    Fix::text("If no failover is running, restore the network between the sentinels."),
                ),
                "quorum" => {
                    (Warning, Fix::Watch(name, majority(case.deployment.sentinels.len()).to_string()))
                }
                _ => (Warning, Fix::Watch(name, usual.clone())),
            };
            found.at(sentinel, severity, format!("{name} is {own} here, but {usual} on others"), fix);
        }
    }
}

fn cannot_save(case: &Case<'_>, found: &mut Found) {
    for (sentinel, state) in case.running_sentinels() {
        if state.has_disk_fault() {
            let evidence = "it cannot vote, because its disk is full, read-only or has failed";
            let fix =
                Fix::text("Free some space beside its configuration file, or make that writable again.");
            found.at(sentinel, Warning, evidence, fix).causes(Effect::Defect).shows(sentinel.into());
        } else if let Some(problem) = &state.file_problem {
            // After a restart, those of Redis and Valkey name a former primary for good.
            let is_fatal = !sentinel.member.is_tanist()
                && case.needs.forbids_downtime(Fault::Power, Downtime::UntilRepair);
            found.at(sentinel, if is_fatal { Critical } else { Warning }, problem, Fix::Remedy);
        }
    }
}

fn detection(case: &Case<'_>, found: &mut Found) {
    let slowest = case.running().map(|(_, state)| state.slowest_command).max().unwrap_or_default();
    let of_sentinels = case
        .sentinels()
        .map(|sentinel| (&sentinel.member, sentinel.watch.down_after, sentinel.watch.silent_after));
    let of_nodes = case.replicated().filter(|_| case.deployment.is_cluster).map(|node| {
        let times = [node.config.cluster_node_timeout, node.config.cluster_silent_after.into()]
            .map(Duration::from_millis);
        (&node.member, times[0], times[1])
    });
    let [timeout_name, heartbeat_name] = match case.deployment.is_cluster {
        true => ["cluster-node-timeout", "cluster-silent-after"],
        false => ["down-after-milliseconds", "silent-after-milliseconds"],
    };
    let fix = |name, time: Duration| match case.deployment.is_cluster {
        true => Fix::set(name, time.as_millis()),
        false => Fix::Watch(name, time.as_millis().to_string()),
    };
    let budget = case.needs.checks(Input::MaxDowntime).then_some(case.needs.max_downtime);
    let budget = budget.filter(|_| case.needs.faults.contains(&Fault::Host));
    // The sentinels of Redis and Valkey connect to a new primary at most once a second.
    let shortest =
        Duration::from_secs(if case.sentinels().all(|sentinel| sentinel.member.is_tanist()) { 1 } else { 2 });
    let nodes_answer_heartbeats = case.configured().all(|node| node.member.is_tanist());
    for (member, timeout, silence) in of_sentinels.filter(|_| case.is_replicated_group()).chain(of_nodes) {
        let has_heartbeats = member.is_tanist() && nodes_answer_heartbeats;
        let (name, needed) = if silence.is_zero() || !has_heartbeats {
            (timeout_name, timeout)
        } else {
            (heartbeat_name, silence)
        };
        let is_too_long = budget.is_some_and(|budget| needed.saturating_add(FAILOVER) > budget);
        let usual = Duration::from_millis(SILENT_AFTER_MS.into());
        // A design may do without heartbeats on purpose, but a running group usually lacks them because its file sets a timeout.
        let lacks_heartbeats = has_heartbeats && silence.is_zero() && case.deployment.is_running;
        if is_too_long || needed >= SLOW_DETECTION || lacks_heartbeats && timeout > usual {
            let fix = match has_heartbeats {
                true => fix(heartbeat_name, usual),
                false => {
                    fix(name, budget.map_or(Duration::from_secs(5), |budget| (budget / 2).max(shortest)))
                }
            };
            let evidence = format!("a lost host is noticed only after {name}, {}", time(needed));
            found.at(member, if is_too_long { Warning } else { Note }, evidence, fix);
        }
        if timeout < HASTY_DETECTION {
            let evidence =
                format!("{timeout_name} is {}, so any short delay causes a failover", time(timeout));
            found.at(member, Warning, evidence, fix(timeout_name, shortest));
        } else if slowest > timeout / 2 {
            let evidence = format!(
                "{timeout_name} is {}, and SLOWLOG has a command of {}",
                time(timeout),
                time(slowest)
            );
            found.at(
                member,
                Warning,
                evidence,
                fix(timeout_name, Duration::from_secs(slowest.as_secs().saturating_add(1).saturating_mul(3))),
            );
        }
    }
}
