//! `ZUNION`, `ZINTER`, `ZDIFF`, their `STORE` variants, and `ZINTERCARD`.

use super::span::parse_double;
use super::{Layout, WITHSCORES, begin_members, put_member, store};
use crate::entry::*;
use crate::{Ctx, Error, Outcome, TableEntry, parse_int};
use std::ops::Range;
use tanist_keyspace::ValueRef;
use tanist_keyspace::collections::{Collection, Set, SortedSet};
use tanist_resp::Args;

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
const AGGREGATE: Arg =
    Arg::one_of("aggregate", &[Arg::word("SUM"), Arg::word("MIN"), Arg::word("MAX")]).option("AGGREGATE");
const DIFF_COMPLEXITY: &str =
    "O(F * K + M log M) for K sets, the first of which has F members, and a result of M members";
const INTER_COMPLEXITY: &str = "O(S * K + M log M) for K sets, the smallest of which has S members, and a result of M \
    members";
const UNION_COMPLEXITY: &str = "O(T log M) for T members in all sets together and a result of M members";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Union,
    Intersection,
    Difference,
}

/// How the scores of a member in several sets are combined.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Aggregate {
    Sum,
    Min,
    Max,
}

impl Aggregate {
    fn combine_scores(self, a: f64, b: f64) -> f64 {
        match self {
            Aggregate::Sum => {
                let sum = a + b;
                // The sum of both infinities is 0, as in Redis.
                if sum.is_nan() { 0.0 } else { sum }
            }
            // A NaN is ignored; of equal scores the first is kept.
            Aggregate::Min if b < a => b,
            Aggregate::Max if b > a => b,
            Aggregate::Min | Aggregate::Max => a,
        }
    }
}

/// An input set. Members of plain sets have the score 1.
#[derive(Clone, Copy)]
enum Input<'a> {
    Missing,
    Scored(&'a SortedSet),
    Plain(&'a Set),
}

impl Input<'_> {
    fn len(&self) -> usize {
        match self {
            Input::Missing => 0,
            Input::Scored(set) => set.len(),
            Input::Plain(set) => set.len(),
        }
    }

    fn score(&self, member: &[u8]) -> Option<f64> {
        match self {
            Input::Missing => None,
            Input::Scored(set) => set.score(member),
            Input::Plain(set) => set.contains(member).then_some(1.0),
        }
    }

    /// Calls `visit` with each member until it returns false.
    fn walk(&self, visit: &mut dyn FnMut(&[u8], f64) -> bool) {
        let mut digits = itoa::Buffer::new();
        match self {
            Input::Missing => {}
            Input::Scored(set) => {
                set.walk(0, false, &mut |member, score| visit(member.value().as_bytes(&mut digits), score));
            }
            Input::Plain(set) => {
                for member in set.iter() {
                    if !visit(member.as_bytes(&mut digits), 1.0) {
                        return;
                    }
                }
            }
        }
    }
}

/// Arguments of a command: the keys (argument indexes), their weights, and how to treat scores.
struct Query {
    keys: Range<usize>,
    weights: Vec<f64>,
    aggregate: Aggregate,
    scores: bool,
}

/// Turns -0.0 into 0.0, because not all encodings preserve the sign.
fn unsigned_zero(score: f64) -> f64 {
    score + 0.0
}

impl Query {
    /// Parses the arguments, beginning with `numkeys` at argument `at`, and checks the types of the keys.
    fn parse(
        ctx: &mut Ctx<'_>,
        args: Args<'_, '_>,
        at: usize,
        operation: Operation,
        stores: bool,
    ) -> Result<Query, Error> {
        let keys = number_of_keys(ctx, args, at)?;
        let first = at + 1;
        check_types(ctx, args, first..first + keys)?;
        let mut weights = vec![1.0; keys];
        let (mut aggregate, mut scores) = (Aggregate::Sum, false);
        let mut i = first + keys;
        while let Some(word) = args.get(i) {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            let left = args.len() - i;
            if operation != Operation::Difference && left > keys && is(b"WEIGHTS") {
                for (n, weight) in weights.iter_mut().enumerate() {
                    *weight = parse_double(args.at(i + 1 + n))
                        .ok_or(Error::fixed("ERR weight value is not a float"))?;
                }
                i += keys + 1;
            } else if operation != Operation::Difference && left >= 2 && is(b"AGGREGATE") {
                let kind = args.at(i + 1);
                aggregate = match kind {
                    _ if kind.eq_ignore_ascii_case(b"SUM") => Aggregate::Sum,
                    _ if kind.eq_ignore_ascii_case(b"MIN") => Aggregate::Min,
                    _ if kind.eq_ignore_ascii_case(b"MAX") => Aggregate::Max,
                    _ => return Err(Error::SYNTAX),
                };
                i += 2;
            } else if !stores && is(b"WITHSCORES") {
                scores = true;
                i += 1;
            } else {
                return Err(Error::SYNTAX);
            }
        }
        Ok(Query { keys: first..first + keys, weights, aggregate, scores })
    }

