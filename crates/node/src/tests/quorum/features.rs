//! Quorum commit with transactions, scripts, blocking commands, eviction and messages.
//!
//! Most groups here have leases: then a reply that waits does so for an entry, not for a confirmation of the primary.

use super::client::{Client, stall};
use super::*;

#[test]
fn transaction_and_script_are_committed_as_a_whole() {
    let mut c = leased_group();
    let client = Client::new(&mut c, &["MULTI", "SET x 1", "SET y 1"]);
    stall(&mut c);
    assert_eq!(client.send_held(&mut c, "EXEC"), "[OK OK]");
    let script = r#"EVAL "redis.call('incr', 'x') return redis.call('incr', 'y')" 0"#;
    assert_eq!(client.send_held(&mut c, script), ":2");
    // The other replica receives all but the end of the script's entry before an election.
    let wire = c.wires.iter_mut().find(|wire| wire.touches(2)).unwrap();
    wire.down.truncate(wire.down.windows(4).rposition(|word| word == b"EXEC").unwrap());
    freeze(&mut c, &[2], false);
    c.run_until_idle();
    assert_eq!(c.run(2, "MGET x y"), "[1 1]");
}

#[test]
fn failures_that_reveal_a_change_wait_for_it() {
    let mut c = leased_group();
    let client = Client::new(&mut c, &["WATCH x", "MULTI", "GET a"]);
    stall(&mut c);
    for (change, line, reply) in
        [("SET x 1", "EXEC", "nil"), ("SET y 1", "SETNX y 2", ":0"), ("SET z 1", "LLEN z", "-WRONGTYPE")]
    {
        c.run(0, change);
        assert!(client.send_held(&mut c, line).contains(reply), "{line}");
    }
}

#[test]
fn writes_that_change_no_value_wait_too() {
    let mut c = leased_group();
    let client = Client::new(&mut c, &["XADD s 1-1 f v", "XGROUP CREATE s g 0"]);
    stall(&mut c);
    assert!(client.send_held(&mut c, "XREADGROUP GROUP g c STREAMS s >").contains("1-1"));
    assert_eq!(c.run(0, "XACK s g 1-1"), "(none)");
    assert_eq!(client.send_held(&mut c, "XPENDING s g - + 1"), "[]");
}

#[test]
fn scripts_that_only_read_need_a_confirmation() {
    let mut c = group(3);
    let client = Client::new(&mut c, &["SET a 1"]);
    stall(&mut c);
    let declared = r##"EVAL "#!lua flags=no-writes\nreturn redis.call('get', 'a')" 0"##;
    let suspended = r#"EVAL_RO "for i = 1, 5000 do redis.call('ping') end return redis.call('get', 'a')" 0"#;
    for script in [declared, suspended] {
        assert_eq!(client.send_held(&mut c, script), "1");
    }
}

