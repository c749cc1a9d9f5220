//! Data that is written as commands: a node that runs them must have the same data.

use super::model::apply;
use super::*;
use crate::snapshot::{Format, PIECE_THRESHOLD, Producer};

/// Writes all data as commands. Calls `between` after each slice.
pub(super) fn as_commands(
    w: &mut World,
    piece_threshold: usize,
    mut between: impl FnMut(&mut World),
) -> Vec<u8> {
    let info = w.node.snapshot_info(true, w.now);
    let format = Format::Commands { timestamp: false };
    let mut producer = Producer::begin(&mut w.node.data, format, &info, piece_threshold);
    let mut commands = Vec::new();
    while !producer.slice(&mut w.node.data, 4096, &mut commands) {
        between(w);
    }
    assert_eq!(producer.emitted, producer.total);
    commands
}

/// Returns a node that has run the commands for all data of `w`. Its clock was before all expiry times meanwhile.
pub(super) fn rebuild(w: &mut World, piece_threshold: usize, config: ServerConfig) -> World {
    let commands = as_commands(w, piece_threshold, |_| {});
    rebuild_from(&commands, w, config)
}

fn rebuild_from(commands: &[u8], w: &World, config: ServerConfig) -> World {
    let mut rebuilt = World::with(config);
    rebuilt.now.wall_us = 0;
    apply(&mut rebuilt, commands);
    rebuilt.now = w.now;
    rebuilt
}

fn config() -> ServerConfig {
    let mut config = ServerConfig { save: Vec::new(), ..ServerConfig::of_redis() };
    config.set("enable-debug-command", &["yes"]).expect("a directive");
    config
}

/// Runs the commands and then compares the replies to `reads` with those of a rebuilt node.
#[track_caller]
fn check(commands: &[&str], reads: &[&str]) {
    let (mut w, c) = World::with(config()).with_client();
    for line in commands {
        let reply = w.run(c, line);
        assert!(!reply.starts_with('-'), "{line}: {reply}");
        w.now.wall_us += 1000;
    }
    for piece_threshold in [PIECE_THRESHOLD, 1] {
        let mut rebuilt = rebuild(&mut w, piece_threshold, config());
        let d = rebuilt.connect();
        for read in reads.iter().chain(&["DEBUG DIGEST"]) {
            assert_eq!(rebuilt.run(d, read), w.run(c, read), "{read}");
        }
    }
}

#[test]
fn strings_keep_expiry_and_database() {
    check(
        &["SET a 12", "SET b 012 PX 5000", "SELECT 3", "SET a x PX 1", "SET empty ", "SELECT 0"],
        &["PEXPIRETIME b", "DBSIZE", "OBJECT ENCODING a"],
    );
}

#[test]
fn scores_are_exact() {
    check(
        &[
            "ZADD z inf a -inf b -0 c 0.1 d 1e300 e 5e-324 f 0.30000000000000004 g -1.7976931348623157e308 h",
            "ZADD z 9007199254740993 i 12345678901234567 j 3 17",
            "PEXPIRE z 100",
        ],
        &["ZRANGE z 0 -1 WITHSCORES", "DUMP z", "PEXPIRETIME z"],
    );
}

#[test]
fn fields_keep_their_expiry() {
    check(
        &[
            "HSET h a 1 b 2 c 3 d 4",
            "HPEXPIRE h 1 FIELDS 1 a",
            "HPEXPIRE h 5000 FIELDS 2 b d",
            "HSET expired a 1",
            "HPEXPIRE expired 1 FIELDS 1 a",
        ],
        &["HPEXPIRETIME h FIELDS 4 a b c d", "HGETALL h", "EXISTS expired"],
    );
}

