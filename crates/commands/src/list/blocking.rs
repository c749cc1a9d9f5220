//! Blocking commands: `BLPOP`, `BRPOP`, `BLMPOP`, `BLMOVE`, `BRPOPLPUSH`.

use super::parse_end;
use super::transfer::Transfer;
use super::{END, end_name, pop_command, report_pop};
use crate::blocking::{self, Wait, WaitedType};
use crate::pop::MultiPop;
use crate::prelude::*;
use tanist_keyspace::collections::{End, List};
use tanist_types::Mono;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("blpop", -3, Family::List, blpop, &[WRITE, BLOCKING])
        .keys(&[KeySpec::READ_DELETE.until(-2)])
        .since("2.0.0")
        .about(
            "Pops the first element of the first non-empty list; blocks while all are empty.",
            "O(K) for K keys",
        )
        .args(&[KEY.multiple(), Arg::double("timeout")])
        .history(&[("6.0.0", "The timeout can be a fraction.")]),
    TableEntry::new("brpop", -3, Family::List, brpop, &[WRITE, BLOCKING])
        .keys(&[KeySpec::READ_DELETE.until(-2)])
        .since("2.0.0")
        .about(
            "Pops the last element of the first non-empty list; blocks while all are empty.",
            "O(K) for K keys",
        )
        .args(&[KEY.multiple(), Arg::double("timeout")])
        .history(&[("6.0.0", "The timeout can be a fraction.")]),
    TableEntry::new("blmpop", -5, Family::List, blmpop, &[WRITE, BLOCKING, MOVABLE_KEYS])
        .keys(&[KeySpec::READ_DELETE.at(2).counted()])
        .since("7.0.0")
        .about(
            "Pops elements from the first non-empty list; blocks while all are empty.",
            "O(K + M) for K keys and M popped elements",
        )
        .args(&[Arg::double("timeout"), NUMKEYS, KEY.multiple(), END, COUNT]),
    TableEntry::new("blmove", 6, Family::List, blmove, &[WRITE, DENYOOM, BLOCKING])
        .keys(&[KeySpec::READ_DELETE, KeySpec::INSERT.at(2)])
        .since("6.2.0")
        .about("Moves an element from one list to another; blocks while the source is empty.", "O(1)")
        .args(&[
            Arg::key("source", 0),
            Arg::key("destination", 1),
            END.named("wherefrom"),
            END.named("whereto"),
            Arg::double("timeout"),
        ]),
    TableEntry::new("brpoplpush", 4, Family::List, brpoplpush, &[WRITE, DENYOOM, BLOCKING])
        .keys(&[KeySpec::READ_DELETE, KeySpec::INSERT.at(2)])
        .since("2.2.0")
        .about(
            "Moves the last element of a list to the front of another; blocks while the source is empty.",
            "O(1)",
        )
        .args(&[Arg::key("source", 0), Arg::key("destination", 1), Arg::double("timeout")])
        .history(&[("6.0.0", "The timeout can be a fraction.")]),
];

/// `BLPOP key [key ...] timeout`
fn blpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    pop_or_wait(ctx, args, End::Front)
}

/// `BRPOP key [key ...] timeout`
fn brpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    pop_or_wait(ctx, args, End::Back)
}

fn pop_or_wait(ctx: &mut Ctx<'_>, args: Args<'_, '_>, end: End) -> Outcome {
    let last = args.len() - 1;
    let until = blocking::seconds(args.at(last), ctx.now)?;
    for i in 1..last {
        if pop_one(ctx, args, i, end)? {
            return Ok(());
        }
    }
    wait(ctx, args, (1..last).map(|i| args.at(i)), until);
    Ok(())
}

/// Pops an element from the list at argument `i` and replies with it and its key. Returns false if there is
/// no list.
fn pop_one(ctx: &mut Ctx<'_>, args: Args<'_, '_>, i: usize, end: End) -> Result<bool, Error> {
    let (key, hash) = (args.at(i), ctx.hash(args, i));
    let popped = ctx.edit_replying::<List, _>(key, hash, Missing::Leave, |list, policy, reply| {
        reply.array(2);
        reply.bulk(key);
        list.pop(end, policy, |element| reply_element(reply, element));
    })?;
    let Some(popped) = popped else { return Ok(false) };
    report_pop(ctx, key, end, popped.emptied);
    ctx.effect(&[pop_command(end), key]);
    Ok(true)
}

/// `BLMPOP timeout numkeys key [key ...] LEFT | RIGHT [COUNT count]`
fn blmpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let multi_pop = MultiPop::parse(args, 2, parse_end)?;
    let until = blocking::seconds(args.at(1), ctx.now)?;
    if !multi_pop.pop(ctx, args)? {
        wait(ctx, args, multi_pop.keys.map(|i| args.at(i)), until);
    }
    Ok(())
}

/// `BLMOVE source destination LEFT | RIGHT LEFT | RIGHT timeout`
fn blmove(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let transfer = Transfer::parse(ctx, args)?;
    let until = blocking::seconds(args.at(5), ctx.now)?;
    let (from, to) = (end_name(transfer.from.2), end_name(transfer.to.2));
    move_or_wait(ctx, args, transfer, &[b"LMOVE", args.at(1), args.at(2), from, to], until)
}

/// `BRPOPLPUSH source destination timeout`
fn brpoplpush(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let until = blocking::seconds(args.at(3), ctx.now)?;
    let transfer = Transfer::new(ctx, args, End::Back, End::Front);
    move_or_wait(ctx, args, transfer, &[b"RPOPLPUSH", args.at(1), args.at(2)], until)
}

fn move_or_wait(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    transfer: Transfer<'_>,
    effect: &[&[u8]],
    until: Option<Mono>,
) -> Outcome {
    if transfer.run(ctx)? {
        ctx.effect(effect);
    } else if ctx.caller.in_transaction {
        ctx.reply().null();
    } else {
        wait(ctx, args, std::iter::once(args.at(1)), until);
    }
    Ok(())
}

fn wait<'k>(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    keys: impl Iterator<Item = &'k [u8]>,
    until: Option<Mono>,
) {
    ctx.block(
        args,
        keys,
        Wait { value_type: WaitedType::List, until, retry_at: None, wake_on_delete: false, rivals: None },
    );
}
