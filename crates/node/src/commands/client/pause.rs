//! `CLIENT PAUSE` and `CLIENT UNPAUSE`.

use crate::clients::Pause;
use crate::commands::prelude::*;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("client|pause", -3, Family::Connection, pause, &[OPERATOR, NO_DATA])
        .since("3.0.0")
        .about("Delays the commands of clients for a time.", "O(1)")
        .args(&[
            Arg::integer("timeout"),
            Arg::one_of("mode", &[Arg::word("WRITE"), Arg::word("ALL")]).optional().since("6.2.0"),
        ])
        .history(&[("6.2.0", "Takes `ALL` or `WRITE`.")]),
    TableEntry::new("client|unpause", 2, Family::Connection, unpause, &[OPERATOR, NO_DATA])
        .since("6.2.0")
        .about("Ends a CLIENT PAUSE.", "O(N) for N paused connections"),
];

/// `CLIENT PAUSE milliseconds [WRITE | ALL]`. Can extend a running pause or make it stricter, not shorten it.
fn pause(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let all = match args.get(3) {
        None => true,
        Some(word) if word.eq_ignore_ascii_case(b"all") => true,
        Some(word) if word.eq_ignore_ascii_case(b"write") => false,
        Some(_) => return Err(Error::new("ERR CLIENT PAUSE mode must be WRITE or ALL")),
    };
    let until = ctx.milliseconds(args.at(2))?.unwrap_or(ctx.now.mono);
    let running = ctx.node.clients.pause;
    ctx.node.clients.pause = Some(Pause {
        until: running.map_or(until, |p| p.until.max(until)),
        all: all || running.is_some_and(|p| p.all),
    });
    ctx.reply().ok();
    Ok(())
}

/// `CLIENT UNPAUSE`
fn unpause(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    ctx.node.unpause(ctx.outs);
    ctx.reply().ok();
    Ok(())
}
