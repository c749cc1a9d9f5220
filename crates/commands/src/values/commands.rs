//! Encodes entries as the commands that create them, for an append-only file without a snapshot
//! (`aof-use-rdb-preamble no`).
//!
//! All commands are supported by Redis 8 and Valkey 9. Consumer groups and producers are part of a `RESTORE` payload, because no
//! command can set when a consumer was last active, or add a pending entry that was deleted from the stream.

use super::{bloom, stream};
use crate::optional::optional;
use tanist_keyspace::collections::bloom::{BloomFilter, Chunk};
use tanist_keyspace::collections::{
    Collection, ListNode, Pair, Stream, StreamEntry, StreamExtras, Value, stream_node_entries,
};
use tanist_keyspace::{CollectionInfo, Entry, Piece, SnapshotPart, StrRef, ValueRef};
use tanist_rdb::RdbVersion;
use tanist_resp::{double, encode_argument, encode_command, encode_command_header};
use tanist_types::{DbIndex, UnixMs};

/// Maximum number of elements in a command, as in Redis.
const MAX_ELEMENTS: usize = 64;
/// Length in bytes at which a command gets no more elements.
const MAX_COMMAND: usize = 64 << 10;

/// Encodes the parts of a snapshot. Only the arguments of one command are buffered.
#[derive(Debug, Default)]
pub struct CommandEncoder {
    /// Longer strings are divided among several commands.
    max_string: Option<usize>,
    /// The selected database.
    db: Option<DbIndex>,
    /// Key of the collection being encoded.
    key: Vec<u8>,
    expiry: Option<UnixMs>,
    pending: Elements,
    /// Commands that follow the pending one: expiry times of its fields.
    field_expiries: Vec<u8>,
    /// The pieces of a document so far. Other commands may be sent between two pieces, so it is appended at its end.
    text: Vec<u8>,
}

/// Elements of a collection that are not in the output yet.
#[derive(Debug, Default)]
struct Elements {
    /// Name of the command that adds them.
    command: &'static str,
    count: usize,
    /// Number of arguments, and their encoding.
    arg_count: usize,
    args: Vec<u8>,
}

/// Appends the command that loads a function library.
pub fn put_library(code: &[u8], out: &mut Vec<u8>) {
    encode_command(out, &[b"FUNCTION", b"LOAD", code]);
}

impl CommandEncoder {
    /// Returns an encoder that sends strings in pieces of this length. Their keys must not exist where the commands run.
    #[must_use]
    pub fn dividing_strings(length: usize) -> CommandEncoder {
        CommandEncoder { max_string: Some(length), ..CommandEncoder::default() }
    }

    /// Appends commands for a part of a snapshot. The last elements of a piece can follow with the next one.
    pub fn put(&mut self, db: DbIndex, part: SnapshotPart<'_>, out: &mut Vec<u8>) {
        self.select(db, out);
        match part {
            SnapshotPart::Entry(entry) => self.put_entry(entry, out),
            SnapshotPart::Begin(head) => {
                self.begin(head.key, head.expiry);
                match head.outline {
                    CollectionInfo::Stream(stream) => put_groups(&self.key, stream, out),
                    CollectionInfo::Document(document) => self.text.reserve_exact(document.root().text_len()),
                    CollectionInfo::BloomFilter(filter) => self.put_empty_filter(filter, out),
                    _ => {}
                }
            }
            SnapshotPart::Piece(piece) => self.put_piece(piece, out),
            SnapshotPart::End(outline) => {
                if let CollectionInfo::Stream(stream) = outline
                    && !stream.is_empty()
                {
                    put_stream_ids(&self.key, stream, out);
                }
                self.end(out);
            }
        }
    }

    /// Appends commands for an entry whose key may exist where they run.
    pub fn put_replacing(&mut self, db: DbIndex, entry: Entry<'_>, out: &mut Vec<u8>) {
        self.select(db, out);
        if !matches!(entry.value(), ValueRef::Str(_)) {
            encode_command(out, &[b"DEL", entry.key()]);
        }
        self.put_entry(entry, out);
    }

    /// Appends the command that removes a key.
    pub fn put_removal(&mut self, db: DbIndex, key: &[u8], out: &mut Vec<u8>) {
        self.select(db, out);
        encode_command(out, &[b"DEL", key]);
    }

    fn select(&mut self, db: DbIndex, out: &mut Vec<u8>) {
        if self.db != Some(db) {
            self.db = Some(db);
            encode_command(out, &[b"SELECT", itoa::Buffer::new().format(db.0).as_bytes()]);
        }
    }

