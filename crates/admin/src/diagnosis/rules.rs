//! The conditions for a healthy group. Each finding says what is missing and which command helps.
//!
//! The next failure is that of any one host, or of any one process if all members are on the same host.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::identity;
use tanist_metrics::QuorumStatus;
use tanist_protocol::{DiskCondition, NodeRole, NodeStatus, Standing, info};

use super::{Facts, Node, QuorumMember, Rejection, Sentinel};
use crate::client::{Fields, Lookup};
use crate::sentinels::{self, is_usable};
use crate::set_aside::SetAside;
use crate::successors::used_and_limit;
use crate::suggest::Access;

/// The refusal of a primary that does not reply to a write.
pub(super) const HELD: &str = "no reply in time";
/// The refusal of a primary that has restarted.
const IDLE: &str = "it has no role yet";

/// With fewer free bytes, a disk counts as full. Some file systems refuse writes before they report 0.
const MIN_FREE_SPACE: u64 = 64 * 1024;

/// Returns all findings, the most urgent one first.
pub(super) fn missing(facts: &Facts) -> Vec<String> {
    let mut all = Vec::new();
    let nodes: Vec<&Node> = nodes(facts).collect();
    // The other remedies all need a primary that commits, or an election.
    if let Some(lost) = no_election(&facts.name, &nodes, 0) {
        all.push(lost);
        all.extend(of_nodes(&nodes));
    } else {
        all.extend(writes(&facts.primary, facts.refusal.as_deref(), &facts.access));
        all.extend(of_nodes(&nodes));
        all.extend(successor(facts));
        all.extend(facts.replicas.iter().filter_map(|replica| memory(replica, &facts.primary)));
        all.extend(facts.replicas.iter().filter_map(pause));
        all.extend(quorum_commit(facts));
    }
    all.extend(facts.sentinels.iter().filter_map(sentinel_disk));
    // The sentinels usually have the same problem.
    all.extend(facts.sentinels.iter().find_map(|sentinel| former_name(facts, sentinel)));
    all.extend(facts.sentinels.iter().find_map(|sentinel| sentinel_login(&facts.name, sentinel)));
    all.extend(facts.sentinels.iter().find_map(|sentinel| sight(facts, sentinel)));
    all.extend(facts.sentinels.iter().find_map(|sentinel| votes(facts, sentinel)));
    all
}

/// Returns the findings about these nodes that do not depend on the other members.
pub(super) fn of_nodes(nodes: &[&Node]) -> Vec<String> {
    let disks = nodes
        .iter()
        .filter_map(|node| SetAside::of(&node.info).refusal(&node.address).or_else(|| disk(node)));
    let certificates = nodes.iter().filter_map(|node| certificate(node));
    let links = nodes.iter().filter_map(|node| plain_link(node, nodes).or_else(|| login(node, nodes)));
    let infos = super::infos(nodes.iter().copied());
    let refusals = infos.iter().filter_map(|(address, info)| identity::refusal(address, info));
    refusals
        .chain(identity::mixture(&infos))
        .chain(disks)
        .chain(certificates)
        .chain(links)
        .chain(nodes.iter().filter_map(|node| renamed(node)))
        .collect()
}

/// Checks that a node that may be the primary could serve replicas and sentinels.
fn renamed(node: &Node) -> Option<String> {
    let command = node.renamed.filter(|_| node.may_lead())?.to_ascii_uppercase();
    Some(format!(
        "{} has no command {command}, which a failover needs. Remove that rename-command from its configuration \
         file, and restart it",
        node.address
    ))
}

/// Checks that a node would use TLS towards the nodes that may become its primary, if they accept nothing else.
fn plain_link(node: &Node, nodes: &[&Node]) -> Option<String> {
    let needs_tls = |other: &&&Node| {
        other.address != node.address && other.may_lead() && other.settings.text("port") == "0"
    };
    let other = nodes.iter().find(needs_tls).filter(|_| node.settings.text("tls-replication") == "no")?;
    Some(format!(
        "{} cannot become a replica of {}, which accepts only TLS. Send it `CONFIG SET tls-replication yes` and \
         `CONFIG REWRITE`",
        node.address, other.address
    ))
}

