//! Groups whose connections all use TLS. Only one test connects by itself, because a process trusts one authority.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use tanist_admin::client::{self, Client, Value, text};
use tanist_lab::ports;
use tanist_runtime::stream::blocking::BlockingStream;
use tanist_runtime::tls::{self, ClientFiles};

const LIMIT: Duration = Duration::from_secs(60);

fn tanist(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_tanist")).args(args).output().unwrap()
}

fn shown(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Stops the group and deletes its directory when dropped.
struct GroupDir(PathBuf);

impl Drop for GroupDir {
    fn drop(&mut self) {
        tanist(&["down", "--dir", self.0.to_str().unwrap()]);
        if !std::thread::panicking() {
            let _ = std::fs::remove_dir_all(&self.0);
        }
    }
}

/// Connects with a configuration of its own.
fn over_tls(port: u16, files: &ClientFiles) -> BlockingStream {
    let socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    BlockingStream::open_tls(socket, &tls::client(files).unwrap()).unwrap()
}

#[test]
fn group_works_over_tls_alone() {
    let dir = GroupDir(Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("tls-{}", std::process::id())));
    let dir_arg = dir.0.to_str().unwrap();
    let port = ports::free_block(7).unwrap();
    let [node, sentinel, metrics] = [port, port + 3, port + 6].map(|port| port.to_string());
    let up = tanist(
        &[
            &["up", "--tls", "--detach", "--dir", dir_arg, "--port", &node, "--sentinel-port", &sentinel][..],
            &["--sentinel-directive", "metrics-tls yes", "--sentinels", "1"],
            &["--sentinel-directive", &format!("metrics-port {metrics}")],
        ]
        .concat(),
    );
    assert!(up.status.success(), "{}", shown(&up));
    let authority = dir.0.join("tls/ca.crt").display().to_string();
    assert!(
        shown(&up).contains(&format!("redis-cli -p {node} --tls --cacert {authority}")),
        "{}",
        shown(&up)
    );

    let at = format!("127.0.0.1:{sentinel}");
    let status = tanist(&["status", "--sentinel", &at, "--tls", "--cacert", &authority]);
    assert!(status.status.success(), "{}", shown(&status));
    let unknown = tanist(&["status", "--sentinel", &at, "--tls"]);
    assert!(shown(&unknown).contains("not issued by an authority"), "{}", shown(&unknown));
    let drill = tanist(&["drill", "crash", "--dir", dir_arg, "--rate", "300"]);
    assert!(drill.status.success(), "{}", shown(&drill));

    // As in a container, whose health check knows no certificates.
    let health = tanist(&["health", "--port", &node]);
    assert!(health.status.success(), "{}", shown(&health));
    let plain = tanist(&["status", "--sentinel", &at]);
    assert!(shown(&plain).contains("the server expects TLS"), "{}", shown(&plain));

    let addr = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
    let authority = || Some(authority.clone());
    client::use_tls(&ClientFiles { authorities: authority(), ..ClientFiles::default() }).unwrap();
    let mut page = TcpStream::connect(addr(port + 6)).unwrap();
    page.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    let mut plain = String::new();
    let _ = page.read_to_string(&mut plain);
    assert!(!plain.contains("HTTP"), "metrics need TLS: {plain}");

    let mut page = over_tls(port + 6, &ClientFiles { authorities: authority(), ..ClientFiles::default() });
    page.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    let mut metrics = String::new();
    // The server closes the connection.
    let _ = page.read_to_string(&mut metrics);
    assert!(metrics.starts_with("HTTP/1.1 200") && metrics.contains("\nredis_up 1\n"), "{metrics}");

    // Wrong files change nothing, and the reason names them.
    let mut client = Client::connect(addr(port), LIMIT).unwrap();
    let mut call = |words: &[&str]| text(&client.call(words).unwrap()).unwrap_or_default();
    let error = call(&["CONFIG", "SET", "tls-cert-file", "/nowhere.crt"]);
    assert!(error.contains("tls-cert-file '/nowhere.crt': No such file or directory"), "{error}");
    assert_eq!(call(&["CONFIG", "SET", "tls-cert-file", "../tls/node.crt"]), "OK");
    assert!(!call(&["INFO", "tls"]).contains("tls_server_cert_serial:none"));
    assert_eq!(call(&["CONFIG", "SET", "tls-protocols", "TLSv1.3"]), "OK");
    assert_eq!(
        Client::connect(addr(port), LIMIT).unwrap().call(&["PING"]).unwrap(),
        Value::Simple(b"PONG".into())
    );

    // The certificate names the user. It was created for the group 'tanist'.
    assert_eq!(call(&["ACL", "SETUSER", "tanist", "on", "nopass", "+acl|whoami"]), "OK");
    assert_eq!(call(&["CONFIG", "SET", "tls-auth-clients", "optional", "tls-auth-clients-user", "CN"]), "OK");
    let file = |name: &str| dir.0.join("tls").join(name).display().to_string();
    for (identity, user) in [(Some((file("node.crt"), file("node.key"))), "tanist"), (None, "default")] {
        let mut stream = over_tls(port, &ClientFiles { authorities: authority(), identity, any_host: false });
        stream.write_all(b"ACL WHOAMI\r\n").unwrap();
        let mut reply = [0; 100];
        let len = stream.read(&mut reply).unwrap();
        assert_eq!(String::from_utf8_lossy(&reply[..len]), format!("${}\r\n{user}\r\n", user.len()));
    }

    // A client that does not begin the handshake is disconnected, and one that does not use TLS at once.
    let mut silent = TcpStream::connect(addr(port)).unwrap();
    let mut other = TcpStream::connect(addr(port)).unwrap();
    other.write_all(b"PING\r\n").unwrap();
    for stream in [&mut other, &mut silent] {
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        let mut reply = Vec::new();
        let _ = stream.read_to_end(&mut reply);
        assert!(!reply.contains(&b'P'), "{reply:?}");
    }
}

