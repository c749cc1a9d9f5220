//! The reply gate of a single node with `appendfsync always`, whose disk the test controls.

use super::*;
use tanist_config::choice::AppendFsync;
use tanist_resp::ProtocolError;

const NOTHING: [&str; 0] = [];
const CLOSED: &str = "(closed)";
const LONG: &str = "for i = 1, 5000 do redis.call('ping') end";

/// A node and its connections.
struct Shell {
    w: World,
    received: BTreeMap<SessionId, Vec<u8>>,
    closed: Vec<SessionId>,
    /// Batches that wait, and their next command.
    halted: BTreeMap<SessionId, (String, usize)>,
    /// Outputs that are not for clients.
    others: Vec<Output>,
}

impl Shell {
    fn new() -> Shell {
        let appendfsync = AppendFsync::Always;
        let mut w = World::with(ServerConfig {
            save: Vec::new(),
            appendonly: true,
            appendfsync,
            ..ServerConfig::of_redis()
        });
        w.node.log.backlog.activate();
        w.node.log.file.pretend_complete();
        Shell {
            w,
            received: BTreeMap::new(),
            closed: Vec::new(),
            halted: BTreeMap::new(),
            others: Vec::new(),
        }
    }

    /// Connects, and sends commands whose replies do not matter.
    fn client(&mut self, lines: &[&str]) -> SessionId {
        let id = self.w.connect();
        for line in lines {
            self.send(id, &[line]);
            self.sync();
        }
        self.received.remove(&id);
        id
    }

    /// Sends commands in one batch.
    fn send(&mut self, id: SessionId, lines: &[&str]) {
        self.run(id, lines.join("\r\n") + "\r\n", 0);
    }

    fn run(&mut self, id: SessionId, text: String, from: usize) {
        let (w, mut batch, mut out) = (&mut self.w, Batch::new(), Vec::new());
        batch.parse(text.as_bytes(), &Limits::default(), 100).unwrap();
        let watch = TestStopwatch::new(w.now.mono, w.watch_step);
        let result = w.node.run(w.now, id, &batch, text.as_bytes(), from, &mut out, &mut w.outs, &watch);
        self.received.entry(id).or_default().extend(out);
        match result.next {
            Next::Continue => {}
            Next::Wait => _ = self.halted.insert(id, (text, result.done)),
            Next::Close => self.w.outs.push(Output::Close { session: id, flush: true }),
        }
        self.deliver();
    }

    fn deliver(&mut self) {
        let mut inputs = Vec::new();
        for output in self.w.outs.drain() {
            match output {
                Output::Send { session, .. } if self.closed.contains(&session) => {}
                Output::Send { session, bytes } => self.received.entry(session).or_default().extend(bytes),
                Output::Close { session, .. } => {
                    self.closed.push(session);
                    inputs.push(session);
                }
                Output::Resume(session) => inputs.push(session),
                other => self.others.push(other),
            }
        }
        for id in inputs {
            if self.closed.contains(&id) {
                self.step(Input::Closed(id));
            } else if let Some((text, from)) = self.halted.remove(&id) {
                self.run(id, text, from);
            }
        }
    }

    fn step(&mut self, input: Input) {
        self.w.step(input);
        self.deliver();
    }

    fn sync(&mut self) {
        self.step(Input::FileConfirmed(u64::MAX));
    }

    fn fail_disk(&mut self) {
        self.step(Input::FileFailed("No space left on device".into()));
    }

    fn repair_disk(&mut self) {
        let w = &mut self.w;
        w.node.log.file.manifest = crate::Manifest::parse(b"file a.1.incr.aof seq 1 type i\n").unwrap();
        w.node.log.recover_file(&w.node.config, &w.node.saving, w.now, &mut w.outs);
        self.sync();
    }

    fn finish_script(&mut self) {
        assert!(self.w.node.scripting.is_suspended());
        while self.w.node.scripting.is_suspended() {
            self.step(Input::Tick);
        }
    }

    /// What has arrived since the last call.
    fn take(&mut self, id: SessionId) -> Vec<String> {
        let replies = decode(&self.received.remove(&id).unwrap_or_default());
        replies.iter().map(show).chain(self.closed.contains(&id).then(|| CLOSED.to_owned())).collect()
    }

