//! Script debugging over a connection: the forked process, the other clients, and the resulting data.

use std::sync::atomic::{AtomicBool, Ordering};

use tanist_client::flat;
use tanist_local::wait_until;

use super::{Server, Session};

const CODE: &str = "local t = {1, {x = 'y'}}
redis.call('set', KEYS[1], ARGV[1])
local v = redis.call('get', KEYS[1])
return {v, #t}";

/// Starts to debug a script. Returns the first output.
fn start_session(client: &mut Session, mode: &str, code: &str) -> String {
    assert_eq!(client.command(&format!("SCRIPT DEBUG {mode}")), "OK");
    flat(&client.call(&[b"EVAL", code.as_bytes(), b"1", b"key", b"value"]))
}

/// Runs a session that uses most debugger commands.
fn run_session(client: &mut Session, mode: &str) {
    let first = start_session(client, mode, CODE);
    assert_eq!(first, "* Stopped at 1, stop reason = step over -> 1   local t = {1, {x = 'y'}}");
    for (command, reply) in [
        ("break 4", "   3   local v = redis.call('get', KEYS[1])   #4   return {v, #t}"),
        ("s", "* Stopped at 2, stop reason = step over -> 2   redis.call('set', KEYS[1], ARGV[1])"),
        ("print t", "<value> {1; {[x]=y; }; }"),
        ("p ARGV", "<value> {value; }"),
        (
            "s",
            "<command> set key value <reply> \"+OK\" * Stopped at 3, stop reason = step over -> 3   local v = \
             redis.call('get', KEYS[1])",
        ),
        ("redis append key !", "<command> append key ! <reply> 6"),
        (
            "redis incr key",
            "<command> incr key <reply> \"-ERR value is not an integer or out of range\" <error> \
             -ERR value is not an integer or out of range  ",
        ),
        ("eval #KEYS + 1", "<retval> 2"),
        ("nonsense", "<error> Unknown debugger command or wrong number of arguments."),
        ("c", "* Stopped at 4, stop reason = break point ->#4   return {v, #t}"),
        ("p", "<value> t = {1; {[x]=y; }; } <value> v = value!"),
    ] {
        assert_eq!(client.command(command), reply, "{command}");
    }
    assert_eq!(client.command("c"), "<endsession>");
    assert_eq!(client.read_text(), "value! 2");
    assert_eq!(client.read_to_end(), "", "the connection ends with the session");
}

#[test]
fn forked_session_changes_no_data_and_blocks_no_client() {
    let mut server = Server::start("debug-forked", &["--save", "", "--io-threads", "2"]);
    let mut others: Vec<Session> = (0..4).map(|_| server.connect()).collect();
    others[0].command("SET key before");
    run_session(&mut server.connect(), "YES");
    assert_eq!(others[0].command("GET key"), "before");

    let mut debugging = server.connect();
    start_session(&mut debugging, "YES", CODE);
    for other in &mut others {
        assert_eq!(other.command("GET key"), "before", "other clients are served during the session");
    }
    assert_eq!(others[0].command("CLIENT KILL TYPE normal SKIPME yes"), "3");
    for other in &mut others[1..] {
        assert_eq!(other.read_to_end(), "", "the forked process does not keep the connection open");
    }
    assert_eq!(debugging.command("abort"), "<endsession>");
    assert_eq!(debugging.read_text(), "ERR script aborted for user request script: on @user_script:1.");
    assert_eq!(debugging.read_to_end(), "");
    let mut debugging = server.connect();
    start_session(&mut debugging, "YES", CODE);
    drop(debugging);
    wait_until("the forked processes have ended", || server.process.children().is_empty());

    let mut debugging = server.connect();
    start_session(&mut debugging, "YES", CODE);
    assert_eq!(server.process.children().len(), 1);
    server.stop();
    assert_eq!(debugging.read_to_end(), "", "the session ends with the server");
}

#[test]
fn sync_session_changes_data_and_blocks_clients() {
    let server = Server::start("debug-sync", &["--save", "", "--io-threads", "2"]);
    let mut other = server.connect();
    run_session(&mut server.connect(), "SYNC");
    assert_eq!(other.command("GET key"), "value!");
    assert_eq!(server.process.children().len(), 0);

    let mut debugging = server.connect();
    start_session(&mut debugging, "SYNC", CODE);
    other.send(b"SET key other\r\n");
    for _ in 0..3 {
        debugging.command("s");
    }
    drop(debugging);
    assert_eq!(other.read_text(), "OK", "served after the session has ended");
    assert_eq!(other.command("GET key"), "other");
    let mut debugging = server.connect();
    start_session(&mut debugging, "SYNC", "return nosuch");
    assert_eq!(debugging.command("s"), "<endsession>");
    let error = "ERR user_script:1: Script attempted to access nonexistent global variable 'nosuch' script: on \
                 @user_script:1.";
    assert_eq!(debugging.read_text(), error);
    assert_eq!(debugging.read_to_end(), "");
    assert_eq!(other.command("PING"), "PONG");
}

#[test]
fn sessions_start_while_other_threads_are_busy() {
    let server = Server::start("debug-busy", &["--save", "", "--io-threads", "4"]);
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for i in 0..4 {
            let (server, stop) = (&server, &stop);
            scope.spawn(move || {
                let mut client = server.connect();
                let value = vec![b'x'; 100_000];
                while !stop.load(Ordering::Relaxed) {
                    client.call(&[b"SET", format!("k{i}").as_bytes(), &value]);
                    client.call(&[b"GET", format!("k{i}").as_bytes()]);
                    client.call(&[b"CONFIG", b"SET", b"maxclients", b"1000"]);
                }
            });
        }
        let sessions: Vec<_> = (0..4)
            .map(|_| {
                scope.spawn(|| {
                    for _ in 0..10 {
                        let mut client = server.connect();
                        start_session(&mut client, "YES", "local s = string.rep('x', 100000)\nreturn #s");
                        assert_eq!(client.command("e #string.rep('y', 200000)"), "<retval> 200000");
                        assert_eq!(client.command("c"), "<endsession>");
                    }
                })
            })
            .collect();
        let results: Vec<_> = sessions.into_iter().map(std::thread::ScopedJoinHandle::join).collect();
        stop.store(true, Ordering::Relaxed);
        assert!(results.iter().all(Result::is_ok));
    });
    wait_until("the forked processes have ended", || server.process.children().is_empty());
}
