//! Whether a replica may take the log of another node, and so give up its own.
//!
//! The replica sends its [`Preconditions`] in the handshake, and the other node calls [`may_copy`] in the step in which it
//! handles `PSYNC`. So neither log changes in between, and a refused replica causes no snapshot. The replica sets aside the
//! writes that an accepted log lacks (R10).

mod preconditions;

pub use crate::guesses::node::may_copy_from_redis;
pub use preconditions::{Preconditions, Replica, Source};

use crate::reason::reasons;
use tanist_protocol::{Identity, SyncRefusal};
use tanist_types::{Epoch, NodeId, Relation};

/// The node that would send the log, compared with the replica.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Offer {
    pub node: NodeId,
    pub identity: Option<Identity>,
    /// The epoch in which it is the primary or follows one.
    pub epoch: Epoch,
    /// An election has given it that epoch.
    pub is_elected: bool,
    /// Another node in [`Preconditions::group_of`] is among its members, or was before its restore.
    pub has_common_member: bool,
    /// How the replica's log relates to this one. `None` if the replica requests a full resync.
    pub relation: Option<Relation>,
    /// The replica requests the log from position 0.
    pub is_replica_empty: bool,
    /// Its lineage goes back to the replica's commit point, and lacks it.
    pub lacks_commit_point: bool,
    /// It has no persistence, so it is meant to start empty.
    pub is_cache: bool,
}

reasons! {
    /// Why a replica keeps its data.
    Refusal {
        OtherGroup: "the source has the id of another group, or none"
            => "Correct the address, or send the replica `TANIST RESTORE FROM` to copy the source anyway.",
        UnknownNode: "the source is neither a member of the replica's group nor the node that it has followed"
            => "Correct the address, or send the replica `TANIST RESTORE FROM` to copy the source anyway.",
        NotTanist: "the source is not a Tanist node, but the replica has followed one there"
            => "Correct the address, or send the replica `TANIST RESTORE FROM` to copy the source anyway.",
        OldFiles: "the source lacks entries of its own epoch, so it runs with an old copy of its files"
            => "Stop the source, so that another member is elected.",
        Detached: "the source lacks entries of the standby, and no election or override has given them up"
            => "Correct the address, or send the standby `TANIST RESTORE FROM` to copy the source anyway.",
        LacksCommit: "the source lacks writes that the replica has seen committed"
            => "Send the replica `TANIST RESTORE FROM` to give them up, or `TANIST RESTORE` to give the group its data.",
    }
}

impl Refusal {
    /// Returns what the replica receives.
    #[must_use]
    pub fn on_wire(self) -> SyncRefusal {
        match self {
            Refusal::OtherGroup | Refusal::UnknownNode | Refusal::NotTanist | Refusal::OldFiles => {
                SyncRefusal::Foreign
            }
            Refusal::Detached | Refusal::LacksCommit => SyncRefusal::Conflict,
        }
    }
}

/// Decides whether the replica with the preconditions `own` may take the offered log.
///
/// # Errors
/// If the replica must keep its data.
pub fn may_copy(own: &Preconditions, offer: &Offer) -> Result<(), Refusal> {
    if own.is_of_standby {
        return may_standby_copy(own, offer);
    }
    require_same_group(own, offer)?;
    require_known_node(own, offer)?;
    require_own_entries(own, offer)?;
    require_commit_point(own, offer)
}

/// ID3: the primary is gone, and a node of another group gets its address. The replica would replace the last copy of its data.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn require_same_group(own: &Preconditions, offer: &Offer) -> Result<(), Refusal> {
    let Some(identity) = own.identity else { return Ok(()) };
    let is_accepted = match offer.identity {
        Some(other) if other.group == identity.group => true,
        Some(other) if other.is_sealed() => false,
        // A restore on a reinstalled host has drawn a new id.
        Some(other) if other.is_unbound_override() => true,
        // As in Redis, the replicas of a primary follow it when an operator has it copy another server.
        _ => own.group_of.first() == Some(&offer.node),
    };
    if is_accepted { Ok(()) } else { Err(Refusal::OtherGroup) }
}

/// R8: before the id is sealed, the primary loses its disk and returns as an empty standalone node. The replica would copy that.
/// Without sentinels, an operator may have given the address to a promoted replica, or to a node with a restored backup.
fn require_known_node(own: &Preconditions, offer: &Offer) -> Result<(), Refusal> {
    let is_known = own.group_of.is_empty() || own.group_of.contains(&offer.node) || offer.has_common_member;
    let is_successor = offer.relation.is_some_and(|relation| relation != Relation::Unknown)
        || offer.identity.is_some_and(|other| other.is_unbound_override());
    let is_harmless = is_successor || offer.is_replica_empty || offer.is_cache;
    if is_known || own.is_unwatched && is_harmless { Ok(()) } else { Err(Refusal::UnknownNode) }
}

/// R9: the primary of epoch 3 is started from yesterday's image of its disk, and resumes in that epoch. A member with today's
/// entries of epoch 3 would give them up.
fn require_own_entries(own: &Preconditions, offer: &Offer) -> Result<(), Refusal> {
    let lacks_entries = offer.relation.is_some_and(|relation| relation != Relation::Prefix);
    if lacks_entries && own.kept_epoch >= Some(offer.epoch) { Err(Refusal::OldFiles) } else { Ok(()) }
}

/// ID5: two of three members return with old images of their disks, and elect one of them. The third has the last copy of the
/// writes that were committed since. Only an operator's override, which begins a generation, gives them up.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn require_commit_point(own: &Preconditions, offer: &Offer) -> Result<(), Refusal> {
    let Some(point) = own.commit_point else { return Ok(()) };
    let is_given_up = offer.identity.is_some_and(|other| other.replaces(point.generation));
    if offer.lacks_commit_point && !is_given_up { Err(Refusal::LacksCommit) } else { Ok(()) }
}

/// OB3: a standby tries all addresses that it has for its group, and no sentinel checks its choice. One of them may have become
/// a node of another group, or a replica that an operator has detached with older data.
fn may_standby_copy(own: &Preconditions, offer: &Offer) -> Result<(), Refusal> {
    let relation = offer.relation.filter(|_| !offer.is_replica_empty);
    let is_continued = relation == Some(Relation::Prefix);
    let keeps_entries = relation.is_none() || is_continued;
    let is_followed = own.group_of.contains(&offer.node);
    let Some(identity) = own.identity else {
        return if keeps_entries { Ok(()) } else { Err(Refusal::OtherGroup) };
    };
    let Some(other) = offer.identity.filter(|other| other.group == identity.group) else {
        // A primary without replicas has no state file, so a restart gives it other ids.
        let is_unbound = offer.identity.is_none_or(|other| !other.is_sealed() && other.generation.tag == 0);
        return if is_continued && (is_unbound || is_followed) { Ok(()) } else { Err(Refusal::OtherGroup) };
    };
    let may_lack_entries = offer.is_elected
        || other.generation.tag != 0 && other.replaces(identity.generation)
        || is_followed && relation == Some(Relation::Diverged);
    if !keeps_entries && !may_lack_entries {
        return Err(Refusal::Detached);
    }
    require_commit_point(own, offer)
}
