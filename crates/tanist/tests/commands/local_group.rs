//! Tests the `tanist` command with real processes on free loopback ports.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use serde_json::Value;
use tanist_client::{Client, Value as Reply};
use tanist_local::process::{Identity, Signal};
use tanist_local::{TIMEOUT, ports, wait_until};

use crate::support::{
    GroupDir, PROGRAM, SINGLE, call, command, connect, directory, fails, json_of, succeeds, tanist, text,
};

/// Starts a command in the background.
fn spawn(command: &mut Command, stdout: impl Into<Stdio>) -> Child {
    command.stdout(stdout).stderr(Stdio::piped()).spawn().unwrap()
}

/// Kills the members that a status lists.
fn kill(members: &[Value]) {
    for member in members {
        let process = Identity::of(member["pid"].as_i64().unwrap() as i32).unwrap();
        assert!(process.signal(Signal::KILL) && process.wait_gone(TIMEOUT));
    }
}

fn kill_all(dir: &GroupDir) {
    let status = dir.status();
    ["nodes", "sentinels"].iter().for_each(|kind| kill(status[kind].as_array().unwrap()));
}

fn stop(child: Child, signal: Signal) -> Output {
    assert!(Identity::of(child.id() as i32).unwrap().signal(signal));
    child.wait_with_output().unwrap()
}

/// Returns a command whose temporary groups are in this directory.
fn drill_in(dir: &Path, args: &[&str]) -> Command {
    let mut command = command();
    command.args(args).env("TMPDIR", dir);
    command
}

#[test]
fn group_starts_stops_and_restarts() {
    let dir = GroupDir::new("up-down");
    let port = dir.port;
    succeeds(dir.up(&[]), &format!("redis-cli -p {port}"));

    let status = dir.status();
    assert_eq!(status["agree"], true, "{status:#}");
    assert_eq!(status["primary"], format!("127.0.0.1:{port}"));
    assert_eq!(status["nodes"].as_array().unwrap().len(), 3);

    fails(dir.up(&[]), "already running");

    let other = dir.rival("up-other");
    let result = other.up(&[]);
    assert!(text(&result).contains("in use; nothing was started"), "{}", text(&result));
    assert!(!other.path.join("node-1").exists());

    dir.down();
    let status = dir.status();
    assert!(status["reason"].as_str().unwrap().contains("the group is not running"), "{status:#}");
    fails(dir.run(&["drill", "planned"]), &format!("tanist up --dir {}` starts it", dir.arg()));
    let up = dir.up(&[]);
    assert!(up.status.success(), "with the same directory again: {}", text(&up));
    assert_eq!(dir.status()["agree"], true);
}