    /// Checks that no byte has arrived, and returns what arrives after a sync.
    #[track_caller]
    fn take_after_sync(&mut self, id: SessionId) -> Vec<String> {
        assert_eq!(self.received.remove(&id).unwrap_or_default().escape_ascii().to_string(), "");
        self.sync();
        self.take(id)
    }

    /// Answers the request to apply a configuration. There must be exactly one.
    fn reconfigure(&mut self) {
        let mut requests = self.others.extract_if(.., |o| matches!(o, Output::Reconfigure { .. }));
        let (Some(Output::Reconfigure { session, config }), None) = (requests.next(), requests.next()) else {
            panic!("not one request")
        };
        drop(requests);
        self.step(Input::Reconfigured { session, result: Ok(config) });
    }
}

#[test]
fn output_of_a_suspended_script_waits_for_its_entry() {
    let mut s = Shell::new();
    let listener = s.client(&["CONFIG SET notify-keyspace-events E$", "SUBSCRIBE news __keyevent@0__:set"]);
    let (monitor, other) = (s.client(&["MONITOR"]), s.client(&[]));
    let writer = s.client(&[
        "MULTI",
        "INCR n",
        &format!("EVAL \"redis.call('set', 'k', 1) redis.call('publish', 'news', 'x') {LONG}\" 0"),
    ]);
    s.take(monitor);
    s.send(writer, &["EXEC"]);
    s.sync();
    s.send(other, &["SCRIPT KILL"]);
    assert!(s.take(other)[0].starts_with("-UNKILLABLE"), "other replies do not wait for the script");
    s.finish_script();
    assert_eq!((s.take(monitor), s.received[&writer].len()), (Vec::new(), 0));
    assert_eq!(s.take_after_sync(listener), ["[message __keyevent@0__:set k]", "[message news x]"]);
    assert_eq!(s.take(writer), ["[:1 (nil)]"]);
}

#[test]
fn late_replies_to_writes_wait_while_the_disk_fails() {
    type Finish = fn(&mut Shell);
    let script = format!("EVAL \"redis.call('del', 'k') {LONG} return 'OK'\" 0");
    let migrated: Finish = |s| {
        let number = s
            .others
            .iter()
            .find_map(|o| if let Output::Exchange { number, .. } = o { Some(*number) } else { None });
        s.step(Input::Exchanged { number: number.unwrap(), bytes: b"+OK\r\n+OK\r\n".to_vec() });
    };
    let saved: Finish = |s| {
        for _ in 0..10 {
            s.step(Input::Tick);
            if s.others.drain(..).any(|o| matches!(o, Output::SaveBytes { .. })) {
                s.step(Input::SaveWritten(Ok(())));
            }
        }
    };
    for (line, finish) in
        [(&*script, Shell::finish_script as Finish), ("MIGRATE h 1 k 0 1000", migrated), ("FLUSHALL", saved)]
    {
        let mut s = Shell::new();
        let (writer, reader) = (s.client(&["CONFIG SET save \"900 1\"", "SET k 1"]), s.client(&[]));
        s.send(writer, &[line]);
        s.fail_disk();
        finish(&mut s);
        assert!(s.halted.is_empty(), "{line} has ended");
        s.send(reader, &["EXISTS k"]);
        assert!(s.take(reader)[0].starts_with("-MISCONF"), "{line}");
        s.send(reader, &["DBSIZE"]);
        assert_eq!((s.take(reader), s.take(writer)), (vec![":0".to_owned()], Vec::new()), "{line}");
        s.repair_disk();
        assert_eq!(s.take(writer), ["OK"], "{line}");
    }
}

#[test]
fn transaction_from_before_a_disk_failure_reads_all_keys_and_waits() {
    let script = "EVAL \"for i = 1, 5000 do redis.call('ping') end return redis.call('get', 'k')\" 0";
    let mut s = Shell::new();
    let (writer, other) = (s.client(&[]), s.client(&["MULTI", script, "GET k"]));
    s.send(writer, &["SET k 1"]);
    s.send(other, &["EXEC"]);
    s.fail_disk();
    s.finish_script();
    assert!(s.take(other).is_empty());
    s.repair_disk();
    assert_eq!(s.take(other), ["[1 1]"]);
}

