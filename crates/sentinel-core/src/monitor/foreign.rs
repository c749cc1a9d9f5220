//! Leaves the nodes and sentinels of other groups out, and logs them.

use super::Evidence;
use crate::failover::rules_out;
use crate::group::{DataNode, Group, NodeIx};
use crate::guesses::{has_log_of_stranger, is_foreign_member};
use crate::peers::Hello;
use crate::{Level, Sentinel, Subject, timing};
use tanist_types::RunId;

/// Returns whether a node takes part in a failover. `me` is this sentinel.
pub(crate) fn takes_part(g: &Group, n: &DataNode, me: RunId) -> bool {
    !is_foreign_member(g, n, me) && !has_log_of_stranger(g, n, me)
}

impl Sentinel {
    /// B7: marks the primary as down for as long as a newcomer has its address, so that no replica is made to copy it.
    pub(crate) fn check_replaced_primary(&mut self, g: &mut Group) {
        let primary = g.primary();
        let Some(status) = primary.status_of_run() else { return };
        let is_refused = |n: &DataNode| n.status_of_run().is_some_and(|s| s.has_foreign_primary);
        let is_other = primary.confirmed_node.is_some_and(|id| id != status.node_id);
        // R9: so does an old copy of the primary.
        let is_copy = |n: &DataNode| is_refused(n) && n.status_of_run().is_some_and(|s| rules_out(s, status));
        let is_replaced =
            g.replicas().any(|n| status.standing.is_blank() && (is_other || is_refused(n)) || is_copy(n));
        let evidence = match (is_replaced, primary.detector.evidence()) {
            (true, None | Some(Evidence::Rebooted { .. })) => Some(Evidence::Replaced),
            (false, Some(Evidence::Replaced)) => None,
            _ => return,
        };
        g.primary_mut().detector.set_evidence(evidence);
        self.update_node_state(g, g.primary);
    }

    /// Emits `+foreign-sentinel`, at most once per [`timing::FOREIGN_LOG_INTERVAL`].
    pub(crate) fn report_foreign_hello(&mut self, g: &mut Group, hello: &Hello) {
        let now = self.now.mono;
        let logged = g
            .foreign_logged
            .is_some_and(|(id, at)| id == hello.run_id && now.since(at) < timing::FOREIGN_LOG_INTERVAL);
        if logged {
            return;
        }
        g.foreign_logged = Some((hello.run_id, now));
        let names = self.globals.announce_hostnames;
        let (addr, primary) = (&hello.addr, &hello.primary);
        let more = format!(
            "{} at {} {} names {} {}",
            hello.run_id,
            addr.shown(names),
            addr.port(),
            primary.shown(names),
            primary.port()
        );
        self.event(g, Level::Warning, "+foreign-sentinel", Subject::Group, &more);
    }

    /// Emits `+foreign-master`, at most once per [`timing::FOREIGN_LOG_INTERVAL`].
    pub(crate) fn report_foreign_primary(&mut self, g: &mut Group, ix: NodeIx) {
        self.report_foreign_node(g, ix, "+foreign-master", "it leads replicas of another group");
    }

    /// Emits `+foreign-slave`, at most once per [`timing::FOREIGN_LOG_INTERVAL`].
    pub(crate) fn report_foreign_member(&mut self, g: &mut Group, ix: NodeIx) {
        self.report_foreign_node(g, ix, "+foreign-slave", "it is not the node that was here");
    }

    fn report_foreign_node(&mut self, g: &mut Group, ix: NodeIx, name: &str, why: &str) {
        let now = self.now.mono;
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        if n.placement.foreign_logged.is_some_and(|at| now.since(at) < timing::FOREIGN_LOG_INTERVAL) {
            return;
        }
        n.placement.foreign_logged = Some(now);
        self.event(g, Level::Warning, name, Subject::Node(ix), why);
    }
}
