//! Command logs, latency, counters, `INFO`, `MONITOR`, `DEBUG`.

use super::*;

#[test]
fn slowlog_redacts_secrets_and_truncates_arguments() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 4");
    w.run(c, "CONFIG SET masterauth secret");
    w.run(c, "AUTH secret");
    let many: Vec<String> = (0..40).map(|i| i.to_string()).collect();
    w.run(c, &format!("DEL {}", many.join(" ")));
    w.run(c, &format!("PING {}", "x".repeat(200)));
    let log = w.run(c, "SLOWLOG GET");
    assert!(!log.contains("secret") && log.contains("[CONFIG SET masterauth (redacted)]"), "{log}");
    assert!(log.contains("[AUTH (redacted)]"));
    assert!(log.contains("28 29 ... (10 more arguments)]"), "{log}");
    assert!(log.contains(&format!("{}... (72 more bytes)", "x".repeat(128))));
    assert_eq!(w.run(c, "SLOWLOG LEN"), ":4");
    assert!(w.run(c, "SLOWLOG GET 1").starts_with("[[:6 :1700000000 :0 [SLOWLOG LEN] 127.0.0.1:1 ]"));
    w.run(c, "CONFIG SET slowlog-log-slower-than -1");
    assert_eq!(w.run(c, "SLOWLOG RESET"), "OK");
    assert_eq!(w.run(c, "COMMANDLOG LEN slow"), ":0");
    assert_eq!(w.run(c, "SLOWLOG GET -2"), "-ERR count should be greater than or equal to -1");
}

#[test]
fn slowlog_has_commands_whose_work_only_begins_in_constant_time() {
    let (mut w, c) = World::new().with_client();
    w.watch_step = std::time::Duration::from_millis(20);
    for line in ["DUMP k", "SCAN 0 COUNT 1000000", "XADD s MAXLEN 0 1-1 f v"] {
        w.run(c, line);
        assert!(w.run(c, "SLOWLOG GET 1").contains(line), "{line}");
    }
}

#[test]
fn slowlog_redacts_user_names() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CONFIG SET slowlog-log-slower-than 0");
    w.run_all(c, &["ACL SETUSER bob on", "ACL GETUSER bob", "ACL DELUSER bob carol"]);
    let log = w.run(c, "SLOWLOG GET");
    assert!(log.contains("[ACL DELUSER (redacted) (redacted)]") && !log.contains("bob"), "{log}");
}

#[test]
fn blocked_command_enters_slowlog_once_when_done() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run(b, "CONFIG SET slowlog-log-slower-than 0");
    let logged = |w: &mut World, line: &str, ending: &dyn Fn(&mut World)| {
        w.run(b, "SLOWLOG RESET");
        assert!(w.replies(a, line).is_empty(), "{line} blocks");
        let before = w.run(b, "SLOWLOG GET").matches(line).count();
        ending(w);
        (before, w.run(b, "SLOWLOG GET").matches(line).count())
    };
    assert_eq!(logged(&mut w, "BLPOP list 0", &|w| _ = w.run(b, "RPUSH list 1")), (0, 1));
    assert_eq!(logged(&mut w, "BLPOP list 1", &|w| w.advance_ms(2000)), (0, 1));
    assert_eq!(logged(&mut w, "BLPOP list 0", &|w| _ = w.run(b, "CLIENT UNBLOCK 1")), (0, 1));
    // The log has `$` as sent, not the id that it stood for.
    let line = "XREAD BLOCK 0 STREAMS s $";
    assert_eq!(logged(&mut w, line, &|w| _ = w.run(b, "XADD s 1-1 f v")), (0, 1));
    assert!(w.run(b, "INFO commandstats").contains("cmdstat_blpop:calls=3,"));
}

#[test]
fn blocked_command_enters_large_request_log_once() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run(b, "CONFIG SET commandlog-request-larger-than 20");
    let logged = |w: &mut World| w.run(b, "COMMANDLOG GET -1 large-request").matches("BLPOP").count();
    w.replies(a, "BLPOP list 0");
    assert_eq!(logged(&mut w), 0);
    w.run(b, "RPUSH list 1");
    assert_eq!(logged(&mut w), 1);
    w.replies(a, "BLPOP list 1");
    w.advance_ms(2000);
    assert_eq!(logged(&mut w), 2);
}

#[test]
fn memory_stats_lists_databases_with_keys() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "HELLO 3");
    assert!(!w.run(c, "MEMORY STATS").contains("db.0"));
    w.run(c, "SELECT 3");
    w.run(c, "SET k v EX 10");
    let stats = w.run(c, "MEMORY STATS");
    assert!(stats.contains("db.3={overhead.hashtable.main=:"), "{stats}");
    assert!(stats.contains(" overhead.hashtable.expires=:") && !stats.contains("db.0"), "{stats}");
}

