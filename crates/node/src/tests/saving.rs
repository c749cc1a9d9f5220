//! The snapshot file: save points, disk errors, loading, and the final save.

use super::*;
use crate::ShutdownRequest;
use tanist_config::SavePoint;

/// Writes the snapshot as the shell would. Returns the file if it was completed.
pub(super) fn save_all(w: &mut World) -> Option<Vec<u8>> {
    let mut file = None;
    for _ in 0..1000 {
        w.advance_ms(0);
        let outputs: Vec<Output> = w.outs.drain().collect();
        for output in outputs {
            match output {
                Output::SaveBegin { .. } => file = Some(Vec::new()),
                Output::SaveBytes { bytes, last } => {
                    file.as_mut().expect("begun before").extend(bytes);
                    w.step(Input::SaveWritten(Ok(())));
                    if last {
                        return file;
                    }
                }
                _ => {}
            }
        }
    }
    None
}

#[test]
fn debug_reload_restores_data_and_holds_writes() {
    let (mut w, c) = World::configured(&[NO_SAVES, DEBUG_ON]).with_client();
    let (other, watcher) = (w.connect(), w.connect());
    w.run(c, "MSET a 1 b 2");
    w.run(c, "SET t 3 EX 100");
    w.run(watcher, "WATCH a");
    w.record();
    assert!(w.replies(c, "DEBUG RELOAD").is_empty());
    assert!(w.replies(other, "SET a 9").is_empty(), "writes are held");
    assert_eq!(w.run(watcher, "GET a"), "1");
    let file = save_all(&mut w).expect("a file");
    assert!(w.outs.drain().any(|o| matches!(o, Output::LoadSnapshot)));
    w.node.load_begin(w.now, None);
    w.node.load_bytes(w.now, &file).expect("a good file");
    assert!(w.run(watcher, "GET a").starts_with("-LOADING"));
    w.step(Input::SnapshotLoaded(Ok(())));
    let outputs: Vec<Output> = w.outs.drain().collect();
    assert!(
        outputs
            .iter()
            .any(|o| matches!(o, Output::Send { session, bytes } if *session == c && bytes == "+OK\r\n"))
    );
    assert!(outputs.iter().any(|o| matches!(o, Output::Resume(id) if *id == other)));
    assert_eq!(w.run(watcher, "MGET a b t"), "[1 2 3]");
    assert_eq!(w.run(watcher, "TTL t"), ":100");
    assert!(w.recorded().is_empty(), "a reload is not logged");
    w.run(watcher, "MULTI");
    assert_eq!(w.run(watcher, "EXEC"), "(nil)");
}

/// A replica that continues from this snapshot has the expired keys too, and only the log removes them there.
#[test]
fn expired_keys_in_snapshot_are_removed_and_logged() {
    let (mut w, c) = World::configured(&[NO_SAVES, DEBUG_ON]).with_client();
    w.node.log.backlog.activate();
    w.run_all(c, &["DEBUG SET-ACTIVE-EXPIRE 0", "SET a 1 PX 5", "RPUSH l 1", "PEXPIRE l 5"]);
    w.advance_ms(10);
    w.node.save_begin(w.now, crate::snapshot::SaveKind::Background, &mut w.outs);
    let file = save_all(&mut w).expect("a file");
    let mut restarted = World::new();
    restarted.record();
    restarted.now = w.now;
    restarted.node.load_begin(w.now, None);
    restarted.node.load_bytes(w.now, &file).expect("a good file");
    restarted.node.load_end(w.now, &mut restarted.outs).expect("a whole file");
    assert_eq!(restarted.node.stats.load_expired_keys, 2);
    let c = restarted.connect();
    assert_eq!(restarted.run(c, "INCR a"), ":1");
    assert_eq!(restarted.run(c, "RPUSH l 2"), ":1");
    let log = restarted.recorded();
    assert_eq!(
        log,
        ["SELECT 0", "MULTI", "UNLINK a", "INCR a", "EXEC", "MULTI", "UNLINK l", "RPUSH l 2", "EXEC"]
    );
}