#[test]
fn serve_shows_the_group_in_a_browser() {
    let dir = GroupDir::started("serve", &[]);
    let mut serve = spawn(&mut dir.command(&["serve", "--listen", "127.0.0.1:0"]), Stdio::piped());
    let mut line = String::new();
    BufReader::new(serve.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let addr = line.strip_prefix("http://").and_then(|rest| rest.split('/').next()).unwrap().to_owned();
    let ask = |path: &str| {
        let mut stream = TcpStream::connect(&addr).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\n\r\n").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        response.split_once("\r\n\r\n").unwrap().1.to_owned()
    };
    let status: Value = serde_json::from_str(&ask("/status.json")).unwrap();
    let group = &status["groups"][0];
    assert_eq!(group["trouble"], "", "{status:#}");
    assert_eq!(group["nodes"].as_array().unwrap().len(), 3);
    assert!(ask("/").contains("<title>Tanist</title>"));
    stop(serve, Signal::TERM);
}

/// Works with any group, also one that `tanist up` did not start.
#[test]
fn status_and_failover_need_only_a_sentinel() {
    let dir = GroupDir::started("remote", &[]);
    let port = dir.port;
    let sentinel = format!("127.0.0.1:{}", dir.sentinel_port + 1);
    let status = tanist(&["status", "--sentinel", &sentinel]);
    let expected = format!("all members agree: the primary is 127.0.0.1:{port}\n");
    assert!(status.status.success() && text(&status).ends_with(&expected), "{}", text(&status));

    let failover = tanist(&["failover", "--sentinel", &sentinel]);
    assert!(failover.status.success(), "{}", text(&failover));
    let new = text(&failover).split(' ').next().unwrap().to_owned();
    assert_ne!(new, format!("127.0.0.1:{port}"));
    wait_until("agreement", || tanist(&["status", "--sentinel", &sentinel]).status.success());
    let json = tanist(&["status", "--json", "--sentinel", &sentinel]);
    let json: Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!(json["groups"][0]["primary"], new);

    let mut client = connect_to_primary(&dir);
    client.call(&["SET", "kept", "1"]).unwrap();
    let drill = json_of(tanist(&["drill", "planned", "--json", "--writers", "2", "--sentinel", &sentinel]));
    let run = &drill["runs"][0];
    assert_eq!(run["old_primary"], new);
    assert_ne!(run["new_primary"], new);
    assert!(run["writes"]["acknowledged"].as_u64().unwrap() > 0 && !run["times"]["rejoined_ms"].is_null());
    let mut client = connect_to_primary(&dir);
    assert_eq!(client.call(&["DBSIZE"]).unwrap(), Reply::Int(1), "only the drill's keys are deleted");

    for (args, expected) in [
        (&["--sentinel", &format!("127.0.0.1:{port}")][..], "is no sentinel"),
        (&["--sentinel", &sentinel, "--name", "other"], "monitors no group 'other'"),
        (&["--sentinel", "nowhere"], "is no address HOST:PORT"),
    ] {
        fails(tanist(&[&["status"], args].concat()), expected);
    }
}

#[test]
fn primary_with_quorum_commit_has_a_successor_before_it_ends() {
    // Without the old primary, the other node is no majority and could not be elected.
    let dir = GroupDir::started("handover", &["--quorum-commit", "--nodes", "2"]);
    assert!(connect_to_primary(&dir).call(&["SHUTDOWN", "NOSAVE"]).is_err());
    wait_until("the successor", || dir.status()["nodes"][1]["role"] == "primary");
}

#[test]
fn up_turns_quorum_commit_on_and_off_in_an_existing_group() {
    let dir = GroupDir::started("up-convert", &[]);
    connect_to_primary(&dir).call(&["SET", "kept", "1"]).unwrap();
    for (options, members) in [
        (&["--quorum-commit"][..], Some("3")),
        (&[], Some("3")),
        (&["--directive", "quorum-commit no"], None),
    ] {
        dir.down();
        let up = dir.up_command(options).arg("--detach").output().unwrap();
        assert!(up.status.success(), "{}", text(&up));
        let mut primary = connect_to_primary(&dir);
        let info = primary.info("replication").unwrap();
        assert_eq!(info.get("tanist_quorum_members").map(String::as_str).filter(|n| *n != "0"), members);
        assert_eq!(primary.call(&["GET", "kept"]).unwrap(), Reply::Bulk(b"1".to_vec()));
    }
}

/// After a restart of all nodes, `pick-policy majority` finds no node that surely has all writes.
#[test]
fn up_without_a_primary_suggests_accept_loss() {
    let dir = GroupDir::started("up-leaderless", &["--quorum-commit=no", "--directive", "appendonly yes"]);
    dir.down();
    let majority = ["--sentinel-directive", "sentinel pick-policy %name% majority"];
    let mut up = spawn(dir.up_command(&majority).arg("--detach"), Stdio::piped());
    let mut errors = BufReader::new(up.stderr.take().unwrap());
    let mut output = String::new();
    while !output.contains("accept-loss") {
        assert!(errors.read_line(&mut output).unwrap() > 0, "{output}");
    }
    // `redis-cli -p PORT ORDER...`
    let command: Vec<&str> = output.split('`').nth(1).unwrap().split(' ').collect();
    let mut client = connect(command[2].parse().unwrap());
    assert_eq!(client.call(&command[3..]).unwrap(), Reply::Simple(b"OK".to_vec()));
    assert!(up.wait().unwrap().success());
    assert_eq!(dir.status()["agree"], true);
}

#[test]
fn down_does_not_kill_a_node_that_cannot_save() {
    let dir = GroupDir::started("down-unsaved", &[]);
    let port = dir.port;
    // A directory at the snapshot's path makes saving fail, like a full disk.
    let snapshot = dir.path.join("node-1/dump.rdb");
    let _ = std::fs::remove_file(&snapshot);
    std::fs::create_dir_all(snapshot.join("kept")).unwrap();
    let mut client = connect(port);
    assert_eq!(client.call_line("SET k v").unwrap(), "OK");

    fails(dir.run(&["down"]), "node-1 cannot save its data and keeps running");
    assert_eq!(client.call_line("GET k").unwrap(), "v");

    std::fs::remove_dir_all(&snapshot).unwrap();
    dir.down();
    succeeds(dir.up(&[]), "");
    let mut client = connect(port);
    assert_eq!(client.call_line("GET k").unwrap(), "v");
}

#[test]
fn invalid_options_create_no_files() {
    let dir = GroupDir::new("up-mistake");
    let up = |more: &[&str]| dir.up(&[&SINGLE[..], more].concat());
    let mistakes: [(&[&str], &str); 7] = [
        (&["--directive", "logfile x.log"], "every member's log is the file 'log'"),
        (&["--directive", "maxmemroy 1gb"], "--directive 'maxmemroy 1gb': Unknown directive"),
        (&["--directive", "port 7000"], "choose them with --port and --sentinel-port"),
        (&["--sentinel-directive", "sentinel parallel-syncs other 1"], "No earlier line monitors"),
        (&["--server-bin", "./nowhere"], "there is no such program"),
        (&["--server-bin", "redis-srever"], "there is no such program"),
        (&["--name", "my group"], "--name 'my group'"),
    ];
    for (options, expected) in mistakes {
        fails(up(options), expected);
        assert!(!dir.path.exists(), "{options:?}");
    }
    let first = up(&["--directive", "requirepass 'a \"b'", "--directive", "tls-dh-params-file a.dh"]);
    assert!(
        first.status.success() && text(&first).contains("'tls-dh-params-file' is accepted but has no effect")
    );
    assert!(text(&first).contains("with only one node there is no failover"), "{}", text(&first));
    assert_eq!(dir.status()["agree"], true);
    dir.down();
    let conf = dir.path.join("node-1/tanist.conf");
    let before = std::fs::read(&conf).unwrap();
    fails(up(&["--directive", "maxmemroy 1gb"]), "Unknown directive");
    assert_eq!(std::fs::read(&conf).unwrap(), before);

    // Without `cluster.json` a new group would make the first node the primary.
    std::fs::remove_file(dir.path.join("cluster.json")).unwrap();
    fails(up(&[]), "belongs to an earlier group");
    assert_eq!(std::fs::read(&conf).unwrap(), before);
}

#[test]
fn group_is_started_from_a_file() {
    let dir = GroupDir::new("up-topology");
    let file = dir.path.with_extension("conf");
    let port = dir.port;
    let members = format!(
        "group g\nnode a {port}\nnode b.example {port}\nsentinel a {0}\nsentinel b.example {0}\nsentinel c {0}\n",
        port + 1
    );
    let up = |text: &str, options: &[&str]| {
        std::fs::write(&file, text).unwrap();
        dir.run(&[&["up", "--detach", "--topology", file.to_str().unwrap()], options].concat())
    };
    let value = |host: u8, name: &str| {
        Client::connect(([127, 0, 0, host], port).into(), TIMEOUT).unwrap().setting(name).unwrap()
    };
    for (line, options, expected) in [
        ("node-directive maxmemroy 1\n", &[][..], ".conf, line 7: 'maxmemroy 1': Unknown directive"),
        ("node A 0\n", &[], ".conf, line 7: 'node A 0': '0' is no port"),
        ("", &["--nodes", "3"], "'--topology <FILE>' cannot be used with '--nodes <NODES>'"),
    ] {
        fails(up(&format!("{members}{line}"), options), expected);
        assert!(!dir.path.exists());
    }

    let directives =
        format!("node-directive maxclients 100\nmember-directive b.example {port} maxclients 200\n");
    succeeds(up(&format!("{members}{directives}"), &["--directive", "hz 50"]), "127.0.0.2 is b.example");
    let status = dir.status();
    assert_eq!((&status["agree"], &status["name"]), (&true.into(), &"g".into()));
    assert_eq!(status["nodes"][1]["address"], format!("127.0.0.2:{port}"));
    assert_eq!(status["nodes"][0]["online_replicas"][0], format!("127.0.0.2:{port}"));
    assert_eq!([value(1, "maxclients"), value(2, "maxclients")], ["100", "200"]);
    assert_eq!([value(1, "hz"), value(1, "appendonly")], ["50", "yes"]);

    // A later start applies what has changed in the file, and only that.
    dir.down();
    let configuration =
        |node: &str| std::fs::read_to_string(dir.path.join(node).join("tanist.conf")).unwrap();
    let before = configuration("node-2");
    fails(
        up(&members.replace("sentinel c", "sentinel d 1\nsentinel c"), &[]),
        "was not created with the name and members of this file",
    );
    assert!(up(&format!("{members}{directives}"), &[]).status.success());
    dir.down();
    assert_eq!(configuration("node-2"), before);
    let changed = directives.replace("maxclients 100", "maxclients 150");
    succeeds(up(&format!("{members}{changed}"), &[]), "");
    assert_eq!([value(1, "maxclients"), value(2, "maxclients")], ["150", "200"]);
    dir.down();
    assert_eq!(
        configuration("node-2").matches("maxclients").count(),
        before.matches("maxclients").count() + 2
    );
}

#[test]
fn check_succeeds_with_a_closed_pipe() {
    let dir = directory("closed-pipe");
    let file = dir.join("redis.conf");
    std::fs::write(&file, "port 7000\n").unwrap();
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let output = command().arg("check").arg(&file).stdout(writer).output().unwrap();
    assert!(output.status.success(), "{}: {}", output.status, String::from_utf8_lossy(&output.stderr));
}

#[test]
fn up_continues_with_a_closed_pipe() {
    let dir = GroupDir::new("up-closed-pipe");
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut up = spawn(&mut dir.up_command(&SINGLE), writer);
    wait_until("the group is up", || dir.path.join("cluster.json").exists() && dir.status()["agree"] == true);
    assert!(up.try_wait().unwrap().is_none());
    let ended = stop(up, Signal::INT);
    assert!(ended.status.success() && ended.stderr.is_empty(), "{}", text(&ended));
    assert_eq!(dir.status()["sentinels"][0]["pid"], Value::Null);

    // A closed standard error does not change the exit status.
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let result = command().args(["up", "--dir", dir.arg(), "--nodes", "2"]).stderr(writer).output().unwrap();
    assert_eq!(result.status.code(), Some(2), "{}", result.status);
}

/// The group is running by then, so an error would leave six unexpected processes.
#[test]
fn disk_full_after_the_start_is_only_a_warning() {
    let dir = GroupDir::new("up-full-disk");
    let saved_file = dir.path.with_extension("json");
    // A directory at the path of `cluster.json` makes writing fail, like a full disk. The script creates it once the
    // file has this sentinel's process id.
    let script = dir.path.with_extension("sh");
    let text_of_script = format!(
        "#!/bin/sh\nuntil grep -q \"\\\"pid\\\": $$\" ../cluster.json; do sleep 0.01; done\n\
         mv ../cluster.json '{}'; mkdir -p ../cluster.json/full\nexec '{}' sentinel \"$@\"\n",
        saved_file.display(),
        PROGRAM,
    );
    std::fs::write(&script, text_of_script).unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    let up = dir.up(&[&SINGLE[..], &["--sentinel-bin", script.to_str().unwrap()]].concat());
    std::fs::remove_dir_all(dir.path.join("cluster.json")).unwrap();
    std::fs::rename(&saved_file, dir.path.join("cluster.json")).unwrap();
    assert!(up.status.success() && text(&up).contains("warning: cannot write"), "{}", text(&up));
    assert_eq!(dir.status()["agree"], true);
}

#[test]
fn ctrl_c_stops_up_while_a_node_loads() {
    let dir = GroupDir::started("up-loading", &[]);
    let port = dir.port;
    let mut client = connect(port);
    let value = vec![b'v'; 10_000];
    for i in 0..100 {
        let reply = client.call(&[b"SET".as_slice(), format!("key:{i}").as_bytes(), &value]).unwrap();
        assert!(matches!(reply, Reply::Simple(_)), "{reply:?}");
    }
    assert!(matches!(client.call(&["SAVE"]).unwrap(), Reply::Simple(_)));
    dir.down();

    // One second per key, like a data set that takes minutes.
    let slow = ["up", "--dir", dir.arg(), "--directive", "key-load-delay 1000000"];
    let up = spawn(command().args(slow), Stdio::piped());
    wait_until("it loads", || dir.status()["nodes"][0]["loaded_percent"].as_f64().is_some_and(|p| p > 0.0));
    let status = dir.status();
    assert_eq!(status["nodes"][0]["loading"], true, "{status:#}");
    assert!(status["reason"].as_str().unwrap().contains("is loading its data ("), "{status:#}");
    let ended = stop(up, Signal::INT);
    assert_eq!(ended.status.code(), Some(2));
    assert!(text(&ended).contains("stopped before the group was ready"), "{}", text(&ended));
    let status = dir.status();
    assert!(status["nodes"].as_array().unwrap().iter().all(|n| n["pid"].is_null()), "{status:#}");

    succeeds(dir.run(&["up", "--detach", "--directive", "key-load-delay 0"]), "");
    let mut client = connect(port);
    assert_eq!(client.call(&["DBSIZE"]).unwrap(), Reply::Int(100));
}

#[test]
fn concurrent_up_starts_one_group() {
    let dir = GroupDir::new("up-twice");
    let both = [(); 2].map(|()| spawn(&mut dir.up_command(&["--detach"]), Stdio::piped()));
    let ended = both.map(|up| up.wait_with_output().unwrap());
    let output = ended.iter().map(text).collect::<String>();
    assert_eq!(ended.iter().filter(|up| up.status.success()).count(), 1, "{output}");
    let refusals =
        ["another `tanist` command", "already holds a group", "is already running", "nothing was started"];
    assert!(refusals.iter().any(|why| output.contains(why)), "{output}");
    assert_eq!(dir.status()["agree"], true);

    // Starts again after all processes were killed.
    kill_all(&dir);
    succeeds(dir.run(&["up", "--detach"]), "");
    assert_eq!(dir.status()["agree"], true);

    // Another group on the same ports is not mistaken for this one.
    dir.down();
    let other = dir.rival("up-twice-other");
    assert!(other.up(&[]).status.success());
    let status = dir.status();
    assert!(status["agree"] == false && status["nodes"][0]["answers"] == false, "{status:#}");
}

#[test]
fn drill_crash_keeps_confirmed_writes() {
    let report = json_of(tanist(&["drill", "crash", "--json", "--rate", "200", "--warm-up", "500"]));
    let run = &report["runs"][0];
    assert_ne!(run["old_primary"], run["new_primary"], "{report:#}");
    assert!(run["writes"]["confirmed"].as_u64().unwrap() > 0, "{report:#}");
    assert_eq!(run["writes"]["lost_confirmed"], 0);
    assert_eq!(
        run["directives"]["sentinels"]["sentinel-1"]["silent-after-milliseconds"], "300",
        "{report:#}"
    );
}

/// Longer than a failover, or too short for the sentinels to detect.
#[test]
fn drill_down_for_sets_the_downtime() {
    for (fault, down_for, moves) in [("crash", 3000, true), ("reboot", 3000, true), ("hang", 200, false)] {
        let down_for_arg = down_for.to_string();
        let args = ["--json", "--rate", "200", "--warm-up", "100", "--down-for", &down_for_arg];
        let report = json_of(tanist(&[&["drill", fault, "--down-after", "1000"], &args[..]].concat()));
        let run = &report["runs"][0];
        assert!(run["times"]["returned_ms"].as_f64().unwrap() >= f64::from(down_for), "{report:#}");
        assert_eq!(run["old_primary"] != run["new_primary"], moves, "{fault}: {report:#}");
    }
}

/// The sentinels elect another primary, while clients on the old one's host keep writing to it.
#[test]
fn drill_cut_off_loses_fewer_writes_with_min_replicas() {
    let run = |directives: &[&str]| {
        let args = ["drill", "cut-off", "--json", "--rate", "200", "--warm-up", "500", "--down-for", "6000"];
        let report = json_of(tanist(&[&args[..], &["--quorum-commit=no"], directives].concat()));
        let run = report["runs"][0].clone();
        assert_ne!(run["old_primary"], run["new_primary"], "{run:#}");
        assert!(run["times"]["switch_first_ms"].as_f64() < run["times"]["returned_ms"].as_f64(), "{run:#}");
        assert!(run["sides"]["group"]["acknowledged"].as_u64().unwrap() > 0, "{run:#}");
        run
    };
    let lost = |run: &Value| run["sides"]["cut_off"]["lost"].as_u64().unwrap();
    let default = run(&[]);
    assert!(default["writes"]["lost_ms"].as_f64() >= Some(5000.0), "{default:#}");
    let directives = ["--directive", "min-replicas-to-write 1", "--directive", "min-replicas-max-lag 1"];
    // As root, the other run uses network namespaces.
    let limited = run(&[&directives[..], &["--proxies"]].concat());
    assert!(limited["sides"]["cut_off"]["refused"].as_u64().unwrap() > 0, "{limited:#}");
    assert!(lost(&limited) < lost(&default), "{limited:#} {default:#}");
}

#[test]
fn durability_names_the_worst_fault() {
    let dir = directory("durability");
    let args =
        ["durability", "--json", "--rate=200", "--fault=planned", "--fault=cut-off", "--quorum-commit=no"];
    let report = json_of(drill_in(&dir, &args).output().unwrap());
    assert_eq!(report["faults"].as_array().unwrap().len(), 2, "{report:#}");
    let active = report["active_settings"].as_array().unwrap();
    assert_eq!(active.last().unwrap(), "silent-after-milliseconds 300");
    let worst = &report["worst"];
    assert_eq!(worst["fault"], "cut-off", "{report:#}");
    assert!(worst["lost"].as_u64().unwrap() > 0 && worst["lost_ms"].as_f64().unwrap() > 0.0, "{report:#}");
    assert_eq!(worst["missing_directives"][0], "quorum-commit yes");
    assert_eq!(worst["with_missing_directives"]["lost"], 0, "{report:#}");
    assert_eq!(std::fs::read_dir(&dir).unwrap().count(), 0, "the groups are removed");
}

#[test]
fn drill_outage_keeps_writes_with_an_append_only_file() {
    let args = ["drill", "outage", "--json", "--rate", "200", "--warm-up", "500"];
    for (directives, promised) in [(&[][..], "acknowledged"), (&["--directive", "save ''"], "nothing")] {
        let report = json_of(tanist(&[&args[..], directives].concat()));
        let run = &report["runs"][0];
        assert_eq!(run["promised"], promised, "{report:#}");
        assert_eq!(run["writes"]["lost"].as_u64().unwrap() > 0, promised == "nothing", "{report:#}");
    }
}

#[test]
fn durability_with_quorum_commit_reports_that_an_outage_needs_an_operator() {
    let quorum = ["durability", "--fault", "outage", "--rate", "100", "--directive", "quorum-commit yes"];
    for (when, needs_operator) in [("appendfsync everysec", true), ("appendfsync always", false)] {
        let result = tanist(&[&quorum[..], &["--directive", when]].concat());
        let report = text(&result).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(result.status.success(), "{report}");
        assert_eq!(report.contains("waited for an operator"), needs_operator, "{report}");
        assert!(report.contains("No fault lost an acknowledged write"), "{report}");
    }
}

#[test]
fn drill_keeps_the_data_and_backups_of_a_running_group() {
    let dir = GroupDir::started("drill-own-data", &[]);
    let port = dir.port;
    let on_all_nodes = |line: &str| (port..port + 3).for_each(|port| assert_eq!(call(port, line), "OK"));
    let drill = |fault: &str, more: &[&str]| {
        tanist(&[&["drill", fault, "--dir", dir.arg(), "--rate", "100", "--warm-up", "100"], more].concat())
    };
    let is_kept = || connect_to_primary(&dir).call(&["GET", "mine"]).unwrap() == Reply::Bulk(b"1".to_vec());
    connect_to_primary(&dir).call(&["SET", "mine", "1"]).unwrap();
    let backup = dir.path.join("node-1/backup.rdb");
    std::fs::write(&backup, "").unwrap();
    let assert_refused = || {
        let refused = drill("outage", &[]);
        assert_eq!(refused.status.code(), Some(2), "{}", text(&refused));
        assert!(text(&refused).contains("would delete the data") && is_kept(), "{}", text(&refused));
    };
    on_all_nodes("CONFIG SET appendonly no");
    on_all_nodes("CONFIG REWRITE");
    assert_refused();
    // The remedy that the message names; half of it is not enough.
    on_all_nodes("CONFIG SET appendonly yes");
    assert_refused();
    on_all_nodes("CONFIG REWRITE");
    for port in port..port + 3 {
        let mut node = connect(port);
        wait_until("the first rewrite", || node.info("persistence").unwrap()["aof_base_size"] != "0");
    }
    for fault in ["reboot", "outage"] {
        let result = drill(fault, &[]);
        assert!(result.status.success() && is_kept() && backup.exists(), "{}", text(&result));
    }
    on_all_nodes("CONFIG SET appendonly no");
    let accepted = drill("outage", &["--accept-loss"]);
    assert!(text(&accepted).contains("All nodes were killed"), "{}", text(&accepted));
}

#[test]
fn drill_evicts_no_key_of_a_running_group() {
    let dir = GroupDir::started("drill-evicts", &["--directive", "maxmemory-policy allkeys-lru"]);
    let sentinel = format!("127.0.0.1:{}", dir.sentinel_port);
    let drill =
        |args: &[&str]| command().args(["drill", "planned", "--warm-up", "0"]).args(args).output().unwrap();
    let leave_free = |bytes: u64| {
        let mut primary = connect_to_primary(&dir);
        let limit = primary.describe().unwrap().used_memory + bytes;
        primary.request(&["CONFIG", "SET", "maxmemory", &limit.to_string()]).unwrap();
    };
    connect_to_primary(&dir).call(&["SET", "mine", "1"]).unwrap();
    leave_free(500_000);
    for target in [["--dir", dir.arg()], ["--sentinel", &sentinel]] {
        let refused = drill(&target);
        assert!(!refused.status.success() && text(&refused).contains("could evict"), "{}", text(&refused));
    }
    leave_free(20_000_000);
    let slowed = drill(&["--sentinel", &sentinel]);
    assert!(slowed.status.success() && text(&slowed).contains("writes at most"), "{}", text(&slowed));
    assert_eq!(connect_to_primary(&dir).call(&["GET", "mine"]).unwrap(), Reply::Bulk(b"1".to_vec()));
}

#[test]
fn watch_evicts_no_key_of_a_group_or_a_cluster() {
    let options = ["--directive", "maxmemory-policy allkeys-lru", "--down-after", "30s"];
    for dir in [GroupDir::started("watch-evicts", &options), GroupDir::cluster("watch-evicts", &options)] {
        let mut primary = connect(dir.port);
        primary.request(&["SET", "{b}mine", "1"]).unwrap();
        let mut leave_free = |bytes: u64| {
            let limit = primary.describe().unwrap().used_memory + bytes;
            primary.request(&["CONFIG", "SET", "maxmemory", &limit.to_string()]).unwrap();
        };
        leave_free(2_000_000);
        succeeds(dir.run(&["watch", "--for", "1", "--rate", "100000"]), "writes at most");
        leave_free(100_000);
        fails(dir.run(&["watch", "--for", "1"]), "could evict");
        fails(dir.run(&["watch"]), "could evict");
        assert_eq!(call(dir.port, "GET {b}mine"), "1");
        succeeds(dir.run(&["watch", "--for", "100ms", "--accept-loss"]), "0 lost");
    }
}

#[test]
fn drill_shows_why_writes_are_refused() {
    let dir = directory("drill-refused");
    let mut command = drill_in(&dir, &["drill", "crash", "--warm-up", "0", "--directive", "maxmemory 1"]);
    let output = text(&command.output().unwrap());
    assert!(output.contains("OOM command not allowed") && output.contains("reached maxmemory"), "{output}");
}

#[test]
fn mistakes_in_options_of_drills_start_nothing() {
    let dir = directory("drill-mistakes");
    for (options, expected) in [
        (&["--directive", "quorum-comit yes"][..], "Did you mean 'quorum-commit'?"),
        (&["--directive", "appendonly", "yes"], "--directive 'appendonly yes'"),
        (&["--min-replicas-to-write"], "--directive 'min-replicas-to-write VALUE'"),
        (&["--directive", "failover-timeout 5000"], "use --sentinel-directive"),
        (&["--directive", "min-replicas-to-write 3"], "Use --nodes 4"),
        (&["--directive", "metrics-port 9121"], "the same port"),
        (&["--directive", "cluster-enabled yes"], "a group with sentinels"),
        (&["--directive", "requirepass a", "--directive", "masterauth b"], "reject the masterauth"),
        (&["--server-bin", "./nowhere"], "there is no such program"),
        (&["--rate", "-1"], "such as 100"),
        (&["--rate", "1e-300"], "such as 100"),
        (&["--down-after", "0"], "--down-after"),
    ] {
        for words in [&["drill", "crash"][..], &["durability"]] {
            let result = drill_in(&dir, words).args(options).output().unwrap();
            assert_eq!(result.status.code(), Some(2), "{options:?}: {}", text(&result));
            assert!(text(&result).contains(expected), "{options:?}: {}", text(&result));
        }
    }
    for words in [&["drill", "full-disk"][..], &["durability", "--fault", "full-disk"]] {
        let result = drill_in(&dir, words).args(["--directive", "save ''"]).output().unwrap();
        assert!(text(&result).contains("a full disk has no effect"), "{}", text(&result));
    }
    assert_eq!(std::fs::read_dir(&dir).unwrap().count(), 0);
}

#[test]
fn drill_reports_the_active_settings() {
    let dir = GroupDir::started("drill-settings", &[]);
    let port = dir.port;
    // Changed at runtime, so not in any configuration file.
    assert_eq!(call(port + 1, "CONFIG SET min-replicas-max-lag 7"), "OK");
    assert_eq!(call(dir.sentinel_port, "SENTINEL SET tanist down-after-milliseconds 1234"), "OK");
    let args = ["drill", "planned", "--dir", dir.arg(), "--json", "--rate", "200", "--warm-up", "100"];
    let report = json_of(tanist(&args));
    let directives = &report["runs"][0]["directives"];
    assert_eq!(directives["nodes"]["node-1"]["min-replicas-max-lag"], "10", "{directives:#}");
    assert_eq!(directives["nodes"]["node-2"]["min-replicas-max-lag"], "7", "{directives:#}");
    assert_eq!(directives["sentinels"]["sentinel-1"]["down-after-milliseconds"], "1234", "{directives:#}");
}

#[test]
fn drill_uses_passwords_from_directives() {
    let (node, sentinel) = ("requirepass one", "requirepass two");
    let args = ["drill", "planned", "--json", "--rate", "200", "--warm-up", "500"];
    let report =
        json_of(tanist(&[&args[..], &["--directive", node, "--sentinel-directive", sentinel]].concat()));
    assert_eq!(report["runs"][0]["writes"]["lost"], 0, "{report:#}");
    assert!(
        report["runs"][0]["times"]["switch_all_ms"].is_number(),
        "events of every sentinel were received: {report:#}"
    );
}

/// `tanist up` does not wait for a node that denies it access.
#[test]
fn up_fails_if_a_node_denies_access() {
    let refusals = [("user default off", "NOAUTH"), ("user default on nopass ~* +@all -info", "NOPERM")];
    for (directive, error) in refusals {
        let dir = GroupDir::new(&format!("up-{}", error.to_lowercase()));
        let port = dir.port;
        let up = dir.up(&["--directive", directive]);
        assert!(!up.status.success(), "{directive}");
        let output = text(&up);
        assert!(output.contains(&format!("node-1 refuses this command: {error}")), "{output}");
        assert!(output.contains("the user 'default'") && !output.contains("timed out"), "{output}");
        assert!(ports::require_free([ports::local(port)]).is_ok(), "the started members are stopped");
    }
}

#[test]
fn new_password_is_set_on_all_and_corrupted_files_start_nothing() {
    let dir = GroupDir::new("up-password");
    let up = |more: &[&str]| dir.up(more);
    succeeds(up(&[]), "");
    dir.down();
    succeeds(up(&["--directive", "requirepass secret", "--sentinel-directive", "requirepass other"]), "");
    assert_eq!(dir.status()["agree"], true, "status uses the new password");
    dir.down();
    succeeds(up(&["--directive", "requirepass \"\""]), "");
    assert_eq!(dir.status()["agree"], true);
    dir.down();
    let conf = dir.path.join("sentinel-2/sentinel.conf");
    let whole = std::fs::read(&conf).unwrap();
    for (cut, expected) in [(0, "'port "), (whole.len() - 1, "The file is cut off")] {
        std::fs::write(&conf, &whole[..cut]).unwrap();
        let result = up(&["--directive", "maxclients 100"]);
        assert!(!result.status.success());
        assert!(text(&result).contains(expected) && text(&result).contains("sentinel-2/sentinel.conf"));
        assert_eq!(std::fs::read(&conf).unwrap(), &whole[..cut], "the file is not changed");
        let node = std::fs::read_to_string(dir.path.join("node-1/tanist.conf")).unwrap();
        assert!(!node.contains("maxclients"), "the other files are not changed");
    }
    std::fs::write(&conf, &whole).unwrap();
    fails(up(&["--name", "other"]), "is named tanist");
}

#[test]
fn group_that_has_become_a_cache_starts_again() {
    let dir = GroupDir::new("up-cache");
    for more in [&[][..], &["--directive", "save \"\""], &[]] {
        succeeds(dir.up(more), "");
        dir.down();
    }
}

/// Returns the command lines of running processes that contain `word`.
fn running_with(word: &str) -> Vec<String> {
    let lines = std::fs::read_dir("/proc").unwrap().flatten();
    let lines = lines.filter_map(|process| std::fs::read(process.path().join("cmdline")).ok());
    lines.map(|line| String::from_utf8_lossy(&line).replace('\0', " ")).filter(|l| l.contains(word)).collect()
}

/// Returns the network namespaces of a drill.
fn namespaces(drill: u32) -> Vec<String> {
    let all = std::fs::read_dir("/run/netns").into_iter().flatten().flatten();
    let names = all.map(|entry| entry.file_name().to_string_lossy().into_owned());
    names.filter(|name| name.starts_with(&format!("tanist-{drill}-"))).collect()
}

#[test]
fn next_drill_removes_the_namespaces_of_a_killed_one() {
    let dir = directory("drill-killed");
    let drill = spawn(&mut drill_in(&dir, &["drill", "cut-off", "--warm-up", "600000"]), Stdio::piped());
    let pid = drill.id();
    wait_until("members are started", || running_with(dir.to_str().unwrap()).len() == 6);
    if namespaces(pid).is_empty() {
        // Without root it uses proxies.
        stop(drill, Signal::INT);
        return;
    }
    stop(drill, Signal::KILL);
    assert_eq!(running_with(dir.to_str().unwrap()).len(), 6);
    succeeds(tanist(&["drill", "cut-off", "--rate", "200", "--warm-up", "100", "--down-for", "100"]), "");
    assert_eq!(running_with(dir.to_str().unwrap()), Vec::<String>::new());
    assert_eq!(namespaces(pid), Vec::<String>::new());
}

#[test]
fn stopped_drill_removes_its_temporary_group() {
    let dir = directory("drill-own-stopped");
    let temporary_dir = || std::fs::read_dir(&dir).unwrap().flatten().next().map(|group| group.path());
    let commands = [["drill", "crash"], ["drill", "cut-off"], ["durability", "--fault=outage"]];
    // Stop it after each number of started members.
    for round in 0..24 {
        let started = round % 6;
        let drill = spawn(&mut drill_in(&dir, &commands[round / 6 % commands.len()]), Stdio::piped());
        wait_until("members are started", || {
            let file =
                temporary_dir().and_then(|group| std::fs::read_to_string(group.join("cluster.json")).ok());
            file.is_some_and(|text| text.matches("\"pid\"").count() >= started)
        });
        let pid = drill.id();
        let ended = stop(drill, Signal::INT);
        assert_eq!(ended.status.code(), Some(130), "{}", text(&ended));
        assert_eq!(namespaces(pid), Vec::<String>::new());
        assert_eq!(
            running_with(dir.to_str().unwrap()),
            Vec::<String>::new(),
            "after {started}: {}",
            text(&ended)
        );
        assert_eq!(temporary_dir(), None, "{}", text(&ended));
    }
}

#[test]
fn stopped_drill_undoes_the_fault_and_deletes_its_keys() {
    let dir = GroupDir::started("drill-stopped", &[]);
    let port = dir.port;
    let keys = || connect(port).call(&["DBSIZE"]).unwrap();
    assert_eq!(keys(), Reply::Int(0));
    // Prevent a failover before the drill is stopped.
    for i in 0..3 {
        assert_eq!(call(dir.sentinel_port + i, "SENTINEL SET tanist down-after-milliseconds 600000"), "OK");
    }
    for warm_up in ["600000", "100"] {
        let hang = ["drill", "hang", "--dir", dir.arg(), "--rate", "100", "--warm-up", warm_up];
        let drill = spawn(command().args(hang), Stdio::piped());
        wait_until("the drill is under way", || match warm_up {
            // The primary is suspended and does not reply.
            "100" => Client::connect(ports::local(port), Duration::from_millis(300))
                .and_then(|mut c| c.call(&["PING"]))
                .is_err(),
            _ => keys() != Reply::Int(0),
        });
        fails(dir.run(&["drill", "planned"]), "another `tanist` command");
        let ended = stop(drill, Signal::INT);
        assert_eq!(ended.status.code(), Some(2), "{}", text(&ended));
        assert!(text(&ended).contains("changes were undone"), "{}", text(&ended));
        wait_until("all agree", || dir.status()["agree"] == true);
        assert_eq!(keys(), Reply::Int(0), "{}", text(&ended));
    }
}

/// Copies a directory recursively. That fails if a running member renames a temporary file, and is repeated then.
fn copy(from: &Path, to: &Path) {
    wait_until("a copy", || Command::new("cp").arg("-rT").args([from, to]).status().unwrap().success());
}

/// Connects to the primary, which may be any node after a restart.
fn connect_to_primary(dir: &GroupDir) -> Client {
    let mut primary = None;
    wait_until("a primary", || {
        primary = dir.status()["primary"].as_str().map(|address| address.parse().unwrap());
        primary.is_some()
    });
    Client::connect(primary.unwrap(), TIMEOUT).unwrap()
}

/// A copy neither writes to the original nor stops it.
#[test]
fn copied_group_does_not_affect_the_original() {
    let original = GroupDir::started("copy it's \"é\"", &["--quorum-commit=no"]);
    let copied = GroupDir::new("copied");
    copy(&original.path, &copied.path);

    succeeds(copied.run(&["down"]), "no member is running");
    assert_eq!(copied.status()["nodes"][0]["answers"], false);
    assert_eq!(original.status()["agree"], true);
    let result = copied.run(&["up", "--detach"]);
    assert!(!result.status.success(), "{}", text(&result));
    let output = text(&result);
    assert!(output.contains("by the group in") && output.contains(" down --dir '"), "{output}");

    original.down();
    let before = contents(&original.path);
    succeeds(copied.run(&["up", "--detach"]), "");
    let mut client = connect_to_primary(&copied);
    for command in [&["SET", "k", "v"][..], &["SAVE"], &["CONFIG", "REWRITE"]] {
        assert_eq!(client.call(command).unwrap(), Reply::Simple(b"OK".to_vec()));
    }
    copied.down();
    assert!(contents(&original.path) == before, "nothing has changed in the original");

    // After `CONFIG REWRITE` the directory can still be moved.
    let moved = GroupDir::new("moved");
    std::fs::rename(&copied.path, &moved.path).unwrap();
    succeeds(moved.run(&["up", "--detach"]), "");
    assert!(!copied.path.exists());
    let mut client = connect_to_primary(&moved);
    assert_eq!(client.call_line("GET k").unwrap(), "v");
}

/// Returns all files below `dir` with their contents.
fn contents(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut all = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        match entry.is_dir() {
            true => all.extend(contents(&entry)),
            false => all.push((entry.clone(), std::fs::read(&entry).unwrap())),
        }
    }
    all.sort();
    all
}

