//! A group in containers that uses TLS only. One test, because a process trusts the authorities of one group only.

mod containers;
mod support;

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use tanist_local::process::Process;
use tanist_local::{TIMEOUT, wait_until};

use containers::{Group, check_restarts};
use support::{certificates, fails, tanist};

/// Sends a command without TLS, and returns the reply.
fn call_plain(port: u16, command: &[u8]) -> String {
    let mut reply = vec![0; 100];
    let read = TcpStream::connect(("127.0.0.1", port)).and_then(|mut stream| {
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(command)?;
        stream.read(&mut reply)
    });
    reply.truncate(read.unwrap_or(0));
    String::from_utf8_lossy(&reply).into_owned()
}

#[test]
fn containers_use_tls_alone() {
    let group = Group::new("tls");
    let files = certificates(&group.dir);
    tanist_client::use_tls(&tanist_client::as_member(&files)).unwrap();
    let group = group.with_lists().with(vec![
        ("TANIST_TLS_CERT_FILE", files.certificate),
        ("TANIST_TLS_KEY_FILE", files.key),
        ("TANIST_TLS_CA_FILE", files.authority),
    ]);
    let group = group.started();
    group.wait_until_ready();
    // The proxy passes on what it receives. A plain connection reaches the port for TLS.
    wait_until("the proxy reaches the primary", || {
        group.call(6, &["SET", "k", "1"]).as_deref() == Some("OK")
    });
    for port in [group.ports[0], group.ports[3], group.ports[6]] {
        assert!(!call_plain(port, b"PING\r\n").contains("PONG"), "port {port} needs TLS");
    }

    let args = ["proxy", "--bind", "127.0.0.1", "--port", "0", "--encrypt"];
    fails(tanist(&args), "--encrypt needs --tls");
    let mut proxy = Process::spawn(group.command(&args).stdout(std::process::Stdio::piped())).unwrap();
    let mut lines = proxy.lines();
    let port = lines.next().unwrap().rsplit(':').next().unwrap().parse().unwrap();
    let reply = call_plain(port, b"PING\r\n");
    assert!(reply.starts_with("-NOAUTH"), "{reply}");
    drop(proxy);
    check_restarts(group);
}