fn certificate(node: &Node) -> Option<String> {
    let problem = node.info.get("tanist_tls_problem")?;
    Some(format!(
        "new TLS links between {} and other members fail until you replace its {problem}",
        node.address
    ))
}

fn nodes(facts: &Facts) -> impl Iterator<Item = &Node> {
    [&facts.primary].into_iter().chain(&facts.replicas)
}

/// Returns the hosts of the sentinels as they list each other. The first one may have been asked at another address.
fn listed_hosts(facts: &Facts) -> impl Iterator<Item = IpAddr> {
    let peers = facts.sentinels.iter().flat_map(|sentinel| &sentinel.peers);
    peers.filter_map(|peer| super::host_of(&sentinels::endpoint(peer)?.to_string()))
}

/// Whether the members are on several hosts. An IPv4 and an IPv6 address may belong to the same one.
fn spans_hosts(facts: &Facts) -> bool {
    let hosts: BTreeSet<IpAddr> =
        nodes(facts).filter_map(|node| node.host).chain(listed_hosts(facts)).collect();
    hosts.iter().any(|a| hosts.iter().any(|b| a != b && a.is_ipv4() == b.is_ipv4()))
}

/// Returns how many of some members the next failure can take, given the host of each.
fn worst_loss(facts: &Facts, hosts: impl Iterator<Item = Option<IpAddr>>) -> usize {
    let hosts: Vec<IpAddr> = hosts.flatten().collect();
    let most = hosts.iter().map(|host| hosts.iter().filter(|other| *other == host).count()).max();
    most.filter(|most| *most > 1 && spans_hosts(facts)).unwrap_or(1)
}

/// Checks that the primary accepts writes, given its reply to one.
pub(super) fn writes(primary: &Node, refusal: Option<&str>, access: &Access) -> Option<String> {
    let Node { address, info, .. } = primary;
    let refusal = match refusal {
        _ if info.text("tanist_quorum_reached") == "0" => "NOQUORUM",
        _ if info.text("tanist_role") == NodeRole::Idle.word() => IDLE,
        refusal => refusal?,
    };
    let move_primary = format!("move the primary with `{}`", access.suggest("failover"));
    let remedy = match refusal.split(' ').next().unwrap_or_default() {
        "OOM" => "Delete keys, or raise the limit with `CONFIG SET maxmemory`",
        "MISCONF" => &format!("Repair its disk, or {move_primary}"),
        "NOREPLICAS" => "Start a replica, or lower `min-replicas-to-write` with `CONFIG SET`",
        "NOQUORUM" if refusal.contains("still forming") => {
            "Start all listed nodes. If they run and come from the package, repeat `tanist join` on each of their hosts"
        }
        "NOQUORUM" => {
            "Start the missing members of quorum commit, or correct what keeps them from connecting"
        }
        _ if refusal == IDLE => "A majority of the sentinels assigns the roles; `--wait` waits for that",
        _ if refusal == HELD => "If writes are paused, `CLIENT UNPAUSE` resumes them",
        _ => &format!("If that lasts, {move_primary}"),
    };
    Some(format!(
        "the primary {address} does not accept writes ({}). {remedy}",
        refusal.trim_end_matches('.')
    ))
}

/// Returns whether the `INFO` of a node or a sentinel shows that its next write to a file would fail.
pub(crate) fn is_disk_full(info: &Fields) -> bool {
    info.text("tanist_disk_free").parse().is_ok_and(|free: u64| free < MIN_FREE_SPACE)
}

pub(super) fn sentinel_disk(sentinel: &Sentinel) -> Option<String> {
    has_disk_fault(&sentinel.info).then(|| {
        format!(
            "the disk of the sentinel {} is full, read-only or has failed, so it cannot vote. Free some space beside its \
             configuration file, or make that writable again",
            sentinel.address
        )
    })
}

