//! Both ends of the comparison before a resync: collects the facts for [`may_copy`], and passes the identity on.
//!
//! Rules (`docs/internals/invariants.md`): ID1, ID3, OB3, R8, R9.

use super::{Repl, Source, Upstream};
use crate::log::Log;
use crate::output::{LogLevel, Outputs};
use tanist_protocol::{Identity, Seal, SyncRefusal};
use tanist_recovery::copy::{Offer, Preconditions, Refusal, Replica, may_copy};
use tanist_replication::{LinkId, Members, Observer, PsyncRequest, Relation};
use tanist_types::{GroupId, LogPos, NodeId, Rng, ShardId};

impl Repl {
    /// The last members that this node has seen, if it is one of several.
    pub(super) fn fellow_members<'a>(&'a self, log: &'a Log) -> Option<&'a Members> {
        let stored = self.election.durable();
        let members = log.members().or(stored.members())?;
        (members.majority() > 1 && members.contains(stored.node)).then_some(members)
    }

    /// Describes this node as a replica that accepts the log of `source`.
    pub(super) fn as_replica(&self, source: Source, log: &Log) -> Replica {
        let stored = self.election.durable();
        Replica {
            source,
            is_standby: self.is_standby(),
            is_in_shard: self.stored_shard().is_some(),
            is_watched: self.last_seen.has_tanist_sentinel || stored.group.is_some(),
            identity: stored.log.identity,
            standing: self.election.standing(),
            commit_point: self.commit_point(log),
            followed: stored.contacts.followed,
            members: self
                .fellow_members(log)
                .iter()
                .flat_map(|all| all.nodes())
                .map(|member| member.id)
                .collect(),
            epoch_with_members: log.has_members().then(|| log.end_with_epoch().epoch),
            is_empty: log.end() == LogPos::ZERO && self.copy.erased.is_none(),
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
    ) -> Result<(), Refusal> {
        let Some(info) = self.replicas.links.get(link).map(|link| &link.info) else { return Ok(()) };
        let mut own = info.preconditions.clone();
        let leads_it = !self.is_replica() && info.tanist && info.keeps_data();
        let is_standby = info.observer == Some(Observer::Standby);
        let is_replaced = info.epochs.is_some_and(|(promised, _)| promised > self.election.epoch());
        if let Some(theirs) = own.identity.filter(|_| leads_it) {
            let offer = self.offer(&own, request, log);
            let is_related =
                offer.has_common_member || offer.relation.is_some_and(|to| to != Relation::Unknown);
            self.meet_sealed_replica(theirs, is_related, rng, outs);
        }
        // In a cluster the map decides, and its shards have been compared.
        own.identity.take_if(|_| self.settings.is_in_cluster);
        if let Err(why) = may_copy(&own, &self.offer(&own, request, log)) {
            // OB3: a standby tries all addresses, so it also reaches primaries that are cut off and replaced. They lack the later
            // writes without a conflict, and R1 refuses the standby next. Only epochs of the same group can be compared.
            if is_standby && is_replaced && why.on_wire() == SyncRefusal::Conflict {
                return Ok(());
            }
            outs.log(
                LogLevel::Verbose,
                format!("Replica {} is refused: {why}", self.replicas.replica_name(link)),
            );
            return Err(why);
        }
        if leads_it || is_standby {
            self.election.propose_identity(rng);
        }
        Ok(())
    }

    /// ID1: a primary that an election or a restore has made, and that has no sealed id, takes that of a related replica. ID4: a
    /// restore also replaces the generation of that replica.
    fn meet_sealed_replica(&mut self, theirs: Identity, is_related: bool, rng: &mut Rng, outs: &mut Outputs) {
        let stored = self.election.durable();
        let lacks_id = stored.log.identity.is_none_or(|own| !own.is_sealed() && own.group != theirs.group);
        if lacks_id && is_related && (stored.vote.promised.leader.is_some() || self.claims_group()) {
            self.election.join_identity(theirs);
            // The other replicas get the id when they reconnect.
            self.replicas.close_all(outs);
        }
        if self.claims_group() {
            self.election.begin_generation(rng);
            self.election.supersede(&theirs);
        }
    }

    /// Compares this node with the replica that has sent these preconditions and this request.
    fn offer(&self, replica: &Preconditions, request: PsyncRequest, log: &Log) -> Offer {
        let stored = self.election.durable();
        let is_member = |id: &NodeId| {
            self.restore.former_members.contains(id) || log.members().is_some_and(|all| all.contains(*id))
        };
        let position = if let PsyncRequest::From { id, pos } = request { Some((id, pos)) } else { None };
        Offer {
            node: stored.node,
            identity: stored.log.identity,
            epoch: self.election.epoch(),
            is_elected: stored.vote.promised.leader.is_some(),
            has_common_member: replica.group_of.iter().any(|id| *id != stored.node && is_member(id)),
            relation: position.map(|(id, pos)| log.lineage.relation(id, pos, log.end())),
            is_replica_empty: position.is_some_and(|(_, pos)| pos == LogPos::ZERO),
            lacks_commit_point: replica.commit_point.and_then(|point| log.lineage.contains(point, log.end()))
                == Some(false),
            is_cache: !self.settings.candidacy.has_files,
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
