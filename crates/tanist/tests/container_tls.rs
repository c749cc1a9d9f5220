//! A group in containers that uses TLS only. One test, because a process trusts the authorities of one group only.

mod certificates;
mod containers;

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command};

use tanist_admin::client;
use tanist_runtime::tls::ClientFiles;

use containers::{Group, TIMEOUT, check_restarts};

/// Killed when dropped.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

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
    let [certificate, key, authority] = certificates::create(&group.dir);
    let identity = Some((certificate.clone(), key.clone()));
    let files = ClientFiles { authorities: Some(authority.clone()), identity, any_host: true };
    client::use_tls(&files).unwrap();
    let group = group.with_lists().with(vec![
        ("TANIST_TLS_CERT_FILE", certificate),
        ("TANIST_TLS_KEY_FILE", key),
        ("TANIST_TLS_CA_FILE", authority),
    ]);
    let group = group.started();
    group.wait_until_ready();
    // The proxy passes on what it receives. A plain connection reaches the port for TLS.
    group.wait("the proxy reaches no primary", |group| {
        group.call(6, &["SET", "k", "1"]).as_deref() == Some("OK")
    });
    for port in [group.ports[0], group.ports[3], group.ports[6]] {
        assert!(!call_plain(port, b"PING\r\n").contains("PONG"), "port {port} needs TLS");
    }

    let encrypts = |variables: bool| {
        let args = ["proxy", "--bind", "127.0.0.1", "--port", "0", "--encrypt"];
        let mut command =
            if variables { group.command(&args) } else { Command::new(env!("CARGO_BIN_EXE_tanist")) };
        if !variables {
            command.args(args);
        }
        command
    };
    let refused = encrypts(false).output().unwrap();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("--encrypt needs --tls"));
    let mut proxy = Process(encrypts(true).stdout(std::process::Stdio::piped()).spawn().unwrap());
    let mut line = Vec::new();
    let mut output = proxy.0.stdout.take().unwrap();
    while !line.ends_with(b"\n") {
        let mut byte = [0];
        output.read_exact(&mut byte).unwrap();
        line.push(byte[0]);
    }
    let port = String::from_utf8_lossy(&line).trim().rsplit(':').next().unwrap().parse().unwrap();
    let reply = call_plain(port, b"PING\r\n");
    assert!(reply.starts_with("-NOAUTH"), "{reply}");
    drop(proxy);
    check_restarts(group);
}
