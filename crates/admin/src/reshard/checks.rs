//! Reads the nodes which get keys in a plan, and applies the conditions for them.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use tanist_advice::changes::succession::{
    differences, key_bytes, require_compatible, require_files, require_room, require_same_time,
};
use tanist_advice::deployment::{Node, Storage};
use tanist_observation::Listed;

use super::balance::Shift;
use super::measure::Measured;
use super::placement::{Shard, Site};
use super::plan::Planner;
use crate::cluster::Cluster;

/// Returns the node of a shard that stores its keys best. Some clusters spare their primaries the files. The first address is
/// that of the primary, which must reply.
pub(super) fn storing_node<'a>(cluster: &Cluster, shard: impl IntoIterator<Item = &'a str>) -> Result<Node> {
    let mut nodes = shard.into_iter().map(|address| cluster.node(address));
    let primary = nodes.next().context("a shard has no node")??;
    let stores = |node: &Node| node.likely_storage(Storage::Nothing) != Storage::Nothing;
    Ok(if stores(&primary) { primary } else { nodes.flatten().find(stores).unwrap_or(primary) })
}

impl Planner<'_> {
    /// Checks that a new node is empty, and would keep keys as the others do.
    pub(super) fn compare(&self, new: &Site, model: &Listed, warnings: &mut Vec<String>) -> Result<()> {
        let (node, model) = (self.cluster.node(&new.address)?, self.cluster.node(&model.address)?);
        require_compatible(&node, &model)?;
        warnings.extend(differences(&node, &model));
        self.require_alike(&node)
    }

    /// Fails if a new node stores nothing although a shard does, or its clock is ahead of that of a primary.
    pub(super) fn require_alike(&self, node: &Node) -> Result<()> {
        for primary in self.survey.map.owners().filter(|primary| self.survey.replies(primary)) {
            let replicas = self.survey.map.replicas(primary).filter(|node| self.survey.replies(node));
            let shard = [primary].into_iter().chain(replicas).map(|node| &*node.address);
            require_files(node, &storing_node(self.cluster, shard)?)?;
            require_same_time(node, &self.cluster.node(&primary.address)?)?;
        }
        Ok(())
    }

    /// Fails if a node that is to be emptied may have the only files with the keys of its shard.
    pub(super) fn require_stored_copy(&self, staying: &[Site], leaving: &Site) -> Result<()> {
        let old = self.cluster.node(&leaving.address)?;
        let check = |Site { address, is_failing, .. }: &Site| {
            require_files(&self.cluster.node(address)?, &old)?;
            ensure!(
                leaving.is_failing || !is_failing,
                "{address} cannot write its files, so {} may have the only stored copy",
                leaving.address
            );
            Ok(())
        };
        staying.iter().map(check).reduce(Result::or).unwrap_or(Ok(()))
    }

    /// Fails if a shard has no room for the keys that it would get. Returns warnings about shards that would not store them.
    pub(super) fn check_targets(
        &self,
        shards: &[Shard],
        shifts: &[Shift],
        measured: &Measured,
    ) -> Result<Vec<String>> {
        let storing = |at: usize| {
            let replies =
                |site: &&Site| self.survey.map.node(&site.id).is_none_or(|node| self.survey.replies(node));
            let nodes = shards[at].nodes[..1].iter().chain(shards[at].nodes[1..].iter().filter(replies));
            storing_node(self.cluster, nodes.map(|site| &*site.address))
        };
        let (mut arriving, mut warnings) = (BTreeMap::<usize, u64>::new(), Vec::new());
        for Shift { from, to, slots } in shifts {
            let bytes =
                key_bytes(&self.cluster.account.connect(&shards[*from].primary().address)?.describe()?);
            *arriving.entry(*to).or_default() +=
                (bytes as f64 * measured.share(slots, &shards[*from].slots)) as u64;
            warnings.extend(require_files(&storing(*to)?, &storing(*from)?).err().map(|why| why.to_string()));
        }
        for (to, bytes) in arriving {
            let (storing, primary) = (storing(to)?, self.cluster.node(&shards[to].primary().address)?);
            // The source keeps the keys only until a snapshot of the primary.
            let storages = [&primary, &storing].map(|node| node.likely_storage(Storage::Nothing));
            if bytes >> 20 > 0 && storages == [Storage::Nothing, Storage::Snapshots] {
                warnings.push(format!(
                    "{} has no append-only file, so about {} MB of keys are on no disk until it has saved a snapshot. Take a backup \
                     first, and check that its disk has room",
                    storing.member.name,
                    bytes >> 20
                ));
            }
            require_room(&primary, bytes, shards[to].nodes.len() > 1)?;
        }
        Ok(warnings)
    }
}
