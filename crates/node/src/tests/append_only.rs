//! The append-only file, with a shell that keeps the files in memory.

mod gaps;
mod reloads;
mod stranded;
mod written;

use super::*;
use crate::{Entries, FileTask, FoundFiles, Manifest};
use std::collections::VecDeque;
use tanist_aof::FileNames;
use tanist_config::choice::AppendFsync;
use tanist_types::DbIndex;

/// The files, and what the shell has not done yet.
#[derive(Default)]
struct Files {
    files: BTreeMap<String, Vec<u8>>,
    manifest: Vec<u8>,
    current: String,
    confirmed_length: usize,
    tasks: VecDeque<FileTask>,
    /// Nothing is confirmed.
    is_stuck: bool,
    /// Appending fails.
    is_full: bool,
    /// The manifest cannot be replaced.
    is_manifest_fixed: bool,
    has_failed: bool,
    base: (String, Vec<u8>),
    sent: BTreeMap<SessionId, Vec<u8>>,
    closed: Vec<SessionId>,
}

impl Files {
    /// Does all outputs and the inputs that follow from them.
    fn settle(&mut self, w: &mut World) {
        loop {
            let outputs: Vec<Output> = w.outs.drain().collect();
            if outputs.is_empty() && (self.is_stuck || self.tasks.is_empty()) {
                return;
            }
            for output in outputs {
                match output {
                    Output::File(task) => self.tasks.push_back(task),
                    Output::Send { session, bytes } => self.sent.entry(session).or_default().extend(bytes),
                    Output::Close { session, .. } => self.closed.push(session),
                    Output::SaveBegin { base } => self.base = (base.unwrap_or_default(), Vec::new()),
                    Output::SaveBytes { bytes, last } => {
                        self.base.1.extend(bytes);
                        if last {
                            let (name, bytes) = std::mem::take(&mut self.base);
                            self.files.insert(name, bytes);
                        }
                        w.step(Input::SaveWritten(Ok(())));
                        w.step(Input::Tick);
                    }
                    _ => {}
                }
            }
            while !self.is_stuck
                && let Some(task) = self.tasks.pop_front()
            {
                if let Some(input) = self.do_task(task) {
                    w.step(input);
                }
            }
        }
    }

    /// Lets time pass, and settles after each 100 ms.
    fn run_for(&mut self, w: &mut World, millis: u64) {
        for _ in 0..millis / 100 {
            w.advance_ms(100);
            self.settle(w);
        }
    }

    /// Takes the tasks on files from the outputs, and keeps the other outputs.
    fn take_tasks(&mut self, w: &mut World) {
        let outputs: Vec<Output> = w.outs.drain().collect();
        for output in outputs {
            match output {
                Output::File(task) => self.tasks.push_back(task),
                output => w.outs.push(output),
            }
        }
    }

    fn do_task(&mut self, task: FileTask) -> Option<Input> {
        match task {
            FileTask::Recover => {
                self.has_failed = false;
                self.files.get_mut(&self.current)?.truncate(self.confirmed_length);
            }
            FileTask::Close | FileTask::Enter(_) => {
                self.has_failed = false;
                self.current.clear();
            }
            _ if self.has_failed => {}
            FileTask::Manifest(bytes) if self.is_manifest_fixed && bytes != self.manifest => {
                self.has_failed = true;
                return Some(Input::FileFailed("Input/output error".into()));
            }
            FileTask::Prepare { number, manifest, .. }
                if self.is_manifest_fixed && manifest != self.manifest =>
            {
                return Some(Input::FilePrepared { number, result: Err("Input/output error".into()) });
            }
            FileTask::Prepare { number, name, manifest } => {
                self.files.insert(name, tanist_aof::FIRST_LINE.to_vec());
                self.manifest = manifest;
                return Some(Input::FilePrepared { number, result: Ok(()) });
            }
            FileTask::Append(Entries { bytes, .. }) if self.is_full => {
                // A part of the bytes fits.
                self.has_failed = true;
                self.files.get_mut(&self.current)?.extend(&bytes[..bytes.len() / 2]);
                return Some(Input::FileFailed("No space left on device".into()));
            }
            FileTask::Append(Entries { bytes, end, .. }) => {
                self.files.get_mut(&self.current)?.extend(bytes);
                return Some(Input::FileWritten { end: Some(end), took: Duration::ZERO });
            }
            FileTask::Confirm { number, .. } => {
                self.confirmed_length = self.files.get(&self.current).map_or(0, Vec::len);
                return Some(Input::FileConfirmed(number));
            }
            FileTask::Open { name, is_new } if name != self.current => {
                let file = self.files.entry(name.clone()).or_default();
                if is_new {
                    *file = tanist_aof::FIRST_LINE.to_vec();
                }
                self.confirmed_length = file.len();
                self.current = name;
            }
            FileTask::Open { .. } | FileTask::Load | FileTask::Find(_) => {}
            FileTask::Manifest(bytes) => self.manifest = bytes,
            FileTask::Delete(names) => names.iter().for_each(|name| _ = self.files.remove(name)),
        }
        None
    }

