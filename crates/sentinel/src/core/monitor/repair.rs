//! Repairs outside of failovers: reconfigures nodes that follow the wrong primary or wrongly act as one, and
//! opens a new epoch for members that have promised a later epoch than their primary's.
//!
//! A sentinel that was disconnected may itself be wrong, so a repair is delayed: briefly if a majority of the
//! sentinels has recently announced the same configuration, else for longer than hellos need to arrive.

use super::claims::{Claim, claim_of};
use super::foreign::is_foreign_primary;
use super::is_foreign_member;
use crate::core::group::{DataNode, Group, NodeIx, Role};
use crate::core::{Level, Sentinel, Subject, timing};
use std::time::Duration;
use tanist_protocol::NodeStatus;

/// What is wrong with a node that should be a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Misplaced {
    /// It is a primary.
    Primary,
    /// It follows another node.
    WrongPrimary,
    /// It is idle, or does not recognise its primary: it waits for an assignment.
    Idle,
}

fn misplaced(g: &Group, n: &DataNode) -> Option<Misplaced> {
    let role = n.info.role?;
    if n.info.tanist_role.as_deref() == Some("idle")
        || n.status_of_run().is_some_and(|s| s.has_foreign_primary)
    {
        return Some(Misplaced::Idle);
    }
    if role == Role::Primary {
        return Some(Misplaced::Primary);
    }
    let right = n.info.primary.as_ref().is_some_and(|a| g.primary().is_at(a));
    (!right).then_some(Misplaced::WrongPrimary)
}

impl Sentinel {
    /// Reconfigures a node if it has been wrong for long enough.
    pub(crate) fn maintain(&mut self, g: &mut Group, ix: NodeIx) {
        let now = self.now.mono;
        if ix == g.primary || g.failover.is_some() || g.repoint.is_some() || self.in_tilt() {
            return;
        }
        let Some(n) = g.nodes.get(&ix) else { return };
        let Some(what) = misplaced(g, n) else { return };
        let wait = self.repair_delay(g, n, what);
        let settled = now.since(n.changed_at) >= wait && now.since(n.role_since) >= wait;
        let again = n.fixed_at.is_none_or(|at| now.since(at) >= timing::HELLO_FRESH);
        // The sentinel that has our vote may have just promoted this node.
        let vote_requested = g.vote_asked_at.is_some_and(|at| now.since(at) < timing::REPAIR_DELAY);
        if vote_requested || !g.primary_is_up(now) || !n.is_reachable() || !settled || !again {
            return;
        }
        if !g.can_follow_primary(ix) {
            return;
        }
        if what == Misplaced::Primary && is_foreign_primary(g, n) {
            return self.report_foreign_primary(g, ix);
        }
        if n.confirmed_node.is_some() && n.is_tanist() && n.status_of_run().is_none() {
            // Its status shows whether it is the node that we knew; its reply calls this function again.
            return self.ask_status(g, ix);
        }
        if is_foreign_member(g, n, self.me) {
            return self.report_foreign_member(g, ix);
        }
        if claim_of(g, n).is_some_and(|claim| claim != Claim::Settled) {
            return;
        }
        if let Some(n) = g.nodes.get_mut(&ix) {
            n.fixed_at = Some(now);
        }
        let name = if what == Misplaced::Primary { "+convert-to-slave" } else { "+fix-slave-config" };
        self.event(g, Level::Notice, name, Subject::Node(ix), "");
        self.follow(g, ix);
    }

