//! Module data. It is not supported, and skipping it would lose it in the next save, so the snapshot is
//! rejected with the module's name. Only auxiliary data that is empty or consists of zero counts is skipped,
//! since some modules write that without having any keys.

use crate::RdbError;
use crate::cursor::{Cursor, Stop};

/// Skips empty auxiliary data of a module: typed values up to an end mark. `at` is its position.
pub(crate) fn skip_empty(cur: &mut Cursor<'_>, at: u64) -> Result<(), Stop> {
    let module = cur.number()?;
    let _when_opcode = cur.number()?;
    let _when = cur.number()?;
    loop {
        match cur.number()? {
            0 => return Ok(()),
            1 | 2 if cur.number()? == 0 => {}
            1..=5 => return Err(rejected(module, at)),
            _ => return Err(cur.corrupt("a module value of unknown kind")),
        }
    }
}

/// The error for data of the module type with this id.
pub(crate) fn rejected(id: u64, at: u64) -> Stop {
    RdbError::Module { name: name(id), at }.into()
}

/// Decodes the name in a module type's id: nine characters of six bits, followed by ten bits of version.
fn name(id: u64) -> String {
    const CHARACTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    (0..9).rev().map(|i| char::from(CHARACTERS[(id >> (10 + 6 * i) & 63) as usize])).collect()
}
