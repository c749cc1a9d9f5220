//! The primary's side of observers: OB1, OB2, and the timestamps for backups.

use super::*;
use tanist_replication::Timestamp;

/// Connects an observer of this kind that continues from the end of the log. Returns its session.
fn attach(w: &mut World, kind: &str) -> SessionId {
    w.node.keep_backlog();
    let (link, id, next) = (w.connect(), w.node.log.lineage.current().id, w.node.log.end().0 + 1);
    assert_eq!(w.run(link, &format!("REPLCONF tanist-observer {kind} capa eof listening-port 9")), "OK");
    assert_eq!(w.run(link, &format!("PSYNC {id} {next}")), "CONTINUE");
    link
}

/// Returns what node 0 has sent to a session since the last call.
fn received(c: &mut Group, link: SessionId) -> String {
    c.run_until_idle();
    String::from_utf8_lossy(&c.members[0].replies.remove(&link).unwrap_or_default()).into_owned()
}

/// Returns the writes and timestamps among the new entries. A timestamp is given as the seconds since the test began.
fn timeline(w: &mut World) -> Vec<String> {
    let shown = |entry: String| match entry.strip_prefix("PING ") {
        Some(note) => note
            .strip_prefix("TANIST-TIME:")
            .and_then(Timestamp::parse)
            .map(|at| (at.second - 1_700_000_000).to_string()),
        None => entry.starts_with("SET").then_some(entry),
    };
    w.recorded().into_iter().filter_map(shown).collect()
}

/// Lets time pass without a tick, and then runs a command.
fn run_after(w: &mut World, millis: i64, line: &str) {
    w.now.wall_us += millis * 1000;
    w.ask(line);
}

#[test]
fn acknowledgement_of_an_observer_counts_for_nothing() {
    let (mut w, client) = World::new().with_client();
    let link = attach(&mut w, "standby");
    w.run(client, "SET a 1");
    let end = w.node.log.end();
    w.replies(link, &format!("REPLCONF ACK {end}"));
    assert!(w.replies(client, "WAIT 1 0").is_empty(), "WAIT blocks");
    let info = w.ask("INFO replication");
    let line = format!("tanist_observer0:kind=standby,ip=127.0.0.1,port=9,state=online,offset={end},");
    assert!(
        info.contains("connected_slaves:0") && info.contains(&line) && !info.contains("slave0"),
        "{info}"
    );
    assert!(w.ask("ROLE").ends_with(" []]"));
    assert_eq!(w.ask("FAILOVER"), "-ERR FAILOVER requires connected replicas.");
    assert_eq!(w.ask("CONFIG SET min-replicas-to-write 1"), "OK");
    assert!(w.ask("SET a 2").starts_with("-NOREPLICAS"));
}

#[test]
fn observer_that_lags_delays_neither_writers_nor_a_shutdown() {
    let mut w = crate::tests::replica_links::primary(&["replica", "100mb", "2mb", "60"]);
    assert_eq!(w.ask("CONFIG SET repl-backlog-size 16kb"), "OK");
    attach(&mut w, "backup");
    let write = format!("SET a {}", "x".repeat(100_000));
    (0..50).for_each(|_| assert_eq!(w.ask(&write), "OK"));
    assert!(w.node.repl.replicas.links.has_observers());
    assert!(w.node.repl.replicas.allow_exit(&w.node.log) && !w.node.repl.replicas.links.may_lag());
}

#[test]
fn observer_gets_an_entry_only_when_it_is_committed() {
    for kind in ["standby", "backup"] {
        let mut c = group(3);
        let link = attach(&mut c.members[0].world, kind);
        assert_eq!(c.run(0, "SET committed 1"), "OK");
        assert!(received(&mut c, link).contains("committed"));
        freeze(&mut c, &[1, 2], true);
        assert_eq!(c.run(0, "SET pending 1"), "(none)");
        assert_eq!(received(&mut c, link), "");
        freeze(&mut c, &[1], false);
        assert!(received(&mut c, link).contains("pending"));
    }
}

#[test]
fn demoted_primary_closes_its_observers_without_its_last_entries() {
    let mut c = group(3);
    let link = attach(&mut c.members[0].world, "backup");
    freeze(&mut c, &[1, 2], true);
    c.run(0, "SET pending 1");
    c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    assert!(!received(&mut c, link).contains("pending"));
    assert!(c.members[0].world.node.clients.sessions.get(link).is_none());
}

#[test]
fn snapshot_for_an_observer_ends_only_when_it_is_committed() {
    let mut c = group(3);
    freeze(&mut c, &[1, 2], true);
    c.run(0, "SET pending 1");
    let link = c.members[0].world.connect();
    c.members[0].world.raw(link, &encode(&["REPLCONF tanist-observer standby capa eof", "PSYNC ? -1"]));
    let snapshot = received(&mut c, link);
    let mark = &snapshot.split_once("$EOF:").unwrap().1[..40];
    assert!(snapshot.contains("pending") && snapshot.matches(mark).count() == 1);
    freeze(&mut c, &[1], false);
    assert_eq!(received(&mut c, link), mark);
}

