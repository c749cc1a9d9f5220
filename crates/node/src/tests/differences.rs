//! D1 to D4: a node whose log has diverged copies only the keys that differ.

use super::set_aside::{diverged, send};
use super::*;

const DIFFERENCE: (u64, u64) = (1, 0);
const FULL: (u64, u64) = (0, 1);

/// Lets node 0 follow node 1, and compares their data. Returns the numbers of differences and of full resyncs.
fn rejoin(c: &mut Group) -> (u64, u64) {
    c.follow(0, 1);
    c.run(1, "INCR after");
    let (old, new) = (&c.members[0].world.node, &c.members[1].world.node);
    assert_eq!((old.digest(), old.log.end()), (new.digest(), new.log.end()));
    (new.stats.sync_difference, new.stats.sync_full)
}

/// Checks the rejoin after the former primary has run `lines`, and after the new one has.
fn assert_on_either_side(lines: &[&str], expected: (u64, u64)) {
    let shared = [
        "MSET a 1 b 2",
        "RPUSH list 2 1",
        "SADD set x",
        "GEOADD geo 1 1 x",
        "PFADD hll x",
        "HSET hash f 1",
        "XADD stream 1 f 1",
    ];
    for side in [0, 1] {
        let mut c = diverged(&shared, &["SET tail 1"]);
        send(&mut c, side, lines);
        assert_eq!(rejoin(&mut c), expected, "{:.80} on node {side}", lines.join(", "));
    }
}

#[test]
fn writes_to_keys_need_only_a_difference() {
    for lines in [
        "DEL a list",
        "RENAME a list",
        "EXPIRE a 100",
        "MOVE a 3",
        "COPY list copy DB 4",
        "SELECT 2,SET a 2",
        "SORT list STORE sorted",
        "GEORADIUS geo 1 1 5 km STOREDIST near",
        "ZUNIONSTORE b 2 set geo",
        "LMOVE list other LEFT LEFT",
        "PFCOUNT hll",
        "HEXPIRE hash 100 FIELDS 1 f",
        "XGROUP CREATE stream g 0,XREADGROUP GROUP g c STREAMS stream >",
        "MULTI,INCR a,PUBLISH news x,SPOP set,EXEC",
    ] {
        assert_on_either_side(&lines.split(',').collect::<Vec<_>>(), DIFFERENCE);
    }
}

#[test]
fn commands_without_keys_need_a_full_resync() {
    for line in ["FLUSHALL", "FLUSHDB", "SWAPDB 0 1", "FUNCTION FLUSH"] {
        assert_on_either_side(&[line], FULL);
    }
}

#[test]
fn fork_beyond_the_backlog_needs_a_full_resync() {
    let large = format!("SET large {}", "x".repeat(300_000));
    assert_on_either_side(&["CONFIG SET repl-backlog-size 16384", &large, "DEL a"], FULL);
    assert_on_either_side(&[&large, "DEL a"], DIFFERENCE);
}

#[test]
fn difference_beyond_a_limit_becomes_a_full_resync() {
    assert_on_either_side(&[&format!("SET {} 1", "k".repeat(70_000))], FULL);
    assert_eq!(rejoin(&mut diverged(&["SET a 1"], &["SETRANGE large 17000000 x"])), FULL);
}

#[test]
fn changes_outside_of_the_log_need_a_full_resync() {
    for side in [0, 1] {
        let mut c = diverged(&["SET a 1"], &["SET tail 1"]);
        c.members[side].world.node.repl.election.note_unlogged_change();
        assert_eq!(rejoin(&mut c), FULL);
    }
}

#[test]
fn primary_that_has_the_fork_from_a_file_sends_all_data() {
    let mut c = Group::new(3);
    c.follow(2, 0);
    send(&mut c, 0, &["SET a 1", "SAVE"]);
    c.run(0, "SET tail 1");
    let (file, w) = (c.members[0].dump.clone().unwrap(), &mut c.members[1].world);
    w.node.load_begin(w.now, None);
    w.node.load_bytes(w.now, &file).unwrap();
    w.node.load_end(w.now, &mut w.outs).unwrap();
    assert_eq!(
        c.members[1].world.node.log.lineage.previous().unwrap().0,
        c.members[0].world.node.log.lineage.current().id
    );
    assert_eq!(rejoin(&mut c), FULL);
}

