//! `MIGRATE`: what is sent and removed, and that no key is lost.

use super::*;

impl World {
    /// Starts a migration. Returns its number and the commands sent, with payloads shown as `...`.
    fn begin(&mut self, c: SessionId, line: &str) -> (u64, Vec<String>) {
        assert!(self.migrate(c, line).is_empty(), "{line} blocks");
        let exchange = self.outs.drain().find_map(|output| match output {
            Output::Exchange { number, bytes, host, port, identity, .. } => {
                assert!(bytes.starts_with(&identity) && (identity.is_empty() || line.contains("AUTH")));
                Some((number, bytes, host, port))
            }
            _ => None,
        });
        let (number, bytes, host, port) = exchange.expect("a connection request");
        assert_eq!((host.as_str(), port), ("10.0.0.9", 7000));
        let mut batch = Batch::new();
        batch.parse(&bytes, &Limits::default(), 100).expect("commands");
        let words = |i: usize| {
            let args = batch.args(i, &bytes);
            let shown =
                |w: &[u8]| if w.len() > 10 { "...".into() } else { String::from_utf8_lossy(w).into_owned() };
            args.iter().map(shown).collect::<Vec<_>>().join(" ")
        };
        (number, (0..batch.len()).map(words).collect())
    }

    /// Sends this command, `-` standing for an empty argument. Returns its replies.
    fn migrate(&mut self, c: SessionId, line: &str) -> Vec<String> {
        let words: Vec<&[u8]> =
            line.split(' ').map(|w| if w == "-" { b"".as_slice() } else { w.as_bytes() }).collect();
        decode(&self.send(c, &words).0).iter().map(show).collect()
    }

    fn reply_from_target(&mut self, number: u64, bytes: &[u8]) {
        self.step(Input::Exchanged { number, bytes: bytes.to_vec() });
    }
}

#[test]
fn migrated_keys_are_deleted_after_target_confirms() {
    let (mut w, [c, listener]) = World::new().with_clients();
    w.run(c, "CONFIG SET notify-keyspace-events Eg");
    w.run(listener, "SUBSCRIBE __keyevent@0__:del");
    w.run(c, "SET a 1");
    w.run(c, "SET b 2 PX 5000");
    w.run(c, "SET gone 3 PX 10");
    w.now.wall_us += 20_000;
    w.record();
    let line = "MIGRATE 10.0.0.9 7000 - 3 2000 REPLACE AUTH2 me secret KEYS a none b gone";
    let (number, sent) = w.begin(c, line);
    assert_eq!(sent, ["AUTH me secret", "SELECT 3", "RESTORE a 0 ... REPLACE", "RESTORE b 4980 ... REPLACE"]);
    assert_eq!(w.recorded(), ["SELECT 0", "UNLINK gone"]);
    w.reply_from_target(number, b"+OK\r\n+OK\r\n+O");
    let reader = w.connect();
    assert_eq!(w.run(reader, "GET a"), "1", "the key stays until the target confirms");
    w.reply_from_target(number, b"K\r\n+OK\r\n");
    assert_eq!(w.recorded(), ["DEL a b"]);
    let sent: Vec<Output> = w.outs.drain().collect();
    let to = |id: SessionId| {
        let of = |o: &Output| match o {
            Output::Send { session, bytes } if *session == id => {
                Some(String::from_utf8_lossy(bytes).into_owned())
            }
            _ => None,
        };
        sent.iter().filter_map(of).collect::<String>()
    };
    assert_eq!(to(c), "+OK\r\n");
    assert!(to(listener).contains("\r\na\r\n") && to(listener).contains("\r\nb\r\n"));
    assert!(sent.iter().any(|o| matches!(o, Output::Resume(id) if *id == c)));
    assert!(sent.iter().any(|o| matches!(o, Output::ExchangeEnd { keep: true, .. })));
    assert_eq!(w.run(reader, "EXISTS a b"), ":0");
}

#[test]
fn writes_wait_for_migrate_and_reads_do_not() {
    let (mut w, [c, other]) = World::new().with_clients();
    w.run(c, "SET a 1");
    w.run(c, "SET b 1");
    let (number, _) = w.begin(c, "MIGRATE 10.0.0.9 7000 a 0 2000");
    assert_eq!(w.run(other, "GET a"), "1");
    assert_eq!(w.run(other, "PUBLISH x y"), ":0");
    let (out, next) = w.send(other, &[b"INCR", b"a"]);
    assert!(out.is_empty() && next == Next::Wait);
    w.reply_from_target(number, b"+OK\r\n+OK\r\n");
    assert!(w.outs.drain().any(|o| matches!(o, Output::Resume(id) if id == other)));
    assert_eq!(w.run(other, "INCR a"), ":1", "held commands run after the key is deleted");
}

