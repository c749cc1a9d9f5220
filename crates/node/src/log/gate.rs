//! The reply gate: output for clients waits until the log entries that it may reveal are durable, or committed by a
//! majority.
//!
//! An output reveals at most what the log contains when its step ends, so that position is its condition. Outputs wait
//! in a queue: they leave in order, also those of one connection. Without a condition (`appendfsync always` on a
//! primary, or quorum commit) the gate is open and costs one comparison.
//!
//! With quorum commit, the reply to a read also waits until a majority has confirmed, after the read, that this node is
//! still the primary. An acknowledgement of any later entry confirms it. Without such an entry the log gets a request for
//! acknowledgements, for all reads together; the next one follows when it was answered. With leases no confirmation is
//! needed. Reads of keys without recent changes have a queue of their own, because they need not wait for disks.
//!
//! The changes of a suspended script or transaction are not in the log yet. What it sends meanwhile waits for its end.
//!
//! An output leaves only under the rule that was in force when it was produced. If that rule ends before, because the
//! role or the configuration changes, its connection is closed without it.
//!
//! Invariants (`docs/internals/invariants.md`): A4, Q1, Q2.

use super::Log;
use super::held::{Condition, Queues};
use crate::clients::Clients;
use crate::clients::session::{Session, SessionId, SessionKind, Sessions, Waiting};
use crate::input::{BatchResult, Next, Stopwatch};
use crate::output::{Output, Outputs};
use crate::replication::Repl;
use std::collections::BTreeSet;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_types::{LogPos, Now};

/// Replies usually wait for less than this.
const UNUSUAL_WAIT: Duration = Duration::from_millis(100);

/// Outputs that wait.
#[derive(Debug, Default)]
pub(crate) struct ReplyGate {
    held: Queues,
    /// The end of the last change that the running batch may reveal, if it has read or changed data.
    observed: Option<LogPos>,
    /// The end of the last entry that was only appended to confirm reads.
    confirming: LogPos,
    /// Clients read, and the leases are about to end.
    needs_leases: bool,
    /// The rule for the waiting outputs, as of the end of the last step.
    rule: Option<Revealed>,
    /// That rule has ended in this step.
    is_void: bool,
}

/// What output may reveal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Revealed {
    /// Entries before this position.
    pub(crate) up_to: LogPos,
    /// A majority has received the entries before this position.
    received: LogPos,
    /// Reads need a confirmation by other members, or their leases.
    confirms_reads: bool,
    /// Output promises that what it reveals is durable or committed.
    is_promised: bool,
    /// The disk takes no entries, for an unknown time.
    is_stalled: bool,
    /// A suspended script or transaction has made changes that must be committed before they are revealed.
    has_unlogged: bool,
}

impl Revealed {
    /// Adds that a suspended script or transaction has made changes.
    pub(crate) fn with_unlogged(self, has_unlogged: bool) -> Revealed {
        Revealed { has_unlogged: has_unlogged && self.is_promised, ..self }
    }
}

impl ReplyGate {
    /// Records that the running batch reads or changes data whose last change ends at `change`.
    #[inline]
    pub(crate) fn observe(&mut self, change: LogPos) {
        self.observed = self.observed.max(Some(change));
    }

    /// Whether the gate has nothing to do with this rule, and had nothing to do in the last step.
    #[inline]
    pub(crate) fn is_open(&self, revealed: Option<Revealed>) -> bool {
        revealed.is_none() && self.rule.is_none()
    }

    /// Returns a session whose waiting output has changed its size notably, so that its limits are checked.
    #[inline]
    pub(crate) fn next_resized(&mut self) -> Option<SessionId> {
        self.held.resized.pop()
    }

    /// Frees the output of a session that was closed.
    pub(crate) fn forget(&mut self, closed: &Session, sessions: &Sessions) {
        self.held.forget(closed, sessions);
    }

    /// Closes the connections whose output waits for a rule that has ended, before the outputs from index `first` on.
    #[inline]
    pub(crate) fn close_void(&mut self, sessions: &mut Sessions, first: usize, outs: &mut Outputs) {
        if std::mem::take(&mut self.is_void) {
            self.close_waiting(sessions, first, outs);
        }
    }

    #[cold]
    fn close_waiting(&mut self, sessions: &mut Sessions, first: usize, outs: &mut Outputs) {
        let promised = self.rule.filter(|rule| rule.is_promised);
        let replies_later = |s: &Session| {
            matches!(s.waiting, Some(Waiting::Busy | Waiting::Suspended))
                && promised.is_some_and(|rule| s.last_write > rule.up_to)
        };
        let waits = |s: &&Session| (!s.held.is_empty() || replies_later(s)) && !is_exempt(s);
        // In order, so that equal inputs have equal outputs.
        let ids: BTreeSet<SessionId> = sessions.others().filter(waits).map(|s| s.id).collect();
        self.held.drop_output_of(&ids, sessions);
        let later = outs.split_off(first);
        let closes = ids.into_iter().map(|session| Output::Close { session, flush: false });
        closes.chain(later).for_each(|output| outs.push(output));
    }
}

