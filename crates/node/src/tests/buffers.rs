//! Clients' query and output buffers: what is reported, and their limits.

use super::*;

impl World {
    /// Sets the size in bytes of a client's pending output.
    fn set_unsent(&mut self, session: SessionId, unsent: usize) {
        self.step(Input::Buffered { session, unread: 0, spare: 0, unsent });
    }

    /// Returns the sessions closed since the last call.
    fn closed(&mut self) -> Vec<SessionId> {
        let close = |output| match output {
            Output::Close { session, flush: false } => Some(session),
            _ => None,
        };
        self.outs.drain().filter_map(close).collect()
    }
}

fn with_output_limit(limits: &[&str]) -> World {
    let mut config = ServerConfig::of_redis();
    config.set("client-output-buffer-limit", limits).expect("a directive");
    World::with(config)
}

#[test]
fn client_list_and_info_show_buffer_sizes() {
    let (mut w, [c, slow]) = World::new().with_clients();
    w.step(Input::Buffered { session: slow, unread: 70_000, spare: 5000, unsent: 300_000 });
    let list = w.run(c, "CLIENT LIST");
    let line = list.lines().find(|l| l.starts_with("id=2 ")).expect("a line of the slow client");
    assert!(line.contains(" fd=8 ") && line.contains(" qbuf=70000 qbuf-free=5000 "), "{line}");
    assert!(line.contains(" obl=0 oll=1 omem=300000 ") && line.contains(" events=rw "), "{line}");
    let total = line.split(" tot-mem=").nth(1).and_then(|l| l.split(' ').next()).expect("a total");
    assert!((375_000..377_000).contains(&total.parse::<u64>().expect("a number")), "{total}");
    // Replies of the same batch are still in the thread's buffer.
    let (out, _) = w.raw(c, b"PING\r\nPING\r\nCLIENT INFO\r\n");
    let line = String::from_utf8_lossy(&out).into_owned();
    assert!(line.contains(" rbp=14 obl=14 oll=0 ") && !line.contains(" rbs=0 "), "{line}");
    assert!(w.run(c, "CLIENT LIST ID 2").contains(" rbs=0 rbp=0 obl=0 "));
    // Memory of the running command's arguments and of its request.
    assert!(w.run(c, "CLIENT INFO").contains(" qbuf=26 qbuf-free=0 argv-mem=10 "));
    let info = w.run(c, "INFO");
    assert!(info.contains("client_recent_max_input_buffer:70000\r"), "{info}");
    assert!(info.contains("client_recent_max_output_buffer:300000\r"));
    let normal = info.split("mem_clients_normal:").nth(1).and_then(|l| l.split('\r').next());
    assert!(normal.expect("a field").parse::<u64>().expect("a number") > 370_000);
    // The client has read its output.
    w.set_unsent(slow, 0);
    assert!(w.run(c, "CLIENT LIST ID 2").contains(" oll=0 omem=0 "));
    w.advance_ms(10_000);
    assert!(w.run(c, "INFO clients").contains("client_recent_max_output_buffer:0\r"));
}

#[test]
fn published_messages_count_in_tot_net_out() {
    let (mut w, [c, listener]) = World::new().with_clients();
    w.run(listener, "SUBSCRIBE news");
    let sent = |w: &mut World| {
        let line = w.run(c, "CLIENT LIST ID 2");
        line.split(" tot-net-out=").nth(1).and_then(|l| l.split(' ').next()).map(str::to_owned)
    };
    let before: u64 = sent(&mut w).expect("a field").parse().expect("a number");
    w.run(c, "PUBLISH news hello");
    let after: u64 = sent(&mut w).expect("a field").parse().expect("a number");
    assert_eq!(after - before, "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n".len() as u64);
}

#[test]
fn hard_output_limit_closes_at_once() {
    let (mut w, [c, listener]) = with_output_limit(&["pubsub", "1000", "0", "0"]).with_clients();
    w.run(listener, "SUBSCRIBE news");
    w.set_unsent(c, 1_000_000);
    w.set_unsent(listener, 999);
    assert!(w.closed().is_empty(), "the limit is for pubsub clients only");
    w.set_unsent(listener, 1000);
    w.set_unsent(listener, 1000);
    assert_eq!(w.closed(), [listener]);
    assert!(w.run(c, "INFO stats").contains("client_output_buffer_limit_disconnections:1\r"));
}

