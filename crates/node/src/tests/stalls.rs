//! Entries that a node cannot apply: from a primary, and in an append-only file.

use super::replication::{leader, promote_line};
use super::*;
use crate::FileError;

const UNKNOWN_OPTION: [&str; 4] = ["MULTI", "SET a 1", "SET b 1 LATER", "EXEC"];

/// Returns a primary with one key, and its replica.
fn pair() -> Group {
    let mut c = Group::replicated(2);
    c.run(0, "SET old 1");
    c
}

/// Passes entries to the replica, whose primary accepts no further connection. Returns the replica's outputs.
fn receive(c: &mut Group, lines: &[&str]) -> Vec<Output> {
    c.members[0].down = true;
    c.wires[0].down.extend(encode(lines));
    while !c.wires[0].down.is_empty() {
        c.deliver(0);
    }
    let outs = &mut c.members[1].world.outs;
    let (kept, seen): (Vec<_>, _) = outs
        .drain()
        .partition(|out| matches!(out, Output::PrimaryConnect { .. } | Output::PrimaryClose { .. }));
    kept.into_iter().for_each(|out| outs.push(out));
    c.run_until_idle();
    seen
}

fn info(w: &mut World, name: &str) -> String {
    field(&w.ask("INFO everything"), name).unwrap_or_default()
}

fn state(c: &mut Group) -> String {
    info(&mut c.members[1].world, "tanist_apply_state")
}

#[test]
fn replica_stops_before_an_entry_that_it_cannot_run_and_keeps_its_vote() {
    for entry in [
        &["SET a 1 LATER"][..],
        &["LPOP old LATER"],
        &["RESTORE a 0 later"],
        &["EVALSHA 0123456789012345678901234567890123456789 0"],
        &["LPUSH old x"],
        &["MULTI", "SET a 1", "LATER.SET b 1", "EXEC"],
        &["MULTI", "SET a 1", "GETDEL b LATER", "EXEC"],
        &["MULTI", "SET a 1", "XGROUP LATER x g", "EXEC"],
        &["MULTI", "SET a 1", "SELECT 16", "SET b 1", "EXEC"],
        &["MULTI", "SELECT 1", "SET b 1 LATER", "SET a 1", "EXEC"],
    ] {
        let mut c = pair();
        let (end, selected) = (c.end(1), c.members[1].world.node.log.selected);
        let outputs = receive(&mut c, &[entry, &["SET after 1", "REPLCONF GETACK *"]].concat());
        assert!(!outputs.iter().any(|out| matches!(out, Output::PrimarySend { .. })), "{entry:?}");
        assert!(
            outputs
                .iter()
                .any(|out| matches!(out, Output::Log(_, text) if text.contains("cannot be applied")))
        );
        assert_eq!((c.end(1), c.members[1].world.node.log.selected), (end, selected), "{entry:?}");
        assert_eq!(
            [c.run(1, "KEYS *"), c.field(1, "voting"), state(&mut c)],
            ["[old]", "1", "stopped"],
            "{entry:?}"
        );
        let w = &mut c.members[1].world;
        assert_eq!(info(w, "tanist_apply_offset"), end.to_string());
        assert_eq!([info(w, "unexpected_error_replies"), info(w, "tanist_apply_failures")], ["1", "1"]);
    }
}

