//! Whether a primary has the majority of its members, and their next change (rules M2 and WI9 in `docs/internals/invariants.md`).

use super::Commit;
use super::in_sync::{InSync, MUTE};
use super::positions::{Copies, counted, node_of};
use std::time::Duration;
use tanist_cluster::Mates;
use tanist_replication::{Address, Leases, Member, Members};
use tanist_types::{LogPos, Mono, NodeId};

/// A member is lost after this silence. It acknowledges at least once a second, or reports that it is busy.
pub(crate) const SILENCE: Duration = Duration::from_millis(2_500);
/// Time that the members have to connect to a new primary, before it refuses commands.
const CONNECT: Duration = Duration::from_secs(3);
/// A primary that has not run for this long cannot judge the silence of others, because their messages are unread.
const STALL: Duration = Duration::from_secs(1);
/// Time in which it reads them.
const CATCH_UP: Duration = Duration::from_millis(500);

/// The majority of the members, as the primary sees it or has last seen it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Quorum {
    /// The majority is connected.
    is_reached: bool,
    /// Until then, the members of a new primary may still be connecting, or their messages may be unread.
    connecting_until: Mono,
    /// The time of the last check, if that has found the majority.
    found_at: Option<Mono>,
    /// The last configuration entry is committed, also if the majority was lost since.
    is_settled: bool,
    /// The highest position that this primary has seen committed. Only reports and observers use it.
    highest_committed: LogPos,
    /// The group has witnesses, or should have some.
    seeks_witnesses: bool,
}

impl Commit {
    /// Called when this node becomes the primary or founds a group.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn begin_epoch(&mut self, now: Mono) {
        self.quorum = Quorum {
            is_reached: true,
            connecting_until: now + CONNECT,
            found_at: None,
            is_settled: false,
            highest_committed: LogPos::ZERO,
            seeks_witnesses: false,
        };
        self.in_sync = InSync::new(now);
        self.gate.forget_request();
        self.leases.granted = Leases::default();
    }

    /// Keeps a slow command, or a pause of this process, from counting as the silence of members and witnesses.
    pub(crate) fn excuse_own_stall(&mut self, now: Mono) {
        let pause = self.quorum.found_at.take().map_or(Duration::ZERO, |at| now.since(at));
        if pause >= MUTE / 2 {
            self.in_sync.listens_since = now;
        }
        if pause >= STALL {
            self.quorum.connecting_until = self.quorum.connecting_until.max(now + CATCH_UP);
            self.in_sync.wait_until(now + CATCH_UP);
        }
    }

    /// Records that the members were changed.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn note_members_changed(&mut self) {
        self.quorum.is_settled = false;
        self.leases.granted.members_changed();
    }
}

impl Quorum {
    /// Whether the majority is connected, or may be about to connect.
    #[inline]
    pub(crate) fn is_reached(&self) -> bool {
        self.is_reached
    }

    /// Whether the majority is connected and has the last change of the members.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_reached && self.is_settled
    }

    /// Like [`Quorum::is_settled`], but not for a primary that only continues alone or still waits for connections.
    pub(crate) fn has_settled_majority(&self) -> bool {
        self.found_at.is_some() && self.is_settled
    }

    /// Whether the group has witnesses, or should have some.
    pub(crate) fn seeks_witnesses(&self) -> bool {
        self.seeks_witnesses
    }

    /// Updates whether the majority is connected. Returns whether it was just lost. `uses_witnesses` is the setting.
    pub(crate) fn refresh(&mut self, copies: Copies<'_>, uses_witnesses: bool, now: Mono) -> bool {
        let Some(members) = copies.members() else { return false };
        self.is_settled = self.may_change_members(copies);
        self.seeks_witnesses = members.has_witnesses() || copies.wants_witnesses(uses_witnesses);
        self.found_at = copies.reaches_majority(members, now).then_some(now);
        let is_reached = self.found_at.is_some() || copies.decides_alone() || now < self.connecting_until;
        std::mem::replace(&mut self.is_reached, is_reached) && !is_reached
    }

    /// Whether the previous change of the members and this epoch's marker are committed.
    pub(crate) fn may_change_members(&self, copies: Copies<'_>) -> bool {
        self.is_settled || copies.committed() >= copies.configured_at
    }

    /// Returns the next list of members, if one is due and allowed. In a cluster, only `mates` may be members.
    pub(crate) fn next_members(
        &self,
        copies: Copies<'_>,
        uses_witnesses: bool,
        mates: Option<&Mates>,
        now: Mono,
    ) -> Option<Members> {
        let members = copies.members().filter(|_| self.may_change_members(copies))?;
        // A primary that continues alone must not begin to wait for a majority that is not there.
        let is_possible = |next: &Members| {
            !members.has_witnesses() && !next.has_witnesses() || copies.reaches_majority(next, now)
        };
        if members.has_witnesses() && !copies.admits_witnesses() {
            return copies.without_a_witness(now).filter(is_possible);
        }
        let uses_witnesses = uses_witnesses && !mates.is_some_and(|mates| mates.are_all);
        let of_witnesses = || match copies.wants_witnesses(uses_witnesses) {
            true => copies.with_better_witnesses(now >= self.connecting_until, now),
            false => copies.without_a_witness(now).filter(|_| members.dropped().is_none()),
        };
        copies.next_nodes(mates, now).filter(is_possible).or_else(|| of_witnesses().filter(is_possible))
    }

    pub(super) fn note_committed(&mut self, up_to: LogPos) {
        self.highest_committed = self.highest_committed.max(up_to);
    }

    /// The highest position up to which replies could leave in this epoch.
    pub(crate) fn highest_committed(&self) -> LogPos {
        self.highest_committed
    }

    /// The committed position for operators. [`Copies::committed`] counts only connected members, and so falls when one
    /// is lost; an entry stays committed nevertheless.
    pub(crate) fn reported_committed(&self, copies: Copies<'_>) -> LogPos {
        copies.committed().max(self.highest_committed)
    }
}

