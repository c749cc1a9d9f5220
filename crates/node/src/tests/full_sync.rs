//! `repl-diskless-load`: what happens to the old data and to the snapshot if the stream or the disk fails.

use super::*;

const LOADING: &str = "-LOADING Valkey is loading the dataset in memory";

/// Returns a primary with new data and a node with the keys `old` that begins to follow it.
fn pair(setting: &str, old: &[&str]) -> Group {
    let mut c = Group::new(2);
    c.fill(0, "new", 300);
    for key in old {
        c.run(1, &format!("SET {key} 1"));
    }
    c.run(1, &format!("CONFIG SET repl-diskless-load {setting}"));
    let id = c.members[1].world.connect();
    c.members[1].world.replies(id, "REPLICAOF h 7000");
    c
}

/// Advances both nodes a little. Returns whether they are connected.
fn step(c: &mut Group) -> bool {
    for i in 0..2 {
        c.handle_outputs(i);
        c.members[i].world.step(Input::Tick);
    }
    if c.wires.is_empty() {
        return false;
    }
    c.deliver(0);
    true
}

/// Runs a command on the replica without advancing anything else.
fn query(c: &mut Group, line: &str) -> String {
    query_node(c, 1, line)
}

fn query_node(c: &mut Group, member: usize, line: &str) -> String {
    let world = &mut c.members[member].world;
    let reader = world.connect();
    world.replies(reader, line).first().map_or_else(String::new, show)
}

/// Runs until a part of the snapshot is in the replica's file.
fn run_until_partly_received(c: &mut Group) {
    for _ in 0..5000 {
        step(c);
        if c.members[1].spills.values().any(|file| file.len() > 1000) {
            return;
        }
    }
    panic!("no snapshot data received");
}

/// R5: no data is dropped before the state file says that this node cannot vote.
#[test]
fn disabled_keeps_old_data_until_all_is_received() {
    let mut c = pair("disabled", &["old"]);
    let (mut in_file, mut loading) = (0, 0);
    for round in 0.. {
        assert!(round < 5000, "the snapshot is never loaded");
        if !step(&mut c) {
            c.members[1].world.advance_ms(1000);
            continue;
        }
        c.members[1].slow_disk = true;
        match query(&mut c, "GET old").as_str() {
            "1" => {
                assert_eq!(loading, 0, "the old data is back after loading began");
                assert!(query(&mut c, "INFO persistence").contains("\nasync_loading:0\r"));
                in_file += usize::from(!c.members[1].spills.is_empty());
            }
            LOADING => {
                let state = c.members[1].states.last().expect("a state file");
                assert!(crate::decode_state(state).expect("a state").vote.floor.is_some());
                assert!(c.members[1].held, "the log after the snapshot is not read yet");
                loading += 1;
            }
            reply => {
                assert_eq!(reply, "(nil)");
                break;
            }
        }
        c.members[1].slow_disk = false;
        c.members[1].release_disk();
    }
    assert!(in_file > 1 && loading > 0, "{in_file} {loading}");
    c.members[1].slow_disk = false;
    c.run_until_idle();
    assert_eq!(c.run(1, "DBSIZE"), ":300");
    assert_eq!(c.end(0), c.end(1));
    assert!(c.members[1].spills.is_empty() && !c.members[1].held);
    c.fill(0, "more", 3);
    assert_eq!(c.run(1, "DBSIZE"), ":303");
}

#[test]
fn broken_stream_keeps_the_old_data() {
    let mut c = pair("disabled", &["old"]);
    run_until_partly_received(&mut c);
    let end = c.end(1);
    c.cut(0);
    c.handle_outputs(1);
    assert!(c.members[1].spills.is_empty(), "the partial file is removed");
    assert_eq!((query(&mut c, "GET old"), c.end(1)), ("1".into(), end));
    let state = c.members[1].states.last().map(|bytes| crate::decode_state(bytes).expect("a state"));
    assert!(state.is_none_or(|state| state.vote.floor.is_none()), "the node can still vote");
    c.run_until_idle();
    c.advance_ms(2000);
    assert_eq!(c.run(1, "DBSIZE"), ":300");
}

