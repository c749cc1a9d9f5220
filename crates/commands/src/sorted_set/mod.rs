//! Sorted set commands.

mod add;
mod blocking;
mod combine;
mod pop;
mod query;
mod range;
mod read;
mod remove;
mod span;
mod transfer;

pub(crate) use add::zadd;
pub use span::parse_double;

use crate::prelude::*;
use tanist_keyspace::collections::{SortedSet, Value};

pub(crate) const FILES: &[&[TableEntry]] = &[
    add::COMMANDS,
    blocking::COMMANDS,
    combine::COMMANDS,
    pop::COMMANDS,
    range::COMMANDS,
    read::COMMANDS,
    remove::COMMANDS,
    transfer::COMMANDS,
];

const WITHSCORES: Arg = Arg::flag("WITHSCORES");
const END: Arg = Arg::one_of("where", &[Arg::word("MIN"), Arg::word("MAX")]);

/// How members and scores are written. RESP2 always uses a flat array.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// Members without scores.
    Members,
    /// Members with scores; in RESP3 each is a pair.
    Pairs,
}

/// Writes the array header for `count` members.
fn begin_members(reply: &mut Reply<'_>, layout: Layout, count: usize) {
    let flat = layout == Layout::Pairs && reply.proto() == Proto::Resp2;
    reply.array(if flat { 2 * count } else { count });
}

/// Writes a member and, depending on `layout`, its score.
#[inline]
fn put_member(reply: &mut Reply<'_>, layout: Layout, member: Value<'_>, score: f64) {
    if layout == Layout::Pairs && reply.proto() == Proto::Resp3 {
        reply.array(2);
    }
    reply_element(reply, member);
    if layout == Layout::Pairs {
        reply.double(score);
    }
}

/// Stores a result at `key` and replies with its length. An empty result deletes the key.
pub(crate) fn store(ctx: &mut Ctx<'_>, key: &[u8], set: SortedSet, event: &'static str) {
    let hash = ctx.data.hash(key);
    let len = set.len();
    if len > 0 {
        ctx.expire_if_due(key, hash);
        ctx.replace(key, |ctx| ctx.db_mut().set_object(key, hash, set, Expiry::Clear));
        ctx.changed(key);
        ctx.event(b'z', event, key);
    } else if ctx.remove(key, hash) {
        ctx.event(b'g', "del", key);
    }
    ctx.reply().int(len as i64);
}
