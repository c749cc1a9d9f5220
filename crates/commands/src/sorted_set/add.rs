//! `ZADD` and `ZINCRBY`.

use super::span::parse_double;
use crate::prelude::*;
use tanist_keyspace::collections::{EncodingPolicy, SortedSet};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("zadd", -4, Family::SortedSet, zadd, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::UPDATE])
        .prefetch_in_order(-1, OrderPrefetch::OwnAndNew)
        .about(
            "Adds members with scores, or updates the scores.",
            "O(log N) per member in a set of N members",
        )
        .args(&[
            KEY,
            EXISTENCE.since("3.0.2"),
            Arg::one_of("comparison", &[Arg::word("GT"), Arg::word("LT")]).optional().since("6.2.0"),
            Arg::flag("CH").named("change").since("3.0.2"),
            Arg::flag("INCR").named("increment").since("3.0.2"),
            Arg::block("data", &[Arg::double("score"), MEMBER]).multiple(),
        ])
        .history(&[
            ("2.4.0", "Takes several members."),
            ("3.0.2", "Takes `XX`, `NX`, `CH` and `INCR`."),
            ("6.2.0", "Takes `GT` and `LT`."),
        ]),
    TableEntry::new("zincrby", 4, Family::SortedSet, zincrby, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .prefetch_in_order(3, OrderPrefetch::Own)
        .about("Increments the score of a member.", "O(log N) for a set of N members")
        .args(&[KEY, Arg::integer("increment"), MEMBER]),
];

/// Options of `ZADD`.
#[derive(Clone, Copy, Default)]
struct Options {
    only_new: bool,
    only_old: bool,
    greater: bool,
    less: bool,
    count_changes: bool,
    add: bool,
}

/// Result for one member.
#[derive(Clone, Copy, PartialEq)]
enum Update {
    Skipped,
    Added(f64),
    Changed(f64),
    /// The score was already the same.
    Same(f64),
    NotANumber,
}

impl Options {
    /// Parses the options. Returns them and the index of the first score.
    fn parse(args: Args<'_, '_>) -> (Options, usize) {
        let mut o = Options::default();
        let mut i = 2;
        while let Some(word) = args.get(i) {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            match () {
                () if is(b"NX") => o.only_new = true,
                () if is(b"XX") => o.only_old = true,
                () if is(b"GT") => o.greater = true,
                () if is(b"LT") => o.less = true,
                () if is(b"CH") => o.count_changes = true,
                () if is(b"INCR") => o.add = true,
                () => break,
            }
            i += 1;
        }
        (o, i)
    }

    fn check(self, members: usize) -> Outcome {
        if self.only_new && self.only_old {
            return Err(Error::fixed("ERR XX and NX options at the same time are not compatible"));
        }
        if self.greater && self.less || self.only_new && (self.greater || self.less) {
            return Err(Error::fixed("ERR GT, LT, and/or NX options at the same time are not compatible"));
        }
        if self.add && members > 1 {
            return Err(Error::fixed("ERR INCR option supports a single increment-element pair"));
        }
        Ok(())
    }

    fn apply(self, set: &mut SortedSet, member: &[u8], score: f64, policy: &EncodingPolicy) -> Update {
        // Without conditions, the old score need not be read first.
        if !(self.only_new || self.only_old || self.greater || self.less || self.add) {
            return match set.set(member, score, policy) {
                None => Update::Added(score),
                Some(old) if old == score => Update::Same(old),
                Some(_) => Update::Changed(score),
            };
        }
        let Some(old) = set.score(member) else {
            if self.only_old {
                return Update::Skipped;
            }
            set.set(member, score, policy);
            return Update::Added(score);
        };
        if self.only_new {
            return Update::Skipped;
        }
        let new = if self.add { old + score } else { score };
        if new.is_nan() {
            return Update::NotANumber;
        }
        if self.less && new >= old || self.greater && new <= old {
            return Update::Skipped;
        }
        if new == old {
            return Update::Same(new);
        }
        set.set(member, new, policy);
        Update::Changed(new)
    }
}

/// `ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]`
pub(crate) fn zadd(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (options, first) = Options::parse(args);
    let rest = args.len() - first;
    if rest == 0 || !rest.is_multiple_of(2) {
        return Err(Error::SYNTAX);
    }
    options.check(rest / 2)?;
    add_scores(ctx, args, options, first)
}

/// `ZINCRBY key increment member`
fn zincrby(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    add_scores(ctx, args, Options { add: true, ..Options::default() }, 2)
}

fn add_scores(ctx: &mut Ctx<'_>, args: Args<'_, '_>, options: Options, first: usize) -> Outcome {
    // Check all scores before changing anything.
    for at in (first..args.len()).step_by(2) {
        parse_double(args.at(at)).ok_or(Error::NOT_A_FLOAT)?;
    }
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let missing = if options.only_old { Missing::Leave } else { Missing::Create };
    let (mut added, mut changed, mut last) = (0i64, 0i64, Update::Skipped);
    let max_len = (first + 1..args.len()).step_by(2).map(|at| args.at(at).len()).max().unwrap_or(0);
    ctx.edit::<SortedSet, _>(key, hash, missing, |set, policy| {
        set.maybe_convert((args.len() - first) / 2, max_len, policy);
        for at in (first..args.len()).step_by(2) {
            let score = parse_double(args.at(at)).unwrap_or_default();
            last = options.apply(set, args.at(at + 1), score, policy);
            match last {
                Update::Added(_) => added += 1,
                Update::Changed(_) => changed += 1,
                _ => {}
            }
        }
    })?;
    if last == Update::NotANumber {
        return Err(Error::fixed("ERR resulting score is not a number (NaN)"));
    }
    if added + changed > 0 {
        ctx.changed(key);
        ctx.event(b'z', if options.add { "zincr" } else { "zadd" }, key);
    }
    let mut reply = ctx.reply();
    match last {
        Update::Added(score) | Update::Changed(score) | Update::Same(score) if options.add => {
            reply.double(score)
        }
        _ if options.add => reply.null(),
        _ if options.count_changes => reply.int(added + changed),
        _ => reply.int(added),
    }
    Ok(())
}
