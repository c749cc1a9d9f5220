//! Startup and shutdown of the server.

use crate::accept::Listener;
use crate::control::{self, Control, Listeners};
use crate::disk::{self, Disk};
use crate::files::{self, FileThread, Files};
use crate::host::HostInfoCollector;
use crate::io::{self, IoThread};
use crate::mailbox::Mail;
use crate::memory::{Garbage, tune_allocator};
use crate::options::Options;
use crate::output_channels::{self, OutputChannels};
use crate::shared_node::SharedNode;
use crate::{bus, metrics, migrate_io, primary, service_status, timer};
use std::ffi::OsString;
use std::io::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::pin::pin;
use std::process::ExitCode;
use std::rc::Rc;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use tanist_config::{CommandLine, Loaded, ServerConfig};
use tanist_node::{Address, Identity, Node, Output, Outputs, Seeds, ShutdownRequest};
use tanist_replication::Restoration;
use tanist_runtime::affinity::{self, Work};
use tanist_runtime::daemon::Startup;
use tanist_runtime::durable::{Os, run_blocking};
use tanist_runtime::listen::ListenError;
use tanist_runtime::notify::Supervisor;
use tanist_runtime::signals::{Signals, Stop};
use tanist_runtime::{Clock, KernelTimer, daemon, limits, listen, log, seed, title, tls};
use tanist_storage::{Host as _, Latest, Launch, SkippedSnapshot, Source, StateFile};
use tanist_text::lossless;
use tanist_types::{NodeId, Rng, RunId};
use tokio::runtime::{Builder, LocalOptions, LocalRuntime};

/// The `tanist-server` program. `args` start with the program name. The exit status is zero after a clean shutdown.
pub fn main(args: Vec<OsString>) -> ExitCode {
    main_with(args, || ())
}

/// Like [`main`]. Calls `on_start` as soon as the process has its log and may start threads.
pub fn main_with(args: Vec<OsString>, on_start: impl FnOnce()) -> ExitCode {
    let args = Vec::from_iter(args.iter().skip(1).map(|a| lossless::text(a.as_bytes())));
    match args.first().map(String::as_str) {
        Some("-v" | "--version") => {
            let (version, commit) = (env!("CARGO_PKG_VERSION"), tanist_version::COMMIT);
            println!("Tanist server v={version} malloc=jemalloc bits=64 sha={commit}");
            ExitCode::SUCCESS
        }
        Some("-h" | "--help") => {
            println!("{USAGE}");
            ExitCode::SUCCESS
        }
        _ => match start(&args, on_start) {
            Ok(status) => ExitCode::from(u8::try_from(status).unwrap_or(1)),
            Err(text) => {
                // The reader of standard error may be gone.
                let _ = writeln!(std::io::stderr(), "{text}");
                ExitCode::FAILURE
            }
        },
    }
}

const USAGE: &str = "Usage: tanist-server [/path/to/tanist.conf] [options] [-]
       tanist-server - (read config from stdin)
       tanist-server -v or --version
       tanist-server -h or --help

Options are the directives of the configuration file: --port 7777 --replicaof 127.0.0.1 8888";

/// Runs a server. The error is for standard error, since there is no log yet.
fn start(args: &[String], on_start: impl FnOnce()) -> Result<i32, String> {
    let line = CommandLine::parse(args);
    let options = Options::read(&line)?;
    let config = &options.loaded.config;
    tanist_node::check_renames(config)?;
    let launch_dir = std::env::current_dir().ok();
    enter_directory(&options.loaded)?;
    let supervisor = Supervisor::find(config.supervised);
    let mut startup = Startup::default();
    // A supervisor expects the process that it started, so do not fork.
    if config.daemonize && !supervisor.is_present() {
        match daemon::daemonize(options.stdin.as_deref(), launch_dir.as_deref()) {
            Ok(daemon::Role::Launcher(status)) => return Ok(status.into()),
            Ok(daemon::Role::Daemon(startup_pipe)) => startup = startup_pipe,
            Err(error) => return Err(format!("Can't start in the background: {error}")),
        }
    }
    let log = log::init(config, log::Role::Primary)
        .map_err(|e| format!("Can't write to 'logfile': {}", listen::describe(&e)))?;
    log_startup(&options);
    #[allow(unsafe_code)]
    // SAFETY: the command line has been parsed, and nothing reads the arguments again.
    unsafe {
        title::start(config, options.file.as_deref(), "");
    }
    on_start();
    Ok(serve(options, log, &supervisor, &startup).unwrap_or_else(|text| {
        for line in text.lines() {
            tracing::warn!("{line}");
        }
        startup.report(&text);
        1
    }))
}

