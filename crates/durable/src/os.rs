//! The file system of the operating system.

use crate::file_system::{FileSystem, Kind, Metadata, Mode, directory_of};
use crate::{Lock, is_one_of};
use rustix::io::Errno;
use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

/// The real files. Each call blocks its thread, so [`crate::run_blocking`] runs the code that uses them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Os;

/// The permissions of users who are neither the owner nor in the group. Data and configuration can have secrets.
const OTHERS: u32 = 0o007;

impl Os {
    /// Removes those permissions from these files, which Redis or a copy may have created.
    pub fn restrict_access(self, files: impl Iterator<Item = PathBuf>) {
        for path in files {
            if let Some(old) =
                fs::metadata(&path).ok().filter(|old| old.is_file() && old.mode() & OTHERS != 0)
            {
                // Some file systems have no permissions.
                let _ = fs::set_permissions(path, Permissions::from_mode(old.mode() & !OTHERS));
            }
        }
    }
}

impl FileSystem for Os {
    type File = File;
    type Lock = Lock;

    async fn open(&self, path: &Path, mode: Mode) -> io::Result<File> {
        if !matches!(mode, Mode::Read) {
            require_uncovered(path)?;
        }
        let mut options = File::options();
        match mode {
            Mode::Read => options.read(true),
            Mode::Update => options.read(true).write(true),
            Mode::Append => options.append(true).create(true),
            Mode::Create => options.read(true).write(true).create_new(true),
        };
        options.mode(0o600).open(path)
    }

    async fn read(&self, mut file: &File, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match file.read(buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                result => return result,
            }
        }
    }

    async fn read_at(&self, file: &File, buffer: &mut [u8], at: u64) -> io::Result<()> {
        file.read_exact_at(buffer, at)
    }

    async fn append(&self, mut file: &File, bytes: &[u8]) -> io::Result<()> {
        file.write_all(bytes)
    }

    async fn write_at(&self, file: &File, bytes: &[u8], at: u64) -> io::Result<()> {
        file.write_all_at(bytes, at)
    }

    async fn set_len(&self, file: &File, len: u64) -> io::Result<()> {
        file.set_len(len)
    }

    async fn sync(&self, file: &File) -> io::Result<()> {
        if_supported(file, file.sync_all())
    }

    async fn sync_data(&self, file: &File) -> io::Result<()> {
        if_supported(file, file.sync_data())
    }

    async fn sync_directory_of(&self, path: &Path) -> io::Result<()> {
        match File::open(directory_of(path)) {
            Ok(directory) => self.sync(&directory).await,
            // A directory can be writable but not readable.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn file_metadata(&self, file: &File) -> io::Result<Metadata> {
        file.metadata().map(facts)
    }

    async fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        fs::metadata(path).map(facts)
    }

    async fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        require_uncovered(to).and_then(|()| fs::rename(from, to))
    }

    async fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)
    }

    async fn remove(&self, path: &Path) -> io::Result<()> {
        require_uncovered(path).and_then(|()| fs::remove_file(path))
    }

    async fn create_directory(&self, path: &Path) -> io::Result<()> {
        require_uncovered(path).and_then(|()| fs::DirBuilder::new().mode(0o700).create(path))
    }

    async fn list(&self, path: &Path) -> io::Result<Vec<OsString>> {
        fs::read_dir(path)?.map(|entry| entry.map(|entry| entry.file_name())).collect()
    }

    fn lock(&self, path: &Path) -> io::Result<Lock> {
        Lock::acquire(path)
    }

    fn target(&self, path: &Path) -> (PathBuf, Option<Kind>) {
        /// The kernel's limit.
        const MAX_LINKS: usize = 40;
        let mut found = path.to_owned();
        for _ in 0..MAX_LINKS {
            // Relative links start at their own directory.
            let Ok(next) = fs::read_link(&found) else { break };
            found = directory_of(&found).join(next);
        }
        // The target of `/dev/stdin` may not have a path.
        let target = if !found.exists() && path.exists() { path.to_owned() } else { found };
        let kind = fs::symlink_metadata(&target).ok().map(|old| facts(old).kind);
        (target, kind)
    }

    fn absolute(&self, path: &Path) -> PathBuf {
        // The process may lack the permission to enter a parent of its working directory.
        let absolute = std::path::absolute(path).ok().filter(|path| directory_of(path).exists());
        absolute.unwrap_or_else(|| path.to_owned())
    }

    fn keep_access(&self, new: &File, old: &Path) {
        let (Ok(created), Ok(old)) = (new.metadata(), fs::symlink_metadata(old)) else { return };
        let mut mode = old.mode() & 0o7777 & !OTHERS;
        if created.gid() != old.gid() && fchown(new, None, Some(old.gid())).is_err() {
            // The new file has another group.
            mode &= !0o070;
        }
        // Some file systems have neither permissions nor owners.
        let _ = new.set_permissions(Permissions::from_mode(mode));
        if created.uid() != old.uid() {
            let _ = fchown(new, Some(old.uid()), None);
        }
    }

    fn process_id(&self) -> u32 {
        std::process::id()
    }

    fn next_number(&self) -> u64 {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        COUNT.fetch_add(1, Ordering::Relaxed)
    }
}

