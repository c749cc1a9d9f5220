//! Links to the state file, which stays in the directory in which the node has started.
//!
//! A process that starts in another directory after `CONFIG SET dir` must find that file. Otherwise a primary would start as a
//! new node there, or with an outdated state, and its replicas would replace their newer data with its own.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::{fs, io};
use tanist_runtime::durable::{FileSystem as _, Lock, Os, run_blocking};
use tanist_runtime::listen;

/// The state file and the directories that need a link to it.
pub(crate) struct StateLinks {
    file: PathBuf,
    /// The directories that the node has entered while it had no state file; `None` once it has one. A link without a file would
    /// tie a standalone node to its former directory.
    deferred: Mutex<Option<Vec<PathBuf>>>,
}

impl StateLinks {
    pub(crate) fn new(file: &Path) -> StateLinks {
        StateLinks { file: file.to_owned(), deferred: Mutex::new((!file.exists()).then(Vec::new)) }
    }

    /// Links the state file into a new directory of the node, now or when there is one.
    pub(crate) fn enter(&self, dir: &Path) {
        match &mut *self.deferred.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(dirs) if dirs.iter().any(|known| known == dir) => {}
            Some(dirs) => dirs.push(dir.to_owned()),
            None => self.link(dir),
        }
    }

    /// Creates the deferred links. Called before each write of the state file.
    pub(crate) fn create_deferred(&self) {
        let mut deferred = self.deferred.lock().unwrap_or_else(PoisonError::into_inner);
        deferred.take().iter().flatten().filter(|dir| dir.exists()).for_each(|dir| self.link(dir));
    }

    fn link(&self, dir: &Path) {
        if let Err(error) = self.try_link(dir) {
            let (dir, reason) = (dir.display(), listen::describe(&error));
            tracing::warn!("Can't link the state file into {dir}: {reason}. Move it before the next start.");
        }
    }

    fn try_link(&self, dir: &Path) -> io::Result<()> {
        let Some(link) = self.file.file_name().map(|name| dir.join(name)) else { return Ok(()) };
        let file = resolved(&self.file)?;
        if resolved(&link).is_ok_and(|target| target == file) {
            return Ok(());
        }
        if link.symlink_metadata().is_ok() {
            if Lock::is_held(&link.with_extension("lock")) {
                return Err(io::Error::other("another process uses a file of that name"));
            }
            // It came with a copy of the directory, and will not follow the changes.
            let former = link.with_extension("state.replaced");
            fs::rename(&link, &former)?;
            tracing::warn!(
                "The new directory had another state file. It was renamed to {}",
                former.display()
            );
        }
        std::os::unix::fs::symlink(file, &link)?;
        run_blocking(Os.sync_directory_of(&link))
    }
}

/// Returns the path of a file without any links. The file need not exist.
fn resolved(path: &Path) -> io::Result<PathBuf> {
    let target = Os.target(path).0;
    let (dir, name) = target.parent().zip(target.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
    Ok(dir.canonicalize()?.join(name))
}
