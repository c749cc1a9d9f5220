//! RM1, RM3, RM6: how a node stores the removals of its group and its own, and the key that proves its own.

use super::ElectionState;
use crate::persistent::RemovalRecord;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use tanist_protocol::{Address, RemovalKey, Removals};
use tanist_types::{GroupId, Id};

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

    /// Gives a node that is starting this secret, unless its state file has one.
    pub fn offer_secret(&mut self, secret: u128) {
        self.store.update_with_next_write(|state| _ = state.process.secret.get_or_insert(secret));
    }

    /// Returns the key that stops this node, if it is in a group. The key changes with each removal, because the sentinel of the
    /// removed host has stored it too. It also changes with `users`, the digest of the node's users, so it is valid only as long as
    /// the login that has read it.
    #[must_use]
    pub fn removal_key(&self, users: u128) -> Option<RemovalKey> {
        let digest = self.key_mac(users)?.finalize().into_bytes();
        Some(RemovalKey { serial: self.removals().serial(), digest: Id::from_bytes(*digest.first_chunk()?) })
    }

    /// Returns whether this is the current [`removal_key`](Self::removal_key). The comparison takes constant time.
    #[must_use]
    pub fn has_removal_key(&self, key: RemovalKey, users: u128) -> bool {
        self.key_mac(users).is_some_and(|mac| mac.verify_truncated_left(key.digest.as_bytes()).is_ok())
    }

    fn key_mac(&self, users: u128) -> Option<Hmac<Sha256>> {
        let state = self.durable();
        let mut mac = Hmac::<Sha256>::new_from_slice(&state.process.secret?.to_le_bytes()).ok()?;
        mac.update(state.log.identity?.group.as_bytes());
        mac.update(state.node.as_bytes());
        mac.update(&users.to_le_bytes());
        Some(mac.chain_update(self.removals().serial().to_le_bytes()))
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
