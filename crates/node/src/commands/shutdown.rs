//! `SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [SAFE] [FAILOVER]`, `SHUTDOWN ABORT`.

use crate::clients::session::Waiting;
use crate::commands::prelude::*;
use crate::shutdown::ShutdownRequest;

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("shutdown", -1, Family::Server, shutdown, &[OPERATOR, NO_MULTI, ALLOW_BUSY, NO_DATA])
        .about(
            "Saves a snapshot if save points are configured, then stops the server.",
            "O(N) for N keys, if a snapshot is written",
        )
        .args(&[Arg::one_of("abort-selector", &[SAVE_OPTIONS, Arg::word("ABORT").since("7.0.0")]).optional()])
        .history(&[
            ("7.0.0", "Takes `NOW`, `FORCE` and `ABORT`."),
            ("9.0.0", "Takes `SAFE` and `FAILOVER`."),
        ])];

const SAVE_OPTIONS: Arg = Arg::block(
    "save-selector-block",
    &[
        Arg::one_of("save-selector", &[Arg::word("NOSAVE"), Arg::word("SAVE")]).optional(),
        Arg::flag("NOW").since("7.0.0"),
        Arg::flag("FORCE").since("7.0.0"),
        Arg::flag("SAFE").since("9.0.0"),
        Arg::flag("FAILOVER").since("9.0.0"),
    ],
);

/// Stops the server. The client gets a reply only if that fails.
fn shutdown(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut request = ShutdownRequest::default();
    let mut abort = false;
    for word in args.iter().skip(1) {
        match word.to_ascii_lowercase().as_slice() {
            b"nosave" if request.save.is_none() => request.save = Some(false),
            b"save" if request.save.is_none() => request.save = Some(true),
            b"now" => request.now = true,
            b"force" => request.force = true,
            b"safe" => request.is_safe = true,
            b"failover" => request.requests_failover = true,
            b"abort" => abort = true,
            _ => return Err(Error::SYNTAX),
        }
    }
    if abort {
        if args.len() > 2 {
            return Err(Error::SYNTAX);
        }
        let node = &mut *ctx.node;
        node.shutdown.abort(&mut node.clients, ctx.outs)?;
        // It lacks the writes that follow, so its end must not complete the next shutdown.
        if node.saving.is_final() {
            node.save_cancel(ctx.now, ctx.outs);
        }
        node.repl.election.reopen();
        ctx.reply().ok();
        return Ok(());
    }
    if request.requests_failover && ctx.node.cluster.is_none() {
        return Err(Error::new("ERR SHUTDOWN FAILOVER is only supported in cluster mode."));
    }
    if ctx.in_transaction {
        return Err(Error::not_in_multi(ctx.command.full_name));
    }
    // The save waits for the end of a script, which may never come.
    if let Some(error) = ctx.node.scripting.busy().flatten().filter(|_| request.save != Some(false)) {
        return Err(error);
    }
    ctx.session.waiting = Some(Waiting::Busy);
    ctx.node.shutdown(ctx.now, request, Some(ctx.session.id), ctx.outs);
    if ctx.node.shutdown.running.is_none() && !ctx.node.log.is_starting {
        // It has failed already. The running session is not in the table, so it got no reply.
        ctx.session.waiting = None;
        return Err(Error::new("ERR Errors trying to SHUTDOWN. Check logs."));
    }
    Ok(())
}