    /// Starts another node with these files.
    fn load(&self, config: ServerConfig) -> World {
        self.load_slowly(config, 0)
    }

    /// [`Files::load`] with a pause between two pieces of the files.
    fn load_slowly(&self, config: ServerConfig, pause: u64) -> World {
        let mut w = World::with(config);
        self.load_into(&mut w, pause);
        w
    }

    fn load_into(&self, w: &mut World, pause: u64) {
        let manifest = Manifest::parse(&self.manifest).expect("a valid manifest");
        w.node.load_files_begin(0, w.now, &mut w.outs);
        let count = manifest.files().count();
        for (file, number) in manifest.files().zip(1..) {
            for piece in self.files[&file.name].chunks(100) {
                w.node.load_file_bytes(w.now, piece, &mut w.outs).expect("a valid file");
                w.advance_ms(pause);
            }
            let end = w.node.load_file_end(w.now, number == count, &mut w.outs).expect("a whole file");
            assert_eq!(end.cut, None, "{}", file.name);
        }
        w.node.load_files_end(w.now, &mut w.outs);
        w.node.open_file(found(manifest), &mut w.outs);
    }

    /// Returns what a session was sent outside of its batches.
    fn take_sent(&mut self, session: SessionId) -> String {
        String::from_utf8(self.sent.remove(&session).unwrap_or_default()).expect("text")
    }
}

fn found(manifest: Manifest) -> FoundFiles {
    FoundFiles {
        names: FileNames::of("appendonly.aof", &manifest, Vec::new()),
        manifest,
        ..FoundFiles::default()
    }
}

fn config(appendfsync: AppendFsync) -> ServerConfig {
    let enable_debug_command = tanist_config::choice::ProtectedAction::Yes;
    ServerConfig {
        save: Vec::new(),
        appendonly: true,
        appendfsync,
        enable_debug_command,
        ..ServerConfig::of_redis()
    }
}

/// A node with an empty append-only file.
fn start(appendfsync: AppendFsync) -> (World, Files, SessionId) {
    start_with(config(appendfsync))
}

fn start_with(config: ServerConfig) -> (World, Files, SessionId) {
    let (mut w, mut files) = (World::with(config), Files::default());
    let mut manifest = Manifest::default();
    let base = found(Manifest::default()).names.new_base(crate::BaseFormat::Snapshot);
    files.files.insert(base.name.clone(), w.node.empty_base(w.now));
    manifest.base = Some(base);
    w.node.open_file(found(manifest), &mut w.outs);
    files.settle(&mut w);
    let c = w.connect();
    (w, files, c)
}

const WORK: &[&str] = &[
    "SET a 1",
    "SELECT 3",
    "RPUSH list x y z",
    "MULTI",
    "INCR n",
    "SELECT 0",
    "LPUSH other 1",
    "EXEC",
    "SET gone 1 PX 50",
    "HSET hash f 1 g 2",
    "SPOP missing",
    "EVAL return{redis.call('SET','s',1),redis.call('INCR','s')} 0",
    "DEL a",
];

fn work(w: &mut World, files: &mut Files, c: SessionId) {
    for line in WORK {
        w.replies(c, line);
        files.settle(w);
    }
}

