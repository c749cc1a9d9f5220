//! Describes a session in one line, for `CLIENT LIST` and log messages. Tools parse the line by field name.

use super::session::{Session, SessionKind};
use super::tracking::{Mode, Tracking};
use std::fmt::Write;
use tanist_connection::Flags;
use tanist_resp::{Args, Proto};
use tanist_types::Mono;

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

    /// For the session that runs a command with these arguments and this reply buffer.
    pub(crate) fn of(args: Args<'_, '_>, out: &Vec<u8>) -> Running {
        Running { replies: out.len(), buffer: out.capacity(), ..Running::refused(args) }
    }
}

/// Value of `redir` and `CLIENT GETREDIR`: -1 if tracking is off, 0 if messages go to this client.
pub(crate) fn redirection(tracking: Option<&Tracking>) -> i64 {
    tracking.map_or(-1, |t| t.redirect.map_or(0, |id| id.0 as i64))
}

/// The flag letters of a session.
pub(crate) fn flags(s: &Session) -> Flags {
    let tracking = s.tracking.as_deref();
    Flags::of(&[
        (s.monitor, b'O'),
        (s.kind == SessionKind::Replica, b'S'),
        (s.is_primary(), b'M'),
        (s.is_subscribed(), b'P'),
        (s.multi.is_some(), b'x'),
        (s.is_blocked(), b'b'),
        (tracking.is_some(), b't'),
        (tracking.is_some_and(|t| t.broken), b'R'),
        (tracking.is_some_and(|t| matches!(t.mode, Mode::Prefixes(_))), b'B'),
        (s.watched_key_changed, b'd'),
        (s.ending.is_some(), b'c'),
        (s.peer.unix, b'U'),
        (s.readonly, b'r'),
        (s.no_evict, b'e'),
        (s.no_touch, b'T'),
        (s.import_source, b'I'),
    ])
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
        s.client_id.0,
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
