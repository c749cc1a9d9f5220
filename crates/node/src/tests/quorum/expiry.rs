//! Q3: expired data that a client has found missing does not return with a primary whose clock is behind.

use super::client::{Client, NOTHING, stall};
use super::*;

/// Returns a group in which the key `x`, and the field `f` of the hashes `h` and `only`, have expired by the clock of the
/// primary, but not by that of the replicas. The client has sent `before` in time.
fn expired(before: &[&str]) -> (Group, Client) {
    let mut c = leased_group();
    let data =
        ["SET x 1 EX 50", "HSET h g 2", "HSETEX h EX 50 FIELDS 1 f 1", "HSETEX only EX 50 FIELDS 1 f 1"];
    let client = Client::new(&mut c, &[&data, &["RPUSH names h"][..], before].concat());
    c.members[0].world.node.debug.active_expire = false;
    c.members[0].world.now.wall_us += 60_000_000;
    (c, client)
}

#[test]
fn reply_is_the_same_after_a_failover() {
    for (line, reply) in [
        ("EXISTS x", ":0"),
        ("KEYS x", "[]"),
        ("SCAN 0 MATCH x COUNT 100", "[0 []]"),
        ("MEMORY USAGE x", "(nil)"),
        ("HGET h f", "(nil)"),
        ("HMGET h g f f", "[2 (nil) (nil)]"),
        ("HEXISTS h f", ":0"),
        ("HSTRLEN h f", ":0"),
        ("HGETALL h", "[g 2]"),
        ("HKEYS h", "[g]"),
        ("HVALS h", "[2]"),
        ("HSCAN h 0", "[0 [g 2]]"),
        ("HRANDFIELD h 5", "[g]"),
        ("HRANDFIELD only", "(nil)"),
        ("HRANDFIELD only -2", "[]"),
        ("HTTL h FIELDS 1 f", "[:-2]"),
        ("HDEL h f", ":0"),
        ("HPERSIST h FIELDS 1 f", "[:-2]"),
        ("HEXPIRE h 100 FIELDS 1 f", "[:-2]"),
        ("HGETEX h PERSIST FIELDS 1 f", "[(nil)]"),
        ("HGETDEL h FIELDS 1 f", "[(nil)]"),
        ("HSETEX h FXX FIELDS 1 f 3", ":0"),
        ("SORT_RO names BY nosort GET *->f", "[(nil)]"),
        ("EVAL_RO return(redis.call(unpack(ARGV))) 0 HEXISTS h f", ":0"),
    ] {
        let (mut c, client) = expired(&[]);
        stall(&mut c);
        assert_eq!(client.send_held(&mut c, line), reply, "{line}");
        freeze(&mut c, &[1, 2], false);
        // Ends the leases.
        c.run(0, "TANIST PAUSE g 5000");
        fail_over(&mut c, 1, 4);
        assert_eq!(c.run(1, line), reply, "{line} on the next primary");
    }
}

#[test]
fn read_of_a_live_field_does_not_wait() {
    let (mut c, client) = expired(&[]);
    stall(&mut c);
    assert_eq!(client.send(&mut c, "HGET h g"), ["2"]);
}

#[test]
fn all_expired_fields_of_a_large_hash_are_removed() {
    let fields: String = (0..1_000).map(|i| format!(" f{i} v")).collect();
    let (mut c, client) = expired(&[&format!("HSETEX h EX 50 FIELDS 1000{fields}")]);
    assert_eq!(client.send(&mut c, "HKEYS h"), ["[g]"]);
    assert_eq!(c.run(1, "HLEN h"), ":1");
}

#[test]
fn write_follows_the_removal_of_the_field_that_it_replaces() {
    let (mut c, client) = expired(&[]);
    assert_eq!(client.send(&mut c, "HINCRBY only f 5"), [":5"]);
    assert_eq!((c.run(1, "HGET only f"), c.run(1, "HTTL only FIELDS 1 f")), ("5".into(), "[:-1]".into()));
}

#[test]
fn key_that_fails_a_transaction_is_removed() {
    let (mut c, client) = expired(&["WATCH x", "SELECT 1", "MULTI", "GET a"]);
    stall(&mut c);
    assert!(client.send_held(&mut c, "EXEC").contains("nil"));
    assert_eq!(c.run(1, "EXISTS x"), ":0");
}

#[test]
fn read_removes_the_key_while_clients_are_paused() {
    let (mut c, client) = expired(&["CLIENT PAUSE 5000 WRITE"]);
    stall(&mut c);
    assert_eq!(client.send_held(&mut c, "EXISTS x"), ":0");
    assert_eq!(c.run(1, "EXISTS x"), ":0");
}

#[test]
fn read_does_not_extend_the_log_during_a_switchover() {
    let (mut c, client) = expired(&[]);
    c.run(0, "TANIST PAUSE g 5000");
    let end = c.field(0, "offset");
    assert_eq!(client.send(&mut c, "EXISTS x"), NOTHING);
    assert_eq!(c.field(0, "offset"), end);
}
