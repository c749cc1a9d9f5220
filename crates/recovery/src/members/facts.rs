//! All that the next list of members depends on. The primary collects it, and has the clock.

use super::{Member, Members, Sizing};
use std::time::Duration;
use tanist_protocol::{Address, Candidacy};
use tanist_types::{NodeId, WitnessId};

/// The group as its primary sees it.
#[derive(Clone, Debug)]
pub struct Facts<'a> {
    /// The list in its log.
    pub list: Option<&'a Members>,
    /// It has `quorum-commit auto` instead of `yes`.
    pub is_auto: bool,
    /// The primary itself.
    pub own: Member,
    /// It keeps its data in files.
    pub has_files: bool,
    /// How far its last change has got.
    pub progress: Progress,
    /// The other members, and the Tanist replicas that could become one.
    pub nodes: Vec<Node>,
    /// The sentinels that could acknowledge an entry as witnesses now, the one with the oldest report first.
    pub witnesses: Vec<WitnessId>,
    /// `quorum-commit-witnesses`, unless no other node of the cluster could be one.
    pub uses_witnesses: bool,
    /// Number of Tanist sentinels that monitor it.
    pub sentinels: usize,
    /// A process that does not take part in quorum commit, but in failovers.
    pub outsider: Option<Outsider>,
    /// The replica that an operator has named as the target of a switchover.
    pub requested: Option<NodeId>,
    /// The group has keys or has had writes, so it is not being set up.
    pub has_data: bool,
    /// It has just been promoted or has been stalled, so the absence of a node or a witness proves nothing yet.
    pub is_waking: bool,
}

/// How far the last change of the members has got.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// It is not committed, or the marker of the epoch is not.
    Uncommitted,
    /// It is committed, but the state file of the primary is not up to date.
    Unsaved,
    /// It is committed and saved.
    Complete,
}

/// A process of Redis or Valkey.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outsider {
    /// A sentinel of the group.
    Sentinel,
    /// A replica whose priority is not 0.
    Replica,
}

/// A member or a replica.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Node {
    pub id: NodeId,
    /// Its present address, or else the last one.
    pub address: Option<Address>,
    pub contact: Contact,
    /// It arrives before the first acknowledgement on a link, and outlasts that only if the node was leaving. A replica that sends none reads only [fixed](Sizing) lists.
    pub candidacy: Option<Candidacy>,
    /// Writes would wait much longer for its disk than for the primary's, and `min-replicas-to-write` does not demand that.
    pub has_slow_disk: bool,
}

/// How a node follows the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Contact {
    /// It stores committed entries with this delay.
    Following(Duration),
    /// It has been connected for this time, and has not caught up yet.
    Joining(Duration),
    /// It has sent nothing since another node has connected from its address. A failed host leaves its connections open.
    Unconfirmed,
    /// It has been disconnected, silent or in a full resync for this time.
    Absent(Duration),
    /// It is no longer a node of this shard.
    Left,
}

impl Node {
    pub(super) fn is_connected(&self) -> bool {
        !matches!(self.contact, Contact::Absent(_) | Contact::Left)
    }

    pub(super) fn has(&self, flag: impl Fn(Candidacy) -> bool) -> bool {
        self.candidacy.is_some_and(flag)
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.has(|it| it.is_leaving)
    }

    pub(super) fn reads_only_fixed_lists(&self) -> bool {
        matches!(self.contact, Contact::Following(_)) && self.candidacy.is_none()
    }

    pub(super) fn as_member(&self) -> Member {
        Member { id: self.id, address: self.address.clone() }
    }
}

impl Facts<'_> {
    /// Returns whether the sentinels should report as witnesses. They do before a list shrinks to two, which needs them.
    #[must_use]
    pub fn may_need_witnesses(&self) -> bool {
        let is_pair = self.list.is_some_and(|list| list.nodes().len() == 2);
        let has_guests = self.list.is_some_and(|list| matches!(list.sizing(), Sizing::AtLeast(..=2)));
        let may_be_pair = has_guests || self.is_auto && self.outsider.is_none() && !self.nodes.is_empty();
        self.list.is_some_and(Members::has_witnesses) || self.uses_witnesses && (is_pair || may_be_pair)
    }

    pub(super) fn node(&self, id: NodeId) -> Option<&Node> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Returns whether a node is the primary, or is connected to it.
    pub(super) fn is_connected(&self, id: NodeId) -> bool {
        id == self.own.id || self.node(id).is_some_and(Node::is_connected)
    }

    /// Returns whether a majority of a list is connected.
    pub(super) fn reaches_majority(&self, list: &Members) -> bool {
        list.is_majority(|id| self.is_connected(id), |id| self.witnesses.contains(&id))
    }

    /// Returns whether two nodes would get witnesses. Fewer than three would be lost together with one host.
    pub(super) fn has_enough_witnesses(&self) -> bool {
        self.uses_witnesses && self.witnesses.len() >= tanist_protocol::MAX_WITNESSES
    }
}
