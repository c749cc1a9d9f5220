//! Files that a server writes: their permissions, and directories that it cannot write.

use std::fs::{self, Permissions};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;

use tanist_local::{Directory, ports, wait_until};

use super::{Server, directory, path, program, refused_start};

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().mode() & 0o777
}

#[test]
fn rewritten_files_keep_their_permissions_and_links() {
    let dir = directory("access");
    for (link, file, contents, mode) in [
        ("my.conf", "real.conf", "requirepass \"\"\naclfile users.acl\n", 0o600),
        ("users.acl", "real.acl", "user default on nopass ~* &* +@all\n", 0o640),
        ("dump.rdb", "real.rdb", "", 0o600),
    ] {
        symlink(file, dir.join(link)).unwrap();
        if !contents.is_empty() {
            fs::write(dir.join(file), contents).unwrap();
            fs::set_permissions(dir.join(file), Permissions::from_mode(mode)).unwrap();
        }
    }
    let server = Server::start_with(program().arg(dir.join("my.conf")), dir.clone(), &[]);
    let mut c = server.connect();
    for command in ["CONFIG SET timeout 100", "CONFIG REWRITE", "ACL SETUSER bob >secret", "ACL SAVE", "SAVE"]
    {
        assert_eq!(c.command(command), "OK", "{command}");
    }
    assert!(["my.conf", "users.acl", "dump.rdb"].iter().all(|link| dir.join(link).is_symlink()));
    assert!(fs::read_to_string(dir.join("real.conf")).unwrap().contains("timeout 100"));
    assert!(fs::read_to_string(dir.join("real.acl")).unwrap().contains("user bob"));
    assert_eq!((mode(&dir.join("real.conf")), mode(&dir.join("real.acl"))), (0o600, 0o640));
    fs::set_permissions(dir.join("real.rdb"), Permissions::from_mode(0o600)).unwrap();
    fs::remove_file(dir.join("real.acl")).unwrap();
    assert_eq!((c.command("SAVE"), c.command("ACL SAVE")), ("OK".to_owned(), "OK".to_owned()));
    assert_eq!(mode(&dir.join("real.rdb")), 0o600);
    assert_eq!(mode(&dir.join("real.acl")), 0o600, "a new file with passwords");
}

#[test]
fn shutdown_during_bgsave_removes_the_partial_file() {
    let mut server = Server::start(
        "unfinished",
        &["--save", "", "--enable-debug-command", "yes", "--rdb-key-save-delay", "100000"],
    );
    let mut c = server.connect();
    let has_partial_file = |dir: &Path| {
        fs::read_dir(dir).unwrap().any(|f| f.unwrap().file_name().as_bytes().starts_with(b"temp-"))
    };
    assert_eq!(
        (c.command("DEBUG POPULATE 100000"), c.command("BGSAVE")),
        ("OK".into(), "Background saving started".into())
    );
    wait_until("the save creates a file", || has_partial_file(&server.dir));
    server.stop();
    assert!(!has_partial_file(&server.dir));
}

#[test]
fn latin_1_configuration_is_used_and_rewritten() {
    let dir = directory("latin-1");
    let file = dir.join("my.conf");
    let included = [path(&dir).as_bytes(), b"/more-\xe9.conf"].concat();
    fs::write(&file, [b"# caf\xe9\nrequirepass caf\xe9\ninclude ", &included[..], b"\n"].concat()).unwrap();
    fs::write(std::ffi::OsStr::from_bytes(&included), "timeout 77\n").unwrap();
    for _ in 0..2 {
        let mut server = Server::start_with(program().arg(&file), dir.clone(), &[]);
        let mut c = server.connect();
        assert!(c.call(&[b"AUTH", "café".as_bytes()]).as_error().is_some());
        assert!(c.call(&[b"AUTH", b"caf\xe9"]).is_ok());
        let pair = c.call(&[b"CONFIG", b"GET", b"requirepass"]);
        assert_eq!(pair.as_items().unwrap()[1].as_bytes(), Some(&b"caf\xe9"[..]));
        assert!(c.call(&[b"CONFIG", b"SET", b"masterauth", b"\xfc"]).is_ok());
        assert_eq!(c.command("CONFIG GET timeout"), "timeout 77");
        assert_eq!(c.command("CONFIG REWRITE"), "OK");
        let text = fs::read(&file).unwrap();
        assert!(text.starts_with(b"# caf\xe9\n"), "{}", String::from_utf8_lossy(&text));
        server.stop();
    }
}

