//! Ranges and sets of hash slots.

use crate::HashSlot;
use std::fmt;

const WORDS: usize = HashSlot::COUNT / 64;

/// The slots from `first` to `last`, with both.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct SlotRange {
    pub first: HashSlot,
    pub last: HashSlot,
}

impl SlotRange {
    /// Iterates over its slots.
    pub fn slots(self) -> impl Iterator<Item = HashSlot> {
        (self.first.number()..=self.last.number()).filter_map(HashSlot::new)
    }

    /// Returns the number of its slots.
    #[must_use]
    pub fn count(self) -> usize {
        self.last.index() + 1 - self.first.index()
    }

    /// Parses `5` or `5-9`.
    #[must_use]
    pub fn parse(text: &str) -> Option<SlotRange> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let slot = |text: &str| HashSlot::new(text.parse().ok()?);
        Some(SlotRange { first: slot(first)?, last: slot(last)? }).filter(|range| range.first <= range.last)
    }
}

impl fmt::Display for SlotRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.first == self.last {
            write!(f, "{}", self.first)
        } else {
            write!(f, "{}-{}", self.first, self.last)
        }
    }
}

/// A set of slots. Its text is `0-99,200`, or `-` if it is empty.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct SlotSet {
    /// A bit for each slot; no words if the set is empty.
    words: Vec<u64>,
}

impl SlotSet {
    /// Returns the empty set, which allocates no memory.
    #[must_use]
    pub const fn new() -> SlotSet {
        SlotSet { words: Vec::new() }
    }

    /// Whether it has no slot.
    #[inline]
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.words.is_empty()
    }

    /// The number of its slots.
    #[must_use]
    pub fn len(&self) -> usize {
        self.words.iter().map(|word| word.count_ones() as usize).sum()
    }

    /// Whether it has this slot.
    #[inline]
    #[must_use]
    pub fn contains(&self, slot: HashSlot) -> bool {
        self.words.get(slot.index() / 64).is_some_and(|word| word >> (slot.index() % 64) & 1 == 1)
    }

    /// Adds a slot. Returns whether it is new.
    pub fn insert(&mut self, slot: HashSlot) -> bool {
        let is_new = !self.contains(slot);
        self.insert_range(SlotRange { first: slot, last: slot });
        is_new
    }

    /// Adds the slots of a range.
    pub fn insert_range(&mut self, range: SlotRange) {
        self.words.resize(WORDS, 0);
        let (first, last) = (range.first.index(), range.last.index());
        for (at, word) in self.words.iter_mut().enumerate().take(last / 64 + 1).skip(first / 64) {
            let (low, high) = (first.saturating_sub(at * 64), (last - at * 64).min(63));
            *word |= u64::MAX << low & u64::MAX >> (63 - high);
        }
    }

    /// Returns the slots that are in either set.
    #[must_use]
    pub fn union(&self, other: &SlotSet) -> SlotSet {
        self.combine(other, |own, other| own | other)
    }

    /// Returns the slots that are in both sets.
    #[must_use]
    pub fn intersection(&self, other: &SlotSet) -> SlotSet {
        self.combine(other, |own, other| own & other)
    }

    /// Returns the slots that are only in this set.
    #[must_use]
    pub fn without(&self, other: &SlotSet) -> SlotSet {
        self.combine(other, |own, other| own & !other)
    }

    fn combine(&self, other: &SlotSet, bits: impl Fn(u64, u64) -> u64) -> SlotSet {
        let word = |at| bits(self.word(at), other.word(at));
        let is_empty = (0..WORDS).all(|at| word(at) == 0);
        SlotSet { words: if is_empty { Vec::new() } else { (0..WORDS).map(word).collect() } }
    }

    fn word(&self, at: usize) -> u64 {
        self.words.get(at).copied().unwrap_or(0)
    }

    /// Whether the sets have a common slot.
    #[must_use]
    pub fn overlaps(&self, other: &SlotSet) -> bool {
        self.words.iter().zip(&other.words).any(|(own, other)| own & other != 0)
    }

    /// Whether the other set has all slots of this one.
    #[must_use]
    pub fn is_subset(&self, other: &SlotSet) -> bool {
        self.words.iter().enumerate().all(|(at, own)| own & !other.word(at) == 0)
    }

    /// Returns its lowest slot that is not below `from`.
    #[must_use]
    pub fn first_from(&self, from: HashSlot) -> Option<HashSlot> {
        self.find(from, |word| word)
    }

    /// Returns the first slot from `from` on whose bit is set after `bits` was applied to its word.
    fn find(&self, from: HashSlot, bits: impl Fn(u64) -> u64) -> Option<HashSlot> {
        let mut words = self.words.iter().enumerate().skip(from.index() / 64);
        words.find_map(|(at, word)| {
            let rest = bits(*word) & u64::MAX << from.index().saturating_sub(at * 64);
            HashSlot::new((at * 64) as u16 + rest.trailing_zeros() as u16).filter(|_| rest != 0)
        })
    }

    /// Iterates over its slots, ascending.
    pub fn iter(&self) -> impl Iterator<Item = HashSlot> {
        self.ranges().flat_map(SlotRange::slots)
    }

    /// Iterates over its longest ranges, ascending.
    pub fn ranges(&self) -> impl Iterator<Item = SlotRange> {
        let range = |from: HashSlot| {
            let first = self.first_from(from)?;
            let end = self.find(first, |word| !word).map_or(HashSlot::COUNT, HashSlot::index);
            Some(SlotRange { first, last: HashSlot::new(end as u16 - 1)? })
        };
        std::iter::successors(range(HashSlot::FIRST), move |before| range(before.last.next()?))
    }

    /// Parses its text.
    #[must_use]
    pub fn parse(text: &str) -> Option<SlotSet> {
        text.split(',').filter(|_| text != "-").map(SlotRange::parse).collect()
    }
}

