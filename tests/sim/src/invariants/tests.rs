//! Each check reports what it exists for, and nothing else.

use super::*;
use tanist_replication::LogEnd;
use tanist_types::Rng;

fn run(name: u64) -> RunId {
    RunId::random(&mut Rng::from_seed(name))
}

fn node_status(role: NodeRole, of: u64, promised: u64, leader: u64, accepted: u64) -> NodeStatus<'static> {
    NodeStatus {
        run: run(of),
        role,
        promised: Promise { epoch: Epoch(promised), leader: Some(run(leader)) },
        accepted: Epoch(accepted),
        log_end: LogEnd { epoch: Epoch(accepted), pos: LogPos(0) },
        voting: true,
        history: ReplId::random(&mut Rng::from_seed(accepted)),
        link: LinkState::None,
        primary: None,
        ex_primary: None,
        members: 0,
        is_member: false,
        standing: Default::default(),
        identity: None,
        sync_refusal: None,
        is_starting: false,
        is_unsaved: false,
        is_state_pending: false,
    }
}

fn broken(seen: &[NodeStatus<'_>]) -> String {
    let mut watch = InvariantChecker::default();
    for s in seen {
        watch.check_node(HostId::node(0), s);
    }
    watch.broken.unwrap_or_default()
}

#[test]
fn new_node_that_serves_beside_the_primary_is_detected() {
    let fails = |is_starting| {
        let (mut watch, id) = (InvariantChecker::default(), HostId::node(0));
        watch.expect_commits();
        watch.check_node(HostId::node(1), &node_status(NodeRole::Idle, 2, 0, 9, 0));
        watch.check_node(id, &NodeStatus { is_starting, ..node_status(NodeRole::Primary, 1, 0, 9, 0) });
        watch.served(id, Epoch(1));
        watch.broken.is_some_and(|problem| problem.starts_with("W26"))
    };
    assert_eq!([false, true].map(fails), [true, false]);
}

#[test]
fn second_primary_in_an_epoch_is_detected() {
    let first = node_status(NodeRole::Primary, 1, 1, 9, 1);
    assert_eq!(broken(&[first, node_status(NodeRole::Primary, 1, 2, 9, 2)]), "");
    assert!(broken(&[first, node_status(NodeRole::Primary, 2, 1, 9, 1)]).starts_with("W1"));
    let next = NodeStatus { history: first.history, ..node_status(NodeRole::Primary, 1, 2, 9, 2) };
    assert!(broken(&[first, next]).starts_with("W1"), "one history in two epochs");
    let other = NodeStatus { history: ReplId::random(&mut Rng::from_seed(77)), ..first };
    assert!(broken(&[first, other]).starts_with("W1"));
}

#[test]
fn broken_promise_is_detected() {
    let first = node_status(NodeRole::Idle, 1, 3, 9, 2);
    assert_eq!(broken(&[first, node_status(NodeRole::Idle, 2, 1, 9, 1)]), "");
    assert!(broken(&[first, node_status(NodeRole::Idle, 1, 2, 9, 2)]).starts_with("W2"));
    assert!(broken(&[first, node_status(NodeRole::Idle, 1, 3, 8, 2)]).starts_with("W2"));
    assert!(broken(&[first, node_status(NodeRole::Idle, 1, 3, 9, 4)]).starts_with("W3"));
}

#[test]
fn write_without_replicas_is_detected() {
    let (n, second) = (HostId::node(0), Duration::from_secs(1));
    let at = Mono::from_millis;
    let broken = |needed, last_received: &[u64], now| {
        let mut watch = InvariantChecker::default();
        watch.require_replicas(needed, second);
        last_received
            .iter()
            .enumerate()
            .for_each(|(i, ms)| watch.received_from_replica(n, ConnId(i as u64), at(*ms)));
        watch.accepted_write(n, at(now));
        watch.broken.unwrap_or_default()
    };
    assert_eq!(broken(2, &[5_000, 5_500], 5_900), "");
    assert!(broken(2, &[4_000, 5_500], 5_900).starts_with("W12"));
    assert_eq!(broken(0, &[], 5_900), "");
    let mut watch = InvariantChecker::default();
    watch.require_replicas(1, second);
    watch.resumed(n, at(5_500));
    watch.accepted_write(n, at(5_900));
    assert_eq!(watch.broken, None, "its count of replicas is outdated after a pause");
}

#[test]
fn forgotten_promise_after_restart_is_detected() {
    let n = HostId::node(0);
    let (first, second) =
        (node_status(NodeRole::Primary, 1, 3, 9, 3), node_status(NodeRole::Idle, 2, 3, 9, 2));
    assert!(broken(&[first, second]).starts_with("W13"), "it was primary in epoch 3");
    let begins = |answered_fence, s: &NodeStatus<'_>| {
        let mut watch = InvariantChecker::default();
        let speaker = NodeStatus { link: LinkState::Up, ..node_status(NodeRole::Replica, 1, 3, 9, 3) };
        match answered_fence {
            true => watch.answered_fence(n, &speaker),
            false => watch.acknowledges(n, &speaker, LogPos(0), None),
        }
        watch.check_node(n, s);
        watch.broken.unwrap_or_default()
    };
    assert_eq!(begins(true, &node_status(NodeRole::Idle, 2, 3, 9, 2)), "");
    assert!(begins(true, &node_status(NodeRole::Idle, 2, 2, 9, 2)).starts_with("W13"));
    let forgets = NodeStatus { voting: false, ..node_status(NodeRole::Idle, 2, 3, 9, 2) };
    assert!(begins(false, &forgets).starts_with("W13"));
    let mut watch = InvariantChecker::default();
    watch.answered_fence(n, &first);
    watch.wiped(n);
    watch.check_node(n, &node_status(NodeRole::Idle, 2, 0, 9, 0));
    assert_eq!(watch.broken, None);
}