/// Earlier versions wrote absolute paths.
#[test]
fn moved_directory_with_absolute_paths_starts() {
    let dir = GroupDir::started("absolute", &[]);
    dir.down();
    let confs =
        ["node-1/tanist", "node-2/tanist", "node-3/tanist", "sentinel-1/sentinel", "sentinel-2/sentinel"];
    for conf in confs {
        let path = dir.path.join(conf).with_extension("conf");
        let label = conf.split('/').next().unwrap();
        let old = std::fs::read_to_string(&path).unwrap();
        let old = old.replace("config-relative-paths yes\n", "");
        let old = old.replace("dir .\n", &format!("dir \"/nowhere/my cluster/{label}\"\n"));
        assert!(old.contains("nowhere"), "{old}");
        std::fs::write(&path, old).unwrap();
    }
    succeeds(dir.run(&["up", "--detach"]), "");
    for conf in confs {
        let new = std::fs::read_to_string(dir.path.join(conf).with_extension("conf")).unwrap();
        assert!(new.contains("config-relative-paths yes\ndir .\n"), "{new}");
    }
}

#[test]
fn non_utf8_directory_names_work() {
    use std::os::unix::ffi::OsStrExt;
    let mut dir = GroupDir::new("bytes");
    dir.path.set_file_name(std::ffi::OsStr::from_bytes(b"caf\xe9"));
    succeeds(dir.up(&SINGLE), r"/caf\xE9'");
    assert!(dir.run(&["status"]).status.success());
    succeeds(dir.run(&["down"]), "stopped");
    assert!(dir.run(&["up", "--detach"]).status.success());
    assert!(dir.run(&["down"]).status.success());
}

