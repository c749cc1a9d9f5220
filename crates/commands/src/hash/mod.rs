//! Hash commands.
//!
//! Expired fields are hidden from reads and count as missing for writes. They are deleted by the active
//! expire cycle (the node's `memory::field_expiry`) or overwritten; with quorum commit also when a command
//! refers to them (`context::hidden`). A replica applies its primary's writes without checking expiry.

mod expire;
mod fields;
mod incr;
mod options;
mod read;
mod set_get_ex;
mod write;

use crate::optional::MAX_ELEMENTS;
use crate::prelude::*;
use crate::values::hash::MAX_REDIS_EXPIRY;
use tanist_types::UnixMs;

pub(crate) const FILES: &[&[TableEntry]] =
    &[expire::COMMANDS, incr::COMMANDS, read::COMMANDS, set_get_ex::COMMANDS, write::COMMANDS];

const FIELDS: Arg =
    Arg::block("fields", &[Arg::integer("numfields").of_keys(0), FIELD.multiple()]).after("FIELDS");
const FIELD: Arg = Arg::string("field");
const PER_FIELD: &str = "O(N) for N fields in the command";

/// Counts expired fields that were deleted or overwritten, and publishes their event.
fn report_expired(ctx: &mut Ctx<'_>, key: &[u8], expired: &[&[u8]]) {
    if !expired.is_empty() {
        ctx.stats.expired_fields += expired.len() as u64;
        ctx.hash_event("hexpired", key, expired.iter().copied());
    }
}

/// Logs a command that ends with a list of fields.
fn log_fields(ctx: &mut Ctx<'_>, head: &[&[u8]], fields: &[&[u8]]) {
    let mut words = head.to_vec();
    words.extend_from_slice(fields);
    ctx.effect(&words);
}

/// Logs a command that ends with `FIELDS numfields field ...`.
fn log_counted(ctx: &mut Ctx<'_>, head: &[&[u8]], count: usize, fields: &[&[u8]]) {
    let mut digits = itoa::Buffer::new();
    let mut words = head.to_vec();
    words.extend_from_slice(&[b"FIELDS", digits.format(count).as_bytes()]);
    words.extend_from_slice(fields);
    ctx.effect(&words);
}

/// Logs a command whose `head` is followed by an expiry time, and by fields with `width` words each. Redis refuses the whole
/// command if the time is too late, so such a time is set afterwards.
fn log_timed(ctx: &mut Ctx<'_>, head: &[&[u8]], at: UnixMs, width: usize, fields: &[&[u8]]) {
    let mut digits = itoa::Buffer::new();
    let common = digits.format(at.0.min(MAX_REDIS_EXPIRY)).as_bytes();
    log_counted(ctx, &[head, &[common]].concat(), fields.len() / width, fields);
    for some in fields.chunks(width * MAX_ELEMENTS).filter(|_| at.0 > MAX_REDIS_EXPIRY) {
        let (at, count) = (at.0.to_string(), (some.len() / width).to_string());
        let head = [b"HPEXPIREAT", head[1], at.as_bytes(), b"FIELDS", count.as_bytes()];
        ctx.optional_effect(&Vec::from_iter(head.into_iter().chain(some.iter().copied().step_by(width))));
    }
}

/// Replaces a key by a hash of these fields and values, and logs that with commands that all replicas have (`HIMPORT SET`).
pub fn replace_hash<'a>(ctx: &mut Ctx<'_>, key: &'a [u8], pairs: impl Iterator<Item = (&'a [u8], &'a [u8])>) {
    use tanist_keyspace::collections::{FieldExpiry, Hash, IGNORE_EXPIRY};
    let (key_hash, mut hash, mut effect) = (ctx.data.hash(key), Hash::default(), vec![&b"HSET"[..], key]);
    for (field, value) in pairs {
        hash.set(field, value, FieldExpiry::Clear, IGNORE_EXPIRY, ctx.data.policy());
        effect.extend([field, value]);
    }
    ctx.expire_if_due(key, key_hash);
    if ctx.db().find(key, key_hash).is_some() {
        ctx.effect(&[b"UNLINK", key]);
    }
    ctx.replace(key, |ctx| ctx.db_mut().set_object(key, key_hash, hash, Expiry::Clear));
    ctx.changed(key);
    ctx.hash_event("hset", key, effect[2..].iter().step_by(2).copied());
    ctx.effect(&effect);
}