#[test]
fn commands_in_exec_are_logged_and_timed_one_by_one() {
    let (mut w, c) = World::configured(&[DEBUG_ON]).with_client();
    w.watch_step = Duration::from_millis(2);
    w.run(
        c,
        "CONFIG SET slowlog-log-slower-than 1000 latency-monitor-threshold 1 commandlog-reply-larger-than 20",
    );
    w.run(c, "SLOWLOG RESET");
    w.run(c, "LATENCY RESET");
    w.run_all(c, &["MULTI", "SET k xxxxxxxxxxxxxxxxxxxx", "GET k", "DEBUG SLEEP 0.05"]);
    w.run(c, "EXEC");
    let log = w.run(c, "SLOWLOG GET");
    assert!(!log.contains("EXEC"), "{log}");
    for entry in [":52000 [DEBUG SLEEP 0.05]", ":2000 [GET k]", ":2000 [SET k xxxxxxxxxxxxxxxxxxxx]"] {
        assert!(log.contains(entry), "{entry} in {log}");
    }
    assert!(w.run(c, "COMMANDLOG GET -1 large-reply").contains(":27 [GET k]"));
    // The transaction is a latency event of its own, with the sum of its commands.
    assert_eq!(w.run(c, "LATENCY HISTORY command"), "[[:1700000000 :64]]");
    assert!(w.run(c, "INFO commandstats").contains("cmdstat_exec:calls=1,usec=64000,"));
    assert!(w.run(c, "INFO commandstats").contains("cmdstat_get:calls=1,usec=2000,"));
}

#[test]
fn commandlog_has_large_requests_and_replies() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CONFIG SET commandlog-request-larger-than 100 commandlog-reply-larger-than 208");
    let big = "x".repeat(200);
    w.run(c, &format!("SET k {big}"));
    w.run(c, "GET k");
    assert!(w.run(c, "COMMANDLOG GET -1 large-request").contains("[:1 :1700000000 :228 [SET k "));
    assert!(w.run(c, "COMMANDLOG GET -1 large-reply").contains("[:0 :1700000000 :208 [GET k]"));
    assert!(w.run(c, "COMMANDLOG GET 1 other").starts_with("-ERR type should be one of"));
}

#[test]
fn lowered_commandlog_max_len_trims_enabled_log() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CONFIG SET commandlog-request-larger-than 0");
    for _ in 0..5 {
        w.run(c, "PING");
    }
    let mut len_after = |setting: &str| {
        w.run(c, &format!("CONFIG SET {setting}"));
        w.run(c, "COMMANDLOG LEN large-request")
    };
    assert_eq!(len_after("commandlog-large-request-max-len 3"), ":3");
    assert_eq!(len_after("commandlog-large-request-max-len 0"), ":3");
    assert_eq!(len_after("commandlog-request-larger-than -1 commandlog-large-request-max-len 1"), ":3");
    assert_eq!(len_after("commandlog-request-larger-than 1000"), ":1");
}

#[test]
fn latency_histogram_stops_if_tracking_is_off() {
    let (mut w, c) = World::new().with_client();
    let mut histogram_after = |setting: &str| {
        w.run(c, &format!("CONFIG SET latency-tracking {setting}"));
        let histogram = w.run(c, "LATENCY HISTOGRAM get");
        w.run(c, "GET k");
        w.run(c, "GET k");
        histogram
    };
    assert_eq!(histogram_after("yes"), "[]");
    assert_eq!(histogram_after("no"), "[get [calls :2 histogram_usec [:1 :2]]]");
    assert_eq!(histogram_after("no"), "[get [calls :2 histogram_usec [:1 :2]]]");
    assert_eq!(histogram_after("yes"), "[get [calls :2 histogram_usec [:1 :2]]]");
    assert_eq!(histogram_after("yes"), "[get [calls :4 histogram_usec [:1 :4]]]");
    w.run(c, "CONFIG SET latency-tracking no");
    w.run(c, "CONFIG RESETSTAT");
    w.run(c, "GET k");
    assert_eq!(w.run(c, "LATENCY HISTOGRAM get"), "[]");
}

