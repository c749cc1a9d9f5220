//! Finds all members of a running group or cluster, and collects what the rules of `tanist doctor` need.
//!
//! Only commands that read are sent, and none whose cost grows with the data.

mod host;
mod node;
mod sentinel;

use std::collections::{BTreeMap, BTreeSet};
use std::thread;

use anyhow::{Result, anyhow, bail};
use tanist_advice::Deployment;
use tanist_advice::deployment::{Fields, Member, Node, Program, Sentinel};
use tanist_topology::{Endpoint, Kind};

use crate::account::Account;
use crate::client::Client;
use crate::remote::{connect, resolve};
use crate::sentinels;
use node::NodeVisit;
pub(crate) use sentinel::hellos;

/// Number of members that are asked at the same time, so that silent ones do not add up.
const AT_ONCE: usize = 128;
/// Maximum number of addresses: those of the largest cluster, and as many that have left it.
const MAX_ADDRESSES: usize = 2048;

/// The logins, and the group to observe.
#[derive(Clone, Debug, Default)]
pub struct Observer {
    /// The login on the nodes.
    pub node_account: Account,
    /// The login on the sentinels.
    pub sentinel_account: Account,
    /// The name of the group, if a sentinel has several.
    pub name: Option<String>,
}

/// What was found at an address.
enum Visit {
    Node(Box<NodeVisit>),
    /// A sentinel, with the name of the group and its run id.
    Sentinel(Box<Sentinel>, String, String),
    /// A member of this kind that could not be examined, and why.
    Failed(Kind, anyhow::Error),
}

impl Observer {
    /// Asks these members, and all others that they name.
    pub fn observe(mut self, start: &[(Kind, String)]) -> Result<Deployment> {
        let (mut visits, mut next, mut has_listened) =
            (BTreeMap::<String, Visit>::new(), start.to_vec(), false);
        // The addresses by which the members know each other.
        let mut listed = BTreeSet::new();
        let mut foreign_sentinels = Vec::new();
        while !next.is_empty() {
            let found = side_by_side(&mut next, |(kind, address)| self.visit(*kind, address));
            visits.extend(next.drain(..).map(|(_, address)| address).zip(found));
            self.name = self.name.or_else(|| visits.values().find_map(Visit::group));
            let mut named: BTreeMap<String, Kind> = visits.values().flat_map(Visit::named).collect();
            if named.keys().all(|address| visits.contains_key(address))
                && !std::mem::replace(&mut has_listened, true)
            {
                let hellos = self.listen(&visits)?.into_iter();
                let own: Vec<_>;
                (own, foreign_sentinels) = hellos.partition(|(_, group)| Some(group) == self.name.as_ref());
                named.extend(own.into_iter().map(|(address, _)| (address, Kind::Sentinel)));
            }
            listed.extend(named.keys().cloned());
            next.extend(
                named
                    .into_iter()
                    .filter(|(address, _)| !visits.contains_key(address))
                    .map(|(address, kind)| (kind, address)),
            );
            if visits.len() + next.len() > MAX_ADDRESSES {
                bail!("the members name more than {MAX_ADDRESSES} addresses");
            }
        }
        if let Some((_, address)) =
            start.first().filter(|_| visits.values().all(|visit| matches!(visit, Visit::Failed(..))))
            && let Visit::Failed(_, why) = &visits[address]
        {
            bail!("{address}: {}", explained(why));
        }
        // The group's own sentinels may know it under several names.
        let mut other_groups = BTreeSet::new();
        foreign_sentinels.retain(|(address, group)| {
            let Some(Visit::Sentinel(sentinel, ..)) = visits.get(address) else { return true };
            other_groups.extend((!sentinel.other_names.contains(group)).then(|| group.clone()));
            false
        });
        let aliases = remove_aliases(&mut visits, &listed);
        let mut nodes: Vec<&mut NodeVisit> = visits.values_mut().filter_map(Visit::as_node).collect();
        side_by_side(&mut nodes, |node| node.read_again());
        Ok(Deployment {
            foreign_sentinels,
            other_groups,
            ..assemble(visits, &aliases, self.name.unwrap_or_default())
        })
    }

