//! Client input and output buffers held by the shell: for `CLIENT LIST`, `INFO` and
//! `client-output-buffer-limit`.
//!
//! A connection reports its pending output only if it could not write everything at once, so a client that
//! reads its replies costs nothing here. The limits are enforced on each report, and by a timer for clients
//! that stay above the soft limit. Output that waits in the reply gate counts too. Replicas have their own check
//! ([`tanist_replication::Replicas::too_slow`]): they share the log instead of having a buffer each.

use super::Clients;
use super::session::{Ending, Session, SessionId, SessionKind};
use crate::clients::describe::Running;
use crate::output::{LogLevel, Output, Outputs};
use crate::stats::Stats;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_config::{BufferLimit, ServerConfig};
use tanist_types::Mono;

/// Maximum pending output, in bytes, of a client that has not authenticated. It only gets error replies,
/// which must not pile up.
const UNAUTHENTICATED_LIMIT: u64 = 1024;

/// Held output of such a client counts only beyond this size: its socket would have taken that much.
const SOCKET_BUFFER: usize = 64 << 10;

/// Buffer state that is not kept per session.
#[derive(Clone, Debug, Default)]
pub(crate) struct Buffers {
    /// When each session reached the soft limit of its class.
    above_soft: BTreeMap<SessionId, Mono>,
    pub(crate) recent: Recent,
    /// The limits have changed: check all clients again.
    pub(crate) recheck_all: bool,
}

/// Largest buffers of the last seconds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Recent([Second; Recent::SECONDS]);

#[derive(Clone, Copy, Debug, Default)]
struct Second {
    at: u64,
    input: usize,
    output: usize,
}

impl Buffers {
    /// Removes the state of a closed session.
    pub(crate) fn forget(&mut self, id: SessionId) {
        self.above_soft.remove(&id);
    }
}

impl Recent {
    /// Same as Valkey.
    const SECONDS: usize = 8;

    #[inline]
    pub(crate) fn record_usage(&mut self, now: Mono, input: usize, output: usize) {
        let at = now.nanos() / 1_000_000_000;
        let second = &mut self.0[at as usize % Recent::SECONDS];
        if second.at != at {
            *second = Second { at, ..Second::default() };
        }
        second.input = second.input.max(input);
        second.output = second.output.max(output);
    }

    /// Returns the largest input and output buffer in bytes.
    pub(crate) fn largest(&self, now: Mono) -> (usize, usize) {
        let now = now.nanos() / 1_000_000_000;
        let fresh = || self.0.iter().filter(|s| s.at + Recent::SECONDS as u64 > now);
        (fresh().map(|s| s.input).max().unwrap_or(0), fresh().map(|s| s.output).max().unwrap_or(0))
    }
}

impl Clients {
    /// Stores a session's buffer sizes as reported by the shell: unparsed input, spare capacity and pending
    /// output. Returns the session's kind.
    pub(crate) fn note_buffers(
        &mut self,
        id: SessionId,
        (unread, spare, unsent): (usize, usize, usize),
        now: Mono,
    ) -> Option<SessionKind> {
        let s = self.sessions.get_mut(id)?;
        // Unless more output waits, the report is about bytes that were read or written.
        if unsent <= s.unsent {
            s.last_busy = now;
        }
        s.query_buffer = unread;
        s.spare = spare;
        s.grace.note_unsent(s.unsent, unsent, now);
        s.unsent = unsent;
        self.buffers.recent.record_usage(now, unread, unsent);
        Some(s.kind)
    }

    /// Logs and counts a session that the shell closes because its input exceeds `client-query-buffer-limit`.
    pub(crate) fn query_buffer_exceeded(
        &self,
        id: SessionId,
        now: Mono,
        stats: &mut Stats,
        outs: &mut Outputs,
    ) {
        let Some(s) = self.sessions.get(id) else { return };
        let line = crate::clients::describe::line(s, now, Running::default());
        outs.log(
            LogLevel::Warning,
            format!("A client is disconnected because its input exceeds client-query-buffer-limit: {line}"),
        );
        stats.query_buffer_limit_disconnections += 1;
    }

    /// Closes a session whose pending output is above the hard limit, or above the soft limit for too long.
    pub(crate) fn enforce_output_limit(
        &mut self,
        id: SessionId,
        config: &ServerConfig,
        now: Mono,
        stats: &mut Stats,
        outs: &mut Outputs,
    ) {
        let Some(s) = self.sessions.get(id).filter(|s| s.ending != Some(Ending::Now)) else { return };
        let mut limit = output_limit(config, s.kind);
        let mut size = s.pending_output() as u64;
        if !self.is_authenticated(id) {
            limit.hard = UNAUTHENTICATED_LIMIT;
            size -= s.held.bytes.min(SOCKET_BUFFER) as u64;
        }
        if limit.soft == 0 || size < limit.soft {
            self.buffers.above_soft.remove(&id);
        } else {
            self.buffers.above_soft.entry(id).or_insert(now);
        }
        let since = self.buffers.above_soft.get(&id);
        let above_for_too_long = since.is_some_and(|since| *since + soft_time(limit) <= now);
        if limit.hard > 0 && size >= limit.hard || above_for_too_long {
            note_overflow(s, now, stats, outs);
            self.buffers.above_soft.remove(&id);
            if let Some(s) = self.sessions.get_mut(id) {
                s.ending = Some(Ending::Now);
            }
            outs.push(Output::Close { session: id, flush: false });
        }
    }

