//! Commands that reach a node while it loads its snapshot file.

use super::{Server, Session, directory, program, wait_until};

/// Starts a node on a snapshot with one key, which takes `micros` to load. Returns it with a connection from that time.
fn loading(name: &str, micros: &str) -> (Server, Session) {
    let mut server = Server::start_in(directory(name), &[]);
    assert_eq!(server.connect().command("SET a 1"), "OK");
    let args = ["--key-load-delay", micros, "--enable-debug-command", "yes"];
    let server = Server::spawn(&mut program(), server.stop(), &args);
    server.wait_for_log("Server initialized");
    let mut client = server.connect();
    assert!(client.command("GET a").starts_with("LOADING"));
    (server, client)
}

#[test]
fn shutdown_ends_the_load_and_keeps_the_snapshot() {
    for command in ["SHUTDOWN", "SHUTDOWN SAVE"] {
        let (mut server, mut client) = loading("shutdown", "2000000000");
        assert!(client.command("DEBUG RELOAD").starts_with("LOADING"));
        client.send(format!("{command}\r\n").as_bytes());
        assert_eq!(client.read_to_end(), "");
        assert_eq!(server.process.wait().unwrap().code(), Some(0));
        assert_eq!(Server::start_in(server.dir.clone(), &[]).connect().command("GET a"), "1", "{command}");
    }
}

#[test]
fn append_only_file_is_turned_on_after_the_load() {
    let (mut server, mut client) = loading("turn-on", "2000000");
    assert_eq!(client.command("CONFIG SET appendonly yes"), "OK");
    assert_eq!(client.command("SET b 2"), "OK");
    wait_until("the rewrite", || client.command("WAITAOF 1 0 10") == "1 0");
    server.process.kill();
    let restarted = Server::start_in(server.dir.clone(), &["--appendonly", "yes"]);
    assert_eq!(restarted.connect().command("MGET a b"), "1 2");
}
