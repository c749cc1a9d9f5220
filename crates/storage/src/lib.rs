//! The files of a data node: the append-only file with its manifest, snapshots, the state file, and data that is set aside.
//!
//! The node decides what is written and when. This crate makes the calls, on any [`FileSystem`]: the server runs it on
//! real files and the simulator on its disk. Each shell provides a [`Host`] and these threads, which may run in any order:
//!
//! | thread | runs |
//! |---|---|
//! | any number that append entries | [`AppendOnlyFiles::write_entries`] |
//! | one that syncs, creates and lists files | [`AppendOnlyFiles::work`] |
//! | one for snapshots and deletions | [`Jobs::run`] |
//! | one for the state file | [`StateFile::write`] |
//! | one at the start | [`StateFile::find`], [`StateFile::read`], [`find`] and [`load`] |

#![forbid(unsafe_code)]

mod foreign_snapshot;
mod jobs;
mod log_files;
pub mod set_aside;
mod setup;
mod start;
mod state;

pub use jobs::{Job, Jobs, temporary_files};
pub use log_files::{AppendOnlyFiles, Pending, Turn};
pub use setup::Launch;
pub use start::{Latest, SkippedSnapshot, Source, existing_files, find, load, retire_if_outdated};
pub use state::StateFile;
pub use tanist_node::Location;

use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use tanist_durable::{FileSystem, Mode};
use tanist_node::{Input, Node, Outputs};
use tanist_types::{Mono, Now};

/// What a shell provides to a thread that works on files.
#[allow(async_fn_in_trait, reason = "each future stays on the thread that has created it")]
pub trait Host {
    /// The type of its file system.
    type Fs: FileSystem;

    /// Returns the file system.
    fn fs(&self) -> &Self::Fs;
    /// Returns the tasks on the append-only file.
    fn log_files(&self) -> &AppendOnlyFiles<Self::Fs>;
    /// Runs `action` while no other thread uses the node. The shell performs the outputs.
    fn with_node<R>(&self, action: impl FnOnce(&mut Node, Now, &mut Outputs) -> R) -> R;
    /// Passes a job to the thread for snapshots and deletions.
    fn submit(&self, job: Job);
    /// Returns the current time.
    fn now(&self) -> Mono;
    /// Lets others use the node, for at least this long.
    async fn pause(&self, time: Duration);

    /// Returns whether another running node saves its snapshots to the same file.
    fn shares_snapshot(&self) -> bool {
        false
    }

    /// Passes an input to the node.
    fn report(&self, input: Input) {
        self.with_node(|node, now, outs| node.step(now, input, outs));
    }
}

/// Bytes of a large file that are read or written at a time.
const CHUNK: usize = 64 << 10;

/// Creates a directory durably, if it is missing.
async fn create_directory(fs: &impl FileSystem, dir: &Path) -> io::Result<()> {
    match fs.create_directory(dir).await {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        // An earlier attempt may have ended before this sync.
        _ => fs.sync_directory_of(dir).await,
    }
}

/// Writes a part of a file again as it is, and syncs it. After a failed sync, only this makes the part durable.
async fn write_again(fs: &impl FileSystem, path: &Path, part: Range<u64>) -> io::Result<()> {
    let file = fs.open(path, Mode::Update).await?;
    let mut chunk = vec![0; (part.end - part.start).min(CHUNK as u64) as usize];
    for at in part.clone().step_by(CHUNK) {
        let bytes = &mut chunk[..(part.end - at).min(CHUNK as u64) as usize];
        fs.read_at(&file, bytes, at).await?;
        fs.write_at(&file, bytes, at).await?;
    }
    fs.sync(&file).await
}

/// Whether a call has failed because the disk is full.
fn lacks_space(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