#[test]
fn soft_output_limit_closes_idle_client_after_timeout() {
    let (mut w, [a, b]) = with_output_limit(&["normal", "0", "500", "3"]).with_clients();
    w.set_unsent(a, 500);
    w.set_unsent(b, 500);
    let began = w.now.mono;
    assert!(w.node.clients.slow_readers_deadline(&w.node.config) == began + Duration::from_secs(3));
    w.advance_ms(1000);
    w.set_unsent(b, 499);
    w.set_unsent(b, 500);
    w.advance_ms(1999);
    assert!(w.closed().is_empty());
    w.advance_ms(1);
    assert_eq!(w.closed(), [a]);
    w.advance_ms(1000);
    assert_eq!(w.closed(), [b], "the timeout restarts when the output falls below the limit");
    assert_eq!(w.node.clients.slow_readers_deadline(&w.node.config), tanist_types::Mono::NEVER);
}

/// As in Redis, which closes the client once more than 0 whole seconds have passed.
#[test]
fn soft_limit_of_0_seconds_allows_short_peaks() {
    let (mut w, slow) = with_output_limit(&["normal", "0", "500", "0"]).with_client();
    w.set_unsent(slow, 5000);
    w.advance_ms(999);
    assert!(w.closed().is_empty());
    w.advance_ms(1);
    assert_eq!(w.closed(), [slow]);
}

#[test]
fn new_output_limit_applies_to_pending_output() {
    let (mut w, [c, slow]) = World::new().with_clients();
    w.set_unsent(slow, 5000);
    let words: [&[u8]; 4] = [b"CONFIG", b"SET", b"client-output-buffer-limit", b"normal 4000 0 0"];
    assert_eq!(w.send(c, &words).0, b"+OK\r\n");
    assert!(w.node.next_deadline() <= w.now.mono);
    w.advance_ms(0);
    assert_eq!(w.closed(), [slow]);
}

#[test]
fn query_buffer_limit_is_logged_and_counted() {
    let (mut w, [c, large]) = World::new().with_clients();
    w.step(Input::QueryBufferExceeded(large));
    let logged = |o| matches!(o, Output::Log(_, text) if text.contains("client-query-buffer-limit: id=2 "));
    assert!(w.outs.drain().any(logged));
    assert!(w.run(c, "INFO stats").contains("client_query_buffer_limit_disconnections:1\r"));
}

#[test]
fn maxmemory_clients_closes_largest_client_first() {
    let (mut w, [c, exempt, large, small]) = World::new().with_clients();
    assert_eq!(w.run(exempt, "CLIENT NO-EVICT ON"), "OK");
    assert_eq!(w.run(c, "CONFIG SET maxmemory-clients 600kb"), "OK");
    let unread = |w: &mut World, session, unread| {
        w.step(Input::Buffered { session, unread, spare: 0, unsent: 0 });
    };
    unread(&mut w, exempt, 300_000);
    unread(&mut w, large, 200_000);
    assert_eq!(w.closed(), []);
    unread(&mut w, small, 150_000);
    assert_eq!(w.closed(), [large]);
    assert_eq!(w.run(c, &format!("CLIENT LIST ID {}", large.0)), "");
    assert!(w.run(c, "INFO stats").contains("evicted_clients:1\r"));
    // The remaining clients are within the limit. A client with `NO-EVICT` counts towards it but is never closed.
    w.step(Input::Closed(large));
    unread(&mut w, exempt, 900_000);
    let mut closed = w.closed();
    closed.sort();
    assert_eq!(closed, [c, small]);
    w.step(Input::Closed(c));
    // A percentage of `maxmemory`; no limit if that is 0.
    let d = w.connect();
    w.run(d, "CONFIG SET maxmemory-clients 1%");
    unread(&mut w, d, 500_000);
    assert_eq!(w.closed(), []);
    let e = w.connect();
    w.run(e, "CONFIG SET maxmemory 10mb");
    // Applied at once. The exempt client alone exceeds the limit, so the others are closed, largest first.
    assert_eq!(w.closed(), [d, e]);
}

