//! Full disks in a group of real processes.

use std::fs::File;

use tanist_local::drill::Fault;
use tanist_local::group::LocalGroup;
use tanist_local::process::Signal;
use tanist_local::{TIMEOUT, wait_until};

use crate::support::{GroupDir, call, json_of, succeeds, tanist};

/// Runs the drill with these directives. No timeout of the sentinels can cause its failover.
fn drill(directives: &[&str]) {
    let mut args = vec!["drill", "full-disk", "--json", "--rate", "100", "--down-after", "600000"];
    args.extend(directives.iter().flat_map(|line| ["--directive", line]));
    let report = json_of(tanist(&args));
    let run = &report["runs"][0];
    assert_ne!(run["old_primary"], run["new_primary"], "{report:#}");
    assert_eq!((&run["promised"], &run["writes"]["lost"]), (&"acknowledged".into(), &0.into()), "{report:#}");
}

#[test]
fn primary_that_syncs_every_write_hands_over() {
    drill(&[]);
    drill(&["quorum-commit no"]);
}

#[test]
fn primary_with_quorum_commit_and_a_failed_snapshot_hands_over() {
    drill(&["quorum-commit yes", "appendonly no", "save 3600 1"]);
}

#[test]
fn node_with_a_full_disk_leaves() {
    let dir = GroupDir::started("full-disk-leave", &[]);
    let mut group = LocalGroup::open(&dir.path).unwrap();
    Fault::FullDisk.strike(&mut group, &[2], false).unwrap();
    let (port, sentinel) = ((dir.port + 2).to_string(), format!("127.0.0.1:{}", dir.sentinel_port + 2));
    succeeds(tanist(&["leave", "--port", &port, "--sentinel", &sentinel]), "stops with outdated files");
    assert!(group.layout.members[2].process.unwrap().wait_gone(TIMEOUT));
}

#[test]
fn replica_whose_last_save_fails_first_marks_its_files() {
    let dir = GroupDir::started("last-save", &["--directive", "save 3600 1", "--quorum-commit=no"]);
    let mut group = LocalGroup::open(&dir.path).unwrap();
    Fault::FullDisk.strike(&mut group, &[1], false).unwrap();
    let replica = group.layout.members[1].process.unwrap();
    assert!(replica.signal(Signal::TERM) && replica.wait_gone(TIMEOUT));
    assert!(dir.path.join(format!("node-2/tanist-{}.outdated", dir.port + 1)).exists());
}

#[test]
fn file_that_is_emptied_to_make_room_is_written_again() {
    let dir =
        GroupDir::started("emptied", &["--nodes", "1", "--sentinels", "1", "--directive", "appendonly yes"]);
    let mut group = LocalGroup::open(&dir.path).unwrap();
    assert_eq!(call(dir.port, "SET kept 1"), "OK");
    Fault::FullDisk.strike(&mut group, &[0], false).unwrap();
    wait_until("writes are refused", || call(dir.port, "SET a 1").starts_with("MISCONF"));
    let current = dir.path.join("node-1/appendonlydir/appendonly.aof.1.incr.aof");
    File::options().write(true).open(&current).unwrap().set_len(0).unwrap();
    Fault::FullDisk.heal(&mut group, &[0]).unwrap();
    wait_until("the file is replaced", || !current.exists());
    assert_eq!([call(dir.port, "SET a 2"), call(dir.port, "GET kept")], ["OK", "1"]);
}

#[test]
fn primary_stays_while_all_disks_are_full_and_ends_after_its_handover() {
    let dir = GroupDir::started("full-disk", &["--directive", "appendonly yes", "--quorum-commit=no"]);
    let mut group = LocalGroup::open(&dir.path).unwrap();
    assert_eq!(call(dir.port, "SET kept 1"), "OK");
    for node in [2, 1, 0] {
        Fault::FullDisk.strike(&mut group, &[node], false).unwrap();
    }
    wait_until("writes are refused", || call(dir.port, "SET a 1").starts_with("MISCONF"));
    assert_eq!(call(dir.port, "GET kept"), "1");

    Fault::FullDisk.heal(&mut group, &[2]).unwrap();
    wait_until("the repaired node takes over", || call(dir.port + 2, "SET a 2") == "OK");
    assert_eq!(call(dir.port + 2, "GET kept"), "1");
    assert!(call(dir.port + 1, "INFO replication").contains("role:slave"));

    wait_until("the former primary follows", || call(dir.port, "GET a") == "2");
    let former = group.layout.members[0].process.unwrap();
    assert!(former.signal(Signal::TERM) && former.wait_gone(TIMEOUT));
    assert!(dir.path.join(format!("node-1/tanist-{}.outdated", dir.port)).exists());

    // The disk of the remaining replica is still full.
    wait_until("the replica follows", || call(dir.port + 1, "GET a") == "2");
    succeeds(dir.run(&["down"]), "node-2 cannot save");
    assert_eq!(group.layout.running().count(), 0);
}
