//! A sentinel or an operator names the primary to follow.

use super::{Address, DurableRole, ElectionState, Pending, Refusal, RequestId, Role};
use tanist_protocol::FollowRequest;
use tanist_types::NodeId;

impl ElectionState {
    /// Follows a primary. The caller may connect at once; the reply follows as
    /// [`Granted::Follow`](super::Granted::Follow) when the state is durable.
    ///
    /// # Errors
    /// If a higher epoch is promised, or this node was elected as the primary of that epoch. Nothing has changed then.
    pub fn follow(&mut self, request: &FollowRequest, id: RequestId) -> Result<(), Refusal> {
        // Without an election, operators may have promoted more than one node in an epoch.
        self.follow_unless_elected(request, id, self.durable().vote.promised.leader.is_some())
    }

    /// [`ElectionState::follow`] for a node whose configuration declares it a primary. It may have resumed in an epoch in
    /// which it was a replica.
    ///
    /// # Errors
    /// As there.
    pub fn follow_if_declared(&mut self, request: &FollowRequest, id: RequestId) -> Result<(), Refusal> {
        if self.resumed { self.follow_unless_elected(request, id, false) } else { self.follow(request, id) }
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn follow_unless_elected(
        &mut self,
        request: &FollowRequest,
        id: RequestId,
        is_elected: bool,
    ) -> Result<(), Refusal> {
        self.check_group(&request.group)?;
        let promised = self.durable().vote.promised;
        let is_its_primary = is_elected && self.role == Role::Primary(request.epoch);
        if request.epoch < promised.epoch || is_its_primary {
            return Err(Refusal::Fenced(promised));
        }
        if !promised.epoch.may_jump_to(request.epoch) {
            return Err(Refusal::Jump(request.epoch));
        }
        self.join_group(&request.group);
        self.set_primary(&request.primary);
        self.wait(Pending::Follow { id });
        Ok(())
    }

    /// Lets the `OK` for an operator's command wait until the current state is durable.
    pub fn confirm_when_stored(&mut self, id: RequestId) {
        self.wait(Pending::Follow { id });
    }

    /// Follows this primary on an operator's command. Leaves the group.
    pub fn follow_manually(&mut self, primary: &Address) {
        self.end_own_removal();
        self.store.update(|state| {
            state.group = None;
            // `tanist leave` names port 0. The node may then begin another group, which needs an id of its own.
            state.log.identity.take_if(|_| primary.port == 0);
        });
        self.set_primary(primary);
    }

    /// Follows this primary, and stays in the group. So the next start does not take an old `replicaof` line for an order.
    pub fn set_primary(&mut self, primary: &Address) {
        let role = DurableRole::Replica(primary.clone());
        self.leave_role();
        self.prepared = None;
        self.role = Role::Replica;
        if self.durable().role != role {
            self.note_followed(None);
        }
        self.store.update(|state| state.role = role);
    }

    /// R8: records the node whose log this one receives from the address of its primary.
    pub fn note_followed(&mut self, primary: Option<NodeId>) {
        self.store.set(|state| &mut state.contacts.followed, primary);
    }
}
