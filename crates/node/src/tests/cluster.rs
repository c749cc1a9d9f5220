//! A node in cluster mode: which commands it runs, and the replies of `CLUSTER`.
//!
//! The keys `b` and `c` are in its slots 3300 and 7365, and `a` is in slot 15495 of another node.

use super::*;
use crate::{BusEvent, BusTask};

const OTHER: &str = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";
const MOVED: &str = "-MOVED 15495 10.0.0.2:7001";
const CROSS_SLOT: &str = "-CROSSSLOT Keys in request don't hash to the same slot";

fn configured(directives: &[(&str, &str)]) -> World {
    World::configured(&[&[("cluster-enabled", "yes"), NO_SAVES], directives].concat())
}

/// Starts a node with this file. Returns whether it stays in cluster mode.
fn start(w: &mut World, file: Option<&str>) -> bool {
    w.node.open_cluster(file.map(str::as_bytes), w.now, &mut w.outs).unwrap();
    let is_confirmed = w.node.confirm_cluster(&mut w.outs).unwrap().is_some();
    w.node.start_cluster(w.now, &mut w.outs);
    is_confirmed
}

/// Returns a node that owns all slots.
fn alone(directives: &[(&str, &str)]) -> (World, SessionId) {
    let mut w = configured(directives);
    assert!(start(
        &mut w,
        Some(&format!("{} :6379@16379 myself,master - 0 0 1 connected 0-16383", "a".repeat(40)))
    ));
    store(&mut w);
    w.with_client()
}

/// Returns a node of two that have met.
pub(super) fn pair(directives: &[(&str, &str)]) -> (World, SessionId) {
    let file = |own: &str, other: &str| {
        let first = format!("{} 10.0.0.1:7000@17000 {own} - 0 0 1 connected 0-9999\n", "a".repeat(40));
        first + &format!("{OTHER} 10.0.0.2:7001@17001 {other} - 0 0 2 connected 10000-16383\n")
    };
    let announced =
        [("cluster-announce-ip", "10.0.0.2"), ("port", "7001"), ("cluster-announce-hostname", "two")];
    let mut nodes = [configured(directives), configured(&announced)];
    start(&mut nodes[0], Some(&file("myself,master", "master")));
    start(&mut nodes[1], Some(&file("master", "myself,master")));
    // Only the first node's connection is made, which is enough for it.
    let dialed = tasks(&mut nodes[0]).into_iter().find_map(|task| match task {
        BusTask::Dial { link, .. } => Some(link),
        _ => None,
    });
    let other = &mut nodes[1];
    let links = [
        dialed.unwrap(),
        other.node.accept_bus([10, 0, 0, 2].into(), true, other.now, &mut other.outs).unwrap(),
    ];
    for from in [1, 0, 1, 0, 1, 0, 1] {
        for task in tasks(&mut nodes[from]) {
            if let BusTask::Send { bytes, .. } = task {
                nodes[1 - from].step(Input::Bus(BusEvent::Received(links[1 - from], bytes.into())));
            }
        }
    }
    let [mut w, _] = nodes;
    store(&mut w);
    w.with_client()
}

fn tasks(w: &mut World) -> Vec<BusTask> {
    w.outs
        .drain()
        .filter_map(|output| if let Output::Bus(task) = output { Some(task) } else { None })
        .collect()
}

/// Completes the writes of the file.
fn store(w: &mut World) {
    (0..2).for_each(|_| w.step(Input::Bus(BusEvent::Saved(Ok(())))));
}

/// Runs a command that waits for the file.
fn change(w: &mut World, line: &str) {
    let id = w.connect();
    assert!(w.replies(id, line).is_empty(), "{line}");
    store(w);
}

#[test]
fn command_runs_only_with_keys_of_one_own_slot() {
    let (mut w, c) = pair(&[]);
    w.assert_replies(
        c,
        &[
            ("SET b 1", "OK"),
            ("MGET b x{b}", "[1 (nil)]"),
            ("GET a", MOVED),
            ("OBJECT ENCODING a", MOVED),
            ("EVAL return 1 a", MOVED),
            ("XREAD STREAMS a 0", MOVED),
            ("SPUBLISH a x", MOVED),
            ("MGET b c", CROSS_SLOT),
            ("ZUNIONSTORE b 1 a", CROSS_SLOT),
            ("SORT b STORE c", CROSS_SLOT),
            ("DBSIZE", ":1"),
            ("CONFIG SET cluster-preferred-endpoint-type hostname", "OK"),
            ("GET a", "-MOVED 15495 two:7001"),
        ],
    );
    assert_eq!(["cluster_enabled", "redis_mode"].map(|name| w.info(c, name)), ["1", "cluster"]);
}

