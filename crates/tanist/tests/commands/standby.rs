//! A standby at a second site: it follows failovers, takes over when the first site is lost, and gives the data back.

use std::fs;

use tanist_local::{Directory, Server, TIMEOUT, ports, wait_until};

use crate::support::{command, directory, fails, tanist};

fn node_in(dir: Directory, port: u16, options: &[&str]) -> Server {
    let mut server = command();
    server.arg("server");
    let settings = ["--appendonly", "yes", "--appendfsync", "always", "--quorum-commit", "no"];
    Server::node(server, port, dir, &[&settings, options].concat()).unwrap()
}

fn node(options: &[&str]) -> Server {
    node_in(directory("node"), ports::free_block(1).unwrap(), options)
}

fn standby_in(dir: Directory, port: u16, of: &Server) -> Server {
    node_in(
        dir,
        port,
        &["--replica-observer", "yes", "--replicaof", "127.0.0.1", &of.addr.port().to_string()],
    )
}

fn sentinel(primary: &Server) -> Server {
    let (dir, port) = (directory("sentinel"), ports::free_block(1).unwrap());
    let monitor = format!("sentinel monitor g 127.0.0.1 {} 2", primary.addr.port());
    let times = "sentinel down-after-milliseconds g 2000\nsentinel failover-timeout g 5000";
    fs::write(dir.join("s.conf"), format!("bind 127.0.0.1\nport {port}\n{monitor}\n{times}\n")).unwrap();
    let mut sentinel = command();
    sentinel.args(["sentinel", "s.conf"]).current_dir(&dir);
    Server::start(sentinel, port, dir).unwrap()
}

fn field(node: &Server, name: &str) -> String {
    node.info("default", name).unwrap_or_default()
}

fn offset(node: &Server) -> u64 {
    field(node, "master_repl_offset").parse().unwrap()
}

fn wait_for_value(node: &Server, key: &str, value: &str) {
    wait_until(&format!("{key} is {value} on {}", node.addr), || {
        node.call(&format!("GET {key}")).is_ok_and(|reply| reply == value)
    });
}

/// A group of three nodes and three sentinels.
struct Site {
    nodes: Vec<Server>,
    sentinels: Vec<Server>,
}

impl Site {
    /// Adds replicas and sentinels to a primary, and waits until they are one group.
    fn around(primary: Server, commits: bool) -> Site {
        let port = primary.addr.port().to_string();
        let replicas = [(); 2].map(|()| node(&["--replicaof", "127.0.0.1", &port]));
        replicas.iter().for_each(|replica| replica.wait_for_link().unwrap());
        let sentinels = Vec::from([(); 3].map(|()| sentinel(&primary)));
        wait_until("all nodes are members", || !commits || field(&primary, "tanist_quorum_members") == "3");
        let site = Site { nodes: [primary].into_iter().chain(replicas).collect(), sentinels };
        site.wait_for_sentinels();
        wait_until("the id is sealed", || {
            site.nodes.iter().all(|node| field(node, "tanist_group_sealed") == "1")
        });
        site
    }

    fn wait_for_sentinels(&self) {
        let is_complete = |sentinel: &Server| {
            sentinel.info("sentinel", "master0").is_ok_and(|group| group.contains("slaves=2,sentinels=3"))
        };
        wait_until("the sentinels list two replicas", || self.sentinels.iter().all(is_complete));
    }

    /// Repeats a write until a node accepts it. Returns the index of that node.
    fn set(&self, key: &str, value: &str) -> usize {
        let mut primary = None;
        wait_until("a node accepts a write", || {
            let accepts =
                |node: &Server| node.call(&format!("SET {key} {value}")).is_ok_and(|reply| reply == "OK");
            primary = self.nodes.iter().position(accepts);
            primary.is_some()
        });
        primary.unwrap()
    }

    fn kill(&mut self) {
        self.sentinels.iter_mut().chain(&mut self.nodes).for_each(|server| server.process.kill());
    }

    fn restart(&mut self) {
        self.nodes.iter_mut().chain(&mut self.sentinels).for_each(|server| server.restart(TIMEOUT).unwrap());
    }
}

