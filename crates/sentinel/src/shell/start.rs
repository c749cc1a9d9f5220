//! Starts the sentinel: command line, configuration, listeners, event loop.

use super::check::{bad_dir, check_files};
use super::disk::Disk;
use super::event_loop::Shell;
use super::links::Links;
use super::metrics;
use super::scripts::Scripts;
use super::sessions::{Accepted, Listeners, Sessions, connections};
use super::usage::LoopStats;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use tanist_config::{CommandLine, ServerConfig};
use tanist_runtime::affinity::{self, Work};
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::daemon::{self, Role, Startup};
use tanist_runtime::durable;
use tanist_runtime::notify::Supervisor;
use tanist_runtime::oom::OomScore;
use tanist_runtime::signals::Signals;
use tanist_runtime::tls::{self, Tls};
use tanist_runtime::{Clock, limits, listen, log, seed, title};
use tanist_sentinel_core::{BadConfig, Config, Input, ProcessInfo, Sentinel};
use tanist_text::lossless;
use tanist_text::plain::plain;
use tokio::sync::mpsc::unbounded_channel;
use tokio_stream::wrappers::{TcpListenerStream, UnixListenerStream};

/// Maximum size of the configuration file in bytes.
const MAX_CONFIG: u64 = 64 * 1024 * 1024;
/// File descriptors reserved for everything but clients, mostly links to nodes and other sentinels.
const OTHER_FILES: u32 = 128;
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Runs a sentinel until it exits. `args` starts with the program name.
pub fn main(args: Vec<String>) -> ExitCode {
    main_with(args, || {})
}

/// Like [`main`]. Calls `on_start` as soon as the process has its log and may start threads.
pub fn main_with(args: Vec<String>, on_start: impl FnOnce()) -> ExitCode {
    match args.get(1).map(String::as_str) {
        Some("-v" | "--version") => {
            println!("Tanist sentinel v={VERSION} sha={}", tanist_version::COMMIT);
            return ExitCode::SUCCESS;
        }
        Some("-h" | "--help") => {
            println!("{HELP}");
            return ExitCode::SUCCESS;
        }
        _ => {}
    }
    match start(&args, on_start) {
        Ok(status) => ExitCode::from(status),
        Err(why) => {
            // Standard error may be closed.
            let _ = writeln!(std::io::stderr(), "{why}");
            ExitCode::FAILURE
        }
    }
}

const HELP: &str = "Usage: tanist-sentinel /path/to/sentinel.conf [--directive value ...]\n\
                    The sentinel rewrites this file when its configuration changes: it should be writable.";

