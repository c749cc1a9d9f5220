//! The threads that run the file code of `tanist_storage` on real files, except the one in `disk`.
//!
//! An I/O thread appends the entries of all batches that it has run in one write, and the node then releases their
//! replies. If another thread is writing, or the disk is busy, the entries are left to the thread `aof-write`. Everything
//! that can take long is done by the thread `aof`. With `appendfsync always` that one also writes.

use crate::disk::DiskRequest;
use crate::shared_node::SharedNode;
use crate::state_links::StateLinks;
use std::cell::Cell;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::thread::{self, Thread};
use std::time::Duration;
use tanist_aof::Manifest;
use tanist_config::ServerConfig;
use tanist_node::{Appender, FileTask, Location, Node, Outputs};
use tanist_runtime::KernelTimer;
use tanist_runtime::durable::{Os, run_blocking};
use tanist_runtime::in_use::{InUse, is_open_for_writing};
use tanist_storage::{AppendOnlyFiles, Host, Job, StateFile, Turn};
use tanist_text::lossless;
use tanist_types::{Mono, Now};

thread_local! {
    /// This thread has added tasks, and has not done them or woken another thread for them yet.
    static HAS_ADDED: Cell<bool> = const { Cell::new(false) };
}

/// The tasks on the append-only file and on the state file.
pub(crate) struct Files {
    log: AppendOnlyFiles<Os>,
    threads: OnceLock<LogThreads>,
    states: Sender<State>,
    pub(crate) state_links: StateLinks,
    snapshot: Mutex<Option<InUse>>,
}

struct LogThreads {
    disk: Thread,
    entries: Thread,
}

/// A state to write, with its number.
pub(crate) struct State(u64, Vec<u8>);

/// Fails if a server that holds no lock appends to the files.
fn require_no_writer(config: &ServerConfig, location: &Location) -> std::io::Result<()> {
    let manifest = std::fs::read(&location.manifest).ok().and_then(|text| Manifest::parse(&text).ok());
    let listed = manifest.iter().flat_map(Manifest::files).map(|file| location.path(&file.name));
    let single = lossless::path(&config.dir).join(lossless::path(&config.appendfilename));
    match listed.chain([single]).find(|path| is_open_for_writing(path)) {
        Some(path) => Err(std::io::Error::other(format!(
            "another program writes to {}; stop it first, or give each server its own 'dir'",
            path.display()
        ))),
        None => Ok(()),
    }
}

impl Files {
    pub(crate) fn new(state_file: &Path) -> (Files, Receiver<State>) {
        let (states, receiver) = channel();
        (
            Files {
                log: AppendOnlyFiles::default(),
                threads: OnceLock::new(),
                states,
                state_links: StateLinks::new(state_file),
                snapshot: Mutex::default(),
            },
            receiver,
        )
    }

    /// Makes sure that no other server uses the append-only file, if that is on. The error is for the log.
    pub(crate) fn claim(&self, config: &ServerConfig) -> Result<(), String> {
        if !config.appendonly {
            return Ok(());
        }
        let location = Location::of(config);
        let claimed = self.log.claim(&Os, &location).and_then(|()| require_no_writer(config, &location));
        claimed.map_err(|why| {
            let is_denied = matches!(why.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem);
            let remedy = ". Set 'dir' to a directory that this user can write, or make a cache without files with 'save \"\"'";
            let remedy = if is_denied && config.has_default_file() { remedy } else { "" };
            format!("Can't use the append-only file in {}: {why}{remedy}", location.dir.display())
        })
    }

    /// Keeps `tanist restore` from replacing the snapshot file. A standalone node may hold no other lock.
    pub(crate) fn mark_snapshot(&self, config: &ServerConfig) {
        let mark = InUse::mark(&lossless::path(&config.dir).join(lossless::path(&config.dbfilename)));
        *self.snapshot.lock().unwrap_or_else(PoisonError::into_inner) = mark;
    }

    /// Adds a task. The caller holds the node's lock, and calls [`Files::write`] soon.
    pub(crate) fn push(&self, task: FileTask) {
        self.log.push(task);
        HAS_ADDED.set(true);
    }

    /// Has the state file replaced. The caller holds the node's lock.
    pub(crate) fn persist(&self, id: u64, bytes: Vec<u8>) {
        // The thread runs until the process ends.
        let _ = self.states.send(State(id, bytes));
    }

    /// The tasks on the append-only file.
    pub(crate) fn log(&self) -> &AppendOnlyFiles<Os> {
        &self.log
    }

    /// Whether this thread must call [`Files::write`].
    #[inline]
    pub(crate) fn has_added(&self) -> bool {
        HAS_ADDED.get()
    }