fn lose_the_first_site_and_return(commits: bool) {
    let primary = node(&[]);
    if commits {
        primary.request("CONFIG SET quorum-commit yes").unwrap();
    }
    let mut first = Site::around(primary, commits);
    first.set("k", "1");
    let mut standby = standby_in(directory("standby"), ports::free_block(1).unwrap(), &first.nodes[0]);
    wait_for_value(&standby, "k", "1");
    wait_until("the standby has all addresses", || {
        field(&standby, "tanist_standby_nodes").split(',').count() == 3
    });
    assert!(field(&first.nodes[0], "tanist_observer0").starts_with("kind=standby,"));
    assert_eq!(field(&first.nodes[0], "connected_slaves"), "2");
    assert_eq!(field(&first.nodes[0], "tanist_quorum_members"), if commits { "3" } else { "" });

    // It follows a failover, also after a crash, although its configuration names a dead node.
    first.nodes[0].process.kill();
    first.set("k", "2");
    wait_for_value(&standby, "k", "2");
    standby.restart(TIMEOUT).unwrap();
    first.set("k", "3");
    wait_for_value(&standby, "k", "3");
    first.wait_for_sentinels();

    // The first site is lost, with a write that the standby lacks.
    let _ = standby.call("SHUTDOWN");
    wait_until("the standby has stopped", || standby.process.ended().is_some());
    first.set("only-first", "1");
    first.kill();
    standby.restart(TIMEOUT).unwrap();
    assert_eq!(standby.call("REPLICAOF NO ONE").unwrap(), "OK");
    assert_eq!(standby.call("INCR k").unwrap(), "4");
    assert!(!standby.process.log().contains("Writes wait"));

    // Its return changes nothing, not even after a crash of the new primary with its old configuration.
    first.restart();
    let former_primary = first.set("k", "stale");
    standby.restart(TIMEOUT).unwrap();
    wait_until("the promoted node resumes", || field(&standby, "tanist_role") == "primary");
    assert_eq!(standby.call("INCR k").unwrap(), "5");
    assert_ne!(field(&standby, "tanist_group_id"), field(&first.nodes[former_primary], "tanist_group_id"));

    // The new group gets replicas and sentinels, and survives the loss of its primary.
    let mut second = Site::around(standby, commits);
    second.nodes[0].process.kill();
    let primary = second.set("at-second", "1");
    assert_eq!(second.nodes[primary].call("GET k").unwrap(), "5");

    // A node of the first site becomes the standby, and keeps the writes that the second site lacks.
    first.kill();
    let Server { dir, addr, .. } = first.nodes.swap_remove(former_primary);
    fs::remove_file(dir.join(format!("tanist-{}.state", addr.port()))).unwrap();
    let back = standby_in(dir, addr.port(), &second.nodes[primary]);
    wait_until("it keeps its data", || field(&back, "tanist_refusal") == "foreign");
    back.request(&format!("TANIST RESTORE FROM 127.0.0.1 {}", second.nodes[primary].addr.port())).unwrap();
    wait_for_value(&back, "k", "5");
    let files = fs::read_dir(back.dir.join("set-aside")).unwrap().flatten();
    let has_write = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).contains("only-first");
    assert!(files.filter_map(|file| fs::read(file.path()).ok()).any(has_write));

    // The way back loses no write of a client that is still running.
    let (running, mut client) = (&second.nodes[1..], second.nodes[primary].connect().unwrap());
    let acknowledged = std::thread::scope(|scope| {
        let writes = std::iter::from_fn(move || client.call_line("INCR n").ok()?.parse::<u64>().ok());
        let writer = scope.spawn(move || writes.take(1_000_000).last());
        wait_until("the client writes", || back.call("EXISTS n").is_ok_and(|reply| reply == "1"));
        running.iter().for_each(|node| drop(node.request("CONFIG SET min-replicas-to-write 99").unwrap()));
        let end = offset(&second.nodes[primary]);
        wait_until("the standby has caught up", || offset(&back) >= end);
        assert_eq!(back.call("REPLICAOF NO ONE").unwrap(), "OK");
        writer.join().unwrap().unwrap()
    });
    second.kill();
    assert_eq!(back.call("GET n").unwrap(), acknowledged.to_string());
    assert_eq!([back.call("INCR k").unwrap(), back.call("GET at-second").unwrap()], ["6", "1"]);
}

#[test]
fn standby_of_a_group_with_quorum_commit_takes_over_and_gives_back() {
    lose_the_first_site_and_return(true);
}

#[test]
fn standby_of_a_group_without_quorum_commit_takes_over_and_gives_back() {
    lose_the_first_site_and_return(false);
}

#[test]
fn sentinels_that_monitor_a_standby_do_not_promote_it() {
    let mut primary = node(&[]);
    let standby = standby_in(directory("standby"), ports::free_block(1).unwrap(), &primary);
    primary.request("SET k 1").unwrap();
    wait_for_value(&standby, "k", "1");
    primary.process.kill();
    let sentinel = sentinel(&standby);
    wait_until("the sentinel has tried a failover", || {
        let reply = sentinel.call("SENTINEL FAILOVER g ACCEPT-LOSS").unwrap();
        reply.starts_with("NOGOODSLAVE") || sentinel.process.log().contains("-failover-abort")
    });
    assert_eq!([field(&standby, "role"), standby.call("GET k").unwrap()], ["slave", "1"]);
}

#[test]
fn standby_does_not_start_in_cluster_mode_or_without_a_primary() {
    let (dir, port) = (directory("standby"), ports::free_block(2).unwrap());
    let (port, bus) = (port.to_string(), (port + 1).to_string());
    let start = ["server", "--bind", "127.0.0.1", "--port", &port, "--dir", dir.to_str().unwrap()];
    let start = [&start[..], &["--replica-observer", "yes"]].concat();
    fails(tanist(&start), "needs 'replicaof'");
    let cluster = ["--cluster-enabled", "yes", "--cluster-port", &bus];
    fails(tanist(&[&start[..], &cluster].concat()), "a cluster cannot have a standby");
}
