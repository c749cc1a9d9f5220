//! What a node corrects before it takes its role. All rules apply, in the order of [`RULES`].
//!
//! A rule also changes the facts as its repair will change the node, so that later rules and the choice of the role see that.

use super::{AckFloor, Declaration, DurableRole, Facts, Files, Listed, StoredShard};
use crate::reason::reasons;
use tanist_protocol::Standing;
use tanist_types::LogPos;

reasons! {
    /// A correction before the node takes its role.
    Repair {
        DropRestoreRequest: "nothing is restored: the data files have changed since 'tanist restore'"
            => "To restore these ones, run it again.",
        IgnoreDeclaration: "'replicaof no one' was in the configuration at an earlier start, so the state file decides the role"
            => "Remove that line.",
        ConfineMoves: "the data files are from before the last restore, so the map overrides their record of moved slots",
        RenewId: "the data files are not from this node's group, so it joins that group as a new node"
            => "To make them the data of the group, see 'tanist restore --help'.",
        VoteAfterShutdown: "the data files have the whole log of a clean shutdown, so this node votes as before",
        VoteWithSyncedFile: "the append-only file has all entries that have counted for a majority, so this node keeps its vote",
        DistrustFile: "the data files lack entries that this node has synced, so it does not rely on them for its vote",
        MarkBlank: "this node is new, or its files may lack its last writes, so it is elected only if no other node can have data",
        MarkOlderThanResync: "the data files are from before the last full resync, so this node is elected only when all \
            nodes have replied",
        MarkBehindShard: "other nodes of the shard may have more data, so this node is elected only when all of them have replied",
        WithholdData: "with quorum commit, clients cannot read the loaded data until this node has a role in its group",
        AwaitMembers: "the data files list members of quorum commit, but there is no state file, so this node is not their primary",
        AwaitGroup: "this node has 'quorum-commit yes' but no list of members, so it waits for its group",
        IgnoreBackup: "the snapshot is not one that this node has saved. In a cluster that is no restore, and the data of \
            another node may replace it" => "To go back to a backup, use 'tanist restore'.",
    }
}

pub(super) const RULES: &[fn(&mut Facts) -> Option<Repair>] = &[
    drop_request_for_other_files,
    ignore_used_declaration,
    confine_moves_before_restore,
    renew_id_for_foreign_files,
    vote_after_clean_shutdown,
    vote_with_synced_file,
    mark_other_log_as_blank,
    mark_files_before_resync_as_behind,
    mark_shard_node_as_behind,
    withhold_uncommitted_data,
    step_down_without_state_file,
    step_down_without_members,
    ignore_backup_in_shard,
];

/// B6: an operator runs `tanist restore`, and then puts other files in place. Those would replace the data of the whole group.
fn drop_request_for_other_files(facts: &mut Facts) -> Option<Repair> {
    (facts.stored.has_restore_request && !facts.log.is_to_be_restored).then_some(Repair::DropRestoreRequest)
}

/// An operator promotes a node with `replicaof no one`, and the line stays. Months later the node is an outdated replica, and
/// starts while the others are down. It would accept writes with its old data.
fn ignore_used_declaration(facts: &mut Facts) -> Option<Repair> {
    let is_leftover = facts.stored.declaration == Declaration::Used && facts.stored.has_dependents();
    (is_leftover && std::mem::take(&mut facts.config.is_declared_primary))
        .then_some(Repair::IgnoreDeclaration)
}

/// HO10: a backup records slots as released that this node owns again. After the restore and a crash the node loads it once more,
/// and would finish that move, which deletes the restored keys.
fn confine_moves_before_restore(facts: &mut Facts) -> Option<Repair> {
    (facts.shard.is_some() && facts.log.precedes_restore).then_some(Repair::ConfineMoves)
}

/// B4: a member gets the files of another group, whose log has a higher epoch. Under its old id it would win the next election,
/// and all members would copy the foreign data.
fn renew_id_for_foreign_files(facts: &mut Facts) -> Option<Repair> {
    let is_foreign =
        facts.log.is_unrelated && facts.log.end.pos > LogPos::ZERO && !facts.log.is_to_be_restored;
    if !is_foreign || facts.stored.members != Listed::WithOthers {
        return None;
    }
    facts.stored.members = Listed::Absent;
    if facts.log.members != Listed::NoList {
        facts.log.members = Listed::Absent;
    }
    facts.is_sole_member = false;
    Some(Repair::RenewId)
}

/// B1: all nodes are shut down and started again. They have lost nothing, but without their votes none could be elected.
fn vote_after_clean_shutdown(facts: &mut Facts) -> Option<Repair> {
    facts.stored.floor = facts.log.floor_at_shutdown?;
    Some(Repair::VoteAfterShutdown)
}

