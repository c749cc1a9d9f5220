//! Restarted nodes get their role from sentinels, former replicas or their configuration.

use super::replication::{leader, promote_line};
use super::*;
use tanist_config::PrimaryAddr;

const SENTINELS: [u16; 3] = [8000, 8001, 8002];

impl Group {
    /// Ends the process. Bytes sent to it are lost.
    pub(super) fn stop(&mut self, i: usize) {
        self.members[i].down = true;
        while let Some(w) = self.wires.iter().position(|w| w.touches(i)) {
            self.cut(w);
        }
        self.members[i].world.outs.drain();
        self.run_until_idle();
    }

    /// Starts a new process with the stored files.
    pub(super) fn start(&mut self, i: usize, boot: u64) {
        self.start_with(i, boot, |_| {});
    }

    pub(super) fn start_with(&mut self, i: usize, boot: u64, configure: impl FnOnce(&mut crate::Node)) {
        let member = &mut self.members[i];
        let state = crate::decode_state(member.states.last().expect("a state file")).expect("a good one");
        let now = member.world.now;
        member.world = Group::world(i, boot, state);
        (member.world.now, member.down) = (now, false);
        let (node, outs) = (&mut member.world.node, &mut member.world.outs);
        configure(node);
        node.repl.configure(&node.config, &mut node.log, now);
        if let Some(dump) = &member.dump {
            node.load_begin(now, None);
            node.load_bytes(now, dump).expect("a good snapshot");
            node.load_end(now, outs).expect("a whole snapshot");
        }
        node.start_replication(now, outs);
        self.run_until_idle();
    }

    fn restart(&mut self, i: usize) {
        self.stop(i);
        self.start(i, 2);
    }

    /// Publishes to node `i`, as three sentinels, that node `primary` is the primary.
    fn hello(&mut self, i: usize, primary: usize) {
        for (n, port) in SENTINELS.iter().enumerate() {
            let (id, primary) = (leader(&n.to_string()), 7000 + primary);
            self.run(i, &format!("PUBLISH __sentinel__:hello 10.0.0.9,{port},{id},0,g,10.0.0.1,{primary},0"));
        }
    }
}

/// Returns the replies of Redis sentinels that report this port as the primary's.
fn reports_of_primary(port: u16) -> BTreeMap<u16, &'static str> {
    let reply = format!("$1\r\n#\r\n*2\r\n$8\r\n10.0.0.1\r\n$4\r\n{port}\r\n");
    SENTINELS.iter().map(|sentinel| (*sentinel, &*reply.clone().leak())).collect()
}

/// Returns a primary and a replica. Both have `a:0` to `a:9`; the primary's snapshot has five of them.
fn pair() -> Group {
    let mut c = Group::replicated(2);
    c.fill(0, "a", 5);
    assert_eq!(c.run(0, "SAVE"), "OK");
    c.fill(0, "a", 10);
    c
}

#[test]
fn restarted_primary_resumes_and_replica_continues() {
    let mut c = pair();
    assert_eq!(c.run(0, "SAVE"), "OK");
    c.restart(0);
    assert_eq!((c.field(0, "role"), c.run(0, "SET b 1")), ("primary".into(), "OK".into()));
    c.advance_ms(1000);
    assert_eq!(c.run(1, "GET b"), "1");
    assert_eq!(
        (c.members[0].world.node.stats.sync_full, c.members[0].world.node.stats.sync_partial_ok),
        (0, 1)
    );
}

#[test]
fn restarted_primary_copies_newer_data_from_replica() {
    for empty in [false, true] {
        let mut c = pair();
        if empty {
            c.members[0].dump = None;
        }
        c.restart(0);
        assert_eq!((c.field(0, "role"), c.run(0, "DBSIZE")), ("primary".into(), ":10".into()), "{empty}");
        c.run(0, "SET b 1");
        c.advance_ms(1000);
        assert_eq!((c.run(1, "GET b"), c.run(1, "DBSIZE")), ("1".into(), ":11".into()));
    }
}

