//! Sends the chosen node its promotion, once. If it does not reply, no other node is promoted in this epoch.

use super::pick::{candidates, pick};
use super::{Kind, Phase};
use crate::core::group::{Group, NodeIx, Role};
use crate::core::links::Awaiting;
use crate::core::{Level, Output, Sentinel, Subject, timing};
use tanist_protocol::{PromoteRequest, Refusal, Request};
use tanist_resp::Value;
use tanist_types::{ConfigEpoch, Epoch, LogEnd};

impl Sentinel {
    /// Sends the promotion to the target.
    pub(super) fn promote_target(&mut self, g: &mut Group) {
        let now = self.now.mono;
        let tanist = g.is_tanist();
        let Some(f) = &g.failover else { return };
        let (Some(target), epoch) = (f.target, f.epoch) else { return };
        let answer = match &f.phase {
            Phase::Fencing { answers } => answers.get(&target).cloned().flatten(),
            _ => None,
        };
        // It may lack entries that others have acknowledged, which only an operator or the last resort accepts.
        let is_forced = match &f.phase {
            Phase::Fencing { answers } => {
                let candidates = candidates(answers);
                f.kind == Kind::AcceptLoss && pick(&candidates, &self.rules(g, &candidates), None).is_none()
            }
            _ => false,
        };
        let check_every = (!tanist).then_some(timing::POLL_INTERVAL);
        let Some(f) = &mut g.failover else { return };
        f.enter(Phase::Promoting, now, timing::PROMOTION, check_every);
        self.event(g, Level::Notice, "+failover-state-send-slaveof-noone", Subject::Node(target), "");
        let sent = match answer {
            Some(answer) => {
                if is_forced {
                    let LogEnd { epoch, pos } = answer.key;
                    let loss = format!(
                        "gives up all writes after offset {pos} of epoch {epoch}, acknowledged ones too"
                    );
                    self.event(g, Level::Warning, "+accept-loss", Subject::Node(target), &loss);
                }
                let (group, force) = (self.names_for_nodes(g)[&target].clone(), is_forced || !answer.voting);
                let (node, run, key) = (answer.node_id, answer.run_id, answer.key);
                let request = PromoteRequest { group, epoch, leader: self.me, node, run, key, force };
                let Some(n) = g.nodes.get_mut(&target) else { return };
                self.request(&mut n.cmd, &Request::Promote(request), Awaiting::Promote(epoch))
            }
            None => self.send_transaction(g, target, None, Awaiting::ClassicPromote(epoch)),
        };
        if sent {
            self.event(g, Level::Notice, "+failover-state-wait-promotion", Subject::Node(target), "");
        } else {
            self.fail(g, "-failover-abort-slave-timeout", false);
        }
    }

    /// Handles a Tanist node's reply to `PROMOTE`.
    pub(crate) fn promote_answered(&mut self, g: &mut Group, ix: NodeIx, epoch: Epoch, value: &Value) {
        if !self.is_promoting(g, ix, epoch) {
            return;
        }
        if value.is_ok() {
            return self.promoted(g, ix);
        }
        let error = String::from_utf8_lossy(value.as_error().unwrap_or_default()).into_owned();
        let line = format!("{} was not promoted: {error}", self.describe(g, Subject::Node(ix)));
        self.log(Level::Warning, line);
        if let Some(Refusal::Fenced(promised)) = Refusal::parse(error.as_bytes()) {
            return self.fence_rejected(g, epoch, promised.epoch);
        }
        self.fail(g, "-failover-abort-slave-timeout", false);
    }

    /// Handles a classic node's reply to the transaction that promotes it.
    pub(crate) fn classic_promote_answered(
        &mut self,
        g: &mut Group,
        ix: NodeIx,
        epoch: Epoch,
        value: &Value,
    ) {
        if !self.is_promoting(g, ix, epoch) {
            return;
        }
        if value.as_items().and_then(<[Value]>::first).is_some_and(Value::is_ok) {
            return self.promoted(g, ix);
        }
        let line = format!("{} was not promoted: {value:?}", self.describe(g, Subject::Node(ix)));
        self.log(Level::Warning, line);
        self.fail(g, "-failover-abort-slave-timeout", false);
    }

    fn is_promoting(&self, g: &Group, ix: NodeIx, epoch: Epoch) -> bool {
        g.failover
            .as_ref()
            .is_some_and(|f| f.epoch == epoch && f.target == Some(ix) && f.phase == Phase::Promoting)
    }

    /// Completes the promotion of a classic node that reports its new role before its reply arrives, for
    /// instance after a lost link.
    pub(super) fn check_promotion(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(f) = &g.failover else { return };
        let (since, epoch) = (f.since, f.epoch);
        if !self.is_promoting(g, ix, epoch) || ix == g.primary {
            return;
        }
        let Some(n) = g.nodes.get(&ix) else { return };
        let fresh = n.poll.is_fresh(since);
        if !n.is_tanist() && fresh && n.info.role == Some(Role::Primary) {
            self.promoted(g, ix);
        }
    }

    pub(super) fn poll_promotion(&mut self, g: &mut Group) {
        if let Some(target) = g.failover.as_ref().and_then(|f| f.target) {
            self.ask_info(g, target);
        }
    }

    pub(super) fn promotion_timed_out(&mut self, g: &mut Group) {
        self.fail(g, "-failover-abort-slave-timeout", false);
    }

    /// Switches the group to the promoted node.
    fn promoted(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(mut f) = g.failover.take() else { return };
        f.end_step(self.now.mono);
        self.record_failover(g, &f, Some(ix));
        self.event(g, Level::Warning, "+promoted-slave", Subject::Node(ix), "");
        // The promotion has ended the claim of a restored node.
        let report = g.nodes.get_mut(&ix).and_then(|n| n.report.as_mut());
        if report.is_some_and(|report| std::mem::take(&mut report.status.is_restored)) {
            self.event(
                g,
                Level::Warning,
                "+restored",
                Subject::Node(ix),
                "its data replaces that of the group",
            );
        }
        if self.crash_after_promotion {
            self.log(Level::Warning, "Simulated failure: crash after promotion");
            return self.out.push(Output::Exit { status: 99 });
        }
        self.event(g, Level::Warning, "+failover-state-reconf-slaves", Subject::Group, "");
        g.config_epoch = ConfigEpoch(f.epoch.0);
        self.disk.mark_switch(g);
        let old = g.primary;
        if ix == old {
            self.same_primary_promoted(g);
        } else if let Some(addr) = g.nodes.get(&ix).map(|n| n.addr.clone()) {
            self.switch_to(g, &addr, true);
        }
        self.begin_repoint(g, old);
        self.ask_status(g, ix);
        if f.paused && ix != old && !g.nodes[&old].is_tanist() {
            // The old primary is a replica now: clients that still write to it must get an error at once.
            let client = g.settings.command("CLIENT").to_owned();
            if let Some(n) = g.nodes.get_mut(&old) {
                self.send(&mut n.cmd, &[client.as_bytes(), b"UNPAUSE"], Awaiting::Ignored);
            }
        }
    }
}
