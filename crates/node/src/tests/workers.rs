//! A planned change leaves a worker the time to record the job that it has taken.

use super::replication::leader;
use super::*;
use crate::shutdown::ShutdownRequest;

const PAUSE: &str = "TANIST PAUSE g 5000 10.0.0.1 7001";

/// Returns a group in which a worker has just taken the first of three jobs, and three other connections to its primary.
fn with_taken_job() -> (Group, [SessionId; 3]) {
    let mut c = Group::replicated(2);
    c.run(0, "LPUSH jobs a b c");
    assert_eq!(c.run(0, "BRPOP jobs 1"), "[jobs a]");
    let sessions = [(); 3].map(|()| c.members[0].world.connect());
    (c, sessions)
}

/// Checks that the job can be recorded as Celery does it, and that no other one is taken.
fn assert_only_pops_wait(w: &mut World, recorder: SessionId, taker: SessionId) {
    w.advance_ms(249);
    assert!(w.replies(taker, "BRPOP jobs 1").is_empty());
    w.run_all(recorder, &["MULTI", "ZADD unacked_index 1 a", "HSET unacked a a"]);
    assert_eq!(w.run(recorder, "EXEC"), "[:1 :1]");
}

fn is_resumed(w: &mut World, id: SessionId) -> bool {
    w.outs.drain().any(|output| matches!(output, Output::Resume(resumed) if resumed == id))
}

#[test]
fn commands_that_stop_writes_wait_until_the_last_job_can_be_recorded() {
    for command in [PAUSE, "CLIENT PAUSE 5000 WRITE", "FAILOVER", "SHUTDOWN"] {
        let (mut c, [operator, recorder, taker]) = with_taken_job();
        let w = &mut c.members[0].world;
        assert!(w.replies(operator, command).is_empty(), "{command}");
        assert_only_pops_wait(w, recorder, taker);
        assert!(!is_resumed(w, operator), "{command}");
        w.advance_ms(1);
        assert!(is_resumed(w, operator), "{command}");
        assert!(w.replies(taker, "BRPOP jobs 1").is_empty(), "{command}: a pop has overtaken it");
        w.replies(operator, command);
        assert!(w.node.is_log_frozen() || w.node.is_replica() || w.node.clients.pause.is_some(), "{command}");
    }
}

#[test]
fn preparation_is_pending_until_then_and_pops_continue_without_a_switchover() {
    let (mut c, [_, recorder, taker]) = with_taken_job();
    let prepare = format!("TANIST PREPARE g 4 {} 10000", leader("1"));
    assert_eq!([c.run(0, &prepare), c.run(0, &prepare)], ["PENDING"; 2]);
    assert_only_pops_wait(&mut c.members[0].world, recorder, taker);
    c.advance_ms(1);
    assert_eq!(c.run(0, &prepare), "OK");
    c.advance_ms(500);
    assert_eq!(c.members[0].world.run(taker, "BRPOP jobs 1"), "[jobs b]");
}

#[test]
fn blocked_worker_gets_no_job_meanwhile() {
    let (mut c, [sentinel, pusher, taker]) = with_taken_job();
    let w = &mut c.members[0].world;
    assert!(w.replies(taker, "BRPOP other 0").is_empty() && w.replies(sentinel, PAUSE).is_empty());
    assert_eq!(w.run(pusher, "LPUSH other d"), ":1");
    w.advance_ms(250);
    assert!(w.pushed(taker).is_empty());
    w.advance_ms(500);
    assert_eq!(w.pushed(taker), ["[other d]"]);
}

#[test]
fn signal_stops_writes_only_then() {
    let (mut c, [_, recorder, taker]) = with_taken_job();
    let w = &mut c.members[0].world;
    w.node.shutdown_by_signal(w.now, ShutdownRequest::default(), &mut w.outs);
    assert_only_pops_wait(w, recorder, taker);
    w.advance_ms(100);
    assert!(w.node.shutdown.running.is_some());
}

#[test]
fn job_that_stays_in_a_key_and_a_fence_delay_nothing() {
    let mut c = Group::replicated(2);
    c.run(0, "LPUSH jobs a");
    assert_eq!([c.run(0, "BRPOPLPUSH jobs active 1"), c.run(0, PAUSE)], ["a", "OK"]);
    let (mut c, _) = with_taken_job();
    c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    assert_eq!(c.field(0, "role"), "idle");
}
