//! Options of commands on expiring fields, including their list of fields.

use crate::lifetime::{Lifetime, Unit};
use crate::prelude::*;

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
    /// Parses `FIELDS numfields ...` at argument `at`, where each field takes `width` arguments. Nothing may
    /// follow.
    ///
    /// # Errors
    /// If the number is invalid; `mismatch` if it is not the number of fields.
    pub(super) fn at(args: Args<'_, '_>, at: usize, width: usize, mismatch: Error) -> Result<Fields, Error> {
        let count = args.get(at + 1).ok_or(WRONG_COUNT).and_then(parse_int)?;
        let first = at + 2;
        let remaining = args.len() - first;
        match usize::try_from(count) {
            Ok(count @ 1..) if count.checked_mul(width) == Some(remaining) => Ok(Fields { first, count }),
            _ => Err(mismatch),
        }
    }

    /// Parses the list of fields of a command without other options.
    ///
    /// # Errors
    /// See [`Fields::at`]; a syntax error without `FIELDS`.
    pub(super) fn only(args: Args<'_, '_>, mismatch: Error) -> Result<Fields, Error> {
        if !args.at(2).eq_ignore_ascii_case(b"FIELDS") {
            return Err(Error::SYNTAX);
        }
        Fields::at(args, 2, 1, mismatch)
    }

    /// Error of `HPERSIST` and `HGETDEL` for a wrong number.
    pub(super) const MISMATCH: Error = WRONG_COUNT;

    pub(super) fn of<'a, 'b>(self, args: Args<'a, 'b>) -> impl Iterator<Item = &'b [u8]> + use<'a, 'b> {
        (self.first..self.first + self.count).map(move |i| args.at(i))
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
        let end = find_fields(args, 2)?;
        let fields = Fields { first: 0, count: 0 };
        let mut o = Options { fields, lifetime: Lifetime::Default, key_exists: None, fields_exist: None };
        let mut i = 2;
        while i < end {
            let next = args.get(i + 1).filter(|_| i + 1 < end);
            i += o.parse_option(args.at(i), next, sets).ok_or(Error::SYNTAX)?;
        }
        o.fields = Fields::at(args, end, if sets { 2 } else { 1 }, WRONG_COUNT)?;
        Ok(o)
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
