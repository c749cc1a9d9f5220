//! Finds all members of a running group or cluster, and reads their state into one [`Deployment`].
//!
//! No command changes anything, and none has a cost that grows with the data.

mod assembly;
mod details;
mod hellos;
mod host;
mod node;
mod sentinel;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use std::{io, thread};

use anyhow::{Context, Result, bail};
use tanist_advice::Deployment;
use tanist_advice::deployment::{Member, Node, Sentinel};
use tanist_client::{Account, Client, connect, resolve, sentinels};
use tanist_observation::{Absence, Cause, Map, Process};
use tanist_topology::{Endpoint, Kind};

use assembly::{Aliases, assemble};
pub(crate) use hellos::Hellos;
use node::NodeVisit;
pub(crate) use node::node_with_history;
pub use node::{cluster_map, node_state, note_host_names};
pub(crate) use sentinel::sentinel_state;

/// Number of members that are asked at the same time, so that silent ones do not add up.
const AT_ONCE: usize = 128;
/// Maximum number of addresses: those of the largest cluster, and as many that have left it.
const MAX_ADDRESSES: usize = 2048;

/// How much is read of each member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    /// Its `INFO`, its lists and its map.
    State,
    /// Also the directives, the users and the clock of a node.
    Settings,
    /// Also its past failovers, the permissions of the sentinels, and whether the primary would queue a write.
    Health,
    /// Instead of that write: its clients, its statistics, its host, and the members that no sentinel lists.
    Everything,
}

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

/// How an observer reaches the members. The simulator has a network of its own.
pub trait Network: Sync {
    /// Connects to the member at `HOST:PORT`.
    fn connect(&self, address: &str) -> Result<Client>;

    /// Returns the minimum time for which the growth of a log is measured.
    fn sample_time(&self) -> Duration {
        Duration::from_millis(500)
    }

    /// Takes over a connection that is logged in, for the next observation.
    fn keep(&self, _address: &str, _client: Client) {}

    /// Returns the connection that an earlier observation has left.
    fn take_kept(&self, _address: &str) -> Option<Client> {
        None
    }
}

struct Tcp;

impl Network for Tcp {
    fn connect(&self, address: &str) -> Result<Client> {
        connect(address, None)
    }
}

/// What was found at an address.
enum Visit {
    Node(Box<NodeVisit>),
    Sentinel(Box<Sentinel>),
    /// A member of this kind that could not be read.
    Failed(Kind, Absence),
}

type Visits = BTreeMap<String, Visit>;

/// Reads one node.
pub fn node(account: &Account, address: &str, depth: Depth) -> Result<Node> {
    let client = account.connect(address)?;
    Ok(NodeVisit::read(client, address, depth)?.into_parts().0)
}

/// Converts the error of an attempt to read a member.
pub fn absence(error: &anyhow::Error) -> Absence {
    let of_io = || error.downcast_ref::<io::Error>().map(Absence::from);
    let known = error.downcast_ref::<Absence>().cloned().or_else(of_io);
    known.unwrap_or_else(|| Absence::new(Cause::Other, error.root_cause().to_string()))
}

impl Observer {
    /// Asks these members, and all others that they name.
    pub fn observe(self, start: &[(Kind, String)], depth: Depth) -> Result<Deployment> {
        self.observe_over(&Tcp, start, depth)
    }

    /// Like [`Observer::observe`], over this network.
    pub fn observe_over(
        self,
        net: &dyn Network,
        start: &[(Kind, String)],
        depth: Depth,
    ) -> Result<Deployment> {
        let (_, first) = start.first().context("there is no member to ask")?;
        let all = self.gather(net, start, depth)?;
        let failure = all.members().find(|member| member.name == *first).and_then(|one| one.failure.as_ref());
        match failure.filter(|_| all.entry.is_none()) {
            Some(why) => bail!("{first}: {}", explained(why)),
            None => Ok(all),
        }
    }

