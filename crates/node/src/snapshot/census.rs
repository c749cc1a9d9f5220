//! Contents of a snapshot file that is checked without serving it: it is loaded as by a node, but only the types of the
//! values are kept.

use super::statistics::Statistics;
use crate::values::type_name;
use std::collections::BTreeMap;
use tanist_cluster::Coverage;
use tanist_keyspace::{Expiry, Keyspace, StrValue};
use tanist_rdb::RdbVersion;
use tanist_replication::Members;
use tanist_types::{DbIndex, LogPos, ReplId};

/// Contents of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Census {
    /// The format version.
    pub version: Option<RdbVersion>,
    /// The databases that have keys.
    pub databases: BTreeMap<DbIndex, DatabaseCensus>,
    /// Number of keys without elements, which are skipped.
    pub empty: u64,
    /// Number of keys of each type that cannot be loaded. A check fails if there are any.
    pub unsupported: BTreeMap<String, u64>,
    /// Number of function libraries.
    pub libraries: usize,
    /// Replication id and log position, if it has them.
    pub log: Option<(ReplId, LogPos)>,
    /// The members of quorum commit at that position.
    pub members: Option<Members>,
    /// The slots that it has.
    pub coverage: Coverage,
    /// Its length in bytes.
    pub bytes: u64,
    /// The sizes of keys and values, if they were requested.
    pub statistics: Option<Statistics>,
}

/// The keys of one database.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DatabaseCensus {
    /// Number of keys by type, as named by `TYPE`.
    pub types: BTreeMap<&'static str, u64>,
    /// Number of keys with an expiry time.
    pub expiring: u64,
}

impl DatabaseCensus {
    /// The number of keys.
    #[must_use]
    pub fn keys(&self) -> u64 {
        self.types.values().sum()
    }
}

impl Census {
    /// Counts the key that was just loaded, and replaces its value by a small one, so that a duplicate is still
    /// detected.
    pub(super) fn count(&mut self, data: &mut Keyspace, db: DbIndex, key: &[u8]) {
        let hash = data.hash(key);
        let Some(entry) = data.db(db).find(key, hash) else { return };
        self.coverage.note_key(key);
        let counts = self.databases.entry(db).or_default();
        *counts.types.entry(type_name(entry.value())).or_default() += 1;
        counts.expiring += u64::from(entry.expiry().is_some());
        if let Some(statistics) = &mut self.statistics {
            statistics.add(db, key, entry.value(), entry.expiry());
        }
        data.db_mut(db).set(key, hash, StrValue::Int(0), Expiry::Clear);
        drop(data.take_garbage());
    }
}
