//! Restarts with settings and files that differ from those before. None of them may lose data that other nodes have.

use std::fs;

use tanist_local::process::Signal;

use super::{Group, NEW_HOST, PASSWORD};

const QUORUM: &str = "quorum-commit yes\nappendonly yes\nappendfsync always";

/// A primary without files and its replica, which both have the key `k`.
fn pair(name: &str, directives: &str) -> Group {
    let group = Group::new(name, 2, &format!("save \"\"\nprimary-resume-timeout 1\n{directives}"));
    group.set(&[0, 1], "k", "v");
    group
}

fn assert_copies_back(group: &mut Group) {
    group.kill(0);
    group.start(0);
    group.await_primary(0, 2);
    assert_eq!([0, 1].map(|i| group.call(i, "GET k")), ["v"; 2]);
}

#[test]
fn primary_copies_back_with_a_user_that_can_only_replicate() {
    let user = format!("user copier on >{PASSWORD} +psync +replconf +ping\nmasteruser copier");
    assert_copies_back(&mut pair("user", &user));
}

#[test]
fn primary_without_primaryauth_copies_back_with_its_own_password() {
    let mut group = pair("own-password", "");
    group.configure(0, &format!("{}masterauth \"\"", group.directives));
    assert_copies_back(&mut group);
}

#[test]
fn primary_with_a_wrong_password_waits_for_the_right_one() {
    let mut group = pair("wrong-password", "");
    group.configure(0, &format!("{}masterauth wrong", group.directives));
    group.kill(0);
    group.start(0);
    group.await_log(0, "to accept its password");
    assert_eq!(group.call(0, &format!("CONFIG SET masterauth {PASSWORD}")), "OK");
    group.await_value(&[0, 1], "k", "v");
}

#[test]
fn snapshot_under_another_name_does_not_make_the_usual_one_a_backup() {
    let mut group = pair("renamed", "enable-protected-configs yes");
    group.set(&[0, 1], "k", "old");
    assert_eq!(group.call(0, "SAVE"), "OK");
    group.set(&[0, 1], "k", "v");
    for line in ["CONFIG SET dbfilename backup.rdb", "SAVE", "CONFIG SET dbfilename dump.rdb"] {
        assert_eq!(group.call(0, line), "OK");
    }
    assert_copies_back(&mut group);
}

#[test]
fn member_does_not_take_a_replaced_snapshot_for_a_restore() {
    let mut group = Group::new("replaced", 3, "quorum-commit yes\nsave \"\"\nreplica-reads local");
    group.set(&[0, 1, 2], "k", "old");
    assert_eq!(group.call(1, "SAVE"), "OK");
    group.set(&[0, 1, 2], "k", "committed");
    group.kill(0);
    fs::copy(group.file(1, "dump.rdb"), group.file(0, "dump.rdb")).unwrap();
    group.start(0);
    assert!(group.call(0, "GET k").contains("MASTERDOWN"));
    assert_eq!([1, 2].map(|i| group.call(i, "GET k")), ["committed"; 2]);
}

#[test]
fn node_finds_its_state_after_its_port_was_changed() {
    let mut group = pair("port", "");
    let id = |group: &Group, i| status(group, i, "node-id");
    let (before, port) = (id(&group, 1), group.port(2));
    assert_eq!(group.call(1, &format!("CONFIG SET port {port}")), "OK");
    assert_eq!(group.call(2, "CONFIG REWRITE"), "OK");
    group.stop(1);
    fs::copy(group.file(1, "tanist.conf"), group.file(2, "tanist.conf")).unwrap();
    group.start(2);
    assert_eq!(id(&group, 2), before);
}

#[test]
fn primary_copies_back_after_its_directory_was_changed() {
    let mut group = pair("moved", "enable-protected-configs yes");
    fs::create_dir(group.file(0, "new")).unwrap();
    assert_eq!(group.call(0, "CONFIG SET dir new"), "OK");
    assert_eq!(group.call(0, "CONFIG REWRITE"), "OK");
    assert_copies_back(&mut group);
}

#[test]
fn primary_copies_back_if_its_directory_was_changed_before_it_had_replicas() {
    let mut group =
        Group::new("moved-early", 1, "save \"\"\nprimary-resume-timeout 1\nenable-protected-configs yes");
    fs::create_dir(group.file(0, "new")).unwrap();
    for line in ["CONFIG SET dir new", "CONFIG REWRITE"] {
        assert_eq!(group.call(0, line), "OK");
    }
    group.start(1);
    group.await_primary(0, 2);
    group.set(&[0, 1], "k", "v");
    assert_copies_back(&mut group);
}

