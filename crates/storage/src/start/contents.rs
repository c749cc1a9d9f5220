//! What the beginning of a file shows about it.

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
    let file = fs.open(path, Mode::Read).await?;
    let mut head = vec![0; fs.file_metadata(&file).await?.len.min(HEAD as u64) as usize];
    fs.read_at(&file, &mut head, 0).await?;
    let has = |mark: &[u8]| head.windows(mark.len()).any(|window| window == mark);
    let is_blank =
        head.len() <= FIRST_LINE.len() && head.iter().zip(FIRST_LINE).all(|(a, b)| *a == 0 || a == b);
    Ok((!is_blank || head == FIRST_LINE).then(|| has(b"#TANIST-") || has(b"tanist-lineage")))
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
        let mut reader = Reader::new(Limits { databases: u16::MAX, ..Limits::default() });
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