    fn visit(&self, kind: Kind, address: &str) -> Visit {
        let attempt = || {
            let mut client = connect(address, None)?;
            match kind {
                Kind::Node => self.node_account.log_in(&mut client)?,
                Kind::Sentinel => _ = sentinels::log_in(&mut client, &self.sentinel_account)?,
            }
            let info = Fields(client.info("all")?);
            let member = member(address, &info);
            if [info.text("redis_mode"), info.text("server_mode")].contains(&"sentinel") {
                let run_id = info.text("run_id").to_owned();
                let (sentinel, group) = sentinel::read(&mut client, member, &info, self.name.as_deref())?;
                return Ok(Visit::Sentinel(Box::new(sentinel), group, run_id));
            }
            let node = NodeVisit::read(client, member, info);
            if node.map.is_none() && node.state.info.number("cluster_enabled") > 0 {
                bail!("it is in a cluster, but has refused CLUSTER NODES or not replied to it");
            }
            Ok(Visit::Node(Box::new(node)))
        };
        attempt().unwrap_or_else(|error| Visit::Failed(kind, error))
    }

    /// Returns the sentinels that announce themselves on the primary, with their names for the group, if more of them are
    /// subscribed there than were found.
    fn listen(&mut self, visits: &BTreeMap<String, Visit>) -> Result<Vec<(String, String)>> {
        let known = visits.values().filter(|visit| matches!(visit, Visit::Sentinel(..))).count();
        let nodes = visits.iter().filter_map(|(address, visit)| match visit {
            Visit::Node(node) if node.connected_sentinels > known => {
                Some((node.connected_sentinels, address))
            }
            _ => None,
        });
        let Some((count, address)) = nodes.max() else { return Ok(Vec::new()) };
        let client: Result<Client> = self.node_account.connect(address);
        let hellos = client.map(|client| sentinel::hellos(client, count)).unwrap_or_default();
        let groups = || hellos.iter().map(|(_, group)| group);
        self.name = self.name.take().or_else(|| {
            let users = |name: &&String| groups().filter(|other| other == name).count();
            groups().max_by_key(users).cloned()
        });
        if let (0, Some(name), Some(other)) = (known, &self.name, groups().next())
            && groups().all(|group| group != name)
        {
            bail!("the sentinels of {address} call the group {other}, not {name}");
        }
        Ok(hellos.into_iter().collect())
    }
}

impl Visit {
    fn as_node(&mut self) -> Option<&mut NodeVisit> {
        if let Visit::Node(node) = self { Some(node) } else { None }
    }

    fn group(&self) -> Option<String> {
        if let Visit::Sentinel(_, group, _) = self { Some(group.clone()) } else { None }
    }

    fn run_id(&self) -> Option<&str> {
        match self {
            Visit::Node(node) => Some(node.state.info.text("run_id")),
            Visit::Sentinel(.., run_id) => Some(run_id.as_str()),
            Visit::Failed(..) => None,
        }
        .filter(|id| !id.is_empty())
    }

    /// Returns the addresses of the other members that it names.
    fn named(&self) -> Vec<(String, Kind)> {
        match self {
            Visit::Node(node) => node.named().into_iter().map(|address| (address, Kind::Node)).collect(),
            Visit::Sentinel(sentinel, ..) => {
                let listed = sentinel.state.iter().flat_map(|state| &state.listed);
                listed
                    .map(|listed| {
                        (listed.name.clone(), if listed.is_sentinel { Kind::Sentinel } else { Kind::Node })
                    })
                    .collect()
            }
            Visit::Failed(..) => Vec::new(),
        }
    }
}

