//! Reads the state of one sentinel, and finds sentinels by their announcements.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use tanist_advice::deployment::{
    Fields, Listed, Member, Program, Sentinel, SentinelState, Watch, is_loopback,
};
use tanist_protocol::info;

use super::host;
use crate::client::{self, Client, Lookup, Value, items, text};
use crate::diagnosis::has_disk_fault;
use crate::sentinels;

/// Every sentinel announces itself within this time.
const HELLO_PERIOD: Duration = Duration::from_millis(2300);

/// The context of the error for a sentinel that replies, but does not monitor the group.
#[derive(Debug)]
pub(super) struct LacksGroup;

impl std::fmt::Display for LacksGroup {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("it lacks the group")
    }
}

/// Returns a sentinel, and the name of the group: the given one, or its only one.
pub(super) fn read(
    client: &mut Client,
    member: Member,
    info: &Fields,
    name: Option<&str>,
) -> Result<(Sentinel, String)> {
    let groups = sentinels::groups(client)?;
    let name = sentinels::choose(&groups, name, |_| false)
        .map_err(|why| anyhow!("the sentinel {why}").context(LacksGroup))?;
    let (own, others): (Vec<_>, Vec<_>) = groups.into_iter().partition(|group| group.text("name") == name);
    let primary = own.into_iter().next().unwrap_or_default();
    let twins = others.iter().filter(|other| address(other) == address(&primary));
    let other_names = twins.clone().map(|other| other.text("name").to_owned()).collect();
    let mut watch = Watch { primary: address(&primary), ..Watch::default() };
    primary.iter().for_each(|(name, value)| watch.set(name, value));
    // A failover under any of its names replaces the primary.
    watch.quorum = twins.map(|other| other.number("quorum")).fold(watch.quorum, usize::min);
    // A backup with `redis-cli --rdb` appears as a replica without a port.
    let (backups, real): (Vec<_>, Vec<_>) =
        sentinels::members(client, "REPLICAS", &name)?.into_iter().partition(|node| node.text("port") == "0");
    let replicas = primary.number("num-slaves").saturating_sub(backups.len());
    let nodes = [primary].into_iter().chain(real).map(|node| (node, false));
    let all =
        nodes.chain(sentinels::members(client, "SENTINELS", &name)?.into_iter().map(|other| (other, true)));
    let listed = all.map(|(it, is_sentinel)| Listed {
        name: address(&it),
        is_sentinel,
        is_unusable: !sentinels::is_usable(&it),
    });
    let obstacle = has_disk_fault(&info.0)
        .then_some("cannot store their votes, because their disks are full or read-only");
    let file_problem = host::file_problem(&member, info).or_else(|| {
        obstacle.map(|_| format!("{} is on a disk that is full or has failed", info.text("config_file")))
    });
    // A file that it cannot replace may be outdated.
    let saved =
        host::saved_sentinel(&member, info, &name).filter(|_| file_problem.is_none()).unwrap_or_default();
    // Tanist can have a password that is not in this file.
    let node_login =
        saved.node_login.filter(|(_, password)| !password.is_empty() || member.program != Program::Tanist);
    let file_problem = file_problem.or_else(|| host::volatile_file(&member, info));
    let state = SentinelState { listed: listed.collect(), replicas, file_problem };
    let (id, is_open) = (sentinels::id(client).unwrap_or_default(), is_open(client, &member, info));
    let (state, denies_votes_to) = (Some(state), user_without_votes(client));
    let sentinel = Sentinel {
        member,
        watch,
        other_names,
        other_nodes: nodes_of(client, &others),
        id,
        is_open,
        node_login,
        renamed: saved.renamed,
        denies_votes_to,
        obstacle,
        state,
        ..Sentinel::default()
    };
    Ok((sentinel, name))
}

/// Returns the name of the group and the address for each node of these groups.
fn nodes_of(client: &mut Client, groups: &[client::Fields]) -> Vec<(String, String)> {
    let mut nodes = Vec::new();
    for group in groups {
        let name = group.text("name");
        // It may have been removed since.
        let replicas = sentinels::members(client, "REPLICAS", name).unwrap_or_default();
        nodes.extend([group].into_iter().chain(&replicas).map(|node| (name.to_owned(), address(node))));
    }
    nodes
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

fn address(member: &client::Fields) -> String {
    format!("{}:{}", member.text("ip"), member.text("port"))
}

/// Whether other hosts can direct a sentinel without a password. With TLS they may need a certificate.
fn is_open(client: &mut Client, member: &Member, info: &Fields) -> bool {
    let mut bound = info::parts(info.text("listener0")).filter(|(name, _)| *name == "bind");
    let listens_widely = !is_loopback(&member.host) || bound.any(|(_, address)| !is_loopback(address));
    let admits_anybody = |line: String| {
        line.starts_with("user default on ")
            && line.split(' ').any(|rule| rule == "nopass")
            && line.ends_with("+@all")
    };
    let users = client.request(&["ACL", "LIST"]).ok();
    listens_widely
        && client::tls().is_none()
        && users.iter().flat_map(items).filter_map(text).any(admits_anybody)
}

/// Listens on a node for this many different announcements. Returns the address of the sentinel and the group of each.
pub(crate) fn hellos(mut node: Client, count: usize) -> BTreeSet<(String, String)> {
    let (deadline, mut found) = (Instant::now() + HELLO_PERIOD, BTreeSet::new());
    let mut reply = node.request(&["SUBSCRIBE", "__sentinel__:hello"]);
    while let Ok(message) = reply {
        let payload = items(&message).get(2).and_then(text).unwrap_or_default();
        if let [host, port, _id, _epoch, group, ..] = payload.split(',').collect::<Vec<_>>()[..] {
            found.insert((format!("{host}:{port}"), group.to_owned()));
        }
        let left = deadline.saturating_duration_since(Instant::now());
        if found.len() >= count || left.is_zero() {
            break;
        }
        reply = node.set_timeout(Some(left)).and_then(|()| node.read());
    }
    found
}
