//! Client-side caching: which client gets which invalidation, and when.

use super::*;

/// Returns a world, a RESP3 client that tracks with `options`, and another client.
fn world(options: &str) -> (World, SessionId, SessionId) {
    let (mut w, [c, other]) = World::new().with_clients();
    w.run(c, "HELLO 3");
    assert_eq!(w.run(c, &format!("CLIENT TRACKING ON{options}")), "OK");
    (w, c, other)
}

#[test]
fn reader_gets_one_invalidation_per_read_key() {
    let (mut w, c, other) = world("");
    w.run(c, "MGET a b");
    w.run(other, "SET a 1");
    assert_eq!(w.pushed(c), [">[invalidate [a]]"]);
    w.run(other, "SET a 2");
    assert_eq!(w.pushed(c), [""; 0]);
    w.run(other, "RENAME a b");
    assert_eq!(w.pushed(c), [">[invalidate [b]]"]);
}

#[test]
fn writes_are_not_tracked_as_reads() {
    let (mut w, c, other) = world("");
    w.run(c, "SET a 1");
    w.run(c, "GETSET a 1");
    w.run(other, "SET a 2");
    assert_eq!(w.pushed(c), [""; 0]);
    assert!(!w.node.clients.tracking.is_watching());
}

#[test]
fn own_invalidations_follow_the_reply() {
    let (mut w, c, _) = world("");
    w.run(c, "GET a");
    assert_eq!(w.shown(c, "SET a 1"), ["OK", ">[invalidate [a]]"]);
    w.run(c, "MULTI");
    w.run(c, "GET a");
    w.run(c, "SET a 2");
    w.run(c, "PING");
    assert_eq!(w.shown(c, "EXEC"), ["[1 OK PONG]", ">[invalidate [a]]"]);
    w.run(c, "CLIENT TRACKING ON NOLOOP");
    w.run(c, "GET a");
    assert_eq!(w.shown(c, "SET a 3"), ["OK"]);
}

/// Advances the clock and calls `tick`, as the server's timer does.
fn tick(w: &mut World, millis: u64) {
    w.now.mono = w.now.mono + Duration::from_millis(millis);
    w.now.wall_us += millis as i64 * 1000;
    w.node.tick(w.now, &mut w.outs, &super::TestStopwatch::new(w.now.mono, Duration::ZERO));
}

#[test]
fn timer_sends_invalidations_and_frees_expired_data() {
    let (mut w, c, other) = world(" BCAST");
    w.run(other, "SET a 1 PX 50");
    let members: String = (0..1000).map(|i| format!(" {i}x")).collect();
    w.run(other, &format!("SADD large{members}"));
    w.run(other, "PEXPIRE large 50");
    w.pushed(c);
    tick(&mut w, 200);
    let outputs: Vec<Output> = w.outs.drain().collect();
    assert!(outputs.iter().any(|o| matches!(o, Output::Send { session, .. } if *session == c)));
    assert!(outputs.iter().any(|o| matches!(o, Output::Discard(_))));
}

#[test]
fn expired_fields_invalidate_their_hash() {
    let (mut w, c, other) = world("");
    w.run(other, "HSET h f 1 g 2");
    w.run(other, "HPEXPIRE h 50 FIELDS 1 f");
    w.run(c, "HGETALL h");
    tick(&mut w, 200);
    assert_eq!(w.pushed(c), [">[invalidate [h]]"]);
}

#[test]
fn expired_and_flushed_keys_are_invalidated() {
    let (mut w, c, other) = world("");
    w.run(other, "SET a 1 PX 50");
    w.run(c, "GET a");
    w.advance_ms(200);
    assert_eq!(w.pushed(c), [">[invalidate [a]]"]);
    w.run(c, "GET a");
    w.run(other, "FLUSHDB");
    assert_eq!(w.pushed(c), [">[invalidate (nil)]"]);
    assert_eq!(w.shown(c, "FLUSHALL"), ["OK", ">[invalidate (nil)]"]);
    w.run(c, "GET a");
    w.run(other, "SWAPDB 0 1");
    assert_eq!(w.pushed(c), [""; 0]);
}

#[test]
fn evicted_keys_are_invalidated() {
    let mut w = World::with(ServerConfig {
        maxmemory_policy: tanist_config::choice::MaxmemoryPolicy::AllkeysRandom,
        ..ServerConfig::of_redis()
    });
    let (c, other) = (w.connect(), w.connect());
    w.run(c, "HELLO 3");
    w.run(c, "CLIENT TRACKING ON");
    w.run(other, "SET a 1");
    w.run(c, "GET a");
    w.run(other, "CONFIG SET maxmemory 1");
    w.advance_ms(200);
    assert_eq!(w.pushed(c), [">[invalidate [a]]"]);
}

