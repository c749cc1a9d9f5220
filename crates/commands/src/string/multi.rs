//! `MGET`, `MSET`, `MSETNX`, `MSETEX`.

use super::options::{Condition, Options, Syntax};
use super::{put, reply_value};
use crate::prelude::*;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("mget", -2, Family::String, mget, &[READONLY, FAST])
        .keys(&[KeySpec::READ.until(-1)])
        .about("Returns the strings at several keys.", "O(N) for N keys")
        .tips(&["request_policy:multi_shard"])
        .args(&[KEY.multiple()]),
    TableEntry::new("mset", -3, Family::String, mset, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE.find(KeyFind::Range { last: -1, step: 2, limit: 0 })])
        .since("1.0.1")
        .about("Sets several keys.", "O(N) for N keys")
        .tips(&["request_policy:multi_shard", "response_policy:all_succeeded"])
        .args(&[Arg::block("data", &[KEY, Arg::string("value")]).multiple()]),
    TableEntry::new("msetnx", -3, Family::String, msetnx, &[WRITE, DENYOOM])
        .keys(&[KeySpec::CREATE.find(KeyFind::Range { last: -1, step: 2, limit: 0 })])
        .since("1.0.1")
        .about("Sets several keys if none of them exists.", "O(N) for N keys")
        .args(&[Arg::block("data", &[KEY, Arg::string("value")]).multiple()]),
    TableEntry::new("msetex", -4, Family::String, msetex, &[WRITE, DENYOOM, MOVABLE_KEYS])
        .keys(&[KeySpec::OVERWRITE.find(KeyFind::Count { step: 2 })])
        .since("9.1.0")
        .about("Sets several keys, optionally with an expiry or on a condition.", "O(N) for N keys")
        .tips(&["request_policy:multi_shard", "response_policy:all_succeeded"])
        .args(&[
            NUMKEYS,
            Arg::block("data", &[KEY, Arg::string("value")]).multiple(),
            EXISTENCE,
            Arg::one_of("expiration", &[EX, PX, EXAT, PXAT, Arg::word("KEEPTTL")]).optional(),
        ]),
];

/// `MGET key [key ...]`; keys of another type count as missing.
fn mget(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.reply().array(args.len() - 1);
    ctx.each_key(args, 1..args.len(), |ctx, i, hash| {
        if reply_value(ctx, args.at(i), hash).is_err() {
            ctx.reply().null();
        }
    });
    Ok(())
}

/// `MSET key value [key value ...]`
fn mset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len().is_multiple_of(2) {
        return Err(ctx.arity_error());
    }
    put_pairs(ctx, args, 1, args.len(), Expiry::Clear);
    ctx.reply().ok();
    Ok(())
}

/// `MSETNX key value [key value ...]`
fn msetnx(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len().is_multiple_of(2) {
        return Err(ctx.arity_error());
    }
    let none_exists = (1..args.len()).step_by(2).all(|i| !exists(ctx, args, i));
    if none_exists {
        put_pairs(ctx, args, 1, args.len(), Expiry::Clear);
    }
    ctx.reply().int(none_exists.into());
    Ok(())
}

/// `MSETEX numkeys key value [key value ...] [NX | XX] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]`
fn msetex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let end = pairs_end(args)?;
    let options = Options::parse(ctx, args, end, Syntax::MSetEx)?;
    let until = options.until(ctx)?;
    let mut keys = (2..end).step_by(2);
    let condition_met = match options.condition {
        Some(Condition::Absent) => keys.all(|i| !exists(ctx, args, i)),
        Some(Condition::Present) => keys.all(|i| exists(ctx, args, i)),
        _ => true,
    };
    if condition_met {
        let expiry = options.expiry(until);
        put_pairs(ctx, args, 2, end, expiry);
        log_pairs(ctx, args, end, expiry);
    }
    ctx.reply().int(condition_met.into());
    Ok(())
}

/// Returns the index after the pairs of `MSETEX`, where its options begin.
fn pairs_end(args: Args<'_, '_>) -> Result<usize, Error> {
    let count = parse_int(args.at(1)).ok().and_then(|n| i32::try_from(n).ok()).filter(|n| *n > 0);
    let Some(count) = count else {
        return Err(Error::new("ERR invalid numkeys value or out of range"));
    };
    let end = 2 + count as usize * 2;
    if end > args.len() { Err(Error::SYNTAX) } else { Ok(end) }
}

fn exists(ctx: &mut Ctx<'_>, args: Args<'_, '_>, i: usize) -> bool {
    let hash = ctx.hash(args, i);
    ctx.exists(args.at(i), hash)
}

/// Sets the pairs in the arguments `from..end`.
fn put_pairs(ctx: &mut Ctx<'_>, args: Args<'_, '_>, from: usize, end: usize, expiry: Expiry) {
    ctx.each_key(args, (from..end).step_by(2), |ctx, i, hash| {
        put(ctx, args.at(i), hash, args.at(i + 1), expiry);
    });
}

/// Logs `MSETEX` as one `SET` for each pair, because older replicas do not have it.
fn log_pairs(ctx: &mut Ctx<'_>, args: Args<'_, '_>, end: usize, expiry: Expiry) {
    for i in (2..end).step_by(2) {
        super::log_value(ctx, args.at(i), args.at(i + 1), expiry);
    }
}
