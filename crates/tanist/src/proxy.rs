//! `tanist proxy`: finds the sentinels of the target, and runs `tanist-proxy` with them.

use anyhow::{Result, ensure};
use clap::Args;
use tanist_admin::environment::Group;
use tanist_admin::output::print_progress;
use tanist_admin::target::{Directories, Fallback, Shape, TargetOptions};
use tanist_proxy::{Options, Sentinels};
use tanist_topology::Kind;

/// Give applications one address, and keep their connections through failovers
///
/// Without a target, the sentinels are taken from TANIST_SENTINELS, or the one on this host is asked.
/// TANIST_SENTINEL_PASSWORD is their password, if clients need one.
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
        let mut target = self.target.find(Fallback::Service, directories)?;
        ensure!(
            target.shape != Shape::Cluster,
            "a cluster has no single primary; its clients must support clusters"
        );
        if target.shape == Shape::Unknown {
            let mut group = target.group()?;
            target.members =
                group.sentinels()?.into_iter().map(|address| (Kind::Sentinel, address)).collect();
            target.name = Some(group.name);
        }
        let sentinels = Sentinels {
            addresses: target.addresses(Kind::Sentinel).cloned().collect(),
            name: target.name.or(target.preferred_name),
            account: target.sentinel_account,
            current_password: || Group::for_client().ok()?.sentinel_password,
        };
        self.options.run(sentinels, |message| print_progress(message))
    }
}
