//! The rules about the present state of a group or shard: its primary, its copies, and its members of quorum commit.

use tanist_observation::{Cause, Info, QuorumMember};
use tanist_protocol::{GroupMatch, Identity};

use super::Severity::{Critical, Note, Warning};
use super::addresses::is_hidden;
use super::{Effect, Fix, Found, Lack, Rule, Source, election, quoted};
use crate::case::Case;
use crate::deployment::{Node, NodeState, SyncProblem, WriteRefusal};
use crate::units::{Bytes, counted};

const START_OR_REMOVE: &str = "Start the node or restore its link, or remove it if it is gone for good. If it was the primary, back up its files first.";

pub(super) const RULES: &[Rule] = &[
    Rule::new("node-down", node_down, [
        "The group has used up some of its redundancy.",
        START_OR_REMOVE,
        "operate/troubleshooting.md#other-faults",
    ]).seen_in(Source::Members).spoiling_replicas(),
    Rule::new("not-one-primary", not_one_primary, [
        "Without a working primary no write is accepted, and of two primaries one loses its writes.",
        "Run `tanist status`, which names the step that is missing.",
        "operate/troubleshooting.md#the-group-does-not-recover",
    ]),
    Rule::new("quorum-commit-at-risk", quorum_commit, [
        "Quorum commit stops the writes when no majority of its members is left, and a write with one copy is lost with that.",
        "Start the members that are lost, or add a host.",
        "operate/quorum-commit.md",
    ]).seen_in(Source::Members),
    Rule::new("group-id", group_id, [
        "The id keeps a node or a sentinel from taking another group for its own, but only when all nodes have the same one.",
        "Give a node of another group another address, and upgrade the nodes that have no id.",
        "operate/identity.md",
    ]).seen_in(Source::Members),
    Rule::new("data-set-aside", set_aside, [
        "A node has had writes that its new primary lacked.",
        "Send them to the primary again, or delete the files.",
        "operate/set-aside.md",
    ]).seen_in(Source::Members),
];

fn node_down(case: &Case<'_>, found: &mut Found) {
    for node in case
        .deployment
        .nodes
        .iter()
        .filter(|node| node.sync_problem != Some(SyncProblem::Primary) && !is_hidden(case, node))
    {
        if let Some((refusal, primary)) = node.info().and_then(|info| info.sync_refusal.zip(info.primary())) {
            let evidence = format!("it keeps its data, because its primary {primary} {}", refusal.cause());
            let remedy = refusal.remedy(&quoted(&primary.host), primary.port);
            found.at(node, Critical, evidence, remedy + ".").causes(Effect::Defect).guards_data = true;
            continue;
        }
        let problem = node.sync_problem.filter(|_| !node.is_spare());
        let problem = problem.map(|problem| format!("it {}", problem.text()));
        // A replica that serves only reads may be meant not to count.
        let is_intended = matches!(
            node.sync_problem,
            Some(SyncProblem::Chained | SyncProblem::Outsider | SyncProblem::Altered)
        ) && node.config.replica_priority == 0;
        if let Some(evidence) = node.member.failure.as_ref().map(ToString::to_string).or(problem) {
            let may_be_only_copy = node.is_primary
                || node.has_other_keys()
                || node.sync_problem == Some(SyncProblem::Fuller)
                || is_down_beside_empty_primary(case, node);
            let severity = if may_be_only_copy { Critical } else { Warning.only_if(!is_intended) };
            let is_gone = case.deployment.is_gone(&node.member);
            let is_absence = is_gone && !case.deployment.is_cluster;
            let fix = if is_absence { return_of_all(case, node) } else { return_of(case, node) };
            let finding = found.at(node, severity, evidence, fix);
            finding.guards_data = may_be_only_copy;
            if is_absence {
                let has_lost_link = |other: &&Node| other.sync_problem == Some(SyncProblem::Disconnected);
                let replicas = case.deployment.nodes.iter().filter(has_lost_link);
                finding.shows_absence(case.deployment).explains(replicas.filter(|_| node.is_primary));
            } else if is_gone && !node.is_primary {
                finding.explains([node]);
            } else if matches!(node.sync_problem, Some(SyncProblem::Dropped | SyncProblem::Disconnected)) {
                finding.follows_from([node]);
            }
        }
    }
    if case.deployment.unlisted_replicas() > 0 {
        let evidence = "the sentinels monitor a replica that they do not list, as with replica-announced no, and that has no link";
        let fix = "Their logs have its address. Back up its data, and restore its link, or remove it for good. Until then they can promote it with old data.";
        found.add(Critical, evidence, fix).guards_data = true;
    }
}

