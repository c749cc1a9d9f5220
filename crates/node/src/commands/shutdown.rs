//! `SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [SAFE] [FAILOVER]`, `SHUTDOWN ABORT`.

use crate::clients::session::Waiting;
use crate::context::Ctx;
use crate::error::{Error, Outcome};
use crate::shutdown::ShutdownRequest;
use tanist_resp::Args;

/// Stops the server. The client gets a reply only if that fails.
pub(crate) fn shutdown(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut request = ShutdownRequest::default();
    let (mut failover, mut abort) = (false, false);
    for word in args.iter().skip(1) {
        match word.to_ascii_lowercase().as_slice() {
            b"nosave" if request.save.is_none() => request.save = Some(false),
            b"save" if request.save.is_none() => request.save = Some(true),
            b"now" => request.now = true,
            b"force" => request.force = true,
            // Only matters in cluster mode.
            b"safe" => {}
            b"failover" => failover = true,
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
        node.repl.reopen();
        ctx.reply().ok();
        return Ok(());
    }
    if failover {
        return Err(Error::new("ERR SHUTDOWN FAILOVER is only supported in cluster mode."));
    }
    if ctx.in_transaction {
        return Err(Error::not_in_multi(ctx.command.full_name));
    }
    // A suspended script may have done only part of its writes; they must not be saved.
    if request.save != Some(false)
        && let Some(script) = ctx.node.scripting.suspended_script()
    {
        return Err(script.busy_error());
    }
    ctx.session.waiting = Some(Waiting::Busy);
    ctx.node.shutdown(ctx.now, request, Some(ctx.session.id), ctx.outs);
    if ctx.node.shutdown.running.is_none() {
        // It has failed already. The running session is not in the table, so it got no reply.
        ctx.session.waiting = None;
        return Err(Error::new("ERR Errors trying to SHUTDOWN. Check logs."));
    }
    Ok(())
}
