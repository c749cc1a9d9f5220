//! Finds the files of the append-only file, and decides what is loaded at the start.

use super::contents::{Contents, checksum, is_by_tanist};
use super::unusable;
use crate::create_directory;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};
use tanist_aof::{FIRST_LINE, FileEntry, FileNames, Manifest};
use tanist_config::ServerConfig;
use tanist_durable::{FileSystem, Kind, describe, if_found, read_whole, replace};
use tanist_node::{FoundFiles, Location};
use tanist_text::lossless;

/// Maximum size of a manifest in bytes.
const MAX_MANIFEST: u64 = 16 << 20;

/// What to load at the start.
#[derive(Debug)]
pub enum Source {
    /// The snapshot file, if there is one.
    Snapshot,
    /// These files.
    Files(Manifest),
}

/// Decides what to load at the start, and moves an old single file into the directory. `saved` is
/// [`tanist_node::Node::preferred_snapshots`].
///
/// # Errors
/// The text for the log, if the files cannot be used.
pub async fn find(
    fs: &impl FileSystem,
    config: &ServerConfig,
    saved: Option<&[u64]>,
) -> Result<Source, String> {
    let location = Location::of(config);
    if !config.appendonly {
        return Ok(Source::Snapshot);
    }
    let failed = |error| unusable(&location.dir, &error);
    let mut manifest = read_manifest(fs, &location).await?;
    adopt_single_file(fs, config, &location, &mut manifest).await?;
    if manifest.files().next().is_none() {
        // A replica gets its data from the primary.
        if has_foreign_data(fs, config, &location).await.map_err(failed)? && config.replicaof.is_none() {
            return Err(format!(
                "The directory {} contains data of an append-only file, but its manifest {} is missing. Restore the \
                 manifest, or move the files away to start without them.",
                location.dir.display(),
                location.manifest.display()
            ));
        }
        let files = unlisted(fs, config, &location).await.map_err(failed)?;
        set_aside(fs, files, &location, "is missing").await.map_err(failed)?;
        return Ok(Source::Snapshot);
    }
    let snapshot = lossless::path(&config.dbfilename);
    if !is_replaced(fs, &snapshot, saved, &location, &manifest).await.map_err(failed)? {
        if manifest.incremental.is_empty() {
            // The manifest may have lost its last line.
            let mut names = files_beside(fs, config, manifest.clone()).await.map_err(failed)?.names;
            let later = names.take_leftovers().into_iter().filter(|name| name.ends_with(".incr.aof"));
            let files = later.map(|name| location.path(&name)).collect();
            set_aside(fs, files, &location, "does not list it").await.map_err(failed)?;
        }
        return Ok(Source::Files(manifest));
    }
    let kept = move_away(fs, &location).await.map_err(failed)?;
    tracing::warn!(
        "{} is newer than the append-only file of another server, and this node has saved it, so it is loaded. The \
         directory {} was renamed to {}.",
        snapshot.display(),
        location.dir.display(),
        kept.display()
    );
    Ok(Source::Snapshot)
}

/// Gives the directory of the append-only file an unused name. Returns that name.
pub(super) async fn move_away(fs: &impl FileSystem, location: &Location) -> io::Result<PathBuf> {
    let mut kept = location.dir.with_extension("replaced");
    for number in 2.. {
        if if_found(fs.metadata(&kept).await)?.is_none() {
            break;
        }
        kept.set_extension(format!("replaced-{number}"));
    }
    fs.rename(&location.dir, &kept).await.map(|()| kept)
}

/// Returns the files that exist in the directory of the append-only file, so that new ones get other names.
///
/// # Errors
/// Errors of the disk. A directory that this process cannot use at all counts as empty.
pub async fn existing_files(fs: &impl FileSystem, config: &ServerConfig) -> io::Result<FoundFiles> {
    // The files of a manifest that cannot be read count as leftovers.
    let manifest = read_manifest(fs, &Location::of(config)).await.unwrap_or_default();
    let single = fs.metadata(&lossless::path(&config.appendfilename)).await;
    let has_single_file = single.is_ok_and(|file| file.kind == Kind::File);
    Ok(FoundFiles { has_single_file, ..files_beside(fs, config, manifest).await? })
}

/// Like [`existing_files`], for a manifest that was read already.
pub(super) async fn files_beside(
    fs: &impl FileSystem,
    config: &ServerConfig,
    manifest: Manifest,
) -> io::Result<FoundFiles> {
    use io::ErrorKind::{InvalidFilename, NotADirectory, NotFound, PermissionDenied};
    let location = Location::of(config);
    let present = match names_in(fs, &location).await {
        Err(error)
            if matches!(error.kind(), NotFound | NotADirectory | PermissionDenied | InvalidFilename) =>
        {
            Vec::new()
        }
        names => names?,
    };
    let names = FileNames::of(&config.appendfilename, &manifest, present);
    Ok(FoundFiles { manifest, names, ..FoundFiles::default() })
}

async fn names_in(fs: &impl FileSystem, location: &Location) -> io::Result<Vec<String>> {
    Ok(fs.list(&location.dir).await?.iter().map(|name| lossless::text(name.as_bytes())).collect())
}

/// Reads the manifest. It is empty if there is none.
pub(super) async fn read_manifest(fs: &impl FileSystem, location: &Location) -> Result<Manifest, String> {
    let shown = location.manifest.display();
    let bytes = read_whole(fs, &location.manifest, MAX_MANIFEST)
        .await
        .map_err(|error| format!("Can't read the manifest {shown}: {}", describe(&error)))?;
    let Some(bytes) = bytes else { return Ok(Manifest::default()) };
    Manifest::parse(&bytes).map_err(|error| format!("Can't load the AOF manifest file {shown}, {error}"))
}

