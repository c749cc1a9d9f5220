//! All databases, and operations on several of them: `MOVE`, `COPY`, `SWAPDB`, `FLUSHALL`, snapshots.

use crate::access::{Access, AccessOnWrite, AccessTime};
use crate::databases::{Databases, Keys, Round};
use crate::db::{Cursor, Db, ExpireProgress};
use crate::entry::{Entry, OwnedEntry};
use crate::index::{KeyHasher, KeyOrder};
use crate::key_set::KeySet;
use crate::masks::Masks;
use crate::removed::Removed;
use crate::snapshot::{self, Selection, Snapshot, SnapshotPart, SnapshotProgress};
use crate::store::Store;
use crate::write::{DbMut, Writer};
use tanist_collections::{DeferredFree, EncodingPolicy, KeyHash, Seed, StreamExtras};
use tanist_types::{DbIndex, HashSlot, Rng, SlotSet, UnixMs};

/// Memory that is no longer used. Drop it to free it, on any thread.
#[derive(Debug, Default)]
#[must_use = "drop it where freeing may take time, such as a background thread"]
pub struct Garbage {
    stores: Vec<Store>,
    /// Boxed, because the size of this type is that of each output of a node.
    snapshot: Option<Box<Snapshot>>,
    entries: Vec<OwnedEntry>,
    tracking: Vec<DeferredFree>,
}

impl Garbage {
    /// Whether there is nothing to free.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.stores.is_empty()
            && self.snapshot.is_none()
            && self.entries.is_empty()
            && self.tracking.is_empty()
    }

    /// The number of entries that will be freed.
    #[must_use]
    pub fn entries(&self) -> usize {
        let in_snapshot = self.snapshot.as_deref().map_or(0, Snapshot::owned_entries);
        self.stores.iter().map(Store::len).sum::<usize>() + in_snapshot + self.entries.len()
    }

    fn add(&mut self, store: Option<Store>) {
        self.stores.extend(store.filter(|store| store.len() > 0));
    }
}

/// Created keys and their databases.
pub(crate) type CreatedKeys = Vec<(DbIndex, Box<[u8]>)>;

/// All databases.
#[derive(Debug)]
pub struct Keyspace {
    hasher: KeyHasher,
    pub(crate) dbs: Databases,
    access_time: AccessTime,
    access_on_write: AccessOnWrite,
    policy: EncodingPolicy,
    snapshot: Option<Snapshot>,
    /// Databases that finished snapshots no longer need.
    garbage: Vec<Store>,
    /// Removed entries that are slow to free; the caller frees them in the background.
    removed: Removed,
    /// Keys created since the last [`Keyspace::take_created`]; `None` if they are not recorded.
    created: Option<CreatedKeys>,
    masks: Masks,
    stream_extras: StreamExtras,
    origin: Origin,
}

/// The server from whose snapshot the data was loaded. It has probably also written the log that follows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Origin {
    /// Valkey, or there was no snapshot.
    #[default]
    Other,
    /// Tanist. The snapshot has the lineage of its log, or a restore has removed all its fields.
    Tanist,
    /// Redis before version 8.
    EarlyRedis,
    /// Redis 8 or later.
    RecentRedis,
}

impl Keyspace {
    /// An empty keyspace; `seed` is the secret key of its hash function.
    #[must_use]
    pub fn new(seed: [u64; 2], databases: u16) -> Keyspace {
        Keyspace::ordered(seed, databases, KeyOrder::Hash)
    }

    /// Like [`Keyspace::new`], with the keys in this order.
    #[must_use]
    pub fn ordered(seed: [u64; 2], databases: u16, order: KeyOrder) -> Keyspace {
        Keyspace::with_hasher(KeyHasher { seed: Seed::new(seed), order }, databases)
    }

    fn with_hasher(hasher: KeyHasher, databases: u16) -> Keyspace {
        let dbs = Databases::new(hasher, databases);
        let policy = EncodingPolicy::new(hasher.seed);
        let access_on_write = AccessOnWrite::default();
        Keyspace {
            hasher,
            dbs,
            access_time: AccessTime::default(),
            access_on_write,
            policy,
            snapshot: None,
            garbage: Vec::new(),
            removed: Removed::default(),
            created: None,
            masks: Masks::default(),
            stream_extras: StreamExtras::None,
            origin: Origin::Other,
        }
    }

    /// An empty keyspace with the same seed, settings and number of databases: load data into it, then pass
    /// it to [`Keyspace::replace`].
    #[must_use]
    pub fn new_like(&self) -> Keyspace {
        let mut new = Keyspace::with_hasher(self.hasher, self.databases());
        new.set_access_on_write(self.access_on_write, self.access_time);
        new.policy = self.policy;
        new
    }

