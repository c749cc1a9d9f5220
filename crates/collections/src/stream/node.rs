//! A node of a stream: consecutive entries in a listpack, with Redis' layout:
//!
//! ```text
//! entries │ deleted entries │ number of common fields │ field ... │ 0
//! flags │ ms │ seq │ value ...                                  │ number of preceding elements of this entry
//! flags │ ms │ seq │ number of fields │ field │ value ...       │ number of preceding elements of this entry
//! ```
//! The first line is the header; its fields are those of the first entry. Entries with the same fields have
//! the second layout, others the third. `ms` and `seq` are relative to the node's id, which is that of its
//! first entry.
//!
//! Invariants, which [`Node::check`] and [`Node::is_ascending`] verify for untrusted listpacks: there are exactly these
//! elements, ids are ascending, the counts are correct, and there is at least one entry. A node with only deleted entries
//! remains if trimming by id stopped before its last entry.

use super::StreamId;
use crate::listpack::{Iter, Listpack, Pos, Value};
use crate::mover::Mover;
use crate::tagged_ptr::{Kind, TaggedPtr};
use std::sync::Arc;

const DELETED: i64 = 1;
const SAME_FIELDS: i64 = 2;

/// See the module's documentation. A million entries need about ten thousand nodes of three words each.
#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) base: StreamId,
    listpack: MaybeShared,
}

/// A listpack that belongs to the stream only, or one that is shared with a copy and therefore never changed.
type MaybeShared = TaggedPtr<Listpack, Arc<Listpack>>;

const _: () = assert!(size_of::<Node>() == 24);

impl PartialEq for Node {
    fn eq(&self, other: &Node) -> bool {
        self.base == other.base && self.pack() == other.pack()
    }
}

/// An entry of a stream.
#[derive(Clone, Debug)]
pub struct StreamEntry<'a> {
    /// Id of the entry.
    pub id: StreamId,
    fields: Fields<'a>,
    /// Position of its flags.
    pub(super) at: Pos,
    pub(super) deleted: bool,
}

impl<'a> StreamEntry<'a> {
    /// Iterates over the fields and their values.
    #[must_use]
    pub fn fields(&self) -> Fields<'a> {
        self.fields.clone()
    }
}

/// Iterator over the fields of an entry and their values.
#[derive(Clone, Debug)]
pub struct Fields<'a> {
    /// The common field names of the node; `None` if each name precedes its value.
    names: Option<Iter<'a>>,
    values: Iter<'a>,
    left: usize,
}

impl<'a> Iterator for Fields<'a> {
    type Item = (Value<'a>, Value<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let name = match &mut self.names {
            Some(names) => names.next()?,
            None => self.values.next()?,
        };
        Some((name, self.values.next()?))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Fields<'_> {}

/// Iterator over the entries of a node, including deleted ones.
#[derive(Clone, Debug)]
pub(super) struct Entries<'a> {
    base: StreamId,
    names: Iter<'a>,
    common: usize,
    rest: Iter<'a>,
}

fn int(value: Option<Value<'_>>) -> Option<i64> {
    match value {
        Some(Value::Int(n)) => Some(n),
        _ => None,
    }
}

impl<'a> Entries<'a> {
    /// Iterates over a valid listpack of a node with the id `base`.
    fn new(base: StreamId, pack: &'a Listpack) -> Entries<'a> {
        let mut iter = pack.iter();
        iter.next();
        iter.next();
        let common = int(iter.next()).and_then(|n| usize::try_from(n).ok()).unwrap_or(0);
        let names = iter.clone();
        for _ in 0..=common {
            iter.next();
        }
        Entries { base, names, common, rest: iter }
    }
}

/// Iterates over the entries of a node from [`Stream::nodes`](super::Stream::nodes), without deleted ones.
pub fn node_entries(base: StreamId, pack: &Listpack) -> impl Iterator<Item = StreamEntry<'_>> {
    Entries::new(base, pack).filter(|entry| !entry.deleted)
}

impl<'a> Iterator for Entries<'a> {
    type Item = StreamEntry<'a>;

    #[inline]
    fn next(&mut self) -> Option<StreamEntry<'a>> {
        let at = self.rest.pos()?;
        let flags = int(self.rest.next())?;
        let id = self.base.plus(int(self.rest.next())?, int(self.rest.next())?);
        let (names, field_count) = if flags & SAME_FIELDS != 0 {
            (Some(self.names.clone()), self.common)
        } else {
            (None, usize::try_from(int(self.rest.next())?).ok()?)
        };
        let fields = Fields { names, values: self.rest.clone(), left: field_count };
        let values = if flags & SAME_FIELDS != 0 { field_count } else { field_count.checked_mul(2)? };
        // Skip the values and the number of elements.
        for _ in 0..=values {
            self.rest.next()?;
        }
        Some(StreamEntry { id, fields, at, deleted: flags & DELETED != 0 })
    }
}

