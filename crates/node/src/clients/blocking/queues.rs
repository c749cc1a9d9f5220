//! One queue of blocked sessions per key, in the order in which they blocked.
//!
//! Queues are stored in a slab, and waiters refer to them by index, so that each key is stored once.

use super::Rivals;
use crate::clients::session::SessionId;
use hashbrown::{DefaultHashBuilder, HashTable};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;
use std::ops::Bound::{Excluded, Unbounded};
use tanist_protocol::session::Place;
use tanist_types::DbIndex;

/// Vector with stable indexes that reuses the indexes of removed values.
#[derive(Debug)]
struct Slab<T> {
    values: Vec<Option<T>>,
    free: Vec<u32>,
}

impl<T> Default for Slab<T> {
    fn default() -> Slab<T> {
        Slab { values: Vec::new(), free: Vec::new() }
    }
}

impl<T> Slab<T> {
    fn add(&mut self, value: T) -> u32 {
        if let Some(number) = self.free.pop() {
            self.values[number as usize] = Some(value);
            return number;
        }
        self.values.push(Some(value));
        (self.values.len() - 1) as u32
    }

    fn take(&mut self, number: u32) -> Option<T> {
        let value = self.values.get_mut(number as usize)?.take()?;
        self.free.push(number);
        Some(value)
    }

    fn get(&self, number: u32) -> Option<&T> {
        self.values.get(number as usize)?.as_ref()
    }

    fn get_mut(&mut self, number: u32) -> Option<&mut T> {
        self.values.get_mut(number as usize)?.as_mut()
    }

    fn len(&self) -> usize {
        self.values.len() - self.free.len()
    }

    fn iter(&self) -> impl Iterator<Item = (u32, &T)> {
        self.values.iter().enumerate().filter_map(|(i, value)| Some((i as u32, value.as_ref()?)))
    }
}

/// Index of a queue. It may be reused after the queue is removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct QueueId(u32);

/// A session in a queue. A resumed one brings its place from an earlier primary, so it need not be the last.
pub(super) type Entry = (Place, SessionId);

/// What a queue stores about a session.
#[derive(Debug)]
struct Member {
    /// It also waits for the deletion of the key.
    wake_on_delete: bool,
    rivals: Option<Rivals>,
    /// Its command must run again, although that of an earlier rival may find nothing.
    is_due: bool,
}

#[derive(Debug, Default)]
struct Queue {
    db: DbIndex,
    key: Box<[u8]>,
    /// The sessions whose commands run again when the key is ready.
    front: BTreeMap<Entry, Member>,
    /// The others: they have an earlier rival, and are not due.
    back: BTreeMap<Entry, Member>,
    /// The sessions of both that have rivals. No set is empty.
    lines: BTreeMap<Rivals, BTreeSet<Entry>>,
    /// Number of sessions that also wait for the deletion of the key.
    wants_delete: usize,
    /// Whether the queue is in the list of ready keys.
    ready: bool,
}

impl Queue {
    fn first_of(&self, rivals: Option<&Rivals>) -> Option<Entry> {
        self.lines.get(rivals?)?.first().copied()
    }

    fn take(&mut self, entry: Entry) -> Option<Member> {
        self.front.remove(&entry).or_else(|| self.back.remove(&entry))
    }

    /// Stores a session in the part to which it belongs now.
    fn put(&mut self, entry: Entry, member: Member) {
        let is_first = self.first_of(member.rivals.as_ref()).is_none_or(|first| first == entry);
        let part = if is_first || member.is_due { &mut self.front } else { &mut self.back };
        part.insert(entry, member);
    }

    /// Moves a session that has become the first of its line, or no longer is.
    fn reassign(&mut self, entry: Option<Entry>) {
        if let Some(entry) = entry
            && let Some(member) = self.take(entry)
        {
            self.put(entry, member);
        }
    }

    fn add(&mut self, entry: Entry, member: Member) {
        let former_first = self.first_of(member.rivals.as_ref());
        if let Some(rivals) = &member.rivals {
            self.lines.entry(rivals.clone()).or_default().insert(entry);
        }
        self.put(entry, member);
        self.reassign(former_first.filter(|first| entry < *first));
    }

    fn remove(&mut self, entry: Entry) -> Option<Member> {
        let member = self.take(entry)?;
        if let Some(rivals) = &member.rivals
            && self.lines.get_mut(rivals).is_some_and(|line| line.remove(&entry) && line.is_empty())
        {
            self.lines.remove(rivals);
        }
        self.reassign(self.first_of(member.rivals.as_ref()));
        Some(member)
    }
}