/// As after a power failure of the host, except that the kernel keeps running.
#[test]
fn data_survives_the_death_of_all_members() {
    let dir = GroupDir::started("all-killed", &[]);
    let mut client = connect_to_primary(&dir);
    assert_eq!(client.call_line("SET k v").unwrap(), "OK");
    kill_all(&dir);
    succeeds(dir.up(&[]), "");
    wait_until("there is a primary", || dir.status()["agree"] == true);
    assert_eq!(connect_to_primary(&dir).call_line("GET k").unwrap(), "v");
}

/// Members are found regardless of which command started them.
#[test]
fn killed_and_manually_started_members_are_found() {
    let dir = GroupDir::started("partial", &[]);
    let port = dir.port;
    let pid = |kind: &str, i: usize| dir.status()[kind][i]["pid"].as_i64().unwrap() as i32;
    let kill = |kind: &str, i: usize| kill(&[dir.status()[kind][i].take()]);
    let kept = pid("nodes", 0);
    kill("nodes", 1);
    kill("sentinels", 2);
    fails(dir.run(&["up", "--detach", "--directive", "maxclients 100"]), "would not get these directives");
    succeeds(dir.run(&["up", "--detach"]), "starting 2 of 6 members");
    assert_eq!(dir.status()["agree"], true);
    assert_eq!(pid("nodes", 0), kept, "running members are not restarted");

    kill("nodes", 1);
    kill("sentinels", 0);
    let manually = |role, conf: &str| {
        let conf = dir.path.join(conf);
        spawn(command().args([role, conf.to_str().unwrap()]), Stdio::null())
    };
    let mut node = manually("server", "node-2/tanist.conf");
    let mut sentinel = manually("sentinel", "sentinel-1/sentinel.conf");
    wait_until("all agree", || dir.status()["agree"] == true);
    assert_eq!(pid("nodes", 1), node.id() as i32);
    // It runs in a member's directory and has its configuration as an argument, but is not a member.
    let mut other_process = Command::new("tail");
    other_process.args(["-f", "tanist.conf"]).current_dir(dir.path.join("node-2")).stdout(Stdio::null());
    let mut other_process = other_process.spawn().unwrap();
    dir.down();
    assert!(node.wait().unwrap().success() && sentinel.wait().unwrap().success());
    assert!(other_process.try_wait().unwrap().is_none());
    other_process.kill().unwrap();
    other_process.wait().unwrap();
    assert!(ports::require_free((port..=dir.sentinel_port).map(ports::local)).is_ok());
}

