//! Applies `CONFIG SET` to the process: listening sockets, working directory, log, `oom-score-adj`.
//!
//! Runs as a task on the first I/O thread, outside of the node's lock, so that opening a socket does not block the
//! node.

use crate::accept::{self, Listener};
use crate::defrag::Defragmenter;
use crate::disk::DiskRequest;
use crate::host::HostInfoCollector;
use crate::shared_node::SharedNode;
use crate::start::reserved_files;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_node::{Input, SessionId};
use tanist_runtime::durable::{Os, run_blocking};
use tanist_runtime::listen::ListenError;
use tanist_runtime::oom::OomScore;
use tanist_runtime::{KernelTimer, http, limits, listen, log, tls};
use tanist_storage::Job;
use tanist_text::lossless;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;

/// A change of the configuration.
#[derive(Debug)]
pub(crate) enum Change {
    /// The process is about to end, and waits for this reply.
    ClosePorts(tokio::sync::oneshot::Sender<()>),
    /// Already in effect in the node: update the process.
    Follow(Box<ServerConfig>),
    /// Not in effect yet: apply it to the process first, or return an error to the client.
    Apply { session: SessionId, config: Box<ServerConfig> },
}

/// Sends changes to the task.
#[derive(Clone)]
pub(crate) struct Control {
    changes: UnboundedSender<Change>,
}

impl Control {
    pub(crate) fn new() -> (Control, UnboundedReceiver<Change>) {
        let (changes, receiver) = unbounded_channel();
        (Control { changes }, receiver)
    }

    /// Returns when the TCP ports refuse connections.
    pub(crate) async fn close_ports(&self) {
        let (done, closed) = tokio::sync::oneshot::channel();
        self.send(Change::ClosePorts(done));
        let _ = closed.await;
    }

    pub(crate) fn send(&self, change: Change) {
        // The task runs until the process ends.
        let _ = self.changes.send(change);
    }
}

/// The listening sockets and their tasks.
pub(crate) struct Listeners {
    shared: Arc<SharedNode>,
    tcp: Vec<JoinHandle<()>>,
    metrics: http::Port,
}

impl Listeners {
    pub(crate) fn new(shared: Arc<SharedNode>, metrics: http::Port) -> Listeners {
        Listeners { shared, tcp: Vec::new(), metrics }
    }

    /// Accepts connections on this socket.
    pub(crate) fn open(&mut self, listener: Listener) {
        let tcp = matches!(listener, Listener::Tcp(_) | Listener::Tls(_));
        let task = tokio::task::spawn_local(accept::run(self.shared.clone(), listener));
        if tcp {
            self.tcp.push(task);
        }
    }

    /// Closes the TCP listeners.
    async fn close(&mut self) {
        for task in self.tcp.drain(..) {
            task.abort();
            // The socket is closed when the task has ended.
            let _ = task.await;
        }
        self.shared.sockets.forget_closed();
    }

    /// Replaces the TCP listeners. The old sockets are closed first, since the new addresses may overlap; if the new
    /// ones cannot be opened, the old ones are opened again.
    async fn rebind(&mut self, new: &ServerConfig, old: &ServerConfig) -> Result<(), ()> {
        self.close().await;
        let opened = self.listen(new);
        if opened.is_err() && self.listen(old).is_err() {
            tracing::warn!(
                "Can't listen on the old addresses again: new clients can't connect until 'port' or 'bind' is set."
            );
        }
        if opened.is_ok() && new.bind != old.bind {
            std::mem::take(&mut self.metrics).close().await;
            match crate::metrics::start(&self.shared, new) {
                Ok(port) => self.metrics = port,
                Err(error) => tracing::warn!("Metrics are not served until 'bind' is changed again: {error}"),
            }
        }
        opened
    }

    fn listen(&mut self, config: &ServerConfig) -> Result<(), ()> {
        let listeners = tcp_listeners(config).map_err(|error| {
            tracing::warn!("{error}");
        })?;
        for listener in listeners {
            self.open(listener);
        }
        Ok(())
    }
}

/// Opens the TCP ports, without and with TLS.
pub(crate) fn tcp_listeners(config: &ServerConfig) -> Result<Vec<Listener>, ListenError> {
    let backlog = i32::try_from(config.tcp_backlog).unwrap_or(i32::MAX);
    let mut listeners = Vec::new();
    if config.port != 0 {
        let sockets = listen::tcp_of(config, config.port, backlog)?;
        listeners.extend(sockets.into_iter().map(Listener::Tcp));
    }
    if config.tls_port != 0 {
        let sockets = listen::tcp_of(config, config.tls_port, backlog)?;
        listeners.extend(sockets.into_iter().map(Listener::Tls));
    }
    Ok(listeners)
}

/// How often the data for `INFO` is updated.
const HOST_INFO_PERIOD: Duration = Duration::from_secs(1);

