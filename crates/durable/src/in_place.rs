//! Crash-safe writes to a file that cannot be replaced.
//!
//! First a complete copy of the new contents is appended, then the old contents are overwritten, then the
//! copy is truncated. Each step is durable before the next one begins:
//!
//! | on disk | a reader gets |
//! | --- | --- |
//! | old, zeros, all or part of the copy's header | old |
//! | old, zeros, header, part of the copy | old |
//! | old and new mixed, zeros, header, copy | the copy |
//! | new | new |
//!
//! So a zero byte shows that a write was interrupted. Text files contain none.

use crate::atomic_file::not_a_file;
use crate::file_system::{FileSystem, Kind, Mode};
use crate::whole_file::read_rest;
use crc_fast::{CrcAlgorithm, checksum};
use std::io;
use std::path::Path;

/// Start of a copy's header. The length, the checksum and a line feed follow.
const HEADER: &[u8] = b"tanist-copy ";

/// Replaces the contents of the existing file at `path`.
pub(crate) async fn write(fs: &impl FileSystem, path: &Path, contents: &[u8]) -> io::Result<()> {
    let file = fs.open(path, Mode::Update).await?;
    if fs.file_metadata(&file).await?.kind != Kind::File {
        return Err(not_a_file());
    }
    let on_disk = read_rest(fs, &file, u64::MAX).await?;
    let old = recovered(on_disk.clone());
    if old != on_disk {
        finish(fs, &file, &old).await?;
    }
    if old == contents {
        return fs.sync(&file).await;
    }
    if let Err(error) = add_copy(fs, &file, old.len(), contents).await {
        // Usually the disk is full. If truncating fails too, readers ignore the incomplete copy.
        let _ = fs.set_len(&file, old.len() as u64).await;
        return Err(error);
    }
    finish(fs, &file, contents).await
}

/// Appends a copy of `contents`, after the end of both the old and the new contents.
async fn add_copy<F: FileSystem>(fs: &F, file: &F::File, old: usize, contents: &[u8]) -> io::Result<()> {
    let at = old.max(contents.len()) as u64 + 1;
    let header = header(contents);
    fs.write_at(file, &header, at).await?;
    fs.sync(file).await?;
    fs.write_at(file, contents, at + header.len() as u64).await?;
    fs.sync(file).await
}

/// Overwrites the file with contents of which it has a durable copy.
async fn finish<F: FileSystem>(fs: &F, file: &F::File, contents: &[u8]) -> io::Result<()> {
    fs.write_at(file, contents, 0).await?;
    fs.sync(file).await?;
    fs.set_len(file, contents.len() as u64).await?;
    fs.sync(file).await
}

fn header(contents: &[u8]) -> Vec<u8> {
    let checksum = checksum(CrcAlgorithm::Crc64Redis, contents);
    [HEADER, format!("{} {checksum:016x}\n", contents.len()).as_bytes()].concat()
}

/// Returns the contents of a file with these bytes: after an interrupted write the old or the new ones, else
/// the bytes unchanged.
pub(crate) fn recovered(mut bytes: Vec<u8>) -> Vec<u8> {
    let Some(end) = bytes.iter().position(|&b| b == 0) else { return bytes };
    let begin = bytes[end..].iter().position(|&b| b != 0).map_or(bytes.len(), |zeros| end + zeros);
    let rest = &bytes[begin..];
    if end == 0 && rest.is_empty() {
        // Only zeros: not written by this module.
        return bytes;
    }
    let line = rest.iter().position(|&b| b == b'\n').map_or(rest.len(), |at| at + 1);
    if rest.starts_with(HEADER) && header(&rest[line..]) == rest[..line] {
        return bytes.split_off(begin + line);
    }
    // The file may have its new length but not yet all bytes.
    let written = rest.len() - rest.iter().rev().take_while(|b| **b == 0).count();
    if rest.starts_with(HEADER) || HEADER.starts_with(&rest[..written]) {
        bytes.truncate(end);
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The contents that a reader gets from a file with these parts.
    fn read(parts: &[&[u8]]) -> Vec<u8> {
        recovered(parts.concat())
    }

    #[test]
    fn a_crash_at_any_byte_leaves_old_or_new_contents() {
        for (old, new) in [("old\n", "new and longer\n"), ("old and longer\n", "new\n"), ("", "new\n")] {
            let (old, new) = (old.as_bytes(), new.as_bytes());
            let gap = vec![0; old.len().max(new.len()) + 1 - old.len()];
            let copy = [header(new), new.to_vec()].concat();
            for cut in 0..copy.len() {
                // The file may have its new length before it has the bytes.
                let unwritten = vec![0; copy.len() - cut];
                assert_eq!(
                    read(&[old, &gap, &copy[..cut]]),
                    if old.is_empty() && cut == 0 { &gap[..] } else { old }
                );
                if cut > 0 {
                    assert_eq!(read(&[old, &gap, &copy[..cut], &unwritten]), old, "{cut}");
                }
            }
            let whole = [old, &gap, &copy].concat();
            for cut in 0..=new.len() {
                assert_eq!(read(&[&new[..cut], &whole[cut..]]), new);
            }
        }
    }

    #[test]
    fn other_files_with_zeros_are_unchanged() {
        for bytes in [&b"port 1\n"[..], b"", b"\0\0\0", b"# \0 a comment\n", b"p\0o\0r\0t\0"] {
            assert_eq!(recovered(bytes.to_vec()), bytes);
        }
    }
}
