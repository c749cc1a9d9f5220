//! Planned switchover: the primary pauses writes, the target receives the rest, then the roles change. No
//! acknowledged write is lost. If the target does not catch up in time, the primary resumes writes.

use super::{Pause, Phase};
use crate::core::group::{DataNode, Group, NodeIx, Role};
use crate::core::links::Awaiting;
use crate::core::{Level, Sentinel, Subject, timing};
use tanist_protocol::Request;
use tanist_resp::Value;
use tanist_types::Epoch;

impl DataNode {
    /// Returns whether its last `INFO` makes it a possible target of a planned switchover.
    pub(crate) fn can_take_over(&self) -> bool {
        let info = &self.info;
        self.is_reachable() && info.role == Some(Role::Replica) && info.priority != 0 && info.link_up
    }
}

impl Group {
    /// Returns whether the running switchover, if any, may choose this node: the operator has named no other one.
    pub(super) fn may_switch_to(&self, ix: NodeIx) -> bool {
        self.failover.as_ref().and_then(|f| f.requested).is_none_or(|requested| requested == ix)
    }
}

impl Sentinel {
    /// Returns the target of a planned switchover: a reachable, connected replica, by the state of its disk,
    /// then by priority, then by offset.
    pub(crate) fn planned_target(&self, g: &Group) -> Option<NodeIx> {
        g.replicas()
            .filter(|n| n.can_take_over() && g.may_switch_to(n.ix))
            .min_by_key(|n| (n.disk(), n.info.priority, std::cmp::Reverse(n.info.offset()), n.run_id))
            .map(|n| n.ix)
    }

    /// Asks the primary to pause writes for the target.
    pub(super) fn begin_pause(&mut self, g: &mut Group, target: Option<NodeIx>) {
        let Some(target) = self.set_target(g, target) else { return };
        self.pause_writes(g, target);
    }

    /// Sets the target. Aborts the switchover if there is none.
    pub(super) fn set_target(&mut self, g: &mut Group, target: Option<NodeIx>) -> Option<NodeIx> {
        if target.is_none() {
            self.fail(g, "-failover-abort-no-good-slave", true);
        }
        let target = target?;
        self.event(g, Level::Warning, "+selected-slave", Subject::Node(target), "");
        g.failover.as_mut()?.target = Some(target);
        Some(target)
    }

    pub(super) fn pause_writes(&mut self, g: &mut Group, target: NodeIx) {
        let now = self.now.mono;
        let Some(f) = &mut g.failover else { return };
        f.paused = true;
        f.enter(Phase::Pausing(Pause::Asked), now, timing::MAX_WRITE_PAUSE, Some(timing::POLL_INTERVAL));
        let epoch = f.epoch;
        let tanist = g.is_tanist();
        let target = g.nodes[&target].addr.announced(false);
        let name = self.names_for_nodes(g)[&g.primary].clone();
        let client = g.settings.command("CLIENT").to_owned();
        let link = &mut g.primary_mut().cmd;
        let sent = if tanist {
            self.request(
                link,
                &Request::Pause(name, timing::MAX_WRITE_PAUSE, Some(target)),
                Awaiting::Pause(epoch),
            )
        } else {
            let ms = timing::MAX_WRITE_PAUSE.as_millis().to_string();
            let args: [&[u8]; 4] = [client.as_bytes(), b"PAUSE", ms.as_bytes(), b"WRITE"];
            self.send(link, &args, Awaiting::Pause(epoch))
        };
        if !sent {
            self.fail(g, "-failover-abort-slave-timeout", false);
        }
    }

    /// Handles the primary's reply to the pause.
    pub(crate) fn pause_answered(&mut self, g: &mut Group, ix: NodeIx, epoch: Epoch, value: &Value) {
        let now = self.now.mono;
        let tanist = g.is_tanist();
        let Some(f) = &mut g.failover else { return };
        if f.epoch != epoch || f.phase != Phase::Pausing(Pause::Asked) || ix != g.primary {
            return;
        }
        if let Some(error) = value.as_error() {
            let error = String::from_utf8_lossy(error).into_owned();
            f.paused = false;
            if tanist {
                self.log(
                    Level::Warning,
                    format!("Switchover cancelled: the primary did not pause writes: {error}"),
                );
                return self.fail(g, "-failover-abort-not-paused", false);
            }
            let line = format!(
                "The primary rejects CLIENT PAUSE ({error}): its last writes may be lost. \
                 Grant +client|pause to avoid this"
            );
            self.log(Level::Warning, line);
            return self.promote_target(g);
        }
        f.phase = Phase::Pausing(Pause::Holding { since: now, goal: None });
        self.poll_pause(g);
    }

    /// Requests the offsets of the primary and the target.
    pub(super) fn poll_pause(&mut self, g: &mut Group) {
        let (tanist, primary) = (g.is_tanist(), g.primary);
        let Some(f) = &g.failover else { return };
        let Some(target) = f.target else { return };
        if f.phase == Phase::Pausing(Pause::Asked) {
            return;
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
            self.commit_switchover(g);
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
        // Replies to requests from before the pause do not count.
        let offset = |ix: NodeIx| {
            let n = g.nodes.get(&ix)?;
            if tanist {
                return n.report_since(since).filter(|_| n.status_asked >= since).map(|s| s.key.pos.0);
            }
            let fresh = n.poll.is_fresh(since);
            fresh.then(|| n.info.offset())
        };
        let goal = goal.or_else(|| offset(g.primary));
        let reached = matches!((goal, offset(target)), (Some(goal), Some(have)) if have >= goal);
        if let Some(f) = &mut g.failover {
            f.phase = Phase::Pausing(Pause::Holding { since, goal });
        }
        if reached {
            self.commit_switchover(g);
        }
    }

    /// Changes the roles now that the target has everything.
    fn commit_switchover(&mut self, g: &mut Group) {
        if g.is_tanist() { self.begin_fence(g) } else { self.promote_target(g) }
    }

    pub(super) fn pause_timed_out(&mut self, g: &mut Group) {
        self.log(Level::Warning, "Switchover cancelled: the replica did not catch up in time");
        self.fail(g, "-failover-abort-slave-timeout", false);
    }

    /// Lets the primary accept writes again.
    pub(super) fn end_pause(&mut self, g: &mut Group) {
        let tanist = g.is_tanist();
        let (name, client) =
            (self.names_for_nodes(g)[&g.primary].clone(), g.settings.command("CLIENT").to_owned());
        let link = &mut g.primary_mut().cmd;
        if tanist {
            self.request(link, &Request::Resume(name), Awaiting::Ignored);
        } else {
            self.send(link, &[client.as_bytes(), b"UNPAUSE"], Awaiting::Ignored);
        }
    }
}
