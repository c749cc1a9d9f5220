//! T5: a restarted node becomes the primary again without an election. Also records what it needs for that.

use super::{Address, DurableRole, ElectionState, PersistId, Role};
use crate::members::Members;
use crate::peers::KnownSentinel;
use tanist_types::Epoch;

impl ElectionState {
    /// Returns whether this node may resume as the primary: it has no role, and it has promised no later epoch, in
    /// which another node may have been promoted.
    #[must_use]
    pub fn may_resume(&self) -> bool {
        self.role == Role::Idle && self.durable.promised.epoch <= self.durable.accepted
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
            self.durable.promised
        );
        let epoch = self.durable.accepted;
        self.role = Role::Primary(epoch);
        self.resumed = true;
        self.ex_primary = None;
        self.prepared = None;
        self.durable.floor = None;
        self.durable.role = DurableRole::Primary;
        self.changed();
        // After the next restart, this node must recognise the history of its replicas.
        self.standalone_until = self.newest;
        epoch
    }

    /// Removes the stored primary, because the configuration names none.
    pub fn forget_primary(&mut self) {
        if self.role == Role::Replica {
            self.role = Role::Idle;
            self.durable.role = DurableRole::Primary;
            self.changed();
        }
    }

    /// Gives up the role of a new standalone node: it may be a member of a group that has lost its files.
    pub fn await_assignment(&mut self) {
        if matches!(self.role, Role::Primary(_)) && !self.durable.has_dependents() {
            self.role = Role::Idle;
            self.durable.role = DurableRole::Idle;
            self.changed();
        }
    }

    /// Records the members of quorum commit. A node that restarts without its log is bound by them.
    pub fn note_members(&mut self, members: &Members) {
        if self.durable.members() != Some(members) {
            self.durable.lineage.set_members(Some(members.clone()));
            self.changed();
        }
    }

    /// Records that the log has no members of quorum commit, so that the state file does not keep an old list.
    pub fn note_no_members(&mut self) {
        if self.durable.members().is_some() && self.closed_floor.is_none() {
            self.changed();
        }
    }

    /// Records whether the sentinels use `pick-policy majority`.
    pub fn set_majority(&mut self, majority: bool) {
        if self.durable.majority != majority {
            self.durable.majority = majority;
            self.changed();
        }
    }

    /// Records a sentinel that monitors this node.
    pub fn note_sentinel(&mut self, sentinel: KnownSentinel) {
        if self.durable.peers.add_sentinel(sentinel) {
            self.changed();
        }
    }

    /// Records the address under which sentinels name this node as the primary.
    pub fn note_own_address(&mut self, address: &Address) {
        if self.durable.peers.set_own_address(address) {
            self.changed();
        }
    }

    /// Records a replica that has this node's data.
    pub fn note_replica(&mut self, replica: Address) {
        if self.durable.peers.set_departed(&replica, false) {
            self.changed();
        }
        if self.durable.peers.add_replica(replica) {
            self.changed();
            self.replicas_since = self.newest;
        }
    }

    /// Records that a replica has missed writes of this primary, because it had disconnected.
    pub fn note_departure(&mut self, replica: &Address) {
        if self.is_primary() && self.durable.peers.set_departed(replica, true) {
            self.changed();
        }
    }

    /// Removes the stored sentinels and replicas for which the functions return false.
    pub fn retain_peers(
        &mut self,
        sentinel: impl FnMut(&KnownSentinel) -> bool,
        replica: impl FnMut(&Address) -> bool,
    ) {
        if self.durable.peers.retain(sentinel, replica) {
            self.changed();
        }
    }

    /// Records the checksum of a snapshot file that is about to replace the current one. Returns the state that must be
    /// durable before.
    pub fn announce_snapshot(&mut self, checksum: Option<u64>) -> PersistId {
        if self.durable.snapshots.add_next(checksum) {
            self.changed();
        }
        self.newest
    }

    /// Records the checksum of the current snapshot file; `None` if there is no file.
    pub fn set_snapshot(&mut self, file: Option<Option<u64>>) {
        if self.durable.snapshots.set_current(file) {
            self.changed();
        }
    }
}
