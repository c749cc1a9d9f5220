//! Which keys have changes that may still be lost.
//!
//! With quorum commit a reply waits until the changes that it reveals are committed. A read of other keys must not wait
//! for them. Keys share slots, so a read may wait in vain, but never too little.

use foldhash::fast::FixedState;
use std::hash::BuildHasher;
use tanist_types::LogPos;

const SLOTS: usize = 1 << 13;

/// The last changes of all keys, if anything asks for them.
#[derive(Debug, Default)]
pub(crate) struct RecentChanges(Option<Box<Changes>>);

#[derive(Debug)]
struct Changes {
    /// For each slot: the end of the log after its last change.
    ends: [LogPos; SLOTS],
    /// The same for changes of all keys.
    end_of_all: LogPos,
    /// The same for any change, and whether that was committed.
    end_of_any: LogPos,
    is_committed: bool,
    /// Slots with changes whose entry is not in the log yet.
    open: Vec<usize>,
    is_all_open: bool,
}

impl RecentChanges {
    /// Begins to record changes, or stops.
    pub(crate) fn set_recorded(&mut self, is_recorded: bool) {
        let new = || Changes {
            ends: [LogPos::ZERO; SLOTS],
            end_of_all: LogPos::ZERO,
            end_of_any: LogPos::ZERO,
            is_committed: false,
            open: Vec::new(),
            // Earlier changes are not known.
            is_all_open: true,
        };
        match (&self.0, is_recorded) {
            (None, true) => self.0 = Some(Box::new(new())),
            (_, false) => self.0 = None,
            (Some(_), true) => {}
        }
    }

    /// Whether changes are recorded.
    #[inline]
    pub(crate) fn is_recorded(&self) -> bool {
        self.0.is_some()
    }

    /// Records a change of a key in any database.
    #[inline]
    pub(crate) fn add(&mut self, key: &[u8]) {
        if let Some(changes) = &mut self.0 {
            changes.open.push(slot(key));
        }
    }

    /// Records that all keys may have changed.
    pub(crate) fn add_all(&mut self) {
        if let Some(changes) = &mut self.0 {
            changes.is_all_open = true;
        }
    }

    /// Records that the entries of all changes are in the log, which ends here.
    #[inline]
    pub(crate) fn logged(&mut self, end: LogPos) {
        let Some(changes) = &mut self.0 else { return };
        if changes.is_all_open || !changes.open.is_empty() {
            (changes.end_of_any, changes.is_committed) = (end, false);
        }
        for slot in changes.open.drain(..) {
            changes.ends[slot] = end;
        }
        if std::mem::take(&mut changes.is_all_open) {
            changes.end_of_all = end;
        }
    }

    /// Records that the log is committed up to here.
    pub(crate) fn committed(&mut self, up_to: LogPos) {
        if let Some(changes) = &mut self.0 {
            changes.is_committed = changes.end_of_any <= up_to;
        }
    }

    /// The end of the last logged change of any key, if it is committed. Then reads need not look up their keys.
    #[inline]
    pub(crate) fn last_if_committed(&self) -> Option<LogPos> {
        self.0.as_ref().filter(|changes| changes.is_committed).map(|changes| changes.end_of_any)
    }

    /// Whether there are changes that are not in the log yet.
    pub(crate) fn are_open(&self) -> bool {
        self.0.as_ref().is_none_or(|changes| changes.is_all_open || !changes.open.is_empty())
    }

    /// The end of the log after the last change of a key.
    #[inline]
    pub(crate) fn last(&self, key: &[u8]) -> LogPos {
        let last = |changes: &Changes| changes.ends[slot(key)].max(changes.end_of_all);
        self.0.as_deref().map_or(LogPos(u64::MAX), last)
    }
}

fn slot(key: &[u8]) -> usize {
    FixedState::default().hash_one(key) as usize % SLOTS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_change_of_a_key_is_known_once_it_is_logged() {
        let mut changes = RecentChanges::default();
        assert_eq!(changes.last(b"a"), LogPos(u64::MAX), "nothing is known");
        changes.set_recorded(true);
        assert!(changes.are_open());
        changes.logged(LogPos(10));
        changes.add(b"a");
        assert!(changes.are_open());
        changes.logged(LogPos(20));
        changes.set_recorded(true);
        assert_eq!((changes.last(b"a"), changes.last(b"b")), (LogPos(20), LogPos(10)));
        changes.add_all();
        changes.logged(LogPos(30));
        assert_eq!((changes.last(b"a"), changes.last(b"b")), (LogPos(30), LogPos(30)));
        assert!(!changes.are_open());
    }
}
