//! `HINCRBY` and `HINCRBYFLOAT`.

use super::expire::log_expiry;
use super::{FIELD, report_expired};
use crate::prelude::*;
use tanist_keyspace::collections::{FieldExpiry, Hash, Pair, Previous};
use tanist_text::long_double::LongDouble;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("hincrby", 4, Family::Hash, hincrby, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .prefetch(2)
        .about("Increments the integer in a field.", "O(1)")
        .args(&[KEY, FIELD, Arg::integer("increment")]),
    TableEntry::new("hincrbyfloat", 4, Family::Hash, hincrbyfloat, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .prefetch(2)
        .since("2.6.0")
        .about("Increments the floating-point number in a field.", "O(1)")
        .args(&[KEY, FIELD, Arg::double("increment")]),
];

/// Result of an increment.
struct Sum {
    previous: Previous,
    /// Expiry of the field; unchanged.
    expiry: Option<UnixMs>,
}

/// Sets a field to the result of `add`, which gets the current field. Keeps the expiry.
fn add_to(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    add: impl FnOnce(Option<Pair<'_>>) -> Result<String, Error>,
) -> Result<(String, Sum), Error> {
    let (key, field) = (args.at(1), args.at(2));
    let (hash, now) = (ctx.hash(args, 1), ctx.expiry_now());
    let edited = ctx.edit(key, hash, Missing::Create, |hash: &mut Hash, policy| {
        let old = hash.get(field, now);
        let expiry = old.and_then(|pair| pair.expiry);
        let text = add(old)?;
        let previous = hash.set(field, text.as_bytes(), FieldExpiry::Keep, now, policy);
        Ok((text, Sum { previous, expiry }))
    })?;
    edited.map_or_else(|| unreachable!("a missing hash is created"), |edited| edited.result)
}

/// Logs the new value, with the expiry of the field. Redis 7.4 has expiring fields, but no `HSETEX`.
fn log_set(ctx: &mut Ctx<'_>, args: Args<'_, '_>, value: &str, expiry: Option<UnixMs>) {
    let (key, field, value) = (args.at(1), args.at(2), value.as_bytes());
    ctx.effect(&[b"HSET", key, field, value]);
    if let Some(at) = expiry {
        log_expiry(ctx, key, at, &[field]);
    }
}

/// `HINCRBY key field increment`
fn hincrby(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let n = parse_int(args.at(3))?;
    let mut new = 0;
    let (text, sum) = add_to(ctx, args, |old| {
        let old = old.map_or(Some(0), |pair| pair.value.to_int());
        let old = old.ok_or(Error::fixed("ERR hash value is not an integer"))?;
        new = old.checked_add(n).ok_or(Error::OVERFLOW)?;
        Ok(new.to_string())
    })?;
    report(ctx, args, &sum, "hincrby");
    if sum.previous == Previous::Expired || sum.expiry.is_some() {
        log_set(ctx, args, &text, sum.expiry);
    }
    ctx.reply().int(new);
    Ok(())
}

/// `HINCRBYFLOAT key field increment`
fn hincrbyfloat(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let n = LongDouble::parse(args.at(3)).ok_or(Error::NOT_A_FLOAT)?;
    if !n.is_finite() {
        return Err(Error::fixed("ERR value is NaN or Infinity"));
    }
    let (text, sum) = add_to(ctx, args, |old| {
        let old = match old {
            Some(pair) => LongDouble::parse(pair.value.as_bytes(&mut itoa::Buffer::new())),
            None => Some(LongDouble::ZERO),
        };
        let new = old.ok_or(Error::fixed("ERR hash value is not a float"))? + n;
        if new.is_finite() { Ok(new.to_string()) } else { Err(Error::NAN_OR_INFINITY) }
    })?;
    report(ctx, args, &sum, "hincrbyfloat");
    // Logged as a value: on another machine the sum could be rounded differently.
    log_set(ctx, args, &text, sum.expiry);
    ctx.reply().bulk(text.as_bytes());
    Ok(())
}

fn report(ctx: &mut Ctx<'_>, args: Args<'_, '_>, sum: &Sum, event: &str) {
    let (key, field) = (args.at(1), args.at(2));
    ctx.changed(key);
    if sum.previous == Previous::Expired {
        report_expired(ctx, key, &[field]);
    }
    ctx.hash_event(event, key, [field]);
}
