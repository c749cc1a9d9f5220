//! `ZUNION`, `ZINTER`, `ZDIFF`, their `STORE` variants, and `ZINTERCARD`.

use super::query::{Input, Operation, Query, check_types, input, number_of_keys};
use super::{Layout, WITHSCORES, begin_members, put_member, store};
use crate::prelude::*;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("zunion", -3, Family::SortedSet, zunion, &[READONLY, MOVABLE_KEYS])
        .keys(&[KeySpec::READ.counted()])
        .since("6.2.0")
        .about("Merges sorted sets and returns the result.", UNION_COMPLEXITY)
        .args(&[NUMKEYS, KEY.multiple(), WEIGHTS, AGGREGATE, WITHSCORES]),
    TableEntry::new("zinter", -3, Family::SortedSet, zinter, &[READONLY, MOVABLE_KEYS])
        .keys(&[KeySpec::READ.counted()])
        .since("6.2.0")
        .about("Returns the intersection of sorted sets.", INTER_COMPLEXITY)
        .args(&[NUMKEYS, KEY.multiple(), WEIGHTS, AGGREGATE, WITHSCORES]),
    TableEntry::new("zdiff", -3, Family::SortedSet, zdiff, &[READONLY, MOVABLE_KEYS])
        .keys(&[KeySpec::READ.counted()])
        .since("6.2.0")
        .about("Returns the difference of sorted sets.", DIFF_COMPLEXITY)
        .args(&[NUMKEYS, KEY.multiple(), WITHSCORES]),
    TableEntry::new("zunionstore", -4, Family::SortedSet, zunionstore, &[WRITE, DENYOOM, MOVABLE_KEYS])
        .keys(&[KeySpec::OVERWRITE, KeySpec::READ.at(2).counted()])
        .since("2.0.0")
        .about("Stores the union of sorted sets.", UNION_COMPLEXITY)
        .args(&[Arg::key("destination", 0), NUMKEYS, Arg::key("key", 1).multiple(), WEIGHTS, AGGREGATE]),
    TableEntry::new("zinterstore", -4, Family::SortedSet, zinterstore, &[WRITE, DENYOOM, MOVABLE_KEYS])
        .keys(&[KeySpec::OVERWRITE, KeySpec::READ.at(2).counted()])
        .since("2.0.0")
        .about("Stores the intersection of sorted sets.", INTER_COMPLEXITY)
        .args(&[Arg::key("destination", 0), NUMKEYS, Arg::key("key", 1).multiple(), WEIGHTS, AGGREGATE]),
    TableEntry::new("zdiffstore", -4, Family::SortedSet, zdiffstore, &[WRITE, DENYOOM, MOVABLE_KEYS])
        .keys(&[KeySpec::OVERWRITE, KeySpec::READ.at(2).counted()])
        .since("6.2.0")
        .about("Stores the difference of sorted sets.", DIFF_COMPLEXITY)
        .args(&[Arg::key("destination", 0), NUMKEYS, Arg::key("key", 1).multiple()]),
    TableEntry::new("zintercard", -3, Family::SortedSet, zintercard, &[READONLY, MOVABLE_KEYS])
        .keys(&[KeySpec::READ.counted()])
        .since("7.0.0")
        .about(
            "Counts the members of the intersection of sorted sets.",
            "O(S * K) for K sets, the smallest of which has S members",
        )
        .args(&[NUMKEYS, KEY.multiple(), Arg::integer("limit").option("LIMIT")]),
];

const WEIGHTS: Arg = Arg::integer("weight").option("WEIGHTS").multiple();
const AGGREGATE: Arg = Arg::one_of(
    "aggregate",
    &[Arg::word("SUM"), Arg::word("MIN"), Arg::word("MAX"), Arg::word("COUNT").since("8.8.0")],
)
.option("AGGREGATE");
const DIFF_COMPLEXITY: &str =
    "O(F * K + M log M) for K sets, the first of which has F members, and a result of M members";
