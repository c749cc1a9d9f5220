//! `import-mode`: the source of the data decides what expires.

use super::*;

/// Returns a node in import mode, the source's session, and another client's. The key `old` and the field `f`
/// of `h` have expired.
fn importing() -> (World, SessionId, SessionId) {
    let (mut w, [source, other]) =
        World::with(ServerConfig { import_mode: true, ..ServerConfig::of_redis() }).with_clients();
    assert_eq!(w.run(source, "CLIENT IMPORT-SOURCE ON"), "OK");
    for line in ["SET old 1 PX 10", "SET new 2", "HSET h f 1 g 2", "HPEXPIRE h 10 FIELDS 1 f"] {
        w.replies(source, line);
    }
    w.advance_times(20, 100);
    w.record();
    (w, source, other)
}

#[test]
fn import_source_alone_sees_expired_data() {
    let (mut w, source, other) = importing();
    for (line, seen, hidden) in [
        ("GET old", "1", "(nil)"),
        ("EXISTS old", ":1", ":0"),
        ("TTL old", ":0", ":-2"),
        ("TYPE old", "string", "none"),
        ("DBSIZE", ":3", ":3"),
        ("HGET h f", "1", "(nil)"),
        ("HMGET h f g", "[1 2]", "[(nil) 2]"),
        ("HPTTL h FIELDS 1 f", "[:0]", "[:-2]"),
    ] {
        assert_eq!(w.run(source, line), seen, "{line}");
        assert_eq!(w.run(other, line), hidden, "{line}");
    }
    assert!(w.run(source, "KEYS *").contains("old") && w.run(source, "SCAN 0").contains("old"));
    assert!(!w.run(other, "KEYS *").contains("old") && !w.run(other, "SCAN 0").contains("old"));
    assert!(w.recorded().is_empty(), "reads remove nothing either");
}

#[test]
fn import_source_updates_expired_data_others_replace() {
    let (mut w, source, other) = importing();
    assert_eq!(w.run(source, "APPEND old 1"), ":2");
    assert_eq!(w.run(source, "HINCRBY h f 1"), ":2");
    assert_eq!(w.run(source, "PEXPIREAT new 1000"), ":1");
    let logged = [
        "SELECT 0",
        "APPEND old 1",
        "MULTI",
        "HSET h f 2",
        "HPEXPIREAT h 1700000000010 FIELDS 1 f",
        "EXEC",
        "PEXPIREAT new 1000",
    ];
    assert_eq!(w.recorded(), logged, "the source may set an expiry in the past");
    assert_eq!(w.run(source, "GET new"), "2");
    assert_eq!(w.run(other, "APPEND old 1"), ":1");
    assert_eq!(w.recorded(), ["MULTI", "UNLINK old", "APPEND old 1", "EXEC"]);
}

#[test]
fn expired_data_is_removed_after_import_mode() {
    let (mut w, source, other) = importing();
    assert_eq!(w.run(other, "CONFIG SET import-mode no"), "OK");
    w.advance_ms(100);
    assert_eq!(w.recorded(), ["SELECT 0", "UNLINK old", "HDEL h f"]);
    assert_eq!(w.run(source, "GET old"), "(nil)");
    assert_eq!(w.run(other, "CLIENT IMPORT-SOURCE ON"), "-ERR Server is not in import mode");
    assert_eq!(w.run(source, "CLIENT IMPORT-SOURCE OFF"), "OK");
}

#[test]
fn import_mode_disables_eviction() {
    let (mut w, source, _) = importing();
    w.run(source, "CONFIG SET maxmemory-policy allkeys-lru maxmemory 1");
    assert_eq!(w.run(source, "SET x 1"), "-OOM command not allowed when used memory > 'maxmemory'.");
    assert_eq!(w.run(source, "DBSIZE"), ":3");
    w.run(source, "CONFIG SET import-mode no");
    w.run(source, "SET x 1");
    assert!(w.run(source, "INFO stats").contains("evicted_keys:3"), "eviction resumes after import mode");
}
