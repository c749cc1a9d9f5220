//! An operator's `ACCEPT-LOSS` after its reply `OK` (rule S-FO14).
//!
//! A group that needs this command keeps holding elections of its own, whose leaders can promote no node. The first election for
//! the request can lose to one of these, so the request stays a reason for elections while the situation is the same.
//!
//! Other requests are not kept. The winner of their election runs a failover too, and a late `FORCE` would lose later writes.

use crate::failover::{Abort, Kind, Phase};
use crate::group::{DataNode, Group, NodeIx};
use crate::{Level, Sentinel, timing};
use std::collections::BTreeSet;
use tanist_recovery::Obstacle;
use tanist_types::{ConfigEpoch, Mono};

/// A request that is not fulfilled yet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct LossRequest {
    /// Any later promotion fulfils it.
    config_epoch: ConfigEpoch,
    /// The nodes that have replied since the command. The operator has not given up their data.
    nodes: BTreeSet<NodeIx>,
    since: Mono,
}

impl Sentinel {
    /// Runs for leader on an operator's request. If this sentinel is leading another failover, the request follows that one.
    pub(crate) fn request_failover(&mut self, g: &mut Group, kind: Kind) {
        if kind == Kind::AcceptLoss {
            let (nodes, since) = (BTreeSet::new(), self.now.mono);
            g.candidacy.request = Some(LossRequest { config_epoch: g.config_epoch, nodes, since });
            g.candidacy.failed_attempts = 0;
        }
        if g.failover.as_ref().is_none_or(|f| f.asks_votes().is_some()) {
            self.abort_failover(g, Abort::NotElected);
            self.start_election(g, kind);
        }
    }

    /// Ends a request that is fulfilled, no longer fits the situation, or has timed out.
    pub(super) fn review_request(&mut self, g: &mut Group) {
        let now = self.now.mono;
        let Some(request) = &mut g.candidacy.request else { return };
        let since = request.since;
        let has_replied = |n: &&DataNode| {
            // A Tanist node counts by its status, which is what a survey waits for.
            n.is_redis() && n.poll.is_fresh(since)
                || n.status_asked >= since && n.report_since(n.status_asked).is_some()
        };
        request.nodes.extend(g.nodes.values().filter(|n| n.may_respond()).filter(has_replied).map(|n| n.ix));
        let Some(request) = &g.candidacy.request else { return };
        // A node that has missed the survey is left out of the choice long before it counts as down.
        let is_silent = |ix: &NodeIx| g.failover.as_ref().is_some_and(|f| f.silent.contains(ix));
        let responds = |ix: &NodeIx| g.nodes.get(ix).is_some_and(DataNode::may_respond) && !is_silent(ix);
        let is_isolated = g.primary().status_of_run().is_some_and(|status| status.is_isolated);
        let why = if g.config_epoch != request.config_epoch {
            g.candidacy.request = None;
            return;
        } else if g.failover.as_ref().is_some_and(|f| f.phase == Phase::Promoting) {
            return;
        } else if !request.nodes.iter().all(responds) {
            "a node has stopped replying since, and may have the most data"
        } else if g.failover.is_some() {
            return;
        } else if g.primary_is_up(now) && !is_isolated {
            "the primary works"
        } else if now.since(since) >= g.settings.failover_timeout.max(timing::MIN_REQUEST_TIMEOUT) {
            "no attempt has succeeded in time"
        } else {
            return;
        };
        g.candidacy.request = None;
        self.log(Level::Warning, format!("ACCEPT-LOSS for {} is cancelled: {why}", g.name));
        if g.failover.as_ref().is_some_and(|f| f.kind == Kind::AcceptLoss) {
            self.fail(g, Abort::NodeFailed);
        }
    }
}

impl Abort {
    /// Returns whether another attempt at `ACCEPT-LOSS` can succeed after this failure.
    pub(crate) fn is_transient(self) -> bool {
        matches!(
            self,
            Abort::NotElected
                | Abort::Fenced
                | Abort::NodeFailed
                | Abort::NoCandidate(Obstacle::Loading | Obstacle::SlowReplies)
        )
    }
}
