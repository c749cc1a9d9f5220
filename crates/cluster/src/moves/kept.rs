//! Keeps the keys of handed-over slots on their source until a snapshot of the target has them (HO8).
//!
//! A target that saves only snapshots claims slots long before its files have their keys. Waiting for a snapshot in each
//! hand-over would write all its data once for each slot that `redis-cli` moves. So the move continues, and the source hides
//! the keys and reminds the target of them. A target that has restarted without them gives the slots back. Until its
//! snapshot has them, it hands them to no other shard, so at most one source keeps a slot.

use super::jobs::{Direction, JobState, name_slots};
use super::ledger::{Kept, Ledger};
use super::message::Notice;
use super::{REMINDER, Snapshots, Store};
use crate::bus::{Level, LinkId};
use crate::claims::{Claims, Generation};
use crate::cluster::Cluster;
use crate::message::Message;
use std::collections::BTreeMap;
use tanist_types::{HashSlot, Mono, NodeId, Now, ShardId, SlotSet};

/// The reply of a target to [`Notice::Kept`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Fate {
    /// Its files have the keys, so the source deletes them.
    Saved,
    /// Its last snapshot has failed, so the source moves no further slots to it.
    Unsaved,
    /// It has lost the keys and no longer serves the slots, so the source takes them back.
    Returned,
    /// It has lost the keys, but may have acknowledged writes in the slots since. Neither copy may replace the other.
    Superseded,
}

/// A [`Notice::Kept`] that waits until this node is the primary and can write.
#[derive(Debug)]
pub(super) struct Reminder {
    pub(super) kept: Kept,
    pub(super) received_at: Mono,
}

impl Cluster {
    /// Copies the kept slots of the ledger to the map, and leaves those there that are later than the ledger.
    pub(super) fn store_kept(&mut self) {
        let ledger = self.ledger();
        if ledger.kept.is_empty() && self.map.kept.is_empty() {
            return;
        }
        let mut all = Ledger { kept: ledger.kept.clone(), ..Ledger::EMPTY };
        for Kept { target, claims } in &self.map.kept {
            let later = claims.filter(|slot, claim| ledger.precedes(slot, claim));
            if !later.is_empty() {
                all.keep(*target, later);
            }
        }
        if all.kept != self.map.kept {
            self.map.kept = all.kept;
            self.save();
        }
    }

    /// Keeps the keys of those slots again that have left after the snapshot from which this shard has restarted.
    pub(super) fn recall_kept(&mut self, store: &mut dyn Store, now: Now) {
        if self.map.kept == self.ledger().kept {
            return;
        }
        // A release in the snapshot is completed as usual, and other hidden slots have only a part of their keys.
        let (ledger, hidden) = (self.ledger(), self.hidden_slots());
        let is_whole = |slot, claim| {
            ledger.precedes(slot, claim)
                && store.keys_in(slot) > 0
                && !hidden.contains(slot)
                && self.map.own.claims.get(slot) < Some(claim)
        };
        let recalled =
            Vec::from_iter(self.map.kept.iter().map(|kept| (kept.target, kept.claims.filter(is_whole))));
        self.map.kept.clear();
        self.write_ledger(store, now, |ledger| {
            for (target, claims) in recalled.into_iter().filter(|(_, claims)| !claims.is_empty()) {
                ledger.gone.raise(&claims);
                ledger.stale = ledger.stale.union(&claims.slots());
                ledger.keep(target, claims);
            }
        });
        self.save();
    }

    /// Returns whether some of these slots have arrived after the last snapshot, on which this node depends. Their source
    /// would delete its copy if they moved on.
    pub(super) fn has_unsaved(&self, slots: &SlotSet, store: &dyn Store) -> bool {
        store.snapshots() != Snapshots::Unneeded
            && self.ledger().gained.above(&self.saved_gains(store)).overlaps(slots)
    }

