//! Maps the leading bits of a hash to a segment: extendible hashing (Fagin, Nievergelt, Pippenger, Strong,
//! 1979).
//!
//! A directory has `2^bits` slots; a segment of depth `d` occupies the `2^(above + bits - d)` slots of its
//! prefix. The root has at most [`ROOT_BITS`] bits; a full-depth segment there that must be split is replaced
//! by a second directory. So no long directory is ever copied: with ten million keys, the second directories
//! have four to eight slots.

use super::segment::Segment;

/// Maximum number of bits that the root resolves: 4096 slots, 64 KiB. Unit tests use few, to reach the second
/// level.
pub(super) const ROOT_BITS: u8 = if cfg!(test) { 3 } else { 12 };

/// See the module's documentation.
#[derive(Debug)]
pub(super) struct Directory {
    /// Number of hash bits resolved before this directory.
    above: u8,
    /// Number of hash bits that it resolves.
    bits: u8,
    /// Number of segments and directories that occupy only one slot.
    deepest: usize,
    slots: Vec<Slot>,
}

#[derive(Debug)]
enum Slot {
    Segment(Segment),
    Sub(Box<Directory>),
}

impl Directory {
    /// Makes a directory with one segment.
    pub(super) fn new(above: u8, segment: Segment) -> Directory {
        Directory { above, bits: 0, deepest: 1, slots: vec![Slot::Segment(segment)] }
    }

    /// Makes a directory of segments of this depth without entries. `above` is zero for the root.
    pub(super) fn of_empty_segments(above: u8, depth: u8) -> Directory {
        let bits = if above == 0 { depth.min(ROOT_BITS) } else { depth - above };
        let slot = |_| match above + bits < depth {
            true => Slot::Sub(Box::new(Directory::of_empty_segments(above + bits, depth))),
            false => Slot::Segment(Segment::empty(depth, 1)),
        };
        Directory { above, bits, deepest: 1 << bits, slots: (0..1 << bits).map(slot).collect() }
    }

    pub(super) fn defragment(&mut self, mover: &mut crate::mover::Mover) {
        mover.vec(&mut self.slots);
    }

    #[inline]
    fn index(&self, hash: u64) -> usize {
        // Two shifts, because a shift by 64 is not defined.
        ((hash << self.above) >> 1 >> (63 - self.bits)) as usize
    }

    /// Returns the segment of a hash. Its `count` may be outdated.
    #[inline(always)]
    pub(super) fn segment(&self, hash: u64) -> &Segment {
        match &self.slots[self.index(hash)] {
            Slot::Segment(segment) => segment,
            Slot::Sub(sub) => match &sub.slots[sub.index(hash)] {
                Slot::Segment(segment) => segment,
                Slot::Sub(_) => unreachable!("directories are two deep"),
            },
        }
    }

    /// Returns the directory that contains the segment of a hash.
    #[inline]
    fn owner(&mut self, hash: u64) -> &mut Directory {
        let index = self.index(hash);
        if matches!(self.slots[index], Slot::Sub(_)) {
            let Slot::Sub(sub) = &mut self.slots[index] else { unreachable!("matched above") };
            return sub;
        }
        self
    }

    /// Returns the segment of a hash with its current `count`.
    #[inline]
    pub(super) fn segment_mut(&mut self, hash: u64) -> &mut Segment {
        self.owner(hash).own_segment_mut(hash)
    }

    #[inline]
    fn own_segment_mut(&mut self, hash: u64) -> &mut Segment {
        let index = self.index(hash);
        let first = match &self.slots[index] {
            Slot::Segment(segment) => index & !(self.slots_per_segment(segment.depth) - 1),
            Slot::Sub(_) => index,
        };
        match &mut self.slots[first] {
            Slot::Segment(segment) => segment,
            Slot::Sub(_) => unreachable!("the owner contains the segment"),
        }
    }

    /// Returns how many slots a segment of this depth occupies.
    #[inline]
    fn slots_per_segment(&self, depth: u8) -> usize {
        1 << (self.above + self.bits - depth)
    }

    /// Stores `segment` in all slots of its prefix, which is that of `hash`.
    fn set(&mut self, hash: u64, segment: Segment) {
        let names = self.slots_per_segment(segment.depth);
        let first = self.index(hash) & !(names - 1);
        for slot in &mut self.slots[first..first + names] {
            *slot = Slot::Segment(segment);
        }
    }

    /// Replaces a segment by a rebuilt one of the same depth.
    pub(super) fn rebuilt(&mut self, hash: u64, segment: Segment) {
        self.owner(hash).set(hash, segment);
    }

