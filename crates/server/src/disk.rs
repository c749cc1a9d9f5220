//! Thread that reads and writes files, so that a slow disk does not block clients.
//!
//! It processes requests in order and reports each result to the node.

use crate::files::{self, FileThread};
use crate::shared_node::SharedNode;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use tanist_config::ServerConfig;
use tanist_node::{Input, SessionId};
use tanist_runtime::config_dir;
use tanist_runtime::durable::{self, Os, Unnamed, describe, run_blocking};
use tanist_storage::{Host as _, Job, Jobs};

/// The temporary files of full resyncs are named after this one, for the moment in which they have a name.
const SPILL_NAME: &str = "replica.rdb";

/// A request to the thread.
#[derive(Debug)]
pub(crate) enum DiskRequest {
    /// Save or load a snapshot, or delete files.
    Job(Job),
    /// Append to the unnamed temporary file with this number; the first write creates it.
    SpillWrite { file: u64, bytes: Vec<u8> },
    /// Read from an unnamed file.
    SpillRead { file: u64, at: u64, len: usize },
    /// Close an unnamed file, which deletes it.
    SpillEnd { file: u64 },
    /// Read the ACL file.
    ReadUsers { session: SessionId, path: PathBuf },
    /// Replace the ACL file.
    WriteUsers { session: Option<SessionId>, path: PathBuf, bytes: Vec<u8> },
    /// Rewrite the configuration file with these values.
    RewriteConfig { session: Option<SessionId>, config: Box<ServerConfig>, whole: bool },
}

/// Sends requests to the thread.
pub(crate) struct Disk {
    requests: Sender<DiskRequest>,
}

/// The thread's end of the request channel.
pub(crate) struct DiskRequests(Receiver<DiskRequest>);

impl Disk {
    pub(crate) fn new() -> (Disk, DiskRequests) {
        let (requests, receiver) = channel();
        (Disk { requests }, DiskRequests(receiver))
    }

    /// Sends a request.
    pub(crate) fn send(&self, request: DiskRequest) {
        // The thread runs until the process ends.
        let _ = self.requests.send(request);
    }
}

impl DiskRequests {
    /// Starts the thread.
    pub(crate) fn start(self, shared: &Arc<SharedNode>, config_file: Option<PathBuf>) -> io::Result<()> {
        files::spawn("disk", shared, move |host| self.run(host, config_file.as_deref())).map(drop)
    }

    fn run(self, host: &FileThread<'_>, config_file: Option<&Path>) {
        let (mut jobs, mut spill) = (Jobs::default(), SpillFiles::new());
        for request in self.0 {
            match request {
                DiskRequest::Job(job) => run_blocking(jobs.run(host, job)),
                DiskRequest::RewriteConfig { session, config, whole } => {
                    host.report(Input::Rewritten { session, result: rewrite(config_file, &config, whole) });
                }
                DiskRequest::ReadUsers { session, path } => {
                    host.report(Input::UsersRead { session, result: read_users(&path) });
                }
                DiskRequest::WriteUsers { session, path, bytes } => {
                    let result = durable::write(&path, &bytes).map_err(|error| describe(&error));
                    host.report(Input::UsersWritten { session, result });
                }
                DiskRequest::SpillWrite { file, bytes } => {
                    let result = append(&mut spill, file, &bytes).map(|()| None);
                    host.report(Input::Spilled { file, result: result.map_err(|error| describe(&error)) });
                }
                DiskRequest::SpillRead { file, at, len } => {
                    let result = read_at(&spill, file, at, len).map(Some);
                    host.report(Input::Spilled { file, result: result.map_err(|error| describe(&error)) });
                }
                DiskRequest::SpillEnd { file } => _ = spill.remove(&file),
            }
        }
    }
}

/// Reads the ACL file.
pub(crate) fn read_users(path: &Path) -> Result<Vec<u8>, String> {
    durable::read_text(path).map_err(|error| describe(&error))
}

/// Writes the values into the configuration file and keeps its comments and order.
fn rewrite(path: Option<&Path>, config: &ServerConfig, whole: bool) -> Result<(), String> {
    let path = path.ok_or("there is no configuration file")?;
    let old = durable::read_text(path).map_err(|error| describe(&error))?;
    let config = ServerConfig { dir: config_dir::written(config, path), ..config.clone() };
    let render = if whole { tanist_config::rewritten_whole } else { tanist_config::rewritten };
    let mut new = render(&config, &old).map_err(|error| error.reason)?;
    let base = config_dir::ConfigDir::of(Some(path), &new);
    let overridden =
        tanist_config::override_includes(&config, &mut new, &mut |pattern| base.include(pattern));
    durable::write(path, &new).map_err(|error| describe(&error))?;
    Ok(overridden?)
}

/// Unnamed files by number. They hold snapshots that are sent to or received from other nodes.
type SpillFiles = BTreeMap<u64, Unnamed>;

fn append(spill: &mut SpillFiles, file: u64, bytes: &[u8]) -> io::Result<()> {
    let file = match spill.entry(file) {
        Entry::Occupied(open) => open.into_mut(),
        Entry::Vacant(none) => none.insert(Unnamed::create_or_in_memory(Path::new(SPILL_NAME))?),
    };
    file.append(bytes)
}

fn read_at(spill: &SpillFiles, file: u64, at: u64, len: usize) -> io::Result<Vec<u8>> {
    spill.get(&file).ok_or_else(|| io::Error::other("the file is closed"))?.read_at(at, len)
}

/// Deletes an incomplete snapshot when the process ends. `path` is that of the snapshot file.
pub(crate) fn remove_unfinished(path: &Path) {
    for temporary in tanist_storage::temporary_files(&Os, path) {
        // Usually there is none.
        let _ = std::fs::remove_file(temporary);
    }
}

/// Deletes the temporary files that a crash of this node has left. The working directory is `dir`.
pub(crate) fn remove_leftovers(config: &tanist_config::ServerConfig, config_file: Option<&Path>) {
    let path = tanist_text::lossless::path;
    let snapshot = path(&config.dbfilename);
    let state = format!("tanist-{}.state", config.main_port());
    let log_name = format!("{}.", config.appendfilename);
    let mut found = tanist_runtime::leftovers::Leftovers::default()
        .of_snapshots(&snapshot)
        .of_rewrites(Path::new("."))
        .replacing_any(&path(&config.appenddirname), |name| name.starts_with(&log_name));
    let users = path(&config.aclfile);
    for file in [&snapshot, &users, Path::new(&state), Path::new(SPILL_NAME)].into_iter().chain(config_file) {
        found = found.replacing(file);
    }
    found.remove();
}
