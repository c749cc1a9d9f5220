//! Commands that block until a key is ready.

use super::*;

impl World {
    /// Sends a command that is expected to block.
    pub(super) fn wait(&mut self, id: SessionId, line: &str) {
        assert!(self.replies(id, line).is_empty(), "{line} blocks");
    }

    /// Returns everything sent to sessions outside of their batches, in order.
    fn sent(&mut self) -> Vec<(SessionId, String)> {
        let mut sent = Vec::new();
        for output in self.outs.drain() {
            if let Output::Send { session, bytes } = output {
                sent.extend(decode(&bytes).iter().map(|reply| (session, show(reply))));
            }
        }
        sent
    }
}

#[test]
fn blocked_clients_are_served_fifo_and_logged() {
    let (mut w, [a, b, c]) = World::new().with_clients();
    w.record();
    w.wait(a, "BLPOP x k 0");
    w.wait(b, "BRPOP k 0");
    assert_eq!(w.info(c, "blocked_clients"), "2");
    assert_eq!(w.info(c, "total_blocking_keys"), "2");
    assert_eq!(w.info(c, "total_blocking_keys_on_nokey"), "0");
    assert!(w.run(c, "CLIENT LIST").lines().next().expect("a line").contains(" flags=b "));
    assert_eq!(w.run(c, "RPUSH k 1 2 3"), ":3");
    let outs: Vec<Output> = w.outs.drain().collect();
    let text: Vec<String> = outs.iter().map(|o| format!("{o:?}")).collect();
    assert!(matches!(outs[1], Output::Resume(id) if id == a), "{text:?}");
    assert!(matches!(outs[3], Output::Resume(id) if id == b), "{text:?}");
    for (out, expected) in [(&outs[0], "[k 1]"), (&outs[2], "[k 3]")] {
        let Output::Send { bytes, .. } = out else { panic!("{text:?}") };
        assert_eq!(show(&decode(bytes)[0]), expected);
    }
    assert_eq!(w.recorded(), ["SELECT 0", "RPUSH k 1 2 3", "LPOP k", "RPOP k"]);
    assert_eq!(w.info(c, "blocked_clients"), "0");
    assert_eq!(w.info(c, "total_blocking_keys"), "0");
    assert_eq!(w.run(c, "LRANGE k 0 -1"), "[2]");
}

#[test]
fn blpop_serves_first_key_argument_after_exec() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.wait(a, "BLPOP k1 k2 0");
    w.run_all(b, &["MULTI", "RPUSH k2 x", "RPUSH k1 y", "EXEC"]);
    assert_eq!(w.sent(), [(a, "[k1 y]".into())]);
    w.run(b, "DEL k2");
    w.wait(a, "BLPOP k1 k2 0");
    w.run_all(b, &["MULTI", "RPUSH k1 x", "DEL k1", "EXEC"]);
    assert!(w.sent().is_empty(), "the list is gone after EXEC");
    w.run(b, "SET k1 text");
    assert!(w.sent().is_empty(), "a key of another type wakes no client");
    w.run(b, "RPUSH k2 z");
    assert_eq!(w.sent(), [(a, "-WRONGTYPE Operation against a key holding the wrong kind of value".into())]);
}

#[test]
fn blpop_in_transaction_returns_null_at_once() {
    let (mut w, a) = World::new().with_client();
    for line in ["MULTI", "BLPOP k 0", "EXEC"] {
        w.replies(a, line);
    }
    assert_eq!(w.raw(a, b"MULTI\r\nBLPOP k 0\r\nEXEC\r\n").0, b"+OK\r\n+QUEUED\r\n*1\r\n*-1\r\n");
}

#[test]
fn blpop_times_out_and_rejects_invalid_timeouts() {
    let (mut w, [a, b]) = World::new().with_clients();
    let before = w.now.mono;
    w.wait(a, "BLPOP k 0.0205");
    w.wait(b, "BLPOP k 0");
    assert_eq!(w.node.next_deadline(), before + Duration::from_millis(21));
    w.advance_ms(20);
    assert!(w.sent().is_empty());
    w.advance_ms(1);
    assert_eq!(w.sent(), [(a, "(nil)".into())]);
    w.advance_ms(1_000_000_000);
    assert!(w.sent().is_empty(), "0 means no timeout");
    assert_eq!(w.info(a, "total_blocking_keys"), "1");
    for (text, error) in [
        ("x", "-ERR timeout is not a float or out of range"),
        ("nan", "-ERR timeout is not a float or out of range"),
        ("-1", "-ERR timeout is negative"),
        ("-inf", "-ERR timeout is negative"),
        ("inf", "-ERR timeout is out of range"),
        ("1e30", "-ERR timeout is out of range"),
        ("9223372036854775", "-ERR timeout is out of range"),
    ] {
        assert_eq!(w.run(a, &format!("BLPOP k {text}")), error, "{text}");
    }
}

