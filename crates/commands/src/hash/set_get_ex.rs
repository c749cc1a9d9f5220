//! `HSETEX`, `HGETEX` and `HGETDEL`.

use super::expire::{log_expiry, report_already_expired, report_persisted};
use super::fields::reply_value;
use super::options::{Fields, Options};
use super::write::report_removed;
use super::{FIELDS, PER_FIELD, log_counted, log_fields, report_expired};
use crate::lifetime::Lifetime;
use crate::prelude::*;
use tanist_keyspace::collections::{FieldExpiry, Hash, IGNORE_EXPIRY, Previous};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("hsetex", -6, Family::Hash, hsetex, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::INSERT])
        .since("9.0.0")
        .about("Sets fields of a hash, optionally with an expiry.", PER_FIELD)
        .args(&[
            KEY,
            Arg::one_of("key-condition", &[Arg::word("NX"), Arg::word("XX")]).optional(),
            Arg::one_of("fields-condition", &[Arg::word("FNX"), Arg::word("FXX")]).optional(),
            Arg::one_of("expiration", &[EX, PX, EXAT, PXAT, Arg::word("KEEPTTL")]).optional(),
            Arg::block("fields", &[Arg::integer("numfields").of_keys(0), FIELD_VALUES]).after("FIELDS"),
        ]),
    TableEntry::new("hgetex", -5, Family::Hash, hgetex, &[WRITE, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .since("9.0.0")
        .about("Returns the values of fields and sets or removes their expiry.", PER_FIELD)
        .args(&[
            KEY,
            Arg::one_of("expiration", &[EX, PX, EXAT, PXAT, Arg::word("PERSIST")]).optional(),
            FIELDS,
        ]),
    TableEntry::new("hgetdel", -5, Family::Hash, hgetdel, &[WRITE, FAST])
        .keys(&[KeySpec::READ_DELETE])
        .since("9.1.0")
        .about("Returns the values of fields and deletes the fields.", PER_FIELD)
        .args(&[KEY, FIELDS]),
];

/// `HSETEX key [NX | XX] [FNX | FXX] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL] FIELDS numfields field value
/// [field value ...]`
fn hsetex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = Options::parse(args, true)?;
    let fields = options.fields;
    let (key, hash, now) = (args.at(1), ctx.hash(args, 1), ctx.expiry_now());
    let found = ctx.lookup(key, hash).map(typed::<Hash>).transpose()?;
    let key_exists = found.is_some();
    let mut names = fields.pairs(args).step_by(2);
    let fields_match = options.fields_exist.is_none_or(|must_exist| {
        names.all(|name| found.is_some_and(|hash| hash.get(name, now).is_some()) == must_exist)
    });
    // As in Valkey, the condition on the key is checked before the expiry time, the one on the fields after
    // it.
    if options.key_exists.is_some_and(|must_exist| key_exists != must_exist) {
        ctx.reply().int(0);
        return Ok(());
    }
    let until = options.until(ctx)?;
    if fields_match {
        match until {
            Some(at) if ctx.is_already_expired(at) => set_already_expired(ctx, args, fields, key_exists)?,
            _ => set(ctx, args, &options, until)?,
        }
    }
    ctx.reply().int(fields_match.into());
    Ok(())
}

fn set(ctx: &mut Ctx<'_>, args: Args<'_, '_>, options: &Options<'_>, until: Option<UnixMs>) -> Outcome {
    let (key, hash, now) = (args.at(1), ctx.hash(args, 1), ctx.expiry_now());
    let (first, count) = (options.fields.first, options.fields.count);
    let pairs: Vec<&[u8]> = options.fields.pairs(args).collect();
    let expiry = match (until, options.lifetime) {
        (Some(at), _) => FieldExpiry::At(at),
        (None, Lifetime::Keep) => FieldExpiry::Keep,
        _ => FieldExpiry::Clear,
    };
    let edited = ctx.edit(key, hash, Missing::Create, |hash: &mut Hash, policy| {
        hash.maybe_convert(count, pairs.iter().copied(), policy);
        let mut expired: Vec<&[u8]> = Vec::new();
        for i in (first..first + 2 * count).step_by(2) {
            if hash.set(args.at(i), args.at(i + 1), expiry, now, policy) == Previous::Expired {
                expired.push(args.at(i));
            }
        }
        expired
    })?;
    let expired = edited.map_or(Vec::new(), |edited| edited.result);
    ctx.changed_by(key, count);
    report_expired(ctx, key, &expired);
    ctx.hash_event("hset", key, pairs.iter().copied().step_by(2));
    if until.is_some() {
        ctx.hash_event("hexpire", key, pairs.iter().copied().step_by(2));
    }
    match expiry {
        FieldExpiry::Clear => log_fields(ctx, &[b"HSET", key], &pairs),
        FieldExpiry::At(at) => super::log_timed(ctx, &[b"HSETEX", key, b"PXAT"], at, 2, &pairs),
        FieldExpiry::Keep => {
            // On a replica the expired fields still exist, and `KEEPTTL` would keep their expiry.
            if !expired.is_empty() {
                log_fields(ctx, &[b"HDEL", key], &expired);
            }
            log_counted(ctx, &[b"HSETEX", key, b"KEEPTTL"], count, &pairs);
        }
    }
    Ok(())
}