#[test]
fn failed_debug_reload_keeps_the_data() {
    let (mut w, c) = World::configured(&[NO_SAVES, DEBUG_ON]).with_client();
    w.run(c, "SET a 1");
    assert!(w.replies(c, "DEBUG RELOAD NOSAVE").is_empty());
    assert!(w.outs.drain().any(|o| matches!(o, Output::LoadSnapshot)));
    w.node.load_begin(w.now, None);
    w.step(Input::SnapshotLoaded(Err("No such file or directory".into())));
    assert_eq!(w.pushed(c), ["-ERR Error trying to load the RDB dump, check server logs."]);
    assert_eq!(w.run(c, "GET a"), "1");
    assert_eq!(w.run(c, "SET a 2"), "OK");
    assert!(w.run(c, "DEBUG RELOAD X").starts_with("-ERR DEBUG RELOAD only supports"));
}

#[test]
fn debug_reload_noflush_merges_or_detects_conflicts() {
    let (mut w, c) = World::configured(&[NO_SAVES, DEBUG_ON]).with_client();
    w.run(c, "MSET a file b file");
    w.run(c, "SET t file EX 100");
    w.node.save_begin(w.now, crate::snapshot::SaveKind::Background, &mut w.outs);
    let file = save_all(&mut w).expect("a file");
    let reload = |w: &mut World, line: &str| {
        assert!(w.replies(c, line).is_empty(), "the command blocks");
        w.outs.drain();
        w.node.load_begin(w.now, None);
        w.node.load_bytes(w.now, &file).expect("a good file");
        w.step(Input::SnapshotLoaded(Ok(())));
        let replies = w.pushed(c);
        assert_eq!(replies.len(), 1);
        replies[0].clone()
    };
    // One key of the file exists, so nothing is loaded.
    w.run(c, "FLUSHALL");
    w.run(c, "MSET a memory x memory");
    let conflict = "-ERR Error trying to load the RDB dump, check server logs.";
    assert_eq!(reload(&mut w, "DEBUG RELOAD NOSAVE NOFLUSH"), conflict);
    assert_eq!(w.run(c, "MGET a b x"), "[memory (nil) memory]");
    assert_eq!(reload(&mut w, "DEBUG RELOAD NOSAVE NOFLUSH MERGE"), "OK");
    assert_eq!(w.run(c, "MGET a b x t"), "[file file memory file]");
    assert_eq!(w.run(c, "TTL t"), ":100");
    w.run(c, "DEL a b t");
    assert_eq!(reload(&mut w, "DEBUG RELOAD NOSAVE NOFLUSH"), "OK");
    assert_eq!(w.run(c, "MGET a b x t"), "[file file memory file]");
    assert_eq!(reload(&mut w, "DEBUG RELOAD NOSAVE MERGE"), "OK");
    assert_eq!(w.run(c, "DBSIZE"), ":3");
}

fn with_save_point(seconds: u64, changes: u64) -> World {
    World::with(ServerConfig { save: vec![SavePoint { seconds, changes }], ..ServerConfig::of_redis() })
}

#[test]
fn save_point_writes_a_snapshot_that_loads() {
    let (mut w, c) = with_save_point(10, 2).with_client();
    w.run(c, "SET a 1");
    w.advance_ms(20_000);
    assert_eq!(save_all(&mut w), None, "one change is too few");
    w.run(c, "SET b 2");
    w.advance_ms(1000);
    let file = save_all(&mut w).expect("two changes are enough");
    assert_eq!(w.node.stats.dirty_since_save, 0);

    let (mut fresh, d) = World::new().with_client();
    fresh.node.load_begin(fresh.now, None);
    assert!(fresh.run(d, "GET a").starts_with("-LOADING"));
    assert_eq!(fresh.run(d, "PING"), "-LOADING Valkey is loading the dataset in memory");
    for piece in file.chunks(3) {
        fresh.node.load_bytes(fresh.now, piece).expect("a good file");
    }
    assert_eq!(fresh.node.load_end(fresh.now, &mut fresh.outs), Ok(2));
    assert_eq!(fresh.run(d, "GET a"), "1");
    assert_eq!(fresh.run(d, "GET b"), "2");
}

