//! Commands on whole databases: `DBSIZE`, `FLUSHDB`, `FLUSHALL`, `SWAPDB`.

use crate::clients::session::{ReplyMode, Waiting};
use crate::commands::prelude::*;
use tanist_types::{DbIndex, UnixMs};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("dbsize", 1, Family::Server, dbsize, &[READONLY, FAST])
        .about("Counts the keys of the database.", "O(1)")
        .acl(&["keyspace"])
        .tips(&["request_policy:all_shards", "response_policy:agg_sum"]),
    TableEntry::new("flushall", -1, Family::Server, flushall, &[WRITE])
        .about(
            "Deletes all keys of all databases.",
            "O(D + W) for D databases and W keys that clients watch or wait for; the background \
             thread frees the data",
        )
        .acl(&["keyspace", "dangerous"])
        .tips(ALL_SHARDS)
        .args(&[FLUSH_TYPE])
        .history(&[("4.0.0", "Takes `ASYNC`."), ("6.2.0", "Takes `SYNC`.")]),
    TableEntry::new("flushdb", -1, Family::Server, flushdb, &[WRITE])
        .about(
            "Deletes all keys of the database.",
            "O(W) for W keys that clients watch or wait for; the background thread frees the data",
        )
        .acl(&["keyspace", "dangerous"])
        .tips(ALL_SHARDS)
        .args(&[FLUSH_TYPE])
        .history(&[("4.0.0", "Takes `ASYNC`."), ("6.2.0", "Takes `SYNC`.")]),
    TableEntry::new("swapdb", 3, Family::Server, swapdb, &[WRITE, FAST])
        .since("4.0.0")
        .about(
            "Exchanges the contents of two databases.",
            "O(W) for W keys that clients watch or wait for; no data is moved",
        )
        .acl(&["keyspace", "dangerous"])
        .args(&[Arg::integer("index1"), Arg::integer("index2")]),
];

const FLUSH_TYPE: Arg =
    Arg::one_of("flush-type", &[Arg::word("ASYNC").since("4.0.0"), Arg::word("SYNC").since("6.2.0")])
        .optional();

/// `DBSIZE`
fn dbsize(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let len = ctx.node.data.visible_len(ctx.db_index());
    ctx.reply().int(len as i64);
    Ok(())
}

/// `FLUSHDB [ASYNC | SYNC]`
fn flushdb(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    check_flush_type(args)?;
    abort_moves(ctx)?;
    let db = ctx.db_index();
    let keys = ctx.db().len() as u64;
    record_flush(ctx, args, keys);
    mark_emptied(ctx, db);
    ctx.node.clients.invalidate_all(ctx.outs);
    ctx.node.clients.signal_all(Some(db));
    let garbage = ctx.node.data.flush(db);
    ctx.discard(garbage);
    ctx.reply().ok();
    Ok(())
}

/// `FLUSHALL [ASYNC | SYNC]`. If save points are configured, the reply waits until an empty snapshot is
/// saved, except in a transaction or script and with `CLIENT REPLY` off.
fn flushall(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    check_flush_type(args)?;
    abort_moves(ctx)?;
    ctx.node.save_after_flush(ctx.now, ctx.outs);
    let keys = ctx.node.data.total_keys() as u64;
    record_flush(ctx, args, keys);
    for db in 0..ctx.node.data.databases() {
        mark_emptied(ctx, DbIndex(db));
    }
    ctx.node.clients.invalidate_all(ctx.outs);
    ctx.node.clients.signal_all(None);
    let garbage = ctx.node.data.flush_all();
    ctx.discard(garbage);
    // The record for a proxy needs the reply at once. With quorum commit, that waits for the other members instead.
    let is_recorded = ctx.session.attachment.is_some() && ctx.node.log.has_members();
    let can_wait = !ctx.in_transaction && !is_recorded && ctx.session.reply_mode == ReplyMode::On;
    if can_wait && ctx.node.waits_for_empty_file(ctx.session.id) {
        ctx.session.waiting = Some(Waiting::Busy);
    } else {
        ctx.reply().ok();
    }
    Ok(())
}

/// Aborts the hand-overs of slots before a flush. One that only its source can decide prevents the flush.
fn abort_moves(ctx: &mut Ctx<'_>) -> Outcome {
    match &mut ctx.node.cluster {
        Some(cluster) if cluster.core.awaits_release() && !ctx.session.is_primary() => Err(Error::fixed(
            "TRYAGAIN This node has the keys of slots that another shard is handing over to it",
        )),
        cluster => {
            cluster.iter_mut().for_each(|cluster| cluster.core.note_flush());
            Ok(())
        }
    }
}

