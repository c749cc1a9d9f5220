//! Moves slots between the shards of a cluster of real processes. The stage `moves` of the simulator adds the faults.

use tanist_client::flat;
use tanist_local::process::Signal;

use super::shards::Cluster;
use super::wait_until;

/// The slot of the hash tag `{b}`, which the first shard has.
const SLOT: u16 = 3300;
const FILL: &str =
    "for i = 1, 60000 do redis.call('HSET', KEYS[1], i, i) redis.call('RPUSH', KEYS[2], i) end";

impl Cluster {
    /// Moves the slot with Valkey's command, as its `valkey-cli` sends it. Returns the job when it has ended.
    fn move_slot(&self, from: usize, to: usize) -> String {
        let id = self.call(to, "CLUSTER MYID");
        assert_eq!(
            self.call(from, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE\0 {SLOT} {SLOT} NODE {id}")),
            "OK"
        );
        let mut job = String::new();
        wait_until("the move has ended", || {
            job = self.call(from, "CLUSTER GETSLOTMIGRATIONS").split("moved_slots").take(1).collect();
            !job.contains("state replicating")
        });
        job
    }

    /// Gives a node save points, and lets its snapshots fail.
    fn block_snapshots(&self, i: usize) {
        std::fs::create_dir(self.nodes[i].dir.join("dump.rdb")).unwrap();
        let words = ["CONFIG", "SET", "save", "3600 1", "stop-writes-on-bgsave-error", "no"];
        self.connect(i).0.request(&words).unwrap();
    }

    fn has_saved(&self, i: usize, key: &[u8]) -> bool {
        std::fs::read(self.nodes[i].dir.join("dump.rdb"))
            .unwrap()
            .windows(key.len())
            .any(|bytes| bytes == key)
    }

    /// Returns whether a node has a key that contains `text`. Only its snapshot shows the keys that it does not serve.
    fn holds(&self, i: usize, text: &[u8]) -> bool {
        self.await_reply(i, "SAVE", "OK");
        self.has_saved(i, text)
    }

    fn redirect(&self, kind: &str, to: usize) -> String {
        format!("{kind} {SLOT} 127.0.0.1:{}", self.port_of(to))
    }
}

#[test]
fn keys_of_all_kinds_arrive_unchanged_and_survive_a_restart_of_all_nodes() {
    let mut cluster = Cluster::start(
        "--quorum-commit yes --appendonly yes --appendfsync always --cluster-databases 3 --requirepass secret --masterauth secret",
    );
    let writes = [
        "SET {b}text value PXAT 4000000000000",
        "HSET {b}hash f 1 g 2",
        "HPEXPIREAT {b}hash 4000000000001 FIELDS 1 f",
        "SADD {b}set x",
        "ZADD {b}sorted 1.5 a -inf b",
        "XADD {b}stream 1-1 f v",
        "XADD {b}stream 2-1 f w",
        "XGROUP CREATE {b}stream group 0",
        "XREADGROUP GROUP group reader COUNT 1 STREAMS {b}stream >",
        "XADD {b}orders IDMP shop order-1 * f v",
        "XGROUP CREATE {b}orders group 0",
        "XADD {b}orders 9000000000000-1 f w",
        "XNACK {b}orders group FAIL IDS 1 9000000000000-1 FORCE",
        "COPY {b}set {b}other DB 2",
    ];
    let reads = [
        "GET {b}text",
        "PEXPIRETIME {b}text",
        "HPEXPIRETIME {b}hash FIELDS 2 f g",
        "SMEMBERS {b}set",
        "ZRANGE {b}sorted 0 -1 WITHSCORES",
        "XINFO STREAM {b}stream FULL",
        "XADD {b}orders IDMP shop order-1 * f v",
        "XPENDING {b}orders group",
        "HLEN {b}large",
        "LRANGE {b}long 0 -1",
        "SELECT 2",
        "SMEMBERS {b}other",
    ];
    let mut client = cluster.connect(0);
    writes.into_iter().for_each(|line| _ = client.0.request_line(line).unwrap());
    client.0.request(&["EVAL", FILL, "2", "{b}large", "{b}long"]).unwrap();
    // The times at which a consumer was last seen are those of its arrival.
    let read_all = |cluster: &Cluster, i| {
        let mut client = cluster.connect(i);
        // A node closes its connections when it changes its role.
        let mut read = |line| Some(client.0.call_line(line).ok()?.split("seen-time").next()?.to_owned());
        reads.into_iter().map(&mut read).collect::<Option<Vec<_>>>()
    };
    let before = read_all(&cluster, 0);
    assert!(before.is_some());

    assert!(cluster.move_slot(0, 1).contains("state success"));
    assert!(read_all(&cluster, 1) == before);
    assert!(client.command("GET {b}text").ends_with(&cluster.redirect("MOVED", 1)));
    wait_until("the source has deleted its keys", || !cluster.holds(0, b"{b}") && !cluster.holds(3, b"{b}"));

    cluster.kill_together(0..6);
    (0..6).for_each(|i| cluster.restart(i));
    wait_until("the second shard serves the keys", || {
        [1, 4].into_iter().any(|i| read_all(&cluster, i) == before)
    });
}

#[test]
fn source_whose_replica_is_stuck_keeps_serving_the_slot() {
    let cluster = Cluster::start("--busy-reply-threshold 100");
    let mut busy = cluster.connect(3);
    busy.send(b"EVAL_RO \"while true do end\" 0\r\n");
    cluster.await_reply(3, "DBSIZE", "BUSY");
    let job = cluster.move_slot(0, 1);
    assert!(job.contains("do not confirm new entries"), "{job}");
    assert_eq!(cluster.call(0, "INCR {b}n"), "2");
}

#[test]
fn source_whose_replica_gets_stuck_during_the_copy_keeps_serving_the_slot() {
    let cluster = Cluster::start("--busy-reply-threshold 100");
    assert_eq!(cluster.call_all(0, &["SETRANGE {b}s 40000000 end", "WAIT 1 60000"]), "1");
    let occupy = |i| {
        let mut client = cluster.connect(i);
        client.send(b"EVAL_RO \"while true do end\" 0\r\n");
        cluster.await_reply(i, "DBSIZE", "BUSY");
        client
    };
    // The target's replica sets the pace, so the copy stops halfway.
    let _first = occupy(4);
    let id = cluster.call(1, "CLUSTER MYID");
    assert_eq!(cluster.call(0, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE {SLOT} {SLOT} NODE {id}")), "OK");
    let offset =
        || cluster.connect(1).0.info("replication").unwrap()["master_repl_offset"].parse::<u64>().unwrap();
    wait_until("the copy has begun", || offset() > 100_000);
    assert_eq!(cluster.call_all(0, &["INCR {b}n", "WAIT 1 60000"]), "1");
    let _second = occupy(3);
    assert_eq!(cluster.call(4, "SCRIPT KILL"), "OK");
    cluster.await_reply(0, "CLUSTER GETSLOTMIGRATIONS", "state failed");
    assert_eq!(cluster.call(0, "INCR {b}n"), "3");
}

#[test]
fn target_without_quorum_commit_imports_only_with_all_its_replicas() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.call(5, &format!("CLUSTER REPLICATE {}", cluster.call(1, "CLUSTER MYID"))), "OK");
    cluster.await_roles(1, 5);
    cluster.kill(4);
    cluster.await_reply(1, "CLUSTER NODES", "disconnected");
    let job = cluster.move_slot(0, 1);
    assert!(job.contains("does not reply. Restart it"), "{job}");
    assert_eq!(cluster.call(0, "INCR {b}n"), "2");
}

#[test]
fn slot_is_not_opened_for_a_move_that_needs_a_failed_replica() {
    let mut cluster = Cluster::start("");
    let [source, dead] = [0, 3].map(|i| cluster.call(i, "CLUSTER MYID"));
    cluster.kill(3);
    (0..3).for_each(|i| assert_eq!(cluster.call(i, "CONFIG SET cluster-node-timeout 1000"), "OK"));
    cluster.await_reply(1, "CLUSTER NODES", "slave,fail ");
    let (open, remedy) =
        (format!("CLUSTER SETSLOT {SLOT} IMPORTING {source}"), format!("CLUSTER FORGET {dead}"));
    assert!(cluster.call(1, &open).ends_with(&remedy));
    assert!(!cluster.call(1, "CLUSTER NODES").contains('['));
    assert_eq!([cluster.call(1, &remedy), cluster.call(1, &open)], ["OK", "OK"]);
}

#[test]
fn source_without_quorum_commit_exports_only_with_all_its_replicas() {
    let mut cluster = Cluster::start("");
    cluster.kill(3);
    cluster.await_reply(0, "CLUSTER NODES", "disconnected");
    let job = cluster.move_slot(0, 1);
    assert!(job.contains("the source has stopped it: its replica"), "{job}");
    assert_eq!(cluster.call(0, "INCR {b}n"), "2");
}

#[test]
fn move_ends_only_when_the_files_of_the_replicas_have_the_keys() {
    let cluster = Cluster::start("--appendonly yes --appendfsync no");
    let mut client = cluster.connect(1);
    client.command("SET {c}earlier 1");
    assert!(cluster.move_slot(0, 1).contains("state success"));
    assert_eq!(client.command("WAITAOF 1 1 1"), "1 1");
}

#[test]
fn move_does_not_wait_for_a_file_that_was_turned_off() {
    let cluster = Cluster::start("--appendonly yes");
    assert_eq!(cluster.call_all(1, &["SET {c}earlier 1", "WAITAOF 1 1 60000"]), "1 1");
    assert_eq!(cluster.call(4, "CONFIG SET appendonly no"), "OK");
    assert!(cluster.move_slot(0, 1).contains("state success"));
}

#[test]
fn move_ends_if_the_source_or_the_target_cannot_write() {
    let cluster = Cluster::start("");
    for (from, slot, to) in [(0, 0, 1), (1, 5461, 2)] {
        let id = cluster.call(to, "CLUSTER MYID");
        let line = format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {id}");
        // The second node is the target of one move, and the source of the other.
        assert_eq!(cluster.call(1, "CLIENT PAUSE 600000 WRITE"), "OK");
        assert_eq!(cluster.call(from, &line), "OK");
    }
    for (i, side) in ["target", "source"].into_iter().enumerate() {
        cluster.await_reply(
            i,
            "CLUSTER GETSLOTMIGRATIONS",
            &format!("the {side} has stopped it: its writes are paused"),
        );
    }
}

#[test]
fn source_saves_a_snapshot_without_the_keys_that_have_left() {
    let cluster = Cluster::start("");
    assert_eq!(cluster.call(0, "SAVE"), "OK");
    cluster.connect(0).0.request(&["CONFIG", "SET", "save", "3600 1"]).unwrap();
    let has_key = || cluster.has_saved(0, b"{b}n");
    assert!(has_key() && cluster.move_slot(0, 1).contains("state success"));
    wait_until("the snapshot lacks the key", || !has_key());
}

#[test]
fn source_keeps_moved_keys_until_a_snapshot_of_the_target_has_them() {
    let cluster = Cluster::start("");
    cluster.block_snapshots(1);
    assert!(cluster.move_slot(0, 1).contains("state success"));
    cluster.await_reply(1, "INFO persistence", "rdb_last_bgsave_status:err");
    assert_eq!([cluster.call(0, "DBSIZE"), cluster.call(1, "GET {b}n")], ["0", "1"]);
    let has_key = |i| cluster.holds(i, b"{b}n");
    assert!(has_key(0) && has_key(3));

    let id = cluster.call(1, "CLUSTER MYID");
    assert_eq!(cluster.call(0, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE 0 0 NODE {id}")), "OK");
    cluster.await_reply(0, "CLUSTER GETSLOTMIGRATIONS", "the target cannot save its snapshot");

    // The source would delete its copy if the slot moved back or on.
    assert!(cluster.move_slot(1, 2).contains("cannot save a snapshot with them"));

    std::fs::remove_dir(cluster.nodes[1].dir.join("dump.rdb")).unwrap();
    wait_until("the source has deleted its keys", || !has_key(0) && !has_key(3));
    assert!(cluster.has_saved(1, b"{b}n"));
}

#[test]
fn target_that_restarts_without_the_moved_keys_gives_their_slot_back() {
    let mut cluster = Cluster::start("");
    cluster.block_snapshots(1);
    assert!(cluster.move_slot(0, 1).contains("state success"));
    // The successor of the source continues to keep them.
    assert_eq!(cluster.call(3, "CLUSTER FAILOVER"), "OK");
    cluster.await_roles(3, 0);
    cluster.nodes[4].process.signal(Signal::STOP);
    [1, 4].into_iter().for_each(|i| cluster.kill(i));
    std::fs::remove_dir(cluster.nodes[1].dir.join("dump.rdb")).unwrap();
    [1, 4].into_iter().for_each(|i| cluster.restart(i));
    wait_until("the source serves its keys again", || cluster.call(3, "GET {b}n") == "1");
    cluster.await_reply(1, "GET {b}n", &cluster.redirect("MOVED", 3));
}

#[test]
fn slot_returns_to_the_snapshot_of_its_source_if_both_shards_crash() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.call(0, "SAVE"), "OK");
    cluster.block_snapshots(1);
    assert!(cluster.move_slot(0, 1).contains("state success"));
    let has_stored = |i: usize| {
        std::fs::read_to_string(cluster.nodes[i].dir.join("nodes.conf")).unwrap().contains(" kept ")
    };
    wait_until("the source has stored what it keeps", || has_stored(0));
    cluster.kill_together(0..6);
    std::fs::remove_dir(cluster.nodes[1].dir.join("dump.rdb")).unwrap();
    (0..6).for_each(|i| cluster.restart(i));
    wait_until("the source serves its keys again", || {
        [0, 3].iter().any(|i| cluster.call(*i, "GET {b}n") == "1")
    });
}

#[test]
fn keys_from_an_earlier_snapshot_of_the_target_do_not_replace_the_moved_ones() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.call(0, "SAVE"), "OK");
    assert!(cluster.move_slot(0, 1).contains("state success"));
    assert_eq!(cluster.call_all(1, &["DEL {b}copied", "INCR {b}n"]), "2");
    cluster
        .connect(0)
        .0
        .request(&["CONFIG", "SET", "save", "3600 1", "rdb-key-save-delay", "600000000"])
        .unwrap();
    assert!(cluster.move_slot(1, 0).contains("state success"));
    cluster.nodes[3].process.signal(Signal::STOP);
    [0, 3].into_iter().for_each(|i| cluster.kill(i));
    [0, 3].into_iter().for_each(|i| cluster.restart(i));
    wait_until("the slot has returned", || cluster.call(1, "GET {b}n") == "2");
    assert_eq!(cluster.call(1, "EXISTS {b}copied"), "0");
}

