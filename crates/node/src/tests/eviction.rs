//! Eviction at `maxmemory`.

use super::*;

const OOM: &str = "-OOM command not allowed when used memory > 'maxmemory'.";
/// Number of keys with [`VALUE`] bytes that fit into `maxmemory`.
const FIT: usize = 18;
const VALUE: usize = 10_000;

fn world(policy: &str) -> (World, SessionId) {
    World::configured(&[("maxmemory", "200kb"), ("maxmemory-policy", policy), ("maxmemory-samples", "64")])
        .with_client()
}

fn set(w: &mut World, c: SessionId, key: &str) -> String {
    w.run(c, &format!("SET {key} {}", "x".repeat(VALUE)))
}

/// Returns the indexes of the keys that still exist.
fn remaining(w: &mut World, c: SessionId, keys: &[String]) -> Vec<usize> {
    (0..keys.len()).filter(|&i| w.run(c, &format!("EXISTS {}", keys[i])) == ":1").collect()
}

fn key_names(count: usize) -> Vec<String> {
    (0..count).map(|i| format!("k{i}")).collect()
}

/// Fills the memory, runs the commands of `touch` for each key, then sets half as many new keys. Returns the
/// indexes of the first keys that remain.
fn fill(policy: &str, touch: impl Fn(usize) -> Vec<String>) -> Vec<usize> {
    let (mut w, c) = world(policy);
    let keys = key_names(FIT);
    for key in &keys {
        assert_eq!(set(&mut w, c, key), "OK");
    }
    w.advance_ms(10_000);
    for i in 0..FIT {
        for line in touch(i) {
            w.run(c, &line);
        }
    }
    w.advance_ms(10_000);
    for i in 0..FIT / 2 {
        assert_eq!(set(&mut w, c, &format!("new{i}")), "OK", "{policy}");
    }
    remaining(&mut w, c, &keys)
}

fn odd_indexes() -> Vec<usize> {
    (0..FIT).filter(|i| i % 2 == 1).collect()
}

#[test]
fn lru_keeps_recently_used_keys() {
    let used = |i: usize| if i % 2 == 1 { vec![format!("GET k{i}")] } else { vec![] };
    let remaining = fill("allkeys-lru", used);
    assert!(odd_indexes().iter().all(|i| remaining.contains(i)), "{remaining:?}");
    assert!(remaining.len() < FIT);
}

#[test]
fn lrm_keeps_recently_changed_keys_and_ignores_reads() {
    let used = |i: usize| vec![if i % 2 == 1 { format!("SETRANGE k{i} 0 y") } else { format!("GET k{i}") }];
    let remaining = fill("allkeys-lrm", used);
    assert!(odd_indexes().iter().all(|i| remaining.contains(i)), "{remaining:?}");
    assert!(remaining.len() < FIT);
}

#[test]
fn lfu_keeps_frequently_used_keys() {
    let used = |i: usize| vec![format!("GET k{i}"); if i % 2 == 1 { 200 } else { 0 }];
    let remaining = fill("allkeys-lfu", used);
    assert!(odd_indexes().iter().all(|i| remaining.contains(i)), "{remaining:?}");
    assert!(remaining.len() < FIT);
}

#[test]
fn volatile_policies_keep_keys_without_ttl() {
    for policy in ["volatile-lru", "volatile-lrm", "volatile-lfu", "volatile-random", "volatile-ttl"] {
        let remaining =
            fill(policy, |i| if i % 2 == 0 { vec![format!("EXPIRE k{i} {}", 1000 + i)] } else { vec![] });
        assert!(odd_indexes().iter().all(|i| remaining.contains(i)), "{policy}: {remaining:?}");
        assert!(remaining.len() < FIT, "{policy}");
    }
}

#[test]
fn volatile_ttl_evicts_shortest_ttl_first() {
    let remaining = fill("volatile-ttl", |i| vec![format!("EXPIRE k{i} {}", 1000 + i)]);
    let evicted = FIT - remaining.len();
    assert!(evicted > 0 && remaining == (evicted..FIT).collect::<Vec<_>>(), "{remaining:?}");
}

#[test]
fn allkeys_random_evicts_from_every_database() {
    let (mut w, c) = world("allkeys-random");
    for db in [0, 3] {
        w.run(c, &format!("SELECT {db}"));
        for key in key_names(FIT / 2) {
            assert_eq!(set(&mut w, c, &key), "OK");
        }
    }
    for key in key_names(FIT) {
        assert_eq!(set(&mut w, c, &key), "OK");
    }
    w.run(c, "SELECT 0");
    let remaining = remaining(&mut w, c, &key_names(FIT / 2));
    assert!(remaining.len() < FIT / 2, "{remaining:?}");
}

#[test]
fn write_fails_with_oom_if_nothing_can_be_evicted() {
    for policy in ["volatile-lru", "volatile-random", "noeviction"] {
        let (mut w, c) = world(policy);
        let replies: Vec<String> = key_names(2 * FIT).iter().map(|key| set(&mut w, c, key)).collect();
        assert_eq!(replies.last().map(String::as_str), Some(OOM), "{policy}");
        assert!(w.run(c, "INFO stats").contains("evicted_keys:0\r"));
        assert_eq!(w.run(c, "GET k0").len(), VALUE);
    }
}

