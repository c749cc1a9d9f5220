//! Loads the snapshot file, and begins an append-only file with it.

use super::{pace, unusable};
use crate::{CHUNK, Host, create_directory, lacks_space};
use std::path::Path;
use std::{fmt, io};
use tanist_aof::{BaseFormat, Manifest};
use tanist_config::ServerConfig;
use tanist_durable::{AtomicFile, FileSystem, Mode, describe, if_found, temporary_beside};
use tanist_node::{FoundFiles, LoadError, Location};
use tanist_text::lossless;
use tanist_types::Mono;

/// Why a snapshot was not loaded.
pub(crate) enum Failure {
    Io(io::Error),
    Format(LoadError),
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Io(error) => f.write_str(&describe(error)),
            Failure::Format(error) => error.fmt(f),
        }
    }
}

/// Loads the snapshot file, if there is one. Returns the length of the snapshot. The file may have more bytes, such as the
/// mark that `redis-cli --rdb -` leaves at its end.
pub(super) async fn load(host: &impl Host, config: &ServerConfig) -> Result<Option<u64>, String> {
    let (fs, start) = (host.fs(), host.now());
    let load = async {
        let file = fs.open(&lossless::path(&config.dbfilename), Mode::Read).await;
        let Some(file) = if_found(file).map_err(Failure::Io)? else { return Ok(None) };
        let size = fs.file_metadata(&file).await.ok().map(|file| file.len);
        host.with_node(|node, now, _| node.load_begin(now, size));
        feed_snapshot(host, &file, Some(start)).await?;
        let length = host.with_node(|node, _, _| node.loaded_length());
        let keys = host.with_node(|node, now, outs| node.load_end(now, outs)).map_err(Failure::Format)?;
        tracing::info!("The snapshot has {keys} keys.");
        tracing::info!("Loaded the snapshot in {:.3} seconds.", host.now().since(start).as_secs_f64());
        Ok(Some(length))
    };
    load.await.map_err(|failure| match failure {
        Failure::Io(_) => format!("Can't read the snapshot: {failure}."),
        Failure::Format(_) => format!("Can't load the snapshot: {failure}."),
    })
}

/// Passes a snapshot to the node, which has begun to load. With `start`, the time of that, it pauses between the parts.
pub(crate) async fn feed_snapshot<H: Host>(
    host: &H,
    file: &<H::Fs as FileSystem>::File,
    start: Option<Mono>,
) -> Result<(), Failure> {
    let mut chunk = vec![0; CHUNK];
    loop {
        let read = host.fs().read(file, &mut chunk).await.map_err(Failure::Io)?;
        if read == 0 {
            return Ok(());
        }
        host.with_node(|node, now, _| node.load_bytes(now, &chunk[..read])).map_err(Failure::Format)?;
        if let Some(start) = start {
            pace(host, start).await;
        }
    }
}

/// Creates the base file of a new append-only file: the `loaded` bytes of the snapshot file, or else one without data.
pub(super) async fn create_base(
    host: &impl Host,
    config: &ServerConfig,
    loaded: Option<u64>,
    found: &mut FoundFiles,
) -> Result<(), String> {
    let (fs, location) = (host.fs(), Location::of(config));
    let empty = host.with_node(|node, now, _| node.empty_base(now));
    let is_snapshot = loaded.is_some() || config.aof_use_rdb_preamble;
    let base = found.names.new_base(if is_snapshot { BaseFormat::Snapshot } else { BaseFormat::Commands });
    let path = location.path(&base.name);
    let create = async {
        create_directory(fs, &location.dir).await?;
        if let Some(length) = loaded {
            return copy_or_link(fs, &lossless::path(&config.dbfilename), &path, length).await;
        }
        let new = new_base(fs, &path).await?;
        let written = fs.append(new.file(), if is_snapshot { &empty } else { &[] }).await;
        new.commit(fs, written).await
    };
    create.await.map_err(|error| unusable(&location.dir, &error))?;
    tracing::info!("Began the append-only file with the base file {}", lossless::shown(&base.name));
    found.manifest = Manifest { base: Some(base), ..Manifest::default() };
    Ok(())
}

async fn new_base<F: FileSystem>(fs: &F, path: &Path) -> io::Result<AtomicFile<F>> {
    AtomicFile::create(fs, path, |path| temporary_beside(fs, path)).await
}

/// Copies the snapshot file. A link would be faster, but then copying a backup over the snapshot file would also change
/// the base file. So it is used only if there is no space for a copy. Bytes after `length` would be read as commands.
pub(crate) async fn copy_or_link(
    fs: &impl FileSystem,
    from: &Path,
    to: &Path,
    length: u64,
) -> io::Result<()> {
    let (from, _) = fs.target(from);
    let source = fs.open(&from, Mode::Read).await?;
    let copied = async {
        let (new, mut chunk) = (new_base(fs, to).await?, vec![0; CHUNK]);
        fs.keep_access(new.file(), &from);
        let written = async {
            let mut left = length;
            loop {
                let read = left.min(fs.read(&source, &mut chunk).await? as u64);
                if read == 0 {
                    return Ok(());
                }
                fs.append(new.file(), &chunk[..read as usize]).await?;
                left -= read;
            }
        };
        let written = written.await;
        new.commit(fs, written).await
    };
    match copied.await {
        Err(error) if lacks_space(&error) => {
            if fs.file_metadata(&source).await?.len > length {
                return Err(error);
            }
            fs.sync(&source).await?;
            fs.link(&from, to).await?;
            fs.sync_directory_of(to).await
        }
        result => result,
    }
}