impl FromIterator<SlotRange> for SlotSet {
    fn from_iter<T: IntoIterator<Item = SlotRange>>(ranges: T) -> SlotSet {
        let mut set = SlotSet::new();
        ranges.into_iter().for_each(|range| set.insert_range(range));
        set
    }
}

impl FromIterator<HashSlot> for SlotSet {
    fn from_iter<T: IntoIterator<Item = HashSlot>>(slots: T) -> SlotSet {
        slots.into_iter().map(|slot| SlotRange { first: slot, last: slot }).collect()
    }
}

impl fmt::Display for SlotSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, range) in self.ranges().enumerate() {
            write!(f, "{}{range}", if i == 0 { "" } else { "," })?;
        }
        f.write_str(if self.is_empty() { "-" } else { "" })
    }
}

impl fmt::Debug for SlotSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rng;
    use std::collections::BTreeSet;

    /// Returns random ranges, many of which begin or end at the border of a word.
    fn random(rng: &mut Rng) -> (SlotSet, BTreeSet<HashSlot>) {
        let count = rng.below(4);
        let mut slot = || {
            let number = [rng.below(16384), rng.below(256) * 64, rng.below(256) * 64 + 63, 16383]
                [rng.below(4) as usize];
            HashSlot::new(number as u16).unwrap()
        };
        let ends = (0..count).map(|_| (slot(), slot()));
        let ranges: Vec<_> = ends.map(|(a, b)| SlotRange { first: a.min(b), last: a.max(b) }).collect();
        (ranges.iter().copied().collect(), ranges.into_iter().flat_map(SlotRange::slots).collect())
    }

    #[test]
    fn set_behaves_like_a_tree_of_slots_and_survives_its_text() {
        let mut rng = Rng::from_seed(1);
        for _ in 0..40 {
            let ((a, model_a), (b, model_b)) = (random(&mut rng), random(&mut rng));
            assert!(a.union(&b).iter().eq(model_a.union(&model_b).copied()), "{a} {b}");
            assert!(a.intersection(&b).iter().eq(model_a.intersection(&model_b).copied()), "{a} {b}");
            assert_eq!(a.without(&b), model_a.difference(&model_b).copied().collect(), "{a} {b}");
            assert_eq!((a.len(), a.is_empty()), (model_a.len(), model_a.is_empty()));
            assert_eq!(
                (a.overlaps(&b), a.is_subset(&b)),
                (!model_a.is_disjoint(&model_b), model_a.is_subset(&model_b))
            );
            assert_eq!(SlotSet::parse(&a.to_string()), Some(a));
        }
        assert_eq!(["", "5-3", "16384", "1,,2"].map(SlotSet::parse), [None, None, None, None]);
    }
}