impl<'a> Copies<'a> {
    /// Whether the group should have witnesses. `uses_witnesses` is the setting.
    fn wants_witnesses(&self, uses_witnesses: bool) -> bool {
        uses_witnesses && self.members().is_some_and(|all| all.nodes().len() == 2) && self.admits_witnesses()
    }

    /// M2: returns the list with the next change of its nodes, if one is due. Only one node changes at a time. A new node
    /// replaces the lost one at its address, the lost one of two, or any lost one of a shard. Otherwise it would raise the majority.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn next_nodes(&self, mates: Option<&Mates>, now: Mono) -> Option<Members> {
        let members = self.members()?;
        let is_mate = |id: &NodeId| mates.is_none_or(|mates| mates.ids.contains(id));
        let has_left = |id: &NodeId| {
            mates.is_some_and(|mates| mates.is_complete) && !is_mate(id) && *id != self.own.node
        };
        if let Some(gone) = members.nodes().iter().map(|member| member.id).find(has_left) {
            return members.without(gone);
        }
        // The first member did not know its own address yet.
        let missing = members.nodes().iter().filter(|member| member.address.is_none());
        if let Some((id, address)) = missing.filter_map(|m| Some((m.id, self.address_of(m.id)?))).next() {
            return Some(members.located(id, address));
        }
        for (_, link) in self.replicas.online() {
            let Some(id) = node_of(link).filter(|id| !members.contains(*id) && is_mate(id)) else { continue };
            if !link.info.keeps_data() || counted(link.acked(), false) < self.configured_at {
                continue;
            }
            let address = self.address_of(id);
            let has_address = |m: &&Member| address.is_some() && self.last_address(m) == address.as_ref();
            let mut at_address = members.nodes().iter().filter(has_address);
            // A failed host leaves its connection open. Only a later message shows that both nodes are running.
            let may_be_lost = |m: &Member| self.last_seen(m.id).is_some_and(|at| at <= link.connected_at);
            let next = match at_address
                .clone()
                .map(|m| m.id)
                .chain(members.dropped())
                .chain(mates.iter().flat_map(|mates| mates.suspected.iter().copied()))
                .find(|id| members.contains(*id) && !self.is_present(*id, now))
            {
                Some(lost) => members.without(lost),
                None if at_address.any(may_be_lost) => None,
                None => members.with(Member { id, address }),
            };
            if next.is_some() {
                return next;
            }
        }
        None
    }

    /// Where a member was last seen.
    pub(crate) fn last_address(&self, member: &'a Member) -> Option<&'a Address> {
        let known = self.own.contacts.roster.get(member.id);
        known.and_then(|known| known.address.as_ref()).or(member.address.as_ref())
    }

    /// The current address of this node, or of a connected replica, if it is known.
    pub(crate) fn address_of(&self, id: NodeId) -> Option<Address> {
        if id == self.own.node {
            return self.own.contacts.peers.own_address().cloned();
        }
        let (_, link) = self.replicas.online().find(|(_, link)| node_of(link) == Some(id))?;
        let (host, port) = link.address();
        (port != 0).then(|| Address { host: host.to_owned(), port })
    }

    /// Whether a node is this primary, or is connected to it and not silent.
    pub(crate) fn is_present(&self, id: NodeId, now: Mono) -> bool {
        id == self.own.node || self.last_seen(id).is_some_and(|at| self.silence(at, now) < SILENCE)
    }

    /// BU2: returns the time after `since` for which this node has read all that has arrived.
    pub(super) fn silence(&self, since: Mono, now: Mono) -> Duration {
        self.unread_since.unwrap_or(now).since(since)
    }

    /// Whether a majority is connected if the members in a full resync are counted, too.
    pub(crate) fn awaits_resyncs(&self, now: Mono) -> bool {
        let copies =
            |id| self.replicas.attached().any(|(_, link)| !link.is_online() && node_of(link) == Some(id));
        self.members().is_some_and(|members| {
            members.is_majority(
                |id| self.is_present(id, now) || copies(id),
                |id| self.is_witness_present(id, now),
            )
        })
    }

    /// Whether a member is connected, but has not been heard for [`SILENCE`].
    pub(crate) fn has_silent_member(&self, now: Mono) -> bool {
        let mut members = self.members().into_iter().flat_map(Members::nodes);
        members.any(|member| self.last_seen(member.id).is_some() && !self.is_present(member.id, now))
    }

    /// The time of the last message of a connected replica.
    pub(super) fn last_seen(&self, id: NodeId) -> Option<Mono> {
        let links = self.replicas.online().filter(|(_, link)| node_of(link) == Some(id));
        links.map(|(_, link)| link.last_heard()).max()
    }

    /// This node as a member.
    pub(crate) fn own_membership(&self) -> Member {
        let id = self.own.node;
        Member { id, address: self.address_of(id) }
    }
}
