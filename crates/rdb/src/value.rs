//! String values, attributes of entries, and type codes.

use crate::version::RdbVersion;
use std::fmt;
use std::time::Duration;
use tanist_types::UnixMs;

/// A string; those encoded as a number are not converted to text.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Str<'a> {
    /// Any bytes.
    Bytes(&'a [u8]),
    /// The decimal text of this number.
    Int(i64),
}

impl Str<'_> {
    /// The string as clients see it.
    #[must_use]
    pub fn to_vec(self) -> Vec<u8> {
        match self {
            Str::Bytes(b) => b.to_vec(),
            Str::Int(n) => itoa::Buffer::new().format(n).as_bytes().to_vec(),
        }
    }
}

/// Metadata of an entry.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Attributes {
    /// When the entry expires.
    pub expiry: Option<UnixMs>,
    /// Time since its last use (written under an LRU policy).
    pub idle: Option<Duration>,
    /// Its logarithmic access counter (written under an LFU policy).
    pub freq: Option<u8>,
}

impl From<Option<UnixMs>> for Attributes {
    fn from(expiry: Option<UnixMs>) -> Attributes {
        Attributes { expiry, ..Attributes::default() }
    }
}

/// A value's type and encoding.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TypeCode(pub u8);

impl TypeCode {
    /// A plain string.
    pub const STRING: TypeCode = TypeCode(0);
    /// A list, element by element.
    pub const LIST: TypeCode = TypeCode(1);
    /// A set, member by member.
    pub const SET: TypeCode = TypeCode(2);
    /// A sorted set with scores as text.
    pub const ZSET: TypeCode = TypeCode(3);
    /// A hash, field by field.
    pub const HASH: TypeCode = TypeCode(4);
    /// A sorted set with scores as eight bytes.
    pub const ZSET_2: TypeCode = TypeCode(5);
    /// A module's value, as release candidates of Redis 4 wrote it.
    pub const MODULE: TypeCode = TypeCode(6);
    /// A module's value.
    pub const MODULE_2: TypeCode = TypeCode(7);
    /// A hash as a zipmap.
    pub const HASH_ZIPMAP: TypeCode = TypeCode(9);
    /// A list as a ziplist.
    pub const LIST_ZIPLIST: TypeCode = TypeCode(10);
    /// A set as an intset.
    pub const SET_INTSET: TypeCode = TypeCode(11);
    /// A sorted set as a ziplist.
    pub const ZSET_ZIPLIST: TypeCode = TypeCode(12);
    /// A hash as a ziplist.
    pub const HASH_ZIPLIST: TypeCode = TypeCode(13);
    /// A list of ziplists.
    pub const LIST_QUICKLIST: TypeCode = TypeCode(14);
    /// A stream.
    pub const STREAM_LISTPACKS: TypeCode = TypeCode(15);
    /// A hash as a listpack.
    pub const HASH_LISTPACK: TypeCode = TypeCode(16);
    /// A sorted set as a listpack.
    pub const ZSET_LISTPACK: TypeCode = TypeCode(17);
    /// A list of listpacks and plain elements.
    pub const LIST_QUICKLIST_2: TypeCode = TypeCode(18);
    /// A stream with its first id and its largest deleted id.
    pub const STREAM_LISTPACKS_2: TypeCode = TypeCode(19);
    /// A set as a listpack (since version 11).
    pub const SET_LISTPACK: TypeCode = TypeCode(20);
    /// A stream whose consumers have an active time (since version 11).
    pub const STREAM_LISTPACKS_3: TypeCode = TypeCode(21);
    /// A hash, field by field, each with its expiry (Valkey 9).
    pub const HASH_EXPIRING: TypeCode = TypeCode(22);
    /// A hash, field by field, each with its expiry relative to the earliest one (Redis 7.4 and 8).
    pub const HASH_METADATA: TypeCode = TypeCode(24);
    /// A hash as a listpack of fields, values and expiries (Redis 7.4 and 8).
    pub const HASH_LISTPACK_EX: TypeCode = TypeCode(25);
    /// A stream with the ids of idempotent producers (Redis 8.6).
    pub const STREAM_LISTPACKS_4: TypeCode = TypeCode(26);
    /// A stream whose groups can have released entries (Redis 8.8).
    pub const STREAM_LISTPACKS_5: TypeCode = TypeCode(27);
    /// A sparse array (Redis 8.8).
    pub const ARRAY: TypeCode = TypeCode(28);
    /// A compact hash of a payload: its names, then a listpack of its values (Redis 8.10).
    pub const HASH_NAMED_LISTPACK: TypeCode = TypeCode(29);
    /// A compact hash of a file: a listpack of a template's id and the values.
    pub const HASH_TEMPLATE_LISTPACK: TypeCode = TypeCode(30);
    /// A compact hash of a payload: its names, then each value.
    pub const HASH_NAMED: TypeCode = TypeCode(31);
    /// A compact hash of a file: a template's id, then each value.
    pub const HASH_TEMPLATE: TypeCode = TypeCode(32);

    /// The oldest version that can hold the type.
    #[must_use]
    pub const fn since(self) -> RdbVersion {
        match self.0 {
            20 | 21 => RdbVersion::V11,
            22 => RdbVersion::VALKEY80,
            23..=25 => RdbVersion::V12,
            26 => RdbVersion::V13,
            27 | 28 => RdbVersion::V14,
            29..=32 => RdbVersion::V15,
            _ => RdbVersion::V10,
        }
    }

    /// The type's name; `None` if no supported version uses the code.
    #[must_use]
    pub const fn name(self) -> Option<&'static str> {
        Some(match self.0 {
            0 => "string",
            1 => "list",
            2 => "set",
            3 => "zset",
            4 => "hash",
            5 => "zset (binary scores)",
            6 => "module (pre-release)",
            7 => "module",
            9 => "hash (zipmap)",
            10 => "list (ziplist)",
            11 => "set (intset)",
            12 => "zset (ziplist)",
            13 => "hash (ziplist)",
            14 => "list (quicklist)",
            15 => "stream (listpacks)",
            16 => "hash (listpack)",
            17 => "zset (listpack)",
            18 => "list (quicklist 2)",
            19 => "stream (listpacks 2)",
            20 => "set (listpack)",
            21 => "stream (listpacks 3)",
            22 => "hash (field expiry)",
            23 => "hash (listpack, field expiry, pre-release)",
            24 => "hash (field expiry, metadata)",
            25 => "hash (listpack, field expiry)",
            26 => "stream (listpacks 4)",
            27 => "stream (listpacks 5)",
            28 => "array",
            29..=32 => "hash (template)",
            _ => return None,
        })
    }
}

impl fmt::Display for TypeCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name().unwrap_or("unknown"))
    }
}
