//! Expiring keys that clients have written to a writable replica (`replica-read-only no`).
//!
//! The primary does not have these keys and never sends their removal, so the replica removes them itself. It
//! does so only if the key still has the expiry set by the client: otherwise the primary has replaced the key
//! and removes it.

use super::Remover;
use crate::command::{Command, KeyAccess};
use crate::keys;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tanist_keyspace::Keyspace;
use tanist_resp::Args;
use tanist_types::{DbIndex, UnixMs};

/// Maximum number of keys removed at a time.
const MAX_REMOVED: usize = 200;

/// Expiry times set by clients, by key and by time.
#[derive(Debug, Default)]
pub(crate) struct LocalExpiries {
    by_key: BTreeMap<(DbIndex, Arc<[u8]>), UnixMs>,
    by_time: BTreeSet<(UnixMs, DbIndex, Arc<[u8]>)>,
}

impl LocalExpiries {
    /// Records the expiring keys that a client has written to this replica with `command`.
    #[cold]
    pub(crate) fn note_write(
        &mut self,
        data: &Keyspace,
        db: DbIndex,
        command: &'static Command,
        args: Args<'_, '_>,
    ) {
        let all = keys::find(command, args).unwrap_or_default();
        for found in all.iter().filter(|found| found.access != KeyAccess::Read) {
            let key = args.at(found.index);
            let entry = data.db(db).find(key, data.hash(key));
            if let Some(at) = entry.and_then(|e| e.expiry()) {
                self.record(db, key, at);
            }
        }
    }

    /// Removes some of the expired keys that clients have written to this replica.
    pub(crate) fn expire(&mut self, remover: &mut Remover<'_>, now: UnixMs) {
        if !remover.repl.is_replica() {
            // A primary removes all expired keys anyway.
            *self = LocalExpiries::default();
            return;
        }
        for _ in 0..MAX_REMOVED {
            let Some((at, db, key)) = self.pop_expired(now) else { return };
            let hash = remover.data.hash(&key);
            if remover.data.db(db).find(&key, hash).and_then(|e| e.expiry()) == Some(at) {
                remover.expire(db, &key, hash);
            }
        }
    }

    fn record(&mut self, db: DbIndex, key: &[u8], at: UnixMs) {
        let key: Arc<[u8]> = key.into();
        if let Some(before) = self.by_key.insert((db, key.clone()), at) {
            self.by_time.remove(&(before, db, key.clone()));
        }
        self.by_time.insert((at, db, key));
    }

    fn pop_expired(&mut self, now: UnixMs) -> Option<(UnixMs, DbIndex, Arc<[u8]>)> {
        if self.by_time.first().is_none_or(|(at, ..)| *at > now) {
            return None;
        }
        let expired = self.by_time.pop_first()?;
        self.by_key.remove(&(expired.1, expired.2.clone()));
        Some(expired)
    }
}
