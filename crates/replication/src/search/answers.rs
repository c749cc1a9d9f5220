//! What a restarted node asks its peers, and what they answer.

use crate::election::Address;
use tanist_types::{Epoch, LogPos, ReplId};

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
