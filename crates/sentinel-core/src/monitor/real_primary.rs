//! Finds the real primary if the configuration names a replica, or a primary that was replaced while this
//! sentinel was not running. This sends no command to a node and starts no epoch.
//!
//! If this sentinel has never seen the configured primary in that role, it switches at once. If it has,
//! another sentinel's failover may be running, so the change must last for a while. An established primary
//! that follows a node outside the group counts as down, as in Redis, unless that node has the data of the group.

use crate::group::{DataNode, Group, NodeIx, Role};
use crate::links::Addr;
use crate::{Level, Sentinel, Subject, timing};
use std::time::Duration;
use tanist_protocol::GroupMatch;
use tanist_recovery::trust::has_data_of_group;

/// The end of the chain of replicas that begins at the configured primary.
#[derive(Clone, PartialEq, Debug)]
enum End {
    /// A node that follows no other.
    Primary(NodeIx),
    /// A node that does not respond.
    Silent(NodeIx),
    /// An address that does not belong to a node of this group.
    Unknown(Addr),
    /// None: the replicas follow each other, or one does not report its primary.
    Loop,
}

fn is_replica(n: &DataNode) -> bool {
    n.info.role == Some(Role::Replica) && !n.is_idle()
}

/// Returns the chain of replicas from the configured primary on, and its end; `None` if the configured
/// primary is not a replica.
fn chain(g: &Group) -> Option<(Vec<NodeIx>, End)> {
    let mut chain = vec![g.primary];
    let mut n = g.primary();
    if !is_replica(n) {
        return None;
    }
    loop {
        let Some(addr) = &n.info.primary else { return Some((chain, End::Loop)) };
        let Some(ix) = g.node_at(addr) else { return Some((chain, End::Unknown(addr.clone()))) };
        if chain.contains(&ix) {
            return Some((chain, End::Loop));
        }
        n = &g.nodes[&ix];
        if n.connected_run().is_none() {
            return Some((chain, End::Silent(ix)));
        }
        if !is_replica(n) {
            return Some((chain, End::Primary(ix)));
        }
        chain.push(ix);
    }
}

/// Returns whether this sentinel has seen the configured primary as a working member of the group.
fn is_established(g: &Group) -> bool {
    g.primary().confirmed_run.is_some()
}

/// Returns whether the configured primary copies a node with the id of the group. An operator has then detached that node, and
/// made it the primary by hand.
fn follows_detached_node(g: &Group) -> bool {
    let info = &g.primary().info;
    info.link_up && g.identity.sealed().zip(info.identity).is_some_and(|(own, its)| own.group == its.group)
}

/// Returns false for the primary of an epoch before that of our configuration. Only Tanist nodes report their
/// epoch.
fn is_current(g: &Group, ix: NodeIx) -> bool {
    let n = &g.nodes[&ix];
    // With quorum commit a node without a role never resumes by itself.
    let may_resume = n.is_idle() && !g.commits_by_quorum();
    !n.is_tanist() || may_resume || n.status_of_run().is_some_and(|s| s.accepted.0 >= g.config_epoch.0)
}

impl Sentinel {
    /// Returns whether the configured primary is a replica of a healthy node, or of one that will replace it
    /// in the configuration. Then it does not count as down.
    pub(crate) fn has_other_primary(&self, g: &Group) -> bool {
        let up = g.primary().info.link_up;
        match chain(g) {
            Some((_, End::Primary(ix))) => is_current(g, ix),
            Some((_, End::Silent(ix))) if is_established(g) => !up && g.nodes[&ix].detector.down(),
            Some((_, End::Silent(_) | End::Unknown(_))) => up && !is_established(g),
            Some((_, End::Loop)) | None => false,
        }
    }