/// Replicas get the log itself. Sentinels get no data, and without them there may be no majority.
fn is_exempt(session: &Session) -> bool {
    session.kind == SessionKind::Replica || session.is_only_sentinel()
}

impl Log {
    /// What output for clients may reveal, if some of it must wait.
    #[inline]
    pub(crate) fn revealed(&self, config: &ServerConfig, repl: &Repl) -> Option<Revealed> {
        let on_disk = self.syncs_always(config);
        let written = self.written(config);
        if !on_disk && written.is_none() && self.lineage.members().is_none() || repl.is_replica() {
            return None;
        }
        let confirms_reads = repl.needs_confirmation(self);
        let up_to = repl.committed(self).min(written.unwrap_or(self.end()));
        let received = if confirms_reads && up_to < self.end() { repl.received(self) } else { up_to };
        let is_promised = on_disk || self.lineage.members().is_some();
        let is_stalled = self.file.is_stalled();
        Some(Revealed { up_to, received, confirms_reads, is_promised, is_stalled, has_unlogged: false })
    }

    /// Whether output waits for `appendfsync always` or quorum commit, or that of the running step may have to.
    pub(crate) fn has_open_promises(&self, config: &ServerConfig, repl: &Repl) -> bool {
        self.revealed(config, repl).is_some_and(|revealed| {
            let is_unconfirmed = revealed.confirms_reads && self.gate.observed.is_some();
            revealed.is_promised && (is_unconfirmed || !self.has_released(self.end(), config, repl))
        })
    }

    /// Whether no output waits, and the entries before `end` may be revealed.
    pub(crate) fn has_released(&self, end: LogPos, config: &ServerConfig, repl: &Repl) -> bool {
        self.gate.held.is_empty() && self.revealed(config, repl).is_none_or(|revealed| end <= revealed.up_to)
    }

    /// Whether new output must wait for entries. While the disk of a node without quorum commit fails, reads continue:
    /// only the output that follows a write waits.
    fn must_hold(&self, revealed: Revealed, follows_write: bool) -> bool {
        let is_failing = revealed.is_stalled && self.lineage.members().is_none();
        revealed.up_to < self.end() && (!is_failing || follows_write)
    }

    /// What new output waits for: the end of the log, or the entry that earlier output waits for.
    fn needed(&self) -> Option<LogPos> {
        (!self.gate.held.awaits_entry()).then(|| self.end())
    }

    /// Holds the reply of a batch, the bytes of `out` from `begin` on, if it must wait. The shell then sends nothing.
    /// `revealed` is the result of [`Log::revealed`]. `has_written`: the batch has changed data, which a transaction can
    /// also do after it has stalled the files itself.
    #[inline]
    #[allow(clippy::too_many_arguments)]
    pub(crate) fn hold_reply(
        &mut self,
        revealed: Option<Revealed>,
        repl: &Repl,
        clients: &mut Clients,
        id: SessionId,
        out: &mut Vec<u8>,
        begin: usize,
        result: BatchResult,
        has_written: bool,
        now: Now,
        watch: &dyn Stopwatch,
    ) -> BatchResult {
        let observed = self.gate.observed.take();
        let Some(session) = clients.sessions.get_mut(id) else { return result };
        let closes = result.next == Next::Close;
        // A blocked command or a suspended script replies later. Its reply follows this empty one, which gets confirmed.
        let replies_later =
            result.next == Next::Wait && observed.is_some() && revealed.is_some_and(|r| r.confirms_reads);
        if out.len() == begin && !closes && !replies_later {
            return result;
        }
        let is_behind = !session.held.is_empty() || session.held.is_dropped();
        let condition = match revealed {
            // The log follows the reply to `PSYNC` at once.
            _ if session.kind == SessionKind::Replica => None,
            Some(revealed) if revealed.has_unlogged && session.waiting == Some(Waiting::Suspended) => {
                Some(Condition::ScriptEnd)
            }
            Some(revealed) if !revealed.confirms_reads => {
                // The only member must answer `PING` and `INFO` while its disk fails.
                let is_exempt = observed.is_none() && revealed.is_stalled && !has_written;
                (!is_exempt && self.must_hold(revealed, has_written))
                    .then(|| Condition::Commit(self.needed()))
            }
            // `PING` also works without a majority.
            Some(revealed) => observed.and_then(|change| {
                let changes = &clients.recent_changes;
                let is_committed = !changes.are_open() && change <= revealed.up_to;
                self.condition_of_read(is_committed && !is_behind, repl, watch)
            }),
            None => None,
        };
        let Some(condition) = condition.or_else(|| is_behind.then(|| Condition::Commit(self.needed())))
        else {
            return result;
        };
        let reply = Output::Send { session: id, bytes: out.split_off(begin) };
        self.gate.held.hold(session, reply, condition, now.mono);
        if closes {
            self.gate.held.hold(session, Output::Close { session: id, flush: true }, condition, now.mono);
            return BatchResult { next: Next::Wait, ..result };
        }
        result
    }

