//! Sets: sorted integers (intset), a listpack, or a table of members.
//!
//! Sets are converted to a larger encoding under the same conditions as in Redis and Valkey, and converted
//! back only by [`Set::rebuild_from`] and [`Set::shrink_to_ints`].

mod iter;

use crate::collection::{Collection, Encoding};
use crate::duplicates::has_duplicates;
use crate::element_table::{ElementTable, Parts, Plain, Selection, SnapshotTable};
use crate::intset::IntSet;
use crate::listpack::{Listpack, Value};
use crate::mover::Mover;
use crate::parse_int;
use crate::policy::EncodingPolicy;
use crate::prefetch::Prefetch;
use crate::size_class::size_class;
use crate::tagged_ptr::{Guard, Kind, TaggedPtr};
use std::ops::Deref;
use tanist_types::Rng;

pub use iter::SetIter;

/// Maximum number of integers in an intset, whatever the configured limit is.
const MAX_INTS: usize = 1 << 30;

/// A set.
#[derive(Clone, Debug)]
pub struct Set(TaggedPtr<Listpack, ElementTable<Plain>, IntSet>);

/// How the members are stored.
#[derive(Debug)]
pub enum SetForm<'a> {
    /// As sorted integers.
    Ints(Ints<'a>),
    /// In a listpack.
    Pack(&'a Listpack),
    /// In a table; use [`Set::iter`].
    Table,
}

/// The integers of a set, borrowed from it.
pub struct Ints<'a>(Guard<'a, IntSet>);

impl Deref for Ints<'_> {
    type Target = IntSet;

    fn deref(&self) -> &IntSet {
        &self.0
    }
}

impl std::fmt::Debug for Ints<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// An element occurs twice.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("an element occurs twice")]
pub struct Duplicate;

fn plain(name: &[u8]) -> Parts<'_> {
    Parts { name, ..Parts::default() }
}

fn max_ints(policy: &EncodingPolicy) -> usize {
    policy.intset_entries.min(MAX_INTS)
}

impl Set {
    /// Returns the table, if the set has one, for its snapshot.
    #[inline]
    #[must_use]
    pub fn tracked(&self) -> Option<&dyn SnapshotTable> {
        self.0.large_ref().map(|members| members as &dyn SnapshotTable)
    }

    /// Like [`Set::tracked`], to change the snapshot.
    pub fn tracked_mut(&mut self) -> Option<&mut dyn SnapshotTable> {
        self.0.large_mut().map(|members| members as &mut dyn SnapshotTable)
    }

