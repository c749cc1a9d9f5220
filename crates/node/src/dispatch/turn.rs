//! A turn: the batches of several sessions in one step, so that they share the work at its end. That is one message to each
//! replica, one block and one sync of the append-only file, and one pass of the reply gate.
//!
//! The gate decides about the replies of each batch when that batch ends, as it does outside a turn. The rest of the node
//! sees the commands of a turn like those of one pipeline. A batch with any other output ends the step at once, so the shell
//! never gets an output that has not passed the gate.

use super::Preparation;
use super::checks::Conditions;
use crate::clients::session::SessionId;
use crate::commit::Positions;
use crate::node::Node;
use crate::output::Outputs;
use tanist_types::Now;

/// When the step of a batch ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StepEnd {
    /// Before the call returns.
    WithBatch,
    /// At the latest in [`Node::end_turn`], which the shell calls before any input other than such a batch. Only for a batch that
    /// [only uses keys](super::Preparer::only_uses_keys), since it cannot change the role or the rule of the gate.
    WithTurn,
}

/// The work that each turn causes on a primary, whatever its size.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TurnCost {
    /// A message to the replicas, and their acknowledgements.
    RoundTrip,
    /// A sync of the append-only file, and maybe that round trip.
    Sync,
}

impl Node {
    /// Prefetches the first key of each batch of a turn, so that their cache misses overlap.
    pub fn prefetch_turn<'a>(&self, batches: impl Iterator<Item = (SessionId, &'a Preparation)> + Clone) {
        // Most clients use the same database. For the others, the prefetch is merely useless.
        let Some(first) = batches.clone().next().and_then(|(id, _)| self.clients.sessions.get(id)) else {
            return;
        };
        let (db, hashes) = (self.data.db(first.db), batches.filter_map(|(_, all)| all.0.first()?.hash));
        hashes.clone().for_each(|hash| db.prefetch(hash));
        hashes.for_each(|hash| db.prefetch_entry(hash));
    }

    /// Ends the step of the batches that have run with [`StepEnd::WithTurn`].
    pub fn end_turn(&mut self, now: Now, outs: &mut Outputs) {
        self.repl.reads.is_in_turn = false;
        self.end_step(now, outs.len(), outs);
    }

    /// What the replies of the last turn wait for, if anything. Those of a larger turn would share that.
    #[must_use]
    pub fn turn_cost(&self) -> Option<TurnCost> {
        let cost = if self.log.syncs_always(&self.config) {
            Some(TurnCost::Sync)
        } else {
            self.commit.rule_of_majority().map(|_| TurnCost::RoundTrip)
        };
        cost.filter(|_| self.commit.holds_output() && !self.is_replica())
    }

    /// Like [`Node::positions`], after a batch that has run under these conditions. No acknowledgement arrives within a turn, so
    /// a majority has what it had in the last step.
    #[inline]
    pub(super) fn positions_in_turn(&self, conditions: Option<Conditions>) -> Positions {
        match self.commit.rule_of_majority().filter(|_| conditions == Some(Conditions::Quorum)) {
            Some(rule) => Positions { end: self.log.end(), rule: Some(rule) },
            None => self.positions(),
        }
    }

    /// Whether another batch may run before the step ends: the last one, which has run under these conditions, has left no
    /// output from index `first` on, and no limit must be checked again.
    #[inline]
    pub(super) fn may_continue_step(
        &self,
        conditions: Option<Conditions>,
        first: usize,
        outs: &Outputs,
    ) -> bool {
        let has_output = outs.len() > first
            || outs.has_relayed()
            || !self.proxied.unsealed.is_empty()
            || self.clients.tracking.has_changes();
        matches!(conditions, Some(Conditions::None | Conditions::Quorum))
            && !has_output
            && !self.commit.is_filled()
            && !self.repl.replicas.links.may_lag()
    }
}
