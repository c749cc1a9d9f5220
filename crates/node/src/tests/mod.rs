//! Tests of the node through its public interface: commands in, replies out.

mod acknowledgements;
mod acl;
mod append_only;
mod blocking;
mod buffers;
mod client;
mod cluster;
mod command_info;
mod command_table;
mod config;
mod connection;
mod data_as_commands;
mod databases;
mod debug;
mod debugging;
mod differences;
mod disk_failure;
mod effects;
mod encodings;
mod events;
mod eviction;
mod expiry;
mod failover;
mod forgotten_primary;
mod full_sync;
mod gate;
mod geo;
mod hashes;
mod hot_keys;
mod importing;
mod info;
mod key_permissions;
mod length_first_sync;
mod lists;
mod long_scripts;
mod memory;
mod migrate;
mod mixed_groups;
mod model;
mod models;
mod modules;
mod monitoring;
mod newest_commands;
mod newest_files;
mod primary_link;
mod priority;
mod pubsub;
mod quorum;
mod refusals;
mod replay;
mod replica_links;
mod replicated_settings;
mod replicated_users;
mod replication;
mod restarts;
mod resync_memory;
mod saving;
mod scripting;
mod seeded;
mod set_aside;
mod sets;
mod sharing;
mod shutdown;
mod snapshots;
mod sort;
mod stalls;
mod streams;
mod throttling;
mod traces;
mod tracking;
mod transactions;
mod usage;
mod workers;

use crate::{Identity, Input, Next, Node, Output, Outputs, Peer, Seeds, SessionId, Stopwatch};
use replication::Group;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_resp::{Batch, Decoder, Limits, Value, encode_command};
use tanist_types::{Mono, NodeId, Now, Rng, RunId};

/// The directive that allows `DEBUG`.
const DEBUG_ON: (&str, &str) = ("enable-debug-command", "yes");
/// The directive that removes the save points.
const NO_SAVES: (&str, &str) = ("save", "");

/// A stopwatch that advances by `step` with each reading.
pub(crate) struct TestStopwatch {
    at: std::cell::Cell<Mono>,
    step: Duration,
}

impl TestStopwatch {
    pub(crate) fn new(at: Mono, step: Duration) -> TestStopwatch {
        TestStopwatch { at: std::cell::Cell::new(at), step }
    }
}

impl Stopwatch for TestStopwatch {
    fn read(&self) -> Mono {
        self.at.set(self.at.get() + self.step);
        self.at.get()
    }
}

/// A node whose clock the test controls.
pub(crate) struct World {
    pub(crate) node: Node,
    pub(crate) now: Now,
    pub(crate) outs: Outputs,
    /// How far the stopwatch advances with each reading; zero unless a test sets it.
    pub(crate) watch_step: Duration,
}

impl World {
    /// Without save points.
    pub(crate) fn new() -> World {
        World::with(ServerConfig { save: Vec::new(), ..ServerConfig::of_redis() })
    }

    /// With the default configuration and these directives.
    pub(crate) fn configured(directives: &[(&str, &str)]) -> World {
        let mut config = ServerConfig::of_redis();
        for (name, value) in directives {
            config.set(name, &[*value]).expect("a directive");
        }
        World::with(config)
    }

    /// `INFO` has all fields, unless the configuration has `compatible-info`.
    pub(crate) fn with(mut config: ServerConfig) -> World {
        config.compatible_info &= config.is_chosen("compatible-info");
        let now = Now { mono: Mono::from_millis(1000), wall_us: 1_700_000_000_000_000 };
        let mut rng = Rng::from_seed(1);
        let identity =
            Identity { run_id: RunId::random(&mut rng), node_id: NodeId::random(&mut rng), pid: 1 };
        let seeds = Seeds { hash: [1, 2], secret: 4, rng: 3 };
        let node = Node::new(config, identity, seeds, now);
        World { node, now, outs: Outputs::new(), watch_step: Duration::ZERO }
    }

    pub(crate) fn connect(&mut self) -> SessionId {
        let peer =
            Peer { addr: "127.0.0.1:1".into(), laddr: "127.0.0.1:2".into(), unix: false, local: true, fd: 8 };
        self.node.connect(self.now, peer).expect("a local client is accepted")
    }

