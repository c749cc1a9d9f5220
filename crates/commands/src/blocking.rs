//! What the commands that block on keys have in common. The node's `clients::blocking` describes how they are served.

use crate::{Ctx, Error};
use std::time::Duration;
use tanist_keyspace::ValueRef;
use tanist_resp::Args;
use tanist_text::long_double::LongDouble;
use tanist_types::{Mono, Now};

const OUT_OF_RANGE: Error = Error::fixed("ERR timeout is out of range");

/// Type of value that a client waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum WaitedType {
    List,
    SortedSet,
    Stream,
}

impl WaitedType {
    /// Returns the type of `value` if clients can wait for it.
    pub fn of(value: ValueRef<'_>) -> Option<WaitedType> {
        match value {
            ValueRef::List(_) => Some(WaitedType::List),
            ValueRef::SortedSet(_) => Some(WaitedType::SortedSet),
            ValueRef::Stream(_) => Some(WaitedType::Stream),
            _ => None,
        }
    }
}

/// What blocked clients compete for. If one of them finds nothing at a key, so would all others with the same value.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Rivals {
    /// The consumer group.
    pub group: Box<[u8]>,
    /// The time in milliseconds after which they claim pending entries.
    pub min_idle: Option<u64>,
}

/// Conditions of a wait.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Wait {
    /// Type of value that one of the keys must have.
    pub value_type: WaitedType,
    /// Deadline after which the reply is a null array, from [`seconds`] or [`milliseconds`]; `None`
    /// for no timeout.
    pub until: Option<Mono>,
    /// Also run the command again at this time.
    pub retry_at: Option<Mono>,
    /// Also run the command again if one of the keys was deleted or has another type.
    pub wake_on_delete: bool,
    /// Only the first of the clients with this value runs its command again when a key changes.
    pub rivals: Option<Rivals>,
}

impl Ctx<'_> {
    /// Blocks the caller on `keys` of the selected database. `again` is the command to run when one of them is ready.
    /// Writes no reply, except a null array inside a transaction or script.
    pub(crate) fn block<'k>(
        &mut self,
        again: Args<'_, '_>,
        mut keys: impl Iterator<Item = &'k [u8]>,
        wait: Wait,
    ) {
        if self.caller.in_transaction {
            self.reply().null_array();
        } else {
            self.env.block(again, &mut keys, wait);
        }
    }
}

/// Parses a timeout in seconds, which may have a fraction, and returns its deadline; `None` for zero,
/// which means no timeout.
///
/// # Errors
/// If it is not a number, is negative, or overflows 64-bit milliseconds.
pub fn seconds(text: &[u8], now: Now) -> Result<Option<Mono>, Error> {
    let seconds =
        LongDouble::parse(text).ok_or(Error::fixed("ERR timeout is not a float or out of range"))?;
    deadline(seconds.ceil_thousandths().ok_or(OUT_OF_RANGE)?, now)
}

/// [`seconds`] for a timeout in whole milliseconds.
pub fn milliseconds(text: &[u8], now: Now) -> Result<Option<Mono>, Error> {
    let millis = tanist_resp::number::parse_i64(text);
    deadline(millis.ok_or(Error::fixed("ERR timeout is not an integer or out of range"))?, now)
}

fn deadline(millis: i64, now: Now) -> Result<Option<Mono>, Error> {
    let millis = u64::try_from(millis).map_err(|_| Error::fixed("ERR timeout is negative"))?;
    if millis > i64::MAX.abs_diff(now.wall().0) {
        return Err(OUT_OF_RANGE);
    }
    Ok((millis > 0).then(|| now.mono + Duration::from_millis(millis)))
}
