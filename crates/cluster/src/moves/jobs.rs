//! The requests of operators to move slots, and their results. They are kept in memory only: a job ends with its primary.

use super::message::{Notice, Offer};
use crate::admin::Refusal;
use crate::bus::{Action, Level};
use crate::cluster::Cluster;
use std::collections::VecDeque;
use std::time::Duration;
use tanist_types::{Id, Mono, NodeId, Now, ShardId, SlotSet, UnixMs};

/// This many ended jobs are kept in any case, so that a repeated request does not run one again.
const MIN_ENDED_JOBS: usize = 16;

/// Type parameter of [`JobId`].
#[derive(Debug)]
pub enum JobKind {}
/// Names a job, on the source and on the target.
pub type JobId = Id<JobKind>;

/// Whether slots leave or enter the shard of this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Direction {
    Export,
    Import,
}

/// The state of a job. One that has failed or was cancelled may have moved some of its slots.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum JobState {
    Running,
    Succeeded,
    Failed(String),
    Cancelled,
}

impl JobState {
    /// Why the job has not succeeded; empty if it has, or still may.
    #[must_use]
    pub fn message(&self) -> &str {
        match self {
            JobState::Running | JobState::Succeeded => "",
            JobState::Failed(why) => why,
            JobState::Cancelled => "it was cancelled",
        }
    }

    fn result(&self) -> Result<(), String> {
        if *self == JobState::Succeeded { Ok(()) } else { Err(self.message().to_owned()) }
    }
}

/// Slots that are to move from one shard to another one.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Job {
    pub id: JobId,
    pub direction: Direction,
    pub state: JobState,
    pub slots: SlotSet,
    /// The slots that have not moved yet.
    pub left: SlotSet,
    /// The primaries when it began.
    pub source: NodeId,
    pub target: NodeId,
    pub created: UnixMs,
    /// When its state or `left` has last changed.
    pub updated: UnixMs,
    /// The longest time for which the source has held commands.
    pub longest_hold: Duration,
    /// The other shard.
    pub(super) peer: ShardId,
    /// Whether the target has requested it, and waits for its outcome.
    pub(super) is_requested: bool,
    /// For an import, when the source has last shown that it runs the job.
    pub(super) contact_at: Mono,
}

#[derive(Debug, Default)]
pub(super) struct Jobs {
    /// Oldest first. Exports run in this order.
    pub(super) running: Vec<Job>,
    /// Newest first.
    ended: VecDeque<Job>,
    /// When an export has last run, or the first one has begun to wait.
    pub(super) progressed_at: Mono,
}

/// Names slots in a log message.
pub(super) fn name_slots(slots: &SlotSet) -> String {
    let mut ranges = slots.ranges();
    match (ranges.next(), ranges.next()) {
        (Some(only), None) if only.count() == 1 => format!("the slot {only}"),
        (Some(only), None) => format!("the slots {only}"),
        (first, _) => {
            format!("{} slots from {} on", slots.len(), first.map_or(0, |first| first.first.number()))
        }
    }
}

#[allow(clippy::missing_errors_doc)]
impl Cluster {
    /// Iterates over the jobs, the running ones first, and newer ones before older ones.
    pub fn jobs(&self) -> impl Iterator<Item = &Job> {
        let Jobs { running, ended, .. } = &self.moves.jobs;
        running.iter().rev().chain(ended.iter().take(self.settings.max_ended_jobs))
    }

    pub(super) fn job(&self, id: JobId) -> Option<&Job> {
        self.moves.jobs.running.iter().chain(&self.moves.jobs.ended).find(|job| job.id == id)
    }

    /// Checks that [`Cluster::export`] would begin to move these slots, and that no job has any of them.
    pub fn check_export(&self, slots: &SlotSet, target: NodeId) -> Result<(), Refusal> {
        self.check_peer(target)?;
        if let Some(slot) = slots.without(self.map.own_slots()).iter().next() {
            return Err(Refusal::NotOwner(slot));
        }
        let mut running = self.moves.jobs.running.iter();
        running
            .find_map(|job| job.left.intersection(slots).iter().next())
            .map_or(Ok(()), |slot| Err(Refusal::Moving(slot)))
    }

