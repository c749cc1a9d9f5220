//! Payloads of `DUMP` and `RESTORE`: type code, value, version (2 bytes), checksum (8 bytes).
//!
//! The payload gets the oldest version that has the value's encoding, so that as many servers as possible can
//! restore it. Redis and Valkey write their own version, and reject newer ones.

use crate::RdbError;
use crate::crc::Crc64;
use crate::cursor::{Cursor, Stop};
use crate::encoder::Encoder;
use crate::parts::{Part, Parts, Step, resolve};
use crate::templates::{self, Templates};
use crate::value::TypeCode;
use crate::version::{NewerVersions, RdbVersion};
use std::borrow::Cow;
use std::ops::Range;

/// Bytes of version and checksum.
const FOOTER: usize = 10;

/// Appends the `DUMP` payload of a value of type `kind`; `encode` appends the value's parts. With `compress`,
/// strings over 20 bytes are compressed.
pub fn dump(kind: TypeCode, compress: bool, out: &mut Vec<u8>, encode: impl FnOnce(&mut Encoder<'_>)) {
    let begin = out.len();
    out.push(kind.0);
    let version = kind.since();
    crate::Compressor::with_own(|lzf| encode(&mut Encoder { out, lzf: compress.then_some(lzf), version }));
    finish(out, begin, version);
}

/// Appends version and checksum to the payload that starts at `begin`.
pub(crate) fn finish(out: &mut Vec<u8>, begin: usize, version: RdbVersion) {
    out.extend_from_slice(&version.number().to_le_bytes());
    let crc = Crc64::of(&out[begin..]);
    out.extend_from_slice(&crc.to_le_bytes());
}

/// Decodes a `DUMP` payload.
#[derive(Debug)]
pub struct Payload<'a> {
    kind: TypeCode,
    version: RdbVersion,
    body: Cow<'a, [u8]>,
    /// Number of decoded bytes of `body`.
    start: usize,
    max_string: u64,
    parts: Parts,
    scratch: (Vec<u8>, Vec<u8>),
}

/// Checks version and checksum. Returns the bytes before them, and the version.
pub(crate) fn body(payload: &[u8], newer: NewerVersions) -> Result<(&[u8], RdbVersion), RdbError> {
    let truncated = RdbError::Truncated(payload.len() as u64);
    let (body, footer) =
        payload.split_at_checked(payload.len().saturating_sub(FOOTER)).ok_or(truncated.clone())?;
    let [v0, v1, crc @ ..] = footer else { return Err(truncated) };
    let number = u16::from_le_bytes([*v0, *v1]);
    let version = newer.version(number).ok_or_else(|| RdbError::Version(number.to_string()))?;
    let stored = crc.try_into().map(u64::from_le_bytes).map_err(|_| truncated.clone())?;
    let computed = Crc64::of(&payload[..payload.len() - 8]);
    if stored != 0 && stored != computed {
        return Err(RdbError::Checksum { stored, computed });
    }
    Ok((body, version))
}

/// Converts the body of a compact hash to that of an ordinary one.
fn expanded(kind: TypeCode, body: &[u8], max_string: u64) -> Result<Vec<u8>, RdbError> {
    let mut cur = Cursor::new(&body[1..], 1, max_string);
    let pairs = Templates::default().expand(kind, &mut cur).map_err(|stop| match stop {
        Stop::Fail(error) => error,
        Stop::NeedMore(_) => RdbError::Truncated(body.len() as u64),
    })?;
    let mut expanded = vec![TypeCode::HASH_LISTPACK.0];
    crate::string::put_bytes(&mut expanded, pairs.as_bytes(), None);
    // Any bytes after the value are found as usual.
    expanded.extend_from_slice(&body[1 + cur.pos()..]);
    Ok(expanded)
}

impl<'a> Payload<'a> {
    /// Checks version, checksum and type of a payload.
    ///
    /// # Errors
    /// If the version is unknown, the checksum is wrong, or the type is not supported.
    pub fn open(payload: &'a [u8], max_string: u64) -> Result<Payload<'a>, RdbError> {
        Payload::open_with(payload, max_string, NewerVersions::Refused)
    }

    /// Like [`Payload::open`], with a choice for newer versions.
    ///
    /// # Errors
    /// As for [`Payload::open`].
    pub fn open_with(
        payload: &'a [u8],
        max_string: u64,
        newer: NewerVersions,
    ) -> Result<Payload<'a>, RdbError> {
        let (body, version) = body(payload, newer)?;
        let truncated = RdbError::Truncated(payload.len() as u64);
        let (mut kind, mut body) = (TypeCode(*body.first().ok_or(truncated)?), Cow::Borrowed(body));
        if templates::is_compact(kind) && version.has(kind) {
            (kind, body) = (TypeCode::HASH_LISTPACK, expanded(kind, &body, max_string)?.into());
        }
        let parts = Parts::of(kind, version, 0)?;
        Ok(Payload { kind, version, body, start: 1, max_string, parts, scratch: (Vec::new(), Vec::new()) })
    }

    /// The value's type and encoding.
    #[must_use]
    pub fn kind(&self) -> TypeCode {
        self.kind
    }

    /// The version in its footer. Servers refuse a payload with a later one than their own.
    #[must_use]
    pub fn version(&self) -> RdbVersion {
        self.version
    }

