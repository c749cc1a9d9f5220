//! The source's part of a hand-over, up to the release.

use super::jobs::{Direction, JobId, JobState};
use super::ledger::{Handover, Side};
use super::message::{Offer, Transfer};
use super::routes::Wait;
use super::{HELD_WRITES, PATIENCE, Snapshots, Store, WINDOW, Work};
use crate::bus::{Action, LinkId};
use crate::claims::Generation;
use crate::cluster::Cluster;
use crate::message::Purpose;
use std::time::Duration;
use tanist_types::{Id, Mono, NodeId, Now, SlotSet};

/// Bytes that are sent at a time, and that may be outstanding when the hold begins.
const CHUNK: usize = 32 << 10;
/// The hold begins after this time even if the changes arrive faster than they can be sent.
const CATCH_UP: Duration = Duration::from_secs(5);
/// The hand-over is aborted if the last changes take this long to send, or the target then makes no progress for this long.
const HOLD_TIMEOUT: Duration = Duration::from_secs(2);
const KEEPALIVE: Duration = Duration::from_secs(1);
const UNSAVED: &str = "it has received these slots, and cannot save a snapshot with them. Repair its disk";
const UNCONFIRMED: &str = "its replicas or its disk do not confirm new entries of its log";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Stage {
    Dialing,
    Offered,
    /// It waits for the keyspace's only snapshot.
    Accepted,
    Snapshot,
    /// The changes are sent, until this time at most.
    CatchingUp(Mono),
    /// Commands are held, and the last changes are sent.
    Draining,
    /// The end mark was sent.
    Ended,
    /// The target has committed that it has all keys.
    Ready,
}

/// The running hand-over of a source.
#[derive(Debug)]
pub(super) struct Export {
    pub(super) handover: Handover,
    pub(super) link: LinkId,
    pub(super) job: JobId,
    target: NodeId,
    stage: Stage,
    /// Bytes of the copy that were sent, and that the target has applied.
    sent: u64,
    applied: u64,
    /// When it is aborted, unless there is progress before.
    deadline: Mono,
    next_keepalive: Mono,
    held_since: Mono,
    /// When this node could last write.
    writable_at: Mono,
    failure: Option<String>,
}

impl Export {
    /// The slots whose commands must wait.
    pub(super) fn held(&self) -> Option<&SlotSet> {
        (self.stage >= Stage::Draining).then_some(&self.handover.slots)
    }

    /// Has it aborted for a reason of the source.
    pub(super) fn fail(&mut self, why: &str) {
        self.failure.get_or_insert_with(|| of_source(why));
    }

    pub(super) fn receive(
        &mut self,
        transfer: Transfer,
        silence: Duration,
        now: Now,
    ) -> Result<(), &'static str> {
        match (transfer, self.stage) {
            (Transfer::Accept(generation), Stage::Offered) if generation >= self.handover.generation => {
                (self.handover.generation, self.stage) = (generation, Stage::Accepted);
            }
            (Transfer::Applied(bytes), _) if (self.applied..=self.sent).contains(&bytes) => {
                let has_advanced = std::mem::replace(&mut self.applied, bytes) < bytes;
                match self.held() {
                    Some(_) if has_advanced && self.stage > Stage::Draining => {
                        self.deadline = now.mono + HOLD_TIMEOUT
                    }
                    None if has_advanced || bytes == self.sent => self.deadline = now.mono + silence,
                    _ => {}
                }
            }
            (Transfer::Ready, Stage::Ended) => self.stage = Stage::Ready,
            (Transfer::Abort(why), _) => {
                _ = self.failure.get_or_insert(format!("the target has stopped it: {why}"))
            }
            _ => return Err("it has sent an unexpected message"),
        }
        Ok(())
    }
}

fn of_source(why: &str) -> String {
    format!("the source has stopped it: {why}")
}

impl Cluster {
    /// Whether the copy that [`Store::begin_copy`] has begun is still needed.
    #[must_use]
    pub fn is_copying(&self) -> bool {
        self.moves.term.export.as_ref().is_some_and(|export| export.stage >= Stage::Snapshot)
    }

    /// Whether a hand-over is about to begin its snapshot.
    #[must_use]
    pub fn awaits_snapshot(&self) -> bool {
        self.moves.term.export.as_ref().is_some_and(|export| export.stage == Stage::Accepted)
    }

