//! Keyspace events.

use super::*;

/// Returns the events of the last of these commands, as received by a client that subscribes to all channels.
fn events(flags: &str, commands: &str) -> String {
    let (mut w, [c, listener]) = World::configured(&[("notify-keyspace-events", flags)]).with_clients();
    w.run(listener, "PSUBSCRIBE *");
    let mut last = Vec::new();
    for line in commands.split("; ") {
        w.outs.drain();
        w.run(c, line);
        last = w.pushed(listener);
    }
    let prefix = "[pmessage * ";
    let plain: Vec<_> = last.iter().map(|m| m.trim_start_matches(prefix).trim_end_matches(']')).collect();
    plain.join(", ")
}

#[test]
fn no_events_unless_configured() {
    assert_eq!(events("", "SET k v"), "");
    assert_eq!(events("g$", "SET k v"), "");
    assert_eq!(events("Kg", "SET k v"), "");
}

#[test]
fn events_use_keyspace_and_keyevent_channels() {
    assert_eq!(events("KEA", "SET k v"), "__keyspace@0__:k set, __keyevent@0__:set k");
    assert_eq!(events("E$", "SELECT 3; SET k v"), "__keyevent@3__:set k");
    assert_eq!(events("K$", "SET k v"), "__keyspace@0__:k set");
}

/// As in Valkey: the `new` event comes before the key's other events.
#[test]
fn new_and_keymiss_events_only_if_configured() {
    for (commands, expected) in [
        ("SET k v", "new k, set k"),
        ("SET k v; SET k w", "set k"),
        ("MSET a 1 b 2", "new a, set a, new b, set b"),
        ("SET k v; RENAME k l", "new l, rename_from k, rename_to l"),
        ("SET k v; COPY k l", "new l, copy_to l"),
        ("SET k v; SET l w; COPY k l REPLACE", "new l, copy_to l"),
        ("INCR k", "new k, incrby k"),
        ("APPEND k v", "new k, append k"),
        ("SETRANGE k 1 v", "new k, setrange k"),
        ("SADD s 1; SMOVE s t 1", "srem s, del s, new t, sadd t"),
        ("HSETEX k EXAT 0 FIELDS 1 f v", "new k, hset k, hexpire k, hexpired k, del k"),
        ("HSET k f v; HSETEX k EXAT 0 FIELDS 1 g w", "hset k, hexpire k, hexpired k"),
    ] {
        let events = events("EAn", commands).replace("__keyevent@0__:", "");
        assert_eq!(events, expected, "{commands}");
    }
    assert_eq!(events("Em", "GET k"), "__keyevent@0__:keymiss k");
    assert_eq!(events("Em", "HGETEX k EX 0 FIELDS 1 f"), "__keyevent@0__:keymiss k");
    for commands in ["LPUSH l x; LCS l k", "XACK k g 1", "XREADGROUP GROUP g c STREAMS k >"] {
        assert_eq!(events("Em", commands), "__keyevent@0__:keymiss k", "{commands}");
    }
    assert_eq!(events("Em", "OBJECT ENCODING k"), "", "OBJECT does not count as a read");
    assert_eq!(events("E$", "SET k v"), "__keyevent@0__:set k");
    assert_eq!(events("En", "SET k v"), "__keyevent@0__:new k");
}

/// As in Valkey.
#[test]
fn every_write_command_publishes_its_events() {
    for (commands, expected) in [
        ("SET k v EX 10", "set k, expire k"),
        ("SETEX k 10 v", "set k, expire k"),
        ("SETNX k v", "set k"),
        ("MSET a 1 b 2", "set a, set b"),
        ("SET k v; GETSET k w", "set k"),
        ("SET k v; GETDEL k", "del k"),
        ("SET k v; GETEX k EX 10", "expire k"),
        ("SET k v EX 10; GETEX k PERSIST", "persist k"),
        ("APPEND k v", "append k"),
        ("SETRANGE k 1 v", "setrange k"),
        ("INCR k", "incrby k"),
        ("DECRBY k 2", "incrby k"),
        ("INCRBYFLOAT k 2", "incrbyfloat k"),
        ("SET k v; DEL k", "del k"),
        ("SET k v; DELIFEQ k v", "del k"),
        ("SET k v; EXPIRE k 10", "expire k"),
        ("SET k v; EXPIRE k -1", "expired k"),
        ("SET k v; SET k v EXAT 1", "expired k"),
        ("SET k v; GETEX k EXAT 1", "expired k"),
        ("SET k v EX 1; PERSIST k", "persist k"),
        ("SET k v; RENAME k l", "rename_from k, rename_to l"),
        ("SET k v; SET l v; RENAME k l", "rename_from k, rename_to l"),
        ("SET k v; COPY k l", "copy_to l"),
        ("SET k v; GET k", ""),
        ("GET k", ""),
        ("DEL k", ""),
    ] {
        let published = events("EA", commands).replace("__keyevent@0__:", "");
        assert_eq!(published, expected, "{commands}");
    }
    assert_eq!(events("EA", "SET k v; MOVE k 1"), "__keyevent@0__:move_from k, __keyevent@1__:move_to k");
    assert_eq!(events("Em", "GET k"), "__keyevent@0__:keymiss k");
}

#[test]
fn lazy_and_active_expiry_publish_expired() {
    let (mut w, [c, listener]) = World::configured(&[("notify-keyspace-events", "Ex")]).with_clients();
    w.run(listener, "SUBSCRIBE __keyevent@0__:expired");
    w.run(c, "SET lazy v PX 1");
    w.now.wall_us += 1000;
    w.run(c, "GET lazy");
    assert_eq!(w.pushed(listener), ["[message __keyevent@0__:expired lazy]"]);
    w.run(c, "SET active v PX 1");
    w.advance_ms(100);
    assert_eq!(w.pushed(listener), ["[message __keyevent@0__:expired active]"]);
}
