//! Tests the sockets, limits and signals of `tanist proxy`.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};

use tanist_client::Client;
use tanist_local::process::{Identity, Process, Signal};
use tanist_local::{TIMEOUT, ports, wait_until};

use crate::support::{GroupDir, call, command, connect, json_of, succeeds, text};

const PATIENT: &[&str] = &[
    "--quorum-commit",
    "--down-after",
    "20000",
    "--sentinel-directive",
    "sentinel silent-after-milliseconds %name% 0",
];

/// Starts a proxy. Returns its ports for clients, for the queries of sentinels and for metrics.
fn start(group: &GroupDir) -> (Process, [u16; 3]) {
    let (first, mut command) = (ports::free_block(3).unwrap(), command());
    let line = format!(
        "proxy --bind 127.0.0.1 --unixsocket socket --port {first} --sentinel-port {} --metrics-port {}",
        first + 1,
        first + 2
    );
    command
        .args(line.split(' '))
        .current_dir(&group.parent)
        .env("TANIST_DRAIN_SECONDS", "3600")
        .env("TANIST_SENTINELS", format!("127.0.0.1:{}", group.sentinel_port));
    let process = Process::logged(&mut command, group.parent.join("proxy.log")).unwrap();
    wait_until("the proxy listens", || process.log().contains("listening"));
    (process, [first, first + 1, first + 2])
}

/// Sends all bytes before it reads any, and returns all that arrives.
fn exchange(mut stream: TcpStream, request: &[u8]) -> String {
    let mut reply = String::new();
    stream.set_read_timeout(Some(TIMEOUT)).and(stream.set_write_timeout(Some(TIMEOUT))).unwrap();
    stream.write_all(request).unwrap();
    let _ = stream.shutdown(Shutdown::Write);
    stream.read_to_string(&mut reply).unwrap();
    reply
}

fn page(port: u16, path: &str) -> String {
    exchange(
        TcpStream::connect(ports::local(port)).unwrap(),
        format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes(),
    )
}

#[test]
fn clients_stay_connected_through_a_crash_and_are_drained_at_the_exit() {
    let group = GroupDir::new("proxy");
    let (mut proxy, [port, discovery, metrics]) = start(&group);
    assert!(page(metrics, "/health").starts_with("HTTP/1.1 503"));
    let help = text(&group.up(PATIENT));
    let own: u16 =
        help.split_once("redis://127.0.0.1:").expect(&help).1.lines().next().unwrap().parse().unwrap();
    wait_until("the health check passes", || page(metrics, "/health").starts_with("HTTP/1.1 200"));
    assert_eq!(call(discovery, "SENTINEL GET-MASTER-ADDR-BY-NAME tanist"), format!("127.0.0.1 {port}"));

    let mut clients =
        [connect(own), connect(port), Client::unix(&group.parent.join("socket"), TIMEOUT).unwrap()];
    let mut run = |line: &str| clients.each_mut().map(|client| client.call_line(line).unwrap());
    assert_eq!((run("SELECT 1"), run("INCR n")).1, ["1", "2", "3"]);
    let report = json_of(group.run(&["drill", "crash", "--proxy", "--json", "--rate", "50"]));
    let seen = &report["runs"][0]["proxy"];
    assert!(
        seen["acked"] != 0 && ["errors", "duplicates", "lost"].iter().all(|name| seen[name] == 0),
        "{seen}"
    );
    assert_eq!(run("INCR n"), ["4", "5", "6"]);
    assert!(!page(metrics, "/metrics").contains("tanist_proxy_resumed_total 0"));

    let [_, busy, idle] = &mut clients;
    assert_eq!(busy.call_line("MULTI").unwrap(), "OK");
    assert!(proxy.signal(Signal::TERM));
    wait_until("the health check fails", || page(metrics, "/health").starts_with("HTTP/1.1 503"));
    assert_eq!(call(port, "PING"), "PONG");
    assert!(proxy.signal(Signal::TERM) && idle.read().is_err());
    assert_eq!(["INCR n", "EXEC"].map(|line| busy.call_line(line).unwrap()), ["QUEUED", "7"]);
    assert!(proxy.wait().unwrap().success());
    group.down();
    assert_ne!(call(own, "PING"), "PONG");
}