fn enter_directory(loaded: &Loaded) -> Result<(), String> {
    std::env::set_current_dir(lossless::path(&loaded.config.dir))
        .map_err(|e| loaded.directive_error("dir", &listen::describe(&e)))
}

/// Writes the first lines of the log.
fn log_startup(options: &Options) {
    let config = &options.loaded.config;
    let pid = std::process::id();
    tracing::info!("Tanist is starting");
    tracing::info!("Tanist version={}, bits=64, pid={pid}, just started", env!("CARGO_PKG_VERSION"));
    match &options.file {
        Some(_) => tracing::info!("The configuration is valid."),
        None => tracing::warn!(
            "All settings that are not on the command line have their defaults. To use a file, name it first: \
             tanist-server /path/to/tanist.conf"
        ),
    }
    for sentence in tanist_node::guarantee(config) {
        tracing::info!("{sentence}");
    }
    for warning in &options.loaded.warnings {
        tracing::warn!("{warning}");
    }
    let mode = if config.cluster_enabled { "cluster" } else { "standalone" };
    tracing::info!("Running mode={mode}, port={}.", config.main_port());
}

/// The launcher of a daemon waits for the data to be loaded, because a corrupted file stops the startup. It waits no
/// longer than this, since init scripts do not wait for large files.
const LAUNCHER_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs the server from opening its sockets to its shutdown. Returns the exit status.
fn serve(
    options: Options,
    log: log::Handle,
    supervisor: &Supervisor,
    startup: &Startup,
) -> Result<i32, String> {
    let declares_primary = options.loaded.declares_primary();
    let mut config = options.loaded.config;
    let default_threads = default_io_threads();
    affinity::configure(&config);
    if !options.loaded.seen.contains_key("io-threads") {
        let cpus = affinity::cpus_for_clients().and_then(|cpus| u16::try_from(cpus).ok());
        config.io_threads = default_threads.min(cpus.unwrap_or(u16::MAX));
    }
    if usize::from(config.io_threads) > SharedNode::MAX_THREADS {
        tracing::warn!("io-threads is lowered to {}, which is the maximum.", SharedNode::MAX_THREADS);
        config.io_threads = SharedNode::MAX_THREADS as u16;
    }
    config.maxclients = limits::clients_allowed(config.maxclients, reserved_files(config.io_threads.into()));
    if let Ok(dir) = std::env::current_dir() {
        // `CONFIG GET` shows the resolved directory.
        config.dir = lossless::text(dir.as_os_str().as_bytes());
    }
    let clock = Clock::start();
    let tls = tls::load(&config).map_err(|error| format!("Can't use the TLS settings. {error}"))?;
    let listeners = open_listeners(&config)?;
    // Redis' test suite connects when it finds this.
    tracing::info!("PID: {}", std::process::id());
    let reservation = crate::default_files::find(&mut config);
    let pid_file = write_pid_file(&config, startup);
    let threads = usize::from(config.io_threads);
    let unixsocket = config.unixsocket.clone();
    let ports = (config.port, config.tls_port);
    if let Some(warning) = supervisor.complaint(config.supervised) {
        tracing::warn!("{warning}");
    }

    let mut rng = Rng::from_seed(seed::seed().map_err(|e| e.to_string())?);
    let identity = Identity {
        run_id: RunId::random(&mut rng),
        node_id: NodeId::random(&mut rng),
        pid: std::process::id(),
    };
    let mut secret = [0; 16];
    seed::fill(&mut secret).map_err(|e| e.to_string())?;
    let seeds = Seeds {
        hash: hash_seed(&config, &mut rng),
        secret: u128::from_le_bytes(secret),
        rng: rng.next_u64(),
    };
    if let Err(why) = tune_allocator(config.jemalloc_bg_thread) {
        tracing::warn!("Can't configure jemalloc, using its defaults: {why}");
    }
    let garbage = Garbage::start().map_err(|e| e.to_string())?;
    let configured_primary =
        config.replicaof.as_ref().map(|p| Address { host: p.host.clone(), port: p.port });
    let mut node = Node::new(config, identity, seeds, clock.now());
    load_users(&mut node)?;
    disk::remove_leftovers(node.config(), options.file.as_deref());
    let launch = Launch { config: node.config(), file: options.file.as_deref() };
    let mut state_file =
        run_blocking(StateFile::find_at_start(&Os, &lossless::path(&node.config().dir), launch))
            .map_err(|error| format!("Cannot find or rename the state file: {}", listen::describe(&error)))?;
    let durable = run_blocking(state_file.read(&Os, configured_primary, &mut rng))?;
    let (files, states) = Files::new(state_file.path());
    drop(reservation);
    files.claim(node.config())?;
    files.mark_snapshot(node.config());
    let is_restore =
        durable.as_ref().is_some_and(|state| matches!(state.restore.last, Some(Restoration::Requested(_))));
    if let Some(durable) = durable {
        node.restore_state(durable);
    }
    node.check_before_loading()?;
    let source = run_blocking(tanist_storage::find(&Os, node.config(), node.preferred_snapshots()))?;
    let unused = tanist_node::Location::of(node.config());
    if !node.config().appendonly && unused.manifest.exists() {
        tracing::warn!(
            "The append-only file in {} is not loaded, because appendonly is off. If it has newer data, start with \
             appendonly yes: turning it on at run time only sets that file aside.",
            unused.dir.display()
        );
    }
    if state_file.is_disabled() {
        node.work_without_state_file();
    }
    if declares_primary {
        node.declare_primary();
    }
    let (disk, disk_requests) = Disk::new();
    let primary = Arc::new(primary::LinkQueue::default());
    let (control, changes) = Control::new();
    let (migrate_requests, migrate_receiver) = tokio::sync::mpsc::unbounded_channel();
    let (bus, bus_tasks) = tokio::sync::mpsc::unbounded_channel();
    let output_channels = OutputChannels {
        garbage,
        disk,
        files,
        primary: primary.clone(),
        control: control.clone(),
        migrate: migrate_requests,
        bus,
    };
    let shared = Arc::new(SharedNode::new(node, threads, clock, output_channels));
    files::start(&shared, state_file, states).map_err(|e| e.to_string())?;
    disk_requests.start(&shared, options.file.clone()).map_err(|e| e.to_string())?;
    let mut host_info = HostInfoCollector::new(options.file.as_deref(), supervisor, threads);
    shared.with_node(|node, _, _| {
        shared.settings().follow(node.config());
        shared.settings().tls.set(tls);
        node.begin_start();
    });
    shared.with_node(bus::open)?;
    let config = shared.with_node(|node, _, _| node.config().clone());
    let metrics_port = metrics::start(&shared, &config)?;
    tracing::info!("Server initialized");

    affinity::enter(Work::Clients);
    let io_threads = start_threads(&shared)?;
    let runtime = runtime().map_err(|e| e.to_string())?;
    let result = runtime.block_on(async {
        let alarm = || KernelTimer::new().map_err(|e| e.to_string());
        let mut signals = Signals::listen().map_err(|e| e.to_string())?;
        let mut listener_tasks = Listeners::new(shared.clone(), metrics_port);
        for listener in listeners {
            listener_tasks.open(listener);
        }
        host_info.listeners(shared.with_node(|node, _, _| node.config().clone()));
        tokio::task::spawn_local(timer::run(shared.clone(), alarm()?, log.clone()));
        tokio::task::spawn_local(control::run(
            shared.clone(),
            changes,
            listener_tasks,
            (log, alarm()?),
            host_info,
        ));
        tokio::task::spawn_local(io::run(Rc::new(IoThread::new(0, shared.clone()))));
        supervisor.status("Loading the data");
        let (pause, launcher_alarm) = (alarm()?, alarm()?);
        let mut loading = pin!(load(&shared, source, is_restore, &pause));
        loop {
            tokio::select! {
                loaded = &mut loading => break loaded?,
                Ok(()) = launcher_alarm.after(LAUNCHER_TIMEOUT), if startup.is_awaited() => startup.ready(),
                stop = signals.stop() => {
                    tracing::warn!("Received {} while loading, exiting now.", stop.name());
                    return Ok(0);
                }
                () = shared.ended.notified() => return Ok(shared.status().unwrap_or(0)),
            }
        }
        shared.with_node(|node, _, _| node.check_after_loading())?;
        tokio::task::spawn_local(primary::run(shared.clone(), primary));
        tokio::task::spawn_local(migrate_io::run(shared.clone(), migrate_receiver, alarm()?));
        shared.with_node(|node, now, outs| node.start_replication(now, outs));
        bus::start(&shared, bus_tasks)?;
        announce(ports, &unixsocket);
        supervisor.ready(service_status::READY);
        startup.ready();
        let status = tokio::select! {
            status = wait_for_end(&shared, &mut signals, supervisor) => status,
            () = service_status::run(&shared, supervisor, &launcher_alarm) => 1,
        };
        // A client whose connection ends must not get a new one.
        control.close_ports().await;
        // systemd keeps showing the last status.
        if shared.with_node(|node, _, _| node.repeats_shutdown()) {
            supervisor.status("Stopped");
        }
        Ok(status)
    });
    supervisor.stopping();
    stop_threads(&shared, io_threads);
    remove(&unixsocket, "Deleting the Unix socket.");
    remove(&pid_file, "Deleting the file with the process id.");
    result
}