#[test]
fn replica_that_an_operator_has_detached_gets_all_data_again() {
    let mut c = diverged(&["SET a 1"], &["SET tail 1"]);
    assert_eq!(rejoin(&mut c), DIFFERENCE);
    c.run(0, "REPLICAOF NO ONE");
    assert_eq!(rejoin(&mut c), (1, 1));
}

#[test]
fn long_tail_is_named_in_several_commands_and_other_keys_are_not_sent() {
    let many: String = (0..2_500).map(|i| format!(" k{i} 1")).collect();
    let mut c = diverged(&["SETRANGE large 500000 x"], &[&format!("MSET{many}")]);
    c.run(1, "CONFIG SET repl-diskless-sync-delay 5");
    assert_eq!(rejoin(&mut c), DIFFERENCE);
    assert!(c.members[1].world.node.stats.net_repl_out < 30_000);
}

#[test]
fn node_that_is_promoted_during_a_difference_has_its_old_data() {
    let mut c = diverged(&["MSET a 1 b 1"], &["INCR a"]);
    c.run(1, "DEL b");
    c.members[0].slow_set_aside = true;
    c.run(0, "REPLICAOF h 7001");
    assert_eq!(c.members[1].world.node.stats.sync_difference, 1);
    c.run(0, "REPLICAOF NO ONE");
    c.members[0].release_disk();
    assert_eq!(c.run(0, "MGET a b"), "[2 1]");
}

#[test]
fn write_to_a_replica_during_its_difference_causes_a_full_resync() {
    let mut c = diverged(&["MSET a 1 b 1"], &["INCR a", "CONFIG SET replica-read-only no"]);
    c.members[0].slow_set_aside = true;
    c.run(0, "REPLICAOF h 7001");
    assert_eq!(c.run(0, "INCR b"), ":2");
    c.members[0].slow_set_aside = false;
    c.members[0].release_disk();
    c.advance_times(2, 1_000);
    assert_eq!(c.run(0, "MGET a b"), "[1 1]");
}

#[test]
fn only_a_large_difference_waits_for_a_save_of_the_primary() {
    for (change, sent) in [("MOVE b 2", 1), ("SETRANGE b 9000000 x", 0)] {
        let mut c = diverged(&["MSET a 1 b 1 c 1"], &["INCR a", "SET tail 1"]);
        send(&mut c, 1, &["CONFIG SET rdb-key-save-delay 1000000", "BGSAVE", change]);
        c.run(0, "REPLICAOF h 7001");
        let new = &c.members[1].world.node;
        assert_eq!((new.stats.sync_difference, new.snapshot_running()), (sent, true));
        c.run(1, "SET b 2");
        c.advance_times(8, 1_000);
        assert_eq!(c.members[0].world.node.digest(), c.members[1].world.node.digest());
        assert_eq!(c.members[1].world.node.stats.sync_difference, 1);
        assert!(c.members[1].dump.is_some());
    }
}

#[test]
fn small_databases_cost_no_lookup_for_each_key_of_a_difference() {
    let fill: Vec<String> =
        (1..16).flat_map(|db| [format!("SELECT {db}"), format!("MSET k{db} 1 k0 1 other 1")]).collect();
    let mut c = diverged(&Vec::from_iter(fill.iter().map(String::as_str)), &["SELECT 3", "SET k999 1"]);
    let many: String = (0..1_000).map(|i| format!(" k{i} 2")).collect();
    send(&mut c, 1, &["SELECT 5", "DEL k5", "SELECT 0", &format!("MSET{many}")]);
    assert_eq!(rejoin(&mut c), DIFFERENCE);

    let (data, mut keys) = (&c.members[0].world.node.data, tanist_keyspace::KeySet::default());
    (0..1_000)
        .map(|i| format!("k{i}"))
        .for_each(|key| _ = keys.insert(key.as_bytes(), data.hash(key.as_bytes())));
    let search = keys.list().search();
    let lookups: usize =
        data.filled_databases().into_iter().map(|db| search.candidates(data.db(db)).len()).sum();
    assert_eq!(lookups, 1_000 + 2 * 15 - 1);
}
