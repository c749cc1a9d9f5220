//! Hash commands.
//!
//! Expired fields are hidden from reads and count as missing for writes. They are deleted by the active
//! expire cycle (the node's `memory::field_expiry`) or overwritten; with quorum commit also when a command
//! refers to them (`context::hidden`). A replica applies its primary's writes without checking expiry.

mod expire;
mod fields;
mod incr;
mod options;
mod read;
mod set_get_ex;
mod write;

use crate::prelude::*;

pub(crate) const FILES: &[&[TableEntry]] =
    &[expire::COMMANDS, incr::COMMANDS, read::COMMANDS, set_get_ex::COMMANDS, write::COMMANDS];

const FIELDS: Arg =
    Arg::block("fields", &[Arg::integer("numfields").of_keys(0), FIELD.multiple()]).after("FIELDS");
const FIELD: Arg = Arg::string("field");
const PER_FIELD: &str = "O(N) for N fields in the command";

/// Counts expired fields that were deleted or overwritten, and publishes their event.
fn report_expired(ctx: &mut Ctx<'_>, key: &[u8], expired: &[&[u8]]) {
    if !expired.is_empty() {
        ctx.stats.expired_fields += expired.len() as u64;
        ctx.hash_event("hexpired", key, expired.iter().copied());
    }
}

/// Logs a command that ends with a list of fields.
fn log_fields(ctx: &mut Ctx<'_>, head: &[&[u8]], fields: &[&[u8]]) {
    let mut words = head.to_vec();
    words.extend_from_slice(fields);
    ctx.effect(&words);
}

/// Logs a command that ends with `FIELDS numfields field ...`.
fn log_counted(ctx: &mut Ctx<'_>, head: &[&[u8]], count: usize, fields: &[&[u8]]) {
    let mut digits = itoa::Buffer::new();
    let mut words = head.to_vec();
    words.extend_from_slice(&[b"FIELDS", digits.format(count).as_bytes()]);
    words.extend_from_slice(fields);
    ctx.effect(&words);
}
