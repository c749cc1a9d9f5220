//! A node's part in elections: its promise, its accepted epoch, and whether its log may be counted.
//!
//! It implements the rules of `docs/internals/invariants.md`, under the same names: F1 to F5 for fences, T1 to T5 for promotions,
//! R1, R4 to R7 for the stream, B1 to B6 for restarts.
//!
//! A reply that depends on persistent state waits for the disk: the transition queues a [`Pending`],
//! [`ElectionState::persisted`] turns it into a grant, and replies can only be built from grants. If the write fails
//! ([`ElectionState::persist_failed`]), the reply is dropped. [`ElectionState::grant_unsaved`] is the one exception.

mod attach;
mod durability;
mod fence;
mod follow;
mod identity;
mod origin;
mod prepare;
mod promote;
mod removals;
mod restore;
mod resume;
mod shard;
mod start;
#[cfg(test)]
mod tests;
mod unlogged;

pub use attach::AttachKind;
pub use fence::{FenceAnswer, FenceGrant};

pub use restore::{Restoration, RestoreSource};
pub use tanist_protocol::{Address, Promise, Refusal, Standing};
pub use tanist_recovery::start::{AckFloor, DurableRole};
pub use unlogged::{Consistency, UnloggedChanges};

use crate::lease::Grants;
use crate::lineage::{Lineage, LogEnd};
use crate::persistent::Store;
pub(crate) use crate::persistent::{PersistId, PersistentState, Service};
use durability::Durability;
use prepare::Prepared;
use tanist_protocol::Identity;
use tanist_types::{Epoch, LogPos, RunId};

/// The current role.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// No role: it waits until one is assigned.
    Idle,
    /// The primary of this epoch.
    Primary(Epoch),
    /// It follows a primary or tries to connect to it.
    Replica,
}

/// Identifies the request that a reply belongs to; the node uses its session numbers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RequestId(pub u64);

/// A reply that waits for the disk.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Pending {
    Fence { id: RequestId, epoch: Epoch },
    Promote { id: RequestId, epoch: Epoch, force: bool, alone: bool },
    Follow { id: RequestId },
    Attach { id: RequestId },
}

/// A reply or action whose state is durable.
#[derive(Debug)]
pub enum Granted {
    /// Reply to the fence.
    Fence(FenceGrant),
    /// Become the primary of this epoch (T2): start a new segment with a marker, then serve replicas and writes, and
    /// reply OK.
    Promote {
        /// The request to reply to.
        id: RequestId,
        /// The epoch.
        epoch: Epoch,
        /// Whether entries that others have acknowledged may be lost.
        force: bool,
        /// The other data node of a group with witnesses is not about to follow.
        alone: bool,
    },
    /// A later decision has replaced the fence or promotion: reply with this error.
    Superseded {
        /// The request to reply to.
        id: RequestId,
        /// The error.
        refusal: Refusal,
    },
    /// Reply OK.
    Follow(RequestId),
    /// Acknowledgements may be sent.
    Attach(RequestId),
}

/// A node's state in elections, and the pending replies.
#[derive(Debug)]
pub struct ElectionState {
    pub(crate) store: Store,
    run: RunId,
    pub(crate) role: Role,
    /// X3: the epoch in which it was the primary, without interruption until it was fenced.
    ex_primary: Option<Epoch>,
    /// T5: it has resumed as the primary of the epoch that it had before a restart.
    resumed: bool,
    /// M3: what the snapshot from which the data stems has said about itself.
    source: Consistency,
    /// B7: the stored standing, together with that which the start has derived.
    standing: Standing,
    /// The identity that the last fence has named.
    identity_of_leader: Option<Identity>,
    /// The newest state returned by [`take_write`](Self::take_write).
    handed_out: PersistId,
    /// The newest durable state.
    written: PersistId,
    /// The first state with which a restarted node does not become the primary by itself.
    standalone_until: PersistId,
    /// The first state with the epoch of the last promotion without an election.
    promoted_since: PersistId,
    /// The first state that contains all known replicas.
    replicas_since: PersistId,
    prepared: Option<Prepared>,
    pending: Vec<(PersistId, Pending)>,
    /// The condition for the vote before the last process was closed, until the files are loaded.
    closed_floor: Option<Option<AckFloor>>,
    pub(crate) grants: Grants,
    durability: Durability,
}