const INTER_COMPLEXITY: &str = "O(S * K + M log M) for K sets, the smallest of which has S members, and a result of M \
    members";
const UNION_COMPLEXITY: &str = "O(T log M) for T members in all sets together and a result of M members";

fn reply_result(ctx: &mut Ctx<'_>, args: Args<'_, '_>, operation: Operation) -> Outcome {
    let query = Query::parse(ctx, args, 1, operation, false)?;
    let layout = if query.scores { Layout::Pairs } else { Layout::Members };
    let result = query.combine(ctx, args, operation);
    let mut reply = ctx.reply();
    begin_members(&mut reply, layout, result.len());
    result.walk(0, false, &mut |member, score| {
        put_member(&mut reply, layout, member.value(), score);
        true
    });
    Ok(())
}

fn store_result(ctx: &mut Ctx<'_>, args: Args<'_, '_>, operation: Operation, event: &'static str) -> Outcome {
    let query = Query::parse(ctx, args, 2, operation, true)?;
    let result = query.combine(ctx, args, operation);
    store(ctx, args.at(1), result, event);
    if ctx.changes.count > 0 && query.has_count {
        log_members(ctx, args.at(1));
    }
    Ok(())
}

/// Logs the commands that give `key` its present members.
fn log_members(ctx: &mut Ctx<'_>, key: &[u8]) {
    const MEMBERS_PER_COMMAND: usize = 1000;
    let mut words = Vec::new();
    input(ctx, key).walk(&mut |member, score| {
        words.extend([tanist_resp::double::format(score).as_bytes().to_vec(), member.to_vec()]);
        true
    });
    ctx.effect(&[b"DEL", key]);
    for some in words.chunks(2 * MEMBERS_PER_COMMAND) {
        ctx.effect(&Vec::from_iter([b"ZADD", key].into_iter().chain(some.iter().map(Vec::as_slice))));
    }
}

/// `ZUNION numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]`
fn zunion(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_result(ctx, args, Operation::Union)
}

/// `ZINTER numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]`
fn zinter(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_result(ctx, args, Operation::Intersection)
}

/// `ZDIFF numkeys key [key ...] [WITHSCORES]`
fn zdiff(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_result(ctx, args, Operation::Difference)
}

/// `ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX | COUNT]`
fn zunionstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    store_result(ctx, args, Operation::Union, "zunionstore")
}

/// `ZINTERSTORE destination numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX | COUNT]`
fn zinterstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    store_result(ctx, args, Operation::Intersection, "zinterstore")
}

/// `ZDIFFSTORE destination numkeys key [key ...]`
fn zdiffstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    store_result(ctx, args, Operation::Difference, "zdiffstore")
}

/// `ZINTERCARD numkeys key [key ...] [LIMIT limit]`
fn zintercard(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let keys = number_of_keys(ctx, args, 1)?;
    check_types(ctx, args, 2..2 + keys)?;
    let mut limit = usize::MAX;
    let mut i = 2 + keys;
    while let Some(word) = args.get(i) {
        let (true, Some(text)) = (word.eq_ignore_ascii_case(b"LIMIT"), args.get(i + 1)) else {
            return Err(Error::SYNTAX);
        };
        let max = usize::try_from(parse_int(text).unwrap_or(-1));
        let max = max.map_err(|_| Error::fixed("ERR LIMIT can't be negative"))?;
        limit = if max == 0 { usize::MAX } else { max };
        i += 2;
    }
    let mut inputs: Vec<Input<'_>> = (2..2 + keys).map(|at| input(ctx, args.at(at))).collect();
    inputs.sort_by_key(Input::len);
    let mut count = 0;
    if let Some((smallest, others)) = inputs.split_first() {
        smallest.walk(&mut |member, _| {
            count += usize::from(others.iter().all(|other| other.score(member).is_some()));
            count < limit
        });
    }
    ctx.reply().int(count as i64);
    Ok(())
}