fn explained(error: &anyhow::Error) -> anyhow::Error {
    // A server that lacks `AUTH` repeats its arguments.
    let cause = error.root_cause().to_string();
    let cause = cause.split(", with args").next().unwrap_or_default();
    match error.downcast_ref::<std::io::Error>().map(std::io::Error::kind) {
        Some(std::io::ErrorKind::PermissionDenied) => anyhow!(
            "{cause} Set REDISCLI_AUTH, or TANIST_PASSWORD and TANIST_SENTINEL_PASSWORD; for a named user, add --user"
        ),
        Some(std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut) => anyhow!("it does not reply"),
        _ => anyhow!("{cause}"),
    }
}

fn side_by_side<T: Send, R: Send>(items: &mut [T], work: impl Fn(&mut T) -> R + Sync) -> Vec<R> {
    let of_chunk = |chunk: &mut [T]| {
        thread::scope(|scope| {
            let threads: Vec<_> = chunk.iter_mut().map(|item| scope.spawn(|| work(item))).collect();
            threads
                .into_iter()
                .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect::<Vec<_>>()
        })
    };
    items.chunks_mut(AT_ONCE).flat_map(of_chunk).collect()
}

fn member(address: &str, info: &Fields) -> Member {
    let has = |field| info.0.contains_key(field);
    let program = if has("tanist_version") {
        Program::Tanist
    } else if has("valkey_version") {
        Program::Valkey
    } else {
        Program::Redis
    };
    // Members may know one host by its name and by its address.
    let written = || Endpoint::parse(address, 0).map_or_else(|_| address.to_owned(), |at| at.host);
    let host = resolve(address).map_or_else(|_| written(), |at| at.ip().to_string());
    let member = Member {
        name: address.to_owned(),
        host,
        zone: info.text("availability_zone").to_owned(),
        program,
        ..Member::default()
    };
    Member { unsafe_include: host::unsafe_include(&member, info), ..member }
}

/// Keeps one visit of each process, if possible that at a `listed` address. Returns that address for each of the others.
fn remove_aliases(
    visits: &mut BTreeMap<String, Visit>,
    listed: &BTreeSet<String>,
) -> BTreeMap<String, String> {
    let mut addresses: Vec<&String> = visits.keys().collect();
    addresses.sort_by_key(|address| !listed.contains(*address));
    let (mut first, mut aliases) = (BTreeMap::new(), BTreeMap::new());
    for (address, run_id) in
        addresses.into_iter().filter_map(|address| Some((address, visits[address].run_id()?)))
    {
        let main = *first.entry(run_id).or_insert(address);
        aliases.extend((main != address).then(|| (address.clone(), main.clone())));
    }
    visits.retain(|address, _| !aliases.contains_key(address));
    aliases
}

