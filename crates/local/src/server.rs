//! A single node or sentinel, of Tanist or another program, with a local port and a temporary directory.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use tanist_client::Client;

use crate::process::Process;
use crate::{Directory, TIMEOUT, ports, within};

/// A running node or sentinel. It is killed when this is dropped.
#[derive(Debug)]
pub struct Server {
    /// Its process.
    pub process: Process,
    /// Its address.
    pub addr: SocketAddr,
    /// Has its output in the file `log`.
    pub dir: Directory,
    command: Command,
}

impl Server {
    /// Starts a command that will listen on this port, and does not wait for that.
    pub fn spawn(mut command: Command, port: u16, dir: Directory) -> Result<Server> {
        let process = Process::logged(&mut command, dir.join("log"))?;
        Ok(Server { process, addr: ports::local(port), dir, command })
    }

    /// Like [`Server::spawn`], and waits until the server has loaded its data.
    pub fn start(command: Command, port: u16, dir: Directory) -> Result<Server> {
        let mut server = Server::spawn(command, port, dir)?;
        server.process.wait_ready(server.addr, TIMEOUT)?;
        Ok(server)
    }

    /// Starts a node that saves no snapshots by itself and serves replicas without a delay. `args` can override that.
    pub fn node(mut command: Command, port: u16, dir: Directory, args: &[&str]) -> Result<Server> {
        command.args(["--bind", "127.0.0.1", "--port", &port.to_string(), "--save", ""]);
        command.args(["--repl-diskless-sync-delay", "0", "--dir"]).arg(&*dir).args(args);
        Server::start(command, port, dir)
    }

    /// Kills the process if it runs, starts it again in the same directory, and waits until it has loaded its data.
    pub fn restart(&mut self, limit: Duration) -> Result<()> {
        self.process.kill();
        self.process = Process::logged(&mut self.command, self.dir.join("log"))?;
        self.process.wait_ready(self.addr, limit).map(drop)
    }

    /// Runs another program, with the same arguments, from the next restart on.
    pub fn replace_program(&mut self, program: &Path) {
        let before = std::mem::replace(&mut self.command, Command::new(program));
        self.command.args(before.get_args());
    }

    /// Opens a connection.
    pub fn connect(&self) -> Result<Client> {
        Client::connect(self.addr, TIMEOUT).with_context(|| format!("cannot connect to {}", self.addr))
    }

    /// Sends the words of a line on a new connection. Returns the reply as text, also if it is an error.
    pub fn call(&self, line: &str) -> Result<String> {
        Ok(self.connect()?.call_line(line)?)
    }

    /// Like [`Server::call`], but an error reply is an `Err`.
    pub fn request(&self, line: &str) -> Result<String> {
        self.connect()?.request_line(line).with_context(|| line.to_owned())
    }

    /// Returns a field of `INFO <section>`.
    pub fn info(&self, section: &str, field: &str) -> Result<String> {
        self.connect()?.info(section)?.remove(field).with_context(|| format!("INFO {section} has no {field}"))
    }

    /// Makes it a replica, and waits until its link is up.
    pub fn follow(&self, primary: &Server) -> Result<()> {
        self.request(&format!("REPLICAOF 127.0.0.1 {}", primary.addr.port()))?;
        self.wait_for_link()
    }

    /// Waits until a replica has completed its sync.
    pub fn wait_for_link(&self) -> Result<()> {
        // A full sync of a benchmark has millions of keys.
        within(2 * TIMEOUT, "the replica has a link", || {
            Ok(self.info("replication", "master_link_status")? == "up")
        })
        .with_context(|| format!("the end of the log of {}:\n{}", self.addr, self.process.log_tail()))
    }
}
