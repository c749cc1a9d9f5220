//! A log gives the same data wherever and whenever it is applied.
//!
//! A primary runs random commands while keys and fields expire. A replica and a node that loads an append-only file
//! apply its log at another time, with other hash seeds, encodings and limits.

mod commands;

use super::*;
use crate::Seeds;
use crate::command::Flags;
use crate::table::CommandTable;
use commands::{TEMPLATES, pick};

const SEEDS: u64 = 300;
const STEPS: usize = 250;

/// Limits with which small values already have the encodings of large ones.
const LOW_LIMITS: [&str; 6] = [
    "hash-max-listpack-entries",
    "set-max-listpack-entries",
    "set-max-intset-entries",
    "zset-max-listpack-entries",
    "list-max-listpack-size",
    "stream-node-max-entries",
];

/// Returns a node with random hash seeds and encodings.
fn random_world(rng: &mut Rng) -> World {
    let mut config = ServerConfig { save: Vec::new(), ..ServerConfig::of_redis() };
    for directive in LOW_LIMITS {
        config.set(directive, &[pick(rng, &["1", "2", "128"])]).expect("a directive");
    }
    for module in tanist_config::Module::ALL {
        config.set(module.directive(), &["yes"]).expect("a directive");
    }
    let mut w = World::with(config.clone());
    let seeds = Seeds { hash: [rng.next_u64(), rng.next_u64()], secret: 4, rng: rng.next_u64() };
    w.node = Node::new(config, w.node.identity, seeds, w.now);
    w
}

/// Runs random commands. Returns the log after each of them, with the command.
fn work(w: &mut World, rng: &mut Rng, steps: usize) -> Vec<(String, Vec<u8>)> {
    // A few kinds of commands meet each other more often than all of them.
    let templates: Vec<&str> = TEMPLATES.split('|').filter(|_| rng.chance(1, 2)).collect();
    w.node.config.import_mode = rng.chance(1, 6);
    w.record();
    let (c, mut ids, mut entries) = (w.connect(), Vec::new(), Vec::new());
    w.run(c, if rng.chance(1, 2) { "CLIENT IMPORT-SOURCE ON" } else { "PING" });
    for _ in 0..steps {
        // Without a tick, expired keys and fields stay until a command meets them.
        w.now.wall_us += pick(rng, &[0, 0, 0, 1_000, 15_000]);
        if rng.chance(1, 60) {
            w.advance_ms(100);
        }
        let mut lines = vec![vec![b"MULTI".to_vec()]];
        for _ in 0..pick(rng, &[1, 1, 1, 3]) {
            let mut words = Vec::new();
            for word in commands::random(rng, &templates, w.now.wall().0, &ids) {
                words.push(if word == "%dump" { payload(w, c, rng) } else { word.into_bytes() });
            }
            lines.push(words);
        }
        lines.push(vec![b"EXEC".to_vec()]);
        // Commands do not block in a transaction.
        let is_alone = lines.len() == 3 && !lines[1][0].starts_with(b"B");
        let lines = if is_alone { &lines[1..2] } else { &lines[..] };
        for words in lines {
            let replies = decode(&w.raw(c, &request(words)).0);
            ids.extend(replies.iter().map(show).filter(|id| words[0] == b"XADD" && id.starts_with('1')));
        }
        let text: Vec<_> = lines.iter().map(|words| words.join(&b' ').escape_ascii().to_string()).collect();
        entries.push((text.join("; "), w.node.log.recorded.replace(Vec::new()).expect("a recorded log")));
    }
    entries
}

fn payload(w: &mut World, c: SessionId, rng: &mut Rng) -> Vec<u8> {
    w.replies(c, &format!("DUMP {}", commands::key(rng)))[0].as_bytes().unwrap_or_default().to_vec()
}

