//! Makes one deployment of what was found at the addresses: each process once, with its role and its shard.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tanist_advice::deployment::{Member, Node, Program, Sentinel};
use tanist_advice::{Deployment, Survey};
use tanist_observation::{Absence, Cause, Listed, Map};
use tanist_topology::Kind;

use super::{Network, Visit, Visits, member};

/// The address under which a process is kept, for each of its other ones.
pub(super) struct Aliases(BTreeMap<String, String>);

impl Aliases {
    /// Keeps one visit of each process: that at the address with the lowest `rank`.
    pub(super) fn remove(visits: &mut Visits, rank: impl Fn(&String) -> usize) -> Aliases {
        let mut addresses: Vec<&String> = visits.keys().collect();
        addresses.sort_by_key(|address| rank(address));
        let (mut first, mut aliases) = (BTreeMap::new(), BTreeMap::new());
        for (address, id) in
            addresses.into_iter().filter_map(|address| Some((address, visits[address].process_id()?)))
        {
            let main = *first.entry(id).or_insert(address);
            aliases.extend((main != address).then(|| (address.clone(), main.clone())));
        }
        visits.retain(|address, _| !aliases.contains_key(address));
        Aliases(aliases)
    }

    pub(super) fn main(&self, address: &str) -> String {
        self.0.get(address).map_or(address, String::as_str).to_owned()
    }
}

/// Adds the members to a deployment. `map` is that of its cluster.
pub(super) fn assemble(
    all: &mut Deployment,
    net: &dyn Network,
    visits: Visits,
    aliases: &Aliases,
    map: Option<Map>,
) {
    for (address, visit) in visits {
        match visit {
            Visit::Node(node) => {
                all.connected_sentinels = all.connected_sentinels.max(node.state.connected_sentinels);
                all.gaps.extend(node.gap());
                let (node, client) = node.into_parts();
                all.nodes.push(node);
                if let Some(client) = client {
                    net.keep(&address, client);
                }
            }
            Visit::Sentinel(mut sentinel) => {
                sentinel.watch.primary = aliases.main(&sentinel.watch.primary);
                if let Some(state) = &mut sentinel.state {
                    let listed = state.listed.iter_mut().map(|listed| &mut listed.name);
                    listed.chain(&mut state.named).for_each(|name| *name = aliases.main(name));
                }
                all.sentinels.push(*sentinel);
            }
            Visit::Failed(kind, why) => {
                all.gaps.push(format!("{address}, which counts as down: {}.", super::explained(&why)));
                let member = Member { failure: Some(why), ..member(&address, None) };
                match kind {
                    Kind::Node => all.nodes.push(Node { member, is_config_hidden: true, ..Node::default() }),
                    Kind::Sentinel => all.sentinels.push(Sentinel { member, ..Sentinel::default() }),
                }
            }
        }
    }
    all.aliases.clone_from(&aliases.0);
    link_replicas(&mut all.nodes, aliases);
    match map {
        Some(map) => place_in_shards(all, map, aliases),
        None => choose_primary(all),
    }
    let (subscribed, found) = (all.connected_sentinels, all.sentinels.len());
    if subscribed > found {
        all.gaps.push(format!("{subscribed} sentinels are connected to the nodes, but only {found} were found. Name one with --sentinel. Another run of this command counts as one too."));
    }
    let mut states = all.nodes.iter().filter_map(|node| node.state.as_ref());
    if states.any(|state| state.was_reconfigured() || state.was_repointed()) {
        all.gaps.push("The options that start the nodes. A restart applies them again, whatever CONFIG REWRITE has saved.".to_owned());
    }
    all.share_zones();
    all.compare_members();
}

