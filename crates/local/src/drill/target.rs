//! The target of an experiment. Only a local group can have every fault: the others have clients of their own, whose writes
//! only a planned switchover is certain to keep.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use tanist_admin::cluster::{Cluster, Listed, Map};
use tanist_admin::failover::take_over;
use tanist_admin::observe::Depth;
use tanist_admin::switchover::Request;
use tanist_admin::target::Group;
use tanist_advice::Deployment;
use tanist_topology::Kind;

use super::{Experiment, Fault, faults};
use crate::clients::finder::Finder;
use crate::clients::running::Clients;
use crate::clients::writers::Plan;
use crate::group::{DRILLED_SLOT, Layout, LocalGroup, Member, Watcher};

/// Time limit for the reply of a local member.
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// A group, or the shard of a cluster that has the [`DRILLED_SLOT`].
pub enum Target<'a> {
    /// A group or cluster whose processes this command can end and start.
    Local(&'a mut LocalGroup, Watcher),
    /// A group that `tanist` did not start.
    Group(&'a mut Group),
    /// A cluster that `tanist` did not start.
    Cluster(&'a mut Cluster),
}

impl<'a> Target<'a> {
    /// Creates a target of a local group.
    pub fn local(group: &'a mut LocalGroup) -> Target<'a> {
        Target::Local(group, Watcher::new(REPLY_TIMEOUT))
    }

    /// Asks all members.
    pub fn observe(&self, depth: Depth) -> Result<Deployment> {
        match self {
            Target::Local(group, watcher) => Ok(watcher.observe(&group.layout, depth).deployment),
            Target::Group(group) => group.observe(depth),
            Target::Cluster(cluster) => cluster.observe(depth),
        }
    }

    pub(super) fn as_local(&mut self) -> Option<&mut LocalGroup> {
        if let Target::Local(group, _) = self { Some(group) } else { None }
    }

    /// Returns the label of the member at an address, or else that address.
    pub(super) fn label(&self, address: SocketAddr) -> String {
        let member = if let Target::Local(group, _) = self { group.layout.at(address) } else { None };
        member.map_or_else(|| address.to_string(), Member::label)
    }

    /// Starts the clients. Also returns how many of the members that they listen to can announce a failover during the fault.
    pub(super) fn start_clients(
        &mut self,
        experiment: &Experiment,
        victims: &[usize],
    ) -> Result<(Clients, usize)> {
        let clients = match self {
            Target::Local(group, _) => return start_local_clients(group, experiment, victims),
            Target::Group(group) => Clients::of_group(group, experiment.load)?,
            Target::Cluster(cluster) => {
                let map = cluster.survey()?.map;
                Clients::of_shard(cluster, &map, drilled(&map)?, experiment.load)?
            }
        };
        let announcers = clients.finder.source_count();
        Ok((clients, announcers))
    }

    /// Replaces the primary of a target that is not local, and waits until that is done.
    pub(super) fn switch_over(&mut self, limit: Duration) -> Result<()> {
        match self {
            Target::Local(..) => Ok(()),
            Target::Group(group) => group.switch_over(limit, Request::Plain).map(drop),
            Target::Cluster(cluster) => {
                let map = cluster.survey()?.map;
                let replica = map.replicas(drilled(&map)?).next().context("the shard has no replica")?;
                take_over(cluster, replica, false, limit)
            }
        }
    }
}

fn drilled(map: &Map) -> Result<&Listed> {
    map.owner(DRILLED_SLOT).with_context(|| format!("slot {DRILLED_SLOT} has no owner"))
}

/// In a partition, every second client is on the host of the first victim. The others have a host of their own, which stays
/// connected to the rest of the group.
fn start_local_clients(
    group: &LocalGroup,
    experiment: &Experiment,
    victims: &[usize],
) -> Result<(Clients, usize)> {
    let (layout, fault) = (&group.layout, experiment.fault);
    let victims = Vec::from_iter(victims.iter().map(|index| &layout.members[*index]));
    let is_hit = |member: &Member| {
        victims.iter().any(|victim| match fault {
            Fault::CutOff => layout.host(victim) == layout.host(member),
            _ => victim.addr() == member.addr(),
        })
    };
    let source = if layout.is_cluster() { Kind::Node } else { Kind::Sentinel };
    let spared = layout.members.iter().filter(|member| member.kind == source && !is_hit(member));
    let spared = Layout { members: spared.cloned().collect(), ..layout.clone() };
    // A client that asks a silent member would add its own timeout to the pause.
    let outside = Finder::of(if spared.members.is_empty() { layout } else { &spared });
    let (finder, sides) = match (fault, group.links()) {
        (Fault::CutOff, Some(links)) => {
            faults::age_links(layout);
            let inside = Finder::of(layout).at(links.site(layout.host(victims[0]))?);
            (Finder::of(layout), vec![inside, outside.at(links.site(layout.client_host())?)])
        }
        (Fault::Hang, _) => (outside, Vec::new()),
        _ => (Finder::of(layout), Vec::new()),
    };
    let slot = layout.is_cluster().then_some(DRILLED_SLOT);
    let plan = Plan::new(experiment.load, layout.password.clone()).in_slot(slot);
    Ok((Clients::start(finder, sides, plan), spared.members.len()))
}
