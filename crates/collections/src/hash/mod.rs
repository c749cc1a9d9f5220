//! Hashes: a listpack of alternating fields and values, or a table of fields.
//!
//! A listpack is converted to a table under the same conditions as in Redis and Valkey, and a table is never
//! converted back. A listpack has the expiry times of its fields at its end; see `times`.
//!
//! Expired fields stay in the hash until the node removes them. Callers pass the current time, and expired
//! fields are hidden from them; [`IGNORE_EXPIRY`] shows all.

mod iter;
mod times;

use crate::collection::{Collection, Encoding};
use crate::duplicates::has_duplicates;
use crate::element_table::{Element, ElementTable, Field, Parts, Selection, SnapshotTable};
use crate::listpack::{Listpack, Value};
use crate::mover::Mover;
use crate::policy::EncodingPolicy;
use crate::prefetch::Prefetch;
use crate::set::Duplicate;
use crate::size_class::size_class;
use crate::tagged_ptr::{Kind, TaggedPtr};
use tanist_types::{Rng, UnixMs};
use times::{Times, has_room, has_times};

pub use iter::HashIter;

/// A time before all others, at which no field has expired.
pub const IGNORE_EXPIRY: UnixMs = UnixMs(i64::MIN);

/// A hash.
#[derive(Clone, Debug)]
pub struct Hash(TaggedPtr<Listpack, ElementTable<Field>>);

/// How the fields are stored.
#[derive(Debug)]
pub enum HashForm<'a> {
    /// In a listpack, each field followed by its value.
    Pack(&'a Listpack),
    /// In a listpack with expiry times; use [`Hash::iter`].
    Timed,
    /// In a table; use [`Hash::iter`].
    Table,
}

/// A field and its value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pair<'a> {
    /// Name of the field.
    pub field: Value<'a>,
    /// Value of the field.
    pub value: Value<'a>,
    /// Time when the field expires, possibly in the past.
    pub expiry: Option<UnixMs>,
}

/// New expiry of a field that is set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FieldExpiry {
    /// The field does not expire.
    Clear,
    /// The expiry is unchanged.
    Keep,
    /// The field expires at this time.
    At(UnixMs),
}

/// The previous state of a field that was set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Previous {
    /// The field did not exist.
    Absent,
    /// The field existed.
    Live,
    /// The field had expired, which counts as not existing.
    Expired,
}

impl<'a> Pair<'a> {
    /// Whether the field has not expired.
    #[inline]
    #[must_use]
    pub fn is_live(&self, now: UnixMs) -> bool {
        self.expiry.is_none_or(|at| at > now)
    }

    #[inline]
    fn of(element: Element<'a, Field>) -> Pair<'a> {
        Pair {
            field: Value::Str(element.name()),
            value: Value::Str(element.value()),
            expiry: element.expiry(),
        }
    }
}

impl Previous {
    /// `old` is the expiry of the field, if that exists.
    fn of(old: Option<Option<UnixMs>>, now: UnixMs) -> Previous {
        match old {
            None => Previous::Absent,
            Some(Some(at)) if at <= now => Previous::Expired,
            Some(_) => Previous::Live,
        }
    }
}

impl FieldExpiry {
    /// Returns the new expiry of a field that had this one.
    fn after(self, old: Option<UnixMs>, now: UnixMs) -> Option<UnixMs> {
        match self {
            FieldExpiry::Clear => None,
            FieldExpiry::At(at) => Some(at),
            FieldExpiry::Keep => old.filter(|at| *at > now),
        }
    }
}

/// Returns the number of a field in a listpack, and the field.
fn find<'a>(pack: &'a Listpack, name: &[u8]) -> Option<(usize, Pair<'a>)> {
    let pos = pack.find(name, 1)?;
    let (field, value) = (pack.get(pos), pack.get(pack.next(pos)?));
    let number = std::iter::successors(pack.prev(pos), |pos| pack.prev(*pos)).count() / 2;
    Some((number, Pair { field, value, expiry: Times::of(pack).get(number) }))
}

/// Sets a value in a listpack without times. Returns `None`, without changes, if it would get too large.
#[inline]
fn put(pack: &mut Listpack, name: &[u8], value: &[u8]) -> Option<Previous> {
    match pack.find(name, 1).and_then(|pos| pack.next(pos)) {
        Some(old) => pack.replace(old, value).ok().map(|()| Previous::Live),
        None => pack.push_pair(name, value).ok().map(|()| Previous::Absent),
    }
}

