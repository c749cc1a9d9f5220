//! Options of commands on expiring fields, including their list of fields.

use crate::lifetime::{Lifetime, Unit};
use crate::prelude::*;
use std::ops::Range;

const WRONG_COUNT: Error =
    Error::fixed("ERR numfields should be greater than 0 and match the provided number of fields");

/// Position of the fields in the arguments.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fields {
    /// Index of the first one.
    pub(super) first: usize,
    /// Number of fields.
    pub(super) count: usize,
}

impl Fields {
    /// Parses `FIELDS numfields ...` in this range of arguments, where each field takes `width` of them.
    ///
    /// # Errors
    /// If the number is invalid; `mismatch` if it is not the number of fields.
    pub(super) fn at(
        args: Args<'_, '_>,
        list: Range<usize>,
        width: usize,
        mismatch: Error,
    ) -> Result<Fields, Error> {
        let count = args.get(list.start + 1).ok_or(WRONG_COUNT).and_then(parse_int)?;
        let first = list.start + 2;
        let remaining = list.end - first;
        match usize::try_from(count) {
            Ok(count @ 1..) if count.checked_mul(width) == Some(remaining) => Ok(Fields { first, count }),
            _ => Err(mismatch),
        }
    }

    /// Returns the index after the list of fields at argument `at` if an option follows it, as Redis allows. Otherwise
    /// returns the number of arguments.
    pub(super) fn end(args: Args<'_, '_>, at: usize, width: usize, is_option: fn(&[u8]) -> bool) -> usize {
        let count = args.get(at + 1).and_then(parse_size).and_then(|count| count.checked_mul(width));
        let end = count.and_then(|count| count.checked_add(at + 2));
        end.filter(|end| args.get(*end).is_some_and(is_option)).unwrap_or(args.len())
    }

    /// Parses the list of fields of a command without other options.
    ///
    /// # Errors
    /// See [`Fields::at`]; a syntax error without `FIELDS`.
    pub(super) fn only(args: Args<'_, '_>, mismatch: Error) -> Result<Fields, Error> {
        if !args.at(2).eq_ignore_ascii_case(b"FIELDS") {
            return Err(Error::SYNTAX);
        }
        Fields::at(args, 2..args.len(), 1, mismatch)
    }

    /// Error of `HPERSIST` and `HGETDEL` for a wrong number.
    pub(super) const MISMATCH: Error = WRONG_COUNT;

    pub(super) fn of<'a, 'b>(self, args: Args<'a, 'b>) -> impl Iterator<Item = &'b [u8]> + use<'a, 'b> {
        (self.first..self.first + self.count).map(move |i| args.at(i))
    }

    /// Returns the fields and values of `HSETEX`.
    pub(super) fn pairs<'a, 'b>(self, args: Args<'a, 'b>) -> impl Iterator<Item = &'b [u8]> + use<'a, 'b> {
        Fields { count: 2 * self.count, ..self }.of(args)
    }
}

/// Finds the keyword `FIELDS`, beginning at argument `from`.
pub(super) fn find_fields(args: Args<'_, '_>, from: usize) -> Result<usize, Error> {
    let found = (from..args.len()).find(|&i| args.at(i).eq_ignore_ascii_case(b"FIELDS"));
    found.ok_or(WRONG_COUNT)
}

/// Options of `HSETEX` and `HGETEX`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Options<'b> {
    pub(super) fields: Fields,
    pub(super) lifetime: Lifetime<'b>,
    /// `NX` (false) or `XX` (true): whether the key must exist.
    pub(super) key_exists: Option<bool>,
    /// `FNX` (false) or `FXX` (true): whether all fields must exist.
    pub(super) fields_exist: Option<bool>,
}

impl<'b> Options<'b> {
    /// Parses the options of `HSETEX` (`sets`) or `HGETEX`.
    ///
    /// # Errors
    /// A syntax error for unknown, incomplete or incompatible options; an error if the number of fields is
    /// wrong.
    pub(super) fn parse(args: Args<'_, 'b>, sets: bool) -> Result<Options<'b>, Error> {
        let (start, width) = (find_fields(args, 2)?, if sets { 2 } else { 1 });
        let end = Fields::end(args, start, width, Options::is_option);
        let fields = Fields { first: 0, count: 0 };
        let mut o = Options { fields, lifetime: Lifetime::Default, key_exists: None, fields_exist: None };
        for (mut i, end) in [(2, start), (end, args.len())] {
            while i < end {
                let next = args.get(i + 1).filter(|_| i + 1 < end);
                i += o.parse_option(args.at(i), next, sets).ok_or(Error::SYNTAX)?;
            }
        }
        o.fields = Fields::at(args, start..end, width, WRONG_COUNT)?;
        Ok(o)
    }

    fn is_option(word: &[u8]) -> bool {
        let is_flag = ["NX", "XX", "FNX", "FXX", "KEEPTTL", "PERSIST"]
            .iter()
            .any(|flag| word.eq_ignore_ascii_case(flag.as_bytes()));
        is_flag || Unit::of_option(word).is_some()
    }

    /// Parses an option and, if it needs one, its argument. Returns how many arguments were used; `None` if
    /// invalid.
    fn parse_option(&mut self, word: &[u8], next: Option<&'b [u8]>, sets: bool) -> Option<usize> {
        let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
        let condition = match word.len() {
            2 if is(b"NX") => Some((&mut self.key_exists, false)),
            2 if is(b"XX") => Some((&mut self.key_exists, true)),
            3 if is(b"FNX") => Some((&mut self.fields_exist, false)),
            3 if is(b"FXX") => Some((&mut self.fields_exist, true)),
            _ => None,
        };
        if let Some((condition_slot, value)) = condition {
            let fits = sets && condition_slot.is_none_or(|before| before == value);
            *condition_slot = Some(value);
            return fits.then_some(1);
        }
        let (lifetime, words) = if sets && is(b"KEEPTTL") {
            (Lifetime::Keep, 1)
        } else if !sets && is(b"PERSIST") {
            (Lifetime::Persist, 1)
        } else {
            (Lifetime::Until(Unit::of_option(word)?, next?), 2)
        };
        self.lifetime.replace(lifetime).then_some(words)
    }

    /// Returns the expiry time, if one was given.
    ///
    /// # Errors
    /// If it is not an integer, negative, or too large for 64-bit milliseconds.
    pub(super) fn until(&self, ctx: &Ctx<'_>) -> Result<Option<UnixMs>, Error> {
        self.lifetime.until(ctx, 0)
    }
}
