//! `LPOP`, `RPOP`, `LMPOP`.

use super::{END, parse_end, pop_command, report_pop};
use crate::pop::{MultiPop, parse_pop_count};
use crate::prelude::*;
use tanist_keyspace::collections::{End, List};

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

impl MultiPop<End> {
    /// Pops from the first existing list and replies. Returns false if there is none.
    pub(super) fn pop(&self, ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Result<bool, Error> {
        for i in self.keys.clone() {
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

/// `LMPOP numkeys key [key ...] LEFT | RIGHT [COUNT count]`
fn lmpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if !MultiPop::parse(args, 1, parse_end)?.pop(ctx, args)? {
        ctx.reply().null_array();
    }
    Ok(())
}
