//! Arrays and the data of modules. Skipping them would lose them in the next save, so a snapshot is rejected with their
//! name, unless it is only being counted. Auxiliary data that is empty or consists of zero counts is always skipped, since
//! some modules write that without having any keys.

use crate::RdbError;
use crate::cursor::{Cursor, Stop};
use crate::string;

/// What a module has stored in one typed value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ModuleValue {
    End,
    Zero,
    Other,
}

pub(crate) fn skip_module_value(cur: &mut Cursor<'_>, scratch: &mut Vec<u8>) -> Result<ModuleValue, Stop> {
    match cur.number()? {
        0 => return Ok(ModuleValue::End),
        1 | 2 if cur.number()? == 0 => return Ok(ModuleValue::Zero),
        1 | 2 => {}
        3 => _ = cur.bytes(4)?,
        4 => _ = cur.bytes(8)?,
        5 => _ = string::get(cur, scratch)?,
        _ => return Err(cur.corrupt("a module value of unknown kind")),
    }
    Ok(ModuleValue::Other)
}

/// Reads the auxiliary data of a module, up to its first value that is not zero. Returns the module's id if there is one.
pub(crate) fn module_with_data(cur: &mut Cursor<'_>, scratch: &mut Vec<u8>) -> Result<Option<u64>, Stop> {
    let module = cur.number()?;
    let _when_opcode = cur.number()?;
    let _when = cur.number()?;
    loop {
        match skip_module_value(cur, scratch)? {
            ModuleValue::End => return Ok(None),
            ModuleValue::Zero => {}
            ModuleValue::Other => return Ok(Some(module)),
        }
    }
}

/// Reads the beginning of an array. Returns the number of its elements.
pub(crate) fn array_length(cur: &mut Cursor<'_>) -> Result<u64, Stop> {
    let (length, has_insert_position) = (cur.number()?, cur.number()? == 1);
    if has_insert_position {
        cur.number()?;
    }
    Ok(length)
}

pub(crate) fn skip_array_element(cur: &mut Cursor<'_>, scratch: &mut Vec<u8>) -> Result<(), Stop> {
    let _index = cur.number()?;
    match cur.number()? {
        0 | 3 => string::get(cur, scratch).map(drop),
        1 | 2 => cur.bytes(8).map(drop),
        _ => Err(cur.corrupt("an array element of unknown kind")),
    }
}

/// The error for data of the module type with this id.
pub(crate) fn rejected(id: u64, at: u64) -> Stop {
    RdbError::Module { name: module_name(id), at }.into()
}

/// Decodes the name in a module type's id: nine characters of six bits, followed by ten bits of version.
pub(crate) fn module_name(id: u64) -> String {
    const CHARACTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    (0..9).rev().map(|i| char::from(CHARACTERS[(id >> (10 + 6 * i) & 63) as usize])).collect()
}
