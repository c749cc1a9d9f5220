//! Operator commands that name one member of a group by its address: `SENTINEL FORGET` and `SENTINEL FAILOVER ... TO`.

use super::{Call, Done};
use crate::core::failover::Kind;
use crate::core::group::{Group, PeerIx};
use crate::core::links::Addr;
use crate::core::{Level, Sentinel, Subject};
use tanist_resp::Reply;

pub(super) const IN_PROGRESS: &str = "INPROG Failover already in progress";
pub(super) const ABSTAINS: &str =
    "ERR This sentinel has just started, cannot save its votes and does not vote yet";

/// Returns the address in the arguments from index `at`; replies with an error if it is invalid.
fn address(call: &Call<'_>, at: usize, r: &mut Reply<'_>) -> Option<Addr> {
    let port = call.number(at + 1).and_then(|port| u16::try_from(port).ok());
    if port.is_none() {
        r.error("ERR Invalid port");
    }
    Some(Addr::new(&call.text(at), port?))
}

impl Sentinel {
    /// `SENTINEL FAILOVER <group> TO <host> <port>`: starts a planned switchover to this replica.
    pub(super) fn cmd_failover_to(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let Some(g) = self.named(call, r) else { return Done::Now };
        let Some(addr) = address(call, 4, r) else { return Done::Now };
        let target = g.node_at(&addr).filter(|ix| *ix != g.primary);
        match target {
            _ if g.failover.is_some() || self.is_failed_over_elsewhere(g) => r.error(IN_PROGRESS),
            _ if self.abstains() => r.error(ABSTAINS),
            None => r.error("ERR No replica of this group has that address"),
            _ if g.primary().detector.down() => {
                r.error("ERR The primary is down, so the replica with the most data must replace it");
            }
            Some(ix) if !g.nodes[&ix].can_take_over() => {
                r.error(
                    "NOGOODSLAVE That replica is not reachable, is not in sync, or has replica-priority 0",
                );
            }
            Some(_) => {
                let id = g.id;
                self.log(Level::Warning, format!("A client has requested a failover of '{}'", call.text(2)));
                self.with_group(id, |s, g| s.start_election(g, Kind::Planned(target)));
                r.ok();
            }
        }
        Done::Now
    }

    /// `SENTINEL FORGET <group> <host> <port>`: removes the replica or the sentinels at this address, and replies with their
    /// number. A member that still takes part in the group is discovered again.
    pub(crate) fn cmd_forget(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let Some(g) = self.named(call, r) else { return Done::Now };
        let Some(addr) = address(call, 3, r) else { return Done::Now };
        if g.failover.is_some() {
            r.error(IN_PROGRESS);
        } else if g.node_at(&addr) == Some(g.primary) {
            r.error("ERR That node is the primary");
        } else if g.primary().detector.down() {
            // A smaller majority could elect a node that lacks acknowledged writes.
            r.error("ERR The primary is down: try again when the group has a primary");
        } else {
            let removed = self.with_group(g.id, |s, g| s.forget(g, &addr)).unwrap_or(0);
            r.int(removed as i64);
            if removed > 0 {
                return Done::Saving;
            }
        }
        Done::Now
    }

    fn forget(&mut self, g: &mut Group, addr: &Addr) -> usize {
        let node = g.node_at(addr);
        if let Some(ix) = node {
            self.remove_replica(g, ix);
        }
        let at_address = g.peers.values().filter(|p| p.lost_addr.as_ref().unwrap_or(&p.addr).same(addr));
        let peers: Vec<PeerIx> = at_address.map(|p| p.ix).collect();
        for ix in &peers {
            self.event(g, Level::Warning, "-sentinel", Subject::Peer(*ix), "");
            self.remove_peer(g, *ix);
        }
        usize::from(node.is_some()) + peers.len()
    }
}
