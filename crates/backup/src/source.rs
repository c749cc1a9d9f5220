//! The shards of a running group, cluster or single node. A group and a node count as one shard.

use std::collections::BTreeMap;

use anyhow::{Context, Result, anyhow, ensure};
use tanist_admin::observe::cluster_map;
use tanist_admin::target::{Group, Reached, Shape, Target};
use tanist_client::{Account, Client, resolve};
use tanist_observation::{Info, Listed, Map};
use tanist_topology::Kind;
use tanist_types::SlotSet;

use crate::archive::{Fingerprint, Slots};

#[derive(Clone, Debug)]
pub(crate) struct Shard {
    /// Its id; empty outside of a cluster.
    pub(crate) id: String,
    pub(crate) primary: String,
    /// That of the primary.
    pub(crate) info: Info,
    pub(crate) replicas: Vec<String>,
    /// Only in a cluster.
    pub(crate) slots: Option<Slots>,
}

impl Shard {
    /// Returns its name in messages.
    pub(crate) fn name(&self) -> String {
        if self.id.is_empty() { "the group".to_owned() } else { format!("shard {:.8}", self.id) }
    }

    /// Whether it has keys to back up, or can take some.
    pub(crate) fn serves_keys(&self) -> bool {
        self.slots.as_ref().is_none_or(|slots| !slots.own.is_empty())
    }
}

/// The deployment at one time.
#[derive(Debug)]
pub(crate) struct Layout {
    /// Its name in messages.
    pub(crate) name: String,
    pub(crate) shards: Vec<Shard>,
    /// Why the other shards with slots could not be asked.
    pub(crate) missing: Vec<anyhow::Error>,
    pub(crate) marks: Fingerprint,
    /// Whether a slot is being moved key by key.
    pub(crate) is_moving: bool,
}

impl Layout {
    /// Fails unless all shards have replied. Leaves out those without slots.
    pub(crate) fn whole(mut self) -> Result<Layout> {
        self.shards.retain(Shard::serves_keys);
        ensure!(!self.shards.is_empty() || !self.missing.is_empty(), "no node of the cluster has slots");
        self.missing.pop().map_or(Ok(self), Err)
    }

    /// Whether the same processes are the primaries of the same slots.
    pub(crate) fn has_primaries_of(&self, other: &Layout) -> bool {
        let outline = |layout: &Layout| {
            let of_shard = |shard: &Shard| (shard.info.process.run_id.clone(), shard.slots.clone());
            BTreeMap::from_iter(layout.shards.iter().map(of_shard))
        };
        outline(self) == outline(other)
    }
}

/// How the primaries are found.
enum Way {
    Sentinel(Box<Group>),
    /// By the map of the first of these nodes that replies.
    Map(Vec<String>),
    /// Among these nodes, which have no sentinels.
    Nodes(Vec<String>),
}

pub(crate) struct Source {
    target: Target,
    way: Way,
    /// The connections to the nodes that were asked last.
    connections: BTreeMap<String, Client>,
}

impl Source {
    pub(crate) fn open(mut target: Target) -> Result<Source> {
        let way = Source::way(&mut target)?;
        Ok(Source { target, way, connections: BTreeMap::new() })
    }

    /// Also makes the sentinels of a group the members of the target, so that it is found when the given member is gone.
    fn way(target: &mut Target) -> Result<Way> {
        Ok(match target.connect()? {
            Reached::Group(mut group) => {
                target.members.retain(|(kind, _)| *kind == Kind::Sentinel);
                for member in group.sentinels()?.into_iter().map(|sentinel| (Kind::Sentinel, sentinel)) {
                    target.members.extend((!target.members.contains(&member)).then_some(member));
                }
                (target.shape, target.name) = (Shape::Group, Some(group.name.clone()));
                target.sentinel_account = group.sentinel_account.clone();
                Way::Sentinel(group)
            }
            Reached::Cluster(_) => Way::Map(target.addresses(Kind::Node).cloned().collect()),
            Reached::Node(address) => Way::Nodes(vec![address]),
        })
    }

    /// Fails if the given node is a standby, whose primary would be changed instead. It must precede [`Source::layout`].
    pub(crate) fn require_no_standby(&self) -> Result<()> {
        let Way::Nodes(given) = &self.way else { return Ok(()) };
        let mut node = self.account().connect(&given[0])?;
        if let Some(primary) = node.describe()?.primary() {
            ensure!(
                node.setting("replica-observer")? != "yes",
                "{} is a standby of {primary}. Promote it first, or name that primary to replace the data of its group",
                given[0]
            );
        }
        Ok(())
    }

    pub(crate) fn account(&self) -> &Account {
        &self.target.node_account
    }

