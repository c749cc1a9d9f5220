//! Moves the elements and the segments of a table. No value changes, so a snapshot needs nothing.
#![allow(unsafe_code)]

use super::{Element, ElementTable, Shape, element, hash_name};
use crate::mover::Mover;

impl<S: Shape> ElementTable<S> {
    /// See [`crate::Collection::defragment`].
    pub(crate) fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        self.defragment_with(from, mover, |table, address, mover| {
            // SAFETY: the addresses are those of this table, and nothing else stores them.
            _ = unsafe { table.move_element(address, mover) }
        })
    }

    /// Moves the segments, and calls `each` with the address of each element.
    pub(crate) fn defragment_with(
        &mut self,
        mut position: u64,
        mover: &mut Mover,
        mut each: impl FnMut(&mut Self, u64, &mut Mover),
    ) -> Option<u64> {
        if position == 0 {
            self.expiring = self.expiring.take().map(|index| mover.rebox(index));
        }
        let mut bucket = Vec::new();
        loop {
            self.table.defragment_at(position, mover);
            self.expiring.iter_mut().for_each(|index| index.defragment_at(position, mover));
            let next = self.visit(position, &mut |element| bucket.push(element.address()));
            bucket.drain(..).for_each(|address| each(self, address, mover));
            mover.spend(1);
            position = next?;
            if mover.is_spent() {
                return next;
            }
        }
    }

    /// Moves an element if its size calls for that. Returns its address.
    ///
    /// # Safety
    /// The element is in this table, and only the result is used for it afterwards.
    pub(crate) unsafe fn move_element(&mut self, address: u64, mover: &mut Mover) -> u64 {
        // SAFETY: guaranteed by the caller; `old` is not used after the exchange.
        let old = unsafe { Element::<S>::at(address) };
        if !mover.takes(old.allocated()) {
            return address;
        }
        let (hash, has_expiry) = (hash_name(self.seed, old.name()), old.expiry().is_some());
        let found = self.table.find(hash, |other| other == address).expect("the element is in the table");
        let new = element::create::<S>(&old.parts());
        self.exchange(hash, found, new, false);
        if has_expiry {
            self.reindex(hash, Some(address), Some(new.0));
        }
        new.0
    }
}
