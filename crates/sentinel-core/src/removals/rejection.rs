//! What a sentinel does when the others reject its hellos, because an operator has removed its host (rules S-EX1 and S-EX3).
//!
//! The removed hosts can still have a primary that no notice reaches, such as one at a new address. So a rejected
//! sentinel of Tanist nodes first makes that node follow the group's primary, and only then stops monitoring the group.

use crate::failover::Abort;
use crate::group::{Group, GroupIx, Peer, PeerIx, Role};
use crate::{Level, Sentinel, timing};
use tanist_resp::Value;
use tanist_types::{Mono, RunId};

/// The reply to the hello of an excluded sentinel.
pub(crate) const EXCLUDED: &str = "EXCLUDED An operator has removed this sentinel from the group";

/// Whether this sentinel belongs to a group, according to the replies to its hellos.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Membership {
    Member,
    /// It is rejected, and its configuration may not be the group's. It names no primary, and changes nothing.
    Rejected,
    /// It is rejected, and has since heard its own configuration from the group. It only demotes other primaries.
    Leaving,
}

impl Group {
    pub(crate) fn membership(&self) -> Membership {
        let agrees = |p: &Peer| {
            p.config_epoch == self.config_epoch && p.rejects_since.is_some_and(|at| p.last_hello > at)
        };
        match self.rejected_since() {
            None => Membership::Member,
            Some(_) if self.peers.values().any(agrees) => Membership::Leaving,
            Some(_) => Membership::Rejected,
        }
    }

    fn rejected_since(&self) -> Option<Mono> {
        self.peers.values().filter_map(|p| p.rejects_since).min()
    }

    fn has_second_primary(&self) -> bool {
        self.replicas().any(|n| n.info.role == Some(Role::Primary) && !n.is_idle())
    }
}

impl Sentinel {
    /// Records whether another sentinel has accepted or rejected our hello.
    pub(crate) fn hello_answered(&mut self, g: &mut Group, ix: PeerIx, reply: &Value) {
        let Some(p) = g.peers.get_mut(&ix) else { return };
        match reply.as_error() {
            None => p.rejects_since = None,
            Some(error) if error == EXCLUDED.as_bytes() => {
                p.rejects_since.get_or_insert(self.now.mono);
                self.abort_failover(g, Abort::NotElected);
                g.repoint = None;
            }
            Some(_) => {}
        }
    }

    /// Stops monitoring a group whose sentinels have excluded this one, once nothing is left to do there. Without other
    /// groups, it continues under a new id, so that an operator can add it to the group again.
    pub(crate) fn leave_if_excluded(&mut self, id: GroupIx) {
        let Some(g) = self.groups.get(&id) else { return };
        let Some(since) = g.rejected_since() else { return };
        let is_done = g.membership() == Membership::Leaving && !g.has_second_primary();
        // Other nodes have no epochs, and would obey an outdated configuration.
        if g.is_tanist() && !is_done && self.now.mono.since(since) < timing::LEAVE_TIMEOUT {
            return;
        }
        let Some(name) = self.remove_group(id) else { return };
        self.disk.mark_critical();
        self.log(Level::Warning, format!("This sentinel was removed from {name}, and stops monitoring it"));
        if self.groups.is_empty() {
            self.me = RunId::random(&mut self.rng);
            self.log(Level::Notice, format!("This sentinel has the id {}", self.me));
        }
    }
}
