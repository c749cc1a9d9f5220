//! Adds the nodes that the primary, its predecessors, the members of quorum commit and other sentinels list, and removes replicas.

use super::places::is_foreign_member;
use super::takes_part;
use crate::group::{DataNode, Group, NodeIx, PeerIx, Role};
use crate::links::{Addr, Awaiting};
use crate::peers::usable;
use crate::{Level, Sentinel, Subject, timing};
use tanist_protocol::Address;
use tanist_resp::Value;
use tanist_types::{Mono, NodeId};

/// Whether a node that is not the primary may still have replicas from its time as one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum LeftReplicas {
    /// This sentinel has not seen it as the primary.
    #[default]
    None,
    /// They cannot connect to it before it follows its successor.
    AwaitingLink,
    /// Replicas that it lists before this time count as such. Later ones are a chain that an operator has set up.
    AwaitedUntil(Mono),
}

impl Sentinel {
    /// Adds the replicas that the primary lists.
    pub(crate) fn discover_replicas(&mut self, g: &mut Group) {
        if g.primary().info.role != Some(Role::Primary) {
            return;
        }
        g.primary_mut().placement.left_replicas = LeftReplicas::AwaitingLink;
        let listed = g.primary().info.replicas.clone();
        g.check_aliases(&listed, self.now.mono);
        for addr in &listed {
            let is_new = self.discover(g, addr.clone()).is_some();
            let is_reader = g.primary().info.readers.iter().any(|reader| reader.same(addr));
            let is_vacated = g.is_vacated(addr);
            if let Some(n) = g.node_at(addr).and_then(|ix| g.nodes.get_mut(&ix)) {
                n.is_tentative = (is_reader || is_vacated) && (is_new || n.is_tentative);
            }
            self.follow_announcement(g, addr, &listed);
        }
        // It would count for the majority of the nodes, and keep the group from being sealed.
        let has_left = |n: &&DataNode| {
            n.is_tentative && n.poll.answered.is_none() && !listed.iter().any(|addr| n.is_at(addr))
        };
        for ix in g.replicas().filter(has_left).filter(|_| !g.is_busy()).map(|n| n.ix).collect::<Vec<_>>() {
            self.remove_replica(g, ix);
            self.disk.mark();
        }
    }

    /// Adds the replicas of a former primary that has just rejoined. It may have failed before it had listed them, and they
    /// would follow it for ever, without a part in any failover.
    pub(super) fn discover_left_replicas(&mut self, g: &mut Group, ix: NodeIx) {
        let now = self.now.mono;
        let follows = |n: &DataNode| n.ix != g.primary && n.follows(g.primary());
        let has_rejoined = g.nodes.get(&ix).is_some_and(follows);
        let Some(n) = g.nodes.get_mut(&ix).filter(|_| has_rejoined) else { return };
        match n.placement.left_replicas {
            LeftReplicas::AwaitingLink if n.info.link_up => {
                n.placement.left_replicas = LeftReplicas::AwaitedUntil(now + timing::LEFT_REPLICAS_TIMEOUT);
            }
            // Also without its link, which it closes first when it shuts down.
            LeftReplicas::AwaitedUntil(end) if now < end => {}
            LeftReplicas::AwaitingLink | LeftReplicas::AwaitedUntil(_) | LeftReplicas::None => return,
        }
        let is_replica = |addr: &&Addr| !n.info.readers.iter().any(|reader| reader.same(addr));
        for addr in Vec::from_iter(n.info.replicas.iter().filter(is_replica).cloned()) {
            self.discover(g, addr);
        }
    }

    /// Adds the members of quorum commit that a node lists. The primary may fail before it has listed them as replicas,
    /// and then their votes are needed. While there is a primary, lists of other nodes may be older than its own.
    pub(super) fn discover_members(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(n) = g.nodes.get(&ix) else { return };
        let is_current = ix == g.primary && !n.detector.down() && n.info.role == Some(Role::Primary);
        // A node that replays its log shows the lists of the past.
        if n.info.loading
            || ix != g.primary && !g.primary().detector.down()
            || is_foreign_member(g, n, self.me)
        {
            return;
        }
        // A node that is not in its list has a backup or has left: the list is that of another group.
        let lists = |node: &DataNode| node.node_id().is_some_and(|id| n.info.lists_member(id));
        if !lists(n) {
            return;
        }
        // A replica that an operator has given to another group lists the members of that one, which would win our election.
        if !lists(g.primary()) && !takes_part(g, n, self.me) {
            return;
        }
        let members = n.info.members.clone();
        if is_current {
            self.remove_former_members(g);
        }
        for (id, addr) in members {
            if let Some(addr) = addr
                && g.nodes.values().all(|n| n.node_id() != Some(id))
                && let Some(n) = self.discover(g, addr).and_then(|ix| g.nodes.get_mut(&ix))
            {
                n.listed_as = (!is_current).then_some(id);
            }
        }
    }

