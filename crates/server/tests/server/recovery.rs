//! The procedures with which operators of Redis Cluster stop, repair and protect a cluster.

use std::os::unix::fs::PermissionsExt;
use std::thread::sleep;
use std::time::Duration;

use tanist_client::{Client, flat};
use tanist_local::process::Signal;
use tanist_local::{TIMEOUT, ports};

use super::shards::Cluster;
use super::{directory, wait_until};

fn on_all(cluster: &Cluster, line: &str) {
    (0..cluster.nodes.len()).for_each(|i| assert_eq!(cluster.call(i, line), "OK"));
}

fn stop(cluster: &mut Cluster, i: usize, options: &str) {
    cluster.call(i, &format!("SHUTDOWN {options}"));
    cluster.nodes[i].process.wait().unwrap();
}

#[test]
fn takeover_serves_all_keys_after_the_site_of_the_primaries_has_fallen_silent() {
    let cluster = Cluster::start("--cluster-replica-no-failover yes --cluster-ping-interval 500");
    (0..3).for_each(|i| _ = cluster.nodes[i].process.signal(Signal::STOP));
    (3..6).for_each(|i| _ = cluster.call(i, "CONFIG SET cluster-node-timeout 2000"));
    for i in 3..6 {
        wait_until("the site is suspected", || {
            cluster.call(i, "CLUSTER NODES").matches(",fail").count() >= 3
        });
        wait_until("the takeover", || {
            cluster.call(i, "ROLE").starts_with("master")
                || cluster.call(i, "CLUSTER FAILOVER TAKEOVER").is_empty()
        });
    }
    (3..6).for_each(|i| cluster.await_reply(i, "CLUSTER INFO", "cluster_state:ok"));
    cluster.await_counter(3, "1");
}

