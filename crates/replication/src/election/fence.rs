//! F1 to F3: the leader of an election requests a promise.

use super::{ElectionState, Granted, Pending, PersistentState, Promise, Refusal, RequestId};
use crate::election::{AckFloor, DurableRole, Role};
use crate::lineage::LogEnd;
use tanist_protocol::FenceRequest;
use tanist_types::Epoch;

/// Permission to answer a fence: the promise is durable, or need not be (F5). Only [`ElectionState`] creates it.
#[derive(Debug)]
pub struct FenceGrant {
    id: RequestId,
    epoch: Epoch,
}

/// F3: the reply to a fence, with the state of the node's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FenceAnswer {
    /// The request to reply to.
    pub id: RequestId,
    /// The promised epoch.
    pub epoch: Epoch,
    /// The end of its log as applied in memory.
    pub log_end: LogEnd,
    /// The log end from which on its log may be counted.
    pub floor: Option<AckFloor>,
    /// X3: the uninterrupted epoch as the primary, see [`ElectionState::ex_primary`].
    pub ex_primary: Option<Epoch>,
}

impl FenceGrant {
    /// Builds the reply; `log_end` is the current end of the log.
    #[must_use]
    pub fn answer(self, election: &ElectionState, log_end: LogEnd) -> FenceAnswer {
        FenceAnswer {
            id: self.id,
            epoch: self.epoch,
            log_end,
            floor: election.durable().vote.floor,
            ex_primary: election.ex_primary(),
        }
    }
}

impl ElectionState {
    /// Promises an epoch. The promise takes effect at once (F2): the caller applies the returned role change before
    /// anything else. The reply follows as [`Granted::Fence`] when the promise is durable.
    ///
    /// # Errors
    /// If the promise cannot be given (F1). Nothing has changed then.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn fence(&mut self, request: &FenceRequest, id: RequestId) -> Result<(), Refusal> {
        self.check_group(&request.group)?;
        if let Some((own, known)) = self.durable().log.identity.zip(request.identity)
            && own.excludes(known.group)
        {
            return Err(Refusal::WrongGroup(own.group.to_string()));
        }
        let new = Promise { epoch: request.epoch, leader: Some(request.leader) };
        let promised = self.durable().vote.promised;
        if new == promised && self.durable().vote.accepted < request.epoch {
            self.wait(Pending::Fence { id, epoch: request.epoch });
            return Ok(());
        }
        if request.epoch <= promised.epoch {
            return Err(Refusal::Fenced(promised));
        }
        if !promised.epoch.may_jump_to(request.epoch) {
            return Err(Refusal::Jump(request.epoch));
        }
        self.identity_of_leader = request.identity;
        self.leave_role();
        let promise = |state: &mut PersistentState| {
            state.vote.promised = new;
            state.group = Some(request.group.clone());
            state.role = DurableRole::Idle;
        };
        let state = if let Some(prepared) = self.prepared_promise(&request.group, new) {
            self.store.update_with_next_write(promise);
            prepared
        } else {
            self.prepared = None;
            self.store.update(promise)
        };
        self.wait_for(state, Pending::Fence { id, epoch: request.epoch });
        Ok(())
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn grant_fence(&self, id: RequestId, epoch: Epoch) -> Granted {
        // Otherwise a later promise has replaced it, or the node already follows that epoch's primary and its log keeps
        // changing.
        let current = self.durable().vote.promised.epoch == epoch && self.durable().vote.accepted < epoch;
        if current && self.role == Role::Idle {
            Granted::Fence(FenceGrant { id, epoch })
        } else {
            Granted::Superseded { id, refusal: Refusal::Fenced(self.durable().vote.promised) }
        }
    }
}
