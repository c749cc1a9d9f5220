//! `FAILOVER`: its effect on roles and clients, whether it succeeds or fails.

use super::replication::{leader, promote_line};
use super::*;

const NONE: &str = "-ERR No failover in progress.";
const FORCE: &str = "FAILOVER TO 10.0.0.1 7001 FORCE TIMEOUT 10";

/// Returns a cluster in which node 0 is failing over to node 1 and has begun to connect to it.
fn started_failover() -> Group {
    let mut c = Group::replicated(2);
    c.fill(0, "a", 3);
    // Everything is acknowledged.
    c.advance_ms(1);
    let world = &mut c.members[0].world;
    let id = world.connect();
    assert_eq!(world.replies(id, "FAILOVER").first().map(show).as_deref(), Some("OK"));
    c.handle_outputs(0);
    assert!(c.members[0].world.node.is_replica() && c.members[1].world.node.is_replica());
    c
}

#[test]
fn failover_abort_before_target_is_asked_succeeds() {
    let mut c = started_failover();
    assert_eq!(c.run(0, "FAILOVER ABORT"), "OK");
    c.advance_ms(2000);
    assert_eq!(c.run(0, "SET b 1"), "OK");
    assert_eq!(c.run(1, "GET b"), "1", "the replica follows as before");
    assert_eq!(c.members[1].world.node.stats.sync_full, 0);
}

#[test]
fn failover_ends_when_the_new_primary_replies() {
    let mut c = started_failover();
    c.run_until_idle();
    assert!(!c.members[1].world.node.is_replica());
    assert!(c.run(0, "INFO replication").contains("master_failover_state:no-failover"));
    assert_eq!(c.run(0, "SET b 1"), "-READONLY You can't write against a read only replica.");
}

#[test]
fn primary_keeps_its_role_if_target_refuses() {
    let mut c = started_failover();
    let id = c.members[1].world.connect();
    c.members[1].world.replies(id, "ACL SETUSER default -psync");
    c.run_until_idle();
    assert_eq!(c.run(0, "SET b 1"), "OK");
    assert!(c.run(0, "INFO replication").contains("master_failover_state:no-failover"));
}

#[test]
fn target_that_is_already_primary_is_followed() {
    let mut c = started_failover();
    let id = c.members[1].world.connect();
    c.members[1].world.replies(id, "REPLICAOF NO ONE");
    c.advance_times(4, 1000);
    assert!(c.is_primary(1) && !c.is_primary(0));
    assert_eq!((c.run(1, "SET b 1"), c.run(0, "GET b")), ("OK".into(), "1".into()));
    assert!(c.run(0, "INFO replication").contains("master_failover_state:no-failover"));
}

/// Node 1 is promoted, and its connection breaks before node 0 receives the reply.
fn lose_reply(c: &mut Group) {
    while c.members[1].world.node.is_replica() {
        c.handle_outputs(0);
        c.handle_outputs(1);
        for w in 0..c.wires.len() {
            c.deliver(w);
        }
    }
    let last = c.wires.len() - 1;
    c.cut(last);
}

#[test]
fn failover_succeeds_although_the_reply_is_lost() {
    let mut c = started_failover();
    lose_reply(&mut c);
    // It reconnects, is rejected, and connects once more.
    c.advance_times(4, 1000);
    assert_eq!(c.run(1, "SET b 1"), "OK");
    assert_eq!(c.run(0, "GET b"), "1");
    assert!(c.run(0, "INFO replication").contains("master_failover_state:no-failover"));
}

impl Group {
    /// Runs a command that is expected to block on a new connection of node `i`.
    fn blocked(&mut self, i: usize, line: &str) -> SessionId {
        let id = self.members[i].world.connect();
        self.block_on(i, id, line);
        id
    }

    fn block_on(&mut self, i: usize, id: SessionId, line: &str) {
        assert!(self.members[i].world.replies(id, line).is_empty(), "{line} blocks");
    }

    /// Opens a connection of node `i` that follows redirections.
    fn redirected(&mut self, i: usize) -> SessionId {
        let id = self.members[i].world.connect();
        self.members[i].world.run(id, "CLIENT CAPA redirect");
        id
    }

    /// Returns what was sent to a session of node `i` outside of its batches.
    fn received(&mut self, i: usize, id: SessionId) -> Vec<String> {
        let bytes = self.members[i].replies.remove(&id).unwrap_or_default();
        decode(&bytes).iter().map(show).collect()
    }

    fn is_open(&self, i: usize, id: SessionId) -> bool {
        self.members[i].world.node.clients.sessions.get(id).is_some()
    }

    fn is_primary(&self, i: usize) -> bool {
        !self.members[i].world.node.is_replica()
    }
}