#[test]
fn eviction_is_logged_published_and_aborts_exec() {
    let (mut w, c) = world("volatile-ttl");
    let (watcher, listener) = (w.connect(), w.connect());
    w.run(c, "CONFIG SET notify-keyspace-events Ee");
    w.run(listener, "SUBSCRIBE __keyevent@0__:evicted");
    set(&mut w, c, "gone");
    w.run(c, "EXPIRE gone 1000");
    w.run(watcher, "WATCH gone");
    w.run(watcher, "MULTI");
    w.run(watcher, "GET gone");
    let mut i = 0;
    while w.run(c, "EXISTS gone") == ":1" {
        w.record();
        assert_eq!(set(&mut w, c, &format!("k{i}")), "OK");
        i += 1;
        assert!(i < 2 * FIT, "nothing is evicted");
    }
    let log = w.recorded();
    assert_eq!(log[0], "UNLINK gone");
    assert!(log[1].starts_with("SET k"), "the eviction is logged before the write that caused it");
    assert_eq!(w.pushed(listener), ["[message __keyevent@0__:evicted gone]"]);
    assert_eq!(w.run(watcher, "EXEC"), "(nil)");
    assert!(w.run(c, "INFO stats").contains("evicted_keys:1\r"));
}

#[test]
fn lowered_maxmemory_is_reached_in_slices() {
    let (mut w, c) = World::configured(&[("maxmemory-policy", "allkeys-random")]).with_client();
    for i in 0..3000 {
        w.run(c, &format!("SET k{i} v"));
    }
    w.run(c, "CONFIG SET maxmemory 1");
    assert!(w.node.next_deadline() <= w.now.mono, "eviction does not wait for a command");
    assert_eq!(w.run(c, "SET one more"), "OK");
    assert_eq!(w.run(c, "DBSIZE"), format!(":{}", 3001 - 640));
    assert!(w.run(c, "INFO stats").contains("evicted_keys:640\r"));
    w.advance_ms(5);
    assert_eq!(w.run(c, "DBSIZE"), format!(":{}", 3001 - 1280));
    assert!(w.run(c, "INFO stats").contains("current_eviction_exceeded_time:5\r"));
    w.run(c, "CONFIG SET maxmemory-eviction-tenacity 100");
    w.advance_ms(0);
    assert_eq!(w.run(c, "DBSIZE"), ":0");
}

#[test]
fn eviction_slice_ends_at_its_time_limit() {
    let (mut w, c) =
        World::configured(&[("maxmemory-policy", "allkeys-random"), ("latency-monitor-threshold", "1")])
            .with_client();
    for i in 0..100 {
        w.run(c, &format!("SET k{i} v"));
    }
    w.run(c, "CONFIG SET maxmemory 1");
    // Each key takes two clock readings; a slice takes half a millisecond.
    w.watch_step = Duration::from_micros(100);
    assert_eq!(w.run(c, "SET k0 v"), "OK");
    assert!(w.run(c, "INFO stats").contains("evicted_keys:3\r"));
    assert!(!w.run(c, "LATENCY LATEST").contains("eviction-del"));
    w.watch_step = Duration::from_millis(3);
    assert_eq!(w.run(c, "SET k0 v"), "OK");
    assert!(w.run(c, "INFO stats").contains("evicted_keys:4\r"));
    w.watch_step = Duration::ZERO;
    let latest = w.run(c, "LATENCY LATEST");
    assert!(latest.contains("[eviction-cycle :1700000000 :12 :12"), "{latest}");
    assert!(latest.contains("[eviction-del :1700000000 :3 :3"), "{latest}");
}

#[test]
fn replica_ignores_maxmemory_if_configured() {
    for (ignore, reply) in [("yes", "OK"), ("no", OOM)] {
        let (mut w, c) = world("noeviction");
        w.run(c, "CONFIG SET replica-read-only no");
        w.run(c, &format!("CONFIG SET replica-ignore-maxmemory {ignore}"));
        w.run(c, "REPLICAOF 127.0.0.1 1");
        let replies: Vec<String> = key_names(2 * FIT).iter().map(|key| set(&mut w, c, key)).collect();
        assert_eq!(replies.last().map(String::as_str), Some(reply), "replica-ignore-maxmemory {ignore}");
    }
}

