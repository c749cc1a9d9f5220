//! Bitmap commands. Bit 0 is the highest bit of the first byte.

mod bits;
mod count;
mod field;
mod operation;

use crate::prelude::*;
use crate::string::str_of;
use tanist_keyspace::{Encoding, StrValue};
use tanist_resp::number::parse_i64;

pub(crate) const FILES: &[&[TableEntry]] =
    &[bits::COMMANDS, count::COMMANDS, field::COMMANDS, operation::COMMANDS];

const OFFSET: Arg = Arg::integer("offset");

const BAD_OFFSET: Error = Error::fixed("ERR bit offset is not an integer or out of range");

/// Parses a bit offset. `#n` means the n-th field of `width` bits, where allowed.
fn parse_offset(ctx: &Ctx<'_>, text: &[u8], width: Option<u32>) -> Result<usize, Error> {
    let (factor, digits) = match (text, width) {
        ([b'#', rest @ ..], Some(width)) => (i64::from(width), rest),
        _ => (1, text),
    };
    let n = parse_i64(digits).and_then(|n| n.checked_mul(factor)).filter(|n| *n >= 0).ok_or(BAD_OFFSET)?;
    if (n as u64) >> 3 >= ctx.max_string_len() {
        return Err(BAD_OFFSET);
    }
    usize::try_from(n).map_err(|_| BAD_OFFSET)
}

/// Converts a string to the `raw` encoding although nothing changed: `OBJECT ENCODING` then equals Redis'.
fn make_raw(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash) -> Result<(), Error> {
    let found = ctx.db().find_live(key, hash, ctx.expiry_now());
    let Some(entry) = found.filter(|entry| entry.encoding() != Encoding::Raw) else { return Ok(()) };
    let mut digits = itoa::Buffer::new();
    let text = str_of(entry)?.as_bytes(&mut digits).to_vec();
    ctx.db_mut().set(key, hash, StrValue::Raw(&text), Expiry::Keep);
    Ok(())
}
