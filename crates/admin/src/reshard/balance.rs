//! Decides which slots move, so that all shards carry about the same weight.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tanist_types::{HashSlot, SlotSet};

/// The weight of each slot, by its number. None is zero.
#[derive(Clone, Debug)]
pub(super) struct Weights(Vec<u64>);

impl Weights {
    /// Adds `base` to each measured value, so that slots which are unused today are spread too.
    pub(super) fn new(measured: &[u64], base: u64) -> Weights {
        Weights(measured.iter().map(|value| value.saturating_add(base.max(1))).collect())
    }

    fn of(&self, slot: HashSlot) -> u64 {
        self.0[usize::from(slot.number())]
    }

    fn sum(&self, slots: &SlotSet) -> u64 {
        slots.iter().map(|slot| self.of(slot)).sum()
    }

    /// Returns what each of `count` shards should carry. A slot above that cannot be divided, and gets a shard to itself.
    fn share(&self, count: usize) -> u64 {
        let mut sorted = self.0.clone();
        sorted.sort_unstable();
        let (mut total, mut count) = (sorted.iter().sum::<u64>(), count as u64);
        while let Some(heaviest) = sorted.pop().filter(|heaviest| count > 1 && *heaviest > total / count) {
            (total, count) = (total - heaviest, count - 1);
        }
        total.div_ceil(count.max(1))
    }
}

/// A shard that takes part.
#[derive(Clone, Debug)]
pub(super) struct Holder {
    pub(super) slots: SlotSet,
    /// Whether it must give up all of them.
    pub(super) leaves: bool,
}

/// Slots that move from one holder to another one, which are named by their positions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Shift {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) slots: SlotSet,
}

/// Returns the moves; none if no shard leaves and all are within `tolerance` percent of their share. Each slot moves once
/// at most, and neighbours stay together where possible.
pub(super) fn balance(holders: &[Holder], weights: &Weights, tolerance: u64) -> Vec<Shift> {
    let staying: Vec<usize> = (0..holders.len()).filter(|i| !holders[*i].leaves).collect();
    let share = weights.share(staying.len());
    let mut loads: Vec<u64> = holders.iter().map(|holder| weights.sum(&holder.slots)).collect();
    let is_even = |(holder, load): (&Holder, &u64)| match holder.leaves {
        true => holder.slots.is_empty(),
        false => load.abs_diff(share) <= (u128::from(share) * u128::from(tolerance) / 100) as u64,
    };
    if holders.iter().zip(&loads).all(is_even) {
        return Vec::new();
    }
    let origins =
        holders.iter().enumerate().flat_map(|(i, holder)| holder.slots.iter().map(move |slot| (slot, i)));
    let mut places: Vec<(HashSlot, usize, usize)> = origins.map(|(slot, i)| (slot, i, i)).collect();
    // Heavy slots come first, because the light ones can make up for them.
    let heavy = |slot| Some(weights.of(slot)).filter(|weight| *weight > share / 100);
    places.sort_by_key(|&(slot, from, _)| (Reverse(heavy(slot)), !holders[from].leaves, from, Reverse(slot)));
    for (slot, _, place) in &mut places {
        let (weight, load) = (weights.of(*slot), loads[*place]);
        let fitting = staying.iter().find(|to| heavy(*slot).is_none() && loads[**to] + weight / 2 < share);
        let Some(&to) = fitting.or_else(|| staying.iter().min_by_key(|to| loads[**to])) else { break };
        if holders[*place].leaves || load > share + weight / 2 && loads[to] + weight < load {
            (loads[*place], loads[to], *place) = (load - weight, loads[to] + weight, to);
        }
    }
    let mut shifts: BTreeMap<(usize, usize), SlotSet> = BTreeMap::new();
    for (slot, from, to) in places.into_iter().filter(|(_, from, to)| from != to) {
        shifts.entry((from, to)).or_default().insert(slot);
    }
    shifts.into_iter().map(|((from, to), slots)| Shift { from, to, slots }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    fn holders(slots: &[&str], leaving: Option<usize>) -> Vec<Holder> {
        let holder = |(i, text): (usize, &&str)| Holder {
            slots: SlotSet::parse(text).unwrap_or_default(),
            leaves: leaving == Some(i),
        };
        slots.iter().enumerate().map(holder).collect()
    }

    fn apply(holders: &mut [Holder], shifts: &[Shift]) {
        for Shift { from, to, slots } in shifts {
            assert!(slots.is_subset(&holders[*from].slots));
            holders[*from].slots = holders[*from].slots.without(slots);
            holders[*to].slots = holders[*to].slots.union(slots);
        }
    }

    #[test]
    fn new_shard_gets_one_range_from_each_other_one() {
        let weights = Weights::new(&[0; HashSlot::COUNT], 1);
        let mut all = holders(&["0-5460", "5461-10922", "10923-16383", ""], None);
        let shifts = balance(&all, &weights, 2);
        let texts: Vec<String> = shifts.iter().map(|s| format!("{}>{} {}", s.from, s.to, s.slots)).collect();
        assert_eq!(texts, ["0>3 4096-5460", "1>3 9557-10922", "2>3 15019-16383"]);
        apply(&mut all, &shifts);
        assert_eq!(balance(&all, &weights, 0), []);
    }

    #[test]
    fn small_difference_is_tolerated() {
        let (all, weights) =
            (holders(&["0-8291", "8292-16383"], None), Weights::new(&[0; HashSlot::COUNT], 1));
        assert_eq!((balance(&all, &weights, 2).len(), balance(&all, &weights, 1).len()), (0, 1));
    }

    #[test]
    fn two_heavy_slots_get_a_shard_each() {
        let mut measured = vec![0; HashSlot::COUNT];
        (measured[1], measured[2]) = (1 << 30, 1 << 30);
        let mut all = holders(&["0-5460", "5461-10922", "10923-16383"], None);
        let shifts = balance(&all, &Weights::new(&measured, 1), 2);
        apply(&mut all, &shifts);
        let mut sizes: Vec<usize> = all.iter().map(|holder| holder.slots.len()).collect();
        sizes.sort_unstable();
        assert_eq!(sizes, [1, 1, HashSlot::COUNT - 2]);
    }

    #[test]
    fn uneven_slots_are_spread_evenly_and_a_leaving_shard_keeps_none() {
        for seed in 0..10 {
            let mut rng = Rng::from_seed(seed);
            let mut draw = |_| if rng.chance(1, 2000) { rng.below(100_000) } else { rng.below(100) };
            let weights = Weights::new(&(0..HashSlot::COUNT).map(&mut draw).collect::<Vec<_>>(), 1);
            let mut all = holders(&["0-99", "100-9000", "9001-16383", ""], Some(seed as usize % 4));
            let shifts = balance(&all, &weights, 2);
            apply(&mut all, &shifts);
            let share = weights.share(3);
            for Holder { slots, leaves } in &all {
                let (load, wanted) = (weights.sum(slots), if *leaves { 0 } else { share });
                assert!(load.abs_diff(wanted) <= wanted / 50, "seed {seed}: {load} instead of {wanted}");
            }
            assert_eq!(balance(&all, &weights, 2), [], "seed {seed}");
        }
    }
}
