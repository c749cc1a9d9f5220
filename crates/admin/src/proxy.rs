//! `tanist proxy`: forwards connections to the primary, for clients that cannot use sentinels.
//!
//! A thread asks the sentinels for the primary. When it changes, all connections are closed, so that no client stays at
//! a former primary; new ones wait until there is a primary that accepts them.
//!
//! Bytes are not changed, so a client can use TLS with the primary itself. Only with `--encrypt`, connections of clients that
//! do not are encrypted here.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use clap::Args;
use rustls::ClientConfig;
use tanist_runtime::stream::{Connector, Stream};
use tanist_topology::{DEFAULT_NAME, Endpoint};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::account::Account;
use crate::client::{self, Fields, Login, Lookup, TlsOptions};
use crate::environment::Group;
use crate::host;
use crate::output::print_progress;
use crate::sentinels::{self, OwnSentinel, PASSWORD_HINT};

/// How often a sentinel is asked.
const POLL: Duration = Duration::from_millis(50);
/// How long a new connection waits for a primary.
const WAIT: Duration = Duration::from_secs(5);

/// Forward connections to the primary, for clients without support for sentinels
///
/// The sentinels are taken from TANIST_SENTINELS, or the one on this host is asked. TANIST_SENTINEL_PASSWORD is their
/// password, if clients need one.
#[derive(Args, Debug)]
pub struct Proxy {
    /// Port to listen on
    #[arg(long, default_value_t = 6380)]
    port: u16,
    /// Address to listen on
    #[arg(long, default_value_t = Ipv4Addr::UNSPECIFIED.into())]
    bind: std::net::IpAddr,
    /// Name of the group [default: TANIST_GROUP, or the only group of the sentinels]
    #[arg(long)]
    name: Option<String>,
    /// Connect to the primary with TLS for clients that do not use it. They need no certificate: use it with --bind 127.0.0.1
    #[arg(long)]
    encrypt: bool,
    #[command(flatten)]
    tls: TlsOptions,
}

type Primary = Option<Endpoint>;

impl Proxy {
    /// Runs until the process ends.
    pub fn execute(&self) -> Result<()> {
        self.tls.apply()?;
        let group = Group::for_client()?;
        anyhow::ensure!(
            !group.is_cluster(),
            "a cluster has no single primary; its clients must support clusters"
        );
        group.use_tls()?;
        let encryption = client::tls().filter(|_| self.encrypt);
        if self.encrypt && encryption.is_none() {
            bail!("--encrypt needs --tls, or the TANIST_TLS variables of containers");
        }
        let (sender, primary) = watch::channel(None);
        let name = self.name.clone().or_else(|| group.given_name().map(str::to_owned));
        let follower = Follower { group, name, primary: sender, unknown: 0 };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            let listener = TcpListener::bind((self.bind, self.port)).await;
            let listener = listener.with_context(|| format!("cannot listen on port {}", self.port))?;
            print_progress(format_args!("listening on {}", listener.local_addr()?));
            std::thread::spawn(move || follower.run());
            let mut signals = tanist_runtime::signals::Signals::listen()?;
            loop {
                tokio::select! {
                    accepted = listener.accept() => match accepted {
                        Ok((client, _)) => {
                            tokio::spawn(forward(client, primary.clone(), encryption.clone()));
                        }
                        // Usually too many open files.
                        Err(_) => sleep(POLL).await,
                    },
                    _ = signals.stop() => return Ok(()),
                }
            }
        })
    }
}

/// Keeps `primary` up to date by asking the sentinels.
struct Follower {
    group: Group,
    /// The name of the group: the given one, or the one that a sentinel has listed. Once known, it never changes.
    name: Option<String>,
    primary: watch::Sender<Primary>,
    /// Number of replies in a row without a primary.
    unknown: usize,
}