    pub(crate) fn layout(&mut self) -> Result<Layout> {
        let (name, shards, is_moving) = match &mut self.way {
            Way::Sentinel(group) => {
                let name = format!("the group {}", group.name);
                let primary = match group.primary() {
                    Ok(primary) => primary.to_string(),
                    Err(error) => {
                        self.way = Source::way(&mut self.target)?;
                        return Err(error.context("the sentinel has failed"));
                    }
                };
                (name, vec![self.shard(&primary)], false)
            }
            Way::Map(known) => {
                let map = Source::map(known, &self.target.node_account)?;
                let shards = self.shards(&map);
                ("the cluster".to_owned(), shards, map.nodes().iter().any(|node| node.is_moving))
            }
            Way::Nodes(known) => {
                let known = known.clone();
                let shard = self.primary_among(known)?;
                self.way = Way::Nodes([vec![shard.primary.clone()], shard.replicas.clone()].concat());
                (format!("the node {}", shard.primary), vec![Ok(shard)], false)
            }
        };
        let (mut found, mut missing) = (Vec::new(), Vec::new());
        shards
            .into_iter()
            .for_each(|shard| shard.map_or_else(|why| missing.push(why), |shard| found.push(shard)));
        if found.is_empty() {
            return Err(missing.pop().unwrap_or_else(|| anyhow!("the cluster has no primary")));
        }
        self.connections.retain(|address, _| found.iter().any(|shard| shard.primary == *address));
        Ok(Layout { name, marks: self.marks(&found), shards: found, missing, is_moving })
    }

    /// Returns the map of the first node that replies, and remembers the nodes in it.
    fn map(known: &mut Vec<String>, account: &Account) -> Result<Map> {
        let mut failure = anyhow!("no node is known");
        for address in known.clone() {
            match account.connect(&address).and_then(|mut node| Ok(cluster_map(&mut node, &address)?)) {
                // A node that has left the cluster has a map of its own.
                Ok(map) if !map.has_owners() => {
                    failure = anyhow!("no node in the map of {address} has slots")
                }
                Ok(map) => {
                    *known = [address]
                        .into_iter()
                        .chain(map.nodes().iter().map(|node| node.address.clone()))
                        .collect();
                    return Ok(map);
                }
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// A primary without slots is a shard too, because it may get some at any time.
    fn shards(&mut self, map: &Map) -> Vec<Result<Shard>> {
        let assigned = map.owners().fold(SlotSet::new(), |all, owner| all.union(&owner.slot_set()));
        let is_shard =
            |node: &&Listed| node.primary.is_none() && (!node.slots.is_empty() || !node.is_failing);
        let mut shard = |node: &Listed| {
            let shard = self.shard(&node.address).map(|shard| Shard {
                id: shard
                    .info
                    .identity
                    .map_or_else(|| node.id.clone(), |identity| identity.group.to_string()),
                replicas: map
                    .replicas(node)
                    .filter(|one| !one.is_failing)
                    .map(|one| one.address.clone())
                    .collect(),
                slots: Some(Slots { own: node.slot_set(), assigned: assigned.clone() }),
                ..shard
            });
            (shard.is_ok() || !node.slots.is_empty()).then_some(shard)
        };
        map.nodes().iter().filter(is_shard).filter_map(&mut shard).collect()
    }

    /// Asks these nodes, and the primaries that they name, until one is a primary.
    fn primary_among(&mut self, mut known: Vec<String>) -> Result<Shard> {
        let (mut first_failure, mut next) = (None, 0);
        while let Some(address) = known.get(next).cloned() {
            match self.shard(&address) {
                Ok(shard) => return Ok(shard),
                Err(error) => first_failure = first_failure.or(Some(error)),
            }
            let primary =
                self.describe(&address).ok().and_then(|info| info.primary()).map(|at| at.to_string());
            known.extend(primary.filter(|primary| !known.contains(primary)));
            next += 1;
        }
        Err(first_failure.unwrap_or_else(|| anyhow!("no node is known")))
    }

    fn shard(&mut self, primary: &str) -> Result<Shard> {
        let info = self.describe(primary)?;
        ensure!(info.is_primary() && !info.is_loading, "{primary} is no working primary");
        let replicas = info.replicas.iter().filter(|replica| replica.is_online && replica.address.port != 0);
        let replicas = replicas.map(|replica| replica.address.to_string()).collect();
        Ok(Shard { id: String::new(), primary: primary.to_owned(), info, replicas, slots: None })
    }

    fn describe(&mut self, address: &str) -> Result<Info> {
        if let Some(info) = self.connections.get_mut(address).and_then(|node| node.describe().ok()) {
            return Ok(info);
        }
        self.connections.remove(address);
        let mut node = self.account().connect(address)?;
        let info = node.describe().with_context(|| format!("cannot ask {address}"))?;
        self.connections.insert(address.to_owned(), node);
        Ok(info)
    }

    fn marks(&self, shards: &[Shard]) -> Fingerprint {
        let nodes = shards.iter().flat_map(|shard| [&shard.primary].into_iter().chain(&shard.replicas));
        // The name of a service stays when the addresses of all nodes change. One sentinel can have several groups.
        let given = self.target.members.first().map(|(_, address)| match &self.target.name {
            Some(name) => format!("{name} at {}", global_address(address)),
            None => global_address(address),
        });
        Fingerprint {
            groups: shards.iter().filter_map(|shard| Some(shard.info.identity?.group.to_string())).collect(),
            replication_ids: shards.iter().map(|shard| shard.info.log.end.id.clone()).collect(),
            addresses: nodes.map(|address| global_address(address)).chain(given).collect(),
        }
    }
}

/// Adds the name of this host to a loopback address, which is another node on each host.
fn global_address(address: &str) -> String {
    if !resolve(address).is_ok_and(|at| at.ip().is_loopback()) {
        return address.to_owned();
    }
    format!("{address} on {}", rustix::system::uname().nodename().to_string_lossy())
}