#[test]
fn bus_keeps_its_port_when_the_port_for_clients_changes() {
    let (mut w, _) = alone(&[]);
    for (port, expected) in [(6379, 0), (6380, 16379)] {
        let config = ServerConfig { port, ..w.node.config().clone() };
        w.node.configure(Box::new(config), w.now, &mut w.outs);
        assert_eq!(w.node.config().cluster_port, expected);
    }
}

#[test]
fn what_could_leave_the_slot_or_the_role_is_refused() {
    let (mut w, c) = alone(&[("cluster-databases", "2")]);
    w.run_all(c, &["RPUSH b 1", "SET {b}1 x"]);
    for line in ["SELECT 2", "MOVE b 2", "COPY b {b}2 DB 2"] {
        assert_eq!(w.run(c, line), "-ERR DB index is out of range", "{line}");
    }
    for line in [
        "SWAPDB 0 1",
        "REPLICAOF h 1",
        "FAILOVER",
        "TANIST FOLLOW g 4 h 1 -",
        "SORT b BY {c}*",
        "SORT b GET *{b}",
    ] {
        assert!(w.run(c, line).to_lowercase().contains(" in cluster mode"), "{line}");
    }
    w.assert_replies(
        c,
        &[("SORT b BY nosort GET # GET {b}*", "[1 x]"), ("MOVE b 1", ":1"), ("SELECT 1", "OK")],
    );
}

#[test]
fn transaction_is_checked_as_a_whole_and_again_at_exec() {
    let (mut w, c) = pair(&[("cluster-require-full-coverage", "no")]);
    w.run_all(c, &["MULTI", "SET b 1", "SET c 1"]);
    w.assert_replies(c, &[("EXEC", CROSS_SLOT), ("MULTI", "OK"), ("SET a 1", MOVED)]);
    assert!(w.run(c, "EXEC").starts_with("-EXECABORT"));
    w.run_all(c, &["MULTI", "SET b 1"]);
    change(&mut w, "CLUSTER DELSLOTS 3300");
    w.assert_replies(c, &[("EXEC", "-CLUSTERDOWN Hash slot not served"), ("DBSIZE", ":0")]);
}

#[test]
fn script_uses_only_own_slots_and_with_flags_only_one() {
    let (mut w, c) = pair(&[]);
    for (script, expected) in [
        ("redis.call('get','c') return 1", ":1"),
        ("redis.call('set','a',1)", "-ERR Attempted to access a non local key"),
        ("redis.call('select',1)", "-ERR DB index is out of range"),
        ("#!lua\nredis.call('get','c')", "-ERR Script attempted to access keys that do not hash"),
        ("#!lua flags=allow-cross-slot-keys\nredis.call('get','c') return 1", ":1"),
        ("#!lua flags=no-cluster\nreturn 1", "-ERR Can not run script on cluster"),
    ] {
        let reply = show(&w.call(c, &[b"EVAL", script.as_bytes(), b"1", b"b"]));
        assert!(reply.starts_with(expected), "{script}: {reply}");
    }
}

#[test]
fn waiting_clients_are_released_when_their_slot_leaves() {
    let (mut w, blocked) = alone(&[("cluster-require-full-coverage", "no")]);
    let (staying, subscriber) = (w.connect(), w.connect());
    assert!(w.replies(blocked, "BLPOP b 0").is_empty() && w.replies(staying, "BLPOP c 0").is_empty());
    w.run(subscriber, "SSUBSCRIBE b");
    change(&mut w, "CLUSTER DELSLOTS 3300");
    let sent: Vec<_> = w
        .outs
        .drain()
        .filter_map(|output| match output {
            Output::Send { session, bytes } if [blocked, staying, subscriber].contains(&session) => {
                Some((session, show(&decode(&bytes)[0])))
            }
            _ => None,
        })
        .collect();
    assert_eq!(
        sent,
        [(subscriber, "[sunsubscribe b :0]".into()), (blocked, "-CLUSTERDOWN Hash slot not served".into())]
    );
    assert_eq!(w.run(subscriber, "GET c"), "(nil)");
}

