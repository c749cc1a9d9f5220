//! Tests `status`, `failover --to`, `step-down`, `leave` and `proxy` on a group with a name of its own.

use std::net::SocketAddr;
use std::process::{Command, Stdio};

use serde_json::Value;
use tanist_local::ports;
use tanist_local::process::{Identity, Process, Signal};

use crate::support::{GroupDir, command, text};

/// A group of `tanist up` with as many sentinels as nodes.
struct Group {
    dir: GroupDir,
    port: u16,
}

impl Group {
    fn start(size: u16, options: &str) -> Group {
        let options = format!("--name shop --nodes {size} --sentinels {size} {options}");
        let dir = GroupDir::started("cluster", &options.split_whitespace().collect::<Vec<_>>());
        Group { port: dir.port, dir }
    }

    fn node(&self, i: u16) -> String {
        ports::local(self.port + i).to_string()
    }

    fn sentinel(&self, i: u16) -> String {
        ports::local(self.dir.sentinel_port + i).to_string()
    }

    fn command(&self, words: &str) -> Command {
        let mut command = command();
        command
            .args(words.split_whitespace())
            .current_dir(&self.dir.parent)
            .env("TANIST_SENTINELS", self.sentinel(0));
        command
    }

    /// Runs `tanist`, and checks its exit status and output.
    fn expect(&self, words: &str, status: i32, expected: &str) -> String {
        let output = self.command(words).output().unwrap();
        let text = text(&output);
        assert!(output.status.code() == Some(status) && text.contains(expected), "tanist {words}: {text}");
        text
    }