    pub(super) fn advance_export(&mut self, store: &mut dyn Store, work: Work, now: Now) {
        let Some(mut export) = self.moves.term.export.take() else { return self.begin_export(store, now) };
        match self.continue_export(&mut export, store, work, now) {
            Ok(()) if export.stage == Stage::Ready && store.may_write() && self.has_stored_ledger(store) => {
                self.release(*export, store, now)
            }
            Ok(()) => self.moves.term.export = Some(export),
            Err(why) => self.abort_export(&export, &JobState::Failed(why), now),
        }
    }

    /// HO5: the source may abort at any time before it appends the release.
    pub(super) fn abort_export(&mut self, export: &Export, state: &JobState, now: Now) {
        self.abort_transfer(export.link, state.message(), now);
        self.bus.actions.push(Action::Masked);
        self.end_jobs(|job| job.id == export.job, state, now);
    }

    /// Begins the next hand-over of the oldest job, when the last one is finished.
    fn begin_export(&mut self, store: &mut dyn Store, now: Now) {
        let mut jobs = self.moves.jobs.running.iter();
        let Some(job) = jobs.find(|job| job.direction == Direction::Export && !job.left.is_empty()) else {
            return;
        };
        let (id, target) = (job.id, self.map.primary_in(job.peer));
        // HO8: only a failure of that snapshot ends the wait, because a large one takes minutes.
        let awaits_snapshot = self.has_unsaved(&job.left, store);
        if awaits_snapshot {
            store.request_snapshot();
        }
        let obstacle = match target {
            _ if awaits_snapshot && store.snapshots() == Snapshots::Failing => Some(UNSAVED.to_owned()),
            _ if self.ledger().released.is_some() => Some("its last hand-over is not finished".to_owned()),
            _ if !job.left.is_subset(self.map.own_slots()) => {
                Some("it no longer has all of the slots".to_owned())
            }
            Some(target) if self.is_connected(target.id) => self.obstacle(store),
            _ => Some("it does not reach the primary of the target".to_owned()),
        };
        let Some(target) = target.filter(|_| obstacle.is_none()) else {
            if now.mono.since(self.moves.jobs.progressed_at) >= PATIENCE {
                let why = of_source(&obstacle.unwrap_or_default());
                self.end_jobs(|job| job.id == id, &JobState::Failed(why), now);
            }
            return;
        };
        if awaits_snapshot {
            self.moves.jobs.progressed_at = now.mono;
            return;
        }
        let (mut keys, batch) = (0, store.batch_keys());
        let fits = |slot: &_| {
            let has_room = keys < batch;
            keys += store.keys_in(*slot);
            has_room
        };
        let slots: SlotSet = job.left.iter().take_while(fits).collect();
        let handover = Handover {
            id: Id::random(&mut self.bus.rng),
            source: self.own_side(),
            target: Side { shard: target.shard, epoch: target.lead.epoch },
            generation: Generation::after(self.map.generations.highest(&slots)),
            slots,
        };
        let link = self.bus.dial_for(Purpose::Move, target, self.map.own.id, &self.settings, now);
        self.moves.term.export = Some(Box::new(Export {
            handover,
            link,
            job: id,
            target: target.id,
            stage: Stage::Dialing,
            sent: 0,
            applied: 0,
            deadline: now.mono + self.silence_timeout(),
            next_keepalive: now.mono + KEEPALIVE,
            held_since: Mono::NEVER,
            writable_at: now.mono,
            failure: None,
        }));
    }

