//! Encoding of listpack elements: a header, the string if it is one, and the length of both, so that a
//! listpack can be read backwards.
//!
//! ```text
//! 0xxxxxxx                 unsigned integer of 7 bits
//! 10llllll                 string of up to 63 bytes
//! 110xxxxx x               integer of 13 bits
//! 1110llll l               string of up to 4095 bytes
//! 11110000 llll            string of any length, which is little-endian
//! 11110001 .. 11110100     integer of 16, 24, 32, 64 bits, little-endian
//! ```
//! The length at the end has seven bits per byte, most significant first; all bytes but the first have the
//! top bit set. For the maximum length of two, three and four bytes, Redis up to 8.6 writes an additional zero byte.
//! Redis 8.8 and Valkey 9.1 do not, and each server reads only its own encoding. Both are read here, and new
//! elements get the longer one.

use super::{ListpackError, Value};

/// Maximum length of an element's header, which includes integers.
const MAX_HEAD: usize = 9;
/// Maximum length of the length after an element, which is read backwards.
const MAX_BACK: usize = 5;

/// The lengths that have two encodings.
pub(super) const AMBIGUOUS_LENGTHS: [usize; 3] = [0x3fff, 0x1f_ffff, 0xfff_ffff];

/// An encoded element.
pub(super) struct Code<'a> {
    head: ([u8; MAX_HEAD], u8),
    data: &'a [u8],
    back: ([u8; MAX_BACK], u8),
}