/// Whether a replica does not reply, and its primary, which is not one of Tanist, has no keys.
fn is_down_beside_empty_primary(case: &Case<'_>, node: &Node) -> bool {
    let is_empty = |(other, state): (&Node, &NodeState)| {
        let is_its_primary = other.is_primary && other.shard == node.shard;
        is_its_primary && !other.member.is_tanist() && state.info.keys() == 0
    };
    !node.member.is_up() && case.running().any(is_empty)
}

/// Returns what to do about a node of a group that is gone, and about all other members that are.
fn return_of_all(case: &Case<'_>, node: &Node) -> String {
    let group = case.deployment;
    let is_removable = !group.has_lost_primary() && !is_down_beside_empty_primary(case, node);
    match election::deadlock(case) {
        Some((_, fix)) if node.is_primary => format!("Back up its files before you start it. {fix}"),
        Some((_, fix)) => fix,
        None if is_removable && case.can_leave() => {
            group.unless_cut_off(group.start_or_remove(&node.member.name)) + "."
        }
        None if group.absent().count() == 1 => return_of(case, node),
        None => return_of(case, node) + " Then start the other members that do not reply.",
    }
}

/// Returns how to bring back a node that is down. Without quorum commit, its data or that of its replicas may be lost.
fn return_of(case: &Case<'_>, node: &Node) -> String {
    let replicas =
        || case.deployment.nodes.iter().filter(|other| other.shard == node.shard && !other.is_primary);
    let has_heard_it = |replica: &Node| {
        let is_recent = |state: &NodeState| {
            state.info.seconds_since_input <= Some(replica.config.repl_ping_replica_period.into())
        };
        replica.is_in_sync() && replica.state.as_ref().is_none_or(is_recent)
    };
    if let Some(remedy) = case.deployment.remedy_for_busy(&node.member.name) {
        return remedy + ".";
    }
    // The settings of a shard whose nodes are all down are not known, but are likely those of the others.
    let mut running = case.deployment.nodes.iter().filter(|other| other.member.is_up()).peekable();
    let is_elected_safely = running.peek().is_some() && running.all(Node::has_quorum_commit);
    let text = if node.member.has_failed_by(Cause::Denied) {
        "It runs, but rejects the login. Give it the users and passwords of the other nodes."
    } else if node.sync_problem == Some(SyncProblem::Outsider) && !node.member.is_tanist() {
        "Give it `replica-priority 0`, also in its file, so that it is never promoted, or replace it by a Tanist node."
    } else if node.sync_problem == Some(SyncProblem::Altered) {
        "Send it `SAVE`, because no other file has the keys that clients have written to it. When that has succeeded, stop it, move its data files away, and start it again, so that it copies its primary anew."
    } else if node.sync_problem == Some(SyncProblem::Fuller) {
        "Back it up now, because its next full resync deletes those keys. Then find out whether the primary has lost them."
    } else if node.sync_problem == Some(SyncProblem::Foreign) {
        "Find out why it has other data, and back that up: it deletes it when it reaches the primary. If the group needs none of it, restore its link, or send it `REPLICAOF` with the address of the primary."
    } else if is_down_beside_empty_primary(case, node) {
        "Its primary has no keys. Back up its files before you start it, because it then copies that primary."
    } else if !node.is_primary {
        let removal = "Start the node or restore its link, or remove it if it is gone for good";
        return case.deployment.unless_cut_off(removal.to_owned()) + ".";
    } else if replicas().next().is_none() || is_elected_safely || replicas().any(Node::has_quorum_commit) {
        START_OR_REMOVE
    } else if replicas().any(has_heard_it) {
        "Do not replace it, because its replicas still reach it. Remove the cause that the evidence names."
    } else {
        "Make sure that it is down, and back up its files and those of its replicas: the others copy whichever node becomes the primary. Start it first only if its files have all that the replicas have. Otherwise start the replica with the most data, and promote that."
    };
    text.to_owned()
}

