//! How the standing of a node changes after its start, and what it means for that node.
//!
//! It is regular again when the node shares its log with its group: it has that of a primary, has replicas, or is elected.

use tanist_protocol::Standing;

/// B7: an operator gives a node another primary, perhaps of another group. Until it has that log, its own must not be elected.
#[must_use]
pub fn after_move(standing: Standing) -> Standing {
    standing.and(Standing::Blank)
}

/// B9: a replica is stopped while its disk is full, or has lost its state file. Nodes that are down may have far more data.
#[must_use]
pub fn with_outdated_files(standing: Standing) -> Standing {
    standing.and(Standing::Behind)
}

/// An operator has accepted outdated files. Those of a former primary are the data of its group now.
#[must_use]
pub fn after_manual_promotion(standing: Standing, was_primary: bool) -> Standing {
    let is_accepted = was_primary && standing.is_behind();
    Standing::with_defects(standing.is_blank() && !is_accepted, false)
}

/// B6: returns what a node reports. `awaits_election`: it has just restored a backup. `is_unadopted`: no group has taken the data
/// of its last restore.
#[must_use]
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub fn reported(standing: Standing, awaits_election: bool, is_unadopted: bool) -> Standing {
    match standing {
        _ if awaits_election => Standing::Restored,
        Standing::Regular if is_unadopted => Standing::RestoreExpired,
        other => other,
    }
}

/// B6: returns whether a node gives up its restored data for a working primary.
#[must_use]
pub fn yields_restored_data(reported: Standing) -> bool {
    reported == Standing::RestoreExpired
}

/// Returns whether the log of a node is known to be that of its group.
#[must_use]
pub fn has_log_of_group(standing: Standing) -> bool {
    !standing.is_blank()
}

/// Returns whether the data files of a node are known to lack data.
#[must_use]
pub fn has_outdated_files(standing: Standing) -> bool {
    standing.is_behind()
}
