//! `tanist failover`: a planned switchover, to the best replica or to a given one.

use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use tanist_topology::Endpoint;

use crate::account::Users;
use crate::host;
use crate::output::print_result;
use crate::remote::{Group, Target};
use crate::successors::require_fit;
use crate::switchover::Request;

/// Replace the primary in a planned switchover, without losing a write
#[derive(Args, Debug)]
pub struct Failover {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    users: Users,
    /// The replica that becomes the primary [default: the best one]
    #[arg(long, value_name = "HOST[:PORT]")]
    to: Option<String>,
    /// Switch over even if that can lose writes: with only sentinels of Redis, or if the sentinel cannot reach the primary
    #[arg(long, conflicts_with = "to")]
    allow_lost_writes: bool,
    /// How long to wait for the new primary, in seconds
    #[arg(long, default_value_t = 30)]
    timeout: u64,
}

impl Failover {
    /// Runs the switchover.
    pub fn execute(&self) -> Result<()> {
        let mut group = self.target.group_as(&self.users)?;
        let to = self.to.as_deref().map(|to| find_node(&mut group, to)).transpose()?;
        if let Some(to) = &to
            && *to == group.primary()?
        {
            return Ok(print_result(format_args!("{to} is the primary of {} already", group.name))?);
        }
        if !self.allow_lost_writes {
            let mut replicas = group.listed("REPLICAS")?;
            replicas.retain(|replica| to.as_ref().is_none_or(|to| to == replica));
            let primary = group.primary()?.to_string();
            require_fit(&group.node_account, &primary, &replicas)?;
        }
        let request = to.as_ref().map_or(Request::any(self.allow_lost_writes), Request::To);
        let (primary, time) = group.switch_over(Duration::from_secs(self.timeout), request)?;
        let text = format!("{primary} is the primary of {} after {} ms", group.name, time.as_millis());
        Ok(print_result(text)?)
    }
}

/// Returns the address under which the sentinel lists a node.
fn find_node(group: &mut Group, given: &str) -> Result<Endpoint> {
    let wanted = Endpoint::parse(given, 0)?;
    let nodes = [vec![group.primary()?], group.listed("REPLICAS")?].concat();
    let found: Vec<&Endpoint> = nodes.iter().filter(|node| host::names(&wanted, node)).collect();
    let all = nodes.iter().map(Endpoint::to_string).collect::<Vec<_>>().join(", ");
    match found[..] {
        [node] => Ok(node.clone()),
        [] => bail!("--to {given}: {} has no such node, but {all}", group.name),
        _ => bail!("--to {given}: that host has several nodes; add the port. The nodes are {all}"),
    }
}
