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
use tanist_keyspace::{MIN_SHARED, StrRef, StrValue};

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
#[inline(always)]
pub(crate) fn str_of(entry: Entry<'_>) -> Result<StrRef<'_>, Error> {
    match entry.value() {
        ValueRef::Str(value) => Ok(value),
        _ => Err(Error::WRONG_TYPE),
    }
}

#[inline(always)]
pub(crate) fn reply_str(reply: &mut Reply<'_>, value: StrRef<'_>) {
    match value {
        StrRef::Bytes(bytes) => reply.bulk(bytes),
        StrRef::Int(n) => reply.bulk_int(n),
    }
}

/// Writes the string of an entry, or null if there is none.
#[inline(always)]
fn reply_found(found: Option<Entry<'_>>, reply: &mut Reply<'_>) -> Outcome {
    match found {
        Some(entry) => reply_str(reply, str_of(entry)?),
        None => reply.null(),
    }
    Ok(())
}

/// Like [`reply_found`], but does not copy a large string, so the command must not fail afterwards. Returns what `inspect`
/// makes of the entry, or the error for a value of another type.
#[inline(always)]
fn reply_inspected<R>(
    ctx: &mut Ctx<'_>,
    key: &[u8],
    hash: KeyHash,
    inspect: impl FnOnce(Entry<'_>) -> R,
) -> Result<Option<R>, Error> {
    let (may_share, mut large) = (!ctx.caller.in_transaction, None);
    let result = ctx.read(key, hash, |found, reply| {
        match found.and_then(|entry| entry.shared()) {
            Some(string) if may_share => large = Some(string.clone()),
            _ => reply_found(found, reply)?,
        }
        Ok::<_, Error>(found.map(inspect))
    })?;
    if let Some(string) = large {
        ctx.reply().bulk_header(string.bytes().len());
        ctx.env.insert_reply(ctx.out, string);
        ctx.reply().raw(b"\r\n");
    }
    Ok(result)
}

/// The same for a command that needs nothing else of the entry.
#[inline(always)]
fn reply_value(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash) -> Outcome {
    reply_inspected(ctx, key, hash, |_| ()).map(drop)
}

/// Calls `store` with an argument as a value. A large one stays in the memory of its request.
#[inline]
fn with_value<R>(ctx: &mut Ctx<'_>, value: &[u8], store: impl FnOnce(&mut Ctx<'_>, StrValue<'_>) -> R) -> R {
    let shared = if value.len() < MIN_SHARED { None } else { ctx.env.share_argument(value) };
    store(ctx, shared.as_ref().map_or(StrValue::Bytes(value), StrValue::Shared))
}

/// Sets a string, replacing any value, and reports it.
#[inline]
fn put(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash, value: &[u8], expiry: Expiry) {
    overwrite(ctx, key, hash, value, expiry);
    report_set(ctx, key, expiry);
}

/// Replaces any value with a single lookup. An expired value counts as overwritten, except if expiry events
/// are published or its expiry would be kept.
#[inline(always)]
fn overwrite(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash, value: &[u8], expiry: Expiry) {
    if expiry == Expiry::Keep || !ctx.events.is_empty() {
        return overwrite_after_lookup(ctx, key, hash, value, expiry);
    }
    with_value(ctx, value, |ctx, value| ctx.db_mut().set(key, hash, value, expiry));
}

#[inline(never)]
fn overwrite_after_lookup(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash, value: &[u8], expiry: Expiry) {
    if expiry == Expiry::Keep || ctx.notifies(b'x') {
        ctx.expire_if_due(key, hash);
    }
    with_value(ctx, value, |ctx, value| ctx.replace(key, |ctx| ctx.db_mut().set(key, hash, value, expiry)));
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
