//! The databases with sums over them, so that no command needs time for those that it does not use.
//!
//! The sums are a Fenwick tree. They lack the changes of the *open* database, the last one that was borrowed for changes,
//! and get them when another one is opened. So a node that uses one database never updates them.

use crate::db::Db;
use crate::index::KeyHasher;
use std::ops::{Index, IndexMut};
use tanist_types::DbIndex;

/// The keys that are counted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Keys {
    /// All of them.
    All,
    /// Those with an expiry.
    Expiring,
    /// The hashes with fields that expire.
    WithExpiringFields,
}

/// The numbers for each variant of [`Keys`], and then the bytes.
type Figures = [usize; 4];
const BYTES: usize = 3;

#[inline]
fn figures(db: &Db) -> Figures {
    [db.len(), db.expires_len(), db.expiring_fields_len(), db.used_memory()]
}

/// See the module comment.
#[derive(Debug)]
pub(crate) struct Databases {
    all: Vec<Db>,
    /// Node `n`, counted from one, has the sums of the `width(n)` databases before index `n`.
    tree: Vec<Figures>,
    total: Figures,
    open: usize,
    /// The figures with which the open database is included in the sums.
    included: Figures,
}

fn width(node: usize) -> usize {
    1 << node.trailing_zeros()
}

impl Databases {
    /// Creates `count` empty databases, and at least one.
    pub(crate) fn new(hasher: KeyHasher, count: u16) -> Databases {
        let all: Vec<Db> = (0..count.max(1)).map(|_| Db::new(hasher)).collect();
        let included = figures(&all[0]);
        let times = |factor: usize| included.map(|figure| figure * factor);
        let tree = (1..=all.len()).map(|node| times(width(node))).collect();
        Databases { total: times(all.len()), all, tree, open: 0, included }
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Db> {
        self.all.iter()
    }

    pub(crate) fn swap(&mut self, a: DbIndex, b: DbIndex) {
        let hasher = self[a].store.hasher();
        let first = std::mem::replace(&mut self[a], Db::new(hasher));
        let second = std::mem::replace(&mut self[b], first);
        if a != b {
            self[a] = second;
        }
    }

    /// Returns the change of one figure that the sums lack, in two's complement.
    #[inline]
    fn lacking(&self, figure: usize) -> usize {
        figures(&self.all[self.open])[figure].wrapping_sub(self.included[figure])
    }

    #[inline(never)]
    fn reopen(&mut self, index: usize) {
        let change: Figures = std::array::from_fn(|figure| self.lacking(figure));
        let add = |sums: &mut Figures| *sums = std::array::from_fn(|at| sums[at].wrapping_add(change[at]));
        add(&mut self.total);
        let mut node = self.open + 1;
        while let Some(sums) = self.tree.get_mut(node - 1) {
            add(sums);
            node += width(node);
        }
        (self.open, self.included) = (index, figures(&self.all[index]));
    }

    /// Returns the number of such keys in all databases.
    #[inline]
    pub(crate) fn count(&self, keys: Keys) -> usize {
        self.total[keys as usize].wrapping_add(self.lacking(keys as usize))
    }

    /// Returns the memory of all databases in bytes.
    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        self.total[BYTES].wrapping_add(self.lacking(BYTES))
    }

    fn count_in_node(&self, keys: Keys, node: usize) -> usize {
        let has_open = (node - width(node)..node).contains(&self.open);
        self.tree[node - 1][keys as usize].wrapping_add(if has_open {
            self.lacking(keys as usize)
        } else {
            0
        })
    }

    /// Returns the database with the key of this rank, if the keys are ordered by their databases.
    pub(crate) fn locate(&self, keys: Keys, mut rank: usize) -> Option<DbIndex> {
        if rank >= self.count(keys) {
            return None;
        }
        let mut passed = 0;
        for bit in (0..=self.len().ilog2()).rev() {
            let node = passed + (1 << bit);
            if node <= self.len()
                && let Some(rest) = rank.checked_sub(self.count_in_node(keys, node))
            {
                (passed, rank) = (node, rest);
            }
        }
        Some(DbIndex(passed as u16))
    }

