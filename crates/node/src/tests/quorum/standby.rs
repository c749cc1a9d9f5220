//! A standby: it takes no part in its group (OB1), finds the primary by itself (OB3), and can begin a new group (OB4).

use super::*;
use crate::PersistentState;

/// The index of the standby. Nodes 0 to 2 are its group, and node 4 is a spare one.
const STANDBY: usize = 3;

/// Gives a node that has not started yet the directives of a standby of node 0.
fn make_standby(node: &mut crate::Node) {
    node.config.set("replicaof", &["h", "7000"]).unwrap();
    node.config.replica_observer = true;
    node.restore_state(node.repl.election.durable().clone());
}

/// Returns three nodes with the key `a`, and their standby.
fn observed(commits: bool) -> Group {
    let mut c = Group::new(5);
    if commits {
        c.run(0, "CONFIG SET quorum-commit yes");
    }
    (1..3).for_each(|i| c.follow(i, 0));
    c.run(0, "SET a 1");
    start_standby(&mut c);
    assert_eq!(c.run(STANDBY, "GET a"), "1");
    c
}

fn start_standby(c: &mut Group) {
    let w = &mut c.members[STANDBY].world;
    make_standby(&mut w.node);
    w.node.start_replication(w.now, &mut w.outs);
    search(c);
}

fn restart_standby(c: &mut Group, boot: u64) {
    c.stop(STANDBY);
    c.start_with(STANDBY, boot, make_standby);
    search(c);
}

/// Gives the standby the time to try all addresses.
fn search(c: &mut Group) {
    c.advance_times(12, 900);
}

/// Promotes the first of these nodes, and lets the others follow it.
fn elect(c: &mut Group, nodes: &[usize], epoch: u64) {
    nodes.iter().for_each(|i| drop(c.run(*i, &format!("TANIST FENCE g {epoch} {} 0", leader("1")))));
    let promote = promote_line(c, nodes[0], epoch);
    assert_eq!(c.run(nodes[0], &promote), "OK");
    let follow = format!("TANIST FOLLOW g {epoch} h {} -", 7000 + nodes[0]);
    nodes[1..].iter().for_each(|i| assert_eq!(c.run(*i, &follow), "OK"));
}

fn info(c: &mut Group, i: usize, name: &str) -> String {
    field(&c.run(i, "INFO replication"), name).unwrap_or_default()
}

/// Returns the port of the standby's primary, if its link is up.
fn followed(c: &mut Group) -> Option<String> {
    (info(c, STANDBY, "master_link_status") == "up").then(|| info(c, STANDBY, "master_port"))
}

#[test]
fn standby_is_no_member_and_refuses_sentinels() {
    let mut c = observed(true);
    assert_eq!((members(&mut c, 0), info(&mut c, 0, "connected_slaves")), (3, "2".into()));
    assert_eq!(
        (c.field(STANDBY, "voting"), info(&mut c, STANDBY, "slave_priority")),
        ("0".into(), "0".into())
    );
    let (fence, promote) = (format!("TANIST FENCE g 4 {} 0", leader("1")), promote_line(&mut c, STANDBY, 4));
    let take_over = format!("PSYNC {} 1 FAILOVER", c.field(0, "replid"));
    for line in [&fence, &promote, "TANIST FOLLOW g 4 h 7001 -", "TANIST RESTORE", &take_over] {
        assert!(c.run(STANDBY, line).starts_with("-ERR This node is a standby"), "{line}");
    }
    let w = &mut c.members[STANDBY].world;
    let sentinel = w.connect();
    w.run(sentinel, "CLIENT SETNAME sentinel-1-cmd");
    assert!(w.run(sentinel, "SLAVEOF NO ONE").starts_with("-ERR This node is a standby"));
    assert!(w.ask("CONFIG SET replica-observer no").contains("immutable"));
    assert!(w.ask("PSYNC ? -1").contains("a standby has no replicas"));
    freeze(&mut c, &[1, 2], true);
    assert_eq!((c.run(0, "SET a 2"), c.run(STANDBY, "GET a")), ("(none)".into(), "1".into()));
}

#[test]
fn standby_follows_failovers_without_a_full_resync() {
    for commits in [true, false] {
        let mut c = observed(commits);
        c.stop(0);
        search(&mut c);
        elect(&mut c, &[2, 1], 4);
        c.run(2, "SET a 2");
        search(&mut c);
        assert_eq!((followed(&mut c), c.run(STANDBY, "GET a")), (Some("7002".into()), "2".into()));

        // It misses the next failover, its configuration names a dead node, and the primary has lost its majority.
        c.run(STANDBY, "SAVE");
        c.stop(STANDBY);
        elect(&mut c, &[1, 2], 5);
        c.run(1, "SET a 3");
        c.stop(2);
        restart_standby(&mut c, 2);
        assert_eq!((followed(&mut c), c.run(STANDBY, "GET a")), (Some("7001".into()), "3".into()));
        assert_eq!(c.members[1].world.node.stats.sync_full, 0);
    }
}

