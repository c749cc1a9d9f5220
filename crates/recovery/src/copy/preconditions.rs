//! What a replica requires of the log at the address of its primary.

use tanist_protocol::{CommitPoint, Identity, Standing};
use tanist_types::{Epoch, NodeId};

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
    /// R8: no Tanist sentinel names its primary, so another node than that in `group_of` may have been promoted there.
    pub is_unwatched: bool,
}

/// Whose log a replica accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Source {
    /// That of its group.
    Group,
    /// Also that of the node that the sentinels have elected, which may have founded the group again. The sealed id and the
    /// commit point still apply.
    Elected(NodeId),
    /// Any: an operator has chosen the address, or this node has compared the logs before.
    Any,
}

/// A node that requests a log.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Replica {
    pub source: Source,
    pub is_standby: bool,
    pub is_in_shard: bool,
    /// Tanist sentinels or a cluster assign its role.
    pub is_watched: bool,
    pub identity: Option<Identity>,
    pub standing: Standing,
    pub commit_point: Option<CommitPoint>,
    /// The node whose log it has received from this address.
    pub followed: Option<NodeId>,
    /// The members of quorum commit, if it is one of several.
    pub members: Vec<NodeId>,
    /// The epoch of its last entry, if its log has a list of members.
    pub epoch_with_members: Option<Epoch>,
    /// It has no log, not even in its files.
    pub is_empty: bool,
}

impl Preconditions {
    /// Returns the preconditions of a replica.
    #[must_use]
    pub fn of(replica: &Replica) -> Preconditions {
        let Replica { identity, commit_point, .. } = *replica;
        let followed = Vec::from_iter(replica.followed);
        let elected = match replica.source {
            Source::Any => return Preconditions::default(),
            _ if replica.is_standby => {
                return Preconditions {
                    identity,
                    commit_point,
                    group_of: followed,
                    kept_epoch: None,
                    is_of_standby: true,
                    is_unwatched: false,
                };
            }
            Source::Group => None,
            Source::Elected(primary) => Some(primary),
        };
        let is_member = !replica.members.is_empty();
        let mut group_of = if is_member { replica.members.clone() } else { followed };
        if !group_of.is_empty() {
            group_of.extend(elected);
        }
        // An empty node has nothing to keep from the primary that its sentinels name, as in a cache that has a new id.
        let is_free = elected.is_some() && !is_member && replica.is_empty;
        let identity = identity.filter(|identity| identity.is_sealed() && !is_free);
        // The positions of a blank node may be those of another group, such as its former shard.
        let has_log = !replica.standing.is_blank();
        let has_same_members = is_member && elected.is_none_or(|primary| replica.members.contains(&primary));
        Preconditions {
            identity,
            commit_point: commit_point.filter(|_| has_log && identity.is_some()),
            is_unwatched: !replica.is_watched && !is_member && !group_of.is_empty(),
            group_of,
            kept_epoch: replica.epoch_with_members.filter(|_| has_log && has_same_members),
            is_of_standby: false,
        }
    }
}
