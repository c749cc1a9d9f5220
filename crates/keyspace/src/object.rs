//! The collection types that an entry can hold.

use crate::value::ValueRef;
use tanist_collections::bloom::BloomFilter;
use tanist_collections::{Collection, Hash, List, Set, SortedSet, Stream};
use tanist_json::Document;

/// A collection outside of an entry.
#[derive(Clone, PartialEq, Debug)]
pub enum Object {
    /// A list.
    List(List),
    /// A set.
    Set(Set),
    /// A hash.
    Hash(Hash),
    /// A sorted set.
    SortedSet(SortedSet),
    /// A stream.
    Stream(Stream),
    /// A JSON document.
    Document(Document),
    /// A Bloom filter.
    BloomFilter(BloomFilter),
}

impl Object {
    /// Returns a reference to the collection.
    #[must_use]
    pub fn as_value(&self) -> ValueRef<'_> {
        match self {
            Object::List(list) => ValueRef::List(list),
            Object::Set(set) => ValueRef::Set(set),
            Object::Hash(hash) => ValueRef::Hash(hash),
            Object::SortedSet(set) => ValueRef::SortedSet(set),
            Object::Stream(stream) => ValueRef::Stream(stream),
            Object::Document(document) => ValueRef::Document(document),
            Object::BloomFilter(filter) => ValueRef::BloomFilter(filter),
        }
    }
}

/// Evaluates the first expression with the collection in a [`ValueRef`], or the second one for a string.
macro_rules! with_collection {
    ($value:expr, $name:ident => $then:expr, else $otherwise:expr) => {
        match $value {
            ValueRef::List($name) => $then,
            ValueRef::Set($name) => $then,
            ValueRef::Hash($name) => $then,
            ValueRef::SortedSet($name) => $then,
            ValueRef::Stream($name) => $then,
            ValueRef::Document($name) => $then,
            ValueRef::BloomFilter($name) => $then,
            ValueRef::Str(_) => $otherwise,
        }
    };
}
pub(crate) use with_collection;

mod sealed {
    /// Keeps other crates from implementing [`super::Typed`].
    pub trait Sealed {}
}

/// A collection type that an entry can hold.
pub trait Typed: Collection + Into<Object> + sealed::Sealed {
    /// The type's number in the entry's header.
    #[doc(hidden)]
    const REPR: u8;
    /// Whether a key may hold an empty one. A stream keeps its groups and last id, and a filter its size.
    const MAY_BE_EMPTY: bool;

    /// The collection in `value`, if it has this type.
    fn of(value: ValueRef<'_>) -> Option<&Self>;
}

macro_rules! typed {
    ($($type:ident, $repr:ident, $empty:literal;)*) => {$(
        impl sealed::Sealed for $type {}

        impl From<$type> for Object {
            fn from(value: $type) -> Object {
                Object::$type(value)
            }
        }

        // An entry has eight bytes for it.
        const _: () = assert!(size_of::<$type>() == 8);

        impl Typed for $type {
            const REPR: u8 = crate::entry::$repr;
            const MAY_BE_EMPTY: bool = $empty;

            #[inline]
            fn of(value: ValueRef<'_>) -> Option<&Self> {
                match value {
                    ValueRef::$type(value) => Some(value),
                    _ => None,
                }
            }
        }
    )*};
}

typed! {
    List, LIST, false;
    Set, SET, false;
    Hash, HASH, false;
    SortedSet, SORTED_SET, false;
    Stream, STREAM, true;
    Document, DOCUMENT, true;
    BloomFilter, BLOOM_FILTER, true;
}
