//! Startup with the files of another server in the directory.

use std::fs;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use tanist_local::{Directory, wait_until};

use super::{Server, path, program, refused_start};

/// Name, files in the directory, and additional arguments of the server.
type Case<'a> = (&'a str, &'a [(&'a str, &'a [u8])], &'a [&'a str]);

const INCREMENT: &str = "appendonlydir/appendonly.aof.1.incr.aof";
const MANIFEST: &str = "appendonlydir/appendonly.aof.manifest";
const LIST: &[u8] = b"file appendonly.aof.1.incr.aof seq 1 type i\n";
const COMMAND: &[u8] = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n";

/// A snapshot whose start time is `seconds` from now, with the key `k` or empty.
fn snapshot(seconds: i32, has_key: bool) -> Vec<u8> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() as i32;
    let key: &[u8] = if has_key { b"\xfe\x00\x00\x01k\x01v" } else { b"" };
    [b"REDIS0011\xfa\x05ctime\xc2", &(now + seconds).to_le_bytes()[..], key, b"\xff\0\0\0\0\0\0\0\0"].concat()
}

fn directory(name: &str, files: &[(&str, &[u8])]) -> Directory {
    let dir = super::directory(name);
    for (file, contents) in files {
        let file = dir.join(file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, contents).unwrap();
    }
    dir
}

