//! Reads on a replica with `replica-reads committed` or `linearizable`.
//!
//! A linearizable read waits for the primary's answer to a later request ([`crate::replication::Reads`]), which follows all
//! entries that were committed by then. Only the primary decides what has expired for it ([`ExpiryCheck`]). With both settings
//! the reply gate holds what reveals entries that are not committed.
//!
//! Rules (`docs/internals/invariants.md`): RR1, RR3, RR4, RR5.

use super::checks::Verdict;
use super::queue::is_queued;
use super::{CallTraits, Run};
use crate::clients::expiry_check::ExpiryCheck;
use crate::clients::session::{ReadTicket, Session};
use crate::command::{Command, Family, Flags};
use crate::error::Error;
use crate::node::Node;
use crate::output::Outputs;
use crate::replication::Upstream;
use crate::table::CommandIndex;
use std::time::Duration;
use tanist_config::choice::ReplicaReads;
use tanist_replication::ReadNotice;
use tanist_resp::Args;
use tanist_types::Now;

const UNANSWERED: Error = Error::fixed(
    "MASTERDOWN The primary has not confirmed the reads of this replica within replica-read-timeout",
);
const UNSUPPORTED: Error = Error::fixed(
    "MASTERDOWN This replica follows a node that cannot confirm reads. Its replica-reads needs a Tanist primary that knows this \
     directive.",
);

/// After so many runs that have found expired keys, the next one counts: keys may expire faster than a round trip.
const MAX_ATTEMPTS: u8 = 4;

impl Node {
    /// Lets the reads follow `replica-reads`, and with `auto` this node's part in quorum commit.
    pub(crate) fn review_reads(&mut self, outs: &mut Outputs) {
        self.repl.reads.has_had_primary |= self.repl.is_fresh_replica();
        let required = self.repl.required_reads(&self.log, &self.config);
        if self.repl.guards_reads() && required == ReplicaReads::Local {
            self.commit.close_held_sessions();
            self.repl.reads.end_requests();
            outs.release_paused();
        }
        self.repl.settings.replica_reads = required;
    }

