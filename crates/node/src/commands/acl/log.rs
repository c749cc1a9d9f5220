//! `ACL LOG`: the log of denied commands and logins.

use super::usage;
use crate::commands::prelude::*;

pub(crate) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("acl|log", -2, Family::Server, log, &[OPERATOR, NO_DATA])
        .since("6.0.0")
        .about("Returns or clears the log of denied commands and logins.", "O(N) for N entries in the reply")
        .args(&[Arg::one_of("operation", &[Arg::integer("count"), Arg::word("RESET")]).optional()])
        .history(&[("7.2.0", "Shows the id, creation time and last update of entries.")])];

const DEFAULT_COUNT: usize = 10;

/// `ACL LOG [count | RESET]`
fn log(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let count = match args.get(2) {
        _ if args.len() > 3 => return Err(usage(args)),
        Some(word) if word.eq_ignore_ascii_case(b"reset") => {
            ctx.node.clients.denials.entries.clear();
            ctx.reply().ok();
            return Ok(());
        }
        Some(count) => usize::try_from(parse_int(count)?).unwrap_or(0),
        None => DEFAULT_COUNT,
    };
    let now = ctx.wall();
    ctx.node.clients.denials.write_to(&mut Reply::new(ctx.out, ctx.session.proto), count, now);
    Ok(())
}
