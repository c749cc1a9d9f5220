//! Tests `tanist restore` and repairs, as `docs/operate/restore-files.md` and `persistence.md` describe them.

use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _, chown};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::process::Output;

use tanist_replication::{PersistentState, decode_state, encode_state};
use tanist_runtime::durable::Lock;
use tanist_types::Rng;

use super::{GROUP, Group, NEW_HOST, PASSWORD, SENTINELS, tanist, text};

impl Group {
    /// Takes a backup on the first of these nodes in which `k` is `saved`, and then changes that key.
    pub(super) fn back_up(&self, nodes: &[usize]) -> PathBuf {
        self.set(nodes, "k", "saved");
        assert_eq!(self.call(nodes[0], "SAVE"), "OK");
        let backup = self.dir.join("backup.rdb");
        fs::copy(self.file(nodes[0], "dump.rdb"), &backup).unwrap();
        self.set(nodes, "k", "later");
        backup
    }

    fn run_restore(&self, i: usize, backup: Option<&Path>) -> Output {
        let config = self.file(i, "tanist.conf");
        tanist()
            .arg("restore")
            .args(backup)
            .arg("--config")
            .arg(config)
            .current_dir(&self.dir)
            .output()
            .unwrap()
    }

    /// Restores on a stopped node, and starts it.
    pub(super) fn restore(&mut self, i: usize, backup: Option<&Path>) {
        let output = self.run_restore(i, backup);
        assert!(output.status.success(), "{}", text(&output));
        self.start(i);
    }

    /// Cuts the append-only file of a stopped node off before the command with this beginning.
    fn cut_before(&self, i: usize, command: &str) {
        let files = fs::read_dir(self.file(i, "appendonlydir")).unwrap().map(|file| file.unwrap().path());
        let mut found = files.filter_map(|path| {
            let at = fs::read(&path).unwrap().windows(command.len()).position(|w| w == command.as_bytes())?;
            Some((path, at))
        });
        let (path, at) = found.next().unwrap();
        File::options().write(true).open(path).unwrap().set_len(at as u64).unwrap();
    }
}

const SETTINGS: [&str; 4] =
    ["appendonly no", "appendonly yes", "quorum-commit yes", "quorum-commit yes\nappendonly yes"];
pub(super) const FLUSHALL: &str = "*1\r\n$8\r\nFLUSHALL\r\n";

/// Restores on the primary and on a replica, and then restarts the restored node.
fn restore_with_sentinels(name: &str, settings: &str) {
    let mut group = Group::new(name, 3, settings);
    group.start_sentinels();
    for restored in [0, 1] {
        let backup = group.back_up(&[0, 1, 2]);
        group.stop(restored);
        group.restore(restored, Some(&backup));
        group.await_value(&[0, 1, 2], "k", "saved");
        group.await_election(restored);
        group.await_primary(restored, 3);
    }
    group.set(&[1, 0, 2], "new", "1");
    group.stop(1);
    group.start(1);
    group.await_value(&[0, 1, 2], "new", "1");
    group.await_value(&[0, 1, 2], "k", "saved");
}

#[test]
fn sentinels_elect_the_restored_node() {
    restore_with_sentinels("sentinels", SETTINGS[0]);
    restore_with_sentinels("sentinels-aof", SETTINGS[1]);
}

#[test]
fn sentinels_elect_the_restored_member_of_quorum_commit() {
    restore_with_sentinels("quorum", SETTINGS[2]);
    restore_with_sentinels("quorum-aof", SETTINGS[3]);
}

#[test]
fn without_sentinels_any_node_can_be_restored() {
    for settings in SETTINGS {
        let mut group = Group::new("unwatched", 3, settings);
        let backup = group.back_up(&[0, 1, 2]);
        group.stop(0);
        group.restore(0, Some(&backup));
        group.await_value(&[0, 1, 2], "k", "saved");
        group.await_primary(0, 3);
        group.set(&[0, 1, 2], "k", "later");

        group.stop(1);
        group.restore(1, Some(&backup));
        for i in [0, 2] {
            assert_eq!(group.call(i, &format!("TANIST RESTORE FROM 127.0.0.1 {}", group.port(1))), "OK");
        }
        group.await_value(&[0, 1, 2], "k", "saved");
        group.await_primary(1, 3);
        group.set(&[1, 0, 2], "k", "later");

        group.configure(NEW_HOST, &group.directives);
        group.restore(NEW_HOST, Some(&backup));
        group.await_value(&[NEW_HOST], "k", "saved");
        group.set(&[NEW_HOST], "new", "1");
        assert_eq!(group.call(1, "GET k"), "later", "the group of the backup is not affected");
        for i in 0..3 {
            let from = format!("TANIST RESTORE FROM 127.0.0.1 {}", group.port(NEW_HOST));
            assert_eq!(group.call(i, &from), "OK");
        }
        group.await_value(&[0, 1, 2], "new", "1");
        group.await_primary(NEW_HOST, 4);
    }
}