#[test]
fn waiting_clients_learn_that_their_slot_has_left() {
    let cluster = Cluster::start("");
    let [mut blocked, mut subscriber, mut caching, mut watching] = [0; 4].map(|i| cluster.connect(i));
    blocked.send(b"BLPOP {b}queue 0\r\n");
    cluster.await_reply(0, "INFO clients", "blocked_clients:1");
    subscriber.command("SSUBSCRIBE {b}news");
    ["HELLO 3", "CLIENT TRACKING ON", "GET {b}n", "GET {b}missing"]
        .into_iter()
        .for_each(|line| _ = caching.command(line));
    watching.command("WATCH {b}missing");

    assert!(cluster.move_slot(0, 1).contains("state success"));
    assert!(blocked.read_text().ends_with(&cluster.redirect("MOVED", 1)));
    assert!(subscriber.read_text().starts_with("sunsubscribe {b}news"));
    let mut invalidated = [(); 2].map(|()| flat(&tanist_client::items(&caching.read())[1]));
    invalidated.sort();
    assert_eq!(invalidated, ["{b}missing", "{b}n"]);

    // What has changed elsewhere is neither undone nor overlooked when the slot returns.
    assert_eq!(cluster.call_all(1, &["DEL {b}n", "SET {b}missing 1", "DEL {b}missing"]), "1");
    assert!(cluster.move_slot(1, 0).contains("state success"));
    assert_eq!(cluster.call(0, "KEYS *"), "{b}copied");
    assert_eq!(["MULTI", "SET {b}missing 2", "EXEC"].map(|line| watching.command(line))[2], "");
}

