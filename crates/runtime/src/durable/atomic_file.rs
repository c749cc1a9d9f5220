//! Files that replace another one when complete, and files without a name.

use rustix::fs::{MemfdFlags, memfd_create};
use std::fs::{File, Metadata, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// A temporary file that replaces another one on [`AtomicFile::commit`]. If dropped before, it is deleted.
#[derive(Debug)]
pub struct AtomicFile {
    file: File,
    temporary: PathBuf,
    path: PathBuf,
    committed: bool,
}

/// Who can read a new file that replaces none.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Access {
    /// All users, within the umask.
    Public,
    /// Only its owner.
    Private,
}

impl AtomicFile {
    /// Creates a temporary file in the same directory as `path`.
    ///
    /// # Errors
    /// Errors of the file system.
    pub fn create(path: &Path) -> io::Result<AtomicFile> {
        AtomicFile::create_for(path, Access::Public)
    }

    pub(super) fn create_for(path: &Path, new: Access) -> io::Result<AtomicFile> {
        let path = target(path);
        let temporary = temporary(&path)?;
        AtomicFile::open(path, temporary, new)
    }

    /// Like [`AtomicFile::create`], with a given name for the temporary file: a unique one in the directory of
    /// [`target`].
    ///
    /// # Errors
    /// Errors of the file system.
    pub fn create_as(path: &Path, temporary: PathBuf) -> io::Result<AtomicFile> {
        AtomicFile::open(target(path), temporary, Access::Public)
    }

    fn open(path: PathBuf, temporary: PathBuf, new: Access) -> io::Result<AtomicFile> {
        let access = match std::fs::symlink_metadata(&path) {
            // On commit it gets the permissions of the old file.
            Ok(old) if old.is_file() => Access::Private,
            Ok(old) if old.is_dir() => return Err(io::ErrorKind::IsADirectory.into()),
            // Devices and pipes cannot be replaced by a file.
            Ok(_) => return Err(not_a_file()),
            Err(_) => new,
        };
        let file = create_new(OpenOptions::new().write(true), &temporary, access)?;
        Ok(AtomicFile { file, temporary, path, committed: false })
    }

    /// When the file was created, if the file system records that.
    pub(super) fn created(&self) -> Option<std::time::SystemTime> {
        self.file.metadata().and_then(|file| file.created()).ok()
    }

    /// Syncs the data written so far, so that [`AtomicFile::commit`] takes less time.
    ///
    /// # Errors
    /// Errors of the file system.
    pub fn sync(&self) -> io::Result<()> {
        super::if_supported(self.file.sync_data())
    }

    /// Replaces the file. The new one is durable when it returns `Ok`.
    ///
    /// # Errors
    /// Errors of the file system. The old file is unchanged, unless only the last step failed, syncing the
    /// directory.
    pub fn commit(mut self) -> io::Result<()> {
        if let Ok(old) = std::fs::symlink_metadata(&self.path) {
            keep_access(&self.file, &old);
        }
        super::sync(&self.file)?;
        std::fs::rename(&self.temporary, &self.path)?;
        self.committed = true;
        super::sync_directory(&self.path)
    }
}

impl Write for AtomicFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }
    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for AtomicFile {
    fn drop(&mut self) {
        if !self.committed {
            // A file that cannot be deleted does no harm; the next process may reuse its name.
            let _ = std::fs::remove_file(&self.temporary);
        }
    }
}

pub(super) fn not_a_file() -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, "not a regular file")
}

/// Returns the file that a write to `path` replaces: the target of symbolic links, whether it exists or not.
#[must_use]
pub fn target(path: &Path) -> PathBuf {
    /// The kernel's limit.
    const MAX_LINKS: usize = 40;
    let mut found = path.to_owned();
    for _ in 0..MAX_LINKS {
        // Relative links start at their own directory.
        let Ok(next) = std::fs::read_link(&found) else { break };
        found = super::directory(&found).join(next);
    }
    // The target of `/dev/stdin` may not have a path.
    if !found.exists() && path.exists() { path.to_owned() } else { found }
}

/// Copies owner, group and permissions of the replaced file, as far as this process may.
fn keep_access(new: &File, old: &Metadata) {
    let Ok(created) = new.metadata() else { return };
    let mut mode = old.mode() & 0o7777;
    if created.gid() != old.gid() && fchown(new, None, Some(old.gid())).is_err() {
        // The new file has another group, which must not get more permissions than all users.
        mode = mode & !0o070 | (mode & 0o007) << 3;
    }
    // Some file systems have neither permissions nor owners.
    let _ = new.set_permissions(Permissions::from_mode(mode));
    if created.uid() != old.uid() {
        let _ = fchown(new, Some(old.uid()), None);
    }
}

/// Returns a unique name for a temporary file next to `path`.
fn temporary(path: &Path) -> io::Result<PathBuf> {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let name = path.file_name().ok_or_else(|| io::Error::from(io::ErrorKind::IsADirectory))?;
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    Ok(path.with_file_name(format!("temp-{}-{number}.{}", std::process::id(), name.to_string_lossy())))
}

/// Creates a temporary file. Replaces a leftover of an earlier process, which other users may be able to
/// read.
fn create_new(options: &mut OpenOptions, path: &Path, access: Access) -> io::Result<File> {
    let mode = if access == Access::Public { 0o644 } else { 0o600 };
    let options = options.create_new(true).mode(mode);
    match options.open(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            std::fs::remove_file(path)?;
            options.open(path)
        }
        result => result,
    }
}

/// A file without a name. It is deleted when this is dropped or the process ends.
#[derive(Debug)]
pub struct Unnamed(File);

impl Unnamed {
    /// Creates an empty file next to `path`, or in memory if this process has no write permission there.
    ///
    /// # Errors
    /// Errors of the file system.
    pub fn create_or_in_memory(path: &Path) -> io::Result<Unnamed> {
        match Unnamed::create(path) {
            Err(error) if super::is_denied(&error) => {
                Ok(Unnamed(memfd_create("tanist", MemfdFlags::CLOEXEC)?.into()))
            }
            result => result,
        }
    }

    /// Creates an empty file next to `path` and removes its name at once.
    ///
    /// # Errors
    /// Errors of the file system.
    pub fn create(path: &Path) -> io::Result<Unnamed> {
        let temporary = temporary(path)?;
        let file = create_new(OpenOptions::new().read(true).write(true), &temporary, Access::Private)?;
        std::fs::remove_file(&temporary)?;
        Ok(Unnamed(file))
    }

    /// Appends bytes.
    ///
    /// # Errors
    /// Errors of the file system.
    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all(bytes)
    }

    /// Reads exactly `len` bytes from offset `at`.
    ///
    /// # Errors
    /// Errors of the file system; also if the file is too short.
    pub fn read_at(&self, at: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; len];
        self.0.read_exact_at(&mut bytes, at)?;
        Ok(bytes)
    }
}