/// Deletes the fields instead of setting them, because the given expiry time has passed. `key_exists`:
/// whether the key existed; if not, it is created and deleted within this command.
fn set_already_expired(ctx: &mut Ctx<'_>, args: Args<'_, '_>, fields: Fields, key_exists: bool) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx.edit(key, hash, Missing::Leave, |hash: &mut Hash, _| {
        let names = fields.pairs(args).step_by(2);
        names.filter(|name| hash.remove(name, IGNORE_EXPIRY)).collect::<Vec<&[u8]>>()
    })?;
    let (removed, emptied) = edited.map_or((Vec::new(), true), |edited| (edited.result, edited.emptied));
    // Fields that did not exist also count as set and expired.
    ctx.stats.expired_fields += (fields.count - removed.len()) as u64;
    if !key_exists {
        ctx.event(b'n', "new", key);
    }
    ctx.hash_event("hset", key, fields.pairs(args).step_by(2));
    ctx.hash_event("hexpire", key, fields.pairs(args).step_by(2));
    if removed.is_empty() {
        ctx.hash_event("hexpired", key, fields.pairs(args).step_by(2));
        ctx.report_emptied(key, emptied);
    } else {
        ctx.changed_by(key, removed.len());
        report_already_expired(ctx, key, &removed, emptied);
    }
    Ok(())
}

/// `HGETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST] FIELDS numfields field [field ...]`
fn hgetex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = Options::parse(args, false)?;
    let fields = options.fields;
    let (key, hash, now) = (args.at(1), ctx.hash(args, 1), ctx.expiry_now());
    if ctx.lookup(key, hash).is_some_and(|entry| typed::<Hash>(entry).is_err()) {
        ctx.count_hit();
        return Err(Error::WRONG_TYPE);
    }
    let until = match options.until(ctx) {
        Ok(until) => until,
        Err(error) => {
            // As in Valkey, the key is read first: that counts as a hit or miss and can publish a `keymiss`
            // event.
            ctx.read(key, hash, |_, _| ());
            return Err(error);
        }
    };
    let removes_expiry = options.lifetime == Lifetime::Persist;
    let already_expired = until.is_some_and(|at| ctx.is_already_expired(at));
    if !already_expired {
        reply_values(ctx, args, fields, now)?;
    }
    if until.is_none() && !removes_expiry {
        return Ok(());
    }
    if already_expired {
        // The read still counts as a hit or miss and can publish a `keymiss` event.
        ctx.read(key, hash, |_, _| ());
        let (removed, emptied) = get_and_delete(ctx, args, fields, now)?;
        if !removed.is_empty() {
            ctx.changed_by(key, removed.len());
            report_already_expired(ctx, key, &removed, emptied);
        }
        return Ok(());
    }
    let edited = ctx.edit(key, hash, Missing::Leave, |hash: &mut Hash, policy| {
        let affected = |name: &&[u8]| {
            let expiry = hash.get(name, now).map(|pair| pair.expiry);
            let applies = expiry.is_some_and(|expiry| until.is_some() || expiry.is_some());
            applies && hash.set_expiry(name, until, policy)
        };
        fields.of(args).filter(affected).collect::<Vec<&[u8]>>()
    })?;
    let changed = edited.map_or(Vec::new(), |edited| edited.result);
    match until {
        _ if changed.is_empty() => {}
        None => report_persisted(ctx, key, &changed),
        Some(at) => {
            ctx.changed_by(key, changed.len());
            ctx.hash_event("hexpire", key, changed.iter().copied());
            log_expiry(ctx, key, at, &changed);
        }
    }
    Ok(())
}

fn reply_values(ctx: &mut Ctx<'_>, args: Args<'_, '_>, fields: Fields, now: UnixMs) -> Outcome {
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        reply.array(fields.count);
        for field in fields.of(args) {
            reply_value(reply, hash.and_then(|hash| hash.get(field, now)));
        }
    })
}

/// Replies with the values of the fields and deletes them. Returns the deleted fields, and whether the hash
/// is now empty.
fn get_and_delete<'b>(
    ctx: &mut Ctx<'_>,
    args: Args<'_, 'b>,
    fields: Fields,
    now: UnixMs,
) -> Result<(Vec<&'b [u8]>, bool), Error> {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let (mut out, proto) = (std::mem::take(ctx.out), ctx.caller.proto);
    let mut reply = tanist_resp::Reply::new(&mut out, proto);
    reply.array(fields.count);
    let edited = ctx.edit(key, hash, Missing::Leave, |hash: &mut Hash, _| {
        let existed = |name: &&[u8]| {
            let pair = hash.get(name, now);
            reply_value(&mut reply, pair);
            pair.is_some() && hash.remove(name, now)
        };
        fields.of(args).filter(existed).collect::<Vec<&[u8]>>()
    });
    if let Ok(None) = edited {
        (0..fields.count).for_each(|_| tanist_resp::Reply::new(&mut out, proto).null());
    }
    *ctx.out = out;
    Ok(edited?.map_or((Vec::new(), false), |edited| (edited.result, edited.emptied)))
}

/// `HGETDEL key FIELDS numfields field [field ...]`
fn hgetdel(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let fields = Fields::only(args, Fields::MISMATCH)?;
    let (key, hash, now) = (args.at(1), ctx.hash(args, 1), ctx.expiry_now());
    ctx.lookup(key, hash).map(typed::<Hash>).transpose()?;
    let (removed, emptied) = get_and_delete(ctx, args, fields, now)?;
    if !removed.is_empty() {
        report_removed(ctx, key, removed.len(), &removed, emptied);
        // Older replicas do not have `HGETDEL`.
        log_fields(ctx, &[b"HDEL", key], &removed);
    }
    Ok(())
}
