//! The one comparison before each resync: whether a replica may take the log of another node.
//!
//! The replica sends its [`Preconditions`] in the handshake, and the other node checks them in the step in which it handles `PSYNC`. So
//! neither log changes in between, and a refused replica causes no snapshot. What an accepted log lacks is set aside (R10).
//!
//! Rules (`docs/internals/invariants.md`): ID3, ID5, OB3, R8, R9.

use crate::commit_point::CommitPoint;
use crate::lineage::{Lineage, Relation};
use crate::wire::PsyncRequest;
use tanist_protocol::{Identity, SyncRefusal};
use tanist_types::{Epoch, LogPos, NodeId};

/// What a replica requires of a log. The default accepts any.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Preconditions {
    /// ID3: its sealed identity.
    pub identity: Option<Identity>,
    /// ID5: the last write that it has seen committed.
    pub commit_point: Option<CommitPoint>,
    /// R8: the other node must be one of these, or have one as a member. Empty for any node. Without quorum commit, the first one
    /// is the node that it has followed.
    pub group_of: Vec<NodeId>,
    /// R9: a primary of this or an earlier epoch must have its whole log.
    pub kept_epoch: Option<Epoch>,
    /// OB3: they are those of a standby. Its identity counts without a seal, and `group_of` is the node that it has followed.
    pub is_of_standby: bool,
}

/// The node that would send the log.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Offer<'a> {
    pub node: NodeId,
    pub identity: Option<Identity>,
    /// The epoch in which it is the primary or follows one.
    pub epoch: Epoch,
    /// An election has given it that epoch.
    pub is_elected: bool,
    pub lineage: &'a Lineage,
    pub end: LogPos,
    /// The members before its restore.
    pub former_members: &'a [NodeId],
}

impl Preconditions {
    /// Compares the replica that has sent these preconditions and this request with the other node.
    ///
    /// # Errors
    /// If the replica must keep its data.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn check(&self, request: PsyncRequest, offer: &Offer<'_>) -> Result<(), SyncRefusal> {
        if self.is_of_standby {
            return self.check_for_standby(request, offer);
        }
        let is_unknown = !self.group_of.is_empty() && !self.names_node_of(offer);
        let is_old_copy = self.kept_epoch >= Some(offer.epoch)
            && offer.relation(request).is_some_and(|to| to != Relation::Prefix);
        if self.is_of_other_group(offer) || is_unknown || is_old_copy {
            return Err(SyncRefusal::Foreign);
        }
        self.check_commit_point(offer)
    }

    /// OB3: a standby chooses its primary itself, so it takes no log that only happens to be at a known address.
    fn check_for_standby(&self, request: PsyncRequest, offer: &Offer<'_>) -> Result<(), SyncRefusal> {
        let is_empty = matches!(request, PsyncRequest::From { pos: LogPos::ZERO, .. });
        let relation = offer.relation(request).filter(|_| !is_empty);
        let (is_continued, is_followed) =
            (relation == Some(Relation::Prefix), self.group_of.contains(&offer.node));
        let Some(own) = self.identity else {
            return if relation.is_none() || is_continued { Ok(()) } else { Err(SyncRefusal::Foreign) };
        };
        let Some(other) = offer.identity.filter(|other| other.group == own.group) else {
            // A primary without replicas has no state file, so a restart gives it other ids.
            let is_unbound =
                offer.identity.is_none_or(|other| !other.is_sealed() && other.generation.tag == 0);
            return if is_continued && (is_unbound || is_followed) {
                Ok(())
            } else {
                Err(SyncRefusal::Foreign)
            };
        };
        // A replica that an operator has detached from the group has its id too.
        let may_lack_entries = offer.is_elected
            || other.generation.tag != 0 && other.replaces(own.generation)
            || is_followed && relation == Some(Relation::Diverged);
        if relation.is_some() && !is_continued && !may_lack_entries {
            return Err(SyncRefusal::Conflict);
        }
        self.check_commit_point(offer)
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn check_commit_point(&self, offer: &Offer<'_>) -> Result<(), SyncRefusal> {
        let is_given_up = |commit_point: &CommitPoint| {
            offer.identity.is_some_and(|it| it.replaces(commit_point.generation))
        };
        match self.commit_point.filter(|commit_point| !is_given_up(commit_point)) {
            Some(commit_point) if commit_point.is_in(offer.lineage, offer.end) == Some(false) => {
                Err(SyncRefusal::Conflict)
            }
            _ => Ok(()),
        }
    }

    /// Returns whether the two have a node or the replica's replication id in common, whatever their group ids are.
    #[must_use]
    pub fn is_related(&self, request: PsyncRequest, offer: &Offer<'_>) -> bool {
        offer.has_member_among(&self.group_of)
            || offer.relation(request).is_some_and(|to| to != Relation::Unknown)
    }

    fn is_of_other_group(&self, offer: &Offer<'_>) -> bool {
        match (self.identity, offer.identity) {
            (None, _) => false,
            (Some(own), Some(other)) if own.group == other.group || other.is_sealed() => {
                other.excludes(own.group)
            }
            (_, Some(other)) if other.is_unbound_override() => false,
            // As in Redis, the replicas of a primary follow it when an operator has it copy another server.
            _ => self.group_of.first() != Some(&offer.node),
        }
    }

    fn names_node_of(&self, offer: &Offer<'_>) -> bool {
        self.group_of.contains(&offer.node) || offer.has_member_among(&self.group_of)
    }
}