/// Fails for a path in the working directory if a volume has been mounted on that since. Its files were never loaded, and
/// may be the only ones with the data.
fn require_uncovered(path: &Path) -> io::Result<()> {
    let Some(dir) = std::env::current_dir().ok().filter(|dir| path.starts_with(dir)) else { return Ok(()) };
    let identity = |path: &Path| fs::metadata(path).ok().map(|found| (found.dev(), found.ino()));
    match (identity(&dir), identity(Path::new("."))) {
        (Some(named), Some(own)) if named != own => Err(io::Error::other(format!(
            "a volume was mounted on {} after this process had started; unmount it to keep the data in memory, or restart to use the files there",
            dir.display()
        ))),
        _ => Ok(()),
    }
}

/// A file can seem to be created this long after its last change, if the clock was set back in between.
const MAX_CLOCK_STEP: Duration = Duration::from_hours(24);

fn facts(metadata: fs::Metadata) -> Metadata {
    let kind = match metadata.file_type() {
        kind if kind.is_file() => Kind::File,
        kind if kind.is_dir() => Kind::Directory,
        _ => Kind::Other,
    };
    // A power failure can erase the creation time, which then reads as 1970, or as whatever was in its place.
    let is_possible = |created: &std::time::SystemTime| {
        let seconds = created.duration_since(UNIX_EPOCH).map_or(0, |time| time.as_secs());
        seconds > 0
            && seconds
                <= u64::try_from(metadata.ctime()).unwrap_or(0).saturating_add(MAX_CLOCK_STEP.as_secs())
    };
    Metadata {
        kind,
        inode: metadata.ino(),
        len: metadata.len(),
        created: metadata.created().ok().filter(is_possible),
        modified: metadata.modified().ok(),
        changed: u64::try_from(metadata.ctime())
            .ok()
            .and_then(|seconds| UNIX_EPOCH.checked_add(Duration::new(seconds, metadata.ctime_nsec() as u32))),
    }
}

/// Ignores that a directory or a device does not support syncing, as on some network file systems. A regular file must.
fn if_supported(file: &File, synced: io::Result<()>) -> io::Result<()> {
    const UNSUPPORTED: [Errno; 4] = [Errno::INVAL, Errno::OPNOTSUPP, Errno::BADF, Errno::NOSYS];
    let is_exempt = || file.metadata().is_ok_and(|found| !found.is_file());
    synced.or_else(|error| if is_one_of(&error, &UNSUPPORTED) && is_exempt() { Ok(()) } else { Err(error) })
}
