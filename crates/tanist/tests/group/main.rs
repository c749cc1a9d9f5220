//! Tests of a group of real processes with a password and a name of its own.

mod edits;
mod held_output;
mod restarts;
mod restore;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output};
use std::time::Duration;

use tanist_admin::client::{self, Client};
use tanist_lab::ports;
use tanist_lab::process::{Identity, Signal};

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
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("group-{name}-{}", std::process::id()));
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

    fn spawn(&mut self, i: usize) {
        let log = File::options().create(true).append(true).open(self.file(i, "log")).unwrap();
        let mut command = tanist();
        command.arg(if SENTINELS.contains(&i) { "sentinel" } else { "server" });
        command.arg(self.file(i, "tanist.conf")).stdout(log.try_clone().unwrap()).stderr(log);
        self.processes[i] = Some(command.spawn().unwrap());
    }

    /// Starts a member, and waits until it has loaded its data.
    fn start(&mut self, i: usize) {
        self.spawn(i);
        self.wait_until("the start", || {
            let info = self.call(i, "INFO");
            info.contains("process_id:") && !info.contains("\nloading:1")
        });
    }

    fn stop(&mut self, i: usize) {
        self.signal(i, Signal::TERM);
        assert!(self.processes[i].take().unwrap().wait().unwrap().success());
    }

    fn kill(&mut self, i: usize) {
        self.signal(i, Signal::KILL);
        self.processes[i].take().unwrap().wait().unwrap();
    }

    fn await_log(&self, i: usize, part: &str) {
        self.wait_until(part, || fs::read_to_string(self.file(i, "log")).unwrap().contains(part));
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

    fn connect(&self, i: usize) -> Client {
        Client::login(ports::local(self.port(i)), Duration::from_secs(60), Some(PASSWORD)).unwrap()
    }

    fn signal(&self, i: usize, signal: Signal) {
        let process = self.processes[i].as_ref().unwrap();
        assert!(Identity::of(process.id() as i32).unwrap().signal(signal));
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
