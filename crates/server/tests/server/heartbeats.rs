//! `TANIST HEARTBEAT`.

use super::Server;

#[test]
fn heartbeats_are_answered_while_a_command_or_script_blocks_the_node() {
    for command in [&b"DEBUG SLEEP 1000\r\n"[..], b"EVAL 'while true do end' 0\r\n"] {
        let server =
            Server::start("heartbeats", &["--enable-debug-command", "yes", "--requirepass", "secret"]);
        let (mut beats, mut client) = (server.connect(), server.connect());
        assert!(beats.command("TANIST HEARTBEAT").contains("NOAUTH"));
        [&mut beats, &mut client].into_iter().for_each(|session| drop(session.command("AUTH secret")));
        let mut busy = || match beats.call(&[b"TANIST", b"HEARTBEAT"]) {
            tanist_resp::Value::Int(ms) => ms,
            other => panic!("{other:?}"),
        };
        assert_eq!(busy(), 0);
        client.send(command);
        tanist_local::wait_until("a report of a busy node", || busy() >= 200);
        assert!(beats.command("PING").contains("only TANIST HEARTBEAT"));
    }
}
