//! Promotion by the leader of an election (T1 to T3) or by an operator.

use super::{DurableRole, ElectionState, Granted, Pending, Promise, Refusal, RequestId, Role, Service};
use crate::lineage::LogEnd;
use tanist_protocol::PromoteRequest;
use tanist_recovery::start::standing;
use tanist_types::Epoch;

impl ElectionState {
    /// Accepts a promotion; `log_end` is the end of the log. It takes effect with [`Granted::Promote`], when the accepted
    /// epoch is durable.
    ///
    /// # Errors
    /// If the node cannot be the primary of that epoch (T1). Nothing has changed then.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn promote(
        &mut self,
        request: &PromoteRequest,
        log_end: LogEnd,
        id: RequestId,
    ) -> Result<(), Refusal> {
        self.check_group(&request.group)?;
        let promised = self.durable().vote.promised;
        if request.node != self.durable().node || request.run != self.run {
            return Err(Refusal::WrongRun(self.run));
        }
        if promised != (Promise { epoch: request.epoch, leader: Some(request.leader) }) {
            return Err(Refusal::NoPromise(promised));
        }
        // The epoch is accepted already: the node was, is or becomes its primary, or follows it.
        if self.durable().vote.accepted >= request.epoch {
            return Err(Refusal::NoPromise(promised));
        }
        // An operator has named a primary since the fence.
        if self.role != Role::Idle {
            return Err(Refusal::NoPromise(promised));
        }
        if !request.force && !self.voting(log_end) {
            return Err(Refusal::NotVoting);
        }
        if log_end != request.log_end {
            return Err(Refusal::Stale(log_end));
        }
        let state = self.store.update(|state| {
            state.vote.accepted = request.epoch;
            state.group = Some(request.group.clone());
            state.role = DurableRole::Primary;
        });
        let state = self.prepared_acceptance(promised).unwrap_or(state);
        let PromoteRequest { epoch, force, alone, .. } = *request;
        self.wait_for(state, Pending::Promote { id, epoch, force, alone });
        Ok(())
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn grant_promote(&mut self, id: RequestId, epoch: Epoch, force: bool, alone: bool) -> Granted {
        if self.durable().vote.promised.epoch != epoch || self.role != Role::Idle {
            return Granted::Superseded { id, refusal: Refusal::NoPromise(self.durable().vote.promised) };
        }
        self.role = Role::Primary(epoch);
        self.resumed = false;
        self.enter_group();
        Granted::Promote { id, epoch, force, alone }
    }

    /// Becomes a primary on an operator's command, whatever the log contains. Leaves the group.
    ///
    /// After an election, this begins a new epoch above the promised one, which belongs to a leader that may promote
    /// another node in it. The promises of other nodes are unknown here; a sentinel considers them
    /// (`SENTINEL FAILOVER ... ACCEPT-LOSS`).
    pub fn promote_manually(&mut self) -> Epoch {
        if let Role::Primary(current) = self.role {
            return current;
        }
        self.end_own_removal();
        let was_primary = self.durable().role == DurableRole::Primary;
        self.change_standing(|standing| standing::after_manual_promotion(standing, was_primary));
        let known = self.durable().vote.promised.epoch.max(self.durable().vote.accepted);
        self.prepared = None;
        let epoch = if known == Epoch::ZERO { known } else { known.next().unwrap_or(known) };
        self.role = Role::Primary(epoch);
        self.resumed = false;
        self.ex_primary = None;
        self.note_past_epoch(epoch);
        self.promoted_since = self.store.update(|state| {
            state.vote.accepted = epoch;
            state.vote.floor = None;
            state.group = None;
            state.role = DurableRole::Primary;
            state.service = Service::Clients;
        });
        self.standalone_until = self.promoted_since;
        epoch
    }

    /// Records that the group has had this epoch, so that a promotion without an election begins a later one.
    pub fn note_past_epoch(&mut self, epoch: Epoch) {
        if epoch > self.durable().vote.promised.epoch {
            self.store.update(|state| state.vote.promised = Promise { epoch, leader: None });
        }
    }

    /// Takes back a promotion without an election, which the group has not adopted. `before` is the promise and the accepted
    /// epoch from before it. Returns `false` if a leader has a promise of this node since.
    pub fn withdraw_promotion(&mut self, before: (Promise, Epoch)) -> bool {
        let is_own = matches!(self.role, Role::Primary(_)) && self.durable().vote.promised.leader.is_none();
        if is_own {
            self.store.update(|state| (state.vote.promised, state.vote.accepted) = before);
        }
        is_own
    }

    /// T1: returns whether this node leads an epoch that its state file lacks. Only a promotion without an election
    /// takes effect that early. After a restart the node would resume in its previous epoch.
    #[must_use]
    pub fn leads_unstored_epoch(&self) -> bool {
        matches!(self.role, Role::Primary(_)) && !self.is_written(self.promoted_since)
    }
}
