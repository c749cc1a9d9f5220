//! `ZRANGE` and its older variants, `ZRANGESTORE`.

use super::span::{Span, log_ranks};
use super::{Layout, WITHSCORES, begin_members, put_member, store};
use crate::prelude::*;
use std::ops::Range;
use tanist_keyspace::collections::SortedSet;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("zrange", -4, Family::SortedSet, zrange, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns a range of members by rank, score or lexicographical order.", RANGE_COMPLEXITY)
        .args(&[
            KEY,
            Arg::string("start"),
            Arg::string("stop"),
            SORT_BY.since("6.2.0"),
            Arg::flag("REV").since("6.2.0"),
            LIMIT.since("6.2.0"),
            WITHSCORES,
        ])
        .history(&[("6.2.0", "Takes `REV`, `BYSCORE`, `BYLEX` and `LIMIT`.")]),
    TableEntry::new("zrevrange", -4, Family::SortedSet, zrevrange, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the members in a range of ranks, highest score first.", RANGE_COMPLEXITY)
        .args(&[KEY, Arg::integer("start"), Arg::integer("stop"), WITHSCORES]),
    TableEntry::new("zrangebyscore", -4, Family::SortedSet, zrangebyscore, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("1.0.5")
        .about("Returns the members in a range of scores.", RANGE_COMPLEXITY)
        .args(&[KEY, Arg::double("min"), Arg::double("max"), WITHSCORES.since("2.0.0"), LIMIT])
        .history(&[("2.0.0", "Takes `WITHSCORES`.")]),
    TableEntry::new("zrevrangebyscore", -4, Family::SortedSet, zrevrangebyscore, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("2.2.0")
        .about("Returns the members in a range of scores, highest first.", RANGE_COMPLEXITY)
        .args(&[KEY, Arg::double("max"), Arg::double("min"), WITHSCORES, LIMIT])
        .history(&[("2.1.6", "Takes exclusive ranges.")]),
    TableEntry::new("zrangebylex", -4, Family::SortedSet, zrangebylex, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("2.8.9")
        .about("Returns the members in a lexicographical range.", RANGE_COMPLEXITY)
        .args(&[KEY, Arg::string("min"), Arg::string("max"), LIMIT]),
    TableEntry::new("zrevrangebylex", -4, Family::SortedSet, zrevrangebylex, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("2.8.9")
        .about("Returns the members in a lexicographical range, in reverse order.", RANGE_COMPLEXITY)
        .args(&[KEY, Arg::string("max"), Arg::string("min"), LIMIT]),
    TableEntry::new("zrangestore", -5, Family::SortedSet, zrangestore, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE, KeySpec::READ.at(2)])
        .since("6.2.0")
        .about(
            "Stores a range of a sorted set at another key.",
            "O(log N + M log M) for M members copied from a set of N",
        )
        .args(&[
            Arg::key("dst", 0),
            Arg::key("src", 1),
            Arg::string("min"),
            Arg::string("max"),
            SORT_BY,
            Arg::flag("REV"),
            LIMIT,
        ]),
];

const SORT_BY: Arg = Arg::one_of("sortby", &[Arg::word("BYSCORE"), Arg::word("BYLEX")]).optional();
const RANGE_COMPLEXITY: &str = "O(log N + M) for a set of N members and M members in the reply";

/// What `start` and `stop` refer to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum By {
    Rank,
    Score,
    Lex,
}

/// Arguments of a range command.
struct Query<'b> {
    span: Span<'b>,
    reverse: bool,
    /// Offset and maximum count; a negative count means no limit.
    limit: Option<(i64, i64)>,
    scores: bool,
    /// `XX`: a missing key gives null.
    needs_key: bool,
}

/// What a range is selected for, which determines the allowed options.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Reply,
    /// Redis refuses a repeated option, and as a replica would skip the write.
    Store,
    /// The logs of earlier versions may have repeated options.
    Replay,
}

impl<'b> Query<'b> {
    /// Parses the arguments, with `start` and `stop` at argument `at`. If `by` or `direction` is `None`,
    /// options select it.
    fn parse(
        args: Args<'_, 'b>,
        at: usize,
        by: Option<By>,
        direction: Option<bool>,
        purpose: Purpose,
    ) -> Result<Query<'b>, Error> {
        let (mut kind, mut reverse) = (by.unwrap_or(By::Rank), direction.unwrap_or(false));
        let (mut limit, mut scores, mut needs_key) = (None, false, false);
        let (may_have_scores, may_repeat) = (purpose == Purpose::Reply, purpose != Purpose::Store);
        let mut i = at + 2;
        while let Some(word) = args.get(i) {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            let may_choose = by.is_none() && (may_repeat || kind == By::Rank);
            if may_have_scores && is(b"WITHSCORES") {
                scores = true;
            } else if purpose == Purpose::Reply && is(b"XX") {
                needs_key = true;
            } else if is(b"LIMIT") && args.len() - i > 2 {
                limit = Some((parse_int(args.at(i + 1))?, parse_int(args.at(i + 2))?));
                i += 2;
            } else if direction.is_none() && (may_repeat || !reverse) && is(b"REV") {
                reverse = true;
            } else if may_choose && is(b"BYLEX") {
                kind = By::Lex;
            } else if may_choose && is(b"BYSCORE") {
                kind = By::Score;
            } else {
                return Err(Error::SYNTAX);
            }
            i += 1;
        }
        // A count of -1 is the same as no limit.
        if limit.is_some_and(|(_, count)| count != -1) && kind == By::Rank {
            return Err(Error::fixed(
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
            ));
        }
        if scores && kind == By::Lex {
            return Err(Error::fixed("ERR syntax error, WITHSCORES not supported in combination with BYLEX"));
        }
        let (first, second) = (args.at(at), args.at(at + 1));
        // In reverse order, the maximum comes first.
        let (min, max) = if reverse { (second, first) } else { (first, second) };
        let span = match kind {
            By::Rank => Span::ranks(first, second)?,
            By::Score => Span::scores(min, max)?,
            By::Lex => Span::lex(min, max)?,
        };
        Ok(Query { span, reverse, limit, scores, needs_key })
    }

    /// Returns the selected ranks, counted from the lowest score.
    fn ranks(&self, set: &SortedSet) -> Range<usize> {
        let range = self.span.of(set, self.reverse);
        let limit = self.limit.filter(|_| !matches!(self.span, Span::Ranks(..)));
        let Some((offset, count)) = limit else { return range };
        let Ok(offset) = usize::try_from(offset) else { return 0..0 };
        let offset = offset.min(range.len());
        let count = usize::try_from(count).unwrap_or(usize::MAX).min(range.len() - offset);
        if self.reverse {
            let end = range.end - offset;
            end - count..end
        } else {
            range.start + offset..range.start + offset + count
        }
    }

    /// Calls `visit` with the selected members in the requested order.
    fn walk(
        &self,
        set: &SortedSet,
        range: Range<usize>,
        visit: &mut dyn FnMut(tanist_keyspace::collections::Value<'_>, f64),
    ) {
        let mut left = range.len();
        if left == 0 {
            return;
        }
        let from = if self.reverse { range.end - 1 } else { range.start };
        set.walk(from, self.reverse, &mut |member, score| {
            visit(member.value(), score);
            left -= 1;
            left > 0
        });
    }

    fn reply_members(&self, ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
        let layout = if self.scores { Layout::Pairs } else { Layout::Members };
        ctx.view::<SortedSet, _>(args, 1, |set, reply| {
            let Some(set) = set else {
                return if self.needs_key { reply.null_array() } else { reply.array(0) };
            };
            let range = self.ranks(set);
            begin_members(reply, layout, range.len());
            self.walk(set, range, &mut |member, score| put_member(reply, layout, member, score));
        })
    }
}

/// `ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]`
fn zrange(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    Query::parse(args, 2, None, None, Purpose::Reply)?.reply_members(ctx, args)
}

/// `ZREVRANGE key start stop [WITHSCORES]`
fn zrevrange(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    Query::parse(args, 2, Some(By::Rank), Some(true), Purpose::Reply)?.reply_members(ctx, args)
}

/// `ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]`
fn zrangebyscore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    Query::parse(args, 2, Some(By::Score), Some(false), Purpose::Reply)?.reply_members(ctx, args)
}

