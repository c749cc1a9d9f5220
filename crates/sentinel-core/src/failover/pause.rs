//! The pause of a switchover (S-FO4): the primary pauses writes, the target receives the rest, then the roles change. No
//! acknowledged write is lost. If the target does not catch up in time, the primary resumes writes.

use super::state::Pause;
use super::{Abort, Kind, Order, Phase};
use crate::group::{DataNode, Group, NodeIx, Role};
use crate::links::Awaiting;
use crate::monitor::takes_part;
use crate::{Level, Sentinel, timing};
use std::cmp::Reverse;
use tanist_protocol::Request;
use tanist_resp::Value;
use tanist_types::{Epoch, RunId};

impl Group {
    /// Returns the command that pauses writes in a group with Redis or Valkey nodes.
    fn classic_pause(&self) -> Vec<String> {
        let ms = timing::CLASSIC_PAUSE.as_millis().to_string();
        [self.settings.command("CLIENT"), "PAUSE", &ms, "WRITE"].map(String::from).into()
    }

    /// Returns whether its last `INFO` makes a node a possible target of a planned switchover. `me` is this sentinel.
    pub(crate) fn can_take_over(&self, n: &DataNode, me: RunId) -> bool {
        let is_in_sync = n.info.role == Some(Role::Replica) && n.info.link_up;
        n.is_reachable() && is_in_sync && n.info.priority != 0 && takes_part(self, n, me)
    }

    /// Returns the order of the targets of a switchover before their data counts, lowest first.
    pub(super) fn rank_as_target(&self, n: &DataNode, priority: u32) -> impl Ord + use<> {
        (n.disk(), self.is_outpaced(n), self.was_tried(n.ix), !n.may_take_over, priority)
    }

    /// Returns whether the running switchover, if any, may choose this node: the operator has named no other one. A replica
    /// that takes over only on request needs `SHUTDOWN FAILOVER`, and comes after the others with working disks.
    pub(super) fn may_switch_to(&self, ix: NodeIx) -> bool {
        match self.failover.as_ref().map(|f| f.kind) {
            Some(Kind::Planned(Order::To(named))) => named == ix,
            _ if let Some(named) = self.primary().status_of_run().and_then(|s| s.successor) => {
                self.nodes.get(&ix).and_then(DataNode::status_of_run).is_some_and(|s| s.node_id == named)
            }
            _ => {
                let primary =
                    self.primary().status_of_run().filter(|s| s.requests_handover && s.priority != 0);
                self.nodes.get(&ix).is_some_and(|n| n.may_take_over)
                    || primary.is_some_and(|status| status.accepts_passive)
            }
        }
    }
}

impl Sentinel {
    /// Returns the target of a planned switchover: a reachable, connected replica, by the state of its disk,
    /// then by priority, then by offset.
    pub(crate) fn planned_target(&self, g: &Group) -> Option<NodeIx> {
        g.replicas()
            .filter(|n| g.can_take_over(n, self.me) && g.may_switch_to(n.ix))
            .min_by_key(|n| (g.rank_as_target(n, n.info.priority), Reverse(n.info.offset()), n.run_id))
            .map(|n| n.ix)
    }

    /// Asks the primary to pause writes for the target.
    pub(super) fn begin_pause(&mut self, g: &mut Group) {
        let Some(f) = &mut g.failover else { return };
        f.undo.pause = true;
        f.enter(Phase::Pausing(Pause::Asked), self.now.mono, timing::MAX_WRITE_PAUSE);
        let (what, target) =
            (Awaiting::Pause(f.epoch), f.target.map(|ix| g.nodes[&ix].addr.announced(false)));
        let words = if g.is_tanist() {
            Request::Pause(self.names_for_nodes(g)[&g.primary].clone(), timing::MAX_WRITE_PAUSE, target)
                .words()
        } else {
            g.classic_pause()
        };
        if let Some(epoch) =
            g.failover.as_ref().filter(|f| f.kind.is_coordinated() && !g.is_tanist()).map(|f| f.epoch)
        {
            // No server accepts this port.
            let probe = [g.settings.command("SLAVEOF"), "-", "-"].map(String::from);
            self.send(&mut g.primary_mut().cmd, &probe, Awaiting::MayDemote(epoch));
        }
        if !self.send(&mut g.primary_mut().cmd, &words, what) {
            self.fail(g, Abort::NodeFailed);
        }
    }

    /// Cancels a switchover if the primary does not know or permit `SLAVEOF`. It would stay a primary beside the new one.
    pub(crate) fn probe_answered(&mut self, g: &mut Group, epoch: Epoch, value: &Value) {
        let error = String::from_utf8_lossy(value.as_error().unwrap_or_default());
        let is_refused = error.starts_with("NOPERM") || error.starts_with("ERR unknown command");
        if is_refused && g.failover.as_ref().is_some_and(|f| f.epoch == epoch) {
            let detail = format!("the primary could not be made a replica: {error}");
            self.cancel_switchover(g, Abort::NotPaused, &detail);
        }
    }

