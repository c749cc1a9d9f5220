//! `LLEN`, `LINDEX`, `LRANGE`.

use crate::prelude::*;
use tanist_keyspace::collections::{End, List};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("llen", 2, Family::List, llen, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .about("Counts the elements of a list.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("lindex", 3, Family::List, lindex, &[READONLY])
        .keys(&[KeySpec::READ])
        .about(
            "Returns the element at an index.",
            "O(D) for an index D elements from the nearer end; whole nodes are skipped",
        )
        .args(&[KEY, Arg::integer("index")]),
    TableEntry::new("lrange", 4, Family::List, lrange, &[READONLY])
        .keys(&[KeySpec::READ])
        .about(
            "Returns a range of elements.",
            "O(D + M) for M elements that begin D elements from the nearer end; whole nodes are skipped",
        )
        .args(&[KEY, Arg::integer("start"), Arg::integer("stop")]),
];

/// `LLEN key`
fn llen(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view::<List, _>(args, 1, |list, reply| reply.int(list.map_or(0, Collection::len) as i64))
}

/// `LINDEX key index`. As in Redis, an invalid index is only an error if the list exists.
fn lindex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view::<List, _>(args, 1, |list, reply| {
        let Some(list) = list else {
            reply.null();
            return Ok(());
        };
        if !list.with(parse_int(args.at(2))?, |element| reply_element(reply, element)) {
            reply.null();
        }
        Ok(())
    })?
}

/// `LRANGE key start stop`
fn lrange(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (start, stop) = (parse_int(args.at(2))?, parse_int(args.at(3))?);
    ctx.view::<List, _>(args, 1, |list, reply| {
        let found = list.and_then(|list| Some((list, range(start, stop, list.len())?)));
        let Some((list, (from, to))) = found else {
            return reply.array(0);
        };
        reply.array(to - from);
        list.take(from, End::Back, to - from, |element| reply_element(reply, element));
    })
}

/// Converts inclusive indexes, where negative ones count from the end, to a half-open range. Returns `None`
/// if it is empty.
pub(super) fn range(start: i64, stop: i64, len: usize) -> Option<(usize, usize)> {
    let index = |i: i64| if i < 0 { i.saturating_add(len as i64) } else { i };
    let from = usize::try_from(index(start).max(0)).ok()?;
    let to = usize::try_from(index(stop)).ok()?.saturating_add(1).min(len);
    (from < to).then_some((from, to))
}