    /// Checks the sessions above a soft limit; if the limits have changed, all sessions with pending output.
    pub(crate) fn enforce_soft_limits(
        &mut self,
        config: &ServerConfig,
        now: Mono,
        stats: &mut Stats,
        outs: &mut Outputs,
    ) {
        if std::mem::take(&mut self.buffers.recheck_all) {
            self.enforce_all_limits(config, now, stats, outs);
        }
        if !self.buffers.above_soft.is_empty() {
            for id in self.buffers.above_soft.keys().copied().collect::<Vec<_>>() {
                self.enforce_output_limit(id, config, now, stats, outs);
            }
        }
    }

    fn enforce_all_limits(
        &mut self,
        config: &ServerConfig,
        now: Mono,
        stats: &mut Stats,
        outs: &mut Outputs,
    ) {
        let has_pending = |s: &&Session| s.pending_output() > 0 && s.kind != SessionKind::Replica;
        for id in self.sessions.others().filter(has_pending).map(|s| s.id).collect::<Vec<_>>() {
            self.enforce_output_limit(id, config, now, stats, outs);
        }
    }

    /// Next time at which [`Clients::enforce_soft_limits`] must run.
    pub(crate) fn slow_readers_deadline(&self, config: &ServerConfig) -> Mono {
        if self.buffers.recheck_all {
            return Mono::ZERO;
        }
        let due = |(id, since): (&SessionId, &Mono)| {
            let kind = self.sessions.get(*id).map(|s| s.kind).unwrap_or_default();
            *since + soft_time(output_limit(config, kind))
        };
        self.buffers.above_soft.iter().map(due).min().unwrap_or(Mono::NEVER)
    }

    /// Counts the bytes sent to sessions outside of their own batches: all outputs from index `from` on.
    pub(crate) fn count_sent(&mut self, outs: &Outputs, from: usize, now: Mono, stats: &mut Stats) {
        for output in outs.from(from) {
            if let Output::Send { session, bytes } = output {
                stats.net_out += bytes.len() as u64;
                if let Some(s) = self.sessions.get_mut(*session) {
                    s.bytes_out += bytes.len() as u64;
                    // An attached session gets checkpoints although it is idle.
                    if s.unsent == 0 && s.attachment.is_none() {
                        s.last_busy = now;
                    }
                }
            }
        }
    }
}

/// Maximum size in bytes of the replies of one batch.
pub(crate) fn reply_limit(config: &ServerConfig, session: &Session) -> usize {
    let bounded = session.kind != SessionKind::Replica && !session.is_primary();
    match output_limit(config, session.kind).hard {
        hard if hard > 0 && bounded => usize::try_from(hard).unwrap_or(usize::MAX),
        _ => usize::MAX,
    }
}

/// Closes the running session because its replies exceed the output buffer limit. They are not sent.
#[cold]
pub(crate) fn close_for_large_replies(
    session: &mut Session,
    now: Mono,
    stats: &mut Stats,
    outs: &mut Outputs,
) {
    note_overflow(session, now, stats, outs);
    session.ending = Some(Ending::Now);
}

fn note_overflow(session: &Session, now: Mono, stats: &mut Stats, outs: &mut Outputs) {
    let line = crate::clients::describe::line(session, now, Running::default());
    outs.log(
        LogLevel::Warning,
        // Operators' alerts search the log for these words.
        format!("Client {line} scheduled to be closed ASAP for overcoming of output buffer limits."),
    );
    stats.output_buffer_limit_disconnections += 1;
}

fn output_limit(config: &ServerConfig, kind: SessionKind) -> BufferLimit {
    let limits = &config.client_output_buffer_limit;
    match kind {
        SessionKind::Normal => limits.normal,
        SessionKind::Pubsub => limits.pubsub,
        SessionKind::Replica => limits.replica,
    }
}

/// Returns how long output may stay above the soft limit. Redis counts whole seconds and closes the client
/// when more than the limit have passed, so 0 allows peaks of less than a second.
pub(crate) fn soft_time(limit: BufferLimit) -> Duration {
    Duration::from_secs(limit.soft_seconds.max(1))
}