#[test]
fn sentinels_monitor_a_restored_new_host() {
    for settings in [SETTINGS[0], SETTINGS[3]] {
        let mut group = Group::new("new-host", 3, settings);
        group.start_sentinels();
        let backup = group.back_up(&[0, 1, 2]);
        group.configure(NEW_HOST, &group.directives);
        group.restore(NEW_HOST, Some(&backup));
        let port = group.port(NEW_HOST);
        let call_all = |members: [usize; 3], line: &str| {
            assert_eq!(members.map(|i| group.call(i, line)), ["OK"; 3], "{line}");
        };
        call_all(SENTINELS, &format!("SENTINEL REMOVE {GROUP}"));
        call_all([0, 1, 2], &format!("TANIST RESTORE FROM 127.0.0.1 {port}"));
        call_all(SENTINELS, &format!("SENTINEL MONITOR {GROUP} 127.0.0.1 {port} 2"));
        call_all(SENTINELS, &format!("SENTINEL SET {GROUP} auth-pass {PASSWORD}"));
        group.await_election(NEW_HOST);
        group.await_primary(NEW_HOST, 4);
        group.await_value(&[0, 1, 2, NEW_HOST], "k", "saved");
    }
}

#[test]
fn file_that_was_cut_before_a_flush_is_restored() {
    let mut group = Group::new("cut", 3, SETTINGS[3]);
    group.start_sentinels();
    group.set(&[0, 1, 2], "k", "saved");
    assert_eq!(group.call(0, "FLUSHALL"), "OK");
    group.set(&[0, 1, 2], "later", "1");
    group.stop(0);
    group.cut_before(0, FLUSHALL);
    group.restore(0, None);
    group.await_value(&[0, 1, 2], "k", "saved");
    group.await_election(0);
    assert_eq!([0, 1, 2].map(|i| group.call(i, "DBSIZE")), ["1"; 3]);
}

#[test]
fn emptied_primary_does_not_copy_the_flush_back() {
    let mut group = Group::new("emptied", 2, "appendonly yes");
    group.set(&[0, 1], "k", "saved");
    assert_eq!(group.call(0, "FLUSHALL"), "OK");
    group.stop(0);
    group.cut_before(0, FLUSHALL);
    group.start(0);
    group.await_value(&[0, 1], "k", "saved");
}

/// Damage and its repair shorten a file as well.
#[test]
fn primary_copies_back_the_writes_that_its_file_has_lost() {
    let mut group = Group::new("shortened", 2, "appendonly yes");
    group.set(&[0, 1], "k", "flushed");
    assert_eq!(group.call(0, "FLUSHALL"), "OK");
    group.set(&[0, 1], "k", "acknowledged");
    group.stop(0);
    group.cut_before(0, FLUSHALL);
    group.start(0);
    group.await_primary(0, 2);
    assert_eq!([0, 1].map(|i| group.call(i, "GET k")), ["acknowledged"; 2]);

    // The node is empty, but not because of a flush.
    assert_eq!(group.call(0, "DEL k"), "1");
    group.stop(0);
    group.cut_before(0, "*2\r\n$3\r\nDEL\r\n");
    group.start(0);
    group.await_primary(0, 2);
    assert_eq!([0, 1].map(|i| group.call(i, "DBSIZE")), ["0"; 2]);
}

#[test]
fn backup_that_a_start_has_ignored_is_no_restore_when_the_append_only_file_is_lost() {
    let mut group = Group::new("ignored", 2, "appendonly yes\nsave \"\"");
    let backup = group.back_up(&[0, 1]);
    assert_eq!(group.call(0, "SAVE"), "OK");
    group.stop(0);
    fs::copy(backup, group.file(0, "dump.rdb")).unwrap();
    group.start(0);
    group.await_primary(0, 2);
    group.set(&[0, 1], "k", "latest");
    group.stop(0);
    fs::remove_dir_all(group.file(0, "appendonlydir")).unwrap();
    group.start(0);
    group.await_primary(0, 2);
    group.await_value(&[0, 1], "k", "latest");
}