    /// Like [`Observer::observe_over`], but also succeeds if no member replies.
    pub(crate) fn gather(
        mut self,
        net: &dyn Network,
        start: &[(Kind, String)],
        depth: Depth,
    ) -> Result<Deployment> {
        let (mut visits, mut next) = (Visits::new(), start.to_vec());
        // The addresses by which the members know each other.
        let mut listed = BTreeSet::new();
        let (mut map, mut foreign_sentinels) = (None, None);
        while !next.is_empty() {
            let found = side_by_side(&mut next, |(kind, address)| self.visit(net, *kind, address, depth));
            visits.extend(next.drain(..).map(|(_, address)| address).zip(found));
            self.name = self.name.or_else(|| visits.values().find_map(Visit::group));
            map = map.or_else(|| chosen_map(start, &visits));
            let mut named = named(&visits, map.as_ref(), depth);
            let is_complete = named.keys().all(|address| visits.contains_key(address));
            if is_complete && foreign_sentinels.is_none() {
                let hellos = self.listen(net, &visits)?.into_iter();
                let (own, others): (Vec<_>, Vec<_>) =
                    hellos.partition(|(_, group)| Some(group) == self.name.as_ref());
                named.extend(own.into_iter().map(|(address, _)| (address, Kind::Sentinel)));
                foreign_sentinels = Some(others);
                if depth >= Depth::Health && !named.values().any(|kind| *kind == Kind::Sentinel) {
                    named.extend(stored_sentinels(&visits).map(|address| (address, Kind::Sentinel)));
                }
            }
            listed.extend(named.keys().cloned());
            named.retain(|address, _| !visits.contains_key(address));
            next.extend(named.into_iter().map(|(address, kind)| (kind, address)));
            if visits.len() + next.len() > MAX_ADDRESSES {
                bail!("the members name more than {MAX_ADDRESSES} addresses");
            }
        }
        let mut all = Deployment {
            name: self.name.clone().unwrap_or_default(),
            is_cluster: map.is_some(),
            is_running: true,
            ..Deployment::default()
        };
        // The group's own sentinels may know it under several names.
        for (address, group) in foreign_sentinels.into_iter().flatten() {
            match visits.get(&address) {
                Some(Visit::Sentinel(own)) => {
                    all.other_groups.extend((!own.other_names.contains(&group)).then_some(group))
                }
                _ => all.foreign_sentinels.push((address, group)),
            }
        }
        let further = match depth == Depth::Health && map.is_none() {
            true => self.visit_announced(net, &visits),
            false => Visits::new(),
        };
        let unlisted: BTreeSet<String> = further.keys().cloned().collect();
        visits.extend(further);
        let entry = start.iter().map(|(_, at)| at).find(|at| !matches!(visits[*at], Visit::Failed(..)));
        let of_entry: BTreeSet<String> =
            entry.into_iter().flat_map(|at| visits[at].listed()).map(|(address, _)| address).collect();
        let rank = |address: &String| {
            usize::from(!of_entry.contains(address))
                + usize::from(!listed.contains(address))
                + usize::from(unlisted.contains(address))
        };
        let aliases = Aliases::remove(&mut visits, rank);
        all.entry = entry.map(|at| (at.clone(), aliases.main(at)));
        let users: BTreeSet<String> = visits.values().filter_map(Visit::user_on_nodes).collect();
        let mut nodes: Vec<&mut NodeVisit> = visits.values_mut().filter_map(Visit::as_node).collect();
        side_by_side(&mut nodes, |node| node.finish(&users, depth, net.sample_time()));
        assemble(&mut all, net, visits, &aliases, map);
        Ok(all)
    }

