//! Encodes large collections piece by piece for snapshots. The result is the same as when they are encoded at
//! once, except for the order of unordered elements.

use super::{hash, list, sorted_set, stream};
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
    }
}

/// Encodes the header: the number of pieces.
pub fn begin(info: CollectionInfo<'_>, kind: TypeCode, to: &mut Encoder<'_>) {
    hash::put_head(kind, to);
    to.number(match info {
        CollectionInfo::Set(pieces)
        | CollectionInfo::Hash { fields: pieces, .. }
        | CollectionInfo::SortedSet(pieces) => pieces,
        CollectionInfo::List(list) => list.nodes().len(),
        CollectionInfo::Stream(stream) => stream::stored_nodes(stream),
    } as u64);
}

/// Encodes a piece of a collection with type code `kind`.
pub fn put(piece: Piece<'_>, kind: TypeCode, to: &mut Encoder<'_>) {
    match piece {
        Piece::Member(member) => to.string(Str::Bytes(member)),
        Piece::Field(pair) => hash::put(pair, kind, to),
        Piece::Scored(member, score) => sorted_set::put(Value::Str(member), score, to),
        Piece::ListNode(node) => list::put(node, to),
        Piece::StreamNode(base, pack) => stream::put_node(base, pack, to),
    }
}

/// Encodes what follows the pieces.
pub fn end(info: CollectionInfo<'_>, kind: TypeCode, to: &mut Encoder<'_>) {
    if let CollectionInfo::Stream(stream) = info {
        stream::put_rest(stream, kind, to);
    }
}