#[test]
fn consumer_groups_are_exact() {
    check(
        &[
            "XADD s 1-1 a 1 b 2",
            "XADD s 1-2 a 1 b 2",
            "XADD s 2-0 c 3",
            "XADD s 3-0 c 4",
            "XGROUP CREATE s idle 1-2 ENTRIESREAD 1",
            "XGROUP CREATE s readers 0",
            "XGROUP CREATECONSUMER s readers new",
            "XREADGROUP GROUP readers ann COUNT 2 STREAMS s >",
            "XREADGROUP GROUP readers bob STREAMS s >",
            "XREADGROUP GROUP readers ann STREAMS s 0",
            "XACK s readers 3-0",
            "XDEL s 1-2 3-0",
            "XSETID s 7-7 ENTRIESADDED 12",
        ],
        &["XRANGE s - +", "XINFO STREAM s FULL", "XINFO GROUPS s", "XINFO CONSUMERS s readers"],
    );
}

#[test]
fn empty_streams_keep_ids_and_groups() {
    check(
        &[
            "XADD trimmed MAXLEN 0 5-1 a 1",
            "XADD deleted 5-1 a 1",
            "XDEL deleted 5-1",
            "XGROUP CREATE new group $ MKSTREAM",
            "XADD read 5-1 a 1",
            "XGROUP CREATE read group 0",
            "XREADGROUP GROUP group ann STREAMS read >",
            "XTRIM read MAXLEN 0",
            "PEXPIRE read 1000",
        ],
        &[
            "XINFO STREAM trimmed FULL",
            "XINFO STREAM deleted FULL",
            "XINFO STREAM new FULL",
            "XINFO STREAM read FULL",
            "PEXPIRETIME read",
        ],
    );
}

#[test]
fn libraries_are_loaded_first() {
    let (mut w, c) = World::with(config()).with_client();
    let code = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
    let load = request::<&[u8]>(&[b"FUNCTION", b"LOAD", code.as_bytes()]);
    assert_eq!(w.raw(c, &load).0, b"$3\r\nlib\r\n");
    w.run(c, "SET a 1");
    let mut expected = load;
    encode_command(&mut expected, &[b"SELECT", b"0"]);
    encode_command(&mut expected, &[b"SET", b"a", b"1"]);
    assert_eq!(as_commands(&mut w, PIECE_THRESHOLD, |_| {}), expected);
}

/// Keys and elements with CR, LF and bytes that are not UTF-8, and elements above the length limit of a command.
#[test]
fn long_and_binary_elements_are_exact() {
    let (mut w, c) = World::with(config()).with_client();
    let mut run = |args: &[&[u8]]| {
        assert!(!w.send(c, args).0.starts_with(b"-"));
    };
    let (key, long) = (b"\r\n\x00\xff*3", vec![b'x'; 100_000]);
    for i in 0..200u8 {
        run(&[b"RPUSH", key, &[i, b'\r', b'\n'], if i % 50 == 7 { &long } else { b"" }]);
        run(&[b"HSET", b"h", &[i, 255], &long[..usize::from(i) * 100]]);
    }
    let commands = as_commands(&mut w, PIECE_THRESHOLD, |_| {});
    let mut rebuilt = rebuild_from(&commands, &w, config());
    assert_eq!(rebuilt.ask("DEBUG DIGEST"), w.run(c, "DEBUG DIGEST"));
}

/// Returns the reply to `DEBUG DIGEST` of a node.
fn digest(w: &mut World, c: SessionId) -> String {
    w.run(c, "DEBUG DIGEST")
}

#[test]
fn changes_meanwhile_are_not_included() {
    let (mut w, c) = World::with(config()).with_client();
    let mut id = 0;
    let mut change = |w: &mut World, rounds: u32| {
        for _ in 0..rounds {
            id += 1;
            for line in [
                format!("SET string:{} {id} PX {}", id % 500, id * 1000),
                format!("RPUSH list {id}"),
                format!("LSET list -{} changed", id % 50 + 1),
                format!("SADD set member:{id}"),
                format!("SREM set member:{}", id / 3),
                format!("ZADD sorted {} member:{}", id * 7 % 1000, id % 3000),
                format!("HSET hash field:{} {id}", id % 3000),
                format!("HPEXPIRE hash {} FIELDS 1 field:{}", id * 1000, id % 3000),
                format!("XADD stream * field {id}"),
            ] {
                w.run(c, &line);
            }
        }
    };
    change(&mut w, 6000);
    let expected = digest(&mut w, c);
    let mut slices = 0;
    let commands = as_commands(&mut w, PIECE_THRESHOLD, |w| {
        slices += 1;
        change(w, 5);
        let deletions = [
            (15, "DEL set"),
            (30, "RENAME sorted other"),
            (45, "DEL hash"),
            (60, "DEL stream"),
            (75, "FLUSHALL"),
        ];
        if let Some((_, line)) = deletions.iter().find(|(slice, _)| *slice == slices) {
            w.run(c, line);
        }
    });
    assert!(slices > 75, "{slices}");
    let mut rebuilt = rebuild_from(&commands, &w, config());
    let d = rebuilt.connect();
    assert_eq!(digest(&mut rebuilt, d), expected);
    assert_ne!(digest(&mut w, c), expected);
}

