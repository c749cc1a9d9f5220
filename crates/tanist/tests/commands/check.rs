//! Tests `tanist check` with valid and invalid files.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tanist_client::Value;
use tanist_local::group::{GroupSpec, LocalGroup};
use tanist_local::ports;
use tanist_topology::{Directives, Topology};

use crate::support::{GroupDir, PROGRAM, connect, directory, succeeds, tanist, text};

#[test]
fn invalid_files_are_reported() {
    let dir = directory("check-bad");
    let monitor = "sentinel monitor m 127.0.0.1 6379 1\n";
    let script = format!("{monitor}sentinel notification-script m /nowhere/script\n");
    let files = [
        ("a.conf", "maxmemroy 1gb\n", Some("Unknown directive")),
        ("b.conf", "rename-command NOSUCH X\n", Some("rename-command NOSUCH")),
        ("c.conf", "user bob on +nosuch\n", Some("user bob")),
        ("d.conf", "dir /nowhere\n", Some("No such file")),
        ("e.conf", "aclfile /nowhere/users.acl\n", Some("/nowhere/users.acl")),
        ("f.conf", "port 7000\nuser bob on >x ~* +get\n", None),
        ("users.acl", "user default on nopass ~* &* +@all\nuser bob on +nosuch\n", Some("nosuch")),
        ("good.acl", "user default on nopass ~* &* +@all\n", None),
        ("sentinels.acl", "user default on nopass ~* &* +sentinel|masters\n", None),
        ("s1.conf", script.as_str(), Some("notification-script")),
        ("s2.conf", "port 1\nsentinel parallel-syncs m 1\n", Some("No earlier line monitors")),
        ("s3.conf", monitor, None),
        ("t1.conf", "group shop\nnode a\nnode b\nnode c\nsentinel a\n", None),
        ("t2", "\u{feff}NODE a\r\nnode-directive dir /nowhere\r\nnode-directive include /nowhere\r\n", None),
        ("t3.conf", "node a\nnode a\n", Some("line 2: 'node a': a:6379 is already a member")),
        ("t4.conf", "node a\nnode-directive maxmemroy 1gb\n", Some("Did you mean 'maxmemory'?")),
        ("t5.conf", "node a\nnode-directive parallel-syncs 1\n", Some("use sentinel-directive")),
        ("t6.conf", "node a\nmember-directive a 26379 parallel-syncs x\n", Some("line 2")),
        ("t7.conf", "node a\nnode-directive user bob on +nosuch\n", Some("nosuch")),
        ("topology.conf", include_str!("../../../../deploy/docker/topology.conf"), None),
        (
            "nodes.conf",
            "0123456789012345678901234567890123456789 :1@2 myself,master - 0 0 1 connected 0-9\n",
            None,
        ),
        (
            "map",
            "0123456789012345678901234567890123456789 :1@2 myself,master - 0 0 1 connected x\n",
            Some("invalid slot"),
        ),
        ("dump.rdb", "REDIS0011", Some("BAD")),
        ("empty.rdb", "", Some("BAD")),
    ];
    for (name, contents, wrong) in files {
        let path = dir.join(name);
        std::fs::write(&path, contents).unwrap();
        let checked = tanist(&["check", path.to_str().unwrap()]);
        let output = text(&checked);
        assert_eq!(checked.status.code(), Some(i32::from(wrong.is_some())), "{name}: {output}");
        assert_eq!(output.contains("BAD"), wrong.is_some(), "{output}");
        assert!(wrong.is_none_or(|why| output.contains(why)), "{output}");
    }
}