#[test]
fn migrate_keeps_copied_and_rejected_keys() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "MSET a 1 b 2");
    let (number, sent) = w.begin(c, "MIGRATE 10.0.0.9 7000 a 0 2000 COPY");
    assert_eq!(sent, ["SELECT 0", "RESTORE a 0 ..."]);
    w.reply_from_target(number, b"+OK\r\n+OK\r\n");
    assert_eq!(w.pushed(c), ["OK"]);
    assert_eq!(w.run(c, "EXISTS a"), ":1");
    let (number, _) = w.begin(c, "MIGRATE 10.0.0.9 7000 - 0 2000 KEYS a b");
    w.reply_from_target(number, b"+OK\r\n-BUSYKEY Target key name already exists.\r\n+OK\r\n");
    assert_eq!(
        w.pushed(c),
        ["-ERR Target instance replied with error: BUSYKEY Target key name already exists."]
    );
    assert_eq!((w.run(c, "EXISTS a"), w.run(c, "EXISTS b")), (":1".into(), ":0".into()));
    // If `AUTH` or `SELECT` fails, no key counts as migrated, whatever the later replies are.
    let (number, _) = w.begin(c, "MIGRATE 10.0.0.9 7000 a 99 2000");
    w.reply_from_target(number, b"-ERR DB index is out of range\r\n+OK\r\n");
    assert_eq!(w.pushed(c), ["-ERR Target instance replied with error: ERR DB index is out of range"]);
    assert_eq!(w.run(c, "EXISTS a"), ":1");
}

#[test]
fn migrate_deletes_only_confirmed_keys_on_error() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "MSET a 1 b 2");
    let (number, _) = w.begin(c, "MIGRATE 10.0.0.9 7000 - 0 2000 KEYS a b");
    w.step(Input::ExchangeEnded { number, sent: false });
    assert_eq!(w.pushed(c), ["-IOERR error or timeout writing to target instance"]);
    let (number, _) = w.begin(c, "MIGRATE 10.0.0.9 7000 - 0 2000 KEYS a b");
    w.reply_from_target(number, b"+OK\r\n+OK\r\n");
    w.step(Input::ExchangeEnded { number, sent: true });
    assert_eq!(w.pushed(c), ["-IOERR error or timeout reading to target instance"]);
    assert_eq!(
        (w.run(c, "EXISTS a"), w.run(c, "EXISTS b")),
        (":0".into(), ":1".into()),
        "only the confirmed key is deleted"
    );
    let (number, _) = w.begin(c, "MIGRATE 10.0.0.9 7000 b 0 500");
    w.advance_ms(499);
    assert!(w.pushed(c).is_empty());
    w.advance_ms(1);
    let kept = |o: &Output| matches!(o, Output::ExchangeEnd { keep: true, .. });
    let outputs: Vec<Output> = w.outs.drain().collect();
    assert!(!outputs.iter().any(kept), "a late reply would be read as that of the next command");
    let timeout = b"-IOERR error or timeout writing to target instance\r\n";
    assert!(outputs.iter().any(|o| matches!(o, Output::Send { bytes, .. } if bytes[..] == *timeout)));
    // A late reply has no effect.
    w.reply_from_target(number, b"+OK\r\n+OK\r\n");
    assert_eq!(w.run(c, "SET b 3"), "OK", "writes are no longer held");
}

#[test]
fn migrate_rejects_invalid_arguments() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET a 1");
    for (line, reply) in [
        ("MIGRATE 10.0.0.9 7000 none 0 2000", "NOKEY"),
        ("MIGRATE 10.0.0.9 7000 - 0 2000 KEYS", "NOKEY"),
        ("MIGRATE 10.0.0.9 7000 a 0 x", "-ERR value is not an integer or out of range"),
        ("MIGRATE 10.0.0.9 7000 a x 1", "-ERR value is not an integer or out of range"),
        ("MIGRATE 10.0.0.9 7000 a 0 1 NONSENSE", "-ERR syntax error"),
        ("MIGRATE 10.0.0.9 7000 a 0 1 AUTH", "-ERR syntax error"),
        ("MIGRATE 10.0.0.9 7000 a 0 1 AUTH2 x", "-ERR syntax error"),
        (
            "MIGRATE 10.0.0.9 7000 a 0 1 KEYS a",
            "-ERR When using MIGRATE KEYS option, the key argument must be set to the empty string",
        ),
        ("COMMAND GETKEYS MIGRATE h 1 a 0 1 COPY", "[a]"),
        ("COMMAND GETKEYS MIGRATE h 1 - 0 1 KEYS a b", "[a b]"),
    ] {
        assert_eq!(w.migrate(c, line), [reply], "{line}");
    }
}

impl World {
    /// Runs a transaction of these commands. Returns the number of the exchange that it waits for, and the
    /// bytes replied so far.
    fn begin_transaction(&mut self, c: SessionId, lines: &[&str]) -> (u64, Vec<u8>) {
        self.run(c, "MULTI");
        for line in lines {
            assert_eq!(self.migrate(c, line), ["QUEUED"]);
        }
        let (out, next) = self.raw(c, b"*1\r\n$4\r\nEXEC\r\n");
        assert_eq!(next, Next::Wait);
        (self.next_exchange(), out)
    }

    fn next_exchange(&mut self) -> u64 {
        let number = |output| match output {
            Output::Exchange { number, .. } => Some(number),
            _ => None,
        };
        self.outs.drain().find_map(number).expect("a connection request")
    }
}

