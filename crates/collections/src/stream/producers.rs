//! The ids with which producers make `XADD` idempotent.
//!
//! An id is as old as its entry. Old ids are ignored at once, and removed when the next one is recorded.

use super::StreamId;
use super::trees::{forest_bytes, tree_bytes};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Approximate memory of a name without its text, in bytes.
const PER_NAME: usize = 24;

type Name = Arc<[u8]>;

/// Which ids of each producer a stream keeps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IdWindow {
    /// Those of this many seconds.
    pub seconds: u32,
    /// At most this many.
    pub ids: u32,
}

impl IdWindow {
    /// The default of the directives.
    pub const DEFAULT: IdWindow = IdWindow { seconds: 100, ids: 100 };
    /// The largest values.
    pub const MAX: IdWindow = IdWindow { seconds: 86_400, ids: 10_000 };

    /// Returns the first entry whose idempotent id still counts at the time `now`, in Unix milliseconds.
    fn start(self, now: u64) -> StreamId {
        StreamId { ms: now.saturating_sub(u64::from(self.seconds) * 1000), seq: 0 }
    }
}

/// The idempotent producers of a stream.
#[derive(Clone, PartialEq, Debug)]
pub struct Producers {
    window: IdWindow,
    /// Number of ids that were ever recorded.
    pub added: u64,
    /// Number of entries that this node has not added, because their id was recorded.
    pub duplicates: u64,
    by_name: BTreeMap<Name, Producer>,
    /// The entry, the producer and the id of all records.
    by_age: BTreeSet<(StreamId, Name, Name)>,
    text_bytes: usize,
}

#[derive(Clone, Default, PartialEq, Debug)]
struct Producer {
    entries: BTreeMap<Name, StreamId>,
    by_age: BTreeSet<(StreamId, Name)>,
}

impl Producers {
    /// Returns those of a stream that has had none.
    #[must_use]
    pub fn new(window: IdWindow) -> Producers {
        Producers {
            window,
            added: 0,
            duplicates: 0,
            by_name: BTreeMap::new(),
            by_age: BTreeSet::new(),
            text_bytes: 0,
        }
    }

    /// Returns which ids are kept.
    #[must_use]
    pub fn window(&self) -> IdWindow {
        self.window
    }

    /// Sets the window. Another one than before removes all ids.
    pub fn set_window(&mut self, window: IdWindow) {
        if window != self.window {
            *self = Producers { added: self.added, duplicates: self.duplicates, ..Producers::new(window) };
        }
    }

    /// Returns the entry that a producer has added with this id, unless that is too long before `now`.
    #[must_use]
    pub fn find(&self, producer: &[u8], id: &[u8], now: u64) -> Option<StreamId> {
        self.by_name.get(producer)?.entries.get(id).copied().filter(|entry| *entry >= self.window.start(now))
    }

    /// Records the entry of an id, and removes the ids that are outside of the window at the time `now`.
    pub fn record(&mut self, producer: &[u8], id: &[u8], entry: StreamId, now: u64) {
        // The clock of a replica may be ahead, and so may an entry.
        let start = self.window.start(now.min(entry.ms));
        while let Some((_, name, old)) = self.by_age.first().filter(|(entry, ..)| *entry < start).cloned() {
            self.remove(&name, &old);
        }
        self.remove(producer, id);
        let name = self
            .by_name
            .get_key_value(producer)
            .map_or_else(|| producer.into(), |(name, _)| Arc::clone(name));
        let id: Name = id.into();
        self.text_bytes += id.len() + if self.by_name.contains_key(producer) { 0 } else { name.len() };
        self.by_age.insert((entry, Arc::clone(&name), Arc::clone(&id)));
        let own = self.by_name.entry(name).or_default();
        own.entries.insert(Arc::clone(&id), entry);
        own.by_age.insert((entry, id));
        if let Some((_, oldest)) =
            own.by_age.first().filter(|_| own.entries.len() > self.window.ids as usize).cloned()
        {
            self.remove(producer, &oldest);
        }
        self.added = super::StreamMeta::next_count(self.added);
    }

    fn remove(&mut self, producer: &[u8], id: &[u8]) -> Option<()> {
        let name = Arc::clone(self.by_name.get_key_value(producer)?.0);
        let own = self.by_name.get_mut(producer)?;
        let (id, entry) = own.entries.remove_entry(id)?;
        own.by_age.remove(&(entry, Arc::clone(&id)));
        self.text_bytes -= id.len();
        if own.entries.is_empty() {
            self.by_name.remove(producer);
            self.text_bytes -= name.len();
        }
        self.by_age.remove(&(entry, name, id));
        Some(())
    }

    /// Iterates over the producers, each with its ids and their entries, the oldest first.
    pub fn iter(
        &self,
    ) -> impl ExactSizeIterator<Item = (&[u8], impl ExactSizeIterator<Item = (&[u8], StreamId)>)> {
        self.by_name.iter().map(|(name, own)| (&**name, own.by_age.iter().map(|(entry, id)| (&**id, *entry))))
    }

    /// Returns the numbers of producers and of ids that count at the time `now`.
    #[must_use]
    pub fn tracked(&self, now: u64) -> (usize, usize) {
        let start = self.window.start(now);
        if self.by_age.last().is_none_or(|(entry, ..)| *entry < start) {
            return (0, 0);
        }
        let (mut producers, mut ids) = (self.by_name.len(), self.by_age.len());
        for (entry, name, id) in self.by_age.iter().take_while(|(entry, ..)| *entry < start) {
            let latest = self.by_name.get(name).and_then(|own| own.by_age.last());
            producers -= usize::from(latest.is_some_and(|latest| (&latest.0, &latest.1) == (entry, id)));
            ids -= 1;
        }
        (producers, ids)
    }

    pub(super) fn allocated(&self) -> usize {
        let (producers, ids) = (self.by_name.len(), self.by_age.len());
        size_of::<Producers>()
            + tree_bytes::<(Name, Producer)>(producers)
            + tree_bytes::<(StreamId, Name, Name)>(ids)
            + 2 * forest_bytes::<(Name, StreamId)>(producers, ids)
            + (producers + ids) * PER_NAME
            + self.text_bytes
    }

    pub(super) fn effort(&self) -> usize {
        self.by_age.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn id_is_found_while_it_is_among_the_latest_of_its_producer(
            steps in prop::collection::vec((0u8..3, 0u8..5, 1u64..700), 0..60),
        ) {
            let mut producers = Producers::new(IdWindow { seconds: 2, ids: 3 });
            let (mut now, mut added) = (0, Vec::<(u8, u8, u64)>::new());
            for (producer, id, pause) in steps {
                now += pause;
                let latest = added.iter().rev().filter(|(own, ..)| *own == producer).take(3);
                let expected = latest.filter(|(_, own, at)| *own == id && at + 2000 >= now).map(|(.., at)| *at).next();
                prop_assert_eq!(producers.find(&[producer], &[id], now).map(|entry| entry.ms), expected);
                let current = || producers.iter().map(|(_, ids)| ids.filter(|(_, entry)| entry.ms + 2000 >= now).count());
                prop_assert_eq!(producers.tracked(now), (current().filter(|ids| *ids > 0).count(), current().sum::<usize>()));
                if expected.is_none() {
                    producers.record(&[producer], &[id], StreamId { ms: now, seq: 0 }, now);
                    added.push((producer, id, now));
                    prop_assert_eq!(producers.tracked(now), (producers.by_name.len(), producers.by_age.len()));
                    prop_assert_eq!(producers.text_bytes, producers.by_name.len() + producers.by_age.len());
                }
            }
        }
    }
}