#[test]
fn change_in_the_last_slice_is_not_revealed_while_the_disk_fails() {
    let script = "EVAL \"for i = 1, 5000 do redis.call('ping') end\" 0";
    let mut s = Shell::new();
    let (reader, other) = (s.client(&["XREAD BLOCK 0 STREAMS s 0"]), s.client(&[]));
    let writer = s.client(&["MULTI", script, "XADD s 1-1 a b"]);
    s.send(other, &["SET k 1"]);
    s.send(writer, &["EXEC"]);
    s.fail_disk();
    s.finish_script();
    assert!(s.take(reader).is_empty());
    s.repair_disk();
    assert!(s.take(reader)[0].contains("1-1"));
}

#[test]
fn name_of_a_sentinel_exempts_no_data() {
    for (line, expected) in [("BLPOP jobs 0", "[jobs 1]"), ("PSUBSCRIBE __keyevent*rpush", "rpush jobs]")] {
        let mut s = Shell::new();
        let client = s.client(&["CONFIG SET notify-keyspace-events El", "CLIENT SETNAME sentinel-1", line]);
        let writer = s.client(&[]);
        s.send(writer, &["RPUSH jobs 1"]);
        assert!(s.take_after_sync(client)[0].ends_with(expected), "{line}");
    }
}

#[test]
fn reply_to_psync_precedes_the_log() {
    let mut s = Shell::new();
    let writer = s.client(&["SET a 1"]);
    let psync = format!("PSYNC {} {}", s.w.node.log.lineage.current().id, s.w.node.log.end().0 + 1);
    s.send(writer, &["SET a 2"]);
    let (first, second) = (s.client(&[]), s.client(&[]));
    s.send(first, &[&psync]);
    assert!(s.received[&first].starts_with(b"+CONTINUE"));
    s.send(second, &["PING"]);
    s.send(second, &[&psync]);
    assert_eq!(s.take(second), NOTHING);
    s.sync();
    assert!(s.received[&second].starts_with(b"+PONG\r\n+CONTINUE"));
}

#[test]
fn protocol_error_follows_held_replies() {
    let mut s = Shell::new();
    let (writer, other) = (s.client(&[]), s.client(&[]));
    s.send(writer, &["INCR n"]);
    for id in [writer, other] {
        s.step(Input::Malformed(id, ProtocolError::ExpectedDollar(b'f')));
    }
    let error = "-ERR Protocol error: expected '$', got 'f'";
    assert_eq!(s.take(other), [error, CLOSED], "it reveals nothing");
    assert_eq!(s.take_after_sync(writer), [":1", error, CLOSED]);
}

#[test]
fn held_output_counts_only_for_the_output_limit() {
    for (limit, closes) in
        [("client-output-buffer-limit \"pubsub 200kb 0 0\"", true), ("maxmemory-clients 200kb", false)]
    {
        let mut s = Shell::new();
        let listener = s.client(&[&format!("CONFIG SET {limit}"), "SUBSCRIBE news"]);
        let writer = s.client(&["CLIENT REPLY OFF"]);
        let publish = format!("PUBLISH news {}", "x".repeat(50_000));
        s.send(writer, &["SET a 1", &publish]);
        assert!(s.w.node.clients.sessions.get(listener).unwrap().memory() > 50_000);
        (0..4).for_each(|_| s.send(writer, &[&publish]));
        assert_eq!(s.take(listener), Vec::from_iter(closes.then_some(CLOSED)), "{limit}");
        let node = &s.w.node;
        assert_eq!(
            node.commit.has_released(tanist_types::LogPos::ZERO, node.positions()),
            closes,
            "it is freed"
        );
    }
}

const WEAKER: [&str; 3] =
    ["CONFIG SET appendfsync everysec", "CONFIG SET appendfsync no", "CONFIG SET appendonly no"];

#[test]
fn weaker_setting_waits_for_earlier_replies() {
    for line in WEAKER {
        let mut s = Shell::new();
        let (writer, operator, reader) = (s.client(&[]), s.client(&[]), s.client(&[]));
        s.send(writer, &["SET a 1"]);
        s.send(operator, &[line]);
        s.send(reader, &["GET a"]);
        assert_eq!((s.take(operator), s.take(reader)), (Vec::new(), Vec::new()));
        assert_eq!(s.take_after_sync(writer), ["OK"]);
        assert_eq!([s.take(operator), s.take(reader)], [["OK"], ["1"]], "{line}");
    }
}

