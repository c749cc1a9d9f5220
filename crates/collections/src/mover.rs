//! Moves allocations so that the allocator can return memory (defragmentation).
//!
//! jemalloc serves small sizes from slabs, and frees a slab only when it is empty. Without a thread cache, it places a new
//! allocation in the oldest slab that has space. So copying each allocation of a size once empties the newer slabs, and
//! needs no information about single addresses.

use crate::size_class::size_class;
use std::collections::VecDeque;

/// The largest size that is served from slabs, in bytes: three and a half of jemalloc's pages, which have 64 KiB on
/// arm64. With smaller pages, the allocator never reports the upper classes as sparse.
const MAX_SMALL: usize = 229_376;
/// Copying this many bytes counts as one unit of work.
const BYTES_PER_UNIT: usize = 256;

/// The size classes whose slabs have much unused space.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SparseSizes(u64);

impl SparseSizes {
    /// All classes that can be served from slabs.
    pub const ALL: SparseSizes = SparseSizes(u64::MAX);

    /// Adds the class of this size in bytes.
    pub fn insert(&mut self, bytes: usize) {
        self.0 |= SparseSizes::bit(bytes);
    }

    fn bit(bytes: usize) -> u64 {
        match size_class(bytes) {
            _ if bytes == 0 || bytes > MAX_SMALL => 0,
            class @ ..=128 => 1 << (class / 16),
            class => 1 << (4 * class.ilog2() as usize + (class >> (class.ilog2() - 2)) - 24),
        }
    }
}

/// Decides what is moved, and counts the work.
#[derive(Debug)]
pub struct Mover {
    sizes: SparseSizes,
    /// Remaining units of work. Each allocation that is looked at costs at least one.
    budget: usize,
    /// Number of allocations that were moved.
    pub moved: u64,
    /// Number of allocations that were left in place.
    pub kept: u64,
}

impl Mover {
    /// Moves allocations of these sizes, for about `budget` units of work.
    #[must_use]
    pub fn new(sizes: SparseSizes, budget: usize) -> Mover {
        Mover { sizes, budget, moved: 0, kept: 0 }
    }

    /// Whether the budget is used up.
    #[must_use]
    pub fn is_spent(&self) -> bool {
        self.budget == 0
    }

    /// Counts work that moves nothing.
    pub fn spend(&mut self, units: usize) {
        self.budget = self.budget.saturating_sub(units);
    }

    /// Returns whether the caller is to move an allocation of this size, and counts it.
    pub fn takes(&mut self, bytes: usize) -> bool {
        let is_sparse = self.sizes.0 & SparseSizes::bit(bytes) != 0;
        *if is_sparse { &mut self.moved } else { &mut self.kept } += 1;
        self.spend(1 + if is_sparse { bytes / BYTES_PER_UNIT } else { 0 });
        is_sparse
    }

    /// Moves a value that consists of one allocation of this size.
    pub(crate) fn copy<T: Clone>(&mut self, value: &mut T, bytes: fn(&T) -> usize) {
        if self.takes(bytes(value)) {
            *value = value.clone();
        }
    }

    /// Moves a box, but not what its value owns.
    pub(crate) fn rebox<T>(&mut self, old: Box<T>) -> Box<T> {
        if self.takes(size_of::<T>()) { Box::write(Box::new_uninit(), *old) } else { old }
    }

    /// Moves the buffer of a vector. It keeps its capacity.
    pub fn vec<T>(&mut self, items: &mut Vec<T>) {
        if self.takes(items.capacity() * size_of::<T>()) {
            let mut new = Vec::with_capacity(items.capacity());
            new.append(items);
            *items = new;
        }
    }

    pub(crate) fn deque<T>(&mut self, items: &mut VecDeque<T>) {
        if self.takes(items.capacity() * size_of::<T>()) {
            let mut new = VecDeque::with_capacity(items.capacity());
            new.append(items);
            *items = new;
        }
    }

    /// Calls `each` with the indexes from `from` to `len` until the budget is spent. Returns the next index, if there is one.
    pub(crate) fn each(
        &mut self,
        from: u64,
        len: usize,
        mut each: impl FnMut(usize, &mut Mover),
    ) -> Option<u64> {
        for at in from as usize..len {
            each(at, self);
            self.spend(1);
            if self.is_spent() && at + 1 < len {
                return Some(at as u64 + 1);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_small_class_has_a_bit_of_its_own() {
        let mut seen = std::collections::BTreeMap::new();
        for bytes in 1..=MAX_SMALL {
            let bit = SparseSizes::bit(bytes);
            assert!(bit.is_power_of_two());
            assert_eq!(*seen.entry(bit).or_insert(size_class(bytes)), size_class(bytes));
        }
        assert_eq!((seen.len(), SparseSizes::bit(0), SparseSizes::bit(MAX_SMALL + 1)), (52, 0, 0));
    }
}
