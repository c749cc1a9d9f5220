//! Tracking table: sessions that have read each key, and sessions that track each prefix.

use super::{ChangedBy, Pending};
use crate::clients::session::SessionId;
use std::collections::BTreeMap;
use std::ops::Bound;
use tanist_types::{HashSlot, SlotSet};

/// Sessions that have read a key. Most keys have one, which needs no allocation.
#[derive(Debug)]
enum Readers {
    One(SessionId),
    #[allow(clippy::box_collection, reason = "a word less in the table for every key")]
    Many(Box<Vec<SessionId>>),
}

impl Readers {
    fn as_slice(&self) -> &[SessionId] {
        match self {
            Readers::One(id) => std::slice::from_ref(id),
            Readers::Many(ids) => ids,
        }
    }

    /// Adds a session. Returns whether it is new.
    fn add(&mut self, id: SessionId) -> bool {
        match self {
            Readers::One(known) if *known == id => return false,
            Readers::One(known) => *self = Readers::Many(Box::new(vec![*known, id])),
            Readers::Many(ids) => match ids.binary_search(&id) {
                Ok(_) => return false,
                Err(at) => ids.insert(at, id),
            },
        }
        if let Readers::Many(ids) = self {
            ids.sort_unstable();
        }
        true
    }
}

/// Approximate memory of a key in the table without its bytes and readers, including unused space.
const KEY_OVERHEAD: usize = 56;

/// Changed keys and the origin of their last change.
pub(crate) type Changes = BTreeMap<Box<[u8]>, ChangedBy>;

#[derive(Debug, Default)]
struct Prefix {
    listeners: Vec<SessionId>,
    changes: Changes,
}

/// The search for the recorded keys of slots that have left this node.
#[derive(Debug, Default)]
struct Sweep {
    slots: SlotSet,
    /// It continues after this key.
    last: Option<Box<[u8]>>,
    /// Whether slots were added after it had begun, so that it must begin again at the end.
    is_repeated: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Table {
    sweep: Option<Sweep>,
    readers: BTreeMap<Box<[u8]>, Readers>,
    /// Total number of readers over all keys.
    items: usize,
    /// Total size of the keys in bytes.
    names: usize,
    /// Key that was last removed because the table was full.
    cursor: Box<[u8]>,
    prefixes: BTreeMap<Box<[u8]>, Prefix>,
    changed: bool,
    /// Number of sessions that use tracking.
    pub(crate) clients: usize,
    /// Invalidations for the running session, sent after its command.
    pub(crate) pending: Vec<Pending>,
}

impl Table {
    /// Whether any change of a key may have to be reported.
    #[inline]
    pub(crate) fn is_watching(&self) -> bool {
        !(self.readers.is_empty() && self.prefixes.is_empty())
    }

    #[inline]
    pub(crate) fn has_changes(&self) -> bool {
        self.changed
    }

    #[inline]
    pub(crate) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Number of keys that were read.
    pub(crate) fn keys(&self) -> usize {
        self.readers.len()
    }

    /// Total number of readers over all keys.
    pub(crate) fn items(&self) -> usize {
        self.items
    }

    /// Approximate memory of the recorded keys in bytes.
    pub(crate) fn memory(&self) -> usize {
        self.names + self.readers.len() * KEY_OVERHEAD + self.items * size_of::<SessionId>()
    }

    /// Number of tracked prefixes.
    pub(crate) fn prefixes(&self) -> usize {
        self.prefixes.len()
    }

    pub(super) fn remember(&mut self, key: &[u8], id: SessionId) {
        let added = match self.readers.get_mut(key) {
            Some(readers) => readers.add(id),
            None => {
                self.names += key.len();
                self.readers.insert(key.into(), Readers::One(id)).is_none()
            }
        };
        self.items += usize::from(added);
    }

    /// Removes a key and returns its readers, if it was recorded.
    pub(super) fn take(&mut self, key: &[u8]) -> Option<Vec<SessionId>> {
        let readers = self.readers.remove(key)?;
        self.names -= key.len();
        self.items -= readers.as_slice().len();
        Some(readers.as_slice().to_vec())
    }

