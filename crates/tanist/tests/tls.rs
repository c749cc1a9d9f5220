//! Groups whose connections all use TLS. Only one test connects by itself, because a process trusts one authority.

mod support;

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use tanist_client::{Client, Value};
use tanist_local::{Server, TIMEOUT, ports, wait_until};
use tanist_runtime::tls::{self, ClientFiles};

use support::{GroupDir, command, connect, directory, fails, succeeds, tanist, text};

/// Connects with a configuration of its own.
fn over_tls(port: u16, files: &ClientFiles) -> Client {
    let socket = TcpStream::connect(ports::local(port)).unwrap();
    Client::with_tls(socket, TIMEOUT, Some(&tls::client(files).unwrap())).unwrap()
}

#[test]
fn group_works_over_tls_alone() {
    let dir = GroupDir::new("tls");
    let (port, metrics_port) = (dir.port, dir.port + 4);
    let [node, sentinel] = [port, dir.sentinel_port].map(|port| port.to_string());
    let metrics = [
        "--sentinel-directive",
        "metrics-tls yes",
        "--sentinel-directive",
        &format!("metrics-port {metrics_port}"),
    ];
    let up = dir.up(&[&["--tls", "--sentinels", "1"], &metrics[..]].concat());
    assert!(up.status.success(), "{}", text(&up));
    let authority = dir.path.join("tls/ca.crt").display().to_string();
    assert!(text(&up).contains(&format!("redis-cli -p {node} --tls --cacert {authority}")), "{}", text(&up));

    let at = format!("127.0.0.1:{sentinel}");
    succeeds(tanist(&["status", "--sentinel", &at, "--tls", "--cacert", &authority]), "");
    fails(tanist(&["status", "--sentinel", &at, "--tls"]), "not issued by an authority");
    succeeds(tanist(&["drill", "crash", "--dir", dir.arg(), "--rate", "300"]), "");

    // As in a container, whose health check knows no certificates.
    succeeds(tanist(&["health", "--port", &node]), "");
    let plain = tanist(&["status", "--sentinel", &at]);
    assert!(text(&plain).contains("the server expects TLS"), "{}", text(&plain));

    let authority = || Some(authority.clone());
    tanist_client::use_tls(&ClientFiles { authorities: authority(), ..ClientFiles::default() }).unwrap();
    let mut page = TcpStream::connect(ports::local(metrics_port)).unwrap();
    page.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    let mut plain = String::new();
    let _ = page.read_to_string(&mut plain);
    assert!(!plain.contains("HTTP"), "metrics need TLS: {plain}");

    let mut client =
        over_tls(metrics_port, &ClientFiles { authorities: authority(), ..ClientFiles::default() });
    let page = client.stream();
    page.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    let mut metrics = String::new();
    // The server closes the connection.
    let _ = page.read_to_string(&mut metrics);
    assert!(metrics.starts_with("HTTP/1.1 200") && metrics.contains("\nredis_up 1\n"), "{metrics}");

    // Wrong files change nothing, and the reason names them.
    let mut client = connect(port);
    let mut call = |line: &str| client.call_line(line).unwrap();
    let error = call("CONFIG SET tls-cert-file /nowhere.crt");
    assert!(error.contains("tls-cert-file '/nowhere.crt': No such file or directory"), "{error}");
    assert_eq!(call("CONFIG SET tls-cert-file ../tls/node.crt"), "OK");
    assert!(!call("INFO tls").contains("tls_server_cert_serial:none"));
    assert_eq!(call("CONFIG SET tls-protocols TLSv1.3"), "OK");
    assert_eq!(connect(port).call(&["PING"]).unwrap(), Value::Simple(b"PONG".into()));

    // The certificate names the user. It was created for the group 'tanist'.
    assert_eq!(call("ACL SETUSER tanist on nopass +acl|whoami"), "OK");
    assert_eq!(call("CONFIG SET tls-auth-clients optional tls-auth-clients-user CN"), "OK");
    let file = |name: &str| dir.path.join("tls").join(name).display().to_string();
    for (identity, user) in [(Some((file("node.crt"), file("node.key"))), "tanist"), (None, "default")] {
        let mut client = over_tls(port, &ClientFiles { authorities: authority(), identity, any_host: false });
        assert_eq!(client.call_line("ACL WHOAMI").unwrap(), user);
    }

    // A client that does not begin the handshake is disconnected, and one that does not use TLS at once.
    let mut silent = TcpStream::connect(ports::local(port)).unwrap();
    let mut other = TcpStream::connect(ports::local(port)).unwrap();
    other.write_all(b"PING\r\n").unwrap();
    for stream in [&mut other, &mut silent] {
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let mut reply = Vec::new();
        let _ = stream.read_to_end(&mut reply);
        assert!(!reply.contains(&b'P'), "{reply:?}");
    }
}

