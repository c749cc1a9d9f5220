//! Tests the commands of `tanist` on a cluster.

use std::io::{Read as _, Write as _};
use std::process::Stdio;

use serde_json::Value;
use tanist_local::{Directory, Server, ports};

use crate::support::{call, cluster_topology, command, text};

/// A cluster of `tanist up`, from a topology file.
struct Cluster {
    dir: Directory,
    port: u16,
}

impl Cluster {
    fn start(lines: &str) -> Cluster {
        let cluster = Cluster { dir: Directory::new("shards").unwrap(), port: ports::free_block(8).unwrap() };
        // The file may have capitals and the line ends of Windows.
        let nodes = cluster_topology(cluster.port).replace("shards 2\n", "Shards 2\r\n");
        // The tests rely on the first roles, which a busy machine must not change.
        let patience = "node-directive cluster-silent-after 3000\nnode-directive cluster-node-timeout 3000\n";
        std::fs::write(cluster.dir.join("topology"), format!("{nodes}{patience}{lines}")).unwrap();
        cluster.expect("check topology", 0, "a cluster, 2 shards and 4 nodes, good");
        cluster.expect("up --detach --topology topology", 0, "RedisCluster(");
        cluster
    }

    /// Runs `tanist`, and checks its exit status and output. Returns the standard output.
    fn expect(&self, words: &str, status: i32, expected: &str) -> String {
        let words = words.replace("NODE", &ports::local(self.port + 1).to_string());
        let output = command().args(words.split(' ')).current_dir(&self.dir).output().unwrap();
        let all = text(&output);
        assert!(output.status.code() == Some(status) && all.contains(expected), "tanist {words}: {all}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    fn json(&self, words: &str) -> Value {
        serde_json::from_str(&self.expect(words, 0, "")).unwrap()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = command().args(["down", "--force"]).current_dir(&self.dir).output();
    }
}

#[test]
fn status_reports_each_shard_that_refuses_writes() {
    let cluster = Cluster::start("");
    cluster.expect("status --wait 60 --cluster NODE", 0, "");
    for port in [cluster.port, cluster.port + 1] {
        for (fault, cause, repair) in [
            ("CONFIG SET maxmemory 1", "OOM", "CONFIG SET maxmemory 0"),
            ("CONFIG SET min-replicas-to-write 2", "NOREPLICAS", "CONFIG SET min-replicas-to-write 0"),
            ("CLIENT PAUSE 60000 WRITE", "no reply in time", "CLIENT UNPAUSE"),
        ] {
            assert_eq!(call(port, fault), "OK");
            cluster.expect("status --cluster NODE", 1, &format!("{port} does not accept writes ({cause}"));
            assert_eq!(call(port, repair), "OK");
        }
    }
    cluster.expect("status --wait 60 --cluster NODE", 0, "");
}

#[test]
fn cluster_is_started_observed_drilled_and_started_again() {
    let cluster = Cluster::start("quorum-commit yes\n");
    assert_eq!(call(cluster.port, "SET {b}kept 1"), "OK");
    cluster.expect("status --wait 60", 0, "all nodes agree: 2 shards serve all slots");
    let status = cluster.json("status --json --wait 60 --cluster NODE");
    assert_eq!(
        (&status["groups"][1]["name"], &status["healthy"]),
        (&"slots 8192-16383".into(), &true.into())
    );
    assert_eq!(status["groups"][0]["quorum"]["witnesses"], 3);

    let watched = cluster.json("watch --json --for 1 --writers 1 --cluster NODE");
    assert!([0, 1].iter().all(|i| watched["shards"][i]["acknowledged"].as_u64() > Some(0)), "{watched}");
    for drill in ["crash --proxy --dir cluster", "planned --cluster NODE"] {
        cluster.expect("status --wait 60", 0, "");
        let run = cluster.json(&format!("drill {drill} --json --rate 50 --writers 2 --warm-up 100"))["runs"]
            [0]
        .take();
        assert!(run["old_primary"] != run["new_primary"] && run["writes"]["lost"] == 0, "{run}");
        let seen = &run["proxy"];
        let is_hidden =
            seen["acked"] != 0 && ["errors", "duplicates", "lost"].iter().all(|name| seen[name] == 0);
        assert!(is_hidden || !drill.contains("--proxy"), "{run}");
    }
    cluster.expect("drill crash --cluster NODE", 2, "crash cannot be used with --cluster");

    call(cluster.port + 3, "SHUTDOWN");
    cluster.expect(
        "status --cluster NODE",
        1,
        &format!("not healthy: 127.0.0.1:{} cannot be asked", cluster.port + 3),
    );
    cluster.expect("status", 1, "node-4 does not answer");
    cluster.expect("down", 0, "stopped");
    cluster.expect("up --detach --shards 3", 2, "holds a cluster of 2 shards");
    cluster.expect("up --detach", 0, "ready after");
    assert!([0, 2].iter().any(|i| call(cluster.port + i, "GET {b}kept") == "1"));
    assert!(
        [0, 2].iter().all(|i| call(cluster.port + i, "DBSIZE") == "1"),
        "the keys of the drills are deleted"
    );
}

#[test]
fn temporary_cluster_keeps_its_writes_when_a_primary_hangs_or_loses_its_data() {
    for fault in ["hang", "reboot"] {
        let words = ["drill", fault, "--shards", "3", "--rate", "50", "--directive", "quorum-commit yes"];
        let output = command().args(words).output().unwrap();
        let text = text(&output).replace("\n    ", " ");
        assert!(output.status.success() && text.contains("node-4 took over"), "{text}");
        assert!(text.contains("all nodes of the shard have the same"), "{text}");
    }
}

#[test]
fn shards_with_quorum_commit_keep_serving_when_all_replicas_are_removed() {
    let nodes = ["a", "a", "a", "b", "b", "b"].map(|zone| spare(zone, "yes"));
    let names = |nodes: &mut dyn Iterator<Item = &Server>| {
        nodes.map(|node| node.addr.to_string()).collect::<Vec<_>>()
    };
    let run = |words: &[&str], names: &[String]| command().args(words).args(names).output().unwrap();
    crate::support::succeeds(run(&["cluster", "create", "--yes"], &names(&mut nodes.iter())), "3 shards");
    let replicas =
        names(&mut nodes.iter().filter(|node| node.info("replication", "role").unwrap() == "slave"));
    let remove = ["cluster", "remove", "--yes", "--timeout", "60", "--cluster", &replicas[0]];
    crate::support::succeeds(run(&remove, &replicas), "3 shards serve all slots");
}

#[test]
fn remove_promotes_no_replica_with_priority_zero_and_keeps_a_primary_that_is_down() {
    let mut nodes = Vec::from(["a", "b", "c"].map(|zone| spare(zone, "no")));
    let names: Vec<String> = nodes.iter().map(|node| node.addr.to_string()).collect();
    let created = command().args(["cluster", "create", "--yes", "--replicas", "2"]).args(&names).output();
    crate::support::succeeds(created.unwrap(), "all slots");
    let is_primary = |node: &Server| node.info("replication", "role").unwrap() == "master";
    // The plan lists the replicas in the order of their ids.
    nodes.sort_by_cached_key(|node| (!is_primary(node), node.request("CLUSTER MYID").unwrap()));
    nodes[0].request("SET key 1").unwrap();
    nodes[1].request("CONFIG SET replica-priority 0").unwrap();
    let names: Vec<String> = nodes.iter().map(|node| node.addr.to_string()).collect();
    let remove =
        |i: usize| command().args(["cluster", "remove", "--yes", "--cluster", &names[1], &names[i]]).output();
    crate::support::succeeds(remove(0).unwrap(), &format!("make {} the primary", names[2]));
    assert_eq!(nodes[2].request("GET key").unwrap(), "1");
    // The command can be repeated, also for a node that is down or is named by its id.
    let id = nodes.remove(0).request("CLUSTER MYID").unwrap();
    let again = command().args(["cluster", "remove", "--cluster", &names[1], &id, &names[0]]).output();
    crate::support::succeeds(again.unwrap(), "nothing to do");

    drop(nodes.pop());
    crate::support::fails(remove(2).unwrap(), "has slots and does not reply");
    assert!(nodes[0].request("CLUSTER INFO").unwrap().contains("cluster_known_nodes:2"));
}

/// Starts an empty node in a zone.
fn spare(zone: &str, quorum_commit: &str) -> Server {
    let options = format!("--availability-zone {zone} --appendonly yes --quorum-commit {quorum_commit}");
    start_node(&options, Directory::new("spare").unwrap())
}

fn start_node(options: &str, dir: Directory) -> Server {
    let port = ports::free_block(2).unwrap();
    let options = format!("server --port {port} --cluster-enabled yes --cluster-port {} {options}", port + 1);
    let mut server = command();
    server.args(options.split(' ')).current_dir(&dir);
    Server::start(server, port, dir).unwrap()
}

#[test]
fn add_refuses_a_node_without_files_and_copies_of_one_map() {
    let cluster = Cluster::start("");
    let add = |nodes: &[&Server], refusal: &str| {
        let names: Vec<String> = nodes.iter().map(|node| node.addr.to_string()).collect();
        cluster.expect(&format!("cluster add {} --cluster NODE --yes", names.join(" ")), 2, refusal);
    };
    let first = start_node("--save 60 1", Directory::new("spare").unwrap());
    first.request("CLUSTER SAVECONFIG").unwrap();
    let image = Directory::new("spare").unwrap();
    std::fs::copy(first.dir.join("nodes.conf"), image.join("nodes.conf")).unwrap();
    let second = start_node("--save 60 1", image);
    add(&[&first, &second], "have the same node id");

    crate::support::connect(first.addr.port()).request(&["CONFIG", "SET", "save", ""]).unwrap();
    add(&[&first], "neither save points nor an append-only file");

    assert_eq!(first.request("CONFIG SET appendonly yes").unwrap(), "OK");
    cluster.expect(&format!("cluster add {} --cluster NODE --yes", first.addr), 0, "done after");
    cluster.expect(
        &format!("cluster remove {} --cluster NODE --yes", second.addr),
        2,
        "have the same node id",
    );
    assert!(first.request("CLUSTER INFO").unwrap().contains("cluster_known_nodes:5"));
}

#[test]
fn node_is_emptied_only_when_another_one_has_stored_its_keys() {
    let cluster = Cluster::start("node-directive appendonly no\nnode-directive save 3600 1\n");
    assert_eq!(call(cluster.port, "SET {b}key 1"), "OK");
    let remove = format!("cluster remove {} --cluster NODE --yes", ports::local(cluster.port + 2));
    let set_save =
        |points| crate::support::connect(cluster.port).request(&["CONFIG", "SET", "save", points]).unwrap();
    set_save("");
    cluster.expect(&remove, 2, "neither save points nor an append-only file");
    set_save("3600 1");
    cluster.expect(&remove, 0, "done after");
    assert!(call(cluster.port, "INFO persistence").contains("rdb_changes_since_last_save:0"));
}

#[test]
fn replica_stays_if_its_primary_would_refuse_writes_without_it() {
    let cluster = Cluster::start(
        "node-directive min-replicas-to-write 1\nnode-directive appendonly no\nnode-directive save 3600 1\n",
    );
    assert_eq!(call(cluster.port, "SET {b}key 0"), "OK");
    let remove = format!("cluster remove {} --cluster NODE --yes", ports::local(cluster.port + 2));
    cluster.expect(&remove, 2, "has `min-replicas-to-write 1`, and would refuse all writes");
    assert!(
        !call(cluster.port, "INFO commandstats").contains("save"),
        "the refusal comes before the snapshot"
    );
    assert_eq!(call(cluster.port, "SET {b}key 1"), "OK");
}

#[test]
fn remove_refuses_to_fill_a_shard_that_cannot_evict_its_keys() {
    let cluster = Cluster::start("");
    assert_eq!(call(cluster.port, "SETRANGE {b}large 30000000 x"), "30000001");
    let names = [0, 2].map(|i| ports::local(cluster.port + i).to_string()).join(" ");
    let remove = format!("cluster remove {names} --cluster NODE --dry-run");
    for (policy, status, text) in [
        ("noeviction", 2, "its maxmemory leaves"),
        ("volatile-lru", 2, "its maxmemory leaves"),
        ("allkeys-lru", 0, "plan:"),
    ] {
        assert_eq!(
            call(cluster.port + 1, &format!("CONFIG SET maxmemory 20mb maxmemory-policy {policy}")),
            "OK"
        );
        cluster.expect(&remove, status, text);
    }
}

#[test]
fn plan_counts_the_tables_of_small_keys() {
    let cluster = Cluster::start("node-directive repl-backlog-size 16kb\n");
    let fill = "for i = 1, 2000 do redis.call('set', KEYS[1] .. i, 'v', 'ex', 9999) end";
    let mut source = crate::support::connect(cluster.port);
    (0..100).for_each(|n| _ = source.request(&["EVAL", fill, "1", &format!("{{b}}{n}:")]).unwrap());
    let used =
        |port| crate::support::connect(port).info("memory").unwrap()["used_memory"].parse::<usize>().unwrap();
    // The keys and values have 3 MB, and need 10.
    let limit = used(cluster.port + 1) + (9 << 20);
    assert_eq!(
        call(cluster.port + 1, &format!("CONFIG SET maxmemory {limit} maxmemory-policy volatile-lru")),
        "OK"
    );
    let shift = format!("cluster move 3300 --to {} --dry-run", ports::local(cluster.port + 1));
    cluster.expect(&shift, 2, "its maxmemory leaves");
}

#[test]
fn move_stops_when_its_target_evicts_expiring_keys() {
    let cluster = Cluster::start("");
    let output = accept_plan_after(
        &format!("cluster move 3300 --to {}", ports::local(cluster.port + 1)),
        || {
            for (port, tag) in [(cluster.port, "{b}"), (cluster.port + 1, "{a}")] {
                let fill = "for i = 1, 2000 do redis.call('set', KEYS[1] .. i, string.rep('v', 1000), 'ex', 9999) end";
                crate::support::connect(port).request(&["EVAL", fill, "1", tag]).unwrap();
            }
            let mut target = crate::support::connect(cluster.port + 1);
            let limit = target.info("memory").unwrap()["used_memory"].parse::<usize>().unwrap() + 500_000;
            target
                .request_line(&format!("CONFIG SET maxmemory {limit} maxmemory-policy volatile-lru"))
                .unwrap();
        },
    );
    assert!(output.contains("has evicted"), "{output}");
}

#[test]
fn restored_ledger_takes_no_slot_from_a_shard_whose_generations_have_begun_again() {
    let [mut own, mut other] =
        [(); 2].map(|()| start_node("--appendonly no", Directory::new("ledger").unwrap()));
    let done = |words: String| {
        crate::support::succeeds(
            command().args(format!("cluster {words} --yes").split(' ')).output().unwrap(),
            "done after",
        );
    };
    done(format!("create {} {} --replicas 0", own.addr, other.addr));
    let (dir, port) = (own.dir.to_path_buf(), own.addr.port());
    let maps = [&own, &other].map(|node| std::fs::read(node.dir.join("nodes.conf")).unwrap());
    other.request("SET a live").unwrap();
    other.request("SAVE").unwrap();
    let live = std::fs::read(other.dir.join("dump.rdb")).unwrap();
    done(format!("move 15495 --to {}", own.addr));
    own.request("SET a outdated").unwrap();
    assert_eq!(
        own.info("replication", "repl_backlog_active").unwrap(),
        "0",
        "it would count towards maxmemory"
    );
    for node in [&own, &other] {
        let _ = node.request("SHUTDOWN SAVE");
        tanist_local::wait_until("the end", || std::net::TcpStream::connect(node.addr).is_err());
    }
    // Only the backup has the move now.
    std::fs::rename(dir.join("dump.rdb"), dir.join("backup")).unwrap();
    std::fs::write(other.dir.join("dump.rdb"), live).unwrap();
    [&own, &other]
        .iter()
        .zip(maps)
        .for_each(|(node, map)| std::fs::write(node.dir.join("nodes.conf"), map).unwrap());
    let restore = format!("restore backup -- --port {port} --cluster-enabled yes");
    tanist_local::wait_until("the restore", || {
        command().args(restore.split(' ')).current_dir(&dir).output().unwrap().status.success()
    });
    [&mut own, &mut other]
        .into_iter()
        .for_each(|node| node.restart(std::time::Duration::from_secs(60)).unwrap());
    tanist_local::wait_until("the cluster", || own.request("SET b 1").is_ok());
    assert!(call(port, "GET a").contains("MOVED"));
    assert_eq!(own.info("replication", "repl_backlog_active").unwrap(), "0");
    // A crash before the next snapshot brings the backup back.
    let _ = own.request("SHUTDOWN NOSAVE");
    tanist_local::wait_until("the end", || std::net::TcpStream::connect(own.addr).is_err());
    std::fs::copy(dir.join("backup"), dir.join("dump.rdb")).unwrap();
    own.restart(std::time::Duration::from_secs(60)).unwrap();
    tanist_local::wait_until("the cluster", || own.request("SET b 1").is_ok());
    assert!(call(port, "GET a").contains("MOVED"));
}

#[test]
fn restored_data_replaces_the_former_snapshots_at_once() {
    let cluster = Cluster::start("node-directive appendonly no\nnode-directive save 3600 1\n");
    assert_eq!(["SET {b}key 1", "TANIST RESTORE"].map(|line| call(cluster.port, line)), ["OK", "OK"]);
    for port in [cluster.port, cluster.port + 2] {
        tanist_local::wait_until("a snapshot", || !call(port, "INFO persistence").contains("rdb_saves:0"));
    }
}

#[test]
fn restore_keeps_the_slots_that_its_backup_lacks() {
    for appendonly in ["no", "yes"] {
        let options = format!("--appendonly {appendonly}");
        let [mut own, other] = [(); 2].map(|()| start_node(&options, Directory::new("restore").unwrap()));
        let run = |words: String| command().args(words.split(' ')).output().unwrap();
        let done =
            |words: String| crate::support::succeeds(run(format!("cluster {words} --yes")), "done after");
        done(format!("create {} {} --replicas 0", own.addr, other.addr));
        // The keys are in the slots 3300 and 15495.
        let (dir, port, address) = (own.dir.to_path_buf(), own.addr.port(), own.addr);
        own.request("SET b saved").unwrap();
        other.request("SET a live").unwrap();
        own.request("SAVE").unwrap();
        let backup = if appendonly == "yes" { "copy " } else { "copy/dump.rdb " };
        let files = if appendonly == "yes" { "appendonlydir/." } else { "dump.rdb" };
        let copy = |dir: &std::path::Path, from: &str, to: &str| {
            assert!(
                std::process::Command::new("cp")
                    .args(["-r", from, to])
                    .current_dir(dir)
                    .status()
                    .unwrap()
                    .success()
            );
        };
        std::fs::create_dir(dir.join("copy")).unwrap();
        copy(&dir, files, "copy");
        copy(&dir, "nodes.conf", "copy");
        done(format!("move 15000-15500,16000 --to {address}"));
        own.request("SET b mistake").unwrap();
        let restore = |words: &str| {
            let node = format!("-- --port {port} --cluster-enabled yes {options}");
            command().args(format!("restore {words}{node}").split(' ')).current_dir(&dir).output().unwrap()
        };
        let stop = || {
            let _ = crate::support::connect(port).request(&["SHUTDOWN", "SAVE"]);
            tanist_local::wait_until("the end", || !text(&restore("absent.rdb ")).contains("running"));
        };

        stop();
        // The other node corrects an outdated map.
        copy(&dir, "nodes.conf", "present");
        for map in ["copy/nodes.conf", "present"] {
            copy(&dir, map, "nodes.conf");
            crate::support::fails(restore(backup), "`tanist cluster move 15000-15500,16000 --to");
        }
        crate::support::succeeds(restore(""), "Now start");
        own.restart(std::time::Duration::from_secs(60)).unwrap();
        done(format!("move 15000-15500,16000 --to {}", other.addr));
        stop();
        crate::support::succeeds(restore(backup), "Now start");
        own.restart(std::time::Duration::from_secs(60)).unwrap();
        tanist_local::wait_until("the backup", || own.call("GET b").is_ok_and(|value| value == "saved"));
        tanist_local::wait_until("the other key", || other.call("GET a").is_ok_and(|value| value == "live"));

        done(format!("move 15495 --to {address}"));
        stop();
        crate::support::succeeds(restore(&format!("{backup}--ignore-slots ")), "Now start");
    }
}

#[test]
fn removed_shard_passes_on_its_own_functions() {
    let cluster = Cluster::start("");
    let code = "#!lua name=lib\nredis.register_function('f', function() return 7 end)";
    crate::support::connect(cluster.port).request(&["FUNCTION", "LOAD", code]).unwrap();
    let names = [0, 2].map(|i| ports::local(cluster.port + i).to_string()).join(" ");
    let remove = format!("cluster remove {names} --cluster NODE --yes");
    crate::support::connect(cluster.port + 1)
        .request(&["FUNCTION", "LOAD", &code.replace('7', "6")])
        .unwrap();
    cluster.expect(&remove, 2, "has this code of the library lib");
    assert_eq!(call(cluster.port + 1, "FUNCTION DELETE lib"), "OK");
    cluster.expect(&remove, 0, "done after");
    assert_eq!(call(cluster.port + 1, "FCALL f 1 {b}key"), "7");
}

#[test]
fn files_of_replicas_count_if_their_primaries_have_none() {
    let cluster = Cluster::start("node-directive appendonly no\nnode-directive save 3600 1\n");
    let bare = start_node("--appendonly no", Directory::new("bare").unwrap());
    for port in [cluster.port, cluster.port + 1, bare.addr.port()] {
        crate::support::connect(port).request(&["CONFIG", "SET", "save", ""]).unwrap();
    }
    cluster.expect(
        &format!("cluster add {} --cluster NODE --dry-run", bare.addr),
        2,
        "neither save points nor",
    );
    assert_eq!(call(cluster.port, "SETRANGE {b}large 3000000 x"), "3000001");
    let shift = format!("cluster move 3300 --to {}", ports::local(cluster.port + 1));
    cluster.expect(&format!("{shift} --yes"), 0, "are on no disk until");
    tanist_local::wait_until("a snapshot", || {
        !call(cluster.port + 3, "INFO persistence").contains("rdb_saves:0")
    });
    crate::support::connect(cluster.port + 2).request(&["CONFIG", "SET", "save", ""]).unwrap();
    let back = format!("cluster move 3300 --to {} --dry-run", ports::local(cluster.port));
    cluster.expect(&back, 0, "neither save points nor");
}

#[test]
fn plan_has_no_warning_if_the_source_keeps_the_keys_until_a_snapshot() {
    let cluster = Cluster::start("node-directive appendonly no\nnode-directive save 3600 1\n");
    assert_eq!(call(cluster.port, "SETRANGE {b}large 3000000 x"), "3000001");
    let names = [0, 2].map(|i| ports::local(cluster.port + i).to_string()).join(" ");
    let words = format!("cluster remove {names} --cluster {} --dry-run", ports::local(cluster.port + 1));
    let plan = text(&command().args(words.split(' ')).output().unwrap());
    assert!(plan.contains("plan:") && !plan.contains("are on no disk until"), "{plan}");
}

#[test]
fn primary_stays_if_its_successor_would_evict_keys() {
    let cluster = Cluster::start("");
    assert_eq!(call(cluster.port, "SETRANGE {b}large 30000000 x"), "30000001");
    cluster.expect("status --wait 60", 0, "");
    tanist_local::wait_until("the copy", || call(cluster.port + 2, "DBSIZE") == "1");
    let remove = format!("cluster remove {} --cluster NODE --dry-run", ports::local(cluster.port));
    for (limit, status, text) in [("20mb", 2, "would evict keys"), ("200mb", 0, "plan:")] {
        let limits = format!("CONFIG SET maxmemory {limit} maxmemory-policy volatile-lru");
        assert_eq!(call(cluster.port + 2, &limits), "OK");
        cluster.expect(&remove, status, text);
    }
}

#[test]
fn replica_that_does_not_reply_stays_while_the_other_one_is_outdated() {
    let start = |_| start_node("--cluster-node-timeout 500", Directory::new("spare").unwrap());
    let mut nodes = Vec::from([0; 3].map(start));
    let names = |nodes: &[Server]| nodes.iter().map(|node| node.addr.to_string()).collect::<Vec<_>>();
    let created = command()
        .args(["cluster", "create", "--yes", "--replicas", "2", "--quorum-commit=no"])
        .args(names(&nodes))
        .output();
    crate::support::succeeds(created.unwrap(), "all slots");
    nodes.sort_by_cached_key(|node| node.info("replication", "role").unwrap() != "master");
    let names = names(&nodes);
    nodes[1].request("CONFIG SET masteruser absent masterauth wrong").unwrap();
    nodes[1].request("CLIENT KILL TYPE master").unwrap();
    nodes[0].request("SET key 1").unwrap();
    drop(nodes.pop());
    tanist_local::wait_until("a suspicion", || nodes[0].request("CLUSTER NODES").unwrap().contains("fail"));
    let remove = |leaving| {
        command().args(["cluster", "remove", "--yes", "--cluster", &names[0]]).args(leaving).output()
    };
    crate::support::fails(remove(&names[2..]).unwrap(), "could be elected with less data");
    crate::support::succeeds(remove(&names[1..]).unwrap(), "one shard serves all slots");
    assert_eq!(nodes[0].request("GET key").unwrap(), "1");
}

#[test]
fn cluster_grows_is_balanced_and_shrinks_with_all_its_keys_and_functions() {
    let cluster = Cluster::start("quorum-commit yes\n");
    let mut first = crate::support::connect(cluster.port);
    first
        .request(&[
            "FUNCTION",
            "LOAD",
            "#!lua name=lib\nredis.register_function('f', function() return 7 end)",
        ])
        .unwrap();
    let keys = (0..2000).filter(|i| first.request_line(&format!("SET key:{i} {i}")).is_ok()).count();
    let count = |ports: &[u16]| {
        ports.iter().map(|port| call(*port, "DBSIZE").parse::<usize>().unwrap()).sum::<usize>()
    };

    let (spares, odd) = (["a", "b"].map(|zone| spare(zone, "yes")), spare("a", "no"));
    let (names, new) = (format!("{} {}", spares[0].addr, spares[1].addr), spares[0].addr.port());
    cluster.expect(
        &format!("cluster add {} --cluster NODE --yes", odd.addr),
        2,
        "the same value of quorum-commit",
    );
    cluster.expect(&format!("cluster add {names} --cluster NODE --replicas 0"), 2, "would have no replica");
    for spare in &spares {
        let own = "#!lua name=old\nredis.register_function('f', function() return 6 end)";
        crate::support::connect(spare.addr.port()).request(&["FUNCTION", "LOAD", own]).unwrap();
    }
    let add = format!("cluster add {names} --cluster NODE --by slots");
    cluster.expect(&add, 1, "nothing was changed");
    cluster.expect(
        &format!("{add} --dry-run"),
        0,
        &format!("{} (a), {} (b): 5460 slots", spares[0].addr, spares[1].addr),
    );
    assert!(call(new, "CLUSTER INFO").contains("cluster_known_nodes:1"));
    // The replica, and then the primary, would lose the only copy of a library.
    for spare in spares.iter().rev() {
        cluster.expect(
            &format!("{add} --yes"),
            2,
            &format!("only {} has this code of the library old", spare.addr),
        );
        assert_eq!(spare.request("FUNCTION DELETE old").unwrap(), "OK");
    }
    cluster.expect(&format!("{add} --yes"), 0, "3 shards serve all slots");
    cluster.expect(&format!("{add} --yes"), 0, "nothing to do");
    assert_eq!((count(&[cluster.port, cluster.port + 1, new]), &*call(new, "FCALL f 0")), (keys, "7"));

    cluster.expect("cluster rebalance --cluster NODE --by keys --yes", 0, "done after");
    assert!([cluster.port, cluster.port + 1, new].iter().all(|port| count(&[*port]).abs_diff(keys / 3) < 10));
    cluster.expect("cluster rebalance --cluster NODE --by load", 2, "cluster-slot-stats-enabled");

    // The shard remains without its primary, and then leaves with its last node.
    for node in &spares {
        cluster.expect(&format!("cluster remove {0} --cluster {0} --yes", node.addr), 0, "done after");
        assert!(node.request("CLUSTER INFO").unwrap().contains("cluster_known_nodes:1"));
        assert_eq!(count(&[node.addr.port()]), 0);
    }
    cluster.expect(&format!("cluster remove {names} --cluster NODE"), 0, "is not in this cluster");
    assert_eq!(count(&[cluster.port, cluster.port + 1]), keys);
}

#[test]
fn replica_that_cannot_connect_is_removed_and_the_cluster_starts_again_without_it() {
    let cluster = Cluster::start("");
    let replica = cluster.port + 2;
    assert_eq!(call(replica, "CONFIG SET masteruser absent masterauth wrong"), "OK");
    assert_eq!(call(replica, "CLIENT KILL TYPE master"), "1");
    cluster.expect(
        &format!("cluster remove {} --cluster NODE --yes", ports::local(replica)),
        0,
        "done after",
    );
    cluster.expect("down", 0, "stopped");
    cluster.expect("up --detach", 0, "ready after");
}

#[test]
fn node_that_was_reset_and_reused_is_reported_and_does_not_link_its_clusters() {
    let (first, second) = (Cluster::start(""), Cluster::start(""));
    let (kept, reset) = (first.port + 2, first.port + 3);
    assert_eq!(call(reset, "CLUSTER RESET"), "OK");
    let entry = ports::local(first.port).to_string();
    tanist_local::wait_until("the note", || {
        text(&command().args(["status", "--cluster", &entry]).output().unwrap()).contains("was reset")
    });
    second.expect(&format!("cluster add {} --cluster NODE --yes", ports::local(reset)), 0, "done after");
    second.expect(
        &format!("cluster remove {} --cluster NODE --yes", ports::local(kept)),
        0,
        "is not in this cluster",
    );
    assert!(call(kept, "INFO replication").contains("role:slave"));
}

/// Runs `tanist`, and accepts its plan after `meanwhile`. Returns what it prints from then on.
fn accept_plan_after(words: &str, meanwhile: impl FnOnce()) -> String {
    let mut tanist = command();
    tanist.args(words.split(' ')).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = tanist.spawn().unwrap();
    child.stdout.as_mut().unwrap().read_exact(&mut [0; 5]).unwrap();
    meanwhile();
    child.stdin.take().unwrap().write_all(b"y\n").unwrap();
    text(&child.wait_with_output().unwrap())
}

#[test]
fn node_that_was_reset_since_the_plan_is_not_taken_for_the_cluster() {
    let cluster = Cluster::start("");
    let (leaving, asked) = (cluster.port + 2, cluster.port + 3);
    assert_eq!(call(cluster.port, "SET {b}key 1"), "OK");
    let remove =
        format!("cluster remove {} --cluster {} --timeout 2", ports::local(leaving), ports::local(asked));
    let output = accept_plan_after(&remove, || assert_eq!(call(asked, "CLUSTER RESET HARD"), "OK"));
    assert!(output.contains("has another id"), "{output}");
    assert_eq!(call(leaving, "DBSIZE"), "1");
}

#[test]
fn migrate_deletes_nothing_if_only_some_of_its_nodes_are_in_a_cluster() {
    let (old, live, new) = (Cluster::start(""), Cluster::start(""), spare("a", "no"));
    assert_eq!(call(live.port, "SET {b}key 1"), "OK");
    let migrate =
        format!("cluster migrate {} NODE --from {} --discard-data --yes", new.addr, ports::local(old.port));
    live.expect(&migrate, 2, &format!("is in a cluster with slots, but {} is not", new.addr));
    assert_eq!(call(live.port, "DBSIZE"), "1");
}

#[test]
fn cluster_is_created_and_wait_ends_only_when_it_has_no_other_nodes() {
    let spares = ["a", "a", "b", "b"].map(|zone| spare(zone, "no"));
    let names = spares.each_ref().map(|node| format!("localhost:{}", node.addr.port()));
    let wait = |count: usize| {
        let variables = [("TANIST_NODES", &*names[..count].join(" ")), ("TANIST_SHARDS", "1")];
        command().args(["cluster", "wait", "--timeout", "0"]).envs(variables).output().unwrap()
    };
    crate::support::fails(wait(4), "no described node reports a cluster");
    let create = || command().args(["cluster", "create", "--yes"]).args(&names).output().unwrap();
    let created = create();
    assert_eq!(text(&created).lines().filter(|line| line.contains("(a)") && line.contains("(b)")).count(), 2);
    crate::support::succeeds(created, "2 shards serve all slots");
    crate::support::succeeds(create(), "nothing to do");
    crate::support::succeeds(wait(4), "no other nodes");
    for node in &spares {
        node.request("CONFIG SET cluster-announce-hostname localhost").unwrap();
    }
    let is_named = || spares[0].request("CLUSTER NODES").unwrap().matches(",localhost").count() == 4;
    tanist_local::wait_until("the names", is_named);
    crate::support::fails(wait(1), "is still in the cluster");
}