#[test]
fn group_and_snapshot_are_described() {
    let group = GroupDir::started("check", &["--nodes", "2", "--sentinels", "1"]);
    let (dir, arg) = (&group.path, group.arg());
    let mut client = connect(group.port);
    let library = "#!lua name=lib\nserver.register_function('f', function() return 1 end)";
    for command in [
        &["SET", "s", "v"][..],
        &["SET", "t", "v", "EX", "100000"],
        &["RPUSH", "l", "a"],
        &["SADD", "set", "a"],
        &["HSET", "h", "a", "b"],
        &["ZADD", "z", "1", "a"],
        &["XADD", "x", "*", "a", "b"],
        &["FUNCTION", "LOAD", library],
        &["SELECT", "3"],
        &["LPUSH", "l", "a", "b"],
        &["SAVE"],
    ] {
        let reply = client.call(command).unwrap();
        assert!(!matches!(reply, Value::Error(_)), "{command:?}: {reply:?}");
    }
    assert!(tanist(&["down", "--dir", arg]).status.success());
    let checked = tanist(&["check", arg]);
    let output = text(&checked);
    assert!(checked.status.success(), "{output}");
    for part in [
        "node-1/tanist.conf: configuration",
        "state file, good: primary",
        "db 0: 7 keys, 1 with an expiry (hash 1, list 1, set 1, stream 1, string 2, zset 1)",
        "db 3: 1 keys, 0 with an expiry (list 1)",
        "function libraries: 1",
        "replication id ",
        "sentinel-1/sentinel.conf: sentinel configuration",
        "2 nodes and 1 sentinels, good",
    ] {
        assert!(output.contains(part), "{part}: {output}");
    }
    let snapshot = dir.join("node-1/dump.rdb");
    let mut bytes = std::fs::read(&snapshot).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&snapshot, bytes).unwrap();
    let checked = tanist(&["check", arg]);
    assert_eq!(checked.status.code(), Some(1));
    assert!(text(&checked).contains("1 of the group's files is bad"), "{}", text(&checked));
}

/// Encodes commands as in an append-only file; arguments are separated by blanks.
fn commands(lines: &[&str]) -> String {
    let command = |line: &&str| {
        let args: Vec<_> = line.split(' ').map(|arg| format!("${}\r\n{arg}\r\n", arg.len())).collect();
        format!("*{}\r\n{}", args.len(), args.concat())
    };
    lines.iter().map(command).collect()
}

/// A snapshot with one key, without checksum.
const SNAPSHOT: &[u8] = b"REDIS0011\xfa\x08aof-base\xc0\x01\xfe\x00\x00\x01a\x01b\xff\0\0\0\0\0\0\0\0";
const MANIFEST: &str = "file a.1.base.rdb seq 1 type b\n\
                        file a.1.incr.aof seq 1 type i\n\
                        file a.2.incr.aof seq 2 type i startoffset 5\n";

/// Writes an append-only file of three files. Returns its manifest.
fn write_append_only(dir: &Path, first: &str, last: &str) -> PathBuf {
    std::fs::create_dir_all(dir).unwrap();
    std::fs::write(dir.join("a.1.base.rdb"), SNAPSHOT).unwrap();
    std::fs::write(dir.join("a.1.incr.aof"), first).unwrap();
    std::fs::write(dir.join("a.2.incr.aof"), last).unwrap();
    std::fs::write(dir.join("a.manifest"), MANIFEST).unwrap();
    dir.join("a.manifest")
}