#[test]
fn client_caching_applies_to_one_command() {
    let (mut w, c, other) = world(" OPTIN");
    w.run(c, "GET a");
    w.run(c, "CLIENT CACHING YES");
    w.run(c, "CLIENT ID");
    w.run(c, "GET b");
    w.run(c, "GET c");
    w.run(other, "MSET a 1 b 2 c 3");
    assert_eq!(w.pushed(c), [">[invalidate [b]]"]);
    w.run(c, "CLIENT TRACKING OFF");
    w.run(c, "CLIENT TRACKING ON OPTOUT");
    w.run(c, "CLIENT CACHING NO");
    w.run(c, "MULTI");
    w.run(c, "GET a");
    w.run(c, "EXEC");
    w.run(c, "GET b");
    w.run(other, "MSET a 1 b 2");
    assert_eq!(w.pushed(c), [">[invalidate [b]]"]);
}

#[test]
fn bcast_sends_one_invalidation_per_prefix_and_batch() {
    let (mut w, c, other) = world(" BCAST PREFIX k PREFIX m NOLOOP");
    w.raw(other, b"SET k2 1\r\nSET k1 1\r\nSET n 1\r\nMSET m 1 k2 2\r\n");
    assert_eq!(w.pushed(c), [">[invalidate [k1 k2]]", ">[invalidate [m]]"]);
    w.run(c, "SET k1 1");
    assert_eq!(w.pushed(c), [""; 0]);
    assert!(w.run(c, "INFO stats").contains("tracking_total_prefixes:2"));
    w.run(c, "RESET");
    assert!(!w.node.clients.tracking.is_watching());
}

#[test]
fn invalidations_can_be_redirected_to_a_subscriber() {
    let (mut w, c, other) = world("");
    let listener = w.connect();
    w.run(c, &format!("CLIENT TRACKING ON REDIRECT {}", listener.0));
    w.run(c, "GET a");
    w.run(other, "SET a 1");
    assert_eq!(w.pushed(listener), [""; 0], "a RESP2 client gets them only if subscribed");
    w.run(listener, "SUBSCRIBE __redis__:invalidate");
    w.run(c, "GET a");
    w.run(other, "SET a 1");
    assert_eq!(w.pushed(listener), ["[message __redis__:invalidate [a]]"]);
    w.run(other, "FLUSHALL");
    assert_eq!(w.pushed(listener), ["[message __redis__:invalidate (nil)]"]);
    w.run(c, "GET a");
    w.run(c, "SET a 2");
    assert_eq!(w.pushed(listener), ["[message __redis__:invalidate [a]]"]);
    assert_eq!(w.run(c, "CLIENT GETREDIR"), format!(":{}", listener.0));
    w.node.closed(listener);
    w.run(c, "GET a");
    w.run(other, "SET a 1");
    assert_eq!(w.pushed(c), [format!(">[tracking-redir-broken :{}]", listener.0)]);
    assert!(w.run(c, "CLIENT TRACKINGINFO").contains("flags=~[on broken_redirect]"));
    assert!(w.run(c, "CLIENT INFO").contains(" flags=tR "));
}

#[test]
fn invalidations_can_be_redirected_to_the_writer() {
    let (mut w, c, other) = world("");
    w.run(other, "HELLO 3");
    w.run(c, &format!("CLIENT TRACKING ON REDIRECT {}", other.0));
    w.run(c, "GET a");
    assert_eq!(w.shown(other, "SET a 1"), ["OK", ">[invalidate [a]]"]);
}

#[test]
fn full_tracking_table_invalidates_old_keys() {
    let (mut w, c, _) = world("");
    w.run(c, "CONFIG SET tracking-table-max-keys 3");
    for key in ["a", "b", "c"] {
        w.run(c, &format!("GET {key}"));
    }
    assert_eq!(w.shown(c, "GET d"), ["(nil)", ">[invalidate [a]]"]);
    let info = w.run(c, "INFO everything");
    for line in ["tracking_clients:1", "tracking_total_keys:3", "tracking_total_items:3"] {
        assert!(info.contains(line), "{line}");
    }
    // A lowered limit applies at once.
    assert_eq!(w.shown(c, "CONFIG SET tracking-table-max-keys 2"), ["OK", ">[invalidate [b]]"]);
}

#[test]
fn closed_client_gets_no_invalidations() {
    let (mut w, c, other) = world("");
    w.run(c, "GET a");
    w.node.closed(c);
    w.run(other, "SET a 1");
    w.run(other, "FLUSHALL");
    assert!(!w.outs.drain().any(|output| matches!(output, Output::Send { .. })));
    assert_eq!(w.node.clients.tracking.clients, 0);
}

