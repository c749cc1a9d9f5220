//! Fences a Tanist group for a new epoch: every reachable node promises to follow no primary of an earlier
//! epoch, and reports the end of its log. The node to promote is chosen from these reports.

use super::candidates::{Candidate, Rules, candidates};
use super::pick::{pick, pick_any};
use super::stateless::{self, Evidence};
use super::witnesses::Witnesses;
use super::{Abort, Failover, Kind, Phase};
use crate::group::{DataNode, Group, NodeIx, Report};
use crate::links::Awaiting;
use crate::monitor::takes_part;
use crate::{Level, Sentinel, Subject, timing};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_protocol::{FenceRequest, LinkState, NodeStatus, PickPolicy, Refusal, Request, Standing};
use tanist_resp::Value;
use tanist_types::Epoch;

impl Sentinel {
    /// Sends `FENCE` to all nodes.
    pub(super) fn begin_fence(&mut self, g: &mut Group) {
        g.outage.unfinished = true;
        let ours: Vec<NodeIx> =
            g.nodes.values().filter(|n| takes_part(g, n, self.me)).map(|n| n.ix).collect();
        let answers = self.send_fence(g, &ours);
        if let Some(f) = &mut g.failover {
            f.enter(Phase::Fencing { answers, leased: BTreeMap::new() }, self.now.mono, timing::STATUS_GRACE);
            // Only the end of a lease needs another request.
            f.check_at = None;
        }
        self.fence_witnesses(g);
    }

    /// Sends `FENCE` to these nodes if they are connected. Returns them, without replies.
    fn send_fence(&mut self, g: &mut Group, ours: &[NodeIx]) -> BTreeMap<NodeIx, Option<NodeStatus>> {
        let mut asked = BTreeMap::new();
        let Some(epoch) = g.failover.as_ref().map(|f| f.epoch) else { return asked };
        let names = self.names_for_nodes(g);
        for n in g.nodes.values_mut().filter(|n| n.cmd.is_up() && !n.is_redis() && ours.contains(&n.ix)) {
            let request = FenceRequest {
                group: names[&n.ix].clone(),
                epoch,
                leader: self.me,
                identity: g.identity.sealed(),
            };
            if self.request(&mut n.cmd, &Request::Fence(request), Awaiting::Fence(epoch)) {
                asked.insert(n.ix, None);
            }
        }
        asked
    }

    /// Sends `FENCE` to a node that has been connected since the others got it. A repair waits for the primary's promise, and
    /// a sentinel that has just started may begin one before it is connected to all nodes.
    pub(super) fn fence_latecomer(&mut self, g: &mut Group, ix: NodeIx) {
        let (Some(f), Some(n)) = (&g.failover, g.nodes.get(&ix)) else { return };
        let Phase::Fencing { answers, .. } = &f.phase else { return };
        let status = n.cmd.up_since().filter(|up| *up >= f.since).and_then(|up| n.report_since(up));
        let is_unfenced = !answers.contains_key(&ix) && status.is_some_and(|s| s.promised.epoch < f.epoch);
        if f.kind != Kind::Repair || !is_unfenced || !takes_part(g, n, self.me) {
            return;
        }
        let asked = self.send_fence(g, &[ix]);
        if let Some(Failover { phase: Phase::Fencing { answers, .. }, .. }) = &mut g.failover {
            answers.extend(asked);
        }
    }

    /// Repeats `FENCE` for the nodes whose lease is over.
    pub(super) fn fence_again(&mut self, g: &mut Group) {
        let now = self.now.mono;
        let Some(Failover { phase: Phase::Fencing { leased, .. }, check_at, .. }) = &mut g.failover else {
            return;
        };
        let over: Vec<NodeIx> = leased.iter().filter(|(_, at)| **at <= now).map(|(ix, _)| *ix).collect();
        leased.retain(|ix, _| !over.contains(ix));
        *check_at = leased.values().min().copied();
        self.send_fence(g, &over);
    }

    /// Waits for the end of the lease that a node has granted the primary. Returns whether it refused for that reason.
    fn await_lease(&mut self, g: &mut Group, ix: NodeIx, epoch: Epoch, error: &[u8]) -> bool {
        let now = self.now.mono;
        let Some(Refusal::Leased(left)) = Refusal::parse(error) else { return false };
        let Some(f) = g.failover.as_mut().filter(|_| left <= timing::MAX_LEASE) else { return false };
        if f.epoch == epoch
            && let Phase::Fencing { leased, .. } = &mut f.phase
        {
            let end = now + left;
            leased.insert(ix, end);
            f.check_at = leased.values().min().copied();
            f.until = f.until.max(end + timing::STATUS_GRACE);
        }
        true
    }

