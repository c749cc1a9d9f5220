//! Encodes the parts of a snapshot in the format of snapshot files.

use super::SnapshotInfo;
use super::producer::RdbFormat;
use crate::snapshot::usage::StoredUse;
use crate::values::{self, pieces};
use std::collections::BTreeSet;
use tanist_keyspace::{AccessTime, Entry, KeyList, Keyspace, SnapshotPart, ValueRef};
use tanist_rdb::{Attributes, Aux, RdbVersion, TypeCode, Writer};
use tanist_replication::Consistency;
use tanist_types::DbIndex;

#[derive(Debug)]
pub(super) struct RdbEncoder {
    writer: Writer,
    version: RdbVersion,
    stored_use: StoredUse,
    db: Option<DbIndex>,
    /// The encoding of the large collection being written.
    kind: TypeCode,
    /// Number of keys and of expiring keys of each database at the start, in order.
    counts: Vec<(DbIndex, u64, u64)>,
}

/// Encodes a snapshot without data.
pub(crate) fn empty_snapshot(version: RdbVersion, info: &SnapshotInfo) -> Vec<u8> {
    let format = RdbFormat { version, compress: false, checksum: true, stored_use: StoredUse::Nothing };
    RdbEncoder::begin(format, info, Vec::new()).finish()
}

/// Encodes the difference of these keys in one step.
pub(crate) fn whole_difference(
    data: &Keyspace,
    keys: &KeyList,
    format: RdbFormat,
    info: &SnapshotInfo,
) -> Vec<u8> {
    let mut encoder = RdbEncoder::begin(format, info, Vec::new());
    encoder.list_difference(keys);
    let search = keys.search();
    for db in data.filled_databases() {
        let distinct = BTreeSet::from_iter(search.candidates(data.db(db)));
        for entry in distinct.iter().filter_map(|key| data.db(db).find(key, data.hash(key))) {
            encoder.put(db, SnapshotPart::Entry(entry), data.access_time());
        }
    }
    encoder.finish()
}

impl RdbEncoder {
    pub(super) fn begin(
        format: RdbFormat,
        info: &SnapshotInfo,
        counts: Vec<(DbIndex, u64, u64)>,
    ) -> RdbEncoder {
        let RdbFormat { version, compress, checksum, stored_use } = format;
        let mut writer = Writer::new(version).compress(compress).checksum(checksum);
        writer.aux("redis-ver", Aux::Text(crate::REDIS_VERSION.as_bytes()));
        writer.aux("redis-bits", Aux::Number(64));
        writer.aux("ctime", Aux::Number(info.at.secs()));
        writer.aux("used-mem", Aux::Number(info.used_memory as i64));
        if let Some((id, position, db)) = info.log {
            writer.aux("repl-stream-db", Aux::Number(db.map_or(-1, |db| i64::from(db.0))));
            writer.aux("repl-id", Aux::Text(&id.hex()));
            writer.aux("repl-offset", Aux::Number(position.0 as i64));
        }
        if let Some(lineage) = &info.lineage {
            writer.aux("tanist-lineage", Aux::Text(lineage.as_bytes()));
        }
        for note in &info.notes {
            writer.aux("tanist-script", Aux::Text(note));
        }
        if let Some(users) = &info.users {
            writer.aux("tanist-users", Aux::Text(users));
        }
        if let Some(ledger) = &info.ledger {
            writer.aux("tanist-slots", Aux::Text(ledger.as_bytes()));
        }
        if let Some(covered) = &info.covered {
            writer.aux("tanist-covered", Aux::Text(covered.as_bytes()));
        }
        if info.log.is_some() && info.consistency == Consistency::Altered {
            writer.aux("tanist-altered", Aux::Number(1));
        }
        writer.aux("aof-base", Aux::Number(info.is_base.into()));
        for code in &info.functions {
            writer.function(code);
        }
        RdbEncoder { writer, version, stored_use, db: None, kind: TypeCode::STRING, counts }
    }

    /// Marks the snapshot as the difference of these keys.
    pub(super) fn list_difference(&mut self, keys: &KeyList) {
        self.writer.aux("tanist-difference", Aux::Text(keys.as_bytes()));
    }

    pub(super) fn put(&mut self, db: DbIndex, part: SnapshotPart<'_>, now: AccessTime) {
        if self.db != Some(db) {
            self.select(db);
        }
        let (writer, version) = (&mut self.writer, self.version);
        match part {
            SnapshotPart::Entry(entry) => {
                let attributes = self.stored_use.attributes(entry.expiry(), entry.access(), now);
                put_entry(writer, entry, attributes, version);
            }
            SnapshotPart::Begin(head) => {
                self.kind = pieces::kind(head.outline, version);
                let attributes = self.stored_use.attributes(head.expiry, head.access, now);
                pieces::begin(head.outline, self.kind, &mut writer.begin(head.key, self.kind, attributes));
            }
            SnapshotPart::Piece(piece) => pieces::put(piece, self.kind, &mut writer.resume_value()),
            SnapshotPart::End(outline) => pieces::end(outline, self.kind, &mut writer.resume_value()),
        }
    }

    fn select(&mut self, db: DbIndex) {
        self.writer.select(db);
        if self.db.is_none_or(|last| last < db)
            && let Ok(at) = self.counts.binary_search_by_key(&db, |(index, ..)| *index)
        {
            let (_, keys, expires) = self.counts[at];
            self.writer.resize(keys, expires);
        }
        self.db = Some(db);
    }

    /// Moves the bytes encoded so far to the end of `out`.
    pub(super) fn take_into(&mut self, out: &mut Vec<u8>) {
        self.writer.take_into(out);
    }

    /// Ends the snapshot and returns its remaining bytes.
    pub(super) fn finish(self) -> Vec<u8> {
        self.writer.finish()
    }
}

fn put_entry(writer: &mut Writer, entry: Entry<'_>, attributes: Attributes, version: RdbVersion) {
    match entry.value() {
        ValueRef::Str(text) => writer.entry(entry.key(), values::rdb_str(text), attributes),
        value => {
            let kind = values::kind(value, version);
            values::encode(value, kind, &mut writer.begin(entry.key(), kind, attributes));
        }
    }
}
