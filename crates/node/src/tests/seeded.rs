//! Groups that begin with the snapshot of another server, and so with its replication id and epochs.

use super::replication::{in_database_3, leader, promote_line};
use super::*;

/// Returns a snapshot of a group in epoch 5. Its log continues in database 3.
fn snapshot() -> Vec<u8> {
    let mut c = Group::replicated(2);
    elect(&mut c, 0, 5);
    assert_eq!([in_database_3(&mut c, 0, "SET a old"), c.run(0, "SAVE")], ["OK"; 2]);
    c.members[0].dump.clone().expect("a snapshot")
}

/// Starts node `i` with this snapshot and without a state file; as a replica of node 0, unless it is that one.
fn start(c: &mut Group, i: usize, snapshot: &[u8]) {
    let fresh = crate::PersistentState::fresh(&mut tanist_types::Rng::from_seed(50 + i as u64));
    (c.members[i].states, c.members[i].dump) = (vec![crate::encode_state(&fresh)], Some(snapshot.to_vec()));
    let primary = (i > 0).then(|| tanist_config::PrimaryAddr { host: "h".into(), port: 7000 });
    c.start_with(i, 7, |node| node.config.replicaof = primary);
    c.advance_ms(100);
}

fn elect(c: &mut Group, primary: usize, epoch: u64) {
    let nodes = 0..c.members.len();
    nodes.clone().for_each(|i| _ = c.run(i, &format!("TANIST FENCE g {epoch} {} 0", leader("1"))));
    let promotion = promote_line(c, primary, epoch);
    assert_eq!(c.run(primary, &promotion), "OK");
    for i in nodes.filter(|i| *i != primary) {
        assert_eq!(c.run(i, &format!("TANIST FOLLOW g {epoch} h {} -", 7000 + primary)), "OK");
    }
    c.advance_ms(100);
}

fn assert_same_log(c: &mut Group, epoch: &str) {
    let id = c.field(0, "replid");
    for i in 0..c.members.len() {
        assert_eq!([c.field(i, "replid"), c.field(i, "last-epoch")], [&*id, epoch], "node {i}");
    }
}

#[test]
fn replica_with_the_same_snapshot_continues_under_the_id_and_epoch_of_its_primary() {
    let (mut c, snapshot) = (Group::new(2), snapshot());
    start(&mut c, 0, &snapshot);
    assert_eq!(c.run(0, "SET a new"), "OK");
    start(&mut c, 1, &snapshot);
    assert!(c.run(0, "INFO stats").contains("sync_full:0"));
    assert_same_log(&mut c, "0");
    elect(&mut c, 1, 1);
    assert_same_log(&mut c, "1");
}

#[test]
fn snapshot_keeps_the_lower_epoch_and_gives_no_vote_after_a_crash() {
    for crashes in 0..2 {
        let (mut c, snapshot) = (Group::new(2), snapshot());
        (0..2).for_each(|i| start(&mut c, i, &snapshot));
        assert_eq!(c.run(0, "SET a new"), "OK");
        (0..2).for_each(|i| c.stop(i));
        c.start(crashes, 8);
        assert_eq!([c.field(crashes, "last-epoch"), c.field(crashes, "voting")], ["0"; 2], "node {crashes}");
    }
}

#[test]
fn first_write_selects_its_database() {
    let mut c = Group::new(1);
    start(&mut c, 0, &snapshot());
    assert_eq!(c.members[0].world.node.log.selected, None);
}

/// As after a failover of the Redis primary that node 0 follows, or a start from an append-only file.
#[test]
fn replica_does_not_continue_across_an_id_without_a_marker() {
    let mut c = Group::replicated(2);
    c.fill(0, "a", 3);
    let id = tanist_types::ReplId::random(&mut tanist_types::Rng::from_seed(9));
    c.members[0].world.node.log.begin_segment(id, tanist_types::Epoch::ZERO);
    c.cut(0);
    c.fill(0, "b", 3);
    c.advance_times(3, 1_000);
    assert_eq!(c.run(1, "DBSIZE"), ":6");
    assert_same_log(&mut c, "0");
}

