//! The one member that `health` or `step-down` works with.
//!
//! Only an option can name another member than that of this host. A probe or a hook inherits `TANIST_URL` and its working
//! directory, and must fail if its own node is down, so neither of them counts.

use std::fmt;
use std::net::SocketAddr;

use anyhow::{Context, Result, bail, ensure};
use tanist_client::{Account, Client};
use tanist_topology::Kind;

use super::{Directories, Fallback, Target, TargetOptions};
use crate::local_node;

/// The address of a node or a sentinel.
pub(crate) enum Member {
    OnThisHost(SocketAddr),
    Named(String),
}

impl Member {
    pub(crate) fn log_in(&self, account: &Account) -> Result<Client> {
        match self {
            Member::OnThisHost(address) => local_node::log_in(*address, account),
            Member::Named(address) => account.connect(address),
        }
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Member::OnThisHost(address) => address.fmt(f),
            Member::Named(address) => address.fmt(f),
        }
    }
}

impl TargetOptions {
    /// Returns the member that the options name, its login and its target; `None` if they name none. `port` chooses among the
    /// members of a directory.
    pub(crate) fn find_member(
        &self,
        port: Option<u16>,
        directories: &dyn Directories,
    ) -> Result<Option<(Member, Account, Target)>> {
        let Some(option) = self.place.option() else { return Ok(None) };
        let target = self.find(Fallback::Only, directories)?;
        let (kind, address) = if target.dir.is_some() {
            let end = format!(":{}", port.context("choose a member of the directory with --port")?);
            let found = Vec::from_iter(target.members.iter().filter(|(_, address)| address.ends_with(&end)));
            let [only] = found[..] else {
                bail!("{} members of the directory have that port; name one with --url", found.len())
            };
            only
        } else {
            ensure!(
                port.is_none() && target.members.len() == 1,
                "give {option} one address, and leave out --port"
            );
            &target.members[0]
        };
        let account = if *kind == Kind::Node { &target.node_account } else { &target.sentinel_account };
        Ok(Some((Member::Named(address.clone()), account.clone(), target)))
    }
}
