//! Where the append-only file is, and what the shell has found there.

use std::path::{Path, PathBuf};
use tanist_aof::{FileNames, Manifest, manifest_name};
use tanist_config::ServerConfig;
use tanist_text::lossless;

/// The paths of the directory of the append-only file and of its manifest.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Location {
    /// `appenddirname` in `dir`.
    pub dir: PathBuf,
    /// The manifest in that directory.
    pub manifest: PathBuf,
}

impl Location {
    /// Returns the paths for a configuration.
    #[must_use]
    pub fn of(config: &ServerConfig) -> Location {
        Location::under(&lossless::path(&config.dir), config)
    }

    /// Like [`Location::of`], with `node_dir` instead of the configured `dir`.
    #[must_use]
    pub fn under(node_dir: &Path, config: &ServerConfig) -> Location {
        let dir = node_dir.join(lossless::path(&config.appenddirname));
        let manifest = dir.join(lossless::path(&manifest_name(&config.appendfilename)));
        Location { dir, manifest }
    }

    /// Returns the path of a file that the manifest names.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.join(lossless::path(name))
    }
}

/// The files in the directory of the append-only file, at the start or after `CONFIG SET dir`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FoundFiles {
    /// The files in use.
    pub manifest: Manifest,
    /// The names of all files.
    pub names: FileNames,
    /// Size of the base file in bytes, if it was loaded.
    pub base_size: u64,
    /// Size of all loaded files in bytes.
    pub size: u64,
    /// A part of the loaded files may not be durable, and no sync will change that.
    pub is_doubtful: bool,
}

/// The directory of the files during this run.
#[derive(Debug, Default)]
pub(crate) struct Place {
    current: Location,
    /// The directory has changed since the start.
    has_moved: bool,
    /// The files in the directory that is about to become the current one.
    announced: Option<FoundFiles>,
}

impl Place {
    /// The place at the start.
    pub(super) fn at(location: Location) -> Place {
        Place { current: location, ..Place::default() }
    }

    /// Whether the next process may find other files than those that this one writes. The state file stays where it is,
    /// and the configuration file may still name the old directory.
    pub(crate) fn has_moved(&self) -> bool {
        self.has_moved
    }

    pub(crate) fn announce(&mut self, found: FoundFiles) {
        self.announced = Some(found);
    }

    /// Follows a changed `dir`. Returns the files in the new directory, if it is another one.
    pub(crate) fn follow(&mut self, config: &ServerConfig) -> Option<FoundFiles> {
        let found = self.announced.take_if(|_| Location::of(config) != self.current)?;
        (self.current, self.has_moved) = (Location::of(config), true);
        Some(found)
    }
}