/// Checks that a replica could log in to each of the nodes that may become its primary.
fn login(node: &Node, nodes: &[&Node]) -> Option<String> {
    let mut others = nodes.iter().filter(|other| other.may_lead() && node.info.text("role") != "master");
    let (other, why) = others.find_map(|other| Some((other, node.rejected_by.get(&other.address)?)))?;
    Some(format!("{} {}", node.address, rejected_login(other, why)))
}

/// Returns the end of a sentence about a node that `other` would reject.
pub(super) fn rejected_login(other: &Node, why: &Rejection) -> String {
    let cause = match why {
        Rejection::Password => {
            "rejects its masteruser and masterauth. Send it `CONFIG SET masterauth <password>` and `CONFIG REWRITE`"
        }
        Rejection::Permissions(rules) => &format!("denies its user the replication. {}", grant(rules)),
    };
    format!("cannot become a replica of {}, which {cause}", other.address)
}

fn grant(rules: &str) -> String {
    format!("Send `ACL SETUSER {rules}` to each node, and save the users")
}

/// Checks that a sentinel could log in to all members again, and has the permissions for a failover.
pub(super) fn sentinel_login(name: &str, sentinel: &Sentinel) -> Option<String> {
    let refused =
        |member: &Fields| Some((sentinels::endpoint(member)?.to_string(), member.get("refusal")?.clone()));
    let node = [&sentinel.primary].into_iter().chain(&sentinel.replicas).find_map(refused);
    let set_password = format!("Send it `SENTINEL SET {name} auth-pass <password>`");
    let problem = match (sentinel.rejected_by.clone(), node) {
        (Some((node, Rejection::Permissions(rules))), _) => {
            format!("lacks the permissions for a failover on {node}. {}", grant(&rules))
        }
        (Some((node, Rejection::Password)), _) => format!("has no password for {node}. {set_password}"),
        (None, Some((node, error))) if error.starts_with("NOPERM") => {
            format!("lacks a permission on {node} ({error}). Grant it on each node with `ACL SETUSER`")
        }
        (None, Some((node, _))) => format!("could not log in to {node} again. {set_password}"),
        (None, None) => format!(
            "could not log in to {} again. Send it `SENTINEL CONFIG SET sentinel-pass <password>`",
            sentinel.peers.iter().find_map(refused)?.0
        ),
    };
    Some(format!("the sentinel {} {problem}", sentinel.address))
}

/// Returns the field of a node's `INFO` that reports a failed write to a file, and its value.
fn failed_write(info: &Fields) -> Option<(&'static str, &str)> {
    let fields = ["aof_last_write_status", "rdb_last_bgsave_status", "tanist_disk_state"];
    let mut states = fields.into_iter().map(|field| (field, info.text(field)));
    states.find(|(_, state)| *state == "err" || state.ends_with("-failed"))
}

/// Returns whether the `INFO` of a node shows that it cannot write its files.
pub(crate) fn has_disk_fault(info: &Fields) -> bool {
    failed_write(info).is_some() || is_disk_full(info)
}

fn disk(node: &Node) -> Option<String> {
    let Node { address, info, .. } = node;
    Some(if let Some((field, state)) = failed_write(info) {
        format!(
            "{address} cannot write its files ({field}:{state}). Repair its disk, and check the result with `BGSAVE`"
        )
    } else if is_disk_full(info) {
        format!(
            "the disk of {address} is full or read-only, so it could not store its data or a new role. Free some space in \
             its dir, or make that writable again"
        )
    } else if info.text("tanist_disk_state") == DiskCondition::Slow.word() {
        format!(
            "the disk of {address} is slow or hangs, so it could not store its data or a new role in time. Repair it, or \
             stop the programs that keep it busy"
        )
    } else if info.text("aof_enabled") == "1" && info.text("aof_last_bgrewrite_status") == "err" {
        format!(
            "{address} could not rewrite its append-only file, which therefore keeps growing. Free some space in its dir, \
             and send it `BGREWRITEAOF`"
        )
    } else {
        return None;
    })
}

