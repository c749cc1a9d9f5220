//! `tanist health`: a probe for containers and supervisors, which needs no shell.

use std::io::ErrorKind;

use anyhow::Result;
use clap::Args;
use tanist_topology::Kind;

use crate::account::Account;
use crate::client::{Client, TlsOptions};
use crate::environment::Group;
use crate::local_node;

/// Check whether the node or sentinel on this host answers
///
/// The exit status is 0 if it does, also while it loads data or waits for its primary. The password is taken from
/// TANIST_PASSWORD or TANIST_PASSWORD_FILE.
#[derive(Args, Debug)]
pub struct Health {
    /// Port of the node or sentinel [default: that of the node in TANIST_TOPOLOGY, or 6379]
    #[arg(long)]
    port: Option<u16>,
    /// Also require that a node can serve clients: as a primary, or as a replica in sync
    #[arg(long)]
    ready: bool,
    #[command(flatten)]
    tls: TlsOptions,
}

impl Health {
    /// Returns whether the check has passed; otherwise the error is the reason.
    pub fn execute(&self) -> Result<bool> {
        self.tls.apply()?;
        let group = Group::for_client();
        let of_group = || group.as_ref().map_or(Kind::Node.default_port(), |group| group.port(Kind::Node));
        let address = local_node::addresses(self.port.unwrap_or_else(of_group))[0];
        let login = |password| local_node::log_in(address, &Account::with_password(password));
        if !self.ready {
            // Any reply will do: LOADING, MASTERDOWN, BUSY and NOAUTH also come from a running process.
            return match login(None)?.call(&["PING"]) {
                // The request was no TLS handshake, which the server has noticed: it runs.
                Err(error) if !self.tls.tls && error.kind() == ErrorKind::InvalidData => Ok(true),
                reply => Ok(reply.map(|_| true)?),
            };
        }
        let group = group?;
        group.use_tls()?;
        let mut client = login(group.password.as_deref())?;
        match reason_not_ready(&mut client)? {
            None => Ok(true),
            Some(reason) => {
                crate::output::print_stderr(reason);
                Ok(false)
            }
        }
    }
}

fn reason_not_ready(client: &mut Client) -> Result<Option<String>> {
    let reply = client.call(&["PING"])?;
    if let Some(error) = reply.as_error() {
        return Ok(Some(String::from_utf8_lossy(error).into_owned()));
    }
    let info = client.info("replication")?;
    let get = |name: &str| info.get(name).map(String::as_str);
    Ok(match (get("tanist_role").or(get("role")), get("master_link_status")) {
        (Some("idle"), _) => Some("the node has no role yet".into()),
        (_, Some("down")) => Some("the replica is not in sync with its primary".into()),
        // Also a sentinel, which has no role.
        _ => None,
    })
}
