//! `CLIENT KILL` and `CLIENT UNBLOCK`.

use super::describe::{all, matching, session};
use super::filter::{self, syntax};
use crate::clients::session::SessionId;
use crate::commands::prelude::*;
use tanist_protocol::session::ClientId;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("client|kill", -3, Family::Connection, kill, &[OPERATOR, NO_DATA])
        .since("2.4.0")
        .about("Closes connections, selected by address or by filters.", "O(N) for N connections")
        .args(&[Arg::one_of(
            "filter",
            &[
                Arg::string("old-format").display_text("ip:port").deprecated("2.8.12"),
                Arg::one_of("new-format", FILTERS).multiple(),
            ],
        )])
        .history(&[
            ("2.8.12", "Takes filters."),
            ("2.8.12", "Filters by `ID`."),
            ("3.2.0", "Accepts `TYPE master`."),
            ("5.0.0", "Accepts `TYPE replica`; `slave` still works."),
            ("6.2.0", "Filters by `LADDR`."),
            ("8.0.0", "Filters by `MAXAGE`."),
            ("8.0.0", "Accepts `TYPE primary`; `master` still works."),
            ("8.1.0", "`ID` takes several ids."),
            (
                "9.0.0",
                "Filters by NAME, IDLE, FLAGS, LIB-NAME, LIB-VER, DB, CAPA and IP; NOT- before ID, TYPE, \
             ADDR, LADDR, USER, FLAGS, NAME, LIB-NAME, LIB-VER, DB, CAPA and IP.",
            ),
        ]),
    TableEntry::new("client|unblock", -3, Family::Connection, unblock, &[OPERATOR, NO_DATA])
        .since("5.0.0")
        .about("Unblocks a client that waits in a blocking command.", "O(log N) for N connections")
        .args(&[
            Arg::integer("client-id"),
            Arg::one_of("unblock-type", &[Arg::word("TIMEOUT"), Arg::word("ERROR")]).optional(),
        ]),
];

const TYPE: Arg = Arg::one_of(
    "client-type",
    &[
        Arg::word("NORMAL"),
        Arg::word("MASTER").since("3.2.0"),
        Arg::word("PRIMARY").since("8.0.0"),
        Arg::word("SLAVE"),
        Arg::word("REPLICA").since("5.0.0"),
        Arg::word("PUBSUB"),
    ],
)
.option("TYPE")
.since("2.8.12");
const NOT_TYPE: Arg = Arg::one_of(
    "not-client-type",
    &[
        Arg::word("NORMAL"),
        Arg::word("MASTER"),
        Arg::word("PRIMARY"),
        Arg::word("SLAVE"),
        Arg::word("REPLICA"),
        Arg::word("PUBSUB"),
    ],
)
.option("NOT-TYPE")
.since("9.0.0");
const FILTERS: &[Arg] = &syntax(
    [
        Arg::integer("client-id").option("ID").multiple().since("2.8.12"),
        TYPE,
        Arg::string("username").option("USER"),
        Arg::string("addr").display_text("ip:port").option("ADDR"),
        Arg::string("laddr").display_text("ip:port").option("LADDR").since("6.2.0"),
        Arg::one_of("skipme", &[Arg::word("YES"), Arg::word("NO")]).option("SKIPME"),
        Arg::integer("maxage").option("MAXAGE").since("8.0.0"),
    ],
    NOT_TYPE,
);

/// `CLIENT KILL addr` or `CLIENT KILL filter [value] ...`
fn kill(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() == 3 {
        return kill_address(ctx, args.at(2));
    }
    let filters = filter::parse(ctx, args, true)?;
    let ids = matching(ctx, &filters);
    let count = ids.len() as i64;
    for id in ids {
        close(ctx, id);
    }
    ctx.reply().int(count);
    Ok(())
}

/// The old form with one address: returns an error if no connection has it.
fn kill_address(ctx: &mut Ctx<'_>, addr: &[u8]) -> Outcome {
    let has_it = |&id: &SessionId| session(ctx, id).is_some_and(|s| s.peer.addr.as_bytes() == addr);
    let found = all(ctx).into_iter().find(has_it);
    close(ctx, found.ok_or(Error::new("ERR No such client"))?);
    ctx.reply().ok();
    Ok(())
}

/// Closes a session: the running one after its reply, others at once. The link to the primary is reconnected.
fn close(ctx: &mut Ctx<'_>, id: SessionId) {
    if id == ctx.session.id {
        ctx.session.close_after_reply();
        return;
    }
    if ctx.node.primary_session().is_some_and(|s| s.id == id) {
        ctx.node.reconnect_to_primary(ctx.now, ctx.outs);
        return;
    }
    ctx.node.disconnect(id, ctx.outs);
}

/// `CLIENT UNBLOCK id [TIMEOUT | ERROR]`. Only works on clients in a blocking command with a timeout.
fn unblock(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let id = parse_int(args.at(2))?;
    let as_error = match args.get(3) {
        None => false,
        Some(word) if word.eq_ignore_ascii_case(b"timeout") => false,
        Some(word) if word.eq_ignore_ascii_case(b"error") => true,
        Some(_) => return Err(Error::new("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")),
    };
    let error = as_error.then_some(Error::fixed("UNBLOCKED client unblocked via CLIENT UNBLOCK"));
    let done = ctx.node.clients.sessions.find(ClientId(id.cast_unsigned())).is_some_and(|id| {
        ctx.node.unblock(id, error.as_ref(), ctx.now, ctx.outs)
            || crate::commands::replication::wait::unblock(ctx, id, error.as_ref())
    });
    ctx.reply().int(i64::from(done));
    Ok(())
}