/// Checks that a replica that may be promoted would have memory for its keys and for writes. It ignores `maxmemory` until then.
fn memory(replica: &Node, primary: &Node) -> Option<String> {
    let Node { address, info, .. } = replica;
    let (used, limit) = used_and_limit(&replica.info);
    if limit == 0 || used <= limit || !replica.may_lead() {
        return None;
    }
    let mut databases = info.iter().filter(|(name, _)| name.starts_with("db"));
    let can_evict = match info.text("maxmemory_policy") {
        "noeviction" => false,
        policy if policy.starts_with("volatile-") => {
            databases.any(|(_, keys)| info::part(keys, "expires").is_some_and(|count| count != "0"))
        }
        _ => true,
    };
    if !can_evict {
        return Some(format!(
            "{address} would refuse writes after a failover (OOM): it uses {used} bytes, its maxmemory is {limit}, and it \
             evicts no keys. Raise its limit with `CONFIG SET maxmemory`"
        ));
    }
    // A primary near its limit evicts keys itself, though only a few, and a lower limit on the replica is a choice.
    let (primary_used, primary_limit) = used_and_limit(&primary.info);
    let keeps_more =
        primary_used < primary_limit - primary_limit / 10 || used > primary_used + primary_used / 4;
    ((1..=limit).contains(&primary_limit) && keeps_more).then(|| {
        format!(
            "{address} would evict keys after a failover: it uses {used} bytes for the data that takes {primary_used} on the \
             primary, and its maxmemory is {limit}. Raise its limit with `CONFIG SET maxmemory`"
        )
    })
}

/// Checks that a replica that may be promoted is not paused. It applies no writes, and would accept none.
fn pause(replica: &Node) -> Option<String> {
    (replica.info.text("paused_reason") == "client_pause" && replica.may_lead()).then(|| {
        format!(
            "{} is paused, so it would accept no writes after a failover. Send it CLIENT UNPAUSE",
            replica.address
        )
    })
}

/// Checks that a replica can replace the primary and accept writes.
fn successor(facts: &Facts) -> Option<String> {
    let Facts { primary, replicas, .. } = facts;
    let add_host = facts.access.add_host();
    if replicas.is_empty() && primary.info.number("connected_slaves") > 0 {
        let text = "the sentinels list none of the replicas of the primary. If that lasts, check whether these have \
                    `replica-announced no`, or announce a wrong address";
        return Some(text.to_owned());
    }
    if replicas.is_empty() {
        return Some(format!("there is no replica that could replace the primary. {add_host}"));
    }
    let may_lead: Vec<&Node> = replicas.iter().filter(|node| node.may_lead()).collect();
    if may_lead.is_empty() {
        return Some("no replica may be promoted. Send `CONFIG SET replica-priority 100` to one".to_owned());
    }
    if may_lead.iter().all(|node| node.info.text("tanist_disk_state") == DiskCondition::Recovered.word()) {
        let text = "the disks of all replicas have failed within the last ten seconds, so none would take over from a primary \
                    with a full disk; `--wait` waits for that";
        return Some(text.to_owned());
    }
    let nodes = || nodes(facts);
    // Beside Redis or Valkey nodes, the sentinels choose by the offsets alone.
    let has_votes =
        primary.status.as_ref().is_some_and(|s| s.quorum_commit) || nodes().all(|node| node.status.is_some());
    if let Some(node) = nodes().find(|node| has_votes && node.status.as_ref().is_some_and(|s| !s.voting)) {
        let address = &node.address;
        return Some(format!(
            "{address} has restarted and cannot vote until it has caught up; `--wait` waits for that"
        ));
    }
    let loss = worst_loss(facts, nodes().map(|node| node.host));
    if loss > 1 && may_lead.iter().all(|node| node.host == primary.host) {
        return Some(format!("all replicas that may be promoted are on the host of the primary. {add_host}"));
    }
    let (all, left) = (replicas.len() + 1, replicas.len() + 1 - loss);
    if let Some(node) = nodes().find(|node| node.min_replicas >= left) {
        return Some(format!(
            "after the next failure, too few replicas would be left for `min-replicas-to-write {}` of {}. {add_host}, or \
             lower the setting with `CONFIG SET`",
            node.min_replicas, node.address
        ));
    }
    let needs_majority =
        primary.status.as_ref().is_some_and(|s| s.majority == Some(true) && !s.quorum_commit);
    (needs_majority && left <= all / 2).then(|| {
        format!("after the next failure, {left} of {all} nodes would be no majority for `pick-policy majority`. {add_host}")
    })
}

