//! Failovers: the steps of a leader from its election to the new primary.
//!
//! ```text
//! Tanist nodes:   Electing → Polling → Fencing → Promoting → (switch) → repointing
//!   planned:      Electing → Polling → Preparing → Pausing → Fencing → Promoting → ...
//! classic nodes:  Electing → Selecting → Promoting → (switch) → repointing
//!   planned:      Electing → Pausing → Promoting → ...
//! ```
//! Every failover has its own epoch, and at most one node is promoted in an epoch (rule G3 of the
//! quorum-commit protocol). If anything fails after that, the next attempt opens a new epoch.

mod classic;
mod compare;
mod disk_failure;
mod fence;
mod handover;
mod pick;
mod planned;
mod prepare;
mod promote;
mod repoint;
mod survey;
mod switch;

pub(crate) use disk_failure::DiskFailure;
pub use pick::pick_by_majority;
pub(crate) use repoint::{Reconf, Repoint, epoch_accepted, epoch_of_primary};

use crate::core::group::{Group, NodeIx};
use crate::core::links::Awaiting;
use crate::core::monitor::Evidence;
use crate::core::{Level, PersistId, Sentinel, Subject, timing};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tanist_protocol::NodeStatus;
use tanist_types::{Epoch, Mono};

/// Reason for a failover.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// The primary is objectively down.
    Crash,
    /// An operator requested it: the target first receives everything that the primary has.
    Planned,
    /// The same, but the primary requested it.
    Handover,
    /// The same, but the disk of the primary has failed.
    DiskFailure,
    /// An operator requested it without waiting for the primary.
    Forced,
    /// An operator requested it, and accepts the loss of data that only missing or restarted nodes had.
    AcceptLoss,
    /// A member has promised a later epoch than its primary's: a new epoch reunites them.
    Repair,
}

impl Kind {
    /// Returns whether the primary pauses writes until the target has everything.
    fn is_switchover(self) -> bool {
        matches!(self, Kind::Planned | Kind::Handover | Kind::DiskFailure)
    }

    /// Returns whether its reason may still hold after a failed attempt, although the primary is up.
    pub(crate) fn is_repeated(self) -> bool {
        matches!(self, Kind::Repair | Kind::Handover | Kind::DiskFailure)
    }

    /// Returns whether an operator requested it.
    pub(crate) fn is_ordered(self) -> bool {
        matches!(self, Kind::Planned | Kind::Forced | Kind::AcceptLoss)
    }
}

/// A running election.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Electing {
    /// Our own vote counts once this version of the configuration file is durable.
    pub(crate) after: PersistId,
    pub(crate) durable: bool,
    pub(crate) until: Mono,
    /// Whether no other sentinel uses this epoch, so that an operator's request needs no majority.
    pub(crate) alone: bool,
}

/// Progress of the pause of a primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Pause {
    /// Requested.
    Asked,
    /// The primary has accepted no writes since `since`; the target must reach the offset `goal`, once known.
    Holding { since: Mono, goal: Option<u64> },
}

