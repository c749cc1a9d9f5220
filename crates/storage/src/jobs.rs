//! Work on large files, which must not delay the syncs of the append-only file: saving snapshots, loading one for
//! `DEBUG RELOAD`, setting data aside, and deleting files. The jobs run in their order on one thread.

use crate::foreign_snapshot::KnownSnapshot;
use crate::set_aside::Writer;
use crate::start::feed_snapshot;
use crate::{AppendOnlyFiles, Host, create_directory};
use std::io;
use std::path::{Path, PathBuf};
use tanist_durable::{AtomicFile, FileSystem, describe, directory_of};
use tanist_node::{Input, Output, SetAsideTask};

/// Bytes after which a snapshot is synced, so that the final sync is short (`rdb-save-incremental-fsync`).
const SYNC_EVERY: usize = 4 << 20;

/// A job for the thread.
#[derive(Debug)]
pub enum Job {
    /// Record the snapshot file at this path, unless that was its path before.
    NoteSnapshot(PathBuf),
    /// Begin a snapshot that is to replace the snapshot file at this path.
    SaveSnapshot(PathBuf),
    /// Begin a snapshot that is to become the base file at this path.
    SaveBase(PathBuf),
    /// See [`Output::SaveBytes`].
    SaveBytes {
        /// The bytes to append.
        bytes: Vec<u8>,
        /// The file is complete.
        last: bool,
    },
    /// Delete the temporary file of the snapshot.
    SaveCancel,
    /// Replace the data by that of the snapshot at this path.
    Reload(PathBuf),
    /// Delete files that are not in use.
    Delete(Vec<PathBuf>),
    /// Work on the files that are set aside.
    SetAside(SetAsideTask),
}

impl Job {
    /// Returns the job that performs an output of the node; `None` if that is no job. `log_files` must have
    /// received the tasks of all earlier outputs. `snapshot` returns the path of the snapshot file.
    pub fn of(
        output: Output,
        log_files: &AppendOnlyFiles<impl FileSystem>,
        snapshot: impl FnOnce() -> PathBuf,
    ) -> Option<Job> {
        Some(match output {
            Output::SaveBegin { base: Some(name) } => Job::SaveBase(log_files.path(&name)),
            Output::SaveBegin { base: None } => Job::SaveSnapshot(snapshot()),
            Output::SaveBytes { bytes, last } => Job::SaveBytes { bytes, last },
            Output::SaveCancel => Job::SaveCancel,
            Output::LoadSnapshot => Job::Reload(snapshot()),
            Output::SetAside(task) => Job::SetAside(task),
            _ => return None,
        })
    }
}

/// The state of the thread: the files that are being written.
pub struct Jobs<F: FileSystem> {
    save: Option<io::Result<Save<F>>>,
    /// The snapshot file that `save` is to replace; `None` for a base file.
    replaced: Option<PathBuf>,
    snapshot: KnownSnapshot,
    set_aside: Writer<F>,
}

/// A large file that is being written.
pub(crate) struct Save<F: FileSystem> {
    pub(crate) file: AtomicFile<F>,
    /// Bytes written since the last sync.
    unsynced: usize,
}

impl<F: FileSystem> Default for Jobs<F> {
    fn default() -> Self {
        Jobs { save: None, replaced: None, snapshot: KnownSnapshot::default(), set_aside: Writer::default() }
    }
}

impl<F: FileSystem> Jobs<F> {
    /// Does a job, and reports its result to the node.
    pub async fn run(&mut self, host: &impl Host<Fs = F>, job: Job) {
        let fs = host.fs();
        match job {
            Job::NoteSnapshot(path) if self.snapshot.is_at(fs, &path) => {}
            Job::NoteSnapshot(path) => self.snapshot.note(fs, &path).await,
            Job::SaveSnapshot(path) => {
                self.cancel(fs).await;
                self.replaced = Some(fs.absolute(&path));
                self.save = Some(Save::begin(fs, &path, |path| temporary_snapshot(fs, path)).await);
            }
            Job::SaveBase(path) => {
                self.cancel(fs).await;
                let begin = async {
                    host.log_files().claim_last(fs)?;
                    // The first base file may be written before there is any other file.
                    create_directory(fs, directory_of(&path)).await?;
                    Save::begin(fs, &path, |_| temporary_base(fs)).await
                };
                self.save = Some(begin.await);
            }
            Job::SaveBytes { bytes, last } => {
                let result = self.write(host, &bytes, last).await;
                host.report(Input::SaveWritten(result.map_err(|error| describe(&error))));
            }
            Job::SaveCancel => self.cancel(fs).await,
            Job::Reload(path) => {
                let result = reload(host, &path).await;
                if result.is_ok() {
                    self.snapshot.note(fs, &path).await;
                }
                host.report(Input::SnapshotLoaded(result));
            }
            Job::SetAside(task) => self.set_aside.run(host, task).await,
            Job::Delete(paths) => {
                for path in paths {
                    // A file that remains is found at the next start.
                    let _ = fs.remove(&path).await;
                }
            }
        }
    }

