//! The load of each slot (`cluster-slot-stats-enabled`).

use std::time::Duration;
use tanist_types::{HashSlot, SlotSet};

/// What the commands for a slot have cost.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SlotLoad {
    pub(crate) cpu: Duration,
    /// Bytes of the commands, and of their output for clients, replicas and subscribers.
    pub(crate) bytes_in: u64,
    pub(crate) bytes_out: u64,
}

/// The loads of all slots; empty until the first one is counted.
#[derive(Debug, Default)]
pub(crate) struct SlotLoads(Vec<SlotLoad>);

impl SlotLoads {
    pub(crate) fn add(&mut self, slot: HashSlot, cost: SlotLoad) {
        self.0.resize(HashSlot::COUNT, SlotLoad::default());
        let load = &mut self.0[slot.index()];
        load.cpu += cost.cpu;
        load.bytes_in += cost.bytes_in;
        load.bytes_out += cost.bytes_out;
    }

    pub(crate) fn of(&self, slot: HashSlot) -> SlotLoad {
        self.0.get(slot.index()).copied().unwrap_or_default()
    }

    /// Resets the loads of slots that leave or enter this node.
    pub(crate) fn reset(&mut self, slots: &SlotSet) {
        for slot in slots.iter() {
            self.0.get_mut(slot.index()).into_iter().for_each(|load| *load = SlotLoad::default());
        }
    }
}
