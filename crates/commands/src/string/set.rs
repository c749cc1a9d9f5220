//! `SET`, `SETEX`, `PSETEX`, `SETNX`, `DELIFEQ`.

use super::comparison::{Comparison, IFDEQ, IFDNE, IFNE};
use super::options::{Condition, Options, Syntax};
use super::{log_value, overwrite, put, reply_found, report_set, str_of, with_value};
use crate::lifetime::Unit;
use crate::prelude::*;
use std::ops::Range;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("set", -3, Family::String, set, &[WRITE, DENYOOM])
        .keys(&[KeySpec::new(KeyAccess::ReadWrite, &["access", "update", "variable_flags"])
            .notes("GET makes it a read as well")
            .depends_on_options(KeyBegin::Index(1), key_of_set)])
        .about("Sets the string at a key, optionally with an expiry or on a condition.", "O(1)")
        .args(&[
            KEY,
            Arg::string("value"),
            Arg::one_of(
                "condition",
                &[
                    Arg::word("NX").since("2.6.12"),
                    Arg::word("XX").since("2.6.12"),
                    Arg::string("comparison-value").after("IFEQ").since("8.1.0"),
                    IFNE.since("8.4.0"),
                    IFDEQ.since("8.4.0"),
                    IFDNE.since("8.4.0"),
                ],
            )
            .optional(),
            Arg::flag("GET").since("6.2.0"),
            Arg::one_of(
                "expiration",
                &[
                    EX.since("2.6.12"),
                    PX.since("2.6.12"),
                    EXAT.since("6.2.0"),
                    PXAT.since("6.2.0"),
                    Arg::word("KEEPTTL").since("6.0.0"),
                ],
            )
            .optional(),
        ])
        .history(&[
            ("2.6.12", "Takes `EX`, `PX`, `NX` and `XX`."),
            ("6.0.0", "Takes `KEEPTTL`."),
            ("6.2.0", "Takes `GET`, `EXAT` and `PXAT`."),
            ("7.0.0", "`NX` and `GET` can be combined."),
            ("8.1.0", "Takes `IFEQ`."),
        ]),
    TableEntry::new("setex", 4, Family::String, setex, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE])
        .since("2.0.0")
        .about("Sets a string with a time to live in seconds.", "O(1)")
        .args(&[KEY, Arg::integer("seconds"), Arg::string("value")]),
    TableEntry::new("psetex", 4, Family::String, psetex, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE])
        .since("2.6.0")
        .about("Sets a string with a time to live in milliseconds.", "O(1)")
        .args(&[KEY, Arg::integer("milliseconds"), Arg::string("value")]),
    TableEntry::new("setnx", 3, Family::String, setnx, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::CREATE])
        .about("Sets a string if the key does not exist.", "O(1)")
        .args(&[KEY, Arg::string("value")]),
    TableEntry::new("delifeq", 3, Family::String, delifeq, &[WRITE, FAST])
        .keys(&[KeySpec::REMOVE])
        .since("9.0.0")
        .about("Deletes a key if its value equals the given string.", "O(1)")
        .args(&[KEY, Arg::string("value")]),
];

/// `SET key value [NX | XX | IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] [GET]
/// [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]`
fn set(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let hash = ctx.hash(args, 1);
    if args.len() > 3 {
        return set_with_options(ctx, args, hash);
    }
    // Overwrites any value, even an expired one, with a single lookup.
    put(ctx, args.at(1), hash, args.at(2), Expiry::Clear);
    ctx.reply().ok();
    Ok(())
}

/// With `GET` or a comparison, `SET` also reads its key.
fn key_of_set(args: Args<'_, '_>) -> (Range<usize>, &'static KeySpec) {
    let reads =
        args.iter().skip(3).any(|a| a.eq_ignore_ascii_case(b"get") || Comparison::of_option(a).is_some());
    (1..2, if reads { &KeySpec::READ_UPDATE } else { &KeySpec::OVERWRITE })
}