#[test]
fn masterauth_with_non_utf8_bytes_is_accepted() {
    let mut c = pair();
    let password = b"caf\xe9";
    let replica = &mut c.members[1].world;
    let id = replica.connect();
    assert_eq!(replica.send(id, &[b"CONFIG", b"SET", b"requirepass", password]).0, b"+OK\r\n");
    c.stop(0);
    c.start_with(0, 2, |node| node.config.masterauth = tanist_text::lossless::text(password));
    assert_eq!((c.field(0, "role"), c.run(0, "DBSIZE")), ("primary".into(), ":10".into()));
}

#[test]
fn restarted_primary_follows_the_promoted_replica() {
    let mut c = pair();
    c.stop(0);
    c.run(1, "REPLICAOF NO ONE");
    c.run(1, "SET b 1");
    c.start(0, 2);
    c.advance_ms(1000);
    assert_eq!((c.field(0, "role"), c.run(0, "GET b")), ("replica".into(), "1".into()));
}

#[test]
fn idle_node_replies_to_ping_and_names_the_cause() {
    let mut c = pair();
    c.stop(0);
    c.stop(1);
    c.start_with(0, 2, |node| node.config.set("primary-resume-timeout", &["3"]).unwrap());
    assert_eq!(c.run(0, "PING"), "PONG");
    let refusal = c.run(0, "GET a:0");
    assert!(refusal.starts_with("-MASTERDOWN") && refusal.contains("10.0.0.1:7001"), "{refusal}");
    assert!(refusal.contains("REPLICAOF NO ONE"), "{refusal}");
    assert!(c.run(0, "ROLE").starts_with("[master"));
    assert!(c.run(0, "INFO replication").contains("role:master"));
    c.advance_ms(2_900);
    assert_eq!(c.field(0, "role"), "idle");
    c.advance_ms(200);
    assert_eq!((c.field(0, "role"), c.run(0, "GET a:0")), ("primary".into(), "value-0".into()));
}

#[test]
fn primary_resume_timeout_0_waits_forever() {
    let mut c = pair();
    c.run(1, "SAVE");
    c.stop(0);
    c.stop(1);
    c.start_with(0, 2, |node| node.config.primary_resume_timeout = 0);
    c.advance_ms(3_600_000);
    assert_eq!(c.field(0, "role"), "idle");
    c.start(1, 2);
    c.advance_ms(1000);
    assert_eq!((c.field(0, "role"), c.run(0, "DBSIZE")), ("primary".into(), ":10".into()));
}

#[test]
fn redis_sentinels_decide_the_role() {
    for (port, role) in [(7000, "primary"), (7001, "replica")] {
        let mut c = pair();
        c.hello(0, 0);
        c.stop(0);
        if port == 7001 {
            c.run(1, "REPLICAOF NO ONE");
        }
        c.sentinels = reports_of_primary(port);
        c.start(0, 2);
        c.advance_ms(200);
        assert_eq!(c.field(0, "role"), role, "{port}");
    }
}

#[test]
fn node_that_a_sentinel_promotes_without_a_fence_leads_a_later_epoch_until_that_is_undone() {
    let mut c = pair();
    let (w, hello) = (&mut c.members[1].world, format!("10.0.0.9,8000,{},8,g,10.0.0.1,7000,7", leader("1")));
    let id = w.connect();
    for line in
        ["CLIENT SETNAME sentinel-1-cmd", &format!("PUBLISH __sentinel__:hello {hello}"), "SLAVEOF NO ONE"]
    {
        w.replies(id, line);
    }
    assert_eq!(w.node.node_status().accepted.0, 8);
    w.replies(id, "SLAVEOF 10.0.0.1 7000");
    let status = w.node.node_status();
    assert_eq!([status.promised.epoch.0, status.accepted.0, status.log_end.epoch.0], [0; 3]);
}

#[test]
fn node_without_a_role_refuses_psync_with_an_error_after_which_redis_waits() {
    let mut c = pair();
    c.stop(1);
    c.restart(0);
    assert_eq!(c.field(0, "role"), "idle");
    assert!(c.run(0, "PSYNC ? -1").starts_with("-NOMASTERLINK"));
}