#[test]
fn list_that_expires_during_exec_wakes_no_client() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.node.config.set("enable-debug-command", &["yes"]).expect("a directive");
    w.wait(a, "BRPOP k 0");
    w.record();
    w.run_all(b, &["MULTI", "RPUSH k hello", "PEXPIRE k 100", "DEBUG SLEEP 0.2", "EXEC"]);
    assert!(w.sent().is_empty());
    let log = w.recorded();
    assert!(log[3].starts_with("PEXPIREAT k "), "{log:?}");
    assert_eq!(log[4..], ["EXEC", "UNLINK k"]);
    w.run(b, "RPUSH k again");
    assert_eq!(w.sent(), [(a, "[k again]".into())]);
}

#[test]
fn client_unblock_returns_null_or_error() {
    let (mut w, [a, b]) = World::new().with_clients();
    let unblocked = "-UNBLOCKED client unblocked via CLIENT UNBLOCK";
    for (word, expected) in [("", "(nil)"), (" TIMEOUT", "(nil)"), (" ERROR", unblocked)] {
        w.wait(a, "BLPOP k 10");
        assert_eq!(w.run(b, &format!("CLIENT UNBLOCK {}{word}", a.0)), ":1");
        assert_eq!(w.sent(), [(a, expected.to_owned())]);
        assert_eq!(w.run(b, &format!("CLIENT UNBLOCK {}", a.0)), ":0");
    }
    assert_eq!(w.info(b, "total_blocking_keys"), "0");
    assert!(w.run(b, "INFO commandstats").contains("cmdstat_blpop:calls=3,"));
    assert!(
        w.run(b, "INFO commandstats")
            .contains("cmdstat_blpop:calls=3,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=1")
    );
    w.advance_ms(20_000);
    assert!(w.sent().is_empty(), "the timeout is cancelled");
}

#[test]
fn blocked_client_resumes_pipeline_and_skips_reply() {
    let (mut w, [a, b]) = World::new().with_clients();
    assert_eq!(w.raw(a, b"BLPOP k 0\r\nPING\r\n"), (Vec::new(), Next::Wait));
    w.run(b, "RPUSH k 1");
    assert_eq!(w.sent(), [(a, "[k 1]".into())]);
    assert_eq!(w.raw(a, b"CLIENT REPLY SKIP\r\nBLPOP k 0\r\n"), (Vec::new(), Next::Wait));
    w.run(b, "RPUSH k 1");
    let outs: Vec<Output> = w.outs.drain().collect();
    assert!(matches!(outs[..], [Output::Resume(id)] if id == a), "{outs:?}");
    assert_eq!(w.run(a, "PING"), "PONG");
}

#[test]
fn every_command_that_creates_a_list_wakes_blpop() {
    let ways: [&[&str]; 6] = [
        &["RENAME l k"],
        &["COPY l k"],
        &["SELECT 1", "RPUSH k a", "MOVE k 0", "SELECT 0"],
        &["SELECT 1", "RPUSH k a", "SWAPDB 0 1", "SELECT 0"],
        &["SELECT 1", "RPUSH k a", "SELECT 0", "SWAPDB 1 0"],
        &["SELECT 1", "RPUSH l a", "COPY l k DB 0", "SELECT 0"],
    ];
    for way in ways {
        let (mut w, [a, b]) = World::new().with_clients();
        w.run(b, "RPUSH l a");
        w.wait(a, "BLPOP k 0");
        for line in way {
            w.run(b, line);
        }
        assert_eq!(w.sent(), [(a, "[k a]".into())], "{way:?}");
    }
}

#[test]
fn restored_list_wakes_blpop() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run(b, "RPUSH l a");
    let payload = w.replies(b, "DUMP l")[0].as_bytes().expect("a payload").to_vec();
    w.wait(a, "BLPOP k 0");
    assert_eq!(w.send(b, &[b"RESTORE", b"k", b"0", &payload]).0, b"+OK\r\n");
    assert_eq!(w.sent(), [(a, "[k a]".into())]);
}

