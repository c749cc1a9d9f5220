//! `ZPOPMIN`, `ZPOPMAX`, `ZMPOP`.

use super::{END, Layout, begin_members, put_member};
use crate::entry::*;
use crate::{Ctx, Error, Outcome, TableEntry, parse_int};
use std::ops::Range;
use tanist_keyspace::Missing;
use tanist_keyspace::collections::{Collection, SortedSet};
use tanist_resp::{Args, Reply};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("zpopmin", -2, Family::SortedSet, zpopmin, &[WRITE, FAST])
        .keys(&[KeySpec::READ_DELETE])
        .since("5.0.0")
        .about("Pops the members with the lowest scores.", POP_COMPLEXITY)
        .args(&[KEY, Arg::integer("count").optional()]),
    TableEntry::new("zpopmax", -2, Family::SortedSet, zpopmax, &[WRITE, FAST])
        .keys(&[KeySpec::READ_DELETE])
        .since("5.0.0")
        .about("Pops the members with the highest scores.", POP_COMPLEXITY)
        .args(&[KEY, Arg::integer("count").optional()]),
    TableEntry::new("zmpop", -4, Family::SortedSet, zmpop, &[WRITE, MOVABLE_KEYS])
        .keys(&[KeySpec::READ_DELETE.counted()])
        .since("7.0.0")
        .about(
            "Pops members with the lowest or highest scores from the first non-empty sorted set.",
            "O(K + M log N) for K keys and M members popped from a set of N",
        )
        .args(&[NUMKEYS, KEY.multiple(), END, COUNT]),
];

const POP_COMPLEXITY: &str = "O(M log N) for M members popped from a set of N";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// Lowest scores.
    Min,
    /// Highest scores.
    Max,
}

impl End {
    fn event(self) -> &'static str {
        match self {
            End::Min => "zpopmin",
            End::Max => "zpopmax",
        }
    }

    /// The command that is logged.
    pub(super) fn verb(self) -> &'static [u8] {
        match self {
            End::Min => b"ZPOPMIN",
            End::Max => b"ZPOPMAX",
        }
    }
}

/// `ZPOPMIN key [count]`
fn zpopmin(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    zpop(ctx, args, End::Min)
}

/// `ZPOPMAX key [count]`
fn zpopmax(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    zpop(ctx, args, End::Max)
}

fn zpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>, end: End) -> Outcome {
    if args.len() > 3 {
        return Err(Error::SYNTAX);
    }
    let count = match args.get(2) {
        Some(text) => {
            let count = tanist_resp::number::parse_i64(text).and_then(|n| usize::try_from(n).ok());
            Some(count.ok_or(Error::fixed("ERR value is out of range, must be positive"))?)
        }
        None => None,
    };
    let popped = pop_members(ctx, args.at(1), end, count.unwrap_or(1))?;
    let mut reply = ctx.reply();
    match (&popped, count) {
        (None, _) => reply.array(0),
        // Without a count, the reply is a flat array in RESP3 too.
        (Some(popped), None) => {
            reply.array(2 * popped.len());
            for (member, score) in popped {
                reply.bulk(member);
                reply.double(*score);
            }
        }
        (Some(popped), Some(_)) => reply_pairs(&mut reply, popped),
    }
    Ok(())
}

fn reply_pairs(reply: &mut Reply<'_>, popped: &[(Vec<u8>, f64)]) {
    begin_members(reply, Layout::Pairs, popped.len());
    for (member, score) in popped {
        put_member(reply, Layout::Pairs, tanist_keyspace::collections::Value::Str(member), *score);
    }
}

/// A popped member and its score.
pub(super) type Popped = (Vec<u8>, f64);

/// Pops up to `count` members and reports the change; the caller logs it. Returns `None` if the key does not
/// exist.
pub(super) fn pop_members(
    ctx: &mut Ctx<'_>,
    key: &[u8],
    end: End,
    count: usize,
) -> Result<Option<Vec<Popped>>, Error> {
    let hash = ctx.data.hash(key);
    let edited = ctx.edit::<SortedSet, _>(key, hash, Missing::Leave, |set, _| {
        let count = count.min(set.len());
        let from = if end == End::Min { 0 } else { set.len() - count };
        let mut popped = Vec::with_capacity(count);
        set.remove_ranks(from, count, &mut |member, score| {
            popped.push((member.value().as_bytes(&mut itoa::Buffer::new()).to_vec(), score));
        });
        if end == End::Max {
            popped.reverse();
        }
        popped
    })?;
    let Some(edited) = edited else { return Ok(None) };
    if !edited.result.is_empty() {
        ctx.changed(key);
        ctx.event(b'z', end.event(), key);
        if edited.emptied {
            ctx.event(b'g', "del", key);
        }
    }
    Ok(Some(edited.result))
}

/// `ZMPOP numkeys key [key ...] <MIN | MAX> [COUNT count]`
fn zmpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (keys, end, count) = parse_mpop(args, 1)?;
    if !pop_from_first(ctx, args, keys, end, count)? {
        ctx.reply().null_array();
    }
    Ok(())
}

/// Pops up to `count` members from the first existing key and replies. Returns false if there is none.
pub(super) fn pop_from_first(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    keys: Range<usize>,
    end: End,
    count: usize,
) -> Result<bool, Error> {
    for at in keys {
        let key = args.at(at);
        let Some(popped) = pop_members(ctx, key, end, count)? else { continue };
        let mut digits = itoa::Buffer::new();
        ctx.effect(&[end.verb(), key, digits.format(popped.len()).as_bytes()]);
        let mut reply = ctx.reply();
        reply.array(2);
        reply.bulk(key);
        reply.array(popped.len());
        for (member, score) in &popped {
            reply.array(2);
            reply.bulk(member);
            reply.double(*score);
        }
        return Ok(true);
    }
    Ok(false)
}

/// Parses `ZMPOP`'s arguments, beginning with `numkeys` at argument `at`. Returns the argument indexes of the
/// keys, the end and the count.
pub(super) fn parse_mpop(args: Args<'_, '_>, at: usize) -> Result<(Range<usize>, End, usize), Error> {
    const NOT_ENOUGH: Error = Error::fixed("ERR numkeys should be greater than 0");
    let keys = parse_positive(args.at(at)).ok_or(NOT_ENOUGH)?;
    let first = at + 1;
    let end_index = first.checked_add(keys).ok_or(Error::SYNTAX)?;
    let word = args.get(end_index).ok_or(Error::SYNTAX)?;
    let end = match word {
        _ if word.eq_ignore_ascii_case(b"MIN") => End::Min,
        _ if word.eq_ignore_ascii_case(b"MAX") => End::Max,
        _ => return Err(Error::SYNTAX),
    };
    let count = match (args.get(end_index + 1), args.get(end_index + 2)) {
        (None, _) => 1,
        (Some(word), Some(text)) if word.eq_ignore_ascii_case(b"COUNT") => {
            parse_positive(text).ok_or(Error::fixed("ERR count should be greater than 0"))?
        }
        _ => return Err(Error::SYNTAX),
    };
    if args.len() > end_index + 3 {
        return Err(Error::SYNTAX);
    }
    Ok((first..end_index, end, count))
}

fn parse_positive(text: &[u8]) -> Option<usize> {
    parse_int(text).ok().and_then(|n| usize::try_from(n).ok()).filter(|n| *n > 0)
}