#[test]
fn commands_have_at_most_64_elements() {
    let mut w = World::with(config());
    w.record();
    let c = w.connect();
    for i in 0..130 {
        w.run(c, &format!("SADD set {i}"));
    }
    let commands = as_commands(&mut w, PIECE_THRESHOLD, |_| {});
    let headers: Vec<&[u8]> = commands.split(|b| *b == b'\n').filter(|line| line.starts_with(b"*")).collect();
    assert_eq!(headers, [&b"*2\r"[..], b"*66\r", b"*66\r", b"*4\r"]);
}

/// As the base of an append-only file: the node that loads it continues the log.
#[test]
fn base_file_of_commands_has_the_log_position() {
    let mut w = World::with(config());
    w.node.log.backlog.activate();
    let c = w.connect();
    w.run(c, "SELECT 2");
    for i in 0..300 {
        w.run(c, &format!("RPUSH list:{} {i}", i % 7));
    }
    w.run(c, "CONFIG SET aof-use-rdb-preamble no aof-timestamp-enabled yes");
    assert_eq!(w.run(c, "BGREWRITEAOF"), "Background append only file rewriting started");
    let base = super::saving::save_all(&mut w).expect("a base file");
    assert!(base.starts_with(b"#TS:1700000000\r\n#TANIST-LOG:"));
    let mut restarted = World::with(config());
    // A primary would select its database again.
    restarted.node.config.replicaof = Some(tanist_config::PrimaryAddr { host: "h".into(), port: 1 });
    restarted.node.load_files_begin(base.len() as u64, w.now, &mut restarted.outs);
    for bytes in base.chunks(100) {
        restarted.node.load_file_bytes(w.now, bytes, &mut restarted.outs).expect("a valid file");
    }
    let end = restarted.node.load_file_end(w.now, true, &mut restarted.outs);
    assert_eq!(end, Ok(crate::FileEnd::default()));
    assert_eq!(restarted.node.load_files_end(w.now, &mut restarted.outs), 7);
    let d = restarted.connect();
    assert_eq!(digest(&mut restarted, d), digest(&mut w, c));
    assert_eq!(restarted.node.log.end_with_epoch(), w.node.log.end_with_epoch());
    assert_eq!(restarted.node.log.selected, w.node.log.selected);
}

#[test]
fn stream_counters_at_their_limit_are_logged_and_rewritten_readably() {
    let max = i64::MAX;
    let (mut w, c) = World::with(config()).with_client();
    w.record();
    for line in [
        "XADD s 1 a 1",
        &format!("XSETID s 1 ENTRIESADDED {max}"),
        "XADD s 2 a 1",
        &format!("XGROUP CREATE s g 1 ENTRIESREAD {max}"),
        "XREADGROUP GROUP g c STREAMS s >",
        &format!("XCLAIM s g c 0 2 RETRYCOUNT {max}"),
        "XCLAIM s g c 0 2",
        "XREADGROUP GROUP g c STREAMS s 0",
        "XAUTOCLAIM s g c 0 0",
    ] {
        assert!(!w.run(c, line).starts_with('-'), "{line}");
    }
    let log = w.node.log.recorded.take().unwrap();
    for mut copy in [rebuild_from(&log, &w, config()), rebuild(&mut w, PIECE_THRESHOLD, config())] {
        assert_eq!(copy.ask("XINFO STREAM s FULL").matches(&format!(":{max}")).count(), 4);
    }
}