    async fn cancel(&mut self, fs: &F) {
        self.replaced = None;
        if let Some(Ok(save)) = self.save.take() {
            save.file.discard(fs).await;
        }
    }

    /// Appends to the snapshot. After the `last` bytes it replaces the old one, unless the save was cancelled.
    async fn write(&mut self, host: &impl Host<Fs = F>, bytes: &[u8], last: bool) -> io::Result<()> {
        let fs = host.fs();
        let mut save = self.save.take().ok_or_else(|| io::Error::other("no snapshot file was started"))??;
        let written = save.append(fs, bytes, last).await;
        if written.is_ok() && !last {
            self.save = Some(Ok(save));
            return Ok(());
        }
        let replaced = self.replaced.take().filter(|_| written.is_ok());
        if let Some(path) = &replaced {
            self.snapshot.keep_other(host, path).await;
        }
        // The save may have been cancelled during the last sync.
        let is_awaited = host.with_node(|node, _, _| node.awaits_snapshot());
        let written = written.and(if is_awaited { Ok(()) } else { Err(io::Error::other("cancelled")) });
        let result = save.file.commit(fs, written).await;
        if let Some(path) = &replaced {
            self.snapshot.note(fs, path).await;
        }
        result
    }
}

impl<F: FileSystem> Save<F> {
    /// Its paths are absolute: `CONFIG SET dir` may change the working directory before the snapshot is complete.
    pub(crate) async fn begin(
        fs: &F,
        path: &Path,
        temporary: impl FnOnce(&Path) -> PathBuf,
    ) -> io::Result<Save<F>> {
        let temporary = |path: &Path| Ok(fs.absolute(&temporary(path)));
        let file = AtomicFile::create(fs, &fs.absolute(path), temporary).await?;
        Ok(Save { file, unsynced: 0 })
    }

    pub(crate) async fn append(&mut self, fs: &F, bytes: &[u8], last: bool) -> io::Result<()> {
        fs.append(self.file.file(), bytes).await?;
        self.unsynced += bytes.len();
        if last || self.unsynced >= SYNC_EVERY {
            fs.sync_data(self.file.file()).await?;
            self.unsynced = 0;
        }
        Ok(())
    }
}

/// The name of an incomplete snapshot, beside the file that it replaces. There is at most one.
fn temporary_snapshot(fs: &impl FileSystem, target: &Path) -> PathBuf {
    target.with_file_name(format!("temp-{}.rdb", fs.process_id()))
}

/// The name of an incomplete base file: in the working directory, as in Redis.
fn temporary_base(fs: &impl FileSystem) -> PathBuf {
    format!("temp-rewriteaof-bg-{}.aof", fs.process_id()).into()
}

/// Returns the files that an unfinished save leaves. `snapshot` is the path of the snapshot file.
pub fn temporary_files(fs: &impl FileSystem, snapshot: &Path) -> [PathBuf; 2] {
    [temporary_snapshot(fs, &fs.target(snapshot).0), temporary_base(fs)]
}

/// Passes the snapshot file to the node.
async fn reload(host: &impl Host, path: &Path) -> Result<(), String> {
    let size = host.fs().metadata(path).await.ok().map(|file| file.len);
    host.with_node(|node, now, _| node.load_begin(now, size));
    let file = host.fs().open(path, tanist_durable::Mode::Read).await.map_err(|error| describe(&error))?;
    feed_snapshot(host, &file, None).await.map_err(|failure| failure.to_string())
}
