//! Tests how the commands find their target, and that they print none of its passwords.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Output;
use std::time::Duration;

use tanist_local::group::LocalGroup;
use tanist_local::process::Signal;
use tanist_local::{Server, ports};

use crate::support::{GroupDir, call, cluster_topology, command, directory, fails, json_of, succeeds, text};

const PASSWORD: &str = "hunter@2";

/// Runs a command in a directory, with these variables.
fn run(dir: &Path, variables: &[(&str, &str)], line: &str) -> Output {
    let output =
        command().current_dir(dir).envs(variables.iter().copied()).args(line.split(' ')).output().unwrap();
    assert!(!text(&output).contains("hunter"), "tanist {line}: {}", text(&output));
    output
}

#[test]
fn group_is_found_in_each_way_but_never_changed_by_a_guess() {
    let secret = format!("requirepass {PASSWORD}");
    let dir = GroupDir::started("cluster", &["--directive", &secret, "--down-after", "5s"]);
    let (here, elsewhere) = (&*dir.parent, &*directory("elsewhere"));
    let [node, sentinel, silent] = [dir.port + 1, dir.sentinel_port, dir.port + 9].map(ports::local);
    let (url, list) = (format!("redis://:hunter%402@{node}/0"), format!("{silent},{sentinel}"));
    assert!(call(dir.sentinel_port, "SENTINEL MASTER tanist").contains("down-after-milliseconds 5000"));

    let password = ("TANIST_PASSWORD", PASSWORD);
    let ways: [(_, &[_], _); 7] = [
        (here, &[], String::new()),
        (elsewhere, &[], format!(" --dir {}", dir.arg())),
        (elsewhere, &[], format!(" --url {url}")),
        (elsewhere, &[password], format!(" --sentinel {list}")),
        (elsewhere, &[password], format!(" -u {sentinel}")),
        (elsewhere, &[password, ("TANIST_SENTINELS", &list)], String::new()),
        (elsewhere, &[("TANIST_URL", &url)], String::new()),
    ];
    for (cwd, variables, options) in ways {
        let run = |words: &str| run(cwd, variables, &format!("{words}{options}"));
        succeeds(run("status --wait 1min"), "all members agree");
        assert!(text(&run("doctor")).contains("a group of 3 nodes and 3 sentinels"), "{options}");
        succeeds(run("failover --timeout 1min"), "is the primary of tanist after");
    }
    succeeds(run(here, &[], "status --wait 1min"), "");
    let watched = run(here, &[], "watch --for 200ms --max-gap 1h --json");
    assert!(text(&watched).contains("using the directory ./cluster"));
    assert_eq!(json_of(watched)["lost"], 0);

    let other = silent.to_string();
    let other = [("TANIST_SENTINELS", other.as_str())];
    succeeds(run(here, &other, "status --wait 1min"), "all members agree");
    for line in ["failover", "watch"] {
        fails(
            run(here, &other, line),
            "nothing was changed: the target could be the directory ./cluster, or",
        );
    }
    fails(run(here, &[], &format!("watch --url redis://ops:hunter3@{node}")), "only as the user 'default'");
    fails(run(here, &[], "failover --name other"), "has another name");
    fails(run(here, &[], "failover --slot 0"), "has no shards");
    fails(run(here, &[], "leave --dir cluster"), "--dir needs a HOST that is gone");
    fails(run(here, &[], &format!("leave --sentinel {list}")), "only the sentinel that leaves");
    fails(run(here, &[], &format!("status --url redis://:hunter3@{node}")), "WRONGPASS");
}