#[test]
fn first_migrate_moves_the_whole_open_slot_which_closes_without_its_tool() {
    let cluster = Cluster::start("");
    let [source, target] = [0, 1].map(|i| cluster.call(i, "CLUSTER MYID"));
    assert_eq!(cluster.call(1, &format!("CLUSTER SETSLOT {SLOT} IMPORTING {source}")), "OK");
    assert_eq!(cluster.call(0, &format!("CLUSTER SETSLOT {SLOT} MIGRATING {target}")), "OK");
    assert!(cluster.call(0, "CLUSTER NODES").contains(&format!("[{SLOT}->-{target}]")));
    assert_eq!(cluster.call(0, "GET {b}missing"), "");

    assert_eq!(cluster.call(0, &format!("MIGRATE 127.0.0.1 {} {{b}}n 0 60000", cluster.port_of(1))), "OK");
    assert_eq!(cluster.call(0, &format!("CLUSTER GETKEYSINSLOT {SLOT} 10")), "");
    assert_eq!(cluster.call_all(1, &["ASKING", "GET {b}copied"]), "1");
    cluster.await_reply(0, "GET {b}n", &cluster.redirect("MOVED", 1));
    wait_until("the slot has closed", || (0..2).all(|i| !cluster.call(i, "CLUSTER NODES").contains('[')));
}

