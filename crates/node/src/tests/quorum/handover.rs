//! A primary requests a switchover before it shuts down, and if it was elected despite `replica-priority 0`.

use super::client::Client;
use super::*;

/// Returns a group, and the connection on which a sentinel receives the state of its primary.
fn watched_group() -> (Group, Client) {
    let mut c = group(3);
    let sentinel = Client::new(&mut c, &["TANIST STATUS", "SUBSCRIBE __tanist__:state"]);
    (c, sentinel)
}

/// Whether the shutdown of node 0 has come as far as its snapshot after a short time.
fn has_saved(c: &mut Group) -> bool {
    c.advance_ms(100);
    c.members[0].dump.is_some()
}

#[test]
fn primary_serves_until_its_successor_is_promoted() {
    let (mut c, sentinel) = watched_group();
    let operator = Client::new(&mut c, &["SHUTDOWN SAVE"]);
    assert!(sentinel.received(&mut c).concat().contains("event=handover"));
    assert_eq!((c.field(0, "handover"), c.run(0, "SET a 1")), ("1".into(), "OK".into()));
    c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    assert!(!has_saved(&mut c), "the election may need its reply again");
    assert!(c.members[0].world.node.clients.sessions.get(operator.0).is_some(), "the save can still fail");
    fail_over(&mut c, 1, 4);
    assert!(has_saved(&mut c));
    assert_eq!(c.run(1, "GET a"), "1");
}

#[test]
fn shutdown_continues_if_no_switchover_comes() {
    let reasons: [fn(&mut Group, Client); 4] = [
        |c, _| (0..3).for_each(|_| c.advance_ms(1_000)),
        |c, _| drop(c.run(0, "SHUTDOWN NOW")),
        |c, _| (1..3).for_each(|i| c.stop(i)),
        |c, sentinel| {
            c.members[0].world.step(Input::Closed(sentinel.0));
        },
    ];
    for (i, reason) in reasons.into_iter().enumerate() {
        let (mut c, sentinel) = watched_group();
        c.advance_times(3, 1_000);
        c.run(0, "SHUTDOWN SAVE");
        assert!(!has_saved(&mut c));
        reason(&mut c, sentinel);
        assert!(has_saved(&mut c), "reason {i}");
    }
}

#[test]
fn primary_without_quorum_commit_requests_no_switchover() {
    let (mut c, _) = watched_group();
    c.run(0, "CONFIG SET quorum-commit no");
    c.run(0, "SHUTDOWN SAVE");
    assert!(has_saved(&mut c));
}

#[test]
fn abort_withdraws_the_request() {
    let (mut c, _) = watched_group();
    c.run(0, "SHUTDOWN SAVE");
    assert_eq!((c.run(0, "SHUTDOWN ABORT"), c.field(0, "handover")), ("OK".into(), "0".into()));
}

#[test]
fn member_that_shuts_down_is_not_promoted() {
    let mut c = group(3);
    c.run(1, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    let promote = promote_line(&mut c, 1, 4);
    c.run(1, "SHUTDOWN SAVE");
    assert_eq!(c.run(1, &promote), "-ERR this node is shutting down");
}

/// S3
#[test]
fn node_elected_despite_priority_zero_requests_a_switchover() {
    let mut c = group(3);
    (0..2).for_each(|i| drop(c.run(i, "CONFIG SET replica-priority 0")));
    assert_eq!(c.field(0, "handover"), "0", "an operator has made it the primary");
    fail_over(&mut c, 1, 4);
    assert_eq!(c.field(1, "handover"), "1");
    c.run(1, "CONFIG SET replica-priority 1");
    assert_eq!(c.field(1, "handover"), "0");
}
