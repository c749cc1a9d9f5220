//! An array or object as a sequence of runs, with the totals that must be known in constant time.
//!
//! Invariants: no run is empty. All runs of an object but its last are full, because a removed member is replaced by the
//! last one. Redis does the same, and clients see the resulting order.

use crate::run::{Run, RunItems, allocated, fit, splice};
use crate::value::Value;
use crate::view::{Item, Kind};
use hashbrown::HashTable;
use std::ops::Range;
use std::sync::Arc;
use tanist_collections::{Mover, Seed, size_class};

/// The number of members in a run.
const MEMBERS_PER_RUN: usize = 16;
/// The maximum number of elements in a run. They can be as short as a digit.
const ELEMENTS_PER_RUN: usize = 64;
/// Up to this many members are searched without an index.
const MAX_UNINDEXED: usize = 2 * MEMBERS_PER_RUN;

#[derive(Clone, Debug)]
pub(crate) struct Container {
    /// [`Kind::Array`] or [`Kind::Object`].
    pub(crate) kind: Kind,
    slots: Vec<Slot>,
    index: Option<Arc<Index>>,
    /// The length of all labels and values.
    item_bytes: usize,
    /// The memory of the runs and of their long values.
    run_bytes: usize,
}

#[derive(Clone, Debug)]
struct Slot {
    /// The positions of the run's items.
    positions: Range<usize>,
    run: Arc<Run>,
}

/// The positions of an object's members, by the hashes of their labels.
#[derive(Clone, Debug)]
struct Index {
    seed: Seed,
    positions: HashTable<u32>,
}

/// The items of a container from some position on.
#[derive(Clone, Debug)]
pub(crate) struct ContainerItems<'a> {
    run: RunItems<'a>,
    later: std::slice::Iter<'a, Slot>,
}

/// Returns the text length and the memory of a run, with its long values.
fn totals(run: &Run) -> (usize, usize) {
    run.items().fold((0, run.own_bytes()), |(text, memory), Item { label, value }| {
        (text + label.len() + value.text_len(), memory + value.own_bytes())
    })
}

/// Returns the index of the slot that has a position.
fn slot_of(slots: &[Slot], position: usize) -> usize {
    // Unless elements were inserted or removed in the middle, the first run has the length of all.
    let guess = position / slots.first().map_or(1, |first| first.positions.len());
    if slots.get(guess).is_some_and(|slot| slot.positions.contains(&position)) {
        return guess;
    }
    slots.partition_point(|slot| slot.positions.end <= position)
}

fn item_at(slots: &[Slot], position: usize) -> Option<Item<'_>> {
    let slot = slots.get(slot_of(slots, position))?;
    slot.run.items().nth(position - slot.positions.start)
}

impl Container {
    pub(crate) fn new(kind: Kind) -> Container {
        Container { kind, slots: Vec::new(), index: None, item_bytes: 0, run_bytes: 0 }
    }

    pub(crate) fn len(&self) -> usize {
        self.slots.last().map_or(0, |last| last.positions.end)
    }

    pub(crate) fn text_len(&self) -> usize {
        "[]".len() + self.item_bytes + self.len().saturating_sub(1)
    }

    /// Bytes that it takes with its reference counts.
    pub(crate) fn allocated(&self) -> usize {
        let index = self.index.as_ref().map_or(0, |index| {
            size_class(size_of::<(Index, [usize; 2])>()) + size_class(index.positions.allocation_size())
        });
        size_class(size_of::<(Container, [usize; 2])>())
            + allocated::<Slot>(self.slots.len())
            + index
            + self.run_bytes
    }