#[test]
fn fence_waits_for_the_end_of_a_script() {
    let mut c = group(3);
    let world = &mut c.members[0].world;
    let (client, sentinel) = (world.connect(), world.connect());
    let script =
        "redis.call('set', 'x', 1) for i = 1, 5000 do redis.call('ping') end redis.call('set', 'y', 1)";
    world.raw(client, format!("EVAL \"{script}\" 0\r\n").as_bytes());
    assert!(world.node.scripting.is_suspended());
    world.replies(sentinel, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    c.run_until_idle();
    assert_eq!(c.run(1, "MGET x y"), "[1 1]");
}

#[test]
fn blocked_client_gets_an_element_when_the_pop_is_committed() {
    for name in ["worker", "sentinel-worker"] {
        let mut c = leased_group();
        let client = Client::new(&mut c, &[&format!("CLIENT SETNAME {name}"), "BLPOP jobs 0"]);
        stall(&mut c);
        c.run(0, "RPUSH jobs one");
        assert_eq!(client.received_after_commit(&mut c), ["[jobs one]"]);
    }
}

#[test]
fn timeout_of_a_blocked_client_needs_a_confirmation() {
    let mut c = group(3);
    stall(&mut c);
    let client = Client::new(&mut c, &["BLPOP jobs 0.01"]);
    c.advance_ms(20);
    assert_eq!(client.received_after_commit(&mut c).len(), 1);
}

#[test]
fn only_the_primary_evicts_and_readers_wait_for_it() {
    let mut c = leased_group();
    let limit = "CONFIG SET maxmemory 1 maxmemory-policy allkeys-random replica-ignore-maxmemory no";
    assert_eq!((c.run(1, limit), c.run(1, "GET a")), ("OK".into(), "1".into()));
    stall(&mut c);
    c.run(0, limit);
    assert_eq!(Client::new(&mut c, &[]).send_held(&mut c, "EXISTS a"), ":0");
}

#[test]
fn messages_events_and_invalidations_follow_their_entries() {
    for (setup, change, expected) in [
        (&["SUBSCRIBE news"][..], "PUBLISH news hello", "hello"),
        (&["CONFIG SET notify-keyspace-events KA", "SUBSCRIBE __keyspace@0__:a"], "SET a 2", "set"),
        (&["HELLO 3", "CLIENT TRACKING ON", "GET a"], "SET a 2", "invalidate"),
    ] {
        let mut c = leased_group();
        let client = Client::new(&mut c, setup);
        stall(&mut c);
        c.run(0, change);
        assert!(client.received_after_commit(&mut c).concat().contains(expected), "{setup:?}");
    }
}

/// Otherwise the client would cache the old value for good.
#[test]
fn invalidation_does_not_overtake_a_held_reply() {
    let mut c = group(3);
    let client = Client::new(&mut c, &["SET a 1", "HELLO 3", "CLIENT TRACKING ON"]);
    stall(&mut c);
    client.send(&mut c, "GET a");
    c.run(0, "SET a 2");
    let received = client.received_after_commit(&mut c);
    assert!(received[0] == "1" && received[1].contains("invalidate"), "{received:?}");
}

#[test]
fn failing_disk_releases_nothing_without_the_majority() {
    let mut c = leased_group();
    let client = Client::new(&mut c, &["SUBSCRIBE news"]);
    let world = &mut c.members[0].world;
    world.node.log.file.pretend_complete();
    world.step(Input::FileFailed("no space".into()));
    stall(&mut c);
    c.run(0, "PUBLISH news hello");
    assert_eq!(client.received_after_commit(&mut c).len(), 1);
}

#[test]
fn members_refuse_changes_outside_of_the_log() {
    let mut c = group(3);
    c.members[0].world.node.config.enable_debug_command = tanist_config::choice::ProtectedAction::Yes;
    for line in [
        "DEBUG RELOAD NOSAVE",
        "DEBUG LOADAOF",
        "DEBUG POPULATE 1",
        "DEBUG REPLICATE DEL a",
        "DEBUG CHANGE-REPL-ID",
    ] {
        assert!(c.run(0, line).starts_with("-ERR This node is a member"), "{line}");
    }
    c.run(1, "CONFIG SET replica-read-only no");
    assert!(c.run(1, "SET a 1").starts_with("-READONLY"));
    let take_over = format!("PSYNC {} 1 FAILOVER", c.field(1, "replid"));
    assert!(c.run(1, &take_over).starts_with("-ERR This node is a member"));
}

#[test]
fn messages_of_a_suspended_script_wait_for_its_commit() {
    let mut c = leased_group();
    let (listener, writer) = (Client::new(&mut c, &["SUBSCRIBE news"]), Client::new(&mut c, &[]));
    stall(&mut c);
    let script = "redis.call('publish', 'news', 'stored') for i = 1, 5000 do redis.call('ping') end";
    writer.send(&mut c, &format!("EVAL \"{script}\" 0"));
    assert_eq!(listener.received_after_commit(&mut c), ["[message news stored]"]);
}

#[test]
fn commands_without_keys_reveal_no_uncommitted_change() {
    let mut c = leased_group();
    c.members[0].world.node.config.enable_debug_command = tanist_config::choice::ProtectedAction::Yes;
    let client = Client::new(&mut c, &[]);
    stall(&mut c);
    for line in ["FUNCTION LIST", "DEBUG DIGEST", "DEBUG OBJECT a", "SLOWLOG GET", "COMMANDLOG GET 1 slow"] {
        c.run(0, "SET a 2");
        assert_eq!(c.run(0, "DEBUG SLEEP 0"), "OK");
        assert!(!client.send_held(&mut c, line).is_empty());
    }
}

#[test]
fn end_of_quorum_commit_acknowledges_only_committed_writes() {
    let mut c = group(3);
    let (writer, operator) = (Client::new(&mut c, &[]), Client::new(&mut c, &[]));
    stall(&mut c);
    writer.send(&mut c, "SET a 1");
    assert_eq!(operator.send_held(&mut c, "CONFIG SET quorum-commit no"), "OK");
    assert_eq!(writer.received(&mut c), ["OK"]);

    let mut c = group(3);
    let (writer, operator) = (Client::new(&mut c, &[]), Client::new(&mut c, &[]));
    stall(&mut c);
    writer.send(&mut c, "SET a 1");
    operator.send(&mut c, "CONFIG SET quorum-commit no");
    c.advance_ms(1_000);
    assert_eq!((operator.received(&mut c), writer.received(&mut c)), (vec!["OK".to_owned()], Vec::new()));
    assert!(c.members[0].world.node.clients.sessions.get(writer.0).is_none());
}

#[test]
fn repeated_xadd_waits_for_the_first_one_and_finds_it_after_a_failover() {
    const ADD: &str = "XADD s IDMP producer order-1 * f v";
    let mut c = leased_group();
    let client = Client::new(&mut c, &[]);
    stall(&mut c);
    assert_eq!(c.run(0, ADD), "(none)");
    let id = client.send_held(&mut c, ADD);
    freeze(&mut c, &[1, 2], false);
    c.run_until_idle();
    freeze(&mut c, &[0], true);
    c.advance_ms(2_000);
    for i in [1, 2] {
        c.run(i, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    }
    let promote = promote_line(&mut c, 1, 4);
    assert_eq!((c.run(1, &promote), c.run(2, "TANIST FOLLOW g 4 h 7001 -")), ("OK".into(), "OK".into()));
    assert_eq!((c.run(1, ADD), c.run(1, "XLEN s")), (id, ":1".into()));
}