#[test]
fn change_of_appendonly_that_would_load_outdated_files_is_refused() {
    let dir = GroupDir::started("outdated", &["--directive", "save ''", "--directive", "appendonly yes"]);
    let up = |value| dir.run(&["up", "--detach", "--directive", &format!("appendonly {value}")]);
    assert_eq!(connect_to_primary(&dir).call_line("SET k v").unwrap(), "OK");
    dir.down();
    fails(up("no"), "would start without its latest data");
    fails(dir.run(&["up", "--detach", "--directive", "appendfilename shop.aof"]), "Keep the names");
    let included = dir.path.join("more.conf");
    std::fs::write(&included, "quorum-commit yes\n").unwrap();
    fails(
        dir.run(&["up", "--detach", "--directive", &format!("include {}", included.display())]),
        "to the whole group",
    );
    succeeds(up("yes"), "ready");
    for port in dir.port..dir.port + 3 {
        for line in ["CONFIG SET appendonly no", "SAVE", "CONFIG REWRITE"] {
            wait_until(line, || call(port, line) == "OK");
        }
    }
    dir.down();
    fails(up("yes"), "would start without its latest data");
    succeeds(up("no"), "ready");
    assert_eq!(connect_to_primary(&dir).call_line("GET k").unwrap(), "v");
}

