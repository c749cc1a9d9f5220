//! `LMOVE` and `RPOPLPUSH`.

use super::{END, parse_end, report_push};
use crate::prelude::*;
use tanist_keyspace::Typed;
use tanist_keyspace::collections::{End, List};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("lmove", 5, Family::List, lmove, &[WRITE, DENYOOM])
        .keys(&[KeySpec::READ_DELETE, KeySpec::INSERT.at(2)])
        .since("6.2.0")
        .about("Moves an element from one list to another.", "O(1)")
        .args(&[
            Arg::key("source", 0),
            Arg::key("destination", 1),
            END.named("wherefrom"),
            END.named("whereto"),
        ]),
    TableEntry::new("rpoplpush", 3, Family::List, rpoplpush, &[WRITE, DENYOOM])
        .keys(&[KeySpec::READ_DELETE, KeySpec::INSERT.at(2)])
        .since("1.2.0")
        .about("Moves the last element of a list to the front of another.", "O(1)")
        .args(&[Arg::key("source", 0), Arg::key("destination", 1)]),
];

/// The source and the destination: key, hash, and end of the list.
#[derive(Clone, Copy)]
pub(super) struct Transfer<'b> {
    pub(super) from: (&'b [u8], KeyHash, End),
    pub(super) to: (&'b [u8], KeyHash, End),
}

impl<'b> Transfer<'b> {
    /// Moves from the list at argument 1 to the list at argument 2.
    pub(super) fn new(ctx: &Ctx<'_>, args: Args<'_, 'b>, from: End, to: End) -> Transfer<'b> {
        Transfer { from: (args.at(1), ctx.hash(args, 1), from), to: (args.at(2), ctx.hash(args, 2), to) }
    }

    /// [`Transfer::new`] with the ends from arguments 3 and 4.
    pub(super) fn parse(ctx: &Ctx<'_>, args: Args<'_, 'b>) -> Result<Transfer<'b>, Error> {
        Ok(Transfer::new(ctx, args, parse_end(args.at(3))?, parse_end(args.at(4))?))
    }

    /// Moves an element and replies with it. Returns false if the source does not exist. If one of the keys
    /// has another type, nothing changes.
    pub(super) fn run(self, ctx: &mut Ctx<'_>) -> Result<bool, Error> {
        let (from, from_hash, from_end) = self.from;
        let (to, to_hash, to_end) = self.to;
        match ctx.lookup(from, from_hash).map(|entry| List::of(entry.value()).is_some()) {
            None => return Ok(false),
            Some(false) => return Err(Error::WRONG_TYPE),
            Some(true) => {}
        }
        if ctx.lookup(to, to_hash).is_some_and(|entry| List::of(entry.value()).is_none()) {
            return Err(Error::WRONG_TYPE);
        }
        let mut element = Vec::new();
        let emptied = if from == to {
            ctx.edit::<List, _>(from, from_hash, Missing::Leave, |list, policy| {
                element = list.rotate(from_end, to_end, policy).unwrap_or_default();
            })?;
            false
        } else {
            let popped = ctx.edit::<List, _>(from, from_hash, Missing::Leave, |list, policy| {
                list.pop(from_end, policy, |popped| popped.write_to(&mut element));
            })?;
            ctx.edit::<List, _>(to, to_hash, Missing::Create, |list, policy| {
                list.push(to_end, std::iter::once(element.as_slice()), policy);
            })?;
            popped.is_some_and(|popped| popped.emptied)
        };
        report_push(ctx, to, to_end, 1);
        // Counts as one change, although two keys are affected.
        ctx.notify_change(ctx.db_index(), from);
        ctx.event(b'l', if from_end == End::Front { "lpop" } else { "rpop" }, from);
        ctx.report_emptied(from, emptied);
        ctx.reply().bulk(&element);
        Ok(true)
    }
}

/// `LMOVE source destination LEFT | RIGHT LEFT | RIGHT`
fn lmove(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let transfer = Transfer::parse(ctx, args)?;
    run_or_null(ctx, transfer)
}

/// `RPOPLPUSH source destination`
fn rpoplpush(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let transfer = Transfer::new(ctx, args, End::Back, End::Front);
    run_or_null(ctx, transfer)
}

fn run_or_null(ctx: &mut Ctx<'_>, transfer: Transfer<'_>) -> Outcome {
    if !transfer.run(ctx)? {
        ctx.reply().null();
    }
    Ok(())
}
