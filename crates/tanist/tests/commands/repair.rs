//! `tanist doctor --fix`, and the settings that belong to a group.

use std::io::Write as _;
use std::process::{Output, Stdio};

use crate::support::{GroupDir, call, fails, succeeds, text};

/// The options of `tanist up` for a group that has neither quorum commit nor heartbeats.
const MIGRATED: [&str; 2] = ["--quorum-commit=no", "--down-after=5s"];

fn setting(port: u16, name: &str) -> String {
    crate::support::connect(port).setting(name).unwrap()
}

fn answer(dir: &GroupDir, args: &[&str], reply: &str) -> Output {
    let mut doctor = dir.command(args).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    doctor.stdin.take().unwrap().write_all(reply.as_bytes()).unwrap();
    doctor.wait_with_output().unwrap()
}

fn restart(dir: &GroupDir) {
    dir.down();
    succeeds(dir.run(&["up", "--detach"]), "ready");
}

#[test]
fn one_command_gives_a_migrated_group_the_settings_of_a_new_one_for_good() {
    let dir = GroupDir::started("migrated", &MIGRATED);
    let fix = ["doctor", "--fix", "--quorum-commit"];
    fails(answer(&dir, &fix, "n\n"), "Nothing was changed.");
    assert_eq!(setting(dir.port, "quorum-commit"), "no");

    let output = text(&answer(&dir, &fix, "y\n"));
    let order = ["quorum-commit", "silent-after-milliseconds"];
    let places = order.map(|name| output.find(&format!("{name} is set and saved")).expect(&output));
    assert!(places.is_sorted(), "{output}");

    restart(&dir);
    for port in dir.port..dir.port + 3 {
        assert_eq!(setting(port, "quorum-commit"), "yes");
    }
    for port in dir.sentinel_port..dir.sentinel_port + 3 {
        assert!(call(port, "SENTINEL MASTERS").contains("silent-after-milliseconds 300"));
    }
    assert!(text(&dir.run(&fix)).contains("There is no safe fix to apply."));
}

#[test]
fn repeated_fix_saves_the_quorum_commit_that_an_interrupted_one_has_started() {
    let dir = GroupDir::started("interrupted", &MIGRATED);
    assert_eq!(call(dir.port, "CONFIG SET appendfsync always quorum-commit yes"), "OK");
    succeeds(dir.run(&["status", "--wait=30s"]), "");
    let output = text(&dir.run(&["doctor", "--fix", "--yes", "--quorum-commit"]));
    for node in 1..=3 {
        let file = std::fs::read_to_string(dir.path.join(format!("node-{node}/tanist.conf"))).unwrap();
        assert!(file.contains("quorum-commit yes"), "{output}");
    }
}

#[test]
fn cluster_is_repaired_too_but_gets_quorum_commit_only_on_request() {
    let dir = GroupDir::cluster("shards", &MIGRATED);
    let settings = |name| Vec::from_iter((dir.port..dir.port + 4).map(|port| setting(port, name)));
    let output = text(&dir.run(&["doctor", "--fix", "--yes"]));
    assert_eq!(settings("cluster-silent-after"), ["300"; 4], "{output}");
    assert_eq!(settings("quorum-commit"), ["no"; 4]);
    let output = text(&dir.run(&["doctor", "--fix", "--yes", "--quorum-commit"]));
    assert_eq!(settings("quorum-commit"), ["yes"; 4], "{output}");
}

#[test]
fn nothing_is_changed_while_a_member_is_down() {
    let dir = GroupDir::started("down", &MIGRATED);
    call(dir.sentinel_port + 2, "SHUTDOWN");
    fails(dir.run(&["doctor", "--fix", "--yes"]), "would miss the changes");
    assert!(!call(dir.sentinel_port, "SENTINEL MASTERS").contains("silent-after-milliseconds 300"));
}

#[test]
fn quorum_commit_that_would_prevent_a_failover_is_refused_and_a_choice_is_respected() {
    let dir = GroupDir::started("small", &["--nodes=2", "--sentinels=2", "--directive=compatible-info no"]);
    fails(dir.run(&["doctor", "--fix", "--yes", "--quorum-commit"]), "Run three sentinels first");
    assert!(text(&dir.run(&["doctor", "--fix", "--yes"])).contains("There is no safe fix to apply."));
}

#[test]
fn fix_does_not_spread_the_policy_of_a_primary_that_keeps_its_settings() {
    let dir = GroupDir::started("own", &[&MIGRATED[..], &["--directive=replicate-settings no"]].concat());
    assert_eq!(call(dir.port, "CONFIG SET maxmemory-policy allkeys-lru"), "OK");
    let output = text(&dir.run(&["doctor", "--fix", "--yes", "--quorum-commit"]));
    assert!(output.contains("quorum-commit is set and saved"), "{output}");
    assert_eq!([1, 2].map(|i| setting(dir.port + i, "maxmemory-policy")), ["noeviction"; 2]);
}

#[test]
fn plan_names_an_edit_that_it_would_overwrite() {
    let dir = GroupDir::started("edited", &MIGRATED);
    let file = dir.path.join("node-2/tanist.conf");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + "maxmemory-policy allkeys-lru\n")
        .unwrap();
    call(dir.port + 1, "CONFIG SET loglevel notice");
    fails(
        answer(&dir, &["doctor", "--fix", "--quorum-commit"], "n\n"),
        "maxmemory-policy is 'noeviction', but 'allkeys-lru' in its file",
    );
}

#[test]
fn keyspace_events_of_a_new_group_survive_a_switchover_and_a_restart() {
    let dir = GroupDir::started("events", &[]);
    assert_eq!(call(dir.port, "CONFIG SET notify-keyspace-events Egx"), "OK");
    succeeds(dir.run(&["failover"]), "");
    let events =
        || Vec::from_iter((dir.port..dir.port + 3).map(|port| setting(port, "notify-keyspace-events")));
    assert_eq!(events(), ["gxE"; 3]);
    restart(&dir);
    assert_eq!(events(), ["gxE"; 3]);

    dir.down();
    succeeds(dir.run(&["up", "--detach", "--directive=notify-keyspace-events KA"]), "ready");
    assert_eq!(events(), ["AK"; 3], "an edit of the files wins");
}
