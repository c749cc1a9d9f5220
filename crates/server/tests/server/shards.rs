//! Failover in a cluster of real processes: three shards of two nodes.

use std::ops::Range;

use tanist_local::process::Signal;

use super::foreign::start_empty_redis;
use super::{Server, Session, directory, ports, refused_start, wait_until};

/// Node `i` and node `i + SHARDS` form a shard.
const SHARDS: usize = 3;
/// A hash tag of the first shard.
const TAG: &str = "{b}";
/// Begins the reply to a command whose connection has failed.
const FAILED: &str = "no reply";

pub(super) struct Cluster {
    pub(super) nodes: Vec<Server>,
    port: u16,
    pub(super) options: String,
}

impl Cluster {
    /// Returns when all replicas have their copy, and the first shard has the key `{b}n` with the value 1.
    pub(super) fn start(options: &str) -> Cluster {
        let port = ports::free_block(6 * SHARDS as u16).unwrap();
        let mut cluster = Cluster { nodes: Vec::new(), port, options: options.to_owned() };
        cluster.nodes = (0..2 * SHARDS).map(|i| cluster.spawn(i, directory("shards"))).collect();
        for (i, slots) in ["0 5460", "5461 10922", "10923 16383"].into_iter().enumerate() {
            assert_eq!(cluster.call(i, &format!("CLUSTER ADDSLOTSRANGE {slots}")), "OK");
        }
        (1..2 * SHARDS).for_each(|i| cluster.meet(i));
        (0..2 * SHARDS).for_each(|i| cluster.await_reply(i, "CLUSTER INFO", "cluster_known_nodes:6"));
        for i in 0..SHARDS {
            let replicate = format!("CLUSTER REPLICATE {}", cluster.call(i, "CLUSTER MYID"));
            cluster.await_reply(i + SHARDS, &replicate, "OK");
        }
        for i in 0..SHARDS {
            cluster.await_roles(i, i + SHARDS);
            // No failover is possible before the witnesses have arrived.
            cluster.await_reply(i, "PUBSUB NUMSUB __tanist__:state", "state 5");
        }
        assert_eq!(cluster.call(0, &format!("INCR {TAG}n")), "1");
        assert_eq!(cluster.call_all(0, &[&format!("SET {TAG}copied 1"), "WAIT 1 60000"]), "1");
        cluster
    }

    /// Starts one shard of three nodes with the files of Redis. Each view has the primary and its config epoch.
    fn of_redis(has_key: bool, views: [(usize, u64); 3]) -> Cluster {
        let options = "--appendonly yes".to_owned();
        let mut cluster = Cluster { nodes: Vec::new(), port: ports::free_block(6).unwrap(), options };
        let id = |i: usize| i.to_string().repeat(40);
        for (own, (primary, epoch)) in views.into_iter().enumerate() {
            let line = |i: usize| {
                let (port, myself) = (cluster.port_of(i), if i == own { "myself," } else { "" });
                let (role, slots) = if i == primary {
                    ("master -".into(), "0-16383")
                } else {
                    (format!("slave {}", id(primary)), "")
                };
                format!(
                    "{} 127.0.0.1:{port}@{} {myself}{role} 0 0 {epoch} connected {slots}\n",
                    id(i),
                    port + 1
                )
            };
            let dir = directory("shards");
            std::fs::write(dir.join("nodes.conf"), (0..3).map(line).collect::<String>()).unwrap();
            // A primary with keys continues without an election.
            if own == primary && has_key {
                std::fs::write(dir.join("appendonly.aof"), "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n0\r\n")
                    .unwrap();
            }
            cluster.nodes.push(cluster.spawn(own, dir));
        }
        cluster
    }

    pub(super) fn spawn(&self, i: usize, dir: tanist_local::Directory) -> Server {
        let port = self.port_of(i);
        let options = format!(
            "--cluster-enabled yes --bind 127.0.0.1 --port {port} --cluster-port {} --cluster-node-timeout 60000 \
             --repl-diskless-sync-delay 0 --quorum-commit no --compatible-info no {}",
            port + 1,
            self.options
        );
        Server::start_in(dir, &options.split_whitespace().chain(["--save", ""]).collect::<Vec<_>>())
    }

    /// Lets a node meet the first one.
    pub(super) fn meet(&self, i: usize) {
        assert_eq!(self.call(i, &format!("CLUSTER MEET 127.0.0.1 {} {}", self.port, self.port + 1)), "OK");
    }

    pub(super) fn port_of(&self, i: usize) -> u16 {
        self.port + 2 * i as u16
    }

    pub(super) fn connect(&self, i: usize) -> Session {
        let mut client = self.nodes[i].connect();
        client.command("AUTH secret");
        client
    }

    pub(super) fn call(&self, i: usize, line: &str) -> String {
        self.call_all(i, &[line])
    }

    /// Returns the last reply, or the failure of the connection.
    pub(super) fn call_all(&self, i: usize, lines: &[&str]) -> String {
        let mut client = self.connect(i);
        let replies =
            lines.iter().map(|line| client.0.call_line(line).unwrap_or_else(|e| format!("{FAILED}: {e}")));
        replies.reduce(|_, last| last).unwrap_or_default()
    }

    pub(super) fn await_reply(&self, i: usize, line: &str, part: &str) {
        wait_until(&format!("node {i} replies {part} to {line}"), || self.call(i, line).contains(part));
    }

    /// Waits until the replica has its copy, and all nodes name both.
    pub(super) fn await_roles(&self, primary: usize, replica: usize) {
        let port = self.port_of(primary);
        self.await_reply(replica, "ROLE", &format!("slave 127.0.0.1 {port} connected"));
        let listed = format!("127.0.0.1 {port} {}", self.call(primary, "CLUSTER MYID"));
        for i in 0..2 * SHARDS {
            wait_until(&format!("node {i} lists the primary before the replica"), || {
                let slots = self.call(i, "CLUSTER SLOTS");
                let replica_at = slots.find(&format!("127.0.0.1 {} ", self.port_of(replica)));
                slots.find(&listed).zip(replica_at).is_some_and(|(first, second)| first < second)
            });
            self.await_reply(i, "CLUSTER INFO", "cluster_state:ok");
        }
        if self.options.contains("quorum-commit yes") {
            self.await_reply(primary, "INFO replication", "tanist_quorum_in_sync:2");
            self.await_reply(primary, "INFO replication", "tanist_quorum_witnesses:3");
        }
    }