    /// Decides about a command that has passed all other checks on such a replica.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn admit_on_replica(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        (index, command): (CommandIndex, &Command),
        traits: CallTraits,
        args: Args<'_, '_>,
    ) -> Verdict {
        // Operators must be able to inspect a replica that has lost its primary.
        let reveals = |index, args| {
            !self.table.get(index).flags.has(Flags::ADMIN) && self.table.reveals_data(index, args)
        };
        let is_read = traits.uses_data()
            || match (command.full_name, &session.multi) {
                ("exec", multi) => {
                    multi.iter().flat_map(|multi| &multi.queue).any(|q| reveals(q.index, q.args.as_args()))
                }
                // Otherwise an earlier write would count as a change.
                ("watch", _) => true,
                _ => reveals(index, args),
            };
        // A blocked command was confirmed when it arrived, and its reply passes the gate like a message.
        if !is_read || run.is_retry || session.multi.is_some() && is_queued(command) {
            return Verdict::Pass;
        }
        session.uses_data = true;
        let reads = &self.repl.reads;
        let change = self.revealed_change(session, command, traits, args).min(self.log.end());
        let is_linked =
            || self.repl.role.upstream().is_some_and(|up| up.link.is_streaming() && up.answers_reads());
        // A reply that waits for a commit cannot be replaced by an error any more.
        let is_linearizable = self.repl.settings.replica_reads == ReplicaReads::Linearizable;
        let must_ask = is_linearizable
            || change > reads.committed() && (!is_linked() || reads.is_overdue())
            || self.awaits_missed_writes();
        if must_ask {
            session.read.get_or_insert(ReadTicket { request: reads.next_number(), attempts: 0 });
        }
        if let Some(verdict) = self.await_answer(session, &[]) {
            return verdict;
        }
        if let Some(read) = session.read.filter(|_| is_linearizable) {
            run.now.wall_us = self.repl.reads.clock().0.saturating_mul(1000);
            if read.attempts < MAX_ATTEMPTS && !traits.writes() && self.data.has_expiries() {
                self.clients.expiry_check = ExpiryCheck::Tentative;
            }
        }
        self.commit.observe(change);
        Verdict::Pass
    }

    /// Returns whether reads wait for the writes that this replica has missed while it was away, which may be those of days.
    fn awaits_missed_writes(&self) -> bool {
        let catches_up = |up: &Upstream| up.answers_reads() && up.catches_up(self.log.end());
        self.config.replica_reads == ReplicaReads::Auto
            && (!self.repl.reads.has_had_primary || self.repl.role.upstream().is_some_and(catches_up))
            && !self.config.accepts_stale_reads()
    }

    /// Returns what happens to a session whose request has no answer yet.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn await_answer(&mut self, session: &mut Session, expired: &[u8]) -> Option<Verdict> {
        let read = session.read.filter(|read| !self.repl.reads.is_answered(read.request))?;
        let error =
            if self.repl.role.upstream().is_some_and(|up| up.link.is_streaming() && !up.answers_reads()) {
                UNSUPPORTED
            } else if self.repl.reads.is_overdue() {
                UNANSWERED
            } else {
                self.repl.reads.wait(session.id, read.request, expired);
                return Some(Verdict::Hold);
            };
        session.read = None;
        Some(Verdict::Refuse(error))
    }

    /// Ends the run of a confirmed command, whose reply begins at `start`. Returns what happens to it if that does not count.
    pub(super) fn end_expiry_check(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        start: usize,
    ) -> Option<Verdict> {
        let attempts = session.read.as_mut().map_or(0, |read| std::mem::take(&mut read.attempts)) + 1;
        let ExpiryCheck::Void(expired) = std::mem::take(&mut self.clients.expiry_check) else {
            // The primary's clock will be outdated for the commands after one that waits.
            session.read.take_if(|_| session.waiting.is_some());
            return None;
        };
        run.out.truncate(start);
        self.clients.shared_replies.inserts.truncate(start);
        if session.waiting.take().is_some() {
            self.clients.blocking.forget(session.id);
        }
        session.read = Some(ReadTicket { request: self.repl.reads.next_number(), attempts });
        self.await_answer(session, &expired)
    }

    /// Whether a command of a transaction or script must be left out, because it could not be taken back when these are repeated.
    pub(super) fn skips_in_void_run(&mut self, command: &Command) -> bool {
        const LASTING: Flags = Flags::of(&[Flags::WRITE, Flags::PUBSUB, Flags::NOSCRIPT, Flags::ADMIN]);
        let runs_script = command.family == Family::Scripting && !command.full_name.contains('|');
        command.flags.has(LASTING) && !runs_script && !self.clients.expiry_check.settle()
    }

    /// Sends the primary what the reads of this step need.
    pub(crate) fn ask_for_reads(&mut self, now: Now, outs: &mut Outputs) {
        if self.repl.reads.advance(self.commit.holds_output().then(|| self.log.end()), now.mono) {
            self.repl.acknowledge(&self.log, true, now, outs);
        }
    }

    /// Handles a notice of the primary, after the entries before it.
    pub(crate) fn handle_read_notice(&mut self, notice: ReadNotice, outs: &mut Outputs) {
        for session in self.repl.reads.note(notice) {
            self.clients.resume_delayed(session, outs);
        }
    }

    /// RR5: ends the waits for a primary that does not answer.
    pub(crate) fn time_out_reads(&mut self, now: Now, outs: &mut Outputs) {
        self.repl.reads.tick(self.scripting.is_suspended(), now.mono);
        let timeout = Duration::from_millis(self.config.replica_read_timeout.into());
        // Clients that read from their caches would not notice that no invalidation arrives any more.
        let guards_caches = self.repl.settings.replica_reads == ReplicaReads::Linearizable
            && self.clients.tracking.is_watching();
        if guards_caches {
            self.repl.reads.probe(timeout / 2, now.mono);
        }
        if let Some(sessions) = self.repl.reads.time_out(timeout, now.mono) {
            sessions.into_iter().for_each(|session| self.clients.resume_delayed(session, outs));
            if guards_caches {
                self.clients.invalidate_all(outs);
            }
        }
        if self.commit.held_since().is_some_and(|since| self.repl.reads.waited(since, now.mono) >= timeout) {
            self.commit.close_held_sessions();
        }
    }

    /// RR3: drops the output that reveals entries of a log which is being replaced.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn end_reads_of_log(&mut self) {
        self.repl.reads.forget_log();
        self.clients.changed_keys.add_all();
        if self.repl.guards_reads() {
            self.commit.close_held_sessions();
        }
    }
}