    /// Handles the reply to `FENCE`.
    pub(crate) fn fence_answered(&mut self, g: &mut Group, ix: NodeIx, epoch: Epoch, value: &Value) {
        let at = self.now.mono;
        if let Some(Refusal::Fenced(promised)) = value.as_error().and_then(Refusal::parse) {
            return self.fence_rejected(g, epoch, promised.epoch);
        }
        if value.as_error().is_some_and(|error| self.await_lease(g, ix, epoch, error)) {
            return;
        }
        let status = self.read_status(g, ix, value);
        if status.is_none() {
            let line = format!("{} rejected FENCE: {value:?}", self.describe(g, Subject::Node(ix)));
            self.log(Level::Verbose, line);
        }
        if let (Some(n), Some(status)) = (g.nodes.get_mut(&ix), &status) {
            n.report = Some(Report { status: status.clone(), at });
            // By its last `INFO`, it would need no `FOLLOW` if the same primary is elected again.
            n.info.link_up &= status.link == LinkState::Up;
        }
        let status = status.filter(|s| g.pick_policy() == PickPolicy::BestEffort || !s.has_unsaved_promise());
        let Some(f) = &mut g.failover else { return };
        let Phase::Fencing { answers, .. } = &mut f.phase else { return };
        if f.epoch != epoch {
            return;
        }
        match status {
            Some(status) => answers.insert(ix, Some(status)),
            None => answers.remove(&ix),
        };
        if ix == g.primary && f.kind.is_switchover() && !answers.contains_key(&ix) {
            // It may have stepped down without saving its promise.
            self.ask_status(g, ix);
        }
        self.check_fence(g, false);
    }

    /// Handles a node that has promised a later epoch than ours: aborts, and adopts that epoch for the next
    /// attempt.
    pub(super) fn fence_rejected(&mut self, g: &mut Group, epoch: Epoch, promised: Epoch) {
        if g.failover.as_ref().is_none_or(|f| f.epoch != epoch) {
            return;
        }
        self.adopt_epoch(g, promised);
        self.fail(g, Abort::Fenced);
    }

