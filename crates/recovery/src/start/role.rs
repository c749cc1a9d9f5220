//! The role of a node after its repairs. The first of the [`RULES`] that has a result decides. Otherwise the node searches.

use super::{DurableRole, Facts, Files, Listed, Shard, StoredShard};
use crate::guesses::node::was_primary_in_redis;
use crate::reason::reasons;
use tanist_protocol::Address;
use tanist_types::{Epoch, LogPos};

/// The first role of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Role {
    /// It stays a primary without other nodes.
    Standalone,
    /// MB10: it stays a primary too, but commands for data first wait briefly, and it becomes idle if a group expects it.
    Newcomer,
    /// It becomes the primary, and its data replaces that of its group.
    Restore,
    /// It becomes the primary with a backup, unless its sentinels have elected another one since.
    ServeBackup,
    /// It becomes the primary of a shard that has never had another node.
    LeadShard,
    /// It becomes the primary of a shard that Redis or Valkey has led.
    LeadMigratedShard,
    /// It follows this primary, and stays in its group.
    FollowStored(Address),
    /// ID7: the same, but it appears as an idle primary while neither that node nor a sentinel with a record of it replies.
    FollowUnconfirmed(Address),
    /// It follows this primary, as after `REPLICAOF`.
    FollowConfigured(Address),
    /// It is a standby, and searches for its primary from this address on.
    Observe(Address),
    /// It is idle until the map or an election assigns its role. `logs_data`: it first logs a marker, so that data without a log
    /// outranks an empty node. `was_primary`: it reports its last promotion, which the file of the map may lack.
    AwaitElection { logs_data: bool, was_primary: bool },
    /// It continues as a new node of the shard in its map, with its data.
    LeaveShard { logs_data: bool },
    /// The same, without its data.
    DeleteCopy,
    /// T5: it is idle, and asks its sentinels and former replicas. It follows a primary that has replaced it, or else the
    /// `configured` one. Otherwise it copies newer data back and resumes.
    Search { configured: Option<Address>, patience: Patience },
}

/// Whose replies a restarted primary needs even after `primary-resume-timeout`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Patience {
    /// It needs none.
    Limited,
    /// Those of the replicas that have followed it to its end, because they may have writes that its files lack.
    ForReplicas,
    /// Those of all sentinels and replicas that it depends on.
    Unlimited,
}

reasons! {
    /// Why a node has its first role.
    Why {
        RestoreRequested: "'tanist restore' was run for these files, so they replace the data of the group",
        Removed: "an operator has removed this node from its group, so it serves nothing",
        Standby: "this node is a standby, so it searches for the primary of its group",
        FormerShard: "the data files are those of the shard that this node has left",
        NewShard: "the map has this node as the primary of another shard than its state file, so it continues as a new node",
        MigratedShard: "the files are those of a primary of Redis or Valkey, so this node continues as the primary of its shard",
        SharedShard: "the shard has or had other nodes, so this node waits until the cluster assigns its role",
        StoredPrimary: "this node was a replica, so it follows its last primary",
        ElectedPrimary: "this node was a replica, so it follows its last primary, which its configuration does not name",
        ConfiguredPrimary: "the configuration names a primary, so this node follows it",
        OutdatedConfiguration: "the primary in the configuration may have been replaced, so this node asks the other nodes first",
        NoFiles: "this node has no files, so it waits briefly for a group that expects a node at its address, and then is a \
            primary",
        NoDependents: "no other node relies on this one, so it starts as a primary",
        UnsharedShard: "no other node has been in this shard, so this node is its primary",
        ReplacedSnapshot: "the snapshot file is not the one that this node saved: it serves that data as the primary, and \
            replicas copy it" => "If that was a mistake, see 'tanist set-aside --help' for the data of the replicas.",
        CutFlush: "the flush that emptied this node was cut off its append-only file: it serves that data as the primary, and \
            replicas copy it" => "If that was a mistake, repeat the flush.",
        Restarted: "other nodes may have newer data or another primary, so this node asks them first",
    }
}

type Choice = (Role, Why);

const RULES: &[fn(&Facts) -> Option<Choice>] = &[
    restore_on_request,
    stay_removed,
    observe_as_standby,
    delete_copy_of_former_shard,
    follow_in_shard,
    leave_former_shard,
    lead_migrated_shard,
    await_election_in_shard,
    follow_elected_primary,
    follow_stored_primary,
    doubt_configured_primary,
    follow_configured_primary,
    await_former_group,
    stay_standalone,
    lead_unshared_shard,
    serve_replaced_snapshot,
    serve_file_without_flush,
];

pub(super) fn choose(facts: &Facts) -> Choice {
    RULES.iter().find_map(|rule| rule(facts)).unwrap_or_else(|| (search(facts), Why::Restarted))
}

/// B6: an operator restores a backup to undo a mistake. With any other role, the node would copy the mistake from its group.
fn restore_on_request(facts: &Facts) -> Option<Choice> {
    facts.log.is_to_be_restored.then_some((Role::Restore, Why::RestoreRequested))
}

