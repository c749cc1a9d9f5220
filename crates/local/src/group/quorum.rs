//! Starts quorum commit in a new group, and turns it on or off in a running one. Nodes never do that by themselves: a primary
//! without its data would take itself for a new group.

use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_admin::cluster::Survey;
use tanist_config::choice::{Choice, QuorumCommit};
use tanist_protocol::members_among;

use super::{Layout, LocalGroup, Member, View};

/// Time between two attempts.
const PAUSE: Duration = Duration::from_millis(10);

impl LocalGroup {
    /// Sets `quorum-commit` in the running group or in all shards, and saves that in the files of the nodes.
    pub fn set_quorum_commit(&self, view: &View, value: QuorumCommit, limit: Duration) -> Result<()> {
        let Some(Survey { map, .. }) = &view.cluster else {
            return set(&self.layout, view.agreement().map_err(anyhow::Error::msg)?, value, limit);
        };
        // Only the map is known to be agreed on. A node may have been without a role when it was asked for that.
        for primary in map.nodes().iter().filter(|node| node.primary.is_none()) {
            let shard = [primary].into_iter().chain(map.replicas(primary));
            let addresses: Vec<SocketAddr> =
                shard.map(|node| node.address.parse()).collect::<Result<_, _>>()?;
            set(&self.layout.only(&addresses), addresses[0], value, limit)?;
        }
        Ok(())
    }
}

fn set(layout: &Layout, primary: SocketAddr, value: QuorumCommit, limit: Duration) -> Result<()> {
    let value = value.word();
    let primary = layout.at(primary).context("the primary is no node of the group")?;
    layout.login_within(primary, limit)?.request(&["CONFIG", "SET", "quorum-commit", value])?;
    wait_members(layout, primary, limit, || Ok(()))?;
    let deadline = Instant::now() + limit;
    for node in layout.nodes() {
        let mut client = layout.login_within(node, limit)?;
        while client.setting("quorum-commit")? != value {
            if Instant::now() >= deadline {
                bail!("{} has not received the change of quorum commit", node.label());
            }
            sleep(PAUSE);
        }
        tanist_admin::founding::complete_and_save(&mut client)?;
    }
    Ok(())
}

/// Starts quorum commit on the primary, if its configuration has it. Its replicas can only connect after that. The
/// caller finds out why a node does not reply. `check_stopped` is called repeatedly, and its error ends the wait.
pub(super) fn begin(
    layout: &Layout,
    limit: Duration,
    mut check_stopped: impl FnMut() -> Result<()>,
) -> Result<()> {
    let deadline = Instant::now() + limit;
    let Some(primary) = layout.nodes().next() else { return Ok(()) };
    while begin_at(layout, primary).is_err() && primary.alive() && Instant::now() < deadline {
        check_stopped()?;
        sleep(PAUSE);
    }
    Ok(())
}

fn begin_at(layout: &Layout, primary: &Member) -> Result<()> {
    let mut client = layout.login(primary)?;
    if client.setting("quorum-commit")? == "yes" {
        client.call(&["CONFIG", "SET", "quorum-commit", "yes"])?;
    }
    Ok(())
}

/// Waits until all nodes count.
pub(super) fn wait_members(
    layout: &Layout,
    primary: &Member,
    limit: Duration,
    mut check_stopped: impl FnMut() -> Result<()>,
) -> Result<()> {
    let (all, deadline) = (members_among(layout.nodes().count()), Instant::now() + limit);
    loop {
        match missing_members(layout, primary, all) {
            Ok(0) => return Ok(()),
            Ok(missing) if Instant::now() >= deadline => {
                bail!("quorum commit does not count {missing} of {all} nodes yet")
            }
            Err(e) if Instant::now() >= deadline => return Err(e),
            _ => check_stopped()?,
        }
        sleep(PAUSE);
    }
}

/// Returns how many nodes do not count; 0 without quorum commit.
fn missing_members(layout: &Layout, primary: &Member, all: usize) -> Result<usize> {
    let mut client = layout.login(primary)?;
    if client.setting("quorum-commit")? != "yes" {
        return Ok(0);
    }
    Ok(all.saturating_sub(client.describe()?.members.len()))
}
