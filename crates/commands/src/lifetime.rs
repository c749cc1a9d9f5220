//! The arguments with which commands set the expiry of keys and of fields.

use crate::prelude::*;

/// Unit of a time argument; `Unix` units are absolute.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Unit {
    Secs,
    Millis,
    UnixSecs,
    UnixMillis,
}

impl Unit {
    /// Returns the unit of the option `EX`, `PX`, `EXAT` or `PXAT`.
    #[inline]
    pub(crate) fn of_option(word: &[u8]) -> Option<Unit> {
        let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
        match () {
            () if is(b"EX") => Some(Unit::Secs),
            () if is(b"PX") => Some(Unit::Millis),
            () if is(b"EXAT") => Some(Unit::UnixSecs),
            () if is(b"PXAT") => Some(Unit::UnixMillis),
            () => None,
        }
    }

    /// Converts a time argument to a Unix time.
    ///
    /// # Errors
    /// If it is not an integer, less than `min`, or too large for 64-bit milliseconds.
    #[inline]
    pub(crate) fn parse(self, ctx: &Ctx<'_>, text: &[u8], min: i64) -> Result<UnixMs, Error> {
        let n = parse_int(text)?;
        let scale = if matches!(self, Unit::Secs | Unit::UnixSecs) { 1000 } else { 1 };
        let base = if matches!(self, Unit::Secs | Unit::Millis) { ctx.wall().0 } else { 0 };
        let at = (n >= min).then(|| n.checked_mul(scale)?.checked_add(base)).flatten();
        at.map(UnixMs).ok_or_else(|| Error::invalid_expire(ctx.command.full_name))
    }
}

/// What happens to the expiry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Lifetime<'b> {
    /// No option was given.
    Default,
    /// `KEEPTTL`.
    Keep,
    /// `PERSIST`.
    Persist,
    /// `EX`, `PX`, `EXAT` or `PXAT` and its argument.
    Until(Unit, &'b [u8]),
}

impl<'b> Lifetime<'b> {
    /// Applies another option. Returns whether it is compatible with the previous one: only that one may be repeated.
    #[inline]
    pub(crate) fn replace(&mut self, new: Lifetime<'b>) -> bool {
        match (std::mem::replace(self, new), new) {
            (Lifetime::Default, _) => true,
            (Lifetime::Until(before, _), Lifetime::Until(unit, _)) => before == unit,
            (before, _) => before == new,
        }
    }

    /// Returns the expiry time, if one was given.
    ///
    /// # Errors
    /// See [`Unit::parse`].
    #[inline]
    pub(crate) fn until(self, ctx: &Ctx<'_>, min: i64) -> Result<Option<UnixMs>, Error> {
        match self {
            Lifetime::Until(unit, text) => unit.parse(ctx, text, min).map(Some),
            _ => Ok(None),
        }
    }
}

/// Conditions on the current expiry: `NX`, `XX`, `GT`, `LT`. `XX` can be combined with `GT` or `LT`.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Conditions {
    absent: bool,
    present: bool,
    greater: bool,
    less: bool,
}

impl Conditions {
    /// Parses the options.
    ///
    /// # Errors
    /// If an option is unknown or two are incompatible.
    #[inline]
    pub(crate) fn parse<'b>(words: impl Iterator<Item = &'b [u8]>) -> Result<Conditions, Error> {
        let mut c = Conditions::default();
        for word in words {
            match () {
                () if word.eq_ignore_ascii_case(b"NX") => c.absent = true,
                () if word.eq_ignore_ascii_case(b"XX") => c.present = true,
                () if word.eq_ignore_ascii_case(b"GT") => c.greater = true,
                () if word.eq_ignore_ascii_case(b"LT") => c.less = true,
                () => return Err(Error::new(format!("ERR Unsupported option {}", quoted(word)))),
            }
        }
        if c.absent && (c.present || c.greater || c.less) {
            return Err(Error::fixed("ERR NX and XX, GT or LT options at the same time are not compatible"));
        }
        if c.greater && c.less {
            return Err(Error::fixed("ERR GT and LT options at the same time are not compatible"));
        }
        Ok(c)
    }

    /// Whether a word is one of the conditions.
    pub(crate) fn is_option(word: &[u8]) -> bool {
        Conditions::parse([word].into_iter()).is_ok()
    }

    /// Whether the expiry may change from `old` to `at`. No expiry counts as infinitely late.
    #[inline]
    pub(crate) fn allow(self, old: Option<UnixMs>, at: UnixMs) -> bool {
        !(self.absent && old.is_some()
            || self.present && old.is_none()
            || self.greater && old.is_none_or(|old| at <= old)
            || self.less && old.is_some_and(|old| at >= old))
    }
}