    fn put_entry(&mut self, entry: Entry<'_>, out: &mut Vec<u8>) {
        self.put_value(entry.key(), entry.value(), entry.expiry(), out);
    }

    /// Appends commands for a key that does not exist where they run.
    pub fn put_value(&mut self, key: &[u8], value: ValueRef<'_>, expiry: Option<UnixMs>, out: &mut Vec<u8>) {
        if let ValueRef::Str(text) = value
            && self.max_string.is_none_or(|max| text.as_bytes(&mut itoa::Buffer::new()).len() <= max)
        {
            return put_string(key, text, expiry, out);
        }
        self.begin(key, expiry);
        match value {
            ValueRef::Str(text) => self.put_ranges(text.as_bytes(&mut itoa::Buffer::new()), out),
            ValueRef::List(list) => list.for_each(|element| self.add("RPUSH", &[element], out)),
            ValueRef::Set(set) => set.for_each(&mut |member| self.add("SADD", &[member], out)),
            ValueRef::Hash(hash) => hash.for_each(&mut |pair| self.add_field(pair, out)),
            ValueRef::SortedSet(set) => {
                // In descending order, like in a snapshot.
                set.walk(set.len() - 1, true, &mut |member, score| {
                    self.add_scored(member.value(), score, out);
                    true
                });
            }
            ValueRef::Stream(stream) => {
                put_groups(&self.key, stream, out);
                stream.iter().for_each(|entry| put_stream_entry(&self.key, &entry, out));
                if !stream.is_empty() {
                    put_stream_ids(key, stream, out);
                }
            }
            ValueRef::Document(document) => self.text = document.root().to_text(),
            ValueRef::BloomFilter(filter) => {
                self.put_empty_filter(filter, out);
                filter.chunks_from(0).for_each(|chunk| self.put_bits(chunk, out));
            }
        }
        self.end(out);
    }

    /// The last piece comes first, so that the string gets its memory only once.
    fn put_ranges(&self, text: &[u8], out: &mut Vec<u8>) {
        let length = self.max_string.unwrap_or(text.len());
        for (index, piece) in text.chunks(length).enumerate().rev() {
            encode_command(
                out,
                &[b"SETRANGE", &self.key, itoa::Buffer::new().format(index * length).as_bytes(), piece],
            );
        }
    }

    fn put_piece(&mut self, piece: Piece<'_>, out: &mut Vec<u8>) {
        match piece {
            Piece::Member(member) => self.add("SADD", &[Value::Str(member)], out),
            Piece::Field(pair) => self.add_field(pair, out),
            Piece::Scored(member, score) => self.add_scored(Value::Str(member), score, out),
            Piece::ListNode(ListNode::Plain(element)) => self.add("RPUSH", &[Value::Str(&element)], out),
            Piece::ListNode(ListNode::Packed(pack)) => {
                pack.iter().for_each(|element| self.add("RPUSH", &[element], out));
            }
            Piece::StreamNode(base, pack) => {
                stream_node_entries(base, pack).for_each(|entry| put_stream_entry(&self.key, &entry, out));
            }
            Piece::Text(text) => self.text.extend_from_slice(text),
            Piece::Bits(chunk) => self.put_bits(chunk, out),
        }
    }

    fn put_empty_filter(&self, filter: &BloomFilter, out: &mut Vec<u8>) {
        encode_command(out, &[b"BF.LOADCHUNK", &self.key, b"1", &bloom::header(filter)]);
    }

    fn put_bits(&self, Chunk { position, bytes, .. }: Chunk<'_>, out: &mut Vec<u8>) {
        if bytes.iter().any(|byte| *byte != 0) {
            let cursor = (1 + position + bytes.len()).to_string();
            encode_command(out, &[b"BF.LOADCHUNK", &self.key, cursor.as_bytes(), bytes]);
        }
    }

    fn begin(&mut self, key: &[u8], expiry: Option<UnixMs>) {
        self.key.clear();
        self.key.extend_from_slice(key);
        self.expiry = expiry;
    }

    fn end(&mut self, out: &mut Vec<u8>) {
        self.flush(out);
        if !self.text.is_empty() {
            encode_command(out, &[b"JSON.SET", &self.key, b"$", &std::mem::take(&mut self.text)]);
        }
        if let Some(at) = self.expiry {
            encode_command(out, &[b"PEXPIREAT", &self.key, itoa::Buffer::new().format(at.0).as_bytes()]);
        }
    }