    pub(super) fn kill(&mut self, i: usize) {
        self.nodes[i].process.signal(Signal::KILL);
        self.nodes[i].process.wait().unwrap();
    }

    /// Freezes these nodes first, so that none of them replaces another.
    pub(super) fn kill_together(&mut self, nodes: Range<usize>) {
        nodes.clone().for_each(|i| _ = self.nodes[i].process.signal(Signal::STOP));
        nodes.for_each(|i| self.kill(i));
    }

    /// Kills and restarts the first node. The others stay frozen, so they do not detect the crash.
    fn restart_first_unnoticed(&mut self) {
        (1..2 * SHARDS).for_each(|i| _ = self.nodes[i].process.signal(Signal::STOP));
        self.kill(0);
        self.restart(0);
    }

    pub(super) fn restart(&mut self, i: usize) {
        self.nodes[i] = self.spawn(i, self.nodes[i].dir.clone());
    }

    /// Waits until this node serves the counter, which must have this value.
    pub(super) fn await_counter(&self, i: usize, value: &str) {
        let mut reply = String::new();
        wait_until(&format!("node {i} serves the first shard"), || {
            reply = self.call(i, &format!("GET {TAG}n"));
            // An election closes the connections whose replies are held.
            !["MOVED", "CLUSTERDOWN", "LOADING", FAILED].iter().any(|error| reply.contains(error))
        });
        assert_eq!(reply, value);
    }
}

#[test]
fn replica_replaces_a_crashed_primary_which_returns_as_its_replica() {
    for options in ["", "--quorum-commit yes --appendonly yes --requirepass secret --masterauth secret"] {
        let mut cluster = Cluster::start(options);
        let moved = |cluster: &Cluster, to| format!("MOVED 3300 127.0.0.1:{}", cluster.port_of(to));
        let read = format!("GET {TAG}n");
        assert!(cluster.call(3, &read).ends_with(&moved(&cluster, 0)));
        assert_eq!(cluster.call_all(3, &["READONLY", &read]), "1");
        assert!(cluster.call_all(3, &["READONLY", &format!("INCR {TAG}n")]).ends_with(&moved(&cluster, 0)));

        cluster.kill(0);
        cluster.await_counter(3, "1");
        assert_eq!(cluster.call(3, &format!("INCR {TAG}n")), "2");
        cluster.await_reply(1, &read, &moved(&cluster, 3));
        cluster.restart(0);
        assert!(!cluster.call(0, &format!("INCR {TAG}n")).starts_with(char::is_numeric));
        cluster.await_roles(3, 0);
        wait_until("the replica has the write", || cluster.call_all(0, &["READONLY", &read]) == "2");
    }
}

#[test]
fn primary_moves_on_request_and_at_shutdown() {
    let mut cluster = Cluster::start("");
    let mut client = cluster.connect(0);
    assert!(client.command("CLUSTER FAILOVER").ends_with("You should send CLUSTER FAILOVER to a replica"));
    for (option, old, new) in [("", 0, 3), ("FORCE", 3, 0), ("TAKEOVER", 0, 3)] {
        assert_eq!(cluster.call(new, format!("CLUSTER FAILOVER {option}").trim_end()), "OK");
        cluster.await_roles(new, old);
        cluster.await_counter(new, "1");
    }
    assert!(client.command(&format!("GET {TAG}n")).contains("MOVED"), "its clients stay connected");
    assert_eq!(cluster.call(3, &format!("INCR {TAG}n")), "2");
    cluster.nodes[3].stop();
    assert_eq!(cluster.call(0, &format!("INCR {TAG}n")), "3");
}

#[test]
fn primary_with_the_only_copy_hands_over_when_its_replica_has_the_data() {
    let mut cluster = Cluster::start("--quorum-commit yes --shutdown-timeout 600");
    cluster.await_reply(0, "INFO replication", "tanist_quorum_in_sync:2");
    cluster.await_reply(0, "INFO replication", "tanist_quorum_witnesses_connected:3");
    assert_eq!(cluster.call(0, "CONFIG SET repl-diskless-sync-delay 600"), "OK");
    cluster.kill(3);
    assert_eq!(cluster.call(0, &format!("INCR {TAG}n")), "2");
    cluster.restart(3);
    cluster.await_reply(0, "INFO replication", "state=wait_bgsave");
    cluster.nodes[0].process.signal(Signal::TERM);
    cluster.await_reply(0, "INFO server", "shutdown_in_milliseconds");
    assert_eq!(cluster.call(0, "CONFIG SET repl-diskless-sync-delay 0"), "OK");
    cluster.nodes[0].process.wait().unwrap();
    cluster.await_counter(3, "2");
}

#[test]
fn moved_replica_deletes_the_data_of_its_former_shard_also_after_a_crash() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.call(3, "SAVE"), "OK");
    let file = cluster.nodes[3].dir.join("dump.rdb");
    let old = std::fs::read(&file).unwrap();
    assert_eq!(cluster.call(1, "CONFIG SET repl-diskless-sync-delay 600"), "OK");
    assert_eq!(cluster.call(3, &format!("CLUSTER REPLICATE {}", cluster.call(1, "CLUSTER MYID"))), "OK");
    let state = cluster.nodes[3].dir.join(format!("tanist-{}.state", cluster.port_of(3)));
    let shard = cluster.call(1, "CLUSTER MYSHARDID");
    wait_until("it has stored its new shard", || std::fs::read_to_string(&state).unwrap().contains(&shard));
    cluster.kill(3);
    cluster.kill_together(4..5);
    cluster.kill(1);
    std::fs::write(&file, old).unwrap();
    cluster.restart(3);
    assert!(!cluster.call(3, "INFO keyspace").contains("keys="));
}

