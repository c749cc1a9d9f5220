//! The arguments of the commands that pop from lists, sets and sorted sets.

use crate::prelude::*;
use std::ops::Range;

/// Parses the optional argument of `LPOP`, `SPOP` or `ZPOPMIN`.
pub(crate) fn parse_pop_count(text: &[u8]) -> Result<usize, Error> {
    parse_size(text).ok_or(Error::fixed("ERR value is out of range, must be positive"))
}

/// Parses the value of `COUNT`.
pub(crate) fn parse_positive_count(text: &[u8]) -> Result<usize, Error> {
    parse_size(text).filter(|n| *n > 0).ok_or(Error::fixed("ERR count should be greater than 0"))
}

/// Parses `numkeys`.
pub(crate) fn parse_key_count(text: &[u8]) -> Result<usize, Error> {
    parse_size(text).filter(|n| *n > 0).ok_or(Error::fixed("ERR numkeys should be greater than 0"))
}

/// The arguments of `LMPOP`, `ZMPOP` and their blocking variants. `E` names an end of the collection.
pub(crate) struct MultiPop<E> {
    /// Argument indexes of the keys.
    pub(crate) keys: Range<usize>,
    pub(crate) end: E,
    pub(crate) count: usize,
}

impl<E> MultiPop<E> {
    /// Parses `numkeys key [key ...] end [COUNT count]` from argument `from`.
    pub(crate) fn parse(
        args: Args<'_, '_>,
        from: usize,
        parse_end: impl FnOnce(&[u8]) -> Result<E, Error>,
    ) -> Result<MultiPop<E>, Error> {
        let keys = from + 1..(from + 1).saturating_add(parse_key_count(args.at(from))?);
        let end = parse_end(args.get(keys.end).ok_or(Error::SYNTAX)?)?;
        let count = match (args.get(keys.end + 1), args.get(keys.end + 2)) {
            (None, _) => 1,
            (Some(word), Some(text)) if word.eq_ignore_ascii_case(b"COUNT") => parse_positive_count(text)?,
            _ => return Err(Error::SYNTAX),
        };
        if args.len() > keys.end + 3 {
            return Err(Error::SYNTAX);
        }
        Ok(MultiPop { keys, end, count })
    }
}
