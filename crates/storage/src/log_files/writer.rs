//! The current file, and how files are created.

use crate::{create_directory, write_again};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tanist_durable::{FileSystem, Mode, directory_of, if_found, read_whole, replace};

/// Appends to the current file. Only one thread has it at a time.
pub(super) struct Writer<F: FileSystem> {
    current: Option<Current<F>>,
}

/// The current file, and the number of bytes that were written to it.
pub(super) struct Current<F: FileSystem> {
    pub(super) path: PathBuf,
    file: Arc<F::File>,
    pub(super) length: u64,
}

impl<F: FileSystem> Current<F> {
    /// Whether its path leads to another file or to none, or it has lost bytes. Errors of the disk do not show that.
    pub(super) async fn is_lost(&self, fs: &F) -> bool {
        match (fs.file_metadata(&self.file).await, if_found(fs.metadata(&self.path).await)) {
            (Ok(open), Ok(named)) => {
                open.len < self.length || named.is_none_or(|named| named.inode != open.inode)
            }
            _ => false,
        }
    }
}

impl<F: FileSystem> Writer<F> {
    pub(super) fn new() -> Self {
        Writer { current: None }
    }

    /// The current file.
    pub(super) fn file(&self) -> Option<Arc<F::File>> {
        self.current.as_ref().map(|current| Arc::clone(&current.file))
    }

    /// The current file as it is now.
    pub(super) fn current(&self) -> Option<Current<F>> {
        let Current { path, file, length } = self.current.as_ref()?;
        Some(Current { path: path.clone(), file: Arc::clone(file), length: *length })
    }

    /// Length of the current file in bytes.
    pub(super) fn length(&self) -> u64 {
        self.current.as_ref().map_or(0, |current| current.length)
    }

    /// Whether entries are appended to the file at this path.
    pub(super) fn writes_to(&self, path: &Path) -> bool {
        self.current.as_ref().is_some_and(|current| current.path == path)
    }

    pub(super) async fn append(&mut self, fs: &F, bytes: &[u8]) -> io::Result<()> {
        let Some(current) = &mut self.current else { return Ok(()) };
        fs.append(&current.file, bytes).await?;
        current.length += bytes.len() as u64;
        Ok(())
    }

    /// Appends to this file from now on: `prepared`, if it is on the disk already.
    pub(super) async fn open(
        &mut self,
        fs: &F,
        path: PathBuf,
        is_new: bool,
        prepared: Option<F::File>,
    ) -> io::Result<()> {
        if let Some(current) = &self.current {
            fs.sync(&current.file).await?;
        }
        let file = match prepared {
            Some(file) => file,
            None => create(fs, &path, is_new).await?,
        };
        let length = fs.file_metadata(&file).await?.len;
        self.current = Some(Current { path, file: Arc::new(file), length });
        Ok(())
    }

    /// After a failure: cuts the current file to `confirmed` bytes and makes them durable. The first `synced` bytes are
    /// durable already.
    pub(super) async fn recover(&mut self, fs: &F, synced: u64, confirmed: u64) -> io::Result<()> {
        let Some(current) = &mut self.current else { return Ok(()) };
        fs.set_len(&current.file, confirmed).await?;
        current.length = confirmed;
        if synced < confirmed {
            write_again(fs, &current.path, synced..confirmed).await?;
        }
        fs.sync(&current.file).await
    }

    pub(super) async fn close(&mut self, fs: &F) {
        if let Some(current) = self.current.take() {
            // Nothing is confirmed by this sync, and what follows does not depend on this file.
            let _ = fs.sync(&current.file).await;
        }
    }
}

/// Opens a file, or creates it durably. If `is_new` is set, an earlier attempt may have left a part of its first line.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(crate) async fn create<F: FileSystem>(fs: &F, path: &Path, is_new: bool) -> io::Result<F::File> {
    create_directory(fs, directory_of(path)).await?;
    let file = fs.open(path, Mode::Append).await?;
    if is_new {
        fs.set_len(&file, 0).await?;
        fs.append(&file, tanist_aof::FIRST_LINE).await?;
    }
    // Entries that an earlier process wrote may be in the kernel only.
    fs.sync(&file).await?;
    fs.sync_directory_of(path).await?;
    Ok(file)
}

/// Replaces the manifest, unless it has this content: that needs no new file, which the disk may refuse.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(crate) async fn write_manifest(fs: &impl FileSystem, path: &Path, bytes: &[u8]) -> io::Result<()> {
    if read_whole(fs, path, bytes.len() as u64).await.is_ok_and(|old| old.as_deref() == Some(bytes)) {
        return fs.sync_directory_of(path).await;
    }
    replace(fs, path, |_| bytes).await
}