#[derive(Debug, Default)]
pub(super) struct Queues {
    hasher: DefaultHashBuilder,
    by_key: HashTable<u32>,
    queues: Slab<Queue>,
    /// Number of queues with entries that also wait for the deletion of the key.
    wake_on_delete: usize,
}

impl Queues {
    /// Number of keys on which sessions are blocked.
    pub(super) fn len(&self) -> usize {
        self.queues.len()
    }

    /// Number of keys with sessions that also wait for their deletion.
    pub(super) fn len_wake_on_delete(&self) -> usize {
        self.wake_on_delete
    }

    fn hash(&self, db: DbIndex, key: &[u8]) -> u64 {
        self.hasher.hash_one((db, key))
    }

    /// Returns the queue of a key, if any session is blocked on it.
    pub(super) fn find(&self, db: DbIndex, key: &[u8]) -> Option<QueueId> {
        let is = |&number: &u32| self.queues.get(number).is_some_and(|q| q.db == db && *q.key == *key);
        self.by_key.find(self.hash(db, key), is).copied().map(QueueId)
    }

    /// Adds a session to the key's queue. Returns `None` if it is there already: the command named the key twice.
    pub(super) fn join(
        &mut self,
        db: DbIndex,
        key: &[u8],
        entry: Entry,
        wake_on_delete: bool,
        rivals: Option<&Rivals>,
    ) -> Option<QueueId> {
        let new = || Queue { db, key: key.into(), ..Queue::default() };
        let id = self.find(db, key).unwrap_or_else(|| self.add(new()));
        let queue = self.queues.get_mut(id.0)?;
        if queue.front.contains_key(&entry) || queue.back.contains_key(&entry) {
            return None;
        }
        queue.add(entry, Member { wake_on_delete, rivals: rivals.cloned(), is_due: false });
        self.wake_on_delete += usize::from(wake_on_delete && queue.wants_delete == 0);
        queue.wants_delete += usize::from(wake_on_delete);
        Some(id)
    }

    fn add(&mut self, queue: Queue) -> QueueId {
        let hash = self.hash(queue.db, &queue.key);
        let number = self.queues.add(queue);
        let (queues, hasher) = (&self.queues, &self.hasher);
        self.by_key.insert_unique(hash, number, |&number| {
            queues.get(number).map_or(0, |q| hasher.hash_one((q.db, &*q.key)))
        });
        QueueId(number)
    }

    /// Removes an entry, and its queue if it was the last one.
    pub(super) fn leave(&mut self, id: QueueId, entry: Entry) {
        let Some(queue) = self.queues.get_mut(id.0) else { return };
        let Some(Member { wake_on_delete, .. }) = queue.remove(entry) else { return };
        queue.wants_delete -= usize::from(wake_on_delete);
        self.wake_on_delete -= usize::from(wake_on_delete && queue.wants_delete == 0);
        if queue.front.is_empty() {
            self.remove(id);
        }
    }

    fn remove(&mut self, id: QueueId) {
        let Some(queue) = self.queues.take(id.0) else { return };
        let hash = self.hash(queue.db, &queue.key);
        if let Ok(entry) = self.by_key.find_entry(hash, |&number| number == id.0) {
            entry.remove();
        }
    }

    /// Returns the entry of a queue that follows `last`, or its first one. It skips those with an earlier rival unless `all`.
    pub(super) fn next(&self, id: QueueId, last: Option<Entry>, all: bool) -> Option<Entry> {
        let (queue, later) = (self.queues.get(id.0)?, (last.map_or(Unbounded, Excluded), Unbounded));
        let parts = [&queue.front].into_iter().chain(all.then_some(&queue.back));
        parts.filter_map(|part| part.range(later).next()).map(|(entry, _)| *entry).min()
    }

    /// Sets whether the command of a session must run again regardless of its rivals.
    pub(super) fn set_due(&mut self, id: QueueId, entry: Entry, is_due: bool) {
        if let Some(queue) = self.queues.get_mut(id.0)
            && let Some(member) = queue.take(entry)
        {
            queue.put(entry, Member { is_due, ..member });
        }
    }

    /// Returns the key of a queue.
    pub(super) fn key(&self, id: QueueId) -> Option<(DbIndex, &[u8])> {
        let queue = self.queues.get(id.0)?;
        Some((queue.db, &queue.key))
    }

