//! Writes the configuration file on a thread of its own, so that a slow disk does not block the sentinel. If
//! several versions are queued, only the newest is written.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use tanist_runtime::durable;
use tanist_runtime::free_space::FreeSpace;
use tanist_sentinel_core::{Input, PersistId};
use tanist_text::lossless;
use tokio::sync::mpsc::UnboundedSender;

/// Handle of the disk thread.
pub(super) struct Disk {
    jobs: Sender<(PersistId, String)>,
    pub(super) free_space: FreeSpace,
}

impl Disk {
    pub(super) fn start(path: PathBuf, inputs: UnboundedSender<Input>) -> std::io::Result<Disk> {
        let (jobs, receiver) = channel();
        let free_space = FreeSpace::watch(path.clone());
        std::thread::Builder::new()
            .name("disk".into())
            .spawn(move || write_versions(&path, &receiver, &inputs))?;
        Ok(Disk { jobs, free_space })
    }

    /// Queues a version to be written. The result arrives as [`Input::Persisted`].
    pub(super) fn write(&self, id: PersistId, text: String) {
        // The thread lives as long as the process.
        let _ = self.jobs.send((id, text));
    }
}

fn write_versions(path: &Path, jobs: &Receiver<(PersistId, String)>, inputs: &UnboundedSender<Input>) {
    while let Ok(mut job) = jobs.recv() {
        while let Ok(newer) = jobs.try_recv() {
            job = newer;
        }
        let (id, text) = job;
        let result = durable::write(path, &lossless::bytes(&text)).map_err(|error| error.to_string());
        if inputs.send(Input::Persisted { id, result }).is_err() {
            return;
        }
    }
}
