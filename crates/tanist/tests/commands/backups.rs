//! Tests `tanist backup` and restores from its archives, in directories. `tests/backups` has the tests with faults and S3.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::Value;
use tanist_local::process::Process;
use tanist_local::{TIMEOUT, within};

use crate::support::{GroupDir, SINGLE, call, command, connect, fails, json_of, succeeds, text};

/// Runs a command beside the directory of a group, where `archive` is.
fn run(dir: &GroupDir, line: &str) -> Output {
    command().current_dir(&*dir.parent).env("TMPDIR", &*dir.parent).args(line.split(' ')).output().unwrap()
}

fn await_success(dir: &GroupDir, line: &str) {
    within(TIMEOUT, line, || Ok(run(dir, line).status.success())).unwrap();
}

/// Starts a backup of the group `cluster`, and waits for its first point.
fn follow(dir: &GroupDir) -> Process {
    let mut backup = command();
    backup.current_dir(&*dir.parent).args(["backup", "--to", "archive", "--follow"]);
    let process = Process::logged(&mut backup, dir.parent.join("backup.log")).unwrap();
    await_success(dir, "backup list archive");
    process
}

fn send(port: u16, lines: &[&str]) {
    let mut node = connect(port);
    lines.iter().for_each(|line| _ = node.request_line(line).unwrap());
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut all =
        Vec::from_iter(entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }));
    all.sort();
    all
}

#[test]
fn flush_is_undone_and_a_transaction_stays_whole() {
    let dir = GroupDir::started("cluster", &["--quorum-commit", "--down-after", "30s"]);
    let port = dir.port;
    send(port, &["SET kept 1", "SELECT 3", "RPUSH list a b"]);
    let _backup = follow(&dir);
    assert!(call(port, "INFO replication").contains("connected_slaves:2"));
    assert_eq!(call(port, "WAIT 3 100"), "2");
    let library = "#!lua name=l\nredis.register_function('f', function() return 7 end)";
    connect(port).request(&["FUNCTION", "LOAD", library]).unwrap();
    send(port, &["SET brief 1 PX 1", "SET lasting 1 EX 9999", "MULTI", "INCR kept", "SET second 1", "EXEC"]);
    send(port, &["FLUSHALL", "FUNCTION FLUSH", "SET later 1"]);
    await_success(&dir, "backup search archive --key later --command set");

    fails(run(&dir, "restore archive --before FLUSHALL"), "nothing was changed: add --yes");
    succeeds(run(&dir, "restore archive --before FLUSHALL --dry-run"), "that point has 4 keys");
    succeeds(
        run(&dir, "restore archive --before FLUSHALL --keys * --db 3 --dry-run"),
        "that point has 1 key ",
    );
    fails(run(&dir, "backup --to archive --keep 6m"), "months as days");
    succeeds(
        run(&dir, "restore archive --before flushall --keys k* --yes --set-aside first"),
        "Restored 1 key",
    );
    assert_eq!(call(port, "MGET kept later"), "2 1");
    succeeds(run(&dir, "restore archive --before FLUSHALL --yes --set-aside second"), "deleted 1");
    assert_eq!(
        ["MGET kept second", "EXISTS later brief", "FCALL f 0"].map(|line| call(port, line)),
        ["2 1", "0", "7"]
    );
    assert!(call(port, "TTL lasting").parse::<i64>().unwrap() > 9000);
    assert!(call(port, "INFO keyspace").contains("db3:keys=1"));

    let found = json_of(run(
        &dir,
        "backup search archive --key second --command SET --since 2001-01-01T00:00:00Z --json",
    ));
    let place = found["writes"][0]["place"].as_str().unwrap();
    succeeds(run(&dir, &format!("restore archive --before {place} --yes --set-aside third")), "INCR kept");
    assert_eq!([call(port, "GET kept"), call(port, "EXISTS second")], ["1", "0"]);
    succeeds(run(&dir, "restore second --yes --set-aside fourth"), "Restored 2 keys");
    assert_eq!(call(port, "MGET kept later"), "2 1");
}

