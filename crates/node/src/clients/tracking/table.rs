//! Tracking table: sessions that have read each key, and sessions that track each prefix.

use super::{ChangedBy, Pending};
use crate::clients::session::SessionId;
use std::collections::{BTreeMap, BTreeSet};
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
            Readers::One(known) => *self = Readers::Many(Box::new(vec![id.min(*known), id.max(*known)])),
            Readers::Many(ids) => match ids.binary_search(&id) {
                Ok(_) => return false,
                Err(at) => ids.insert(at, id),
            },
        }

        true
    }
}

/// Approximate memory of a key in the table without its bytes and readers, including unused space.
const KEY_OVERHEAD: usize = 56;

/// Changed keys and the origin of their last change.
pub(crate) type Changes = BTreeMap<Box<[u8]>, ChangedBy>;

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
    /// The sessions that track each prefix.
    prefixes: BTreeMap<Box<[u8]>, BTreeSet<SessionId>>,
    /// The changes that are not broadcast yet, by prefix.
    changed: BTreeMap<Box<[u8]>, Changes>,
    /// Number of sessions that use tracking.
    pub(crate) clients: usize,
    /// The invalidations that have arisen while their session was running. They are sent after its command.
    pub(crate) pending: BTreeMap<SessionId, Vec<Pending>>,
}

impl Table {
    /// Whether any change of a key may have to be reported.
    #[inline]
    pub(crate) fn is_watching(&self) -> bool {
        !(self.readers.is_empty() && self.prefixes.is_empty())
    }

    #[inline]
    pub(crate) fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    #[inline]
    pub(crate) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(super) fn defer(&mut self, id: SessionId, invalidation: Pending) {
        self.pending.entry(id).or_default().push(invalidation);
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
        let mut longest = Some(key);
        // Any further prefix of the key is also one of its predecessor in the tree.
        while let Some(bound) = longest
            && let Some((prefix, _)) =
                self.prefixes.range::<[u8], _>((Bound::Unbounded, Bound::Included(bound))).next_back()
        {
            let common = prefix.iter().zip(key).take_while(|(a, b)| a == b).count();
            let is_match = common == prefix.len();
            if is_match {
                self.changed.entry(prefix.clone()).or_default().insert(key.into(), by);
            }
            longest = common.checked_sub(is_match.into()).map(|len| &key[..len]);
        }
    }

    /// Returns the changes since the last call and the sessions to notify.
    pub(super) fn take_changes(&mut self) -> Vec<(BTreeSet<SessionId>, Changes)> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        changed.filter_map(|(prefix, changes)| Some((self.prefixes.get(&prefix)?.clone(), changes))).collect()
    }

    pub(crate) fn join(&mut self, prefix: &[u8], id: SessionId) {
        self.prefixes.entry(prefix.into()).or_default().insert(id);
    }

    pub(super) fn leave(&mut self, prefix: &[u8], id: SessionId) {
        if self
            .prefixes
            .get_mut(prefix)
            .is_some_and(|listeners| listeners.remove(&id) && listeners.is_empty())
        {
            self.prefixes.remove(prefix);
            self.changed.remove(prefix);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_reaches_exactly_the_prefixes_of_its_key() {
        let words = ["", "a", "aa", "aab", "ab", "aba", "abb", "b", "ba"];
        for chosen in 0..1 << words.len() {
            let mut table = Table::default();
            let prefixes = || (0..).zip(words).filter(|(id, _)| chosen >> id & 1 == 1);
            prefixes().for_each(|(id, prefix)| table.join(prefix.as_bytes(), SessionId(id)));
            for key in words {
                table.note_change(key.as_bytes(), ChangedBy::NoClient);
                let expected =
                    prefixes().filter(|(_, prefix)| key.starts_with(prefix)).map(|(id, _)| SessionId(id));
                assert!(
                    table.take_changes().into_iter().flat_map(|(ids, _)| ids).eq(expected),
                    "{chosen:b} {key}"
                );
            }
        }
    }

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