    /// Tries the addresses that replicas announce and that no sentinel lists. Returns those that lead to a visited node.
    fn visit_announced(&self, net: &dyn Network, visits: &Visits) -> Visits {
        let nodes = visits.values().filter_map(|visit| match visit {
            Visit::Node(node) => Some(node.state.replicas()),
            _ => None,
        });
        let mut addresses: Vec<String> = nodes.flatten().filter(|at| !visits.contains_key(at)).collect();
        let found = side_by_side(&mut addresses, |at| self.visit(net, Kind::Node, at, Depth::State));
        let known: BTreeSet<&str> = visits.values().filter_map(Visit::process_id).collect();
        let is_known = |visit: &Visit| visit.process_id().is_some_and(|id| known.contains(id));
        addresses.into_iter().zip(found).filter(|(_, visit)| is_known(visit)).collect()
    }

    fn visit(&self, net: &dyn Network, kind: Kind, address: &str, depth: Depth) -> Visit {
        let read = |client| self.read(net, client, kind, address, depth);
        let log_in = || {
            let mut client = net.connect(address)?;
            match kind {
                Kind::Node => self.node_account.log_in(&mut client)?,
                Kind::Sentinel => _ = sentinels::log_in(&mut client, &self.sentinel_account)?,
            }
            read(client)
        };
        // A connection from before a restart fails once.
        let visit = net.take_kept(address).and_then(|client| read(client).ok()).map_or_else(log_in, Ok);
        visit.unwrap_or_else(|error| Visit::Failed(kind, absence(&error)))
    }

    fn read(
        &self,
        net: &dyn Network,
        mut client: Client,
        kind: Kind,
        address: &str,
        depth: Depth,
    ) -> Result<Visit> {
        let is_sentinel = match client.process() {
            // A user of the sentinels with few permissions may lack `INFO`.
            Err(error) if kind == Kind::Sentinel && error.kind() == io::ErrorKind::PermissionDenied => true,
            process => process?.is_sentinel,
        };
        if !is_sentinel {
            return Ok(Visit::Node(Box::new(NodeVisit::read(client, address, depth)?)));
        }
        let sentinel = sentinel::read(&mut client, address, self.name.as_deref(), depth)?;
        net.keep(address, client);
        Ok(Visit::Sentinel(Box::new(sentinel)))
    }

    /// Returns the sentinels that announce themselves on the primary, with their names for the group, if more of them are
    /// subscribed there than were found.
    fn listen(&mut self, net: &dyn Network, visits: &Visits) -> Result<Vec<(String, String)>> {
        let known = visits.values().filter(|visit| matches!(visit, Visit::Sentinel(_))).count();
        let nodes = visits.iter().filter_map(|(address, visit)| match visit {
            Visit::Node(node) if node.state.connected_sentinels > known => {
                Some((node.state.connected_sentinels, address))
            }
            _ => None,
        });
        let Some((count, address)) = nodes.max() else { return Ok(Vec::new()) };
        let node = net.connect(address).ok();
        let node = node.and_then(|mut client| self.node_account.log_in(&mut client).ok().map(|()| client));
        let hellos = node.map(|client| Hellos::listen(client, count)).unwrap_or_default();
        if known == 0 || self.name.is_none() {
            self.name = hellos.name(self.name.as_deref(), address)?;
        }
        Ok(hellos.0.into_iter().map(|(sentinel, group)| (sentinel.to_string(), group)).collect())
    }
}

impl Visit {
    fn as_node(&mut self) -> Option<&mut NodeVisit> {
        if let Visit::Node(node) = self { Some(node) } else { None }
    }

    fn as_sentinel(&self) -> Option<&tanist_advice::deployment::SentinelState> {
        if let Visit::Sentinel(sentinel) = self { sentinel.state.as_ref() } else { None }
    }

    fn group(&self) -> Option<String> {
        Some(self.as_sentinel()?.group.name.clone())
    }

    fn user_on_nodes(&self) -> Option<String> {
        self.as_sentinel()?.user().map(|user| if user.is_empty() { "default" } else { user }.to_owned())
    }

    /// Returns what tells its process from all others.
    fn process_id(&self) -> Option<&str> {
        match self {
            Visit::Node(node) => Some(&node.state.info.process.run_id),
            Visit::Sentinel(sentinel) => {
                let info = sentinel.state.as_ref()?.info.as_ref();
                info.map(|info| &*info.process.run_id).or(Some(&*sentinel.id).filter(|id| !id.is_empty()))
            }
            Visit::Failed(..) => None,
        }
    }