#[test]
fn append_only_files_are_checked_and_repaired() {
    let dir = directory("check-aof");
    let good = commands(&["SELECT 0", "SET a 1", "MULTI", "SET b 2", "EXEC"]);
    let open = commands(&["MULTI", "SET c 3"]);
    let check = |first: &str, last: &str, options: &[&str], expected: &[&str]| {
        let manifest = write_append_only(&dir, first, last);
        for path in [&*dir, &manifest] {
            let checked = tanist(&[&["check", path.to_str().unwrap()], options].concat());
            let output = text(&checked);
            assert_eq!(checked.status.code(), Some(i32::from(output.contains("BAD"))), "{output}");
            for part in expected {
                assert!(output.contains(part), "{part}: {output}");
            }
        }
        std::fs::read_to_string(dir.join("a.2.incr.aof")).unwrap()
    };
    let whole = ["db 0: 1 keys", "a.2.incr.aof: 5 commands, complete", "manifest, 3 files, good"];
    check(&good, &good, &[], &whole);
    let warning = format!("warning: at offset {}: the file ends within a transaction", good.len());
    assert_eq!(check(&good, &(good.clone() + &open), &[], &[&warning]), good.clone() + &open);
    assert_eq!(check(&good, &(good.clone() + &open), &["--fix"], &[]), good);
    // Only the last file may be incomplete.
    let bad = format!("a.1.incr.aof: BAD: at offset {}: the file ends within a command", good.len());
    check(&(good.clone() + "*1"), &good, &["--fix", "--yes"], &[&bad, "1 of its files is bad"]);
    // Data may follow the damage, so it is removed only if that was confirmed.
    let damaged = format!("{good}?\r\n{good}");
    let bad = format!("BAD: at offset {}: expected a command ('*'), found '?'", good.len());
    assert_eq!(check(&good, &damaged, &["--fix"], &[&bad]), damaged);
    assert_eq!(check(&good, &damaged, &["--fix", "--yes"], &["manifest, 3 files, good"]), good);
    // A blank line is no damage, also in the files of another server.
    check(&good, &format!("{good}\r\n{good}"), &["--fix", "--yes"], &["a.2.incr.aof: 10 commands, complete"]);
    let module = good.clone() + &commands(&["FT.ADD x"]);
    check(&good, &module, &["--fix", "--yes"], &["BAD: at offset", "unknown command 'FT.ADD'"]);
    let damaged = format!("{module}?\r\n{good}");
    write_append_only(&dir, &good, &damaged);
    tanist(&["check", "--fix", "--yes", dir.to_str().unwrap()]);
    assert_eq!(std::fs::read_to_string(dir.join("a.2.incr.aof")).unwrap(), module);
    std::fs::remove_file(dir.join("a.1.base.rdb")).unwrap();
    assert!(text(&tanist(&["check", dir.to_str().unwrap()])).contains("a.1.base.rdb: BAD: cannot be opened"));
}

#[test]
fn renamed_commands_are_accepted_with_the_configuration() {
    let dir = directory("check-renamed");
    let manifest = write_append_only(&dir, "", &commands(&["PUT a 1", "SET b 2", "DEL a"]));
    let conf = dir.join("node.conf");
    std::fs::write(&conf, "rename-command SET put\nrename-command DEL \"\"\n").unwrap();
    let (manifest, conf) = (manifest.to_str().unwrap(), conf.to_str().unwrap());
    let alone = text(&tanist(&["check", manifest]));
    assert!(alone.contains("BAD") && alone.contains("'rename-command'"), "{alone}");
    for args in [["check", conf, manifest], ["check", manifest, conf]] {
        succeeds(tanist(&args), "3 commands");
    }
}

#[test]
fn append_only_files_of_a_group_are_checked() {
    let parent = directory("check-group-aof");
    let dir = parent.join("group");
    let port = ports::free_block(2).unwrap();
    let node = ["appendonly yes", "appendfilename a", "appenddirname log"].map(str::to_owned).to_vec();
    let directives = Directives { node, ..Directives::default() };
    let topology = Topology { directives, ..Topology::local("x", (1, port), (1, port + 1)).unwrap() };
    LocalGroup::create(&GroupSpec::new(dir.clone(), topology)).unwrap();
    write_append_only(&dir.join("node-1/log"), "", "*1");
    let check = |options: &[&str]| text(&tanist(&[&["check", dir.to_str().unwrap()], options].concat()));
    let checked = check(&[]);
    for part in [
        "node-1/log/a.1.base.rdb: snapshot",
        "warning: at offset 0",
        "log/a.manifest: manifest, 3 files, good",
    ] {
        assert!(checked.contains(part), "{part}: {checked}");
    }
    assert!(check(&["--fix"]).contains("removed the last 2 bytes"));
    std::fs::remove_file(dir.join("node-1/log/a.1.incr.aof")).unwrap();
    assert!(check(&[]).contains("1 of the group's files is bad"));
}