#[test]
fn backlog_keeps_confirmed_entries_only_while_a_replica_may_return() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.run(c, "CONFIG SET repl-backlog-size 10mb repl-backlog-ttl 5");
    let mut is_kept = |w: &mut World, millis| {
        let before = w.node.log.end();
        for _ in 0..5 {
            w.replies(c, &format!("SET a {}", "x".repeat(200_000)));
            files.settle(w);
        }
        files.run_for(w, millis);
        w.node.log.backlog.holds(before)
    };
    assert!(!is_kept(&mut w, 0));
    let replica = w.connect();
    let psync = format!("PSYNC {} {}", w.node.log.lineage.current().id, w.node.log.end().0 + 1);
    w.raw(replica, &encode(&[&psync]));
    w.step(Input::Closed(replica));
    assert!(is_kept(&mut w, 1000));
    assert!(!is_kept(&mut w, 5000));
    assert_eq!(files.load(config(AppendFsync::Always)).node.log.end(), w.node.log.end());
}

#[test]
fn files_load_equally_and_continue_the_log() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    work(&mut w, &mut files, c);
    for round in 0..3 {
        let digest = w.run(c, "DEBUG DIGEST");
        let mut copy = files.load(config(AppendFsync::EverySec));
        assert_eq!(copy.ask("DEBUG DIGEST"), digest, "round {round}");
        assert_eq!(copy.node.log.end(), w.node.log.end());
        assert!(copy.node.log.backlog.holds(w.node.log.end()));
        let ids = |w: &World| w.node.log.lineage.segments().iter().map(|s| s.id).collect::<Vec<_>>();
        assert!(ids(&copy).starts_with(&ids(&w)), "a replica can continue");
        assert_eq!(w.run(c, "BGREWRITEAOF"), "Background append only file rewriting started");
        work(&mut w, &mut files, c);
        w.advance_ms(1000);
        files.settle(&mut w);
        assert!(w.run(c, "INFO persistence").contains("aof_rewrite_in_progress:0"));
        assert_eq!(Manifest::parse(&files.manifest).unwrap().incremental.len(), 1);
    }
}

/// Otherwise later entries of the file would change other values than they did before, and the snapshot file would be
/// replaced by a part of the data.
#[test]
fn nothing_expires_or_is_evicted_or_saved_while_the_file_is_loaded() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    for line in ["SET a 1 PX 500", "SET b 1", "SET c 1", "SET d 1", "INCR a", "PERSIST a", "SET e 1 PX 500"] {
        w.run_settled(&mut files, c, line);
    }
    let digest = w.run(c, "DEBUG DIGEST");
    let mut config = config(AppendFsync::EverySec);
    config.set("save", &["1", "1"]).expect("a valid directive");
    (config.maxmemory, config.maxmemory_policy) = (1, tanist_config::choice::MaxmemoryPolicy::AllkeysRandom);
    let mut copy = files.load_slowly(config, 2_000);
    assert_eq!(copy.node.digest(), digest);
    assert!(!copy.outs.drain().any(|output| matches!(output, Output::SaveBegin { .. })));
}

#[test]
fn transaction_above_the_limits_for_clients_is_loaded() {
    const LIMIT: usize = 1 << 10;
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    let append = format!("APPEND k {}", "x".repeat(2 * LIMIT));
    for line in ["MULTI", &append, &append, "EXEC"] {
        w.run_settled(&mut files, c, line);
    }
    let (client_query_buffer_limit, proto_max_bulk_len) = (LIMIT as u64, LIMIT as u64);
    let copy = files.load(ServerConfig {
        client_query_buffer_limit,
        proto_max_bulk_len,
        ..config(AppendFsync::EverySec)
    });
    assert_eq!(copy.node.digest(), w.node.digest());
}