/// The step of a failover.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Phase {
    /// Waits for votes.
    Electing(Electing),
    /// Tanist, planned: waits until nodes have saved what the fence and the promotion need. `open`: nodes
    /// without a reply; `ready`: number of nodes that are done.
    Preparing { open: BTreeSet<NodeIx>, ready: usize },
    /// Planned: waits until the target has everything that the primary has.
    Pausing(Pause),
    /// Tanist: requests the status of all nodes, which changes nothing.
    Polling,
    /// Tanist: collects promises and final positions. `None`: no reply yet.
    Fencing { answers: BTreeMap<NodeIx, Option<NodeStatus>> },
    /// Classic: waits for fresh `INFO` of the replicas.
    Selecting,
    /// Waits for the chosen node to become the primary.
    Promoting,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Failover {
    pub(crate) epoch: Epoch,
    pub(crate) kind: Kind,
    pub(crate) phase: Phase,
    /// When the phase began.
    pub(crate) since: Mono,
    /// Timeout of the phase.
    until: Mono,
    /// When the phase is checked again.
    check_at: Option<Mono>,
    /// The only node that may be promoted in this epoch.
    pub(crate) target: Option<NodeIx>,
    /// The replica that the operator has named for a planned switchover.
    pub(crate) requested: Option<NodeIx>,
    /// Nodes that did not reply to the status request; later steps do not wait for them.
    silent: Vec<NodeIx>,
    /// Nodes that have granted the primary a lease, and when it ends: only then they promise anything.
    leased: BTreeMap<NodeIx, Mono>,
    /// Whether `PREPARE` was sent.
    prepared: bool,
    /// Whether the primary was asked to pause writes.
    paused: bool,
    /// The completed steps and their duration.
    pub(super) steps: Vec<(&'static str, Duration)>,
}

impl Failover {
    /// Creates a failover that starts with `phase`.
    pub(crate) fn new(epoch: Epoch, kind: Kind, phase: Phase, now: Mono) -> Failover {
        let until = match &phase {
            Phase::Electing(e) => e.until,
            _ => now,
        };
        Failover {
            epoch,
            kind,
            phase,
            since: now,
            until,
            check_at: None,
            target: None,
            requested: None,
            silent: Vec::new(),
            leased: BTreeMap::new(),
            prepared: false,
            paused: false,
            steps: Vec::new(),
        }
    }

    /// Continues with another election, which has its own time limit.
    pub(crate) fn elect_again(&mut self, epoch: Epoch, electing: Electing) {
        (self.epoch, self.until) = (epoch, electing.until);
        self.phase = Phase::Electing(electing);
    }

    /// Returns the epoch of the running election.
    pub(crate) fn asks_votes(&self) -> Option<Epoch> {
        match &self.phase {
            Phase::Electing(_) => Some(self.epoch),
            _ => None,
        }
    }

    /// Returns when [`Sentinel::failover_due`] is due.
    pub(crate) fn deadline(&self) -> Option<Mono> {
        Some(self.check_at.map_or(self.until, |at| at.min(self.until)))
    }

    fn enter(&mut self, phase: Phase, now: Mono, limit: Duration, check_every: Option<Duration>) {
        self.end_step(now);
        self.phase = phase;
        self.since = now;
        self.until = now + limit;
        self.check_at = check_every.map(|d| now + d);
    }

    /// Records how long the phase took. A repeated one counts once.
    fn end_step(&mut self, now: Mono) {
        let (step, time) = (self.phase.step(), now.since(self.since));
        match self.steps.iter_mut().find(|(name, _)| *name == step) {
            Some((_, sum)) => *sum += time,
            None => self.steps.push((step, time)),
        }
    }

    /// Returns Redis Sentinel's name of the phase.
    pub(crate) fn word(&self) -> &'static str {
        match &self.phase {
            Phase::Electing(_) | Phase::Pausing(_) => "wait_start",
            Phase::Polling | Phase::Preparing { .. } | Phase::Fencing { .. } | Phase::Selecting => {
                "select_slave"
            }
            Phase::Promoting => "wait_promotion",
        }
    }
}

impl Sentinel {
    /// Starts the failover after the election was won.
    pub(crate) fn begin_failover(&mut self, g: &mut Group) {
        let Some(kind) = g.failover.as_ref().map(|f| f.kind) else { return };
        if kind == Kind::Crash && !g.is_odown() {
            return self.abort_failover(g, "-failover-abort-primary-is-back");
        }
        self.event(g, Level::Warning, "+failover-state-select-slave", Subject::Group, "");
        match kind {
            _ if g.is_tanist() => self.begin_poll(g),
            Kind::Planned | Kind::Handover => {
                let target = self.planned_target(g);
                self.begin_pause(g, target);
            }
            Kind::DiskFailure if !g.has_failed_disk() => {
                self.abort_failover(g, "-failover-abort-primary-is-back");
            }
            Kind::DiskFailure => {
                let target = self.planned_target(g).filter(|target| g.can_write_at(*target));
                self.begin_pause(g, target);
            }
            _ => self.begin_selection(g),
        }
    }