/// Returns the key of the hash function for keys. With the same `hash-seed`, nodes scan their keys in the same order.
fn hash_seed(config: &ServerConfig, rng: &mut Rng) -> [u64; 2] {
    let mix = |state: u64, byte: &u8| Rng::from_seed(state ^ u64::from(*byte)).next_u64();
    match &*lossless::bytes(&config.hash_seed) {
        [] => [rng.next_u64(), rng.next_u64()],
        text => [0, u64::MAX].map(|start| text.iter().fold(start, mix)),
    }
}

/// Loads the data, and opens the append-only file. `is_restore`: `tanist restore` has chosen the files.
async fn load(
    shared: &Arc<SharedNode>,
    source: Source,
    is_restore: bool,
    alarm: &KernelTimer,
) -> Result<(), String> {
    if matches!(source, Source::Snapshot) {
        // This thread's arena of the allocator then has the data, and reuses its memory.
        return tanist_storage::load(&FileThread::with_alarm(shared, alarm), source).await;
    }
    // On a thread of its own, since syncing the files may take long and clients need replies meanwhile.
    let (sender, loaded) = tokio::sync::oneshot::channel();
    // Without a receiver the process is ending.
    let load =
        move |host: &FileThread<'_>| _ = sender.send(run_blocking(load_files(host, source, is_restore)));
    files::spawn("load", shared, load).map_err(|e| e.to_string())?;
    loaded.await.map_err(|_| "Loading the append-only file failed.".to_owned())?
}

