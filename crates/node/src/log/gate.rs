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
//! Invariants (`docs/internals/invariants.md`): A4, Q1, Q2.

use super::Log;
use crate::clients::recent_changes::RecentChanges;
use crate::clients::session::{SessionId, SessionKind, Sessions};
use crate::input::{BatchResult, Next, Stopwatch};
use crate::output::{Output, Outputs};
use crate::replication::Repl;
use hashbrown::HashMap;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_types::{LogPos, Mono, Now};

/// Replies usually wait for less than this.
const UNUSUAL_WAIT: Duration = Duration::from_millis(100);

/// Outputs that wait.
#[derive(Debug, Default)]
pub(crate) struct ReplyGate {
    /// Wait until entries are committed.
    commits: Queue,
    /// Wait until members confirm that this node is the primary.
    confirmations: Queue,
    /// Number of waiting outputs of each session.
    sessions: HashMap<SessionId, u32>,
    /// The end of the last change that the running batch may reveal, if it has read or changed data.
    observed: Option<LogPos>,
    /// The end of the last entry that was only appended to confirm reads.
    confirming: LogPos,
    /// Clients read, and the leases are about to end.
    needs_leases: bool,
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
}

/// Outputs in order.
#[derive(Debug, Default)]
struct Queue(VecDeque<Held>);

#[derive(Debug)]
struct Held {
    /// The log must be committed, or received, up to here. `None`: up to the next entry that is sent to the members, which
    /// shows that this node is still the primary (Q1). Such outputs are the last ones.
    needs: Option<LogPos>,
    since: Mono,
    session: SessionId,
    output: Output,
}

impl Queue {
    /// Whether outputs wait for an entry that does not exist yet.
    fn awaits_entry(&self) -> bool {
        self.0.back().is_some_and(|held| held.needs.is_none())
    }

    /// Lets the outputs that wait for an entry wait for the one that ends at `end`.
    fn assign(&mut self, end: LogPos) {
        for held in self.0.iter_mut().rev().take_while(|held| held.needs.is_none()) {
            held.needs = Some(end);
        }
    }

    /// Removes the outputs whose condition is met; all, if `up_to` is `None`.
    fn release(&mut self, up_to: Option<LogPos>) -> impl Iterator<Item = Held> {
        let is_met = |held: &Held| up_to.is_none_or(|up_to| held.needs.is_some_and(|needs| needs <= up_to));
        let ready = self.0.partition_point(is_met);
        self.0.drain(..ready)
    }
}

impl ReplyGate {
    /// Records that the running batch reads or changes data whose last change ends at `change`.
    #[inline]
    pub(crate) fn observe(&mut self, change: LogPos) {
        self.observed = self.observed.max(Some(change));
    }

    fn holds_any(&self) -> bool {
        !self.sessions.is_empty()
    }

    fn holds(&self, session: SessionId) -> bool {
        self.sessions.contains_key(&session)
    }

    /// Whether outputs wait for an entry that does not exist yet. New ones wait for the same: otherwise a session's later
    /// output could leave before.
    fn awaits_entry(&self) -> bool {
        self.commits.awaits_entry() || self.confirmations.awaits_entry()
    }

    fn hold(&mut self, queue: fn(&mut ReplyGate) -> &mut Queue, held: Held) {
        *self.sessions.entry(held.session).or_default() += 1;
        queue(self).0.push_back(held);
    }

