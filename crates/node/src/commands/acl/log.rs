//! `ACL LOG`: the log of denied commands and logins.

use crate::commands::prelude::*;

pub(crate) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("acl|log", -2, Family::Server, log, &[OPERATOR, NO_DATA])
        .since("6.0.0")
        .about("Returns or clears the log of denied commands and logins.", "O(N) for N entries in the reply")
        .args(&[Arg::one_of("operation", &[Arg::integer("count"), Arg::word("RESET")]).optional()])
        .history(&[("7.2.0", "Shows the id, creation time and last update of entries.")])];

/// `ACL LOG [count | RESET]`
fn log(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (now, mut reply) = (ctx.wall(), Reply::new(ctx.out, ctx.session.proto));
    tanist_connection::users::log(args.skip(1).iter(), &mut ctx.node.clients.denials, now, &mut reply)
        .map_err(Error::new)
}