impl Node {
    /// Makes a node whose first entry will have this id and these fields.
    pub(super) fn new<'f>(base: StreamId, names: impl ExactSizeIterator<Item = &'f [u8]>) -> Node {
        let mut pack = Listpack::new();
        for n in [0, 0, names.len() as i64] {
            push_int(&mut pack, n);
        }
        for name in names {
            push(&mut pack, name);
        }
        push_int(&mut pack, 0);
        Node { base, listpack: TaggedPtr::compact(pack) }
    }

    /// Returns the listpack.
    #[inline]
    pub(super) fn pack(&self) -> &Listpack {
        match self.listpack.get() {
            Kind::Compact(pack) => pack,
            Kind::Large(shared) => shared,
            Kind::Other(never) => match *never {},
        }
    }

    /// Returns the listpack for changes; copies it first if it is still shared.
    #[inline]
    fn pack_mut(&mut self) -> &mut Listpack {
        if self.is_shared() {
            self.make_unique();
        }
        match self.listpack.get_mut() {
            Kind::Compact(pack) => pack,
            _ => unreachable!("made unique above"),
        }
    }

    /// Moves the listpack, unless a copy of the stream still shares it.
    pub(super) fn defragment(&mut self, mover: &mut Mover) {
        if self.listpack.large_ref().is_none_or(|shared| Arc::strong_count(shared) == 1) {
            mover.copy(self.pack_mut(), Listpack::allocated);
        }
    }

    fn is_shared(&self) -> bool {
        self.listpack.large_ref().is_some()
    }

    #[cold]
    fn make_unique(&mut self) {
        self.listpack =
            match std::mem::replace(&mut self.listpack, TaggedPtr::compact(Listpack::new())).into_kind() {
                Kind::Compact(unique) => TaggedPtr::compact(unique),
                Kind::Large(shared) => TaggedPtr::compact(Arc::unwrap_or_clone(*shared)),
                Kind::Other(never) => match never {},
            };
    }

    /// Makes the node shareable.
    pub(super) fn into_shared(self) -> Node {
        let listpack = match self.listpack.into_kind() {
            Kind::Compact(unique) => TaggedPtr::large(Box::new(Arc::new(unique))),
            Kind::Large(shared) => TaggedPtr::large(shared),
            Kind::Other(never) => match never {},
        };
        Node { base: self.base, listpack }
    }

    /// Allocated memory in bytes, without that for sharing it: a snapshot must not cause evictions.
    pub(super) fn allocated(&self) -> usize {
        self.pack().allocated()
    }

    fn header(&self) -> (i64, i64) {
        let mut iter = self.pack().iter();
        (int(iter.next()).unwrap_or(0), int(iter.next()).unwrap_or(0))
    }

    /// Number of entries, without deleted ones.
    pub(super) fn len(&self) -> u64 {
        self.header().0 as u64
    }

    /// Number of entries, including deleted ones.
    pub(super) fn len_with_deleted(&self) -> u64 {
        let (live, deleted) = self.header();
        (live + deleted) as u64
    }

    /// Adds to the numbers of entries and of deleted entries in the header.
    fn add_to_counts(&mut self, live: i64, deleted: i64) {
        let (old_live, old_deleted) = self.header();
        let Some(first) = self.pack().first() else { unreachable!("a node always has a header") };
        replace(self.pack_mut(), first, old_live + live);
        if deleted != 0
            && let Some(second) = self.pack().next(first)
        {
            replace(self.pack_mut(), second, old_deleted + deleted);
        }
    }

    /// Iterates over the entries, including deleted ones.
    pub(super) fn entries(&self) -> Entries<'_> {
        Entries::new(self.base, self.pack())
    }

    /// Returns the id of the last entry, even if it is deleted.
    pub(super) fn last_id(&self) -> StreamId {
        let mut iter = self.pack().iter();
        let elements = int(iter.next_back()).unwrap_or(0);
        // Skip from the element before the count back to the flags.
        for _ in 3..elements.max(3) {
            iter.next_back();
        }
        let (seq, ms) = (int(iter.next_back()), int(iter.next_back()));
        self.base.plus(ms.unwrap_or(0), seq.unwrap_or(0))
    }

    /// Appends an entry. It must fit, and its id must be greater than all others.
    pub(super) fn append<'f, I>(&mut self, id: StreamId, pairs: I)
    where
        I: ExactSizeIterator<Item = (&'f [u8], &'f [u8])> + Clone,
    {
        let mut names = self.entries();
        let has_common_fields = names.common == pairs.len()
            && pairs.clone().all(|(name, _)| names.names.next().is_some_and(|common| common.eq_bytes(name)));
        let fields = pairs.len() as i64;
        self.add_to_counts(1, 0);
        let (ms, seq) = id.minus(self.base);
        for n in [if has_common_fields { SAME_FIELDS } else { 0 }, ms, seq] {
            push_int(self.pack_mut(), n);
        }
        if !has_common_fields {
            push_int(self.pack_mut(), fields);
        }
        for (name, value) in pairs {
            if !has_common_fields {
                push(self.pack_mut(), name);
            }
            push(self.pack_mut(), value);
        }
        push_int(self.pack_mut(), if has_common_fields { fields + 3 } else { 2 * fields + 4 });
    }

    /// Marks the entries with flags at these positions as deleted.
    pub(super) fn mark_deleted(&mut self, at: &[Pos]) {
        // Backwards, because replacing a flag can shorten it if an untrusted listpack uses a longer encoding
        // than needed.
        for &pos in at.iter().rev() {
            let Value::Int(flags) = self.pack().get(pos) else { continue };
            replace(self.pack_mut(), pos, flags | DELETED);
        }
        self.add_to_counts(-(at.len() as i64), at.len() as i64);
    }

    /// Whether the ids are ascending from the node's id, also those of deleted entries.
    pub(super) fn is_ascending(&self) -> bool {
        let mut ids = self.entries().map(|entry| entry.id).peekable();
        ids.peek().is_some_and(|first| *first >= self.base) && ids.is_sorted_by(|a, b| a < b)
    }

    /// Returns a node with only the entries that are not deleted, if there are any. It is no larger than this one, unless it
    /// needs a lower id.
    pub(super) fn without_deleted(&self) -> Option<Node> {
        let text = |value: Value<'_>| value.as_bytes(&mut itoa::Buffer::new()).to_vec();
        let Entries { names, common, .. } = self.entries();
        let names: Vec<Vec<u8>> = names.take(common).map(text).collect();
        let mut live = node_entries(self.base, self.pack()).peekable();
        let mut node = Node::new(live.peek()?.id.min(self.base), names.iter().map(Vec::as_slice));
        for entry in live {
            let pairs: Vec<_> = entry.fields().map(|(name, value)| (text(name), text(value))).collect();
            node.append(entry.id, pairs.iter().map(|(name, value)| (&name[..], &value[..])));
        }
        Some(node)
    }

    /// Makes a node of an untrusted listpack. Returns `None` if it is invalid. Deleted entries may have any ids.
    pub(super) fn check(base: StreamId, pack: Listpack) -> Option<Node> {
        let mut iter = pack.iter();
        let (live, deleted) = (int(iter.next())?, int(iter.next())?);
        let common = usize::try_from(int(iter.next())?).ok()?;
        if common > pack.len() {
            return None;
        }
        for _ in 0..common {
            iter.next()?;
        }
        if int(iter.next())? != 0 {
            return None;
        }
        let (mut counts, mut previous) = ([0i64; 2], None);
        while iter.pos().is_some() {
            let flags = int(iter.next())?;
            let id = base.plus(int(iter.next())?, int(iter.next())?);
            let is_out_of_order = flags & DELETED == 0 && previous.replace(id) >= Some(id);
            if is_out_of_order || flags & !(DELETED | SAME_FIELDS) != 0 {
                return None;
            }
            let elements = if flags & SAME_FIELDS != 0 {
                common.checked_add(3)?
            } else {
                usize::try_from(int(iter.next())?).ok()?.checked_mul(2)?.checked_add(4)?
            };
            if elements > pack.len() {
                return None;
            }
            for _ in 0..elements - if flags & SAME_FIELDS != 0 { 3 } else { 4 } {
                iter.next()?;
            }
            if int(iter.next())? != elements as i64 {
                return None;
            }
            counts[(flags & DELETED) as usize] += 1;
        }
        (counts == [live, deleted] && live + deleted > 0)
            .then(|| Node { base, listpack: TaggedPtr::compact(pack) })
    }
}

/// [`Stream::add`](super::Stream::add) rejects entries that do not fit, so this cannot fail.
fn push(pack: &mut Listpack, text: &[u8]) {
    assert!(pack.push_back(text).is_ok(), "the entry must fit into the node");
}

fn push_int(pack: &mut Listpack, n: i64) {
    assert!(pack.push_back_int(n).is_ok(), "the entry must fit into the node");
}

fn replace(pack: &mut Listpack, pos: Pos, n: i64) {
    assert!(pack.replace(pos, n).is_ok(), "the count must fit into the node");
}
