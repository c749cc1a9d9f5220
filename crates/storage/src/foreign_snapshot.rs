//! Keeps a snapshot file that was put in place while the node ran, such as a backup, before a save replaces it.

use crate::Host;
use crate::set_aside::keep_snapshot;
use std::io;
use std::path::{Path, PathBuf};
use tanist_durable::{FileSystem, Mode, if_found};

/// The first bytes of a snapshot have its time and its position in the log.
const HEAD_BYTES: u64 = 512;
/// The last ones have its checksum.
const TAIL_BYTES: u64 = 8;

const NOTE: &str =
    "contents: a snapshot file that was put in place while the node ran, and that a save has replaced\n";

/// Distinguishes snapshots by their content, so that a file which is only touched or moved stays the same.
#[derive(PartialEq, Eq, Debug)]
struct Fingerprint {
    len: u64,
    ends: Vec<u8>,
}

/// The snapshot file as the node has found or saved it.
#[derive(Default)]
pub(crate) struct KnownSnapshot {
    path: PathBuf,
    /// `None` if it could not be read. A missing file counts as an empty one.
    content: Option<Fingerprint>,
}

impl KnownSnapshot {
    /// Records the present file at `path`.
    pub(crate) async fn note(&mut self, fs: &impl FileSystem, path: &Path) {
        *self = KnownSnapshot { path: fs.absolute(path), content: fingerprint(fs, path).await.ok() };
    }

    /// Returns whether the record is for this path.
    pub(crate) fn is_at(&self, fs: &impl FileSystem, path: &Path) -> bool {
        self.path == fs.absolute(path)
    }

    /// Sets the file at `path` aside if it is not the recorded one.
    pub(crate) async fn keep_other(&self, host: &impl Host, path: &Path) {
        let Some(known) = self.content.as_ref().filter(|_| self.is_at(host.fs(), path)) else { return };
        if fingerprint(host.fs(), path).await.is_ok_and(|found| found != *known && found.len > 0)
            && !host.shares_snapshot()
            && host.with_node(|node, _, _| node.config().set_aside)
        {
            tracing::warn!(
                "{} was replaced while this node ran, which restores nothing. To restore a backup, see 'tanist restore \
                 --help'",
                path.display()
            );
            keep_snapshot(host, path, NOTE).await;
        }
    }
}

async fn fingerprint(fs: &impl FileSystem, path: &Path) -> io::Result<Fingerprint> {
    // A pipe would block, and has no length.
    let len = if_found(fs.metadata(path).await)?.map_or(0, |file| file.len);
    let mut ends = vec![0; (len.min(HEAD_BYTES) + len.min(TAIL_BYTES)) as usize];
    if len > 0 {
        let file = fs.open(path, Mode::Read).await?;
        let (head, tail) = ends.split_at_mut(len.min(HEAD_BYTES) as usize);
        fs.read_at(&file, head, 0).await?;
        fs.read_at(&file, tail, len.saturating_sub(TAIL_BYTES)).await?;
    }
    Ok(Fingerprint { len, ends })
}
