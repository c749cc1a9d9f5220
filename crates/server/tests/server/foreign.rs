//! A server of Redis or Valkey appears at the address of a primary, such as the one that it has replaced.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;

use super::{Server, ports, wait_until};

/// Listens on this port until the tests end.
pub(super) fn start_empty_redis(port: u16) {
    let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
    thread::spawn(move || {
        listener.incoming().flatten().for_each(|stream| _ = thread::spawn(move || serve_like_redis(&stream)))
    });
}

/// Replies to a replica like an empty Redis.
fn serve_like_redis(stream: &TcpStream) -> std::io::Result<()> {
    let snapshot = [b"+FULLRESYNC ", &[b'a'; 40][..], b" 0\r\n$18\r\nREDIS0009\xff", &[0; 8]].concat();
    for line in BufReader::new(stream).lines() {
        let reply: &[u8] = match line?.as_str() {
            "PING" => b"+PONG\r\n",
            "REPLCONF" => b"-ERR Unrecognized REPLCONF option\r\n",
            "PSYNC" => &snapshot,
            _ => continue,
        };
        (&mut &*stream).write_all(reply)?;
    }
    Ok(())
}

#[test]
fn watched_replica_copies_redis_at_the_address_of_its_primary_only_on_request() {
    let port = ports::free_block(1).unwrap();
    let text = port.to_string();
    let mut primary = Server::start(
        "foreign",
        &["--bind", "127.0.0.1", "--port", &text, "--repl-diskless-sync-delay", "0"],
    );
    assert_eq!(primary.connect().command("SET a 1"), "OK");
    let replica = Server::start("foreign", &[]);
    let (mut client, mut sentinel) = (replica.connect(), replica.connect());
    sentinel.command("CLIENT SETNAME sentinel-1-cmd");
    sentinel.command("TANIST STATUS");
    let follow = format!("REPLICAOF 127.0.0.1 {port}");
    assert_eq!(client.command(&follow), "OK");
    wait_until("the copy", || client.command("ROLE").contains("connected"));

    primary.stop();
    start_empty_redis(port);
    replica.wait_for_log("does not belong to this node's group");
    assert_eq!(client.command("DBSIZE"), "1");
    client.command(&follow);
    wait_until("the replica has copied the empty server", || client.command("DBSIZE") == "0");
}
