//! Both ends of the comparison before a resync: the [`Preconditions`] of this node as a replica, and its [`Offer`] to one.
//!
//! Addresses are reused, and a primary that has lost its files may start as an empty standalone node. A sealed id tells the
//! group from all others. Node ids do that for earlier versions and before the seal, and tell the nodes of one group apart: a
//! member of quorum commit expects one of its members, and any other replica with a Tanist sentinel the node that it has followed.
//!
//! Rules (`docs/internals/invariants.md`): ID1, ID3, R8, R9.

use super::{Repl, Upstream};
use crate::log::Log;
use crate::output::Outputs;
use tanist_protocol::{Identity, Seal, SyncRefusal};
use tanist_replication::{LinkId, Members, Observer, Offer, Preconditions, PsyncRequest, Sender};
use tanist_types::{GroupId, LogPos, NodeId, Rng, ShardId};

/// Whose log a replica accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Source {
    /// That of its group.
    Group,
    /// Also that of the node that the sentinels have elected, which may have founded the group again. The sealed id and the
    /// commit point still apply.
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

    /// Returns what this node requires of the log at the address of its primary.
    pub(super) fn preconditions(&self, log: &Log) -> Preconditions {
        let elected = match self.role.upstream().map(|up| up.source) {
            None | Some(Source::Any) => return Preconditions::default(),
            Some(_) if self.is_standby() => return self.preconditions_of_standby(log),
            Some(Source::Group) => None,
            Some(Source::Elected(primary)) => Some(primary),
        };
        let (stored, members) = (self.election.durable(), self.fellow_members(log));
        let mut group_of: Vec<NodeId> = match members {
            Some(members) => members.nodes().iter().map(|member| member.id).collect(),
            None => stored.followed.into_iter().collect(),
        };
        // R9: the primary of the epoch of its last entry has lost none of them, unless it runs with an old copy of its files.
        let keeps_log = members
            .is_some_and(|members| elected.is_none_or(|primary| members.contains(primary)))
            && log.has_members()
            && !self.election.standing().is_blank();
        group_of.extend(elected.filter(|_| !group_of.is_empty()));
        // An empty node has nothing to keep from the primary that its sentinels name, as in a cache that has a new id.
        let is_free =
            elected.is_some() && members.is_none() && log.end() == LogPos::ZERO && self.copy.erased.is_none();
        let identity = self.election.sealed_identity().filter(|_| !is_free);
        Preconditions {
            identity,
            // The commit point of a replica that moves to another shard is about the log of its former one.
            commit_point: identity
                .and(self.commit_point(log))
                .filter(|_| !self.election.standing().is_blank()),
            group_of,
            kept_epoch: keeps_log.then(|| log.end_with_epoch().epoch),
            is_of_standby: false,
        }
    }

    /// Sets whose log is accepted at the address of the primary.
    pub(crate) fn accept_source(&mut self, source: Source) {
        if let Some(up) = self.role.upstream_mut() {
            up.source = source;
        }
    }

    /// Checks the preconditions of the replica on this link. A primary first settles the identity that it would pass on.
    pub(crate) fn check_preconditions(
        &mut self,
        link: LinkId,
        request: PsyncRequest,
        log: &Log,
        rng: &mut Rng,
        outs: &mut Outputs,
    ) -> Result<(), SyncRefusal> {
        let Some(info) = self.replicas.links.get(link).map(|link| &link.info) else { return Ok(()) };
        let (mut preconditions, leads_it) =
            (info.preconditions.clone(), !self.is_replica() && info.tanist && info.keeps_data());
        let is_standby = info.observer == Some(Observer::Standby);
        if let Some(theirs) = preconditions.identity.filter(|_| leads_it) {
            self.meet_sealed_replica(theirs, preconditions.is_related(request, &self.offer(log)), rng, outs);
        }
        // In a cluster the map decides, and its shards have been compared.
        preconditions.identity.take_if(|_| self.settings.is_in_cluster);
        preconditions.check(request, &self.offer(log))?;
        if leads_it || is_standby {
            self.election.propose_identity(rng);
        }
        Ok(())
    }

    /// ID1: a primary that an election or a restore has made, and that has no sealed id, takes that of a related replica. ID4: a
    /// restore also replaces the generation of that replica.
    fn meet_sealed_replica(&mut self, theirs: Identity, is_related: bool, rng: &mut Rng, outs: &mut Outputs) {
        let stored = self.election.durable();
        let lacks_id = stored.identity.is_none_or(|own| !own.is_sealed() && own.group != theirs.group);
        if lacks_id && is_related && (stored.promised.leader.is_some() || self.claims_group()) {
            self.election.join_identity(theirs);
            // The other replicas get the id when they reconnect.
            self.replicas.close_all(outs);
        }
        if self.claims_group() {
            self.election.begin_generation(rng);
            self.election.supersede(&theirs);
        }
    }

    fn offer<'a>(&'a self, log: &'a Log) -> Offer<'a> {
        let stored = self.election.durable();
        Offer {
            node: stored.node,
            identity: stored.identity,
            epoch: self.election.epoch(),
            is_elected: stored.promised.leader.is_some(),
            lineage: &log.lineage,
            end: log.end(),
            former_members: &self.restore.former_members,
        }
    }

    /// ID1: takes the identity of the primary whose log this node has now.
    pub(crate) fn take_identity(&mut self, up: &Upstream) {
        if !up.copies_back() && self.stored_shard().is_none() {
            self.election.copy_identity(up.primary_state().and_then(|primary| primary.identity));
        }
    }

    /// ID1: the id of a shard is that of its group. It needs no seal, because the map has only one.
    pub(crate) fn take_identity_of_shard(&mut self, shard: ShardId) {
        self.election.join_identity(Identity::new(GroupId::from_bytes(*shard.as_bytes()), Seal::Sealed));
    }

    /// Returns why this node has last refused the node at the address of its primary.
    pub(crate) fn sync_refusal(&self) -> Option<SyncRefusal> {
        self.role.upstream()?.sync_refusal
    }
}
