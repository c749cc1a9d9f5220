//! A file system of a few megabytes, which can really be full.
//!
//! It is mounted in a mount namespace of its own, so that no root is needed. A process in it keeps it alive while the
//! server restarts.

use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use tanist_local::process::Process;

/// A mounted file system. It disappears when this is dropped.
#[derive(Debug)]
pub(crate) struct SmallDisk {
    keeper: Process,
    /// The server's data directory, as seen from outside.
    pub(super) data: PathBuf,
}

impl SmallDisk {
    /// Mounts a file system at the data directory of a server in `dir`.
    pub(crate) fn mount(dir: &Path) -> Result<SmallDisk> {
        let data = dir.join("data");
        fs::create_dir_all(&data)?;
        let data = data.canonicalize()?;
        let script = "mount -t tmpfs -o size=8m,mode=755 small \"$0\" && echo mounted && exec sleep 3600";
        let mut command = Command::new("unshare");
        command.args(["--user", "--map-root-user", "--mount", "sh", "-c", script]).arg(&data);
        let mut keeper = Process::spawn(command.stdout(Stdio::piped()))?;
        ensure!(
            keeper.lines().next().as_deref() == Some("mounted"),
            "cannot mount a small file system in a user namespace"
        );
        let data = Path::new(&format!("/proc/{}/root", keeper.pid())).join(data.strip_prefix("/")?);
        Ok(SmallDisk { keeper, data })
    }

    /// Returns the words before a command that runs it with this file system.
    pub(crate) fn enter(&self) -> Vec<String> {
        let target = format!("--target={}", self.keeper.pid());
        ["nsenter", &target, "--user", "--mount", "--preserve-credentials"].map(str::to_owned).to_vec()
    }

    /// Writes a file that takes all free space.
    pub(crate) fn fill(&self) -> Result<()> {
        let mut file = File::create(self.data.join("filler"))?;
        for size in [64 << 10, 1 << 10, 1] {
            let chunk = vec![0; size];
            loop {
                match file.write(&chunk) {
                    Ok(_) => {}
                    Err(error) if error.kind() == ErrorKind::StorageFull => break,
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(())
    }

    /// Removes that file.
    pub(crate) fn free(&self) -> Result<()> {
        Ok(fs::remove_file(self.data.join("filler"))?)
    }
}