    /// Whether any session in the queue also waits for the deletion of the key.
    pub(super) fn has_wake_on_delete(&self, id: QueueId) -> bool {
        self.queues.get(id.0).is_some_and(|queue| queue.wants_delete > 0)
    }

    /// Sets whether the queue is in the list of ready keys. Returns whether that changed.
    pub(super) fn set_ready(&mut self, id: QueueId, ready: bool) -> bool {
        let Some(queue) = self.queues.get_mut(id.0) else { return false };
        std::mem::replace(&mut queue.ready, ready) != ready
    }

    /// Returns the queues of one database, or of all databases.
    pub(super) fn of(&self, db: Option<DbIndex>) -> Vec<QueueId> {
        let matches = |queue: &Queue| db.is_none_or(|db| queue.db == db);
        self.queues.iter().filter(|(_, queue)| matches(queue)).map(|(number, _)| QueueId(number)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    fn waiting(queues: &Queues, db: DbIndex, key: &[u8]) -> Vec<u64> {
        let next = |last| queues.next(queues.find(db, key)?, last, true);
        std::iter::successors(next(None), |last| next(Some(*last))).map(|(_, session)| session.0).collect()
    }

    fn entry(session: u64) -> Entry {
        (Place { number: session, ..Place::default() }, SessionId(session))
    }

    fn group(name: u8) -> Rivals {
        Rivals { group: [name].into(), min_idle: None }
    }

    #[test]
    fn only_the_first_rival_and_the_due_ones_are_woken() {
        let mut queues = Queues::default();
        // The last one is resumed with its earlier place.
        let joined = [(2, Some(0)), (3, Some(0)), (4, Some(1)), (5, None), (6, None), (1, Some(0))].map(
            |(session, name)| queues.join(DbIndex(0), b"k", entry(session), false, name.map(group).as_ref()),
        );
        let id = joined[0].unwrap();
        let woken = |queues: &Queues| -> Vec<u64> {
            let next = |last| queues.next(id, last, false);
            std::iter::successors(next(None), |last| next(Some(*last))).map(|entry| entry.1.0).collect()
        };
        assert_eq!(woken(&queues), [1, 4, 5, 6]);
        queues.set_due(id, entry(3), true);
        queues.leave(id, entry(1));
        assert_eq!(woken(&queues), [2, 3, 4, 5, 6]);
        [2, 3].into_iter().for_each(|session| queues.set_due(id, entry(session), false));
        assert_eq!(woken(&queues), [2, 4, 5, 6]);
    }

    #[test]
    fn queues_stay_fifo_when_sessions_leave() {
        let mut rng = Rng::from_seed(7);
        let (mut queues, mut model) = (Queues::default(), BTreeMap::<(u16, u8), Vec<u64>>::new());
        let mut entries: Vec<(QueueId, (u16, u8), u64, bool)> = Vec::new();
        for session in 0..4000 {
            if rng.below(2) == 0 || entries.is_empty() {
                let key = (rng.below(2) as u16, rng.below(5) as u8);
                let wake_on_delete = rng.below(3) == 0;
                let rivals = wake_on_delete.then(|| group(rng.below(2) as u8));
                let mut join =
                    || queues.join(DbIndex(key.0), &[key.1], entry(session), wake_on_delete, rivals.as_ref());
                let joined = join();
                entries.push((joined.expect("a new session"), key, session, wake_on_delete));
                assert_eq!(join(), None);
                model.entry(key).or_default().push(session);
            } else {
                let (queue, key, session, _) = entries.swap_remove(rng.below(entries.len() as u64) as usize);
                queues.leave(queue, entry(session));
                let waiting = model.get_mut(&key).expect("a waiting session");
                waiting.retain(|&s| s != session);
                if waiting.is_empty() {
                    model.remove(&key);
                }
            }
            assert_eq!(queues.len(), model.len());
            let gone: std::collections::BTreeSet<_> = entries.iter().filter(|p| p.3).map(|p| p.1).collect();
            assert_eq!(queues.len_wake_on_delete(), gone.len());
        }
        for db in 0..2 {
            for key in 0..5 {
                let expected = model.get(&(db, key)).cloned().unwrap_or_default();
                assert_eq!(waiting(&queues, DbIndex(db), &[key]), expected);
            }
        }
        for (queue, _, session, _) in entries {
            queues.leave(queue, entry(session));
        }
        assert_eq!((queues.len(), queues.len_wake_on_delete(), queues.by_key.len()), (0, 0, 0));
    }
}
