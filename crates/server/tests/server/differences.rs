//! D5: the append-only file of a node that has rejoined by a difference.

use tanist_local::{Server, TIMEOUT};

use super::{directory, ports, program, wait_until};

fn run(node: &Server, lines: &[&str]) -> Vec<String> {
    lines.iter().map(|line| node.request(line).unwrap()).collect()
}

/// Returns a former primary that has rejoined its successor and was restarted from its files, and its number of rewrites.
fn rejoined(own: &[&str], missed: &[&str]) -> (Server, String) {
    let port = ports::free_block(2).unwrap();
    let args = [
        "--appendonly",
        "yes",
        "--appendfsync",
        "always",
        "--enable-debug-command",
        "yes",
        "--replicate-users",
        "yes",
    ];
    let [mut old, mut new] =
        [0, 1].map(|i| Server::node(program(), port + i, directory("difference"), &args).unwrap());
    run(&old, &["MSET a 1 b 1 c 1", "RPUSH list x"]);
    new.follow(&old).unwrap();
    new.request("REPLICAOF NO ONE").unwrap();
    run(&old, own);
    run(&new, missed);
    old.follow(&new).unwrap();
    assert_eq!(new.info("stats", "tanist_sync_difference").unwrap(), "1");
    let rejoined_at: u64 =
        old.info("replication", "repl_backlog_first_byte_offset").unwrap().parse().unwrap();
    let mut client = new.connect().unwrap();
    client.request_line("INCR after").unwrap();
    wait_until("a durable copy", || client.request_line("WAITAOF 0 1 100").unwrap().ends_with(" 1"));
    let (rewrites, expected) =
        (old.info("persistence", "aof_rewrites").unwrap(), run(&new, &["DEBUG DIGEST", "ACL USERS"]));
    let history = new.info("replication", "master_replid").unwrap();
    new.process.kill();
    wait_until("the end of a save", || old.info("persistence", "rdb_bgsave_in_progress").unwrap() == "0");
    old.restart(TIMEOUT).unwrap();
    assert_eq!(run(&old, &["DEBUG DIGEST", "ACL USERS"]), expected);
    assert_eq!(old.info("replication", "master_replid").unwrap(), history);
    let first: u64 = old.info("replication", "repl_backlog_first_byte_offset").unwrap().parse().unwrap();
    assert!(first >= rejoined_at, "the backlog has the old tail from {first}");
    (old, rewrites)
}

#[test]
fn difference_is_appended_and_survives_a_crash() {
    let long_tail = format!("SET own {}", "x".repeat(5_000));
    let script = "SCRIPT LOAD return";
    let (old, rewrites) = rejoined(
        &["MOVE a 2", "RPUSH list y", &long_tail, script],
        &["DEL b", "EXPIRE c 1000", "SADD set x"],
    );
    assert_eq!(rewrites, "0");
    assert_eq!(old.request("SCRIPT EXISTS 63143b6f8007b98c53ca2149822777b3566f9241").unwrap(), "0");
}

#[test]
fn file_is_rewritten_if_the_users_differ() {
    assert_eq!(rejoined(&["ACL SETUSER lost"], &["ACL SETUSER new"]).1, "1");
}

#[test]
fn save_of_the_tail_that_ends_after_the_difference_is_not_loaded() {
    let (old, _) = rejoined(&["SET own 1", "CONFIG SET rdb-key-save-delay 400000", "BGSAVE"], &["DEL b"]);
    assert!(old.dir.join("dump.rdb").exists());
}
