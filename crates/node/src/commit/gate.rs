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
//! On a replica with `replica-reads`, output waits until the primary has reported the commit.
//!
//! The changes of a suspended script or transaction are not in the log yet. What it sends meanwhile waits for its end.
//!
//! An output leaves only under the rule that was in force when it was produced. If that rule ends before, because the
//! role or the configuration changes, its connection is closed without it.
//!
//! Invariants (`docs/internals/invariants.md`): A4, Q1, Q2, RR3.

use super::Commit;
use super::held::{Condition, Queues, UNUSUAL_WAIT};
use super::positions::{Guarantee, Positions, Rule};
use crate::clients::Clients;
use crate::clients::session::{Session, SessionId, SessionKind, Sessions, Waiting};
use crate::input::{Next, Stopwatch};
use crate::output::{Output, Outputs};
use bytes::Bytes;
use std::collections::BTreeSet;
use tanist_resp::Piece;
use tanist_types::{LogPos, Mono};

/// With so many bytes of waiting output, commands that would add more are delayed until half of it has left. That is less than
/// the default output limit of a subscriber.
const CAPACITY: usize = 16 << 20;

/// Whether the gate takes the output of further commands.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Room {
    #[default]
    Free,
    /// Commands for data and messages wait until output has left.
    Full,
    /// It is full, and the majority or the disk has failed, which may last. Only messages wait: commands for data then get
    /// an error, or a reply that is not held.
    Stuck,
}

/// Outputs that wait.
#[derive(Debug, Default)]
pub(super) struct ReplyGate {
    held: Queues,
    /// As of the end of the last step.
    room: Room,
    /// The end of the last change that the running batch may reveal, if it has read or changed data.
    observed: Option<LogPos>,
    /// The end of the last entry that was only appended to confirm reads.
    confirming: LogPos,
    /// The rule for the waiting outputs, as of the end of the last step.
    rule: Option<Rule>,
    /// That rule has ended in this step.
    is_void: bool,
}

/// The replies to a batch of commands.
pub(crate) struct BatchReply<'a> {
    pub(crate) session: SessionId,
    /// They are the bytes of `out` from `begin` on.
    pub(crate) out: &'a mut Vec<u8>,
    pub(crate) begin: usize,
    /// What the connection does after them.
    pub(crate) next: Next,
    /// The batch has changed data, which a transaction can also do after it has stalled the files itself.
    pub(crate) has_written: bool,
}

impl Commit {
    /// Records that the running batch reads or changes data whose last change ends at `change`.
    #[inline]
    pub(crate) fn observe(&mut self, change: LogPos) {
        self.gate.observed = self.gate.observed.max(Some(change));
    }

    /// Whether no output has to wait, and none had to in the last step.
    #[inline]
    pub(crate) fn is_open(&self, at: Positions) -> bool {
        at.rule.is_none() && self.gate.rule.is_none()
    }