    /// Switches to the real primary if the configured one is a replica.
    pub(crate) fn find_primary(&mut self, g: &mut Group) {
        let now = self.now.mono;
        if g.failover.is_some()
            || g.repoint.is_some()
            || self.in_tilt()
            || g.primary().connected_run().is_none()
        {
            return;
        }
        // ID8: that replica is about to become idle. Sentinels that start later stay with it, and all must name the same node.
        if g.has_missed_election() && g.primary().status_of_run().is_some_and(|s| !s.partners.is_empty()) {
            return;
        }
        let Some((chain, end)) = chain(g) else { return };
        let established = is_established(g);
        let vote_requested = g.ballot.was_asked(now, timing::REPAIR_DELAY);
        let settled = !established
            || !vote_requested && now.since(g.primary().placement.role_since) >= timing::REPAIR_DELAY;
        let may_move = !established || follows_detached_node(g);
        match end {
            End::Primary(ix) if settled && is_current(g, ix) => self.monitor_instead(g, ix, &chain),
            End::Silent(ix) if settled && self.is_lost(g, &chain, ix) => self.monitor_instead(g, ix, &chain),
            End::Unknown(addr) if may_move && self.embedded.is_none() && self.is_alone(g, &chain) => {
                self.try_address(g, addr)
            }
            _ => {}
        }
    }

    /// Returns whether neither this sentinel nor the last replica of the chain has reached the primary `ix`
    /// for `down-after-milliseconds`.
    fn is_lost(&self, g: &Group, chain: &[NodeIx], ix: NodeIx) -> bool {
        let (now, limit) = (self.now.mono, g.settings.down_after);
        let Some(last) = chain.last().map(|ix| &g.nodes[ix]) else { return false };
        let seconds = u64::try_from(last.info.link_down_secs).ok().map(Duration::from_secs);
        let without = seconds.unwrap_or_else(|| now.since(last.placement.role_since));
        g.nodes[&ix].detector.down() && !last.info.link_up && without >= limit
    }

    /// Returns whether all other nodes have responded, and none of them follows the configured primary.
    fn is_alone(&self, g: &Group, chain: &[NodeIx]) -> bool {
        g.replicas().filter(|n| !chain.contains(&n.ix)).all(|n| {
            let follows = n.follows(g.primary());
            n.detector.down() || n.connected_run().is_some() && !follows
        })
    }

    /// Connects to an address that only a replica has reported. It becomes the primary once it has responded.
    fn try_address(&mut self, g: &mut Group, mut addr: Addr) {
        if addr.is_name() && !self.globals.resolve_hostnames || !self.locate(g, &mut addr) {
            return;
        }
        let line = format!("The {} is a replica of {}", self.name(g, Subject::Group), addr.name(true));
        if g.node_at(&addr).is_none() && g.add_node(addr, self.now.mono).is_some() {
            self.log(Level::Warning, line);
        }
    }

    fn monitor_instead(&mut self, g: &mut Group, ix: NodeIx, chain: &[NodeIx]) {
        let addr = g.nodes[&ix].addr.clone();
        self.switch_to(g, &addr, false);
        // As in Redis, only direct replicas belong to a group; others would be reconfigured to follow the
        // primary.
        let indirect =
            |n: &&DataNode| n.ix != g.primary && n.confirmed_run.is_none() && !n.follows(g.primary());
        let in_chain = chain.iter().filter_map(|ix| g.nodes.get(ix));
        let indirect: Vec<NodeIx> = in_chain.filter(indirect).map(|n| n.ix).collect();
        for ix in indirect {
            self.remove_node(g, ix);
        }
    }

    /// Called when the configured primary counts as down. If this sentinel has never seen it up, and the
    /// other nodes already have a primary, a failover was missed: switches to that primary and returns true.
    pub(crate) fn find_successor(&mut self, g: &mut Group) -> bool {
        if is_established(g) || g.failover.is_some() || self.in_tilt() {
            return false;
        }
        let connected = || g.replicas().filter(|n| n.connected_run().is_some() && !self.is_leaving(n.ix));
        let follows = |n: &DataNode, p: &DataNode| n.info.link_up && is_replica(n) && n.follows(p);
        let is_primary = |n: &&DataNode| {
            n.info.role == Some(Role::Primary)
                && !n.is_idle()
                && is_current(g, n.ix)
                && self.group_match(g, n.info.identity, 0) != GroupMatch::Unbound
        };
        let primaries: Vec<&DataNode> = connected().filter(is_primary).collect();
        let followed = primaries.iter().find(|p| connected().any(|n| follows(n, p)));
        // B7: a replica that has lost its disk starts as a primary, too.
        let has_data = |n: &DataNode| !n.is_tanist() || n.status_of_run().is_some_and(has_data_of_group);
        let only = primaries.first().filter(|n| g.nodes.len() == 2 && has_data(n));
        let Some(ix) = followed.or(only).map(|n| n.ix) else { return false };
        self.monitor_instead(g, ix, &[]);
        true
    }
}