    /// What a reply with data waits for in a group of several members.
    #[inline]
    fn condition_of_read(
        &mut self,
        is_committed: bool,
        repl: &Repl,
        watch: &dyn Stopwatch,
    ) -> Option<Condition> {
        // The clock is read after the commands have run (Q2).
        let is_leased = repl.has_leases() && repl.leases.are_valid(watch.read());
        self.gate.needs_leases |= repl.has_leases();
        if is_committed && is_leased {
            return None;
        }
        let mut needs = self.needed();
        if !is_leased {
            needs = None;
        }
        Some(if is_committed { Condition::Confirmation(needs) } else { Condition::Commit(needs) })
    }

    /// Passes on an output that reveals no data, after the session's earlier output. Called after [`Log::gate_outputs`].
    pub(crate) fn pass_in_order(
        &mut self,
        session: &mut Session,
        output: Output,
        now: Now,
        outs: &mut Outputs,
    ) {
        if session.held.is_empty() && !session.held.is_dropped() {
            outs.push(output);
        } else {
            self.gate.held.hold(session, output, Condition::Commit(self.needed()), now.mono);
        }
    }

    /// Called before new entries are sent: the held replies wait for the last one. If there is none, a request for
    /// acknowledgements is appended, unless one is on its way.
    #[inline]
    pub(crate) fn confirm_reads(&mut self, repl: &mut Repl, is_frozen: bool, now: Now) {
        if std::mem::take(&mut self.gate.needs_leases) && !is_frozen {
            repl.renew_leases(self, now);
        }
        if self.gate.held.awaits_entry() {
            self.request_confirmation(repl, is_frozen);
        }
    }

    fn request_confirmation(&mut self, repl: &Repl, is_frozen: bool) {
        if self.end() == repl.flushed {
            if is_frozen || repl.received(self) < self.gate.confirming {
                return;
            }
            repl.request_acks(self);
            self.gate.confirming = self.end();
        }
        if self.end() != repl.flushed {
            self.gate.held.assign(self.end());
        }
    }

    /// Holds the outputs from index `first` on that must wait, and releases those whose condition is met. `revealed` is
    /// the result of [`Log::revealed`].
    pub(crate) fn gate_outputs(
        &mut self,
        revealed: Option<Revealed>,
        sessions: &mut Sessions,
        first: usize,
        now: Now,
        outs: &mut Outputs,
    ) {
        self.gate.close_void(sessions, first, outs);
        let had_unlogged = std::mem::replace(&mut self.gate.rule, revealed).is_some_and(|r| r.has_unlogged);
        let needs = self.needed();
        let mut condition = Condition::Commit(needs);
        if revealed.is_some_and(|revealed| revealed.has_unlogged) {
            condition = Condition::ScriptEnd;
        } else if had_unlogged {
            self.gate.held.unpark(needs, sessions);
        }
        for output in outs.split_off(first) {
            let (Output::Send { session, .. } | Output::Close { session, flush: true }) = output else {
                outs.push(output);
                continue;
            };
            let Some(session) = sessions.get_mut(session) else {
                // It was closed in this step, and its waiting output is gone.
                outs.push(Output::Close { session, flush: false });
                continue;
            };
            let reveals = revealed.is_some_and(|revealed| {
                let follows_write = had_unlogged || session.last_write > revealed.up_to;
                revealed.has_unlogged || self.must_hold(revealed, follows_write)
            });
            if reveals && !is_exempt(session) {
                self.gate.held.hold(session, output, condition, now.mono);
            } else {
                self.pass_in_order(session, output, now, outs);
            }
        }
        self.gate.held.release(revealed.map(|r| r.up_to), revealed.map(|r| r.received), sessions, outs);
    }

    /// What replies wait for longer than usual, for operators.
    pub(crate) fn unusual_wait(&self, repl: &Repl, now: Now) -> &'static str {
        let oldest = self.gate.held.oldest();
        match oldest.filter(|held| now.mono.since(held.since) >= UNUSUAL_WAIT) {
            _ if !repl.has_quorum() => "majority",
            None => "nothing",
            Some(held) => {
                let is_received = held.needs.is_some_and(|needs| needs <= repl.received(self));
                if is_received { "disk" } else { "members" }
            }
        }
    }

    /// Closes the connections whose replies wait, when this step ends: this node gives up its role or a guarantee, and its
    /// unconfirmed writes may not survive. Their outcome is unknown, so the clients get no reply.
    pub(crate) fn close_held_sessions(&mut self) {
        self.gate.is_void = self.gate.rule.is_some();
    }
}