impl ElectionState {
    /// The persistent state, as it is in memory.
    #[must_use]
    pub fn durable(&self) -> &PersistentState {
        self.store.get()
    }

    /// The current run.
    #[must_use]
    pub fn run(&self) -> RunId {
        self.run
    }

    /// The current role.
    #[must_use]
    pub fn role(&self) -> Role {
        self.role
    }

    /// Returns whether this node is the primary.
    #[must_use]
    pub fn is_primary(&self) -> bool {
        matches!(self.role, Role::Primary(_))
    }

    /// The number of the newest persistent state. Each change raises it.
    #[inline]
    #[must_use]
    pub fn newest(&self) -> PersistId {
        self.store.newest()
    }

    /// The epoch in which this node is the primary or follows one.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        match self.role {
            Role::Primary(epoch) => epoch,
            Role::Idle | Role::Replica => self.durable().vote.accepted,
        }
    }

    /// X3: the epoch in which it is the primary, or was until it was fenced, without interruption.
    #[must_use]
    pub fn ex_primary(&self) -> Option<Epoch> {
        match self.role {
            Role::Primary(epoch) => self.uninterrupted(epoch),
            Role::Idle | Role::Replica => self.ex_primary,
        }
    }

    /// X3: the uninterrupted epoch that a primary of `epoch` reports. In epoch zero, which has no election, every new
    /// node is briefly a primary; it counts only if it had replicas. A node that has resumed (T5) was interrupted.
    fn uninterrupted(&self, epoch: Epoch) -> Option<Epoch> {
        (!self.resumed && (epoch > Epoch::ZERO || self.durable().service == Service::Replicas))
            .then_some(epoch)
    }

    /// Returns whether a log that ends at `log_end` may be counted: it contains everything that this node ever
    /// acknowledged.
    #[must_use]
    pub fn voting(&self, log_end: LogEnd) -> bool {
        self.durable().vote.floor.is_none_or(|floor| log_end >= floor.0)
    }

    /// Returns whether [`take_write`](Self::take_write) has a new state.
    #[must_use]
    pub fn needs_write(&self) -> bool {
        self.handed_out != self.newest()
    }

    /// Returns whether a reply waits for the disk.
    #[must_use]
    pub fn has_waiters(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Returns the state to write, unless it was returned before. A state includes all earlier ones.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn take_write(&mut self, lineage: &Lineage, end: LogPos) -> Option<(PersistId, PersistentState)> {
        if self.handed_out == self.newest() {
            return None;
        }
        self.handed_out = self.newest();
        if self.closed_floor.is_none() {
            self.store
                .update_with_next_write(|state| (state.log.lineage, state.log.end) = (lineage.clone(), end));
        }
        let mut written = self.durable().clone();
        // A process that is still loading acknowledges nothing, so the record of the clean shutdown stays valid.
        if let Some(floor) = self.closed_floor {
            (written.files.closed, written.vote.floor) = (true, floor);
        }
        if let Some(prepared) = &self.prepared {
            prepared.put(&mut written);
        }
        Some((self.newest(), written))
    }

    /// Records that state `id` is durable. Returns the replies and actions that waited for it, in the order of their
    /// requests.
    pub fn persisted(&mut self, id: PersistId) -> Vec<Granted> {
        self.written = self.written.max(id);
        let written = self.written;
        let (ready, rest) = std::mem::take(&mut self.pending).into_iter().partition(|(at, _)| *at <= written);
        self.pending = rest;
        let ready: Vec<(PersistId, Pending)> = ready;
        ready.into_iter().map(|(_, pending)| self.grant(pending)).collect()
    }

    /// F5: grants the fences and promotions that waited for state `id`, which could not be written, unless the group
    /// relies on a majority of durable promises. The node may have the only copy of some writes, which would be lost
    /// if another one were elected.
    pub fn grant_unsaved(&mut self, id: PersistId) -> Vec<Granted> {
        if self.durable().vote.majority || self.durable().members().is_some() {
            return Vec::new();
        }
        let is_ready = |(at, pending): &mut (PersistId, Pending)| {
            *at <= id && matches!(pending, Pending::Fence { .. } | Pending::Promote { .. })
        };
        let ready: Vec<_> = self.pending.extract_if(.., is_ready).collect();
        ready.into_iter().map(|(_, pending)| self.grant(pending)).collect()
    }

    /// Records that state `id` could not be written. Returns the requests that waited for it or an earlier one; they
    /// are never granted. The state stays in effect in memory, and the next write includes it.
    pub fn persist_failed(&mut self, id: PersistId) -> Vec<RequestId> {
        let (failed, rest) = std::mem::take(&mut self.pending).into_iter().partition(|(at, _)| *at <= id);
        self.pending = rest;
        if let Some(prepared) = &mut self.prepared {
            prepared.note_failure(id);
        }
        // The disk has an older state than memory: no reply may depend on it without another write.
        self.store.rewrite();
        let failed: Vec<(PersistId, Pending)> = failed;
        failed.into_iter().map(|(_, pending)| pending.id()).collect()
    }

    /// Records that this node has replicas, so that after a restart it does not simply continue as their primary.
    pub fn note_replicas(&mut self) {
        if self.is_primary() {
            self.enter_group();
        }
        if self.durable().service == Service::Clients {
            let was_known = self.durable().has_dependents();
            let state = self.store.update(|state| state.service = Service::Replicas);
            if !was_known {
                self.standalone_until = state;
            }
        }
    }

    /// Returns whether that is durable. Until then nothing is sent to replicas: after a restart the node would be an
    /// empty primary, and they would follow it.
    #[must_use]
    pub fn replicas_are_noted(&self) -> bool {
        self.written >= self.standalone_until
    }

    /// Returns whether this node would remember all its replicas after a restart.
    #[must_use]
    pub fn remembers_replicas(&self) -> bool {
        self.written >= self.replicas_since
    }

    /// Returns whether this state or a later one is durable.
    #[must_use]
    pub fn is_written(&self, state: PersistId) -> bool {
        self.written >= state
    }

    /// Queues a reply until the current state is durable.
    fn wait(&mut self, pending: Pending) {
        self.wait_for(self.newest(), pending);
    }

    /// Queues a reply until `state` is durable.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn wait_for(&mut self, state: PersistId, pending: Pending) {
        self.pending.push((state, pending));
    }

    /// Returns replies whose state is durable already. Called after each transition.
    pub fn granted_now(&mut self) -> Vec<Granted> {
        self.persisted(self.written)
    }

    fn grant(&mut self, pending: Pending) -> Granted {
        match pending {
            Pending::Fence { id, epoch } => self.grant_fence(id, epoch),
            Pending::Promote { id, epoch, force, alone } => self.grant_promote(id, epoch, force, alone),
            Pending::Follow { id } => Granted::Follow(id),
            Pending::Attach { id } => Granted::Attach(id),
        }
    }

    /// Leaves the current role. The node must do so at once too, before the new state is durable.
    fn leave_role(&mut self) {
        if let Role::Primary(epoch) = std::mem::replace(&mut self.role, Role::Idle) {
            self.ex_primary = self.uninterrupted(epoch);
        }
    }

    fn check_group(&self, group: &str) -> Result<(), Refusal> {
        match &self.durable().group {
            Some(mine) if mine != group => Err(Refusal::WrongGroup(mine.clone())),
            _ => Ok(()),
        }
    }
}

impl Pending {
    fn id(&self) -> RequestId {
        match *self {
            Pending::Fence { id, .. }
            | Pending::Promote { id, .. }
            | Pending::Follow { id }
            | Pending::Attach { id } => id,
        }
    }
}
