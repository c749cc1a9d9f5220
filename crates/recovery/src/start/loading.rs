//! The rules that apply before a node loads its data files.

use super::{AckFloor, Config, DurableRole, Listed, Stored};
use crate::reason::reasons;
use tanist_protocol::Standing;
use tanist_types::{Epoch, LogPos};

reasons! {
    /// Why a node does not start.
    Refusal {
        StandbyInCluster: "'replica-observer yes' does not work with 'cluster-enabled yes': a cluster cannot have a standby"
            => "Remove one of the two.",
        StandbyWithoutPrimary: "'replica-observer yes' needs 'replicaof' with the address of a node of the group"
            => "Add that directive.",
        StandbyWithRestore: "a standby cannot restore a backup"
            => "Remove 'replica-observer' and 'replicaof' from its configuration.",
        StandbyWasMember: "'replica-observer yes' is set, but the state file is that of a primary or an ordinary replica, on \
            which a group may rely" => "To make this node a standby, remove it from its group, and delete its state file.",
        UnconfirmedRestore: "this node has ended during a restore, before its group had the data"
            => "The group may have accepted writes since, which a start would discard. To restore anyway, run `tanist restore` \
            again. To keep the data of the group, empty the directory of this node, and add it as a new one.",
    }
}

/// Checks whether a node with this state file, if any, may begin to load its data.
///
/// # Errors
/// If the process must end.
pub fn may_start(stored: Option<&Stored>, config: &Config) -> Result<(), Refusal> {
    if config.is_standby {
        check_standby(stored, config)?;
    }
    stored.map_or(Ok(()), |stored| check_restore(stored, config, stored.has_restore_request))
}

/// B12: a node restores a backup, and crashes before the others copy it. They elect a primary and accept writes. The epoch of the
/// restore is higher, so the node would return as the primary and discard those writes. Without sentinels, no node is elected.
///
/// # Errors
/// Unless the restore `is_repeated`. Only the loaded files show whether a request is for them, so a node then checks this again.
pub fn check_restore(stored: &Stored, config: &Config, is_repeated: bool) -> Result<(), Refusal> {
    let may_lead = !matches!(stored.role, DurableRole::Replica(_));
    let is_unconfirmed = stored.awaits_copies && may_lead && (config.is_cluster || stored.has_sentinels);
    if is_unconfirmed && !is_repeated { Err(Refusal::UnconfirmedRestore) } else { Ok(()) }
}

/// OB1: a member has acknowledged a write, and restarts as a standby. No election asks a standby, so the write could be lost.
fn check_standby(stored: Option<&Stored>, config: &Config) -> Result<(), Refusal> {
    match stored {
        _ if config.is_cluster => Err(Refusal::StandbyInCluster),
        _ if config.primary.is_none() => Err(Refusal::StandbyWithoutPrimary),
        Some(stored) if stored.has_restore_request => Err(Refusal::StandbyWithRestore),
        Some(stored) if !stored.was_standby && !stored.is_unused() => Err(Refusal::StandbyWasMember),
        _ => Ok(()),
    }
}

/// What a node is while it loads its files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Loading {
    /// It is a primary. Otherwise it is a replica if it was one, and else idle.
    pub is_primary: bool,
    /// Its floor.
    pub floor: Option<AckFloor>,
    /// Its standing. The file keeps the stored one, because each start derives this again.
    pub standing: Standing,
    /// With `quorum-commit yes` and no list of members, it may begin such a list as a primary.
    pub may_found_group: bool,
}

/// Decides what a node is until [`start`](super::start).
#[must_use]
pub fn before_loading(stored: &Stored) -> Loading {
    Loading {
        is_primary: stays_primary(stored),
        floor: floor(stored),
        standing: if is_new(stored) { stored.standing.and(Standing::Blank) } else { stored.standing },
        may_found_group: may_found_group(stored),
    }
}

/// T4: a primary without persistence restarts empty. If it kept its role, its replicas would copy the empty data set.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn stays_primary(stored: &Stored) -> bool {
    !stored.has_dependents()
}

/// B1: a replica acknowledges a write, and crashes before it is on its disk. With a vote, it and a node that never had the write
/// would be a majority. So it has no vote in the last epoch that it has accepted.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn floor(stored: &Stored) -> Option<AckFloor> {
    if stored.has_dependents() { Some(AckFloor::after(stored.accepted)) } else { stored.floor }
}

/// B7: a wiped primary starts as a standalone node, and a client writes to it. Its log may grow longer than the group's, and must
/// not win an election. The same holds if it has waited for a role in vain, or founded a group that no node has joined.
fn is_new(stored: &Stored) -> bool {
    let is_unassigned = stored.role == DurableRole::Idle && stored.is_unused();
    let is_founder = stored.role == DurableRole::Primary
        && stored.members == Listed::Alone
        && stored.accepted == Epoch::ZERO
        && !stored.has_served_replicas
        && !stored.has_replicas;
    !stored.has_dependents() || is_unassigned || is_founder
}

/// B5: a new replica stops before it has received the list of members. If it were promoted and began a list of its own, it
/// would commit writes beside the real group.
fn may_found_group(stored: &Stored) -> bool {
    let has_taken_part = stored.accepted > Epoch::ZERO || stored.has_served_replicas;
    let lacks_first_log = stored.end == LogPos::ZERO
        && match stored.role {
            DurableRole::Primary => false,
            DurableRole::Replica(_) => true,
            DurableRole::Idle => !has_taken_part,
        };
    (stored.has_group || has_taken_part) && !lacks_first_log
}
