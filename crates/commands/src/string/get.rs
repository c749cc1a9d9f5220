//! `GET` and its variants, `STRLEN`.

use super::options::{Options, Syntax};
use super::{reply_inspected, reply_value, str_of, with_value};
use crate::lifetime::Lifetime;
use crate::prelude::*;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("get", 2, Family::String, get, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .about("Returns the string at a key.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("strlen", 2, Family::String, strlen, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .since("2.2.0")
        .about("Returns the number of bytes in a string.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("getset", 3, Family::String, getset, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Sets the string at a key and returns the previous one.", "O(1)")
        .args(&[KEY, Arg::string("value")]),
    TableEntry::new("getdel", 2, Family::String, getdel, &[WRITE, FAST])
        .keys(&[KeySpec::READ_DELETE])
        .since("6.2.0")
        .about("Returns the string at a key and deletes the key.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("getex", -2, Family::String, getex, &[WRITE, FAST])
        .keys(&[KeySpec::READ_UPDATE.notes("Its options change the expiry time")])
        .since("6.2.0")
        .about("Returns the string at a key and sets or removes its expiry.", "O(1)")
        .args(&[KEY, Arg::one_of("expiration", &[EX, PX, EXAT, PXAT, Arg::word("PERSIST")]).optional()]),
];

/// `GET key`
fn get(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let hash = ctx.hash(args, 1);
    reply_value(ctx, args.at(1), hash)
}

/// `STRLEN key`
fn strlen(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let hash = ctx.hash(args, 1);
    ctx.read(args.at(1), hash, |found, reply| {
        let len = found.map(str_of).transpose()?.map_or(0, |s| s.len());
        reply.int(len as i64);
        Ok(())
    })
}

/// `GETSET key value`
fn getset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, value, hash) = (args.at(1), args.at(2), ctx.hash(args, 1));
    reply_value(ctx, key, hash)?;
    with_value(ctx, value, |ctx, value| {
        ctx.replace(key, |ctx| ctx.db_mut().set(key, hash, value, Expiry::Clear))
    });
    ctx.changed(key);
    ctx.event(b'$', "set", key);
    ctx.effect(&[b"SET", key, value]);
    Ok(())
}

/// `GETDEL key`
fn getdel(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    if reply_inspected(ctx, key, hash, |_| ())?.is_some() {
        ctx.db_mut().remove(key, hash);
        ctx.changed(key);
        ctx.event(b'g', "del", key);
        ctx.effect(&[b"DEL", key]);
    }
    Ok(())
}

/// `GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]`
fn getex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = Options::parse(ctx, args, 2, Syntax::GetEx)?;
    let until = options.until(ctx)?;
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let found = reply_inspected(ctx, key, hash, |entry| entry.expiry())?;
    let Some(old_expiry) = found else { return Ok(()) };
    match until {
        Some(at) if ctx.is_already_expired(at) => ctx.remove_expired(key, hash),
        Some(at) => set_expiry(ctx, args, at),
        None if options.lifetime == Lifetime::Persist && old_expiry.is_some() => {
            ctx.db_mut().set_expiry(key, hash, None);
            ctx.changed(key);
            ctx.event(b'g', "persist", key);
            ctx.effect(&[b"PERSIST", key]);
        }
        None => {}
    }
    Ok(())
}

fn set_expiry(ctx: &mut Ctx<'_>, args: Args<'_, '_>, at: UnixMs) {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    ctx.db_mut().set_expiry(key, hash, Some(at));
    ctx.changed(key);
    ctx.event(b'g', "expire", key);
    ctx.effect(&[b"PEXPIREAT", key, itoa::Buffer::new().format(at.0).as_bytes()]);
}
