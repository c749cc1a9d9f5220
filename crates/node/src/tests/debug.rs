//! `DEBUG`, as far as test suites use it.

use super::*;

#[test]
fn restore_accepts_bad_checksum_if_validation_is_off() {
    let (mut w, c) = World::configured(&[DEBUG_ON]).with_client();
    let restore =
        |w: &mut World, payload: &[u8]| show(&w.call(c, &[b"RESTORE", b"k", b"0", payload, b"REPLACE"]));
    // A string of two bytes, RDB version 11, wrong checksum. The later payloads are truncated.
    let payload = b"\x00\x02hi\x0b\x00checksum";
    let wrong = "-ERR DUMP payload version or checksum are wrong";
    assert_eq!(restore(&mut w, payload), wrong);
    assert_eq!(w.run(c, "DEBUG SET-SKIP-CHECKSUM-VALIDATION 1"), "OK");
    assert_eq!(restore(&mut w, payload), "OK");
    assert_eq!(w.run(c, "GET k"), "hi");
    assert_eq!(restore(&mut w, b"\x00\x09hi\x0b\x00checksum"), "-ERR Bad data format");
    assert_eq!(restore(&mut w, b"hi"), wrong);
    assert_eq!(w.run(c, "DEBUG SET-SKIP-CHECKSUM-VALIDATION 0"), "OK");
    assert_eq!(restore(&mut w, payload), wrong);
}

/// Replies of Valkey 9.1.
#[test]
fn debug_replies_match_valkey() {
    let (mut w, c) = World::configured(&[DEBUG_ON]).with_client();
    w.run(c, "SET k hello");
    w.run(c, "SET n 12");
    let unknown = |name: &str| {
        format!("-ERR unknown subcommand or wrong number of arguments for '{name}'. Try DEBUG HELP.")
    };
    for (line, reply) in [
        ("SDSLEN n", "-ERR Not an sds encoded string."),
        ("SDSLEN none", "-ERR no such key"),
        ("LISTPACK k", "-ERR Not a listpack encoded object."),
        ("QUICKLIST k", "-ERR Not a quicklist encoded object."),
        ("QUICKLIST none", "-ERR no such key"),
        (
            "HTSTATS-KEY k",
            "-ERR The value stored at the specified key is not represented using an hash table",
        ),
        ("QUICKLIST-PACKED-THRESHOLD 100b", "OK"),
        ("QUICKLIST-PACKED-THRESHOLD 0", "OK"),
        (
            "QUICKLIST-PACKED-THRESHOLD x",
            "-ERR argument must be a memory value bigger than 1 and smaller than 4gb",
        ),
        (
            "QUICKLIST-PACKED-THRESHOLD 5000000000",
            "-ERR argument must be a memory value bigger than 1 and smaller than 4gb",
        ),
        ("REPLYBUFFER RESIZING 0", "OK"),
        ("REPLYBUFFER PEAK-RESET-TIME never", "OK"),
        ("REPLYBUFFER PEAK-RESET-TIME 100", "OK"),
        ("REPLYBUFFER PEAK-RESET-TIME x", "-ERR value is not an integer or out of range"),
        ("REPLYBUFFER foo 1", &unknown("REPLYBUFFER")),
        ("DICT-RESIZING x", "OK"),
        ("DICT-RESIZING", &unknown("DICT-RESIZING")),
        ("DROP-CLUSTER-PACKET-FILTER 3", "OK"),
        ("CLUSTERLINK KILL all x", "-ERR Debug option only available for cluster mode enabled setup!"),
        ("DIGEST-VALUE", "[]"),
        ("DIGEST-VALUE k", "[36b23a1456b2dce2c3ed252c456761301dba8060]"),
        ("PROTOCOL attrib", "Some real reply following the attribute"),
        ("PROTOCOL double", "3.141"),
        ("FOO", &unknown("FOO")),
        ("HELP x", &unknown("HELP")),
        ("SLEEP", &unknown("SLEEP")),
    ] {
        assert_eq!(w.run(c, &format!("DEBUG {line}")), reply, "{line}");
    }
    assert!(w.run(c, "DEBUG SDSLEN k").contains(" val_sds_len:5 "));
    assert!(w.run(c, "DEBUG OBJECT k").contains(" encoding:embstr serializedlength:6 lru:"));
    assert!(w.run(c, "DEBUG OBJECT k fast").contains(" encoding:embstr lru:"));
}