#[test]
fn part_of_a_transaction_is_not_read_saved_sent_or_promoted() {
    let mut c = pair();
    receive(&mut c, &UNKNOWN_OPTION);
    assert_eq!(state(&mut c), "partial");
    assert_eq!(info(&mut c.members[1].world, "tanist_apply_error"), "command 'set' failed: ERR syntax error");
    assert_eq!([c.field(1, "voting"), info(&mut c.members[1].world, "slave_priority")], ["0", "0"]);
    assert_eq!(c.run(1, "PING"), "PONG");
    for line in
        ["GET a", "KEYS *", "EVAL return(1) 0", "SAVE", "BGSAVE", "BGREWRITEAOF", "REPLICAOF NO ONE", "SYNC"]
    {
        assert!(c.run(1, line).contains("MASTER"), "{line}");
    }
    c.run(1, &format!("TANIST FENCE g 3 {} 0", leader("1")));
    let promote = promote_line(&mut c, 1, 3);
    assert!(c.run(1, &promote).starts_with("-MASTERDOWN"));
    assert!(c.run(1, &format!("{promote} FORCE")).starts_with("-MASTERDOWN"));

    let w = &mut c.members[1].world;
    let client = w.connect();
    assert_eq!(w.run(client, "CONFIG SET appendonly yes"), "OK");
    w.advance_times(3, 3_600_000);
    w.replies(client, "SHUTDOWN SAVE");
    // B9: the node exits when its state file records that its files are outdated.
    loop {
        let outputs: Vec<Output> = w.outs.drain().collect();
        assert!(!outputs.iter().any(|out| matches!(out, Output::SaveBegin { .. })));
        match outputs.iter().find(|out| matches!(out, Output::Persist { .. } | Output::Exit(_))) {
            Some(&Output::Persist { id, .. }) => w.step(Input::Persisted { id, result: Ok(()) }),
            exit => return assert!(matches!(exit, Some(Output::Exit(0)))),
        }
    }
}

#[test]
fn full_resync_ends_the_stall() {
    let mut c = pair();
    receive(&mut c, &UNKNOWN_OPTION);
    c.members[0].down = false;
    c.advance_ms(1_000);
    assert_eq!([state(&mut c), c.run(1, "KEYS *"), c.field(1, "voting")], ["ok", "[old]", "1"]);
    assert_eq!(c.members[0].world.node.stats.sync_full, 2);
}

#[test]
fn pauses_between_full_resyncs_grow_and_end_after_a_calm_time() {
    let mut c = pair();
    let pause = |c: &mut Group| {
        c.wires[0].down.extend(encode(&["SET a 1 LATER"]));
        c.run_until_idle();
        let mut seconds = 0;
        while state(c) != "ok" {
            // Sentinels repeat the name of the primary to a replica whose link is down.
            c.run(1, "REPLICAOF h 7000");
            c.advance_ms(1_000);
            seconds += 1;
        }
        seconds
    };
    assert_eq!([(); 9].map(|()| pause(&mut c)), [0, 1, 2, 4, 8, 16, 32, 60, 60]);
    c.advance_times(60, 10_000);
    assert_eq!(pause(&mut c), 0);
}

#[test]
fn salvage_promotes_partial_data_and_replicas_copy_it() {
    let mut c = Group::replicated(3);
    c.run(0, "SET old 1");
    receive(&mut c, &UNKNOWN_OPTION);
    assert_eq!(c.run(1, "CONFIG SET propagation-error-behavior salvage"), "OK");
    assert_eq!(c.run(1, "REPLICAOF NO ONE"), "OK");
    c.follow(2, 1);
    assert_eq!([c.run(1, "GET a"), c.run(2, "GET a"), state(&mut c)], ["1", "1", "ok"]);
}

#[test]
fn writable_replica_continues_after_errors_of_its_own_keys_but_not_after_unknown_options() {
    let mut c = pair();
    c.run(1, "CONFIG SET replica-read-only no propagation-error-behavior panic");
    c.run(1, "SET list text");
    c.run(0, "LPUSH list x");
    c.run(0, "SET after 1");
    assert_eq!([c.run(1, "GET after"), state(&mut c)], ["1", "ok"]);
    assert_eq!(info(&mut c.members[1].world, "unexpected_error_replies"), "1");
    receive(&mut c, &["SET a 1 LATER"]);
    assert_eq!(state(&mut c), "stopped");
}

#[test]
fn replica_exits_only_if_the_directive_says_panic() {
    for (behavior, exits) in
        [("ignore", false), ("salvage", false), ("panic", true), ("panic-on-replicas", true)]
    {
        let mut c = pair();
        c.run(1, &format!("CONFIG SET propagation-error-behavior {behavior}"));
        let outputs = receive(&mut c, &["SET a 1 LATER"]);
        assert_eq!(outputs.iter().any(|out| matches!(out, Output::Exit(1))), exits, "{behavior}");
        assert_eq!(state(&mut c), "stopped", "{behavior}");
    }
}

