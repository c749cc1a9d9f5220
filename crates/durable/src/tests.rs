//! Contents after a write, and attributes of a replaced file.

use super::*;
use std::fs::File;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use tempfile::{TempDir, tempdir};

/// Begins to replace a file, with these bytes in a temporary file of this name.
fn pending(path: &Path, temporary: &str, bytes: &[u8]) -> AtomicFile<Os> {
    let name = |path: &Path| Ok(path.with_file_name(temporary));
    let new = run_blocking(AtomicFile::create(&Os, path, name)).unwrap();
    run_blocking(Os.append(new.file(), bytes)).unwrap();
    new
}

/// Returns the names of the files in a directory.
fn names(dir: &TempDir) -> Vec<String> {
    std::fs::read_dir(dir).unwrap().map(|e| e.unwrap().file_name().into_string().unwrap()).collect()
}

#[test]
fn write_replaces_the_whole_file() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("state");
    assert_eq!(read(&path, 10).unwrap(), None);
    write(&path, b"old").unwrap();
    write(&path, b"new").unwrap();
    assert_eq!(read(&path, 3).unwrap(), Some(b"new".to_vec()));
    assert_eq!(read(&path, 2).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    assert_eq!(names(&dir), ["state"]);
}

#[test]
fn dropped_file_is_deleted_and_the_old_one_stays() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("state");
    write(&path, b"old").unwrap();
    let pending = pending(&path, "half", b"half");
    assert_eq!(names(&dir).len(), 2);
    assert!(run_blocking(pending.commit(&Os, Err(io::ErrorKind::StorageFull.into()))).is_err());
    assert_eq!(names(&dir), ["state"]);
    assert_eq!(read(&path, 10).unwrap(), Some(b"old".to_vec()));
}

#[test]
fn temporary_name_is_used_until_commit() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("state");
    let pending = pending(&path, "half", b"new");
    assert_eq!(names(&dir), ["half"]);
    run_blocking(pending.commit(&Os, Ok(()))).unwrap();
    assert_eq!(names(&dir), ["state"]);
    assert_eq!(read(&path, 10).unwrap(), Some(b"new".to_vec()));
}

#[test]
fn unnamed_file_is_readable_but_not_listed() {
    let dir = tempdir().unwrap();
    let mut file = Unnamed::create_or_in_memory(&dir.path().join("x")).unwrap();
    file.append(b"0123").unwrap();
    file.append(b"456").unwrap();
    assert!(names(&dir).is_empty());
    assert_eq!(file.read_at(2, 4).unwrap(), b"2345");
    assert!(file.read_at(5, 4).is_err());
}

#[test]
fn a_missing_directory_is_an_error() {
    let dir = tempdir().unwrap();
    assert_eq!(write(&dir.path().join("a/b"), b"").unwrap_err().kind(), io::ErrorKind::NotFound);
    assert!(write(Path::new("/"), b"").is_err());
}

#[test]
fn lock_is_exclusive() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("lock");
    let first = Lock::acquire(&path).unwrap();
    assert_eq!(Lock::acquire(&path).unwrap_err().kind(), io::ErrorKind::WouldBlock);
    drop(first);
    assert!(Lock::acquire(&path).is_ok());
    assert!(Lock::acquire(dir.path()).is_ok());
}

fn mode(path: &Path) -> u32 {
    std::fs::symlink_metadata(path).unwrap().mode() & 0o777
}

#[test]
fn replaced_file_keeps_permissions_and_owner() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("conf");
    write(&path, b"requirepass secret").unwrap();
    assert_eq!(mode(&path), 0o600);
    for (old, expected) in [(0o640, 0o640), (0o600, 0o600), (0o444, 0o440)] {
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(old)).unwrap();
        write(&path, b"x").unwrap();
        assert_eq!(mode(&path), expected);
        run_blocking(pending(&path, "half", b"y").commit(&Os, Ok(()))).unwrap();
        assert_eq!(mode(&path), expected);
    }
    // Only root can change a file's owner.
    if std::os::unix::fs::chown(&path, Some(12345), Some(54321)).is_ok() {
        write(&path, b"z").unwrap();
        let file = std::fs::metadata(&path).unwrap();
        assert_eq!((file.uid(), file.gid()), (12345, 54321));
    }
}

