//! Moves the other nodes to the new primary after a switch, `parallel-syncs` at a time; the old primary
//! first, because clients may still write to it.

use crate::group::{DataNode, Group, NodeIx, Role};
use crate::links::Awaiting;
use crate::monitor::places::{has_our_leader, is_foreign_member};
use crate::{Level, Sentinel, Subject, timing};
use std::collections::BTreeMap;
use tanist_protocol::{FollowRequest, NodeRole, NodeStatus, Request};
use tanist_resp::Value;
use tanist_types::{Epoch, Mono};

/// Progress of the replicas' move to the new primary.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Repoint {
    started: Mono,
    checked_at: Mono,
    /// The nodes whose move has begun.
    progress: BTreeMap<NodeIx, Reconf>,
}

/// Progress of a replica that is being moved to a new primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reconf {
    /// It is not being moved.
    None,
    /// The command was sent at this time.
    Sent(Mono),
    /// It reports the new primary, but its link is not up yet.
    InProgress,
    /// Its link is up.
    Done,
}

impl Group {
    /// Returns how far a node has been moved to the primary.
    pub(crate) fn reconf(&self, ix: NodeIx) -> Reconf {
        self.repoint.as_ref().and_then(|r| r.progress.get(&ix).copied()).unwrap_or(Reconf::None)
    }

    fn set_reconf(&mut self, ix: NodeIx, reconf: Reconf) {
        if let Some(r) = &mut self.repoint {
            r.progress.insert(ix, reconf);
        }
    }
}

impl Sentinel {
    /// Starts to move the other nodes to the new primary, beginning with the old primary.
    pub(crate) fn begin_repoint(&mut self, g: &mut Group, old: NodeIx) {
        let now = self.now.mono;
        g.repoint = Some(Repoint { started: now, checked_at: now, progress: BTreeMap::new() });
        if g.can_follow_primary(old) {
            if g.nodes[&old].is_reachable() {
                self.event(g, Level::Notice, "+convert-to-slave", Subject::Node(old), "");
            }
            self.follow(g, old);
            g.set_reconf(old, Reconf::Sent(now));
        }
        self.repoint_step(g);
    }

    /// Returns when the next check is due.
    pub(crate) fn repoint_due(&self, g: &Group) -> Option<Mono> {
        g.repoint.as_ref().map(|r| r.checked_at + timing::INFO_REPOINT)
    }

    /// Updates the progress of the replicas and moves the next ones. Ends when all reachable ones are done.
    pub(crate) fn repoint_step(&mut self, g: &mut Group) {
        let now = self.now.mono;
        let Some(r) = &mut g.repoint else { return };
        r.checked_at = now;
        let over = now.since(r.started) >= g.settings.failover_timeout;
        let ours = |n: &&DataNode| !is_foreign_member(g, n, self.me) && !n.is_same_run(g.primary());
        let replicas: Vec<NodeIx> = g.replicas().filter(ours).map(|n| n.ix).collect();
        for ix in &replicas {
            self.update_progress(g, *ix);
        }
        let under_way =
            |n: &DataNode| n.is_reachable() && matches!(g.reconf(n.ix), Reconf::Sent(_) | Reconf::InProgress);
        let mut busy = g.replicas().filter(|n| under_way(n)).count();
        let limit = match over {
            _ if g.primary_is_idle() => 0,
            true => usize::MAX,
            false => g.settings.parallel_syncs.max(1) as usize,
        };
        for ix in &replicas {
            let certain = g.can_follow_primary(*ix);
            // `parallel-syncs` does not apply to the members, for which writes wait, nor to a primary of Redis or Valkey that
            // has returned, because it accepts writes that it will discard.
            let node = &g.nodes[ix];
            let is_urgent =
                if node.is_tanist() { g.commits_by_quorum() } else { node.info.role == Some(Role::Primary) };
            let is_needed = limit > 0 && is_urgent;
            if !certain
                || g.reconf(*ix) != Reconf::None
                || !g.nodes[ix].is_reachable()
                || busy >= limit && !is_needed
            {
                continue;
            }
            g.set_reconf(*ix, Reconf::Sent(now));
            busy += 1;
            self.follow(g, *ix);
            let name = if over { "+slave-reconf-sent-be" } else { "+slave-reconf-sent" };
            self.event(g, Level::Notice, name, Subject::Node(*ix), "");
        }
        let open = |ix: &NodeIx| g.nodes[ix].is_reachable() && g.reconf(*ix) != Reconf::Done;
        let open = replicas.iter().any(open);
        if over || !open {
            g.repoint = None;
            if open {
                self.event(g, Level::Warning, "+failover-end-for-timeout", Subject::Group, "");
            }
            self.event(g, Level::Warning, "+failover-end", Subject::Group, "");
        }
    }

