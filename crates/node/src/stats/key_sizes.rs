//! The distribution of the sizes of values, for `INFO keysizes`. It is counted by a scan when it is requested, so that writes
//! pay nothing for it.

use std::collections::BTreeMap;
use std::time::Duration;
use tanist_keyspace::{Collection, Cursor, Entry, Keys, Keyspace, Round, ValueRef};
use tanist_types::{DbIndex, Mono};

/// Number of keys that are counted in one slice.
const SLICE: usize = 4096;
/// Minimum time from the end of a scan of several slices to the beginning of the next one.
const PAUSE: Duration = Duration::from_secs(60);
/// The types that are counted, in the order of their lines.
pub(crate) const KINDS: [&str; 5] =
    ["strings_sizes", "lists_items", "sets_items", "zsets_items", "hashes_items"];

/// By database and index in [`KINDS`]: the number of values for each power of two that their size reaches.
pub(crate) type Histograms = BTreeMap<(DbIndex, usize), BTreeMap<u64, u64>>;

#[derive(Debug, Default)]
pub(crate) struct KeySizes {
    /// The result of the last complete scan.
    pub(crate) counted: Histograms,
    ended: Option<Mono>,
    scan: Option<(DbIndex, Cursor, Histograms)>,
}

impl KeySizes {
    /// Counts few keys at once. Otherwise begins a scan, unless one is running or has just ended.
    pub(crate) fn request(&mut self, data: &Keyspace, now: Mono) {
        let is_small = data.total_keys() <= SLICE;
        if is_small || self.scan.is_none() && self.ended.is_none_or(|at| now.since(at) >= PAUSE) {
            self.scan = Some(Default::default());
        }
        if is_small {
            self.count(data, usize::MAX);
            self.ended = None;
        }
    }

    /// Continues the scan, if one is running.
    pub(crate) fn slice(&mut self, data: &Keyspace, now: Mono) {
        if self.scan.is_some() {
            self.count(data, SLICE);
            self.ended = Some(now);
        }
    }

    fn count(&mut self, data: &Keyspace, mut budget: usize) {
        let Some((db, cursor, histograms)) = &mut self.scan else { return };
        while db.0 < data.databases() {
            let mut seen = 0;
            *cursor = data.db(*db).scan(*cursor, budget, &mut |entry| {
                seen += 1;
                if let Some((kind, size)) = size_of(entry).filter(|_| !data.masks().hides(entry.key())) {
                    *histograms
                        .entry((*db, kind))
                        .or_default()
                        .entry(size.checked_ilog2().map_or(0, |log| 1 << log))
                        .or_default() += 1;
                }
            });
            if *cursor != Cursor(0) {
                return;
            }
            let later = Round::new(Keys::All, DbIndex(db.0 + 1)).next(data).filter(|later| later > db);
            (*db, budget) = (later.unwrap_or(DbIndex(data.databases())), budget.saturating_sub(seen));
            if budget == 0 && later.is_some() {
                return;
            }
        }
        self.counted = std::mem::take(histograms);
        self.scan = None;
    }
}

fn size_of(entry: Entry<'_>) -> Option<(usize, usize)> {
    match entry.value() {
        ValueRef::Str(text) => Some((0, text.len())),
        ValueRef::List(list) => Some((1, list.len())),
        ValueRef::Set(set) => Some((2, set.len())),
        ValueRef::SortedSet(set) => Some((3, set.len())),
        ValueRef::Hash(hash) => Some((4, hash.len())),
        ValueRef::Stream(_) | ValueRef::Document(_) | ValueRef::BloomFilter(_) => None,
    }
}
