//! Quorum commit: which part of the log a majority of the members has, and who the members are.
//!
//! Rules (`docs/internals/invariants.md`): C1 for the committed position, M1 and M2 for the members, Q2 for leases.

use super::Repl;
use crate::log::Log;
use std::time::Duration;
use tanist_replication::{Ack, AckRequest, Acked, Address, Leases, LinkId, Member, Members, ReplicaLink};
use tanist_types::{LogPos, Mono, NodeId, Now};

/// A member is lost after this silence. It acknowledges at least once a second.
pub(super) const SILENCE: Duration = Duration::from_millis(2_500);
/// Time that the members have to connect to a new primary, before it refuses commands.
const CONNECT: Duration = Duration::from_secs(3);

/// The state of quorum commit on a primary.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Quorum {
    /// The majority is connected.
    is_reached: bool,
    /// Until then, the members of a new primary may still be connecting.
    connecting_until: Mono,
    /// The end of the last entry that changed the members, or of the marker of this primary's epoch.
    changed_at: LogPos,
    /// That entry is committed, also if the majority was lost since.
    is_settled: bool,
    /// The highest position that this primary has seen committed. Only reports use it.
    highest_committed: LogPos,
}

impl Repl {
    /// Whether this node must not serve data or count in elections yet: its configuration has `quorum-commit yes`, but it
    /// knows no members. It may have lost its files.
    pub(crate) fn awaits_group(&self, log: &Log) -> bool {
        let stored = || self.election.durable().lineage.members();
        self.wants_quorum && !self.may_found && log.lineage.members().or_else(stored).is_none()
    }

    /// Whether the group uses quorum commit, also if this node has lost the log with its members.
    pub(crate) fn expects_members(&self, log: &Log) -> bool {
        let may_have_lost = self.is_replica() && !self.is_fresh_replica();
        let had_members = self.election.durable().lineage.members().is_some();
        log.lineage.members().is_some()
            || may_have_lost && (had_members || self.awaits_group(log) && self.may_lack_members(log))
    }

    /// Whether this node is the primary of a group that uses quorum commit.
    pub(crate) fn commits_by_quorum(&self, log: &Log) -> bool {
        log.lineage.members().is_some() && !self.is_replica()
    }

    /// C1: the end of the part of the log that a majority of the members has, each as durably as its settings demand.
    pub(crate) fn committed(&self, log: &Log) -> LogPos {
        let confirmed = log.file.confirmed().filter(|_| self.syncs_always);
        let synced = log.lineage.members().and_then(|_| self.counted_on_disk(log));
        let own = synced.or(confirmed).unwrap_or(log.end());
        self.reached_by_majority(log, own, |acked| counted(acked, confirmed.is_some()))
    }

    /// Records that the log is committed up to here.
    #[inline]
    pub(crate) fn note_committed(&mut self, up_to: LogPos) {
        self.quorum.highest_committed = self.quorum.highest_committed.max(up_to);
    }

    /// The committed position for operators. [`Repl::committed`] counts only connected members, and so falls when one is
    /// lost; an entry stays committed nevertheless.
    pub(super) fn reported_committed(&self, log: &Log) -> LogPos {
        self.committed(log).max(self.quorum.highest_committed)
    }

    /// The end of the part of the log that a majority of the members has at least in memory.
    pub(crate) fn received(&self, log: &Log) -> LogPos {
        self.reached_by_majority(log, log.end(), |acked| acked.received)
    }

    /// Entries of earlier epochs count only together with this epoch's marker.
    fn reached_by_majority(&self, log: &Log, own: LogPos, position: impl Fn(Acked) -> LogPos) -> LogPos {
        let Some(members) = log.lineage.members() else { return own };
        let replicas = self.replicas.online();
        let replicas = replicas.filter_map(|(_, link)| Some((node_of(link)?, position(link.acked()))));
        let reached = members.reached_by_majority(replicas.chain([(self.election.durable().node, own)]));
        if reached > log.lineage.current().start { reached } else { LogPos::ZERO }
    }

