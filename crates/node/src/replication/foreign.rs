//! Keeps a replica from copying a foreign node that has the address of its primary.
//!
//! Addresses are reused, and a primary that has lost its files may start as an empty standalone node. A member of
//! quorum commit recognises its group by node ids: members change one at a time, and a node stays one until it is
//! removed. Any other replica recognises only the primary that it has followed, and only if a Tanist sentinel has
//! monitored it: the sentinels then replace the stranger, or name it as their primary.
//!
//! Rules (`docs/internals/invariants.md`): R8, R9.

use super::Repl;
use crate::log::Log;
use tanist_replication::{LinkId, Members, PsyncRequest, Relation, Sender};
use tanist_types::{Epoch, NodeId};

/// Whose log a replica accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Source {
    /// That of its group.
    Group,
    /// Also that of the node that the sentinels have elected: it may have founded the group again.
    Elected(NodeId),
    /// Any: an operator has chosen the address, or this node has compared the logs before.
    Any,
}

impl Repl {
    /// Once this node has the log of the chosen primary, it belongs to that group.
    pub(crate) fn restrict_source(&mut self) {
        let Some(up) = self.role.upstream_mut().filter(|up| !up.copies_back() && up.link.is_streaming())
        else {
            return;
        };
        if up.source == Source::Any {
            up.source = Source::Group;
        }
        if self.last_seen.has_tanist_sentinel || self.election.durable().followed.is_some() {
            let primary = up.primary_state().filter(|state| state.sender == Sender::Primary);
            self.election.note_followed(primary.and_then(|state| state.node));
        }
    }

    /// The last members that this node has seen, if it is one of several.
    pub(super) fn fellow_members<'a>(&'a self, log: &'a Log) -> Option<&'a Members> {
        let stored = self.election.durable();
        let members = log.members().or(stored.members())?;
        (members.majority() > 1 && members.contains(stored.node)).then_some(members)
    }

    /// The nodes by which the sender of the log must be recognised. Empty if any sender is accepted.
    pub(super) fn expected_nodes(&self, log: &Log) -> Vec<NodeId> {
        let Some(up) = self.role.upstream() else { return Vec::new() };
        let known: Vec<NodeId> = match (self.fellow_members(log), self.election.durable().followed) {
            (Some(members), _) => members.nodes().iter().map(|member| member.id).collect(),
            (None, Some(primary)) => vec![primary],
            (None, None) => return Vec::new(),
        };
        match up.source {
            Source::Group => known,
            Source::Elected(primary) => [known, vec![primary]].concat(),
            Source::Any => Vec::new(),
        }
    }

    /// Sets whose log is accepted at the address of the primary.
    pub(crate) fn accept_source(&mut self, source: Source) {
        if let Some(up) = self.role.upstream_mut() {
            up.source = source;
        }
    }

    /// R9: the epoch of this member's last entry. The primary of that epoch has lost none of them, unless it runs with an
    /// old copy of its files.
    pub(super) fn kept_epoch(&self, log: &Log) -> Option<Epoch> {
        let members = self.fellow_members(log).filter(|_| log.has_members())?;
        let is_bound = match self.role.upstream()?.source {
            Source::Group => true,
            Source::Elected(primary) => members.contains(primary),
            Source::Any => false,
        };
        (is_bound && !self.election.standing().is_blank()).then(|| log.end_with_epoch().epoch)
    }

    /// Whether the replica that requests the log belongs to another group, or is a member that this node would roll back.
    pub(crate) fn is_foreign_replica(&self, link: LinkId, request: PsyncRequest, log: &Log) -> bool {
        let Some(info) = self.replicas.links.get(link).map(|link| &link.info) else { return false };
        if let PsyncRequest::From { id, pos } = request
            && info.kept_epoch >= Some(self.election.epoch())
            && log.lineage.relation(id, pos, log.end()) != Relation::Prefix
        {
            return true;
        }
        let expected = &info.group_of;
        let is_ours = |id: &NodeId| {
            *id == self.election.durable().node
                || self.is_former_member(*id)
                || log.members().is_some_and(|m| m.contains(*id))
        };
        !expected.is_empty() && !expected.iter().any(is_ours)
    }

    /// Whether a foreign node has answered at the address of the primary.
    pub(super) fn has_foreign_primary(&self) -> bool {
        self.role.upstream().is_some_and(|up| up.is_foreign)
    }
}