    /// Returns the slots that had arrived before the last snapshot.
    fn saved_gains(&self, store: &dyn Store) -> Claims {
        let saved = store.saved_ledger().and_then(|text| Ledger::parse(text.as_bytes()));
        saved.filter(|saved| saved.shard == Some(self.map.own.shard)).unwrap_or_default().gained
    }

    /// Reminds a node that has sent a ping. A restarted target then gets the notice before the pong, and so before it serves
    /// the empty slots.
    pub(crate) fn remind_before_pong(&mut self, link: LinkId, node: NodeId) {
        let shard = self.map.record(node).map(|record| record.shard).filter(|_| self.leads());
        if let Some(kept) = shard.and_then(|shard| self.ledger().kept_for(shard)).cloned() {
            self.bus.send(link, [Message::Notice(Notice::Kept(kept))]);
        }
    }

    /// Replies to the reminders of sources, and sends those of this node.
    pub(super) fn exchange_reminders(&mut self, store: &mut dyn Store, now: Now) {
        for (from, Reminder { kept, received_at }) in std::mem::take(&mut self.moves.reminders) {
            if now.mono.since(received_at) < self.silence_timeout() && self.speaks_for(kept.target) {
                self.report_fates(from, &kept.claims, store, now);
            }
        }
        if self.ledger().kept.is_empty() || now.mono < self.moves.term.next_kept_notice || !self.is_informed()
        {
            return;
        }
        self.moves.term.next_kept_notice = now.mono + REMINDER;
        self.end_overtaken(store, now);
        for kept in self.ledger().kept.clone() {
            if let Some(target) = self.map.primary_in(kept.target.shard) {
                self.send_notice(target.id, Notice::Kept(kept));
            } else if !self.map.shards().contains_key(&kept.target.shard) {
                self.take_back(&kept.claims, "the target has left the cluster", store, now);
            }
        }
    }

    fn report_fates(&mut self, source: NodeId, claims: &Claims, store: &mut dyn Store, now: Now) {
        let saved = self.saved_gains(store);
        let fates = BTreeMap::from_iter(
            claims.iter().map(|(slot, claim)| (slot, self.fate(slot, claim, &saved, store))),
        );
        let having = |fate| claims.filter(|slot, _| fates[&slot] == fate);
        let [saving, stored, unsaved, returned, superseded] =
            [None, Some(Fate::Saved), Some(Fate::Unsaved), Some(Fate::Returned), Some(Fate::Superseded)]
                .map(having);
        if !saving.is_empty() || !unsaved.is_empty() {
            store.request_snapshot();
        }
        let lost = returned.filter(|slot, claim| self.ledger().gone.get(slot) < Some(claim));
        if !lost.is_empty() {
            let text = format!(
                "This node has restarted without the keys of {}, and gives them back to {}, which still has those.",
                name_slots(&lost.slots()),
                self.label(source)
            );
            self.bus.log(Level::Warning, text);
            self.write_ledger(store, now, |ledger| ledger.gone = lost);
        }
        for (fate, claims) in [(Fate::Saved, stored), (Fate::Unsaved, unsaved)] {
            if !claims.is_empty() {
                self.send_notice(source, Notice::Fate(fate, claims));
            }
        }
        for (fate, claims) in [(Fate::Returned, returned), (Fate::Superseded, superseded)] {
            if !claims.is_empty() {
                self.deny(source, Notice::Fate(fate, claims), store, now);
            }
        }
    }

    /// Returns what has become of a slot that was handed over with the generation `claim`; `None` if that is still open.
    /// `saved` has the slots that had arrived before the last snapshot.
    fn fate(&self, slot: HashSlot, claim: Generation, saved: &Claims, store: &dyn Store) -> Option<Fate> {
        let (ledger, claim) = (self.ledger(), Some(claim));
        if saved.get(slot) >= claim || ledger.gone.get(slot) > claim && ledger.gained.get(slot) < claim {
            Some(Fate::Saved)
        } else if ledger.gained.get(slot) >= claim {
            match store.snapshots() {
                // The operator has turned them off, or an append-only file on, which may not be complete yet.
                Snapshots::Unneeded => store.obstacle().is_none().then_some(Fate::Saved),
                Snapshots::Working => None,
                Snapshots::Failing => Some(Fate::Unsaved),
            }
        } else if ledger.ready().is_some_and(|ready| ready.slots.contains(slot)) {
            // The snapshot has the whole copy, and the source repeats its release.
            None
        } else if store.has_run_writes()
            && store.keys_in(slot) > 0
            && self.map.is_own(slot)
            && !self.has_partial_copy(slot)
        {
            // Without any write, the keys are from an earlier time in which this shard had the slot.
            Some(Fate::Superseded)
        } else {
            Some(Fate::Returned)
        }
    }