    /// Removes a replica that has the data of another group of this sentinel, and follows its primary. Otherwise each group
    /// would take it from the other one, for which it may be the last copy.
    pub(super) fn release_moved_replica(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(n) = g.nodes.get(&ix).filter(|n| n.ix != g.primary && n.info.link_up) else { return };
        let has_joined =
            |other: &Group| n.follows(other.primary()) && g.node_at(&other.primary().addr).is_none();
        let is_member = g.primary().info.member_addresses().any(|addr| n.is_at(addr));
        if g.history.rules_out(n.info.log_id)
            && !is_member
            && !g.is_busy()
            && self.embedded.is_none()
            && self.groups.values().any(|other| has_joined(other))
        {
            self.remove_replica(g, ix);
        }
    }

    /// Removes the nodes that only an outdated list of members has named: the primary does not list them.
    fn remove_former_members(&mut self, g: &mut Group) {
        let members: Vec<NodeId> = g.primary().info.members.iter().map(|(id, _)| *id).collect();
        let mut former = Vec::new();
        for n in g.nodes.values_mut().filter(|n| n.ix != g.primary) {
            if n.listed_as.take().is_some_and(|id| !members.contains(&id)) && n.confirmed_node.is_none() {
                former.push(n.ix);
            }
        }
        former.into_iter().for_each(|ix| self.remove_replica(g, ix));
    }

    /// Asks a sentinel with the same primary for its replicas, if this one knows none and cannot ask the primary. On a
    /// replaced host, it would otherwise take the empty primary for all that is left of the group.
    pub(crate) fn ask_for_replicas(&mut self, g: &mut Group, ix: PeerIx) {
        if g.replicas().next().is_none()
            && g.primary().detector.down()
            && let Some(p) = g.peers.get_mut(&ix).filter(|p| !p.link.awaits(Awaiting::Replicas))
        {
            self.send(&mut p.link, &["SENTINEL", "REPLICAS", &g.name], Awaiting::Replicas);
        }
    }

    /// Handles the reply to [`Sentinel::ask_for_replicas`].
    pub(crate) fn replicas_listed(&mut self, g: &mut Group, list: &Value) {
        let address = |replica: &Value| {
            let text = |name| replica.field(name)?.as_str();
            Address::from_fields(text("ip")?, text("port")?)
        };
        if g.primary().detector.down() {
            self.discover_all(
                g,
                &list.as_items().into_iter().flatten().filter_map(address).collect::<Vec<_>>(),
            );
        }
    }

    /// Adds replicas at these addresses.
    pub(super) fn discover_all(&mut self, g: &mut Group, addresses: &[Address]) {
        for addr in addresses.iter().filter_map(usable) {
            if g.is_vacated(&addr) {
                self.discover_tentatively(g, addr);
            } else {
                self.discover(g, addr);
            }
        }
    }

    /// Adds a replica at this address, unless it is known. Returns the new one.
    pub(super) fn discover(&mut self, g: &mut Group, mut addr: Addr) -> Option<NodeIx> {
        if addr.is_name() && !self.globals.resolve_hostnames || self.embedded.is_some() {
            return None;
        }
        let is_new = g.node_at(&addr).is_none() && self.locate(g, &mut addr) && g.node_at(&addr).is_none();
        is_new.then(|| self.add_replica(g, addr)).flatten()
    }

    /// Adds a new replica.
    pub(crate) fn add_replica(&mut self, g: &mut Group, addr: Addr) -> Option<NodeIx> {
        let ix = g.add_node(addr, self.now.mono)?;
        self.event(g, Level::Notice, "+slave", Subject::Node(ix), "");
        self.disk.mark();
        self.reset_backoff(g);
        Some(ix)
    }

    /// Removes a replica and closes its connections.
    pub(crate) fn remove_replica(&mut self, g: &mut Group, ix: NodeIx) {
        self.event(g, Level::Warning, "-slave", Subject::Node(ix), "");
        self.remove_node(g, ix);
    }
}
