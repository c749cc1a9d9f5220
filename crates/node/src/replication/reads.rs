//! The requests with which a replica confirms its reads, and what its primary has answered (`replica-reads`).
//!
//! One request is on its way at a time. It serves the reads that arrived before it was issued; later ones wait for the next.
//!
//! Rules (`docs/internals/invariants.md`): RR1, RR5.

use super::{Repl, Upstream};
use crate::clients::session::SessionId;
use crate::log::Log;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_config::choice::ReplicaReads;
use tanist_replication::{ReadNotice, ReadNumber, ReadRequest};
use tanist_types::{LogPos, Mono, UnixMs};

/// After a longer time between two ticks, this node has been busy, and an answer may be unread.
const MAX_TICK_GAP: Duration = Duration::from_millis(500);

/// The reads of this replica that depend on its primary.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// The own log is committed up to here.
    committed: LogPos,
    /// The primary's clock at its last answer.
    clock: UnixMs,
    last: ReadRequest,
    /// When the number of that request was issued.
    issued_at: Mono,
    /// The last tick, and since when this node has read its link without a long interruption.
    ticked_at: Mono,
    listens_since: Mono,
    state: State,
    /// What waits for the last request, and for the next one.
    current: Batch,
    next: Option<Batch>,
    /// The connection on which the expired keys of `current` were named.
    named_on: Option<u64>,
    /// More reads may follow at once, so the next request waits for the end of the turn.
    pub(crate) is_in_turn: bool,
    /// Number of the reads of keys that this node has served as a replica with `replica-reads local`.
    pub(crate) local: u64,
    /// This process has been in sync with a primary.
    pub(crate) has_had_primary: bool,
}

/// The state of the last request.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum State {
    #[default]
    Answered,
    Open,
    /// It has had no answer for `replica-read-timeout`. Reads fail until it has one.
    Overdue,
}

/// What waits for one request.
#[derive(Debug, Default)]
struct Batch {
    sessions: Vec<SessionId>,
    /// The commands that ask the primary to remove expired keys first.
    expired: Vec<u8>,
}

impl Reads {
    #[inline]
    pub(crate) fn committed(&self) -> LogPos {
        self.committed
    }

    pub(crate) fn clock(&self) -> UnixMs {
        self.clock
    }