/// Starts a server in a directory that not even root can write. Its other files are in `dir`.
fn start_in_read_only_dir(dir: Directory, extra_args: &[&str]) -> (Server, u16) {
    let port = ports::free_block(1).unwrap();
    let (log, port_text) = (dir.join("log"), port.to_string());
    let log = path(&log).to_owned();
    let mut args = vec!["--dir", "/sys", "--logfile", &log, "--save", "", "--bind", "127.0.0.1"];
    args.extend(["--port", &port_text, "--repl-diskless-sync-delay", "0"]);
    args.extend(extra_args);
    (Server::start_in(dir, &args), port)
}

#[test]
fn replication_works_in_a_read_only_directory() {
    let (primary, port) = start_in_read_only_dir(directory("read-only-a"), &[]);
    let primary_at = format!("127.0.0.1 {port}");
    let (replica, _) = start_in_read_only_dir(directory("read-only-b"), &["--replicaof", &primary_at]);
    let (mut p, mut r) = (primary.connect(), replica.connect());
    assert_eq!(p.command("SET a 1"), "OK");
    wait_until("the replica has the write", || r.command("GET a") == "1");
    let leader = "a".repeat(40);
    let promise = r.command(&format!("TANIST FENCE group 1 {leader} 0"));
    assert!(!promise.starts_with("ERR"), "{promise}");
    assert_eq!(r.command("REPLICAOF NO ONE"), "OK");
    assert_eq!(r.command("SET a 2"), "OK");
    for server in [&primary, &replica] {
        assert_eq!(server.log().matches("cannot be written").count(), 1, "{}", server.log());
    }
}

/// Otherwise a later start would read the old state and lose newer promises.
#[test]
fn state_file_without_a_lock_is_not_changed() {
    let dir = directory("locked-out");
    let args = ["--save", "", "--replicaof", "127.0.0.1 1"];
    let mut server = Server::start_in(dir.clone(), &args);
    let state = dir.join("tanist-0.state");
    wait_until("a replica writes a state file", || state.exists());
    server.stop();
    let before = fs::read(&state).unwrap();
    fs::remove_file(dir.join("tanist-0.lock")).unwrap();
    symlink("/sys/tanist", dir.join("tanist-0.lock")).unwrap();

    let server = Server::start_in(dir, &["--save", ""]);
    assert!(server.log().contains("cannot be written: Permission denied"), "{}", server.log());
    let info = server.connect().command("INFO replication");
    assert!(info.contains("role:slave") && info.contains("master_port:1\r\n"), "{info}");
    assert_eq!(fs::read(&state).unwrap(), before);
}

#[test]
fn debug_loadaof_keeps_the_data_if_there_is_no_file() {
    let server =
        Server::start("no-log", &["--save", "", "--appendonly", "no", "--enable-debug-command", "yes"]);
    let mut c = server.connect();
    assert_eq!(c.command("SET key value"), "OK");
    let reply = c.command("DEBUG LOADAOF");
    assert!(reply.contains("Error trying to load the AOF files"), "{reply}");
    assert_eq!(c.command("GET key"), "value");
    assert_eq!(c.command("CONFIG SET appendonly yes"), "OK");
    while !c.command("INFO persistence").contains("aof_rewrite_in_progress:0") {}
    assert_eq!(c.command("DEBUG LOADAOF"), "OK");
    assert_eq!(c.command("GET key"), "value");
}

fn exists(server: &Server, name: &str) -> bool {
    server.dir.join(name).exists()
}