#[test]
fn documents_and_filters_are_restored_from_the_log() {
    let dir = GroupDir::started("cluster", &SINGLE);
    send(dir.port, &["CONFIG SET json-commands yes bloom-commands yes", "JSON.SET k $ [1,2]", "BF.ADD f a"]);
    let _backup = follow(&dir);
    send(dir.port, &["JSON.NUMINCRBY k $[*] 1", "BF.ADD f b", "FLUSHALL", "SET later 1"]);
    await_success(&dir, "backup search archive --key later");
    succeeds(run(&dir, "restore archive --before FLUSHALL --yes"), "Restored 2 keys");
    assert_eq!(["JSON.GET k", "BF.MEXISTS f a b c"].map(|line| call(dir.port, line)), ["[2,3]", "1 1 0"]);
    send(dir.port, &["CONFIG SET json-commands no"]);
    assert!(call(dir.port, "JSON.GET k").contains("unknown command"));
}

#[test]
fn printed_command_undoes_a_restore_from_any_directory_and_leaves_other_keys_alone() {
    let dir = GroupDir::started("cluster", &SINGLE);
    send(dir.port, &["MSET key old other old"]);
    succeeds(run(&dir, "backup --to archive"), "2 keys");
    let of_sentinel = format!("--set-aside b --keys k* --sentinel 127.0.0.1:{}", dir.sentinel_port);
    for (options, expected) in [("--set-aside it's$a", "new new"), (&of_sentinel, "new later")] {
        send(dir.port, &["MSET key new other new"]);
        let output = text(&run(&dir, &format!("restore archive --yes {options}")));
        assert_eq!(call(dir.port, "GET key"), "old", "{output}");
        send(dir.port, &["SET other later"]);
        let (hint, elsewhere) = (output.split('`').nth(1).unwrap(), crate::support::directory("elsewhere"));
        let paste = |line: &str| {
            let mut shell = std::process::Command::new("sh");
            shell.args(["-c", line]).current_dir(&*elsewhere).env("TMPDIR", &*elsewhere).output().unwrap()
        };
        fails(paste(hint), "add --yes");
        succeeds(paste(&format!("{hint} --yes")), "Restored");
        assert_eq!(call(dir.port, "MGET key other"), expected);
    }
}

#[test]
fn damage_and_missing_times_are_refused_before_any_change() {
    let dir = GroupDir::started("cluster", &SINGLE);
    let mut backup = follow(&dir);
    send(dir.port, &["SET a 1"]);
    await_success(&dir, "backup search archive --key a");
    backup.kill();
    send(dir.port, &["SET a 2"]);
    fails(run(&dir, "restore archive --yes --at 2001-01-01T00:00:00Z"), "Its oldest point is");
    fails(run(&dir, "restore archive --yes --at 2999-01-01T00:00:00Z"), "Its newest point is");
    fails(run(&dir, "restore archive --yes --before FLUSHALL"), "has no FLUSHALL");
    fails(run(&dir, "restore archive --yes --before UNLINK"), "give its place");
    fails(run(&dir, "restore archive --yes --set-aside ./archive"), "another archive");
    send(dir.port, &["ACL SETUSER limited on nopass ~* &* +@all -restore"]);
    let limited = format!("restore archive --yes --url redis://limited:x@127.0.0.1:{}", dir.port);
    fails(run(&dir, &limited), "or the command RESTORE");
    fails(run(&dir, "restore cluster --yes"), "has no backup");
    let archive = dir.parent.join("archive");
    for file in [files(&archive.join("snapshots")), files(&archive.join("log"))].concat() {
        let intact = fs::read(&file).unwrap();
        let mut damaged = intact.clone();
        damaged[intact.len() / 2] ^= 4;
        fs::write(&file, damaged).unwrap();
        fails(run(&dir, "restore archive --yes"), "is damaged");
        fails(run(&dir, "backup verify archive"), "is damaged");
        fs::write(&file, intact).unwrap();
    }
    assert_eq!(call(dir.port, "GET a"), "2");
    succeeds(run(&dir, "backup verify archive"), "can restore the newest data");
}

