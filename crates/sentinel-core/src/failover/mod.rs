//! Failovers: the steps of a leader from its election to the new primary. [`Sentinel::next_step`] has their order.
//!
//! ```text
//! Tanist nodes:   election → survey →                   fence → promote → switch → repoint
//!   switchover:   election → survey → prepare → pause → fence → promote → switch → repoint
//! classic nodes:  election → classic (selection) →              promote → switch → repoint
//!   switchover:   election →                    pause →         promote → switch → repoint
//! ```
//! Each step has a file of that name, and ends with the next step or with `abort`. `choice` asks the crate
//! `recovery` which node is promoted; `witnesses` is a part of the fence; `handover` and `disk_failure` are reasons for a
//! switchover.
//!
//! Every failover has its own epoch, and at most one node is promoted in an epoch (S-FO1). If anything fails after that,
//! the next attempt opens a new epoch.

mod abort;
mod choice;
mod classic;
mod disk_failure;
mod fence;
mod handover;
mod pause;
mod prepare;
mod promote;
mod record;
mod repoint;
mod state;
mod survey;
mod switch;
mod witnesses;

pub(crate) use abort::Abort;
pub(crate) use disk_failure::DiskFailure;
pub(crate) use record::Detection;
pub(crate) use repoint::{Reconf, Repoint, epoch_of_primary};
pub(crate) use state::{Failover, Kind, Order, OwnVote, Phase};

use crate::group::{Group, NodeIx};
use crate::links::Awaiting;
use crate::{Level, Sentinel, Subject, timing};
use tanist_recovery::Obstacle;

impl Sentinel {
    /// Starts the failover after the election was won.
    pub(crate) fn begin_failover(&mut self, g: &mut Group) {
        if g.failover.as_ref().is_some_and(|f| f.kind == Kind::Crash) && !g.is_odown() {
            return self.abort_failover(g, Abort::PrimaryIsBack);
        }
        self.event(g, Level::Warning, "+failover-state-select-slave", Subject::Group, "");
        self.next_step(g);
    }

    /// Begins the step after the one that has just succeeded.
    fn next_step(&mut self, g: &mut Group) {
        let Some(f) = &g.failover else { return };
        let (is_tanist, is_switchover) = (g.is_tanist(), f.kind.is_switchover());
        match f.phase {
            Phase::Electing { .. } if is_tanist => self.begin_survey(g),
            Phase::Electing { .. } if is_switchover => self.begin_classic_switchover(g),
            Phase::Electing { .. } => self.begin_selection(g),
            Phase::Surveying if is_switchover => self.begin_preparation(g),
            Phase::Surveying => self.begin_fence(g),
            Phase::Preparing { .. } => self.begin_pause(g),
            Phase::Pausing(_) if is_tanist => self.begin_fence(g),
            Phase::Pausing(_) => self.begin_promotion(g, false),
            // These end with a choice, which begins the promotion.
            Phase::Fencing { .. } | Phase::Selecting => {}
            Phase::Promoting => self.complete_failover(g),
        }
    }

    fn set_target(&mut self, g: &mut Group, ix: NodeIx) {
        if g.failover.as_mut().is_some_and(|f| f.target.replace(ix) != Some(ix)) {
            self.event(g, Level::Warning, "+selected-slave", Subject::Node(ix), "");
        }
    }

    /// Makes a replica the target of a switchover. Without a suitable one, aborts it and returns false.
    fn aim_switchover(&mut self, g: &mut Group, target: Option<NodeIx>) -> bool {
        let is_for_disk = g.failover.as_ref().is_some_and(|f| f.kind == Kind::DiskFailure);
        let target = target.filter(|target| !is_for_disk || g.can_write_at(*target));
        match target {
            Some(ix) => self.set_target(g, ix),
            None => self.fail(g, Abort::NoCandidate(Obstacle::NoTarget)),
        }
        target.is_some()
    }

    /// Continues the failover, or the repointing after it, after a report of a node.
    pub(crate) fn failover_observed(&mut self, g: &mut Group, ix: NodeIx) {
        match g.failover.as_ref().map(|f| &f.phase) {
            Some(Phase::Pausing(_)) => self.check_caught_up(g),
            Some(Phase::Surveying) => _ = self.check_survey(g, false),
            Some(Phase::Fencing { .. }) if g.unsaved_primary(self.me).is_some() => {
                self.check_fence(g, false);
            }
            Some(Phase::Fencing { .. }) => self.fence_latecomer(g, ix),
            Some(Phase::Selecting) => _ = self.check_selection(g, false),
            Some(Phase::Promoting) => self.check_promotion(g, ix),
            _ => {}
        }
        if g.repoint.is_some() {
            self.repoint_step(g);
        }
    }

    /// Handles a deadline of the failover.
    pub(crate) fn failover_due(&mut self, g: &mut Group) {
        let now = self.now.mono;
        let Some(f) = &mut g.failover else { return };
        f.check_at = f.check_at.map(|_| now + timing::RECHECK_INTERVAL);
        let over = now >= f.until;
        match &f.phase {
            Phase::Electing { .. } if over => self.election_timed_out(g),
            Phase::Electing { .. } => {}
            Phase::Surveying => self.repeat_survey(g, over),
            Phase::Selecting => self.repeat_selection(g, over),
            Phase::Preparing { .. } if over => {
                self.cancel_switchover(g, Abort::NodeFailed, "the nodes did not save the new epoch in time");
            }
            Phase::Preparing { .. } => self.ask_to_prepare(g),
            Phase::Pausing(_) if over => {
                self.cancel_switchover(g, Abort::NodeFailed, "the replica did not catch up in time");
            }
            Phase::Pausing(_) => self.ask_offsets(g),
            Phase::Fencing { .. } => {
                self.fence_again(g);
                self.check_fence(g, over);
            }
            Phase::Promoting if over => self.fail(g, Abort::NodeFailed),
            Phase::Promoting => f.target.into_iter().for_each(|target| self.ask_info(g, target)),
        }
    }

    /// Handles the loss of a link whose node still had to reply.
    pub(crate) fn failover_link_lost(&mut self, g: &mut Group, ix: NodeIx, unanswered: &[Awaiting]) {
        let Some(f) = &mut g.failover else { return };
        let epoch = f.epoch;
        if let Phase::Fencing { answers, .. } = &mut f.phase
            && answers.get(&ix) == Some(&None)
        {
            answers.remove(&ix);
            return self.check_fence(g, false);
        }
        if unanswered.contains(&Awaiting::Prepare(epoch)) {
            return self.prepare_failed(g, ix);
        }
        let promised = unanswered.contains(&Awaiting::Promote(epoch));
        if promised && f.phase == Phase::Promoting {
            // It may have been promoted or not: only a new epoch is safe.
            self.fail(g, Abort::NodeFailed);
        }
    }

    /// Handles a node that went down during the failover.
    pub(crate) fn failover_node_down(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(f) = &g.failover else { return };
        let (is_primary, is_target) = (ix == g.primary, f.target == Some(ix));
        match &f.phase {
            Phase::Surveying => _ = self.check_survey(g, false),
            // A switchover needs both the primary and the target.
            Phase::Preparing { .. } | Phase::Pausing(_) if is_primary || is_target => {
                self.fail(g, Abort::NodeFailed);
            }
            Phase::Fencing { .. } if is_primary && f.kind.is_switchover() => {
                self.fail(g, Abort::NodeFailed);
            }
            Phase::Preparing { .. } => self.prepare_failed(g, ix),
            Phase::Fencing { .. } => self.check_fence(g, false),
            _ => {}
        }
    }
}