#[test]
fn service_below_the_promised_epoch_is_detected() {
    assert_eq!(broken(&[node_status(NodeRole::Idle, 1, 3, 9, 2)]), "");
    assert!(broken(&[node_status(NodeRole::Primary, 1, 3, 9, 2)]).starts_with("W14"));
    let follows = NodeStatus { link: LinkState::Up, ..node_status(NodeRole::Replica, 1, 3, 9, 2) };
    assert!(broken(&[follows]).starts_with("W14"));
}

#[test]
fn second_vote_is_detected() {
    let mut watch = InvariantChecker::default();
    watch.voted(HostId::sentinel(0), 1, RunId::from_bytes([b'a'; 20]));
    watch.voted(HostId::sentinel(0), 1, RunId::from_bytes([b'a'; 20]));
    watch.voted(HostId::sentinel(1), 1, RunId::from_bytes([b'b'; 20]));
    assert_eq!(watch.broken, None);
    watch.voted(HostId::sentinel(0), 1, RunId::from_bytes([b'b'; 20]));
    assert!(watch.broken.unwrap().starts_with("W4"));
}

#[test]
fn replica_ahead_of_its_primary_is_detected() {
    let at = |role, of, pos| {
        let s = node_status(role, of, 0, 9, 0);
        NodeStatus { log_end: LogEnd { pos: LogPos(pos), ..s.log_end }, ..s }
    };
    let found = |primary: &[u64], replica: u64| {
        let mut watch = InvariantChecker::default();
        primary.iter().for_each(|end| watch.check_node(HostId::node(0), &at(NodeRole::Primary, 1, *end)));
        watch.check_node(HostId::node(1), &at(NodeRole::Replica, 2, replica));
        watch.broken.unwrap_or_default()
    };
    assert_eq!(found(&[10], 10), "");
    assert!(found(&[10], 11).starts_with("W5"));
    assert_eq!(found(&[], 11), "", "the history is older than the run");
}

#[test]
fn write_while_stepping_down_belongs_to_the_history() {
    let at = |role, of, pos| {
        let s = node_status(role, of, 0, 9, 0);
        NodeStatus { log_end: LogEnd { pos: LogPos(pos), ..s.log_end }, ..s }
    };
    let (n, other) = (HostId::node(0), HostId::node(1));
    let then = |seen: &[(HostId, NodeStatus<'_>)]| {
        let mut watch = InvariantChecker::default();
        watch.check_node(n, &at(NodeRole::Primary, 1, 10));
        seen.iter().for_each(|(id, s)| watch.check_node(*id, s));
        watch.broken.unwrap_or_default()
    };
    assert_eq!(then(&[(n, at(NodeRole::Idle, 1, 12)), (other, at(NodeRole::Replica, 2, 12))]), "");
    assert!(then(&[(n, at(NodeRole::Idle, 1, 12)), (other, at(NodeRole::Replica, 2, 13))]).starts_with("W5"));
    assert!(
        then(&[(n, at(NodeRole::Idle, 1, 12)), (n, at(NodeRole::Idle, 1, 13))]).starts_with("W5"),
        "it is no longer primary"
    );
    assert!(then(&[(n, at(NodeRole::Idle, 3, 12))]).starts_with("W5"), "another run was not primary");
    let follows = NodeStatus { link: LinkState::Up, ..at(NodeRole::Replica, 1, 12) };
    assert!(then(&[(n, follows)]).starts_with("W5"), "it follows another primary");
}

/// A replica in epoch 1 at this position, in the first run.
fn replica(pos: u64) -> NodeStatus<'static> {
    let s = NodeStatus { link: LinkState::Up, ..node_status(NodeRole::Replica, 1, 1, 9, 1) };
    NodeStatus { log_end: LogEnd { pos: LogPos(pos), ..s.log_end }, ..s }
}