#[test]
fn config_resetstat_resets_counters() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET k 1");
    w.run(c, "GET k");
    w.run(c, "GET none");
    w.run(c, "INCR k x");
    w.run(c, "NONSENSE");
    let stats = w.run(c, "INFO stats commandstats errorstats");
    for line in [
        "total_commands_processed:3\r",
        "keyspace_hits:1\r",
        "keyspace_misses:1\r",
        "total_error_replies:2\r",
        "cmdstat_get:calls=2,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=0\r",
        "cmdstat_incr:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0\r",
        "errorstat_ERR:count=2\r",
    ] {
        assert!(stats.lines().any(|l| format!("{l}\r") == line || l == line), "{line} in\n{stats}");
    }
    assert_eq!(w.run(c, "LATENCY HISTOGRAM get none"), "[get [calls :2 histogram_usec [:1 :2]]]");
    assert_eq!(w.run(c, "CONFIG RESETSTAT"), "OK");
    assert!(w.run(c, "INFO stats").contains("keyspace_hits:0\r\n"));
}

/// Keyspace hits, misses and changes per command, as in Valkey.
#[test]
fn hits_misses_and_changes_match_valkey() {
    let (mut w, c) = World::new().with_client();
    let mut counted = |line: &str| {
        let counters =
            |w: &World| (w.node.stats.keys.hits, w.node.stats.keys.misses, w.node.stats.dirty_since_save);
        let before = counters(&w);
        // The last command blocks.
        w.replies(c, line);
        let after = counters(&w);
        (after.0 - before.0, after.1 - before.1, after.2 - before.2)
    };
    for (line, expected) in [
        ("RPUSH l a b", (0, 0, 2)),
        ("LMOVE l l LEFT RIGHT", (0, 0, 1)),
        ("RPOPLPUSH l m", (0, 0, 1)),
        ("RENAME l n", (0, 0, 1)),
        ("RENAMENX n l", (0, 0, 1)),
        ("MOVE l 1", (0, 0, 1)),
        ("PFADD p a", (0, 0, 2)),
        ("PFADD p b c", (0, 0, 2)),
        ("PFMERGE q p", (1, 1, 1)),
        ("SET s x", (0, 0, 1)),
        ("BITFIELD s GET u8 0", (1, 0, 0)),
        ("BITFIELD s GET u8 0 SET u8 0 1", (0, 0, 1)),
        ("BITFIELD none GET u8 0", (0, 1, 0)),
        ("XADD x 1-1 f v", (0, 0, 1)),
        ("XGROUP CREATE x g 0", (0, 0, 1)),
        ("XREADGROUP GROUP none c STREAMS x >", (1, 0, 0)),
        ("XACK x g 1-1", (1, 0, 0)),
        ("XCLAIM x g c 0 1-1", (1, 0, 1)),
        ("XAUTOCLAIM none g c 0 0", (0, 1, 0)),
        ("XREAD STREAMS x 0", (2, 0, 0)),
        ("XREAD STREAMS x none 0 0", (2, 2, 0)),
        ("XREAD STREAMS s 0", (1, 0, 0)),
        ("XREADGROUP GROUP g c STREAMS x 0", (2, 0, 1)),
        ("XREADGROUP GROUP g c STREAMS s >", (1, 0, 0)),
        ("XACK s g 1-1", (1, 0, 0)),
        ("XCLAIM s g c 0 1-1", (1, 0, 0)),
        ("HGETEX s FIELDS 1 f", (1, 0, 0)),
        ("SADD t a b c", (0, 0, 3)),
        ("SPOP t 1", (0, 0, 1)),
        ("SPOP t 5", (1, 0, 2)),
        ("FLUSHDB", (0, 0, 5)),
        ("FLUSHDB", (0, 0, 0)),
        ("SET s x", (0, 0, 1)),
        ("MIGRATE 127.0.0.1 1 none 0 10", (0, 1, 0)),
        ("MIGRATE 127.0.0.1 1 s 0 10", (1, 0, 0)),
    ] {
        assert_eq!(counted(line), expected, "{line}");
    }
}

/// As in Valkey: event counters are reset; values that describe a log or the data are not.
#[test]
fn config_resetstat_keeps_acl_and_load_statistics() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "AUTH nobody x");
    for i in 0..600 {
        w.raw(c, format!("EVAL 'return {i}' 0\r\n").as_bytes());
    }
    w.run(c, "SET k v");
    w.node.stats.loaded_keys = 7;
    w.node.saving.saves = 3;
    w.node.memory.expiry.cut_short = 5;
    let before = w.run(c, "INFO stats persistence");
    for line in ["evicted_scripts:100", "rdb_saves:3", "expired_time_cap_reached_count:5"] {
        assert!(before.lines().any(|l| l == line), "{line}");
    }
    w.run(c, "CONFIG RESETSTAT");
    let info = w.run(c, "INFO stats persistence");
    for line in [
        "evicted_scripts:0",
        "rdb_saves:0",
        "expired_time_cap_reached_count:0",
        "acl_access_denied_auth:1",
        "rdb_last_load_keys_loaded:7",
        "rdb_changes_since_last_save:1",
    ] {
        assert!(info.lines().any(|l| l == line), "{line}");
    }
}

