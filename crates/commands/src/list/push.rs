//! `LPUSH`, `RPUSH`, `LPUSHX`, `RPUSHX`.

use super::report_push;
use crate::prelude::*;
use tanist_keyspace::collections::{End, List};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("lpush", -3, Family::List, lpush, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::INSERT])
        .about("Prepends elements to a list.", "O(1) per element")
        .args(&[KEY, Arg::string("element").multiple()])
        .history(&[("2.4.0", "Takes several elements.")]),
    TableEntry::new("rpush", -3, Family::List, rpush, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::INSERT])
        .about("Appends elements to a list.", "O(1) per element")
        .args(&[KEY, Arg::string("element").multiple()])
        .history(&[("2.4.0", "Takes several elements.")]),
    TableEntry::new("lpushx", -3, Family::List, lpushx, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::INSERT])
        .since("2.2.0")
        .about("Prepends elements to a list if it exists.", "O(1) per element")
        .args(&[KEY, Arg::string("element").multiple()])
        .history(&[("4.0.0", "Takes several elements.")]),
    TableEntry::new("rpushx", -3, Family::List, rpushx, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::INSERT])
        .since("2.2.0")
        .about("Appends elements to a list if it exists.", "O(1) per element")
        .args(&[KEY, Arg::string("element").multiple()])
        .history(&[("4.0.0", "Takes several elements.")]),
];

/// `LPUSH key element [element ...]`
fn lpush(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    push(ctx, args, End::Front, Missing::Create)
}

/// `RPUSH key element [element ...]`
fn rpush(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    push(ctx, args, End::Back, Missing::Create)
}

/// `LPUSHX key element [element ...]`
fn lpushx(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    push(ctx, args, End::Front, Missing::Leave)
}

/// `RPUSHX key element [element ...]`
fn rpushx(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    push(ctx, args, End::Back, Missing::Leave)
}

fn push(ctx: &mut Ctx<'_>, args: Args<'_, '_>, end: End, missing: Missing) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx.edit::<List, _>(key, hash, missing, |list, policy| {
        list.push(end, args.skip(2).iter(), policy);
        list.len()
    })?;
    if edited.is_some() {
        report_push(ctx, key, end, args.len() - 2);
    }
    ctx.reply().int(edited.map_or(0, |edited| edited.result as i64));
    Ok(())
}