    /// Adds an element to the pending command.
    fn add(&mut self, command: &'static str, element: &[Value<'_>], out: &mut Vec<u8>) {
        let pending = &mut self.pending;
        pending.command = command;
        pending.count += 1;
        pending.arg_count += element.len();
        for arg in element {
            encode_argument(&mut pending.args, arg.as_bytes(&mut itoa::Buffer::new()));
        }
        if pending.count == MAX_ELEMENTS || pending.args.len() >= MAX_COMMAND {
            self.flush(out);
        }
    }

    fn add_field(&mut self, pair: Pair<'_>, out: &mut Vec<u8>) {
        if let Some(at) = pair.expiry {
            let (mut digits, mut name) = (itoa::Buffer::new(), itoa::Buffer::new());
            let (at, name) = (digits.format(at.0).as_bytes(), pair.field.as_bytes(&mut name));
            encode_command(&mut self.field_expiries, &[b"HPEXPIREAT", &self.key, at, b"FIELDS", b"1", name]);
        }
        self.add("HSET", &[pair.field, pair.value], out);
    }

    fn add_scored(&mut self, member: Value<'_>, score: f64, out: &mut Vec<u8>) {
        self.add("ZADD", &[Value::Str(double::format(score).as_bytes()), member], out);
    }

    /// Appends the pending command and those that follow it.
    fn flush(&mut self, out: &mut Vec<u8>) {
        let pending = &mut self.pending;
        if pending.count == 0 {
            return;
        }
        encode_command_header(out, 2 + pending.arg_count);
        encode_argument(out, pending.command.as_bytes());
        encode_argument(out, &self.key);
        out.extend_from_slice(&pending.args);
        out.append(&mut self.field_expiries);
        (pending.count, pending.arg_count) = (0, 0);
        pending.args.clear();
        // A single element can be much larger.
        pending.args.shrink_to(2 * MAX_COMMAND);
    }
}

/// Creates the stream, if it has consumer groups, producers or no entries.
pub(super) fn put_groups(key: &[u8], stream: &Stream, out: &mut Vec<u8>) {
    if stream.groups().is_empty() && stream.producers().is_none() && !stream.is_empty() {
        return;
    }
    let mut payload = Vec::new();
    stream::dump_without_entries(stream, RdbVersion::V11, &mut payload);
    encode_command(out, &[b"RESTORE", key, b"0", &payload]);
    if stream.extras() != StreamExtras::None {
        payload.clear();
        stream::dump_without_entries(stream, RdbVersion::V14, &mut payload);
        encode_command(out, &optional(&[b"RESTORE", key, b"0", &payload, b"REPLACE"]));
    }
}

pub(super) fn put_stream_entry(key: &[u8], entry: &StreamEntry<'_>, out: &mut Vec<u8>) {
    let fields = entry.fields();
    encode_command_header(out, 3 + 2 * fields.len());
    for arg in [b"XADD", key, entry.id.to_string().as_bytes()] {
        encode_argument(out, arg);
    }
    for (field, value) in fields {
        encode_argument(out, field.as_bytes(&mut itoa::Buffer::new()));
        encode_argument(out, value.as_bytes(&mut itoa::Buffer::new()));
    }
}

/// Sets the ids and counters of a stream after its entries were added.
pub(super) fn put_stream_ids(key: &[u8], stream: &Stream, out: &mut Vec<u8>) {
    let meta = stream.meta();
    // Redis 7.0 allows a last id below deleted ones, but `XSETID` of later servers does not.
    let last = meta.last.max(meta.max_deleted).to_string();
    let (max_deleted, mut added) = (meta.max_deleted.to_string(), itoa::Buffer::new());
    encode_command(
        out,
        &[
            b"XSETID",
            key,
            last.as_bytes(),
            b"ENTRIESADDED",
            added.format(meta.added.max(meta.len)).as_bytes(),
            b"MAXDELETEDID",
            max_deleted.as_bytes(),
        ],
    );
}

fn put_string(key: &[u8], text: StrRef<'_>, expiry: Option<UnixMs>, out: &mut Vec<u8>) {
    let mut digits = itoa::Buffer::new();
    let text = text.as_bytes(&mut digits);
    match expiry {
        None => encode_command(out, &[b"SET", key, text]),
        Some(at) => {
            // A replica or an import can have an earlier time, which `SET` refuses.
            encode_command(
                out,
                &[b"SET", key, text, b"PXAT", itoa::Buffer::new().format(at.0.max(1)).as_bytes()],
            );
        }
    }
}
