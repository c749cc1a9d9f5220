//! Replaces and reads small files as a whole.

use crate::atomic_file::{AtomicFile, temporary_beside};
use crate::file_system::{FileSystem, Metadata, Mode, if_found};
use crate::{in_place, is_denied, is_one_of};
use rustix::io::Errno;
use std::io;
use std::path::Path;

/// Bytes that are read at a time.
const CHUNK: usize = 4096;

/// Replaces the contents of the file at `path`. They are durable when it returns `Ok`.
///
/// `contents` gets the facts about the new file, which a copy of it does not share; `None` if the old file is overwritten.
/// `new` applies if there is no file yet.
///
/// # Errors
/// Errors of the file system. The file has the old or the new contents, and no temporary file is left.
pub async fn replace<F: FileSystem, B: AsRef<[u8]>>(
    fs: &F,
    path: &Path,
    contents: impl Fn(Option<Metadata>) -> B,
) -> io::Result<()> {
    let replaced = async {
        let new = AtomicFile::create(fs, path, |path| temporary_beside(fs, path)).await?;
        let written = async {
            let facts = fs.file_metadata(new.file()).await?;
            fs.append(new.file(), contents(Some(facts)).as_ref()).await
        };
        let written = written.await;
        new.commit(fs, written).await
    };
    match replaced.await {
        Err(error) if cannot_replace(&error) => {
            let written = in_place::write(fs, &fs.target(path).0, contents(None).as_ref()).await;
            if_found(written)?.ok_or(error)
        }
        result => result,
    }
}

/// Whether renaming over the file failed for a reason that may not concern the file itself: its directory is
/// read-only, or it is a mount point.
fn cannot_replace(error: &io::Error) -> bool {
    const MOUNTED: [Errno; 5] =
        [Errno::BUSY, Errno::XDEV, Errno::OPNOTSUPP, Errno::NOSYS, Errno::NAMETOOLONG];
    is_denied(error) || is_one_of(error, &MOUNTED)
}

/// Reads a file that [`replace`] may have written; `None` if it does not exist.
///
/// # Errors
/// [`io::ErrorKind::FileTooLarge`] if it has more than `max` bytes, or errors of the file system.
pub async fn read_whole(fs: &impl FileSystem, path: &Path, max: u64) -> io::Result<Option<Vec<u8>>> {
    let Some(file) = if_found(fs.open(path, Mode::Read).await)? else { return Ok(None) };
    Ok(Some(in_place::recovered(read_rest(fs, &file, max).await?)))
}

/// Reads an open file to its end, which must come within `max` bytes.
pub(crate) async fn read_rest<F: FileSystem>(fs: &F, file: &F::File, max: u64) -> io::Result<Vec<u8>> {
    let (mut contents, mut chunk) = (Vec::new(), vec![0; CHUNK]);
    while contents.len() as u64 <= max {
        match fs.read(file, &mut chunk).await? {
            0 => return Ok(contents),
            read => contents.extend_from_slice(&chunk[..read]),
        }
    }
    Err(io::ErrorKind::FileTooLarge.into())
}
