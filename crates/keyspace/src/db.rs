//! One database, for reading.

use crate::entry::Entry;
use crate::index::KeyHasher;
use crate::masks::Masks;
use crate::snapshot::DbSlot;
use crate::store::Store;
use tanist_collections::KeyHash;
use tanist_types::{HashSlot, Rng, UnixMs};

/// Position of a scan. Zero starts one and, when returned, ends it. It fits in 48 bits, so clients may parse
/// it as a double or a signed integer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Cursor(pub u64);

/// Low bits of a table position that a cursor omits; they are zero at the start of each bucket.
const CURSOR_SHIFT: u32 = 16;

/// Result of one step of active expiry.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ExpireProgress {
    /// Entries with an expiry that were checked.
    pub examined: usize,
    /// Expired entries that were reported.
    pub expired: usize,
    /// Whether the step reached the end of the database.
    pub wrapped: bool,
}

/// One database, for reading.
#[derive(Debug)]
pub struct Db {
    pub(crate) store: Store,
    /// Its slot in the active snapshot, if it was not empty when that began.
    pub(crate) snapshot_slot: Option<DbSlot>,
    /// Position where active expiry continues.
    expire_from: u64,
    avg_ttl_ms: u64,
}

impl Db {
    pub(crate) fn new(hasher: KeyHasher) -> Db {
        Db { store: Store::new(hasher), snapshot_slot: None, expire_from: 0, avg_ttl_ms: 0 }
    }

    /// The number of keys.
    #[must_use]
    pub fn len(&self) -> usize {
        self.store.len()
    }

