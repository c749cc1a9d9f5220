//! Sorted sets: members ordered by score, and by their bytes if the scores are equal.
//!
//! A small one is a listpack of members and scores in this order, as in Redis. A large one is a hash table of
//! members and a counted tree, which finds ranks in logarithmic time.
//!
//! Scores are never NaN; callers reject it. Minus zero becomes zero, because a listpack has no sign for it, and the copies
//! of a set need not have its encoding.

mod large;
mod rank_tree;

use crate::collection::{Collection, Encoding};
use crate::duplicates::has_duplicates;
use crate::element_table::{Element, Scored, SnapshotTable};
use crate::listpack::{Listpack, Pos, Side, Value};
use crate::mover::Mover;
use crate::policy::EncodingPolicy;
use crate::prefetch::Prefetch;
use crate::tagged_ptr::{Kind, TaggedPtr};
use large::Large;
pub(crate) use rank_tree::RankTree;
use std::cmp::Ordering;
use std::fmt;
use tanist_text::double;
use tanist_types::Rng;

/// A sorted set.
#[derive(Clone)]
pub struct SortedSet(TaggedPtr<Listpack, Large>);

/// A member, borrowed from its set. Reading its bytes may cost a cache miss.
#[derive(Clone, Copy)]
pub struct Member<'a>(Place<'a>);

/// How a member is stored.
#[derive(Clone, Copy)]
enum Place<'a> {
    Packed(Value<'a>),
    Large(Element<'a, Scored>),
}

impl<'a> Member<'a> {
    /// Returns the member's bytes, or the integer whose text they are.
    #[inline]
    #[must_use]
    pub fn value(self) -> Value<'a> {
        match self.0 {
            Place::Packed(value) => value,
            Place::Large(element) => Value::Str(element.name()),
        }
    }

    /// Compares the member's bytes with `other`.
    #[inline]
    #[must_use]
    pub fn cmp_bytes(self, other: &[u8]) -> Ordering {
        self.value().as_bytes(&mut itoa::Buffer::new()).cmp(other)
    }
}

impl fmt::Debug for Member<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value().fmt(f)
    }
}

impl Default for SortedSet {
    fn default() -> SortedSet {
        SortedSet(TaggedPtr::compact(Listpack::new()))
    }
}

impl From<Listpack> for SortedSet {
    /// The pairs must be in order and the members unique; use [`SortedSet::from_untrusted`] for untrusted
    /// listpacks.
    fn from(pack: Listpack) -> SortedSet {
        SortedSet(TaggedPtr::compact(pack))
    }
}

impl SortedSet {
    /// Returns the hash table of a large set, for its snapshot.
    #[must_use]
    pub fn tracked(&self) -> Option<&dyn SnapshotTable> {
        self.0.large_ref().map(Large::tracked)
    }

    /// Like [`SortedSet::tracked`], to change the snapshot.
    pub fn tracked_mut(&mut self) -> Option<&mut dyn SnapshotTable> {
        self.0.large_mut().map(Large::tracked_mut)
    }

