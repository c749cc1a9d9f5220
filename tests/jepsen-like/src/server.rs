//! A single server process with a data directory.

use std::fs;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use tanist_local::disk::Disk;
use tanist_local::ports;
use tanist_local::process::{Process, Program, log_to};
use tanist_topology::Kind;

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

    /// Returns the address of the server.
    pub(crate) fn addr(&self) -> SocketAddr {
        ports::local(self.port)
    }

    /// Starts the server. With a disk, its system calls go through that.
    pub(crate) fn start(&self, disk: Option<&Arc<Disk>>) -> Result<Process> {
        fs::create_dir_all(self.data())?;
        let mut command = Program::given(self.program.as_ref()).command(Kind::Node, &self.prefix)?;
        command.args(["--bind", "127.0.0.1", "--port", &self.port.to_string(), "--dir"]).arg(self.data());
        for (name, value) in &self.directives {
            command.arg(format!("--{name}")).arg(value);
        }
        let Some(disk) = disk else { return Process::logged(&mut command, self.log()) };
        log_to(&mut command, &self.log())?;
        Ok(Process::adopt(disk.spawn(command).context("cannot start the server")?, self.log()))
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