fn assemble(
    mut visits: BTreeMap<String, Visit>,
    aliases: &BTreeMap<String, String>,
    name: String,
) -> Deployment {
    let main = |address: &String| aliases.get(address).unwrap_or(address).clone();
    let map = visits
        .values_mut()
        .filter_map(|visit| visit.as_node()?.map.take())
        .max_by_key(|map| map.nodes().len());
    let mut all = Deployment { name, is_cluster: map.is_some(), is_running: true, ..Deployment::default() };
    let mut followed = BTreeMap::new();
    let subscribed =
        visits.values_mut().filter_map(|visit| Some(visit.as_node()?.connected_sentinels)).max().unwrap_or(0);
    for (address, visit) in visits {
        match visit {
            Visit::Node(node) => {
                followed.insert(address, main(&node.primary()));
                all.gaps.extend(node.gap());
                all.nodes.push(node.into_node());
            }
            Visit::Sentinel(mut sentinel, ..) => {
                sentinel.watch.primary = main(&sentinel.watch.primary);
                sentinel
                    .state
                    .iter_mut()
                    .flat_map(|state| &mut state.listed)
                    .for_each(|listed| listed.name = main(&listed.name));
                all.sentinels.push(*sentinel);
            }
            Visit::Failed(kind, error) => {
                all.idle_sentinels.extend(error.is::<sentinel::LacksGroup>().then(|| address.clone()));
                let why = explained(&error).to_string();
                all.gaps.push(format!("{address}, which counts as down: {why}."));
                let member = Member { failure: Some(why), ..member(&address, &Fields::default()) };
                match kind {
                    Kind::Node => all.nodes.push(Node { member, is_config_hidden: true, ..Node::default() }),
                    Kind::Sentinel => all.sentinels.push(Sentinel { member, ..Sentinel::default() }),
                }
            }
        }
    }
    all.connected_sentinels = subscribed;
    if subscribed > all.sentinels.len() {
        let found = all.sentinels.len();
        all.gaps.push(format!("{subscribed} sentinels are connected to the nodes, but only {found} were found. Name one with --sentinel. Another run of this command counts as one too."));
    }
    // A group has one primary: that which most members name, also through a chain of replicas.
    let root =
        |node| std::iter::successors(Some(node), |at| followed.get(*at)).take(followed.len() + 1).last();
    let mut primaries: Vec<String> = followed.values().filter_map(root).cloned().collect();
    primaries.extend(
        all.sentinels
            .iter()
            .filter(|sentinel| sentinel.state.is_some())
            .map(|sentinel| sentinel.watch.primary.clone()),
    );
    let primary = primaries
        .iter()
        .filter(|_| map.is_none())
        .max_by_key(|one| primaries.iter().filter(|other| other == one).count());
    all.nodes.iter_mut().for_each(|node| node.is_primary = Some(&node.member.name) == primary);
    if let Some(map) = map {
        // Redis and Valkey move keys to a node before it has their slot.
        let has_keys = |listed: &&crate::cluster::Listed| {
            let node = all.nodes.iter().find(|node| {
                node.member.name == main(&listed.address) && node.member.program != Program::Tanist
            });
            node.and_then(|node| node.state.as_ref()).is_some_and(|state| state.info.total("keys") > 0)
        };
        let importing =
            map.nodes().iter().filter(|listed| listed.primary.is_none() && listed.slots.is_empty());
        let holders = map.owners().chain(importing.filter(has_keys));
        let shards: BTreeMap<&str, usize> = holders.map(|holder| holder.id.as_str()).zip(0..).collect();
        let place = |listed: &crate::cluster::Listed| {
            Some((
                main(&listed.address),
                (*shards.get(listed.primary.as_deref().unwrap_or(&listed.id))?, listed.primary.is_none()),
            ))
        };
        let places: BTreeMap<String, (usize, bool)> = map.nodes().iter().filter_map(place).collect();
        for mut node in std::mem::take(&mut all.nodes) {
            match places.get(&node.member.name) {
                Some(place) => {
                    (node.shard, node.is_primary) = *place;
                    all.nodes.push(node);
                }
                None => all.spare_nodes.push(node),
            }
        }
        let names: BTreeMap<&str, String> =
            map.nodes().iter().map(|listed| (listed.id.as_str(), main(&listed.address))).collect();
        let witnesses = |primary: &Node| {
            let ids = primary.state.as_ref()?.info.0.get("cluster_witnesses")?.split_terminator(',');
            Some((primary.shard, ids.filter_map(|id| names.get(id).cloned()).collect()))
        };
        all.witnesses = all.nodes.iter().filter(|node| node.is_primary).filter_map(witnesses).collect();
    }
    if all
        .nodes
        .iter()
        .filter_map(|node| node.state.as_ref())
        .any(|state| state.was_reconfigured() || state.was_repointed())
    {
        all.gaps.push("The options that start the nodes. A restart applies them again, whatever CONFIG REWRITE has saved.".to_owned());
    }
    all.share_zones();
    all.compare_members();
    all
}
