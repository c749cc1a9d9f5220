//! An append-only file that is older than the snapshot beside it, because the node has run with `appendonly no`, or an operator has
//! replaced the snapshot of a node that has that file only by default.
//!
//! [`latest_file`] decides. Its facts are only what all versions have written: the positions and lineages in the files, their
//! times, and the node's snapshots and lineage in its state file. Neither file is deleted.

use super::contents::{Contents, is_by_tanist, is_equal};
use super::find::move_away;
use super::skipped_snapshot::{Head, SAVE_STEP};
use super::unusable;
use crate::CHUNK;
use std::io;
use std::path::Path;
use std::time::SystemTime;
use tanist_aof::{FIRST_LINE, Header, Item, Manifest, Scanner};
use tanist_config::ServerConfig;
use tanist_durable::{FileSystem, Metadata, Mode};
use tanist_node::Location;
use tanist_recovery::start::{LaterSnapshot, Latest, latest_file};
use tanist_replication::{Lineage, PersistentState};
use tanist_text::lossless;
use tanist_types::LogPos;

/// The history of a file's data, and the position at which it ends.
type Point = (Lineage, LogPos);

/// Moves the files of the manifest away if the snapshot file has replaced them. Returns whether it has. `choice` is the
/// operator's result for files that do not show one.
///
/// # Errors
/// The text for the log, if only the operator can choose between the files, or the directory cannot be renamed.
pub async fn retire_if_outdated(
    fs: &impl FileSystem,
    config: &ServerConfig,
    manifest: &Manifest,
    stored: &PersistentState,
    choice: Latest,
) -> Result<bool, String> {
    let (path, location) = (lossless::path(&config.dbfilename), Location::of(config));
    let (snapshot, dir) = (path.display(), location.dir.display());
    // Loading reports a file of the manifest that cannot be read. A snapshot that cannot be read is no alternative.
    let later = match placed_snapshot(fs, config, &location, manifest, stored).await {
        Ok(None) => later_snapshot(fs, &path, &location, manifest, stored).await,
        placed => placed,
    };
    let Ok(Some(later)) = later else { return Ok(false) };
    let (found, evidence) = latest_file(&later);
    match if found == Latest::Unknown { choice } else { found } {
        Latest::Log => Ok(false),
        Latest::Snapshot => {
            let kept = move_away(fs, &location).await.map_err(|error| unusable(&location.dir, &error))?;
            tracing::warn!(
                "{snapshot} is loaded instead of the append-only file, because {evidence}. The directory {dir} was renamed to {}; delete it if the node has all data.",
                kept.display()
            );
            Ok(true)
        }
        Latest::Unknown => Err(format!(
            "{snapshot} was saved by a run with appendonly no, and the older append-only file in {dir} has other data. To \
             continue with the data of that run, move {dir} away. To return to the append-only file, move {snapshot} away. \
             Or set the variable TANIST_CONFLICTING_FILES to 'snapshot' or 'append-only-file'."
        )),
    }
}

/// Returns a snapshot that this node has not saved, if its user does not expect an append-only file. Without a state file, that
/// is one which another server has saved after its last write to such a file.
async fn placed_snapshot(
    fs: &impl FileSystem,
    config: &ServerConfig,
    location: &Location,
    manifest: &Manifest,
    stored: &PersistentState,
) -> io::Result<Option<LaterSnapshot>> {
    if !config.has_default_file() || stored.members().is_some() {
        return Ok(None);
    }
    let path = lossless::path(&config.dbfilename);
    let head = Head::read(fs, &path).await?;
    let file = fs.metadata(&path).await?;
    let is_placed = match stored.files.snapshots.checksums() {
        // `redis-cli --rdb` writes such a file beside a running node, whose later writes it lacks.
        Some(_) => {
            stored.files.snapshots.is_backup(head.checksum)
                && file.changed > last_times(fs, location, manifest).await?.0
        }
        None => {
            last_write_before(fs, &file, location, manifest).await?.is_some()
                && matches!(Ending::find(fs, location, manifest).await?, Ending::Foreign)
        }
    };
    let (is_empty, is_recorded) = (head.is_empty, Some(false));
    Ok(is_placed.then(|| LaterSnapshot {
        is_empty,
        is_recorded,
        is_expected_to_load: true,
        ..LaterSnapshot::default()
    }))
}

/// Compares the snapshot with the append-only file. Returns `None` unless this version or an earlier one has written both, and
/// the snapshot last.
async fn later_snapshot(
    fs: &impl FileSystem,
    path: &Path,
    location: &Location,
    manifest: &Manifest,
    stored: &PersistentState,
) -> io::Result<Option<LaterSnapshot>> {
    let file = fs.metadata(path).await?;
    let Some(written) = last_write_before(fs, &file, location, manifest).await? else { return Ok(None) };
    let head = Head::read(fs, path).await?;
    let is_recorded =
        head.checksum.zip(stored.files.snapshots.checksums()).map(|(sum, saved)| saved.contains(&sum));
    if is_recorded == Some(false) || !head.may_be_by_tanist() {
        return Ok(None);
    }
    let log = match Ending::find(fs, location, manifest).await? {
        Ending::Foreign => return Ok(None),
        Ending::At(point) => Some(point),
        Ending::Unnamed => None,
    };
    let mut later = LaterSnapshot {
        is_empty: head.is_empty,
        is_recorded,
        seems_saved_here: head.is_save_of(&file),
        has_rival: has_data(fs, location, manifest).await?,
        ..LaterSnapshot::default()
    };
    match (log, point(&head), &manifest.base) {
        (Some((log, end)), Some((own, position)), _) => {
            let id = own.current().id;
            later.is_ahead = position > end && own.continues(&log, end, position);
            // The node may have drawn another id, under which it has written nothing.
            later.is_contained = log.continues(&own, position, end)
                || position == end && own.segment_before(position).is_none();
            later.was_left = log.successor_of(id).is_some();
            later.has_returned = log.successor_of(id).is_some_and(|next| stored.has_given_up(next.id, id));
            later.follows_resync =
                stored.files.resync.is_some_and(|(source, at)| source == id && at <= position);
            // Snapshots store whole seconds. Within the second of the last write, one of another history is taken for a copy.
            later.seems_saved_here &= own.common_end(position, &log, end).is_some() || head.began() > written;
        }
        (None, Some((_, position)), _) => later.is_contained = position == LogPos::ZERO,
        (_, None, Some(base)) => later.is_contained = is_equal(fs, path, &location.path(&base.name)).await?,
        (_, None, None) => {}
    }
    Ok(Some(later))
}

