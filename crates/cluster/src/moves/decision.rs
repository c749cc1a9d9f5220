//! Completes the hand-overs that are in the ledger. Any primary of either shard can do that, so both repeat their notices
//! until the ledger no longer has the hand-over.

use super::jobs::{Direction, JobState, name_slots};
use super::ledger::{Extent, Handover, Side};
use super::message::{Durability, Notice};
use super::routes::Wait;
use super::{MAX_NOTICES, REMINDER, Snapshots, Store};
use crate::bus::Level;
use crate::claims::{Claims, Generation};
use crate::cluster::Cluster;
use tanist_types::{LogPos, NodeId, Now};

/// A [`Notice::Owned`] that waits until the target has stored the keys.
#[derive(Debug)]
pub(super) struct Confirmation {
    to: NodeId,
    notice: Notice,
    /// The end of the log that must be durable first.
    end: LogPos,
}

impl Cluster {
    pub(super) fn handle_notices(&mut self, store: &mut dyn Store, now: Now) {
        self.keep_assigned_part(store, now);
        while let Some((from, notice)) = self.moves.term.inbox.pop_front() {
            // A primary that was replaced may not have noticed that yet.
            let Some(shard) =
                self.map.record(from).filter(|record| self.map.leads(record)).map(|record| record.shard)
            else {
                continue;
            };
            let ready = self.ledger().ready().filter(|ready| ready.source.shard == shard).cloned();
            let released = self.ledger().released.clone().filter(|released| released.target.shard == shard);
            // HO7: a late reply decides no other hand-over.
            let named = |handover: Option<Handover>, id| handover.filter(|handover| handover.id == id);
            match notice {
                Notice::Query(handover) if handover.target.shard == shard => {
                    self.answer_query(from, handover, store, now)
                }
                Notice::Released(handover) if handover.source.shard == shard => {
                    named(ready, handover.id).into_iter().for_each(|ready| self.gain(ready, store, now));
                    self.answer_release(from, &handover, store, now);
                }
                Notice::Aborted(id) => {
                    named(ready, id).into_iter().for_each(|ready| self.abort_ready(&ready, store, now))
                }
                // The map from the file may lack later claims. The source repeats its notice.
                Notice::Owned(..) if !self.is_informed() => {}
                Notice::Owned(id, durability) => {
                    if let Some(released) = named(released, id) {
                        self.finish(&released, durability, store, now);
                    }
                }
                Notice::Fate(fate, claims) => self.handle_fate(shard, fate, &claims, store, now),
                Notice::Lost(id) => {
                    let why = "the target has lost its copy";
                    named(released, id)
                        .into_iter()
                        .for_each(|released| self.reclaim(&released, why, store, now));
                }
                Notice::Request(job, slots) => self.handle_request(from, job, slots, now),
                Notice::Outcome(job, result) => self.handle_outcome(job, result, now),
                Notice::Query(_) | Notice::Released(_) | Notice::Kept(_) => {}
            }
        }
    }

    /// Whether this node is the primary of one side of a hand-over, and not one from before it.
    pub(super) fn speaks_for(&self, side: Side) -> bool {
        side.shard == self.map.own.shard && side.epoch <= self.map.own.lead.epoch
    }

    /// HO6: the source reports a hand-over as aborted if it is neither running nor in the ledger.
    fn answer_query(&mut self, from: NodeId, handover: Handover, store: &mut dyn Store, now: Now) {
        let is_running =
            self.moves.term.export.as_ref().is_some_and(|export| export.handover.id == handover.id);
        let is_released = self.ledger().released.as_ref().is_some_and(|released| released.id == handover.id);
        if is_running || is_released || !self.speaks_for(handover.source) {
            return;
        }
        // Without quorum commit, the target can fail over to a replica that lacks the end of a finished hand-over.
        let is_claimed =
            |target: &crate::Record| handover.slots.is_subset(&target.claims.since(handover.generation));
        if self.map.records().filter(|record| record.shard == handover.target.shard).any(is_claimed) {
            self.send_notice(from, Notice::Released(handover));
        } else {
            self.deny(from, Notice::Aborted(handover.id), store, now);
        }
    }