#[test]
fn node_waits_for_tanist_sentinels_to_assign_role() {
    let mut c = pair();
    c.hello(0, 0);
    c.stop(0);
    let reply = "$25\r\n#\r\ntanist_version:0.1.0\r\n\r\n*2\r\n$8\r\n10.0.0.1\r\n$4\r\n7000\r\n";
    c.sentinels = SENTINELS.iter().map(|port| (*port, reply)).collect();
    c.start(0, 2);
    for n in SENTINELS {
        let id = c.members[0].world.connect();
        c.members[0].world.run(id, &format!("CLIENT SETNAME sentinel-{n}-cmd"));
        c.members[0].world.replies(id, "TANIST STATUS");
    }
    c.advance_ms(60_000);
    assert_eq!(c.field(0, "role"), "idle");
    c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    let promote = promote_line(&mut c, 0, 4);
    assert_eq!(c.run(0, &format!("{promote} FORCE")), "OK");
    assert_eq!(c.field(0, "role"), "primary");
}

/// Otherwise a client that may publish, but not change roles, could choose the primary that a node follows
/// after its next restart.
#[test]
fn hello_of_unprivileged_client_is_ignored() {
    let mut c = pair();
    c.run(0, "ACL SETUSER chat on nopass allchannels +publish");
    let id = c.members[0].world.connect();
    c.members[0].world.run(id, "AUTH chat x");
    let hello = format!("PUBLISH __sentinel__:hello 10.0.0.9,8000,{},0,g,10.0.0.1,7000,0", leader("1"));
    c.members[0].world.run(id, &hello);
    let sentinels =
        |c: &Group| c.members[0].world.node.repl.election.durable().contacts.peers.sentinels().len();
    assert_eq!(sentinels(&c), 0);
    c.members[0].world.run(id, "AUTH default x");
    c.run(0, &hello);
    assert_eq!(sentinels(&c), 1);
}

#[test]
fn replicaof_decides_the_role_without_sentinels() {
    let mut c = pair();
    (0..2).for_each(|i| c.stop(i));
    let primary = PrimaryAddr { host: "h".into(), port: 7001 };
    c.start_with(0, 2, |node| node.config.replicaof = Some(primary));
    // `replicaof no one` turns the replica into a primary.
    c.start_with(1, 2, |node| node.declare_primary());
    c.advance_ms(3_000);
    assert_eq!([0, 1].map(|i| c.field(i, "role")), ["replica", "primary"]);
}

#[test]
fn replicaof_no_one_overrides_the_state_file_once() {
    let mut c = pair();
    c.stop(1);
    c.start_with(1, 2, |node| node.declare_primary());
    c.advance_ms(3_000);
    assert_eq!(c.field(1, "role"), "primary");
    c.run(1, "REPLICAOF h 7000");
    c.advance_ms(3_000);
    assert_eq!(c.field(1, "role"), "replica");
    c.stop(0);
    for (run, is_declared, role) in [(3, true, "replica"), (4, false, "replica"), (5, true, "primary")] {
        c.stop(1);
        c.start_with(1, run, |node| {
            if is_declared {
                node.declare_primary()
            }
        });
        c.advance_ms(30_000);
        assert_eq!(c.field(1, "role"), role, "run {run}");
    }
}

/// The configuration was not rewritten after the failover.
#[test]
fn restarted_primary_does_not_follow_its_own_replica() {
    for replica_is_down in [false, true] {
        let mut c = pair();
        c.run(0, "FAILOVER");
        c.advance_ms(1_000);
        ["SET b 1", "SAVE"].iter().for_each(|line| drop(c.run(1, line)));
        c.run(0, "SAVE");
        c.stop(1);
        if replica_is_down {
            c.stop(0);
        }
        let primary = PrimaryAddr { host: "10.0.0.0".into(), port: 7000 };
        c.start_with(1, 2, |node| node.config.replicaof = Some(primary));
        c.advance_ms(10_000);
        if replica_is_down {
            c.start(0, 2);
            c.advance_ms(1_000);
        }
        assert_eq!([0, 1].map(|i| c.field(i, "role")), ["replica", "primary"], "{replica_is_down}");
        assert_eq!(c.run(1, "GET b"), "1");
    }
}

