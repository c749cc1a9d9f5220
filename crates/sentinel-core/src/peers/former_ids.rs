//! Removes former ids of sentinels. A sentinel that has lost its configuration file, or cannot write it,
//! generates a new id at each start. The former id never votes again, so it must not count for the majority.
//!
//! An address is no proof: running sentinels may announce the same one (that of a NAT or a balancer), and a silent one may
//! only be cut off. So only an id that has appeared after the last hello of another one is its successor, and none is at an
//! address of two ids that have run at the same time (S-AD2). The former id is removed after a silence longer than any
//! election. Until then both ids count, so that no majority shrinks while an old vote may still be valid.
//!
//! Ids also overlap in a rollout that starts the new sentinel first, and when Valkey replays old hellos in a resync. Such an id
//! is removed once it has been silent on every node (S-AD4). If it still runs, it reaches no node that it could promote, and its
//! next hello adds it again.

use super::Detour;
use crate::group::{DataNode, Group, Peer, PeerIx};
use crate::links::Addr;
use crate::{Level, Sentinel, Subject, timing};
use std::collections::BTreeSet;
use tanist_types::{Mono, RunId};

impl Peer {
    /// Returns whether it was known before another id appeared, and has been silent since.
    fn precedes(&self, appeared: Option<Mono>) -> bool {
        appeared.is_some_and(|at| self.first_hello <= appeared && self.last_hello < at + timing::LATE_HELLO)
    }
}

impl Group {
    /// S-AD2: returns the ids at `addr` that can be former ones of the sentinel `id`, which has appeared at this time.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn predecessors(&self, id: Option<RunId>, appeared: Option<Mono>, addr: &Addr) -> Vec<&Peer> {
        let has_addr = |p: &&Peer| p.lost_addr.as_ref().unwrap_or(&p.addr).same(addr);
        let mut all: Vec<&Peer> = self.peers.values().filter(has_addr).collect();
        let overlap =
            |a: &Peer, b: &Peer| a.ix != b.ix && !a.precedes(b.first_hello) && !b.precedes(a.first_hello);
        let is_shared = all.iter().any(|a| all.iter().any(|b| overlap(a, b)));
        let is_former = |p: &Peer| !is_shared && p.precedes(appeared);
        all.retain(|p| Some(p.run_id) != id && is_former(p));
        all
    }

    /// S-AD4: returns whether a sentinel does not reply, and has published on none of the nodes while their hellos arrived here.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn is_absent_from_all_nodes(&self, p: &Peer) -> bool {
        let is_absent = |n: &DataNode| {
            let silence = n.sub.link.up_since().map(|since| n.sub.last_hello.since(since.max(p.last_hello)));
            silence.is_some_and(|silence| silence >= timing::SHARED_ADDRESS_TIMEOUT)
        };
        !p.is_reachable() && self.nodes.values().all(is_absent)
    }
}

impl Sentinel {
    /// Invalidates `addr` for the predecessors of a new sentinel that has announced it: connections reach that one.
    pub(crate) fn take_over_address(&mut self, g: &mut Group, addr: &Addr) {
        let taken = g.predecessors(None, Some(self.now.mono), addr).into_iter();
        let taken: Vec<PeerIx> = taken.filter(|p| p.lost_addr.is_none()).map(|p| p.ix).collect();
        for ix in taken {
            self.event(g, Level::Notice, "+sentinel-invalid-addr", Subject::Peer(ix), "");
            if let Some(p) = g.peers.get_mut(&ix) {
                p.lost_addr = Some(p.addr.clone());
                p.addr.invalidate();
                self.reopen_link(&mut p.link);
            }
        }
    }

    /// Removes the former ids at `addr`, which the sentinel `id` has just announced: its silent predecessors, once a connection
    /// has found another sentinel there, and the ids that are absent from all nodes. `id` may be this sentinel.
    pub(crate) fn forget_former_ids(&mut self, g: &mut Group, id: RunId, addr: &Addr) {
        let now = self.now.mono;
        let appeared = match g.peer_by_id(&id) {
            Some(ix) => g.peers[&ix].first_hello,
            None => self.globals.id.is_none().then_some(self.started.mono),
        };
        let silent = |p: &Peer| now.since(p.last_hello) >= timing::FORMER_ID_TIMEOUT;
        // The sender may announce an address that it does not have, as with a copied file.
        let is_there = g.peers.values().any(|p| p.run_id == id && p.link.is_up() && p.is_identified());
        let former = g.predecessors(Some(id), appeared, addr).into_iter();
        let former = former.filter(|p| silent(p) && (is_there || p.detour != Detour::None));
        let absent = g.peers_at(addr).into_iter().filter(|ix| g.is_absent_from_all_nodes(&g.peers[ix]));
        let former: BTreeSet<PeerIx> = former.map(|p| p.ix).chain(absent).collect();
        if former.is_empty() || self.in_tilt() {
            return;
        }
        for ix in former {
            if let Some(p) = g.peers.get_mut(&ix)
                && let Some(addr) = p.lost_addr.take()
            {
                p.addr = addr;
            }
            self.event(g, Level::Notice, "-dup-sentinel", Subject::Peer(ix), "#another id has its address");
            self.remove_peer(g, ix);
        }
        self.disk.mark();
        // Fewer votes are needed now.
        self.reset_backoff(g);
    }
}
