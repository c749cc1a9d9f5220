//! No write is acknowledged that the files lack, and the files always load to the data of their position.

use super::*;

/// Lets time pass until scheduled rewrites have ended.
fn wait(w: &mut World, files: &mut Files) {
    files.run_for(w, 1200);
}

pub(super) fn loaded(files: &Files, line: &str) -> String {
    files.load(config(AppendFsync::Always)).ask(line)
}

#[test]
fn node_without_replicas_holds_writes_until_replaced_data_has_a_base() {
    for appendfsync in [AppendFsync::EverySec, AppendFsync::No] {
        let (mut w, mut files, c) = start(appendfsync);
        w.node.restart_file(w.now, &mut w.outs);
        assert_eq!(w.raw(c, b"SET a 1\r\n"), (Vec::new(), Next::Wait));
        wait(&mut w, &mut files);
        w.run_settled(&mut files, c, "SET a 1");
        assert_eq!(loaded(&files, "GET a"), "1");
    }
}

/// Connects a replica that has the whole log.
fn add_replica(w: &mut World) {
    w.node.log.backlog.activate();
    let (link, end) = (w.connect(), w.node.log.end().0);
    w.raw(link, format!("PSYNC {} {}\r\n", w.node.log.lineage.current().id, end + 1).as_bytes());
    w.raw(link, format!("REPLCONF ACK {end}\r\n").as_bytes());
}

#[test]
fn replica_ends_the_wait_for_a_base() {
    let (mut w, _, c) = start(AppendFsync::EverySec);
    w.node.restart_file(w.now, &mut w.outs);
    assert_eq!(w.raw(c, b"SET a 1\r\n"), (Vec::new(), Next::Wait));
    add_replica(&mut w);
    assert_eq!(w.node.clients.sessions.get_mut(c).unwrap().waiting, None);
    assert_eq!(w.run(c, "SET a 1"), "OK");
}

#[test]
fn always_holds_writes_but_not_reads_until_replaced_data_has_a_base() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.run_settled(&mut files, c, "SET a 1");
    w.node.restart_file(w.now, &mut w.outs);
    w.advance_ms(0);
    let (writer, reader) = (w.connect(), w.connect());
    assert_eq!(w.raw(writer, b"SET a 2\r\n"), (Vec::new(), Next::Wait));
    assert_eq!(w.run(reader, "GET a"), "1");
    wait(&mut w, &mut files);
    w.run_settled(&mut files, reader, "SET a 3");
    assert_eq!(files.take_sent(reader), "+OK\r\n");
    assert_eq!(loaded(&files, "GET a"), "3");
}

#[test]
fn read_of_a_waiting_write_waits_for_the_missing_base() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    let reader = w.connect();
    assert!(w.replies(c, "SET a 1").is_empty());
    w.node.restart_file(w.now, &mut w.outs);
    w.advance_ms(0);
    assert_eq!(w.raw(reader, b"GET a\r\n"), (Vec::new(), Next::Wait));
    wait(&mut w, &mut files);
    assert_eq!(w.node.clients.sessions.get_mut(reader).unwrap().waiting, None);
    assert_eq!(w.run(reader, "GET a"), "1");
}

#[test]
fn transaction_that_turns_on_always_waits_for_the_missing_base() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.node.restart_file(w.now, &mut w.outs);
    add_replica(&mut w);
    w.run_all(c, &["MULTI", "CONFIG SET appendfsync always", "SET a 1"]);
    assert!(w.replies(c, "EXEC").is_empty());
    wait(&mut w, &mut files);
    assert_eq!(files.take_sent(c), "*2\r\n+OK\r\n+OK\r\n");
    assert_eq!(loaded(&files, "GET a"), "1");
}

#[test]
fn always_refuses_writes_if_the_missing_base_cannot_be_written() {
    let (mut w, _, c) = start(AppendFsync::Always);
    w.node.restart_file(w.now, &mut w.outs);
    w.advance_ms(100);
    w.step(Input::SaveWritten(Err("No space left on device".into())));
    assert!(w.run(c, "SET a 1").starts_with("-MISCONF"));
}

