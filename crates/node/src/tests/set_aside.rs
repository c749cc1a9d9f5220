//! R10: a full resync removes no write that is neither on the new primary nor in a file.

use super::*;
use crate::{SetAsideError, SetAsideKind};

const LOADS: [&str; 3] = ["disabled", "swapdb", "flush-before-load"];

/// Runs the commands on one connection.
pub(super) fn send(c: &mut Group, node: usize, lines: &[&str]) {
    let id = c.members[node].world.connect();
    lines.iter().for_each(|line| _ = c.members[node].world.replies(id, line));
    c.run_until_idle();
}

/// Returns two primaries. Both have `shared`, and only node 0 has `own`.
pub(super) fn diverged(shared: &[&str], own: &[&str]) -> Group {
    let mut c = Group::replicated(2);
    send(&mut c, 0, shared);
    c.run(1, "REPLICAOF NO ONE");
    send(&mut c, 0, own);
    c
}

/// Returns the commands that a node has set aside, in its only file.
fn commands(c: &Group, node: usize) -> String {
    let [(file, bytes)] = &c.members[node].set_aside[..] else { panic!("{:?}", c.members[node].set_aside) };
    assert_eq!(file.kind, SetAsideKind::Commands, "{}", file.note);
    decode(bytes).iter().map(show).collect()
}

/// Returns a key of the snapshot that node 0 has set aside, in its only file.
fn saved(c: &Group, key: &str) -> String {
    let [(file, bytes)] = &c.members[0].set_aside[..] else { panic!("not one file") };
    assert_eq!(file.kind, SetAsideKind::Snapshot);
    let mut w = World::new();
    w.node.load_begin(w.now, None);
    w.node.load_bytes(w.now, bytes).unwrap();
    w.node.load_end(w.now, &mut w.outs).unwrap();
    w.node.string(key.as_bytes()).map(|value| String::from_utf8(value).unwrap()).unwrap_or_default()
}

fn info(c: &mut Group, name: &str) -> Option<String> {
    field(&c.run(0, "INFO persistence"), &format!("tanist_set_aside_{name}"))
}

fn unrelated() -> Group {
    let mut c = Group::new(2);
    c.run(0, "SET own 1");
    c.run(1, "SET new 1");
    c
}

#[test]
fn diverged_writes_become_commands_with_each_way_of_loading() {
    for (load, is_full) in LOADS.into_iter().flat_map(|load| [(load, false), (load, true)]) {
        let own = ["SET a 1", "PUBLISH news x", "MULTI", "INCR b", "SELECT 3", "RPUSH c x", "EXEC"];
        let mut c = diverged(&["SET shared 1"], &own);
        c.members[0].world.node.repl.copy.needs_full_resync = is_full;
        c.run(0, &format!("CONFIG SET repl-diskless-load {load}"));
        c.follow(0, 1);
        assert_eq!(
            commands(&c, 0),
            "[SELECT 0][SET a 1][MULTI][INCR b][SELECT 3][RPUSH c x][EXEC]",
            "{load}"
        );
        assert!(c.members[0].set_aside[0].0.note.contains("\nwrites: 3\n"));
        assert_eq!(c.run(0, "KEYS *"), "[shared]");
    }
}

#[test]
fn tail_begins_in_the_database_that_an_earlier_write_has_selected() {
    let large = format!("SET large {}", "x".repeat(100_000));
    let mut c = diverged(
        &["SET a 0", "SELECT 5", &large, "SELECT 7", "SET a 7"],
        &["SELECT 7", "DEL a", "SELECT 0", "DEL a"],
    );
    c.follow(0, 1);
    assert_eq!(commands(&c, 0), "[SELECT 7][DEL a][SELECT 0][DEL a]");
}

#[test]
fn replica_keeps_what_it_has_received_beyond_the_new_primary() {
    let mut c = Group::replicated(3);
    send(&mut c, 0, &["SELECT 2", "SET shared 1"]);
    c.run(1, "REPLICAOF NO ONE");
    let large = format!("SET large {}", "x".repeat(200_000));
    send(&mut c, 0, &["SELECT 2", &large, "SET small 1"]);
    c.follow(2, 1);
    assert!(commands(&c, 2) == format!("[SELECT 2][{large}][SET small 1]"));
}

#[test]
fn nothing_is_written_if_no_write_is_lost() {
    let mut c = diverged(&["SET shared 1"], &["PUBLISH news x"]);
    c.follow(0, 1);
    assert_eq!(field(&c.run(1, "INFO stats"), "tanist_sync_difference").unwrap(), "1");
    c.members[0].world.node.repl.copy.needs_full_resync = true;
    c.cut(0);
    c.advance_times(2, 1_000);
    assert_eq!(field(&c.run(1, "INFO stats"), "sync_full").unwrap(), "1");
    assert!(c.members.iter().all(|member| member.set_aside.is_empty()));
}