    /// Holds the replies to a batch if they must wait. The shell then sends nothing. Returns what the connection does
    /// next.
    #[inline]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn hold_reply(
        &mut self,
        at: Positions,
        reply: BatchReply<'_>,
        clients: &mut Clients,
        now: Mono,
        watch: &dyn Stopwatch,
    ) -> Next {
        let BatchReply { session: id, out, begin, next, has_written } = reply;
        let observed = self.gate.observed.take();
        let Some(session) = clients.sessions.get_mut(id) else { return next };
        let confirms_reads = at.rule.is_some_and(|rule| rule.guarantee == Guarantee::Majority);
        // A blocked command or a suspended script replies later. Its reply follows this empty one, which gets confirmed.
        let replies_later = next == Next::Wait && observed.is_some() && confirms_reads;
        if out.len() == begin && next != Next::Close && !replies_later {
            return next;
        }
        let is_behind = session.held.is_ahead_of_new_output();
        let commit = Condition::Commit(self.needed(at));
        let condition = match at.rule {
            // The log follows the reply to `PSYNC` at once.
            _ if session.kind == SessionKind::Replica => None,
            Some(rule) if rule.guarantee == Guarantee::Reported => {
                observed.filter(|change| *change > rule.up_to && session.uses_data).map(|_| commit)
            }
            // The next commit may need this sentinel as a witness, whose commands would wait behind the reply.
            Some(rule) if rule.guarantee == Guarantee::OnlyMember && session.is_only_sentinel() => None,
            Some(rule) if rule.has_unlogged && session.waiting == Some(Waiting::Suspended) => {
                Some(Condition::ScriptEnd)
            }
            Some(rule) if !confirms_reads => {
                // The only member must answer `PING` and `INFO` while its disk fails.
                let is_exempt = observed.is_none() && rule.is_stalled && !has_written;
                (!is_exempt && must_hold(rule, at.end, has_written)).then_some(commit)
            }
            // `PING` also works without a majority.
            Some(rule) => observed.and_then(|change| {
                let is_committed = clients.changed_keys.is_empty() && change <= rule.up_to;
                self.condition_of_read(is_committed && !is_behind, at, watch)
            }),
            None => None,
        };
        let Some(condition) = condition.or(is_behind.then_some(commit)) else { return next };
        let mut earlier = begin;
        std::mem::take(&mut clients.shared_replies.inserts).for_each_piece(out, |piece| {
            let bytes = match piece {
                Piece::Plain(bytes) => Bytes::copy_from_slice(&bytes[std::mem::take(&mut earlier)..]),
                Piece::Shared(bytes) => bytes.clone(),
            };
            self.gate.held.hold(session, Output::Send { session: id, bytes }, condition, now);
        });
        out.truncate(begin);
        if next != Next::Close {
            return next;
        }
        self.gate.held.hold(session, Output::Close { session: id, flush: true }, condition, now);
        Next::Wait
    }

    /// What a reply with data waits for in a group of several members.
    #[inline]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn condition_of_read(
        &mut self,
        is_committed: bool,
        at: Positions,
        watch: &dyn Stopwatch,
    ) -> Option<Condition> {
        let is_leased = self.leases.cover_read(watch);
        if is_committed && is_leased {
            return None;
        }
        let needs = self.needed(at).filter(|_| is_leased);
        Some(if is_committed { Condition::Confirmation(needs) } else { Condition::Commit(needs) })
    }

    /// What new output waits for: the end of the log, or the entry that earlier output waits for.
    fn needed(&self, at: Positions) -> Option<LogPos> {
        (!self.awaits_entry()).then_some(at.end)
    }

    /// Whether replies wait for an entry that does not exist yet. Its acknowledgements will confirm them.
    #[inline]
    pub(crate) fn awaits_entry(&self) -> bool {
        self.gate.held.awaits_entry()
    }

    /// Whether an entry may be appended only for that, because a majority has `received` the last such entry.
    pub(crate) fn may_request_confirmation(&self, received: LogPos) -> bool {
        received >= self.gate.confirming
    }

    /// Lets those replies wait for the new entry that ends at `end`. `is_request`: it was appended only for them.
    pub(crate) fn confirm_with(&mut self, end: LogPos, is_request: bool) {
        if is_request {
            self.gate.confirming = end;
        }
        self.gate.held.assign(end);
    }

    /// Holds the outputs from index `first` on that must wait, and releases those whose condition is met.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn gate_outputs(
        &mut self,
        at: Positions,
        sessions: &mut Sessions,
        mut first: usize,
        now: Mono,
        outs: &mut Outputs,
    ) {
        let is_replica = at.rule.is_some_and(|rule| rule.guarantee == Guarantee::Reported);
        if let Some(rule) = at.rule {
            self.recent_changes.committed(rule.up_to);
            if !is_replica {
                self.quorum.note_committed(rule.up_to);
            }
        }
        self.close_void(sessions, first, outs);
        if is_replica && self.gate.rule.is_some_and(|rule| rule.guarantee != Guarantee::Reported) {
            // What is left from its time as the primary reveals no data, and precedes the output of this step.
            let later = outs.split_off(first);
            self.gate.held.unpark(None, sessions);
            self.gate.held.release(None, None, sessions, now, outs);
            first = outs.len();
            later.into_iter().for_each(|output| outs.push(output));
        }
        let had_unlogged =
            std::mem::replace(&mut self.gate.rule, at.rule).is_some_and(|rule| rule.has_unlogged);
        let needs = self.needed(at);
        let mut condition = Condition::Commit(needs);
        if at.rule.is_some_and(|rule| rule.has_unlogged) {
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
            let reveals = at.rule.is_some_and(|rule| {
                let follows_write = had_unlogged || session.last_write > rule.up_to;
                rule.has_unlogged || must_hold(rule, at.end, follows_write)
            });
            if reveals && !is_exempt(session) && (!is_replica || session.receives_data()) {
                self.gate.held.hold(session, output, condition, now);
            } else {
                self.pass_in_order(at, session, output, now, outs);
            }
        }
        self.gate.held.release(at.rule.map(|r| r.up_to), at.rule.map(|r| r.received), sessions, now, outs);
    }

    /// Records that a command of an earlier step has logged changes in this one. The output of this step may reveal them, so
    /// it waits even if the disk has failed since.
    pub(crate) fn note_late_changes(&mut self) {
        if let Some(rule) = &mut self.gate.rule {
            rule.has_unlogged = rule.guarantee > Guarantee::Written;
        }
    }

    /// The end of the log that output could reveal in the last step, if it had to wait for anything.
    pub(crate) fn revealed(&self) -> Option<LogPos> {
        self.gate.rule.map(|rule| rule.up_to)
    }

    /// The rule of the last step, if it needs a majority and has not ended.
    #[inline]
    pub(crate) fn rule_of_majority(&self) -> Option<Rule> {
        self.gate.rule.filter(|rule| rule.guarantee == Guarantee::Majority && !self.gate.is_void)
    }

    /// Whether output needs a majority, and that is not connected.
    pub(crate) fn has_lost_majority(&self) -> bool {
        self.gate.rule.is_some_and(|rule| rule.guarantee == Guarantee::Majority) && !self.quorum.is_reached()
    }

    #[inline]
    pub(crate) fn room(&self) -> Room {
        self.gate.room
    }

    /// Whether the waiting output has reached the capacity of the gate, also within a step.
    #[inline]
    pub(crate) fn is_filled(&self) -> bool {
        self.gate.held.memory >= CAPACITY
    }

    /// Decides about the room at the end of a step. Returns whether delayed commands may now continue.
    #[inline]
    pub(crate) fn update_room(&mut self) -> bool {
        let before = self.gate.room;
        let limit = if before == Room::Free { CAPACITY } else { CAPACITY / 2 };
        let may_continue = |rule: Rule| match rule.guarantee {
            Guarantee::Majority => self.quorum.is_reached(),
            _ => !is_failing(rule),
        };
        let full = self.gate.rule.filter(|_| self.gate.held.memory >= limit);
        self.gate.room =
            full.map_or(Room::Free, |rule| if may_continue(rule) { Room::Full } else { Room::Stuck });
        before != Room::Free && before != self.gate.room
    }

    /// Passes on an output that reveals no data, after the session's earlier output.
    pub(crate) fn pass_in_order(
        &mut self,
        at: Positions,
        session: &mut Session,
        output: Output,
        now: Mono,
        outs: &mut Outputs,
    ) {
        if session.held.is_ahead_of_new_output() {
            self.gate.held.hold(session, output, Condition::Commit(self.needed(at)), now);
        } else {
            outs.push(output);
        }
    }

    /// Whether output waits for `appendfsync always` or quorum commit, or that of the running step may have to.
    pub(crate) fn has_open_promises(&self, at: Positions) -> bool {
        at.rule.is_some_and(|rule| {
            let is_unconfirmed = rule.guarantee == Guarantee::Majority && self.gate.observed.is_some();
            rule.guarantee > Guarantee::Written && (is_unconfirmed || !self.has_released(at.end, at))
        })
    }

    #[inline]
    pub(crate) fn holds_output(&self) -> bool {
        !self.gate.held.is_empty()
    }

    /// Since when the oldest output waits for a commit.
    pub(crate) fn held_since(&self) -> Option<Mono> {
        self.gate.held.oldest().map(|held| held.since)
    }

    /// Whether no output waits, and the entries before `end` may be revealed.
    pub(crate) fn has_released(&self, end: LogPos, at: Positions) -> bool {
        self.gate.held.is_empty() && at.rule.is_none_or(|rule| end <= rule.up_to)
    }

    /// What replies wait for longer than usual, for operators. A majority has the log up to `received`.
    pub(crate) fn unusual_wait(&self, received: LogPos, now: Mono) -> &'static str {
        match self.gate.held.oldest().filter(|held| now.since(held.since) >= UNUSUAL_WAIT) {
            _ if !self.quorum.is_reached() => "majority",
            None => "nothing",
            Some(held) if held.needs.is_some_and(|needs| needs <= received) => "disk",
            Some(_) => "members",
        }
    }

    /// Returns a session whose waiting output has changed its size notably, so that its limits are checked.
    #[inline]
    pub(crate) fn next_resized(&mut self) -> Option<SessionId> {
        self.gate.held.resized.pop()
    }

    /// Frees the output of a session that was closed.
    pub(crate) fn forget(&mut self, closed: &Session, sessions: &Sessions) {
        self.gate.held.forget(closed, sessions);
    }

    /// Closes the connections whose replies wait, when this step ends: this node gives up its role or a guarantee, and its
    /// unconfirmed writes may not survive. Their outcome is unknown, so the clients get no reply.
    pub(crate) fn close_held_sessions(&mut self) {
        self.gate.is_void = self.gate.rule.is_some();
    }

    /// Whether the rule has ended in this step before it covered a write that ends at `end`.
    pub(crate) fn abandons(&self, end: LogPos) -> bool {
        self.gate.is_void
            && self.gate.rule.is_some_and(|rule| rule.guarantee > Guarantee::Written && end > rule.up_to)
    }

    /// Closes the connections whose output waits for a rule that has ended, before the outputs from index `first` on.
    #[inline]
    pub(crate) fn close_void(&mut self, sessions: &mut Sessions, first: usize, outs: &mut Outputs) {
        if std::mem::take(&mut self.gate.is_void) {
            self.gate.close_waiting(sessions, first, outs);
        }
    }
}

impl ReplyGate {
    /// Forgets the last request for acknowledgements. The log may have been replaced by a shorter one since.
    pub(super) fn forget_request(&mut self) {
        self.confirming = LogPos::ZERO;
    }

    #[cold]
    fn close_waiting(&mut self, sessions: &mut Sessions, first: usize, outs: &mut Outputs) {
        let promised = self.rule.filter(|rule| rule.guarantee > Guarantee::Written);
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

/// Whether new output must wait for the entries before `end`. While the disk of a node without quorum commit fails, reads
/// continue: only the output that follows a write waits. Reads of the [keys that it has changed](super::Stranded) do not run.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn must_hold(rule: Rule, end: LogPos, follows_write: bool) -> bool {
    rule.up_to < end && (!is_failing(rule) || follows_write)
}

fn is_failing(rule: Rule) -> bool {
    rule.is_stalled && rule.guarantee <= Guarantee::Durable
}

/// Replicas get the log itself. Sentinels get no data, and without them there may be no majority.
fn is_exempt(session: &Session) -> bool {
    session.kind == SessionKind::Replica || session.is_only_sentinel()
}
