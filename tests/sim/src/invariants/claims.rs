//! Compares what data nodes and sentinels report with what they did before: acknowledgements, votes and
//! claims.

use super::Seen;
use crate::client::COPIED_EPOCH;
use crate::net::HostId;
use std::collections::{BTreeMap, BTreeSet};
use tanist_replication::LogEnd;
use tanist_types::{Epoch, LogPos, ReplId, RunId};

/// The reports so far.
#[derive(Debug, Default)]
pub(super) struct Claims {
    /// The highest log position of each data node: acknowledged as a replica, or reached as a primary with
    /// replicas.
    highest: BTreeMap<HostId, LogEnd>,
    /// The highest position that each data node has reported as durable.
    durable: BTreeMap<HostId, LogEnd>,
    /// Histories of which a replica has acknowledged a part. Only for these, the primary's own log counts
    /// too.
    shared: BTreeSet<ReplId>,
    /// Epoch of each history, and the position of its marker.
    markers: BTreeMap<ReplId, (Epoch, LogPos)>,
    /// Run and epoch in which each data node was primary, if it has not followed another one since.
    last_primary: BTreeMap<HostId, (RunId, Epoch)>,
    /// Epoch of the last durable vote of each sentinel.
    durable_votes: BTreeMap<HostId, u64>,
    /// The data nodes that may restart with older files than they have written.
    pub(super) diverged: BTreeSet<HostId>,
    /// Whether acknowledged writes may be lost.
    pub(super) loss_allowed: bool,
    /// Whether failovers need no majority of the nodes.
    pub(super) is_best_effort: bool,
    /// With quorum commit, a primary acknowledges only what others have, too.
    pub(super) commits: bool,
}

impl Claims {
    /// Checks and records an acknowledgement by a data node.
    pub(super) fn acknowledges(&mut self, id: HostId, s: &Seen, to: LogPos) -> Result<(), String> {
        if to > s.end.pos {
            return Err(format!("W15: {id} acknowledges {to} and has {s:?}"));
        }
        self.shared.insert(s.history);
        if to > LogPos::ZERO {
            self.counts(id, LogEnd { pos: to, ..s.end });
        }
        Ok(())
    }

    /// Records that others may rely on a data node's log up to here.
    pub(super) fn counts(&mut self, id: HostId, end: LogEnd) {
        // R4: a replica acknowledges a copied snapshot before the marker that lowers its epoch.
        let end = if end.epoch == COPIED_EPOCH { LogEnd { epoch: Epoch::ZERO, ..end } } else { end };
        let highest = self.highest.entry(id).or_insert(end);
        *highest = end.max(*highest);
    }

    pub(super) fn lost_data(&mut self, id: HostId) {
        self.durable.remove(&id);
    }

    /// Records that a data node has the log on its disk up to a position.
    pub(super) fn reports_durable(&mut self, id: HostId, s: &Seen, to: LogPos) {
        // Entries before the marker are of an earlier epoch.
        let begin = self.markers.get(&s.history).map(|(_, marker)| *marker);
        if begin.is_some_and(|begin| to > begin) || s.end.epoch == Epoch::ZERO {
            let has = LogEnd { pos: to, ..s.end };
            let durable = self.durable.entry(id).or_insert(has);
            *durable = has.max(*durable);
        }
    }

    /// Checks that a restarted data node has everything that it reported as durable.
    pub(super) fn check_restart(&self, id: HostId, end: LogEnd) -> Result<(), String> {
        match self.durable.get(&id) {
            Some(durable) if end < *durable && !self.diverged.contains(&id) => {
                Err(format!("W21: {id} starts with a log to {end:?} and had reported {durable:?} as durable"))
            }
            _ => Ok(()),
        }
    }

    /// Checks a data node's new status against the previous one.
    pub(super) fn check_node(&mut self, id: HostId, s: &Seen, before: Option<&Seen>) -> Result<(), String> {
        if s.leads {
            self.last_primary.insert(id, (s.run, s.accepted));
            // While a node waits for its promotion, its log does not grow.
            if let Some(before) = before.filter(|b| b.run == s.run && b.history != s.history && !b.leads) {
                self.markers.entry(s.history).or_insert((s.accepted, before.end.pos));
            }
            if self.shared.contains(&s.history) && !self.commits {
                self.counts(id, s.end);
            }
        } else if s.follows {
            self.last_primary.remove(&id);
        }
        if !s.votes && self.commits {
            // It has given up its data for that of a primary.
            self.durable.remove(&id);
        }
        if let Some(b) =
            before.filter(|b| b.run == s.run && b.history != s.history && !b.follows && !s.follows)
            && s.end.epoch == b.accepted
            && !self.markers.contains_key(&s.history)
        {
            // It was promoted and fenced in one step.
            self.last_primary.insert(id, (s.run, b.accepted));
        }
        // R7: a restarted primary has copied back what a replica has. Its own end may have reached none.
        if self.is_best_effort && s.is_idle && s.votes && before.is_some_and(|b| b.run == s.run && !b.votes) {
            self.highest.insert(id, s.end);
        }
        self.check_vote(id, s)?;
        self.check_marker(id, s)?;
        match s.claims {
            Some(epoch) if self.last_primary.get(&id) != Some(&(s.run, epoch)) => {
                Err(format!("W17: {id} claims to have been the primary of epoch {epoch} all along"))
            }
            _ => Ok(()),
        }
    }

    fn check_vote(&self, id: HostId, s: &Seen) -> Result<(), String> {
        match self.highest.get(&id) {
            Some(highest) if s.votes && s.end < *highest && !self.loss_allowed => {
                Err(format!("W15: {id} votes with a log to {:?} and has acknowledged {highest:?}", s.end))
            }
            _ => Ok(()),
        }
    }

    fn check_marker(&self, id: HostId, s: &Seen) -> Result<(), String> {
        match self.markers.get(&s.history) {
            Some((epoch, marker)) if s.end.epoch != *epoch || s.end.pos <= *marker => Err(format!(
                "W16: {id} is at {:?} of history {}, whose marker of epoch {epoch} is at {marker}",
                s.end, s.history
            )),
            _ => Ok(()),
        }
    }

    /// Records that a primary has ended whose state file may lack its epoch. Its floor cannot cover that epoch.
    pub(super) fn forgot_epoch(&mut self, id: HostId) {
        self.highest.remove(&id);
    }

    /// Records that a data node has lost its disk.
    pub(super) fn wiped(&mut self, id: HostId) {
        self.highest.remove(&id);
        self.durable.remove(&id);
    }

    /// Records a durable vote of a sentinel.
    pub(super) fn record_durable_vote(&mut self, id: HostId, epoch: u64) {
        let last = self.durable_votes.entry(id).or_default();
        *last = epoch.max(*last);
    }

    /// Checks that a revealed vote is durable.
    pub(super) fn check_revealed_vote(&mut self, id: HostId, epoch: u64) -> Result<(), String> {
        let last = self.durable_votes.get(&id).copied().unwrap_or_default();
        if last >= epoch {
            return Ok(());
        }
        Err(format!("W4: {id} reveals a vote in epoch {epoch}, but its last durable vote is of epoch {last}"))
    }
}