/// Whether another server has left files with data that a manifest should list. Tanist leaves unlisted files when it ends
/// during a first rewrite, or just after it has copied the snapshot file.
async fn has_foreign_data(
    fs: &impl FileSystem,
    config: &ServerConfig,
    location: &Location,
) -> io::Result<bool> {
    for path in unlisted(fs, config, location).await? {
        if is_by_tanist(fs, &path).await? == Some(false) {
            let contents = Contents::read(fs, &path).await?;
            let snapshot = if_found(Contents::read(fs, &lossless::path(&config.dbfilename)).await)?;
            if contents.has_data && snapshot.is_none_or(|snapshot| !contents.is_copy_of(&snapshot)) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Renames those of these unlisted files that have data, so that no rewrite deletes them. They may be from a
/// first rewrite that did not end, but an operator may also have copied them without their manifest.
async fn set_aside(
    fs: &impl FileSystem,
    files: Vec<PathBuf>,
    location: &Location,
    why: &str,
) -> io::Result<()> {
    for path in files {
        if fs.metadata(&path).await?.len > FIRST_LINE.len() as u64
            && Contents::read(fs, &path).await?.has_data
        {
            let mut kept = path.clone().into_os_string();
            while if_found(fs.metadata(kept.as_ref()).await)?.is_some() {
                kept.push(tanist_aof::UNLISTED);
            }
            fs.rename(&path, kept.as_ref()).await?;
            tracing::warn!(
                "{} is not loaded, because the manifest {} {why}. It was renamed to {}. To load it, stop the \
                 server and restore the file's name and its manifest; otherwise delete it. That manifest lacks the writes \
                 since this start, so copy the directory first.",
                path.display(),
                location.manifest.display(),
                kept.display()
            );
        }
    }
    Ok(())
}

/// Returns the base and incremental files in a directory without a manifest.
async fn unlisted(
    fs: &impl FileSystem,
    config: &ServerConfig,
    location: &Location,
) -> io::Result<Vec<PathBuf>> {
    let present = if_found(names_in(fs, location).await)?.unwrap_or_default();
    let names = FileNames::of(&config.appendfilename, &Manifest::default(), present).take_leftovers();
    Ok(names.iter().map(|name| location.path(name)).collect())
}

/// Before version 7, Redis had a single file in `dir`. It becomes the base file.
async fn adopt_single_file(
    fs: &impl FileSystem,
    config: &ServerConfig,
    location: &Location,
    manifest: &mut Manifest,
) -> Result<(), String> {
    let old = lossless::path(&config.appendfilename);
    let entry = FileEntry { name: config.appendfilename.clone(), seq: 1 };
    let is_listed = manifest.base.as_ref() == Some(&entry) && manifest.incremental.is_empty();
    let moved = location.path(&entry.name);
    let adopt = async {
        if !(is_listed || manifest.files().next().is_none())
            || if_found(fs.metadata(&moved).await)?.is_some()
            || if_found(fs.metadata(&old).await)?.is_none_or(|old| old.kind != Kind::File)
        {
            return Ok(());
        }
        create_directory(fs, &location.dir).await?;
        manifest.base = Some(entry);
        // In this order an interruption does no harm: the next start finds the file in either place.
        replace(fs, &location.manifest, |_| manifest.encode()).await?;
        fs.rename(&old, &moved).await?;
        fs.sync_directory_of(&moved).await?;
        fs.sync_directory_of(&old).await?;
        tracing::info!(
            "The single append-only file {} was moved to {} and is now the base file.",
            old.display(),
            location.dir.display()
        );
        Ok(())
    };
    adopt.await.map_err(|error| unusable(&old, &error))
}

/// Whether another server wrote the append-only file, and this node has saved a snapshot with data after the last write
/// to it. Only the state file shows that: the files of other servers have no replication id.
async fn is_replaced(
    fs: &impl FileSystem,
    snapshot: &Path,
    saved: Option<&[u64]>,
    location: &Location,
    manifest: &Manifest,
) -> io::Result<bool> {
    for entry in manifest.files().rev() {
        // Loading reports a missing file.
        match if_found(is_by_tanist(fs, &location.path(&entry.name)).await)?.flatten() {
            Some(true) => return Ok(false),
            Some(false) => break,
            None => {}
        }
    }
    let sum = checksum(fs, snapshot).await.unwrap_or_default();
    if !sum.zip(saved).is_some_and(|(sum, saved)| saved.contains(&sum)) {
        return Ok(false);
    }
    let Some(written) = last_write(fs, location, manifest).await? else { return Ok(false) };
    let Ok(contents) = Contents::read(fs, snapshot).await else { return Ok(false) };
    let written = written.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() as i64;
    // Snapshots store whole seconds.
    Ok(contents.has_data && contents.started_at.is_some_and(|started_at| started_at > written))
}

/// The last write to any of the files that contains data.
async fn last_write(
    fs: &impl FileSystem,
    location: &Location,
    manifest: &Manifest,
) -> io::Result<Option<SystemTime>> {
    let mut last = None;
    for entry in manifest.files() {
        let path = location.path(&entry.name);
        if let Some(file) = if_found(fs.metadata(&path).await)?
            && Contents::read(fs, &path).await?.has_data
        {
            last = last.max(file.modified);
        }
    }
    Ok(last)
}