/// Checks that the group has a working primary, or a node that the sentinels may elect. `silent` nodes do not reply.
pub(super) fn no_election(name: &str, nodes: &[&Node], silent: usize) -> Option<String> {
    let finding = lost_majority(name, nodes, silent).or_else(|| {
        let cause = lack_of_voters(nodes, silent)?;
        let is_erased = |s: &NodeStatus| s.readiness.lacks_data() && !s.standing.is_blank() && s.log_end.pos.0 == 0;
        if let Some(node) = nodes.iter().find(|node| node.status.as_ref().is_some_and(is_erased)) {
            return Some(format!(
                "no node may be elected: {cause}. Start the nodes that do not reply, or restart {}, whose files may have \
                 data that it has deleted for a full resync. If it returns empty, `SENTINEL FAILOVER {name} ACCEPT-LOSS` on a \
                 sentinel continues with the node that has the most data",
                node.address
            ));
        }
        let has_unrelated_data = |node: &&Node| {
            let has_keys = node.info.keys().any(|name| name.strip_prefix("db").is_some_and(|db| db.parse::<u32>().is_ok()));
            node.status.as_ref().is_some_and(|s| s.standing.is_blank() && (has_keys || s.log_end.pos.0 > 0))
        };
        if nodes.iter().copied().filter(has_unrelated_data).count() > 1 {
            return Some(format!(
                "no node may be elected: {cause}. Several nodes have files that come from no group of Tanist, so nothing shows \
                 which are the newest. Copy them to a safe place, and send `TANIST RESTORE` to the node with the right data, \
                 such as the former primary. The other nodes then replace theirs"
            ));
        }
        let (first, lost) = match silent {
            0 => ("To continue with the node that has the most data", "are in the files of no node"),
            _ => ("Start the nodes that do not reply. If they are gone for good", "only those nodes have"),
        };
        Some(format!(
            "no node may be elected: {cause}. {first}, send `SENTINEL FAILOVER {name} ACCEPT-LOSS` to a sentinel. That gives up \
             the acknowledged writes that {lost}"
        ))
    })?;
    let unused = nodes.iter().filter(|node| node.info.text("tanist_aof_unused") == "1");
    let unused: Vec<&str> = unused.map(|node| node.address.as_str()).collect();
    if unused.is_empty() {
        return Some(finding);
    }
    Some(format!(
        "the append-only file of {} was not loaded, and may have the missing writes. If it was in use until the restart, \
         write `appendonly yes` into the configuration file and restart the node; do not set it at run time, which \
         replaces the file. Otherwise, {finding}",
        unused.join(", ")
    ))
}