/// RM3: the configuration of a removed node still names its former primary, or declares it a primary.
fn stay_removed(facts: &Facts) -> Option<Choice> {
    let DurableRole::Replica(nowhere) = &facts.stored.role else { return None };
    facts.stored.is_removed.then(|| (Role::FollowStored(nowhere.clone()), Why::Removed))
}

/// OB3: the configured address may be that of a node which has left the group, so a standby with data begins at its last primary.
fn observe_as_standby(facts: &Facts) -> Option<Choice> {
    let configured = facts.config.primary.as_ref().filter(|_| facts.config.is_standby)?;
    let first = match &facts.stored.role {
        DurableRole::Replica(last) if facts.stored.has_identity => last,
        _ => configured,
    };
    Some((Role::Observe(first.clone()), Why::Standby))
}

/// Returns the shard of this node, if other nodes may have its data. A new node with quorum commit cannot rule that out, and
/// neither can a member that has lost its state file: its log lists its former id.
pub(super) fn shared_shard(facts: &Facts) -> Option<&Shard> {
    let shard = facts.shard.as_ref()?;
    if facts.stored.has_group {
        return (facts.stored_shard != StoredShard::None).then_some(shard);
    }
    let is_only_node =
        shard.is_alone && shard.is_primary && matches!(facts.log.members, Listed::NoList | Listed::Alone);
    (!is_only_node || awaits_first_role(facts, shard)).then_some(shard)
}

fn awaits_first_role(facts: &Facts, shard: &Shard) -> bool {
    !facts.is_primary && !shard.has_had_role && !shard.has_keys
}

/// CL2: a replica moves to another shard, and crashes before its data files are replaced. Its old log has no key of the new
/// shard, but could win an election there.
fn delete_copy_of_former_shard(facts: &Facts) -> Option<Choice> {
    let (shard, stored) = (shared_shard(facts)?, &facts.stored);
    let is_new_replica = facts.stored_shard == StoredShard::Same
        && !shard.is_primary
        && stored.role != DurableRole::Primary
        && stored.standing.is_blank()
        && stored.promised.max(stored.accepted) == Epoch::ZERO;
    let has_other_log = facts.log.end.pos > LogPos::ZERO && !shard.has_keys_of_shard;
    (is_new_replica && has_other_log).then_some((Role::DeleteCopy, Why::FormerShard))
}

/// The map may be older than the state file, and name a primary that an election has replaced.
fn follow_in_shard(facts: &Facts) -> Option<Choice> {
    let DurableRole::Replica(primary) = &facts.stored.role else { return None };
    (facts.stored_shard == StoredShard::Same)
        .then(|| (Role::FollowStored(primary.clone()), Why::StoredPrimary))
}

/// CL2: a node is reset, and crashes before its state file shows that. Its old epochs would outrank those of its new shard.
fn leave_former_shard(facts: &Facts) -> Option<Choice> {
    let has_left = shared_shard(facts)?.is_primary && facts.stored_shard == StoredShard::Other;
    has_left.then_some((Role::LeaveShard { logs_data: facts.standing.is_blank() }, Why::NewShard))
}

/// The other nodes of the shard may still run Redis. They would never elect this node, so its slots would stay unserved.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn lead_migrated_shard(facts: &Facts) -> Option<Choice> {
    let shard = shared_shard(facts)?;
    let is_migrated = was_primary_in_redis(shard, facts.log.files) && !awaits_first_role(facts, shard);
    is_migrated.then_some((Role::LeadMigratedShard, Why::MigratedShard))
}

/// CL1: a primary restarts with an old snapshot, or was replaced while it was down. Its map still has it as the primary, but if
/// it resumed, its replicas would give up their newer data.
fn await_election_in_shard(facts: &Facts) -> Option<Choice> {
    let logs_data = shared_shard(facts)?.is_primary && facts.standing.is_blank();
    let was_primary = facts.stored_shard == StoredShard::Same && facts.stored.role == DurableRole::Primary;
    Some((Role::AwaitElection { logs_data, was_primary }, Why::SharedShard))
}

/// ID7: after a switchover, all pods stop and get their first files again. If the first pod remained a replica without a link, it
/// would never be ready, and the pod of its primary would not start. As a primary it would lack that pod's writes.
///
/// Only the members of quorum commit show whose replies an election needs. Without them, the new sentinels would promote the first
/// pod before one with later writes has started.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn follow_elected_primary(facts: &Facts) -> Option<Choice> {
    let (Role::FollowStored(primary), _) = follow_stored_primary(facts)? else { return None };
    let stored = &facts.stored;
    let was_elected = facts.has_members() && stored.has_sentinels && stored.accepted > Epoch::ZERO;
    let is_unnamed = facts.shard.is_none() && facts.config.primary.as_ref() != Some(&primary);
    (was_elected && is_unnamed).then_some((Role::FollowUnconfirmed(primary), Why::ElectedPrimary))
}