#[test]
fn replica_that_cannot_store_its_new_shard_confirms_no_more_writes_of_the_former_one() {
    let cluster = Cluster::start("");
    let file = cluster.nodes[3].dir.join("nodes.conf");
    wait_until("the file cannot be replaced", || {
        std::fs::remove_file(&file).and_then(|()| std::fs::create_dir(&file)).is_ok()
    });
    assert_ne!(cluster.call(3, "CLUSTER REPLICATE NO ONE"), "OK");
    assert_eq!(cluster.call_all(0, &[&format!("INCR {TAG}n"), "WAIT 1 1500"]), "0");
    cluster.await_reply(0, "INFO replication", "connected_slaves:0");
    assert!(cluster.call(3, "INFO keyspace").contains("keys=2"));
    std::fs::remove_dir(&file).unwrap();
    wait_until("it has deleted its copy", || !cluster.call(3, "INFO keyspace").contains("keys="));
}

#[test]
fn replica_that_has_never_connected_loses_to_the_snapshot_of_its_primary() {
    let cluster = restart_beside_a_replica_that_has_never_connected(&["SET", &format!("{TAG}n"), "1"]);
    cluster.await_counter(0, "1");
}

#[test]
fn replica_that_has_never_connected_loses_to_a_primary_with_only_functions() {
    let library = "#!lua name=kept\nredis.register_function('f', function() return 7 end)";
    let cluster = restart_beside_a_replica_that_has_never_connected(&["FUNCTION", "LOAD", library]);
    cluster.await_reply(0, "ROLE", "master");
    cluster.await_reply(0, "FUNCTION LIST", "kept");
}

