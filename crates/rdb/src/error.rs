//! Errors of snapshots and `RESTORE` payloads, with their positions.

use crate::value::TypeCode;

/// Why a snapshot was rejected. `at` is the offset in bytes at which the faulty part starts.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RdbError {
    /// Not a snapshot.
    #[error("not an RDB snapshot: it begins with {0:?}")]
    BadMagic(String),
    /// The version is not supported.
    #[error("RDB version {0} is not supported (readable: REDIS 1 to 17, VALKEY 80 and 81)")]
    Version(String),
    /// A type that is known but not supported.
    #[error("unsupported type {kind} (code {}) at byte {at}", kind.0)]
    UnsupportedType {
        /// The type.
        kind: TypeCode,
        /// Where its value starts.
        at: u64,
    },
    /// A type or a property of a key that Tanist lacks.
    #[error("{name} at byte {at}: that is not supported, and without it data would be lost")]
    Unsupported {
        /// Its name.
        name: &'static str,
        /// Where its key starts.
        at: u64,
    },
    /// The compression of the whole snapshot is invalid.
    #[error(transparent)]
    Frame(#[from] crate::BadFrame),
    /// Data of a module, which cannot be loaded.
    #[error(
        "data of the module type '{name}' at byte {at}: that module is not supported, and without it data would be lost"
    )]
    Module {
        /// The name of the module's type.
        name: String,
        /// Where its data starts.
        at: u64,
    },
    /// Data that a module has attached to a key.
    #[error("metadata of a module for a key at byte {0}: modules are not supported")]
    KeyMetadata(u64),
    /// A code that no version assigns, or that belongs to an unsupported feature.
    #[error("unknown opcode or type {code} at byte {at}")]
    UnknownCode {
        /// The code.
        code: u8,
        /// Its position.
        at: u64,
    },
    /// A malformed part.
    #[error("corrupt snapshot at byte {at}: {what}")]
    Corrupt {
        /// What is wrong.
        what: &'static str,
        /// Where the part starts.
        at: u64,
    },
    /// A declared length over the limit.
    #[error("{what} of {len} bytes at byte {at} is over the limit of {limit}")]
    TooLarge {
        /// What is too large.
        what: &'static str,
        /// Its declared length in bytes.
        len: u64,
        /// The limit in bytes.
        limit: u64,
        /// Where the part starts.
        at: u64,
    },
    /// The stored checksum does not match the data.
    #[error("checksum mismatch: stored {stored:016x}, computed {computed:016x}")]
    Checksum {
        /// The stored checksum.
        stored: u64,
        /// The checksum of the data.
        computed: u64,
    },
    /// The input ended before the snapshot did.
    #[error("the snapshot ends early, after {0} bytes")]
    Truncated(u64),
}