#[test]
fn only_an_option_makes_health_and_step_down_use_another_node() {
    let dir = GroupDir::started(
        "cluster",
        &["--directive", &format!("requirepass {PASSWORD}"), "--down-after", "30s"],
    );
    let url = |port| format!("redis://:hunter%402@{}", ports::local(port));
    let (primary, replica, stopped) = (url(dir.port), url(dir.port + 1), dir.port + 9);
    std::fs::write(dir.parent.join("topology"), format!("node localhost {stopped}\n")).unwrap();
    for line in ["health", "health --ready", "step-down"] {
        let variables =
            [("TANIST_URL", &*primary), ("TANIST_TOPOLOGY", "topology"), ("TANIST_HOST", "localhost")];
        fails(run(&dir.parent, &variables, line), &format!("nothing listens on port {stopped}"));
    }
    let run = |line: String| run(&dir.parent, &[], &line);
    succeeds(run(format!("health --ready --url {replica}")), "");
    succeeds(run(format!("health --ready --dir cluster --port {}", dir.sentinel_port)), "");
    fails(run(format!("health --ready --url {}", ports::local(dir.port))), "NOAUTH");
    fails(run(format!("health --url {}", url(stopped))), "cannot connect");
    fails(run(format!("health --url {primary},{replica}")), "one address");
    fails(run("step-down --dir cluster".to_owned()), "with --port");
    fails(run(format!("step-down --dir cluster --port {}", dir.sentinel_port)), "is a sentinel");
    succeeds(run(format!("step-down --url {replica}")), "nothing to do");
    succeeds(run(format!("step-down --timeout 1min --url {primary}")), "another node is the primary");
    succeeds(run(format!("step-down --dir cluster --port {}", dir.port)), "nothing to do");
}

#[test]
fn announced_address_that_leads_to_another_group_is_not_used() {
    let near = GroupDir::started("near", &["--down-after", "5s"]);
    let (dir, port) = (directory("far"), ports::free_block(1).unwrap());
    let mut server = command();
    server.arg("server");
    let _far = Server::node(server, port, dir.clone(), &[]).unwrap();
    let mut subscriber = TcpStream::connect(ports::local(port)).unwrap();
    subscriber.write_all(b"SUBSCRIBE __sentinel__:hello\r\n").unwrap();
    subscriber.read_exact(&mut [0]).unwrap();
    let failover = || run(&dir, &[], &format!("failover --url {}", ports::local(port)));
    fails(failover(), "Name one with --sentinel");

    let (sentinel, id) = (near.sentinel_port, "a".repeat(40));
    let hello = format!("PUBLISH __sentinel__:hello 127.0.0.1,{sentinel},{id},0,tanist,127.0.0.1,{port},0");
    std::thread::scope(|scope| {
        let failover = scope.spawn(failover);
        while !failover.is_finished() {
            call(port, &hello);
            std::thread::sleep(Duration::from_millis(20));
        }
        fails(failover.join().unwrap(), "may belong to another group");
    });
    assert!(call(near.port, "ROLE").starts_with("master"));
}

#[test]
fn failover_replaces_the_primary_of_the_chosen_shard_only() {
    let dir = GroupDir::new("cluster");
    let port = dir.port;
    let patience = "node-directive cluster-silent-after 5000\nnode-directive cluster-node-timeout 5000\n";
    std::fs::write(dir.parent.join("topology"), cluster_topology(port) + patience).unwrap();
    let run = |line: &str| run(&dir.parent, &[], line);
    succeeds(run("up --detach --topology topology"), "ready");
    let primaries = || {
        succeeds(run("status --wait 1min"), "");
        [0, 1, 2, 3].map(|node| call(port + node, "ROLE").starts_with("master"))
    };
    let at = |node| ports::local(port + node);
    assert_eq!(call(port, "SET {b}kept 1"), "OK");

    fails(run(&format!("failover --url redis://{}", at(0))), "choose a shard with --shard, --slot or --to");
    fails(run(&format!("failover --slot 0 --to {}", at(3))), "--to names no node of slots 0-8191");
    assert_eq!(primaries(), [true, true, false, false]);
    succeeds(run("failover --slot 0"), &format!("{} is the primary of slots 0-8191 after", at(2)));
    assert_eq!((primaries(), call(port + 2, "GET {b}kept")), ([false, true, true, false], "1".to_owned()));
    succeeds(run(&format!("failover --cluster {} --shard {}", at(0), at(1))), "slots 8192-16383");
    assert_eq!(primaries(), [false, false, true, true]);
    succeeds(run(&format!("failover --to {}", at(0))), "slots 0-8191 after");
    succeeds(run(&format!("failover --to {}", at(0))), "already");
    assert_eq!(primaries(), [true, false, false, true]);
    succeeds(run("cluster rebalance --dry-run --timeout 1min --dir cluster"), "");

    call(port + 2, "CONFIG SET maxmemory 1 maxmemory-policy allkeys-lru");
    fails(run("failover --slot 0"), "would evict keys as the primary");
    call(port + 2, "CONFIG SET maxmemory 0 replica-priority 0");
    fails(run("failover --slot 0"), "has replica-priority 0");
    call(port + 2, "SHUTDOWN");
    fails(run("failover --slot 0"), "nothing was changed");
}

