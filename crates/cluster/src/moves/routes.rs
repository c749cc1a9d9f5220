//! Where the keys of a slot are while it is being moved.

use super::Moves;
use crate::bus::{Action, Level};
use crate::claims::Generation;
use crate::cluster::{Cluster, Route};
use std::time::Duration;
use tanist_types::{HashSlot, Mono, Now, SlotSet};

/// How long clients wait for the next step of the other shard.
const WAIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether clients wait for the decision about a hand-over, and for its result in the map.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Wait {
    Until(Mono),
    #[default]
    Over,
}

impl Wait {
    pub(super) fn begin(now: Now) -> Wait {
        Wait::Until(now.mono + WAIT_TIMEOUT)
    }
}

impl Cluster {
    /// Returns the route of a slot if the map does not have it.
    #[inline]
    pub(crate) fn detour(&self, slot: HashSlot) -> Option<Route<'_>> {
        let Moves { ledger, term, .. } = &self.moves;
        let is_idle = ledger.is_at_rest()
            && term.export.is_none()
            && term.unclaimed.is_none()
            && term.open_slots.is_empty();
        if is_idle { None } else { self.find_detour(slot) }
    }

    #[inline(never)]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn find_detour(&self, slot: HashSlot) -> Option<Route<'_>> {
        let (ledger, term) = (self.ledger(), &self.moves.term);
        let redirect =
            |owner| if self.is_open_for_export(slot) { Route::Asked(owner) } else { Route::Moved(owner) };
        // An operator may have given the slot to a third shard while the source was down.
        let is_taken = |generation| self.map.is_taken(slot, generation);
        if term.unclaimed.as_ref().is_some_and(|(slots, _)| slots.contains(slot))
            && !is_taken(ledger.gained.get(slot))
        {
            Some(Route::Here)
        } else if self.held_slots().is_some_and(|held| held.contains(slot)) {
            Some(Route::Held)
        } else if let Some(released) =
            ledger.released.as_ref().filter(|released| released.slots.contains(slot))
        {
            Some(self.map.primary_in(released.target.shard).map_or(Route::Undecided, redirect))
        } else if self.map.is_own(slot) {
            // The data is older than the map, as after a restart from a snapshot. Its part of a copy is deleted first,
            // because it can have a part of a collection, or a key that was deleted.
            self.has_partial_copy(slot).then_some(Route::Held)
        } else if ledger
            .ready()
            .is_some_and(|ready| ready.slots.contains(slot) && !is_taken(Some(ready.generation)))
            && self.leads()
        {
            // The source redirects as soon as it has appended the release, and some clients follow only one redirect.
            Some(if term.wait == Wait::Over { Route::Undecided } else { Route::Held })
        } else {
            self.map.owner(slot).map(redirect)
        }
    }

    /// Whether the log of this node does not have the keys of a slot, whatever the map says.
    pub(crate) fn is_away(&self, slot: HashSlot) -> bool {
        let ledger = self.ledger();
        let is_gone = ledger.gone.get(slot).is_some_and(|gone| Some(gone) >= self.map.own.claims.get(slot));
        is_gone || ledger.hidden().any(|slots| slots.contains(slot))
    }

    /// Whether a slot belongs to another shard, or to none. One that is released does, whatever the map has.
    #[must_use]
    pub fn has_left(&self, slot: HashSlot) -> bool {
        self.released_with(slot).is_some() || !self.is_in_own_shard(slot) && self.route(slot) != Route::Here
    }

    /// Returns the generation of a slot after the last hand-over with which this shard has given it up.
    #[must_use]
    pub fn handed_over(&self, slot: HashSlot) -> Option<u32> {
        self.released_with(slot).or(self.ledger().gone.get(slot)).map(|generation| generation.0)
    }

    fn released_with(&self, slot: HashSlot) -> Option<Generation> {
        self.ledger().released.as_ref().filter(|it| it.slots.contains(slot)).map(|it| it.generation)
    }

    /// Whether this node has some keys of a slot that are about to be deleted or completed.
    pub(crate) fn has_partial_copy(&self, slot: HashSlot) -> bool {
        let ledger = self.ledger();
        ledger.hidden().any(|slots| slots.contains(slot))
            && !ledger.ready().is_some_and(|ready| ready.slots.contains(slot))
    }

    /// Returns the slots whose keys clients must not see, and which must neither expire nor be evicted.
    #[must_use]
    pub fn hidden_slots(&self) -> SlotSet {
        self.ledger().hidden().fold(SlotSet::new(), |all, slots| all.union(slots))
    }

    /// Returns the slots whose keys the clients of this primary see.
    #[must_use]
    pub fn served_slots(&self) -> SlotSet {
        let mapped = self.map.own_slots().without(&self.released_slots()).without(&self.hidden_slots());
        match &self.moves.term.unclaimed {
            Some((slots, _)) => mapped.union(slots),
            None => mapped,
        }
    }

    /// Returns the slots that this shard has handed over, and whose keys it still keeps whole.
    #[must_use]
    pub fn released_slots(&self) -> SlotSet {
        self.ledger().released.as_ref().map(|handover| handover.slots.clone()).unwrap_or_default()
    }

    /// The slots whose keys must not change, because their copy is complete.
    #[must_use]
    pub fn held_slots(&self) -> Option<&SlotSet> {
        self.moves.term.export.as_ref()?.held()
    }

    /// Whether a flush would delete keys that the source may release at any time.
    #[must_use]
    pub fn awaits_release(&self) -> bool {
        self.ledger().ready().is_some()
    }

    /// Whether clients wait for the next step of another shard. After some time they get errors instead.
    #[must_use]
    pub fn delays_clients(&self) -> bool {
        self.moves.term.wait != Wait::Over
    }

    /// Whether the map is about to get a new owner of slots that clients are redirected to already. Some clients follow
    /// `MOVED` only by loading the map again.
    #[must_use]
    pub fn awaits_owner(&self) -> bool {
        let is_outdated = self
            .ledger()
            .released
            .as_ref()
            .is_some_and(|released| released.slots.overlaps(self.map.own_slots()));
        self.delays_clients() && (is_outdated || self.moves.term.unclaimed.is_some())
    }

    pub(super) fn limit_wait(&mut self, now: Now) {
        if matches!(self.moves.term.wait, Wait::Until(until) if until <= now.mono) {
            self.moves.term.wait = Wait::Over;
            self.bus.actions.push(Action::Settled);
            let slots = self.undecided_slots();
            if !slots.is_empty() {
                let text = format!(
                    "The hand-over of the slots {slots} is undecided, and waits for the other shard."
                );
                self.bus.log(Level::Warning, text);
            }
        }
    }

    /// Returns the slots of the hand-overs that the other shard has not completed in time.
    pub(crate) fn undecided_slots(&self) -> SlotSet {
        let ledger = self.ledger();
        let waiting = ledger
            .ready()
            .into_iter()
            .chain(&ledger.released)
            .filter(|_| self.leads() && !self.delays_clients());
        waiting.fold(SlotSet::new(), |all, handover| all.union(&handover.slots))
    }

    /// Returns the slots that this node has yet to hand over, take over or empty.
    pub(crate) fn moving_slots(&self) -> SlotSet {
        let hidden = self.hidden_slots().without(&self.ledger().stale).union(&self.unpurged_slots());
        self.moves.jobs.running.iter().fold(hidden, |all, job| all.union(&job.left))
    }
}