fn not_one_primary(case: &Case<'_>, found: &mut Found) {
    if let Some((evidence, fix)) = election::deadlock(case) {
        let finding = found.add(Critical, evidence, fix).causes(Effect::Deadlock);
        if case.deployment.nodes.iter().any(|node| case.deployment.is_gone(&node.member)) {
            finding.shows_absence(case.deployment);
        }
    } else if let Some((evidence, fix)) = election::mismatch(case) {
        found.add(Critical, evidence, fix).causes(Effect::Deadlock);
    }
    for (node, _) in case.running().filter(|(node, state)| node.is_primary && state.info.is_replica) {
        let fix = "Unless a failover or a start is in progress, back up all nodes, and find out which has the latest data before you promote one.";
        found.at(node, Critical, "it is named as the primary, but is a replica itself", fix);
    }
    for node in case.deployment.nodes.iter().filter(|node| node.sync_problem == Some(SyncProblem::Primary)) {
        let fix = match case.deployment.is_cluster {
            true => {
                "It may have lost its files. Back up what it has, and run `tanist status`, which names the next step."
            }
            false => {
                "If it belongs to another deployment, leave it alone, and move the node that follows it. Otherwise save any writes that only it has, because it discards them as a replica, and give it `replicaof`."
            }
        };
        found.at(node, Critical, format!("it {}", SyncProblem::Primary.text()), fix).guards_data = true;
    }
    for node in case.configured().filter(|node| node.is_primary && node.config.quorum_commit_forming) {
        if case.deployment.is_running || !node.config.quorum_commit.is_required() {
            let fix =
                Fix::text("Add its replicas and turn on quorum commit, or else turn that directive off.");
            found.at(node, Critical, "quorum-commit-forming is yes, so it refuses writes", fix);
        }
    }
    for (node, state) in case.running().filter(|(node, _)| node.is_primary) {
        if let Some((evidence, fix)) = refusal(case, node, state) {
            // The survey of a cluster has the remedies for the roles, links and disks of its shards.
            let is_surveyed = case.deployment.is_cluster
                && !state.refusal.as_ref().is_some_and(WriteRefusal::is_pause_or_limit);
            let effect = (!is_surveyed && !state.info.is_replica).then_some(Effect::Outage);
            let finding = found.at(node, Critical, evidence, fix).causes(effect);
            if state.info.lacks_majority {
                finding.follows_from(lost_members(case, &state.info));
            } else if state.refusal.as_ref().and_then(WriteRefusal::code) == Some("MISCONF") {
                finding.follows_from([node]);
            } else if case.demands_too_many_replicas(node) {
                finding.follows_from([Lack::Replicas(node.shard)]);
            }
        }
    }
}

/// Returns the members of quorum commit that a primary does not count.
pub(super) fn lost_members(case: &Case<'_>, primary: &Info) -> Vec<Lack> {
    let lack = |member: &QuorumMember| {
        node_of(case, member).map_or_else(|| Lack::Member(member.id.clone()), Lack::from)
    };
    primary.members.iter().filter(|member| member.is_lost).map(lack).collect()
}

fn node_of<'a>(case: &Case<'a>, member: &QuorumMember) -> Option<&'a Node> {
    let by_id = case.running().find(|(_, state)| state.has_id(&member.id));
    by_id.map(|(node, _)| node).or_else(|| case.deployment.node(&member.address.as_ref()?.to_string()))
}