fn load(behavior: &str, lines: &[&str]) -> Result<World, FileError> {
    let mut w = World::new();
    w.node.config.set("propagation-error-behavior", &[behavior]).expect("a valid value");
    w.node.load_files_begin(0, w.now, &mut w.outs);
    w.node.load_file_bytes(w.now, &encode(lines), &mut w.outs)?;
    w.node.load_file_end(w.now, true, &mut w.outs)?;
    w.node.load_files_end(w.now, &mut w.outs);
    Ok(w)
}

#[test]
fn file_with_an_unsupported_command_loads_only_for_salvage() {
    for lines in
        [&UNKNOWN_OPTION[..], &["MULTI", "SET a 1", "LATER.SET b 1", "EXEC"], &["SET a 1", "SET a 2 LATER"]]
    {
        for behavior in ["ignore", "panic", "panic-on-replicas"] {
            assert!(matches!(load(behavior, lines), Err(FileError::Command { .. })), "{behavior} {lines:?}");
        }
        assert_eq!(load("salvage", lines).expect("the rest").node.data.total_keys(), 1);
    }
    assert!(load("salvage", &["SELECT 16", "SET a 1"]).is_err(), "the keys would be in another database");
    assert!(
        load("ignore", &["SET a 1", "MULTI", "LATER.SET b 1"]).is_ok(),
        "an unfinished transaction is cut off"
    );
}

/// Commands that are valid, but fail on the data of `SETUP`.
const DATA_ERRORS: [&str; 19] = [
    "LPUSH s x",
    "INCR s",
    "INCRBYFLOAT s 1",
    "INCR max",
    "RENAME missing other",
    "LSET l 5 x",
    "HINCRBY h f 1",
    "ZINCRBY z -inf m",
    "SORT l STORE other",
    "GEORADIUSBYMEMBER z missing 1 m STORE other",
    "PFADD s x",
    "XADD x 1-1 f v",
    "XSETID x 1-1",
    "XGROUP CREATE x g 0",
    "XGROUP SETID x missing 0",
    "XGROUP DESTROY missing g",
    "FUNCTION DELETE missing",
    "EVAL redis.call('set','s','text')error('late') 0",
    "GET l",
];
const SETUP: [&str; 7] = [
    "SET s text",
    "SET max 9223372036854775807",
    "RPUSH l x",
    "HSET h f text",
    "ZADD z inf m",
    "XADD x 5-5 f v",
    "XGROUP CREATE x g 0",
];

#[test]
fn file_continues_after_errors_that_its_data_causes_unless_the_directive_says_panic() {
    for line in DATA_ERRORS {
        let lines = [&SETUP[..], &[line, "MULTI", line, "SET after 1", "EXEC"]].concat();
        for behavior in ["ignore", "panic-on-replicas"] {
            let mut w = load(behavior, &lines).unwrap_or_else(|error| panic!("{line}: {error}"));
            let c = w.connect();
            assert_eq!(
                [w.run(c, "GET after"), info(&mut w, "unexpected_error_replies")],
                ["1", "2"],
                "{line}"
            );
        }
        assert!(load("panic", &lines).is_err(), "{line}");
    }
}

#[test]
fn stream_of_redis_continues_after_errors_that_its_data_causes() {
    let mut c = pair();
    let node = &mut c.members[1].world.node;
    node.repl.accept_source(crate::replication::Source::Any);
    let mut up = node.repl.role.take_upstream().expect("a link");
    node.repl.attach(&mut up, &node.log, None, tanist_replication::AttachKind::Partial).unwrap();
    node.repl.role.put_upstream(up);
    receive(&mut c, &[&SETUP[..], &DATA_ERRORS, &["SET after 1"]].concat());
    assert_eq!([c.run(1, "GET after"), state(&mut c)], ["1", "ok"]);
}

#[test]
fn error_in_info_is_one_line_without_arguments() {
    let mut c = pair();
    receive(&mut c, &["LATER\r\nrole:master secret"]);
    assert_eq!(
        info(&mut c.members[1].world, "tanist_apply_error"),
        "ERR unknown command 'LATER  role:master'"
    );
}
