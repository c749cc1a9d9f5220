//! String commands.

mod comparison;
mod get;
mod incr;
mod increx;
mod lcs;
mod multi;
mod options;
mod range;
mod set;

use crate::prelude::*;
use tanist_keyspace::{StrRef, StrValue};

pub(crate) const FILES: &[&[TableEntry]] = &[
    comparison::COMMANDS,
    get::COMMANDS,
    incr::COMMANDS,
    increx::COMMANDS,
    lcs::COMMANDS,
    multi::COMMANDS,
    range::COMMANDS,
    set::COMMANDS,
];

/// Returns the string of an entry.
///
/// # Errors
/// If the value has another type.
#[inline]
pub(crate) fn str_of(entry: Entry<'_>) -> Result<StrRef<'_>, Error> {
    match entry.value() {
        ValueRef::Str(value) => Ok(value),
        _ => Err(Error::WRONG_TYPE),
    }
}

#[inline]
pub(crate) fn reply_str(reply: &mut Reply<'_>, value: StrRef<'_>) {
    match value {
        StrRef::Bytes(bytes) => reply.bulk(bytes),
        StrRef::Int(n) => reply.bulk_int(n),
    }
}

/// Writes the string of an entry, or null if there is none.
#[inline]
fn reply_found(found: Option<Entry<'_>>, reply: &mut Reply<'_>) -> Outcome {
    match found {
        Some(entry) => reply_str(reply, str_of(entry)?),
        None => reply.null(),
    }
    Ok(())
}

/// Sets a string, replacing any value, and reports it.
#[inline]
fn put(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash, value: &[u8], expiry: Expiry) {
    overwrite(ctx, key, hash, value, expiry);
    report_set(ctx, key, expiry);
}

/// Replaces any value with a single lookup. An expired value counts as overwritten, except if expiry events
/// are published or its expiry would be kept.
#[inline]
fn overwrite(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash, value: &[u8], expiry: Expiry) {
    if expiry == Expiry::Keep || !ctx.events.is_empty() {
        return overwrite_after_lookup(ctx, key, hash, value, expiry);
    }
    ctx.db_mut().set(key, hash, StrValue::Bytes(value), expiry);
}

#[inline(never)]
fn overwrite_after_lookup(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash, value: &[u8], expiry: Expiry) {
    if expiry == Expiry::Keep || ctx.notifies(b'x') {
        ctx.expire_if_due(key, hash);
    }
    ctx.replace(key, |ctx| ctx.db_mut().set(key, hash, StrValue::Bytes(value), expiry));
}

/// Marks `key` as changed and publishes the events of a `SET`.
#[inline]
fn report_set(ctx: &mut Ctx<'_>, key: &[u8], expiry: Expiry) {
    ctx.changed(key);
    ctx.event(b'$', "set", key);
    if let Expiry::At(_) = expiry {
        ctx.event(b'g', "expire", key);
    }
}

/// Logs a `SET` without a condition, which all replicas have.
fn log_value(ctx: &mut Ctx<'_>, key: &[u8], value: &[u8], expiry: Expiry) {
    match expiry {
        Expiry::At(at) => {
            ctx.effect(&[b"SET", key, value, b"PXAT", itoa::Buffer::new().format(at.0).as_bytes()])
        }
        Expiry::Keep => ctx.effect(&[b"SET", key, value, b"KEEPTTL"]),
        Expiry::Clear => ctx.effect(&[b"SET", key, value]),
    }
}

/// Returns an error if a string of `len` bytes exceeds `proto-max-bulk-len`.
fn check_len(ctx: &Ctx<'_>, len: usize) -> Outcome {
    if len as u64 > ctx.max_string_len() { Err(Error::STRING_TOO_LONG) } else { Ok(()) }
}
