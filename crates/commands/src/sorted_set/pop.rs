//! `ZPOPMIN`, `ZPOPMAX`, `ZMPOP`.

use super::{END, Layout, begin_members, put_member};
use crate::pop::{MultiPop, parse_pop_count};
use crate::prelude::*;
use tanist_keyspace::collections::SortedSet;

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
    pub(super) fn parse(word: &[u8]) -> Result<End, Error> {
        keyword(word, [("MIN", End::Min), ("MAX", End::Max)])
    }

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
    let count = args.get(2).map(parse_pop_count).transpose()?;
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

/// Replies with pairs, also in RESP2.
pub(super) fn reply_nested(reply: &mut Reply<'_>, popped: &[Popped]) {
    reply.array(popped.len());
    for (member, score) in popped {
        reply.array(2);
        reply.bulk(member);
        reply.double(*score);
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
        ctx.report_emptied(key, edited.emptied);
    }
    Ok(Some(edited.result))
}

/// `ZMPOP numkeys key [key ...] <MIN | MAX> [COUNT count]`
fn zmpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if !pop_from_first(ctx, args, &MultiPop::parse(args, 1, End::parse)?)? {
        ctx.reply().null_array();
    }
    Ok(())
}

/// Pops up to `count` members from the first existing key and replies. Returns false if there is none.
pub(super) fn pop_from_first(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    pop: &MultiPop<End>,
) -> Result<bool, Error> {
    for at in pop.keys.clone() {
        let key = args.at(at);
        let Some(popped) = pop_members(ctx, key, pop.end, pop.count)? else { continue };
        let mut digits = itoa::Buffer::new();
        ctx.effect(&[pop.end.verb(), key, digits.format(popped.len()).as_bytes()]);
        let mut reply = ctx.reply();
        reply.array(2);
        reply.bulk(key);
        reply_nested(&mut reply, &popped);
        return Ok(true);
    }
    Ok(false)
}