#[test]
fn data_is_served_when_the_file_is_open_and_the_role_is_taken() {
    let mut w = World::with(config(AppendFsync::No));
    w.node.begin_start();
    let c = w.connect();
    w.node.load_files_begin(0, w.now, &mut w.outs);
    w.node.load_files_end(w.now, &mut w.outs);
    for command in ["PING", "GET a", "SET a 1"] {
        assert!(w.run(c, command).starts_with("-LOADING"), "{command}");
    }
    w.node.open_file(found(Manifest::default()), &mut w.outs);
    assert!(w.run(c, "SET a 1").starts_with("-LOADING"), "it may be a replica");
    w.run(c, "PUBLISH channel message");
    assert_eq!(w.node.log.end().0, 0);
    w.node.start_replication(w.now, &mut w.outs);
    assert_eq!(w.run(c, "SET a 1"), "OK");
}

/// Each file begins in database 0, also an empty one that the next process continues.
#[test]
fn empty_file_continues_in_the_selected_database() {
    let (mut w, mut files, c) = start(AppendFsync::No);
    w.run(c, "SELECT 3");
    w.run(c, "SET a 1");
    files.settle(&mut w);
    w.run(c, "BGREWRITEAOF");
    files.settle(&mut w);
    let mut w = files.load(config(AppendFsync::No));
    let c = w.connect();
    w.run(c, "SELECT 3");
    w.run(c, "SET b 2");
    files.settle(&mut w);
    let mut w = files.load(config(AppendFsync::No));
    let c = w.connect();
    w.run(c, "SELECT 3");
    assert_eq!(w.run(c, "MGET a b"), "[1 2]");
}

/// A replica applies the rest of its primary's log in this database.
#[test]
fn load_ends_in_the_database_of_the_last_entry() {
    let (mut w, mut files, c) = start(AppendFsync::No);
    for line in ["SELECT 5", "SET a 1"] {
        w.run_settled(&mut files, c, line);
    }
    let mut w = files.load(ServerConfig { aof_use_rdb_preamble: false, ..config(AppendFsync::No) });
    // As after a promotion, or the start of a full resync.
    w.node.log.selected = None;
    let c = w.connect();
    for line in ["BGREWRITEAOF", "SET b 2"] {
        w.run_settled(&mut files, c, line);
    }
    let replicaof = Some(tanist_config::PrimaryAddr { host: "127.0.0.1".into(), port: 1 });
    let replica = files.load(ServerConfig { replicaof, ..config(AppendFsync::No) });
    assert_eq!(replica.node.log.selected, Some(DbIndex(0)));
}

/// A timer can append an entry between the last write to the file and the request for its sync.
#[test]
fn entry_that_is_written_again_keeps_its_database() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.run_settled(&mut files, c, "SET a 1");
    w.node.log.add_effect(DbIndex(0), &[b"SET", b"a", b"2"]);
    w.node.log.add_effect(DbIndex(1), &[b"SET", b"b", b"3"]);
    w.node.log.commit_effects();
    w.now.mono = w.now.mono + std::time::Duration::from_secs(1);
    w.node.log.file_tick(&w.node.config, &w.node.saving, w.now, &mut w.outs);
    files.is_full = true;
    files.run_for(&mut w, 100);
    assert!(w.node.log.file.failure().is_some());
    files.is_full = false;
    files.run_for(&mut w, 1100);
    assert_eq!(files.load(config(AppendFsync::EverySec)).ask("GET a"), "2");
}

#[test]
fn hello_of_a_sentinel_passes_a_pause_of_writes_and_stays_out_of_the_log() {
    let (mut w, _, c) = start(AppendFsync::No);
    let sentinel = w.connect();
    w.run(sentinel, "CLIENT SETNAME sentinel-12345678-cmd");
    w.run(c, "CLIENT PAUSE 10000 WRITE");
    let end = w.node.log.end();
    assert_eq!(w.run(sentinel, "PUBLISH __sentinel__:hello x"), ":0");
    assert!(w.replies(c, "PUBLISH news x").is_empty());
    assert_eq!(w.node.log.end(), end);
}

