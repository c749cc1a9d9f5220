//! `CLIENT LIST` and `CLIENT INFO`.

use super::filter::{self, described, syntax};
use crate::clients::describe::{Running, line};
use crate::clients::session::{Session, SessionId};
use crate::commands::prelude::*;
use tanist_connection::Filters;
use tanist_protocol::session::ClientId;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("client|info", 2, Family::Connection, info, &[CONTROL, NO_DATA])
        .since("6.2.0")
        .about("Describes this connection.", "O(1)")
        .tips(NONDETERMINISTIC),
    TableEntry::new("client|list", -2, Family::Connection, list, &[OPERATOR, NO_DATA])
        .since("2.4.0")
        .about("Lists the connections.", "O(N) for N connections")
        .tips(NONDETERMINISTIC)
        .args(FILTERS)
        .history(&[
            ("2.8.12", "Shows `id`, which is never reused."),
            ("5.0.0", "Filters by `TYPE`."),
            ("6.0.0", "Shows `user`."),
            ("6.2.0", "Shows `argv-mem`, `tot-mem`, `laddr` and `redir`; filters by `ID`."),
            ("7.0.0", "Shows `resp`, `multi-mem`, `rbs` and `rbp`."),
            ("7.0.3", "Shows `ssub`."),
            ("8.0.0", "Accepts `TYPE primary`; `master` still works."),
            ("8.1.0", "Filters by USER, ADDR, LADDR and MAXAGE; takes SKIPME."),
            (
                "9.0.0",
                "Filters by NAME, IDLE, FLAGS, LIB-NAME, LIB-VER, DB, CAPA and IP; NOT- before ID, TYPE, \
             ADDR, LADDR, USER, FLAGS, NAME, LIB-NAME, LIB-VER, DB, CAPA and IP.",
            ),
        ]),
];

const TYPES: &[Arg] = &[Arg::word("NORMAL"), Arg::word("MASTER"), Arg::word("REPLICA"), Arg::word("PUBSUB")];
const FILTERS: &[Arg] = &syntax(
    [
        Arg::one_of("client-type", TYPES).option("TYPE").since("5.0.0"),
        Arg::integer("client-id").option("ID").multiple().since("6.2.0"),
        Arg::string("username").option("USER").since("8.1.0"),
        Arg::string("addr").display_text("ip:port").option("ADDR").since("8.1.0"),
        Arg::string("laddr").display_text("ip:port").option("LADDR").since("8.1.0"),
        Arg::one_of("skipme", &[Arg::word("YES"), Arg::word("NO")]).option("SKIPME").since("8.1.0"),
        Arg::integer("maxage").option("MAXAGE").since("8.1.0"),
    ],
    Arg::one_of("not-client-type", TYPES).option("NOT-TYPE").since("9.0.0"),
);

/// `CLIENT LIST [filter ...]`
fn list(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let filters = filter::parse(ctx, args, false)?;
    let mut text = String::new();
    for id in matching(ctx, &filters) {
        if let Some(session) = session(ctx, id) {
            let running = if id == ctx.session.id { Running::of(args, ctx.out) } else { Running::default() };
            text.push_str(&line(session, ctx.now.mono, running));
            text.push('\n');
        }
    }
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// `CLIENT INFO`
fn info(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut text = line(ctx.session, ctx.now.mono, Running::of(args, ctx.out));
    text.push('\n');
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// The connections that match the filters, oldest first. Closing ones are left out.
pub(super) fn matching(ctx: &Ctx<'_>, filters: &Filters<'_>) -> Vec<SessionId> {
    let own = ctx.session.id;
    let is_open = |s: &&Session| s.id == own || s.is_open();
    let matches = |&id: &SessionId| {
        session(ctx, id)
            .filter(is_open)
            .is_some_and(|s| filters.matches(&described(s, ctx.now.mono), id == own))
    };
    let Some(ids) = filters.ids() else { return all(ctx).into_iter().filter(matches).collect() };
    let listed = ids.iter().filter_map(|id| ctx.node.clients.sessions.find(ClientId(*id)));
    let mut found: Vec<SessionId> =
        listed.chain(ctx.node.primary_session().map(|s| s.id)).filter(matches).collect();
    found.sort_unstable();
    found
}

/// All sessions, oldest first, including the running one and the link to the primary.
pub(super) fn all(ctx: &Ctx<'_>) -> Vec<SessionId> {
    let primary = ctx.node.primary_session().map(|s| s.id);
    let mut ids: Vec<SessionId> = ctx.node.clients.sessions.ids().chain(primary).collect();
    ids.sort_unstable();
    ids
}

/// Finds one of the sessions that [`all`] returns.
pub(super) fn session<'c>(ctx: &'c Ctx<'_>, id: SessionId) -> Option<&'c Session> {
    if id == ctx.session.id {
        return Some(ctx.session);
    }
    ctx.node.clients.sessions.get(id).or_else(|| ctx.node.primary_session().filter(|s| s.id == id))
}