    /// Whether other members must confirm that this node is still the primary before it replies to a read (Q1).
    pub(crate) fn needs_confirmation(&self, log: &Log) -> bool {
        log.lineage.members().is_some_and(|members| members.majority() > 1)
    }

    /// Whether reads may use leases.
    #[inline]
    pub(crate) fn has_leases(&self) -> bool {
        !self.lease_length.is_zero()
    }

    /// Requests new leases with the log, if the current ones are about to end.
    pub(crate) fn renew_leases(&mut self, log: &mut Log, now: Now) {
        if self.hold.is_none() && self.leases.need_renewal(self.lease_length, now.mono) {
            let ms = u32::try_from(self.lease_length.as_millis()).unwrap_or(u32::MAX);
            log.append_ack_request(AckRequest::Lease(ms));
            self.leases.requested(log.end(), now.mono);
        }
    }

    /// Stops using leases, and lets the members take part in elections at once.
    pub(crate) fn end_leases(&mut self, log: &mut Log) {
        if self.leases.end() {
            log.append_ack_request(AckRequest::EndLeases);
        }
    }

    /// Handles the lease that an acknowledgement may grant.
    pub(super) fn note_lease(&mut self, link: LinkId, ack: Ack, log: &Log) {
        let (own, members) = (self.election.durable().node, log.lineage.members());
        let link = self.replicas.get(link).filter(|link| link.is_online());
        if let (Some(node), Some(members)) = (link.and_then(node_of), members) {
            self.leases.acknowledged(node, ack, members, own);
        }
    }

    /// Whether the majority is connected, or may be about to connect.
    pub(crate) fn has_quorum(&self) -> bool {
        self.quorum.is_reached
    }

    /// Whether this node is the primary, or was until it was fenced, and has lost its majority. Replicas in a full resync
    /// may restore it, and a failover would interrupt them.
    pub(super) fn is_isolated(&self, log: &Log) -> bool {
        self.needs_confirmation(log)
            && !self.has_quorum()
            && self.election.ex_primary().is_some()
            && self.replicas.attached().all(|(_, link)| link.is_online())
    }

    /// Whether the majority is connected and has the last change of the members, so that the next one may follow.
    pub(crate) fn is_quorum_settled(&self) -> bool {
        self.quorum.is_reached && self.quorum.is_settled
    }

    /// Updates whether the majority is connected. Returns whether it was just lost.
    pub(crate) fn refresh_quorum(&mut self, log: &Log, now: Now) -> bool {
        let Some(members) = log.lineage.members() else { return false };
        self.quorum.is_settled = self.may_change_members(log);
        let present = members.nodes().iter().filter(|member| self.is_present(member.id, now)).count();
        let is_reached = present >= members.majority() || now.mono < self.quorum.connecting_until;
        std::mem::replace(&mut self.quorum.is_reached, is_reached) && !is_reached
    }

    /// Called when this node becomes the primary, after its marker was appended.
    pub(crate) fn begin_quorum(&mut self, log: &Log, now: Now) {
        self.quorum = Quorum {
            is_reached: true,
            connecting_until: now.mono + CONNECT,
            changed_at: log.end(),
            is_settled: false,
            highest_committed: LogPos::ZERO,
        };
        self.leases = Leases::default();
    }

    /// M2: whether the previous change of the members and this epoch's marker are committed.
    pub(crate) fn may_change_members(&self, log: &Log) -> bool {
        self.quorum.is_settled || self.committed(log) >= self.quorum.changed_at
    }

