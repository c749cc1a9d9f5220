//! `CLIENT`.

use super::*;

#[test]
fn client_list_shows_all_connections_and_filters() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run(a, "CLIENT SETNAME alice");
    w.run(a, "CLIENT SETINFO LIB-NAME lib");
    w.run(b, "SUBSCRIBE news");
    w.advance_ms(2000);
    let list = w.run(a, "CLIENT LIST");
    let lines: Vec<&str> = list.lines().collect();
    assert_eq!(lines.len(), 2);
    assert!(
        lines[0].starts_with("id=1 addr=127.0.0.1:1 laddr=127.0.0.1:2 fd=8 name=alice age=2 idle=0 flags=N ")
    );
    assert!(lines[0].contains(" cmd=client|list user=default ") && lines[0].contains(" lib-name=lib "));
    assert!(lines[1].contains(" flags=P ") && lines[1].contains(" sub=1 ") && lines[1].contains(" idle=2 "));

    let count = |w: &mut World, filter: &str| w.run(a, &format!("CLIENT LIST {filter}")).lines().count();
    for (filter, expected) in [
        ("TYPE normal", 1),
        ("TYPE pubsub", 1),
        ("TYPE replica", 0),
        ("NOT-TYPE normal", 1),
        ("ID 1 2 99", 2),
        ("ID 1 2 SKIPME yes", 1),
        ("NAME alice", 1),
        ("NOT-NAME alice", 1),
        ("ADDR 127.0.0.1:1", 2),
        ("IP 127.0.0.1", 2),
        ("USER default", 2),
        ("FLAGS P", 1),
        ("DB 1", 0),
        ("MAXAGE 2", 2),
        ("MAXAGE 3", 0),
        ("IDLE 2", 1),
        ("LIB-NAME lib TYPE normal", 1),
        ("ID 1 ID 2", 2),
        ("NOT-ID 1 NOT-ID 2", 0),
        ("ID 1 2 NOT-ID 2", 1),
        ("TYPE replica TYPE normal", 1),
        ("NAME bob NAME alice", 1),
        ("NAME alice NOT-NAME alice", 0),
    ] {
        assert_eq!(count(&mut w, filter), expected, "{filter}");
    }
    for (filter, error) in [
        ("TYPE x", "-ERR Unknown client type 'x'"),
        ("ID x", "-ERR syntax error"),
        ("ID 0", "-ERR client-id should be greater than 0"),
        ("USER bob", "-ERR No such user 'bob'"),
        ("MAXAGE -1", "-ERR maxage should be greater than 0"),
        ("ADDR", "-ERR syntax error"),
        ("SKIPME maybe", "-ERR syntax error"),
        ("FLAGS Q", "-ERR Unknown flags found in the provided filter: Q"),
        ("DB x", "-ERR DB is not an integer or out of range"),
        ("DB 99", "-ERR DB number should be between 0 and 15"),
    ] {
        assert_eq!(w.run(a, &format!("CLIENT LIST {filter}")), error, "{filter}");
    }
}

#[test]
fn client_list_shows_last_command_even_if_rejected() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run(a, "ACL SETUSER t on nopass ~* +@all -set");
    w.run(b, "AUTH t x");
    let shown = |w: &mut World| {
        let line = w.run(a, "CLIENT LIST ID 2");
        let field = |name: &str| {
            let from = line.find(name).expect("a field") + name.len();
            line[from..].split(' ').next().expect("a value").to_owned()
        };
        (field(" cmd="), field(" multi="))
    };
    for (line, command, queued) in [
        ("SET a 1", "set", "-1"),
        ("GET", "get", "-1"),
        ("CONFIG GET save", "config|get", "-1"),
        ("NOSUCH a", "NULL", "-1"),
        ("MULTI", "multi", "0"),
        ("GET a", "get", "1"),
        ("EXEC", "exec", "-1"),
        ("MULTI", "multi", "0"),
        ("GET a", "get", "1"),
        ("SET a 1", "set", "0"),
        ("GET a", "get", "0"),
        ("EXEC", "exec", "-1"),
        ("BLPOP a 0", "blpop", "-1"),
    ] {
        w.replies(b, line);
        assert_eq!(shown(&mut w), (command.to_owned(), queued.to_owned()), "{line}");
    }
    let log = w.run(a, "ACL LOG");
    assert!(log.contains(" cmd=set ") && !log.contains(" cmd=multi "), "{log}");
}

