//! Recognizes the state file of a node whose port was changed while it was stopped.
//!
//! A state file records the [`Setup`] of its last start. Another node in the same directory has other data files or another
//! configuration file, and a copy of the directory has another path or inode, so neither takes that file.

use std::path::Path;
use std::time::UNIX_EPOCH;
use tanist_config::ServerConfig;
use tanist_durable::FileSystem;
use tanist_replication::{PersistentState, Setup};

/// How a node is started.
#[derive(Clone, Copy, Debug)]
pub struct Launch<'a> {
    /// Its configuration, whose `dir` is an absolute path without links.
    pub config: &'a ServerConfig,
    /// The absolute path of its configuration file.
    pub file: Option<&'a Path>,
}

impl Launch<'_> {
    /// Returns the setup of this start in `dir`; `None` if that directory cannot be examined.
    pub async fn setup(&self, fs: &impl FileSystem, dir: &Path) -> Option<Setup> {
        let (config, directory) = (self.config, fs.metadata(dir).await.ok()?);
        let created = directory.created.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        Some(Setup::of(&[
            dir.as_os_str().as_encoded_bytes(),
            &directory.inode.to_le_bytes(),
            &created.unwrap_or_default().as_nanos().to_le_bytes(),
            self.file.unwrap_or(Path::new("")).as_os_str().as_encoded_bytes(),
            config.dbfilename.as_bytes(),
            config.appenddirname.as_bytes(),
            config.appendfilename.as_bytes(),
        ]))
    }

    /// Returns whether this start continues the only node that has had its setup. Scripts start unrelated servers in one
    /// directory that differ only in `--port`, but those have no append-only file and no sentinels.
    pub(crate) fn continues(&self, former: &PersistentState) -> bool {
        let has_port_option =
            self.config.lists.options.iter().any(|name| ["port", "tls-port"].contains(name));
        self.file.is_some() && !has_port_option || self.config.appendonly || former.facts().is_watched()
    }
}
