//! Replies with fields and values.

use crate::prelude::*;
use tanist_keyspace::collections::{Hash, Pair};
use tanist_resp::Deferred;

#[inline]
pub(super) fn reply_value(reply: &mut Reply<'_>, pair: Option<Pair<'_>>) {
    match pair {
        Some(pair) => reply_element(reply, pair.value),
        None => reply.null(),
    }
}

/// Replies with all live fields. `head` writes the length if it is known in advance, else `finish` does
/// afterwards.
pub(super) fn reply_all<'r>(
    reply: &mut Reply<'r>,
    hash: Option<&Hash>,
    now: UnixMs,
    head: fn(&mut Reply<'r>, usize),
    finish: fn(&mut Reply<'r>, Deferred, usize),
    mut write: impl FnMut(&mut Reply<'r>, Pair<'_>),
) {
    let Some(hash) = hash else { return head(reply, 0) };
    if hash.expiring() == 0 {
        head(reply, hash.len());
        return hash.for_each(&mut |pair| write(reply, pair));
    }
    let (mark, mut count) = (reply.deferred(), 0);
    hash.for_each(&mut |pair| {
        if pair.is_live(now) {
            write(reply, pair);
            count += 1;
        }
    });
    finish(reply, mark, count);
}
