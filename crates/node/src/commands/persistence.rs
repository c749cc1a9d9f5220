//! `SAVE`, `BGSAVE`, `LASTSAVE`, `BGREWRITEAOF`. Snapshots do not fork and do not block other clients.

use crate::clients::session::Waiting;
use crate::commands::prelude::*;
use crate::snapshot::SaveKind;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("bgrewriteaof", 1, Family::Server, bgrewriteaof, &[SAVES])
        .about("Rewrites the append-only file in the background.", "O(1)"),
    TableEntry::new("bgsave", -1, Family::Server, bgsave, &[SAVES])
        .about("Saves a snapshot in the background.", "O(1)")
        .args(&[Arg::one_of(
            "operation",
            &[Arg::word("SCHEDULE").since("3.2.2"), Arg::word("CANCEL").since("8.1.0")],
        )
        .optional()])
        .history(&[("3.2.2", "Takes `SCHEDULE`."), ("8.1.0", "Takes `CANCEL`.")]),
    TableEntry::new("lastsave", 1, Family::Server, lastsave, &[ANY_STATE, FAST, NO_DATA])
        .about("Returns when the last snapshot was saved, as a Unix time.", "O(1)")
        .acl(&["admin", "dangerous"])
        .tips(NONDETERMINISTIC),
    TableEntry::new("save", 1, Family::Server, save, &[SAVES, NO_MULTI])
        .about("Saves a snapshot and replies when it is written.", "O(N) for N keys in all databases"),
];

const SAVES: Flags = Flags::of(&[ADMIN, NOSCRIPT, NO_ASYNC_LOADING, NO_DATA]);

const IN_PROGRESS: Error = Error::fixed("ERR Background save already in progress");

/// `SAVE`: blocks only this client.
fn save(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    if ctx.node.snapshot_running() {
        return Err(IN_PROGRESS);
    }
    if ctx.in_transaction {
        return Err(Error::new("ERR SAVE cannot wait inside a transaction, use BGSAVE"));
    }
    ctx.session.waiting = Some(Waiting::Busy);
    ctx.node.save_begin(ctx.now, SaveKind::For(ctx.session.id), ctx.outs);
    Ok(())
}

/// `BGSAVE [SCHEDULE | CANCEL]`
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn bgsave(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let word = args.get(1).map(<[u8]>::to_ascii_lowercase);
    let schedule = match word.as_deref() {
        None => false,
        Some(b"schedule") if args.len() == 2 => true,
        Some(b"cancel") if args.len() == 2 => return cancel(ctx),
        Some(_) => return Err(Error::SYNTAX),
    };
    let is_rewriting = ctx.node.saving.is_rewriting() || ctx.node.log.rewrites.is_preparing();
    if ctx.node.saving.is_running() && !is_rewriting {
        return Err(IN_PROGRESS);
    }
    // In a transaction the data is incomplete, and is that of no position of the log.
    if ctx.in_transaction || ctx.node.snapshot_running() {
        // Only one snapshot can run at a time, and a full resync or rewrite is using it.
        if !schedule && !ctx.in_transaction {
            let other = match is_rewriting {
                true => "Another child process is active (AOF?)",
                false => "Another snapshot is being sent to a replica",
            };
            return Err(Error::new(format!(
                "ERR {other}: can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever \
                 possible.",
            )));
        }
        ctx.node.saving.scheduled = true;
        ctx.reply().simple("Background saving scheduled");
        return Ok(());
    }
    ctx.node.save_begin(ctx.now, SaveKind::Background, ctx.outs);
    ctx.reply().simple("Background saving started");
    Ok(())
}

fn cancel(ctx: &mut Ctx<'_>) -> Outcome {
    if ctx.node.saving.is_running() && !ctx.node.saving.is_rewriting() {
        ctx.node.save_cancel(ctx.now, ctx.outs);
        ctx.reply().simple("Background saving cancelled");
    } else if std::mem::take(&mut ctx.node.saving.scheduled) {
        ctx.reply().simple("Scheduled background saving cancelled");
    } else {
        return Err(Error::new("ERR Background saving is currently not in progress or scheduled"));
    }
    Ok(())
}

/// `BGREWRITEAOF`: rewrites the append-only file.
fn bgrewriteaof(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    if ctx.node.log.rewrites.running_since().is_some() {
        return Err(Error::fixed("ERR Background append only file rewriting already in progress"));
    }
    // In a transaction the data is incomplete.
    if ctx.in_transaction {
        ctx.node.log.rewrites.scheduled = true;
    }
    let has_begun = !ctx.in_transaction && ctx.node.request_rewrite(ctx.now, ctx.outs);
    ctx.reply().simple(if has_begun {
        "Background append only file rewriting started"
    } else {
        "Background append only file rewriting scheduled"
    });
    Ok(())
}

/// `LASTSAVE`
fn lastsave(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let at = ctx.node.saving.last_save.secs();
    ctx.reply().int(at);
    Ok(())
}
