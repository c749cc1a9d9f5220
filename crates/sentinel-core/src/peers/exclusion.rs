//! Keeps the sentinels of removed hosts out of their former group (rule S-EX1).
//!
//! A host that was down when an operator removed it still has its list of the group, and a node with old data. Its sentinel
//! would join again by its next hello, and could have that node elected. So the remaining sentinels store its id and reject
//! its hellos and its requests for votes. The rejected sentinel then stops monitoring the group. A sentinel that has never met
//! that host gets the id from the operator, through `SENTINEL SET <group> excluded`.

use crate::group::{Group, GroupIx, PeerIx};
use crate::{Level, Sentinel, Subject, timing};
use std::fmt;
use std::str::FromStr;
use tanist_resp::Value;
use tanist_types::RunId;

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

/// Returns whether another sentinel has rejected our hello with this reply.
pub(crate) fn is_exclusion(reply: &Value) -> bool {
    reply.as_error() == Some(EXCLUDED.as_bytes())
}

impl Sentinel {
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

    /// Stops monitoring a group whose sentinels have excluded this one. Without other groups, it continues under a new id,
    /// so that an operator can add it to the group again.
    pub(crate) fn leave_excluded(&mut self, id: GroupIx) {
        let Some(name) = self.remove_group(id) else { return };
        self.disk.mark_critical();
        self.log(Level::Warning, format!("This sentinel was removed from {name}, and stops monitoring it"));
        if self.groups.is_empty() {
            self.me = RunId::random(&mut self.rng);
            self.log(Level::Notice, format!("This sentinel has the id {}", self.me));
        }
    }
}