    /// M2: returns the next list of members, if one is due. Only one node changes at a time. A new node replaces the lost
    /// one at its address.
    pub(crate) fn next_members(&self, log: &Log, now: Now) -> Option<Members> {
        let members = log.lineage.members().filter(|_| self.may_change_members(log))?;
        // The first member did not know its own address yet.
        let missing = members.nodes().iter().filter(|member| member.address.is_none());
        if let Some((id, address)) = missing.filter_map(|m| Some((m.id, self.address_of(m.id)?))).next() {
            return Some(members.located(id, address));
        }
        for (_, link) in self.replicas.online() {
            let Some(id) = node_of(link).filter(|id| !members.contains(*id)) else { continue };
            if !link.info.keeps_data() || counted(link.acked(), false) < self.quorum.changed_at {
                continue;
            }
            let address = self.address_of(id);
            let has_address = |m: &&Member| address.is_some() && self.last_address(m) == address.as_ref();
            let mut at_address = members.nodes().iter().filter(has_address);
            // A failed host leaves its connection open. Only a later message shows that both nodes are running.
            let may_be_lost = |m: &Member| self.last_seen(m.id).is_some_and(|at| at <= link.connected_at);
            let next = match at_address.clone().find(|m| !self.is_present(m.id, now)) {
                Some(lost) => members.without(lost.id),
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
    pub(super) fn last_address<'a>(&'a self, member: &'a Member) -> Option<&'a Address> {
        let known = self.election.durable().roster.get(member.id);
        known.and_then(|known| known.address.as_ref()).or(member.address.as_ref())
    }

    /// The current address of this node, or of a connected replica, if it is known.
    pub(super) fn address_of(&self, id: NodeId) -> Option<Address> {
        if id == self.election.durable().node {
            return self.election.durable().peers.own_address().cloned();
        }
        let (_, link) = self.replicas.online().find(|(_, link)| node_of(link) == Some(id))?;
        let (host, port) = link.address();
        (port != 0).then(|| Address { host: host.to_owned(), port })
    }

    /// Whether a node is this primary, or is connected to it and not silent.
    pub(crate) fn is_present(&self, id: NodeId, now: Now) -> bool {
        id == self.election.durable().node
            || self.last_seen(id).is_some_and(|at| now.mono.since(at) < SILENCE)
    }

    /// The time of the last message of a connected replica.
    fn last_seen(&self, id: NodeId) -> Option<Mono> {
        let links = self.replicas.online().filter(|(_, link)| node_of(link) == Some(id));
        links.map(|(_, link)| link.acked().last_seen).max()
    }

    /// This node as a member.
    pub(crate) fn own_membership(&self) -> Member {
        let id = self.election.durable().node;
        Member { id, address: self.address_of(id) }
    }

    /// Records that the log has other members now. A member must not become the primary by itself after a restart.
    pub(crate) fn note_members(&mut self, log: &Log) {
        match log.lineage.members() {
            // The state file has a newer list than the beginning of the append-only file.
            Some(_) if log.is_replaying => {}
            Some(members) => {
                self.election.set_majority(members.majority() > 1);
                self.election.note_members(members);
            }
            None => self.election.note_no_members(),
        }
        self.needs_followup = true;
    }

    /// The process continues after all (`SHUTDOWN ABORT`).
    pub(crate) fn reopen(&mut self) {
        self.election.reopen();
        self.needs_followup = true;
    }

    /// Records that the members were changed by the last entry.
    pub(crate) fn note_members_changed(&mut self, log: &Log) {
        (self.quorum.changed_at, self.quorum.is_settled) = (log.end(), false);
        self.leases.members_changed();
    }
}

/// The node at the other end of a link, if it is a Tanist node.
fn node_of(link: &ReplicaLink) -> Option<NodeId> {
    link.info.id.as_ref().filter(|_| !link.info.restores).map(|id| id.node)
}

/// The end of a replica's log that counts. A primary that syncs every entry (`on_disk`) also waits for the append-only
/// files of replicas that set no limit themselves.
pub(super) fn counted(acked: Acked, on_disk: bool) -> LogPos {
    let has_file = acked.fsynced > LogPos::ZERO;
    acked.counted.unwrap_or(if on_disk && has_file { acked.fsynced } else { acked.received })
}
