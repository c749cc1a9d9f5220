//! File locks between processes.

use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// An exclusive lock, held until it is dropped or the process ends.
#[derive(Debug)]
pub struct Lock {
    _file: File,
}

impl Lock {
    /// Locks the file or directory at `path`. Creates the file if it does not exist; never replaces it.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if another process holds the lock, or errors of the file system.
    pub fn acquire(path: &Path) -> io::Result<Lock> {
        let file = if path.is_dir() { File::open(path)? } else { open(path)? };
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Lock { _file: file }),
            // The file system has no locks, or none for read-only files. Continue without the protection.
            Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::NOLCK | Errno::BADF) => Ok(Lock { _file: file }),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns whether the file at `path` is locked. Creates no file.
    #[must_use]
    pub fn is_held(path: &Path) -> bool {
        File::open(path)
            .is_ok_and(|file| flock(file, FlockOperation::NonBlockingLockShared) == Err(Errno::WOULDBLOCK))
    }
}

fn open(path: &Path) -> io::Result<File> {
    let created = OpenOptions::new().write(true).create(true).truncate(false).mode(0o644).open(path);
    // A file of another user can be locked too.
    created.or_else(
        |error| if crate::is_denied(&error) { File::open(path).map_err(|_| error) } else { Err(error) },
    )
}