    /// Returns this world with a new client.
    pub(crate) fn with_client(mut self) -> (World, SessionId) {
        let id = self.connect();
        (self, id)
    }

    /// Returns this world with new clients.
    pub(crate) fn with_clients<const N: usize>(mut self) -> (World, [SessionId; N]) {
        let ids = std::array::from_fn(|_| self.connect());
        (self, ids)
    }

    pub(crate) fn step(&mut self, input: Input) {
        self.node.step(self.now, input, &mut self.outs);
    }

    /// Advances the clock `count` times by `millis`.
    pub(crate) fn advance_times(&mut self, count: u32, millis: u64) {
        (0..count).for_each(|_| self.advance_ms(millis));
    }

    /// Advances the clock and runs the timers that are due.
    pub(crate) fn advance_ms(&mut self, millis: u64) {
        self.now.mono = self.now.mono + Duration::from_millis(millis);
        self.now.wall_us += millis as i64 * 1000;
        self.step(Input::Tick);
    }

    /// Sends raw bytes. Returns the bytes of the replies and what to do next.
    pub(crate) fn raw(&mut self, id: SessionId, bytes: &[u8]) -> (Vec<u8>, Next) {
        let mut batch = Batch::new();
        batch.parse(bytes, &Limits::default(), 1000).expect("well-formed commands");
        let mut out = Vec::new();
        let watch = TestStopwatch::new(self.now.mono, self.watch_step);
        let result = self.node.run(self.now, id, &batch, bytes, 0, &mut out, &mut self.outs, &watch);
        (out, result.next)
    }

    /// Runs each line for its session, all in one turn. Returns the replies that may leave at once.
    pub(crate) fn turn(&mut self, lines: &[(SessionId, &str)]) -> Vec<u8> {
        let (mut out, watch) = (Vec::new(), TestStopwatch::new(self.now.mono, self.watch_step));
        for (id, line) in lines {
            let (bytes, mut batch) = (encode(&[line]), Batch::new());
            batch.parse(&bytes, &Limits::default(), 1).expect("a well-formed command");
            let prepared = (&batch, &crate::Preparation::default(), crate::StepEnd::WithTurn);
            self.node.run_prepared(self.now, *id, prepared, &bytes, 0, &mut out, &mut self.outs, &watch);
        }
        self.node.end_turn(self.now, &mut self.outs);
        out
    }

    /// Sends one command whose arguments can be any bytes. Returns like [`World::raw`].
    pub(crate) fn send(&mut self, id: SessionId, words: &[&[u8]]) -> (Vec<u8>, Next) {
        self.raw(id, &request(words))
    }

    /// Like [`World::send`], but returns the first reply.
    pub(crate) fn call(&mut self, id: SessionId, words: &[&[u8]]) -> Value {
        decode(&self.send(id, words).0).remove(0)
    }

    /// Sends one command, its arguments separated by spaces. Returns all replies.
    pub(crate) fn replies(&mut self, id: SessionId, line: &str) -> Vec<Value> {
        let (mut out, _) = self.raw(id, &encode(&[line]));
        self.report_written(id, &mut out);
        decode(&out)
    }

    /// Reports the entries as written for which replies wait, as the shell does after a batch. Adds the replies that this
    /// releases for a session to `out`.
    fn report_written(&mut self, id: SessionId, out: &mut Vec<u8>) {
        let end = self.outs.from(0).iter().rev().find_map(|output| match output {
            Output::File(crate::FileTask::Append(new)) if new.by == crate::Appender::Caller => Some(new.end),
            _ => None,
        });
        if end.is_some() {
            let (first, took) = (self.outs.len(), Duration::ZERO);
            self.step(Input::FileWritten { end, took });
            for output in self.outs.split_off(first) {
                match output {
                    Output::Send { session, bytes } if session == id => out.extend(bytes),
                    output => self.outs.push(output),
                }
            }
        }
    }

    /// Sends one command, its arguments separated by spaces. Returns its only reply as text.
    pub(crate) fn run(&mut self, id: SessionId, line: &str) -> String {
        let replies = self.replies(id, line);
        assert_eq!(replies.len(), 1, "{line}: {replies:?}");
        show(&replies[0])
    }

    /// Like [`World::replies`], as text.
    pub(crate) fn shown(&mut self, id: SessionId, line: &str) -> Vec<String> {
        self.replies(id, line).iter().map(show).collect()
    }

