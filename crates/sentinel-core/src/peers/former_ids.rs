//! Removes former ids of sentinels. A sentinel that has lost its configuration file, or cannot write it,
//! generates a new id at each start. The former id never votes again, so it must not count for the majority.
//!
//! A new id at a known address is no proof: two running sentinels may announce the same address (that of a
//! NAT or a service). A running sentinel sends a hello every two seconds, so an id is removed only after a
//! silence longer than any election. Until then both ids count, so that no majority shrinks while an old vote
//! may still be valid. An id that was seen running beside the other one is never removed: it may only be cut off (S-AD2).

use super::Detour;
use crate::group::{Group, Peer, PeerIx};
use crate::links::Addr;
use crate::{Level, Sentinel, Subject, timing};
use tanist_types::RunId;

impl Sentinel {
    /// Invalidates `addr` for the sentinels that have it: a new one has announced it, and connections reach
    /// that one.
    pub(crate) fn take_over_address(&mut self, g: &mut Group, addr: &Addr) {
        let taken = g.peers.values().filter(|p| p.addr.same(addr) && p.may_be_replaced());
        let taken: Vec<PeerIx> = taken.map(|p| p.ix).collect();
        for ix in taken {
            self.event(g, Level::Notice, "+sentinel-invalid-addr", Subject::Peer(ix), "");
            if let Some(p) = g.peers.get_mut(&ix) {
                p.lost_addr = Some(p.addr.clone());
                p.addr.invalidate();
                self.reopen_link(&mut p.link);
            }
        }
    }

    /// Removes silent ids with the address `addr`, which the sentinel `id` has just announced, once a connection has found
    /// another sentinel there. `id` may be this sentinel.
    pub(crate) fn forget_former_ids(&mut self, g: &mut Group, id: RunId, addr: &Addr) {
        let now = self.now.mono;
        let has_addr = |p: &Peer| p.addr.same(addr) || p.lost_addr.as_ref().is_some_and(|a| a.same(addr));
        let silent = |p: &Peer| now.since(p.last_hello) >= timing::FORMER_ID_TIMEOUT;
        // The sender may announce an address that it does not have, as with a copied file.
        let is_there = g.peers.values().any(|p| p.run_id == id && p.link.is_up() && p.is_identified());
        let is_replaced = |p: &Peer| p.may_be_replaced() && (is_there || p.detour != Detour::None);
        let former =
            g.peers.values().filter(|p| p.run_id != id && has_addr(p) && silent(p) && is_replaced(p));
        let former: Vec<PeerIx> = former.map(|p| p.ix).collect();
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