#[test]
fn keys_stay_if_the_target_cannot_keep_them_safely() {
    let cluster = Cluster::start("");
    cluster.connect(0).0.request(&["EVAL", FILL, "2", "{b}large", "{b}long"]).unwrap();
    let used: usize = cluster.connect(1).0.info("memory").unwrap()["used_memory"].parse().unwrap();
    assert_eq!(cluster.call(1, &format!("CONFIG SET maxmemory {}", used + 500_000)), "OK");
    assert!(cluster.move_slot(0, 1).contains("reached its maxmemory"));
    wait_until("the partial copy is deleted", || !cluster.holds(1, b"{b}") && !cluster.holds(4, b"{b}"));

    assert_eq!(cluster.call(0, "CONFIG SET quorum-commit yes"), "OK");
    cluster.await_reply(0, "INFO replication", "tanist_quorum_in_sync:2");
    assert!(cluster.move_slot(0, 2).contains("it has no quorum commit"));
    assert_eq!(cluster.call(5, "CLUSTER REPLICATE NO ONE"), "OK");
    cluster.await_reply(2, "INFO replication", "connected_slaves:0");
    assert_eq!(cluster.call(2, "CONFIG SET quorum-commit yes"), "OK");
    wait_until("the last replica has left", || {
        cluster.call(2, &format!("CLUSTER REPLICAS {}", cluster.call(2, "CLUSTER MYID"))).is_empty()
    });
    assert!(cluster.move_slot(0, 2).contains("it has no replica"));
    assert_eq!(cluster.call(0, "HLEN {b}large"), "60000");
}