/// An operator who set the limit too low must be able to connect and raise it.
#[test]
fn tiny_maxmemory_clients_still_allows_small_clients() {
    let (mut w, [c, large]) = World::new().with_clients();
    for limit in ["maxmemory-clients 1", "maxmemory-clients 1% maxmemory 50"] {
        assert_eq!(w.run(c, &format!("CONFIG SET {limit}")), "OK");
        w.run(c, "PING");
        w.advance_ms(1000);
        assert_eq!(w.closed(), [], "{limit}");
    }
    w.step(Input::Buffered { session: large, unread: 128 << 10, spare: 0, unsent: 0 });
    assert_eq!(w.closed(), [large]);
}

#[test]
fn unauthenticated_client_has_small_output_limit() {
    let (mut w, [authenticated, other]) = World::configured(&[("requirepass", "secret")]).with_clients();
    assert_eq!(w.run(authenticated, "AUTH secret"), "OK");
    w.set_unsent(authenticated, 100_000);
    w.set_unsent(other, 1023);
    assert!(w.closed().is_empty());
    w.set_unsent(other, 1024);
    assert_eq!(w.closed(), [other]);
}

#[test]
fn batch_beyond_hard_limit_gets_no_replies() {
    let (mut w, [c, other]) = with_output_limit(&["normal", "100000", "0", "0"]).with_clients();
    w.run(other, &format!("SET k {}", "x".repeat(40_000)));
    assert_eq!(w.raw(c, b"GET k\r\nGET k\r\n").1, Next::Continue);
    // The whole transaction runs; the rest of the batch does not.
    let batch = b"GET k\r\nMULTI\r\nGET k\r\nGET k\r\nSET done 1\r\nEXEC\r\nSET more 1\r\n";
    assert_eq!(w.raw(c, batch), (Vec::new(), Next::Close));
    assert_eq!(w.run(other, "MGET done more"), "[1 (nil)]");
    assert!(w.run(other, "INFO stats").contains("client_output_buffer_limit_disconnections:1\r"));
}

#[test]
fn replies_stop_at_the_output_limit() {
    let (mut w, c) = with_output_limit(&["normal", "100000", "0", "0"]).with_client();
    w.run(c, "HSET h a 1");
    w.run(c, "SADD s a");
    w.run(c, "ZADD z 1 a");
    for command in ["HRANDFIELD h", "SRANDMEMBER s", "ZRANDMEMBER z"] {
        for count in ["-60000000", "-999999999999"] {
            let c = w.connect();
            let sent = format!("{command} {count}\r\n");
            assert_eq!(w.raw(c, sent.as_bytes()), (Vec::new(), Next::Close), "{command} {count}");
        }
        // Without an output limit, and in scripts, a fixed maximum protects the memory.
        let (name, key) = command.split_once(' ').expect("two words");
        let script = format!("return redis.call('{name}','{key}',-67108865)");
        let other = w.connect();
        assert!(
            show(&w.call(other, &[b"EVAL", script.as_bytes(), b"0"]))
                .starts_with("-ERR value is out of range"),
            "{command}"
        );
        let refused = "-ERR value is out of range";
        let (mut unlimited, other) = with_output_limit(&["normal", "0", "0", "0"]).with_client();
        for count in ["-67108865", "-9223372036854775807"] {
            assert_eq!(unlimited.run(other, &format!("{command} {count}")), refused, "{command} {count}");
        }
    }
}