/// Returns a cluster whose first shard has the nodes 0, 3 and 6, and no witnesses.
fn with_shard_of_three() -> Cluster {
    let mut cluster = Cluster::start("--cluster-ping-interval 500");
    cluster.nodes.push(cluster.spawn(6, directory("shards")));
    cluster.meet(6);
    cluster.await_reply(6, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID")), "OK");
    cluster.await_reply(3, "PUBSUB NUMSUB __tanist__:state", "state 3");
    cluster
}

#[test]
fn last_node_of_three_takes_over_by_the_reports_of_the_other_shards() {
    let mut cluster = with_shard_of_three();
    [6, 0].into_iter().for_each(|i| cluster.kill(i));
    cluster.await_reply(1, "CLUSTER SHARDS", "health fail");
    (1..6).for_each(|i| _ = cluster.call(i, "CONFIG SET cluster-node-timeout 6000"));
    cluster.await_counter(3, "1");
}

#[test]
fn primary_keeps_its_majority_while_replicas_are_replaced_and_not_forgotten() {
    let mut cluster = Cluster::start("--quorum-commit yes --cluster-ping-interval 500");
    for (new, lost) in [(6, 3), (7, 6), (8, 7)] {
        cluster.nodes.push(cluster.spawn(new, directory("shards")));
        cluster.meet(new);
        cluster.await_reply(new, &format!("CLUSTER REPLICATE {}", cluster.call(0, "CLUSTER MYID")), "OK");
        wait_until("all three members are online", || {
            let info = cluster.call(0, "INFO replication");
            let members: Vec<_> =
                info.split_whitespace().filter(|line| line.starts_with("tanist_member")).collect();
            members.len() == 3 && !members.concat().contains("lost")
        });
        cluster.call(0, "CONFIG SET cluster-node-timeout 5000");
        cluster.kill(lost);
        wait_until("the primary suspects it", || {
            cluster.call(0, "CLUSTER NODES").matches(",fail").count() >= new - 5
        });
        cluster.await_counter(0, "1");
    }
}

#[test]
fn last_node_of_three_stays_a_replica_if_it_had_lost_its_primary_long_before() {
    let mut cluster = with_shard_of_three();
    assert_eq!(cluster.call_all(3, &["CONFIG SET masterauth wrong", "CLIENT KILL TYPE master"]), "1");
    sleep(Duration::from_secs(12));
    [6, 0].into_iter().for_each(|i| cluster.kill(i));
    (1..6).for_each(|i| _ = cluster.call(i, "CONFIG SET cluster-node-timeout 2000"));
    cluster.await_reply(3, "CLUSTER NODES", "master,fail ");
    sleep(Duration::from_secs(3));
    assert!(cluster.call(3, "ROLE").starts_with("slave"));
}

#[test]
fn primary_that_has_saved_at_its_exit_starts_without_its_replica() {
    let mut cluster = Cluster::start("");
    [3, 0].into_iter().for_each(|i| stop(&mut cluster, i, "SAVE"));
    cluster.restart(0);
    cluster.await_counter(0, "1");
}

#[test]
fn shutdown_failover_promotes_a_replica_that_waits_for_requests_after_a_running_script() {
    let mut cluster = Cluster::start(
        "--cluster-replica-no-failover yes --busy-reply-threshold 60000 --shutdown-timeout 60 --shutdown-on-sigterm failover",
    );
    let mut client = cluster.connect(0);
    let script = "redis.log(3, 'begun') local last = os.clock() + 1 while os.clock() < last do end return redis.call('incr', KEYS[1])";
    std::thread::scope(|scope| {
        scope.spawn(|| client.0.call(&["EVAL", script, "1", "{b}n"]));
        wait_until("the script", || cluster.nodes[0].process.log().contains("begun"));
        cluster.nodes[0].process.signal(Signal::TERM);
    });
    cluster.nodes[0].process.wait().unwrap();
    cluster.await_counter(3, "2");
}

#[test]
fn only_shutdown_failover_promotes_a_replica_that_waits_for_requests_beside_a_frozen_one() {
    for (timeout, options, role) in [(0, "NOSAVE FAILOVER", "role:master"), (10, "NOSAVE", "role:slave")] {
        let mut cluster = with_shard_of_three();
        assert_eq!(cluster.call(3, "CONFIG SET cluster-replica-no-failover yes"), "OK");
        assert_eq!(cluster.call(0, &format!("CONFIG SET shutdown-timeout {timeout}")), "OK");
        [0, 6].into_iter().for_each(|i| cluster.await_reply(i, "CLUSTER NODES", "nofailover"));
        cluster.await_reply(0, "WAIT 2 100", "2");
        cluster.nodes[6].process.signal(Signal::STOP);
        stop(&mut cluster, 0, options);
        assert!(cluster.call(3, "INFO replication").contains(role), "{options}");
    }
}

#[test]
fn bus_follows_the_passwords_of_the_users() {
    let mut cluster = Cluster::start("");
    on_all(&cluster, "ACL SETUSER default >secret >new");
    cluster.nodes.push(cluster.spawn(6, directory("shards")));
    cluster.meet(6);
    wait_until("the refusal", || cluster.nodes[0].process.log().contains("share no password"));
    assert!(cluster.call(0, "CLUSTER INFO").contains("cluster_known_nodes:6"));

    (0..6).for_each(|i| _ = cluster.call(i, "CONFIG SET masterauth secret"));
    assert_eq!(cluster.call_all(6, &["CONFIG SET masterauth new", "ACL SETUSER default >secret >new"]), "OK");
    cluster.await_reply(6, "CLUSTER INFO", "cluster_known_nodes:7");
}

#[test]
fn other_client_cannot_pose_as_a_member_that_shares_a_password() {
    let mut cluster = Cluster::start("");
    let ports = [0, 1, 5].map(|i| cluster.port_of(i) + 1);
    let bus = |i: usize| {
        let mut link = Client::connect(ports::local(ports[i]), TIMEOUT).unwrap();
        let challenge = flat(&link.read().unwrap());
        (link, challenge)
    };
    let hello = bus(1).1.replace("CHALLENGE", "HELLO") + " votes";
    let reply = || bus(0).0.call_line(&hello).unwrap_or_default();
    assert!(reply().starts_with("WELCOME"));
    on_all(&cluster, "ACL SETUSER default >secret");
    wait_until("the refusal", || reply().contains("share no password"));

    // A member whose administrator has another password stays in the cluster.
    assert_eq!(cluster.call(1, "ACL SETUSER default resetpass >other"), "OK");
    wait_until("the exception", || reply().starts_with("WELCOME"));
    assert_eq!(
        cluster.call_all(1, &["AUTH other", "CONFIG SET cluster-announce-hostname changed.test"]),
        "OK"
    );
    cluster.await_reply(0, "CLUSTER NODES", "changed.test");

    // One that is down lends its id to no program.
    let hello = bus(2).1.replace("CHALLENGE", "HELLO") + " votes";
    stop(&mut cluster, 5, "NOSAVE");
    cluster.await_reply(0, "CLUSTER NODES", "disconnected");
    for _ in 0..10 {
        std::thread::sleep(std::time::Duration::from_millis(100));
        assert!(bus(0).0.call_line(&hello).unwrap().contains("share no password"));
    }

    // It returns without a password at another address only with the consent of an administrator.
    cluster.nodes[5] = cluster.spawn(6, cluster.nodes[5].dir.clone());
    let port = cluster.port_of(6);
    assert_eq!(cluster.call(0, &format!("CLUSTER MEET 127.0.0.1 {port} {}", port + 1)), "OK");
    cluster.await_reply(2, "CLUSTER NODES", &format!(":{port}@"));
}

#[test]
fn replica_publishes_to_its_shard_and_keeps_its_files_private() {
    let cluster = Cluster::start("");
    let mut subscriber = cluster.connect(0);
    subscriber.command("SSUBSCRIBE {b}");
    assert_eq!(cluster.call(3, "SPUBLISH {b} hello"), "0");
    assert_eq!(subscriber.0.read().unwrap().as_items().unwrap()[2].as_str(), Some("hello"));

    cluster.await_reply(3, "SAVE", "OK");
    let snapshot = cluster.nodes[3].dir.join("dump.rdb");
    for entry in std::fs::read_dir(&cluster.nodes[3].dir).unwrap().flatten() {
        let has_data = entry.path().extension().is_some_and(|end| end == "rdb" || end == "state");
        assert!(!has_data || entry.metadata().unwrap().permissions().mode() & 0o777 == 0o600, "{entry:?}");
    }
    std::fs::set_permissions(&snapshot, PermissionsExt::from_mode(0o644)).unwrap();
    cluster.await_reply(3, "SAVE", "OK");
    assert_eq!(snapshot.metadata().unwrap().permissions().mode() & 0o777, 0o640);
}