#[test]
fn target_imports_slots_on_request_and_its_successor_keeps_them() {
    let mut cluster = Cluster::start("");
    let task = cluster.call(2, &format!("CLUSTER MIGRATION IMPORT 3000 {SLOT}"));
    cluster.await_reply(2, &format!("CLUSTER MIGRATION STATUS ID {task}"), "state completed");
    cluster.kill(2);
    cluster.await_counter(5, "1");
    cluster.await_reply(0, "GET {b}n", &cluster.redirect("MOVED", 5));
}

#[test]
fn cache_does_not_evict_most_of_its_keys_for_a_copy_that_does_not_fit() {
    let cluster = Cluster::start("--maxmemory-policy allkeys-lru --repl-backlog-size 16kb");
    let fill = "for i = 1, ARGV[1] do redis.call('SET', KEYS[1] .. i, string.rep('x', 1000)) end";
    cluster.connect(0).0.request(&["EVAL", fill, "1", "{b}", "20000"]).unwrap();
    cluster.connect(1).0.request(&["EVAL", fill, "1", "{c}", "10000"]).unwrap();
    let used = cluster.connect(1).0.info("memory").unwrap()["used_memory"].clone();
    assert_eq!(cluster.call(1, &format!("CONFIG SET maxmemory {used}")), "OK");
    assert!(cluster.move_slot(0, 1).contains("reached its maxmemory"));
    assert!(cluster.call(1, "DBSIZE").parse::<usize>().unwrap() > 5000);
}

