//! The keys that have changed since the last entry of the log, for reads that wait only for changes of their own keys.

use foldhash::fast::FixedState;
use std::hash::BuildHasher;

/// Number of slots. Keys share them, so a read may wait in vain, but never too little.
pub(crate) const SLOTS: usize = 1 << 13;

/// The changes that are not in the log yet.
#[derive(Debug, Default)]
pub(crate) enum ChangedKeys {
    /// Nothing needs them.
    #[default]
    Unrecorded,
    /// The slots of the keys.
    Slots(Vec<usize>),
    /// Any key may have changed.
    All,
}

impl ChangedKeys {
    /// Records a change of a key in any database.
    #[inline]
    pub(crate) fn add(&mut self, key: &[u8]) {
        if let ChangedKeys::Slots(slots) = self {
            slots.push(slot(key));
        }
    }

    /// Records that all keys may have changed.
    pub(crate) fn add_all(&mut self) {
        *self = ChangedKeys::All;
    }

    /// Whether it is certain that no key has changed.
    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, ChangedKeys::Slots(slots) if slots.is_empty())
    }
}

/// Returns the slot of a key.
pub(crate) fn slot(key: &[u8]) -> usize {
    FixedState::default().hash_one(key) as usize % SLOTS
}