    pub(crate) fn items_from(&self, position: usize) -> ContainerItems<'_> {
        let mut later = self.slots[slot_of(&self.slots, position)..].iter();
        let run = later.next().map_or_else(RunItems::default, |slot| {
            let mut items = slot.run.items();
            items.by_ref().take(position - slot.positions.start).for_each(drop);
            items
        });
        ContainerItems { run, later }
    }

    /// Returns the position of a member, and the member.
    pub(crate) fn find(&self, label: &[u8]) -> Option<(usize, Item<'_>)> {
        let Some(index) = &self.index else {
            return self.items_from(0).enumerate().find(|(_, item)| item.label == label);
        };
        let candidates = index.positions.iter_hash(index.seed.hash(label).bits());
        candidates
            .filter_map(|position| Some((*position as usize, item_at(&self.slots, *position as usize)?)))
            .find(|(_, item)| item.label == label)
    }

    fn items_per_run(&self) -> usize {
        if self.kind == Kind::Object { MEMBERS_PER_RUN } else { ELEMENTS_PER_RUN }
    }

    /// Adds an item at the end. An object must not have its label yet, and needs [`Container::index_last`] next.
    pub(crate) fn push(&mut self, label: &[u8], value: Value) {
        let (len, slots) = (self.len(), self.slots.len());
        if self.slots.last().is_none_or(|last| last.positions.len() == self.items_per_run()) {
            fit(&mut self.slots, slots + 1);
            self.slots.push(Slot { positions: len..len, run: Arc::default() });
            self.run_bytes += Run::default().own_bytes();
        }
        let Some(last) = self.slots.last_mut() else { unreachable!("there is a run with free space") };
        self.item_bytes += label.len() + value.view().text_len();
        self.run_bytes += value.view().own_bytes();
        self.run_bytes -= last.run.own_bytes();
        Arc::make_mut(&mut last.run).push(label, value);
        self.run_bytes += last.run.own_bytes();
        last.positions.end += 1;
    }

    /// Adds the last member to the index. Creates the index if the object needs one.
    pub(crate) fn index_last(&mut self, seed: Seed) {
        if self.index.is_none() && self.len() <= MAX_UNINDEXED {
            return;
        }
        let len = self.len();
        let index = self.index.get_or_insert_with(|| Arc::new(Index { seed, positions: HashTable::new() }));
        let Index { seed, positions } = Arc::make_mut(index);
        let hash = |position: &u32| {
            item_at(&self.slots, *position as usize).map_or(0, |item| seed.hash(item.label).bits())
        };
        for position in positions.len() as u32..len as u32 {
            positions.insert_unique(hash(&position), position, hash);
        }
    }

    /// Calls `change` with the value at a position.
    pub(crate) fn edit<R>(&mut self, position: usize, change: impl FnOnce(&mut Value) -> R) -> R {
        let at = slot_of(&self.slots, position);
        let Slot { positions, run } = &mut self.slots[at];
        self.run_bytes -= run.own_bytes();
        let result = Arc::make_mut(run).edit(position - positions.start, |value| {
            self.item_bytes -= value.view().text_len();
            self.run_bytes -= value.view().own_bytes();
            let result = change(value);
            self.item_bytes += value.view().text_len();
            self.run_bytes += value.view().own_bytes();
            result
        });
        self.run_bytes += run.own_bytes();
        result
    }

    /// Replaces items of one run, and returns the old ones. The caller corrects the positions.
    fn replace(&mut self, slot: usize, range: Range<usize>, new: Run) -> Run {
        let run = Arc::make_mut(&mut self.slots[slot].run);
        let before = totals(run);
        let old = run.replace(range, new);
        let after = totals(run);
        self.item_bytes = self.item_bytes + after.0 - before.0;
        self.run_bytes = self.run_bytes + after.1 - before.1;
        old
    }

    /// Removes a member, and puts the last one in its position.
    pub(crate) fn swap_remove(&mut self, position: usize) {
        let last = self.len() - 1;
        if let Some(Index { seed, positions }) = self.index.as_mut().map(Arc::make_mut) {
            let hash =
                |position| item_at(&self.slots, position).map_or(0, |item| seed.hash(item.label).bits());
            if let Ok(entry) = positions.find_entry(hash(position), |found| *found as usize == position) {
                entry.remove();
            }
            if let Some(moved) = positions.find_mut(hash(last), |found| *found as usize == last) {
                *moved = position as u32;
            }
        }
        let [(slot, index), (last_slot, last_index)] =
            [position, last].map(|at| (at / MEMBERS_PER_RUN, at % MEMBERS_PER_RUN));
        let moved = self.replace(last_slot, last_index..last_index + 1, Run::default());
        if position != last {
            self.replace(slot, index..index + 1, moved);
        }
        self.slots[last_slot].positions.end -= 1;
        if last_index == 0 {
            self.run_bytes -= Run::default().own_bytes();
            splice(&mut self.slots, last_slot..last_slot + 1, 0, []);
        }
    }

    /// Inserts elements into an array.
    pub(crate) fn insert(&mut self, position: usize, values: &[Value]) {
        if position == self.len() {
            return values.iter().for_each(|value| self.push(&[], value.clone()));
        }
        let at = slot_of(&self.slots, position);
        let Slot { positions, run } = &self.slots[at];
        let mut new = Container::new(Kind::Array);
        for (index, item) in positions.clone().zip(run.items()) {
            if index == position {
                values.iter().for_each(|value| new.push(&[], value.clone()));
            }
            new.push(&[], item.value.to_value());
        }
        let old = totals(run);
        self.item_bytes = self.item_bytes + new.item_bytes - old.0;
        self.run_bytes = self.run_bytes + new.run_bytes - old.1;
        splice(&mut self.slots, at..at + 1, new.slots.len(), new.slots);
        self.renumber(at);
    }

    /// Removes ranges of an array's elements, which must be in descending order.
    pub(crate) fn remove(&mut self, ranges: impl IntoIterator<Item = Range<usize>>) {
        let mut first = self.slots.len();
        for mut range in ranges {
            while !range.is_empty() {
                let at = self.slots.partition_point(|slot| slot.positions.start < range.end) - 1;
                let start = self.slots[at].positions.start;
                let part = range.start.max(start) - start..range.end - start;
                self.slots[at].positions.end -= part.len();
                (range.end, first) = (range.end - part.len(), at);
                self.replace(at, part, Run::default());
            }
        }
        self.renumber(first);
    }

    /// Corrects the positions from a slot on, and joins the runs there that have few elements.
    fn renumber(&mut self, first: usize) {
        let mut kept = first;
        for at in first..self.slots.len() {
            let len = self.slots[at].positions.len();
            let before = kept.checked_sub(1).map_or(0..0, |previous| self.slots[previous].positions.clone());
            if len == 0 || kept > 0 && before.len() + len <= ELEMENTS_PER_RUN / 2 {
                let run = self.replace(at, 0..len, Run::default());
                self.run_bytes -= Run::default().own_bytes();
                if len > 0 {
                    self.replace(kept - 1, before.len()..before.len(), run);
                    self.slots[kept - 1].positions.end += len;
                }
            } else {
                self.slots[at].positions = before.end..before.end + len;
                self.slots.swap(kept, at);
                kept += 1;
            }
        }
        self.slots.truncate(kept);
        fit(&mut self.slots, kept);
    }

    /// Moves the runs that no snapshot shares, beginning at `from`. Returns where to continue if the budget was spent.
    pub(crate) fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        // Each run takes one offset, and each long value as many as its text has bytes, which are enough for its own runs.
        let mut offset = 0;
        for run in self.slots.iter_mut().filter_map(|slot| Arc::get_mut(&mut slot.run)) {
            if offset > from && mover.is_spent() {
                return Some(offset);
            }
            if offset >= from {
                run.defragment(mover);
            }
            offset += 1;
            for value in run.long_mut() {
                let end = offset + value.view().text_len() as u64;
                if end > from
                    && let Some(next) = value.defragment(from.saturating_sub(offset), mover)
                {
                    return Some(offset + next);
                }
                offset = end;
            }
        }
        None
    }
}

impl<'a> Iterator for ContainerItems<'a> {
    type Item = Item<'a>;

    #[inline]
    fn next(&mut self) -> Option<Item<'a>> {
        self.run.next().or_else(|| {
            self.run = self.later.next()?.run.items();
            self.run.next()
        })
    }
}