#[test]
fn drills_do_not_use_the_certificates_of_earlier_ones() {
    let dir = directory("tls-drills");
    for options in [&["--tls", "--keep", "--runs", "2"][..], &[]] {
        let args = ["drill", "crash", "--rate", "100"];
        succeeds(command().env("TMPDIR", &*dir).args(args).args(options).output().unwrap(), "");
    }
}

/// Starts a node with a certificate for `localhost`. Returns it, and the file with the certificate and its key.
fn node_on_localhost(name: &str, options: &[&str]) -> (Server, String) {
    let dir = directory(name);
    let own = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let file = dir.join("both.pem").display().to_string();
    std::fs::write(&file, own.cert.pem() + &own.signing_key.serialize_pem()).unwrap();
    let port = ports::free_block(1).unwrap();
    let mut server = command();
    server.current_dir(&dir).args(["server", "--port", "0", "--tls-port", &port.to_string()]);
    server.args(["--tls-cert-file", &file, "--tls-key-file", &file, "--tls-auth-clients", "no"]);
    server.args(options);
    let server = Server::spawn(server, port, dir).unwrap();
    wait_until("it listens", || TcpStream::connect(server.addr).is_ok());
    (server, file)
}

#[test]
fn bus_without_a_password_requires_a_certificate_although_clients_need_none() {
    let (dir, bus) = (directory("tls-bus"), ports::free_block(1).unwrap());
    let authority =
        tanist_local::certificates::create(&dir, "bus", vec!["localhost".to_owned()]).unwrap().authority;
    let options = ["--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-port", &bus.to_string()];
    let (server, file) =
        node_on_localhost("tls-bus", &[&options[..], &["--tls-ca-cert-file", &authority]].concat());
    let client = tls::client(&ClientFiles { authorities: Some(file), ..ClientFiles::default() }).unwrap();
    let ping = |port: u16| {
        tanist_runtime::tls::note_host_name([127, 0, 0, 1].into(), "localhost");
        let socket = TcpStream::connect(ports::local(port))?;
        anyhow::Ok(Client::with_tls(socket, TIMEOUT, Some(&client))?.request_line("PING")?)
    };
    wait_until("the node serves clients", || ping(server.addr.port()).is_ok());
    let refusal = format!("{:#}", ping(bus).unwrap_err());
    assert!(refusal.contains("certificate"), "{refusal}");
}

/// A restarted primary must be able to tell a full replica from a dead one.
#[test]
fn client_beyond_maxclients_gets_the_error() {
    let (server, file) = node_on_localhost("tls-full", &["--maxclients", "1"]);
    let address = format!("localhost:{}", server.addr.port());
    let mut others = Vec::new();
    wait_until("the error arrives", || {
        others.truncate(1);
        others.push(TcpStream::connect(server.addr).unwrap());
        let status = tanist(&["status", "--sentinel", &address, "--tls", "--cacert", &file]);
        text(&status).contains("max number of clients")
    });
}

#[test]
fn certificate_for_a_host_name_is_accepted_under_that_name() {
    let (server, file) = node_on_localhost("tls-name", &[]);
    let port = server.addr.port();
    let status = |host| {
        text(&tanist(&["status", "--sentinel", &format!("{host}:{port}"), "--tls", "--cacert", &file]))
    };
    let [by_name, by_address] = ["localhost", "127.0.0.1"].map(status);
    assert!(by_address.contains("(subjectAltName), not for 127.0.0.1"), "{by_address}");
    assert!(!by_name.contains("certificate"), "{by_name}");
}