#[test]
fn restore_names_the_group_whose_data_it_replaces() {
    let mut group = Group::new("restore-reach", 2, "appendonly no");
    group.start_sentinels();
    let backup = group.back_up(&[0, 1]);
    let state = |group: &Group| {
        let files = fs::read_dir(group.file(1, "")).unwrap().map(|file| file.unwrap().path());
        files.into_iter().find(|path| path.extension().is_some_and(|end| end == "state")).unwrap()
    };
    tanist_local::wait_until("the node has stored a sentinel", || {
        decode_state(&fs::read(state(&group)).unwrap())
            .is_ok_and(|state| !state.contacts.peers.sentinels().is_empty())
    });
    group.stop(1);
    let says = |backup, expected: &str| {
        let output = text(&group.run_restore(1, backup));
        assert!(output.contains(expected), "{output}");
    };
    says(Some(&backup), &format!("That group is {GROUP}, with the sentinels 127.0.0.1:"));
    fs::remove_file(state(&group)).unwrap();
    says(Some(&backup), "delete that replicaof line");
    fs::write(group.file(1, "appendonly.aof"), FLUSHALL).unwrap();
    says(None, "the append-only file is not restored");
}

#[test]
fn node_that_has_crashed_during_its_restore_starts_only_after_another_one() {
    let mut group = Group::new("unconfirmed", 3, SETTINGS[3]);
    group.start_sentinels();
    let backup = group.back_up(&[0, 1, 2]);
    let path = group.file(0, &format!("tanist-{}.state", group.port(0)));
    let state = || decode_state(&fs::read(&path).unwrap()).unwrap();
    tanist_local::wait_until("the node has stored a sentinel", || {
        !state().contacts.peers.sentinels().is_empty()
    });
    SENTINELS.into_iter().chain([1, 2, 0]).for_each(|i| group.kill(i));
    group.restore(0, Some(&backup));
    tanist_local::wait_until("the restore is stored", || state().restore.former_members.is_some());
    group.kill(0);
    group.spawn(0);
    group.await_log(0, "has ended during a restore");
    assert!(!group.members.wait_member(0).unwrap().success());
    // A second request that is withdrawn leaves the first restore as it was.
    assert!(group.run_restore(0, Some(&backup)).status.success());
    fs::remove_file(group.file(0, "dump.rdb")).unwrap();
    group.spawn(0);
    tanist_local::wait_until("the node has refused again", || {
        fs::read_to_string(group.file(0, "log")).unwrap().matches("has ended during a restore").count() == 2
    });
    assert!(!group.members.wait_member(0).unwrap().success());
    group.restore(0, Some(&backup));
    [1, 2].into_iter().chain(SENTINELS).for_each(|i| group.start(i));
    group.await_value(&[0, 1, 2], "k", "saved");
}

#[test]
fn mistakes_change_nothing() {
    let mut group = Group::new("mistakes", 1, "appendonly yes");
    let backup = group.back_up(&[0]);
    let refuses = |group: &Group, i, backup: Option<&Path>, why: &str| {
        let output = group.run_restore(i, backup);
        assert!(!output.status.success() && text(&output).contains(why), "{why}: {}", text(&output));
    };
    refuses(&group, 0, Some(&backup), "the node is running");
    group.stop(0);
    let (bytes, damaged) = (fs::read(&backup).unwrap(), group.dir.join("damaged.rdb"));
    fs::write(&damaged, &bytes[..bytes.len() - 5]).unwrap();
    refuses(&group, 0, Some(&damaged), "no complete snapshot");
    refuses(&group, 0, Some(Path::new("missing.rdb")), "cannot open missing.rdb");
    refuses(&group, 0, Some(&group.file(0, "appendonlydir")), "name no backup");
    fs::remove_file(group.file(1, "tanist.conf")).unwrap();
    refuses(&group, 1, Some(&backup), "cannot read");
    group.configure(1, "");
    refuses(&group, 1, None, "has no data files");
    // Database 9 with the key `k`, without a checksum.
    fs::write(&damaged, b"REDIS0009\xfe\x09\x00\x01k\x01v\xff\0\0\0\0\0\0\0\0").unwrap();
    group.configure(1, "databases 9");
    refuses(&group, 1, Some(&damaged), "needs `databases 10`");
    fs::write(group.file(1, "tanist-1.state"), "").unwrap();
    refuses(&group, 1, Some(&backup), "but none for port");
    fs::write(group.file(1, "tanist.conf"), format!("port {}\ndir ./\n", group.port(1))).unwrap();
    refuses(&group, 1, Some(&backup), "'dir' is relative");
    group.start(0);
    assert_eq!(group.call(0, "GET k"), "later");
}

