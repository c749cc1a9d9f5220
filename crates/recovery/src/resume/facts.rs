//! The inputs of the decision: the stored state of a restarted node, its present state, and the answers of its peers.

use crate::start::Patience;
use std::time::Duration;
use tanist_protocol::Address;
use tanist_types::{Epoch, LogPos, ReplId};

/// The end of a log: the replication id of its last entry, and the position.
pub type Position = (ReplId, LogPos);

/// The facts from the files and the configuration of the node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Past {
    /// The address under which sentinels named this node before the restart.
    pub address: Option<Address>,
    /// The replication ids of its log, oldest first.
    pub histories: Vec<ReplId>,
    /// The last replication id under which the loaded log has more than a marker.
    pub last_written: ReplId,
    /// The replication id under which it was the primary, if it was one.
    pub led: Option<ReplId>,
    /// The only epoch in which it may resume.
    pub epoch: Epoch,
    /// Elections need a majority of the nodes, so they do not rely on this one alone.
    pub needs_majority: bool,
    /// Other nodes have its data, but the format of its state file has no addresses.
    pub has_unknown_peers: bool,
    /// The primary that the configuration names.
    pub configured: Option<Configured>,
    /// `primary-resume-timeout`; `None` if it waits without a limit, as it must with [`Patience::Unlimited`].
    pub timeout: Option<Duration>,
    /// Whose answers it needs even after the timeout.
    pub patience: Patience,
}

/// The primary that the configuration names.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Configured {
    /// Its address.
    pub address: Address,
    /// It is stored as a replica of this node.
    pub was_replica: bool,
    /// It comes before all other sources, because the node had no sentinels at its start.
    pub comes_first: bool,
}

/// The facts that the node has without asking.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Present {
    /// The end of its log, or of the log that it has erased.
    pub end: Position,
    /// It has deleted its data from memory for a copy that has broken off.
    pub has_erased: bool,
    /// Number of Tanist sentinels that are connected to it.
    pub assigning: usize,
    /// The primaries in the hello messages of other sentinels, one for each sentinel that has not answered.
    pub hellos: Vec<Address>,
    /// It has stored a sentinel.
    pub is_watched: bool,
    /// It belongs to a group with elections, which do not rewrite its configuration.
    pub was_elected: bool,
    /// Its group permits a primary that no sentinel has promoted.
    pub may_lead_unelected: bool,
    /// It has promised a later epoch to a leader, and no operator has declared it the primary.
    pub is_fenced: bool,
    /// A sentinel that waits for absent nodes has sent it `TANIST IDLE`.
    pub is_kept_idle: bool,
    /// The nodes with which it has had a replication link, and which sentinels may have promoted. Empty for a cache, without
    /// sentinels, with quorum commit, and if an operator has declared it the primary.
    pub partners: Vec<Address>,
}

/// The times of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Elapsed {
    /// Since the search began.
    pub total: Duration,
    /// Since the timeout last began.
    pub timed: Duration,
    /// Since a peer first gave an answer that allows a decision.
    pub informed: Option<Duration>,
}

/// A process that the node asks, and its last answer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Peer {
    /// Its address.
    pub address: Address,
    /// The question, which also shows what kind of peer it is.
    pub question: Question,
    /// `None` while it is silent.
    pub answer: Option<Answer>,
    /// Its host has refused the last connection, so no process has its data in memory.
    pub is_absent: bool,
    /// It is a replica that had disconnected before the restart, and has missed a write.
    pub has_departed: bool,
}

impl Peer {
    /// Creates a peer that has not answered.
    #[must_use]
    pub fn new(address: Address, question: Question) -> Peer {
        Peer { address, question, answer: None, is_absent: false, has_departed: false }
    }

    /// Returns whether it has replied with more than a refusal.
    #[must_use]
    pub fn has_answered(&self) -> bool {
        !matches!(self.answer, None | Some(Answer::Refused))
    }

    pub(super) fn refuses(&self) -> bool {
        self.answer == Some(Answer::Refused)
    }

    pub(super) fn report(&self) -> Option<&ReplicaReport> {
        match &self.answer {
            Some(Answer::Position(report)) => report.as_ref(),
            _ => None,
        }
    }
}

/// A question to a peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Question {
    /// To a sentinel: what is the address of the group's primary?
    Primary {
        /// The name under which it monitors the group.
        group: String,
    },
    /// To a former replica: what are your role and log position?
    Position,
    /// To the process at the primary's reported address: are you this very process?
    Identity,
}

/// The answer to a [`Question`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The peer is a Tanist sentinel, which assigns roles itself. It names this primary.
    Assigns(Option<Address>),
    /// The primary that a sentinel names; `None` if it does not monitor the group.
    Primary(Option<Address>),
    /// The state of a former replica; `None` if the address leads to this process now.
    Position(Option<ReplicaReport>),
    /// Whether the address leads to this process.
    Identity(bool),
    /// The peer is a running sentinel or Tanist node, but does not accept this node's password.
    Refused,
    /// The former replica is running but cannot report yet: it loads its data, or has too many clients.
    Loading,
}

/// Current role of a former replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplicaRole {
    /// It was promoted.
    Primary,
    /// It waits for its primary.
    Waiting,
    /// Its link to this primary is up.
    Following(Address),
    /// It has also restarted and has no role yet.
    Recovering,
}

/// Report of a former replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaReport {
    /// Its role.
    pub role: ReplicaRole,
    /// Replication id of its last entry.
    pub history: ReplId,
    /// The earlier replication ids of its log, the latest first. Redis and Valkey report only one.
    pub earlier: Vec<ReplId>,
    /// The end of its log.
    pub end: LogPos,
    /// The latest epoch whose primary it has accepted; zero for Redis and Valkey.
    pub epoch: Epoch,
    /// Whether its data has changes of its own, such as evictions or the writes of its clients.
    pub has_own_changes: bool,
    /// Whether it can send back missing data. Redis and Valkey replicas refuse while their primary is down.
    pub restores: bool,
}
