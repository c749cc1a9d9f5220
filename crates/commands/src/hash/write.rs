//! `HSET`, `HMSET`, `HSETNX`, `HDEL`.

use super::{FIELD, PER_FIELD, log_fields, report_expired};
use crate::prelude::*;
use tanist_keyspace::collections::{FieldExpiry, Hash, IGNORE_EXPIRY, Previous};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("hset", -4, Family::Hash, hset, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::UPDATE])
        .prefetch(2)
        .about("Sets fields of a hash.", "O(1) per field")
        .args(&[KEY, FIELD_VALUES])
        .history(&[("4.0.0", "Takes several fields with their values.")]),
    TableEntry::new("hmset", -4, Family::Hash, hmset, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::UPDATE])
        .prefetch(2)
        .about("Sets fields of a hash.", PER_FIELD)
        .args(&[KEY, FIELD_VALUES]),
    TableEntry::new("hsetnx", 4, Family::Hash, hsetnx, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::INSERT])
        .prefetch(2)
        .about("Sets a field unless it exists.", "O(1)")
        .args(&[KEY, FIELD, Arg::string("value")]),
    TableEntry::new("hdel", -3, Family::Hash, hdel, &[WRITE, FAST])
        .keys(&[KeySpec::DELETE])
        .prefetch(2)
        .about("Deletes fields of a hash.", PER_FIELD)
        .args(&[KEY, FIELD.multiple()])
        .history(&[("2.4.0", "Takes several fields.")]),
];

/// `HSET key field value [field value ...]`
fn hset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let new = set_pairs(ctx, args)?;
    ctx.reply().int(new as i64);
    Ok(())
}

/// `HMSET key field value [field value ...]`
fn hmset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    set_pairs(ctx, args)?;
    ctx.reply().ok();
    Ok(())
}

/// Sets all pairs. Returns the number of new fields.
fn set_pairs(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Result<usize, crate::Error> {
    if !args.len().is_multiple_of(2) {
        return Err(ctx.arity_error());
    }
    let (key, hash, now) = (args.at(1), ctx.hash(args, 1), ctx.expiry_now());
    let pairs = args.len() / 2 - 1;
    let (mut new, mut expired) = (0, Vec::new());
    ctx.edit(key, hash, Missing::Create, |hash: &mut Hash, policy| {
        hash.maybe_convert(pairs, args.skip(2).iter(), policy);
        for i in (2..args.len()).step_by(2) {
            match hash.set(args.at(i), args.at(i + 1), FieldExpiry::Clear, now, policy) {
                Previous::Absent => new += 1,
                Previous::Expired => expired.push(args.at(i)),
                Previous::Live => {}
            }
        }
    })?;
    ctx.changed_by(key, pairs);
    report_expired(ctx, key, &expired);
    ctx.hash_event("hset", key, args.skip(2).iter().step_by(2));
    Ok(new + expired.len())
}

/// `HSETNX key field value`
fn hsetnx(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, field, value) = (args.at(1), args.at(2), args.at(3));
    let (hash, now) = (ctx.hash(args, 1), ctx.expiry_now());
    let edited = ctx.edit(key, hash, Missing::Create, |hash: &mut Hash, policy| {
        hash.get(field, now).is_none().then(|| hash.set(field, value, FieldExpiry::Clear, now, policy))
    })?;
    let previous = edited.and_then(|edited| edited.result);
    if let Some(previous) = previous {
        ctx.changed(key);
        if previous == Previous::Expired {
            report_expired(ctx, key, &[field]);
            // On a replica the expired field still exists.
            ctx.effect(&[b"HSET", key, field, value]);
        }
        ctx.hash_event("hset", key, [field]);
    }
    ctx.reply().int(previous.is_some().into());
    Ok(())
}

/// `HDEL key field [field ...]`
fn hdel(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash, now) = (args.at(1), ctx.hash(args, 1), ctx.expiry_now());
    let mut names = ctx.events.names_fields().then(Vec::new);
    let edited = ctx.edit(key, hash, Missing::Leave, |hash: &mut Hash, _| {
        let (mut removed, mut hidden) = (0, false);
        for name in args.skip(2).iter() {
            if hash.remove(name, now) {
                removed += 1;
                names.iter_mut().for_each(|names| names.push(name));
            } else {
                hidden |= hash.get(name, IGNORE_EXPIRY).is_some();
            }
        }
        // Expired fields are hidden here but exist on replicas too. They must not be deleted there, because
        // then the hash could become empty and its key be deleted.
        let missing = |name: &&[u8]| hash.get(name, IGNORE_EXPIRY).is_none();
        (removed, hidden.then(|| args.skip(2).iter().filter(missing).collect::<Vec<&[u8]>>()))
    })?;
    let ((removed, missing), emptied) =
        edited.map_or(((0, None), false), |edited| (edited.result, edited.emptied));
    report_removed(ctx, key, removed, &names.unwrap_or_default(), emptied);
    if let Some(missing) = missing.filter(|_| removed > 0) {
        log_fields(ctx, &[b"HDEL", key], &missing);
    }
    ctx.reply().int(removed as i64);
    Ok(())
}

/// Marks `key` as changed if fields were `removed`, and publishes the events. Only those need their `names`.
pub(super) fn report_removed(ctx: &mut Ctx<'_>, key: &[u8], removed: usize, names: &[&[u8]], emptied: bool) {
    if removed > 0 {
        ctx.changed_by(key, removed);
        ctx.hash_event("hdel", key, names.iter().copied());
        ctx.report_emptied(key, emptied);
    }
}