#[test]
fn info_persistence_shows_loading_progress() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "MSET a 1 b 2");
    w.node.save_begin(w.now, crate::snapshot::SaveKind::Background, &mut w.outs);
    let file = save_all(&mut w).expect("a file");
    let (mut fresh, d) = World::new().with_client();
    let fields = |w: &mut World| -> Vec<String> {
        let text = w.run(d, "INFO persistence");
        text.lines().filter(|l| l.starts_with("loading")).map(str::to_owned).collect()
    };
    assert_eq!(fields(&mut fresh), ["loading:0"]);
    fresh.node.load_begin(fresh.now, Some(4 * file.len() as u64));
    fresh.node.load_bytes(fresh.now, &file).expect("a good file");
    fresh.now.wall_us += 10_000_000;
    let bytes = file.len();
    let used = fields(&mut fresh).remove(3);
    assert!(used.starts_with("loading_rdb_used_mem:") && !used.ends_with(":0"), "{used}");
    assert_eq!(
        fields(&mut fresh),
        [
            "loading:1".to_owned(),
            "loading_start_time:1700000000".into(),
            format!("loading_total_bytes:{}", 4 * bytes),
            used,
            format!("loading_loaded_bytes:{bytes}"),
            "loading_loaded_perc:25.00".into(),
            // Three times the elapsed time. One byte is added to avoid a division by zero.
            "loading_eta_seconds:29".into(),
        ]
    );
}

#[test]
fn snapshot_has_the_data_of_its_start() {
    let (mut w, c) = with_save_point(0, 1).with_client();
    for i in 0..3000 {
        w.run(c, &format!("SET key:{i} {}", "x".repeat(100)));
    }
    w.advance_ms(1100);
    w.advance_ms(0);
    for i in 0..3000 {
        w.run(c, &format!("SET key:{i} changed"));
    }
    w.run(c, "SET late 1");
    let file = save_all(&mut w).expect("saved");
    assert!(!file.windows(7).any(|p| p == b"changed"));
    let mut fresh = World::new();
    fresh.node.load_begin(fresh.now, None);
    fresh.node.load_bytes(fresh.now, &file).expect("a good file");
    assert_eq!(fresh.node.load_end(fresh.now, &mut fresh.outs), Ok(3000));
}

#[test]
fn failed_save_stops_writes_and_is_retried() {
    let (mut w, c) = with_save_point(0, 1).with_client();
    w.run(c, "SET a 1");
    w.advance_ms(1500);
    w.advance_ms(0);
    w.step(Input::SaveWritten(Err("No space left on device".into())));
    assert!(!w.node.saving.last_ok && !w.node.saving.is_running() && !w.node.data.snapshot_active());
    w.outs.drain();
    w.advance_ms(1000);
    assert!(!w.node.saving.is_running(), "no immediate retry");
    assert!(w.run(c, "SET a 2").starts_with("-MISCONF "));
    assert_eq!((w.run(c, "GET a"), w.run(c, "PING")), ("1".into(), "PONG".into()));
    w.run(c, "CONFIG SET stop-writes-on-bgsave-error no");
    assert_eq!(w.run(c, "SET a 2"), "OK");
    w.run(c, "CONFIG SET stop-writes-on-bgsave-error yes");
    w.advance_ms(6000);
    assert!(w.node.saving.is_running());
    assert!(save_all(&mut w).is_some());
    assert_eq!(w.run(c, "SET a 3"), "OK");
}

#[test]
fn clock_set_back_does_not_delay_a_save() {
    let (mut w, c) = with_save_point(1, 1).with_client();
    w.run(c, "SET a 1");
    w.now.wall_us -= 3_600_000_000;
    w.advance_ms(2000);
    w.advance_ms(0);
    assert!(w.node.saving.is_running());
    assert!(save_all(&mut w).is_some());
}