#[test]
fn input_of_any_size_and_form_gets_the_replies_of_the_node() {
    let group = GroupDir::started("proxy-input", PATIENT);
    let (_proxy, [port, ..]) = start(&group);
    wait_until("the proxy serves", || call(port, "INFO clients").contains("tanist_proxied_clients:1"));
    let echo = |length: usize| format!("*2\r\n$4\r\nECHO\r\n${length}\r\n{}\r\n", "x".repeat(length));
    for request in [
        echo(70 << 20),
        echo(10_000).repeat(3_000),
        // Each write waits for a confirmation, while the client cannot read yet.
        (echo(50_000) + "SET k v\r\n").repeat(1_500),
        "PING\r\n*1\r\n:x\r\n".into(),
        "PING\nQUIT\nPING\n".into(),
    ] {
        let [proxied, direct] = [port, group.port].map(|port| {
            let mut client = connect(port);
            assert_eq!(client.call_line("PING").unwrap(), "PONG");
            exchange(client.handle().unwrap(), request.as_bytes())
        });
        assert!(proxied == direct && !direct.is_empty(), "{request:.40}: {proxied:.40}");
    }
}

#[test]
fn proxy_follows_a_failover_after_its_only_given_sentinel_is_gone() {
    let group = GroupDir::started("proxy-sentinels", PATIENT);
    let (proxy, [port, _, metrics]) = start(&group);
    wait_until("the proxy knows all sentinels", || {
        page(metrics, "/metrics").contains("tanist_proxy_sentinels 3")
    });
    let mut client = connect(port);
    assert_eq!(client.call_line("INCR n").unwrap(), "1");
    for member in [group.sentinel_port, group.port] {
        let pid = connect(member).info("server").unwrap()["process_id"].parse().unwrap();
        Identity::of(pid).unwrap().kill();
    }
    assert_eq!(client.call_line("INCR n").unwrap(), "2");
    wait_until("the next attempt is refused", || proxy.log().contains("it refuses connections"));
    assert!(!proxy.log().contains("os error"), "{}", proxy.log());
}

#[test]
fn log_of_a_cluster_names_shards_by_slots_and_nodes_by_addresses() {
    let cluster = GroupDir::cluster("proxy-log", &["--down-after", "30s"]);
    let ([first, second], port) =
        ([0, 2].map(|node| ports::local(cluster.port + node)), ports::free_block(1).unwrap());
    let line = format!("proxy --bind 127.0.0.1 --port {port} --cluster {first}");
    let proxy = Process::logged(command().args(line.split(' ')), cluster.parent.join("proxy.log")).unwrap();
    let logs = |text: String| wait_until(&text, || proxy.log().contains(&text));
    logs(format!("the primary of slots 0-8191 is {first}"));
    succeeds(cluster.run(&["failover", "--slot", "0"]), "");
    logs(format!(
        "the primary of slots 0-8191 is {second}, which has replaced {first}. The proxy follows it; no action"
    ));
    assert!(
        !proxy.log().split(|c: char| !c.is_ascii_hexdigit()).any(|word| word.len() >= 16),
        "{}",
        proxy.log()
    );

    call(cluster.port, "SHUTDOWN");
    logs(format!("node {first}: it refuses connections. The proxy keeps trying; start it"));
    succeeds(cluster.run(&["up", "--detach"]), "ready");
    logs(format!("node {first}: it replies now"));
}

#[test]
fn large_reads_before_a_write_stay_out_of_the_log() {
    let group = GroupDir::started("proxy-pipelines", PATIENT);
    let (_proxy, [port, ..]) = start(&group);
    wait_until("the proxy serves", || call(port, "INFO clients").contains("tanist_proxied_clients:1"));
    let (mut client, mut node) = (connect(port), connect(group.port));
    let mut log_end = || node.info("replication").unwrap()["master_repl_offset"].parse::<u64>().unwrap();
    client.call_line("SETRANGE page 50000 x").unwrap();
    let before = log_end();
    for _ in 0..40 {
        (0..19).for_each(|_| client.queue(&[b"GET", b"page"]));
        client.queue(&[b"INCR", b"n"]);
        client.complete(20).unwrap();
    }
    assert_eq!(client.call_line("GET n").unwrap(), "40");
    assert!(log_end() - before < 200_000, "38 MB were read");
}
