//! Quorum commit: a primary removes expired keys and fields when a command treats them as missing.
//!
//! Hiding them is not enough, because they would be back after a failover to a host whose clock is behind. The reply
//! waits for the removal like for any other change. Lookups of keys remove them anyway ([`Ctx::expire_if_due`]); this is
//! for hash fields, and for commands that only skip expired keys.
//!
//! Without quorum commit, this is done only before a write to a hash that has expired as a whole.
//!
//! A replica with linearizable reads reports the same keys and fields to its primary.
//!
//! Rules (`docs/internals/invariants.md`): Q3, RR4.

use super::Ctx;
use crate::command::Flags;
use crate::expiry::{fields_effect, remove_fields};
use tanist_keyspace::Typed;
use tanist_keyspace::collections::{Collection as _, Hash, IGNORE_EXPIRY};
use tanist_resp::Args;
use tanist_types::{DbIndex, UnixMs};

fn expired_fields(hash: &Hash, now: UnixMs) -> Vec<Vec<u8>> {
    let mut expired = Vec::new();
    hash.scan_expired(0, now, usize::MAX, &mut |field| expired.push(field.to_vec()));
    expired
}

impl Ctx<'_> {
    /// Whether expired data must be removed before a reply may omit it.
    pub(crate) fn removes_hidden(&self) -> bool {
        self.env.needs_confirmation() && self.env.may_expire() || self.env.reports_expired()
    }

    /// Removes a key that the command skips, if it has expired.
    pub fn remove_hidden_key(&mut self, db: DbIndex, key: &[u8]) {
        if self.removes_hidden() {
            let selected = std::mem::replace(&mut self.caller.db, db);
            self.expire_alone(key, self.data.hash(key));
            self.caller.db = selected;
        }
    }

    /// Removes a hash whose fields have all expired, if the key has an expiry. A new field would inherit that.
    fn remove_dead_hash(&mut self, key: &[u8]) {
        let now = self.wall();
        let entry =
            self.db().find_live(key, self.data.hash(key), now).filter(|entry| entry.expiry().is_some());
        let Some(hash) = entry.and_then(|entry| Hash::of(entry.value())) else { return };
        if hash.expiring() == hash.len() && !hash.iter().any(|pair| pair.is_live(now)) {
            self.remove_fields(key, &expired_fields(hash, now));
        }
    }

    /// Removes the expired fields that a hash command may refer to. Every argument is taken for a field: it does no harm
    /// to remove another expired one.
    #[inline(never)]
    pub fn remove_hidden_fields_of_command(&mut self, args: Args<'_, '_>) {
        if self.command.flags.has(Flags::WRITE) && self.env.may_expire() {
            self.remove_dead_hash(args.at(1));
        }
        match self.command.full_name {
            "hgetall" | "hkeys" | "hvals" => self.remove_all_hidden_fields(args.at(1)),
            _ => self.remove_hidden_fields(args.at(1), args.skip(2).iter()),
        }
    }

    /// Removes those of the fields that have expired.
    pub(crate) fn remove_hidden_fields<'f>(&mut self, key: &[u8], fields: impl Iterator<Item = &'f [u8]>) {
        let Some(hash) = self.hash_with_expiring_fields(key) else { return };
        let is_expired =
            |field: &&[u8]| hash.get(field, IGNORE_EXPIRY).is_some_and(|f| !f.is_live(self.wall()));
        let mut expired: Vec<_> = fields.filter(is_expired).map(<[u8]>::to_vec).collect();
        expired.sort_unstable();
        expired.dedup();
        self.remove_fields(key, &expired);
    }

    /// Removes all expired fields of a hash. Only for commands that visit all fields anyway.
    pub(crate) fn remove_all_hidden_fields(&mut self, key: &[u8]) {
        let Some(hash) = self.hash_with_expiring_fields(key) else { return };
        self.remove_fields(key, &expired_fields(hash, self.wall()));
    }

    fn hash_with_expiring_fields(&self, key: &[u8]) -> Option<&Hash> {
        if !self.removes_hidden() || !self.data.has_expiring_fields() {
            return None;
        }
        let entry = self.db().find_live(key, self.data.hash(key), self.wall())?;
        Hash::of(entry.value()).filter(|hash| hash.expiring() > 0)
    }

    fn remove_fields(&mut self, key: &[u8], expired: &[Vec<u8>]) {
        if expired.is_empty() {
            return;
        }
        let db = self.caller.db;
        if self.env.reports_expired() {
            return self.env.report_expired(db, key, expired);
        }
        let Some(is_emptied) = remove_fields(self.data, db, key, expired) else { return };
        self.stats.expired_fields += expired.len() as u64;
        let effect = fields_effect(key, expired);
        self.env.add_removal(db, &effect);
        self.env.fields_expired(db, key, &effect[2..], is_emptied);
    }
}