    /// Like [`World::run`], on a new connection.
    pub(crate) fn ask(&mut self, line: &str) -> String {
        let id = self.connect();
        self.run(id, line)
    }

    /// Runs commands that each have one reply.
    pub(crate) fn run_all(&mut self, id: SessionId, lines: &[&str]) {
        lines.iter().for_each(|line| drop(self.run(id, line)));
    }

    /// Runs commands, and checks the reply to each.
    #[track_caller]
    pub(crate) fn assert_replies(&mut self, id: SessionId, lines: &[(&str, &str)]) {
        for (line, reply) in lines {
            assert_eq!(self.run(id, line), *reply, "{line}");
        }
    }

    /// Returns a field of `INFO`.
    pub(crate) fn info(&mut self, id: SessionId, name: &str) -> String {
        field(&self.run(id, "INFO everything"), name).unwrap_or_else(|| panic!("no field {name}"))
    }

    /// Starts to record what is appended to the log.
    pub(crate) fn record(&mut self) {
        self.node.log.recorded = Some(Vec::new());
    }

    /// Returns the commands appended to the log since the last call.
    pub(crate) fn recorded(&mut self) -> Vec<String> {
        let log = self.node.log.recorded.replace(Vec::new()).expect("`record` was called");
        let mut batch = Batch::new();
        let mut lines = Vec::new();
        let mut from = 0;
        while from < log.len() {
            batch.clear();
            let progress = batch.parse(&log[from..], &Limits::default(), 1000).expect("a log of commands");
            assert!(progress.commands > 0, "incomplete command in the log");
            for i in 0..batch.len() {
                let words = batch.args(i, &log[from..]);
                let words: Vec<_> = words.iter().map(|w| String::from_utf8_lossy(w).into_owned()).collect();
                lines.push(words.join(" "));
            }
            from += progress.consumed;
        }
        lines
    }

    /// Returns what was sent to a session outside of its batches: pushes and replies of blocked commands.
    pub(crate) fn pushed(&mut self, id: SessionId) -> Vec<String> {
        let mut bytes = Vec::new();
        for output in self.outs.drain() {
            if let Output::Send { session, bytes: more } = output
                && session == id
            {
                bytes.extend(more);
            }
        }
        decode(&bytes).iter().map(show).collect()
    }
}

/// Returns a field of a reply to `INFO`.
fn field(info: &str, name: &str) -> Option<String> {
    tanist_protocol::info::fields(info).find(|(found, _)| *found == name).map(|(_, value)| value.to_owned())
}

/// Encodes a command.
fn request<A: AsRef<[u8]>>(words: &[A]) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_command(&mut bytes, &words.iter().map(A::as_ref).collect::<Vec<_>>());
    bytes
}

/// Encodes commands whose arguments are separated by spaces.
fn encode(lines: &[&str]) -> Vec<u8> {
    lines.iter().flat_map(|line| request(&line.split(' ').collect::<Vec<_>>())).collect()
}

fn decode(bytes: &[u8]) -> Vec<Value> {
    let mut decoder = Decoder::new();
    decoder.feed(bytes);
    let mut replies = Vec::new();
    while let Some(value) = decoder.next().expect("well-formed replies") {
        replies.push(value);
    }
    assert!(decoder.buffered().is_empty(), "incomplete reply: {:?}", decoder.buffered());
    replies
}

/// Formats a reply as text.
pub(crate) fn show(value: &Value) -> String {
    let list = |items: &[Value]| items.iter().map(show).collect::<Vec<_>>().join(" ");
    match value {
        Value::Null => "(nil)".into(),
        Value::Int(n) => format!(":{n}"),
        Value::Error(text) => format!("-{}", String::from_utf8_lossy(text)),
        Value::Array(items) => format!("[{}]", list(items)),
        Value::Push(items) => format!(">[{}]", list(items)),
        Value::Set(items) => format!("~[{}]", list(items)),
        Value::Map(pairs) => {
            let pairs: Vec<_> = pairs.iter().map(|(k, v)| format!("{}={}", show(k), show(v))).collect();
            format!("{{{}}}", pairs.join(" "))
        }
        other => match other.as_bytes() {
            Some(bytes) => String::from_utf8_lossy(bytes).into_owned(),
            None => format!("{other:?}"),
        },
    }
}