#[test]
fn exec_with_migrate_stays_atomic() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "MSET a 1 stays 3");
    w.record();
    let lines = ["SET x 1", "MIGRATE 10.0.0.9 7000 - 0 2000 KEYS a stays", "EXISTS a stays", "INCR x"];
    let (number, mut out) = w.begin_transaction(c, &lines);
    for line in ["GET x", "SET y 1", "PING"] {
        let other = w.connect();
        assert!(w.replies(other, line).is_empty(), "{line} blocks");
    }
    w.advance_ms(100);
    assert!(w.recorded().is_empty() && w.node.snapshot_running());
    assert!(w.node.next_deadline() > w.now.mono, "no timer is due before the target replies");
    w.reply_from_target(number, b"+OK\r\n+OK\r\n-BUSYKEY it is there\r\n");
    assert!(w.recorded().is_empty(), "the transaction is still running");
    w.advance_ms(0);
    assert_eq!(w.recorded(), ["SELECT 0", "MULTI", "SET x 1", "DEL a", "INCR x", "EXEC"]);
    for output in w.outs.drain() {
        if let Output::Send { session, bytes } = output {
            assert_eq!(session, c);
            out.extend(bytes);
        }
    }
    let replies: Vec<_> = decode(&out).iter().map(show).collect();
    assert_eq!(replies, ["[OK -ERR Target instance replied with error: BUSYKEY it is there :1 :2]"]);
    let other = w.connect();
    assert_eq!(w.run(other, "GET x"), "2");
}

#[test]
fn migrations_in_a_transaction_run_one_by_one() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "MSET a 1 b 2");
    w.record();
    let lines = ["a", "none", "b"].map(|key| format!("MIGRATE 10.0.0.9 7000 {key} 0 2000"));
    let (number, out) = w.begin_transaction(c, &lines.each_ref().map(String::as_str));
    assert_eq!(out, b"*3\r\n");
    w.reply_from_target(number, b"+OK\r\n+OK\r\n");
    w.advance_ms(0);
    let number = w.next_exchange();
    // The client disconnects; its transaction still runs to the end.
    w.step(Input::Closed(c));
    w.advance_ms(2000);
    w.advance_ms(0);
    w.reply_from_target(number, b"+OK\r\n+OK\r\n");
    let other = w.connect();
    assert_eq!(w.recorded(), ["SELECT 0", "DEL a"]);
    assert_eq!(w.run(other, "EXISTS a b"), ":1", "a reply after the timeout deletes nothing");
}

#[test]
fn script_waits_for_its_migrate() {
    let (mut w, [c, other]) = World::new().with_clients();
    w.run(c, "MSET a 1 b 2");
    w.record();
    let code = "redis.call('incr', 'x') \
                local one = redis.call('migrate', '10.0.0.9', '7000', 'a', '0', '2000') \
                local two = redis.pcall('migrate', '10.0.0.9', '7000', 'b', '0', '2000') \
                return {one, two.err, redis.call('exists', 'a', 'b')}";
    assert!(w.send(c, &[b"EVAL", code.as_bytes(), b"0"]).0.is_empty());
    let number = w.next_exchange();
    assert!(w.replies(other, "GET x").is_empty());
    w.reply_from_target(number, b"+OK\r\n+OK\r\n");
    w.advance_ms(0);
    let number = w.next_exchange();
    w.step(Input::ExchangeEnded { number, sent: false });
    w.advance_ms(0);
    assert_eq!(w.pushed(c), ["[OK IOERR error or timeout writing to target instance :1]"]);
    assert_eq!(w.recorded(), ["SELECT 0", "MULTI", "incr x", "DEL a", "EXEC"]);
    assert_eq!(w.run(other, "GET x"), "1");
}

#[test]
fn only_read_only_scripts_run_during_migrate() {
    let (mut w, [c, other]) = World::new().with_clients();
    w.run(c, "SET a 1");
    let (number, _) = w.begin(c, "MIGRATE 10.0.0.9 7000 a 0 2000");
    let eval = |w: &mut World, code: &str| w.send(other, &[b"EVAL", code.as_bytes(), b"0"]);
    let reads = "#!lua flags=no-writes\nreturn redis.call('get', 'a')";
    assert_eq!(eval(&mut w, reads).0, b"$1\r\n1\r\n");
    let (out, next) = eval(&mut w, "return redis.call('incr', 'a')");
    assert!(out.is_empty() && next == Next::Wait, "its write would be lost");
    w.reply_from_target(number, b"+OK\r\n+OK\r\n");
    assert_eq!(eval(&mut w, "return redis.call('incr', 'a')").0, b":1\r\n");
}

#[test]
fn migrate_removes_no_key_once_the_node_is_stopping() {
    let (mut w, [c, other]) = World::new().with_clients();
    w.run(c, "SET a 1");
    let (number, _) = w.begin(c, "MIGRATE 10.0.0.9 7000 a 0 2000");
    w.send(other, &[b"SHUTDOWN", b"SAVE"]);
    w.reply_from_target(number, b"+OK\r\n+OK\r\n");
    assert_eq!(w.node.data.total_keys(), 1);
}