    /// Handles the primary's reply to the pause.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn pause_answered(&mut self, g: &mut Group, ix: NodeIx, epoch: Epoch, value: &Value) {
        let now = self.now.mono;
        let tanist = g.is_tanist();
        let Some(f) = &mut g.failover else { return };
        if f.epoch != epoch || f.phase != Phase::Pausing(Pause::Asked) || ix != g.primary {
            return;
        }
        if let Some(error) = value.as_error() {
            let error = String::from_utf8_lossy(error).into_owned();
            f.undo.pause = false;
            // Only a server that can never pause is replaced without it. One that is busy keeps acknowledging writes.
            let may_lose = !tanist && !f.kind.is_coordinated();
            if !may_lose || !(error.starts_with("NOPERM") || error.starts_with("ERR")) {
                let detail = format!("the primary did not pause writes: {error}");
                return self.cancel_switchover(g, Abort::NotPaused, &detail);
            }
            let line = format!(
                "The primary rejects CLIENT PAUSE ({error}): its last writes may be lost. \
                 Grant +client|pause to avoid this"
            );
            self.log(Level::Warning, line);
            return self.next_step(g);
        }
        f.phase = Phase::Pausing(Pause::Holding { since: now, goal: None });
        self.ask_offsets(g);
    }

    /// Requests the offsets of the primary and the target.
    pub(super) fn ask_offsets(&mut self, g: &mut Group) {
        let (tanist, primary) = (g.is_tanist(), g.primary);
        let Some(f) = &g.failover else { return };
        let Some(target) = f.target else { return };
        if f.phase == Phase::Pausing(Pause::Asked) {
            return;
        }
        // Any client can end a `CLIENT PAUSE`, and so does another sentinel that cancels its switchover.
        let is_repeated = matches!(f.phase, Phase::Pausing(Pause::Holding { goal: Some(_), .. }));
        if !tanist && is_repeated && !g.primary().cmd.awaits(Awaiting::Info) {
            let words = g.classic_pause();
            self.send(&mut g.primary_mut().cmd, &words, Awaiting::Ignored);
        }
        for ix in [primary, target] {
            if tanist { self.ask_status(g, ix) } else { self.ask_info(g, ix) }
        }
    }

    /// Handles the primary's report that the target has everything.
    pub(crate) fn caught_up(&mut self, g: &mut Group, ix: NodeIx) {
        let holding =
            matches!(g.failover.as_ref().map(|f| &f.phase), Some(Phase::Pausing(Pause::Holding { .. })));
        if holding && ix == g.primary {
            self.next_step(g);
        }
    }

    /// Continues once the target has reached the primary's offset at the start of the pause.
    pub(super) fn check_caught_up(&mut self, g: &mut Group) {
        let tanist = g.is_tanist();
        let Some(f) = &g.failover else { return };
        let (Phase::Pausing(Pause::Holding { since, goal }), Some(target)) = (&f.phase, f.target) else {
            return;
        };
        let (since, goal) = (*since, *goal);
        // No fence would keep both leaders from promoting a node.
        if !tanist && g.ballot.vote.epoch > f.epoch {
            return self.cancel_switchover(g, Abort::Superseded, "another sentinel has begun a later one");
        }
        // Replies to requests from before the pause do not count.
        let offset = |ix: NodeIx| {
            let n = g.nodes.get(&ix)?;
            if tanist {
                return n.report_since(since).filter(|_| n.status_asked >= since).map(|s| s.log_end.pos.0);
            }
            n.poll.is_fresh(since).then(|| n.info.offset())
        };
        // The pause of a classic primary may have been interrupted.
        let goal = if tanist { goal.or_else(|| offset(g.primary)) } else { goal.max(offset(g.primary)) };
        let reached = matches!((goal, offset(target)), (Some(goal), Some(have)) if have >= goal);
        if let Some(f) = &mut g.failover {
            f.phase = Phase::Pausing(Pause::Holding { since, goal });
        }
        if reached {
            self.next_step(g);
        }
    }

    /// Lets the primary accept writes again, after the switchover of this epoch.
    pub(super) fn end_pause(&mut self, g: &mut Group, epoch: Epoch) {
        if !g.is_tanist() {
            // After a later election, `CLIENT UNPAUSE` could end the pause of another switchover. Ours then runs out.
            if g.ballot.vote.epoch <= epoch {
                self.unpause_classic(g, g.primary);
            }
            return;
        }
        let request = Request::Resume(self.names_for_nodes(g)[&g.primary].clone());
        self.request(&mut g.primary_mut().cmd, &request, Awaiting::Ignored);
    }

    /// Ends the `CLIENT PAUSE` of a node that was replaced, so that clients that still write to it get an error at
    /// once. The transaction that demotes it fails as a whole if `CONFIG` is renamed, so its main command is repeated.
    pub(super) fn release_classic(&mut self, g: &mut Group, old: NodeIx) {
        if !g.can_follow_primary(old) {
            return;
        }
        let primary = &g.primary().addr;
        let (host, port) = (primary.shown(self.globals.announce_hostnames), primary.port().to_string());
        if let Some(n) = g.nodes.get_mut(&old) {
            self.send(&mut n.cmd, &[g.settings.command("SLAVEOF"), &host, &port], Awaiting::Ignored);
        }
        self.unpause_classic(g, old);
    }

    /// Ends `CLIENT PAUSE` on a node.
    fn unpause_classic(&mut self, g: &mut Group, ix: NodeIx) {
        if let Some(n) = g.nodes.get_mut(&ix) {
            self.send(&mut n.cmd, &[g.settings.command("CLIENT"), "UNPAUSE"], Awaiting::Ignored);
        }
    }
}