#[test]
fn state_file_of_a_former_port_is_renamed_only_if_all_checks_pass() {
    let group = Group::new("former-port", 1, "");
    group.configure(NEW_HOST, "");
    let (former, own) = (
        group.file(NEW_HOST, "tanist-1.state"),
        group.file(NEW_HOST, &format!("tanist-{}.state", group.port(NEW_HOST))),
    );
    let mut state = PersistentState::fresh(&mut Rng::from_seed(1));
    state.process.ports = vec![1, group.port(NEW_HOST)];
    fs::write(&former, encode_state(&state)).unwrap();
    let refuses = |backup: Option<&Path>, why: &str| {
        let output = group.run_restore(NEW_HOST, backup);
        assert!(!output.status.success() && text(&output).contains(why), "{why}: {}", text(&output));
        assert!(former.exists() && !own.exists(), "{why}");
    };
    let backup = group.dir.join("backup.rdb");
    fs::write(&backup, "REDIS0011").unwrap();
    refuses(Some(&backup), "no complete snapshot");
    refuses(None, "has no data files");
    // A snapshot without keys and checksum.
    fs::write(&backup, b"REDIS0011\xff\0\0\0\0\0\0\0\0").unwrap();
    let output = group.run_restore(NEW_HOST, Some(&backup));
    assert!(output.status.success() && !former.exists(), "{}", text(&output));
    assert_eq!(decode_state(&fs::read(&own).unwrap()).unwrap().node, state.node);

    fs::rename(&own, &former).unwrap();
    let _listener = TcpListener::bind(("127.0.0.1", group.port(NEW_HOST))).unwrap();
    refuses(Some(&backup), "is in use");
}

#[test]
fn former_files_are_kept_and_not_loaded() {
    let mut group = Group::new("kept", 1, "appendonly yes");
    let backup = group.back_up(&[0]);
    group.stop(0);
    fs::write(group.file(0, "appendonly.aof"), "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3\r\nold\r\n").unwrap();
    fs::set_permissions(group.file(0, "dump.rdb"), fs::Permissions::from_mode(0o640)).unwrap();
    group.restore(0, Some(&backup));
    assert_eq!(group.call(0, "GET k"), "saved");
    for name in ["dump.rdb", "appendonlydir", "appendonly.aof"] {
        assert!(group.file(0, &format!("{name}.before-restore-1")).exists(), "{name}");
    }
    assert_eq!(fs::metadata(group.file(0, "dump.rdb")).unwrap().permissions().mode() & 0o777, 0o640);
}

/// The removed write was committed, so a vote could elect a node that lacks it.
#[test]
fn member_with_a_repaired_file_has_no_vote() {
    let mut group = Group::new("repaired", 3, "quorum-commit yes\nappendonly yes\nappendfsync always");
    let has = |file: &Path, text: &[u8]| fs::read(file).unwrap().windows(text.len()).position(|w| w == text);
    let state = |i| group.file(i, &format!("tanist-{}.state", group.port(i)));
    group
        .wait_until("members rely on their disks", || (0..3).all(|i| has(&state(i), b"\nsynced ").is_some()));
    group.set(&[0, 1, 2], "k", "precious");
    let find = |dir: PathBuf| {
        let mut files = fs::read_dir(dir).unwrap().map(|file| file.unwrap().path());
        files.find_map(|file| Some((has(&file, b"precious")?, file)))
    };
    group.wait_until("the write is in the files", || {
        (0..3).all(|i| find(group.file(i, "appendonlydir")).is_some())
    });
    (0..3).for_each(|i| group.kill(i));
    for i in [1, 2] {
        let (at, file) = find(group.file(i, "appendonlydir")).unwrap();
        File::options().write(true).open(file).unwrap().write_all_at(b"q", at as u64).unwrap();
    }
    let fixed =
        tanist().args(["check", "--fix", "--yes"]).arg(group.file(1, "appendonlydir")).output().unwrap();
    assert!(fixed.status.success(), "{}", text(&fixed));
    // The other one is cut by a tool that knows no state file, after the node has refused it.
    let refused = tanist().arg("server").arg(group.file(2, "tanist.conf")).output().unwrap();
    assert!(text(&refused).contains("wrong checksum"), "{}", text(&refused));
    group.cut_before(2, "*3\r\n$3\r\nSET\r\n$1\r\nk");
    for (i, vote) in [(1, "0"), (2, "0"), (0, "1")] {
        group.start(i);
        let status = tanist_client::fields(&group.connect(i).call(&["TANIST", "STATUS"]).unwrap());
        assert_eq!(status["voting"], vote, "{i}");
    }
}

