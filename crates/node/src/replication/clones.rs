//! Keeps the roster of a primary's members, and recognises replicas that run with a copy of a member's files.
//!
//! Rule (`docs/internals/invariants.md`): B4.

use super::Repl;
use crate::commit::SILENCE;
use crate::log::Log;
use tanist_protocol::Note;
use tanist_replication::{LastKnown, LinkId, Member, ReplicaLink, Roster};
use tanist_types::{Epoch, Incarnation, LogPos, NodeId, Now};

impl Repl {
    /// Whether the replica that requests the log has the id of a member, but cannot be that member.
    pub(crate) fn is_clone(&self, link: LinkId, log: &Log, now: Now) -> bool {
        let Some(link) = self.replicas.links.get(link).filter(|_| self.commits_by_quorum(log)) else {
            return false;
        };
        let Some(new) = link.info.epochs.and_then(|(_, accepted)| process_of(link, accepted)) else {
            return false;
        };
        // A restarted node may have left a connection behind, but at its own address.
        let is_twin = |(_, other): (LinkId, &ReplicaLink)| {
            other.info.id.as_ref().is_some_and(|id| id.node == new.node && id.run != new.run)
                && other.address() != link.address()
                && now.mono.since(other.last_heard()) < SILENCE
        };
        let own = self.election.durable();
        new.node == own.node
            || own.contacts.roster.get(new.node).is_some_and(|known| known.process.rules_out(&new))
            || self.replicas.links.attached().any(is_twin)
    }

    /// Appends the roster to the log if it has changed.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn update_roster(&mut self, log: &mut Log) {
        let Some(members) = log.members() else { return };
        let before = &self.election.durable().contacts.roster;
        let last_known = |member: &Member| {
            let known = before.get(member.id);
            let processes = known.map(|known| known.process).into_iter().chain(self.process(member.id));
            let process = processes.max_by_key(|process| process.boot.0)?;
            let address = self.copies(log).address_of(member.id).or_else(|| known?.address.clone());
            Some(LastKnown { process, address })
        };
        let roster = Roster(members.nodes().iter().filter_map(last_known).collect());
        if roster != *before {
            log.append_note(Note::Roster, &roster);
            self.election.adopt_roster(roster);
        }
    }

    /// The process of this node or a connected one. A replica has stored its start before its first acknowledgement.
    fn process(&self, node: NodeId) -> Option<Incarnation> {
        let (own, epoch) = (self.election.durable(), self.election.epoch());
        if node == own.node {
            return Some(Incarnation { node, boot: own.process.boot, run: self.election.run(), epoch });
        }
        let links = self.replicas.links.online().filter(|(_, link)| link.acked().received > LogPos::ZERO);
        links.filter_map(|(_, link)| process_of(link, epoch)).filter(|process| process.node == node).last()
    }
}

fn process_of(link: &ReplicaLink, epoch: Epoch) -> Option<Incarnation> {
    link.info.id.as_ref().map(|id| Incarnation { node: id.node, boot: id.boot, run: id.run, epoch })
}
