//! Redis and Valkey nodes: chooses a replica by its `INFO`, and changes roles by a transaction.
//!
//! The offsets are read after the primary went down and, if its process is gone, after each replica has
//! noticed that: only then has a replica processed everything that it received.

use super::{Abort, Kind, Phase};
use crate::group::{DataNode, Group, NodeIx, Role};
use crate::links::{Addr, Awaiting};
use crate::monitor::takes_part;
use crate::{Sentinel, timing};
use std::time::Duration;
use tanist_protocol::{NodeRole, PickPolicy};
use tanist_recovery::Choice;
use tanist_recovery::guesses::{ClassicGroup, ClassicNode, FailedPrimary};
use tanist_types::Mono;

/// Time for which a restarted primary waits for the replicas that do not reply.
const RESUME_WAIT: Duration = Duration::from_secs(3);

impl Sentinel {
    /// Chooses the target of a switchover by the last `INFO` of the replicas, and pauses writes for it.
    pub(super) fn begin_classic_switchover(&mut self, g: &mut Group) {
        let is_for_disk = g.failover.as_ref().is_some_and(|f| f.kind == Kind::DiskFailure);
        if is_for_disk && !g.has_failed_disk() {
            return self.abort_failover(g, Abort::PrimaryIsBack);
        }
        if self.aim_switchover(g, self.planned_target(g)) {
            self.begin_pause(g);
        }
    }

    /// Requests fresh `INFO` from the replicas.
    pub(super) fn begin_selection(&mut self, g: &mut Group) {
        let now = self.now.mono;
        if let Some(f) = &mut g.failover {
            f.enter(Phase::Selecting, now, timing::STATUS_GRACE);
        }
        self.ask_replicas(g);
    }

    fn ask_replicas(&mut self, g: &mut Group) {
        let replicas: Vec<NodeIx> = g.replicas().map(|n| n.ix).collect();
        for ix in replicas {
            self.ask_info(g, ix);
        }
    }

    /// Asks the replicas again, unless the selection has ended.
    pub(super) fn repeat_selection(&mut self, g: &mut Group, over: bool) {
        if !self.check_selection(g, over) {
            self.ask_replicas(g);
        }
    }

    /// Chooses the target once all reachable replicas have replied, or the time is `over`. Returns whether the selection
    /// has ended.
    pub(super) fn check_selection(&mut self, g: &mut Group, over: bool) -> bool {
        let now = self.now.mono;
        let Some(f) = &g.failover else { return true };
        let since = f.since;
        let all = g.replicas().filter(|n| n.is_reachable()).all(|n| n.poll.is_fresh(since));
        let draining = g.primary().is_gone() && g.replicas().any(|n| n.is_reachable() && n.info.link_up);
        if !over && !(all && (!draining || now.since(since) >= timing::REPLICA_DRAIN)) {
            return false;
        }
        let group = self.classic_group(g, since);
        let has_waited = g.outage.idle_since.is_some_and(|at| now.since(at) >= RESUME_WAIT);
        match group.choose(g.cause_of(f.kind)) {
            Choice::Promote { node, why, .. } => {
                let ix = g.replicas().nth(node).map(|n| n.ix).expect("the group lists the replicas");
                self.promote(g, ix, why, false);
            }
            Choice::Wait(_) => return false,
            Choice::Refuse(obstacle) => {
                if group.primary_may_resume(has_waited && g.pick_policy() != PickPolicy::Majority) {
                    let slaveof = g.settings.command("SLAVEOF").to_owned();
                    self.send(&mut g.primary_mut().cmd, &[&*slaveof, "NO", "ONE"], Awaiting::Ignored);
                }
                self.fail(g, Abort::NoCandidate(obstacle));
            }
        }
        true
    }

    /// Stops counting a restarted primary as down once no replica would replace it.
    pub(crate) fn check_returned_primary(&mut self, g: &mut Group) {
        if g.failover.is_none()
            && g.nodes.values().any(DataNode::is_redis)
            && self.classic_group(g, g.primary().run_since).primary_has_recovered()
        {
            g.primary_mut().detector.set_evidence(None);
            self.update_node_state(g, g.primary);
        }
    }

    /// Collects the facts of a choice. An `INFO` is fresh if it was requested at `since` or later.
    fn classic_group<'a>(&self, g: &'a Group, since: Mono) -> ClassicGroup<'a> {
        let (now, primary, down_after) = (self.now.mono, g.primary(), g.settings.down_after);
        let failed_at = primary.detector.down_since();
        let node = |n: &'a DataNode| ClassicNode {
            run_id: n.run_id,
            role: n
                .info
                .role
                .map(|role| if role == Role::Primary { NodeRole::Primary } else { NodeRole::Replica }),
            priority: n.info.priority,
            link_up: n.info.link_up,
            link_down_secs: n.info.link_down_secs,
            log_ids: [n.info.log_id, n.info.previous_log_id],
            offset: n.info.offset(),
            loaded_offset: n.info.loaded_offset,
            is_loading: n.info.loading,
            has_keys: n.info.has_keys,
            is_tanist: n.is_tanist(),
            status: n.status_of_run(),
            is_reachable: n.is_reachable(),
            is_fresh: n.poll.is_fresh(since),
            is_ours: takes_part(g, n, self.me),
            was_linked: n.linked_run == n.run_id,
            has_come_back: n.cmd.up_since().zip(failed_at).is_some_and(|(up, failed)| up > failed),
        };
        let down_for = failed_at.map_or(Duration::ZERO, |at| now.since(at));
        let primary = FailedPrimary {
            node: node(primary),
            down_for,
            has_just_failed: down_for.max(now.since(primary.detector.last_ok())) < down_after,
            has_returned: primary.has_returned(),
            is_idle: primary.is_idle(),
        };
        ClassicGroup { primary, replicas: g.replicas().map(node).collect(), history: &g.history, down_after }
    }

    /// Sends the transaction that makes a node follow `primary`, or promotes it if that is `None`. It also
    /// rewrites the node's configuration and disconnects its clients, so that they look up the primary again.
    /// `what` is the meaning of the reply to `EXEC`.
    pub(crate) fn send_transaction(
        &mut self,
        g: &mut Group,
        ix: NodeIx,
        primary: Option<&Addr>,
        what: Awaiting,
    ) -> bool {
        let [multi, exec, slaveof, config, client] =
            ["MULTI", "EXEC", "SLAVEOF", "CONFIG", "CLIENT"].map(|c| g.settings.command(c));
        let (host, port) = match primary {
            Some(addr) => (addr.shown(self.globals.announce_hostnames), addr.port().to_string()),
            None => ("NO".to_owned(), "ONE".to_owned()),
        };
        let Some(n) = g.nodes.get_mut(&ix) else { return false };
        let queued: [&[&str]; 5] = [
            &[multi],
            &[slaveof, &host, &port],
            &[config, "REWRITE"],
            &[client, "KILL", "TYPE", "normal"],
            &[client, "KILL", "TYPE", "pubsub"],
        ];
        queued.iter().all(|args| self.send(&mut n.cmd, args, Awaiting::Ignored))
            && self.send(&mut n.cmd, &[exec], what)
    }
}
