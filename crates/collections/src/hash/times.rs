//! The expiry times of the fields in a listpack.
//!
//! They are one more element after the last value, so such a listpack has an odd length. For each field that expires, in the
//! order of the fields, it has the field's number in two bytes and the time in eight, both big-endian.

use crate::listpack::{Listpack, Value};
use tanist_types::UnixMs;

/// Maximum number of fields. The first byte of a number is then no digit, so the element is never stored as an integer.
const MAX_FIELDS: usize = 4096;
/// Maximum size of the fields and values. A change of a time copies them.
const MAX_BYTES: usize = 128 << 10;

type Record = [u8; 10];

/// The times in a listpack.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Times<'a>(&'a [Record]);

fn number(record: &Record) -> usize {
    u16::from_be_bytes([record[0], record[1]]).into()
}

fn record(number: usize, at: UnixMs) -> Record {
    let mut record = Record::default();
    record[..2].copy_from_slice(&(number as u16).to_be_bytes());
    record[2..].copy_from_slice(&at.0.to_be_bytes());
    record
}

fn time(&[_, _, time @ ..]: &Record) -> UnixMs {
    UnixMs(i64::from_be_bytes(time))
}

/// Whether a listpack has the element with times, which stays when no field expires any more.
#[inline]
pub(super) fn has_times(pack: &Listpack) -> bool {
    !pack.len().is_multiple_of(2)
}

/// Whether a listpack can have times, also with one more field of this many bytes.
pub(super) fn has_room(pack: &Listpack, bytes: usize) -> bool {
    pack.len() / 2 < MAX_FIELDS && pack.bytes() + bytes <= MAX_BYTES
}

impl<'a> Times<'a> {
    #[inline]
    pub(super) fn of(pack: &'a Listpack) -> Times<'a> {
        match has_times(pack).then(|| pack.last()).flatten().map(|pos| pack.get(pos)) {
            Some(Value::Str(bytes)) => Times(bytes.as_chunks().0),
            _ => Times::default(),
        }
    }

    /// The number of fields that expire.
    pub(super) fn len(self) -> usize {
        self.0.len()
    }

    /// Returns the time of the field with this number.
    #[inline]
    pub(super) fn get(self, field: usize) -> Option<UnixMs> {
        self.0.binary_search_by_key(&field, number).ok().map(|at| time(&self.0[at]))
    }
}

/// The times that [`edit`] has taken out of a listpack.
#[derive(Debug)]
pub(super) struct EditedTimes(Vec<Record>);

impl EditedTimes {
    /// Sets or clears the time of the field with this number.
    pub(super) fn set(&mut self, field: usize, at: Option<UnixMs>) {
        let place =
            self.0.binary_search_by_key(&field, number).map_or_else(|new| new..new, |old| old..old + 1);
        self.0.splice(place, at.map(|at| record(field, at)));
    }

    /// Forgets a removed field. The later ones move up.
    pub(super) fn remove(&mut self, field: usize) {
        self.set(field, None);
        for later in self.0.iter_mut().filter(|later| number(later) > field) {
            *later = record(number(later) - 1, time(later));
        }
    }
}

/// Takes the times out of a listpack, so that `change` finds only fields and values there, and puts them back afterwards.
/// The caller has checked [`has_room`].
pub(super) fn edit(pack: &mut Listpack, change: impl FnOnce(&mut Listpack, &mut EditedTimes)) {
    let mut times = EditedTimes(Times::of(pack).0.to_vec());
    if let Some(last) = pack.last().filter(|_| has_times(pack)) {
        pack.remove(last);
    }
    change(pack, &mut times);
    pack.push_back(times.0.as_flattened()).unwrap_or_else(|_| unreachable!("it is far below the limit"));
}
