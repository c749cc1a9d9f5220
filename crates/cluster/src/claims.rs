//! Sets of slots, each slot with a generation.

use std::fmt;
use tanist_types::{HashSlot, SlotRange, SlotSet};

/// Counts the changes of a slot's owner. Of two claims, the one with the higher generation wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Generation(pub(crate) u32);

impl Generation {
    pub(crate) const FIRST: Generation = Generation(1);

    pub(crate) fn after(known: Option<Generation>) -> Generation {
        known.map_or(Generation::FIRST, |known| Generation(known.0.saturating_add(1)))
    }
}

/// Returns the longest ranges of slots with the same value, given the values of ascending ranges.
pub(crate) fn runs<T: PartialEq>(
    values: impl IntoIterator<Item = (SlotRange, Option<T>)>,
) -> Vec<(SlotRange, T)> {
    let mut runs: Vec<(SlotRange, T)> = Vec::new();
    for (next, value) in values {
        match (runs.last_mut(), value) {
            (_, None) => {}
            (Some((range, same)), Some(value)) if *same == value && range.last.next() == Some(next.first) => {
                range.last = next.last
            }
            (_, Some(value)) => runs.push((next, value)),
        }
    }
    runs
}

/// Divides the slots into ascending ranges in which none of these claims changes.
pub(crate) fn pieces<'a>(all: impl Iterator<Item = &'a Claims>) -> Vec<SlotRange> {
    let ranges = all.flat_map(Claims::ranges);
    let mut borders: Vec<u16> =
        ranges.flat_map(|(range, _)| [range.first.number(), range.last.number() + 1]).collect();
    borders.sort_unstable();
    borders.dedup();
    let piece =
        |pair: &[u16]| Some(SlotRange { first: HashSlot::new(pair[0])?, last: HashSlot::new(pair[1] - 1)? });
    borders.windows(2).filter_map(piece).collect()
}

/// Slots and their generations, as ranges that ascend and do not overlap.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Claims(Vec<(SlotRange, Generation)>);

impl Claims {
    /// The ranges must ascend.
    pub(crate) fn of(ranges: impl IntoIterator<Item = (SlotRange, Option<Generation>)>) -> Claims {
        Claims(runs(ranges))
    }

    pub(crate) const fn new() -> Claims {
        Claims(Vec::new())
    }

    pub(crate) fn of_slots(slots: &SlotSet, generation: Generation) -> Claims {
        Claims::of(slots.ranges().map(|range| (range, Some(generation))))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Keeps the higher generation of each slot.
    pub(crate) fn raise(&mut self, other: &Claims) {
        if !other.is_empty() {
            let pieces = pieces([&*self, other].into_iter()).into_iter();
            *self =
                Claims::of(pieces.map(|piece| (piece, self.get(piece.first).max(other.get(piece.first)))));
        }
    }

    /// Returns the highest generation of any of these slots.
    pub(crate) fn highest(&self, slots: &SlotSet) -> Option<Generation> {
        let is_touched =
            |range: &SlotRange| slots.first_from(range.first).is_some_and(|slot| slot <= range.last);
        self.0.iter().filter(|(range, _)| is_touched(range)).map(|(_, generation)| *generation).max()
    }

    /// Returns the slots whose generation is not below this one.
    pub(crate) fn since(&self, generation: Generation) -> SlotSet {
        self.0.iter().filter(|(_, own)| *own >= generation).map(|(range, _)| *range).collect()
    }

    pub(crate) fn slots(&self) -> SlotSet {
        self.0.iter().map(|(range, _)| *range).collect()
    }

    /// Returns the slots whose generation is higher than in `other`.
    pub(crate) fn above(&self, other: &Claims) -> SlotSet {
        let pieces = pieces([self, other].into_iter()).into_iter();
        pieces.filter(|piece| self.get(piece.first) > other.get(piece.first)).collect()
    }

    /// Returns the claims for which `keep` is true.
    pub(crate) fn filter(&self, keep: impl Fn(HashSlot, Generation) -> bool) -> Claims {
        let single =
            |(slot, claim)| (SlotRange { first: slot, last: slot }, keep(slot, claim).then_some(claim));
        Claims::of(self.iter().map(single).filter(|(_, claim)| claim.is_some()))
    }

    pub(crate) fn ranges(&self) -> impl Iterator<Item = (SlotRange, Generation)> {
        self.0.iter().copied()
    }

    pub(crate) fn get(&self, slot: HashSlot) -> Option<Generation> {
        let (range, generation) = self.0.get(self.0.partition_point(|(range, _)| range.last < slot))?;
        (range.first <= slot).then_some(*generation)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (HashSlot, Generation)> {
        self.0.iter().flat_map(|&(range, generation)| range.slots().map(move |slot| (slot, generation)))
    }

    /// Sets or removes the claims of some slots.
    pub(crate) fn change(&mut self, changes: impl IntoIterator<Item = (HashSlot, Option<Generation>)>) {
        let mut all = vec![None; HashSlot::COUNT];
        let present = self.iter().map(|(slot, generation)| (slot, Some(generation)));
        present.chain(changes).for_each(|(slot, generation)| all[slot.index()] = generation);
        self.0 = runs(HashSlot::all().map(|slot| SlotRange { first: slot, last: slot }).zip(all));
    }

    /// Parses `0-99:1,100:2`, or `-` for no slots.
    pub(crate) fn parse(text: &str) -> Option<Claims> {
        let mut claims: Vec<(SlotRange, Generation)> = Vec::new();
        for part in text.split(',').filter(|_| text != "-") {
            let (range, generation) = part.split_once(':')?;
            let range = SlotRange::parse(range)?;
            if claims.last().is_some_and(|(before, _)| before.last >= range.first) {
                return None;
            }
            claims.push((range, Generation(generation.parse().ok()?)));
        }
        Some(Claims(claims))
    }
}

impl fmt::Display for Claims {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, (range, generation)) in self.0.iter().enumerate() {
            write!(f, "{}{range}:{}", if i == 0 { "" } else { "," }, generation.0)?;
        }
        f.write_str(if self.0.is_empty() { "-" } else { "" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    #[test]
    fn ranges_that_overlap_descend_or_exceed_the_slots_are_rejected() {
        for text in ["", "1", "1:x", "5-4:1", "0-5:1,5:1", "7:1,3:1", "16384:1", "1:1,"] {
            assert_eq!(Claims::parse(text), None, "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]
        #[test]
        fn changed_claims_equal_a_plain_map_and_their_own_text(
            changes in prop::collection::vec((prop_oneof![0u16..12, 16_378u16..16_384], prop::option::of(1u32..3)), 0..40),
        ) {
            let changes = changes.iter().map(|&(slot, value)| (HashSlot::new(slot).unwrap(), value.map(Generation)));
            let expected: BTreeMap<_, _> = changes.clone().collect();
            let mut claims = Claims::default();
            claims.change(changes.clone().take(20));
            claims.change(changes.skip(20));
            prop_assert!(HashSlot::all().all(|slot| claims.get(slot) == expected.get(&slot).copied().flatten()));
            prop_assert_eq!(Claims::parse(&claims.to_string()), Some(claims));
        }
    }
}