/// Returns why a primary does not accept writes, and the remedy.
fn refusal(
    case: &Case<'_>,
    node: &Node,
    NodeState { info, refusal, .. }: &NodeState,
) -> Option<(String, Fix)> {
    let move_primary = format!("move the primary with `{}`.", case.deployment.invocation.suggest("failover"));
    let (cause, fix) = match refusal {
        _ if info.lacks_majority => (
            "NOQUORUM: it has no majority for quorum commit",
            "Start the missing members of quorum commit, or correct what keeps them from connecting.",
        ),
        _ if info.is_idle() => (
            "it has no role yet",
            "It waits for an election, or for the start of quorum commit. `tanist status` names what is missing if that lasts.",
        ),
        _ if case.demands_too_many_replicas(node) => (
            "NOREPLICAS: it has too few replicas for min-replicas-to-write",
            "Lower that setting, or add replicas.",
        ),
        _ if info.good_replicas.is_some_and(|good| good < node.min_replicas()) => (
            "NOREPLICAS: it has too few replicas for min-replicas-to-write",
            "Bring its replicas back, and keep the setting: it may be cut off, with another primary elsewhere.",
        ),
        Some(WriteRefusal::Held) => {
            ("no reply in time", "If writes are paused, `CLIENT UNPAUSE` resumes them.")
        }
        Some(reply @ WriteRefusal::Error(error)) => (
            error.trim_end_matches('.'),
            match reply.code() {
                Some("OOM") => "Delete keys, or raise the limit with `CONFIG SET maxmemory`.",
                Some("MISCONF") => &format!("Repair its disk, or {move_primary}"),
                Some("NOQUORUM") if node.config.quorum_commit_forming => {
                    "Start all listed nodes. If they run and come from the package, repeat `tanist join` on each of their hosts."
                }
                _ => &format!("If that lasts, {move_primary}"),
            },
        ),
        None => return None,
    };
    Some((format!("it does not accept writes ({cause})"), Fix::text(fix)))
}

fn quorum_commit(case: &Case<'_>, found: &mut Found) {
    let Some([primary, replicas @ ..]) = case.monitored() else { return };
    let Some(info @ Info { members, quorum: Some(quorum), .. }) = primary.info() else { return };
    let invocation = &case.deployment.invocation;
    for sentinel in case.sentinels().filter(|sentinel| !sentinel.member.is_tanist()) {
        let evidence = "it is not Tanist's, and cannot fail over a group with quorum commit";
        let fix = format!(
            "To replace it, run `{}` on its host, with all hosts.",
            invocation.suggest_local("join HOST...")
        );
        found.at(sentinel, Warning, evidence, fix).causes(Effect::Risk);
    }
    let counted = members.iter().filter(|member| !member.is_lost).filter_map(|member| node_of(case, member));
    let hosts = counted.map(|node| &*node.member.host);
    let left = quorum.connected().saturating_sub(case.worst_loss(hosts));
    // The hosts of the sentinels are checked with their votes.
    let are_witnesses_left = quorum.witnesses_connected > Some(quorum.witnesses / 2 + 1);
    let evidence = if quorum.has_single_copy() {
        "only one copy is left: the primary acknowledges writes alone".to_owned()
    } else if members.len() == 1 {
        "the primary is the only member of quorum commit, so the next failure would leave no majority"
            .to_owned()
    } else if left + usize::from(are_witnesses_left)
        <= (members.len() + usize::from(quorum.witnesses > 0)) / 2
    {
        format!(
            "after the next failure, {left} of the {} members of quorum commit would be no majority",
            members.len()
        )
    } else {
        return;
    };
    let lost = members.iter().find(|member| member.is_lost).map(|member| {
        let address = member.address.as_ref().map(ToString::to_string);
        let there = replicas.iter().find(|node| Some(&node.member.name) == address.as_ref());
        (&member.id, address, there.and_then(|node| node.state.as_ref()))
    });
    let fix = match lost.clone() {
        Some(_) if quorum.has_lost_witnesses() => format!(
            "Start the lost node, or the sentinels that were witnesses. If all of them are gone for good, send `SENTINEL \
             FAILOVER {} ACCEPT-LOSS` to a sentinel: this primary then continues with its data",
            quoted(&case.deployment.name)
        ),
        // The primary does not replace a member if the new node spells the same address differently.
        Some((id, Some(address), Some(new)))
            if members.iter().any(|other| other.id != *id && new.has_id(&other.id)) =>
        {
            format!(
                "A new member runs at {address}. Send `TANIST FORGET {}` to the primary to remove the former one",
                quoted(id)
            )
        }
        Some((_, Some(address), Some(_))) => {
            format!("{address} runs, but does not count. Repair its disk or its connection to the primary")
        }
        Some((_, Some(address), None)) => case
            .deployment
            .remedy_for_busy(&address)
            .unwrap_or_else(|| case.deployment.start_or_remove(&address)),
        Some((id, None, _)) => {
            format!("Start the lost node, or send `TANIST FORGET {}` to the primary", quoted(id))
        }
        None if quorum.is_auto && members.len() == 1 => {
            "Add a read-only replica with a priority other than 0, or wait until one is in sync".to_owned()
        }
        None if quorum.has_single_copy() => "Wait until the replica has caught up".to_owned(),
        None if members.len() == 2 && left == 1 => format!(
            "Two members need three running Tanist sentinels as witnesses, a version with witnesses on all hosts, and \
             `quorum-commit-witnesses yes`. {}",
            invocation.add_host()
        ),
        None => invocation.add_host(),
    };
    let is_small = fix == invocation.add_host();
    let fix = if lost.is_some() { Fix::removal(case, fix) } else { Fix::Text(fix + ".") };
    let finding = found.add(Warning, evidence, fix).causes(Effect::Risk);
    if is_small {
        finding.shows(Lack::Hosts);
    } else if !quorum.has_lost_witnesses() {
        finding.follows_from(lost_members(case, info));
    }
}

