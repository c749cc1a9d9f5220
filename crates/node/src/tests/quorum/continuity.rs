//! What the clients of an application see of a failover.

use super::*;

fn patient_group(millis: u32) -> Group {
    let mut c = group(3);
    assert_eq!(c.run(0, &format!("CONFIG SET quorum-commit-wait {millis}")), "OK");
    // A new primary first waits for connections.
    c.advance_times(30, 100);
    c
}

/// Sends a command to the primary on a new connection.
fn begin(c: &mut Group, line: &str) -> SessionId {
    let id = c.members[0].world.connect();
    c.members[0].world.raw(id, format!("{line}\r\n").as_bytes());
    c.run_until_idle();
    id
}

fn is_open(c: &Group, id: SessionId) -> bool {
    c.members[0].world.node.clients.sessions.get(id).is_some()
}

#[test]
fn primary_without_majority_disconnects_applications_but_not_operators() {
    let mut c = patient_group(2000);
    let early = ["GET a", "BLPOP list 0", "SUBSCRIBE news", "PUBLISH other x", "INFO"]
        .map(|line| begin(&mut c, line));
    freeze(&mut c, &[1, 2], true);
    begin(&mut c, "SET uncommitted 1");
    c.advance_times(28, 100);
    assert_eq!(early.map(|id| is_open(&c, id)), [false, false, false, false, true]);

    let late = ["SET a 1", "GET a", "PUBLISH news x", "SUBSCRIBE news"].map(|line| begin(&mut c, line));
    c.advance_times(5, 100);
    assert_eq!(late.map(|id| is_open(&c, id)), [true; 4]);
    c.advance_times(16, 100);
    assert_eq!(late.map(|id| is_open(&c, id)), [false; 4]);
    assert!(!c.run(0, "INFO errorstats").contains("NOQUORUM"));
    freeze(&mut c, &[1, 2], false);
    c.advance_ms(2_000);
    assert_eq!(c.run(0, "EXISTS a"), ":0");
}

#[test]
fn waiting_command_resumes_when_the_majority_returns() {
    let mut c = patient_group(60_000);
    freeze(&mut c, &[1, 2], true);
    c.advance_times(40, 100);
    let id = begin(&mut c, "SET a 1");
    let waits = |c: &Group| c.members[0].world.node.clients.sessions.get(id).unwrap().waiting.is_some();
    assert!(waits(&c));
    freeze(&mut c, &[1], false);
    c.advance_times(15, 100);
    assert!(!waits(&c));
}

#[test]
fn replicas_get_scripts_through_the_snapshot_and_the_log() {
    let mut c = Group::new(2);
    let early = c.run(0, "SCRIPT LOAD return(7)");
    c.follow(1, 0);
    let late = c.run(0, "SCRIPT LOAD return(8)");
    c.run(0, "EVAL return(1) 0");
    let end = c.end(0);
    for (sha, result) in [(&*early, ":7"), (&late, ":8"), ("930269f31393d0be681588b6ab08dccee7d6bb67", ":1")]
    {
        assert_eq!([0, 1].map(|i| c.run(i, &format!("EVALSHA {sha} 0"))), [result; 2]);
    }
    assert_eq!(c.end(0), end, "a script is logged once");

    begin(&mut c, "SCRIPT LOAD \"#!lua\\nreturn 9\"");
    let writer = "121982a2098f0a549345ef911e130b9242ec5d83";
    assert!(
        c.run(1, &format!("EVALSHA {writer} 0")).starts_with("-READONLY"),
        "its flags apply before it is compiled"
    );
    c.run(0, "SCRIPT FLUSH");
    assert!(c.run(1, &format!("EVALSHA {writer} 0")).starts_with("-NOSCRIPT"));
}

#[test]
fn script_load_replies_when_a_majority_has_the_script() {
    let mut c = group(3);
    freeze(&mut c, &[1, 2], true);
    let id = c.members[0].world.connect();
    assert!(c.members[0].world.replies(id, "SCRIPT LOAD return(1)").is_empty());
    c.run_until_idle();
    assert!(!c.members[0].replies.contains_key(&id));
    freeze(&mut c, &[2], false);
    c.run_until_idle();
    assert!(c.members[0].replies.contains_key(&id));
}
