//! Idle times and access frequencies of keys.

use super::*;

const PAYLOAD: &[u8] = b"\x00\x05hello\x0a\x00\x63\x72\xdf\x76\x65\x34\x20\x0a";

fn restore(w: &mut World, c: SessionId, word: &[u8], number: &[u8]) {
    assert_eq!(w.send(c, &[b"RESTORE", b"k", b"0", PAYLOAD, b"REPLACE", word, number]).0, b"+OK\r\n");
}

#[test]
fn object_idletime_counts_from_the_last_access() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET k v");
    w.advance_ms(10_000);
    assert_eq!(w.run(c, "OBJECT IDLETIME k"), ":10");
    // Metadata commands do not count as access.
    for line in ["TTL k", "TYPE k", "EXISTS k", "OBJECT ENCODING k"] {
        w.run(c, line);
        assert_eq!(w.run(c, "OBJECT IDLETIME k"), ":10", "{line}");
    }
    for line in ["GET k", "TOUCH k", "APPEND k x", "EXPIRE k 100", "STRLEN k", "MGET k", "SETNX k v"] {
        w.advance_ms(10_000);
        w.run(c, line);
        assert_eq!(w.run(c, "OBJECT IDLETIME k"), ":0", "{line}");
    }
    restore(&mut w, c, b"IDLETIME", b"77");
    assert_eq!(w.run(c, "OBJECT IDLETIME k"), ":77");
    restore(&mut w, c, b"FREQ", b"77");
    assert_eq!(w.run(c, "OBJECT IDLETIME k"), ":0");
}

#[test]
fn client_no_touch_keeps_idle_time_except_for_touch() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET k v");
    assert_eq!(w.run(c, "CLIENT NO-TOUCH on"), "OK");
    w.advance_ms(10_000);
    w.run(c, "GET k");
    w.run(c, "EXPIRE k 100");
    assert_eq!(w.run(c, "OBJECT IDLETIME k"), ":10");
    w.run(c, "TOUCH k");
    assert_eq!(w.run(c, "OBJECT IDLETIME k"), ":0");
}

#[test]
fn object_freq_counts_accesses_under_lfu() {
    let (mut w, c) = World::configured(&[("maxmemory-policy", "allkeys-lfu")]).with_client();
    w.run(c, "SET k v");
    assert_eq!(w.run(c, "OBJECT FREQ k"), ":5");
    assert!(w.run(c, "OBJECT IDLETIME k").starts_with("-ERR An LFU"));
    assert_eq!(w.run(c, "OBJECT IDLETIME none"), "(nil)");
    for _ in 0..100 {
        w.run(c, "GET k");
    }
    let frequency: i64 = w.run(c, "OBJECT FREQ k")[1..].parse().expect("an integer");
    assert!((8..60).contains(&frequency), "logarithmic counter after 100 accesses: {frequency}");
    // An overwritten key keeps its counter; an unused key's counter decreases every minute.
    w.run(c, "SET k w");
    assert!(w.run(c, "OBJECT FREQ k") != ":5");
    w.advance_ms(60_000 * frequency as u64);
    assert_eq!(w.run(c, "OBJECT FREQ k"), ":0");
    restore(&mut w, c, b"FREQ", b"200");
    assert_eq!(w.run(c, "OBJECT FREQ k"), ":200");
}

#[test]
fn changed_maxmemory_policy_applies_at_once() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CONFIG SET maxmemory-policy allkeys-lfu");
    w.run(c, "SET k v");
    assert_eq!(w.run(c, "OBJECT FREQ k"), ":5");
    w.run(c, "GET k");
    assert_eq!(w.run(c, "OBJECT FREQ k"), ":6");
    w.run(c, "CONFIG SET maxmemory-policy noeviction");
    w.run(c, "SET k v");
    assert_eq!(w.run(c, "OBJECT IDLETIME k"), ":0");
}