#[test]
fn replies_wait_until_writes_are_durable() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    let (reader, subscriber) = (w.connect(), w.connect());
    files.is_stuck = true;
    assert!(w.replies(c, "SET a 1").is_empty());
    assert!(w.replies(reader, "GET a").is_empty(), "the value could still be lost");
    assert!(w.replies(subscriber, "SUBSCRIBE x").is_empty());
    assert!(w.replies(c, "PUBLISH x hello").is_empty());
    let (out, next) = w.raw(c, b"*1\r\n$4\r\nQUIT\r\n");
    assert_eq!((out.as_slice(), next), (&b""[..], Next::Wait));
    files.settle(&mut w);
    assert!(files.sent.is_empty() && files.closed.is_empty());
    files.is_stuck = false;
    files.settle(&mut w);
    assert_eq!(files.take_sent(c), "+OK\r\n:1\r\n+OK\r\n");
    assert_eq!(files.take_sent(reader), "$1\r\n1\r\n");
    let messages =
        "*3\r\n$9\r\nsubscribe\r\n$1\r\nx\r\n:1\r\n*3\r\n$7\r\nmessage\r\n$1\r\nx\r\n$5\r\nhello\r\n";
    assert_eq!(files.take_sent(subscriber), messages);
    assert_eq!(files.closed, [c]);
    assert_eq!(w.run(reader, "GET a"), "1", "nothing is waiting");
}

#[test]
fn writes_are_refused_while_the_disk_is_full() {
    for appendfsync in [AppendFsync::Always, AppendFsync::EverySec, AppendFsync::No] {
        let (mut w, mut files, c) = start(appendfsync);
        let other = w.connect();
        w.run_settled(&mut files, c, "SET before 1");
        files.sent.clear();
        files.is_full = true;
        w.replies(c, "SET during 1");
        files.settle(&mut w);
        let refusal = "-MISCONF Errors writing to the AOF file: No space left on device";
        assert_eq!(w.run(other, "SET x 1"), refusal);
        assert_eq!(w.run(other, "GET before"), "1");
        assert!(w.run(other, "INFO persistence").contains("aof_last_write_status:err"));
        files.run_for(&mut w, 3000);
        assert_eq!(w.run(other, "SET x 1"), refusal, "it is still full");
        files.is_full = false;
        files.run_for(&mut w, 1100);
        if appendfsync == AppendFsync::Always {
            assert_eq!(files.take_sent(c), "+OK\r\n", "the write was repeated");
        }
        w.run_settled(&mut files, other, "SET after 1");
        let mut copy = files.load(config(appendfsync));
        assert_eq!(copy.ask("EXISTS before during after x"), ":3");
        assert_eq!(copy.node.log.end(), w.node.log.end());
    }
}

/// The old file is complete when the next one begins, so nothing in it may be written again.
#[test]
fn entries_are_written_once_if_a_new_file_cannot_be_listed() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.run_settled(&mut files, c, "INCR n");
    files.is_manifest_fixed = true;
    w.run_settled(&mut files, c, "BGREWRITEAOF");
    files.is_manifest_fixed = false;
    files.run_for(&mut w, 1100);
    w.run_settled(&mut files, c, "INCR n");
    assert_eq!(files.load(config(AppendFsync::EverySec)).ask("GET n"), "2");
}

/// A crash of the process loses what was acknowledged and not written yet. Writing must not have to wait until the disk has
/// created or listed a file.
#[test]
fn acknowledged_writes_do_not_wait_for_a_new_file() {
    writes_do_not_wait_for_a_new_file("INCR n");
    writes_do_not_wait_for_a_new_file("EVAL return{redis.call('INCR','n')} 0");
}

fn writes_do_not_wait_for_a_new_file(write: &str) {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    let writer = w.connect();
    w.run_settled(&mut files, c, "SET n 0");
    assert!(w.run(c, "BGREWRITEAOF").ends_with("started"));
    let (mut acknowledged, mut has_switched, mut is_waiting) = (0, false, false);
    files.take_tasks(&mut w);
    while !has_switched || is_waiting {
        let task = files.tasks.pop_front().expect("the rewrite continues");
        // While the shell does this task:
        if !is_waiting {
            let replies = w.replies(writer, write);
            is_waiting = replies.is_empty();
            acknowledged += replies.len();
        }
        files.take_tasks(&mut w);
        let is_entry = |task: &FileTask| matches!(task, FileTask::Append(_));
        let other = files.tasks.iter().position(|task| !is_entry(task)).unwrap_or(usize::MAX);
        let last = files.tasks.iter().rposition(is_entry);
        assert!(last.is_none_or(|last| last < other), "entries wait for the disk: {:?}", files.tasks);
        has_switched |= matches!(task, FileTask::Open { .. });
        if let Some(input) = files.do_task(task) {
            w.step(input);
        }
        files.take_tasks(&mut w);
        is_waiting &= !w.outs.from(0).iter().any(|output| matches!(output, Output::Resume(_)));
    }
    assert!(acknowledged > 0, "writes continue before the switch");
    files.settle(&mut w);
    assert_eq!(files.load(config(AppendFsync::EverySec)).ask("GET n"), w.run(c, "GET n"));
}

