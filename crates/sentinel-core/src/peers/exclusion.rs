//! Keeps the sentinels of removed hosts out of their former group (rule S-EX1).
//!
//! A host that was down when an operator removed it still has its list of the group, and a node with old data. Its sentinel
//! would join again by its next hello, and could have that node elected. So the remaining sentinels store its id and reject
//! its hellos and its requests for votes. A sentinel that has never met that host gets the id from the operator, through
//! `SENTINEL SET <group> excluded`.
//!
//! Removed hosts that were only cut off can still have a primary, which nobody else monitors. So a rejected sentinel of Tanist
//! nodes first makes that node follow the group's primary (rule S-EX3), and only then stops monitoring the group.

use crate::failover::Abort;
use crate::group::{Group, GroupIx, Peer, PeerIx, Role};
use crate::{Level, Sentinel, Subject, timing};
use std::fmt;
use std::str::FromStr;
use tanist_resp::Value;
use tanist_types::{Mono, RunId};

/// The reply to the hello of an excluded sentinel.
pub(crate) const EXCLUDED: &str = "EXCLUDED An operator has removed this sentinel from the group";

/// The ids of the excluded sentinels, oldest first.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Exclusions(Vec<RunId>);

impl Exclusions {
    /// Adds an id. A full list drops its oldest one.
    pub(crate) fn add(&mut self, id: RunId) {
        self.0.retain(|other| *other != id);
        if self.0.len() == timing::MAX_PEERS {
            self.0.remove(0);
        }
        self.0.push(id);
    }

    pub(crate) fn contains(&self, id: RunId) -> bool {
        self.0.contains(&id)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether these sentinels could be a majority by their own lists.
    pub(crate) fn could_elect(&self) -> bool {
        self.0.len() > 1
    }
}

impl fmt::Display for Exclusions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(ToString::to_string).collect::<Vec<_>>().join(","))
    }
}

impl FromStr for Exclusions {
    type Err = <RunId as FromStr>::Err;

    fn from_str(text: &str) -> Result<Exclusions, Self::Err> {
        let mut all = Exclusions::default();
        for id in text.split_terminator(',') {
            all.add(id.parse()?);
        }
        Ok(all)
    }
}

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

    /// Replaces the exclusions, and removes the sentinels that they name.
    pub(crate) fn set_exclusions(&mut self, g: &mut Group, all: Exclusions) -> Result<(), &'static str> {
        let named: Vec<PeerIx> = g.peers.values().filter(|p| all.contains(p.run_id)).map(|p| p.ix).collect();
        // A smaller majority could elect a node that lacks acknowledged writes.
        if !named.is_empty() && (g.failover.is_some() || g.primary().detector.down()) {
            return Err("ERR The primary is down or being replaced: try again when the group has a primary");
        }
        for ix in named {
            self.event(g, Level::Warning, "-sentinel", Subject::Peer(ix), "");
            self.remove_peer(g, ix);
        }
        g.exclusions = all;
        Ok(())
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