#[test]
fn everysec_refuses_writes_if_the_missing_base_keeps_failing() {
    let (mut w, _, c) = start(AppendFsync::EverySec);
    w.node.restart_file(w.now, &mut w.outs);
    for reply in ["OK", "OK", "-MISCONF"] {
        w.advance_ms(100);
        w.step(Input::SaveWritten(Err("No space left on device".into())));
        assert!(w.run(c, "SET a 1").starts_with(reply));
    }
}

#[test]
fn always_refuses_writes_if_the_first_rewrite_keeps_failing() {
    for (appendfsync, reply) in [(AppendFsync::Always, "-MISCONF"), (AppendFsync::EverySec, "OK")] {
        let (mut w, c) = World::with(ServerConfig { appendonly: false, ..config(appendfsync) }).with_client();
        assert_eq!(w.run(c, "CONFIG SET appendonly yes"), "OK");
        for _ in 0..3 {
            assert_eq!(w.run(c, "SET a 1"), "OK");
            w.step(Input::SaveWritten(Err("No space left on device".into())));
            w.advance_ms(100);
        }
        assert!(w.run(c, "SET a 2").starts_with(reply));
    }
}

#[test]
fn cancelled_rewrites_do_not_pass_on_the_names_of_their_files() {
    let (mut w, _, c) = start(AppendFsync::EverySec);
    w.run(c, "BGREWRITEAOF");
    for line in ["no", "yes", "no", "yes"] {
        w.run(c, &format!("CONFIG SET appendonly {line}"));
    }
    let created = w.outs.drain().filter_map(|output| match output {
        Output::File(FileTask::Prepare { name, .. } | FileTask::Open { name, is_new: true }) => Some(name),
        Output::SaveBegin { base } => base,
        _ => None,
    });
    let names = ["2.incr.aof", "3.incr.aof", "2.base.rdb", "4.incr.aof", "3.base.rdb"];
    assert_eq!(created.collect::<Vec<_>>(), names.map(|name| format!("appendonly.aof.{name}")));
}

#[test]
fn no_snapshot_begins_inside_a_transaction() {
    for command in ["BGSAVE", "BGSAVE SCHEDULE", "BGREWRITEAOF", "CONFIG SET appendonly yes"] {
        let (mut w, mut files, c) = start(AppendFsync::EverySec);
        w.run_settled(&mut files, c, "CONFIG SET appendonly no");
        w.run_all(c, &["MULTI", "INCR n", command, "EXEC"]);
        assert!(!w.node.saving.is_running(), "{command}");
        w.advance_ms(100);
        assert!(w.outs.drain().any(|output| matches!(output, Output::SaveBegin { .. })), "{command}");
    }
}

#[test]
fn entries_that_a_failed_sync_may_have_dropped_count_as_durable_after_a_rewrite() {
    let (mut w, mut files, c) = start(AppendFsync::No);
    w.run_settled(&mut files, c, "INCR n");
    wait(&mut w, &mut files);
    let end = w.node.log.end();
    w.step(Input::FileFailed("Input/output error".into()));
    while w.node.log.file.failure().is_some() {
        w.advance_ms(100);
        files.settle(&mut w);
    }
    w.node.log.sync_file(&w.node.config, &w.node.saving, w.now, &mut w.outs);
    files.settle(&mut w);
    assert!(w.node.durable_end() < Some(end));
    wait(&mut w, &mut files);
    assert_eq!(w.node.durable_end(), Some(end));
    assert_eq!(loaded(&files, "GET n"), "1");
}

#[test]
fn shutdown_waits_for_the_rewrite_after_a_failed_sync() {
    let (mut w, mut files, c) = start(AppendFsync::No);
    w.run_settled(&mut files, c, "INCR n");
    wait(&mut w, &mut files);
    w.step(Input::FileFailed("Input/output error".into()));
    while w.node.log.file.failure().is_some() {
        w.advance_ms(100);
        files.settle(&mut w);
    }
    assert_eq!(w.node.log.is_complete_at_exit(false), Ok(false));
    // An earlier attempt has failed, and the next one is being prepared.
    w.node.log.rewrites.failures = 1;
    w.advance_ms(100);
    assert!(w.node.log.rewrites.is_preparing());
    assert_eq!(w.node.log.is_complete_at_exit(false), Ok(false));
    wait(&mut w, &mut files);
    assert_eq!(w.node.log.is_complete_at_exit(false), Ok(true));
}

