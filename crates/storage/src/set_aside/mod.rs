//! Writes the files with the data that a full resync removes (rule R10), and deletes old ones.
//!
//! A file is written under a temporary name. It gets its own name when it and its note are synced.

mod data_files;
mod file;

pub use file::{DIRECTORY, File, Name, list};

use crate::jobs::Save;
use crate::{Host, create_directory, lacks_space};
use std::io;
use std::path::{Path, PathBuf};
use tanist_config::ServerConfig;
use tanist_durable::{FileSystem, describe, is_denied, replace};
use tanist_node::{Input, NewSetAside, SetAsideError, SetAsideFiles, SetAsideTask};
use tanist_text::lossless;

/// The file that is being written.
pub(crate) struct Writer<F: FileSystem> {
    open: Option<OpenFile<F>>,
}

struct OpenFile<F: FileSystem> {
    number: u64,
    /// `CONFIG SET dir` does not move it.
    dir: PathBuf,
    save: Save<F>,
}

impl<F: FileSystem> Default for Writer<F> {
    fn default() -> Self {
        Writer { open: None }
    }
}

impl<F: FileSystem> Writer<F> {
    /// Does a task, and reports its result to the node.
    pub(crate) async fn run(&mut self, host: &impl Host<Fs = F>, task: SetAsideTask) {
        match task {
            SetAsideTask::Append { number, bytes, file } => {
                let result = self.append(host, number, &bytes, file.as_deref()).await;
                if matches!(result, Ok(Some(_))) {
                    review(host).await;
                }
                host.report(Input::SetAsideWritten { number, result });
            }
            SetAsideTask::Cancel => self.cancel(host.fs()).await,
            SetAsideTask::KeepFiles { files, note } => {
                data_files::keep(host, data_files::paths(host, files).await, &note).await;
                review(host).await;
            }
            SetAsideTask::Review => review(host).await,
        }
    }

    async fn cancel(&mut self, fs: &F) {
        if let Some(open) = self.open.take() {
            open.save.file.discard(fs).await;
        }
    }

    /// Appends to the file with this number. Returns its path if it is `complete`.
    async fn append(
        &mut self,
        host: &impl Host<Fs = F>,
        number: u64,
        bytes: &[u8],
        complete: Option<&NewSetAside>,
    ) -> Result<Option<String>, SetAsideError> {
        let fs = host.fs();
        let mut open = match self.open.take_if(|open| open.number == number) {
            Some(open) => open,
            None => {
                self.cancel(fs).await;
                OpenFile::create(host, number).await?
            }
        };
        let written = open.save.append(fs, bytes, false).await;
        match (written, complete) {
            (Ok(()), Some(file)) => open.complete(host, file).await.map(Some).map_err(classify),
            (written, _) => {
                // After an error, the node cancels the file.
                self.open = Some(open);
                written.map(|()| None).map_err(classify)
            }
        }
    }
}

impl<F: FileSystem> OpenFile<F> {
    async fn create(host: &impl Host<Fs = F>, number: u64) -> Result<OpenFile<F>, SetAsideError> {
        let (fs, config) = (host.fs(), host.with_node(|node, _, _| node.config().clone()));
        let dir = directory(fs, &config);
        create_directory(fs, &dir).await.map_err(|error| match is_denied(&error) {
            true => SetAsideError::ReadOnly(describe(&error)),
            false => classify(error),
        })?;
        let temporary = temporary_path(&dir, &config);
        // The data may be that of files which only their owner can read.
        let save = Save::begin(fs, &temporary, |path| path.to_owned()).await;
        Ok(OpenFile { number, dir, save: save.map_err(classify)? })
    }

    /// Makes the file durable under its name, and deletes earlier files with the same entries. Returns its path.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    async fn complete(self, host: &impl Host<Fs = F>, file: &NewSetAside) -> io::Result<String> {
        let (fs, dir) = (host.fs(), &self.dir);
        let name = Name::new(host.with_node(|_, now, _| now.wall()), file.tag, file.kind);
        let noted = replace(fs, &name.note_path(dir), |_| &file.note).await;
        if let Err(error) = self.save.file.commit_as(fs, name.path(dir), noted).await {
            // A full disk may be tried again and again.
            if fs.target(&name.path(dir)).1.is_none() {
                let _ = fs.remove(&name.note_path(dir)).await;
            }
            return Err(error);
        }
        let files = list(fs, dir).await.unwrap_or_default();
        let size = files.iter().find(|file| file.name == name).map(|file| file.size);
        for copy in files.iter().filter(|file| file.name != name && file.name.tag == name.tag) {
            if Some(copy.size) == size {
                // A copy that remains does no harm.
                let _ = copy.name.delete(fs, dir).await;
            }
        }
        Ok(name.path(dir).display().to_string())
    }
}

/// Keeps the snapshot file at `path`, which is about to be replaced.
pub(crate) async fn keep_snapshot(host: &impl Host, path: &Path, note: &str) {
    data_files::keep(host, Ok(vec![path.to_owned()]), note).await;
    review(host).await;
}

fn directory(fs: &impl FileSystem, config: &ServerConfig) -> PathBuf {
    fs.absolute(&lossless::path(&config.dir).join(DIRECTORY))
}

/// Several nodes may share a directory.
fn temporary_path(dir: &Path, config: &ServerConfig) -> PathBuf {
    dir.join(format!("temp-{}", config.main_port()))
}

fn classify(error: io::Error) -> SetAsideError {
    let kind = if lacks_space(&error) { SetAsideError::Full } else { SetAsideError::Other };
    kind(describe(&error))
}

/// Deletes the temporary file that a crash has left, and reports the files to a starting node.
pub(crate) async fn find(host: &impl Host, config: &ServerConfig) {
    let (fs, dir) = (host.fs(), directory(host.fs(), config));
    if fs.target(&dir).1.is_some() {
        // Usually there is none.
        let _ = fs.remove(&temporary_path(&dir, config)).await;
        review(host).await;
    }
}

/// Deletes the files that exceed the limits, and reports the others to the node.
async fn review(host: &impl Host) {
    let (config, now) = host.with_node(|node, now, _| (node.config().clone(), now.wall()));
    let (fs, dir) = (host.fs(), directory(host.fs(), &config));
    let Ok(mut files) = list(fs, &dir).await else {
        return host.with_node(|node, now, _| node.note_set_aside(None, now));
    };
    for file in file::surplus(&files, &config, now) {
        if file.name.delete(fs, &dir).await.is_ok() {
            let path = file.name.path(&dir);
            tracing::warn!("Deleted {} because of set-aside-max-days or set-aside-max-size", path.display());
            files.retain(|other| *other != file);
        }
    }
    let found = SetAsideFiles { count: files.len() as u64, bytes: files.iter().map(|file| file.size).sum() };
    host.with_node(|node, now, _| node.note_set_aside(Some(found), now));
}
