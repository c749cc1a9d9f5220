//! `LMOVEM` and `BLMOVEM`. They are logged as pushes and pops, which all replicas have.

use super::transfer::Transfer;
use super::{END, pop_command, report_pop, report_push};
use crate::blocking::{self, Wait, WaitedType};
use crate::prelude::*;
use tanist_keyspace::collections::{End, List};

const KEYS: &[KeySpec] = &[KeySpec::READ_DELETE, KeySpec::INSERT.at(2)];
const COMPLEXITY: &str = "O(M) for M moved elements";
const AMOUNT: Arg = Arg::block(
    "how-many",
    &[
        Arg::one_of("mode", &[Arg::word("COUNT"), Arg::word("EXACTLY")]),
        Arg::integer("count"),
        Arg::one_of("ordering", &[Arg::word("OBO"), Arg::word("BULK")]),
    ],
)
.optional();
const SOURCE: Arg = Arg::key("source", 0);
const DESTINATION: Arg = Arg::key("destination", 1);

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("lmovem", -5, Family::List, lmovem, &[WRITE, DENYOOM])
        .keys(KEYS)
        .since("8.10.0")
        .about("Moves several elements from one list to another.", COMPLEXITY)
        .args(&[SOURCE, DESTINATION, END.named("wherefrom"), END.named("whereto"), AMOUNT]),
    TableEntry::new("blmovem", -6, Family::List, blmovem, &[WRITE, DENYOOM, BLOCKING])
        .keys(KEYS)
        .since("8.10.0")
        .about(
            "Moves several elements from one list to another; blocks while the source has too few.",
            COMPLEXITY,
        )
        .args(&[
            SOURCE,
            DESTINATION,
            END.named("wherefrom"),
            END.named("whereto"),
            Arg::double("timeout"),
            AMOUNT,
        ]),
];

#[derive(Clone, Copy)]
struct Amount {
    min: usize,
    max: usize,
    /// `BULK`: the elements keep their order, instead of being pushed as they are popped.
    keeps_order: bool,
}

impl Amount {
    /// Parses `[COUNT | EXACTLY count OBO | BULK]`.
    fn parse(words: Args<'_, '_>) -> Result<Amount, Error> {
        match words.len() {
            0 => Ok(Amount { min: 1, max: 1, keeps_order: true }),
            3 => {
                let is_exact = keyword(words.at(0), [("COUNT", false), ("EXACTLY", true)])?;
                let max = crate::pop::parse_positive_count(words.at(1))?;
                let keeps_order = keyword(words.at(2), [("OBO", false), ("BULK", true)])?;
                Ok(Amount { min: if is_exact { max } else { 1 }, max, keeps_order })
            }
            _ => Err(Error::SYNTAX),
        }
    }
}

/// `LMOVEM source destination LEFT | RIGHT LEFT | RIGHT [COUNT | EXACTLY count OBO | BULK]`
fn lmovem(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if !run(ctx, Transfer::parse(ctx, args)?, Amount::parse(args.skip(5))?)? {
        ctx.reply().null_array();
    }
    Ok(())
}

/// `BLMOVEM source destination LEFT | RIGHT LEFT | RIGHT timeout [COUNT | EXACTLY count OBO | BULK]`
fn blmovem(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (transfer, until) = (Transfer::parse(ctx, args)?, blocking::seconds(args.at(5), ctx.now)?);
    if !run(ctx, transfer, Amount::parse(args.skip(6))?)? {
        let wait =
            Wait { value_type: WaitedType::List, until, retry_at: None, wake_on_delete: false, rivals: None };
        ctx.block(args, std::iter::once(args.at(1)), wait);
    }
    Ok(())
}

/// Moves the elements, and replies with them in their new order. Returns false if the source has too few.
fn run(ctx: &mut Ctx<'_>, Transfer { from, to }: Transfer<'_>, amount: Amount) -> Result<bool, Error> {
    let ((source, source_hash, from_end), (destination, destination_hash, to_end)) = (from, to);
    if ctx.lookup_for_change::<List>(source, source_hash)?.is_none_or(|list| list.len() < amount.min) {
        return Ok(false);
    }
    ctx.lookup_for_change::<List>(destination, destination_hash)?;
    let expiry = ctx.db().find(destination, destination_hash).and_then(|entry| entry.expiry());
    let mut elements: Vec<Vec<u8>> = Vec::new();
    let popped = ctx.edit(source, source_hash, Missing::Leave, |list: &mut List, policy| {
        list.pop_many(from_end, amount.max, policy, |element| {
            elements.push(element.as_bytes(&mut itoa::Buffer::new()).to_vec())
        })
    })?;
    let is_emptied = popped.is_some_and(|popped| popped.emptied);
    if amount.keeps_order && from_end == to_end {
        elements.reverse();
    }
    ctx.edit(destination, destination_hash, Missing::Create, |list: &mut List, policy| {
        list.push(to_end, elements.iter().map(Vec::as_slice), policy);
    })?;
    ctx.effect(&[pop_command(from_end), source, elements.len().to_string().as_bytes()]);
    let push: &[u8] = if to_end == End::Front { b"LPUSH" } else { b"RPUSH" };
    ctx.effect(&Vec::from_iter([push, destination].into_iter().chain(elements.iter().map(Vec::as_slice))));
    // A list that is its own destination keeps its expiry, although it was empty in between.
    if let Some(at) = expiry.filter(|_| is_emptied && source == destination) {
        ctx.db_mut().set_expiry(destination, destination_hash, expiry);
        ctx.effect(&[b"PEXPIREAT", destination, at.0.to_string().as_bytes()]);
    }
    report_push(ctx, destination, to_end, elements.len());
    report_pop(ctx, source, from_end, is_emptied && source != destination);
    if to_end == End::Front {
        elements.reverse();
    }
    let mut reply = ctx.reply();
    reply.array(elements.len());
    elements.iter().for_each(|element| reply.bulk(element));
    Ok(true)
}
