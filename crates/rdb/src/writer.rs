//! Encodes snapshots into a buffer that the caller can empty at any time.

use crate::crc::Crc64;
use crate::encoder::Encoder;
use crate::length;
use crate::lzf::Compressor;
use crate::opcode;
use crate::string;
use crate::value::{Attributes, Str, TypeCode};
use crate::version::RdbVersion;
use tanist_types::DbIndex;

/// The value of an auxiliary field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Aux<'a> {
    /// Text or other bytes.
    Text(&'a [u8]),
    /// A number.
    Number(i64),
}

/// Encodes a snapshot. Call [`aux`](Writer::aux) first, then for each database [`select`](Writer::select),
/// [`resize`](Writer::resize) and [`entry`](Writer::entry), and [`finish`](Writer::finish) last. Between
/// calls [`take_into`](Writer::take_into) returns the bytes so far.
#[derive(Debug)]
pub struct Writer {
    version: RdbVersion,
    out: Vec<u8>,
    /// Number of bytes of `out` included in the checksum, which is updated in large pieces.
    hashed: usize,
    crc: Crc64,
    lzf: Option<Compressor>,
    /// If false, the checksum is written as zero (`rdbchecksum no`).
    checksum: bool,
}

impl Writer {
    /// Starts a snapshot of `version`, with a checksum and without compression.
    #[must_use]
    pub fn new(version: RdbVersion) -> Writer {
        let out = version.magic().to_vec();
        Writer { version, out, hashed: 0, crc: Crc64::new(), lzf: None, checksum: true }
    }

    /// Whether to compress strings of more than 20 bytes (`rdbcompression`).
    #[must_use]
    pub fn compress(mut self, yes: bool) -> Writer {
        self.lzf = yes.then(Compressor::new);
        self
    }

    /// Whether to compute the checksum (`rdbchecksum`). If not, it is written as zero.
    #[must_use]
    pub fn checksum(mut self, yes: bool) -> Writer {
        self.checksum = yes;
        self
    }

    /// Appends an auxiliary field.
    pub fn aux(&mut self, key: &str, value: Aux<'_>) {
        self.out.push(opcode::AUX);
        string::put_bytes(&mut self.out, key.as_bytes(), None);
        match value {
            Aux::Text(bytes) => string::put_bytes(&mut self.out, bytes, self.lzf.as_mut()),
            Aux::Number(n) => string::put(&mut self.out, Str::Int(n), None),
        }
    }

    /// Appends a function library.
    pub fn function(&mut self, code: &[u8]) {
        self.out.push(opcode::FUNCTION2);
        string::put_bytes(&mut self.out, code, self.lzf.as_mut());
    }

    /// Selects the database of the entries that follow.
    pub fn select(&mut self, db: DbIndex) {
        self.out.push(opcode::SELECT_DB);
        length::put(&mut self.out, u64::from(db.0));
    }

    /// Writes the number of keys in the database and how many have an expiry, as a hint for readers.
    pub fn resize(&mut self, keys: u64, expires: u64) {
        self.out.push(opcode::RESIZE_DB);
        length::put(&mut self.out, keys);
        length::put(&mut self.out, expires);
    }

    /// Appends an entry whose value is a string.
    pub fn entry(&mut self, key: &[u8], value: Str<'_>, attributes: impl Into<Attributes>) {
        self.begin(key, TypeCode::STRING, attributes).string(value);
    }

    /// Starts an entry. The caller appends its value with the returned encoder.
    pub fn begin(&mut self, key: &[u8], kind: TypeCode, attributes: impl Into<Attributes>) -> Encoder<'_> {
        let Attributes { expiry, idle, freq } = attributes.into();
        if let Some(at) = expiry {
            self.out.push(opcode::EXPIRE_MS);
            self.out.extend_from_slice(&at.0.to_le_bytes());
        }
        if let Some(idle) = idle {
            self.out.push(opcode::IDLE);
            length::put(&mut self.out, idle.as_secs());
        }
        if let Some(freq) = freq {
            self.out.extend([opcode::FREQ, freq]);
        }
        self.out.push(kind.0);
        string::put_bytes(&mut self.out, key, self.lzf.as_mut());
        self.resume_value()
    }

    /// Continues the value of the last entry, after its first bytes have been taken.
    pub fn resume_value(&mut self) -> Encoder<'_> {
        Encoder { out: &mut self.out, lzf: self.lzf.as_mut(), version: self.version }
    }

    /// Moves the bytes encoded so far to the end of `to`.
    pub fn take_into(&mut self, to: &mut Vec<u8>) {
        self.hash();
        to.append(&mut self.out);
        self.hashed = 0;
    }

    /// Ends the snapshot and returns its remaining bytes.
    #[must_use]
    pub fn finish(mut self) -> Vec<u8> {
        self.out.push(opcode::EOF);
        self.hash();
        let crc = if self.checksum { self.crc.value() } else { 0 };
        self.out.extend_from_slice(&crc.to_le_bytes());
        self.out
    }

    fn hash(&mut self) {
        if self.checksum {
            self.crc.update(&self.out[self.hashed..]);
        }
        self.hashed = self.out.len();
    }
}