#[test]
fn primary_copies_back_after_it_has_moved_to_an_older_copy_of_its_directory() {
    let mut group = pair("moved-to-copy", "enable-protected-configs yes");
    fs::create_dir(group.file(0, "new")).unwrap();
    let state = format!("tanist-{}.state", group.port(0));
    for (name, value) in [("dump.rdb", "oldest"), (&state, "old")] {
        // The state file also records the snapshot before the last one.
        for key in ["k", "other"] {
            group.set(&[0, 1], key, value);
            assert_eq!(group.call(0, "SAVE"), "OK");
        }
        fs::copy(group.file(0, name), group.file(0, "new").join(name)).unwrap();
    }
    for line in ["CONFIG SET dir new", "CONFIG REWRITE"] {
        assert_eq!(group.call(0, line), "OK");
    }
    group.set(&[0, 1], "k", "v");
    assert_copies_back(&mut group);
}

#[test]
fn primary_that_syncs_always_commits_with_replicas_that_never_sync() {
    let group = Group::new("never-sync", 3, QUORUM);
    group.set(&[0, 1, 2], "k", "synced");
    for replica in [1, 2] {
        assert_eq!(group.call(replica, "CONFIG SET appendfsync no"), "OK");
    }
    // The replicas count from memory once their state files allow it.
    for value in ["a", "b", "c"] {
        group.set(&[0, 1, 2], "k", value);
    }
}

#[test]
fn replica_reports_its_new_port_to_the_primary() {
    let group = pair("new-port", "");
    let port = group.port(2);
    assert_eq!(group.call(1, &format!("CONFIG SET port {port}")), "OK");
    group.wait_until("the new port", || group.call(0, "INFO").contains(&format!("port={port},state=online")));
}

#[test]
fn primary_waits_for_a_replica_that_is_loading() {
    let mut group = pair("loading", "");
    assert_eq!(group.call(1, "SAVE"), "OK");
    [0, 1].into_iter().for_each(|i| group.kill(i));
    group.configure(1, &format!("{}key-load-delay 3000000", group.directives));
    group.spawn(1);
    group.wait_until("the load", || group.call(1, "INFO").contains("\nloading:1"));
    group.start(0);
    group.await_primary(0, 2);
    assert_eq!([0, 1].map(|i| group.call(i, "GET k")), ["v"; 2]);
}

fn status(group: &Group, i: usize, field: &str) -> String {
    tanist_client::fields(&group.connect(i).call(&["TANIST", "STATUS"]).unwrap())[field].clone()
}

/// Three members, and a node of another deployment with a longer log.
fn beside_other_group(name: &str) -> Group {
    let mut group = Group::new(name, 3, QUORUM);
    group.set(&[0, 1, 2], "k", "committed");
    group.configure(NEW_HOST, &format!("{}quorum-commit no", group.directives));
    group.start(NEW_HOST);
    group.set(&[NEW_HOST], "k", &"foreign".repeat(1_000));
    group
}

#[test]
fn member_does_not_copy_another_group_that_its_configuration_names() {
    let mut group = beside_other_group("configured");
    group.stop(2);
    let lines =
        format!("{}replica-reads local\nreplicaof 127.0.0.1 {}", group.directives, group.port(NEW_HOST));
    group.configure(2, &lines);
    group.start(2);
    group.await_log(2, "does not belong to this node's group");
    assert_eq!(group.call(2, "GET k"), "committed");
}

#[test]
fn member_with_the_files_of_another_group_is_a_new_node() {
    let mut group = beside_other_group("mixed-up");
    let before = status(&group, 2, "node-id");
    [2, NEW_HOST].into_iter().for_each(|i| group.stop(i));
    fs::remove_dir_all(group.file(2, "appendonlydir")).unwrap();
    fs::rename(group.file(NEW_HOST, "appendonlydir"), group.file(2, "appendonlydir")).unwrap();
    group.start(2);
    group.wait_until("a new id", || status(&group, 2, "node-id") != before);
    group.await_value(&[0, 1, 2], "k", "committed");
}