#[test]
fn closed_client_is_not_served() {
    let (mut w, [a, b, c]) = World::new().with_clients();
    w.wait(a, "BLPOP k k k 5");
    w.wait(b, "BLPOP k 5");
    w.step(Input::Closed(a));
    w.run(c, "RPUSH k 1");
    assert_eq!(w.sent(), [(b, "[k 1]".into())]);
    w.wait(b, "BLPOP k 5");
    w.run(c, &format!("CLIENT KILL ID {}", b.0));
    assert_eq!(w.info(c, "total_blocking_keys"), "0");
    assert_eq!(w.run(c, "RPUSH k 1"), ":1");
}

#[test]
fn client_pause_write_delays_blocked_clients() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.wait(a, "BLPOP k 0");
    w.run_all(b, &["MULTI", "RPUSH k 5", "CLIENT PAUSE 300 WRITE", "EXEC"]);
    assert!(w.sent().is_empty());
    assert_eq!(w.run(b, "LLEN k"), ":1");
    w.advance_ms(300);
    assert_eq!(w.sent(), [(a, "[k 5]".into())]);
}

#[test]
fn monitor_shows_blocked_command_once() {
    let (mut w, [a, b, m]) = World::new().with_clients();
    w.run(m, "MONITOR");
    w.wait(a, "BLPOP k 0");
    assert_eq!(w.sent().len(), 1);
    w.run(b, "RPUSH k 1");
    let sent = w.sent();
    assert_eq!(sent.len(), 2, "{sent:?}");
    assert_eq!(sent[1], (a, "[k 1]".into()));
}

#[test]
fn xread_block_returns_entries_after_given_id() {
    let (mut w, [a, b, c]) = World::new().with_clients();
    w.run(c, "XADD s 1-1 f v");
    w.wait(a, "XREAD BLOCK 0 STREAMS none s $ $");
    w.wait(b, "XREAD COUNT 1 BLOCK 5000 STREAMS s 2-0");
    w.run(c, "XADD s 1-2 f v");
    assert_eq!(w.sent(), [(a, "[[s [[1-2 [f v]]]]]".into())], "the other client waits for ids above 2-0");
    w.run_all(c, &["MULTI", "XADD s 3-1 f v", "XADD s 4-1 f v", "EXEC"]);
    assert_eq!(w.sent(), [(b, "[[s [[3-1 [f v]]]]]".into())]);
    w.wait(b, "XREAD BLOCK 5000 STREAMS s $");
    w.run(c, "DEL s");
    w.run(c, "XADD s 1-1 f v");
    assert!(w.sent().is_empty(), "$ stays the id that it was when XREAD began");
    w.advance_ms(5000);
    assert_eq!(w.sent(), [(b, "(nil)".into())]);
    assert_eq!(w.run(c, "XREAD BLOCK x STREAMS s $"), "-ERR timeout is not an integer or out of range");
    assert_eq!(w.run(c, "XREAD BLOCK -1 STREAMS s $"), "-ERR timeout is negative");
}

#[test]
fn blocked_consumers_get_new_entries_fifo() {
    let (mut w, [a, b, c]) = World::new().with_clients();
    w.run(c, "XGROUP CREATE s g $ MKSTREAM");
    w.record();
    w.wait(a, "XREADGROUP GROUP g alice COUNT 1 BLOCK 0 STREAMS s >");
    w.wait(b, "XREADGROUP GROUP g bob COUNT 1 BLOCK 0 STREAMS s >");
    assert_eq!(
        w.recorded(),
        ["SELECT 0", "XGROUP CREATECONSUMER s g alice", "XGROUP CREATECONSUMER s g bob"]
    );
    w.run_all(c, &["MULTI", "XADD s 1-1 f v", "XADD s 2-1 f v", "EXEC"]);
    assert_eq!(w.sent(), [(a, "[[s [[1-1 [f v]]]]]".into()), (b, "[[s [[2-1 [f v]]]]]".into())]);
    let claim = |who: &str, id: &str| {
        format!("XCLAIM s g {who} 0 {id} TIME 1700000000000 RETRYCOUNT 1 FORCE JUSTID LASTID {id}")
    };
    assert_eq!(
        w.recorded(),
        [
            "MULTI".to_owned(),
            "XADD s 1-1 f v".into(),
            "XADD s 2-1 f v".into(),
            "EXEC".into(),
            "MULTI".into(),
            claim("alice", "1-1"),
            "XGROUP SETID s g 1-1 ENTRIESREAD 1".into(),
            "EXEC".into(),
            "MULTI".into(),
            claim("bob", "2-1"),
            "XGROUP SETID s g 2-1 ENTRIESREAD 2".into(),
            "EXEC".into(),
        ]
    );
    assert_eq!(w.run(c, "XPENDING s g"), "[:2 1-1 2-1 [[alice 1] [bob 1]]]");
}