#[test]
fn failed_sync_counts_only_for_a_regular_file() {
    // Neither a device nor a file of the kernel can be synced.
    let sync = |path| run_blocking(Os.sync(&std::fs::File::open(path).unwrap()));
    assert!(sync("/dev/null").is_ok());
    assert_eq!(sync("/proc/self/status").unwrap_err().kind(), io::ErrorKind::InvalidInput);
}

#[test]
fn symbolic_links_stay_and_their_target_is_replaced() {
    let dir = tempdir().unwrap();
    std::fs::create_dir(dir.path().join("real")).unwrap();
    let (file, link, second) =
        (dir.path().join("real/conf"), dir.path().join("link"), dir.path().join("real/second"));
    symlink("real/second", &link).unwrap();
    symlink("conf", &second).unwrap();
    assert_eq!(read(&link, 10).unwrap(), None, "a dangling link");
    for contents in [b"old", b"new"] {
        write(&link, contents).unwrap();
        assert!(link.is_symlink() && second.is_symlink());
        assert_eq!(std::fs::read(&file).unwrap(), contents);
    }
    assert_eq!(Os.target(&link).0, file);
    assert_eq!(std::fs::read_dir(dir.path().join("real")).unwrap().count(), 2);
}

#[test]
fn leftover_temporary_file_is_replaced() {
    let dir = tempdir().unwrap();
    let (path, leftover) = (dir.path().join("state"), dir.path().join("half"));
    std::fs::write(&leftover, b"of an earlier process").unwrap();
    let reader = File::open(&leftover).unwrap();
    let _pending = pending(&path, "half", b"secret");
    assert_eq!(std::io::read_to_string(reader).unwrap(), "of an earlier process");
}

/// No temporary file fits next to a file with the longest possible name, not even for root.
#[test]
fn irreplaceable_file_is_written_in_place() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("x".repeat(255));
    assert!(write(&path, b"new").is_err(), "the file does not exist");
    std::fs::write(&path, b"old").unwrap();
    let before = std::fs::metadata(&path).unwrap().ino();
    for contents in ["much longer than before", "short", "short", ""] {
        write(&path, contents.as_bytes()).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), contents);
    }
    assert_eq!(std::fs::metadata(&path).unwrap().ino(), before);
}

#[test]
fn devices_and_directories_are_not_replaced() {
    let error = write(Path::new("/dev/null"), b"x").unwrap_err();
    assert!(is_denied(&error), "{error}");
    assert!(!std::fs::metadata("/dev/null").unwrap().is_file());
}

#[test]
fn missing_write_permission_is_reported_as_such() {
    let error = write(Path::new("/sys/tanist"), b"x").unwrap_err();
    assert!(is_denied(&error), "{error}");
    assert!(!is_denied(&Errno::NOSPC.into()) && !is_denied(&Errno::IO.into()));
}

/// `/proc` cannot sync directories.
#[test]
fn unsupported_directory_sync_is_ignored() {
    assert_eq!(File::open("/proc").unwrap().sync_all().unwrap_err().kind(), io::ErrorKind::InvalidInput);
    run_blocking(Os.sync_directory_of(Path::new("/proc/x"))).unwrap();
    assert!(run_blocking(Os.sync_directory_of(Path::new("/nonexistent/x"))).is_err());
}

#[test]
fn read_only_lock_file_can_be_locked() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("lock");
    drop(Lock::acquire(&path).unwrap());
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o444)).unwrap();
    let _first = Lock::acquire(&path).unwrap();
    assert_eq!(Lock::acquire(&path).unwrap_err().kind(), io::ErrorKind::WouldBlock);
}
