//! Sets the data files of a node aside as they are. Each gets a second name, which needs no space until it is replaced.

use super::{Name, directory};
use crate::start::copy_or_link;
use crate::{Host, create_directory, existing_files};
use std::io;
use std::path::{Path, PathBuf};
use tanist_aof::begins_with_snapshot;
use tanist_durable::{FileSystem, Mode, describe, if_found, replace};
use tanist_node::{DataFiles, Location, SetAsideKind};
use tanist_text::lossless;
use tanist_types::UnixMs;

/// Keeps the files, and logs the result. They share their time, and their tags number them in the order of loading.
pub(super) async fn keep(host: &impl Host, paths: io::Result<Vec<PathBuf>>, note: &str) {
    let (config, now) = host.with_node(|node, now, _| (node.config().clone(), now.wall()));
    let (fs, dir) = (host.fs(), directory(host.fs(), &config));
    let keep_all = async {
        for (tag, path) in (1..).zip(paths?) {
            if let Some(kept) = keep_file(fs, &path, &dir, (now, tag), note).await? {
                tracing::warn!(
                    "{} has data that may have no other copy, and is set aside as {}. To see it, run 'tanist set-aside \
                     show FILE'",
                    path.display(),
                    kept.display()
                );
            }
        }
        Ok(())
    };
    if let Err(error) = keep_all.await {
        tracing::warn!(
            "The data files have data that may have no other copy, and cannot be set aside: {}",
            describe(&error)
        );
    }
}

pub(super) async fn paths(host: &impl Host, files: DataFiles) -> io::Result<Vec<PathBuf>> {
    let (fs, config) = (host.fs(), &host.with_node(|node, _, _| node.config().clone()));
    if files == DataFiles::Snapshot {
        return Ok(vec![lossless::path(&config.dbfilename)]);
    }
    let (location, found) = (Location::of(config), existing_files(fs, config).await?);
    Ok(found.manifest.files().map(|entry| location.path(&entry.name)).collect())
}

/// Returns the new path of a file; `None` if it does not exist or is empty.
async fn keep_file(
    fs: &impl FileSystem,
    path: &Path,
    dir: &Path,
    (time, tag): (UnixMs, u32),
    note: &str,
) -> io::Result<Option<PathBuf>> {
    let Some(file) = if_found(fs.open(path, Mode::Read).await)? else { return Ok(None) };
    let mut head = [0; 16];
    let kind = match fs.read(&file, &mut head).await? {
        0 => return Ok(None),
        read if begins_with_snapshot(&head[..read]) => SetAsideKind::Snapshot,
        _ => SetAsideKind::Commands,
    };
    let name = Name::new(time, tag, kind);
    let (kept, note) = (name.path(dir), format!("{note}former path: {}\n", path.display()));
    create_directory(fs, dir).await?;
    fs.sync(&file).await?;
    // Linux refuses a link to the file of another user or on another file system.
    if fs.link(&fs.target(path).0, &kept).await.is_err() {
        copy_or_link(fs, path, &kept, u64::MAX).await?;
    }
    // This also makes the link durable.
    replace(fs, &name.note_path(dir), |_| &note).await.map(|()| Some(kept))
}