#[test]
fn replica_that_was_promoted_beside_the_primary_is_not_elected() {
    let mut group = Group::new("fork", 3, "save \"\"");
    group.start_sentinels();
    assert_eq!(group.call(2, "REPLICAOF NO ONE"), "OK");
    assert_eq!(group.call(2, &format!("SET longer {}", "x".repeat(100_000))), "OK");
    group.set(&[0, 1], "k", "v");
    // The sentinels demote it only after eight seconds, and need no such time to see both nodes.
    std::thread::sleep(std::time::Duration::from_secs(2));
    group.kill(0);
    group.await_value(&[1, 2], "k", "v");
}

#[test]
fn member_that_has_skipped_a_command_of_its_file_has_no_vote() {
    let mut group = Group::new("salvaged", 3, QUORUM);
    assert_eq!(group.call(0, "RPUSH list a"), "1");
    assert_eq!(group.call(0, "COPY list copy DB 9"), "1");
    group.set(&[0, 1, 2], "k", "v");
    group.stop(2);
    let directives = format!("{}databases 4\npropagation-error-behavior salvage", group.directives);
    group.configure(2, &directives);
    group.signal(0, Signal::STOP);
    group.start(2);
    group.await_log(2, "continues after an error");
    group.wait_until("the end of the start", || status(&group, 2, "starting") == "0");
    assert_eq!(status(&group, 2, "voting"), "0");
    group.signal(0, Signal::CONT);
}

#[test]
fn writes_after_the_backlog_was_freed_count_as_newer_than_a_former_replica() {
    for restarts in [true, false] {
        let mut group = Group::new("freed", 2, "save 3600 1\nrepl-backlog-ttl 1");
        group.set(&[0, 1], "k", "old");
        group.stop(1);
        group.await_log(0, "Replication backlog freed");
        assert!(group.call(0, "INFO replication").contains("repl_backlog_active:0"));
        group.set(&[0], "k", "new");
        if restarts {
            group.stop(0);
            group.start(1);
            group.start(0);
        } else {
            assert_eq!(group.call(0, "CONFIG SET appendonly yes"), "OK");
            group.start(1);
        }
        group.await_value(&[0, 1], "k", "new");
    }
}

#[test]
fn history_that_the_primary_has_lost_in_a_crash_does_not_replace_its_later_writes() {
    let mut group = Group::new("branch", 2, "save 3600 1\nprimary-resume-timeout 1");
    group.set(&[0, 1], "k", "first");
    group.stop(0);
    group.start(0);
    group.await_primary(0, 2);
    group.set(&[0, 1], "k", &"lost-in-the-crash".repeat(100));
    group.stop(1);
    group.kill(0);
    group.start(0);
    group.wait_until("the primary resumes", || group.call(0, "SET k latest") == "OK");
    group.stop(0);
    group.start(1);
    group.start(0);
    group.await_value(&[0, 1], "k", "latest");
}

#[test]
fn promoted_replica_is_followed_unless_the_primary_has_written_since() {
    for has_written in [false, true] {
        let mut group = Group::new("promoted", 2, "appendonly yes\nprimary-resume-timeout 1");
        group.set(&[0, 1], "k", "first");
        [0, 1].into_iter().for_each(|i| group.stop(i));
        if has_written {
            group.start(0);
            group.wait_until("the primary resumes", || group.call(0, "SET k own") == "OK");
            group.stop(0);
        }
        group.configure(1, &format!("{}replicaof no one", group.directives));
        for _ in 0..2 {
            group.start(1);
            group.wait_until("the promotion", || group.call(1, "SET k promoted") == "OK");
            group.stop(1);
        }
        [1, 0].into_iter().for_each(|i| group.start(i));
        group.await_value(&[0], "k", if has_written { "own" } else { "promoted" });
        if has_written {
            group.await_log(0, "is a primary too");
        }
    }
}

#[test]
fn replica_that_leaves_an_idle_group_with_sentinels_is_recorded_as_departed() {
    let mut group = Group::new("idle", 3, "");
    group.start_sentinels();
    group.stop(2);
    let state = group.file(0, &format!("tanist-{}.state", group.port(0)));
    group.wait_until("the record", || fs::read_to_string(&state).unwrap().contains("\ndeparted "));
}

