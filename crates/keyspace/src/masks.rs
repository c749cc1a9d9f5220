//! The slots whose keys are exempt from some operations, because they are being moved between the shards of a cluster.

use tanist_types::{HashSlot, SlotSet};

/// See the module comment. Both sets are empty outside of a cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Masks {
    /// Their keys are not listed or counted for clients, and cause no keyspace events.
    pub hidden: SlotSet,
    /// Their keys neither expire nor are evicted. This includes the hidden slots.
    pub frozen: SlotSet,
}

impl Masks {
    /// Whether a key is in a hidden slot.
    #[inline]
    #[must_use]
    pub fn hides(&self, key: &[u8]) -> bool {
        !self.hidden.is_empty() && self.hidden.contains(HashSlot::of(key))
    }

    /// Whether a key is in a frozen slot.
    #[inline]
    #[must_use]
    pub fn freezes(&self, key: &[u8]) -> bool {
        !self.frozen.is_empty() && self.frozen.contains(HashSlot::of(key))
    }
}
