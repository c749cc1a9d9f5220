//! The append-only file of a stopped node. Other servers may have theirs in the same directory, under other names.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use tanist_aof::Manifest;
use tanist_config::ServerConfig;
use tanist_replication::RestoreSource;
use tanist_runtime::durable::{FileSystem as _, Lock, Os, run_blocking};
use tanist_storage::Location;
use tanist_text::lossless;

use super::set_aside;

/// Where the files may be.
pub(super) struct AppendOnlyFile {
    location: Location,
    /// The single file of Redis 6, which a node loads too.
    single: PathBuf,
}

impl AppendOnlyFile {
    /// The paths of the node with this configuration and directory.
    pub(super) fn of(config: &ServerConfig, node_dir: &Path) -> AppendOnlyFile {
        AppendOnlyFile {
            location: Location::under(node_dir, config),
            single: node_dir.join(lossless::path(&config.appendfilename)),
        }
    }

    /// Returns what the node will load and how it recognises that, if there is anything.
    pub(super) fn identify(&self) -> Option<Result<(PathBuf, RestoreSource)>> {
        let shown = if self.location.manifest.exists() {
            &self.location.dir
        } else if self.single.is_file() {
            &self.single
        } else if self.location.dir.exists() && !self.is_shared() {
            return Some(Err(anyhow!(
                "nothing was changed: the manifest {} is missing",
                self.location.manifest.display()
            )));
        } else {
            return None;
        };
        let size = |file: &PathBuf| {
            let found =
                fs::metadata(file).with_context(|| format!("nothing was changed: no {}", file.display()));
            found.map(|file| file.len())
        };
        let total = self.files().and_then(|files| files.iter().map(size).sum());
        Some(total.map(|total| (shown.clone(), RestoreSource::Log(total))))
    }

    /// Returns the files that the node will load, in that order.
    pub(super) fn files(&self) -> Result<Vec<PathBuf>> {
        if self.location.manifest.exists() { self.listed() } else { Ok(vec![self.single.clone()]) }
    }

    /// Returns the append-only file in a copy of the directory, if that is one.
    pub(super) fn copy_in(&self, dir: &Path) -> Option<AppendOnlyFile> {
        let manifest = dir.join(self.location.manifest.file_name()?);
        let is_copy = manifest.is_file() && dir.canonicalize().ok() != self.location.dir.canonicalize().ok();
        let location = Location { dir: dir.to_owned(), manifest };
        is_copy.then(|| AppendOnlyFile { location, single: PathBuf::new() })
    }

    /// Replaces the files by those of `copy`, and keeps them under other names.
    pub(super) fn install(&self, copy: &AppendOnlyFile) -> Result<()> {
        let files = [copy.listed()?, vec![copy.location.manifest.clone()]].concat();
        let staging = self.location.dir.with_extension(format!("temp-{}", std::process::id()));
        let staged = |file: &Path| staging.join(file.file_name().unwrap_or_default());
        // The node keeps its own files until the copy is complete.
        let stage = |from: &PathBuf| {
            let mut to = File::create(staged(from))?;
            io::copy(&mut File::open(from)?, &mut to).and_then(|_| to.sync_all())
        };
        let discard = |_: &io::Error| _ = fs::remove_dir_all(&staging);
        fs::create_dir(&staging)
            .and_then(|()| files.iter().try_for_each(stage).inspect_err(discard))
            .with_context(|| {
                format!("nothing was changed: cannot copy the backup to {}", staging.display())
            })?;
        self.set_aside()?;
        fs::create_dir_all(&self.location.dir)?;
        // The manifest comes last, so that no node starts with a part of the files.
        for file in &files {
            fs::rename(staged(file), self.location.dir.join(file.file_name().unwrap_or_default()))?;
        }
        fs::remove_dir(&staging)?;
        [&self.location.manifest, &self.location.dir]
            .into_iter()
            .try_for_each(|path| Ok(run_blocking(Os.sync_directory_of(path))?))
    }

    /// Whether a running node uses the files.
    pub(super) fn is_locked(&self) -> bool {
        Lock::is_held(&self.location.lock_path())
    }

    /// Returns the directory and the files that the node may load, except those behind a link to a directory.
    pub(super) fn paths(&self) -> Vec<PathBuf> {
        let mut paths = vec![self.single.clone()];
        if !self.location.dir.is_symlink() {
            paths.extend(self.listed().unwrap_or_default());
            paths.extend([self.location.manifest.clone(), self.location.dir.clone()]);
        }
        paths
    }

    /// Renames the files, so that the node loads its snapshot.
    pub(super) fn set_aside(&self) -> Result<()> {
        set_aside(&self.single)?;
        if !self.is_shared() {
            return set_aside(&self.location.dir);
        }
        let listed = self.listed().unwrap_or_default();
        [&self.location.manifest].into_iter().chain(&listed).try_for_each(|file| set_aside(file))
    }

    fn listed(&self) -> Result<Vec<PathBuf>> {
        let read = || anyhow::Ok(Manifest::parse(&fs::read(&self.location.manifest)?)?);
        let manifest = read().with_context(|| format!("cannot read {}", self.location.manifest.display()))?;
        Ok(manifest.files().map(|file| self.location.path(&file.name)).collect())
    }

    /// Whether the directory has the manifest of another server, or is the node's own or a parent of that.
    fn is_shared(&self) -> bool {
        let real = |path: Option<&Path>| path?.canonicalize().ok();
        let dirs = real(self.single.parent()).zip(real(Some(&self.location.dir)));
        if dirs.is_some_and(|(node_dir, dir)| node_dir.starts_with(dir)) {
            return true;
        }
        let mut files =
            fs::read_dir(&self.location.dir).into_iter().flatten().flatten().map(|file| file.path());
        files.any(|file| {
            file != self.location.manifest && file.extension().is_some_and(|end| end == "manifest")
        })
    }
}
