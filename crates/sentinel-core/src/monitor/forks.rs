//! Records the [forks](tanist_recovery::forks) of a group, so that no later election takes one for the latest log (B8).

use crate::Sentinel;
use crate::group::{DataNode, Group, NodeIx};
use tanist_protocol::NodeStatus;
use tanist_recovery::forks::{Record, is_fork};
use tanist_types::Epoch;

impl Sentinel {
    /// Called when the status of a node has arrived.
    pub(super) fn check_forks(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(primary) = g.primary().status_of_run() else { return };
        let record = |n: &DataNode| Record {
            was_promoted_while_up: n.placement.promoted_while_up,
            follows_primary: n.follows(g.primary()),
            chosen_in: Epoch(g.config_epoch.0),
        };
        let forks =
            g.replicas().filter(|n| n.status_of_run().is_some_and(|s| is_fork(s, primary, record(n))));
        let forks: Vec<NodeIx> = forks.map(|n| n.ix).collect();
        let history = primary.history;
        // Only a reply to a request from after the other node's report shows that the primary is still running.
        let asked = (ix == g.primary).then(|| g.primary().status_asked);
        let mut is_open = false;
        for n in g.nodes.values_mut() {
            n.fork.take_if(|fork| Some(*fork) == history);
            let Some(report) = n.report.as_ref().filter(|_| forks.contains(&n.ix)) else {
                continue;
            };
            if Some(report.at) <= asked {
                n.fork = report.status.history;
            }
            is_open |= n.fork != report.status.history;
        }
        if is_open {
            self.ask_status(g, g.primary);
        }
    }
}

impl Group {
    /// Returns whether a log continues that of such a node.
    pub(crate) fn is_fork(&self, status: &NodeStatus) -> bool {
        status.history.is_some() && self.nodes.values().any(|n| n.fork == status.history)
    }
}
