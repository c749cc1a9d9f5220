//! Fences the witnesses of a group together with its nodes. Their replies take the place of a data node that is missing.

use super::{Failover, Kind, Phase};
use crate::Sentinel;
use crate::group::{Group, PeerIx};
use crate::links::Awaiting;
use std::collections::BTreeSet;
use tanist_protocol::{NodeStatus, Promise, Refusal, WitnessFence, WitnessRecord};
use tanist_recovery::Witnesses;
use tanist_resp::Value;
use tanist_types::{Epoch, WitnessId};

/// The requests of one leader to the witnesses.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct WitnessRound {
    /// The sentinels that have not replied.
    asked: BTreeSet<PeerIx>,
    /// The leader's own witness, until its promise is durable.
    saving: Option<WitnessId>,
    replies: Vec<WitnessRecord>,
}

impl WitnessRound {
    pub(super) fn replies(&self) -> Witnesses<'_> {
        let is_open = !self.asked.is_empty() || self.saving.is_some();
        if is_open { Witnesses::Pending(&self.replies) } else { Witnesses::Replied(&self.replies) }
    }
}

impl Failover {
    /// Returns whether the `chosen` node has witnesses, and should not wait for the other data node: that has not replied,
    /// could not acknowledge anything soon, or has handed over in order to stop.
    pub(super) fn leaves_alone(&self, chosen: &NodeStatus) -> bool {
        let follows = |other: &NodeStatus| {
            let is_stopping = self.kind == Kind::Handover && other.priority != 0;
            other.voting && !other.readiness.is_loading() && !other.cannot_save() && !is_stopping
        };
        let mut others = chosen.members.iter().flatten().filter(|id| **id != chosen.node_id);
        !chosen.witnesses.is_empty()
            && !others.any(|id| self.fenced().any(|(_, other)| other.node_id == *id && follows(other)))
    }
}

impl Sentinel {
    /// Requests promises from the witnesses that the nodes have reported.
    pub(super) fn fence_witnesses(&mut self, g: &mut Group) {
        let listed =
            g.nodes.values().filter_map(|n| n.report.as_ref()).flat_map(|report| &report.status.witnesses);
        let witnesses: Vec<WitnessId> = listed.copied().collect::<BTreeSet<_>>().into_iter().collect();
        let Some(f) = g.failover.as_mut().filter(|_| !witnesses.is_empty()) else { return };
        let (epoch, fence) = (f.epoch, WitnessFence { epoch: f.epoch, leader: self.me, witnesses });
        for p in g.peers.values_mut() {
            if self.send(&mut p.link, &fence.words(), Awaiting::Fence(epoch)) && p.is_reachable() {
                f.witnesses.asked.insert(p.ix);
            }
        }
        match self.fence_witness(&fence) {
            Ok(own) => f.witnesses.saving = own.map(|record| record.id),
            Err(Refusal::Fenced(promised)) => self.fence_rejected(g, epoch, promised.epoch),
            Err(_) => {}
        }
    }

    /// Handles the reply of another sentinel.
    pub(crate) fn witness_fenced(&mut self, g: &mut Group, ix: PeerIx, epoch: Epoch, value: &Value) {
        if let Some(Refusal::Fenced(promised)) = value.as_error().and_then(Refusal::parse) {
            return self.fence_rejected(g, epoch, promised.epoch);
        }
        let Some(round) = open_round(g).filter(|(current, _)| *current == epoch).map(|(_, round)| round)
        else {
            return;
        };
        round.asked.remove(&ix);
        round.replies.extend(value.as_str().and_then(WitnessRecord::parse));
        self.check_fence(g, false);
    }

    /// Counts the leader's own witness once its promise is durable.
    pub(crate) fn own_witness_saved(&mut self, g: &mut Group) {
        let Some((epoch, round)) = open_round(g) else { return };
        let promise = Promise { epoch, leader: Some(self.me) };
        let mut saved = self.witnesses.values().filter_map(|witness| witness.durable);
        if let Some(record) =
            saved.find(|record| Some(record.id) == round.saving && record.promised == promise)
        {
            round.saving = None;
            round.replies.push(record);
            self.check_fence(g, false);
        }
    }
}

/// Returns the epoch and the round of a failover that collects promises.
fn open_round(g: &mut Group) -> Option<(Epoch, &mut WitnessRound)> {
    let f = g.failover.as_mut().filter(|f| matches!(f.phase, Phase::Fencing { .. }))?;
    Some((f.epoch, &mut f.witnesses))
}
