//! Collects the facts for [`recovery::choose`], and carries its result out. No rule of the choice is here.

use super::{Abort, Failover, Kind, Phase};
use crate::group::{DataNode, Group, NodeIx};
use crate::monitor::takes_part;
use crate::{Level, Sentinel, timing};
use std::collections::BTreeSet;
use std::time::Duration;
use tanist_protocol::PickPolicy;
use tanist_recovery::{
    self as recovery, Awaited, Cause, Choice, Elapsed, Guarantee, Health, Merit, Node, Policy, Replies,
    Reply, Witnesses,
};

impl Sentinel {
    /// Continues the fence after a reply or a timeout. `over`: whether the phase has reached its deadline.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn check_fence(&mut self, g: &mut Group, over: bool) {
        let Some(f) = g.failover.as_ref().filter(|f| matches!(f.phase, Phase::Fencing { .. })) else {
            return;
        };
        let cause = g.cause_of(f.kind);
        let replies = self.replies(g, f.witnesses.replies(), |n| self.reply_to_fence(g, f, n));
        match recovery::choose(&replies, &self.policy(g, f, cause, over)) {
            Choice::Promote { node, why, gives_up_writes } => {
                let ix = g.nodes.values().nth(node).map(|n| n.ix).expect("the replies list the nodes");
                self.promote(g, ix, why, gives_up_writes);
            }
            Choice::Wait(awaited) => self.wait(g, awaited),
            Choice::Refuse(obstacle) => self.fail(g, Abort::NoCandidate(obstacle)),
        }
    }

    /// Returns what a fence would result in if the nodes replied as they have to the survey.
    pub(super) fn foresee(&self, g: &Group, f: &Failover) -> Choice {
        // The logs are still growing, so the rules for a running primary cannot be applied yet.
        let cause = if f.kind == Kind::Repair { Cause::Repair(Health::Down) } else { g.cause_of(f.kind) };
        let replies = self.replies(g, Witnesses::Expected, |n| {
            n.report_since(f.since).filter(|_| takes_part(g, n, self.me) && !n.is_redis()).map(Reply::Fenced)
        });
        recovery::choose(&replies, &self.policy(g, f, cause, true))
    }

    /// Returns whether, by their last reports, the responding replicas are a majority that can elect one of them.
    pub(crate) fn can_do_without_primary(&self, g: &Group) -> bool {
        let replies = self.replies(g, Witnesses::Expected, |n| {
            n.report
                .as_ref()
                .filter(|_| n.ix != g.primary && n.may_respond())
                .map(|r| Reply::Fenced(&r.status))
        });
        let policy = Policy::new(Guarantee::QuorumCommit, Cause::Repair(Health::Down));
        matches!(recovery::choose(&replies, &policy), Choice::Promote { .. })
    }

    /// Lists all nodes of a group, in their order. A node is missing if `reply` returns `None` for it, or its address has led to
    /// the process of an earlier one (S-AD1).
    fn replies<'a>(
        &self,
        g: &'a Group,
        witnesses: Witnesses<'a>,
        reply: impl Fn(&'a DataNode) -> Option<Reply<'a>>,
    ) -> Replies<'a> {
        let mut counted = BTreeSet::new();
        let nodes = g.nodes.values().map(|n| {
            let is_new =
                |reply: &Reply<'_>| !matches!(reply, Reply::Fenced(status) if !counted.insert(status.run_id));
            let last_report = || n.last_status().filter(|_| takes_part(g, n, self.me));
            let reply = reply(n).filter(is_new).unwrap_or_else(|| Reply::Missing(last_report()));
            Node {
                reply,
                is_primary: n.ix == g.primary,
                is_target: g.failover.as_ref().is_some_and(|f| f.target == Some(n.ix)),
                is_fork: matches!(reply, Reply::Fenced(status) if g.is_fork(status)),
                is_passive: !n.may_take_over,
                is_dispensable: g.is_dispensable(n),
            }
        });
        Replies { nodes: nodes.collect(), witnesses }
    }

    fn reply_to_fence<'a>(&self, g: &'a Group, f: &'a Failover, n: &'a DataNode) -> Option<Reply<'a>> {
        let Phase::Fencing { answers, .. } = &f.phase else { return None };
        // A node that did not reply to the survey is awaited only if it could be a rival primary.
        let is_awaited = !f.silent.contains(&n.ix) || g.cause_of(f.kind) == Cause::Repair(Health::Up);
        match answers.get(&n.ix) {
            Some(Some(status)) => Some(Reply::Fenced(status)),
            Some(None) => (is_awaited && n.may_respond()).then(|| Reply::Pending(n.last_status())),
            None => g.unsaved_primary(self.me).filter(|_| n.ix == g.primary).map(Reply::Unsaved),
        }
    }

    fn policy(&self, g: &Group, f: &Failover, cause: Cause, over: bool) -> Policy {
        let now = self.now.mono;
        let has_elapsed = |awaited| now >= f.since + g.timeout_of(awaited);
        let elapsed = Elapsed {
            replies: over,
            candidate: has_elapsed(Awaited::Candidate),
            more_data: has_elapsed(Awaited::MoreData),
            starts: g.last_resort().is_some_and(|at| now >= at),
            former_replicas: !g.awaits_former_replicas(now),
        };
        let guarantee = match g.pick_policy() {
            PickPolicy::BestEffort => Guarantee::BestEffort,
            PickPolicy::Majority if g.commits_by_quorum() => Guarantee::QuorumCommit,
            PickPolicy::Majority => Guarantee::Majority,
        };
        let (identity, is_shard) = (g.identity.sealed(), self.embedded.is_some());
        Policy { guarantee, cause, identity, is_shard, has_record: g.has_record(), elapsed }
    }

    /// Makes a node the target, logs why, and sends it the promotion.
    pub(super) fn promote(&mut self, g: &mut Group, ix: NodeIx, why: Merit, gives_up_writes: bool) {
        self.set_target(g, ix);
        self.log(
            Level::Notice,
            format!("Promoting {} in {}: {why}", self.address(&g.nodes[&ix].addr), self.group_name(g)),
        );
        self.begin_promotion(g, gives_up_writes);
    }

    /// Extends the fence to the timeout of a wait, or aborts the failover after that.
    fn wait(&mut self, g: &mut Group, awaited: Awaited) {
        let timeout = g.timeout_of(awaited);
        let Some(f) = g.failover.as_mut().filter(|_| awaited != Awaited::Replies) else { return };
        if self.now.mono < f.since + timeout {
            f.until = f.since + timeout;
            return;
        }
        // Writes wait during a switchover, so its time does not grow.
        g.candidacy.timeouts += u32::from(g.is_odown());
        self.log(Level::Warning, format!("The failover of {} has timed out: {awaited}", self.group_name(g)));
        self.fail(g, Abort::NodeFailed);
    }
}

