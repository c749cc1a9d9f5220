//! Sends the chosen node its promotion, once. If it does not reply, no other node is promoted in this epoch.

use super::{Abort, Phase};
use crate::group::{Group, NodeIx, Role};
use crate::links::Awaiting;
use crate::{Level, Sentinel, Subject, timing};
use tanist_protocol::{PromoteRequest, Refusal, Request};
use tanist_resp::Value;
use tanist_types::{Epoch, LogEnd};

impl Sentinel {
    /// Sends the promotion to the target.
    pub(super) fn begin_promotion(&mut self, g: &mut Group, gives_up_writes: bool) {
        let now = self.now.mono;
        let tanist = g.is_tanist();
        let Some(f) = &g.failover else { return };
        let (Some(target), epoch) = (f.target, f.epoch) else { return };
        let answer = f.fenced().find(|(ix, _)| *ix == target).map(|(_, status)| status.clone());
        let alone = answer.as_ref().is_some_and(|chosen| f.leaves_alone(chosen));
        let Some(f) = &mut g.failover else { return };
        // A disk that was slow with the promise is as slow with the promotion.
        let timeout =
            if answer.is_some() { timing::PROMOTION.max(now.since(f.since) * 2) } else { timing::PROMOTION };
        f.enter(Phase::Promoting, now, timeout);
        // Only a classic node is asked for its role while its reply is missing.
        f.check_at = f.check_at.filter(|_| !tanist);
        self.event(g, Level::Notice, "+failover-state-send-slaveof-noone", Subject::Node(target), "");
        let sent = match answer {
            Some(answer) => {
                if gives_up_writes {
                    let LogEnd { epoch, pos } = answer.log_end;
                    let loss = format!(
                        "gives up all writes after offset {pos} of epoch {epoch}, acknowledged ones too"
                    );
                    self.event(g, Level::Warning, "+accept-loss", Subject::Node(target), &loss);
                }
                let (group, force) =
                    (self.names_for_nodes(g)[&target].clone(), gives_up_writes || !answer.voting);
                let (node, run, log_end) = (answer.node_id, answer.run_id, answer.log_end);
                let request =
                    PromoteRequest { group, epoch, leader: self.me, node, run, log_end, force, alone };
                let Some(n) = g.nodes.get_mut(&target) else { return };
                self.request(&mut n.cmd, &Request::Promote(request), Awaiting::Promote(epoch))
            }
            None => self.send_transaction(g, target, None, Awaiting::ClassicPromote(epoch)),
        };
        if sent {
            self.event(g, Level::Notice, "+failover-state-wait-promotion", Subject::Node(target), "");
        } else {
            self.fail(g, Abort::NodeFailed);
        }
    }

    /// Handles a Tanist node's reply to `PROMOTE`.
    pub(crate) fn promote_answered(&mut self, g: &mut Group, ix: NodeIx, epoch: Epoch, value: &Value) {
        if !self.is_promoting(g, ix, epoch) {
            return;
        }
        if value.is_ok() {
            return self.next_step(g);
        }
        let error = String::from_utf8_lossy(value.as_error().unwrap_or_default()).into_owned();
        let line = format!("The {} was not promoted: {error}", self.name(g, Subject::Node(ix)));
        self.log(Level::Warning, line);
        if let Some(Refusal::Fenced(promised)) = Refusal::parse(error.as_bytes()) {
            return self.fence_rejected(g, epoch, promised.epoch);
        }
        self.fail(g, Abort::NodeFailed);
    }

    /// Handles that another sentinel names a node as the primary of an epoch. If that is the promotion for whose reply this
    /// leader waits, it has succeeded. In a cluster, the new primary often announces itself before it replies.
    pub(crate) fn promotion_announced(&mut self, g: &mut Group, ix: NodeIx, epoch: Epoch) {
        if self.is_promoting(g, ix, epoch) {
            self.next_step(g);
        }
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
            return self.next_step(g);
        }
        let reply =
            value.as_error().map_or_else(|| format!("{value:?}"), |error| error.escape_ascii().to_string());
        let line = format!("The {} was not promoted: {reply}", self.name(g, Subject::Node(ix)));
        self.log(Level::Warning, line);
        self.fail(g, Abort::NodeFailed);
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
        if !n.is_tanist() && n.poll.is_fresh(since) && n.info.role == Some(Role::Primary) {
            self.next_step(g);
        }
    }
}