fn group_id(case: &Case<'_>, found: &mut Found) {
    let Some(nodes) = case.monitored() else { return };
    let ids = || case.running().filter_map(|(node, state)| Some((&node.member.name, state.info.identity?)));
    if let Some(Identity { group, .. }) = ids().map(|(_, id)| id).find(Identity::is_sealed) {
        let is_foreign = |info: &Info| {
            GroupMatch::of(info.identity, info.quorum_size.unwrap_or(0), group) == GroupMatch::Foreign
        };
        if case.running().any(|(_, state)| is_foreign(&state.info)) {
            let ids: Vec<String> = ids().map(|(name, id)| format!("{name} has {:?}", id.group)).collect();
            let evidence = format!("the nodes have the ids of different groups: {}", ids.join(", "));
            let fix = "The sentinels leave those of another group alone. Give such a node another address, or send it \
                       `TANIST RESTORE FROM HOST PORT` with the address of this group's primary.";
            found.add(Critical, evidence, fix).causes(Effect::Defect);
        }
    } else if ids().next().is_some() && case.running().all(|(node, _)| node.member.is_tanist()) {
        let (cause, fix) = match case.running().find(|(_, state)| state.info.identity.is_none()) {
            Some((node, _)) => (
                &*format!("{} has none", node.member.name),
                "It gets one when it runs this version and has copied the primary.",
            ),
            None if nodes.iter().all(|node| node.member.is_up()) => return,
            None => ("a node does not reply", "Start it, or remove it from the group."),
        };
        let evidence = format!("the group id does not protect against reused addresses yet, because {cause}");
        found.add(Note, evidence, fix).causes(Effect::Surprise);
    }
}

fn set_aside(case: &Case<'_>, found: &mut Found) {
    for (Node { member, .. }, NodeState { info, .. }) in case.running() {
        if let Some(error) = &info.set_aside_error {
            let evidence = format!(
                "it does not copy its primary, which lacks some of its data. It cannot set that data aside: {error}"
            );
            let fix = Fix::text("Repair that, or send it `CONFIG SET set-aside no` to give the data up.");
            found.at(member, Critical, evidence, fix).causes(Effect::Defect).explains([member]);
        }
        if let (Some(files @ 1..), Some(bytes)) = (info.set_aside_files, info.set_aside_bytes) {
            let size = format!("{} with {}", counted(files as usize, "file"), Bytes(bytes));
            let evidence = format!("it has set aside data that a new primary lacked, in {size}");
            let fix = Fix::text("Run `tanist set-aside list DIR` on its host, with its dir.");
            found.at(member, Note, evidence, fix).causes(Effect::Surprise);
        }
    }
}
