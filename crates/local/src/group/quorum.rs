//! Starts quorum commit in a new group, and changes it in a running one.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use tanist_admin::cluster::Survey;
use tanist_admin::quorum_commit::{Executor, Step, Wanted};
use tanist_client::{Account, Client};
use tanist_config::choice::QuorumCommit;
use tanist_protocol::{NodeRole, members_among};
use tanist_topology::{Endpoint, Kind};

use super::{Layout, LocalGroup, View};

impl LocalGroup {
    /// Sets `quorum-commit` in the running group or in all shards, and saves that in the files of the nodes.
    pub fn set_quorum_commit(&self, view: &View, value: QuorumCommit, limit: Duration) -> Result<()> {
        let account = account(&self.layout);
        let converge =
            |nodes: &[Endpoint]| Executor { account: &account, limit }.converge(Wanted::saved(value), nodes);
        let Some(Survey { map, .. }) = view.deployment.survey.as_deref() else {
            let primary = view.agreement().map_err(anyhow::Error::msg)?;
            let mut nodes = Vec::from_iter(self.layout.nodes());
            nodes.sort_by_key(|node| node.addr() != primary);
            return converge(&Vec::from_iter(nodes.iter().map(|node| endpoint(node.addr()))));
        };
        // Only the map is known to be agreed on. A node may have been without a role when it was asked for that.
        for primary in map.nodes().iter().filter(|node| node.primary.is_none()) {
            let shard = [primary].into_iter().chain(map.replicas(primary));
            converge(&shard.map(|node| Endpoint::parse(&node.address, 0)).collect::<Result<Vec<_>>>()?)?;
        }
        Ok(())
    }
}

/// Founds a group that has not formed yet, if its configuration has `quorum-commit yes`. So it needs no other evidence that the
/// nodes are new. Returns `false` if an interrupted start has founded it, and the sentinels must elect its primary now. The caller
/// finds out why a node does not reply.
pub(super) fn begin(
    layout: &Layout,
    limit: Duration,
    mut check_stopped: impl FnMut() -> Result<()>,
) -> Result<bool> {
    let mut first_leads = true;
    _ = with_yes(layout, limit, &mut check_stopped, |address, node| {
        first_leads =
            node.status()?.is_none_or(|status| status.role == NodeRole::Primary || status.members.is_none());
        if first_leads { Step::Set(address, QuorumCommit::Yes).take(node) } else { Ok(()) }
    });
    check_stopped().map(|()| first_leads)
}

/// Waits until all nodes of such a group count.
pub(super) fn wait_members(
    layout: &Layout,
    limit: Duration,
    check_stopped: impl FnMut() -> Result<()>,
) -> Result<()> {
    let all = members_among(layout.nodes().count());
    with_yes(layout, limit, check_stopped, |address, node| Step::AwaitMembers(address, all).take(node))
}

/// Repeats `work` on the first node until it succeeds, if that has `quorum-commit yes` and runs.
fn with_yes(
    layout: &Layout,
    limit: Duration,
    check_stopped: impl FnMut() -> Result<()>,
    mut work: impl FnMut(Endpoint, &mut Client) -> Result<()>,
) -> Result<()> {
    let Some(primary) = layout.nodes().next() else { return Ok(()) };
    Executor { account: &account(layout), limit }.repeat(check_stopped, || {
        if !primary.alive() {
            return Ok(());
        }
        let mut client = layout.login(primary)?;
        if client.setting("quorum-commit")? == "yes" {
            work(endpoint(primary.addr()), &mut client)
        } else {
            Ok(())
        }
    })
}

fn account(layout: &Layout) -> Account {
    Account { user: None, password: layout.login_password(Kind::Node).map(str::to_owned) }
}

fn endpoint(address: SocketAddr) -> Endpoint {
    Endpoint::new(&address.ip().to_string(), address.port())
}
