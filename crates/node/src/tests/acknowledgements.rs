//! When a replica acknowledges the log: at once if `WAIT` or a switchover needs it, else once per several
//! batches.

use super::*;

/// Returns a primary and a replica that has acknowledged everything.
fn pair() -> Group {
    let mut c = Group::replicated(2);
    c.run(0, "SET first 1");
    // Longer than the replica acknowledges promptly after a `GETACK`.
    c.advance_ms(2000);
    // And later than its periodic `REPLCONF ACK`.
    c.advance_ms(10);
    assert_eq!(unacknowledged(&mut c), 0);
    c
}

/// Returns how many bytes the replica has applied but not acknowledged.
fn unacknowledged(c: &mut Group) -> u64 {
    let end = c.end(0);
    assert_eq!(c.end(1), end, "the replica has applied the whole log");
    let role = c.run(0, "ROLE");
    let acknowledged =
        role.trim_end_matches(']').rsplit(' ').next().and_then(|word| word.parse::<u64>().ok());
    end - acknowledged.unwrap_or_else(|| panic!("no position in {role}"))
}

#[test]
fn batches_under_load_share_an_acknowledgement() {
    let mut c = pair();
    c.run(0, "SET a 1");
    assert_eq!(unacknowledged(&mut c), 0, "a single batch is acknowledged at once");
    c.fill(0, "more", 5);
    assert_ne!(unacknowledged(&mut c), 0, "later ones in quick succession are not");
    c.advance_ms(1);
    assert_eq!(unacknowledged(&mut c), 0, "acknowledged after a short delay, without further writes");
}

#[test]
fn every_batch_is_acknowledged_after_a_wait() {
    let mut c = pair();
    c.run(0, "SET a 1");
    assert_eq!(c.run(0, "WAIT 1 1000"), ":1");
    let id = c.members[0].world.connect();
    c.members[0].world.replies(id, "SET a 2");
    // The reply arrives without any time passing.
    assert!(c.members[0].world.replies(id, "WAIT 1 1000").is_empty());
    c.run_until_idle();
    assert_eq!(unacknowledged(&mut c), 0);
    c.fill(0, "more", 5);
    assert_eq!(unacknowledged(&mut c), 0, "prompt after a recent WAIT");
    c.advance_ms(2000);
    c.fill(0, "later", 5);
    assert_ne!(unacknowledged(&mut c), 0, "no recent WAIT");
}

#[test]
fn switchover_gets_prompt_acknowledgements() {
    let mut c = pair();
    c.fill(0, "a", 5);
    assert_ne!(unacknowledged(&mut c), 0);
    assert_eq!(c.run(0, "TANIST PAUSE g 1000 h 7001"), "OK");
    assert_eq!(unacknowledged(&mut c), 0, "acknowledged at once while writes are held");
}

#[test]
fn paused_replica_takes_part_in_a_failover() {
    let mut c = Group::replicated(2);
    assert_eq!(c.run(1, "CLIENT PAUSE 40000 WRITE"), "OK");
    let world = &mut c.members[1].world;
    let sentinel = world.connect();
    world.run(sentinel, "CLIENT SETNAME sentinel-1a2b3c4d-cmd");
    assert_eq!(world.replies(sentinel, "PUBLISH __sentinel__:hello x").len(), 1);
    assert_eq!(c.run(1, "PUBLISH news x"), "(none)", "other clients wait");
}