/// Like [`put`], with times.
fn put_timed(
    pack: &mut Listpack,
    [name, value]: [&[u8]; 2],
    expiry: FieldExpiry,
    now: UnixMs,
) -> Option<Previous> {
    if !has_room(pack, name.len() + value.len()) {
        return None;
    }
    let old = find(pack, name).map(|(number, pair)| (number, pair.expiry));
    let (number, at) = old.unwrap_or((pack.len() / 2, None));
    times::edit(pack, |pack, times| {
        // There is room for it.
        let _ =
            if old.is_some() { put(pack, name, value).map(drop) } else { pack.push_pair(name, value).ok() };
        times.set(number, expiry.after(at, now));
    });
    Some(Previous::of(old.map(|(_, at)| at), now))
}

impl Hash {
    /// Returns the table, if the hash has one, for its snapshot.
    #[inline]
    #[must_use]
    pub fn tracked(&self) -> Option<&dyn SnapshotTable> {
        self.0.large_ref().map(|members| members as &dyn SnapshotTable)
    }

    /// Like [`Hash::tracked`], to change the snapshot.
    pub fn tracked_mut(&mut self) -> Option<&mut dyn SnapshotTable> {
        self.0.large_mut().map(|members| members as &mut dyn SnapshotTable)
    }

    /// Returns access for prefetching fields; `None` for a listpack.
    #[inline]
    #[must_use]
    pub fn ahead(&self) -> Option<Prefetch<'_>> {
        self.0.large_ref().map(ElementTable::ahead)
    }

    /// Makes a hash of an untrusted listpack.
    ///
    /// # Errors
    /// If a field occurs twice or has no value.
    pub fn from_pack(pack: Listpack, policy: &EncodingPolicy) -> Result<Hash, Duplicate> {
        let odd = !pack.len().is_multiple_of(2);
        if odd || has_duplicates(policy.seed, pack.pairs().map(|(field, _)| field)) {
            return Err(Duplicate);
        }
        let mut hash = Hash(TaggedPtr::compact(pack));
        if hash.len() > policy.hash.entries {
            hash.make_table(policy);
        }
        Ok(hash)
    }

    /// Returns how the fields are stored.
    #[must_use]
    pub fn form(&self) -> HashForm<'_> {
        match self.0.get() {
            Kind::Compact(pack) if has_times(pack) => HashForm::Timed,
            Kind::Compact(pack) => HashForm::Pack(pack),
            _ => HashForm::Table,
        }
    }

    /// Number of fields that have an expiry.
    #[inline]
    #[must_use]
    pub fn expiring(&self) -> usize {
        match self.0.get() {
            Kind::Large(members) => members.expiring(),
            Kind::Compact(pack) => Times::of(pack).len(),
            Kind::Other(never) => match *never {},
        }
    }

    /// Converts a listpack to a table if the limits do not allow `pairs` pairs or one of the fields and
    /// values in `texts`.
    #[inline]
    pub fn maybe_convert<'t>(
        &mut self,
        pairs: usize,
        texts: impl Iterator<Item = &'t [u8]>,
        policy: &EncodingPolicy,
    ) {
        let Kind::Compact(_) = self.0.get() else { return };
        if pairs > policy.hash.entries || { texts }.any(|text| text.len() > policy.hash.value) {
            self.make_table(policy);
        }
    }

    /// Prepares an empty hash for exactly `count` fields, if they need a table.
    pub fn reserve(&mut self, count: usize, policy: &EncodingPolicy) {
        if self.is_empty() && count > policy.hash.entries {
            self.0 = TaggedPtr::large(Box::new(ElementTable::reserved(policy.seed, count)));
        }
    }

    /// Converts a listpack to a table. Returns the table.
    fn make_table(&mut self, policy: &EncodingPolicy) -> &mut ElementTable<Field> {
        if let Kind::Compact(_) = self.0.get() {
            let mut members = ElementTable::new(policy.seed);
            let mut digits = [itoa::Buffer::new(), itoa::Buffer::new()];
            let [name_digits, value_digits] = &mut digits;
            for Pair { field, value, expiry } in self.iter() {
                let (name, value) = (field.as_bytes(name_digits), value.as_bytes(value_digits));
                members.insert(&Parts { name, value, expiry, ..Parts::default() });
            }
            self.0 = TaggedPtr::large(Box::new(members));
        }
        self.0.large_mut().unwrap_or_else(|| unreachable!("made above"))
    }

    /// Sets a field. Returns its previous state.
    #[inline]
    pub fn set(
        &mut self,
        name: &[u8],
        value: &[u8],
        expiry: FieldExpiry,
        now: UnixMs,
        policy: &EncodingPolicy,
    ) -> Previous {
        if let Kind::Compact(_) = self.0.get() {
            let max_len = name.len().max(value.len());
            if max_len <= policy.hash.value
                && let Some(previous) = self.set_packed([name, value], expiry, now, policy)
            {
                return previous;
            }
        }
        let slot = self.make_table(policy).slot(name);
        let old = slot.element().map(|element| element.expiry());
        slot.put(0, value, expiry.after(old.flatten(), now));
        Previous::of(old, now)
    }

    /// Sets a field in a listpack. Returns `None`, without changes, if it would get too large.
    fn set_packed(
        &mut self,
        [name, value]: [&[u8]; 2],
        expiry: FieldExpiry,
        now: UnixMs,
        policy: &EncodingPolicy,
    ) -> Option<Previous> {
        let Kind::Compact(pack) = self.0.get_mut() else { unreachable!("checked by the caller") };
        let previous = if has_times(pack) || matches!(expiry, FieldExpiry::At(_)) {
            put_timed(pack, [name, value], expiry, now)?
        } else {
            put(pack, name, value)?
        };
        // Checked even if no field was added, since the limit may have been lowered.
        if pack.len() / 2 > policy.hash.entries {
            self.make_table(policy);
        }
        Some(previous)
    }

    /// Returns the field with this name, unless it has expired.
    #[inline]
    #[must_use]
    pub fn get(&self, name: &[u8], now: UnixMs) -> Option<Pair<'_>> {
        match self.0.get() {
            Kind::Large(members) => members.get(name).map(Pair::of).filter(|pair| pair.is_live(now)),
            Kind::Compact(pack) if has_times(pack) => {
                find(pack, name).map(|(_, pair)| pair).filter(|pair| pair.is_live(now))
            }
            Kind::Compact(pack) => {
                let pos = pack.find(name, 1)?;
                Some(Pair { field: pack.get(pos), value: pack.get(pack.next(pos)?), expiry: None })
            }
            Kind::Other(never) => match *never {},
        }
    }

    /// Removes a field. Returns false if it does not exist or has expired.
    #[inline]
    pub fn remove(&mut self, name: &[u8], now: UnixMs) -> bool {
        match self.0.get_mut() {
            Kind::Large(members) => {
                let slot = members.slot(name);
                let live = slot.element().is_some_and(|element| Pair::of(element).is_live(now));
                live && slot.remove()
            }
            Kind::Compact(pack) if has_times(pack) => {
                let Some((number, _)) = find(pack, name).filter(|(_, pair)| pair.is_live(now)) else {
                    return false;
                };
                times::edit(pack, |pack, times| {
                    pack.seek(2 * number as isize).into_iter().for_each(|pos| _ = pack.remove_range(pos, 2));
                    times.remove(number);
                });
                true
            }
            Kind::Compact(pack) => {
                let found = pack.find(name, 1);
                found.is_some_and(|pos| pack.remove_range(pos, 2) > 0)
            }
            Kind::Other(never) => match *never {},
        }
    }

    /// Sets or removes the expiry of a field. Returns false if the field does not exist.
    pub fn set_expiry(&mut self, name: &[u8], expiry: Option<UnixMs>, policy: &EncodingPolicy) -> bool {
        if let Kind::Compact(pack) = self.0.get_mut() {
            let Some((number, pair)) = find(pack, name) else { return false };
            if pair.expiry == expiry {
                return true;
            }
            if has_room(pack, 0) {
                times::edit(pack, |_, times| times.set(number, expiry));
                return true;
            }
        }
        self.make_table(policy).slot(name).set_expiry(expiry)
    }

    /// Checks about `budget` of the fields that have an expiry, beginning at position `from`, and calls
    /// `visit` with the expired ones. Returns how many were checked, and the next position, `None` at the
    /// end. Positions stay valid when the hash changes. A listpack is checked completely.
    pub fn scan_expired(
        &self,
        from: u64,
        now: UnixMs,
        budget: usize,
        visit: &mut dyn FnMut(&[u8]),
    ) -> (usize, Option<u64>) {
        match self.0.get() {
            Kind::Large(members) => {
                members.scan_expired(from, now, budget, &mut |element| visit(element.name()))
            }
            _ => {
                let expired = self.iter().filter(|pair| !pair.is_live(now));
                expired.for_each(|pair| visit(pair.field.as_bytes(&mut itoa::Buffer::new())));
                (self.expiring(), None)
            }
        }
    }

    /// Iterates over all fields, including expired ones: those of a listpack in order of insertion, those of
    /// a table in scan order.
    #[must_use]
    pub fn iter(&self) -> HashIter<'_> {
        HashIter::new(self.0.get())
    }

    /// Calls `visit` with all fields, including expired ones, in no particular order.
    pub fn for_each(&self, visit: &mut dyn FnMut(Pair<'_>)) {
        match self.0.get() {
            Kind::Large(members) => members.for_each(&mut |element| visit(Pair::of(element))),
            _ => self.iter().for_each(visit),
        }
    }

    /// Returns a random field that has not expired, all about equally likely; `None` if there are none.
    #[must_use]
    pub fn random(&self, now: UnixMs, rng: &mut Rng) -> Option<Pair<'_>> {
        /// Number of random picks before all fields are searched for one that has not expired.
        const TRIES: usize = 100;
        match self.0.get() {
            Kind::Large(members) => {
                let picks = std::iter::repeat_with(|| members.random(rng).map(Pair::of)).take(TRIES);
                let picked = picks.map_while(|pair| pair).find(|pair| pair.is_live(now));
                picked.or_else(|| self.iter().find(|pair| pair.is_live(now)))
            }
            Kind::Compact(pack) if has_times(pack) => {
                let live = || self.iter().filter(|pair| pair.is_live(now));
                live().nth(rng.below(live().count().max(1) as u64) as usize)
            }
            Kind::Compact(pack) => {
                let pos = pack.seek(2 * rng.below(self.len() as u64) as isize)?;
                Some(Pair { field: pack.get(pos), value: pack.get(pack.next(pos)?), expiry: None })
            }
            Kind::Other(never) => match *never {},
        }
    }

    /// Calls `visit` with up to `count` different random fields that have not expired. Returns how many there
    /// were.
    pub fn sample(&self, count: usize, now: UnixMs, rng: &mut Rng, visit: &mut dyn FnMut(Pair<'_>)) -> usize {
        if self.expiring() == 0 {
            match self.0.get() {
                Kind::Large(members) => {
                    members.sample(count, rng, &mut |element| visit(Pair::of(element)));
                }
                _ => {
                    let mut selection = Selection::new(self.len(), count);
                    self.iter().filter(|_| selection.select_next(rng)).for_each(visit);
                }
            }
            return count.min(self.len());
        }
        let live = || self.iter().filter(|pair| pair.is_live(now));
        let all = live().count();
        let mut selection = Selection::new(all, count);
        live().filter(|_| selection.select_next(rng)).for_each(visit);
        count.min(all)
    }

    /// Visits about `count` fields, including expired ones, beginning at `cursor`. Returns the next cursor;
    /// zero is the beginning and the end. A listpack is visited completely.
    ///
    /// Fields that exist during the whole scan are visited at least once, however the hash changes between
    /// calls.
    pub fn scan(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(Pair<'_>)) -> u64 {
        match self.0.get() {
            Kind::Large(members) => members.scan(cursor, count, &mut |element| visit(Pair::of(element))),
            _ => {
                self.iter().for_each(visit);
                0
            }
        }
    }
}

impl Default for Hash {
    fn default() -> Hash {
        Hash(TaggedPtr::compact(Listpack::new()))
    }
}

impl PartialEq for Hash {
    fn eq(&self, other: &Hash) -> bool {
        let same = |pair: Pair<'_>| {
            let mut digits = [itoa::Buffer::new(), itoa::Buffer::new()];
            let [name_digits, value_digits] = &mut digits;
            let found = other.get(pair.field.as_bytes(name_digits), IGNORE_EXPIRY);
            found.is_some_and(|found| {
                found.expiry == pair.expiry && found.value.eq_bytes(pair.value.as_bytes(value_digits))
            })
        };
        self.len() == other.len() && self.iter().all(same)
    }
}

impl Collection for Hash {
    #[inline]
    fn len(&self) -> usize {
        match self.0.get() {
            Kind::Large(members) => members.len(),
            Kind::Compact(pack) => pack.len() / 2,
            Kind::Other(never) => match *never {},
        }
    }

    fn encoding(&self) -> Encoding {
        match self.form() {
            HashForm::Table => Encoding::Hashtable,
            HashForm::Pack(_) => Encoding::Listpack,
            HashForm::Timed => Encoding::ListpackEx,
        }
    }

    #[inline]
    fn allocated(&self) -> usize {
        match self.0.get() {
            Kind::Large(members) => size_class(size_of::<ElementTable<Field>>()) + members.allocated(),
            Kind::Compact(pack) => pack.allocated(),
            Kind::Other(never) => match *never {},
        }
    }

    fn free_effort(&self) -> usize {
        match self.0.get() {
            Kind::Large(members) => members.len() + 2,
            _ => 1,
        }
    }

    fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        self.0.defragment(from, mover)?.defragment(from, mover)
    }
}

#[cfg(test)]
mod tests;