#[test]
fn standby_leaves_a_primary_that_hangs() {
    let mut c = observed(true);
    freeze(&mut c, &[0], true);
    elect(&mut c, &[1, 2], 4);
    c.advance_times(30, 900);
    assert_eq!(followed(&mut c), Some("7001".into()));
}

#[test]
fn standby_that_reaches_a_replaced_primary_reports_no_conflict_and_keeps_its_data() {
    for commits in [true, false] {
        let mut c = observed(commits);
        freeze(&mut c, &[0], true);
        elect(&mut c, &[1, 2], 4);
        c.run(1, "SET a 2");
        c.advance_times(90, 900);
        assert_eq!((followed(&mut c), c.run(STANDBY, "GET a")), (Some("7001".into()), "2".into()));

        (1..3).for_each(|i| c.stop(i));
        freeze(&mut c, &[0], false);
        search(&mut c);
        assert_eq!(info(&mut c, 0, "role"), "master");
        assert_eq!((followed(&mut c), info(&mut c, STANDBY, "tanist_refusal")), (None, String::new()));
        assert_eq!(c.members[STANDBY].world.node.string(b"a").as_deref(), Some(&b"2"[..]));
    }
}

#[test]
fn new_standby_is_referred_to_the_primary() {
    let mut c = Group::new(4);
    c.follow(0, 2);
    start_standby(&mut c);
    assert_eq!(followed(&mut c), Some("7002".into()));
}

#[test]
fn standby_follows_an_elected_primary_that_lacks_its_last_writes() {
    let mut c = observed(false);
    freeze(&mut c, &[1, 2], true);
    c.run(0, "SET lost 1");
    c.stop(0);
    freeze(&mut c, &[1, 2], false);
    elect(&mut c, &[1, 2], 4);
    search(&mut c);
    assert_eq!((followed(&mut c), c.run(STANDBY, "EXISTS lost")), (Some("7001".into()), ":0".into()));
    assert_eq!(c.members[STANDBY].set_aside.len(), 1);
}

#[test]
fn standby_does_not_copy_a_replica_that_was_detached_earlier() {
    let mut c = observed(false);
    c.run(2, "REPLICAOF NO ONE");
    c.run(0, "SET a 2");
    c.stop(0);
    search(&mut c);
    assert_eq!((followed(&mut c), info(&mut c, STANDBY, "tanist_refusal")), (None, "conflict".into()));
    assert_eq!(c.members[STANDBY].world.node.string(b"a").as_deref(), Some(&b"2"[..]));
}

#[test]
fn standby_copies_an_unrelated_node_only_on_request() {
    for (commits, preparation) in
        [(true, "PING"), (false, "PING"), (false, "TANIST RESTORE"), (false, "SET b 1")]
    {
        let mut c = observed(commits);
        c.run(STANDBY, "SAVE");
        (0..3).for_each(|i| c.stop(i));
        let other = PersistentState::fresh(&mut Rng::from_seed(9));
        (c.members[0].world, c.members[0].down) = (Group::world(0, 2, other), false);
        // It would copy the data back from a former replica.
        (1..3).for_each(|i| c.members[i].frozen = true);
        c.run(0, preparation);
        search(&mut c);
        restart_standby(&mut c, 2);
        assert_eq!(c.run(STANDBY, "REPLICAOF h 7000"), "OK");
        search(&mut c);
        let refusal = (followed(&mut c), info(&mut c, STANDBY, "tanist_refusal"));
        assert_eq!(refusal, (None, "foreign".into()), "{commits} {preparation}");
        assert_eq!(c.members[STANDBY].world.node.data.total_keys(), 1);
        assert_eq!(c.run(STANDBY, "TANIST RESTORE FROM h 7000"), "OK");
        search(&mut c);
        assert_eq!((followed(&mut c), c.run(STANDBY, "EXISTS a")), (Some("7000".into()), ":0".into()));
        assert!(info(&mut c, 0, "tanist_observer0").starts_with("kind=standby"));
    }
}

#[test]
fn standby_follows_a_restore_of_its_group() {
    let mut c = observed(true);
    freeze(&mut c, &[2], true);
    c.run(0, "SET a 2");
    (0..2).for_each(|i| c.stop(i));
    freeze(&mut c, &[2], false);
    assert_eq!(c.run(2, "TANIST RESTORE"), "OK");
    search(&mut c);
    assert_eq!((followed(&mut c), c.run(STANDBY, "GET a")), (Some("7002".into()), "1".into()));
}

