//! The link to the primary, from the replica's side.

use super::*;
use crate::table::CommandTable;

#[test]
fn replica_uses_sync_if_psync_is_unknown() {
    let mut c = Group::new(2);
    let mut config = ServerConfig::of_redis();
    config.lists.renames.push(tanist_config::Rename {
        old: "psync".into(),
        new: String::new(),
        source_line: Default::default(),
    });
    c.members[0].world.node.table =
        CommandTable::new(&crate::commands::all::commands(), &config.lists.renames, &[]).into();
    c.fill(0, "a", 10);
    c.follow(1, 0);
    c.fill(0, "b", 10);
    assert_eq!((c.run(1, "GET a:9"), c.run(1, "GET b:9")), ("value-9".into(), "value-9".into()));
    c.cut(0);
    c.fill(0, "c", 10);
    c.advance_ms(2000);
    assert_eq!(c.run(1, "DBSIZE"), ":30", "a full resync");
}

/// The rest of the log stays at the primary, and the link does not time out.
#[test]
fn suspended_script_stops_reading_from_the_primary() {
    let mut c = Group::replicated(2);
    let replica = &mut c.members[1].world;
    let (client, other) = (replica.connect(), replica.connect());

    assert!(
        replica.send(client, &[b"EVAL", b"while true do end", b"0"]).0.is_empty(),
        "the script is suspended"
    );

    let writer = c.members[0].world.connect();
    let value = "x".repeat(500_000);
    for i in 0..8 {
        c.members[0].world.run(writer, &format!("SET big:{i} {value}"));
    }
    let mut received = 0;
    while !c.members[1].held {
        c.handle_outputs(0);
        let waiting = c.wires[0].down.len();
        assert!(c.deliver(0), "the replica read everything: {received} bytes");
        received += waiting - c.wires[0].down.len();
        c.handle_outputs(1);
    }
    assert!((1 << 20..2 << 20).contains(&received), "{received}");
    for _ in 0..4 {
        c.members[1].world.advance_ms(50_000);
        c.handle_outputs(1);
    }
    assert!(c.members[1].world.node.repl.is_fresh_replica(), "the link is up");

    assert_eq!(c.members[1].world.run(other, "SCRIPT KILL"), "OK");
    c.members[1].world.advance_ms(1);
    c.run_until_idle();
    assert_eq!(c.run(1, "STRLEN big:7"), ":500000");
    let stats = &c.members[0].world.node.stats;
    assert_eq!((stats.sync_full, stats.sync_partial_ok), (1, 0));
}

#[test]
fn replica_applies_removed_commands_that_the_primary_logs_for_others() {
    let mut c = Group::replicated(2);
    let renames = ["del", "srem", "select", "xgroup", "config"].map(|old| tanist_config::Rename {
        old: old.into(),
        new: String::new(),
        source_line: Default::default(),
    });
    let table = || CommandTable::new(&crate::commands::all::commands(), &renames, &[]);
    assert_eq!(table().find_logged(b"CONFIG", false), None);
    c.members[1].world.node.table = table().into();
    let full_syncs = c.members[0].world.node.stats.sync_full;
    for line in ["SET a 1", "GETDEL a", "SADD s x y", "SPOP s", "XGROUP CREATE t g 0 MKSTREAM"] {
        c.run(0, line);
    }
    c.advance_ms(100);
    assert_eq!((c.run(1, "EXISTS a t"), c.run(1, "SCARD s")), (":1".into(), ":1".into()));
    assert_eq!(c.members[0].world.node.stats.sync_full, full_syncs);
}