    /// The number of databases.
    #[must_use]
    pub fn databases(&self) -> u16 {
        u16::try_from(self.dbs.len()).unwrap_or(u16::MAX)
    }

    /// The hash of `key`, the same for all databases.
    #[inline]
    #[must_use]
    pub fn hash(&self, key: &[u8]) -> KeyHash {
        self.hasher.hash(key)
    }

    /// The hash function, which never changes.
    #[inline]
    #[must_use]
    pub fn hasher(&self) -> KeyHasher {
        self.hasher
    }

    /// Database `index` for reading. Panics if it does not exist.
    #[inline]
    #[must_use]
    pub fn db(&self, index: DbIndex) -> &Db {
        &self.dbs[index]
    }

    /// Returns the databases that have keys.
    #[must_use]
    pub fn filled_databases(&self) -> Vec<DbIndex> {
        self.databases_with(Keys::All).collect()
    }

    /// Iterates over the databases that have such keys, without time for the others.
    pub fn databases_with(&self, keys: Keys) -> impl Iterator<Item = DbIndex> {
        let mut round = Round::new(keys, DbIndex(0));
        std::iter::from_fn(move || round.next(self))
    }

    /// Returns the database of a random one among such keys; `None` if there are none.
    pub fn random_database(&self, keys: Keys, rng: &mut Rng) -> Option<DbIndex> {
        self.dbs.locate(keys, rng.below(self.dbs.count(keys).max(1) as u64) as usize)
    }

