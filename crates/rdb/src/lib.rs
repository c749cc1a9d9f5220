//! Reads and writes the RDB snapshot format. No I/O: bytes in, bytes out.
//!
//! [`Writer`] encodes a snapshot, [`Reader`] decodes one that arrives in pieces of any size into [`Item`]s.
//! [`dump()`] and [`Payload`] do the same for `DUMP` and `RESTORE`: a single value with version and checksum.
//!
//! Invariants:
//! - Untrusted bytes never cause a panic, and no allocation is sized by a declared length alone: memory grows
//!   with the bytes received (for LZF, with the most that the compressed bytes can expand to).
//! - A reader that has failed stays failed and never resumes within an item.
//! - Strings and numbers are encoded as Redis encodes them, so equal values have equal bytes.
//!
//! Source: snapshots of Redis 7.0 to 8.8 and Valkey 9.1; `rdb.h` names the opcodes. What Redis 8.10, Redis 8.12 and Valkey 9.2
//! have added follows their documentation.

#![forbid(unsafe_code)]

mod compression;
mod crc;
mod cursor;
mod dump;
mod dumps;
mod encoder;
mod error;
mod functions;
mod legacy;
mod length;
mod lzf;
mod module;
mod parts;
mod reader;
mod stream;
mod string;
mod templates;
mod unsupported;
mod value;
mod version;
mod writer;

pub use compression::{BadFrame, Codec, Content, Packer, Unpacker, is_packed};
pub use crc::Crc64;
pub use dump::{Payload, dump};
pub use dumps::{Dumped, Dumps};
pub use encoder::Encoder;
pub use error::RdbError;
pub use functions::{dump_functions, restore_functions};
pub use legacy::{BadEncoding, Ziplist, Zipmap};
pub use lzf::Compressor;
pub use module::{ModuleType, ModuleValue};
pub use parts::Part;
pub use reader::{Item, Limits, Reader};
pub use stream::{ProducerCounts, ProducerLimits, StreamInfo, StreamPast};
pub use value::{Attributes, Str, TypeCode};
pub use version::{NewerVersions, RdbVersion};
pub use writer::{Aux, Writer};

/// Codes of everything that is not a value.
mod opcode {
    /// Redis 8.12: the next key is protected from eviction.
    pub(crate) const BLESS: u8 = 0xf1;
    /// Redis 8.10: the field names of compact hashes.
    pub(crate) const TEMPLATE: u8 = 0xf2;
    pub(crate) const KEY_METADATA: u8 = 0xf3;
    pub(crate) const SLOT_INFO: u8 = 0xf4;
    pub(crate) const FUNCTION2: u8 = 0xf5;
    pub(crate) const FUNCTION_PRE_GA: u8 = 0xf6;
    pub(crate) const MODULE_AUX: u8 = 0xf7;
    pub(crate) const IDLE: u8 = 0xf8;
    pub(crate) const FREQ: u8 = 0xf9;
    pub(crate) const AUX: u8 = 0xfa;
    pub(crate) const RESIZE_DB: u8 = 0xfb;
    pub(crate) const EXPIRE_MS: u8 = 0xfc;
    pub(crate) const EXPIRE_SECS: u8 = 0xfd;
    pub(crate) const SELECT_DB: u8 = 0xfe;
    pub(crate) const EOF: u8 = 0xff;
}
