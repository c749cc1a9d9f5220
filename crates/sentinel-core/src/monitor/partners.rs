//! Collects the nodes of a restarted group that this sentinel has no record of (rules ID6 and ID8).
//!
//! It monitors the partners that each node lists, and keeps all nodes idle until the election. An idle node appears as a primary,
//! so an orchestrator starts the next one, and it does not resume with data that may be outdated.

use crate::Sentinel;
use crate::group::{DataNode, Group, NodeIx};
use crate::links::Awaiting;
use tanist_protocol::{NodeRole, NodeStatus, Request};
use tanist_recovery::{missing_partners, shows_election, trust};

impl Group {
    /// Returns whether this sentinel has a record of an election, or has seen the group work.
    pub(crate) fn has_record(&self) -> bool {
        let leads = |s: &NodeStatus| s.role == NodeRole::Primary && trust::has_data_of_group(s);
        self.config_epoch.0 > 0
            || self.nodes.values().any(|n| n.linked_run.is_some() || n.status_of_run().is_some_and(leads))
    }

    fn reports(&self) -> Vec<&NodeStatus> {
        self.nodes.values().filter_map(DataNode::last_status).collect()
    }

    /// Returns whether the nodes have restarted after an election that this sentinel has no record of.
    pub(super) fn has_missed_election(&self) -> bool {
        !self.has_record() && !self.commits_by_quorum() && shows_election(&self.reports())
    }
}

impl Sentinel {
    /// Adds the missing partners after a status of the node `ix`, and keeps that node idle.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn collect_partners(&mut self, g: &mut Group, ix: NodeIx) {
        if !g.has_missed_election() && (g.has_record() || !g.awaits_former_replicas(self.now.mono)) {
            return;
        }
        let running = g.nodes.values().filter(|n| n.may_respond());
        let replies = Vec::from_iter(running.filter_map(DataNode::status_of_run));
        let missing = missing_partners(&g.reports(), &replies);
        let addresses = Vec::from_iter(missing.into_iter().map(|partner| partner.address.clone()));
        self.discover_all(g, &addresses);
        if let Some(n) = g.nodes.get_mut(&ix) {
            self.request(&mut n.cmd, &Request::Idle, Awaiting::Ignored);
        }
    }
}
