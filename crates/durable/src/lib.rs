//! Crash-safe files: written to a temporary file, synced and renamed; then the directory is synced.
//!
//! After [`write()`] has returned, readers find the new contents even after a crash; before that, the old ones.
//! Callers add checksums against corruption of the disk.
//!
//! A replaced file keeps its owner, permissions and symbolic links (`atomic_file`). If it cannot be replaced by
//! renaming, the file itself is written (`in_place`).
//!
//! This code works on any [`FileSystem`], so the simulator runs it too. The functions of this file use the real one.

#![forbid(unsafe_code)]

mod atomic_file;
mod file_system;
mod in_place;
mod lock;
mod os;
mod unnamed;
mod whole_file;

pub use atomic_file::{AtomicFile, temporary_beside};
pub use file_system::{FileSystem, Kind, Metadata, Mode, directory_of, if_found, run_blocking};
pub use lock::Lock;
pub use os::Os;
pub use unnamed::Unnamed;
pub use whole_file::{read_whole, replace};

use rustix::io::Errno;
use std::io;
use std::path::Path;
use tanist_text::plain::plain;

/// Replaces the contents of the file at `path`. They are durable when it returns `Ok`. Only its owner can read a new file.
///
/// # Errors
/// Errors of the file system. The old contents are unchanged, and no temporary file is left.
pub fn write(path: &Path, contents: &[u8]) -> io::Result<()> {
    run_blocking(replace(&Os, path, |_| contents))
}

/// Whether this process has no write permission. Unlike a full or faulty disk, this does not change by
/// itself.
#[must_use]
pub fn is_denied(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem)
}

fn is_one_of(error: &io::Error, codes: &[Errno]) -> bool {
    error.raw_os_error().is_some_and(|code| codes.iter().any(|errno| errno.raw_os_error() == code))
}

/// Returns the system's text for an error, without its number.
#[must_use]
pub fn describe(error: &io::Error) -> String {
    let text = error.to_string();
    match text.find(" (os error") {
        Some(end) => text[..end].to_owned(),
        None => text,
    }
}

/// Reads the file at `path`; `None` if it does not exist.
///
/// # Errors
/// [`io::ErrorKind::FileTooLarge`] if it has more than `max` bytes, or errors of the file system.
pub fn read(path: &Path, max: u64) -> io::Result<Option<Vec<u8>>> {
    run_blocking(read_whole(&Os, path, max))
}

/// Reads the file at `path`, which must exist.
///
/// # Errors
/// Errors of the file system.
pub fn read_existing(path: &Path) -> io::Result<Vec<u8>> {
    Ok(in_place::recovered(std::fs::read(path)?))
}

/// Like [`read_existing`], for text files that users may have saved with a byte-order mark.
///
/// # Errors
/// Errors of the file system.
pub fn read_text(path: &Path) -> io::Result<Vec<u8>> {
    Ok(plain(&read_existing(path)?))
}

#[cfg(test)]
mod tests;
