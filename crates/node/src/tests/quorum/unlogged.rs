//! Only the log changes the data of a member (M3).

use super::*;

const UNREPLICATED: &str = "EVAL redis.set_repl(0);return(redis.call('set','k','local')) 0";

/// Returns a primary with the key `k` and a replica, without quorum commit.
fn pair() -> Group {
    let mut c = Group::replicated(2);
    c.run(0, "SET k shared");
    c
}

fn begin_quorum_commit(c: &mut Group) {
    c.run(0, "CONFIG SET quorum-commit yes");
    c.advance_times(3, 1_000);
    assert_eq!(members(c, 0), 2);
}

#[test]
fn member_that_restarted_with_an_older_snapshot_refuses_writes() {
    let mut c = pair();
    c.run(1, "SAVE");
    begin_quorum_commit(&mut c);
    (0..2).for_each(|i| c.stop(i));
    c.start_with(1, 2, |node| node.config.replica_read_only = false);
    assert!(c.run(1, "SET k local").starts_with("-READONLY"));
}

#[test]
fn replica_with_own_changes_becomes_a_member_by_a_full_resync() {
    let write = ["CONFIG SET replica-read-only no", "SET k local"];
    let evict =
        ["CONFIG SET replica-ignore-maxmemory no maxmemory-policy allkeys-random maxmemory 1", "GET k"];
    for (lines, restarts) in [(write, false), (write, true), (evict, false)] {
        let mut c = pair();
        lines.iter().for_each(|line| drop(c.run(1, line)));
        assert_ne!(c.run(1, "GET k"), "shared");
        if restarts {
            c.run(1, "SAVE");
            c.stop(1);
            c.start(1, 2);
        }
        begin_quorum_commit(&mut c);
        assert_eq!(c.run(1, "GET k"), "shared", "{lines:?} {restarts}");
    }
}

#[test]
fn snapshot_with_own_changes_is_not_continued_after_the_full_resync() {
    let mut c = pair();
    ["CONFIG SET replica-read-only no", "SET k local", "SAVE"].iter().for_each(|line| drop(c.run(1, line)));
    let changed = c.members[1].dump.clone();
    begin_quorum_commit(&mut c);
    c.stop(1);
    c.members[1].dump = changed;
    c.start(1, 2);
    c.advance_times(3, 1_000);
    assert_eq!(c.run(1, "GET k"), "shared");
}

#[test]
fn script_cannot_turn_replication_off() {
    let mut c = group(3);
    assert_eq!(c.run(0, UNREPLICATED), "OK");
    assert_eq!(c.run(1, "GET k"), "local");
}

#[test]
fn unreplicated_changes_of_the_founder_reach_all_members() {
    let mut c = pair();
    c.run(0, UNREPLICATED);
    assert_eq!(c.run(1, "GET k"), "shared");
    begin_quorum_commit(&mut c);
    assert_eq!(c.run(1, "GET k"), "local");
}

fn debug(c: &mut Group, node: usize, words: &str) {
    c.members[node].world.node.config.enable_debug_command = tanist_config::choice::ProtectedAction::Yes;
    let world = &mut c.members[node].world;
    let session = world.connect();
    world.replies(session, &format!("DEBUG {words}"));
}

#[test]
fn members_have_the_same_data_after_changes_by_debug() {
    for (node, words) in
        [(0, "POPULATE 5"), (1, "POPULATE 5"), (0, "REPLICATE DEL k"), (0, "LOADAOF"), (1, "LOADAOF")]
    {
        let mut c = pair();
        debug(&mut c, node, words);
        if words == "LOADAOF" {
            c.members[node].world.step(Input::FilesLoaded(Ok(())));
        }
        c.advance_times(3, 1_000);
        assert_ne!(c.run(0, "DBSIZE"), c.run(1, "DBSIZE"), "{words} on {node}");
        begin_quorum_commit(&mut c);
        assert_eq!(c.run(0, "DBSIZE"), c.run(1, "DBSIZE"), "{words} on {node}");
    }
}

#[test]
fn sole_member_refuses_changes_by_debug() {
    let mut c = Group::new(1);
    c.run(0, "CONFIG SET quorum-commit yes");
    c.advance_ms(1_000);
    debug(&mut c, 0, "POPULATE 5");
    assert_eq!((members(&mut c, 0), c.run(0, "DBSIZE")), (1, ":0".into()));
}

/// Returns three nodes, of which the last has copied the changes that this one has made outside of the log.
fn with_altered_copy(source: usize) -> Group {
    let mut c = Group::new(3);
    c.follow(1, 0);
    c.run(0, "SET k shared");
    c.run(source, "CONFIG SET replica-read-only no");
    c.run(source, if source == 0 { UNREPLICATED } else { "SET k local" });
    c.follow(2, source);
    assert_eq!(c.run(2, "GET k"), "local");
    c
}

#[test]
fn copy_of_a_writable_replica_becomes_a_member_by_a_full_resync() {
    for restarts in [false, true] {
        let mut c = with_altered_copy(1);
        c.follow(2, 0);
        if restarts {
            c.run(2, "SAVE");
            c.stop(2);
            c.start(2, 2);
            c.advance_times(2, 1_000);
        }
        assert_eq!(c.run(2, "GET k"), "local");
        c.run(0, "CONFIG SET quorum-commit yes");
        c.advance_times(5, 1_000);
        assert_eq!((members(&mut c, 0), c.run(2, "GET k")), (3, "shared".into()), "{restarts}");
    }
}

#[test]
fn copied_changes_of_the_founder_reach_all_members() {
    let mut c = with_altered_copy(0);
    c.run(2, "REPLICAOF NO ONE");
    (0..2).for_each(|i| c.follow(i, 2));
    assert_eq!(c.run(1, "GET k"), "shared");
    c.run(2, "CONFIG SET quorum-commit yes");
    c.advance_times(5, 1_000);
    assert_eq!((members(&mut c, 2), c.run(1, "GET k")), (3, "local".into()));
}
