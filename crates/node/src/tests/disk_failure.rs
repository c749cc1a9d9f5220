//! A node whose disk has failed: what it reports, its part in a switchover, and when a signal ends it.

use super::replication::{leader, promote_line};
use super::*;
use crate::ShutdownRequest;

/// Returns a primary with a replica. Both have save points.
fn pair() -> Group {
    let mut c = Group::replicated(2);
    assert_eq!(c.run(0, "SET a 1"), "OK");
    c.advance_ms(100);
    c
}

/// Fills the disk of a node, which a snapshot then finds.
fn fill_disk(c: &mut Group, i: usize) {
    c.members[i].broken_disk = true;
    c.run(i, "BGSAVE");
    c.advance_ms(100);
}

/// Sends SIGTERM to a node.
fn terminate(c: &mut Group, i: usize) {
    let world = &mut c.members[i].world;
    world.node.shutdown_by_signal(world.now, ShutdownRequest::default(), &mut world.outs);
    c.advance_ms(100);
}

/// Promotes node 1, although node 0 cannot save its promise.
fn switch_over(c: &mut Group) {
    let fence = format!("TANIST FENCE g 4 {} 0", leader("1"));
    assert!(c.run(0, &fence).contains("disk state-failed"), "F5");
    assert_eq!((c.field(0, "role"), c.field(0, "promised-epoch")), ("idle".into(), "4".into()));
    c.run(1, &fence);
    let promote = promote_line(c, 1, 4);
    assert_eq!(c.run(1, &promote), "OK");
    c.run(0, "TANIST FOLLOW g 4 h 7001 -");
    c.advance_ms(100);
}

#[test]
fn failed_disk_is_reported_and_not_trusted_at_once_after_its_repair() {
    let mut c = pair();
    let report = |c: &mut Group| format!("{} {}", c.field(0, "disk"), c.field(0, "misconf"));
    assert_eq!(report(&mut c), "ok 0");
    fill_disk(&mut c, 0);
    assert_eq!(report(&mut c), "snapshot-failed 1");
    c.run(0, "TANIST POLICY g majority");
    assert_eq!(report(&mut c), "state-failed 1");
    assert!(
        c.run(0, "INFO replication").contains("tanist_disk_state:state-failed\r\ntanist_disk_error:no space")
    );
    c.members[0].broken_disk = false;
    c.advance_ms(1_000);
    assert_eq!(report(&mut c), "snapshot-failed 1");
    c.run(0, "CONFIG SET stop-writes-on-bgsave-error no");
    c.advance_ms(100);
    assert_eq!(report(&mut c), "snapshot-failed 0");
    c.run(0, "BGSAVE");
    c.advance_ms(100);
    assert_eq!(report(&mut c), "recovered 0");
    c.advance_ms(10_000);
    assert_eq!(report(&mut c), "ok 0");
}

#[test]
fn disk_is_slow_while_the_state_file_takes_seconds() {
    let mut c = pair();
    c.members[1].slow_state = true;
    assert_eq!(c.run(1, &format!("TANIST PREPARE g 4 {} 10000", leader("1"))), "PENDING");
    c.advance_times(19, 100);
    assert_eq!(c.field(1, "disk"), "ok");
    c.advance_times(2, 100);
    assert_eq!(c.field(1, "disk"), "slow");
    c.members[1].release_disk();
    c.advance_times(2, 100);
    assert_eq!(c.field(1, "disk"), "ok");
}

#[test]
fn preparation_is_unsaved_only_after_its_own_write_has_failed() {
    let mut c = pair();
    fill_disk(&mut c, 0);
    c.run(0, "TANIST POLICY g majority");
    let prepare = format!("TANIST PREPARE g 4 {} 10000", leader("1"));
    assert_eq!([c.run(0, &prepare), c.run(0, &prepare)], ["PENDING", "UNSAVED"]);
    c.members[0].broken_disk = false;
    c.advance_ms(1_000);
    assert_eq!(c.run(0, &prepare), "OK");
}

/// R1
#[test]
fn former_primary_follows_at_once_and_acknowledges_when_its_disk_works() {
    let mut c = pair();
    fill_disk(&mut c, 0);
    switch_over(&mut c);
    assert!(c.run(0, "SET b 1").starts_with("-READONLY"), "clients look for the new primary");
    assert_eq!((c.run(1, "SET b 1"), c.run(0, "GET b")), ("OK".into(), "1".into()));
    let has_acknowledged = |c: &mut Group| {
        c.advance_ms(1_000);
        let world = &c.members[1].world;
        world.node.repl.replicas.have_all(&world.node.log)
    };
    assert!(!has_acknowledged(&mut c));
    c.members[0].broken_disk = false;
    assert!(has_acknowledged(&mut c));
}

#[test]
fn signal_ends_a_node_that_cannot_save_only_if_its_primary_has_its_data() {
    type Change = fn(&mut Group);
    let cases: [(usize, Change, bool); 7] = [
        (0, |_| {}, false),
        (1, |_| {}, true),
        (0, |c| c.stop(1), false),
        (1, |c| c.stop(0), false),
        (0, |c| c.members[0].world.node.work_without_state_file(), false),
        (1, |c| drop(c.run(1, "CONFIG SET replica-read-only no")), false),
        (
            0,
            |c| {
                c.members[1].frozen = true;
                c.run(0, "SET b 1");
            },
            false,
        ),
    ];
    for (case, (i, change, ends)) in cases.into_iter().enumerate() {
        let mut c = pair();
        change(&mut c);
        c.members[i].broken_disk = true;
        terminate(&mut c, i);
        c.advance_times(12, 1_000);
        assert_eq!(c.members[i].has_exited, ends, "case {case}");
        assert_eq!(c.members[i].world.node.is_ending(), ends, "case {case}");
    }
}

