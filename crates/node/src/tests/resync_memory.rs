//! A full cache stays within its memory while a replica copies it over a slow link.

use super::*;

const LIMIT: u64 = 12 << 20;
/// That of a small node.
const RESERVE: u64 = 8 << 20;
const VALUE: usize = 16 << 10;

/// What has happened in 20 seconds.
#[derive(Default, Debug)]
struct Result {
    peak: u64,
    is_cancelled: bool,
    is_transferred: bool,
    has_waited: bool,
    /// The writes in each second of the transfer.
    writes: Vec<usize>,
}

/// Lets a client write 5 MB/s, while a replica with these options of `REPLCONF` reads 256 kB in each `period` of milliseconds, or
/// nothing.
fn slow_resync(setting: &str, options: &str, period: Option<usize>) -> Result {
    let mut w = super::replica_links::primary(&[]);
    let limits = format!("maxmemory {LIMIT} maxmemory-policy allkeys-random repl-backlog-size 64kb");
    assert_eq!(w.ask(&format!("CONFIG SET {limits} {setting}")), "OK");
    let (writer, link, mut key) = (w.connect(), w.connect(), 0);
    let mut write = |w: &mut World| {
        key += 1;
        w.send(writer, &[b"SET", key.to_string().as_bytes(), &[b'x'; VALUE]]).1 == Next::Wait
    };
    (0..LIMIT as usize / VALUE).for_each(|_| assert!(!write(&mut w)));
    w.raw(link, &encode(&[&format!("REPLCONF capa eof {options}"), "PSYNC ? -1"]));
    let (mut result, mut waits) = (Result::default(), false);
    for round in 0..2_000 {
        if period.is_some_and(|period| round * 10 % period == 0) {
            w.step(Input::Drained(link));
        }
        w.advance_ms(10);
        for output in w.outs.drain().collect::<Vec<_>>() {
            match output {
                Output::Resume(_) => waits = false,
                Output::Close { session, .. } => result.is_cancelled |= session == link,
                Output::Persist { id, .. } => w.step(Input::Persisted { id, result: Ok(()) }),
                _ => {}
            }
        }
        let stage = w.node.repl.replicas.links.resyncs(w.node.log.end()).next().map(|resync| resync.stage);
        result.is_transferred = matches!(stage, Some(tanist_replication::ResyncStage::Loading { .. }));
        if result.is_transferred || result.is_cancelled {
            break;
        }
        result.writes.resize(round / 100 + 1, 0);
        for _ in 0..3 {
            waits = waits || write(&mut w);
            result.has_waited |= waits;
            result.writes[round / 100] += usize::from(!waits);
        }
        result.peak = result.peak.max(w.node.memory_users().parts(None).used());
    }
    result
}

#[test]
fn writers_are_slowed_down_so_that_the_resync_ends_within_the_reserve() {
    let result = slow_resync("repl-throttling-enabled yes", "capa psync2", Some(250));
    assert!(result.is_transferred && result.peak < LIMIT + RESERVE, "{result:?}");
    assert!(result.writes[..10].iter().all(|count| *count > 0), "{result:?}");
}

#[test]
fn resync_for_which_no_writer_waits_is_cancelled_at_the_reserve() {
    for (throttling, options, reads) in
        [("no", "capa psync2", Some(250)), ("yes", "capa psync2", None), ("yes", "rdb-only 1", None)]
    {
        let result = slow_resync(&format!("repl-throttling-enabled {throttling}"), options, reads);
        assert!(result.is_cancelled && result.peak < LIMIT + RESERVE + (1 << 20), "{options}: {result:?}");
    }
}

/// PA2
#[test]
fn with_quorum_commit_writers_wait_only_for_a_resync_that_is_not_hopeless() {
    let result = slow_resync("quorum-commit yes", "capa psync2", Some(150));
    assert!(result.is_transferred && result.peak < LIMIT + RESERVE, "{result:?}");
    let result = slow_resync("quorum-commit yes", "capa psync2", Some(1_000));
    assert!(result.is_cancelled && !result.has_waited, "{result:?}");
}

