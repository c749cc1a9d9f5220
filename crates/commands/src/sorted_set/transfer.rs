//! `ZMOVE`, `BZMOVE` and `ZMOVEMEMBER`. They are logged as `ZADD` and `ZREM`, which all replicas have.

use super::END;
use super::pop::{End, Popped};
use super::span::Span;
use crate::blocking;
use crate::pop::parse_positive_count;
use crate::prelude::*;
use std::collections::BTreeSet;
use std::ops::Range;
use tanist_keyspace::collections::SortedSet;
use tanist_resp::double;

const KEYS: &[KeySpec] = &[KeySpec::READ_DELETE, KeySpec::UPDATE.at(2)];
const COMPLEXITY: &str = "O(M log N) for M members moved between sets of N";
const SOURCE: Arg = Arg::key("source", 0);
const DESTINATION: Arg = Arg::key("destination", 1);
const BY_SCORE: Arg = Arg::block("range", &[Arg::double("min"), Arg::double("max")]).after("BYSCORE");

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("zmove", -4, Family::SortedSet, zmove, &[WRITE, DENYOOM])
        .keys(KEYS)
        .since("8.12.0")
        .about("Moves the members at one end or in a range of scores to another sorted set.", COMPLEXITY)
        .args(&[
            SOURCE,
            DESTINATION,
            Arg::one_of("where", &[Arg::word("MIN"), Arg::word("MAX"), BY_SCORE]),
            COUNT,
        ]),
    TableEntry::new("bzmove", -5, Family::SortedSet, bzmove, &[WRITE, DENYOOM, BLOCKING])
        .keys(KEYS)
        .since("8.12.0")
        .about(
            "Moves the members at one end to another sorted set; blocks while the source is empty.",
            COMPLEXITY,
        )
        .args(&[SOURCE, DESTINATION, END, Arg::double("timeout"), COUNT]),
    TableEntry::new("zmovemember", -6, Family::SortedSet, zmovemember, &[WRITE, DENYOOM])
        .keys(KEYS)
        .since("8.12.0")
        .about("Moves the named members to another sorted set.", COMPLEXITY)
        .args(&[
            SOURCE,
            DESTINATION,
            EXISTENCE,
            Arg::block("members", &[Arg::integer("nummembers"), MEMBER.multiple()]).after("MEMBERS"),
        ]),
];

/// Parses `[COUNT count]`.
fn count(words: Args<'_, '_>) -> Result<Option<usize>, Error> {
    match words.len() {
        0 => Ok(None),
        2 if words.at(0).eq_ignore_ascii_case(b"COUNT") => parse_positive_count(words.at(1)).map(Some),
        _ => Err(Error::SYNTAX),
    }
}

/// Returns up to `count` members of a range of ranks, from one end of it.
fn members(set: &SortedSet, ranks: Range<usize>, end: End, count: usize) -> Vec<Popped> {
    let (mut found, count) = (Vec::new(), count.min(ranks.len()));
    if count > 0 {
        set.walk(
            if end == End::Min { ranks.start } else { ranks.end - 1 },
            end == End::Max,
            &mut |member, score| {
                found.push((member.value().as_bytes(&mut itoa::Buffer::new()).to_vec(), score));
                found.len() < count
            },
        );
    }
    found
}

/// `ZMOVE source destination MIN | MAX | BYSCORE min max [COUNT count]`
fn zmove(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (span, end, count) = if args.at(3).eq_ignore_ascii_case(b"BYSCORE") && args.len() >= 6 {
        (Span::scores(args.at(4), args.at(5))?, End::Min, count(args.skip(6))?.unwrap_or(usize::MAX))
    } else {
        (Span::Ranks(0, -1), End::parse(args.at(3))?, count(args.skip(4))?.unwrap_or(1))
    };
    transfer(ctx, args, |source, _| members(source, span.of(source, false), end, count))
}

/// `BZMOVE source destination MIN | MAX timeout [COUNT count]`
fn bzmove(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (end, until) = (End::parse(args.at(3))?, blocking::seconds(args.at(4), ctx.now)?);
    let count = count(args.skip(5))?.unwrap_or(1);
    if ctx.lookup_for_change::<SortedSet>(args.at(1), ctx.hash(args, 1))?.is_none() {
        super::blocking::wait(ctx, args, 1..2, until);
        return Ok(());
    }
    transfer(ctx, args, |source, _| members(source, 0..source.len(), end, count))
}

/// `ZMOVEMEMBER source destination [NX | XX] MEMBERS nummembers member [member ...]`
fn zmovemember(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let must_exist = keyword(args.at(3), [("NX", false), ("XX", true)]).ok();
    let words = args.skip(3 + usize::from(must_exist.is_some()));
    keyword(words.at(0), [("MEMBERS", ())])?;
    match parse_size(words.at(1)) {
        None | Some(0) => return Err(Error::fixed("ERR Number of members must be a positive integer")),
        Some(count) if count != words.len() - 2 => {
            return Err(Error::fixed("ERR Number of members must match the arguments"));
        }
        Some(_) => {}
    }
    transfer(ctx, args, |source, destination| {
        let exists = |member: &[u8]| destination.is_some_and(|set| set.score(member).is_some());
        let mut seen = BTreeSet::new();
        let chosen = words
            .skip(2)
            .iter()
            .filter(|member| must_exist.is_none_or(|must| must == exists(member)) && seen.insert(*member));
        chosen.filter_map(|member| Some((member.to_vec(), source.score(member)?))).collect()
    })
}

/// Moves the members that `choose` returns for the source and the destination, and replies with them.
fn transfer(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    choose: impl FnOnce(&SortedSet, Option<&SortedSet>) -> Vec<Popped>,
) -> Outcome {
    let keys @ [(source, source_hash), (destination, destination_hash)] =
        [1, 2].map(|i| (args.at(i), ctx.hash(args, i)));
    for (key, hash) in keys {
        ctx.lookup_for_change::<SortedSet>(key, hash)?;
    }
    let [from, to] =
        keys.map(|(key, hash)| typed::<SortedSet>(ctx.db().find_live(key, hash, ctx.expiry_now())?).ok());
    let moved = from.filter(|_| source != destination).map_or_else(Vec::new, |from| choose(from, to));
    if moved.is_empty() {
        ctx.reply().null_array();
        return Ok(());
    }
    let removed = ctx.edit(source, source_hash, Missing::Leave, |set: &mut SortedSet, _| {
        moved.iter().for_each(|(member, _)| _ = set.remove(member));
    })?;
    ctx.edit(destination, destination_hash, Missing::Create, |set: &mut SortedSet, policy| {
        moved.iter().for_each(|(member, score)| _ = set.set(member, *score, policy));
    })?;
    ctx.changed_by(source, moved.len());
    ctx.event(b'z', "zrem", source);
    ctx.report_emptied(source, removed.is_some_and(|removed| removed.emptied));
    ctx.changed_by(destination, moved.len());
    ctx.event(b'z', "zadd", destination);
    let names = || moved.iter().map(|(member, _)| member.as_slice());
    let scores = Vec::from_iter(moved.iter().map(|(_, score)| double::format(*score)));
    let pairs = scores.iter().zip(names()).flat_map(|(score, member)| [score.as_bytes(), member]);
    ctx.effect(&Vec::from_iter([b"ZREM", source].into_iter().chain(names())));
    ctx.effect(&Vec::from_iter([b"ZADD", destination].into_iter().chain(pairs)));
    super::pop::reply_nested(&mut ctx.reply(), &moved);
    Ok(())
}
