//! A single server process with a data directory.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_admin::client::{Client, Value};

use crate::disk::Disk;

/// Time limit for the start, with all data loaded, and for a clean shutdown.
const PATIENCE: Duration = Duration::from_secs(60);

/// How to start a server.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    /// The program; `None` for Tanist.
    pub(crate) program: Option<PathBuf>,
    pub(crate) port: u16,
    /// Contains the server's directory `data` and its `log`.
    pub(crate) dir: PathBuf,
    /// Names and values.
    pub(crate) directives: Vec<(String, String)>,
    /// Words before the program: another one that starts it.
    pub(crate) prefix: Vec<String>,
}

impl Setup {
    /// Returns the server's working directory.
    pub(crate) fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// Returns the path of the server's log.
    pub(crate) fn log(&self) -> PathBuf {
        self.dir.join("log")
    }

    /// Returns the command that starts the server.
    pub(crate) fn command(&self) -> Result<Command> {
        fs::create_dir_all(self.data())?;
        let log = File::options().create(true).append(true).open(self.log())?;
        let mut words: Vec<OsString> = self.prefix.iter().map(Into::into).collect();
        match &self.program {
            Some(path) => words.push(path.into()),
            None => {
                let own = std::env::current_exe().context("cannot find this program's file")?;
                words.extend([own.into(), "server".into()]);
            }
        }
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        command.args(["--bind", "127.0.0.1", "--port", &self.port.to_string()]);
        command.arg("--dir").arg(self.data());
        for (name, value) in &self.directives {
            command.arg(format!("--{name}")).arg(value);
        }
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        Ok(command)
    }

    /// Starts the server. With a disk, its system calls go through that.
    pub(crate) fn start(&self, disk: Option<&Arc<Disk>>) -> Result<Server> {
        let command = self.command()?;
        let child = match disk {
            Some(disk) => disk.spawn(command),
            None => { command }.spawn(),
        };
        let child = child.with_context(|| format!("cannot start {}", self.name()))?;
        Ok(Server { child, addr: SocketAddr::from((Ipv4Addr::LOCALHOST, self.port)), log: self.log() })
    }

    fn name(&self) -> String {
        self.program.as_deref().unwrap_or(Path::new("Tanist")).display().to_string()
    }
}

/// A running server. It is killed when this is dropped.
#[derive(Debug)]
pub(crate) struct Server {
    child: Child,
    pub(crate) addr: SocketAddr,
    log: PathBuf,
}

impl Server {
    /// Waits until all data is loaded. Returns a connection.
    pub(crate) fn wait_ready(&mut self) -> Result<Client> {
        let start = Instant::now();
        loop {
            if let Some(status) = self.child.try_wait()? {
                bail!("the server did not start ({status}): {}", self.last_log_lines());
            }
            if let Ok(mut client) = Client::connect(self.addr, PATIENCE)
                && matches!(client.call(&["PING"]), Ok(Value::Simple(_)))
            {
                return Ok(client);
            }
            if start.elapsed() > PATIENCE {
                bail!("the server was not ready after {PATIENCE:?}: {}", self.last_log_lines());
            }
            sleep(Duration::from_millis(1));
        }
    }

    /// Kills the server with SIGKILL.
    pub(crate) fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Returns the exit status if the server has ended.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Waits for the end of the server by itself.
    pub(crate) fn wait_ended(&mut self) -> Result<ExitStatus> {
        let start = Instant::now();
        while start.elapsed() < PATIENCE {
            if let Some(status) = self.ended() {
                return Ok(status);
            }
            sleep(Duration::from_millis(1));
        }
        bail!("the server was still running {PATIENCE:?} after its shutdown")
    }

    /// Returns the last lines of the log.
    pub(crate) fn last_log_lines(&self) -> String {
        let bytes = fs::read(&self.log).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<&str> = text.lines().filter(|l| !l.trim().is_empty()).collect();
        lines[lines.len().saturating_sub(4)..].join("\n    ")
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Copies a directory with all that is in it. Files may disappear meanwhile: a forked process outlives its server.
pub(crate) fn copy_dir(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_dir(&entry.path(), &target)?;
        } else if let Err(error) = fs::copy(entry.path(), target)
            && error.kind() != ErrorKind::NotFound
        {
            return Err(error.into());
        }
    }
    Ok(())
}
