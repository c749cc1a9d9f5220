//! `EXPIRE`, `TTL`, `PERSIST` and their variants.

use crate::entry::*;
use crate::{Ctx, Error, Outcome, TableEntry, parse_int, quoted};
use tanist_keyspace::Change;
use tanist_resp::Args;
use tanist_types::UnixMs;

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

/// Unit of the command's time argument.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unit {
    Secs,
    Millis,
}

/// Conditions on the current expiry.
#[derive(Clone, Copy, Default)]
struct Conditions {
    nx: bool,
    xx: bool,
    gt: bool,
    lt: bool,
}

impl Conditions {
    fn parse(args: Args<'_, '_>) -> Result<Conditions, Error> {
        let mut c = Conditions::default();
        for word in args.skip(3).iter() {
            let flag = match () {
                () if word.eq_ignore_ascii_case(b"NX") => &mut c.nx,
                () if word.eq_ignore_ascii_case(b"XX") => &mut c.xx,
                () if word.eq_ignore_ascii_case(b"GT") => &mut c.gt,
                () if word.eq_ignore_ascii_case(b"LT") => &mut c.lt,
                () => {
                    return Err(Error::new(format!("ERR Unsupported option {}", quoted(word))));
                }
            };
            *flag = true;
        }
        if c.nx && (c.xx || c.gt || c.lt) {
            return Err(Error::new("ERR NX and XX, GT or LT options at the same time are not compatible"));
        }
        if c.gt && c.lt {
            return Err(Error::new("ERR GT and LT options at the same time are not compatible"));
        }
        Ok(c)
    }

    /// Whether the expiry may change from `old` to `new`. No expiry counts as infinitely late.
    fn allow(self, old: Option<UnixMs>, new: UnixMs) -> bool {
        !(self.nx && old.is_some()
            || self.xx && old.is_none()
            || self.gt && old.is_none_or(|old| new <= old)
            || self.lt && old.is_some_and(|old| new >= old))
    }
}

/// `EXPIRE key seconds [NX | XX | GT | LT]`
fn expire(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.wall().0;
    set(ctx, args, Unit::Secs, now)
}

/// `PEXPIRE key milliseconds [NX | XX | GT | LT]`
fn pexpire(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.wall().0;
    set(ctx, args, Unit::Millis, now)
}

/// `EXPIREAT key unix-time-seconds [NX | XX | GT | LT]`
fn expireat(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    set(ctx, args, Unit::Secs, 0)
}

/// `PEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT]`
fn pexpireat(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    set(ctx, args, Unit::Millis, 0)
}

fn set(ctx: &mut Ctx<'_>, args: Args<'_, '_>, unit: Unit, base: i64) -> Outcome {
    let conditions = if args.len() > 3 { Conditions::parse(args)? } else { Conditions::default() };
    let n = parse_int(args.at(2))?;
    let at = n.checked_mul(if unit == Unit::Secs { 1000 } else { 1 }).and_then(|n| n.checked_add(base));
    let at = UnixMs(at.ok_or_else(|| Error::invalid_expire(ctx.command.full_name))?);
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