    fn update_progress(&mut self, g: &mut Group, ix: NodeIx) {
        let n = &g.nodes[&ix];
        let follows = n.info.role == Some(Role::Replica) && n.follows(g.primary()) && !n.is_idle();
        let (next, event) = match g.reconf(ix) {
            Reconf::None if follows && n.info.link_up => return g.set_reconf(ix, Reconf::Done),
            Reconf::Sent(_) if follows => (Reconf::InProgress, "+slave-reconf-inprog"),
            Reconf::InProgress if follows && n.info.link_up => (Reconf::Done, "+slave-reconf-done"),
            Reconf::Sent(at) if self.now.mono.since(at) >= self.timing.slave_reconf_timeout => {
                (Reconf::None, "-slave-reconf-sent-timeout")
            }
            _ => return,
        };
        g.set_reconf(ix, next);
        self.event(g, Level::Notice, event, Subject::Node(ix), "");
        if next == Reconf::InProgress {
            self.update_progress(g, ix);
        }
    }

    /// Makes a node a replica of the primary, unless it may be the primary itself at another address.
    pub(crate) fn follow(&mut self, g: &mut Group, ix: NodeIx) {
        if !g.can_follow_primary(ix) {
            return self.ask_info(g, ix);
        }
        self.locate_primary_for(g, ix);
        let epoch = epoch_of_primary(g);
        let primary = g.primary();
        let addr = primary.addr.clone();
        // Members of quorum commit copy the named node even if they do not recognise it (rule R8).
        let named = primary.report.as_ref().map(|r| &r.status);
        let named = named.filter(|status| !g.commits_by_quorum() || has_our_leader(g, status, self.me));
        let node = named.map(|status| status.node_id);
        let group = self.names_for_nodes(g).remove(&ix).unwrap_or_default();
        let is_mixed = !g.is_tanist();
        let led = primary.status_of_run().map_or(epoch, |status| status.accepted.min(epoch));
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        // The primary would refuse its epoch, and no election repairs that here. `SLAVEOF` takes its promotion back.
        let is_ahead = |status: &NodeStatus| status.role == NodeRole::Primary && status.promised.epoch > led;
        if !n.is_tanist() || is_mixed && !n.has_expired() && n.status_of_run().is_some_and(is_ahead) {
            self.send_transaction(g, ix, Some(&addr), Awaiting::Follow);
            return;
        }
        let request =
            FollowRequest { group, epoch, primary: addr.announced(self.globals.announce_hostnames), node };
        self.request(&mut n.cmd, &Request::Follow(request), Awaiting::Follow);
    }

    /// S-FO13: sends a node the address behind the name of the primary.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn locate_primary_for(&mut self, g: &mut Group, ix: NodeIx) {
        let addr = g.primary().addr.clone();
        let is_current = addr.is_name() && g.primary().is_reachable() && g.primary().foreign.is_none();
        // A loopback address leads elsewhere on the host of the node.
        if let Some(ip) = addr.ip().filter(|ip| is_current && !ip.is_loopback())
            && let Some(n) = g.nodes.get_mut(&ix).filter(|n| n.is_tanist())
        {
            self.request(&mut n.cmd, &Request::Locate(addr.host().to_owned(), ip), Awaiting::Ignored);
        }
    }

    /// Handles the reply to the command that makes a node follow the primary.
    pub(crate) fn follow_answered(&mut self, g: &mut Group, ix: NodeIx, value: &Value) {
        if let Some(error) = value.as_error() {
            let error = String::from_utf8_lossy(error);
            let line = format!("The {} rejected its new primary: {error}", self.name(g, Subject::Node(ix)));
            self.log(Level::Verbose, line);
        }
        self.ask_info(g, ix);
    }
}

/// Returns the primary's epoch: the later one of its own report since the last switch, and that of our
/// configuration. They differ if another sentinel or an operator has promoted it again; members that have
/// promised that epoch reject commands with an earlier one.
pub(crate) fn epoch_of_primary(g: &Group) -> Epoch {
    let p = g.primary();
    let reported = p.report_since(p.placement.changed_at).filter(|s| s.role == NodeRole::Primary);
    reported.map_or(Epoch::ZERO, |s| s.accepted).max(Epoch(g.config_epoch.0))
}
