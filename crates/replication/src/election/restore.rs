//! B6: an operator makes one node's data that of the whole group, or has a node give up its past for such data.

use super::{AckFloor, DurableRole, ElectionState, PersistentState, Role};
use crate::lineage::{Lineage, LogEnd, Segment};
use crate::persistent::{RestoreRecord, VoteRecord};
use crate::roster::Roster;
use tanist_recovery::guesses::{SKIPPED_EPOCHS, suggests_restore};
use tanist_recovery::members::Members;
use tanist_types::{Epoch, NodeId, ReplId, Rng};

/// Ends the replication id that a restore begins. Data files have no generation, but all versions store their replication ids.
const SUFFIX: [u8; 6] = [0xff; 6];

/// The last restore of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Restoration {
    /// The next process is to serve the data of its files (`tanist restore`), if they are still these. Earlier
    /// versions do not name them.
    Requested(Option<RestoreSource>),
    /// The restored data continues under this replication id. Entries of earlier ids are given up.
    Began(ReplId),
    /// The same, before the node has been elected or copied.
    Offered(ReplId),
}

impl Restoration {
    /// Returns the replication id under which the restored data continues, once it does.
    #[must_use]
    pub fn history(self) -> Option<ReplId> {
        match self {
            Restoration::Requested(_) => None,
            Restoration::Began(id) | Restoration::Offered(id) => Some(id),
        }
    }

    /// Draws the replication id under which restored data continues.
    #[must_use]
    pub fn new_history(rng: &mut Rng) -> ReplId {
        let mut bytes = *ReplId::random(rng).as_bytes();
        let start = bytes.len() - SUFFIX.len();
        bytes[start..].copy_from_slice(&SUFFIX);
        ReplId::from_bytes(bytes)
    }
}

/// Identifies the files that a restore was requested for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RestoreSource {
    /// The snapshot file with this checksum, or without one.
    Snapshot(Option<u64>),
    /// An append-only file of this many bytes.
    Log(u64),
}

impl PersistentState {
    /// Returns whether a loaded log has left the stored one through a restore, as that of a test host does.
    #[must_use]
    pub fn was_restored_elsewhere(&self, loaded: &Lineage) -> bool {
        let is_known = |segment: &Segment| self.log.lineage.segments().iter().any(|own| own.id == segment.id);
        let is_sealed = self.log.identity.is_some_and(|identity| identity.is_sealed());
        let mut unknown = loaded.segments().windows(2).rev().take_while(|pair| !is_known(&pair[1]));
        unknown.any(|pair| {
            pair[1].id.as_bytes().ends_with(&SUFFIX)
                || !is_sealed && suggests_restore(pair[0].epoch, pair[1].epoch)
        })
    }

    /// B11: whether a restore waits for the copies of the former members. Without sentinels, none of them is elected.
    #[inline]
    #[must_use]
    pub fn awaits_copies(&self, is_in_cluster: bool) -> bool {
        self.restore.former_members.is_some()
            && (is_in_cluster || !self.contacts.peers.sentinels().is_empty())
    }
}

impl ElectionState {
    /// Removes the request of a restore without carrying it out.
    pub fn drop_restore_request(&mut self) {
        self.store.update(|state| state.restore.last = None);
    }

    /// Becomes the primary of a restored group, whatever its role was. `loaded` is the epoch of its log. Returns the
    /// new epoch.
    ///
    /// A group without elections and quorum commit stays in epoch zero, in which `REPLICAOF` can make any node the
    /// primary of any other one.
    pub fn restore(&mut self, loaded: Epoch, commits_by_quorum: bool) -> Epoch {
        let known = self.durable().vote.promised.epoch.max(self.durable().vote.accepted).max(loaded);
        if known > Epoch::ZERO || commits_by_quorum || !self.durable().contacts.peers.sentinels().is_empty() {
            let last_skipped = (known.0 | (SKIPPED_EPOCHS / 16 - 1)).saturating_add(SKIPPED_EPOCHS);
            self.note_past_epoch(Epoch(last_skipped));
        }
        self.role = Role::Idle;
        self.store.set(|state| &mut state.files.resync, None);
        self.enter_group();
        self.stop_relying_on_disk();
        let service = self.durable().service;
        let epoch = self.promote_manually();
        self.store.set(|state| &mut state.service, service);
        epoch
    }

    /// Whether a loaded log is from before this node's last restore, as the backup is until a snapshot replaces it. A later log
    /// may lack the restore too, so an append-only file, which keeps acknowledged writes, must also end in an earlier epoch.
    #[must_use]
    pub fn precedes_restore(&self, loaded: &Lineage, is_snapshot: bool) -> bool {
        let Some(id) = self.durable().restore.last.and_then(Restoration::history) else { return false };
        let mut stored = self.durable().log.lineage.segments().iter();
        let is_earlier = stored.any(|segment| segment.id == id && loaded.current().epoch < segment.epoch);
        loaded.segments().iter().all(|segment| segment.id != id) && (is_snapshot || is_earlier)
    }

    /// Records the replication id under which the restored data continues.
    pub fn note_restored(&mut self, id: ReplId) {
        self.store.update(|state| state.restore.last = Some(Restoration::Offered(id)));
    }

    /// Returns whether this node has restored data that no group has taken.
    #[must_use]
    pub fn offers_restore(&self) -> bool {
        matches!(self.durable().restore.last, Some(Restoration::Offered(_)))
    }

    /// Records that the group has taken the restored data, or has replaced it.
    pub fn settle_restore(&mut self) {
        if let Some(Restoration::Offered(id)) = self.durable().restore.last {
            self.store.update(|state| state.restore.last = Some(Restoration::Began(id)));
        }
    }

    /// B11: records the members whose copies a restore waits for, or that it no longer waits.
    pub fn note_former_members(&mut self, members: Option<Members>) {
        self.store.set(|state| &mut state.restore.former_members, members);
    }

    /// Continues as a new node, without promises, members or a vote. Its log ends at `log_end`. Returns the new id.
    ///
    /// The former id never counts again, so its promises need not be kept (B2).
    pub fn start_over(&mut self, log_end: LogEnd, rng: &mut Rng) -> NodeId {
        self.stop_relying_on_disk();
        self.store.update(|state| {
            let floor = Some(AckFloor::after(log_end.epoch));
            state.vote = VoteRecord { floor, lease: state.vote.lease, ..VoteRecord::default() };
            state.log.lineage.set_members(None);
            state.contacts.roster = Roster::default();
            state.restore = RestoreRecord::default();
        });
        self.ex_primary = None;
        self.leave_group();
        self.renew_id(rng)
    }

    /// B5: gives up the role of a standalone node that may be a member of a group.
    pub fn step_down(&mut self) {
        self.role = Role::Idle;
        self.store.update(|state| state.role = DurableRole::Idle);
    }
}
