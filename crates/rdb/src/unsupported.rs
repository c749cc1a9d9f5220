//! The types that Tanist lacks. Skipping their values would lose them in the next save, so a snapshot is rejected with their
//! name, unless it is only being counted. Auxiliary data that is empty or consists of zero counts is always skipped, since
//! some modules write that without having any keys.

use crate::cursor::{Cursor, Stop};
use crate::module::{self, ModuleType, ModuleValue};
use crate::{RdbVersion, TypeCode, string};

/// A type whose values can only be skipped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Foreign {
    Array,
    Bitmap,
    PackedExpiringSet,
    ExpiringSet,
    RateLimiter,
    PathHash,
}

impl Foreign {
    /// Above 21, a code means different types in the versions of Redis and Valkey.
    pub(crate) fn of(kind: TypeCode, version: RdbVersion) -> Option<Foreign> {
        Some(match kind.0 {
            23 if version >= RdbVersion::VALKEY81 => Foreign::PathHash,
            _ if version.is_valkey() => return None,
            _ if kind == TypeCode::ARRAY => Foreign::Array,
            _ if version < RdbVersion::V16 => return None,
            33 => Foreign::Bitmap,
            34 => Foreign::PackedExpiringSet,
            35 => Foreign::ExpiringSet,
            36 => Foreign::RateLimiter,
            _ => return None,
        })
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Foreign::Array => "array",
            Foreign::Bitmap => "Roaring bitmap",
            Foreign::PackedExpiringSet | Foreign::ExpiringSet => "set with expiring members",
            Foreign::RateLimiter => "rate limiter",
            Foreign::PathHash => "path hash",
        }
    }

    /// Skips the beginning of a value. Returns the number of its elements that follow.
    pub(crate) fn skip_head(self, cur: &mut Cursor<'_>, scratch: &mut Vec<u8>) -> Result<u64, Stop> {
        if matches!(self, Foreign::PackedExpiringSet | Foreign::ExpiringSet) {
            let _earliest_expiry = cur.bytes(8)?;
        }
        match self {
            Foreign::Array => {
                let (length, has_insert_position) = (cur.number()?, cur.number()? == 1);
                if has_insert_position {
                    cur.number()?;
                }
                Ok(length)
            }
            Foreign::Bitmap => cur.number().and_then(|_| string::get(cur, scratch)).map(|_| 0),
            Foreign::PackedExpiringSet => string::get(cur, scratch).map(|_| 0),
            Foreign::RateLimiter => cur.number().map(|_| 0),
            Foreign::ExpiringSet | Foreign::PathHash => cur.number(),
        }
    }

    pub(crate) fn skip_element(self, cur: &mut Cursor<'_>, scratch: &mut Vec<u8>) -> Result<(), Stop> {
        if self == Foreign::PathHash {
            let _path = string::get(cur, scratch)?;
            return (0..cur.number()?.saturating_mul(2))
                .try_for_each(|_| string::get(cur, scratch).map(drop));
        }
        let _index_or_expiry = cur.number()?;
        match if self == Foreign::Array { cur.number()? } else { 0 } {
            0 | 3 => string::get(cur, scratch).map(drop),
            1 | 2 => cur.bytes(8).map(drop),
            _ => Err(cur.corrupt("an array element of unknown kind")),
        }
    }
}

/// Reads the auxiliary data of a module, up to its first value that is not zero. Returns the module's type if there is one.
pub(crate) fn module_with_data(
    cur: &mut Cursor<'_>,
    scratch: &mut Vec<u8>,
) -> Result<Option<ModuleType>, Stop> {
    let module = ModuleType(cur.number()?);
    let _when_opcode = cur.number()?;
    let _when = cur.number()?;
    loop {
        match module::get(cur, scratch)? {
            None => return Ok(None),
            Some(ModuleValue::Integer(0)) => {}
            Some(_) => return Ok(Some(module)),
        }
    }
}
