//! The target's part of a hand-over, until it has reported that it has all keys.

use super::jobs::{JobId, JobState};
use super::ledger::{Extent, Handover};
use super::message::{Offer, Transfer};
use super::routes::Wait;
use super::{PATIENCE, Store, WINDOW};
use crate::bus::{Level, LinkId};
use crate::claims::Generation;
use crate::cluster::Cluster;
use std::collections::VecDeque;
use std::time::Duration;
use tanist_types::{LogPos, Mono, NodeId, Now, SlotSet};

const UNEXPECTED: &str = "it has sent an unexpected message";

/// How far the clock of a target may be ahead, including the delay of the offer. Expiry times are absolute.
const MAX_CLOCK_LEAD_MS: i64 = 5000;

/// A disk that takes this long for the map hangs.
const DISK_TEST: Duration = Duration::from_secs(30);

/// An offer that waits for its turn.
#[derive(Debug)]
pub(super) struct Offered {
    pub(super) link: LinkId,
    from: NodeId,
    offer: Box<Offer>,
    /// When it has arrived, or the import before it has last run.
    since: Mono,
    /// By how many milliseconds this node's clock was ahead of the time in the offer.
    lead: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// The keys that the slots had before are being deleted.
    Clearing,
    Copying,
    /// The end mark has arrived, but some bytes are not applied yet.
    Ending,
    /// The log has all keys, and waits for its commit.
    Complete,
}

/// The running hand-over of a target.
#[derive(Debug)]
pub(super) struct Import {
    pub(super) handover: Handover,
    pub(super) link: LinkId,
    pub(super) job: JobId,
    source: NodeId,
    /// See [`Offered::lead`].
    lead: i64,
    stage: Stage,
    unapplied: VecDeque<Vec<u8>>,
    /// Bytes of the copy that have arrived, that were applied, and that were reported as applied.
    received: u64,
    applied: u64,
    reported: u64,
    /// The next report, and the end of the log that the replicas must have first.
    checkpoint: Option<(u64, LogPos)>,
    /// Whether the applied bytes end with a command.
    is_whole: bool,
    last_message: Mono,
    /// When the files of the replicas last had the whole ledger.
    synced_at: Mono,
    /// Since when the copy waits for the test of the disk.
    testing_since: Option<Mono>,
    failure: Option<String>,
}

impl Import {
    /// Has it aborted.
    pub(super) fn fail(&mut self, why: &str) {
        self.failure.get_or_insert_with(|| why.to_owned());
    }
}

/// Why an offer is not accepted.
enum Rejection {
    Final(String),
    /// It may end soon.
    Passing(String),
}

