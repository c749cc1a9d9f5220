//! A sentinel inside a node of a cluster. It watches one shard, and decides like any other sentinel.
//!
//! It discovers nothing: the map of the cluster assigns its nodes and the other sentinels. So it publishes no hello on
//! nodes, resolves no names, and stores only what it has promised.

use crate::conf::LoadedGroup;
use crate::failover::{Abort, Kind, Order};
use crate::group::{Group, GroupIx, NodeIx, PeerIx};
use crate::links::{Addr, LinkRole};
use crate::{Config, Level, LinkId, PersistId, ProcessInfo, Sentinel};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_protocol::{Address, WitnessRecord};
use tanist_types::{ConfigEpoch, Epoch, NodeId, Now, RunId};

const GROUP: GroupIx = GroupIx(0);
/// The port in addresses that consist of a node's id. Nothing connects to them.
const NO_PORT: u16 = 1;
/// The `failover-timeout`: how long a failed handover is not repeated.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(10);

/// A shard, as the map of its cluster has it. All ids are those of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Assignment {
    /// The name of its group.
    pub group: String,
    /// Its data nodes; at least one.
    pub nodes: Vec<AssignedNode>,
    /// Its primary, and the epoch in which that was promoted.
    pub primary: Option<(NodeId, Epoch)>,
    /// The other nodes that run a sentinel for it.
    pub peers: Vec<NodeId>,
    /// Whether this sentinel offers to be a witness of quorum commit.
    pub is_witness: bool,
    /// `down-after-milliseconds`
    pub down_after: Duration,
    /// `silent-after-milliseconds`
    pub silent_after: Duration,
    /// The commands that the nodes have renamed, in upper case, with their new names.
    pub renames: BTreeMap<String, String>,
}

/// A data node of a shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AssignedNode {
    /// Its id.
    pub id: NodeId,
    /// Where replicas reach it; `None` if that is unknown.
    pub address: Option<Address>,
    /// Whether it may replace its primary without an operator's request.
    pub may_take_over: bool,
}

/// The other end of a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkTarget {
    /// This data node.
    Node(NodeId),
    /// The sentinel in this node.
    Peer(NodeId),
}

/// How far a request for a failover goes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Urgency {
    /// The primary pauses writes until its successor has all of them.
    Planned,
    /// The primary need not reply.
    Forced,
    /// No majority is needed, and writes that only missing nodes have are given up.
    AcceptLoss,
    /// The request is that of the cluster, in which the primary and most voters have failed. It has no effect with quorum commit.
    Orphaned,
}

/// Returns for how long after its last contact with the primary a replica may use [`Urgency::Orphaned`].
#[must_use]
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub fn orphan_age(node_timeout: Duration) -> Duration {
    (node_timeout * 3).max(Duration::from_secs(10))
}

/// What an embedded sentinel reports to its node, instead of a configuration file and events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Report {
    /// Make these promises durable. Results in [`Input::Persisted`](crate::Input::Persisted) with this version.
    Promised(PersistId, Promises),
    /// An event that all sentinels of the shard have, or a step of a failover, as a line for the log.
    Progress(Level, String),
    /// The event with which an elected leader has aborted its failover, as a line for the log.
    Aborted(String),
}

/// What an embedded sentinel must not forget in a restart.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Promises {
    epoch: Epoch,
    voted: Epoch,
    witness: Option<WitnessRecord>,
}

impl Promises {
    /// Parses `epoch voted-epoch witness`, with `-` for no witness.
    #[must_use]
    pub fn parse(text: &str) -> Option<Promises> {
        let [epoch, voted, witness] = text.split_whitespace().collect::<Vec<_>>()[..] else { return None };
        let witness = if witness == "-" { None } else { Some(WitnessRecord::parse(witness)?) };
        Some(Promises { epoch: Epoch(epoch.parse().ok()?), voted: Epoch(voted.parse().ok()?), witness })
    }
}

impl std::fmt::Display for Promises {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let witness = self.witness.map_or("-".to_owned(), |record| record.to_string());
        write!(f, "{} {} {witness}", self.epoch, self.voted)
    }
}

/// The state that only an embedded sentinel has.
#[derive(Debug, Default)]
pub(crate) struct Embedded {
    ids: BTreeMap<NodeIx, NodeId>,
    /// The primary of the last assignment.
    primary: Option<(NodeId, Epoch)>,
    pub(crate) is_witness: bool,
}

/// A sentinel has the id of its node.
fn sentinel_id(node: NodeId) -> RunId {
    RunId::from_bytes(*node.as_bytes())
}

fn named(node: NodeId) -> Addr {
    Addr::new(&node.to_string(), NO_PORT)
}

impl AssignedNode {
    fn addr(&self) -> Addr {
        self.address.as_ref().map_or_else(|| named(self.id), |at| Addr::new(&at.host, at.port))
    }
}