    /// The error is why the hand-over must be aborted.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn continue_export(
        &mut self,
        export: &mut Export,
        store: &mut dyn Store,
        work: Work,
        now: Now,
    ) -> Result<(), String> {
        let broken =
            || self.broken_connection(export.link, export.target, export.handover.target).map(str::to_owned);
        let failure =
            export.failure.clone().or_else(broken).or_else(|| self.obstacle(store).as_deref().map(of_source));
        failure.map_or(Ok(()), Err)?;
        if store.may_write() {
            export.writable_at = now.mono;
        } else if now.mono.since(export.writable_at) >= PATIENCE {
            return Err(of_source(HELD_WRITES));
        }
        if export.deadline <= now.mono && export.stage == Stage::Draining {
            return Err(of_source("the slots change faster than they can be copied"));
        }
        if export.deadline <= now.mono && export.stage == Stage::Ready && store.may_write() {
            return Err(of_source(UNCONFIRMED));
        }
        if export.deadline <= now.mono {
            return Err("the target has made no progress in time".to_owned());
        }
        if !export.handover.slots.is_subset(self.map.own_slots()) {
            return Err(of_source("it no longer has all of the slots"));
        }
        // HO5: that claim would outlast the release, and its keys would be deleted on both sides.
        if self.map.own.claims.highest(&export.handover.slots) >= Some(export.handover.generation) {
            return Err(of_source("one of the slots was assigned to it again"));
        }
        self.moves.jobs.progressed_at = now.mono;
        if export.stage == Stage::Dialing
            && self.bus.links.get(&export.link).is_some_and(|link| link.is_open())
        {
            self.offer(export, store, now);
        }
        if export.stage > Stage::Dialing && export.next_keepalive <= now.mono {
            export.next_keepalive = now.mono + KEEPALIVE;
            self.send_transfer(export.link, Transfer::Data(Vec::new()));
        }
        if export.stage == Stage::Accepted && store.may_write() && store.begin_copy(&export.handover.slots) {
            export.stage = Stage::Snapshot;
            // An entry that changes nothing shows whether the release could be committed.
            self.write_ledger(store, now, |_| ());
        }
        if export.stage >= Stage::Snapshot {
            self.send_copy(export, store, work, now).map_err(|why| of_source(&why))
        } else {
            Ok(())
        }
    }

    fn offer(&mut self, export: &mut Export, store: &dyn Store, now: Now) {
        let all = self.job(export.job).map(|job| job.slots.clone()).unwrap_or_default();
        let (handover, mut safety) = (export.handover.clone(), self.safety(store));
        // MB6: users of Redis give a new primary its slots first, and its replica later.
        safety.has_quorum_commit &= !store.may_shrink();
        self.bus.keep(export.link);
        self.send_transfer(
            export.link,
            Transfer::Offer(Box::new(Offer { handover, job: export.job, all, safety, clock: now.wall() })),
        );
        export.stage = Stage::Offered;
    }

    /// HO3: sends the snapshot and the changes. When few of these are left, it holds the commands and sends the end mark.
    fn send_copy(
        &mut self,
        export: &mut Export,
        store: &mut dyn Store,
        work: Work,
        now: Now,
    ) -> Result<(), String> {
        let mut unread = store.unread()?;
        if export.stage >= Stage::Ended {
            return if unread == Some(0) {
                Ok(())
            } else {
                Err("a key has changed after the end of the copy".to_owned())
            };
        }
        let can_send = |export: &Export, unread| unread != Some(0) && export.sent - export.applied < WINDOW;
        if work == Work::Slice && can_send(export, unread) {
            let bytes = store.read_copy(CHUNK);
            export.sent += bytes.len() as u64;
            if !bytes.is_empty() {
                self.send_transfer(export.link, Transfer::Data(bytes));
            }
            unread = store.unread()?;
        }
        if export.stage == Stage::Snapshot && unread.is_some() {
            export.stage = Stage::CatchingUp(now.mono + CATCH_UP);
        }
        if let Stage::CatchingUp(until) = export.stage
            && until + (PATIENCE - CATCH_UP) <= now.mono
            && !self.has_stored_ledger(store)
        {
            return Err(UNCONFIRMED.to_owned());
        }
        if let (Stage::CatchingUp(until), Some(unread)) = (export.stage, unread)
            && (export.sent - export.applied + unread as u64 <= CHUNK as u64 || until <= now.mono)
            && store.may_write()
            && self.has_stored_ledger(store)
        {
            (export.stage, export.held_since, export.deadline) =
                (Stage::Draining, now.mono, now.mono + HOLD_TIMEOUT);
            // A replica may have failed during the copy. Neither shard serves the slots until the release is committed.
            self.write_ledger(store, now, |_| ());
            self.bus.actions.push(Action::Masked);
        }
        if export.stage == Stage::Draining && unread == Some(0) {
            (export.stage, export.deadline) = (Stage::Ended, now.mono + HOLD_TIMEOUT);
            self.send_transfer(export.link, Transfer::End);
        }
        self.moves.term.has_work |= can_send(export, unread);
        Ok(())
    }

    /// HO5: stops serving the slots. No timeout takes them back.
    fn release(&mut self, export: Export, store: &mut dyn Store, now: Now) {
        self.bus.close(export.link, "the slots were released", now.mono);
        if let Some(job) = self.moves.jobs.running.iter_mut().find(|job| job.id == export.job) {
            job.longest_hold = job.longest_hold.max(now.mono.since(export.held_since));
        }
        self.moves.term.wait = Wait::begin(now);
        self.write_ledger(store, now, |ledger| ledger.released = Some(export.handover));
        self.bus.actions.push(Action::SlotsLost);
    }
}