    /// Returns the members in its lists, if it is a sentinel.
    fn listed(&self) -> impl Iterator<Item = (String, Kind)> {
        let listed = self.as_sentinel().into_iter().flat_map(|state| &state.listed);
        listed
            .map(|listed| (listed.name.clone(), if listed.is_sentinel { Kind::Sentinel } else { Kind::Node }))
    }
}

/// Returns the map of the first given node whose cluster has slots, or else the largest one.
fn chosen_map(start: &[(Kind, String)], visits: &Visits) -> Option<Map> {
    let maps = start.iter().filter_map(|(_, address)| match visits.get(address)? {
        Visit::Node(node) => Some(&node.state.cluster.as_ref()?.map),
        _ => None,
    });
    maps.clone().find(|map| map.has_owners()).or_else(|| maps.max_by_key(|map| map.nodes().len())).cloned()
}

/// Returns the members that the visited ones name.
fn named(visits: &Visits, map: Option<&Map>, depth: Depth) -> BTreeMap<String, Kind> {
    if let Some(map) = map {
        return map.nodes().iter().map(|node| (node.address.clone(), Kind::Node)).collect();
    }
    let mut all: BTreeMap<String, Kind> = visits.values().flat_map(Visit::listed).collect();
    if all.is_empty() || depth == Depth::Everything {
        for visit in visits.values() {
            let Visit::Node(node) = visit else { continue };
            let primary = node.state.info.primary().filter(|at| at.port != 0).map(|at| at.to_string());
            all.extend(node.state.replicas().chain(primary).map(|address| (address, Kind::Node)));
        }
    }
    all
}

/// Returns the sentinels that the nodes remember, unless a sentinel has replied. While all are down, nothing else shows that
/// the group has any.
fn stored_sentinels(visits: &Visits) -> impl Iterator<Item = String> {
    let has_sentinel = visits.values().any(|visit| matches!(visit, Visit::Sentinel(_)));
    let lists = visits.values().filter_map(move |visit| match visit {
        Visit::Node(node) if !has_sentinel => node.state.info.known_sentinels.as_deref(),
        _ => None,
    });
    lists.flat_map(|list| list.split(' ')).map(str::to_owned)
}

/// Returns the text of an absence, with the remedy for a missing password.
pub fn explained(absence: &Absence) -> String {
    match absence.cause {
        Cause::Denied => format!(
            "{absence} Set REDISCLI_AUTH, or TANIST_PASSWORD and TANIST_SENTINEL_PASSWORD; for a named user, add --user"
        ),
        _ => absence.to_string(),
    }
}

/// Works on all items, each in a thread of its own.
pub fn side_by_side<T: Send, R: Send>(items: &mut [T], work: impl Fn(&mut T) -> R + Sync) -> Vec<R> {
    let of_chunk = |chunk: &mut [T]| {
        thread::scope(|scope| {
            let threads: Vec<_> = chunk.iter_mut().map(|item| scope.spawn(|| work(item))).collect();
            let results = threads.into_iter().map(|thread| thread.join());
            results
                .map(|result| result.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect::<Vec<_>>()
        })
    };
    items.chunks_mut(AT_ONCE).flat_map(of_chunk).collect()
}

fn member(address: &str, process: Option<&Process>) -> Member {
    // Members may know one host by its name and by its address.
    let written = || Endpoint::parse(address, 0).map_or_else(|_| address.to_owned(), |at| at.host);
    Member {
        name: address.to_owned(),
        host: resolve(address).map_or_else(|_| written(), |at| at.ip().to_string()),
        zone: process.and_then(|process| process.zone.clone()).unwrap_or_default(),
        program: process.map(Process::program).unwrap_or_default(),
        ..Member::default()
    }
}