    /// Waits until the group is healthy. Returns its state.
    fn healthy(&self, sentinel: u16) -> Value {
        let words = format!("status --json --wait 60 --sentinel {}", self.sentinel(sentinel));
        serde_json::from_str::<Value>(&self.expect(&words, 0, r#""healthy":true"#)).unwrap()["groups"][0]
            .take()
    }
}

fn call(address: &str, line: &str) -> String {
    crate::support::call(address.parse::<SocketAddr>().unwrap().port(), line)
}

/// Changes a sentinel that has no password of its own, with that of its nodes.
fn call_with_password(group: &Group, i: u16, password: &str, line: &str) {
    let mut sentinel = crate::support::connect(group.dir.sentinel_port + i);
    sentinel.authenticate(Some(password)).unwrap();
    sentinel.request_line(line).unwrap();
}

#[test]
fn status_names_what_is_missing_and_the_remedy_helps() {
    let group = Group::start(3, "");
    let (primary, sentinel) = (group.node(0), group.sentinel(1));
    let cases = [
        (
            &sentinel,
            "SENTINEL SET shop quorum 3",
            "`SENTINEL SET shop quorum 2`",
            "SENTINEL SET shop quorum 2",
        ),
        (
            &primary,
            "CONFIG SET min-replicas-to-write 2",
            "too few replicas would",
            "CONFIG SET min-replicas-to-write 1",
        ),
        (
            &primary,
            "CONFIG SET min-replicas-to-write 3",
            "accept writes (NOREPLICAS",
            "CONFIG SET min-replicas-to-write 0",
        ),
        (&primary, "CONFIG SET maxmemory 1", "`CONFIG SET maxmemory`", "CONFIG SET maxmemory 0"),
    ];
    for (member, fault, finding, remedy) in cases {
        group.healthy(0);
        assert_eq!(call(member, fault), "OK");
        for status in ["status".to_owned(), format!("status --sentinel {}", group.sentinel(0))] {
            group.expect(&format!("{status} --agree --wait 60"), 0, "all members agree");
            assert!(!group.expect(&status, 1, finding).contains("all members agree"));
        }
        assert_eq!(call(member, remedy), "OK");
    }
    group.healthy(0);
    assert_eq!(call(&primary, "DBSIZE"), "0", "the check writes nothing");

    let statuses = ["status".to_owned(), format!("status --sentinel {}", group.sentinel(0))];
    assert_eq!(call(&primary, "ACL SETUSER shared on >secret"), "OK");
    tanist_local::wait_until("a new group replicates users", || {
        call(&group.node(1), "AUTH shared secret") == "OK"
    });
    assert_eq!(call(&primary, "CONFIG SET replicate-users no"), "OK");
    assert_eq!(call(&primary, "ACL SETUSER app on >secret"), "OK");
    group.expect(
        "status --wait 60",
        0,
        &format!("{}: these users are not as on its primary: app", group.node(2)),
    );
    assert!([&primary, &sentinel].iter().all(|member| call(member, "INFO").contains("tanist_disk_free:")));
    // A member that is down does not hide other faults.
    call(&group.node(2), "SHUTDOWN NOSAVE");
    assert_eq!(call(&primary, "CONFIG SET maxmemory 1"), "OK");
    assert_eq!(call(&group.node(1), "CONFIG SET masteruser app masterauth stale"), "OK");
    for status in statuses {
        assert!(group.expect(&status, 1, "does not accept writes (OOM").contains("CONFIG SET masterauth"));
    }
}

#[test]
fn status_finds_logins_and_permissions_that_only_the_next_failover_needs() {
    let group = Group::start(3, "");
    let (nodes, sentinels) = ([0, 1, 2].map(|i| group.node(i)), [0, 1, 2].map(|i| group.sentinel(i)));
    let send =
        |members: &[String], line| members.iter().for_each(|at| assert_eq!(call(at, line), "OK", "{line}"));
    let status = format!("status --sentinel {} --user admin", sentinels[0]);
    let finds = |finding: &str| {
        tanist_local::wait_until(finding, || {
            let output = group.command(&status).output().unwrap();
            !output.status.success() && text(&output).contains(finding)
        })
    };
    let healthy = || group.expect(&format!("{status} --wait 60"), 0, "all members agree");
    let mut admins = [0, 1, 2].map(|i| crate::support::connect(group.port + i));
    let mut change = |line| admins.iter_mut().for_each(|node| drop(node.request_line(line).unwrap()));
    group.healthy(0);
    change("ACL SETUSER admin on nopass ~* &* +@all");
    change("ACL SETUSER member on >old &* +@all -psync -tanist|promote");
    change("CONFIG SET masteruser member masterauth old");
    finds("`ACL SETUSER member +psync +replconf +ping`");
    change("ACL SETUSER member +psync");
    healthy();
    change("ACL SETUSER default >secret");
    finds("has no password for");
    send(&sentinels, "SENTINEL SET shop auth-user member auth-pass old");
    finds("`ACL SETUSER member '+tanist|promote'`");
    change("ACL SETUSER member +tanist|promote -publish");
    finds("lacks a permission");
    change("ACL SETUSER member +publish >new");
    healthy();
    change("CONFIG SET masterauth new");
    change("ACL SETUSER member <old");
    finds(&format!("could not log in to {} again. Send it `SENTINEL SET shop auth-pass", nodes[0]));
    assert!(call(&sentinels[0], "SENTINEL SET shop auth-pass new").starts_with("NOAUTH"));
    (0..3).for_each(|i| call_with_password(&group, i, "old", "SENTINEL SET shop auth-pass new"));
    healthy();
    change("ACL SETUSER default nopass");
}

#[test]
fn group_of_two_is_not_healthy_and_keeps_its_majority() {
    let group = Group::start(2, "--quorum-commit");
    group.expect("status --agree --wait 60", 0, "no failover is possible after the next failure");
    group.expect("status", 1, "1 of the 2 members");
    group.expect("drill reboot --dir cluster", 2, "Nothing was changed");
    let leave = format!("leave --port {} --sentinel {}", group.port + 1, group.sentinel(1));
    assert_eq!(call(&group.node(0), "CONFIG SET min-replicas-to-write 1"), "OK");
    group.expect(&leave, 2, "`CONFIG SET min-replicas-to-write 0`");
    assert_eq!(call(&group.node(0), "CONFIG SET min-replicas-to-write 0"), "OK");
    group.expect(&leave, 2, "no majority");
    assert_eq!(call(&group.node(0), "SET k v"), "OK");
}

#[test]
fn primary_moves_to_the_named_node_and_steps_down_without_a_name() {
    let group = Group::start(3, "");
    let failover = format!("failover --sentinel {} --to", group.sentinel(0));
    // The sentinel would choose the other replica.
    assert_eq!(call(&group.node(1), "CONFIG SET replica-priority 1"), "OK");
    for node in [2, 0].map(|i| group.node(i)) {
        group.healthy(0);
        group.expect(&format!("{failover} {node}"), 0, &format!("{node} is the primary of shop after"));
        assert_eq!(group.healthy(1)["primary"], node);
    }
    group.expect(&format!("{failover} {}", group.node(0)), 0, "already");
    group.expect(&format!("{failover} 127.0.0.1"), 2, "add the port");
    group.expect(&format!("{failover} 127.0.0.1:1"), 2, "has no such node");
    group.expect(&format!("step-down --port {} --name other --timeout 0", group.port), 2, "but shop");
    group.expect(&format!("step-down --port {}", group.port), 0, "another node is the primary");
}

#[test]
fn members_that_leave_stop_counting() {
    let group = Group::start(5, "--quorum-commit");
    let count = |sentinel| {
        let state = group.healthy(sentinel);
        [&state["nodes"], &state["sentinels"], &state["quorum"]["members"]]
            .map(|all| all.as_array().unwrap().len())
    };
    assert_eq!(count(0), [5; 3]);
    let info = call(&group.node(0), "INFO server");
    let file = info.lines().find_map(|line| line.strip_prefix("config_file:")).unwrap();
    assert_eq!(call(&group.node(0), "SET k v"), "OK");
    group.expect(
        &format!("leave --port {} --sentinel {}", group.port, group.sentinel(0)),
        0,
        "removed from shop",
    );
    assert_eq!([1, 4].map(count), [[4, 4, 3]; 2]);
    let config = std::fs::read_to_string(file).unwrap();
    assert!(config.contains("replicaof 127.0.0.1 0\n"), "the node would return to the group: {config}");

    group.expect(
        &format!("failover --sentinel {} --to {}", group.sentinel(1), group.node(1)),
        0,
        "is the primary",
    );
    group.healthy(1);
    let leave = format!("leave --sentinel {} {} {}", group.sentinel(1), group.node(4), group.sentinel(4));
    group.expect(&leave, 2, "still runs");
    call(&group.node(4), "SHUTDOWN");
    call(&group.sentinel(4), "SHUTDOWN");
    group.expect(&leave, 0, "is 2 now");
    assert_eq!([1, 2, 3].map(count), [[3; 3]; 3]);
    for node in [1, 2, 3] {
        let dir = call(&group.node(node), "CONFIG GET dir").replacen("dir ", "", 1);
        let state = format!("{dir}/tanist-{}.state", group.port + node);
        let sentinels = || std::fs::read_to_string(&state).unwrap().matches(",shop,").count();
        tanist_local::wait_until("the node lists only the sentinels that stay", || sentinels() == 3);
    }
    call(&group.node(3), "SHUTDOWN");
    assert_eq!(call(&group.node(1), "APPEND k w"), "2", "two of three members are a majority");
}

#[test]
fn removed_hosts_that_return_and_elect_a_primary_do_not_replace_the_data() {
    let group = Group::start(5, "--quorum-commit=no");
    group.healthy(0);
    let field = |member: &str, name: &str| {
        call(member, "INFO server").lines().find_map(|line| line.strip_prefix(name)).unwrap().to_owned()
    };
    let hosts = |range: std::ops::Range<u16>| {
        range.flat_map(|i| [("server", group.node(i)), ("sentinel", group.sentinel(i))]).collect::<Vec<_>>()
    };
    let (staying, gone) = (hosts(0..2), hosts(2..5));
    let files: Vec<String> = gone.iter().map(|(_, member)| field(member, "config_file:")).collect();
    assert_eq!(call(&group.node(0), "SET k old"), "OK");
    for (_, member) in &gone {
        call(member, "SHUTDOWN");
    }
    let addresses: Vec<&str> = gone.iter().map(|(_, member)| member.as_str()).collect();
    let leave = format!("leave --sentinel {} {}", group.sentinel(0), addresses.join(" "));
    assert!(!group.expect(&leave, 0, "removed from shop").contains("removed host"));
    assert_eq!(call(&group.node(0), "SET k new"), "OK");

    let frozen: Vec<Identity> = staying
        .iter()
        .map(|(_, member)| Identity::of(field(member, "process_id:").parse().unwrap()).unwrap())
        .collect();
    assert!(frozen.iter().all(|process| process.signal(Signal::STOP)));
    let start = |((kind, member), file): (&(&str, String), &String)| {
        let mut process = Process::spawn(group.command(kind).arg(file).stdout(Stdio::null())).unwrap();
        process.wait_ready(member.parse().unwrap(), std::time::Duration::from_secs(60)).unwrap();
        process
    };
    let _returned: Vec<Process> = gone.iter().zip(&files).map(start).collect();
    tanist_local::wait_until("the removed hosts have a primary", || {
        (2..5).any(|i| call(&group.node(i), "SET k stale") == "OK")
    });
    assert!(frozen.iter().all(|process| process.signal(Signal::CONT)));
    tanist_local::wait_until("the removed sentinels have left", || {
        (2..5).all(|i| !call(&group.sentinel(i), "SENTINEL MASTERS").contains("shop"))
    });
    group.expect(&format!("status --agree --wait 60 --sentinel {}", group.sentinel(0)), 0, "");
    assert_eq!([0, 1].map(|i| call(&group.node(i), "GET k")), ["new"; 2]);
    assert!(!call(&group.sentinel(0), "SENTINEL SENTINELS shop").contains(&group.sentinel(2)));
    assert!(call(&group.sentinel(0), "SENTINEL RENEW shop").parse::<u64>().unwrap() > 1 << 19);
}

#[test]
fn sentinel_that_never_met_the_removed_hosts_excludes_them_too() {
    let group = Group::start(5, "");
    group.healthy(0);
    let ids = [3, 4].map(|i| call(&group.sentinel(i), "SENTINEL MYID"));
    let gone = [3, 4].map(|i| [group.node(i), group.sentinel(i)]).concat();
    for member in &gone {
        call(member, "SHUTDOWN");
    }
    let forget = |member: &String| {
        call(&group.sentinel(1), &format!("SENTINEL FORGET shop {}", member.replace(':', " ")))
    };
    tanist_local::wait_until("the sentinel is like a new one", || {
        gone.iter().all(|member| forget(member) == "0")
    });
    let leave = format!("leave --sentinel {} {}", group.sentinel(1), gone.join(" "));
    assert!(!group.expect(&leave, 0, "removed from shop").contains("warning"));
    let description = call(&group.sentinel(1), "SENTINEL MASTER shop");
    assert!(ids.iter().all(|id| description.contains(id)), "{description}");
    let epoch = description.split(' ').skip_while(|word| *word != "config-epoch").nth(1).unwrap();
    assert!(epoch.parse::<u64>().unwrap() > 1 << 19);
}

#[test]
fn node_of_another_group_does_not_step_down() {
    let (group, jobs) = (Group::start(3, ""), Group::start(1, ""));
    group.healthy(0);
    assert_eq!(call(&group.sentinel(0), &format!("SENTINEL MONITOR jobs 127.0.0.1 {} 2", jobs.port)), "OK");
    for port in [group.port, group.port + 1] {
        group.expect(&format!("step-down --port {port} --name jobs"), 2, "belongs to shop, not to jobs");
    }
    group.expect(&format!("step-down --port {}", group.dir.sentinel_port), 2, "is that of a sentinel");
}

#[test]
fn failover_that_the_last_sentinel_forces_is_reported() {
    let group = Group::start(3, "--quorum-commit=no");
    group.healthy(2);
    for address in [group.sentinel(0), group.sentinel(1), group.node(1), group.node(0)] {
        call(&address, "SHUTDOWN NOSAVE");
    }
    let named = || call(&group.sentinel(2), "SENTINEL GET-MASTER-ADDR-BY-NAME shop");
    tanist_local::wait_until("the sentinel names no primary", || !named().contains("127.0.0.1"));
    let failover = format!("failover --allow-lost-writes --sentinel {}", group.sentinel(2));
    group.expect(&failover, 0, &format!("{} is the primary", group.node(2)));
}

#[test]
fn interrupted_leave_is_finished_by_the_same_command() {
    let group = Group::start(4, "");
    group.healthy(0);
    let (node, sentinel) = (group.node(3), group.sentinel(3));
    let leave = || {
        let mut command = crate::support::command();
        command.env("XDG_STATE_HOME", &*group.dir.parent);
        command
            .args(["leave", "--port", &(group.port + 3).to_string(), "--sentinel", &sentinel])
            .output()
            .unwrap()
    };
    // The first run ends after it has stopped the sentinel.
    assert_eq!(call(&node, "ACL SETUSER default -shutdown"), "OK");
    crate::support::fails(leave(), "not finished");
    assert_eq!(call(&node, "ACL SETUSER default +shutdown"), "OK");
    crate::support::succeeds(leave(), "removed from shop");
    let state = group.healthy(0);
    assert_eq!([&state["nodes"], &state["sentinels"]].map(|all| all.as_array().unwrap().len()), [3, 3]);
    assert!(std::net::TcpStream::connect(&node).is_err(), "the node still runs");
    crate::support::fails(leave(), "cannot connect");
}

#[test]
fn sentinel_that_leaves_is_no_witness() {
    let options = ["--name", "shop", "--nodes", "2", "--sentinels", "3", "--quorum-commit"];
    let dir = GroupDir::started("witness", &options);
    let group = Group { port: dir.port, dir };
    let has = |field: &str| call(&group.node(0), "INFO replication").contains(field);
    tanist_local::wait_until("the witnesses", || has("tanist_quorum_witnesses:3"));
    call(&group.sentinel(2), "SHUTDOWN");
    group.expect(
        &format!("leave --sentinel {} {}", group.sentinel(0), group.sentinel(2)),
        0,
        "removed from shop",
    );
    assert_eq!(call(&group.node(0), "SET k v"), "OK");
    assert!(has("tanist_quorum_witnesses:0"));
    assert_eq!(call(&group.node(0), "CONFIG GET quorum-commit-witnesses"), "quorum-commit-witnesses yes");
}

#[test]
fn replica_does_not_leave_while_the_primary_has_no_role() {
    let group = Group::start(3, "");
    group.healthy(0);
    // No sentinel can replace the primary now.
    for sentinel in 0..3 {
        assert_eq!(call(&group.sentinel(sentinel), "SENTINEL SET shop quorum 9"), "OK");
    }
    call(&group.node(0), &format!("TANIST FENCE shop 99 {} 0", "a".repeat(40)));
    let leave = format!("leave --port {} --sentinel {}", group.port + 1, group.sentinel(1));
    group.expect(&leave, 2, "does not work as the primary");
    assert_eq!([group.node(1), group.sentinel(1)].map(|member| call(&member, "PING")), ["PONG"; 2]);
}

#[test]
fn host_with_the_only_working_disk_neither_leaves_nor_steps_down() {
    let group = Group::start(3, "--quorum-commit=no");
    group.healthy(0);
    for node in [1, 2].map(|i| group.node(i)) {
        let [dir, file] = ["dir", "dbfilename"]
            .map(|name| call(&node, &format!("CONFIG GET {name}")).replacen(&format!("{name} "), "", 1));
        let path = format!("{dir}/{file}");
        _ = std::fs::remove_file(&path);
        std::fs::create_dir(path).unwrap();
        tanist_local::wait_until("a save has failed", || {
            call(&node, "BGSAVE");
            call(&node, "INFO persistence").contains("rdb_last_bgsave_status:err")
        });
    }
    let leave = format!("leave --port {} --sentinel {}", group.port, group.sentinel(0));
    group.expect(&leave, 2, "the only stored copy");
    // The sentinel needs a moment to get the status of the replicas.
    std::thread::sleep(std::time::Duration::from_secs(2));
    group.expect(&format!("step-down --timeout 1 --port {}", group.port), 2, "cannot write its files");
    group.expect(
        &format!("failover --sentinel {} --to {}", group.sentinel(0), group.node(1)),
        2,
        "cannot write its files",
    );
    assert_eq!(call(&group.node(0), "SET k v"), "OK");
}

#[test]
fn host_leaves_under_all_names_of_its_group_and_an_unsaved_removal_is_reported() {
    let group = Group::start(4, "");
    group.healthy(0);
    for i in 0..4 {
        assert_eq!(
            call(&group.sentinel(i), &format!("SENTINEL MONITOR second 127.0.0.1 {} 3", group.port)),
            "OK"
        );
    }
    let lists = |kind: &str, port: u16| {
        call(&group.sentinel(0), &format!("SENTINEL {kind} second")).contains(&format!("port {port}"))
    };
    let lists_host = || [lists("REPLICAS", group.port + 3), lists("SENTINELS", group.dir.sentinel_port + 3)];
    tanist_local::wait_until("the second name has the host", || lists_host() == [true; 2]);
    let info = call(&group.sentinel(1), "INFO server");
    let file = info.lines().find_map(|line| line.strip_prefix("config_file:")).unwrap().trim();
    std::fs::remove_file(file).unwrap();
    std::fs::create_dir(file).unwrap();
    let leave = format!("leave --name shop --port {} --sentinel {}", group.port + 3, group.sentinel(3));
    group.expect(&leave, 0, &format!("{} has not saved the removal", group.sentinel(1)));
    assert_eq!(lists_host(), [false; 2]);
    std::fs::remove_dir(file).unwrap();
    assert_eq!(call(&group.sentinel(1), "SENTINEL FLUSHCONFIG"), "OK");
}

#[test]
fn hosts_that_leave_at_once_take_turns() {
    let group = Group::start(3, "--quorum-commit");
    group.healthy(0);
    let words = |i: u16| format!("leave --port {} --sentinel {}", group.port + i, group.sentinel(i));
    let mut rival = crate::support::connect(group.dir.sentinel_port);
    rival.request_line("CLIENT SETNAME tanist-leave-1").unwrap();
    group.expect(&format!("{} --timeout 0", words(1)), 2, "another host is still leaving");
    drop(rival);
    let leave = |i| group.command(&words(i)).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut outputs = [1, 2].map(leave).map(|child| child.wait_with_output().unwrap());
    outputs.sort_by_key(|output| output.status.code());
    let [first, second] = outputs;
    crate::support::succeeds(first, "removed from shop");
    crate::support::fails(second, "1 of the 2 members of quorum commit would be connected");
    assert_eq!(call(&group.node(0), "SET k v"), "OK");
}

#[test]
fn cloned_host_leaves_without_the_original() {
    let group = Group::start(3, "");
    group.healthy(0);
    let (port, original) = (group.port + 3, group.sentinel(2));
    let clone = original.replace("127.0.0.1", "127.0.0.2");
    let node = format!("port {port}\nbind 127.0.0.1\nreplicaof 127.0.0.1 {}\n", group.port);
    let sentinel = format!(
        "port {}\nbind 127.0.0.2\nsentinel announce-ip 127.0.0.2\nsentinel myid {}\nsentinel monitor shop 127.0.0.1 {} 2\n",
        group.dir.sentinel_port + 2,
        call(&original, "SENTINEL MYID"),
        group.port
    );
    let _processes = [("server", node), ("sentinel", sentinel)].map(|(kind, config)| {
        let file = group.dir.parent.join(format!("{kind}.conf"));
        std::fs::write(&file, config).unwrap();
        Process::spawn(group.command(kind).arg(file).stdout(Stdio::null())).unwrap()
    });
    let lists_node = |sentinel: &str| call(sentinel, "SENTINEL REPLICAS shop").contains(&group.node(3));
    let is_known = || {
        let peers = text(&group.command(&format!("status --sentinel {clone}")).output().unwrap());
        (0..2).all(|i| peers.contains(&group.sentinel(i))) && (0..3).all(|i| lists_node(&group.sentinel(i)))
    };
    tanist_local::wait_until("the clone is a member", is_known);
    let removed = format!("removed from shop: {}\n", group.node(3));
    group.expect(&format!("leave --port {port} --sentinel {clone}"), 0, &removed);
    assert!(!lists_node(&original));
    assert_eq!(group.healthy(0)["sentinels"].as_array().unwrap().len(), 3);
}

#[test]
fn named_users_maintain_a_group_whose_default_user_is_off() {
    let group = Group::start(3, "");
    let admin = "ACL SETUSER admin on nopass ~* &* +@all";
    for i in 0..3 {
        let (node, sentinel) = (group.node(i), group.sentinel(i));
        for (member, words) in [
            (&node, admin),
            (&sentinel, admin),
            (&node, "CONFIG SET masteruser admin masterauth any"),
            (&sentinel, "SENTINEL CONFIG SET sentinel-user admin sentinel-pass any"),
        ] {
            assert_eq!(call(member, words), "OK", "{words}");
        }
    }
    (0..3).for_each(|i| {
        assert_eq!(call(&group.sentinel(i), "SENTINEL SET shop auth-user admin auth-pass any"), "OK")
    });
    for i in (0..3).rev() {
        assert_eq!(call(&group.node(i), "ACL SETUSER default off"), "OK");
        call_with_password(&group, i, "any", "ACL SETUSER default off");
    }
    let (users, sentinel) =
        ("--user admin --sentinel-user admin", format!("--sentinel {}", group.sentinel(0)));
    group.expect(&format!("status {sentinel}"), 2, "add --sentinel-user");
    group.expect(&format!("status {sentinel} --sentinel-user admin"), 1, "add --user");
    let healthy = || group.expect(&format!("status {sentinel} {users} --wait 60"), 0, "all members agree");
    healthy();
    group.expect(&format!("step-down --port {} {users}", group.port), 0, "another node is the primary");
    healthy();
    group.expect(&format!("failover {sentinel} {users} --to {}", group.node(0)), 0, "is the primary");
    healthy();
    let leave = format!("leave --port {} --sentinel {} {users}", group.port + 2, group.sentinel(2));
    group.expect(&leave, 0, &format!("join HOST... {users}`"));
}

#[test]
fn proxy_chooses_the_only_group_and_reports_a_wrong_name() {
    let group = Group::start(3, "");
    let primary = format!("the primary is {}", group.node(0));
    for (name, expected) in [("", primary.as_str()), ("--name typo", "monitors no group 'typo', but shop")] {
        let mut command = group.command(&format!("proxy --bind 127.0.0.1 --port 0 {name}"));
        let line = Process::spawn(command.stdout(Stdio::piped())).unwrap().lines().nth(1).unwrap();
        assert!(line.ends_with(expected), "{line}");
    }
}

#[test]
fn client_that_reconnects_through_the_proxy_finds_the_new_primary_and_its_script() {
    let group = Group::start(3, "");
    let mut command = group.command("proxy --bind 127.0.0.1 --port 0 --no-sessions");
    command.env("TANIST_SENTINELS", [0, 1, 2].map(|i| group.sentinel(i)).join(","));
    let mut proxy = Process::spawn(command.stdout(Stdio::piped())).unwrap();
    let mut lines = proxy.lines();
    let address = lines.next().unwrap().rsplit(' ').next().unwrap().parse().unwrap();
    let connect = || tanist_client::Client::connect(address, std::time::Duration::from_secs(60)).unwrap();
    let mut client = connect();
    let sha = client.request(&["SCRIPT", "LOAD", "return redis.call('INCR', 'n')"]).unwrap();
    let sha = str::from_utf8(sha.as_bytes().unwrap()).unwrap();
    for _ in 0..3 {
        group.healthy(0);
        std::thread::scope(|scope| {
            scope.spawn(|| group.expect(&format!("failover --sentinel {}", group.sentinel(0)), 0, ""));
            assert!(client.call(&["BLPOP", "nothing", "0"]).is_err(), "the former primary closes it");
            client = connect();
            client.request(&["EVALSHA", sha, "0"]).unwrap();
        });
    }

    // The files have the script too.
    group.expect("down", 0, "");
    group.expect("up --detach", 0, "");
    group.healthy(0);
    (0..3).for_each(|i| assert_eq!(call(&group.node(i), &format!("SCRIPT EXISTS {sha}")), "1"));
}