#[test]
fn weaker_setting_acknowledges_no_earlier_write() {
    for line in WEAKER {
        for lines in [&[line][..], &["MULTI", line, "EXEC"]] {
            let mut s = Shell::new();
            let (writer, operator) = (s.client(&[]), s.client(&[]));
            s.send(writer, &["SET a 1"]);
            s.send(operator, lines);
            s.w.advance_ms(1_000);
            s.deliver();
            assert_eq!(s.take(writer), [CLOSED], "{lines:?}");
            assert!(s.take(operator).last().unwrap().contains("OK"), "{lines:?}");
        }
    }
}

#[test]
fn later_command_of_a_pipeline_does_not_release_a_write() {
    for line in WEAKER.into_iter().chain(["REPLICAOF h 1"]) {
        let mut s = Shell::new();
        let client = s.client(&[]);
        s.send(client, &["INCR n", line]);
        assert_eq!(s.take_after_sync(client), [":1", "OK"], "{line}");
    }
}

#[test]
fn reply_to_a_demotion_does_not_take_the_place_of_a_dropped_one() {
    let mut s = Shell::new();
    let (client, sentinel) = (s.client(&[]), s.client(&["CLIENT SETNAME sentinel-1"]));
    s.send(client, &["SET a 1"]);
    s.send(sentinel, &["PING"]);
    s.send(client, &["REPLICAOF h 1"]);
    assert_eq!([s.take(client), s.take(sentinel)], [[CLOSED], ["PONG"]]);
}

#[test]
fn clients_that_seem_to_be_sentinels_read_nothing_after_a_demotion() {
    let mut s = Shell::new();
    let name = "CLIENT SETNAME sentinel-1";
    let (reader, idle) = (s.client(&[name, "GET a"]), s.client(&[name]));
    s.client(&["REPLICAOF h 1"]);
    s.send(idle, &["PING", "GET a"]);
    assert_eq!(s.take(reader), [CLOSED]);
    assert_eq!(s.take(idle), ["PONG", CLOSED]);
}

#[test]
fn all_scripts_are_redirected_after_a_demotion() {
    let mut s = Shell::new();
    let client = s.client(&["CLIENT CAPA redirect"]);
    s.client(&["REPLICAOF h 1"]);
    let scripts =
        ["EVAL \"return 1\" 0", "EVAL \"#!lua flags=no-writes\\nreturn 1\" 0", "EVAL_RO \"return 1\" 0"];
    s.send(client, &scripts);
    assert_eq!(s.take(client), ["-REDIRECT h:1"; 3]);
    s.send(client, &["READONLY"]);
    s.send(client, &scripts);
    assert_eq!(s.take(client), ["OK", ":1", ":1", ":1"]);
}

#[test]
fn concurrent_changes_of_the_configuration_all_take_effect() {
    let mut s = Shell::new();
    let clients = [s.client(&["CONFIG SET maxclients 100"]), s.client(&[]), s.client(&[])];
    s.send(clients[0], &["CONFIG SET maxclients 200"]);
    s.send(clients[1], &["CONFIG SET port 7000 timeout 5"]);
    s.send(clients[2], &["CONFIG SET quorum-commit yes"]);
    s.reconfigure();
    s.reconfigure();
    s.sync();
    assert_eq!(clients.map(|id| s.take(id)), [["OK"]; 3]);
    let config = s.w.node.config();
    assert_eq!(
        (config.maxclients, config.port, config.timeout, config.quorum_commit.is_required()),
        (200, 7000, 5, true)
    );
}

#[test]
fn change_that_the_shell_has_applied_waits_for_the_end_of_a_script() {
    let mut s = Shell::new();
    let (operator, client) = (s.client(&[]), s.client(&[]));
    s.send(operator, &["CONFIG SET port 7000 quorum-commit yes"]);
    s.send(client, &[&format!("EVAL \"{LONG}\" 0")]);
    s.reconfigure();
    assert!(!s.w.node.config().quorum_commit.is_required());
    s.finish_script();
    assert_eq!((s.take(operator), s.w.node.node_status().members), (vec!["OK".to_owned()], 1));
}