#[test]
fn xreadgroup_unblocks_with_error_if_group_is_gone() {
    let missing = "-NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option";
    let other = "-WRONGTYPE Operation against a key holding the wrong kind of value";
    for (line, expected) in [
        ("XGROUP DESTROY s g", missing),
        ("DEL s", missing),
        ("FLUSHALL", missing),
        ("SET s text", other),
        ("RENAME t s", missing),
    ] {
        let (mut w, [a, b, c]) = World::new().with_clients();
        w.run(c, "XADD t 1-1 f v");
        w.run(c, "XGROUP CREATE s g $ MKSTREAM");
        w.wait(a, "XREADGROUP GROUP g alice BLOCK 0 STREAMS s >");
        w.wait(b, "XREAD BLOCK 0 STREAMS none $");
        assert_eq!(w.info(c, "total_blocking_keys_on_nokey"), "1");
        w.run(c, line);
        assert_eq!(w.sent(), [(a, expected.to_owned())], "{line}");
        assert_eq!(w.info(c, "total_blocking_keys"), "1");
    }
}

#[test]
fn xread_in_transaction_or_script_never_blocks() {
    let (mut w, a) = World::new().with_client();
    w.run(a, "XGROUP CREATE s g $ MKSTREAM");
    for line in ["XREAD BLOCK 0 STREAMS s $", "XREADGROUP GROUP g alice BLOCK 0 STREAMS s >"] {
        assert_eq!(w.run(a, "MULTI"), "OK");
        w.run(a, line);
        assert_eq!(w.run(a, "EXEC"), "[(nil)]", "{line}");
        let words: Vec<String> = line.split(' ').map(|word| format!("'{word}'")).collect();
        let script = format!("return(redis.call({}))", words.join(","));
        assert_eq!(w.run(a, &format!("EVAL {script} 0")), "(nil)", "{line}");
    }
}

#[test]
fn blocked_zpop_clients_are_served_fifo_and_logged() {
    let (mut w, [a, b, c, d]) = World::new().with_clients();
    w.record();
    w.wait(a, "BZPOPMIN x z 0");
    w.wait(b, "BZPOPMAX z 0.5");
    w.wait(c, "BZMPOP 0 2 y z MAX COUNT 2");
    assert_eq!(w.run(d, "ZADD z 1 one 2 two 3 three 4 four"), ":4");
    assert_eq!(
        w.sent(),
        [(a, "[z one 1]".into()), (b, "[z four 4]".into()), (c, "[z [[three 3] [two 2]]]".into())]
    );
    assert_eq!(
        w.recorded(),
        ["SELECT 0", "ZADD z 1 one 2 two 3 three 4 four", "ZPOPMIN z", "ZPOPMAX z", "ZPOPMAX z 2"]
    );
    assert_eq!(w.run(d, "EXISTS z"), ":0");
    assert_eq!(w.info(d, "blocked_clients"), "0");
    w.wait(b, "BZPOPMAX z 0.5");
    w.run(d, "RPUSH z x");
    assert!(w.sent().is_empty(), "a list does not wake BZPOPMAX");
    w.advance_ms(500);
    assert_eq!(w.sent(), [(b, "(nil)".into())]);
}

#[test]
fn every_command_that_creates_a_zset_wakes_bzpopmin() {
    for line in [
        "ZUNIONSTORE k 1 z",
        "ZRANGESTORE k z 0 -1",
        "RENAME z k",
        "COPY z k",
        "ZINCRBY k 1 a",
        "SORT z STORE k",
    ] {
        let (mut w, [a, b]) = World::new().with_clients();
        w.run(b, "ZADD z 1 a");
        w.wait(a, "BZPOPMIN k 0");
        let other = line == "SORT z STORE k";
        w.run(b, line);
        let expected = if other { vec![] } else { vec![(a, "[k a 1]".to_owned())] };
        assert_eq!(w.sent(), expected, "{line}");
    }
}

