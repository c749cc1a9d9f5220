//! `INCR`, `DECR`, `INCRBY`, `DECRBY`, `INCRBYFLOAT`.

use super::str_of;
use crate::prelude::*;
use tanist_keyspace::StrValue;
use tanist_text::long_double::LongDouble;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("incr", 2, Family::String, incr, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Increments an integer by one.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("decr", 2, Family::String, decr, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Decrements an integer by one.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("incrby", 3, Family::String, incrby, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Increments an integer.", "O(1)")
        .args(&[KEY, Arg::integer("increment")]),
    TableEntry::new("decrby", 3, Family::String, decrby, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Decrements an integer.", "O(1)")
        .args(&[KEY, Arg::integer("decrement")]),
    TableEntry::new("incrbyfloat", 3, Family::String, incrbyfloat, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .since("2.6.0")
        .about("Increments a floating-point number.", "O(1)")
        .args(&[KEY, Arg::double("increment")]),
];

/// `INCR key`
fn incr(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    add(ctx, args, 1)
}

/// `DECR key`
fn decr(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    add(ctx, args, -1)
}

/// `INCRBY key increment`
fn incrby(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let n = parse_int(args.at(2))?;
    add(ctx, args, n)
}

/// `DECRBY key decrement`
fn decrby(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let n = parse_int(args.at(2))?;
    let n = n.checked_neg().ok_or(Error::new("ERR decrement would overflow"))?;
    add(ctx, args, n)
}

fn add(ctx: &mut Ctx<'_>, args: Args<'_, '_>, n: i64) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let mut sum = Err(Error::OVERFLOW);
    ctx.update(key, hash, |found| {
        sum = add_to(found, n);
        sum.as_ref().map_or(Change::Leave, |new| Change::SetInt(*new))
    });
    let new = sum?;
    ctx.changed(key);
    ctx.event(b'$', "incrby", key);
    ctx.reply().int(new);
    Ok(())
}

/// Adds `n` to the stored integer, or to zero if the key does not exist.
fn add_to(found: Option<Entry<'_>>, n: i64) -> Result<i64, Error> {
    let old = match found {
        Some(entry) => str_of(entry)?.to_int().ok_or(Error::NOT_AN_INTEGER)?,
        None => 0,
    };
    old.checked_add(n).ok_or(Error::OVERFLOW)
}

/// `INCRBYFLOAT key increment`
fn incrbyfloat(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let old = match ctx.lookup(key, hash) {
        Some(entry) => {
            let mut digits = itoa::Buffer::new();
            LongDouble::parse(str_of(entry)?.as_bytes(&mut digits))
        }
        None => Some(LongDouble::ZERO),
    };
    let (old, n) = old.zip(LongDouble::parse(args.at(2))).ok_or(Error::NOT_A_FLOAT)?;
    let new = old + n;
    if !new.is_finite() {
        return Err(Error::NAN_OR_INFINITY);
    }
    let text = new.to_string();
    ctx.db_mut().set(key, hash, StrValue::Text(text.as_bytes()), Expiry::Keep);
    ctx.changed(key);
    ctx.event(b'$', "incrbyfloat", key);
    // Logged as a value: on another machine the sum could be rounded differently.
    ctx.effect(&[b"SET", key, text.as_bytes(), b"KEEPTTL"]);
    ctx.reply().bulk(text.as_bytes());
    Ok(())
}
