//! Transactions: `MULTI`, `EXEC`, `DISCARD`, `WATCH`, `UNWATCH`.

use crate::clients::session::Session;
use crate::clients::watch::Multi;
use crate::commands::prelude::*;
use crate::dispatch::{QueueRun, discarded};
use crate::node::Node;
use tanist_commands::conditions;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("multi", 1, Family::Transactions, multi, &[ALWAYS, NO_MULTI])
        .about("Starts a transaction: the next commands are queued.", "O(1)"),
    TableEntry::new("exec", -1, Family::Transactions, exec, &[CONTROL, SKIP_SLOWLOG, NO_DATA])
        .about(
            "Runs the queued commands, unless a watched key has changed or a condition fails.",
            "The sum for the queued commands",
        )
        .args(&[Arg::one_of("condition", CONDITIONS).optional().multiple().since("9.2.0")]),
    TableEntry::new("discard", 1, Family::Transactions, discard, &[ALWAYS])
        .since("2.0.0")
        .about("Discards the queued commands and ends the transaction.", "O(N) for N queued commands"),
    TableEntry::new("watch", -2, Family::Transactions, watch, &[ALWAYS, NO_MULTI])
        .keys(&[KeySpec::INSPECT.until(-1)])
        .since("2.2.0")
        .about(
            "Watches keys: EXEC runs nothing if one of them changes.",
            "O(log(W)) per key for W watched keys",
        )
        .args(&[KEY.multiple()]),
    TableEntry::new("unwatch", 1, Family::Transactions, unwatch, &[ALWAYS])
        .since("2.2.0")
        .about("Stops watching all keys.", "O(1)"),
];

const COMPARISON: &[Arg] = &[Arg::string("key"), Arg::string("value")];
const CONDITIONS: &[Arg] = &[
    Arg::block("ifeq", COMPARISON).after("IFEQ"),
    Arg::block("ifne", COMPARISON).after("IFNE"),
    Arg::string("missing-key").after("NX"),
    Arg::string("existing-key").after("XX"),
];

const ALWAYS: Flags = Flags::of(&[CONTROL, FAST, ALLOW_BUSY, NO_DATA]);

/// `MULTI`
fn multi(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    if ctx.session.multi.is_some() {
        return Err(Error::NESTED_MULTI);
    }
    ctx.session.multi = Some(Box::new(Multi::new(ctx.session.db)));
    ctx.reply().ok();
    Ok(())
}

/// `DISCARD`
fn discard(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    if ctx.session.multi.is_none() {
        return Err(Error::DISCARD_WITHOUT_MULTI);
    }
    discard_transaction(ctx);
    ctx.reply().ok();
    Ok(())
}

/// `EXEC [IFEQ key value | IFNE key value | NX key | XX key ...]`
fn exec(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let Some(multi) = ctx.session.multi.take() else {
        return Err(Error::EXEC_WITHOUT_MULTI);
    };
    if !ctx.node.clients.expiry_check.is_on() {
        return run_transaction(ctx, args, *multi, unwatch_all);
    }
    // RR4: the transaction may have to run again.
    let (db, outcome) = (ctx.session.db, run_transaction(ctx, args, Multi::clone(&multi), |_| {}));
    if !ctx.node.clients.expiry_check.is_void() {
        unwatch_all(ctx);
        return outcome;
    }
    (ctx.session.db, ctx.session.multi) = (db, Some(multi));
    Ok(())
}

/// Runs a transaction unless it has failed. `after_check` is called when the watched keys are not needed any more.
fn run_transaction(
    ctx: &mut Ctx<'_>,
    exec: Args<'_, '_>,
    multi: Multi,
    after_check: fn(&mut Ctx<'_>),
) -> Outcome {
    let changed = ctx.session.watched_key_changed || has_expired_watch(ctx);
    if changed {
        let watched: Vec<_> = ctx.session.watched.keys().cloned().collect();
        ctx.with_data(|data| watched.iter().for_each(|(db, key)| data.remove_hidden_key(*db, key)));
    }
    after_check(ctx);
    if multi.aborted {
        return Err(Error::EXEC_ABORT);
    }
    if changed || exec.len() > 1 && !conditions_hold(ctx, exec).map_err(|error| discarded(&error))? {
        ctx.reply().null_array();
        return Ok(());
    }
    ctx.reply().array(multi.queue.len());
    ctx.session.last_exec = ctx.node.exec_start(ctx.session);
    let mut run =
        QueueRun { now: ctx.now, session: ctx.session, out: ctx.out, outs: ctx.outs, watch: ctx.watch };
    ctx.node.run_queue(&mut run, multi.queue);
    Ok(())
}

/// Returns whether all conditions hold. An error in any of them counts, whatever their order is.
#[cold]
fn conditions_hold(ctx: &mut Ctx<'_>, exec: Args<'_, '_>) -> Result<bool, Error> {
    let conditions = conditions::parse(exec)?;
    ctx.with_data(|data| conditions.iter().try_fold(true, |all, condition| Ok(condition.holds(data)? && all)))
}

/// `WATCH key [key ...]`
fn watch(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if ctx.session.multi.is_some() {
        return Err(Error::WATCH_IN_MULTI);
    }
    // RR4: the removal of an expired key must arrive before the watch begins.
    if ctx.node.clients.expiry_check.is_on() {
        let db = ctx.session.db;
        ctx.with_data(|data| args.skip(1).iter().for_each(|key| data.remove_hidden_key(db, key)));
    }
    // If a watched key has changed already, `EXEC` returns null whatever else is watched.
    if !ctx.session.watched_key_changed && !ctx.node.clients.expiry_check.is_void() {
        for i in 1..args.len() {
            watch_key(ctx, args, i);
        }
    }
    ctx.reply().ok();
    Ok(())
}

fn watch_key(ctx: &mut Ctx<'_>, args: Args<'_, '_>, i: usize) {
    let (db, key) = (ctx.session.db, args.at(i));
    if ctx.session.watched.contains(db, key) {
        return;
    }
    let hash = ctx.node.data.hash(key);
    let now = ctx.expiry_now();
    let was_expired = ctx.db().find(key, hash).and_then(|e| e.expiry()).is_some_and(|at| at <= now);
    ctx.node.clients.watchers.add(ctx.session, (db, key.into()), was_expired);
}

/// `UNWATCH`
fn unwatch(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    unwatch_all(ctx);
    ctx.reply().ok();
    Ok(())
}

/// Discards the queued commands and watched keys of the session.
pub(crate) fn discard_transaction(ctx: &mut Ctx<'_>) {
    ctx.session.multi = None;
    unwatch_all(ctx);
}

fn unwatch_all(ctx: &mut Ctx<'_>) {
    ctx.node.unwatch_all(ctx.session);
}

impl Node {
    /// Removes all watched keys of a session.
    pub(crate) fn unwatch_all(&mut self, session: &mut Session) {
        self.clients.watchers.remove_all(session);
        session.watched_key_changed = false;
    }
}

/// Whether a watched key has expired since `WATCH`. That counts as a change even if the key is not deleted
/// yet.
fn has_expired_watch(ctx: &Ctx<'_>) -> bool {
    let now = ctx.expiry_now();
    ctx.session.watched.iter().filter(|(_, was_expired)| !**was_expired).any(|((db, key), _)| {
        let hash = ctx.node.data.hash(key);
        let entry = ctx.node.data.db(*db).find(key, hash);
        entry.and_then(|e| e.expiry()).is_some_and(|at| at <= now)
    })
}