#[test]
fn rewrite_that_cannot_begin_does_not_stop_writes() {
    for appendfsync in [AppendFsync::Always, AppendFsync::EverySec] {
        let (mut w, mut files, c) = start(appendfsync);
        w.run_settled(&mut files, c, "INCR n");
        files.is_manifest_fixed = true;
        w.run_settled(&mut files, c, "BGREWRITEAOF");
        files.sent.clear();
        let replies = w.replies(c, "INCR n");
        files.settle(&mut w);
        assert!(replies == [Value::Int(2)] || files.take_sent(c) == ":2\r\n", "{replies:?}");
        let info = w.run(c, "INFO persistence");
        assert!(info.contains("aof_last_write_status:ok"), "{info}");
        assert!(info.contains("aof_last_bgrewrite_status:err"), "{info}");
        let mut copy = files.load(config(appendfsync));
        assert_eq!(copy.ask("GET n"), "2");
        files.is_manifest_fixed = false;
        w.run_settled(&mut files, c, "BGREWRITEAOF");
        files.run_for(&mut w, 1100);
        let info = w.run(c, "INFO persistence");
        assert!(info.contains("aof_last_bgrewrite_status:ok"), "{info}");
    }
}

/// Sentinels would take old messages of others for new ones.
#[test]
fn messages_in_the_file_are_not_published_again() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.run_settled(&mut files, c, "PUBLISH news old");
    let (mut copy, subscriber) = World::with(config(AppendFsync::EverySec)).with_client();
    copy.run(subscriber, "SUBSCRIBE news");
    files.load_into(&mut copy, 0);
    assert_eq!(copy.node.log.end(), w.node.log.end());
    assert!(copy.pushed(subscriber).is_empty());
    copy.ask("PUBLISH news new");
    assert_eq!(copy.pushed(subscriber), ["[message news new]"]);
}

#[test]
fn writes_wait_for_a_slow_disk() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    assert_eq!(w.run(c, "SET a 1"), "OK");
    files.is_stuck = true;
    files.run_for(&mut w, 1500);
    assert_eq!(w.run(c, "SET a 2"), "OK", "a sync of less than two seconds delays nothing");
    w.advance_times(10, 100);
    let other = w.connect();
    assert_eq!(w.run(other, "GET a"), "2");
    assert!(w.replies(c, "SET a 3").is_empty());
    assert!(w.run(other, "INFO replication").contains("tanist_disk_state:slow"));
    files.is_stuck = false;
    files.settle(&mut w);
    assert_eq!(w.run(other, "SET a 4"), "OK");
    w.advance_ms(100);
    assert!(w.run(other, "INFO replication").contains("tanist_disk_state:ok"));
}

#[test]
fn repeated_write_is_confirmed_only_with_its_first_attempt() {
    let (mut w, mut files, first) = start(AppendFsync::No);
    w.run_settled(&mut files, first, "SADD orders 42");
    for line in ["SADD orders 42", "EVAL redis.call('SADD','orders',42) 0"] {
        let second = w.connect();
        w.run(second, line);
        assert!(w.replies(second, "WAITAOF 1 0 0").is_empty(), "{line}");
    }
}

#[test]
fn waitaof_triggers_a_sync() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    assert_eq!(w.run(c, "SET a 1"), "OK");
    assert!(w.replies(c, "WAITAOF 1 0 0").is_empty());
    files.settle(&mut w);
    assert_eq!(files.take_sent(c), "*2\r\n:1\r\n:0\r\n");
}

