//! Sizes of the keys and values of a snapshot, by database and type. They are those of the text that clients read, not
//! of the encoding in the file or in memory.

use crate::values::type_name;
use std::collections::BTreeMap;
use tanist_keyspace::ValueRef;
use tanist_keyspace::collections::{Collection, Value};
use tanist_text::double;
use tanist_types::{DbIndex, UnixMs};

/// The statistics of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Statistics {
    /// By database and type, as named by `TYPE`, or `module`. Combinations without keys are absent.
    pub types: BTreeMap<(DbIndex, &'static str), TypeStatistics>,
    /// Keys that expire before this time count as expired.
    now: UnixMs,
}

/// The keys of one type in one database.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TypeStatistics {
    /// Number of keys with an expiry time.
    pub expiring: u64,
    /// Number of expired keys.
    pub expired: u64,
    /// Total length of the names in bytes.
    pub key_bytes: u64,
    /// The number of elements of each key. A string has one.
    pub lengths: Distribution,
    /// The bytes of each element, with its value or score. For streams, those of each field with its value.
    pub sizes: Distribution,
}

/// How often each number has occurred. Different sizes need different bytes in the file, so there are few of them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Distribution(BTreeMap<u64, u64>);

impl Statistics {
    /// Creates empty statistics for this time.
    pub(crate) fn at(now: UnixMs) -> Statistics {
        Statistics { types: BTreeMap::new(), now }
    }

    pub(super) fn add(&mut self, db: DbIndex, key: &[u8], value: ValueRef<'_>, expiry: Option<UnixMs>) {
        let is_of_module = matches!(value, ValueRef::Document(_) | ValueRef::BloomFilter(_));
        let of_type =
            self.types.entry((db, if is_of_module { "module" } else { type_name(value) })).or_default();
        of_type.expiring += u64::from(expiry.is_some());
        of_type.expired += u64::from(expiry.is_some_and(|at| at < self.now));
        of_type.key_bytes += key.len() as u64;
        let length = measure(value, &mut of_type.sizes);
        of_type.lengths.add(length);
    }
}

/// Adds the sizes of the elements. Returns their number.
fn measure(value: ValueRef<'_>, sizes: &mut Distribution) -> usize {
    let size = |element: Value<'_>| element.as_bytes(&mut itoa::Buffer::new()).len();
    match value {
        ValueRef::Str(text) => {
            sizes.add(text.len());
            1
        }
        ValueRef::List(list) => {
            list.for_each(|element| sizes.add(size(element)));
            list.len()
        }
        ValueRef::Set(set) => {
            set.iter().for_each(|member| sizes.add(size(member)));
            set.len()
        }
        ValueRef::Hash(hash) => {
            hash.for_each(&mut |pair| sizes.add(size(pair.field) + size(pair.value)));
            hash.len()
        }
        ValueRef::SortedSet(set) => {
            set.walk(0, false, &mut |member, score| {
                sizes.add(size(member.value()) + double::format(score).as_bytes().len());
                true
            });
            set.len()
        }
        ValueRef::Stream(stream) => {
            let mut entries = 0;
            for entry in stream.iter() {
                entry.fields().for_each(|(field, value)| sizes.add(size(field) + size(value)));
                entries += 1;
            }
            entries
        }
        ValueRef::Document(document) => {
            sizes.add(document.root().text_len());
            1
        }
        ValueRef::BloomFilter(filter) => {
            filter.layers().iter().for_each(|layer| sizes.add(layer.shape().bytes));
            filter.layers().len()
        }
    }
}

impl Distribution {
    fn add(&mut self, number: usize) {
        *self.0.entry(number as u64).or_default() += 1;
    }

    /// How many numbers there are.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.0.values().sum()
    }

    /// Their sum.
    #[must_use]
    pub fn sum(&self) -> u64 {
        self.0.iter().map(|(number, times)| number * times).sum()
    }

    /// Returns the number at this percentage of their sorted list: the maximum for 100, and zero if there is none.
    #[must_use]
    pub fn percentile(&self, percent: u64) -> u64 {
        let rank = ((self.count() * percent + 50) / 100).max(1);
        let mut seen = 0;
        let found = self.0.iter().find(|(_, times)| {
            seen += *times;
            seen >= rank
        });
        found.map_or(0, |(number, _)| *number)
    }
}
