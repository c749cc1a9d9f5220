//! Files that replace another one when they are complete.

use crate::file_system::{FileSystem, Kind, Mode};
use std::io;
use std::path::{Path, PathBuf};

/// A temporary file. It ends with [`AtomicFile::commit`], which replaces another file by it, or with
/// [`AtomicFile::discard`].
#[derive(Debug)]
#[must_use]
pub struct AtomicFile<F: FileSystem> {
    file: F::File,
    temporary: PathBuf,
    path: PathBuf,
}

impl<F: FileSystem> AtomicFile<F> {
    /// Creates a temporary file that is to replace the one at `path`. `temporary` returns its name for the path that is
    /// replaced, which is the target of symbolic links.
    ///
    /// # Errors
    /// Errors of the file system.
    pub async fn create(
        fs: &F,
        path: &Path,
        temporary: impl FnOnce(&Path) -> io::Result<PathBuf>,
    ) -> io::Result<AtomicFile<F>> {
        let (path, old) = fs.target(path);
        let temporary = temporary(&path)?;
        match old {
            Some(Kind::Directory) => return Err(io::ErrorKind::IsADirectory.into()),
            // Devices and pipes cannot be replaced by a file.
            Some(Kind::Other) => return Err(not_a_file()),
            Some(Kind::File) | None => {}
        }
        let file = create_temporary(fs, &temporary).await?;
        Ok(AtomicFile { file, temporary, path })
    }

    /// The temporary file, to append to it.
    pub fn file(&self) -> &F::File {
        &self.file
    }

    /// Replaces the file if `written`, the result of writing this one, is `Ok`. The new file is then durable.
    ///
    /// # Errors
    /// `written`, or errors of the file system. The old file is unchanged, unless only the last step failed, syncing
    /// the directory.
    pub async fn commit(self, fs: &F, written: io::Result<()>) -> io::Result<()> {
        let renamed = async {
            written?;
            fs.keep_access(&self.file, &self.path);
            fs.sync(&self.file).await?;
            fs.rename(&self.temporary, &self.path).await
        };
        match renamed.await {
            Ok(()) => fs.sync_directory_of(&self.path).await,
            Err(error) => {
                self.discard(fs).await;
                Err(error)
            }
        }
    }

    /// Like [`AtomicFile::commit`], for a file whose path was not known when it was created.
    ///
    /// # Errors
    /// Like [`AtomicFile::commit`].
    pub async fn commit_as(self, fs: &F, path: PathBuf, written: io::Result<()>) -> io::Result<()> {
        AtomicFile { path, ..self }.commit(fs, written).await
    }

    /// Deletes the temporary file.
    pub async fn discard(self, fs: &F) {
        // A file that cannot be deleted does no harm; the next process may reuse its name.
        let _ = fs.remove(&self.temporary).await;
    }
}

pub(crate) fn not_a_file() -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, "not a regular file")
}

/// Returns a unique name for a temporary file next to `path`.
///
/// # Errors
/// If the path does not end in a name.
pub fn temporary_beside(fs: &impl FileSystem, path: &Path) -> io::Result<PathBuf> {
    let name = path.file_name().ok_or_else(|| io::Error::from(io::ErrorKind::IsADirectory))?;
    let (process, number) = (fs.process_id(), fs.next_number());
    Ok(path.with_file_name(format!("temp-{process}-{number}.{}", name.to_string_lossy())))
}

/// Creates a temporary file. Replaces a leftover of an earlier process, which other users may be able to
/// read.
pub(crate) async fn create_temporary<F: FileSystem>(fs: &F, path: &Path) -> io::Result<F::File> {
    match fs.open(path, Mode::Create).await {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            fs.remove(path).await?;
            fs.open(path, Mode::Create).await
        }
        result => result,
    }
}
