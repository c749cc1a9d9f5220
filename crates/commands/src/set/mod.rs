//! Set commands.

mod add_remove;
mod algebra;
mod pop;
mod read;

use crate::prelude::*;
use tanist_resp::number;

pub(crate) const FILES: &[&[TableEntry]] =
    &[add_remove::COMMANDS, algebra::COMMANDS, pop::COMMANDS, read::COMMANDS];

/// Number of random elements to return.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Picks {
    /// Up to this many different elements.
    Distinct(usize),
    /// Exactly this many elements, which may repeat.
    Repeating(u64),
}

impl Picks {
    /// Parses the count at argument `i`; a negative one allows repetition. `bound`: maximum reply size, see
    /// [`crate::context::Ctx::reply_bound`].
    ///
    /// # Errors
    /// If it is not an integer, is `i64::MIN`, or exceeds the limit for repeated elements.
    pub(crate) fn parse(args: Args<'_, '_>, i: usize, bound: usize) -> Result<Picks, Error> {
        const OUT_OF_RANGE: Error = Error::fixed(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        );
        match number::parse_i64(args.at(i)).ok_or(Error::NOT_AN_INTEGER)? {
            i64::MIN => Err(OUT_OF_RANGE),
            n @ 0.. => Ok(Picks::Distinct(n as usize)),
            n => Picks::check_repeating(n.unsigned_abs(), bound).map(|()| Picks::Repeating(n.unsigned_abs())),
        }
    }

    /// Checks the count at argument `i` of a command that replies with two items for each element.
    pub(crate) fn check_pairs(args: Args<'_, '_>, i: usize) -> Result<(), Error> {
        let is_too_large = number::parse_i64(args.at(i))
            .is_some_and(|count| count.checked_mul(2).is_none_or(|n| n == i64::MIN));
        if is_too_large { Err(Error::fixed("ERR value is out of range")) } else { Ok(()) }
    }

    /// Limits the number of repeated elements. The set's size does not limit them, and the whole reply is
    /// built in memory before it is sent: more would take several hundred megabytes at least.
    ///
    /// # Errors
    /// If `count` is too large.
    pub(crate) fn check_repeating(count: u64, bound: usize) -> Result<(), Error> {
        const MAX_REPEATING: u64 = 1 << 26;
        if count > MAX_REPEATING && bound == usize::MAX { Err(Error::OUT_OF_RANGE) } else { Ok(()) }
    }
}