#[test]
fn corrupted_snapshot_keeps_the_old_data() {
    let mut c = pair("disabled", &["old"]);
    run_until_partly_received(&mut c);
    let at = c.wires[0].down.len() / 2;
    c.wires[0].down[at] ^= 0x55;
    for round in 0.. {
        assert!(round < 5000, "the corrupted snapshot is not discarded");
        step(&mut c);
        assert_eq!(query(&mut c, "GET old"), "1");
        if c.members[1].spills.is_empty() {
            break;
        }
    }
}

#[test]
fn failed_snapshot_write_keeps_the_old_data() {
    let mut c = pair("disabled", &["old"]);
    c.members[1].broken_disk = true;
    for _ in 0..500 {
        step(&mut c);
        assert_eq!(query(&mut c, "GET old"), "1");
    }
    c.members[1].broken_disk = false;
    c.advance_ms(6000);
    assert_eq!(c.run(1, "DBSIZE"), ":300");
}

#[test]
fn slow_disk_stops_reading_from_the_primary() {
    let mut c = Group::new(2);
    let big = "x".repeat(100_000);
    for i in 0..30 {
        c.run(0, &format!("SET big:{i} {big}"));
    }
    c.members[1].slow_disk = true;
    let id = c.members[1].world.connect();
    c.members[1].world.replies(id, "REPLICAOF h 7000");
    for round in 0.. {
        assert!(round < 30_000, "the whole snapshot is buffered in memory");
        step(&mut c);
        if c.members[1].held {
            break;
        }
    }
    let sync = c.members[1].world.node.repl.role.upstream().and_then(|up| up.sync());
    assert!(
        sync.expect("the sync is still running").received < 2 << 20,
        "the whole snapshot is buffered in memory"
    );
    c.members[1].slow_disk = false;
    c.members[1].release_disk();
    c.advance_ms(0);
    assert_eq!(c.run(1, "DBSIZE"), ":30");
}

#[test]
fn on_empty_db_uses_a_file_only_if_data_exists() {
    for (old, expected) in [(&[][..], false), (&["old"], true)] {
        let mut c = pair("on-empty-db", old);
        let mut used_file = false;
        for round in 0.. {
            assert!(round < 5000, "the snapshot is never loaded");
            step(&mut c);
            used_file |= !c.members[1].spills.is_empty();
            if query(&mut c, "DBSIZE") == ":300" {
                break;
            }
        }
        assert_eq!(used_file, expected, "{old:?}");
    }
}

#[test]
fn partly_loaded_data_is_never_served() {
    let mut c = pair("flush-before-load", &["old"]);
    query(&mut c, "CONFIG SET set-aside no");
    for round in 0.. {
        assert!(round < 5000, "the old data is never removed");
        step(&mut c);
        if query(&mut c, "GET old") == LOADING {
            break;
        }
    }
    c.cut(0);
    assert!(query(&mut c, "GET old").starts_with("-MASTERDOWN"));
    assert!(query(&mut c, "TANIST STATUS").contains("incomplete 1"), "sentinels must not elect it");
    assert!(query(&mut c, "TANIST RESTORE").starts_with("-"), "the group would copy its empty data");
    c.run_until_idle();
    c.advance_ms(2000);
    assert_eq!(c.field(1, "incomplete"), "0");
    assert_eq!((c.run(1, "GET old"), c.run(1, "DBSIZE")), ("(nil)".into(), ":300".into()));
}

#[test]
fn member_of_quorum_commit_keeps_its_data_until_the_snapshot_has_arrived() {
    let mut c = Group::new(2);
    assert_eq!(c.run(0, "CONFIG SET quorum-commit yes repl-backlog-size 16kb"), "OK");
    c.follow(1, 0);
    c.advance_ms(100);
    assert_eq!(c.run(0, "SET old 1"), "OK");
    c.run(1, "CONFIG SET repl-diskless-load flush-before-load");
    c.cut(0);
    // The primary's backlog no longer has the replica's position.
    let world = &mut c.members[0].world;
    let writer = world.connect();
    (0..3000).for_each(|i| _ = world.replies(writer, &format!("SET new{i} {}", "x".repeat(100))));
    c.members.iter_mut().for_each(|member| member.world.advance_ms(999));
    run_until_partly_received(&mut c);
    assert_eq!(query(&mut c, "GET old"), "1");
}

