//! Remembers a departure from its first change until it is complete. An interrupted command may have stopped the only sentinel
//! that it knew, or have removed the members from the lists in which its repetition would look for them.

use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use tanist_client::{Account, resolve};
use tanist_runtime::durable;
use tanist_topology::Endpoint;

use super::local::Local;
use super::removal::{Departure, Remaining};
use crate::output::print_stderr;
use crate::target::Target;
use crate::{host, local_node};

/// A departure that has passed its checks.
#[derive(Deserialize, Serialize)]
pub(super) struct Journal {
    pub(super) group: String,
    /// The sentinels that stay.
    pub(super) sentinels: Vec<String>,
    addresses: Vec<(String, u16)>,
    /// The ids of the nodes in quorum commit.
    pub(super) ids: Vec<String>,
    /// The processes that leave, if they are those of this host.
    own: Option<Processes>,
}

/// The node and the sentinel of this host. A process with another run id has been started since.
#[derive(Deserialize, Serialize)]
pub(super) struct Processes {
    pub(super) node_port: u16,
    pub(super) node_run_id: String,
    pub(super) sentinel_run_id: String,
}

/// The place of the journal, which belongs to the user and to the port of the sentinel that was named.
pub(super) struct JournalFile(Option<PathBuf>);

impl Journal {
    pub(super) fn new(
        group: &str,
        remaining: &[Remaining],
        departure: &Departure,
        own: Option<Processes>,
    ) -> Journal {
        let sentinels = remaining.iter().map(|one| &one.address).chain(&departure.silent);
        Journal {
            group: group.to_owned(),
            sentinels: sentinels.cloned().collect(),
            addresses: departure.addresses.iter().map(|at| (at.host.clone(), at.port)).collect(),
            ids: departure.ids.clone(),
            own,
        }
    }

    /// Returns whether it is the departure of this host, and no other processes have been started on its ports since.
    /// `sentinel` is the address of the host's sentinel.
    pub(super) fn is_of_this_host(&self, target: &Target, sentinel: &str) -> bool {
        let Some(own) = &self.own else { return false };
        let (sentinel, node) = self.processes(&target.node_account, &target.sentinel_account, sentinel);
        self.addresses().all(|at| host::is_local(&at.host))
            && sentinel.is_none_or(|process| process.run_id == own.sentinel_run_id)
            && node.is_none_or(|process| process.run_id == own.node_run_id)
    }

    /// Connects to the sentinel and the node of this host, as far as they run.
    pub(super) fn processes(
        &self,
        nodes: &Account,
        sentinels: &Account,
        sentinel: &str,
    ) -> (Option<Local>, Option<Local>) {
        let of_sentinel = || Local::new(sentinels.connect(sentinel)?, resolve(sentinel)?.port());
        let of_node = |own: &Processes| Local::new(local_node::find(own.node_port, nodes)?.1, own.node_port);
        (of_sentinel().ok(), self.own.as_ref().and_then(|own| of_node(own).ok()))
    }

    /// Returns the members that leave.
    pub(super) fn addresses(&self) -> impl Iterator<Item = Endpoint> {
        self.addresses.iter().map(|(host, port)| Endpoint::new(host, *port))
    }
}

impl JournalFile {
    /// For a command that its caller repeats with all arguments.
    pub(super) const NONE: JournalFile = JournalFile(None);

    pub(super) fn of_port(port: u16) -> JournalFile {
        let dir = std::env::var_os("XDG_STATE_HOME").filter(|dir| !dir.is_empty()).map(PathBuf::from);
        let dir = dir.or_else(|| Some(std::env::home_dir()?.join(".local/state")));
        JournalFile(dir.map(|dir| dir.join(format!("tanist/leave-{port}.json"))))
    }

    pub(super) fn read(&self) -> Option<Journal> {
        serde_json::from_slice(&std::fs::read(self.0.as_ref()?).ok()?).ok()
    }

    /// A full disk is a reason to leave, so a failure does not stop the command.
    pub(super) fn write(&self, journal: &Journal) {
        let Some(path) = &self.0 else { return };
        let write = || -> Result<()> {
            std::fs::create_dir_all(path.parent().context("no directory")?)?;
            Ok(durable::write(path, &serde_json::to_vec(journal)?)?)
        };
        if let Err(why) = write() {
            print_stderr(format_args!(
                "cannot write {}: {why}. If this command is interrupted, stop the members that leave, and run `tanist leave \
                 HOST` on a host that stays",
                path.display()
            ));
        }
    }

    pub(super) fn remove(&self) {
        if let Some(path) = &self.0 {
            // It is missing if it could not be written.
            _ = std::fs::remove_file(path);
        }
    }
}