#[test]
fn data_of_an_unrelated_node_becomes_a_snapshot() {
    for load in LOADS {
        let mut c = unrelated();
        c.run(0, &format!("CONFIG SET repl-diskless-load {load}"));
        c.follow(0, 1);
        assert_eq!((saved(&c, "own"), c.run(0, "KEYS *")), ("1".into(), "[new]".into()), "{load}");
    }
}

#[test]
fn tail_beyond_the_backlog_becomes_a_snapshot() {
    let large = format!("SET large {}", "x".repeat(300_000));
    let mut c = diverged(
        &["SET shared 1"],
        &["CONFIG SET repl-backlog-size 16384", "SET own 1", &large, "SET last 1"],
    );
    c.follow(0, 1);
    assert_eq!(saved(&c, "own"), "1");
}

#[test]
fn nothing_is_written_without_persistence_or_if_it_is_turned_off() {
    for turn_off in [
        |config: &mut ServerConfig| config.save.clear(),
        |config: &mut ServerConfig| config.set_aside = false,
    ] {
        let mut c = unrelated();
        turn_off(&mut c.members[0].world.node.config);
        c.follow(0, 1);
        assert!(c.members[0].set_aside.is_empty());
    }
}

#[test]
fn old_data_stays_until_the_file_is_durable_and_the_resync_outlasts_its_primary() {
    for load in LOADS {
        let mut c = unrelated();
        c.run(0, &format!("CONFIG SET repl-diskless-load {load}"));
        c.members[0].slow_set_aside = true;
        c.run(0, "REPLICAOF h 7001");
        c.stop(1);
        c.advance_times(3, 1_000);
        assert_eq!(
            (c.run(0, "KEYS *"), info(&mut c, "in_progress").unwrap()),
            ("[own]".into(), "1".into()),
            "{load}"
        );
        c.members[0].release_disk();
        c.run_until_idle();
        assert_eq!(c.run(0, "KEYS *"), "[new]", "{load}");
    }
}

#[test]
fn promotion_ends_the_snapshot_and_keeps_the_data() {
    let mut c = unrelated();
    c.run(0, "CONFIG SET rdbcompression no");
    (0..20).for_each(|i| _ = c.run(0, &format!("SET large:{i} {}", "x".repeat(30_000))));
    c.members[0].slow_set_aside = true;
    c.run(0, "REPLICAOF h 7001");
    assert!(c.members[0].world.node.snapshot_running());
    assert_eq!(c.run(0, "REPLICAOF NO ONE"), "OK");
    c.members[0].release_disk();
    assert_eq!((c.run(0, "DBSIZE"), c.run(0, "SAVE")), (":21".into(), "OK".into()));
    assert!(c.members[0].set_aside.is_empty());
}

#[test]
fn node_that_cannot_keep_its_data_refuses_until_an_operator_gives_it_up() {
    let full = (unrelated(), SetAsideError::Full("why".into()));
    let failing = (diverged(&[], &["SET own 1"]), SetAsideError::Other("why".into()));
    for (mut c, error) in [full, failing] {
        c.members[0].set_aside_error = Some(error);
        c.run(0, "REPLICAOF h 7001");
        c.advance_times(5, 1_000);
        assert_eq!((c.run(0, "GET own"), info(&mut c, "error")), ("1".into(), Some("why".into())));
        c.run(0, "CONFIG SET set-aside no");
        c.advance_times(70, 1_000);
        assert_eq!((c.run(0, "EXISTS own"), info(&mut c, "error")), (":0".into(), None));
    }
}

#[test]
fn full_disk_drops_a_tail_and_a_read_only_one_anything() {
    let full = (diverged(&[], &["SET own 1"]), SetAsideError::Full("why".into()));
    for (mut c, error) in [full, (unrelated(), SetAsideError::ReadOnly("why".into()))] {
        c.members[0].set_aside_error = Some(error);
        c.follow(0, 1);
        assert_eq!((c.run(0, "EXISTS own"), info(&mut c, "dropped").unwrap()), (":0".into(), "1".into()));
    }
}

#[test]
fn position_of_a_primary_with_altered_data_proves_nothing() {
    let mut c = Group::replicated(2);
    c.run(0, "SET own 1");
    send(&mut c, 1, &["CONFIG SET replica-read-only no", "DEL own", "REPLICAOF NO ONE"]);
    c.members[1].world.node.repl.election.note_source(tanist_replication::Consistency::Altered);
    c.follow(0, 1);
    assert_eq!((saved(&c, "own"), c.run(0, "DBSIZE")), ("1".into(), ":0".into()));
}

#[test]
fn shutdown_does_not_wait_for_the_file_and_saves_the_old_data() {
    let mut c = unrelated();
    c.members[0].slow_set_aside = true;
    c.run(0, "REPLICAOF h 7001");
    c.run(0, "SHUTDOWN");
    assert!(c.members[0].has_exited);
    assert!(c.members[0].dump.as_ref().unwrap().windows(3).any(|bytes| bytes == b"own"));
}