fn point(head: &Head) -> Option<Point> {
    Some((head.lineage.as_ref()?.parse().ok()?, head.position?))
}

/// Returns the last write to the files of the manifest. `None` unless the snapshot was written after it, and no operator has put
/// those files in place since then.
async fn last_write_before(
    fs: &impl FileSystem,
    snapshot: &Metadata,
    location: &Location,
    manifest: &Manifest,
) -> io::Result<Option<SystemTime>> {
    let (modified, changed) = last_times(fs, location, manifest).await?;
    // A copy of the whole volume, or a change of its owner, has changed the snapshot too.
    let is_untouched = snapshot.changed <= snapshot.modified.map(|at| at + SAVE_STEP);
    Ok(modified.filter(|_| snapshot.modified > modified && !(is_untouched && changed > snapshot.changed)))
}

/// Returns the last write to the files of the manifest, and the last change of any kind.
async fn last_times(
    fs: &impl FileSystem,
    location: &Location,
    manifest: &Manifest,
) -> io::Result<(Option<SystemTime>, Option<SystemTime>)> {
    let (mut modified, mut changed) = (None, fs.metadata(&location.dir).await?.changed);
    for entry in manifest.files() {
        let file = fs.metadata(&location.path(&entry.name)).await?;
        (modified, changed) = (modified.max(file.modified), changed.max(file.changed));
    }
    Ok((modified, changed))
}

async fn has_data(fs: &impl FileSystem, location: &Location, manifest: &Manifest) -> io::Result<bool> {
    for entry in manifest.files() {
        let path = location.path(&entry.name);
        if fs.metadata(&path).await?.len > FIRST_LINE.len() as u64
            && Contents::read(fs, &path).await?.has_data
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Where an append-only file ends.
enum Ending {
    At(Point),
    /// It has only a base without a position.
    Unnamed,
    /// Another server has written its end.
    Foreign,
}

impl Ending {
    /// Reads the files from the last one backwards, until one names a position.
    async fn find(fs: &impl FileSystem, location: &Location, manifest: &Manifest) -> io::Result<Ending> {
        let mut later = 0;
        for entry in manifest.incremental.iter().rev() {
            let path = location.path(&entry.name);
            let tail = Tail::read(fs, &path).await?;
            if tail.is_foreign {
                return Ok(Ending::Foreign);
            }
            later += tail.length;
            if let Some(header) = tail.header {
                let end = LogPos(header.position.0.saturating_add(later));
                return Ok(header.lineage.parse().map_or(Ending::Foreign, |log| Ending::At((log, end))));
            }
        }
        let (Some(base), Some(last)) = (&manifest.base, manifest.files().next_back()) else {
            return Ok(Ending::Foreign);
        };
        if is_by_tanist(fs, &location.path(&last.name)).await? != Some(true) {
            return Ok(Ending::Foreign);
        }
        let path = location.path(&base.name);
        let mut start = point(&Head::read(fs, &path).await?);
        if start.is_none()
            && base.name.ends_with(".aof")
            && let Some(header) = Tail::read(fs, &path).await?.header
        {
            start = header.lineage.parse().ok().map(|log| (log, header.position));
        }
        Ok(start.map_or(Ending::Unnamed, |(log, at)| Ending::At((log, LogPos(at.0.saturating_add(later))))))
    }
}

/// The last header in a file of commands, and the commands after it.
#[derive(Default)]
struct Tail {
    header: Option<Header>,
    /// Their size in bytes.
    length: u64,
    /// Some of them have no checksum.
    is_foreign: bool,
}

impl Tail {
    async fn read(fs: &impl FileSystem, path: &Path) -> io::Result<Tail> {
        let (file, mut chunk) = (fs.open(path, Mode::Read).await?, vec![0; CHUNK]);
        let (mut scanner, mut tail) = (Scanner::new(0), Tail::default());
        loop {
            let checked = scanner.checked_up_to();
            match scanner.next().map_err(|_| io::ErrorKind::InvalidData)? {
                Some(Item::Commands { bytes, at, .. }) => {
                    tail.length += bytes.len() as u64;
                    tail.is_foreign |= checked.is_none_or(|end| end < at + bytes.len() as u64);
                }
                Some(Item::Note { line, .. }) => {
                    if let Some(header) = Header::parse(line) {
                        tail = Tail { header: Some(header), ..Tail::default() };
                    }
                }
                None => match fs.read(&file, &mut chunk).await? {
                    0 => return Ok(tail),
                    read => scanner.feed(&chunk[..read]),
                },
            }
        }
    }
}
