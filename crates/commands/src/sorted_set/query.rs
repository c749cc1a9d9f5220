//! Parses and computes unions, intersections and differences of sorted sets and sets.

use super::span::parse_double;
use crate::prelude::*;
use std::ops::Range;
use tanist_keyspace::collections::{Set, SortedSet};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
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
    /// The sum of the weights of the sets that have the member.
    Count,
}

impl Aggregate {
    fn combine_scores(self, a: f64, b: f64) -> f64 {
        match self {
            Aggregate::Sum | Aggregate::Count => {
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
pub(super) enum Input<'a> {
    Missing,
    Scored(&'a SortedSet),
    Plain(&'a Set),
}

impl Input<'_> {
    pub(super) fn len(&self) -> usize {
        match self {
            Input::Missing => 0,
            Input::Scored(set) => set.len(),
            Input::Plain(set) => set.len(),
        }
    }

    pub(super) fn score(&self, member: &[u8]) -> Option<f64> {
        match self {
            Input::Missing => None,
            Input::Scored(set) => set.score(member),
            Input::Plain(set) => set.contains(member).then_some(1.0),
        }
    }

    /// Calls `visit` with each member until it returns false.
    pub(super) fn walk(&self, visit: &mut dyn FnMut(&[u8], f64) -> bool) {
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
pub(super) struct Query {
    keys: Range<usize>,
    weights: Vec<f64>,
    aggregate: Aggregate,
    pub(super) scores: bool,
    /// One of its options is `AGGREGATE COUNT`, which older replicas do not have.
    pub(super) has_count: bool,
}

/// Turns -0.0 into 0.0, as a sorted set does.
fn unsigned_zero(score: f64) -> f64 {
    score + 0.0
}

impl Query {
    /// Parses the arguments, beginning with `numkeys` at argument `at`, and checks the types of the keys.
    pub(super) fn parse(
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
        let (mut aggregate, mut scores, mut has_count) = (Aggregate::Sum, false, false);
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
                    _ if kind.eq_ignore_ascii_case(b"COUNT") => Aggregate::Count,
                    _ => return Err(Error::SYNTAX),
                };
                has_count |= aggregate == Aggregate::Count;
                i += 2;
            } else if !stores && is(b"WITHSCORES") {
                scores = true;
                i += 1;
            } else {
                return Err(Error::SYNTAX);
            }
        }
        Ok(Query { keys: first..first + keys, weights, aggregate, scores, has_count })
    }

    pub(super) fn combine(&self, ctx: &Ctx<'_>, args: Args<'_, '_>, operation: Operation) -> SortedSet {
        let policy = ctx.data.policy();
        let inputs = self.keys.clone().map(|at| input(ctx, args.at(at)));
        let mut inputs: Vec<(Input<'_>, f64)> = inputs.zip(self.weights.iter().copied()).collect();
        let mut result = SortedSet::default();
        let aggregate = self.aggregate;
        let product =
            |score: f64, weight: f64| if aggregate == Aggregate::Count { weight } else { score * weight };
        let weighted = |score: f64, weight: f64| {
            let product = product(score, weight);
            if product.is_nan() { 0.0 } else { product }
        };
        // Smallest set first, as in Redis: rounding and infinities make sums depend on the order.
        if operation != Operation::Difference {
            inputs.sort_by_key(|(input, _)| input.len());
        }
        // All names, and the place of each with its score. They are inserted in order, which is fastest.
        let (mut names, mut found) = (Vec::new(), Vec::new());
        let mut add = |member: &[u8], score: f64| {
            found.push((score, names.len()..names.len() + member.len()));
            names.extend_from_slice(member);
        };
        match operation {
            Operation::Union if inputs.len() <= FEW_INPUTS => {
                for (at, (input, weight)) in inputs.iter().enumerate() {
                    input.walk(&mut |member, score| {
                        if inputs[..at].iter().all(|(earlier, _)| earlier.score(member).is_none()) {
                            let later = inputs[at + 1..]
                                .iter()
                                .filter_map(|(other, weight)| Some(weighted(other.score(member)?, *weight)));
                            let combine = |a, b| aggregate.combine_scores(a, b);
                            add(member, later.fold(weighted(score, *weight), combine));
                        }
                        true
                    });
                }
            }
            Operation::Union => {
                for (input, weight) in &inputs {
                    input.walk(&mut |member, score| {
                        let score = weighted(score, *weight);
                        let combined =
                            result.score(member).map_or(score, |old| aggregate.combine_scores(old, score));
                        result.set(member, combined, policy);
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
                            combined = aggregate.combine_scores(combined, product(score, *weight));
                        }
                        add(member, combined);
                        true
                    });
                }
            }
            Operation::Difference => {
                if let Some(((first, _), others)) = inputs.split_first() {
                    first.walk(&mut |member, score| {
                        if others.iter().all(|(other, _)| other.score(member).is_none()) {
                            add(member, score);
                        }
                        true
                    });
                }
            }
        }
        found.sort_by(|a, b| {
            unsigned_zero(a.0)
                .total_cmp(&unsigned_zero(b.0))
                .then_with(|| names[a.1.clone()].cmp(&names[b.1.clone()]))
        });
        result.reserve(found.len(), policy);
        for (score, name) in found {
            result.push_last(&names[name], score, policy);
        }
        result
    }
}

/// For a union of up to so many sets, each member is looked up in all of them.
const FEW_INPUTS: usize = 3;

/// Looks up all keys: deletes expired ones, counts hits and misses, and checks types.
pub(super) fn check_types(ctx: &mut Ctx<'_>, args: Args<'_, '_>, keys: Range<usize>) -> Outcome {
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
pub(super) fn input<'a>(ctx: &'a Ctx<'_>, key: &[u8]) -> Input<'a> {
    let hash = ctx.data.hash(key);
    let found = ctx.db().find_live(key, hash, ctx.expiry_now());
    match found.map(|entry| entry.value()) {
        Some(ValueRef::SortedSet(set)) => Input::Scored(set),
        Some(ValueRef::Set(set)) => Input::Plain(set),
        _ => Input::Missing,
    }
}

/// Parses `numkeys` at argument `at` and checks that enough arguments follow.
pub(super) fn number_of_keys(ctx: &Ctx<'_>, args: Args<'_, '_>, at: usize) -> Result<usize, Error> {
    let keys = usize::try_from(parse_int(args.at(at))?).ok().filter(|n| *n > 0).ok_or_else(|| {
        Error::new(format!("ERR at least 1 input key is needed for '{}' command", ctx.command.full_name))
    })?;
    if keys > args.len() - at - 1 { Err(Error::SYNTAX) } else { Ok(keys) }
}
