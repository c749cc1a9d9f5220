//! The invariants of the sentinel's state (S-GR1), checked after every step in debug builds and in the simulator.

use crate::Sentinel;
use crate::clients::Session;
use crate::failover::Phase;
use crate::group::Group;
use crate::links::{Link, link_of};

impl Sentinel {
    /// Checks the invariants.
    ///
    /// # Errors
    /// Describes the first violation, which is a bug of the sentinel, whatever its inputs were.
    pub fn check(&self) -> Result<(), String> {
        for g in self.groups.values() {
            self.check_group(g).map_err(|what| format!("group {}: {what}", g.name))?;
        }
        for (id, (group, role)) in &self.links {
            if self.groups.get(group).and_then(|g| link_of(g, *role)?.id()) != Some(*id) {
                return Err(format!("link {id} has no owner"));
            }
        }
        let is_stuck = self.disk.has_stuck_replies() || self.sessions.all.values().any(Session::is_stuck);
        Ok(require(!is_stuck, "a queued command or reply waits for nothing")?)
    }

    fn check_group(&self, g: &Group) -> Result<(), &'static str> {
        require(g.nodes.contains_key(&g.primary), "its primary is not one of its nodes")?;
        require(g.ballot.vote.epoch <= self.epoch, "its vote is in a later epoch than the sentinel's")?;
        require(!g.is_odown() || g.primary().detector.down(), "objectively but not subjectively down")?;
        require(g.peer_by_id(&self.me).is_none(), "the sentinel is its own peer")?;
        let mut links = g.links().filter_map(Link::id);
        require(links.all(|id| self.links.contains_key(&id)), "the replies on one of its links are ignored")?;
        let Some(f) = &g.failover else { return Ok(()) };
        require(f.epoch <= self.epoch, "its failover is in a later epoch than the sentinel's")?;
        let needs_target = matches!(f.phase, Phase::Preparing { .. } | Phase::Pausing(_) | Phase::Promoting);
        require(f.target.is_some() || !needs_target, "its failover has no target")
    }
}

fn require(holds: bool, violation: &'static str) -> Result<(), &'static str> {
    if holds { Ok(()) } else { Err(violation) }
}
