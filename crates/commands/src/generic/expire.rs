//! `EXPIRE`, `TTL`, `PERSIST` and their variants.

use crate::lifetime::{Conditions, Unit};
use crate::prelude::*;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("expire", -3, Family::Generic, expire, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .about("Sets the time to live of a key, in seconds.", "O(1)")
        .args(&[KEY, Arg::integer("seconds"), CONDITION.since("7.0.0")])
        .history(EXPIRE_HISTORY),
    TableEntry::new("pexpire", -3, Family::Generic, pexpire, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("2.6.0")
        .about("Sets the time to live of a key, in milliseconds.", "O(1)")
        .args(&[KEY, Arg::integer("milliseconds"), CONDITION.since("7.0.0")])
        .history(EXPIRE_HISTORY),
    TableEntry::new("expireat", -3, Family::Generic, expireat, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("1.2.0")
        .about("Sets the expiry time of a key, as a Unix time in seconds.", "O(1)")
        .args(&[KEY, Arg::new("unix-time-seconds", "unix-time"), CONDITION.since("7.0.0")])
        .history(EXPIRE_HISTORY),
    TableEntry::new("pexpireat", -3, Family::Generic, pexpireat, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("2.6.0")
        .about("Sets the expiry time of a key, as a Unix time in milliseconds.", "O(1)")
        .args(&[KEY, Arg::new("unix-time-milliseconds", "unix-time"), CONDITION.since("7.0.0")])
        .history(EXPIRE_HISTORY),
    TableEntry::new("persist", 2, Family::Generic, persist, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("2.2.0")
        .about("Removes the expiry of a key.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("ttl", 2, Family::Generic, ttl, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .about("Returns the time to live of a key, in seconds.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[KEY])
        .history(&[("2.8.0", "Returns -2 if the key does not exist.")]),
    TableEntry::new("pttl", 2, Family::Generic, pttl, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("2.6.0")
        .about("Returns the time to live of a key, in milliseconds.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[KEY])
        .history(&[("2.8.0", "Returns -2 if the key does not exist.")]),
    TableEntry::new("expiretime", 2, Family::Generic, expiretime, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("7.0.0")
        .about("Returns the expiry time of a key, as a Unix time in seconds.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("pexpiretime", 2, Family::Generic, pexpiretime, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("7.0.0")
        .about("Returns the expiry time of a key, as a Unix time in milliseconds.", "O(1)")
        .args(&[KEY]),
];

const EXPIRE_HISTORY: &[(&str, &str)] = &[("7.0.0", "Takes `NX`, `XX`, `GT` and `LT`.")];

/// `EXPIRE key seconds [NX | XX | GT | LT]`
fn expire(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    set(ctx, args, Unit::Secs)
}

/// `PEXPIRE key milliseconds [NX | XX | GT | LT]`
fn pexpire(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    set(ctx, args, Unit::Millis)
}

/// `EXPIREAT key unix-time-seconds [NX | XX | GT | LT]`
fn expireat(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    set(ctx, args, Unit::UnixSecs)
}

/// `PEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT]`
fn pexpireat(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    set(ctx, args, Unit::UnixMillis)
}

fn set(ctx: &mut Ctx<'_>, args: Args<'_, '_>, unit: Unit) -> Outcome {
    let conditions = Conditions::parse(args.skip(3).iter())?;
    let at = unit.parse(ctx, args.at(2), i64::MIN)?;
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let (expired, mut changes) = (ctx.is_already_expired(at), false);
    ctx.update(key, hash, |found| {
        changes = found.is_some_and(|e| conditions.allow(e.expiry(), at));
        if changes && !expired { Change::SetExpiry(Some(at)) } else { Change::Leave }
    });
    if changes && expired {
        ctx.remove_expired(key, hash);
    } else if changes {
        ctx.changed(key);
        ctx.event(b'g', "expire", key);
        // Logged without conditions: they were checked here.
        ctx.effect(&[b"PEXPIREAT", key, itoa::Buffer::new().format(at.0).as_bytes()]);
    }
    ctx.reply().int(changes.into());
    Ok(())
}

/// `PERSIST key`
fn persist(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let mut had = false;
    ctx.update(key, hash, |found| {
        had = found.is_some_and(|e| e.expiry().is_some());
        Change::SetExpiry(None)
    });
    if had {
        ctx.changed(key);
        ctx.event(b'g', "persist", key);
    }
    ctx.reply().int(had.into());
    Ok(())
}

/// `TTL key`
fn ttl(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.wall().0;
    reply_ttl(ctx, args, |at| secs((at - now).max(0)))
}

/// `PTTL key`
fn pttl(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.wall().0;
    reply_ttl(ctx, args, |at| (at - now).max(0))
}

/// `EXPIRETIME key`
fn expiretime(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_ttl(ctx, args, secs)
}

/// `PEXPIRETIME key`
fn pexpiretime(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_ttl(ctx, args, |at| at)
}

/// Rounds milliseconds to the nearest second.
fn secs(millis: i64) -> i64 {
    millis / 1000 + i64::from(millis % 1000 >= 500)
}

/// Replies with `convert` of the expiry; -1 if there is none, -2 if the key does not exist.
fn reply_ttl(ctx: &mut Ctx<'_>, args: Args<'_, '_>, convert: impl FnOnce(i64) -> i64) -> Outcome {
    let hash = ctx.hash(args, 1);
    ctx.read_untouched(args.at(1), hash, |found, reply| {
        reply.int(match found.map(|e| e.expiry()) {
            None => -2,
            Some(None) => -1,
            Some(Some(at)) => convert(at.0),
        });
    });
    Ok(())
}