#[test]
fn change_of_appendonly_does_not_hide_that_of_a_file_name() {
    let dir =
        GroupDir::started("renamed", &["--nodes", "1", "--sentinels", "1", "--directive", "appendonly no"]);
    assert_eq!(call(dir.port, "SET k v"), "OK");
    dir.down();
    let up = ["up", "--detach", "--directive", "appendonly yes", "--directive", "dbfilename shop.rdb"];
    fails(dir.run(&up), "Keep the names");
    succeeds(dir.run(&up[..4]), "ready");
    assert_eq!(call(dir.port, "GET k"), "v");
}

#[test]
fn unchanged_lines_of_a_topology_file_keep_what_was_set_since() {
    let dir = GroupDir::started("applied", &["--nodes", "1", "--sentinels", "1"]);
    let (file, port) = (dir.path.join("topology.conf"), dir.port);
    let restart = |lines: &str, options: &[&str]| {
        dir.down();
        let members =
            format!("group tanist\nnode 127.0.0.1 {port}\nsentinel 127.0.0.1 {}", dir.sentinel_port);
        std::fs::write(&file, format!("{members}\n{}\n", lines.replace('+', "\nnode-directive "))).unwrap();
        succeeds(
            dir.run(&[&["up", "--detach", "--topology", file.to_str().unwrap()], options].concat()),
            "ready",
        );
        connect(port).info("clients").unwrap()["maxclients"].clone()
    };
    assert_eq!(restart("+maxclients 100", &[]), "100");
    assert_eq!([call(port, "CONFIG SET maxclients 200"), call(port, "CONFIG REWRITE")], ["OK", "OK"]);
    assert_eq!(restart("+maxclients 100+timeout 60", &[]), "200");
    assert_eq!(restart("+maxclients 300", &[]), "300");
    assert_eq!(restart("+maxclients 300", &["--directive", "maxclients 400"]), "400");
    assert_eq!(restart("+maxclients 300", &[]), "300");
}