/// Returns a cluster whose primary, node 0, is failing over to node 1, which is frozen. Node 0 either waits
/// for it to catch up or, if `target_asked`, has asked it to take over.
fn failing_over(target_asked: bool) -> Group {
    let mut c = Group::replicated(3);
    c.fill(0, "a", 3);
    c.advance_ms(1);
    c.members[1].frozen = true;
    c.fill(0, "b", 3);
    assert_eq!(c.run(0, if target_asked { FORCE } else { "FAILOVER TO 10.0.0.1 7001" }), "OK");
    c.advance_ms(20);
    let state = if target_asked { "failover-in-progress" } else { "waiting-for-sync" };
    assert!(c.run(0, "INFO replication").contains(&format!("master_failover_state:{state}")));
    c
}

#[test]
fn assigning_a_role_ends_a_failover_for_good() {
    let fence = format!("TANIST FENCE g 4 {} 0", leader("1"));
    let ways: [&[&str]; 5] = [
        &[&fence],
        &["TANIST FOLLOW g 4 h 7002 -"],
        &["TANIST FOLLOW g 4 10.0.0.1 7001 -"],
        &["REPLICAOF h 7002"],
        &["REPLICAOF 10.0.0.1 7001"],
    ];
    for (way, target_asked) in ways.into_iter().flat_map(|way| [(way, false), (way, true)]) {
        let mut c = failing_over(target_asked);
        for line in way {
            assert!(!c.run(0, line).starts_with('-'), "{line}");
        }
        assert_eq!(c.run(0, "FAILOVER ABORT"), NONE, "{way:?}");
        assert!(!c.is_primary(0), "{way:?}");
        // Neither a timeout nor a late reply changes the role.
        c.members[1].frozen = false;
        c.advance_times(8, 10_000);
        assert!(!c.is_primary(0) && !c.is_primary(1), "{way:?} {target_asked}");
    }
}

#[test]
fn old_primary_that_follows_its_target_stays_replica() {
    let mut c = failing_over(true);
    // The target is promoted before it reads the old primary's request, and closes the connection.
    let fence = format!("TANIST FENCE g 4 {} 0", leader("1"));
    c.members[1].frozen = false;
    let last = c.wires.len() - 1;
    let late = std::mem::take(&mut c.wires[last].up);
    assert!(!late.is_empty());
    assert!(c.run(1, &fence).contains("promised-epoch 4"));
    let promote = promote_line(&mut c, 1, 4);
    assert_eq!(c.run(1, &promote), "OK");
    assert_eq!(c.run(0, "TANIST FOLLOW g 4 10.0.0.1 7001 -"), "OK");
    c.advance_times(8, 10_000);
    assert!(c.is_primary(1) && !c.is_primary(0));
    assert_eq!((c.run(1, "SET c 1"), c.run(0, "GET c")), ("OK".into(), "1".into()));
}

/// A Redis sentinel assigns a role seconds after the election.
#[test]
fn published_election_ends_a_failover() {
    for (port, epoch, ends) in [(7002, 6, true), (7000, 6, false), (7002, 5, false)] {
        let mut c = failing_over(false);
        let sentinel = c.members[0].world.connect();
        let publish = |c: &mut Group, port: u16, epoch: u64| {
            let hello = format!("10.0.0.9,26379,{},6,g,10.0.0.7,{port},{epoch}", leader("1"));
            c.members[0].world.run(sentinel, &format!("PUBLISH __sentinel__:hello {hello}"))
        };
        c.members[0].world.run(sentinel, "CLIENT SETNAME sentinel-01234567-cmd");
        publish(&mut c, 7000, 5);
        assert_eq!((c.run(0, "FAILOVER ABORT"), c.run(0, FORCE)), ("OK".into(), "OK".into()));
        c.advance_ms(20);
        publish(&mut c, port, epoch);
        let reply = c.run(0, "FAILOVER ABORT");
        assert_eq!((reply.as_str(), c.is_primary(0)), if ends { (NONE, false) } else { ("OK", true) });
    }
}

#[test]
fn only_sentinel_may_promote_during_failover() {
    for target_asked in [false, true] {
        let mut c = failing_over(target_asked);
        assert_eq!(c.run(0, "REPLICAOF NO ONE"), "-ERR REPLICAOF not allowed while failing over.");
        let sentinel = c.members[0].world.connect();
        c.members[0].world.run(sentinel, "CLIENT SETNAME sentinel-01234567-cmd");
        assert_eq!(c.members[0].world.run(sentinel, "SLAVEOF NO ONE"), "OK");
        assert_eq!((c.run(0, "FAILOVER ABORT"), c.run(0, "SET c 1")), (NONE.into(), "OK".into()));
    }
}