    /// Returns access for prefetching members; `None` if the set has no table.
    #[inline]
    #[must_use]
    pub fn ahead(&self) -> Option<Prefetch<'_>> {
        self.0.large_ref().map(ElementTable::ahead)
    }

    /// Makes an empty intset.
    #[must_use]
    pub fn ints() -> Set {
        Set(TaggedPtr::other(IntSet::new()))
    }

    /// Makes an empty set for a subset of this one: an intset if this is one, else a listpack.
    #[must_use]
    pub fn empty_like(&self) -> Set {
        match self.0.get() {
            Kind::Other(_) => Set::ints(),
            Kind::Compact(_) | Kind::Large(_) => Set::default(),
        }
    }

    fn table(policy: &EncodingPolicy) -> Set {
        Set(TaggedPtr::large(Box::new(ElementTable::new(policy.seed))))
    }

    /// Prepares an empty set for exactly `count` members, if they need a table.
    pub fn reserve(&mut self, count: usize, policy: &EncodingPolicy) {
        if self.is_empty() && count > policy.set.entries.max(max_ints(policy)) {
            self.0 = TaggedPtr::large(Box::new(ElementTable::reserved(policy.seed, count)));
        }
    }

    /// Makes a set of untrusted integers.
    #[must_use]
    pub fn from_ints(ints: IntSet, policy: &EncodingPolicy) -> Set {
        let mut set = Set(TaggedPtr::other(ints));
        set.convert_large_intset(policy);
        set
    }

    /// Makes a set of an untrusted listpack.
    ///
    /// # Errors
    /// If an element occurs twice.
    pub fn from_pack(pack: Listpack, policy: &EncodingPolicy) -> Result<Set, Duplicate> {
        if has_duplicates(policy.seed, pack.iter()) {
            return Err(Duplicate);
        }
        let fits = pack.len() <= policy.set.entries && pack.iter().all(|v| v.len() <= policy.set.value);
        let mut set = Set(TaggedPtr::compact(pack));
        if !fits {
            set.make_table(policy);
        }
        Ok(set)
    }

    /// Returns how the members are stored.
    #[must_use]
    pub fn form(&self) -> SetForm<'_> {
        match self.0.get() {
            Kind::Other(ints) => SetForm::Ints(Ints(ints)),
            Kind::Compact(pack) => SetForm::Pack(pack),
            Kind::Large(_) => SetForm::Table,
        }
    }

    /// Prepares for the insertion of `count` members, `first` among them. An empty set gets the encoding that
    /// suits them; another set is converted to a table if they may exceed its limit.
    #[inline]
    pub fn maybe_convert(&mut self, first: &[u8], count: usize, policy: &EncodingPolicy) {
        if self.is_empty() {
            self.choose_encoding(first, count, policy);
        } else {
            let limit = match self.0.get() {
                Kind::Large(_) => return,
                Kind::Compact(_) => policy.set.entries,
                Kind::Other(_) => policy.intset_entries,
            };
            if count > limit {
                self.make_table(policy);
            }
        }
    }

    #[cold]
    fn choose_encoding(&mut self, first: &[u8], count: usize, policy: &EncodingPolicy) {
        *self = if count <= policy.intset_entries && parse_int(first).is_some() {
            Set::ints()
        } else if count <= policy.set.entries {
            Set::default()
        } else {
            Set::table(policy)
        };
    }

    /// Adds a member. Returns false if the set already contains it.
    #[inline]
    pub fn insert(&mut self, member: &[u8], policy: &EncodingPolicy) -> bool {
        if let Some(members) = self.0.large_mut() {
            return members.insert(&plain(member));
        }
        match self.0.get() {
            Kind::Compact(_) => self.insert_packed(member, policy),
            _ => self.insert_int(member, policy),
        }
    }

    fn insert_packed(&mut self, member: &[u8], policy: &EncodingPolicy) -> bool {
        let Kind::Compact(pack) = self.0.get_mut() else { unreachable!("checked by the caller") };
        if pack.find(member, 0).is_some() {
            return false;
        }
        let fits = pack.len() < policy.set.entries && member.len() <= policy.set.value;
        if fits && pack.push_back(member).is_ok() {
            return true;
        }
        self.make_table(policy).insert(&plain(member))
    }

    fn insert_int(&mut self, member: &[u8], policy: &EncodingPolicy) -> bool {
        let Kind::Other(mut ints) = self.0.get_mut() else { unreachable!("checked by the caller") };
        if let Some(n) = parse_int(member) {
            let new = ints.insert(n);
            drop(ints);
            if new {
                self.convert_large_intset(policy);
            }
            return new;
        }
        let digits = |n: Option<i64>| n.map_or(0, |n| Value::Int(n).len());
        let max_len = digits(ints.min()).max(digits(ints.max())).max(member.len());
        let fits = ints.len() < policy.set.entries && max_len <= policy.set.value;
        drop(ints);
        if fits && self.make_pack() {
            return self.insert_packed(member, policy);
        }
        self.make_table(policy).insert(&plain(member))
    }

    fn convert_large_intset(&mut self, policy: &EncodingPolicy) {
        if self.len() > max_ints(policy) {
            self.make_table(policy);
        }
    }

    /// Converts an intset to a listpack. Returns false if it would be too large.
    fn make_pack(&mut self) -> bool {
        let Kind::Other(ints) = self.0.get() else { return false };
        let mut pack = Listpack::new();
        let fits = ints.iter().all(|n| pack.push_back_int(n).is_ok());
        if fits {
            self.0 = TaggedPtr::compact(pack);
        }
        fits
    }

    /// Converts an intset or listpack to a table. Returns the table.
    fn make_table(&mut self, policy: &EncodingPolicy) -> &mut ElementTable<Plain> {
        let mut members = ElementTable::new(policy.seed);
        let mut digits = itoa::Buffer::new();
        for member in self.iter() {
            members.insert(&plain(member.as_bytes(&mut digits)));
        }
        self.0 = TaggedPtr::large(Box::new(members));
        self.0.large_mut().unwrap_or_else(|| unreachable!("made above"))
    }

    /// Converts the set to an intset if all members are integers and the limit allows it.
    pub fn shrink_to_ints(&mut self, policy: &EncodingPolicy) {
        if matches!(self.0.get(), Kind::Other(_)) || self.len() > max_ints(policy) {
            return;
        }
        let mut ints = IntSet::new();
        for member in self.iter() {
            let Some(n) = member.to_int() else { return };
            ints.insert(n);
        }
        self.0 = TaggedPtr::other(ints);
    }

    /// Replaces the members by `members`, a subset. The set becomes an intset or listpack, depending on the
    /// first one, if the limits allow it. A table with a snapshot stays a table.
    pub fn rebuild_from<'m>(&mut self, members: impl Iterator<Item = &'m [u8]>, policy: &EncodingPolicy) {
        if self.is_tracked() {
            self.clear();
            members.for_each(|member| _ = self.insert(member, policy));
            return;
        }
        let was_packed = matches!(self.0.get(), Kind::Compact(_));
        let mut rebuilt = None;
        for member in members {
            let set = rebuilt.get_or_insert_with(|| {
                if parse_int(member).is_some() && !was_packed { Set::ints() } else { Set::default() }
            });
            set.insert(member, policy);
        }
        *self = rebuilt.unwrap_or_default();
    }

    /// Removes all members.
    pub fn clear(&mut self) {
        if !self.is_tracked() {
            *self = Set::default();
            return;
        }
        // The snapshot belongs to the table, so the table must be kept and its members removed.
        let all: Vec<Vec<u8>> =
            self.iter().map(|member| member.as_bytes(&mut itoa::Buffer::new()).to_vec()).collect();
        all.iter().for_each(|member| _ = self.remove(member));
    }

    fn is_tracked(&self) -> bool {
        self.tracked().is_some_and(|members| members.tracker().is_some())
    }

    /// Removes a member. Returns false if the set does not contain it.
    #[inline]
    pub fn remove(&mut self, member: &[u8]) -> bool {
        match self.0.get_mut() {
            Kind::Large(members) => members.remove(member),
            Kind::Compact(pack) => match pack.find(member, 0) {
                Some(pos) => {
                    pack.remove(pos);
                    true
                }
                None => false,
            },
            Kind::Other(mut ints) => parse_int(member).is_some_and(|n| ints.remove(n)),
        }
    }

    /// Whether the set contains this member.
    #[inline]
    #[must_use]
    pub fn contains(&self, member: &[u8]) -> bool {
        match self.0.get() {
            Kind::Large(members) => members.get(member).is_some(),
            Kind::Compact(pack) => pack.find(member, 0).is_some(),
            Kind::Other(ints) => parse_int(member).is_some_and(|n| ints.contains(n)),
        }
    }

    /// Like [`Set::contains`], for a member of another set.
    #[inline]
    #[must_use]
    pub fn contains_value(&self, member: Value<'_>) -> bool {
        match (self.0.get(), member) {
            (Kind::Other(ints), Value::Int(n)) => ints.contains(n),
            _ => self.contains(member.as_bytes(&mut itoa::Buffer::new())),
        }
    }

    /// Iterates over the members: integers in ascending order, those of a listpack in order of insertion,
    /// those of a table in scan order.
    #[must_use]
    pub fn iter(&self) -> SetIter<'_> {
        SetIter::new(self.0.get())
    }

    /// Calls `visit` with every member; those of a table in no particular order.
    pub fn for_each(&self, visit: &mut dyn FnMut(Value<'_>)) {
        match self.0.get() {
            Kind::Large(members) => members.for_each(&mut |member| visit(Value::Str(member.name()))),
            _ => self.iter().for_each(visit),
        }
    }

    /// Returns a random member, all about equally likely; `None` if the set is empty.
    #[must_use]
    pub fn random(&self, rng: &mut Rng) -> Option<Value<'_>> {
        let index = |len: usize, rng: &mut Rng| rng.below(len as u64) as usize;
        match self.0.get() {
            Kind::Large(members) => members.random(rng).map(|member| Value::Str(member.name())),
            Kind::Compact(pack) => pack.seek(index(pack.len(), rng) as isize).map(|pos| pack.get(pos)),
            Kind::Other(ints) => ints.get(index(ints.len(), rng)).map(Value::Int),
        }
    }

    /// Calls `visit` with up to `count` different random members; all combinations are about equally likely.
    pub fn sample(&self, count: usize, rng: &mut Rng, visit: &mut dyn FnMut(Value<'_>)) {
        if let Kind::Large(members) = self.0.get() {
            return members.sample(count, rng, &mut |member| visit(Value::Str(member.name())));
        }
        let mut selection = Selection::new(self.len(), count);
        self.iter().filter(|_| selection.select_next(rng)).for_each(visit);
    }

    /// Visits about `count` members, beginning at `cursor`. Returns the next cursor; zero is the beginning
    /// and the end. An intset or listpack is visited completely.
    ///
    /// Members that exist during the whole scan are visited at least once, however the set changes between
    /// calls.
    pub fn scan(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(Value<'_>)) -> u64 {
        match self.0.get() {
            Kind::Large(members) => {
                members.scan(cursor, count, &mut |member| visit(Value::Str(member.name())))
            }
            _ => {
                self.iter().for_each(visit);
                0
            }
        }
    }
}

impl Default for Set {
    fn default() -> Set {
        Set(TaggedPtr::compact(Listpack::new()))
    }
}

impl PartialEq for Set {
    fn eq(&self, other: &Set) -> bool {
        self.len() == other.len() && self.iter().all(|member| other.contains_value(member))
    }
}

impl Collection for Set {
    #[inline]
    fn len(&self) -> usize {
        match self.0.get() {
            Kind::Large(members) => members.len(),
            Kind::Compact(pack) => pack.len(),
            Kind::Other(ints) => ints.len(),
        }
    }

    fn encoding(&self) -> Encoding {
        match self.0.get() {
            Kind::Large(_) => Encoding::Hashtable,
            Kind::Compact(_) => Encoding::Listpack,
            Kind::Other(_) => Encoding::Intset,
        }
    }

    #[inline]
    fn allocated(&self) -> usize {
        match self.0.get() {
            Kind::Large(members) => size_class(size_of::<ElementTable<Plain>>()) + members.allocated(),
            Kind::Compact(pack) => pack.allocated(),
            Kind::Other(ints) => ints.allocated(),
        }
    }

    fn free_effort(&self) -> usize {
        match self.0.get() {
            Kind::Large(members) => members.len() + 2,
            _ => 1,
        }
    }

    fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        if let Kind::Other(mut ints) = self.0.get_mut() {
            mover.copy(&mut *ints, IntSet::allocated);
        }
        self.0.defragment(from, mover)?.defragment(from, mover)
    }
}

#[cfg(test)]
mod tests;