#[test]
fn slot_that_was_given_up_is_not_taken_again_at_a_start() {
    let (mut w, c) = alone(&[]);
    w.replies(c, "CLUSTER DELSLOTS 3300");
    let Some(BusTask::Save { text, .. }) = tasks(&mut w).pop() else { panic!("nothing is saved") };
    let (mut w, c) = configured(&[]).with_client();
    w.run(c, "SET b old");
    assert!(start(&mut w, Some(&text)));
    assert_eq!(w.run(c, "GET b"), "-CLUSTERDOWN Hash slot not served");
}

#[test]
fn slot_of_a_node_that_replies_cannot_be_deleted_elsewhere() {
    let (mut w, c) = pair(&[]);
    assert!(w.run(c, "CLUSTER DELSLOTS 15495").starts_with("-ERR Slot 15495 belongs to another node"));
    assert_eq!(w.run(c, "GET a"), MOVED);
}

#[test]
fn cluster_that_is_down_serves_only_what_the_directives_allow() {
    let (mut w, c) = alone(&[]);
    change(&mut w, "CLUSTER DELSLOTS 0");
    w.assert_replies(
        c,
        &[
            ("GET b", "-CLUSTERDOWN The cluster is down"),
            ("EVAL return(redis.pcall('SET','b',1).err:sub(-15)) 0", "cluster is down"),
            ("SPUBLISH b x", ":0"),
            ("CONFIG SET cluster-allow-reads-when-down yes cluster-allow-pubsubshard-when-down no", "OK"),
            ("GET b", "(nil)"),
            ("SET b 1", "-CLUSTERDOWN The cluster is down and only accepts read commands"),
            ("SPUBLISH b x", "-CLUSTERDOWN The cluster is down"),
        ],
    );
}

#[test]
fn change_is_answered_when_the_file_has_it_and_a_wrong_one_changes_nothing() {
    let (mut w, c) = alone(&[]);
    w.assert_replies(
        c,
        &[
            ("CLUSTER ADDSLOTS 1", "-ERR Slot 1 is already busy"),
            ("CLUSTER DELSLOTSRANGE 0 5 5 9", "-ERR Slot 5 specified multiple times"),
            ("CLUSTER DELSLOTS 1 16384", "-ERR Invalid or out of range slot"),
            ("CLUSTER MEET name 1", "-ERR Invalid node address specified: name:1"),
            ("CLUSTER SET-CONFIG-EPOCH 5", "-ERR Node config epoch is already non-zero"),
        ],
    );
    for (result, reply) in [(Ok(()), "OK"), (Err("no space".to_owned()), "-ERR The change is in effect, but")]
    {
        assert!(
            w.replies(c, if result.is_ok() { "CLUSTER DELSLOTS 7" } else { "CLUSTER ADDSLOTS 7" }).is_empty()
        );
        assert!(
            matches!(&tasks(&mut w)[..], [.., BusTask::Save { text, .. }] if text.contains(" 0-6 8-16383") == result.is_ok())
        );
        w.step(Input::Bus(BusEvent::Saved(result)));
        assert!(w.pushed(c)[0].starts_with(reply));
    }
}

#[test]
fn descriptions_have_the_layouts_of_valkey() {
    let (mut w, c) = pair(&[("cluster-announce-ip", "10.0.0.1"), ("cluster-announce-client-port", "80")]);
    let own = "a".repeat(40);
    let slots = format!(
        "[[:0 :9999 [10.0.0.1 :80 {own} []]] [:10000 :16383 [10.0.0.2 :7001 {OTHER} [hostname two]]]]"
    );
    assert_eq!(w.run(c, "CLUSTER SLOTS"), slots);
    let other = format!(
        "[id {OTHER} port :7001 ip 10.0.0.2 endpoint 10.0.0.2 hostname two role master replication-offset :0"
    );
    assert!(
        w.run(c, "CLUSTER SHARDS")
            .ends_with(&format!("[slots [:10000 :16383] nodes [{other} health online]] id {OTHER}]]"))
    );
    let line = format!("{OTHER} 10.0.0.2:7001@17001,two master - 0 1700000000000 2 connected 10000-16383\n");
    assert_eq!(
        w.run(c, "CLUSTER NODES"),
        format!("{own} 10.0.0.1:80@16379 myself,master - 0 0 1 connected 0-9999\n{line}")
    );
}