#[test]
fn file_in_use_is_not_repaired() {
    let dir = directory("check-aof-in-use");
    let path = dir.join("a.aof");
    std::fs::write(&path, "*1").unwrap();
    let _open = std::fs::File::open(&path).unwrap();
    let checked = tanist(&["check", "--fix", path.to_str().unwrap()]);
    let expected = format!("BAD: cannot be changed while process {} has it open", std::process::id());
    assert!(text(&checked).contains(&expected), "{}", text(&checked));
    assert_eq!(std::fs::read(&path).unwrap(), b"*1");
}

/// A node in another container is not among the visible processes.
#[test]
fn file_that_a_node_has_locked_is_not_changed() {
    let dir = directory("check-aof-locked");
    let log = dir.join("log");
    write_append_only(&log, "", "*1");
    let _lock = tanist_runtime::durable::Lock::acquire(&dir.join("log.a.lock")).unwrap();
    for option in ["--fix", "--accept-edit"] {
        let checked = text(&tanist(&["check", option, log.to_str().unwrap()]));
        assert!(checked.contains("while its node is running"), "{checked}");
    }
}

/// Runs the program under another name. Returns the exit status and the output.
fn run_as(name: &str, dir: &Path, args: &[&str], input: &str) -> (Option<i32>, String) {
    let link = dir.join(name);
    let _ = std::os::unix::fs::symlink(PROGRAM, &link);
    let mut program = Command::new(&link);
    program.args(args).current_dir(dir).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut running = program.spawn().unwrap();
    // The program may end without reading.
    let _ = running.stdin.take().unwrap().write_all(input.as_bytes());
    let output = running.wait_with_output().unwrap();
    (output.status.code(), text(&output))
}

/// The expected lines are those of Redis 8.0 and Valkey 9.1.
#[test]
fn redis_check_aof_prints_what_scripts_expect() {
    let dir = directory("redis-check-aof");
    let first = "#TS:10\r\n".to_owned() + &commands(&["SELECT 0", "SET a 1"]);
    let good = first.clone() + "#TS:20\r\n" + &commands(&["SET b 2"]);
    let (size, cut) = (good.len(), good.len() + 3);
    let run = |last: &str, args: &[&str], input, status, expected: &[&str]| {
        write_append_only(&dir, &good, last);
        let (code, output) = run_as("redis-check-aof", &dir, args, input);
        assert_eq!(code, Some(status), "{args:?}: {output}");
        for part in expected {
            assert!(output.contains(part), "{part}: {output}");
        }
        std::fs::read_to_string(dir.join("a.2.incr.aof")).unwrap()
    };
    let damaged = good.clone() + "!!!";
    let analyzed = format!("ok_up_to={size}, ok_up_to_line=39, diff=3\n");
    run(
        &good,
        &["a.manifest"],
        "",
        0,
        &["Start checking Multi Part AOF\nStart to check BASE AOF (RDB format).\n"],
    );
    run(&good, &["a.manifest"], "", 0, &["RDB preamble is OK, proceeding with AOF tail...\n"]);
    run(
        &good,
        &["a.manifest"],
        "",
        0,
        &["INCR AOF a.2.incr.aof is valid\nAll AOF files and manifest are valid\n"],
    );
    run(&damaged, &["a.manifest"], "", 1, &["AOF a.2.incr.aof format error\n", &analyzed]);
    run(
        &damaged,
        &["a.2.incr.aof"],
        "",
        1,
        &["Start checking Old-Style AOF\n", "is not valid. Use the --fix option"],
    );
    assert_eq!(run(&damaged, &["--fix", "a.manifest"], "n\n", 1, &["Continue? [y/N]: Aborting..."]), damaged);
    let shrinks = format!("from {cut} bytes, with 3 bytes, to {size} bytes\n");
    assert_eq!(
        run(&damaged, &["--fix", "a.manifest"], "y\n", 0, &[&shrinks, "Successfully truncated AOF"]),
        good
    );
    let until = |time| ["--truncate-to-timestamp", time, "a.2.incr.aof"];
    assert_eq!(
        run(&good, &until("20"), "", 0, &["Truncate nothing in AOF a.2.incr.aof to timestamp 20"]),
        good
    );
    assert_eq!(
        run(&good, &until("19"), "", 0, &["Successfully truncated AOF a.2.incr.aof to timestamp 19"]),
        first
    );
    assert_eq!(run(&good, &until("9"), "", 1, &["has nothing before timestamp 9, aborting..."]), good);
    run(&good, &["--truncate-to-timestamp", "9", "a.manifest"], "", 1, &["aborting..."]);
    run(&good, &["--truncate-to-timestamp", "19", "a.manifest"], "", 1, &["because it is not the last file"]);
    let rewritten = [&SNAPSHOT[..9], b"\xfa\x05ctime\xc0\x14", &SNAPSHOT[9..], good.as_bytes()].concat();
    std::fs::write(dir.join("rewritten.aof"), rewritten).unwrap();
    run(
        "",
        &["--truncate-to-timestamp", "19", "rewritten.aof"],
        "",
        1,
        &["was rewritten after timestamp 19"],
    );
    run("", &["a.manifest"], "", 0, &["INCR AOF a.2.incr.aof is empty\n"]);
    run("", &["none"], "", 1, &["Cannot open file none: No such file or directory\n"]);
    run("", &["--version"], "", 0, &["redis-check-aof v="]);
    run("", &[], "", 1, &["Usage: "]);
}

