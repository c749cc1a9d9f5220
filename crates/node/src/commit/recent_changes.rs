//! Which keys have changes that may still be lost.
//!
//! With quorum commit a reply waits until the changes that it reveals are committed. A read of other keys must not wait
//! for them.

use crate::clients::changed_keys::{ChangedKeys, SLOTS, slot};
use tanist_types::LogPos;

/// The last changes of all keys, on a primary with quorum commit.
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
}

impl Changes {
    /// Any key may have changed before `end`.
    #[cold]
    fn of_all(end: LogPos) -> Box<Changes> {
        Box::new(Changes {
            ends: [LogPos::ZERO; SLOTS],
            end_of_all: end,
            end_of_any: end,
            is_committed: false,
        })
    }
}

impl RecentChanges {
    /// Records that the entries of the `changed` keys are in the log, which ends at `end`.
    #[inline]
    pub(crate) fn logged(&mut self, changed: &mut ChangedKeys, end: LogPos) {
        if changed.is_empty() {
            return;
        }
        let changes = self.0.get_or_insert_with(|| Changes::of_all(end));
        (changes.end_of_any, changes.is_committed) = (end, false);
        if let ChangedKeys::Slots(slots) = changed {
            slots.drain(..).for_each(|slot| changes.ends[slot] = end);
        } else {
            changes.end_of_all = end;
            *changed = ChangedKeys::Slots(Vec::new());
        }
    }

    /// Stops recording changes.
    #[inline]
    pub(crate) fn stop(&mut self, changed: &mut ChangedKeys) {
        if self.0.take().is_some() {
            *changed = ChangedKeys::Unrecorded;
        }
    }

    /// Records that the log is committed up to here.
    pub(super) fn committed(&mut self, up_to: LogPos) {
        if let Some(changes) = &mut self.0 {
            changes.is_committed = changes.end_of_any <= up_to;
        }
    }

    /// The end of the last logged change of any key, if it is committed. Then reads need not look up their keys.
    #[inline]
    pub(crate) fn last_if_committed(&self) -> Option<LogPos> {
        self.0.as_ref().filter(|changes| changes.is_committed).map(|changes| changes.end_of_any)
    }

    /// The end of the log after the last change of a key.
    #[inline]
    pub(crate) fn last(&self, key: &[u8]) -> LogPos {
        let last = |changes: &Changes| changes.ends[slot(key)].max(changes.end_of_all);
        self.0.as_deref().map_or(LogPos(u64::MAX), last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_change_of_a_key_is_known_once_it_is_logged() {
        let (mut changes, mut changed) = (RecentChanges::default(), ChangedKeys::default());
        assert_eq!(changes.last(b"a"), LogPos(u64::MAX), "nothing is known");
        assert!(!changed.is_empty());
        changes.logged(&mut changed, LogPos(10));
        changed.add(b"a");
        assert!(!changed.is_empty());
        changes.logged(&mut changed, LogPos(20));
        assert_eq!((changes.last(b"a"), changes.last(b"b")), (LogPos(20), LogPos(10)));
        changed.add_all();
        changes.logged(&mut changed, LogPos(30));
        assert_eq!((changes.last(b"a"), changes.last(b"b")), (LogPos(30), LogPos(30)));
        assert!(changed.is_empty());
        changes.stop(&mut changed);
        assert_eq!((changes.last(b"a"), changed.is_empty()), (LogPos(u64::MAX), false));
    }
}
