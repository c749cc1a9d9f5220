//! The state of a running failover: its reason, its step, and what an abort must undo.

use super::witnesses::WitnessRound;
use crate::group::NodeIx;
use crate::{PersistId, timing};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;
use tanist_protocol::NodeStatus;
use tanist_types::{Epoch, Mono};

/// A failover that this sentinel leads, or runs for.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Failover {
    pub(crate) epoch: Epoch,
    pub(crate) kind: Kind,
    pub(crate) phase: Phase,
    /// When the phase began.
    pub(crate) since: Mono,
    /// Timeout of the phase.
    pub(super) until: Mono,
    /// When the phase is checked again.
    pub(super) check_at: Option<Mono>,
    /// The only node that may be promoted in this epoch.
    pub(crate) target: Option<NodeIx>,
    /// Nodes that did not reply to the survey; later steps do not wait for them.
    pub(crate) silent: Vec<NodeIx>,
    pub(super) witnesses: WitnessRound,
    pub(super) undo: Undo,
    /// The completed steps and their duration.
    pub(crate) steps: Vec<(&'static str, Duration)>,
}

/// Reason for a failover.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// The primary is objectively down.
    Crash,
    /// It has failed together with most voters of its shard, according to most owners of slots.
    Orphaned,
    /// An operator requested it: the target first receives everything that the primary has.
    Planned(Order),
    /// The same, but the primary requested it.
    Handover,
    /// A switchover, because the disk of the primary has failed or is slow.
    DiskFailure,
    /// An operator requested it without waiting for the primary.
    Forced,
    /// An operator requested it, and accepts the loss of data that only missing or restarted nodes had.
    AcceptLoss,
    /// A member has promised a later epoch than its primary's: a new epoch reunites them.
    Repair,
}

/// How an operator has requested a switchover.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Order {
    /// As in Redis: it also takes place if the primary cannot pause writes.
    Plain,
    /// It loses no write, or does not take place.
    Coordinated,
    /// The same, with this target.
    To(NodeIx),
}

impl Kind {
    /// Whether an operator has asked for a switchover that rather fails than loses a write.
    pub(crate) fn is_coordinated(self) -> bool {
        matches!(self, Kind::Planned(Order::Coordinated | Order::To(_)))
    }

    /// Returns its name in metrics.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Kind::Crash | Kind::Orphaned => "crash",
            Kind::Planned(_) | Kind::Handover => "planned",
            Kind::DiskFailure => "disk",
            Kind::Forced => "forced",
            Kind::AcceptLoss => "accept-loss",
            Kind::Repair => "repair",
        }
    }

    /// Returns whether the primary pauses writes until the target has everything.
    pub(super) fn is_switchover(self) -> bool {
        matches!(self, Kind::Planned(_) | Kind::Handover | Kind::DiskFailure)
    }

    /// Returns whether its reason may still hold after a failed attempt, although the primary is up.
    pub(super) fn is_repeated(self) -> bool {
        matches!(self, Kind::Repair | Kind::Handover | Kind::DiskFailure)
    }

    /// Returns whether an operator or the cluster requested it, so that it needs no majority.
    pub(crate) fn is_ordered(self) -> bool {
        matches!(self, Kind::Planned(_) | Kind::Forced | Kind::AcceptLoss | Kind::Orphaned)
    }
}

/// The step of a failover.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Phase {
    /// Waits for votes. `alone`: no other sentinel uses this epoch, so that an operator's request needs no majority.
    Electing { own_vote: OwnVote, alone: bool },
    /// Tanist: requests the status of all nodes, which changes nothing.
    Surveying,
    /// Classic: waits for fresh `INFO` of the replicas.
    Selecting,
    /// Tanist, planned: waits until nodes have saved what the fence and the promotion need. `open`: nodes
    /// without a reply; `ready`: number of nodes that are done.
    Preparing { open: BTreeSet<NodeIx>, ready: usize },
    /// Planned: waits until the target has everything that the primary has.
    Pausing(Pause),
    /// Tanist: collects promises and final positions. `answers`: `None` for no reply yet. `leased`: nodes that have
    /// granted the primary a lease, and when it ends; only then they promise anything.
    Fencing { answers: BTreeMap<NodeIx, Option<NodeStatus>>, leased: BTreeMap<NodeIx, Mono> },
    /// Waits for the chosen node to become the primary.
    Promoting,
}

/// The candidate's vote for itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OwnVote {
    /// It counts once this version of the configuration file is durable.
    Saving(PersistId),
    Durable,
}

/// Progress of the pause of a primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Pause {
    /// Requested.
    Asked,
    /// The primary has accepted no writes since `since`; the target must reach the offset `goal`, once known.
    Holding { since: Mono, goal: Option<u64> },
}

/// The requests that an abort must cancel.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Undo {
    pub(super) preparation: bool,
    pub(super) pause: bool,
}

impl Failover {
    /// Whether the primary was asked to pause writes.
    pub(crate) fn has_paused(&self) -> bool {
        self.undo.pause
    }

    /// Creates a failover whose election runs during `time`.
    pub(crate) fn new(epoch: Epoch, kind: Kind, phase: Phase, time: Range<Mono>) -> Failover {
        let (since, until, undo) = (time.start, time.end, Undo::default());
        Failover {
            epoch,
            kind,
            phase,
            since,
            until,
            check_at: None,
            target: None,
            silent: vec![],
            witnesses: WitnessRound::default(),
            undo,
            steps: vec![],
        }
    }

    /// Returns the epoch of the running election.
    pub(crate) fn asks_votes(&self) -> Option<Epoch> {
        matches!(self.phase, Phase::Electing { .. }).then_some(self.epoch)
    }

    /// Returns the nodes that have replied to the fence.
    pub(super) fn fenced(&self) -> impl Iterator<Item = (NodeIx, &NodeStatus)> {
        let answers = if let Phase::Fencing { answers, .. } = &self.phase { Some(answers) } else { None };
        answers.into_iter().flatten().filter_map(|(ix, answer)| Some((*ix, answer.as_ref()?)))
    }

    /// Returns when the phase times out or is checked again.
    pub(crate) fn deadline(&self) -> Mono {
        self.check_at.map_or(self.until, |at| at.min(self.until))
    }

    /// Begins a phase that is checked periodically, and times out after `limit`.
    pub(super) fn enter(&mut self, phase: Phase, now: Mono, limit: Duration) {
        self.end_step(now);
        (self.phase, self.since, self.until) = (phase, now, now + limit);
        self.check_at = Some(now + timing::RECHECK_INTERVAL);
    }

    /// Records how long the phase took. A repeated one counts once.
    pub(super) fn end_step(&mut self, now: Mono) {
        let (step, time) = (self.phase.names().0, now.since(self.since));
        match self.steps.iter_mut().find(|(name, _)| *name == step) {
            Some((_, sum)) => *sum += time,
            None => self.steps.push((step, time)),
        }
    }
}

impl Phase {
    /// Returns its name in metrics, and the one in `SENTINEL MASTER`, which is that of Redis Sentinel.
    pub(crate) fn names(&self) -> (&'static str, &'static str) {
        match self {
            Phase::Electing { .. } => ("election", "wait_start"),
            Phase::Surveying => ("status", "select_slave"),
            Phase::Selecting => ("selection", "select_slave"),
            Phase::Preparing { .. } => ("preparation", "select_slave"),
            Phase::Pausing(_) => ("pause", "wait_start"),
            Phase::Fencing { .. } => ("fence", "select_slave"),
            Phase::Promoting => ("promotion", "wait_promotion"),
        }
    }
}
