//! A busy node: sentinels overtake its clients, and its primary receives notices.

use super::{Server, Session};
use std::net::Shutdown;
use tanist_local::{ports, wait_until};

const NAME: &str = "CLIENT SETNAME sentinel-1234abcd-cmd";
/// Together, the slow commands of a test take 20 seconds.
const SLOW_COMMANDS: usize = 100;
const SLOW_WRITE: &str = "DEBUG SLEEP 0.2\r\nINCR writes\r\n";

fn start(name: &str, threads: &str) -> Server {
    Server::start(name, &["--enable-debug-command", "yes", "--io-threads", threads, "--save", ""])
}

fn client(server: &Server) -> Session {
    let mut client = server.connect();
    assert_eq!(client.command("PING"), "PONG");
    client
}

fn sentinel(server: &Server) -> Session {
    let mut sentinel = server.connect();
    assert_eq!(sentinel.command(NAME), "OK");
    sentinel
}

/// Returns the number of writes that the node has run.
fn writes(sentinel: &mut Session) -> usize {
    let info = sentinel.command("INFO persistence");
    info.lines().find_map(|line| line.strip_prefix("rdb_changes_since_last_save:")?.parse().ok()).unwrap()
}

#[test]
fn orders_overtake_a_queue_of_clients_also_on_a_new_connection() {
    for threads in ["1", "2"] {
        let server = start(&format!("overtake-{threads}"), threads);
        let (mut old, mut clients) =
            (sentinel(&server), (0..SLOW_COMMANDS).map(|_| client(&server)).collect::<Vec<_>>());
        clients.iter_mut().for_each(|client| client.send(SLOW_WRITE.as_bytes()));
        wait_until("the first writes", || writes(&mut old) >= 3);
        let mut new = sentinel(&server);
        assert_eq!(new.command(&format!("SLAVEOF 127.0.0.1 {}", ports::free_block(1).unwrap())), "OK");
        assert!(writes(&mut old) < SLOW_COMMANDS / 2, "{threads} threads");
    }
}

#[test]
fn promotion_does_not_overtake_the_writes_of_the_link_and_later_orders_overtake_again() {
    let port = ports::free_block(1).unwrap().to_string();
    let primary = Server::start("ahead-primary", &["--port", &port, "--repl-diskless-sync-delay", "0"]);
    let replica = start("ahead-replica", "1");
    let (mut writer, mut operator) = (client(&primary), client(&replica));
    assert_eq!(operator.command(&format!("REPLICAOF 127.0.0.1 {port}")), "OK");
    assert_eq!([writer.command("SET a 1"), writer.command("WAIT 1 0")], ["OK", "1"]);
    let (mut leader, mut observer) = (sentinel(&replica), sentinel(&replica));
    let mut clients: Vec<_> = (0..SLOW_COMMANDS).map(|_| client(&replica)).collect();
    clients[..10].iter_mut().for_each(|client| client.send(b"DEBUG SLEEP 0.2\r\n"));
    wait_until("the first slow command", || observer.command("INFO commandstats").contains("cmdstat_debug"));
    assert_eq!([writer.command("SET a 2"), leader.command("SLAVEOF NO ONE")], ["OK"; 2]);
    assert_eq!(operator.command("GET a"), "2");

    assert_eq!(leader.command("PING"), "PONG");
    clients[10..].iter_mut().for_each(|client| client.send(SLOW_WRITE.as_bytes()));
    let before = writes(&mut observer);
    wait_until("the first writes", || writes(&mut observer) >= before + 2);
    assert!(writes(&mut leader) < SLOW_COMMANDS / 2);
}

#[test]
fn orders_overtake_again_after_any_transaction_of_a_sentinel_on_a_replica() {
    let port = ports::free_block(1).unwrap().to_string();
    let primary = Server::start("detour-primary", &["--port", &port, "--repl-diskless-sync-delay", "0"]);
    let replica = start("detour-replica", "1");
    let (mut writer, mut operator) = (client(&primary), client(&replica));
    assert_eq!(operator.command("CONFIG SET replica-read-only no"), "OK");
    assert_eq!(operator.command(&format!("REPLICAOF 127.0.0.1 {port}")), "OK");
    assert_eq!([writer.command("SET a 1"), writer.command("WAIT 1 0")], ["OK", "1"]);
    let (mut leader, mut observer) = (sentinel(&replica), sentinel(&replica));
    let replies = ["MULTI", "PING", "EXEC", "PING"].map(|line| leader.command(line));
    assert_eq!(replies, ["OK", "QUEUED", "PONG", "PONG"]);

    let mut clients: Vec<_> = (0..SLOW_COMMANDS).map(|_| client(&replica)).collect();
    let before = writes(&mut observer);
    clients.iter_mut().for_each(|client| client.send(SLOW_WRITE.as_bytes()));
    wait_until("the first writes", || writes(&mut observer) >= before + 2);
    assert!(writes(&mut leader) < SLOW_COMMANDS / 2);
}