impl Cluster {
    pub(super) fn import_received(
        &mut self,
        link: LinkId,
        from: NodeId,
        transfer: Transfer,
        now: Now,
    ) -> Result<(), &'static str> {
        let term = &mut self.moves.term;
        let is_queued = term.offers.iter().any(|offered| offered.link == link);
        let mut import = term.import.as_mut().filter(|import| import.link == link);
        import.iter_mut().for_each(|import| import.last_message = now.mono);
        match (transfer, import) {
            (Transfer::Offer(offer), None) if !is_queued => {
                let lead = now.wall().0.saturating_sub(offer.clock.0);
                term.offers.push_back(Offered { link, from, offer, since: now.mono, lead });
                self.bus.keep(link);
            }
            (Transfer::Data(bytes), import) if bytes.is_empty() => {
                let reported = import.map_or(0, |import| import.reported);
                self.send_transfer(link, Transfer::Applied(reported));
            }
            (Transfer::Data(bytes), Some(import))
                if import.stage == Stage::Copying && import.received - import.reported < WINDOW =>
            {
                import.received += bytes.len() as u64;
                import.unapplied.push_back(bytes);
            }
            (Transfer::End, Some(import)) if import.stage == Stage::Copying => import.stage = Stage::Ending,
            (Transfer::Abort(why), Some(import)) => import.fail(&why),
            (Transfer::Abort(_), None) => {}
            _ => return Err(UNEXPECTED),
        }
        Ok(())
    }

    /// Whether the import that [`Store::begin_import`] has begun still runs.
    #[must_use]
    pub fn is_importing(&self) -> bool {
        self.moves.term.import.is_some()
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn advance_import(&mut self, store: &mut dyn Store, now: Now) {
        self.moves.term.offers.retain(|offered| self.bus.links.contains_key(&offered.link));
        if self.moves.term.import.is_none() && store.may_write() {
            // HO1: a part of the keys is of no use without its connection.
            if let Some((handover, Extent::Copying)) = self.ledger().import.clone() {
                self.discard(&handover, store, now);
            }
            self.consider_offer(store, now);
        }
        let Some(mut import) = self.moves.term.import.take() else {
            // The replies to its keepalives would let the source wait without end.
            let is_late = |offered: &Offered| !store.may_write() && now.mono.since(offered.since) >= PATIENCE;
            if self.moves.term.offers.front().is_some_and(is_late)
                && let Some(offered) = self.moves.term.offers.pop_front()
            {
                self.abort_transfer(offered.link, super::HELD_WRITES, now);
            }
            return;
        };
        self.moves.term.offers.iter_mut().for_each(|offered| offered.since = now.mono);
        self.moves
            .jobs
            .running
            .iter_mut()
            .filter(|job| job.id == import.job)
            .for_each(|job| job.contact_at = now.mono);
        match self.continue_import(&mut import, store, now) {
            // The source closes the connection. From here on, only its decision ends the import (HO4).
            Ok(()) if import.stage == Stage::Complete && self.has_stored_copy(store) => {
                self.send_transfer(import.link, Transfer::Ready);
            }
            Ok(()) => self.moves.term.import = Some(import),
            Err(why) => {
                self.abort_transfer(import.link, &why, now);
                self.end_jobs(|job| job.id == import.job && !job.is_requested, &JobState::Failed(why), now);
                self.moves.term.has_work |= store.may_write();
            }
        }
    }

    /// Ends an import, and has its keys deleted.
    pub(super) fn discard(&mut self, handover: &Handover, store: &mut dyn Store, now: Now) {
        self.bus.log(
            Level::Notice,
            format!("The import of {} was aborted.", super::jobs::name_slots(&handover.slots)),
        );
        self.write_ledger(store, now, |ledger| {
            (ledger.import, ledger.stale) = (None, ledger.stale.union(&handover.slots))
        });
    }

    fn consider_offer(&mut self, store: &mut dyn Store, now: Now) {
        let Some(offered) = self.moves.term.offers.pop_front() else { return };
        match self.rejection(&offered, store) {
            None => self.begin_import(offered, store, now),
            Some(Rejection::Passing(_)) if now.mono.since(offered.since) < PATIENCE => {
                self.moves.term.offers.push_front(offered)
            }
            Some(Rejection::Passing(why) | Rejection::Final(why)) => {
                self.abort_transfer(offered.link, &why, now)
            }
        }
    }

    /// HO2: the shard accepts only slots that it neither has nor is handing over.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn rejection(&self, offered: &Offered, store: &dyn Store) -> Option<Rejection> {
        let (Offer { handover, job, safety, .. }, ledger) = (&*offered.offer, self.ledger());
        let refuse = |why: &str| Some(Rejection::Final(why.to_owned()));
        let defer = |why: &str| Some(Rejection::Passing(why.to_owned()));
        if handover.target.shard != self.map.own.shard {
            refuse("it has left its shard")
        } else if self.job(*job).is_some_and(|job| job.is_requested && job.state != JobState::Running) {
            refuse("its request has ended")
        } else if let Some(lack) = self.safety(store).shortfall(*safety) {
            refuse(&format!("{lack}, so it could lose what the source has acknowledged"))
        } else if ledger.import.is_some() || self.moves.term.unclaimed.is_some() {
            defer("its last import is not finished")
        } else if ledger.released.as_ref().is_some_and(|released| released.slots.overlaps(&handover.slots)) {
            defer("it has not finished handing over these slots")
        } else if !handover.slots.is_subset(&self.map.slots_of(offered.from)) {
            defer("its map has another owner of these slots")
        } else {
            self.obstacle_to_import(store).map(Rejection::Passing)
        }
    }

    fn obstacle_to_import(&self, store: &dyn Store) -> Option<String> {
        let is_alone = self.map.own_shard().replicas().next().is_some() && self.running_replicas() == 0;
        let alone = || {
            is_alone.then(|| {
                "none of its replicas replies. Restart one, or remove them with CLUSTER FORGET".to_owned()
            })
        };
        // It would serve the slots, but could not claim them.
        let unsaved = || self.cannot_save().then(|| "it cannot write its cluster-config-file".to_owned());
        self.obstacle(store).or_else(unsaved).or_else(alone).or_else(|| store.obstacle_to_import())
    }

    fn begin_import(&mut self, offered: Offered, store: &mut dyn Store, now: Now) {
        let Offered { link, from, offer, lead, .. } = offered;
        self.note_import(&offer, from, now);
        let Offer { mut handover, job, .. } = *offer;
        let ledger = self.ledger();
        let known =
            [&self.map.generations, &ledger.gained, &ledger.gone].map(|known| known.highest(&handover.slots));
        handover.generation = handover.generation.max(Generation::after(known.into_iter().max().flatten()));
        // HO2: a key that the source has deleted must not return.
        let used: SlotSet = handover.slots.iter().filter(|slot| store.keys_in(*slot) > 0).collect();
        if let keys @ 1.. = used.without(&ledger.stale).iter().map(|slot| store.keys_in(slot)).sum::<usize>()
        {
            let text = format!(
                "This node imports slots in which it has {keys} keys from an earlier time, and deletes those."
            );
            self.bus.log(Level::Warning, text);
        }
        self.write_ledger(store, now, |ledger| {
            (ledger.import, ledger.stale) =
                (Some((handover.clone(), Extent::Copying)), ledger.stale.union(&used));
            ledger.stop_keeping(&handover.slots);
        });
        store.begin_import();
        self.moves.term.import = Some(Box::new(Import {
            handover,
            link,
            job,
            source: from,
            lead,
            stage: Stage::Clearing,
            unapplied: VecDeque::new(),
            received: 0,
            applied: 0,
            reported: 0,
            checkpoint: None,
            is_whole: true,
            last_message: now.mono,
            synced_at: now.mono,
            testing_since: None,
            failure: None,
        }));
    }

    /// The error is why the hand-over must be aborted.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn continue_import(
        &mut self,
        import: &mut Import,
        store: &mut dyn Store,
        now: Now,
    ) -> Result<(), String> {
        let broken =
            || self.broken_connection(import.link, import.source, import.handover.source).map(str::to_owned);
        import
            .failure
            .clone()
            .or_else(broken)
            .or_else(|| self.obstacle_to_import(store))
            .map_or(Ok(()), Err)?;
        if now.mono.since(import.last_message) >= self.silence_timeout() {
            return Err("the source has sent nothing in time".to_owned());
        }
        if import.handover.slots.overlaps(self.map.own_slots()) {
            return Err("an operator has assigned the slots to it".to_owned());
        }
        if self.have_replicas_synced(store) {
            import.synced_at = now.mono;
        } else if now.mono.since(import.synced_at) >= PATIENCE {
            return Err(
                "one of its replicas does not sync its append-only file; `tanist status` names it".to_owned()
            );
        }
        if import.stage == Stage::Clearing && !self.ledger().stale.overlaps(&import.handover.slots) {
            // A full disk would otherwise show only while the source holds its clients.
            if self.test_disk(now.mono) && self.have_replicas_synced(store) {
                import.stage = Stage::Copying;
                self.send_transfer(import.link, Transfer::Accept(import.handover.generation));
            } else if now.mono.since(*import.testing_since.get_or_insert(now.mono)) >= DISK_TEST {
                return Err("its disk does not take its cluster-config-file".to_owned());
            }
        }
        if store.may_write() {
            self.apply_copy(import, store, now)?;
        }
        self.report_applied(import, store);
        Ok(())
    }

    fn has_stored_copy(&self, store: &dyn Store) -> bool {
        self.has_stored_ledger(store) && self.have_replicas_synced(store)
    }

    fn apply_copy(&mut self, import: &mut Import, store: &mut dyn Store, now: Now) -> Result<(), String> {
        if let Some(bytes) = import.unapplied.pop_front() {
            import.is_whole = store.import(&import.handover.slots, &bytes)?;
            import.applied += bytes.len() as u64;
            if import.lead > MAX_CLOCK_LEAD_MS && store.has_expiring() {
                let seconds = import.lead / 1000;
                return Err(format!(
                    "its clock is {seconds} seconds ahead, so it would delete keys before their expiry"
                ));
            }
            self.obstacle_to_import(store).map_or(Ok(()), Err)?;
        }
        self.moves.term.has_work |= !import.unapplied.is_empty();
        if import.stage == Stage::Ending && import.unapplied.is_empty() {
            if !import.is_whole {
                return Err("the copy ends within a command".to_owned());
            }
            (import.stage, self.moves.term.wait) = (Stage::Complete, Wait::begin(now));
            self.write_ledger(store, now, |ledger| {
                ledger.import = Some((import.handover.clone(), Extent::Ready))
            });
        }
        Ok(())
    }

    /// Lets the source send more when the replicas have what was applied. So their delay, and that of the writes which wait
    /// for them, stays small.
    fn report_applied(&mut self, import: &mut Import, store: &mut dyn Store) {
        loop {
            if import.checkpoint.is_none() && import.applied > import.reported && store.may_write() {
                import.checkpoint = Some((import.applied, store.progress().end));
                store.request_acks();
            }
            let is_reached = |(_, end): &mut (u64, LogPos)| self.replicated(&store.progress()) >= *end;
            let Some((bytes, _)) = import.checkpoint.take_if(is_reached) else { return };
            import.reported = bytes;
            self.send_transfer(import.link, Transfer::Applied(bytes));
        }
    }
}