    /// Whether there are no keys.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.store.len() == 0
    }

    /// The number of keys with an expiry.
    #[must_use]
    pub fn expires_len(&self) -> usize {
        self.store.volatile_len()
    }

    /// The number of hashes with fields that expire.
    #[must_use]
    pub fn expiring_fields_len(&self) -> usize {
        self.store.fields_len()
    }

    /// Visits some of the hashes with expiring fields, from position `from` on. Returns the next position,
    /// `None` at the end.
    pub fn visit_expiring_fields(&self, from: u64, visit: &mut dyn FnMut(Entry<'_>)) -> Option<u64> {
        self.store.visit_fields(from, visit)
    }

    /// Average time to live in milliseconds of the keys with an expiry, as sampled by active expiry; zero if
    /// unknown.
    #[must_use]
    pub fn avg_ttl_ms(&self) -> u64 {
        self.avg_ttl_ms
    }

    /// Estimated bytes that entries and tables take from the allocator.
    #[must_use]
    pub fn used_memory(&self) -> usize {
        self.store.bytes()
    }

    /// Bytes of the key table and of the index of keys with an expiry.
    #[must_use]
    pub fn table_memory(&self) -> (usize, usize) {
        self.store.table_bytes()
    }

    /// Prefetches the bucket of `h`. Call it for a whole batch before [`Db::prefetch_entry`].
    #[inline]
    pub fn prefetch(&self, h: KeyHash) {
        self.store.prefetch(h);
    }

    /// Prefetches the entry of `h`, after its bucket was prefetched.
    #[inline]
    pub fn prefetch_entry(&self, h: KeyHash) {
        self.store.prefetch_entry(h);
    }

    /// Returns the entry of `key`; `h` is the key's hash.
    #[inline]
    #[must_use]
    pub fn find(&self, key: &[u8], h: KeyHash) -> Option<Entry<'_>> {
        self.store.find(key, h)
    }

    /// Returns the entry of `key` unless it has expired at time `now`.
    #[inline]
    #[must_use]
    pub fn find_live(&self, key: &[u8], h: KeyHash, now: UnixMs) -> Option<Entry<'_>> {
        self.find(key, h).filter(|entry| entry.expiry().is_none_or(|at| at > now))
    }

    /// Whether `key` exists and has expired at time `now`.
    #[must_use]
    pub fn is_expired(&self, key: &[u8], h: KeyHash, now: UnixMs) -> bool {
        self.find(key, h).and_then(|entry| entry.expiry()).is_some_and(|at| at <= now)
    }

    /// Visits about `count` entries from `cursor` on. Returns the next cursor, zero at the end.
    ///
    /// An entry that exists during the whole scan is visited at least once, even if the table is resized.
    pub fn scan(&self, cursor: Cursor, count: usize, visit: &mut dyn FnMut(Entry<'_>)) -> Cursor {
        // Bounds the work in a sparse table.
        let mut buckets = count.saturating_mul(4).saturating_add(16);
        let mut seen = 0;
        let mut at = Some(cursor.0 << CURSOR_SHIFT);
        while let Some(position) = at {
            if (seen >= count.max(1) || buckets == 0) && position != cursor.0 << CURSOR_SHIFT {
                return Cursor(position >> CURSOR_SHIFT);
            }
            buckets = buckets.saturating_sub(1);
            at = self.store.visit(position, &mut |entry| {
                seen += 1;
                visit(entry);
            });
        }
        Cursor(0)
    }

    /// The number of keys in a slot. The keys must be in [`crate::KeyOrder::Slot`].
    #[must_use]
    pub fn slot_len(&self, slot: HashSlot) -> usize {
        self.store.slot_len(slot)
    }

    /// Like [`Db::scan`], for the entries of one slot. The keys must be in [`crate::KeyOrder::Slot`].
    pub fn scan_slot(
        &self,
        slot: HashSlot,
        cursor: Cursor,
        count: usize,
        visit: &mut dyn FnMut(Entry<'_>),
    ) -> Cursor {
        let start = (cursor.0 << CURSOR_SHIFT).max(slot.start());
        let (mut at, mut seen) = ((self.slot_len(slot) > 0).then_some(start), 0);
        while let Some(position) = at.filter(|position| HashSlot::at(*position) == slot) {
            if seen >= count.max(1) {
                return Cursor(position >> CURSOR_SHIFT);
            }
            at = self.store.visit(position, &mut |entry| {
                // Small slots share a bucket.
                if HashSlot::of(entry.key()) == slot {
                    seen += 1;
                    visit(entry);
                }
            });
        }
        Cursor(0)
    }

    /// All keys, in no particular order.
    pub(crate) fn keys(&self) -> Vec<Box<[u8]>> {
        let mut keys = Vec::new();
        let mut cursor = Cursor::default();
        loop {
            cursor = self.scan(cursor, 1000, &mut |entry| keys.push(entry.key().into()));
            if cursor == Cursor::default() {
                return keys;
            }
        }
    }

    /// Returns a random entry with nearly uniform probability; `None` if the database is empty.
    #[must_use]
    pub fn random(&self, rng: &mut Rng) -> Option<Entry<'_>> {
        self.store.random(rng)
    }

    /// Returns a random entry with an expiry.
    #[must_use]
    pub fn random_volatile(&self, rng: &mut Rng) -> Option<Entry<'_>> {
        self.store.random_volatile(rng)
    }

    /// See [`Keyspace::expired`](crate::Keyspace::expired).
    pub(crate) fn expired(
        &mut self,
        now: UnixMs,
        budget: usize,
        masks: &Masks,
        report: &mut dyn FnMut(Entry<'_>),
    ) -> ExpireProgress {
        let mut progress = ExpireProgress::default();
        let mut buckets = budget.saturating_add(16);
        let mut ttl_ms = 0u128;
        while progress.examined < budget && buckets > 0 && !progress.wrapped {
            buckets -= 1;
            let next = self.store.visit_volatile(self.expire_from, &mut |entry| {
                progress.examined += 1;
                match entry.expiry() {
                    Some(at) if at > now => ttl_ms += at.0.abs_diff(now.0) as u128,
                    _ if masks.freezes(entry.key()) => {}
                    _ => {
                        progress.expired += 1;
                        report(entry);
                    }
                }
            });
            progress.wrapped = next.is_none();
            self.expire_from = next.unwrap_or(0);
        }
        self.update_avg_ttl(ttl_ms, (progress.examined - progress.expired) as u128);
        progress
    }

    /// Updates the average time to live; a new sample has a weight of 1/50.
    fn update_avg_ttl(&mut self, ttl_ms: u128, entries: u128) {
        if self.expires_len() == 0 {
            self.avg_ttl_ms = 0;
        }
        let Some(sample) = ttl_ms.checked_div(entries) else { return };
        let sample = u64::try_from(sample).unwrap_or(u64::MAX);
        self.avg_ttl_ms = if self.avg_ttl_ms == 0 { sample } else { self.avg_ttl_ms / 50 * 49 + sample / 50 };
    }

    /// Panics if an invariant of the tables is violated. Slow: for tests and debug builds.
    pub fn check(&self) {
        self.store.check();
    }
}
