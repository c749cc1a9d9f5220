//! Parses stream ids.

use crate::Error;
use tanist_keyspace::collections::StreamId;

const INVALID: Error = Error::fixed("ERR Invalid stream ID specified as stream command argument");
/// Maximum length of an id in bytes.
const MAX_ID_TEXT: usize = 127;

/// Parses `ms` or `ms-seq`. If `seq` is left out, it is `default_seq`.
pub(super) fn parse_strict(text: &[u8], default_seq: u64) -> Result<StreamId, Error> {
    let (ms, seq) = split(text)?;
    let seq = seq.map_or(Some(default_seq), number);
    Ok(StreamId { ms: number(ms).ok_or(INVALID)?, seq: seq.ok_or(INVALID)? })
}

/// Like [`parse_strict`], but also accepts `-` (minimum) and `+` (maximum).
pub(super) fn parse(text: &[u8], default_seq: u64) -> Result<StreamId, Error> {
    match text {
        b"-" => Ok(StreamId::MIN),
        b"+" => Ok(StreamId::MAX),
        _ => parse_strict(text, default_seq),
    }
}

/// Like [`parse_strict`], but also accepts `ms-*`, where `seq` is `None`.
pub(super) fn parse_new(text: &[u8]) -> Result<(u64, Option<u64>), Error> {
    let (ms, seq) = split(text)?;
    let ms = number(ms).ok_or(INVALID)?;
    match seq {
        Some(b"*") => Ok((ms, None)),
        Some(seq) => Ok((ms, Some(number(seq).ok_or(INVALID)?))),
        None => Ok((ms, Some(0))),
    }
}

/// Parses a limit of a range. Returns the id and whether it is excluded.
pub(super) fn parse_end(text: &[u8], default_seq: u64) -> Result<(StreamId, bool), Error> {
    match text {
        [b'(', rest @ ..] if !rest.is_empty() => Ok((parse_strict(rest, default_seq)?, true)),
        _ => Ok((parse(text, default_seq)?, false)),
    }
}

fn split(text: &[u8]) -> Result<(&[u8], Option<&[u8]>), Error> {
    if text.len() > MAX_ID_TEXT {
        return Err(INVALID);
    }
    // Cut at a NUL byte, as in Redis.
    let text = &text[..memchr::memchr(0, text).unwrap_or(text.len())];
    Ok(match memchr::memchr(b'-', text) {
        Some(dash) => (&text[..dash], Some(&text[dash + 1..])),
        None => (text, None),
    })
}

/// Parses a number like C's `strtoull`: leading spaces, a sign and leading zeros are allowed.
fn number(text: &[u8]) -> Option<u64> {
    if let Some(n) = tanist_resp::number::parse_i64(text) {
        return u64::try_from(n).ok();
    }
    let text = text.trim_ascii_start();
    let (negative, digits) = match text {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] => (false, rest),
        _ => (false, text),
    };
    if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let n = digits.iter().try_fold(0u64, |n, d| n.checked_mul(10)?.checked_add(u64::from(d - b'0')))?;
    Some(if negative { n.wrapping_neg() } else { n })
}
