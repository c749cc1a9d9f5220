//! What the library lacks for directories: file systems without hard links, and the removal of its temporary files.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;
use std::time::Duration;

use object_store::Error;
use rustix::fs::{CWD, RenameFlags, renameat_with};

/// A temporary file that has not changed for this time belongs to no running write.
const ABANDONED: Duration = Duration::from_secs(600);
/// The directories of an archive. Others may be in the same place, and are not ours.
const OWN: [&str; 3] = ["claims", "log", "snapshots"];

/// Creates a file unless it exists, without a hard link.
pub(super) fn write_new(path: &Path, bytes: &[u8]) -> object_store::Result<()> {
    let create = |path: &Path| {
        let mut file = File::create_new(path)?;
        file.write_all(bytes).and_then(|()| file.sync_all()).inspect_err(|_| _ = fs::remove_file(path))
    };
    let write = || -> io::Result<()> {
        let parent = path.parent().ok_or(ErrorKind::InvalidInput)?;
        let mut staged = path.as_os_str().to_owned();
        // Listings leave out names of this form.
        staged.push(format!("#{}", tanist_runtime::seed::seed()?));
        fs::create_dir_all(parent)?;
        create(staged.as_ref())?;
        let renamed = renameat_with(CWD, &staged, CWD, path, RenameFlags::NOREPLACE);
        _ = fs::remove_file(&staged);
        match renamed.map_err(io::Error::from) {
            // A mounted bucket cannot do that either, but it shows a new file only when that is complete.
            Err(error) if error.kind() != ErrorKind::AlreadyExists => create(path)?,
            result => result?,
        }
        match File::open(parent)?.sync_all() {
            Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
            result => result,
        }
    };
    write().map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => {
            Error::AlreadyExists { path: path.display().to_string(), source: error.into() }
        }
        _ => Error::Generic { store: "directory", source: error.into() },
    })
}

/// Deletes the abandoned temporary files in an archive, whose names end in `#` and a number.
pub(super) fn delete_unfinished(root: &Path) -> io::Result<()> {
    let mut dirs = Vec::from(OWN.map(|name| root.join(name)));
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
            let name = entry.file_name();
            let suffix = name.to_str().and_then(|name| name.split_once('#'));
            let is_old = || {
                entry
                    .metadata()
                    .and_then(|it| it.modified())
                    .is_ok_and(|at| at.elapsed().is_ok_and(|age| age > ABANDONED))
            };
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                dirs.push(entry.path());
            } else if suffix.is_some_and(|(_, number)| number.parse::<u64>().is_ok()) && is_old() {
                fs::remove_file(entry.path())?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_never_replaced_and_only_old_temporary_files_are_deleted() {
        let root = tempfile::tempdir().unwrap();
        let path = |name: &str| root.path().join("log/t").join(name);
        write_new(&path("a"), b"one").unwrap();
        assert!(matches!(write_new(&path("a"), b"two"), Err(Error::AlreadyExists { .. })));
        for (name, age) in [("b#1", 2 * ABANDONED), ("c#1", Duration::ZERO), ("d", 2 * ABANDONED)] {
            File::create(path(name)).unwrap().set_modified(std::time::SystemTime::now() - age).unwrap();
        }
        delete_unfinished(root.path()).unwrap();
        let mut names =
            Vec::from_iter(fs::read_dir(path("")).unwrap().map(|entry| entry.unwrap().file_name()));
        names.sort();
        assert_eq!(
            (names, fs::read(path("a")).unwrap()),
            (vec!["a".into(), "c#1".into(), "d".into()], b"one".into())
        );
    }
}
