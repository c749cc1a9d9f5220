//! The destination of log lines.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// Standard output, or a file that is reopened after it was moved.
#[derive(Debug)]
pub(super) enum Output {
    Stdout,
    File { path: PathBuf, file: File, identity: (u64, u64) },
}

impl Output {
    /// Opens the file, or standard output without a path.
    pub(super) fn open(path: Option<PathBuf>) -> io::Result<Output> {
        let Some(path) = path else { return Ok(Output::Stdout) };
        let (file, identity) = open_file(&path)?;
        Ok(Output::File { path, file, identity })
    }

    /// Writes a line. Errors are ignored: there is no other place to report them.
    pub(super) fn write(&mut self, line: &str) {
        let _ = match self {
            Output::Stdout => io::stdout().write_all(line.as_bytes()),
            Output::File { path, file, identity } => {
                if identity_of(path) != Some(*identity)
                    && let Ok((reopened, new_identity)) = open_file(path)
                {
                    (*file, *identity) = (reopened, new_identity);
                }
                file.write_all(line.as_bytes())
            }
        };
    }
}

fn open_file(path: &Path) -> io::Result<(File, (u64, u64))> {
    let file = OpenOptions::new().append(true).create(true).mode(0o600).open(path)?;
    let metadata = file.metadata()?;
    Ok((file, (metadata.dev(), metadata.ino())))
}

fn identity_of(path: &Path) -> Option<(u64, u64)> {
    std::fs::metadata(path).ok().map(|m| (m.dev(), m.ino()))
}