fn start(args: &[String], on_start: impl FnOnce()) -> Result<u8, String> {
    let line = CommandLine::parse(args.get(1..).unwrap_or_default());
    let Some(file) = &line.file else {
        return Err("Name the configuration file, in which the sentinel also stores its state.".into());
    };
    let file =
        std::path::absolute(lossless::path(file)).map_err(|e| format!("{}: {e}", lossless::shown(file)))?;
    let text = read_config(&file)?;
    let base = ConfigDir::of(Some(&file), &lossless::bytes(&text));
    let mut config = Config::parse_with(&text, &line.lines, &mut |pattern| base.include(pattern))
        .map_err(|bad| fatal(bad.of(&file.display().to_string())))?;
    let server = config.server().clone();
    let supervisor = Supervisor::find(server.supervised);
    let mut startup = Startup::default();
    // A supervisor tracks the process that it started, so do not fork.
    if server.daemonize && !supervisor.is_present() {
        match daemon::daemonize(None, None).map_err(|e| format!("Can't run in the background: {e}"))? {
            Role::Launcher(status) => return Ok(status),
            Role::Daemon(awaited) => startup = awaited,
        }
    }
    std::env::set_current_dir(lossless::path(&base.resolve(&server.dir)))
        .map_err(|e| bad_dir(&config, &file.display().to_string(), &e))?;
    check_files(&mut config, Path::new(""), &file.display().to_string())?;
    let handle =
        log::init(&server, log::Role::Sentinel).map_err(|e| format!("Can't write to 'logfile': {e}"))?;
    tracing::warn!("Tanist sentinel {VERSION} is starting, PID: {}", std::process::id());
    #[allow(unsafe_code)]
    // SAFETY: the command line has been parsed, and nothing reads the arguments again.
    unsafe {
        title::start(&server, Some(&file), "[sentinel]");
    }
    on_start();
    affinity::configure(&server);
    OomScore::default().follow(&server, false);
    if let Some(warning) = supervisor.complaint(server.supervised) {
        tracing::warn!("{warning}");
    }
    for name in config.without_effect() {
        tracing::warn!("'{name}' is accepted but has no effect on a sentinel");
    }
    let certificates = tls::load(&server).map_err(|error| format!("Can't use the TLS settings. {error}"))?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|e| format!("Can't start the event loop: {e}"))?;
    let listeners = runtime.block_on(async { open_listeners(&server) })?;
    let socket = path(&server.unixsocket).filter(|_| listeners.contains_key(&None));
    config.limit_clients(limits::clients_allowed(config.max_clients(), OTHER_FILES));
    let pidfile = path(&server.pidfile);
    if let Some(Err(error)) = pidfile.as_deref().map(daemon::write_pid_file) {
        let text = format!("Can't write to 'pidfile': {}", listen::describe(&error));
        tracing::warn!("{text}");
        startup.report(&text);
    }
    let users = lossless::path(&server.aclfile);
    tanist_runtime::leftovers::Leftovers::default().replacing(&file).replacing(&users).remove();
    // Only a write shows whether the file is writable: the directory may be writable and the file a read-only
    // mount, or the other way round.
    let unwritable = durable::write(&file, &lossless::bytes(&text)).err().filter(durable::is_denied);
    let unwritable = unwritable.map(|error| listen::describe(&error));
    tracing::warn!("Running mode=sentinel, port={}.", port(&server));
    let status = runtime.block_on(run(
        config,
        (&file, unwritable),
        (listeners, certificates),
        handle,
        (&supervisor, &startup),
    ))?;
    for file in pidfile.iter().chain(&socket) {
        let _ = std::fs::remove_file(file);
    }
    tracing::warn!("The sentinel exits.");
    // Do not wait for name lookups or disk writes that hang.
    runtime.shutdown_background();
    Ok(status)
}

async fn run(
    config: Config,
    (path, unwritable): (&Path, Option<String>),
    (listeners, certificates): (Listeners, Option<Arc<Tls>>),
    log: log::Handle,
    (supervisor, startup): (&Supervisor, &Startup),
) -> Result<u8, String> {
    let clock = Clock::start();
    let (inputs, received) = unbounded_channel();
    let current = Arc::new(tls::Current::default());
    current.set(certificates);
    tokio::spawn(follow_certificates(config.server().clone(), current.clone()));
    let signals = Signals::listen().map_err(|e| format!("Can't install signal handlers: {e}"))?;
    if let Some(why) = unwritable {
        // Cannot fail: the receiver is in this function.
        let _ = inputs.send(Input::Unwritable { why });
    }
    let disk = Disk::start(path.to_owned(), inputs.clone())
        .map_err(|e| format!("Can't start the disk thread: {e}"))?;
    let server = config.server();
    let source = match server.bind_source_addr.as_str() {
        "" => None,
        text => Some(text.parse().map_err(|_| format!("'bind-source-addr' is not an IP address: {text}"))?),
    };
    let binds: String = server.bind.iter().map(|b| format!("bind={b},")).collect();
    let ports = [("tcp", server.port), ("tls", server.tls_port)];
    let ports = ports.iter().filter(|(_, port)| *port != 0);
    let facts = ProcessInfo {
        pid: std::process::id(),
        port: port(server),
        supervised: supervisor.name().to_owned(),
        listeners: ports.map(|(name, port)| format!("name={name},{binds}port={port}")).collect(),
        hz: server.hz,
        has_compatible_info: server.compatible_info,
        availability_zone: server.availability_zone.clone(),
        executable: std::env::current_exe().map_or_else(|_| String::new(), |p| p.display().to_string()),
        config_file: path.display().to_string(),
        os: os(),
    };
    let seed = seed::seed().map_err(|e| e.to_string())?;
    let metrics = metrics::start(server, &current)?;
    let links =
        Links::new(inputs.clone(), source, &server.bind, server.tls_replication.then(|| current.clone()));
    let sessions = Sessions::new(server, current, inputs.clone());
    affinity::enter(Work::Clients);
    let core = Sentinel::new(config, facts, clock.now(), seed);
    supervisor.ready("Ready to accept connections");
    startup.ready();
    let shell = Shell {
        clock,
        log,
        disk,
        links,
        sessions,
        scripts: Scripts::new(inputs.clone()),
        turns: LoopStats::default(),
        inputs,
        received,
        listeners,
        metrics,
        signals,
    };
    let status = shell.run(core).await;
    supervisor.stopping();
    Ok(status)
}