/// Returns why the sentinels promote none of the nodes that reply, unless one is a working primary.
fn lack_of_voters(nodes: &[&Node], silent: usize) -> Option<String> {
    // Beside Redis or Valkey nodes, the sentinels choose by the offsets alone.
    let all: Vec<&NodeStatus> = nodes.iter().map(|node| node.status.as_ref()).collect::<Option<_>>()?;
    let works = |(node, status): (&&Node, &&NodeStatus)| {
        let is_replaced = status.standing.is_blank() && silent > 0;
        status.role == NodeRole::Primary && !is_replaced && node.info.text("tanist_quorum_reached") != "0"
    };
    let may_change =
        |status: &&NodeStatus| status.readiness.is_loading() || status.standing == Standing::Restored;
    if nodes.iter().zip(&all).any(works) || all.iter().any(may_change) {
        return None;
    }
    let newest = all.iter().max_by_key(|status| (status.log_end, status.members.is_some()))?;
    let members = newest.members.as_ref();
    if !all.iter().any(|status| status.quorum_commit || status.majority == Some(true)) {
        let has_data = |status: &&NodeStatus| {
            !status.standing.is_blank() && (status.voting || !status.readiness.lacks_data())
        };
        let longest =
            all.iter().copied().filter(has_data).max_by_key(|status| (status.voting, status.log_end));
        return (silent > 0 && longest.is_none_or(|status| status.standing.is_behind()))
            .then(|| "those that reply may lack data that the others have".to_owned());
    }
    let is_member = |status: &NodeStatus| {
        members.map_or(!status.standing.is_blank(), |ids| ids.contains(&status.node_id))
    };
    // The log of a restarted node is known to be part of that of its running primary, or of one with a later epoch.
    let covers = |voter: &NodeStatus, other: &NodeStatus| {
        voter.voting && (voter.ex_primary >= Some(other.accepted) || voter.log_end.epoch > other.accepted)
    };
    let counts = |status: &NodeStatus| status.voting || all.iter().any(|voter| covers(voter, status));
    let voters = all.iter().filter(|status| is_member(status) && counts(status));
    // A node may not know that it was dropped. A leader has then fenced it without promoting it.
    let lacks_voter = silent > 0 || members.is_some_and(|ids| voters.clone().count() < ids.len());
    let was_passed_over = |status: &NodeStatus| {
        lacks_voter && status.role == NodeRole::Idle && status.promised.epoch > status.accepted
    };
    let is_behind = |status: &&NodeStatus| Some(status.node_id) == newest.dropped || was_passed_over(status);
    if !newest.witnesses.is_empty() && voters.clone().all(is_behind) {
        return Some(
            "no node that was in sync replies and can prove which writes it has acknowledged".to_owned(),
        );
    }
    let voters = voters.count();
    let size = members.map_or(all.len() + silent, Vec::len);
    (voters <= size / 2 && !newest.is_majority(voters, true)).then(|| {
        format!("only {voters} of the {size} nodes reply and can prove which writes they have acknowledged, which is no majority")
    })
}

/// Checks that a majority of the members of quorum commit still exists: a node that has lost its disk returns with another id.
/// Each of the `silent` nodes, which do not reply, may be a member.
fn lost_majority(name: &str, nodes: &[&Node], silent: usize) -> Option<String> {
    let statuses = || nodes.iter().filter_map(|node| Some((node, node.status.as_ref()?)));
    let (best, newest) = statuses().max_by_key(|(_, status)| (status.log_end, status.members.is_some()))?;
    let members = newest.members.as_ref()?;
    let present = statuses().filter(|(_, status)| members.contains(&status.node_id)).count();
    let unknown = silent + nodes.len() - statuses().count();
    // A primary may have members that the sentinels have not found yet.
    let has_majority = best.info.text("tanist_quorum_reached") == "1";
    let has_new_node = present < statuses().count();
    (has_new_node && !has_majority && !newest.is_majority(present + unknown, true)).then(|| {
        format!(
            "the majority of quorum commit is lost: at most {} of its {} members still have their files, so no write is \
             acknowledged and the members cannot be changed. If you cannot bring back the files of the others, send \
             `SENTINEL FAILOVER {name} ACCEPT-LOSS` to a sentinel. The group then continues with the best remaining node, such \
             as {}, without the writes that only the others had",
            present + unknown,
            members.len(),
            best.address
        )
    })
}