    /// The number of elements that a set, a hash or a sorted set claims, if it is stored as a table and has the bytes for them.
    #[must_use]
    pub fn announced_elements(&self) -> Option<usize> {
        let is_counted =
            [TypeCode::SET, TypeCode::HASH, TypeCode::HASH_EXPIRING, TypeCode::ZSET_2].contains(&self.kind);
        let count = Cursor::new(&self.body[1..], 1, self.max_string).number().ok().filter(|_| is_counted)?;
        usize::try_from(count).ok().filter(|count| *count <= self.body.len() / 2)
    }

    /// Returns the next part, `None` at the end. A string has a single part.
    ///
    /// # Errors
    /// If the value is malformed or truncated, or if other bytes follow it.
    pub fn next_part(&mut self) -> Result<Option<Part<'_>>, RdbError> {
        loop {
            let begin = self.start;
            let mut cur = Cursor::new(&self.body[begin..], begin as u64, self.max_string);
            let step = match self.parts.step(&mut cur, (&mut self.scratch.0, &mut self.scratch.1)) {
                Ok(step) => step,
                Err(Stop::Fail(e)) => return Err(e),
                Err(Stop::NeedMore(_)) => return Err(RdbError::Truncated(self.body.len() as u64)),
            };
            self.start += cur.pos();
            match step {
                Step::Nothing => {}
                Step::Part(part) => {
                    let at = |range: &Range<usize>| &self.body[begin + range.start..begin + range.end];
                    return Ok(Some(resolve(&part, at, (&self.scratch.0, &self.scratch.1))));
                }
                Step::End if self.start == self.body.len() => return Ok(None),
                Step::End => {
                    return Err(RdbError::Corrupt { what: "bytes after the value", at: self.start as u64 });
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Str;
    use proptest::prelude::*;

    const MAX: u64 = 1 << 20;

    fn dump_str(text: Str<'_>, out: &mut Vec<u8>) {
        dump(TypeCode::STRING, true, out, |to| to.string(text));
    }

    /// Formats all parts as text.
    fn restore(payload: &[u8]) -> Result<String, RdbError> {
        let mut payload = Payload::open(payload, MAX)?;
        let mut all = String::new();
        while let Some(part) = payload.next_part()? {
            all += &format!("{part:?};");
        }
        Ok(all)
    }

    fn element(text: Str<'_>) -> Result<String, RdbError> {
        Ok(format!("{:?};", Part::Element(text)))
    }

    #[test]
    fn payload_equals_that_of_redis_7() {
        let mut out = Vec::new();
        dump_str(Str::Bytes(b"hello"), &mut out);
        assert_eq!(out, b"\x00\x05hello\x0a\x00\x63\x72\xdf\x76\x65\x34\x20\x0a");
        out.clear();
        dump_str(Str::Int(2_147_483_648), &mut out);
        assert_eq!(out, b"\x00\x0a2147483648\x0a\x00\xe7\xb1\x29\xa3\x4c\x1d\x76\xee");
    }

    #[test]
    fn payloads_of_redis_8_and_valkey_9_are_restored() {
        let redis8 = b"\x00\x05hello\x0c\x00\xa8\x04\xeb\xb6\x9f\x1e\xbe\x43";
        assert_eq!(restore(redis8), element(Str::Bytes(b"hello")));
        let valkey9 = b"\x00\x05hello\x50\x00\xac\x58\x16\xe7\xfb\x66\x47\xfe";
        assert_eq!(restore(valkey9), element(Str::Bytes(b"hello")));
        let number = b"\x00\xc1\x80\x00\x0a\x00\xeb\x7a\xb3\xb5\x10\xcf\x4b\x65";
        assert_eq!(restore(number), element(Str::Int(128)));
    }

    #[test]
    fn flipped_bit_fails_the_checksum() {
        let mut out = Vec::new();
        dump_str(Str::Bytes(b"hello"), &mut out);
        out[3] ^= 1;
        assert!(matches!(restore(&out), Err(RdbError::Checksum { .. })));
    }

    #[test]
    fn errors_name_unsupported_versions_and_types() {
        let module = [6, 0, 10, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        let error = restore(&module).unwrap_err();
        assert_eq!(error.to_string(), "unsupported type module (pre-release) (code 6) at byte 0");
        let newer = [0, 0, 18, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        assert_eq!(restore(&newer), Err(RdbError::Version("18".into())));
    }

    proptest! {
        #[test]
        fn dumped_string_is_restored(bytes in prop::collection::vec(0u8..8, 0..300)) {
            let mut out = Vec::new();
            dump_str(Str::Bytes(&bytes), &mut out);
            let mut payload = Payload::open(&out, MAX).unwrap();
            let Some(Part::Element(text)) = payload.next_part().unwrap() else { panic!("expected a string") };
            prop_assert_eq!(text.to_vec(), bytes);
            prop_assert_eq!(payload.next_part(), Ok(None));
        }

        #[test]
        fn random_payload_does_not_panic(mut payload in prop::collection::vec(any::<u8>(), 0..60)) {
            // A zero checksum is not verified, so the value is parsed.
            payload.extend_from_slice(&[10, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
            let _ = restore(&payload);
        }
    }
}
