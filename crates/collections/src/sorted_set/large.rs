//! A large sorted set: a hash table of members with their scores, and a tree that orders them.
//!
//! Invariant ([`Large::check`]): the tree has exactly one item for each member, with its score and address,
//! ordered by score and then by bytes.
#![allow(unsafe_code)]

use super::rank_tree::{Item, RankTree, Search, range_of_score};
use super::{Member, Place};
use crate::element_table::{Element, ElementTable, Scored, SnapshotTable};
use crate::mover::{Mover, SparseSizes};
use crate::prefetch::Prefetch;
use crate::seed::Seed;
use tanist_types::Rng;

#[derive(Debug)]
pub(super) struct Large {
    members: ElementTable<Scored>,
    order: RankTree,
}

impl Large {
    pub(super) fn new(seed: Seed) -> Large {
        Large { members: ElementTable::new(seed), order: RankTree::new() }
    }

    pub(super) fn reserved(seed: Seed, count: usize) -> Large {
        Large { members: ElementTable::reserved(seed, count), order: RankTree::new() }
    }

    pub(super) fn tracked(&self) -> &dyn SnapshotTable {
        &self.members
    }

    pub(super) fn tracked_mut(&mut self) -> &mut dyn SnapshotTable {
        &mut self.members
    }

    #[inline]
    pub(super) fn ahead(&self) -> Prefetch<'_> {
        Prefetch::ordered(&self.members, &self.order)
    }

    pub(super) fn len(&self) -> usize {
        self.order.len()
    }

    pub(super) fn allocated(&self) -> usize {
        self.members.allocated() + self.order.bytes()
    }

    #[inline]
    pub(super) fn score(&self, name: &[u8]) -> Option<f64> {
        self.members.get(name).map(score_of)
    }

    pub(super) fn rank(&self, name: &[u8]) -> Option<(usize, f64)> {
        let element = self.members.get(name)?;
        let score = score_of(element);
        let rank = self.order.partition(At { score, name, member: Some(element.address()) });
        Some((rank, score))
    }

    /// Sets the score of a member. Returns the previous score.
    ///
    /// # Panics
    /// If the score is NaN. The tree could not find such an item, and would keep its address after it is freed.
    pub(super) fn set(&mut self, name: &[u8], score: f64) -> Option<f64> {
        assert!(!score.is_nan(), "a score must not be NaN");
        let mut slot = self.members.slot(name);
        let Some(element) = slot.element() else {
            let member = slot.put(score.to_bits(), &[], None);
            self.order.insert(Item { score, member }, At { score, name, member: None });
            return None;
        };
        let (old, member) = (score_of(element), element.address());
        if old != score {
            self.order.take(At { score: old, name, member: Some(member) });
            self.order.insert(Item { score, member }, At { score, name, member: None });
            slot.set_prefix(score.to_bits());
        }
        Some(old)
    }

    pub(super) fn remove(&mut self, name: &[u8]) -> Option<f64> {
        let slot = self.members.slot(name);
        let element = slot.element()?;
        let score = score_of(element);
        self.order.take(At { score, name, member: Some(element.address()) });
        slot.remove();
        Some(score)
    }

    /// Removes `count` members, beginning at rank `from`. Calls `visit` with each of them first.
    pub(super) fn remove_ranks(&mut self, from: usize, count: usize, visit: &mut dyn FnMut(Member<'_>, f64)) {
        for _ in 0..count {
            let item = self.order.remove(from);
            // SAFETY: the member's item was in the tree until now, so the member is live.
            let element = unsafe { Element::<Scored>::at(item.member) };
            visit(member_of(element), item.score);
            // SAFETY: the member is in the table, and `element` is not used again.
            unsafe { self.members.remove_address(item.member) };
        }
    }

    pub(super) fn partition(&self, before: &mut dyn FnMut(f64, Member<'_>) -> bool) -> usize {
        // SAFETY: the tree's items refer to members that are live while `self` is not changed.
        self.order.partition(|item: &Item| before(item.score, member_of(unsafe { Element::at(item.member) })))
    }

    pub(super) fn walk<'a>(
        &'a self,
        from: usize,
        reverse: bool,
        visit: &mut dyn FnMut(Member<'a>, f64) -> bool,
    ) {
        self.order.walk(from, reverse, |item| {
            // SAFETY: as in `partition`; `self` is borrowed as long as the visited members.
            visit(member_of(unsafe { Element::at(item.member) }), item.score)
        });
    }

    pub(super) fn scan(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(Member<'_>, f64)) -> u64 {
        self.members.scan(cursor, count, &mut |element| visit(member_of(element), score_of(element)))
    }

    /// Walks the segments of the table, and then the tree, which has the addresses of the members too. Positions in the
    /// table are even, and a rank is stored as an odd one.
    pub(super) fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        if from.is_multiple_of(2) {
            let next = self.members.defragment_with(from, mover, |_, _, _| {});
            if next.is_some() {
                return next;
            }
        }
        let mut rank = if from.is_multiple_of(2) { 0 } else { (from / 2) as usize };
        while rank < self.len() {
            // SAFETY: the tree has the addresses of the members, and replaces each by the result.
            let mut move_member =
                |address, mover: &mut Mover| unsafe { self.members.move_element(address, mover) };
            rank += self.order.readdress_leaf(rank, mover, &mut move_member);
            if mover.is_spent() && rank < self.len() {
                return Some(rank as u64 * 2 + 1);
            }
        }
        None
    }

    pub(super) fn random(&self, rng: &mut Rng) -> Option<(Member<'_>, f64)> {
        self.members.random(rng).map(|element| (member_of(element), score_of(element)))
    }

    #[cfg(test)]
    pub(super) fn check(&self) {
        self.members.check();
        assert_eq!(self.members.len(), self.order.len());
        let mut last: Option<(f64, Vec<u8>)> = None;
        self.walk(0, false, &mut |member, score| {
            let name = member.value().as_bytes(&mut itoa::Buffer::new()).to_vec();
            assert_eq!(self.score(&name), Some(score));
            if let Some((low, before)) = &last {
                assert!(*low < score || *low == score && *before < name, "members must be in order");
            }
            last = Some((score, name));
            true
        });
    }
}

impl Clone for Large {
    fn clone(&self) -> Large {
        let (mut copy, mut rank) = (Large::reserved(self.members.seed(), self.len()), 0);
        copy.order = self.order.clone();
        let mut copy_member = |address, _: &mut Mover| {
            // SAFETY: the copy of the tree still has the addresses of our members here.
            let old = unsafe { Element::<Scored>::at(address) };
            copy.members.slot(old.name()).put(old.prefix(), &[], None)
        };
        while rank < self.len() {
            rank +=
                copy.order.readdress_leaf(rank, &mut Mover::new(SparseSizes::default(), 0), &mut copy_member);
        }
        copy
    }
}

fn member_of(element: Element<'_, Scored>) -> Member<'_> {
    Member(Place::Large(element))
}

#[inline]
fn score_of(element: Element<'_, Scored>) -> f64 {
    f64::from_bits(element.prefix())
}

/// Position of a member with this score and name, or where it would be inserted.
#[derive(Clone, Copy)]
struct At<'a> {
    score: f64,
    name: &'a [u8],
    /// Address of the member, if the tree contains it with this score. This avoids reading other members with
    /// the same score, each of which may cost a cache miss.
    member: Option<u64>,
}

impl Search for At<'_> {
    #[inline]
    fn position(&mut self, scores: &[f64], members: &[u64], inclusive: bool) -> usize {
        let same = range_of_score(scores, self.score);
        let (below, members) = (same.start, &members[same]);
        if let Some(address) = self.member
            && let Some(at) = members.iter().position(|&member| member == address)
        {
            return below + at + usize::from(inclusive);
        }
        // Members are read only if their scores are equal.
        below
            + members.partition_point(|&member| {
                // SAFETY: called for items of the tree, whose members are live.
                let name = unsafe { Element::<Scored>::at(member) }.name();
                if inclusive { name <= self.name } else { name < self.name }
            })
    }
}