    fn combine(&self, ctx: &Ctx<'_>, args: Args<'_, '_>, operation: Operation) -> SortedSet {
        let policy = ctx.data.policy();
        let inputs = self.keys.clone().map(|at| input(ctx, args.at(at)));
        let mut inputs: Vec<(Input<'_>, f64)> = inputs.zip(self.weights.iter().copied()).collect();
        let mut result = SortedSet::default();
        let aggregate = self.aggregate;
        let weighted = |score: f64, weight: f64| {
            let product = score * weight;
            if product.is_nan() { 0.0 } else { product }
        };
        // Smallest set first, as in Redis: rounding and infinities make sums depend on the order.
        if operation != Operation::Difference {
            inputs.sort_by_key(|(input, _)| input.len());
        }
        match operation {
            Operation::Union => {
                for (input, weight) in &inputs {
                    input.walk(&mut |member, score| {
                        let score = weighted(score, *weight);
                        let combined =
                            result.score(member).map_or(score, |old| aggregate.combine_scores(old, score));
                        result.set(member, unsigned_zero(combined), policy);
                        true
                    });
                }
            }
            Operation::Intersection => {
                if let Some(((smallest, weight), others)) = inputs.split_first() {
                    smallest.walk(&mut |member, score| {
                        let mut combined = weighted(score, *weight);
                        for (other, weight) in others {
                            let Some(score) = other.score(member) else { return true };
                            // As in Redis, infinity times zero stays NaN here.
                            combined = aggregate.combine_scores(combined, score * weight);
                        }
                        result.set(member, unsigned_zero(combined), policy);
                        true
                    });
                }
            }
            Operation::Difference => {
                if let Some(((first, _), others)) = inputs.split_first() {
                    first.walk(&mut |member, score| {
                        if others.iter().all(|(other, _)| other.score(member).is_none()) {
                            result.set(member, score, policy);
                        }
                        true
                    });
                }
            }
        }
        result
    }
}

/// Looks up all keys: deletes expired ones, counts hits and misses, and checks types.
fn check_types(ctx: &mut Ctx<'_>, args: Args<'_, '_>, keys: Range<usize>) -> Outcome {
    for at in keys {
        let hash = ctx.hash(args, at);
        ctx.read(args.at(at), hash, |found, _| match found.map(|entry| entry.value()) {
            None | Some(ValueRef::SortedSet(_) | ValueRef::Set(_)) => Ok(()),
            Some(_) => Err(Error::WRONG_TYPE),
        })?;
    }
    Ok(())
}

/// Returns the set at a key whose type has been checked.
fn input<'a>(ctx: &'a Ctx<'_>, key: &[u8]) -> Input<'a> {
    let hash = ctx.data.hash(key);
    let found = ctx.db().find_live(key, hash, ctx.expiry_now());
    match found.map(|entry| entry.value()) {
        Some(ValueRef::SortedSet(set)) => Input::Scored(set),
        Some(ValueRef::Set(set)) => Input::Plain(set),
        _ => Input::Missing,
    }
}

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
    Ok(())
}

/// `ZUNION numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES]`
fn zunion(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_result(ctx, args, Operation::Union)
}

/// `ZINTER numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES]`
fn zinter(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_result(ctx, args, Operation::Intersection)
}

/// `ZDIFF numkeys key [key ...] [WITHSCORES]`
fn zdiff(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_result(ctx, args, Operation::Difference)
}

/// `ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX]`
fn zunionstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    store_result(ctx, args, Operation::Union, "zunionstore")
}

/// `ZINTERSTORE destination numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX]`
fn zinterstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    store_result(ctx, args, Operation::Intersection, "zinterstore")
}

/// `ZDIFFSTORE destination numkeys key [key ...]`
fn zdiffstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    store_result(ctx, args, Operation::Difference, "zdiffstore")
}

/// Parses `numkeys` at argument `at` and checks that enough arguments follow.
fn number_of_keys(ctx: &Ctx<'_>, args: Args<'_, '_>, at: usize) -> Result<usize, Error> {
    let keys = usize::try_from(parse_int(args.at(at))?).ok().filter(|n| *n > 0).ok_or_else(|| {
        Error::new(format!("ERR at least 1 input key is needed for '{}' command", ctx.command.full_name))
    })?;
    if keys > args.len() - at - 1 { Err(Error::SYNTAX) } else { Ok(keys) }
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
