//! Blocking commands: `BZPOPMIN`, `BZPOPMAX`, `BZMPOP`.

use super::END;
use super::pop::{End, pop_from_first, pop_members};
use crate::blocking::{self, Wait, WaitedType};
use crate::pop::MultiPop;
use crate::prelude::*;
use std::ops::Range;
use tanist_types::Mono;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("bzpopmin", -3, Family::SortedSet, bzpopmin, &[WRITE, BLOCKING, FAST])
        .keys(&[KeySpec::READ_DELETE.until(-2)])
        .since("5.0.0")
        .about(
            "Pops the member with the lowest score from the first non-empty sorted set; blocks while \
             all are empty.",
            "O(K + log N) for K keys and a set of N members",
        )
        .args(&[KEY.multiple(), Arg::double("timeout")])
        .history(&[("6.0.0", "The timeout can be a fraction.")]),
    TableEntry::new("bzpopmax", -3, Family::SortedSet, bzpopmax, &[WRITE, BLOCKING, FAST])
        .keys(&[KeySpec::READ_DELETE.until(-2)])
        .since("5.0.0")
        .about(
            "Pops the member with the highest score from the first non-empty sorted set; blocks while \
             all are empty.",
            "O(K + log N) for K keys and a set of N members",
        )
        .args(&[KEY.multiple(), Arg::double("timeout")])
        .history(&[("6.0.0", "The timeout can be a fraction.")]),
    TableEntry::new("bzmpop", -5, Family::SortedSet, bzmpop, &[WRITE, BLOCKING, MOVABLE_KEYS])
        .keys(&[KeySpec::READ_DELETE.at(2).counted()])
        .since("7.0.0")
        .about(
            "Pops members from the first non-empty sorted set; blocks while all are empty.",
            "O(K + M log N) for K keys and M members popped from a set of N",
        )
        .args(&[Arg::double("timeout"), NUMKEYS, KEY.multiple(), END, COUNT]),
];

/// `BZPOPMIN key [key ...] timeout`
fn bzpopmin(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    pop_or_wait(ctx, args, End::Min)
}

/// `BZPOPMAX key [key ...] timeout`
fn bzpopmax(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    pop_or_wait(ctx, args, End::Max)
}

fn pop_or_wait(ctx: &mut Ctx<'_>, args: Args<'_, '_>, end: End) -> Outcome {
    let last = args.len() - 1;
    let until = blocking::seconds(args.at(last), ctx.now)?;
    for at in 1..last {
        let key = args.at(at);
        let Some(popped) = pop_members(ctx, key, end, 1)? else { continue };
        ctx.effect(&[end.verb(), key]);
        let mut reply = ctx.reply();
        reply.array(1 + 2 * popped.len());
        reply.bulk(key);
        for (member, score) in &popped {
            reply.bulk(member);
            reply.double(*score);
        }
        return Ok(());
    }
    wait(ctx, args, 1..last, until);
    Ok(())
}

/// `BZMPOP timeout numkeys key [key ...] <MIN | MAX> [COUNT count]`
fn bzmpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let pop = MultiPop::parse(args, 2, End::parse)?;
    let until = blocking::seconds(args.at(1), ctx.now)?;
    if !pop_from_first(ctx, args, &pop)? {
        wait(ctx, args, pop.keys, until);
    }
    Ok(())
}

pub(super) fn wait(ctx: &mut Ctx<'_>, args: Args<'_, '_>, keys: Range<usize>, until: Option<Mono>) {
    let keys = keys.map(|at| args.at(at));
    ctx.block(
        args,
        keys,
        Wait {
            value_type: WaitedType::SortedSet,
            until,
            retry_at: None,
            wake_on_delete: false,
            rivals: None,
        },
    );
}
