//! The values of modules: the id of a type, then tagged numbers and strings up to an end mark.

use crate::cursor::{Cursor, Stop};
use crate::encoder::Encoder;
use crate::string::{self, Text};

/// The tags.
const END: u64 = 0;
const SIGNED: u64 = 1;
const UNSIGNED: u64 = 2;
const FLOAT: u64 = 3;
const DOUBLE: u64 = 4;
const STRING: u64 = 5;

/// The id of a module's type: nine characters of six bits, then ten bits for the version of its encoding.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ModuleType(pub(crate) u64);

impl ModuleType {
    /// A document as its text, which Redis and Valkey read.
    pub const JSON: ModuleType = ModuleType(0x45e2_5238_df91_2c03);
    /// A document as CBOR (Redis 8.8).
    pub const JSON_CBOR: ModuleType = ModuleType::JSON.with_version(4);
    /// A document as a tree of tagged values (RedisJSON 1).
    pub const JSON_TREE: ModuleType = ModuleType::JSON.with_version(0);
    /// A document as its text, and then the name of an index if it has one (before RedisJSON 2).
    pub const JSON_INDEXED: ModuleType = ModuleType::JSON.with_version(2);
    /// A Bloom filter of Redis.
    pub const BLOOM: ModuleType = ModuleType(0x3016_e5a2_89be_f804);
    /// The same without its expansion.
    pub const BLOOM_DOUBLING: ModuleType = ModuleType::BLOOM.with_version(3);

    const SUPPORTED: [ModuleType; 6] = [
        ModuleType::JSON,
        ModuleType::JSON_CBOR,
        ModuleType::JSON_TREE,
        ModuleType::JSON_INDEXED,
        ModuleType::BLOOM,
        ModuleType::BLOOM_DOUBLING,
    ];

    const fn with_version(self, version: u64) -> ModuleType {
        ModuleType(self.0 >> 10 << 10 | version)
    }

    pub(crate) fn is_supported(self) -> bool {
        ModuleType::SUPPORTED.contains(&self)
    }

    /// Returns its name for messages, with the version if that is what Tanist lacks.
    pub(crate) fn name(self) -> String {
        const CHARACTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
        let name: String =
            (0..9).rev().map(|i| char::from(CHARACTERS[(self.0 >> (10 + 6 * i) & 63) as usize])).collect();
        match &*name {
            "ReJSON-RL" | "MBbloom--" => format!("{name} in encoding {}", self.0 % 1024),
            "bloomfltr" => format!("{name} (Bloom filter of Valkey)"),
            _ => name,
        }
    }
}

/// One thing that a module has stored. `S` stands for a string.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum ModuleValue<S> {
    /// The bits of an integer, with or without a sign.
    Integer(u64),
    /// A floating-point number.
    Double(f64),
    /// Any bytes.
    String(S),
}

/// Reads the next value; `None` at the end mark.
pub(crate) fn get(cur: &mut Cursor<'_>, scratch: &mut Vec<u8>) -> Result<Option<ModuleValue<Text>>, Stop> {
    Ok(Some(match cur.number()? {
        END => return Ok(None),
        SIGNED | UNSIGNED => ModuleValue::Integer(cur.number()?),
        FLOAT => ModuleValue::Double(f32::from_le_bytes(cur.array()?).into()),
        DOUBLE => ModuleValue::Double(f64::from_le_bytes(cur.array()?)),
        STRING => ModuleValue::String(string::get(cur, scratch)?),
        _ => return Err(cur.corrupt("a module value of unknown kind")),
    }))
}

impl Encoder<'_> {
    /// Begins the value of a module.
    pub fn begin_module(&mut self, kind: ModuleType) {
        self.number(kind.0);
    }

    /// Appends a part of it.
    pub fn module_value(&mut self, value: ModuleValue<&[u8]>) {
        match value {
            ModuleValue::Integer(n) => [UNSIGNED, n].into_iter().for_each(|number| self.number(number)),
            ModuleValue::Double(x) => {
                self.number(DOUBLE);
                self.double(x);
            }
            ModuleValue::String(bytes) => {
                self.number(STRING);
                self.bytes(bytes);
            }
        }
    }

    /// Begins a string in it, whose bytes follow with [`Encoder::raw`].
    pub fn begin_module_string(&mut self, len: usize) {
        self.number(STRING);
        self.number(len as u64);
    }

    /// Ends the value of a module.
    pub fn end_module(&mut self) {
        self.number(END);
    }
}
