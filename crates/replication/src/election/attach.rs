//! R1, R5, R6, B11: accepts the stream of a primary.

use super::{AckFloor, ElectionState, Pending, Refusal, RequestId};
use crate::lineage::LogEnd;
use crate::wire::{PrimaryState, Sender};
use tanist_recovery::guesses::suggests_restore;
use tanist_types::Epoch;

/// How the node continues with a primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AttachKind {
    /// Partial resync.
    Partial,
    /// Full resync next to the old data, which stays readable and keeps the node's vote until the swap (R5).
    LoadAside,
    /// Full resync after the old data is deleted. The vote is given up before that (R5).
    FlushFirst,
}

impl ElectionState {
    /// Accepts the stream of a primary with this state; `None` for one that is not a Tanist node. `log_end` is the current
    /// end of the log. Acknowledgements may be sent, and old data deleted, after
    /// [`Granted::Attach`](super::Granted::Attach).
    ///
    /// # Errors
    /// If a higher epoch is promised (R1). Nothing has changed then.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn attach(
        &mut self,
        primary: Option<PrimaryState>,
        kind: AttachKind,
        log_end: LogEnd,
        id: RequestId,
    ) -> Result<(), Refusal> {
        if let Some(PrimaryState { epoch, end, sender, identity, .. }) = primary {
            let promised = self.durable().vote.promised;
            if epoch < promised.epoch {
                return Err(Refusal::Fenced(promised));
            }
            if !promised.epoch.may_jump_to(epoch) {
                return Err(Refusal::Jump(epoch));
            }
            let mut vote = self.durable().vote;
            if epoch > promised.epoch {
                vote.promised = super::Promise { epoch, leader: None };
            }
            vote.accepted = vote.accepted.max(epoch);
            let of_group = identity.and_then(|source| Some((self.identity_in(source.group)?, source)));
            let is_overridden = match of_group {
                Some((own, source)) => own.generation != source.generation,
                None => suggests_restore(log_end.epoch, epoch),
            };
            // ID4: the generation is durable before anything of it is acknowledged. Another group id comes only with its data.
            if of_group.is_some() && sender == Sender::Primary {
                self.copy_identity(identity);
            }
            // B11: the election of a member with its former data would undo the override.
            let is_superseded = kind != AttachKind::Partial
                && sender == Sender::Primary
                && self.durable().members().is_some()
                && is_overridden;
            if is_superseded {
                // B3 would return the vote at the next start.
                self.stop_relying_on_disk();
            }
            if !self.voting(log_end) || kind == AttachKind::FlushFirst || is_superseded {
                vote.floor = Some(AckFloor(LogEnd { epoch, pos: end }));
            } else if kind == AttachKind::LoadAside && epoch > Epoch::ZERO {
                // The source may be a replica that lacks what this node has acknowledged.
                vote.floor = Some(AckFloor(log_end));
            }
            self.store.set(|state| &mut state.vote, vote);
        }
        if primary.is_none_or(|primary| primary.sender != Sender::Primary) {
            self.stop_relying_on_disk();
        }
        self.ex_primary = None;
        self.wait(Pending::Attach { id });
        Ok(())
    }

    /// Lets an attach whose state could not be written wait for the next write.
    pub fn retry_attach(&mut self, id: RequestId) {
        self.wait(Pending::Attach { id });
    }
}