fn quorum_commit(facts: &Facts) -> Option<String> {
    let members = QuorumMember::all(&facts.primary.info);
    if members.is_empty() {
        return None;
    }
    let is_foreign = |s: &&Sentinel| !s.info.is_empty() && !s.info.contains_key("tanist_version");
    if let Some(sentinel) = facts.sentinels.iter().find(is_foreign) {
        return Some(format!(
            "the sentinel {} is not Tanist's and cannot fail over a group with quorum commit. To replace it, \
             run `{}` on its host, with all hosts",
            sentinel.address,
            facts.access.suggest_local("join HOST...")
        ));
    }
    let connected: Vec<&QuorumMember> = members.iter().filter(|member| !member.is_lost).collect();
    let host_of = |member: &&QuorumMember| super::host_of(&member.address.as_ref()?.to_string());
    let left = connected.len().saturating_sub(worst_loss(facts, connected.iter().map(host_of)));
    let quorum =
        QuorumStatus::read(|name| facts.primary.info.get(name).map(String::as_str)).unwrap_or_default();
    let (witnesses, witnesses_connected) = (quorum.witnesses, quorum.witnesses_connected.unwrap_or(0));
    // The hosts of the sentinels are checked with their votes.
    let are_witnesses_left = witnesses_connected.saturating_sub(1) > witnesses / 2;
    let is_majority_left =
        left + usize::from(are_witnesses_left) > (members.len() + usize::from(witnesses > 0)) / 2;
    if is_majority_left && !quorum.has_single_copy() {
        return None;
    }
    // The primary does not replace a member if the new node spells the same address differently.
    let is_other_member = |node: &Node, id: &str| {
        let own = node.status.as_ref().map(|status| status.node_id.to_string());
        own.is_some_and(|own| own != id && members.iter().any(|member| member.id == own))
    };
    let remedy = match members.iter().find(|member| member.is_lost) {
        Some(_) if quorum.has_lost_witnesses() => format!(
            "Start the lost node, or the sentinels that were witnesses. If all of them are gone for good, send `SENTINEL \
             FAILOVER {} ACCEPT-LOSS` to a sentinel: this primary then continues with its data",
            facts.name
        ),
        Some(QuorumMember { id, address: Some(address), .. })
            if facts
                .replicas
                .iter()
                .any(|node| node.address == address.to_string() && is_other_member(node, id)) =>
        {
            format!(
                "A new member runs at {address}. Send `TANIST FORGET {id}` to the primary to remove the former one"
            )
        }
        Some(QuorumMember { address: Some(address), .. })
            if facts.replicas.iter().any(|node| node.address == address.to_string()) =>
        {
            format!("{address} runs, but does not count. Repair its disk or its connection to the primary")
        }
        Some(QuorumMember { address: Some(address), .. }) => {
            format!(
                "Start {address}, or remove it with `{}`",
                facts.access.suggest(&format!("leave {address}"))
            )
        }
        Some(QuorumMember { id, .. }) => {
            format!("Start the lost node, or send `TANIST FORGET {id}` to the primary")
        }
        None if quorum.has_single_copy() => {
            "The replica has not caught up; `--wait` waits for that".to_owned()
        }
        None if members.len() == 2 && left == 1 => format!(
            "Two members need three running Tanist sentinels as witnesses, a version with witnesses on all hosts, and \
             `quorum-commit-witnesses yes`. {}",
            facts.access.add_host()
        ),
        None => facts.access.add_host(),
    };
    if quorum.has_single_copy() {
        return Some(format!("only one copy is left: the primary acknowledges writes alone. {remedy}"));
    }
    Some(format!(
        "after the next failure, {left} of the {} members of quorum commit would be no majority. {remedy}",
        members.len()
    ))
}

