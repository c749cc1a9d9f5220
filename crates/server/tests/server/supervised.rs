//! `supervised systemd`: what a server reports while it starts, follows a primary and stops.

use std::net::TcpListener;
use std::os::unix::net::UnixDatagram;

use super::{Server, TIMEOUT, directory, program};

#[test]
fn systemd_receives_the_state_of_the_link_to_the_primary() {
    let dir = directory("supervised");
    let path = dir.join("notify");
    let notifications = UnixDatagram::bind(&path).unwrap();
    notifications.set_read_timeout(Some(TIMEOUT)).unwrap();
    let receive = || {
        let mut buf = [0; 200];
        let n = notifications.recv(&mut buf).unwrap();
        String::from_utf8_lossy(&buf[..n]).into_owned()
    };
    // Accepts connections and never replies.
    let primary = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = primary.local_addr().unwrap().port().to_string();
    let args = ["--supervised", "systemd", "--replicaof", "127.0.0.1", &port];
    let mut server = Server::start_with(program().env("NOTIFY_SOCKET", &path), dir, &args);
    assert_eq!(receive(), "STATUS=Loading the data\n");
    assert_eq!(receive(), "STATUS=Ready to accept connections\nREADY=1\n");
    assert_eq!(receive(), format!("STATUS=Replica, not connected to 127.0.0.1:{port}\n"));
    assert_eq!(server.connect().command("REPLICAOF NO ONE"), "OK");
    assert_eq!(receive(), "STATUS=Ready to accept connections\n");
    server.stop();
    assert_eq!(receive(), "STOPPING=1\n");
}
