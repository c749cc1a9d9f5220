//! How far the log is written, durable or committed (rules C1, WI2 and WI8 in `docs/internals/invariants.md`).

use super::Witnesses;
use tanist_protocol::Candidacy;
use tanist_replication::{Acked, Lineage, LinkId, Members, PersistentState, Reached, ReplicaLink, Replicas};
use tanist_types::{LogPos, Mono, NodeId};

/// The copies of a primary's log: its own, and those that its replicas have acknowledged.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Copies<'a> {
    /// The epochs and members of the log.
    pub(crate) lineage: &'a Lineage,
    /// The end of the log in memory.
    pub(crate) end: LogPos,
    /// The end of its last configuration entry.
    pub(crate) configured_at: LogPos,
    /// The end of the own copy that counts for a majority.
    pub(crate) counted: LogPos,
    /// The primary syncs every entry.
    pub(crate) syncs: bool,
    /// The id of the primary, and the last known addresses.
    pub(crate) own: &'a PersistentState,
    pub(crate) replicas: &'a Replicas,
    pub(crate) witnesses: &'a Witnesses,
    /// Their messages since then may be unread.
    pub(crate) unread_since: Option<Mono>,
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
    pub(crate) up_to: LogPos,
    /// A majority has received the entries before this position.
    pub(super) received: LogPos,
    /// The disk takes no entries, for an unknown time.
    pub(super) is_stalled: bool,
    /// A suspended script or transaction has made changes that must be committed before they are revealed.
    pub(crate) has_unlogged: bool,
}

impl Rule {
    /// RR3: the rule of a replica whose primary has reported this commit.
    pub(crate) fn of_replica(committed: LogPos) -> Rule {
        let guarantee = Guarantee::Reported;
        Rule { guarantee, up_to: committed, received: committed, is_stalled: false, has_unlogged: false }
    }

    /// Returns the position from which the entries of a node without quorum commit wait for a disk that has failed.
    pub(crate) fn stranded_from(self) -> Option<LogPos> {
        (self.is_stalled && self.guarantee == Guarantee::Durable).then_some(self.up_to)
    }
}

/// What a reply says about the entries that it reveals, from weak to strong.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Guarantee {
    /// The primary of this replica has reported that they are committed. This node promises nothing itself.
    Reported,
    /// They are usually written to the append-only file. That is not promised.
    Written,
    /// They are durable (`appendfsync always`).
    Durable,
    /// The only member of quorum commit has them, or the only one in sync, which no other can replace.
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
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn rule(&self, written: Option<LogPos>, is_stalled: bool, has_unlogged: bool) -> Rule {
        let guarantee = match self.members() {
            Some(members) if members.majority() > 1 && !self.decides_alone() => Guarantee::Majority,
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
        self.stored().map_or(self.counted, |stored| self.decided(stored, stored))
    }

    /// Returns the end of the part of the log that a majority has at least in memory.
    pub(crate) fn received(&self) -> LogPos {
        let Some(received) = self.reached(self.end, |acked| acked.received) else { return self.end };
        let stored = if self.has_witnesses() { self.stored() } else { None };
        self.decided(received, stored.unwrap_or(received))
    }

    /// RR2: whether no election can succeed without this node or the replica on a link.
    pub(crate) fn decides_with(&self, link: LinkId) -> bool {
        let Some((members, node)) = self.members().zip(self.replicas.get(link).and_then(node_of)) else {
            return false;
        };
        let both = members.reached([(self.own.node, self.end), (node, self.end)].into_iter());
        both.by_majority(LogPos::ZERO) == self.end
            || self.has_witnesses() && both.by_all_in_sync() == self.end
    }

    /// Returns the links of just enough members for a majority, among those that have received the log up to a position. These
    /// are the fastest ones while requests follow each other.
    pub(crate) fn enough_links(&self, position: LogPos) -> Option<Vec<LinkId>> {
        let members = self.members()?;
        let has_all = |link: &ReplicaLink| {
            link.acked().received >= position && node_of(link).is_some_and(|node| members.contains(node))
        };
        let links = self.replicas.online().filter(|(_, link)| has_all(link)).map(|(id, _)| id);
        let needed = members.majority() - usize::from(members.contains(self.own.node));
        Some(Vec::from_iter(links.take(needed))).filter(|links| links.len() == needed)
    }

    /// How far the members have the log as durably as their settings demand.
    pub(super) fn stored(&self) -> Option<Reached<'a>> {
        self.reached(self.counted, |acked| counted(acked, self.syncs))
    }

    fn reached(&self, own: LogPos, position: impl Fn(Acked) -> LogPos) -> Option<Reached<'a>> {
        let members = self.members()?;
        let replicas = self.replicas.online();
        let replicas = replicas.filter_map(|(_, link)| Some((node_of(link)?, position(link.acked()))));
        Some(members.reached(replicas.chain([(self.own.node, own)])))
    }

    /// WI2: the nodes in sync can take the place of a majority, once that has `stored` the last configuration entry.
    /// Entries of earlier epochs count only together with this epoch's marker.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn decided(&self, copies: Reached<'_>, stored: Reached<'_>) -> LogPos {
        let witnessed = self.witnessed();
        let mut reached = copies.by_majority(witnessed);
        if self.has_witnesses() && stored.by_majority(witnessed) >= self.configured_at {
            reached = reached.max(copies.by_all_in_sync());
        }
        if reached > self.lineage.current().start { reached } else { LogPos::ZERO }
    }

    /// WI8: whether this node is the only one in sync, and that is committed. No other can be elected until it is fenced.
    #[inline]
    pub(crate) fn decides_alone(&self) -> bool {
        self.is_only_copy() && self.committed() >= self.configured_at
    }

    /// Whether witnesses let this node continue without another one.
    #[inline]
    pub(crate) fn is_only_copy(&self) -> bool {
        self.has_witnesses() && self.members().is_some_and(|all| all.in_sync().eq([self.own.node]))
    }

    /// Whether this node is the last one of several members, and a replica is about to join it.
    pub(crate) fn awaits_successor(&self) -> bool {
        let Some(list) = self.members().filter(|list| list.nodes().len() == 1 && !list.is_founding()) else {
            return false;
        };
        let is_unfit =
            |link: &ReplicaLink| list.is_auto() && link.info.candidacy.is_some_and(Candidacy::rules_out_auto);
        self.replicas
            .online()
            .any(|(_, link)| node_of(link).is_some() && link.info.keeps_data() && !is_unfit(link))
    }

    #[inline]
    fn has_witnesses(&self) -> bool {
        self.members().is_some_and(Members::has_witnesses)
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
