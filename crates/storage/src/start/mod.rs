//! Loads the data at the start, and for `DEBUG LOADAOF`.
//!
//! With `appendonly yes` the node loads the files of the manifest. If there are none, it loads the snapshot file and
//! makes it the base of a new append-only file. (Redis and Valkey start without data then.) It also does so if it
//! has saved the snapshot itself after another server wrote those files.
//!
//! - `find`: which files exist and which are loaded; `contents`: what the bytes of a file show.
//! - `snapshot`: loads the snapshot file and makes a base file of it; `append_only`: loads the append-only file.
//! - `outdated`: prefers the snapshot of a later run without the append-only file.
//! - `skipped_snapshot`: keeps a snapshot file that is not loaded.

mod append_only;
mod contents;
mod find;
mod outdated;
mod skipped_snapshot;
mod snapshot;

pub(crate) use append_only::reload;
pub use find::{Source, existing_files, find};
pub use outdated::retire_if_outdated;
pub use skipped_snapshot::SkippedSnapshot;
pub(crate) use snapshot::{copy_or_link, feed_snapshot};
pub use tanist_recovery::start::Latest;

use crate::log_files::{create, write_manifest};
use crate::{Host, Job};
use std::io;
use std::path::Path;
use tanist_aof::FIRST_LINE;
use tanist_durable::{FileSystem, describe};
use tanist_node::{FoundFiles, Location};
use tanist_text::lossless;
use tanist_types::Mono;

/// Loads the data, and has the node open its append-only file. Clients get `-LOADING` until then.
///
/// # Errors
/// The text for the log, when a file cannot be read or is damaged. The node must not serve then.
pub async fn load(host: &impl Host, source: Source) -> Result<(), String> {
    let config = host.with_node(|node, now, outs| {
        node.take_recorded_settings(now, outs);
        node.config().clone()
    });
    host.submit(Job::NoteSnapshot(lossless::path(&config.dir).join(lossless::path(&config.dbfilename))));
    let location = Location::of(&config);
    let unusable = |error| unusable(&location.dir, &error);
    let mut found;
    match source {
        Source::Snapshot => {
            found = existing_files(host.fs(), &config).await.map_err(unusable)?;
            let loaded = snapshot::load(host, &config).await?;
            if config.appendonly {
                snapshot::create_base(host, &config, loaded, &mut found).await?;
            }
        }
        Source::Files(manifest) => {
            found = find::files_beside(host.fs(), &config, manifest).await.map_err(unusable)?;
            append_only::load(host, &location, &mut found).await?;
        }
    }
    if config.appendonly && found.manifest.incremental.is_empty() {
        add_incremental(host.fs(), &location, &mut found).await;
    }
    crate::set_aside::find(host, &config).await;
    host.with_node(|node, now, outs| {
        node.load_files_end(now, outs);
        node.open_file(found, outs);
    });
    Ok(())
}

/// Creates and lists the first incremental file, so that no write is acknowledged before a manifest leads to it. If that
/// fails, the node tries again and refuses writes meanwhile.
async fn add_incremental(fs: &impl FileSystem, location: &Location, found: &mut FoundFiles) {
    let (file, mut manifest) = (found.names.new_incremental(), found.manifest.clone());
    manifest.incremental.push(file.clone());
    let add = async {
        create(fs, &location.path(&file.name), true).await?;
        write_manifest(fs, &location.manifest, &manifest.encode()).await
    };
    match add.await {
        Ok(()) => {
            tracing::info!("New writes are appended to {}", lossless::shown(&file.name));
            found.size += FIRST_LINE.len() as u64;
            found.manifest = manifest;
        }
        Err(_) => found.names.give_up(file),
    }
}

/// Lets clients use the node between two parts of a file. Also applies `key-load-delay` to a load that began at `start`.
async fn pace(host: &impl Host, start: Mono) {
    let due = host.with_node(|node, _, _| node.load_takes());
    host.pause(due.saturating_sub(host.now().since(start))).await;
}

fn unusable(path: &Path, error: &io::Error) -> String {
    format!("Can't use the append-only file in {}: {}", path.display(), describe(error))
}
