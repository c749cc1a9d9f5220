//! Encodes a value: its counts, strings and numbers.

use crate::length;
use crate::lzf::Compressor;
use crate::string;
use crate::value::Str;

/// Appends the counts, strings and numbers of a value, in the order that its type requires.
#[derive(Debug)]
pub struct Encoder<'w> {
    pub(crate) out: &'w mut Vec<u8>,
    /// Compresses long strings; `None` if compression is off.
    pub(crate) lzf: Option<&'w mut Compressor>,
    pub(crate) version: crate::RdbVersion,
}

impl Encoder<'_> {
    /// Returns the version of the snapshot or payload.
    #[must_use]
    pub fn version(&self) -> crate::RdbVersion {
        self.version
    }

    /// Appends a count or another variable-length number.
    pub fn number(&mut self, n: u64) {
        length::put(self.out, n);
    }

    /// Appends a string or an integer as a string, in the shortest encoding.
    pub fn string(&mut self, text: Str<'_>) {
        string::put(self.out, text, self.lzf.as_deref_mut());
    }

    /// Appends these bytes as a string in its shortest encoding.
    pub fn bytes(&mut self, bytes: &[u8]) {
        string::put_bytes(self.out, bytes, self.lzf.as_deref_mut());
    }

    /// Appends a floating-point number: eight bytes, little-endian.
    pub fn double(&mut self, x: f64) {
        self.raw(&x.to_le_bytes());
    }

    /// Appends bytes without encoding.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }
}