/// An election does not rewrite configuration files. The address there may belong to another group by now.
fn follow_stored_primary(facts: &Facts) -> Option<Choice> {
    let DurableRole::Replica(primary) = &facts.stored.role else { return None };
    let is_current = match facts.config.primary {
        Some(_) => facts.stored.has_group,
        None => !facts.config.is_declared_primary,
    };
    is_current.then(|| (Role::FollowStored(primary.clone()), Why::StoredPrimary))
}

/// A replica was promoted, and restarts with `replicaof` still in its file. If it followed its former primary, it would give up
/// all writes since the promotion.
fn doubt_configured_primary(facts: &Facts) -> Option<Choice> {
    let stored = &facts.stored;
    let may_have_led = match stored.role {
        DurableRole::Primary => stored.is_watched() || stored.has_replicas,
        DurableRole::Idle => stored.is_watched(),
        DurableRole::Replica(_) => false,
    };
    (facts.config.primary.is_some() && !facts.is_primary && may_have_led)
        .then(|| (search(facts), Why::OutdatedConfiguration))
}

/// Nothing contradicts the operator's choice.
fn follow_configured_primary(facts: &Facts) -> Option<Choice> {
    Some((Role::FollowConfigured(facts.config.primary.clone()?), Why::ConfiguredPrimary))
}

/// MB10: a member loses its disk, and its configuration names no primary. Clients at its address would write to an empty node,
/// which the group then takes back. In a cluster, it would have no slots.
fn await_former_group(facts: &Facts) -> Option<Choice> {
    let is_new = facts.is_primary && facts.log.files.are_absent();
    (is_new && facts.config.is_auto && !facts.config.is_cluster).then_some((Role::Newcomer, Why::NoFiles))
}

/// No other node has data that this one could lack.
fn stay_standalone(facts: &Facts) -> Option<Choice> {
    facts.is_primary.then_some((Role::Standalone, Why::NoDependents))
}

/// Its replicas are not nodes of the cluster, so none of them can have taken over the slots.
fn lead_unshared_shard(facts: &Facts) -> Option<Choice> {
    let is_assigned = facts.stored.has_group || matches!(facts.stored.role, DurableRole::Replica(_));
    (facts.shard.as_ref()?.has_map_file && !is_assigned).then_some((Role::LeadShard, Why::UnsharedShard))
}

/// As with Redis, an operator stops the primary and replaces `dump.rdb` by a backup. A search would copy the newer data back. But a
/// file can also be replaced by mistake, so other members of quorum commit give up their writes only for `tanist restore`.
fn serve_replaced_snapshot(facts: &Facts) -> Option<Choice> {
    let stored = &facts.stored;
    let may_decide = if facts.has_members() {
        // A sole member with replicas may have added one of them, in an entry that it has lost.
        facts.is_sole_member
            && (!stored.has_replicas || stored.floor.is_none_or(|floor| facts.log.end >= floor.0))
    } else {
        !facts.awaits_group || !stored.is_watched()
    };
    if stored.role != DurableRole::Primary || facts.log.files != Files::Replaced || !may_decide {
        return None;
    }
    Some((if stored.is_watched() { Role::ServeBackup } else { Role::Restore }, Why::ReplacedSnapshot))
}

/// An operator undoes `FLUSHALL` by cutting it off the append-only file. A search would copy the flush back from a replica.
fn serve_file_without_flush(facts: &Facts) -> Option<Choice> {
    let may_decide = !facts.stored.is_watched() && !facts.has_members() && !facts.awaits_group;
    (facts.log.files == Files::Cut && may_decide).then_some((Role::Restore, Why::CutFlush))
}

/// T5: a primary restarts with an old snapshot, and copies the rest from a replica. It may give up on silent nodes, unless one
/// of them has probably been promoted, or may have more. Those would drop their newer writes when they return.
fn search(facts: &Facts) -> Role {
    let (stored, is_declared) = (&facts.stored, facts.config.is_declared_primary);
    let was_fenced = stored.promised > stored.accepted && !is_declared;
    // B9: a state file that could not be written may not show that this node has handed its role over. After the loss of that
    // file, `replicaof no one` can still decide.
    let is_behind = stored.standing.is_behind() && !(is_declared && stored.role == DurableRole::Idle);
    // MB4: the other nodes and the sentinels may have been stopped for good. No election succeeds without the only member.
    let has_best_files = !facts.had_files || facts.log.end.pos.0 > 0;
    let needs_election =
        stored.needs_majority && !(facts.is_sole_member && facts.has_auto_members && has_best_files);
    let must_wait = facts.config.never_times_out || needs_election || was_fenced || is_behind;
    let has_all_writes = match facts.log.files {
        Files::Complete | Files::NotConfigured => true,
        files => files == Files::Own && facts.log.is_append_only && facts.config.syncs_each_write,
    };
    let patience = if must_wait {
        Patience::Unlimited
    } else if has_all_writes || facts.config.has_chosen_timeout || is_declared || !stored.has_replicas {
        Patience::Limited
    } else {
        Patience::ForReplicas
    };
    Role::Search { configured: facts.config.primary.clone(), patience }
}