#[test]
fn restarted_primary_waits_for_a_slow_replica_although_another_one_has_answered() {
    let mut c = Group::replicated(3);
    c.run(0, "SAVE");
    c.members[1].frozen = true;
    c.run(0, "SET a 1");
    c.stop(0);
    (c.members[1].frozen, c.members[2].frozen) = (false, true);
    c.start(0, 2);
    [1_000, 500].into_iter().for_each(|ms| c.advance_ms(ms));
    assert_eq!(c.field(0, "role"), "idle");
    c.members[2].frozen = false;
    c.advance_ms(1_400);
    assert_eq!(c.run(0, "GET a"), "1");
}

#[test]
fn nodes_of_the_majority_policy_keep_their_votes_through_a_clean_shutdown() {
    let mut c = pair();
    for i in [1, 0] {
        assert_eq!(c.run(i, "TANIST POLICY g majority"), "OK");
        c.run(i, "SHUTDOWN SAVE NOW");
        c.advance_ms(100);
    }
    (0..2).for_each(|i| c.stop(i));
    for i in 0..2 {
        c.start(i, 2);
        assert_eq!(c.field(i, "voting"), "1", "{i}");
        c.stop(i);
    }
}

#[test]
fn restored_backup_is_served_after_restart() {
    let mut c = pair();
    let backup = c.members[0].dump.clone();
    assert_eq!(c.run(0, "SAVE"), "OK");
    assert_ne!(c.members[0].dump, backup);
    c.stop(0);
    c.members[0].dump = backup;
    c.start(0, 2);
    assert_eq!((c.field(0, "role"), c.run(0, "DBSIZE")), ("primary".into(), ":5".into()));
    c.advance_ms(1000);
    assert_eq!(c.run(1, "DBSIZE"), ":5", "the replica has copied it");
    // The next restart treats it as the node's own snapshot.
    c.run(0, "SET b 1");
    c.advance_ms(1);
    c.stop(0);
    c.start(0, 3);
    assert_eq!(c.run(0, "DBSIZE"), ":6");
}

/// The snapshot file is replaced only after the state file names the new one.
#[test]
fn snapshot_waits_for_the_state_file() {
    let mut c = pair();
    let before = c.members[0].dump.clone();
    c.members[0].slow_state = true;
    let id = c.members[0].world.connect();
    c.members[0].world.replies(id, "SAVE");
    c.run_until_idle();
    assert_eq!(c.members[0].dump, before);
    c.members[0].slow_state = false;
    c.members[0].release_disk();
    c.run_until_idle();
    assert_ne!(c.members[0].dump, before);
    c.members[0].broken_disk = true;
    c.run(0, "SET c 1");
    assert_eq!(c.run(0, "SAVE"), "-ERR saving failed, see the log");
}

#[test]
fn tanist_probe_needs_no_password() {
    let mut c = Group::new(1);
    let run = c.field(0, "run-id");
    c.run(0, "CONFIG SET requirepass secret");
    let id = c.members[0].world.connect();
    let mut probe = |run: &str| c.members[0].world.send(id, &[b"TANIST", b"PROBE", run.as_bytes()]).0;
    assert_eq!(
        (probe(&run), probe(&leader("1")), probe("x")),
        (b":1\r\n".into(), b":0\r\n".into(), b":0\r\n".into())
    );
    c.members[0].world.step(Input::Tick);
}

/// Tanist replaces `redis-server` and uses its files and configuration.
#[test]
fn replica_with_files_of_redis_resumes_partially() {
    let mut c = Group::replicated(2);
    c.fill(0, "a", 5);
    assert_eq!(c.run(1, "SAVE"), "OK");
    c.stop(1);
    c.fill(0, "b", 5);
    let fresh = crate::PersistentState::fresh(&mut tanist_types::Rng::from_seed(9));
    c.members[1].states = vec![tanist_replication::encode_state(&fresh)];
    c.start_with(1, 2, |node| node.config.replicaof = Some(PrimaryAddr { host: "h".into(), port: 7000 }));
    c.advance_ms(1000);
    assert_eq!((c.run(1, "GET a:4"), c.run(1, "GET b:4")), ("value-4".into(), "value-4".into()));
    let stats = &c.members[0].world.node.stats;
    assert_eq!((stats.sync_full, stats.sync_partial_ok), (1, 1));
}

