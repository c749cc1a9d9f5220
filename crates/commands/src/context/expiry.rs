//! Removes the expired keys that a command finds or creates.

use super::Ctx;
use crate::command::Flags;
use crate::expiry::expiry_verb;
use tanist_keyspace::KeyHash;
use tanist_types::UnixMs;

impl Ctx<'_> {
    /// Removes `key` if it has expired and this node may remove it. A client's write to a replica replaces an
    /// expired key as on a primary; writes from the primary's log do not remove it.
    pub(crate) fn expire_if_due(&mut self, key: &[u8], hash: KeyHash) {
        let may_have_expired = self.db().expires_len() > 0 && !self.caller.is_primary;
        if !may_have_expired || !self.db().is_expired(key, hash, self.expiry_now()) {
            return;
        }
        if self.env.reports_expired() {
            self.env.report_expired(self.caller.db, key, &[]);
        } else if self.may_remove_expired() && !self.data.masks().freezes(key) {
            self.db_mut().remove(key, hash);
            self.stats.expired_keys += 1;
            self.env.add_removal(self.caller.db, &[expiry_verb(self.config), key]);
            self.env.key_expired(self.caller.db, key);
        }
    }

    /// Whether the command of a client removes an expired key that it finds.
    fn may_remove_expired(&self) -> bool {
        if self.command.flags.has(Flags::WRITE) {
            // In import mode only a write removes the expired key that it replaces.
            return self.env.may_expire() || self.env.is_replica() || self.config.import_mode;
        }
        // While writes are paused, a read must not change the log, unless its reply depends on that.
        self.env.may_expire() && (!self.env.is_paused_for_expiry() || self.removes_hidden())
    }

    /// [`Ctx::expire_if_due`] for one of several keys: outside of a transaction each removal is a separate
    /// log entry.
    pub(crate) fn expire_alone(&mut self, key: &[u8], hash: KeyHash) {
        self.expire_if_due(key, hash);
        if !self.caller.in_transaction {
            self.env.commit_effects();
        }
    }

    /// Whether a value that expires at `at` must be removed instead of written. Always false on a replica.
    pub(crate) fn is_already_expired(&self, at: UnixMs) -> bool {
        at <= self.wall() && self.env.may_expire()
    }

    /// Removes an existing `key` whose new expiry time is in the past. The removal is logged instead of the
    /// command.
    pub(crate) fn remove_expired(&mut self, key: &[u8], hash: KeyHash) {
        self.db_mut().remove(key, hash);
        self.stats.expired_keys += 1;
        self.changed(key);
        self.event(b'x', "expired", key);
        self.effect(&[expiry_verb(self.config), key]);
    }
}