#[test]
fn info_returns_requested_sections_in_order() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET k 1");
    let titles = |w: &mut World, sections: &str| -> Vec<String> {
        let text = w.run(c, &format!("INFO{sections}"));
        text.lines().filter_map(|l| l.strip_prefix("# ")).map(str::to_owned).collect()
    };
    let default = [
        "Server",
        "Clients",
        "Memory",
        "Persistence",
        "Stats",
        "Replication",
        "CPU",
        "Modules",
        "Errorstats",
        "Cluster",
        "Keyspace",
    ];
    assert_eq!(titles(&mut w, ""), default);
    assert_eq!(titles(&mut w, " default"), default);
    assert_eq!(titles(&mut w, " everything").len(), 19);
    assert_eq!(titles(&mut w, " all"), titles(&mut w, " everything nothing"));
    assert_eq!(titles(&mut w, " KEYSPACE server keyspace"), ["Server", "Keyspace"]);
    assert_eq!(titles(&mut w, " default debug tls").len(), default.len() + 2);
    assert_eq!(w.run(c, "INFO nothing"), "");
    assert_eq!(
        w.run(c, "INFO keyspace"),
        "# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0,keys_with_volatile_items=0,subexpiry=0\r\n"
    );
    assert!(
        w.run(c, "INFO replication").starts_with("# Replication\r\nrole:master\r\nconnected_slaves:0\r\n")
    );
}

#[test]
fn debug_needs_permission_and_digest_matches_valkey() {
    let (mut w, c) = World::new().with_client();
    assert!(w.run(c, "DEBUG DIGEST").starts_with("-ERR DEBUG command not allowed."));
    assert!(w.run(c, "MODULE LOAD x").starts_with("-ERR MODULE command not allowed."));
    assert_eq!(w.run(c, "MODULE LIST"), "[]");
    let counted = w.run(c, "INFO commandstats");
    for name in ["debug", "module|load"] {
        let line =
            format!("cmdstat_{name}:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0");
        assert!(counted.lines().any(|l| l == line), "{line} in\n{counted}");
    }
    w.run(c, "MULTI");
    assert!(w.run(c, "DEBUG DIGEST").starts_with("-ERR DEBUG command not allowed."));
    assert!(w.run(c, "EXEC").starts_with("-EXECABORT"), "a rejected command is not queued");
    let (mut w, c) = World::configured(&[("enable-debug-command", "local")]).with_client();
    assert_eq!(w.run(c, "DEBUG DIGEST"), "0".repeat(40));
    w.run(c, "SET a b");
    w.run(c, "SET n 12");
    // Valkey 9.1.2 returns the same digest for these keys.
    assert_eq!(w.run(c, "DEBUG DIGEST"), "0c1f6eec6639ca243b4e3d715848918fac07920c");
    assert_eq!(
        w.run(c, "DEBUG DIGEST-VALUE a n none"),
        "[b78559cd22bce6e6df712eb99ce7f3b08e8f8f1f 655ac46b180ad2f61a3cee25f0b1780fa2ec879a \
         0000000000000000000000000000000000000000]"
    );
    assert!(
        w.run(c, "DEBUG NONSENSE").starts_with("-ERR unknown subcommand or wrong number of arguments for")
    );
}

#[test]
fn monitor_omits_secrets_and_admin_commands() {
    let (mut w, [m, c]) = World::new().with_clients();
    assert_eq!(w.run(m, "MONITOR"), "OK");
    w.run(c, "SET k a\nb");
    w.run(c, "AUTH secret");
    w.run(c, "CLIENT LIST");
    assert_eq!(
        w.pushed(m),
        [
            "1700000000.000000 [0 127.0.0.1:1] \"SET\" \"k\" \"a\\nb\"",
            "1700000000.000000 [0 127.0.0.1:1] \"AUTH\" \"(redacted)\"",
        ]
    );
}

#[test]
fn monitor_shows_own_command_before_its_reply() {
    let (mut w, m) = World::new().with_client();
    w.run(m, "MONITOR");
    let (out, _) = w.raw(m, b"GET k\r\nRESET\r\nPING\r\n");
    let line = |word: &str| format!("+1700000000.000000 [0 127.0.0.1:1] {word}\r\n");
    let expected = line("\"GET\" \"k\"") + "$-1\r\n+RESET\r\n+PONG\r\n";
    assert_eq!(String::from_utf8_lossy(&out), expected);
    assert!(w.pushed(m).is_empty());
}

