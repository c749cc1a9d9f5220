//! `tanist proxy`: the shell of `tanist-proxy-core`.
//!
//! Threads report the views of the sentinels (`follower`). Each client has a task (`clients`) on one of the `workers`, which
//! runs its `session` over a shared link from the `pool`. If the client uses TLS with the node itself, or that keeps no sessions,
//! the task only copies bytes (`plain`). `control` has the connections of the proxy itself to the primary.
//!
//! For a `cluster`, the nodes take the place of the sentinels, and each client has a session with several primaries. `relaying`
//! has what both kinds of clients share.

#![forbid(unsafe_code)]

mod clients;
mod cluster;
mod control;
mod counts;
mod dialer;
mod follower;
mod options;
mod plain;
mod pool;
mod reasons;
mod relaying;
mod session;
mod upstream;
mod workers;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Resource, getrlimit};
use rustls::ClientConfig;
use tanist_config::ServerConfig;
use tanist_link::Transport;
use tanist_protocol::Address;
use tanist_proxy_core::Suspects;
use tanist_runtime::clock::Clock;
use tanist_runtime::http::{self, Page};
use tanist_runtime::signals::Signals;
use tanist_runtime::{listen, tls};
use tanist_topology::Endpoint;
use tokio::io::{AsyncWriteExt, copy, sink};
use tokio::net::{TcpListener, TcpSocket, UnixListener};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use cluster::Cluster;
pub use cluster::Nodes;
use counts::Counts;
use follower::Follower;
pub use follower::Sentinels;
pub use options::Options;
use workers::Workers;

/// The limit of open files is raised for this many clients.
const MIN_CLIENTS: u32 = 10_000;
/// Number of connections that wait to be accepted.
const BACKLOG: u32 = 4096;
/// Pause after a connection has failed.
const RETRY: Duration = Duration::from_millis(50);
/// For how long a closed client may still send.
const LINGER_TIMEOUT: Duration = Duration::from_secs(2);
/// For how long running commands may delay the exit.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Prints a log message.
pub type Log = fn(&dyn Display);

/// What the proxy serves.
#[derive(Debug)]
pub enum Backend {
    /// The group of these sentinels.
    Group(Sentinels),
    /// The cluster of these nodes.
    Cluster(Nodes),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Serving,
    /// The health check fails, so that load balancers stop sending clients.
    Leaving,
    /// No client is accepted, and the connections end.
    Draining,
}

/// Where the proxy learns the primaries.
enum Served {
    Group(Arc<Follower>),
    Cluster(Arc<Cluster>),
}

/// What all connections share.
struct Shared {
    served: Served,
    clock: Clock,
    log: Log,
    suspects: Mutex<Suspects>,
    counts: Counts,
    /// Number of clients for which the limit of open files suffices.
    capacity: usize,
    keeps_sessions: bool,
    /// TLS with clients, and with nodes.
    certificate: tls::Current,
    encryption: Option<Arc<ClientConfig>>,
    phase: watch::Sender<Phase>,
    /// For each node, the last failure of a connection to it that was printed.
    failures: Mutex<BTreeMap<Address, String>>,
}

impl Options {
    /// Runs the proxy until the process ends.
    pub fn run(&self, backend: Backend, log: Log) -> Result<()> {
        workers::runtime()?.block_on(async {
            let mut signals = Signals::listen()?;
            let shared = self.serve(backend, log, &mut signals).await?;
            shared.phase.send_replace(Phase::Draining);
            let began = Instant::now();
            while shared.counts.sessions.get() + shared.counts.plain.get() > 0
                && began.elapsed() < DRAIN_TIMEOUT
            {
                sleep(RETRY).await;
            }
            Ok(())
        })
    }

