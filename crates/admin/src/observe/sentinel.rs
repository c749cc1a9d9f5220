//! Reads the state of one sentinel.

use std::collections::BTreeSet;

use anyhow::Result;
use tanist_advice::deployment::{Listed, Member, Program, Sentinel, SentinelState, Watch, is_loopback};
use tanist_client::{Client, Value, items, sentinels, text};
use tanist_observation::{Absence, Cause, Listing, Monitored, Process, SentinelInfo};

use super::{Depth, host, member};

/// Reads a sentinel's view of a group: the one with this name, or its only one.
pub(super) fn read(client: &mut Client, address: &str, name: Option<&str>, depth: Depth) -> Result<Sentinel> {
    let groups = sentinels::groups(client)?;
    let name = sentinels::choose(&groups, name, |_| false)
        .map_err(|why| Absence::new(Cause::LacksGroup, format!("the sentinel {why}")))?;
    let (mut own, others): (Vec<_>, Vec<_>) = groups.into_iter().partition(|group| group.name == name);
    let group = own.swap_remove(0);
    let twins = others.iter().filter(|other| other.primary.address == group.primary.address);
    let mut watch = Watch { primary: group.primary.address.to_string(), ..Watch::default() };
    group.settings.iter().for_each(|(name, value)| watch.set(name, value));
    // A failover under any of its names replaces the primary.
    watch.quorum = twins.clone().map(|other| other.quorum).fold(watch.quorum, usize::min);
    let state = sentinel_state(client, &group)?;
    let info = state.info.clone();
    let mut sentinel = Sentinel {
        member: member(address, info.as_ref().map(|info| &info.process)),
        watch,
        other_names: twins.map(|other| other.name.clone()).collect(),
        id: sentinels::id(client).unwrap_or_default(),
        obstacle: state
            .has_disk_fault()
            .then_some("cannot store their votes, because their disks are full or read-only"),
        state: Some(state),
        ..Sentinel::default()
    };
    match (depth, info) {
        (Depth::Health, Some(_)) => sentinel.member.failovers = client.failovers(),
        (Depth::Everything, Some(info)) => {
            sentinel.other_nodes = nodes_of(client, &others);
            sentinel.is_open = is_open(client, &sentinel.member, &info);
            sentinel.denies_votes_to = user_without_votes(client);
            read_file(&mut sentinel, &info.process, &name);
        }
        _ => {}
    }
    Ok(sentinel)
}

/// Reads one group of a sentinel to [`Depth::State`].
pub(crate) fn sentinel_state(client: &mut Client, group: &Monitored) -> Result<SentinelState> {
    // A backup with `redis-cli --rdb` appears as a replica without a port.
    let (backups, replicas): (Vec<_>, Vec<_>) = sentinels::members(client, "REPLICAS", &group.name)?
        .into_iter()
        .partition(|node| node.address.port == 0);
    let peers = sentinels::members(client, "SENTINELS", &group.name)?;
    let entry = |member: &Listing, is_sentinel| Listed {
        name: member.address.to_string(),
        is_sentinel,
        flags: member.flags.clone(),
        is_unusable: !member.is_usable(),
        refusal: member.refusal.clone(),
        unreached_at: member.is_only_heard().then(|| member.address.to_string()),
    };
    let nodes = [&group.primary].into_iter().chain(&replicas).map(|node| entry(node, false));
    let votes = text(&client.call(&["SENTINEL", "CKQUORUM", &group.name])?);
    Ok(SentinelState {
        info: client.info("default").ok().map(|fields| SentinelInfo::read(&fields)).transpose()?,
        named: sentinels::named(&client.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &group.name])?)
            .map(|at| at.to_string()),
        votes: votes.and_then(|reply| reply.split(' ').nth(1)?.parse().ok()),
        listed: nodes.chain(peers.iter().map(|peer| entry(peer, true))).collect(),
        replicas: group.replicas.saturating_sub(backups.len()),
        group: group.clone(),
        file_problem: None,
    })
}

/// Adds what the file of a sentinel shows, if it runs on this host.
fn read_file(sentinel: &mut Sentinel, process: &Process, group: &str) {
    let member = &mut sentinel.member;
    member.unsafe_include = host::unsafe_include(member, process);
    let problem = host::file_problem(member, process);
    // A file that it cannot replace may be outdated.
    if let Some(saved) = host::saved_sentinel(member, process, group)
        .filter(|_| problem.is_none() && !process.has_disk_fault())
    {
        // Tanist can have a password that is not in this file.
        sentinel.node_login = saved
            .node_login
            .filter(|(_, password)| !password.is_empty() || member.program != Program::Tanist);
        sentinel.renamed = saved.renamed;
    }
    if let Some(state) = &mut sentinel.state {
        state.file_problem = problem.or_else(|| host::volatile_file(member, process));
    }
}

/// Returns the name of the group and the address for each node of these groups.
fn nodes_of(client: &mut Client, groups: &[Monitored]) -> Vec<(String, String)> {
    // A group may have been removed since.
    let of_group = |group: &Monitored| {
        let nodes = sentinels::nodes(client, group).unwrap_or_else(|_| vec![group.primary.address.clone()]);
        nodes.iter().map(|node| (group.name.clone(), node.to_string())).collect::<Vec<_>>()
    };
    groups.iter().flat_map(of_group).collect()
}

/// Returns the users of the sentinels in a reply to `CLIENT LIST`.
pub(super) fn users_of_sentinels(list: &str) -> impl Iterator<Item = &str> {
    list.lines().filter_map(|line| {
        let field = |name| line.split(' ').find_map(|pair| pair.strip_prefix(name));
        let is_sentinel = field("name=sentinel-")?.ends_with("-cmd");
        field("user=").filter(|user| is_sentinel && !user.is_empty())
    })
}

/// Returns a user as which another sentinel is logged in, and that may not ask for votes.
fn user_without_votes(client: &mut Client) -> Option<String> {
    let list = text(&client.request(&["CLIENT", "LIST"]).ok()?)?;
    let users: BTreeSet<&str> = users_of_sentinels(&list).collect();
    let is_denied = |user: &&str| {
        let trial = ["ACL", "DRYRUN", user, "SENTINEL", "IS-MASTER-DOWN-BY-ADDR", "0", "0", "0", "*"];
        matches!(client.request(&trial), Ok(Value::Bulk(_)))
    };
    users.into_iter().find(is_denied).map(str::to_owned)
}

/// Whether other hosts can direct a sentinel without a password. With TLS they may need a certificate.
fn is_open(client: &mut Client, member: &Member, info: &SentinelInfo) -> bool {
    let listens_widely = !is_loopback(&member.host) || info.bound.iter().any(|address| !is_loopback(address));
    let admits_anybody = |line: String| {
        line.starts_with("user default on ")
            && line.split(' ').any(|rule| rule == "nopass")
            && line.ends_with("+@all")
    };
    let users = client.request(&["ACL", "LIST"]).ok();
    listens_widely
        && tanist_client::tls().is_none()
        && users.iter().flat_map(items).filter_map(text).any(admits_anybody)
}
