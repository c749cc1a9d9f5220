//! Where in the log each slot has arrived, so that its subscribers get the messages that they have missed on their way.

use std::collections::BTreeMap;
use tanist_protocol::session::{HOLD, Inherit};
use tanist_types::{HashSlot, LogPos, Mono};

/// The last hand-over of a slot to this shard.
#[derive(Clone, Copy, Debug)]
struct Gain {
    generation: u32,
    /// The end of its entry.
    position: LogPos,
    at: Mono,
}

/// The hand-overs in the part of the log that this run has seen.
#[derive(Debug, Default)]
pub(crate) struct Gains(BTreeMap<HashSlot, Gain>);

impl Gains {
    /// Handles the argument of a `PING` whose entry ends at `position`.
    pub(crate) fn note(&mut self, entry: &[u8], position: LogPos, at: Mono) {
        let gain = |(slot, generation)| (slot, Gain { generation, position, at });
        self.0.extend(tanist_cluster::gained_slots(entry).map(gain));
    }

    /// Returns from where on a subscriber that follows a slot gets its messages. Returns `None` if the slot has been elsewhere
    /// in between, or no proxy can have waited for so long: any client can ask for them.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn inherits_from(&self, slot: HashSlot, request: Inherit, now: Mono) -> Option<LogPos> {
        let gain = self.0.get(&slot).filter(|gain| now.since(gain.at) < HOLD)?;
        (gain.generation == request.generation).then_some(gain.position)
    }

    /// Returns whether a slot has arrived after a position, so that another shard has some of the messages since then.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn has_arrived_after(&self, slot: HashSlot, position: LogPos) -> bool {
        self.0.get(&slot).is_some_and(|gain| gain.position > position)
    }
}
