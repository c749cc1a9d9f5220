//! `SHUTDOWN` while a replica lags: how long the node waits, and the replies.

use super::*;
use crate::ShutdownRequest;

/// Returns a primary whose replica has not received the last write.
fn lagging() -> Group {
    let mut c = Group::replicated(2);
    c.members[1].frozen = true;
    c.run(0, "SET a 1");
    let world = &mut c.members[0].world;
    (world.node.config.shutdown_timeout, world.node.config.save) = (10, Vec::new());
    c
}

fn block_on(w: &mut World, line: &str) -> SessionId {
    let client = w.connect();
    assert_eq!(w.raw(client, format!("{line}\r\n").as_bytes()), (Vec::new(), Next::Wait), "{line}");
    client
}

/// Returns whether the node has exited, and its log lines about replicas.
fn outcome(w: &mut World) -> (bool, Vec<String>) {
    let (mut exited, mut lines) = (false, Vec::new());
    for output in w.outs.drain() {
        match output {
            Output::Exit(0) => exited = true,
            Output::Log(_, text) if text.to_lowercase().contains("replica") => lines.push(text),
            _ => {}
        }
    }
    (exited, lines)
}

fn remaining_ms(w: &mut World) -> Option<u64> {
    let info = w.ask("INFO server");
    let value = info.lines().find_map(|line| line.strip_prefix("shutdown_in_milliseconds:"))?;
    Some(value.parse().expect("a number"))
}

#[test]
fn repeated_shutdown_keeps_the_first_deadline() {
    let mut c = lagging();
    let w = &mut c.members[0].world;
    assert_eq!(remaining_ms(w), None);
    block_on(w, "SHUTDOWN");
    w.advance_ms(4000);
    assert_eq!(remaining_ms(w), Some(6000));
    block_on(w, "SHUTDOWN");
    w.node.shutdown_by_signal(w.now, ShutdownRequest::default(), &mut w.outs);
    assert_eq!(remaining_ms(w), Some(6000));
    w.advance_ms(5999);
    assert_eq!(outcome(w), (false, vec!["The shutdown waits until the replicas have caught up.".into()]));
    w.advance_ms(1);
    let lagging = "Lagging replica 10.0.0.1:7001 lacks 50 bytes of the log (lag=10, state=online).";
    let sum = "Shutting down: 0 of 1 replicas are in sync.";
    assert_eq!(outcome(w), (true, vec![lagging.into(), sum.into()]));
}

#[test]
fn shutdown_waits_for_the_full_resync_of_a_replica_but_not_of_a_backup() {
    for (options, exits) in [("", false), (" rdb-only 1", true)] {
        let w = &mut World::new();
        let config = &mut w.node.config;
        (config.shutdown_timeout, config.save) = (10, Vec::new());
        assert_eq!(w.ask("CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 60"), "OK");
        let link = w.connect();
        w.raw(link, format!("REPLCONF capa eof{options}\r\nPSYNC ? -1\r\n").as_bytes());
        assert_eq!(w.ask("SET a 1"), "OK");
        w.node.shutdown_by_signal(w.now, ShutdownRequest::default(), &mut w.outs);
        assert_eq!(outcome(w).0, exits, "{options}");
    }
}

#[test]
fn shutdown_now_ends_the_wait_of_an_earlier_one() {
    let mut c = lagging();
    let w = &mut c.members[0].world;
    block_on(w, "SHUTDOWN");
    assert!(!outcome(w).0);
    block_on(w, "SHUTDOWN NOW");
    assert!(outcome(w).0);
}

#[test]
fn shutdown_abort_replies_to_every_client() {
    let mut c = lagging();
    let w = &mut c.members[0].world;
    let waiting = ["SHUTDOWN", "SHUTDOWN NOSAVE", "SHUTDOWN SAVE"].map(|line| block_on(w, line));
    let other = w.connect();
    w.outs.drain();
    assert_eq!(w.run(other, "SHUTDOWN ABORT"), "OK");
    let outputs: Vec<Output> = w.outs.drain().collect();
    for client in waiting {
        let replied = |o: &Output| {
            matches!(o, Output::Send { session, bytes } if *session == client
                && bytes == "-ERR Errors trying to SHUTDOWN. Check logs.\r\n")
        };
        assert!(outputs.iter().any(replied), "{outputs:?}");
        assert!(outputs.iter().any(|o| matches!(o, Output::Resume(id) if *id == client)));
    }
    assert_eq!(remaining_ms(w), None);
    w.advance_ms(20_000);
    assert!(!outcome(w).0);
    assert_eq!(w.run(other, "SET a 2"), "OK");
}

/// Its `PING` would wait behind the hello, so it would replace a primary that still has unreplicated writes.
#[test]
fn hello_of_a_sentinel_does_not_wait_for_the_shutdown() {
    let mut c = lagging();
    let w = &mut c.members[0].world;
    let sentinel = w.connect();
    w.run(sentinel, "CLIENT SETNAME sentinel-x");
    block_on(w, "SHUTDOWN");
    block_on(w, "PUBLISH __sentinel__:hello hi");
    let end = w.node.log.end();
    w.assert_replies(sentinel, &[("PUBLISH __sentinel__:hello hi", ":0"), ("PING", "PONG")]);
    assert_eq!(w.node.log.end(), end);
}
