//! Crash-safe files: written to a temporary file, synced and renamed; then the directory is synced.
//!
//! After [`write`] has returned, readers find the new contents even after a crash; before that, the old ones.
//! Callers add checksums against corruption of the disk.
//!
//! A replaced file keeps its owner, permissions and symbolic links (`atomic_file`). If it cannot be replaced by
//! renaming, [`write`] writes to the file itself (`in_place`).

mod atomic_file;
mod in_place;
mod lock;

use atomic_file::Access;
pub use atomic_file::{AtomicFile, Unnamed, target};
pub use lock::Lock;

use rustix::io::Errno;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;
use std::time::SystemTime;
use tanist_text::plain::plain;

/// Replaces the contents of the file at `path`. They are durable when it returns `Ok`.
///
/// # Errors
/// Errors of the file system. The old contents are unchanged, and no temporary file is left.
pub fn write(path: &Path, contents: &[u8]) -> io::Result<()> {
    write_as(path, |_| contents, Access::Public)
}

/// Like [`write`], for contents that include the creation time of their file, if the file system records it. A copy of
/// the file has another one.
///
/// # Errors
/// Like [`write`].
pub fn write_dated(path: &Path, contents: impl Fn(Option<SystemTime>) -> Vec<u8>) -> io::Result<()> {
    write_as(path, contents, Access::Public)
}

/// Like [`write`], for contents that may include passwords: a new file is readable only by its owner.
///
/// # Errors
/// Like [`write`].
pub fn write_secret(path: &Path, contents: &[u8]) -> io::Result<()> {
    write_as(path, |_| contents, Access::Private)
}

fn write_as<B: AsRef<[u8]>>(
    path: &Path,
    contents: impl Fn(Option<SystemTime>) -> B,
    new: Access,
) -> io::Result<()> {
    let replaced = AtomicFile::create_for(path, new).and_then(|mut file| {
        file.write_all(contents(file.created()).as_ref())?;
        file.commit()
    });
    match replaced {
        Err(error) if cannot_replace(&error) => match in_place::write(&target(path), contents(None).as_ref())
        {
            Err(missing) if missing.kind() == io::ErrorKind::NotFound => Err(error),
            result => result,
        },
        result => result,
    }
}

/// Whether renaming over the file failed for a reason that may not concern the file itself: its directory is
/// read-only, or it is a mount point.
fn cannot_replace(error: &io::Error) -> bool {
    const MOUNTED: [Errno; 5] =
        [Errno::BUSY, Errno::XDEV, Errno::OPNOTSUPP, Errno::NOSYS, Errno::NAMETOOLONG];
    is_denied(error) || is_one_of(error, &MOUNTED)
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

/// Makes a file or directory durable.
///
/// # Errors
/// Errors of the file system, except that it does not support syncing.
pub fn sync(file: &File) -> io::Result<()> {
    if_supported(file.sync_all())
}

/// Makes the data of a file durable, and what is needed to read it.
///
/// # Errors
/// Like [`sync`].
pub fn sync_data(file: &File) -> io::Result<()> {
    if_supported(file.sync_data())
}

/// Ignores that a file system does not support syncing: some network file systems cannot sync directories, or
/// anything.
fn if_supported(synced: io::Result<()>) -> io::Result<()> {
    const UNSUPPORTED: [Errno; 4] = [Errno::INVAL, Errno::OPNOTSUPP, Errno::BADF, Errno::NOSYS];
    synced.or_else(|error| if is_one_of(&error, &UNSUPPORTED) { Ok(()) } else { Err(error) })
}

/// Makes the entries of the directory of `path` durable, if its file system supports it.
///
/// # Errors
/// Errors of the file system.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    match File::open(directory(path)) {
        Ok(directory) => sync(&directory),
        // A directory can be writable but not readable.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        Err(error) => Err(error),
    }
}

fn directory(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}

/// Reads the file at `path`; `None` if it does not exist.
///
/// # Errors
/// [`io::ErrorKind::FileTooLarge`] if it has more than `max` bytes, or errors of the file system.
pub fn read(path: &Path, max: u64) -> io::Result<Option<Vec<u8>>> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut contents = Vec::new();
    file.take(max.saturating_add(1)).read_to_end(&mut contents)?;
    if contents.len() as u64 > max {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    Ok(Some(in_place::recovered(contents)))
}

/// Reads the file at `path`, which must exist.
///
/// # Errors
/// Errors of the file system.
pub fn read_existing(path: &Path) -> io::Result<Vec<u8>> {
    Ok(in_place::recovered(std::fs::read(path)?))
}

/// Like [`read_existing`], for text files written by users; removes the byte-order mark.
///
/// # Errors
/// Like [`read_existing`]; also for unsupported encodings and line ends.
pub fn read_text(path: &Path) -> io::Result<Vec<u8>> {
    let bytes = read_existing(path)?;
    let text = plain(&bytes).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))?;
    // Same length: there was no byte-order mark.
    Ok(if text.len() == bytes.len() { bytes } else { text.to_vec() })
}

#[cfg(test)]
mod tests;