/// B3: with `appendfsync always`, a crash loses nothing that has counted. But if the file ends before the recorded position, it
/// is damaged or an old copy, and with its vote a node that lacks a committed write could be elected.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn vote_with_synced_file(facts: &mut Facts) -> Option<Repair> {
    let synced = facts.stored.synced?;
    if !facts.log.is_append_only || facts.log.end < synced {
        return Some(Repair::DistrustFile);
    }
    facts.stored.floor = Some(AckFloor(synced));
    Some(Repair::VoteWithSyncedFile)
}

/// B7: a replica has lost its files, or still has those from before it joined this group. While the primary is down, it would be
/// elected with that log, and the primary would copy it on its return.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn mark_other_log_as_blank(facts: &mut Facts) -> Option<Repair> {
    let is_in_shard = facts.stored_shard != StoredShard::None;
    // Outside of a cluster, other files on a primary are a backup that an operator has chosen.
    let is_unintended =
        facts.stored.role != DurableRole::Primary || is_older_than_resync(facts) || is_in_shard;
    let is_blank = match facts.log.files {
        // A cache always starts empty.
        Files::NotConfigured => false,
        // With `pick-policy majority`, the floor of a node without files already keeps it from being elected.
        Files::NotSavedYet | Files::Missing
            if facts.stored.needs_majority && facts.stored.members == Listed::NoList =>
        {
            false
        }
        Files::Missing => true,
        _ => is_unintended,
    };
    (is_blank && facts.log.is_other_log).then(|| lower(facts, Standing::Blank, Repair::MarkBlank))
}

/// B9: a replica crashes after a full resync, before it has saved the new data. It loads its snapshot of last week, and would be
/// elected with it while the other nodes are down. Where elections need a majority, its floor prevents that.
fn mark_files_before_resync_as_behind(facts: &mut Facts) -> Option<Repair> {
    let is_behind = is_older_than_resync(facts) && !facts.stored.needs_majority;
    is_behind.then(|| lower(facts, Standing::Behind, Repair::MarkOlderThanResync))
}

fn is_older_than_resync(facts: &Facts) -> bool {
    let is_chosen_backup = facts.log.files == Files::Replaced && facts.stored.role == DurableRole::Primary;
    facts.log.precedes_resync && facts.log.files != Files::NotConfigured && !is_chosen_backup
}

/// B9: the primary of a shard crashes, and loads a snapshot that is an hour old. Its replica has that hour, but is down or still
/// loading. With quorum commit, the floor prevents such an election.
fn mark_shard_node_as_behind(facts: &mut Facts) -> Option<Repair> {
    let has_recent_files = facts.log.is_append_only || facts.log.files == Files::Complete;
    let is_behind = facts.stored_shard == StoredShard::Same
        && (!has_recent_files || facts.config.never_times_out)
        && !facts.has_members()
        && !facts.awaits_group;
    is_behind.then(|| lower(facts, Standing::Behind, Repair::MarkBehindShard))
}

fn lower(facts: &mut Facts, defect: Standing, repair: Repair) -> Repair {
    facts.stored.standing = facts.stored.standing.and(defect);
    facts.standing = facts.standing.and(defect);
    repair
}

/// A node with old files and no state file starts at the address of a primary. Clients would read values that committed writes
/// have replaced.
fn withhold_uncommitted_data(facts: &mut Facts) -> Option<Repair> {
    let has_quorum_commit = facts.config.has_quorum_commit || facts.log.members != Listed::NoList;
    (facts.is_primary && has_quorum_commit || facts.awaits_group).then_some(Repair::WithholdData)
}

/// B5: a node starts with a copy of a member's data files. As the primary of their list, it would commit writes beside the real
/// primary. That also holds for a list of one, because the group may have grown since.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn step_down_without_state_file(facts: &mut Facts) -> Option<Repair> {
    if !facts.is_primary || facts.config.primary.is_some() || facts.log.members == Listed::NoList {
        return None;
    }
    facts.log.files = Files::WithoutState;
    facts.stored.floor = Some(AckFloor::after(facts.stored.accepted));
    Some(step_down(facts, Repair::AwaitMembers))
}

/// B5: a primary with quorum commit loses its disk, and starts like a new node. If it founded a group, it would acknowledge
/// writes alone, and lose them when the real group takes it back.
fn step_down_without_members(facts: &mut Facts) -> Option<Repair> {
    let is_new_primary = facts.is_primary && facts.config.primary.is_none() && !facts.stored.has_dependents();
    (is_new_primary && facts.awaits_group).then(|| step_down(facts, Repair::AwaitGroup))
}

fn step_down(facts: &mut Facts, repair: Repair) -> Repair {
    facts.is_primary = false;
    facts.stored.role = DurableRole::Idle;
    repair
}

/// An operator copies the snapshot of one shard to a node of another by mistake. As a restore, it would replace all keys there.
fn ignore_backup_in_shard(facts: &mut Facts) -> Option<Repair> {
    let is_backup = facts.log.files == Files::Replaced && !facts.log.is_to_be_restored;
    (is_backup && super::role::shared_shard(facts).is_some()).then_some(Repair::IgnoreBackup)
}
