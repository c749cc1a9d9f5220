//! `tanist proxy`: finds the sentinels or the cluster nodes of the target, and runs `tanist-proxy` with them.

use anyhow::Result;
use clap::Args;
use tanist_admin::environment::Group;
use tanist_admin::output::print_progress;
use tanist_admin::target::{Directories, Fallback, Reached, Shape, Target, TargetOptions};
use tanist_proxy::{Backend, Nodes, Options, Sentinels};
use tanist_topology::Kind;

/// Give applications one address, and keep their connections through failovers
///
/// Without a target, the sentinels are taken from TANIST_SENTINELS, or the one on this host is asked.
/// TANIST_SENTINEL_PASSWORD is their password, if clients need one. For a cluster, the proxy logs in to the nodes
/// with TANIST_PASSWORD.
#[derive(Args, Debug)]
pub(crate) struct Proxy {
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    target: TargetOptions,
}

impl Proxy {
    /// Runs until the process ends.
    pub(crate) fn execute(&self, directories: &dyn Directories) -> Result<()> {
        let backend = backend(self.target.find(Fallback::Service, directories)?)?;
        self.options.run(backend, |message| print_progress(message))
    }
}

fn backend(mut target: Target) -> Result<Backend> {
    if target.shape == Shape::Unknown {
        match target.connect()? {
            Reached::Group(mut group) => {
                target.members =
                    group.sentinels()?.into_iter().map(|address| (Kind::Sentinel, address)).collect();
                target.name = Some(group.name);
            }
            Reached::Cluster(_) => target.shape = Shape::Cluster,
            Reached::Node(address) => return Err(Reached::lone(&address)),
        }
    }
    if target.shape == Shape::Cluster {
        return Ok(Backend::Cluster(Nodes {
            find_command: tanist_node::find_command,
            addresses: target.addresses(Kind::Node).cloned().collect(),
            account: target.node_account,
            current_password: || Group::for_client().ok()?.password,
        }));
    }
    Ok(Backend::Group(Sentinels {
        addresses: target.addresses(Kind::Sentinel).cloned().collect(),
        name: target.name.or(target.preferred_name),
        account: target.sentinel_account,
        current_password: || Group::for_client().ok()?.sentinel_password,
    }))
}
