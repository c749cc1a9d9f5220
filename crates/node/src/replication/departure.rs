//! MB3: a member that is stopped, detached or reset announces that, and waits briefly until the list of members omits it.
//!
//! The announcement is a part of its candidacy. A primary that keeps it in the list closes its link, which ends the wait.

use super::Repl;
use crate::clients::session::SessionId;
use crate::log::Log;
use std::time::Duration;
use tanist_cluster::Reset;
use tanist_config::ServerConfig;
use tanist_config::choice::QuorumCommit;
use tanist_protocol::Candidacy;
use tanist_replication::{Address, Consistency};
use tanist_types::Mono;

/// Maximum time that a member waits for the change. That can take five entries, each with a sync.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum time that a primary waits for its switchover.
const SWITCHOVER_TIMEOUT: Duration = Duration::from_secs(5);

/// A member that is leaving.
#[derive(Clone, Debug)]
pub(crate) struct Departure {
    pub(crate) cause: Cause,
    awaits: Awaits,
    until: Mono,
}

/// Why a member leaves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Cause {
    Shutdown,
    /// `REPLICAOF` from this session, with this address or with `NO ONE`.
    Detachment(SessionId, Option<Address>),
    /// `CLUSTER RESET` from this session.
    Reset(SessionId, Reset),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Awaits {
    /// The sentinels to promote another member.
    Successor,
    /// Its link to that successor.
    Link,
    /// A list without it.
    Removal,
    /// Nothing.
    End,
}

impl Departure {
    /// Returns when the wait ends.
    pub(super) fn deadline(&self) -> Mono {
        if self.awaits == Awaits::End { Mono::ZERO } else { self.until }
    }

    /// Returns whether the node has a primary, and waits for the change.
    pub(crate) fn awaits_removal(&self) -> bool {
        matches!(self.awaits, Awaits::Link | Awaits::Removal)
    }

    pub(crate) fn is_over(&self, now: Mono) -> bool {
        self.deadline() <= now
    }
}

impl Repl {
    /// Begins to leave, if this is one of several members and can reach a primary. Returns whether it does.
    pub(crate) fn begin_departure(&mut self, cause: Cause, log: &Log, now: Mono) -> bool {
        let (awaits, time) = match self.is_replica() {
            true if self.is_fresh_replica() => (Awaits::Removal, REMOVAL_TIMEOUT),
            true => return false,
            false => (Awaits::Successor, SWITCHOVER_TIMEOUT),
        };
        let is_member = self.is_listed_with_others(log);
        if is_member {
            self.departure = Some(Departure { cause, awaits, until: now + time });
        }
        is_member
    }

    fn is_listed_with_others(&self, log: &Log) -> bool {
        log.members().is_some_and(|all| all.nodes().len() > 1 && all.contains(self.election.durable().node))
    }

    /// Follows the role, the link and the list during a departure.
    pub(crate) fn track_departure(&mut self, log: &Log, now: Mono) {
        let Some(Departure { awaits, until, .. }) = self.departure else { return };
        let link = self.role.upstream().map(|up| &up.link);
        let next = match awaits {
            _ if !self.is_listed_with_others(log) => (Awaits::End, until),
            Awaits::Successor if link.is_some() => (Awaits::Link, now + REMOVAL_TIMEOUT),
            Awaits::Link | Awaits::Removal if self.is_fresh_replica() => (Awaits::Removal, until),
            Awaits::Link if link.is_some_and(|link| !link.is_syncing()) => return,
            Awaits::Successor => return,
            Awaits::Link | Awaits::Removal | Awaits::End => (Awaits::End, until),
        };
        if let Some(departure) = &mut self.departure {
            (departure.awaits, departure.until) = next;
        }
    }

    /// Returns whether a command of this session waits for the departure.
    pub(crate) fn is_detached_by(&self, session: SessionId) -> bool {
        matches!(self.departure, Some(Departure { cause: Cause::Detachment(by, _) | Cause::Reset(by, _), .. }) if by == session)
    }

    /// Returns what this replica reports to its primary.
    pub(super) fn candidacy(&self) -> Candidacy {
        let own = self.settings.candidacy;
        Candidacy {
            is_writable: own.is_writable || self.election.consistency() == Consistency::Altered,
            is_leaving: self.departure.is_some(),
            ..own
        }
    }
}

/// Returns the candidacy of a node that has this configuration, and is not leaving.
pub(super) fn configured_candidacy(config: &ServerConfig) -> Candidacy {
    Candidacy {
        priority: config.replica_priority,
        is_declared: config.quorum_commit == QuorumCommit::Yes,
        is_writable: !config.replica_read_only,
        has_files: config.has_persistence(),
        is_leaving: false,
    }
}
