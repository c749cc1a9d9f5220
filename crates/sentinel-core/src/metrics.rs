//! Metrics of the groups, and their status page.

use crate::Sentinel;
use crate::group::{DataNode, Group, Peer};
use crate::links::Addr;
use std::collections::BTreeMap;
use tanist_protocol::report::{GroupMetrics, GroupStatus, NodeStatus, QuorumStatus, SentinelStatus, Status};

impl Sentinel {
    /// Returns an address as clients receive it.
    pub(crate) fn address(&self, addr: &Addr) -> String {
        format!("{}:{}", addr.shown(self.globals.announce_hostnames), addr.port())
    }

    /// Returns the content of the status page.
    #[must_use]
    pub fn status(&self) -> Status {
        let groups = self.groups.values().map(|group| self.group_status(group)).collect();
        Status { source: format!("the sentinel on port {}", self.facts.port), groups }
    }

    fn group_status(&self, g: &Group) -> GroupStatus {
        let end = g.primary().info.offset();
        let node = |node: &DataNode| {
            let is_primary = node.ix == g.primary;
            let link = (!is_primary && !node.info.link_up).then_some("no connection to its primary");
            let note = node.disk().fault().or(link).unwrap_or_default();
            NodeStatus {
                address: self.address(&node.addr),
                role: if is_primary { "primary" } else { "replica" }.to_owned(),
                is_up: !node.detector.down(),
                lag: (!is_primary).then(|| end.saturating_sub(node.info.offset())),
                note: note.to_owned(),
            }
        };
        let peer = |peer: &Peer| SentinelStatus {
            address: self.address(&peer.addr),
            is_up: peer.is_reachable(),
            view: match peer.down_reported_at {
                Some(_) => "reports that the primary is down",
                None if peer.config_epoch != g.config_epoch => "has another configuration",
                None => "agrees",
            }
            .to_owned(),
        };
        let this = SentinelStatus {
            address: format!("this sentinel, port {}", self.facts.port),
            is_up: true,
            view: if g.primary().detector.down() { "sees the primary as down" } else { "sees the primary" }
                .to_owned(),
        };
        let trouble = match g.status() {
            "ok" if g.has_failed_disk() => "The primary refuses writes because its disk has failed.",
            "ok" if self.can_elect(g) => "",
            "ok" => "Too few sentinels can be reached for a failover.",
            _ => "The primary does not reply.",
        };
        GroupStatus {
            name: g.name.clone(),
            primary: Some(self.address(&g.primary().addr)),
            trouble: trouble.to_owned(),
            quorum: quorum(g),
            nodes: g.nodes.values().map(node).collect(),
            sentinels: std::iter::once(this).chain(g.peers.values().map(peer)).collect(),
            failovers: g.failovers.recent.clone(),
            ..GroupStatus::default()
        }
    }

    /// Returns the measurements of all groups.
    #[must_use]
    pub fn metrics(&self) -> Vec<GroupMetrics> {
        self.groups.values().map(|group| self.group_metrics(group)).collect()
    }

    fn group_metrics(&self, g: &Group) -> GroupMetrics {
        let primary = g.primary();
        let candidate = self.planned_target(g).and_then(|ix| g.nodes.get(&ix));
        GroupMetrics {
            name: g.name.clone(),
            address: self.address(&primary.addr),
            status: g.status(),
            replicas: g.nodes.len() - 1,
            ok_replicas: g.replicas().filter(|node| !node.detector.down()).count(),
            sentinels: g.voters(),
            ok_sentinels: g.reachable_peers() + 1,
            can_elect: self.can_elect(g),
            quorum: g.settings.quorum,
            failover_timeout: g.settings.failover_timeout,
            parallel_syncs: g.settings.parallel_syncs,
            down_after: g.settings.down_after,
            config_epoch: g.config_epoch.0,
            last_reply: self.now.mono.since(primary.detector.last_ok()),
            candidate: candidate.map(|node| self.address(&node.addr)),
            failovers: g.failovers.clone(),
        }
    }
}

/// Returns the state of quorum commit that the primary has reported, if the group uses it.
fn quorum(g: &Group) -> Option<QuorumStatus> {
    let fields: BTreeMap<&str, &str> = tanist_protocol::info::fields(&g.primary().poll.text).collect();
    QuorumStatus::read(|name| fields.get(name).copied())
}
