//! Runs the `tanist` command, and groups that `tanist up` starts.

#![allow(dead_code, reason = "each test program uses a part")]

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;
use tanist_client::Client;
use tanist_local::{Directory, TIMEOUT, ports};
use tanist_topology::TlsFiles;

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_tanist");
/// Options of `tanist up` for the smallest group.
pub(crate) const SINGLE: [&str; 4] = ["--nodes", "1", "--sentinels", "1"];

pub(crate) fn command() -> Command {
    Command::new(PROGRAM)
}

pub(crate) fn tanist(args: &[&str]) -> Output {
    command().args(args).output().unwrap()
}

/// Returns all that a command has printed.
pub(crate) fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Checks that a command has succeeded and printed this text.
#[track_caller]
pub(crate) fn succeeds(output: Output, expected: &str) {
    assert!(output.status.success() && text(&output).contains(expected), "{expected:?}: {}", text(&output));
}

/// Checks that a command has failed and printed this text.
#[track_caller]
pub(crate) fn fails(output: Output, expected: &str) {
    assert!(!output.status.success() && text(&output).contains(expected), "{expected:?}: {}", text(&output));
}

/// Checks that a command has succeeded. Returns its report.
#[track_caller]
pub(crate) fn json_of(output: Output) -> Value {
    assert!(output.status.success(), "{}", text(&output));
    serde_json::from_slice(&output.stdout).unwrap()
}

pub(crate) fn directory(name: &str) -> Directory {
    Directory::new(name).unwrap()
}

/// Creates an authority, and a certificate that is for none of the hosts.
pub(crate) fn certificates(dir: &Path) -> TlsFiles {
    tanist_local::certificates::create(dir, "test", vec!["node.example".to_owned()]).unwrap()
}

pub(crate) fn connect(port: u16) -> Client {
    Client::connect(ports::local(port), TIMEOUT).unwrap()
}

/// Sends a command on a new connection. Returns the reply as text, or the error.
pub(crate) fn call(port: u16, line: &str) -> String {
    let reply = Client::connect(ports::local(port), TIMEOUT).and_then(|mut client| client.call_line(line));
    reply.unwrap_or_else(|error| error.to_string())
}

/// Returns a topology file with two shards of two nodes, on eight ports from `first` on. Their bus uses four of these, because
/// the usual ones may be those of clients.
pub(crate) fn cluster_topology(first: u16) -> String {
    let node = |port| {
        format!("node localhost {port}\nmember-directive localhost {port} cluster-port {}\n", port + 4)
    };
    format!("shards 2\n{}", String::from_iter((first..first + 4).map(node)))
}

/// The directory and the ports of a group of `tanist up`. Stops the group when dropped.
pub(crate) struct GroupDir {
    /// It does not exist at first.
    pub(crate) path: PathBuf,
    /// That of the first node.
    pub(crate) port: u16,
    /// That of the first sentinel.
    pub(crate) sentinel_port: u16,
    pub(crate) parent: Directory,
}

impl GroupDir {
    /// Reserves ports for up to five nodes and five sentinels.
    pub(crate) fn new(name: &str) -> GroupDir {
        let (parent, port) = (directory("group"), ports::free_block(10).unwrap());
        GroupDir { path: parent.join(name), port, sentinel_port: port + 5, parent }
    }

    /// Starts a group with these options of `tanist up`.
    pub(crate) fn started(name: &str, options: &[&str]) -> GroupDir {
        let dir = GroupDir::new(name);
        succeeds(dir.up(options), "ready");
        dir
    }

    /// Starts the cluster of [`cluster_topology`] with these options of `tanist up`.
    pub(crate) fn cluster(name: &str, options: &[&str]) -> GroupDir {
        let dir = GroupDir::new(name);
        let file = dir.parent.join("topology");
        std::fs::write(&file, cluster_topology(dir.port)).unwrap();
        succeeds(
            dir.run(&[&["up", "--detach", "--topology", file.to_str().unwrap()], options].concat()),
            "ready",
        );
        dir
    }

    /// Returns another directory for a group with the same ports.
    pub(crate) fn rival(&self, name: &str) -> GroupDir {
        let parent = self.parent.clone();
        GroupDir { path: parent.join(name), parent, ..*self }
    }

    pub(crate) fn arg(&self) -> &str {
        self.path.to_str().unwrap()
    }

    /// Returns a command for this group.
    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = command();
        command.args(args).arg("--dir").arg(&self.path);
        command
    }

    pub(crate) fn run(&self, args: &[&str]) -> Output {
        self.command(args).output().unwrap()
    }

    /// Returns `tanist up` with the ports of this group.
    pub(crate) fn up_command(&self, options: &[&str]) -> Command {
        let [port, sentinel_port] = [self.port, self.sentinel_port].map(|port| port.to_string());
        self.command(&[&["up", "--port", &port, "--sentinel-port", &sentinel_port], options].concat())
    }

    pub(crate) fn up(&self, options: &[&str]) -> Output {
        self.up_command(options).arg("--detach").output().unwrap()
    }

    pub(crate) fn down(&self) {
        succeeds(self.run(&["down"]), "");
    }

    pub(crate) fn status(&self) -> Value {
        serde_json::from_slice(&self.run(&["status", "--json"]).stdout).unwrap()
    }
}

impl Drop for GroupDir {
    fn drop(&mut self) {
        self.run(&["down", "--force"]);
    }
}
