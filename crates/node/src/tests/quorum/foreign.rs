//! Data from outside of the group does not replace that of its members (R8).

use super::*;

/// Replaces node 0 by an empty standalone node.
fn replace_primary(c: &mut Group) {
    while let Some(w) = c.wires.iter().position(|w| w.touches(0)) {
        c.cut(w);
    }
    let new = crate::PersistentState::fresh(&mut tanist_types::Rng::from_seed(9));
    c.members[0].world = Group::world(0, 2, new);
    c.advance_times(2, 1_000);
}

#[test]
fn member_copies_a_foreign_node_only_if_it_was_elected() {
    let mut c = group(3);
    c.run(0, "SET a 1");
    replace_primary(&mut c);
    c.run(1, "TANIST FOLLOW g 0 h 7000 -");
    c.advance_ms(1_000);
    assert_eq!((c.run(1, "EXISTS a"), c.field(1, "foreign-primary")), (":1".into(), "1".into()));
    let follow = format!("TANIST FOLLOW g 0 h 7000 {}", c.field(0, "node-id"));
    c.run(1, &follow);
    c.advance_ms(1_000);
    assert_eq!((c.run(1, "EXISTS a"), c.field(1, "foreign-primary")), (":0".into(), "0".into()));
}

#[test]
fn member_without_its_log_follows_a_foreign_node_only_on_request() {
    let mut c = group(3);
    c.stop(1);
    replace_primary(&mut c);
    c.start(1, 2);
    c.advance_ms(1_000);
    assert_eq!(c.field(1, "link"), "down");
    c.run(1, "REPLICAOF h 7000");
    c.advance_ms(1_000);
    assert_eq!(c.field(1, "link"), "down");
    c.run(1, "TANIST RESTORE FROM h 7000");
    c.advance_ms(1_000);
    assert_eq!(c.field(1, "link"), "up");
    c.run(1, "CLIENT KILL TYPE master");
    c.advance_ms(1_000);
    assert_eq!(c.field(1, "link"), "up", "it is no member any more");
}

#[test]
fn primary_that_lost_its_files_founds_no_second_group() {
    let mut c = group(3);
    replace_primary(&mut c);
    assert!(c.run(0, "CONFIG SET quorum-commit yes").starts_with("-NOQUORUM The members of a group"));
    assert_eq!(super::members(&mut c, 0), 0);
}

#[test]
fn node_is_a_newcomer_until_it_shares_its_log() {
    let mut c = Group::new(3);
    assert_eq!([0, 1, 2].map(|i| c.field(i, "newcomer")), ["1"; 3]);
    c.follow(1, 0);
    assert_eq!([0, 1, 2].map(|i| c.field(i, "newcomer")), ["0", "0", "1"]);
    c.run(0, "SAVE");
    c.stop(0);
    c.start(0, 2);
    assert_eq!(c.field(0, "newcomer"), "0");
}

#[test]
fn founder_without_replicas_is_a_newcomer_after_a_restart() {
    for (nodes, expected) in [(1, "1"), (2, "0")] {
        let mut c = group(nodes);
        c.run(0, "SAVE");
        c.stop(0);
        c.start(0, 2);
        assert_eq!(c.field(0, "newcomer"), expected);
    }
}

#[test]
fn former_member_gives_its_data_to_a_primary_that_has_lost_its_own() {
    let mut c = group(3);
    c.run(0, "CONFIG SET quorum-commit no");
    c.run(0, "SET k v");
    replace_primary(&mut c);
    c.advance_times(6, 500);
    assert_eq!([c.field(1, "link"), c.run(0, "GET k"), c.run(1, "GET k")], ["up", "v", "v"]);
}

/// Returns a pair without quorum commit whose replica has a key and a Tanist sentinel, after the primary lost its disk.
fn watched_replica_of_a_lost_disk(restarts: bool) -> Group {
    let mut c = Group::replicated(2);
    c.run(0, "SET a 1");
    let replica = &mut c.members[1].world;
    let sentinel = replica.connect();
    replica.replies(sentinel, "CLIENT SETNAME sentinel-1-cmd");
    replica.replies(sentinel, "TANIST STATUS");
    // A sentinel closes its connections to a replica that hangs.
    c.run(1, "CLIENT KILL TYPE normal");
    if restarts {
        c.run(1, "SAVE");
        c.stop(1);
    }
    replace_primary(&mut c);
    if restarts {
        c.start(1, 2);
        c.advance_ms(1_000);
    }
    // After its restart, no sentinel has reached the replica, so the primary copies the data back.
    let refuses = if restarts { "0" } else { "1" };
    assert_eq!((c.run(1, "EXISTS a"), c.field(1, "foreign-primary")), (":1".into(), refuses.into()));
    c
}

#[test]
fn watched_replica_copies_a_primary_that_lost_its_disk_only_on_request() {
    for (by_sentinel, restarts) in [(true, false), (false, false), (true, true), (false, true)] {
        let mut c = watched_replica_of_a_lost_disk(restarts);
        let follow = format!("TANIST FOLLOW g 0 h 7000 {}", c.field(0, "node-id"));
        c.run(1, if by_sentinel { &follow } else { "REPLICAOF h 7000" });
        c.advance_ms(1_000);
        assert_eq!((c.run(1, "EXISTS a") == ":1", c.field(1, "link")), (restarts, "up".into()));
    }
}

#[test]
fn primary_with_a_backup_waits_for_the_operator() {
    let mut c = group(3);
    fail_over(&mut c, 0, 4);
    ["SET a 1", "SAVE"].iter().for_each(|line| drop(c.run(0, line)));
    let backup = c.members[0].dump.clone();
    ["SET a 2", "SAVE"].iter().for_each(|line| drop(c.run(0, line)));
    (0..3).for_each(|i| c.stop(i));
    c.members[0].dump = backup;
    c.start(0, 2);
    c.advance_times(5, 1_000);
    assert_eq!(c.field(0, "role"), "idle");
    assert_eq!(c.run(0, "REPLICAOF NO ONE"), "OK");
    c.start(1, 2);
    c.advance_ms(1_000);
    assert_eq!(c.run(1, "GET a"), "1");
}

#[test]
fn members_do_not_copy_a_primary_with_an_old_copy_of_its_files() {
    let mut c = Group::new(3);
    ["CONFIG SET quorum-commit yes", "SAVE"].iter().for_each(|line| drop(c.run(0, line)));
    let copy = (c.members[0].states.clone(), c.members[0].dump.clone());
    (1..3).for_each(|i| c.follow(i, 0));
    c.advance_ms(1_000);
    c.run(0, "SET a 1");
    c.stop(0);
    (c.members[0].states, c.members[0].dump) = copy;
    c.start(0, 2);
    c.advance_times(5, 1_000);
    assert_eq!(c.field(0, "role"), "primary");
    assert_eq!((c.run(1, "EXISTS a"), c.field(1, "foreign-primary")), (":1".into(), "1".into()));
}
