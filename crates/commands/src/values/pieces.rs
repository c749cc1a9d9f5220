//! Encodes large collections piece by piece for snapshots. The result is the same as when they are encoded at
//! once, except for the order of unordered elements.

use super::{bloom, hash, json, list, sorted_set, stream};
use tanist_keyspace::collections::Value;
use tanist_keyspace::{CollectionInfo, Piece};
use tanist_rdb::{Encoder, RdbVersion, Str, TypeCode};

/// Returns the type code of a collection in a snapshot of this version.
pub fn kind(info: CollectionInfo<'_>, version: RdbVersion) -> TypeCode {
    match info {
        CollectionInfo::Set(_) => TypeCode::SET,
        CollectionInfo::Hash { expiring, .. } => hash::table_kind(expiring, version),
        CollectionInfo::SortedSet(_) => TypeCode::ZSET_2,
        CollectionInfo::List(list) => list::kind(list),
        CollectionInfo::Stream(stream) => stream::kind(stream, version),
        CollectionInfo::Document(_) | CollectionInfo::BloomFilter(_) => TypeCode::MODULE_2,
    }
}

/// Encodes what precedes the pieces.
pub fn begin(info: CollectionInfo<'_>, kind: TypeCode, to: &mut Encoder<'_>) {
    hash::put_head(kind, to);
    let pieces = match info {
        CollectionInfo::Set(pieces)
        | CollectionInfo::Hash { fields: pieces, .. }
        | CollectionInfo::SortedSet(pieces) => pieces,
        CollectionInfo::List(list) => list.nodes().len(),
        CollectionInfo::Stream(stream) => stream::stored_nodes(stream),
        CollectionInfo::Document(document) => return json::begin(document, to),
        CollectionInfo::BloomFilter(filter) => return bloom::begin(filter, to),
    };
    to.number(pieces as u64);
}

/// Encodes a piece of a collection with type code `kind`.
pub fn put(piece: Piece<'_>, kind: TypeCode, to: &mut Encoder<'_>) {
    match piece {
        Piece::Member(member) => to.string(Str::Bytes(member)),
        Piece::Field(pair) => hash::put(pair, kind, to),
        Piece::Scored(member, score) => sorted_set::put(Value::Str(member), score, to),
        Piece::ListNode(node) => list::put(node, to),
        Piece::StreamNode(base, pack) => stream::put_node(base, pack, to),
        Piece::Text(text) => to.raw(text),
        Piece::Bits(chunk) => bloom::put(chunk, to),
    }
}

/// Encodes what follows the pieces.
pub fn end(info: CollectionInfo<'_>, kind: TypeCode, to: &mut Encoder<'_>) {
    match info {
        CollectionInfo::Stream(stream) => stream::put_rest(stream, kind, to),
        CollectionInfo::Document(_) | CollectionInfo::BloomFilter(_) => to.end_module(),
        _ => {}
    }
}