    /// Returns the first database with such keys from an index on.
    pub(crate) fn first_with(&self, keys: Keys, from: usize) -> Option<DbIndex> {
        if figures(self.all.get(from)?)[keys as usize] > 0 {
            return Some(DbIndex(from as u16));
        }
        let (mut node, mut before) = (from, 0);
        while node > 0 {
            before += self.count_in_node(keys, node);
            node -= width(node);
        }
        self.locate(keys, before)
    }

    /// Panics unless the sums are right. Slow: for tests.
    pub(crate) fn check(&self) {
        assert_eq!(self.bytes(), self.iter().map(Db::used_memory).sum::<usize>());
        for keys in [Keys::All, Keys::Expiring, Keys::WithExpiringFields] {
            let sum = |dbs: &[Db]| dbs.iter().map(|db| figures(db)[keys as usize]).sum::<usize>();
            assert_eq!(self.count(keys), sum(&self.all));
            for node in 1..=self.len() {
                assert_eq!(self.count_in_node(keys, node), sum(&self.all[node - width(node)..node]));
            }
        }
    }
}

impl Index<DbIndex> for Databases {
    type Output = Db;

    #[inline]
    fn index(&self, index: DbIndex) -> &Db {
        &self.all[index.index()]
    }
}

impl IndexMut<DbIndex> for Databases {
    #[inline]
    fn index_mut(&mut self, index: DbIndex) -> &mut Db {
        if index.index() != self.open {
            self.reopen(index.index());
        }
        &mut self.all[index.index()]
    }
}

/// One round through the databases that have certain keys. The data may change between its steps.
#[derive(Clone, Copy, Debug)]
pub struct Round {
    keys: Keys,
    start: usize,
    /// Number of databases from `start` on that it has passed.
    passed: usize,
}

impl Round {
    /// Begins at the database `start`, and continues with the first one after the last.
    #[must_use]
    pub fn new(keys: Keys, start: DbIndex) -> Round {
        Round { keys, start: start.index(), passed: 0 }
    }

    /// Returns the next database; `None` at the end of the round.
    pub fn next(&mut self, data: &crate::Keyspace) -> Option<DbIndex> {
        let (dbs, len) = (&data.dbs, data.dbs.len());
        let start = self.start % len;
        let found = dbs
            .first_with(self.keys, (start + self.passed) % len)
            .or_else(|| dbs.first_with(self.keys, 0))?;
        let distance = (found.index() + len - start) % len;
        (distance >= self.passed).then(|| {
            self.passed = distance + 1;
            found
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Expiry, Keyspace, StrValue};
    use proptest::prelude::*;
    use tanist_types::UnixMs;

    proptest! {
        #[test]
        #[cfg_attr(miri, ignore = "too slow")]
        fn sums_ranks_and_rounds_match_a_scan_of_all_databases(
            count in 1..20u16,
            steps in prop::collection::vec((0..8u8, any::<u16>(), any::<u16>()), 0..60),
        ) {
            let mut data = Keyspace::new([1, 2], count);
            for (action, a, b) in steps {
                let (key, a, b) = ([b as u8 % 3], DbIndex(a % count), DbIndex(b % count));
                let (h, value) = (data.hash(&key), StrValue::Int(1));
                match action {
                    0..=2 => _ = data.db_mut(a).set(&key, h, value, Expiry::Clear),
                    3 | 4 => _ = data.db_mut(a).set(&key, h, value, Expiry::At(UnixMs(1))),
                    5 => _ = data.db_mut(a).remove(&key, h),
                    6 => data.swap(a, b),
                    _ => drop(data.flush(a)),
                }
                data.check();
                for keys in [Keys::All, Keys::Expiring] {
                    let of = |db: DbIndex| figures(data.db(db))[keys as usize];
                    let by_rank = (0..count).map(DbIndex).flat_map(|db| vec![db; of(db)]);
                    prop_assert!((0..).map_while(|rank| data.dbs.locate(keys, rank)).eq(by_rank));
                    let mut round = Round::new(keys, b);
                    let expected = (b.0..count).chain(0..b.0).map(DbIndex).filter(|db| of(*db) > 0);
                    prop_assert!(std::iter::from_fn(|| round.next(&data)).eq(expected));
                }
            }
        }
    }
}