#[test]
fn fenced_target_refuses_failover() {
    let mut c = started_failover();
    let id = c.members[1].world.connect();
    c.members[1].world.replies(id, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    c.run_until_idle();
    assert!(!c.is_primary(1) && c.is_primary(0));
}

#[test]
fn transaction_with_failover_is_replicated() {
    let mut c = Group::replicated(2);
    c.advance_ms(1);
    let id = c.members[0].world.connect();
    for line in ["MULTI", "SET a 1", "FAILOVER", "SET b 2", "EXEC"] {
        c.members[0].world.run(id, line);
    }
    c.advance_ms(100);
    assert!(c.is_primary(1) && !c.is_primary(0));
    assert_eq!((c.run(1, "GET a"), c.run(1, "GET b")), ("1".into(), "2".into()));
}

/// Ways in which a failover ends without a new primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum End {
    LateTarget,
    Abort { target_asked: bool },
    Refused,
    Unreachable,
    Silent,
    Shutdown,
}

#[test]
fn blocked_clients_are_served_after_failed_failover() {
    use End::*;
    let ends = [
        LateTarget,
        Abort { target_asked: false },
        Abort { target_asked: true },
        Refused,
        Unreachable,
        Silent,
        Shutdown,
    ];
    for end in ends {
        let mut c = Group::replicated(3);
        c.advance_ms(1);
        let popping = [c.blocked(0, "BLPOP k 0"), c.blocked(0, "BLPOP k 0"), c.blocked(0, "BRPOP k 0")];
        let reading = c.blocked(0, "XREAD BLOCK 0 STREAMS s $");
        let confirming = c.members[0].world.connect();
        c.members[1].frozen = true;
        c.members[0].world.run(confirming, "SET c 1");
        c.block_on(0, confirming, "WAIT 2 0");
        let request = match end {
            LateTarget => "FAILOVER TO 10.0.0.1 7001 TIMEOUT 100",
            Abort { target_asked: false } => "FAILOVER TO 10.0.0.1 7001",
            _ => FORCE,
        };
        assert_eq!(c.run(0, request), "OK");
        c.advance_ms(20);
        let (pushing, adding) = (c.blocked(0, "RPUSH k 1 2 3"), c.blocked(0, "XADD s 1-1 f v"));
        match end {
            LateTarget => c.advance_ms(100),
            Abort { .. } => assert_eq!(c.run(0, "FAILOVER ABORT"), "OK"),
            Refused => {
                let other = c.members[1].world.connect();
                c.members[1].world.replies(other, "ACL SETUSER default -psync");
                c.members[1].frozen = false;
                c.run_until_idle();
            }
            Unreachable => {
                for _ in 0..2 {
                    let last = c.wires.len() - 1;
                    c.cut(last);
                    c.run_until_idle();
                }
            }
            Silent => c.advance_ms(60_000),
            Shutdown => {
                c.members[0].world.replies(pushing, "PING");
                let other = c.members[0].world.connect();
                assert!(c.members[0].world.replies(other, "SHUTDOWN NOSAVE").is_empty());
                c.handle_outputs(0);
                assert_eq!(c.run(0, "SHUTDOWN ABORT"), "OK");
            }
        }
        c.members[1].frozen = false;
        c.run_until_idle();
        assert!(c.is_primary(0), "{end:?}");
        // The shell retries held commands.
        let world = &mut c.members[0].world;
        assert_eq!(
            (world.run(pushing, "RPUSH k 1 2 3"), world.run(adding, "XADD s 1-1 f v")),
            (":3".into(), "1-1".into())
        );
        c.advance_ms(1000);
        let popped = popping.map(|id| c.received(0, id).join(" "));
        assert_eq!(popped, ["[k 1]", "[k 2]", "[k 3]"], "{end:?}");
        assert_eq!(c.received(0, reading), ["[[s [[1-1 [f v]]]]]"], "{end:?}");
        assert_eq!(c.received(0, confirming), [":2"], "{end:?}");
    }
}

/// Commands that demote a primary, and the address that clients are redirected to.
const WAYS: [(&[&str], &str); 4] = [
    (&["FAILOVER"], "10.0.0.1:7001"),
    (&["REPLICAOF h 7001"], "h:7001"),
    (&["TANIST FOLLOW g 4 h 7001 -"], "h:7001"),
    (
        &["TANIST FENCE g 4 1111111111111111111111111111111111111111 0", "TANIST FOLLOW g 4 h 7001 -"],
        "h:7001",
    ),
];

