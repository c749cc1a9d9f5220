//! `MONITOR`; `dispatch::monitors` sends the commands.

use crate::commands::prelude::*;

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("monitor", 1, Family::Server, monitor, &[OPERATOR, NO_DATA])
        .about("Streams all commands that the server runs.", "O(1)")];

/// `MONITOR`
fn monitor(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    if ctx.in_transaction {
        return Err(Error::not_in_multi(ctx.command.full_name));
    }
    let id = ctx.session.id;
    if !ctx.session.monitor {
        ctx.session.monitor = true;
        ctx.node.clients.monitors.push(id);
    }
    ctx.reply().ok();
    Ok(())
}
