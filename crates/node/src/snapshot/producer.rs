//! Encodes the keyspace slice by slice, as a snapshot file or as commands.

use super::rdb::RdbEncoder;
use crate::snapshot::usage::StoredUse;
use crate::values::commands::{CommandEncoder, put_library};
use tanist_aof::{Header, put_timestamp};
use tanist_config::ServerConfig;
use tanist_keyspace::{KeySet, Keyspace};
use tanist_protocol::Note;
use tanist_rdb::RdbVersion;
use tanist_replication::Consistency;
use tanist_resp::encode_command;
use tanist_types::{DbIndex, LogPos, ReplId, UnixMs};

/// Size in bytes above which a collection is written in pieces, so that encoding it does not delay clients.
pub(crate) const PIECE_THRESHOLD: usize = 64 << 10;

/// How the data is encoded.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Format {
    Rdb(RdbFormat),
    /// Commands that create the data (`aof-use-rdb-preamble no`).
    Commands {
        /// Begin with the time (`aof-timestamp-enabled`).
        timestamp: bool,
    },
}

/// Options of the snapshot format.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RdbFormat {
    pub(crate) version: RdbVersion,
    /// Compress strings (`rdbcompression`).
    pub(crate) compress: bool,
    /// Add a checksum (`rdbchecksum`).
    pub(crate) checksum: bool,
    pub(crate) stored_use: StoredUse,
}

impl RdbFormat {
    /// Returns the format in which this data is saved.
    pub(crate) fn for_files(config: &ServerConfig, data: &Keyspace) -> RdbFormat {
        RdbFormat {
            version: crate::values::version_for_files(data),
            compress: config.rdbcompression,
            checksum: config.rdbchecksum,
            stored_use: StoredUse::new(config),
        }
    }
}

/// Metadata of a snapshot. Commands are written with time, log position, libraries, scripts, users, ledger and slots only.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotInfo {
    /// Time of its start.
    pub(crate) at: UnixMs,
    /// Memory use at that time.
    pub(crate) used_memory: u64,
    /// Replication id, log position and the database selected there; `None` without a log.
    pub(crate) log: Option<(ReplId, LogPos, Option<DbIndex>)>,
    /// It is the base of an append-only file: a log follows it.
    pub(crate) is_base: bool,
    /// Lineage of the log, as text.
    pub(crate) lineage: Option<String>,
    /// Source code of the function libraries.
    pub(crate) functions: Vec<Vec<u8>>,
    /// The scripts of the group and the replies for proxies, as the arguments of their entries in a log.
    pub(crate) notes: Vec<Vec<u8>>,
    /// The replicated users, as the argument of their entry in a log.
    pub(crate) users: Option<Vec<u8>>,
    /// The ledger of the hand-overs of slots, in the same form.
    pub(crate) ledger: Option<String>,
    /// In a cluster, the slots for which it has all keys, as text.
    pub(crate) covered: Option<String>,
    pub(crate) consistency: Consistency,
}

/// A snapshot being produced. The keyspace keeps the matching state until [`Producer::slice`] returns true.
#[derive(Debug)]
pub(crate) struct Producer {
    encoder: Encoder,
    /// Number of keys written.
    pub(crate) emitted: u64,
    /// Number of keys at the start.
    pub(crate) total: u64,
}

#[derive(Debug)]
enum Encoder {
    Rdb(Box<RdbEncoder>),
    Commands {
        encoder: Box<CommandEncoder>,
        /// Bytes that precede the first key.
        head: Vec<u8>,
        /// The log position, as an annotation: the log continues after the last key.
        position: Vec<u8>,
    },
    Ended,
}

impl Producer {
    /// Starts a snapshot of the current data. Collections above `piece_threshold` bytes are written in pieces.
    pub(crate) fn begin(
        data: &mut Keyspace,
        format: Format,
        info: &SnapshotInfo,
        piece_threshold: usize,
    ) -> Producer {
        data.snapshot_begin(piece_threshold);
        let counts = data.snapshot_counts();
        let total = counts.iter().map(|&(_, keys, _)| keys).sum();
        let encoder = match format {
            Format::Rdb(format) => Encoder::Rdb(Box::new(RdbEncoder::begin(format, info, counts))),
            Format::Commands { timestamp } => {
                let (mut head, mut position) = (Vec::new(), Vec::new());
                if timestamp {
                    put_timestamp(u64::try_from(info.at.secs()).unwrap_or(0), &mut head);
                }
                if let (Some((_, end, db)), Some(lineage)) = (info.log, &info.lineage) {
                    Header { position: end, db, lineage: lineage.clone() }.put(&mut position);
                }
                // Also at the beginning: that shows who wrote the file.
                head.extend_from_slice(&position);
                info.functions.iter().for_each(|code| put_library(code, &mut head));
                info.users
                    .iter()
                    .chain(&info.notes)
                    .for_each(|note| encode_command(&mut head, &[b"PING", note]));
                info.ledger
                    .iter()
                    .for_each(|ledger| encode_command(&mut head, &[b"PING", ledger.as_bytes()]));
                if let Some(slots) = info.covered.as_ref().filter(|_| total > 0 || info.ledger.is_some()) {
                    Note::Covered.put(slots, &mut head);
                }
                Encoder::Commands { encoder: Box::default(), head, position }
            }
        };
        Producer { encoder, emitted: 0, total }
    }

    /// Like [`Producer::begin`], for a snapshot that lists `keys` and has those of them that exist.
    pub(crate) fn begin_difference(
        data: &mut Keyspace,
        keys: &KeySet,
        format: RdbFormat,
        info: &SnapshotInfo,
        piece_threshold: usize,
    ) -> Producer {
        data.snapshot_begin_keys(keys, piece_threshold);
        let mut encoder = RdbEncoder::begin(format, info, Vec::new());
        encoder.list_difference(keys.list());
        Producer {
            encoder: Encoder::Rdb(Box::new(encoder)),
            emitted: 0,
            total: keys.list().iter().count() as u64,
        }
    }

    /// Appends about `budget` more bytes to `out`. Returns whether the snapshot is complete.
    pub(crate) fn slice(&mut self, data: &mut Keyspace, budget: usize, out: &mut Vec<u8>) -> bool {
        let progress = match &mut self.encoder {
            Encoder::Rdb(encoder) => {
                let now = data.access_time();
                let progress = data.snapshot_next(budget, &mut |db, part| encoder.put(db, part, now));
                encoder.take_into(out);
                progress
            }
            Encoder::Commands { encoder, head, .. } => {
                out.append(head);
                data.snapshot_next(budget, &mut |db, part| encoder.put(db, part, out))
            }
            Encoder::Ended => return true,
        };
        let done = progress.as_ref().is_none_or(|p| p.done);
        self.emitted = progress.map_or(self.total, |p| p.emitted);
        if done {
            out.extend(match std::mem::replace(&mut self.encoder, Encoder::Ended) {
                Encoder::Rdb(encoder) => encoder.finish(),
                Encoder::Commands { position, .. } => position,
                Encoder::Ended => Vec::new(),
            });
        }
        done
    }
}