/// Loads the append-only file unless it is outdated, and keeps a snapshot file with other data.
async fn load_files(host: &FileThread<'_>, mut source: Source, is_restore: bool) -> Result<(), String> {
    let config = host.with_node(|node, _, _| node.config().clone());
    let stored = host.with_node(|node, _, _| node.persistent_state().clone());
    // A container has no shell with which to move a file away.
    let choice = match std::env::var("TANIST_CONFLICTING_FILES").as_deref() {
        Ok("snapshot") => Latest::Snapshot,
        Ok("append-only-file") => Latest::Log,
        _ => Latest::Unknown,
    };
    if let Source::Files(manifest) = &source
        && !is_restore
        && tanist_storage::retire_if_outdated(&Os, &config, manifest, &stored, choice).await?
    {
        source = Source::Snapshot;
    }
    let skipped = match &source {
        Source::Files(manifest) => SkippedSnapshot::find(&Os, &config, manifest).await,
        Source::Snapshot => None,
    };
    // This changes the times of the files, which the decisions above have needed.
    crate::files::make_private(&config);
    tanist_storage::load(host, source).await?;
    if let Some(snapshot) = skipped {
        snapshot.keep_if_needed(host).await;
    }
    Ok(())
}

/// Loads the users from the configuration or the ACL file.
pub(crate) fn load_users(node: &mut Node) -> Result<(), String> {
    let path = node.config().aclfile.clone();
    let dir = lossless::path(&node.config().dir);
    let bytes = match path.as_str() {
        "" => None,
        path => Some(
            disk::read_users(&dir.join(lossless::path(path)))
                .map_err(|why| format!("Can't read the ACL file '{path}': {why}"))?,
        ),
    };
    let mut outs = Outputs::new();
    let result = node.load_users(bytes.as_deref(), &mut outs);
    for output in outs.drain() {
        if let Output::Log(level, text) = output {
            output_channels::log(level, &text);
        }
    }
    result.map_err(|why| match bytes {
        Some(_) => format!("Can't load the ACL file: {why}"),
        None => why,
    })
}