#[test]
fn standby_refuses_a_server_that_would_count_it() {
    let unknown = "+PONG\r\n-ERR Unrecognized REPLCONF option: tanist-observer\r\n".to_owned();
    let indifferent =
        format!("+PONG\r\n{}-ERR\r\n+OK\r\n+FULLRESYNC {} 0\r\n", "+OK\r\n".repeat(5), "a".repeat(40));
    for (replies, sends_psync) in [(unknown, false), (indifferent, true)] {
        let mut w = Group::world(STANDBY, 1, PersistentState::fresh(&mut Rng::from_seed(9)));
        make_standby(&mut w.node);
        w.node.start_replication(w.now, &mut w.outs);
        w.step(Input::PrimaryConnected { attempt: 1, peer: Peer::default(), bound: None });
        w.outs.drain();
        w.node.primary_bytes(w.now, 1, replies.as_bytes(), &mut w.outs);
        let outputs: Vec<Output> = w.outs.drain().collect();
        let has = |test: fn(&Output) -> bool| outputs.iter().any(test);
        assert!(has(|o| matches!(o, Output::Log(_, text) if text.contains("does not serve a standby"))));
        assert!(has(|o| matches!(o, Output::PrimaryClose { attempt: 1 })));
        assert_eq!(has(|o| matches!(o, Output::PrimarySend { .. })), sends_psync);
    }
}

#[test]
fn member_and_node_of_a_cluster_do_not_start_as_a_standby() {
    let c = observed(true);
    let check = |i: usize, change: fn(&mut ServerConfig)| {
        let stored = crate::decode_state(c.members[i].states.last().unwrap()).unwrap();
        let mut w = Group::world(i, 2, stored);
        make_standby(&mut w.node);
        change(&mut w.node.config);
        w.node.check_before_loading().err().unwrap_or_default()
    };
    assert_eq!(check(STANDBY, |_| {}), "");
    assert!((0..2).all(|i| check(i, |_| {}).contains("delete its state file")));
    assert!(check(STANDBY, |config| config.cluster_enabled = true).contains("cluster"));
    assert!(check(STANDBY, |config| config.replicaof = None).contains("needs 'replicaof'"));
}

#[test]
fn promoted_standby_is_a_new_group_also_after_restarts_with_its_old_configuration() {
    for commits in [true, false] {
        let mut c = observed(commits);
        let hello = format!("PUBLISH __sentinel__:hello 10.0.0.9,8000,{},0,g,10.0.0.0,7000,0", leader("1"));
        c.run(0, &hello);
        c.run(STANDBY, "SAVE");
        assert_eq!(
            (c.run(STANDBY, "REPLICAOF NO ONE"), c.run(STANDBY, "SET a 2")),
            ("OK".into(), "OK".into())
        );
        assert_eq!(members(&mut c, STANDBY), usize::from(commits));
        assert_ne!(info(&mut c, STANDBY, "tanist_group_id"), info(&mut c, 0, "tanist_group_id"));
        assert_eq!(c.run(STANDBY, "CONFIG GET replica-observer"), "[replica-observer no]");
        c.run(STANDBY, "SAVE");
        restart_standby(&mut c, 2);
        assert_eq!(c.run(STANDBY, "INCR a"), ":3");
        c.run(STANDBY, "SAVE");
        c.stop(STANDBY);
        c.start_with(STANDBY, 3, |node| {
            node.config.set("replicaof", &["h", "7000"]).unwrap();
            node.restore_state(node.repl.election.durable().clone());
        });
        search(&mut c);
        c.follow(4, STANDBY);
        c.advance_ms(100);
        assert_eq!((c.run(STANDBY, "INCR a"), c.run(4, "GET a")), (":4".into(), "4".into()));
        assert_eq!((members(&mut c, STANDBY), c.run(0, "GET a")), (2 * usize::from(commits), "1".into()));
    }
}

#[test]
fn promotion_is_confirmed_only_when_it_is_durable() {
    let mut c = observed(false);
    c.members[STANDBY].slow_state = true;
    let id = c.members[STANDBY].world.connect();
    assert!(c.members[STANDBY].world.replies(id, "REPLICAOF NO ONE").is_empty());
    c.run_until_idle();
    assert!(!c.members[STANDBY].replies.contains_key(&id));
    c.members[STANDBY].slow_state = false;
    c.members[STANDBY].release_disk();
    c.run_until_idle();
    assert_eq!(c.members[STANDBY].replies.remove(&id).as_deref(), Some(&b"+OK\r\n"[..]));
}

#[test]
fn standby_without_a_copy_is_not_promoted() {
    let mut c = Group::new(4);
    c.members[0].down = true;
    start_standby(&mut c);
    assert_eq!(c.run(STANDBY, "REPLICAOF NO ONE"), "-ERR this standby has no copy of the data of its group");
}