/// A replica that is loading stores no writes yet.
#[test]
fn replica_is_online_only_after_loading() {
    let mut c = pair("disabled", &[]);
    assert_eq!(query_node(&mut c, 0, "CONFIG SET min-replicas-to-write 1"), "OK");
    let mut before = 0;
    for round in 0.. {
        assert!(round < 5000, "the replica is never online");
        if !step(&mut c) {
            c.members[1].world.advance_ms(1000);
        }
        let online = query_node(&mut c, 0, "INFO replication").contains("state=online");
        let written = query_node(&mut c, 0, "SET k 1");
        if online {
            assert_eq!(written, "OK");
            break;
        }
        assert!(written.starts_with("-NOREPLICAS"), "{written}");
        before += 1;
    }
    assert!(before > 10, "{before}");
    assert_eq!(query(&mut c, "DBSIZE"), ":300");
}

/// Otherwise the script would continue on an empty dataset.
#[test]
fn suspended_script_delays_the_flush() {
    let mut c = pair("disabled", &["old"]);
    c.members[1].slow_state = true;
    for _ in 0..5000 {
        step(&mut c);
    }
    let waits = |c: &Group| c.members[1].world.node.repl.waits_to_flush();
    assert!(waits(&c), "all is received, and the state file is being written");
    let replica = &mut c.members[1].world;
    let (client, other) = (replica.connect(), replica.connect());

    assert!(
        replica.send(client, &[b"EVAL", b"while true do end", b"0"]).0.is_empty(),
        "the script is suspended"
    );
    c.members[1].slow_state = false;
    c.members[1].release_disk();
    step(&mut c);
    assert_eq!(c.members[1].world.node.data.total_keys(), 1);
    assert_eq!(c.members[1].world.run(other, "SCRIPT KILL"), "OK");
    c.members[1].world.advance_ms(1);
    c.run_until_idle();
    assert_eq!(c.run(1, "DBSIZE"), ":300");
}

#[test]
fn complete_snapshot_is_loaded_although_the_primary_fails() {
    let mut c = pair("disabled", &["old"]);
    c.members[1].slow_state = true;
    (0..5000).for_each(|_| _ = step(&mut c));
    assert!(c.members[1].world.node.repl.waits_to_flush());
    c.stop(0);
    c.members[1].slow_state = false;
    c.members[1].release_disk();
    c.run_until_idle();
    assert_eq!((c.run(1, "DBSIZE"), c.field(1, "link")), (":300".into(), "down".into()));
    assert_eq!(c.field(1, "newcomer"), "0", "sentinels may elect it");
}

#[test]
fn files_of_dropped_data_are_kept_only_if_the_next_primary_lacks_that_data() {
    for (next, is_kept) in [("h 7000", false), ("h 7002", true), ("NO ONE", true)] {
        let mut c = Group::new(3);
        c.fill(0, "old", 300);
        c.follow(1, 0);
        c.run(1, "CONFIG SET repl-diskless-load flush-before-load");
        c.members[1].world.node.repl.copy.needs_full_resync = true;
        c.cut(0);
        for round in 0.. {
            assert!(round < 5000, "the old data is never removed");
            if !step(&mut c) {
                c.members[1].world.advance_ms(1000);
            }
            if query(&mut c, "DBSIZE") == LOADING {
                break;
            }
        }
        c.cut(0);
        query(&mut c, &format!("REPLICAOF {next}"));
        c.advance_times(3, 1000);
        assert_eq!(c.run(1, "DBSIZE"), if is_kept { ":0" } else { ":300" });
        assert_eq!(c.members[1].kept_files.len(), usize::from(is_kept), "{next}");
    }
}
