//! T5: a restarted node becomes the primary again without an election. Also records what it needs for that.

use super::{Address, DurableRole, ElectionState, PersistId, Role};
use crate::own_snapshots::OwnSnapshots;
use crate::peers::{KnownSentinel, Peers};
use tanist_protocol::Partner;
use tanist_recovery::members::Members;
use tanist_types::Epoch;

impl ElectionState {
    /// Returns whether this node may resume as the primary: it has no role, and it has promised no later epoch, in
    /// which another node may have been promoted.
    #[must_use]
    pub fn may_resume(&self) -> bool {
        self.role == Role::Idle && self.durable().vote.promised.epoch <= self.durable().vote.accepted
    }

    /// Resumes as the primary of its last epoch. An election since then has a later epoch, and its primary takes
    /// precedence. Entries that only others have are lost. Returns the epoch.
    ///
    /// # Panics
    /// If the node may not resume: a bug of the caller.
    pub fn resume(&mut self) -> Epoch {
        assert!(
            self.may_resume(),
            "T5: cannot resume as {:?} with promise {:?}",
            self.role,
            self.durable().vote.promised
        );
        let epoch = self.durable().vote.accepted;
        self.role = Role::Primary(epoch);
        self.resumed = true;
        self.ex_primary = None;
        self.prepared = None;
        // After the next restart, this node must recognise the history of its replicas.
        self.standalone_until =
            self.store.update(|state| (state.vote.floor, state.role) = (None, DurableRole::Primary));
        epoch
    }

    /// Removes the stored primary, because the configuration names none.
    pub fn forget_primary(&mut self) {
        if self.role == Role::Replica {
            self.role = Role::Idle;
            self.store.update(|state| state.role = DurableRole::Primary);
        }
    }

    /// Gives up the role of a new standalone node: it may be a member of a group that has lost its files.
    pub fn await_assignment(&mut self) {
        if matches!(self.role, Role::Primary(_)) && !self.durable().has_dependents() {
            self.step_down();
        }
    }

    /// Records the members of quorum commit. A node that restarts without its log is bound by them.
    pub fn note_members(&mut self, members: &Members) {
        if self.durable().members() != Some(members) {
            self.store.update(|state| state.log.lineage.set_members(Some(members.clone())));
        }
    }

    /// Records that the log has no members of quorum commit, so that the state file does not keep an old list.
    pub fn note_no_members(&mut self) {
        if self.durable().members().is_some() && self.closed_floor.is_none() {
            self.store.rewrite();
        }
    }

    /// Records whether the sentinels use `pick-policy majority`.
    pub fn set_majority(&mut self, majority: bool) {
        self.store.set(|state| &mut state.vote.majority, majority);
    }

    /// Records a sentinel that monitors this node.
    pub fn note_sentinel(&mut self, sentinel: KnownSentinel) {
        self.change_peers(|peers| peers.add_sentinel(sentinel));
    }

    /// Records the address under which sentinels name this node as the primary.
    pub fn note_own_address(&mut self, address: &Address) {
        self.change_peers(|peers| peers.set_own_address(address));
    }

    /// Records a replica that has this node's data.
    pub fn note_replica(&mut self, replica: Address) {
        self.change_peers(|peers| peers.set_departed(&replica, false));
        if self.change_peers(|peers| peers.add_replica(replica)) {
            self.replicas_since = self.newest();
        }
    }

    /// Records that a replica has missed writes of this primary, because it had disconnected.
    pub fn note_departure(&mut self, replica: &Address) {
        if self.is_primary() {
            self.change_peers(|peers| peers.set_departed(replica, true));
        }
    }

    /// ID8: records the nodes with which this one has a link.
    pub fn note_partners(&mut self, linked: &[Partner]) {
        let partners = self.durable().contacts.partners.with(linked);
        if partners != self.durable().contacts.partners {
            self.replicas_since = self.store.update(|state| state.contacts.partners = partners);
        }
    }

    /// Removes the stored partners for which `stays` returns false.
    pub fn retain_partners(&mut self, stays: impl Fn(&Partner) -> bool) {
        let partners = self.durable().contacts.partners.filtered(stays);
        self.store.set(|state| &mut state.contacts.partners, partners);
    }

    /// Removes the stored sentinels and replicas for which the functions return false.
    pub fn retain_peers(
        &mut self,
        sentinel: impl FnMut(&KnownSentinel) -> bool,
        replica: impl FnMut(&Address) -> bool,
    ) {
        self.change_peers(|peers| peers.retain(sentinel, replica));
    }

    /// Stores the peers if `change` returns that it has changed them. Returns the same.
    fn change_peers(&mut self, change: impl FnOnce(&mut Peers) -> bool) -> bool {
        let mut peers = self.durable().contacts.peers.clone();
        let is_changed = change(&mut peers);
        if is_changed {
            self.store.update(|state| state.contacts.peers = peers);
        }
        is_changed
    }

    /// Records the checksum of a snapshot file that is about to replace the current one. Returns the state that must be
    /// durable before.
    pub fn announce_snapshot(&mut self, checksum: Option<u64>) -> PersistId {
        let snapshots = self.durable().files.snapshots.with_next(checksum);
        self.store.set(|state| &mut state.files.snapshots, snapshots);
        self.newest()
    }

    /// Records the checksum of the current snapshot file; `None` if there is no file.
    pub fn set_snapshot(&mut self, file: Option<Option<u64>>) {
        self.store.set(|state| &mut state.files.snapshots, OwnSnapshots::only(file));
    }
}
