//! Checks what witnesses store and send (W31).

use std::collections::BTreeMap;
use tanist_node::QuorumStatus;
use tanist_protocol::WitnessRecord;
use tanist_types::{Epoch, LogEnd, LogPos, WitnessId};

/// The durable records of all witnesses that have existed, and what their primaries have stored.
#[derive(Debug, Default)]
pub(crate) struct Witnesses {
    durable: BTreeMap<WitnessId, WitnessRecord>,
    /// The end of the log that has counted on the primary of each epoch.
    stored: BTreeMap<Epoch, LogPos>,
}

impl Witnesses {
    /// Records the status of a primary.
    pub(super) fn note_primary(&mut self, s: &QuorumStatus<'_>) {
        let stored = self.stored.entry(s.lineage.current().epoch).or_default();
        *stored = s.counted.unwrap_or(s.end).max(*stored);
    }

    /// Checks a record that has become durable.
    pub(crate) fn saved(&mut self, new: WitnessRecord) -> Result<(), String> {
        let Some(old) = self.durable.insert(new.id, new) else { return Ok(()) };
        let keeps_promise = new.promised == old.promised || new.promised.epoch > old.promised.epoch;
        if !keeps_promise
            || new.floor < old.floor
            || new.floor != old.floor && new.floor.epoch < old.promised.epoch
        {
            return Err(format!("W31: a witness replaces {old} by {new}"));
        }
        if new.floor.pos > self.stored.get(&new.floor.epoch).copied().unwrap_or_default() {
            return Err(format!("W31: the floor of {new} is beyond what its primary has stored"));
        }
        Ok(())
    }

    /// Checks a record that a witness sends.
    pub(crate) fn revealed(&self, sent: WitnessRecord) -> Result<(), String> {
        let covers =
            |saved: &WitnessRecord| saved.promised.epoch >= sent.promised.epoch && saved.floor >= sent.floor;
        match self.durable.get(&sent.id).is_some_and(covers) {
            true => Ok(()),
            false => Err(format!("W31: a witness sends {sent}, which is not durable")),
        }
    }

    /// Whether a witness has acknowledged an entry after this position.
    pub(super) fn has_passed(&self, id: WitnessId, position: LogEnd) -> bool {
        self.durable.get(&id).is_some_and(|record| record.floor > position)
    }
}
