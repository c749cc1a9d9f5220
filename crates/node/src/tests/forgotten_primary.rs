//! Replicas that others take for the primary: balancers after a change of roles, and sentinels without a record (ID7, ID8).

use super::replication::{leader, promote_line};
use super::*;

fn hello(c: &mut Group, i: usize, config_epoch: u64) {
    let id = leader("1");
    c.run(i, &format!("PUBLISH __sentinel__:hello 10.0.0.9,8000,{id},4,g,10.0.0.1,7000,{config_epoch}"));
}

/// Returns a group in which sentinels have replaced node 0 by node 1.
fn switched(quorum_commit: &str) -> Group {
    let mut c = Group::replicated(2);
    assert_eq!(c.run(0, &format!("CONFIG SET quorum-commit {quorum_commit}")), "OK");
    c.advance_ms(1000);
    c.run(0, "SET a 1");
    hello(&mut c, 0, 0);
    for i in [0, 1] {
        c.run(i, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    }
    let promote = promote_line(&mut c, 1, 4);
    assert_eq!([c.run(1, &promote), c.run(0, "TANIST FOLLOW g 4 10.0.0.1 7001 -")], ["OK"; 2]);
    c.advance_ms(1000);
    c
}

/// Stops both nodes of that group, and starts node 0.
fn started_first(quorum_commit: &str) -> Group {
    let mut c = switched(quorum_commit);
    assert_eq!(c.run(0, "SAVE"), "OK");
    c.stop(0);
    c.stop(1);
    c.start(0, 2);
    c
}

fn is_closed_after(c: &mut Group, id: SessionId, line: &str) -> bool {
    let (reply, next) = c.members[0].world.raw(id, &encode(&[line]));
    assert!(reply.starts_with(b"-READONLY "), "{line}: {}", String::from_utf8_lossy(&reply));
    next == Next::Close
}

#[test]
fn client_that_reaches_a_former_primary_is_closed_after_its_first_write() {
    let mut c = switched("no");
    let [early, scripted] = [(); 2].map(|()| c.members[0].world.connect());
    c.advance_times(121, 1000);
    let late = c.members[0].world.connect();
    assert_eq!(c.members[0].world.run(early, "GET a"), "1");
    assert!(is_closed_after(&mut c, early, "SET a 2"));
    assert!(is_closed_after(&mut c, scripted, "EVAL return(redis.call('incr','a')) 0"));
    assert!(!is_closed_after(&mut c, late, "SET a 2"));

    c.stop(0);
    c.start(0, 2);
    let after_restart = c.members[0].world.connect();
    assert!(is_closed_after(&mut c, after_restart, "SET a 2"));
}

#[test]
fn former_primary_without_sentinels_keeps_such_a_client() {
    let mut c = Group::new(2);
    c.follow(0, 1);
    let id = c.members[0].world.connect();
    assert!(!is_closed_after(&mut c, id, "SET a 2"));
}

#[test]
fn replica_is_idle_while_neither_its_primary_nor_a_sentinel_with_a_record_replies() {
    let waits: [fn(&mut Group); 2] = [|c| hello(c, 0, 0), |c| c.advance_ms(3000)];
    for wait in waits {
        let mut c = started_first("yes");
        assert!(c.run(0, "ROLE").starts_with("[slave "));
        wait(&mut c);
        assert!(c.run(0, "ROLE").starts_with("[master "));
        assert_eq!([c.field(0, "role"), c.run(0, "PING")], ["idle", "PONG"]);
        assert!(
            c.run(0, "GET a")
                .starts_with("-MASTERDOWN This node restarted and waits for its last primary 10.0.0.1:7001")
        );
        assert!(c.run(0, "SET a 2").starts_with("-READONLY "));
        c.advance_times(90, 1000);
        assert_eq!(c.field(0, "role"), "idle", "it never resumes");

        hello(&mut c, 0, 4);
        hello(&mut c, 0, 0);
        assert_eq!([c.field(0, "role"), c.run(0, "GET a")], ["replica", "1"]);
    }
}

#[test]
fn idle_replica_continues_when_its_primary_returns() {
    let mut c = started_first("yes");
    c.advance_ms(3000);
    c.members[1].down = false;
    c.advance_times(3, 1000);
    assert_eq!([c.field(0, "role"), c.run(0, "GET a")], ["replica", "1"]);
}

#[test]
fn replica_without_quorum_commit_is_idle_only_while_a_sentinel_requests_it() {
    let mut c = started_first("no");
    hello(&mut c, 0, 0);
    c.advance_ms(3000);
    assert_eq!([c.field(0, "role"), c.run(0, "GET a")], ["replica", "1"]);
    assert_eq!([c.run(0, "TANIST IDLE"), c.field(0, "role")], ["OK", "idle"]);
    hello(&mut c, 0, 4);
    assert!(c.run(0, "ROLE").starts_with("[master "));
    c.advance_times(31, 1000);
    assert_eq!([c.field(0, "role"), c.run(0, "GET a")], ["replica", "1"]);
}

#[test]
fn replica_that_has_had_a_primary_is_not_kept_idle() {
    let mut c = switched("no");
    c.stop(1);
    c.advance_ms(1000);
    assert_eq!([c.run(0, "TANIST IDLE"), c.field(0, "role")], ["OK", "replica"]);
}

#[test]
fn partner_is_removed_on_request_or_after_an_hour_without_a_link() {
    let partners =
        |c: &Group, i: usize| c.members[i].world.node.repl.election.durable().contacts.partners.all().len();
    let mut c = switched("no");
    for i in [0, 1] {
        c.members[i].world.node.repl.note_tanist_sentinel();
        hello(&mut c, i, 4);
    }
    c.stop(1);
    c.advance_ms(3_700_000);
    hello(&mut c, 0, 4);
    assert_eq!(partners(&c, 0), 1, "a replica without a link keeps its primary");
    assert_eq!(c.run(0, "TANIST FORGET 10.0.0.1 7001"), "OK");
    assert_eq!(partners(&c, 0), 0);

    let mut c = switched("no");
    c.members[1].world.node.repl.note_tanist_sentinel();
    hello(&mut c, 1, 4);
    c.members[0].frozen = true;
    c.stop(0);
    for left in [1, 0] {
        c.advance_ms(2_000_000);
        hello(&mut c, 1, 4);
        assert_eq!(partners(&c, 1), left);
    }
}
