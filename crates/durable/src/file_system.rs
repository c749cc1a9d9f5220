//! The calls with which the project's files are read and written.
//!
//! The programs use [`crate::Os`], whose calls block. The simulator has an implementation whose calls can fail or take
//! long, and it runs the code of other threads while one of them is pending. That is why they are `async`.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::SystemTime;

/// How a file is opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// Read an existing file.
    Read,
    /// Read and change an existing file.
    Update,
    /// Append to a file, which is created if it is missing.
    Append,
    /// Create a file that must not exist.
    Create,
}

/// What a name in a directory refers to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// A regular file.
    File,
    /// A directory.
    Directory,
    /// A device, pipe, socket or symbolic link.
    Other,
}

/// Facts about a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Metadata {
    /// What it is.
    pub kind: Kind,
    /// Its number in the file system, which no other file has while this one exists.
    pub inode: u64,
    /// Its size in bytes.
    pub len: u64,
    /// When it was created, if the file system records that and has not lost it.
    pub created: Option<SystemTime>,
    /// When it was last written, if the file system records that.
    pub modified: Option<SystemTime>,
    /// When it was last written, renamed or given other attributes, if the file system records that.
    pub changed: Option<SystemTime>,
}

/// A file system. Each call returns the errors of the system call with the same name.
#[allow(async_fn_in_trait, reason = "each future stays on the thread that has created it")]
pub trait FileSystem {
    /// An open file. Dropping it closes it.
    type File;
    /// A lock, held until it is dropped.
    type Lock;

    /// Opens or creates a file.
    async fn open(&self, path: &Path, mode: Mode) -> io::Result<Self::File>;
    /// Reads the next bytes. Returns their number, which is zero at the end.
    async fn read(&self, file: &Self::File, buffer: &mut [u8]) -> io::Result<usize>;
    /// Fills the buffer with the bytes from offset `at` on.
    async fn read_at(&self, file: &Self::File, buffer: &mut [u8], at: u64) -> io::Result<()>;
    /// Appends to a file that was opened with [`Mode::Append`] or [`Mode::Create`]. After an error, a part of the bytes
    /// may be in the file.
    async fn append(&self, file: &Self::File, bytes: &[u8]) -> io::Result<()>;
    /// Writes at an offset of a file that was opened with [`Mode::Update`].
    async fn write_at(&self, file: &Self::File, bytes: &[u8], at: u64) -> io::Result<()>;
    /// Cuts a file.
    async fn set_len(&self, file: &Self::File, len: u64) -> io::Result<()>;
    /// Makes the content and the attributes of a file durable.
    ///
    /// An error is reported once, to one caller, and the data is then not written again: later syncs succeed without it.
    async fn sync(&self, file: &Self::File) -> io::Result<()>;
    /// Like [`FileSystem::sync`], without the attributes that are not needed to read the content.
    async fn sync_data(&self, file: &Self::File) -> io::Result<()>;
    /// Makes the names durable in the directory that contains `path`.
    async fn sync_directory_of(&self, path: &Path) -> io::Result<()>;
    /// Returns facts about an open file.
    async fn file_metadata(&self, file: &Self::File) -> io::Result<Metadata>;
    /// Returns facts about the file at a path. Follows symbolic links.
    async fn metadata(&self, path: &Path) -> io::Result<Metadata>;
    /// Renames a file or directory; it replaces a file with the new name.
    async fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Gives a file a second name.
    async fn link(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Deletes a file.
    async fn remove(&self, path: &Path) -> io::Result<()>;
    /// Creates a directory.
    async fn create_directory(&self, path: &Path) -> io::Result<()>;
    /// Returns the names in a directory.
    async fn list(&self, path: &Path) -> io::Result<Vec<OsString>>;

    /// Locks a file, which is created if it is missing. The error is [`io::ErrorKind::WouldBlock`] if another process
    /// holds the lock.
    fn lock(&self, path: &Path) -> io::Result<Self::Lock>;
    /// Returns the file that a write to `path` replaces, which is the target of symbolic links, and what it is if it
    /// exists.
    fn target(&self, path: &Path) -> (PathBuf, Option<Kind>);
    /// Returns a path to the same file that stays valid when the working directory changes, if this process can use one.
    fn absolute(&self, path: &Path) -> PathBuf;
    /// Gives a file the owner, group and permissions of the one that it replaces, as far as this process may.
    fn keep_access(&self, new: &Self::File, old: &Path);
    /// The id of this process, for the names of temporary files.
    fn process_id(&self) -> u32;
    /// Returns another number each time, for the names of temporary files.
    fn next_number(&self) -> u64;
}

/// Returns the directory that contains `path`.
#[must_use]
pub fn directory_of(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}

/// Turns the error for a missing file into `None`.
///
/// # Errors
/// All other errors.
pub fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Runs file code on a file system whose calls block, and returns its result.
///
/// # Panics
/// If the code waits for anything else.
pub fn run_blocking<T>(code: impl Future<Output = T>) -> T {
    match pin!(code).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => panic!("blocking file code was suspended"),
    }
}
