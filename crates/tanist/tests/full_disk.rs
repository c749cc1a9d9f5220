//! Full disks in a group of real processes.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use serde_json::Value;
use tanist_admin::client::{Client, text};
use tanist_lab::drill::Fault;
use tanist_lab::group::LocalGroup;
use tanist_lab::ports;
use tanist_lab::process::Signal;

const TIMEOUT: Duration = Duration::from_secs(60);

fn tanist(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_tanist")).args(args).output().unwrap()
}

fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let is_met = (0..3000).any(|_| {
        std::thread::sleep(Duration::from_millis(20));
        condition()
    });
    assert!(is_met, "never: {what}");
}

/// Runs the drill with these directives. No timeout of the sentinels can cause its failover.
fn drill(directives: &[&str]) {
    let mut args = vec!["drill", "full-disk", "--json", "--rate", "100", "--down-after", "600000"];
    args.extend(directives.iter().flat_map(|line| ["--directive", line]));
    let output = tanist(&args);
    assert!(output.status.success(), "{}", printed(&output));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let run = &report["runs"][0];
    assert_ne!(run["old_primary"], run["new_primary"], "{report:#}");
    assert_eq!((&run["promised"], &run["writes"]["lost"]), (&"acknowledged".into(), &0.into()), "{report:#}");
}

#[test]
fn primary_that_syncs_every_write_hands_over() {
    drill(&["appendfsync always"]);
}

#[test]
fn primary_with_quorum_commit_and_a_failed_snapshot_hands_over() {
    drill(&["quorum-commit yes", "appendonly no", "save 3600 1"]);
}

/// A running group, which is killed and deleted when this is dropped.
struct Group(LocalGroup, PathBuf);

impl Group {
    fn start() -> Group {
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("full-disk-{}", std::process::id()));
        let port = ports::free_block(6).unwrap();
        let (node, sentinel, path) = (port.to_string(), (port + 3).to_string(), dir.to_str().unwrap());
        let up = tanist(&["up", "--detach", "--dir", path, "--port", &node, "--sentinel-port", &sentinel]);
        assert!(up.status.success(), "{}", printed(&up));
        Group(LocalGroup::open(&dir).unwrap(), dir)
    }

    fn call(&self, node: usize, command: &[&str]) -> String {
        let reply =
            Client::connect(self.0.layout.members[node].addr(), TIMEOUT).and_then(|mut c| c.call(command));
        let Ok(reply) = reply else { return String::new() };
        reply
            .as_error()
            .map(|error| String::from_utf8_lossy(error).into_owned())
            .or(text(&reply))
            .unwrap_or_default()
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        for process in self.0.layout.members.iter().filter_map(|member| member.process) {
            process.signal(Signal::KILL);
            process.wait_gone(TIMEOUT);
        }
        let _ = std::fs::remove_dir_all(&self.1);
    }
}

#[test]
fn primary_stays_while_all_disks_are_full_and_ends_after_its_handover() {
    let mut group = Group::start();
    assert_eq!(group.call(0, &["SET", "kept", "1"]), "OK");
    for node in [2, 1, 0] {
        Fault::FullDisk.strike(&mut group.0, node, false).unwrap();
    }
    wait_until("writes are refused", || group.call(0, &["SET", "a", "1"]).starts_with("MISCONF"));
    assert_eq!(group.call(0, &["GET", "kept"]), "1");

    Fault::FullDisk.heal(&mut group.0, 2).unwrap();
    wait_until("the repaired node takes over", || group.call(2, &["SET", "a", "2"]) == "OK");
    assert_eq!(group.call(2, &["GET", "kept"]), "1");
    assert!(group.call(1, &["INFO", "replication"]).contains("role:slave"));

    wait_until("the former primary follows", || group.call(0, &["GET", "a"]) == "2");
    let former = group.0.layout.members[0].process.unwrap();
    assert!(former.signal(Signal::TERM) && former.wait_gone(TIMEOUT));

    // The disk of the remaining replica is still full.
    wait_until("the replica follows", || group.call(1, &["GET", "a"]) == "2");
    let down = tanist(&["down", "--dir", group.1.to_str().unwrap()]);
    assert!(down.status.success() && printed(&down).contains("node-2 cannot save"), "{}", printed(&down));
    assert_eq!(group.0.layout.running().count(), 0);
}