/// The default for the cores that this process may use, which the quota of a container limits.
fn default_io_threads() -> u16 {
    io_threads_for(std::thread::available_parallelism().map_or(1, usize::from))
}

/// A calculation, not a measurement on many cores (`docs/internals/decisions/2026-11-20-io-threads.md`).
fn io_threads_for(cores: usize) -> u16 {
    /// The share of the kernel in the time of a command without a pipeline, and that of the lock in the rest.
    const KERNEL_SHARE: f64 = 0.8;
    const LOCKED_SHARE: f64 = 0.4;
    // More threads would only wait for the lock.
    let useful = (1.0 / ((1.0 - KERNEL_SHARE) * LOCKED_SHARE)) as usize;
    // A quarter of the cores remains for interrupts, files and other processes.
    (cores * 3 / 4).clamp(1, useful) as u16
}

/// Returns the number of file descriptors for other uses than client connections. Each I/O thread has a runtime and timers.
pub(crate) fn reserved_files(threads: usize) -> u32 {
    // About 40 are always open. The others are for files, and for connections until they are refused.
    72 + 8 * threads.saturating_sub(1) as u32
}

/// Builds a runtime without tokio's timers; see `tanist_runtime::alarm`.
pub(crate) fn runtime() -> std::io::Result<LocalRuntime> {
    Builder::new_current_thread().enable_io().build_local(LocalOptions::default())
}

fn open_listeners(config: &ServerConfig) -> Result<Vec<Listener>, String> {
    let mut listeners = control::tcp_listeners(config).map_err(|error| match &error {
        ListenError::Tcp { port, .. } => {
            let kind = if *port == config.port { "tcp" } else { "tls" };
            format!("{error}\nFailed listening on port {port} ({kind}), aborting.")
        }
        ListenError::Unix(_) => error.to_string(),
    })?;
    if !config.unixsocket.is_empty() {
        let socket = listen::unix_of(config).map_err(|e| e.to_string())?;
        listeners.push(Listener::Unix(socket, config.unixsocket.clone()));
    }
    if listeners.is_empty() {
        return Err("No client could connect: set port, tls-port or unixsocket, and check bind.".into());
    }
    Ok(listeners)
}

/// Writes the pid file if one is configured. Returns its path, or an empty string.
fn write_pid_file(config: &ServerConfig, startup: &Startup) -> String {
    let path = match config.pidfile.as_str() {
        "" if config.daemonize => "/var/run/redis.pid",
        path => path,
    };
    if !path.is_empty()
        && let Err(error) = daemon::write_pid_file(&lossless::path(path))
    {
        let text = format!("Can't write to 'pidfile': {}", listen::describe(&error));
        tracing::warn!("{text}");
        // The default path is writable only for root, so this is not reported to the launcher.
        if !config.pidfile.is_empty() {
            startup.report(&text);
        }
        return String::new();
    }
    path.to_owned()
}

