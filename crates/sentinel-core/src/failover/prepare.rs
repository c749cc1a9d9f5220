//! Prepares a planned switchover. Before a Tanist primary pauses writes, the nodes save what must be durable
//! later: all of them the promise for the fence, the target also the accepted epoch. After that nothing waits
//! for a disk until clients write to the new primary. Slow or broken disks are found while writes continue.
//! A switchover continues if the primary cannot save its promise, or is slow to and the others suffice (S-FO8).

use super::{Abort, Failover, Kind, Phase};
use crate::group::{Group, NodeIx};
use crate::links::Awaiting;
use crate::monitor::takes_part;
use crate::{Level, Sentinel, Subject, timing};
use std::collections::BTreeSet;
use tanist_protocol::{Preparation, PrepareRequest, Refusal, Request};
use tanist_resp::Value;
use tanist_types::Epoch;

impl Sentinel {
    /// Sends `PREPARE` to all nodes.
    pub(super) fn begin_preparation(&mut self, g: &mut Group) {
        let now = self.now.mono;
        let Some(target) = g.failover.as_ref().and_then(|f| f.target) else { return };
        let ours = g.nodes.values().filter(|n| n.cmd.is_up() && !n.is_redis() && takes_part(g, n, self.me));
        let open: BTreeSet<NodeIx> = ours.map(|n| n.ix).collect();
        if !open.contains(&g.primary) || !open.contains(&target) {
            return self.fail(g, Abort::NodeFailed);
        }
        if let Some(f) = &mut g.failover {
            f.undo.preparation = true;
            f.enter(Phase::Preparing { open, ready: 0 }, now, timing::PREPARE);
        }
        self.ask_to_prepare(g);
    }

    /// Sends `PREPARE` to the nodes that have not replied.
    pub(super) fn ask_to_prepare(&mut self, g: &mut Group) {
        let Some(f) = &g.failover else { return };
        let (Phase::Preparing { open, .. }, Some(target), epoch) = (&f.phase, f.target, f.epoch) else {
            return;
        };
        let open = open.clone();
        let (names, leader, time) = (self.names_for_nodes(g), self.me, timing::PREPARED_TIMEOUT);
        for n in g.nodes.values_mut().filter(|n| open.contains(&n.ix)) {
            if n.cmd.awaits(Awaiting::Prepare(epoch)) {
                continue;
            }
            let (group, target) = (names[&n.ix].clone(), n.ix == target);
            let request = Request::Prepare(PrepareRequest { group, epoch, leader, time, target });
            self.request(&mut n.cmd, &request, Awaiting::Prepare(epoch));
        }
    }

    /// Handles the reply to `PREPARE`.
    pub(crate) fn prepare_answered(&mut self, g: &mut Group, ix: NodeIx, epoch: Epoch, value: &Value) {
        let ours = |f: &Failover| f.epoch == epoch && matches!(f.phase, Phase::Preparing { .. });
        if !g.failover.as_ref().is_some_and(ours) {
            return;
        }
        if let Some(Refusal::Fenced(promised)) = value.as_error().and_then(Refusal::parse) {
            return self.fence_rejected(g, epoch, promised.epoch);
        }
        let Some(error) = value.as_error() else {
            if value.is_ok() {
                self.node_prepared(g, ix);
            } else if value.as_str() == Some(Preparation::Unsaved.word()) {
                self.prepare_unsaved(g, ix);
            } else if value.as_str() == Some(Preparation::Overdue.word()) && ix == g.primary {
                self.prepare_overdue(g);
            }
            return;
        };
        let error = String::from_utf8_lossy(error).into_owned();
        let line = format!("The {} did not prepare the switchover: {error}", self.name(g, Subject::Node(ix)));
        self.log(Level::Warning, line);
        self.prepare_failed(g, ix);
    }

    /// Records that a node is ready.
    fn node_prepared(&mut self, g: &mut Group, ix: NodeIx) {
        let counts = g.counts_for_majority(ix);
        if let Some(Failover { phase: Phase::Preparing { open, ready }, .. }) = &mut g.failover {
            *ready += usize::from(open.remove(&ix) && counts);
        }
        self.pause_if_prepared(g);
    }

    /// Pauses writes once all nodes are ready that the fence will wait for.
    fn pause_if_prepared(&mut self, g: &mut Group) {
        let Some(f) = &g.failover else { return };
        let (Phase::Preparing { open, ready }, Some(target)) = (&f.phase, f.target) else { return };
        if *ready >= g.promises_needed() && !open.contains(&g.primary) && !open.contains(&target) {
            self.next_step(g);
        }
    }

    /// Handles a node whose disk has failed to save the preparation. A replica gets more time, unless clients already
    /// wait for the switchover.
    fn prepare_unsaved(&mut self, g: &mut Group, ix: NodeIx) {
        let (needed, node) = (g.promises_needed(), self.name(g, Subject::Node(ix)));
        let Some(f) = &mut g.failover else { return };
        let Phase::Preparing { open, ready } = &mut f.phase else { return };
        if ix != g.primary && f.kind != Kind::DiskFailure || !open.remove(&ix) {
            return;
        }
        if f.target == Some(ix) || *ready + open.len() < needed {
            return self.cancel_switchover(
                g,
                Abort::NodeFailed,
                &format!("the {node} cannot save the new epoch"),
            );
        }
        self.log(Level::Warning, format!("The {node} cannot save the new epoch: the switchover continues"));
        self.pause_if_prepared(g);
    }

    /// Stops waiting for the slow disk of the primary, once enough other nodes are ready. Until then its promise may be needed.
    fn prepare_overdue(&mut self, g: &mut Group) {
        let is_enough = |ready| ready >= g.promises_needed();
        if matches!(g.failover, Some(Failover { phase: Phase::Preparing { ready, .. }, .. }) if is_enough(ready))
        {
            self.prepare_unsaved(g, g.primary);
        }
    }

    /// Handles a node that cannot prepare. The switchover needs only the primary and the target.
    pub(super) fn prepare_failed(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(f) = &mut g.failover else { return };
        let (Phase::Preparing { open, .. }, target) = (&mut f.phase, f.target) else { return };
        if open.remove(&ix) && (ix == g.primary || Some(ix) == target) {
            self.fail(g, Abort::NodeFailed);
        }
    }

    /// Cancels the preparation on all nodes; the primary accepts writes again.
    pub(super) fn undo_preparation(&mut self, g: &mut Group) {
        let names = self.names_for_nodes(g);
        for n in g.nodes.values_mut().filter(|n| n.cmd.is_up()) {
            self.request(&mut n.cmd, &Request::Resume(names[&n.ix].clone()), Awaiting::Ignored);
        }
    }
}