#[test]
fn start_deletes_only_abandoned_temporary_files() {
    let dir = directory("leftovers");
    fs::create_dir(dir.join("appendonlydir")).unwrap();
    let (part, whole) = (&b"REDIS0011 a part of it"[..], &b"REDIS0011\xff12345678"[..]);
    let abandoned = [
        "temp-7.rdb",
        "temp-rewriteaof-bg-7.aof",
        "temp-1700000000.7.rdb",
        "temp-rewriteaof-7.aof",
        "temp-7-1.tanist-0.state",
        "appendonlydir/temp-7-2.appendonly.aof.manifest",
    ];
    let others = [
        ("temp-8.rdb", part),
        ("temp-rewriteaof-bg-8.aof", part),
        ("temp-1700000000.8.rdb", part),
        ("temp-rewriteaof-8.aof", part),
        ("temp-9.rdb", whole),
        ("temp-1700000000.9.rdb", whole),
        ("temp-2026.12.rdb", part),
        ("temp-10.rdb", b"notes of a user"),
        ("temp-20261226.rdb", part),
        ("temp-2026-12.csv", part),
    ];
    let mut files = Vec::new();
    for (name, contents) in others.into_iter().chain(abandoned.map(|name| (name, part))) {
        fs::write(dir.join(name), contents).unwrap();
        files.push(fs::File::options().append(true).open(dir.join(name)).unwrap());
        files.last().unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    }
    // The first four are those of servers that have not written for a long time.
    files.truncate(4);
    fs::write(dir.join("temp-11.rdb"), part).unwrap();
    let server = Server::start_in(dir, &[]);
    server.wait_for_log("temp-11.rdb (22 bytes)");
    for name in abandoned.iter().chain(&["temp-11.rdb"]) {
        // A process that another test is just starting may still have had the file open.
        wait_until(name, || !exists(&server, name));
    }
    for (name, _) in others {
        assert!(exists(&server, name), "{name}");
    }
}

/// Stops a server, and starts another one with the same files and a new log.
fn restart(mut server: Server, args: &[&str], meanwhile: impl FnOnce(&Path)) -> Server {
    meanwhile(&server.stop());
    Server::start_in(server.dir, args)
}

/// Waits until new files get a later time than the existing ones: the kernel's clock for files is coarse.
fn await_later_time() {
    std::thread::sleep(std::time::Duration::from_millis(30));
}

#[test]
fn earlier_snapshot_that_was_copied_back_is_kept_and_named_in_the_log() {
    const LOG: [&str; 4] = ["--appendonly", "yes", "--save", "3600 1"];
    const KEPT: &str = "dump.rdb.not-loaded-1";
    let mut server = Server::start("newer", &LOG);
    let mut c = server.connect();
    assert_eq!([c.command("SET k saved"), c.command("SAVE")], ["OK"; 2]);
    let backup = fs::read(server.dir.join("dump.rdb")).unwrap();
    c.command("SET k later");
    for _ in 0..2 {
        await_later_time();
        server = restart(server, &LOG, |_| {});
        assert!(!server.log().contains("dump.rdb") && !exists(&server, KEPT), "{}", server.log());
    }

    let unsaved = ["--appendonly", "yes", "--save", ""];
    server = restart(server, &unsaved, |dir| {
        await_later_time();
        fs::remove_file(dir.join("dump.rdb")).unwrap();
        fs::write(dir.join("dump.rdb"), &backup).unwrap();
    });
    for _ in 0..2 {
        assert!(server.log().contains(&format!("{KEPT}. To load it")), "{}", server.log());
        server = restart(server, &unsaved, |dir| {
            // Loading may have written the end of the append-only file again.
            for log in fs::read_dir(dir.join("appendonlydir")).unwrap() {
                fs::File::open(log.unwrap().path()).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
            }
        });
    }
    let mut c = server.connect();
    assert_eq!([c.command("GET k"), c.command("SAVE")], ["later", "OK"]);
    assert_eq!(fs::read(server.dir.join(KEPT)).unwrap(), backup);
    assert!(!exists(&server, "dump.rdb.not-loaded-2"));
}

/// Runs a server with `appendonly yes` and these arguments, then one with `no`. Each gets its commands.
fn run_with_and_without_log(name: &str, args: &[&str], [with, without]: [&[&str]; 2]) -> Server {
    let run = |server: &Server, lines: &[&str]| {
        lines.iter().for_each(|line| assert_eq!(server.connect().command(line), "OK", "{line}"));
    };
    let server = Server::start(name, &[&["--appendonly", "yes"], args].concat());
    run(&server, with);
    let server = restart(server, &["--save", "3600 1"], |_| await_later_time());
    run(&server, without);
    server
}

