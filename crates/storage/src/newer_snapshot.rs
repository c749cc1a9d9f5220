//! A snapshot file that is newer than the append-only file, which is loaded instead.
//!
//! Usually the node has saved it itself, with the data that the append-only file has too. Otherwise it may be a backup
//! that an operator has put there, or the only copy of a run with `appendonly no`. The next save would replace it, so it
//! gets a second name, and the log says how to load it.

use crate::{CHUNK, Host};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tanist_aof::Manifest;
use tanist_config::ServerConfig;
use tanist_durable::{FileSystem, Metadata, Mode, describe, if_found};
use tanist_node::Location;
use tanist_rdb::{Item, Limits, Reader};
use tanist_text::lossless;
use tanist_types::LogPos;

/// A snapshot file with data that has changed after the last write to the append-only file.
#[derive(Debug)]
pub struct NewerSnapshot {
    path: PathBuf,
    file: Metadata,
    head: Head,
    /// The last write to the append-only file.
    log_written: SystemTime,
}

/// The fields at the beginning of a snapshot.
#[derive(Debug, Default)]
struct Head {
    /// When the save began, in seconds since 1970.
    began: u64,
    position: Option<LogPos>,
    /// Only in snapshots of Tanist.
    lineage: Option<String>,
    is_empty: bool,
}

impl NewerSnapshot {
    /// Returns the snapshot file if it is newer than the files of the manifest. Call it before they are loaded, which
    /// may write to them. A file that cannot be read does not prevent the start.
    pub async fn find(fs: &impl FileSystem, config: &ServerConfig, manifest: &Manifest) -> Option<Self> {
        let (path, location) = (lossless::path(&config.dbfilename), Location::of(config));
        let file = fs.metadata(&path).await.ok()?;
        let (mut written, mut changed) = (None, None);
        for entry in manifest.files() {
            let log = fs.metadata(&location.path(&entry.name)).await.ok()?;
            (written, changed) = (written.max(log.modified), changed.max(log.changed));
        }
        // `mv` and `cp -p` keep the time of the last write. `chown -R` changes all files at about the same time.
        let was_moved = file.changed > changed.map(|at| at + Duration::from_secs(1));
        if file.modified <= written && !was_moved {
            return None;
        }
        let head = Head::read(fs, &path).await.ok().filter(|head| !head.is_empty)?;
        Some(NewerSnapshot { path, file, head, log_written: written? })
    }

    /// Keeps the file and logs a warning, unless it has the data that was loaded. Call it before the node serves.
    pub async fn report(self, host: &impl Host) {
        let began = UNIX_EPOCH + Duration::from_secs(self.head.began);
        // The file of a save is created when the save begins, and a copy later.
        let saved_at = self.file.created.filter(|at| *at < began + Duration::from_secs(2));
        let (end, is_related) = host.with_node(|node, _, _| node.compare_log(self.head.lineage.as_deref()));
        if self.head.position == Some(end) && (is_related || saved_at.is_some()) {
            return;
        }
        let name = self.path.display();
        let skipped = format!(
            "{name} is newer than the append-only file, but is not loaded because appendonly is yes."
        );
        // The files of other servers have no position. They save at their shutdown, just after the last write.
        let margin = Duration::from_secs(self.head.lineage.is_none().into());
        // An older save that was moved back may be the only copy.
        let was_moved = self.file.changed > self.file.modified.map(|at| at + Duration::from_secs(2));
        if !was_moved && saved_at.is_some_and(|at| at <= self.log_written + margin) {
            return tracing::info!(
                "{skipped} That is normal if a save was running during the last write. To load a backup, use 'tanist \
                 restore'."
            );
        }
        match self.keep(host.fs()).await {
            Ok(kept) => tracing::warn!(
                "{skipped} It is kept as {0}. To load it, stop the node and run 'tanist restore {0} --config <file>'; \
                 otherwise delete it.",
                host.fs().absolute(&kept).display()
            ),
            Err(error) => tracing::warn!(
                "{skipped} The next save replaces it, and it cannot be kept under another name: {}. To load it, copy \
                 it now, stop the node and run 'tanist restore' with the copy.",
                describe(&error)
            ),
        }
    }

    /// Gives the file a second name, which needs no space until the next save. Returns that name.
    async fn keep(&self, fs: &impl FileSystem) -> io::Result<PathBuf> {
        let (target, _) = fs.target(&self.path);
        let mut number = 0;
        loop {
            number += 1;
            let mut kept = target.clone().into_os_string();
            kept.push(format!(".not-loaded-{number}"));
            let kept = PathBuf::from(kept);
            match if_found(fs.metadata(&kept).await)? {
                // An earlier start has kept it.
                Some(other) if other == self.file => return Ok(kept),
                Some(_) => {}
                None => {
                    fs.link(&target, &kept).await?;
                    return fs.sync_directory_of(&kept).await.map(|()| kept);
                }
            }
        }
    }
}

impl Head {
    async fn read(fs: &impl FileSystem, path: &Path) -> io::Result<Head> {
        let (file, mut chunk) = (fs.open(path, Mode::Read).await?, vec![0; CHUNK]);
        let read = fs.read(&file, &mut chunk).await?;
        let mut reader = Reader::new(Limits { databases: u16::MAX, ..Limits::default() });
        reader.feed(&chunk[..read]);
        let mut head = Head { is_empty: read == 0, ..Head::default() };
        loop {
            match reader.next_item() {
                Ok(Some(Item::Aux { key, value })) => {
                    let text = String::from_utf8(value.to_vec()).unwrap_or_default();
                    match key {
                        b"ctime" => head.began = text.parse::<u32>().map_or(0, u64::from),
                        b"repl-offset" => head.position = text.parse().ok().map(LogPos),
                        b"tanist-lineage" => head.lineage = Some(text),
                        _ => {}
                    }
                }
                Ok(Some(Item::SelectDb(_) | Item::ResizeDb { .. })) => {}
                Ok(Some(Item::End)) => return Ok(Head { is_empty: true, ..head }),
                _ => return Ok(head),
            }
        }
    }
}