    /// Replaces the segment of `hash` by its two halves. Returns the growth of the directory in bytes.
    pub(super) fn split(&mut self, hash: u64, halves: [Segment; 2]) -> usize {
        let depth = halves[0].depth - 1;
        let mut grown = 0;
        let index = self.index(hash);
        if let Slot::Segment(old) = self.slots[index]
            && (self.bits, depth) == (ROOT_BITS, ROOT_BITS)
        {
            let sub = Box::new(Directory::new(ROOT_BITS, old));
            grown += size_of::<Directory>() + sub.bytes();
            self.slots[index] = Slot::Sub(sub);
        }
        let owner = self.owner(hash);
        if depth == owner.above + owner.bits {
            grown += owner.bytes();
            owner.double();
            owner.deepest = 0;
        }
        if depth + 1 == owner.above + owner.bits {
            owner.deepest += 2;
        }
        let bit = 1 << (63 - depth);
        owner.set(hash & !bit, halves[0]);
        owner.set(hash | bit, halves[1]);
        grown
    }

    fn double(&mut self) {
        let copy = |slot: &Slot| match slot {
            Slot::Segment(segment) => *segment,
            Slot::Sub(_) => unreachable!("a root of full size is not doubled"),
        };
        let mut slots = Vec::with_capacity(self.slots.len() * 2);
        for slot in self.slots.drain(..) {
            let second = copy(&slot);
            slots.push(slot);
            slots.push(Slot::Segment(second));
        }
        self.slots = slots;
        self.bits += 1;
    }

    /// Replaces the segment of `hash` and its sibling by their union. Returns the memory saved in the
    /// directory, in bytes.
    pub(super) fn merge(&mut self, hash: u64, union: Segment) -> usize {
        let owner = self.owner(hash);
        let before = owner.bytes();
        if union.depth + 1 == owner.above + owner.bits {
            owner.deepest -= 2;
        }
        owner.set(hash, union);
        while owner.deepest == 0 {
            owner.halve();
        }
        let mut freed = before - owner.bytes();
        if owner.above > 0 && owner.bits == 0 {
            freed += size_of::<Directory>() + owner.bytes();
            let index = self.index(hash);
            self.slots[index] = Slot::Segment(union);
        }
        freed
    }

    fn halve(&mut self) {
        let mut index = 0;
        self.slots.retain(|_| {
            index += 1;
            index % 2 == 1
        });
        self.slots.shrink_to_fit();
        self.bits -= 1;
        let full = self.above + self.bits;
        self.deepest = self.slots.iter().filter(|slot| slot.depth() == full).count();
    }

    /// Size of its slots in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.slots.len() * size_of::<Slot>()
    }

    /// Size of its slots and of the directories in them, in bytes.
    pub(super) fn all_bytes(&self) -> usize {
        let below = |slot: &Slot| match slot {
            Slot::Segment(_) => 0,
            Slot::Sub(sub) => size_of::<Directory>() + sub.bytes(),
        };
        self.bytes() + self.slots.iter().map(below).sum::<usize>()
    }

    /// Asserts that the slots are consistent.
    pub(super) fn check(&self) {
        assert_eq!(self.slots.len(), 1 << self.bits);
        let full = self.above + self.bits;
        let mut deepest = 0;
        for (index, slot) in self.slots.iter().enumerate() {
            deepest += usize::from(slot.depth() == full);
            match slot {
                Slot::Sub(sub) => {
                    assert!(
                        self.above == 0 && self.bits == ROOT_BITS && sub.above == ROOT_BITS && sub.bits > 0
                    );
                    sub.check();
                }
                Slot::Segment(segment) => {
                    let first = index & !(self.slots_per_segment(segment.depth) - 1);
                    let Slot::Segment(lead) = &self.slots[first] else {
                        panic!("the slots of a segment must not contain a directory")
                    };
                    assert_eq!(
                        lead.all().as_ptr(),
                        segment.all().as_ptr(),
                        "copies must refer to the same memory"
                    );
                    assert_eq!((lead.depth, lead.buckets()), (segment.depth, segment.buckets()));
                }
            }
        }
        assert_eq!(deepest, self.deepest);
        assert!(deepest > 0, "the directory must not be longer than necessary");
    }
}

impl Slot {
    fn depth(&self) -> u8 {
        match self {
            Slot::Segment(segment) => segment.depth,
            Slot::Sub(_) => ROOT_BITS,
        }
    }
}

const _: () = assert!(size_of::<Slot>() == 16);
