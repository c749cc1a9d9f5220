//! Checks that the nodes which get keys in a plan can keep them.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};

use super::balance::Shift;
use super::fitness::{differences, is_empty, require_files, require_same_time, storing_node};
use super::measure::Measured;
use super::placement::{Shard, Site};
use super::plan::Planner;
use super::stored::Storage;
use crate::client::{Client, Fields, Lookup};
use crate::cluster::Listed;

impl Planner<'_> {
    /// Checks that a new node is empty, and would keep keys as the others do.
    pub(super) fn compare(&self, new: &Site, model: &Listed, warnings: &mut Vec<String>) -> Result<()> {
        let (address, account) = (&new.address, &self.cluster.account);
        let (mut node, mut other) = (account.connect(address)?, account.connect(&model.address)?);
        ensure!(is_empty(&mut node)?, "{address} has keys. A new node must be empty");
        let has_quorum_commit = !other.info("replication")?.text("tanist_quorum_members").is_empty();
        if (node.setting("quorum-commit")? == "yes") != has_quorum_commit {
            bail!("{address} must have the same value of quorum-commit as {}", model.address);
        }
        if has_quorum_commit && other.setting("appendonly")? == "yes" {
            ensure!(
                node.setting("appendonly")? == "yes",
                "{address} needs appendonly yes, like {}",
                model.address
            );
        }
        let (own, usual) = (node.setting("masterauth")?, other.setting("masterauth")?);
        ensure!(
            !own.is_empty() || usual.is_empty() || node.setting("appendonly")?.is_empty(),
            "{address} needs masterauth, like {}; it could not copy a primary",
            model.address
        );
        // As a witness, it could not vote for the other shards.
        let (own, usual) = (node.setting("tls-replication")?, other.setting("tls-replication")?);
        ensure!(
            own == usual || own.is_empty() || usual.is_empty(),
            "{address} needs tls-replication {usual}, like {}",
            model.address
        );
        self.require_alike((address, &mut node))?;
        warnings.extend(differences((address, &mut node), (&model.address, &mut other))?);
        Ok(())
    }

    /// Fails if a new node stores nothing although a shard does, or its clock is ahead of that of a primary.
    pub(super) fn require_alike(&self, (address, node): (&str, &mut Client)) -> Result<()> {
        let connect = |address: &str| self.cluster.account.connect(address);
        for primary in self.survey.map.owners().filter(|primary| self.survey.replies(primary)) {
            let (storing, mut model) = storing_node(self.replying_nodes(&primary.id), connect)?;
            require_files((address, node), (storing, &mut model))?;
            require_same_time((address, node), (&primary.address, &mut connect(&primary.address)?))?;
        }
        Ok(())
    }

    /// Returns the addresses of a primary and of its replicas that reply.
    fn replying_nodes(&self, primary: &str) -> impl Iterator<Item = &str> {
        let primary = self.survey.map.node(primary);
        let replicas = primary.into_iter().flat_map(|primary| self.survey.map.replicas(primary));
        primary
            .into_iter()
            .chain(replicas.filter(|node| self.survey.replies(node)))
            .map(|node| &*node.address)
    }

    /// Fails if a node that is to be emptied may have the only files with the keys of its shard.
    pub(super) fn require_stored_copy(&self, staying: &[Site], leaving: &Site) -> Result<()> {
        let mut old = self.cluster.account.connect(&leaving.address)?;
        let mut check = |Site { address, is_failing, .. }: &Site| {
            let mut node = self.cluster.account.connect(address)?;
            require_files((address, &mut node), (&leaving.address, &mut old))?;
            ensure!(
                leaving.is_failing || !is_failing,
                "{address} cannot write its files, so {} may have the only stored copy",
                leaving.address
            );
            Ok(())
        };
        staying.iter().map(&mut check).reduce(Result::or).unwrap_or(Ok(()))
    }

    /// Fails if a shard has no room for the keys that it would get. Each attempt would fill it until it refuses writes. Returns
    /// warnings about shards that would not store them.
    pub(super) fn check_targets(
        &self,
        shards: &[Shard],
        shifts: &[Shift],
        measured: &Measured,
    ) -> Result<Vec<String>> {
        let connect = |at: usize| self.cluster.account.connect(&shards[at].primary().address);
        let storing = |at: usize| {
            let replies =
                |site: &&Site| self.survey.map.node(&site.id).is_none_or(|node| self.survey.replies(node));
            let nodes = shards[at].nodes[..1].iter().chain(shards[at].nodes[1..].iter().filter(replies));
            storing_node(nodes.map(|site| &*site.address), |address| self.cluster.account.connect(address))
        };
        let (mut arriving, mut warnings) = (BTreeMap::<usize, usize>::new(), Vec::new());
        for Shift { from, to, slots } in shifts {
            let bytes = key_bytes(&connect(*from)?.info("memory")?);
            *arriving.entry(*to).or_default() +=
                (bytes as f64 * measured.share(slots, &shards[*from].slots)) as usize;
            let ((from, mut source), (to, mut target)) = (storing(*from)?, storing(*to)?);
            warnings.extend(
                require_files((to, &mut target), (from, &mut source)).err().map(|why| why.to_string()),
            );
        }
        for (to, bytes) in arriving {
            let (mut target, (address, mut storing)) = (connect(to)?, storing(to)?);
            if bytes >> 20 > 0 && Storage::of(&mut storing, Storage::Nothing)? == Storage::Snapshots {
                warnings.push(format!(
                    "{address} has no append-only file, so about {} MB of keys are on no disk until it has saved a snapshot. Take a backup \
                     first, and check that its disk has room",
                    bytes >> 20
                ));
            }
            let (memory, log) = (target.info("memory")?, target.info("replication")?);
            let backlog = log.number("repl_backlog_size").saturating_sub(log.number("repl_backlog_histlen"));
            let backlog = if shards[to].nodes.len() > 1 { backlog.min(bytes) } else { 0 };
            let limit = memory.number("maxmemory");
            let [needed_mb, free_mb] = [bytes + backlog, limit.saturating_sub(memory.number("used_memory"))]
                .map(|bytes| bytes >> 20);
            ensure!(
                limit == 0 || memory.text("maxmemory_policy").starts_with("allkeys") || needed_mb <= free_mb,
                "{} would get about {needed_mb} MB of keys and backlog, but its maxmemory leaves {free_mb} MB",
                shards[to].primary().address
            );
        }
        Ok(warnings)
    }
}

/// Returns the memory that the keys of a node may need on another one, from its `INFO`. Small keys need much of it for their tables.
fn key_bytes(memory: &Fields) -> usize {
    const OTHER_USES: [&str; 5] = [
        "used_memory_startup",
        "mem_total_replication_buffers",
        "mem_clients_normal",
        "mem_cluster_links",
        "mem_aof_buffer",
    ];
    let bytes =
        memory.number("used_memory").saturating_sub(OTHER_USES.iter().map(|name| memory.number(name)).sum());
    let bytes = bytes.max(memory.number("used_memory_dataset"));
    // Tables grow in steps, and the move has buffers.
    bytes + bytes / 8
}
