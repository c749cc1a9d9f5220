//! The reasons for the verdicts of a restarted node.

use crate::reason::reasons;
use std::fmt;
use tanist_protocol::Address;

reasons! {
    /// Why a restarted node waits.
    Delay {
        Configured: "the configured primary has not shown yet whether it is a replica of this node",
        Assignment: "a majority of its sentinels is running, and they assign the roles",
        LockedOut: "a majority of its sentinels refuses its password, and may be replacing it",
        Unnamed: "no majority of its sentinels has named a primary that it can identify",
        Loading: "a former replica is loading its data, or has too many clients",
        PossibleSuccessor: "a former replica follows a process that has not replied yet",
        Password: "a former replica refuses its password",
        Silent: "a former replica that has not replied may have newer data",
        RestartedWithMore: "a former replica has restarted with more data, and should become the primary",
        LaterElection: "a former replica has the log of a later election",
        NeedsElection: "the primary of its group must be elected",
        Fenced: "it was fenced for an election, and a former replica has restarted too",
        KeptIdle: "a sentinel waits for a node that may have replaced it",
        Partner: "a node with which it has had a link may have replaced it",
        SilentFollower: "its files may lack the last writes, and a replica that has followed it to the end has not replied",
        Erased: "it has deleted its data for a copy that is not complete",
    }
}

/// The event that ends a [`Delay`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Awaited {
    /// Tanist sentinels assign the role.
    Assignment,
    /// A majority of the stored sentinels names the primary.
    Sentinels,
    /// The former replicas report their positions.
    Replicas,
    /// A former replica accepts this node's password.
    Access,
}

impl Delay {
    /// Returns the event that ends the wait. The node's log names those peers, and the remedy for an operator.
    #[must_use]
    pub fn awaited(self) -> Awaited {
        match self {
            Delay::Assignment
            | Delay::LaterElection
            | Delay::NeedsElection
            | Delay::Fenced
            | Delay::KeptIdle => Awaited::Assignment,
            Delay::LockedOut | Delay::Unnamed | Delay::Partner => Awaited::Sentinels,
            Delay::Password => Awaited::Access,
            Delay::Configured
            | Delay::Loading
            | Delay::PossibleSuccessor
            | Delay::Silent
            | Delay::RestartedWithMore
            | Delay::SilentFollower
            | Delay::Erased => Awaited::Replicas,
        }
    }
}

reasons! {
    /// Why a restarted node resumes as the primary.
    Basis {
        Sentinels: "a majority of the sentinels names this node",
        Replicas: "its former replicas can send nothing newer",
        Alone: "no other node has its data",
        Timeout: "no decision within primary-resume-timeout" => "Writes that only other nodes have may be lost.",
    }
}

reasons! {
    /// Why a restarted node follows another one.
    Lead {
        Configured: "the configuration names it, and this node has no sentinels",
        Named: "its sentinels name it",
        TookOver: "it took over while this node was down",
        ConfiguredAtLast: "the configuration names it",
    }
}

/// A circumstance that a node logs when it resumes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Caveat {
    /// The configuration names this primary, but an election has followed.
    OutdatedPrimary(Address),
    /// The configuration names this primary, which is a replica of the node.
    PrimaryIsReplica(Address),
    /// This former replica has newer data, and cannot send it.
    OutOfReach(Address),
    /// This former replica is a primary too.
    Rival(Address),
    /// These former replicas have not reported their positions.
    Silent(Vec<Address>),
}

impl fmt::Display for Caveat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Caveat::OutdatedPrimary(primary) => {
                write!(f, "The configured primary {primary} is from before the last election")
            }
            Caveat::PrimaryIsReplica(primary) => write!(
                f,
                "The configured primary {primary} is a replica of this node, so this node does not follow it. Run CONFIG \
                 REWRITE to update the configuration file, or FAILOVER to change the roles"
            ),
            Caveat::OutOfReach(replica) => {
                write!(
                    f,
                    "Former replica {replica} has newer data that cannot be copied back: it will be lost"
                )
            }
            Caveat::Rival(replica) => write!(
                f,
                "Former replica {replica} is a primary too, and each of the two may have writes that the other lacks. If \
                 they should be one group, send REPLICAOF to the one whose writes are to be discarded"
            ),
            Caveat::Silent(replicas) => {
                let list = Vec::from_iter(replicas.iter().map(Address::to_string)).join(", ");
                write!(
                    f,
                    "The former replicas {list} have not replied: writes that only they have will be lost"
                )
            }
        }
    }
}
