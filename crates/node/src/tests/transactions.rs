//! `MULTI`, `EXEC`, `DISCARD`, `WATCH`, `UNWATCH`.

use super::*;

#[test]
fn exec_runs_queued_commands() {
    let (mut w, c) = World::new().with_client();
    assert_eq!(w.run(c, "EXEC"), "-ERR EXEC without MULTI");
    assert_eq!(w.run(c, "DISCARD"), "-ERR DISCARD without MULTI");
    assert_eq!(w.run(c, "MULTI"), "OK");
    assert_eq!(w.run(c, "SET k 1"), "QUEUED");
    assert_eq!(w.run(c, "GET k"), "QUEUED");
    assert_eq!(w.run(c, "EXEC"), "[OK 1]");
    assert_eq!(w.run(c, "MULTI"), "OK");
    assert_eq!(w.run(c, "EXEC"), "[]");
}

#[test]
fn queueing_error_aborts_exec() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "MULTI");
    assert_eq!(w.run(c, "MULTI"), "-ERR Command 'multi' not allowed inside a transaction");
    assert_eq!(w.run(c, "EXEC"), "-EXECABORT Transaction discarded because of previous errors.");
    w.run(c, "MULTI");
    assert!(w.run(c, "GET").starts_with("-ERR wrong number"));
    assert_eq!(w.run(c, "SET k 1"), "QUEUED");
    assert!(w.run(c, "EXEC").starts_with("-EXECABORT"));
    assert_eq!(w.run(c, "GET k"), "(nil)");
}

#[test]
fn changed_watched_key_aborts_exec() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run(a, "WATCH k other");
    w.run(b, "SET k 1");
    w.run(a, "MULTI");
    w.run(a, "SET k 2");
    assert_eq!(w.run(a, "EXEC"), "(nil)");
    assert_eq!(w.run(a, "GET k"), "1");
    // `EXEC` has removed the watch.
    w.run(b, "SET k 3");
    w.run(a, "MULTI");
    assert_eq!(w.run(a, "EXEC"), "[]");
    // Own changes count too; `UNWATCH` removes the watch.
    w.run(a, "WATCH k");
    w.run(a, "SET k 4");
    w.run(a, "MULTI");
    assert_eq!(w.run(a, "EXEC"), "(nil)");
    w.run(a, "WATCH k");
    w.run(b, "SET k 5");
    w.run(a, "UNWATCH");
    w.run(a, "MULTI");
    assert_eq!(w.run(a, "EXEC"), "[]");
}

/// As in Valkey; visible in `INFO` and `CLIENT LIST`.
#[test]
fn failed_watch_drops_all_watches() {
    let (mut w, [c, other]) = World::new().with_clients();
    // Except after a change of the whole database.
    for (change, watching, keys) in
        [("SET a 1", 0, 0), ("DEL a", 0, 0), ("FLUSHALL", 1, 2), ("SWAPDB 0 1", 1, 2), ("FLUSHDB", 1, 2)]
    {
        w.run(other, "SET a 0");
        w.run(c, "WATCH a b");
        assert!(w.run(other, "INFO clients").contains("watching_clients:1\r\n"), "{change}");
        w.run(other, change);
        w.run(c, "WATCH c");
        let info = w.run(other, "INFO clients");
        let expected = [format!("watching_clients:{watching}\r\n"), format!("total_watched_keys:{keys}\r\n")];
        assert!(expected.iter().all(|line| info.contains(line)), "{change}: {info}");
        w.run(c, "MULTI");
        w.run(c, "PING");
        assert_eq!(w.run(c, "EXEC"), "(nil)", "{change}");
    }
    // Own changes have the same effect, and `UNWATCH` resets it.
    w.run(c, "WATCH a");
    w.run(c, "SET a 1");
    assert!(w.node.clients.watchers.is_empty());
    w.run(c, "UNWATCH");
    w.run(c, "WATCH a");
    assert!(!w.node.clients.watchers.is_empty());
}

/// Valkey 9.1 returns this error for every rejected `EXEC`, and removes the watches.
#[test]
fn rejected_exec_discards_transaction_and_watches() {
    let (mut w, [a, b]) = World::new().with_clients();
    let discarded = "-EXECABORT Transaction discarded because of:";
    w.run(a, "WATCH k");
    w.run(a, "MULTI");
    w.run(a, "SET k 1");
    assert_eq!(w.run(a, "EXEC now"), format!("{discarded} syntax error"));
    assert_eq!(w.run(a, "EXEC"), "-ERR EXEC without MULTI");
    assert!(w.node.clients.watchers.is_empty());
    w.run(b, "SUBSCRIBE c");
    assert!(w.run(b, "EXEC").starts_with(&format!("{discarded} Can't execute 'exec': only")));
}

#[test]
fn subcommand_reset_is_queued_unlike_reset() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "MULTI");
    for line in ["SLOWLOG RESET", "COMMANDLOG RESET slow", "LATENCY RESET", "CLUSTER RESET"] {
        assert_eq!(w.run(c, line), "QUEUED", "{line}");
    }
    let disabled = "-ERR This instance has cluster support disabled";
    assert_eq!(w.run(c, "EXEC"), format!("[OK OK :0 {disabled}]"));
    w.run(c, "SUBSCRIBE x");
    assert!(w.run(c, "SLOWLOG RESET").starts_with("-ERR Can't execute 'slowlog|reset': only"));
}

#[test]
fn subscribe_in_exec_does_not_restrict_later_commands() {
    let (mut w, c) = World::new().with_client();
    w.run_all(c, &["MULTI", "SUBSCRIBE c", "GET k"]);
    assert_eq!(w.run(c, "EXEC"), "[[subscribe c :1] (nil)]");
    assert!(w.run(c, "GET k").starts_with("-ERR Can't execute 'get'"));
}

#[test]
fn write_to_same_key_in_other_database_keeps_watch() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run(a, "WATCH k");
    w.run(b, "SELECT 1");
    w.run(b, "SET k 1");
    w.run(a, "MULTI");
    assert_eq!(w.run(a, "EXEC"), "[]");
}

#[test]
fn closed_client_removes_its_watches() {
    let (mut w, a) = World::new().with_client();
    w.run(a, "WATCH k");
    w.node.closed(a);
    assert!(w.node.clients.watchers.is_empty());
}
