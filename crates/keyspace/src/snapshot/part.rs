//! What a snapshot emits: whole entries, and large collections in pieces.

use crate::access::Access;
use crate::entry::{Entry, EntryMut, Form, OwnedEntry};
use crate::value::ValueRef;
use tanist_collections::bloom::{BloomFilter, Chunk};
use tanist_collections::{
    Collection, EmitProgress, Encoding, Hash, List, ListNode, Listpack, Pair, Set, SnapshotTable, SortedSet,
    Stream, StreamId, TableElement, Value,
};
use tanist_json::{Document, TextCursor};
use tanist_types::UnixMs;

/// An entry, or part of one.
#[derive(Debug)]
pub enum SnapshotPart<'a> {
    /// A whole entry.
    Entry(Entry<'a>),
    /// Start of a large collection. Its pieces and its end follow, with nothing in between.
    Begin(CollectionHead<'a>),
    /// Some of its elements.
    Piece(Piece<'a>),
    /// End of the collection.
    End(CollectionInfo<'a>),
}

/// The key and metadata of a large collection, emitted before its pieces.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CollectionHead<'a> {
    /// The key.
    pub key: &'a [u8],
    /// When the key expires, if ever.
    pub expiry: Option<UnixMs>,
    /// The key's LRU or LFU bits.
    pub access: Access,
    /// The collection's type and size.
    pub outline: CollectionInfo<'a>,
}

/// The type and size of a large collection.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum CollectionInfo<'a> {
    /// A set with this number of [`Piece::Member`]s.
    Set(usize),
    /// A hash, emitted as [`Piece::Field`]s.
    Hash {
        /// The number of fields.
        fields: usize,
        /// Whether some fields expire.
        expiring: bool,
    },
    /// A sorted set with this number of [`Piece::Scored`]s.
    SortedSet(usize),
    /// A list, whose nodes are emitted in order as [`Piece::ListNode`]s.
    List(&'a List),
    /// A stream, whose nodes are emitted in order as [`Piece::StreamNode`]s. Read groups and ids from the
    /// stream itself.
    Stream(&'a Stream),
    /// A JSON document, emitted as [`Piece::Text`].
    Document(&'a Document),
    /// A Bloom filter, emitted as [`Piece::Bits`].
    BloomFilter(&'a BloomFilter),
}

/// A piece of a large collection. Elements of hash tables come in no particular order.
#[derive(Clone, PartialEq, Debug)]
pub enum Piece<'a> {
    /// A member of a set.
    Member(&'a [u8]),
    /// A field of a hash.
    Field(Pair<'a>),
    /// A member of a sorted set.
    Scored(&'a [u8], f64),
    /// A node of a list.
    ListNode(ListNode<'a>),
    /// A node of a stream.
    StreamNode(StreamId, &'a Listpack),
    /// The next part of a document's compact text.
    Text(&'a [u8]),
    /// The next part of a filter's bitmaps.
    Bits(Chunk<'a>),
}

/// Where the pieces of a collection without a hash table continue.
#[derive(Default, Debug)]
pub(super) struct NextPiece {
    /// The index of a node, or a position in a filter's bitmaps.
    index: usize,
    text: TextCursor,
}

/// Whether an entry is a collection of more than `piece_threshold` bytes that can be emitted in pieces.
#[inline]
pub(super) fn is_large(entry: Entry<'_>, piece_threshold: usize) -> bool {
    let has_pieces = match entry.value() {
        ValueRef::Str(_) => false,
        ValueRef::List(list) => list.encoding() == Encoding::Quicklist,
        ValueRef::Stream(_) | ValueRef::Document(_) | ValueRef::BloomFilter(_) => true,
        _ => tracked(entry).is_some(),
    };
    let expands = || matches!(entry.value(), ValueRef::List(list) if list.expanded_bytes() > piece_threshold);
    has_pieces && (entry.external_bytes() > piece_threshold || expands())
}

/// The collection's hash table, if it has one.
fn tracked<'a>(entry: Entry<'a>) -> Option<&'a dyn SnapshotTable> {
    match entry.value() {
        ValueRef::Set(set) => set.tracked(),
        ValueRef::Hash(hash) => hash.tracked(),
        ValueRef::SortedSet(set) => set.tracked(),
        _ => None,
    }
}

/// Like [`tracked`], for changes.
pub(super) fn tracked_mut<'e>(entry: &'e mut EntryMut<'_>) -> Option<&'e mut dyn SnapshotTable> {
    match entry.entry().value() {
        ValueRef::Set(_) => entry.collection_mut::<Set>()?.tracked_mut(),
        ValueRef::Hash(_) => entry.collection_mut::<Hash>()?.tracked_mut(),
        ValueRef::SortedSet(_) => entry.collection_mut::<SortedSet>()?.tracked_mut(),
        _ => None,
    }
}

/// The snapshot's id of the entry's collection, if it is tracked.
#[inline]
pub(crate) fn tracker(entry: Entry<'_>) -> Option<u64> {
    tracked(entry)?.tracker()
}

/// Bytes that the collection uses only for the snapshot.
pub(crate) fn tracker_bytes(entry: Entry<'_>) -> usize {
    tracked(entry).map_or(0, SnapshotTable::tracker_bytes)
}

/// Type and size of a collection with a hash table.
pub(super) fn table_info(entry: Entry<'_>) -> Option<CollectionInfo<'static>> {
    match entry.value() {
        ValueRef::Set(set) => Some(CollectionInfo::Set(set.len())),
        ValueRef::Hash(hash) => {
            Some(CollectionInfo::Hash { fields: hash.len(), expiring: hash.expiring() > 0 })
        }
        ValueRef::SortedSet(set) => Some(CollectionInfo::SortedSet(set.len())),
        _ => None,
    }
}

/// Type and size of a collection without a hash table.
pub(super) fn node_info(entry: Entry<'_>) -> Option<CollectionInfo<'_>> {
    match entry.value() {
        ValueRef::List(list) => Some(CollectionInfo::List(list)),
        ValueRef::Stream(stream) => Some(CollectionInfo::Stream(stream)),
        ValueRef::Document(document) => Some(CollectionInfo::Document(document)),
        ValueRef::BloomFilter(filter) => Some(CollectionInfo::BloomFilter(filter)),
        _ => None,
    }
}

/// Returns a copy of a collection without a hash table that shares its nodes, and the bytes that the copy takes without them.
pub(super) fn freeze(entry: &mut EntryMut<'_>) -> Option<(OwnedEntry, usize)> {
    let (object, bytes) = match entry.entry().value() {
        ValueRef::List(_) => {
            let list = entry.collection_mut::<List>()?.freeze();
            let bytes = list.frozen_bytes();
            (list.into(), bytes)
        }
        ValueRef::Stream(_) => {
            let stream = entry.collection_mut::<Stream>()?.freeze();
            let bytes = stream.frozen_bytes();
            (stream.into(), bytes)
        }
        ValueRef::Document(document) => (document.clone().into(), 0),
        ValueRef::BloomFilter(filter) => (filter.clone().into(), 0),
        _ => return None,
    };
    let entry = entry.entry();
    Some((OwnedEntry::new(entry.key(), Form::Object(object), entry.expiry(), entry.access()), bytes))
}

/// Emits more elements of a tracked hash table, of about `budget` bytes.
pub(super) fn emit_table(
    entry: &mut EntryMut<'_>,
    outline: CollectionInfo<'_>,
    budget: usize,
    emit: &mut dyn FnMut(Piece<'_>),
) -> EmitProgress {
    let Some(table) = tracked_mut(entry) else { unreachable!("a tracked collection has a table") };
    table.emit(budget, &mut |element: TableElement<'_>| {
        emit(match outline {
            CollectionInfo::Hash { .. } => Piece::Field(Pair {
                field: Value::Str(element.name),
                value: Value::Str(element.value),
                expiry: element.expiry,
            }),
            CollectionInfo::SortedSet(_) => Piece::Scored(element.name, element.score),
            _ => Piece::Member(element.name),
        });
    })
}

/// Emits about `budget` bytes of a collection without a hash table, and advances `next`.
pub(super) fn emit_nodes(
    entry: Entry<'_>,
    NextPiece { index: next, text: cursor }: &mut NextPiece,
    budget: usize,
    emit: &mut dyn FnMut(Piece<'_>),
) -> EmitProgress {
    let (mut left, from) = (budget, *next);
    let mut emit_node = |piece: Piece<'_>, bytes: usize| {
        left = left.saturating_sub(bytes + 16);
        *next += if let Piece::Bits(chunk) = &piece { chunk.bytes.len() } else { 1 };
        emit(piece);
        left > 0
    };
    let over = match entry.value() {
        ValueRef::List(list) => list.nodes_from(from).all(|node| {
            let bytes = match &node {
                ListNode::Packed(pack) => pack.bytes(),
                ListNode::Plain(element) => element.len(),
            };
            emit_node(Piece::ListNode(node), bytes)
        }),
        ValueRef::Stream(stream) => {
            stream.nodes_from(from).all(|(id, pack)| emit_node(Piece::StreamNode(id, pack), pack.bytes()))
        }
        ValueRef::BloomFilter(filter) => {
            filter.chunks_from(from).all(|chunk| emit_node(Piece::Bits(chunk), chunk.bytes.len()))
        }
        ValueRef::Document(document) => {
            let mut text = Vec::new();
            let is_complete = document.root().write_part(cursor, &mut text, budget);
            emit_node(Piece::Text(&text), text.len());
            is_complete
        }
        _ => true,
    };
    EmitProgress { over, left }
}
