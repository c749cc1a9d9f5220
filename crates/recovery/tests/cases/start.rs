//! The cases of `start.txt`, and properties of all starts.

use super::{assert_covers, check};
use tanist_protocol::{Address, Standing};
use tanist_recovery::start::{
    AckFloor, Config, DurableRole, Facts, Files, Listed, LoadedLog, Refusal, Repair, Role, Shard, Start,
    Stored, StoredShard, Why, before_loading, may_start, start,
};
use tanist_types::{Epoch, LogEnd, LogPos};

const CASES: &str = include_str!("start.txt");

fn at(host: &str) -> Address {
    Address { host: host.into(), port: 6379 }
}

fn log_end(text: &str) -> LogEnd {
    let (epoch, pos) = text.split_once(':').unwrap();
    LogEnd { epoch: Epoch(epoch.parse().unwrap()), pos: LogPos(pos.parse().unwrap()) }
}

fn listed(text: &str) -> Listed {
    match text {
        "alone" => Listed::Alone,
        "with-others" => Listed::WithOthers,
        "absent" => Listed::Absent,
        _ => panic!("unknown list {text}"),
    }
}

/// Returns the facts, and whether there is a state file.
fn parse(lines: &[&str]) -> (Facts, bool) {
    let (mut stored, mut config, mut log) = (Stored::default(), Config::default(), LoadedLog::default());
    let (mut shard, mut stored_shard) = (None, StoredShard::None);
    for line in lines {
        let mut words = line.split_whitespace();
        let section = words.next().unwrap();
        if section == "map" {
            shard = Some(Shard { has_map_file: true, ..Shard::default() });
            config.is_cluster = true;
        }
        for word in words {
            let (name, value) = word.split_once('=').unwrap_or((word, ""));
            match (section, name) {
                ("state", "shard") => {
                    stored_shard = if value == "same" { StoredShard::Same } else { StoredShard::Other };
                    stored.has_group = true;
                }
                ("state", _) => set_stored(&mut stored, name, value),
                ("config", _) => set_config(&mut config, name, value),
                ("files", _) => set_log(&mut log, name, value),
                ("auto", "had-files") => {}
                ("map", _) => set_shard(shard.as_mut().unwrap(), name),
                _ => panic!("unknown line {line}"),
            }
        }
    }
    let loading = before_loading(&stored);
    stored.floor = loading.floor;
    let lists = [stored.members, log.members];
    if let Some(shard) = &mut shard {
        shard.has_had_role = stored.has_dependents() && !stored.is_unused();
    }
    let facts = Facts {
        is_primary: loading.is_primary,
        standing: loading.standing,
        awaits_group: config.has_quorum_commit && !loading.may_found_group && lists == [Listed::NoList; 2],
        has_auto_members: lines.iter().any(|line| line.starts_with("auto")),
        had_files: lines.contains(&"auto had-files"),
        is_sole_member: log.members == Listed::Alone || lists == [Listed::Alone, Listed::NoList],
        stored,
        config,
        log,
        shard,
        stored_shard,
    };
    (facts, lines.iter().any(|line| line.starts_with("state")))
}

fn set_stored(stored: &mut Stored, name: &str, value: &str) {
    match name {
        "primary" => stored.role = DurableRole::Primary,
        "idle" => stored.role = DurableRole::Idle,
        "replica-of" => stored.role = DurableRole::Replica(at(value)),
        "group" => stored.has_group = true,
        "sentinels" => stored.has_sentinels = true,
        "replicas" => (stored.has_replicas, stored.has_served_replicas) = (true, true),
        "identity" => stored.has_identity = true,
        "standby" => stored.was_standby = true,
        "epoch" => [stored.promised, stored.accepted] = [Epoch(value.parse().unwrap()); 2],
        "promised" => stored.promised = Epoch(value.parse().unwrap()),
        "members" => stored.members = listed(value),
        "majority" => stored.needs_majority = true,
        "end" => stored.end = LogPos(value.parse().unwrap()),
        "synced" => stored.synced = Some(log_end(value)),
        "blank" => stored.standing = Standing::Blank,
        "behind" => stored.standing = Standing::Behind,
        "removed" => stored.is_removed = true,
        "declared" => stored.declaration = tanist_recovery::start::Declaration::Used,
        "restore-requested" => stored.has_restore_request = true,
        "awaits-copies" => stored.awaits_copies = true,
        _ => panic!("unknown word {name}"),
    }
}

fn set_config(config: &mut Config, name: &str, value: &str) {
    match name {
        "replicaof" if value == "no-one" => config.is_declared_primary = true,
        "replicaof" => config.primary = Some(at(value)),
        "observer" => config.is_standby = true,
        "quorum-commit" => config.has_quorum_commit = true,
        "auto" => config.is_auto = true,
        "timeout" => config.has_chosen_timeout = true,
        "syncs" => config.syncs_each_write = true,
        "no-timeout" => config.never_times_out = true,
        _ => panic!("unknown word {name}"),
    }
}

fn set_log(log: &mut LoadedLog, name: &str, value: &str) {
    match name {
        "not-configured" => log.files = Files::NotConfigured,
        "not-saved-yet" => log.files = Files::NotSavedYet,
        "missing" => log.files = Files::Missing,
        "snapshot" => log.files = Files::Own,
        "replaced" => log.files = Files::Replaced,
        "append-only" => log.is_append_only = true,
        "cut" => (log.files, log.is_append_only) = (Files::Cut, true),
        "complete" => (log.files, log.floor_at_shutdown) = (Files::Complete, Some(None)),
        "end" => log.end = log_end(value),
        "members" => log.members = listed(value),
        "to-restore" => log.is_to_be_restored = true,
        "other-log" => log.is_other_log = true,
        "unrelated" => (log.is_other_log, log.is_unrelated) = (true, true),
        "before-resync" => log.precedes_resync = true,
        "before-restore" => log.precedes_restore = true,
        _ => panic!("unknown word {name}"),
    }
}