/// The key `a` is in the append-only file, `k` in a snapshot.
#[test]
fn files_of_other_servers_are_loaded() {
    let (old, empty, new) = (snapshot(-60, true), snapshot(60, false), snapshot(60, true));
    let snapshot_and_commands = [snapshot(0, true), COMMAND.to_vec()].concat();
    let renamed = ["--appenddirname", "aof", "--appendfilename", "mine"];
    let cases: [(Case<'_>, &str); 9] = [
        (("listed", &[(MANIFEST, LIST), (INCREMENT, COMMAND)], &[]), "1 "),
        (("single", &[("appendonly.aof", COMMAND)], &[]), "1 "),
        (("preamble", &[("appendonly.aof", &snapshot_and_commands)], &[]), "1 v"),
        (
            ("renamed", &[("aof/mine.manifest", LIST), ("aof/appendonly.aof.1.incr.aof", COMMAND)], &renamed),
            "1 ",
        ),
        (("older", &[(MANIFEST, LIST), (INCREMENT, COMMAND), ("dump.rdb", &old)], &[]), "1 "),
        // An earlier start without the append-only file has saved an empty snapshot.
        (("emptied", &[(MANIFEST, LIST), (INCREMENT, COMMAND), ("dump.rdb", &empty)], &[]), "1 "),
        (("newer", &[(MANIFEST, LIST), (INCREMENT, COMMAND), ("dump.rdb", &new)], &[]), "1 "),
        (("snapshot", &[("dump.rdb", &new), ("appendonlydir/other", b"x")], &[]), " v"),
        (("off", &[(MANIFEST, LIST), (INCREMENT, COMMAND)], &["--appendonly", "no"]), " "),
    ];
    for ((name, files, extra_args), values) in cases {
        let args = [&["--appendonly", "yes"], extra_args].concat();
        let mut server = Server::start_in(directory(name, files), &args);
        let mut client = server.connect();
        assert_eq!(client.command("MGET a k"), values, "{name}");
        let is_kept = server.dir.join("dump.rdb.not-loaded-1").exists();
        assert_eq!(is_kept, matches!(name, "older" | "newer"), "{name}");
        server.stop();
    }
}

#[test]
fn file_that_was_not_loaded_is_set_aside_before_a_rewrite_replaces_it() {
    for (at_start, line, kept) in
        [("no", "CONFIG SET appendonly yes", 1), ("no", "BGREWRITEAOF", 1), ("yes", "BGREWRITEAOF", 0)]
    {
        let dir = directory("unloaded", &[(MANIFEST, LIST), (INCREMENT, COMMAND)]);
        let server = Server::start_in(dir, &["--appendonly", at_start]);
        server.connect().command(line);
        wait_until("the rewrite", || !server.dir.join(INCREMENT).exists());
        let files = fs::read_dir(server.dir.join("set-aside")).into_iter().flatten().flatten();
        assert_eq!(
            files.filter(|file| fs::read(file.path()).is_ok_and(|bytes| bytes == COMMAND)).count(),
            kept,
            "{line}"
        );
    }
}

/// `tanist join` decides by these fields whether it would replace the only copy of some data.
#[test]
fn info_shows_an_unused_file_and_the_earlier_replication_ids() {
    let field = |server: &Server, name: &str| {
        let info = server.connect().command("INFO persistence replication debug");
        info.lines().find_map(|line| Some(line.strip_prefix(name)?.strip_prefix(':')?.to_owned()))
    };
    let server = Server::start_in(
        directory("unused", &[(MANIFEST, LIST), (INCREMENT, COMMAND)]),
        &["--appendonly", "no"],
    );
    assert_eq!(field(&server, "tanist_aof_unused").as_deref(), Some("1"));
    assert_eq!(server.connect().command("CONFIG SET appendonly yes"), "OK");
    assert_eq!(field(&server, "tanist_aof_unused"), None);

    let server = Server::start("ids", &[]);
    assert_eq!(field(&server, "tanist_aof_unused"), None);
    let primary = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let follow = format!("REPLICAOF 127.0.0.1 {}", primary.local_addr().unwrap().port());
    let mut ids = Vec::new();
    for _ in 0..3 {
        for command in [&follow, "REPLICAOF NO ONE", "SET k v"] {
            assert_eq!(server.connect().command(command), "OK");
        }
        ids.extend(field(&server, "master_replid"));
    }
    let all = field(&server, "tanist_replids").unwrap();
    let all: Vec<String> = all.split(' ').map(|entry| entry.split_once('@').unwrap().0.to_owned()).collect();
    assert!(all.ends_with(&ids), "{all:?}");
}

#[test]
fn snapshot_that_the_state_file_records_replaces_older_files_of_another_server() {
    let dir = directory("outdated", &[(MANIFEST, LIST), (INCREMENT, COMMAND)]);
    fs::File::open(dir.join(INCREMENT)).unwrap().set_modified(UNIX_EPOCH).unwrap();
    let mut server = Server::start_in(dir, &["--appendonly", "no"]);
    // A node that has been a replica has a state file.
    let primary = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let follow = format!("REPLICAOF 127.0.0.1 {}", primary.local_addr().unwrap().port());
    for command in ["SET k v", &follow, "REPLICAOF NO ONE", "SAVE"] {
        assert_eq!(server.connect().command(command), "OK");
    }
    let dir = server.stop();
    fs::create_dir_all(dir.join("appendonlydir.replaced/earlier")).unwrap();
    let server = Server::start_in(dir, &["--appendonly", "yes"]);
    assert_eq!(server.connect().command("MGET a k"), " v");
    assert!(server.dir.join("appendonlydir.replaced-2").exists(), "{}", server.log());
}

/// A new append-only file would replace them.
#[test]
fn files_without_manifest_prevent_startup() {
    for (name, file, contents) in [
        ("increment", INCREMENT, COMMAND),
        ("base", "appendonlydir/appendonly.aof.3.base.rdb", &snapshot(0, true)[..]),
    ] {
        let dir = directory(name, &[(file, contents)]);
        let text = refused_start(&dir, &["--appendonly", "yes"]);
        assert!(text.contains("Restore the manifest"), "{name}: {text}");
        assert_eq!(fs::read(dir.join(file)).unwrap(), contents);
    }
}

/// Without the command, the data would lack a write of which the log position says that it is there.
#[test]
fn unsupported_command_prevents_startup_unless_data_is_salvaged() {
    let contents = [COMMAND, b"*4\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n2\r\n$5\r\nLATER\r\n"].concat();
    let dir = directory("unsupported", &[(MANIFEST, LIST), (INCREMENT, &contents)]);
    let text = refused_start(&dir, &["--appendonly", "yes"]);
    assert!(text.contains("command 'set' failed: ERR syntax error"), "{text}");
    assert_eq!(fs::read(dir.join(INCREMENT)).unwrap(), contents);

    let server = Server::start_in(dir, &["--appendonly", "yes", "--propagation-error-behavior", "salvage"]);
    assert_eq!(server.connect().command("GET a"), "1");
}

/// An operator may have copied them without the manifest.
#[test]
fn own_files_without_a_manifest_are_set_aside() {
    let own = [b"#TANIST-FILE\r\n", COMMAND].concat();
    let dir = directory("unlisted", &[(INCREMENT, &own)]);
    let mut server = Server::start_in(dir.clone(), &["--appendonly", "yes"]);
    assert_eq!(server.connect().command("SET b 1"), "OK");
    assert!(dir.join(MANIFEST).exists(), "no write is acknowledged before a manifest leads to it");
    assert_eq!(fs::read(dir.join(format!("{INCREMENT}.unlisted"))).unwrap(), own);
    assert!(server.log().contains("is not loaded, because the manifest"));
    server.stop();
}

/// Redis holds no lock. A program that only reads the files, as for a backup, is no obstacle.
#[test]
fn server_does_not_start_with_files_that_another_program_appends_to() {
    let dir = directory(
        "appended",
        &[(MANIFEST, b"file appendonly.aof.1.incr.aof seq 1 type i\n"), (INCREMENT, COMMAND)],
    );
    let writer = fs::File::options().append(true).open(dir.join(INCREMENT)).unwrap();
    let text = refused_start(&dir, &["--appendonly", "yes"]);
    assert!(text.contains("another program writes to"), "{text}");
    drop(writer);
    let _reader = fs::File::open(dir.join(INCREMENT)).unwrap();
    assert_eq!(Server::start_in(dir, &["--appendonly", "yes"]).connect().command("DBSIZE"), "1");
}

/// Each would append to the files of the other, and delete them in a rewrite.
#[test]
fn two_servers_do_not_share_an_append_only_file() {
    let first = Server::start("shared", &["--appendonly", "yes", "--appendfsync", "always"]);
    assert_eq!(first.connect().command("SET a 1"), "OK");
    let files = || {
        let files = fs::read_dir(first.dir.join("appendonlydir")).unwrap().map(|file| file.unwrap().path());
        files.map(|file| (fs::read(&file).unwrap(), file)).collect::<std::collections::BTreeSet<_>>()
    };
    let before = files();
    let text = refused_start(&first.dir, &["--appendonly", "yes"]);
    assert!(text.contains("another server uses it"), "{text}");

    let dir = directory("sharing", &[("log", b"")]);
    let log = dir.join("log");
    let second = Server::start_in(dir, &["--enable-protected-configs", "yes", "--logfile", path(&log)]);
    let mut client = second.connect();
    assert_eq!(client.command(&format!("CONFIG SET dir {}", path(&first.dir))), "OK");
    for command in ["BGREWRITEAOF", "CONFIG SET appendonly yes"] {
        let failures = || second.log().matches("another server uses it").count();
        let earlier = failures();
        assert!(!client.command(command).starts_with("ERR"));
        wait_until(command, || failures() > earlier);
    }
    assert_eq!(files(), before);
}

#[test]
fn sort_with_an_expired_field_is_replayed_with_the_same_result() {
    let args = ["--appendonly", "yes", "--enable-debug-command", "yes"];
    let mut server = Server::start("sort", &args);
    let mut client = server.connect();
    for command in
        ["DEBUG SET-ACTIVE-EXPIRE 0", "RPUSH ids 1", "HSET h1 f old g 1", "HPEXPIRE h1 1 FIELDS 1 f"]
    {
        assert!(!client.command(command).starts_with("ERR"));
    }
    std::thread::sleep(std::time::Duration::from_millis(5));
    client.command("SORT ids GET h*->f STORE result");
    assert_eq!(client.command("LRANGE result 0 -1"), "");
    let second = Server::start_in(server.stop(), &args);
    assert_eq!(second.connect().command("LRANGE result 0 -1"), "");
}

/// The node writes `SELECT` and `PEXPIREAT` itself.
#[test]
fn file_is_loaded_although_its_commands_are_removed() {
    let args = ["--appendonly", "yes", "--rename-command", "SELECT", "", "--rename-command", "PEXPIREAT", ""];
    let mut server = Server::start("removed", &args);
    assert_eq!(server.connect().command("SET a 1"), "OK");
    server.connect().command("EXPIRE a 1000");
    assert_eq!(Server::start_in(server.stop(), &args).connect().command("GET a"), "1");
}

#[test]
fn files_that_are_changed_under_a_running_node_are_written_again() {
    let args = ["--appendonly", "yes", "--appendfsync", "always", "--save", ""];
    let changes = [
        "rm appendonlydir/*manifest",
        "rm appendonlydir/*base*",
        "rm appendonlydir/*incr*",
        "rm -r appendonlydir",
        "truncate -s 0 appendonlydir/*incr*",
        "mv appendonlydir old && cp -a old copy && mv -T copy appendonlydir",
        "truncate -s 0 appendonlydir/*base*",
        // The node must have seen the file before it can notice a change.
        "sleep 3 && truncate -s 9 appendonlydir/*base*",
        "sleep 3 && sed -i s/incr/lost/ appendonlydir/*manifest",
    ];
    for (change, stops_at_once) in
        changes.map(|change| (change, false)).into_iter().chain([(changes[3], true)])
    {
        let mut server = Server::start_in(directory("changed", &[]), &args);
        let mut client = server.connect();
        assert_eq!(client.command("INCR n"), "1");
        Command::new("sh").args(["-c", change]).current_dir(&*server.dir).status().unwrap();
        if !stops_at_once {
            server.wait_for_log("was deleted, moved or changed");
        }
        assert_eq!(client.command("INCR n"), "2");
        if stops_at_once {
            server.stop();
        } else {
            server.process.kill();
        }
        assert_eq!(Server::start_in(server.dir.clone(), &args).connect().command("GET n"), "2", "{change}");
    }
}

#[test]
fn emptied_base_prevents_the_start() {
    let args = ["--appendonly", "yes"];
    let dir = Server::start_in(directory("emptied-base", &[]), &args).stop();
    std::fs::write(dir.join("appendonlydir/appendonly.aof.1.base.rdb"), "").unwrap();
    assert!(refused_start(&dir, &args).contains("base.rdb is empty"));
}

#[test]
fn files_on_a_volume_that_is_mounted_after_the_start_are_left_alone() {
    if !Command::new("unshare").args(["--mount", "true"]).status().is_ok_and(|status| status.success()) {
        return eprintln!("skipped: this user may not mount");
    }
    for appendonly in ["yes", "no"] {
        let args = ["--appendonly", appendonly, "--save", "3600 1"];
        let mut former = Server::start_in(directory("volume", &[]), &args);
        assert_eq!(former.connect().command("SET kept 1"), "OK");
        let (volume, mut isolated) = (former.stop(), Command::new("unshare"));
        isolated.arg("--mount").arg(program().get_program());
        let mut early = Server::start_with(&mut isolated, directory("covered", &[]), &args);
        let mut client = early.connect();
        let mut mount = Command::new("nsenter");
        mount.args(["--mount", "--target", &early.process.pid().to_string(), "mount", "--bind"]);
        assert!(mount.arg(&*volume).arg(&*early.dir).status().unwrap().success());
        if appendonly == "yes" {
            wait_until("the rewrite fails", || {
                client.command("INFO persistence").contains("aof_last_bgrewrite_status:err")
            });
        }
        assert_ne!(client.command("SAVE"), "OK");
        early.process.kill();
        assert_eq!(Server::start_in(volume, &args).connect().command("GET kept"), "1");
    }
}

#[test]
fn configuration_is_rewritten_only_when_a_start_with_it_finds_the_data() {
    for (config, change) in [
        ("appendonly yes", "dir OTHER"),
        ("appendonly no", "dir OTHER appendonly yes"),
        ("appendonly no", "appendonly yes, dir OTHER"),
        ("", "appendonly yes"),
    ] {
        let files = [("my.conf", config.as_bytes()), (MANIFEST, LIST), (INCREMENT, COMMAND)];
        let (dir, other) = (directory("moving", &files), directory("moved", &[]));
        let args = ["--enable-protected-configs", "yes", "--rdb-key-save-delay", "200000"];
        let mut server = Server::start_with(program().arg(dir.join("my.conf")), dir.clone(), &args);
        let mut client = server.connect();
        let sets = change.replace(", ", ",CONFIG SET ").replace("OTHER", path(&other));
        for command in format!("MSET a 3 b 4,CONFIG SET {sets},CONFIG REWRITE").split(',') {
            assert_eq!(client.command(command), "OK");
        }
        server.process.kill();
        let restarted =
            Server::start_in(if config.is_empty() { dir } else { other }, &["--appendonly", "yes"]);
        assert_eq!(restarted.connect().command("MGET a b"), "3 4", "{change}");
    }
}

#[test]
fn emptied_file_before_the_last_one_prevents_the_start() {
    let args = ["--appendonly", "yes", "--save", "", "--rdb-key-save-delay", "10000000"];
    let mut server = Server::start_in(directory("gap", &[]), &args);
    let mut client = server.connect();
    assert_eq!(client.command("MSET a 1 b 1"), "OK");
    client.command("BGREWRITEAOF");
    server.wait_for_log("The rewrite of the append-only file begins");
    assert_eq!(client.command("SET b 2"), "OK");
    client.command("WAITAOF 1 0 0");
    server.process.kill();
    fs::write(server.dir.join(INCREMENT), "").unwrap();
    assert!(refused_start(&server.dir, &args).contains("earlier writes are missing"));
    let args = ["--appendonly", "yes", "--propagation-error-behavior", "salvage"];
    assert_eq!(Server::start_in(server.dir.clone(), &args).connect().command("MGET a b"), " 2");
}

#[test]
fn configuration_is_not_rewritten_while_a_start_would_load_the_single_file_of_redis_6() {
    let dir = directory("single", &[("my.conf", b""), ("appendonly.aof", COMMAND)]);
    let args = ["--rdb-key-save-delay", "200000"];
    let mut server = Server::start_with(program().arg(dir.join("my.conf")), dir.clone(), &args);
    let mut client = server.connect();
    for command in ["MSET a 3 b 4", "CONFIG SET appendonly yes", "CONFIG REWRITE"] {
        assert_eq!(client.command(command), "OK");
    }
    server.process.kill();
    assert_eq!(Server::start_in(dir, &["--appendonly", "yes"]).connect().command("MGET a b"), "3 4");
}

#[test]
fn file_that_is_deleted_during_the_first_rewrite_is_written_again_before_the_exit() {
    let args = ["--save", "", "--rdb-key-save-delay", "200000"];
    let mut server = Server::start_in(directory("first", &[]), &args);
    let mut client = server.connect();
    for command in ["MSET a 1 b 1", "CONFIG SET appendonly yes", "SET b 2"] {
        assert_eq!(client.command(command), "OK");
    }
    while fs::remove_file(server.dir.join(INCREMENT)).is_err() {
        client.command("PING");
    }
    server.stop();
    let restarted = Server::start_in(server.dir.clone(), &["--appendonly", "yes"]);
    assert_eq!(restarted.connect().command("MGET a b"), "1 2");
}

/// Earlier versions did not write the messages that were published while they created their first base file.
#[test]
fn gap_that_an_earlier_version_has_left_is_loaded() {
    let header = |position: u32| format!("#TANIST-LOG:{position}:0:0:{}:0\r\n", "a".repeat(40)).into_bytes();
    let with = |note: &[u8]| [&header(0), note, &header(131), COMMAND].concat();
    let args = ["--appendonly", "yes"];
    let earlier = directory("earlier", &[(MANIFEST, LIST), (INCREMENT, &with(b""))]);
    assert_eq!(Server::start_in(earlier, &args).connect().command("DBSIZE"), "1");
    let damaged = directory("damaged", &[(MANIFEST, LIST), (INCREMENT, &with(b"#TANIST-NO-GAP\r\n"))]);
    assert!(refused_start(&damaged, &args).contains("131 bytes of earlier writes are missing"));
}

#[test]
fn own_directory_under_another_path_is_refused() {
    let args = ["--appendonly", "yes", "--appendfsync", "always", "--enable-protected-configs", "yes"];
    let server = Server::start("renamed", &args);
    let (mut client, moved) = (server.connect(), server.dir.with_extension("moved"));
    // The node opens its file by its path, after it has begun to accept clients.
    assert_eq!(client.command("SET k first"), "OK");
    std::fs::rename(&*server.dir, &moved).unwrap();
    let reply = client.command(&format!("CONFIG SET dir {}", path(&moved)));
    std::fs::rename(&moved, &*server.dir).unwrap();
    assert!(reply.contains("the present directory under another path"), "{reply}");
    // If it has missed its files meanwhile, it writes them again.
    wait_until("the node accepts writes", || client.command("SET k v") == "OK");
}
