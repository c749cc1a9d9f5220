//! `AUTH`, `HELLO`, `PING`, `SELECT`, `QUIT`, `RESET`; unknown commands; limits on clients.

use super::*;

#[test]
fn ping_echo_and_unknown_commands() {
    let (mut w, c) = World::new().with_client();
    assert_eq!(w.run(c, "PING"), "PONG");
    assert_eq!(w.run(c, "pInG hi"), "hi");
    assert_eq!(w.run(c, "PING a b"), "-ERR wrong number of arguments for 'ping' command");
    assert_eq!(w.run(c, "ECHO x"), "x");
    assert_eq!(w.run(c, "ECHO"), "-ERR wrong number of arguments for 'echo' command");
    assert_eq!(w.run(c, "FOO a b"), "-ERR unknown command 'FOO', with args beginning with: 'a' 'b' ");
    assert_eq!(w.run(c, "CLIENT foo"), "-ERR unknown subcommand 'foo'. Try CLIENT HELP.");
    assert_eq!(w.run(c, "CLIENT ID"), ":1");
}

#[test]
fn select_separates_keys_of_databases() {
    let (mut w, c) = World::new().with_client();
    assert_eq!(w.run(c, "SET k v"), "OK");
    assert_eq!(w.run(c, "SELECT 15"), "OK");
    assert_eq!(w.run(c, "GET k"), "(nil)");
    assert_eq!(w.run(c, "SELECT 16"), "-ERR DB index is out of range");
    assert_eq!(w.run(c, "SELECT x"), "-ERR value is not an integer or out of range");
    assert_eq!(w.run(c, "SELECT 0"), "OK");
    assert_eq!(w.run(c, "GET k"), "v");
}

#[test]
fn commands_need_auth_if_password_is_set() {
    let (mut w, c) =
        World::with(ServerConfig { requirepass: "secret".into(), ..ServerConfig::of_redis() }).with_client();
    assert_eq!(w.run(c, "GET k"), "-NOAUTH Authentication required.");
    assert!(w.run(c, "HELLO 3").starts_with("-NOAUTH HELLO must be called"));
    assert!(w.run(c, "AUTH wrong").starts_with("-WRONGPASS"));
    assert!(w.run(c, "AUTH secretsecret").starts_with("-WRONGPASS"));
    assert!(w.run(c, "AUTH other secret").starts_with("-WRONGPASS"));
    assert_eq!(w.run(c, "AUTH default secret"), "OK");
    assert_eq!(w.run(c, "GET k"), "(nil)");
    assert_eq!(w.run(c, "RESET"), "RESET");
    assert_eq!(w.run(c, "GET k"), "-NOAUTH Authentication required.");
    let hello = w.run(c, "HELLO 3 AUTH default secret SETNAME me");
    assert!(hello.starts_with("{server=redis version=") && hello.contains("proto=:3"), "{hello}");
}

#[test]
fn unknown_command_before_auth_returns_noauth() {
    let (mut w, c) =
        World::with(ServerConfig { requirepass: "secret".into(), ..ServerConfig::of_redis() }).with_client();
    for line in ["GET", "NOSUCH", "CONFIG", "CONFIG NOSUCH", "CONFIG SET x", "WATCH"] {
        assert_eq!(w.run(c, line), "-NOAUTH Authentication required.", "{line}");
    }
    assert_eq!(w.run(c, "AUTH"), "-ERR wrong number of arguments for 'auth' command");
    assert_eq!(w.run(c, "AUTH secret"), "OK");
    assert_eq!(w.run(c, "GET"), "-ERR wrong number of arguments for 'get' command");
    assert!(w.run(c, "NOSUCH").starts_with("-ERR unknown command 'NOSUCH'"));
}

#[test]
fn hello_includes_availability_zone_if_set() {
    let (mut w, c) = World::new().with_client();
    assert!(w.run(c, "HELLO 2").ends_with(" modules []]"));
    w.run(c, "CONFIG SET availability-zone north-1");
    assert!(w.run(c, "HELLO 2").ends_with(" modules [] availability_zone north-1]"));
    assert!(w.run(c, "HELLO 3").ends_with("availability_zone=north-1}"));
}

/// Scripts get the same errors in the same order. Commands that add no data can be queued without memory.
#[test]
fn oom_rejects_only_commands_that_may_add_data() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CONFIG SET maxmemory 1 min-replicas-to-write 1");
    let (reply, _) = w.raw(c, b"EVAL \"return redis.call('SET',KEYS[1],'x')\" 1 k\r\n");
    assert!(String::from_utf8_lossy(&reply).starts_with("-OOM command not allowed"));
    w.run(c, "MULTI");
    assert_eq!(w.run(c, "GET k"), "QUEUED");
    assert_eq!(w.run(c, "CONFIG SET hz 10"), "QUEUED");
    assert_eq!(w.run(c, "EXEC"), "[(nil) OK]");
}

/// The order of checks in Valkey 9.1.
#[test]
fn first_failed_check_decides_the_error() {
    let (mut w, [admin, c]) = World::new().with_clients();
    w.run(c, "SUBSCRIBE x");
    let subscribed = "-ERR Can't execute 'set': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are \
                      allowed in this context";
    let mut error_after = |setting: &str| {
        assert_eq!(w.run(admin, setting), "OK", "{setting}");
        w.run(c, "SET k 1")
    };
    assert_eq!(error_after("CONFIG SET timeout 0"), subscribed);
    assert_eq!(
        error_after("CONFIG SET min-replicas-to-write 1"),
        "-NOREPLICAS Not enough good replicas to write."
    );
    assert_eq!(
        error_after("CONFIG SET maxmemory 1"),
        "-OOM command not allowed when used memory > 'maxmemory'."
    );
    assert_eq!(
        error_after("REPLICAOF 127.0.0.1 1"),
        "-READONLY You can't write against a read only replica."
    );
    assert_eq!(error_after("CONFIG SET replica-serve-stale-data no replica-read-only no"), subscribed);
}

/// A web page can make a browser send commands in the body of an HTTP request.
#[test]
fn http_request_closes_the_connection() {
    for head in ["POST / HTTP/1.1", "GET / HTTP/1.1\r\nhost: localhost"] {
        let (mut w, c) = World::new().with_client();
        let (out, next) = w.raw(c, format!("{head}\r\n\r\nSET k v\r\n").as_bytes());
        assert_eq!(next, Next::Close, "{head}");
        assert!(!String::from_utf8_lossy(&out).contains("OK"), "{head}");
        assert_eq!(w.ask("GET k"), "(nil)");
    }
}

#[test]
fn quit_replies_closes_and_drops_later_commands() {
    let (mut w, c) = World::new().with_client();
    let (out, next) = w.raw(c, b"PING\r\nQUIT\r\nPING\r\n");
    assert_eq!(out, b"+PONG\r\n+OK\r\n");
    assert_eq!(next, Next::Close);
}

#[test]
fn protected_mode_and_maxclients_reject_connections() {
    let mut w = World::with(ServerConfig { maxclients: 1, ..ServerConfig::of_redis() });
    let remote = Peer { addr: "192.0.2.1:5".into(), ..Peer::default() };
    assert!(w.node.connect(w.now, remote).is_err_and(|e| e.starts_with("-DENIED")));
    w.connect();
    let local = Peer { local: true, ..Peer::default() };
    assert_eq!(w.node.connect(w.now, local), Err("-ERR max number of clients reached\r\n"));
}