/// Returns a shard of two nodes that has crashed and started again, after its primary has saved this write.
fn restart_beside_a_replica_that_has_never_connected(write: &[&str]) -> Cluster {
    let port = ports::free_block(4).unwrap();
    let mut cluster =
        Cluster { nodes: Vec::new(), port, options: "--masteruser absent --masterauth wrong".to_owned() };
    cluster.nodes = (0..2).map(|i| cluster.spawn(i, directory("shards"))).collect();
    assert_eq!(cluster.call(0, "CLUSTER ADDSLOTSRANGE 0 16383"), "OK");
    cluster.meet(1);
    cluster.await_reply(1, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID")), "OK");
    cluster.await_reply(0, "CLUSTER NODES", "slave");
    wait_until("the write", || cluster.nodes[0].connect().0.request(write).is_ok());
    // The ids that decide a tie are random, so the election alone would show little.
    let has_log = |cluster: &Cluster| !cluster.call(0, "INFO replication").contains("master_repl_offset:0\r");
    wait_until("the primary has a log", || has_log(&cluster));
    assert_eq!(cluster.call(0, "SAVE"), "OK");
    cluster.kill_together(0..2);
    cluster.restart(0);
    assert!(has_log(&cluster));
    cluster.restart(1);
    cluster
}

#[test]
fn replica_that_turns_its_file_off_stays_in_sync() {
    let cluster = Cluster::start("--quorum-commit yes --appendonly yes --appendfsync always");
    cluster.await_reply(0, "INFO replication", "tanist_quorum_in_sync:2");
    assert_eq!(cluster.call(3, "CONFIG SET appendonly no"), "OK");
    assert_eq!(cluster.call(0, &format!("INCR {TAG}n")), "2");
    assert!(cluster.call(0, "INFO replication").contains("tanist_quorum_in_sync:2"));
}

#[test]
fn only_takeover_replaces_a_primary_without_a_majority() {
    let mut cluster = Cluster::start("");
    for i in [1, 2, 4, 5, 0] {
        cluster.nodes[i].process.signal(Signal::STOP);
    }
    [1, 2, 4, 5, 0].into_iter().for_each(|i| cluster.kill(i));
    cluster.nodes[3].wait_for_log("+sdown master");
    assert!(cluster.call(3, "ROLE").starts_with("slave"));
    assert_eq!(cluster.call(3, "CLUSTER FAILOVER TAKEOVER"), "OK");
    cluster.await_reply(3, "ROLE", "master");
    assert_eq!(cluster.call(3, "DBSIZE"), "2");
}

#[test]
fn primary_that_restarts_empty_does_not_wipe_its_replica() {
    let mut cluster = Cluster::start("");
    cluster.restart_first_unnoticed();
    (1..2 * SHARDS).for_each(|i| _ = cluster.nodes[i].process.signal(Signal::CONT));
    cluster.await_roles(3, 0);
    cluster.await_counter(3, "1");
    cluster.await_reply(0, "DBSIZE", "2");
}

#[test]
fn voters_reach_a_restarted_node_although_clients_have_all_its_connections() {
    let mut cluster = Cluster::start("");
    cluster.restart_first_unnoticed();
    // The other voters are frozen, so they connect only after this.
    let mut client = cluster.connect(0);
    wait_until("the limit is set", || client.command("CONFIG SET maxclients 1") == "OK");
    assert!(cluster.nodes[0].connect().command("PING").contains("max number of clients"));
    assert!(cluster.nodes[0].connect().read_text().contains("max number of clients"));
    (1..2 * SHARDS).for_each(|i| _ = cluster.nodes[i].process.signal(Signal::CONT));
    wait_until("the other voters are connected", || {
        client.command("PUBSUB NUMSUB __tanist__:state").contains("state 5")
    });
}

#[test]
fn no_votes_stay_behind_in_a_former_directory() {
    let (cluster, new) = (Cluster::start("--enable-protected-configs yes"), directory("shards"));
    let has_votes = |dir: &tanist_local::Directory| dir.join("nodes.conf.votes").exists();
    assert_eq!(cluster.call(3, "CLUSTER FAILOVER"), "OK");
    cluster.await_roles(3, 0);
    assert!(has_votes(&cluster.nodes[3].dir));
    assert_eq!(cluster.call(3, &format!("CONFIG SET dir {}", new.join("").display())), "OK");
    wait_until("the votes have moved", || has_votes(&new) && !has_votes(&cluster.nodes[3].dir));
}

#[test]
fn primary_that_is_cut_off_from_most_of_its_shard_takes_no_witness() {
    let mut cluster =
        Cluster { nodes: Vec::new(), port: ports::free_block(12).unwrap(), options: String::new() };
    cluster.nodes = (0..6).map(|i| cluster.spawn(i, directory("shards"))).collect();
    assert_eq!(cluster.call(0, "CLUSTER ADDSLOTSRANGE 0 16383"), "OK");
    (1..6).for_each(|i| cluster.meet(i));
    let replicate = format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID"));
    (1..5).for_each(|i| cluster.await_reply(i, &replicate, "OK"));
    cluster.await_reply(0, "INFO replication", "connected_slaves:4");
    wait_until("the map has all replicas", || cluster.call(0, "CLUSTER NODES").matches("slave").count() == 4);
    // The spare node is a witness until the shard has enough nodes of its own. The log is written with a delay.
    std::thread::sleep(std::time::Duration::from_millis(300));
    wait_until("the shard has no witnesses", || {
        cluster.nodes[0]
            .log()
            .rsplit_once("Witnesses of this shard: ")
            .is_none_or(|(_, last)| last.starts_with("none"))
    });
    (2..5).for_each(|i| _ = cluster.nodes[i].process.signal(Signal::STOP));
    assert_eq!(cluster.call(0, "CONFIG SET cluster-node-timeout 1000 cluster-ping-interval 100"), "OK");
    cluster.await_reply(0, "CLUSTER INFO", "cluster_nodes_fail:3");
    // It would take one in the next tick.
    std::thread::sleep(std::time::Duration::from_millis(500));
    assert!(cluster.call(0, "SET key 1").contains("CLUSTERDOWN"));
}

#[test]
fn witnesses_stay_for_some_seconds_after_the_shard_has_enough_nodes() {
    let cluster = Cluster::start("");
    let start = std::time::Instant::now();
    assert_eq!(cluster.call(4, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID"))), "OK");
    cluster.nodes[0].wait_for_log("Witnesses of this shard: none");
    assert!(start.elapsed().as_secs() >= 4);
}

#[test]
fn cluster_recovers_when_all_nodes_restart() {
    for options in
        ["--appendonly yes --appendfsync always", "--appendonly yes --appendfsync always --quorum-commit yes"]
    {
        let mut cluster = Cluster::start(options);
        cluster.kill_together(0..2 * SHARDS);
        (0..2 * SHARDS).for_each(|i| cluster.restart(i));
        let mut primary = None;
        wait_until("the first shard has a primary", || {
            primary = [0, 3].into_iter().find(|i| cluster.call(*i, &format!("GET {TAG}n")) == "1");
            primary.is_some()
        });
        cluster.await_roles(primary.unwrap(), 3 - primary.unwrap());
    }
}

#[test]
fn quorum_commit_goes_on_without_the_replica_which_then_cannot_take_over() {
    let mut cluster = Cluster::start("--appendonly yes --appendfsync always --quorum-commit yes");
    cluster.kill(3);
    assert_eq!(cluster.call(0, &format!("INCR {TAG}n")), "2");
    cluster.kill(0);
    // A new node with quorum commit can log such a failure before it has its first role.
    let failures = |nodes: &[Server]| -> usize {
        nodes.iter().map(|node| node.log().matches("-failover-abort-no-").count()).sum()
    };
    let before = failures(&cluster.nodes[1..3]) + failures(&cluster.nodes[4..]);
    cluster.restart(3);
    wait_until("an election has failed", || failures(&cluster.nodes[1..]) > before);
    assert!(cluster.call(3, "ROLE").starts_with("slave"));
    cluster.restart(0);
    cluster.await_counter(0, "2");
}

#[test]
fn node_that_has_missed_writes_while_it_was_stopped_waits_for_its_primary() {
    let mut cluster = Cluster::start("--appendonly yes");
    cluster.nodes[0].stop();
    cluster.await_counter(3, "1");
    assert_eq!(cluster.call(3, &format!("INCR {TAG}n")), "2");
    cluster.nodes[3].stop();
    cluster.restart(0);
    wait_until("an election has failed", || {
        cluster.nodes.iter().any(|node| node.log().contains("-failover-abort-no-"))
    });
    cluster.restart(3);
    cluster.await_roles(3, 0);
    cluster.await_counter(3, "2");
}

#[test]
fn replica_is_not_taken_out_of_its_cluster_by_replicaof_in_its_configuration() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.call(3, "CONFIG GET replicaof").trim_end(), "replicaof");
    cluster.kill(3);
    cluster.options = format!("--replicaof 127.0.0.1 {}", cluster.port_of(1));
    cluster.restart(3);
    cluster.await_roles(0, 3);
}

#[test]
fn primary_refuses_to_start_with_an_old_map_or_none() {
    let mut cluster = Cluster::start("--appendonly yes");
    let file = cluster.nodes[4].dir.join("nodes.conf");
    assert_eq!(cluster.call(4, "CLUSTER SAVECONFIG"), "OK");
    let old = std::fs::read(&file).unwrap();
    assert_eq!(cluster.call(4, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID"))), "OK");
    cluster.await_roles(0, 4);
    assert_eq!(cluster.call(4, "CLUSTER FAILOVER"), "OK");
    cluster.await_roles(4, 0);
    cluster.kill(4);

    let (port, bus) = (cluster.port_of(4).to_string(), (cluster.port_of(4) + 1).to_string());
    let options =
        ["--cluster-enabled", "yes", "--appendonly", "yes", "--port", &port, "--cluster-port", &bus];
    for (text, error) in [(old, "may be an old copy"), (Vec::new(), "is missing or empty")] {
        std::fs::write(&file, text).unwrap();
        assert!(refused_start(&cluster.nodes[4].dir, &options).contains(error));
    }
}

#[test]
fn replica_with_a_damaged_map_refuses_to_start_and_keeps_its_keys() {
    let mut cluster = Cluster::start("--appendonly yes --appendfsync always");
    assert_eq!(cluster.call_all(0, &[&format!("SET {TAG}n 1"), "WAIT 1 60000"]), "1");
    let shard = cluster.call(3, "CLUSTER MYSHARDID");
    cluster.nodes[3].stop();
    let file = cluster.nodes[3].dir.join("nodes.conf");
    let intact = std::fs::read_to_string(&file).unwrap();

    let (port, bus) = (cluster.port_of(3).to_string(), (cluster.port_of(3) + 1).to_string());
    let options =
        ["--cluster-enabled", "yes", "--appendonly", "yes", "--port", &port, "--cluster-port", &bus];
    for text in [&intact[..intact.find("vars").unwrap()], &intact.replacen(&shard, &"1".repeat(40), 1)] {
        std::fs::write(&file, text).unwrap();
        assert!(refused_start(&cluster.nodes[3].dir, &options).contains("is damaged"));
    }
    std::fs::write(&file, intact).unwrap();
    cluster.restart(3);
    cluster.await_roles(0, 3);
    assert!(!cluster.nodes[3].log().contains("deletes its copy"));
}

#[test]
fn replica_from_redis_keeps_its_data_when_its_primary_is_reset() {
    let mut cluster = Cluster::of_redis(true, [(0, 1); 3]);
    (1..3).for_each(|i| cluster.await_reply(i, "ROLE", "connected"));
    cluster.await_reply(0, "SET a 1", "OK");
    assert_eq!(cluster.call_all(0, &["SET a 1", "WAIT 2 60000"]), "2");
    (1..3).for_each(|i| _ = cluster.nodes[i].stop());
    assert_eq!(cluster.call_all(0, &["FLUSHALL", "CLUSTER RESET"]), "OK");
    cluster.restart(1);
    let port = cluster.port_of(1);
    assert_eq!(cluster.call(0, &format!("CLUSTER MEET 127.0.0.1 {port} {}", port + 1)), "OK");
    let shard = cluster.call(0, "CLUSTER MYSHARDID");
    wait_until("the replica has stored the reset", || {
        std::fs::read_to_string(cluster.nodes[1].dir.join("nodes.conf")).is_ok_and(|map| map.contains(&shard))
    });
    assert_ne!(cluster.call(1, "CLUSTER MYSHARDID"), shard);
    assert_eq!(cluster.call(1, "DBSIZE"), "1");
}

#[test]
fn file_of_redis_overrides_the_moves_in_an_older_log_also_after_a_restart() {
    let mut cluster = Cluster::start("--appendonly yes --appendfsync always");
    let ids: Vec<String> = (0..2 * SHARDS).map(|i| cluster.call(i, "CLUSTER MYID")).collect();
    assert_eq!(cluster.call(0, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE 0 0 NODE {}", ids[1])), "OK");
    cluster.await_reply(0, "CLUSTER GETSLOTMIGRATIONS", "state success");
    let shards: Vec<String> = (0..SHARDS).map(|i| cluster.call(i, "CLUSTER MYSHARDID")).collect();
    cluster.kill_together(0..2 * SHARDS);
    // Redis has run on these files, and has moved the slot on to the third shard.
    for own in 0..2 * SHARDS {
        let line = |i: usize| {
            let (port, myself) = (cluster.port_of(i), if i == own { "myself," } else { "" });
            let role = if i < SHARDS { "master -".to_owned() } else { format!("slave {}", ids[i % SHARDS]) };
            let slots = ["1-5460", "5461-10922", "0 10923-16383"].get(i).unwrap_or(&"");
            let (id, shard, epoch) = (&ids[i], &shards[i % SHARDS], 10 + i % SHARDS);
            format!(
                "{id} 127.0.0.1:{port}@{},,shard-id={shard} {myself}{role} 0 0 {epoch} connected {slots}\n",
                port + 1
            )
        };
        let dir = &cluster.nodes[own].dir;
        std::fs::write(dir.join("nodes.conf"), (0..2 * SHARDS).map(line).collect::<String>()).unwrap();
        let _ = std::fs::remove_file(dir.join("nodes.conf.votes"));
        remove_state_file(&cluster, own);
    }
    for _ in 0..2 {
        (0..2 * SHARDS).for_each(|i| cluster.restart(i));
        // The hash tag `{06S}` has slot 0, and `c` belongs to the second shard.
        wait_until("the second shard accepts writes", || {
            [1, 4].into_iter().any(|i| cluster.call_all(i, &["SET c 1", "WAIT 1 1000"]) == "1")
        });
        let owners = [2, 5].map(|i| format!("MOVED 0 127.0.0.1:{}", cluster.port_of(i)));
        for i in [1, 4] {
            let reply = cluster.call(i, "GET {06S}key");
            assert!(
                reply.contains("CLUSTERDOWN") || owners.iter().any(|moved| reply.ends_with(moved)),
                "{reply}"
            );
        }
        cluster.kill_together(0..2 * SHARDS);
    }
}

#[test]
fn replica_that_is_not_to_fail_over_stays_one_when_its_primary_restarts() {
    let mut cluster = Cluster::start("--appendonly yes --appendfsync always --quorum-commit yes");
    assert_eq!(cluster.call(3, "CONFIG SET cluster-replica-no-failover yes"), "OK");
    (0..2 * SHARDS).for_each(|i| cluster.await_reply(i, "CLUSTER NODES", "nofailover"));
    // Each start has another id, which would decide a tie.
    for _ in 0..4 {
        cluster.nodes[0].stop();
        cluster.restart(0);
        cluster.await_roles(0, 3);
    }
}

#[test]
fn safe_shutdown_is_refused_if_the_handover_fails() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.call(3, "CONFIG SET replica-priority 0"), "OK");
    assert!(cluster.call(0, "SHUTDOWN SAFE").contains("Errors trying to SHUTDOWN"));
    assert_eq!(cluster.call(0, &format!("INCR {TAG}n")), "2");
    assert_eq!(cluster.call(3, "CONFIG SET replica-priority 100"), "OK");
    wait_until("the handover succeeds", || !cluster.call(0, "SHUTDOWN SAFE").contains("Errors"));
    cluster.nodes[0].process.wait().unwrap();
    cluster.await_counter(3, "2");
}

#[test]
fn promoted_replica_serves_all_databases_of_its_primary() {
    let mut cluster = Cluster::start("--cluster-databases 4");
    cluster.kill(3);
    cluster.options.clear();
    cluster.restart(3);
    cluster.await_roles(0, 3);
    assert_eq!(cluster.call_all(0, &["SELECT 3", &format!("SET {TAG}n 7"), "WAIT 1 60000"]), "1");
    cluster.kill(0);
    cluster.await_counter(3, "1");
    assert_eq!(cluster.call_all(3, &["SELECT 3", &format!("GET {TAG}n")]), "7");
}

#[test]
fn replica_whose_file_of_redis_has_missed_a_failover_follows_the_new_primary() {
    // Node 0 was replaced by node 1, which node 2 does not know.
    let cluster = Cluster::of_redis(false, [(1, 5), (1, 5), (0, 1)]);
    wait_until("one node has the slots and two replicas", || {
        (0..3).any(|i| {
            cluster.call(i, "INFO replication").contains("connected_slaves:2")
                && cluster.call(i, "SET a 1") == "OK"
        })
    });
}

#[test]
fn replica_moves_to_another_shard_without_its_keys() {
    let cluster = Cluster::start("");
    assert_eq!(cluster.call(3, &format!("CLUSTER REPLICATE {}", cluster.call(1, "CLUSTER MYID"))), "OK");
    cluster.await_roles(1, 3);
    assert_eq!([cluster.call(3, "DBSIZE"), cluster.call(0, &format!("INCR {TAG}n"))], ["0", "2"]);
    assert_eq!(cluster.call(3, "CLUSTER REPLICATE NO ONE"), "OK");
    cluster.await_reply(3, "ROLE", "master");
}

#[test]
fn replica_follows_its_primary_without_slots_into_another_shard() {
    let cluster = Cluster::start("");
    assert_eq!(cluster.call(2, "CLUSTER DELSLOTSRANGE 10923 16383"), "OK");
    cluster.await_reply(5, "CLUSTER INFO", "cluster_slots_assigned:10923");
    assert_eq!(cluster.call(2, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID"))), "OK");
    cluster.await_reply(5, "ROLE", &format!("slave 127.0.0.1 {} connected", cluster.port));
    cluster.await_reply(5, "DBSIZE", "2");
}

#[test]
fn connection_whose_write_a_full_resync_has_discarded_still_publishes() {
    let cluster = Cluster::start("--appendonly yes");
    assert_eq!(cluster.call(3, "CLUSTER REPLICATE NO ONE"), "OK");
    cluster.await_reply(3, "ROLE", "master");
    let (mut publisher, mut subscriber) = (cluster.connect(3), cluster.connect(1));
    assert_eq!(publisher.command("FLUSHALL"), "OK");
    assert_eq!(cluster.call(3, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID"))), "OK");
    cluster.await_roles(0, 3);
    subscriber.command("SUBSCRIBE news");
    publisher.command("PUBLISH news x");
    assert_eq!(subscriber.read_text(), "message news x");
}

#[test]
fn primary_that_restarts_empty_waits_for_a_replica_that_is_away() {
    let mut cluster = Cluster::start("");
    cluster.nodes[3].process.signal(Signal::STOP);
    cluster.kill(0);
    // The directive does not give it the file that it has lacked so far.
    cluster.options = "--appendonly yes".to_owned();
    cluster.restart(0);
    wait_until("an election has failed", || {
        cluster.nodes.iter().any(|node| node.log().contains("-failover-abort-no-"))
    });
    cluster.nodes[3].process.signal(Signal::CONT);
    cluster.await_roles(3, 0);
    cluster.await_counter(3, "1");
}

#[test]
fn primary_that_has_lost_its_majority_for_good_continues_after_takeover() {
    let mut cluster = Cluster::start("--quorum-commit yes");
    cluster.kill_together(1..2 * SHARDS);
    cluster.await_reply(0, "CLUSTER FAILOVER TAKEOVER", "OK");
    cluster.await_reply(0, "DBSIZE", "2");
}

#[test]
fn replica_does_not_copy_redis_at_the_address_of_its_primary() {
    let mut cluster = Cluster::start("--appendonly yes --appendfsync always");
    cluster.await_reply(3, "INFO persistence", "aof_rewrite_in_progress:0");
    cluster.nodes[3].stop();
    cluster.kill(0);
    start_empty_redis(cluster.port);
    cluster.restart(3);
    cluster.nodes[3].wait_for_log("does not belong to this node's group");
    assert_eq!(cluster.call(3, "DBSIZE"), "2");
}

#[test]
fn script_cannot_write_on_a_writable_replica() {
    let cluster = Cluster::start("--replica-read-only no");
    let run = |command| cluster.call(3, &format!("EVAL return(redis.call('{command}','{TAG}n')) 0"));
    assert!(run("del").contains("non local key"), "{}", run("del"));
    assert_eq!(run("get"), "1");
}

#[test]
fn takeover_ends_the_wait_for_witnesses_that_have_left_with_the_replica() {
    let mut cluster = Cluster::start("--appendonly yes --quorum-commit yes");
    // Frozen first, so that none of them replaces another.
    let others = [1, 2, 4, 5];
    others.into_iter().for_each(|i| _ = cluster.nodes[i].process.signal(Signal::STOP));
    others.into_iter().for_each(|i| cluster.kill(i));
    assert_eq!(cluster.call(3, "CLUSTER REPLICATE NO ONE"), "OK");
    cluster.nodes[0].wait_for_log("majority of the members is lost");
    assert_eq!(cluster.call(3, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID"))), "OK");
    cluster.await_reply(0, "INFO replication", "connected_slaves:1");
    // It is refused while the replica syncs, and for some seconds after an election. Either node may be elected.
    wait_until("the shard serves its keys", || {
        if cluster.call(0, "TANIST STATUS").contains("isolated 1") {
            cluster.call(0, "CLUSTER FAILOVER TAKEOVER");
        }
        [0, 3].into_iter().any(|i| cluster.call(i, &format!("GET {TAG}n")) == "1")
    });
}

#[test]
fn restored_node_that_was_emptied_does_not_replace_the_data_of_the_shard_that_it_joins() {
    let mut cluster = Cluster::start("");
    cluster.nodes.push(cluster.spawn(6, directory("shards")));
    assert_eq!(cluster.call(6, "TANIST RESTORE"), "OK");
    cluster.meet(6);
    cluster.await_reply(6, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID")), "OK");
    cluster.await_reply(6, "ROLE", &format!("slave 127.0.0.1 {} connected", cluster.port));
    assert_eq!([cluster.call(0, "DBSIZE"), cluster.call(6, "DBSIZE")], ["2", "2"]);
}

#[test]
fn forgotten_successor_is_not_admitted_to_the_shard_that_has_continued_without_it() {
    let mut cluster = Cluster::start("--appendonly yes");
    cluster.kill(0);
    cluster.await_counter(3, "1");
    assert_eq!(cluster.call(3, "CLUSTER SAVECONFIG"), "OK");
    let id = cluster.call(3, "CLUSTER MYID");
    cluster.kill(3);
    assert_eq!(cluster.call(1, &format!("CLUSTER FORGET {id}")), "OK");
    // A node that learns of its successor first waits for an operator.
    [2, 4, 5].into_iter().for_each(|i| cluster.await_reply(i, "CLUSTER INFO", "cluster_known_nodes:5"));
    cluster.restart(0);
    cluster.await_counter(0, "1");
    assert_eq!(cluster.call(0, &format!("INCR {TAG}n")), "2");
    // As after many elections. The first node may have won one too.
    let (file, lead) = (cluster.nodes[3].dir.join("nodes.conf"), format!(":{id}:"));
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(&lead, &format!("00{lead}")))
        .unwrap();
    cluster.restart(3);
    cluster.meet(3);
    cluster.nodes[0].wait_for_log("is not admitted again");
    cluster.await_counter(0, "2");
}

#[test]
fn takeover_continues_a_shard_whose_other_voters_were_forgotten() {
    let mut cluster = Cluster::start("--quorum-commit yes --cluster-require-full-coverage no");
    let ids: Vec<String> = (1..2 * SHARDS).map(|i| cluster.call(i, "CLUSTER MYID")).collect();
    cluster.kill_together(1..2 * SHARDS);
    cluster.await_reply(0, "TANIST STATUS", "isolated 1");
    // Their replies wait for the majority.
    let mut clients = ids.iter().map(|id| (cluster.connect(0), id)).collect::<Vec<_>>();
    clients.iter_mut().for_each(|(client, id)| client.send(format!("CLUSTER FORGET {id}\r\n").as_bytes()));
    cluster.await_reply(0, "CLUSTER INFO", "cluster_known_nodes:1");
    assert_eq!(cluster.call(0, "CLUSTER FAILOVER TAKEOVER"), "OK");
    cluster.await_counter(0, "1");
}

#[test]
fn node_that_has_lost_its_state_file_keeps_the_writes_that_only_it_has() {
    for options in ["--appendonly yes", "--appendonly yes --appendfsync always --quorum-commit yes"] {
        let mut cluster = Cluster::start(options);
        cluster.nodes[0].stop();
        cluster.await_counter(3, "1");
        assert_eq!(cluster.call(3, &format!("INCR {TAG}n")), "2");
        cluster.nodes[3].stop();
        remove_state_file(&cluster, 3);
        [3, 0].into_iter().for_each(|i| cluster.restart(i));
        if options.contains("quorum-commit") {
            cluster.await_reply(0, "PING", "PONG");
            cluster.await_reply(3, "CLUSTER FAILOVER TAKEOVER", "OK");
        }
        cluster.await_counter(3, "2");
    }
}

fn remove_state_file(cluster: &Cluster, i: usize) {
    std::fs::remove_file(cluster.nodes[i].dir.join(format!("tanist-{}.state", cluster.port_of(i)))).unwrap();
}

#[test]
fn node_whose_map_is_from_before_its_replica_does_not_lead_until_another_node_replies() {
    let mut cluster = Cluster::start("--appendonly yes --cluster-node-timeout 500");
    let (path, replica) = (cluster.nodes[0].dir.join("nodes.conf"), cluster.call(3, "CLUSTER MYID"));
    let old = std::fs::read_to_string(&path).unwrap();
    cluster.nodes[0].stop();
    cluster.await_counter(3, "1");
    assert_eq!(cluster.call(3, &format!("INCR {TAG}n")), "2");
    [4, 5, 1, 2, 3].into_iter().for_each(|i| drop(cluster.nodes[i].stop()));
    let lines = old.lines().filter(|line| !line.starts_with(&replica));
    std::fs::write(&path, lines.map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    cluster.restart(0);
    cluster.await_reply(0, "CLUSTER NODES", "fail?");
    // It would lead in the next tick.
    std::thread::sleep(std::time::Duration::from_millis(300));
    (1..6).for_each(|i| cluster.restart(i));
    cluster.await_reply(0, "CLUSTER INFO", "cluster_state:ok");
    wait_until("the later write on both nodes", || {
        [0, 3].iter().all(|i| cluster.call_all(*i, &["READONLY", &format!("GET {TAG}n")]) == "2")
    });
}

#[test]
fn forgotten_replica_that_returns_follows_the_primary_that_has_continued_without_files() {
    let mut cluster = Cluster::start("--appendonly yes");
    for (primary, replica) in [(3, 0), (0, 3)] {
        assert_eq!(cluster.call(primary, "CLUSTER FAILOVER"), "OK");
        cluster.await_roles(primary, replica);
    }
    let forget = format!("CLUSTER FORGET {}", cluster.call(3, "CLUSTER MYID"));
    cluster.nodes[3].stop();
    cluster.kill(0);
    remove_state_file(&cluster, 0);
    std::fs::remove_dir_all(cluster.nodes[0].dir.join("appendonlydir")).unwrap();
    cluster.restart(0);
    assert_eq!(cluster.call(1, &forget), "OK");
    cluster.await_reply(0, &format!("SET {TAG}n later"), "OK");
    cluster.restart(3);
    cluster.meet(3);
    cluster.await_roles(0, 3);
    cluster.await_counter(0, "later");
}

#[test]
fn sole_member_of_quorum_commit_that_has_lost_its_state_file_continues() {
    let mut cluster = Cluster::start("--appendonly yes --quorum-commit yes");
    let forget = format!("CLUSTER FORGET {}", cluster.call(3, "CLUSTER MYID"));
    cluster.nodes[3].stop();
    assert_eq!(cluster.call(1, &forget), "OK");
    cluster.await_reply(0, "INFO replication", "tanist_quorum_members:1");
    cluster.nodes[0].stop();
    remove_state_file(&cluster, 0);
    cluster.restart(0);
    cluster.await_counter(0, "1");
}

#[test]
fn primary_with_the_files_of_another_shard_copies_its_replica() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.call(2, &format!("SET a {}", "long".repeat(1000))), "OK");
    for i in [3, 0, 2] {
        cluster.call(i, "SHUTDOWN SAVE NOW");
        cluster.nodes[i].process.wait().unwrap();
    }
    std::fs::copy(cluster.nodes[2].dir.join("dump.rdb"), cluster.nodes[0].dir.join("dump.rdb")).unwrap();
    [2, 0, 3].into_iter().for_each(|i| cluster.restart(i));
    cluster.await_counter(3, "1");
}

#[test]
fn sole_member_counts_its_first_replica_only_when_its_state_file_has_the_shard() {
    let options = "--quorum-commit yes".to_owned();
    let mut cluster = Cluster { nodes: Vec::new(), port: ports::free_block(4).unwrap(), options };
    cluster.nodes = (0..2).map(|i| cluster.spawn(i, directory("shards"))).collect();
    assert_eq!(cluster.call(0, "CLUSTER ADDSLOTSRANGE 0 16383"), "OK");
    cluster.await_reply(0, "SET key 1", "OK");
    // No file can be renamed to a directory.
    let state = cluster.nodes[0].dir.join(format!("tanist-{}.state", cluster.port));
    wait_until("the obstacle", || {
        std::fs::remove_file(&state).is_ok() && std::fs::create_dir(&state).is_ok()
    });
    cluster.meet(1);
    cluster.await_reply(1, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID")), "OK");
    cluster.await_reply(1, "ROLE", "connected");
    // Without the rule, it is a member after its first acknowledgement.
    std::thread::sleep(std::time::Duration::from_millis(1500));
    assert!(cluster.call(0, "INFO replication").contains("tanist_quorum_members:1"));
    std::fs::remove_dir(&state).unwrap();
    cluster.await_reply(0, "INFO replication", "tanist_quorum_members:2");
}

#[test]
fn new_replica_is_no_member_before_its_append_only_file_is_complete() {
    let cluster = Cluster::start("--appendonly yes --appendfsync always --quorum-commit yes");
    assert_eq!(cluster.call(4, "CONFIG SET rdb-key-save-delay 600000000"), "OK");
    assert_eq!(cluster.call(4, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID"))), "OK");
    for _ in 0..3 {
        let write = format!("INCR {TAG}n");
        wait_until("both replicas have a write", || cluster.call_all(0, &[&write, "WAIT 2 100"]) == "2");
    }
    assert!(cluster.call(4, "INFO persistence").contains("aof_rewrite_in_progress:1"));
    assert!(cluster.call(0, "INFO replication").contains("tanist_quorum_members:2"));
}

#[test]
fn witness_that_has_never_seen_the_replica_outlives_the_removal_of_the_primary() {
    let mut cluster = Cluster::start("--cluster-node-timeout 2000");
    cluster.kill(3);
    // At least one of them is a witness of the first shard.
    for i in [4, 5] {
        cluster.kill(i);
        cluster.restart(i);
    }
    [4, 5].into_iter().for_each(|i| cluster.await_reply(i, "CLUSTER NODES", "fail"));
    cluster.await_reply(0, "PUBSUB NUMSUB __tanist__:state", "state 4");
    let id = cluster.call(0, "CLUSTER MYID");
    assert!(cluster.call(1, &format!("CLUSTER FORGET {id}")).contains("is a running primary"));
    cluster.nodes[0].process.signal(Signal::STOP);
    assert_eq!(cluster.call(1, &format!("CLUSTER FORGET {id}")), "OK");
    cluster.nodes[0].process.signal(Signal::CONT);
    for i in [4, 5] {
        wait_until("the primary is forgotten", || cluster.call(i, "CLUSTER INFO").contains("known_nodes:5"));
    }
    cluster.await_reply(0, "PUBSUB NUMSUB __tanist__:state", "state 1");
    assert!(cluster.nodes.iter().all(|node| !node.log().contains("panicked")));
}

#[test]
fn last_shard_of_a_cluster_gives_up_its_witnesses_and_then_its_replica() {
    let mut cluster = Cluster::start("--quorum-commit yes --cluster-require-full-coverage no");
    for i in [4, 5, 1, 2] {
        let id = cluster.call(i, "CLUSTER MYID");
        cluster.kill(i);
        assert_eq!(cluster.call(0, &format!("CLUSTER FORGET {id}")), "OK");
    }
    cluster.await_reply(0, "INFO replication", "tanist_quorum_witnesses:0");
    assert_eq!(cluster.call(0, &format!("CLUSTER FORGET {}", cluster.call(3, "CLUSTER MYID"))), "OK");
    cluster.await_reply(0, "INFO replication", "tanist_quorum_members:1");
    cluster.await_reply(0, &format!("INCR {TAG}n"), "2");
}