/// Returns the digest, and what it omits: expiry times and consumer groups. Expired data is included.
fn contents(w: &mut World) -> Vec<String> {
    let mut lines = vec![w.node.digest()];
    let c = w.connect();
    w.node.clients.sessions.get_mut(c).expect("a session").from_primary = true;
    w.now.wall_us = 0;
    for db in 0..2 {
        w.run(c, &format!("SELECT {db}"));
        let keys = w.run(c, "KEYS *");
        let mut keys: Vec<&str> = keys.trim_matches(['[', ']']).split_whitespace().collect();
        keys.sort_unstable();
        for key in keys {
            let mut reads = vec![format!("PEXPIRETIME {key}")];
            match w.run(c, &format!("TYPE {key}")).as_str() {
                "hash" => reads.push(format!("HPEXPIRETIME {key} FIELDS 7 1 2 3 a b c f")),
                "zset" => reads.push(format!("ZRANGE {key} 0 -1 WITHSCORES")),
                "list" => reads.push(format!("LRANGE {key} 0 -1")),
                "stream" => reads.extend([format!("XINFO GROUPS {key}"), format!("XPENDING {key} g")]),
                _ => {}
            }
            lines.extend(reads.iter().map(|read| format!("{db} {read}: {}", w.run(c, read))));
        }
    }
    lines
}

/// Returns a node that applies logs at another time, and whose clients may send only short strings.
fn other_world(rng: &mut Rng) -> World {
    let mut w = random_world(rng);
    w.now.wall_us += pick(rng, &[-3_600_000_000, 20_000, 3_600_000_000]);
    w.node.config.proto_max_bulk_len = 1_000;
    w
}

fn load(mut w: World, log: &[u8]) -> World {
    // As in a restore, the log has no blocks.
    w.node.data.set_origin(tanist_keyspace::Origin::Tanist);
    w.node.load_files_begin(0, w.now, &mut w.outs);
    w.node.load_file_bytes(w.now, log, &mut w.outs).expect("a valid file");
    w.node.load_file_end(w.now, true, &mut w.outs).expect("a whole file");
    w.node.load_files_end(w.now, &mut w.outs);
    w
}

fn replicate(mut w: World, log: &[u8]) -> World {
    let mut c = Group::new(2);
    w.node.config.port = 7001;
    c.members[1].world = w;
    c.follow(1, 0);
    c.wires[0].down.extend(log);
    while !c.wires[0].down.is_empty() {
        c.deliver(0);
    }
    c.members.remove(1).world
}

/// Returns how the copies differ from the primary after this number of steps, and the commands.
fn difference(seed: u64, steps: usize) -> Option<String> {
    let (mut rng, mut other) = (Rng::from_seed(seed), Rng::from_seed(!seed));
    let mut primary = random_world(&mut rng);
    let entries = work(&mut primary, &mut rng, steps);
    let log: Vec<u8> = entries.iter().flat_map(|(_, entry)| entry.clone()).collect();
    let expected = contents(&mut primary);
    let copies = [
        ("file", load(other_world(&mut other), &log)),
        ("replica", replicate(other_world(&mut other), &log)),
    ];
    copies.into_iter().find_map(|(name, mut copy)| {
        let (failed, actual) = (copy.node.stats.errors.total(), contents(&mut copy));
        let only = |these: &[String], those: &[String]| -> Vec<String> {
            these.iter().filter(|line| !those.contains(line)).cloned().collect()
        };
        let (command, entry) = entries.last()?;
        (failed > 0 || actual != expected).then(|| {
            format!(
                "seed {seed}, step {steps}: {command}\nlogged as {}\nprimary: {:?}\n{name}: {:?}, {failed} errors",
                entry.escape_ascii(),
                only(&expected, &actual),
                only(&actual, &expected),
            )
        })
    })
}

#[test]
fn log_of_random_commands_gives_the_same_data_at_another_time() {
    // Later commands can overwrite a difference, so the runs have different lengths.
    let steps = |seed: u64| STEPS / (1 + seed as usize % 4);
    let failed = (0..SEEDS).filter(|&seed| difference(seed, steps(seed)).is_some());
    let first = |seed: u64| (1..=steps(seed)).find_map(|steps| difference(seed, steps));
    let differences: Vec<String> = failed.take(8).filter_map(first).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}