    /// Accepts clients until a signal arrives.
    async fn serve(&self, backend: Backend, log: Log, signals: &mut Signals) -> Result<Arc<Shared>> {
        self.check(&backend)?;
        let encryption = tanist_client::tls().filter(|_| self.encrypt);
        ensure!(
            encryption.is_some() == self.encrypt,
            "--encrypt needs --tls, or the TANIST_TLS variables of containers"
        );
        let (config, certificate) = (self.as_server(), tls::Current::default());
        certificate
            .set(tls::load(&config).context("cannot use --server-cert, --server-key or --client-cacert")?);
        if certificate.get().is_some() && tanist_client::tls().is_some() && !self.encrypt {
            log(
                &"warning: only the connections to the primary are plain text. If the nodes use TLS, add --encrypt",
            );
        }
        let capacity = capacity();

        let tcp = self.listen(self.port)?;
        let [discovery, metrics] = [self.sentinel_port, self.metrics_port]
            .map(|port| port.map(|port| self.listen(port)).transpose());
        let (discovery, metrics, own) = (discovery?, metrics?, tcp.local_addr()?);
        let Endpoint { host, port } = match &self.announce {
            Some(text) => Endpoint::parse(text, own.port())?,
            None => Endpoint::new("", own.port()),
        };
        let unix = self.unixsocket.as_ref().map(|_| listen_on_socket(&config)).transpose()?;
        log(&format_args!("listening on {own}"));

        let announced = Address { host, port };
        let clock = Clock::start();
        let served = match backend {
            Backend::Group(sentinels) => Served::Group(Follower::start(sentinels, clock, log)?),
            Backend::Cluster(nodes) => Served::Cluster(Arc::new(Cluster::new(nodes, announced.clone())?)),
        };
        let shared = Arc::new(Shared {
            served,
            clock,
            log,
            suspects: Mutex::default(),
            counts: Counts::default(),
            capacity,
            keeps_sessions: !self.no_sessions,
            certificate,
            encryption,
            phase: watch::Sender::new(Phase::Serving),
            failures: Mutex::default(),
        });
        if let Some(listener) = metrics {
            let shared = Arc::clone(&shared);
            http::serve(listener.into_std()?, http::Hosts::Any, move |path| shared.page(path))?;
        }
        let watched = Arc::clone(&shared);
        tokio::task::spawn_local(async move {
            match &watched.served {
                Served::Group(follower) => control::watch(follower, &watched).await,
                Served::Cluster(cluster) => cluster::follow(cluster.clone(), watched.clone()).await,
            }
        });
        let workers = Workers::start(self.threads, &shared).context("cannot start the threads")?;
        let accept_tcp = async |port: &TcpListener| {
            let client = port.accept().await?.0.into_std();
            client.map(|client| workers.assign(|worker| clients::serve_tcp(client, worker)))
        };
        let accept_unix = async |socket: &UnixListener| {
            let client = socket.accept().await?.0.into_std();
            client.map(|client| workers.assign(|worker| clients::serve_unix(client, worker)))
        };
        let accept_discovery = async |port: &TcpListener| {
            tokio::spawn(clients::serve_discovery(port.accept().await?.0, announced.clone(), shared.clone()));
            Ok(())
        };
        tokio::select! {
            _ = accept_all(Some(tcp), log, accept_tcp) => {}
            _ = accept_all(unix, log, accept_unix) => {}
            _ = accept_all(discovery, log, accept_discovery) => {}
            _ = follow_certificate(&config, &shared.certificate) => {}
            _ = signals.stop_after(|| _ = shared.phase.send_replace(Phase::Leaving)) => {}
        }
        Ok(shared)
    }

    /// Unlike the socket of a node, one on `::` also accepts IPv4, because `--bind` takes only one address.
    fn listen(&self, port: u16) -> Result<TcpListener> {
        let socket = if self.bind().is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        let listener = socket.bind((self.bind(), port).into()).and_then(|()| socket.listen(BACKLOG));
        listener.with_context(|| format!("cannot listen on port {port}"))
    }
}

impl Shared {
    fn log(&self, message: impl Display) {
        (self.log)(&message);
    }