fn set_with_options(ctx: &mut Ctx<'_>, args: Args<'_, '_>, hash: KeyHash) -> Outcome {
    let options = Options::parse(ctx, args, 3, Syntax::Set)?;
    let until = options.until(ctx)?;
    let (key, value) = (args.at(1), args.at(2));
    if options.get {
        reply_old_value(ctx, key, hash)?;
    }
    let already_expired = until.is_some_and(|at| ctx.is_already_expired(at));
    let expiry = options.expiry(until);
    let mut checked = Ok((true, false));
    if options.condition.is_some() || already_expired {
        let old = ctx.replaced(ctx.db_index(), key);
        with_value(ctx, value, |ctx, value| {
            ctx.update(key, hash, |found| {
                checked = condition_met(options.condition, found)
                    .map(|condition_met| (condition_met, found.is_some()));
                match checked {
                    Ok((true, _)) if !already_expired => Change::Set(value, expiry),
                    _ => Change::Leave,
                }
            })
        });
        if matches!(checked, Ok((true, _))) && !already_expired {
            ctx.report_replaced(ctx.db_index(), key, old);
        }
    } else {
        overwrite(ctx, key, hash, value, expiry);
    }
    let (condition_met, exists) = checked?;
    if condition_met && !already_expired {
        report_set(ctx, key, expiry);
        log_set(ctx, key, value, &options, until);
    } else if condition_met && exists {
        ctx.remove_expired(key, hash);
    }
    match (options.get, condition_met) {
        (true, _) => {}
        (false, true) => ctx.reply().ok(),
        (false, false) => ctx.reply().null(),
    }
    Ok(())
}

/// Replies with the old value for the `GET` option.
fn reply_old_value(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash) -> Outcome {
    ctx.read(key, hash, reply_found)
}

/// Whether the current value satisfies the condition.
fn condition_met(condition: Option<Condition<'_>>, found: Option<Entry<'_>>) -> Result<bool, Error> {
    Ok(match (condition, found) {
        (None, _) => true,
        (Some(Condition::Absent), found) => found.is_none(),
        (Some(Condition::Present), found) => found.is_some(),
        (Some(Condition::Value(comparison, argument)), found) => comparison.holds(found, argument)?,
    })
}

/// Logs a `SET` with options. `NX`, `XX` and `KEEPTTL` can be logged unchanged.
fn log_set(ctx: &mut Ctx<'_>, key: &[u8], value: &[u8], options: &Options<'_>, until: Option<UnixMs>) {
    // Older replicas do not have the comparisons, and none needs `GET`.
    if until.is_some() || options.get || matches!(options.condition, Some(Condition::Value(..))) {
        log_value(ctx, key, value, options.expiry(until));
    }
}

/// `SETEX key seconds value`
fn setex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    set_for(ctx, args, Unit::Secs)
}

/// `PSETEX key milliseconds value`
fn psetex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    set_for(ctx, args, Unit::Millis)
}

fn set_for(ctx: &mut Ctx<'_>, args: Args<'_, '_>, unit: Unit) -> Outcome {
    let at = unit.parse(ctx, args.at(2), 1)?;
    let (key, value, hash) = (args.at(1), args.at(3), ctx.hash(args, 1));
    put(ctx, key, hash, value, Expiry::At(at));
    log_value(ctx, key, value, Expiry::At(at));
    ctx.reply().ok();
    Ok(())
}

/// `SETNX key value`
fn setnx(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let mut absent = false;
    with_value(ctx, args.at(2), |ctx, value| {
        ctx.update(key, hash, |found| {
            absent = found.is_none();
            if absent { Change::Set(value, Expiry::Clear) } else { Change::Leave }
        })
    });
    if absent {
        report_set(ctx, key, Expiry::Clear);
    }
    ctx.reply().int(absent.into());
    Ok(())
}

/// `DELIFEQ key value`
fn delifeq(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let equal = match ctx.lookup(key, hash) {
        Some(entry) => str_of(entry)?.as_bytes(&mut itoa::Buffer::new()) == args.at(2),
        None => false,
    };
    if equal {
        ctx.db_mut().remove(key, hash);
        ctx.changed(key);
        ctx.event(b'g', "del", key);
        ctx.effect(&[b"DEL", key]);
    }
    ctx.reply().int(equal.into());
    Ok(())
}
