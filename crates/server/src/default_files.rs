//! Finds the append-only file that a node has, or has had, without any line for it.
//!
//! With Redis, people start several servers in one directory, and add lines for the files later. Neither may hide stored writes.

use std::io::ErrorKind;
use std::path::Path;
use std::time::SystemTime;
use tanist_config::ServerConfig;
use tanist_node::Location;
use tanist_runtime::durable::{FileSystem, Os};
use tanist_text::lossless;

/// Completes the directives about the files by what is in `dir`. Returns a lock that keeps the usual names from a server that
/// starts at the same time.
pub(crate) fn find(config: &mut ServerConfig) -> Option<<Os as FileSystem>::Lock> {
    let mut reservation = None;
    if !config.is_chosen("appenddirname") {
        let by_port =
            ServerConfig { dbfilename: format!("dump-{}.rdb", config.main_port()), ..config.clone() };
        let (may_rename, mut is_shared) = (!config.is_chosen("dbfilename"), has_own_directory(&by_port));
        if may_rename && !is_shared && config.has_default_file() {
            let lock = Os.lock(&Location::of(config).lock_path());
            is_shared = lock.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
            reservation = lock.ok();
        }
        if may_rename && is_shared {
            *config = by_port;
            config.appenddirname = config.directory_beside_snapshot();
            tracing::info!(
                "This directory is shared, so the files are {} and {}",
                config.dbfilename,
                config.appenddirname
            );
        } else if has_own_directory(config) {
            config.appenddirname = config.directory_beside_snapshot();
        }
    }
    if !config.appendonly
        && !config.is_chosen("appendonly")
        && !config.save.is_empty()
        && has_later_writes(config)
    {
        tracing::warn!(
            "The append-only file has writes that the snapshot lacks, so it stays on until this node has stopped cleanly"
        );
        config.appendonly = true;
    }
    reservation
}

fn has_own_directory(config: &ServerConfig) -> bool {
    lossless::path(&config.dir).join(lossless::path(&config.directory_beside_snapshot())).is_dir()
}

/// Returns whether this node has written to an append-only file after its last snapshot.
fn has_later_writes(config: &ServerConfig) -> bool {
    let modified = |path: &Path| -> Option<SystemTime> { path.metadata().ok()?.modified().ok() };
    let dir = lossless::path(&config.dir);
    let parts = std::fs::read_dir(Location::of(config).dir).into_iter().flatten().flatten();
    let written = parts.filter_map(|part| modified(&part.path())).max();
    // Without a state file, these are the files of another server, which has ignored the append-only file too.
    dir.join(format!("tanist-{}.state", config.main_port())).exists()
        && written > modified(&dir.join(lossless::path(&config.dbfilename)))
}