/// Opens the ports and the Unix socket. Needs a runtime.
fn open_listeners(server: &ServerConfig) -> Result<Listeners, String> {
    let backlog = i32::try_from(server.tcp_backlog).unwrap_or(i32::MAX);
    let mut listeners = Listeners::new();
    for (port, kind) in [(server.port, Accepted::Tcp as fn(_) -> _), (server.tls_port, Accepted::Tls)] {
        if port == 0 {
            continue;
        }
        let opened = listen::tcp_of(server, port, backlog).map_err(|error| {
            tracing::warn!("{error}");
            format!("Failed listening on port {port} (TCP), aborting: {error}")
        })?;
        for socket in opened {
            let socket = tokio::net::TcpListener::from_std(socket).map_err(|e| e.to_string())?;
            let address = socket.local_addr().map_err(|e| e.to_string())?;
            listeners.insert(Some(address), connections(TcpListenerStream::new(socket), kind));
        }
    }
    if !server.unixsocket.is_empty() {
        match listen::unix_of(server) {
            Ok(socket) => {
                let socket = tokio::net::UnixListener::from_std(socket).map_err(|e| e.to_string())?;
                let path = server.unixsocket.clone();
                let kind = move |stream| Accepted::Unix(stream, path.clone());
                listeners.insert(None, connections(UnixListenerStream::new(socket), kind));
            }
            // Failovers need only the ports.
            Err(error) => tracing::warn!("{error}"),
        }
    }
    if listeners.is_empty() { Err("No address to listen on".into()) } else { Ok(listeners) }
}

/// The port for other sentinels and for clients.
fn port(server: &ServerConfig) -> u16 {
    if server.tls_port != 0 && server.tls_replication { server.tls_port } else { server.main_port() }
}

/// Reads the certificates again after their files have changed.
async fn follow_certificates(server: ServerConfig, current: Arc<tls::Current>) {
    if server.tls_auto_reload_interval == 0 {
        return;
    }
    let mut watch = tls::Watch::new(&server);
    loop {
        tokio::time::sleep(Duration::from_secs(server.tls_auto_reload_interval.into())).await;
        watch.follow(&server, &current);
    }
}

fn read_config(path: &Path) -> Result<String, String> {
    let bytes = durable::read(path, MAX_CONFIG)
        .map_err(|e| format!("Can't read the configuration file '{}': {e}", path.display()))?
        .ok_or_else(|| {
            format!("Can't read the configuration file '{}': No such file or directory", path.display())
        })?;
    Ok(lossless::text(&plain(&bytes)))
}

pub(super) fn fatal(bad: BadConfig) -> String {
    format!("\n*** Invalid configuration ***\n{bad}")
}

/// Converts a path from the configuration; an empty one means that it is not set.
fn path(text: &str) -> Option<PathBuf> {
    (!text.is_empty()).then(|| lossless::path(text))
}

fn os() -> String {
    let name = rustix::system::uname();
    [name.sysname(), name.release(), name.machine()].map(|part| part.to_string_lossy()).join(" ")
}
