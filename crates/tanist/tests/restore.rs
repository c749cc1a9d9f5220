//! Tests `tanist restore` with real processes, as `docs/operate/backups.md` describes it.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output};
use std::time::Duration;

use tanist::client::{self, Client};
use tanist::cluster::{Identity, Signal, ports};

const PASSWORD: &str = "secret";
const GROUP: &str = "orders";
/// Nodes are the members 0 to 3, of which the last is on a new host. The sentinels follow.
const NEW_HOST: usize = 3;
const SENTINELS: [usize; 3] = [4, 5, 6];

fn tanist() -> Command {
    Command::new(env!("CARGO_BIN_EXE_tanist"))
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// The processes of one test, each with a directory. Ends them when dropped.
struct Group {
    dir: PathBuf,
    first_port: u16,
    /// The configuration of all nodes.
    directives: String,
    processes: [Option<Child>; 7],
}

impl Group {
    /// Starts a primary and its replicas, and waits until they are in sync.
    fn new(name: &str, nodes: usize, directives: &str) -> Group {
        let dir =
            Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("restore-{name}-{}", std::process::id()));
        let _ = fs::remove_dir_all(&dir);
        let directives = format!(
            "requirepass {PASSWORD}\nmasterauth {PASSWORD}\nrepl-diskless-sync-delay 0\n{directives}\n"
        );
        let first_port = ports::free_block(7).unwrap();
        let mut group = Group { dir, first_port, directives, processes: Default::default() };
        for i in 0..nodes {
            let primary = if i > 0 { format!("replicaof 127.0.0.1 {first_port}") } else { String::new() };
            group.configure(i, &format!("{}{primary}", group.directives));
            group.start(i);
        }
        if group.commits_by_quorum() {
            assert_eq!(group.call(0, "CONFIG SET quorum-commit yes"), "OK");
        }
        group.await_primary(0, nodes);
        group
    }

    fn commits_by_quorum(&self) -> bool {
        self.directives.contains("quorum-commit yes")
    }

    fn port(&self, i: usize) -> u16 {
        self.first_port + i as u16
    }

    /// Returns the path of a member's file.
    fn file(&self, i: usize, name: &str) -> PathBuf {
        self.dir.join(i.to_string()).join(name)
    }

    fn configure(&self, i: usize, lines: &str) {
        let dir = self.file(i, "");
        fs::create_dir_all(&dir).unwrap();
        let text = format!("bind 127.0.0.1\nport {}\ndir {dir:?}\n{lines}\n", self.port(i));
        fs::write(self.file(i, "tanist.conf"), text).unwrap();
    }

    fn start(&mut self, i: usize) {
        let log = File::options().create(true).append(true).open(self.file(i, "log")).unwrap();
        let mut command = tanist();
        command.arg(if SENTINELS.contains(&i) { "sentinel" } else { "server" });
        command.arg(self.file(i, "tanist.conf")).stdout(log.try_clone().unwrap()).stderr(log);
        self.processes[i] = Some(command.spawn().unwrap());
        self.wait_until("the start", || {
            let info = self.call(i, "INFO");
            info.contains("process_id:") && !info.contains("\nloading:1")
        });
    }

    fn stop(&mut self, i: usize) {
        let mut process = self.processes[i].take().unwrap();
        assert!(Identity::of(process.id() as i32).unwrap().signal(Signal::TERM));
        assert!(process.wait().unwrap().success());
    }

    /// Starts the sentinels, and waits until they know all members.
    fn start_sentinels(&mut self) {
        for i in SENTINELS {
            let lines = format!(
                "sentinel monitor {GROUP} 127.0.0.1 {} 2\nsentinel auth-pass {GROUP} {PASSWORD}\n\
                 sentinel down-after-milliseconds {GROUP} 2000",
                self.first_port
            );
            self.configure(i, &lines);
            self.start(i);
        }
        self.await_election(0);
    }

    /// Sends a command. Returns the reply as text, or the error.
    fn call(&self, i: usize, line: &str) -> String {
        let words: Vec<&str> = line.split(' ').collect();
        let client = Client::login(ports::local(self.port(i)), Duration::from_secs(60), Some(PASSWORD));
        match client.and_then(|mut client| client.call(&words)) {
            Ok(reply) => client::text(&reply).unwrap_or_else(|| format!("{reply:?}")),
            Err(error) => error.to_string(),
        }
    }

    fn wait_until(&self, what: &str, mut condition: impl FnMut() -> bool) {
        for _ in 0..1200 {
            if condition() {
                return;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        panic!("never: {what}; the logs are in {}", self.dir.display());
    }

    /// Waits until `i` is the primary of that many nodes, all of which are members if the group uses quorum commit.
    fn await_primary(&self, i: usize, nodes: usize) {
        self.wait_until("a complete group", || {
            let info = self.call(i, "INFO");
            info.contains("tanist_role:primary")
                && info.matches("state=online,offset=").count() == nodes - 1
                && (!self.commits_by_quorum() || info.contains(&format!("tanist_quorum_members:{nodes}")))
        });
    }

    /// Waits until all sentinels and nodes agree on this primary.
    fn await_election(&self, i: usize) {
        let sentinel = format!("127.0.0.1:{}", self.port(SENTINELS[0]));
        let agreed = format!("all members agree: the primary is 127.0.0.1:{}\n", self.port(i));
        self.wait_until("the election", || {
            let mut status = tanist();
            status.args(["status", "--sentinel", &sentinel]).env("REDISCLI_AUTH", PASSWORD);
            let checks = SENTINELS.map(|i| self.call(i, &format!("SENTINEL CKQUORUM {GROUP}")));
            checks.iter().all(|check| check.starts_with("OK 3"))
                && text(&status.output().unwrap()).ends_with(&agreed)
        });
    }

    fn await_value(&self, nodes: &[usize], key: &str, value: &str) {
        let has_it = |&i: &usize| self.call(i, &format!("GET {key}")) == value;
        self.wait_until(&format!("{key} = {value}"), || nodes.iter().all(has_it));
    }

    /// Sets a key on the first of these nodes, and waits until all have it.
    fn set(&self, nodes: &[usize], key: &str, value: &str) {
        assert_eq!(self.call(nodes[0], &format!("SET {key} {value}")), "OK");
        self.await_value(nodes, key, value);
    }

    /// Takes a backup on the first of these nodes in which `k` is `saved`, and then changes that key.
    fn back_up(&self, nodes: &[usize]) -> PathBuf {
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
    fn restore(&mut self, i: usize, backup: Option<&Path>) {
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

impl Drop for Group {
    fn drop(&mut self) {
        for process in self.processes.iter_mut().flatten() {
            let _ = process.kill();
            let _ = process.wait();
        }
        if !std::thread::panicking() {
            let _ = fs::remove_dir_all(&self.dir);
        }
    }
}

const SETTINGS: [&str; 4] =
    ["appendonly no", "appendonly yes", "quorum-commit yes", "quorum-commit yes\nappendonly yes"];
const FLUSHALL: &str = "*1\r\n$8\r\nFLUSHALL\r\n";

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
    refuses(&group, 1, Some(&backup), "cannot read");
    group.configure(1, "");
    refuses(&group, 1, None, "has no data files");
    fs::write(group.file(1, "tanist-1.state"), "").unwrap();
    refuses(&group, 1, Some(&backup), "but none for port");
    fs::write(group.file(1, "tanist.conf"), format!("port {}\ndir ./\n", group.port(1))).unwrap();
    refuses(&group, 1, Some(&backup), "'dir' is relative");
    group.start(0);
    assert_eq!(group.call(0, "GET k"), "later");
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