/// Sets [`Node::follows`]. A replica may know its primary by a name, and the other members by its address.
fn link_replicas(nodes: &mut [Node], aliases: &Aliases) {
    let place = |member: &Member| Some((member.host.clone(), member.name.rsplit_once(':')?.1.to_owned()));
    let names: BTreeSet<String> = nodes.iter().map(|node| node.member.name.clone()).collect();
    let places: BTreeMap<_, _> =
        nodes.iter().map(|node| (place(&node.member), node.member.name.clone())).collect();
    for node in nodes {
        node.follows =
            node.info().and_then(|info| info.primary()).map(|primary| aliases.main(&primary.to_string()));
        if let Some(name) = node.follows.as_mut().filter(|name| !names.contains(*name))
            && let Some(known) = places.get(&place(&member(name, None)))
        {
            name.clone_from(known);
        }
    }
}

/// A group has one primary: that which most members name, also through a chain of replicas.
fn choose_primary(all: &mut Deployment) {
    let running = all.nodes.iter().filter(|node| node.member.is_up());
    let followed: BTreeMap<&String, &String> =
        running.map(|node| (&node.member.name, node.follows.as_ref().unwrap_or(&node.member.name))).collect();
    let root = |node| {
        std::iter::successors(Some(node), |at| followed.get(at).copied()).take(followed.len() + 1).last()
    };
    let sentinels = all.sentinels.iter().filter(|sentinel| sentinel.member.is_up());
    let named: Vec<&String> =
        followed.values().copied().filter_map(root).chain(sentinels.map(|one| &one.watch.primary)).collect();
    let primary = named
        .iter()
        .max_by_key(|one| named.iter().filter(|other| other == one).count())
        .map(|name| (*name).clone());
    all.nodes.iter_mut().for_each(|node| node.is_primary = Some(&node.member.name) == primary.as_ref());
}

fn place_in_shards(all: &mut Deployment, map: Map, aliases: &Aliases) {
    let by_name: BTreeMap<&str, &Node> = all.nodes.iter().map(|node| (&*node.member.name, node)).collect();
    let node_of = |listed: &Listed| by_name.get(&*aliases.main(&listed.address)).copied();
    // Redis and Valkey move keys to a node before it has their slot.
    let is_importing = |listed: &&Listed| {
        let info = node_of(listed).filter(|node| node.member.program != Program::Tanist).and_then(Node::info);
        listed.primary.is_none() && listed.slots.is_empty() && info.is_some_and(|info| info.keys() > 0)
    };
    let holders = map.owners().chain(map.nodes().iter().filter(is_importing));
    let shards: BTreeMap<&str, usize> = holders.map(|holder| holder.id.as_str()).zip(0..).collect();
    let place = |listed: &Listed| {
        let shard = *shards.get(listed.primary.as_deref().unwrap_or(&listed.id))?;
        Some((aliases.main(&listed.address), (shard, listed.primary.is_none())))
    };
    let places: BTreeMap<String, (usize, bool)> = map.nodes().iter().filter_map(place).collect();
    let unasked = Absence::new(Cause::Other, "it was not asked");
    let states = map.nodes().iter().map(|listed| {
        let node = node_of(listed).ok_or(&unasked)?;
        node.state.as_ref().ok_or(node.member.failure.as_ref().unwrap_or(&unasked))
    });
    all.survey = Some(Arc::new(Survey::new(map.clone(), states)));
    for mut node in std::mem::take(&mut all.nodes) {
        match places.get(&node.member.name) {
            Some(place) => {
                (node.shard, node.is_primary) = *place;
                all.nodes.push(node);
            }
            None => all.spare_nodes.push(node),
        }
    }
    let witnesses = |primary: &Node| {
        let ids = primary.state.as_ref()?.cluster.as_ref()?.info.witnesses.as_ref()?;
        Some((
            primary.shard,
            ids.iter().filter_map(|id| Some(aliases.main(&map.node(id)?.address))).collect(),
        ))
    };
    all.witnesses = all.nodes.iter().filter(|node| node.is_primary).filter_map(witnesses).collect();
}
