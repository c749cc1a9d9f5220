//! Memory layout of entries by kind, and the forms in which values are stored. See [`super`].

use crate::object::Object;
use crate::value::{Encoding, MIN_SHARED, SharedStr, StrValue, of_len};
use tanist_collections::size_class;

/// The longest string in bytes that is stored in the entry's own allocation.
pub(crate) const MAX_INLINE_STRING: usize = 2048;
/// The longest key in bytes; clients cannot send one that long.
pub(super) const MAX_KEY: usize = u32::MAX as usize;

pub(super) const REPR: u8 = 0b00_1111;
pub(super) const INT: u8 = 0;
pub(super) const EMBSTR: u8 = 1;
pub(super) const SHORT: u8 = 2;
pub(super) const LONG: u8 = 3;
pub(super) const SHARED: u8 = 4;
pub(crate) const LIST: u8 = 5;
pub(crate) const SET: u8 = 6;
pub(crate) const HASH: u8 = 7;
pub(crate) const SORTED_SET: u8 = 8;
pub(crate) const STREAM: u8 = 9;
pub(crate) const DOCUMENT: u8 = 10;
pub(crate) const BLOOM_FILTER: u8 = 11;
pub(super) const HAS_EXPIRY: u8 = 0b01_0000;
/// The key length has four bytes instead of one. Always set for collections, which aligns them.
pub(super) const WIDE: u8 = 0b10_0000;
pub(super) const KINDS: usize = 64;

/// Offset of the key, by kind.
pub(super) const KEY_AT: [u8; KINDS] = key_offsets();

const fn key_offsets() -> [u8; KINDS] {
    let mut at = [0; KINDS];
    let mut kind = 0;
    while kind < KINDS {
        at[kind] = expiry_at(kind as u8) as u8 + if kind as u8 & HAS_EXPIRY != 0 { 8 } else { 0 };
        kind += 1;
    }
    at
}

#[inline]
pub(super) const fn field_at(kind: u8) -> usize {
    if kind & WIDE != 0 { 8 } else { 5 }
}

pub(super) const fn expiry_at(kind: u8) -> usize {
    field_at(kind)
        + match kind & REPR {
            INT => 8,
            EMBSTR | SHORT => 2,
            LONG | SHARED => 24,
            // The collection's pointer.
            _ => 8,
        }
}

/// A value in the form in which it is stored.
#[derive(Debug)]
pub(crate) enum Form<'a> {
    Int(i64),
    /// A string that was not modified since it was set.
    Whole(&'a [u8]),
    /// A modified string: reported as `raw` whatever its length.
    Modified(&'a [u8]),
    /// A long string with its own allocation.
    Long(Vec<u8>),
    /// A large string that others can refer to.
    Shared(Box<SharedStr>),
    /// A collection.
    Object(Object),
}

impl<'a> Form<'a> {
    /// The form of a value, chosen by Redis' rules.
    #[inline]
    pub(crate) fn of(value: StrValue<'a>) -> Form<'a> {
        match value.encoded() {
            StrValue::Int(n) => Form::Int(n),
            StrValue::Bytes(bytes) | StrValue::Text(bytes) => Form::Whole(bytes),
            StrValue::Raw(bytes) => Form::Modified(bytes),
            StrValue::Shared(string) => Form::Shared(Box::new(string.clone())),
        }
    }

    #[inline]
    pub(super) fn repr(&self) -> u8 {
        match self {
            Form::Int(_) => INT,
            Form::Whole(bytes) if bytes.len() >= MIN_SHARED => SHARED,
            Form::Whole(bytes) if bytes.len() > MAX_INLINE_STRING => LONG,
            Form::Whole(bytes) if of_len(bytes.len()) == Encoding::Embstr => EMBSTR,
            Form::Modified(bytes) if bytes.len() > MAX_INLINE_STRING => LONG,
            Form::Whole(_) | Form::Modified(_) => SHORT,
            Form::Long(_) => LONG,
            Form::Shared(_) => SHARED,
            Form::Object(object) => repr_of(object),
        }
    }

    #[inline]
    pub(super) fn short_len(&self) -> usize {
        match self {
            Form::Whole(bytes) | Form::Modified(bytes) if bytes.len() <= MAX_INLINE_STRING => bytes.len(),
            _ => 0,
        }
    }
}

pub(super) const fn repr_of(object: &Object) -> u8 {
    match object {
        Object::List(_) => LIST,
        Object::Set(_) => SET,
        Object::Hash(_) => HASH,
        Object::SortedSet(_) => SORTED_SET,
        Object::Stream(_) => STREAM,
        Object::Document(_) => DOCUMENT,
        Object::BloomFilter(_) => BLOOM_FILTER,
    }
}

/// The kind bits of a form. Those of the key length and expiry are up to the caller.
#[inline]
pub(super) fn kind_of(form: &Form<'_>) -> u8 {
    let repr = form.repr();
    repr | if is_object(repr) { WIDE } else { 0 }
}

/// Whether the kind is that of a collection.
#[inline]
pub(super) const fn is_object(kind: u8) -> bool {
    kind & REPR >= LIST
}

/// Copies `bytes` into a vector whose capacity is a full size class.
pub(super) fn to_long(bytes: &[u8]) -> Vec<u8> {
    let mut vec = Vec::with_capacity(size_class(bytes.len()));
    vec.extend_from_slice(bytes);
    vec
}

const _: () = assert!(usize::BITS == 64, "tables store a 16-bit tag in the upper bits of an address");
const _: () = assert!(MAX_INLINE_STRING <= u16::MAX as usize);
