//! What the bytes of a file show about it, without loading it.

use crate::CHUNK;
use std::io;
use std::path::Path;
use tanist_aof::FIRST_LINE;
use tanist_durable::{FileSystem, Mode};
use tanist_rdb::{Item, Limits, Reader, Str};

/// Tanist's marks are within this many bytes from the beginning of its files.
const HEAD: usize = 4096;

/// Whether Tanist wrote this file; `None` if it is empty, or a power failure has left nothing of its first line.
pub(super) async fn is_by_tanist(fs: &impl FileSystem, path: &Path) -> io::Result<Option<bool>> {
    let head = read_head(fs, path).await?;
    let is_blank =
        head.len() <= FIRST_LINE.len() && head.iter().zip(FIRST_LINE).all(|(a, b)| *a == 0 || a == b);
    Ok((!is_blank || head == FIRST_LINE).then(|| has(&head, b"#TANIST-") || has(&head, b"tanist-lineage")))
}

/// Whether a base or incremental file begins with the position and the replication id of its data.
pub(super) async fn names_replication_id(fs: &impl FileSystem, path: &Path) -> io::Result<bool> {
    let head = read_head(fs, path).await?;
    Ok(has(&head, b"#TANIST-LOG:") || has(&head, b"tanist-lineage"))
}

async fn read_head(fs: &impl FileSystem, path: &Path) -> io::Result<Vec<u8>> {
    let file = fs.open(path, Mode::Read).await?;
    let mut head = vec![0; fs.file_metadata(&file).await?.len.min(HEAD as u64) as usize];
    fs.read_at(&file, &mut head, 0).await?;
    Ok(head)
}

fn has(head: &[u8], mark: &[u8]) -> bool {
    head.windows(mark.len()).any(|window| window == mark)
}

/// Returns the checksum at the end of a snapshot file; `None` if it was saved without one.
pub(super) async fn checksum(fs: &impl FileSystem, path: &Path) -> io::Result<Option<u64>> {
    let (file, mut sum) = (fs.open(path, Mode::Read).await?, [0; 8]);
    let Some(at) = fs.file_metadata(&file).await?.len.checked_sub(8) else { return Ok(None) };
    fs.read_at(&file, &mut sum, at).await?;
    Ok(Some(u64::from_le_bytes(sum)).filter(|sum| *sum != 0))
}

/// Whether two files have the same bytes.
pub(super) async fn is_equal(fs: &impl FileSystem, one: &Path, other: &Path) -> io::Result<bool> {
    let (one, other) = (fs.open(one, Mode::Read).await?, fs.open(other, Mode::Read).await?);
    let len = fs.file_metadata(&one).await?.len;
    if len != fs.file_metadata(&other).await?.len {
        return Ok(false);
    }
    let (mut ones, mut others) = (vec![0; CHUNK], vec![0; CHUNK]);
    for at in (0..len).step_by(CHUNK) {
        let size = (len - at).min(CHUNK as u64) as usize;
        fs.read_at(&one, &mut ones[..size], at).await?;
        fs.read_at(&other, &mut others[..size], at).await?;
        if ones[..size] != others[..size] {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Result of reading the beginning of a file.
#[derive(Default)]
pub(super) struct Contents {
    /// Start of the snapshot in seconds since 1970.
    pub(super) started_at: Option<i64>,
    /// It contains keys, functions or commands.
    pub(super) has_data: bool,
    /// Size of the file in bytes.
    len: u64,
}

impl Contents {
    /// Whether both files have the same size and time.
    pub(super) fn is_copy_of(&self, other: &Contents) -> bool {
        (self.started_at, self.len) == (other.started_at, other.len)
    }

    pub(super) async fn read(fs: &impl FileSystem, path: &Path) -> io::Result<Contents> {
        let file = fs.open(path, Mode::Read).await?;
        let mut reader = Reader::new(Limits::ANY);
        let mut contents = Contents { len: fs.file_metadata(&file).await?.len, ..Contents::default() };
        let mut chunk = vec![0; CHUNK];
        let mut read = fs.read(&file, &mut chunk).await?;
        if read == 0 {
            return Ok(contents);
        }
        reader.feed(&chunk[..read]);
        loop {
            match reader.next_item() {
                Ok(Some(Item::Aux { key: b"ctime", value: Str::Int(at) })) => contents.started_at = Some(at),
                Ok(Some(Item::Aux { .. } | Item::SelectDb(_) | Item::ResizeDb { .. })) => {}
                // Commands may follow the snapshot.
                Ok(Some(Item::End)) => {
                    contents.has_data = !reader.rest().is_empty() || fs.read(&file, &mut chunk).await? > 0;
                    return Ok(contents);
                }
                Ok(None) if read > 0 => {
                    read = fs.read(&file, &mut chunk).await?;
                    reader.feed(&chunk[..read]);
                }
                _ => return Ok(Contents { has_data: true, ..contents }),
            }
        }
    }
}
