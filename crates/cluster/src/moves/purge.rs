//! Deletes the keys of the ledger's stale slots: those that were handed over, and those of aborted imports.

use super::{Store, Work};
use crate::cluster::Cluster;
use tanist_types::{HashSlot, LogPos, Now};

/// Number of keys that a slice deletes.
const SLICE_KEYS: usize = 512;

/// The progress since the ledger has last changed.
#[derive(Debug, Default)]
pub(super) struct Purge {
    /// The stale slots below this one have no keys.
    next: Option<HashSlot>,
    /// The next slice waits until the replicas have the log up to here.
    awaited: LogPos,
}

impl Cluster {
    pub(super) fn purge(&mut self, store: &mut dyn Store, work: Work, now: Now) {
        if self.ledger().stale.is_empty() {
            return;
        }
        let slots = self.ledger().purgeable();
        if slots.is_empty() || !store.may_write() {
            return;
        }
        if self.replicated(&store.progress()) < self.moves.term.purge.awaited {
            return;
        }
        self.moves.term.has_work = true;
        if work == Work::Decisions {
            return;
        }
        let mut deleted = 0;
        while let Some(slot) = slots.first_from(self.moves.term.purge.next.unwrap_or(HashSlot::FIRST)) {
            deleted += store.delete_keys(slot, SLICE_KEYS - deleted);
            let next = if store.keys_in(slot) == 0 { slot.next() } else { Some(slot) };
            self.moves.term.purge.next = next;
            if next.is_none() {
                break;
            }
            if deleted >= SLICE_KEYS {
                self.moves.term.purge.awaited = store.progress().end;
                return store.request_acks();
            }
        }
        self.write_ledger(store, now, |ledger| ledger.stale = ledger.stale.without(&slots));
        // A restart from an earlier snapshot would bring the keys back.
        store.request_sync();
    }
}