#[test]
fn snapshot_of_a_later_run_without_the_append_only_file_is_loaded() {
    const SAVING: &[&str] = &["--save", "3600 1"];
    const UNSAVED: &[&str] = &["--save", ""];
    let primary = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let follow = format!("REPLICAOF 127.0.0.1 {}", primary.local_addr().unwrap().port());
    // A node that has been a replica has a state file.
    let as_member = [&follow, "REPLICAOF NO ONE", "SET k new"];
    let cases: [(_, _, [&[&str]; 2], _); 5] = [
        ("log-was-empty", UNSAVED, [&[], &["SET k new"]], "new"),
        ("log-continued", SAVING, [&["SET k old"], &["SET k new"]], "new"),
        ("log-flushed", SAVING, [&["SET k old"], &["FLUSHALL"]], ""),
        ("log-of-member", UNSAVED, [&["SET k old"], &as_member], "new"),
        ("log-skipped-by-mistake", UNSAVED, [&["SET k old"], &[]], "old"),
    ];
    for (name, args, commands, value) in cases {
        let mut server = run_with_and_without_log(name, args, commands);
        for _ in 0..2 {
            server = restart(server, &["--appendonly", "yes"], |_| {});
            assert_eq!(server.connect().command("GET k"), value, "{name}: {}", server.log());
            assert_eq!(exists(&server, "appendonlydir.replaced"), value != "old", "{name}");
            assert!(!exists(&server, "appendonlydir.replaced-2"), "{name}");
        }
    }
}

#[test]
fn snapshot_is_loaded_instead_of_the_append_only_file_of_a_promotion_that_was_given_up() {
    for (name, write, values) in
        [("written", "SET later 1", "1 1 "), ("idle", "PING", "1  "), ("flushed", "FLUSHALL", "  ")]
    {
        let port = ports::free_block(1).unwrap().to_string();
        let primary = Server::start(&format!("given-{name}-a"), &["--repl-diskless-sync-delay", "0"]);
        let replica = Server::start(&format!("given-{name}-b"), &["--appendonly", "yes", "--save", "3600 1"]);
        let (mut first, mut second) = (primary.connect(), replica.connect());
        assert_eq!(first.command(&format!("CONFIG SET bind 127.0.0.1 port {port}")), "OK");
        let follow = format!("REPLICAOF 127.0.0.1 {port}");
        first.command("SET early 1");
        second.command(&follow);
        wait_until("the first copy", || second.command("GET early") == "1");
        wait_until("the new base file", || {
            let info = second.command("INFO persistence");
            info.contains("aof_rewrite_in_progress:0") && info.contains("aof_rewrite_scheduled:0")
        });
        for line in ["REPLICAOF NO ONE", "SET mistake 1", "CONFIG SET appendonly no", &follow] {
            assert_eq!(second.command(line), "OK", "{line}");
        }
        first.command(write);
        wait_until("the second copy", || second.command("MGET early later mistake") == values);
        await_later_time();
        drop(primary);
        let replica = restart(replica, &["--appendonly", "yes"], |_| {});
        let mut client = replica.connect();
        assert_eq!(client.command("REPLICAOF NO ONE"), "OK");
        assert_eq!(client.command("MGET early later mistake"), values, "{name}: {}", replica.log());
        assert!(exists(&replica, "appendonlydir.replaced"), "{name}");
    }
}

#[test]
fn operator_chooses_between_the_append_only_file_and_a_later_run_with_other_data() {
    for (moved, value) in [("appendonlydir", "new"), ("dump.rdb", "old")] {
        let name = format!("choice-{value}");
        let dir = run_with_and_without_log(&name, &["--save", ""], [&["SET k old"], &["SET k new"]]).stop();
        let text = refused_start(&dir, &["--appendonly", "yes"]);
        assert!(text.contains(&format!("{moved} away")), "{text}");
        fs::rename(dir.join(moved), dir.join("away")).unwrap();
        assert_eq!(Server::start_in(dir, &["--appendonly", "yes"]).connect().command("GET k"), value);
    }
}