#[test]
fn demotion_closes_or_redirects_blocked_clients() {
    const BLOCKING: [&str; 6] = [
        "BLPOP k 0",
        "BLMOVE k l LEFT LEFT 0",
        "BZPOPMIN k 0",
        "BLMPOP 0 1 k LEFT",
        "XREAD BLOCK 0 STREAMS s $",
        "XREADGROUP GROUP g me BLOCK 0 STREAMS t >",
    ];
    for (way, address) in WAYS {
        let mut c = Group::replicated(2);
        c.run(0, "XGROUP CREATE t g $ MKSTREAM");
        c.advance_ms(1);
        let closed = BLOCKING.map(|line| c.blocked(0, line));
        let redirected = BLOCKING.map(|line| {
            let id = c.redirected(0);
            c.block_on(0, id, line);
            id
        });
        c.advance_ms(1);
        let idle = c.members[0].world.connect();
        for line in way {
            assert!(!c.run(0, line).starts_with('-'), "{line}");
        }
        for id in closed {
            assert_eq!((c.is_open(0, id), c.received(0, id).len()), (false, 0), "{way:?}");
        }
        assert!(!c.is_open(0, idle), "{way:?}");
        for id in redirected {
            assert_eq!(c.received(0, id), [format!("-REDIRECT {address}")], "{way:?}");
            assert!(c.is_open(0, id));
            assert_eq!(c.members[0].world.run(id, "GET k"), format!("-REDIRECT {address}"));
        }
    }
}

/// If the connection were only closed, client libraries would repeat `WAIT` on a new one, where it confirms
/// nothing.
#[test]
fn demotion_ends_wait_with_an_error() {
    let text =
        "-UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";
    for (way, _) in WAYS {
        let mut c = Group::replicated(2);
        c.advance_ms(1);
        let id = c.members[0].world.connect();
        c.members[0].world.run(id, "SET a 1");
        c.block_on(0, id, "WAIT 2 0");
        c.advance_ms(1);
        for line in way {
            c.run(0, line);
        }
        assert_eq!((c.received(0, id), c.is_open(0, id)), (vec![text.to_owned()], false), "{way:?}");
    }
}

#[test]
fn redirect_waits_until_new_primary_is_known() {
    for known in [true, false] {
        let mut c = Group::replicated(2);
        let (popping, writing, reading) = (c.redirected(0), c.redirected(0), c.redirected(0));
        c.block_on(0, popping, "BLPOP k 0");
        c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
        c.block_on(0, writing, "SET a 1");
        c.block_on(0, reading, "GET a");
        c.advance_ms(59_000);
        assert!(c.received(0, popping).is_empty());
        if known {
            c.run(0, "TANIST FOLLOW g 4 h 7001 -");
            assert_eq!(c.received(0, popping), ["-REDIRECT h:7001"]);
            for (id, line) in [(writing, "SET a 1"), (reading, "GET a")] {
                assert_eq!(c.members[0].world.run(id, line), "-REDIRECT h:7001");
            }
        } else {
            c.advance_ms(1_000);
            assert!([popping, writing, reading].iter().all(|&id| !c.is_open(0, id)));
            assert!(c.received(0, popping).is_empty());
        }
    }
}

/// Clients do not wait forever for a target that does not reply.
#[test]
fn clients_are_closed_if_target_never_replies() {
    let mut c = started_failover();
    lose_reply(&mut c);
    c.members[1].frozen = true;
    let (writing, popping) = (c.blocked(0, "SET a 1"), c.blocked(0, "BLPOP k 0"));
    c.advance_ms(59_000);
    assert!(c.is_open(0, writing) && c.is_open(0, popping));
    c.advance_ms(1_000);
    assert!(!c.is_open(0, writing) && !c.is_open(0, popping));
    assert!(c.run(0, "SET a 1").starts_with("-READONLY"));
    c.members[1].frozen = false;
    c.advance_times(4, 20_000);
    assert_eq!((c.run(1, "SET a 2"), c.run(0, "GET a")), ("OK".into(), "2".into()));
}

#[test]
fn wait_confirms_no_write_that_a_full_resync_has_discarded() {
    let mut c = Group::new(2);
    c.fill(1, "other", 10);
    let client = c.members[0].world.connect();
    ["CLIENT CAPA redirect", "SET a 1"].iter().for_each(|line| drop(c.members[0].world.run(client, line)));
    c.members[0].world.node.clients.sessions.get_mut(client).unwrap().last_write = tanist_types::LogPos(1);
    c.follow(0, 1);
    c.run(0, "REPLICAOF NO ONE");
    c.follow(1, 0);
    assert!(c.members[0].world.run(client, "WAIT 1 10").starts_with("-UNBLOCKED"));
}
