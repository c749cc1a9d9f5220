//! The old cluster of a migration, and the end of its writes.

use anyhow::{Context, Result, bail, ensure};
use tanist_client::Client;
use tanist_observation::Info;

use crate::REPLY_TIMEOUT;
use crate::cluster::{Cluster, Listed, Map};
use crate::output::print_stderr;

/// A primary refuses all writes with this value of `min-replicas-to-write`. A pause would only delay them, and they would be
/// acknowledged when it ends.
const UNREACHABLE: &str = "1000000";
const MIN_REPLICAS: &str = "min-replicas-to-write";
/// Earlier versions ignore that directive in scripts, and replicate the expiry of keys as a duration.
const OLDEST_MAJOR: u32 = 7;
/// With 0, the other directive has no effect.
const MAX_LAG: &str = "min-replicas-max-lag";

/// A cluster that serves all slots.
pub(super) struct Source {
    pub(super) cluster: Cluster,
    pub(super) map: Map,
    /// The address of each node whose writes were ended, with its former values of the two directives.
    closed: Vec<(String, [String; 2])>,
}

/// Returns the number of keys in each database.
pub(super) fn key_counts(info: &Info) -> Vec<String> {
    info.databases
        .iter()
        .filter(|(_, db)| db.keys > 0)
        .map(|(number, db)| format!("{} in db{number}", db.keys))
        .collect()
}

fn can_end_writes(version: &str) -> bool {
    version.split('.').next().and_then(|major| major.parse().ok()) >= Some(OLDEST_MAJOR)
}

impl Source {
    pub(super) fn find(cluster: Cluster) -> Result<Source> {
        let mut source = Source { cluster, map: Map::default(), closed: Vec::new() };
        source.map = source.steady_map()?;
        source.require_open()?;
        Ok(source)
    }

    /// Fails unless all nodes accept writes, and can be made to refuse them.
    pub(super) fn require_open(&self) -> Result<()> {
        for node in self.map.nodes() {
            let address = &node.address;
            let mut client = self.connect(address)?;
            let version =
                client.process()?.redis_version.with_context(|| format!("{address} reports no version"))?;
            ensure!(
                can_end_writes(&version),
                "{address} runs Redis {version}, whose scripts cannot be kept from writing. Upgrade it to \
                 {OLDEST_MAJOR}.0, or stop the cluster and start Tanist on its files"
            );
            match &*client.setting(MIN_REPLICAS)? {
                "" => bail!("{address} refuses CONFIG, which is needed to end its writes"),
                UNREACHABLE => bail!(
                    "a migration has ended the writes of {address} already, so the new cluster may have later ones. To \
                     return to the old cluster, send `CONFIG SET {MIN_REPLICAS} 0` to all of its nodes"
                ),
                _ => {}
            }
        }
        Ok(())
    }

    fn steady_map(&mut self) -> Result<Map> {
        let survey = self.cluster.survey_same()?;
        let open = survey.open_slots().next();
        match survey.disagreement().or_else(|| survey.motion()).or(open) {
            Some(why) => bail!("in the old cluster, {why}"),
            None => Ok(survey.map),
        }
    }

    /// Fails unless the same primaries still have the same slots.
    pub(super) fn require_unchanged(&mut self) -> Result<()> {
        let is_same = self.steady_map()?.agrees_with(&self.map);
        ensure!(is_same, "the nodes, roles or slots of the old cluster have changed");
        Ok(())
    }

    pub(super) fn connect(&self, address: &str) -> Result<Client> {
        let client = self.cluster.account.connect(address)?;
        client.set_timeout(Some(REPLY_TIMEOUT))?;
        Ok(client)
    }

    /// Returns the `INFO` of a primary.
    pub(super) fn info(&self, primary: &Listed) -> Result<Info> {
        self.connect(&primary.address)?.describe().with_context(|| primary.address.clone())
    }

    /// Makes all nodes refuse writes, the replicas first, so that no failover resumes them.
    pub(super) fn close(&mut self) -> Result<()> {
        let mut nodes: Vec<&Listed> = self.map.nodes().iter().collect();
        nodes.sort_by_key(|node| node.primary.is_none());
        for Listed { address, .. } in nodes {
            let mut node = self.connect(address)?;
            let [replicas, lag] = [node.setting(MIN_REPLICAS)?, node.setting(MAX_LAG)?];
            let values = [UNREACHABLE.to_owned(), if lag == "0" { "10".to_owned() } else { lag.clone() }];
            self.closed.push((address.clone(), [replicas, lag]));
            set(&mut node, &values).with_context(|| format!("cannot end the writes of {address}"))?;
        }
        Ok(())
    }

    /// Fails if a node accepts writes again, as after a restart.
    pub(super) fn require_closed(&self) -> Result<()> {
        for (address, _) in &self.closed {
            ensure!(
                self.connect(address)?.setting(MIN_REPLICAS)? == UNREACHABLE,
                "{address} accepts writes again"
            );
        }
        Ok(())
    }

    /// Undoes [`Source::close`].
    pub(super) fn reopen(&mut self) {
        for (address, values) in std::mem::take(&mut self.closed) {
            if let Err(why) = self.connect(&address).and_then(|mut node| set(&mut node, &values)) {
                let remedy = format!("CONFIG SET {MIN_REPLICAS} {}", values[0]);
                print_stderr(format_args!(
                    "warning: {address} may refuse writes until it gets `{remedy}`: {why:#}"
                ));
            }
        }
    }
}

fn set(node: &mut Client, [replicas, lag]: &[String; 2]) -> Result<()> {
    node.request(&["CONFIG", "SET", MAX_LAG, lag])?;
    node.request(&["CONFIG", "SET", MIN_REPLICAS, replicas])?;
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn versions_before_7_and_unknown_ones_are_refused() {
        assert_eq!(["6.2.14", "", "7.0.0", "10.1.0"].map(super::can_end_writes), [false, false, true, true]);
    }
}
