//! How far the log is written, durable or committed (rule C1 in `docs/internals/invariants.md`).

use tanist_replication::{Acked, Lineage, Members, PersistentState, ReplicaLink, Replicas};
use tanist_types::{LogPos, NodeId};

/// The copies of a primary's log: its own, and those that its replicas have acknowledged.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Copies<'a> {
    /// The epochs and members of the log.
    pub(crate) lineage: &'a Lineage,
    /// The end of the log in memory.
    pub(crate) end: LogPos,
    /// The end of the own copy that counts for a majority.
    pub(crate) counted: LogPos,
    /// The primary syncs every entry.
    pub(crate) syncs: bool,
    /// The id of the primary, and the last known addresses.
    pub(crate) own: &'a PersistentState,
    pub(crate) replicas: &'a Replicas,
}

/// All that decides whether an output may leave.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Positions {
    /// The end of the log. An output reveals at most this much.
    pub(crate) end: LogPos,
    /// `None` if no output has to wait.
    pub(crate) rule: Option<Rule>,
}

/// What output may reveal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Rule {
    pub(super) guarantee: Guarantee,
    /// The guarantee holds for the entries before this position.
    pub(super) up_to: LogPos,
    /// A majority has received the entries before this position.
    pub(super) received: LogPos,
    /// The disk takes no entries, for an unknown time.
    pub(super) is_stalled: bool,
    /// A suspended script or transaction has made changes that must be committed before they are revealed.
    pub(super) has_unlogged: bool,
}

/// What a reply says about the entries that it reveals, from weak to strong.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Guarantee {
    /// They are usually written to the append-only file. That is not promised.
    Written,
    /// They are durable (`appendfsync always`).
    Durable,
    /// The only member of quorum commit has them.
    OnlyMember,
    /// A majority of several members has them, and has confirmed that this node is still the primary.
    Majority,
}

impl<'a> Copies<'a> {
    /// The nodes whose copies count. `None` without quorum commit.
    #[inline]
    pub(super) fn members(&self) -> Option<&'a Members> {
        self.lineage.members()
    }

    /// Returns the rule for output. `written` is the end of the written entries, if replies wait for that.
    #[inline]
    pub(crate) fn rule(&self, written: Option<LogPos>, is_stalled: bool, has_unlogged: bool) -> Rule {
        let guarantee = match self.members() {
            Some(members) if members.majority() > 1 => Guarantee::Majority,
            Some(_) => Guarantee::OnlyMember,
            None if self.syncs => Guarantee::Durable,
            None => Guarantee::Written,
        };
        let up_to = self.committed().min(written.unwrap_or(self.end));
        let received =
            if guarantee == Guarantee::Majority && up_to < self.end { self.received() } else { up_to };
        let has_unlogged = has_unlogged && guarantee > Guarantee::Written;
        Rule { guarantee, up_to, received, is_stalled, has_unlogged }
    }

    /// Returns the end of the part of the log that a majority has, each member as durably as its settings demand.
    pub(crate) fn committed(&self) -> LogPos {
        self.reached_by_majority(self.counted, |acked| counted(acked, self.syncs))
    }

    /// Returns the end of the part of the log that a majority has at least in memory.
    pub(crate) fn received(&self) -> LogPos {
        self.reached_by_majority(self.end, |acked| acked.received)
    }

    /// Entries of earlier epochs count only together with this epoch's marker.
    fn reached_by_majority(&self, own: LogPos, position: impl Fn(Acked) -> LogPos) -> LogPos {
        let Some(members) = self.members() else { return own };
        let replicas = self.replicas.online();
        let replicas = replicas.filter_map(|(_, link)| Some((node_of(link)?, position(link.acked()))));
        let reached = members.reached_by_majority(replicas.chain([(self.own.node, own)]));
        if reached > self.lineage.current().start { reached } else { LogPos::ZERO }
    }
}

/// The node at the other end of a link, if it is a Tanist node.
pub(super) fn node_of(link: &ReplicaLink) -> Option<NodeId> {
    link.info.id.as_ref().filter(|_| !link.info.restores).map(|id| id.node)
}

/// The end of a replica's log that counts. A primary that syncs every entry (`on_disk`) also waits for the append-only
/// files of replicas that set no limit themselves.
pub(crate) fn counted(acked: Acked, on_disk: bool) -> LogPos {
    let durable = acked.fsynced.filter(|end| on_disk && *end > LogPos::ZERO);
    acked.counted.or(durable).unwrap_or(acked.received)
}
