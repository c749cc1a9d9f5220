//! An operator's `ACCEPT-LOSS` after its reply `OK` (rule S-FO14).
//!
//! A group that needs this command keeps holding elections of its own, whose leaders can promote no node. The first election for
//! the request can lose to one of these, so the request stays a reason for elections while the situation is the same.
//!
//! Other requests are not kept. The winner of their election runs a failover too, and a late `FORCE` would lose later writes.
//! A cluster repeats `CLUSTER FAILOVER TAKEOVER` by itself: that command names the node, and so gives up the data of all others.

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

impl LossRequest {
    /// Adds the nodes that have replied since the command. A Tanist node counts by its status, which a survey waits for.
    fn record_replies<'a>(&mut self, nodes: impl Iterator<Item = &'a DataNode>) {
        let since = self.since;
        let has_replied = |n: &&DataNode| {
            n.is_redis() && n.poll.is_fresh(since)
                || n.status_asked >= since && n.report_since(n.status_asked).is_some()
        };
        self.nodes.extend(nodes.filter(|n| n.may_respond()).filter(has_replied).map(|n| n.ix));
    }

    fn reason_to_cancel(&self, g: &Group, now: Mono) -> Option<&'static str> {
        if !self.nodes.iter().all(|ix| g.nodes.get(ix).is_some_and(DataNode::may_respond)) {
            return Some("a node has stopped replying since, and may have the most data");
        }
        if g.failover.is_some() {
            return None;
        }
        if g.primary_is_up(now) && !g.primary().status_of_run().is_some_and(|status| status.is_isolated) {
            return Some("the primary works");
        }
        let timeout = g.settings.failover_timeout.max(timing::MIN_REQUEST_TIMEOUT);
        (now.since(self.since) >= timeout).then_some("no attempt has succeeded in time")
    }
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
        g.candidacy.request.take_if(|request| request.config_epoch != g.config_epoch);
        let Some(request) = &mut g.candidacy.request else { return };
        request.record_replies(g.nodes.values());
        if g.failover.as_ref().is_some_and(|f| f.phase == Phase::Promoting) {
            return;
        }
        let Some(request) = &g.candidacy.request else { return };
        let attempt = g.failover.as_ref().filter(|f| f.kind == Kind::AcceptLoss);
        if let Some(why) = request.reason_to_cancel(g, self.now.mono) {
            let is_running = attempt.is_some();
            g.candidacy.request = None;
            self.log(Level::Warning, format!("ACCEPT-LOSS for {} is cancelled: {why}", g.name));
            if is_running {
                self.fail(g, Abort::NodeFailed);
            }
        } else if attempt.is_some_and(|f| f.silent.iter().any(|ix| request.nodes.contains(ix))) {
            // One lost packet makes a node miss the survey, and this attempt would choose without it.
            self.fail(g, Abort::NoCandidate(Obstacle::SlowReplies));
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
