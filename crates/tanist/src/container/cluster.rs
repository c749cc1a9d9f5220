//! A container whose description has shards: the options of its node, and the thread with which the first node makes the
//! cluster match that description.

use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tanist_admin::environment::Group;
use tanist_admin::reshard::Convergence;
use tanist_client::Account;
use tanist_config::ServerConfig;
use tanist_text::lossless;
use tanist_topology::{Configuration, Endpoint};

use super::passwords::{renew, with_current_passwords};
use super::quorum_commit::Origin;
use super::reconciler::Obstacle;

/// Pause after an attempt that has failed, and after one that has found nothing to do.
const RETRY: Duration = Duration::from_millis(500);
const REST: Duration = Duration::from_secs(3);

/// Returns the path of a node's `cluster-config-file`.
pub(super) fn map_file(config: &ServerConfig) -> PathBuf {
    lossless::path(&config.dir).join(lossless::path(&config.cluster_config_file))
}

/// Adds the directives of a node on this host. `own` is its configuration without them.
pub(super) fn configure(
    group: &Group,
    host: &str,
    own: &ServerConfig,
    quorum_commit: Option<Origin>,
    config: &mut Configuration,
) {
    config.cluster_mode(host, group.tls.is_some());
    // Any other node has the setting in its files, or would take itself for one that has lost them.
    if quorum_commit == Some(Origin::Described) && !map_file(own).exists() {
        config.set("quorum-commit", "yes");
    }
}

/// Keeps a cluster as it is described. Only the first node of the description acts, so that no two plans interfere.
pub(super) struct Keeper {
    pub(super) this: Endpoint,
    pub(super) account: Account,
    pub(super) group: Group,
}

impl Keeper {
    pub(super) fn run(mut self) {
        let (mut convergence, mut obstacle) = (Convergence::new(self.account.clone()), Obstacle::default());
        let mut pause = RETRY;
        loop {
            sleep(pause);
            let now = with_current_passwords(&self.group);
            if renew(&mut self.account, &self.group.password, &now.password) {
                convergence = Convergence::new(self.account.clone());
            }
            self.group = now;
            let result = self.advance(&mut convergence);
            pause = match result {
                Ok(true) => Duration::ZERO,
                Ok(false) => REST,
                Err(_) => RETRY,
            };
            obstacle
                .note(result.map(drop).context("The cluster cannot be made to match its description yet"));
        }
    }

    fn advance(&self, convergence: &mut Convergence) -> Result<bool> {
        let wanted = self.group.current_topology()?;
        ensure!(wanted.shards > 0, "the description has no shards");
        if !wanted.nodes.first().is_some_and(|first| first.is(&self.this)) {
            return Ok(false);
        }
        convergence.advance(&wanted, |step| tracing::info!("Changing the cluster: {step}"))
    }
}
