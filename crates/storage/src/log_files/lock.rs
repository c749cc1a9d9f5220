//! Keeps two servers from using one append-only file: each would append to the other's files, and delete them.
//!
//! A server locks a file beside the directory before it first changes anything in there.

use std::io;
use std::path::PathBuf;
use tanist_durable::FileSystem;
use tanist_node::Location;

/// The lock of an append-only file, held until another one is used.
pub(super) struct FileLock<F: FileSystem>(Option<(PathBuf, F::Lock)>);

impl<F: FileSystem> FileLock<F> {
    pub(super) fn none() -> Self {
        FileLock(None)
    }

    /// Locks the append-only file at `location`, unless this process has it already.
    ///
    /// # Errors
    /// If another process has it. A lock that cannot be created, as on a full disk, does not stop the node.
    pub(super) fn take(&mut self, fs: &F, location: &Location) -> io::Result<()> {
        if self.0.as_ref().is_some_and(|(manifest, _)| *manifest == location.manifest) {
            return Ok(());
        }
        match fs.lock(&location.lock_path()) {
            Ok(lock) => self.0 = Some((location.manifest.clone(), lock)),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                return Err(io::Error::other("another server uses it; give each server its own 'dir'"));
            }
            Err(_) => {}
        }
        Ok(())
    }
}