impl Follower {
    /// Asks a sentinel until it fails or does not know the primary, then the next one. Each new failure is printed once.
    fn run(mut self) {
        let sentinels = self.group.sentinels_to_ask(OwnSentinel::OnDefaultPort);
        let mut reported = vec![String::new(); sentinels.len()];
        for (i, sentinel) in sentinels.iter().enumerate().cycle() {
            let failure = self.ask(sentinel).err().map(|e| format!("{e:#}")).unwrap_or_default();
            if !failure.is_empty() && failure != reported[i] {
                print_progress(format_args!("sentinel {sentinel}: {failure}"));
            }
            reported[i] = failure;
            std::thread::sleep(POLL);
        }
    }

    /// Returns when the sentinel does not know the primary.
    fn ask(&mut self, sentinel: &Endpoint) -> Result<()> {
        let mut client = sentinel.login(None)?;
        let explain = |e: io::Error| match e.kind() {
            io::ErrorKind::PermissionDenied => anyhow!("{e} {PASSWORD_HINT}"),
            _ => e.into(),
        };
        sentinels::log_in(&mut client, &Account::with_password(self.group.sentinel_password.as_deref()))
            .map_err(explain)?;
        let name = match sentinels::groups(&mut client) {
            // The user may have only the permission to ask for the address.
            Err(e) if e.to_string().starts_with("NOPERM") => {
                self.name.clone().unwrap_or_else(|| DEFAULT_NAME.to_owned())
            }
            groups => self.choose(&groups.map_err(explain)?)?,
        };
        self.group.topology.name = name;
        while let Some(primary) = self.group.primary_of(&mut client)? {
            self.unknown = 0;
            set(&self.primary, Some(primary));
            std::thread::sleep(POLL);
        }
        self.unknown += 1;
        // While one sentinel has lost the others, they may know the primary.
        if self.unknown > self.group.topology.sentinels.len() {
            set(&self.primary, None);
        }
        Ok(())
    }

    fn choose(&mut self, groups: &[Fields]) -> Result<String> {
        let is_default = |group: &Fields| group.text("name") == DEFAULT_NAME;
        let name = sentinels::choose(groups, self.name.as_deref(), is_default)?;
        // `tanist join` replaces the example of the packages, possibly under another name.
        let is_example = |group: &Fields| is_default(group) && host::is_loopback(group.text("ip"));
        if name != DEFAULT_NAME || !groups.iter().any(is_example) {
            self.name = Some(name.clone());
        }
        Ok(name)
    }
}

fn set(primary: &watch::Sender<Primary>, new: Primary) {
    let changed = primary.send_if_modified(|old| {
        let changed = *old != new;
        old.clone_from(&new);
        changed
    });
    if changed {
        match new {
            Some(address) => print_progress(format_args!("the primary is {address}")),
            None => print_progress("the sentinels do not know the primary"),
        }
    }
}

/// Connects a client to the primary until one of them closes the connection or the primary changes.
async fn forward(
    mut client: TcpStream,
    mut primary: watch::Receiver<Primary>,
    encryption: Option<Arc<ClientConfig>>,
) -> io::Result<()> {
    client.set_nodelay(true)?;
    let tls = match encryption {
        Some(_) if uses_tls(&client).await? => None,
        encryption => encryption,
    };
    let connector = Connector { tls, ..Connector::default() };
    let mut server = timeout(WAIT, connect(&connector, &mut primary)).await?;
    tokio::select! {
        result = copy_bidirectional(&mut client, &mut server) => result.map(|_| ()),
        _ = primary.changed() => Ok(()),
    }
}

/// Whether the first bytes of a client are a TLS handshake. No command begins like it.
async fn uses_tls(client: &TcpStream) -> io::Result<bool> {
    const HANDSHAKE: u8 = 0x16;
    let mut first = [0];
    Ok(client.peek(&mut first).await? == 1 && first[0] == HANDSHAKE)
}

async fn connect(connector: &Connector, primary: &mut watch::Receiver<Primary>) -> Stream {
    loop {
        let address = primary.borrow_and_update().clone();
        if let Some(Endpoint { host, port }) = address {
            tokio::select! {
                Ok(stream) = connector.connect(&host, port) => return stream,
                // The host may be lost, so that connecting takes minutes.
                _ = primary.changed() => continue,
                else => {}
            }
        }
        sleep(POLL).await;
    }
}