#[test]
fn request_does_not_apply_to_other_files() {
    let mut group = Group::new("changed", 3, "quorum-commit yes\nappendonly yes");
    let backup = group.back_up(&[0, 1, 2]);
    for puts_back in [true, false] {
        group.stop(2);
        assert!(group.run_restore(2, Some(&backup)).status.success());
        fs::remove_file(group.file(2, "dump.rdb")).unwrap();
        if puts_back {
            fs::rename(group.file(2, "appendonlydir.before-restore-1"), group.file(2, "appendonlydir"))
                .unwrap();
        }
        group.set(&[0, 1], "k", &puts_back.to_string());
        group.start(2);
        group.await_value(&[0, 1, 2], "k", &puts_back.to_string());
    }
    group.stop(2);
    fs::remove_file(group.file(2, "appendonlydir/appendonly.aof.manifest")).unwrap();
    assert!(text(&group.run_restore(2, None)).contains("manifest"));
}

#[test]
fn files_of_another_server_in_the_directory_stay() {
    let mut group = Group::new("beside", 1, "appendonly yes");
    let backup = group.back_up(&[0]);
    group.stop(0);
    let other = group.file(0, "appendonlydir/other.aof.manifest");
    fs::write(&other, "").unwrap();
    group.restore(0, Some(&backup));
    assert_eq!((group.call(0, "GET k"), other.exists()), ("saved".into(), true));
}

#[test]
fn append_only_file_in_the_directory_of_the_node_is_replaced() {
    let mut group = Group::new("flat", 1, "appendonly yes\nappenddirname .");
    let backup = group.back_up(&[0]);
    group.stop(0);
    group.restore(0, Some(&backup));
    assert_eq!(group.call(0, "GET k"), "saved");
}

/// `redis-cli --rdb -` cannot cut the mark of a transfer off its output.
#[test]
fn backup_with_bytes_after_the_snapshot_is_restored() {
    let mut group = Group::new("streamed", 2, "appendonly yes");
    group.await_primary(0, 2);
    let backup = group.back_up(&[0, 1]);
    let snapshot = fs::read(&backup).unwrap();
    group.stop(0);
    fs::write(&backup, [&snapshot[..], b"*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"].concat()).unwrap();
    assert!(text(&group.run_restore(0, Some(&backup))).contains("is an append-only file"));
    fs::write(&backup, [snapshot, vec![b'5'; 40]].concat()).unwrap();
    group.restore(0, Some(&backup));
    group.await_value(&[0, 1], "k", "saved");
}

#[test]
fn running_node_is_detected_without_its_port() {
    let mut group = Group::new("no-port", 1, "enable-protected-configs yes");
    let backup = group.back_up(&[0]);
    let refuses = |group: &Group, more: &str| {
        group.configure(0, &format!("port 0\nunixsocket s\n{more}"));
        let output = group.run_restore(0, Some(&backup));
        assert!(!output.status.success() && text(&output).contains("is running"), "{}", text(&output));
    };
    refuses(&group, "");
    assert_eq!(group.call(0, "CONFIG SET dbfilename other.rdb"), "OK");
    refuses(&group, "dbfilename other.rdb");
    group.stop(0);
    // Other servers do not mark their snapshot file.
    let lock = Lock::acquire(&group.file(0, "appendonlydir.appendonly.aof.lock")).unwrap();
    refuses(&group, "");
    drop(lock);
    let _socket = UnixListener::bind(group.file(0, "s")).unwrap();
    refuses(&group, "");
}

#[test]
fn older_append_only_file_of_another_server_is_restored_and_given_to_the_owner() {
    let mut group = Group::new("foreign", 2, "appendonly yes");
    group.back_up(&[0, 1]);
    group.stop(0);
    let dir = group.file(0, "appendonlydir");
    fs::remove_dir_all(&dir).unwrap();
    fs::create_dir(&dir).unwrap();
    let (manifest, file) = (dir.join("appendonly.aof.manifest"), dir.join("appendonly.aof.1.incr.aof"));
    fs::write(&manifest, "file appendonly.aof.1.incr.aof seq 1 type i\n").unwrap();
    fs::write(&file, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3\r\nold\r\n").unwrap();
    File::open(&file).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    // Only root can give the directory to another user.
    _ = chown(group.file(0, ""), Some(1), None);
    assert!(group.run_restore(0, None).status.success());
    let owner = |path: PathBuf| fs::metadata(path).unwrap().uid();
    assert_eq!([dir, manifest, file].map(owner), [owner(group.file(0, "")); 3]);
    group.start(0);
    group.await_value(&[0, 1], "k", "old");
}