#[test]
fn variable_chooses_between_conflicting_files_and_both_are_kept() {
    let cases =
        [("snapshot", "new", "appendonlydir.replaced"), ("append-only-file", "old", "dump.rdb.not-loaded-1")];
    for (choice, value, kept) in cases {
        let name = format!("variable-{value}");
        let dir = run_with_and_without_log(&name, &["--save", ""], [&["SET k old"], &["SET k new"]]).stop();
        let server = Server::start_with(
            program().env("TANIST_CONFLICTING_FILES", choice),
            dir,
            &["--appendonly", "yes"],
        );
        assert_eq!(server.connect().command("GET k"), value);
        assert!(exists(&server, kept), "{}", server.log());
    }
}

#[test]
fn append_only_file_that_was_put_back_is_loaded_despite_a_later_snapshot() {
    let server =
        run_with_and_without_log("log-put-back", &["--save", "3600 1"], [&["SET k old"], &["SET k new"]]);
    let server = restart(server, &["--appendonly", "yes"], |dir| {
        await_later_time();
        for (from, to) in [("appendonlydir", "backup"), ("backup", "appendonlydir")] {
            fs::rename(dir.join(from), dir.join(to)).unwrap();
        }
    });
    assert_eq!(server.connect().command("GET k"), "old");
    assert!(exists(&server, "dump.rdb.not-loaded-1"), "{}", server.log());
}

/// `redis-cli --rdb -` leaves the mark of the transfer at the end of its output.
#[test]
fn bytes_after_the_snapshot_do_not_enter_the_append_only_file() {
    let server = Server::start("streamed", &[]);
    assert_eq!(server.connect().command("SET a 1"), "OK");
    let server = restart(server, &["--appendonly", "yes"], |dir| {
        let snapshot = dir.join("dump.rdb");
        fs::write(&snapshot, [fs::read(&snapshot).unwrap(), vec![b'5'; 40]].concat()).unwrap();
    });
    assert_eq!(server.connect().command("SET b 2"), "OK");
    let server = restart(server, &["--appendonly", "yes"], |_| {});
    assert_eq!(server.connect().command("MGET a b"), "1 2");
}

/// With `fs.protected_hardlinks`, Linux refuses a link to a file that the process neither owns nor may write.
#[test]
fn snapshot_of_another_user_is_kept() {
    let other = Server::start("other-user", &[]);
    assert_eq!(["SET k v", "SAVE"].map(|line| other.connect().command(line)), ["OK"; 2]);
    let dir = Server::start("own-user", &["--appendonly", "yes"]).stop();
    let (backup, snapshot) = (fs::read(other.dir.join("dump.rdb")).unwrap(), dir.join("dump.rdb"));
    fs::write(&snapshot, &backup).unwrap();
    fs::File::open(&snapshot).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    // Only root can give a file away, and it must then lose its rights to that file.
    let mut command = std::process::Command::new("setpriv");
    if std::os::unix::fs::chown(&snapshot, Some(65534), None).is_ok() {
        command.arg("--bounding-set=-fowner,-dac_override");
    }
    let server = Server::start_with(command.arg(program().get_program()), dir, &["--appendonly", "yes"]);
    assert_eq!(server.connect().command("SAVE"), "OK");
    assert_eq!(fs::read(server.dir.join("dump.rdb.not-loaded-1")).unwrap(), backup, "{}", server.log());
}

/// Returns the names of the snapshots that were kept.
fn kept(server: &Server) -> Vec<String> {
    let names =
        fs::read_dir(&server.dir).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.contains("not-loaded")).collect()
}