#[test]
fn sentinels_that_are_all_down_are_found_through_a_node() {
    let dir = GroupDir::started("cluster", &[]);
    let is_stored = || call(dir.port, "INFO default").contains(&format!(":{}", dir.sentinel_port + 2));
    tanist_local::wait_until("the primary has stored the last sentinel", is_stored);
    let mut group = LocalGroup::open(Path::new(dir.arg())).unwrap();
    group.end_members(&[3, 4, 5], Signal::KILL).unwrap();
    let status =
        run(&directory("elsewhere"), &[], &format!("status --url redis://{}", ports::local(dir.port)));
    assert!(!text(&status).contains("Add a host"), "{}", text(&status));
    fails(status, &format!("{} does not reply", ports::local(dir.sentinel_port)));
}

#[test]
fn single_node_is_shown_but_is_not_healthy() {
    let (dir, port) = (directory("single"), ports::free_block(1).unwrap());
    let mut server = command();
    server.arg("server");
    let renamed = ["AUTH", "SET", "COMMAND"].map(|name| ["--rename-command", name, ""]);
    let _node = Server::node(server, port, dir.clone(), &renamed.concat()).unwrap();
    // The reply to an unknown command repeats its arguments.
    fails(
        run(&dir, &[], &format!("status --url redis://:hunter2@{}", ports::local(port))),
        "unknown command",
    );
    let run = |words: &str| run(&dir, &[], &format!("{words} --url redis://{}", ports::local(port)));
    fails(run("status"), "not healthy: the node has no replica and no sentinel");
    assert!(!text(&run("status")).contains("unknown command"));
    succeeds(run("status --agree"), "primary");
    fails(run("failover"), "is in no cluster, and no sentinel is connected to it");
}

#[test]
fn mistaken_password_is_not_repeated() {
    let (dir, port) = (directory("mistakes"), ports::free_block(1).unwrap());
    let places = [
        "URL",
        "status URL",
        "status --sentinel URL",
        "status --cluster URL",
        "status --dir URL",
        "status --wait URL",
        "doctor --node URL",
        "failover --to URL",
        "leave URL",
        "cluster create URL",
        "cluster move 1 --to URL",
        "check URL",
        "down --dir URL",
    ];
    for url in ["redis://:hunter2@HOST", "rediss://me:hunter2@HOST/x", "redis://HOST?password=hunter2"] {
        let url = url.replace("HOST", &ports::local(port).to_string());
        for line in places {
            assert!(!run(&dir, &[], &line.replace("URL", &url)).status.success(), "{line}");
        }
        for variable in ["TANIST_URL", "TANIST_SENTINELS", "TANIST_NODES"] {
            assert!(!run(&dir, &[(variable, &url)], "status").status.success(), "{variable}");
        }
    }
    std::fs::write(dir.join("node.conf"), "requirepass hunter2 x\n").unwrap();
    std::fs::write(dir.join("sentinel.conf"), "sentinel auth-pass g hunter2\n").unwrap();
    std::fs::write(dir.join("topology"), "node a\nnode-directive user u >hunter2 +x\n").unwrap();
    std::fs::write(dir.join("replica.conf"), "replicaof redis://me:hunter2@localhost 1\n").unwrap();
    for line in [
        "check node.conf",
        "check sentinel.conf",
        "check topology",
        "server node.conf",
        "server replica.conf",
        "server --replicaof redis://:hunter2@localhost 1",
    ] {
        fails(run(&dir, &[], line), "***'");
    }
    for line in [
        "up --directive requirepass=hunter2",
        "status --url me:hunter2",
        "status hunter2",
        "up --directive requirepass hunter2",
    ] {
        assert_eq!(run(&dir, &[], line).status.code(), Some(2), "{line}");
    }
}