    /// Begins to move slots of this node to the shard of another primary.
    pub fn export(&mut self, slots: SlotSet, target: NodeId, now: Now) -> Result<JobId, Refusal> {
        let (peer, id) = (self.check_peer(target)?, Id::random(&mut self.bus.rng));
        self.add_job(id, Direction::Export, slots, (target, peer), now);
        Ok(id)
    }

    /// Requests that the owner of some slots move them to this node.
    pub fn import(&mut self, slots: SlotSet, now: Now) -> Result<JobId, Refusal> {
        if let Some(slot) = slots.intersection(self.map.own_slots()).iter().next() {
            return Err(Refusal::AlreadyOwner(slot));
        }
        let owner = slots.iter().next().and_then(|slot| self.map.owner(slot)).map(|owner| owner.id);
        let source = owner
            .filter(|owner| slots.is_subset(&self.map.slots_of(*owner)))
            .ok_or(Refusal::NoSingleSource)?;
        let (peer, id) = (self.check_peer(source)?, Id::random(&mut self.bus.rng));
        self.add_job(id, Direction::Import, slots, (source, peer), now).is_requested = true;
        self.moves.term.next_reminder = Mono::ZERO;
        Ok(id)
    }

    /// Cancels some of the running jobs. A hand-over that the source has released is completed. Returns their number.
    pub fn cancel_jobs(&mut self, is_meant: impl Fn(&Job) -> bool, now: Now) -> usize {
        let meant: Vec<JobId> =
            self.moves.jobs.running.iter().filter(|job| is_meant(job)).map(|job| job.id).collect();
        if let Some(export) = self.moves.term.export.take_if(|export| meant.contains(&export.job)) {
            self.abort_export(&export, &JobState::Cancelled, now);
        }
        let import = self.moves.term.import.iter_mut().filter(|import| meant.contains(&import.job));
        import.for_each(|import| import.fail(JobState::Cancelled.message()));
        self.end_jobs(|job| meant.contains(&job.id), &JobState::Cancelled, now);
        meant.len()
    }

    /// Checks that this node and another one are primaries that can move slots. Returns the shard of the other one.
    pub(super) fn check_peer(&self, peer: NodeId) -> Result<ShardId, Refusal> {
        let record = self.map.record(peer).ok_or(Refusal::UnknownNode(peer))?;
        if !self.leads() {
            Err(Refusal::ReplicaAsMover)
        } else if !self.map.leads(record) {
            Err(Refusal::ReplicaAsOwner)
        } else if record.shard == self.map.own.shard {
            Err(Refusal::SameShard)
        } else {
            Ok(record.shard)
        }
    }

    fn add_job(
        &mut self,
        id: JobId,
        direction: Direction,
        slots: SlotSet,
        (other, peer): (NodeId, ShardId),
        now: Now,
    ) -> &mut Job {
        let (own, jobs) = (self.map.own.id, &mut self.moves.jobs);
        let (source, target, left) = match direction {
            Direction::Export => (own, other, slots.intersection(self.map.own_slots())),
            Direction::Import => (other, own, slots.without(self.map.own_slots())),
        };
        if jobs.running.iter().all(|job| job.direction != Direction::Export) {
            jobs.progressed_at = now.mono;
        }
        let at = jobs.running.len();
        jobs.running.push(Job {
            id,
            direction,
            state: JobState::Running,
            slots,
            left,
            source,
            target,
            created: now.wall(),
            updated: now.wall(),
            longest_hold: Duration::ZERO,
            peer,
            is_requested: false,
            contact_at: now.mono,
        });
        &mut jobs.running[at]
    }

    /// Records the job of an accepted offer, so that operators see it on this node too.
    pub(super) fn note_import(&mut self, offer: &Offer, from: NodeId, now: Now) {
        if self.moves.jobs.running.iter().all(|job| job.id != offer.job) {
            self.add_job(
                offer.job,
                Direction::Import,
                offer.all.clone(),
                (from, offer.handover.source.shard),
                now,
            );
        }
    }

    /// Records that a hand-over is finished.
    pub(super) fn note_moved(&mut self, direction: Direction, slots: &SlotSet, now: Now) {
        let owner = slots.iter().next().and_then(|slot| self.map.owner(slot)).map(|owner| owner.shard);
        let is_served = |job: &&mut Job| {
            job.direction == direction
                && job.left.overlaps(slots)
                && (direction == Direction::Import || owner.is_none_or(|shard| shard == job.peer))
        };
        for job in self.moves.jobs.running.iter_mut().filter(is_served) {
            (job.left, job.updated, job.contact_at) = (job.left.without(slots), now.wall(), now.mono);
        }
        if direction == Direction::Export {
            self.moves.jobs.progressed_at = now.mono;
        }
        self.moves.term.awaited_slots = self.moves.term.awaited_slots.without(slots);
        self.close_slots_soon(slots, now);
    }