/// Counts each key as a change. Logs the command even if there were no keys: a replica may still hold expired
/// ones.
fn record_flush(ctx: &mut Ctx<'_>, args: Args<'_, '_>, keys: u64) {
    ctx.node.log.dirty += keys;
    if keys == 0 {
        let words: Vec<&[u8]> = args.iter().collect();
        ctx.effect(&words);
    } else {
        ctx.node.repl.note_flush(&ctx.node.log);
    }
}

/// `ASYNC` and `SYNC` do the same: memory is always freed by the background thread.
pub(super) fn check_flush_type(args: Args<'_, '_>) -> Outcome {
    match args.get(1) {
        None => Ok(()),
        Some(word) if args.len() == 2 && is_flush_type(word) => Ok(()),
        Some(_) => Err(Error::SYNTAX),
    }
}

fn is_flush_type(word: &[u8]) -> bool {
    word.eq_ignore_ascii_case(b"ASYNC") || word.eq_ignore_ascii_case(b"SYNC")
}

/// `SWAPDB index1 index2`
fn swapdb(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let index = |i: usize, which: &str| {
        let n = parse_int(args.at(i)).ok().and_then(|n| i32::try_from(n).ok());
        n.ok_or_else(|| Error::new(format!("ERR invalid {which} DB index")))
    };
    let (a, b) = (index(1, "first")?, index(2, "second")?);
    let (a, b) = (database(ctx, a)?, database(ctx, b)?);
    if a != b {
        mark_swapped(ctx, a, b);
        mark_swapped(ctx, b, a);
        ctx.node.data.swap(a, b);
        ctx.node.clients.signal_all(Some(a));
        ctx.node.clients.signal_all(Some(b));
    }
    ctx.node.log.dirty += 1;
    ctx.reply().ok();
    Ok(())
}

fn database(ctx: &Ctx<'_>, index: i32) -> Result<DbIndex, Error> {
    let index = u16::try_from(index).ok().filter(|i| *i < ctx.node.data.databases());
    index.map(DbIndex).ok_or(Error::DB_OUT_OF_RANGE)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WatchedKeyState {
    Missing,
    Expired,
    Live,
}

fn watched_key_state(ctx: &Ctx<'_>, db: DbIndex, key: &[u8], now: UnixMs) -> WatchedKeyState {
    let hash = ctx.node.data.hash(key);
    match ctx.node.data.db(db).find(key, hash).map(|e| e.expiry()) {
        None => WatchedKeyState::Missing,
        Some(Some(at)) if at <= now => WatchedKeyState::Expired,
        Some(_) => WatchedKeyState::Live,
    }
}

/// Marks the sessions that watch an existing key of `db`, before it is flushed.
fn mark_emptied(ctx: &mut Ctx<'_>, db: DbIndex) {
    mark(ctx, db, |ctx, key, now| (watched_key_state(ctx, db, key, now), WatchedKeyState::Missing));
}

/// Marks the sessions that watch a key of `db` that changes when `db` is swapped with `with`.
fn mark_swapped(ctx: &mut Ctx<'_>, db: DbIndex, with: DbIndex) {
    mark(ctx, db, |ctx, key, now| {
        (watched_key_state(ctx, db, key, now), watched_key_state(ctx, with, key, now))
    });
}

/// Marks the watching sessions of `db`; `states` returns the state of a key before and after the change.
fn mark(
    ctx: &mut Ctx<'_>,
    db: DbIndex,
    states: impl Fn(&Ctx<'_>, &[u8], UnixMs) -> (WatchedKeyState, WatchedKeyState),
) {
    if ctx.node.clients.watchers.is_empty() {
        return;
    }
    let now = ctx.wall();
    for (key, ids) in ctx.node.clients.watchers.in_db(db) {
        let (before, after) = states(ctx, &key, now);
        if before == WatchedKeyState::Missing && after == WatchedKeyState::Missing {
            continue;
        }
        for id in ids {
            let own = id == ctx.session.id;
            let session = if own { Some(&mut *ctx.session) } else { ctx.node.clients.sessions.get_mut(id) };
            let (was_missing, expired) =
                (before == WatchedKeyState::Missing, after == WatchedKeyState::Expired);
            if let Some(session) = session
                && (after == WatchedKeyState::Live
                    || session.watched_key_replaced(db, &key, was_missing, expired))
            {
                // The session keeps watching, as in Valkey; `INFO` shows it.
                session.watched_key_changed = true;
            }
        }
    }
}