#[test]
fn orders_overtake_the_rest_of_a_pipeline() {
    let server = start("overtake-pipeline", "1");
    server.connect().command("DEBUG POPULATE 200000");
    let (mut sentinel, mut client) = (sentinel(&server), client(&server));
    let (before, count) = (writes(&mut sentinel), 60);
    client.send("INCR writes\r\nKEYS *nothing*\r\n".repeat(count).as_bytes());
    let mut seen = 0;
    wait_until("the first write", || {
        seen = writes(&mut sentinel) - before;
        seen > 0
    });
    assert!(seen < count);
    for expected in 1..=count {
        assert_eq!((client.read_text(), client.read_text()), (expected.to_string(), String::new()));
    }
}

#[test]
fn other_commands_wait_for_the_queue_and_keep_their_order() {
    let server = start("overtake-not", "1");
    let (mut named, mut observer) = (sentinel(&server), sentinel(&server));
    let mut clients: Vec<_> = (0..10).map(|_| client(&server)).collect();
    clients.iter_mut().for_each(|client| client.send(b"INCR writes\r\nDEBUG SLEEP 0.2\r\n"));
    wait_until("the first writes", || writes(&mut observer) >= 3);
    let mut new = server.connect();
    for (session, key) in [(&mut named, "a"), (&mut new, "b")] {
        session.send(format!("PING\r\nGET writes\r\n{}", format!("INCR {key}\r\n").repeat(1_000)).as_bytes());
        session.0.handle().unwrap().shutdown(Shutdown::Write).unwrap();
    }
    let counts: String = (1..=1_000).map(|count| format!(":{count}\r\n")).collect();
    for mut session in [named, new] {
        assert_eq!(session.read_to_end(), format!("+PONG\r\n$2\r\n10\r\n{counts}"));
    }
}

#[test]
fn write_gets_its_reply_although_the_only_other_member_is_busy_for_long() {
    let port = ports::free_block(1).unwrap().to_string();
    let primary = Server::start("busy-primary", &["--port", &port, "--repl-diskless-sync-delay", "0"]);
    let mut writer = primary.connect();
    assert_eq!(writer.command("CONFIG SET quorum-commit yes"), "OK");
    let replica = start("busy-replica", "1");
    let mut operator = replica.connect();
    assert_eq!(operator.command(&format!("REPLICAOF 127.0.0.1 {port}")), "OK");
    wait_until("two members", || writer.command("INFO replication").contains("tanist_quorum_members:2"));
    // The first three seconds of a new group would hide a loss of the majority.
    operator.send(b"DEBUG SLEEP 6\r\n");
    wait_until("two seconds without an acknowledgement", || {
        writer.command("INFO replication").contains("lag=2")
    });
    assert_eq!(writer.command("SET a 1"), "OK");
    assert!(!primary.log().contains("majority of the members is lost"));
}

#[test]
fn sentinel_gets_no_replies_while_the_thread_for_clients_hangs_in_a_call() {
    let server = start("hang", "1");
    let (mut sentinel, mut operator, pipe) = (sentinel(&server), client(&server), server.dir.join("pipe"));
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    operator.send(
        b"CONFIG SET tls-replication yes tls-ca-cert-file pipe tls-cert-file pipe tls-key-file pipe\r\n",
    );
    sentinel.0.set_timeout(Some(std::time::Duration::from_secs(1))).unwrap();
    wait_until("a PING without a reply", || sentinel.0.call_line("PING").is_err());
    // The node reads an empty file, and finds no other one.
    let writer = std::fs::File::create(&pipe).unwrap();
    std::fs::remove_file(&pipe).unwrap();
    drop(writer);
    assert!(operator.read_text().starts_with("ERR"));
    wait_until("the late reply", || sentinel.0.read().is_ok());
}
