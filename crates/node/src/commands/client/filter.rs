//! The syntax of the filters of `CLIENT LIST` and `CLIENT KILL`, and what they compare of a node's session.

use crate::clients::describe::flags;
use crate::clients::session::{Session, SessionKind};
use crate::commands::prelude::*;
use tanist_connection::{ClientKind, Described, Filters};
use tanist_types::Mono;

/// Returns the syntax of all filters. The two commands differ in their first ones and in the types of clients.
pub(super) const fn syntax(first: [Arg; 7], not_type: Arg) -> [Arg; 27] {
    let newer = [
        Arg::string("name").option("NAME").since("9.0.0"),
        Arg::integer("idle").option("IDLE").since("9.0.0"),
        Arg::string("flags").option("FLAGS").since("9.0.0"),
        Arg::string("lib-name").option("LIB-NAME").since("9.0.0"),
        Arg::string("lib-ver").option("LIB-VER").since("9.0.0"),
        Arg::integer("db").option("DB").since("9.0.0"),
        Arg::string("capa").option("CAPA").since("9.0.0"),
        Arg::string("ip").option("IP").since("9.0.0"),
        not_type,
        Arg::integer("not-client-id").option("NOT-ID").multiple().since("9.0.0"),
        Arg::string("not-username").option("NOT-USER").since("9.0.0"),
        Arg::string("not-addr").display_text("ip:port").option("NOT-ADDR").since("9.0.0"),
        Arg::string("not-laddr").display_text("ip:port").option("NOT-LADDR").since("9.0.0"),
        Arg::string("not-name").option("NOT-NAME").since("9.0.0"),
        Arg::string("not-flags").option("NOT-FLAGS").since("9.0.0"),
        Arg::string("not-lib-name").option("NOT-LIB-NAME").since("9.0.0"),
        Arg::string("not-lib-ver").option("NOT-LIB-VER").since("9.0.0"),
        Arg::integer("not-db").option("NOT-DB").since("9.0.0"),
        Arg::string("not-capa").option("NOT-CAPA").since("9.0.0"),
        Arg::string("not-ip").option("NOT-IP").since("9.0.0"),
    ];
    let (mut all, mut i) = ([not_type; 27], 0);
    while i < all.len() {
        all[i] = if i < first.len() { first[i] } else { newer[i - first.len()] };
        i += 1;
    }
    all
}

/// Parses the filters after the subcommand. `skips_own` is the default for `SKIPME`.
pub(super) fn parse<'b>(ctx: &Ctx<'_>, args: Args<'_, 'b>, skips_own: bool) -> Result<Filters<'b>, Error> {
    Filters::parse(args.skip(2).iter(), skips_own, &ctx.node.clients.users, ctx.node.data.databases())
        .map_err(Error::new)
}

pub(super) fn described(session: &Session, now: Mono) -> Described<'_> {
    Described {
        id: session.client_id.0,
        kind: match session.kind {
            _ if session.is_primary() => ClientKind::Primary,
            SessionKind::Replica => ClientKind::Replica,
            SessionKind::Pubsub => ClientKind::Pubsub,
            SessionKind::Normal => ClientKind::Normal,
        },
        user: (!session.is_primary()).then_some(&session.user.name),
        addr: &session.peer.addr,
        laddr: &session.peer.laddr,
        name: &session.name,
        lib_name: &session.lib_name,
        lib_version: &session.lib_version,
        flags: flags(session),
        redirects: session.redirects,
        db: session.db.0,
        age: now.since(session.created),
        idle: now.since(session.last_active),
    }
}
