//! `ZREM`, `ZREMRANGEBYRANK`, `ZREMRANGEBYSCORE`, `ZREMRANGEBYLEX`.

use super::span::{Span, log_ranks};
use crate::prelude::*;
use tanist_keyspace::collections::SortedSet;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("zrem", -3, Family::SortedSet, zrem, &[WRITE, FAST])
        .keys(&[KeySpec::DELETE])
        .prefetch_in_order(2, OrderPrefetch::Own)
        .about("Removes members from a sorted set.", REMOVAL_COMPLEXITY)
        .args(&[KEY, MEMBER.multiple()])
        .history(&[("2.4.0", "Takes several members.")]),
    TableEntry::new("zremrangebyrank", 4, Family::SortedSet, zremrangebyrank, &[WRITE])
        .keys(&[KeySpec::DELETE])
        .since("2.0.0")
        .about("Removes the members in a range of ranks.", REMOVAL_COMPLEXITY)
        .args(&[KEY, Arg::integer("start"), Arg::integer("stop")]),
    TableEntry::new("zremrangebyscore", 4, Family::SortedSet, zremrangebyscore, &[WRITE])
        .keys(&[KeySpec::DELETE])
        .about("Removes the members in a range of scores.", REMOVAL_COMPLEXITY)
        .args(&[KEY, Arg::double("min"), Arg::double("max")]),
    TableEntry::new("zremrangebylex", 4, Family::SortedSet, zremrangebylex, &[WRITE])
        .keys(&[KeySpec::DELETE])
        .since("2.8.9")
        .about("Removes the members in a lexicographical range.", REMOVAL_COMPLEXITY)
        .args(&[KEY, Arg::string("min"), Arg::string("max")]),
];

const REMOVAL_COMPLEXITY: &str = "O(M log N) for M members removed from a set of N";

/// `ZREM key member [member ...]`
fn zrem(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    remove(ctx, args, "zrem", |set| args.iter().skip(2).filter(|member| set.remove(member).is_some()).count())
}

/// `ZREMRANGEBYRANK key start stop`
fn zremrangebyrank(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let span = Span::ranks(args.at(2), args.at(3))?;
    remove(ctx, args, "zremrangebyrank", |set| remove_span(set, span))
}

/// `ZREMRANGEBYSCORE key min max`
fn zremrangebyscore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let span = Span::scores(args.at(2), args.at(3))?;
    remove(ctx, args, "zremrangebyscore", |set| remove_span(set, span))
}

/// `ZREMRANGEBYLEX key min max`
fn zremrangebylex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let span = Span::lex(args.at(2), args.at(3))?;
    let mut logged = 0..0;
    remove(ctx, args, "zremrangebylex", |set| {
        if span.depends_on_layout(set) {
            logged = span.of(set, false);
        }
        remove_span(set, span)
    })?;
    if !logged.is_empty() {
        log_ranks(ctx, &[b"ZREMRANGEBYRANK", args.at(1)], &logged);
    }
    Ok(())
}

fn remove_span(set: &mut SortedSet, span: Span<'_>) -> usize {
    let range = span.of(set, false);
    set.remove_ranks(range.start, range.len(), &mut |_, _| {});
    range.len()
}

/// Removes members with `remove_members`, which returns their number; reports and replies.
fn remove(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    event: &'static str,
    remove_members: impl FnOnce(&mut SortedSet) -> usize,
) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx.edit::<SortedSet, _>(key, hash, Missing::Leave, |set, _| remove_members(set))?;
    let (count, emptied) = edited.map_or((0, false), |edited| (edited.result, edited.emptied));
    if count > 0 {
        ctx.changed(key);
        ctx.event(b'z', event, key);
        ctx.report_emptied(key, emptied);
    }
    ctx.reply().int(count as i64);
    Ok(())
}