impl Sentinel {
    /// Creates the sentinel in the node `own`. Its first input must be [`Input::Assigned`](crate::Input::Assigned).
    ///
    /// # Panics
    /// Never: its configuration is empty.
    #[must_use]
    pub fn embedded(own: NodeId, shard: &Assignment, stored: Promises, now: Now, seed: u64) -> Sentinel {
        let config = Config::parse("").expect("an empty configuration is valid");
        let mut sentinel = Sentinel::new(config, ProcessInfo::default(), now, seed);
        (sentinel.me, sentinel.epoch) = (sentinel_id(own), stored.epoch);
        let globals = &mut sentinel.globals;
        (globals.announce_ip, globals.announce_port) = (Some(own.to_string()), Some(NO_PORT));
        (globals.resolve_hostnames, globals.announce_hostnames) = (true, true);
        let is_primary = |node: &&AssignedNode| shard.primary.is_some_and(|(id, _)| id == node.id);
        let first = shard.nodes.iter().find(is_primary).or(shard.nodes.first());
        let (id, addr) = first.map_or((own, named(own)), |node| (node.id, node.addr()));
        let mut group = LoadedGroup::new(shard.group.clone(), addr, 1, &sentinel.timing);
        (group.leader_epoch, group.witness) = (stored.voted, stored.witness);
        (group.settings.failover_timeout, group.settings.parallel_syncs) = (FAILOVER_TIMEOUT, u32::MAX);
        sentinel.adopt_group(group);
        sentinel.embedded = Some(Embedded { ids: BTreeMap::from([(NodeIx(0), id)]), ..Embedded::default() });
        sentinel.out.clear();
        sentinel
    }

    /// Returns what the link of an embedded sentinel is to reach.
    #[must_use]
    pub fn target_of(&self, link: LinkId) -> Option<LinkTarget> {
        match *self.links.get(&link)? {
            (_, LinkRole::Command(ix) | LinkRole::Channel(ix) | LinkRole::Heartbeat(ix)) => {
                self.embedded.as_ref()?.ids.get(&ix).copied().map(LinkTarget::Node)
            }
            (_, LinkRole::Notice(_)) => None,
            (group, LinkRole::Peer(ix)) => {
                let id = self.groups.get(&group)?.peers.get(&ix)?.run_id;
                Some(LinkTarget::Peer(NodeId::from_bytes(*id.as_bytes())))
            }
        }
    }

    /// Returns the epoch in which the primary of an embedded sentinel's shard was promoted.
    #[must_use]
    pub fn primary_epoch(&self) -> Epoch {
        self.groups.get(&GROUP).map_or(Epoch::ZERO, |g| Epoch(g.config_epoch.0))
    }

    pub(crate) fn promises(&self) -> Promises {
        Promises {
            epoch: self.epoch,
            voted: self.groups.get(&GROUP).map_or(Epoch::ZERO, |g| g.ballot.vote.epoch),
            witness: self.witnesses.values().next().map(|witness| witness.record),
        }
    }

    /// Whether a node is no longer assigned to an embedded sentinel. Its entry is about to be removed.
    pub(crate) fn is_leaving(&self, ix: NodeIx) -> bool {
        self.embedded.as_ref().is_some_and(|own| !own.ids.contains_key(&ix))
    }

    /// Makes the group that of the assignment.
    pub(crate) fn assigned(&mut self, shard: &Assignment) {
        let Some(mut own) = self.embedded.take() else { return };
        own.is_witness = shard.is_witness;
        let gone = self.with_group(GROUP, |s, g| {
            s.assign_peers(g, &shard.peers);
            (g.settings.down_after, g.settings.chosen_silence) = (shard.down_after, Some(shard.silent_after));
            g.settings.renames.clone_from(&shard.renames);
            s.assign_nodes(g, &mut own, &shard.nodes)
        });
        let is_new = std::mem::replace(&mut own.primary, shard.primary) != shard.primary;
        self.embedded = Some(own);
        self.with_group(GROUP, |s, g| {
            s.assign_primary(g, shard.primary, is_new, gone.as_deref().unwrap_or_default());
            for (ix, _) in gone.into_iter().flatten() {
                g.nodes.remove(&ix).inspect(|n| n.links().into_iter().for_each(|link| s.close_link(link)));
            }
        });
    }

    fn assign_peers(&mut self, g: &mut Group, peers: &[NodeId]) {
        let ids: Vec<RunId> = peers.iter().copied().map(sentinel_id).collect();
        let gone: Vec<PeerIx> = g.peers.values().filter(|p| !ids.contains(&p.run_id)).map(|p| p.ix).collect();
        gone.into_iter().for_each(|ix| self.remove_peer(g, ix));
        for (node, id) in peers.iter().zip(ids) {
            if g.peer_by_id(&id).is_none() {
                g.add_peer(id, named(*node), self.now.mono);
            }
        }
        g.settings.quorum = u32::try_from(g.voters() / 2 + 1).unwrap_or(u32::MAX);
    }

