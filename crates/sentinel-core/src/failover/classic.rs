//! Redis and Valkey nodes: chooses a replica by its `INFO`, and changes roles by a transaction.
//!
//! The offsets are read after the primary went down and, if its process is gone, after each replica has
//! noticed that: only then has a replica processed everything that it received.

use super::returning::Failed;
use super::{Abort, Kind, Phase};
use crate::group::{DataNode, Group, NodeIx, Role};
use crate::links::{Addr, Awaiting};
use crate::monitor::takes_part;
use crate::{Sentinel, timing};
use std::cmp::Reverse;
use std::time::Duration;
use tanist_types::{Mono, RunId};

impl Sentinel {
    /// Chooses the target of a switchover by the last `INFO` of the replicas, and pauses writes for it.
    pub(super) fn begin_classic_switchover(&mut self, g: &mut Group) {
        let is_for_disk = g.failover.as_ref().is_some_and(|f| f.kind == Kind::DiskFailure);
        if is_for_disk && !g.has_failed_disk() {
            return self.abort_failover(g, Abort::PrimaryIsBack);
        }
        let target = self.planned_target(g).filter(|target| !is_for_disk || g.can_write_at(*target));
        if self.set_target(g, target) {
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
        let choice = choose(g, self.me, since, now);
        if choice.is_none() && Failed::of(g, now).may_resume(since, now) {
            let slaveof = g.settings.command("SLAVEOF").to_owned();
            self.send(&mut g.primary_mut().cmd, &[&*slaveof, "NO", "ONE"], Awaiting::Ignored);
        }
        if self.set_target(g, choice) {
            self.next_step(g);
        }
        true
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

/// Returns Redis' choice: a reachable replica whose priority is not 0 and whose link to the primary was not
/// down for too long; by priority, then most data, then lowest id. For `ACCEPT-LOSS`, the data comes first.
fn choose(g: &Group, me: RunId, since: Mono, now: Mono) -> Option<NodeIx> {
    let primary = Failed::of(g, now);
    let limit = g.settings.down_after * 10 + primary.down_for + Duration::from_secs(1);
    let forced = g.failover.as_ref().is_some_and(|f| matches!(f.kind, Kind::Forced | Kind::AcceptLoss));
    let accepts_loss = g.failover.as_ref().is_some_and(|f| f.kind == Kind::AcceptLoss);
    let is_blank = |n: &DataNode| n.status_of_run().is_some_and(|status| status.standing.is_blank());
    // The data of a replica that is loading is not known yet. The sentinels of Redis would still be waiting too.
    if (accepts_loss || !forced && primary.has_just_failed())
        && g.replicas().any(|n| n.is_reachable() && n.info.loading)
    {
        return None;
    }
    g.replicas()
        .filter(|n| n.is_reachable() && n.poll.is_fresh(since) && takes_part(g, n, me))
        .filter(|n| n.info.role == Some(Role::Replica))
        .filter(|n| n.info.priority != 0 || accepts_loss)
        // B7: a Tanist node that has never had the log of the group.
        .filter(|n| forced || n.info.link_up || !is_blank(n) || primary.has_seen_log_of(n))
        .filter(|n| forced || n.info.link_down_secs < 0 || n.info.link_down_secs as u64 <= limit.as_secs())
        .filter(|n| forced || !n.info.awaits_first_copy() && primary.admits(n))
        .min_by_key(|n| {
            (
                n.info.lacks_log() || primary.may_be_unrelated_to(&n.info),
                if accepts_loss { 0 } else { n.info.priority },
                Reverse(if n.info.lacks_log() { 0 } else { n.info.offset() }),
                !n.info.has_keys,
                (n.info.priority == 0, n.info.priority),
                n.run_id,
            )
        })
        .map(|n| n.ix)
}