    fn release(&mut self, revealed: Option<Revealed>, outs: &mut Outputs) {
        let ReplyGate { commits, confirmations, sessions, .. } = self;
        // A session's replies in the first queue are older than those in the second one.
        let ready = confirmations.release(revealed.map(|revealed| revealed.received));
        for held in ready.chain(commits.release(revealed.map(|revealed| revealed.up_to))) {
            if let Some(count) = sessions.get_mut(&held.session) {
                *count -= 1;
                if *count == 0 {
                    sessions.remove(&held.session);
                }
            }
            outs.push(held.output);
        }
    }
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
        Some(Revealed { up_to, received, confirms_reads })
    }

    /// Whether new output of this session must wait. While the disk of a node without quorum commit fails, reads
    /// continue: only sessions whose earlier output waits must wait too.
    fn must_hold(&self, session: SessionId, up_to: LogPos) -> bool {
        let is_failing = self.file.is_stalled() && self.lineage.members().is_none();
        up_to < self.end() && !is_failing || self.gate.holds(session)
    }

    /// Holds the reply of a batch, the bytes of `out` from `begin` on, if it must wait. The shell then sends nothing.
    /// `revealed` is the result of [`Log::revealed`].
    #[inline]
    #[allow(clippy::too_many_arguments)]
    pub(crate) fn hold_reply(
        &mut self,
        revealed: Option<Revealed>,
        repl: &Repl,
        changes: &RecentChanges,
        session: SessionId,
        out: &mut Vec<u8>,
        begin: usize,
        result: BatchResult,
        now: Now,
        watch: &dyn Stopwatch,
    ) -> BatchResult {
        let Some(revealed) = revealed else { return result };
        let observed = self.gate.observed.take();
        let closes = result.next == Next::Close;
        // A blocked command or a suspended script replies later. Its reply follows this empty one, which gets confirmed.
        let replies_later = result.next == Next::Wait && observed.is_some() && revealed.confirms_reads;
        if out.len() == begin && !closes && !replies_later {
            return result;
        }
        let is_behind = self.gate.holds(session);
        let mut queue: fn(&mut ReplyGate) -> &mut Queue = |gate| &mut gate.commits;
        let mut needs = Some(self.end());
        if !revealed.confirms_reads {
            // The only member must answer `PING` and `INFO` while its disk fails.
            let is_exempt = observed.is_none() && !is_behind && self.file.is_stalled();
            if is_exempt || !self.must_hold(session, revealed.up_to) {
                return result;
            }
        } else if let Some(change) = observed {
            let is_committed = !changes.are_open() && change <= revealed.up_to;
            // The clock is read after the commands have run (Q2).
            let is_leased = repl.has_leases() && repl.leases.are_valid(watch.read());
            self.gate.needs_leases |= repl.has_leases();
            if is_committed && is_leased && !is_behind {
                return result;
            }
            if is_committed && !is_behind {
                queue = |gate| &mut gate.confirmations;
            }
            if !is_leased {
                needs = None;
            }
        } else if !is_behind {
            // `PING` also works without a majority.
            return result;
        }
        if self.gate.awaits_entry() {
            needs = None;
        }
        let since = now.mono;
        let mut hold = |output| self.gate.hold(queue, Held { needs, since, session, output });
        hold(Output::Send { session, bytes: out.split_off(begin) });
        if closes {
            hold(Output::Close { session, flush: true });
            return BatchResult { next: Next::Wait, ..result };
        }
        result
    }

    /// Called before new entries are sent: the held replies wait for the last one. If there is none, a request for
    /// acknowledgements is appended, unless one is on its way.
    #[inline]
    pub(crate) fn confirm_reads(&mut self, repl: &mut Repl, is_frozen: bool, now: Now) {
        if std::mem::take(&mut self.gate.needs_leases) && !is_frozen {
            repl.renew_leases(self, now);
        }
        if self.gate.awaits_entry() {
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
            self.gate.commits.assign(self.end());
            self.gate.confirmations.assign(self.end());
        }
    }

    /// Holds the outputs from index `first` on that must wait, and releases those whose condition is met. `revealed` is
    /// the result of [`Log::revealed`].
    #[inline]
    pub(crate) fn gate_outputs(
        &mut self,
        revealed: Option<Revealed>,
        sessions: &Sessions,
        first: usize,
        now: Now,
        outs: &mut Outputs,
    ) {
        if revealed.is_some() || self.gate.holds_any() {
            self.pass_gate(revealed, sessions, first, now, outs);
        }
    }

    fn pass_gate(
        &mut self,
        revealed: Option<Revealed>,
        sessions: &Sessions,
        first: usize,
        now: Now,
        outs: &mut Outputs,
    ) {
        // Replicas get the log itself. Sentinels get no data, and without them there may be no majority.
        let is_exempt = |id| {
            sessions
                .get(id)
                .is_some_and(|s| s.kind == SessionKind::Replica || s.is_sentinel() && !s.uses_data)
        };
        if let Some(Revealed { up_to, .. }) = revealed {
            let needs = (!self.gate.awaits_entry()).then(|| self.end());
            for output in outs.split_off(first) {
                match output {
                    Output::Send { session, .. } | Output::Close { session, flush: true }
                        if self.must_hold(session, up_to) && !is_exempt(session) =>
                    {
                        let held = Held { needs, since: now.mono, session, output };
                        self.gate.hold(|gate| &mut gate.commits, held);
                    }
                    output => outs.push(output),
                }
            }
        }
        self.gate.release(revealed, outs);
    }

    /// What replies wait for longer than usual, for operators.
    pub(crate) fn unusual_wait(&self, repl: &Repl, now: Now) -> &'static str {
        let oldest = [&self.gate.commits, &self.gate.confirmations].into_iter().filter_map(|q| q.0.front());
        let oldest = oldest.min_by_key(|held| held.since);
        match oldest.filter(|held| now.mono.since(held.since) >= UNUSUAL_WAIT) {
            _ if !repl.has_quorum() => "majority",
            None => "nothing",
            Some(held) => {
                let is_received = held.needs.is_some_and(|needs| needs <= repl.received(self));
                if is_received { "disk" } else { "members" }
            }
        }
    }

    /// Closes the connections whose replies wait: this node gives up its role, and its unconfirmed writes may not
    /// survive. Their outcome is unknown, so the clients get no reply.
    pub(crate) fn close_held_sessions(&mut self, outs: &mut Outputs) {
        let gate = &mut self.gate;
        (gate.commits, gate.confirmations) = (Queue::default(), Queue::default());
        // In order, so that equal inputs have equal outputs.
        let sessions: BTreeSet<SessionId> = gate.sessions.drain().map(|(session, _)| session).collect();
        for session in sessions {
            outs.push(Output::Close { session, flush: false });
        }
    }
}
