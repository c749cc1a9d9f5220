//! Tests `TANIST_DRAIN_SECONDS` with a node, a sentinel and the proxy in front of them.

use tanist_local::process::Signal;
use tanist_local::{Server, ports, wait_until};

use crate::support::{call, command, directory};

/// Starts a node, a sentinel and a proxy.
fn start(seconds: &str) -> [Server; 3] {
    let port = ports::free_block(3).unwrap();
    [(&["server"][..], port), (&["sentinel", "s.conf"], port + 1), (&["proxy"], port + 2)].map(
        |(args, own)| {
            let (mut command, dir) = (command(), directory("drain"));
            std::fs::write(dir.join("s.conf"), format!("sentinel monitor mymaster 127.0.0.1 {port} 1\n"))
                .unwrap();
            command.args(args).args(["--bind", "127.0.0.1", "--port", &own.to_string()]).current_dir(&dir);
            command
                .env("TANIST_DRAIN_SECONDS", seconds)
                .env("TANIST_SENTINELS", format!("127.0.0.1:{}", port + 1));
            let server = Server::spawn(command, own, dir).unwrap();
            wait_until("the start", || call(own, "PING") == "PONG");
            server
        },
    )
}

#[test]
fn new_connections_are_served_after_sigterm_until_the_time_is_up_or_a_second_signal_arrives() {
    let (mut patient, mut brief) = (start("3600"), start("1"));
    assert!(patient.iter().chain(&brief).all(|server| server.process.signal(Signal::TERM)));
    assert!(brief.iter_mut().all(|server| server.process.wait().unwrap().success()));
    assert!(patient.iter().all(|server| call(server.addr.port(), "PING") == "PONG"));
    for Server { process, .. } in &mut patient {
        assert!(process.signal(Signal::TERM) && process.wait().unwrap().success());
    }
}