#[test]
fn keys_in_a_slot_of_another_shard_are_not_offered_to_tools() {
    let (mut earlier, c) = alone(&[]);
    earlier.run_all(c, &["SET a outdated", "SET b own", "BGSAVE"]);
    let file = super::saving::save_all(&mut earlier).unwrap();
    let (mut w, c) = pair(&[]);
    w.node.load_begin(w.now, None);
    w.node.load_bytes(w.now, &file).unwrap();
    w.node.load_end(w.now, &mut w.outs).unwrap();
    w.assert_replies(
        c,
        &[
            ("DBSIZE", ":2"),
            ("CLUSTER COUNTKEYSINSLOT 3300", ":1"),
            ("CLUSTER COUNTKEYSINSLOT 15495", ":0"),
            ("CLUSTER GETKEYSINSLOT 15495 9", "[]"),
            (&format!("CLUSTER SETSLOT 15495 IMPORTING {OTHER}"), "OK"),
            ("MIGRATE 10.0.0.2 7001 a 0 1000", MOVED),
        ],
    );
}

#[test]
fn keys_of_slots_are_counted_listed_and_scanned() {
    let (mut w, c) = pair(&[]);
    (0..50).for_each(|i| w.run_all(c, &[&format!("SET {{b}}{i} x"), &format!("SADD {{c}}{} x", i % 5)]));
    w.assert_replies(
        c,
        &[
            ("CLUSTER KEYSLOT {b}7", ":3300"),
            ("CLUSTER COUNTKEYSINSLOT 3300", ":50"),
            ("CLUSTER GETKEYSINSLOT 3301 9", "[]"),
            (
                "CLUSTER SLOT-STATS ORDERBY key-count LIMIT 2",
                "[[:3300 [key-count :50]] [:7365 [key-count :5]]]",
            ),
            ("CLUSTER SLOT-STATS SLOTSRANGE 9999 10001", "[[:9999 [key-count :0]]]"),
        ],
    );
    assert_eq!(
        [7, 99].map(|count| w.run(c, &format!("CLUSTER GETKEYSINSLOT 3300 {count}")).matches("{b}").count()),
        [7, 50]
    );
    let (mut w, c) = alone(&[]);
    (0..50).for_each(|i| w.run_all(c, &[&format!("SET {{b}}{i} x"), &format!("SADD set{i} x")]));
    for (options, expected) in [("", 100), ("TYPE set", 50), ("SLOT 3300 MATCH *1", 5)] {
        let (mut cursor, mut keys) = ("0".to_owned(), Vec::new());
        while keys.is_empty() || cursor != "0" {
            let reply = w.replies(c, format!("CLUSTERSCAN {cursor} COUNT 3 {options}").trim_end()).remove(0);
            let [next, page] = reply.as_items().unwrap() else { panic!("{reply:?}") };
            cursor = show(next);
            keys.extend(page.as_items().unwrap().iter().map(show));
        }
        assert_eq!(
            (keys.len(), std::collections::BTreeSet::from_iter(&keys).len()),
            (expected, expected),
            "{options}"
        );
    }
}

#[test]
fn message_reaches_other_nodes_only_when_the_write_before_it_is_durable() {
    let (mut w, c) = pair(&[("appendfsync", "always")]);
    w.node.config.appendonly = true;
    w.node.log.backlog.activate();
    let dials = |w: &mut World| tasks(w).iter().filter(|task| matches!(task, BusTask::Dial { .. })).count();
    w.node.log.file.pretend_complete();
    w.run_all(c, &["MULTI", "PUBLISH news x", "SET b 1"]);
    assert!(w.replies(c, "EXEC").is_empty());
    assert_eq!(dials(&mut w), 0);
    w.step(Input::FileConfirmed(u64::MAX));
    assert_eq!(dials(&mut w), 1);
}