#[test]
fn snapshot_of_another_history_is_kept_once_whatever_its_times() {
    const LOG: [&str; 4] = ["--appendonly", "yes", "--save", ""];
    // Both logs have the same length.
    let [other, server] = ["other-history", "own-history"].map(|name| {
        let server = Server::start(name, &LOG);
        let mut c = server.connect();
        assert_eq!([c.command(&format!("SET k {}", &name[..2])), c.command("SAVE")], ["OK"; 2]);
        server
    });
    let backup = fs::read(other.dir.join("dump.rdb")).unwrap();
    let mut server = restart(server, &LOG, |dir| {
        fs::write(dir.join("dump.rdb"), &backup).unwrap();
        fs::File::open(dir.join("dump.rdb")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    });
    assert_eq!(kept(&server), ["dump.rdb.not-loaded-1"], "{}", server.log());
    // A copy of the directory has two separate files.
    server = restart(server, &LOG, |dir| {
        fs::remove_file(dir.join("dump.rdb")).unwrap();
        fs::write(dir.join("dump.rdb"), &backup).unwrap();
    });
    assert_eq!(server.connect().command("SAVE"), "OK");
    assert_eq!(kept(&server), ["dump.rdb.not-loaded-1"]);
    assert_eq!(fs::read(server.dir.join("dump.rdb.not-loaded-1")).unwrap(), backup);
}

/// Returns the contents of the snapshots that a server has set aside.
fn snapshots_set_aside(server: &Server) -> Vec<Vec<u8>> {
    let files =
        fs::read_dir(server.dir.join("set-aside")).into_iter().flatten().map(|file| file.unwrap().path());
    files
        .filter(|file| file.extension().is_some_and(|it| it == "rdb"))
        .map(|file| fs::read(file).unwrap())
        .collect()
}

#[test]
fn backup_that_is_copied_over_the_snapshot_of_a_running_node_is_kept() {
    let backup = include_bytes!("../../../rdb/tests/snapshots/valkey-9.1.2.snapshot");
    let saves = ["SET k v", "SAVE", "SET k w", "SAVE"];
    for before in [&[][..], &saves, &["CONFIG SET dbfilename other.rdb", "SAVE"]] {
        let mut server =
            Server::start("copied-backup", &["--save", "3600 1", "--enable-protected-configs", "yes"]);
        let mut client = server.connect();
        before.iter().for_each(|command| assert_eq!(client.command(command), "OK"));
        // The jobs of the start come before that of a base file.
        client.command("BGREWRITEAOF");
        wait_until("the rewrite", || {
            client.command("INFO persistence").contains("aof_rewrite_in_progress:0")
        });
        assert!(snapshots_set_aside(&server).is_empty());
        fs::write(server.dir.join(if before.len() == 2 { "other.rdb" } else { "dump.rdb" }), backup).unwrap();
        server = restart(server, &["--save", "3600 1"], |_| {});
        assert_eq!(server.connect().command("SAVE"), "OK");
        assert_eq!(snapshots_set_aside(&server), [backup], "{before:?}");
    }
}

#[test]
fn servers_that_share_a_snapshot_file_set_none_aside() {
    let first = Server::start("shared-snapshot", &["--appendonly", "no"]);
    let own = directory("shared-snapshot-2");
    let args = ["--dir", path(&first.dir), "--logfile", &format!("{}/log", path(&own)), "--appendonly", "no"];
    let second = Server::start_in(own.clone(), &args);
    for (server, command) in [(&first, "SET a 1"), (&second, "SET b 2"), (&first, "SET c 3")] {
        assert_eq!([command, "SAVE"].map(|command| server.connect().command(command)), ["OK"; 2]);
    }
    assert!(snapshots_set_aside(&first).is_empty());
}

#[test]
fn own_snapshots_are_not_kept_at_restarts() {
    const SAVING: [&str; 4] = ["--appendonly", "yes", "--save", "3600 1"];
    const UNSAVED: [&str; 4] = ["--appendonly", "yes", "--save", ""];
    // The first snapshot has no replication id, like that of another server, and becomes the base file.
    let mut server = Server::start("own-snapshots", &["--save", "3600 1"]);
    assert_eq!(server.connect().command("SET k v"), "OK");
    let runs = [(UNSAVED, "PING"), (SAVING, "PING"), (SAVING, "PING"), (SAVING, "INCR n"), (SAVING, "PING")];
    for (run, (args, command)) in runs.into_iter().chain([(UNSAVED, "INCR n"); 3]).enumerate() {
        server = restart(server, &args, |_| {});
        assert!(kept(&server).is_empty(), "run {run}: {}", server.log());
        server.connect().command(command);
    }
}

#[test]
fn save_of_an_aborted_shutdown_does_not_count_for_the_next_one() {
    let mut server = Server::start("aborted", &["--rdb-key-save-delay", "10000000"]);
    let mut client = server.connect();
    assert_eq!(client.command("SET a 1"), "OK");
    server.process.signal(tanist_local::process::Signal::TERM);
    server.wait_for_log("The shutdown saves a snapshot first");
    for command in ["SHUTDOWN ABORT", "SET b 2", "CONFIG SET rdb-key-save-delay 500000"] {
        assert_eq!(client.command(command), "OK");
    }
    assert_eq!(Server::start_in(server.stop(), &[]).connect().command("MGET a b"), "1 2");
}

#[test]
fn servers_without_settings_share_a_directory_and_keep_their_own_writes() {
    let (shared, port) = (directory("shared"), ports::free_block(2).unwrap());
    let start = |i: u16| {
        let own = directory("shared-log");
        let (log, port) = (format!("{}/log", path(&own)), (port + i).to_string());
        Server::start_in(
            own,
            &["--dir", path(&shared), "--logfile", &log, "--port", &port, "--bind", "127.0.0.1"],
        )
    };
    let mut servers = [0, 1].map(start);
    for (server, value) in servers.iter_mut().zip(["first", "second"]) {
        assert!(server.log().contains("A crash or a power failure loses no acknowledged write"));
        // A new node holds its first commands, and this client has closed its side by then.
        let mut client = server.connect();
        client.send(format!("SET k {value}\r\n").as_bytes());
        client.0.handle().unwrap().shutdown(std::net::Shutdown::Write).unwrap();
        assert_eq!(client.read_to_end(), "+OK\r\n");
        server.process.kill();
    }
    assert_eq!([1, 0].map(start).map(|server| server.connect().command("GET k")), ["second", "first"]);
}

#[test]
fn line_that_is_added_after_a_crash_hides_no_write_of_the_default_file() {
    for added in [["--appendonly", "yes"], ["--save", "900 1"]] {
        let named = ["--dbfilename", "mine.rdb"];
        let mut server = Server::start("added-line", &named);
        assert_eq!(["SET a 1", "SAVE"].map(|line| server.connect().command(line)), ["OK"; 2]);
        // The times of files are coarse.
        std::thread::sleep(std::time::Duration::from_millis(50));
        assert_eq!(server.connect().command("SET b 2"), "OK");
        server.process.kill();
        let mut server = Server::start_in(server.dir.clone(), &[named, added].concat());
        assert_eq!(server.connect().command("MGET a b"), "1 2", "{added:?}");
        std::thread::sleep(std::time::Duration::from_millis(50));
        let server = Server::start_in(server.stop(), &[named, added].concat());
        assert_eq!(server.connect().command("MGET a b"), "1 2", "{added:?}");
        assert_eq!(server.connect().command("CONFIG GET appendonly").ends_with("yes"), added[1] == "yes");
    }
}

#[test]
fn password_that_is_edited_after_a_rewrite_takes_effect() {
    let dir = directory("edited-password");
    let file = dir.join("tanist.conf");
    std::fs::write(&file, "requirepass former\n").unwrap();
    let start = |dir| Server::start_with(super::program().arg(&file), dir, &[]);
    let mut server = start(dir.clone());
    let mut client = server.connect();
    assert_eq!(["AUTH former", "CONFIG REWRITE"].map(|line| client.command(line)), ["OK"; 2]);
    let dir = server.stop();
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace("former", "later")).unwrap();
    assert_eq!(start(dir).connect().command("AUTH later"), "OK");
}

#[test]
fn placed_snapshot_replaces_the_default_file_unless_writes_have_followed() {
    let other = Server::start("placed-source", &[]);
    assert_eq!(["SET k backup", "SAVE"].map(|line| other.connect().command(line)), ["OK"; 2]);
    for (is_followed, value) in [(false, "backup"), (true, "later")] {
        let mut server = Server::start("placed", &[]);
        let snapshot = server.dir.join("dump.rdb");
        assert_eq!(server.connect().command("SET k own"), "OK");
        await_later_time();
        fs::copy(other.dir.join("dump.rdb"), &snapshot).unwrap();
        fs::set_permissions(&snapshot, Permissions::from_mode(0o644)).unwrap();
        await_later_time();
        if is_followed {
            assert_eq!(server.connect().command("SET k later"), "OK");
        }
        for _ in 0..2 {
            server.process.kill();
            server = Server::start_in(server.dir.clone(), &[]);
            assert_eq!(server.connect().command("GET k"), value, "{}", server.log());
        }
    }
}