    /// Removes and returns the next key in cyclic order, so that every key is removed eventually.
    pub(super) fn take_next(&mut self) -> Option<(Box<[u8]>, Vec<SessionId>)> {
        let after_cursor = (Bound::Excluded(&*self.cursor), Bound::Unbounded);
        let next = self.readers.range::<[u8], _>(after_cursor).next().or_else(|| self.readers.iter().next());
        let key = next.map(|(key, _)| key.clone())?;
        let readers = self.take(&key)?;
        self.cursor.clone_from(&key);
        Some((key, readers))
    }

    /// Has the recorded keys of these slots invalidated, in slices. Also a key that does not exist can be cached.
    pub(crate) fn begin_sweep(&mut self, slots: &SlotSet) {
        if !self.readers.is_empty() {
            let sweep = self.sweep.get_or_insert_default();
            (sweep.slots, sweep.is_repeated) = (sweep.slots.union(slots), sweep.last.is_some());
        }
    }

    #[inline]
    pub(crate) fn is_sweeping(&self) -> bool {
        self.sweep.is_some()
    }

    /// Returns the keys of the sweep's slots among the next `count` recorded ones.
    pub(super) fn next_swept(&mut self, count: usize) -> Vec<Box<[u8]>> {
        let Some(sweep) = &mut self.sweep else { return Vec::new() };
        let from = sweep.last.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let keys: Vec<&Box<[u8]>> =
            self.readers.range::<[u8], _>((from, Bound::Unbounded)).take(count).map(|(key, _)| key).collect();
        let found = keys
            .iter()
            .filter(|key| sweep.slots.contains(HashSlot::of(key)))
            .map(|key| (*key).clone())
            .collect();
        sweep.last = keys.last().map(|key| (*key).clone());
        if keys.is_empty() && !std::mem::take(&mut sweep.is_repeated) {
            self.sweep = None;
        }
        found
    }

    pub(super) fn clear(&mut self) {
        self.readers.clear();
        self.items = 0;
        self.names = 0;
    }

    /// Records a change for the sessions that track its prefix.
    pub(super) fn note_change(&mut self, key: &[u8], by: ChangedBy) {
        for (prefix, tracked) in &mut self.prefixes {
            if key.starts_with(prefix) {
                tracked.changes.insert(key.into(), by);
                self.changed = true;
            }
        }
    }

    /// Returns the changes since the last call and the sessions to notify.
    pub(super) fn take_changes(&mut self) -> Vec<(Vec<SessionId>, Changes)> {
        self.changed = false;
        let changed = self.prefixes.values_mut().filter(|p| !p.changes.is_empty());
        changed.map(|p| (p.listeners.clone(), std::mem::take(&mut p.changes))).collect()
    }

    pub(crate) fn join(&mut self, prefix: &[u8], id: SessionId) {
        let listeners = &mut self.prefixes.entry(prefix.into()).or_default().listeners;
        if !listeners.contains(&id) {
            listeners.push(id);
        }
    }

    pub(super) fn leave(&mut self, prefix: &[u8], id: SessionId) {
        if let Some(tracked) = self.prefixes.get_mut(prefix) {
            tracked.listeners.retain(|&other| other != id);
            if tracked.listeners.is_empty() {
                self.prefixes.remove(prefix);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readers_are_counted_once_per_key() {
        let mut table = Table::default();
        for (key, id) in [("a", 3), ("a", 1), ("a", 3), ("a", 2), ("b", 1), ("b", 1)] {
            table.remember(key.as_bytes(), SessionId(id));
        }
        assert_eq!((table.keys(), table.items()), (2, 4));
        assert_eq!(table.take(b"a"), Some(vec![SessionId(1), SessionId(2), SessionId(3)]));
        assert_eq!((table.keys(), table.items()), (1, 1));
        assert_eq!(table.take(b"a"), None);
        assert!(table.is_watching());
        table.take(b"b");
        assert!(!table.is_watching());
    }

    #[test]
    fn keys_are_removed_in_cyclic_order() {
        let mut table = Table::default();
        for key in ["a", "b", "c"] {
            table.remember(key.as_bytes(), SessionId(1));
        }
        let next = |table: &mut Table| table.take_next().map(|(key, _)| key[0]);
        assert_eq!((next(&mut table), next(&mut table)), (Some(b'a'), Some(b'b')));
        table.remember(b"a", SessionId(1));
        assert_eq!((next(&mut table), next(&mut table), next(&mut table)), (Some(b'c'), Some(b'a'), None));
    }
}