/// With `appendfsync no`, entries are confirmed when they are written.
#[test]
fn waitaof_does_not_count_written_entries_as_durable() {
    let (mut w, mut files, c) = start(AppendFsync::No);
    assert_eq!(w.run(c, "SET a 1"), "OK");
    files.run_for(&mut w, 1100);
    assert!(w.run(c, "INFO persistence").contains("aof_buffer_length:0"));
    assert!(w.replies(c, "WAITAOF 1 0 0").is_empty());
    files.settle(&mut w);
    assert_eq!(files.take_sent(c), "*2\r\n:1\r\n:0\r\n");
}

#[test]
fn demotion_closes_connections_with_waiting_replies() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    let operator = w.connect();
    files.is_stuck = true;
    assert!(w.replies(c, "SET a 1").is_empty());
    w.replies(operator, "REPLICAOF 127.0.0.1 7000");
    files.settle(&mut w);
    assert!(files.closed.contains(&c));
    assert_eq!(files.take_sent(c), "");
}

/// Begins a rewrite whose base file cannot be written.
fn fail_rewrite(w: &mut World, files: &mut Files, c: SessionId) {
    w.run(c, "BGREWRITEAOF");
    files.take_tasks(w);
    while let Some(task) = files.tasks.pop_front() {
        if let Some(input) = files.do_task(task) {
            w.step(input);
        }
    }
    w.step(Input::SaveWritten(Err("No space left on device".into())));
    files.base = Default::default();
    let outputs: Vec<Output> = w.outs.drain().filter(|o| !matches!(o, Output::SaveBytes { .. })).collect();
    outputs.into_iter().for_each(|output| w.outs.push(output));
}

#[test]
fn repeated_failures_do_not_delay_requested_rewrites() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    for _ in 0..4 {
        fail_rewrite(&mut w, &mut files, c);
        files.settle(&mut w);
    }
    w.run_settled(&mut files, c, "CONFIG SET appendonly no");
    w.run(c, "CONFIG SET appendonly yes");
    assert!(w.run(c, "INFO persistence").contains("aof_rewrite_in_progress:1"));
}

#[test]
fn failed_rewrite_keeps_the_old_files() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    work(&mut w, &mut files, c);
    fail_rewrite(&mut w, &mut files, c);
    work(&mut w, &mut files, c);
    assert!(w.run(c, "INFO persistence").contains("aof_last_bgrewrite_status:err"));
    let digest = w.run(c, "DEBUG DIGEST");
    assert_eq!(files.load(config(AppendFsync::EverySec)).ask("DEBUG DIGEST"), digest);
}

#[test]
fn turning_the_file_on_saves_existing_data() {
    let (mut w, mut files) =
        (World::with(ServerConfig { appendonly: false, ..config(AppendFsync::Always) }), Files::default());
    let c = w.connect();
    work(&mut w, &mut files, c);
    assert_eq!(w.run(c, "CONFIG SET appendonly yes"), "OK");
    assert_eq!(w.run(c, "SET during 1"), "OK");
    files.settle(&mut w);
    files.run_for(&mut w, 500);
    w.run_settled(&mut files, c, "SET after 1");
    assert_eq!(files.load(config(AppendFsync::Always)).ask("DEBUG DIGEST"), w.run(c, "DEBUG DIGEST"));
}

#[test]
fn shutdown_syncs_the_file() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.run(c, "SET a 1");
    files.is_stuck = true;
    w.replies(c, "SHUTDOWN NOSAVE");
    let exits = |w: &mut World| w.outs.drain().any(|o| matches!(o, Output::Exit(0)));
    assert!(w.outs.from(0).iter().all(|o| !matches!(o, Output::Exit(_))));
    files.settle(&mut w);
    files.is_stuck = false;
    let tasks = std::mem::take(&mut files.tasks);
    for task in tasks {
        if let Some(input) = files.do_task(task) {
            w.step(input);
        }
    }
    assert!(exits(&mut w));
}

