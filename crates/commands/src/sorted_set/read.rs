//! Commands that read a sorted set: scores, ranks, counts, random members, scans.

use super::span::Span;
use super::{Layout, WITHSCORES, begin_members, put_member};
use crate::prelude::*;
use crate::scan_cursor::ScanCursor;
use crate::set::Picks;
use tanist_keyspace::collections::{Encoding, SortedSet};
use tanist_text::{double, glob};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("zcard", 2, Family::SortedSet, zcard, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .about("Counts the members of a sorted set.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("zscore", 3, Family::SortedSet, zscore, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .prefetch(2)
        .about("Returns the score of a member.", "O(1)")
        .args(&[KEY, MEMBER]),
    TableEntry::new("zmscore", -3, Family::SortedSet, zmscore, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .prefetch(2)
        .since("6.2.0")
        .about("Returns the scores of several members.", "O(N) for N members in the command")
        .args(&[KEY, MEMBER.multiple()]),
    TableEntry::new("zrank", -3, Family::SortedSet, zrank, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .prefetch_in_order(2, OrderPrefetch::Own)
        .since("2.0.0")
        .about("Returns the rank of a member, lowest score first.", "O(log(N))")
        .args(&[KEY, MEMBER, Arg::flag("WITHSCORE")])
        .history(&[("7.2.0", "Takes `WITHSCORE`.")]),
    TableEntry::new("zrevrank", -3, Family::SortedSet, zrevrank, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .prefetch_in_order(2, OrderPrefetch::Own)
        .since("2.0.0")
        .about("Returns the rank of a member, highest score first.", "O(log(N))")
        .args(&[KEY, MEMBER, Arg::flag("WITHSCORE")])
        .history(&[("7.2.0", "Takes `WITHSCORE`.")]),
    TableEntry::new("zcount", 4, Family::SortedSet, zcount, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("2.0.0")
        .about("Counts the members in a range of scores.", COUNT_COMPLEXITY)
        .args(&[KEY, Arg::double("min"), Arg::double("max")]),
    TableEntry::new("zlexcount", 4, Family::SortedSet, zlexcount, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("2.8.9")
        .about("Counts the members in a lexicographical range.", COUNT_COMPLEXITY)
        .args(&[KEY, Arg::string("min"), Arg::string("max")]),
    TableEntry::new("zrandmember", -2, Family::SortedSet, zrandmember, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("6.2.0")
        .about("Returns random members of a sorted set.", "O(M) for M members in the reply")
        .tips(NONDETERMINISTIC)
        .args(&[KEY, Arg::block("options", &[Arg::integer("count"), WITHSCORES]).optional()]),
    TableEntry::new("zscan", -3, Family::SortedSet, zscan, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("2.8.0")
        .about(
            "Lists a sorted set's members and scores, a page at a time.",
            "O(1) per call with a fixed COUNT; visiting all N members takes O(N)",
        )
        .tips(NONDETERMINISTIC)
        .args(&[KEY, Arg::integer("cursor"), MATCH, COUNT, Arg::flag("NOSCORES")])
        .history(&[("8.0.0", "Takes `NOSCORES`.")]),
];

const COUNT_COMPLEXITY: &str = "O(log N) for a set of N members, whatever the size of the range";

/// `ZCARD key`
fn zcard(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view::<SortedSet, _>(args, 1, |set, reply| {
        reply.int(set.map_or(0, |set| set.len() as i64));
    })
}

/// `ZSCORE key member`
fn zscore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view::<SortedSet, _>(args, 1, |set, reply| match set.and_then(|set| set.score(args.at(2))) {
        Some(score) => reply.double(score),
        None => reply.null(),
    })
}

/// `ZMSCORE key member [member ...]`
fn zmscore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view::<SortedSet, _>(args, 1, |set, reply| {
        reply.array(args.len() - 2);
        for member in args.iter().skip(2) {
            match set.and_then(|set| set.score(member)) {
                Some(score) => reply.double(score),
                None => reply.null(),
            }
        }
    })
}

/// `ZRANK key member [WITHSCORE]`
fn zrank(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    rank(ctx, args, false)
}

/// `ZREVRANK key member [WITHSCORE]`
fn zrevrank(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    rank(ctx, args, true)
}

fn rank(ctx: &mut Ctx<'_>, args: Args<'_, '_>, reverse: bool) -> Outcome {
    let with_score = match args.get(3) {
        None => false,
        Some(_) if args.len() > 4 => return Err(ctx.arity_error()),
        Some(word) if word.eq_ignore_ascii_case(b"WITHSCORE") => true,
        Some(_) => return Err(Error::SYNTAX),
    };
    ctx.view::<SortedSet, _>(args, 1, |set, reply| {
        let found = set.and_then(|set| Some((set.len(), set.rank(args.at(2))?)));
        let Some((len, (rank, score))) = found else {
            if with_score {
                reply.null_array();
            } else {
                reply.null();
            }
            return;
        };
        let rank = if reverse { len - 1 - rank } else { rank };
        if with_score {
            reply.array(2);
        }
        reply.int(rank as i64);
        if with_score {
            reply.double(score);
        }
    })
}

/// `ZCOUNT key min max`
fn zcount(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let span = Span::scores(args.at(2), args.at(3))?;
    count(ctx, args, span)
}

/// `ZLEXCOUNT key min max`
fn zlexcount(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let span = Span::lex(args.at(2), args.at(3))?;
    count(ctx, args, span)
}

fn count(ctx: &mut Ctx<'_>, args: Args<'_, '_>, span: Span<'_>) -> Outcome {
    ctx.view::<SortedSet, _>(args, 1, |set, reply| {
        reply.int(set.map_or(0, |set| span.of(set, false).len() as i64));
    })
}

/// `ZRANDMEMBER key [count [WITHSCORES]]`
fn zrandmember(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut rng = ctx.rng.clone();
    if args.len() == 2 {
        let result =
            ctx.view::<SortedSet, _>(args, 1, |set, reply| match set.and_then(|set| set.random(&mut rng)) {
                Some((member, _)) => reply_element(reply, member.value()),
                None => reply.null(),
            });
        *ctx.rng = rng;
        return result;
    }
    let count = parse_int(args.at(2))?;
    let layout = match args.get(3) {
        None => Layout::Members,
        Some(word) if args.len() == 4 && word.eq_ignore_ascii_case(b"WITHSCORES") => Layout::Pairs,
        Some(_) => return Err(Error::SYNTAX),
    };

    /// Fewer members than one in this many are looked up by their ranks.
    const FEW: usize = 32;
    if layout == Layout::Pairs && count != i64::MIN {
        Picks::check_pairs(args, 2)?;
    }
    let bound = ctx.reply_bound();
    Picks::parse(args, 2, bound)?;
    let result = ctx.view::<SortedSet, _>(args, 1, |set, reply| {
        let Some(set) = set else { return reply.array(0) };
        let needed = count.unsigned_abs() as usize;
        if count < 0 {
            begin_members(reply, layout, needed);
            for _ in 0..needed {
                if reply.position() >= bound {
                    break;
                }
                if let Some((member, score)) = set.random(&mut rng) {
                    put_member(reply, layout, member.value(), score);
                }
            }
            return;
        }
        // Selection sampling: take each member with the probability `needed / left`.
        let (mut needed, mut left) = (needed.min(set.len()), set.len());
        begin_members(reply, layout, needed);
        if needed == 0 {
            return;
        }
        if needed < left / FEW {
            let mut ranks = std::collections::BTreeSet::new();
            while ranks.len() < needed {
                let rank = rng.below(left as u64) as usize;
                if ranks.insert(rank) {
                    set.walk(rank, false, &mut |member, score| {
                        put_member(reply, layout, member.value(), score);
                        false
                    });
                }
            }
            return;
        }
        set.walk(0, false, &mut |member, score| {
            if rng.below(left as u64) < needed as u64 {
                put_member(reply, layout, member.value(), score);
                needed -= 1;
            }
            left -= 1;
            needed > 0
        });
    });
    *ctx.rng = rng;
    result
}

/// `ZSCAN key cursor [MATCH pattern] [COUNT count] [NOSCORES]`
fn zscan(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let cursor = ScanCursor::parse(args.at(2), ctx.data)?;
    ctx.view::<SortedSet, _>(args, 1, |set, reply| {
        let Some(set) = set else {
            reply.array(2);
            reply.bulk(b"0");
            reply.array(0);
            return Ok(());
        };
        // As in Redis, the options are not checked if the key is missing.
        let (pattern, count, scores) = scan_options(args)?;
        reply.array(2);
        let mut found: Vec<u8> = Vec::new();
        let mut elements = 0;
        let mut part = tanist_resp::Reply::new(&mut found, reply.proto());
        let mut digits = itoa::Buffer::new();
        let next = cursor.advance(count, |position, count| {
            set.scan(position, count, &mut |member, score| {
                let name = member.value().as_bytes(&mut digits);
                if pattern.is_none_or(|p| p == b"*" || glob::matches(p, name)) {
                    part.bulk(name);
                    elements += 1;
                    if scores {
                        // As in Redis, scores of large sets have a different number format.
                        match set.encoding() {
                            Encoding::Skiplist => part.bulk(double::seventeen_digits(score).as_bytes()),
                            _ => part.bulk(double::format(score).as_bytes()),
                        }
                        elements += 1;
                    }
                }
            })
        });
        reply.bulk(itoa::Buffer::new().format(next).as_bytes());
        reply.array(elements);
        reply.raw(&found);
        Ok(())
    })?
}

/// Parses the pattern, the count, and whether to return scores.
fn scan_options<'b>(args: Args<'_, 'b>) -> Result<(Option<&'b [u8]>, usize, bool), Error> {
    let (mut pattern, mut count, mut scores) = (None, 10, true);
    let mut i = 3;
    while let Some(word) = args.get(i) {
        let value = args.get(i + 1);
        if word.eq_ignore_ascii_case(b"NOSCORES") {
            scores = false;
            i += 1;
            continue;
        }
        let value = value.ok_or(Error::SYNTAX)?;
        if word.eq_ignore_ascii_case(b"COUNT") {
            count = usize::try_from(parse_int(value)?).ok().filter(|n| *n > 0).ok_or(Error::SYNTAX)?;
        } else if word.eq_ignore_ascii_case(b"MATCH") {
            pattern = Some(value);
        } else {
            return Err(Error::SYNTAX);
        }
        i += 2;
    }
    Ok((pattern, count, scores))
}
