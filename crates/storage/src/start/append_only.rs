//! Loads the files that a manifest lists, and repairs the end of the last one.

use super::find::read_manifest;
use super::pace;
use crate::{CHUNK, Host, lacks_space, write_again};
use std::io;
use std::path::Path;
use std::time::Duration;
use tanist_durable::{FileSystem, Mode, describe};
use tanist_node::{FileError, FoundFiles, Location};
use tanist_text::lossless;
use tanist_types::Mono;

/// Time for which a failed start waits until the state file is written.
const STATE_TIMEOUT: Duration = Duration::from_secs(5);

/// Loads the files of `found` in their order, and records their sizes there.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) async fn load(
    host: &impl Host,
    location: &Location,
    found: &mut FoundFiles,
) -> Result<(), String> {
    let start = host.now();
    let mut sizes = Vec::new();
    for entry in found.manifest.files() {
        let file = host.fs().metadata(&location.path(&entry.name)).await.map_err(|error| {
            let (name, reason) = (lossless::shown(&entry.name), describe(&error));
            format!("The manifest lists {name} but it cannot be used: {reason}")
        })?;
        sizes.push(file.len);
    }
    found.size = sizes.iter().sum();
    found.base_size = if found.manifest.base.is_some() { sizes[0] } else { 0 };
    host.with_node(|node, now, outs| node.load_files_begin(found.size, now, outs));
    let last = found.manifest.last_appended(&sizes);
    for (index, entry) in found.manifest.files().enumerate() {
        let is_last = index >= last;
        let loaded = match found.manifest.check_base(found.base_size) {
            Err(short) => Err(Failure::Short(short)),
            Ok(()) if tanist_aof::is_emptied(&entry.name, sizes[index]) => Err(Failure::Emptied),
            Ok(()) => load_file(host, &location.path(&entry.name), is_last, start).await,
        };
        if loaded.as_ref().is_err_and(|failure| failure.is_damage(is_last)) {
            give_up_vote(host).await;
        }
        let is_durable =
            loaded.map_err(|failure| explain(&failure, &lossless::shown(&entry.name), is_last))?;
        found.is_doubtful |= !is_durable;
    }
    let seconds = host.now().since(start).as_secs_f64();
    tracing::info!("Loaded the append-only file in {seconds:.3} seconds.");
    Ok(())
}

/// B3: has the state file record that the files may lack committed entries, before the process ends. A repair removes
/// entries, and the next start could not tell that.
async fn give_up_vote(host: &impl Host) {
    let start = host.now();
    while !host.with_node(|node, now, outs| node.distrust_file(now, outs)) {
        if host.now().since(start) >= STATE_TIMEOUT {
            tracing::warn!(
                "The state file cannot be written. Delete it before you repair the append-only file."
            );
            return;
        }
        host.pause(Duration::from_millis(1)).await;
    }
}

/// `DEBUG LOADAOF`
pub(crate) async fn reload(host: &impl Host, location: &Location) -> Result<(), String> {
    let manifest = read_manifest(host.fs(), location).await?;
    if manifest.files().next().is_none() {
        // Loading nothing would delete the data.
        return Err(format!("there are no files in {}", location.dir.display()));
    }
    load(host, location, &mut FoundFiles { manifest, ..FoundFiles::default() }).await
}

enum Failure {
    Io(io::Error),
    File(FileError),
    Emptied,
    Short(tanist_aof::ShortBase),
}

