//! Tracks whether majorities of the sentinels and of the nodes are reachable. Without enough sentinels no failover is
//! possible; the log and `INFO sentinel` show that in advance.

use crate::group::Group;
use crate::removals::Membership;
use crate::{Level, Sentinel, timing};
use tanist_protocol::NodeStatus;
use tanist_types::Mono;

/// When the majorities of a group were reachable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Majorities {
    /// When a majority of the sentinels was last reachable.
    pub(crate) sentinels_seen: Mono,
    /// Since when a majority of the data nodes has been reachable.
    pub(crate) nodes_since: Option<Mono>,
    shortage: Shortage,
}

/// Whether too few sentinels are reachable to elect a leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Shortage {
    None,
    /// Since this time, which is too short to report it.
    Since(Mono),
    Reported,
}

impl Majorities {
    pub(crate) fn new(now: Mono) -> Majorities {
        Majorities { sentinels_seen: now, nodes_since: None, shortage: Shortage::None }
    }

    /// Returns whether the log says that no failover is possible.
    pub(crate) fn is_shortage_reported(&self) -> bool {
        self.shortage == Shortage::Reported
    }
}

impl Group {
    /// Updates since when a majority of the data nodes has been reachable.
    fn update_node_majority(&mut self, now: Mono) {
        let reachable = self.nodes.values().filter(|n| n.may_respond()).count();
        let majority = reachable >= self.fence_quorum();
        self.majorities.nodes_since = if majority { self.majorities.nodes_since.or(Some(now)) } else { None };
    }

    /// Returns when a group without a primary may promote a node without a vote, to have some data instead of
    /// none.
    pub(crate) fn last_resort(&self) -> Option<Mono> {
        let late = self.outage.odown_since? + timing::LAST_RESORT;
        Some(self.majorities.nodes_since.map_or(late, |at| late.min(at + timing::LAST_RESORT_OF_MAJORITY)))
    }
}

impl Sentinel {
    /// Updates the majorities after a step.
    pub(crate) fn update_majorities(&mut self, g: &mut Group) {
        self.update_majority_seen(g);
        g.update_node_majority(self.now.mono);
        if !self.in_tilt() {
            self.check_majority(g);
        }
    }

    /// Logs when too few sentinels are reachable for a failover, and when enough are again. While the primary
    /// is up, interruptions shorter than [`timing::FEW_SENTINELS`] are not logged.
    pub(crate) fn check_majority(&mut self, g: &mut Group) {
        let (now, before) = (self.now.mono, g.majorities.shortage);
        let since = if let Shortage::Since(since) = before { since } else { now };
        let is_due = now.since(since) >= timing::FEW_SENTINELS || g.primary().detector.down();
        let is_short = !g.has_enough_voters();
        let is_reported = is_short && (is_due || before == Shortage::Reported);
        g.majorities.shortage = match (is_short, is_reported) {
            (false, _) => Shortage::None,
            (true, false) => Shortage::Since(since),
            (true, true) => Shortage::Reported,
        };
        if is_reported == (before == Shortage::Reported) {
            return;
        }
        let (name, quorum, needed) = (self.group_name(g), g.settings.quorum, g.votes_needed());
        let voters = if self.embedded.is_some() { "voting nodes" } else { "sentinels" };
        let count = format!("{} of {} {voters} are reachable", 1 + g.reachable_peers(), g.voters());
        if is_short {
            let why = format!("{count}, and {needed} must agree (quorum {quorum})");
            self.log(Level::Warning, format!("No failover of {name} is possible now: {why}. Start the others, or restore the network to them"));
        } else {
            self.log(Level::Notice, format!("A failover of {name} is possible again: {count}"));
        }
    }

    /// Returns whether this sentinel has been without a majority of the sentinels for so long that its
    /// configuration may be outdated. It is not while the primary has the majority of several members, or is the last member
    /// of `auto`, without which no other node can be elected.
    pub(crate) fn is_view_stale(&self, g: &Group) -> bool {
        let limit = g.settings.stale_view;
        let has_majority = |status: &NodeStatus| {
            !status.is_isolated
                && status.members.as_ref().is_some_and(|all| all.len() > 1 || status.auto.is_some())
        };
        let is_confirmed =
            g.primary_is_up(self.now.mono) && g.primary().status_of_run().is_some_and(has_majority);
        !limit.is_zero() && self.now.mono.since(g.majorities.sentinels_seen) > limit && !is_confirmed
    }

    /// Returns whether our primary has probably been replaced, so that clients should ask other sentinels.
    pub(crate) fn doubts_primary(&self, g: &Group) -> bool {
        g.membership() == Membership::Rejected || g.has_unproven_primary() || self.is_cut_off_with_primary(g)
    }

    /// Returns whether neither this sentinel nor its primary reaches a majority. That node can serve no client.
    fn is_cut_off_with_primary(&self, g: &Group) -> bool {
        let now = self.now.mono;
        let silence = now.since(g.majorities.sentinels_seen);
        let responding =
            g.nodes.values().filter(|n| now.since(n.detector.last_ok()) <= timing::CUT_OFF_TIMEOUT);
        // The clients that it disconnects can be here before its report.
        let expects_report =
            silence < timing::ISOLATION_REPORT_TIMEOUT && 2 * responding.count() <= g.nodes.len();
        let needs_others = |status: &NodeStatus| {
            status.quorum_commit && status.auto.as_ref().is_none_or(|list| list.nodes.len() != 1)
        };
        let is_isolated = |status: &NodeStatus| status.is_isolated || needs_others(status) && expects_report;
        !g.settings.stale_view.is_zero()
            && g.voters() > 1
            && silence > timing::CUT_OFF_TIMEOUT
            && g.primary().status_of_run().is_some_and(is_isolated)
    }

    /// Updates when a majority of the sentinels was last reachable.
    fn update_majority_seen(&self, g: &mut Group) {
        let others = g.voters() / 2;
        let later = g.peers.values().filter(|p| p.detector.last_ok() > g.majorities.sentinels_seen).count();
        if later < others {
            return;
        }
        let recent: Option<Mono> = if others == 0 {
            Some(self.now.mono)
        } else {
            let mut times: Vec<Mono> = g.peers.values().map(|p| p.detector.last_ok()).collect();
            times.sort_unstable_by(|a, b| b.cmp(a));
            times.get(others - 1).copied()
        };
        if let Some(at) = recent {
            g.majorities.sentinels_seen = g.majorities.sentinels_seen.max(at);
        }
    }
}