#[test]
fn drills_do_not_use_the_certificates_of_earlier_ones() {
    let dir =
        GroupDir(Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("tls-drills-{}", std::process::id())));
    std::fs::create_dir_all(&dir.0).unwrap();
    for options in [&["--tls", "--keep", "--runs", "2"][..], &[]] {
        let mut drill = Command::new(env!("CARGO_BIN_EXE_tanist"));
        drill.env("TMPDIR", &dir.0).args(["drill", "crash", "--rate", "100"]).args(options);
        let output = drill.output().unwrap();
        assert!(output.status.success(), "{}", shown(&output));
    }
}

#[test]
fn certificate_for_a_host_name_is_accepted_under_that_name() {
    let dir =
        GroupDir(Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("tls-name-{}", std::process::id())));
    std::fs::create_dir_all(&dir.0).unwrap();
    let own = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let file = dir.0.join("both.pem").display().to_string();
    std::fs::write(&file, own.cert.pem() + &own.signing_key.serialize_pem()).unwrap();
    let port = ports::free_block(1).unwrap();
    let mut server = Command::new(env!("CARGO_BIN_EXE_tanist"));
    server.current_dir(&dir.0).args([
        "server",
        "--port",
        "0",
        "--tls-port",
        &port.to_string(),
        "--logfile",
        "log",
    ]);
    server.args(["--tls-cert-file", &file, "--tls-key-file", &file, "--tls-auth-clients", "no"]);
    let mut server = server.spawn().unwrap();
    while TcpStream::connect(("127.0.0.1", port)).is_err() && server.try_wait().unwrap().is_none() {
        std::thread::sleep(Duration::from_millis(10));
    }
    let status = |host| {
        shown(&tanist(&["status", "--sentinel", &format!("{host}:{port}"), "--tls", "--cacert", &file]))
    };
    let [by_name, by_address] = ["localhost", "127.0.0.1"].map(status);
    server.kill().unwrap();
    server.wait().unwrap();
    assert!(by_address.contains("(subjectAltName), not for 127.0.0.1"), "{by_address}");
    assert!(!by_name.contains("certificate"), "{by_name}");
}