fn set_shard(shard: &mut Shard, name: &str) {
    match name {
        "primary" => shard.is_primary = true,
        "replica" => shard.is_primary = false,
        "alone" => shard.is_alone = true,
        "no-file" => shard.has_map_file = false,
        "from-redis" => shard.is_from_redis = true,
        "keys" => (shard.has_keys, shard.has_keys_of_shard) = (true, true),
        "other-keys" => shard.has_keys = true,
        _ => panic!("unknown word {name}"),
    }
}

fn decide(lines: &[&str]) -> String {
    let (facts, has_state_file) = parse(lines);
    if let Err(refusal) = may_start(has_state_file.then_some(&facts.stored), &facts.config) {
        return format!("refused: {refusal:?}");
    }
    let before = facts.standing;
    let Start { repairs, role, why, floor, standing, .. } = start(facts);
    let role = format!("{role:?}").replace("Address { host: \"", "").replace("\", port: 6379 }", "");
    let floor = match floor {
        None => "none".to_owned(),
        Some(floor) if floor == AckFloor::after(floor.0.epoch) => format!("after epoch {}", floor.0.epoch),
        Some(AckFloor(LogEnd { epoch, pos })) => format!("{epoch}:{pos}"),
    };
    let repairs: String = repairs.iter().map(|repair| format!("{repair:?}\n")).collect();
    format!("{repairs}{role}: {why:?}\n{:?}, floor {floor}", before.and(standing))
}

#[test]
fn cases() {
    check(CASES, decide);
}

#[test]
fn each_reason_has_a_case() {
    assert_covers::<Refusal>(CASES);
    assert_covers::<Repair>(CASES);
    assert_covers::<Why>(CASES);
}

/// Calls `check` for each combination of one choice from each list.
fn for_each_start(check: impl Fn(&Facts, Start)) {
    let choices: [&[&str]; 12] = [
        &["state primary", "state idle", "state replica-of=A"],
        &["state", "state group", "state shard=same", "state shard=other"],
        &["state", "state replicas"],
        &["state", "state majority"],
        &["state", "state members=alone", "state members=with-others", "state members=absent"],
        &["config", "config replicaof=no-one", "config replicaof=B"],
        &["config", "config quorum-commit"],
        &[
            "files not-configured",
            "files not-saved-yet",
            "files missing",
            "files",
            "files complete",
            "files cut",
            "files replaced",
        ],
        &["files", "files other-log"],
        &["files", "files before-resync"],
        &["files", "files to-restore"],
        &["config", "map primary alone keys", "map primary", "map replica"],
    ];
    for mut number in 0..choices.iter().map(|list| list.len()).product() {
        let lines = choices.map(|list| {
            let line = list[number % list.len()];
            number /= list.len();
            line
        });
        let (facts, _) = parse(&lines);
        let is_primary_only = matches!(facts.log.files, Files::Complete | Files::Cut);
        let lacks_map = facts.stored_shard == StoredShard::Same && facts.shard.is_none();
        if !lacks_map && (!is_primary_only || facts.stored.role == DurableRole::Primary) {
            check(&facts, start(facts.clone()));
        }
    }
}

#[test]
fn node_that_others_rely_on_leads_at_once_only_for_an_operator() {
    for_each_start(|facts, start| {
        assert_eq!(start.why == Why::RestoreRequested, facts.log.is_to_be_restored);
        let is_in_shard = facts.shard.is_some() && facts.stored_shard != StoredShard::None;
        let is_allowed = match start.role {
            _ if facts.log.is_to_be_restored => start.role == Role::Restore,
            Role::Standalone | Role::Newcomer => {
                !facts.stored.has_dependents() && facts.config.primary.is_none()
            }
            Role::Restore | Role::ServeBackup => {
                matches!(facts.log.files, Files::Replaced | Files::Cut)
                    && facts.stored.role == DurableRole::Primary
                    && matches!(facts.stored.members, Listed::NoList | Listed::Alone)
            }
            Role::LeadShard => {
                facts.shard.as_ref().is_some_and(|shard| shard.is_alone) && !facts.stored.has_group
            }
            Role::LeadMigratedShard | Role::Observe(_) => false,
            Role::FollowConfigured(_) => !facts.stored.has_group,
            Role::FollowStored(_) => !is_in_shard || facts.stored_shard == StoredShard::Same,
            Role::Search { .. } | Role::FollowUnconfirmed(_) => !is_in_shard,
            Role::AwaitElection { .. } | Role::LeaveShard { .. } | Role::DeleteCopy => facts.shard.is_some(),
        };
        assert!(is_allowed, "{start:?} {facts:?}");
    });
}

#[test]
fn standing_is_lowered_for_lost_or_former_files_but_not_for_a_plain_restart() {
    for_each_start(|facts, Start { standing, .. }| {
        let (log, stored) = (&facts.log, &facts.stored);
        let is_plain = log.files == Files::NotConfigured || !log.is_other_log && !log.precedes_resync;
        if is_plain && facts.stored_shard != StoredShard::Same {
            assert_eq!(standing, Standing::Regular, "{facts:?}");
        }
        let is_lost = log.files == Files::Missing && !stored.needs_majority;
        if log.is_other_log && (is_lost || log.files == Files::Own && stored.role != DurableRole::Primary) {
            assert!(standing.is_blank(), "{facts:?}");
        }
        if log.precedes_resync && log.files == Files::Own && !stored.needs_majority {
            assert!(standing.is_behind(), "{facts:?}");
        }
    });
}
