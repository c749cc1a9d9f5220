//! Starts programs, waits for them, and ends them. Every member of a group and every server of a test is started here.

mod identity;
mod usage;

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tanist_client::{Client, Value};
use tanist_topology::Kind;

use crate::{TIMEOUT, within};
pub use identity::Identity;
pub use rustix::process::Signal;

/// The program that a member runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Program {
    /// This binary, under another name.
    Own,
    /// Another server with the same command line, for comparison.
    Path(PathBuf),
}

impl Program {
    /// Returns the program of an option such as `--server-bin`. Makes relative paths absolute, since members run in their
    /// own directories.
    pub fn given(path: Option<&PathBuf>) -> Program {
        path.map_or(Program::Own, |p| match p.components().count() {
            1 if !p.is_absolute() => Program::Path(p.clone()),
            _ => Program::Path(std::path::absolute(p).unwrap_or_else(|_| p.clone())),
        })
    }

    /// Returns the command that starts a node or a sentinel, without arguments. `wrapper` has the words before the
    /// program: another one that starts it.
    pub fn command(&self, kind: Kind, wrapper: &[String]) -> Result<Command> {
        let role = if kind == Kind::Node { "server" } else { "sentinel" };
        let (path, role) = match self {
            Program::Own => (std::env::current_exe().context("cannot find this program's file")?, Some(role)),
            Program::Path(path) => (path.clone(), None),
        };
        let mut command = Command::new(wrapper.first().map_or(path.as_path(), Path::new));
        match (wrapper, role) {
            ([_, words @ ..], _) => _ = command.args(words).arg(path).args(role),
            ([], Some(role)) => _ = command.arg0(format!("tanist-{role}")),
            ([], None) => {}
        }
        Ok(command)
    }
}

/// Lock held while a group is created, and while a process is started and recorded. A thread that stops all members
/// holds it too, so that no unrecorded process is left over.
pub fn lock_starts() -> MutexGuard<'static, ()> {
    static STARTS: Mutex<()> = Mutex::new(());
    STARTS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Appends the output of a command to a file, and closes its input.
pub fn log_to<'c>(command: &'c mut Command, log: &Path) -> io::Result<&'c mut Command> {
    let log = File::options().create(true).append(true).open(log)?;
    Ok(command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log))
}

/// Returns the last lines of a log, indented, to show why a process failed.
pub fn log_tail(log: &Path, lines: usize) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let all: Vec<&str> = text.lines().filter(|l| !l.trim().is_empty()).collect();
    all[all.len().saturating_sub(lines)..].iter().map(|l| format!("    {l}\n")).collect()
}

/// A child process. It is killed when this is dropped.
#[derive(Debug)]
pub struct Process {
    child: Child,
    /// The file with its output; empty if there is none.
    log: PathBuf,
}

impl Process {
    /// Starts a command with the input and output that it has.
    pub fn spawn(command: &mut Command) -> Result<Process> {
        let child = command.spawn().with_context(|| format!("cannot start {:?}", command.get_program()))?;
        Ok(Process::adopt(child, PathBuf::new()))
    }

    /// Starts a command whose output is appended to a file.
    pub fn logged(command: &mut Command, log: PathBuf) -> Result<Process> {
        let mut process = Process::spawn(log_to(command, &log)?)?;
        process.log = log;
        Ok(process)
    }

    /// Takes over a process that was started in another way.
    pub fn adopt(child: Child, log: PathBuf) -> Process {
        Process { child, log }
    }

    /// Returns the process id.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal. Returns whether the process was still running.
    pub fn signal(&self, signal: Signal) -> bool {
        Identity::of(self.pid() as i32).is_some_and(|process| process.signal(signal))
    }

    /// Kills the process, unless it has ended already.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Returns the exit status if the process has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Waits until the process ends by itself.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        within(TIMEOUT, "the process has ended", || Ok(self.ended().is_some()))?;
        Ok(self.child.wait()?)
    }

    /// Waits until a node or sentinel replies at this address and has loaded its data. Returns a connection.
    pub fn wait_ready(&mut self, addr: SocketAddr, limit: Duration) -> Result<Client> {
        let is_ready = || -> Result<bool> {
            Ok(match Client::connect(addr, limit)?.call(&["PING"])? {
                Value::Error(error) => error.starts_with(b"NOAUTH") || error.starts_with(b"MASTERDOWN"),
                _ => true,
            })
        };
        let waited = within(limit, "the server is ready", || Ok(self.ended().is_some() || is_ready()?));
        if let Some(status) = self.ended() {
            bail!("the server did not start ({status}):\n{}", self.log_tail());
        }
        waited.with_context(|| format!("the end of the log:\n{}", self.log_tail()))?;
        Ok(Client::connect(addr, TIMEOUT)?)
    }

    /// Returns the lines of its standard output, which must be a pipe, as they arrive.
    pub fn lines(&mut self) -> impl Iterator<Item = String> + use<> {
        self.child.stdout.take().into_iter().flat_map(|out| BufReader::new(out).lines().map_while(Result::ok))
    }

    /// Returns the whole log.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// Returns the last lines of the log.
    pub fn log_tail(&self) -> String {
        log_tail(&self.log, 6)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}