#[test]
fn random_commands_include_every_write_command() {
    // These empty the data, change only functions, or need another server.
    const OTHERS: [&str; 8] = [
        "cluster|flushslot",
        "flushall",
        "flushdb",
        "function|delete",
        "function|flush",
        "function|load",
        "function|restore",
        "migrate",
    ];
    let is_used = |name: &str| {
        let start = name.replace('|', " ").to_uppercase() + " ";
        TEMPLATES.split('|').any(|template| template.starts_with(&start))
    };
    let table = CommandTable::new(&crate::commands::all::commands(), &[], &[]);
    let writes = table.all().filter(|(_, command)| command.flags.has(Flags::WRITE));
    let missing: Vec<&str> =
        writes.map(|(_, c)| c.full_name).filter(|name| !is_used(name) && !OTHERS.contains(name)).collect();
    assert_eq!(missing, [""; 0]);
}

#[test]
fn sort_stores_the_same_list_if_a_field_has_expired() {
    let (mut w, c) = World::new().with_client();
    w.record();
    w.run_all(c, &["RPUSH ids 1", "HSET h1 f old g 1", "HPEXPIRE h1 50 FIELDS 1 f"]);
    w.now.wall_us += 100_000;
    assert_eq!(w.run(c, "SORT ids GET h*->f GET # STORE result"), ":2");
    let mut copy = load(World::new(), &w.node.log.recorded.take().expect("a recorded log"));
    let d = copy.connect();
    assert_eq!(
        (w.run(c, "LRANGE result 0 -1"), copy.run(d, "LRANGE result 0 -1")),
        ("[ 1]".into(), "[ 1]".into())
    );
}

/// Old versions of Redis log relative times, and so do programs that write such files.
#[test]
fn relative_times_count_from_now_and_apply_to_keys_that_seem_expired() {
    let mut log = encode(&["SET a 1 PXAT 5", "PEXPIRE a 7000", "HSET h f 1", "HPEXPIRE h 7000 FIELDS 1 f"]);
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET b 1");
    let payload = w.replies(c, "DUMP b")[0].as_bytes().expect("a payload").to_vec();
    encode_command(&mut log, &[b"RESTORE", b"b", b"7000", &payload]);
    for mut copy in [load(World::new(), &log), replicate(World::new(), &log)] {
        let left = ["PTTL a", "PTTL b", "HPTTL h FIELDS 1 f"].map(|line| copy.ask(line));
        assert_eq!(left, [":7000", ":7000", "[:7000]"]);
    }
}

/// Otherwise a program that deletes idle consumers would delete all of them after a failover.
#[test]
fn replayed_consumers_are_not_idle_since_1970() {
    let log = encode(&["XGROUP CREATE x g 0 MKSTREAM", "XGROUP CREATECONSUMER x g c"]);
    let mut copy = replicate(World::new(), &log);
    let c = copy.connect();
    assert_eq!(copy.run(c, "XINFO CONSUMERS x g"), "[[name c pending :0 idle :0 inactive :-1]]");
}

/// Redis 6 logs scripts as they came.
#[test]
fn logged_script_is_not_subject_to_limits_for_clients() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CONFIG SET replica-serve-stale-data no");
    w.node.config.lua_memory_limit = 1 << 20;
    w.run(c, "REPLICAOF h 7000");
    let copy = load(w, &encode(&["EVAL redis.call('set','a',#string.rep('x',3e6)) 0"]));
    assert_eq!(copy.node.data.total_keys(), 1);
}

/// A node logs the removal of an expired key as `DEL`, whatever its clients call that command.
#[test]
fn renamed_command_is_applied_under_its_original_name() {
    let mut w = World::new();
    let rename =
        tanist_config::Rename { old: "del".into(), new: "drop".into(), source_line: Default::default() };
    w.node.table = CommandTable::new(&crate::commands::all::commands(), &[rename], &[]).into();
    let copy = load(w, &encode(&["MSET a 1 b 1 c 1", "DEL a", "DROP b"]));
    assert_eq!(copy.node.data.total_keys(), 1);
}