    /// RR1: the request that serves a read which arrives now.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn next_number(&self) -> ReadNumber {
        ReadNumber(self.last.number.0 + 1)
    }

    pub(crate) fn is_answered(&self, number: ReadNumber) -> bool {
        number < self.last.number || number == self.last.number && self.state == State::Answered
    }

    pub(crate) fn is_overdue(&self) -> bool {
        self.state == State::Overdue
    }

    /// Lets a session wait for a request. Only the next one can name `expired` keys.
    pub(crate) fn wait(&mut self, session: SessionId, number: ReadNumber, expired: &[u8]) {
        let batch =
            if number > self.last.number { self.next.get_or_insert_default() } else { &mut self.current };
        batch.sessions.push(session);
        batch.expired.extend_from_slice(expired);
    }

    /// Plans a request although no read waits, unless there has been one within `period`.
    pub(crate) fn probe(&mut self, period: Duration, now: Mono) {
        if now.since(self.issued_at) >= period {
            self.next.get_or_insert_default();
        }
    }

    /// Issues the next request if it is due, and records the position that replies wait for. Returns whether the primary must
    /// be told.
    #[inline]
    pub(crate) fn advance(&mut self, awaited: Option<LogPos>, now: Mono) -> bool {
        let before = self.last;
        self.last.awaited = self.last.awaited.max(awaited.unwrap_or_default());
        if let Some(next) = self.next.take_if(|_| self.state == State::Answered && !self.is_in_turn) {
            self.last.number.0 += 1;
            (self.current, self.named_on, self.state, self.issued_at) = (next, None, State::Open, now);
        }
        self.last != before
    }

    /// Returns the request for an acknowledgement on this connection, and appends the commands that must precede it.
    pub(super) fn request(&mut self, connection: Option<u64>, out: &mut Vec<u8>) -> ReadRequest {
        if std::mem::replace(&mut self.named_on, connection) != connection {
            out.extend_from_slice(&self.current.expired);
        }
        self.last
    }

    /// Records a notice after the entries before it were applied. Returns the sessions that may continue.
    pub(crate) fn note(&mut self, notice: ReadNotice) -> Vec<SessionId> {
        self.committed = self.committed.max(notice.committed);
        if notice.answered != self.last.number {
            return Vec::new();
        }
        (self.state, self.clock) = (State::Answered, notice.clock);
        std::mem::take(&mut self.current).sessions
    }

    /// RR5: returns all waiting sessions when the last request has become overdue.
    pub(crate) fn time_out(&mut self, timeout: Duration, now: Mono) -> Option<Vec<SessionId>> {
        (self.state == State::Open && self.waited(self.issued_at, now) >= timeout).then(|| {
            self.state = State::Overdue;
            let next = self.next.take().unwrap_or_default();
            std::mem::take(&mut self.current.sessions).into_iter().chain(next.sessions).collect()
        })
    }

    /// Records a tick. While a script `is_suspended`, this node does not read its link either.
    pub(crate) fn tick(&mut self, is_suspended: bool, now: Mono) {
        if now.since(std::mem::replace(&mut self.ticked_at, now)) > MAX_TICK_GAP || is_suspended {
            self.listens_since = now;
        }
    }

    /// The part of a wait that counts against the primary.
    pub(crate) fn waited(&self, since: Mono, now: Mono) -> Duration {
        now.since(since.max(self.listens_since))
    }

    /// Drops the requests of a node that needs none any more. The caller resumes their sessions.
    pub(crate) fn end_requests(&mut self) {
        (self.state, self.current, self.next) = (State::Answered, Batch::default(), None);
    }

    /// Forgets the positions in a log that is replaced.
    pub(crate) fn forget_log(&mut self) {
        (self.committed, self.last.awaited) = (LogPos::ZERO, LogPos::ZERO);
    }
}

impl Upstream {
    /// Whether the other node answers requests for reads.
    pub(crate) fn answers_reads(&self) -> bool {
        self.leads_to_tanist_primary() && !self.copies_back()
    }
}

/// Returns how a node reads until it has had the first look at its group.
pub(super) fn before_review(config: &ServerConfig) -> ReplicaReads {
    if config.replica_reads == ReplicaReads::Auto { ReplicaReads::Local } else { config.replica_reads }
}

impl Repl {
    /// Returns what reads on this node must return as a replica, which is never `auto`.
    pub(crate) fn required_reads(&self, log: &Log, config: &ServerConfig) -> ReplicaReads {
        if config.replica_reads != ReplicaReads::Auto {
            return config.replica_reads;
        }
        // A standby receives only committed writes.
        let Some(members) = self.latest_members(log).filter(|_| !self.is_standby()) else {
            return ReplicaReads::Local;
        };
        let is_member = members.contains(self.election.durable().node);
        match self.role.upstream() {
            // Only a primary reports its commits.
            Some(up) if up.link.is_streaming() && !up.answers_reads() && !is_member => ReplicaReads::Local,
            Some(up) if !up.link.is_streaming() && !is_member && self.reads.has_had_primary => {
                self.settings.replica_reads
            }
            _ if is_member && !config.accepts_stale_reads() => ReplicaReads::Linearizable,
            _ => ReplicaReads::Committed,
        }
    }

    /// Returns whether this replica has never had the data of its primary, and so would reply that no key exists.
    pub(crate) fn lacks_first_copy(&self, config: &ServerConfig) -> bool {
        let is_guarded = match config.replica_reads {
            ReplicaReads::Auto => !config.accepts_stale_reads(),
            chosen => chosen != ReplicaReads::Local,
        };
        is_guarded && self.is_replica() && !self.reads.has_had_primary && !self.is_fresh_replica()
    }

    /// Whether this node is a replica that reveals only committed data.
    #[inline]
    pub(crate) fn guards_reads(&self) -> bool {
        self.settings.replica_reads != ReplicaReads::Local && self.is_replica()
    }
}