    /// Database `index` for writing. Panics if it does not exist.
    #[inline]
    #[must_use]
    pub fn db_mut(&mut self, index: DbIndex) -> DbMut<'_> {
        if self.removed.has_grown() {
            self.limit_removed();
        }
        let db = &mut self.dbs[index];
        let writer = Writer {
            index,
            snapshot: &mut self.snapshot,
            snapshot_slot: db.snapshot_slot,
            deferred_free: &mut self.removed.entries,
            access_on_write: self.access_on_write,
        };
        DbMut { db, writer, policy: &self.policy, created: &mut self.created }
    }

    #[cold]
    fn limit_removed(&mut self) {
        self.removed.limit(self.used_memory());
    }

    /// Switches the recording of created keys for [`Keyspace::take_created`] on or off.
    pub fn record_created(&mut self, on: bool) {
        self.created = on.then(Vec::new);
    }

    /// Returns the keys created since the last call, in order of creation; a key that was deleted and created
    /// again appears twice. Flushed and loaded data is not included.
    pub fn take_created(&mut self) -> Vec<(DbIndex, Box<[u8]>)> {
        self.created.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Whether [`Keyspace::take_created`] would return any keys.
    #[inline]
    #[must_use]
    pub fn has_created(&self) -> bool {
        self.created.as_ref().is_some_and(|created| !created.is_empty())
    }

    /// Prepares an empty database for this number of keys, `expiring` of them with an expiry. An estimate that is
    /// too high costs little memory. Call [`Keyspace::end_reserve`] when all keys are added.
    pub fn reserve(&mut self, index: DbIndex, keys: usize, expiring: usize) {
        self.dbs[index].store.reserve(keys, expiring);
    }

    /// Frees what was reserved and not used.
    pub fn end_reserve(&mut self) {
        (0..self.databases()).for_each(|index| self.dbs[DbIndex(index)].store.end_reserve());
    }

    /// The LRU or LFU bits of created entries.
    #[inline]
    pub(crate) fn access_of_new_keys(&self) -> Access {
        self.access_on_write.access
    }

    /// Sets the LRU or LFU bits of entries that are created or overwritten from now on, and the time in them.
    pub fn set_access_on_write(&mut self, stamp: AccessOnWrite, now: AccessTime) {
        (self.access_on_write, self.access_time) = (stamp, now);
    }

    /// The time of the last [`Keyspace::set_access_on_write`]. No entry was used later.
    #[must_use]
    pub fn access_time(&self) -> AccessTime {
        self.access_time
    }

    /// The limits that decide how collections are encoded.
    #[must_use]
    pub fn policy(&self) -> &EncodingPolicy {
        &self.policy
    }

    /// Sets the limits that decide how collections are encoded when they next change. The seed stays.
    pub fn set_policy(&mut self, policy: EncodingPolicy) {
        self.policy = EncodingPolicy { seed: self.policy.seed, ..policy };
    }

    /// Keys in all databases.
    #[must_use]
    pub fn total_keys(&self) -> usize {
        self.dbs.count(Keys::All)
    }

    /// Returns the number of keys in a slot, over all databases.
    #[must_use]
    pub fn slot_len(&self, slot: HashSlot) -> usize {
        self.databases_with(Keys::All).map(|index| self.db(index).slot_len(slot)).sum()
    }

    /// The slots that are hidden or frozen.
    #[inline]
    #[must_use]
    pub fn masks(&self) -> &Masks {
        &self.masks
    }

    /// Replaces the masks. They stay when the data is flushed or replaced.
    pub fn set_masks(&mut self, masks: Masks) {
        self.masks = masks;
    }

    /// Returns the number of keys in a database that are not hidden.
    #[must_use]
    pub fn visible_len(&self, index: DbIndex) -> usize {
        let db = self.db(index);
        db.len() - self.masks.hidden.iter().map(|slot| db.slot_len(slot)).sum::<usize>()
    }

    /// Returns a random entry that is not hidden; `None` if the database has none.
    pub fn random_visible(&self, index: DbIndex, rng: &mut Rng) -> Option<Entry<'_>> {
        const TRIES: usize = 16;
        let db = self.db(index);
        let drawn = (0..TRIES).map_while(|_| db.random(rng)).find(|entry| !self.masks.hides(entry.key()));
        if drawn.is_some() || db.is_empty() {
            return drawn;
        }
        let visible =
            HashSlot::all().filter(|slot| db.slot_len(*slot) > 0 && !self.masks.hidden.contains(*slot));
        let visible: Vec<HashSlot> = visible.collect();
        let slot = *visible.get(rng.below(visible.len().max(1) as u64) as usize)?;
        let mut first = None;
        db.scan_slot(slot, Cursor(0), 1, &mut |entry| _ = first.get_or_insert_with(|| entry.key().to_vec()));
        first.and_then(|key| db.find(&key, self.hash(&key)))
    }

    /// Whether any hash has fields that expire.
    #[must_use]
    pub fn has_expiring_fields(&self) -> bool {
        self.dbs.count(Keys::WithExpiringFields) > 0
    }

    /// Whether any key or field expires.
    #[must_use]
    pub fn has_expiries(&self) -> bool {
        self.dbs.count(Keys::Expiring) > 0 || self.has_expiring_fields()
    }

    /// Estimated bytes that data and tables take from the allocator, including what an active snapshot holds.
    #[must_use]
    pub fn used_memory(&self) -> usize {
        let garbage: usize = self.garbage.iter().map(Store::bytes).sum();
        self.dbs.bytes() + self.snapshot_memory() + garbage
    }

    /// The part of [`Keyspace::used_memory`] that only the active snapshot needs.
    #[must_use]
    pub fn snapshot_memory(&self) -> usize {
        self.snapshot.as_ref().map_or(0, Snapshot::bytes)
    }

    /// Returns the most that a stream has needed of the snapshot format since all databases were last emptied. A snapshot
    /// begins with its version, so it cannot wait until it has seen the streams.
    #[must_use]
    pub fn stream_extras(&self) -> StreamExtras {
        self.stream_extras
    }

    /// Returns where the data came from.
    #[must_use]
    pub fn origin(&self) -> Origin {
        self.origin
    }

    /// Records where the data came from.
    pub fn set_origin(&mut self, origin: Origin) {
        self.origin = origin;
    }

    /// Records that a stream has gained something for [`Keyspace::stream_extras`].
    pub fn note_stream_extras(&mut self, extras: StreamExtras) {
        self.stream_extras = self.stream_extras.max(extras);
    }

    /// Swaps two databases (`SWAPDB`).
    pub fn swap(&mut self, a: DbIndex, b: DbIndex) {
        self.dbs.swap(a, b);
        if let Some(snapshot) = &mut self.snapshot {
            snapshot.swap(&self.dbs, a, b);
        }
    }

    /// Replaces the data with that of `other`, made by [`Keyspace::new_like`], and returns the old data. An
    /// active snapshot continues with the old data. Panics if the seeds or numbers of databases differ, or if
    /// `other` has an active snapshot.
    pub fn replace(&mut self, other: Keyspace) -> Garbage {
        assert!(self.hasher == other.hasher && self.dbs.len() == other.dbs.len() && other.snapshot.is_none());
        let garbage = self.flush_all();
        self.dbs = other.dbs;
        // They may be those of an earlier snapshot.
        (0..self.databases()).for_each(|index| self.dbs[DbIndex(index)].snapshot_slot = None);
        (self.stream_extras, self.origin) = (other.stream_extras, other.origin);
        garbage
    }

    /// Returns the data, so that [`Keyspace::replace`] can put it back; the caller flushes what is left. The entries are
    /// moved, or copied if an active snapshot still reads them.
    #[must_use]
    pub fn set_aside(&mut self) -> Keyspace {
        let mut aside = self.new_like();
        (aside.stream_extras, aside.origin) = (self.stream_extras, self.origin);
        if self.snapshot.is_none() {
            std::mem::swap(&mut self.dbs, &mut aside.dbs);
            return aside;
        }
        for index in (0..self.databases()).map(DbIndex) {
            for key in self.db(index).keys() {
                let h = self.hash(&key);
                if let Some(entry) = self.db(index).find(&key, h) {
                    aside.db_mut(index).add(h, entry.copy(&key, entry.expiry()));
                }
            }
        }
        aside
    }

    /// Adds the data of `other`, made by [`Keyspace::new_like`]; its keys replace existing ones. Panics like
    /// [`Keyspace::replace`].
    pub fn absorb(&mut self, mut other: Keyspace) {
        assert!(self.hasher == other.hasher && self.dbs.len() == other.dbs.len() && other.snapshot.is_none());
        self.note_stream_extras(other.stream_extras);
        for index in other.filled_databases() {
            for key in other.db(index).keys() {
                let h = self.hash(&key);
                if let Some(entry) = other.db_mut(index).take(&key, h) {
                    let mut db = self.db_mut(index);
                    db.remove(&key, h);
                    db.add(h, entry);
                }
            }
        }
    }

    /// Returns a key that exists in the same database of both, if any. `other` was made by
    /// [`Keyspace::new_like`].
    #[must_use]
    pub fn first_common_key(&self, other: &Keyspace) -> Option<Box<[u8]>> {
        (0..self.databases()).map(DbIndex).find_map(|index| {
            let exists = |key: &[u8]| other.db(index).find(key, self.hash(key)).is_some();
            self.db(index).keys().into_iter().find(|key| exists(key))
        })
    }

    /// Empties one database. An active snapshot keeps the entries that it has not emitted yet.
    pub fn flush(&mut self, index: DbIndex) -> Garbage {
        let mut garbage = Garbage::default();
        garbage.add(self.detach(index));
        garbage
    }

    /// Replaces a database with an empty one. Returns the old data unless the active snapshot needs it.
    fn detach(&mut self, index: DbIndex) -> Option<Store> {
        let new = Db::new(self.hasher);
        let mut old = std::mem::replace(&mut self.dbs[index], new);
        let Some(snapshot) = &mut self.snapshot else { return Some(old.store) };
        snapshot.take_tracked(index, &mut old.store);
        match old.snapshot_slot {
            Some(slot) => snapshot.take_flushed(slot, old.store),
            None => Some(old.store),
        }
    }

    /// Empties all databases.
    pub fn flush_all(&mut self) -> Garbage {
        self.stream_extras = StreamExtras::None;
        let mut garbage = Garbage::default();
        for index in (0..self.databases()).map(DbIndex) {
            garbage.add(self.detach(index));
        }
        garbage
    }

    /// Moves `key` with its expiry (`MOVE`). Returns false if it is missing in `from` or exists in `to`.
    pub fn move_key(&mut self, key: &[u8], h: KeyHash, from: DbIndex, to: DbIndex) -> bool {
        if self.db(to).find(key, h).is_some() {
            return false;
        }
        let Some(entry) = self.db_mut(from).remove_for_move(key, h) else { return false };
        self.db_mut(to).insert_moved(h, entry);
        true
    }

    /// Copies an entry with its expiry and replaces the target (`COPY`). Returns false if the source is
    /// missing. Does nothing if source and target are the same key.
    pub fn copy_key(&mut self, from: (DbIndex, &[u8], KeyHash), to: (DbIndex, &[u8], KeyHash)) -> bool {
        let Some(entry) = self.db(from.0).find(from.1, from.2) else { return false };
        if (from.0, from.1) != (to.0, to.1) {
            let copy = entry.copy(to.1, entry.expiry());
            let mut db = self.db_mut(to.0);
            db.remove(to.1, to.2);
            db.add(to.2, copy);
        }
        true
    }

    /// Runs one step of active expiry: checks about `budget` entries with an expiry, continuing after the
    /// last step, and reports those that have expired at `now`. The node removes them through the log. Frozen keys are skipped.
    pub fn expired(
        &mut self,
        index: DbIndex,
        now: UnixMs,
        budget: usize,
        report: &mut dyn FnMut(Entry<'_>),
    ) -> ExpireProgress {
        self.dbs[index].expired(now, budget, &self.masks, report)
    }

    /// Starts a snapshot of the current data. Collections over `piece_threshold` bytes are emitted in pieces,
    /// and are not copied as a whole when they change. Drops an active snapshot; call
    /// [`Keyspace::snapshot_abort`] first to free it in the background.
    pub fn snapshot_begin(&mut self, piece_threshold: usize) {
        drop(self.snapshot_abort());
        self.snapshot = Some(Snapshot::begin(&mut self.dbs, None, piece_threshold));
    }

    /// Like [`Keyspace::snapshot_begin`], for the keys of some slots. The keys must be in [`KeyOrder::Slot`]. The counts of
    /// the snapshot are those of the whole databases.
    pub fn snapshot_begin_slots(&mut self, slots: SlotSet, piece_threshold: usize) {
        drop(self.snapshot_abort());
        self.snapshot =
            Some(Snapshot::begin(&mut self.dbs, Some(Selection::Slots(Box::new(slots))), piece_threshold));
    }

    /// Like [`Keyspace::snapshot_begin`], for these keys and any others with the same hashes. The counts of the snapshot are
    /// those of the whole databases.
    pub fn snapshot_begin_keys(&mut self, keys: &KeySet, piece_threshold: usize) {
        drop(self.snapshot_abort());
        self.snapshot =
            Some(Snapshot::begin(&mut self.dbs, Some(Selection::Hashes(keys.hashes())), piece_threshold));
    }

    /// Whether a snapshot is active.
    #[must_use]
    pub fn snapshot_active(&self) -> bool {
        self.snapshot.is_some()
    }

    /// Emits more entries of the snapshot, and pieces of large ones: about `budget` bytes of keys and values.
    /// Each entry is emitted exactly once, as it was when the snapshot began. Databases may alternate.
    /// Returns `None` if no snapshot is active.
    pub fn snapshot_next(
        &mut self,
        budget: usize,
        emit: &mut dyn FnMut(DbIndex, SnapshotPart<'_>),
    ) -> Option<SnapshotProgress> {
        let snapshot = self.snapshot.as_mut()?;
        let progress =
            snapshot.next(&mut self.dbs, budget.max(1), emit, &mut self.garbage, &mut self.removed.entries);
        if progress.done {
            self.snapshot = None;
        }
        Some(progress)
    }

    /// Aborts the active snapshot, if any.
    pub fn snapshot_abort(&mut self) -> Garbage {
        let mut snapshot = self.snapshot.take();
        let tracking = snapshot.as_mut().map(|snapshot| snapshot.untrack(&mut self.dbs)).unwrap_or_default();
        Garbage { snapshot: snapshot.map(Box::new), tracking, ..Garbage::default() }
    }

    /// For each database that was not empty when the snapshot began: index, number of keys, and number of
    /// keys with an expiry.
    #[must_use]
    pub fn snapshot_counts(&self) -> Vec<(DbIndex, u64, u64)> {
        let counts = self.snapshot.iter().flat_map(Snapshot::counts);
        counts.map(|(index, len, volatile)| (index, len as u64, volatile as u64)).collect()
    }

    /// Whether [`Keyspace::take_garbage`] would return anything.
    #[inline]
    #[must_use]
    pub fn has_garbage(&self) -> bool {
        !self.garbage.is_empty() || !self.removed.entries.is_empty()
    }

    /// Returns what finished snapshots and large removed values left to free. Drop it where freeing may take
    /// time.
    pub fn take_garbage(&mut self) -> Garbage {
        let (stores, entries) =
            (std::mem::take(&mut self.garbage), std::mem::take(&mut self.removed).entries);
        Garbage { stores, entries, ..Garbage::default() }
    }

    /// Panics unless the invariants of all tables hold. Slow: for tests.
    pub fn check(&self) {
        self.dbs.iter().for_each(Db::check);
        self.dbs.check();
        self.snapshot.iter().for_each(Snapshot::check);
        let mut tracked = 0;
        for db in self.dbs.iter() {
            db.store.for_each(&mut |entry| tracked += usize::from(snapshot::tracker(entry).is_some()));
        }
        let listed = self.snapshot.as_ref().map_or(0, Snapshot::tracked);
        assert_eq!(tracked, listed, "the snapshot lists every tracked collection");
    }
}

/// Keyspaces move between threads, and garbage is freed on another thread.
const _: () = {
    const fn can_move<T: Send>() {}
    can_move::<Keyspace>();
    can_move::<Garbage>();
};