impl Failure {
    /// Whether data is damaged that may have been durable.
    fn is_damage(&self, is_last: bool) -> bool {
        match self {
            Failure::File(FileError::Format(error)) => !(is_last && error.is_incomplete_end()),
            Failure::File(FileError::Snapshot(_) | FileError::Gap(_))
            | Failure::Emptied
            | Failure::Short(_) => true,
            Failure::File(FileError::Command { .. }) | Failure::Io(_) => false,
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::Io(error)
    }
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Failure {
        Failure::File(error)
    }
}

/// Loads a file. Returns whether it is surely durable afterwards.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
async fn load_file(host: &impl Host, path: &Path, is_last: bool, start: Mono) -> Result<bool, Failure> {
    let (fs, name) = (host.fs(), path.display());
    let file = fs.open(path, if is_last { Mode::Update } else { Mode::Read }).await?;
    let mut chunk = vec![0; CHUNK];
    loop {
        match fs.read(&file, &mut chunk).await? {
            0 => break,
            read => host.with_node(|node, now, outs| node.load_file_bytes(now, &chunk[..read], outs))?,
        }
        pace(host, start).await;
    }
    let end = host.with_node(|node, now, outs| node.load_file_end(now, is_last, outs))?;
    if let Some(length) = end.cut {
        fs.set_len(&file, length).await?;
        tracing::warn!(
            "The end of {name} was incomplete and is cut off at offset {length}, as aof-load-truncated allows"
        );
    }
    let mut is_durable = true;
    if let Some(part) = end.unsynced
        && let Err(error) = write_again(fs, path, part).await
    {
        // A full disk must not keep the data from being served, and neither must a file that is only readable.
        if is_last && !lacks_space(&error) {
            return Err(error.into());
        }
        let reason = describe(&error);
        tracing::warn!(
            "Can't write the end of the AOF file {name} again: {reason}. It may not survive a power failure until it \
             is rewritten."
        );
        is_durable = false;
    }
    if is_last {
        // Its end may be in the kernel only, and the next entries may go to a later file.
        fs.sync(&file).await?;
    }
    Ok(is_durable)
}

/// The log line for a file that cannot be loaded.
fn explain(failure: &Failure, name: &str, is_last: bool) -> String {
    let fix = "copy the directory of the file, then run `tanist check --fix MANIFEST`";
    match failure {
        Failure::Emptied => format!(
            "The AOF file {name} is empty, so the data from before the last rewrite is missing. Restore that file, or \
             move its directory away if another node has the data"
        ),
        Failure::Short(short) => format!("Can't load the append-only file {name}: {short}"),
        Failure::Io(error) => format!("Can't read the AOF file {name}: {}", describe(error)),
        Failure::File(FileError::Format(error)) if error.is_incomplete_end() && !is_last => {
            format!(
                "The file {name} is incomplete, but only the end of the last file can be cut off: {error}"
            )
        }
        Failure::File(FileError::Format(error)) if error.is_incomplete_end() => format!(
            "Unexpected end of file reading the append only file {name}. Either {fix}, or start with \
             aof-load-truncated yes. ({error})"
        ),
        Failure::File(FileError::Format(error)) if error.fault == tanist_aof::Fault::BadChecksum => format!(
            "Bad file format reading the append only file {name} ({error}). If you have edited it, run \
             `tanist check --accept-edit MANIFEST`. Otherwise {fix}"
        ),
        Failure::File(FileError::Format(error)) if error.fault == tanist_aof::Fault::ShortenedBase => {
            format!("Can't load the append-only file {name}: {error}")
        }
        Failure::File(FileError::Format(error)) => {
            format!("Bad file format reading the append only file {name}: {fix} ({error})")
        }
        Failure::File(FileError::Command { at, why }) => match why.strip_prefix("ERR unknown command '") {
            Some(rest) => {
                let command = rest.split('\'').next().unwrap_or_default();
                format!("Unknown command '{command}' reading the append only file {name} (after offset {at})")
            }
            None => format!("Can't load the append-only file {name}: {why} (after offset {at})"),
        },
        Failure::File(gap @ FileError::Gap(_)) => format!("Can't load the append-only file {name}: {gap}"),
        Failure::File(FileError::Snapshot(error)) => {
            format!("The snapshot in the base file {name} cannot be loaded: {error}")
        }
    }
}
