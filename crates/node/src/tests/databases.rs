//! `FLUSHALL`, `FLUSHDB` and `SWAPDB`, and their effect on `WATCH`.

use super::*;

#[test]
fn flushed_data_is_output_for_lazyfree() {
    for line in ["FLUSHALL", "FLUSHDB ASYNC", "FLUSHALL SYNC"] {
        let (mut w, c) = World::new().with_client();
        w.run(c, "SET k v");
        w.outs.drain();
        w.run(c, line);
        assert!(w.outs.drain().any(|o| matches!(o, Output::Discard(_))), "{line}");
        assert_eq!(w.run(c, "DBSIZE"), ":0");
    }
}

#[test]
fn swapdb_keeps_keys_and_ttls() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET a zero EX 100");
    w.run(c, "SELECT 1");
    w.run(c, "SET b one");
    w.run(c, "SWAPDB 0 1");
    assert_eq!(w.run(c, "MGET a b"), "[zero (nil)]");
    assert_eq!(w.run(c, "TTL a"), ":100");
    w.run(c, "SELECT 0");
    assert_eq!(w.run(c, "MGET a b"), "[(nil) one]");
}

/// Returns whether a transaction that watches `k` of database 0 still runs after another client sent
/// `change`.
fn exec_succeeds(before: &str, change: &str) -> bool {
    let (mut w, [a, b]) = World::new().with_clients();
    for line in before.split("; ").filter(|l| !l.is_empty()) {
        w.run(b, line);
    }
    w.now.wall_us += 10_000;
    w.run(a, "WATCH k");
    w.run(b, change);
    w.run(a, "MULTI");
    w.run(a, "EXEC") == "[]"
}

#[test]
fn flush_or_swapdb_of_watched_key_aborts_exec() {
    assert!(!exec_succeeds("SET k v", "FLUSHALL"));
    assert!(!exec_succeeds("SET k v", "FLUSHDB"));
    assert!(exec_succeeds("", "FLUSHALL"));
    assert!(exec_succeeds("SET other v", "FLUSHDB"));
    assert!(exec_succeeds("SELECT 1; SET k v", "FLUSHDB"));
    // With `SWAPDB`, keys of both databases count.
    assert!(!exec_succeeds("SET k v", "SWAPDB 0 1"));
    assert!(!exec_succeeds("SELECT 1; SET k v", "SWAPDB 1 0"));
    assert!(exec_succeeds("SELECT 1; SET other v", "SWAPDB 0 1"));
    assert!(exec_succeeds("SET k v", "SWAPDB 1 2"));
    assert!(exec_succeeds("SET k v", "SWAPDB 0 0"));
    // If the key had expired before `WATCH`, its removal or another expired key is no change; a live key is.
    assert!(exec_succeeds("SET k v PX 1", "FLUSHALL"));
    assert!(exec_succeeds("SET k v PX 1", "SWAPDB 0 1"));
    assert!(exec_succeeds("SET k v PX 1; SELECT 1; SET k v PX 1", "SWAPDB 0 1"));
    assert!(exec_succeeds("SELECT 1; SET k v PX 1", "SWAPDB 0 1"));
    assert!(!exec_succeeds("SET k v PX 1; SELECT 1; SET k v", "SWAPDB 0 1"));
}

#[test]
fn every_change_of_a_watched_key_aborts_exec() {
    for (before, change) in [
        ("", "SET k v"),
        ("", "SETNX k v"),
        ("", "MSET a 1 k 2"),
        ("", "MSETEX 2 a 1 k 2"),
        ("", "INCR k"),
        ("", "INCRBYFLOAT k 1"),
        ("", "APPEND k v"),
        ("", "SETRANGE k 1 v"),
        ("SET k v", "GETSET k w"),
        ("SET k v", "GETDEL k"),
        ("SET k v", "GETEX k EX 10"),
        ("SET k v", "DELIFEQ k v"),
        ("SET k v", "DEL a k"),
        ("SET k v", "EXPIRE k 10"),
        ("SET k v", "EXPIRE k -1"),
        ("SET k v EX 100", "PERSIST k"),
        ("SET k v", "RENAME k l"),
        ("SET l v", "RENAME l k"),
        ("SET l v", "RENAMENX l k"),
        ("SET l v", "COPY l k"),
        ("SET k v", "MOVE k 1"),
        ("SELECT 1; SET k v", "MOVE k 0"),
        ("SET k v", "SORT none STORE k"),
    ] {
        assert!(!exec_succeeds(before, change), "{before}; {change}");
    }
    for (before, change) in [
        ("SET k v", "GET k"),
        ("SET k v", "SET k w NX"),
        ("SET k v", "COPY k l"),
        ("SET k v", "EXPIRE k 10 XX"),
        ("SET k v", "PERSIST k"),
        ("SET k v", "GETEX k"),
        ("SET k v", "TOUCH k"),
        ("SET k v", "RENAME k k"),
        ("", "DEL k"),
    ] {
        assert!(exec_succeeds(before, change), "{before}; {change}");
    }
}

#[test]
fn own_flush_of_watched_key_aborts_exec() {
    let (mut w, a) = World::new().with_client();
    w.run(a, "SET k v");
    w.run(a, "WATCH k");
    w.run(a, "FLUSHALL");
    w.run(a, "MULTI");
    assert_eq!(w.run(a, "EXEC"), "(nil)");
}

#[test]
fn last_of_the_most_databases_is_saved() {
    let (mut w, c) = World::configured(&[("databases", "65535")]).with_client();
    w.run_all(c, &["SELECT 65534", "SET last 1", "BGSAVE"]);
    let file = super::saving::save_all(&mut w).expect("a file");
    assert!(file.windows(4).any(|bytes| bytes == b"last"));
}