#[test]
fn always_does_not_acknowledge_a_transaction_that_writes_and_steps_down() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    files.is_stuck = true;
    w.run_all(c, &["MULTI", "INCR n", "REPLICAOF 127.0.0.1 7000"]);
    assert_eq!(w.raw(c, &encode(&["EXEC"])), (Vec::new(), Next::Close));
}

#[test]
fn failed_sync_at_the_end_of_the_first_rewrite_causes_another_one() {
    let mut w = World::with(ServerConfig { appendonly: false, ..config(AppendFsync::No) });
    let (mut files, c) = (Files::default(), w.connect());
    w.run(c, "CONFIG SET appendonly yes");
    w.advance_ms(100);
    // The base file is saved only after an entry was confirmed without a sync.
    w.run(c, "INCR n");
    w.advance_ms(1_100);
    files.take_tasks(&mut w);
    for task in std::mem::take(&mut files.tasks) {
        files.do_task(task).into_iter().for_each(|input| w.step(input));
    }
    files.is_stuck = true;
    files.settle(&mut w);
    (files.is_stuck, files.has_failed) = (false, true);
    w.step(Input::FileFailed("Input/output error".into()));
    files.run_for(&mut w, 3_000);
    assert!(w.ask("INFO persistence").contains("aof_rewrites:2\r"));
    assert_eq!((w.node.durable_end(), loaded(&files, "GET n")), (Some(w.node.log.end()), "1".into()));
}

#[test]
fn base_file_of_commands_loads_with_an_expiry_time_of_zero() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    for line in
        ["CONFIG SET aof-use-rdb-preamble no import-mode yes", "MSET a 1 b 2", "EXPIREAT a 0", "BGREWRITEAOF"]
    {
        w.run_settled(&mut files, c, line);
    }
    wait(&mut w, &mut files);
    assert_eq!(loaded(&files, "GET b"), "2");
}

#[test]
fn empty_base_is_refused_unless_the_log_begins_after_it() {
    for is_rewritten in [false, true] {
        let (mut w, mut files, c) = start(AppendFsync::Always);
        w.run_settled(&mut files, c, "SET a 1");
        if is_rewritten {
            w.run(c, "BGREWRITEAOF");
            wait(&mut w, &mut files);
        }
        w.run_settled(&mut files, c, "SET b 1");
        let mut w = World::with(config(AppendFsync::Always));
        w.node.load_files_begin(0, w.now, &mut w.outs);
        w.node.load_file_end(w.now, false, &mut w.outs).unwrap();
        let result = w.node.load_file_bytes(w.now, &files.files[&files.current], &mut w.outs);
        assert_eq!(matches!(result, Err(crate::FileError::Gap(_))), is_rewritten, "{result:?}");
    }
}

#[test]
fn file_continues_when_quorum_commit_begins_with_copied_changes() {
    use tanist_replication::Consistency;
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.run_settled(&mut files, c, "MSET a 1 b 2");
    w.node.repl.election.note_source(Consistency::Altered);
    w.run_settled(&mut files, c, "BGREWRITEAOF");
    files.run_for(&mut w, 500);
    w.run_settled(&mut files, c, "SET a 2");
    assert_eq!(
        files.load(config(AppendFsync::EverySec)).node.repl.election.consistency(),
        Consistency::Altered
    );
    w.run_settled(&mut files, c, "CONFIG SET rdb-key-save-delay 10000000 quorum-commit yes");
    files.run_for(&mut w, 500);
    assert!(!w.node.log.file.is_stalled());
    let restarted = files.load(config(AppendFsync::EverySec)).node;
    assert!(restarted.log.has_members());
    assert_eq!(restarted.repl.election.consistency(), Consistency::Exact);
}