#[test]
fn topology_with_a_relative_include_is_not_verified() {
    let dir = directory("relative-include");
    let file = dir.join("topology.conf");
    std::fs::write(&file, "node a\nnode-directive include conf.d/*.conf\n").unwrap();
    fails(tanist(&["design", "--verify", file.to_str().unwrap()]), "Use an absolute path");
}

#[test]
fn fault_from_which_the_group_cannot_recover_is_refused_before_it_happens() {
    let pair = ["--quorum-commit", "--nodes", "2", "--sentinels", "1", "--directive", "save 3600 1"];
    let refusal = "would leave this group without a working primary";
    let drill = |fault: &str, options: &[&str]| {
        command()
            .arg("drill")
            .args(fault.split(' '))
            .args(["--patience", "6", "--rate", "50"])
            .args(options)
            .output()
            .unwrap()
    };
    let running = GroupDir::started("drill-pair", &pair);
    for fault in ["crash", "crash --down-for 0", "hang", "reboot", "full-disk"] {
        fails(drill(fault, &pair), "three sentinels as witnesses");
    }
    fails(drill("hang", &["--dir", running.arg()]), refusal);
    assert_eq!(call(running.port, "SET k v"), "OK");
    fails(
        drill(
            "crash",
            &["--nodes=2", "--quorum-commit=no", "--sentinel-directive=sentinel pick-policy %name% majority"],
        ),
        refusal,
    );
    fails(drill("crash", &["--shards", "2", "--directive", "cluster-replica-no-failover yes"]), refusal);
    fails(drill("full-disk", &["--directive", "replica-priority 0"]), refusal);
    fails(
        drill("crash", &["--quorum-commit=no", "--directive", "quorum-commit-forming yes"]),
        "refuses every write",
    );
    fails(tanist(&[&["durability", "--fault", "crash"], &pair[..]].concat()), "no result: crash would leave");
}