    fn repair_delay(&self, g: &Group, n: &DataNode, what: Misplaced) -> Duration {
        let confirmed = g.is_confirmed(self.now.mono);
        let leader = g.vote.leader == Some(self.me) && g.vote.epoch.0 == g.config_epoch.0;
        match what {
            // It waits for an assignment, and rejects one of an outdated epoch itself.
            Misplaced::Idle if leader => Duration::ZERO,
            // Another sentinel may be running a failover that we have not received a hello of yet.
            Misplaced::Primary if n.promoted_while_up => timing::REPAIR_DELAY,
            Misplaced::Idle | Misplaced::Primary if confirmed => timing::REPAIR_DELAY_CONFIRMED,
            Misplaced::Idle | Misplaced::Primary => timing::REPAIR_DELAY,
            // The leader may be moving the replicas one by one; other sentinels must not interfere.
            Misplaced::WrongPrimary if confirmed && leader => timing::REPAIR_DELAY_CONFIRMED,
            Misplaced::WrongPrimary => g.settings.failover_timeout.max(timing::REPAIR_DELAY),
        }
    }

    /// Returns whether a node needs a repair. `INFO` is sent to it more often then.
    pub(crate) fn is_misplaced(&self, g: &Group, n: &DataNode) -> bool {
        n.ix != g.primary && misplaced(g, n).is_some()
    }

    /// Returns whether a node has been stranded for too long: a member has promised a later epoch than its primary's and
    /// cannot follow any more, or the primary has lost a majority that this sentinel can reach. A node with a restored
    /// backup needs an election at once.
    pub(crate) fn needs_new_epoch(&self, g: &Group) -> bool {
        let now = self.now.mono;
        let is_stranded =
            |n: &DataNode| n.stranded_since.is_some_and(|at| now.since(at) >= timing::EPOCH_AHEAD_LIMIT);
        let is_restored = |n: &DataNode| {
            claim_of(g, n) == Some(Claim::Valid)
                && n.may_respond()
                && g.is_tanist()
                && !is_foreign_member(g, n, self.me)
        };
        g.nodes.values().any(|n| is_stranded(n) || is_restored(n))
    }

    /// Updates the state that depends on the whole group. Called after every step. Returns whether an
    /// election was planned.
    pub(crate) fn after_step(&mut self, g: &mut Group) -> bool {
        self.update_majority_seen(g);
        g.update_node_majority(self.now.mono);
        if !self.in_tilt() {
            self.check_majority(g);
        }
        self.check_claims(g);
        self.update_stranded(g);
        // Another leader has completed an epoch after our fence. If it promoted the same primary, no switch shows that.
        if g.failover.is_none() && g.config_epoch.0 >= g.vote.epoch.0 {
            g.unfinished = false;
        }
        let reason = g.is_odown()
            || g.unfinished
            || self.needs_new_epoch(g)
            || g.is_handover_due(self.now.mono)
            || self.is_disk_switchover_due(g);
        let free = g.failover.is_none() && g.repoint.is_none() && g.election_at.is_none() && !self.in_tilt();
        if reason && free {
            self.plan_election(g);
        }
        reason && free
    }

    fn update_stranded(&self, g: &mut Group) {
        let now = self.now.mono;
        // A report from before the last change of role is outdated.
        fn fresh(n: &DataNode) -> Option<&NodeStatus> {
            n.report.as_ref().filter(|r| r.at > n.changed_at).map(|r| &r.status)
        }
        let Some(ours) = fresh(g.primary()).map(|s| s.accepted) else { return };
        let quiet = g.failover.is_none() && !g.primary().detector.down();
        let is_isolated = fresh(g.primary()).is_some_and(|s| s.is_isolated) && g.can_do_without_primary();
        let primary = g.primary;
        let foreign: Vec<NodeIx> =
            g.nodes.values().filter(|n| is_foreign_member(g, n, self.me)).map(|n| n.ix).collect();
        for n in g.nodes.values_mut() {
            let promised = fresh(n).map(|s| s.promised.epoch);
            let is_ours = !foreign.contains(&n.ix);
            let bound = quiet
                && if n.ix == primary { is_isolated } else { is_ours && promised.is_some_and(|p| p > ours) };
            n.stranded_since = if bound { n.stranded_since.or(Some(now)) } else { None };
        }
    }
}