    /// Chooses the node to promote once all expected replies have arrived or timed out.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn check_fence(&mut self, g: &mut Group, over: bool) {
        let Some(f) = &g.failover else { return };
        let Phase::Fencing { answers, .. } = &f.phase else { return };
        // A repair while the primary seems healthy may be outdated: the nodes that have not replied may
        // include another leader's new primary. So it waits for all nodes that are up.
        let repairs = f.kind == Kind::Repair && !g.primary().detector.down();
        // Do not wait for nodes that are down, or did not reply to the status request just before.
        let may_respond = |ix: &NodeIx| {
            (repairs || !f.silent.contains(ix)) && g.nodes.get(ix).is_some_and(DataNode::may_respond)
        };
        let waiting = answers.iter().any(|(ix, a)| a.is_none() && may_respond(ix));
        if waiting && !over && !self.switchover_ready(g) {
            return;
        }
        if waiting && repairs {
            return self.await_answers(g);
        }
        // A switchover, or a repair while the primary is up, must lose nothing: until the primary has
        // promised, it may resume writes when its pause ends.
        let unsaved = g.end_of_unsaved_primary(self.me);
        let promised = matches!(answers.get(&g.primary), Some(Some(_))) || unsaved.is_some();
        let needed = match f.kind {
            Kind::Planned(_) | Kind::Handover | Kind::DiskFailure => true,
            Kind::Repair => repairs,
            Kind::Crash | Kind::Orphaned | Kind::Forced | Kind::AcceptLoss => false,
        };
        // S-FO10: the primary may be down only for this sentinel. Quorum commit keeps it from acknowledging anything then.
        let has_quorum_commit = answers.values().flatten().any(|status| status.members.is_some());
        let may_be_serving = f.kind == Kind::Repair && !g.is_odown() && !has_quorum_commit;
        if (needed || may_be_serving) && !promised {
            return self.await_answers(g);
        }
        let mut candidates = candidates(answers);
        // B8: a fork wins only if no other node has data of the group.
        if candidates.iter().any(|c| !c.status.standing.is_blank() && !g.is_fork(c.status)) {
            candidates.retain(|c| c.status.standing == Standing::Restored || !g.is_fork(c.status));
        }
        if needed {
            // B7: the log of a newcomer may be longer without containing anything.
            let longest = candidates
                .iter()
                .map(|c| (!c.status.standing.is_blank(), c.status.log_end))
                .max()
                .map(|(_, log_end)| log_end);
            let keeps_all = g.pick_policy() == PickPolicy::Majority;
            candidates.retain(|c| {
                keeps_all || c.status.standing == Standing::Restored || Some(c.status.log_end) == longest
            });
        }
        let prefer = match f.kind {
            Kind::Repair => Some(g.primary),
            // A restarted primary keeps its role rather than lose a tie to a replica that is not meant to take it.
            Kind::Crash if g.replicas().any(|n| !n.may_take_over) => f.target.or(Some(g.primary)),
            _ => f.target,
        };
        let mut choice = self.choose(g, &candidates, prefer);
        // S-FO10: without quorum commit, a primary that has kept running may have acknowledged its whole log.
        let end_of = |ix| candidates.iter().find(|c| Some(c.ix) == ix).map(|c| c.status.log_end);
        let is_running = candidates.iter().any(|c| c.ix == g.primary && c.status.voting);
        let loses_writes = is_running && !has_quorum_commit && end_of(choice) < end_of(Some(g.primary));
        if loses_writes && !matches!(f.kind, Kind::Forced | Kind::AcceptLoss) {
            choice = self.choose(g, &candidates, Some(g.primary));
        }
        // Such a primary cannot be promoted again, so its successor must have all its data.
        let chosen = end_of(choice);
        if chosen < unsaved {
            return self.await_answers(g);
        }
        // S-FO9: a node may only be waiting for its disk.
        let is_needed = |ix: &NodeIx| {
            let end = g.nodes.get(ix).and_then(|n| n.report.as_ref()).map(|report| report.status.log_end);
            chosen.is_none() || g.pick_policy() == PickPolicy::BestEffort && end > chosen
        };
        let is_slow = answers.iter().any(|(ix, a)| a.is_none() && may_respond(ix) && is_needed(ix))
            || chosen.is_none() && f.witnesses.is_open();
        // B6: the election of another node would undo the restore.
        let awaits_restored =
            answers.iter().any(|(ix, a)| a.is_none() && may_respond(ix) && g.nodes[ix].has_restored_data());
        if awaits_restored {
            return self.await_answers(g);
        }
        // Choosing another node would lose writes, so this one gets the time that makes a node count as down.
        let patience = match chosen {
            Some(_) => g.settings.down_after.clamp(timing::PROMOTION, timing::SLOW_PROMISE),
            None => g.candidacy.stretch(timing::PROMOTION),
        };
        if is_slow && self.now.mono < f.since + patience {
            return self.await_answers_for(g, patience);
        }
        g.candidacy.timeouts += u32::from(is_slow && chosen.is_none());
        if self.set_target(g, choice) {
            self.next_step(g);
        }
    }

    /// Returns whether a switchover can complete: the primary has promised, and the target has the whole log.
    /// The other nodes can follow later, unless one of them is known to have more data.
    fn switchover_ready(&self, g: &Group) -> bool {
        let Some(f) = g.failover.as_ref().filter(|f| f.kind.is_switchover()) else { return false };
        let (Phase::Fencing { answers, .. }, Some(target)) = (&f.phase, f.target) else { return false };
        let answer = |ix: &NodeIx| answers.get(ix).and_then(Option::as_ref);
        let end = answer(&g.primary).map(|primary| primary.log_end).or(g.end_of_unsaved_primary(self.me));
        let (Some(end), Some(has)) = (end, answer(&target)) else { return false };
        let reports = g.nodes.values().filter(|n| answer(&n.ix).is_none() && takes_part(g, n, self.me));
        let reports = reports.filter_map(|n| n.report.as_ref());
        if has.log_end < end
            || reports.into_iter().any(|r| r.status.log_end > has.log_end && !r.status.standing.is_blank())
        {
            return false;
        }
        self.choose(g, &candidates(answers), Some(target)) == Some(target)
    }

    /// Returns the node to promote, given these replies.
    pub(super) fn choose(
        &self,
        g: &Group,
        candidates: &[Candidate<'_>],
        preferred: Option<NodeIx>,
    ) -> Option<NodeIx> {
        let rules = self.rules(g, candidates);
        // A primary that the members could not reach stays only if they cannot do without it.
        let connected: Vec<_> = candidates.iter().filter(|c| !c.status.is_isolated).copied().collect();
        let pick_by =
            |rules: &Rules<'_>| [&connected, candidates].into_iter().find_map(|c| pick(c, rules, preferred));
        // If both data nodes have replied, the one with more data is chosen, whatever the witnesses would permit.
        let choice = pick_by(&Rules { witnesses: Witnesses::Replied(&[]), ..rules.clone() })
            .or_else(|| pick_by(&rules));
        let accepts_loss = g.failover.as_ref().is_some_and(|f| f.kind == Kind::AcceptLoss);
        let waited = g.last_resort().is_some_and(|at| self.now.mono >= at);
        let is_last_resort = rules.policy == PickPolicy::BestEffort && (rules.is_complete || waited);
        // B7: the group has data, although the log of that node does not show it.
        let has_hidden_data =
            candidates.iter().any(|c| c.status.readiness.lacks_data() && !c.status.standing.is_blank());
        let is_allowed = |c: &Candidate<'_>| {
            accepts_loss
                || is_last_resort && rules.admits(c) && !(c.status.standing.is_blank() && has_hidden_data)
        };
        let is_safe = choice.is_some() && rules.policy == PickPolicy::Majority;
        let choice = choice.or_else(|| pick_any(candidates).filter(is_allowed).map(|c| c.ix))?;
        let chosen = candidates.iter().find(|c| c.ix == choice)?.status;
        if g.awaits_former_replicas(self.now.mono) && !accepts_loss && chosen.standing != Standing::Restored {
            return None;
        }
        // With quorum commit, the entries that such a choice lacks were not acknowledged.
        if is_safe && chosen.members.is_some() {
            return Some(choice);
        }
        // Outside of a cluster, a newcomer with an intact state file may come from a group that began with our backup.
        let evidence = |s: &NodeStatus| match !is_safe && (self.embedded.is_some() || s.standing.is_behind())
        {
            true => Evidence::Succeeds,
            false => Evidence::Contains,
        };
        Some(stateless::with_more_data(candidates, chosen, evidence).map_or(choice, |c| c.ix))
    }

    /// Returns the rules for a choice among these replies.
    pub(super) fn rules<'a>(&self, g: &'a Group, candidates: &[Candidate<'_>]) -> Rules<'a> {
        let absent = g.nodes.values().filter(|n| candidates.iter().all(|c| c.ix != n.ix));
        let absent = absent.filter(|n| takes_part(g, n, self.me));
        let fenced = g.failover.as_ref().filter(|f| matches!(f.phase, Phase::Fencing { .. }));
        // A primary that has restarted would otherwise erase the data of such a replica, or never return.
        let may_bar = g.failover.as_ref().is_some_and(|f| matches!(f.kind, Kind::Crash | Kind::Orphaned))
            && candidates.iter().all(|c| c.ix != g.primary);
        // S-FO12: it may lack writes of quorum commit, whose rules would have shown that, and all later ones.
        let has_missed_end = |n: &DataNode| {
            !g.commits_by_quorum() && candidates.iter().any(|c| c.ix == n.ix && c.status.members.is_some())
        };
        Rules {
            barred: g
                .replicas()
                .filter(|n| may_bar && (!n.may_take_over || has_missed_end(n)))
                .map(|n| n.ix)
                .collect(),
            witnesses: fenced.map_or(Witnesses::Expected, |f| Witnesses::Replied(&f.witnesses.replies)),
            policy: g.pick_policy(),
            quorum: g.fence_quorum(),
            primary: Some(g.primary),
            identity: g.identity.sealed(),
            is_complete: candidates.len() == g.nodes.len(),
            absent: absent.filter_map(|n| Some(&n.report.as_ref()?.status)).collect(),
        }
    }

    /// Waits longer: for the primary's promise, without which a switchover could lose writes, or for a node
    /// that may be a primary or have more data.
    fn await_answers(&mut self, g: &mut Group) {
        self.await_answers_for(g, g.promise_timeout());
    }

    fn await_answers_for(&mut self, g: &mut Group, timeout: Duration) {
        let now = self.now.mono;
        let Some(f) = &mut g.failover else { return };
        let last = f.since + timeout;
        if now >= last {
            // Writes wait during a switchover, so its time does not grow.
            g.candidacy.timeouts += u32::from(g.outage.odown_since.is_some());
            return self.fail(g, Abort::NodeFailed);
        }
        f.until = last;
    }
}

impl DataNode {
    fn has_restored_data(&self) -> bool {
        self.status_of_run().is_some_and(|status| status.standing == Standing::Restored)
    }
}

impl Group {
    /// Returns how long a leader waits for a promise that it needs.
    pub(crate) fn promise_timeout(&self) -> Duration {
        let has_claim = self.nodes.values().any(|n| n.may_respond() && n.has_restored_data());
        self.candidacy.stretch(if has_claim { timing::SLOW_PROMISE } else { timing::PROMOTION })
    }

    /// Whether, by their last reports, the responding replicas are a majority that can elect one of them.
    pub(crate) fn can_do_without_primary(&self) -> bool {
        let replicas = self.replicas().filter(|n| n.may_respond());
        let reports: Vec<_> =
            replicas.filter_map(|n| Some(Candidate::new(n.ix, &n.report.as_ref()?.status))).collect();
        let rules =
            Rules { witnesses: Witnesses::Expected, ..Rules::new(PickPolicy::Majority, self.fence_quorum()) };
        pick(&reports, &rules, None).is_some()
    }
}