/// Applies changes and updates the data for `INFO` until the process ends.
pub(crate) async fn run(
    shared: Arc<SharedNode>,
    mut changes: UnboundedReceiver<Change>,
    mut listeners: Listeners,
    (log, alarm): (log::Handle, KernelTimer),
    mut host_info: HostInfoCollector,
) {
    let (mut oom, mut defragmenter) = (OomScore::default(), Defragmenter::default());
    let mut io_threads = shared.with_node(|node, _, _| node.config().io_threads);
    let mut current = shared.with_node(|node, _, _| Box::new(node.config().clone()));
    let mut certificates = tls::Watch::new(&current);
    loop {
        certificates.follow(&current, &shared.settings().tls);
        host_info.report(&shared);
        defragmenter.follow(&shared);
        shared.with_node(|node, _, _| oom.follow(node.config(), node.is_replica()));
        tokio::select! {
            change = changes.recv() => match change {
                Some(Change::ClosePorts(done)) => {
                    listeners.close().await;
                    let _ = done.send(());
                }
                Some(Change::Follow(config)) => {
                    follow(&log, &config, &current);
                    shared.files().mark_snapshot(&config);
                    let snapshot = Job::NoteSnapshot(shared.settings().snapshot_file());
                    shared.disk().send(DiskRequest::Job(snapshot));
                    if std::mem::replace(&mut io_threads, config.io_threads) != config.io_threads {
                        tracing::warn!("io-threads {} takes effect at the next start", config.io_threads);
                    }
                    current = config;
                }
                Some(Change::Apply { session, config }) => {
                    let result = apply(&shared, &mut listeners, &mut oom, config).await;
                    if let Ok(config) = &result {
                        host_info.listeners((**config).clone());
                    }
                    let input = Input::Reconfigured { session, result };
                    shared.with_node(|node, now, outs| node.step(now, input, outs));
                }
                None => return,
            },
            Ok(()) = alarm.after(HOST_INFO_PERIOD) => {}
            else => return,
        }
    }
}

fn follow(log: &log::Handle, config: &ServerConfig, old: &ServerConfig) {
    if config.jemalloc_bg_thread != old.jemalloc_bg_thread
        && let Err(why) = crate::memory::tune_allocator(config.jemalloc_bg_thread)
    {
        tracing::warn!("Can't apply jemalloc-bg-thread: {why}");
    }
    log.set_level(config.loglevel);
    log.set_format(config.log_format, config.log_timestamp_format);
}

/// Applies the configuration to the process. Returns it with an absolute `dir`.
async fn apply(
    shared: &SharedNode,
    listeners: &mut Listeners,
    oom: &mut OomScore,
    mut config: Box<ServerConfig>,
) -> Result<Box<ServerConfig>, (String, String)> {
    let (old, is_replica) = shared.with_node(|node, _, _| (node.config().clone(), node.is_replica()));
    if config.maxclients > old.maxclients {
        let max = limits::clients_allowed(config.maxclients, reserved_files(shared.threads()));
        if max < config.maxclients {
            let error =
                "The operating system is not able to handle the specified number of clients, try with";
            return Err(("maxclients".to_owned(), format!("{error} {max}")));
        }
    }
    let tls = match tls::load(&config) {
        Ok(tls) => tls,
        // The same values again are a request to read the files again.
        Err(error) if uses_other_tls(&config, &old) || *config == old => {
            return Err((error.directive.to_owned(), error.to_string()));
        }
        Err(error) => {
            tracing::warn!("Still using the old TLS certificates: {error}");
            shared.settings().tls.get()
        }
    };
    oom.adjust(&config, is_replica).map_err(|error| {
        tracing::warn!("The kernel refused the value for oom_score_adj: {}", listen::describe(&error));
        (
            "oom-score-adj".to_owned(),
            "Failed to apply new oom_score_adj configuration, check server logs.".to_owned(),
        )
    })?;
    if config.dir != old.dir {
        change_directory(shared, &mut config, &old.dir)
            .map_err(|error| ("dir".to_owned(), listen::describe(&error)))?;
    } else if lossless::path(&config.dir).is_absolute() {
        // The directory may have been deleted or moved, and created again. Otherwise this changes nothing.
        let _ = std::env::set_current_dir(lossless::path(&config.dir));
    }
    let before = shared.settings().tls.get();
    shared.settings().tls.set(tls);
    let addresses = |config: &ServerConfig| (config.port, config.tls_port, config.bind.clone());
    if addresses(&config) != addresses(&old) && listeners.rebind(&config, &old).await.is_err() {
        shared.settings().tls.set(before);
        if config.dir != old.dir
            && let Err(error) = std::env::set_current_dir(lossless::path(&old.dir))
        {
            tracing::warn!(
                "Can't return to the directory {}: {}",
                lossless::shown(&old.dir),
                listen::describe(&error)
            );
        }
        let unusable =
            |name: &str| (name.to_owned(), "Unable to listen on this port. Check server logs.".to_owned());
        return Err(if config.port != old.port {
            unusable("port")
        } else if config.tls_port != old.tls_port {
            unusable("tls-port")
        } else {
            ("bind".to_owned(), "Failed to bind to specified addresses.".to_owned())
        });
    }
    Ok(config)
}

/// Changes to the `dir` of a configuration, and makes that absolute. If it is another one than `old`, the node gets the
/// files that exist there.
fn change_directory(shared: &SharedNode, config: &mut ServerConfig, old: &str) -> std::io::Result<()> {
    let dir = std::fs::canonicalize(lossless::path(&config.dir))?;
    config.dir = lossless::text(dir.as_os_str().as_bytes());
    if config.appendonly && config.dir != old && is_working_directory(&dir) {
        // The node would take its own files and their lock for those of another server.
        return Err(std::io::Error::other(
            "it is the present directory under another path; restart the node to use that",
        ));
    }
    let found = run_blocking(tanist_storage::existing_files(&Os, config))?;
    std::env::set_current_dir(&dir)?;
    shared.files().state_links.enter(&dir);
    if config.dir != old {
        shared.with_node(|node, _, _| node.announce_files(found));
    }
    Ok(())
}

fn is_working_directory(dir: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|found| (found.dev(), found.ino()));
    identity(dir).is_some_and(|dir| Some(dir) == identity(Path::new(".")))
}

/// Whether a directive for TLS differs.
fn uses_other_tls(new: &ServerConfig, old: &ServerConfig) -> bool {
    new.pairs(&["tls-*"]) != old.pairs(&["tls-*"])
}