    /// HO8: the target confirms a hand-over only if its ledger has it.
    fn answer_release(&mut self, from: NodeId, handover: &Handover, store: &mut dyn Store, now: Now) {
        let ledger = self.ledger();
        let had = ledger.gained.since(handover.generation).union(&ledger.gone.since(handover.generation));
        if !self.speaks_for(handover.target) {
            return;
        }
        if !handover.slots.is_subset(&had) {
            return self.deny(from, Notice::Lost(handover.id), store, now);
        }
        if self.moves.term.written.is_none() {
            self.write_ledger(store, now, |_| ());
        }
        let confirmation = &mut self.moves.term.confirmation;
        let durability = match store.snapshots() {
            Snapshots::Unneeded => Durability::Final,
            Snapshots::Working | Snapshots::Failing => Durability::AwaitsSnapshot,
        };
        let notice = Notice::Owned(handover.id, durability);
        if confirmation.as_ref().is_none_or(|waiting| waiting.notice != notice) {
            *confirmation = Some(Confirmation { to: from, notice, end: store.progress().end });
            store.request_sync();
        }
    }

    /// Sends a notice that the ledger lacks something, after a new entry is committed. That shows that no other node has
    /// become the primary, and that no successor can have more than this log.
    pub(super) fn deny(&mut self, to: NodeId, notice: Notice, store: &mut dyn Store, now: Now) {
        let (denials, denial) = (&mut self.moves.term.denials, (to, notice));
        if denials.len() < MAX_NOTICES && !denials.contains(&denial) {
            denials.push(denial);
            self.write_ledger(store, now, |_| ());
        }
    }

    /// HO7: the target serves the slots at once. Every successor will do so too, because the release is committed.
    fn gain(&mut self, handover: Handover, store: &mut dyn Store, now: Now) {
        let term = &mut self.moves.term;
        (term.unclaimed, term.wait) = (Some((handover.slots.clone(), LogPos(u64::MAX))), Wait::begin(now));
        self.write_ledger(store, now, |ledger| (ledger.import, ledger.gained) = (None, handover.claims()));
        store.request_sync();
        let term = &mut self.moves.term;
        term.unclaimed = term.written.map(|end| (handover.slots, end));
    }

    /// Claims the gained slots when a restart or a failover can no longer lose their keys.
    pub(super) fn claim_gained(&mut self, store: &dyn Store, now: Now) {
        let Some((_, end)) = self.moves.term.unclaimed else { return };
        let progress = store.progress();
        if self.committed(store, &progress).min(progress.durable) >= end
            && let Some((slots, _)) = self.moves.term.unclaimed.take()
        {
            self.bus.log(Level::Notice, format!("This node has taken over {}.", name_slots(&slots)));
            self.map.raise_own_epoch();
            self.changed(now);
            self.note_moved(Direction::Import, &slots, now);
        }
    }

    fn abort_ready(&mut self, handover: &Handover, store: &mut dyn Store, now: Now) {
        self.discard(handover, store, now);
        let state = JobState::Failed("the source has not released the slots".to_owned());
        self.end_jobs(
            |job| {
                job.direction == Direction::Import && !job.is_requested && job.left.overlaps(&handover.slots)
            },
            &state,
            now,
        );
    }

