//! Debugging of scripts: one session per script, after which its connection is closed.
//!
//! The script runs either in a forked process, whose changes are discarded, or in this one, where all other clients
//! wait and the changes are kept. `tanist_scripting` implements the debugger; here it gets its script and its
//! connection.

use crate::clients::session::{DebugMode, apply_reply_mode};
use crate::context::Ctx;
use crate::error::{Error, Outcome};
use crate::input::{DebugLink, Forked, Stopwatch};
use crate::output::LogLevel;
use std::time::Duration;
use tanist_resp::{Args, Reply};
use tanist_scripting::{Debugger, ScriptResponse};

/// Maximum run time between two stops if `busy-reply-threshold` is 0.
const DEFAULT_RUN_TIMEOUT: Duration = Duration::from_secs(5);

/// Debugs the script of an `EVAL`; `run` runs it with the debugger.
pub(crate) fn debug<'a>(
    ctx: &mut Ctx<'a>,
    args: Args<'_, '_>,
    run: impl FnOnce(&mut Ctx<'a>, &mut Option<Box<Debugger>>) -> Outcome,
) -> Outcome {
    let watch = ctx.watch;
    let link = watch.debug_link().filter(|_| ctx.session.pending_output() == 0).ok_or(Error::fixed(
        "ERR scripts cannot be debugged on this connection, or while it has unread replies",
    ))?;
    let is_forked = ctx.session.debug == DebugMode::Forked;
    if is_forked {
        // The forked process would send the earlier replies at once, although their writes may not be committed.
        if ctx.in_transaction || !ctx.out.is_empty() {
            return Err(Error::fixed(
                "ERR SCRIPT DEBUG YES cannot debug a script in a transaction or a pipeline",
            ));
        }
        match link.fork() {
            Ok(Forked::Child) => {}
            Ok(Forked::Parent) => {
                // The forked process sends the reply and closes the connection.
                ctx.session.close_after_reply();
                return Ok(());
            }
            Err(why) => {
                return Err(Error::new(format!(
                    "ERR Fork() failed: can't run EVAL in debugging mode: {why}"
                )));
            }
        }
    } else {
        log(ctx, "Synchronous debugging session started");
    }
    let begin = ctx.out.len();
    let outcome = run_session(ctx, link, args, run);
    if is_forked {
        if let Err(error) = &outcome {
            Reply::new(ctx.out, ctx.session.proto).error(error.text());
        }
        apply_reply_mode(ctx.session, ctx.out, begin);
        link.exit(ctx.out);
    }
    log(ctx, "Synchronous debugging session ended");
    ctx.session.close_after_reply();
    outcome
}

fn log(ctx: &mut Ctx<'_>, what: &str) {
    let id = ctx.session.id.0;
    ctx.outs.log(LogLevel::Notice, format!("{what} by client id={id}"));
}

/// Runs the debugging session up to its final message; the reply follows.
fn run_session<'a>(
    ctx: &mut Ctx<'a>,
    link: &dyn DebugLink,
    args: Args<'_, '_>,
    run: impl FnOnce(&mut Ctx<'a>, &mut Option<Box<Debugger>>) -> Outcome,
) -> Outcome {
    let timeout = match ctx.node.config.busy_reply_threshold {
        0 => DEFAULT_RUN_TIMEOUT,
        millis => Duration::from_millis(millis),
    };
    let mut debugger = Some(Box::new(Debugger::new(args.at(1), timeout.as_secs_f64())));
    let outcome = run(ctx, &mut debugger);
    // The engine has the debugger if the script was run.
    let debugger = debugger.or_else(|| ctx.node.scripting.scripts.engine().ok()?.end_debugging());
    if let Some(debugger) = debugger {
        link.send(&debugger.final_message());
    }
    outcome
}

/// Sends a message to the debugging client.
pub(super) fn send_message(watch: &dyn Stopwatch, request: &[&[u8]]) {
    if let (Some(link), [message]) = (watch.debug_link(), request) {
        // If sending fails, the next receive fails too, which ends the session.
        link.send(message);
    }
}

/// Waits for input from the client and appends it to `buffer`.
pub(super) fn receive_input(watch: &dyn Stopwatch, buffer: &mut Vec<u8>) -> ScriptResponse {
    match watch.debug_link() {
        Some(link) if link.receive(buffer) => ScriptResponse::Continue,
        _ => ScriptResponse::Disconnected,
    }
}