    /// Returns when the proxy begins to exit.
    async fn drain(&self) {
        drop(self.phase.subscribe().wait_for(|phase| *phase == Phase::Draining).await);
    }

    /// Prints why a connection to a node has failed, unless that is usual in a failover or was the last reason too.
    fn note_failure(&self, node: &Address, error: &io::Error) {
        use io::ErrorKind::{BrokenPipe, ConnectionRefused, ConnectionReset, UnexpectedEof};
        if [BrokenPipe, ConnectionRefused, ConnectionReset, UnexpectedEof].contains(&error.kind()) {
            return;
        }
        let failure = reasons::of_failure(error);
        if lock(&self.failures).insert(node.clone(), failure.clone()).as_ref() != Some(&failure) {
            self.log(format_args!("a connection to the primary {node} has failed: {failure}"));
        }
    }

    fn page(&self, path: &str) -> Option<Page> {
        let ((has_primary, is_healthy), sentinels, fault) = match &self.served {
            Served::Cluster(cluster) => (cluster.health(), 0, "no primary of the cluster reports its slots"),
            Served::Group(follower) => {
                let (route, now) = (follower.route.borrow(), self.clock.mono());
                let is_named = route.is_confirmed(now);
                // A primary works without its sentinels, too.
                let is_healthy = is_named || self.counts.served.get() > 0;
                ((is_named, is_healthy), route.replying(now), "no sentinel names a primary")
            }
        };
        match path {
            "/metrics" => {
                Some(Page::metrics(tanist_metrics::proxy(&self.counts.read(has_primary, sentinels))))
            }
            "/health" if *self.phase.borrow() != Phase::Serving => {
                Some(Page::health(Err("the proxy is stopping")))
            }
            "/health" => Some(Page::health(is_healthy.then_some(()).ok_or(fault))),
            _ => None,
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Closes the connection of a client. Input for a socket that is gone would reset it, which drops the replies on their way.
async fn close(client: &mut Transport) -> io::Result<()> {
    client.shutdown().await?;
    timeout(LINGER_TIMEOUT, copy(client, &mut sink())).await?.map(drop)
}

/// Raises the limit of open files if it is low. Returns for how many clients it suffices.
fn capacity() -> usize {
    const OTHER_FILES: u64 = 64;
    tanist_runtime::limits::add_files(0, 2 * MIN_CLIENTS);
    getrlimit(Resource::Nofile)
        .current
        .map_or(usize::MAX, |files| files.saturating_sub(OTHER_FILES) as usize / 2)
}

fn listen_on_socket(config: &ServerConfig) -> Result<UnixListener> {
    let path = &config.unixsocket;
    let is_other_file = std::fs::metadata(path).is_ok_and(|file| !file.file_type().is_socket());
    ensure!(!is_other_file, "{path} exists, and is not a socket");
    ensure!(std::os::unix::net::UnixStream::connect(path).is_err(), "another program listens on {path}");
    Ok(UnixListener::from_std(listen::unix_of(config)?)?)
}

/// Calls `accept` for each client of a listener.
async fn accept_all<L>(listener: Option<L>, log: Log, accept: impl AsyncFn(&L) -> io::Result<()>) -> ! {
    let Some(listener) = listener else { std::future::pending().await };
    let mut last_failure = None;
    loop {
        let Err(error) = accept(&listener).await else { continue };
        if last_failure.replace(error.kind()) != Some(error.kind()) {
            log(&format_args!(
                "cannot accept a client: {error}. The proxy keeps trying; if that lasts, check its memory and `ulimit -n`"
            ));
        }
        sleep(RETRY).await;
    }
}

async fn follow_certificate(config: &ServerConfig, current: &tls::Current) -> ! {
    let mut watch = tls::Watch::new(config);
    loop {
        sleep(Duration::from_secs(1)).await;
        watch.follow(config, current);
    }
}
