//! `tanist proxy`: forwards connections to the primary, for clients that cannot use sentinels.
//!
//! A thread for each sentinel reports its view (`follower`), `route` decides from these where connections go, and a task for
//! each client copies its bytes (`forward`).
//!
//! Bytes are not changed, so a client can use TLS with the primary itself. Only with `--encrypt`, connections of clients that
//! do not are encrypted here.

mod follower;
mod forward;
mod route;

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::Args;
use tokio::net::TcpListener;
use tokio::time::sleep;

use crate::client::{self, TlsOptions};
use crate::environment::Group;
use crate::output::print_progress;
use follower::Follower;

/// The limit of open files is raised for this many clients.
const MIN_CLIENTS: u32 = 10_000;
/// Pause after a connection has failed.
const RETRY: Duration = Duration::from_millis(50);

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

        let name = self.name.clone().or_else(|| group.given_name().map(str::to_owned));
        let capacity = tanist_runtime::limits::add_files(0, 2 * MIN_CLIENTS) / 2;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            let listener = TcpListener::bind((self.bind, self.port)).await;
            let listener = listener.with_context(|| format!("cannot listen on port {}", self.port))?;
            print_progress(format_args!("listening on {}", listener.local_addr()?));
            let follower = Follower::start(group, name);
            let mut last_failure = None;
            let mut signals = tanist_runtime::signals::Signals::listen()?;
            loop {
                tokio::select! {
                    accepted = listener.accept() => match accepted {
                        Ok((client, _)) => {
                            tokio::spawn(forward::serve(client, Arc::clone(&follower), encryption.clone()));
                        }
                        Err(error) => {
                            if last_failure.replace(error.kind()) != Some(error.kind()) {
                                print_progress(format_args!(
                                    "cannot accept a client: {error}. For more than {capacity} clients, raise `ulimit -n`"
                                ));
                            }
                            sleep(RETRY).await;
                        }
                    },
                    _ = signals.stop() => return Ok(()),
                }
            }
        })
    }
}
