//! All that the choice of a primary depends on.

use tanist_protocol::{Identity, NodeStatus, WitnessRecord};

/// What the leader has received. It lists every data node of the group, also those that are down.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Replies<'a> {
    pub nodes: Vec<Node<'a>>,
    pub witnesses: Witnesses<'a>,
}

/// A data node.
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    #[allow(missing_docs)]
    pub reply: Reply<'a>,
    /// It is the primary that is being replaced.
    pub is_primary: bool,
    /// The primary has paused writes until this node had all of them.
    pub is_target: bool,
    /// Its log continues that of a [fork](crate::forks).
    pub is_fork: bool,
    /// It replaces a failed primary only on request, as with `cluster-replica-no-failover yes`.
    pub is_passive: bool,
    /// It is down, and a cache that has lost all its data begins again without it.
    pub is_dispensable: bool,
}

/// The reply of a node to the fence.
#[derive(Clone, Copy, Debug)]
pub enum Reply<'a> {
    /// It has promised the epoch, so its log is final.
    Fenced(&'a NodeStatus),
    /// The primary has stepped down for a switchover, but could not save its promise. It counts for no majority.
    Unsaved(&'a NodeStatus),
    /// It is up and has not replied yet. This is its last report.
    Pending(Option<&'a NodeStatus>),
    /// It is down, has refused, or belongs to another group. This is its last report as a node of this group.
    Missing(Option<&'a NodeStatus>),
}

/// The replies of the sentinels that together count as a third member beside two data nodes.
#[derive(Clone, Copy, Debug)]
pub enum Witnesses<'a> {
    /// They were not asked, and are expected to support any node.
    Expected,
    /// These have replied, and more may.
    Pending(&'a [WitnessRecord]),
    /// These have replied, and no more will.
    Replied(&'a [WitnessRecord]),
}

/// What the leader has recorded about the group and about this failover.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Policy {
    pub guarantee: Guarantee,
    pub cause: Cause,
    /// The sealed id and the latest generation of the group.
    pub identity: Option<Identity>,
    /// The group is a shard of a cluster.
    pub is_shard: bool,
    /// The leader has a record of the last election, or has seen the group work.
    pub has_record: bool,
    pub elapsed: Elapsed,
}

/// Which writes a failover must keep.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Guarantee {
    /// `pick-policy best-effort`: none is certain, and any node with a vote may be promoted.
    BestEffort,
    /// `pick-policy majority`: those that a majority of the nodes has acknowledged.
    Majority,
    /// `quorum-commit yes`: all that a client has seen acknowledged.
    QuorumCommit,
}

/// Why the failover runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    /// The primary is down.
    Crash,
    /// An operator or the primary has requested a change that loses nothing.
    Switchover,
    /// An unfinished failover or a restore has left nodes in a later epoch than that of the primary.
    Repair(Health),
    /// An operator does not wait for the primary.
    Forced,
    /// An operator gives up the writes that only missing or restarted nodes had.
    AcceptLoss,
}

/// The state of the primary during a repair.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Health {
    /// It replies to the leader.
    Up,
    /// It is down for the leader, but not for a quorum of the sentinels.
    Suspected,
    /// It is down for a quorum.
    Down,
}

/// The timeouts that have ended. The caller has the clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Elapsed {
    /// That of [`Awaited::Replies`](super::Awaited).
    pub replies: bool,
    /// That of [`Awaited::Candidate`](super::Awaited).
    pub candidate: bool,
    /// That of [`Awaited::MoreData`](super::Awaited).
    pub more_data: bool,
    /// That of [`Obstacle::Starting`](super::Obstacle).
    pub starts: bool,
    /// That of [`Obstacle::FormerReplicas`](super::Obstacle). It has also ended if that rule does not apply.
    pub former_replicas: bool,
}

impl<'a> Node<'a> {
    /// Returns a replica about which the leader has recorded nothing else.
    #[must_use]
    pub fn new(reply: Reply<'a>) -> Node<'a> {
        Node {
            reply,
            is_primary: false,
            is_target: false,
            is_fork: false,
            is_passive: false,
            is_dispensable: false,
        }
    }
}

impl<'a> Reply<'a> {
    /// Returns the latest status of the node.
    pub(super) fn last_status(self) -> Option<&'a NodeStatus> {
        match self {
            Reply::Fenced(status) | Reply::Unsaved(status) => Some(status),
            Reply::Pending(status) | Reply::Missing(status) => status,
        }
    }
}

impl Policy {
    /// Returns the policy of a leader that has stored no identity, and whose timeouts have all ended.
    #[must_use]
    pub fn new(guarantee: Guarantee, cause: Cause) -> Policy {
        let elapsed =
            Elapsed { replies: true, candidate: true, more_data: true, starts: true, former_replicas: true };
        Policy { guarantee, cause, identity: None, is_shard: false, has_record: true, elapsed }
    }

    /// Returns whether the primary is running, so that the failover must lose nothing.
    pub(super) fn is_lossless(&self) -> bool {
        matches!(self.cause, Cause::Switchover | Cause::Repair(Health::Up))
    }
}
