//! Fences a Tanist group for a new epoch: every reachable node promises to follow no primary of an earlier
//! epoch, and reports the end of its log. `choice` continues with these reports.

use super::{Abort, Failover, Kind, Phase};
use crate::group::{Group, NodeIx, Report};
use crate::links::Awaiting;
use crate::monitor::takes_part;
use crate::{Level, Sentinel, Subject, timing};
use std::collections::BTreeMap;
use tanist_protocol::{FenceRequest, LinkState, NodeStatus, PickPolicy, Refusal, Request};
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
            let line = format!("The {} rejected FENCE: {value:?}", self.name(g, Subject::Node(ix)));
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
}
