//! Free space of a file system, for `INFO`. A thread of its own reads it, because a file system can hang.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustix::fs::{Access, StatVfs, StatVfsMountFlags};

/// Time between two readings.
const INTERVAL: Duration = Duration::from_secs(1);

/// The latest reading. The thread ends after this is dropped.
#[derive(Debug)]
pub struct FreeSpace(Arc<Mutex<Option<u64>>>);

impl FreeSpace {
    /// Starts to read the file system of a path. A relative path follows the working directory.
    #[must_use]
    pub fn watch(path: PathBuf) -> FreeSpace {
        let latest = Arc::new(Mutex::new(None));
        let shared = Arc::downgrade(&latest);
        // Without the thread, the space is unknown.
        let _ = std::thread::Builder::new().name("free-space".into()).spawn(move || {
            let mut was_writable = false;
            loop {
                let bytes = read(&path, &mut was_writable);
                let Some(latest) = shared.upgrade() else { return };
                *latest.lock().unwrap_or_else(PoisonError::into_inner) = bytes;
                std::thread::sleep(INTERVAL);
            }
        });
        FreeSpace(latest)
    }

    /// Returns how many bytes this process can write to a new file; `None` if that is unknown, or if the path has always
    /// been read-only, which is intended. One that has become read-only, as after an I/O error, has 0 bytes.
    #[must_use]
    pub fn bytes(&self) -> Option<u64> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read(path: &Path, was_writable: &mut bool) -> Option<u64> {
    let disk = rustix::fs::statvfs(path).ok()?;
    // A file can be overwritten, or replaced in its directory.
    let is_permitted =
        path.ancestors().take(2).any(|path| rustix::fs::access(path, Access::WRITE_OK).is_ok());
    // A working directory that was deleted can still be examined, but takes no files.
    let is_deleted = rustix::fs::stat(path).is_ok_and(|found| found.st_nlink == 0);
    available(&disk, is_permitted && !is_deleted, was_writable)
}

fn available(disk: &StatVfs, is_permitted: bool, was_writable: &mut bool) -> Option<u64> {
    let is_writable = is_permitted && !disk.f_flag.contains(StatVfsMountFlags::RDONLY);
    if *was_writable && !is_writable {
        return Some(0);
    }
    *was_writable = is_writable;
    usable(disk, rustix::process::geteuid().is_root())
}

fn usable(disk: &StatVfs, is_root: bool) -> Option<u64> {
    // File systems without a limit report a size of 0.
    if disk.f_blocks == 0 || disk.f_flag.contains(StatVfsMountFlags::RDONLY) {
        return None;
    }
    let lacks_inodes = disk.f_files > 0 && disk.f_ffree == 0;
    let blocks = if is_root { disk.f_bfree } else { disk.f_bavail };
    Some(if lacks_inodes { 0 } else { blocks.saturating_mul(disk.f_frsize) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_space_that_the_process_can_use_counts() {
        let mut disk = rustix::fs::statvfs(".").unwrap();
        (disk.f_flag, disk.f_files, disk.f_ffree) = (StatVfsMountFlags::empty(), 0, 0);
        (disk.f_blocks, disk.f_bfree, disk.f_bavail, disk.f_frsize) = (9, 3, 1, 512);
        assert_eq!([usable(&disk, true), usable(&disk, false)], [Some(1536), Some(512)]);
        disk.f_files = 5;
        assert_eq!(usable(&disk, true), Some(0));
        disk.f_flag = StatVfsMountFlags::RDONLY;
        assert_eq!(usable(&disk, true), None);
        assert_eq!(read(Path::new("/proc"), &mut false), None);
    }

    #[test]
    fn deleted_directory_has_no_space() {
        use std::os::fd::AsRawFd as _;
        let dir = std::env::temp_dir().join(format!("tanist-deleted-{}", std::process::id()));
        std::fs::create_dir(&dir).unwrap();
        let open = std::fs::File::open(&dir).unwrap();
        std::fs::remove_dir(&dir).unwrap();
        let path = format!("/proc/self/fd/{}", open.as_raw_fd());
        // Some file systems keep counting the links of an open directory.
        let is_shown = rustix::fs::stat(&path).unwrap().st_nlink == 0;
        assert_eq!(read(Path::new(&path), &mut true) == Some(0), is_shown);
    }

    #[test]
    fn disk_that_has_become_read_only_has_no_space() {
        let (mut disk, mut was_writable) = (rustix::fs::statvfs(".").unwrap(), false);
        (disk.f_blocks, disk.f_bfree, disk.f_bavail, disk.f_frsize, disk.f_files) = (9, 1, 1, 512, 0);
        let (read_only, writable) = (StatVfsMountFlags::RDONLY, StatVfsMountFlags::empty());
        let states =
            [(read_only, true), (writable, true), (read_only, true), (writable, false), (writable, true)];
        let found = states.map(|(flags, is_permitted)| {
            disk.f_flag = flags;
            available(&disk, is_permitted, &mut was_writable)
        });
        assert_eq!(found, [None, Some(512), Some(0), Some(0), Some(512)]);
    }
}