#[test]
fn client_kill_of_own_connection_replies_first() {
    let (mut w, [a, b, c]) = World::new().with_clients();
    w.run(b, "SUBSCRIBE news");
    assert_eq!(w.run(a, "CLIENT KILL TYPE pubsub"), ":1");
    assert_eq!(w.run(a, "PUBLISH news hello"), ":0");
    assert_eq!(w.raw(b, b"PING\r\n"), (Vec::new(), Next::Close));
    assert_eq!(w.run(a, "CLIENT KILL 9.9.9.9:9"), "-ERR No such client");
    assert_eq!(w.run(a, "CLIENT KILL ID 1 SKIPME yes"), ":0");
    assert_eq!(w.raw(a, b"CLIENT KILL ID 1 SKIPME no\r\nPING\r\n"), (b":1\r\n".to_vec(), Next::Close));
    assert_eq!(w.run(c, "PING"), "PONG");
}

#[test]
fn client_pause_holds_writes_or_all_until_it_ends() {
    let (mut w, [a, b]) = World::new().with_clients();
    assert_eq!(w.run(a, "CLIENT PAUSE 9223372036854775807"), "-ERR timeout is out of range");
    assert_eq!(w.run(a, "CLIENT PAUSE 1000 WRITE"), "OK");
    assert_eq!(w.run(b, "GET k"), "(nil)");
    assert_eq!(w.raw(b, b"SET k 1\r\n"), (Vec::new(), Next::Wait));
    // A second pause neither shortens nor weakens the first.
    w.run(a, "CLIENT PAUSE 10 WRITE");
    w.advance_ms(500);
    assert!(w.outs.is_empty());
    assert_eq!(w.run(a, "CLIENT UNPAUSE"), "OK");
    assert!(matches!(w.outs.drain().next(), Some(Output::Resume(id)) if id == b));
    assert_eq!(w.run(b, "SET k 1"), "OK");

    // Commands that may write to the log are held like writes, also in a transaction.
    w.run_all(b, &["MULTI", "PFCOUNT h"]);
    w.run(a, "CLIENT PAUSE 100 WRITE");
    assert_eq!(w.raw(b, b"EXEC\r\n"), (Vec::new(), Next::Wait));
    let counter = w.connect();
    assert_eq!(w.raw(counter, b"PFCOUNT h\r\n"), (Vec::new(), Next::Wait));
    assert!(w.run(a, "INFO clients").contains("blocked_clients:2\r"));
    w.advance_ms(200);
    assert_eq!(w.run(b, "EXEC"), "[:0]");
    w.outs.drain();

    w.run(a, "CLIENT PAUSE 100 ALL");
    assert_eq!(w.raw(b, b"GET k\r\n"), (Vec::new(), Next::Wait));
    w.advance_ms(200);
    assert_eq!(w.run(b, "GET k"), "1");
    assert_eq!(w.run(a, "CLIENT PAUSE -1"), "-ERR timeout is negative");
}

#[test]
fn client_reply_off_and_skip_suppress_replies() {
    let (mut w, c) = World::new().with_client();
    let batch = b"CLIENT REPLY OFF\r\nPING\r\nCLIENT REPLY ON\r\nCLIENT REPLY SKIP\r\nPING\r\nPING\r\n";
    assert_eq!(w.raw(c, batch).0, b"+OK\r\n+PONG\r\n");
}

#[test]
fn subscription_confirmations_ignore_client_reply_off() {
    let (mut w, c) = World::new().with_client();
    let batch = b"CLIENT REPLY OFF\r\nSUBSCRIBE a\r\nUNSUBSCRIBE a\r\nPING\r\n";
    let expected = "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n*3\r\n$11\r\nunsubscribe\r\n$1\r\na\r\n:0\r\n";
    assert_eq!(String::from_utf8(w.raw(c, batch).0).unwrap(), expected);
    assert_eq!(
        w.raw(c, b"CLIENT REPLY SKIP\r\nPSUBSCRIBE b*\r\n").0,
        b"*3\r\n$10\r\npsubscribe\r\n$2\r\nb*\r\n:1\r\n"
    );
}

#[test]
fn unknown_client_subcommand_keeps_the_connection() {
    let (mut w, c) = World::new().with_client();
    let (out, next) = w.raw(c, b"CLIENT MAINT_NOTIFICATIONS ON\r\nPING\r\n");
    assert_eq!(next, Next::Continue);
    assert_eq!(out, b"-ERR unknown subcommand 'MAINT_NOTIFICATIONS'. Try CLIENT HELP.\r\n+PONG\r\n");
}

