//! `ZREM`, `ZREMRANGEBYRANK`, `ZREMRANGEBYSCORE`, `ZREMRANGEBYLEX`.

use super::span::{Span, log_ranks};
use crate::context::Ctx;
use crate::error::Outcome;
use tanist_keyspace::Missing;
use tanist_keyspace::collections::SortedSet;
use tanist_resp::Args;

/// `ZREM key member [member ...]`
pub(crate) fn zrem(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    remove(ctx, args, "zrem", |set| args.iter().skip(2).filter(|member| set.remove(member).is_some()).count())
}

/// `ZREMRANGEBYRANK key start stop`
pub(crate) fn zremrangebyrank(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let span = Span::ranks(args.at(2), args.at(3))?;
    remove(ctx, args, "zremrangebyrank", |set| remove_span(set, span))
}

/// `ZREMRANGEBYSCORE key min max`
pub(crate) fn zremrangebyscore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let span = Span::scores(args.at(2), args.at(3))?;
    remove(ctx, args, "zremrangebyscore", |set| remove_span(set, span))
}

/// `ZREMRANGEBYLEX key min max`
pub(crate) fn zremrangebylex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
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
        if emptied {
            ctx.event(b'g', "del", key);
        }
    }
    ctx.reply().int(count as i64);
    Ok(())
}
