//! `LINSERT`, `LSET`, `LREM`, `LTRIM`.

use super::range::range;
use crate::prelude::*;
use tanist_keyspace::collections::{List, Side};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("linsert", 5, Family::List, linsert, &[WRITE, DENYOOM])
        .keys(&[KeySpec::INSERT])
        .since("2.2.0")
        .about(
            "Inserts an element before or after another one.",
            "O(P) for a pivot at position P, counted from the head",
        )
        .args(&[
            KEY,
            Arg::one_of("where", &[Arg::word("BEFORE"), Arg::word("AFTER")]),
            Arg::string("pivot"),
            Arg::string("element"),
        ]),
    TableEntry::new("lset", 4, Family::List, lset, &[WRITE, DENYOOM])
        .keys(&[KeySpec::UPDATE])
        .about(
            "Replaces the element at an index.",
            "O(D) for an index D elements from the nearer end; whole nodes are skipped",
        )
        .args(&[KEY, Arg::integer("index"), Arg::string("element")]),
    TableEntry::new("lrem", 4, Family::List, lrem, &[WRITE])
        .keys(&[KeySpec::DELETE])
        .about("Removes matching elements from a list.", "O(N) for a list of N elements")
        .args(&[KEY, Arg::integer("count"), Arg::string("element")]),
    TableEntry::new("ltrim", 4, Family::List, ltrim, &[WRITE])
        .keys(&[KeySpec::DELETE])
        .about(
            "Keeps a range of elements and removes the others.",
            "O(M) for M removed elements; whole nodes are dropped at once",
        )
        .args(&[KEY, Arg::integer("start"), Arg::integer("stop")]),
];

/// `LINSERT key BEFORE | AFTER pivot element`
fn linsert(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let side = keyword(args.at(2), [("AFTER", Side::After), ("BEFORE", Side::Before)])?;
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx.edit::<List, _>(key, hash, Missing::Leave, |list, policy| {
        list.insert(args.at(3), side, args.at(4), policy).then(|| list.len())
    })?;
    let len = match edited.map(|edited| edited.result) {
        None => 0,
        Some(None) => -1,
        Some(Some(len)) => {
            ctx.changed(key);
            ctx.event(b'l', "linsert", key);
            len as i64
        }
    };
    ctx.reply().int(len);
    Ok(())
}

/// `LSET key index element`
fn lset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    // As in Redis, an invalid index is only an error if the list exists.
    let index = parse_int(args.at(2));
    // Redis uses only 32 bits of it, and logs all.
    let replays = ctx.caller.replays();
    let edited = ctx.edit::<List, _>(key, hash, Missing::Leave, |list, policy| {
        index.map(|index| {
            list.set(index, args.at(3), policy)
                || replays && list.set((index as i32).into(), args.at(3), policy)
        })
    })?;
    if !edited.ok_or(Error::NO_SUCH_KEY)?.result? {
        return Err(Error::fixed("ERR index out of range"));
    }
    ctx.changed(key);
    ctx.event(b'l', "lset", key);
    ctx.reply().ok();
    Ok(())
}

/// `LREM key count element`
fn lrem(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let count = parse_int(args.at(2))?;
    // Redis refuses it, and as a replica would skip the write.
    if count == i64::MIN && !ctx.caller.replays() {
        return Err(Error::fixed(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        ));
    }
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx
        .edit::<List, _>(key, hash, Missing::Leave, |list, policy| list.remove(args.at(3), count, policy))?;
    let removed = edited.map_or(0, |edited| edited.result);
    if removed > 0 {
        ctx.changed(key);
        ctx.event(b'l', "lrem", key);
        ctx.report_emptied(key, edited.is_some_and(|edited| edited.emptied));
    }
    ctx.reply().int(removed as i64);
    Ok(())
}

/// `LTRIM key start stop`
fn ltrim(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (start, stop) = (parse_int(args.at(2))?, parse_int(args.at(3))?);
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx.edit::<List, _>(key, hash, Missing::Leave, |list, policy| {
        let (from, to) = range(start, stop, list.len()).unwrap_or((0, 0));
        list.retain_range(from, to, policy)
    })?;
    if let Some(edited) = edited {
        // As in Redis, watching and tracking clients are notified even if no element was removed.
        if edited.result > 0 {
            ctx.changed(key);
        } else {
            ctx.notify_change(ctx.db_index(), key);
        }
        ctx.event(b'l', "ltrim", key);
        ctx.report_emptied(key, edited.emptied);
    }
    ctx.reply().ok();
    Ok(())
}