#[test]
fn acknowledgement_beyond_the_log_is_detected() {
    let result = |s: &NodeStatus<'_>, to| {
        let mut watch = InvariantChecker::default();
        watch.acknowledges(HostId::node(0), s, LogPos(to), None);
        watch.broken.unwrap_or_default()
    };
    assert_eq!(result(&replica(9), 9), "");
    assert!(result(&replica(9), 10).starts_with("W15"));
    assert!(result(&NodeStatus { link: LinkState::Down, ..replica(9) }, 9).starts_with("W15"));
}

#[test]
fn loss_of_a_log_reported_as_durable_is_detected() {
    let n = HostId::node(0);
    let restarted = |epoch, pos| {
        let mut watch = InvariantChecker::default();
        watch.check_node(n, &node_status(NodeRole::Idle, 1, 1, 9, 0));
        watch.check_node(n, &NodeStatus { role: NodeRole::Primary, link: LinkState::None, ..replica(5) });
        watch.acknowledges(n, &replica(9), LogPos(9), Some(LogPos(7)));
        watch.restarted(n, LogEnd { epoch: Epoch(epoch), pos: LogPos(pos) });
        watch.broken.unwrap_or_default()
    };
    assert_eq!(restarted(1, 7), "");
    assert_eq!(restarted(2, 6), "");
    assert!(restarted(1, 6).starts_with("W21"));
    assert!(restarted(0, 8).starts_with("W21"));
}

#[test]
fn vote_without_acknowledged_log_is_detected() {
    let n = HostId::node(0);
    let later = |s: NodeStatus<'_>, allow_loss| {
        let mut watch = InvariantChecker::default();
        watch.acknowledges(n, &replica(9), LogPos(9), None);
        if allow_loss {
            watch.allow_loss();
        }
        watch.check_node(n, &s);
        watch.broken.unwrap_or_default()
    };
    assert_eq!(later(replica(9), false), "");
    assert!(later(replica(8), false).starts_with("W15"));
    assert_eq!(later(replica(8), true), "");
    assert_eq!(later(NodeStatus { voting: false, ..replica(8) }, false), "");
    // A primary counts its own log once it has a replica.
    let mut watch = InvariantChecker::default();
    let leads = NodeStatus { role: NodeRole::Primary, link: LinkState::None, ..replica(9) };
    watch.acknowledges(HostId::node(1), &replica(9), LogPos(9), None);
    watch.check_node(n, &leads);
    watch.check_node(n, &NodeStatus { role: NodeRole::Idle, link: LinkState::None, ..replica(8) });
    assert!(watch.broken.is_some_and(|b| b.starts_with("W15")));
}

#[test]
fn history_without_its_marker_is_detected() {
    let seen = |s: NodeStatus<'_>| {
        let mut watch = InvariantChecker::default();
        watch.check_node(HostId::node(0), &node_status(NodeRole::Idle, 1, 1, 9, 0));
        watch.check_node(
            HostId::node(0),
            &NodeStatus { role: NodeRole::Primary, link: LinkState::None, ..replica(9) },
        );
        watch.check_node(HostId::node(1), &s);
        watch.broken.unwrap_or_default()
    };
    assert_eq!(seen(replica(9)), "");
    assert!(seen(replica(0)).starts_with("W16"));
    let log_end = LogEnd { epoch: Epoch(0), pos: LogPos(9) };
    assert!(seen(NodeStatus { log_end, ..replica(9) }).starts_with("W16"));
}

#[test]
fn outdated_claim_is_detected() {
    let claims = |s| NodeStatus { ex_primary: Some(Epoch(1)), ..s };
    let leads = claims(node_status(NodeRole::Primary, 1, 1, 9, 1));
    let idle = claims(node_status(NodeRole::Idle, 1, 2, 9, 1));
    assert_eq!(broken(&[leads, idle]), "");
    assert!(broken(&[idle]).starts_with("W17"), "it was never primary");
    assert!(broken(&[leads, NodeStatus { run: run(2), ..idle }]).starts_with("W17"), "in another run");
    assert!(broken(&[leads, replica(0), idle]).starts_with("W17"), "it has followed since");
}

#[test]
fn vote_revealed_before_it_is_durable_is_detected() {
    let told = |kept: &[u64], epoch| {
        let mut watch = InvariantChecker::default();
        kept.iter().for_each(|epoch| watch.record_durable_vote(HostId::sentinel(0), *epoch));
        watch.check_revealed_vote(HostId::sentinel(0), epoch);
        watch.broken.unwrap_or_default()
    };
    assert_eq!(told(&[3, 2], 3), "");
    assert!(told(&[3], 4).starts_with("W4"));
    assert!(told(&[], 1).starts_with("W4"));
}
