//! Output that waits for a majority or a disk, as clients and replicas see it on their connections.

use std::sync::atomic::{AtomicBool, Ordering};

use tanist_client::Client;
use tanist_local::process::Signal;

use super::Group;

/// Three members, of which only the primary runs. It does not notice that, so it accepts writes and holds their replies.
fn without_majority(name: &str, directives: &str, prepare: impl FnOnce(&Group)) -> Group {
    let group = Group::new(name, 3, &format!("quorum-commit yes\nsave \"\"\n{directives}"));
    group.set(&[0, 1, 2], "ready", "1");
    prepare(&group);
    for replica in [1, 2] {
        group.signal(replica, Signal::STOP);
    }
    group
}

fn send(client: &mut Client, words: &[&str]) {
    client.queue(&words.iter().map(|word| word.as_bytes()).collect::<Vec<_>>());
    client.flush().unwrap();
}

fn subscribe(group: &Group, channel: &str) -> Client {
    let mut listener = group.connect(0);
    listener.call(&["SUBSCRIBE", channel]).unwrap();
    listener
}

fn await_calls(group: &Group, command: &str, calls: u32) {
    let line = format!("cmdstat_{command}:calls={calls},");
    group.wait_until(&line, || group.call(0, "INFO commandstats").contains(&line));
}

#[test]
fn messages_and_events_of_a_long_script_do_not_leave_before_its_commit() {
    let mut listeners = Vec::new();
    let group = without_majority("script", "notify-keyspace-events E$", |group| {
        listeners = vec![subscribe(group, "orders"), subscribe(group, "__keyevent@0__:set")];
    });
    let script = "redis.call('SET', 'order', 1) redis.call('PUBLISH', 'orders', 'stored') \
                  for i = 1, 50000 do redis.call('EXISTS', 'x') end";
    let mut writer = group.connect(0);
    send(&mut writer, &["EVAL", script, "0"]);
    await_calls(&group, "eval", 1);
    group.signal(0, Signal::KILL);
    for mut client in listeners.into_iter().chain([writer]) {
        let received = client.read();
        assert!(received.is_err(), "{received:?}");
    }
}

#[test]
fn held_messages_count_for_the_output_limit() {
    let mut listener = None;
    let group = without_majority("limit", "client-output-buffer-limit pubsub 100kb 0 0", |group| {
        listener = Some(subscribe(group, "news"));
    });
    let mut writer = group.connect(0);
    for _ in 0..4 {
        send(&mut writer, &["PUBLISH", "news", &"x".repeat(50_000)]);
    }
    group.wait_until("the subscriber is closed", || {
        group.call(0, "INFO stats").contains("client_output_buffer_limit_disconnections:1")
    });
}

#[test]
fn held_replies_and_messages_evict_nothing() {
    let (mut listeners, text) = (Vec::new(), "x".repeat(1_000_000));
    let group = without_majority(
        "evict",
        "maxmemory 30mb\nmaxmemory-clients 10mb\nmaxmemory-policy allkeys-lru",
        |group| {
            listeners = (0..40).map(|_| subscribe(group, "news")).collect();
        },
    );
    let mut writer = group.connect(0);
    send(&mut writer, &["SET", "large", &text]);
    send(&mut writer, &["PUBLISH", "news", &text]);
    await_calls(&group, "publish", 1);
    let mut readers: Vec<_> = (0..8).map(|_| group.connect(0)).collect();
    readers.iter_mut().for_each(|reader| send(reader, &["GET", "large"]));
    std::thread::sleep(std::time::Duration::from_millis(200));
    for replica in [1, 2] {
        group.signal(replica, Signal::CONT);
    }
    for mut client in listeners.into_iter().chain(readers) {
        client.read().unwrap();
    }
    assert_eq!(group.connect(0).info("stats").unwrap()["evicted_keys"], "0");
}

#[test]
fn transactions_of_clients_that_have_left_evict_nothing() {
    let group = without_majority("left", "maxmemory 30mb\nmaxmemory-policy allkeys-lru", |_| {});
    let text = "x".repeat(2_000_000);
    for calls in 1..=16 {
        let mut client = group.connect(0);
        for command in [&["INCR", "n"][..], &["MULTI"], &["SET", "large", &text]] {
            send(&mut client, command);
        }
        await_calls(&group, "multi", calls);
    }
    assert_eq!(group.connect(0).info("stats").unwrap()["evicted_keys"], "0");
}

#[test]
fn end_of_quorum_commit_does_not_acknowledge_a_held_write() {
    let group = without_majority("weaker", "", |_| {});
    let mut writer = group.connect(0);
    send(&mut writer, &["INCR", "n"]);
    await_calls(&group, "incr", 1);
    assert_eq!(group.call(0, "CONFIG SET quorum-commit no"), "OK");
    let reply = writer.read();
    assert!(reply.is_err(), "{reply:?}");
}

#[test]
fn concurrent_changes_of_the_configuration_both_take_effect() {
    let group = Group::new("changes", 1, "appendonly yes\nmaxclients 100");
    let (mut one, mut other) = (group.connect(0), group.connect(0));
    group.signal(0, Signal::STOP);
    send(&mut one, &["CONFIG", "SET", "maxclients", "200"]);
    send(&mut other, &["CONFIG", "SET", "appendfsync", "always"]);
    group.signal(0, Signal::CONT);
    assert!(one.read().unwrap().is_ok() && other.read().unwrap().is_ok());
    let now = tanist_client::fields(&one.call(&["CONFIG", "GET", "maxclients", "appendfsync"]).unwrap());
    assert_eq!([&now["maxclients"], &now["appendfsync"]], ["200", "always"]);
}

#[test]
fn replica_continues_at_its_first_attempt_while_replies_wait_for_the_disk() {
    let group = Group::new("continue", 2, "appendonly yes\nappendfsync always");
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..4 {
            let (mut writer, is_done) = (group.connect(0), &is_done);
            scope.spawn(move || {
                for _ in (0..100_000).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                    writer.call(&["INCR", "n"]).unwrap();
                }
            });
        }
        let count = |i| group.call(i, "GET n").parse::<u64>().unwrap_or_default();
        for _ in 0..3 {
            assert_eq!(group.call(0, "CLIENT KILL TYPE replica"), "1");
            let written = count(0);
            group.wait_until("the replica continues", || count(1) > written);
        }
        is_done.store(true, Ordering::Relaxed);
    });
    assert_eq!(group.connect(0).info("stats").unwrap()["sync_partial_ok"], "3");
}

#[test]
fn failover_before_the_first_write_promotes_the_replica() {
    let group = Group::new("first", 2, "repl-ping-replica-period 600");
    assert_eq!(group.call(0, "FAILOVER"), "OK");
    group.await_primary(1, 2);
    group.set(&[1, 0], "k", "v");
}