#[test]
fn client_tracking_rejects_conflicting_options() {
    let (mut w, c) = World::new().with_client();
    for (options, why) in [
        ("ON PREFIX a", "PREFIX option requires BCAST mode to be enabled"),
        ("ON BCAST OPTIN", "OPTIN and OPTOUT are not compatible with BCAST"),
        ("ON OPTIN OPTOUT", "You can't specify both OPTIN mode and OPTOUT mode"),
        ("ON REDIRECT 99", "The client ID you want redirect to does not exist"),
        ("ON REDIRECT 1 REDIRECT 1", "A client can only redirect to a single other client"),
        (
            "ON BCAST PREFIX a PREFIX ab",
            "Prefix 'a' overlaps with another provided prefix 'ab'. Prefixes for a single client must not overlap.",
        ),
        ("PERHAPS", "syntax error"),
    ] {
        assert_eq!(w.run(c, &format!("CLIENT TRACKING {options}")), format!("-ERR {why}"));
    }
    assert_eq!(w.run(c, "CLIENT TRACKINGINFO"), "[flags [off] redirect :-1 prefixes []]");
    assert!(w.run(c, "CLIENT CACHING x").starts_with("-ERR CLIENT CACHING can be called only when"));
    w.run(c, "CLIENT TRACKING ON BCAST PREFIX a");
    assert_eq!(w.run(c, "CLIENT TRACKING ON BCAST PREFIX b"), "OK");
    assert_eq!(w.run(c, "CLIENT TRACKINGINFO"), "[flags [on bcast] redirect :0 prefixes [a b]]");
    assert!(w.run(c, "CLIENT TRACKING ON BCAST PREFIX aa").contains("overlaps with an existing prefix 'a'"));
    assert!(w.run(c, "CLIENT TRACKING ON").starts_with("-ERR You can't switch BCAST mode on/off before"));
}

#[test]
fn client_caching_is_valid_only_in_matching_mode() {
    for (options, yes, no) in
        [("", false, false), (" BCAST", false, false), (" OPTIN", true, false), (" OPTOUT", false, true)]
    {
        let (mut w, c, _) = world(options);
        let mut is_accepted = |word: &str, mode: &str| {
            let reply = w.run(c, &format!("CLIENT CACHING {word}"));
            let why =
                format!("-ERR CLIENT CACHING {word} is only valid when tracking is enabled in {mode} mode.");
            assert!(reply == "OK" || reply == why, "{options}: {reply}");
            reply == "OK"
        };
        assert_eq!((is_accepted("YES", "OPTIN"), is_accepted("NO", "OPTOUT")), (yes, no), "{options}");
        assert_eq!(w.run(c, "CLIENT CACHING x"), "-ERR syntax error");
    }
}

/// The client knows its own writes, but not those of its scripts.
#[test]
fn bcast_noloop_reports_own_script_writes() {
    let script = "EVAL redis.call('set',KEYS[1],'1') 1 a";
    let (mut w, c, _) = world(" BCAST NOLOOP");
    w.run(c, "SET a 1");
    assert_eq!(w.pushed(c), [""; 0]);
    w.run(c, script);
    assert_eq!(w.pushed(c), [">[invalidate [a]]"]);
    let (mut w, c, _) = world(" NOLOOP");
    w.run(c, "GET a");
    assert_eq!(w.shown(c, script), ["(nil)"]);
}

#[test]
fn resp2_subscriber_gets_error_with_subcommand_name() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SUBSCRIBE x");
    assert!(w.run(c, "CLIENT TRACKING ON").starts_with("-ERR Can't execute 'client|tracking': only"));
}

#[test]
fn noloop_client_gets_table_limit_invalidations() {
    let (mut w, c, _) = world(" NOLOOP");
    w.run(c, "MGET a b");
    assert_eq!(w.shown(c, "CONFIG SET tracking-table-max-keys 1"), ["OK", ">[invalidate [a]]"]);
}

#[test]
fn keys_declared_by_a_script_are_not_tracked() {
    let (mut w, c, other) = world("");
    let run = |w: &mut World, script: &[u8]| {
        w.send(c, &[&b"EVAL_RO"[..], script, b"2", b"a", b"b"]);
    };
    run(&mut w, b"return redis.call('ping')");
    w.run(other, "MSET a 1 b 1");
    assert_eq!(w.pushed(c), [""; 0]);
    run(&mut w, b"return redis.call('get', 'a')");
    w.run(other, "MSET a 2 b 2");
    assert_eq!(w.pushed(c), [">[invalidate [a]]"]);
}

#[test]
fn lowered_tracking_limit_is_reached_by_the_timer() {
    let (mut w, c, other) = world("");
    for i in 0..250 {
        w.run(c, &format!("GET k{i}"));
    }
    w.run(other, "CONFIG SET tracking-table-max-keys 1");
    w.advance_ms(100);
    w.advance_ms(100);
    assert_eq!(w.pushed(c).len(), 249);
}

#[test]
fn flushall_clears_tracking_table_without_clients() {
    let (mut w, c, other) = world("");
    w.run(c, "GET a");
    w.run(c, "CLIENT TRACKING OFF");
    assert!(w.run(other, "INFO stats").contains("tracking_total_items:1\r"));
    w.run(other, "FLUSHALL");
    assert!(w.run(other, "INFO stats").contains("tracking_total_items:0\r"));
}