#[test]
fn node_with_the_open_slot_of_another_server_does_not_start() {
    let mut w = configured(&[]);
    let file = format!("{} :6379@16379 myself,master - 0 0 1 connected 0-9 [9->-{OTHER}]", "a".repeat(40));
    let error = w.node.open_cluster(Some(file.as_bytes()), w.now, &mut w.outs).unwrap_err();
    assert!(error.contains("finish the move"), "{error}");
}

#[test]
fn data_of_a_standalone_node_stays_usable_and_an_empty_file_makes_it_a_cluster() {
    for (file, directives, stays) in
        [(None, &[][..], false), (Some(""), &[], true), (Some(""), &[("replicaof", "h 1")], false)]
    {
        let (mut w, c) = configured(&[]).with_client();
        w.run_all(c, &["SET a 1", "SELECT 5", "SET b 2"]);
        for (name, value) in directives {
            w.node.config.set(name, &value.split(' ').collect::<Vec<_>>()).unwrap();
        }
        w.node.config.cluster_require_full_coverage = false;
        assert_eq!(start(&mut w, file), stays);
        let explains =
            |output| matches!(output, Output::Log(_, text) if text.contains("serves all keys by itself"));
        assert_eq!(w.outs.drain().any(explains), !stays);
        w.assert_replies(c, &[("SELECT 0", "OK"), ("GET a", "1"), ("SELECT 5", "OK"), ("GET b", "2")]);
        assert_eq!(w.run(c, "GET c").starts_with("-CLUSTERDOWN"), stays);
    }
}

#[test]
fn restarted_node_does_not_follow_a_standalone_replica_that_was_promoted() {
    let mut c = super::replication::Group::replicated(2);
    assert_eq!([c.run(0, "SET b 1"), c.run(0, "SAVE")], ["OK"; 2]);
    assert_eq!([c.run(1, "REPLICAOF NO ONE"), c.run(1, "FLUSHALL")], ["OK"; 2]);
    c.stop(0);
    c.start_with(0, 2, |node| {
        let file = format!("{} :7000@17000 myself,master - 0 0 1 connected 0-16383", "a".repeat(40));
        node.open_cluster(Some(file.as_bytes()), node.started, &mut Outputs::default()).unwrap();
    });
    assert_eq!((c.field(0, "role"), c.run(0, "DBSIZE")), ("primary".into(), ":1".into()));
    let w = &mut c.members[0].world;
    assert!(w.node.confirm_cluster(&mut w.outs).unwrap().is_some());
}

#[test]
fn script_or_transaction_that_has_written_outlasts_the_failure_of_another_shard() {
    let script = |first| {
        format!(
            "EVAL \"{first} for i = 1, 900000 do redis.call('ping') end redis.call('incr', 'b')\" 1 b\r\n"
        )
    };
    for lines in [script("redis.call('incr', 'b')"), format!("MULTI\r\nINCR b\r\n{}EXEC\r\n", script(""))] {
        let (mut w, c) = pair(&[("cluster-node-timeout", "200"), ("cluster-allow-reads-when-down", "yes")]);
        w.raw(c, lines.as_bytes());
        while w.node.scripting.is_suspended() {
            w.now.mono = w.now.mono + Duration::from_millis(2);
            w.step(Input::Tick);
        }
        assert!(w.run(c, "INCR b").starts_with("-CLUSTERDOWN"));
        assert_eq!(w.run(c, "GET b"), "2");
    }
}

#[test]
fn one_slot_is_scanned_and_flushed_without_the_others() {
    let (mut w, c) = alone(&[("cluster-databases", "2")]);
    (0..500).for_each(|i| _ = w.run(c, &format!("SET other{i} 1")));
    let mut run = |line| w.run(c, line);
    assert_eq!(["SELECT 1", "SET {b}1 1", "SELECT 0", "SET {b}0 1"].map(&mut run), ["OK"; 4]);
    assert_eq!(run("CLUSTERSCAN 0 MATCH {b}*"), "[0 [{b}0]]");
    assert!(!run("CLUSTERSCAN 0 MATCH *{b}*").starts_with("[0 "));
    assert_eq!(
        ["CLUSTER FLUSHSLOT 3300 NOW", "CLUSTER FLUSHSLOT 3300 SYNC", "DBSIZE", "SELECT 1", "DBSIZE"]
            .map(run),
        ["-ERR syntax error", "OK", ":500", "OK", ":0"]
    );
}
