//! `SCRIPT KILL` for nodes that are down because of a busy script.
//!
//! Redis and Valkey Sentinel send it once when a node that answers `BUSY` is subjectively down. Their failover begins up to
//! a second later; ours would begin at once, so for a primary it waits until the script had time to end.

use super::is_sign_of_life;
use crate::group::{DataNode, Group, NodeIx};
use crate::links::Awaiting;
use crate::{Level, Sentinel, Subject, timing};
use std::time::Duration;
use tanist_resp::Value;
use tanist_types::Mono;

/// A script that keeps a node from replying to `PING`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BusyScript {
    None,
    /// The last reply to `PING` was `BUSY`.
    Running,
    /// `SCRIPT KILL` was sent in this outage; a failover waits until then for its effect.
    Killed {
        until: Mono,
    },
}

impl BusyScript {
    /// Updates the state by a reply to `PING`.
    pub(super) fn answered(&mut self, pong: &Value) {
        if is_sign_of_life(pong) || !matches!(self, BusyScript::Killed { .. }) {
            let is_busy = pong.as_error().is_some_and(|e| e.starts_with(b"BUSY"));
            *self = if is_busy { BusyScript::Running } else { BusyScript::None };
        }
    }
}

impl Sentinel {
    /// Sends `SCRIPT KILL` to a node that is down and answers `BUSY`, once per outage.
    pub(crate) fn kill_busy_script(&mut self, g: &mut Group, ix: NodeIx) {
        let until = self.now.mono + timing::SCRIPT_KILL;
        let script = g.settings.command("SCRIPT");
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        if n.script != BusyScript::Running || !n.detector.down() || n.foreign.is_some() {
            return;
        }
        if !self.send(&mut n.cmd, &[script, "KILL"], Awaiting::ScriptKill) {
            return;
        }
        n.script = BusyScript::Killed { until };
        let line = format!("The {} is busy with a script: sent SCRIPT KILL", self.name(g, Subject::Node(ix)));
        self.log(Level::Warning, line);
        if ix == g.primary {
            g.candidacy.not_before = g.candidacy.not_before.max(until);
            g.candidacy.at = g.candidacy.at.map(|at| at.max(until));
        }
    }

    /// Handles the reply to `SCRIPT KILL`. If the script cannot be killed, a failover need not wait.
    pub(crate) fn script_kill_answered(&mut self, g: &mut Group, ix: NodeIx, value: &Value) {
        // Another sentinel's SCRIPT KILL may have been first.
        let failed = value.as_error().filter(|e| !e.starts_with(b"NOTBUSY"));
        let Some(error) = failed.map(|e| String::from_utf8_lossy(e).into_owned()) else {
            return self.ping_node(g, ix);
        };
        let line = format!("The {} did not stop its script: {error}", self.name(g, Subject::Node(ix)));
        self.log(Level::Warning, line);
        let now = self.now.mono;
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        let before = std::mem::replace(&mut n.script, BusyScript::Killed { until: now });
        if ix == g.primary && before == (BusyScript::Killed { until: g.candidacy.not_before }) {
            g.candidacy.not_before = now;
            if g.candidacy.at.take().is_some() {
                self.plan_election(g);
            }
        }
    }

    /// Returns the time between two PINGs to a node: short while a script is being killed.
    pub(crate) fn ping_interval(&self, g: &Group, n: &DataNode) -> Duration {
        let every = self.ping_every(g, Some(n.ix));
        let killing = matches!(n.script, BusyScript::Killed { until } if self.now.mono < until);
        if killing { every.min(timing::SCRIPT_KILL_PING) } else { every }
    }
}
