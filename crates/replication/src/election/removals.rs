//! RM1, RM3: how a node stores the removals of its group, and its own.

use super::ElectionState;
use crate::persistent::RemovalRecord;
use tanist_protocol::{Address, Removals};
use tanist_types::GroupId;

impl ElectionState {
    /// Returns the removals of the group whose data this node has.
    #[must_use]
    pub fn removals(&self) -> Removals {
        match &self.durable().contacts.removals {
            RemovalRecord::Others(group, removals) if self.identity_in(*group).is_some() => removals.clone(),
            _ => Removals::default(),
        }
    }

    /// Adds to the stored removals of `group`. Those of another group are dropped.
    pub fn add_removals(&mut self, group: GroupId, removals: &Removals) {
        let all = match &self.durable().contacts.removals {
            RemovalRecord::Own => return,
            RemovalRecord::Others(stored, known) if *stored == group => known.merged(removals),
            RemovalRecord::Others(..) | RemovalRecord::None => removals.clone(),
        };
        self.store.set(|state| &mut state.contacts.removals, RemovalRecord::Others(group, all));
    }

    /// Returns whether this node was removed from its group, and no operator has given it a role since.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.durable().contacts.removals == RemovalRecord::Own
    }

    /// Leaves the group that has removed this node, and follows port 0 of this host, as after `tanist leave`.
    pub fn follow_nothing(&mut self, host: String) -> Address {
        let nowhere = Address { host, port: 0 };
        self.follow_manually(&nowhere);
        self.store.update(|state| state.contacts.removals = RemovalRecord::Own);
        nowhere
    }

    /// Records that an operator has given this node a role.
    pub(super) fn end_own_removal(&mut self) {
        if self.is_removed() {
            self.store.update(|state| state.contacts.removals = RemovalRecord::None);
        }
    }
}
