//! Compares a loaded log with the one in the state file, and records whether that is the log of the group (rules R4 and B7).

use super::{ElectionState, PersistentState, Standing};
use crate::lineage::{Lineage, Relation};
use tanist_protocol::Seal;
use tanist_recovery::start::standing;
use tanist_types::{Epoch, LogPos, ReplId};

impl PersistentState {
    /// Returns whether the last log of this node has the replication id `kept`, but not `branch`, which has continued from it.
    ///
    /// The stored lineage can lack the last promotion, because a crash came first. The accepted epoch is durable earlier.
    #[must_use]
    pub fn has_given_up(&self, branch: ReplId, kept: ReplId) -> bool {
        let has = |id| self.log.lineage.segments().iter().any(|segment| segment.id == id);
        has(kept) && !has(branch) && self.vote.accepted <= self.log.lineage.current().epoch
    }

    /// R4: returns the epoch that the end of a loaded log has in this group. Returns `None` if the epochs in the files apply.
    ///
    /// A new group begins with a snapshot from epoch 7 of another one, and counts from epoch 0. A node restarts before it has
    /// saved, and loads that snapshot again. With epoch 7 it would win the next election, and all writes of the new group would
    /// be lost. The state file has the same replication id with the lowered epoch.
    #[must_use]
    pub fn epoch_of(&self, loaded: &Lineage) -> Option<Epoch> {
        let known = self.log.lineage.segments().iter().find(|segment| segment.id == loaded.current().id)?;
        // A replica that has copied such a snapshot stores epoch 7 until the primary's marker lowers it. It has never accepted 7.
        let epoch = if known.epoch > self.vote.accepted { Epoch::ZERO } else { known.epoch };
        // A log with members keeps its epoch: a member that has lost its state file has accepted none, and the others recognise
        // its log by that epoch. The exception is a node that has given up a restore. It has stored a lower epoch on purpose,
        // because that of the restore would outrank the group.
        (loaded.members().is_none() || known.epoch < loaded.current().epoch).then_some(epoch)
    }

    /// R4: returns whether a log continues the stored one with an epoch that the node has not accepted yet.
    ///
    /// A node crashes when its append-only file has the marker of epoch 4, and its state file is still in epoch 3. If it then
    /// stored the loaded lineage, [`Self::epoch_of`] would take epoch 4 for another group's at the next start and lower it to 0.
    /// A node with fewer writes would win the election.
    #[must_use]
    pub fn is_behind(&self, log: &Lineage) -> bool {
        let stored = self.log.lineage.current();
        (stored.epoch..log.current().epoch).contains(&self.vote.accepted)
            && log.segments().contains(&stored)
            && log.members().is_none()
    }
}

impl ElectionState {
    /// Returns how the data relates to that of the group.
    #[must_use]
    pub fn standing(&self) -> Standing {
        self.standing
    }

    /// Records that this node shares its log with its group: it has that of a primary, has replicas, or is elected.
    pub fn enter_group(&mut self) {
        self.change_standing(|_| Standing::default());
    }

    /// Changes the standing by one of the functions in [`standing`].
    pub fn change_standing(&mut self, change: impl Fn(Standing) -> Standing) {
        self.standing = change(self.standing);
        let stored = change(self.durable().log.standing);
        self.store.set(|state| &mut state.log.standing, stored);
    }

    /// Records that an operator moves this node, perhaps to another group. The sentinels and replicas of the old one
    /// must not decide about its role after a restart.
    pub fn leave_group(&mut self) {
        self.store.update(|state| {
            state.contacts.peers = crate::peers::Peers::default();
            // ID1: the id belongs to the data, which stays until another log has arrived.
            state.log.identity = state.log.identity.map(|identity| identity.with_seal(Seal::Proposed));
        });
        self.change_standing(standing::after_move);
    }

    /// Records that a full resync has replaced the log by one that ends here. The state file also gets its lineage. By both,
    /// the next process recognises older data files.
    pub fn note_new_log(&mut self, id: ReplId, end: LogPos) {
        self.store.update(|state| state.files.resync = Some((id, end)));
    }