#[test]
fn monitor_and_slowlog_redact_migrate_passwords() {
    let (mut w, [m, c]) = World::new().with_clients();
    w.run(c, "CONFIG SET slowlog-log-slower-than 0");
    w.run(m, "MONITOR");
    w.run(c, "MIGRATE 127.0.0.1 1 auth 9 50 AUTH secret");
    w.run(c, "MIGRATE 127.0.0.1 1 key 9 50 COPY AUTH2 somebody secret REPLACE");
    w.run(c, "MIGRATE 127.0.0.1 1 {} 9 50 AUTH secret KEYS auth key");
    let seen: Vec<String> = w.pushed(m).iter().map(|line| line.replace('"', "")).collect();
    let ends = [
        "auth 9 50 AUTH (redacted)",
        "key 9 50 COPY AUTH2 (redacted) (redacted) REPLACE",
        "9 50 AUTH (redacted) KEYS auth key",
    ];
    for (line, end) in seen.iter().zip(ends) {
        assert!(line.ends_with(end), "{line}");
    }
    assert_eq!(seen.len(), ends.len());
    let log = w.run(c, "SLOWLOG GET");
    assert!(!log.contains("secret") && !log.contains("somebody"), "{log}");
}

#[test]
fn monitor_shows_queued_commands_before_exec() {
    let (mut w, [m, c]) = World::new().with_clients();
    w.run(m, "MONITOR");
    w.run_all(c, &["MULTI", "SET k 1", "EXEC"]);
    let seen = w.pushed(m);
    let words: Vec<&str> = seen.iter().filter_map(|line| line.split('"').nth(1)).collect();
    assert_eq!(words, ["MULTI", "SET", "EXEC"]);
}

#[test]
fn used_memory_adds_data_to_the_measured_memory() {
    let (mut w, c) = World::new().with_client();
    let host = crate::HostInfo {
        allocator: crate::Allocator { allocated: 5_000_000, ..crate::Allocator::default() },
        ..crate::HostInfo::default()
    };
    w.step(Input::Host(Box::new(host)));
    let used = |w: &mut World| -> u64 {
        let info = w.run(c, "INFO memory");
        let line = info.lines().find_map(|l| l.strip_prefix("used_memory:")).expect("a field");
        line.trim().parse().expect("a number")
    };
    let before = used(&mut w);
    assert!((5_000_000..5_010_000).contains(&before), "{before}");
    w.run(c, &format!("SET k {}", "x".repeat(100_000)));
    assert!((5_100_000..5_200_000).contains(&used(&mut w)));
    w.run(c, "DEL k");
    assert!(used(&mut w) < before + 10_000);
}

#[test]
fn lazyfreed_objects_counts_large_values_only() {
    let (mut w, c) = World::new().with_client();
    let freed = |w: &mut World| {
        let info = w.run(c, "INFO memory");
        info.lines().find_map(|l| l.strip_prefix("lazyfreed_objects:")).expect("a field").to_owned()
    };
    for i in 0..2000 {
        w.run(c, &format!("SADD large member:{i}"));
    }
    w.run(c, "SADD small 1");
    w.run(c, "UNLINK small");
    assert_eq!(freed(&mut w), "0");
    w.run(c, "UNLINK large");
    assert_eq!(freed(&mut w), "1");
    w.run(c, "CONFIG RESETSTAT");
    assert_eq!(freed(&mut w), "0");
}

#[test]
fn replica_times_the_commands_of_its_primary() {
    /// Advances by 20 ms with each reading.
    struct Slow(std::sync::atomic::AtomicU64);
    impl Stopwatch for Slow {
        fn read(&self) -> Mono {
            Mono::from_millis(self.0.fetch_add(20, std::sync::atomic::Ordering::Relaxed))
        }
    }
    let mut c = Group::replicated(2);
    c.members[1].world.node.set_stopwatch(Slow(0.into()));
    for line in ["ZADD z 1 a", "ZADD z 2 b", "ZUNIONSTORE total 1 z"] {
        c.run(0, line);
    }
    let stats = c.run(1, "INFO commandstats");
    assert!(stats.contains("cmdstat_zunionstore:calls=1,usec=20000,"), "{stats}");
    assert!(stats.contains("cmdstat_zadd:calls=2,") && !stats.contains("zadd:calls=2,usec=0,"), "{stats}");
    assert!(c.run(1, "SLOWLOG GET 1").contains("ZUNIONSTORE total 1 z"));
}
