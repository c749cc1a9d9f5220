//! Follows a node to its new address (rules S-AD5 and S-AD6).
//!
//! The connections to a node outlast `CONFIG SET port`, so it stays healthy under an address that no client can use. A node that
//! restarts elsewhere is found through its primary, but if a majority does that, there is none.

use super::Scope;
use crate::failover::Abort;
use crate::group::{DataNode, Group, NodeIx};
use crate::links::Addr;
use crate::peers::usable;
use crate::{Level, Sentinel, Subject};
use std::net::IpAddr;
use tanist_protocol::{ListenerMove, MoveNotice, NodeRole, NodeStatus};
use tanist_recovery::trust;

/// Returns the new address of a node; `None` if this sentinel reaches it through a forwarder, whose new address is unknown.
fn after_move(addr: &Addr, ListenerMove { from, to }: ListenerMove) -> Option<Addr> {
    if addr.port() != from.port() {
        None
    } else if from.ip() == to.ip() {
        Some(addr.with_port(to.port()))
    } else {
        (addr.ip() == Some(from.ip())).then(|| Addr::new(&to.ip().to_string(), to.port()))
    }
}

impl Group {
    /// Returns whether a node has left this address. The lists of other members can be older than that.
    pub(super) fn is_vacated(&self, addr: &Addr) -> bool {
        self.nodes.values().any(|n| n.placement.moved_from.as_ref().is_some_and(|at| at.same(addr)))
    }

    /// Returns whether the primary has moved, and no election has announced that yet. Other sentinels adopt an address only with a
    /// later epoch, and the leader sends it to the replicas.
    pub(super) fn has_unannounced_move(&self) -> bool {
        self.outage.moved_in == Some(self.config_epoch)
    }
}

impl Sentinel {
    /// S-AD5: gives the entry `ix` the address of the new listener that its node has reported. The entry itself stays, because a
    /// failover may refer to it, and must not promote the node under its former address.
    pub(super) fn follow_listener(&mut self, g: &mut Group, ix: NodeIx) {
        // The map of a cluster assigns the addresses.
        let Some(n) = g.nodes.get_mut(&ix).filter(|_| self.embedded.is_none()) else { return };
        let moved = n.status_of_run().and_then(|status| status.moved);
        let Some(addr) = moved.and_then(|moved| after_move(&n.addr, moved)) else { return };
        let former = n.move_to(addr.clone());
        n.scope = Scope::default();
        n.placement.moved_from = Some(former.clone());
        // New connections show whether that address can be reached.
        if g.failover.is_none() {
            for link in [&mut n.cmd, &mut n.sub.link, &mut n.heartbeat.link] {
                self.reopen_link(link);
            }
        }
        let line =
            format!("The {} has moved there from {}", self.name(g, Subject::Node(ix)), self.address(&former));
        self.log(Level::Notice, line);
        self.disk.mark();
        if ix != g.primary {
            return self.event(g, Level::Notice, "+slave", Subject::Node(ix), "");
        }
        (g.outage.moved_in, g.hello_at) = (Some(g.config_epoch), self.now.mono);
        self.publish_switch(g, "observer", &former, &addr);
        if !g.is_tanist() && g.failover.is_none() {
            self.begin_repoint(g, ix);
        }
    }

    /// S-AD5: switches to the primary that another sentinel has `named` in our own epoch, if ours does not respond. That sentinel has
    /// seen the node move. Requests for votes name the primary, so no election could end the disagreement.
    pub(crate) fn follow_peer(&mut self, g: &mut Group, named: &Addr) {
        let (old, is_electing) = (g.primary(), g.failover.as_ref().is_none_or(|f| f.asks_votes().is_some()));
        if old.is_at(named) || !old.detector.down() || old.may_respond() || !is_electing || !g.is_tanist() {
            return;
        }
        let (old, was_never_reached) = (old.ix, old.poll.answered.is_none() && old.removal_key.is_none());
        self.discover_tentatively(g, named.clone());
        let leads = |s: &NodeStatus| {
            s.role == NodeRole::Primary && s.accepted.0 == g.config_epoch.0 && trust::has_data_of_group(s)
        };
        let node = g.node_at(named).and_then(|ix| g.nodes.get(&ix));
        if node.is_some_and(|n| n.is_reachable() && n.status_of_run().is_some_and(leads)) {
            self.abort_failover(g, Abort::Superseded);
            self.switch_to(g, named, false);
            if was_never_reached && old != g.primary {
                self.remove_replica(g, old);
            }
        }
    }

    /// Adds a node that is removed again unless it replies, or the primary lists it.
    pub(super) fn discover_tentatively(&mut self, g: &mut Group, addr: Addr) {
        if let Some(new) = self.discover(g, addr) {
            g.nodes.entry(new).and_modify(|n| n.is_tentative = true);
        }
    }

    /// S-AD5: gives a replica the address `addr`, one of those that the primary has `listed`, if it has announced its present one
    /// until now. `addr` is an alias, so the node has replied there.
    pub(super) fn follow_announcement(&mut self, g: &mut Group, addr: &Addr, listed: &[Addr]) {
        let ix = g.node_at(addr).filter(|ix| *ix != g.primary && g.failover.is_none());
        let Some(n) = ix.and_then(|ix| g.nodes.get_mut(&ix)) else { return };
        let was_announced = n.placement.listed_at.replace(addr.clone()).is_some_and(|at| at.same(&n.addr));
        if was_announced && !listed.iter().any(|at| at.same(&n.addr)) && n.move_to_alias(addr) {
            n.scope = Scope::default();
            let ix = n.ix;
            self.event(g, Level::Notice, "+slave", Subject::Node(ix), "");
            self.disk.mark();
        }
    }

    /// S-AD6: adds the address in the notice of a node that is down. Returns whether a node of the group has sent it.
    ///
    /// The old entry stays until the node has replied at the new address.
    pub(crate) fn notice_of_move(&mut self, g: &mut Group, notice: &MoveNotice, source: IpAddr) -> bool {
        let is_sender = |n: &&DataNode| n.removal_key.is_some_and(|key| notice.is_from(key, self.me));
        let senders = Vec::from_iter(g.nodes.values().filter(is_sender));
        let is_known = !senders.is_empty();
        if is_known
            && senders.iter().all(|n| n.detector.down() && !n.may_respond())
            && let Some(addr) = usable(&notice.address(source))
        {
            self.discover_tentatively(g, addr);
        }
        is_known
    }
}