#[test]
fn redis_check_rdb_prints_what_scripts_expect() {
    let dir = directory("redis-check-rdb");
    let run = |name, file: &[u8], status, expected: &[&str]| {
        std::fs::write(dir.join("dump.rdb"), file).unwrap();
        let (code, output) = run_as(name, &dir, &["dump.rdb"], "");
        assert_eq!(code, Some(status), "{output}");
        for part in expected {
            assert!(output.contains(part), "{part}: {output}");
        }
    };
    let end = SNAPSHOT.len();
    let good = format!("[offset {end}] \\o/ RDB looks OK! \\o/\n[info] 1 keys read\n[info] 0 expires\n");
    for name in ["redis-check-rdb", "valkey-check-rdb"] {
        run(name, SNAPSHOT, 0, &["AUX FIELD aof-base = '1'\n", "Selecting DB ID 0\n", &good]);
        run(name, &SNAPSHOT[..end - 12], 1, &["--- RDB ERROR DETECTED ---\n"]);
        run(name, b"text", 1, &["--- RDB ERROR DETECTED ---\n"]);
    }
    let (code, output) = run_as("redis-check-rdb", &dir, &[], "");
    assert!(code == Some(1) && output.starts_with("Usage: "), "{output}");
}

/// A string, an expired string, and a hash with two fields in database 1.
const MIXED: &[u8] = b"REDIS0011\xfe\x00\x00\x01a\x03abc\xfc\x01\0\0\0\0\0\0\0\x00\x02bb\xc0\x0c\
                       \xfe\x01\x04\x01h\x02\x01f\x01v\x01g\x04long\xff\0\0\0\0\0\0\0\0";