    /// Returns access for prefetching members; `None` for a small set.
    #[inline]
    #[must_use]
    pub fn ahead(&self) -> Option<Prefetch<'_>> {
        self.0.large_ref().map(Large::ahead)
    }

    /// Returns the listpack of a small set.
    #[must_use]
    pub fn pack(&self) -> Option<&Listpack> {
        match self.0.get() {
            Kind::Compact(pack) => Some(pack),
            _ => None,
        }
    }

    /// Makes a set of an untrusted listpack. Returns `None` if it has no valid pairs or a member occurs
    /// twice.
    #[must_use]
    pub fn from_untrusted(pack: Listpack, policy: &EncodingPolicy) -> Option<SortedSet> {
        if !pack.len().is_multiple_of(2) {
            return None;
        }
        if is_valid(&pack, policy) {
            return Some(SortedSet::from(pack));
        }
        let mut set = SortedSet::default();
        let mut digits = itoa::Buffer::new();
        for (member, score) in pack.pairs() {
            let score = parse_score(score)?;
            if set.set(member.as_bytes(&mut digits), score, policy).is_some() {
                return None;
            }
        }
        Some(set)
    }

    /// Returns the score of a member.
    #[inline]
    #[must_use]
    pub fn score(&self, member: &[u8]) -> Option<f64> {
        match self.0.get() {
            Kind::Compact(pack) => find(pack, member).map(|(_, score)| score),
            Kind::Large(large) => large.score(member),
            Kind::Other(_) => None,
        }
    }

    /// Prepares an empty set for exactly `count` members, if they need a table.
    pub fn reserve(&mut self, count: usize, policy: &EncodingPolicy) {
        if self.is_empty() && count > policy.sorted_set.entries {
            self.0 = TaggedPtr::large(Box::new(Large::reserved(policy.seed, count)));
        }
    }

    /// Prepares for the insertion of `count` members of at most `longest` bytes. The set is converted now if
    /// the limits do not allow them in a listpack, even if some of them already exist.
    pub fn maybe_convert(&mut self, count: usize, longest: usize, policy: &EncodingPolicy) {
        let limit = policy.sorted_set;
        let large = match self.0.get() {
            Kind::Compact(pack) if count > limit.entries || longest > limit.value => to_large(pack, policy),
            _ => return,
        };
        self.0 = TaggedPtr::large(large);
    }

    /// Sets the score of a member. Returns the previous score. If both are equal, nothing changes.
    pub fn set(&mut self, member: &[u8], score: f64, policy: &EncodingPolicy) -> Option<f64> {
        debug_assert!(!score.is_nan());
        let score = score + 0.0;
        if let Some(old) = self.set_compact(member, score, policy) {
            return old;
        }
        match self.0.get_mut() {
            Kind::Large(large) => large.set(member, score),
            _ => None,
        }
    }

    /// Like [`SortedSet::set`] for a new member that follows all others, so that a listpack need not be searched.
    pub fn push_last(&mut self, member: &[u8], score: f64, policy: &EncodingPolicy) {
        if let Kind::Compact(pack) = self.0.get_mut()
            && has_room(pack, member, policy)
            && insert_from(pack, None, member, score)
        {
            debug_assert!(is_valid(pack, policy));
        } else {
            self.set(member, score, policy);
        }
    }

    /// Sets the score in a listpack. Returns `None`, without setting it, if the set is large or has just been
    /// converted.
    fn set_compact(&mut self, member: &[u8], score: f64, policy: &EncodingPolicy) -> Option<Option<f64>> {
        let pack = match self.0.get_mut() {
            Kind::Compact(pack) => pack,
            _ => return None,
        };
        // Existing members do not trigger a conversion, even if the limits were lowered.
        if let Some((pos, old)) = find(pack, member) {
            if old != score {
                let fits = pack.would_fit(double::MAX_LEN);
                pack.remove_range(pos, 2);
                if !fits || !insert_in_order(pack, member, score) {
                    let mut large = to_large(pack, policy);
                    large.set(member, score);
                    self.0 = TaggedPtr::large(large);
                }
            }
            return Some(Some(old));
        }
        if has_room(pack, member, policy) && insert_in_order(pack, member, score) {
            return Some(None);
        }
        let large = to_large(pack, policy);
        self.0 = TaggedPtr::large(large);
        None
    }

    /// Removes a member. Returns its score.
    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        match self.0.get_mut() {
            Kind::Compact(pack) => {
                let (pos, score) = find(pack, member)?;
                pack.remove_range(pos, 2);
                Some(score)
            }
            Kind::Large(large) => large.remove(member),
            Kind::Other(_) => None,
        }
    }

    /// Removes up to `count` members, beginning at rank `from`. Calls `visit` with each of them first.
    pub fn remove_ranks(&mut self, from: usize, count: usize, visit: &mut dyn FnMut(Member<'_>, f64)) {
        let count = count.min(self.len().saturating_sub(from));
        if count == 0 {
            return;
        }
        self.visit_range(from, count, visit);
        match self.0.get_mut() {
            Kind::Compact(pack) => {
                if let Some(pos) = pack.seek(2 * from as isize) {
                    pack.remove_range(pos, 2 * count);
                }
            }
            Kind::Large(large) => large.remove_ranks(from, count, &mut |_, _| {}),
            Kind::Other(_) => {}
        }
    }

    fn visit_range(&self, from: usize, mut count: usize, visit: &mut dyn FnMut(Member<'_>, f64)) {
        self.walk(from, false, &mut |member, score| {
            visit(member, score);
            count -= 1;
            count > 0
        });
    }

    /// Returns the rank of a member, counted from zero, and its score.
    #[must_use]
    pub fn rank(&self, member: &[u8]) -> Option<(usize, f64)> {
        match self.0.get() {
            Kind::Compact(pack) => {
                let mut digits = itoa::Buffer::new();
                let mut pairs = pack.pairs().enumerate();
                let found = pairs.find(|(_, (name, _))| name.as_bytes(&mut digits) == member);
                found.and_then(|(rank, (_, score))| Some((rank, parse_score(score)?)))
            }
            Kind::Large(large) => large.rank(member),
            Kind::Other(_) => None,
        }
    }

    /// Returns the number of members for which `before` returns true; these must be the first ones.
    pub fn partition(&self, before: &mut dyn FnMut(f64, Member<'_>) -> bool) -> usize {
        match self.0.get() {
            Kind::Compact(pack) => {
                let pairs = pack.pairs().filter_map(|(name, score)| Some((name, parse_score(score)?)));
                pairs.take_while(|(name, score)| before(*score, packed(*name))).count()
            }
            Kind::Large(large) => large.partition(before),
            Kind::Other(_) => 0,
        }
    }

    /// Calls `visit` with the members in ascending or descending order, beginning at rank `from`, until it
    /// returns false.
    pub fn walk<'a>(&'a self, from: usize, reverse: bool, visit: &mut dyn FnMut(Member<'a>, f64) -> bool) {
        match self.0.get() {
            Kind::Compact(pack) => {
                let mut at = pack.seek(2 * from as isize);
                while let Some(name) = at {
                    let Some(score) = pack.next(name) else { return };
                    let more = visit(packed(pack.get(name)), parse_score(pack.get(score)).unwrap_or(0.0));
                    if !more {
                        return;
                    }
                    at = if reverse {
                        pack.prev(name).and_then(|score| pack.prev(score))
                    } else {
                        pack.next(score)
                    };
                }
            }
            Kind::Large(large) => large.walk(from, reverse, visit),
            Kind::Other(_) => {}
        }
    }

    /// Visits about `count` members, beginning at `cursor`. Returns the next cursor; zero is the beginning
    /// and the end. A small set is visited completely. Members that exist during the whole scan are visited
    /// at least once.
    pub fn scan(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(Member<'_>, f64)) -> u64 {
        match self.0.get() {
            Kind::Large(large) => large.scan(cursor, count, visit),
            _ => {
                self.visit_range(0, self.len(), visit);
                0
            }
        }
    }

    /// Returns a random member, all about equally likely; `None` if the set is empty.
    pub fn random(&self, rng: &mut Rng) -> Option<(Member<'_>, f64)> {
        match self.0.get() {
            Kind::Large(large) => large.random(rng),
            _ => {
                let rank = rng.below(self.len().max(1) as u64) as usize;
                let mut found = None;
                self.walk(rank, false, &mut |member, score| {
                    found = Some((member, score));
                    false
                });
                found
            }
        }
    }

    /// Asserts the invariants. Slow, for tests only.
    #[cfg(test)]
    fn check(&self) {
        if let Kind::Large(large) = self.0.get() {
            large.check();
        }
    }
}

fn packed(value: Value<'_>) -> Member<'_> {
    Member(Place::Packed(value))
}

/// Converts a listpack to a hash table and tree.
fn to_large(pack: &Listpack, policy: &EncodingPolicy) -> Box<Large> {
    let mut large = Box::new(Large::new(policy.seed));
    let mut digits = itoa::Buffer::new();
    for (name, score) in pack.pairs() {
        large.set(name.as_bytes(&mut digits), parse_score(score).unwrap_or(0.0));
    }
    large
}

/// Returns the position of a member and its score.
#[inline]
fn find(pack: &Listpack, member: &[u8]) -> Option<(Pos, f64)> {
    let pos = pack.find(member, 1)?;
    Some((pos, parse_score(pack.get(pack.next(pos)?))?))
}

/// Whether an untrusted listpack can be used as it is: the pairs are in order, the members unique and within the
/// limits, and no score is longer than necessary.
fn is_valid(pack: &Listpack, policy: &EncodingPolicy) -> bool {
    let limit = policy.sorted_set;
    if pack.len() / 2 > limit.entries {
        return false;
    }
    let mut last: Option<(Value<'_>, f64)> = None;
    for (member, score) in pack.pairs() {
        if member.len() > limit.value || score.len() > double::MAX_LEN {
            return false;
        }
        let Some(score) = parse_score(score) else { return false };
        let in_order = last.is_none_or(|(other, other_score)| {
            let (mut digits, mut other_digits) = (itoa::Buffer::new(), itoa::Buffer::new());
            other_score < score
                || other_score == score && other.as_bytes(&mut other_digits) < member.as_bytes(&mut digits)
        });
        if !in_order {
            return false;
        }
        last = Some((member, score));
    }
    !has_duplicates(policy.seed, pack.pairs().map(|(member, _)| member))
}

/// Inserts a new member in order. Returns false if the listpack would be too large.
fn insert_in_order(pack: &mut Listpack, member: &[u8], score: f64) -> bool {
    insert_from(pack, pack.first(), member, score)
}

/// The same if it follows the members before `at`, or all of them.
fn insert_from(pack: &mut Listpack, mut at: Option<Pos>, member: &[u8], score: f64) -> bool {
    let text;
    let score_value = match integral(score) {
        Some(n) => Value::Int(n),
        None => {
            text = double::format(score);
            // Any text that is an integer is stored as one.
            Value::from(text.as_bytes())
        }
    };
    let mut digits = itoa::Buffer::new();
    while let Some(name) = at {
        let Some(other) = pack.next(name) else { return false };
        let other_score = parse_score(pack.get(other)).unwrap_or(0.0);
        let is_after =
            other_score > score || other_score == score && pack.get(name).as_bytes(&mut digits) > member;
        if is_after {
            return pack.insert_pair(name, Side::Before, member, score_value).is_ok();
        }
        at = pack.next(other);
    }
    pack.push_pair(member, score_value).is_ok()
}

/// Whether the limits of a listpack allow this new member.
fn has_room(pack: &Listpack, member: &[u8], policy: &EncodingPolicy) -> bool {
    let limit = policy.sorted_set;
    pack.len() / 2 < limit.entries
        && member.len() <= limit.value
        && pack.would_fit(member.len() + double::MAX_LEN)
}

/// Returns the score as an integer if it is one, up to 2^62 as in Redis' listpacks.
fn integral(score: f64) -> Option<i64> {
    const MAX_INTEGRAL: f64 = (1u64 << 62) as f64;
    (score.abs() <= MAX_INTEGRAL && score.trunc() == score).then_some(score as i64)
}

/// Returns the score that an element of a listpack represents.
#[inline]
fn parse_score(value: Value<'_>) -> Option<f64> {
    match value {
        Value::Int(n) => Some(n as f64),
        Value::Str(text) => {
            let score: f64 = std::str::from_utf8(text).ok()?.parse().ok()?;
            // Redis 7.0 stores minus zero as text.
            (!score.is_nan()).then_some(score + 0.0)
        }
    }
}

impl Collection for SortedSet {
    fn len(&self) -> usize {
        match self.0.get() {
            Kind::Compact(pack) => pack.len() / 2,
            Kind::Large(large) => large.len(),
            Kind::Other(_) => 0,
        }
    }

    fn encoding(&self) -> Encoding {
        match self.0.get() {
            Kind::Large(_) => Encoding::Skiplist,
            _ => Encoding::Listpack,
        }
    }

    fn allocated(&self) -> usize {
        match self.0.get() {
            Kind::Compact(pack) => pack.allocated(),
            Kind::Large(large) => crate::size_class(size_of::<Large>()) + large.allocated(),
            Kind::Other(_) => 0,
        }
    }

    fn free_effort(&self) -> usize {
        match self.0.get() {
            Kind::Large(large) => large.len(),
            _ => 1,
        }
    }

    fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        self.0.defragment(from, mover)?.defragment(from, mover)
    }
}

impl PartialEq for SortedSet {
    fn eq(&self, other: &SortedSet) -> bool {
        let mut same = self.len() == other.len();
        self.walk(0, false, &mut |member, score| {
            same = same && other.score(member.value().as_bytes(&mut itoa::Buffer::new())) == Some(score);
            same
        });
        same
    }
}

impl fmt::Debug for SortedSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut map = f.debug_map();
        self.walk(0, false, &mut |member, score| {
            map.entry(&member, &score);
            true
        });
        map.finish()
    }
}

#[cfg(test)]
mod tests;