#[test]
fn backup_continues_after_its_crash_and_reports_what_it_has_missed() {
    let dir =
        GroupDir::started("cluster", &[&SINGLE[..], &["--directive", "repl-backlog-size 16kb"]].concat());
    let ranges = || json_of(run(&dir, "backup list archive --json"))["ranges"].as_array().unwrap().clone();
    follow(&dir).kill();
    send(dir.port, &["SET missed 1"]);
    let mut backup = follow(&dir);
    await_success(&dir, "backup search archive --key missed");
    backup.kill();
    assert_eq!(ranges().len(), 1);

    send(dir.port, &[&*format!("SET large {}", "x".repeat(1_000_000)); 20]);
    let last = ranges()[0]["to"].as_u64().unwrap();
    let second = || call(dir.port, "TIME").split(' ').next().unwrap().parse::<u64>();
    within(TIMEOUT, "two seconds", || Ok(second()? > last + 1)).unwrap();
    let _backup = follow(&dir);
    within(TIMEOUT, "a second timeline", || Ok(ranges().len() == 2)).unwrap();
    assert_ne!(ranges()[1]["gap"], Value::Null);
    succeeds(run(&dir, "backup list archive"), "has a gap");
}

#[test]
fn writes_without_timestamps_end_a_timeline_and_stay_reachable() {
    let dir =
        GroupDir::started("cluster", &[&SINGLE[..], &["--directive", "repl-backlog-size 16kb"]].concat());
    follow(&dir).kill();
    // The timestamps end, and the backlog keeps the position of the backup nevertheless.
    send(dir.port, &["CONFIG SET repl-backlog-size 10mb", &format!("SET large {}", "x".repeat(20_000))]);
    let second = || call(dir.port, "TIME").split(' ').next().unwrap().to_owned();
    let first = second();
    within(TIMEOUT, "the next second", || Ok(second() != first)).unwrap();
    send(dir.port, &["SET untimed 1"]);
    let _backup = follow(&dir);
    let range = || json_of(run(&dir, "backup list archive --json"))["ranges"][1].clone();
    within(TIMEOUT, "a second timeline", || Ok(!range().is_null())).unwrap();
    assert!(range()["gap"]["cause"].as_str().unwrap().contains("has not recorded the times"));
    let place = range()["last_before_gap"].as_str().unwrap().to_owned();
    succeeds(run(&dir, &format!("backup verify archive --before {place}")), ": 1 key.");
}

#[test]
fn archive_of_a_cluster_refuses_another_deployment_and_fits_a_group() {
    let dir = GroupDir::started("cluster", &SINGLE);
    let shards = GroupDir::new("shards");
    let port = shards.port.to_string();
    succeeds(shards.run(&["up", "--detach", "--shards", "2", "--nodes", "1", "--port", &port]), "ready");
    send(shards.port, &["SET b 1"]);
    send(shards.port + 1, &["SET a 2"]);
    succeeds(run(&dir, &format!("backup --to archive --dir {}", shards.arg())), "Backed up 2 keys");
    fails(run(&dir, "backup --to archive"), "has the backups of another deployment");
    succeeds(run(&dir, "restore archive --yes"), "Restored 2 keys");
    assert_eq!(call(dir.port, "MGET b a"), "1 2");

    let look = dir.rival("look");
    fails(run(&dir, "restore archive --into look --keys absent"), "no key of that point matches");
    fails(run(&dir, "up --detach --dir look"), "is incomplete; repeat it");
    succeeds(run(&dir, "restore archive --into look"), "ready");
    fails(run(&dir, "restore archive --into look"), "is not empty");
    assert_eq!(call(look.status()["nodes"][0]["port"].as_u64().unwrap() as u16, "MGET b a"), "1 2");
    let output = run(&dir, "backup --to archive --adopt");
    assert!(output.status.success(), "{}", text(&output));
}
