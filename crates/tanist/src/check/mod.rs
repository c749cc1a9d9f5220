//! `tanist check PATH...`: checks whether nodes and sentinels would start with these files.

mod group;

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;
use tanist_check::{Repair, append_only, node_config, print};
use tanist_config::ServerConfig;

/// Check files or a whole group before a start
///
/// Checks configuration, topology, ACL, state, snapshot and append-only files as the server and the sentinel do. The exit
/// status is 0 if all are good, else 1. If a node's configuration file is among them, its renamed commands are
/// accepted in an append-only file.
#[derive(Args, Debug)]
pub(crate) struct Check {
    /// Files such as redis.conf, sentinel.conf, users.acl, dump.rdb, appendonly.aof.manifest or a state file, or the
    /// directory of an append-only file or a group
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Remove the incomplete or damaged end of an append-only file, or accept an edit that is found in it. Asks first;
    /// without a terminal, only removes an incomplete end
    #[arg(long)]
    fix: bool,
    /// With --fix: do not ask
    #[arg(long, short, requires = "fix")]
    yes: bool,
    /// Accept the commands of an append-only file as they are, after you have edited it by hand
    #[arg(long, conflicts_with = "fix")]
    accept_edit: bool,
}

impl Check {
    /// Prints the result for each file. Returns whether all are good.
    pub(crate) fn execute(&self) -> Result<bool> {
        let repair = match (self.fix, self.yes) {
            _ if self.accept_edit => Repair::AcceptEdit,
            (false, _) => Repair::No,
            (true, false) => Repair::Ask,
            (true, true) => Repair::Yes,
        };
        let mut good = true;
        let configs: Vec<Option<ServerConfig>> = self.files.iter().map(|path| node_config(path)).collect();
        let default = ServerConfig::default();
        for (i, path) in self.files.iter().enumerate() {
            // The last configuration before the file, or else the first one after it.
            let config = configs[..i].iter().rev().chain(&configs[i..]).flatten().next().unwrap_or(&default);
            good &= print(path, check(path, repair, config))?;
        }
        Ok(good)
    }
}

/// Checks a file or a directory. Returns the findings, the most important first.
fn check(path: &Path, repair: Repair, config: &ServerConfig) -> Result<Vec<String>> {
    if path.is_dir() {
        return match append_only::find_manifest(path)? {
            Some(manifest) => append_only::check(&manifest, repair, config),
            None => group::check(path, repair),
        };
    }
    if path.file_name().is_some_and(|name| name == "cluster.json") {
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
        return group::check(dir.unwrap_or(Path::new(".")), repair);
    }
    tanist_check::check_file(path, repair, config)
}