/// The digest of Valkey 9.1 and Redis 8 for a listpack. Their other encoding keeps the sign of zero.
#[test]
fn debug_digest_of_scores_matches_valkey() {
    let (mut w, c) = World::configured(&[DEBUG_ON]).with_client();
    let members =
        "0.1 a -9.2 b 4611686018427387904 c 1e21 d 5 e inf f -inf g 1e-7 h 100000000000000000 i -0.0 j 3 k";
    w.run(c, &format!("ZADD z {members}"));
    w.run(c, "CONFIG SET zset-max-listpack-entries 0");
    w.run(c, &format!("ZADD y {members}"));
    assert_eq!(
        w.run(c, "DEBUG DIGEST-VALUE z y"),
        "[6c5a366acf3dac24168326bf7d4f697e3de7338a 6c5a366acf3dac24168326bf7d4f697e3de7338a]"
    );
}

#[test]
fn debug_pause_cron_stops_active_expiry() {
    let (mut w, c) = World::configured(&[DEBUG_ON]).with_client();
    w.run(c, "SET k v PX 10");
    w.run(c, "DEBUG PAUSE-CRON 1");
    w.advance_times(20, 100);
    assert_eq!(w.run(c, "DBSIZE"), ":1");
    w.run(c, "DEBUG PAUSE-CRON 0");
    w.advance_times(20, 100);
    assert_eq!(w.run(c, "DBSIZE"), ":0");
}

#[test]
fn debug_replicate_writes_only_to_the_log() {
    let (mut w, c) = World::configured(&[DEBUG_ON]).with_client();
    w.record();
    assert_eq!(w.run(c, "DEBUG REPLICATE SET a 1"), "OK");
    assert_eq!(w.recorded(), ["SELECT 0", "SET a 1"]);
    assert_eq!(w.run(c, "GET a"), "(nil)");
    assert!(
        w.run(c, "DEBUG REPLICATE nothing").starts_with("-ERR DEBUG REPLICATE needs an existing command")
    );
    assert!(w.recorded().is_empty());
}

#[test]
fn changed_replication_id_forces_full_resync() {
    let mut c = super::replication::Group::new(2);
    c.fill(0, "a", 3);
    c.follow(1, 0);
    for member in &mut c.members {
        let config = &mut member.world.node.config;
        config.set("enable-debug-command", &["yes"]).expect("a directive");
    }
    let before = c.members[0].world.node.log.lineage.current().id;
    assert_eq!(c.run(0, "DEBUG CHANGE-REPL-ID"), "OK");
    assert_ne!(c.members[0].world.node.log.lineage.current().id, before);
    c.advance_ms(2000);
    assert_eq!(c.run(1, "DBSIZE"), ":3");
    assert_eq!(c.members[0].world.node.stats.sync_full, 2);
    assert!(c.run(1, "DEBUG CHANGE-REPL-ID").starts_with("-ERR DEBUG CHANGE-REPL-ID is not allowed"));
}

#[test]
fn debug_shows_expired_key_until_it_is_removed() {
    let (mut w, c) = World::configured(&[DEBUG_ON]).with_client();
    w.run(c, "DEBUG SET-ACTIVE-EXPIRE 0");
    w.run(c, "SET k hello PX 10");
    let digest = w.run(c, "DEBUG DIGEST-VALUE k");
    w.now.wall_us += 20_000;
    assert_eq!(w.run(c, "DEBUG DIGEST-VALUE k"), digest);
    assert!(w.run(c, "DEBUG SDSLEN k").contains("val_sds_len:5 "));
    assert_eq!(w.run(c, "DEBUG LISTPACK k"), "-ERR no such key");
    assert_eq!(w.run(c, "GET k"), "(nil)");
    assert_eq!(w.run(c, "DEBUG DIGEST-VALUE k"), format!("[{}]", "0".repeat(40)));
}

/// Redis before version 7 stored small collections as ziplists, in snapshots and payloads too.
#[test]
fn restore_reads_ziplists() {
    let (mut w, c) = World::configured(&[DEBUG_ON]).with_client();
    w.run(c, "DEBUG SET-SKIP-CHECKSUM-VALIDATION 1");
    let mut restore = |kind: u8, shown: &str| {
        // "a", 1, "b", "2.5"
        let ziplist = b"\x18\0\0\0\x12\0\0\0\x04\0\0\x01a\x03\xf2\x02\x01b\x03\x032.5\xff";
        let payload = [&[kind, 24], ziplist.as_slice(), b"\x09\0checksum"].concat();
        assert_eq!(show(&w.call(c, &[b"RESTORE", b"k", b"0", &payload, b"REPLACE"])), "OK", "{kind}");
        assert_eq!(w.run(c, shown), "[a 1 b 2.5]", "{kind}");
    };
    restore(10, "LRANGE k 0 -1");
    restore(12, "ZRANGE k 0 -1 WITHSCORES");
    restore(13, "HGETALL k");
}
