//! Repairs outside of failovers: reconfigures nodes that follow the wrong primary or wrongly act as one, and
//! opens a new epoch for members that have promised a later epoch than their primary's.
//!
//! A sentinel that was disconnected may itself be wrong, so a repair is delayed: briefly if a majority of the
//! sentinels has recently announced the same configuration, else for longer than hellos need to arrive.

use super::discovery::LeftReplicas;
use super::is_left_out;
use super::places::{is_foreign_member, is_foreign_primary};
use super::restores::{Restore, restore_of};
use crate::group::{DataNode, Group, NodeIx, Role};
use crate::removals::Membership;
use crate::{Level, Sentinel, Subject, timing};
use std::time::Duration;
use tanist_protocol::NodeStatus;
use tanist_types::Mono;

/// The recent history of a node's place in the group. Repairs wait until it has lasted.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Placement {
    pub(crate) role_since: Mono,
    /// Whether it became primary while it was up, so that another sentinel or an operator promoted it.
    pub(crate) promoted_while_up: bool,
    /// When its role or its primary last changed.
    pub(crate) changed_at: Mono,
    /// Since when it has promised a later epoch than its primary's.
    stranded_since: Option<Mono>,
    /// When it was last reconfigured by a repair.
    fixed_at: Option<Mono>,
    /// The replication id that it has received from a server outside of the group.
    pub(crate) outside_log: Option<tanist_types::ReplId>,
    /// When it was last logged as a node of another group.
    pub(super) foreign_logged: Option<Mono>,
    pub(super) left_replicas: LeftReplicas,
    /// The address under which a primary has last listed it.
    pub(super) listed_at: Option<crate::links::Addr>,
    /// Its address before it replaced its listener, or restarted elsewhere.
    pub(crate) moved_from: Option<crate::links::Addr>,
}

impl Placement {
    pub(crate) fn new(now: Mono) -> Placement {
        Placement { role_since: now, changed_at: now, ..Placement::default() }
    }

    /// Records that the node has another role.
    pub(crate) fn role_changed(&mut self, now: Mono, promoted_while_up: bool) {
        (self.role_since, self.changed_at, self.promoted_while_up) = (now, now, promoted_while_up);
    }

    /// Records that the group has another primary.
    pub(crate) fn switched(&mut self, now: Mono) {
        (self.changed_at, self.fixed_at, self.stranded_since) = (now, None, None);
    }
}

/// What is wrong with a node that should be a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Misplaced {
    /// It is a primary.
    Primary,
    /// It follows another node.
    WrongPrimary,
    /// It is idle, does not recognise its primary, or has an expired restore: it waits for an assignment.
    Idle,
}

fn misplaced(g: &Group, n: &DataNode) -> Option<Misplaced> {
    let role = n.info.role?;
    if n.is_idle() || n.rejects_primary() || n.has_expired() {
        return Some(Misplaced::Idle);
    }
    if role == Role::Primary {
        return Some(Misplaced::Primary);
    }
    (!n.follows(g.primary())).then_some(Misplaced::WrongPrimary)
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
        if !matches!(
            (g.membership(), what),
            (Membership::Member, _) | (Membership::Leaving, Misplaced::Primary)
        ) {
            return;
        }
        let wait = self.repair_delay(g, n, what);
        let settled = now.since(n.placement.changed_at) >= wait && now.since(n.placement.role_since) >= wait;
        let again = n.placement.fixed_at.is_none_or(|at| now.since(at) >= timing::HELLO_FRESH);
        // The sentinel that has our vote may have just promoted this node.
        let vote_requested = g.ballot.was_asked(now, timing::REPAIR_DELAY);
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
        if restore_of(g, n).is_some_and(|restore| restore != Restore::Settled) {
            return;
        }
        if let Some(n) = g.nodes.get_mut(&ix) {
            n.placement.fixed_at = Some(now);
        }
        let name = if what == Misplaced::Primary { "+convert-to-slave" } else { "+fix-slave-config" };
        self.event(g, Level::Notice, name, Subject::Node(ix), "");
        self.follow(g, ix);
    }

    fn repair_delay(&self, g: &Group, n: &DataNode, what: Misplaced) -> Duration {
        let confirmed = g.is_confirmed(self.now.mono);
        let leader = g.ballot.vote.leader == Some(self.me) && g.ballot.vote.epoch.0 == g.config_epoch.0;
        let is_chained = g.replicas().any(|other| n.follows(other));
        match what {
            // It waits for an assignment, and rejects one of an outdated epoch itself.
            Misplaced::Idle if leader => Duration::ZERO,
            // Another sentinel may be running a failover that we have not received a hello of yet.
            Misplaced::Primary if n.placement.promoted_while_up => timing::REPAIR_DELAY,
            Misplaced::Idle | Misplaced::Primary if confirmed => timing::REPAIR_DELAY_CONFIRMED,
            Misplaced::Idle | Misplaced::Primary => timing::REPAIR_DELAY,
            // With quorum commit the leader moves all members at once, and one that it has missed does not count meanwhile.
            Misplaced::WrongPrimary if confirmed && g.commits_by_quorum() && is_chained => {
                timing::REPAIR_DELAY_CONFIRMED
            }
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
    /// cannot follow any more, or the primary has lost a majority that this sentinel can reach. The same holds for our
    /// witness. A node with a restored backup needs an election at once, and so does a primary that has moved.
    pub(crate) fn needs_new_epoch(&self, g: &Group) -> bool {
        let now = self.now.mono;
        let has_lasted =
            |since: Option<Mono>| since.is_some_and(|at| now.since(at) >= timing::EPOCH_AHEAD_LIMIT);
        let has_restore = |n: &DataNode| {
            restore_of(g, n) == Some(Restore::Valid)
                && n.may_respond()
                && g.is_tanist()
                && !is_foreign_member(g, n, self.me)
        };
        g.nodes.values().any(|n| has_lasted(n.placement.stranded_since) || has_restore(n))
            || has_lasted(g.outage.witness_ahead_since) && g.primary_is_up(now)
            || g.has_unannounced_move() && g.primary_is_up(now)
    }

    /// Records since when each node has been stranded, for [`Sentinel::needs_new_epoch`].
    pub(crate) fn update_stranded(&self, g: &mut Group) {
        let now = self.now.mono;
        // A report from before the last change of role is outdated.
        fn fresh(n: &DataNode) -> Option<&NodeStatus> {
            n.report.as_ref().filter(|r| r.at > n.placement.changed_at).map(|r| &r.status)
        }
        let Some(ours) = fresh(g.primary()).map(|s| s.accepted) else { return };
        let quiet = g.failover.is_none() && !g.primary().detector.down();
        let is_isolated = fresh(g.primary()).is_some_and(|s| s.is_isolated) && self.can_do_without_primary(g);
        let primary = g.primary;
        let foreign: Vec<NodeIx> =
            g.nodes.values().filter(|n| is_left_out(g, n, self.me)).map(|n| n.ix).collect();
        for n in g.nodes.values_mut() {
            let promised = fresh(n).map(|s| s.promised.epoch);
            let is_ours = !foreign.contains(&n.ix);
            let bound = quiet
                && if n.ix == primary { is_isolated } else { is_ours && promised.is_some_and(|p| p > ours) };
            n.placement.stranded_since = if bound { n.placement.stranded_since.or(Some(now)) } else { None };
        }
    }
}