/// T5: after a restart this node must ask it for newer data.
#[test]
fn new_replica_gets_nothing_before_its_primary_remembers_it() {
    let mut c = Group::new(3);
    c.follow(1, 0);
    c.run(0, "SET a 1");
    c.members[0].slow_state = true;
    c.run(2, "REPLICAOF h 7000");
    c.advance_ms(10);
    assert_eq!((c.run(1, "DBSIZE"), c.run(2, "DBSIZE")), (":1".into(), ":0".into()));
    c.members[0].slow_state = false;
    c.members[0].release_disk();
    c.advance_ms(10);
    assert_eq!(c.run(2, "DBSIZE"), ":1");
}

/// A client would keep the connection, and read outdated values from a replica.
#[test]
fn configured_replica_does_not_appear_as_a_primary_while_it_loads() {
    let mut c = Group::new(1);
    let node = &mut c.members[0].world.node;
    node.config.replicaof = Some(tanist_config::PrimaryAddr { host: "h".into(), port: 7001 });
    node.begin_start();
    assert!(c.run(0, "INFO replication").contains("role:slave\r\nmaster_host:h\r\nmaster_port:7001"));
    assert!(c.run(0, "ROLE").contains("slave") && c.run(0, "HELLO").contains("replica"));
}

/// The rest of its files would be applied to the primary's data.
#[test]
fn loading_node_neither_connects_nor_is_promoted() {
    let mut c = Group::new(2);
    c.members[1].world.node.begin_start();
    assert_eq!(c.run(1, "TANIST FOLLOW g 0 h 7000 -"), "OK");
    assert!(c.wires.is_empty());
    c.run(1, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    let promote = super::replication::promote_line(&mut c, 1, 4) + " FORCE";
    assert!(c.run(1, &promote).starts_with("-LOADING"));
}

#[test]
fn restarted_primary_does_not_follow_a_replica_that_was_detached_before() {
    let mut c = pair();
    c.run(1, "REPLICAOF NO ONE");
    ["SET b 1", "SAVE"].iter().for_each(|line| drop(c.run(0, line)));
    c.restart(0);
    c.advance_ms(1000);
    assert_eq!((c.field(0, "role"), c.run(0, "GET b")), ("primary".into(), "1".into()));
}

#[test]
fn restarted_primary_waits_for_a_replica_that_refuses_its_connection() {
    for refusal in ["-ERR max number of clients reached\r\n", "-DENIED Running in protected mode\r\n"] {
        let mut c = pair();
        c.stop(0);
        c.stop(1);
        c.sentinels = [(7001, refusal)].into();
        c.start(0, 2);
        c.advance_times(5, 1000);
        assert_eq!(c.field(0, "role"), "idle", "{refusal}");
    }
}

#[test]
fn node_of_another_group_is_a_newcomer_until_its_files_have_the_new_log() {
    let mut c = Group::new(4);
    c.follow(1, 0);
    c.fill(0, "other", 10);
    c.run(1, "SAVE");
    c.follow(3, 2);
    c.fill(2, "a", 2);
    c.members[2].down = true;
    assert_eq!(c.field(1, "newcomer"), "0");
    // An operator who asks for the status does not become a sentinel by that.
    let world = &mut c.members[1].world;
    let operator = world.connect();
    world.run_all(operator, &["TANIST STATUS", "REPLICAOF h 7002"]);
    c.run_until_idle();
    assert_eq!(c.field(1, "newcomer"), "1");
    let (mut boot, former) = (1, c.members[1].dump.clone());
    let mut is_newcomer_after_restart = |c: &mut Group| {
        c.stop(1);
        c.members[2].down = true;
        boot += 1;
        c.start(1, boot);
        let is_newcomer = c.field(1, "newcomer") == "1";
        c.members[2].down = false;
        c.advance_times(3, 1000);
        assert_eq!((c.field(1, "newcomer"), c.run(1, "DBSIZE")), ("0".into(), ":2".into()));
        is_newcomer
    };
    assert!(is_newcomer_after_restart(&mut c), "before its first sync");
    // It crashes before the snapshot after its resync is complete.
    c.members[1].dump = former;
    assert!(is_newcomer_after_restart(&mut c), "with the snapshot from before");
    assert!(!is_newcomer_after_restart(&mut c), "with a snapshot of the new log");
    c.members[1].dump = None;
    assert!(is_newcomer_after_restart(&mut c), "without its files");
}

#[test]
fn node_that_is_moved_to_another_primary_forgets_its_sentinels() {
    for line in ["REPLICAOF h 7002", "TANIST RESTORE FROM h 7002"] {
        let mut c = Group::new(3);
        c.follow(1, 0);
        c.hello(1, 0);
        c.run(1, line);
        assert_eq!(c.members[1].world.node.repl.election.durable().contacts.peers.sentinels(), [], "{line}");
    }
}

#[test]
fn primary_without_its_data_files_is_a_newcomer_until_it_has_copied_them_back() {
    let mut c = pair();
    (c.members[0].dump, c.members[1].down) = (None, true);
    c.restart(0);
    assert_eq!(c.field(0, "newcomer"), "1");
    c.members[1].down = false;
    c.advance_ms(1000);
    assert_eq!((c.field(0, "newcomer"), c.run(0, "DBSIZE")), ("0".into(), ":10".into()));
}

#[test]
fn restarted_primary_follows_a_promoted_replica_that_has_missed_no_write() {
    let mut c = pair();
    c.run(1, "REPLICAOF NO ONE");
    c.run(1, "SET b 1");
    c.advance_ms(1000);
    c.restart(0);
    c.advance_ms(1000);
    assert_eq!((c.field(0, "role"), c.run(0, "GET b")), ("replica".into(), "1".into()));
}

#[test]
fn elected_primary_does_not_follow_the_unrelated_node_that_its_configuration_names() {
    let mut c = Group::new(3);
    c.follow(1, 0);
    c.run(0, "SET a 1");
    c.stop(0);
    c.run(1, &format!("TANIST FENCE g 1 {} 0", leader("1")));
    let promotion = promote_line(&mut c, 1, 1);
    assert_eq!([c.run(1, &promotion), c.run(1, "SAVE")], ["OK"; 2]);
    c.stop(1);
    c.start_with(1, 2, |node| node.config.replicaof = Some(PrimaryAddr { host: "h".into(), port: 7002 }));
    c.advance_times(5, 1000);
    assert_eq!((c.field(1, "role"), c.run(1, "GET a")), ("primary".into(), "1".into()));
}

/// R5
#[test]
fn primary_that_has_deleted_its_data_for_a_copy_keeps_its_files_and_does_not_resume() {
    for breaks_off in [false, true] {
        let mut c = Group::replicated(2);
        c.fill(0, "a", 2);
        assert_eq!(c.run(1, "SAVE"), "OK");
        let older = c.members[1].dump.clone();
        c.fill(0, "a", 5);
        assert_eq!(c.run(0, "SAVE"), "OK");
        let own = c.members[0].dump.clone();
        // The backlog of the replica does not reach back to that snapshot.
        assert_eq!(c.run(1, "CONFIG SET repl-backlog-size 16kb"), "OK");
        c.fill(0, "a", 5_000);
        c.members[0].slow_disk = true;
        c.restart(0);
        for round in 0.. {
            assert!(round < 100, "the data is never deleted");
            c.members[0].release_disk();
            c.advance_ms(10);
            if c.members[0].world.node.repl.is_flushed_for_load() {
                break;
            }
        }
        c.stop(1);
        if breaks_off {
            let file = *c.members[0].spills.keys().next().expect("a temporary file");
            c.members[0].world.step(Input::Spilled { file, result: Err("it cannot be read".into()) });
            c.advance_times(100, 100);
            let refusal = c.run(0, "GET a:0");
            assert!(refusal.contains("A restart loads its files again"), "{refusal}");
            // The replica returns with less than this node's snapshot has.
            c.members[0].slow_disk = false;
            c.members[1].dump = older;
            c.start(1, 2);
            c.advance_times(50, 100);
            assert!(c.run(0, "GET a:0").starts_with("-MASTERDOWN"));
        }
        c.run(0, "SHUTDOWN SAVE");
        c.advance_ms(1000);
        assert!(c.members[0].has_exited && c.members[0].dump == own, "{breaks_off}");
    }
}

/// B9
#[test]
fn replica_with_files_from_before_its_full_resync_is_outdated_until_it_has_caught_up() {
    let mut c = Group::replicated(2);
    assert_eq!([c.run(1, "SAVE"), c.run(0, "CONFIG SET repl-backlog-size 16kb")], ["OK"; 2]);
    c.stop(1);
    let former = c.members[1].dump.clone();
    c.fill(0, "a", 5_000);
    c.start(1, 2);
    c.advance_ms(1_000);
    assert_eq!((c.run(1, "DBSIZE"), c.field(1, "outdated")), (":5000".into(), "0".into()));
    c.stop(1);
    // It crashes before the snapshot after its resync is complete.
    assert_ne!(std::mem::replace(&mut c.members[1].dump, former.clone()), former);
    c.members[0].down = true;
    c.start(1, 3);
    assert_eq!(c.field(1, "outdated"), "1");
    c.members[0].down = false;
    c.advance_times(3, 1_000);
    assert_eq!(c.field(1, "outdated"), "0");
}

/// B2, B9
#[test]
fn node_with_a_damaged_state_file_waits_unless_it_is_declared_the_primary() {
    for (is_declared, role) in [(false, "idle"), (true, "primary")] {
        let mut c = pair();
        (0..2).for_each(|i| c.stop(i));
        let state = crate::PersistentState::after_loss(&mut tanist_types::Rng::from_seed(9));
        c.members[0].states = vec![crate::encode_state(&state)];
        c.start_with(0, 2, |node| {
            if is_declared {
                node.declare_primary()
            }
        });
        c.advance_times(10, 1_000);
        assert_eq!(c.field(0, "role"), role);
    }
}

#[test]
fn record_of_a_full_resync_is_used_at_one_start_only() {
    let mut c = pair();
    let record = |c: &Group| c.members[1].world.node.repl.election.durable().files.resync;
    assert!(record(&c).is_some());
    (0..2).for_each(|i| c.stop(i));
    c.start(1, 2);
    assert_eq!(record(&c), None, "the group may continue from older files, which are then complete");
}

#[test]
fn script_of_a_client_with_the_name_of_a_sentinel_waits_during_a_switchover() {
    let mut c = pair();
    assert_eq!(c.run(0, "TANIST PAUSE g 1000"), "OK");
    let world = &mut c.members[0].world;
    let client = world.connect();
    world.run(client, "CLIENT SETNAME sentinel-worker");
    assert_eq!(world.replies(client, "EVAL \"return redis.call('SET', 'k', 1)\" 0"), []);
    assert_eq!(c.run(0, "EXISTS k"), ":0");
}

#[test]
fn forgotten_replica_of_a_silent_host_is_not_listed() {
    let mut c = Group::replicated(3);
    c.members[1].frozen = true;
    let info = c.run(0, "INFO replication");
    let line = info.lines().find(|line| line.contains("port=7001")).expect("the replica");
    let host = line.split(['=', ',']).nth(1).expect("its address");
    assert_eq!(c.run(0, &format!("TANIST FORGET {host} 7001")), "OK");
    let info = c.run(0, "INFO replication");
    assert!(!info.contains("port=7001") && info.contains("port=7002"), "{info}");
}

#[test]
fn replica_that_leaves_an_idle_group_has_departed_at_the_next_hello() {
    let mut c = pair();
    c.members[0].world.node.repl.note_tanist_sentinel();
    let remaining =
        |c: &Group| c.members[0].world.node.repl.election.durable().contacts.peers.present_replicas().count();
    c.stop(1);
    c.advance_ms(1000);
    assert_eq!(remaining(&c), 1);
    c.hello(0, 0);
    assert_eq!(remaining(&c), 0);
}
