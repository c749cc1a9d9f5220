//! List commands.

mod blocking;
mod bulk_move;
mod edit;
mod pop;
mod position;
mod push;
mod range;
mod transfer;

use crate::prelude::*;
use tanist_keyspace::collections::End;

pub(crate) const FILES: &[&[TableEntry]] = &[
    blocking::COMMANDS,
    bulk_move::COMMANDS,
    edit::COMMANDS,
    pop::COMMANDS,
    position::COMMANDS,
    push::COMMANDS,
    range::COMMANDS,
    transfer::COMMANDS,
];

const END: Arg = Arg::one_of("where", &[Arg::word("LEFT"), Arg::word("RIGHT")]);

/// Parses `LEFT` or `RIGHT`.
fn parse_end(word: &[u8]) -> Result<End, Error> {
    keyword(word, [("LEFT", End::Front), ("RIGHT", End::Back)])
}

/// Inverse of [`parse_end`].
fn end_name(end: End) -> &'static [u8] {
    match end {
        End::Front => b"LEFT",
        End::Back => b"RIGHT",
    }
}

/// Name of the command that is logged for a pop.
fn pop_command(end: End) -> &'static [u8] {
    match end {
        End::Front => b"LPOP",
        End::Back => b"RPOP",
    }
}

/// Marks `key` as changed by a pop and publishes the keyspace events.
fn report_pop(ctx: &mut Ctx<'_>, key: &[u8], end: End, emptied: bool) {
    ctx.changed(key);
    ctx.event(b'l', if end == End::Front { "lpop" } else { "rpop" }, key);
    ctx.report_emptied(key, emptied);
}

/// Marks `key` as changed by a push of `count` elements and publishes the keyspace event.
fn report_push(ctx: &mut Ctx<'_>, key: &[u8], end: End, count: usize) {
    ctx.changed_by(key, count);
    ctx.event(b'l', if end == End::Front { "lpush" } else { "rpush" }, key);
}