/// Returns a full primary with a value of `RESERVE` bytes and half as many more.
fn primary_with_large_value() -> World {
    let mut w = super::replica_links::primary(&[]);
    assert_eq!(w.ask("CONFIG SET repl-backlog-size 64kb"), "OK");
    w.ask(&format!("SETRANGE large {} x", RESERVE * 3 / 2));
    assert_eq!(w.ask("CONFIG SET maxmemory 13mb"), "OK");
    w
}

/// Runs a resync whose replica reads quickly, with a `change` soon after its start. Returns whether it is cancelled.
fn is_cancelled(w: &mut World, change: impl Fn(&mut World)) -> bool {
    let link = w.connect();
    w.raw(link, &encode(&["REPLCONF capa eof capa psync2", "PSYNC ? -1"]));
    for round in 0..200 {
        for output in w.outs.drain().collect::<Vec<_>>() {
            if let Output::Persist { id, .. } = output {
                w.step(Input::Persisted { id, result: Ok(()) });
            }
        }
        if round == 5 {
            change(w);
        }
        w.step(Input::Drained(link));
        w.advance_ms(10);
    }
    let is_closed = w.node.repl.replicas.links.resyncs(w.node.log.end()).next().is_none();
    w.step(Input::Closed(link));
    w.advance_ms(100);
    is_closed
}

#[test]
fn value_beyond_the_reserve_does_not_cancel_a_resync() {
    assert!(!is_cancelled(&mut primary_with_large_value(), |_| {}));
}

#[test]
fn resync_after_a_cancelled_one_gets_twice_the_reserve_and_the_next_one_does_not() {
    let mut w = primary_with_large_value();
    let writer = w.connect();
    let write = |w: &mut World| {
        w.send(writer, &[b"PUBLISH", b"news", &vec![b'x'; RESERVE as usize * 3 / 2]]);
    };
    assert_eq!([(); 3].map(|()| is_cancelled(&mut w, write)), [true, false, true]);
}

#[test]
fn online_replicas_that_stall_together_hold_no_more_than_their_hard_limit() {
    let hard = LIMIT / 6;
    let mut w = super::replica_links::primary(&["replica", &hard.to_string(), "0", "0"]);
    let limits = format!("maxmemory {LIMIT} maxmemory-policy allkeys-random repl-backlog-size 64kb");
    assert_eq!(w.ask(&format!("CONFIG SET {limits}")), "OK");
    let (writer, mut peak) = (w.connect(), 0);
    let fill =
        |w: &mut World, key: u64| w.send(writer, &[b"SET", key.to_string().as_bytes(), &[b'x'; VALUE]]);
    let keys = LIMIT / VALUE as u64;
    (0..keys).for_each(|key| _ = fill(&mut w, key));
    let _links = [w.replica(), w.replica()];
    for key in keys..2 * keys {
        fill(&mut w, key);
        peak = peak.max(w.node.memory_users().parts(None).used());
    }
    assert_eq!(w.info(writer, "client_output_buffer_limit_disconnections"), "2");
    assert!((LIMIT + hard / 2..LIMIT + hard + (1 << 20)).contains(&peak), "{peak}");
}

#[test]
fn replica_that_stops_reading_holds_no_more_than_the_reserve_by_default() {
    let mut w = super::replica_links::primary(&[]);
    let limits = format!("maxmemory {LIMIT} maxmemory-policy allkeys-random repl-backlog-size 64kb");
    assert_eq!(w.ask(&format!("CONFIG SET {limits}")), "OK");
    let (writer, _link, mut peak) = (w.connect(), w.replica(), 0);
    for key in 0..4 * LIMIT / VALUE as u64 {
        w.send(writer, &[b"SET", key.to_string().as_bytes(), &[b'x'; VALUE]]);
        w.advance_ms(5);
        peak = peak.max(w.node.memory_users().parts(None).used());
    }
    assert_eq!(w.info(writer, "connected_slaves"), "0");
    assert!(peak < LIMIT + RESERVE + (2 << 20), "{peak}");
}