    /// Continues the failover, or the repointing after it, after a report of a node.
    pub(crate) fn failover_observed(&mut self, g: &mut Group, ix: NodeIx) {
        match g.failover.as_ref().map(|f| &f.phase) {
            Some(Phase::Pausing(_)) => self.check_caught_up(g),
            Some(Phase::Polling) => self.check_poll(g),
            Some(Phase::Fencing { .. }) if g.end_of_unsaved_primary(self.me).is_some() => {
                self.check_fence(g, false);
            }
            Some(Phase::Selecting) => self.check_selection(g),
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
        f.check_at = f.check_at.map(|_| now + timing::POLL_INTERVAL);
        let over = now >= f.until;
        match &f.phase {
            Phase::Electing(_) if over => self.election_timed_out(g),
            Phase::Electing(_) => {}
            Phase::Pausing(_) if over => self.pause_timed_out(g),
            Phase::Pausing(_) => self.poll_pause(g),
            Phase::Polling => self.poll_again(g, over),
            Phase::Preparing { .. } if over => self.prepare_timed_out(g),
            Phase::Preparing { .. } => self.ask_to_prepare(g),
            Phase::Fencing { .. } => {
                self.fence_again(g);
                self.check_fence(g, over);
            }
            Phase::Selecting => self.select_again(g, over),
            Phase::Promoting if over => self.promotion_timed_out(g),
            Phase::Promoting => self.poll_promotion(g),
        }
    }

    /// Handles the loss of a link whose node still had to reply.
    pub(crate) fn failover_link_lost(&mut self, g: &mut Group, ix: NodeIx, unanswered: &[Awaiting]) {
        let Some(f) = &mut g.failover else { return };
        let epoch = f.epoch;
        if let Phase::Fencing { answers } = &mut f.phase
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
            self.fail(g, "-failover-abort-slave-timeout", false);
        }
    }

    /// Handles a node that went down during the failover.
    pub(crate) fn failover_node_down(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(f) = &g.failover else { return };
        let (is_primary, is_target) = (ix == g.primary, f.target == Some(ix));
        match &f.phase {
            Phase::Polling => self.check_poll(g),
            // A switchover needs both the primary and the target.
            Phase::Preparing { .. } | Phase::Pausing(_) if is_primary || is_target => {
                self.fail(g, "-failover-abort-slave-timeout", false);
            }
            Phase::Fencing { .. } if is_primary && f.kind.is_switchover() => {
                self.fail(g, "-failover-abort-slave-timeout", false);
            }
            Phase::Preparing { .. } => self.prepare_failed(g, ix),
            Phase::Fencing { .. } => self.check_fence(g, false),
            _ => {}
        }
    }

    /// Aborts a failover, and resumes writes.
    pub(crate) fn abort_failover(&mut self, g: &mut Group, event: &str) {
        let Some(f) = g.failover.take() else { return };
        self.record_failover(g, &f, None);
        if f.kind == Kind::Handover && f.prepared {
            // Each attempt may hold writes.
            g.handover_not_before = self.now.mono + g.settings.failover_timeout;
        }
        if let Some(failure) = g.outage.disk_failure.as_mut().filter(|_| f.prepared || f.paused) {
            failure.back_off(self.now.mono);
        }
        if f.prepared {
            self.undo_preparation(g);
        } else if f.paused {
            self.end_pause(g);
        }
        self.event(g, Level::Warning, event, Subject::Group, "");
    }

    /// Aborts a failover, and schedules the next attempt if its reason persists. `no_candidate`: no node
    /// could be promoted.
    fn fail(&mut self, g: &mut Group, event: &str, no_candidate: bool) {
        let kind = g.failover.as_ref().map(|f| f.kind);
        self.abort_failover(g, event);
        let persists = g.is_odown() || kind.is_some_and(Kind::is_repeated) || g.outage.unfinished;
        if !persists {
            return;
        }
        if no_candidate {
            g.candidacy.failed_attempts = g.candidacy.failed_attempts.saturating_add(1);
            let wait = g.candidacy.back_off();
            self.retry_election(g, wait, wait * 2);
            self.schedule_last_resort(g);
        } else {
            self.retry_election(g, timing::RANK_STEP / 2, timing::RANK_STEP * 2);
        }
    }

    /// Schedules an attempt for the time from which a node without a vote may be promoted.
    fn schedule_last_resort(&mut self, g: &mut Group) {
        let Some(at) = g.last_resort() else { return };
        if at > self.now.mono && at < g.candidacy.not_before {
            let wait = at.since(self.now.mono);
            self.retry_election(g, wait, wait + timing::RANK_STEP * 2);
        }
    }

    /// Returns whether the primary's process is gone, so that its replicas receive nothing more from it.
    fn primary_is_gone(g: &Group) -> bool {
        g.primary().detector.evidence() == Some(Evidence::Refused)
    }
}