#[test]
fn replica_redirects_clients_with_redirect_capability() {
    let (mut w, [a, b]) = World::new().with_clients();
    w.run(a, "CLIENT CAPA redirect");
    w.run(a, "SET k 1");
    assert_eq!(w.run(a, "REPLICAOF 10.0.0.1 7000"), "OK");
    assert_eq!(w.run(a, "GET k"), "-REDIRECT 10.0.0.1:7000");
    assert_eq!(w.run(a, "SET k 2"), "-REDIRECT 10.0.0.1:7000");
    assert_eq!(w.run(a, "READONLY"), "OK");
    assert_eq!(w.run(a, "GET k"), "1");
    assert_eq!(w.run(a, "SET k 2"), "-REDIRECT 10.0.0.1:7000");
    assert_eq!(w.run(a, "READWRITE"), "OK");
    assert_eq!(w.run(a, "GET k"), "-REDIRECT 10.0.0.1:7000");
    assert_eq!(w.run(b, "GET k"), "1");
    assert!(w.run(b, "SET k 2").starts_with("-READONLY "));
    assert_eq!(w.run(b, "CLUSTER INFO"), "-ERR This instance has cluster support disabled");
}

#[test]
fn client_unblock_works_only_if_command_has_timeout() {
    let (mut w, [a, b]) = World::new().with_clients();
    let unblock = format!("CLIENT UNBLOCK {}", b.0);
    assert_eq!(w.run(a, &unblock), ":0", "not blocked");
    for (word, reply) in
        [("", ":0"), (" TIMEOUT", ":0"), (" ERROR", "-UNBLOCKED client unblocked via CLIENT UNBLOCK")]
    {
        assert!(w.replies(b, "WAIT 1 0").is_empty());
        assert_eq!(w.run(a, &format!("{unblock}{word}")), ":1");
        assert_eq!(w.run(a, &unblock), ":0", "already unblocked");
        assert_eq!(w.pushed(b), [reply]);
    }
    // The first wait's timeout does not end a later wait.
    assert!(w.replies(b, "WAIT 1 0").is_empty());
    w.advance_ms(10_000);
    assert!(w.pushed(b).is_empty());
    w.run(a, &unblock);

    w.outs.drain();
    assert_eq!(w.raw(b, b"SAVE\r\n"), (Vec::new(), Next::Wait));
    for word in ["TIMEOUT", "ERROR"] {
        assert_eq!(w.run(a, &format!("{unblock} {word}")), ":0");
    }
    assert!(w.run(a, "INFO clients").contains("blocked_clients:1\r"));
    w.advance_ms(0);
    w.step(Input::SaveWritten(Ok(())));
    assert_eq!(w.pushed(b), ["OK"]);
}

#[test]
fn exec_on_a_new_replica_is_redirected_and_ends_the_transaction() {
    let (mut w, [a, admin]) = World::new().with_clients();
    w.run_all(a, &["CLIENT CAPA redirect", "MULTI", "INCR k"]);
    w.run(admin, "REPLICAOF 10.0.0.1 7000");
    assert_eq!(w.run(a, "EXEC"), "-REDIRECT 10.0.0.1:7000");
    assert_eq!(w.run(a, "EXEC"), "-ERR EXEC without MULTI");
    w.run(a, "MULTI");
    assert_eq!(w.run(a, "INCR k"), "-REDIRECT 10.0.0.1:7000");
    assert!(w.run(a, "EXEC").starts_with("-EXECABORT "));
}

#[test]
fn hello_checks_only_its_last_login_and_only_after_all_options() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "ACL SETUSER app on >new +@all");
    for line in
        ["HELLO 2 AUTH app new AUTH app old", "HELLO 2 AUTH app new NOSUCH", "HELLO 2 AUTH app new SETNAME é"]
    {
        assert!(w.run(c, line).starts_with('-'), "{line}");
        assert_eq!(w.run(c, "ACL WHOAMI"), "default", "{line}");
    }
    w.run(c, "HELLO 2 AUTH app old AUTH app new");
    assert_eq!(w.run(c, "ACL WHOAMI"), "app");
}

#[test]
fn info_counts_idle_clients_and_follows_their_changes() {
    let (mut w, [own, blocked, subscriber, watcher]) = World::new().with_clients();
    let counts = |w: &mut World| {
        let fields = [
            "blocked_clients",
            "clients_in_timeout_table",
            "pubsub_clients",
            "watching_clients",
            "active_clients",
        ];
        fields.map(|name| w.info(own, name)).join(" ")
    };
    w.send(blocked, &[b"BLPOP", b"list", b"100"]);
    w.run(subscriber, "SUBSCRIBE news");
    w.run(watcher, "WATCH k");
    assert_eq!(counts(&mut w), "1 1 1 1 4");
    let memory = w.info(own, "mem_clients_normal");
    w.advance_ms(1000);
    w.step(Input::Host(Box::default()));
    assert_eq!((counts(&mut w), w.info(own, "mem_clients_normal")), ("1 1 1 1 1".into(), memory));
    w.run_all(own, &["RPUSH list a", "SET k v"]);
    w.step(Input::Closed(subscriber));
    assert_eq!(counts(&mut w), "0 0 0 0 1");
    w.advance_ms(1000);
    w.step(Input::Host(Box::default()));
    assert_eq!(counts(&mut w), "0 0 0 0 1");
}