impl Group {
    pub(super) fn cause_of(&self, kind: Kind) -> Cause {
        match kind {
            Kind::Crash | Kind::Orphaned => Cause::Crash,
            Kind::Planned(_) | Kind::Handover | Kind::DiskFailure => Cause::Switchover,
            Kind::Repair if !self.primary().detector.down() => Cause::Repair(Health::Up),
            Kind::Repair if !self.is_odown() => Cause::Repair(Health::Suspected),
            Kind::Repair => Cause::Repair(Health::Down),
            Kind::Forced => Cause::Forced,
            Kind::AcceptLoss => Cause::AcceptLoss,
        }
    }

    /// Returns the time from the fence to the end of a wait.
    fn timeout_of(&self, awaited: Awaited) -> Duration {
        match awaited {
            Awaited::Candidate => self.candidacy.stretch(timing::PROMOTION),
            // Choosing another node would lose writes, so this one gets the time that makes a node count as down.
            Awaited::MoreData => self.settings.down_after.clamp(timing::PROMOTION, timing::SLOW_PROMISE),
            _ => self.promise_timeout(),
        }
    }

    /// Returns how long a leader waits for a promise that it needs. A restored node first saves its backup.
    pub(crate) fn promise_timeout(&self) -> Duration {
        let mut statuses =
            self.nodes.values().filter(|n| n.may_respond()).filter_map(DataNode::status_of_run);
        let is_restored = statuses.any(recovery::trust::awaits_election_after_restore);
        self.candidacy.stretch(if is_restored { timing::SLOW_PROMISE } else { timing::PROMOTION })
    }
}