#[test]
fn up_refuses_a_group_that_cannot_form_and_warns_of_one_that_refuses_writes() {
    for (options, expected) in [
        (&["--directive", "requirepass a", "--directive", "masterauth b"][..], "reject the masterauth"),
        (&["--directive", "replica-announced no"], "never list all nodes"),
        (&["--quorum-commit", "--directive", "rename-command CONFIG x"], "started with CONFIG"),
    ] {
        let dir = GroupDir::new("up-refused");
        fails(dir.up(options), expected);
        assert!(!dir.path.exists());
    }
    for (directive, expected) in [("min-replicas-to-write 1", "NOREPLICAS"), ("maxmemory 1", "OOM")] {
        let options = [&SINGLE[..], &["--directive", directive]].concat();
        succeeds(GroupDir::new("up-warned").up(&options), &format!("does not accept writes ({expected}"));
    }
}

#[test]
fn interrupted_first_start_is_finished_by_the_next_one() {
    for (is_cluster, last_log, signal) in [
        (false, "node-1/log", Signal::INT),
        (false, "node-3/log", Signal::KILL),
        (false, "sentinel-3/log", Signal::KILL),
        (true, "node-4/log", Signal::INT),
        (true, "node-4/log", Signal::KILL),
    ] {
        let dir = GroupDir::new("interrupted");
        let file = dir.parent.join("topology");
        std::fs::write(&file, crate::support::cluster_topology(dir.port)).unwrap();
        let up = || match is_cluster {
            true => dir.command(&["up", "--detach", "--topology", file.to_str().unwrap()]),
            false => dir.up_command(&["--detach"]),
        };
        let mut first = up().stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        wait_until(last_log, || dir.path.join(last_log).metadata().is_ok_and(|log| log.len() > 0));
        Identity::of(first.id() as i32).map(|process| process.signal(signal));
        // On a busy machine, it may have finished before the signal.
        if !first.wait().unwrap().success() {
            succeeds(up().output().unwrap(), "ready");
        }
        assert_eq!(dir.status()["agree"], true, "{last_log}: {:#}", dir.status());
        fails(up().output().unwrap(), "already running");
    }
}