#[test]
fn own_writes_of_a_promoted_replica_reach_its_files_and_its_replicas() {
    let mut group = Group::new("writable", 3, "appendonly yes\nappendfsync always\nsave \"\"");
    group.set(&[0, 1, 2], "n", "100");
    assert_eq!(group.call(1, "CONFIG SET replica-read-only no"), "OK");
    assert_eq!(group.call(1, "INCRBY n 1000"), "1100");
    group.kill(0);
    assert_eq!(group.call(1, "REPLICAOF NO ONE"), "OK");
    assert_eq!(group.call(1, "CONFIG REWRITE"), "OK");
    assert_eq!(group.call(1, "INCR n"), "1101");
    assert_eq!(group.call(2, &format!("REPLICAOF 127.0.0.1 {}", group.port(1))), "OK");
    group.await_value(&[2], "n", "1101");
    group.kill(2);
    group.kill(1);
    group.start(1);
    group.await_value(&[1], "n", "1101");
}

#[test]
fn primary_copies_back_from_a_replica_that_serves_no_stale_data() {
    // Without a password, the `PING` of the handshake is refused too.
    assert_copies_back(&mut pair("stale", "replica-serve-stale-data no\nrequirepass \"\"\nmasterauth \"\""));
}

#[test]
fn primary_with_the_files_from_before_its_full_resync_waits_for_the_others() {
    let mut group = Group::new("former-files", 2, "appendonly no\nprimary-resume-timeout 1");
    group.set(&[0, 1], "k", "v");
    assert_eq!(group.call(0, "SAVE"), "OK");
    // The snapshot that follows a full resync may have ended before the crash.
    assert_waits_after_a_takeover(&mut group, |group| drop(fs::remove_file(group.file(1, "dump.rdb"))));
}

/// Node 1 becomes the primary before it has saved the key `k`. Both nodes crash, and it starts first.
fn assert_waits_after_a_takeover(group: &mut Group, after_crash: fn(&Group)) {
    group.await_value(&[0, 1], "k", "v");
    group.await_primary(0, 2);
    assert_eq!(group.call(0, "FAILOVER"), "OK");
    group.await_primary(1, 2);
    // A new primary sends its log only when its state file has the promotion.
    group.set(&[1, 0], "promoted", "1");
    [0, 1].into_iter().for_each(|i| group.kill(i));
    after_crash(group);
    group.configure(1, &group.directives.clone());
    group.start(1);
    // Twice the timeout.
    std::thread::sleep(std::time::Duration::from_secs(2));
    assert!(!group.call(1, "INFO default").contains("tanist_role:primary"));
    group.start(0);
    group.await_value(&[0, 1], "k", "v");
}

#[test]
fn primary_whose_files_are_an_earlier_state_than_its_full_resync_waits_for_the_others() {
    // Without save points, no snapshot follows the full resync.
    let mut group =
        Group::new("earlier-files", 2, "primary-resume-timeout 1\nrepl-backlog-size 16384\nsave \"\"");
    group.set(&[0, 1], "k", "old");
    assert_eq!(group.call(1, "SAVE"), "OK");
    group.stop(1);
    (0..20).for_each(|_| drop(group.call(0, &format!("SET k {}", "v".repeat(100_000)))));
    group.set(&[0], "k", "v");
    assert_eq!(group.call(0, "SAVE"), "OK");
    group.start(1);
    assert_waits_after_a_takeover(&mut group, |_| ());
}

#[test]
fn primary_without_sentinels_that_has_lost_its_disk_copies_the_data_back() {
    let mut group = Group::new("wiped", 3, "");
    group.set(&[0, 1, 2], "k", "v");
    group.kill(0);
    fs::remove_dir_all(group.file(0, "")).unwrap();
    group.configure(0, &group.directives.clone());
    group.start(0);
    group.await_primary(0, 3);
    group.set(&[0, 1, 2], "later", "1");
    assert_eq!([0, 1, 2].map(|i| group.call(i, "GET k")), ["v"; 3]);
}

#[test]
fn primary_with_an_old_snapshot_waits_for_its_replica() {
    let mut group = Group::new("old-snapshot", 2, "appendonly no");
    assert_eq!(group.call(0, "SAVE"), "OK");
    group.set(&[0, 1], "k", "v");
    group.signal(1, Signal::STOP);
    group.kill(0);
    group.start(0);
    // Longer than the default of `primary-resume-timeout`.
    std::thread::sleep(std::time::Duration::from_secs(4));
    assert!(group.call(0, "INFO default").contains("tanist_role:idle"));
    group.signal(1, Signal::CONT);
    group.await_primary(0, 2);
    assert_eq!([0, 1].map(|i| group.call(i, "GET k")), ["v"; 2]);
}
