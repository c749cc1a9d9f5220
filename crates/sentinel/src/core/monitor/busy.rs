//! `SCRIPT KILL` for nodes that are down because of a busy script.
//!
//! Redis and Valkey Sentinel send it once when a node that answers `BUSY` is subjectively down. Their failover begins up to
//! a second later; ours would begin at once, so for a primary it waits until the script had time to end.

use crate::core::group::{DataNode, Group, NodeIx};
use crate::core::links::Awaiting;
use crate::core::{Level, Sentinel, Subject, timing};
use std::time::Duration;
use tanist_resp::Value;

impl Sentinel {
    /// Sends `SCRIPT KILL` to a node that is down and answers `BUSY`, once per outage.
    pub(crate) fn kill_busy_script(&mut self, g: &mut Group, ix: NodeIx) {
        let until = self.now.mono + timing::SCRIPT_KILL;
        let script = g.settings.command("SCRIPT").to_owned();
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        if !n.answers_busy || !n.detector.down() || n.script_kill.is_some() {
            return;
        }
        if !self.send(&mut n.cmd, &[script.as_bytes(), b"KILL"], Awaiting::ScriptKill) {
            return;
        }
        n.script_kill = Some(until);
        let line = format!("{} is busy with a script: sent SCRIPT KILL", self.describe(g, Subject::Node(ix)));
        self.log(Level::Warning, line);
        if ix == g.primary {
            g.election_not_before = g.election_not_before.max(until);
            g.election_at = g.election_at.map(|at| at.max(until));
        }
    }

    /// Handles the reply to `SCRIPT KILL`. If the script cannot be killed, a failover need not wait.
    pub(crate) fn script_kill_answered(&mut self, g: &mut Group, ix: NodeIx, value: &Value) {
        // Another sentinel's SCRIPT KILL may have been first.
        let failed = value.as_error().filter(|e| !e.starts_with(b"NOTBUSY"));
        let Some(error) = failed.map(|e| String::from_utf8_lossy(e).into_owned()) else {
            return self.ping_node(g, ix);
        };
        let line = format!("{} did not stop its script: {error}", self.describe(g, Subject::Node(ix)));
        self.log(Level::Warning, line);
        let now = self.now.mono;
        let until = g.nodes.get_mut(&ix).and_then(|n| n.script_kill.replace(now));
        if ix == g.primary && until == Some(g.election_not_before) {
            g.election_not_before = now;
            if g.election_at.take().is_some() {
                self.plan_election(g);
            }
        }
    }

    /// Returns the time between two PINGs to a node: short while a script is being killed.
    pub(crate) fn ping_interval(&self, g: &Group, n: &DataNode) -> Duration {
        let every = g.ping_every(Some(n.ix), self.timing.ping_period);
        let killing = n.script_kill.is_some_and(|until| self.now.mono < until);
        if killing { every.min(timing::SCRIPT_KILL_PING) } else { every }
    }
}