#[test]
fn replica_with_a_snapshot_of_its_own_group_gets_the_epoch_back() {
    let mut c = Group::replicated(2);
    elect(&mut c, 0, 5);
    c.fill(0, "a", 3);
    assert_eq!(c.run(0, "SAVE"), "OK");
    let snapshot = c.members[0].dump.clone().expect("a snapshot");
    c.stop(1);
    // The state file of a process that has loaded the snapshot, but never reached the primary.
    let mut state = crate::PersistentState::fresh(&mut tanist_types::Rng::from_seed(51));
    state.log.lineage = c.members[0].world.node.log.lineage.clone();
    (c.members[1].states, c.members[1].dump) = (vec![crate::encode_state(&state)], Some(snapshot));
    c.start(1, 8);
    assert_eq!(c.field(1, "last-epoch"), "0");
    c.follow(1, 0);
    c.advance_times(3, 1_000);
    assert_same_log(&mut c, "5");
}

/// A replica applies the stream of a new primary while its state file is still being written.
#[test]
fn files_that_are_ahead_of_the_state_file_keep_their_epoch_through_several_crashes() {
    let mut c = Group::replicated(2);
    elect(&mut c, 0, 4);
    assert!(c.run(1, &format!("TANIST FENCE g 5 {} 0", leader("1"))).contains("promised-epoch 5"));
    let earlier = c.members[1].states.clone();
    elect(&mut c, 0, 6);
    c.fill(0, "a", 3);
    assert_eq!(c.run(1, "SAVE"), "OK");
    (0..2).for_each(|i| c.stop(i));
    c.members[1].states = earlier;
    for seed in 8..11 {
        c.start(1, seed);
        c.advance_ms(100);
        assert_eq!(c.field(1, "last-epoch"), "6");
        c.stop(1);
    }
}

/// Valkey keeps the snapshot of a full resync as the base file, and leaves parts of the log out of the later files.
#[test]
fn commands_of_another_server_do_not_continue_the_position_of_its_base_file() {
    let mut c = Group::replicated(2);
    assert_eq!([c.run(0, "SET n 1"), c.run(0, "SAVE")], ["OK"; 2]);
    let (id, base) = (c.field(0, "replid"), c.members[0].dump.clone().expect("a snapshot"));
    let incr = "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n";
    for (commands, keeps_id) in [("", true), (incr, false), (&format!("#TS:1\r\n{incr}"), false)] {
        let mut w = World::with(ServerConfig { appendonly: true, ..ServerConfig::of_redis() });
        w.node.load_files_begin(0, w.now, &mut w.outs);
        for (file, is_last) in [(&base[..], false), (commands.as_bytes(), true)] {
            w.node.load_file_bytes(w.now, file, &mut w.outs).expect("a valid file");
            w.node.load_file_end(w.now, is_last, &mut w.outs).expect("a whole file");
        }
        assert_eq!(w.node.log.lineage.current().id.to_string() == id, keeps_id);
    }
}

/// Redis appends to the last file, or to a new one.
#[test]
fn commands_after_the_last_block_continue_only_the_log_of_a_primary() {
    let mut c = Group::replicated(2);
    assert_eq!([c.run(0, "SET n 1"), c.run(0, "SAVE")], ["OK"; 2]);
    let (id, base) = (c.field(0, "replid"), c.members[0].dump.clone().expect("a snapshot"));
    let incr = b"*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n";
    let mut block = Vec::new();
    tanist_aof::begin_block(incr.len(), 0, &mut block);
    block.extend(incr);
    tanist_aof::seal_block(&mut block);
    let own = [tanist_aof::FIRST_LINE, &block].concat();
    for (files, is_replica, keeps_id) in [
        (vec![own.clone()], true, true),
        (vec![[&own[..], incr].concat()], true, false),
        (vec![own.clone(), incr.to_vec()], true, false),
        (vec![[&own[..], incr].concat()], false, true),
    ] {
        let replicaof = is_replica.then(|| tanist_config::PrimaryAddr { host: "h".into(), port: 7000 });
        let mut w = World::with(ServerConfig { appendonly: true, replicaof, ..ServerConfig::of_redis() });
        w.node.load_files_begin(0, w.now, &mut w.outs);
        for file in [&base].into_iter().chain(&files) {
            w.node.load_file_bytes(w.now, file, &mut w.outs).expect("a valid file");
            w.node.load_file_end(w.now, false, &mut w.outs).expect("a whole file");
        }
        assert_eq!(w.node.log.lineage.current().id.to_string() == id, keeps_id);
    }
}
