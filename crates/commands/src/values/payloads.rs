//! Gives a `DUMP` payload another form, for a server that cannot take it as it is.

use super::commands::CommandEncoder;
use super::{Builder, Malformed, dump_for, pending};
use tanist_keyspace::collections::Seed;
use tanist_keyspace::{EncodingPolicy, ValueRef};
use tanist_rdb::{Part, Payload, RdbVersion, Str};

const INVALID: Malformed = Malformed("invalid payload");
/// The length of the pieces of a string. No server has lower limits than 1 MB.
const STRING_PIECE: usize = 512 << 10;

fn with_value<R>(payload: &[u8], seed: u64, visit: impl FnOnce(ValueRef<'_>) -> R) -> Result<R, Malformed> {
    let (mut payload, policy) = (
        Payload::open(payload, u64::MAX).map_err(|_| INVALID)?,
        EncodingPolicy::new(Seed::new([seed, !seed])),
    );
    let Some(mut builder) = Builder::new(payload.kind()) else {
        return match payload.next_part() {
            Ok(Some(Part::Element(Str::Bytes(text)))) => {
                Ok(visit(ValueRef::Str(tanist_keyspace::StrRef::Bytes(text))))
            }
            _ => Err(INVALID),
        };
    };
    while let Some(part) = payload.next_part().map_err(|_| INVALID)? {
        builder.push(part, &policy)?;
    }
    Ok(visit(builder.finish()?.ok_or(INVALID)?.as_value()))
}

/// Returns short commands that create a collection or a long string under a key that does not exist. `seed` is random.
///
/// # Errors
/// If the payload is invalid.
pub fn as_commands(key: &[u8], payload: &[u8], seed: u64) -> Result<Vec<u8>, Malformed> {
    let mut out = Vec::new();
    with_value(payload, seed, |value| match value {
        ValueRef::Stream(stream) if pending::has_many(stream) => pending::put_stream(key, stream, &mut out),
        _ => CommandEncoder::dividing_strings(STRING_PIECE).put_value(key, value, None, &mut out),
    })?;
    Ok(out)
}

/// What decides whether a server can take a payload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Shape {
    /// The number of its elements, or of its blocks, consumers and pending entries.
    pub parts: usize,
    /// The length of the longest one, in bytes.
    pub longest: usize,
}

/// Returns the shape of a payload, as far as that is valid.
#[must_use]
pub fn shape(payload: &[u8]) -> Shape {
    let (mut shape, mut payload) = (Shape::default(), Payload::open(payload, u64::MAX).ok());
    let length = |text: Str<'_>| if let Str::Bytes(bytes) = text { bytes.len() } else { 0 };
    while let Some(Ok(Some(part))) = payload.as_mut().map(Payload::next_part) {
        let longest = match part {
            Part::Element(text) | Part::Scored(text, _) => length(text),
            Part::Pair(field, value) | Part::Expiring(field, value, _) => length(field).max(length(value)),
            Part::Blob(bytes) | Part::Node(_, bytes) => bytes.len(),
            _ => 0,
        };
        shape = Shape { parts: shape.parts + 1, longest: shape.longest.max(longest) };
    }
    shape
}

/// Returns the payload of a collection in the encoding of this version. It lacks what that version cannot store.
///
/// # Errors
/// If the payload is invalid.
pub fn for_version(payload: &[u8], version: RdbVersion, seed: u64) -> Result<Vec<u8>, Malformed> {
    let mut out = Vec::new();
    with_value(payload, seed, |value| dump_for(value, version, false, &mut out))?;
    Ok(out)
}