impl Offer<'_> {
    /// Returns how the replica's log relates to this one, if its request names a position.
    fn relation(&self, request: PsyncRequest) -> Option<Relation> {
        let PsyncRequest::From { id, pos } = request else { return None };
        Some(self.lineage.relation(id, pos, self.end))
    }

    /// Returns whether one of these nodes, other than this one, is or was among its members.
    fn has_member_among(&self, nodes: &[NodeId]) -> bool {
        let is_member = |id: &NodeId| {
            self.former_members.contains(id) || self.lineage.members().is_some_and(|all| all.contains(*id))
        };
        nodes.iter().any(|id| *id != self.node && is_member(id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_protocol::{Generation, Seal};
    use tanist_types::{Id, Rng};

    fn id<K>(byte: u8) -> Id<K> {
        Id::from_bytes([byte; 20])
    }

    /// The other node has the replication id 1 from position 10 to 100, and 2 from there to 200.
    fn check(preconditions: &Preconditions, identity: Option<Identity>) -> Option<SyncRefusal> {
        let mut lineage = Lineage::new(id(1), Epoch(1), LogPos(10));
        lineage.start_segment(id(2), Epoch(2), LogPos(100));
        let offer = Offer {
            is_elected: false,
            node: id(9),
            identity,
            epoch: Epoch(2),
            lineage: &lineage,
            end: LogPos(200),
            former_members: &[],
        };
        preconditions.check(PsyncRequest::From { id: id(1), pos: LogPos(150) }, &offer).err()
    }

    #[test]
    fn sealed_replica_refuses_another_group_even_if_its_sentinels_name_the_node() {
        let of = |group, seal| Some(Identity::new(id(group), seal));
        let named = Preconditions {
            identity: of(1, Seal::Sealed),
            group_of: vec![id(8), id(9)],
            ..Preconditions::default()
        };
        assert_eq!(check(&named, of(1, Seal::Proposed)), None);
        for other in [None, of(2, Seal::Proposed), of(2, Seal::Sealed)] {
            assert_eq!(check(&named, other), Some(SyncRefusal::Foreign));
            assert_eq!(check(&Preconditions::default(), other), None);
        }
        let followed = Preconditions { group_of: vec![id(9)], ..named };
        assert_eq!(check(&followed, of(2, Seal::Proposed)), None);
        assert_eq!(check(&followed, of(2, Seal::Sealed)), Some(SyncRefusal::Foreign));
    }

    #[test]
    fn missing_committed_write_is_a_conflict_unless_an_override_has_given_it_up() {
        let first = Identity::new(id(1), Seal::Sealed);
        let mut second = first;
        second.begin_generation(Epoch(2), &mut Rng::from_seed(1));
        let conflicts = |generation: Generation, history, pos, other| {
            let commit_point = CommitPoint { generation, history: id(history), pos: LogPos(pos) };
            assert_eq!(CommitPoint::parse(&commit_point.to_string()), Some(commit_point));
            check(
                &Preconditions {
                    identity: Some(first),
                    commit_point: Some(commit_point),
                    ..Preconditions::default()
                },
                Some(other),
            ) == Some(SyncRefusal::Conflict)
        };
        // The last commit point is older than the lineage.
        for (history, pos, is_missing) in
            [(1, 100, false), (1, 101, true), (2, 200, false), (2, 201, true), (3, 50, true), (3, 10, false)]
        {
            assert_eq!(conflicts(first.generation, history, pos, first), is_missing);
            assert_eq!(conflicts(second.generation, history, pos, first), is_missing);
            assert!(!conflicts(first.generation, history, pos, second));
        }
    }
}
