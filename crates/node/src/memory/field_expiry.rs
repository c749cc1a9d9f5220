//! Hash field expiry: only a primary removes expired fields, and always through the log.
//!
//! The active cycle scans the index of hashes with expiring fields, and in each hash the index of these
//! fields. Each slice scans a bounded number of fields. An unfinished hash is queued with its scan position,
//! and skipped if its key was deleted or replaced meanwhile.

use super::Remover;
use std::collections::VecDeque;
use tanist_commands::expiry::{fields_effect, remove_fields};
use tanist_keyspace::{Keys, Keyspace, Round, ValueRef};
use tanist_types::{DbIndex, UnixMs};

/// Maximum number of fields examined per slice, over all databases.
const MAX_EXAMINED: usize = 200;

/// Position of the active cycle for fields.
#[derive(Debug, Default)]
pub(crate) struct FieldCycle {
    /// Database whose index is scanned, and the position in it.
    db: DbIndex,
    from: u64,
    pending: VecDeque<PendingHash>,
    /// Reused buffer for expired fields.
    expired: Vec<Vec<u8>>,
}

/// A hash to scan, starting at a position.
#[derive(Debug)]
struct PendingHash {
    db: DbIndex,
    key: Box<[u8]>,
    from: u64,
}

impl FieldCycle {
    /// Runs one slice of the active cycle for fields. Returns how many were examined and removed.
    pub(super) fn expire_fields(&mut self, remover: &mut Remover<'_>, now: UnixMs) -> (usize, usize) {
        if !remover.data.has_expiring_fields() {
            self.pending.clear();
            return (0, 0);
        }
        let (mut examined, mut removed) = (0, 0);
        // A part of an index may be empty, so the number of steps is limited too.
        let (mut steps, mut has_more) = (MAX_EXAMINED, true);
        while examined < MAX_EXAMINED && steps > 0 {
            steps -= 1;
            match self.pending.pop_front() {
                Some(hash) => {
                    let (seen, removed_here) =
                        self.expire_fields_of(remover, hash, now, MAX_EXAMINED - examined);
                    examined += seen;
                    removed += removed_here;
                }
                None if has_more => has_more = self.find_hashes(remover.data),
                None => break,
            }
        }
        (examined, removed)
    }

    /// Queues some of the hashes with expiring fields. Returns `false` at the end of the last database.
    fn find_hashes(&mut self, data: &Keyspace) -> bool {
        let db = self.db;
        let next = data.db(db).visit_expiring_fields(self.from, &mut |entry| {
            self.pending.push_back(PendingHash { db, key: entry.key().into(), from: 0 });
        });
        self.from = next.unwrap_or(0);
        if next.is_none() {
            let later = Round::new(Keys::WithExpiringFields, DbIndex(db.0 + 1)).next(data);
            self.db = later.filter(|later| *later > db).unwrap_or(DbIndex(0));
        }
        next.is_some() || self.db != DbIndex(0)
    }

    /// Removes the expired fields among the next `budget` fields of a hash. Returns how many were examined
    /// and removed.
    fn expire_fields_of(
        &mut self,
        remover: &mut Remover<'_>,
        mut hash: PendingHash,
        now: UnixMs,
        budget: usize,
    ) -> (usize, usize) {
        let key_hash = remover.data.hash(&hash.key);
        self.expired.clear();
        let mut examined = 0;
        let found = remover
            .data
            .db(hash.db)
            .find_live(&hash.key, key_hash, now)
            .filter(|_| !remover.data.masks().freezes(&hash.key));
        if let Some(ValueRef::Hash(value)) = found.map(|entry| entry.value()) {
            let mut note = |field: &[u8]| self.expired.push(field.to_vec());
            let (seen, next) = value.scan_expired(hash.from, now, budget, &mut note);
            examined = seen;
            if let Some(next) = next {
                hash.from = next;
                self.pending.push_back(PendingHash { key: hash.key.clone(), ..hash });
            }
        }
        remover.stats.activity.expired_fields += remover.expire_fields(hash.db, &hash.key, &self.expired);
        (examined, self.expired.len())
    }
}

impl Remover<'_> {
    /// Removes expired fields of a hash, as an entry of the log. Returns their number.
    pub(super) fn expire_fields(&mut self, db: DbIndex, key: &[u8], fields: &[Vec<u8>]) -> u64 {
        if fields.is_empty() {
            return 0;
        }
        let Some(is_emptied) = remove_fields(self.data, db, key, fields) else { return 0 };
        self.stats.keys.expired_fields += fields.len() as u64;
        let effect = fields_effect(key, fields);
        self.clients.fields_expired(db, key, &effect[2..], is_emptied, self.outs);
        self.log.add_removal(db, &effect);
        self.log.commit_effects();
        fields.len() as u64
    }
}
