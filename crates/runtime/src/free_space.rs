//! Free space of a file system, for `INFO`. A thread of its own reads it, because a file system can hang.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustix::fs::{StatVfs, StatVfsMountFlags};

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
            loop {
                let bytes = read(&path);
                let Some(latest) = shared.upgrade() else { return };
                *latest.lock().unwrap_or_else(PoisonError::into_inner) = bytes;
                std::thread::sleep(INTERVAL);
            }
        });
        FreeSpace(latest)
    }

    /// Returns how many bytes this process can write to a new file; `None` if that is unknown, or if the file system is
    /// read-only.
    #[must_use]
    pub fn bytes(&self) -> Option<u64> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read(path: &Path) -> Option<u64> {
    usable(&rustix::fs::statvfs(path).ok()?, rustix::process::geteuid().is_root())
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
        assert_eq!(read(Path::new("/proc")), None);
    }
}