#[test]
fn refused_shutdown_is_repeated_only_for_a_supervisor_and_until_it_is_aborted() {
    for (repeats, aborts) in [(true, false), (true, true), (false, false)] {
        let mut c = pair();
        c.stop(1);
        c.members[0].broken_disk = true;
        c.run(0, "SET b 1");
        let world = &mut c.members[0].world;
        let request = ShutdownRequest { repeats, ..ShutdownRequest::default() };
        world.node.shutdown_by_signal(world.now, request, &mut world.outs);
        c.advance_times(20, 1_000);
        assert_eq!((c.members[0].has_exited, c.members[0].world.node.repeats_shutdown()), (false, repeats));
        if aborts {
            assert_eq!(c.run(0, "SHUTDOWN ABORT"), "OK");
        }
        c.members[0].broken_disk = false;
        c.advance_times(20, 1_000);
        assert_eq!(c.members[0].has_exited, repeats && !aborts, "{repeats} {aborts}");
    }
}

#[test]
fn shutdown_command_still_reports_that_it_cannot_save() {
    let mut c = pair();
    c.members[1].broken_disk = true;
    let world = &mut c.members[1].world;
    let client = world.connect();
    world.replies(client, "SHUTDOWN");
    c.advance_ms(100);
    assert!(c.members[1].replies[&client].starts_with(b"-ERR Errors trying to SHUTDOWN"));
    // With a failed append-only file it fails at once.
    let world = &mut c.members[1].world;
    world.node.log.file.pretend_complete();
    world.step(Input::FileFailed("no space".into()));
    c.advance_ms(1);
    assert!(c.run(1, "SHUTDOWN").starts_with("-ERR Errors trying to SHUTDOWN"));
    assert!(!c.members[1].has_exited);
}

#[test]
fn signal_lets_a_primary_with_a_failed_disk_wait_for_its_successor() {
    let mut c = pair();
    c.run(0, "SUBSCRIBE __tanist__:state");
    fill_disk(&mut c, 0);
    terminate(&mut c, 0);
    assert!(!c.members[0].has_exited);
    switch_over(&mut c);
    c.advance_times(2, 1_000);
    assert!(c.members[0].has_exited);
    assert_eq!(c.run(1, "GET a"), "1");
}

#[test]
fn signal_ends_a_primary_after_the_switchover_that_its_final_write_causes() {
    for (has_log_file, is_replaced) in [(false, true), (true, true), (false, false), (true, false)] {
        let mut c = pair();
        c.run(0, "SUBSCRIBE __tanist__:state");
        c.members[0].broken_disk = true;
        let world = &mut c.members[0].world;
        if has_log_file {
            world.node.log.file.pretend_complete();
        }
        world.node.shutdown_by_signal(world.now, ShutdownRequest::default(), &mut world.outs);
        if has_log_file {
            world.step(Input::FileFailed("no space".into()));
        }
        c.advance_times(2, 100);
        assert!(c.members[0].world.node.is_ending() && !c.members[0].has_exited, "{has_log_file}");
        assert!(c.run(0, "SET b 1").starts_with("-MISCONF"));
        if is_replaced {
            switch_over(&mut c);
        }
        c.advance_times(5, 1_000);
        let ends = (c.members[0].has_exited, c.members[0].world.node.is_ending());
        assert_eq!(ends, (is_replaced, is_replaced), "{has_log_file}");
    }
}

#[test]
fn replica_that_cannot_store_a_snapshot_pauses_longer_each_time_until_its_disk_works() {
    let mut c = Group::new(2);
    c.run(0, "SET a 1");
    c.run(1, "SET old 1");
    assert_eq!(c.run(1, "CONFIG SET repl-diskless-load disabled"), "OK");
    c.members[1].broken_disk = true;
    assert_eq!(c.run(1, "REPLICAOF h 7000"), "OK");
    c.advance_times(160, 250);
    let attempts = c.members[0].world.node.stats.sync_full;
    assert!((3..=8).contains(&attempts), "{attempts}");
    c.members[1].broken_disk = false;
    c.advance_times(12, 250);
    assert_eq!(c.run(1, "GET a"), "1");
}

#[test]
fn replica_keeps_a_bounded_log_for_a_file_that_fails() {
    let mut c = pair();
    let world = &mut c.members[1].world;
    world.node.config.repl_backlog_size = 16 << 10;
    world.node.repl.configure(&world.node.config, &mut world.node.log, world.now);
    world.node.repl.replicas.scale = 4096;
    world.node.log.file.pretend_complete();
    world.step(Input::FileFailed("no space".into()));
    let needs_log = |c: &mut Group, writes| {
        (0..writes).for_each(|_| drop(c.run(0, &format!("SET b {}", "x".repeat(1_000)))));
        c.advance_ms(100);
        c.members[1].world.node.log.file.needs_from().is_some()
    };
    assert_eq!([needs_log(&mut c, 10), needs_log(&mut c, 10)], [true, false]);
    assert_eq!(c.end(1), c.end(0));
}
