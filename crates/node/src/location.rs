//! Where the append-only file is.

use std::path::{Path, PathBuf};
use tanist_aof::manifest_name;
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

    /// Returns the path of the file that a process locks while it uses these files. It is beside the directory.
    #[must_use]
    pub fn lock_path(&self) -> PathBuf {
        let mut path = self.dir.clone().into_os_string();
        path.push(".");
        path.push(self.manifest.with_extension("lock").file_name().unwrap_or_default());
        path.into()
    }

    /// Returns the path of a file that the manifest names.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.join(lossless::path(name))
    }
}