/// `ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]`
fn zrevrangebyscore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    Query::parse(args, 2, Some(By::Score), Some(true), Purpose::Reply)?.reply_members(ctx, args)
}

/// `ZRANGEBYLEX key min max [LIMIT offset count]`
fn zrangebylex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    Query::parse(args, 2, Some(By::Lex), Some(false), Purpose::Reply)?.reply_members(ctx, args)
}

/// `ZREVRANGEBYLEX key max min [LIMIT offset count]`
fn zrevrangebylex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    Query::parse(args, 2, Some(By::Lex), Some(true), Purpose::Reply)?.reply_members(ctx, args)
}

/// `ZRANGESTORE dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]`
fn zrangestore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let purpose = if ctx.caller.replays() { Purpose::Replay } else { Purpose::Store };
    let query = Query::parse(args, 3, None, None, purpose)?;
    let policy = *ctx.data.policy();
    let mut result = SortedSet::default();
    let logged = ctx.view::<SortedSet, _>(args, 2, |set, _| {
        let (set, mut digits) = (set?, itoa::Buffer::new());
        let ranks = query.ranks(set);
        result.reserve(ranks.len(), &policy);
        query.walk(set, ranks.clone(), &mut |member, score| {
            result.set(member.as_bytes(&mut digits), score, &policy);
        });
        query.span.depends_on_layout(set).then_some(ranks)
    })?;
    store(ctx, args.at(1), result, "zrangestore");
    match logged.filter(|_| ctx.changes.count > 0) {
        Some(ranks) if ranks.is_empty() => ctx.effect(&[b"DEL", args.at(1)]),
        Some(ranks) => log_ranks(ctx, &[b"ZRANGESTORE", args.at(1), args.at(2)], &ranks),
        None => {}
    }
    Ok(())
}