    /// HO8: the source gives up its keys only now.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn finish(&mut self, handover: &Handover, durability: Durability, store: &mut dyn Store, now: Now) {
        // HO10: a restored log can have the release of slots that have come back since.
        let given =
            handover.slots.without(&self.map.own.claims.since(Generation::after(Some(handover.generation))));
        self.write_ledger(store, now, |ledger| {
            (ledger.released, ledger.gone, ledger.stale) =
                (None, handover.claims(), ledger.stale.union(&given));
            if durability == Durability::AwaitsSnapshot {
                ledger.keep(handover.target, Claims::of_slots(&given, handover.generation));
            }
        });
        self.bus.log(Level::Notice, format!("This node has handed over {}.", name_slots(&handover.slots)));
        self.note_moved(Direction::Export, &handover.slots, now);
    }

    /// Takes released slots back, because this shard has the only copy of their keys.
    fn reclaim(&mut self, handover: &Handover, why: &str, store: &mut dyn Store, now: Now) {
        let generation = Generation::after(Some(handover.generation));
        let claims = Claims::of_slots(&handover.slots, generation);
        self.write_ledger(store, now, |ledger| (ledger.released, ledger.gained) = (None, claims));
        let taken = handover.slots.iter().filter(|slot| self.map.is_taken(*slot, Some(generation))).collect();
        for (slots, action) in [
            (handover.slots.without(&taken), "takes back"),
            (taken, "keeps, but does not serve, the keys of"),
        ] {
            if !slots.is_empty() {
                self.bus.log(Level::Warning, format!("This node {action} {}: {why}.", name_slots(&slots)));
            }
        }
        self.end_jobs(|job| job.left.overlaps(&handover.slots), &JobState::Failed(why.to_owned()), now);
    }

    /// HO7: takes the slots that an operator has assigned to this shard out of its undecided import. They are served, so
    /// an abort must not delete their keys.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn keep_assigned_part(&mut self, store: &mut dyn Store, now: Now) {
        let (Some(ready), None) = (self.ledger().ready(), &self.moves.term.import) else { return };
        let assigned = ready.slots.intersection(self.map.own_slots());
        if assigned.is_empty() {
            return;
        }
        let rest = Handover { slots: ready.slots.without(&assigned), ..ready.clone() };
        if rest.slots.is_empty() {
            return self.gain(ready.clone(), store, now);
        }
        let gained = Claims::of_slots(&assigned, rest.generation);
        self.write_ledger(store, now, |ledger| {
            (ledger.import, ledger.gained) = (Some((rest, Extent::Ready)), gained)
        });
    }

    /// Ends the hand-overs that an operator has decided by removing the other shard.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn end_orphaned_handovers(&mut self, store: &mut dyn Store, now: Now) {
        let is_gone = |cluster: &Cluster, side: Side| {
            !cluster.map.shards().contains_key(&side.shard) && cluster.is_informed()
        };
        if let Some(released) =
            self.ledger().released.as_ref().filter(|released| is_gone(self, released.target)).cloned()
        {
            self.reclaim(&released, "the target has left the cluster", store, now);
        }
        let Some(ready) = self.ledger().ready().filter(|_| self.moves.term.import.is_none()) else { return };
        if is_gone(self, ready.source) && ready.slots.iter().all(|slot| self.map.owner(slot).is_some()) {
            // It may be the only copy.
            let text = format!(
                "This node keeps its copy of {} without serving it: the source has left, and another node has the slots.",
                name_slots(&ready.slots)
            );
            self.bus.log(Level::Warning, text);
            self.write_ledger(store, now, |ledger| ledger.import = None);
        }
    }

    /// Sends what is committed, and repeats the notices that have had no reply.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn send_decisions(&mut self, store: &dyn Store, now: Now) {
        let (progress, written) = (store.progress(), self.moves.term.written);
        if self.has_committed_ledger(store) {
            for (to, notice) in std::mem::take(&mut self.moves.term.denials) {
                self.send_notice(to, notice);
            }
            let is_claimed = self.moves.term.unclaimed.is_none() && self.has_published_claims();
            let is_stored = |waiting: &mut Confirmation| is_claimed && progress.durable >= waiting.end;
            if let Some(Confirmation { to, notice, .. }) = self.moves.term.confirmation.take_if(is_stored) {
                self.send_notice(to, notice);
            }
        } else if self.ledger().released.is_some() {
            return;
        }
        // HO6: a source that restarts without its release would serve the slots beside the target.
        let may_forget = self.ledger().released.is_some() && Some(progress.durable) < written;
        if may_forget || self.moves.term.next_reminder > now.mono {
            return;
        }
        self.moves.term.next_reminder = now.mono + REMINDER;
        let ledger = self.ledger();
        let released =
            ledger.released.clone().map(|released| (released.target.shard, Notice::Released(released)));
        let query = ledger.ready().map(|ready| (ready.source.shard, Notice::Query(ready.clone())));
        for (shard, notice) in released.into_iter().chain(query).chain(self.requests()) {
            if let Some(primary) = self.map.primary_in(shard) {
                self.send_notice(primary.id, notice);
            }
        }
    }
}
