//! `tanist failover`: a planned switchover in a group or a shard, to the best replica or to a given one.

mod shard;

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use clap::Args;
use tanist_topology::Endpoint;

use crate::cluster::SLOTS;
use crate::output::print_result;
use crate::switchover::Request;
use crate::switchover::require_fit;
use crate::target::Group;
use crate::target::address::HOST;
use crate::target::{Directories, Fallback, Reached, TargetOptions};
use crate::{duration, host};
pub use shard::take_over;

/// Replace the primary of a group or a shard, without losing a write
///
/// In a cluster with several shards, choose one with --shard, --slot or --to.
#[derive(Args, Debug)]
pub struct Failover {
    /// The replica that becomes the primary [default: the best one]
    #[arg(long, value_name = "HOST[:PORT]", value_parser = HOST)]
    to: Option<String>,
    /// In a cluster: any node of the shard
    #[arg(long, value_name = "HOST[:PORT]", value_parser = HOST)]
    shard: Option<String>,
    /// In a cluster: any slot of the shard
    #[arg(long, conflicts_with = "shard", value_parser = clap::value_parser!(u16).range(..i64::from(SLOTS)))]
    slot: Option<u16>,
    /// Switch over even if that can lose writes: with only sentinels of Redis, or if the primary cannot be reached
    #[arg(long, conflicts_with = "to")]
    allow_lost_writes: bool,
    /// How long to wait for the new primary; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = duration::seconds)]
    timeout: Duration,
    #[command(flatten)]
    target: TargetOptions,
}

impl Failover {
    /// Runs the switchover.
    pub fn execute(&self, directories: &dyn Directories) -> Result<()> {
        let result = match self.target.find(Fallback::Only, directories)?.connect()? {
            Reached::Group(mut group) => self.of_group(&mut group)?,
            Reached::Cluster(mut cluster) => self.of_shard(&mut cluster)?,
            Reached::Node(address) => return Err(Reached::lone(&address)),
        };
        Ok(print_result(result)?)
    }

    /// Replaces the primary of a group. Returns the sentence with the result.
    fn of_group(&self, group: &mut Group) -> Result<String> {
        ensure!(
            self.shard.is_none() && self.slot.is_none(),
            "nothing was changed: {} is a group, which has no shards. Omit --shard and --slot",
            group.name
        );
        let mut nodes = [vec![group.primary()?], group.listed("REPLICAS")?].concat();
        let to = match self.to.as_ref().map(|to| find_node(&nodes, &group.name, "--to", to)).transpose()? {
            Some(0) => return Ok(format!("{} is the primary of {} already", nodes[0], group.name)),
            index => index.map(|index| nodes[index].clone()),
        };
        if !self.allow_lost_writes {
            let primary = nodes.remove(0).to_string();
            nodes.retain(|replica| to.as_ref().is_none_or(|to| to == replica));
            require_fit(&group.node_account, &primary, &nodes)?;
        }
        let request = to.as_ref().map_or(Request::any(self.allow_lost_writes), Request::To);
        let (primary, time) = group.switch_over(self.timeout, request)?;
        Ok(format!("{primary} is the primary of {} after {} ms", group.name, time.as_millis()))
    }
}

/// Returns the index of the node that the value of an option names. `owner` is the group or cluster of the nodes.
fn find_node(nodes: &[Endpoint], owner: &str, option: &str, given: &str) -> Result<usize> {
    let wanted = Endpoint::parse(given, 0)?;
    let found: Vec<usize> = (0..nodes.len()).filter(|index| host::names(&wanted, &nodes[*index])).collect();
    let all = nodes.iter().map(Endpoint::to_string).collect::<Vec<_>>().join(", ");
    match found[..] {
        [index] => Ok(index),
        [] => bail!("{option} {given}: {owner} has no such node, but {all}"),
        _ => bail!("{option} {given}: that host has several nodes; add the port. The nodes are {all}"),
    }
}