impl<'a> Code<'a> {
    /// Encodes an element. Returns `None` if a string is too long.
    #[inline]
    pub(super) fn of(value: Value<'a>) -> Option<Code<'a>> {
        let (head, data) = match value {
            Value::Int(n) => (int_head(n), &[][..]),
            Value::Str(bytes) => (str_head(bytes.len())?, bytes),
        };
        let len = usize::from(head.1) + data.len();
        let size = backlen_size(len);
        Some(Code { head, data, back: (encode_backlen(len, size), size as u8) })
    }

    #[inline]
    pub(super) fn parts(&self) -> [&[u8]; 3] {
        [&self.head.0[..usize::from(self.head.1)], self.data, &self.back.0[..usize::from(self.back.1)]]
    }
}

#[inline]
fn int_head(n: i64) -> ([u8; MAX_HEAD], u8) {
    let mut head = [0; MAX_HEAD];
    let le = n.to_le_bytes();
    let bytes = match n {
        0..=0x7f => {
            head[0] = le[0];
            return (head, 1);
        }
        -0x1000..=0xfff => {
            head[0] = 0xc0 | le[1] & 0x1f;
            head[1] = le[0];
            return (head, 2);
        }
        -0x8000..=0x7fff => 2,
        -0x80_0000..=0x7f_ffff => 3,
        -0x8000_0000..=0x7fff_ffff => 4,
        _ => 8,
    };
    head[0] = match bytes {
        2 => 0xf1,
        3 => 0xf2,
        4 => 0xf3,
        _ => 0xf4,
    };
    head[1..=bytes].copy_from_slice(&le[..bytes]);
    (head, bytes as u8 + 1)
}

#[inline]
fn str_head(len: usize) -> Option<([u8; MAX_HEAD], u8)> {
    let mut head = [0; MAX_HEAD];
    let size = if len < 64 {
        head[0] = 0x80 | len as u8;
        1
    } else if len < 4096 {
        head[0] = 0xe0 | (len >> 8) as u8;
        head[1] = len as u8;
        2
    } else {
        head[0] = 0xf0;
        head[1..5].copy_from_slice(&u32::try_from(len).ok()?.to_le_bytes());
        5
    };
    Some((head, size))
}

/// Returns how many bytes the length `len` takes at the end of an element.
pub(super) const fn backlen_size(len: usize) -> usize {
    match len {
        0..=0x7f => 1,
        0x80..0x3fff => 2,
        0x3fff..0x1f_ffff => 3,
        0x1f_ffff..0xfff_ffff => 4,
        _ => 5,
    }
}

/// Encodes the length `len` for the end of an element, in `taken` bytes.
#[inline]
pub(super) fn encode_backlen(len: usize, size: usize) -> [u8; MAX_BACK] {
    let mut back = [0; MAX_BACK];
    if size == 1 {
        back[0] = len as u8;
    } else {
        for (i, byte) in back[..size].iter_mut().enumerate() {
            *byte = (len >> (7 * (size - 1 - i))) as u8 & 0x7f | if i == 0 { 0 } else { 0x80 };
        }
    }
    back
}

/// Returns how many bytes the length `len` takes at `at`, the end of the data. Some lengths have two
/// encodings, see above.
#[inline]
fn back_len_at(bytes: &[u8], at: usize, len: usize) -> usize {
    let size = backlen_size(len);
    let is_ambiguous = AMBIGUOUS_LENGTHS.contains(&len);
    if is_ambiguous && bytes.get(at).is_some_and(|&first| first != 0) { size - 1 } else { size }
}

/// Decodes the element at `at`. Returns it and the position of the next one.
///
/// If `at` is not the position of an element, this may panic or return a wrong value.
#[inline(always)]
pub(super) fn decode(bytes: &[u8], at: usize) -> (Value<'_>, usize) {
    let lead = bytes[at];
    if lead < 0x80 {
        return (Value::Int(i64::from(lead)), at + 2);
    }
    if lead < 0xc0 {
        let end = at + 1 + usize::from(lead & 0x3f);
        return (Value::Str(&bytes[at + 1..end]), end + 1);
    }
    decode_longer(bytes, at, lead)
}

fn decode_longer(bytes: &[u8], at: usize, lead: u8) -> (Value<'_>, usize) {
    let (head, data) = extent(bytes, at, lead).expect("`at` must be the position of an element");
    let (from, end) = (at + head, at + head + data);
    let value = if matches!(lead, 0xe0..=0xf0) {
        Value::Str(&bytes[from..end])
    } else {
        Value::Int(wide_int(&bytes[at..from]))
    };
    (value, end + back_len_at(bytes, end, head + data))
}

/// Decodes the integer of more than 7 bits with this header.
fn wide_int(head: &[u8]) -> i64 {
    match *head {
        [high, low] => i64::from((i16::from_be_bytes([high, low]) << 3) >> 3),
        [_, ref bytes @ ..] => {
            let mut wide = [0; 8];
            wide[8 - bytes.len()..].copy_from_slice(bytes);
            i64::from_le_bytes(wide) >> (64 - 8 * bytes.len())
        }
        [] => 0,
    }
}

/// Returns the position after the element at `at`.
#[inline(always)]
pub(super) fn skip(bytes: &[u8], at: usize) -> usize {
    let lead = bytes[at];
    match lead {
        0..0x80 => at + 2,
        0x80..0xc0 => at + 2 + usize::from(lead & 0x3f),
        _ => {
            let (head, data) = extent(bytes, at, lead).expect("`at` must be the position of an element");
            let len = head + data;
            at + len + back_len_at(bytes, at + len, len)
        }
    }
}

/// Returns the position of the element that ends at `end`.
#[inline]
pub(super) fn skip_back(bytes: &[u8], end: usize) -> usize {
    let (at, len) = read_backlen(bytes, end);
    at - len
}

/// Decodes the length that ends at `end`. Returns the position where it begins, and the length.
#[inline]
pub(super) fn read_backlen(bytes: &[u8], end: usize) -> (usize, usize) {
    let (mut at, mut len, mut shift) = (end, 0, 0);
    loop {
        at -= 1;
        len |= usize::from(bytes[at] & 0x7f) << shift;
        if bytes[at] < 0x80 {
            return (at, len);
        }
        shift += 7;
    }
}

/// Returns the lengths of the header and of the string of an element.
#[inline]
fn extent(bytes: &[u8], at: usize, lead: u8) -> Option<(usize, usize)> {
    Some(match lead {
        0..0x80 => (1, 0),
        0x80..0xc0 => (1, usize::from(lead & 0x3f)),
        0xc0..0xe0 => (2, 0),
        0xe0..0xf0 => (2, usize::from(lead & 0xf) << 8 | usize::from(*bytes.get(at + 1)?)),
        0xf0 => (5, u32::from_le_bytes(*bytes.get(at + 1..)?.first_chunk()?) as usize),
        0xf1 => (3, 0),
        0xf2 => (4, 0),
        0xf3 => (5, 0),
        0xf4 => (9, 0),
        _ => return None,
    })
}

/// Checks that a valid element begins at `at` of untrusted bytes. Returns the position of the next one.
#[inline]
pub(super) fn check(bytes: &[u8], at: usize) -> Result<usize, ListpackError> {
    let lead = *bytes.get(at).ok_or(ListpackError::Element { at })?;
    if lead < 0xc0 {
        // A short element: its length takes one byte, which is also the number of bytes before it.
        let len = if lead < 0x80 { 1 } else { 1 + (lead & 0x3f) };
        let end = at + usize::from(len);
        if bytes.get(end) == Some(&len) {
            return Ok(end + 1);
        }
    }
    check_any(bytes, at, lead)
}

/// Like [`check`], for elements of any length and for errors.
fn check_any(bytes: &[u8], at: usize, lead: u8) -> Result<usize, ListpackError> {
    let (head, data) = extent(bytes, at, lead).ok_or(ListpackError::Element { at })?;
    let len = head + data;
    let end = at + len;
    let size = back_len_at(bytes, end, len);
    match bytes.get(end..end + size) {
        None => Err(ListpackError::Element { at }),
        Some(found) if *found == encode_backlen(len, size)[..size] => Ok(end + size),
        Some(_) => Err(ListpackError::BackLen { at }),
    }
}
