//! The snapshot file beside an append-only file, which is loaded instead.
//!
//! The file may be a backup that an operator has put there, or the only copy of another server's last run. The next
//! save would replace it, so it gets a second name, and the log says how to load it. That is left out only if the file
//! has no data, has the data of the append-only file or of its base, or is the node's last save from the same history.

use super::contents::{checksum, is_equal, names_replication_id};
use crate::{CHUNK, Host};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tanist_aof::Manifest;
use tanist_config::ServerConfig;
use tanist_durable::{FileSystem, Kind, Metadata, Mode, describe, if_found};
use tanist_node::{Location, Node, SnapshotPoint};
use tanist_rdb::{Item, Limits, Reader};
use tanist_text::lossless;
use tanist_types::LogPos;

/// Maximum time between two steps of a save that follow each other. Snapshots store whole seconds.
pub(super) const SAVE_STEP: Duration = Duration::from_secs(2);

/// A snapshot file with data that is not loaded.
#[derive(Debug)]
pub struct SkippedSnapshot {
    path: PathBuf,
    file: Metadata,
    head: Head,
    log: LogFacts,
    /// The second name that an earlier start has given to the same data.
    kept: Option<PathBuf>,
}

/// The fields at the beginning of a snapshot, and its checksum.
#[derive(Debug, Default)]
pub(super) struct Head {
    /// When the save began, in seconds since 1970.
    began: u64,
    /// The version of Redis that the server has reported.
    version: String,
    pub(super) position: Option<LogPos>,
    /// Only in snapshots of Tanist.
    pub(super) lineage: Option<String>,
    pub(super) checksum: Option<u64>,
    pub(super) is_empty: bool,
}

/// The append-only file before it is loaded.
#[derive(Debug, Default)]
struct LogFacts {
    last_write: Option<SystemTime>,
    /// It has none if it is from another server, or began with its snapshot, and Tanist has not appended to it.
    has_replication_id: bool,
}

impl SkippedSnapshot {
    /// Returns the snapshot file, unless it is empty or a copy of the base file. Call it before the files of the manifest
    /// are loaded, which may write to them. A file that cannot be read does not prevent the start.
    pub async fn find(fs: &impl FileSystem, config: &ServerConfig, manifest: &Manifest) -> Option<Self> {
        let (path, location) = (lossless::path(&config.dbfilename), Location::of(config));
        let file = fs.metadata(&path).await.ok().filter(|file| file.kind == Kind::File && file.len > 0)?;
        let head = Head::read(fs, &path).await.unwrap_or_default();
        if head.is_empty {
            return None;
        }
        if let Some(base) = &manifest.base
            && is_equal(fs, &path, &location.path(&base.name)).await.unwrap_or(false)
        {
            return None;
        }
        let mut log = LogFacts::default();
        for entry in manifest.files() {
            // Loading reports a file that cannot be read.
            let path = location.path(&entry.name);
            log.last_write = log.last_write.max(fs.metadata(&path).await.ok()?.modified);
            log.has_replication_id |= names_replication_id(fs, &path).await.ok()?;
        }
        let kept = find_kept(fs, &path, &file).await;
        Some(SkippedSnapshot { path, file, head, log, kept })
    }

    /// Keeps the file and logs a warning, unless the next save may replace it. Call it before the node serves.
    pub async fn keep_if_needed(self, host: &impl Host) {
        let is_dispensable = host.with_node(|node, _, _| {
            let is_dispensable = self.is_dispensable(node);
            node.skip_snapshot(self.head.checksum);
            is_dispensable
        });
        if is_dispensable {
            return;
        }
        let skipped = format!(
            "{} may have other data than the append-only file, but is not loaded because appendonly is yes.",
            self.path.display()
        );
        match self.keep(host.fs()).await {
            Ok(kept) => tracing::warn!(
                "{skipped} It is kept as {}. To load it, stop the node and run 'tanist restore BACKUP --config FILE' \
                 with that path; otherwise delete it.",
                host.fs().absolute(&kept).display()
            ),
            Err(error) => tracing::warn!(
                "{skipped} The next save replaces it, and it cannot be kept under another name: {}. To load it, copy \
                 it now, stop the node and run 'tanist restore' with the copy.",
                describe(&error)
            ),
        }
    }

