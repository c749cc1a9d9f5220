//! `CLIENT LIST` and `CLIENT INFO`. Tools parse the line by field name.

use super::filter::Filters;
use super::tracking::redirection;
use crate::clients::session::{Session, SessionId, SessionKind};
use crate::clients::tracking::Mode;
use crate::context::Ctx;
use crate::error::Outcome;
use std::fmt::Write;
use tanist_resp::{Args, Proto};
use tanist_types::Mono;

/// `CLIENT LIST [filter ...]`
pub(crate) fn list(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let filters = Filters::parse(ctx, args.skip(2), false)?;
    let mut text = String::new();
    for id in matching(ctx, &filters) {
        if let Some(session) = session(ctx, id) {
            text.push_str(&line(session, ctx.now.mono, Running::of(ctx, id, args)));
            text.push('\n');
        }
    }
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// `CLIENT INFO`
pub(crate) fn info(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut text = line(ctx.session, ctx.now.mono, Running::of(ctx, ctx.session.id, args));
    text.push('\n');
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// Values that only the running session has, because it uses its thread's buffers.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Running {
    /// Bytes of the command's arguments (`argv-mem`).
    argv: usize,
    /// Reply bytes of the batch so far (`obl`) and the capacity of their buffer (`rbs`).
    replies: usize,
    buffer: usize,
}

impl Running {
    /// For a session whose command, with these arguments, is rejected.
    pub(crate) fn refused(args: Args<'_, '_>) -> Running {
        Running { argv: args.iter().map(<[u8]>::len).sum(), ..Running::default() }
    }

    /// Zeros if `id` is not the running session.
    fn of(ctx: &Ctx<'_>, id: SessionId, args: Args<'_, '_>) -> Running {
        match id == ctx.session.id {
            true => Running {
                argv: args.iter().map(<[u8]>::len).sum(),
                replies: ctx.out.len(),
                buffer: ctx.out.capacity(),
            },
            false => Running::default(),
        }
    }
}

/// The connections that match the filters, oldest first. Closing ones are left out.
pub(super) fn matching(ctx: &Ctx<'_>, filters: &Filters) -> Vec<SessionId> {
    let own = ctx.session.id;
    let is_open = |s: &&Session| s.id == own || !s.close_after_reply;
    let matches = |&id: &SessionId| {
        session(ctx, id).filter(is_open).is_some_and(|s| filters.matches(s, id == own, ctx.now.mono))
    };
    all(ctx).into_iter().filter(matches).collect()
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

/// The flag letters of a session.
pub(super) fn flags(s: &Session) -> String {
    let tracking = s.tracking.as_deref();
    let marks = [
        (s.monitor, 'O'),
        (s.kind == SessionKind::Replica, 'S'),
        (s.is_primary(), 'M'),
        (s.is_subscribed(), 'P'),
        (s.multi.is_some(), 'x'),
        (s.is_blocked(), 'b'),
        (tracking.is_some(), 't'),
        (tracking.is_some_and(|t| t.broken), 'R'),
        (tracking.is_some_and(|t| matches!(t.mode, Mode::Prefixes(_))), 'B'),
        (s.watched_key_changed, 'd'),
        (s.close_after_reply, 'c'),
        (s.peer.unix, 'U'),
        (s.readonly, 'r'),
        (s.no_evict, 'e'),
        (s.no_touch, 'T'),
        (s.import_source, 'I'),
    ];
    let text: String = marks.iter().filter(|(on, _)| *on).map(|(_, letter)| *letter).collect();
    if text.is_empty() { "N".to_owned() } else { text }
}

/// Describes a session in one line, without the line break.
///
/// Pending output is a single buffer, shown as a list of one (`oll`, `omem`). Read and reply buffers belong
/// to the threads, so `qbuf-free` is only what this session keeps between batches, and `rbs`, `rbp` and `obl`
/// are zero for all but the running session.
pub(crate) fn line(s: &Session, now: Mono, running: Running) -> String {
    let mut out = String::with_capacity(400);
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let redirect = redirection(s.tracking.as_deref());
    let queued = s.multi.as_ref().map_or(-1, |m| m.queue.len() as i64);
    let multi_mem = s.queued_memory();
    let Running { argv, replies, buffer } = running;
    let memory = s.memory() + argv + buffer;
    let events = if s.unsent > 0 { "rw" } else { "r" };
    let command = s.last_command.map_or("NULL", |c| c.full_name);
    let protocol = if s.proto == Proto::Resp3 { 3 } else { 2 };
    let _ = write!(
        out,
        "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} capa={} db={} sub={} psub={} ssub={} \
         multi={queued} watch={} qbuf={} qbuf-free={} argv-mem={argv} multi-mem={multi_mem} rbs={buffer} rbp={replies} obl={replies} oll={} \
         omem={} tot-mem={memory} events={events} cmd={command} user={} redir={redirect} resp={protocol} lib-name={} lib-ver={} \
         tot-net-in={} tot-net-out={} tot-cmds={}",
        s.id.0,
        s.peer.addr,
        s.peer.laddr,
        s.peer.fd,
        text(&s.name),
        now.since(s.created).as_secs(),
        now.since(s.last_active).as_secs(),
        flags(s),
        if s.redirects { "r" } else { "" },
        s.db.0,
        s.channels.len(),
        s.patterns.len(),
        s.shard_channels.len(),
        s.watched.len(),
        s.query_buffer,
        s.spare,
        usize::from(s.pending_output() > 0),
        s.pending_output(),
        if s.is_primary() { "(superuser)".to_owned() } else { text(&s.user.name) },
        text(&s.lib_name),
        text(&s.lib_version),
        s.bytes_in,
        s.bytes_out,
        s.commands,
    );
    out
}
