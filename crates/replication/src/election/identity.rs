//! ID1, ID2, ID4, ID5: how a node gets and changes its identity, and stores its commit point.

use super::ElectionState;
use tanist_protocol::{CommitPoint, Identity, Note, Seal};
use tanist_types::{GroupId, Rng};

impl ElectionState {
    /// Returns the identity if it is sealed.
    #[must_use]
    pub fn sealed_identity(&self) -> Option<Identity> {
        self.durable().log.identity.filter(Identity::is_sealed)
    }

    /// Replaces the identity.
    pub fn set_identity(&mut self, identity: Option<Identity>) {
        self.store.set(|state| &mut state.log.identity, identity);
    }

    /// Draws a group id unless this node has one. Returns its identity.
    pub fn propose_identity(&mut self, rng: &mut Rng) -> Identity {
        let identity = self
            .durable()
            .log
            .identity
            .unwrap_or_else(|| Identity::new(GroupId::random(rng), Seal::Proposed));
        self.set_identity(Some(identity));
        identity
    }

    /// Seals the id of this node if it is `group`. Returns whether it is.
    pub fn seal(&mut self, group: GroupId) -> bool {
        let Some(own) = self.identity_in(group) else { return false };
        self.set_identity(Some(own.with_seal(Seal::Sealed)));
        true
    }

    /// Takes a sealed identity. A node that has its group id already keeps its own generation.
    pub fn join_identity(&mut self, sealed: Identity) {
        if !self.seal(sealed.group) {
            self.set_identity(Some(sealed));
        }
    }

    /// Takes the identity of the node whose log this one has now. The seal is not passed on: a replica without sentinels must
    /// keep following whatever is at the address of its primary.
    pub fn copy_identity(&mut self, source: Option<Identity>) {
        let seal = |source: &Identity| self.identity_in(source.group).map_or(Seal::Proposed, |own| own.seal);
        self.set_identity(source.map(|source| source.with_seal(seal(&source))));
    }

    /// ID4: begins a generation in the accepted epoch, unless this node has done that already.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn begin_generation(&mut self, rng: &mut Rng) {
        let mut identity = self.propose_identity(rng);
        if identity.generation.tag == 0 || identity.generation.epoch != self.durable().vote.accepted {
            identity.begin_generation(self.durable().vote.accepted, rng);
            self.set_identity(Some(identity));
        }
    }

    /// ID4: begins a generation although the replicas stay connected. Returns the log entry for them, or `None` if the id is not
    /// sealed.
    pub fn begin_logged_generation(&mut self, rng: &mut Rng) -> Option<Vec<u8>> {
        let (mut identity, mut entry) = (self.sealed_identity()?, Vec::new());
        identity.begin_generation(self.durable().vote.accepted, rng);
        self.set_identity(Some(identity));
        Note::Generation.put(identity, &mut entry);
        Some(entry)
    }

    /// Applies such an entry. The handshake may have brought a later generation already.
    pub fn apply_generation(&mut self, logged: Identity) {
        if self.identity_in(logged.group).is_some_and(|own| logged.replaces(own.generation)) {
            self.copy_identity(Some(logged));
        }
    }

    /// ID4: lets the generation that this node has begun also replace those of `other`, which it may have missed.
    pub fn supersede(&mut self, other: &Identity) {
        if let Some(mut own) = self.identity_in(other.group) {
            own.supersede(other);
            self.set_identity(Some(own));
        }
    }

    /// Takes the identity of the leader whose promotion this node has just accepted, in the same write of the state file. An
    /// override begins a generation.
    pub fn inherit_identity(&mut self, is_override: bool, rng: &mut Rng) {
        let known = self.identity_of_leader.take();
        known.into_iter().for_each(|known| self.join_identity(known));
        if is_override {
            self.begin_generation(rng);
            known.iter().for_each(|known| self.supersede(known));
        }
    }

    /// ID5: replaces the commit point. It is stored with the next change, because the append-only file has it too.
    pub fn set_commit_point(&mut self, commit_point: CommitPoint) {
        self.store.update_with_next_write(|state| state.log.commit_point = Some(commit_point));
    }

    /// Stores the commit point, because a rewrite removes it from the append-only file.
    pub fn store_commit_point(&mut self) {
        if self.durable().log.commit_point.is_some() {
            self.store.rewrite();
        }
    }

    pub(super) fn identity_in(&self, group: GroupId) -> Option<Identity> {
        self.durable().log.identity.filter(|own| own.group == group)
    }
}