    /// Returns the requests of the imports that wait for their outcome, each with the shard of its source.
    pub(super) fn requests(&self) -> Vec<(ShardId, Notice)> {
        let jobs = self
            .moves
            .jobs
            .running
            .iter()
            .filter(|job| job.direction == Direction::Import && job.is_requested);
        jobs.map(|job| (job.peer, Notice::Request(job.id, job.slots.clone()))).collect()
    }

    /// Begins the job of a request, or repeats its outcome. After a failover, the job begins again with the slots that are left.
    pub(super) fn handle_request(&mut self, from: NodeId, id: JobId, slots: SlotSet, now: Now) {
        let outcome = match (self.job(id), self.check_peer(from)) {
            (Some(job), _) if job.state == JobState::Running => return,
            (Some(job), _) => job.state.result(),
            (None, Err(refusal)) => Err(refusal.to_string()),
            (None, Ok(peer)) => {
                self.add_job(id, Direction::Export, slots, (from, peer), now).is_requested = true;
                return;
            }
        };
        self.send_notice(from, Notice::Outcome(id, outcome));
    }

    pub(super) fn handle_outcome(&mut self, id: JobId, result: Result<(), String>, now: Now) {
        let Some(job) = self.job(id).filter(|job| job.direction == Direction::Import) else { return };
        let state = match result {
            Ok(()) if job.slots.is_subset(self.map.own_slots()) => JobState::Succeeded,
            Ok(()) => JobState::Failed("the source no longer has all of the slots".to_owned()),
            Err(why) => JobState::Failed(why),
        };
        self.end_jobs(|job| job.id == id, &state, now);
    }

    /// Ends the jobs whose slots have moved and whose keys are deleted, and the imports whose source has disappeared.
    pub(super) fn end_finished_jobs(&mut self, now: Now) {
        let (stale, timeout) = (self.unpurged_slots(), self.silence_timeout() + super::PATIENCE);
        for at in 0..self.moves.jobs.running.len() {
            let job = &self.moves.jobs.running[at];
            if job.is_requested
                && self.map.primary_in(job.peer).is_some_and(|source| self.is_connected(source.id))
            {
                self.moves.jobs.running[at].contact_at = now.mono;
            }
        }
        let is_done = |job: &Job| match job.direction {
            Direction::Export => job.left.is_empty() && !job.slots.overlaps(&stale),
            Direction::Import => job.left.is_empty() && !job.is_requested,
        };
        self.end_jobs(is_done, &JobState::Succeeded, now);
        let is_abandoned =
            |job: &Job| job.direction == Direction::Import && now.mono.since(job.contact_at) >= timeout;
        if self.moves.jobs.running.iter().any(is_abandoned) {
            self.end_jobs(is_abandoned, &JobState::Failed("the source has not continued it".to_owned()), now);
        }
    }

    pub(super) fn end_jobs(&mut self, is_meant: impl Fn(&Job) -> bool, state: &JobState, now: Now) {
        let ended: Vec<Job> = self.moves.jobs.running.extract_if(.., |job| is_meant(job)).collect();
        for job in ended {
            if let Err(why) = state.result() {
                let (slots, moved) = (name_slots(&job.slots), job.slots.len() - job.left.len());
                self.bus.log(
                    Level::Warning,
                    format!("The move of {slots} has ended after {moved} of them: {why}."),
                );
            }
            let requester = self
                .map
                .primary_in(job.peer)
                .filter(|_| job.is_requested && job.direction == Direction::Export);
            if let Some(requester) = requester {
                self.send_notice(requester.id, Notice::Outcome(job.id, state.result()));
            }
            self.bus.actions.push(Action::JobEnded(job.id, state.result()));
            self.close_slots_soon(&job.slots, now);
            let ended = &mut self.moves.jobs.ended;
            ended.push_front(Job { state: state.clone(), updated: now.wall(), ..job });
            ended.truncate(self.settings.max_ended_jobs.max(MIN_ENDED_JOBS));
        }
    }
}
