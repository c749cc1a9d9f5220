//! Clusters of real processes.

use super::{Directory, Server, Session, directory, ports, refused_start, wait_until};

fn options(port: u16) -> Vec<String> {
    let text = format!(
        "--cluster-enabled yes --bind 127.0.0.1 --port {port} --cluster-port {} --appendonly yes --masterauth secret \
         --cluster-node-timeout 60000",
        port + 1
    );
    text.split(' ').map(str::to_owned).collect()
}

fn start(dir: Directory, port: u16) -> Server {
    Server::start_in(dir, &options(port).iter().map(String::as_str).collect::<Vec<_>>())
}

fn await_up(client: &mut Session) {
    wait_until("the cluster is up", || client.command("CLUSTER INFO").contains("cluster_state:ok"));
}

#[test]
fn two_nodes_share_the_slots_and_messages_and_keep_them_in_a_restart() {
    let port = ports::free_block(4).unwrap();
    let (first, mut second) = (start(directory("cluster-1"), port), start(directory("cluster-2"), port + 2));
    let (mut one, mut two) = (first.connect(), second.connect());
    assert_eq!(one.command("CLUSTER ADDSLOTSRANGE 0 9999"), "OK");
    assert_eq!(two.command("CLUSTER ADDSLOTSRANGE 10000 16383"), "OK");
    assert_eq!(two.command(&format!("CLUSTER MEET 127.0.0.1 {port} {}", port + 1)), "OK");
    [&mut one, &mut two].into_iter().for_each(await_up);
    assert!(one.command("SET a 1").ends_with(&format!("MOVED 15495 127.0.0.1:{}", port + 2)));
    assert_eq!(two.command("SET a 1"), "OK");

    let (mut subscriber, large) = (first.connect(), "x".repeat(3 << 20));
    subscriber.command("SUBSCRIBE news");
    for payload in ["first", &large, "last"] {
        two.call(&[b"PUBLISH", b"news", payload.as_bytes()]);
        assert!(subscriber.read_text() == format!("message news {payload}"));
    }

    let slots = one.command("CLUSTER SLOTS");
    let second = start(second.stop(), port + 2);
    let mut two = second.connect();
    await_up(&mut two);
    assert_eq!([two.command("CLUSTER SLOTS"), two.command("GET a")], [slots, "1".to_owned()]);
}

#[test]
fn file_that_is_in_use_or_damaged_stops_the_start() {
    let port = ports::free_block(4).unwrap();
    let (running, dir) = (start(directory("cluster-running"), port), directory("cluster-second"));
    assert_eq!(running.connect().command("CLUSTER SAVECONFIG"), "OK");
    std::fs::write(dir.join("damaged.conf"), "vars currentEpoch 0\nnonsense\n").unwrap();
    for (file, error) in [
        (running.dir.join("nodes.conf"), "Another node uses"),
        (dir.join("damaged.conf"), "line 2 has fewer"),
    ] {
        let options = options(port + 2);
        let more = ["--cluster-config-file", file.to_str().unwrap()];
        let log = refused_start(&dir, &options.iter().map(String::as_str).chain(more).collect::<Vec<_>>());
        assert!(log.contains(error), "{log}");
    }
}
