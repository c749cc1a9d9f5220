//! Key expiry: only a primary removes expired keys, and always through the log.
//!
//! Replicas hide expired keys from reads until the primary's `DEL` arrives. The active cycle scans the expiry
//! index in bounded slices, so that no command waits for it. Another slice follows at once while the share of
//! expired keys is higher than `active-expire-effort` tolerates.

use super::{Memory, Remover};
use crate::clients::Clients;
use crate::log::Log;
use crate::migration::Migrations;
use crate::replication::Repl;
use crate::shutdown::Shutdowns;
use crate::snapshot::Saving;
use tanist_commands::expiry::expiry_verb;
use tanist_config::ServerConfig;
use tanist_keyspace::collections::IGNORE_EXPIRY;
use tanist_keyspace::{KeyHash, Keys, Round, ValueRef};
use tanist_types::{DbIndex, UnixMs};

/// Maximum number of keys examined per slice, over all databases.
const MAX_EXAMINED: usize = 200;

/// Tolerated share of expired keys in percent at the lowest effort; each further effort tolerates one percent
/// less.
const MAX_STALE_PERCENT: usize = 10;

/// A key that a replica has found expired, or these fields of it.
#[derive(Debug)]
pub(crate) struct Reported {
    pub(crate) db: DbIndex,
    pub(crate) key: Box<[u8]>,
    pub(crate) fields: Vec<Vec<u8>>,
}

/// Position and statistics of the active cycle.
#[derive(Debug, Default)]
pub(crate) struct ExpireCycle {
    /// Database at which the next slice starts.
    next_db: DbIndex,
    /// Percentage of expired keys among those with an expiry, averaged over many slices.
    pub(crate) stale_percent: f64,
    /// Number of slices that reached their limit while more keys were expired.
    pub(crate) cut_short: u64,
    /// Reused buffer for expired keys.
    expired: Vec<Box<[u8]>>,
}

impl ExpireCycle {
    /// `CONFIG RESETSTAT`
    pub(crate) fn reset(&mut self) {
        (self.stale_percent, self.cut_short) = (0.0, 0);
    }
}

/// Whether this node removes expired keys. While the append-only file is loaded, its entries do that.
pub(crate) fn may_expire(config: &ServerConfig, log: &Log, repl: &Repl) -> bool {
    !repl.is_replica() && !config.import_mode && !log.is_loading()
}

/// Whether this primary is in `import-mode`: the server from which the data comes removes expired keys and
/// sends the removals.
pub(crate) fn is_importing(config: &ServerConfig, repl: &Repl) -> bool {
    config.import_mode && !repl.is_replica()
}

/// Whether writes are paused, and with them the removal of expired keys.
pub(crate) fn is_paused_for_expiry(
    clients: &Clients,
    repl: &Repl,
    shutdown: &Shutdowns,
    migration: &Migrations,
    saving: &Saving,
) -> bool {
    clients.pause.is_some()
        || repl.role.holds_writes()
        || shutdown.holds_writes()
        || migration.running.is_some()
        || saving.reloading.is_some()
}

impl Remover<'_> {
    /// Whether this node removes expired keys.
    pub(crate) fn may_expire(&self) -> bool {
        may_expire(self.config, self.log, self.repl)
    }

    /// Removes an expired key; the removal is added to the effects of the running command.
    pub(crate) fn expire(&mut self, db: DbIndex, key: &[u8], hash: KeyHash) {
        self.data.db_mut(db).remove(key, hash);
        self.stats.keys.expired_keys += 1;
        self.log.add_removal(db, &[expiry_verb(self.config), key]);
        self.clients.key_expired(db, key, self.outs);
    }

    /// RR4: removes what a replica has found expired, as far as it has by the clock of this node too.
    pub(crate) fn expire_reported(&mut self, Reported { db, key, mut fields }: Reported, now: UnixMs) {
        if !self.may_expire() || db.0 >= self.data.databases() || self.data.masks().freezes(&key) {
            return;
        }
        let hash = self.data.hash(&key);
        if self.data.db(db).is_expired(&key, hash, now) {
            self.expire(db, &key, hash);
            self.log.commit_effects();
        } else if let Some(ValueRef::Hash(value)) =
            self.data.db(db).find(&key, hash).map(|entry| entry.value())
        {
            fields.retain(|field| value.get(field, IGNORE_EXPIRY).is_some_and(|pair| !pair.is_live(now)));
            fields.sort_unstable();
            fields.dedup();
            self.expire_fields(db, &key, &fields);
        }
    }
}

impl Memory {
    /// Runs one slice of the active cycle for keys and hash fields. Returns whether another one should follow
    /// at once.
    pub(crate) fn expire_slice(&mut self, remover: &mut Remover<'_>, now: UnixMs) -> bool {
        if !remover.may_expire() {
            return false;
        }
        let more_keys = self.expiry.expire_keys(remover, now);
        let (fields, expired) = self.field_expiry.expire_fields(remover, now);
        more_keys || exceeds_tolerance(remover.config, fields, expired)
    }
}

impl ExpireCycle {
    /// Removes expired keys. Returns whether another slice should follow at once.
    fn expire_keys(&mut self, remover: &mut Remover<'_>, now: UnixMs) -> bool {
        let mut round = Round::new(Keys::Expiring, self.next_db);
        let (mut examined, mut expired) = (0, 0);
        while let Some(db) = round.next(remover.data) {
            let seen = self.expire_some(remover, db, now, MAX_EXAMINED - examined);
            examined += seen.0;
            expired += seen.1;
            if examined >= MAX_EXAMINED {
                self.next_db = DbIndex(db.0 + 1);
                break;
            }
        }
        self.note_slice(remover.config, examined, expired)
    }

    /// Removes the expired keys among the next `budget` keys with an expiry. Returns how many were examined
    /// and removed.
    fn expire_some(
        &mut self,
        remover: &mut Remover<'_>,
        db: DbIndex,
        now: UnixMs,
        budget: usize,
    ) -> (usize, usize) {
        self.expired.clear();
        let seen = remover.data.expired(db, now, budget, &mut |entry| self.expired.push(entry.key().into()));
        for key in &self.expired {
            let hash = remover.data.hash(key);
            remover.expire(db, key, hash);
            remover.stats.activity.expired_keys += 1;
            // Each removal is a separate log entry, not part of a transaction.
            remover.log.commit_effects();
        }
        (seen.examined, seen.expired)
    }

    /// Updates the statistics. Returns whether another slice should follow at once.
    fn note_slice(&mut self, config: &ServerConfig, examined: usize, expired: usize) -> bool {
        let share = if examined == 0 { 0.0 } else { expired as f64 * 100.0 / examined as f64 };
        self.stale_percent = share * 0.05 + self.stale_percent * 0.95;
        let more = exceeds_tolerance(config, examined, expired);
        if more && examined >= MAX_EXAMINED {
            self.cut_short += 1;
        }
        more
    }
}

/// Whether the share of expired keys is higher than `active-expire-effort` tolerates.
fn exceeds_tolerance(config: &ServerConfig, examined: usize, expired: usize) -> bool {
    let effort = usize::from(config.active_expire_effort.clamp(1, 10));
    expired * 100 > examined * (MAX_STALE_PERCENT + 1 - effort)
}