#[test]
fn part_of_a_copy_in_an_old_file_is_never_served() {
    let mut cluster = Cluster::start("");
    // The slot stays with its shard. Its data is replaced by a file from the time when the slot was arriving.
    let (id, shard) = (cluster.call(0, "CLUSTER MYID"), cluster.call(0, "CLUSTER MYSHARDID"));
    let ledger = format!("tanist-slots {shard} copying={id}/{id}:0/{shard}:0/1/{SLOT}");
    let commands: [&[&str]; 3] = [&["PING", &ledger], &["RPUSH", "{b}half", "1"], &["SET", "{f}kept", "1"]];
    let mut file = Vec::new();
    for words in commands {
        tanist_resp::encode_command(&mut file, &words.iter().map(|word| word.as_bytes()).collect::<Vec<_>>());
    }
    assert_eq!(cluster.call(3, "CLUSTER REPLICATE NO ONE"), "OK");
    cluster.await_reply(3, "ROLE", "master");
    cluster.kill(0);
    std::fs::write(cluster.nodes[0].dir.join("appendonly.aof"), file).unwrap();
    cluster.options = "--appendonly yes".to_owned();
    cluster.restart(0);
    wait_until("the first shard serves its keys", || cluster.call(0, "GET {f}kept") == "1");
    assert_eq!([cluster.call(0, "LLEN {b}half"), cluster.call(0, "RPUSH {b}half 2")], ["0", "1"]);
}

#[test]
fn string_above_the_output_limit_of_replicas_moves_without_a_resync() {
    let cluster = Cluster::start("");
    let limit = ["CONFIG", "SET", "client-output-buffer-limit", "replica 12mb 0 0"];
    cluster.connect(1).0.request(&limit).unwrap();
    let lines =
        ["SETRANGE {b}s 40000000 end", "SETRANGE {b}s 262143 ab", "EXPIRE {b}s 9999", "PEXPIRETIME {b}s"];
    let expiry = cluster.call_all(0, &lines);
    let job = cluster.move_slot(0, 1);
    assert!(job.contains("state success"), "{job}");
    let reads =
        ["GETRANGE {b}s 262143 262144", "GETRANGE {b}s 40000000 -1", "BITCOUNT {b}s", "PEXPIRETIME {b}s"];
    assert_eq!(reads.map(|line| cluster.call(1, line)), ["ab", "end", "18", &expiry]);
    assert!(cluster.call(1, "INFO stats").contains("sync_full:1\r"));
}

#[test]
fn moves_in_a_row_do_not_each_wait_for_a_snapshot() {
    let cluster = Cluster::start("");
    let mut source = cluster.connect(0);
    source.0.request(&["CONFIG", "SET", "save", "3600 1", "rdb-key-save-delay", "500000"]).unwrap();
    assert_eq!(cluster.call(0, "SAVE"), "OK");
    let id = cluster.call(1, "CLUSTER MYID");
    for slot in 0..20 {
        assert_eq!(
            cluster.call(0, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {id}")),
            "OK"
        );
        wait_until("the slot has moved", || {
            !cluster.call(0, "CLUSTER GETSLOTMIGRATIONS").contains("state replicating")
        });
    }
    let saves: usize = source.0.info("persistence").unwrap()["rdb_saves"].parse().unwrap();
    assert!(saves < 10, "{saves}");
}

#[test]
fn target_that_could_not_claim_the_slot_does_not_import_it() {
    let cluster = Cluster::start("");
    let file = cluster.nodes[1].dir.join("nodes.conf");
    std::fs::remove_file(&file).and_then(|()| std::fs::create_dir(&file)).unwrap();
    // The file counts as writable for a second after its last write.
    std::thread::sleep(std::time::Duration::from_millis(1100));
    let job = cluster.move_slot(0, 1);
    assert!(job.contains("cannot write its cluster-config-file"), "{job}");
    assert_eq!(cluster.call(0, "INCR {b}n"), "2");
}