/// The limit that cuts a reply short must also close the client, even if the batch changes the client's
/// class: a client would wait forever for the rest of an array.
#[test]
fn truncated_reply_is_never_sent() {
    let (mut w, c) = with_output_limit(&["pubsub", "100000", "0", "0"]).with_client();
    w.run(c, "SADD s a");
    let endless = "SRANDMEMBER s -999999999999\r\n";
    for after in ["", "RESET\r\n"] {
        let c = w.connect();
        w.run(c, "HELLO 3");
        let got = w.raw(c, format!("SUBSCRIBE c\r\n{endless}{after}").as_bytes());
        assert_eq!((got.0.len(), got.1), (0, Next::Close), "{after}");
    }
    // A transaction has one limit, that of the client's class when it began: here none.
    let c = w.connect();
    w.run(c, "HELLO 3");
    let (out, next) =
        w.raw(c, format!("MULTI\r\nSUBSCRIBE c\r\n{endless}UNSUBSCRIBE\r\nEXEC\r\n").as_bytes());
    assert!(String::from_utf8_lossy(&out).contains("-ERR value is out of range"));
    assert_eq!(next, Next::Continue);
    // After `UNSUBSCRIBE` the limit for normal clients applies at once.
    let c = w.connect();
    w.run(c, "HELLO 3");
    w.run(c, "SUBSCRIBE c");
    let (out, next) = w.raw(c, b"UNSUBSCRIBE\r\nSRANDMEMBER s -50000\r\n");
    assert_eq!((decode(&out).len(), next), (2, Next::Continue));
}

#[test]
fn tracking_prefixes_count_as_client_memory() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CLIENT NO-EVICT ON");
    w.run(c, "CONFIG SET maxmemory-clients 128kb");
    let many = w.connect();
    let prefixes: Vec<String> = (0..3000).map(|i| format!("PREFIX {i:012}")).collect();
    w.run(many, "HELLO 3");
    w.raw(many, format!("CLIENT TRACKING ON BCAST {}\r\n", prefixes.join(" ")).as_bytes());
    assert_eq!(w.closed(), [many]);
}

#[test]
fn request_above_maxmemory_clients_is_not_run() {
    let (mut w, [c, large]) = World::new().with_clients();
    w.run(c, "CLIENT NO-EVICT ON");
    w.run(c, "CONFIG SET maxmemory-clients 128kb");
    let request = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$131072\r\n{}\r\n", "x".repeat(131_072));
    assert_eq!(w.raw(large, request.as_bytes()), (Vec::new(), Next::Close));
    assert_eq!(w.closed(), [large]);
    assert_eq!(w.run(c, "EXISTS k"), ":0");
}

#[test]
fn batch_keeps_old_collections_for_the_background_but_does_not_pile_up_new_ones() {
    let (mut w, c) = World::new().with_client();
    for _ in 0..100 {
        w.run(c, &format!("RPUSH list {}", "x".repeat(10_000)));
    }
    let mut deferred = |line: fn(usize) -> String| {
        let before = w.node.stats.lazyfreed_objects;
        w.raw(c, (0..60).map(line).collect::<String>().as_bytes());
        w.node.stats.lazyfreed_objects - before
    };
    assert!((1..20).contains(&deferred(|_| "COPY list copy REPLACE\r\n".to_owned())));
    deferred(|number| format!("COPY list {number}\r\n"));
    assert_eq!(deferred(|number| format!("DEL {number}\r\n")), 60);
}

#[test]
fn replies_before_quit_count_for_the_limits() {
    for w in
        [with_output_limit(&["normal", "1mb", "0", "0"]), World::configured(&[("maxmemory-clients", "1mb")])]
    {
        let (mut w, c) = w.with_client();
        assert_eq!(w.raw(c, b"QUIT\r\n").1, Next::Close);
        w.set_unsent(c, 2 << 20);
        assert_eq!(w.closed(), [c]);
    }
}

#[test]
fn listener_gets_nothing_after_quit_and_can_be_killed_while_it_lags() {
    for command in ["SUBSCRIBE news", "MONITOR"] {
        let (mut w, [c, listener]) = World::new().with_clients();
        w.run(listener, command);
        w.raw(listener, b"QUIT\r\n");
        w.set_unsent(listener, 100);
        w.outs.drain();
        assert_eq!(w.run(c, "PUBLISH news x"), ":0");
        assert!(w.outs.is_empty(), "{command}");
        assert_eq!(w.run(c, &format!("CLIENT KILL ID {}", listener.0)), ":1");
    }
}
