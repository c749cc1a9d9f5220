//! The commands for Bloom filters, with the replies of Redis 8.8.

mod add;
mod chunks;
mod read;

use crate::prelude::*;

pub(crate) const FILES: &[&[TableEntry]] = &[add::COMMANDS, chunks::COMMANDS, read::COMMANDS];

const ITEM: Arg = Arg::string("item");
const ONE_ITEM: &str = "O(1) for each layer of the filter";
const ITEMS: &str = "O(N) for N items, for each layer of the filter";

const NOT_FOUND: Error = Error::fixed("ERR not found");

/// Returns the maximum size of a new bitmap in bytes. A logged command has passed the limit of its primary.
fn max_bytes(ctx: &Ctx<'_>) -> u64 {
    // The list of its pages is allocated at once, so even a log must not ask for any size.
    const MAX_LOGGED: u64 = 1 << 38;
    if ctx.caller.replays() { MAX_LOGGED } else { ctx.config.proto_max_bulk_len.min(MAX_LOGGED) }
}