/// Checks that the nodes accept the sentinel's commands. They store the name of the group in their first election.
fn former_name(facts: &Facts, sentinel: &Sentinel) -> Option<String> {
    // With Redis or Valkey on either side, the commands contain no name.
    if !sentinel.info.contains_key("tanist_version") || nodes(facts).any(|node| node.status.is_none()) {
        return None;
    }
    let is_unknown = |name: &&str| {
        !name.is_empty() && *name != facts.name && !sentinel.names.iter().any(|known| known == name)
    };
    let name = nodes(facts).filter_map(|node| Some(node.status.as_ref()?.group.as_str())).find(is_unknown)?;
    let [ip, port, quorum] = ["ip", "port", "quorum"].map(|field| sentinel.primary.text(field));
    Some(format!(
        "no failover is possible: nodes belong to the group {name}, which the sentinel {} does not monitor. Send \
         `SENTINEL MONITOR {name} {ip} {port} {quorum}` to each sentinel, and give that group the same settings, such as \
         auth-pass. Clients can keep using {}",
        sentinel.address, facts.name
    ))
}

/// Checks that a sentinel reaches all members.
fn sight(facts: &Facts, sentinel: &Sentinel) -> Option<String> {
    let (name, address) = (&facts.name, &sentinel.address);
    let at = |member: &Fields| format!("{}:{}", member.text("ip"), member.text("port"));
    if sentinel.primary.text("flags").contains("failover_in_progress") {
        return Some(format!("the sentinel {address} is running a failover; `--wait` waits for its end"));
    }
    if sentinel.info.text("sentinel_tilt") == "1" {
        return Some(format!(
            "the sentinel {address} was suspended (TILT); `--wait` waits until it acts again"
        ));
    }
    let unusable = |member: &&Fields| !is_usable(member);
    let node = [&sentinel.primary].into_iter().chain(&sentinel.replicas).find(unusable);
    let node = node.map(|node| (node, format!("SENTINEL SET {name} auth-pass")));
    let peer =
        || Some((sentinel.peers.iter().find(unusable)?, "SENTINEL CONFIG SET sentinel-pass".to_owned()));
    if let Some((member, setting)) = node.or_else(peer) {
        let member = at(member);
        return Some(format!(
            "the sentinel {address} cannot use {member}. Check the network and the password (`{setting}`), or remove a member \
             that is gone with `{}`",
            facts.access.suggest(&format!("leave {member}"))
        ));
    }
    let is_complete =
        sentinel.replicas.len() >= facts.replicas.len() && sentinel.peers.len() + 1 >= facts.sentinels.len();
    (!is_complete)
        .then(|| format!("the sentinel {address} has not found all members yet; `--wait` waits for that"))
}

/// Checks that the sentinels could elect a leader after the next failure, by the count of this one.
fn votes(facts: &Facts, sentinel: &Sentinel) -> Option<String> {
    let all = sentinel.peers.len() + 1;
    let (majority, quorum) = (all / 2 + 1, sentinel.primary.number("quorum"));
    let reachable = 1 + sentinel.peers.iter().filter(|peer| is_usable(peer)).count();
    let usable = sentinel.usable.unwrap_or(reachable);
    let unseen = listed_hosts(facts).find(|ip| facts.sentinels.iter().all(|other| other.host != Some(*ip)));
    let loss = worst_loss(facts, facts.sentinels.iter().map(|other| other.host.or(unseen)));
    let left = usable.saturating_sub(loss);
    let needed = majority.max(quorum);
    if left >= needed {
        return None;
    }
    let remedy = if usable < reachable {
        "It cannot vote itself; its log has the reason".to_owned()
    } else if usable < all {
        format!(
            "Start the missing sentinels, correct the password for them, or remove them with `{}`",
            facts.access.suggest("leave HOST:PORT")
        )
    } else if left >= majority {
        format!("Send `SENTINEL SET {} quorum {majority}` to each sentinel", facts.name)
    } else if loss > 1 {
        format!("{loss} sentinels share a host; run one on each of three hosts. {}", facts.access.add_host())
    } else {
        facts.access.add_host()
    };
    let when = if usable < needed { "now" } else { "after the next failure" };
    Some(format!(
        "no failover is possible {when}: the sentinel {} counts {usable} of the sentinels as usable, and {needed} must agree. \
         {remedy}",
        sentinel.address
    ))
}

#[cfg(test)]
#[path = "rules_tests.rs"]
mod tests;