#[test]
fn bgsave_save_and_cancel() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET a 1");
    assert_eq!(w.run(c, "BGSAVE"), "Background saving started");
    assert_eq!(w.run(c, "BGSAVE"), "-ERR Background save already in progress");
    assert_eq!(w.run(c, "SAVE"), "-ERR Background save already in progress");
    w.advance_ms(0);
    assert_eq!(w.run(c, "BGSAVE CANCEL"), "Background saving cancelled");
    assert!(w.node.saving.last_ok && !w.node.data.snapshot_active());
    assert_eq!(w.run(c, "BGSAVE CANCEL"), "-ERR Background saving is currently not in progress or scheduled");
    // The late result of the cancelled save does not affect the next one.
    w.outs.drain();
    assert_eq!(w.raw(c, b"SAVE\r\n"), (Vec::new(), Next::Wait));
    w.step(Input::SaveWritten(Err("late".into())));
    assert!(w.node.saving.is_running());
    assert!(save_all(&mut w).is_some());
    assert_eq!(w.run(c, "LASTSAVE"), ":1700000000");
}

#[test]
fn flushall_replies_after_saving_an_empty_file() {
    let (mut w, [c, other]) = with_save_point(3600, 1000).with_clients();
    w.run(c, "SET a 1");
    w.run(c, "BGSAVE");
    assert!(w.replies(c, "FLUSHALL").is_empty(), "blocked until the file is written");
    assert_eq!(w.run(other, "GET a"), "(nil)", "other clients are not blocked");
    let outputs = w.outs.drain().filter_map(|o| match o {
        Output::SaveBegin { .. } => Some("begin"),
        Output::SaveCancel => Some("cancel"),
        _ => None,
    });
    assert_eq!(outputs.collect::<Vec<_>>(), ["begin", "cancel", "begin"], "the old save is cancelled");
    w.advance_ms(0);
    let outputs: Vec<Output> = w.outs.drain().collect();
    let Some(Output::SaveBytes { bytes, last: true }) =
        outputs.iter().find(|o| matches!(o, Output::SaveBytes { .. }))
    else {
        panic!("a short file: {outputs:?}")
    };
    w.step(Input::SaveWritten(Ok(())));
    assert_eq!(w.pushed(c), ["OK"]);
    assert!(w.run(other, "INFO persistence").contains("rdb_changes_since_last_save:0\r"));
    let mut fresh = World::new();
    fresh.node.load_begin(fresh.now, None);
    fresh.node.load_bytes(fresh.now, bytes).expect("a good file");
    assert_eq!(fresh.node.load_end(fresh.now, &mut fresh.outs), Ok(0));
}

#[test]
fn flushall_in_exec_or_without_reply_does_not_block() {
    let (mut w, [c, quiet]) = with_save_point(3600, 1000).with_clients();
    w.run(c, "SET a 1");
    w.run(c, "MULTI");
    w.run(c, "FLUSHALL");
    assert_eq!(w.run(c, "EXEC"), "[OK]");
    assert!(!w.node.saving.is_running());
    w.advance_ms(100);
    assert!(w.node.saving.is_running(), "the save starts afterwards");
    assert!(w.replies(quiet, "CLIENT REPLY SKIP").is_empty());
    assert!(w.replies(quiet, "FLUSHALL").is_empty());
    assert_eq!(w.run(quiet, "PING"), "PONG");
    assert!(save_all(&mut w).is_some());
    assert!(w.pushed(quiet).is_empty());
    w.node.config.save.clear();
    assert_eq!(w.run(c, "FLUSHALL"), "OK");
}

#[test]
fn rdb_key_save_delay_slows_the_save() {
    let (mut w, c) = with_save_point(3600, 1000).with_client();
    w.run(c, "MSET a 1 b 2 c 3");
    w.run(c, "CONFIG SET rdb-key-save-delay 100000");
    w.run(c, "BGSAVE");
    assert_eq!(save_all(&mut w), None);
    assert_eq!(w.node.next_deadline(), w.now.mono + Duration::from_millis(100), "the next tick");
    w.advance_ms(299);
    assert_eq!(w.node.next_deadline(), w.now.mono + Duration::from_millis(1));
    w.advance_ms(1);
    let last = |o: Output| matches!(o, Output::SaveBytes { last: true, .. });
    assert!(w.outs.drain().any(last), "three keys are written");
}

