//! Prefetches the elements that the next commands will look up in a large collection.
#![allow(unsafe_code)]

use crate::element_table::{Element, ElementTable, Scored};
use crate::seed::{KeyHash, Seed};
use crate::sorted_set::RankTree;
use crate::table::Table;

/// Prefetches elements of a large collection. Call [`Prefetch::bucket`] for a whole batch first, then
/// [`Prefetch::element`], then [`Prefetch::positions`], so that the cache misses overlap.
#[derive(Clone, Copy, Debug)]
pub struct Prefetch<'a> {
    table: &'a Table,
    seed: Seed,
    /// The order of a sorted set; `None` for other collections.
    order: Option<&'a RankTree>,
}

/// A position in a sorted set's order that a command will look up.
#[derive(Clone, Copy, PartialEq, Default, Debug)]
pub struct ScoreProbe {
    /// The score to look up.
    pub score: f64,
    /// Whether a member will be inserted, which compares its name with those of the same score.
    pub is_new: bool,
}

impl<'a> Prefetch<'a> {
    pub(crate) fn new(table: &'a Table, seed: Seed) -> Prefetch<'a> {
        Prefetch { table, seed, order: None }
    }

    /// Like [`Prefetch::new`], for the members and the order of a sorted set.
    pub(crate) fn ordered(members: &'a ElementTable<Scored>, order: &'a RankTree) -> Prefetch<'a> {
        Prefetch { order: Some(order), ..members.ahead() }
    }

    /// Whether both belong to the same sorted set.
    #[inline]
    #[must_use]
    pub fn is_same_sorted_set(self, other: Prefetch<'_>) -> bool {
        self.order.zip(other.order).is_some_and(|(one, other)| std::ptr::eq(one, other))
    }

    /// Prefetches the bucket of a name. Returns the name's hash.
    #[inline]
    #[must_use]
    pub fn bucket(self, name: &[u8]) -> KeyHash {
        let hash = self.seed.hash(name);
        self.table.prefetch(hash.0);
        hash
    }

    /// Prefetches the element with this hash; its bucket should be in the cache.
    #[inline]
    pub fn element(self, hash: KeyHash) {
        self.table.prefetch_entry(hash.0);
    }

    /// Returns the score of the element with this hash; the element should be in the cache. It may be another
    /// member's, since only hashes are compared. `None` if there is no such element or this is no sorted set.
    #[inline]
    #[must_use]
    pub fn score(self, hash: KeyHash) -> Option<f64> {
        self.order?;
        let found = self.table.find(hash.0, |_| true)?;
        // SAFETY: only `ordered` sets an order, and its table has scored members, which live as long
        // as the borrow.
        let element = unsafe { Element::<Scored>::at(found.address) };
        Some(f64::from_bits(element.prefix()))
    }

    /// Prefetches positions in the order of a sorted set, all of them together.
    pub fn positions(self, probes: &[ScoreProbe]) {
        if let Some(order) = self.order {
            order.prefetch_leaves(probes);
        }
    }
}