fn remove(path: &str, why: &str) {
    if !path.is_empty() {
        tracing::info!("{why}");
        // It may not exist.
        let _ = std::fs::remove_file(lossless::path(path));
    }
}

fn announce((port, tls_port): (u16, u16), unixsocket: &str) {
    if port != 0 {
        tracing::info!("Ready to accept connections tcp");
    }
    if tls_port != 0 {
        tracing::info!("Ready to accept connections tls");
    }
    if !unixsocket.is_empty() {
        // Programs that start Redis 7.0 or earlier with only a socket wait for these words.
        tracing::info!("The server is now ready to accept connections at {unixsocket}");
        tracing::info!("Ready to accept connections unix");
    }
}

/// Starts the I/O threads other than the main thread.
fn start_threads(shared: &Arc<SharedNode>) -> Result<Vec<JoinHandle<()>>, String> {
    (1..=shared.sentinel_thread())
        .map(|thread| {
            let name = if thread == shared.sentinel_thread() {
                "sentinels".to_owned()
            } else {
                format!("io-{thread}")
            };
            let shared = shared.clone();
            let run = move || match runtime() {
                Ok(runtime) => runtime.block_on(io::run(Rc::new(IoThread::new(thread, shared)))),
                Err(error) => tracing::warn!("I/O thread {thread} could not start: {error}"),
            };
            std::thread::Builder::new().name(name).spawn(run).map_err(|e| e.to_string())
        })
        .collect()
}

fn stop_threads(shared: &SharedNode, threads: Vec<JoinHandle<()>>) {
    // The thread for sentinels must not take this one for hung. An earlier status stays.
    shared.end(0);
    for thread in 1..=shared.sentinel_thread() {
        shared.mailbox(thread).push(Mail::Stop);
        shared.mailbox(thread).wake();
    }
    for thread in threads {
        // A panic has been logged.
        let _ = thread.join();
    }
}

/// The shutdown that a signal requests (`shutdown-on-sigint`, `shutdown-on-sigterm`).
fn shutdown_request(config: &ServerConfig, stop: Stop, supervisor: &Supervisor) -> ShutdownRequest {
    let flags = match stop {
        Stop::Interrupt => config.shutdown_on_sigint,
        Stop::Terminate => config.shutdown_on_sigterm,
    };
    let save = match (flags.save, flags.nosave) {
        (true, _) => Some(true),
        (_, true) => Some(false),
        _ => None,
    };
    let repeats = matches!(supervisor, Supervisor::Systemd(..));
    ShutdownRequest {
        save,
        now: flags.now,
        force: flags.force,
        is_safe: flags.safe,
        requests_failover: flags.failover,
        repeats,
    }
}

/// Waits until the node has shut down, and requests it on a signal. Returns the exit status.
async fn wait_for_end(shared: &SharedNode, signals: &mut Signals, supervisor: &Supervisor) -> i32 {
    let mut requested = false;
    loop {
        tokio::select! {
            stop = signals.stop() => {
                // An earlier shutdown may have been cancelled.
                requested &= shared.with_node(|node, _, _| node.is_ending());
                if requested && stop == Stop::Interrupt {
                    tracing::warn!("A second SIGINT ends the process without waiting for the shutdown.");
                    disk::remove_unfinished(&shared.settings().snapshot_file());
                    return 1;
                }
                tracing::warn!("Received {} scheduling shutdown...", stop.name());
                requested = true;
                shared.with_node(|node, now, outs| {
                    let request = shutdown_request(node.config(), stop, supervisor);
                    node.shutdown_by_signal(now, request, outs);
                });
            }
            () = shared.ended.notified() => {}
        }
        if let Some(status) = shared.status() {
            // A background save may still be running; its file will not be completed.
            disk::remove_unfinished(&shared.settings().snapshot_file());
            return status;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_of_io_threads_leaves_cores_free_and_ends_where_the_lock_is_saturated() {
        assert_eq!([1, 2, 4, 8, 16, 96].map(io_threads_for), [1, 1, 3, 6, 12, 12]);
    }
}
