//! `LPOP`, `RPOP`, `LMPOP`.

use super::{END, parse_end, pop_command, reply_element, report_pop};
use crate::entry::*;
use crate::{Ctx, Error, Outcome, TableEntry, parse_int};
use tanist_keyspace::Missing;
use tanist_keyspace::collections::{Collection, End, List};
use tanist_resp::Args;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("lpop", -2, Family::List, lpop, &[WRITE, FAST])
        .keys(&[KeySpec::READ_DELETE])
        .about("Pops the first elements of a list.", "O(M) for M popped elements")
        .args(&[KEY, Arg::integer("count").optional().since("6.2.0")])
        .history(&[("6.2.0", "Takes a count.")]),
    TableEntry::new("rpop", -2, Family::List, rpop, &[WRITE, FAST])
        .keys(&[KeySpec::READ_DELETE])
        .about("Pops the last elements of a list.", "O(M) for M popped elements")
        .args(&[KEY, Arg::integer("count").optional().since("6.2.0")])
        .history(&[("6.2.0", "Takes a count.")]),
    TableEntry::new("lmpop", -4, Family::List, lmpop, &[WRITE, MOVABLE_KEYS])
        .keys(&[KeySpec::READ_DELETE.counted()])
        .since("7.0.0")
        .about("Pops elements from the first non-empty list.", "O(K + M) for K keys and M popped elements")
        .args(&[NUMKEYS, KEY.multiple(), END, COUNT]),
];

/// `LPOP key [parse_pop_count]`
fn lpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    pop(ctx, args, End::Front)
}

/// `RPOP key [parse_pop_count]`
fn rpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    pop(ctx, args, End::Back)
}

fn pop(ctx: &mut Ctx<'_>, args: Args<'_, '_>, end: End) -> Outcome {
    if args.len() > 3 {
        return Err(ctx.arity_error());
    }
    let count = args.get(2).map(parse_pop_count).transpose()?;
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx.edit_replying::<List, _>(key, hash, Missing::Leave, |list, policy, reply| {
        let Some(count) = count else {
            list.pop(end, policy, |element| reply_element(reply, element));
            return 1;
        };
        reply.array(count.min(list.len()));
        list.pop_many(end, count, policy, |element| reply_element(reply, element))
    })?;
    match edited {
        Some(edited) if edited.result > 0 => report_pop(ctx, key, end, edited.emptied),
        Some(_) => {}
        None if count.is_some() => ctx.reply().null_array(),
        None => ctx.reply().null(),
    }
    Ok(())
}

fn parse_pop_count(text: &[u8]) -> Result<usize, Error> {
    let count = parse_int(text).ok().and_then(|n| usize::try_from(n).ok());
    count.ok_or(Error::fixed("ERR value is out of range, must be positive"))
}

/// Arguments of `LMPOP` and `BLMPOP`.
#[derive(Clone, Copy)]
pub(super) struct MultiPop {
    first: usize,
    keys: usize,
    end: End,
    count: usize,
}

impl MultiPop {
    /// Parses `numkeys key [key ...] LEFT | RIGHT [COUNT parse_pop_count]` from argument `from`.
    pub(super) fn parse(args: Args<'_, '_>, from: usize) -> Result<MultiPop, Error> {
        let max = i64::try_from(args.len()).unwrap_or(i64::MAX);
        let keys = parse_positive(args.at(from)).ok_or(NO_KEYS)?;
        // `LEFT` or `RIGHT` must follow the keys.
        if keys >= max {
            return Err(Error::SYNTAX);
        }
        let (first, keys) = (from + 1, keys as usize);
        let mut multi_pop = MultiPop { first, keys, end: End::Front, count: 1 };
        multi_pop.end = parse_end(args.get(first + keys).ok_or(Error::SYNTAX)?)?;
        let mut i = first + keys + 1;
        let mut counted = false;
        while let Some(word) = args.get(i) {
            let value = args.get(i + 1).filter(|_| !counted && word.eq_ignore_ascii_case(b"COUNT"));
            let count = parse_positive(value.ok_or(Error::SYNTAX)?).ok_or(NO_COUNT)?;
            multi_pop.count = usize::try_from(count).unwrap_or(usize::MAX);
            counted = true;
            i += 2;
        }
        Ok(multi_pop)
    }

    pub(super) fn keys<'b>(self, args: Args<'_, 'b>) -> impl Iterator<Item = &'b [u8]> {
        (self.first..self.first + self.keys).map(move |i| args.at(i))
    }

    /// Pops from the first existing list and replies. Returns false if there is none.
    pub(super) fn pop(self, ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Result<bool, Error> {
        for i in self.first..self.first + self.keys {
            let (key, hash) = (args.at(i), ctx.hash(args, i));
            let popped = ctx.edit_replying::<List, _>(key, hash, Missing::Leave, |list, policy, reply| {
                reply.array(2);
                reply.bulk(key);
                reply.array(self.count.min(list.len()));
                list.pop_many(self.end, self.count, policy, |element| reply_element(reply, element))
            })?;
            if let Some(popped) = popped {
                report_pop(ctx, key, self.end, popped.emptied);
                let mut digits = itoa::Buffer::new();
                ctx.effect(&[pop_command(self.end), key, digits.format(popped.result).as_bytes()]);
                return Ok(true);
            }
        }
        Ok(false)
    }
}

const NO_KEYS: Error = Error::fixed("ERR numkeys should be greater than 0");
const NO_COUNT: Error = Error::fixed("ERR count should be greater than 0");

fn parse_positive(text: &[u8]) -> Option<i64> {
    parse_int(text).ok().filter(|&n| n > 0)
}

/// `LMPOP numkeys key [key ...] LEFT | RIGHT [COUNT parse_pop_count]`
fn lmpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if !MultiPop::parse(args, 1)?.pop(ctx, args)? {
        ctx.reply().null_array();
    }
    Ok(())
}