#[test]
fn redis_check_rdb_prints_statistics() {
    let dir = directory("redis-check-rdb-stats");
    std::fs::write(dir.join("d.rdb"), MIXED).unwrap();
    let run = |options: &str, status, expected: &[&str]| {
        let args: Vec<_> = options.split(' ').collect();
        let (code, output) = run_as("valkey-check-rdb", &dir, &args, "");
        assert_eq!(code, Some(status), "{output}");
        for part in expected {
            assert!(output.contains(part), "{part}: {output}");
        }
        output
    };
    run("d.rdb --stats --format info", 0, &["\n[info] db.0.type.string.keys.total:2\n"]);
    run("d.rdb --stats", 0, &["\ndb.0.keys.size                \t3    \t0    \t"]);
    assert!(!run("d.rdb --format csv", 0, &[]).contains("db.0"));
    assert!(!run("--stats --format csv --output out d.rdb", 0, &["RDB looks OK"]).contains("db.0"));
    let csv = std::fs::read_to_string(dir.join("out")).unwrap();
    for line in [
        "db.0.type.name,string,list,set,zset,hash,module,stream",
        "db.0.already_expired.total,1,0,0,0,0,0,0",
        "db.0.elements.size.avg,2.50,0.00,0.00,0.00,0.00,0.00,0.00",
        "db.1.elements.num.max,0,0,0,0,2,0,0",
        "db.1.elements.size,0,0,0,0,7,0,0",
        "db.1.elements.size.p50,0.00,0.00,0.00,0.00,2.00,0.00,0.00",
        "db.1.elements.size.p99,0.00,0.00,0.00,0.00,5.00,0.00,0.00",
    ] {
        assert!(csv.lines().any(|found| found == line), "{line}: {csv}");
    }
    run("d.rdb --stats --format xml", 1, &["Usage: ", "no format 'xml'"]);
    run("d.rdb --output", 1, &["--output needs a value"]);
    run("d.rdb --stat", 1, &["'--stat' is not an option"]);
    run("d.rdb --stats --output none/out", 1, &["Cannot write none/out"]);
    run("d.rdb --stats --output ./d.rdb", 1, &["would overwrite the snapshot"]);
}

#[test]
fn base_of_commands_that_has_lost_bytes_is_refused_until_that_is_accepted() {
    let options = ["--nodes", "1", "--sentinels", "1", "--directive", "aof-use-rdb-preamble no"];
    let group = GroupDir::started("check-base", &options);
    let mut client = connect(group.port);
    for line in ["SET k v", "BGREWRITEAOF"] {
        client.call_line(line).unwrap();
    }
    let log = group.path.join("node-1/appendonlydir");
    let has_size =
        || std::fs::read_to_string(log.join("appendonly.aof.manifest")).unwrap().contains("tanist-size");
    tanist_local::wait_until("the rewrite", has_size);
    group.down();
    let path = log.to_str().unwrap();
    for _ in 0..2 {
        succeeds(tanist(&["check", path]), "good");
        std::fs::write(log.join("appendonly.aof.2.base.aof"), "").unwrap();
        crate::support::fails(tanist(&["check", path]), "keys are missing");
        crate::support::fails(group.run(&["up", "--detach"]), "keys are missing");
        let manifest = format!("{path}/appendonly.aof.manifest");
        assert_eq!(run_as("redis-check-aof", &group.path, &[&manifest], "").0, Some(1));
        crate::support::fails(tanist(&["check", "--accept-edit", path]), "nothing was changed");
        succeeds(
            tanist(&["check", "--accept-edit", &format!("{path}/appendonly.aof.2.base.aof")]),
            "accepted",
        );
    }
}

#[test]
fn incremental_file_that_the_manifest_has_lost_is_kept() {
    let group = GroupDir::started("check-line", &["--nodes", "1", "--sentinels", "1"]);
    connect(group.port).call_line("SET k v").unwrap();
    group.down();
    let file = |suffix| group.path.join(format!("node-1/appendonlydir/appendonly.aof.{suffix}"));
    let entries = std::fs::read(file("1.incr.aof")).unwrap();
    std::fs::write(file("manifest"), "file appendonly.aof.1.base.rdb seq 1 type b\n").unwrap();
    succeeds(group.run(&["up", "--detach"]), "ready");
    assert_eq!(std::fs::read(file("1.incr.aof.unlisted")).unwrap(), entries);
    assert!(!file("1.incr.aof").exists(), "its name stays free");
}