    /// Returns whether a loaded log, which ends at `end`, lacks what the last full resync has brought.
    #[must_use]
    pub fn precedes_resync(&self, loaded: &Lineage, end: LogPos) -> bool {
        self.durable().files.resync.is_some_and(|(id, at)| {
            end < at || loaded.segments().iter().all(|s| s.id != id) && self.was_replaced(loaded, end)
        })
    }

    /// Returns whether a loaded log has no history in common with the stored one, or was restored elsewhere from a backup of it.
    #[must_use]
    pub fn is_unrelated(&self, loaded: &Lineage) -> bool {
        let is_known = |id| self.durable().log.lineage.segments().iter().any(|segment| segment.id == id);
        !loaded.segments().iter().any(|segment| is_known(segment.id))
            || self.durable().was_restored_elsewhere(loaded)
    }

    /// Returns whether a loaded log, which ends at `end`, is one that the last process had replaced.
    #[must_use]
    pub fn was_replaced(&self, loaded: &Lineage, end: LogPos) -> bool {
        let stored = &self.durable().log.lineage;
        // The state file is not written for each marker, so the node's own files can have later segments. But a backup that was
        // restored on a test host continues the stored log too, and has that host's writes instead of the group's.
        let is_newer = loaded.relation(stored.current().id, self.durable().log.end, end) == Relation::Prefix
            && !self.durable().was_restored_elsewhere(loaded);
        // Earlier versions did not store the lineage of a first sync. Their state file has end 0 and an unused id, which says
        // nothing about a log with entries.
        let is_stored = self.durable().log.end > LogPos::ZERO || self.durable().contacts.followed.is_some();
        (is_stored || end == LogPos::ZERO) && !is_newer && !stored.continues(loaded, end, LogPos(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::{Rng, RunId};

    /// A lineage from the id, the epoch and the start of each segment.
    fn lineage(segments: &[(u64, u64, u64)]) -> Lineage {
        let segment = |&(id, epoch, start)| crate::lineage::Segment {
            id: ReplId::random(&mut Rng::from_seed(id)),
            epoch: Epoch(epoch),
            start: LogPos(start),
        };
        Lineage::from_segments(segments.iter().map(segment).collect()).unwrap()
    }

    #[test]
    fn sealed_node_recognises_a_restore_by_its_replication_id_and_not_by_its_epoch() {
        let rng = &mut Rng::from_seed(9);
        let identity = Some(tanist_protocol::Identity::new(tanist_types::GroupId::random(rng), Seal::Sealed));
        let mut stored = PersistentState::fresh(rng);
        stored.log.identity = identity;
        let mut loaded = stored.log.lineage.clone();
        loaded.start_segment(ReplId::random(rng), Epoch(1 << 29), LogPos(50));
        assert!(!stored.was_restored_elsewhere(&loaded));
        loaded.start_segment(crate::Restoration::new_history(rng), Epoch(1 << 29), LogPos(60));
        assert!(stored.was_restored_elsewhere(&loaded));
        stored.log.lineage = loaded.clone();
        assert!(!stored.was_restored_elsewhere(&loaded));
    }

    #[test]
    fn only_an_earlier_or_later_state_of_the_stored_log_was_not_replaced() {
        let (rng, first, second) = (&mut Rng::from_seed(1), (1, 0, 0), (2, 1, 50));
        let mut stored = PersistentState::fresh(rng);
        (stored.log.lineage, stored.log.end) = (lineage(&[first, second]), LogPos(80));
        let state = ElectionState::start(stored, RunId::random(rng));
        for (segments, end, is_replaced, case) in [
            (&[first][..], 50, false, "an old snapshot"),
            (&[first, second], 200, false, "a newer one"),
            (&[first, second, (3, 2, 90)], 200, false, "one after another promotion"),
            (&[first], 60, true, "a tail that the group has discarded"),
            (&[first, second, (3, 1, 70)], 200, true, "a copy that has continued alone"),
            (&[first, second, (3, 1 << 21, 80)], 200, true, "a restored copy"),
            (&[(4, 0, 0)], 200, true, "another group"),
            (&[(4, 0, 0)], 0, true, "no files"),
        ] {
            assert_eq!(state.was_replaced(&lineage(segments), LogPos(end)), is_replaced, "{case}");
        }
    }
}
