//! A node of a cluster, whose map decides which group it belongs to.

use super::{Address, DurableRole, ElectionState, Role, Service};
use crate::lineage::LogEnd;
use tanist_types::{NodeId, Rng};

impl ElectionState {
    /// Records the group that this node shares with others. From then on a restart leaves it without a role.
    pub fn join_group(&mut self, group: &str) {
        if self.durable().group.as_deref() != Some(group) {
            self.store.update(|state| state.group = Some(group.to_owned()));
        }
    }

    /// Continues as a new node without a group and without a role. Its log ends at `log_end`. Returns the new id.
    pub fn quit_group(&mut self, log_end: LogEnd, rng: &mut Rng) -> NodeId {
        (self.role, self.prepared) = (Role::Idle, None);
        self.store.update(|state| {
            (state.group, state.role, state.service) = (None, DurableRole::Idle, Service::Clients);
            (state.contacts.followed, state.log.identity, state.files.resync) = (None, None, None);
        });
        // The defects of its former data end. `start_over` makes it blank.
        self.enter_group();
        self.start_over(log_end, rng)
    }

    /// Follows the node `primary` of this group at this address. R8: no other one is accepted there.
    pub fn follow_in_group(&mut self, group: &str, address: &Address, primary: NodeId) {
        self.follow_manually(address);
        self.join_group(group);
        self.note_followed(Some(primary));
    }
}