#[test]
fn snapshot_of_an_observer_yields_to_that_of_a_replica() {
    let mut w = crate::tests::replica_links::primary(&[]);
    let value = "x".repeat(100_000);
    (0..10).for_each(|i| drop(w.ask(&format!("SET {i} {value}"))));
    let link = w.connect();
    w.raw(link, &encode(&["REPLCONF tanist-observer standby capa eof", "PSYNC ? -1"]));
    // The observer reads nothing.
    w.advance_times(20, 1);
    w.outs.drain();
    assert!(w.ask("INFO replication").contains("state=send_bulk"));
    w.replica();
    assert!(!w.node.repl.replicas.links.has_observers());
}

#[test]
fn backup_gets_nolog_instead_of_a_full_resync() {
    let mut c = Group::replicated(2);
    let (id, ahead) = (c.field(0, "replid"), c.end(0) + 100);
    let other = "1".repeat(40);
    for (node, request, reply) in [
        (0, "? -1".to_owned(), "-NOLOG the log of this node needs a position"),
        (0, format!("{other} 1"), "-NOLOG the log of this node has another history"),
        (0, format!("{id} {ahead}"), "-NOLOG the log of this node lacks the last entries of the observer"),
        (1, format!("{id} 1"), "-NOPRIMARYLINK only a primary serves observers"),
    ] {
        let w = &mut c.members[node].world;
        let link = w.connect();
        w.run(link, "REPLCONF tanist-observer backup capa eof");
        assert_eq!(w.run(link, &format!("PSYNC {request}")), reply);
        assert_eq!(w.run(link, "PING"), "PONG", "it is still a client");
    }
    assert_eq!(c.members[0].world.node.stats.sync_full, 1);
}

#[test]
fn each_second_has_one_timestamp_before_its_first_write() {
    let mut w = World::new();
    attach(&mut w, "backup");
    w.record();
    for (millis, line) in [(0, "SET a 1"), (999, "SET a 2"), (1, "SET a 3"), (3_000, "SET a 4")] {
        run_after(&mut w, millis, line);
    }
    w.advance_times(4, 500);
    assert_eq!(timeline(&mut w), ["0", "SET a 1", "SET a 2", "1", "SET a 3", "4", "SET a 4", "5", "6"]);
}

#[test]
fn log_has_no_timestamps_without_a_backup() {
    let mut c = Group::replicated(2);
    let w = &mut c.members[0].world;
    attach(w, "standby");
    w.record();
    run_after(w, 1_000, "SET a 1");
    w.advance_times(2, 1_000);
    assert_eq!(timeline(w), ["SET a 1"]);
}

#[test]
fn timestamps_continue_while_the_backlog_can_have_the_position_of_a_backup() {
    let mut w = World::configured(&[NO_SAVES, ("repl-backlog-size", "16kb")]);
    let link = attach(&mut w, "backup");
    w.step(Input::Closed(link));
    w.record();
    run_after(&mut w, 1_000, "SET a 1");
    assert_eq!(timeline(&mut w), ["1", "SET a 1"]);
    w.ask(&format!("APPEND a {}", "x".repeat(16 << 10)));
    run_after(&mut w, 1_000, "SET a 2");
    assert_eq!(timeline(&mut w), ["SET a 2"]);
}

#[test]
fn promoted_replica_continues_the_timestamps() {
    let mut c = group(3);
    attach(&mut c.members[0].world, "backup");
    c.advance_ms(1_000);
    c.stop(0);
    c.members[1].world.record();
    fail_over(&mut c, 1, 4);
    let w = &mut c.members[1].world;
    w.now.wall_us += 1_000_000;
    assert_eq!(c.run(1, "SET a 1"), "OK");
    assert_eq!(timeline(&mut c.members[1].world), ["1", "2", "SET a 1"]);
}

#[test]
fn timestamps_outlast_a_burst_before_the_promotion() {
    let mut c = group(3);
    attach(&mut c.members[0].world, "backup");
    assert_eq!(c.run(1, "CONFIG SET repl-backlog-size 16kb"), "OK");
    c.advance_ms(1_000);
    c.run(0, &format!("APPEND a {}", "x".repeat(32 << 10)));
    c.stop(0);
    fail_over(&mut c, 1, 4);
    c.members[1].world.record();
    c.members[1].world.now.wall_us += 1_000_000;
    assert_eq!(c.run(1, "SET a 1"), "OK");
    assert_eq!(timeline(&mut c.members[1].world), ["2", "SET a 1"]);
}

#[test]
fn backup_learns_the_changed_settings() {
    let mut w = World::configured(&[NO_SAVES, ("hash-max-listpack-entries", "1000")]);
    assert_eq!(w.ask("REPLCONF tanist-settings"), "[hash-max-listpack-entries 1000]");
}

#[test]
fn timestamp_of_a_shard_has_its_slots() {
    let (mut w, _) = crate::tests::cluster::pair(&[]);
    attach(&mut w, "backup");
    w.record();
    assert_eq!(w.ask("SET b 1"), "OK");
    assert_eq!(w.recorded()[..2], ["PING TANIST-UNTIMED", "PING TANIST-TIME:1700000000/0-9999/-"]);
    assert_eq!(w.ask("REPLCONF tanist-observer standby"), "-ERR a cluster cannot have a standby");
}
