//! Makes a cluster of the nodes of a new layout, with the commands that `redis-cli --cluster create` sends. It leaves out those
//! that an interrupted start has sent.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_admin::cluster::Listed;
use tanist_admin::observe::cluster_map;
use tanist_client::Client;

use super::{Layout, Member};

/// Drills concern the shard of this slot.
pub const DRILLED_SLOT: u16 = 0;

/// `check_stopped` is called repeatedly, and its error ends the wait.
pub(super) fn create(
    layout: &Layout,
    limit: Duration,
    mut check_stopped: impl FnMut() -> Result<()>,
) -> Result<()> {
    let connect = |node: &Member| -> Result<(Client, Listed)> {
        let mut client = layout.login(node)?;
        let own = cluster_map(&mut client, &node.addr().to_string())?.own().cloned();
        Ok((client, own.context("it does not list itself")?))
    };
    let nodes = layout
        .nodes()
        .map(|node| connect(node).with_context(|| format!("cannot add {} to the cluster", node.label())));
    let (mut clients, listed): (Vec<Client>, Vec<Listed>) = nodes.collect::<Result<_>>()?;
    let is_unused = |node: &Listed| node.slots.is_empty() && node.primary.is_none();
    let first = layout.nodes().next().context("there is no node")?;
    let slots = tanist_admin::reshard::even_layout(layout.shards);
    for (i, client) in clients.iter_mut().enumerate() {
        // A node that has an epoch or knows others refuses this, and needs it no longer.
        client.call(&["CLUSTER", "SET-CONFIG-EPOCH", &(i + 1).to_string()])?;
        if let Some(range) =
            slots.get(i).and_then(|own| own.ranges().next()).filter(|_| is_unused(&listed[i]))
        {
            client.request_line(&format!("CLUSTER ADDSLOTSRANGE {} {}", range.first, range.last))?;
        }
    }
    for client in &mut clients[1..] {
        client.request_line(&format!("CLUSTER MEET {} {} {}", first.ip, first.port, listed[0].bus_port))?;
    }
    let deadline = Instant::now() + limit;
    // The primaries choose their witnesses among the nodes that they know.
    for (client, node) in clients.iter_mut().zip(&listed) {
        while cluster_map(client, &node.address)?.nodes().len() < listed.len() {
            ensure!(Instant::now() < deadline, "{} has not met all other nodes", node.address);
            check_stopped()?;
            sleep(Duration::from_millis(20));
        }
    }
    for (i, client) in
        clients.iter_mut().enumerate().skip(layout.shards).filter(|(i, _)| is_unused(&listed[*i]))
    {
        client.request(&["CLUSTER", "REPLICATE", &listed[i % layout.shards].id])?;
    }
    Ok(())
}