/// A first rewrite begins when `appendonly` is turned on and after each full resync.
#[test]
fn shutdown_waits_for_the_first_rewrite() {
    for fails in [false, true] {
        let config = ServerConfig { appendonly: false, ..config(AppendFsync::EverySec) };
        let (mut w, mut files) = (World::with(config), Files::default());
        let c = w.connect();
        w.run_settled(&mut files, c, "SET a 1");
        w.run(c, "CONFIG SET appendonly yes");
        w.node.shutdown_by_signal(w.now, crate::ShutdownRequest::default(), &mut w.outs);
        let mut exits = false;
        for _ in 0..5 {
            exits |= w.outs.from(0).iter().any(|output| matches!(output, Output::Exit(_)));
            if fails {
                w.step(Input::SaveWritten(Err("No space left on device".into())));
            }
            files.settle(&mut w);
            w.advance_ms(100);
        }
        assert_eq!((exits, w.node.is_ending()), (!fails, !fails));
        if exits {
            assert_eq!(files.load(self::config(AppendFsync::EverySec)).ask("GET a"), "1");
        }
    }
}

impl World {
    /// Runs a command, lets the shell work, and returns nothing: the reply may come later.
    fn run_settled(&mut self, files: &mut Files, c: SessionId, line: &str) {
        self.replies(c, line);
        files.settle(self);
    }
}

/// Otherwise a later start without the append-only file would take the node's own old snapshot for a restored backup.
#[test]
fn loading_keeps_what_is_known_about_the_snapshot_file() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    work(&mut w, &mut files, c);
    let mut durable = w.node.repl.election.durable().clone();
    durable.files.snapshots = tanist_replication::OwnSnapshots::new(Some(vec![7]));
    let mut copy = World::with(config(AppendFsync::EverySec));
    copy.node.restore_state(durable);
    copy.node.load_files_begin(0, copy.now, &mut copy.outs);
    copy.node.load_files_end(copy.now, &mut copy.outs);
    copy.node.start_replication(copy.now, &mut copy.outs);
    assert_eq!(copy.node.repl.election.durable().files.snapshots.checksums(), Some(&[7][..]));
}

#[test]
fn replicated_users_survive_restarts_and_rewrites() {
    let restarted = |files: &Files| {
        let mut w = World::with(config(AppendFsync::No));
        w.node.config.replicate_users = true;
        w.node.begin_start();
        files.load_into(&mut w, 0);
        assert_eq!(w.ask("ACL USERS"), "[default]", "former users must not log in during the start");
        w.node.start_replication(w.now, &mut w.outs);
        w.ask("ACL USERS")
    };
    for preamble in ["yes", "no"] {
        let (mut w, mut files, c) = start(AppendFsync::No);
        w.run(c, &format!("CONFIG SET replicate-users yes aof-use-rdb-preamble {preamble}"));
        w.run_all(
            c,
            &["ACL SETUSER a on", "MULTI", "ACL SETUSER b on", "ACL SETUSER c on", "ACL DELUSER a", "EXEC"],
        );
        files.run_for(&mut w, 200);
        assert_eq!(restarted(&files), "[b c default]");
        w.run(c, "BGREWRITEAOF");
        files.run_for(&mut w, 500);
        assert_eq!(w.info(c, "aof_rewrites"), "1");
        assert_eq!(restarted(&files), "[b c default]", "{preamble}");
        w.run(c, "CONFIG SET replicate-users no");
        files.run_for(&mut w, 200);
        assert_eq!(restarted(&files), "[default]", "{preamble}");
    }
}

#[test]
fn starting_node_does_not_show_the_members_in_its_files() {
    let (mut w, mut files, c) = start(AppendFsync::No);
    w.run(c, "CONFIG SET quorum-commit yes");
    files.run_for(&mut w, 200);
    let mut copy = World::with(config(AppendFsync::No));
    copy.node.begin_start();
    files.load_into(&mut copy, 0);
    // A later entry could have ended quorum commit.
    assert!(copy.node.log.has_members() && !copy.node.repl.expects_members(&copy.node.log));
    assert!(!copy.ask("INFO replication").contains("tanist_member"));
    copy.node.start_replication(copy.now, &mut copy.outs);
    assert!(copy.ask("INFO replication").contains("tanist_member"));
}
