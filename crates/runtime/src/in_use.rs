//! Shows tools that a running node uses a file, even if they are in another network or process namespace.
//!
//! The mark is a shared lock on one byte of the file's directory, chosen by the file's name. So it creates no file, outlasts
//! the replacement of the file, and does not concern other nodes in the directory. Only the C library offers such a lock
//! and the leases that find the files of other programs, which needs `unsafe`.
#![allow(unsafe_code)]

use crate::durable::directory_of;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

/// Marks a file as in use until it is dropped or the process ends.
#[derive(Debug)]
pub struct InUse {
    directory: File,
    path: PathBuf,
}

impl InUse {
    /// Marks `path`, which need not exist. Returns `None` if its directory cannot be read or locked.
    #[must_use]
    pub fn mark(path: &Path) -> Option<InUse> {
        let directory = File::open(directory_of(path)).ok()?;
        control(&directory, path, libc::F_OFD_SETLK, libc::F_RDLCK)?;
        Some(InUse { directory, path: path.to_owned() })
    }

    /// Returns whether the file has another mark than this one.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        control(&self.directory, &self.path, libc::F_OFD_GETLK, libc::F_WRLCK)
            .is_some_and(|kind| kind != libc::F_UNLCK)
    }

    /// Returns whether a process has marked `path`.
    #[must_use]
    pub fn is_marked(path: &Path) -> bool {
        let Ok(directory) = File::open(directory_of(path)) else { return false };
        control(&directory, path, libc::F_OFD_GETLK, libc::F_WRLCK).is_some_and(|kind| kind != libc::F_UNLCK)
    }
}

/// Sets or tests a lock of this `kind` on the byte for `path`. Returns the kind that the call has stored.
fn control(directory: &File, path: &Path, command: libc::c_int, kind: libc::c_int) -> Option<libc::c_int> {
    let name = path.file_name()?.as_encoded_bytes();
    let hash = name.iter().fold(0u32, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193));
    // SAFETY: `flock` consists of integers, for which zero is valid.
    let mut lock: libc::flock = unsafe { std::mem::zeroed() };
    (lock.l_type, lock.l_start, lock.l_len) = (kind as libc::c_short, (hash >> 1).into(), 1);
    // SAFETY: the descriptor is open, and both commands take a pointer to a `flock`, which is valid during the call.
    let result = unsafe { libc::fcntl(directory.as_raw_fd(), command, &raw mut lock) };
    (result == 0).then_some(lock.l_type.into())
}

/// Whether the file is also open through another descriptor. Returns `None` for a file of another user, and on file
/// systems that other hosts may use.
pub(crate) fn is_open_elsewhere(file: &File) -> Option<bool> {
    denies_lease(file, libc::F_WRLCK)
}

/// Whether a process has the file open for writing, as far as the kernel can tell. Redis and Valkey hold no lock.
#[must_use]
pub fn is_open_for_writing(path: &Path) -> bool {
    path.is_file() && File::open(path).is_ok_and(|file| denies_lease(&file, libc::F_RDLCK) == Some(true))
}

/// Whether the kernel denies a lease of this `kind` because of another descriptor.
fn denies_lease(file: &File, kind: libc::c_int) -> Option<bool> {
    /// The types of NFS, FUSE, SMB2, CIFS and 9P.
    const REMOTE: [u32; 5] = [0x6969, 0x6573_5546, 0xfe53_4d42, 0xff53_4d42, 0x0102_1997];
    const F_SETSIG: libc::c_int = 10;
    if REMOTE.contains(&(rustix::fs::fstatfs(file).ok()?.f_type as u32)) {
        return None;
    }
    // SAFETY: the descriptor is open, and these requests take an integer.
    let request = |name, value: libc::c_int| unsafe { libc::fcntl(file.as_raw_fd(), name, value) } == 0;
    // A process that opens the file during the lease causes a signal here. The default one would end this process.
    if !request(F_SETSIG, libc::SIGURG) {
        return None;
    }
    if request(libc::F_SETLEASE, kind) {
        request(libc::F_SETLEASE, libc::F_UNLCK);
        return Some(false);
    }
    (io::Error::last_os_error().kind() == io::ErrorKind::WouldBlock).then_some(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mark_applies_to_one_name() {
        let dir = tempfile::tempdir().unwrap();
        let paths = ["dump.rdb", "other.rdb"].map(|name| dir.path().join(name));
        let _mark = InUse::mark(&paths[0]);
        assert_eq!(paths.map(|path| InUse::is_marked(&path)), [true, false]);
    }
}
