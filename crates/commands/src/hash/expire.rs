//! Expiry of hash fields: set, remove and read it.

use super::options::{Fields, find_fields};
use super::{FIELD, FIELDS, PER_FIELD, log_counted, log_fields};
use crate::lifetime::{Conditions, Unit};
use crate::prelude::*;
use crate::values::hash::MAX_REDIS_EXPIRY;
use tanist_keyspace::collections::Hash;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("hexpire", -6, Family::Hash, hexpire, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("9.0.0")
        .about("Sets the time to live of fields, in seconds.", PER_FIELD)
        .args(&[
            KEY,
            Arg::integer("seconds"),
            CONDITION,
            Arg::block("fields", &[Arg::integer("numfields"), FIELD.multiple()]).after("FIELDS"),
        ]),
    TableEntry::new("hpexpire", -6, Family::Hash, hpexpire, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("9.0.0")
        .about("Sets the time to live of fields, in milliseconds.", PER_FIELD)
        .args(&[KEY, Arg::integer("milliseconds"), CONDITION.since("9.0.0"), FIELDS]),
    TableEntry::new("hexpireat", -6, Family::Hash, hexpireat, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("9.0.0")
        .about("Sets the expiry time of fields, as a Unix time in seconds.", PER_FIELD)
        .args(&[KEY, Arg::integer("unix-time-seconds"), CONDITION.since("9.0.0"), FIELDS]),
    TableEntry::new("hpexpireat", -6, Family::Hash, hpexpireat, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("9.0.0")
        .about("Sets the expiry time of fields, as a Unix time in milliseconds.", PER_FIELD)
        .args(&[KEY, Arg::integer("unix-time-milliseconds"), CONDITION.since("9.0.0"), FIELDS]),
    TableEntry::new("hpersist", -5, Family::Hash, hpersist, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("9.0.0")
        .about("Removes the expiry of fields.", PER_FIELD)
        .args(&[KEY, FIELDS]),
    TableEntry::new("httl", -5, Family::Hash, httl, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("9.0.0")
        .about("Returns the time to live of fields, in seconds.", PER_FIELD)
        .args(&[KEY, FIELDS]),
    TableEntry::new("hpttl", -5, Family::Hash, hpttl, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("9.0.0")
        .about("Returns the time to live of fields, in milliseconds.", PER_FIELD)
        .args(&[KEY, FIELDS]),
    TableEntry::new("hexpiretime", -5, Family::Hash, hexpiretime, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("9.0.0")
        .about("Returns the expiry time of fields, as a Unix time in seconds.", PER_FIELD)
        .args(&[KEY, FIELDS]),
    TableEntry::new("hpexpiretime", -5, Family::Hash, hpexpiretime, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("9.0.0")
        .about("Returns the expiry time of fields, as a Unix time in milliseconds.", PER_FIELD)
        .args(&[KEY, FIELDS]),
];

/// `HEXPIRE key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]`
fn hexpire(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    expire(ctx, args, Unit::Secs)
}

/// `HPEXPIRE key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]`
fn hpexpire(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    expire(ctx, args, Unit::Millis)
}

/// `HEXPIREAT key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]`
fn hexpireat(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    expire(ctx, args, Unit::UnixSecs)
}

/// `HPEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]`
fn hpexpireat(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    expire(ctx, args, Unit::UnixMillis)
}

/// Result: the field does not exist.
const NONE: i64 = -2;
/// Result: not changed, because of a condition or because there is nothing to do.
const UNCHANGED: i64 = 0;
const SET: i64 = 1;
/// Result: deleted, because the given time has passed.
const REMOVED: i64 = 2;

fn expire(ctx: &mut Ctx<'_>, args: Args<'_, '_>, unit: Unit) -> Outcome {
    let start = find_fields(args, 3)?;
    let end = Fields::end(args, start, 1, Conditions::is_option);
    let conditions = Conditions::parse((3..start).chain(end..args.len()).map(|i| args.at(i)))?;
    let fields = Fields::at(args, start..end, 1, Fields::MISMATCH)?;
    let at = unit.parse(ctx, args.at(2), 0)?;
    let (key, hash, now) = (args.at(1), ctx.hash(args, 1), ctx.expiry_now());
    let already_expired = ctx.is_already_expired(at);
    let edited = ctx.edit(key, hash, Missing::Leave, |hash: &mut Hash, policy| {
        let expire_field = |field| {
            let Some(pair) = hash.get(field, now) else { return NONE };
            if !conditions.allow(pair.expiry, at) {
                return UNCHANGED;
            }
            if already_expired {
                hash.remove(field, now);
                return REMOVED;
            }
            hash.set_expiry(field, Some(at), policy);
            SET
        };
        fields.of(args).map(expire_field).collect::<Vec<i64>>()
    })?;
    let (codes, emptied) = edited.map_or((Vec::new(), false), |edited| (edited.result, edited.emptied));
    let mut reply = ctx.reply();
    reply.array(fields.count);
    (0..fields.count).for_each(|i| reply.int(codes.get(i).copied().unwrap_or(NONE)));
    let changed = fields_with_code(args, fields, &codes, if already_expired { REMOVED } else { SET });
    if changed.is_empty() {
        return Ok(());
    }
    ctx.changed_by(key, changed.len());
    if already_expired {
        report_already_expired(ctx, key, &changed, emptied);
        return Ok(());
    }
    ctx.hash_event("hexpire", key, changed.iter().copied());
    log_expiry(ctx, key, at, &changed);
    Ok(())
}

/// The fields with this result code. Only these are logged: a replica may still hold the others although they
/// have expired, and would revive them.
fn fields_with_code<'b>(
    args: Args<'_, 'b>,
    fields: Fields,
    codes: &[i64],
    code_wanted: i64,
) -> Vec<&'b [u8]> {
    fields.of(args).zip(codes).filter(|(_, code)| **code == code_wanted).map(|(field, _)| field).collect()
}

/// Counts and logs fields that were deleted because the given expiry had passed, and publishes the events.
pub(super) fn report_already_expired(ctx: &mut Ctx<'_>, key: &[u8], removed: &[&[u8]], emptied: bool) {
    ctx.stats.expired_fields += removed.len() as u64;
    ctx.hash_event("hexpired", key, removed.iter().copied());
    ctx.report_emptied(key, emptied);
    log_fields(ctx, &[b"HDEL", key], removed);
}

/// `HPERSIST key FIELDS numfields field [field ...]`
fn hpersist(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    /// Result: the field has no expiry.
    const NO_EXPIRY: i64 = -1;
    let fields = Fields::only(args, Fields::MISMATCH)?;
    let (key, hash, now) = (args.at(1), ctx.hash(args, 1), ctx.expiry_now());
    let edited = ctx.edit(key, hash, Missing::Leave, |hash: &mut Hash, policy| {
        let persist = |field| match hash.get(field, now).map(|pair| pair.expiry) {
            None => NONE,
            Some(None) => NO_EXPIRY,
            Some(Some(_)) => {
                hash.set_expiry(field, None, policy);
                SET
            }
        };
        fields.of(args).map(persist).collect::<Vec<i64>>()
    })?;
    let codes = edited.map_or(Vec::new(), |edited| edited.result);
    let mut reply = ctx.reply();
    reply.array(fields.count);
    (0..fields.count).for_each(|i| reply.int(codes.get(i).copied().unwrap_or(NONE)));
    report_persisted(ctx, key, &fields_with_code(args, fields, &codes, SET));
    Ok(())
}

/// Logs fields whose expiry was removed, if any, and publishes the event.
pub(super) fn report_persisted(ctx: &mut Ctx<'_>, key: &[u8], changed: &[&[u8]]) {
    if !changed.is_empty() {
        ctx.changed_by(key, changed.len());
        ctx.hash_event("hpersist", key, changed.iter().copied());
        // Redis ignores `HPERSIST` if it applies it after the former time, as a replica or from a file. It accepts a new time.
        log_expiry(ctx, key, UnixMs(MAX_REDIS_EXPIRY), changed);
        log_counted(ctx, &[b"HPERSIST", key], changed.len(), changed);
    }
}

/// Logs the new expiry of fields.
pub(super) fn log_expiry(ctx: &mut Ctx<'_>, key: &[u8], at: UnixMs, fields: &[&[u8]]) {
    super::log_timed(ctx, &[b"HPEXPIREAT", key], at, 1, fields);
}

/// `HTTL key FIELDS numfields field [field ...]`
fn httl(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.wall().0;
    reply_ttls(ctx, args, |at| ((at - now).max(0) + 500) / 1000)
}

/// `HPTTL key FIELDS numfields field [field ...]`
fn hpttl(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.wall().0;
    reply_ttls(ctx, args, |at| (at - now).max(0))
}

/// `HEXPIRETIME key FIELDS numfields field [field ...]`
fn hexpiretime(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_ttls(ctx, args, |at| at.saturating_add(500) / 1000)
}

/// `HPEXPIRETIME key FIELDS numfields field [field ...]`
fn hpexpiretime(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_ttls(ctx, args, |at| at)
}

/// Replies with the expiry of each field, converted by `convert`.
fn reply_ttls(ctx: &mut Ctx<'_>, args: Args<'_, '_>, convert: impl Fn(i64) -> i64) -> Outcome {
    const NO_EXPIRY: i64 = -1;
    let fields = Fields::only(args, Error::SYNTAX)?;
    let now = ctx.expiry_now();
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        reply.array(fields.count);
        for field in fields.of(args) {
            let pair = hash.and_then(|hash| hash.get(field, now));
            reply.int(pair.map_or(NONE, |pair| pair.expiry.map_or(NO_EXPIRY, |at| convert(at.0))));
        }
    })
}
