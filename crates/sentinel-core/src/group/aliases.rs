//! Keeps one entry per data node, although it may be known by a host name, an IP address and an announced
//! address.
//!
//! Two addresses with the same run id in `INFO` are one node; the entry keeps the second address as an alias.
//! If the primary's list of replicas contradicts an alias, it is removed and checked again, because addresses
//! are reused and host names move.

use super::{DataNode, Group, NodeIx};
use crate::links::Addr;
use crate::{Level, Sentinel, Subject, timing};
use tanist_types::{Mono, NodeId, RunId};

/// Another address of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Alias {
    addr: Addr,
    since: Mono,
}

impl DataNode {
    /// Returns whether `addr` is an address of this node.
    pub(crate) fn is_at(&self, addr: &Addr) -> bool {
        self.addr.same(addr) || self.aliases.iter().any(|a| a.addr.same(addr))
    }

    /// Swaps its address for this alias, unless that is a loopback address. Returns whether it has done so.
    pub(crate) fn move_to_alias(&mut self, addr: &Addr) -> bool {
        let alias = self.aliases.iter_mut().find(|alias| alias.addr.same(addr) && !addr.is_loopback());
        alias.map(|alias| std::mem::swap(&mut alias.addr, &mut self.addr)).is_some()
    }

    /// Replaces its address, which no longer works. Returns that one.
    pub(crate) fn move_to(&mut self, addr: Addr) -> Addr {
        self.aliases.retain(|alias| !alias.addr.same(&addr));
        std::mem::replace(&mut self.addr, addr)
    }

    /// Returns the run id of the connected process; `None` until it has replied to `INFO` on this connection.
    pub(crate) fn connected_run(&self) -> Option<RunId> {
        let up = self.cmd.up_since()?;
        self.run_id.filter(|_| self.poll.answered.is_some_and(|at| at >= up))
    }

    /// Returns the id that a Tanist node keeps across restarts.
    pub(crate) fn node_id(&self) -> Option<NodeId> {
        self.report.as_ref().map(|r| r.status.node_id).or(self.confirmed_node)
    }

    /// Returns whether both entries are the same process.
    pub(crate) fn is_same_run(&self, other: &DataNode) -> bool {
        self.run_id.is_some() && self.run_id == other.run_id
    }
}

impl Group {
    /// Returns the node at `addr`. The main addresses of all nodes come before their aliases.
    pub(crate) fn node_at(&self, addr: &Addr) -> Option<NodeIx> {
        let own = self.nodes.values().find(|n| n.addr.same(addr));
        own.or_else(|| self.nodes.values().find(|n| n.is_at(addr))).map(|n| n.ix)
    }

    /// Returns whether the node `ix` is certainly not the primary under another address. Only then may it be made a
    /// replica: a node that follows itself takes no writes and has no primary.
    pub(crate) fn can_follow_primary(&self, ix: NodeIx) -> bool {
        let (Some(n), p) = (self.nodes.get(&ix), self.primary()) else { return false };
        let local = |a: &Addr| a.ip().is_some_and(|ip| ip.is_loopback());
        // On another host, a loopback address means that host itself.
        let to_itself = n.addr.port() == p.addr.port() && local(&p.addr) && !local(&n.addr);
        if n.ix == p.ix || n.is_at(&p.addr) || to_itself {
            return false;
        }
        // Both processes must have been running at the same time.
        let together = p.connected_run().is_some() || p.poll.answered.is_some_and(|at| at >= n.run_since);
        n.connected_run().is_some() && !n.is_same_run(p) && together
    }

    /// Removes aliases that the primary's list of replicas contradicts: another node has that address now.
    pub(crate) fn check_aliases(&mut self, listed: &[Addr], now: Mono) {
        let primary = self.primary;
        for n in self.nodes.values_mut() {
            if n.aliases.is_empty() {
                continue;
            }
            let listed_itself = listed.iter().any(|a| n.addr.same(a));
            let wrong = listed_itself || n.ix == primary || !n.is_reachable();
            n.aliases.retain(|alias| {
                let old = now.since(alias.since) >= timing::ALIAS_CHECK_INTERVAL;
                !(old && wrong && listed.iter().any(|a| alias.addr.same(a)))
            });
        }
    }
}

impl Sentinel {
    /// Merges the entry `ix`, which has just reported its ids, with other entries of the same node. Returns false if
    /// `ix` was removed.
    pub(crate) fn merge_duplicates(&mut self, g: &mut Group, ix: NodeIx) -> bool {
        // A failover in progress refers to entries.
        if g.failover.is_some() || self.embedded.is_some() {
            return true;
        }
        let Some(n) = g.nodes.get(&ix) else { return false };
        let Some(run) = n.connected_run() else { return true };
        let id = n.status_of_run().map(|status| status.node_id);
        // After a restart of this sentinel, only the stored key shows which node has had an address.
        let key = n.status_of_run().and_then(|status| status.removal_key);
        let same = |o: &DataNode| {
            o.run_id == Some(run)
                || id.is_some() && o.node_id() == id
                || key.is_some() && o.removal_key == key
        };
        let others = g.nodes.values().filter(|o| o.ix != ix && same(o));
        let others: Vec<(NodeIx, bool)> = others.map(|o| (o.ix, o.connected_run() == Some(run))).collect();
        for (other, connected) in others {
            if connected {
                let keep = if ix == g.primary {
                    ix
                } else if other == g.primary {
                    other
                } else {
                    ix.min(other)
                };
                let removed = if keep == ix { other } else { ix };
                self.merge(g, keep, removed, true);
                if removed == ix {
                    return false;
                }
            } else if other != g.primary && !g.nodes[&other].cmd.is_up() && g.nodes[&other].detector.down() {
                // The node has moved: its former address does not respond.
                self.merge(g, ix, other, false);
            }
        }
        true
    }

    fn merge(&mut self, g: &mut Group, keep: NodeIx, removed: NodeIx, alias: bool) {
        let line = format!("The {} is the same node as", self.name(g, Subject::Node(removed)));
        self.log(Level::Notice, format!("{line} the {}", self.name(g, Subject::Node(keep))));
        let Some(removed) = self.remove_node(g, removed) else { return };
        let Some(n) = g.nodes.get_mut(&keep) else { return };
        n.confirmed_run = n.confirmed_run.or(removed.confirmed_run);
        n.confirmed_node = n.confirmed_node.or(removed.confirmed_node);
        n.aliases.extend(removed.aliases);
        if !alias {
            n.placement.moved_from = Some(removed.addr);
        } else if !removed.addr.same(&n.addr) {
            n.aliases.push(Alias { addr: removed.addr, since: self.now.mono });
        }
        let surplus = n.aliases.len().saturating_sub(timing::MAX_ALIASES);
        n.aliases.drain(..surplus);
        self.disk.mark();
    }
}
