//! Type names, snapshot encoding and digests of values. There is one file per data type; this one dispatches
//! by type.

mod bloom;
pub mod commands;
pub mod digest;
pub(crate) mod hash;
mod json;
mod list;
mod module;
pub mod payloads;
mod pending;
pub mod pieces;
mod set;
mod sorted_set;
mod stream;
mod ziplist;

pub(crate) use bloom::{from_header as bloom_from_header, header as bloom_header};

use crate::values::digest::Digest;
use std::fmt;
use tanist_config::ServerConfig;
use tanist_config::choice::RdbVersionCheck;
use tanist_keyspace::collections::{Hash, List, Listpack, Set, SortedSet, StreamExtras, Value};
use tanist_keyspace::{EncodingPolicy, Keyspace, Object, StrRef, Typed, ValueRef};
use tanist_rdb::{Encoder, NewerVersions, Part, RdbVersion, Str, TypeCode};

/// Returns the name of a value's type for `TYPE`.
pub fn type_name(value: ValueRef<'_>) -> &'static str {
    match value {
        ValueRef::Str(_) => "string",
        ValueRef::List(_) => "list",
        ValueRef::Set(_) => "set",
        ValueRef::Hash(_) => "hash",
        ValueRef::SortedSet(_) => "zset",
        ValueRef::Stream(_) => "stream",
        ValueRef::Document(_) => "ReJSON-RL",
        ValueRef::BloomFilter(_) => "MBbloom--",
    }
}

/// Returns the type code of a value in a snapshot of this version.
#[inline]
pub fn kind(value: ValueRef<'_>, version: RdbVersion) -> TypeCode {
    match value {
        ValueRef::Str(_) => TypeCode::STRING,
        ValueRef::List(list) => list::kind(list),
        ValueRef::Set(set) => set::kind(set, version),
        ValueRef::Hash(hash) => hash::kind(hash, version),
        ValueRef::SortedSet(set) => sorted_set::kind(set),
        ValueRef::Stream(stream) => stream::kind(stream, version),
        ValueRef::Document(_) | ValueRef::BloomFilter(_) => TypeCode::MODULE_2,
    }
}

/// Encodes a value with the type code returned by [`kind`].
pub fn encode(value: ValueRef<'_>, kind: TypeCode, to: &mut Encoder<'_>) {
    match value {
        ValueRef::Str(text) => to.string(rdb_str(text)),
        ValueRef::List(list) => list::encode(list, to),
        ValueRef::Set(set) => set::encode(set, kind, to),
        ValueRef::Hash(hash) => hash::encode(hash, kind, to),
        ValueRef::SortedSet(set) => sorted_set::encode(set, to),
        ValueRef::Stream(stream) => stream::encode(stream, kind, to),
        ValueRef::Document(document) => json::encode(document, to),
        ValueRef::BloomFilter(filter) => bloom::encode(filter, to),
    }
}

/// Appends the `DUMP` payload of a value, compressed if `compress` is set (`rdbcompression`).
pub fn dump(value: ValueRef<'_>, compress: bool, out: &mut Vec<u8>) {
    let newest = if matches!(value, ValueRef::Stream(_)) { RdbVersion::V14 } else { RdbVersion::VALKEY80 };
    dump_for(value, newest, compress, out);
}

/// Like [`dump`], without what this version lacks. The payload gets the minimum version that can read it.
pub(crate) fn dump_for(value: ValueRef<'_>, version: RdbVersion, compress: bool, out: &mut Vec<u8>) {
    let kind = kind(value, version);
    // The payload is built in memory, where such a list may fit only compressed.
    let compress = compress || matches!(value, ValueRef::List(list) if list.has_compressed_nodes());
    tanist_rdb::dump(kind, compress, out, |to| encode(value, kind, to));
}

/// Returns the oldest version of Redis' format that has expiring fields, and streams with these extras.
pub fn redis_version(extras: StreamExtras) -> RdbVersion {
    match extras {
        StreamExtras::None => RdbVersion::V12,
        StreamExtras::Producers => RdbVersion::V13,
        StreamExtras::Releases => RdbVersion::V14,
    }
}

/// Returns the version that has all of this data, and that as many servers as possible can read.
pub fn version_for_files(data: &Keyspace) -> RdbVersion {
    match data.stream_extras() {
        StreamExtras::None if data.has_expiring_fields() => RdbVersion::VALKEY80,
        StreamExtras::None => RdbVersion::V11,
        extras => redis_version(extras),
    }
}

/// Returns what `rdb-version-check` sets for snapshots and payloads.
pub fn newer_versions(config: &ServerConfig) -> NewerVersions {
    match config.rdb_version_check {
        RdbVersionCheck::Strict => NewerVersions::Refused,
        RdbVersionCheck::Relaxed => NewerVersions::Read,
    }
}

/// Converts a string for the snapshot encoder.
#[inline]
pub fn rdb_str(value: StrRef<'_>) -> Str<'_> {
    match value {
        StrRef::Bytes(bytes) => Str::Bytes(bytes),
        StrRef::Int(n) => Str::Int(n),
    }
}

/// Encodes a listpack. Version 14 begins with Redis 8.8, which aborts when it reads an element with a padded length.
fn put_pack(pack: &Listpack, to: &mut Encoder<'_>) {
    if to.version() == RdbVersion::V14 {
        to.bytes(&pack.without_padding())
    } else {
        to.bytes(pack.as_bytes())
    }
}

/// Converts an element for the snapshot encoder.
fn str_of(value: Value<'_>) -> Str<'_> {
    match value {
        Value::Str(bytes) => Str::Bytes(bytes),
        Value::Int(n) => Str::Int(n),
    }
}

/// Adds a value and its type to a digest, like Redis.
pub fn add_to_digest(digest: &mut Digest, value: ValueRef<'_>) {
    let number: u32 = match value {
        ValueRef::Str(_) => 0,
        ValueRef::List(_) => 1,
        ValueRef::Set(_) => 2,
        ValueRef::SortedSet(_) => 3,
        ValueRef::Hash(_) => 4,
        ValueRef::Document(_) | ValueRef::BloomFilter(_) => 5,
        ValueRef::Stream(_) => 6,
    };
    digest.mix(&number.to_be_bytes());
    match value {
        ValueRef::Str(text) => digest.mix(text.as_bytes(&mut itoa::Buffer::new())),
        ValueRef::List(list) => list::add_to_digest(digest, list),
        ValueRef::Set(set) => set::add_to_digest(digest, set),
        ValueRef::SortedSet(set) => sorted_set::add_to_digest(digest, set),
        ValueRef::Hash(hash) => hash::add_to_digest(digest, hash),
        ValueRef::Stream(stream) => stream::add_to_digest(digest, stream),
        ValueRef::Document(document) => digest.mix(&document.root().to_text()),
        ValueRef::BloomFilter(filter) => {
            digest.mix(&bloom::header(filter));
            filter.chunks_from(0).for_each(|chunk| digest.mix(chunk.bytes));
        }
    }
}

/// Why a decoded value is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Malformed(pub &'static str);

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

/// Builds a collection from its decoded parts.
#[derive(Debug)]
pub struct Builder {
    kind: TypeCode,
    partial: Partial,
}

#[derive(Debug)]
enum Partial {
    List(List),
    Set(Set),
    Hash(Hash),
    SortedSet(SortedSet),
    Stream(Box<stream::StreamBuilder>),
    Module(Box<module::ModuleBuilder>),
}

impl Builder {
    /// Creates a builder for type code `kind`; `None` if it is not a collection.
    pub fn new(kind: TypeCode) -> Option<Builder> {
        let partial = match kind {
            TypeCode::LIST
            | TypeCode::LIST_ZIPLIST
            | TypeCode::LIST_QUICKLIST
            | TypeCode::LIST_QUICKLIST_2 => Partial::List(List::default()),
            TypeCode::SET | TypeCode::SET_INTSET | TypeCode::SET_LISTPACK => Partial::Set(Set::default()),
            TypeCode::HASH
            | TypeCode::HASH_ZIPMAP
            | TypeCode::HASH_ZIPLIST
            | TypeCode::HASH_LISTPACK
            | TypeCode::HASH_EXPIRING
            | TypeCode::HASH_METADATA
            | TypeCode::HASH_LISTPACK_EX => Partial::Hash(Hash::default()),
            TypeCode::ZSET | TypeCode::ZSET_2 | TypeCode::ZSET_ZIPLIST | TypeCode::ZSET_LISTPACK => {
                Partial::SortedSet(SortedSet::default())
            }
            TypeCode::STREAM_LISTPACKS
            | TypeCode::STREAM_LISTPACKS_2
            | TypeCode::STREAM_LISTPACKS_3
            | TypeCode::STREAM_LISTPACKS_4
            | TypeCode::STREAM_LISTPACKS_5 => Partial::Stream(Box::default()),
            TypeCode::MODULE_2 => Partial::Module(Box::default()),
            _ => return None,
        };
        Some(Builder { kind, partial })
    }

    /// Prepares for this number of parts.
    pub fn reserve(&mut self, parts: usize, policy: &EncodingPolicy) {
        match &mut self.partial {
            Partial::Set(set) => set.reserve(parts, policy),
            Partial::Hash(hash) => hash.reserve(parts, policy),
            Partial::SortedSet(set) => set.reserve(parts, policy),
            Partial::List(_) | Partial::Stream(_) | Partial::Module(_) => {}
        }
    }

    /// Adds the next part. Untrusted bytes are fully validated.
    pub fn push(&mut self, part: Part<'_>, policy: &EncodingPolicy) -> Result<(), Malformed> {
        match &mut self.partial {
            Partial::List(list) => list::push(list, self.kind, part, policy),
            Partial::Set(set) => set::push(set, self.kind, part, policy),
            Partial::Hash(hash) => hash::push(hash, self.kind, part, policy),
            Partial::SortedSet(set) => sorted_set::push(set, self.kind, part, policy),
            Partial::Stream(stream) => {
                stream.own_window = Some(policy.id_window);
                stream.push(part)
            }
            Partial::Module(module) => module.push(part, policy.seed),
        }
    }

    /// Returns the collection; `None` if it is empty, since old servers could save keys with empty
    /// collections.
    pub fn finish(self) -> Result<Option<Object>, Malformed> {
        fn unless_empty<T: Typed>(collection: T) -> Option<Object> {
            (!collection.is_empty()).then(|| collection.into())
        }
        Ok(match self.partial {
            Partial::List(list) => unless_empty(list),
            Partial::Set(set) => unless_empty(set),
            Partial::Hash(hash) => unless_empty(hash),
            Partial::SortedSet(set) => unless_empty(set),
            Partial::Stream(stream) => Some(stream.finish()?.into()),
            Partial::Module(module) => Some(module.finish()?),
        })
    }
}

/// Parses an untrusted listpack.
fn pack(bytes: &[u8]) -> Result<Listpack, Malformed> {
    Listpack::from_bytes(bytes).map_err(|_| Malformed("invalid listpack"))
}

/// The part does not belong to a value of this type.
const UNEXPECTED: Malformed = Malformed("unexpected content for this type");