    /// Writes the entries for which replies wait, unless another thread is writing, and leaves the other tasks to their
    /// threads. The caller has released the node's lock.
    pub(crate) fn write(&self, shared: &SharedNode) {
        if self.log.pending().entries == Some(Appender::Caller) {
            run_blocking(self.log.write_entries(&FileThread::new(shared)));
        }
        self.wake();
    }

    /// Wakes the threads that have something to do.
    pub(crate) fn wake(&self) {
        HAS_ADDED.set(false);
        let (Some(threads), pending) = (self.threads.get(), self.log.pending()) else { return };
        if pending.entries.is_some() {
            threads.entries.unpark();
        }
        if pending.work {
            threads.disk.unpark();
        }
    }

    fn run_disk(&self, host: &FileThread<'_>) {
        loop {
            while self.log.pending().work {
                let gather = run_blocking(self.log.work(host));
                self.wake();
                thread::sleep(gather);
            }
            thread::park();
        }
    }

    fn run_entries(&self, host: &FileThread<'_>) {
        loop {
            match self.log.pending().entries.map(|_| run_blocking(self.log.write_entries(host))) {
                Some(Turn::Done) => self.wake(),
                Some(Turn::RetryWithin(timeout)) => thread::park_timeout(timeout),
                Some(Turn::Taken) | None => thread::park(),
            }
        }
    }
}

/// Starts the threads.
pub(crate) fn start(
    shared: &Arc<SharedNode>,
    mut state: StateFile<Os>,
    states: Receiver<State>,
) -> io::Result<()> {
    let disk = spawn("aof", shared, |host| host.shared.files().run_disk(host))?;
    let entries = spawn("aof-write", shared, |host| host.shared.files().run_entries(host))?;
    shared.files().threads.get_or_init(|| LogThreads { disk, entries });
    spawn("state", shared, move |host| {
        // Fences and promotions wait for this file.
        crate::priority_lock::take_priority();
        for State(id, bytes) in states {
            host.shared.files().state_links.create_deferred();
            run_blocking(state.write(host, id, &bytes));
        }
    })?;
    Ok(())
}

/// Starts a thread that works on files.
pub(crate) fn spawn(
    name: &str,
    shared: &Arc<SharedNode>,
    run: impl FnOnce(&FileThread<'_>) + Send + 'static,
) -> io::Result<Thread> {
    let shared = Arc::clone(shared);
    let handle = thread::Builder::new().name(name.into()).spawn(move || run(&FileThread::new(&shared)))?;
    Ok(handle.thread().clone())
}

/// A thread's access to the files and the node.
pub(crate) struct FileThread<'a> {
    shared: &'a SharedNode,
    /// Set on a thread that also serves connections: it does so during pauses.
    alarm: Option<&'a KernelTimer>,
}

impl<'a> FileThread<'a> {
    fn new(shared: &'a SharedNode) -> Self {
        FileThread { shared, alarm: None }
    }

    /// For a task of an I/O thread.
    pub(crate) fn with_alarm(shared: &'a SharedNode, alarm: &'a KernelTimer) -> Self {
        FileThread { shared, alarm: Some(alarm) }
    }
}

impl Host for FileThread<'_> {
    type Fs = Os;

    fn fs(&self) -> &Os {
        &Os
    }

    fn log_files(&self) -> &AppendOnlyFiles<Os> {
        &self.shared.files().log
    }

    fn with_node<R>(&self, action: impl FnOnce(&mut Node, Now, &mut Outputs) -> R) -> R {
        // This thread may be in the middle of a write, so others do the new tasks.
        let result = self.shared.run_batch(action);
        if self.shared.files().has_added() {
            self.shared.files().wake();
        }
        result
    }

    fn submit(&self, job: Job) {
        self.shared.disk().send(DiskRequest::Job(job));
    }

    fn shares_snapshot(&self) -> bool {
        let mark = self.shared.files().snapshot.lock().unwrap_or_else(PoisonError::into_inner);
        mark.as_ref().is_some_and(InUse::is_shared)
    }

    fn now(&self) -> Mono {
        self.shared.clock().mono()
    }

    async fn pause(&self, time: Duration) {
        match self.alarm {
            None => thread::sleep(time),
            Some(_) if time.is_zero() => tokio::task::yield_now().await,
            // Only tests ask for a pause, and they notice if it is missing.
            Some(alarm) => _ = alarm.after(time).await,
        }
    }
}

/// Keeps other users of the host from reading the data files that are there.
pub(crate) fn make_private(config: &ServerConfig) {
    let snapshot = lossless::path(&config.dir).join(lossless::path(&config.dbfilename));
    let logs = std::fs::read_dir(Location::of(config).dir).into_iter().flatten().flatten();
    Os.restrict_access(logs.map(|entry| entry.path()).chain([snapshot]));
}