#[test]
fn changed_rdb_key_save_delay_applies_to_the_running_save() {
    let (mut w, c) = with_save_point(3600, 1000).with_client();
    w.run(c, "SET a 1");
    w.run(c, "CONFIG SET rdb-key-save-delay 2000000000");
    w.run(c, "BGSAVE");
    assert_eq!(save_all(&mut w), None);
    w.run(c, "CONFIG SET rdb-key-save-delay 0");
    w.advance_ms(100);
    assert!(w.outs.drain().any(|o| matches!(o, Output::SaveBytes { last: true, .. })));
}

#[test]
fn debug_pause_cron_delays_shutdown_by_signal() {
    let (mut w, c) = World::configured(&[NO_SAVES, DEBUG_ON]).with_client();
    let signal = |w: &mut World| w.node.shutdown_by_signal(w.now, ShutdownRequest::default(), &mut w.outs);
    w.run(c, "DEBUG PAUSE-CRON 1");
    signal(&mut w);
    w.advance_ms(200);
    assert!(w.node.is_ending() && !w.outs.drain().any(|o| matches!(o, Output::Exit(_))));
    assert_eq!(w.run(c, "SHUTDOWN ABORT"), "OK");
    assert_eq!(w.run(c, "SHUTDOWN ABORT"), "-ERR No shutdown in progress.");
    assert!(!w.node.is_ending());
    signal(&mut w);
    w.run(c, "DEBUG PAUSE-CRON 0");
    w.advance_ms(200);
    assert!(w.outs.drain().any(|o| matches!(o, Output::Exit(0))));
}

#[test]
fn shutdown_saves_if_save_points_exist() {
    let (mut w, c) = with_save_point(3600, 1).with_client();
    w.run(c, "SET a 1");
    w.node.shutdown(w.now, ShutdownRequest::default(), None, &mut w.outs);
    let (out, next) = w.raw(c, b"SET b 2\r\n");
    assert!(out.is_empty() && next == Next::Wait, "writes are held during the shutdown");
    assert!(save_all(&mut w).is_some());
    assert!(w.outs.drain().any(|o| matches!(o, Output::Exit(0))));
}

#[test]
fn failed_final_save_aborts_shutdown() {
    let (mut w, c) = with_save_point(3600, 1).with_client();
    w.run(c, "SET a 1");
    w.node.shutdown(w.now, ShutdownRequest::default(), None, &mut w.outs);
    w.raw(c, b"SET b 2\r\n");
    w.advance_ms(0);
    w.step(Input::SaveWritten(Err("disk".into())));
    let outputs: Vec<Output> = w.outs.drain().collect();
    assert!(outputs.iter().any(|o| matches!(o, Output::Resume(id) if *id == c)), "{outputs:?}");
    assert!(!outputs.iter().any(|o| matches!(o, Output::Exit(_))));
}

#[test]
fn shutdown_accepts_safe_and_rejects_failover() {
    let (mut w, c) = World::new().with_client();
    assert_eq!(w.run(c, "SHUTDOWN FAILOVER"), "-ERR SHUTDOWN FAILOVER is only supported in cluster mode.");
    assert_eq!(w.run(c, "SHUTDOWN SAFE ABORT"), "-ERR syntax error");
    assert_eq!(w.run(c, "SHUTDOWN SAFE NONSENSE"), "-ERR syntax error");
    w.raw(c, b"SHUTDOWN SAFE NOSAVE\r\n");
    assert!(w.outs.drain().any(|o| matches!(o, Output::Exit(0))), "the node exits");
}

#[test]
fn key_load_delay_slows_the_load() {
    let (mut w, c) = World::configured(&[NO_SAVES, DEBUG_ON]).with_client();
    w.run(c, "MSET a 1 b 2");
    w.node.save_begin(w.now, crate::snapshot::SaveKind::Background, &mut w.outs);
    let file = save_all(&mut w).expect("a file");
    w.node.load_begin(w.now, None);
    w.node.load_bytes(w.now, &file).expect("a good file");
    assert_eq!(w.node.load_takes(), Duration::ZERO);
    for (delay, takes) in [(300, 600), (-2, 1)] {
        w.node.config.key_load_delay = delay;
        assert_eq!(w.node.load_takes(), Duration::from_micros(takes), "two keys");
    }
}
