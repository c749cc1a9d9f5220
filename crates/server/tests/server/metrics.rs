//! The port for metrics.

use std::io::{Read, Write};
use std::net::TcpStream;

use super::Server;

#[test]
fn metrics_are_served_without_a_password() {
    let port = tanist_local::ports::free_block(1).unwrap();
    let options = ["--metrics-port", &port.to_string(), "--requirepass", "secret", "--bind", "127.0.0.1"];
    let _server = Server::start("metrics", &options);
    let ask = |path: &str| {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\n\r\n").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        response
    };
    let metrics = ask("/metrics");
    assert!(metrics.contains("\nredis_connected_clients 0\n"), "{metrics}");
    assert!(metrics.contains("\nredis_db_keys{db=\"db15\"} 0\n"), "{metrics}");
    assert!(ask("/other").starts_with("HTTP/1.1 404 "));
}

#[test]
fn port_follows_a_change_of_bind() {
    let port = tanist_local::ports::free_block(1).unwrap();
    let server = Server::start("metrics-bind", &["--metrics-port", &port.to_string(), "--bind", "127.0.0.1"]);
    let mut client = server.connect();
    let are_open = || ["127.0.0.1", "127.0.0.2"].map(|ip| TcpStream::connect((ip, port)).is_ok());
    assert_eq!(are_open(), [true, false]);
    for (bind, expected) in [("0.0.0.0", [true, true]), ("127.0.0.2", [false, true])] {
        assert_eq!(client.command(&format!("CONFIG SET bind {bind}")), "OK");
        assert_eq!(are_open(), expected, "{bind}");
    }
}