#[test]
fn bzpop_returns_at_once_in_transaction_or_on_error() {
    let (mut w, a) = World::new().with_client();
    for line in ["BZPOPMIN k 0", "BZMPOP 0 1 k MIN"] {
        w.run(a, "MULTI");
        w.run(a, line);
        assert_eq!(w.run(a, "EXEC"), "[(nil)]", "{line}");
    }
    w.run(a, "SET text x");
    for (line, error) in [
        ("BZPOPMIN text 0", "-WRONGTYPE Operation against a key holding the wrong kind of value"),
        ("BZPOPMIN k x", "-ERR timeout is not a float or out of range"),
        ("BZMPOP -1 1 k MIN", "-ERR timeout is negative"),
        ("BZMPOP 0 0 k MIN", "-ERR numkeys should be greater than 0"),
        ("BZMPOP 0 1 k FOO", "-ERR syntax error"),
    ] {
        assert_eq!(w.run(a, line), error, "{line}");
    }
}

#[test]
fn expired_key_is_deleted_and_wakes_no_client() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.record();
    w.run(b, "SELECT 1");
    w.run(b, "RPUSH k v");
    w.run(b, "PEXPIRE k 5");
    w.wait(a, "BLPOP k 0");
    w.now.wall_us += 5_000;
    w.recorded();
    w.run(b, "SWAPDB 0 1");
    assert!(w.sent().is_empty());
    assert_eq!(w.recorded(), ["SWAPDB 0 1", "SELECT 0", "UNLINK k"]);
}

#[test]
fn blocked_reader_claims_an_entry_once_it_is_idle_or_released() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run_all(b, &["XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g first STREAMS s >"]);
    w.wait(a, "XREADGROUP GROUP g second BLOCK 0 CLAIM 1000 STREAMS s >");
    w.advance_ms(900);
    assert!(w.sent().is_empty());
    w.advance_ms(100);
    assert_eq!(w.sent(), [(a, "[[s [[1-1 [f v] :1000 :1]]]]".into())]);
    w.wait(a, "XREADGROUP GROUP g third BLOCK 0 CLAIM 1000 STREAMS s >");
    w.run(b, "XNACK s g FAIL IDS 1 1-1");
    assert!(matches!(&w.sent()[..], [(_, reply)] if reply.contains("1-1")));
}

#[test]
fn new_entry_runs_two_commands_of_each_group_however_many_consumers_wait() {
    for claim in ["", "CLAIM 5000 "] {
        let (mut w, writer) = World::new().with_client();
        w.run_all(writer, &["XGROUP CREATE s g0 $ MKSTREAM", "XGROUP CREATE s g1 $"]);
        let readers: Vec<SessionId> = (0..100).map(|_| w.connect()).collect();
        for (at, id) in readers.iter().enumerate() {
            w.wait(*id, &format!("XREADGROUP GROUP g{} c{at} BLOCK 0 {claim}STREAMS s >", at % 2));
        }
        for served in readers.chunks(2).take(3) {
            w.run_all(writer, &["CONFIG RESETSTAT", "XADD s * f v"]);
            assert_eq!(Vec::from_iter(w.sent().into_iter().map(|(id, _)| id)), served);
            // Each command reads the stream twice.
            assert_eq!(w.info(writer, "keyspace_hits"), "8");
        }
        w.run(writer, "XGROUP DESTROY s g1");
        let refused = w.sent();
        assert!(refused.len() == 47 && refused.iter().all(|(_, reply)| reply.starts_with("-NOGROUP")));
    }
}

#[test]
fn claiming_reader_behind_a_rival_still_gets_the_idle_entries_of_its_other_stream() {
    let (mut w, [a, b, c]) = World::new().with_clients();
    w.run_all(c, &["XGROUP CREATE s g $ MKSTREAM", "XGROUP CREATE t g $ MKSTREAM", "XADD t 1-1 f v"]);
    w.run(c, "XREADGROUP GROUP g first STREAMS t >");
    w.wait(a, "XREADGROUP GROUP g a BLOCK 0 CLAIM 1000 STREAMS s >");
    w.wait(b, "XREADGROUP GROUP g b BLOCK 0 CLAIM 1000 STREAMS s t > >");
    w.advance_ms(1000);
    assert_eq!(w.sent(), [(b, "[[t [[1-1 [f v] :1000 :1]]]]".into())]);
}