    /// Handles the reply of the primary of the shard `target`.
    pub(super) fn handle_fate(
        &mut self,
        target: ShardId,
        fate: Fate,
        claims: &Claims,
        store: &mut dyn Store,
        now: Now,
    ) {
        // A late reply concerns no later hand-over of the same slots.
        let Some(kept) = self.ledger().kept_for(target).filter(|_| self.is_informed()) else { return };
        let claims = kept.claims.filter(|slot, claim| claims.get(slot) == Some(claim));
        let slots = claims.slots();
        match fate {
            _ if slots.is_empty() => {}
            Fate::Saved => self.write_ledger(store, now, |ledger| ledger.stop_keeping(&slots)),
            Fate::Unsaved => {
                let why = "the target cannot save its snapshot, so this node keeps a copy of the moved keys";
                self.end_jobs(
                    |job| job.direction == Direction::Export && job.peer == target,
                    &JobState::Failed(why.to_owned()),
                    now,
                );
            }
            Fate::Returned => self.take_back(&claims, "the target has restarted without them", store, now),
            Fate::Superseded => {
                let text = format!(
                    "This node keeps, but does not serve, the keys of {}: the target has restarted without them, and \
                     may have taken new writes in them since.",
                    name_slots(&slots)
                );
                self.bus.log(Level::Warning, text);
                self.write_ledger(store, now, |ledger| ledger.uncover(&slots));
            }
        }
    }

    /// Stops keeping the slots that have changed their owner again.
    fn end_overtaken(&mut self, store: &mut dyn Store, now: Now) {
        let claims = || self.ledger().kept.iter().flat_map(|kept| kept.claims.iter());
        let passed_on: SlotSet = claims()
            .filter(|(slot, claim)| self.map.is_taken(*slot, Some(Generation::after(Some(*claim)))))
            .map(|(slot, _)| slot)
            .collect();
        // This node has taken them back, and has then restarted from an earlier snapshot.
        let own: SlotSet = claims()
            .filter(|(slot, claim)| self.map.is_own(*slot) && self.map.own.claims.get(*slot) > Some(*claim))
            .map(|(slot, _)| slot)
            .collect();
        if !passed_on.is_empty() || !own.is_empty() {
            self.write_ledger(store, now, |ledger| {
                ledger.stop_keeping(&passed_on);
                ledger.uncover(&own);
            });
        }
    }

    fn take_back(&mut self, claims: &Claims, why: &str, store: &mut dyn Store, now: Now) {
        let slots = claims.slots();
        self.write_ledger(store, now, |ledger| {
            ledger.uncover(&slots);
            ledger.gained = Claims::of(
                claims.ranges().map(|(range, claim)| (range, Some(Generation::after(Some(claim))))),
            );
        });
        let text = format!("This node takes back {} with the keys of their move: {why}.", name_slots(&slots));
        self.bus.log(Level::Warning, text);
        self.end_jobs(|job| job.slots.overlaps(&slots), &JobState::Failed(why.to_owned()), now);
    }

    /// Returns the slots whose keys must be deleted before their move counts as finished. A node that has given up its last
    /// slot is about to be removed, so it also waits for the snapshots of its targets.
    pub(super) fn unpurged_slots(&self) -> SlotSet {
        let ledger = self.ledger();
        if self.has_slots() { ledger.purgeable() } else { ledger.stale.clone() }
    }
}