#[test]
fn client_buffers_count_toward_maxmemory() {
    for (unread, unsent) in [(100_000, 0), (0, 100_000)] {
        let (mut w, c) = world("allkeys-lru");
        let other = w.connect();
        for key in key_names(FIT) {
            assert_eq!(set(&mut w, c, &key), "OK");
        }
        let counted = |w: &mut World| -> u64 {
            let info = w.run(c, "INFO memory");
            let figure = |name: &str| -> u64 {
                let line = info.lines().find_map(|l| l.strip_prefix(name)).expect("a field");
                line.trim().parse().expect("a number")
            };
            figure("used_memory:") - figure("mem_not_counted_for_evict:")
        };
        assert!(counted(&mut w) < 200 << 10);
        let buffered = Input::Buffered { session: other, unread, spare: 0, unsent };
        w.step(buffered);
        assert!(counted(&mut w) > 200 << 10);
        assert!(w.node.next_deadline() <= w.now.mono, "eviction does not wait for a command");
        w.advance_ms(1);
        assert!(counted(&mut w) <= 200 << 10);
        assert!(remaining(&mut w, c, &key_names(FIT)).len() < FIT);
        w.step(Input::Closed(other));
        assert!(counted(&mut w) < 110_000);
    }
}

#[test]
fn input_of_a_delayed_client_counts_only_after_its_time_to_catch_up() {
    for waits in ["DEL absent\r\n", "WAIT 1 10000\r\n"] {
        let (mut w, c) = world("allkeys-lru");
        let other = w.connect();
        assert_eq!(set(&mut w, c, "key"), "OK");
        w.run(c, "CLIENT PAUSE 10000 WRITE");
        assert_eq!(w.raw(other, waits.as_bytes()).1, Next::Wait);
        w.step(Input::Buffered { session: other, unread: 0, spare: 1 << 20, unsent: 0 });
        w.advance_ms(10_000);
        w.run(other, "DEL absent");
        w.step(Input::Buffered { session: other, unread: 0, spare: 1 << 20, unsent: 0 });
        for keys in [":1", ":0"] {
            w.advance_ms(1500);
            w.advance_ms(1);
            assert_eq!(w.run(c, "DBSIZE"), keys);
        }
    }
}

#[test]
fn transaction_does_not_count_twice_for_the_worker_that_it_wakes() {
    let (mut w, c) = world("allkeys-lru");
    let worker = w.connect();
    assert_eq!(w.raw(worker, b"BLMOVE jobs taken LEFT LEFT 0\r\n").1, Next::Wait);
    w.run(c, "MULTI");
    for _ in 0..120 {
        w.run(c, &format!("RPUSH jobs {}", "x".repeat(1000)));
    }
    w.run(c, "EXEC");
    assert_eq!(w.run(c, "LLEN jobs"), ":119");
}

#[test]
fn tracking_table_counts_toward_maxmemory() {
    let (mut w, c) = world("noeviction");
    w.run(c, "CLIENT TRACKING ON REDIRECT 1");
    let long = "k".repeat(10_000);
    for i in 0..30 {
        w.run(c, &format!("GET {long}{i}"));
    }
    assert_eq!(w.run(c, "SET k v"), OOM);
    w.run(c, "CONFIG SET tracking-table-max-keys 1");
    assert_eq!(w.run(c, "SET k v"), "OK");
}

#[test]
fn node_sleeps_while_nothing_can_be_evicted() {
    let (mut w, id) = World::new().with_client();
    w.run(id, "SET a 1");
    w.run(id, "CONFIG SET maxmemory 1 maxmemory-policy volatile-lru");
    w.advance_ms(1);
    assert!(w.node.next_deadline() > w.now.mono);
    w.run(id, "EXPIRE a 100");
    w.advance_ms(100);
    assert_eq!(w.run(id, "DBSIZE"), ":0");
}

#[test]
fn jump_of_the_wall_clock_changes_no_idle_time_and_no_frequency() {
    const DAY_US: i64 = 86_400_000_000;
    for (policy, probe, expected) in
        [("allkeys-lru", "OBJECT IDLETIME k", ":61"), ("allkeys-lfu", "OBJECT FREQ k", ":4")]
    {
        for jump in [-DAY_US, DAY_US] {
            let (mut w, c) = World::configured(&[("maxmemory-policy", policy)]).with_client();
            w.run(c, "SET k v");
            w.now.wall_us += jump;
            w.advance_ms(61_000);
            assert_eq!(w.run(c, probe), expected, "{policy} {jump}");
        }
    }
}

#[test]
fn old_keys_of_a_large_database_are_evicted_before_the_new_ones_of_many_small_ones() {
    let (mut w, c) =
        World::configured(&[("databases", "200"), ("maxmemory-policy", "allkeys-lru")]).with_client();
    let value = "x".repeat(1000);
    w.run(c, "SELECT 100");
    (0..1000).for_each(|i| _ = w.run(c, &format!("SET k{i} {value}")));
    w.advance_ms(10_000);
    (0..200).for_each(|db| w.run_all(c, &[&format!("SELECT {db}"), "SET hot v"]));
    let used: u64 = w.info(c, "used_memory").parse().unwrap();
    w.run(c, &format!("CONFIG SET maxmemory {}", used - 300_000));
    w.advance_times(5, 100);
    assert!(w.node.stats.evicted_keys > 200);
    for db in 0..200 {
        w.run(c, &format!("SELECT {db}"));
        assert_eq!(w.run(c, "EXISTS hot"), ":1", "{db}");
    }
}