    /// Adds the new nodes; one that has moved gets a new entry. Returns the entries that are to be removed.
    fn assign_nodes(
        &mut self,
        g: &mut Group,
        own: &mut Embedded,
        nodes: &[AssignedNode],
    ) -> Vec<(NodeIx, NodeId)> {
        let stays = |ix: &NodeIx, id: &NodeId| {
            nodes.iter().any(|node| node.id == *id && g.nodes.get(ix).is_some_and(|n| n.addr == node.addr()))
        };
        let gone: Vec<(NodeIx, NodeId)> =
            own.ids.iter().filter(|(ix, id)| !stays(ix, id)).map(|(ix, id)| (*ix, *id)).collect();
        for (ix, _) in &gone {
            self.abort_failover(g, Abort::Reset);
            g.repoint = None;
            own.ids.remove(ix);
            // Another node may have its address now.
            g.nodes.entry(*ix).and_modify(|n| n.addr.invalidate());
        }
        for node in nodes {
            let known = own.ids.iter().find(|(_, id)| **id == node.id).map(|(ix, _)| *ix);
            let Some(ix) = known.or_else(|| self.add_replica(g, node.addr())) else { continue };
            own.ids.insert(ix, node.id);
            g.nodes.entry(ix).and_modify(|n| n.may_take_over = node.may_take_over);
        }
        gone
    }

    /// Switches to the assigned primary, unless this sentinel knows a later one. A primary that is `gone` is replaced in
    /// any case.
    fn assign_primary(
        &mut self,
        g: &mut Group,
        primary: Option<(NodeId, Epoch)>,
        is_new: bool,
        gone: &[(NodeIx, NodeId)],
    ) {
        let Some(own) = &self.embedded else { return };
        let entry = |id: NodeId| own.ids.iter().find(|(_, other)| **other == id).map(|(ix, _)| *ix);
        // The leader of that epoch has not got the reply to its promotion yet.
        let is_own = |epoch| g.failover.as_ref().is_some_and(|f| f.epoch == epoch && f.target.is_some());
        let is_later = |epoch: Epoch| epoch.0 > g.config_epoch.0 || is_new && epoch.0 == g.config_epoch.0;
        let later = primary.filter(|(_, epoch)| is_later(*epoch) && !is_own(*epoch));
        let moved = gone.iter().find(|(ix, _)| *ix == g.primary);
        let stand_in = moved.and_then(|(_, id)| entry(*id).or(own.ids.keys().next().copied()));
        let Some(ix) = later.and_then(|(id, _)| entry(id)).or(stand_in) else { return };
        if let Some((_, epoch)) = later {
            g.config_epoch = ConfigEpoch(epoch.0);
            self.adopt_epoch(g, epoch);
            g.hello_at = self.now.mono;
        }
        if ix != g.primary {
            self.abort_failover(g, Abort::Superseded);
            self.switch_to(g, &g.nodes[&ix].addr.clone(), false);
        } else if g.is_odown() {
            g.outage.reelected_at = Some(self.now.mono);
        }
    }

    /// Begins a failover for the node of this sentinel, unless one is running or that node is not ready for it. Only a
    /// planned one is sure to choose that node.
    pub(crate) fn take_over(&mut self, urgency: Urgency) {
        let mut ids = self.embedded.iter().flat_map(|own| &own.ids);
        let Some((&ix, _)) = ids.find(|(_, id)| sentinel_id(**id) == self.me) else { return };
        self.with_group(GROUP, |s, g| {
            let Some(own) = g.nodes.get(&ix).filter(|n| n.may_respond() && g.failover.is_none()) else {
                return;
            };
            let is_ready = ix != g.primary && g.primary().is_reachable() && g.can_take_over(own, s.me);
            match urgency {
                Urgency::Planned if is_ready => s.start_election(g, Kind::Planned(Order::To(ix))),
                Urgency::Planned => s.ask_info(g, ix),
                Urgency::Forced => s.start_election(g, Kind::Forced),
                Urgency::AcceptLoss => s.start_election(g, Kind::AcceptLoss),
                Urgency::Orphaned
                    if g.primary().detector.down()
                        && !g.commits_by_quorum()
                        && (own.info.link_up
                            || u64::try_from(own.info.link_down_secs).is_ok_and(|seconds| {
                                seconds <= orphan_age(g.settings.down_after).as_secs()
                            }))
                        && s.now.mono >= g.candidacy.not_before =>
                {
                    g.candidacy.not_before =
                        s.now.mono + s.rng.between(FAILOVER_TIMEOUT / 5, FAILOVER_TIMEOUT / 2);
                    s.start_election(g, Kind::Orphaned);
                }
                Urgency::Orphaned => {}
            }
        });
    }
}