    /// Whether the file has the data that the node has loaded, or is its last save before the writes that followed.
    fn is_dispensable(&self, node: &Node) -> bool {
        let (Some(lineage), Some(position)) = (&self.head.lineage, self.head.position) else { return false };
        // An earlier backup of the same node differs from its last save only by the record in the state file. A
        // standalone node has no such file.
        let is_last_save =
            self.head.checksum.zip(node.saved_snapshots()).map(|(sum, saved)| saved.contains(&sum));
        match node.locate_snapshot(lineage, position) {
            SnapshotPoint::End => true,
            SnapshotPoint::Earlier => is_last_save.unwrap_or_else(|| self.is_untouched_save()),
            // The node draws another id at each start until it appends to such a file.
            SnapshotPoint::SameLength if !self.log.has_replication_id => {
                is_last_save.unwrap_or_else(|| self.head.is_save_of(&self.file))
            }
            SnapshotPoint::SameLength | SnapshotPoint::Unrelated => false,
        }
    }

    /// Whether the times of the file show a save that began before the last write, and no copy or move afterwards.
    fn is_untouched_save(&self) -> bool {
        let Metadata { created, modified, changed, .. } = self.file;
        self.head.is_save_of(&self.file)
            && created.or(modified) <= self.log.last_write
            && changed <= modified.map(|at| at + SAVE_STEP)
    }

    /// Gives the file a second name, which needs no space until the next save, or else moves it. Returns that name.
    async fn keep(&self, fs: &impl FileSystem) -> io::Result<PathBuf> {
        if let Some(kept) = &self.kept {
            return Ok(kept.clone());
        }
        let (target, _) = fs.target(&self.path);
        let mut number = 1;
        while if_found(fs.metadata(&kept_name(&target, number)).await)?.is_some() {
            number += 1;
        }
        let kept = kept_name(&target, number);
        // Linux refuses a link to the file of another user, and some file systems have no links.
        if fs.link(&target, &kept).await.is_err() {
            fs.rename(&target, &kept).await?;
        }
        fs.sync_directory_of(&kept).await.map(|()| kept)
    }
}

fn kept_name(target: &Path, number: u32) -> PathBuf {
    let mut name = target.as_os_str().to_owned();
    name.push(format!(".not-loaded-{number}"));
    name.into()
}

/// Returns the name under which the data of the snapshot file is kept already.
async fn find_kept(fs: &impl FileSystem, path: &Path, file: &Metadata) -> Option<PathBuf> {
    let (target, _) = fs.target(path);
    let mut number = 0;
    loop {
        number += 1;
        let kept = kept_name(&target, number);
        // Equal times show a second name of the same file, which need not be read.
        if fs.metadata(&kept).await.ok()? == *file || is_equal(fs, path, &kept).await.unwrap_or(false) {
            return Some(kept);
        }
    }
}

impl Head {
    /// Returns the beginning of the second in which the save began.
    pub(super) fn began(&self) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(self.began)
    }

    /// Whether the file was created when this snapshot began, as far as the file system records that.
    pub(super) fn is_save_of(&self, file: &Metadata) -> bool {
        let began = self.began();
        file.created.is_none_or(|at| began < at + SAVE_STEP && at < began + SAVE_STEP)
    }

    /// A node without replicas and without the append-only file writes no field that Redis lacks.
    pub(super) fn may_be_by_tanist(&self) -> bool {
        self.lineage.is_some() || self.position.is_none() && self.version == tanist_node::REDIS_VERSION
    }

    pub(super) async fn read(fs: &impl FileSystem, path: &Path) -> io::Result<Head> {
        let (file, mut chunk) = (fs.open(path, Mode::Read).await?, vec![0; CHUNK]);
        let read = fs.read(&file, &mut chunk).await?;
        let mut reader = Reader::new(Limits::ANY);
        reader.feed(&chunk[..read]);
        let mut head = Head { checksum: checksum(fs, path).await?, ..Head::default() };
        loop {
            match reader.next_item() {
                Ok(Some(Item::Aux { key, value })) => {
                    let text = String::from_utf8(value.to_vec()).unwrap_or_default();
                    match key {
                        b"ctime" => head.began = text.parse::<u32>().map_or(0, u64::from),
                        b"redis-ver" => head.version = text,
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
