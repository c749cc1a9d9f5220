//! Expiry of keys: lazy on access, active in slices, always logged.

use super::*;

#[test]
fn key_expires_exactly_at_its_ttl() {
    let (mut w, c) = World::new().with_client();
    w.record();
    w.run(c, "SET k v PX 100");
    w.now.wall_us += 99_999;
    assert_eq!(w.run(c, "PTTL k"), ":1");
    assert_eq!(w.run(c, "GET k"), "v");
    w.recorded();
    w.now.wall_us += 1;
    assert_eq!(w.run(c, "DBSIZE"), ":1");
    assert_eq!(w.run(c, "KEYS *"), "[]");
    assert!(w.recorded().is_empty());
    assert_eq!(w.run(c, "GET k"), "(nil)");
    assert_eq!(w.recorded(), ["UNLINK k"]);
    assert_eq!(w.run(c, "DBSIZE"), ":0");
    assert_eq!(w.node.stats.keys.expired_keys, 1);
}

#[test]
fn every_command_treats_expired_key_as_missing() {
    for (line, reply) in [
        ("EXISTS k", ":0"),
        ("TYPE k", "none"),
        ("TTL k", ":-2"),
        ("STRLEN k", ":0"),
        ("INCR k", ":1"),
        ("APPEND k x", ":1"),
        ("SETRANGE k 1 x", ":2"),
        ("SETNX k w", ":1"),
        ("SET k w XX", "(nil)"),
        ("SET k w IFEQ 5", "(nil)"),
        ("SET k w GET", "(nil)"),
        ("GETSET k w", "(nil)"),
        ("GETDEL k", "(nil)"),
        ("GETEX k", "(nil)"),
        ("DELIFEQ k 5", ":0"),
        ("MSETNX k 1 l 2", ":1"),
        ("MSETEX 1 k 1 XX", ":0"),
        ("EXPIRE k 10", ":0"),
        ("PERSIST k", ":0"),
        ("RENAME k l", "-ERR no such key"),
        ("RENAMENX other k", ":1"),
        ("COPY k l", ":0"),
        ("COPY other k", ":1"),
        ("MOVE k 1", ":0"),
        ("TOUCH k", ":0"),
        ("DEL k", ":0"),
        ("UNLINK k", ":0"),
        ("DUMP k", "(nil)"),
        ("OBJECT ENCODING k", "(nil)"),
        ("RANDOMKEY", "other"),
        ("MGET k", "[(nil)]"),
        ("LCS k other", ""),
        ("SORT k", "[]"),
    ] {
        let (mut w, c) = World::new().with_client();
        w.run(c, "SET other o");
        w.run(c, "SET k 5 PX 1");
        w.now.wall_us += 1000;
        assert_eq!(w.run(c, line), reply, "{line}");
    }
}

#[test]
fn overwriting_an_expired_key_clears_its_ttl() {
    for line in ["SET k w KEEPTTL", "APPEND k x", "INCR k", "MSETEX 1 k w KEEPTTL", "SET k w"] {
        let (mut w, c) = World::new().with_client();
        w.run(c, "SET k 5 PX 1");
        w.now.wall_us += 1000;
        w.run(c, line);
        assert_eq!(w.run(c, "TTL k"), ":-1", "{line}");
    }
}

#[test]
fn active_expiry_removes_all_expired_keys_in_slices() {
    let (mut w, c) = World::new().with_client();
    for i in 0..1000 {
        w.run(c, &format!("SET short{i} v PX {}", 1 + i % 50));
        w.run(c, &format!("SET long{i} v EX 1000"));
        w.run(c, &format!("SET plain{i} v"));
    }
    w.run(c, "SELECT 5");
    w.run(c, "SET elsewhere v PX 1");
    w.record();
    w.advance_ms(100);
    let first = w.recorded().len();
    assert!(first > 0 && first <= 401, "one slice is bounded: {first}");
    let mut ticks = 0;
    while w.node.stats.keys.expired_keys < 1001 {
        w.advance_ms(100);
        ticks += 1;
        assert!(ticks < 500, "only {} have been removed", w.node.stats.keys.expired_keys);
    }
    assert_eq!(w.run(c, "DBSIZE"), ":0");
    w.run(c, "SELECT 0");
    assert_eq!(w.run(c, "DBSIZE"), ":2000");
    assert!(w.node.memory.expiry.stale_percent > 0.0);
    assert_eq!(w.run(c, "EXISTS long7"), ":1");
}

#[test]
fn active_expiry_continues_at_once_if_keys_remain() {
    let (mut w, c) = World::new().with_client();
    for i in 0..1000 {
        w.run(c, &format!("SET k{i} v PX 1"));
    }
    w.advance_ms(100);
    assert!(w.node.next_deadline() <= w.now.mono, "the next slice is due at once");
    w.advance_times(50, 1);
    assert_eq!(w.run(c, "DBSIZE"), ":0");
    assert!(w.node.next_deadline() > w.now.mono);
    assert!(w.node.memory.expiry.cut_short > 0);
}

#[test]
fn lazyfree_lazy_expire_off_logs_del() {
    let (mut w, c) = World::configured(&[("lazyfree-lazy-expire", "no")]).with_client();
    w.run(c, "SET k v PX 1");
    w.record();
    w.advance_ms(200);
    assert_eq!(w.recorded(), ["SELECT 0", "DEL k"]);
}

#[test]
fn removal_of_key_expired_before_watch_keeps_exec() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run(a, "SET k v PX 1");
    w.now.wall_us += 1000;
    w.run(a, "WATCH k");
    w.run(b, "GET k");
    w.run(a, "MULTI");
    assert_eq!(w.run(a, "EXEC"), "[]");
    // If the key expires after `WATCH`, `EXEC` fails, whichever command removes it.
    for trigger in ["GET k", "DBSIZE"] {
        w.run(a, "SET k v PX 1");
        w.run(a, "WATCH k");
        w.now.wall_us += 1000;
        w.run(b, trigger);
        w.run(a, "MULTI");
        assert_eq!(w.run(a, "EXEC"), "(nil)", "{trigger}");
    }
}

#[test]
fn read_removes_no_expired_key_during_pause_write() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET k 1 PX 10");
    w.run(c, "CLIENT PAUSE 1000 WRITE");
    w.now.wall_us += 20_000;
    assert_eq!(w.run(c, "GET k"), "(nil)");
    assert_eq!(w.run(c, "EXISTS k"), ":0");
    assert!(w.run(c, "INFO stats").contains("expired_keys:0\r"));
    w.run(c, "CLIENT UNPAUSE");
    assert_eq!(w.run(c, "GET k"), "(nil)");
    assert!(w.run(c, "INFO stats").contains("expired_keys:1\r"));
}

#[test]
fn scan_and_randomkey_remove_expired_keys() {
    for (line, reply) in [("SCAN 0", "[0 [stays]]"), ("RANDOMKEY", "(nil)")] {
        let (mut w, c) = World::new().with_client();
        w.record();
        if line == "SCAN 0" {
            w.run(c, "SET stays 1");
        }
        w.run(c, "SET a 1 PX 5");
        w.run(c, "SET b 1 PX 5");
        w.now.wall_us += 5_000;
        w.recorded();
        assert_eq!(w.run(c, line), reply);
        let mut log = w.recorded();
        log.sort();
        assert_eq!(log, ["UNLINK a", "UNLINK b"], "{line}");
    }
}
